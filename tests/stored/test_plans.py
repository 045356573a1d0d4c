"""Plans of each version, and of each revision of the machine, fail on their bug and pass on its fix."""

import json
import struct
import time
import unittest

from project import HERE, Project

TORN = "plans/revision-3-torn-write.json"


def journal(mode):
    return f"--bin 'python3 -I -S journal.py {mode}'"


class Portable(Project):
    contents = ["programs", "profiles", "../../examples/nodes/python/transactions.py"]

    def test_plans_5(self):
        self.assertEqual(self.outcomes("plans/every-setup-field.json"), ["valid"])
        for bug in ["follower-reads", "last-writer-wins"]:
            self.assertEqual(self.outcomes(f"--no-profile plans/{bug}.json", 1), ["violated"])

    def test_transactions_of_version_2_keep_their_shapes(self):
        line = "--no-profile plans/version-2-transactions.json --bin"
        self.replay(f"{line} 'python3 -SB transactions.py --halves'", 1)
        saved = self.replay(f"{line} 'python3 -SB transactions.py'")
        events = map(json.loads, (saved / "trace.jsonl").read_text().splitlines())
        bodies = [event["message"]["body"] for event in events if event["event"] == "sent"]
        sent = [body["operations"] for body in bodies if "operations" in body]
        records = map(json.loads, (HERE / "histories/version-4-transactions.jsonl").read_text().splitlines()[1:13])
        asked = [record["asked"] for record in records]

        def shapes(transactions):
            return [[(step["op"], step["key"]) for step in steps] for steps in transactions]

        self.assertEqual(shapes(sent[:12]), shapes(asked))


class Machine(Project):
    contents = ["programs", "../nodes/machine.py", "../nodes/event_loop.py"]

    def test_plans_of_revision_1_run(self):
        for name, node in [("stamps", "Stamps"), ("group-commit", "GroupCommit")]:
            self.replay(f"--bin 'python3 -SB machine.py {node}' plans/revision-1-{name}.json")

    def test_plans_of_revisions_2_and_3_fail_until_the_fix(self):
        """No release wrote revision 2, so these are the same plans with that number.

        The crashed start fails only in a variation with a later crash point.
        """
        for name in ["torn-write", "crashed-start"]:
            path = self.folder / f"plans/revision-3-{name}.json"
            plan = json.loads(path.read_text())
            plan["setup"]["machine"]["revision"] = 2
            (self.folder / "revision-2.json").write_text(json.dumps(plan))
            for file in [path.relative_to(self.folder), "revision-2.json"]:
                self.output(f"replay {journal(name)} {file}", 1)
                self.replay(f"{journal('fixed')} {file}")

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
    contents = ["programs", "profiles/machine-keys.toml"]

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
        self.assert_setup(self.check("--profile machine-keys.toml"), "2050-04-05 profile inherited None", 1)

    def test_a_plan_keeps_its_setup_unless_flags_replace_it(self):
        line = f"{journal('fixed')} {TORN}"
        self.assert_setup(self.replay(line), "2030-01-31 plan inherited None", 1)
        saved = self.replay(f"{line} --date 2040-02-03T12:00:00Z --env '' --max-down 2")
        self.assert_setup(saved, "2040-02-03 None None None", 2)

    def test_the_date_now(self):
        start = time.time()
        seen = (self.replay(f"{journal('fixed')} {TORN} --date now") / "n0.stderr").read_text().split()[0]
        self.assertIn(seen, [time.strftime("%Y-%m-%d", time.gmtime(at)) for at in (start, time.time() + 60)])


class Race(Project):
    contents = ["programs"]

    def test_a_preemption_exposes_the_missing_lock_until_it_is_fixed(self):
        self.start(["rustc", "--edition=2024", "ids.rs"])
        self.assertIn("Duplicate id", self.output("replay --bin './ids broken' plans/race.json", 1))
        self.output("replay --bin './ids fixed' plans/race.json")


class Server(Project):
    contents = ["programs"]

    def test_a_partition_exposes_the_stale_read_until_it_is_fixed(self):
        line = "replay plans/revision-1-server.json --bin"
        self.assertIn("Stale read", self.output(f"{line} 'python3 -I -S server.py broken'", 1))
        self.output(f"{line} 'python3 -I -S server.py fixed'")

    def test_a_plan_of_revision_3_fails_until_the_fix_and_saves_its_traffic(self):
        saved = self.replay("--bin 'python3 -I -S server.py broken' plans/revision-3-server.json", 1)
        traffic = (saved / "traffic.pcap").read_bytes()
        magics = [struct.pack(order, magic) for order in ("<I", ">I") for magic in (0xA1B2C3D4, 0xA1B23C4D)]
        self.assertIn(traffic[:4], magics)
        self.assertIn(struct.pack(">H", 7000), traffic)
        self.assertRegex((saved / "timeline.txt").read_text(), r"\[tcp \d+ :7000\]")
        self.replay("--bin 'python3 -I -S server.py fixed' plans/revision-3-server.json")


unittest.main()
