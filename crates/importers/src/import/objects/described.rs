//! What the user can say that a file is about.

use sibcheck_base::names::named;
use sibcheck_checkers::calls::Model;

/// What a history is about, where nothing in it tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeclaredObject {
    /// Registers.
    Registers,
    /// Another object.
    Calls(Model),
}

impl DeclaredObject {
    /// Everything that the files of other tools can be about.
    pub const ALL: [Self; 8] = [
        Self::Registers,
        Self::Calls(Model::UniqueIds),
        Self::Calls(Model::Broadcast),
        Self::Calls(Model::GSet),
        Self::Calls(Model::GCounter),
        Self::Calls(Model::PnCounter),
        Self::Calls(Model::Kafka),
        Self::Calls(Model::Queue),
    ];

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Registers => "register",
            Self::Calls(model) => model.name(),
        }
    }
}

named!(DeclaredObject, "object");
