"""Nodes that rely on how Maelstrom behaves, or that a careless check would call valid. The arguments are traits.

The first one names the workload: broadcast, counter, kafka, ids, echo or registers. Several may be joined by `+`.
"""
import ctypes, json, mmap, os, select, sys, threading, time

WORKLOADS, TRAITS = sys.argv[1].split("+"), set(sys.argv[2:])
me, nodes, lock = None, [], threading.RLock()
seen, unsent, queue, logs, commits, registers, waiting = [], [], [], {}, {}, {}, {}
count = total = 0
timers = []
neighbours = None


def send(dest, **body):
    with lock:
        print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)


def call(dest, then, **body):
    global count
    count += 1
    waiting[count] = then
    send(dest, msg_id=count, **body)


def peers():
    return [node for node in nodes if node != me]


def later(seconds, action):
    def run():
        time.sleep(seconds)
        with lock:
            action()
    threading.Thread(target=run, daemon=True).start()


def sleep_past_deadline(seconds):
    """Waits on a futex until the clock is strictly after the deadline."""
    end, word = time.monotonic_ns() + int(seconds * 1e9), ctypes.c_int(0)
    deadline = (ctypes.c_long * 2)(*divmod(end, 10**9))
    while time.monotonic_ns() <= end:
        ctypes.CDLL(None).syscall(202, ctypes.byref(word), 0x89, 0, deadline, None, -1)


def gossip():
    while True:
        (sleep_past_deadline if "past-deadline" in TRAITS else time.sleep)(0.5)
        with lock:
            if unsent or "once" not in TRAITS:
                for peer in peers():
                    send(peer, type="values", values=seen)
            unsent.clear()


def run_timers():
    while True:
        time.sleep(0.003)
        with lock:
            while timers:
                timers.pop()()


def pass_next():
    """Stop and wait: one value is in flight at a time."""
    peer, value = queue[0]
    call(peer, lambda _: (queue.pop(0), queue and pass_next()), type="values", values=[value])


def broadcast(kind, body, ok):
    global neighbours
    if kind == "topology":
        def ready():
            global neighbours
            neighbours = body["topology"][me]
            ok()
        later(0.05, ready) if "late-topology" in TRAITS else ready()
    elif kind == "broadcast":
        assert neighbours is not None, "a request came before topology_ok"
        value = body["message"]
        if value not in seen or "duplicates" in TRAITS:
            seen.extend([value] * (1 + ("duplicates" in TRAITS)))
        unsent.append(value)
        "ping-pong" in TRAITS and send(peers()[0], type="ping")
        if "stop-and-wait" in TRAITS:
            was_idle = not queue
            queue.extend((peer, value) for peer in peers())
            was_idle and queue and pass_next()
        elif "gossip" not in TRAITS:
            for peer in peers():
                send(peer, type="values", values=[value])
        ok()
    elif kind == "values":
        seen.extend(value for value in body["values"] if value not in seen)
        "msg_id" in body and ok()
        for peer in peers() if "forwards-again" in TRAITS else []:
            forward = lambda peer=peer: send(peer, type="values", values=body["values"])
            timers.append(forward) if "from-timers" in TRAITS else forward()
    elif kind == "read":
        for peer in peers() * 500 if "wasteful" in TRAITS else []:
            call(peer, lambda _: None, type="values", values=seen[-1:])
        ok(messages=seen)
    else:
        return False


def counter_in_service(kind, body, ok):
    """Each node stores its total, without waiting for its previous write."""
    global total

    def add_up(rest, found):
        if not rest:
            return ok(value=found)
        call("lin-kv", lambda answer: add_up(rest[1:], found + answer.get("value", 0)), type="read", key=rest[0])
    if kind == "add":
        total += body["delta"]
        call("lin-kv", lambda _: ok(), type="write", key=me, value=total)
    elif kind == "read":
        add_up(nodes, 0)
    else:
        return False


def counter(kind, body, ok):
    global total
    if "stores-total" in TRAITS:
        return counter_in_service(kind, body, ok)
    if kind == "add" and set(body) == {"type", "msg_id", "delta"}:
        total += body["delta"]
        if "buffered" in TRAITS:
            later(0.05, lambda: call("seq-kv", lambda _: None, type="write", key=me, value=total))
            return ok()
        call("seq-kv", lambda _: ok(), type="write", key=me, value=total) if "seq-kv" in TRAITS else ok()
    elif kind == "own":
        ok(value=total)
    elif kind == "read":
        parts = [total]

        def add(answer):
            parts.append(answer.get("value", 0))
            len(parts) == len(nodes) and ok(value=sum(parts))
        for peer in peers():
            call("seq-kv", add, type="read", key=peer) if "seq-kv" in TRAITS else call(peer, add, type="own")
        peers() or ok(value=total)
    else:
        return False


def kafka(kind, body, ok):
    if kind == "send":
        if "refuses" in TRAITS:
            return ok(type="error", code=11)
        log = logs.setdefault(int(body["key"]), [])
        log.append(body["msg"])
        ok(offset=-len(log) if "negative" in TRAITS else len(log) - 1)
    elif kind == "poll":
        asked = sorted(body["offsets"].items())[: 1 if "first-key" in TRAITS else None]
        if "bare-messages" in TRAITS:
            return ok(msgs={key: [7] for key, _ in asked})
        ok(msgs={key: list(enumerate(logs.get(int(key), [])))[at:] for key, at in asked})
    elif kind == "commit_offsets":
        commits.update({key: max(at + 1, commits.get(key, 0)) for key, at in body["offsets"].items()})
        ok()
    elif kind == "list_committed_offsets":
        none = {"minus-one": -1, "null": None, "text": "none"}
        absent = {key: none[trait] for trait in TRAITS & set(none) for key in body["keys"]}
        ok(offsets={**absent, **{key: commits[key] for key in body["keys"] if key in commits}})
    else:
        return False


def ids(kind, body, ok):
    global total
    if kind != "generate":
        return False
    total += 1
    ok(id=total if "same-ids" in TRAITS else (nodes.index(me) + 1 << 70) + total)


def echo(kind, body, ok):
    return kind == "echo" and ok(echo=body["echo"])


def store(kind, body, ok):
    if kind not in ("read", "write"):
        return False
    # With `files`, nodes share their registers outside the network.
    path = "../register-" + json.dumps(body["key"]).encode().hex()
    if kind == "write":
        registers[path] = body["value"]
        if "files" in TRAITS:
            with open(f"{path}.{me}", "w") as file:
                json.dump(body["value"], file)
            os.rename(f"{path}.{me}", path)
        return ok()
    if "files" in TRAITS and os.path.exists(path):
        with open(path) as file:
            registers[path] = json.load(file)
    if "crossed" in TRAITS and body["msg_id"] == 15:
        return ok(type="write_ok")
    ok(value=registers[path]) if path in registers else ok(type="error", code=20)


def handle(src, body):
    global me, nodes
    kind = body["type"]

    def ok(**fields):
        send(src, **{"type": kind + "_ok", "in_reply_to": body["msg_id"], **fields})
    leader = next((trait[7:] for trait in TRAITS if trait.startswith("leader=")), me)
    if "in_reply_to" in body:
        waiting.pop(body["in_reply_to"])(body)
    elif kind == "init":
        me, nodes = body["node_id"], body["node_ids"]
        if "gossip" in TRAITS:
            threading.Thread(target=gossip, daemon=True).start()
        if "from-timers" in TRAITS:
            threading.Thread(target=run_timers, daemon=True).start()
        call(nodes[nodes.index(me) - 1], lambda _: ok(), type="hello") if "init-asks-peer" in TRAITS else ok()
    elif kind == "hello":
        ok()
    elif kind == "ping":
        send(src, type="ping")
    elif leader != me:
        def relay(answer):
            ok(**{**answer, "in_reply_to": body["msg_id"]})
        call(leader, relay, **{name: value for name, value in body.items() if name != "msg_id"})
    else:
        serve = {"broadcast": broadcast, "counter": counter, "kafka": kafka, "ids": ids, "echo": echo, "registers": store}
        if all(serve[name](kind, body, ok) is False for name in WORKLOADS if name in serve):
            if "goes-deaf" in TRAITS:
                threading.Event().wait()
            ok() if "agreeable" in TRAITS else ok(type="error", code=11 if "unavailable" in TRAITS else 10)


def polled(nap):
    """The lines of stdin, which is polled. It does not notice their end."""
    rest = b""
    while True:
        if select.select([0], [], [], 0)[0]:
            *lines, rest = (rest + os.read(0, 1 << 16)).split(b"\n")
            yield from lines
        time.sleep(nap)


def read_into_cold_pages():
    """The lines of stdin. Each read has to wait for the disk, since its buffer maps a file that is not in the cache."""
    with open("buffer", "w+b") as file:
        file.write(b"x" * 4096)
        file.flush()
        os.fsync(file)
        rest = b""
        while True:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            with mmap.mmap(file.fileno(), 4096, access=mmap.ACCESS_COPY) as page:
                if not (length := os.readv(0, [page])):
                    return
                *lines, rest = (rest + page[:length]).split(b"\n")
            yield from lines


assert "processors" not in TRAITS or len(os.sched_getaffinity(0)) > 1
if "idle-thread" in TRAITS:
    later(3600, lambda: None)
if "cold-pages" in TRAITS:
    sys.stdin = read_into_cold_pages()
for line in polled(0.001) if "naps" in TRAITS else polled(0) if "polls" in TRAITS else sys.stdin:
    message = json.loads(line)
    "computes" in TRAITS and sum(range(2_000_000))
    assert "needs-id" not in TRAITS or isinstance(message["id"], int)
    if {"slow", "deferred"} & TRAITS and message["src"].startswith("c") and message["body"]["type"] != "init":
        later(2 if "slow" in TRAITS else 0.03, lambda message=message: handle(message["src"], message["body"]))
        continue
    if "stderr" in TRAITS:
        print("got", message["body"]["type"], file=sys.stderr, flush=True)
    with lock:
        handle(message["src"], message["body"])
