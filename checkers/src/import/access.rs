//! One view of paired operations for the imports of objects and of models.

use std::borrow::Cow;

use sibcheck_checkers_core::{ending::Ending, raw_json::Raw};

use super::{
    event::Function,
    pairing::{Operation, Operations},
};

/// An operation on a key, whether it was imported for an object or for a model.
pub(super) struct Access<'o> {
    /// The name of its function, or a usual one for that.
    pub(super) function: Cow<'o, str>,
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
            let is_get = operation.function == Function::Read && operation.marks.of_map;
            return Self {
                function: if is_get {
                    "get"
                } else {
                    operation.function.name()
                }
                .into(),
                key: operation.key.map(|key| operations.label(key).0),
                found: response,
            };
        }
        let asked = |name| operation.asked()?.field(name);
        Self {
            function: asked("f").map(Raw::as_name).unwrap_or_default(),
            key: asked("key").map(|key| key.0),
            found: response.map(|response| response.field("value").unwrap_or(Raw::NULL)),
        }
    }
}
