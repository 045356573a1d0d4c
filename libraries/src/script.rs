//! Scripts: what replicas do and receive, independent of any library.

use serde::{Deserialize, Serialize};
use sibcheck_base::outside;

use crate::contract::{MAX_KEYS, MAX_REPLICAS, Model};

/// The most steps in a script.
pub(crate) const MAX_STEPS: usize = 512;

/// The longest run of increments in one step.
pub(crate) const MAX_RUN: u64 = 300;

/// The largest amount of a counter, and the largest sum of them.
pub(crate) const MAX_AMOUNT: u64 = i64::MAX.cast_unsigned();

/// From this number on, the `n` of a write of siblings selects an unusual value instead of a new string.
pub(crate) const FIRST_UNUSUAL_VALUE: u64 = 256;

/// The most operations in a transaction.
pub(crate) const MAX_EDITS: usize = 8;

/// The most characters that an operation inserts or deletes: more than a byte can count.
pub(crate) const MAX_SPLICE: usize = 300;

/// The version of the file format.
const VERSION: u32 = 1;

/// A sequence of steps. Replicas, keys and steps are numbered from 0.
///
/// # File format
///
/// A script has up to 64 replicas, 4 keys and 512 steps. With a top-level `"repeats": N`, a replay
/// runs the script up to N times. With `"seed": N`, the host first seeds its language's global generator.
///
/// | action | what the replica does |
/// | --- | --- |
/// | `{"update": {...}}` | Calls `function`. The `context` is `"current"`, `"blind"` or `{"of": STEP}`. |
/// | `{"edits": [...]}` | Runs one operation, or up to 8 as a transaction. |
/// | `"context"` | Takes a context for a later write, or a version for a later read. |
/// | `"export"` | Takes its state for a later delivery. |
/// | `{"deliver": STEP}` | Receives the update, state or clock of an earlier step. |
/// | `{"merge": REPLICA}`, `{"diff": REPLICA}` | Merges another replica's current state, or a diff from that replica. |
/// | `{"settle": REPLICA}` | Exchanges states with another replica until both must agree. |
/// | `"reload"` | Saves and loads itself. |
/// | `{"read-at": STEP}` | Reads the version that an earlier step took. |
/// | `{"decode": EVENTS}` | Adds this number of events to its clock, through `from_counters` or `advance`. |
///
/// The field `n` of an update is below 300. It is usually a position, or an amount minus 1. In a write of siblings, 256
/// and above select an unusual value, such as the empty string. In `set_time`, even numbers move the clock ahead and
/// odd numbers move it back.
///
/// An edit has `function`, `key`, `n`, `delete` and `widths`. `delete` is the maximum number of characters to delete.
/// `widths` lists the UTF-8 length of each new character. An edit can delete up to 300 characters and insert up to 300.
/// The optional `amount` is that of a counter, instead of `n` + 1. With `"shared": true`, a put writes `"v0"` instead of a new value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Script {
    #[serde(rename = "sibcheck_script")]
    version: u32,
    pub(crate) model: Model,
    pub(crate) steps: Vec<ScriptStep>,
    /// How often a replay runs it, if it fails only sometimes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) repeats: Option<u16>,
    /// The seed of the host's random numbers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) seed: Option<u32>,
}

/// Something that happens at one replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ScriptStep {
    pub(crate) replica: usize,
    pub(crate) key: usize,
    pub(crate) action: Action,
}

/// What a step does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) enum Action {
    /// Calls a function that changes the replica. `n` is a position, or one less than an amount or a number of increments.
    Update {
        function: String,
        n: u64,
        context: Context,
    },
    /// Takes a context for a later update, or a version for a later read.
    Context,
    /// Takes the state, for a later delivery.
    Export,
    /// Receives the update, state or clock of an earlier step.
    Deliver(usize),
    /// Merges the current state of a replica.
    Merge(usize),
    /// Merges what it lacks of a replica.
    Diff(usize),
    /// Is saved and loaded.
    Reload,
    /// Builds its clock from counters, or advances it, with so many more events of its own.
    Decode(u64),
    /// Makes one operation of a replicated type, or several in a transaction.
    Edits(Vec<Edit>),
    /// Reads the version that an earlier step has taken.
    ReadAt(usize),
    /// Exchanges states with a replica until what both have written on receipt has spread.
    Settle(usize),
}

/// An operation of a replicated type.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Edit {
    pub(crate) function: String,
    pub(crate) key: usize,
    /// As in [`Action::Update`].
    pub(crate) n: u64,
    /// The most characters that a splice deletes.
    pub(crate) delete: usize,
    /// The lengths in UTF-8 of the characters that a splice inserts, or with which a value ends.
    pub(crate) widths: Vec<usize>,
    /// The amount for a counter, if `n` cannot hold it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) amount: Option<u64>,
    /// Whether a put writes the value that all such puts share, instead of a new one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) shared: bool,
}

impl Edit {
    /// What it adds to a counter, or takes from it.
    pub(crate) fn amount(&self) -> u64 {
        self.amount.unwrap_or(self.n + 1)
    }

    /// Whether an [`Action::Update`] can stand for it.
    const fn is_plain(&self) -> bool {
        self.delete == 0 && self.widths.is_empty() && self.amount.is_none() && !self.shared
    }

    fn is_in_range(&self) -> bool {
        self.key < MAX_KEYS
            && self.n < MAX_RUN
            && self
                .amount
                .is_none_or(|amount| (1..=MAX_AMOUNT).contains(&amount))
            && self.delete.max(self.widths.len()) <= MAX_SPLICE
            && self.widths.iter().all(|width| (1..=4).contains(width))
    }
}

/// The context of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Context {
    /// All that the replica holds.
    Current,
    /// None.
    Blind,
    /// That of an earlier step.
    Of(usize),
}

impl ScriptStep {
    /// The plainest step with these operations.
    pub(crate) fn of_edits(replica: usize, edits: Vec<Edit>) -> Self {
        match &edits[..] {
            [edit] if edit.is_plain() => Self {
                replica,
                key: edit.key,
                action: Action::Update {
                    function: edit.function.clone(),
                    n: edit.n,
                    context: Context::Current,
                },
            },
            _ => Self {
                replica,
                key: 0,
                action: Action::Edits(edits),
            },
        }
    }

    /// Its operations; none if it makes no update.
    pub(crate) fn edits(&self) -> Vec<Edit> {
        match &self.action {
            Action::Update { function, n, .. } => vec![Edit {
                function: function.clone(),
                key: self.key,
                n: *n,
                ..Edit::default()
            }],
            Action::Edits(edits) => edits.clone(),
            _ => Vec::new(),
        }
    }

    /// The earlier step that it depends on.
    pub(crate) const fn source_mut(&mut self) -> Option<&mut usize> {
        match &mut self.action {
            Action::Deliver(step)
            | Action::ReadAt(step)
            | Action::Update {
                context: Context::Of(step),
                ..
            } => Some(step),
            _ => None,
        }
    }

    /// The replicas that it names.
    pub(crate) fn replicas_mut(&mut self) -> impl Iterator<Item = &mut usize> {
        let peer = match &mut self.action {
            Action::Merge(peer) | Action::Diff(peer) | Action::Settle(peer) => Some(peer),
            _ => None,
        };
        peer.into_iter().chain([&mut self.replica])
    }
}

/// Why a text is no script.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct ScriptError(String);

impl Script {
    pub(crate) const fn new(model: Model, steps: Vec<ScriptStep>) -> Self {
        Self {
            version: VERSION,
            model,
            steps,
            repeats: None,
            seed: None,
        }
    }

    /// The model that it is for.
    pub const fn model(&self) -> Model {
        self.model
    }

    /// How often a replay runs it, if it fails only sometimes.
    pub const fn repeats(&self) -> Option<u16> {
        self.repeats
    }

    /// Whether a file is meant to be a script.
    pub fn is_in(text: &str) -> bool {
        text.contains("\"sibcheck_script\"")
    }

    /// Reads and validates a saved script.
    ///
    /// # Errors
    ///
    /// With the place of what is wrong.
    pub fn read(text: &str) -> Result<Self, ScriptError> {
        #[derive(Deserialize)]
        struct VersionField {
            sibcheck_script: u32,
        }
        let syntax = |error: serde_json::Error| {
            ScriptError(format!(
                "line {}, column {}: {}",
                error.line(),
                error.column(),
                outside::json_error_message(&error)
            ))
        };
        if serde_json::from_str::<VersionField>(text)
            .map_err(syntax)?
            .sibcheck_script
            != VERSION
        {
            return Err(ScriptError(format!(
                "this build reads scripts of version {VERSION}; use a newer sibcheck"
            )));
        }
        let mut script: Self = serde_json::from_str(text).map_err(syntax)?;
        for (at, step) in script.steps.iter_mut().enumerate() {
            if at >= MAX_STEPS
                || step.key >= MAX_KEYS
                || step.replicas_mut().any(|replica| *replica >= MAX_REPLICAS)
                || step.source_mut().is_some_and(|source| *source >= at)
                || step.edits().len() > MAX_EDITS
                || !step.edits().iter().all(Edit::is_in_range)
            {
                return Err(ScriptError(format!(
                    "steps[{at}] is out of range: a script has up to {MAX_STEPS} steps, {MAX_REPLICAS} replicas and \
                     {MAX_KEYS} keys, n is below {MAX_RUN}, an amount from 1 to {MAX_AMOUNT}, a step has up to {MAX_EDITS} edits of {MAX_SPLICE} characters \
                     with 1 to 4 bytes, and a step refers only to earlier ones"
                )));
            }
        }
        // "text" is also an older name of the model list.
        let mut edits = script.steps.iter().flat_map(ScriptStep::edits);
        if script.model == Model::Text && edits.any(|edit| edit.function == "insert") {
            script.model = Model::List;
        }
        Ok(script)
    }

    /// The text that [`Script::read`] reads, with a line for each step.
    pub fn to_json(&self) -> String {
        let line = |step| format!("  {}", serde_json::to_string(step).unwrap_or_default());
        let steps: Vec<_> = self.steps.iter().map(line).collect();
        let repeats = self
            .repeats
            .map_or_else(String::new, |repeats| format!("\"repeats\": {repeats}, "));
        let seed = self
            .seed
            .map_or_else(String::new, |seed| format!("\"seed\": {seed}, "));
        format!(
            "{{\"sibcheck_script\": {VERSION}, \"model\": \"{}\", {repeats}{seed}\"steps\": [\n{}\n]}}\n",
            self.model,
            steps.join(",\n")
        )
    }

    /// What its steps do, without their order and arguments. Shrunk scripts that differ in it may show different bugs.
    pub fn signature(&self) -> Vec<&str> {
        let names = self.steps.iter().map(|step| match &step.action {
            Action::Update { function, .. } => function,
            Action::Context | Action::Export => "take",
            Action::Deliver(_) => "deliver",
            Action::Merge(_) | Action::Diff(_) | Action::Settle(_) => "merge",
            Action::Edits(_) => "edit",
            Action::ReadAt(_) => "read",
            Action::Reload | Action::Decode(_) => "load",
        });
        let mut names: Vec<&str> = names.collect();
        names.sort_unstable();
        names
    }

    /// The script with each replica's wall clock moved ahead of all others before its operations. `None` if it sets times itself.
    pub(crate) fn with_rising_times(&self) -> Option<Self> {
        let mut steps = Vec::new();
        let mut positions = Vec::new();
        for mut step in self.steps.iter().cloned() {
            if let Some(edit) = step.edits().first() {
                if edit.function == "set_time" {
                    return None;
                }
                let ahead = Edit {
                    function: "set_time".to_owned(),
                    n: 2,
                    ..Edit::default()
                };
                steps.push(ScriptStep::of_edits(step.replica, vec![ahead]));
            }
            if let Some(source) = step.source_mut() {
                *source = positions[*source];
            }
            positions.push(steps.len());
            steps.push(step);
        }
        steps.truncate(MAX_STEPS);
        Some(Self {
            steps,
            ..self.clone()
        })
    }

    /// The script with only some steps, and without those that depend on the others.
    pub(crate) fn filtered(&self, mut keep: impl FnMut(usize, &ScriptStep) -> bool) -> Self {
        let mut steps = Vec::new();
        let mut positions = Vec::<Option<usize>>::new();
        for (at, mut step) in self.steps.iter().cloned().enumerate() {
            let is_kept = keep(at, &step)
                && step
                    .source_mut()
                    .is_none_or(|source| positions[*source].map(|moved| *source = moved).is_some());
            positions.push(is_kept.then_some(steps.len()));
            steps.extend(is_kept.then_some(step));
        }
        Self {
            seed: self.seed,
            ..Self::new(self.model, steps)
        }
    }
}
