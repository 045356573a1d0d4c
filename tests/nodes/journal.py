"""A set on one node, which appends its elements to a file. Its arguments are habits:

syncs      it syncs each element before it acknowledges it
hoards     it has 150 further files
truncates  it logs through a link to /dev/stderr, which it opens for writing
appends    the same, for appending
floods     it logs 8 kB for each element, and ignores errors
alarms     it logs "alarm" for the second element
hangs      at a read of the element 7, it makes the file that $HANG names, and stops responding
"""

import contextlib
import json
import os
import sys
import time

habits = set(sys.argv[1:])


def log(line):
    if habits & {"truncates", "appends"}:
        if not os.path.lexists("log"):
            os.symlink("/dev/stderr", "log")
        with open("log", "w" if "truncates" in habits else "a") as file:
            file.write(line + "\n")
    else:
        with contextlib.suppress(OSError):
            os.write(2, line.encode() + b"\n")


def add(element):
    with open("journal", "a") as file:
        file.write(json.dumps(element) + "\n")
        file.flush()
        if "syncs" in habits:
            os.fsync(file.fileno())
    if "floods" in habits:
        log("." * 8000)
    if "alarms" in habits and len(elements()) == 2:
        log("alarm")
    log("added")


def elements():
    with open("journal", "a+") as file:
        file.seek(0)
        return [json.loads(line) for line in file if line.endswith("\n")]


if "hoards" in habits:
    for number in range(150):
        open(f"part-{number}", "a").close()

for line in sys.stdin:
    message = json.loads(line)
    body, fields = message["body"], {}
    if body["type"] == "add":
        add(body["element"])
    elif body["type"] == "read":
        fields = {"value": elements()}
    elif body["type"] != "init":
        fields = {"type": "error", "code": 10}
    if "hangs" in habits and fields.get("value") == [7]:
        open(os.environ["HANG"], "w").close()
        time.sleep(60)
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **fields}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
