"""Histories of each version, and the recorded commands of `verify` that need a process."""

import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from project import HERE, SIBCHECK, Project


class Histories(Project):
    def test_histories_1(self):
        violations = self.report("verify histories/version-1.jsonl", 1)["verdict"]["violations"]
        self.assertEqual(violations[0]["invariant"], "sibling preservation")

    def test_transactions_of_version_4(self):
        self.report("verify histories/version-4-transactions.jsonl")
        violations = self.report("verify histories/version-4-fractured-read.jsonl", 1)["verdict"]["violations"]
        self.assertIn("strict serializability", [violation["invariant"] for violation in violations])

    def test_histories_6(self):
        self.report("verify histories/version-6-unobserved.jsonl")
        for name in ["exact", "horizon"]:
            violations = self.report(f"verify histories/version-6-{name}.jsonl", 1)["verdict"]["violations"]
            self.assertIn("sibling preservation", [violation["invariant"] for violation in violations])

    def test_raw_input_gives_a_filter_lines(self):
        record = "fromjson | {client: 1, f: .[0], value: .[1], start: .[2], end: (.[2] + 1)}"
        for flag, value, code in [("--raw-input", 2, 0), ("-R", 1, 1)]:
            (self.folder / "log").write_text(f'["write",1,0]\n["write",2,2]\n\n["read",{value},4]\n')
            self.output(f"verify log {flag} --map '{record}'", code)


class Verify(unittest.TestCase):
    def test_commands_that_need_a_process(self):
        for record in map(json.loads, (HERE / "verify/processes.jsonl").read_text().splitlines()):
            with tempfile.TemporaryDirectory() as folder:
                for name, text in record["files"].items():
                    path = Path(folder, name)
                    path.parent.mkdir(parents=True, exist_ok=True)
                    path.write_bytes(text.encode())
                    if text.startswith("#!"):
                        path.chmod(0o755)
                for command in record["commands"]:
                    done = subprocess.run(
                        [SIBCHECK, *command["arguments"]],
                        cwd=folder,
                        env=os.environ | command.get("environment", {}),
                        input=command.get("stdin", "").encode(),
                        capture_output=True,
                    )
                    self.assertEqual(done.returncode, command["exit"], f"{record['test']}: {done}")


unittest.main()
