"""The fields and files that are new in 4c22779. Never edit this folder: a failure breaks users.

    SIBCHECK=PROGRAM python3 pins.py [CLASS]

Tests run in a copy of project/. That release wrote the kept cases and the reports in it, and the trace in traces/.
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
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("SIBCHECK", "PYTHON"))}
PLAN = "sibcheck-plans/older-snapshot.json"


def snapshots(mode):
    return f"--bin 'python3 -I -S snapshots.py {mode}'"


class Project(unittest.TestCase):
    def setUp(self):
        self.folder = Path(tempfile.mkdtemp()).resolve()
        self.addCleanup(shutil.rmtree, self.folder)
        shutil.copytree(HERE / "project", self.folder, dirs_exist_ok=True)

    def output(self, line, code=0):
        words = [SIBCHECK, *shlex.split(line)]
        done = subprocess.run(words, cwd=self.folder, env=ENVIRONMENT, capture_output=True, text=True)
        self.assertEqual(done.returncode, code, f"{line}\n{done.stdout}{done.stderr}")
        return done.stdout

    def report(self, line, code=0):
        return json.loads(self.output(f"{line} --format json", code))


class Kept(Project):
    def test_a_plan_of_revision_4_gives_its_trace_and_the_times_of_its_files(self):
        """Events may gain fields. A read of the clock takes 1 µs, and versions of Python differ in their reads."""
        (case,) = self.report(f"replay {snapshots('broken')} {PLAN}", 1)["cases"]
        saved = self.folder / case["saved"]
        paths = HERE / "traces/older-snapshot.jsonl", saved / "trace.jsonl"
        old, new = ([json.loads(line) for line in path.read_text().splitlines()] for path in paths)
        self.assertEqual(len(new), len(old))
        for released, event in zip(old, new):
            self.assertAlmostEqual(event["ns"], released.pop("ns"), delta=5000)
            self.assertEqual({field: event.get(field) for field in released}, released)
        self.assertEqual(set((saved / "n0.stderr").read_text().split()), {"2030-01-31"})

    def test_the_kept_case_fails_until_the_fix(self):
        self.output(f"replay {snapshots('broken')}", 1)
        self.output(f"replay {snapshots('fixed')}")

    def test_a_plan_may_say_that_its_faults_had_no_effect(self):
        plan = json.loads((self.folder / PLAN).read_text())
        plan["setup"]["idle_faults"] = True
        (self.folder / "idle.json").write_text(json.dumps(plan))
        self.output(f"replay {snapshots('broken')} idle.json", 1)

    def test_a_report_names_the_promises_that_probes_saw_broken(self):
        line = "--dialect vc --seed 1 --runs 1 --ops 12 --leave-out all"
        node = shlex.quote(shlex.join(["python3", "-I", "-S", str(HERE.parents[2] / "examples/nodes/python/vc_store.py")]))
        (store,) = self.report(f"check --bin {node} {line}")["stores"]
        self.assertIn("--faults", store["program"]["broken_promises"])


class Portable(Project):
    def test_a_script_fails_only_with_its_seed(self):
        path = self.folder / "dice.scripts/seeded.json"
        self.output("replay --library dice.py", 1)
        path.write_text(json.dumps(json.loads(path.read_text()) | {"seed": 1}))
        self.output("replay --library dice.py")

    def test_reports_of_shards_merge(self):
        whole = json.loads(self.output("merge shards/2.json shards/1.json"))
        self.assertEqual(whole["command"], "sibcheck check --store dotted --seed 1 --runs 4 --ops 20")
        self.assertEqual((whole["job"]["shard"], whole["stores"][0]["outcome"]), ("1/1", "valid"))

    def test_a_report_has_its_job_and_its_work(self):
        report = self.report("fuzz --store dotted --seed 7 --runs 30 --ops 50 --shard 2/3 --corpus pool")
        job = {"mode": "fuzz", "subject": " --store dotted", "options": " --ops 50 --corpus pool"}
        job |= {"seed": 7, "runs": [30], "shard": "2/3", "corpus": "pool"}
        self.assertEqual({field: report["job"][field] for field in job}, job)
        work = {entry["name"]: entry for entry in report["work"]}
        self.assertEqual(work["random runs"]["runs"], 30)
        self.assertIsInstance(work["other"]["elapsed_s"], float)


unittest.main()
