//! The scenes: commands that anybody could type, with explanations.

use anstyle::Style;
use sibcheck_reports::words::wrapped;

use super::console::Console;

const BOLD: Style = Style::new().bold();

/// A short play on a new cluster of at least three nodes.
#[derive(Debug)]
pub struct Scene {
    /// Its name for `--scene`.
    pub name: &'static str,
    /// Its heading.
    pub title: &'static str,
    /// Each explanation, with the commands that follow it, separated by semicolons.
    parts: &'static [(&'static str, &'static str)],
}

/// Every scene.
pub static SCENES: [Scene; 6] = [
    Scene {
        name: "conflict",
        title: "A conflict and its retry",
        parts: &[
            (
                "Optimistic transactions take no locks while they run. Two of them read the same version of a key, and both want to replace it.",
                "write stock 10; begin alice; begin bob; get alice stock; get bob stock; put alice stock 9; put bob stock 8",
            ),
            (
                "One log entry checks the versions that were read, and writes. So only the first commit succeeds.",
                "commit alice; commit bob",
            ),
            (
                "The abort has left nothing. Bob starts over, and sees what Alice wrote.",
                "begin bob; get bob stock; put bob stock 7; commit bob; read stock",
            ),
        ],
    },
    Scene {
        name: "past",
        title: "A read in the past",
        parts: &[
            (
                "A write adds a version to its key. A read returns the latest version up to its timestamp, in whatever order the writes came.",
                "write price 30 at 200; write price 25 at 100; read price at 50; read price at 150; read price at 300",
            ),
            (
                "Garbage collection keeps only what reads at its safe point or later need. An earlier read is refused, never answered wrongly.",
                "gc 200; read price at 150; read price at 300",
            ),
        ],
    },
    Scene {
        name: "write-skew",
        title: "Write skew under snapshot isolation",
        parts: &[
            (
                "One of two doctors must stay on call. Each sees in a snapshot that the other has not signed off, and does so.",
                "begin ann snapshot; begin ben snapshot; get ann ben; get ben ann; put ann ann off; put ben ben off",
            ),
            (
                "Snapshot isolation checks only the keys that a transaction writes. These differ, so both commit.",
                "commit ann; commit ben",
            ),
            (
                "No serial order explains that. The checker proves it by a cycle.",
                "judge snapshot-isolation; judge serializable",
            ),
        ],
    },
    Scene {
        name: "split",
        title: "A split under load",
        parts: &[
            (
                "One region holds all keys. While clients write through all nodes, one log entry splits it.",
                "regions; load 60 apple mango peach; split mango",
            ),
            (
                "A node that has not applied the split yet routes by the old epoch. The region refuses that, and the node retries at the new region, which has a leader of its own.",
                "step 500; regions; read apple; read peach; judge strict-serializable",
            ),
        ],
    },
    Scene {
        name: "coordinator",
        title: "A coordinator dies between the phases",
        parts: &[
            (
                "A transfer between two regions first locks both keys. Its coordinator dies before it has committed the primary key, ann.",
                "write ann 100; write zoe 0; split m; step 100; begin pay; put pay ann 70; put pay zoe 30; commit pay crash-after prewrite; step 500; regions",
            ),
            (
                "A reader waits for the lock, and then asks the primary key. That has not committed, so the transaction is aborted there.",
                "read zoe; read ann; restart n1; step 500",
            ),
            (
                "This time the coordinator dies just after it has committed the primary key and responded. The reader finishes the commit.",
                "begin pay; put pay ann 60; put pay zoe 40; commit pay crash-after primary; step 500; regions; read zoe; read ann; judge strict-serializable",
            ),
        ],
    },
    Scene {
        name: "contention",
        title: "Contention on a hot key",
        parts: &[(
            "Ten clients each increment one key ten times. Under OCC and under snapshot isolation, all but one of those that read the same version abort, or an update would be lost. As one log entry each, the increments run serially and never abort. Time is virtual, and a message takes a millisecond.",
            "contend 10 10",
        )],
    },
];

impl Scene {
    /// Plays the scene, and returns its text wrapped to `width` columns.
    ///
    /// # Errors
    ///
    /// When a command cannot be run, because one before it was refused.
    pub fn play(&self, console: &mut Console, width: usize) -> Result<String, String> {
        let mut text = Vec::new();
        for (explanation, commands) in self.parts {
            text.push(format!("\n{}\n\n", wrapped(explanation, "", "", width)));
            for command in commands.split("; ") {
                text.push(format!(
                    "{BOLD}> {command}{BOLD:#}\n{}",
                    console.answer(command, width)?.text
                ));
            }
        }
        Ok(text.concat())
    }
}
