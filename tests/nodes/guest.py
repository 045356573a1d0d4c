"""A correct register store on one node, with a synced log in `data/log` whose records have checksums.

With `--link=FOLDER` it also links that folder and its file `notes` into its own, and never writes to them.
With `--seal` it keeps a file in a read-only folder. With `--need=FILE` it dies unless that file exists.
With `--move=FOLDER` it replaces its own folder by a link to that one, and keeps nothing on disk.
"""

import json
import os
import shutil
import sys
import zlib


def option(name):
    """Return the value of an option, or None."""
    prefix = f"--{name}="
    return next((word.removeprefix(prefix) for word in sys.argv if word.startswith(prefix)), None)


def open_log(values):
    """Read the log into `values`, and return its descriptor."""
    os.makedirs("data", exist_ok=True)
    log = os.open("data/log", os.O_RDWR | os.O_CREAT | os.O_APPEND, 0o644)
    with open("data/log", "rb") as file:
        *records, tail = file.read().split(b"\n")
    if tail[:8] == b"%08x" % zlib.crc32(tail[8:-1]):
        sys.exit("the last record is damaged")
    for record in records:
        if record[:8] != b"%08x" % zlib.crc32(record[8:]):
            sys.exit("a record is damaged")
        key, value = json.loads(record[8:])
        values[key] = value
    os.ftruncate(log, sum(len(record) + 1 for record in records))
    os.fsync(log)
    return log


def append(log, key, value):
    """Make a write durable."""
    text = json.dumps([key, value]).encode()
    rest = b"%08x%s\n" % (zlib.crc32(text), text)
    while rest:
        rest = rest[os.write(log, rest) :]
    os.fsync(log)


def add_files():
    """Create the links and the read-only folder, and check that the linked file is whole."""
    if user := option("link"):
        for name, link, target in [
            ("hard", os.link, f"{user}/notes"),
            ("soft", os.symlink, f"{user}/notes"),
            ("folder", os.symlink, user),
            ("loop", os.symlink, "."),
        ]:
            if not os.path.lexists(name):
                link(target, name)
        assert os.path.getsize("hard") > 0
    if "--seal" in sys.argv and not os.path.exists("sealed"):
        os.mkdir("sealed")
        with open("sealed/snapshot", "w") as file:
            file.write("never synced")
        os.chmod("sealed", 0o555)


def respond(body, values, log):
    """Execute a request."""
    kind, key = body["type"], json.dumps(body.get("key"))
    if kind == "init":
        return {"type": "init_ok"}
    if kind not in ("read", "write", "cas"):
        return {"type": "error", "code": 10}
    if kind != "write" and key not in values:
        return {"type": "error", "code": 20}
    if kind == "read":
        return {"type": "read_ok", "value": values[key]}
    if kind == "cas" and values[key] != body["from"]:
        return {"type": "error", "code": 22}
    values[key] = body["value" if kind == "write" else "to"]
    if log is not None:
        append(log, key, values[key])
        add_files()
    return {"type": f"{kind}_ok"}


def main():
    """Serve requests."""
    if needed := option("need"):
        os.stat(needed)
    values, log, own = {}, None, os.environ["SIBCHECK_DATA_DIR"]
    if target := option("move"):
        if not os.path.islink(own):
            shutil.rmtree(own)
            os.symlink(target, own)
    else:
        log = open_log(values)
    for message in map(json.loads, sys.stdin):
        body = {**respond(message["body"], values, log), "in_reply_to": message["body"]["msg_id"]}
        print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)


if __name__ == "__main__":
    main()
