//! The other readings that the fields of a file allow, if a reading has not used them.

use sibcheck_checkers::{
    Outcome,
    import::{
        Doubted, FieldShape, Numbers, OtherOutcomes, OutcomeWord, Remark, Role, absence_by_value,
        doubtful_rejections, is_result_field, missing_containers, other_outcomes,
        other_read_outcomes, rejections_of_reads, swaps_return_versions, unused_paths,
    },
    models::{BuiltIn, Convention},
    sequential::History,
};

use super::{
    Arguments, Reading,
    alternatives::{Alternative, Flag},
    arguments::OUTPUT,
    input::Input,
    of_results::of_results,
    unused_fields,
};

/// Whether a model of a lock has read the file.
pub(super) fn is_lock(reading: &Reading) -> bool {
    matches!(
        reading.model.as_ref().map(|reading| reading.model),
        Some(BuiltIn::Mutex | BuiltIn::OwnedMutex | BuiltIn::FencedMutex)
    )
}

fn is_counter(reading: &Reading) -> bool {
    let model = reading.model.as_ref();
    model.is_some_and(|reading| reading.model == BuiltIn::Counter)
}

/// The roles that an unused field may have, each with whether its name suggests that.
/// Another key could hide a violation only of a lock.
fn possible_roles(reading: &Reading, path: &str, shape: FieldShape) -> Vec<(Role, bool)> {
    let mut name = path.rsplit('.').next().unwrap_or(path).to_lowercase();
    name.retain(char::is_alphanumeric);
    let is = |names: &str| names.split(' ').any(|own| own == name);
    let model = reading.model.as_ref().map(|reading| reading.model);
    let is_lock = is_lock(reading);
    let is_key =
        is("name leasename lock lockhandle lockkey lockname lockpath resource path pk row")
            || path.ends_with("_id") && is("id");
    let mut roles = Vec::new();
    if reading.outcome() == Outcome::Violated {
        let key = match reading.judged() {
            _ if !is_key && !shape.may_be_key || is_result_field(path) => None,
            Some(judged) if judged.keys().len() == 1 || is_lock && is_key => Some(Role::Key),
            Some(judged) if judged.object() != "transactions" => Some(Role::KeyPart),
            _ => None,
        };
        roles.extend(key.map(|role| (role, is_key && role == Role::Key)));
        let is_eventual_counter = reading
            .judged()
            .is_some_and(|judged| judged.object().ends_with("-counter"));
        let named = match model {
            _ if is("code statuscode httpstatus") => Some(Role::Status),
            _ if is("applied matchedcount rowcount rowsaffected") => Some(Role::Accepted),
            Some(BuiltIn::Counter) if shape.may_be_amount && !is_key => Some(Role::Amount),
            None if is_eventual_counter && shape.may_be_amount && !is_key => Some(Role::Value),
            _ => None,
        };
        roles.extend(named.map(|role| (role, true)));
        if matches!(model, Some(BuiltIn::Versioned | BuiltIn::Revisioned)) && shape.may_force {
            roles.push((Role::Force, is("force overwrite")));
        }
        let may_be_output =
            is_counter(reading) && shape.may_be_sum || model.is_none() && is_result_field(path);
        roles.extend(may_be_output.then_some((Role::Output, false)));
        if model == Some(BuiltIn::Stream) && shape.may_select {
            roles.push((Role::From, is("fromrevision fromversion")));
            roles.push((Role::Limit, false));
        }
    } else {
        let role = match model {
            _ if is_lock && is_key => Some((Role::Key, true)),
            Some(BuiltIn::Counter) => Some((Role::Output, is("new newvalue total sum"))),
            Some(BuiltIn::Stream) => Some((Role::Offset, is("entryid position"))),
            _ => None,
        };
        roles.extend(role.filter(|(_, is_suggested)| *is_suggested || shape.may_count));
        if model == Some(BuiltIn::Stream) && shape.may_be_amount {
            let is_condition =
                is("baseversion currentversion lastversion originalversion prevversion");
            roles.push((Role::Condition, is_condition));
        }
        let may_own = model == Some(BuiltIn::Mutex) && !is_key && shape.may_be_key;
        roles.extend(may_own.then(|| (Role::Owner, is("holder lockid lockowner"))));
        let is_answer = is("added changed changes inserted removed rowcount rowsaffected");
        if model == Some(BuiltIn::Set) && shape.may_answer && (is_answer || shape.answers_vary) {
            roles.push((Role::Output, is_answer));
        }
    }
    roles
}

/// The conventions under which the numbers with a role count from another base.
const fn bases(role: Role) -> &'static [Convention] {
    match role {
        Role::From => &[Convention::OffsetsFromOne],
        Role::Condition => &[Convention::VersionsFromZero, Convention::NamesNextVersion],
        _ => &[],
    }
}

/// The other roles that unused fields may have, first those that their names suggest.
fn of_names(arguments: &Arguments, reading: &Reading, history: &History) -> Vec<Alternative> {
    let mut all = Vec::new();
    let (unused, options) = (unused_fields(&reading.remarks), arguments.model_options());
    for path in &unused_paths(history, &unused, &arguments.fields) {
        let flags = |role| {
            // Naming the model of a lock would also settle who may acquire and release it.
            let model = reading
                .model
                .as_ref()
                .filter(|_| arguments.model.is_some() || !is_lock(reading));
            let model = model.map(|reading| Flag::Model(reading.model));
            model.into_iter().chain([Flag::field(role, path)]).collect()
        };
        for (role, is_suggested) in possible_roles(reading, path, FieldShape::of(history, path)) {
            let alternative = Alternative {
                assumed: flags(Role::Ignore),
                other: flags(role),
                needs_evidence: !is_suggested,
            };
            // With the wrong base, the role alone explains nothing.
            let bases = bases(role)
                .iter()
                .filter(|base| options.leaves_open(**base));
            all.push(alternative.clone());
            all.extend(bases.map(|base| {
                let mut shifted = alternative.clone();
                shifted.other.push(Flag::Convention(*base));
                // A name suggests the role, but not the base.
                shifted.needs_evidence |= role == Role::Condition;
                shifted
            }));
        }
    }
    all.sort_by_key(|alternative| alternative.needs_evidence);
    all
}

/// The reading of a violated register in which a compare-and-set expects a version.
fn of_versions(arguments: &Arguments, reading: &Reading, history: &History) -> Option<Alternative> {
    let is_open = reading.outcome() == Outcome::Violated
        && reading.judged()?.object() == "register"
        && arguments.allows_detection()
        && !arguments.declares(Role::Expected);
    (is_open && swaps_return_versions(history))
        .then(|| Alternative::new(Flag::Object("register"), Flag::Model(BuiltIn::Revisioned)))
}

/// The other outcomes, first under the paths that a declared output has in the file. It may have a field `output` too.
fn in_file(arguments: &Arguments, ways: Vec<OtherOutcomes>) -> Vec<OtherOutcomes> {
    let paths_in_file = |word: &OutcomeWord| {
        let moved = arguments
            .output_paths()
            .filter_map(|path| word.moved(OUTPUT, path));
        let moved: Vec<_> = moved.collect();
        if moved.is_empty() {
            vec![word.clone()]
        } else {
            moved
        }
    };
    let mut all = Vec::new();
    for way in ways {
        let mut moved = way.clone();
        moved.words = way.words.iter().flat_map(paths_in_file).collect();
        all.extend((moved.words != way.words).then_some(moved));
        all.push(way);
    }
    all
}

/// The other outcomes that responses may show.
fn of_outcomes(arguments: &Arguments, reading: &Reading, history: &History) -> Vec<Alternative> {
    let (unused, model) = (unused_fields(&reading.remarks), reading.model.as_ref());
    let has_read_results = model.is_none() && !unused.iter().any(|name| is_result_field(name));
    let skips_lengths = model.is_some_and(|reading| reading.model == BuiltIn::Stream)
        && arguments.conventions.contains(&Convention::ReturnsNoValue);
    let numbers = if has_read_results || is_counter(reading) || unused.contains(&Remark::SUMS) {
        Numbers::Known
    } else if arguments.conventions.is_empty() || skips_lengths {
        Numbers::Unknown
    } else {
        Numbers::ZeroIsKnown
    };
    // A rejected transaction loses its reads too, so that nearly any flag would excuse a violation.
    let tries_weak_signs = reading.judged().is_some_and(|judged| {
        judged.outcome() == Outcome::Violated && judged.object() != "transactions"
    });
    // The import has renamed a declared output, but options name the fields of the file.
    let renamed = arguments.outcomes.iter().flat_map(|word| {
        arguments
            .output_paths()
            .filter_map(|path| word.moved(path, OUTPUT))
    });
    let declared: Vec<_> = arguments.outcomes.iter().cloned().chain(renamed).collect();
    let doubted = Doubted {
        unused: &unused,
        declared: &declared,
        tries_weak_signs,
        numbers,
    };
    let ways = in_file(arguments, other_outcomes(history, doubted));
    let alternative = |way: &OtherOutcomes, outcome: fn(&OutcomeWord) -> OutcomeWord| {
        let flags = |outcome| way.words.iter().map(outcome).map(Flag::Outcome).collect();
        Alternative {
            assumed: flags(OutcomeWord::as_success as fn(&_) -> _),
            other: flags(outcome),
            needs_evidence: way.is_guess,
        }
    };
    let mut all: Vec<_> = ways
        .iter()
        .map(|way| alternative(way, Clone::clone))
        .collect();
    if tries_weak_signs {
        let of_reads = in_file(arguments, other_read_outcomes(history, doubted));
        all.extend(of_reads.iter().map(|way| alternative(way, Clone::clone)));
        let rejections = doubtful_rejections(history, doubted);
        all.extend((!rejections.is_empty()).then(|| {
            Alternative {
                other: rejections
                    .iter()
                    .map(OutcomeWord::as_unknown)
                    .map(Flag::Outcome)
                    .collect(),
                assumed: rejections.into_iter().map(Flag::Outcome).collect(),
                needs_evidence: false,
            }
        }));
        for way in absence_by_value(history, &arguments.value_paths()) {
            let mut absence = alternative(&way, Clone::clone);
            // The user may have taken that value for the initial one.
            let initial = arguments.initial.as_ref().map(|_| "null".to_owned());
            absence.other.extend(initial.map(Flag::Initial));
            all.push(absence);
        }
    }
    // A set's rejection says what it holds, which an error does not.
    let is_set = model.is_some_and(|reading| reading.model == BuiltIn::Set);
    if tries_weak_signs && is_set && !arguments.declares(Role::Output) {
        // The conventions say what an empty result means.
        let open = ways.iter().filter(|way| {
            arguments.conventions.is_empty() || !way.words.iter().any(OutcomeWord::is_empty_result)
        });
        all.extend(open.map(|way| alternative(way, OutcomeWord::as_failure)));
    }
    all
}

/// The reading in which a 404 about a container shows nothing. It may explain a violation.
pub(super) fn of_containers(
    arguments: &Arguments,
    input: &Input,
    reading: &Reading,
) -> Option<Alternative> {
    let may_have_one = reading.model.is_some()
        || reading.has(Remark::MISSING_CONTAINER)
        || !unused_fields(&reading.remarks).is_empty();
    if reading.outcome() != Outcome::Violated || !may_have_one {
        return None;
    }
    let words = missing_containers(reading.all_fields(arguments, input)?, &arguments.outcomes);
    let other = words.iter().map(OutcomeWord::as_unknown).map(Flag::Outcome);
    (!words.is_empty()).then(|| Alternative {
        other: other.collect(),
        assumed: words.iter().cloned().map(Flag::Outcome).collect(),
        needs_evidence: false,
    })
}

/// The readings in which a rejected read has found no value. They may show a violation.
pub(super) fn of_rejected_reads(
    arguments: &Arguments,
    input: &Input,
    reading: &Reading,
) -> Vec<Alternative> {
    let is_open = reading.outcome() == Outcome::Valid
        && arguments.outcomes.iter().any(OutcomeWord::is_rejection);
    let Some(history) = is_open
        .then(|| reading.all_fields(arguments, input))
        .flatten()
    else {
        return Vec::new();
    };
    let words = rejections_of_reads(history, &arguments.outcomes).into_iter();
    words
        .map(|word| Alternative::new(Flag::Outcome(word.as_failure()), Flag::Outcome(word)))
        .collect()
}

/// The alternatives that unused fields and the results of writes allow: other roles, and then other outcomes.
pub(super) fn of_fields(
    arguments: &Arguments,
    input: &Input,
    reading: &Reading,
) -> Vec<Alternative> {
    // Examining the fields takes time, and without a model means reading the file again.
    let has_results = reading
        .model
        .as_ref()
        .is_some_and(|model| model.has_results);
    if unused_fields(&reading.remarks).is_empty() && !has_results && !reading.has_garbage_read() {
        return Vec::new();
    }
    let Some(history) = reading.all_fields(arguments, input) else {
        return Vec::new();
    };
    let mut all = of_names(arguments, reading, history);
    all.extend(of_results(arguments, reading, history));
    all.extend(of_versions(arguments, reading, history));
    if reading.outcome() != Outcome::Unknown {
        all.extend(of_outcomes(arguments, reading, history));
    }
    all
}
