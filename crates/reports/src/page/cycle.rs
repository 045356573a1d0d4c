//! Draws a cycle of transactions: one below the other, each arrow with its dependency and key, and the last arrow back up.

use maud::{Html, html};
use sibcheck_checkers::{
    AnyCheckedHistory, display,
    history::OpId,
    transactions::{Transaction, label_in_proof},
};

use super::diagram::short;

/// The size of a transaction's box.
const WIDTH: i32 = 440;
const HEIGHT: i32 = 50;
/// The room below a box for its arrow, and at the left for the arrow that closes the cycle.
const GAP: i32 = 40;

/// How many characters fit into a line of a box.
const LINE: usize = 58;

/// The cycle of a violation, with the reason for each edge; `None` if the violation is no cycle.
pub(super) fn cycle(checked: &dyn AnyCheckedHistory, at: usize, name: &str) -> Option<Html> {
    let violation = checked.of::<Transaction>()?.verdict.violations.get(at)?;
    let edges = violation.finding.cycle();
    edges.first()?;
    let label = |op: OpId| label_in_proof(violation, op);
    let top = |row: i32| GAP / 2 + row * (HEIGHT + GAP);
    let rows = i32::try_from(edges.len()).ok()?;
    let width = GAP + WIDTH + 4;
    let height = top(rows) + 4;
    let middle = GAP + 60;
    let marker = format!("{name}-precedes");
    Some(html! {
        figure {
            svg.diagram.w5.dependencies viewBox={ "0 0 " (width) " " (height) } width=(width) height=(height)
                role="group" aria-label="The cycle of transactions" xmlns="http://www.w3.org/2000/svg" {
                defs {
                    marker id=(marker) class="head cycle" viewBox="0 0 8 8" refX="7" refY="4"
                        markerUnits="userSpaceOnUse" markerWidth="10" markerHeight="10" orient="auto" { path d="M0 0L8 4L0 8z" {} }
                }
                @for (row, edge) in (0..).zip(edges) {
                    @let y = top(row);
                    @let bottom = y + HEIGHT;
                    @let [steps, _] = checked.exchange(edge.from, &|_| None);
                    @let client = &checked.metadata().clients[checked.operation(edge.from).client as usize];
                    g.version data-find=(steps) {
                        title { (label(edge.from)) ": " (steps) }
                        rect x=(GAP) y=(y) width=(WIDTH) height=(HEIGHT) rx="6" {}
                        text class="asked" x=(GAP + 9) y=(y + 19) { (label(edge.from)) }
                        text.who x=(GAP + WIDTH - 9) y=(y + 19) { (short(&client.to_string(), LINE / 2)) }
                        text class="answered" x=(GAP + 9) y=(y + 39) { (short(&steps, LINE)) }
                    }
                    g.message.bad {
                        @let way = if row + 1 < rows {
                            format!("V{}", top(row + 1))
                        } else {
                            format!("V{}H{}V{}H{GAP}", top(rows), GAP / 3, top(0) + HEIGHT / 2)
                        };
                        path d={ "M" (middle) " " (bottom) (way) } marker-end={ "url(#" (marker) ")" } {}
                        text.beside x=(middle + 10) y=(bottom + GAP / 2 + 4) {
                            (edge.dependency.name())
                            @if let Some(key) = edge.key { " on key " (short(&display::key(checked.metadata().keys[key as usize].as_str()), LINE / 2)) }
                        }
                    }
                }
            }
            figcaption { "Each transaction must precede the next, and the last one the first." }
        }
        ul.relations { @for line in checked.violation(at).timeline().links.lines() { li { (line) } } }
    })
}
