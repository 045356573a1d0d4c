//! The flags of `verify`.

use std::{path::PathBuf, str::FromStr, time::Duration};

use clap::{
    Args, ValueEnum,
    builder::{PossibleValuesParser, TypedValueParser},
};
use serde_json::Value as Json;
use sibcheck_checkers::{history::Tombstones, registers::Budget};
use sibcheck_importers::{
    import::{self, FieldRole, OutcomeRule},
    models::{BuiltIn, Convention},
    verify::Options,
};

use crate::{
    cli::{format::GivenFormat, lists},
    settings::ClaimOrLevel,
};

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
  sibcheck verify run.json --map '.ops[] | {client, f: .kind, key, value, start: .t0, end: .t1}'
  sibcheck verify --join client-*.jsonl                   one history in several files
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

    #[arg(long, value_hint = clap::ValueHint::Other, help = lists::claims(
        &crate::settings::ClaimOrLevel::levels(),
        "The default is the claim that the history names. Without one, registers are checked as linearizable, and siblings as \
         eventual. Transactions are checked as strict-serializable, but an anomaly that read-uncommitted permits gives exit code 3."
    ))]
    pub(super) claim: Option<ClaimOrLevel>,

    #[arg(long, value_name = "NAME|FILE", conflicts_with_all = ["strongest", "replica_monotonic", "object", "tombstones", "initial", "preloaded", "null", "expects_absent", "revisions"], help = format!(
        "The sequential model for linearizability: your own in a .py or .mjs file, or {} [default: detected]", BuiltIn::NAMES.join(", ")
    ))]
    pub(super) model: Option<ModelChoice>,

    /// A jq filter that turns each value, row or line of the file into events or records: see docs/guide/histories.md
    #[arg(long, value_name = "FILTER|@FILE")]
    pub(super) map: Option<String>,

    /// Give the filter each line as a string, even if the file looks like JSON or a table
    #[arg(long, short = 'R', requires = "map")]
    pub(super) raw_input: bool,
    /// Merge all files into one history, ordered by time. Use this if each client wrote its own log
    #[arg(long)]
    pub(super) join: bool,

    #[arg(long = "field", value_name = "ROLE=PATH", help = format!("Name the field that has a role, as in version=header.revision; may be repeated. See docs/reference/field-options.md. The roles: {}", FieldRole::ROLES.join(", ")))]
    pub(super) fields: Vec<FieldRole>,

    /// Translate a function name: put=index treats the file's "index" as a put; may be repeated
    #[arg(long = "function", value_name = "FUNCTION=NAME", value_parser = FieldRole::of_function)]
    pub(super) functions: Vec<FieldRole>,

    /// Set the outcome of responses that have TEXT in the field PATH, as in rejected=reply=EXISTS; may be repeated. The outcomes: ok,
    /// rejected (its condition was false), mismatch (a cas found another value), missing (no such key), failed (no effect), unknown.
    /// The first matching rule is used, so put the rules for ok last. A later rule for the same text replaces an earlier rule
    #[arg(long = "outcome", value_name = "OUTCOME=PATH=TEXT")]
    pub(super) outcomes: Vec<OutcomeRule>,

    /// The ways in which the store differs from its built-in model: see docs/reference/conventions.md [default: none; the result is UNKNOWN if a likely convention would change it]
    #[arg(long = "convention", value_name = "NAME", value_delimiter = ',', value_parser = PossibleValuesParser::new(Convention::NAMES).try_map(|name| name.parse::<Convention>().map_err(|error| error.to_string())))]
    pub(super) conventions: Vec<Convention>,

    /// Show the role of each field, and how one operation of each kind was read
    #[arg(long)]
    pub(super) explain: bool,

    /// The time limit for each call of your own model [default: 2s]
    #[arg(long, value_name = "TIME", requires = "model", value_parser = crate::settings::values::duration)]
    pub(super) call_timeout: Option<Duration>,

    /// Also require that no node's reads go backwards
    #[arg(long)]
    pub(super) replica_monotonic: bool,

    /// Check every claim, and report the strongest that hold, and the weakest that fail
    #[arg(long, conflicts_with_all = ["claim", "replica_monotonic"])]
    pub(super) strongest: bool,

    /// Whether values are pairs of a key and a value, as in jepsen.independent [default: detected]
    #[arg(long, value_enum)]
    pub(super) keyed: Option<YesOrNo>,

    /// The data type, if it cannot be detected from the file: register, unique-ids, broadcast, g-set,
    /// g-counter, pn-counter, kafka or queue [default: detected]
    #[arg(long, value_name = "NAME")]
    pub(super) object: Option<import::DeclaredObject>,

    /// Whether reads of siblings return tombstones; only for plain JSON lines [default: what the header
    /// says, or hidden]
    #[arg(long, value_enum)]
    pub(super) tombstones: Option<TombstoneMode>,

    /// The initial value of registers, as JSON or a bare string; not for sibcheck's own formats [default: absent, or 0 or an empty value if that
    /// is read before any write]
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true)]
    pub(super) initial: Option<String>,

    /// Let each register start with the value that is read from it before any write
    #[arg(long, conflicts_with = "initial")]
    pub(super) preloaded: bool,

    /// The value that means that a key is absent, as JSON or a bare string; not for sibcheck's own formats [default: null]
    #[arg(long, value_name = "VALUE", allow_negative_numbers = true)]
    pub(super) absent: Option<String>,

    /// What a read of null or nil means; not for sibcheck's own formats
    #[arg(long, value_enum, default_value = "absent")]
    pub(super) null: NullMeaning,

    /// Whether the cells of a table that have a fraction or an exponent, such as 1.10 and 0e12, are text [default: no]
    #[arg(long, value_enum)]
    pub(super) text_cells: Option<YesOrNo>,

    /// Whether a put with an empty `expected` requires that its key is absent [default: yes, unless the file has a cas]
    #[arg(long, value_enum)]
    pub(super) expects_absent: Option<YesOrNo>,

    /// Whether the context that a write returned covers only that write, like a CouchDB revision, even if a read of several siblings returns it too [default: no]
    #[arg(long, value_enum)]
    #[expect(clippy::doc_markdown, reason = "it is a help text")]
    pub(super) revisions: Option<YesOrNo>,

    /// The step limit of a search on one register or over transactions; a step takes a few nanoseconds
    #[arg(long, value_name = "STEPS", default_value_t = Budget::default().steps)]
    pub(super) budget_steps: u64,

    /// The memory limit of a search on one register, in bytes
    #[arg(long, value_name = "BYTES", default_value_t = Budget::default().bytes)]
    pub(super) budget_bytes: u64,

    /// Print every violation, the usual cause of the first, and the counts of checks
    #[arg(long)]
    pub(super) verbose: bool,

    #[command(flatten)]
    pub(in crate::cli) format: GivenFormat,
}

/// A sequential model.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ModelChoice {
    BuiltIn(BuiltIn),
    File(PathBuf),
}

impl FromStr for ModelChoice {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let file = || {
            Some(PathBuf::from(name))
                .filter(|path| path.is_file())
                .map(Self::File)
        };
        name.parse()
            .ok()
            .map(Self::BuiltIn)
            .or_else(file)
            .ok_or_else(|| {
                format!(
                    "there is no such file, and the built-in models are {}",
                    BuiltIn::NAMES.join(", ")
                )
            })
    }
}

/// What null stands for as the answer to a read.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum NullMeaning {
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
pub(super) enum TombstoneMode {
    /// Reads return tombstones
    #[value(name = "shown")]
    Visible,
    /// Reads leave them out
    Hidden,
    /// Reads return them until the store removes them
    Reaped,
}

/// A value that is given as JSON or as a word.
fn parse_json_or_string(text: &str) -> Json {
    match text {
        "nil" => Json::Null,
        text => serde_json::from_str(text).unwrap_or_else(|_| text.into()),
    }
}

impl Arguments {
    /// The options that the flags stand for, apart from the user's own model and filter.
    pub(super) fn options<'a>(&self) -> Options<'a> {
        let is_yes = |given: Option<YesOrNo>| given.map(|given| matches!(given, YesOrNo::Yes));
        let mut options = Options {
            claim: self.claim,
            strongest: self.strongest,
            replica_monotonic: self.replica_monotonic,
            ..Options::default()
        };
        if let Some(ModelChoice::BuiltIn(model)) = self.model {
            options.model = Some(model);
        }
        options.conventions.clone_from(&self.conventions);
        options.fields.clone_from(&self.fields);
        options.functions.clone_from(&self.functions);
        options.outcomes.clone_from(&self.outcomes);
        options.import.keyed = is_yes(self.keyed);
        options.import.tombstones = self.tombstones.map(|tombstones| match tombstones {
            TombstoneMode::Visible => Tombstones::Visible,
            TombstoneMode::Hidden => Tombstones::Hidden,
            TombstoneMode::Reaped => Tombstones::Reaped,
        });
        options.import.initial = self.initial.as_deref().map(parse_json_or_string);
        options.import.null_is_unknown = matches!(self.null, NullMeaning::Unknown);
        options.import.object = self.object;
        options.import.expects_absent = is_yes(self.expects_absent);
        options.import.revisions = is_yes(self.revisions);
        options.text_cells = is_yes(self.text_cells);
        options.preloaded = self.preloaded;
        options.absent = self.absent.as_deref().map(parse_json_or_string);
        options.is_one_of_several = self.files.len() > 1 && !self.join;
        options.has_raw_input = self.raw_input;
        options.explains = self.explain;
        options.budget.steps = self.budget_steps;
        options.budget.bytes = self.budget_bytes;
        options
    }
}
