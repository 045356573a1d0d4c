"""The files, protocols, reports and Python module of a1e07d5. Never edit this folder: a failure here breaks users.

    SIBCHECK=PROGRAM python3 pins.py [CLASS]

Each test runs in a copy of project/. `pins.py --fields` printed fields.tsv, which has each field of a report with its
type and the commands that write it. That includes the JUnit attributes of b63fba9.
"""

import collections
import inspect
import json
import os
import runpy
import shlex
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from xml.etree import ElementTree

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
SIBCHECK = os.path.abspath(os.environ["SIBCHECK"])


class Project(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = shutil.copytree(HERE / "project", Path(folder.name).resolve() / "project")
        shutil.copy(self.folder / "host.py", self.folder / "host").chmod(0o755)

    def start(self, words, code, environment):
        done = subprocess.run(words, cwd=self.folder, env=os.environ | environment, capture_output=True, text=True)
        self.assertEqual(done.returncode, code, f"{words} {environment}\n{done.stdout}{done.stderr}")
        return done.stdout

    def output(self, line, code=0, **environment):
        return self.start([SIBCHECK, *shlex.split(line)], code, environment)

    def report(self, line, code=0, **environment):
        return json.loads(self.output(f"{line} --format json", code, **environment))

    def outcomes(self, line, code=0, **environment):
        return [case["outcome"] for case in self.report(f"replay {line}", code, **environment)["cases"]]


class Files(Project):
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

    def test_kept_scripts_1(self):
        for adapter in ["clock.py", "counter.py", "siblings.py"]:
            self.assertEqual(self.outcomes(f"--library {adapter}"), ["valid"])
            self.assertEqual(self.outcomes(f"--library {adapter}", 1, BUG="1"), ["violated"])

    def test_plans_5(self):
        self.assertEqual(self.outcomes("plans/every-setup-field.json"), ["valid"])
        for bug in ["follower-reads", "last-writer-wins"]:
            self.assertEqual(self.outcomes(f"--no-profile plans/{bug}.json", 1), ["violated"])

    def test_histories_6(self):
        self.report("verify histories/version-6-unobserved.jsonl")
        for name in ["exact", "horizon"]:
            violations = self.report(f"verify histories/version-6-{name}.jsonl", 1)["verdict"]["violations"]
            self.assertIn("sibling preservation", [violation["invariant"] for violation in violations])


class Hosts(Project):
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


class Module(Project):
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
        for function, released in [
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
            old, new = (list(inspect.signature(each).parameters.values()) for each in (released, function))
            self.assertEqual([each.replace(annotation=each.empty) for each in new[: len(old)]], old)
            self.assertTrue(all(each.default is not each.empty for each in new[len(old) :]), function)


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


class Reports(Project):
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

    def test_every_field_remains_with_its_type(self):
        fields = self.fields()
        rows = [line.split("\t") for line in (HERE / "fields.tsv").read_text().splitlines()]
        lost = [
            (path, kind, by) for path, kind, commands in rows for by in commands.split() if by not in fields[path, kind]
        ]
        self.assertEqual(lost, [])


def print_fields():
    reports = Reports()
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
