//! `sibcheck verify`: judges recorded histories.

mod alternatives;
mod arguments;
mod assumptions;
mod explain;
mod input;
mod models;
mod of_fields;
mod of_results;
mod prefix;
mod reversal;
mod stricter;
#[cfg(test)]
mod tests;
mod unread_values;
mod user_model;

use std::{
    cell::OnceCell,
    fmt::Display,
    io::BufRead,
    path::{Path, PathBuf},
    sync::Arc,
    thread,
};

use sibcheck_checkers::{
    Claim, History, Judged, Outcome, Promise, calls,
    format::{AnyHistory, FormatError, read_recorded},
    import::{self, Remark, import_with_roles},
    judge, outside, registers, sequential, strongest, transactions,
};
use sibcheck_reports::{Found, Judgement, ReportContent, Source, Verified};

use crate::corpus::claim_of;

use crate::settings::Claimed;

pub(super) use arguments::Arguments;
use arguments::{Deleted, YesOrNo};
use input::Input;
use models::{Choice, ModelReading};

use super::{
    Exit, Failure, output,
    run_folder::{RunFolder, text_beside},
};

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
        exit = exit.and(exit_for(&verified.judgement));
        match verified.judgement {
            Ok(judgement) => {
                if let Some(fault) = judgement.source.and_then(|source| source.fault) {
                    let name = outside::path(file);
                    output::complain(&format!("{name}: {fault}; what came before was checked"));
                }
                // Freeing millions of operations takes a tenth of the time, and nobody has to wait for it.
                let _ = thread::Builder::new().spawn(move || drop(judgement.found));
            }
            Err(failure) => output::complain(&failure.message),
        }
    }
    reporter.end()?;
    Ok(exit)
}

/// The exit code for one file.
fn exit_for(result: &Result<Judgement, Failure>) -> Exit {
    let judgement = match result {
        Ok(judgement) => judgement,
        Err(failure) => return failure.exit,
    };
    let exit = Exit::from(judgement.found.outcome());
    match &judgement.source {
        Some(source) if source.fault.is_some() => exit.and(Exit::Usage),
        _ => exit,
    }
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
    let input = Input::new(file)?;
    let reading = assumptions::settle(arguments, &input)?;
    remarks.extend_from_slice(&reading.remarks);
    if arguments.explain && reading.model.is_none() {
        remarks.extend(explain::explain(arguments, &input, &reading));
    }
    Ok(reading.judgement)
}

/// The verdict on a file under one set of options.
struct Reading {
    judgement: Judgement,
    remarks: Vec<Remark>,
    /// What a built-in model has left open.
    model: Option<ModelReading>,
    /// The assumed initial value and then other possible ones, as JSON.
    initials: Vec<String>,
    /// The file with all its fields, once [`Reading::all_fields`] has read it again.
    verbatim: OnceCell<Option<sequential::History>>,
}

impl Reading {
    const fn new(judgement: Judgement, remarks: Vec<Remark>) -> Self {
        Self {
            judgement,
            remarks,
            model: None,
            initials: Vec::new(),
            verbatim: OnceCell::new(),
        }
    }

    /// A foreign history with all its fields, unless the user's own model has read them.
    fn all_fields(&self, arguments: &Arguments, input: &Input) -> Option<&sequential::History> {
        if let Some(judged) = self.judged()?.of::<sequential::Exchange>() {
            return self.model.is_some().then_some(&*judged.history);
        }
        self.judgement.source.as_ref()?;
        let read = || Some(models::verbatim(arguments, input).ok()?.history);
        self.verbatim.get_or_init(read).as_ref()
    }

    fn of(arguments: &Arguments, input: &Input) -> Result<Self, Failure> {
        if let Some(model) = &arguments.model {
            return models::check(arguments, input, model);
        }
        let (text, is_foreign) = input.open()?;
        if !is_foreign && arguments.fields.is_empty() {
            let judgement = verify_own(arguments, text, &input.name)?;
            return Ok(Self::new(judgement, Vec::new()));
        }
        let mut choices = import::Choices::default();
        [choices.expects_absent, choices.revisions] =
            [arguments.expects_absent, arguments.revisions]
                .map(|given| given.map(|given| matches!(given, YesOrNo::Yes)));
        let imported = import_with_roles(
            text,
            &input.name,
            &arguments.known(),
            choices,
            &arguments.roles(),
        );
        let is_understood = imported.as_ref().is_ok_and(|(import, remarks)| {
            import.fault.is_none() && !unused_fields(remarks).into_iter().any(may_be_version)
        });
        if (!is_understood || arguments.needs_model()) && arguments.allows_detection() {
            match models::check_detected(arguments, input) {
                Some(Ok(reading)) => return Ok(reading),
                Some(Err(failure)) if imported.is_err() || arguments.needs_model() => {
                    return Err(failure);
                }
                _ => {}
            }
        }
        if arguments.needs_model() && imported.is_ok() {
            return Err(
                input.refuse("these fields and conventions are for a built-in model; add --model (there, --convention preloaded replaces --initial)")
            );
        }
        let (
            import::Imported {
                format,
                history,
                fault,
                notes,
            },
            mut remarks,
        ) = imported.map_err(|error| input.not_imported(&error))?;
        remarks.extend(unused_options(arguments, &history));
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
            initials,
            ..Self::new(judgement, remarks)
        })
    }
}

/// The remarks on flags that need registers.
fn unused_options(arguments: &Arguments, history: &AnyHistory) -> Vec<Remark> {
    if matches!(history, AnyHistory::Registers(_)) {
        return Vec::new();
    }
    let flags = [
        ("--preloaded", arguments.preloaded),
        ("--absent", arguments.absent.is_some()),
    ];
    let given = flags.into_iter().filter(|(_, is_given)| *is_given);
    let remark = |(flag, _)| {
        Remark::new(
            "unused_option",
            "ignored",
            format!("{flag} applies only to registers"),
        )
    };
    given.map(remark).collect()
}

/// The names of the fields that a reading has not used.
fn unused_fields(remarks: &[Remark]) -> Vec<&str> {
    let names = remarks.iter().flat_map(|remark| &remark.unused);
    names.map(String::as_str).collect()
}

/// Whether the name of a field suggests a version or a condition.
fn may_be_version(name: &str) -> bool {
    let name = name.to_lowercase();
    [
        "version",
        "revision",
        "match",
        "expected",
        "etag",
        "condition",
    ]
    .iter()
    .any(|word| name.contains(word))
        || name.starts_with("if")
        || name == "nx"
}

/// Judges a file in sibcheck's own format.
fn verify_own(
    arguments: &Arguments,
    input: impl BufRead,
    name: &str,
) -> Result<Judgement, Failure> {
    for (given, what, flag) in [
        (
            arguments.declares_initial(),
            "the initial value of its registers",
            if arguments.preloaded {
                "--preloaded"
            } else {
                "--initial"
            },
        ),
        (
            arguments.absent.is_some(),
            "which value is absent",
            "--absent",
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
        let model = match object {
            _ if claim != Claim::Linearizable => "",
            calls::Model::GCounter | calls::Model::PnCounter => ", or give --model counter",
            calls::Model::GSet => ", or give --model set",
            _ => "",
        };
        return Err(format!(
            "{claim} does not apply to {object}, whose claims are {}; correct --claim{model}",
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
