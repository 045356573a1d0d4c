//! Histories of registers in this project's own form, version 3.
//!
//! ```text
//! {"sibcheck_history":3,"object":"register","origin":"…","claim":"linearizable","initial":null,"operations":3,"faults":0}
//! {"op":0,"client":"c1","node":"n1","key":"x","invoked_ns":12,"completed_ns":55,"status":"ok","write":{"value":3}}
//! {"op":1,"client":"c2","node":"n2","key":"x","invoked_ns":60,"completed_ns":75,"status":"ok","cas":{"from":3,"to":4}}
//! {"op":2,"client":"c1","node":"n2","key":"x","invoked_ns":80,"completed_ns":95,"status":"ok","read":{"value":4}}
//! ```
//!
//! - Names, times, status, faults and expected verdicts have the same form as in a history of
//!   siblings.
//! - `initial` is the first value of every register; null is the value of an absent key.
//! - A compare-and-set that was answered but did not take effect, because the register held another
//!   value, has `"swapped":false`.
//! - If the nodes are not known, `node` is left out of every line.
//! - A read that was made after all faults had healed and the cluster had settled has `"final":true`. If its client said
//!   for how long the value may have been replaced, it has `"most_stale_ns"`.

use std::{
    collections::BTreeMap,
    io::{self, BufRead, Write},
};

use serde::{Deserialize, Deserializer, Serialize, de::Error as _};
use serde_json::Value as Json;

use super::{
    FormatError, Names, OBJECT_OF_REGISTERS, VERSION_OF_REGISTERS,
    lines::{ByName, ExpectLine},
    operations::{LineFormat, Operations},
    plain::{Fields, Plain, once},
    reader::read_faults,
    text::{Line, Lines},
    writer::{line, write_faults},
};
use crate::{
    claim::Claim,
    history::{Clock, Header, Name, OpId, Status, TimeNs},
    interned::NameTables,
    numbers::make_numbers_exact,
    registers::{
        CLAIMS,
        history::{Action, Interner, RegisterHistory, RegisterOperation, Tables, ValueId},
    },
};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct HeaderLine {
    sibcheck_history: u64,
    object: String,
    origin: String,
    #[serde(
        default,
        skip_serializing_if = "Option::is_none",
        deserialize_with = "register_claim"
    )]
    claim: Option<ByName<Claim>>,
    #[serde(default)]
    initial: Json,
    operations: u64,
    #[serde(default)]
    faults: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    expect: Option<ExpectLine>,
}

/// Accepts only the claims that registers are checked against.
fn register_claim<'de, D: Deserializer<'de>>(source: D) -> Result<Option<ByName<Claim>>, D::Error> {
    let claim = Option::<ByName<Claim>>::deserialize(source)?;
    match claim {
        Some(ByName(other)) if !CLAIMS.contains(&other) => Err(D::Error::custom(format!(
            "the claim {other} does not apply to registers, whose claims are {}",
            CLAIMS.map(Claim::name).join(", ")
        ))),
        _ => Ok(claim),
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct OperationLine {
    op: OpId,
    client: Name,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    node: Option<Name>,
    key: Name,
    invoked_ns: TimeNs,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    completed_ns: Option<TimeNs>,
    status: Status,
    #[serde(flatten)]
    action: ActionLine,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum ActionLine {
    Read(ReadLine),
    Write(ValueLine),
    Cas(CasLine),
    Append(ValueLine),
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct ReadLine {
    /// `Some(null)` for an absent key, `None` for a read that was not answered.
    #[serde(
        default,
        deserialize_with = "given",
        skip_serializing_if = "Option::is_none"
    )]
    value: Option<Json>,
    #[serde(default, rename = "final", skip_serializing_if = "is_false")]
    last: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    most_stale_ns: Option<TimeNs>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct ValueLine {
    value: Json,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct CasLine {
    from: Json,
    to: Json,
    #[serde(default = "yes", skip_serializing_if = "is_true")]
    swapped: bool,
}

fn given<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Json>, D::Error> {
    Json::deserialize(deserializer).map(Some)
}

const fn yes() -> bool {
    true
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "the signature that serde calls"
)]
const fn is_true(flag: &bool) -> bool {
    *flag
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "the signature that serde calls"
)]
const fn is_false(flag: &bool) -> bool {
    !*flag
}

/// Writes a history of registers. The same history gives the same bytes.
///
/// # Errors
///
/// When the writer fails, a fault refers to a name that the history does not have, or its times are
/// not nanoseconds.
pub fn write_registers(history: &RegisterHistory, writer: &mut dyn Write) -> io::Result<()> {
    let invalid = |problem: String| io::Error::new(io::ErrorKind::InvalidInput, problem);
    if history.header.clock != Clock::Nanoseconds {
        return Err(invalid(
            "the times of the history are not in nanoseconds".to_owned(),
        ));
    }
    history
        .validate()
        .map_err(|fault| invalid(fault.to_string()))?;
    let header = &history.header;
    line(
        writer,
        &HeaderLine {
            sibcheck_history: VERSION_OF_REGISTERS,
            object: OBJECT_OF_REGISTERS.to_owned(),
            origin: header.origin.clone(),
            claim: header.claim.map(ByName),
            initial: history.value(history.tables.initial).clone(),
            operations: history.operations.len() as u64,
            faults: history.faults.len() as u64,
            expect: header.expect.as_ref().map(ExpectLine::of),
        },
    )?;
    write_faults(writer, Names::of(history), &history.faults)?;
    for (op, operation) in history.numbered() {
        line(writer, &operation_line(history, op, operation))?;
    }
    writer.flush()
}

fn operation_line(
    history: &RegisterHistory,
    op: OpId,
    operation: &RegisterOperation,
) -> OperationLine {
    let value = |id: ValueId| history.value(id).clone();
    OperationLine {
        op,
        client: history.client_name(operation.client).clone(),
        node: history.nodes.get(operation.node as usize).cloned(),
        key: history.key_name(operation.key).clone(),
        invoked_ns: operation.invoked,
        completed_ns: operation.completed,
        status: operation.status,
        action: match operation.action {
            Action::Read(returned) => ActionLine::Read(ReadLine {
                value: returned.map(value),
                last: history.tables.final_reads.binary_search(&op).is_ok(),
                most_stale_ns: history.tables.most_stale.get(&op).copied(),
            }),
            Action::Write(written) => ActionLine::Write(ValueLine {
                value: value(written),
            }),
            Action::CompareAndSet {
                expected,
                new,
                swapped,
            } => ActionLine::Cas(CasLine {
                from: value(expected),
                to: value(new),
                swapped,
            }),
            Action::Append(added) => ActionLine::Append(ValueLine {
                value: value(added),
            }),
        },
    }
}

/// Reads the lines after a header.
pub(super) fn read(
    header: HeaderLine,
    mut lines: Lines<impl BufRead>,
) -> Result<RegisterHistory, FormatError> {
    let faults = read_faults(&mut lines, header.faults)?;
    let mut state = RegisterParserState::default();
    let initial = equal(&mut state.values, header.initial);
    let mut operations = Operations::<Action>::after(0, NameTables::default(), state);
    operations.read_all(lines, header.operations)?;
    let meta = Header {
        origin: header.origin,
        claim: header.claim.map(|ByName(claim)| claim),
        expect: header.expect.map(ExpectLine::expectation),
        ..Header::default()
    };
    Ok(operations.into_history(meta, faults, |state| Tables {
        values: state.values.into_values(),
        initial,
        final_reads: state.final_reads,
        most_stale: state.most_stale,
    }))
}

/// What is kept from line to line.
#[derive(Default)]
pub(super) struct RegisterParserState {
    values: Interner,
    /// Whether operations name their node; `None` before the first one.
    placed: Option<bool>,
    final_reads: Vec<OpId>,
    most_stale: BTreeMap<OpId, TimeNs>,
}

#[cfg(test)]
impl RegisterParserState {
    /// The values, indexed by their numbers.
    pub(super) fn into_values(self) -> Vec<Json> {
        self.values.into_values()
    }
}

impl LineFormat for Action {
    type ParserState = RegisterParserState;

    fn operation(
        line: &Line<'_>,
        expected: u64,
        names: &mut NameTables,
        state: &mut RegisterParserState,
    ) -> Result<RegisterOperation, FormatError> {
        if let Some(operation) = plain(line.text, expected, names, state) {
            return Ok(operation);
        }
        let read: OperationLine = line.parse()?;
        line.expect_number(expected, read.op)?;
        if *state.placed.get_or_insert(read.node.is_some()) != read.node.is_some() {
            return Err(line.malformed(
                "expected the node of every operation, or of none".to_owned(),
                "say which node each was sent to",
            ));
        }
        if let ActionLine::Read(ReadLine {
            last,
            most_stale_ns,
            ..
        }) = &read.action
        {
            state.final_reads.extend(last.then_some(read.op));
            let most = most_stale_ns.map(|most| (read.op, most));
            state.most_stale.extend(most);
        }
        let node = read.node.as_ref();
        Ok(RegisterOperation {
            client: names.clients.number(read.client.as_str()),
            node: node.map_or(0, |node| names.nodes.number(node.as_str())),
            key: names.keys.number(read.key.as_str()),
            invoked: read.invoked_ns,
            completed: read.completed_ns,
            status: read.status,
            action: action(read.action, &mut state.values),
        })
    }

    fn join(
        state: &mut RegisterParserState,
        next: RegisterParserState,
        operations: &mut [RegisterOperation],
    ) -> bool {
        let placed = state.placed.or(next.placed);
        if placed != next.placed {
            return false;
        }
        state.placed = placed;
        state.final_reads.extend(next.final_reads);
        state.most_stale.extend(next.most_stale);
        let values = next.values.into_values().into_iter();
        let numbers: Vec<ValueId> = values.map(|value| state.values.value(&value)).collect();
        let number = |value: &mut ValueId| *value = numbers[*value as usize];
        for operation in operations {
            match &mut operation.action {
                Action::Read(value) => value.iter_mut().for_each(number),
                Action::Write(value) | Action::Append(value) => number(value),
                Action::CompareAndSet { expected, new, .. } => {
                    number(expected);
                    number(new);
                }
            }
        }
        true
    }
}

/// Parses a line in the form in which it is usually written, as [`plain::operation`](super::plain::operation) does.
fn plain(
    text: &[u8],
    expected: u64,
    names: &mut NameTables,
    state: &mut RegisterParserState,
) -> Option<RegisterOperation> {
    let values = &mut state.values;
    let fields = Fields::of(text, expected, |text, _| {
        let mut value = None;
        let mut from = None;
        let mut to = None;
        let mut swapped = None;
        let mut given = |text: &mut Plain<'_>| {
            text.object(|text, first| match first {
                b'v' if text.field(b"value\":") => once(&mut value, plain_value(text, values)?),
                b'f' if text.field(b"from\":") => once(&mut from, plain_value(text, values)?),
                b't' if text.field(b"to\":") => once(&mut to, plain_value(text, values)?),
                b's' if text.field(b"swapped\":") => once(&mut swapped, text.flag()?),
                _ => None,
            })
        };
        let name = [
            text.field(b"read\":"),
            text.field(b"write\":"),
            text.field(b"cas\":"),
        ];
        given(text)?;
        match (name, value, from, to, swapped) {
            ([true, _, _], value, None, None, None) => Some(Action::Read(value)),
            ([_, true, _], Some(value), None, None, None) => Some(Action::Write(value)),
            ([_, _, true], None, Some(expected), Some(new), swapped) => {
                Some(Action::CompareAndSet {
                    expected,
                    new,
                    swapped: swapped.unwrap_or(true),
                })
            }
            _ => None,
        }
    })?;
    let names_node = fields.node.is_some();
    let all = *state.placed.get_or_insert(names_node) == names_node;
    all.then(|| fields.operation(names))
}

/// The number of a value that is a text, a whole number or null.
fn plain_value(text: &mut Plain<'_>, values: &mut Interner) -> Option<ValueId> {
    match text.peek()? {
        b'"' => text.string().map(|text| values.value(&text.into())),
        b'n' => text.word(b"null").map(|()| values.value(&Json::Null)),
        _ => i64::try_from(text.number()?)
            .ok()
            .map(|number| values.integer(number)),
    }
}

fn action(line: ActionLine, values: &mut Interner) -> Action {
    match line {
        ActionLine::Read(read) => Action::Read(read.value.map(|value| equal(values, value))),
        ActionLine::Write(write) => Action::Write(equal(values, write.value)),
        ActionLine::Cas(cas) => Action::CompareAndSet {
            expected: equal(values, cas.from),
            new: equal(values, cas.to),
            swapped: cas.swapped,
        },
        ActionLine::Append(append) => Action::Append(equal(values, append.value)),
    }
}

/// The number of a value. Numbers that are equal as JSON are one value.
fn equal(values: &mut Interner, mut value: Json) -> ValueId {
    make_numbers_exact(&mut value);
    values.value(&value)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{
        format::{AnyHistory, read_recorded},
        history::{FaultKind, FaultRecord},
    };

    fn history() -> RegisterHistory {
        let mut names = Interner::default();
        let initial = names.value(&Json::Null);
        let [three, four] = [json!(3), json!({"a": [1.5]})].map(|value| names.value(&value));
        let mut operations = Vec::new();
        let mut add = |names: &mut Interner, action, status: Status| {
            let number = operations.len() as u64;
            operations.push(RegisterOperation {
                client: names.client(&format!("c{}", number % 2)),
                node: names.node(&format!("n{}", number % 3)),
                key: names.key("x"),
                action,
                status,
                invoked: number * 10,
                completed: (status != Status::Info).then_some(number * 10 + 15),
            });
        };
        let cas = |swapped| Action::CompareAndSet {
            expected: three,
            new: four,
            swapped,
        };
        add(&mut names, Action::Read(Some(initial)), Status::Ok);
        add(&mut names, Action::Write(three), Status::Info);
        add(&mut names, cas(true), Status::Ok);
        add(&mut names, cas(false), Status::Ok);
        add(&mut names, Action::Read(None), Status::Fail);
        let mut history =
            names.history("a test".to_owned(), Clock::Nanoseconds, initial, operations);
        history.tables.final_reads = vec![OpId(0), OpId(4)];
        history.tables.most_stale.insert(OpId(4), 1_000);
        history.faults.push(FaultRecord {
            kind: FaultKind::Crash(1),
            began: 3,
            ended: None,
            messages: 0,
            first: Vec::new(),
            unsynced: None,
        });
        history
    }

    fn text(history: &RegisterHistory) -> String {
        let mut bytes = Vec::new();
        write_registers(history, &mut bytes).unwrap();
        String::from_utf8(bytes).unwrap()
    }

    fn read_back(text: &str) -> Result<RegisterHistory, String> {
        match read_recorded(text.as_bytes()) {
            Ok(AnyHistory::Registers(history)) => Ok(history),
            Ok(_) => Err("another object".to_owned()),
            Err(error) => Err(error.to_string()),
        }
    }

    #[test]
    fn what_is_written_is_read_back() {
        let history = history();
        assert_eq!(read_back(&text(&history)), Ok(history));
    }

    #[test]
    fn lines_are_read_alike_however_they_are_written() {
        let mut text = text(&history());
        let last = text.lines().last().unwrap().to_owned();
        let actions = [
            "\"write\":{\"value\":\"größe\"}",
            "\"write\":{\"value\":-7}",
            "\"write\":{\"value\":18446744073709551615}",
            "\"append\":{\"value\":\"a\"}",
            "\"cas\":{\"to\":null,\"from\":true,\"swapped\":false}",
            "\"read\":{\"value\":\"\\u0061\"}",
            "\"read\":{}",
        ];
        for (op, action) in (5..).zip(actions) {
            let line = last.replace("\"op\":4", &format!("\"op\":{op}"));
            text +=
                &(line.replace("\"read\":{\"final\":true,\"most_stale_ns\":1000}", action) + "\n");
        }
        let text = text.replace("\"operations\":5", "\"operations\":12");
        let read = read_back(&text);
        assert_eq!(
            read.as_ref().map(|history| history.operations.len()),
            Ok(12)
        );
        // Only lines without blanks are read the short way.
        assert_eq!(read, read_back(&text.replace("\":", "\": ")));
    }

    #[test]
    fn errors_in_files_name_their_line() {
        let good = text(&history());
        let error = |old: &str, new: &str| {
            let bad = good.replacen(old, new, 1);
            assert_ne!(bad, good, "{old}");
            read_back(&bad).unwrap_err()
        };
        let message = error("\"op\":3", "\"op\":7");
        assert!(
            message.starts_with("line 6") && message.contains("operation 3"),
            "{message}"
        );
        let message = error("\"linearizable\"", "\"causal\"");
        assert!(
            message.contains("claims are convergent, eventual"),
            "{message}"
        );
        let message = error("\"node\":\"n1\",\"key\"", "\"key\"");
        assert!(message.contains("the node of every operation"), "{message}");
        let message = error("\"operations\":5", "\"operations\":6");
        assert!(message.contains("announces 6"), "{message}");
        let message = error("{\"value\":3}", "{\"vaule\":3}");
        assert!(
            message.starts_with("line 4") && message.contains("vaule"),
            "{message}"
        );
        let message = error("\"object\":\"register\"", "\"object\":\"queue\"");
        assert!(message.contains("queue"), "{message}");
        let cut = &good[..good.len() - 20];
        assert!(read_back(cut).unwrap_err().contains("cut off"));
    }
}
