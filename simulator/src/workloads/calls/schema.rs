//! The words of the workloads: Maelstrom's, or those that a file describes.

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::{Map, Value as Json, json};
use sibcheck_checkers_core::{
    Claim,
    calls::{Call, Model},
};
use sibcheck_clocks::Actor;
use sibcheck_stores::Key;

use super::{Act, Calls, Description, RequestSchema, broadcast::neighbours, spec};
use crate::workloads::{
    DialectError, Field, MembershipSchema, Topology, Workload, glossary::answer_to,
};

/// The words of a workload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Schema {
    /// The object that it is about.
    pub model: Model,
    /// What a file says. If there is none, the words are Maelstrom's.
    pub(super) described: Option<Description>,
}

impl Schema {
    /// Maelstrom's words for an object.
    pub const fn of(model: Model) -> Self {
        Self {
            model,
            described: None,
        }
    }

    /// The requests that there are words for.
    pub(super) fn requests(&self) -> impl Iterator<Item = &'static RequestSchema> {
        let requests = spec(self.model).requests.iter();
        requests.filter(|request| self.knows(request.call))
    }

    /// Whether these are Maelstrom's words for logs.
    pub(super) fn is_kafka(&self) -> bool {
        self.model == Model::Kafka && self.described.is_none()
    }

    fn knows(&self, call: Call) -> bool {
        let described = self.described.as_ref();
        described.is_none_or(|described| described.knows(call))
    }

    fn kind(&self, call: Call) -> &str {
        match &self.described {
            Some(described) => described.kind(call),
            None => call.message(),
        }
    }
}

impl Serialize for Schema {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.described {
            Some(described) => described.serialize(serializer),
            None => self.model.serialize(serializer),
        }
    }
}

/// Only words that a file describes are read: a plan names the others.
impl<'de> Deserialize<'de> for Schema {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let described = Description::deserialize(deserializer)?;
        Ok(Self {
            model: described.object,
            described: Some(described),
        })
    }
}

impl crate::workloads::Schema<Act> for Schema {
    fn name(&self) -> &str {
        match &self.described {
            Some(described) => &described.name,
            None => self.model.name(),
        }
    }

    fn read_type(&self) -> &str {
        self.kind(spec(self.model).last)
    }

    fn write_type(&self) -> &str {
        self.kind(spec(self.model).first())
    }

    fn validate(&self) -> Result<(), DialectError> {
        let described = self.described.as_ref();
        described.map_or(Ok(()), Description::validate)
    }

    fn demanded(&self, nodes: u32) -> Claim {
        let claims = Calls::claims_of(self, nodes);
        claims.first().copied().unwrap_or(Claim::Eventual)
    }

    fn usual_claim(&self) -> Option<Claim> {
        Some(self.demanded(1))
    }

    fn probe(&self) -> Vec<Map<String, Json>> {
        if let Some(described) = &self.described {
            let first = spec(self.model).first();
            let asked = match first {
                Call::Send => json!({"key": "k0", "msg": 0}),
                _ => 0.into(),
            };
            return vec![described.body(first, &asked, "c1")];
        }
        let bodies = (spec(self.model).probe)().into_iter();
        let bodies = bodies.filter_map(|body| match body {
            Json::Object(body) => Some(body),
            _ => None,
        });
        bodies.collect()
    }

    fn is_spoken(&self, answer: &Json) -> bool {
        match &self.described {
            Some(_) => answer["type"] != "error",
            None => (spec(self.model).is_spoken)(answer),
        }
    }

    fn members(&self) -> Option<&MembershipSchema> {
        self.described.as_ref()?.members.as_ref()
    }

    fn messages(&self) -> Vec<(String, Vec<Field>)> {
        if let Some(described) = &self.described {
            return described.messages();
        }
        let field = |(name, form, meaning): &(&str, &'static str, &str)| {
            ((*name).to_owned(), *form, (*meaning).to_owned())
        };
        // Some requests are sent as messages of another one's type.
        let requests = spec(self.model).requests.iter();
        let requests = requests.filter(|words| words.call.name() == words.call.message());
        let messages = requests.flat_map(|words| {
            let kind = words.call.message();
            let asked = words.asks.iter().map(field).collect();
            let answered = words.answers.iter().map(field).collect();
            [(kind.to_owned(), asked), (answer_to(kind), answered)]
        });
        messages.collect()
    }

    fn lacks(&self, act: Act) -> Option<&'static str> {
        let known = spec(self.model).words(act.call).is_some() && self.knows(act.call);
        (!known).then_some("such a request")
    }

    fn not_exercised(&self, _nodes: u32, _opaque_seen: bool) -> Vec<String> {
        Vec::new()
    }

    fn has_keys(&self) -> bool {
        spec(self.model).has_keys
    }

    /// Maelstrom's logs are called `"0"`, `"1"`, …, and some programs parse these names.
    fn plain_key(&self, at: usize) -> Option<Key> {
        self.is_kafka().then(|| at.to_string().into())
    }

    fn sends_anything(&self) -> bool {
        spec(self.model).sends_anything
    }

    fn greeting(&self, names: &[Actor], topology: Topology) -> Option<Map<String, Json>> {
        let names: Vec<&str> = names.iter().map(Actor::as_str).collect();
        if let Some(described) = &self.described {
            return described.greeting(&neighbours(&names, topology));
        }
        spec(self.model)
            .greeting
            .map(|greeting| greeting(&names, topology))
    }
}
