"""The modules for Python and npm, and shim.py."""

import inspect
import json
import runpy
import shutil
import subprocess
import sys
import unittest

from project import ENVIRONMENT, ROOT, SIBCHECK, Project


class Python(Project):
    contents = ["modules/python", "programs", "profiles", "scripts"]

    def test_behaviour(self):
        # The layout of `pip install --target`.
        site = self.folder.parent / "site"
        package = shutil.copytree(ROOT / "packaging/python/sibcheck", site / "sibcheck")
        shutil.copy(ROOT / "examples/servers/shim.py", package)
        (site / "sibcheck-0.dist-info").mkdir()
        (site / "sibcheck-0.dist-info/METADATA").write_text("Name: sibcheck\n")
        (site / "bin").mkdir()
        (site / "bin/sibcheck").symlink_to(SIBCHECK)
        environment = {"PYTHONPATH": str(site), "SIBCHECK": SIBCHECK}
        self.start([sys.executable, "uses_module.py"], 0, environment)
        self.start([sys.executable, "-m", "sibcheck", "verify", "histories/register.jsonl"], 1, environment)

    def test_signatures_of_shim(self):
        shim = runpy.run_path(str(ROOT / "examples/servers/shim.py"))
        codes = dict(NOT_SUPPORTED=10, UNAVAILABLE=11, UNKNOWN=13, ABORTED=14, ABSENT=20, MISMATCH=22, CONFLICT=30)
        self.assertEqual({name: shim[name] for name in codes}, codes)
        self.assertGreater(shim["TIMEOUT"], 0)
        self.assertEqual(shim["Error"](20).code, 20)
        node = shim["Shim"]()
        for function, promised in [
            (shim["Error"], lambda code, text="": ...),
            (shim["find"], lambda program, *folders: ...),
            (shim["write_once"], lambda path, text: ...),
            (shim["dial"], lambda address, port: ...),
            (shim["connect"], lambda address, port: ...),
            (shim["request"], lambda address, port, method, path, body=None, headers=(): ...),
            (shim["fail"], lambda message: ...),
            (node.spawn, lambda program, *arguments, **environment: ...),
            (node.on_init, lambda body: ...),
            *((method, lambda: ...) for method in (node.start, node.ready, node.run)),
        ]:
            old, new = (list(inspect.signature(each).parameters.values()) for each in (promised, function))
            self.assertEqual([each.replace(annotation=each.empty) for each in new[: len(old)]], old)
            self.assertTrue(all(each.default is not each.empty for each in new[len(old) :]), function)

    def test_a_shim_commits_a_folder(self):
        commit = runpy.run_path(str(ROOT / "examples/servers/shim.py"))["commit"]
        commit(source=str(self.folder / "plans"), path=str(self.folder / "data"))
        self.assertTrue((self.folder / "data/revision-3-torn-write.json").exists())


class Npm(Project):
    contents = ["modules/npm"]

    def test_the_installed_module(self):
        package = shutil.copytree(ROOT / "packaging/npm", self.folder / "node_modules/sibcheck")
        platform = package / self.start(["node", "-p", "`sibcheck-${process.platform}-${process.arch}`"]).stdout.strip()
        platform.mkdir()
        (platform / "sibcheck").symlink_to(SIBCHECK)
        self.start(["node", "uses_module.mjs"])

    def test_the_declared_names(self):
        declarations = (ROOT / "packaging/npm/index.d.ts").read_text()
        names = """CheckFailed check executable fuzz keep keptTests replay verify Path Flags SequentialModel
            ClockAdapter ProcessClockAdapter SiblingsAdapter CounterAdapter SetAdapter MapAdapter TextAdapter
            ListAdapter OpaqueAdapter"""
        for name in names.split():
            self.assertRegex(declarations, rf"(?m)^export (\w+ )+{name}\b")


class Shim(Project):
    contents = ["modules/shim"]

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
