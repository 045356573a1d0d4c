//! How a node is told to join its cluster or to leave it, in any dialect.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};
use sibcheck_stores::Change;

use crate::protocol::{Placeholder, Template};

use super::DialectError;

/// The bodies of the two requests. Each is sent to the node that is to join or to leave.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MembershipSchema {
    /// Become a member of the cluster again.
    pub join: Template,
    /// Leave the cluster.
    pub leave: Template,
}

impl MembershipSchema {
    /// The body of a request, without its id.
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
    /// With the place of a placeholder, and what should stand there.
    pub(super) fn validate(&self) -> Result<(), DialectError> {
        for (place, template) in [("members.join", &self.join), ("members.leave", &self.leave)] {
            if let Some(found) = Placeholder::every().find(|each| template.has(*each)) {
                let what = format!(
                    "a node is told about itself, and there is no {} in that: drop it",
                    found.word()
                );
                return Err(DialectError::meaning(place, what));
            }
        }
        Ok(())
    }
}
