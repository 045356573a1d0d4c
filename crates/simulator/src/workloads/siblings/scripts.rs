//! The smoke tests that every sibling store runs first.

use super::{Act, ContextChoice, Contexts, Schema};
use crate::workloads::Script;

/// Builds one script. All steps use the same key, unless another is named.
#[derive(Default)]
struct ScriptBuilder(Script<Act>);

impl ScriptBuilder {
    fn act(self, client: u32, key: u32, act: Act) -> Self {
        Self(self.0.act(client, key, act))
    }

    fn at_once(self) -> Self {
        Self(self.0.at_once())
    }

    fn read(self, client: u32) -> Self {
        self.act(client, 0, Act::Read)
    }

    fn write(self, client: u32, context: ContextChoice) -> Self {
        self.write_to(client, 0, context)
    }

    fn write_to(mut self, client: u32, key: u32, context: ContextChoice) -> Self {
        let value = self.0.value();
        self.act(client, key, Act::Write { value, context })
    }

    fn resolve(mut self, client: u32) -> Self {
        let value = self.0.value();
        self.act(client, 0, Act::Resolve { value })
    }

    fn delete(self, client: u32, context: ContextChoice) -> Self {
        self.act(client, 0, Act::Delete { context })
    }
}

/// Returns the smoke tests for a dialect.
pub(super) fn smoke_tests(schema: &Schema) -> Vec<(&'static str, Script<Act>)> {
    use ContextChoice::{Blind, OneSibling};
    let script = ScriptBuilder::default;
    let mut scripts = vec![
        ("a key that nobody wrote has no values", script().read(0)),
        (
            "what was written is read back",
            script().write(0, Blind).read(0).read(1),
        ),
        (
            "keys have nothing to do with each other",
            script()
                .write_to(0, 0, Blind)
                .write_to(1, 1, Blind)
                .read(1)
                .act(0, 1, Act::Read),
        ),
    ];
    scripts.extend(if schema.contexts() == Contexts::Absent {
        without_contexts()
    } else {
        with_contexts()
    });
    if schema.has_clocks_apart() {
        scripts.push((
            "a write in place of one sibling leaves the others",
            two_concurrent_writes()
                .read(2)
                .write(2, OneSibling(0))
                .read(0),
        ));
    }
    if schema.has_clocks_apart() && schema.delete.is_some() {
        scripts.push((
            "a delete of one sibling leaves the others",
            two_concurrent_writes()
                .read(2)
                .delete(2, OneSibling(0))
                .read(0),
        ));
    }
    if schema.delete.is_some() {
        scripts.extend(deletes(&script));
    }
    let scripts = scripts.into_iter();
    scripts
        .map(|(name, ScriptBuilder(script))| (name, script))
        .collect()
}

/// Concurrent blind writes by two clients.
fn two_concurrent_writes() -> ScriptBuilder {
    let blind = ContextChoice::Blind;
    ScriptBuilder::default()
        .write(0, blind)
        .at_once()
        .write(1, blind)
}

/// Concurrent blind writes by five clients.
fn five_concurrent_writes() -> ScriptBuilder {
    (2..5).fold(two_concurrent_writes(), |script, client| {
        script.at_once().write(client, ContextChoice::Blind)
    })
}

/// The write scripts for stores without contexts.
fn without_contexts() -> Vec<(&'static str, ScriptBuilder)> {
    use ContextChoice::Blind;
    let script = ScriptBuilder::default;
    vec![
        (
            "a write replaces what its node holds",
            script().write(0, Blind).read(0).write(0, Blind).read(0),
        ),
        (
            "no write of several clients is lost",
            five_concurrent_writes().read(0),
        ),
    ]
}

/// The write scripts for stores whose writes name the versions that they replace.
fn with_contexts() -> Vec<(&'static str, ScriptBuilder)> {
    use ContextChoice::{Blind, LastRead, LastWrite};
    let script = ScriptBuilder::default;
    vec![
        (
            "of two writes without a context both values stay",
            two_concurrent_writes().read(2),
        ),
        (
            "of five writes without a context all values stay",
            five_concurrent_writes().read(0),
        ),
        (
            "a write with the context of a read replaces what was read",
            script().write(0, Blind).read(1).write(1, LastRead).read(2),
        ),
        (
            "a write with the context of the read before it resolves siblings",
            two_concurrent_writes().resolve(2).read(0),
        ),
        (
            "a write with an old context leaves what came after that context",
            script()
                .write(0, Blind)
                .read(1)
                .write(0, LastWrite)
                .write(1, LastRead)
                .read(2),
        ),
    ]
}

/// The delete scripts.
fn deletes(script: &impl Fn() -> ScriptBuilder) -> [(&'static str, ScriptBuilder); 3] {
    use ContextChoice::{Blind, LastRead, LastWrite};
    [
        (
            "a delete with the context of a read deletes what was read",
            script().write(0, Blind).read(1).delete(1, LastRead).read(2),
        ),
        (
            "a delete with an old context leaves what came after that context",
            script()
                .write(0, Blind)
                .read(1)
                .write(0, LastWrite)
                .delete(1, LastRead)
                .read(2),
        ),
        (
            "a deleted key can be written again",
            script()
                .write(0, Blind)
                .read(0)
                .delete(0, LastRead)
                .read(1)
                .write(1, LastRead)
                .read(2),
        ),
    ]
}
