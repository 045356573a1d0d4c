//! The readings of a file that its fields leave open. `verify` tries them, and withholds a verdict that depends on one.

use std::collections::{BTreeMap, BTreeSet};

use sibcheck_checkers_core::{ending::Ending, raw_json::Raw};

use super::{
    BuiltIn,
    event::{Event, REQUEST, RESPONSE, Version},
    schema::{Path, Schema},
};
use crate::import::{
    FieldRole, OtherRoles, OutcomeWord,
    event::Function,
    field_shapes::{may_be_version, may_require_absence},
    outcome_words::is_in_result,
    roles::Role,
};

/// A way in which correct stores differ.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, strum::Display, strum::EnumString, strum::VariantNames,
)]
#[strum(serialize_all = "kebab-case")]
#[non_exhaustive]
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
#[non_exhaustive]
pub struct Options {
    /// The roles of fields.
    pub fields: Vec<FieldRole>,
    /// The declared outcomes, which the import has applied.
    pub outcomes: Vec<OutcomeWord>,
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

/// The number of operations in a [`Sample`], and how many of a key's latest versions a condition is compared with.
const SAMPLE_SIZE: usize = 500;
const RECENT: usize = 16;

/// The number of paths that are sampled.
const MAX_PATHS: usize = 100;

/// The most texts of one field that are tried as modes.
const MAX_MODES: usize = 4;

/// The fewest writes that can show a field to hold their new versions, and not their conditions.
const MIN_NEW_VERSIONS: usize = 3;

/// How a field was used.
#[derive(Default)]
struct Usage {
    /// The number of requests with a value in it.
    requests: usize,
    /// Whether one of them is a read, which has no condition.
    is_of_reads: bool,
    /// Whether a read has returned a value in it.
    is_returned_by_reads: bool,
    /// For each field of responses, how many of these values it had just returned.
    repeats: BTreeMap<usize, usize>,
    /// The first texts of writes in it that may mean a put if absent.
    creates: BTreeSet<String>,
    /// The values that successful writes have returned in it.
    written: Vec<Version>,
}

impl Usage {
    /// The fields of responses that had just returned most of its values.
    fn sources(&self) -> impl Iterator<Item = usize> {
        let repeats = self.repeats.iter();
        repeats
            .filter(|(_, count)| 2 * **count > self.requests)
            .map(|(source, _)| *source)
    }

    /// Whether many of the numbers that writes return are less than those of much earlier ones, as hashes are.
    fn is_unordered(&self) -> bool {
        let (earlier, later) = self.written.split_at(self.written.len() / 2);
        let falls = earlier
            .iter()
            .zip(later)
            .filter(|(one, other)| one > other)
            .count();
        falls > 1 && 4 * falls > earlier.len()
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

/// The reading in which a false flag leaves the outcome open, as it does in a record without a status.
pub(super) fn open_outcome(flag: &str) -> OtherRoles {
    let rejection = OutcomeWord::rejection(flag, "false");
    OtherRoles {
        other: vec![rejection.as_unknown().into()],
        assumed: vec![rejection.into()],
        is_stricter: false,
    }
}

/// The first operations of a file. A field of requests that repeats what responses have just returned may be a condition.
#[derive(Default)]
pub(super) struct Sample {
    size: usize,
    usage: BTreeMap<usize, Usage>,
    /// The distinct latest values for each key and field of responses.
    returned: BTreeMap<u32, BTreeMap<usize, Vec<Version>>>,
}

impl Sample {
    pub(super) fn add(&mut self, event: &Event<'_>) {
        self.size += 1;
        if self.size > SAMPLE_SIZE {
            return;
        }
        let versions = |side: usize| {
            let fields = event.sides[side].iter().filter(|field| {
                field.path < MAX_PATHS
                    && matches!(
                        event.schema.paths[field.path].role,
                        None | Some(Role::Version | Role::Condition | Role::Token)
                    )
                    && !matches!(
                        field.value,
                        Raw("null" | "true" | "false" | "-1" | "\"\"" | "\"*\"")
                    )
            });
            fields
                .map(|field| (field.path, Version::of(field.value)))
                .filter(|(_, version)| *version != Version::Number(0))
        };
        let is_read = Function::observes(&event.function());
        let is_record = event.is_record();
        let returned = self.returned.entry(event.key).or_default();
        for (path, version) in versions(REQUEST).filter(|_| !(is_read && is_record)) {
            let usage = self.usage.entry(path).or_default();
            usage.requests += 1;
            usage.is_of_reads |= is_read;
            if let Version::Tag(text) = &version
                && usage.creates.len() < MAX_MODES
                && may_require_absence(text)
            {
                usage.creates.insert(text.to_string());
            }
            for (source, _) in returned
                .iter()
                .filter(|(_, recent)| recent.contains(&version))
            {
                *usage.repeats.entry(*source).or_default() += 1;
            }
        }
        let writes = event.ending.get() == Ending::Succeeded && !is_read;
        // A response may repeat its request.
        for (path, version) in versions(RESPONSE)
            .filter(|field| is_record || versions(REQUEST).all(|asked| asked != *field))
        {
            let usage = self.usage.entry(path).or_default();
            usage.is_returned_by_reads |= is_read;
            usage
                .written
                .extend((writes && event.key == 0).then(|| version.clone()));
            let recent = returned.entry(path).or_default();
            recent.retain(|other| *other != version);
            recent.insert(0, version);
            recent.truncate(RECENT);
        }
    }

    /// The pairs of a possible condition and the version that it names.
    fn pairs(&self) -> impl Iterator<Item = (usize, usize)> {
        let varies = |path: &usize| {
            let mut keys = self.returned.values();
            keys.any(|fields| fields.get(path).is_some_and(|recent| recent.len() > 1))
        };
        let changes = move |path: &usize| {
            let written = &self.usage[path].written;
            (varies(path) || written.len() <= 1 && self.returned.len() == 1)
                && 2 * written.iter().collect::<BTreeSet<_>>().len() >= written.len()
        };
        let conditions = self.usage.iter().filter(|(_, usage)| !usage.is_of_reads);
        conditions.flat_map(move |(condition, usage)| {
            let mut sources: Vec<_> = usage.sources().filter(changes).collect();
            // A constant is a version only for lack of another, and not if it is an echo.
            let has_varying = sources.iter().any(varies);
            sources.retain(|source| varies(source) || !has_varying && source != condition);
            sources.into_iter().map(|source| (*condition, source))
        })
    }

    /// The readings in which a mode that was not used means a put if absent.
    fn modes<'s>(&'s self, schema: &'s Schema<'_>) -> impl Iterator<Item = OtherRoles> {
        self.usage.iter().filter_map(|(at, usage)| {
            let path = &schema.paths[*at];
            let is_open = path.is_unused(REQUEST)
                && !usage.is_of_reads
                && !schema
                    .paths
                    .iter()
                    .any(|other| other.role == Some(Role::IfAbsent));
            let texts = usage.creates.iter();
            let modes = texts.map(|text| FieldRole::of_text(Role::IfAbsent, &path.text, text));
            (is_open && !usage.creates.is_empty()).then(|| OtherRoles {
                assumed: vec![FieldRole::new(Role::Ignore, &path.text)],
                other: modes.collect(),
                is_stricter: true,
            })
        })
    }

    /// The readings in which a version within an object of a write's record is its condition, and not what it has returned.
    fn nested_conditions<'s>(&'s self, schema: &'s Schema<'_>) -> impl Iterator<Item = OtherRoles> {
        let has_records = schema.has_records();
        let is_declared = schema.declares(Role::Version) || schema.declares(Role::Condition);
        self.usage.iter().filter_map(move |(at, usage)| {
            let path = &schema.paths[*at];
            let is_returned = path.role == Some(Role::Version) && path.is_read[RESPONSE].get();
            let is_nested = path.text.contains('.') && !is_in_result(&path.text);
            let is_open = has_records && !is_declared && !usage.is_returned_by_reads;
            (is_returned && is_nested && is_open).then(|| OtherRoles {
                assumed: vec![FieldRole::new(Role::Version, &path.text)],
                other: vec![FieldRole::new(Role::Condition, &path.text)],
                is_stricter: usage.requests < MIN_NEW_VERSIONS || usage.sources().next().is_some(),
            })
        })
    }

    /// The other roles that the unused fields may have.
    pub(super) fn other_roles(&self, model: BuiltIn, schema: &Schema<'_>) -> Vec<OtherRoles> {
        let field = |role, path: usize| FieldRole::new(role, &schema.paths[path].text);
        let uses = |role| {
            schema
                .paths
                .iter()
                .any(|path| path.role == Some(role) && path.is_used())
        };
        let mut all = Vec::from_iter(returned_version(schema));
        // What a request calls a version may be a condition, whatever its values.
        let versions =
            || (0..schema.paths.len()).filter(|at| schema.paths[*at].role == Some(Role::Version));
        let returned = versions().find(|at| schema.paths[*at].is_read[RESPONSE].get());
        let is_possible = |path: usize| may_be_version(&schema.paths[path].text);
        let pairs = self
            .pairs()
            .filter(|(condition, version)| is_possible(*condition) && is_possible(*version));
        let mut pairs: BTreeSet<_> = pairs.collect();
        pairs.extend(versions().filter_map(|named| Some((named, returned?))));
        for (condition, version) in pairs
            .into_iter()
            .filter(|_| matches!(model, BuiltIn::Versioned | BuiltIn::Revisioned))
        {
            let parts = [
                (Role::Condition, condition, REQUEST),
                (Role::Version, version, RESPONSE),
            ];
            let new: Vec<_> = parts
                .into_iter()
                .filter(|(_, path, side)| !schema.paths[*path].is_read[*side].get())
                .collect();
            if let Some((role, path, _)) = new.first().copied()
                && new.iter().all(|(role, path, side)| {
                    let path = &schema.paths[*path];
                    path.is_unused(*side) && !schema.declares(*role) && !schema.ignores(path)
                })
            {
                let is_tag = self.usage.get(&version).is_some_and(Usage::is_unordered);
                let named = |role| {
                    if role == Role::Version && is_tag {
                        Role::Etag
                    } else {
                        role
                    }
                };
                all.push(OtherRoles {
                    assumed: vec![field(Role::Ignore, path)],
                    other: new
                        .iter()
                        .map(|(role, path, _)| field(named(*role), *path))
                        .collect(),
                    is_stricter: !uses(role),
                });
            }
        }
        if matches!(model, BuiltIn::Versioned | BuiltIn::Revisioned) {
            all.extend(expected_version(schema));
            all.extend(self.nested_conditions(schema));
            all.extend(self.modes(schema));
        }
        all
    }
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
