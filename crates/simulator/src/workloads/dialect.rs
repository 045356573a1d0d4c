//! Dialects: the request and response formats that stores use.

use std::{
    fmt,
    str::FromStr,
    sync::{Arc, LazyLock},
};

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{self, Visitor, value::MapAccessDeserializer},
};
use serde_json::{Map, Value as Json};
use sibcheck_base::outside::{self, Outside};
use sibcheck_checkers::{Claim, collections::Model, transactions::Level};
use strum::VariantArray;

use super::{
    Act, AnySchema, Schema as _, Workload, WorkloadName,
    collections::{self, Messages, TransactionOptions},
    registers::{self, Task},
    siblings, with_schema,
};
use crate::protocol::{Placeholder, StatusSchema, Template};

/// A format of requests and responses.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Dialect {
    /// `vc_write`, `vc_read`: a vector clock for each value.
    Vc,
    /// `dvv_update`, `dvv_get`: a dot for each value, and a context for the key.
    Dvv,
    /// As [`Dialect::Vc`], with `vv_` for `vc_`.
    Vv,
    /// `kv_put`, `kv_get`, `kv_resolve`: the client makes the clock of its write.
    Kv,
    /// `mv_write`, `mv_read`: no contexts; a write supersedes what its node holds.
    Mv,
    /// `read`, `write`, `cas`: Maelstrom's registers, which must be linearizable.
    LinKv,
    /// The dialect of one task in building a linearizable store.
    Store(Task),
    /// The dialect of another Maelstrom workload.
    Collections(Model),
    /// A dialect of transactions with its usual options. That of [`Messages::Execute`] is among [`Dialect::Collections`].
    Transactions(Messages),
    /// `dvv` with deletes and membership changes.
    DvvFull,
    /// A dialect that a file describes, or a built-in one with options.
    Custom(Arc<AnySchema>),
}

impl fmt::Display for Dialect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// The name of a dialect is not known.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "there is no dialect {0:?}; the dialects are {known}; for a dialect file, give its path, as in ./mine.toml",
    known = Dialect::all().iter().map(Dialect::name).collect::<Vec<_>>().join(", ")
)]
pub struct UnknownDialect(String);

impl FromStr for Dialect {
    type Err = UnknownDialect;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        let with_quorums = || {
            let quorums = name.strip_prefix(siblings::DVV_FULL)?.strip_prefix("-r")?;
            let (reads, writes) = quorums.split_once("-w")?;
            let size = |text: &str| text.parse().ok().filter(|size| *size > 0);
            Some(Self::with_quorums(size(reads)?, size(writes)?))
        };
        let extended = || {
            let (base, extensions) = name.split_once('+')?;
            let base: Self = base.parse().ok()?;
            extensions
                .split('+')
                .try_fold(base, |dialect, extension| dialect.extended(extension))
        };
        Self::all()
            .iter()
            .find(|dialect| dialect.name() == name)
            .cloned()
            .or_else(with_quorums)
            .or_else(extended)
            .ok_or_else(|| UnknownDialect(name.to_owned()))
    }
}

/// Plans hold a built-in dialect by name and any other one with its whole schema, so that a plan can be rerun without
/// the file.
impl Serialize for Dialect {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Custom(schema) => schema.serialize(serializer),
            built_in => serializer.serialize_str(built_in.name()),
        }
    }
}

impl<'de> Deserialize<'de> for Dialect {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct NameOrSchema;

        impl<'de> Visitor<'de> for NameOrSchema {
            type Value = Dialect;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("the name of a dialect, or its description")
            }

            fn visit_str<E: de::Error>(self, name: &str) -> Result<Dialect, E> {
                name.parse().map_err(E::custom)
            }

            fn visit_map<A: de::MapAccess<'de>>(self, schema: A) -> Result<Dialect, A::Error> {
                let schema = Map::<String, Json>::deserialize(MapAccessDeserializer::new(schema))?;
                if schema
                    .get("object")
                    .is_some_and(|object| Messages::deserialize(object).is_ok())
                {
                    let options = TransactionOptions::deserialize(Json::Object(schema));
                    return options
                        .map(Dialect::of_transactions)
                        .map_err(de::Error::custom);
                }
                let schema = AnySchema::from_json(schema).map_err(de::Error::custom)?;
                Dialect::custom(schema).map_err(de::Error::custom)
            }
        }

        deserializer.deserialize_any(NameOrSchema)
    }
}

fn transactions(options: TransactionOptions) -> AnySchema {
    AnySchema::Collections(Box::new(collections::Schema::of_transactions(options)))
}

impl Dialect {
    /// The dialect of transactions with these options.
    pub fn of_transactions(mut options: TransactionOptions) -> Self {
        let usual = TransactionOptions::of(options.messages);
        if options.level() == usual.level() {
            options.isolation = None;
        }
        match options.messages {
            _ if options != usual => Self::Custom(Arc::new(transactions(options))),
            Messages::Execute => Self::Collections(Model::Transactions),
            messages => Self::Transactions(messages),
        }
    }

    /// The same dialect with a required isolation level, if it has transactions.
    #[must_use]
    pub fn with_isolation(self, level: Level) -> Self {
        self.transactions().map_or(self, |options| {
            Self::of_transactions(TransactionOptions {
                isolation: Some(level),
                ..options
            })
        })
    }

    /// `dvv-full` with requests that choose these quorums.
    pub fn with_quorums(reads: u32, writes: u32) -> Self {
        let name = format!("{}-r{reads}-w{writes}", siblings::schema::DVV_FULL);
        let schema = siblings::schema::dvv_full_with(&name, Some((reads, writes)));
        Self::Custom(Arc::new(AnySchema::Siblings(Box::new(schema))))
    }

    /// This dialect of registers with the extension `delete`, or `join` for membership changes.
    pub fn extended(&self, extension: &str) -> Option<Self> {
        let AnySchema::Registers(schema) = self.schema() else {
            return None;
        };
        let schema = registers::schema::extend((**schema).clone(), extension)?;
        Some(Self::Custom(Arc::new(AnySchema::Registers(Box::new(
            schema,
        )))))
    }

    /// The dialect without its extensions.
    pub fn base(&self) -> &Self {
        let name = self.name().split_once('+');
        let base =
            name.and_then(|(base, _)| Self::all().iter().find(|dialect| dialect.name() == base));
        base.unwrap_or(self)
    }

    /// Its options, if it is a dialect of transactions.
    pub fn transactions(&self) -> Option<TransactionOptions> {
        match self.schema() {
            AnySchema::Collections(schema) => schema.transactions,
            _ => None,
        }
    }

    /// Every dialect that needs no file, in the order in which a program is probed for them.
    pub fn all() -> &'static [Self] {
        static ALL: [Dialect; 30] = [
            Dialect::Vc,
            Dialect::Dvv,
            Dialect::Vv,
            Dialect::Kv,
            Dialect::Mv,
            Dialect::LinKv,
            Dialect::Store(Task::Retries),
            Dialect::Store(Task::ReadIndex),
            Dialect::Store(Task::LogReads),
            Dialect::Store(Task::LeaseReads),
            Dialect::Store(Task::FollowerReads),
            Dialect::Store(Task::OwnWrites),
            Dialect::Collections(Model::Echo),
            Dialect::Collections(Model::UniqueIds),
            Dialect::Collections(Model::Broadcast),
            Dialect::Collections(Model::GSet),
            Dialect::Collections(Model::GCounter),
            Dialect::Collections(Model::PnCounter),
            Dialect::Collections(Model::Kafka),
            Dialect::Collections(Model::Transactions),
            Dialect::Transactions(Messages::ListAppend),
            Dialect::Transactions(Messages::RwRegister),
            Dialect::Transactions(Messages::Occ),
            Dialect::Transactions(Messages::Mvcc),
            Dialect::Transactions(Messages::Regions),
            Dialect::Transactions(Messages::RegionOcc),
            Dialect::Transactions(Messages::RegionSnapshots),
            Dialect::Transactions(Messages::RegionExecute),
            Dialect::DvvFull,
            Dialect::Transactions(Messages::Mixed),
        ];
        &ALL
    }

    /// Whether it needs no file.
    pub fn is_built_in(&self) -> bool {
        !matches!(self, Self::Custom(_)) || self.transactions().is_some()
    }

    /// The name on the command line and in plans. For a dialect that a file describes, the name in
    /// reports.
    pub fn name(&self) -> &str {
        match self {
            Self::Vc => "vc",
            Self::Dvv => "dvv",
            Self::Vv => "vv",
            Self::Kv => "kv",
            Self::Mv => "mv",
            Self::LinKv => "lin-kv",
            Self::Store(task) => task.name(),
            Self::Collections(model) => model.name(),
            Self::Transactions(messages) => TransactionOptions::of(*messages).name(),
            Self::DvvFull => siblings::DVV_FULL,
            Self::Custom(schema) => schema.name(),
        }
    }

    /// Returns the dialect's schema.
    pub fn schema(&self) -> &AnySchema {
        macro_rules! built_in {
            ($workload:ident, $schema:path) => {{
                static SCHEMA: LazyLock<AnySchema> =
                    LazyLock::new(|| AnySchema::$workload(Box::new($schema())));
                &SCHEMA
            }};
        }
        match self {
            Self::Vc => built_in!(Siblings, siblings::schema::vc),
            Self::Dvv => built_in!(Siblings, siblings::schema::dvv),
            Self::Vv => built_in!(Siblings, siblings::schema::vv),
            Self::Kv => built_in!(Siblings, siblings::schema::kv),
            Self::Mv => built_in!(Siblings, siblings::schema::mv),
            Self::LinKv => built_in!(Registers, registers::schema::lin_kv),
            Self::Store(task) => {
                static SCHEMAS: LazyLock<[AnySchema; Task::ALL.len()]> = LazyLock::new(|| {
                    Task::ALL.map(|task| {
                        AnySchema::Registers(Box::new(registers::schema::for_task(task)))
                    })
                });
                &SCHEMAS[*task as usize]
            }
            Self::Collections(model) => {
                static SCHEMAS: LazyLock<[AnySchema; Model::ALL.len()]> = LazyLock::new(|| {
                    Model::ALL.map(|model| {
                        AnySchema::Collections(Box::new(collections::Schema::of(model)))
                    })
                });
                &SCHEMAS[*model as usize]
            }
            Self::Transactions(messages) => {
                static SCHEMAS: LazyLock<Vec<AnySchema>> = LazyLock::new(|| {
                    let all = Messages::VARIANTS.iter();
                    all.map(|messages| transactions(TransactionOptions::of(*messages)))
                        .collect()
                });
                &SCHEMAS[*messages as usize]
            }
            Self::DvvFull => built_in!(Siblings, siblings::schema::dvv_full),
            Self::Custom(schema) => schema,
        }
    }

    /// The workload of the dialect.
    pub fn workload(&self) -> WorkloadName {
        self.schema().workload()
    }

    /// Returns the data model, if the dialect belongs to the [`Collections`](super::Collections) workload.
    pub fn model(&self) -> Option<Model> {
        match self.schema() {
            AnySchema::Collections(schema) => Some(schema.model),
            _ => None,
        }
    }

    /// The dialect `g-counter`.
    pub const G_COUNTER: Self = Self::Collections(Model::GCounter);

    /// The dialect `pn-counter`, which has the same messages.
    pub const PN_COUNTER: Self = Self::Collections(Model::PnCounter);

    /// Whether it is one of those two.
    pub fn is_counter(&self) -> bool {
        [Self::G_COUNTER, Self::PN_COUNTER].contains(self)
    }

    /// Whether it is one of Maelstrom's workloads other than `lin-kv`, which The Store shares.
    pub fn is_maelstrom_workload(&self) -> bool {
        self.transactions().map_or(
            matches!(self, Self::Collections(_)),
            TransactionOptions::is_maelstrom,
        )
    }

    /// Whether it has the messages of any of Maelstrom's workloads, `lin-kv` included.
    pub fn is_of_maelstrom(&self) -> bool {
        self.is_maelstrom_workload() || *self.base() == Self::LinKv
    }

    /// Whether clients observe state that nodes have to share. Echoes and ids need none.
    pub fn has_shared_state(&self) -> bool {
        !matches!(self.model(), Some(Model::Echo | Model::UniqueIds))
    }

    /// The number of nodes that a program gets by default. A probe may find that a store needs more than one.
    pub fn usual_nodes(&self) -> u32 {
        match self.schema() {
            AnySchema::Collections(schema) => schema.usual_nodes(),
            _ => 1,
        }
    }

    /// Whether its writes carry no context, so that runs observe what each replica holds.
    pub fn observes_replicas(&self) -> bool {
        matches!(self.schema(), AnySchema::Siblings(schema) if schema.contexts() == siblings::Contexts::Absent)
    }

    /// Whether clients use several keys. If not, there is a single object.
    pub fn has_keys(&self) -> bool {
        with_schema!(self.schema(), W, schema => schema.has_keys())
    }

    /// Whether it has requests to leave and to join.
    pub fn has_membership(&self) -> bool {
        with_schema!(self.schema(), W, schema => schema.members().is_some())
    }

    /// Whether clients retry a write after a timeout, which its sequence number makes safe.
    pub fn retries_writes(&self) -> bool {
        matches!(self.schema(), AnySchema::Registers(schema) if schema.write.request.has(Placeholder::Sequence))
    }

    /// Returns the claims that its programs can be checked against, the default first.
    pub fn claims(&self, nodes: u32) -> Vec<Claim> {
        with_schema!(self.schema(), W, schema => <W as Workload>::claims_of(schema, nodes))
    }

    /// Returns the name of `act` if the dialect does not support it.
    pub fn lacks(&self, act: Act) -> Option<&'static str> {
        with_schema!(self.schema(), W, schema => {
            let act: Result<<W as Workload>::Act, _> = act.try_into();
            act.map_or(Some("of another workload"), |act| schema.lacks(act))
        })
    }

    /// The message type of a write.
    pub fn write_type(&self) -> &str {
        with_schema!(self.schema(), W, schema => schema.write_type())
    }

    /// The message type of a read.
    pub fn read_type(&self) -> &str {
        with_schema!(self.schema(), W, schema => schema.read_type())
    }

    /// Parses a dialect file.
    ///
    /// # Errors
    ///
    /// Names the invalid line or key, and what is expected there.
    #[cfg(feature = "programs")]
    pub fn from_toml(text: &str) -> Result<Self, DialectError> {
        #[derive(Deserialize)]
        struct ObjectField {
            #[serde(default)]
            object: Option<String>,
        }
        let syntax = |error: toml::de::Error| {
            // The text of the error contains the line of the file.
            DialectError::Syntax(outside::OutsideLines(error.to_string().trim_end()).to_string())
        };
        let ObjectField { object } = toml::from_str(text).map_err(syntax)?;
        let workload = WorkloadName::of_object(object.as_deref())?;
        let schema =
            toml::Deserializer::parse(text).and_then(|parsed| AnySchema::read(workload, parsed));
        Self::custom(schema.map_err(syntax)?)
    }

    /// Validates `schema` and returns it as a custom dialect.
    ///
    /// # Errors
    ///
    /// When the parts of the schema are inconsistent.
    pub fn custom(schema: AnySchema) -> Result<Self, DialectError> {
        let name = schema.name();
        let is_invalid = |letter: char| letter.is_whitespace() || outside::acts(letter);
        if name.is_empty() || name.contains(is_invalid) {
            let what = "give it a name without spaces and control characters, for the reports";
            return Err(DialectError::meaning("name", what));
        }
        if Self::all().iter().any(|dialect| dialect.name() == name) {
            let what = format!("{name} is a built-in dialect: choose another name");
            return Err(DialectError::meaning("name", what));
        }
        with_schema!(&schema, W, schema => schema.validate())?;
        Ok(Self::Custom(Arc::new(schema)))
    }
}

impl WorkloadName {
    /// The workload for the object that a dialect's file names, or siblings if it names none.
    fn of_object(object: Option<&str>) -> Result<Self, DialectError> {
        let object = object.unwrap_or(Self::Siblings.object());
        let keyed = [Self::Siblings, Self::Registers];
        if let Some(found) = keyed.into_iter().find(|name| name.object() == object) {
            return Ok(found);
        }
        // The schema of transactions is fixed.
        let mut models = Model::ALL.to_vec();
        models.retain(|model| *model != Model::Transactions);
        if models.iter().any(|model| model.name() == object) {
            return Ok(Self::Collections);
        }
        let known = keyed.map(Self::object).into_iter();
        let known: Vec<&str> = known.chain(models.into_iter().map(Model::name)).collect();
        Err(DialectError::meaning(
            "object",
            format!(
                "there is no object {object:?} to describe; it is one of {}",
                known.join(", ")
            ),
        ))
    }
}

impl AnySchema {
    /// Deserializes the schema that is embedded in a plan.
    fn from_json(mut schema: Map<String, Json>) -> Result<Self, String> {
        let object = schema.get("object").and_then(Json::as_str);
        let name = WorkloadName::of_object(object).map_err(|error| error.to_string())?;
        if name == WorkloadName::Siblings {
            schema.remove("object");
        }
        Self::read(name, Json::Object(schema)).map_err(|error| error.to_string())
    }
}

/// Why a file does not describe a dialect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DialectError {
    /// The file is not TOML, or a key is unknown, missing or of the wrong type. The text names the line.
    #[error("{0}")]
    Syntax(String),
    /// The file's keys are inconsistent with each other.
    #[error("{place}: {what}")]
    Meaning {
        /// The table or key.
        place: String,
        /// What is wrong there, and what is expected.
        what: String,
    },
}

impl DialectError {
    /// Creates an error for a table or key.
    pub(super) fn meaning(place: &str, what: impl Into<String>) -> Self {
        Self::Meaning {
            place: place.to_owned(),
            what: what.into(),
        }
    }

    /// Checks that the status of `table`, if it has one, distinguishes applied writes from refused ones.
    pub(super) fn check_status(table: &str, status: Option<&StatusSchema>) -> Result<(), Self> {
        let Some(status) = status else {
            return Ok(());
        };
        let place = &format!("{table}.status");
        if status.applied.is_empty() && status.refused.is_empty() {
            let what = "list the statuses of successful writes under applied, and those of failed writes under refused";
            return Err(Self::meaning(place, what));
        }
        match status.applied.iter().find(|it| status.refused.contains(it)) {
            Some(both) => Err(Self::meaning(
                place,
                format!(
                    "{} is in both applied and refused: remove it from one",
                    Outside(both)
                ),
            )),
            None => Ok(()),
        }
    }

    /// Checks that a request has all of these placeholders.
    pub(super) fn require(
        place: &str,
        request: &Template,
        all: &[Placeholder],
    ) -> Result<(), Self> {
        let Some(missing) = all.iter().find(|each| !request.has(**each)) else {
            return Ok(());
        };
        let token = missing.as_str();
        let what = format!("the placeholder {token} is missing: add it");
        Err(Self::meaning(place, what))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extensions_are_named_and_saved() {
        for name in ["lin-kv+delete", "lin-kv+join", "store-retries+delete+join"] {
            let dialect: Dialect = name.parse().unwrap();
            assert_eq!(dialect.name(), name);
            assert_eq!(Some(dialect.base().name()), name.split('+').next());
            let saved = serde_json::to_string(&dialect).unwrap();
            assert_eq!(serde_json::from_str::<Dialect>(&saved).unwrap(), dialect);
        }
        for name in ["lin-kv+", "lin-kv+join+join", "dvv+delete", "+join"] {
            assert!(name.parse::<Dialect>().is_err(), "{name}");
        }
    }

    #[test]
    fn built_in_dialects_are_parsed_and_saved_by_their_names_which_files_cannot_take() {
        for dialect in Dialect::all() {
            let saved = serde_json::to_value(dialect).unwrap();
            assert_eq!(saved, dialect.schema().name());
            assert_eq!(&serde_json::from_value::<Dialect>(saved).unwrap(), dialect);
            assert!(Dialect::custom(dialect.schema().clone()).is_err());
            if let Some(options) = dialect.transactions() {
                assert_eq!(&Dialect::of_transactions(options), dialect);
            }
        }
    }

    #[test]
    fn a_dialect_with_quorums_is_parsed_by_its_name_and_survives_saving() {
        let dialect = Dialect::with_quorums(1, 3);
        assert_eq!(dialect.name().parse(), Ok(dialect.clone()));
        let saved = serde_json::to_value(&dialect).unwrap();
        assert_eq!(serde_json::from_value::<Dialect>(saved).unwrap(), dialect);
        for name in ["dvv-full-r0-w3", "dvv-full-r1", "dvv-full-r1-wx"] {
            assert!(name.parse::<Dialect>().is_err());
        }
    }
}
