//! Shortens a long response around the part that a finding names. Cutting its text in the middle would often hide that part.

use serde_json::Value as Json;

use super::{Call, CollectionFinding, CollectionHistory};
use crate::{display, history::OpId};

/// The most elements of a list that are shown because the finding names them.
const MAX_NAMED: usize = 3;

/// The response of an operation in the proof of a finding; `None` if the usual form will do.
pub(super) fn response(
    history: &CollectionHistory,
    finding: &CollectionFinding,
    op: OpId,
) -> Option<String> {
    let action = &history.operations[op.at()].action;
    if !display::is_long(&action.response.text()) {
        return None;
    }
    let (offset, element) = named(history, finding);
    let excerpt = |list: &[Json]| {
        let is_poll = action.call == Call::Poll;
        let offset_at = |at: usize| list[at][0].as_u64();
        let is_named = |at: &usize| match offset {
            // A missing offset is shown by the messages around its place.
            Some(_) => {
                offset_at(*at) == offset
                    || offset_at(*at) > offset && (*at == 0 || offset_at(at - 1) < offset)
            }
            None if is_poll => element.as_ref() == Some(&list[*at][1]),
            None => element.as_ref() == Some(&list[*at]),
        };
        let named: Vec<_> = (0..list.len()).filter(is_named).take(MAX_NAMED).collect();
        around(list, &named)
    };
    match action.response.to_json() {
        Json::Array(list)
            if element
                .as_ref()
                .is_some_and(|element| list.contains(element)) =>
        {
            Some(excerpt(&list))
        }
        Json::Object(logs) if action.call == Call::Poll => {
            let logs = logs.iter().filter_map(|(key, log)| {
                Some(format!(
                    "{}:{}",
                    display::value(&Json::from(key.as_str())),
                    excerpt(log.as_array()?)
                ))
            });
            Some(format!("{{{}}}", logs.collect::<Vec<_>>().join(",")))
        }
        _ => None,
    }
}

/// The offset or the element that a finding is about.
fn named(history: &CollectionHistory, finding: &CollectionFinding) -> (Option<u64>, Option<Json>) {
    match finding {
        CollectionFinding::TwoMessages { offset, .. }
        | CollectionFinding::WentBack { offset, .. }
        | CollectionFinding::Skipped { offset, .. } => (Some(*offset), None),
        CollectionFinding::FromNowhere { element, .. } => (None, Some(element.to_json())),
        CollectionFinding::Repeated { write, .. }
        | CollectionFinding::Missing { write, .. }
        | CollectionFinding::Vanished { write, .. } => {
            let write = &history.operations[write.at()].action;
            let mut request = write.request.to_json();
            match write.call {
                Call::Send => {
                    let offset = match finding {
                        CollectionFinding::Missing { .. } => write.response.as_u64(),
                        _ => None,
                    };
                    (offset, request.get_mut("msg").map(Json::take))
                }
                _ => (None, Some(request)),
            }
        }
        _ => (None, None),
    }
}

/// A list with only the elements at these positions and their predecessors, or else its last one.
fn around(list: &[Json], named: &[usize]) -> String {
    let is_included = |at: usize| {
        named.contains(&at) || named.contains(&(at + 1)) || named.is_empty() && at + 1 == list.len()
    };
    let mut parts = Vec::new();
    for (at, element) in list.iter().enumerate() {
        if is_included(at) {
            parts.push(display::value(element));
        } else if at == 0 || is_included(at - 1) {
            parts.push("…".to_owned());
        }
    }
    format!("[{}]", parts.join(","))
}
