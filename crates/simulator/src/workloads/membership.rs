//! The requests that make a node join or leave its cluster, in any dialect.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};
use sibcheck_stores::Change;

use crate::protocol::{Placeholder, Template};

use super::DialectError;

/// The bodies of the two membership requests. Each is sent to the node that is to join or leave.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MembershipSchema {
    /// Become a member of the cluster again.
    pub join: Template,
    /// Leave the cluster.
    pub leave: Template,
}

impl MembershipSchema {
    /// The requests of the built-in dialects.
    pub(crate) fn built_in() -> Self {
        let [join, leave] =
            ["join", "leave"].map(|kind| Template::new(serde_json::json!({"type": kind})));
        Self { join, leave }
    }

    /// Returns the request body for `change`, without its `msg_id`.
    pub fn body(&self, change: Change) -> Map<String, Json> {
        let template = match change {
            Change::Join => &self.join,
            Change::Leave => &self.leave,
        };
        template.clone().into()
    }

    /// Checks that the bodies have no placeholders.
    ///
    /// # Errors
    ///
    /// Names the request and the placeholder to remove.
    pub(super) fn validate(&self) -> Result<(), DialectError> {
        for (place, template) in [("members.join", &self.join), ("members.leave", &self.leave)] {
            if let Some(token) = template.first_of(Placeholder::all()) {
                let what = format!(
                    "this request is about the node that receives it, and has no {token}: drop it"
                );
                return Err(DialectError::meaning(place, what));
            }
        }
        Ok(())
    }
}
