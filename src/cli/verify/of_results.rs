//! The readings in which writes return the values that they have found.

use sibcheck_checkers::{
    Outcome,
    import::{
        Declared, FieldRole, Role, found_values, is_result_field, names_field, previous_values,
        put_with_one, writes_with_values,
    },
    models::{BuiltIn, Convention},
    sequential::History,
};

use super::{
    Arguments, Reading,
    alternatives::{Alternative, Flag},
    arguments::OUTPUT,
    unused_fields,
};

/// Whether the user has described the file.
fn declared(arguments: &Arguments) -> Declared {
    if arguments.describes_file() {
        Declared::Names
    } else {
        Declared::Nothing
    }
}

/// The flags with which a model takes the results of writes from a path.
fn results_at(path: &str) -> [Flag; 2] {
    ["put", "delete"].map(|name| Flag::Field(FieldRole::new(Role::Output, path).only_for(name)))
}

/// The first of some fields in which writes return old values.
fn field_of_old_values(
    arguments: &Arguments,
    history: &History,
    known: Declared,
    is_candidate: impl Fn(&str) -> bool,
) -> Option<String> {
    let roles = previous_values(history, &arguments.functions, known, is_candidate)?;
    Some(roles.first()?.path_with(Role::ReplacedValue)?.to_owned())
}

/// The readings of a violated model in which the declared old values are in an unused field.
fn of_misplaced_old_values(
    arguments: &Arguments,
    reading: &Reading,
    history: &History,
) -> Vec<Alternative> {
    if reading.outcome() != Outcome::Violated
        || !arguments.conventions.contains(&Convention::ReturnsOldValue)
    {
        return Vec::new();
    }
    let paths = unused_fields(&reading.remarks)
        .into_iter()
        .filter_map(|field| {
            field_of_old_values(arguments, history, Declared::OldValues, |name| {
                name == field
            })
        });
    paths
        .map(|path| Alternative {
            assumed: vec![Flag::field(Role::Ignore, &path)],
            other: results_at(&path).into(),
            needs_evidence: false,
        })
        .collect()
}

/// The reading of a model in which writes return old values.
fn of_old_values(
    arguments: &Arguments,
    reading: &Reading,
    history: &History,
) -> Option<Alternative> {
    let model = reading.model.as_ref()?.model;
    if reading.outcome() != Outcome::Valid
        || model != BuiltIn::Revisioned
        || !arguments
            .model_options()
            .leaves_open(Convention::ReturnsOldValue)
    {
        return None;
    }
    // A completion may have its result as its value.
    let is_result = |name: &str| name == "value" || is_result_field(name);
    let [usual, other] = [Convention::Usual, Convention::ReturnsOldValue].map(Flag::Convention);
    let mut alternative = Alternative::new(usual, other);
    let Some(path) = field_of_old_values(arguments, history, declared(arguments), is_result) else {
        let functions = || writes_with_values(history, &arguments.functions, &arguments.outcomes);
        return (arguments.describes_file() && !functions().is_empty()).then_some(alternative);
    };
    // The convention is about a whole result.
    if !is_result(&path) {
        alternative.other.extend(results_at(&path));
    }
    Some(alternative)
}

/// The reading of a register in which its writes have found the values that they return.
fn of_previous_values(
    arguments: &Arguments,
    reading: &Reading,
    history: &History,
) -> Option<Alternative> {
    // In a described file, only an option for the field itself says that it does not matter.
    let is_settled = arguments.object.is_some() && !arguments.describes_file();
    if is_settled || reading.judged()?.object() != "register" {
        return None;
    }
    let unused = unused_fields(&reading.remarks);
    let is_unused = |name: &str| unused.iter().any(|word| names_field(word, name));
    let replaced = match reading.outcome() {
        Outcome::Valid => {
            let is_candidate = |name: &str| name != "value" && is_unused(name);
            previous_values(
                history,
                &arguments.functions,
                declared(arguments),
                is_candidate,
            )
            .or_else(|| of_unfitting_results(arguments, history, is_unused))?
        }
        Outcome::Violated => found_values(history, is_unused)?,
        Outcome::Unknown => return None,
    };
    let roles = replaced
        .into_iter()
        .flat_map(|role| options_for(arguments, history, role));
    let is_open = |role: &FieldRole| !ignoring(role).all(|field| arguments.fields.contains(&field));
    let roles: Vec<_> = roles.filter(is_open).collect();
    let ignored = roles
        .iter()
        .flat_map(ignoring)
        .filter(|_| arguments.describes_file());
    (!roles.is_empty()).then_some(Alternative {
        assumed: [Flag::Object("register")]
            .into_iter()
            .chain(ignored.map(Flag::Field))
            .collect(),
        other: roles.into_iter().map(Flag::Field).collect(),
        needs_evidence: false,
    })
}

/// The options that ignore the field of a replaced value in the functions that would have it.
fn ignoring(role: &FieldRole) -> impl Iterator<Item = FieldRole> {
    let path = role.path_with(Role::ReplacedValue).unwrap_or_default();
    let functions = role
        .only_function()
        .map_or(vec!["put", "delete"], |name| vec![name]);
    functions
        .into_iter()
        .map(move |name| FieldRole::new(Role::Ignore, path).only_for(name))
}

/// The roles for the writes that return values, although none fits: in a declared output, or in the result in which other
/// functions have their replaced values.
fn of_unfitting_results(
    arguments: &Arguments,
    history: &History,
    is_unused: impl Fn(&str) -> bool,
) -> Option<Vec<FieldRole>> {
    let fields = arguments.fields.iter();
    let mut replaced = fields.filter_map(|field| field.path_with(Role::ReplacedValue));
    let shared = replaced.find(|path| is_result_field(path) && is_unused(path));
    let path =
        shared.or((arguments.declares(Role::Output) && is_unused(OUTPUT)).then_some(OUTPUT))?;
    let mut functions = writes_with_values(history, &arguments.functions, &arguments.outcomes);
    functions.extend(shared.and_then(|_| put_with_one(history, &arguments.functions)));
    let role = |name: &String| FieldRole::new(Role::ReplacedValue, path).only_for(name);
    (!functions.is_empty()).then(|| functions.iter().map(role).collect())
}

/// The options that give a role for a replaced value. They name the paths that a declared output has in the file, and
/// functions if the user has: a role for all would then not count.
fn options_for(arguments: &Arguments, history: &History, role: FieldRole) -> Vec<FieldRole> {
    let mut fields = arguments.fields.iter();
    let is_narrowed = role.only_function().is_none()
        && fields.any(|field| {
            field
                .path_with(Role::ReplacedValue)
                .and(field.only_function())
                .is_some()
        });
    if is_narrowed {
        let of_one = |name: &String| options_for(arguments, history, role.clone().only_for(name));
        let functions = writes_with_values(history, &arguments.functions, &arguments.outcomes);
        functions.iter().flat_map(of_one).collect()
    } else if role.path_with(Role::ReplacedValue) == Some(OUTPUT)
        && arguments.declares(Role::Output)
    {
        arguments
            .output_paths()
            .map(|path| role.clone().at(path))
            .collect()
    } else {
        vec![role]
    }
}

/// The alternatives of a model or a register in which results are old values.
pub(super) fn of_results(
    arguments: &Arguments,
    reading: &Reading,
    history: &History,
) -> Vec<Alternative> {
    if reading.model.is_none() {
        return Vec::from_iter(of_previous_values(arguments, reading, history));
    }
    let mut all = of_misplaced_old_values(arguments, reading, history);
    all.extend(of_old_values(arguments, reading, history));
    all
}
