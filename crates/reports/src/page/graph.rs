//! Draws how the siblings of a key came to be: its versions from left to right, and which replaced which.

use sibcheck_base::sorting::Order;

use maud::{Html, html};

use crate::picture::{Replacement, StoredVersion, Versions};

use super::{diagram::short, layout::pixels};

/// The width of a version.
const WIDTH: i32 = 196;
/// Its height.
const HEIGHT: i32 = 74;
/// The room between two columns, for the arrows.
const ACROSS: i32 = 108;
/// The room between two rows.
const DOWN: i32 = 22;

/// The versions as an element.
pub(super) fn graph(versions: &Versions) -> Html {
    let places = places(versions);
    let columns = places
        .iter()
        .map(|(column, _)| column + 1)
        .max()
        .unwrap_or(1);
    let rows = places.iter().map(|(_, row)| row + 1).max().unwrap_or(1);
    let width = columns * (WIDTH + ACROSS) - ACROSS + 8;
    let height = rows * (HEIGHT + DOWN) + 4;
    let wrong = versions
        .disagreement
        .as_ref()
        .map_or(&[][..], |found| &found.versions);
    let class = format!("diagram versions w{}", (width / 100).clamp(3, 20));
    html! {
        svg class=(class) viewBox={ "0 0 " (width) " " (height) } width=(width) height=(height)
            role="group" aria-label={ "The versions of " (versions.key) } xmlns="http://www.w3.org/2000/svg" {
            defs {
                @for kind in ["both", "context", "clock"] {
                    marker id={ "replaced-" (kind) } class={ "head " (kind) } viewBox="0 0 8 8" refX="7" refY="4"
                        markerUnits="userSpaceOnUse" markerWidth="10" markerHeight="10" orient="auto" { path d="M0 0L8 4L0 8z" {} }
                }
            }
            @for replaced in &versions.replaced {
                // Of the edges that lead to a version, the most suspicious one is labelled.
                @let rivals = versions.replaced.iter().filter(|other| other.by == replaced.by);
                @let labelled = rivals.min_by_key(|other| (other.by_context, other.by_clock, other.old));
                (edge(replaced, &places, wrong, labelled == Some(replaced)))
            }
            @for (at, stored) in versions.stored.iter().enumerate() {
                @let (column, row) = places[at];
                @let x = column * (WIDTH + ACROSS) + 4;
                @let y = row * (HEIGHT + DOWN) + 4;
                @let kept = kept(stored);
                @let version = stored.version.clone().unwrap_or_else(|| "no clock reported".to_owned());
                g class={ "version" @if wrong.contains(&at) { " wrong" } @if stored.kept_at.is_empty() { " gone" } @if stored.is_lost { " lost" } }
                    data-find={ (stored.value) " " (stored.who) " " (version) } {
                    title { (stored.value) ", written by " (stored.who) ", " (version) ", " (kept) }
                    rect x=(x) y=(y) width=(WIDTH) height=(HEIGHT) rx="6" {}
                    text class="asked" x=(x + 9) y=(y + 19) { (short(&stored.value, 12)) }
                    text class="who" x=(x + WIDTH - 9) y=(y + 19) { (short(&stored.who, 11)) }
                    text class="answered" x=(x + 9) y=(y + 39) { (short(&version, 24)) }
                    text class="kept" x=(x + 9) y=(y + 60) { (short(&kept, 26)) }
                }
            }
        }
    }
}

/// What became of a version.
fn kept(stored: &StoredVersion) -> String {
    match stored.kept_at.join(", ").as_str() {
        "" if stored.is_lost => "✗ lost: in no final read".to_owned(),
        "" => "in no final read".to_owned(),
        nodes => format!("in the end at {nodes}"),
    }
}

/// The column and row of each version: one column after all that it replaced.
fn places(versions: &Versions) -> Vec<(i32, i32)> {
    let mut columns = vec![0_usize; versions.stored.len()];
    let mut replaced = versions.replaced.clone();
    replaced.order_by_key(|replaced| (replaced.by, replaced.old));
    for pair in replaced.iter().filter(|pair| pair.old < pair.by) {
        columns[pair.by] = columns[pair.by].max(columns[pair.old] + 1);
    }
    let mut rows = vec![0; columns.len() + 1];
    let place = |column: &usize| {
        let row = rows[*column];
        rows[*column] += 1;
        (pixels(*column), row)
    };
    columns.iter().map(place).collect()
}

fn edge(replaced: &Replacement, places: &[(i32, i32)], wrong: &[usize], is_labelled: bool) -> Html {
    let (from, above) = places[replaced.old];
    let (to, below) = places[replaced.by];
    let middle = |row: i32| row * (HEIGHT + DOWN) + 4 + HEIGHT / 2;
    let left = from * (WIDTH + ACROSS) + 4 + WIDTH;
    let right = to * (WIDTH + ACROSS) + 1;
    let (kind, label) = match (replaced.by_context, replaced.by_clock) {
        (true, true) => ("both", "replaced by"),
        (true, false) => ("context", "by context"),
        (false, _) => ("clock", "by clock only"),
    };
    let is_wrong = wrong.contains(&replaced.old) && wrong.contains(&replaced.by);
    let start = middle(above);
    let end = middle(below);
    let bend = i32::midpoint(left, right);
    html! {
        g class={ "replaced " (kind) @if is_wrong { " wrong" } } {
            path d={ "M" (left) " " (start) "C" (bend) " " (start) " " (bend) " " (end) " " (right) " " (end) }
                marker-end={ "url(#replaced-" (kind) ")" } {}
            title { (label) }
            @if is_labelled { text x=(right - ACROSS / 2 + 2) y=(end - 8) { (label) } }
        }
    }
}
