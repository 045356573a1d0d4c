//! Compares what a program does with two requests, to tell the types that it knows from those that it does not.

use std::collections::BTreeSet;

use sibcheck_base::sorting::Gather as _;

/// What a program did with some requests: its response, its silence or its death, and what it logged.
#[derive(Debug)]
pub(super) struct Reaction {
    /// The letters of the requests, which a program may quote in any style.
    requests: String,
    /// The words of the description. Those with digits are left out, since they may be times, ids or addresses.
    words: BTreeSet<String>,
}

impl Reaction {
    pub(super) fn new(requests: &str, description: &str) -> Self {
        let description = split_camel_case(description);
        let words = description.split(|letter: char| !letter.is_alphanumeric());
        Self {
            requests: requests.to_lowercase().replace('_', ""),
            words: words
                .filter(|word| word.chars().all(char::is_alphabetic))
                .map(str::to_lowercase)
                .gather(),
        }
    }

    /// Whether the two differ only in what they quote from their requests.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        let mut differences = self.words.symmetric_difference(&other.words);
        differences.all(|word| self.requests.contains(word) || other.requests.contains(word))
    }
}

/// Takes names such as `handleDelete` apart, since a program may make them from the type of a request.
fn split_camel_case(text: &str) -> String {
    let mut split = String::new();
    for letter in text.chars() {
        if letter.is_uppercase() && split.ends_with(char::is_lowercase) {
            split.push(' ');
        }
        split.push(letter);
    }
    split
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_and_times_make_no_difference() {
        let unknown = Reaction::new(
            r#"{"type":"vc_read","key":"k"}"#,
            "12:00:01 no handler for VcRead { key: k }",
        );
        let generate = |description| Reaction::new(r#"{"type":"generate"}"#, description);
        assert!(unknown.is_like(&generate("12:00:02 no handler for Generate")));
        let method = Reaction::new(r#"{"type":"echo"}"#, "no method handleEcho");
        assert!(method.is_like(&generate("no method handleGenerate")));
        assert!(!unknown.is_like(&generate("12:00:02 nil pointer in Generate")));
    }
}
