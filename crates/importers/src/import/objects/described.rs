//! What the user can say that a file is about.

use sibcheck_base::names::named;
use sibcheck_checkers::collections::Model;

/// What a history is about, where nothing in it tells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeclaredObject {
    /// Registers.
    Registers,
    /// Another object.
    Collections(Model),
}

impl DeclaredObject {
    /// Everything that the files of other tools can be about.
    pub const ALL: [Self; 8] = [
        Self::Registers,
        Self::Collections(Model::UniqueIds),
        Self::Collections(Model::Broadcast),
        Self::Collections(Model::GSet),
        Self::Collections(Model::GCounter),
        Self::Collections(Model::PnCounter),
        Self::Collections(Model::Kafka),
        Self::Collections(Model::Queue),
    ];

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Registers => "register",
            Self::Collections(model) => model.name(),
        }
    }
}

named!(DeclaredObject, "object");
