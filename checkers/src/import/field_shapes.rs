//! What the values of an unused field allow it to be. Trying a role costs a whole check, and may fit by chance.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
};

use sibcheck_checkers_core::{
    ending::{Ending, Rejection},
    raw_json::Raw,
};

use super::{
    outcome::plain,
    roles::{FieldRole, find},
    verbatim::{is_read, write_function},
};
use crate::{
    history::Operation,
    sequential::{Exchange, History},
};

/// The number of operations that are examined.
const SAMPLE_SIZE: usize = 1_000;

/// The fewest distinct integers that look like a count.
const MIN_COUNTS: usize = 8;

/// The fewest rejections that show a condition.
const MIN_REJECTIONS: usize = 8;

/// The most paths that stand for one object.
const MAX_MEMBERS: usize = 8;

/// Names for where an operation ran, for whom, how often and how long.
const METADATA: &str = "addr address attempt az conn connection coordinator datacenter dc duration elapsed \
    endpoint fiber goroutine host latency leader node peer pid region replica retries servedby server session term tid \
    took zone";

/// Whether a word says that a put requires an absent key.
fn requires_absence(word: &str) -> bool {
    let word = plain(word);
    let parts = "createonly ifabsent ifnew noexist nooverwrite notexist";
    matches!(&*word, "nx" | "ifmissing") || parts.split(' ').any(|part| word.contains(part))
}

/// Whether it may say so, or only name a phase of a test or a kind of put.
pub(crate) fn may_require_absence(word: &str) -> bool {
    let word = plain(word);
    requires_absence(&word)
        || word.ends_with("create")
        || matches!(&*word, "add" | "insert" | "exclusive")
}

/// Whether the name of a field says that it is no key, version or outcome. Violations often follow the host, so any such
/// role would explain them away.
pub(crate) fn is_metadata(path: &str) -> bool {
    let name = plain(path.rsplit('.').next().unwrap_or(path));
    let mut endings = METADATA.split(' ').filter_map(|own| name.strip_prefix(own));
    endings.any(|ending| matches!(ending, "" | "id" | "name" | "s" | "ms" | "us" | "ns"))
}

/// Whether the name of a field allows that it has versions: it is no metadata and no status code.
pub(crate) fn may_be_version(path: &str) -> bool {
    let name = plain(path);
    !is_metadata(path) && (!name.ends_with("code") || name.ends_with("hashcode"))
}

/// The roles that the values of a field allow.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct FieldShape {
    /// Requests have numbers in it, and its name allows that they are added.
    pub may_be_amount: bool,
    /// Every request has it, and it has several values, of which some repeat. Its name is not that of a status or of metadata.
    pub may_be_key: bool,
    /// Some reads have a positive integer in it, and its name allows that this selects records.
    pub may_select: bool,
    /// Writes return only integers in it, and its name allows that they are results.
    pub may_be_sum: bool,
    /// Writes return only integers in it, and many different ones.
    pub may_count: bool,
    /// Writes return only 1 and 0, or true and false, in it.
    pub may_answer: bool,
    /// Writes return several values in it.
    pub answers_vary: bool,
    /// Some writes have a true flag in it.
    pub may_force: bool,
    /// Puts say in it that their key must be absent. Or many writes were rejected, but none without it, or none with one of
    /// its common values.
    pub may_be_condition: bool,
}

impl FieldShape {
    /// The shape of the field at a path.
    pub fn of(history: &History, path: &str) -> Self {
        let operations = history.operations.iter().take(SAMPLE_SIZE);
        let exchanges = operations.clone().map(|operation| &operation.action);
        let asked = exchanges
            .clone()
            .filter_map(|each| find(Raw(&each.request), path));
        let asked: Vec<_> = asked.collect();
        let distinct = asked.iter().collect::<BTreeSet<_>>().len();
        let writes = operations.filter(|each| write_function(&each.action).is_some());
        let returned = writes
            .clone()
            .filter_map(|write| find(Raw(write.action.response.as_deref()?), path));
        let counts = returned.filter(|value| value != "null");
        let is_answer = |value: Cow<'_, str>| matches!(&*value, "0" | "1" | "true" | "false");
        let may_answer =
            counts.clone().next().is_some() && counts.clone().all(is_answer) && !is_metadata(path);
        let answers_vary = counts.clone().collect::<BTreeSet<_>>().len() > 1;
        let counts: Option<BTreeSet<i128>> = counts
            .map(|value| value.trim_matches('"').parse().ok())
            .collect();
        Self {
            may_be_amount: asked
                .iter()
                .any(|value| value.trim_matches('"').parse::<f64>().is_ok())
                && !is_metadata(path),
            may_be_key: asked.len() == exchanges.clone().count()
                && (2..asked.len()).contains(&distinct)
                && !plain(path).contains("status")
                && !is_metadata(path),
            may_select: !is_metadata(path)
                && exchanges.clone().filter(|each| is_read(each)).any(|read| {
                    find(Raw(&read.request), path)
                        .is_some_and(|value| Raw(&value).as_u64() > Some(0))
                }),
            may_be_sum: counts.as_ref().is_some_and(|counts| !counts.is_empty())
                && !is_metadata(path),
            may_count: counts.is_some_and(|counts| counts.len() >= MIN_COUNTS),
            may_answer,
            answers_vary,
            may_force: writes.clone().any(|write| {
                find(Raw(&write.action.request), path).is_some_and(|flag| flag == "true")
            }),
            may_be_condition: writes
                .clone()
                .any(|write| demands_absence(&write.action, path))
                || sets_rejections_apart(writes, path),
        }
    }
}

/// Whether a successful put has a text such as `IF_NOT_EXISTS` at a path, or a flag with such a name.
fn demands_absence(write: &Exchange, path: &str) -> bool {
    let request = Raw(&write.request);
    let says_so = |value: &str| requires_absence(if value == "true" { path } else { value });
    write.ending == Some(Ending::Succeeded)
        && request.field("value").is_some_and(|value| !value.is_null())
        && find(request, path).is_some_and(|value| says_so(&value))
}

/// See [`FieldShape::may_be_condition`].
fn sets_rejections_apart<'h>(
    writes: impl Iterator<Item = &'h Operation<Exchange>>,
    path: &str,
) -> bool {
    let (mut rejected, mut accepted) = (Vec::new(), BTreeMap::new());
    let (mut last_values, mut is_chosen) = (BTreeMap::new(), false);
    for write in writes {
        let value = find(Raw(&write.action.request), path).filter(|value| value != "null");
        // A value that goes with the client may name a host, which fails for other reasons.
        let last = last_values.insert(write.client, value.clone());
        is_chosen |= last.is_some_and(|last| last != value);
        match write.action.ending {
            Some(Ending::Rejected(Rejection::Condition | Rejection::Version) | Ending::Failed) => {
                rejected.push(value);
            }
            Some(Ending::Succeeded) => *accepted.entry(value).or_insert(0) += 1,
            _ => {}
        }
    }
    let have_one_value = rejected.iter().all(|each| *each == rejected[0]);
    let is_always_accepted = |(value, count): (&Option<_>, &usize)| {
        (value.is_none() || *count >= MIN_REJECTIONS || have_one_value) && !rejected.contains(value)
    };
    rejected.len() >= MIN_REJECTIONS
        && is_chosen
        && !is_metadata(path)
        && rejected.iter().any(Option::is_some)
        && accepted.len() > 1
        && accepted.iter().any(is_always_accepted)
}

/// The paths of unused fields, the outer ones first. An object in requests gives those of its members instead, unless they have a declared role.
pub fn unused_paths(history: &History, unused: &[&str], declared: &[FieldRole]) -> Vec<String> {
    let mut paths = Vec::new();
    for name in unused {
        let operations = history.operations.iter().take(SAMPLE_SIZE);
        let objects = operations.filter_map(|each| Raw(&each.action.request).field(name));
        let members: BTreeSet<_> = objects
            .flat_map(Raw::fields)
            .map(|(member, _)| member)
            .collect();
        paths.extend(members.is_empty().then(|| (*name).to_owned()));
        let members = members.iter().take(MAX_MEMBERS);
        paths.extend(members.map(|member| format!("{name}.{}", member.trim_start_matches(':'))));
    }
    paths.retain(|path| !declared.iter().any(|field| field.is_at(path)));
    paths.sort_by_key(|path| path.contains('.'));
    paths
}
