//! `sibcheck test` rejects and loses the messages that Maelstrom does, and no others.

#![cfg(target_os = "linux")]

use std::path::Path;

use crate::support::{CommandOutput, TEST_NODES, empty_folder, for_each_parallel, have, run_line};

fn bin(habit: &str) -> String {
    format!("--bin 'python3 {TEST_NODES}/sloppy.py {habit}'")
}

fn test_in(folder: &Path, habit: &str) -> CommandOutput {
    let test = "test -w broadcast --node-count 1 --time-limit 2 --rate 20 --seed 1 --shrink-for 0s";
    run_line(folder, &format!("{test} {}", bin(habit)))
}

fn test(habit: &str) -> CommandOutput {
    let folder = empty_folder(&format!("as-maelstrom-{}", habit.replace(' ', "-")));
    test_in(&folder, habit)
}

#[test]
fn what_maelstrom_accepts_passes() {
    if !have("python3") {
        return;
    }
    let habits = [
        "plain read",
        "client-src read",
        "twice broadcast",
        "stray read",
        "first-on-line read",
        "body-field init",
    ];
    for_each_parallel(&habits, |habit| {
        test(habit).expect(0, &[]);
    });
}

#[test]
fn what_maelstrom_rejects_fails() {
    if !have("python3") {
        return;
    }
    let habits = [
        ("unknown-src read", "whose src"),
        ("unknown-dest read", "does not exist"),
        ("envelope-field read", "fields of their own"),
        ("body-field broadcast", "fields of their own"),
        ("body-field topology", "fields of their own"),
        ("no-reply-to init", "without in_reply_to"),
        ("blank read", "blank"),
    ];
    for_each_parallel(&habits, |(habit, words)| {
        test(habit).expect(4, &["Maelstrom", words]);
    });
}

#[test]
fn what_maelstrom_loses_is_lost() {
    if !have("python3") {
        return;
    }
    let habits = [
        "text-id read",
        "null-id read",
        "no-reply-to read",
        "second-on-line read",
    ];
    for_each_parallel(&habits, |habit| {
        test(habit).expect(4, &["lost as in Maelstrom"]);
    });
}

#[test]
fn its_plan_is_as_strict_and_a_check_is_not() {
    if !have("python3") {
        return;
    }
    let folder = &empty_folder("as-maelstrom-replay");
    let habit = "unknown-src read";
    test_in(folder, habit).expect(4, &[]);
    let replay = "replay sibcheck-results/program-seed-1/plan.json";
    run_line(folder, &format!("{replay} {}", bin(habit))).expect(4, &["whose src"]);
    let check = "check --dialect broadcast --nodes 1 --runs 1 --ops 20 --leave-out all";
    run_line(folder, &format!("{check} {}", bin(habit))).expect(0, &[]);
}
