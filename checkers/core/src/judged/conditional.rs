//! A verdict that is withheld, since it depends on an assumption.

use std::io::{self, Write};

use serde_json::{Value as Json, json};

use super::{AnyJudged, Operation, Violated};
use crate::{
    claim::{Claim, Promise},
    explanation::Timeline,
    history::{Fault, Header, Name, OpId, TimeNs},
    object::Numbers,
    verdict::{Invariant, Outcome, Reason, Step, Unknown},
};

/// A judged history whose outcome is unknown.
#[derive(Debug)]
pub struct Conditional {
    judged: Box<dyn AnyJudged>,
    why: String,
}

impl Conditional {
    /// Withholds a verdict for a reason, which names the options that settle it.
    pub fn new(judged: Box<dyn AnyJudged>, why: String) -> Self {
        Self { judged, why }
    }
}

macro_rules! delegate {
    ($($name:ident($($parameter:ident: $type:ty),*) -> $result:ty;)*) => {
        $(fn $name(&self, $($parameter: $type),*) -> $result { self.judged.$name($($parameter),*) })*
    };
}

impl AnyJudged for Conditional {
    delegate! {
        object() -> &'static str;
        has_keys() -> bool;
        promise() -> Promise;
        claim_name() -> &'static str;
        exercised() -> Vec<(Invariant, u64)>;
        sentence(violation: usize) -> String;
        timeline(violation: usize) -> Timeline;
        exchange(op: OpId, numbers: Numbers<'_>) -> [String; 2];
        situations() -> Vec<(&'static str, u64)>;
        how_decided() -> Option<String>;
        delays() -> &[TimeNs];
        header() -> &Header;
        clients() -> &[Name];
        nodes() -> &[Name];
        keys() -> &[Name];
        faults() -> &[Fault];
        operations() -> usize;
        operation(op: OpId) -> Operation<'_>;
        told(operations: &[OpId]) -> Vec<Step>;
        write_history(writer: &mut dyn Write) -> io::Result<()>;
        has_history_of(other: &dyn AnyJudged) -> bool;
    }

    fn outcome(&self) -> Outcome {
        Outcome::Unknown
    }

    fn keeps(&self) -> Vec<(Claim, &'static str)> {
        Vec::new()
    }

    fn violations(&self) -> Vec<Violated<'_>> {
        Vec::new()
    }

    fn unknown(&self) -> &[Unknown] {
        // `Reason` is released, and cannot grow.
        &[Unknown {
            key: None,
            reason: Reason::NothingTested,
        }]
    }

    fn why(&self, _: &Unknown) -> String {
        format!("the verdict depends on an assumption: {}", self.why)
    }

    fn why_briefly(&self, _: &Unknown) -> String {
        "the verdict depends on an assumption".to_owned()
    }

    fn to_json(&self) -> Json {
        let mut verdict = self.judged.to_json();
        verdict
            .as_object_mut()
            .map(|verdict| verdict.remove("keeps"));
        verdict["outcome"] = json!(self.outcome());
        verdict["violations"] = json!([]);
        verdict["unknown"] = json!([{"key": null, "sentence": self.why(&self.unknown()[0]), "reason": "assumption"}]);
        verdict
    }
}
