"""What the tests of stored files share. Run one file of them, or one of its classes:

    SIBCHECK=PROGRAM python3 test_plans.py [CLASS]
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
ROOT = HERE.parents[1]
SIBCHECK = os.path.abspath(os.environ["SIBCHECK"])
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("SIBCHECK", "PYTHON"))}
ENVIRONMENT |= {"INHERITED": "inherited", "UNLISTED": "unlisted"}


class Project(unittest.TestCase):
    """Each test runs in a new folder that has plans/, histories/, and the files that `contents` names."""

    maxDiff = None
    # Files, and folders of files, relative to this one.
    contents = []

    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.folder = Path(scratch.name).resolve() / "project"
        for name in ["plans", "histories"]:
            shutil.copytree(HERE / name, self.folder / name)
        for name in self.contents:
            if (HERE / name).is_dir():
                shutil.copytree(HERE / name, self.folder, dirs_exist_ok=True)
            else:
                shutil.copy(HERE / name, self.folder)
        if "adapters/host" in self.contents:
            shutil.copy(self.folder / "host.py", self.folder / "host").chmod(0o755)

    def start(self, words, code=0, environment=None):
        environment = ENVIRONMENT | (environment or {})
        done = subprocess.run(words, cwd=self.folder, env=environment, capture_output=True, text=True)
        self.assertEqual(done.returncode, code, f"{words}\n{done.stdout}{done.stderr}")
        return done

    def output(self, line, code=0, **environment):
        return self.start([SIBCHECK, *shlex.split(line)], code, environment).stdout

    def said(self, line, code=0):
        """Returns stdout and stderr as one line."""
        done = self.start([SIBCHECK, *shlex.split(line)], code)
        return " ".join((done.stdout + done.stderr).split())

    def report(self, line, code=0, **environment):
        return json.loads(self.output(f"{line} --format json", code, **environment))

    def outcomes(self, line, code=0, **environment):
        return [case["outcome"] for case in self.report(f"replay {line}", code, **environment)["cases"]]

    def replay(self, line, code=0, **environment):
        """Returns the folder of the saved run."""
        (case,) = self.report(f"replay {line}", code, **environment)["cases"]
        return self.folder / case["saved"]

    def check_adapter(self, adapter, code=0, **environment):
        line = f"check --library {adapter} --seed 1 --runs 20 --jobs 1 --shrink-for 0s"
        return self.report(line, code, **environment)
