//! Detects writes that return the value which they have replaced. A plain register would leave that unchecked.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use sibcheck_checkers_core::{ending::Ending, raw_json::Raw};

use super::{
    FieldRole, OutcomeWord, Role,
    event::Function,
    field_shapes::is_metadata,
    outcome::{of_result, plain},
    outcome_words::is_result_field,
    verbatim::{is_swap, response_or_rejection, write_function},
};
use crate::sequential::{Exchange, History};

/// How many numbers must fit, unless the name of their field says what they are. They must differ, as far as the written
/// values do.
const MIN_NUMBERS: usize = 12;

/// How many values must fit for each that does not, which may be the violation. In a described file, most must.
const FITTING_PER_EXCEPTION: usize = 8;

/// What the user has said about a file. The more that is, the fewer values have to fit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Declared {
    /// It has the usual names.
    Nothing,
    /// The names of its fields or functions.
    Names,
    /// Its writes return old values.
    OldValues,
}

/// The name that the function of a write has in its file.
pub(super) fn own_name<'h>(write: &'h Exchange, declared: &'h [FieldRole]) -> Option<Cow<'h, str>> {
    match FieldRole::name_with_alias(declared, write.alias) {
        Some(name) => Some(name.into()),
        None => Some(Raw(write_function(write)?).as_name()),
    }
}

/// What writes have returned in one field.
#[derive(Default)]
struct Returned<'h> {
    /// The values of other writes that may have come before.
    fitting: Vec<Raw<'h>>,
    /// The number of other values, without each write's own.
    others: usize,
    /// The number of successful writes that have a value there.
    successes: usize,
}

impl Returned<'_> {
    /// Whether the values may rather be numbers of keys.
    fn may_be_counts(&self) -> bool {
        let mut values = self.fitting.iter();
        values.all(|value| matches!(value.0, "0" | "1"))
    }
}

/// The unused fields of a write's response that are not null. If `opens_lists`, also the first two items of each list.
fn results(
    write: &Exchange,
    opens_lists: bool,
    is_unused: impl Fn(&str) -> bool,
) -> Vec<(Cow<'_, str>, Raw<'_>)> {
    let returned = Raw(write.response.as_deref().unwrap_or("{}")).fields();
    let mut results = Vec::new();
    for (name, value) in returned.filter(|(name, _)| is_unused(name)) {
        let items = value.items().take(if opens_lists { 2 } else { 0 });
        for (at, item) in items.enumerate() {
            results.push((format!("{name}.{at}").into(), item));
        }
        results.push((name, value));
    }
    results.retain(|(_, value)| !value.is_null());
    results
}

/// The first unused field in which writes return values of other writes that may have come before, with few exceptions.
/// It gets its role for all functions, or else for those that return such values.
///
/// Unless it may be a count, one number is enough in a result, and two are in a file that the user has described.
/// `declared` has the names of functions in the order of their declaration.
pub fn previous_values(
    history: &History,
    declared: &[FieldRole],
    known: Declared,
    is_unused: impl Fn(&str) -> bool,
) -> Option<Vec<FieldRole>> {
    let is_described = known >= Declared::Names;
    let writes = || {
        history.operations.iter().filter_map(|operation| {
            write_function(&operation.action)?;
            let value = Raw(&operation.action.request).field("value");
            Some((operation, value.unwrap_or(Raw::NULL)))
        })
    };
    let mut first_invoked = BTreeMap::new();
    for (write, value) in writes() {
        first_invoked.entry(value.0).or_insert(write.invoked);
    }
    // By function and field. `None` stands for all functions.
    let mut fields = BTreeMap::<_, Returned<'_>>::new();
    let mut successes = BTreeMap::<_, usize>::new();
    // A compare-and-set fills the field in stores whose puts do not.
    for (write, own) in writes().filter(|(write, _)| !is_swap(&write.action)) {
        let function = own_name(&write.action, declared);
        let has_succeeded = write.action.ending == Some(Ending::Succeeded);
        *successes.entry(function.clone()).or_default() += usize::from(has_succeeded);
        // A list may have the old value beside the new one. Other lists fit too often to doubt a file that has the usual names.
        for (name, value) in results(&write.action, is_described, &is_unused) {
            let is_earlier = first_invoked
                .get(value.0)
                .is_some_and(|at| Some(*at) <= write.completed);
            // Only where old values are declared is a repeated value more than an echo.
            let is_rewritten = known == Declared::OldValues
                && first_invoked
                    .get(own.0)
                    .is_some_and(|at| *at < write.invoked);
            for function in [None, function.clone()] {
                let returned = fields.entry((function, name.clone())).or_default();
                returned.successes += usize::from(has_succeeded);
                if (value != own || is_rewritten) && is_earlier {
                    returned.fitting.push(value);
                } else if value != own {
                    returned.others += 1;
                }
            }
        }
    }
    // A function that counts keys always returns a number.
    let optional: BTreeSet<&str> = fields
        .iter()
        .filter(|((function, _), returned)| {
            successes
                .get(function)
                .is_some_and(|all| returned.successes < *all)
        })
        .map(|((_, name), _)| &**name)
        .collect();
    let has_evidence = |name: &str, returned: &Returned<'_>| {
        let is_count = returned.may_be_counts() && !optional.contains(name);
        let is_result = is_result_field(name);
        let (name, values) = (plain(name), &returned.fitting);
        let distinct: BTreeSet<_> = values.iter().map(|value| value.0).collect();
        known == Declared::OldValues
            || name.starts_with("prev")
            || name.starts_with("old")
            || name.starts_with("replaced")
            || values.iter().any(|value| value.is_string())
            || is_result && !is_count
            || is_described && (distinct.len() > 1 || values.len() > 1 && !is_count)
            || values.len() >= MIN_NUMBERS && distinct.len() >= MIN_NUMBERS.min(first_invoked.len())
    };
    let per_exception = if is_described {
        1
    } else {
        FITTING_PER_EXCEPTION
    };
    // A function that returns its own values there cannot have the role.
    let has_echo = |name: &str| {
        let mut all = fields.iter().filter(|((_, own), _)| own == name);
        all.any(|(_, each)| each.fitting.is_empty() && each.others == 0)
    };
    let mut found = fields.iter().filter(|((function, name), returned)| {
        returned.fitting.len() > returned.others * per_exception
            && has_evidence(name, returned)
            && if function.is_some() {
                !returned.may_be_counts()
            } else {
                !has_echo(name)
            }
    });
    let ((first, name), _) = found.next()?;
    let role = FieldRole::new(Role::ReplacedValue, name);
    if first.is_none() {
        return Some(vec![role]);
    }
    let others = found.filter_map(|((function, own), _)| function.as_ref().filter(|_| own == name));
    let functions = first.iter().chain(others);
    Some(
        functions
            .map(|function| role.clone().only_for(function))
            .collect(),
    )
}

/// The types of values that are compared with those of results.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Type {
    Text,
    Integer,
}

/// The type of a value, unless it has another or says something about an outcome.
fn type_of(value: Raw<'_>) -> Option<Type> {
    if value.is_string() {
        of_result(value).is_none().then_some(Type::Text)
    } else {
        value.as_i64().map(|_| Type::Integer)
    }
}

/// The names of the puts and deletes that have succeeded with another value than their own, of a type that is written. It may be
/// an old value even if none fits, since all may be wrong. Counts, the words of failures and declared `outcomes` are not.
pub fn writes_with_values(
    history: &History,
    declared: &[FieldRole],
    outcomes: &[OutcomeWord],
) -> BTreeSet<String> {
    let (mut types, mut returned) = (BTreeSet::new(), Vec::new());
    let mut others = BTreeSet::from(["0", "1", "\"\""]);
    let exchanges = history.operations.iter().map(|operation| &operation.action);
    let is_plain = |write: &&Exchange| {
        let function = write_function(write).and_then(|name| Function::named(&Raw(name).as_name()));
        matches!(function, Some((Function::Write | Function::Delete, _)))
    };
    for write in exchanges.filter(is_plain) {
        let own = Raw(&write.request).field("value");
        types.extend(own.and_then(type_of));
        let result = response_or_rejection(write).and_then(|response| Raw(response).field("value"));
        match result.filter(|result| Some(*result) != own) {
            Some(result) if write.ending == Some(Ending::Succeeded) => {
                returned.push((write, result));
            }
            result => others.extend(result.map(|result| result.0)),
        }
    }
    returned.retain(|(_, result)| {
        !others.contains(result.0)
            && !outcomes.iter().any(|word| word.matches(*result))
            && type_of(*result).is_some_and(|own| types.contains(&own))
    });
    let names = returned
        .iter()
        .filter_map(|(write, _)| own_name(write, declared));
    names.map(Cow::into_owned).collect()
}

/// The name of a put that has returned 1 for another value, if 1 is written too, so that it need not be a count.
pub fn put_with_one(history: &History, declared: &[FieldRole]) -> Option<String> {
    let is_one = |event: &str| Raw(event).field("value") == Some(Raw("1"));
    let exchanges = history.operations.iter().map(|operation| &operation.action);
    let mut writes = exchanges.filter(|each| write_function(each).is_some());
    writes.clone().find(|write| is_one(&write.request))?;
    let put = writes.find(|write| {
        write_function(write).is_some_and(|name| Function::is_put(&Raw(name).as_name()))
            && write.response.as_deref().is_some_and(is_one)
            && !is_one(&write.request)
    })?;
    Some(own_name(put, declared)?.into_owned())
}

/// Whether a request has something in its field `expected`.
fn has_expected(exchange: &Exchange) -> bool {
    let expected = Raw(&exchange.request).field("expected");
    expected.is_some_and(|value| !value.is_null())
}

/// The roles for an unused field in which a compare-and-set has returned its expected value, one for each name of that
/// function. Another value there may be a rejection.
pub fn found_values(history: &History, is_unused: impl Fn(&str) -> bool) -> Option<Vec<FieldRole>> {
    let exchanges = history.operations.iter().map(|operation| &operation.action);
    let swaps = exchanges.filter(|each| is_swap(each) || has_expected(each));
    let name = swaps.clone().find_map(|swap| {
        let (request, response) = (Raw(&swap.request), Raw(swap.response.as_deref()?));
        let pair = || {
            request
                .field("value")?
                .tuple()
                .map(|[expected, _]| expected)
        };
        let expected = request.field("expected").or_else(pair)?;
        // The members of Porcupine's output are unused if that is.
        let output = response
            .fields()
            .find(|(name, _)| is_result_field(name) && is_unused(name));
        let is_open = |name: &str| {
            is_unused(name)
                || output
                    .as_ref()
                    .is_some_and(|(_, output)| output.field(name).is_some())
        };
        let (name, _) = response
            .fields()
            .find(|(name, value)| *value == expected && is_open(name) && !is_metadata(name))?;
        Some(name)
    })?;
    let functions: BTreeSet<_> = swaps.filter_map(write_function).collect();
    let role =
        |function| FieldRole::new(Role::ReplacedValue, &name).only_for(&Raw(function).as_name());
    Some(functions.into_iter().map(role).collect())
}

/// Whether a write with a field `expected` has returned a version under one of the usual names, so that it may expect versions too.
pub fn swaps_return_versions(history: &History) -> bool {
    let exchanges = history.operations.iter().map(|operation| &operation.action);
    let responses = exchanges
        .filter(|each| has_expected(each))
        .filter_map(|each| each.response.as_deref());
    responses
        .flat_map(|response| Raw(response).fields())
        .any(|(name, value)| {
            !value.is_null()
                && matches!(
                    &*plain(&name),
                    "version" | "revision" | "modrevision" | "etag"
                )
        })
}
