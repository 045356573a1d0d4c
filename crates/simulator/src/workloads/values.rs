//! The values of a plan while it is generated.

use serde_json::Value as Json;

/// The index of each number; used for lookups only.
#[expect(
    clippy::disallowed_types,
    reason = "nothing iterates it, so its order decides nothing"
)]
type Positions = std::collections::HashMap<u64, u32>;

/// The values of a plan while it is generated.
#[derive(Debug)]
pub struct PlanValues {
    /// The index of each number in the table. `None` if every write has a value of its own.
    positions: Option<Positions>,
    generate: fn(usize) -> Json,
    table: Vec<Json>,
}

impl PlanValues {
    /// Creates a table of numbers, in which drawing the same number again gives the same value.
    pub fn shared() -> Self {
        Self {
            positions: Some(Positions::default()),
            generate: Json::from,
            table: Vec::new(),
        }
    }

    /// Creates a table with a separate value for each write, which `generate` makes from its index.
    pub const fn unique(generate: fn(usize) -> Json) -> Self {
        Self {
            positions: None,
            generate,
            table: Vec::new(),
        }
    }

    /// Returns the index of the value for a drawn number. Adds the value if it is new.
    pub fn position(&mut self, number: u64) -> u32 {
        let next = u32::try_from(self.table.len()).unwrap_or(u32::MAX);
        if let Some(positions) = &mut self.positions {
            let position = *positions.entry(number).or_insert(next);
            if position == next {
                self.table.push(number.into());
            }
            return position;
        }
        self.table.push((self.generate)(next as usize));
        next
    }

    /// Returns the number of values.
    pub fn len(&self) -> usize {
        self.table.len()
    }

    /// Whether there are no values.
    pub fn is_empty(&self) -> bool {
        self.table.is_empty()
    }

    /// Returns the values, by index.
    pub fn into_table(self) -> Vec<Json> {
        self.table
    }
}

/// The plain text at a position, which a reader cannot take for a step number: `a` to `z`, then `a2` and so on.
pub(super) fn letters(position: usize) -> String {
    let letter = ('a'..='z').nth(position % 26).unwrap_or('a');
    match position / 26 {
        0 => letter.into(),
        round => format!("{letter}{}", round + 1),
    }
}
