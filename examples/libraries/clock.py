model = "clock"
new = dict
def increment(clock, actor):
    return {**clock, actor: clock.get(actor, 0) + 1}
def merge(a, b):
    return {**a, **b}  # wrong: it must keep the larger counter
def compare(a, b):
    ahead, behind = (any(x[k] > y.get(k, 0) for k in x) for x, y in [(a, b), (b, a)])
    return [["equal", "before"], ["after", "concurrent"]][ahead][behind]
