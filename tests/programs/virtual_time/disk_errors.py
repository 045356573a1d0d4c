"""Asserts what Linux does around an error of the disk. The argument names a function.

The test arms one error whenever the program sleeps.
"""

import ctypes
import errno
import mmap
import os
import sys
import threading
import time
from pathlib import Path

PAGE = mmap.PAGESIZE
LIBC = ctypes.CDLL(None, use_errno=True)
WRITES = [
    lambda file: os.write(file, b"abcdefgh"),
    lambda file: os.writev(file, [b"a", b"", b"bcdef", b"gh"]),
    lambda file: os.pwrite(file, b"abcdefgh", 2),
    lambda file: os.pwritev(file, [b"abcd", b"efgh"], -1, os.RWF_DSYNC),
]


def arm():
    time.sleep(1)


def create(content=b"01", flags=0):
    Path("log").unlink(missing_ok=True)
    file = os.open("log", os.O_RDWR | os.O_CREAT | flags)
    os.write(file, content)
    return file


def reopen(flags=0):
    return os.open("log", os.O_RDWR | flags)


def content():
    return Path("log").read_bytes()


def error_of(call, *arguments):
    try:
        call(*arguments)
    except OSError as error:
        return error.errno
    return 0


def fails_once(call, *arguments):
    return [error_of(call, *arguments), error_of(call, *arguments)] == [errno.EIO, 0]


def fail_sync(file):
    arm()
    assert fails_once(os.fsync, file)


def short_writes():
    for write, length in zip(WRITES[2:], (4, 2)):
        file = create()
        arm()
        assert write(file) == length
        assert content() == b"01abcd"[: 2 + length]
        assert write(file) == 8


def full_disk():
    Path("source").write_bytes(b"abcdefgh")
    copies = [
        lambda file: os.sendfile(file, os.open("source", os.O_RDONLY), 0, PAGE),
        lambda file: os.copy_file_range(os.open("source", os.O_RDONLY), file, PAGE),
    ]
    for write in WRITES + copies:
        file = create()
        arm()
        assert write(file) == 4
        assert error_of(write, file) == errno.ENOSPC
        assert content() == b"01abcd"


def full_disk_in_place():
    file = create(bytes(2 * PAGE))
    arm()
    assert error_of(os.pwrite, file, b"header", 0) == errno.ENOSPC
    assert content() == bytes(2 * PAGE)
    arm()
    assert os.pwrite(file, b"abcdefgh", PAGE - 3) == 3
    assert error_of(os.pwrite, file, b"defgh", PAGE) == errno.ENOSPC


def synchronous_writes():
    for write in WRITES:
        for flags in (os.O_DSYNC, os.O_SYNC | os.O_APPEND, 0):
            file = create(flags=flags)
            other = reopen()
            is_synchronous = flags or write is WRITES[-1]
            arm()
            assert error_of(write, file) == errno.EIO
            assert content() == (b"01abcdefgh" if is_synchronous else b"01")
            assert os.lseek(file, 0, os.SEEK_CUR) == 2
            assert error_of(os.fsync, file) == 0
            assert error_of(os.fsync, other) == (errno.EIO if is_synchronous else 0)


def descriptions():
    file = create()
    duplicate, other, moved, closed, synchronous = os.dup(file), reopen(), reopen(), reopen(), reopen(os.O_DSYNC)
    elsewhere = os.open("elsewhere", os.O_RDWR | os.O_CREAT)
    fail_sync(file)
    os.close(closed)
    assert reopen() == closed
    for untold in (duplicate, closed, elsewhere, reopen(os.O_TRUNC)):
        assert error_of(os.fsync, untold) == 0
    assert fails_once(os.fdatasync, other)
    assert fails_once(os.write, synchronous, b"x")
    os.dup2(moved, duplicate)
    os.close(moved)
    assert fails_once(os.fsync, duplicate)
    fail_sync(other)
    assert fails_once(os.fsync, file)
    assert fails_once(os.fsync, closed)
    assert [LIBC.syncfs(elsewhere), ctypes.get_errno(), LIBC.syncfs(elsewhere)] == [-1, errno.EIO, 0]


def threads_and_processes():
    file = create()
    for_thread, for_child = reopen(), reopen()
    fail_sync(file)
    told = []
    thread = threading.Thread(target=lambda: told.append(fails_once(os.fsync, for_thread)))
    thread.start()
    thread.join()
    assert told == [True]
    if os.fork() == 0:
        os._exit(0 if fails_once(os.fsync, for_child) and error_of(os.fsync, file) == 0 else 1)
    assert os.wait()[1] == 0
    assert error_of(os.fsync, for_thread) == error_of(os.fsync, for_child) == 0


def mappings():
    file = create()
    mapping, other = mmap.mmap(file, 2), reopen()
    arm()
    assert fails_once(mapping.flush)
    assert error_of(os.fsync, file) == 0
    assert fails_once(os.fsync, other)
    fail_sync(other)
    assert fails_once(mapping.flush)


globals()[sys.argv[1]]()
print("done")
