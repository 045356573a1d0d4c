//! The timeline of a run on the page, with its filter.
//!
//! Rows come in chunks, of which a browser lays out only the visible ones.

use std::collections::BTreeSet;

use maud::{Html, html};
use sibcheck_base::{
    numbers::count,
    readable::shortened,
    sorting::{Gather as _, Order},
};
use sibcheck_checkers::AnyCheckedHistory;
use sibcheck_simulator::trace::TraceEvent;

use crate::timeline::{self, Category, TimelineRow};

/// The limits for the rows of one page.
const MAX_ROWS: usize = 150_000;
const MAX_BYTES: usize = 24 << 20;
const MAX_ROW_LENGTH: usize = 8_000;
/// The style sheet estimates the height of a chunk from this.
const CHUNK_ROWS: usize = 200;

/// The id of the row at which a step of the proof with this name begins.
pub(super) fn step_id(name: &str, step: usize) -> String {
    format!("{name}-moment-{step}")
}

/// The timeline of a run whose leading proof has this name.
pub(super) fn events(checked: &dyn AnyCheckedHistory, trace: &[TraceEvent], name: &str) -> Html {
    let rows = timeline::rows(checked, trace);
    let displayed = select(&rows);
    let mut categories: BTreeSet<Category> = rows.iter().map(|row| row.category).gather();
    categories.remove(&Category::Proof);
    let position = |name: &str| {
        checked
            .metadata()
            .nodes
            .iter()
            .position(|node| node == name)
    };
    // The row of a client or of a service belongs to the node at its other end.
    let node = |row: &TimelineRow| position(&row.place).or_else(|| position(&row.peer.as_ref()?.1));
    html! {
        h2 { "Timeline" }
        @if displayed.len() < rows.len() {
            p { "Cut to the events nearest to the proof: " code { "timeline.txt" } " has " (count((rows.len() - displayed.len()) as u64, "more line")) "." }
        }
        div.events {
            form autocomplete="off" hidden {
                @for (position, node) in checked.metadata().nodes.iter().enumerate() {
                    label { input type="checkbox" name="node" value=(position) checked; (node) }
                }
                @for category in categories {
                    label { input type="checkbox" name="category" value=(category.name()) checked; (category.name()) }
                }
                label { "Filter " input type="search" name="text" placeholder="any text"; }
                output {}
            }
            div.rows tabindex="0" role="group" aria-label="Messages, faults and logs in order of time" {
                @for chunk in displayed.chunks(CHUNK_ROWS) {
                    div.chunk {
                        @for (at, line) in chunk {
                            @let row = &rows[*at];
                            div class=(row.category.name()) data-node=[node(row)] id=[row.step.map(|step| step_id(name, step))] { (line) }
                        }
                    }
                }
            }
        }
    }
}

/// The positions and lines of the rows that fit, in order. Those nearest to the proof, or else to the end, are preferred.
fn select(rows: &[TimelineRow]) -> Vec<(usize, String)> {
    let mut nearest: Vec<usize> = (0..rows.len()).collect();
    let proof: Vec<usize> = nearest
        .iter()
        .copied()
        .filter(|at| rows[*at].category == Category::Proof)
        .collect();
    nearest.sort_by_cached_key(|at| {
        proof
            .iter()
            .map(|step| step.abs_diff(*at))
            .min()
            .unwrap_or(rows.len() - at)
    });
    let lines = nearest
        .into_iter()
        .take(MAX_ROWS)
        .map(|at| (at, shortened(&rows[at].to_string(), MAX_ROW_LENGTH)));
    let mut bytes = 0;
    let fitting = lines.take_while(|(_, line)| {
        bytes += line.len();
        bytes <= MAX_BYTES
    });
    let mut displayed: Vec<_> = fitting.collect();
    displayed.order_by_key(|(at, _)| *at);
    displayed
}
