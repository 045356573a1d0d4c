//! Saves the run of a replayed plan, and compares it with the run that was saved with the plan.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Mutex,
};

use serde_json::Value as Json;
use sibcheck_base::{outside, registry::lock, traceback};
use sibcheck_campaign::{ObservedRun, kept::KeptRun};
use sibcheck_checkers::{AnyCheckedHistory, history::OpId};
use sibcheck_reports::timeline;
use sibcheck_results::ReplayedRun;
use sibcheck_simulator::plans::Plan;

use crate::{
    corpus::check_history,
    results::{HISTORY_FILE, files_of_run, write_folder},
    subjects::kept::PLAN_FILE,
};

/// The fields of an operation that say nothing of its request and response, each with a pointer to its parent.
const IGNORED_FIELDS: [(&str, &str); 6] = [
    ("", "op"),
    ("", "invoked_ns"),
    ("", "completed_ns"),
    ("", "final"),
    ("/read", "final"),
    ("/write", "sources"),
];

/// Saves the runs of replayed plans, and makes the notes on them.
#[derive(Clone, Copy)]
pub(crate) struct RunRecorder<'a> {
    /// The results folder.
    pub(crate) results: &'a Path,
    /// Whether one file was named, whose run is saved even if it passes.
    pub(crate) is_single: bool,
    /// Whether timelines are printed.
    pub(crate) is_verbose: bool,
}

/// How many of the last operations are shown of a failure, and the width of their lines.
const LAST_OPERATIONS: usize = 4;
const STEP_COLUMNS: usize = 100;

impl RunRecorder<'_> {
    /// The folder for the runs.
    pub(crate) fn folder(self) -> PathBuf {
        self.results.join("replays")
    }

    /// Saves the run of the plan at `path` if that is wanted, and returns what the report says of it.
    pub(crate) fn record(
        self,
        path: &Path,
        KeptRun { plan, observed, .. }: &KeptRun,
        as_expected: bool,
    ) -> ReplayedRun {
        let mut run = ReplayedRun::default();
        let checked = &*observed.run.history;
        if self.is_verbose {
            run.timeline = timeline::text(checked, &observed.trace);
        }
        if self.is_single || observed.is_finding() && !as_expected {
            run.notes
                .extend(observed.log_violation().map(ToString::to_string));
            if observed.breakdown().is_some() {
                run.notes
                    .push(timeline::last_steps(checked, LAST_OPERATIONS, STEP_COLUMNS));
            }
            let failure = observed.breach.as_ref().map_or_default(ToString::to_string);
            let notes = timeline::notes(checked, &observed.trace).into_iter();
            run.notes
                .extend(notes.filter(|note| !traceback::is_quoted_in(note, &failure)));
            match self.save(path, plan, observed) {
                Ok(_) if sibcheck_base::interrupt::has_cut() => {}
                Ok(folder) => run.saved = Some(folder),
                Err(error) => run.notes.push(format!(
                    "failed to save the run in {}: {error}; name another folder with --results",
                    outside::path(self.results)
                )),
            }
        }
        if !observed.is_finding()
            && path.ends_with(PLAN_FILE)
            && let Ok(saved) = check_history(&path.with_file_name(HISTORY_FILE))
            && let Some(saved) = saved.evidence
        {
            run.notes.push(first_difference(&*saved, checked));
        }
        run
    }

    fn save(self, path: &Path, plan: &Plan, observed: &ObservedRun) -> std::io::Result<PathBuf> {
        /// Keeps two workers from choosing the same folder.
        static SAVING: Mutex<()> = Mutex::new(());
        let path = path.canonicalize()?;
        let folder = if path.ends_with(PLAN_FILE) {
            path.parent()
        } else {
            None
        };
        let name = folder
            .and_then(Path::file_name)
            .or(path.file_stem())
            .unwrap_or_default();
        let files = files_of_run(plan, observed)?;
        let _saving = lock(&SAVING);
        write_folder(&self.folder(), &name.to_string_lossy(), &files, |_| false)
    }
}

/// Says where a run first differs from the saved one. Clients are compared one by one, since a change may shift their times.
fn first_difference(saved: &dyn AnyCheckedHistory, replayed: &dyn AnyCheckedHistory) -> String {
    let old = operations(saved);
    let new = operations(replayed);
    let differing = |same: fn(&SavedOperation, &SavedOperation) -> bool| {
        let pairs = old
            .keys()
            .chain(new.keys())
            .map(|key| (old.get(key), new.get(key)));
        let pairs =
            pairs.filter(|(old, new)| !old.zip(*new).is_some_and(|(old, new)| same(old, new)));
        pairs.min_by_key(|(old, new)| old.or(*new).map(|operation| operation.id))
    };
    let (how, (old, new)) = match (
        differing(|old, new| old.content == new.content),
        differing(|old, new| old.times == new.times),
    ) {
        (Some(pair), _) => ("first differs from the saved one", pair),
        (None, Some(pair)) => ("differs from the saved one only in its times, first", pair),
        (None, None) => return "the history has the same operations as the saved one".to_owned(),
    };
    let line = |checked: &dyn AnyCheckedHistory, operation: Option<&SavedOperation>| {
        let step = operation.and_then(|operation| checked.steps(&[operation.id]).pop());
        step.map_or_else(|| "no such operation".to_owned(), |step| step.text)
    };
    let number = old.or(new).map_or(0, |operation| operation.id.at());
    format!(
        "the history {how} at operation {number}:\n  saved  {}\n  now    {}",
        line(saved, old),
        line(replayed, new)
    )
}

/// An operation as its history's file has it.
struct SavedOperation {
    id: OpId,
    times: (u64, Option<u64>),
    /// Its line without the [`IGNORED_FIELDS`].
    content: Json,
}

/// The operations of a history, by their client and their position among those of that client.
fn operations(checked: &dyn AnyCheckedHistory) -> BTreeMap<(&str, usize), SavedOperation> {
    let mut file = Vec::new();
    // Writing to a vector cannot fail.
    let _ = checked.write_history(&mut file);
    let lines = serde_json::Deserializer::from_slice(&file)
        .into_iter::<Json>()
        .map_while(Result::ok);
    let mut operations = BTreeMap::new();
    let mut counts = BTreeMap::new();
    for (id, mut content) in OpId::all(checked.metadata().operation_count)
        .zip(lines.filter(|line| line.get("op").is_some()))
    {
        for (parent, field) in IGNORED_FIELDS {
            if let Some(Json::Object(fields)) = content.pointer_mut(parent) {
                fields.remove(field);
            }
        }
        let operation = checked.operation(id);
        let client = checked.metadata().clients[operation.client as usize].as_str();
        let count: &mut usize = counts.entry(client).or_default();
        operations.insert(
            (client, *count),
            SavedOperation {
                id,
                times: (operation.invoked, operation.completed),
                content,
            },
        );
        *count += 1;
    }
    operations
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use sibcheck_checkers::{
        CheckedHistory, Claim, collections,
        format::{AnyHistory, read_recorded},
    };

    use super::*;

    fn reads(at: u64, is_final: bool, last: &[u8]) -> impl AnyCheckedHistory + use<> {
        let read = |op: u8, values: &[u8]| {
            json!({
                "op": op, "client": format!("c{op}"), "node": format!("n{op}"), "invoked_ns": at, "completed_ns": at,
                "status": "ok", "call": "read", "answered": values, "final": is_final,
            })
        };
        let header = json!({"sibcheck_history": 4, "object": "broadcast", "origin": "a test", "operations": 2, "faults": 0});
        let text = format!("{header}\n{}\n{}\n", read(0, &[]), read(1, last));
        let AnyHistory::Collections(history) = read_recorded(text.as_bytes()).unwrap() else {
            panic!("it is a history of collections")
        };
        let verdict = collections::check(&history, Claim::Eventual.into()).unwrap();
        CheckedHistory {
            history: history.into(),
            verdict,
        }
    }

    #[test]
    fn a_response_takes_precedence_over_times_and_over_which_reads_are_final() {
        let saved = reads(1, false, &[]);
        for (replayed, expected) in [
            (
                reads(2, true, &[7]),
                "first differs from the saved one at operation 1",
            ),
            (
                reads(2, true, &[]),
                "only in its times, first at operation 0",
            ),
            (reads(1, false, &[]), "the same operations"),
        ] {
            let difference = first_difference(&saved, &replayed);
            assert!(difference.contains(expected), "{difference}");
        }
    }
}
