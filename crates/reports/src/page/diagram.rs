//! Draws a picture as SVG: what is in the file is all that is needed to see it.

use maud::{Html, html};
use sibcheck_base::outside::{Outside, OutsideLines};
use sibcheck_checkers::{explanation::moment, history::Status};
use textwrap::core::display_width;

use crate::picture::{
    Arrow, Bar, Fate, Lane, Picture, Reason, Relation, Span, SpanKind, fate_label,
};

use super::layout::{
    Anchor, HEAD, INSIDE, LABEL_LINE, LINE, Label, LabelKind, Layout, NODE, TRACK, pixels,
};

/// The picture as an element. `name` tells apart the pictures of a page, and the steps of the first one link to the
/// rows of its table.
pub(super) fn diagram(picture: &Picture, name: &str, label: &str) -> Html {
    let layout = Layout::of(picture);
    let width = layout.width;
    let height = layout.height;
    // Style sheets cannot compute with attributes, so each width has a class.
    let class = format!("diagram w{}", (width / 100).clamp(3, 20));
    html! {
        svg class=(class) viewBox={ "0 0 " (width) " " (height) } width=(width) height=(height)
            role="group" aria-label=(label) xmlns="http://www.w3.org/2000/svg" {
            (markers(name))
            @for (at, lane) in picture.lanes.iter().enumerate() { (self::lane(lane, layout.lanes[at], height, picture.is_script)) }
            @for (span, place) in picture.spans.iter().zip(&layout.spans) { (self::span(span, *place, picture, &layout)) }
            @for bar in &picture.bars { (leader(bar, picture, &layout)) }
            @for (at, bar) in picture.bars.iter().enumerate() { (request_line(at, bar, picture, &layout)) }
            @for (arrow, place) in picture.arrows.iter().zip(&layout.arrows) {
                (self::arrow(arrow, *place, picture, &layout, name))
            }
            @for (at, bar) in picture.bars.iter().enumerate() { (self::bar(at, bar, picture, &layout, name)) }
            @for label in &layout.labels { (self::label(label)) }
            @for (relation, place) in picture.relations.iter().zip(&layout.tracks) {
                (self::relation(relation, *place, &layout, name))
            }
        }
    }
}

/// The heads of arrows.
fn markers(name: &str) -> Html {
    html! {
        defs {
            @for kind in ["message", "bad", "seen-by", "context", "program-order", "real-time", "cycle"] {
                marker id={ (name) "-" (kind) } class={ "head " (kind) } viewBox="0 0 8 8" refX="7" refY="4"
                    markerUnits="userSpaceOnUse" markerWidth="10" markerHeight="10" orient="auto-start-reverse" { path d="M0 0L8 4L0 8z" {} }
            }
        }
    }
}

fn lane(lane: &Lane, middle: i32, height: i32, is_replica: bool) -> Html {
    let name = Outside(&lane.name).to_string();
    let class = if lane.is_node() {
        "lane node"
    } else {
        "lane client"
    };
    html! {
        g class=(class) data-find=(name) {
            path d={ "M" (middle) " " (HEAD - 18) "V" (height - 8) } {}
            text x=(middle) y="18" { (short(&name, 16)) }
            text class="kind" x=(middle) y="34" { @if is_replica { "replica" } @else if lane.is_node() { "node" } @else { "client" } }
            title { (name) }
        }
    }
}

/// A text that fits into this many columns.
pub(super) fn short(text: &str, most: usize) -> String {
    if display_width(text) <= most {
        return text.to_owned();
    }
    let mut kept: String = text.chars().take(most - 1).collect();
    while display_width(&kept) >= most {
        kept.pop();
    }
    kept + "…"
}

/// A fault: a band on the lane of its node, or a wall between nodes that a partition keeps apart.
fn span(span: &Span, (top, end): (i32, Option<i32>), picture: &Picture, layout: &Layout) -> Html {
    let bottom = end.unwrap_or(layout.height - 8);
    let description = Outside(&span.text).to_string();
    let walls: Vec<_> = span.walls(picture.lanes.len()).collect();
    let banded_lanes: &[usize] = if walls.is_empty() { &span.lanes } else { &[] };
    html! {
        g class="fault" data-find={ (names(span, picture)) " " (description) } {
            title { (description) }
            @for (left, ..) in &walls { path class="wall" d={ "M" (layout.between(*left)) " " (top) "V" (bottom) } {} }
            @for x in banded_lanes.iter().map(|lane| layout.lanes[*lane]) {
                rect class={ "band " (class(&span.kind)) } x=(x - 9) y=(top) width="18" height=(bottom - top) {}
                @if span.kind.restarts() { path class="end" d=(cross(x, top + 2)) {} }
                @if span.kind.restarts() && end.is_some() { circle class="back" cx=(x) cy=(bottom + 2) r="4" {} }
            }
        }
    }
}

fn label(label: &Label) -> Html {
    let kind = match label.kind {
        LabelKind::Message => "label",
        LabelKind::Fault | LabelKind::Restart => "label hit-by-fault",
        LabelKind::State => "label state",
        LabelKind::Name => "label name",
    };
    let anchor = match label.anchor {
        Anchor::Start => "start",
        Anchor::Middle => "middle",
        Anchor::End => "end",
    };
    let widest = label.lines.iter().map(|line| display_width(line)).max();
    let width = (pixels(widest.unwrap_or(0)) * 7 + 10).min(NODE - 4);
    html! {
        g class=(kind) data-find=(label.whole) {
            title { (label.whole) }
            @if label.kind == LabelKind::State {
                rect x=(label.x - width / 2) y=(label.y) width=(width) height=(pixels(label.lines.len()) * LABEL_LINE + 4) rx="4" {}
            }
            text text-anchor=(anchor) y=(label.y - 1) {
                @for line in &label.lines { tspan x=(label.x) dy=(LABEL_LINE) { (line) } }
            }
        }
    }
}

const fn class(kind: &SpanKind) -> &'static str {
    match kind {
        SpanKind::Crash
        | SpanKind::PowerLoss
        | SpanKind::DiskLoss
        | SpanKind::OldDisk
        | SpanKind::Stop
        | SpanKind::Upgrade => "down",
        SpanKind::Pause | SpanKind::Leave => "away",
        SpanKind::Messages | SpanKind::Partition(_) | SpanKind::Clock | SpanKind::Event(_) => "odd",
    }
}

fn names(span: &Span, picture: &Picture) -> String {
    let lanes = span
        .lanes
        .iter()
        .filter_map(|lane| picture.lanes.get(*lane));
    let names: Vec<String> = lanes.map(|lane| Outside(&lane.name).to_string()).collect();
    names.join(" ")
}

/// The lane after which a partition stopped a message.
fn wall_on_the_way(arrow: &Arrow, picture: &Picture) -> Option<usize> {
    if arrow.fate != Fate::Cut {
        return None;
    }
    let between = arrow.from.min(arrow.to)..arrow.from.max(arrow.to);
    let mut walls = picture
        .spans
        .iter()
        .flat_map(|span| span.walls(picture.lanes.len()));
    walls.find_map(|(left, ..)| between.contains(&left).then_some(left))
}

fn cross(x: i32, y: i32) -> String {
    format!("M{} {}l10 10m0 -10l-10 10", x - 5, y - 5)
}

/// The thin line from a step's number to its bar.
fn leader(bar: &Bar, picture: &Picture, layout: &Layout) -> Html {
    let height = bar.number.and_then(|number| layout.steps.get(&number));
    let is_on_left = |lane: usize| picture.lanes[..lane].iter().all(|lane| !lane.is_node());
    let edge = layout.lanes[bar.lane] - Layout::half_a_bar();
    html! {
        @if let Some(height) = height {
            path class="leader" d={ "M" (layout.numbers + 12) " " (height) "H" (edge) } {}
            @if !is_on_left(bar.lane) { circle class="leader" cx=(edge) cy=(height) r="2" {} }
        }
    }
}

/// The line from an operation to the node that got its request, where no message shows it.
fn request_line(at: usize, bar: &Bar, picture: &Picture, layout: &Layout) -> Html {
    let has_messages = |node: &usize| {
        let mut arrows = picture.arrows.iter();
        arrows.any(|arrow| arrow.from == bar.lane && arrow.to == *node)
    };
    let node = bar.node.filter(|node| !has_messages(node));
    // Nobody knows when the request arrived, so the line is drawn when it was sent. Any other place could show an
    // order that there was not.
    let sent = layout.bars[at].0 + INSIDE;
    html! {
        @if let Some(node) = node {
            @let from = layout.lanes[bar.lane];
            @let to = layout.lanes[node];
            path class="asks" d={ "M" (from) " " (sent) "H" (to) } {}
            circle class="asks" cx=(to) cy=(sent) r="4" {}
        }
    }
}

fn bar(at: usize, bar: &Bar, picture: &Picture, layout: &Layout, name: &str) -> Html {
    let (top, bottom) = layout.bars[at];
    let middle = layout.lanes[bar.lane];
    let half = Layout::half_a_bar();
    let text = &layout.texts[at];
    let left = middle - half;
    let class = match (&bar.expected, bar.status, bar.number) {
        (Some(_), ..) => "bar wrong",
        (None, Status::Ok, Some(_)) => "bar",
        (None, Status::Ok, None) => "bar other",
        (None, Status::Fail, _) => "bar failed",
        (None, Status::Info, _) => "bar unknown",
    };
    let description = describe(bar, picture);
    let after = top + INSIDE + LINE * pixels(text.request.len());
    let drawn = html! {
        rect x=(left) y=(top) width=(2 * half) height=(bottom - top) rx="6" {}
        (lines(&text.request, "asked", left + 7, top + INSIDE))
        (lines(&text.response, "answered", left + 7, after + 4))
        (lines(&text.expected, "expected", left + 7, after + 8 + LINE * pixels(text.response.len())))
    };
    html! {
        g class=(class) data-find=(description) {
            title { (description) }
            @match bar.number {
                Some(number) => a href={ "#" (name) "-" (number) } { (drawn) },
                None => (drawn),
            }
        }
        @if let Some((number, height)) = bar.number.and_then(|number| Some((number, *layout.steps.get(&number)?))) {
            circle class={ "number" @if bar.expected.is_some() { " wrong" } } cx=(layout.numbers) cy=(height) r="11" {}
            text class={ "number" @if bar.expected.is_some() { " wrong" } } x=(layout.numbers) y=(height + 4) { (number) }
        }
        @if !picture.is_script { text class="time" x=(layout.numbers + 17) y=(top + 9) { (picture.time(bar.begin)) } }
    }
}

/// An operation in a sentence, with everything that it can be searched by.
fn describe(bar: &Bar, picture: &Picture) -> String {
    let number = bar
        .number
        .map_or(String::new(), |number| format!("{number}. "));
    let name = |lane: usize| Outside(&picture.lanes[lane].name).to_string();
    let node = bar
        .node
        .map_or(String::new(), |node| format!(" at {}", name(node)));
    let key = bar
        .key
        .as_ref()
        .map_or(String::new(), |key| format!(", key {key}"));
    let expected = bar.expected.as_ref();
    let expected = expected.map_or(String::new(), |expected| format!("; it should {expected}"));
    let when = moment(picture.clock, bar.begin);
    let text = format!(
        "{number}{when} {}{node}{key}: {} → {}{expected}",
        name(bar.lane),
        bar.request,
        bar.response
    );
    OutsideLines(text).to_string()
}

fn lines(lines: &[String], class: &str, x: i32, top: i32) -> Html {
    html! {
        @if !lines.is_empty() {
            text class=(class) x=(x) y=(top + 11) {
                @for (at, line) in lines.iter().enumerate() {
                    tspan x=(x) dy=(if at == 0 { 0 } else { LINE }) { (line) " " }
                }
            }
        }
    }
}

fn arrow(
    arrow: &Arrow,
    (top, bottom): (i32, Option<i32>),
    picture: &Picture,
    layout: &Layout,
    name: &str,
) -> Html {
    let from = layout.lanes[arrow.from];
    let to = layout.lanes[arrow.to];
    let towards = (to - from).signum();
    // Messages of clients begin and end at their bars.
    let edge = |lane: usize| {
        if picture.lanes[lane].is_node() {
            0
        } else {
            Layout::half_a_bar()
        }
    };
    let from = from + towards * edge(arrow.from);
    let to = to - towards * edge(arrow.to);
    let arrives = arrow.fate.is_delivery();
    let (x, y) = match (arrow.fate, bottom) {
        (Fate::Lost | Fate::Cut | Fate::Sent, ended) => {
            let down = ended.map_or(7, |ended| (ended - top) / 2);
            let wall = wall_on_the_way(arrow, picture).map(|left| layout.between(left));
            (wall.unwrap_or(i32::midpoint(from, to)), top + down)
        }
        (_, ended) => (to, ended.unwrap_or(top)),
    };
    let usual = arrow.fate == Fate::Delivered;
    let label = fate_label(arrow.fate);
    let name_of = |lane: usize| Outside(&picture.lanes[lane].name).to_string();
    let description = format!(
        "{} {} → {}{}{label}: {}",
        moment(picture.clock, arrow.sent),
        name_of(arrow.from),
        name_of(arrow.to),
        if label.is_empty() { "" } else { ", " },
        Outside(&arrow.content)
    );
    let class = if usual { "message" } else { "message bad" };
    let head = if usual { "message" } else { "bad" };
    html! {
        g class=(class) data-find=(description) {
            title { (description) }
            path class="reach" d={ "M" (from) " " (top) "L" (x) " " (y) } {}
            @if arrives {
                path d={ "M" (from) " " (top) "L" (x) " " (y) } marker-end={ "url(#" (name) "-" (head) ")" } {}
            } @else {
                path d={ "M" (from) " " (top) "L" (x) " " (y) } {}
                @if arrow.fate != Fate::Sent { path class="end" d=(cross(x, y)) {} }
            }
        }
    }
}

fn relation(relation: &Relation, (track, height): (i32, i32), layout: &Layout, name: &str) -> Html {
    let from = layout.steps.get(&relation.from).copied().unwrap_or(HEAD) + 5;
    let edge = layout.numbers - 12;
    let x = layout.numbers - 22 - track * TRACK;
    let most = layout
        .tracks
        .iter()
        .map(|(track, _)| *track)
        .max()
        .unwrap_or(0);
    let kind = kind(relation.reason);
    let head = if relation.in_cycle { "cycle" } else { kind };
    let description = relation.describe();
    html! {
        g class={ "relation " (kind) @if relation.in_cycle { " cycle" } } {
            title { (description) }
            path d={ "M" (edge) " " (from) "H" (x) "V" (height) "H" (edge - 1) }
                marker-end={ "url(#" (name) "-" (head) ")" } {}
            text x=(layout.numbers - 26 - most * TRACK) y=(height + 4) { (reason(relation)) }
        }
    }
}

/// The reason of a relation, in a few words.
fn reason(relation: &Relation) -> String {
    let cycle = if relation.in_cycle { " ↻" } else { "" };
    format!("{}{cycle}", relation.reason.name())
}

const fn kind(reason: Reason) -> &'static str {
    match reason {
        Reason::Visibility => "seen-by",
        Reason::Context => "context",
        Reason::ProgramOrder => "program-order",
        Reason::RealTime => "real-time",
    }
}
