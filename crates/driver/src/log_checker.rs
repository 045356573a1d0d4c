//! Checks the lines that the nodes of one run have logged against patterns, up to the first violation.
//!
//! It gets plain data, and takes O(length) for each line and pattern. Only agreement needs memory: the hashes of each key and of
//! its first value, and as many of these first lines as fit a limit.

use std::{
    borrow::Cow,
    collections::{BTreeMap, btree_map::Entry},
    hash::{DefaultHasher, Hash, Hasher},
};

use sibcheck_base::readable;
use sibcheck_base::secrets;
use sibcheck_campaign::logs::PatternCount;
use sibcheck_simulator::{
    plans::{LogPattern, LogRule},
    runner::LogLoss,
};

/// The most keys that a run remembers, of all patterns together.
const MAX_KEYS: usize = 2_000_000;

/// How much of a line is quoted, and how much of all first lines is kept for that.
const MAX_QUOTE_CHARS: usize = 1_000;
const MAX_QUOTED_BYTES: usize = 16 << 20;

/// Where a line comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LineOrigin {
    pub(crate) node: u32,
    /// Whatever lets the caller find its time.
    pub(crate) stamp: u32,
}

/// A line with its start, if that was kept.
pub(crate) type Quote = (LineOrigin, Option<Box<str>>);

/// The lines that violate a pattern.
#[derive(Debug)]
pub(crate) struct PatternViolation {
    pub(crate) pattern: LogPattern,
    pub(crate) key: Option<String>,
    pub(crate) lines: Vec<Quote>,
}

/// The state of the check of one run.
#[derive(Default)]
pub(crate) struct LogChecker {
    /// The patterns, and how far each was tested.
    pub(crate) counts: Vec<PatternCount>,
    pub(crate) violation: Option<PatternViolation>,
    /// Why some lines were not checked against a pattern that they could have violated.
    pub(crate) loss: Option<LogLoss>,
    /// The first value and line of each key. With 128 bits, two keys never get one entry.
    keys: BTreeMap<[u64; 2], (u64, Quote)>,
    quoted_bytes: usize,
}

impl LogChecker {
    pub(crate) fn new(patterns: &[LogPattern]) -> Self {
        Self {
            counts: patterns.iter().cloned().map(PatternCount::new).collect(),
            ..Self::default()
        }
    }

    /// Checks a line without its colours. One that has no line feed may lack a part of its key or value, and is not compared.
    pub(crate) fn check(&mut self, origin: LineOrigin, bytes: &[u8]) {
        let line = text_of(bytes);
        for at in 0..self.counts.len() {
            if self.violation.is_some() {
                return;
            }
            let count = &mut self.counts[at];
            count.lines += 1;
            if !count.pattern.regex().is_match(&*line) {
                continue;
            }
            let found = match count.pattern.rule() {
                LogRule::Agree if bytes.ends_with(b"\n") => self.compare(at, origin, &line),
                LogRule::Agree => None,
                rule => {
                    count.matches += 1;
                    (rule == LogRule::Never).then(|| (None, Vec::new()))
                }
            };
            self.violation = found.map(|(key, mut lines)| {
                lines.push((origin, Some(quote(&line))));
                let pattern = self.counts[at].pattern.clone();
                PatternViolation {
                    pattern,
                    key,
                    lines,
                }
            });
        }
    }

    /// Notes that some lines could not be checked.
    pub(crate) fn add_gap(&mut self, loss: LogLoss) {
        for count in &mut self.counts {
            count.gap.get_or_insert_with(|| loss.to_string());
            if count.pattern.can_fail() {
                self.loss.get_or_insert(loss);
            }
        }
    }

    /// Compares a match of the pattern at this position with the first one of its key. Returns the key and that earlier line if
    /// they conflict.
    fn compare(
        &mut self,
        at: usize,
        origin: LineOrigin,
        line: &str,
    ) -> Option<(Option<String>, Vec<Quote>)> {
        let count = &mut self.counts[at];
        let regex = count.pattern.regex();
        let mut groups = regex.create_captures();
        regex.captures(line, &mut groups);
        let group = |name| Some(&line[groups.get_group_by_name(name)?.range()]);
        let has_value = groups
            .group_info()
            .to_index(groups.pattern()?, "value")
            .is_some();
        let key = group("key")?;
        let value = if has_value {
            hash(group("value")?)
        } else {
            origin.node.into()
        };
        count.matches += 1;

        let is_full = self.keys.len() >= MAX_KEYS;
        match self.keys.entry([0_u8, 1].map(|half| hash((half, at, key)))) {
            Entry::Occupied(first) => {
                let (first_value, first_line) = first.get();
                return (*first_value != value)
                    .then(|| (Some(quote(key).into()), vec![first_line.clone()]));
            }
            Entry::Vacant(_) if is_full => {
                count
                    .gap
                    .get_or_insert_with(|| LogLoss::ManyKeys.to_string());
                self.loss.get_or_insert(LogLoss::ManyKeys);
            }
            Entry::Vacant(entry) => {
                let text = (self.quoted_bytes < MAX_QUOTED_BYTES).then(|| quote(line));
                self.quoted_bytes += text.as_deref().map_or(0, str::len);
                entry.insert((value, (origin, text)));
            }
        }
        None
    }
}

/// A line without its colours and its line ending. Bytes that are no UTF-8 become `\xff`.
fn text_of(bytes: &[u8]) -> Cow<'_, str> {
    let line = bytes.strip_suffix(b"\n").unwrap_or(bytes);
    let line = line.strip_suffix(b"\r").unwrap_or(line);
    match str::from_utf8(line) {
        Ok(text) if !text.contains('\x1b') => text.into(),
        _ => readable::text(&readable::without_colors(line)).into(),
    }
}

fn quote(text: &str) -> Box<str> {
    readable::shortened(&secrets::masked(text), MAX_QUOTE_CHARS)
        .replace('\t', "    ")
        .into()
}

/// A hash that is the same in every run.
fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEADER: &str = r"leader of (?<key>\d+)";
    const APPLIED: &str = r"applied (?<key>\d+): (?<value>.*)";

    fn checked(rule: LogRule, pattern: &str, lines: &[(u32, &[u8])]) -> LogChecker {
        let mut checker = LogChecker::new(&[LogPattern::new(rule, pattern).unwrap()]);
        for (stamp, (node, line)) in (0..).zip(lines) {
            checker.check(LineOrigin { node: *node, stamp }, line);
        }
        checker
    }

    /// The positions of the lines that violate a pattern.
    fn violating(rule: LogRule, pattern: &str, lines: &[(u32, &[u8])]) -> Vec<u32> {
        let quotes = checked(rule, pattern, lines)
            .violation
            .map(|found| found.lines);
        quotes
            .iter()
            .flatten()
            .map(|(origin, _)| origin.stamp)
            .collect()
    }

    #[test]
    fn without_a_value_one_node_owns_a_key() {
        let lines: [(u32, &[u8]); 4] = [
            (0, b"leader of 1\n"),
            (0, b"leader of 1\n"),
            (1, b"leader of 11\n"),
            (1, b"leader of 1\n"),
        ];
        assert_eq!(violating(LogRule::Agree, LEADER, &lines[..3]), [0; 0]);
        assert_eq!(violating(LogRule::Agree, LEADER, &lines), [0, 3]);
    }

    #[test]
    fn with_a_value_even_one_node_must_keep_it() {
        let lines: [(u32, &[u8]); 3] = [
            (0, b"applied 1: a\n"),
            (1, b"applied 1: a\r\n"),
            (0, b"applied 1: b\n"),
        ];
        assert_eq!(violating(LogRule::Agree, APPLIED, &lines), [0, 2]);
    }

    #[test]
    fn patterns_do_not_share_their_keys() {
        let patterns = [LEADER, r"follower in (?<key>\d+)"]
            .map(|text| LogPattern::new(LogRule::Agree, text).unwrap());
        let mut checker = LogChecker::new(&patterns);
        checker.check(LineOrigin { node: 0, stamp: 0 }, b"leader of 1\n");
        checker.check(LineOrigin { node: 1, stamp: 1 }, b"follower in 1\n");
        assert!(checker.violation.is_none());
    }

    #[test]
    fn an_unfinished_line_is_forbidden_but_not_compared() {
        let lines: [(u32, &[u8]); 2] = [(0, b"applied 1: abc\n"), (1, b"applied 1: a")];
        assert_eq!(violating(LogRule::Agree, APPLIED, &lines), [0; 0]);
        assert_eq!(violating(LogRule::Never, "a$", &lines), [1]);
    }

    #[test]
    fn colours_are_ignored_and_other_bytes_stay_distinct() {
        let lines: [(u32, &[u8]); 3] = [
            (0, b"\x1b[1mapplied\x1b[0m 1: \xfe\n"),
            (1, b"applied 1: \xfe\n"),
            (2, b"applied 1: \xff\n"),
        ];
        assert_eq!(violating(LogRule::Agree, APPLIED, &lines), [0, 2]);
    }

    #[test]
    fn a_match_without_its_groups_tests_nothing() {
        let lines: [(u32, &[u8]); 2] = [(0, b"leader\n"), (1, b"leader\n")];
        let checker = checked(LogRule::Agree, r"leader( of (?<key>\d+))?", &lines);
        assert!(checker.violation.is_none());
        assert_eq!(
            checker.counts[0].why_untested(),
            Some("no line of stderr matched")
        );
    }

    #[test]
    fn a_conflict_is_found_after_the_room_for_quotes_is_used_up() {
        let mut checker = checked(LogRule::Agree, LEADER, &[]);
        checker.quoted_bytes = MAX_QUOTED_BYTES;
        for node in 0..2 {
            checker.check(LineOrigin { node, stamp: node }, b"leader of 7\n");
        }
        let PatternViolation { key, lines, .. } = checker.violation.unwrap();
        assert_eq!(key.unwrap(), "7");
        assert_eq!(
            [&lines[0].1, &lines[1].1],
            [&None, &Some("leader of 7".into())]
        );
    }
}
