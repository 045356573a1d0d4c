//! Saves the findings in a library.

use std::path::{Path, PathBuf};

use sibcheck_base::{files, numbers::count, outside};
use sibcheck_libraries::{Adapter, Host, Language, Script, ScriptFinding, StandaloneTest};
use sibcheck_reports::page;
use sibcheck_results::LibraryFinding;

use super::write_folder;
use crate::{
    corpus::{ADAPTER_FILE, PAGE_FILE, SCRIPT_FILE},
    observer::Observer,
    subjects::library::SelectedLibrary,
};

/// The failures with one cause: the first, and shrunk scripts with other steps, which may show other bugs.
pub(crate) struct SavedFinding {
    first: LibraryFinding,
    variants: Vec<Script>,
}

impl SavedFinding {
    /// Saves the script, the page and the standalone test of a finding.
    pub(crate) fn save(
        results: &Path,
        library: &SelectedLibrary,
        seed: u64,
        mut finding: ScriptFinding,
        host: &mut Host,
        observer: &dyn Observer,
    ) -> Self {
        let adapter = &library.adapter;
        let path = adapter.path.to_string_lossy();
        let language = Language::of(&adapter.path);

        finding.measure_repeats(host);
        if let Some(language) = language {
            finding.permitted_by = finding.permitted_by.map(|option| language.spell(&option));
        }
        let files = [
            (SCRIPT_FILE, finding.script.to_json()),
            (ADAPTER_FILE, format!("{path}\n")),
            (PAGE_FILE, page::of_script(&path, &finding)),
        ];
        let files: Vec<_> = files
            .into_iter()
            .map(|(name, text)| (name.to_owned(), text.into_bytes()))
            .collect();
        let stem = adapter
            .path
            .file_stem()
            .unwrap_or_default()
            .to_string_lossy();
        let folder = write_folder(results, &format!("{stem}-seed-{seed}"), &files, |_| false);
        let mut rows = Vec::new();
        match &folder {
            Ok(folder) => {
                observer.note(&format!("saved in {}", outside::path(folder)));
                rows.push(("report", quoted(&folder.join(PAGE_FILE))));
                rows.extend(language.map(|language| {
                    match StandaloneTest::write(&finding, adapter, host, folder) {
                        Ok(test) => ("test", test_command(adapter, language, &test)),
                        Err(error) => ("no test", error.to_string()),
                    }
                }));
                rows.push((
                    "replay",
                    format!("sibcheck replay{} {}", library.run_flags(), quoted(folder)),
                ));
                rows.push((
                    "keep",
                    format!("sibcheck keep{} {}", library.selector, quoted(folder)),
                ));
            }
            Err(error) => rows.push(("not saved", error.to_string())),
        }
        Self {
            first: LibraryFinding {
                finding,
                folder: folder.ok(),
                rows,
            },
            variants: Vec::new(),
        }
    }

    /// Replaces the command that keeps it, if it is the script of this kept case.
    pub(crate) fn kept_in(mut self, case: Option<&Path>) -> Self {
        if let Some(case) = case {
            self.first.rows.retain(|(label, _)| *label != "keep");
            self.first.rows.push((
                "kept in",
                format!("{}; --no-kept skips it", case.to_string_lossy()),
            ));
        }
        self
    }

    /// Saves a further shrunk script, unless one with the same steps is known.
    pub(crate) fn add_variant(&mut self, script: Script, observer: &dyn Observer) {
        let is_new = self
            .variants
            .iter()
            .chain([&self.first.finding.script])
            .all(|known| known.signature() != script.signature());
        let Some(folder) = self.first.folder.as_ref().filter(|_| is_new) else {
            return;
        };
        let path = folder.join(format!("variant-{}.json", self.variants.len() + 1));
        match files::write(&path, |out| out.write_all(script.to_json().as_bytes())) {
            Ok(()) => self.variants.push(script),
            Err(error) => observer.error(&format!(
                "failed to write {}: {error}",
                outside::path(&path)
            )),
        }
    }

    pub(crate) fn finish(mut self) -> LibraryFinding {
        if !self.variants.is_empty() {
            let scripts = count(self.variants.len() as u64, "other shrunk script");
            self.first
                .rows
                .push(("variants", format!("{scripts}, which replay shows")));
        }
        self.first
    }
}

fn quoted(path: &Path) -> String {
    shell_words::quote(&path.to_string_lossy()).into_owned()
}

/// A path from the working directory as one from the folder of an adapter's host.
fn from_folder(adapter: &Adapter, path: &Path) -> PathBuf {
    let within = path.strip_prefix(&adapter.folder).map(Path::to_owned);
    within
        .or_else(|_| std::path::absolute(path))
        .unwrap_or_default()
}

/// The command that runs a standalone test, with the folder and the variables of the adapter's host.
fn test_command(adapter: &Adapter, language: Language, test: &StandaloneTest) -> String {
    let mut interpreter = PathBuf::from(adapter.interpreter(language));
    if interpreter.is_relative() && interpreter.iter().count() > 1 {
        interpreter = from_folder(adapter, &interpreter);
    }
    let variables = adapter
        .env
        .iter()
        .map(|(name, value)| shell_words::quote(&format!("{name}={value}")).into_owned());
    let mut words: Vec<_> = (!adapter.env.is_empty())
        .then(|| "env".to_owned())
        .into_iter()
        .chain(variables)
        .collect();
    words.push(quoted(&interpreter));
    words.extend(test.flags.iter().map(|flag| quoted(flag.as_ref())));
    words.push(quoted(&from_folder(adapter, &test.path)));
    if adapter.folder.as_os_str().is_empty() {
        return words.join(" ");
    }
    format!("(cd {} && {})", quoted(&adapter.folder), words.join(" "))
}
