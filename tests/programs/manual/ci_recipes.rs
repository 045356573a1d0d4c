//! The shell steps of docs/guide/ci.md and cluster.md work as they stand there.

#![cfg(target_os = "linux")]

use std::fs;

use crate::support::{
    empty_folder, have, read_json,
    recipes::{recipes, shell},
    root, run_args, search,
};

const PAGE: &str = include_str!("../../../docs/guide/ci.md");

#[test]
fn the_shell_steps_of_the_page_work_in_a_project_of_ones_own() {
    if !have("python3") {
        return;
    }
    let folder = empty_folder("ci-recipe");
    let install = |node: &str, name: &str| {
        fs::copy(
            root().join("examples/nodes/python").join(node),
            folder.join(name),
        )
        .unwrap()
    };
    let [merge, sharded_check] = recipes();
    install("vc_store.py", "vc_store.py");
    install("vc_store_lossy.py", "node.py");
    let size = search::quick_or_full("--ops 30 --leave-out all", "--ops 60");
    shell(
        &folder,
        &format!("sibcheck init --bin 'python3 node.py' --nodes 3 {size} --faults none"),
    )
    .expect(0, &[]);
    shell(&folder, "sibcheck check --seed 1 --shrink-for 0s").expect(1, &[]);
    shell(&folder, "sibcheck keep sibcheck-results/program-seed-1").expect(0, &[]);
    shell(&folder, "sibcheck check --seed 1 --runs 20").expect(1, &[]);

    for k in 1..=2 {
        let options = format!(
            "--shard {k}/2 --results shards/{k} --format json --output shards/{k}/report.json"
        );
        shell(
            &folder,
            &format!("mkdir -p shards/{k}; sibcheck fuzz --for 30m {options}"),
        )
        .expect(1, &[]);
    }
    shell(&folder, merge).expect(1, &["(2 found): merged/"]);
    let report = read_json(&folder.join("report.json"));
    let saved = report["findings"][0]["saved_in"].as_str().unwrap();
    shell(&folder, &format!("sibcheck replay {saved}")).expect(1, &[]);

    install("vc_store.py", "node.py");

    for (_, step) in PAGE.lines().filter_map(|line| line.split_once(" run: ")) {
        shell(&folder, step).expect(0, &[]);
    }
    assert!(
        fs::read_to_string(folder.join("summary.md"))
            .unwrap()
            .contains("valid")
    );
    shell(&folder, sharded_check).expect(0, &[]);
    assert_eq!(read_json(&folder.join("report.json"))["exit_code"], 0);

    shell(
        &folder,
        "rm sibcheck.toml; mkdir plans; mv sibcheck-plans plans/python",
    )
    .expect(0, &[]);
    let programs = folder.join("plans/programs.toml");
    let replay = |list: &str, words: &[&str]| {
        fs::write(&programs, list).unwrap();
        run_args(&folder, words)
    };
    let words = [
        "replay",
        "--programs",
        "plans/programs.toml",
        "plans/python",
    ];
    let list = PAGE
        .split_once("```toml\n")
        .unwrap()
        .1
        .split_once("```")
        .unwrap()
        .0;
    replay(list, &words).expect(0, &[]);
    replay("java = \"java Node\"\n", &words).expect(2, &["the folder java"]);
    replay("python: node\n", &words).expect(2, &["programs.toml", "as in \"python\""]);
    replay("", &words).expect(2, &["this plan was made for a program"]);
}
