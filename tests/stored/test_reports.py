"""The fields of reports, and saved reports of shards.

`test_reports.py --fields` prints reports/fields.tsv: each field with its type and the commands that write it.
"""

import collections
import json
import shlex
import sys
import unittest
from xml.etree import ElementTree

from project import HERE, ROOT, Project

SHORT = "--seed 1 --runs 2 --shrink-for 0s"
LIBRARY = "--library clock.py --seed 1 --runs 30 --jobs 1 --shrink-for 0s"
MAELSTROM = "--seed 1 --node-count 2 --time-limit 5 --bin python3 broadcast.py"
# Each command line with its exit code and the value of BUG.
COMMANDS = [
    ("check --store dotted --seed 1 --runs 20", 0, None),
    ("check --store txn:serializable --seed 1 --runs 20", 0, None),
    (f"check {SHORT}", 0, None),
    (f"check {SHORT}", 1, "1"),
    (f"check {SHORT}", 4, "dies"),
    (f"check {LIBRARY}", 1, "1"),
    ("check --no-such-flag", 2, None),
    (f"fuzz {SHORT}", 1, "1"),
    (f"fuzz {LIBRARY}", 1, "1"),
    (f"test -w broadcast {MAELSTROM}", 0, None),
    ("conform", 1, "1"),
    ("conform echo.txt", 1, None),
    ("replay --no-profile plans/last-writer-wins.json histories/register.jsonl truncated.json", 1, None),
    *((f"verify histories/{name}.jsonl", 1, None) for name in ["siblings", "register", "kafka", "transactions"]),
    ("verify --strongest histories/version-6-unobserved.jsonl", 0, None),
    ("verify --strongest histories/transactions.jsonl", 0, None),
    ("verify --model ./host histories/ticket-twice.jsonl", 1, None),
    ("verify histories/version-6-unobserved.jsonl missing.jsonl", 2, None),
]
SHARDED = [
    ("check --store dotted --seed 1 --runs 40", 0, None),
    (f"fuzz {SHORT}", 1, "1"),
    (f"fuzz {LIBRARY}", 1, "1"),
    ("replay --no-profile histories/register.jsonl histories/kafka.jsonl", 0, None),
]
# Objects whose keys are data.
MAPS = {"exercised", "faults", "inconclusive", "load", "messages_between_nodes", "not_taken", "situations", "tolerated"}
# What these hold depends on the generated run. `verify` pins verdicts, and the kept scripts pin scripts.
OPAQUE = ("violation.verdict", "failure.verdict", "finding.verdict", "[].verdict", ".script", ".body")
TYPES = {dict: "object", list: "array", str: "string", bool: "boolean", int: "integer", float: "float"}


def json_fields(value, path="$"):
    yield path, "any"
    if value is not None:
        yield path, TYPES[type(value)]
    if isinstance(value, list):
        for item in value:
            yield from json_fields(item, f"{path}[]")
    elif isinstance(value, dict) and not path.endswith(OPAQUE):
        for name, item in value.items():
            yield from json_fields(item, f"{path}.{'*' if path.split('.')[-1] in MAPS else name}")


def xml_fields(element, parent=""):
    path = f"{parent}/{element.tag}"
    attributes = dict(element.attrib)
    if element.tag == "property":
        name = attributes.pop("name")
        path += f"[{'checks of *' if name.startswith('checks of ') else name}]"
    if (element.text or "").strip():
        yield path, "string"
    for name, text in attributes.items():
        yield (
            f"{path}@{name}",
            "integer" if text.isdigit() else "float" if text.replace(".", "").isdigit() else "string",
        )
    for child in element:
        yield from xml_fields(child, path)


class Fields(Project):
    contents = ["adapters/host", "programs", "profiles", "scripts"]

    def fields(self):
        """The commands that write each field with each type."""
        commands = collections.defaultdict(set)
        (self.folder / "truncated.json").write_text('{"sibcheck_plan": 5')
        for line, code, bug in COMMANDS:
            command, flags = line.partition(" ")[::2]
            environment = {"ADAPTER": "tickets.py"} | ({"BUG": bug} if bug else {})
            text, xml = (
                self.output(f"{command} --format {to} {flags}", code, **environment) for to in ("json", "junit")
            )
            for field in [*json_fields(json.loads(text)), *xml_fields(ElementTree.fromstring(xml))]:
                commands[field].add(command + "-library" * ("--library" in line))
        for line, code, bug in SHARDED:
            for k in (1, 2):
                self.output(
                    f"{line} --shard {k}/2 --format json --output {k}.json", code, **({"BUG": bug} if bug else {})
                )
            for field in json_fields(json.loads(self.output("merge 1.json 2.json --results merged", code))):
                commands[field].add("merge-" + ("library" if "--library" in line else line.split()[0]))
        return commands

    def test_transactions_count_strict_serializability(self):
        (store,) = self.report("check --store raft:2pc --seed 1 --runs 2")["stores"]
        self.assertGreater(store["exercised"]["strict serializability"], 0)

    def test_every_field_remains_with_its_type(self):
        fields = self.fields()
        rows = [line.split("\t") for line in (HERE / "reports/fields.tsv").read_text().splitlines()]
        lost = [
            (path, kind, by) for path, kind, commands in rows for by in commands.split() if by not in fields[path, kind]
        ]
        self.assertEqual(lost, [])


class Shards(Project):
    contents = ["reports"]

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

    def test_reports_without_a_job_merge(self):
        for path in (self.folder / "shards").iterdir():
            report = json.loads(path.read_text())
            del report["job"]
            path.write_text(json.dumps(report))
        self.assertEqual(json.loads(self.output("merge shards/2.json shards/1.json"))["stores"][0]["outcome"], "valid")
        self.output("merge shards/1.json shards/1.json", 2)


class Probes(Project):
    def test_a_report_names_the_promises_that_probes_saw_broken(self):
        line = "--dialect vc --seed 1 --runs 1 --ops 12 --leave-out all"
        node = shlex.quote(shlex.join(["python3", "-I", "-S", str(ROOT / "examples/nodes/python/vc_store.py")]))
        (store,) = self.report(f"check --bin {node} {line}")["stores"]
        self.assertIn("--faults", store["program"]["broken_promises"])


def print_fields():
    reports = Fields()
    reports.setUp()
    fields = reports.fields()
    reports.doCleanups()
    for (path, kind), commands in sorted(fields.items()):
        if kind == "any":  # needed only where the field was always null
            commands = commands.difference(*(fields[path, other] for other in TYPES.values()))
        if commands:
            print(path, kind, " ".join(sorted(commands)), sep="\t")


if sys.argv[1:] == ["--fields"]:
    print_fields()
else:
    unittest.main()
