//! Saves findings in the results folder.

use std::{
    io,
    path::{Path, PathBuf},
};

use sibcheck_base::files;
use sibcheck_campaign::CheckedRun;
use sibcheck_checkers::{Outcome, outside};
use sibcheck_programs::program_under_test::Observed;
use sibcheck_reports::{Report, ReportContent, json, page};
use sibcheck_simulator::plans::{InvariantName, Plan, PlanFile};
use sibcheck_stores::Store;

use crate::corpus::{LOG_EXTENSION, PAGE_FILE, TRACE_FILE, VERDICT_FILE};

use super::{Exit, Failure, format::GivenFormat, output};

/// A file's name and content.
type File = (String, Vec<u8>);

/// The subfolder of a finding with the files of its first sighting.
const FIRST_SEEN: &str = "first-seen";

/// A plan, and everything that was observed in one run of it.
#[derive(Clone, Copy)]
pub(super) struct Seen<'a> {
    /// The plan.
    pub(super) plan: &'a Plan,
    /// The run and its verdict.
    pub(super) observed: &'a Observed,
}

/// Everything that is saved of a finding.
pub(super) struct Sightings<'a> {
    /// The first run that showed it, if another run of the same plan may behave differently.
    pub(super) first: Option<Seen<'a>>,
    /// The plan as it was generated, and the smallest run that shows the finding.
    pub(super) smallest: Option<(&'a Plan, Seen<'a>)>,
}

impl<'a> Sightings<'a> {
    /// A finding in a deterministic store, or a run that was saved on request. Running it again
    /// shows the same, so no first sighting is kept.
    pub(super) fn of_one(original: &'a Plan, plan: &'a Plan, observed: &'a Observed) -> Self {
        Self {
            first: None,
            smallest: Some((original, Seen { plan, observed })),
        }
    }
}

/// The line that is printed as soon as something is found. `how` tells how to see it again.
pub(super) fn found_line(subject: &str, judged: &CheckedRun, how: &str) -> String {
    let violations = judged.told.violations();
    let found = violations.get(judged.told.lead());
    let what = found.map_or("a node failed", |violation| violation.anomaly.name);
    let word = output::bold_red("VIOLATED");
    if judged.told.outcome() == Outcome::Violated {
        format!("{subject}: {word} ({what}); {how}")
    } else {
        format!("{subject}: {what}; {how}")
    }
}

/// Refuses a folder for results that no file can be written to.
pub(super) fn can_save(results: &Path) -> Result<(), Failure> {
    files::can_hold_files(results).map_err(|error| {
        let results = outside::path(results);
        Failure::machine(format!(
            "failed to write into {results}: {error}; name another folder with --results"
        ))
    })
}

/// Saves a finding in the results folder and returns its own folder, or a message if that fails.
pub(super) fn save(
    results: &Path,
    (store, seed): (Option<Store>, u64),
    found: &Sightings<'_>,
) -> Result<PathBuf, String> {
    let subject = store.map_or_else(|| "program".to_owned(), |store| store.to_string());
    let name = format!("{subject}-seed-{seed}");
    write(results, &name, store, found)
        .map_err(|error| format!("failed to save it in {}: {error}", outside::path(results)))
}

/// Writes the report of a check, completes the pages of its findings, and returns how to exit.
pub(super) fn tell(report: &Report, format: &GivenFormat, verbose: bool) -> Result<Exit, Failure> {
    complete_pages(report);
    format.print(verbose, ReportContent::Check(report))?;
    Ok(report.exit())
}

/// Writes the pages of all findings anew, now that the check as a whole is known.
fn complete_pages(report: &Report) {
    for (folder, text) in page::of_findings(report) {
        let path = folder.join(PAGE_FILE);
        if let Err(error) = files::write(&path, |out| out.write_all(text.as_bytes())) {
            let path = outside::path(&path);
            output::complain(&format!("failed to write {path}: {error}"));
        }
    }
}

/// Writes plan, history, trace, verdict and page into their own folder under `results`, and returns its
/// path. Existing files are never overwritten, except for the page, which is made from the others. The same
/// content is not written twice, and a folder that holds only the same first sighting is completed.
///
/// # Errors
///
/// When a file cannot be read or written.
fn write(
    results: &Path,
    name: &str,
    store: Option<Store>,
    found: &Sightings<'_>,
) -> io::Result<PathBuf> {
    let mut files: Vec<File> = Vec::new();
    if let Some(first) = found.first {
        for (file, content) in files_of(first, store)? {
            files.push((format!("{FIRST_SEEN}/{file}"), content));
        }
    }
    if let Some((original, smallest)) = found.smallest {
        files.extend(files_of(smallest, store)?);
        files.push((
            "original-plan.json".to_owned(),
            plan_file(original.clone(), store)?,
        ));
    }
    let name = name.replace(':', "-");
    for attempt in 1u32.. {
        let folder = results.join(if attempt == 1 {
            name.clone()
        } else {
            format!("{name}.{attempt}")
        });
        let differs = |(file, content): &File| {
            let path = folder.join(file);
            path.exists() && !is_page(file) && !files::holds(&path, content).unwrap_or(false)
        };
        // A complete folder of another run gets no first sighting.
        let is_foreign = found.first.is_some()
            && folder.join("plan.json").exists()
            && !folder.join(FIRST_SEEN).exists();
        if is_foreign || files.iter().any(differs) {
            continue;
        }
        for (file, content) in &files {
            let path = folder.join(file);
            if !path.exists() || is_page(file) {
                files::in_folder(path.parent().unwrap_or(&folder), || {
                    files::write(&path, |out| out.write_all(content))
                })?;
            }
        }
        return Ok(folder);
    }
    Err(io::Error::other("there are too many results already"))
}

/// Whether the file is a report for browsers.
fn is_page(file: &str) -> bool {
    file.ends_with(PAGE_FILE)
}

fn plan_file(plan: Plan, store: Option<Store>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    PlanFile::new(plan, store).write(&mut bytes)?;
    Ok(bytes)
}

fn files_of(seen: Seen<'_>, store: Option<Store>) -> io::Result<Vec<File>> {
    let Observed {
        judged,
        trace,
        logs,
        failure,
    } = seen.observed;
    let mut history = Vec::new();
    judged.told.write_history(&mut history)?;
    let mut verdict = judged.told.to_json();
    if let Some(failure) = failure {
        verdict["node_failure"] = failure.to_string().into();
    }
    let verdict = json::line(&verdict).into_bytes();
    let plan = Plan {
        violated: judged.gravest().map(InvariantName),
        ..seen.plan.clone()
    };
    let mut files: Vec<File> = vec![
        ("plan.json".to_owned(), plan_file(plan, store)?),
        ("history.jsonl".to_owned(), history),
        (TRACE_FILE.to_owned(), trace.clone().into_bytes()),
        (VERDICT_FILE.to_owned(), verdict),
        (
            PAGE_FILE.to_owned(),
            page::of_run(seen.observed).into_bytes(),
        ),
    ];
    let logs = logs.iter();
    files.extend(logs.map(|(node, log)| (format!("{node}.{LOG_EXTENSION}"), log.clone())));
    Ok(files)
}
