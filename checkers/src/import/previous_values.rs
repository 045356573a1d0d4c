//! Detects writes that return the value which they have replaced. A plain register would leave that unchecked.

use std::collections::{BTreeMap, BTreeSet};

use sibcheck_checkers_core::raw_json::Raw;

use super::{outcome::plain, verbatim::write_function};
use crate::sequential::History;

/// How many numbers must fit, unless the name of their field says what they are.
const MIN_NUMBERS: usize = 12;

/// The first of the `unused` fields in which writes return nothing but values of other writes that may have come before.
pub fn previous_values(history: &History, unused: &[&str]) -> Option<String> {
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
    let unused: BTreeSet<_> = unused.iter().map(|name| plain(name)).collect();
    // For each field, the evidence for it; `None` once it has had another value.
    let mut fields = BTreeMap::new();
    for (write, own) in writes() {
        let returned = Raw(write.action.response.as_deref().unwrap_or("{}")).fields();
        for (name, value) in returned.filter(|(_, value)| !value.is_null() && *value != own) {
            let key = plain(&name);
            if name == "value" || !unused.contains(&key) {
                continue;
            }
            let is_earlier = first_invoked
                .get(value.0)
                .is_some_and(|at| Some(*at) <= write.completed);
            let is_clear = value.is_string() || key.starts_with("prev") || key.starts_with("old");
            let weight = if is_clear { MIN_NUMBERS } else { 1 };
            let evidence = fields.entry(name).or_insert(Some(0));
            *evidence = evidence.filter(|_| is_earlier).map(|sum| sum + weight);
        }
    }
    let (name, _) = fields
        .into_iter()
        .find(|(_, evidence)| *evidence >= Some(MIN_NUMBERS))?;
    Some(name.into())
}
