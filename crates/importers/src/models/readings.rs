//! The readings of a file that its fields leave open. `verify` tries them, and withholds a verdict that depends on one.

use super::{
    event::{REQUEST, RESPONSE},
    schema::{Path, Schema},
};
use crate::import::{FieldRole, OtherRoles, OutcomeRule, mapping::roles::Role};

/// A way in which correct stores differ.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, strum::Display, strum::EnumString, strum::VariantNames,
)]
#[strum(serialize_all = "kebab-case")]
pub enum Convention {
    /// None but those that are given.
    Usual,
    /// The first version of a key is 0, as is that of a stream with one record.
    VersionsFromZero,
    /// An empty stream has version 1.
    VersionsFromTwo,
    /// The version of a stream counts its appends, and not their records.
    VersionsCountAppends,
    /// The versions of a key start again after a delete.
    VersionsRestart,
    /// Entity tags that are numbers increase with each write, as versions do.
    EtagsIncrease,
    /// A key may get an earlier tag again, with another value.
    ReusesTags,
    /// A deleted key has the version of its delete.
    DeletesHaveVersions,
    /// The true, 1 or 0 of a delete says whether it has found its key, even if all return the same, or puts return old values.
    DeletesReportExistence,
    /// The `revision` of a read is that of the whole store.
    StoreRevision,
    /// A read with a version and no value has found its key, as a `HEAD` request has.
    ReadsOmitValues,
    /// The response to a conditional write leaves out a flag that is false.
    OmitsFalse,
    /// An addition or a write returns the value before it, and an append the version.
    ReturnsOldValue,
    /// A write has no old value if it has no result, or if its function only returns null, 0 or an empty text.
    FillsResults,
    /// A put if absent returns the value that its key has afterwards, as Go's `LoadOrStore` does.
    ReturnsStoredValue,
    /// The result of an addition is not the counter's value, nor that of an append a version; that of a change does not say whether a set or a key has changed.
    ReturnsNoValue,
    /// An attempt on a lock that returns 0 has failed, and a set's change that always does has changed nothing.
    ZeroIsFalse,
    /// A set or a delete says yes with 0, as an exit code does.
    ZeroIsTrue,
    /// An attempt on a lock that returns null has failed.
    NullIsFalse,
    /// An attempt on a lock fails only while that is held.
    FailsOnlyIfHeld,
    /// A release by anyone but the holder of a lock succeeds, and does nothing.
    IgnoresOtherReleases,
    /// The holder of a lock may acquire it again.
    Reentrant,
    /// The same, but one release frees it.
    Renewable,
    /// Registers start at 0, although some are read as empty.
    StartsAtZero,
    /// A key may start with any value and version.
    Preloaded,
    /// A condition on an absent key gives a 404 or the like, so another rejection shows that the key exists.
    ReportsMissing,
    /// A condition is the version that its write is to have.
    NamesNextVersion,
    /// A condition of `*` requires an absent key, unlike that of `If-Match`.
    StarIsAbsent,
    /// A condition of `*` is none.
    StarIsAny,
    /// An append that expects -1 has no condition.
    MinusOneIsAny,
    /// A read with a limit may return any number of records.
    LimitIsHint,
    /// A tag that no response has returned, or a hash of zeros, stands for an absent key.
    UnseenTagIsAbsent,
    /// The first record of a stream has offset 1.
    OffsetsFromOne,
    /// The flag that the user has named says whether a put may overwrite a value.
    InvertsIfAbsent,
}

impl Convention {
    /// The names of all conventions.
    pub const NAMES: &[&str] = <Self as strum::VariantNames>::VARIANTS;
}

/// What the user says about a file.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The roles of fields.
    pub fields: Vec<FieldRole>,
    /// The declared outcomes, which the import has applied.
    pub outcomes: Vec<OutcomeRule>,
    /// The declared names of functions, which the import has replaced.
    pub functions: Vec<FieldRole>,
    /// The value that stands for none, as JSON.
    pub absent: Option<String>,
    /// The conventions that the store is known to follow, with [`Convention::Usual`] if it follows no others.
    pub conventions: Vec<Convention>,
    /// Whether a field named `start` is an argument or a result, as in the events of a stream, and not a time.
    pub start_is_data: bool,
    /// Whether the reading is described.
    pub explains: bool,
}

impl Options {
    /// Whether the user has not said if a convention holds.
    pub fn leaves_open(&self, convention: Convention) -> bool {
        !self.conventions.contains(&convention) && !self.conventions.contains(&Convention::Usual)
    }
}

/// The field for versions that a model has taken for the condition of requests.
pub(super) fn bare_condition<'s>(schema: &'s Schema<'_>) -> Option<&'s Path> {
    let mut paths = schema.paths.iter();
    paths.find(|path| path.role == Some(Role::Version) && path.is_read[REQUEST].get())
}

/// The role of an entity tag that the user has named as the version, but not said to increase. It may be a hash.
pub(super) fn possible_hash(schema: &Schema<'_>) -> Option<FieldRole> {
    if !schema.declares_order() || schema.etags_increase() {
        return None;
    }
    let mut returned = schema
        .paths
        .iter()
        .filter(|path| path.has_role(Role::Version) && path.is_read[RESPONSE].get());
    let tag = returned.find(|path| path.name.ends_with("etag"))?;
    Some(FieldRole::new(Role::Etag, &tag.text))
}

/// The reading in which the `version` of records is what puts have returned, if it was taken for their condition.
fn returned_version(schema: &Schema<'_>) -> Option<OtherRoles> {
    let bare = bare_condition(schema).filter(|_| schema.has_records())?;
    Some(OtherRoles {
        assumed: vec![FieldRole::new(Role::Condition, &bare.text)],
        other: vec![FieldRole::new(Role::Version, &bare.text)],
        is_stricter: false,
    })
}

/// The reading in which the `version` of records is their condition, since they return another within an object.
fn expected_version(schema: &Schema<'_>) -> Option<OtherRoles> {
    let paths = || schema.paths.iter();
    let named =
        || paths().filter(|path| path.name == "version" && path.role == Some(Role::Version));
    named().find(|path| path.text.contains('.'))?;
    let bare = named().find(|path| !path.text.contains('.') && !path.is_read[REQUEST].get())?;
    let is_declared = schema.declares(Role::Version) || schema.declares(Role::Condition);
    (schema.has_records() && !is_declared).then(|| OtherRoles {
        assumed: vec![FieldRole::new(Role::Version, &bare.text)],
        other: vec![FieldRole::new(Role::Condition, &bare.text)],
        is_stricter: true,
    })
}

/// The reading in which a version that requests have is their condition.
fn requested_version(schema: &Schema<'_>) -> Option<OtherRoles> {
    let versions = || {
        schema
            .paths
            .iter()
            .filter(|path| path.role == Some(Role::Version))
    };
    versions().find(|path| path.is_read[RESPONSE].get())?;
    let path = versions().find(|path| path.is_unused(REQUEST) && !schema.ignores(path))?;
    (!schema.declares(Role::Condition)).then(|| OtherRoles {
        assumed: vec![FieldRole::new(Role::Ignore, &path.text)],
        other: vec![FieldRole::new(Role::Condition, &path.text)],
        is_stricter: condition(schema).is_none(),
    })
}

/// The reading in which another field of responses is the version, if they have two.
fn second_version(schema: &Schema<'_>) -> Option<OtherRoles> {
    let versions = || {
        schema
            .paths
            .iter()
            .filter(|path| path.role == Some(Role::Version))
    };
    versions().find(|path| path.is_read[RESPONSE].get())?;
    let second = versions().find(|path| path.is_unused(RESPONSE) && !schema.ignores(path))?;
    (!schema.declares(Role::Version)).then(|| OtherRoles {
        assumed: vec![FieldRole::new(Role::Ignore, &second.text)],
        other: vec![FieldRole::new(Role::Version, &second.text)],
        is_stricter: false,
    })
}

/// The other meanings of a field with the name of a version: it may be the expected one, or the returned one.
pub(super) fn other_versions(schema: &Schema<'_>) -> impl Iterator<Item = OtherRoles> + use<> {
    [
        returned_version(schema),
        requested_version(schema),
        expected_version(schema),
        second_version(schema),
    ]
    .into_iter()
    .flatten()
}

/// The first field that a model has read as a condition.
pub(super) fn condition(schema: &Schema<'_>) -> Option<String> {
    let mut used = schema.paths.iter().filter(|path| path.is_used());
    let path = used.find(|path| {
        matches!(
            path.role,
            Some(Role::Condition | Role::IfAbsent | Role::IfPresent)
        )
    })?;
    Some(path.text.clone())
}
