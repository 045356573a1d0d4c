//! The names by which an unused field raises a question. A field with any other name is ignored.
//!
//! Letter case and separators in a name do not matter. A field that always has the same value is not taken for a
//! version or a key. A release number such as `"1.4.2"` is not taken for a version.

use std::{collections::BTreeMap, sync::LazyLock};

use compact_str::{CompactString as Text, CompactStringExt};
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use sibcheck_checkers::raw_json::Raw;
use smallvec::SmallVec;

use super::outcome::plain;
use crate::import::Role;

/// The depth up to which objects are searched for such names.
const MAX_DEPTH: usize = 4;
/// The most fields of a file that raise a question.
const MAX_HINTS: usize = 16;

/// What the name of a field suggests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::Display)]
pub(crate) enum Hint {
    #[strum(to_string = "the role `{0}`")]
    Role(Role),
    #[strum(to_string = "a lock that expires")]
    Lease,
    #[strum(to_string = "a rejection, if it is false")]
    Applied,
    #[strum(to_string = "a rejection, if it is 0")]
    Count,
    #[strum(to_string = "a rejection, if it is true")]
    Refused,
    #[strum(to_string = "a status or an error")]
    Code,
}

/// The names for each hint. Letter case and separators do not matter.
pub(crate) const NAMES: [(Hint, &str); 14] = [
    (
        Hint::Role(Role::Condition),
        "condition precondition cas expected_etag expected_generation expected_rev expected_revision \
         expected_version if_generation_match if_match if_rev if_revision if_seq_no if_version match_version \
         original_version prev_revision",
    ),
    (
        Hint::Role(Role::ExpectedLength),
        "expected_length expected_offset expected_seq match_seq_num",
    ),
    (
        Hint::Role(Role::IfAbsent),
        "create_only if_absent if_none_match if_not_exists nx only_if_absent",
    ),
    (Hint::Role(Role::IfPresent), "if_exists if_present xx"),
    (Hint::Role(Role::Force), "force"),
    (
        Hint::Role(Role::Version),
        "etag generation mod_revision modified_index new_version rev revision seq_no version",
    ),
    (Hint::Role(Role::Token), "fence_token fencing sequencer"),
    (
        Hint::Role(Role::Context),
        "causal_context causality_token ctx vc vclock vector_clock version_vector vv x_riak_vclock",
    ),
    (
        Hint::Role(Role::Key),
        "doc_id key_name lock lock_key lock_name name object_key path pk resource row stream stream_id",
    ),
    (Hint::Lease, "expires expires_at lease lease_ms ttl ttl_ms"),
    (Hint::Applied, "applied granted stored was_applied"),
    (
        Hint::Count,
        "affected_rows matched_count row_count rows rows_affected",
    ),
    (Hint::Refused, "aborted conflict failed refused rejected"),
    (
        Hint::Code,
        "code err_code errno error_code exception http_code http_status rc status_code",
    ),
];

static BY_NAME: LazyLock<HashMap<Text, Hint, FxBuildHasher>> = LazyLock::new(|| {
    let rows = NAMES.iter();
    rows.flat_map(|(hint, names)| names.split(' ').map(|name| (plain(name), *hint)))
        .collect()
});

/// The names that suggest a condition although the table lacks them, as the manual describes them.
pub(crate) const OTHER_CONDITIONS: &str = "any other name that begins with the word `expect`, `expected` or `if`, or that has \
    `condition`; or one such as `prev_index`: `base`, `match`, `old`, `original`, `parent`, `prev`, `previous` or `required` \
    before `etag`, `generation`, `index`, `rev`, `seq` or `version`";

/// Whether a name is one of [`OTHER_CONDITIONS`].
fn is_like_condition(path: &str) -> bool {
    const EARLIER: [&str; 7] = [
        "base", "match", "old", "original", "parent", "prev", "required",
    ];
    const VERSIONS: [&str; 6] = ["etag", "generation", "index", "rev", "seq", "version"];
    let name = last_name(path);
    // `if_unchanged` and `ifUnchanged` begin with that word, but `iface` does not.
    let spelling = path.rsplit('.').next().unwrap_or(path);
    let after_if = spelling.strip_prefix("if").or(spelling.strip_prefix("If"));
    let names_version = |rest: &str| VERSIONS.iter().any(|word| rest.contains(word));
    name.starts_with("expect")
        || name.contains("condition")
        || after_if.is_some_and(|rest| rest.starts_with(|next: char| !next.is_lowercase()))
        || EARLIER
            .iter()
            .filter_map(|word| name.strip_prefix(word))
            .any(names_version)
}

/// What a name suggests.
fn hint_of(name: &str) -> Option<Hint> {
    let listed = BY_NAME.get(&last_name(name)).copied();
    listed.or_else(|| is_like_condition(name).then_some(Hint::Role(Role::Condition)))
}

/// The last name of a path, in small letters and without separators.
pub(crate) fn last_name(path: &str) -> Text {
    plain(path.rsplit('.').next().unwrap_or(path))
}

/// The hints of the names that a part of a file has had. Each name is looked up once.
#[derive(Debug, Default)]
pub(crate) struct HintCache(HashMap<String, Option<Hint>, FxBuildHasher>);

impl HintCache {
    /// Calls `visit` for a field and for its members, if their names are in the table. `outer` has the names around it.
    pub(crate) fn visit(
        &mut self,
        outer: &[&str],
        name: &str,
        value: Raw<'_>,
        visit: &mut dyn FnMut(&str, Hint, Raw<'_>),
    ) {
        let path = || {
            outer
                .iter()
                .copied()
                .chain([name])
                .collect::<SmallVec<_, MAX_DEPTH>>()
        };
        let hint = self.0.entry_ref(name).or_insert_with(|| hint_of(name));
        if let Some(hint) = *hint {
            visit(&path().join_compact("."), hint, value);
        }
        if value.is_object() && outer.len() + 1 < MAX_DEPTH {
            for (inner, member) in value.fields() {
                self.visit(&path(), inner.trim_start_matches(':'), member, visit);
            }
        }
    }
}

impl Hint {
    /// Whether a value has the right type. Outcomes are left to [`super::words`].
    fn fits(self, value: Raw<'_>) -> bool {
        match self {
            Self::Role(Role::Condition) => !matches!(value.0, "true" | "false"),
            Self::Role(Role::IfAbsent) => true,
            _ if value.is_null() => false,
            Self::Role(Role::Context) => true,
            // The version of a program, such as "1.4.2", is none of a key.
            Self::Role(Role::Version) if value.is_string() => !value.0.contains('.'),
            Self::Role(_) => !value.is_object() && !value.is_array(),
            Self::Lease => value.0 != "0",
            Self::Applied | Self::Count | Self::Refused | Self::Code => false,
        }
    }
}

/// A field with a name from the table.
#[derive(Clone, Debug)]
struct HintedField {
    hint: Hint,
    first_value: Text,
    varies: bool,
}

/// The fields of a file that have such names, by their paths.
#[derive(Clone, Debug, Default)]
pub(crate) struct Hints(BTreeMap<String, HintedField>);

impl Hints {
    /// Notes one value of a field.
    pub(crate) fn note(&mut self, path: &str, hint: Hint, value: Raw<'_>) {
        if !hint.fits(value) {
            return;
        }
        if let Some(field) = self.0.get_mut(path) {
            field.varies |= field.first_value != value.0;
        } else if self.0.len() < MAX_HINTS {
            let field = HintedField {
                hint,
                first_value: value.0.into(),
                varies: false,
            };
            self.0.insert(path.to_owned(), field);
        }
    }

    /// Adds the fields of a later part of the file.
    pub(crate) fn add(&mut self, later: &Self) {
        for (path, other) in &later.0 {
            self.note(path, other.hint, Raw(&other.first_value));
            if let Some(field) = self.0.get_mut(path) {
                field.varies |= other.varies;
            }
        }
    }

    /// The paths with their hints. A field that never changes is no key, and no version unless it is 0 or a tag.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, Hint)> {
        let fields = self.0.iter().filter(|(path, field)| match field.hint {
            Hint::Role(Role::Key) => field.varies,
            Hint::Role(Role::Version) => {
                field.varies || field.first_value == "0" || path.ends_with("etag")
            }
            _ => true,
        });
        fields.map(|(path, field)| (path.as_str(), field.hint))
    }
}
