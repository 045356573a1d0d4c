//! Tests what docs/guide/ci.md promises: its shell steps work as they stand there, and CI gets reports that it can show.

#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::{fs, path::Path, process::Command};

use crate::support::{self, Said, empty_folder, have, sibcheck};

const NODE: &str = "python3 node.py";

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// The shell steps of the page.
fn recipe() -> String {
    let page = fs::read_to_string(root().join("docs/guide/ci.md")).unwrap();
    let (_, from) = page.split_once("<!-- recipe -->\n```sh\n").unwrap();
    from.split_once("```").unwrap().0.to_owned()
}

#[test]
fn the_shell_steps_of_the_page_work_in_a_project_of_ones_own() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("ci-recipe");
    let node = root().join("examples/nodes/python/vc_store.py");
    fs::copy(node, folder.join("node.py")).unwrap();
    let plans = folder.join("plans/python");
    fs::create_dir_all(&plans).unwrap();
    let words = [
        "check",
        "--bin",
        NODE,
        "--seed",
        "1",
        "--runs",
        "1",
        "--save-first",
    ];
    Said::by(&mut sibcheck(&folder, &words)).expect(0, &[]);
    let saved = folder.join("sibcheck-results/program-seed-1/plan.json");
    fs::rename(saved, plans.join("fixed.json")).unwrap();
    let page = fs::read_to_string(root().join("docs/guide/ci.md")).unwrap();
    assert!(page.contains("\npython = \"python3 node.py\"\n"));
    let programs = folder.join("plans/programs.toml");
    fs::write(&programs, "python = \"python3 node.py\"\n").unwrap();

    let program = Path::new(env!("CARGO_BIN_EXE_sibcheck")).parent().unwrap();
    let mut path = program.as_os_str().to_owned();
    path.push(":");
    path.push(support::path());
    let steps = recipe();
    assert_eq!(steps.lines().count(), 3, "{steps}");
    let mut shell = Command::new("bash");
    shell.args(["-euo", "pipefail", "-c", &steps]);
    Said::by(shell.current_dir(&folder).env("PATH", path)).expect(0, &[]);
    for report in ["replay.xml", "check.xml"] {
        let xml = fs::read_to_string(folder.join(report)).unwrap();
        assert!(
            xml.contains("<testcase") && !xml.contains("<failure"),
            "{xml}"
        );
    }

    let replay = |list: &str, words: &[&str]| {
        fs::write(&programs, list).unwrap();
        Said::by(&mut sibcheck(&folder, words))
    };
    let words = [
        "replay",
        "--programs",
        "plans/programs.toml",
        "plans/python",
    ];
    replay("java = \"java Node\"\n", &words).expect(2, &["the folder java"]);
    replay("python: node\n", &words).expect(2, &["programs.toml", "as in \"python\""]);
    replay("", &words).expect(2, &["this plan was made for a program"]);
}

#[test]
fn a_violation_is_an_annotation_and_a_row_with_its_proof() {
    let folder = empty_folder("ci-formats");
    let told = |store: &str, format: &str| {
        let words = [
            "check", "--seed", "1", "--runs", "300", "--store", store, "--format", format,
        ];
        Said::by(&mut sibcheck(&folder, &words)).stdout
    };
    let annotation = told("faulty:last-writer-wins", "github");
    assert!(annotation.starts_with("::error title=faulty%3Alast-writer-wins%3A VIOLATED::"));
    assert!(
        annotation.contains("%0A") && annotation.lines().count() == 1,
        "{annotation}"
    );
    assert!(told("dotted", "github").starts_with("sibcheck: dotted: valid; claim eventual"));

    let page = told("faulty:last-writer-wins", "markdown");
    for part in [
        "| ` faulty:last-writer-wins ` | VIOLATED | ` ",
        "```text\n",
        "  1. at ",
        "repeat with: ",
    ] {
        assert!(page.contains(part), "{part} is missing in {page}");
    }
    assert!(!told("dotted", "markdown").contains("```"));
}

#[test]
fn shells_and_man_get_what_they_need() {
    let folder = empty_folder("ci-installed");
    for shell in ["bash", "zsh", "fish"] {
        let said = Said::by(&mut sibcheck(&folder, &["completions", shell]));
        assert!(
            said.expect(0, &[]).stdout.contains("replica-monotonic"),
            "{shell}"
        );
    }
    Said::by(&mut sibcheck(&folder, &["man", "man1"])).expect(0, &[]);
    let page = fs::read_to_string(folder.join("man1/sibcheck-check.1")).unwrap();
    assert!(page.contains("replica\\-monotonic"), "{page}");
}

/// As in `junit-10.xsd` of Jenkins's xUnit plugin.
#[test]
fn junit_has_only_attributes_that_jenkins_allows() {
    let xml = support::run_line(
        &empty_folder("ci-junit"),
        "check --store dotted --seed 1 --runs 9 --format junit",
    )
    .expect(0, &["checks of no thin air"])
    .stdout;
    for (tag, allowed) in [
        ("<testsuites ", "name tests failures errors"),
        ("<testsuite ", "name tests skipped errors failures time"),
        ("<testcase ", "name classname"),
    ] {
        let line = xml.split(tag).nth(1).unwrap().lines().next().unwrap();
        let names: String = line
            .split('"')
            .step_by(2)
            .filter_map(|name| name.strip_suffix('='))
            .collect();
        assert_eq!(names, allowed);
    }
}
