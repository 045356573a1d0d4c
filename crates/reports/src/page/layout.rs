//! Where the parts of a picture are on the page.
//!
//! Time runs down, and is not to scale: events come in order, with as much room between them as their labels need
//! (`rows.rs`). Column 0 is the margin with numbers and times, and each lane has two columns. Labels are set in a
//! monospaced font, and wrapped to their columns.

use std::{collections::BTreeMap, ops::Range};

use sibcheck_base::{
    outside::Outside,
    sorting::{Gather as _, Order},
};
use sibcheck_checkers::history::TimeNs;

use super::rows::{EventPhase, LayoutEvent, Rows};
use crate::picture::{Arrow, Bar, Fate, Picture, Relation, Span, fate_label};

/// The width of a client's lane.
const CLIENT: i32 = 204;
/// The width of a node's lane.
pub(super) const NODE: i32 = 156;
/// The height of a line of text.
pub(super) const LINE: i32 = 16;
/// The room between a bar and its text.
pub(super) const INSIDE: i32 = 9;
/// The height of the names above the lanes.
pub(super) const HEAD: i32 = 58;
/// The characters of a line in a bar.
const COLUMNS: usize = 24;
/// The most lines of each text in a bar.
const MAX_LINES: usize = 3;
/// The room between steps that begin at once, for their numbers.
const STEP: i32 = 26;
/// The room between two relations.
pub(super) const TRACK: i32 = 10;
/// The room for the names of relations.
const NAMES: i32 = 112;

/// The characters of a line in a label, and the height of that line.
const LABEL_COLUMNS: usize = 21;
pub(super) const LABEL_LINE: i32 = 14;
/// After how many messages the names of the nodes are repeated.
const NAMES_EVERY: usize = 40;

/// The text of a bar, in lines.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct BarText {
    pub(super) request: Vec<String>,
    pub(super) response: Vec<String>,
    pub(super) expected: Vec<String>,
}

impl BarText {
    fn of(bar: &Bar, with_key: bool) -> Self {
        let key = match &bar.key {
            Some(key) if with_key => format!("{key}: "),
            _ => String::new(),
        };
        let expected = bar.expected.as_ref();
        let expected = expected.map(|expected| format!("✗ should {expected}"));
        Self {
            request: lines(&format!("{key}{}", bar.request), COLUMNS),
            response: lines(&format!("→ {}", bar.response), COLUMNS),
            expected: expected.map_or_else(Vec::new, |expected| lines(&expected, COLUMNS)),
        }
    }

    fn height(&self) -> i32 {
        let lines = self.request.len() + self.response.len() + self.expected.len();
        pixels(lines) * LINE + 2 * INSIDE + 6
    }
}

/// Wraps a text to a width. What does not fit is cut, and the last line then ends in `…`.
fn lines(text: &str, columns: usize) -> Vec<String> {
    let options =
        textwrap::Options::new(columns).word_splitter(textwrap::WordSplitter::NoHyphenation);
    let wrapped = textwrap::wrap(text, options);
    let mut lines: Vec<String> = wrapped
        .iter()
        .take(MAX_LINES)
        .map(ToString::to_string)
        .collect();
    if wrapped.len() > MAX_LINES
        && let Some(last) = lines.last_mut()
    {
        while textwrap::core::display_width(last) >= columns {
            last.pop();
        }
        last.push('…');
    }
    lines
}

/// A number of things as a number of pixels; no picture has so many that it matters.
pub(super) fn pixels(number: usize) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX / 1_000)
}

/// What a label describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LabelKind {
    Message,
    /// A fault, or a message that one hit.
    Fault,
    Restart,
    State,
    Name,
}

/// How a label is aligned with its position.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Anchor {
    Start,
    Middle,
    End,
}

/// Text between the lanes of the clients.
pub(super) struct Label {
    pub(super) kind: LabelKind,
    pub(super) lines: Vec<String>,
    /// Its text before it was cut.
    pub(super) whole: String,
    pub(super) x: i32,
    pub(super) anchor: Anchor,
    /// The top of its first line.
    pub(super) y: i32,
    event: LayoutEvent,
}

/// The places of a picture's parts.
pub(super) struct Layout {
    /// The size of the picture.
    pub(super) width: i32,
    pub(super) height: i32,
    /// The middle of each lane.
    pub(super) lanes: Vec<i32>,
    /// The text of each bar.
    pub(super) texts: Vec<BarText>,
    /// The top and the bottom of each bar, arrow and fault. An arrow that ended at once has no bottom.
    pub(super) bars: Vec<(i32, i32)>,
    pub(super) arrows: Vec<(i32, Option<i32>)>,
    pub(super) spans: Vec<(i32, Option<i32>)>,
    pub(super) labels: Vec<Label>,
    /// The height of each step's number, by number.
    pub(super) steps: BTreeMap<usize, i32>,
    /// The middle of the column of numbers.
    pub(super) numbers: i32,
    /// For each relation its track, from the right, and the height at which it arrives.
    pub(super) tracks: Vec<(i32, i32)>,
}

impl Layout {
    pub(super) fn of(picture: &Picture) -> Self {
        let with_keys = picture.has_several_keys();
        let texts: Vec<BarText> = picture
            .bars
            .iter()
            .map(|bar| BarText::of(bar, with_keys))
            .collect();
        let relations = &picture.relations;
        let tracks = tracks(relations);
        let used = tracks.iter().max().map_or(0, |most| most + 1);
        let names = if relations.is_empty() { 0 } else { NAMES };
        let numbers = names + used * TRACK + 26;
        let times = picture
            .bars
            .iter()
            .map(|bar| picture.time(bar.begin).chars().count());
        let mut left = numbers + 24 + pixels(times.max().unwrap_or(0).max(7)) * 8;
        let lanes = picture.lanes.iter().map(|lane| {
            let width = if lane.is_node() { NODE } else { CLIENT };
            left += width;
            left - width / 2
        });
        let mut placer = Placer {
            picture,
            lanes: lanes.collect(),
            rows: Rows::default(),
            labels: Vec::new(),
        };
        let bars = placer.bars(&texts);
        let arrows = placer.arrows(&picture.labels);
        let last = bars
            .iter()
            .map(|(begin, end)| end.unwrap_or(*begin).0)
            .max()
            .unwrap_or(0);
        let spans = picture.spans.iter().enumerate();
        let spans: Vec<_> = spans
            .map(|(at, span)| placer.span(at, span, last))
            .collect();
        for (lane, at, state) in &picture.states {
            placer.on_lane(
                (*at, EventPhase::State, 0),
                *lane,
                LabelKind::State,
                &state.join("\n"),
            );
        }
        let Placer {
            lanes,
            rows,
            mut labels,
            ..
        } = placer;
        let (heights, bottom) = rows.solve(HEAD - 10);
        for label in &mut labels {
            label.y += heights[&label.event];
        }
        let span = |(begin, end): (LayoutEvent, Option<LayoutEvent>)| {
            (heights[&begin], end.map(|end| heights[&end]))
        };
        let bars = bars.into_iter().map(span).zip(&texts);
        let bars: Vec<_> = bars
            .map(|((top, end), text)| (top, end.unwrap_or(top).max(top + text.height() - 4)))
            .collect();
        let steps = picture.bars.iter().zip(&bars);
        let steps = steps
            .filter_map(|(bar, (top, _))| Some((bar.number?, top + 13)))
            .gather();
        Self {
            width: left + 8,
            height: bottom + 20,
            lanes,
            texts,
            bars,
            arrows: arrows.into_iter().map(span).collect(),
            spans: spans.into_iter().map(span).collect(),
            labels,
            tracks: arrivals(relations, &tracks, &steps),
            steps,
            numbers,
        }
    }

    /// The half of the width of a bar.
    pub(super) const fn half_a_bar() -> i32 {
        CLIENT / 2 - 8
    }

    /// The line between two lanes beside each other.
    pub(super) fn between(&self, left: usize) -> i32 {
        self.lanes.get(left).map_or(0, |middle| middle + NODE / 2)
    }
}

/// Collects the events and labels of a picture. Its methods return the first and last event of what they add.
struct Placer<'p> {
    picture: &'p Picture,
    lanes: Vec<i32>,
    rows: Rows,
    labels: Vec<Label>,
}

impl Placer<'_> {
    fn bars(&mut self, texts: &[BarText]) -> Vec<(LayoutEvent, Option<LayoutEvent>)> {
        let bars = self.picture.bars.iter().zip(texts).enumerate();
        bars.map(|(at, (bar, text))| {
            let begin = (bar.begin, EventPhase::Request, at);
            let margin = bar
                .number
                .map_or(LINE + 2, |number| room(&self.picture.relations, number));
            self.rows.reserve(begin, 0..1, 4, margin);
            self.rows
                .reserve(begin, columns(bar.lane), 4, text.height());
            let end = bar
                .end
                .filter(|end| *end > bar.begin)
                .map(|end| (end, EventPhase::Arrival, 0));
            if let Some(end) = end {
                self.rows.separate(begin, end, text.height());
            }
            (begin, end)
        })
        .collect()
    }

    fn arrows(&mut self, labels: &[String]) -> Vec<(LayoutEvent, Option<LayoutEvent>)> {
        let picture = self.picture;
        // Messages that one node sends at once, and that have the same label, share their event.
        let mut groups: BTreeMap<_, (usize, [bool; 2])> = BTreeMap::new();
        let mut events = Vec::new();
        for (at, (arrow, label)) in picture.arrows.iter().zip(labels).enumerate() {
            let text = match (label.as_str(), fate_label(arrow.fate)) {
                (text, "") | ("", text) => text.to_owned(),
                (kind, fate) => format!("{kind}: {fate}"),
            };
            let is_first_request = |bar: &Bar| (bar.lane, bar.begin) == (arrow.from, arrow.sent);
            // Responses have one label on their node's lane, and messages to peers one on each side.
            let is_to_node = picture.lanes[arrow.to].is_node();
            let (group, labelled) = groups
                .entry((arrow.sent, arrow.from, is_to_node, text.clone()))
                .or_insert((at, [false; 2]));
            let sent = match picture.bars.iter().position(is_first_request) {
                Some(bar) if text.is_empty() => (arrow.sent, EventPhase::Request, bar),
                _ => (arrow.sent, EventPhase::Send, *group),
            };
            self.rows.add(sent);
            let was_labelled = std::mem::replace(
                &mut labelled[usize::from(is_to_node && arrow.from < arrow.to)],
                true,
            );
            if !text.is_empty() && !was_labelled {
                self.message_label(sent, arrow, &text);
            }
            let ended = arrow
                .ended
                .filter(|ended| *ended > arrow.sent)
                .map(|ended| (ended, EventPhase::Arrival, 0));
            if let Some(ended) = ended {
                self.rows.separate(sent, ended, 14);
            }
            if at % NAMES_EVERY == NAMES_EVERY - 1 {
                for (lane, node) in picture
                    .lanes
                    .iter()
                    .enumerate()
                    .filter(|(_, lane)| lane.is_node())
                {
                    self.on_lane(
                        (arrow.sent, EventPhase::Names, at),
                        lane,
                        LabelKind::Name,
                        &node.name,
                    );
                }
            }
            events.push((sent, ended));
        }
        events
    }

    /// Labels a message above its start, or on its node's lane if a client sends or receives it.
    fn message_label(&mut self, sent: LayoutEvent, arrow: &Arrow, text: &str) {
        let is_usual = matches!(arrow.fate, Fate::Delivered | Fate::Sent);
        let kind = if is_usual {
            LabelKind::Message
        } else {
            LabelKind::Fault
        };
        let x = self.lanes[arrow.from];
        let is_node = |lane: usize| self.picture.lanes[lane].is_node();
        let place = match (is_node(arrow.from), is_node(arrow.to)) {
            (true, true) if arrow.from < arrow.to => (gap(arrow.from), x + 12, Anchor::Start),
            (true, true) if arrow.from > arrow.to => (gap(arrow.from - 1), x - 12, Anchor::End),
            (true, _) => (columns(arrow.from), x, Anchor::Middle),
            (false, _) => (columns(arrow.to), self.lanes[arrow.to], Anchor::Middle),
        };
        // A lost message slopes down to its cross.
        self.label(sent, place, kind, text, if is_usual { 2 } else { 14 });
    }

    /// Adds a fault. One that ends after `last` is drawn to the bottom.
    fn span(&mut self, at: usize, span: &Span, last: TimeNs) -> (LayoutEvent, Option<LayoutEvent>) {
        let stops_a_node = span.lanes.len() == 1 && span.end != Some(span.begin);
        let begin = (
            span.begin,
            if stops_a_node {
                EventPhase::LateFault
            } else {
                EventPhase::Fault
            },
            2 * at,
        );
        let end = span
            .end
            .filter(|end| *end <= last)
            .map(|end| (end, EventPhase::Fault, 2 * at + 1));
        self.rows.separate(begin, end.unwrap_or(begin), 18);
        let name = span.kind.name();
        let detail = span.detail.as_str();
        let name = format!("{} {name}", span.label);
        if let Some((left, there, back)) = span.walls(self.lanes.len()).next() {
            let direction = [" ↚", " ↛", ""][usize::from(there) + usize::from(there && back)];
            let place = (gap(left), self.lanes[left] + NODE / 2, Anchor::Middle);
            self.label(
                begin,
                place,
                LabelKind::Fault,
                &format!("{name}{direction}"),
                2,
            );
        } else if let Some(&lane) = span.lanes.first() {
            let place = (columns(lane), self.lanes[lane], Anchor::Middle);
            self.label(
                begin,
                place.clone(),
                LabelKind::Fault,
                &format!("{name}\n{detail}"),
                8,
            );
            if let Some(end) = end
                && span.kind.restarts()
            {
                self.label(end, place, LabelKind::Restart, "restart", 2);
            }
        }
        (begin, end)
    }

    fn on_lane(&mut self, event: LayoutEvent, lane: usize, kind: LabelKind, text: &str) {
        self.label(
            event,
            (columns(lane), self.lanes[lane], Anchor::Middle),
            kind,
            text,
            4,
        );
    }

    /// Adds a label: a state or a restart below its event, all else above. `clearance` is the space kept free on the other side.
    fn label(
        &mut self,
        event: LayoutEvent,
        (columns, x, anchor): (Range<usize>, i32, Anchor),
        kind: LabelKind,
        text: &str,
        clearance: i32,
    ) {
        let escaped: Vec<String> = text
            .trim()
            .lines()
            .map(|line| Outside(line).to_string())
            .collect();
        let whole = escaped.join("\n");
        let lines = lines(&whole, LABEL_COLUMNS);
        let height = pixels(lines.len()) * LABEL_LINE + 6;
        let y = if kind == LabelKind::State {
            self.rows.reserve(event, columns, 0, height + clearance);
            2
        } else if kind == LabelKind::Restart {
            self.rows.reserve(event, columns, 0, height + clearance + 4);
            6
        } else {
            self.rows.reserve(event, columns, height, clearance);
            2 - height
        };
        self.labels.push(Label {
            kind,
            lines,
            whole,
            x,
            anchor,
            y,
            event,
        });
    }
}

/// The columns of a lane.
const fn columns(lane: usize) -> Range<usize> {
    2 * lane + 1..2 * lane + 3
}

/// The columns between a lane and the next.
const fn gap(left: usize) -> Range<usize> {
    2 * left + 2..2 * left + 4
}

/// The room that a step's number needs, with the relations that arrive there.
fn room(relations: &[Relation], number: usize) -> i32 {
    let arriving = relations.iter().filter(|relation| relation.to == number);
    STEP.max(pixels(arriving.count()) * LINE + 8)
}

/// A track for each relation, so that those on one do not meet. O(relations²).
fn tracks(relations: &[Relation]) -> Vec<i32> {
    let mut order: Vec<usize> = (0..relations.len()).collect();
    let length = |relation: &Relation| relation.from.abs_diff(relation.to);
    order.order_by_key(|at| (length(&relations[*at]), *at));
    let ends = |relation: &Relation| {
        let (from, to) = (relation.from, relation.to);
        (from.min(to), from.max(to))
    };
    let mut taken: Vec<Vec<(usize, usize)>> = Vec::new();
    let mut tracks = vec![0; relations.len()];
    for at in order {
        let (begin, end) = ends(&relations[at]);
        let free = |spans: &Vec<(usize, usize)>| {
            spans
                .iter()
                .all(|(other, last)| end < *other || *last < begin)
        };
        let track = taken.iter().position(free).unwrap_or(taken.len());
        if track == taken.len() {
            taken.push(Vec::new());
        }
        taken[track].push((begin, end));
        tracks[at] = pixels(track);
    }
    tracks
}

/// For each relation its track and the height at which it arrives. The innermost arrives first, so that none crosses
/// another one.
fn arrivals(
    relations: &[Relation],
    tracks: &[i32],
    steps: &BTreeMap<usize, i32>,
) -> Vec<(i32, i32)> {
    let place = |(at, relation): (usize, &Relation)| {
        let others = relations.iter().zip(tracks);
        let before =
            others.filter(|(other, track)| other.to == relation.to && **track < tracks[at]);
        let height = steps.get(&relation.to).copied().unwrap_or(HEAD);
        (tracks[at], height - 4 + pixels(before.count()) * LINE)
    };
    relations.iter().enumerate().map(place).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn relations_that_overlap_get_tracks_of_their_own() {
        let relation = |from, to| Relation {
            from,
            to,
            reason: crate::picture::Reason::RealTime,
            in_cycle: false,
        };
        assert_eq!(
            tracks(&[relation(1, 4), relation(1, 2), relation(3, 4)]),
            [1, 0, 0]
        );
    }

    #[test]
    fn long_text_is_cut_and_says_so() {
        let text = "word ".repeat(40);
        let lines = lines(&text, COLUMNS);
        assert_eq!(lines.len(), MAX_LINES);
        assert!(
            lines[2].ends_with('…') && lines.iter().all(|line| line.chars().count() <= COLUMNS)
        );
    }
}
