//! Tests the evidence of a run: its timeline, its packets, and what `replay` saves.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{
    fs,
    path::{Path, PathBuf},
};

use crate::support::{
    CommandOutput,
    browser::{console, with_script},
    have, namespaces, run_script, storage_project,
};

const FINDING: &str = "out/program-seed-1";
const ONE_NODE: &str = "--nodes 1 --faults none --time virtual";

fn timeline_project(name: &str) -> Option<PathBuf> {
    let folder = have("python3").then(|| storage_project(&format!("timeline-{name}")))?;
    fs::write(
        folder.join("node.py"),
        include_str!("../../fixtures/nodes/timeline.py"),
    )
    .unwrap();
    Some(folder)
}

fn check_once(folder: &Path, node: &str, options: &str) -> CommandOutput {
    let fixed = "--dialect lin-kv --leave-out all,cas --seed 1 --runs 1 --ops 30 --keys 1 --all-faults-at-once --shrink-for 0s";
    run_script(
        folder,
        &format!(
            "sibcheck check --bin 'python3 -S node.py {node}' {fixed} --node-names n1 --results out {options}"
        ),
    )
}

fn replay(folder: &Path, node: &str, arguments: &str) -> CommandOutput {
    run_script(
        folder,
        &format!(
            "WORD=added sibcheck replay --bin 'python3 -S node.py {node}' --results out {arguments}"
        ),
    )
}

fn read(folder: &Path, file: &str) -> String {
    fs::read_to_string(folder.join(FINDING).join(file)).unwrap()
}

#[test]
fn a_log_line_stands_between_its_request_and_its_response() {
    for time in ["virtual", "lockstep", "real"] {
        let Some(folder) = timeline_project(time) else {
            return;
        };
        check_once(
            &folder,
            "Logs",
            &format!("--nodes 1 --clients 1 --faults none --time {time}"),
        )
        .expect(1, &["timeline.txt", "not shrunk"]);
        let timeline = read(&folder, "timeline.txt");
        let rows: Vec<Vec<&str>> = timeline
            .lines()
            .map(|line| line.split_whitespace().collect())
            .collect();
        assert!(
            rows.is_sorted_by_key(|row| row[0].parse::<f64>().unwrap()),
            "{timeline}"
        );
        let logged: Vec<_> = rows.windows(3).filter(|rows| rows[1][3] == "log").collect();
        assert_eq!(logged.len(), read(&folder, "n1.stderr").lines().count());
        for rows in logged {
            assert_eq!(rows[1][4..7], ["writing", "for", rows[0][4]]);
            assert_eq!([rows[0][7], rows[2][7]], ["write", "write_ok"]);
            assert!(time == "real" || rows[0][0] == rows[1][0]);
        }
        assert!(!read(&folder, "trace.jsonl").contains("writing"));
    }
}

#[test]
fn a_replay_saves_its_run_beside_the_evidence() {
    let Some(folder) = timeline_project("replay") else {
        return;
    };
    check_once(&folder, "Logs", ONE_NODE).expect(1, &[]);
    let original = read(&folder, "timeline.txt");
    let plan = format!("{FINDING}/plan.json");
    let cases = replay(&folder, "Logs", "out --list").stdout;

    run_script(&folder, &format!("mkdir corpus && cp {plan} corpus")).expect(0, &[]);
    replay(&folder, "Memory", "corpus").expect(0, &[]);
    assert!(!folder.join("out/replays").exists());

    replay(&folder, "Logs", &format!("{plan} --verbose"))
        .expect(1, &["added for", "out/replays/program-seed-1/timeline.txt"]);
    let fixed = replay(&folder, "Memory", &plan)
        .expect(0, &["first differs", "program-seed-1.2/"])
        .stdout;
    let [saved, now] = [" saved  ", " now    "].map(|label| {
        let line = fixed.split_once(label).unwrap().1.lines().next().unwrap();
        line.split_once("read → ").unwrap()
    });
    assert!(saved.0 == now.0 && saved.1 != now.1, "{fixed}");
    replay(&folder, "Dies", "corpus").expect(4, &["out/replays/corpus/timeline.txt"]);

    assert!(read(&folder, "../replays/corpus/timeline.txt").contains("last words"));
    assert!(read(&folder, "../replays/program-seed-1/report.html").contains("added for"));
    assert_eq!(
        read(&folder, "../replays/program-seed-1/trace.jsonl"),
        read(&folder, "trace.jsonl")
    );
    assert_eq!(read(&folder, "timeline.txt"), original);
    assert_eq!(replay(&folder, "Logs", "out --list").stdout, cases);

    run_script(&folder, "rm -r out/replays && touch out/replays").expect(0, &[]);
    replay(&folder, "Memory", &plan).expect(0, &["failed to save"]);
}

#[test]
fn a_power_loss_names_its_files_and_no_cause_needs_a_second_node() {
    let Some(folder) = timeline_project("power") else {
        return;
    };
    let output = check_once(
        &folder,
        "Unsynced",
        "--nodes 1 --faults power-loss --time virtual --verbose",
    );
    let report = output
        .expect(1, &["n1 lost power: data vanished with", "Usual cause"])
        .stdout;
    let report = report.replace("not requested replication", "");
    assert!(
        !report.contains("replica") && !report.contains("two nodes"),
        "{report}"
    );
    assert!(read(&folder, "timeline.txt").contains(" restart\n"));
}

#[test]
fn a_crash_names_its_file_operation() {
    let Some(folder) = timeline_project("crash") else {
        return;
    };
    check_once(
        &folder,
        "StopsHalfway",
        "--nodes 1 --faults crash --time virtual",
    )
    .expect(4, &["n1 crashed just before utimensat of marker"]);
}

#[test]
fn an_endless_log_is_cut_and_the_report_says_so() {
    let Some(folder) = timeline_project("flood") else {
        return;
    };
    check_once(&folder, "Floods", "--nodes 1 --faults none --time real")
        .expect(1, &["the log of n1 was cut", "64 KiB"]);
    assert_eq!(read(&folder, "n1.stderr").len(), 16 << 20);
    let timeline = read(&folder, "timeline.txt");
    assert!(timeline.contains("the end\n") && timeline.len() < 2 << 20);
}

#[test]
fn a_page_with_100_000_log_lines_can_be_filtered_and_none_acts() {
    let Some(folder) = timeline_project("page") else {
        return;
    };
    check_once(&folder, "Verbose", "--nodes 2 --faults none --time virtual").expect(1, &[]);
    assert!(read(&folder, "timeline.txt").contains("</script>\\x1b[2J"));
    fs::write(
        folder.join("page.html"),
        with_script(&read(&folder, "report.html"), "filter.js"),
    )
    .unwrap();
    if let Some(console) = console(&folder, &["page.html".to_owned()]) {
        assert!(
            console.contains("FILTERED all") && console.lines().count() == 1,
            "{console}"
        );
    }
}

#[test]
fn payloads_are_whole_and_wireshark_decodes_them() {
    let Some(folder) = namespaces::cluster().and_then(|_| timeline_project("sockets")) else {
        return;
    };
    check_once(
        &folder,
        "Posts",
        "--nodes 2 --faults none --time virtual --network namespaces",
    )
    .expect(1, &[]);
    let timeline = read(&folder, "timeline.txt");
    assert!(timeline.contains(&format!("\\x00\\xff{}clock\\x02", "-".repeat(70_000))));
    let page = read(&folder, "report.html");
    assert!(page.contains("<title>POST /replicate") && !page.contains("<title>connect"));
    if have("tshark") {
        let fields = "-Y 'http.request || _ws.malformed' -T fields -e frame.time_epoch -e http.content_length";
        let decoded = run_script(
            &folder,
            &format!("tshark -n -r {FINDING}/traffic.pcap {fields}"),
        )
        .stdout;
        let line = |row: &str| {
            let millis: f64 = row.split_whitespace().next().unwrap().parse().unwrap();
            format!("{:.6}000\t70008", 86_400.0 + millis / 1_000.0)
        };
        let sent: Vec<_> = timeline
            .lines()
            .filter(|row| row.contains(" sent ") && row.ends_with("clock\\x02"))
            .map(line)
            .collect();
        assert_eq!(decoded.lines().collect::<Vec<_>>(), sent);
    }
}

#[test]
fn the_first_run_is_saved_as_it_was_checked() {
    let Some(folder) = timeline_project("first") else {
        return;
    };

    let options = "--dialect lin-kv --leave-out all,cas --nodes 1 --faults none --seed 1 --runs 1 --ops 20 --time real";
    let starts = |flag: &str| {
        let line = format!(
            "rm -f starts; sibcheck check --bin \"python3 -S storage.py Memory $PWD/starts\" {options} --writable . --results out {flag}"
        );
        run_script(&folder, &line).expect(0, &[]);
        fs::read_to_string(folder.join("starts"))
            .unwrap()
            .lines()
            .count()
    };
    assert_eq!(starts("--save-first"), starts(""));
    assert!(read(&folder, "timeline.txt").contains("write_ok"));
}
