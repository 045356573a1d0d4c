//! Tests that the README leads to every page, and that links between pages lead somewhere.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a panic fails the test")]

use std::{
    fs,
    path::{Path, PathBuf},
};

use crate::support::root;

/// The pages of the repository.
fn pages() -> Vec<PathBuf> {
    let root = root();
    let folders = ["", "corpora", "examples/nodes"];
    let files = folders.map(|folder| fs::read_dir(root.join(folder)).unwrap());
    let files = files.into_iter().flatten().map(|file| file.unwrap().path());
    let mut pages: Vec<_> = files
        .filter(|file| file.extension() == Some("md".as_ref()))
        .collect();
    pages.extend(crate::support::manual());
    pages.sort();
    pages.dedup();
    pages
}

/// The lines of a page that are not in a block of code.
fn prose(page: &Path) -> Vec<String> {
    let text = fs::read_to_string(page).unwrap();
    let mut in_code = false;
    let prose = text.lines().filter(|line| {
        let fence = line.trim_start().starts_with("```");
        in_code ^= fence;
        !fence && !in_code
    });
    prose.map(str::to_owned).collect()
}

/// The anchors of a page's headings, as GitHub makes them.
fn anchors(page: &Path) -> Vec<String> {
    let headings = prose(page).into_iter().filter(|line| line.starts_with('#'));
    let anchor = |heading: String| {
        let text = heading.trim_start_matches('#').trim().to_lowercase();
        let kept = text
            .chars()
            .filter(|c| c.is_alphanumeric() || " -_".contains(*c));
        kept.collect::<String>().replace(' ', "-")
    };
    headings.map(anchor).collect()
}

#[test]
fn every_link_leads_somewhere() {
    let mut followed = 0;
    for page in pages() {
        let text = prose(&page).join("\n");
        let links = text.split("](").skip(1);
        for link in links.filter_map(|rest| Some(rest.split_once(')')?.0)) {
            if link.starts_with("http") {
                continue;
            }
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = match file {
                "" => page.clone(),
                file => page.parent().unwrap().join(file),
            };
            let found = target.exists()
                && (anchor.is_empty() || anchors(&target).iter().any(|found| found == anchor));
            assert!(found, "{} links to {link}", page.display());
            followed += 1;
        }
    }
    assert!(followed > 100, "{followed} links");
}

#[test]
fn the_readme_leads_to_every_page() {
    let root = root();
    let readme = fs::read_to_string(root.join("README.md")).unwrap();
    for page in pages() {
        let name = page.strip_prefix(root).unwrap().to_str().unwrap();
        // The table of contents leads to the pages of the book.
        let is_in_book = name.starts_with("docs/") && name != "docs/SUMMARY.md";
        let own = is_in_book || name == "README.md" || name.starts_with("examples/");
        assert!(own || readme.contains(&format!("]({name})")), "{name}");
    }
}

#[test]
fn the_book_has_every_page_and_links_only_to_its_own_files() {
    let docs = root().join("docs");
    let summary = fs::read_to_string(docs.join("SUMMARY.md")).unwrap();
    for page in crate::support::manual() {
        let Ok(name) = page.strip_prefix(&docs) else {
            continue;
        };
        let outside = format!("]({}", "../".repeat(name.iter().count()));
        let name = name.to_str().unwrap();
        assert!(
            name == "SUMMARY.md" || summary.contains(&format!("]({name})")),
            "SUMMARY.md lacks {name}"
        );
        assert!(
            !prose(&page).concat().contains(&outside),
            "{name} links to a file outside docs/: write its path instead"
        );
    }
}

#[test]
fn pages_are_short() {
    for page in crate::support::manual() {
        let lines = fs::read_to_string(&page).unwrap().lines().count();
        assert!(lines <= 250, "{} has {lines} lines", page.display());
    }
}

#[test]
fn the_manual_has_at_most_44_000_words_for_users_and_5_500_for_developers() {
    let mut pages = crate::support::manual();
    pages.retain(|page| !page.ends_with("README.md"));
    let words = |page: &PathBuf| fs::read_to_string(page).unwrap().split_whitespace().count();
    let is_for_users = |page: &&PathBuf| !page.parent().unwrap().ends_with("development");
    let all: usize = pages.iter().map(words).sum();
    let for_users: usize = pages.iter().filter(is_for_users).map(words).sum();
    assert!(for_users <= 44_000, "{for_users} words for users");
    assert!(all - for_users <= 5_500, "{all} words in all");
}

/// `tutorials.rs` runs them.
#[test]
fn the_readmes_commands_for_etcd_are_the_tutorials() {
    let blocks = include_str!("../../README.md")
        .split("```")
        .skip(1)
        .step_by(2);
    let commands: Vec<_> = blocks.filter(|block| block.contains("etcd.py")).collect();
    assert_eq!(commands.len(), 2);
    for command in commands {
        assert!(
            include_str!("../../docs/guide/shims.md").contains(command),
            "{command}"
        );
    }
}
