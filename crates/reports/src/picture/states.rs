//! The states of replicas, which the traces of built-in stores record where they change.

use std::collections::{BTreeMap, BTreeSet};

use sibcheck_base::sorting::Gather as _;
use sibcheck_checkers::{
    AnyCheckedHistory, display,
    history::{Name, TimeNs},
};
use sibcheck_simulator::trace::{StateEvent, TraceEvent};

use super::{steps::Steps, trace::MAX_EVENTS};

/// The part of a Raft node's state that is dropped first, since it changes with every write.
const LOG: &str = "log";

/// All state changes of a run, in order.
#[derive(Debug, Default)]
pub struct States(Vec<StateEvent>);

/// What changed, a line for each part, by time and node.
pub(super) type Changes = BTreeMap<(TimeNs, u32), Vec<String>>;

impl States {
    /// Reads the state changes of a trace. O(length).
    pub(crate) fn read(trace: &[TraceEvent]) -> Self {
        let changes = trace
            .iter()
            .take(MAX_EVENTS)
            .filter_map(|event| match event {
                TraceEvent::State(change) => Some(change.clone()),
                _ => None,
            });
        Self(changes.collect())
    }

    /// The last `max` changes in a span of time that concern the steps. Earlier states count as changes at its start.
    pub(super) fn during(
        &self,
        checked: &dyn AnyCheckedHistory,
        steps: &Steps,
        (begin, end): (TimeNs, TimeNs),
        max: usize,
    ) -> Changes {
        let keys: BTreeSet<&str> = checked.metadata().keys.iter().map(Name::as_str).gather();
        let drawn = steps.drawn.iter().filter_map(|op| {
            checked
                .metadata()
                .keys
                .get(checked.operation(*op).key as usize)
        });
        let drawn: BTreeSet<&str> = drawn.map(Name::as_str).gather();
        let collect = |with_logs: bool| {
            let mut latest = BTreeMap::new();
            for change in self.0.iter().take_while(|change| change.ns <= end) {
                let part = change.part.as_str();
                let is_key = keys.contains(part) && change.state.starts_with('[');
                let is_wanted = if is_key {
                    drawn.contains(part)
                } else {
                    with_logs || part != LOG
                };
                let node = (0..)
                    .zip(checked.metadata().nodes)
                    .find(|(_, name)| **name == change.node);
                if let Some((node, _)) = node
                    && is_wanted
                {
                    // Logs matter only once there are operations.
                    let from = if part == LOG {
                        steps.span.0.saturating_sub(1).max(begin)
                    } else {
                        begin
                    };
                    let key =
                        (is_key && drawn.len() > 1).then(|| format!("{}: ", display::key(part)));
                    let line: &mut String =
                        latest.entry((change.ns.max(from), node, part)).or_default();
                    // A value that is overwritten in the instant in which it is written must still show.
                    *line = if is_key && change.ns >= from && !line.is_empty() {
                        format!("{line} → {}", change.state)
                    } else {
                        key.unwrap_or_default() + &change.state
                    };
                }
            }
            let mut changes = Changes::new();
            for ((at, node, _), line) in latest {
                changes.entry((at, node)).or_default().push(line);
            }
            changes
        };
        let mut changes = collect(true);
        if changes.len() > max {
            changes = collect(false);
        }
        while changes.len() > max {
            changes.pop_first();
        }
        changes
    }
}
