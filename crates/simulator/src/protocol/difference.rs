//! Compares expected with actual output: for each destination, line by line, as JSON.
//!
//! The lines for one destination are aligned by the longest common subsequence. So one extra or missing line
//! counts as one difference, and does not make all later lines differ. O(expected × got) for each
//! destination.

use std::{collections::BTreeMap, fmt};

use serde_json::Value as Json;
use sibcheck_base::outside::Outside;
use similar::{
    DiffTag,
    algorithms::{Capture, Replace, lcs},
};

/// The result of comparing expected with actual lines.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Difference {
    /// By destination, in the order of their names.
    pub destinations: Vec<(String, Vec<LineComparison>)>,
}

/// A line, or an expected line and the actual one in its place.
#[derive(Clone, Debug, PartialEq)]
pub enum LineComparison {
    /// The line is as expected.
    Same(Json),
    /// The actual line differs from the expected one.
    Other {
        /// The expected line.
        expected: Json,
        /// The actual line.
        got: Json,
        /// Where they differ.
        fields: Vec<FieldDifference>,
    },
    /// The expected line is missing.
    Missing(Json),
    /// An extra line precedes an expected one.
    Unexpected(Json),
}

/// A field in which two lines differ.
#[derive(Clone, Debug, PartialEq)]
pub struct FieldDifference {
    /// A JSON pointer (RFC 6901).
    pub pointer: String,
    /// The expected value; `None` if there should be none.
    pub expected: Option<Json>,
    /// The actual value; `None` if there is none.
    pub got: Option<Json>,
}

impl Difference {
    /// Compares the lines. An expected error without a text matches any text, and an abort without a reason any reason.
    pub fn new(expected: &[Json], got: &[Json]) -> Self {
        let mut lines: BTreeMap<String, (Vec<ExpectedLine<'_>>, Vec<Actual<'_>>)> = BTreeMap::new();
        for line in expected {
            let (expected, _) = lines.entry(destination(line)).or_default();
            expected.push(ExpectedLine(line));
        }
        for line in got {
            // Lines to other destinations are ignored.
            if let Some((_, got)) = lines.get_mut(&destination(line)) {
                got.push(Actual(line));
            }
        }
        let destinations = lines
            .into_iter()
            .map(|(destination, (expected, got))| (destination, align(&expected, &got)))
            .collect();
        Self { destinations }
    }

    /// Whether all lines are as expected.
    pub fn is_none(&self) -> bool {
        self.first().is_none()
    }

    /// Returns how many lines are as expected.
    pub fn same(&self) -> usize {
        self.lines()
            .filter(|(_, line)| matches!(line, LineComparison::Same(_)))
            .count()
    }

    /// Returns how many lines differ, are missing or are extra.
    pub fn wrong(&self) -> usize {
        self.lines().count() - self.same()
    }

    fn lines(&self) -> impl Iterator<Item = (&str, &LineComparison)> {
        self.destinations
            .iter()
            .flat_map(|(name, lines)| lines.iter().map(move |line| (name.as_str(), line)))
    }

    fn first(&self) -> Option<(&str, &LineComparison)> {
        self.lines()
            .find(|(_, line)| !matches!(line, LineComparison::Same(_)))
    }
}

/// The first difference, in a sentence.
impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let first = self.first().map(|(to, line)| (Outside(to), line));
        match first {
            None | Some((_, LineComparison::Same(_))) => write!(f, "no difference"),
            Some((to, LineComparison::Other { expected, got, .. })) => {
                let expected = Outside(expected);
                let got = Outside(got);
                write!(f, "to {to}: expected {expected}, got {got}")
            }
            Some((to, LineComparison::Missing(expected))) => {
                let expected = Outside(expected);
                write!(f, "to {to}: expected {expected}, got nothing")
            }
            Some((to, LineComparison::Unexpected(got))) => {
                write!(f, "to {to}: {} came before what was expected", Outside(got))
            }
        }
    }
}

fn destination(line: &Json) -> String {
    match line.get("dest") {
        Some(Json::String(name)) => name.clone(),
        Some(other) => other.to_string(),
        None => "nobody".to_owned(),
    }
}

/// Whether a line matches the expected one.
fn line_matches(expected: &Json, got: &Json) -> bool {
    let body = &expected["body"];
    let optional = match body["type"].as_str() {
        Some("error") => "text",
        Some("region_get_ok") => "key_range",
        _ if body["committed"] == false => "reason",
        _ => return expected == got,
    };
    if body.get(optional).is_some() {
        return expected == got;
    }
    let mut got = got.clone();
    if let Some(body) = got.get_mut("body").and_then(Json::as_object_mut) {
        body.remove(optional);
    }
    *expected == got
}

/// An expected line: equal to every line that matches it.
struct ExpectedLine<'a>(&'a Json);

/// An actual line.
struct Actual<'a>(&'a Json);

impl PartialEq<ExpectedLine<'_>> for Actual<'_> {
    fn eq(&self, expected: &ExpectedLine<'_>) -> bool {
        line_matches(expected.0, self.0)
    }
}

fn align(expected: &[ExpectedLine<'_>], got: &[Actual<'_>]) -> Vec<LineComparison> {
    let mut steps = Replace::new(Capture::new());
    let Ok(()) = lcs::diff_deadline_raw(
        &mut steps,
        expected,
        0..expected.len(),
        got,
        0..got.len(),
        None,
    );
    let mut lines = Vec::new();
    for step in steps.into_inner().into_ops() {
        let expected_run = &expected[step.old_range()];
        let actual_run = &got[step.new_range()];
        if step.tag() == DiffTag::Equal {
            lines.extend(
                expected_run
                    .iter()
                    .map(|line| LineComparison::Same(line.0.clone())),
            );
            continue;
        }
        // Lines at the same place are compared, and the others are missing or extra.
        let pairs = expected_run.iter().zip(actual_run);
        lines.extend(pairs.map(|(expected, got)| mismatch(expected.0, got.0)));
        let missing = expected_run.iter().skip(actual_run.len());
        lines.extend(missing.map(|line| LineComparison::Missing(line.0.clone())));
        let extra = actual_run.iter().skip(expected_run.len());
        lines.extend(extra.map(|line| LineComparison::Unexpected(line.0.clone())));
    }
    // Output after the last expected line is allowed.
    let expected = |line: &LineComparison| !matches!(line, LineComparison::Unexpected(_));
    lines.truncate(lines.iter().rposition(expected).map_or(0, |last| last + 1));
    lines
}

fn mismatch(expected: &Json, got: &Json) -> LineComparison {
    let mut fields = Vec::new();
    compare(Some(expected), Some(got), String::new(), &mut fields);
    LineComparison::Other {
        expected: expected.clone(),
        got: got.clone(),
        fields,
    }
}

fn compare(
    expected: Option<&Json>,
    got: Option<&Json>,
    pointer: String,
    fields: &mut Vec<FieldDifference>,
) {
    match (expected, got) {
        (Some(Json::Object(wanted)), Some(Json::Object(actual))) => {
            let extra = actual.keys().filter(|name| !wanted.contains_key(*name));
            for name in wanted.keys().chain(extra) {
                let step = name.replace('~', "~0").replace('/', "~1");
                let pointer = format!("{pointer}/{step}");
                compare(wanted.get(name), actual.get(name), pointer, fields);
            }
        }
        (Some(Json::Array(wanted)), Some(Json::Array(actual))) => {
            for index in 0..wanted.len().max(actual.len()) {
                let pointer = format!("{pointer}/{index}");
                compare(wanted.get(index), actual.get(index), pointer, fields);
            }
        }
        (expected, got) if expected != got => fields.push(FieldDifference {
            pointer,
            expected: expected.cloned(),
            got: got.cloned(),
        }),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn to(dest: &str, n: u32) -> Json {
        json!({"dest": dest, "body": {"n": n}})
    }

    fn kinds(expected: &[Json], got: &[Json]) -> String {
        Difference::new(expected, got)
            .lines()
            .map(|(_, line)| match line {
                LineComparison::Same(_) => '=',
                LineComparison::Other { .. } => '~',
                LineComparison::Missing(_) => '-',
                LineComparison::Unexpected(_) => '+',
            })
            .collect()
    }

    #[test]
    fn order_counts_for_each_destination_and_more_output_is_allowed() {
        let expected = [to("c1", 1), to("c2", 2)];
        let got = [to("c2", 2), to("n2", 9), to("c1", 1), to("c1", 5)];
        assert_eq!(kinds(&expected, &got), "==");
        let in_order = [to("c1", 1), to("c1", 2), to("c1", 3)];
        let lines = |numbers: &[u32]| numbers.iter().map(|n| to("c1", *n)).collect::<Vec<_>>();
        for (numbers, pattern) in [
            (&[1, 2, 3, 3][..], "==="),
            (&[1, 7, 3], "=~="),
            (&[1, 3], "=-="),
            (&[1, 9, 2, 3], "=+=="),
            (&[], "---"),
            (&[3], "--="),
        ] {
            assert_eq!(kinds(&in_order, &lines(numbers)), pattern, "{numbers:?}");
        }
        // Lines in the wrong order still match in part.
        assert!(kinds(&in_order, &lines(&[2, 1, 3])).contains('='));
        assert!(!Difference::new(&in_order, &lines(&[2, 1, 3])).is_none());
    }

    #[test]
    fn differing_fields_are_reported_by_pointer() {
        let expected = [json!({"dest": "c1", "body": {"a/b": [1, {"x": 1}], "same": 0}})];
        let got = [json!({"dest": "c1", "body": {"a/b": [2, {}], "same": 0, "new": null}})];
        let difference = Difference::new(&expected, &got);
        let Some((_, LineComparison::Other { fields, .. })) = difference.first() else {
            panic!("{difference}");
        };
        let actual: Vec<_> = fields
            .iter()
            .map(|field| (field.pointer.as_str(), &field.expected, &field.got))
            .collect();
        let expected = [
            ("/body/a~1b/0", &Some(json!(1)), &Some(json!(2))),
            ("/body/a~1b/1/x", &Some(json!(1)), &None),
            ("/body/new", &None, &Some(json!(null))),
        ];
        assert_eq!(actual, expected);
        assert_eq!((difference.same(), difference.wrong()), (0, 1));
    }

    #[test]
    fn an_expected_error_without_text_matches_any_text() {
        let error = [json!({"dest": "c1", "body": {"type": "error", "code": 12}})];
        let mut actual = error.clone();
        actual[0]["body"]["text"] = "why".into();
        assert!(Difference::new(&error, &actual).is_none());
        assert!(!Difference::new(&actual, &error).is_none());
    }
}
