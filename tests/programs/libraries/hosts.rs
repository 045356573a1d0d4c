//! The four built-in hosts behave alike, and the compiled ones find the user's code.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fs;

use serde_json::Value as Json;

use crate::support::{have, project, root, run_line, search};

fn source(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap()
}

#[test]
fn one_store_gets_the_same_results_on_every_host() {
    let hosts = [
        ("python3", "store.py"),
        ("node", "store.mjs"),
        ("go", "store.go"),
        ("javac", "Store.java"),
    ];
    let bugs = [
        ("ascii", 1, "no lost update"),
        ("shares", 1, "has changed the context of step"),
        ("throws", 4, "planted"),
    ];
    for (bug, code, words) in [vec![("none", 0, "\"scripts\"")], search::sample(3, bugs)].concat() {
        let mut results = Vec::new();
        for (_, file) in hosts.into_iter().filter(|(tool, _)| have(tool)) {
            let profile = format!("library = '{file}'\nenv.BUG = '{bug}'");
            let adapter = source(&format!("tests/fixtures/adapters/{file}"));
            let folder = project("same", &[(file, &adapter), ("sibcheck.toml", &profile)]);
            let line = "check --seed 1 --runs 60 --jobs 1 --format json";
            let output = run_line(&folder, line).expect(code, &[words]);
            let report: Json = serde_json::from_str(&output.stdout).unwrap();
            assert!(report["statistics"].is_object(), "{output:?}");
            let script = crate::support::results_in(folder.join("sibcheck-results"))
                .into_iter()
                .flatten()
                .find_map(|result| {
                    fs::read_to_string(result.unwrap().path().join("script.json")).ok()
                });
            assert_eq!(script.is_some(), code != 0);
            results.push((report["statistics"].clone(), script));
        }
        assert!(
            results.windows(2).all(|pair| pair[0] == pair[1]),
            "{bug}: {results:#?}"
        );
    }
}

#[test]
fn the_examples_are_valid_and_a_compiler_has_the_last_word() {
    for (tool, file, right, wrong, law) in [
        (
            "go",
            "clock.go",
            "clock[actor] = counter",
            "clock[actor]++",
            "Clock order",
        ),
        (
            "javac",
            "Lamport.java",
            "stamp) + 1",
            "stamp)",
            "Causal order",
        ),
    ] {
        let example = source(&format!("examples/libraries/{file}"));
        let cases = [
            vec![(right, 0, vec!["VALID"]), (wrong, 1, vec![law])],
            vec![("missing(1", 2, vec![file, "failed:"])],
        ];
        for (text, code, words) in search::sample(2, cases)
            .into_iter()
            .flatten()
            .filter(|_| have(tool))
        {
            let folder = project("examples", &[(file, &example.replace(right, text))]);
            run_line(
                &folder,
                &format!("check --library {file} --seed 1 --runs 40"),
            )
            .expect(code, &words);
        }
    }
}

#[test]
#[ignore = "long; quick: stored::go_adapters_work"]
fn go_finds_a_module_and_a_main_package() {
    if !have("go") {
        return;
    }
    let example = source("examples/libraries/clock.go");
    let (library, adapter) = example.split_once("var Adapter").unwrap();
    let library = library.replace("//go:build ignore", "");
    let adapter =
        |head: &str| format!("//go:build ignore\n\npackage main\n{head}\nvar Adapter{adapter}");
    let module = project(
        "module",
        &[
            ("go.mod", "module example.test/clocks\ngo 1.18\n"),
            (
                "clock.go",
                &library.replace("package main", "package clocks"),
            ),
            ("adapter.go", &adapter("import . \"example.test/clocks\"")),
        ],
    );
    let program = project(
        "main",
        &[
            (
                "main.go",
                &format!("{library}func main() {{ select {{}} }}\n"),
            ),
            ("adapter.go", &adapter("")),
        ],
    );
    for folder in [module, program] {
        run_line(&folder, "check --library adapter.go --seed 1 --runs 20").expect(0, &["VALID"]);
    }
}

#[test]
#[ignore = "long; quick: stored::java_adapters_work"]
fn java_finds_the_sources_of_a_package() {
    if !have("javac") {
        return;
    }
    let library = format!(
        "package clocks;\n{}",
        source("examples/libraries/Lamport.java")
    );
    let folder = project(
        "package",
        &[
            ("src/main/java/clocks/Lamport.java", &library),
            (
                "Adapter.java",
                "public class Adapter extends clocks.Lamport {}",
            ),
        ],
    );
    for file in ["Adapter.java", "src/main/java/clocks/Lamport.java"] {
        run_line(
            &folder,
            &format!("check --library {file} --seed 1 --runs 20"),
        )
        .expect(0, &["VALID"]);
    }
}
