"""Registers in a log with checksums, for one node. The argument names how it writes, or what it gets wrong.

correct under all faults: (none), rewrites, dsync, redirect, cuts-back, reopens, keeps (an action)
under disk-error: swallows, no-count, leaves-part, denies; with a power loss: resyncs, duplicates
under corruption: trusts
under power-loss: header
under crash: empties
with actions: forgets; refuses responds to each with an error
"""

import contextlib
import errno
import json
import os
import sys
import zlib

WAY = sys.argv[1] if len(sys.argv) > 1 else ""
HEADER = 4096 if WAY == "header" else 0
IS_SYNCHRONOUS = WAY in ("dsync", "denies")
log = os.open("log", os.O_RDWR | os.O_CREAT | (os.O_DSYNC if IS_SYNCHRONOUS else 0))
second = os.open("log", os.O_RDWR) if WAY == "reopens" else os.dup(log)
data, length = {}, HEADER


def load():
    global length
    *lines, tail = os.pread(log, 1 << 24, HEADER).split(b"\n")
    for line in lines:
        if not is_intact(line):
            if WAY in ("trusts", "swallows", "no-count", "resyncs", "header", "leaves-part", "duplicates"):
                break
            sys.exit("damaged")
        data.update(json.loads(line[8:]))
        length += len(line) + 1
    if WAY != "trusts" and is_intact(tail[:-1]):
        sys.exit("damaged line feed")
    os.ftruncate(log, length)
    os.fsync(log)


def is_intact(line):
    return line[:8] == b"%08x" % zlib.crc32(line[8:]) and len(line) > 8


def append(record):
    written = 0
    while written < len(record):
        written += write(record[written:], length + written)
        if WAY == "no-count":
            break


def write(part, offset):
    if WAY not in ("redirect", "empties"):
        return os.pwritev(log, [part], offset)
    if WAY == "empties":
        part = os.pread(log, offset, 0) + part
        os.ftruncate(log, 0)
    stdout = os.dup(1)
    try:
        os.dup2(log, 1)
        os.lseek(1, 0 if WAY == "empties" else offset, os.SEEK_SET)
        return os.write(1, part)
    finally:
        os.dup2(stdout, 1)
        os.close(stdout)


def sync(record):
    if WAY in ("reopens", "duplicates"):
        with contextlib.suppress(OSError):
            os.fsync(second)
    try:
        if WAY == "header":
            os.pwritev(log, [b"%8d" % length], 0, os.RWF_DSYNC)
        elif not IS_SYNCHRONOUS:
            os.fsync(log)
    except OSError:
        if WAY not in ("resyncs", "rewrites"):
            raise
        if WAY == "rewrites":
            append(record)
        os.fsync(log)


def store(key, value):
    global length
    text = json.dumps({key: value}).encode()
    record = b"%08x%s\n" % (zlib.crc32(text), text)
    try:
        append(record)
        sync(record)
    except OSError as error:
        if WAY == "denies" and error.errno == errno.EIO:
            length = os.fstat(log).st_size
            return {"type": "error", "code": 11}
        if WAY in ("cuts-back", "leaves-part") and error.errno == errno.ENOSPC:
            if WAY == "cuts-back":
                os.ftruncate(log, length)
            length = os.fstat(log).st_size
            return {"type": "error", "code": 11}
        if WAY != "swallows":
            raise
    data[key] = value
    length += len(record)
    return {}


def handle(body):
    kind, key = body["type"], json.dumps(body.get("key"))
    if kind == "init":
        return {"actions": ["compact"]} if WAY in ("keeps", "forgets", "refuses") else {}
    if kind == "action":
        if WAY == "forgets":
            data.clear()
        return {"type": "error", "code": 11, "text": "not now"} if WAY == "refuses" else {}
    if kind == "write":
        return store(key, body["value"])
    if kind != "read":
        return {"type": "error", "code": 10}
    return {"value": data[key]} if key in data else {"type": "error", "code": 20}


load()
for message in map(json.loads, sys.stdin):
    body = message["body"]
    response = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **handle(body)}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": response}), flush=True)
