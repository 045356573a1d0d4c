//! Saves findings in the results folder.

pub(crate) mod script;

use std::{
    io,
    path::{Path, PathBuf},
};

use sibcheck_base::{files, interrupt, outside};
use sibcheck_campaign::{ObservedRun, kept};
use sibcheck_driver::driver::FILES_EXTENSION;

use sibcheck_reports::{json, page, timeline};
use sibcheck_results::SCENARIO_FILE;
use sibcheck_results::exit::Failure;
use sibcheck_simulator::plans::{InvariantName, Plan};
use sibcheck_simulator::trace;

use crate::corpus::{
    LOG_EXTENSION, PAGE_FILE, TIMELINE_FILE, TRACE_FILE, TRAFFIC_FILE, VERDICT_FILE,
};

use crate::{
    job::{RESULTS_FOLDER, unwritable},
    observer::{SavedRun, SavedRuns},
    subjects::kept::{ORIGINAL_PLAN_FILE, PLAN_FILE},
};

/// A file's name and content.
type File = (String, Vec<u8>);

/// The subfolder of a finding with the files of its first run.
pub(crate) const FIRST_SEEN: &str = "first-seen";

/// The file with the history of the run of [`PLAN_FILE`].
pub(crate) const HISTORY_FILE: &str = "history.jsonl";

/// Refuses a folder for results that no file can be written to.
pub(crate) fn can_save(results: &Path) -> Result<(), Failure> {
    files::can_hold_files(results).map_err(|error| unwritable(results, &error))
}

/// Saves a finding in the results folder and returns its own folder, or a message if that fails.
pub(crate) fn save(results: &Path, found: &SavedRuns<'_>) -> Result<PathBuf, String> {
    write(results, found)
        .map_err(|error| format!("failed to save it in {}: {error}", outside::path(results)))
}

/// Writes plan, history, trace, verdict and page into their own folder under `results`, and returns its
/// path. Existing files are never overwritten, except for the page, which is made from the others. The same
/// content is not written twice, and a folder that holds only the same first run is completed.
///
/// # Errors
///
/// When a file cannot be read or written.
fn write(results: &Path, found: &SavedRuns<'_>) -> io::Result<PathBuf> {
    let mut files: Vec<File> = Vec::new();
    if !found.is_repeatable {
        for (file, content) in files_of(&found.first)? {
            files.push((format!("{FIRST_SEEN}/{file}"), content));
        }
    }
    if let Some(smallest) = &found.smallest {
        files.extend(files_of(smallest)?);
        files.push((ORIGINAL_PLAN_FILE.to_owned(), bytes_of(&found.first.plan)?));
    }
    // A complete folder of another run gets no first run.
    let name = format!("{}-seed-{}", found.subject, found.seed);
    write_folder(results, &name, &files, |folder| {
        !found.is_repeatable && folder.join(PLAN_FILE).exists() && !folder.join(FIRST_SEEN).exists()
    })
}

/// Writes files into the first folder of this name, with or without a number, that holds nothing else under their names.
pub(crate) fn write_folder(
    results: &Path,
    name: &str,
    files: &[File],
    is_foreign: impl Fn(&Path) -> bool,
) -> io::Result<PathBuf> {
    let name = name.replace(':', "-");
    for attempt in 1u32.. {
        let folder = results.join(if attempt == 1 {
            name.clone()
        } else {
            format!("{name}.{attempt}")
        });
        let differs = |(file, content): &File| {
            let path = folder.join(file);
            path.exists() && !may_differ(file) && !files::holds(&path, content).unwrap_or(false)
        };
        if is_foreign(&folder) || files.iter().any(differs) {
            continue;
        }
        let plans = files
            .iter()
            .filter(|(file, _)| Path::new(file).ends_with(PLAN_FILE));
        for (plan, _) in plans {
            remove_files_of_nodes(&folder.join(plan).with_file_name(""))?;
        }
        for (file, content) in files {
            let path = folder.join(file);
            if !path.exists() || may_differ(file) {
                files::in_folder(path.parent().unwrap_or(&folder), || {
                    files::write(&path, |out| out.write_all(content))
                })?;
            }
        }
        return Ok(folder);
    }
    Err(io::Error::other("there are too many results already"))
}

/// Removes what the nodes of an equal run have left in its folder, since another run may lack some of these files.
fn remove_files_of_nodes(folder: &Path) -> io::Result<()> {
    for entry in std::fs::read_dir(folder).into_iter().flatten() {
        let path = entry?.path();
        if path.extension() == Some(FILES_EXTENSION.as_ref()) {
            files::remove_folder(&path)?;
        }
    }
    Ok(())
}

/// Lets git ignore the default folder, if it exists. One that the user names may hold other files.
pub(crate) fn ignore_in_git() {
    // It is a courtesy, and a file that is there already stays.
    let _ = std::fs::File::create_new(Path::new(RESULTS_FOLDER).join(".gitignore"))
        .and_then(|mut file| io::Write::write_all(&mut file, b"*\n"));
}

/// Whether a file may differ between equal runs: a report for browsers, or one that a node has written.
fn may_differ(file: &str) -> bool {
    file.ends_with(PAGE_FILE) || file.contains(&format!(".{FILES_EXTENSION}/"))
}

fn bytes_of(plan: &Plan) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    plan.write(&mut bytes)?;
    Ok(bytes)
}

fn files_of(SavedRun { plan, observed }: &SavedRun<'_>) -> io::Result<Vec<File>> {
    let mut plan = plan.clone();
    plan.violated = observed.run.gravest().map(InvariantName);
    plan.setup.idle_faults = observed.is_finding()
        && !plan.faults.is_empty()
        && !kept::has_effective_fault(&observed.run);
    let mut files = files_of_run(&plan, observed)?;
    let scenario = observed.run.scenario(&plan);
    files.extend(scenario.map(|text| (SCENARIO_FILE.to_owned(), text.into_bytes())));
    Ok(files)
}

/// The files of a plan and its run.
pub(crate) fn files_of_run(plan: &Plan, observed: &ObservedRun) -> io::Result<Vec<File>> {
    let ObservedRun {
        run,
        trace,
        logs,
        files: of_nodes,
        breach,
    } = observed;
    let mut history = Vec::new();
    run.history.write_history(&mut history)?;
    let mut verdict = json::verdict_of_run(run, breach.as_ref());
    if let Some(breach) = breach.as_ref().filter(|breach| breach.is_breakdown()) {
        verdict["node_failure"] = breach.to_string().into();
    }
    let verdict = json::line(&verdict).into_bytes();

    let mut files: Vec<File> = vec![
        (PLAN_FILE.to_owned(), bytes_of(plan)?),
        (HISTORY_FILE.to_owned(), history),
        (VERDICT_FILE.to_owned(), verdict),
    ];
    let texts: [(&str, &dyn Fn() -> String); 3] = [
        (TRACE_FILE, &|| trace::text(trace)),
        (TIMELINE_FILE, &|| timeline::text(&*run.history, trace)),
        (PAGE_FILE, &|| page::of_run(observed)),
    ];
    // A signal cuts a long trace short, and no part of one is saved.
    for (name, text) in texts.into_iter().take_while(|_| !interrupt::has_cut()) {
        let text = text();
        files.extend((!interrupt::has_cut()).then(|| (name.to_owned(), text.into_bytes())));
    }
    if !interrupt::has_cut() {
        files.extend(timeline::pcap(trace)?.map(|packets| (TRAFFIC_FILE.to_owned(), packets)));
    }
    let logs = logs.iter();
    files.extend(logs.map(|(node, log)| (format!("{node}.{LOG_EXTENSION}"), log.clone())));
    files.extend_from_slice(of_nodes);
    Ok(files)
}

#[cfg(test)]
mod tests {
    use sibcheck_base::temporary::Temporary;

    use super::*;

    #[test]
    fn a_reused_folder_has_only_the_later_files_of_nodes() {
        let results = Temporary::new("results").unwrap();
        let save = |of_node: &str| {
            let files = [PLAN_FILE, of_node].map(|name| (name.to_owned(), b"{}".to_vec()));
            write_folder(results.path(), "run", &files, |_| false).unwrap()
        };
        let folder = save("n1.files/17.tmp");
        assert_eq!(save("n2.files/23.tmp"), folder);
        assert!(folder.join("n2.files/23.tmp").exists());
        assert!(!folder.join("n1.files").exists());
    }
}
