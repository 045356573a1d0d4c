//! The one place where assumptions about a file are tested: one that decides between valid and violated gives unknown.

use std::{cmp::Reverse, fmt};

use sibcheck_checkers::{
    AnyJudged, Outcome,
    import::{FieldRole, Note, OutcomeWord, Remark, possible_rejections, reads_wrap_values},
    judged::Conditional,
    models::{BuiltIn, Convention},
    outside::Outside,
    sequential::{Exchange, History},
};
use sibcheck_reports::Found;

use super::{
    Arguments, Choice, Deleted, ModelReading, Reading, YesOrNo, input::Input, models, unused_fields,
};
use crate::cli::{Exit, Failure};

/// The most alternatives of a model whose combinations are tried.
const MAX_COMBINED: usize = 4;

/// A flag that settles something.
#[derive(Clone)]
enum Flag {
    ExpectsAbsent(bool),
    Revisions(bool),
    ShowsTombstones(bool),
    Keyed(bool),
    Initial(String),
    Preloaded,
    Object(&'static str),
    Model(BuiltIn),
    Convention(Convention),
    Field(FieldRole),
    Outcome(OutcomeWord),
}

impl fmt::Display for Flag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = |yes: &bool| if *yes { "yes" } else { "no" };
        match self {
            Self::ExpectsAbsent(yes) => write!(f, "--expects-absent {}", word(yes)),
            Self::Revisions(yes) => write!(f, "--revisions {}", word(yes)),
            Self::ShowsTombstones(yes) => {
                write!(f, "--tombstones {}", if *yes { "shown" } else { "hidden" })
            }
            Self::Keyed(yes) => write!(f, "--keyed {}", word(yes)),
            Self::Initial(value) => write!(f, "--initial {}", Outside(shell_words::quote(value))),
            Self::Preloaded => f.write_str("--preloaded"),
            Self::Object(name) => write!(f, "--object {name}"),
            Self::Model(model) => write!(f, "--model {model}"),
            Self::Convention(convention) => write!(f, "--convention {convention}"),
            Self::Outcome(word) => write!(
                f,
                "--outcome {}",
                Outside(shell_words::quote(&word.to_string()))
            ),
            Self::Field(field) => {
                let text = field.to_string();
                let (role, path) = text.split_once('=').unwrap_or_default();
                write!(f, "--field {role}={}", Outside(shell_words::quote(path)))
            }
        }
    }
}

impl Arguments {
    fn with(&self, flags: &[Flag]) -> Self {
        let mut all = self.clone();
        let word = |yes| Some(if yes { YesOrNo::Yes } else { YesOrNo::No });
        for flag in flags.iter().cloned() {
            match flag {
                Flag::ExpectsAbsent(yes) => all.expects_absent = word(yes),
                Flag::Revisions(yes) => all.revisions = word(yes),
                Flag::ShowsTombstones(yes) => {
                    all.tombstones = Some(if yes { Deleted::Shown } else { Deleted::Hidden });
                }
                Flag::Keyed(yes) => all.keyed = word(yes),
                Flag::Initial(value) => all.initial = Some(value),
                Flag::Preloaded => all.preloaded = true,
                Flag::Object(name) => all.object = name.parse().ok(),
                Flag::Model(model) => all.model = Some(Choice::BuiltIn(model)),
                Flag::Convention(convention) => all.conventions.push(convention),
                Flag::Field(field) => all.fields.push(field),
                Flag::Outcome(word) => all.outcomes.push(word),
            }
        }
        all
    }
}

/// Another reading that a file allows.
#[derive(Clone, Default)]
struct Alternative {
    /// The flags that confirm the assumption.
    assumed: Vec<Flag>,
    /// Those that replace it.
    other: Vec<Flag>,
}

impl Alternative {
    fn new(assumed: Flag, other: Flag) -> Self {
        Self {
            assumed: vec![assumed],
            other: vec![other],
        }
    }

    /// Both alternatives at once.
    fn and(&self, next: &Self) -> Self {
        Self {
            assumed: [&self.assumed[..], &next.assumed].concat(),
            other: [&self.other[..], &next.other].concat(),
        }
    }
}

/// Flags as they are typed. Of several models, the last counts.
fn typed(flags: &[Flag]) -> String {
    let is_model = |flag: &&Flag| matches!(flag, Flag::Model(_));
    let flags = flags
        .iter()
        .rfind(is_model)
        .into_iter()
        .chain(flags.iter().filter(|flag| !is_model(flag)));
    let mut words: Vec<_> = flags.map(Flag::to_string).collect();
    words.dedup();
    words.join(" ")
}

/// The alternatives that could reverse the verdict of a built-in model.
fn of_model(arguments: &Arguments, reading: &ModelReading, is_violated: bool) -> Vec<Alternative> {
    let model = reading.model;
    let is_guess = arguments.model.is_none();
    let fields = |fields: &[FieldRole]| fields.iter().cloned().map(Flag::Field).collect();
    let mut all = Vec::new();
    // `--model mutex` says that the lock is not reentrant.
    let conventions = reading
        .conventions
        .iter()
        .filter(|convention| is_violated && (is_guess || **convention != Convention::Reentrant));
    all.extend(conventions.map(|convention| {
        Alternative::new(
            Flag::Convention(Convention::Usual),
            Flag::Convention(*convention),
        )
    }));
    let roles = reading
        .other_roles
        .iter()
        .filter(|roles| is_violated || roles.is_stricter);
    all.extend(roles.map(|roles| Alternative {
        assumed: fields(&roles.assumed),
        other: fields(&roles.other),
    }));
    if reading.has_pairs && arguments.keyed.is_none() {
        all.push(Alternative::new(Flag::Keyed(false), Flag::Keyed(true)));
    }
    let other_model = |other| Alternative::new(Flag::Model(model), Flag::Model(other));
    match model {
        BuiltIn::Mutex if is_guess && !is_violated => {
            all.extend([BuiltIn::OwnedMutex, BuiltIn::FencedMutex].map(other_model));
        }
        BuiltIn::Versioned
            if is_guess
                && is_violated
                && let Some(condition) = &reading.bare_condition =>
        {
            let mut revisioned = other_model(BuiltIn::Revisioned);
            revisioned.other.push(Flag::Field(condition.clone()));
            all.push(revisioned);
        }
        _ => {}
    }
    let mut combined = vec![if is_guess {
        other_model(model)
    } else {
        Alternative::default()
    }];
    for (at, next) in all.iter().enumerate() {
        let earlier = if is_violated && at < MAX_COMBINED {
            &combined[..]
        } else {
            &combined[..1]
        };
        let longer: Vec<_> = earlier.iter().map(|earlier| earlier.and(next)).collect();
        combined.extend(longer);
    }
    combined.remove(0);
    combined.sort_by_key(|alternative| alternative.other.len());
    combined
}

/// The alternatives that could reverse the verdict on another object.
fn of_object(arguments: &Arguments, reading: &Reading, judged: &dyn AnyJudged) -> Vec<Alternative> {
    let mut all = Vec::new();
    let mut add = |assumed, other| all.push(Alternative::new(assumed, other));
    let is_violated = judged.outcome() == Outcome::Violated;
    if is_violated && reading.has(Remark::EXPECTS_ABSENT) {
        add(Flag::ExpectsAbsent(true), Flag::ExpectsAbsent(false));
    }
    if is_violated && reading.has(Remark::SHARED_CONTEXTS) {
        add(Flag::Revisions(false), Flag::Revisions(true));
    }
    if judged.outcome() == Outcome::Valid && reading.has(Remark::DROPPED_TOMBSTONES) {
        add(Flag::ShowsTombstones(false), Flag::ShowsTombstones(true));
    }
    if is_violated
        && !arguments.preloaded
        && let [assumed, others @ ..] = &reading.initials[..]
    {
        let others = others.iter().cloned().map(Flag::Initial);
        for other in others.chain((judged.keys().len() > 1).then_some(Flag::Preloaded)) {
            add(Flag::Initial(assumed.clone()), other);
        }
    } else if arguments.initial.is_none()
        && judged
            .violations()
            .iter()
            .any(|violation| violation.anomaly.name == "garbage-read")
    {
        add(
            Flag::Initial("null".to_owned()),
            Flag::Initial("0".to_owned()),
        );
    }
    all
}

/// The roles that the names of unused fields suggest. Another key could hide a violation only of a lock.
fn of_names(reading: &Reading) -> impl Iterator<Item = Alternative> {
    let is_violated = reading.outcome() == Outcome::Violated;
    let is_lock = reading.model.as_ref().is_some_and(|reading| {
        matches!(
            reading.model,
            BuiltIn::Mutex | BuiltIn::OwnedMutex | BuiltIn::FencedMutex
        )
    });
    let has_one_key = reading.judged().is_some_and(|judged| {
        judged.keys().len() == 1 && (judged.object() == "register" || reading.model.is_some())
    });
    unused_fields(&reading.remarks)
        .into_iter()
        .filter_map(move |path| {
            let role = match &*path.rsplit('.').next()?.to_lowercase() {
                "name" | "lock" | "resource" | "path" | "_id" | "pk"
                    if is_lock || is_violated && has_one_key =>
                {
                    "key"
                }
                "code" | "status_code" | "statuscode" | "http_status" if is_violated => "status",
                "fromrevision" | "from_revision" | "fromversion" | "from_version"
                    if is_violated && reading.model.is_some() =>
                {
                    "from"
                }
                "applied" | "[applied]" | "matchedcount" | "rowcount" | "rows_affected"
                    if is_violated =>
                {
                    "accepted"
                }
                _ => return None,
            };
            let flags = |role| {
                let model = reading
                    .model
                    .as_ref()
                    .map(|reading| Flag::Model(reading.model));
                model
                    .into_iter()
                    .chain(format!("{role}={path}").parse().map(Flag::Field))
                    .collect()
            };
            Some(Alternative {
                assumed: flags("ignore"),
                other: flags(role),
            })
        })
}

/// Examines all fields of a history, if a built-in model has read it or it is of registers.
fn examine<T>(
    arguments: &Arguments,
    input: &Input,
    reading: &Reading,
    find: impl Fn(&History) -> T,
) -> Option<T> {
    let judged = reading.judged()?;
    match judged.of::<Exchange>() {
        Some(judged) => reading.model.is_some().then(|| find(&judged.history)),
        None if judged.object() == "register" && reading.judgement.source.is_some() => {
            Some(find(&models::import(arguments, input).ok()?.history))
        }
        None => None,
    }
}

/// The words and flags that may mean a rejection, if there is a violation.
fn of_words(arguments: &Arguments, input: &Input, reading: &Reading) -> Vec<Alternative> {
    let unused = unused_fields(&reading.remarks);
    if reading.outcome() != Outcome::Violated || unused.is_empty() && reading.model.is_none() {
        return Vec::new();
    }
    let find = |history: &History| possible_rejections(history, &unused, &arguments.outcomes);
    let ways = examine(arguments, input, reading, find).unwrap_or_default();
    let alternative = |words: Vec<OutcomeWord>| Alternative {
        assumed: words
            .iter()
            .map(OutcomeWord::as_success)
            .map(Flag::Outcome)
            .collect(),
        other: words.into_iter().map(Flag::Outcome).collect(),
    };
    ways.into_iter().map(alternative).collect()
}

/// The reading under other flags, if the file allows it.
fn attempt(arguments: &Arguments, input: &Input) -> Result<Option<Reading>, Failure> {
    match Reading::of(arguments, input) {
        Err(failure) if failure.exit == Exit::Machine => Err(failure),
        result => Ok(result.ok()),
    }
}

/// An alternative that reverses a verdict, and the violation under one of the two readings. If a model is violated under
/// all, the reading becomes that which explains the most operations.
fn reversal(
    arguments: &Arguments,
    input: &Input,
    reading: &mut Reading,
) -> Result<Option<(Alternative, String)>, Failure> {
    let violation = reading.headline();
    let mut alternatives = match (&reading.model, reading.judged()) {
        (Some(model), _) => of_model(arguments, model, violation.is_some()),
        (None, Some(judged)) => of_object(arguments, reading, judged),
        (None, None) => Vec::new(),
    };
    alternatives.extend(of_names(reading));
    alternatives.extend(of_words(arguments, input, reading));
    let mut best: Option<Reading> = None;
    for alternative in alternatives {
        let Some(mut changed) = attempt(&arguments.with(&alternative.other), input)? else {
            continue;
        };
        if let Some(violation) = violation.clone().xor(changed.headline()) {
            return Ok(Some((alternative, violation)));
        }
        if changed.progress() > best.as_ref().unwrap_or(reading).progress() {
            let text = format!(
                "{}; the other readings are violated sooner",
                typed(&alternative.other)
            );
            changed
                .remarks
                .push(Remark::new("assumed_reading", "assumed", text));
            best = Some(changed);
        }
    }
    if let Some(best) = best {
        *reading = best;
    }
    Ok(None)
}

/// A model that finds a violation in the fields that a register or a counter has not used, and that violation.
fn stricter_model(
    arguments: &Arguments,
    input: &Input,
    reading: &Reading,
) -> Result<Option<(Alternative, String)>, Failure> {
    let unused = unused_fields(&reading.remarks);
    let (Some(judged), Some(source)) = (reading.judged(), &reading.judgement.source) else {
        return Ok(None);
    };
    let model = match judged.object() {
        _ if !arguments.allows_detection() || reading.headline().is_some() => return Ok(None),
        "register" if !unused.is_empty() => BuiltIn::Revisioned,
        _ if unused.contains(&Remark::SUMS) => BuiltIn::Counter,
        _ => return Ok(None),
    };
    let mut alternative = Alternative::new(Flag::Object(judged.object()), Flag::Model(model));
    alternative.other.extend(
        (arguments.keyed.is_none() && source.notes.contains(&Note::Keyed))
            .then_some(Flag::Keyed(true)),
    );
    if model == BuiltIn::Revisioned {
        // Without these fields the model has to agree, or it has misread something else.
        let ignored: Vec<_> = unused
            .iter()
            .filter_map(|name| format!("ignore={name}").parse().ok())
            .map(Flag::Field)
            .collect();
        if attempt(&arguments.with(&alternative.other).with(&ignored), input)?
            .is_none_or(|plain| plain.outcome() != Outcome::Valid)
        {
            return Ok(None);
        }
    }
    // A convention may remove a violation, and a further field then show another.
    for _ in 0..2 {
        let arguments = arguments.with(&alternative.other);
        let Some(mut stricter) = attempt(&arguments, input)? else {
            break;
        };
        let violation = stricter.headline();
        let Some((further, found)) = reversal(&arguments, input, &mut stricter)? else {
            return Ok(violation.map(|violation| (alternative, violation)));
        };
        alternative.other.extend(further.other);
        if violation.is_none() {
            return Ok(Some((alternative, found)));
        }
    }
    Ok(None)
}

/// Whether the name of a field says that it is a condition.
fn is_condition(name: &str) -> bool {
    let name = name.to_lowercase();
    name.starts_with("if") && name.contains("match")
        || name.starts_with("expected") && name.contains("sion")
        || name.contains("condition")
        || name == "overwrite"
}

/// Why a violation may only show that the values of reads were not found.
fn unread_values(
    arguments: &Arguments,
    input: &Input,
    reading: &Reading,
) -> Result<Option<String>, Failure> {
    let Some(judged) = reading
        .judged()
        .filter(|judged| judged.outcome() == Outcome::Violated)
    else {
        return Ok(None);
    };
    let has_garbage = judged
        .violations()
        .iter()
        .any(|violation| violation.explanation().kind.name == "Garbage read");
    if (reading.model.is_some() || has_garbage)
        && examine(arguments, input, reading, reads_wrap_values) == Some(true)
    {
        return Ok(Some("reads return what was written within other fields; name it, as in --field value=records.*.body".to_owned()));
    }
    let unused = unused_fields(&reading.remarks)
        .into_iter()
        .filter(|_| reading.has(Remark::NO_READ_VALUES));
    for flag in unused.flat_map(|name| format!("output={name}").parse().map(Flag::Field)) {
        let changed = attempt(&arguments.with(std::slice::from_ref(&flag)), input)?;
        if changed.is_some_and(|changed| changed.outcome() == Outcome::Valid) {
            return Ok(Some(format!(
                "no read has a value, but the history is valid with {flag}; give that option, or the role ignore"
            )));
        }
    }
    Ok(None)
}

/// Why a verdict cannot stand, if it cannot.
fn doubt(
    arguments: &Arguments,
    input: &Input,
    reading: &mut Reading,
) -> Result<Option<String>, Failure> {
    if let Some(why) = unread_values(arguments, input, reading)? {
        return Ok(Some(why));
    }
    let reversed = match reversal(arguments, input, reading)? {
        None => stricter_model(arguments, input, reading)?,
        found => found,
    };
    if let Some((Alternative { assumed, other }, violation)) = reversed {
        let [violated, valid] = if reading.headline().is_some() {
            [assumed, other]
        } else {
            [other, assumed]
        }
        .map(|flags| typed(&flags));
        return Ok(Some(format!(
            "violated with {violated} ({violation}), but not with {valid}; give one of the two"
        )));
    }
    let is_register = arguments.object.is_none()
        && reading
            .judged()
            .is_some_and(|judged| judged.object() == "register");
    let has_versions = reading.model.as_ref().is_some_and(|reading| {
        matches!(
            reading.model,
            BuiltIn::Versioned | BuiltIn::Revisioned | BuiltIn::Stream
        )
    });
    if reading.outcome() == Outcome::Valid && is_register && reading.has(Remark::IGNORED_CONDITIONS)
    {
        return Ok(Some("the conditions of puts were not checked; give --model revisioned for that, or --object register to ignore them".to_owned()));
    } else if reading.outcome() == Outcome::Valid
        && (is_register || has_versions)
        && let Some(name) = unused_fields(&reading.remarks)
            .into_iter()
            .find(|name| is_condition(name))
    {
        let name = shell_words::quote(name);
        return Ok(Some(format!(
            "{name} may be a condition, and was not checked; name the expected version with --field condition=PATH and the returned one with --field version=PATH, or give --field if-absent={name}, or --field ignore={name}"
        )));
    }
    if reading.outcome() == Outcome::Unknown
        && arguments.allows_detection()
        && unused_fields(&reading.remarks).contains(&Remark::SUMS)
    {
        return Ok(Some("the results of additions were not checked; give --model counter if the counter is linearizable".to_owned()));
    }
    let (Some(detected), None, Some(violation)) =
        (&reading.model, &arguments.model, reading.headline())
    else {
        return Ok(None);
    };
    // An ignored field may name a lock, or its lease.
    let why = reading
        .has(Remark::UNUSED_FIELDS)
        .then_some("ignores the fields below")
        .or(detected.fails_at_once.then_some("starts empty"));
    Ok(why.map(|why| format!("violated with --model {} ({violation}), which {why}; give that option, --field, or a model of your own", detected.model)))
}

impl Reading {
    fn judged(&self) -> Option<&dyn AnyJudged> {
        match &self.judgement.found {
            Found::Judged(judged) => Some(&**judged),
            _ => None,
        }
    }

    fn outcome(&self) -> Outcome {
        self.judgement.found.outcome()
    }

    /// How far a model has come: the fewer keys are violated and the longer their orders, the further.
    fn progress(&self) -> Option<(Reverse<usize>, usize)> {
        let violations = &self.judged()?.of::<Exchange>()?.verdict.violations;
        Some((
            Reverse(violations.len()),
            violations
                .iter()
                .map(|violation| violation.finding.length)
                .sum(),
        ))
    }

    /// Its main violation.
    fn headline(&self) -> Option<String> {
        let judged = self.judged()?;
        let sentence = judged
            .violations()
            .get(judged.lead())?
            .explanation()
            .to_string();
        Some(sentence.trim_end_matches('.').to_owned())
    }

    fn has(&self, kind: &str) -> bool {
        self.remarks.iter().any(|remark| remark.kind == kind)
    }
}

/// Judges a file, and again under each alternative.
pub(super) fn settle(arguments: &Arguments, input: &Input) -> Result<Reading, Failure> {
    let mut reading = Reading::of(arguments, input)?;
    if let Some(why) = doubt(arguments, input, &mut reading)?
        && let Found::Judged(judged) = reading.judgement.found
    {
        reading.judgement.found = Found::Judged(Box::new(Conditional::new(judged, why)));
    } else if arguments.strongest
        && !reading.remarks.is_empty()
        && !matches!(reading.judgement.found, Found::Judged(_))
    {
        let usual = settle(
            &Arguments {
                strongest: false,
                ..arguments.clone()
            },
            input,
        )?;
        if matches!(&usual.judgement.found, Found::Judged(judged) if (&**judged as &dyn std::any::Any).is::<Conditional>())
        {
            return Ok(usual);
        }
    }
    Ok(reading)
}
