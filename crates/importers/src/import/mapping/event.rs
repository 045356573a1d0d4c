//! One event of a foreign history, an invocation or a completion, in the same form for every format and object.

use compact_str::{CompactString, format_compact};
use sibcheck_checkers::{
    ending::{Ending, Rejection},
    history::Name,
    raw_json::Raw,
};

use super::{
    columns::Column,
    fields::Fields,
    micro_ops::first_verb,
    moment::Moment,
    outcome::{self, CompletionSource},
    outcome_rules::has_synonyms,
    roles::is_old_field,
    spelling::Key,
    words::Word,
};
use crate::import::{ImportError, LineError};

pub(crate) use super::outcome::EventKind;

/// A value as JSON text.
pub(crate) type Text = CompactString;

/// The function of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub(crate) enum Function {
    Read,
    Write,
    Delete,
    CompareAndSet,
    Append,
    Add,
    Increment,
    Decrement,
    Broadcast,
    Generate,
    Echo,
    Enqueue,
    Dequeue,
    /// Takes all that is left in a queue.
    Drain,
    Send,
    Poll,
    /// Several sends and polls, or several reads and writes.
    Txn,
    /// Moves money between two accounts of a bank.
    Transfer,
    /// Gives a consumer these logs.
    Assign,
    /// Lets the store choose the logs of a consumer.
    Subscribe,
    /// Restarts a consumer.
    Crash,
    /// Inspects the store, and changes nothing.
    DebugTopicPartitions,
    /// Any function, which only a model interprets.
    Operation,
}

impl Function {
    /// The function with a name, in any letter case, or written as a keyword, and what else that name says.
    pub(crate) fn named(text: &str) -> Option<(Self, Marks)> {
        let ([b':', name @ ..] | name) = text.as_bytes();
        let function = match name {
            b"read" | b"get" | b"final-read" | b"final_read" | b"strong-read" | b"strong_read" => {
                Self::Read
            }
            b"write" | b"put" | b"set" => Self::Write,
            b"delete" | b"del" | b"remove" => Self::Delete,
            b"cas" | b"compare-and-set" | b"compare-and-swap" | b"compare_and_set"
            | b"compare_and_swap" => Self::CompareAndSet,
            b"append" => Self::Append,
            b"add" => Self::Add,
            b"increment" | b"incr" | b"inc" => Self::Increment,
            b"decrement" | b"decr" | b"dec" => Self::Decrement,
            b"broadcast" => Self::Broadcast,
            b"generate" => Self::Generate,
            b"echo" => Self::Echo,
            b"enqueue" => Self::Enqueue,
            b"dequeue" => Self::Dequeue,
            b"drain" => Self::Drain,
            b"send" => Self::Send,
            b"poll" => Self::Poll,
            b"txn" => Self::Txn,
            b"transfer" => Self::Transfer,
            b"assign" => Self::Assign,
            b"subscribe" => Self::Subscribe,
            b"crash" => Self::Crash,
            b"debug-topic-partitions" => Self::DebugTopicPartitions,
            _ => {
                let plain = text.trim_start_matches(|c: char| c == ':' || c.is_whitespace());
                let plain = plain.trim_end().to_ascii_lowercase();
                return (plain != text).then(|| Self::named(&plain))?;
            }
        };
        let marks = Marks {
            is_final: matches!(
                name,
                b"final-read" | b"final_read" | b"strong-read" | b"strong_read"
            ),
            of_map: matches!(name, b"get" | b"put" | b"append"),
            ..Marks::default()
        };
        Some((function, marks))
    }

    /// Whether a name is that of a put.
    pub(crate) fn is_put(name: &str) -> bool {
        matches!(Self::named(name), Some((Self::Write, _)))
    }

    /// Whether a name is that of a read.
    pub(crate) fn is_read(name: &str) -> bool {
        matches!(Self::named(name), Some((Self::Read, _)))
    }

    /// Whether an option for one function applies to a name. The usual names stand for their synonyms too.
    pub(crate) fn covers(only: &str, name: &str) -> bool {
        let function = |name| Self::named(name).map(|(function, _)| function);
        only.eq_ignore_ascii_case(name.trim_start_matches(':'))
            || has_synonyms(only) && function(only) == function(name)
    }

    /// Whether a name is that of a compare-and-set.
    pub(crate) fn is_swap(name: &str) -> bool {
        matches!(Self::named(name), Some((Self::CompareAndSet, _)))
    }

    /// Whether a name is that of a function whose result is data, also in a built-in model.
    pub(crate) fn observes(name: &str) -> bool {
        use Function::{Dequeue, Drain, Echo, Generate, Poll, Read};
        match Self::named(name) {
            Some((function, _)) => {
                matches!(function, Read | Dequeue | Drain | Poll | Generate | Echo)
            }
            None => matches!(
                &*outcome::plain(name),
                "range" | "contains" | "length" | "version"
            ),
        }
    }

    /// The name used in sentences.
    pub(crate) fn name(self) -> &'static str {
        self.into()
    }

    /// Whether it may change a counter.
    pub(crate) const fn adds(self) -> bool {
        matches!(self, Self::Add | Self::Increment | Self::Decrement)
    }

    /// Whether the value of its completion tells nothing that the invocation did not.
    pub(crate) const fn returns_nothing(self) -> bool {
        use Function::{Add, Append, Broadcast, Decrement, Delete, Enqueue, Increment, Write};
        matches!(
            self,
            Write | Delete | Append | Add | Increment | Decrement | Broadcast | Enqueue
        )
    }
}

/// What an event says about its operation besides values.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Marks {
    /// A read that was made after the store had settled.
    pub(crate) is_final: bool,
    /// An assignment that rewinds all logs.
    pub(crate) from_start: bool,

    /// The function has the name that it has in a map of strings.
    pub(crate) of_map: bool,
    /// The key does not exist, if the operation is a read.
    pub(crate) is_missing: bool,
    /// What the result of a record says, if it is read as a status.
    pub(crate) result: Option<EventKind>,
    /// How the operation has ended.
    pub(crate) ending: Ending,
    /// What the result of a completion says of that, if the operation returns nothing else.
    pub(crate) ending_by_result: Option<Ending>,
    /// See [`Fields::alias`].
    pub(crate) alias: u8,
}

/// An invocation or a completion.
#[derive(Clone, Debug)]
pub(crate) struct RecordedEvent {
    pub(crate) line: u64,
    pub(crate) time: Option<Moment>,
    pub(crate) kind: EventKind,
    pub(crate) client: Name,
    /// Required of an invocation; a completion may repeat it.
    pub(crate) function: Option<Function>,
    pub(crate) key: Option<Text>,
    pub(crate) node: Option<Text>,
    /// What is asked or returned. For a compare-and-set: the pair of the expected and the new value; if it was refused,
    /// the value that it found.
    pub(crate) value: Option<Text>,
    pub(crate) marks: Marks,
    /// An object with the fields that only siblings have, or with what a put expects or has replaced, if there are any.
    pub(crate) versions: Option<Box<str>>,
    /// A word of a completion that may report another outcome.
    pub(crate) word: Option<Box<Word>>,
}

const NO_TYPE: &str = "expected a \"type\" of invoke, ok, fail or info (--outcome declares another), or the function, the start and the end of a whole operation";

/// The error of an event that does not have the form of one.
pub(crate) fn malformed(line: u64, problem: impl Into<String>) -> LineError {
    LineError {
        line,
        problem: problem.into(),
        remedy: "an event has a type, a client (or process), a function f and a value: see docs/reference/foreign-formats.md",
    }
}

/// The error of a line that is not UTF-8. In an older encoding, all letters beyond ASCII would look the same.
pub(crate) fn not_utf8(line: u64) -> LineError {
    LineError {
        line,
        problem: "expected UTF-8, found a character of another encoding".to_owned(),
        remedy: "convert the file, for example with iconv -f WINDOWS-1252 -t UTF-8",
    }
}

/// Whether the fields are those of the nemesis, which injects faults, or of another process that is no client.
pub(crate) fn is_nemesis(fields: &Fields, is_edn: bool) -> bool {
    match fields.get(Column::Client).map(|client| client.0.as_bytes()) {
        Some(b"\"nemesis\"" | b"\":nemesis\"") => true,
        Some([b'"', b':', ..]) => is_edn,
        _ => false,
    }
}

impl RecordedEvent {
    /// The event with these fields.
    ///
    /// # Errors
    ///
    /// A [`LineError`] when a field is missing or has the wrong form, and another error when no object has its function.
    pub(crate) fn of(line: u64, fields: &mut Fields, is_edn: bool) -> Result<Self, ImportError> {
        let wrong = |problem: &str| malformed(line, problem);
        let kind = fields.get(Column::Type).and_then(EventKind::of_event);
        let kind = kind.ok_or_else(|| wrong(NO_TYPE))?;
        // Elle's histories may lack the function and the client.
        let client = fields
            .get(Column::Client)
            .or_else(|| has_steps(fields).then_some(Raw("\"\"")));
        let client =
            client.ok_or_else(|| wrong("expected a \"client\" (--field client=PATH names it)"))?;
        for (role, name) in [("client", Some(client)), ("key", fields.given(Column::Key))] {
            let checked = match name {
                Some(name) if !is_edn => Key::check(name),
                _ => Ok(()),
            };
            checked.map_err(|problem| {
                wrong(&format!(
                    "{problem} as the {role} (--field {role}=PATH names another field)"
                ))
            })?;
        }
        let mut event = Self::common(line, kind, Key::of(client, is_edn).name, fields)?;
        event.time = Moment::of_event(fields.get(Column::Time)).map_err(wrong)?;
        let flag = |column| fields.typed::<bool>(column).map_err(|why| wrong(&why));
        if fields.spelling(Column::Swapped) == Some("swapped") {
            flag(Column::Swapped)?;
        }
        event.marks.from_start = flag(Column::FromStart)? == Some(true);
        if kind == EventKind::Invoke {
            event.value = request_value(fields, event.function);
            return Ok(event);
        }
        let ending = outcome::ending(
            kind,
            fields,
            if is_edn {
                CompletionSource::JepsenEvent
            } else {
                CompletionSource::Event
            },
        );
        event.marks.ending = ending;
        // Why something was refused is not what the register held.
        let output = if ending == Ending::Rejected(Rejection::NotSwapped) {
            None
        } else {
            fields.get(Column::Output)
        };
        let value = fields.get(Column::Value).or(output);
        event.value = value.map(|value| value.0.into());
        event.marks.ending_by_result = output.and_then(outcome::result_ending);
        let is_shadowed = output.is_some() && output != value;
        // Jepsen's clients decide themselves what an error has shown.
        event.marks.is_missing =
            (!is_edn || kind == EventKind::Ok) && outcome::found_nothing(ending, fields);
        let is_delete = event.function == Some(Function::Delete);
        let is_change =
            |function: Function| function.returns_nothing() || function == Function::CompareAndSet;
        let is_ignored = event.function.is_some_and(is_change)
            && output.is_some_and(|result| outcome::is_ignored(result, fields, is_delete));
        let may_be_rejection = output == Some(Raw("false"))
            && ending == Ending::Succeeded
            && matches!(event.function, None | Some(Function::CompareAndSet))
            && fields.spelling(Column::Output) != Some("found");
        if is_ignored
            || may_be_rejection
            || is_shadowed && fields.spelling(Column::Output) != Some("found")
        {
            fields.ignore(Column::Output);
        }
        if ending == Ending::Succeeded {
            fields.ignore(Column::Exception);
        }
        Ok(event)
    }

    /// An event with what events and records of whole operations have in common.
    #[inline]
    pub(crate) fn common(
        line: u64,
        kind: EventKind,
        client: Name,
        fields: &mut Fields,
    ) -> Result<Self, ImportError> {
        let name = fields.get(Column::Function).and_then(Raw::as_str);
        let named = name.filter(|name| !name.is_empty()).map(|name| {
            Function::named(&name).ok_or_else(|| ImportError::OtherObject {
                line,
                function: name.trim_start_matches(':').to_owned(),
            })
        });
        let (function, marks) = named.transpose()?.unzip();
        let mut marks = marks.unwrap_or_default();
        let is_final = fields.typed(Column::Final);
        marks.is_final |= is_final.map_err(|why| malformed(line, why))? == Some(true);
        let function = function.or_else(|| has_steps(fields).then_some(Function::Txn));
        let mut versions = fields.object_of(&Column::OF_VERSIONS);
        match (fields.spelling(Column::Expected), function) {
            (Some(name), None | Some(Function::Write | Function::Delete))
                if versions.is_none() && !is_old_field(name) =>
            {
                versions = fields
                    .get(Column::Expected)
                    .map(|Raw(expected)| format!("{{\"expected\":{expected}}}").into());
            }
            (None, _) | (_, None | Some(Function::CompareAndSet)) => {}
            _ => fields.ignore(Column::Expected),
        }
        if let Some(Raw(replaced)) = fields.get(Column::Replaced) {
            let others = versions.as_deref().map(|object| &object[1..]);
            let rest = others.map_or("}".to_owned(), |others| format!(",{others}"));
            versions = Some(format!("{{\"replaced\":{replaced}{rest}").into());
        }
        if function.is_some_and(Function::adds) && (kind != EventKind::Invoke || has_amount(fields))
        {
            fields.ignore(Column::New);
        }
        let text = |column| fields.given(column).map(|value| value.0.into());
        Ok(Self {
            line,
            time: None,
            kind,
            client,
            function,
            key: text(Column::Key),
            node: text(Column::Node),
            value: None,
            marks,
            versions,
            word: None,
        })
    }
}

/// Whether an addition has its amount in a field for that, and not only a new value.
const fn has_amount(fields: &Fields) -> bool {
    fields.columns().has(Column::Value) || fields.columns().has(Column::Amount)
}

/// The value of a request: its argument, or what a compare-and-set expects and writes.
pub(crate) fn request_value(fields: &Fields, function: Option<Function>) -> Option<Text> {
    let [value, new] = [Column::Value, Column::New].map(|column| fields.get(column));
    match (function, fields.get(Column::Expected)) {
        (Some(Function::CompareAndSet), Some(Raw(expected))) => new
            .or(value)
            .map(|Raw(new)| format_compact!("[{expected},{new}]")),
        (Some(function), _) if function.adds() => value
            .or(fields.get(Column::Amount))
            .or(new)
            .map(|value| value.0.into()),
        _ => value.or(new).map(|value| value.0.into()),
    }
}

/// Whether the value is a list of micro-operations.
pub(crate) fn has_steps(fields: &Fields) -> bool {
    fields.get(Column::Value).and_then(first_verb).is_some()
}
