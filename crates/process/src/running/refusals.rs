//! What the changes that a program's confinement has refused mean for the program.

use super::{Process, Tracer};
use crate::{
    Confinement, ConfinementRole, Refusal,
    confinement::{Refusals, mentions_denial},
};

impl Process {
    /// Whether a change was refused since the program's last message. Only the tracer sees that.
    pub fn has_pending_refusal(&self) -> bool {
        self.pending_refusals().is_some()
    }

    /// Records that the program has sent a message in spite of its pending refusals.
    pub fn tolerate_refusals(&mut self) {
        if let Some(confinement) = &self.confinement
            && let Some(refusals) = self.tracer.as_mut().and_then(Tracer::refusals_mut)
        {
            refusals.tolerate(&confinement.program);
        }
    }

    /// The pending refusal that explains a failure of the program, if one does.
    pub fn blame_refusal(&self) -> Option<Refusal> {
        let (refusals, program) = self.pending_refusals()?;
        refusals.blame(program, &self.stderr_excerpt())
    }

    /// Whether the end of the program's log has the error of a refused change.
    pub fn has_logged_denial(&self) -> bool {
        mentions_denial(&self.stderr_excerpt())
    }

    fn pending_refusals(&self) -> Option<(&Refusals, &Confinement)> {
        let refusals = self.tracer.as_ref()?.refusals()?;
        let program = &*self.confinement.as_ref()?.program;
        (!refusals.is_empty()).then_some((refusals, program))
    }

    /// What the confinement has to do with the death of the program.
    pub(super) fn role_of_confinement(&self) -> ConfinementRole {
        let confinement = self.confinement.as_ref();
        if !confinement.is_some_and(|confinement| confinement.program.is_enforced()) {
            return ConfinementRole::None;
        }
        if let Some(refusal) = self.blame_refusal() {
            return ConfinementRole::Cause(refusal.into());
        }
        match (self.is_traced(), self.has_logged_denial()) {
            (false, true) => ConfinementRole::Cause(Refusal { path: None }.into()),
            (true, false) => ConfinementRole::None,
            // The tracer does not stop at every kind of change, such as the creation of a socket.
            (false, false) | (true, true) => ConfinementRole::Unknown,
        }
    }
}
