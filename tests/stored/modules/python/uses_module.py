"""A user's calls of the Python module."""

import json
import os
from pathlib import Path

import sibcheck
from sibcheck.shim import Shim


def failure(function, *paths, **flags):
    try:
        function(*paths, **flags)
    except sibcheck.CheckFailed as error:
        return error
    raise SystemExit(f"{function.__name__} passed with {paths} and {flags}")


assert {"CheckFailed", "check", "executable", "replay", "verify"} <= set(sibcheck.__all__)
assert issubclass(sibcheck.CheckFailed, AssertionError) and isinstance(Shim, type)
assert sibcheck.executable() == os.path.realpath(os.environ["SIBCHECK"])

report = json.loads(sibcheck.check(runs=2, format="json", verbose=False, claim=None, shrink_for="0s"))
assert (report["seed"], report["stores"][0]["program"]["command_line"]) == (1, "python3 node.py")
report = json.loads(sibcheck.check(library=Path("clock.py").resolve(), seed=7, runs=20, format="json"))
assert (report["seed"], report["library"]) == (7, "clock.py")
sibcheck.check(bin=["python3", "node.py"], leave_out=["all", "cas"], runs=2)
assert "--for <" in str(failure(sibcheck.check, for_="no time"))

assert "sibcheck-plans" in sibcheck.replay()
sibcheck.replay(Path("clock.scripts"), library="clock.py")
assert "strongest" in json.loads(sibcheck.verify("histories/version-6-unobserved.jsonl", strongest=True, format="json"))
error = failure(sibcheck.verify, "histories/version-6-unobserved.jsonl", Path("histories/register.jsonl"))
assert error.exit_code == 1 and "VIOLATED" in str(error)

os.remove("sibcheck.toml")
error = failure(sibcheck.check, seed=None)
assert error.exit_code == 2 and "sibcheck.toml" in str(error)
