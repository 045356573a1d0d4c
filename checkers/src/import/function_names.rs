//! The names that functions have in a file, and the options that are for only one of them.

use std::{collections::BTreeSet, sync::Mutex};

use sibcheck_checkers_core::raw_json::Raw;

use super::{
    Remark,
    event::Function,
    roles::{FieldRole, OtherRoles, Role, is_old_field},
};
use crate::outside::Outside;

/// The names that the user has declared, and those that events have.
#[derive(Debug, Default)]
pub(crate) struct FunctionNames {
    /// Each declared name, with the function that it stands for.
    declared: Vec<(String, String)>,
    /// The functions that have options of their own.
    with_options: BTreeSet<String>,
    /// The names to which these options have applied.
    seen: Mutex<BTreeSet<String>>,
}

impl FunctionNames {
    pub(crate) fn new(declared: &[FieldRole]) -> Self {
        let pair = |field: &FieldRole| Some((field.path.clone(), field.meant_function()?.into()));
        let with_options = declared.iter().filter_map(FieldRole::only_function);
        Self {
            declared: declared.iter().filter_map(pair).collect(),
            with_options: with_options.map(str::to_owned).collect(),
            seen: Mutex::default(),
        }
    }

    fn position(&self, name: &str) -> Option<usize> {
        let name = name.trim_start_matches(':');
        self.declared.iter().position(|(own, _)| own == name)
    }

    /// The function that a name was declared to stand for.
    pub(super) fn meaning(&self, name: &str) -> Option<&str> {
        Some(&self.declared[self.position(name)?].1)
    }

    /// The same, or else the name itself.
    pub(super) fn resolve<'n>(&'n self, name: &'n str) -> &'n str {
        self.meaning(name).unwrap_or(name)
    }

    /// The number of the declaration of a name, from 1; 0 if it has none.
    pub(super) fn alias(&self, name: Raw<'_>) -> u8 {
        let position = self.position(&name.as_name());
        position.map_or(0, |at| u8::try_from(at + 1).unwrap_or(u8::MAX))
    }

    /// Whether a name is that of a read.
    pub(super) fn is_read(&self, name: &str) -> bool {
        Function::is_read(self.resolve(name))
    }

    /// Whether a declaration applies to the events of a function. It may be for only one.
    pub(super) fn is_for(&self, field: &FieldRole, function: Option<Raw<'_>>) -> bool {
        if field
            .path_with(Role::ReplacedValue)
            .is_some_and(is_old_field)
            && field.function.is_none()
            && function.is_some_and(|name| Function::is_swap(self.resolve(&name.as_name())))
        {
            return false;
        }
        field
            .only_function()
            .is_none_or(|only| function.is_some_and(|name| self.includes(only, &name.as_name())))
    }

    /// Whether the options for a function apply to a name. One that is declared under its own name has no synonyms.
    pub(crate) fn includes(&self, only: &str, name: &str) -> bool {
        let name = name.trim_start_matches(':');
        let meaning = self.resolve(name);
        name == only
            || meaning.eq_ignore_ascii_case(only)
            || Function::covers(only, meaning) && self.meaning(only) != Some(only)
    }

    /// Notes the function of an event.
    pub(super) fn note(&self, name: Raw<'_>) {
        let name = name.as_name();
        let name = name.trim_start_matches(':');
        let mut functions = self.with_options.iter();
        if functions.any(|only| self.includes(only, name))
            && let Ok(mut seen) = self.seen.lock()
            && !seen.contains(name)
        {
            seen.insert(name.to_owned());
        }
    }

    /// The remarks on `options` that have applied to synonyms of their function, although the file has that one too.
    pub(super) fn remarks(&self, options: &[FieldRole]) -> Vec<Remark> {
        let Ok(seen) = self.seen.lock() else {
            return Vec::new();
        };
        let remark = |only: &String| {
            let included = seen.iter().filter(|name| self.includes(only, name));
            let (own, synonyms): (Vec<_>, Vec<_>) = included
                .map(String::as_str)
                .partition(|name| self.meaning(name).is_some() || name.eq_ignore_ascii_case(only));
            let of_function = options
                .iter()
                .filter(|field| field.only_function() == Some(only));
            let repeated = of_function
                .flat_map(|field| synonyms.iter().map(|name| field.clone().only_for(name)));
            let assumed: Vec<_> = repeated.filter(|field| !options.contains(field)).collect();
            (!own.is_empty() && !assumed.is_empty()).then(|| {
                let names = Outside(synonyms.join(" and "));
                let roles = OtherRoles {
                    assumed,
                    other: vec![FieldRole::of_name(only, only)],
                    is_stricter: true,
                };
                let text = format!("the options for {only} apply to {names} too");
                Remark::assumption("synonyms", text, roles)
            })
        };
        self.with_options.iter().filter_map(remark).collect()
    }
}
