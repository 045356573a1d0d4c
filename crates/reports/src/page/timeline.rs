//! Draws a recorded history around a violation to scale: a row for each operation, with time from left to right.
//!
//! For registers the rows follow the longest valid order, each with the register's value after it.

use maud::{Html, html};
use sibcheck_base::{numbers::count, outside::Outside};
use sibcheck_checkers::{
    AnyCheckedHistory, Invariant,
    history::{OpId, Status, TimeNs},
    registers::{self, LongestOrder},
    sequential::Exchange,
};

use super::{diagram::short, layout::pixels};
use crate::picture::Picture;

/// The most rows of each kind.
const MAX_ROWS: usize = 20;
/// The height of a row.
const ROW: i32 = 24;
/// The characters of an operation's description, and of a value.
const DESCRIPTION: usize = 46;
const VALUE: usize = 24;
/// Where the time axis begins, and its length.
const LEFT: i32 = 350;
const AXIS: i32 = 520;
const WIDTH: i32 = LEFT + AXIS + 210;

struct OperationRow {
    op: OpId,
    /// When it takes effect in the valid order, if it is part of that.
    point: Option<TimeNs>,
    /// The text to its right.
    note: String,
    is_wrong: bool,
}

/// The timeline of the violation at a position. `around` is the picture of the operations near its proof.
pub(super) fn timeline(checked: &dyn AnyCheckedHistory, at: usize, around: &Picture) -> Html {
    let (rows, caption) =
        longest_order(checked, at).unwrap_or_else(|| (nearest(around), String::new()));
    let interval = |row: &OperationRow| {
        let op = checked.operation(row.op);
        let completed = if op.status == Status::Info {
            None
        } else {
            op.completed
        };
        (op.invoked, completed)
    };
    // An operation with an unknown outcome may have begun long before the others.
    let begins = rows.iter().map(|row| match (interval(row), row.point) {
        ((_, None), Some(point)) => point,
        ((invoked, _), _) => invoked,
    });
    let begin = begins.min().unwrap_or(0);
    let ends = rows
        .iter()
        .map(interval)
        .map(|(invoked, completed)| completed.unwrap_or(invoked));
    let end = ends.max().unwrap_or(0).max(begin.saturating_add(1));
    let x = |time: TimeNs| {
        let offset = u128::from(time.clamp(begin, end) - begin) * u128::from(AXIS.unsigned_abs());
        LEFT + i32::try_from(offset / u128::from(end - begin).max(1)).unwrap_or(AXIS)
    };
    let height = ROW * (pixels(rows.len()) + 1) + 4;
    html! {
        h2 { "Timeline" }
        figure {
            div.scroll tabindex="0" role="group" aria-label="The operations to scale" {
                svg.diagram.w10.timeline viewBox={ "0 0 " (WIDTH) " " (height) } width=(WIDTH) height=(height) xmlns="http://www.w3.org/2000/svg" {
                    text.time x=(LEFT) y="14" { (around.time(begin)) }
                    text.time.last x=(LEFT + AXIS) y="14" { (around.time(end)) }
                    @if !caption.is_empty() { text.time x=(LEFT + AXIS + 24) y="14" { "value afterwards" } }
                    @for (top, row) in (1..).map(|row| row * ROW).zip(&rows) {
                        @let op = checked.operation(row.op);
                        @let [request, response] = checked.exchange(row.op, &|_| None);
                        @let text = format!("{}: {request} → {response}", Outside(&checked.metadata().clients[op.client as usize]));
                        @let from = x(op.invoked);
                        @let to = x(interval(row).1.unwrap_or(end));
                        g.bar.wrong[row.is_wrong].unknown[op.status != Status::Ok] data-find=(text) {
                            title { (around.time(op.invoked)) " " (text) "; " (row.note) }
                            path.leader d={ "M" (LEFT) " " (top + 10) "h" (AXIS) } {}
                            text class="asked" x="0" y=(top + 14) { (short(&text, DESCRIPTION)) }
                            rect x=(from) y=(top + 2) width=((to - from).max(3)) height="16" rx="3" {}
                            @if let Some(point) = row.point { circle.number cx=(x(point)) cy=(top + 10) r="4" {} }
                            text class=(if row.is_wrong { "expected" } else { "answered" }) x=(LEFT + AXIS + 24) y=(top + 14) { (short(&row.note, VALUE)) }
                        }
                    }
                }
            }
            figcaption { "Time runs from left to right, to scale. " (caption) }
        }
    }
}

/// The end of the longest valid order and the operations that cannot follow it, with a caption. `None` unless a
/// register or a model is not linearizable.
fn longest_order(
    checked: &dyn AnyCheckedHistory,
    at: usize,
) -> Option<(Vec<OperationRow>, String)> {
    let (last, length, refused, is_longest) = if let Some(model) = checked.of::<Exchange>() {
        let end = model.verdict.violations.get(at)?.finding.clone();
        (end.order, end.length, end.refused, true)
    } else {
        let registers = checked.of::<registers::history::Action>()?;
        let violation = registers
            .verdict
            .violations
            .get(at)
            .filter(|violation| violation.invariant == Invariant::Linearizability)?;
        let order = LongestOrder::of(&registers.history, violation.key, MAX_ROWS);
        let refused = order
            .rejected
            .iter()
            .map(|op| (*op, "cannot come next".to_owned()));
        (
            order.last,
            order.length,
            refused.collect(),
            order.is_longest,
        )
    };
    let caption = format!(
        "The longest valid order{} has {}{}. A dot marks the earliest moment at which each can take effect.",
        if is_longest {
            ""
        } else {
            " that a bounded search found"
        },
        count(length as u64, "operation"),
        if length > last.len() {
            format!(", of which the last {} are drawn", last.len())
        } else {
            String::new()
        },
    );
    let mut point = 0;
    let ordered = last.into_iter().map(|(op, note)| {
        point = checked.operation(op).invoked.max(point);
        OperationRow {
            op,
            point: Some(point),
            note: Outside(note).to_string(),
            is_wrong: false,
        }
    });
    let rejected = refused.into_iter().take(MAX_ROWS);
    let rejected = rejected.map(|(op, reason)| OperationRow {
        op,
        point: None,
        note: format!("✗ {}", Outside(reason)),
        is_wrong: true,
    });
    Some((ordered.chain(rejected).collect(), caption))
}

/// The steps of the proof, and the operations just before its last one.
fn nearest(around: &Picture) -> Vec<OperationRow> {
    let last = around
        .bars
        .iter()
        .rposition(|bar| bar.number.is_some())
        .unwrap_or(0);
    let bars = around.bars.iter().enumerate().take(last + 1);
    let bars = bars.filter(|(at, bar)| bar.number.is_some() || last - at < MAX_ROWS);
    bars.map(|(_, bar)| OperationRow {
        op: bar.op,
        point: None,
        note: bar
            .number
            .map_or(String::new(), |number| format!("step {number}")),
        is_wrong: bar.expected.is_some(),
    })
    .collect()
}
