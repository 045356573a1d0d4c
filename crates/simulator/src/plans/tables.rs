//! The tables of a plan: its keys and values, which steps name by position.

use std::collections::BTreeSet;

use serde_json::Value as Json;
use sibcheck_base::sorting::Gather as _;
use sibcheck_stores::Key;

use crate::workloads::{Schema as _, Workload, with_schema, with_workload};

use super::{Plan, PlanStep};

impl Plan {
    /// The plain key at a position.
    pub(crate) fn plain_key(&self, position: usize) -> Key {
        let dialect = self.program.as_ref();
        let own = dialect.and_then(
            |dialect| with_schema!(dialect.schema(), W, schema => schema.plain_key(position)),
        );
        own.unwrap_or_else(|| with_workload!(self.workload(), W => W::plain_key(position)))
    }

    /// The first plain key after those of the table that is not in it. An unusual key may look like a plain one. O(keys).
    pub(super) fn free_key(&self) -> Key {
        let mut plain = (self.keys.len()..).map(|at| self.plain_key(at));
        let free = plain.find(|key| !self.keys.contains(key));
        free.unwrap_or_else(|| self.plain_key(0))
    }

    /// The plain value at a position.
    pub(crate) fn plain_value(&self, position: usize) -> Json {
        let of_program = self.program.is_some();
        with_workload!(self.workload(), W => W::plain_value(position, of_program))
    }

    /// The first plain value, from a position on, that is not in the table yet. O(values).
    fn free_value(&self, from: usize) -> Json {
        let mut plain = (from..).map(|at| self.plain_value(at));
        let free = plain.find(|value| !self.values.contains(value));
        free.unwrap_or(Json::Null)
    }

    /// Adds a plain value that is not in the table yet, and returns its position. O(values).
    pub(super) fn add_plain_value(&mut self) -> u32 {
        let position = self.values.len();
        let value = self.free_value(position);
        self.values.push(value);
        u32::try_from(position).unwrap_or(u32::MAX)
    }

    /// The plan of a scenario without the clients that use any other key than the one at this position.
    #[must_use]
    pub fn of_key(&self, key: u32) -> Self {
        let mut plan = self.clone();
        plan.clients
            .retain(|steps| steps.iter().all(|step| step.keys() == [key]));
        plan.drop_unused_entries();
        plan
    }

    /// Drops the keys and the values that no step uses.
    pub fn drop_unused_entries(&mut self) {
        self.drop_unused_keys();
        self.drop_unused_values();
    }

    /// Drops the keys that no step uses. If no key is left, adds a plain one.
    pub(super) fn drop_unused_keys(&mut self) {
        let used: BTreeSet<u32> = self
            .clients
            .iter()
            .flatten()
            .flat_map(PlanStep::keys)
            .gather();
        let moves = kept(&mut self.keys, &used);
        for step in self.clients.iter_mut().flatten() {
            step.map_keys(|key, _| moves(key));
        }
        if self.keys.is_empty() {
            let plain = self.plain_key(0);
            self.keys.push(plain);
        }
    }

    /// Drops the values that no step uses.
    pub(super) fn drop_unused_values(&mut self) {
        let steps = self.clients.iter().flatten();
        let used: BTreeSet<u32> = steps.flat_map(|step| step.act.values()).gather();
        let moves = kept(&mut self.values, &used);
        for step in self.clients.iter_mut().flatten() {
            step.act = step.act.with_values(&moves);
        }
    }
}

/// Keeps only the used entries of a table, and returns a function from old to new positions.
/// O(entries · log used).
fn kept<T>(table: &mut Vec<T>, used: &BTreeSet<u32>) -> impl Fn(u32) -> u32 + use<T> {
    let mut position = 0;
    table.retain(|_| {
        position += 1;
        used.contains(&(position - 1))
    });
    let used: Vec<u32> = used.iter().copied().collect();
    move |old| {
        let new = used.binary_search(&old).unwrap_or(0);
        u32::try_from(new).unwrap_or(u32::MAX)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::{SeededChoices, Shape, generate};
    use crate::workloads::siblings::Act;
    use sibcheck_stores::Store;

    #[test]
    fn what_is_not_used_is_dropped_and_the_rest_keeps_its_meaning() {
        let shape = Shape::new(Store::DOTTED);
        let mut plan = generate(&shape, &mut SeededChoices::new(1), String::new());
        plan.keys = vec!["a".into(), "b".into(), "c".into()];
        plan.values = vec![json!(0), json!([1]), json!("2"), json!(null)];
        plan.clients.truncate(1);
        plan.clients[0].truncate(2);
        plan.clients[0][0].key = 1;
        plan.clients[0][0].act = Act::Resolve { value: 3 }.into();
        plan.clients[0][1].key = 2;
        plan.clients[0][1].act = Act::Resolve { value: 1 }.into();
        plan.drop_unused_keys();
        plan.drop_unused_values();
        assert_eq!(plan.keys, ["b", "c"]);
        assert_eq!(plan.values, [json!([1]), json!(null)]);
        let [first, second] = [0, 1].map(|at| plan.clients[0][at].clone());
        assert_eq!(
            (first.key, first.act),
            (0, Act::Resolve { value: 1 }.into())
        );
        assert_eq!(
            (second.key, second.act),
            (1, Act::Resolve { value: 0 }.into())
        );
        plan.clients.clear();
        plan.drop_unused_keys();
        assert_eq!(plan.keys, ["k1"]);
    }
}
