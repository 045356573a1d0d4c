//! The flags of `verify`.

use std::{path::PathBuf, time::Duration};

use clap::{
    Args, ValueEnum,
    builder::{PossibleValuesParser, TypedValueParser},
};
use serde_json::Value as Json;
use sibcheck_checkers::{
    Claim,
    history::Tombstones,
    import::{self, FieldRole, OutcomeWord, Role},
    models::{self, BuiltIn, Convention},
    registers::Budget,
    transactions,
};

use super::Choice;
use crate::{
    cli::{format::GivenFormat, lists},
    settings::Claimed,
};

/// The name that the import gives a declared output.
pub(super) const OUTPUT: &str = "output";

/// Check recorded histories
#[derive(Clone, Debug, Args)]
#[command(after_help = "\
Examples:
  sibcheck verify corpora/histories/lost-update-after-stale-handoff.jsonl
  sibcheck verify --claim linearizable --format json history.jsonl
  sibcheck verify --claim session --replica-monotonic history.jsonl
  sibcheck verify --strongest history.jsonl               which claims hold, and which fail
  sibcheck verify --claim snapshot-isolation history.edn  transactions, as Elle checks them
  sibcheck verify --model queue.py history.edn            linearizability for your own model
  sibcheck verify - < history.jsonl
  sibcheck verify store/latest/                           a result folder of Jepsen or Maelstrom
  sibcheck verify jepsen/store/*/history.edn
  sibcheck verify measurements.csv                        a row for each operation, with its start and end
  sibcheck verify --object g-set history.edn              if the data type cannot be detected
  sibcheck verify --keyed yes history.txt                 values are pairs of a key and a value")]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub(in crate::cli) struct Arguments {
    /// History files or Jepsen result folders; - is standard input. The format is detected: see
    /// docs/reference/foreign-formats.md
    #[arg(required = true, value_name = "FILE")]
    pub(super) files: Vec<PathBuf>,

    #[arg(long, value_hint = clap::ValueHint::Other, help = lists::claims_and_levels("The consistency model to check", "the one that the history names; else linearizable for registers, eventual for siblings"))]
    pub(super) claim: Option<Claimed>,

    #[arg(long, value_name = "NAME|FILE", conflicts_with_all = ["strongest", "replica_monotonic", "object", "tombstones", "initial", "preloaded", "null", "expects_absent", "revisions"], help = format!(
        "The sequential model for linearizability: your own in a .py or .mjs file, or {} [default: detected]", BuiltIn::NAMES.join(", ")
    ))]
    pub(super) model: Option<Choice>,

    #[arg(long = "field", value_name = "ROLE=PATH", help = format!("The field that has a role, as in version=header.revision; may be repeated. The roles: {}", FieldRole::ROLES.join(", ")))]
    pub(super) fields: Vec<FieldRole>,

    /// The name that a function has in the file, as in put=index; may be repeated
    #[arg(long = "function", value_name = "FUNCTION=NAME", value_parser = FieldRole::of_function, hide_short_help = true)]
    pub(super) functions: Vec<FieldRole>,

    /// The outcome of completions with some text in a field, as in rejected=reply=EXISTS; may be repeated. The outcomes: ok,
    /// rejected (its condition was false), mismatch (a cas found another value), missing (no such key), failed (no effect), unknown.
    /// The first that matches counts, so give those for ok last; a later one for the same text replaces it
    #[arg(
        long = "outcome",
        value_name = "OUTCOME=PATH=TEXT",
        hide_short_help = true
    )]
    pub(super) outcomes: Vec<OutcomeWord>,

    /// The ways in which the store differs from its built-in model: see docs/models/sequential.md [default: most are tried]
    #[arg(long = "convention", value_name = "NAME", value_delimiter = ',', hide_short_help = true, value_parser = PossibleValuesParser::new(Convention::NAMES).try_map(|name| name.parse::<Convention>().map_err(|error| error.to_string())))]
    pub(super) conventions: Vec<Convention>,

    /// Show the role of each field, and how one operation of each kind was read
    #[arg(long)]
    pub(super) explain: bool,

    /// The time after which one call of a model is a hang [default: 2s]
    #[arg(long, value_name = "TIME", requires = "model", value_parser = crate::profile::values::duration, hide_short_help = true)]
    pub(super) call_timeout: Option<Duration>,

    /// Also require that no node's reads go backwards
    #[arg(long)]
    pub(super) replica_monotonic: bool,

    /// Check every claim, and report the strongest that hold, and the weakest that fail
    #[arg(long, conflicts_with_all = ["claim", "replica_monotonic"])]
    pub(super) strongest: bool,

    /// Whether values are pairs of a key and a value, as jepsen.independent has them [default: detected]
    #[arg(long, value_enum)]
    pub(super) keyed: Option<YesOrNo>,

    /// The data type of a foreign file that does not show it: register, unique-ids, broadcast, g-set,
    /// g-counter, pn-counter, kafka or queue [default: detected]
    #[arg(long, value_name = "NAME")]
    pub(super) object: Option<import::Described>,

    /// Whether reads show tombstones, of plain JSON lines of siblings [default: what the header
    /// says, or hidden]
    #[arg(long, value_enum)]
    pub(super) tombstones: Option<Deleted>,

    /// The initial value of registers in foreign files, as JSON or as a word [default: nothing, or 0 or an empty value if that
    /// is read before any write]
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true)]
    pub(super) initial: Option<String>,

    /// Let each register start with the value that is read from it before any write
    #[arg(long, conflicts_with = "initial")]
    pub(super) preloaded: bool,

    /// A value of registers in foreign files that stands for none, as JSON or as a word [default: null]
    #[arg(
        long,
        value_name = "VALUE",
        allow_negative_numbers = true,
        hide_short_help = true
    )]
    pub(super) absent: Option<String>,

    /// What a read of null or nil means in foreign files
    #[arg(long, value_enum, default_value = "absent")]
    pub(super) null: Null,

    /// Whether a put with an empty `expected` requires that its key is absent [default: yes, unless the file has a cas]
    #[arg(long, value_enum, hide_short_help = true)]
    pub(super) expects_absent: Option<YesOrNo>,

    /// Whether a context that a write returned names only that write, as a CouchDB revision does [default: no]
    #[arg(long, value_enum, hide_short_help = true)]
    #[expect(clippy::doc_markdown, reason = "it is a help text")]
    pub(super) revisions: Option<YesOrNo>,

    /// The isolation level that failed according to a result folder.
    #[arg(skip)]
    pub(super) failed_level: Option<transactions::Level>,

    /// The step limit of a search on one register or over transactions; a step takes a few nanoseconds
    #[arg(long, value_name = "STEPS", default_value_t = Budget::default().steps)]
    pub(super) budget_steps: u64,

    /// The memory limit of a search on one register, in bytes
    #[arg(long, value_name = "BYTES", default_value_t = Budget::default().bytes)]
    pub(super) budget_bytes: u64,

    #[command(flatten)]
    pub(in crate::cli) format: GivenFormat,
}

/// What null stands for as the answer to a read.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum Null {
    /// There was no value
    Absent,
    /// Nothing is known, as in Knossos
    Unknown,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum YesOrNo {
    Yes,
    No,
}

/// What reads show of what was deleted.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum Deleted {
    /// Reads return tombstones
    Shown,
    /// Reads leave them out
    Hidden,
    /// Reads return them until the store removes them
    Reaped,
}

/// A value that is given as JSON or as a word.
fn value(text: &str) -> Json {
    match text {
        "nil" => Json::Null,
        text => serde_json::from_str(text).unwrap_or_else(|_| text.into()),
    }
}

impl Arguments {
    /// The claim for a history that is not of transactions.
    pub(super) fn claim(&self) -> Result<Option<Claim>, String> {
        self.claim.map(Claimed::claim).transpose()
    }

    /// The import options from the command line.
    pub(super) fn options(&self) -> import::Options {
        import::Options {
            keyed: self.keyed.map(|keyed| matches!(keyed, YesOrNo::Yes)),
            tombstones: self.tombstones.map(|tombstones| match tombstones {
                Deleted::Shown => Tombstones::Shown,
                Deleted::Hidden => Tombstones::Hidden,
                Deleted::Reaped => Tombstones::Reaped,
            }),
        }
    }

    /// Everything that the command line says about a file of another tool.
    pub(super) fn known(&self) -> import::Known {
        import::Known {
            options: self.options(),
            initial: self.initial.as_deref().map(value),
            null_is_unknown: matches!(self.null, Null::Unknown),
            object: self.object,
        }
    }

    /// The roles of fields, with those that they keep.
    fn field_roles(&self) -> Vec<FieldRole> {
        let kept = self.fields.iter().find_map(FieldRole::kept_function);
        let kept = kept.filter(|_| !self.declares(Role::Function));
        kept.into_iter().chain(self.fields.clone()).collect()
    }

    /// The roles of fields, the names of functions, the words for outcomes, and the value that stands for none.
    pub(super) fn roles(&self) -> Vec<FieldRole> {
        let outcomes: Vec<_> = self.outcomes().cloned().map(FieldRole::from).collect();
        let absent = self.absent.as_deref().map(value).map(FieldRole::of_absent);
        [
            &self.field_roles()[..],
            &self.functions,
            &outcomes,
            absent.as_slice(),
        ]
        .concat()
    }

    /// The declared outcomes. Of two for one text, the later counts, or that for fewer functions.
    pub(super) fn outcomes(&self) -> impl Iterator<Item = &OutcomeWord> {
        let is_exception = |word: &&OutcomeWord| {
            self.outcomes
                .iter()
                .any(|other| word.is_exception_to(other))
        };
        let (mut exceptions, others): (Vec<_>, Vec<_>) =
            self.outcomes.iter().partition(is_exception);
        exceptions.sort_by_key(|word| {
            self.outcomes
                .iter()
                .any(|other| other.is_exception_to(word))
        });
        exceptions.into_iter().chain(others).map(|word| {
            let mut all = self.outcomes.iter();
            all.rfind(|other| other.as_success() == word.as_success())
                .unwrap_or(word)
        })
    }

    /// The paths that the user has named for results.
    pub(super) fn output_paths(&self) -> impl Iterator<Item = &str> {
        let fields = self.fields.iter();
        fields.filter_map(|field| field.path_with(Role::Output))
    }

    /// Those for values and results.
    pub(super) fn value_paths(&self) -> Vec<&str> {
        let fields = self.fields.iter();
        fields
            .filter_map(|field| {
                field
                    .path_with(Role::Output)
                    .or(field.path_with(Role::Value))
            })
            .collect()
    }

    /// Whether the user has said what registers hold at first.
    pub(super) const fn declares_initial(&self) -> bool {
        self.initial.is_some() || self.preloaded
    }

    /// What the command line says to a built-in model.
    pub(super) fn model_options(&self) -> models::Options {
        let mut options = models::Options::default();
        options.fields = self.field_roles();
        options.outcomes = self.outcomes().cloned().collect();
        options.functions.clone_from(&self.functions);
        options.absent = self.absent.as_deref().map(|text| value(text).to_string());
        options.conventions.clone_from(&self.conventions);
        options.explains = self.explain;
        options
    }

    pub(super) fn declares(&self, role: Role) -> bool {
        self.fields
            .iter()
            .any(|field| field.path_with(role).is_some())
    }

    /// Whether the user describes a file that `verify` cannot read by its names.
    pub(super) fn describes_file(&self) -> bool {
        let mut fields = self.fields.iter();
        !self.functions.is_empty() || fields.any(|field| field.path_with(Role::Ignore).is_none())
    }

    /// Whether only a built-in model can do what the flags ask.
    pub(super) fn needs_model(&self) -> bool {
        !self.conventions.is_empty() || self.fields.iter().any(FieldRole::needs_model)
    }

    /// Whether the flags leave it open that a model fits the file.
    pub(super) const fn allows_detection(&self) -> bool {
        self.object.is_none() && !self.strongest && !self.declares_initial()
    }

    /// The limits of a search.
    pub(super) const fn budget(&self) -> Budget {
        Budget {
            steps: self.budget_steps,
            bytes: self.budget_bytes,
        }
    }
}
