"""The protocol of hosts, and adapters in Go and Java."""

import json
import shutil
import subprocess
import unittest

from project import Project


class Hosts(Project):
    contents = ["adapters/host", "scripts"]

    def test_libraries(self):
        for model in ["clock", "counter", "siblings"]:
            report = self.report("check --library ./host --seed 1 --runs 20 --jobs 1", ADAPTER=f"{model}.py")
            self.assertEqual(report["model"], model)
            self.report(f"replay --library ./host {model}.scripts", 1, ADAPTER=f"{model}.py", BUG="1")

    def test_errors(self):
        line = "check --library ./host --seed 1 --runs 1 --shrink-for 0s"
        error = {"message": "overflow", "traceback": "in line 7"}
        report = self.report(line, 4, ADAPTER="clock.py", ERROR=json.dumps(error))
        self.assertIn("overflow", str(report))
        self.assertEqual(report["findings"][0]["traceback"], "in line 7")
        self.report(line, 2, ADAPTER="clock.py", ERROR=json.dumps({"message": "unfit", "misuse": True}))

    def test_sequential_models(self):
        self.report("verify --model ./host histories/tickets.jsonl", ADAPTER="tickets.py")
        report = self.report("verify --model ./host histories/ticket-twice.jsonl", 1, ADAPTER="tickets.py")
        self.assertIn("the next ticket is 1", str(report))
        self.assertIn("1 taken", str(report))


class Go(Project):
    contents = ["adapters/go"]

    def test_a_library_in_the_module(self):
        self.assertEqual(self.check_adapter("adapter.go")["model"], "counter")
        self.check_adapter("adapter.go", 1, BUG="overwrites")
        for bug in ["error", "panic"]:
            self.assertIn("planted", str(self.check_adapter("adapter.go", 4, BUG=bug)["findings"]))

    def test_a_main_package_beside_the_adapter(self):
        self.assertEqual(self.check_adapter("program/adapter.go")["model"], "clock")


class Java(Project):
    contents = ["adapters/java"]

    def test_sources_in_the_project(self):
        self.assertEqual(self.check_adapter("CounterAdapter.java")["model"], "counter")
        self.check_adapter("CounterAdapter.java", 1, BUG="overwrites")
        self.assertIn("planted", str(self.check_adapter("CounterAdapter.java", 4, BUG="throws")["findings"]))

    def test_the_class_path_and_a_source_beside_the_adapter(self):
        subprocess.run(["javac", "-d", "classes", "library/clocks/LogicalClock.java"], cwd=self.folder, check=True)
        shutil.rmtree(self.folder / "library")
        self.assertEqual(self.check_adapter("ClockAdapter.java", CLASSPATH="classes")["model"], "process-clock")


unittest.main()
