//! Decides who checks a file: an object, a built-in model, or the user's model.

use std::collections::BTreeSet;

use sibcheck_checkers::{AnyCheckedHistory, Claim, Outcome, format::AnyHistory, history::OpId};

use super::{
    ClaimOrLevel, Error, HistoryVerdicts, Input, Options,
    files::{self, FileContent},
    models, objects,
    reading::Reading,
};
use crate::import::{Remark, Role, mapping::hints::Hint, pipeline::ParsedFile};

impl<'a> Reading<'a> {
    /// Reads a file as the object that its functions show. A built-in model takes a file that no object understands.
    pub(super) fn of(input: &'a dyn Input, options: Options<'a>) -> Result<Self, Error> {
        if let Some(model) = options.own_model {
            return models::check_own(input, model, options);
        } else if let Some(model) = options.model {
            let file = models::import(input, &options)?;
            return models::check(input, model, options, file);
        }
        let file = match files::read_object(input, &options) {
            Ok(FileContent::Own(history)) => {
                refuse_options_of_foreign_files(&options)?;
                let found = objects::check(&options, history)?;
                return Ok(Self::new(input, options, found, None));
            }
            Ok(FileContent::Foreign(file)) => Ok(file),
            Err(error @ (Error::Layout(_) | Error::Unclear(_))) => Err(error),
            Err(error) => return Err(error),
        };
        let needs_model = file.is_err() || options.needs_model();
        let mut refusal = None;
        if options.allows_detection() && (needs_model || file.as_ref().is_ok_and(may_have_model)) {
            match models::check_detected(input, &options) {
                Some(result) if result.is_ok() || needs_model => return result,
                other => refusal = other.and_then(Result::err),
            }
        }
        let mut file = file?;
        if needs_model {
            return Err(Error::invalid(
                "these fields and conventions are for a built-in model; add --model NAME, and replace any --initial by --convention preloaded",
            ));
        }
        if let Some(error) = refusal
            && file
                .hints
                .iter()
                .any(|(_, hint)| matches!(hint, Hint::Role(role) if role.is_condition()))
        {
            let text = format!("the conditions of writes: {error}");
            file.source
                .remarks
                .push(Remark::new(Remark::IGNORED_CONDITIONS, "ignored", text));
        }
        file.source
            .remarks
            .extend(unused_options(&options, &file.history));
        let is_about_sessions = is_about_sessions(&options, &file.history);
        let mut found = objects::check(&options, file.history)?;
        if is_about_sessions && let HistoryVerdicts::OneClaim(checked) = &mut found {
            demand_sessions(&mut **checked);
        }
        Ok(Self {
            hints: file.hints,
            places: file.places,
            ..Self::new(input, options, found, Some(file.source))
        })
    }
}

/// Whether the claim adds only guarantees for sessions. Transactions can break causality without any.
fn is_about_sessions(options: &Options<'_>, history: &AnyHistory) -> bool {
    match options.claim {
        Some(ClaimOrLevel::Claim(Claim::Causal)) => matches!(history, AnyHistory::Registers(_)),
        Some(ClaimOrLevel::Claim(claim)) => {
            Claim::Session.implies(claim) && !claim.adds().is_empty()
        }
        Some(ClaimOrLevel::Level(level)) => level.adds_only_sessions(),
        None => false,
    }
}

/// Withholds a valid verdict on such a claim if no client has a second operation, since nothing could have broken it.
fn demand_sessions(checked: &mut dyn AnyCheckedHistory) {
    let mut clients = BTreeSet::new();
    let has_session = OpId::all(checked.metadata().operation_count)
        .any(|op| !clients.insert(checked.operation(op).client));
    if has_session || checked.verdict().outcome != Outcome::Valid {
        return;
    }
    let why = "no client has two operations, so there is no session to check; name the clients with --field client=PATH";
    checked.withhold(why.to_owned());
}

/// Whether an object could not read all of a file, or has left a condition unused.
fn may_have_model(file: &ParsedFile<AnyHistory>) -> bool {
    use Role::{Condition, ExpectedLength, IfAbsent, IfPresent, Version};
    let mut hints = file.hints.iter();
    file.source.error.is_some()
        || hints.any(|(path, hint)| match hint {
            // Only these versions may be conditions, as `where.revision` is.
            Hint::Role(Version) => path.contains('.') || path.eq_ignore_ascii_case("version"),
            hint => matches!(
                hint,
                Hint::Role(Condition | ExpectedLength | IfAbsent | IfPresent)
            ),
        })
}

/// Refuses the options for what a file in sibcheck's own format declares itself.
fn refuse_options_of_foreign_files(options: &Options<'_>) -> Result<(), Error> {
    let initial = "the initial value of its registers";
    let flags = [
        (options.preloaded, initial, "--preloaded"),
        (options.import.initial.is_some(), initial, "--initial"),
        (
            options.absent.is_some(),
            "which value is absent",
            "--absent",
        ),
        (options.import.object.is_some(), "its data type", "--object"),
    ];
    match flags.iter().find(|(is_given, ..)| *is_given) {
        Some((_, what, flag)) => Err(Error::invalid(format!(
            "the file already declares {what}; leave {flag} out"
        ))),
        None => Ok(()),
    }
}

/// The remarks on flags that need registers.
fn unused_options(options: &Options<'_>, history: &AnyHistory) -> Vec<Remark> {
    if matches!(history, AnyHistory::Registers(_)) {
        return Vec::new();
    }
    let flags = [
        ("--preloaded", options.preloaded),
        ("--absent", options.absent.is_some()),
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
