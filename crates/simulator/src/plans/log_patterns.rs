//! Statements about what the nodes of a program log.

use std::fmt;

#[cfg(feature = "programs")]
use regex_automata::{
    PatternID,
    meta::Regex,
    nfa::thompson::{NFA, State, Transition},
    util::look::Look,
};
use serde::{Deserialize, Serialize};

/// The longest pattern.
const MAX_PATTERN_BYTES: usize = 1_000;

/// The largest automaton of a pattern. Matching takes time in proportion to its size times the length of the line.
#[cfg(feature = "programs")]
const MAX_COMPILED_BYTES: usize = 10 << 20;

/// What a pattern says about the lines that match it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LogRule {
    /// There is none.
    Never,
    /// Those of a run with the same group `key` have the same group `value`, or else come from the same node.
    Agree,
    /// Some run has one.
    Sometimes,
}

impl LogRule {
    /// The name of its flag and of its key in a profile.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Never => "log-never",
            Self::Agree => "log-agree",
            Self::Sometimes => "log-sometimes",
        }
    }
}

/// A rule with a valid regular expression.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "StoredPattern", into = "StoredPattern")]
pub struct LogPattern {
    source: StoredPattern,
    #[cfg(feature = "programs")]
    regex: Regex,
}

/// A pattern as files have it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredPattern {
    rule: LogRule,
    pattern: String,
}

impl LogPattern {
    /// Compiles a pattern.
    ///
    /// # Errors
    ///
    /// When it is no regular expression, is too large, lacks a group that the rule needs, or can match no line.
    pub fn new(rule: LogRule, pattern: &str) -> Result<Self, String> {
        let compiled = Self::of_saved(rule, pattern)?;
        #[cfg(feature = "programs")]
        if NFA::new(pattern).is_ok_and(|automaton| !can_match_line(&automaton)) {
            return Err(
                r"the pattern can never match, since it gets one line at a time, without its line feed and its colours; write $ for the end of the line, and leave out \n, \x1b and whatever follows the end"
                    .to_owned(),
            );
        }
        Ok(compiled)
    }

    /// Compiles a pattern even if it can match no line, since a saved plan has to open.
    fn of_saved(rule: LogRule, pattern: &str) -> Result<Self, String> {
        if pattern.is_empty() || pattern.contains('\n') {
            return Err("a pattern is matched against single lines, so it cannot be empty or have a line feed".to_owned());
        }
        if pattern.len() > MAX_PATTERN_BYTES {
            return Err(format!(
                "a pattern may have at most {MAX_PATTERN_BYTES} bytes; it need not match the whole line"
            ));
        }
        Ok(Self {
            #[cfg(feature = "programs")]
            regex: compile(rule, pattern)?,
            source: StoredPattern {
                rule,
                pattern: pattern.to_owned(),
            },
        })
    }

    /// Its rule.
    pub const fn rule(&self) -> LogRule {
        self.source.rule
    }

    /// Its regular expression as it was given.
    pub fn text(&self) -> &str {
        &self.source.pattern
    }

    /// Whether a single run can violate it.
    pub fn can_fail(&self) -> bool {
        self.rule() != LogRule::Sometimes
    }

    /// The compiled expression.
    #[cfg(feature = "programs")]
    pub const fn regex(&self) -> &Regex {
        &self.regex
    }
}

#[cfg(feature = "programs")]
fn compile(rule: LogRule, pattern: &str) -> Result<Regex, String> {
    let config = Regex::config().nfa_size_limit(Some(MAX_COMPILED_BYTES));
    let regex = Regex::builder().configure(config).build(pattern);
    let regex = regex.map_err(|error| match error.syntax_error() {
        Some(error) => {
            format!("{error}\nthe syntax is that of Rust's regex crate; a literal ( or [ needs a \\ before it")
        }
        None => format!(
            "the compiled pattern exceeds {} MiB; write + instead of a large count",
            MAX_COMPILED_BYTES >> 20
        ),
    })?;
    if rule == LogRule::Agree {
        let groups = regex.group_info();
        if groups.to_index(PatternID::ZERO, "key").is_none() {
            return Err(
                r"the pattern needs a group named key, as in 'leader of term (?<key>\d+)'"
                    .to_owned(),
            );
        }
        // A misspelt `value` would silently select the other rule.
        let mut names = groups.pattern_names(PatternID::ZERO).flatten();
        if let Some(name) = names.find(|name| !matches!(*name, "key" | "value")) {
            return Err(format!(
                "only the groups key and value have a meaning; rename the group {name}, or write (?:…)"
            ));
        }
    }
    Ok(regex)
}

/// Whether an automaton has a path to a match that needs no line feed, no escape character, and nothing before the start of a
/// line or after its end. Other assertions are taken to hold. O(size of the automaton).
#[cfg(feature = "programs")]
fn can_match_line(automaton: &NFA) -> bool {
    /// Where in a line a path is: bit 0 is set once it has taken a byte, and bit 1 once it has asserted the end.
    const HAS_BEGUN: usize = 1;
    const HAS_ENDED: usize = 2;

    let takes_text =
        |step: &&Transition| (step.start..=step.end).any(|byte| !b"\n\x1b".contains(&byte));
    let mut seen = vec![[false; 4]; automaton.states().len()];
    let mut pending = vec![(automaton.start_anchored(), 0)];
    while let Some((state, place)) = pending.pop() {
        if std::mem::replace(&mut seen[state.as_usize()][place], true) {
            continue;
        }
        let mut steps: &[Transition] = &[];
        match automaton.state(state) {
            State::Match { .. } | State::Dense(_) => return true,
            State::Fail => {}
            State::ByteRange { trans } => steps = std::slice::from_ref(trans),
            State::Sparse(sparse) => steps = &sparse.transitions,
            State::Look { look, next } => match look {
                Look::Start | Look::StartLF if place & HAS_BEGUN != 0 => {}
                Look::End | Look::EndLF => pending.push((*next, place | HAS_ENDED)),
                _ => pending.push((*next, place)),
            },
            State::Union { alternates } => {
                pending.extend(alternates.iter().map(|next| (*next, place)));
            }
            State::BinaryUnion { alt1, alt2 } => pending.extend([(*alt1, place), (*alt2, place)]),
            State::Capture { next, .. } => pending.push((*next, place)),
        }
        if place & HAS_ENDED == 0 {
            pending.extend(
                steps
                    .iter()
                    .filter(takes_text)
                    .map(|step| (step.next, HAS_BEGUN)),
            );
        }
    }
    false
}

impl PartialEq for LogPattern {
    fn eq(&self, other: &Self) -> bool {
        self.source == other.source
    }
}

impl Eq for LogPattern {}

/// Its flag and its text, which is not escaped.
impl fmt::Display for LogPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} '{}'", self.rule().name(), self.text())
    }
}

impl TryFrom<StoredPattern> for LogPattern {
    type Error = String;

    fn try_from(StoredPattern { rule, pattern }: StoredPattern) -> Result<Self, String> {
        Self::of_saved(rule, &pattern).map_err(|why| format!("{}: {why}", rule.name()))
    }
}

impl From<LogPattern> for StoredPattern {
    fn from(pattern: LogPattern) -> Self {
        pattern.source
    }
}

#[cfg(all(test, feature = "programs"))]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_that_no_line_can_match_is_refused_unless_it_was_saved() {
        for text in [
            r"oops\n",
            r"a\x0Ab",
            r"[\n]+",
            r"(?m)a$\s^b",
            "a^b",
            r"\x1b\[31m",
            r"a\n|b\r\n",
        ] {
            let why = LogPattern::new(LogRule::Never, text).unwrap_err();
            assert!(why.contains("write $"), "{text}: {why}");
            let saved = serde_json::json!({"rule": "never", "pattern": text});
            assert!(serde_json::from_value::<LogPattern>(saved).is_ok());
        }
        for text in [
            r"oops\n?",
            r"oops(\n|$)",
            r"[^\n]+",
            r"a\s",
            r"a\\n",
            "^$",
            r"^\s*\bé$",
        ] {
            assert!(LogPattern::new(LogRule::Never, text).is_ok(), "{text}");
        }
    }
}
