//! Tests that the explanations of the script are true.

use super::*;

fn played(store: &str, nodes: u32, seed: u64) -> (String, Outcome) {
    let play = Play::new(store.parse().unwrap(), nodes, seed).unwrap();
    let (text, outcome) = play_script(play, 80).unwrap();
    (sibcheck_reports::words::uncoloured(&text), outcome)
}

#[test]
fn the_script_is_true_for_clusters_of_every_size() {
    std::thread::scope(|scope| {
        for store in ["raft", "raft:log", "raft:lease"] {
            scope.spawn(move || {
                for nodes in 3..=crate::search::quick_or_full(4, 7) {
                    assert_true(store, nodes, nodes.into());
                }
            });
        }
    });
}

/// The marks in the first line with this text, and how many there are of each.
fn marks(text: &str, what: &str) -> (usize, usize) {
    let row = text.lines().find(|line| line.contains(what)).unwrap();
    let marks = row.split(what).next().unwrap();
    (marks.matches('C').count(), marks.matches('+').count())
}

/// Plays the script on a cluster, and checks what it explains.
fn assert_true(store: &str, nodes: u32, seed: u64) {
    let (text, outcome) = played(store, nodes, seed);
    let context = format!("{store} on {nodes}, seed {seed}:\n{text}");
    assert_eq!(outcome, Outcome::Valid, "{context}");
    let scenes: Vec<&str> = (1..=7)
        .scan(text.as_str(), |rest, number| {
            let (_, scene) = rest.split_once(&format!("\n{number}. "))?;
            *rest = scene;
            let next = format!("\n{}. ", number + 1);
            Some(scene.split(&next).next().unwrap_or(scene))
        })
        .collect();
    let [_, write, once, cut_off, behind, _, _] = scenes[..] else {
        panic!("{context}");
    };
    let all = nodes as usize;
    let logs: Vec<_> = write.split("> log").skip(1).collect();
    let expected = [(0, 1), (0, all), (1, all - 1), (all, 0)];
    for (log, expected) in logs.iter().zip(expected) {
        assert_eq!(marks(log, "write cart milk"), expected, "{context}");
    }
    assert!(write.contains("read cart → in "), "{context}");

    let (before, after) = once.split_once("> kill ").unwrap();
    assert!(!before.contains("ok\n  bob"), "{context}");
    assert_eq!(marks(after, "cas stock 1 0"), (0, all - 1), "{context}");
    assert!(after.contains(" again)"), "{context}");
    let after = after.split_whitespace().collect::<Vec<_>>().join(" ");
    let (_, answer) = after.split_once("cas stock 1 0 → in ").expect(&context);
    let (_, answer) = answer.split_once(" ms: ").unwrap();
    assert!(answer.starts_with("ok "), "{context}");

    let (before, after) = cut_off.split_once("Now two nodes lead").unwrap();
    let (_, logs) = before.rsplit_once("> nodes cart").unwrap();
    assert_eq!(logs.matches(" leads ").count(), 2, "{context}");
    let old = logs
        .lines()
        .find(|line| line.contains(" leads ") && line.ends_with("milk"));
    assert!(old.is_some(), "{context}");
    assert!(after.contains("→ no answer"), "{context}");
    assert_eq!(after.matches("  eggs").count(), all, "{context}");

    assert!(behind.contains("40 ok"), "{context}");
    let behind = behind.split_whitespace().collect::<Vec<_>>().join(" ");
    let installed = "snapshots sent to a node that was far behind (";
    assert!(behind.contains(installed), "{context}");
    let (_, end) = behind.rsplit_once("> nodes visits").unwrap();
    assert_eq!(end.matches(" 40").count(), all, "{context}");
}

#[test]
fn planted_bugs_are_found_in_the_script() {
    for bug in ["stale-leader", "copy-carried-out"] {
        let (text, outcome) = played(&format!("faulty:{bug}"), 5, 1);
        assert_eq!(outcome, Outcome::Violated, "{text}");
    }
}

#[test]
fn two_nodes_have_no_script() {
    for nodes in [1, 2] {
        let play = Play::new("raft".parse().unwrap(), nodes, 1).unwrap();
        let refused = play_script(play, 80).unwrap_err().to_string();
        assert!(refused.contains("--nodes 3 or more"), "{refused}");
    }
}
