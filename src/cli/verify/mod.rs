//! `sibcheck verify`: judges recorded histories.

mod assumptions;
mod input;
mod models;
mod user_model;

use std::{
    fmt::Display,
    io::BufRead,
    path::{Path, PathBuf},
    sync::Arc,
    thread,
    time::Duration,
};

use clap::{Args, ValueEnum};
use serde_json::Value as Json;
use sibcheck_checkers::{
    Claim, History, Judged, Outcome, Promise, calls,
    format::{AnyHistory, FormatError, read_recorded},
    history::Tombstones,
    import::{self, Remark, import_with_choices},
    judge,
    models::BuiltIn,
    outside,
    registers::{self, Budget},
    strongest, transactions,
};
use sibcheck_reports::{Found, Judgement, ReportContent, Source, Verified};

use crate::corpus::claim_of;

use crate::settings::Claimed;

use input::Input;

use super::{
    Exit, Failure,
    format::GivenFormat,
    lists, output,
    run_folder::{RunFolder, text_beside},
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
  sibcheck verify - < history.jsonl
  sibcheck verify store/latest/                           a result folder of Jepsen or Maelstrom
  sibcheck verify jepsen/store/*/history.edn
  sibcheck verify measurements.csv                        a row for each operation, with its start and end
  sibcheck verify --object g-set history.edn              if the data type cannot be detected
  sibcheck verify --keyed yes history.txt                 values are pairs of a key and a value")]
pub(super) struct Arguments {
    /// History files or Jepsen result folders; - is standard input. The format is detected: see
    /// docs/reference/foreign-formats.md
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,

    #[arg(long, value_hint = clap::ValueHint::Other, help = lists::claims_and_levels("The consistency model to check", "the one that the history names; else linearizable for registers, eventual for siblings"))]
    claim: Option<Claimed>,

    #[arg(long, value_name = "NAME|FILE", conflicts_with_all = ["strongest", "replica_monotonic", "object", "tombstones", "initial", "preloaded", "null", "expects_absent", "revisions"], help = format!(
        "The sequential model for linearizability: your own in a .py or .mjs file, or {} [default: detected]", BuiltIn::NAMES.join(", ")
    ))]
    model: Option<models::Choice>,

    /// The time after which one call of a model is a hang [default: 2s]
    #[arg(long, value_name = "TIME", requires = "model", value_parser = crate::profile::values::duration, hide_short_help = true)]
    call_timeout: Option<Duration>,

    /// Also require that no node's reads go backwards
    #[arg(long)]
    pub(super) replica_monotonic: bool,

    /// Check every claim, and report the strongest that hold, and the weakest that fail
    #[arg(long, conflicts_with_all = ["claim", "replica_monotonic"])]
    pub(super) strongest: bool,

    /// Whether values are pairs of a key and a value, as jepsen.independent has them [default: detected]
    #[arg(long, value_enum)]
    keyed: Option<YesOrNo>,

    /// The data type of a foreign file that does not show it: register, unique-ids, broadcast, g-set,
    /// g-counter, pn-counter, kafka or queue [default: detected]
    #[arg(long, value_name = "NAME")]
    object: Option<import::Described>,

    /// Whether reads show tombstones, of plain JSON lines of siblings [default: what the header
    /// says, or hidden]
    #[arg(long, value_enum)]
    tombstones: Option<Deleted>,

    /// The initial value of registers in foreign files, as JSON or as a word [default: nothing, or 0 or an empty value if that
    /// is read before any write]
    #[arg(long, value_name = "VALUE")]
    initial: Option<String>,

    /// Let each register start with the value that is read from it before any write
    #[arg(long, conflicts_with = "initial")]
    preloaded: bool,

    /// What a read of null or nil means in foreign files
    #[arg(long, value_enum, default_value = "absent")]
    null: Null,

    /// Whether a put with an empty `expected` requires that its key is absent [default: yes, unless the file has a cas]
    #[arg(long, value_enum, hide_short_help = true)]
    expects_absent: Option<YesOrNo>,

    /// Whether a context that a write returned names only that write, as a CouchDB revision does [default: no]
    #[arg(long, value_enum, hide_short_help = true)]
    #[expect(clippy::doc_markdown, reason = "it is a help text")]
    revisions: Option<YesOrNo>,

    /// The isolation level that failed according to a result folder.
    #[arg(skip)]
    failed_level: Option<transactions::Level>,

    /// The step limit of a search on one register or over transactions; a step takes a few nanoseconds
    #[arg(long, value_name = "STEPS", default_value_t = Budget::default().steps)]
    budget_steps: u64,

    /// The memory limit of a search on one register, in bytes
    #[arg(long, value_name = "BYTES", default_value_t = Budget::default().bytes)]
    budget_bytes: u64,

    #[command(flatten)]
    pub(super) format: GivenFormat,
}

/// What null stands for as the answer to a read.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum Null {
    /// There was no value
    Absent,
    /// Nothing is known, as in Knossos
    Unknown,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum YesOrNo {
    Yes,
    No,
}

/// What reads show of what was deleted.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum Deleted {
    /// Reads return tombstones
    Shown,
    /// Reads leave them out
    Hidden,
    /// Reads return them until the store removes them
    Reaped,
}

impl Arguments {
    /// The claim for a history that is not of transactions.
    fn claim(&self) -> Result<Option<Claim>, String> {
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
    fn known(&self) -> import::Known {
        let initial = self.initial.as_deref().map(|value| match value {
            "nil" => Json::Null,
            value => serde_json::from_str(value).unwrap_or_else(|_| value.into()),
        });
        import::Known {
            options: self.options(),
            initial,
            null_is_unknown: matches!(self.null, Null::Unknown),
            object: self.object,
        }
    }

    /// The limits of a search.
    pub(super) const fn budget(&self) -> Budget {
        Budget {
            steps: self.budget_steps,
            bytes: self.budget_bytes,
        }
    }
}

/// Judges one file after another. If one cannot be read, the others are still judged.
pub(super) fn verify(arguments: &Arguments) -> Result<Exit, Failure> {
    let mut exit = Exit::Holds;
    let mut reporter = arguments.format.begin(false);
    for file in &arguments.files {
        let mut remarks = Vec::new();
        let verified = Verified {
            file: file.clone(),
            alone: arguments.files.len() == 1,
            judgement: verify_path(arguments, file, &mut remarks),
        };
        reporter.add(ReportContent::Verify(&verified, &remarks))?;
        match verified.judgement {
            Ok(judgement) => {
                exit = exit.and(judgement.found.outcome().into());
                if let Some(fault) = judgement.source.and_then(|source| source.fault) {
                    let name = outside::path(file);
                    output::complain(&format!("{name}: {fault}; what came before was checked"));
                    exit = exit.and(Exit::Usage);
                }
                // Freeing millions of operations takes a tenth of the time, and nobody has to wait for it.
                let _ = thread::Builder::new().spawn(move || drop(judgement.found));
            }
            Err(failure) => {
                output::complain(&failure.message);
                exit = exit.and(failure.exit);
            }
        }
    }
    reporter.end()?;
    Ok(exit)
}

/// Judges a file, or the history in a result folder by the workload and claim of its run.
fn verify_path(
    arguments: &Arguments,
    path: &Path,
    remarks: &mut Vec<Remark>,
) -> Result<Judgement, Failure> {
    if !path.is_dir() {
        return Ok(verify_complete(arguments, path, remarks)?.1);
    }
    let folder = RunFolder::open(path)?;
    let arguments = Arguments {
        object: arguments.object.or(folder.object),
        claim: arguments.claim.or(folder.claim()),
        failed_level: folder.failed_level(),
        // Maelstrom's registers start empty.
        initial: arguments
            .initial
            .clone()
            .or((folder.object == Some(import::Described::Registers)).then(|| "nil".to_owned())),
        ..arguments.clone()
    };
    let (judged, judgement) = verify_complete(&arguments, &folder.history, remarks)?;
    remarks.extend(folder.remarks(&judged, &judgement));
    Ok(judgement)
}

/// Judges a file. Some versions of Maelstrom leave the results of the final polls out of `history.edn`; if that leaves
/// the verdict open, `history.txt` is judged. Also returns the file that was judged.
fn verify_complete(
    arguments: &Arguments,
    file: &Path,
    remarks: &mut Vec<Remark>,
) -> Result<(PathBuf, Judgement), Failure> {
    let judgement = verify_file(arguments, file, remarks)?;
    let gap = remarks
        .iter()
        .find(|remark| remark.kind == Remark::UNRECORDED_POLLS);
    let Some((gap, text)) = gap
        .zip(text_beside(file))
        .filter(|_| judgement.found.outcome() == Outcome::Unknown)
    else {
        return Ok((file.to_owned(), judgement));
    };
    let why = format!("{}, so the history.txt beside it was checked", gap.text);
    *remarks = vec![Remark::new("other_file", "instead", why)];
    let judgement = verify_file(arguments, &text, remarks)?;
    Ok((text, judgement))
}

fn verify_file(
    arguments: &Arguments,
    file: &Path,
    remarks: &mut Vec<Remark>,
) -> Result<Judgement, Failure> {
    let reading = assumptions::settle(arguments, &Input::new(file)?)?;
    remarks.extend(reading.remarks);
    Ok(reading.judgement)
}

/// The verdict on a file under one set of options.
struct Reading {
    judgement: Judgement,
    remarks: Vec<Remark>,
    /// The model that was chosen without `--model`.
    detected: Option<BuiltIn>,
    /// The assumed initial value and then other possible ones, as JSON.
    initials: Vec<String>,
}

impl Reading {
    fn of(arguments: &Arguments, input: &Input) -> Result<Self, Failure> {
        if let Some(model) = &arguments.model {
            return models::check(arguments, input, model);
        }
        let (text, is_foreign) = input.open()?;
        if !is_foreign {
            return Ok(Self {
                judgement: verify_own(arguments, text, &input.name)?,
                remarks: Vec::new(),
                detected: None,
                initials: Vec::new(),
            });
        }
        let mut choices = import::Choices::default();
        [choices.expects_absent, choices.revisions] =
            [arguments.expects_absent, arguments.revisions]
                .map(|given| given.map(|given| matches!(given, YesOrNo::Yes)));
        let imported = import_with_choices(text, &input.name, &arguments.known(), choices);
        let names_condition = |remark: &Remark| {
            remark.kind == Remark::UNUSED_FIELDS
                && ["version", "revision", "match", "expected"]
                    .iter()
                    .any(|word| remark.text.to_lowercase().contains(word))
        };
        let is_understood = imported.as_ref().is_ok_and(|(import, remarks)| {
            import.fault.is_none() && !remarks.iter().any(names_condition)
        });
        let is_open = arguments.object.is_none()
            && arguments.initial.is_none()
            && !arguments.strongest
            && !arguments.preloaded;
        if !is_understood
            && is_open
            && let Some(reading) = models::check_detected(arguments, input)
        {
            return Ok(reading);
        }
        let (
            import::Imported {
                format,
                history,
                fault,
                notes,
            },
            remarks,
        ) = imported.map_err(|error| input.not_imported(&error))?;
        let initials = match &history {
            AnyHistory::Registers(history)
                if remarks
                    .iter()
                    .any(|remark| remark.kind == Remark::ASSUMED_INITIAL) =>
            {
                let values = [history.tables.initial]
                    .into_iter()
                    .chain(import::initial::candidates(history));
                values
                    .map(|value| history.value(value).to_string())
                    .collect()
            }
            _ => Vec::new(),
        };
        let judgement = Judgement {
            found: found(arguments, history, &input.name)?,
            source: Some(Source {
                format,
                notes,
                fault,
            }),
        };
        Ok(Self {
            judgement,
            remarks,
            initials,
            detected: None,
        })
    }
}

/// Judges a file in sibcheck's own format.
fn verify_own(
    arguments: &Arguments,
    input: impl BufRead,
    name: &str,
) -> Result<Judgement, Failure> {
    for (given, what, flag) in [
        (
            arguments.initial.is_some() || arguments.preloaded,
            "the initial value of its registers",
            if arguments.preloaded {
                "--preloaded"
            } else {
                "--initial"
            },
        ),
        (arguments.object.is_some(), "its data type", "--object"),
    ] {
        if given {
            return Err(Failure::usage(format!(
                "{name} already declares {what}; leave {flag} out"
            )));
        }
    }
    let recorded = read_recorded(input).map_err(|error| {
        let message = format!("{name}: {error}");
        match error {
            FormatError::Io { source, .. } => Failure::reading(&source, message),
            _ => Failure::usage(message),
        }
    })?;
    Ok(Judgement {
        found: found(arguments, recorded, name)?,
        source: None,
    })
}

/// Judges a history by the rules of its object.
fn found(arguments: &Arguments, history: AnyHistory, name: &str) -> Result<Found, Failure> {
    let found = match history {
        AnyHistory::Siblings(history) => siblings(arguments, history),
        AnyHistory::Registers(history) => registers(arguments, history),
        AnyHistory::Calls(history) => calls(arguments, history),
        AnyHistory::Transactions(history) => isolation(arguments, history),
        _ => Err("no checker supports its data type".to_owned()),
    };
    found.map_err(|problem| Failure::usage(format!("{name}: {problem}")))
}

/// Checks transactions for the claimed isolation level, or for every level.
fn isolation(arguments: &Arguments, history: transactions::History) -> Result<Found, String> {
    if arguments.replica_monotonic {
        return Err(
            "these are transactions, and --replica-monotonic applies only to siblings; leave it out"
                .to_owned(),
        );
    }
    let level = arguments.claim.map(Claimed::level).transpose()?;
    let level = level
        .or(history.tables.claimed())
        .or(arguments.failed_level)
        .filter(|_| !arguments.strongest);
    let judged = transactions::check_with_repeats(history, level, arguments.budget_steps);
    Ok(Found::Judged(Box::new(
        judged.map_err(|repeated| repeated.to_string())?,
    )))
}

/// Judges a history of siblings.
fn siblings(arguments: &Arguments, history: History) -> Result<Found, String> {
    let claim = arguments
        .claim()?
        .unwrap_or_else(|| claim_of(&history.header));
    if !Claim::OF_SIBLINGS.contains(&claim) {
        return Err(format!(
            "{claim} applies only to registers, and these are siblings; correct --claim"
        ));
    }
    if arguments.strongest {
        let strongest = strongest(&history).map_err(contradicts)?.into();
        let history = Arc::new(history);
        return Ok(Found::Strongest { history, strongest });
    }
    let promise = Promise {
        claim,
        replica_monotonic: arguments.replica_monotonic,
    };
    let verdict = judge(&history, promise).map_err(contradicts)?;
    let history = Arc::new(history);
    Ok(Found::Judged(Box::new(Judged { history, verdict })))
}

/// Judges a history of registers.
fn registers(arguments: &Arguments, mut history: registers::History) -> Result<Found, String> {
    if arguments.preloaded {
        import::initial::preload(&mut history);
    }
    if arguments.replica_monotonic {
        return Err(
            "these are registers, and --replica-monotonic applies only to siblings; leave it out"
                .to_owned(),
        );
    }
    if arguments.strongest {
        let verdicts = registers::judge_all_claims(&history, arguments.budget());
        return Ok(Found::ByClaim {
            verdicts: verdicts.map_err(contradicts)?,
            history: Arc::new(history),
        });
    }
    let claim = arguments.claim()?.or(history.header.claim);
    let claim = claim.unwrap_or(Claim::Linearizable);
    if !registers::CLAIMS.contains(&claim) {
        let judged = transactions::check_registers(&history, claim, arguments.budget_steps);
        return Ok(Found::Judged(Box::new(
            judged.map_err(|why| format!("--claim {claim}: {why}"))?,
        )));
    }
    let verdict =
        registers::judge_claim(&history, claim, arguments.budget()).map_err(contradicts)?;
    let history = Arc::new(history);
    Ok(Found::Judged(Box::new(Judged { history, verdict })))
}

/// Judges a history of an object whose clients only ask and get an answer.
fn calls(arguments: &Arguments, history: calls::History) -> Result<Found, String> {
    if arguments.strongest {
        return Ok(Found::CallsByClaim {
            verdicts: calls::judge_all_claims(&history).map_err(contradicts)?,
            history: Arc::new(history),
        });
    }
    let known = history.tables.model.claims();
    let usual = match known {
        [only] => *only,
        _ => claim_of(&history.header),
    };
    let promise = Promise {
        claim: arguments.claim()?.unwrap_or(usual),
        replica_monotonic: arguments.replica_monotonic,
    };
    if !known.contains(&promise.claim) {
        let (claim, object) = (promise.claim, history.tables.model);
        return Err(format!(
            "{claim} does not apply to {object}, whose claims are {}; correct --claim",
            known
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join(" or ")
        ));
    }
    let tests = history.tables.model.invariants();
    if promise.replica_monotonic
        && !tests.contains(&sibcheck_checkers::Invariant::ReplicaMonotonicity)
    {
        let object = history.tables.model;
        return Err(format!(
            "--replica-monotonic does not apply to {object}: leave it out"
        ));
    }
    if promise.replica_monotonic && history.nodes.is_empty() {
        return Err(
            "it does not say which node answered; leave --replica-monotonic out".to_owned(),
        );
    }
    let verdict = calls::judge(&history, promise).map_err(contradicts)?;
    let history = Arc::new(history);
    Ok(Found::Judged(Box::new(Judged { history, verdict })))
}

/// The message for a history that contradicts itself.
fn contradicts(fault: impl Display) -> String {
    format!("the history contradicts itself: {fault}")
}
