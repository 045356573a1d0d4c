#!/usr/bin/env python3
"""Builds an archive, a wheel and an npm package for this machine, all with the same executable.

The subfolder `registry` gets the sdist, and the npm packages in the form for a registry.
It needs Rust and maturin (pip install maturin). On Linux the executable is static.
"""

import argparse
import base64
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
NOTICES = ["README.md", "CHANGELOG.md", "LICENSE-MIT", "LICENSE-APACHE"]


def output(*command: object) -> str:
    """Runs a command in the checkout, and returns its stdout."""
    return subprocess.run(list(map(str, command)), cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout


def cargo_version() -> str:
    """The version as Cargo, npm and tags spell it. A wheel has 0.2.0rc1 for 0.2.0-rc.1."""
    crates = json.loads(output("cargo", "metadata", "--no-deps", "--format-version=1"))["packages"]
    return next(str(crate["version"]) for crate in crates if crate["name"] == "sibcheck")


def license_texts(crate: Path, expression: str, authors: list[str]) -> list[str]:
    """The license files in a crate's folder. Without any, the standard text of a license in its SPDX expression."""
    prefixes = ("LICEN", "COPY", "NOTICE", "UNLICEN")
    files = sorted(path for path in crate.iterdir() if path.is_file() and path.name.upper().startswith(prefixes))
    if files:
        return [path.read_text("utf-8", "replace") for path in files]
    offered = expression.split(" OR ")
    if "Apache-2.0" in offered:
        return [(ROOT / "LICENSE-APACHE").read_text("utf-8")]
    if "MIT" in offered and authors:
        text = (ROOT / "LICENSE-MIT").read_text("utf-8")
        return [f"Copyright (c) {', '.join(authors)}\n\n{text[text.index('Permission') :]}"]
    raise FileNotFoundError(f"{crate.name} has no license file")


def third_party_licenses() -> str:
    """The license texts of all crates and runtime libraries in the executable, each once."""
    tree = output("cargo", "tree", "--locked", "--package=sibcheck", "--edges=normal,no-proc-macro", "--prefix=none")
    used = {" ".join(line.split()[:2]) for line in tree.splitlines()}
    host = output("rustc", "--print", "host-tuple").strip()
    metadata = json.loads(output("cargo", "metadata", "--locked", "--format-version=1", "--filter-platform", host))
    users: dict[str, list[str]] = {}
    for crate in metadata["packages"]:
        if crate["source"] and (name := f"{crate['name']} v{crate['version']}") in used:
            for text in license_texts(Path(crate["manifest_path"]).parent, crate["license"] or "", crate["authors"]):
                users.setdefault(text, []).append(f"{name} ({crate['license']}), source on crates.io")
    runtimes = ["rust", "glibc", "libgcc"] if sys.platform == "linux" else ["rust"]
    sections = [(ROOT / f"packaging/licenses/{name}.txt").read_text("utf-8") for name in runtimes]
    sections += ["\n".join([*names, "", text]) for text, names in users.items()]
    return f"\n{'=' * 80}\n".join(sections)


def add_musl_tag(wheel: Path) -> Path:
    """Returns a copy of a static wheel that pip also takes on Alpine. maturin gives that tag only to musl's targets."""

    def record(data: bytes) -> bytes:
        return b"%s,%d" % (base64.urlsafe_b64encode(hashlib.sha256(data).digest()).rstrip(b"="), len(data))

    tag = f"musllinux_1_1_{platform.machine()}"
    path = wheel.with_suffix(f".{tag}.whl")
    with zipfile.ZipFile(wheel) as source, zipfile.ZipFile(path, "w") as copy:
        info = "-".join(wheel.name.split("-")[:2]) + ".dist-info"
        old = source.read(f"{info}/WHEEL")
        new = old.rstrip() + f"\nTag: py3-none-{tag}\n".encode()
        records = source.read(f"{info}/RECORD").replace(record(old), record(new))
        changed = {f"{info}/WHEEL": new, f"{info}/RECORD": records}
        for entry in source.infolist():
            copy.writestr(entry, changed.get(entry.filename) or source.read(entry))
    return path


def build_wheel(folder: Path, profile: str) -> Path:
    """Compiles the executable, and returns the wheel with it and with the licenses in `folder`."""
    shutil.copytree(ROOT / "packaging/python", folder / "packaging/python", ignore=shutil.ignore_patterns("__pycache__"))
    shutil.copy(ROOT / "pyproject.toml", folder)
    with open(folder / "pyproject.toml", "a", encoding="utf-8") as settings:
        settings.write(f"manifest-path = {json.dumps(str(ROOT / 'Cargo.toml'), ensure_ascii=False)}\n")
    static = ["-C", "target-feature=+crt-static"] if sys.platform == "linux" else []
    command = ["maturin", "build", "--locked", "--profile", profile, "--out", "wheel", "--", "-C", "strip=symbols"]
    subprocess.run([*command, *static], cwd=folder, check=True)
    wheel = next(folder.glob("wheel/*.whl"))
    return add_musl_tag(wheel) if static else wheel


def pack(folder: Path, name: str, path: Path) -> Path:
    """Writes a folder into a compressed tar file under this name, without the builder's identity."""

    def anonymous(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        entry.uid, entry.gid, entry.uname, entry.gname = 0, 0, "", ""
        return entry

    with tarfile.open(path, "w:gz", compresslevel=6) as archive:
        archive.add(folder, name, filter=anonymous)
    return path


def pack_npm(folder: Path, manifest: dict[str, object], path: Path) -> Path:
    """Writes a folder into an npm package with this package.json."""
    (folder / "package.json").write_text(json.dumps(manifest, indent=2) + "\n")
    return pack(folder, "package", path)


def npm_platform(folder: Path, out: Path, version: str) -> Path:
    """Packs a folder with the executable as this platform's npm package."""
    cpu = {"x86_64": "x64", "aarch64": "arm64"}.get(platform.machine(), platform.machine())
    name = f"sibcheck-{sys.platform}-{cpu}"
    manifest = json.loads((ROOT / "packaging/npm/package.json").read_text())
    del manifest["bin"], manifest["main"], manifest["types"]
    manifest.update(name=name, version=version, os=[sys.platform], cpu=[cpu])
    return pack_npm(folder, manifest, out / f"registry/{name}-{version}.tgz")


def join_npm(stage: Path, out: Path, version: str) -> list[Path]:
    """Builds the npm package `sibcheck` for all platforms in `out`, twice.

    The one for a registry depends on the platforms' packages. The one that is installed as a file contains them, since
    npm would have nowhere to get them from.
    """
    suffix = f"-{version}.tgz"
    platforms = {path.name.removesuffix(suffix): path for path in sorted(out.glob(f"registry/sibcheck-*{suffix}"))}
    if not platforms:
        raise FileNotFoundError(f"{out / 'registry'} has no platform's package of version {version}")
    folder = shutil.copytree(ROOT / "packaging/npm", stage / "npm")
    for file in NOTICES:
        shutil.copy(ROOT / file, folder)
    manifest = {**json.loads((folder / "package.json").read_text()), "version": version}
    depending = {**manifest, "optionalDependencies": dict.fromkeys(platforms, version)}
    for_registry = pack_npm(folder, depending, out / f"registry/sibcheck{suffix}")
    for name, path in platforms.items():
        (folder / name).mkdir()
        output("tar", "-xzf", path.resolve(), "-C", folder / name, "--strip-components=1")
    return [for_registry, pack_npm(folder, manifest, out / f"sibcheck-{version}-npm.tgz")]


def build(stage: Path, out: Path, version: str, profile: str) -> list[Path]:
    """Builds this platform's packages and the sdist in `out`, and returns their paths."""
    archive = stage / "archive"
    archive.mkdir()
    for file in NOTICES:
        shutil.copy(ROOT / file, archive)
    (archive / "LICENSE-THIRD-PARTY").write_text(third_party_licenses(), "utf-8")
    # The notices of the standard library's own dependencies. A distribution's Rust may lack them.
    notices = Path(output("rustc", "--print", "sysroot").strip(), "share/doc/rust/COPYRIGHT-library.html")
    if notices.exists():
        shutil.copy(notices, archive / "LICENSE-RUST.html")
    else:
        print(f"warning: the packages lack {notices.name}; to distribute them, use rustup's Rust", file=sys.stderr)

    wheel = build_wheel(shutil.copytree(archive, stage / "python"), profile)
    python_version, executable = wheel.name.split("-")[1], archive / "sibcheck"
    with zipfile.ZipFile(wheel) as files:
        executable.write_bytes(files.read(f"sibcheck-{python_version}.data/scripts/sibcheck"))
    executable.chmod(0o755)
    npm = npm_platform(shutil.copytree(archive, stage / "platform"), out, version)
    output("maturin", "sdist", "--out", out.resolve() / "registry")

    output(executable, "man", archive / "man")
    for folder in ["docs", "examples"]:
        shutil.copytree(ROOT / folder, archive / folder, ignore=shutil.ignore_patterns("__pycache__", "node_modules"))
    (archive / "completions").mkdir()
    for shell, file in SHELLS.items():
        (archive / "completions" / file).write_text(output(executable, "completions", shell), "utf-8")
    name = f"sibcheck-{version}-{sys.platform}-{platform.machine()}"
    return [
        pack(archive, name, out / f"{name}.tar.gz"),
        Path(shutil.copy(wheel, out)),
        out / f"registry/sibcheck-{python_version}.tar.gz",
        npm,
    ]


def main() -> None:
    """Builds the packages, and writes a checksum beside each."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--out", type=Path, default=ROOT / "dist", help="the folder for the packages (default: dist)")
    parser.add_argument("--profile", default="dist", help="Cargo's profile (default: dist)")
    parser.add_argument("--join", action="store_true", help="only rebuild the npm package, for all platforms in --out")
    options = parser.parse_args()
    for tool, remedy in [("cargo", "install Rust"), ("maturin", "run: pip install maturin")]:
        if not shutil.which(tool) and not (options.join and tool == "maturin"):
            parser.error(f"{tool} is not in PATH; {remedy}")
    try:
        (options.out / "registry").mkdir(parents=True, exist_ok=True)
        version = cargo_version()
        with tempfile.TemporaryDirectory() as stage:
            built = [] if options.join else build(Path(stage), options.out, version, options.profile)
            for path in built + join_npm(Path(stage), options.out, version):
                Path(f"{path}.sha256").write_text(f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n")
                print(path)
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
