//! A kept case stands for its own failure, and every format says what came of it.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fs;

use crate::support::{have, project, run_line};

/// An echo server, which dies at its second request or changes each, if its argument says so.
const NODE: &str = r#"
import itertools, json, sys
echoes = itertools.count()
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "echo":
        if "dies" in sys.argv and next(echoes) > 0: raise ValueError("no echo")
        reply["echo"] = "other" if "changes" in sys.argv else body["echo"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
"#;

const CHECK: &str = "check --dialect echo --time lockstep --faults none --runs 1 --seed 1";
const FINDING: &str = "sibcheck-results/program-seed-1";

#[test]
fn a_known_death_does_not_excuse_a_program_that_cannot_start() {
    if !have("python3") {
        return;
    }
    let folder = project("known-death", &[("n.py", NODE)]);
    let run = |line: &str, bin: &str| run_line(&folder, &format!("{line} --bin 'python3 {bin}'"));
    run(CHECK, "n.py dies").expect(4, &[]);
    run(
        &format!("replay {FINDING}/plan.json --format github"),
        "n.py dies",
    )
    .expect(4, &["no echo"]);
    run(&format!("keep {FINDING}"), "missing.py").expect(3, &["0 of 3"]);
    run(&format!("keep --known {FINDING}"), "n.py dies").expect(0, &["3 of 3"]);
    run("replay --format html", "n.py dies").expect(0, &["outcome valid"]);
    for line in ["replay", CHECK] {
        let summary = run(&format!("{line} --format markdown"), "n.py dies").stdout;
        assert!(summary.contains("skipped"), "{summary}");
    }
    run("replay", "missing.py").expect(4, &["missing.py"]);
    for line in ["replay", CHECK] {
        let page = run(&format!("{line} --format html"), "n.py")
            .expect(1, &[])
            .stdout;
        let (_, first) = page.split_once("<p class=\"outcome ").unwrap();
        assert!(first.starts_with("violated"), "{page}");
    }
}

#[test]
fn a_death_does_not_reproduce_a_violation() {
    if !have("python3") {
        return;
    }
    let folder = project("other-failure", &[("n.py", NODE)]);
    let run = |line: &str, bin: &str| run_line(&folder, &format!("{line} --bin 'python3 {bin}'"));
    run(CHECK, "n.py changes").expect(1, &[]);
    run(&format!("keep {FINDING}"), "n.py dies").expect(3, &["does not fail as it did"]);
    run(&format!("keep {FINDING}"), "n.py changes").expect(0, &["3 of 3"]);
    fs::write(folder.join("a.scenario"), "echo 1").unwrap();
    run("keep a.scenario", "n.py").expect(2, &["copy it into sibcheck-plans"]);
}
