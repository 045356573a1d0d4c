"""The npm module, shim.py, and kept plans of servers and races at 46f726c. Never edit this folder: a failure breaks users.

    SIBCHECK=PROGRAM python3 pins.py [CLASS]

Tests run in a copy of a folder of project/. That release wrote the plans in project/*/sibcheck-plans/.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
SIBCHECK = os.path.abspath(os.environ["SIBCHECK"])
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("SIBCHECK", "PYTHON"))}


class Project(unittest.TestCase):
    def setUp(self):
        self.folder = Path(tempfile.mkdtemp()).resolve()
        self.addCleanup(shutil.rmtree, self.folder)
        shutil.copytree(HERE / "project" / self.project, self.folder, dirs_exist_ok=True)

    def output(self, *words, code=0):
        done = subprocess.run(words, cwd=self.folder, env=ENVIRONMENT, capture_output=True, text=True)
        self.assertEqual(done.returncode, code, f"{words}\n{done.stdout}{done.stderr}")
        return done.stdout

    def replay(self, command, code=0):
        return self.output(SIBCHECK, "replay", "--bin", command, "sibcheck-plans/kept.json", code=code)


class Server(Project):
    project = "server"

    def test_a_partition_exposes_the_stale_read_until_it_is_fixed(self):
        self.assertIn("Stale read", self.replay("python3 -I -S server.py broken", 1))
        self.replay("python3 -I -S server.py fixed")


class Race(Project):
    project = "race"

    def test_a_preemption_exposes_the_missing_lock_until_it_is_fixed(self):
        self.output("rustc", "--edition=2024", "ids.rs")
        self.assertIn("Duplicate id", self.replay("./ids broken", 1))
        self.replay("./ids fixed")


class Npm(Project):
    project = "npm"

    def test_the_installed_module(self):
        package = shutil.copytree(ROOT / "packaging/npm", self.folder / "node_modules/sibcheck")
        platform = package / self.output("node", "-p", "`sibcheck-${process.platform}-${process.arch}`").strip()
        platform.mkdir()
        (platform / "sibcheck").symlink_to(SIBCHECK)
        shutil.copytree(HERE.parent / "as_of_a1e07d5/project/histories", self.folder / "histories")
        self.output("node", "uses_module.mjs")

    def test_the_declared_names(self):
        declarations = (ROOT / "packaging/npm/index.d.ts").read_text()
        names = """CheckFailed check executable fuzz keep keptTests replay verify Path Flags SequentialModel
            ClockAdapter ProcessClockAdapter SiblingsAdapter CounterAdapter SetAdapter MapAdapter TextAdapter
            ListAdapter OpaqueAdapter"""
        for name in names.split():
            self.assertRegex(declarations, rf"(?m)^export (\w+ )+{name}\b")


class Shim(Project):
    project = "shim"

    def setUp(self):
        super().setUp()
        shutil.copy(ROOT / "examples/servers/shim.py", self.folder)
        pipes = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
        self.node = subprocess.Popen([sys.executable, "echo_shim.py"], cwd=self.folder, env=ENVIRONMENT, text=True, **pipes)
        # The server shares the node's stderr, so this also waits until the server has ended.
        self.addCleanup(self.node.communicate, timeout=60)

    def send(self, kind, **fields):
        message = {"src": "c1", "dest": "n2", "body": {"type": kind, "msg_id": 7, **fields}}
        print(json.dumps(message), file=self.node.stdin, flush=True)

    def call(self, kind, **fields):
        self.send(kind, **fields)
        reply = json.loads(self.node.stdout.readline())
        self.assertEqual((reply["src"], reply["dest"], reply["body"].pop("in_reply_to")), ("n2", "c1", 7))
        return reply["body"]

    def test_a_server_starts_and_serves(self):
        addresses = {"n2": "127.0.0.1", "n1": "127.0.0.2"}
        self.assertEqual(self.call("init", node_id="n2", node_ids=["n1", "n2"], addresses=addresses), {"type": "init_ok"})
        self.assertEqual(self.call("describe")["node"], ["n2", "127.0.0.1", "127.0.0.2", addresses])
        self.assertEqual(self.call("helpers"), {"type": "helpers_ok"})
        self.assertEqual(self.call("echo", status=201), {"type": "echo_ok", "echo": [1]})
        self.assertEqual(self.call("echo", status=500)["code"], 13)

    def test_error_codes(self):
        codes = dict(NOT_SUPPORTED=10, UNAVAILABLE=11, UNKNOWN=13, ABORTED=14, ABSENT=20, MISMATCH=22, CONFLICT=30)
        for name, code in codes.items():
            self.assertEqual(self.call("refuse", name=name), {"type": "error", "code": code, "text": "planted"})
        for kind, code in [("other", 10), ("dial_closed_port", 11), ("raise", 13)]:
            self.assertEqual(self.call(kind)["code"], code)

    def test_fail_ends_the_node(self):
        self.send("fail")
        self.assertEqual(self.node.wait(60), 1)
        self.assertIn("planted", self.node.stderr.read())

    def test_the_exit_of_a_server_ends_the_node(self):
        self.send("spawn_and_exit")
        self.assertEqual(self.node.wait(60), 1)


unittest.main()
