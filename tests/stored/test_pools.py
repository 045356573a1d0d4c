"""Plan pools. A pool's folder is named by a hash of the subject and its bounds: with another hash, it is lost silently."""

import shutil
import unittest

from project import HERE, Project

DISK = "--dialect lin-kv --nodes 1 --leave-out all,cas"
STORES = {
    "dotted-46d6b8e8": "dotted",
    "dynamo-3-2-2-sloppy-7caaa064": "dynamo:3-2-2-sloppy --faults all",
    "faulty-late-heartbeat-062e866a": "faulty:late-heartbeat --recovers=false",
    "raft-062e866a": "raft",
    "raft-2pc-9f6c09ea": "raft:2pc --claim serializable",
    "txn-serializable-fe6e28b2": "txn:serializable",
}
PROGRAMS = {
    "lin-kv-445f2583": f"'python3 -SB failing_disk.py' {DISK} --faults crash",
    "lin-kv-e532a41a": f"'python3 -SB failing_disk.py keeps' {DISK} --faults crash,disk-error,actions",
    "transactions-ab24e9aa": "'python3 -SB transactions.py' --dialect transactions --nodes 2 --faults reorder --needs-quorum",
}


class Pools(Project):
    contents = ["../nodes/failing_disk.py", "../../examples/nodes/python/transactions.py"]

    def assert_resumed(self, flag, subjects):
        shutil.copytree(HERE / "pools", self.folder / "pools")
        for name, subject in subjects.items():
            with self.subTest(name):
                line = f"fuzz {flag} {subject} --seed 1 --runs 6 --ops 6 --jobs 1 --corpus pools"
                said = self.said(line)
                self.assertRegex(said, f"resuming with 1 plans? in pools/{name}")
                self.assertNotIn("skipping", said)

    def test_stores(self):
        self.assert_resumed("--store", STORES)

    def test_programs(self):
        self.assert_resumed("--bin", PROGRAMS)


unittest.main()
