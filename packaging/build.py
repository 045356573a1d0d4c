#!/usr/bin/env python3
"""Builds an archive, a wheel and an npm package for this machine, all with the same executable.

It needs Rust and maturin (pip install maturin). On Linux the executable is static.
"""

import argparse
import hashlib
import json
import platform
import shutil
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
SHELLS = {"bash": "sibcheck.bash", "zsh": "_sibcheck", "fish": "sibcheck.fish"}
GLIBC = """The Linux executable is linked statically with the GNU C Library, which is under the LGPL 2.1 or later
(https://www.gnu.org/software/libc/). To link it with another version, build sibcheck from its source.
"""


def output(*command: object) -> str:
    """Runs a command in the checkout, and returns its stdout."""
    return subprocess.run(list(map(str, command)), cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout


def third_party_licenses() -> str:
    """The license texts of all crates in the executable, each once."""
    tree = output("cargo", "tree", "--locked", "--package=sibcheck", "--edges=normal,no-proc-macro", "--prefix=none")
    used = {" ".join(line.split()[:2]) for line in tree.splitlines()}
    host = output("rustc", "--print", "host-tuple").strip()
    metadata = json.loads(output("cargo", "metadata", "--locked", "--format-version=1", "--filter-platform", host))
    users: dict[str, list[str]] = {}
    for crate in metadata["packages"]:
        if crate["source"] and (name := f"{crate['name']} v{crate['version']}") in used:
            files = sorted(path for path in Path(crate["manifest_path"]).parent.iterdir() if path.is_file())
            files = [path for path in files if path.name.upper().startswith(("LICEN", "COPY", "NOTICE", "UNLICEN"))]
            for text in [path.read_text("utf-8", "replace") for path in files] or ["The crate has no license file."]:
                users.setdefault(text, []).append(f"{name} ({crate['license']}), source on crates.io")
    return GLIBC + "".join("\n".join(["", "=" * 80, *names, "", text]) for text, names in users.items())


def build_wheel(folder: Path, profile: str) -> Path:
    """Compiles the executable, and returns the wheel with it."""
    shutil.copytree(ROOT / "packaging/python", folder, dirs_exist_ok=True, ignore=shutil.ignore_patterns("__pycache__"))
    shutil.copy(ROOT / "examples/servers/shim.py", folder / "sibcheck")
    with open(folder / "pyproject.toml", "a", encoding="utf-8") as settings:
        settings.write(f"manifest-path = {json.dumps(str(ROOT / 'Cargo.toml'), ensure_ascii=False)}\n")
    static = ["-C", "target-feature=+crt-static"] if sys.platform == "linux" else []
    command = ["maturin", "build", "--locked", "--profile", profile, "--out", "wheel", "--", "-C", "strip=symbols"]
    subprocess.run([*command, *static], cwd=folder, check=True)
    return next(folder.glob("wheel/*.whl"))


def pack(folder: Path, name: str, path: Path) -> Path:
    """Writes a folder into a compressed tar file under this name, without the builder's identity."""

    def anonymous(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        entry.uid, entry.gid, entry.uname, entry.gname = 0, 0, "", ""
        return entry

    with tarfile.open(path, "w:gz", compresslevel=6) as archive:
        archive.add(folder, name, filter=anonymous)
    return path


def build(stage: Path, out: Path, profile: str) -> list[Path]:
    """Builds the three packages in `out`, and returns their paths."""
    archive, npm = stage / "archive", stage / "npm"
    archive.mkdir()
    for file in ["README.md", "LICENSE-MIT", "LICENSE-APACHE"]:
        shutil.copy(ROOT / file, archive)
    (archive / "LICENSE-THIRD-PARTY").write_text(third_party_licenses(), "utf-8")
    wheel = build_wheel(shutil.copytree(archive, stage / "python"), profile)
    version, machine, executable = wheel.name.split("-")[1], platform.machine(), archive / "sibcheck"
    with zipfile.ZipFile(wheel) as files:
        executable.write_bytes(files.read(f"sibcheck-{version}.data/scripts/sibcheck"))
    executable.chmod(0o755)

    shutil.copytree(archive, shutil.copytree(ROOT / "packaging/npm", npm), dirs_exist_ok=True)
    cpu = {"x86_64": "x64", "aarch64": "arm64"}.get(machine, machine)
    manifest = {**json.loads((npm / "package.json").read_text()), "version": version, "os": [sys.platform], "cpu": [cpu]}
    (npm / "package.json").write_text(json.dumps(manifest, indent=2) + "\n")

    output(executable, "man", archive / "man")
    for folder in ["docs", "examples"]:
        shutil.copytree(ROOT / folder, archive / folder, ignore=shutil.ignore_patterns("__pycache__", "node_modules"))
    (archive / "completions").mkdir()
    for shell, file in SHELLS.items():
        (archive / "completions" / file).write_text(output(executable, "completions", shell), "utf-8")
    name = f"sibcheck-{version}-{sys.platform}-{machine}"
    return [
        pack(archive, name, out / f"{name}.tar.gz"),
        Path(shutil.copy(wheel, out)),
        pack(npm, "package", out / f"{name}-npm.tgz"),
    ]


def main() -> None:
    """Builds the packages, and writes a checksum beside each."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--out", type=Path, default=ROOT / "dist", help="the folder for the packages (default: dist)")
    parser.add_argument("--profile", default="dist", help="Cargo's profile (default: dist)")
    options = parser.parse_args()
    for tool, remedy in [("cargo", "install Rust"), ("maturin", "run: pip install maturin")]:
        if not shutil.which(tool):
            parser.error(f"{tool} is not in PATH; {remedy}")
    try:
        options.out.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory() as stage:
            for path in build(Path(stage), options.out, options.profile):
                Path(f"{path}.sha256").write_text(f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n")
                print(path)
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
