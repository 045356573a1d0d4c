"""The flags, profile keys, fields and files that are new in 7261660. Never edit this folder: a failure breaks users.

    SIBCHECK=PROGRAM python3 pins.py [CLASS]

Tests run in a copy of project/. That release wrote the plans in project/plans/, and the traces in traces/.
"""

import json
import os
import runpy
import shlex
import shutil
import struct
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
SIBCHECK = os.path.abspath(os.environ["SIBCHECK"])
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("SIBCHECK", "PYTHON"))}
ENVIRONMENT |= {"INHERITED": "inherited", "UNLISTED": "unlisted"}
TORN = "plans/torn-write.json"


def journal(mode):
    return f"--bin 'python3 -I -S journal.py {mode}'"


class Project(unittest.TestCase):
    def setUp(self):
        self.folder = Path(tempfile.mkdtemp()).resolve()
        self.addCleanup(shutil.rmtree, self.folder)
        shutil.copytree(HERE / "project", self.folder, dirs_exist_ok=True)

    def output(self, line, code=0, **variables):
        words = [SIBCHECK, *shlex.split(line)]
        done = subprocess.run(words, cwd=self.folder, env=ENVIRONMENT | variables, capture_output=True, text=True)
        self.assertEqual(done.returncode, code, f"{line}\n{done.stdout}{done.stderr}")
        return done.stdout

    def replay(self, line, code=0, **variables):
        """Returns the folder of the saved run."""
        (case,) = json.loads(self.output(f"replay {line} --format json", code, **variables))["cases"]
        return self.folder / case["saved"]


class Kept(Project):
    def assert_trace(self, saved, name):
        """Events may gain fields. A read of the clock takes 1 µs, and versions of Python differ in their reads."""
        paths = HERE / f"traces/{name}.jsonl", saved / "trace.jsonl"
        old, new = ([json.loads(line) for line in path.read_text().splitlines()] for path in paths)
        self.assertEqual(len(new), len(old))
        for released, event in zip(old, new):
            self.assertAlmostEqual(event["ns"], released.pop("ns"), delta=5000)
            self.assertEqual({field: event.get(field) for field in released}, released)

    def test_plans_of_revision_3_fail_until_the_fix(self):
        for name in ["torn-write", "crashed-start"]:
            self.assert_trace(self.replay(f"{journal(name)} plans/{name}.json", 1), name)
            self.replay(f"{journal('fixed')} plans/{name}.json")

    def test_revision_2_tears_no_write_and_crashes_no_start(self):
        """The release reads revision 2 but does not write it, so these are the same plans with that number."""
        for name in ["torn-write", "crashed-start"]:
            plan = json.loads((self.folder / f"plans/{name}.json").read_text())
            plan["setup"]["machine"]["revision"] = 2
            (self.folder / "earlier.json").write_text(json.dumps(plan))
            self.assert_trace(self.replay(f"{journal(name)} earlier.json"), f"{name}-revision-2")

    def test_a_replay_saves_its_run_with_a_timeline(self):
        saved = self.replay(f"{journal('fixed')} {TORN}")
        self.assertEqual(saved.parent, self.folder / "sibcheck-results/replays")
        printed = self.output(f"replay {journal('fixed')} {TORN} --verbose")
        for timeline in [printed, (saved / "timeline.txt").read_text()]:
            for event in ["startup +init", "c1 -> n0 +request +#1", "response +#1", "log +2030", "files .*journal"]:
                self.assertRegex(timeline, event)

    def test_the_tracer_logs_to_a_folder(self):
        self.replay(f"{journal('fixed')} {TORN}", SIBCHECK_TRACER_LOG="logs")
        self.assertTrue(any(path.is_file() and path.stat().st_size for path in (self.folder / "logs").rglob("*")))


class Options(Project):
    def assert_setup(self, saved, seen, max_down):
        self.assertIn(seen, (saved / "n0.stderr").read_text())
        self.assertEqual(json.loads((saved / "plan.json").read_text())["setup"]["max_down"], max_down)

    def check(self, flags):
        line = f"check {flags} --dialect g-set --nodes 1 --time virtual --seed 1 --runs 1 --ops 12 --all-faults-at-once"
        (store,) = json.loads(self.output(f"{line} --node-names n0 --save-first --results out --format json"))["stores"]
        for field in ["file_operations", "file_operations_hit"]:
            self.assertIsInstance(store["program"][field], int)
        return next(self.folder.glob("out/*/plan.json")).parent

    def test_flags(self):
        flags = f"{journal('fixed')} --faults none --date 2040-02-03 --env GIVEN=flag,INHERITED --max-down 1"
        self.assert_setup(self.check(flags), "2040-02-03 flag inherited None", 1)

    def test_profile_keys(self):
        self.assert_setup(self.check("--profile new-keys.toml"), "2050-04-05 profile inherited None", 1)

    def test_a_plan_keeps_its_setup_unless_flags_replace_it(self):
        line = f"{journal('fixed')} {TORN}"
        self.assert_setup(self.replay(line), "2030-01-31 plan inherited None", 1)
        saved = self.replay(f"{line} --date 2040-02-03T12:00:00Z --env '' --max-down 2")
        self.assert_setup(saved, "2040-02-03 None None None", 2)

    def test_the_date_now(self):
        start = time.time()
        seen = (self.replay(f"{journal('fixed')} {TORN} --date now") / "n0.stderr").read_text().split()[0]
        self.assertIn(seen, [time.strftime("%Y-%m-%d", time.gmtime(at)) for at in (start, time.time() + 60)])


class Server(Project):
    def test_a_plan_of_revision_3_fails_until_the_fix_and_saves_its_traffic(self):
        shutil.copy(HERE.parent / "as_of_46f726c/project/server/server.py", self.folder)
        saved = self.replay("--bin 'python3 -I -S server.py broken' plans/server.json", 1)
        traffic = (saved / "traffic.pcap").read_bytes()
        magics = [struct.pack(order, magic) for order in ("<I", ">I") for magic in (0xA1B2C3D4, 0xA1B23C4D)]
        self.assertIn(traffic[:4], magics)
        self.assertIn(struct.pack(">H", 7000), traffic)
        self.assertRegex((saved / "timeline.txt").read_text(), r"\[tcp \d+ :7000\]")
        self.replay("--bin 'python3 -I -S server.py fixed' plans/server.json")


class Portable(Project):
    def test_raw_input_gives_a_filter_lines(self):
        record = "fromjson | {client: 1, f: .[0], value: .[1], start: .[2], end: (.[2] + 1)}"
        for flag, value, code in [("--raw-input", 2, 0), ("-R", 1, 1)]:
            (self.folder / "log").write_text(f'["write",1,0]\n["write",2,2]\n\n["read",{value},4]\n')
            self.output(f"verify log {flag} --map '{record}'", code)

    def test_a_shim_commits_a_folder(self):
        commit = runpy.run_path(str(ROOT / "examples/servers/shim.py"))["commit"]
        commit(source=str(self.folder / "plans"), path=str(self.folder / "data"))
        self.assertTrue((self.folder / "data/torn-write.json").exists())


unittest.main()
