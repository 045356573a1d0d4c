//! Conformance cases: scripted input lines and the output lines that must follow.
//!
//! A case is a text file:
//!
//! ```text
//! # Anything about the case. Lines that begin with # are for people.
//! STORE versioned
//! TIMEOUT_MS 5000
//! IN  {"src":"c0","dest":"n1","body":{"type":"init","msg_id":1,"node_id":"n1","node_ids":["n1"]}}
//! OUT {"src":"n1","dest":"c0","body":{"type":"init_ok","in_reply_to":1,"msg_id":0}}
//! ```
//!
//! The expected lines must come in this order for each destination, compared as JSON. Lines to other
//! destinations are ignored, and so are lines after the last expected one. An expected error without a `text`
//! matches any text, and likewise for the `reason` of an abort and the `key_range` of `region_get_ok`.
//! `STORE none` marks a case in a dialect that no store of this project supports.

use serde_json::Value as Json;
use sibcheck_base::outside::Outside;
use sibcheck_stores::Store;

use super::Difference;

/// A conformance case.
#[derive(Clone, Debug, PartialEq)]
pub struct ConformanceCase {
    /// The store that `sibcheck replay` checks with this case; `None` when it is for programs only.
    pub store: Option<Store>,
    /// How long the whole case may take.
    pub timeout_ms: u64,
    /// The lines to be written to the program, without their line ends.
    pub input: Vec<String>,
    /// The lines that the program must output.
    pub expected: Vec<Json>,
}

/// Why a text is not a valid case.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {what}")]
pub struct CaseError {
    /// The number of the line, from 1.
    pub line: usize,
    /// What is wrong there, and what is expected.
    pub what: String,
}

impl ConformanceCase {
    /// Parses a case.
    ///
    /// # Errors
    ///
    /// Names the invalid line.
    pub fn parse(text: &str) -> Result<Self, CaseError> {
        let mut case = Self {
            store: Some(Store::VERSIONED),
            timeout_ms: 5_000,
            input: Vec::new(),
            expected: Vec::new(),
        };
        for (index, line) in text.lines().enumerate() {
            let invalid = |what: String| CaseError {
                line: index + 1,
                what,
            };
            let line = line.trim();
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let (keyword, rest) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
            let rest = rest.trim();
            match keyword {
                "IN" => case.input.push(rest.to_owned()),
                "OUT" => {
                    let json = serde_json::from_str(rest).map_err(|error| {
                        invalid(format!("OUT needs a JSON object: {}", Outside(error)))
                    })?;
                    case.expected.push(json);
                }
                "STORE" if rest == "none" => case.store = None,
                "STORE" => {
                    let store = rest.parse().map_err(|error| invalid(format!("{error}")))?;
                    case.store = Some(store);
                }
                "TIMEOUT_MS" => {
                    case.timeout_ms = rest.parse().map_err(|error| {
                        invalid(format!("TIMEOUT_MS needs a number, not {rest:?}: {error}"))
                    })?;
                }
                other => {
                    return Err(invalid(format!(
                        "{other:?} is not known here; a line begins with IN, OUT, STORE, TIMEOUT_MS or #"
                    )));
                }
            }
        }
        if case.expected.is_empty() {
            return Err(CaseError {
                line: text.lines().count().max(1),
                what: "the case ends without an OUT line, so it would check nothing".to_owned(),
            });
        }
        Ok(case)
    }

    /// Compares the lines that a program wrote with the expected ones.
    pub fn difference(&self, output: &[Json]) -> Difference {
        Difference::new(&self.expected, output)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "# two answers\nSTORE dotted\nIN {\"a\":1}\nOUT {\"dest\":\"c1\",\"n\":1}\nOUT {\"dest\":\"c2\",\"n\":2}\n";

    #[test]
    fn a_case_names_its_store_or_none() {
        let case = ConformanceCase::parse(TEXT).unwrap();
        let expected = (Some(Store::DOTTED), 5_000);
        assert_eq!((case.store, case.timeout_ms), expected);
        let case = ConformanceCase::parse(&TEXT.replace("dotted", "none")).unwrap();
        assert_eq!(case.store, None);
    }

    #[test]
    fn errors_in_a_case_are_reported_with_their_line() {
        let message = |text: &str| ConformanceCase::parse(text).unwrap_err().to_string();
        assert!(message("IN {}\nOUT {").starts_with("line 2: OUT needs"));
        assert!(message("IN {}").contains("would check nothing"));
        assert!(message("STORE x").starts_with("line 1: there is no store"));
        assert!(message("\nWAIT 3").starts_with("line 2: \"WAIT\""));
    }
}
