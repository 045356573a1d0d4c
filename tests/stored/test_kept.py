"""Kept cases, with their originals and their marks as known bugs."""

import json
import unittest
from pathlib import Path

from project import Project

PLAN = "sibcheck-plans/older-snapshot.json"


def snapshots(mode):
    return f"--bin 'python3 -I -S snapshots.py {mode}'"


class Profiles(Project):
    contents = ["programs", "profiles"]

    def test_profiles_1(self):
        registers, echo = self.report("check --profile every-key.toml --program registers --seed 1 --runs 2")["stores"]
        wanted = {"claim": "eventual", "nodes": 1, "clients": 3, "keys": 2, "left_out": "all", "faults": {}}
        self.assertEqual({name: registers[name] for name in wanted}, wanted)
        self.assertEqual([store["program"]["dialect"] for store in (registers, echo)], ["lin-kv", "echo"])
        self.assertEqual([store["operations"] for store in (registers, echo)], [60, 24])
        self.assertEqual(registers["program"]["time"], "lockstep")

    def test_kept_plans(self):
        for flags in ["", "--profile every-key.toml --program registers", "--no-profile --bin 'python3 node.py'"]:
            self.assertEqual(self.outcomes(flags), ["valid"])
            self.assertEqual(self.outcomes(flags, 1, BUG="1"), ["violated"])


class Scripts(Project):
    contents = ["scripts"]

    def test_kept_scripts_1(self):
        for adapter in ["clock.py", "counter.py", "siblings.py"]:
            self.assertEqual(self.outcomes(f"--library {adapter}"), ["valid"])
            self.assertEqual(self.outcomes(f"--library {adapter}", 1, BUG="1"), ["violated"])

    def test_a_script_fails_only_with_its_seed(self):
        path = self.folder / "dice.scripts/seeded.json"
        self.output("replay --library dice.py", 1)
        path.write_text(json.dumps(json.loads(path.read_text()) | {"seed": 1}))
        self.output("replay --library dice.py")


class Marks(Project):
    contents = ["kept/marks"]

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


class Revision4(Project):
    contents = ["programs", "kept/revision-4"]

    def test_the_plan_keeps_the_times_of_its_files(self):
        saved = self.replay(f"{snapshots('broken')} {PLAN}", 1)
        self.assertEqual(set((saved / "n0.stderr").read_text().split()), {"2030-01-31"})

    def test_the_kept_case_fails_until_the_fix(self):
        self.output(f"replay {snapshots('broken')}", 1)
        self.output(f"replay {snapshots('fixed')}")

    def test_a_plan_may_say_that_its_faults_had_no_effect(self):
        plan = json.loads((self.folder / PLAN).read_text())
        plan["setup"]["idle_faults"] = True
        (self.folder / "idle.json").write_text(json.dumps(plan))
        self.output(f"replay {snapshots('broken')} idle.json", 1)


class Revision5(Project):
    contents = ["kept/revision-5", *(f"../nodes/{name}.py" for name in ["event_loop", "failing_disk", "journals", "loggers"])]

    def assert_known(self, name, broken, code, words, fixed):
        """The mark expects the bug. Without the mark, the case and its original fail until the fix."""
        broken, fixed = (f"--bin 'python3 -SB {node}'" for node in (broken, fixed))
        self.output(f"replay {broken} --only {name}")
        self.assertIn(f"{name}.known", self.output(f"replay {fixed} --only {name}", 1))
        (self.folder / f"sibcheck-plans/{name}.known").unlink()
        self.assertIn(words, self.said(f"replay {broken} sibcheck-plans/{name}.json --verbose", code))
        self.output(f"replay {broken} sibcheck-plans/{name}.original.json", code)
        self.output(f"replay {fixed} --only {name}")

    def test_a_disk_error(self):
        self.assert_known("disk-error", "failing_disk.py swallows", 1, "failed with EIO", "failing_disk.py")

    def test_corruption(self):
        self.assert_known("corruption", "failing_disk.py trusts", 1, "bit 7 at offset 5", "failing_disk.py")

    def test_an_action(self):
        self.assert_known("action", "failing_disk.py forgets", 1, "compact", "failing_disk.py keeps")

    def test_a_log_pattern(self):
        self.assert_known("log-pattern", "loggers.py SharedLock", 1, "shared-lock", "loggers.py Owners")

    def test_no_recovery(self):
        self.assert_known("no-recovery", "journals.py ReadOnlyAfterRestart", 4, "No recovery", "journals.py Synced")

    def test_a_store_without_recovery(self):
        name = "store-without-recovery"
        self.output(f"replay --only {name}")
        (self.folder / f"sibcheck-plans/{name}.known").unlink()
        for file in [f"{name}.json", f"{name}.original.json"]:
            self.assertIn("No recovery", self.said(f"replay sibcheck-plans/{file}", 4))


unittest.main()
