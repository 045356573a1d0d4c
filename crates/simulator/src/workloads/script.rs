//! Short, fixed sequences of client steps.

/// A sequence of client steps.
#[derive(Clone, Debug)]
pub struct Script<A> {
    /// The steps.
    pub lines: Vec<ScriptLine<A>>,
    /// The number of values that the steps refer to.
    pub values: u32,
    /// Whether the next step begins concurrently with the last one.
    next_concurrent: bool,
}

/// One step of a script.
#[derive(Clone, Copy, Debug)]
pub struct ScriptLine<A> {
    /// The client that takes the step.
    pub client: u32,
    /// The key's index.
    pub key: u32,
    /// What the client does.
    pub act: A,
    /// Whether the step begins concurrently with the previous one, not after it.
    pub at_once: bool,
}

impl<A> Default for Script<A> {
    fn default() -> Self {
        Self {
            lines: Vec::new(),
            values: 0,
            next_concurrent: false,
        }
    }
}

impl<A> Script<A> {
    /// Adds a step, which begins when all before it have ended: a client does something with a key.
    #[must_use]
    pub fn act(mut self, client: u32, key: u32, act: A) -> Self {
        self.lines.push(ScriptLine {
            client,
            key,
            act,
            at_once: self.next_concurrent,
        });
        self.next_concurrent = false;
        self
    }

    /// Makes the next step begin concurrently with the last one, not after it.
    #[must_use]
    pub const fn at_once(mut self) -> Self {
        self.next_concurrent = true;
        self
    }

    /// Allocates the index of a new value, which no other step uses.
    pub fn value(&mut self) -> u32 {
        self.values += 1;
        self.values - 1
    }
}
