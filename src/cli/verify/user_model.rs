//! A sequential model in a user's file, behind a host.

use serde::Deserialize;
use serde_json::{Map, Value as Json};
use sibcheck_base::outside::{self, OutsideLines};
use sibcheck_checkers::{
    CheckedHistory,
    history::{Operation, Status},
    sequential::{Budget, Call, Exchange, Model, ModelError, SequentialHistory, Step, check_calls},
};
use sibcheck_importers::verify::{Error, OwnModel};
use sibcheck_libraries::{Adapter, Host, LibraryError};

use crate::{
    cli::{Exit, Failure},
    subjects::library::to_failure,
};

/// States, requests and responses are strings that only the host understands.
struct UserModel {
    host: Host,
    initial: String,
    has_partitions: bool,
    /// The only fields that it reads, if it says so.
    fields: Option<Vec<String>>,
}

impl Model for UserModel {
    type State = String;
    /// With its partition.
    type Request = (String, Option<String>);
    type Response = String;

    const STEP_COST: Option<u64> = Some(1_000);

    fn initial(&mut self) -> String {
        self.initial.clone()
    }

    fn step(
        &mut self,
        state: &String,
        (request, _): &Self::Request,
        response: Option<&String>,
    ) -> Step<String> {
        match self.host.call(
            "step",
            &[state, request, response.map_or("null", String::as_str)],
        ) {
            Ok(Json::String(reason)) => Step::refuse(reason),
            Ok(states) => Vec::deserialize(states)
                .map_or_else(|error| Step::Fail(error.to_string()), Step::OneOf),
            Err(error) => Step::Fail(error.to_string()),
        }
    }

    fn partition(&mut self, (_, partition): &Self::Request) -> Option<String> {
        partition.clone()
    }

    fn describe(&mut self, state: &String) -> String {
        self.host
            .call("describe", &[state])
            .map_or_else(|error| error.to_string(), text)
    }
}

fn text(value: Json) -> String {
    match value {
        Json::String(text) => text,
        other => other.to_string(),
    }
}

impl UserModel {
    fn start(adapter: &Adapter) -> Result<Self, LibraryError> {
        let (mut host, functions) = Host::start_model(adapter.clone())?;
        let fields = Deserialize::deserialize(host.call("fields", &[])?);
        Ok(Self {
            fields: fields.map_err(|_| {
                LibraryError::Adapter("`fields` must be a list of names".to_owned())
            })?,
            initial: text(host.call("initial", &[])?),
            has_partitions: functions.iter().any(|name| name == "partition"),
            host,
        })
    }

    fn decode(&mut self, operation: &Operation<Exchange>) -> Result<Call<Self>, ModelError> {
        let select = |event: &str| {
            let selected = self.fields.as_ref().and_then(|fields| {
                let mut all: Map<String, Json> = serde_json::from_str(event).ok()?;
                all.retain(|name, _| fields.contains(name));
                Some(Json::from(all).to_string())
            });
            selected.unwrap_or_else(|| event.to_owned())
        };
        let Exchange {
            request, response, ..
        } = &operation.action;
        let partition = self
            .has_partitions
            .then(|| self.host.call("partition", &[request]).map(text));
        let partition = partition
            .transpose()
            .map_err(|error| ModelError::new(operation, error.to_string()))?;
        Ok((
            (select(request), partition),
            response.as_deref().map(select),
        ))
    }
}

/// The file of a user's model.
pub(super) struct ModelFile(pub(super) Adapter);

impl OwnModel for ModelFile {
    fn name(&self) -> String {
        outside::path(&self.0.path).to_string()
    }

    fn check(
        &self,
        file: &str,
        history: SequentialHistory,
        budget: Budget,
    ) -> Result<CheckedHistory<Exchange>, Error> {
        check(&self.0, file, history, budget).map_err(|failure| Error::OwnModel(Box::new(failure)))
    }
}

/// Checks the history of a file against a user's model.
fn check(
    adapter: &Adapter,
    file: &str,
    history: SequentialHistory,
    budget: Budget,
) -> Result<CheckedHistory<Exchange>, Failure> {
    let mut model = UserModel::start(adapter).map_err(|error| to_failure(adapter, &error))?;
    let calls = history.operations.iter().map(|operation| {
        (operation.status != Status::Fail)
            .then(|| model.decode(operation))
            .transpose()
    });
    let calls: Result<Vec<_>, _> = calls.collect();
    calls
        .and_then(|calls| check_calls(history, &calls, &mut model, budget))
        .map_err(|error| Failure {
            exit: Exit::Usage,
            message: format!(
                "{} on {file}: {}",
                outside::path(&adapter.path),
                OutsideLines(error)
            ),
        })
}
