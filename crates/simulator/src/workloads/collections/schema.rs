//! The schemas of the workloads: Maelstrom's, or those that a file describes.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value as Json, json};
use sibcheck_checkers::{
    Claim,
    collections::{Call, Model},
};
use sibcheck_clocks::Actor;
use sibcheck_stores::Key;

use super::{
    Act, Collections, Description, Messages, RequestSchema, TransactionOptions,
    broadcast::neighbours, spec, store_tasks,
};
use crate::{
    protocol::{message_type, object},
    workloads::{
        DialectError, FieldDoc, MembershipSchema, Topology, Workload, glossary::response_type,
    },
};

/// The schema of a workload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schema {
    /// The data model.
    pub model: Model,
    /// The description from a file. Without one, the schema is Maelstrom's.
    pub(super) description: Option<Description>,
    /// Set if the data model is transactions.
    pub(crate) transactions: Option<TransactionOptions>,
}

impl Schema {
    /// Returns Maelstrom's schema for a data model.
    pub const fn of(model: Model) -> Self {
        Self {
            model,
            description: None,
            transactions: match model {
                Model::Transactions => Some(TransactionOptions::of(Messages::Execute)),
                _ => None,
            },
        }
    }

    pub(crate) const fn of_transactions(options: TransactionOptions) -> Self {
        Self {
            model: Model::Transactions,
            description: None,
            transactions: Some(options),
        }
    }

    /// The options, if this is one of Maelstrom's dialects of transactions.
    pub(super) fn txn(&self) -> Option<TransactionOptions> {
        self.transactions.filter(|options| options.is_maelstrom())
    }

    /// A write and a read of a task of The Store, if the dialect has other requests than `txn_execute` for them.
    pub(super) fn store_task_probe(&self) -> Option<[Map<String, Json>; 2]> {
        store_tasks::probe(self.transactions?.messages)
    }

    /// The number of nodes that a program gets by default.
    pub(crate) fn usual_nodes(&self) -> u32 {
        spec(self.model).nodes
    }

    /// Returns the requests that the dialect supports.
    pub(super) fn requests(&self) -> impl Iterator<Item = &'static RequestSchema> {
        let requests = spec(self.model).requests.iter();
        requests.filter(|request| self.supports(request.call))
    }

    /// Whether this is Maelstrom's schema for logs.
    pub(super) fn is_kafka(&self) -> bool {
        self.model == Model::Kafka && self.description.is_none()
    }

    fn supports(&self, call: Call) -> bool {
        let description = self.description.as_ref();
        description.is_none_or(|description| description.supports(call))
    }

    /// Returns the message type of a request.
    pub(super) fn kind(&self, call: Call) -> &str {
        match &self.description {
            Some(description) => description.kind(call),
            None if self.txn().is_some() => "txn",
            None => match (
                self.transactions.map(|options| options.messages),
                call.is_write(),
            ) {
                (Some(Messages::Occ | Messages::RegionOcc | Messages::RegionSnapshots), true) => {
                    "occ_commit"
                }
                (Some(Messages::Occ | Messages::RegionOcc | Messages::RegionSnapshots), false) => {
                    "occ_read"
                }
                (Some(Messages::Mvcc), true) => "mvcc_put",
                (Some(Messages::Mvcc), false) => "mvcc_get",
                (Some(Messages::Regions), true) => "region_put",
                (Some(Messages::Regions), false) => "region_get",
                _ => call.message(),
            },
        }
    }
}

impl Serialize for Schema {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match (&self.description, self.transactions) {
            (Some(description), _) => description.serialize(serializer),
            (None, Some(options)) if *self != Self::of(self.model) => options.serialize(serializer),
            (None, _) => self.model.serialize(serializer),
        }
    }
}

/// Only schemas that a file describes are deserialized: a plan refers to the others by name.
impl<'de> Deserialize<'de> for Schema {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let description = Description::deserialize(deserializer)?;
        Ok(Self {
            model: description.object,
            description: Some(description),
            transactions: None,
        })
    }
}

impl crate::workloads::Schema<Act> for Schema {
    fn name(&self) -> &str {
        match &self.description {
            Some(description) => &description.name,
            None => self
                .transactions
                .map_or(self.model.name(), TransactionOptions::name),
        }
    }

    fn read_type(&self) -> &str {
        self.kind(spec(self.model).final_read)
    }

    fn write_type(&self) -> &str {
        self.kind(spec(self.model).write_call())
    }

    fn validate(&self) -> Result<(), DialectError> {
        let description = self.description.as_ref();
        description.map_or(Ok(()), Description::validate)
    }

    fn demanded(&self, nodes: u32) -> Claim {
        let claims = Collections::claims_of(self, nodes);
        claims.first().copied().unwrap_or(Claim::Eventual)
    }

    fn usual_claim(&self) -> Option<Claim> {
        Some(self.demanded(1))
    }

    fn probe(&self) -> Vec<Map<String, Json>> {
        if let Some(description) = &self.description {
            let first = spec(self.model).write_call();
            let argument = match first {
                Call::Send => json!({"key": "k0", "msg": 0}),
                _ => 0.into(),
            };
            return vec![description.encode(first, &argument, "c1")];
        }
        if let Some(options) = self.txn() {
            return options.probe();
        }
        if let Some([write, _]) = self.store_task_probe() {
            return vec![write];
        }
        (spec(self.model).probe)().into_iter().map(object).collect()
    }

    fn shows_support(&self, response: &Json) -> bool {
        match (&self.description, self.txn()) {
            (Some(_), _) => response["type"] != "error",
            (None, Some(options)) => options.shows_support(response),
            (None, None) => match self.store_task_probe() {
                Some([write, _]) => response["type"] == response_type(message_type(&write)),
                None => (spec(self.model).accepts_probe_response)(response),
            },
        }
    }

    fn members(&self) -> Option<&MembershipSchema> {
        self.description.as_ref()?.members.as_ref()
    }

    fn messages(&self) -> Vec<(String, Vec<FieldDoc>)> {
        if let Some(description) = &self.description {
            return description.messages();
        }
        if let Some(options) = self.txn() {
            return options.documentation();
        }
        if let Some(options) = self.transactions.filter(|options| options.is_store_task()) {
            return store_tasks::documentation(options.messages);
        }
        let field = |(name, form, meaning): &(&str, &'static str, &str)| {
            ((*name).to_owned(), *form, (*meaning).to_owned())
        };
        // Some requests are sent as messages of another one's type.
        let requests = spec(self.model).requests.iter();
        let requests = requests.filter(|request| request.call.name() == request.call.message());
        let messages = requests.flat_map(|request| {
            let kind = request.call.message();
            let request_fields = request.request_fields.iter().map(field).collect();
            let response_fields = request.response_field.iter().map(field).collect();
            [
                (kind.to_owned(), request_fields),
                (response_type(kind), response_fields),
            ]
        });
        messages.collect()
    }

    fn lacks(&self, act: Act) -> Option<&'static str> {
        let known = spec(self.model).request(act.call).is_some() && self.supports(act.call);
        let length = act.txn.iter().count();
        let has_verb = |(verb, _)| {
            self.transactions
                .is_some_and(|options| options.allows(verb, length))
        };
        (!known || !act.txn.iter().all(has_verb)).then_some("such a request")
    }

    fn not_exercised(&self, _nodes: u32, _opaque_seen: bool) -> Vec<String> {
        Vec::new()
    }

    fn has_keys(&self) -> bool {
        spec(self.model).has_keys
    }

    /// Maelstrom's logs and the keys of its transactions are called `"0"`, `"1"`, …, and some programs parse these names.
    fn plain_key(&self, at: usize) -> Option<Key> {
        if self
            .transactions
            .is_some_and(TransactionOptions::has_splits)
        {
            // The published regions cover the keys from "a" to "z".
            const LETTERS: &str = "hocvkrfyndubitplwesgmxjq";
            let (round, letter) = (at / LETTERS.len(), &LETTERS[at % LETTERS.len()..][..1]);
            return Some(if round == 0 {
                letter.into()
            } else {
                format!("{letter}{round}").into()
            });
        }
        (self.is_kafka() || self.txn().is_some()).then(|| at.to_string().into())
    }

    fn sends_anything(&self) -> bool {
        spec(self.model).sends_unusual_values
    }

    fn greeting(&self, names: &[Actor], topology: Topology) -> Option<Map<String, Json>> {
        let names: Vec<&str> = names.iter().map(Actor::as_str).collect();
        if let Some(description) = &self.description {
            return description.greeting(&neighbours(&names, topology));
        }
        spec(self.model)
            .topology_request
            .map(|build| build(&names, topology))
    }
}
