//! Where the parts of a picture are on the page.
//!
//! Time runs down. It is not to scale: what happened comes in order, with as much room between as its text needs. So
//! labels never overlap, however close or far apart the moments are.

use std::collections::BTreeMap;

use sibcheck_checkers::{history::TimeNs, sorting::Order};

use crate::picture::{Arrow, Bar, Picture, Relation};

/// The width of a client's lane.
const CLIENT: i32 = 204;
/// The width of a node's lane.
const NODE: i32 = 124;
/// The height of a line of text.
pub(super) const LINE: i32 = 16;
/// The room between a bar and its text.
pub(super) const INSIDE: i32 = 9;
/// The height of the names above the lanes.
pub(super) const HEAD: i32 = 58;
/// The characters of a line in a bar.
const COLUMNS: usize = 24;
/// The most lines of each text in a bar.
const MOST_LINES: usize = 3;
/// The room between steps that begin at once, for their numbers.
const STEP: i32 = 26;
/// The room between two relations.
pub(super) const TRACK: i32 = 10;
/// The room for the names of relations.
const NAMES: i32 = 92;

/// The text of a bar, in lines.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Text {
    pub(super) asked: Vec<String>,
    pub(super) answered: Vec<String>,
    pub(super) expected: Vec<String>,
}

impl Text {
    fn of(bar: &Bar, with_key: bool) -> Self {
        let key = bar.key.as_ref().filter(|_| with_key);
        let key = key.map_or(String::new(), |key| format!("{key}: "));
        let expected = bar.expected.as_ref();
        let expected = expected.map(|expected| format!("✗ should {expected}"));
        Self {
            asked: lines(&format!("{key}{}", bar.asked)),
            answered: lines(&format!("→ {}", bar.answered)),
            expected: expected.map_or_else(Vec::new, |expected| lines(&expected)),
        }
    }

    fn height(&self) -> i32 {
        let lines = self.asked.len() + self.answered.len() + self.expected.len();
        pixels(lines) * LINE + 2 * INSIDE + 6
    }
}

/// Wraps a text to the width of a bar. What does not fit is cut, and the last line then ends in `…`.
fn lines(text: &str) -> Vec<String> {
    let options =
        textwrap::Options::new(COLUMNS).word_splitter(textwrap::WordSplitter::NoHyphenation);
    let wrapped = textwrap::wrap(text, options);
    let mut lines: Vec<String> = wrapped
        .iter()
        .take(MOST_LINES)
        .map(ToString::to_string)
        .collect();
    if wrapped.len() > MOST_LINES
        && let Some(last) = lines.last_mut()
    {
        let end = last.char_indices().nth(COLUMNS - 1);
        last.truncate(end.map_or(last.len(), |(end, _)| end));
        last.push('…');
    }
    lines
}

/// A number of things as a number of pixels; no picture has so many that it matters.
pub(super) fn pixels(number: usize) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX / 1_000)
}

/// The places of a picture's parts.
pub(super) struct Layout {
    /// The size of the picture.
    pub(super) width: i32,
    pub(super) height: i32,
    /// The middle of each lane.
    pub(super) lanes: Vec<i32>,
    /// The text of each bar.
    pub(super) texts: Vec<Text>,
    /// The height of each step's number, by number.
    pub(super) steps: BTreeMap<usize, i32>,
    /// The middle of the column of numbers.
    pub(super) numbers: i32,
    /// For each relation its track, from the right, and the height at which it arrives.
    pub(super) tracks: Vec<(i32, i32)>,
    /// The heights of the times of operations that have no number, as far as there is room.
    pub(super) times: Vec<(i32, TimeNs)>,
    moments: BTreeMap<TimeNs, i32>,
}

impl Layout {
    pub(super) fn of(picture: &Picture) -> Self {
        let with_keys = picture.has_several_keys();
        let texts = picture.bars.iter().map(|bar| Text::of(bar, with_keys));
        let texts: Vec<Text> = texts.collect();
        let relations = &picture.relations;
        let tracks = tracks(relations);
        let used = tracks.iter().max().map_or(0, |most| most + 1);
        let names = if relations.is_empty() { 0 } else { NAMES };
        let numbers = names + used * TRACK + 26;
        let times = picture.bars.iter();
        let times = times.map(|bar| picture.time(bar.begin).chars().count());
        let mut left = numbers + 24 + pixels(times.max().unwrap_or(0).max(7)) * 7;
        let lanes = picture.lanes.iter().map(|lane| {
            let width = if lane.is_node() { NODE } else { CLIENT };
            left += width;
            left - width / 2
        });
        let lanes = lanes.collect();
        let moments = moments(picture, &texts);
        let mut steps = BTreeMap::new();
        let mut at_once: BTreeMap<TimeNs, i32> = BTreeMap::new();
        for bar in &picture.bars {
            if let Some(number) = bar.number {
                let before = at_once.entry(bar.begin).or_default();
                let height = moments.get(&bar.begin).copied().unwrap_or(HEAD);
                steps.insert(number, height + 13 + *before);
                *before += room(relations, number);
            }
        }
        let tracks = arrivals(relations, &tracks, &steps);
        let times = times_alone(picture, &moments, &steps);
        Self {
            width: left + 8,
            height: moments.values().max().copied().unwrap_or(HEAD) + 34,
            lanes,
            texts,
            steps,
            numbers,
            tracks,
            times,
            moments,
        }
    }

    /// The height of a moment. Before the first and after the last one, it is a little outside of the picture's.
    pub(super) fn at(&self, time: TimeNs) -> i32 {
        if let Some(height) = self.moments.get(&time) {
            return *height;
        }
        let before = self.moments.range(..time).next_back();
        let after = self.moments.range(time..).next();
        match (before, after) {
            (None, _) => HEAD - 8,
            (Some((_, height)), None) => height + 20,
            (Some((_, before)), Some((_, after))) => i32::midpoint(*before, *after),
        }
    }

    /// Where a bar begins and ends.
    pub(super) fn bar(&self, at: usize, bar: &Bar) -> (i32, i32) {
        let begin = self.at(bar.begin);
        let height = self.texts.get(at).map_or(0, Text::height);
        let end = bar.end.map_or(begin + height, |end| self.at(end));
        (begin + 2, end.max(begin + height) - 2)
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

/// The times of operations without a number that do not stand on those of others.
fn times_alone(
    picture: &Picture,
    moments: &BTreeMap<TimeNs, i32>,
    steps: &BTreeMap<usize, i32>,
) -> Vec<(i32, TimeNs)> {
    let mut times: Vec<(i32, TimeNs)> = Vec::new();
    for bar in picture.bars.iter().filter(|bar| bar.number.is_none()) {
        let height = moments.get(&bar.begin).copied().unwrap_or(HEAD) + 13;
        let others = steps.values().chain(times.last().map(|(height, _)| height));
        if others
            .into_iter()
            .all(|other| (height - other).abs() > LINE)
        {
            times.push((height, bar.begin));
        }
    }
    times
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

/// A demand on the room between two moments, by their positions.
type Demand = (usize, usize, i32);

/// The height of each moment at which something begins or ends. O((moments + demands) · log).
fn moments(picture: &Picture, texts: &[Text]) -> BTreeMap<TimeNs, i32> {
    let mut times: Vec<TimeNs> = Vec::new();
    for bar in &picture.bars {
        times.extend([Some(bar.begin), bar.end].into_iter().flatten());
    }
    for arrow in &picture.arrows {
        times.extend([Some(arrow.sent), arrow.ended].into_iter().flatten());
    }
    let (first, last) = (times.iter().min().copied(), times.iter().max().copied());
    let within = |time: &TimeNs| {
        first.is_some_and(|first| *time >= first) && last.is_some_and(|last| *time <= last)
    };
    let spans = picture.spans.iter();
    times.extend(
        spans
            .flat_map(|span| [Some(span.begin), span.end])
            .flatten()
            .filter(within),
    );
    times.sort_unstable();
    times.dedup();
    let place = |time: TimeNs| {
        times
            .binary_search(&time)
            .unwrap_or_else(|after| after.min(times.len().saturating_sub(1)))
    };
    let mut demands = demands(picture, texts, &place);
    demands.extend((1..times.len()).map(|at| (at - 1, at, 7)));
    let heights = spread(times.len(), &demands);
    times.iter().copied().zip(heights).collect()
}

fn demands(picture: &Picture, texts: &[Text], place: &impl Fn(TimeNs) -> usize) -> Vec<Demand> {
    let mut demands = Vec::new();
    let mut steps: BTreeMap<TimeNs, i32> = BTreeMap::new();
    let mut open: BTreeMap<usize, (usize, i32)> = BTreeMap::new();
    for (bar, text) in picture.bars.iter().zip(texts) {
        let begin = place(bar.begin);
        // The next operation of a client begins below the whole text of one that was never answered.
        if let Some((before, height)) = open.remove(&bar.lane) {
            demands.push((before, begin, height));
        }
        match bar.end {
            Some(end) if end > bar.begin => demands.push((begin, place(end), text.height())),
            _ => drop(open.insert(bar.lane, (begin, text.height()))),
        }
        if let Some(number) = bar.number {
            *steps.entry(bar.begin).or_default() += room(&picture.relations, number);
        }
    }
    let times: Vec<(TimeNs, i32)> = steps.into_iter().collect();
    for pair in times.windows(2) {
        demands.push((place(pair[0].0), place(pair[1].0), pair[0].1));
    }
    let slope = |arrow: &Arrow| {
        let ended = arrow.ended.filter(|ended| *ended > arrow.sent)?;
        Some((place(arrow.sent), place(ended), 16))
    };
    demands.extend(picture.arrows.iter().filter_map(slope));
    for span in &picture.spans {
        let (begin, end) = (place(span.begin), span.end.map(place));
        demands.extend(end.filter(|end| *end > begin).map(|end| (begin, end, 40)));
    }
    demands
}

/// Heights in order that meet all demands, with the room that is left spread evenly.
fn spread(moments: usize, demands: &[Demand]) -> Vec<i32> {
    // Even numbers have a middle.
    let even = |(from, to, room): &Demand| (*from, *to, room + room % 2);
    let mut sorted: Vec<Demand> = demands
        .iter()
        .filter(|(from, to, _)| from < to)
        .map(even)
        .collect();
    sorted.order_by_key(|(_, to, _)| *to);
    let mut highest = vec![HEAD; moments];
    for (from, to, room) in &sorted {
        highest[*to] = highest[*to].max(highest[*from] + room);
    }
    let bottom = highest.last().copied().unwrap_or(HEAD);
    let mut lowest = vec![bottom; moments];
    sorted.order_by_key(|(from, ..)| std::cmp::Reverse(*from));
    for (from, to, room) in &sorted {
        lowest[*from] = lowest[*from].min(lowest[*to] - room);
    }
    // What lies between two solutions meets the demands, too.
    let between = highest.iter().zip(&lowest);
    let mut heights: Vec<i32> = between
        .map(|(high, low)| i32::midpoint(*high, *low))
        .collect();
    if let Some(first) = heights.first_mut() {
        *first = HEAD;
    }
    heights
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn room_is_spread_and_every_demand_is_met() {
        let demands = [(0, 1, 7), (1, 2, 7), (2, 3, 7), (0, 3, 100), (1, 3, 60)];
        let heights = spread(4, &demands);
        for (from, to, room) in demands {
            assert!(heights[to] - heights[from] >= room, "{heights:?}");
        }
        assert_eq!(heights[3] - HEAD, 100);
        assert!(
            heights[1] > HEAD + 7,
            "the room is not all at the end: {heights:?}"
        );
    }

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
        let lines = lines(&text);
        assert_eq!(lines.len(), MOST_LINES);
        assert!(
            lines[2].ends_with('…') && lines.iter().all(|line| line.chars().count() <= COLUMNS)
        );
    }
}
