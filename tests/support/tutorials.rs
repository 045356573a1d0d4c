//! Follows the manual's complete examples, step by step. A comment above a block of code makes it a step:
//!
//! - `file: NAME` saves the block.
//! - `edit: NAME` applies the block, which is a diff that replaces one line by one or more.
//! - `exits: CODE` runs the block in a shell.
//! - `prints` requires that the last command printed the block's lines in this order. `…` matches any text.
#![allow(clippy::panic, reason = "a panic fails the test")]

use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use super::{CommandOutput, empty_folder, root, run_script};

/// Follows a page that has this many commands, and returns the folder.
pub(crate) fn follow(page: &str, commands: usize) -> PathBuf {
    let root = root();
    let file = match page {
        "README" => "README.md".to_owned(),
        _ => format!("docs/guide/{page}.md"),
    };
    let text = fs::read_to_string(root.join(file)).unwrap();
    let folder = empty_folder(&format!("tutorial-{page}"));
    symlink(root.join("examples"), folder.join("examples")).unwrap();
    let mut outputs = Vec::new();
    for step in text.split("<!-- ").skip(1) {
        // These blocks belong to the tests of documents.
        if step.starts_with("output: ") || step.starts_with("end ") {
            continue;
        }
        let (mark, rest) = step.split_once(" -->\n```").unwrap();
        let (_language, rest) = rest.split_once('\n').unwrap();
        let (block, _) = rest.split_once("```").unwrap();
        match mark.split_once(": ").unwrap_or((mark, "")) {
            ("file", name) => fs::write(folder.join(name), block).unwrap(),
            ("edit", name) => edit(&folder.join(name), block),
            ("exits", code) => outputs.push(
                run_step(&folder, block)
                    .expect(code.parse().unwrap(), &[])
                    .stdout,
            ),
            ("prints", "") => expect_excerpt(outputs.last().unwrap(), block),
            _ => panic!("{page} has the unknown step {mark}"),
        }
    }
    assert_eq!(outputs.len(), commands);
    folder
}

fn run_step(folder: &Path, command: &str) -> CommandOutput {
    let mut command = command.trim().replace("--for 1m", "--runs 8");
    // Otherwise a busy machine shrinks less, and prints other steps.
    if command.contains("--seed") && !command.contains("--shrink-for") {
        command += " --shrink-for 10m";
    }
    run_script(folder, &command)
}

fn edit(file: &Path, diff: &str) {
    let (old, new) = diff.strip_prefix('-').unwrap().split_once("\n+").unwrap();
    let text = fs::read_to_string(file).unwrap();
    assert_eq!(text.matches(old).count(), 1, "{old}");
    fs::write(
        file,
        text.replace(old, &new.trim_end().replace("\n+", "\n")),
    )
    .unwrap();
}

fn expect_excerpt(output: &str, excerpt: &str) {
    let mut rest = output;
    for part in excerpt.split(['\n', '…']).map(str::trim) {
        let Some((_, after)) = rest.split_once(part) else {
            panic!("{part:?} is missing in:\n{output}");
        };
        rest = after;
    }
}
