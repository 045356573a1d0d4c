//! Finds where a user's package can get `sibcheck-libraries` in the version of this program.

use std::{env, path::Path};

use sibcheck_base::files;
use sibcheck_libraries::rust_template::SOURCE_FOLDER;

use crate::{cli::flag, text_file::read_text};

/// The source of the crate.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Dependency {
    /// The repository and the commit from which Cargo has installed this program.
    Git {
        url: String,
        commit: String,
    },
    /// The user's own copy of the source.
    Path,
    Unknown,
}

impl Dependency {
    pub(super) fn find() -> Self {
        let source = Path::new(SOURCE_FOLDER);
        let program = env::current_exe().unwrap_or_default();
        let roots = program
            .ancestors()
            .nth(2)
            .into_iter()
            .chain(source.ancestors());
        let mut records = roots.filter_map(|root| {
            read_text(&root.join(".crates.toml"), files::FileKind::Programs).ok()
        });
        // Cargo marks the folders of its cache.
        let is_own = || {
            source.join("Cargo.toml").exists()
                && !source
                    .ancestors()
                    .any(|folder| folder.join(".cargo-ok").exists())
        };
        let installed = records.find_map(|record| Self::installed(&record, source));
        installed.unwrap_or_else(|| if is_own() { Self::Path } else { Self::Unknown })
    }

    /// The entry of Cargo's record of installed programs that was built in `source`. A checkout is named after its commit.
    fn installed(record: &str, source: &Path) -> Option<Self> {
        let checkout = source.parent()?.file_name()?.to_str()?;
        let record: toml::Table = toml::from_str(record).ok()?;
        record.get("v1")?.as_table()?.keys().find_map(|package| {
            let (_, place) = package
                .strip_circumfix("sibcheck ", ')')?
                .split_once("(git+")?;
            let (url, commit) = place
                .rsplit_once('#')
                .filter(|(_, commit)| commit.starts_with(checkout))?;
            Some(Self::Git {
                url: without_credentials(url.split('?').next()?),
                commit: commit.to_owned(),
            })
        })
    }

    /// Its keys in a manifest, which are also the flags of `cargo add`.
    fn settings(&self) -> Vec<(&'static str, &str)> {
        match self {
            Self::Git { url, commit } => vec![("git", url), ("rev", commit)],
            Self::Path => vec![("path", SOURCE_FOLDER)],
            Self::Unknown => vec![("git", "URL")],
        }
    }

    /// Its table in a manifest. That of an unknown source is a comment, so that other targets still build.
    pub(super) fn table(&self) -> String {
        let comment = if *self == Self::Unknown { "# " } else { "" };
        let line =
            |(key, value): (&str, &str)| format!("{comment}{key} = {}\n", serde_json::json!(value));
        let lines: Vec<_> = self.settings().into_iter().map(line).collect();
        format!(
            "\n{comment}[dependencies.sibcheck-libraries]\n{}",
            lines.concat()
        )
    }

    /// Its flags for `cargo add`, each after a space.
    pub(super) fn flags(&self) -> String {
        self.settings()
            .into_iter()
            .map(|(name, value)| flag(name, value))
            .collect()
    }

    /// What the user has to know about it, as a line; may be empty.
    pub(super) const fn hint(&self) -> &'static str {
        match self {
            Self::Git { .. } => "",
            Self::Path => {
                "That path is on this machine only. Before you commit, replace it in both manifests by git = \"URL\" of sibcheck's repository.\n"
            }
            Self::Unknown => {
                "URL is that of sibcheck's repository. Put it into fuzz/Cargo.toml too, and uncomment the dependency there.\n"
            }
        }
    }
}

/// A URL without a token for HTTP, which must not be committed.
fn without_credentials(url: &str) -> String {
    let parts = url
        .split_once("://")
        .and_then(|(scheme, rest)| Some((scheme, rest.split_once('@')?)));
    match parts {
        Some((scheme @ ("http" | "https"), (user, rest))) if !user.contains('/') => {
            format!("{scheme}://{rest}")
        }
        _ => url.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_install_from_git_gives_its_commit_and_no_token() {
        let record = "[v1]\n'sibcheck 0.1.0 (git+https://me:token@example.org/s?branch=x#abc1234ff)' = ['sibcheck']";
        let find = |source| Dependency::installed(record, Path::new(source));
        assert_eq!(
            find("s-01/abc1234/libraries").unwrap().flags(),
            " --git https://example.org/s --rev abc1234ff"
        );
        assert_eq!(find("s-01/0000000/libraries"), None);
    }
}
