//! Reads the files of scenarios.

use std::path::Path;

use sibcheck_base::{
    files,
    outside::{self, Outside},
};
use sibcheck_results::exit::Failure;
use sibcheck_simulator::{
    nodes::node_name,
    plans::Shape,
    scenario::{EXTENSION, Scenario, ScenarioError},
};

use crate::{observer::Observer, text_file::read_text};

/// The seed of a scenario's run, unless one is given.
pub(crate) const SEED: u64 = 1;

/// The most words whose numbers a note names.
const MAX_LISTED_STAND_INS: usize = 20;

/// Whether a file is named like a scenario.
pub(crate) fn is_scenario(path: &Path) -> bool {
    files::has_extension(path, EXTENSION)
}

/// Reads a file, and lets `parse` make the scenario of its text.
pub(super) fn read(
    path: &Path,
    observer: &dyn Observer,
    parse: impl FnOnce(&str) -> Result<Result<Scenario, ScenarioError>, Failure>,
) -> Result<Scenario, Failure> {
    let source = outside::path(path);
    let text = read_text(path, files::FileKind::Case)
        .map_err(|error| Failure::reading(&error, format!("failed to read {source}: {error}")))?;
    let mut scenario =
        parse(&text)?.map_err(|error| Failure::usage(format!("{source}: {error}")))?;
    scenario.plan.origin = format!(
        "sibcheck replay {}",
        outside::path(path.file_name().unwrap_or_default().as_ref())
    );
    if !scenario.stand_ins.is_empty() {
        let pairs = scenario
            .stand_ins
            .iter()
            .map(|(word, number)| format!("{} is {number}", Outside(word)));
        let mut pairs: Vec<_> = pairs.take(MAX_LISTED_STAND_INS).collect();
        if scenario.stand_ins.len() > pairs.len() {
            pairs.push("and so on".to_owned());
        }
        observer.note(&format!(
            "{source}: this dialect has numbers, so {}",
            pairs.join(", ")
        ));
    }
    Ok(scenario)
}

/// Reads a scenario for nodes in this process.
pub(crate) fn read_in_process(
    path: &Path,
    shape: &Shape,
    seed: u64,
    observer: &dyn Observer,
) -> Result<Scenario, Failure> {
    let names: Vec<_> = (0..shape.nodes).map(node_name).collect();
    read(path, observer, |text| {
        Ok(Scenario::read(text, shape, &names, seed))
    })
}
