"""Runs sibcheck from a test.

    def test_clock():
        sibcheck.check(library="clock.py")

Keyword arguments are the command's flags: `shrink_for="5s"` is `--shrink-for 5s`, and `for_="1m"` is `--for 1m`. True sets
a switch; False and None omit it. A list is joined with commas, but for `bin` it is the words of the command.
"""

from __future__ import annotations

import importlib
import importlib.metadata
import os
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

__all__ = ["CheckFailed", "check", "executable", "fuzz", "keep", "kept_tests", "replay", "verify"]


class CheckFailed(AssertionError):
    """The result was not valid. The message is the report."""

    #: 1 for a violation, 2 for a usage error, 3 if inconclusive, 4 if the subject failed, 5 if the machine did.
    exit_code: int


def executable() -> str:
    """The path of the executable that was installed with this package."""
    recorded = [str(file.locate()) for file in importlib.metadata.files("sibcheck") or [] if file.name == "sibcheck"]
    # `pip install --target` moves it after recording its path.
    for path in [os.path.join(os.path.dirname(__file__), "../bin/sibcheck"), *recorded]:
        if os.path.isfile(path):
            return os.path.realpath(path)
    raise FileNotFoundError("the executable of sibcheck is missing; reinstall the wheel")


def check(*, seed: int | None = 1, **flags: object) -> str:
    """Checks a `library`, a `bin` or the subjects of sibcheck.toml. Returns the report, or raises `CheckFailed`."""
    __tracebackhide__ = True
    return _run("check", (), {"seed": seed, **flags})


def fuzz(**flags: object) -> str:
    """Searches with a new seed, for a minute unless `for_` or `runs` is given. Returns the report, or raises `CheckFailed`."""
    __tracebackhide__ = True
    has_limit = flags.get("for_") or flags.get("runs")
    return _run("fuzz", (), flags if has_limit else {**flags, "for_": "1m"})


def keep(finding: str | os.PathLike[str] = "sibcheck-results", **flags: object) -> str:
    """Keeps a finding, by default all of them. Returns what was kept and any warnings, or raises `CheckFailed`."""
    __tracebackhide__ = True
    return _run("keep", (finding,), flags)


def kept_tests(**flags: object) -> Callable[[str], None]:
    """A pytest function with a test for each kept case, as in `test_kept = sibcheck.kept_tests(library="clock.py")`."""
    pytest = importlib.import_module("pytest")
    cases = _run("replay", (), {**flags, "list": True}).splitlines()

    def test(case: str) -> None:
        __tracebackhide__ = True
        replay(**{**flags, "only": case})
        if Path(case).with_suffix(".known").exists():
            pytest.xfail("a known bug")

    parametrized: Callable[[str], None] = pytest.mark.parametrize("case", cases, ids=lambda case: Path(case).stem)(test)
    return parametrized


def replay(*paths: str | os.PathLike[str], **flags: object) -> str:
    """Replays saved failures, by default the kept ones. Returns the report, or raises `CheckFailed`."""
    __tracebackhide__ = True
    return _run("replay", paths, flags)


def verify(*paths: str | os.PathLike[str], **flags: object) -> str:
    """Checks recorded histories. Returns the report, or raises `CheckFailed`."""
    __tracebackhide__ = True
    return _run("verify", paths, flags)


def _shell_setup() -> str:
    """The line that makes a report's commands work outside the test, if they need one."""
    folders = [path for path in map(Path, sys.path) if Path.cwd() in path.parents and not path.is_relative_to(sys.prefix)]
    settings = [] if shutil.which("sibcheck") else [f'PATH={shlex.quote(os.path.dirname(executable()))}:"$PATH"']
    if folders:
        settings.append("PYTHONPATH=" + shlex.quote(os.pathsep.join(map(os.path.relpath, map(str, folders)))))
    return f"\nbefore these commands, run: export {' '.join(settings)}" if settings else ""


def _run(command: str, paths: tuple[str | os.PathLike[str], ...], flags: dict[str, object]) -> str:
    __tracebackhide__ = True  # pytest then shows the report at the caller's line
    words = [executable(), command]
    for name, value in flags.items():
        flag = "--" + name.rstrip("_").replace("_", "-")
        if isinstance(value, (list, tuple)):
            value = shlex.join(map(str, value)) if name == "bin" else ",".join(map(str, value))
        if name == "library" and isinstance(value, Path) and value.is_relative_to(Path.cwd()):
            value = value.relative_to(Path.cwd())  # so that the generated test works in another checkout
        if value is not None and value is not False:
            words.append(flag if value is True else f"{flag}={value}")
    has_subject = any(flags.get(name) for name in ("library", "bin", "store", "profile"))
    if command in ("check", "fuzz") and not has_subject:
        # Without a profile, the command would check the reference stores and pass.
        words.append("--require-profile")
    environment = {"SIBCHECK_PYTHON": sys.executable, **os.environ}
    if environment["SIBCHECK_PYTHON"] == sys.executable:
        # An adapter can import whatever the test can. Node programs keep their own path.
        environment["SIBCHECK_PYTHONPATH"] = os.pathsep.join(map(os.path.abspath, sys.path))
    words += ["--", *(os.fspath(path) for path in paths)] if paths else []
    done = subprocess.run(words, env=environment, capture_output=True, encoding="utf-8", errors="replace", check=False)
    if done.returncode != 0:
        report = done.stdout + (_shell_setup() if done.returncode == 1 else done.stderr)
        error = CheckFailed(report.strip() or f"sibcheck exited with {done.returncode}: {done.stderr}")
        error.exit_code = done.returncode
        raise error
    return done.stdout + done.stderr if command == "keep" else done.stdout
