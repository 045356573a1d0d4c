//! For each question, the answers that could reverse the verdict on a file. There are none unless the file triggers it.

use serde_json::Value as Json;
use sibcheck_checkers::registers::history::Action;

use crate::{
    import::{
        OtherRoles, Remark, Role,
        mapping::hints::{Hint, last_name},
        objects::absent::possible_absent,
    },
    models::{BuiltIn, Convention, role_of_name},
    verify::{
        answers::{Alternatives, Flag},
        reading::Reading,
    },
};

/// The two answers to a question of yes or no, if it arises.
fn yes_or_no(arises: bool, flag: fn(bool) -> Flag, assumed: bool) -> Vec<Alternatives> {
    Vec::from_iter(arises.then(|| Alternatives::new(flag(assumed), flag(!assumed))))
}

/// Those of some other roles that could reverse the verdict.
fn role_alternatives<'r>(
    reading: &Reading<'_>,
    all: impl Iterator<Item = &'r OtherRoles>,
) -> Vec<Alternatives> {
    let open = all.filter(|roles| reading.is_violated() || roles.is_stricter);
    open.map(Alternatives::from).collect()
}

pub(super) fn text_cells(reading: &Reading<'_>) -> Vec<Alternatives> {
    let arises = reading.remark(Remark::NUMBER_CELLS).is_some();
    yes_or_no(arises, Flag::TextCells, false)
}

pub(super) fn initial_value(reading: &Reading<'_>) -> Vec<Alternatives> {
    let is_open = reading.is_violated() && !reading.options.declares_initial();
    if !is_open {
        return Vec::new();
    }
    let Some(checked) = reading.checked() else {
        return Vec::new();
    };
    if let Some(remark) = reading.remark(Remark::ASSUMED_INITIAL)
        && let [assumed, others @ ..] = &remark.values[..]
    {
        let others = others.iter().cloned().map(Flag::Initial);
        let others = others.chain((checked.metadata().keys.len() > 1).then_some(Flag::Preloaded));
        return others
            .map(|other| Alternatives::new(Flag::Initial(assumed.clone()), other))
            .collect();
    }
    // Transactions have no early reads to go by.
    let has_garbage = checked
        .violations()
        .iter()
        .any(|each| each.anomaly.name == "garbage-read");
    Vec::from_iter(
        has_garbage.then(|| Alternatives::new(Flag::Initial(Json::Null), Flag::Initial(0.into()))),
    )
}

pub(super) fn absent_value(reading: &Reading<'_>) -> Vec<Alternatives> {
    let is_open = reading.is_violated() && reading.options.absent.is_none();
    let registers = match reading.checked() {
        Some(checked) if is_open => checked.of::<Action>(),
        _ => None,
    };
    let value = registers.and_then(|registers| possible_absent(&registers.history));
    Vec::from_iter(
        value.map(|value| Alternatives::new(Flag::Absent(Json::Null), Flag::Absent(value.clone()))),
    )
}

pub(super) fn pairs(reading: &Reading<'_>) -> Vec<Alternatives> {
    let has_pairs = matches!(&reading.model, Some((_, result)) if result.has_pairs);
    yes_or_no(
        has_pairs && reading.options.import.keyed.is_none(),
        Flag::Keyed,
        false,
    )
}

pub(super) fn tombstones(reading: &Reading<'_>) -> Vec<Alternatives> {
    let arises = reading.is_valid() && reading.remark(Remark::DROPPED_TOMBSTONES).is_some();
    yes_or_no(arises, Flag::ShowsTombstones, false)
}

pub(super) fn revisions(reading: &Reading<'_>) -> Vec<Alternatives> {
    let arises = reading.is_violated() && reading.remark(Remark::SHARED_CONTEXTS).is_some();
    yes_or_no(arises, Flag::Revisions, false)
}

pub(super) fn empty_expected(reading: &Reading<'_>) -> Vec<Alternatives> {
    let arises = reading.is_violated() && reading.remark(Remark::EXPECTS_ABSENT).is_some();
    yes_or_no(arises, Flag::ExpectsAbsent, true)
}

/// Each word by itself, and all unknown results together: a store may have several words for a rejection.
pub(super) fn unknown_words(reading: &Reading<'_>) -> Vec<Alternatives> {
    // An error that says more can only add a violation. A filter gives such an error a status.
    let wants_errors = !reading.is_violated() && reading.options.filter.is_none();
    let remarks = reading.remarks();
    let remarks = remarks.filter(|remark| wants_errors || remark.kind == Remark::UNKNOWN_RESULT);
    let mut all = role_alternatives(
        reading,
        remarks.filter_map(|remark| remark.other_roles.as_ref()),
    );
    if reading.is_violated() && all.len() > 1 {
        all.push(Alternatives {
            assumed: all.iter().flat_map(|each| each.assumed.clone()).collect(),
            other: all.iter().flat_map(|each| each.other.clone()).collect(),
        });
    }
    all
}

pub(super) fn rejected_swaps(reading: &Reading<'_>) -> Vec<Alternatives> {
    let arises = reading.is_valid()
        && reading.model.is_none()
        && reading.remark(Remark::FAILURES_SAY_NOTHING).is_some();
    let rules = reading
        .options
        .outcomes()
        .filter(|rule| arises && rule.is_rejection());
    rules
        .map(|rule| {
            Alternatives::new(
                Flag::Outcome(rule.as_failure()),
                Flag::Outcome(rule.as_mismatch()),
            )
        })
        .collect()
}

pub(super) fn conventions(reading: &Reading<'_>) -> Vec<Alternatives> {
    use Convention::{
        DeletesReportExistence, FailsOnlyIfHeld, Reentrant, Renewable, ReturnsOldValue, Usual,
        ZeroIsFalse,
    };
    let Some((model, result)) = &reading.model else {
        return Vec::new();
    };
    let is_given = |convention| reading.options.conventions.contains(&convention);
    // `--model mutex` says that the holder may not acquire again, unless a convention allows that.
    let may_reenter = reading.options.model.is_none() || is_given(Reentrant) || is_given(Renewable);
    // A convention that only adds a demand explains no violation.
    let may_reverse = |convention: &&Convention| match convention {
        FailsOnlyIfHeld => false,
        DeletesReportExistence => !reading.is_violated() || is_given(ReturnsOldValue),
        ZeroIsFalse if *model == BuiltIn::Set => !reading.is_violated(),
        Convention::InvertsIfAbsent
            if reading
                .hints
                .iter()
                .any(|(_, hint)| hint == Hint::Role(Role::IfAbsent)) =>
        {
            false
        }
        Reentrant | Renewable => reading.is_violated() && may_reenter,
        _ => reading.is_violated(),
    };
    let open = result.conventions.iter().filter(may_reverse);
    let mut others: Vec<_> = open.copied().map(Flag::Convention).collect();
    // Ignoring the results of one function is better advice than ignoring all.
    if reading.is_violated() && result.conventions.contains(&Convention::ReturnsNoValue) {
        others.splice(0..0, result.ignored_sizes.clone().map(Flag::Field));
    }
    others
        .into_iter()
        .map(|other| Alternatives::new(Flag::Convention(Usual), other))
        .collect()
}

pub(super) fn two_meanings(reading: &Reading<'_>) -> Vec<Alternatives> {
    let Some((_, result)) = &reading.model else {
        return Vec::new();
    };
    let mut all = role_alternatives(reading, result.other_roles.iter());
    if let Some(hash) = result.possible_hash.clone()
        && reading.is_violated()
    {
        all.push(Alternatives::new(
            Flag::Convention(Convention::EtagsIncrease),
            Flag::Field(hash),
        ));
    }
    all
}

/// The choice between the object of a file and a model, which then reads values and initial values as the object has.
fn object_or_model(reading: &Reading<'_>, model: BuiltIn) -> Alternatives {
    let mut answers = Alternatives::new(Flag::Object(reading.object()), Flag::Model(model));
    let has_pairs = reading.remark(Remark::KEYED).is_some();
    if has_pairs && reading.options.import.keyed.is_none() {
        answers.other.push(Flag::Keyed(true));
    }
    if model == BuiltIn::Revisioned && reading.options.declares_initial() {
        answers.other.push(Flag::Convention(Convention::Preloaded));
    }
    answers
}

pub(super) fn other_model(reading: &Reading<'_>) -> Vec<Alternatives> {
    use BuiltIn::{Counter, FencedMutex, Mutex, OwnedMutex, Revisioned, Versioned};
    if reading.options.model.is_some() || reading.options.import.object.is_some() {
        return Vec::new();
    }
    let between = |model, other| Alternatives::new(Flag::Model(model), Flag::Model(other));
    let versions = reading.named(Hint::Role(Role::Version));
    let has_versions = versions
        .iter()
        .any(|path| role_of_name(&last_name(path)).is_some());
    // Versions explain a violation only if a compare-and-set may expect one.
    let has_swaps = || {
        let registers = reading.checked().and_then(|checked| checked.of::<Action>());
        let mut operations = registers
            .iter()
            .flat_map(|checked| &checked.history.operations);
        operations.any(|each| matches!(each.action, Action::CompareAndSet { .. }))
    };
    match &reading.model {
        Some((Mutex, _)) if !reading.is_violated() => {
            vec![between(Mutex, OwnedMutex), between(Mutex, FencedMutex)]
        }
        Some((Versioned, result)) if reading.is_violated() && result.bare_condition.is_some() => {
            let mut answers = between(Versioned, Revisioned);
            answers
                .other
                .extend(result.bare_condition.clone().map(Flag::Field));
            vec![answers]
        }
        None if !reading.is_violated() && reading.unused().contains(&Remark::SUMS) => {
            vec![object_or_model(reading, Counter)]
        }
        None if reading.is_detected_register()
            && has_versions
            && (!reading.is_violated() || has_swaps()) =>
        {
            vec![object_or_model(reading, Revisioned)]
        }
        _ => Vec::new(),
    }
}

pub(super) fn named_fields(reading: &Reading<'_>) -> Vec<Alternatives> {
    use Role::{Condition, Context, Force, IfAbsent, IfPresent, Key, Token, Version};
    let named = |role| reading.named(Hint::Role(role));
    let answers = |role| {
        named(role)
            .into_iter()
            .map(move |path| Alternatives::of_field(role, path))
    };
    let model = reading.model.as_ref().map(|(model, _)| *model);
    let is_lock = model.is_some_and(BuiltIn::is_lock);
    let has_versions = matches!(
        model,
        Some(BuiltIn::Versioned | BuiltIn::Revisioned | BuiltIn::Stream)
    );
    let has_one_key = reading
        .checked()
        .is_some_and(|checked| checked.metadata().keys.len() == 1);

    let mut all = Vec::new();
    // Only a lock can hide a violation by mixing up its keys.
    if has_one_key && (reading.is_violated() || is_lock) {
        all.extend(answers(Key));
    }
    if reading.object() == "siblings" {
        all.extend(answers(Context));
    }
    if is_lock && reading.is_valid() {
        all.extend(answers(Token));
    }
    if has_versions && reading.is_violated() {
        all.extend([Version, Force].into_iter().flat_map(answers));
    }
    if has_versions || reading.is_detected_register() && reading.is_valid() {
        let mut conditions: Vec<_> = answers(Condition).collect();
        for condition in &mut conditions {
            // A condition names a version, so the two are one answer.
            condition.other.extend(
                named(Version)
                    .first()
                    .map(|path| Flag::field(Version, path)),
            );
        }
        conditions.extend([IfAbsent, IfPresent].into_iter().flat_map(answers));
        if model.is_none() {
            for condition in &mut conditions {
                condition
                    .other
                    .splice(0..0, object_or_model(reading, BuiltIn::Revisioned).other);
            }
        }
        all.extend(conditions);
    }
    all
}
