"""A hybrid logical clock. A stamp is the greatest wall time that its node knows of, and a counter within it."""

model = "process-clock"
detects_concurrency = False

def new(node):
    return {"wall": 0, "stamp": (0, 0)}
def set_time(clock, ms):
    clock["wall"] = ms
def tick(clock):
    return receive(clock, clock["stamp"])
def receive(clock, stamp):
    time, counter = max(clock["stamp"], stamp)
    clock["stamp"] = max((clock["wall"], 0), (time, counter + 1))
    return clock["stamp"]
def compare(a, b):
    return "before" if a < b else "after" if a > b else "equal"
def physical(stamp):
    return stamp[0]
