#!/usr/bin/env python3
"""Runs a command under the rules of Docker's default seccomp profile that concern sibcheck, without capabilities.

    container.py [--without-ptrace] COMMAND...

The rules follow seccomp/default.json of moby/profiles, for x86-64.
"""

import ctypes
import errno
import os
import struct
import sys

REFUSED = {
    "pivot_root": 155, "mount": 165, "umount2": 166, "sethostname": 170, "unshare": 272, "perf_event_open": 298,
    "setns": 308, "kcmp": 312, "bpf": 321, "userfaultfd": 323, "io_uring_setup": 425, "pidfd_getfd": 438,
    "process_madvise": 440,
}
CLONE, PTRACE, PERSONALITY, CLONE3 = 56, 101, 135, 435
NEW_NAMESPACES, PERSONALITIES = 0x7E020000, (0, 8, 0x20000, 0x20008, 0xFFFFFFFF)
LOAD_NUMBER, LOAD_ARGUMENT, ALLOW = (0x20, 0, 0, 0), (0x20, 0, 0, 16), (6, 0, 0, 0x7FFF0000)
PR_SET_SECCOMP, PR_CAPBSET_DROP, PR_SET_NO_NEW_PRIVS = 22, 24, 38


def refuse(code=errno.EPERM):
    return (6, 0, 0, 0x50000 | code)


def if_equal(value, *block):
    return [(0x15, 0, len(block), value), *block]


command = sys.argv[1:]
if command[0] == "--without-ptrace":
    REFUSED[command.pop(0)] = PTRACE
rules = [LOAD_NUMBER, *if_equal(CLONE3, refuse(errno.ENOSYS))]
rules += [rule for number in REFUSED.values() for rule in if_equal(number, refuse())]
rules += if_equal(CLONE, LOAD_ARGUMENT, (0x45, 0, 1, NEW_NAMESPACES), refuse(), ALLOW)
rules += if_equal(PERSONALITY, LOAD_ARGUMENT, *(rule for value in PERSONALITIES for rule in if_equal(value, ALLOW)), refuse())
code = ctypes.create_string_buffer(b"".join(struct.pack("=HBBI", *rule) for rule in [*rules, ALLOW]))
prctl = ctypes.CDLL(None).prctl
for capability in range(64):  # fails for a user who has none anyway
    prctl(PR_CAPBSET_DROP, capability, 0, 0, 0)
program = struct.pack("HP", len(rules) + 1, ctypes.addressof(code))
if prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) or prctl(PR_SET_SECCOMP, 2, program, 0, 0):
    sys.exit("failed to install the seccomp filter")
os.execvp(command[0], command)
