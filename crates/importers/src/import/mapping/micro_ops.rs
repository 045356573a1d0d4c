//! The micro-operations of transactions in Elle's form: `[:r key value]`, `[:w key value]`, `[:append key value]`.

use sibcheck_checkers::raw_json::Raw;

/// A micro-operation as it was recorded. A read in a request may lack the value.
#[derive(Clone, Copy)]
pub(crate) struct RecordedMicroOp<'t> {
    pub(crate) verb: Verb,
    pub(crate) key: Raw<'t>,
    pub(crate) value: Raw<'t>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verb {
    Read,
    Write,
    Append,
}

impl<'t> RecordedMicroOp<'t> {
    pub(crate) fn of(step: Raw<'t>) -> Option<Self> {
        let mut parts = step.items();
        let verb = match parts.next()?.0 {
            "\"r\"" | "\":r\"" => Verb::Read,
            "\"w\"" | "\":w\"" => Verb::Write,
            "\"append\"" | "\":append\"" => Verb::Append,
            _ => return None,
        };
        let key = parts.next()?;
        let value = parts
            .next()
            .or((verb == Verb::Read).then_some(Raw("null")))?;
        parts.next().is_none().then_some(Self { verb, key, value })
    }

    /// Whether a step of a response belongs to this one of the request.
    pub(crate) fn is_answered_by(self, other: Self) -> bool {
        self.verb == other.verb
            && self.key.as_name() == other.key.as_name()
            && (self.verb == Verb::Read || self.value.0 == other.value.0)
    }
}

/// The name of the first micro-operation, if a value begins like a transaction.
pub(crate) fn first_verb(value: Raw<'_>) -> Option<&'static str> {
    Some(match RecordedMicroOp::of(value.items().next()?)?.verb {
        Verb::Read => "r",
        Verb::Write => "w",
        Verb::Append => "append",
    })
}
