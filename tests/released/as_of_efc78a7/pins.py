"""The compiled adapters, kept cases and `verify` commands of efc78a7. Never edit this folder: a failure breaks users.

    SIBCHECK=PROGRAM python3 pins.py [CLASS]

Tests run in a copy of a folder of project/. That release wrote the cases in project/kept/.
"""

import json
import os
import shlex
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
SIBCHECK = os.path.abspath(os.environ["SIBCHECK"])


class Project(unittest.TestCase):
    def setUp(self):
        self.folder = Path(tempfile.mkdtemp()).resolve()
        self.addCleanup(shutil.rmtree, self.folder)
        shutil.copytree(HERE / "project" / self.project, self.folder, dirs_exist_ok=True)

    def output(self, line, code=0, **environment):
        words = [SIBCHECK, *shlex.split(line)]
        done = subprocess.run(words, cwd=self.folder, env=os.environ | environment, capture_output=True, text=True)
        self.assertEqual(done.returncode, code, f"{line} {environment}\n{done.stdout}{done.stderr}")
        return done.stdout

    def check_adapter(self, adapter, code=0, **environment):
        line = f"check --library {adapter} --seed 1 --runs 20 --jobs 1 --shrink-for 0s --format json"
        return json.loads(self.output(line, code, **environment))


class Go(Project):
    project = "go"

    def test_a_library_in_the_module(self):
        self.assertEqual(self.check_adapter("adapter.go")["model"], "counter")
        self.check_adapter("adapter.go", 1, BUG="overwrites")
        for bug in ["error", "panic"]:
            self.assertIn("planted", str(self.check_adapter("adapter.go", 4, BUG=bug)["findings"]))

    def test_a_main_package_beside_the_adapter(self):
        self.assertEqual(self.check_adapter("program/adapter.go")["model"], "clock")


class Java(Project):
    project = "java"

    def test_sources_in_the_project(self):
        self.assertEqual(self.check_adapter("CounterAdapter.java")["model"], "counter")
        self.check_adapter("CounterAdapter.java", 1, BUG="overwrites")
        self.assertIn("planted", str(self.check_adapter("CounterAdapter.java", 4, BUG="throws")["findings"]))

    def test_the_class_path_and_a_source_beside_the_adapter(self):
        subprocess.run(["javac", "-d", "classes", "library/clocks/LogicalClock.java"], cwd=self.folder, check=True)
        shutil.rmtree(self.folder / "library")
        self.assertEqual(self.check_adapter("ClockAdapter.java", CLASSPATH="classes")["model"], "process-clock")


class Kept(Project):
    project = "kept"

    def test_originals_and_marks_are_not_cases(self):
        names = ["known-crash", "known-loss", "lost"]
        self.assertEqual(self.output("replay --list").split(), [f"sibcheck-plans/{name}.json" for name in names])

    def test_the_original_finds_what_the_shrunk_plan_misses(self):
        self.output("replay --only lost")
        self.output("replay sibcheck-plans/lost.json", 1, BUG="early")
        self.output("replay sibcheck-plans/lost.json", BUG="late")
        self.assertIn("original", self.output("replay --only lost", 1, BUG="late"))

    def test_a_known_plan_must_fail_as_marked(self):
        self.output("replay --only known-loss", BUG="early")
        self.output("replay --only known-loss", 4, BUG="dies")
        self.assertIn("known-loss.known", self.output("replay --only known-loss", 1))
        self.output("replay --only known-crash", BUG="dies")

    def test_a_known_script_must_fail_as_marked(self):
        replay = "replay --library counter.py --only"
        self.output(f"{replay} known-loss", BUG="overwrites")
        self.output(f"{replay} known-loss", 4, BUG="throws")
        self.output(f"{replay} known-exception", BUG="throws")
        self.assertIn("known-exception.known", self.output(f"{replay} known-exception", 1))
        self.output(f"{replay} lowered")

    def test_a_check_reports_the_state_of_each_case(self):
        kept = self.check_adapter("counter.py", 1, BUG="overwrites")["kept"]
        states = {Path(case["path"]).stem: case["state"] for case in kept}
        self.assertEqual(states, {"known-exception": "fixed", "known-loss": "known", "lowered": "violated"})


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
