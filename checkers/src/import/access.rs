//! One view of paired operations for the imports of objects and of models.

use std::collections::BTreeMap;

use sibcheck_checkers_core::{ending::Ending, raw_json::Raw};

use super::{
    OutcomeWord,
    event::Function,
    pairing::{Operation, Operations},
};

/// An operation on a key, whether it was imported for an object or for a model.
pub(super) struct Access<'o> {
    /// `None` if only a model knows it.
    pub(super) function: Option<Function>,
    pub(super) key: Option<&'o str>,
    /// The value in its response, if it has observed something.
    pub(super) found: Option<Raw<'o>>,
}

impl<'o> Access<'o> {
    pub(super) fn of(operations: &'o Operations, operation: &'o Operation) -> Self {
        let has_observed = matches!(
            operation.marks.ending,
            Ending::Succeeded | Ending::Rejected(_)
        );
        let response = operation.answered().filter(|_| has_observed);
        if operation.function != Function::Operation {
            return Self {
                function: Some(operation.function),
                key: operation.key.map(|key| operations.label(key).0),
                found: response,
            };
        }
        let asked = |name| operation.asked()?.field(name);
        Self {
            function: asked("f").and_then(|name| Some(Function::named(&name.as_name())?.0)),
            key: asked("key").map(|key| key.0),
            found: response.map(|response| response.field("value").unwrap_or(Raw::NULL)),
        }
    }
}

/// Of some errors by their lines, the first that suggests absence, unless other reads say that they found nothing. It is that
/// of a read which has ended before any write of its key began, or a 403, with which stores hide whether a key exists.
pub(super) fn suggested_absence<'e>(
    errors: &'e BTreeMap<u64, OutcomeWord>,
    operations: &Operations,
) -> Option<&'e OutcomeWord> {
    errors.first_key_value()?;
    let (mut first_writes, mut failed_reads) = (BTreeMap::new(), Vec::new());
    for operation in &operations.list {
        let Access {
            function,
            key,
            found,
        } = Access::of(operations, operation);
        if function != Some(Function::Read) {
            let invoked = operations.time(operation.invoked);
            let first = first_writes.entry(key).or_insert(invoked);
            *first = invoked.min(*first);
        } else if let Some(word) = errors.get(&operations.line(operation.completed)) {
            failed_reads.push((key, operations.time(operation.completed), word));
        } else if found == Some(Raw::NULL) {
            return None;
        }
    }
    failed_reads.into_iter().find_map(|(key, completed, word)| {
        let first_write = first_writes.get(&key);
        let is_early = first_write.is_none_or(|invoked| completed < *invoked);
        (is_early || word.text == "403").then_some(word)
    })
}
