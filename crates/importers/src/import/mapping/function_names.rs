//! The names that functions have in a file, and the options that are for only one of them.

use sibcheck_checkers::raw_json::Raw;

use super::{
    event::Function,
    roles::{FieldRole, Role, is_old_field},
};

/// The names that the user has declared.
#[derive(Debug, Default)]
pub(crate) struct FunctionNames {
    /// Each declared name, with the function that it stands for.
    declared: Vec<(String, String)>,
}

impl FunctionNames {
    pub(crate) fn new(declared: &[FieldRole]) -> Self {
        let pair = |field: &FieldRole| Some((field.path.clone(), field.meant_function()?.into()));
        Self {
            declared: declared.iter().filter_map(pair).collect(),
        }
    }

    fn position(&self, name: &str) -> Option<usize> {
        let name = name.trim_start_matches(':');
        self.declared.iter().position(|(own, _)| own == name)
    }

    /// The function that a name was declared to stand for.
    pub(crate) fn meaning(&self, name: &str) -> Option<&str> {
        Some(&self.declared[self.position(name)?].1)
    }

    /// The same, or else the name itself.
    pub(crate) fn resolve<'n>(&'n self, name: &'n str) -> &'n str {
        self.meaning(name).unwrap_or(name)
    }

    /// The number of the declaration of a name, from 1; 0 if it has none.
    pub(crate) fn alias(&self, name: Raw<'_>) -> u8 {
        let position = self.position(&name.as_name());
        position.map_or(0, |at| u8::try_from(at + 1).unwrap_or(u8::MAX))
    }

    /// Whether a name is that of a read.
    pub(crate) fn is_read(&self, name: &str) -> bool {
        Function::is_read(self.resolve(name))
    }

    /// Whether a declaration applies to the events of a function. It may be for only one.
    pub(crate) fn is_for(&self, field: &FieldRole, function: Option<Raw<'_>>) -> bool {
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
}
