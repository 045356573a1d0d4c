//! The built-in [sequential models](sibcheck_checkers::sequential). `docs/models/sequential.md` has their functions and fields.

mod conditions;
mod counter;
mod detect;
mod event;
mod explain;
mod multi_register;
mod mutex;
mod readings;
mod schema;
mod sentinels;
mod set;
mod set_responses;
mod settled;
mod shared_array;
mod stream;
mod versioned;
mod written;

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
};

use sibcheck_base::sorting::Gather as _;
use sibcheck_checkers::{
    CheckedHistory,
    ending::Ending,
    history::{Operation, Status},
    interned::NameTable,
    raw_json::Raw,
    sequential::{Budget, Call, Exchange, Model, ModelError, SequentialHistory, check_calls},
};

use crate::import::{
    FieldRole, OtherRoles, Remark,
    mapping::{outcome, roles::Role},
};
use event::{ModelEvent, REQUEST, RESPONSE};
pub(crate) use explain::explain_fields;
pub use readings::{Convention, Options};
pub(crate) use schema::role_of_name;
use schema::{Path, Schema};

/// The most names of unused fields.
const MAX_UNUSED: usize = 20;

/// The fewest operations that may show an undeclared condition to be the new version.
const MIN_FOR_NEXT_VERSION: usize = 20;

/// A built-in model.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, strum::Display, strum::EnumString, strum::VariantNames,
)]
#[strum(serialize_all = "kebab-case")]
pub enum BuiltIn {
    /// A register whose version counts its puts, which may name the version that they expect.
    Versioned,
    /// The same with revisions or entity tags that the store chooses.
    Revisioned,
    /// A lock. Owners and fencing tokens are checked where events name them.
    Mutex,
    /// A lock whose owner is the client that acquired it.
    OwnedMutex,
    /// A lock whose acquisitions return their fencing token as their value.
    FencedMutex,
    /// A counter.
    Counter,
    /// A set with removal.
    Set,
    /// A stream of records with conditional appends.
    Stream,
    /// Registers that are read and written several at once.
    MultiRegister,
}

/// A model that reads events.
trait Decode: Model {
    /// The call of an operation; `None` if it had no effect and observed nothing.
    fn decode(&mut self, event: &ModelEvent<'_>) -> Result<Option<Call<Self>>, String>;

    /// Completes or drops a call by what all operations have shown.
    fn refine(&mut self, _call: &mut Option<Call<Self>>) {}

    /// Other roles for the fields that it has read.
    fn other_roles(&self, _schema: &Schema<'_>) -> impl IntoIterator<Item = OtherRoles> {
        None
    }

    /// Why conditions or owners were not really tested, if they were not.
    fn untested(&self) -> Option<UntestedReason> {
        None
    }

    /// The role that ignores the results of a function which returns sizes.
    fn ignored_sizes(&self) -> Option<FieldRole> {
        None
    }

    /// Whether the whole file allows a convention that one of its operations does.
    fn allows(&self, _convention: Convention) -> bool {
        true
    }
}

/// Why a history that fits a model shows nothing about its conditions or owners.
#[derive(Clone, Debug)]
pub enum UntestedReason {
    /// Those in this field seem to name versions, but none can match one.
    NeverMatch(String),
    /// There are compare-and-sets, but none has a condition.
    Unread,
    /// A lock has a holder, but operations have neither owners nor clients.
    NoOwners,
    /// A rejected write has found a value that no operation writes. This is the text that says so.
    UnwrittenRejection(String),
}

/// A verdict, and the fields that it does not depend on.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct ModelResult {
    /// The history with its verdict.
    pub checked: CheckedHistory<Exchange>,
    /// The names of the fields that the model did not read.
    pub unused: BTreeSet<String>,
    /// The fields that it has read neither in requests nor in responses, or of which only some texts have roles.
    pub unread: Vec<String>,
    /// The conventions that the store may follow, unless they were given.
    pub conventions: Vec<Convention>,
    /// The other roles that fields may have.
    pub other_roles: Vec<OtherRoles>,
    /// The field of requests that `versioned` has taken for their condition, unless errors show the store to be that of MIT.
    pub bare_condition: Option<FieldRole>,
    /// The first field that it has read as a condition.
    pub condition: Option<String>,
    /// The role that takes the order from an entity tag which was declared as the version.
    pub possible_hash: Option<FieldRole>,
    /// The role that ignores the results of a function which returns sizes.
    pub ignored_sizes: Option<FieldRole>,
    /// Why conditions or owners were not really tested, if they were not.
    pub untested: Option<UntestedReason>,
    /// Whether every request's value is a pair, whose first item may be a key.
    pub has_pairs: bool,
    /// Whether events have a field for their result, or writes return something else as their value.
    pub has_results: bool,
    /// Whether requests have an owner, which may be their client.
    pub has_owners: bool,
    /// The description of the reading, if one was asked for.
    pub explanation: Vec<Remark>,
    /// Whether the model stores values, but all are null.
    pub(crate) lacks_values: bool,
}

impl ModelResult {
    /// Whether only the very first operation of keys is refused, which another initial state could explain.
    pub fn fails_at_once(&self) -> bool {
        let mut ends = self
            .checked
            .verdict
            .violations
            .iter()
            .map(|violation| &violation.finding);
        ends.all(|end| {
            end.length == 0
                && !end
                    .refused
                    .iter()
                    .any(|(_, why)| why.starts_with(stream::READ_LATER))
        })
    }
}

impl BuiltIn {
    /// The names of all models.
    pub const NAMES: &[&str] = <Self as strum::VariantNames>::VARIANTS;

    /// Checks a history of [`import_verbatim`](crate::import::import_verbatim). Each `key` is an object of its own.
    ///
    /// # Errors
    ///
    /// When an event does not fit the model.
    pub fn check(
        self,
        history: SequentialHistory,
        budget: Budget,
        options: &Options,
    ) -> Result<ModelResult, ModelError> {
        match self {
            Self::Versioned | Self::Revisioned => self.run(
                versioned::VersionedModel::new(self == Self::Versioned, options),
                history,
                budget,
                options,
            ),
            Self::Mutex | Self::OwnedMutex | Self::FencedMutex => {
                self.run(mutex::Mutex::new(self), history, budget, options)
            }
            Self::Counter => self.run(counter::Counter::new(options), history, budget, options),
            Self::Set => self.run(set::Set::new(&history), history, budget, options),
            Self::Stream => self.run(stream::Stream::new(options), history, budget, options),
            Self::MultiRegister => self.run(
                multi_register::MultiRegister::default(),
                history,
                budget,
                options,
            ),
        }
    }

    pub(crate) const fn is_lock(self) -> bool {
        matches!(self, Self::Mutex | Self::OwnedMutex | Self::FencedMutex)
    }

    fn run(
        self,
        mut model: impl Decode,
        mut history: SequentialHistory,
        budget: Budget,
        options: &Options,
    ) -> Result<ModelResult, ModelError> {
        history.operations.iter_mut().for_each(apply_ending);
        let mut reader = Reader::new(options, self.is_lock(), &history);
        let mut calls = Vec::with_capacity(history.operations.len());
        let mut keys = Vec::with_capacity(calls.capacity());
        let mut has_value = None;
        let mut examples = explain::Examples::default();
        let mut has_pairs = true;
        let mut has_other_values = false;
        let error = reader.each(&history, |operation, event| {
            keys.push(event.key);
            if event.ending.get() == Ending::Failed {
                calls.push(None);
            } else {
                match model.decode(event) {
                    Ok(call) => calls.push(call),
                    Err(problem) => return ControlFlow::Break(ModelError::new(operation, problem)),
                }
                if event.response().is_some() {
                    event.note_skipped();
                }
                has_value = has_value.max(event.has_value());
                has_other_values = has_other_values || event.is_write_with_result();
                has_pairs = has_pairs
                    && event
                        .peek(REQUEST, Role::Value)
                        .and_then(|(_, value)| value.tuple())
                        .is_some_and(|[key, _]| !key.is_array());
            }
            if options.explains {
                examples.add(operation, event);
            }
            ControlFlow::Continue(())
        });
        error.map_or(Ok(()), Err)?;
        for ((operation, key), call) in history.operations.iter_mut().zip(keys).zip(&mut calls) {
            operation.key = key;
            model.refine(call);
        }
        history.keys = reader.keys.names;
        let schema = reader.schema;
        let unused = schema
            .paths
            .iter()
            .filter(|path| path.is_unused(REQUEST) || path.is_unused(RESPONSE))
            .filter(|path| !path.is_copied)
            .take(MAX_UNUSED);
        let unread = unused.clone().filter(|path| path.is_unread());
        let unread = unread.chain(schema.paths.iter().filter(|path| path.has_open_texts.get()));
        let other_roles = model.other_roles(&schema).into_iter().collect();
        let has_errors = schema.paths.iter().any(|path| path.name == "err");
        let mut conventions = reader.candidate_conventions.into_inner();
        conventions
            .retain(|convention| options.leaves_open(*convention) && model.allows(*convention));
        // A convention that explains results is better advice than one that ignores them.
        conventions.sort_by_key(|each| *each == Convention::ReturnsNoValue);
        // A name such as `expected_version` speaks against it, so it needs many operations, and comes last.
        if !schema.declares(Role::Condition) {
            let is_next = |each: &Convention| *each == Convention::NamesNextVersion;
            conventions.retain(|each| !is_next(each) || calls.len() >= MIN_FOR_NEXT_VERSION);
            conventions.sort_by_key(is_next);
        }
        Ok(ModelResult {
            checked: check_calls(history, &calls, &mut model, budget)?,
            unread: unread.map(|path| path.text.clone()).collect(),
            unused: unused
                .map(|path| name_in_file(path, &schema).to_owned())
                .gather(),
            conventions,
            other_roles,
            condition: readings::condition(&schema),
            possible_hash: readings::possible_hash(&schema),
            ignored_sizes: model.ignored_sizes(),
            untested: model.untested(),
            lacks_values: has_value == Some(false) && !self.is_lock() && self != Self::Counter,
            has_pairs,
            has_owners: schema.paths.iter().any(|path| {
                matches!(path.role, Some(Role::Owner | Role::Client)) && path.is_used()
            }),
            has_results: has_other_values
                || schema
                    .paths
                    .iter()
                    .any(|path| path.role == Some(Role::Output)),
            bare_condition: match readings::bare_condition(&schema) {
                Some(path) if !has_errors => Some(FieldRole::new(Role::Condition, &path.text)),
                _ => None,
            },
            explanation: if options.explains {
                examples.remarks(&schema, options)
            } else {
                Vec::new()
            },
        })
    }
}

/// The name of an unused field in its file. The import gives a response its output as its value.
fn name_in_file<'s>(path: &'s Path, schema: &'s Schema<'_>) -> &'s str {
    let is_copy = path.text == "value" && !path.is_unused(REQUEST);
    let is_output = |other: &&Path| other.role == Some(Role::Output) && other.depth == 0;
    let output = schema.paths.iter().find(is_output);
    &output.filter(|_| is_copy).unwrap_or(path).text
}

/// How an operation has ended, also if it comes from no file.
fn ending_of(operation: &Operation<Exchange>) -> Ending {
    let Exchange {
        ending, response, ..
    } = &operation.action;
    ending.unwrap_or_else(|| match response {
        _ if operation.status == Status::Fail => Ending::Failed,
        Some(response) => outcome::response_ending(response),
        None => Ending::Unknown,
    })
}

/// Lets the status and the response of an operation follow from its ending.
fn apply_ending(operation: &mut Operation<Exchange>) {
    if let Some(rejection) = operation.action.rejection.take() {
        let (time, response) = *rejection;
        operation.status = Status::Ok;
        operation.completed = Some(time);
        operation.action.response = Some(response);
    } else if ending_of(operation) == Ending::Unknown {
        operation.status = Status::Info;
        operation.completed = None;
        operation.action.response = None;
    }
}

/// Turns operations into events.
struct Reader<'o> {
    options: &'o Options,
    schema: Schema<'o>,
    keys: NameTable,
    is_lock: bool,
    candidate_conventions: RefCell<Vec<Convention>>,
}

impl<'o> Reader<'o> {
    fn new(options: &'o Options, is_lock: bool, history: &SequentialHistory) -> Self {
        Self {
            options,
            schema: Schema::new(options, is_lock, history),
            is_lock,
            keys: NameTable::default(),
            candidate_conventions: RefCell::default(),
        }
    }

    /// Visits all operations, until one gives a result. One that has failed has no fields, unless they are to be explained.
    fn each<T>(
        &mut self,
        history: &SequentialHistory,
        mut visit: impl FnMut(&Operation<Exchange>, &ModelEvent<'_>) -> ControlFlow<T>,
    ) -> Option<T> {
        // A lock may return a key of its own, by which it is released.
        let mut handles = BTreeMap::new();
        let mut sides = [Vec::new(), Vec::new()];
        history.operations.iter().find_map(|operation| {
            let ending = ending_of(operation);
            let is_skipped = ending == Ending::Failed && !self.options.explains;
            for (side, text) in [
                (REQUEST, Some(&operation.action.request)),
                (RESPONSE, operation.action.response.as_ref()),
            ] {
                self.schema.read(
                    match text {
                        Some(text) if !is_skipped => text,
                        _ => "null",
                    },
                    side == RESPONSE,
                    &mut sides[side],
                );
            }
            let mut event = ModelEvent {
                schema: &self.schema,
                sides: &sides,
                options: self.options,
                candidate_conventions: &self.candidate_conventions,
                ending: ending.into(),
                key: 0,
                alias: operation.action.alias,
                invoked: operation.invoked,
                completed: operation.completed,
            };
            let kept = event.without_ignored();
            event.sides = kept.as_ref().unwrap_or(&sides);
            if ending != Ending::Failed {
                let [requested, returned] = [REQUEST, RESPONSE]
                    .map(|side| event.get_non_null(side, Role::Key).map(Raw::as_name));
                let key = requested
                    .as_deref()
                    .or(returned.as_deref())
                    .unwrap_or_default();
                event.key = handles
                    .get(key)
                    .copied()
                    .unwrap_or_else(|| self.keys.number(key));
                if let Some(handle) = returned
                    .as_deref()
                    .filter(|returned| self.is_lock && *returned != key)
                {
                    handles.insert(handle.to_owned(), event.key);
                }
            }
            // The import has seen neither a nested flag, nor one beside a status.
            let is_declined = event.fields(RESPONSE).any(|(path, flag)| {
                matches!(path.role, Some(Role::Status | Role::Accepted))
                    && flag.0 == "false"
                    && !outcome::names_timeout(&path.name)
                    && !event.is_declared_success()
            });
            event.reject_if(is_declined);
            visit(operation, &event).break_value()
        })
    }
}
