//! Keeps the other members of an object or a list in which the user has named some, so that reports can list them.

use std::borrow::Cow;

use sibcheck_checkers::raw_json::Raw;

use super::{columns::Column, fields::Fields, outcome_rules::OutcomeRule, roles::FieldRole};

/// The most items of a list that are examined. A list of arguments is short, and records are alike.
const MAX_ITEMS: usize = 8;

/// Whether a field has the arguments or the result of its operation.
pub(crate) const fn is_data(column: Option<(Column, usize)>) -> bool {
    matches!(column, Some((Column::Value | Column::Output, _)))
}

/// The paths that have declared roles, and the outcomes that account for some values of others.
pub(crate) struct DeclaredPaths<'d> {
    paths: Vec<&'d str>,
    outcomes: Vec<&'d OutcomeRule>,
}

impl<'d> DeclaredPaths<'d> {
    pub(crate) fn of(declared: impl Iterator<Item = &'d FieldRole>) -> Self {
        let (roles, others): (Vec<_>, Vec<_>) = declared.partition(|field| field.meaning.is_none());
        let paths = roles
            .into_iter()
            .flat_map(|field| [Some(&*field.path), field.inner_path()]);
        Self {
            paths: paths.flatten().collect(),
            outcomes: others.into_iter().filter_map(FieldRole::outcome).collect(),
        }
    }

    /// What follows `path` in those that begin with it. A declared path may leave out the value or the output.
    fn rests(&self, path: &str) -> impl Iterator<Item = &'d str> {
        let inner = path
            .split_once('.')
            .filter(|(first, _)| is_data(Column::named(first)));
        let starts = [Some(path), inner.map(|(_, rest)| rest)];
        starts.into_iter().flatten().flat_map(|start| {
            self.paths
                .iter()
                .filter_map(move |own| own.strip_prefix(start))
        })
    }

    /// Whether one is within the field at `path`.
    pub(crate) fn lead_into(&self, path: &str) -> bool {
        self.rests(path).any(|rest| rest.starts_with('.'))
    }

    /// Adds the members of the field at `outer` that none of them names.
    pub(crate) fn add_other_members(&self, fields: &mut Fields, outer: &str, within: Raw<'_>) {
        let has_star = self.rests(outer).any(|rest| rest.starts_with(".*"));
        let position = |at: usize| -> Cow<'_, str> {
            if has_star {
                "*".into()
            } else {
                at.to_string().into()
            }
        };
        let count = if self.lead_into(outer) { MAX_ITEMS } else { 0 };
        let items = (0..count).map(position).zip(within.items());
        for (name, value) in within.fields().chain(items) {
            let path = format!("{outer}.{}", name.trim_start_matches(':'));
            if self.lead_into(&path) {
                self.add_other_members(fields, &path, value);
            } else if !self.rests(&path).any(str::is_empty)
                && !self.outcomes.iter().any(|rule| rule.explains(&path, value))
            {
                fields.add_as(&path, None, value);
            }
        }
    }
}
