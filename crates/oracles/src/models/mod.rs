//! Brute force for the built-in models, over concrete stores.
//!
//! A history is drawn from a store that now and then falls back to an earlier state. Then some fields of its responses are
//! hidden. It is linearizable if some run of the correct store agrees with the fields that are left.

mod stores;

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};

use stores::StoreState;

/// Returns a number below its argument.
pub type Choose<'a> = &'a mut dyn FnMut(usize) -> usize;

struct ModelOperation {
    start: usize,
    /// `None` if it has timed out.
    end: Option<usize>,
    request: Json,
    response: Json,
}

fn draw(model: &str, choose: Choose<'_>) -> Vec<ModelOperation> {
    let is_lock = matches!(model, "mutex" | "owned-mutex" | "fenced-mutex");
    let mut states = vec![StoreState::first(is_lock)];
    let mut busy_until = [0; 7];
    let operations = (0..4 + choose(4)).map(|at| {
        // Invocations have even times, and completions odd ones.
        let start = 2 * (20 + 4 * at - choose(7));
        let end = (choose(5) < 4).then(|| 2 * (20 + 4 * at + choose(7)) + 1);
        let process = busy_until
            .iter()
            .position(|until| *until < start)
            .unwrap_or(0);
        busy_until[process] = end.unwrap_or(usize::MAX);
        let state = &states[states.len().saturating_sub([1, 1, 3][choose(3)])];
        let mut request = state.request(model, choose);
        request["process"] = process.into();
        let mut results = state.execute(model, &request);
        let (mut response, next) = results.swap_remove((choose(4) / 3).min(results.len() - 1));
        states.push(next);
        if let Some(fields) = response.as_object_mut() {
            fields.retain(|name, _| {
                end.is_some() && (name == "ok" || name == "value" && !is_lock || choose(3) < 2)
            });
        }
        ModelOperation {
            start,
            end,
            request,
            response,
        }
    });
    operations.collect()
}

/// Tries every order and every choice of the store.
fn is_linearizable(model: &str, operations: &[ModelOperation]) -> bool {
    let mut open = vec![(StoreState::default(), 0_u8)];
    let mut seen = BTreeSet::new();
    while let Some((state, placed)) = open.pop() {
        let left = || {
            operations
                .iter()
                .enumerate()
                .filter(|(at, _)| placed >> at & 1 == 0)
        };
        let Some(deadline) = left().filter_map(|(_, operation)| operation.end).min() else {
            return true;
        };
        for (at, operation) in left().filter(|(_, operation)| operation.start < deadline) {
            for (response, next) in state.execute(model, &operation.request) {
                let mut observed_fields = operation.response.as_object().into_iter().flatten();
                let next = (next, placed | 1 << at);
                if observed_fields.all(|(name, value)| response[name] == *value)
                    && seen.insert(next.clone())
                {
                    open.push(next);
                }
            }
        }
    }
    false
}

/// Draws a history for the model of this name. Returns its JSON lines, and whether it is linearizable.
pub fn history(model: &str, choose: Choose<'_>) -> (String, bool) {
    let operations = draw(model, choose);
    let mut lines = Vec::new();
    for ModelOperation {
        start,
        end,
        request,
        response,
    } in &operations
    {
        for (kind, time, event) in [("invoke", Some(*start), request), ("ok", *end, response)] {
            let mut event = event.clone();
            event["type"] = kind.into();
            event["time"] = json!(time);
            event["process"] = request["process"].clone();
            lines.extend(time.map(|_| event.to_string()));
        }
    }
    (lines.join("\n"), is_linearizable(model, &operations))
}
