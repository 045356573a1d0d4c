//! Draws the picture of a small proof as text: a column for each client and node, a row for each event, and beside it
//! the request or response.

use std::fmt::{self, Write};

use sibcheck_base::{outside::Outside, sorting::Order};
use sibcheck_checkers::{AnyCheckedHistory, Outcome, history::TimeNs};
use sibcheck_simulator::trace::TraceEvent;
use textwrap::core::display_width;

use crate::{
    picture::{
        Arrow, Bar, Fate, Picture, Relation, Scope, Span, SpanKind, States, Trace, fate_label,
    },
    writer::Canvas,
};

use super::text::{color, wrapped};

/// The most operations that are drawn.
const MAX_OPERATIONS: usize = 12;

/// The fewest columns for the text beside the lanes.
const MIN_TEXT_COLUMNS: usize = 28;

/// The longest name above a lane.
const MAX_NAME_LENGTH: usize = 8;

/// Draws the first violation, with an empty line below it. It is empty unless diagrams are wanted, and this one fits.
pub(super) fn picture(
    checked: &dyn AnyCheckedHistory,
    trace: &[TraceEvent],
    canvas: Option<Canvas>,
) -> String {
    let mut text = String::new();
    let Some(canvas) = canvas else {
        return text;
    };
    if checked.violations().is_empty() {
        return text;
    }
    let run = (&Trace::read(trace, checked), &States::read(trace));
    let picture = Picture::of(checked, Some(checked.lead()), run, Scope::Proof);
    // Writing to a string cannot fail.
    let _ = write_diagram(&mut text, &picture, canvas);
    text
}

/// Writes the picture, if it is small enough and the terminal is wide enough for it.
fn write_diagram(out: &mut String, picture: &Picture, canvas: Canvas) -> fmt::Result {
    let drawing = Drawing::of(picture, canvas);
    let fits = drawing.left() + MIN_TEXT_COLUMNS <= canvas.columns;
    if picture.is_empty() || picture.bars.len() > MAX_OPERATIONS || !fits {
        return Ok(());
    }
    drawing.write(out)?;
    writeln!(out)
}

/// A picture and its measures in columns.
struct Drawing<'p> {
    picture: &'p Picture,
    canvas: Canvas,
    /// The width of the times.
    times: usize,
    /// From one lane to the next.
    pitch: usize,
}

/// An event.
struct DiagramRow {
    /// When it is shown, and its place among events at one time.
    at: (TimeNs, Rank, usize),
    /// The number of a step or the label of a fault, which get their time, too.
    label: Option<String>,
    drawn: LaneMark,
    text: String,
    is_wrong: bool,
}

/// The order of events at one time.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Response,
    Fault,
    Request,
    Message,
    ImmediateResponse,
}

/// What a row shows in the lanes.
#[derive(Clone, Copy)]
enum LaneMark {
    /// A message from one lane to another, or its first or last part if something else happened in between.
    Message(usize, usize, MessagePart, Fate),
    /// A sign on a lane.
    Sign(usize, char),
    /// Nothing but the lanes.
    Lanes,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum MessagePart {
    Whole,
    First,
    Last,
}

impl<'p> Drawing<'p> {
    fn of(picture: &'p Picture, canvas: Canvas) -> Self {
        let names = picture
            .lanes
            .iter()
            .map(|lane| display_width(&name(&lane.name)));
        let spans = picture.spans.iter().map(|span| span.begin);
        let times = picture.bars.iter().map(|bar| bar.begin).chain(spans);
        let times = times.map(|at| picture.time(at).chars().count());
        Self {
            picture,
            canvas,
            times: times.max().unwrap_or(0),
            pitch: names.max().unwrap_or(0).max(5) + 1,
        }
    }

    /// The columns to the left of the text.
    fn left(&self) -> usize {
        self.times + 5 + self.picture.lanes.len() * self.pitch + 1
    }

    fn middle(&self, lane: usize) -> usize {
        lane * self.pitch + self.pitch / 2
    }

    fn write(&self, out: &mut String) -> fmt::Result {
        let mut names = " ".repeat(self.times + 5);
        for (at, lane) in self.picture.lanes.iter().enumerate() {
            let name = name(&lane.name);
            let begin = self.times + 5 + self.middle(at) - display_width(&name) / 2;
            names += &" ".repeat(begin.saturating_sub(display_width(&names)));
            names += &name;
        }
        writeln!(out, "{names}")?;
        let mut rows = self.rows();
        rows.order_by_key(|row| row.at);
        rows.iter().try_for_each(|row| self.write_row(out, row))
    }

    fn write_row(&self, out: &mut String, row: &DiagramRow) -> fmt::Result {
        let at = row.at.0;
        let (mut time, number) = match &row.label {
            Some(label) => (self.picture.time(at), label.as_str()),
            None => (String::new(), ""),
        };
        let width = self.canvas.columns - self.left();
        let red = color(Outcome::Violated);
        let text = wrapped(&row.text, "", "  ", width);
        let mut drawn = row.drawn;
        // A row without text has a line, too.
        let lines = text.lines().chain(text.is_empty().then_some(""));
        for (place, line) in lines.enumerate() {
            let number = if place == 0 { number } else { "" };
            let left = format!(
                "{time:>0$} {number:>3} {1}",
                self.times,
                self.lanes(at, drawn)
            );
            if line.is_empty() {
                writeln!(out, "{}", left.trim_end())?;
            } else if row.is_wrong {
                writeln!(out, "{left} {red}{line}{red:#}")?;
            } else {
                writeln!(out, "{left} {line}")?;
            }
            time.clear();
            drawn = LaneMark::Lanes;
        }
        Ok(())
    }

    /// The lanes at a time, with what happens in them.
    fn lanes(&self, at: TimeNs, drawn: LaneMark) -> String {
        let lanes = self.picture.lanes.len();
        let mut cells = vec![' '; lanes * self.pitch];
        for lane in 0..lanes {
            cells[self.middle(lane)] = '│';
        }
        for span in self.picture.spans.iter().filter(|span| lasts(span, at)) {
            if span.kind.restarts() || span.kind == SpanKind::Pause {
                span.lanes
                    .iter()
                    .for_each(|lane| cells[self.middle(*lane)] = '┊');
            }
            for (left, ..) in span.walls(lanes) {
                cells[self.wall(left)] = '┃';
            }
        }
        match drawn {
            LaneMark::Message(from, to, part, fate) => {
                self.message(&mut cells, (from, to), part, fate);
            }
            LaneMark::Sign(lane, sign) => cells[self.middle(lane)] = sign,
            LaneMark::Lanes => {}
        }
        let sign = |cell| if self.canvas.ascii { plain(cell) } else { cell };
        cells.into_iter().map(sign).collect()
    }

    /// The column between two lanes.
    fn wall(&self, left: usize) -> usize {
        self.middle(left) + self.pitch / 2
    }

    fn message(
        &self,
        cells: &mut [char],
        (from, to): (usize, usize),
        part: MessagePart,
        fate: Fate,
    ) {
        let right = from < to;
        let begin = self.middle(from);
        let end = self.middle(to);
        let half = usize::midpoint(begin, end);
        let arrives = fate.is_delivery() || fate == Fate::AtDeadNode;
        // A message that is lost ends at the first wall on its way, or in the middle.
        let wall = |at: &usize| cells[*at] == '┃';
        let lost_at = if right {
            (begin..end).find(wall)
        } else {
            (end..begin).rev().find(wall)
        };
        let lost_at = lost_at.unwrap_or(half);
        let (begin, end) = match part {
            MessagePart::First => (begin, half),
            MessagePart::Last if arrives => (half, end),
            MessagePart::Last => (half, lost_at),
            MessagePart::Whole if arrives => (begin, end),
            MessagePart::Whole => (begin, lost_at),
        };
        cells[begin] = match (part, right) {
            (MessagePart::Last, _) => '╌',
            (_, true) => '├',
            (_, false) => '┤',
        };
        // A message that is lost at once has nothing between its two ends.
        let between = cells.get_mut(begin.min(end) + 1..begin.max(end));
        for cell in between.into_iter().flatten() {
            *cell = if matches!(cell, '│' | '┊') {
                '┼'
            } else {
                '─'
            };
        }
        let towards = if right {
            end.saturating_sub(1)
        } else {
            end + 1
        };
        match part {
            MessagePart::First => cells[end] = '╌',
            _ if !arrives => cells[end] = '╳',
            _ if fate == Fate::AtDeadNode => cells[towards] = '╳',
            _ => cells[towards] = if right { '▶' } else { '◀' },
        }
    }

    /// All events, not yet in order.
    fn rows(&self) -> Vec<DiagramRow> {
        let picture = self.picture;
        let mut rows = Vec::new();
        let mut drawn = vec![false; picture.arrows.len()];
        for (place, bar) in picture.bars.iter().enumerate() {
            rows.extend(self.request(place, bar, &mut drawn));
            rows.extend(self.response(place, bar, &mut drawn));
        }
        for (place, arrow) in picture
            .arrows
            .iter()
            .enumerate()
            .filter(|(at, _)| !drawn[*at])
        {
            rows.extend(self.alone(place, arrow));
        }
        for (place, span) in picture.spans.iter().enumerate() {
            rows.extend(self.fault(place, span));
        }
        rows
    }

    fn request(&self, place: usize, bar: &Bar, drawn: &mut [bool]) -> Vec<DiagramRow> {
        let is_request = |arrow: &Arrow| arrow.from == bar.lane && arrow.sent == bar.begin;
        let found = self.picture.arrows.iter().position(is_request);
        let sent = |part, fate| match bar.node {
            Some(node) => LaneMark::Message(bar.lane, node, part, fate),
            None => LaneMark::Sign(bar.lane, '●'),
        };
        let label = bar
            .number
            .map_or_else(String::new, |number| number.to_string());
        let key = match &bar.key {
            Some(key) if self.picture.has_several_keys() => format!("{key}: "),
            _ => String::new(),
        };
        let row = |drawn| DiagramRow {
            at: (bar.begin, Rank::Request, place),
            label: Some(label),
            drawn,
            text: match bar.end {
                Some(_) => format!("{key}{}", bar.request),
                None => format!("{key}{} {} {}", bar.request, self.leads_to(), bar.response),
            },
            is_wrong: false,
        };
        let Some(at) = found else {
            return vec![row(sent(MessagePart::Whole, Fate::Delivered))];
        };
        drawn[at] = true;
        let arrow = &self.picture.arrows[at];
        match arrow
            .ended
            .filter(|ended| self.is_busy(arrow.to, arrow.sent, *ended, at))
        {
            None => vec![row(sent(MessagePart::Whole, arrow.fate))],
            Some(ended) => vec![
                row(sent(MessagePart::First, arrow.fate)),
                part(ended, at, arrow, MessagePart::Last),
            ],
        }
    }

    fn response(&self, place: usize, bar: &Bar, drawn: &mut [bool]) -> Vec<DiagramRow> {
        let mut rows = Vec::new();
        let arrows = &self.picture.arrows;
        let is_response = |arrow: &Arrow| arrow.to == bar.lane && arrow.ended == bar.end;
        let found = arrows
            .iter()
            .position(|arrow| bar.end.is_some() && is_response(arrow));
        // What was never answered has its outcome beside the request.
        let end = bar.end.unwrap_or(bar.begin);
        let rank = if end == bar.begin {
            Rank::ImmediateResponse
        } else {
            Rank::Response
        };
        let mut whole = match (bar.node, bar.end) {
            (Some(node), Some(_)) => {
                LaneMark::Message(node, bar.lane, MessagePart::Whole, Fate::Delivered)
            }
            _ => LaneMark::Lanes,
        };
        if let Some(at) = found {
            drawn[at] = true;
            let arrow = &arrows[at];
            if self.is_busy(arrow.from, arrow.sent, end, at) {
                rows.push(part(arrow.sent, at, arrow, MessagePart::First));
                whole = LaneMark::Message(arrow.from, arrow.to, MessagePart::Last, arrow.fate);
            }
        }
        let mut add = |drawn, text, is_wrong| {
            rows.push(DiagramRow {
                at: (end, rank, place),
                label: None,
                drawn,
                text,
                is_wrong,
            });
        };
        if bar.end.is_some() {
            add(
                whole,
                format!("{} {}", self.leads_to(), bar.response),
                false,
            );
        }
        if let Some(expected) = &bar.expected {
            let sign = if self.canvas.ascii { "x" } else { "✗" };
            add(LaneMark::Lanes, format!("{sign} should {expected}"), true);
        }
        let relations = self.picture.relations.iter();
        let relations = relations.filter(|relation| Some(relation.to) == bar.number);
        let reasons: Vec<String> = relations.map(Relation::describe).collect();
        if !reasons.is_empty() {
            add(LaneMark::Lanes, format!("({})", reasons.join("; ")), false);
        }
        rows
    }

    /// A message that is neither a request nor a response of a step.
    fn alone(&self, place: usize, arrow: &Arrow) -> Vec<DiagramRow> {
        let ended = arrow.ended.unwrap_or(arrow.sent);
        let labelled = |mut row: DiagramRow| {
            let text = format!("{} {}", Outside(&self.picture.labels[place]), row.text);
            text.trim().clone_into(&mut row.text);
            row
        };
        if self.is_busy(arrow.to, arrow.sent, ended, place) && arrow.ended.is_some() {
            let first = part(arrow.sent, place, arrow, MessagePart::First);
            return vec![
                first,
                labelled(part(ended, place, arrow, MessagePart::Last)),
            ];
        }
        vec![labelled(part(arrow.sent, place, arrow, MessagePart::Whole))]
    }

    /// Whether anything else happened on a lane between two times.
    fn is_busy(&self, lane: usize, from: TimeNs, to: TimeNs, but: usize) -> bool {
        let between = |at: TimeNs| from < at && at < to;
        let arrows = self.picture.arrows.iter().enumerate();
        let mut others = arrows.filter(|(at, _)| *at != but);
        let busy = others.any(|(_, arrow)| {
            let sends = arrow.from == lane && between(arrow.sent);
            sends || arrow.to == lane && arrow.ended.is_some_and(between)
        });
        // A node that ends does so between its messages.
        let spans = self.picture.spans.iter();
        let mut spans = spans.filter(|span| span.kind.restarts() && span.lanes.contains(&lane));
        busy || spans.any(|span| between(span.begin) || span.end.is_some_and(between))
    }

    fn fault(&self, place: usize, span: &Span) -> Vec<DiagramRow> {
        let (first, last) = self.ends();
        let name = span.kind.name();
        let detail = span.detail.as_str();
        let text = match detail {
            "" => name.to_owned(),
            detail => format!("{name}, {detail}"),
        };
        let begins = match (span.kind.restarts(), span.lanes.first()) {
            (true, Some(lane)) => LaneMark::Sign(*lane, '╳'),
            _ => LaneMark::Lanes,
        };
        let mut rows = vec![DiagramRow {
            at: (span.begin.max(first), Rank::Fault, place),
            label: Some(span.label.clone()),
            drawn: begins,
            text,
            is_wrong: false,
        }];
        if let Some(end) = span
            .end
            .filter(|end| *end <= last && !span.lanes.is_empty())
        {
            let (drawn, text) = match (span.kind.restarts(), span.lanes.first()) {
                (true, Some(lane)) => (LaneMark::Sign(*lane, '○'), "restart".to_owned()),
                _ => (LaneMark::Lanes, format!("end of the {name}")),
            };
            rows.push(DiagramRow {
                at: (end, Rank::Fault, place),
                label: None,
                drawn,
                text,
                is_wrong: false,
            });
        }
        rows
    }

    /// The sign between a request and its response.
    const fn leads_to(&self) -> &'static str {
        if self.canvas.ascii { "->" } else { "→" }
    }

    /// When the first step began, and when the last one ended.
    fn ends(&self) -> (TimeNs, TimeNs) {
        let bars = self.picture.bars.iter();
        let last = bars.clone().map(|bar| bar.end.unwrap_or(bar.begin));
        let first = bars.map(|bar| bar.begin).min();
        (first.unwrap_or(0), last.max().unwrap_or(0))
    }
}

/// A row for a message or a part of it.
fn part(at: TimeNs, place: usize, arrow: &Arrow, part: MessagePart) -> DiagramRow {
    let text = if part == MessagePart::First {
        ""
    } else {
        fate_label(arrow.fate)
    };
    DiagramRow {
        at: (at, Rank::Message, place),
        label: None,
        drawn: LaneMark::Message(arrow.from, arrow.to, part, arrow.fate),
        text: text.to_owned(),
        is_wrong: false,
    }
}

fn lasts(span: &Span, at: TimeNs) -> bool {
    span.begin <= at && span.end.is_none_or(|end| at < end)
}

/// A name that fits above its lane.
fn name(name: &str) -> String {
    let name = Outside(name).to_string();
    let end = name.char_indices().nth(MAX_NAME_LENGTH);
    end.map_or(name.clone(), |_| {
        name.chars()
            .take(MAX_NAME_LENGTH - 1)
            .chain(['.'])
            .collect()
    })
}

/// The sign for terminals that show ASCII only.
const fn plain(cell: char) -> char {
    match cell {
        '│' => '|',
        '┊' => ':',
        '┃' => '#',
        '─' => '-',
        '╌' => '~',
        '┼' | '├' | '┤' => '+',
        '▶' => '>',
        '◀' => '<',
        '╳' => 'x',
        '○' => 'o',
        '●' => '*',
        other => other,
    }
}
