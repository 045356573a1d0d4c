//! `sibcheck init --library tests/NAME.rs`: a test, and a fuzz target for the same adapter.

use std::{fs, path::Path};

use sibcheck_base::{
    files,
    outside::{self, Outside},
};
use sibcheck_libraries::{Model, rust_template};

use super::dependency::Dependency;
use crate::cli::{Failure, output};

/// Writes the test and its fuzz target, and says how to run them.
pub(in crate::cli) fn write(test: &Path, model: Model, overwrites: bool) -> Result<(), Failure> {
    let name = test.file_stem().unwrap_or_default().to_string_lossy();
    let is_plain = name
        .chars()
        .all(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter));
    let tests = test
        .parent()
        .filter(|folder| is_plain && folder.ends_with("tests"));
    let root = tests.and_then(Path::parent).ok_or_else(|| {
        Failure::usage(format!(
            "{}: a Rust adapter is a test of your package, with a name such as tests/clock.rs",
            outside::path(test)
        ))
    })?;
    let (_, manifest) = read_manifest(&root.join("Cargo.toml"))?;
    let of_package = |key| manifest.get("package")?.get(key);
    let package = of_package("name").and_then(toml::Value::as_str).ok_or_else(|| {
        Failure::usage("this Cargo.toml has no package; name a test of a member, as in MEMBER/tests/clock.rs")
    })?;
    let fuzz = root.join("fuzz/Cargo.toml");
    let target = root.join(format!("fuzz/fuzz_targets/{name}.rs"));
    if let Some(path) = [test, &target]
        .iter()
        .find(|path| !overwrites && path.symlink_metadata().is_ok())
    {
        return Err(Failure::usage(format!(
            "{} exists; name a new file, or add --force to replace it with a template",
            outside::path(path)
        )));
    }
    let dependency = Dependency::find();
    let fuzz_manifest = with_target(&fuzz, package, &name, &dependency)?;
    let mut adapter = rust_template::test(&name, model);
    if of_package("edition").is_none_or(|edition| edition.as_str() == Some("2015")) {
        adapter = adapter.replacen("\n\n", "\n\nextern crate sibcheck_libraries;\n\n", 1);
    }
    let ignored = root.join("fuzz/.gitignore");
    if !fuzz.exists() && !ignored.exists() {
        create(&ignored, "target\ncorpus\nartifacts\n")?;
    }
    create(test, &adapter)?;
    create(&target, &rust_template::fuzz_target(&name))?;
    create(&fuzz, &fuzz_manifest)?;
    output::note(&format!(
        "\nfill in {}, then run:\n\n{}",
        outside::path(test),
        commands(root, &name, &dependency)
    ));
    Ok(())
}

fn create(path: &Path, text: &str) -> Result<(), Failure> {
    // If this fails, writing does too, and says why.
    let _ = fs::create_dir_all(path.with_file_name(""));
    output::write_file(path, text)?;
    output::note(&format!("wrote {}", outside::path(path)));
    Ok(())
}

/// The text and the tables of a `Cargo.toml`.
fn read_manifest(path: &Path) -> Result<(String, toml::Table), Failure> {
    let file = outside::path(path);
    let text = crate::text_file::read_text(path, files::FileKind::Programs).map_err(|error| {
        Failure::reading(
            &error,
            format!("failed to read {file}: {error}; run this in the folder of your package"),
        )
    })?;
    let tables =
        toml::from_str(&text).map_err(|error| Failure::usage(format!("{file}: {error}")))?;
    Ok((text, tables))
}

/// The manifest of a package's fuzz targets, new or as it is, with one more target and its dependency at its end.
fn with_target(
    path: &Path,
    package: &str,
    name: &str,
    dependency: &Dependency,
) -> Result<String, Failure> {
    let dependency = dependency.table();
    let target = format!(
        "\n[[bin]]\nname = \"{name}\"\npath = \"fuzz_targets/{name}.rs\"\ntest = false\ndoc = false\n"
    );
    if !path.exists() {
        return Ok(format!(
            r#"[package]
name = "{package}-fuzz"
version = "0.0.0"
edition = "2021"
publish = false

[package.metadata]
cargo-fuzz = true

[workspace]

# With the instrumentation, a higher level takes minutes to compile.
[profile.release]
opt-level = 1
lto = "off"

[dependencies]
libfuzzer-sys = "0.4"
{package} = {{ path = ".." }}
{dependency}{target}"#
        ));
    }
    let (mut text, tables) = read_manifest(path)?;
    if tables
        .get("dependencies")
        .and_then(|all| all.get("sibcheck-libraries"))
        .is_none()
    {
        text += &dependency;
    }
    let mut known = tables
        .get("bin")
        .and_then(toml::Value::as_array)
        .into_iter()
        .flatten();
    if !known.any(|bin| bin.get("name").and_then(toml::Value::as_str) == Some(name)) {
        text += &target;
    }
    toml::from_str::<toml::Table>(&text)
        .map(|_| text)
        .map_err(|_| {
            Failure::usage(format!(
                "{}: a target cannot be appended; list its targets as [[bin]] tables, and its dependencies under [dependencies]",
                outside::path(path)
            ))
        })
}

/// The commands that run the test and the fuzz target of a package on stable Rust.
fn commands(root: &Path, name: &str, dependency: &Dependency) -> String {
    let (source, hint) = (dependency.flags(), dependency.hint());
    let folder = root.to_string_lossy();
    let enter =
        (!folder.is_empty()).then(|| format!("  cd {}\n", Outside(shell_words::quote(&folder))));
    format!(
        "{}  cargo add --dev sibcheck-libraries{source}
  cargo test --test {name} -- --nocapture

  cargo install cargo-fuzz --locked
  cargo fuzz run -s none {name} --no-trace-compares -- -len_control=0

{hint}If the adapter uses further crates, add them to fuzz/Cargo.toml, too.",
        enter.unwrap_or_default()
    )
}
