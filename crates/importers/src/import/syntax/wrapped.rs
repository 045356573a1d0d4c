//! Finds the operations of a file that is one object: programs save their list beside settings and figures.

use std::ops::Range;

use super::json::{end, first_object};
use crate::import::{Format, ImportError};
use sibcheck_base::outside::Outside;

/// The first field of this project's own histories.
pub(crate) const OWN: &[u8] = b"\"sibcheck_history\"";

/// Tells whether a JSON object is an operation or an event.
pub(crate) type IsOperation<'f> = &'f dyn Fn(&str) -> bool;

/// A member of the object that a text begins with.
struct Member {
    name: String,
    value: Range<usize>,
}

/// The members of the object that a text begins with. The text may end in the last one.
fn members(text: &[u8]) -> impl Iterator<Item = Member> + '_ {
    let blank = |at: usize, also: u8| {
        let rest = text.get(at..).unwrap_or_default();
        let skipped = rest
            .iter()
            .take_while(|byte| byte.is_ascii_whitespace() || **byte == also);
        at + skipped.count()
    };
    let mut at = blank(0, b'{');
    std::iter::from_fn(move || {
        let name = &text[at..];
        let name = name
            .starts_with(b"\"")
            .then(|| &name[..end(name).unwrap_or(0)])?;
        let begins = blank(at + name.len(), b':');
        let name = serde_json::from_slice(name).ok()?;
        let value = text.get(begins..).filter(|value| !value.is_empty())?;
        let value = begins..begins + end(value).unwrap_or(value.len());
        at = blank(value.end, b',');
        Some(Member { name, value })
    })
}

/// Whether a text begins with an object that holds a list of operations, and is no file of this project.
pub(crate) fn is_wrapped(text: &[u8], is_operation: IsOperation<'_>) -> bool {
    let text = text.trim_ascii_start();
    let mut members = members(text).take_while(|member| !member.name.starts_with("sibcheck_"));
    // The first of several objects is an operation, which may have a list as its value.
    let has_next = || end(text).is_some_and(|end| text[end..].trim_ascii_start().starts_with(b"{"));
    text.starts_with(b"{")
        && members.any(|member| is_list(&text[member.value], is_operation))
        && !has_next()
}

/// Whether a value is a list of operations or events.
fn is_list(value: &[u8], is_operation: IsOperation<'_>) -> bool {
    let Some(list) = value.strip_prefix(b"[") else {
        return false;
    };
    let first = list.trim_ascii_start();
    first_object(first).is_some_and(is_operation)
}

/// Whether an object is an operation or an event by the documented names.
pub(crate) fn has_usual_names(object: &str) -> bool {
    let object = object.as_bytes();
    Format::of_object(object) != Format::Sibcheck || object[1..].trim_ascii_start().starts_with(OWN)
}

/// The name and the text of the longest list of objects within the object that a text begins with, if no other follows.
pub(crate) fn longest_list(text: &[u8]) -> Option<(String, &[u8])> {
    let lists = members(text).filter(|member| is_list(&text[member.value.clone()], &|_| true));
    let list = lists
        .max_by_key(|list| list.value.len())
        .filter(|_| is_wrapped(text, &|_| true))?;
    Some((list.name, &text[list.value]))
}

/// The list alone, on the lines where it stands.
pub(crate) fn unwrap(text: &[u8], is_operation: IsOperation<'_>) -> Result<Vec<u8>, ImportError> {
    let start = text.len() - text.trim_ascii_start().len();
    let object = &text[start..];
    let lists: Vec<_> = members(object)
        .filter(|member| is_list(&object[member.value.clone()], is_operation))
        .collect();
    let [list] = &lists[..] else {
        let names = lists
            .iter()
            .map(|list| format!("\"{}\"", Outside(&list.name)));
        let names: Vec<_> = names.collect();
        return Err(ImportError::NoHistory {
            found: format!(
                "an object with {} lists of operations, {}",
                lists.len(),
                names.join(" and ")
            ),
            remedy: "put all operations into one list, or each list into a file of its own"
                .to_owned(),
        });
    };
    let before = memchr::memchr_iter(b'\n', &text[..start + list.value.start]).count();
    let mut alone = vec![b'\n'; before];
    alone.extend_from_slice(&object[list.value.clone()]);
    Ok(alone)
}
