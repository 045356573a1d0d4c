//! Finds functions whose results say whether a key exists, which a register does not check.

use std::collections::BTreeMap;

use sibcheck_checkers_core::{ending::Ending, raw_json::Raw};

use super::{
    FieldRole,
    event::Function,
    nested_values::written_values,
    outcome_words::is_result_field,
    previous_values::own_name,
    verbatim::{is_read, write_function},
};
use crate::sequential::{Exchange, History};

/// The name and the value of the result of a successful operation.
fn result(exchange: &Exchange) -> Option<(String, Raw<'_>)> {
    let response = exchange.response.as_deref();
    let mut fields = Raw(response.filter(|_| exchange.ending == Some(Ending::Succeeded))?).fields();
    let (name, value) = fields.find(|(name, _)| is_result_field(name))?;
    Some((name.into_owned(), value))
}

/// The name of the first delete that returns a flag or a count. `declared` has the names of functions.
pub fn delete_with_flags(history: &History, declared: &[FieldRole]) -> Option<String> {
    let mut exchanges = history.operations.iter().map(|operation| &operation.action);
    let delete = exchanges.find(|each| {
        let function = write_function(each).and_then(|name| Function::named(&Raw(name).as_name()));
        matches!(function, Some((Function::Delete, _)))
            && matches!(result(each), Some((_, Raw("true" | "false" | "0" | "1"))))
    })?;
    Some(own_name(delete, declared)?.into_owned())
}

/// The first name that is declared as a read, but only returns true or false, which nobody writes.
pub fn read_with_flags<'d>(history: &History, declared: &'d [FieldRole]) -> Option<&'d str> {
    let is_flag = |value: &str| matches!(value, "true" | "false");
    let mut has_only_flags = BTreeMap::new();
    let exchanges = history.operations.iter().map(|operation| &operation.action);
    for read in exchanges
        .clone()
        .filter(|each| each.alias > 0 && is_read(each))
    {
        let Some((name, flag)) = result(read) else {
            continue;
        };
        // A flag may also stand beside a value.
        let sides = read.response.iter().chain([&read.request]);
        let mut values = sides.filter_map(|side| Raw(side).field("value"));
        let is_alone = name != "found" && values.all(|value| value.is_null() || value == flag);
        *has_only_flags.entry(read.alias).or_insert(true) &= is_flag(flag.0) && is_alone;
    }
    let (alias, _) = has_only_flags
        .into_iter()
        .find(|(_, only_flags)| *only_flags)?;
    let writes: Vec<_> = exchanges
        .filter(|each| write_function(each).is_some())
        .collect();
    let writes_flags = written_values(&writes).iter().any(|value| is_flag(value));
    FieldRole::name_with_alias(declared, alias).filter(|_| !writes_flags)
}
