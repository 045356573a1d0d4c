//! Reads plans of every version of the format, and converts them to today's [`Plan`]. No other code knows a version.
//!
//! | version | what it brought |
//! | --- | --- |
//! | 1 | Keys and values are numbers. A program gets a value of its own for each write. |
//! | 2 | Tables of keys and values. A transaction has one of a few fixed shapes. |
//! | 3 | Transactions hold their micro-operations. |
//! | 4 | The version itself says that clients retry. |
//! | 5 | `setup`. Before, the origin implied it. |
//!
//! A plan that was read and saved again has a later version, but may have kept `numbered_values` or fixed shapes.
//! The text is deserialized into types at once, so that errors have their line and column.

use std::{collections::BTreeSet, num::NonZeroU32};

use compact_str::format_compact;
use serde::{
    Deserialize,
    de::{DeserializeOwned, IgnoredAny},
};
use serde_json::Value as Json;
use sibcheck_base::{disk_error::DiskError, names::as_text, outside, sorting::Gather as _};
use sibcheck_checkers::{Claim, collections::Call};
use sibcheck_stores::{Key, Store};

use super::{
    ExpectedVerdict, Guarantee, InvariantName, LocalhostPorts, LogPattern, Machine, NetworkKind,
    Plan, PlanError, PlanStep, Setup, Time, by_name,
    machine::REVISION,
    validation::{MAX_PLAN_KEYS, check},
    workload_of,
};
use crate::{
    simulation::{Fault, FaultKind, Nanos, NetworkPlan, Outage},
    workloads::{
        Act, Acts as _, Dialect, Topology, Workload, WorkloadName,
        collections::{self, Messages, Verb},
        siblings::{self, ContextChoice},
        with_workload,
    },
};

/// The version of the plans that are written.
pub(super) const VERSION: u32 = 5;

/// A plan as a file of any version has it, with acts of type `A`, and keys and values of the types `K` and `V`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a plan")]
struct StoredPlan<A, K = Vec<Key>, V = Vec<Json>> {
    sibcheck_plan: u32,
    origin: String,
    #[serde(default, with = "by_name")]
    store: Option<Store>,
    program: Option<Dialect>,
    setup: Option<StoredSetup>,
    #[serde(default, with = "as_text")]
    time: Time,
    #[serde(with = "as_text")]
    claim: Claim,
    #[serde(default)]
    replica_monotonic: bool,
    nodes: u32,
    keys: K,
    values: V,
    #[serde(default)]
    numbered_values: bool,
    network: NetworkPlan,
    #[serde(default)]
    topology: Topology,
    timeout_ns: Nanos,
    anti_entropy_ns: Nanos,
    settle_ns: Nanos,
    scenario_ns: Option<Nanos>,
    #[serde(default)]
    parts: Vec<super::Part>,
    #[serde(default)]
    in_bulk: bool,
    clients: Vec<Vec<PlanStep<A>>>,
    faults: Vec<Fault>,
    expect: Option<ExpectedVerdict>,
    violated: Option<InvariantName>,
}

/// A [`Setup`] as a file has it.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, expecting = "a setup")]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
struct StoredSetup {
    network: NetworkKind,
    localhost_ports: LocalhostPorts,
    node_names: Option<String>,
    client_retries: bool,
    preempts_threads: bool,
    has_side_channel: bool,
    idle_faults: bool,
    checks_recovery: bool,
    needs_no_quorum: bool,
    max_down: Option<NonZeroU32>,
    converges_within_ns: Option<Nanos>,
    needed_wait_ns: Option<Nanos>,
    has_maelstrom_wait: bool,
    machine: Option<Machine>,
    test: Option<String>,
    assumes: Vec<Guarantee>,
    log_patterns: Vec<LogPattern>,
    violated_pattern: Option<LogPattern>,
    /// Today these are among the other faults.
    extra_faults: Vec<SeparateFault>,
    /// It selected an earlier order of writes in the store `raft`.
    #[serde(rename = "legacy_timestamps")]
    _legacy_timestamps: IgnoredAny,
}

impl StoredSetup {
    /// Gives it to a plan.
    fn apply(self, plan: &mut Plan) {
        plan.faults
            .extend(self.extra_faults.into_iter().map(Fault::from));
        plan.setup = Setup {
            network: self.network,
            localhost_ports: self.localhost_ports,
            node_names: self.node_names,
            client_retries: self.client_retries,
            preempts_threads: self.preempts_threads,
            has_side_channel: self.has_side_channel,
            idle_faults: self.idle_faults,
            checks_recovery: self.checks_recovery,
            needs_no_quorum: self.needs_no_quorum,
            max_down: self.max_down,
            converges_within_ns: self.converges_within_ns,
            needed_wait_ns: self.needed_wait_ns,
            has_maelstrom_wait: self.has_maelstrom_wait,
            machine: self.machine,
            had_other_rules: false,
            test: self.test,
            assumes: self.assumes,
            log_patterns: self.log_patterns,
            violated_pattern: self.violated_pattern,
        };
    }
}

/// A disk error, a corruption or an action in `setup.extra_faults`, which has the node beside the kind.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct SeparateFault {
    what: SeparateKind,
    node: u32,
    begin_ns: Nanos,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
enum SeparateKind {
    DiskError {
        error: DiskError,
        nth: u32,
        duration_ns: Nanos,
        outage: Outage,
    },
    Corruption {
        choice: u64,
        outage: Outage,
    },
    Action {
        name: String,
    },
}

impl From<SeparateFault> for Fault {
    fn from(fault: SeparateFault) -> Self {
        let node = fault.node;
        let what = match fault.what {
            SeparateKind::DiskError {
                error,
                nth,
                duration_ns,
                outage,
            } => FaultKind::DiskError {
                node,
                error,
                nth,
                duration_ns,
                outage,
            },
            SeparateKind::Corruption { choice, outage } => FaultKind::Corruption {
                node,
                choice,
                outage,
            },
            SeparateKind::Action { name } => FaultKind::Action { node, name },
        };
        Self::at(fault.begin_ns, what)
    }
}

/// Moves a plan to today's machine. A plan that names no machine has its first revision.
fn upgrade_machine(plan: &mut Plan) -> Result<(), PlanError> {
    let setup = &mut plan.setup;
    let revision = setup.machine.as_ref().map_or(1, |machine| machine.revision);
    if !(1..=REVISION).contains(&revision) {
        return Err(PlanError::Table {
            place: "setup.machine.revision".to_owned(),
            what: format!(
                "is {revision}, but this sibcheck knows 1 to {REVISION}: upgrade sibcheck"
            ),
        });
    }
    let is_of_program = plan.program.is_some()
        && plan.store.is_none_or(|store| store.dialect().is_none())
        && setup.test.is_none();
    setup.had_other_rules = is_of_program && plan.time == Time::Virtual && revision < REVISION;
    if setup.had_other_rules && revision == 1 {
        // Calls took no time then, and the plan's timing relies on that.
        setup.machine.get_or_insert_default().instant_work = true;
    }
    if let Some(machine) = &mut setup.machine {
        machine.revision = REVISION;
    }
    Ok(())
}

/// Reads a plan of any version. It is not validated yet.
pub(super) fn read(text: &str) -> Result<Plan, PlanError> {
    #[derive(Deserialize)]
    struct FileVersion {
        sibcheck_plan: u64,
    }
    #[derive(Deserialize)]
    struct FileSubject {
        #[serde(default, with = "by_name")]
        store: Option<Store>,
        program: Option<Dialect>,
    }
    // The version is read first, since a later format may have unknown fields. Then the store or the program is
    // read, which determines the workload of the steps.
    match parse::<FileVersion>(text)?.sibcheck_plan {
        1 => read_version_1(text),
        found if (2..=VERSION.into()).contains(&found) => {
            let FileSubject { store, program } = parse(text)?;
            with_workload!(workload_of(store, program.as_ref()), W => {
                let mut stored: StoredPlan<<W as Workload>::Act> = parse(text)?;
                let keys = std::mem::take(&mut stored.keys);
                let values = std::mem::take(&mut stored.values);
                stored.into_plan(keys, values, Act::from)
            })
        }
        found => Err(PlanError::Version {
            found,
            newest: VERSION,
        }),
    }
}

fn parse<T: DeserializeOwned>(text: &str) -> Result<T, PlanError> {
    serde_json::from_str(text).map_err(|error| PlanError::Syntax {
        line: error.line(),
        column: error.column(),
        what: outside::json_error_message(&error),
    })
}

impl<A, K, V> StoredPlan<A, K, V> {
    /// Today's plan with these tables. `convert` is applied to each act.
    fn into_plan(
        self,
        keys: Vec<Key>,
        values: Vec<Json>,
        convert: impl Fn(A) -> Act,
    ) -> Result<Plan, PlanError> {
        let step = |step: PlanStep<A>| PlanStep {
            think_ns: step.think_ns,
            node: step.node,
            key: step.key,
            act: convert(step.act),
            nowait: step.nowait,
        };
        let steps = |steps: Vec<PlanStep<A>>| steps.into_iter().map(step).collect();
        let mut plan = Plan {
            store: self.store,
            setup: Setup::default(),
            origin: self.origin,
            program: self.program,
            time: self.time,
            claim: self.claim,
            replica_monotonic: self.replica_monotonic,
            nodes: self.nodes,
            keys,
            values,
            network: self.network,
            topology: self.topology,
            timeout_ns: self.timeout_ns,
            anti_entropy_ns: self.anti_entropy_ns,
            settle_ns: self.settle_ns,
            scenario_ns: self.scenario_ns,
            parts: self.parts,
            budget: None,
            in_bulk: self.in_bulk,
            clients: self.clients.into_iter().map(steps).collect(),
            faults: self.faults,
            expect: self.expect,
            violated: self.violated,
        };
        match self.setup {
            Some(setup) => setup.apply(&mut plan),
            None if self.sibcheck_plan < 5 => plan.setup = implied_setup(&plan, self.sibcheck_plan),
            None => {}
        }
        upgrade_machine(&mut plan)?;
        if self.numbered_values {
            number_values(&mut plan);
        }
        expand_transactions(&mut plan);
        Ok(plan)
    }
}

/// An act of version 1, which holds its value itself.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
enum Version1Act {
    Read,
    Write { value: u64, context: ContextChoice },
    Delete { context: ContextChoice },
    Resolve { value: u64 },
}

/// Reads a plan of version 1. It has a number of keys, which are `k1`, `k2` and so on, and no table of values.
fn read_version_1(text: &str) -> Result<Plan, PlanError> {
    let mut stored: StoredPlan<Version1Act, u32, Option<()>> = parse(text)?;
    check("keys".into(), stored.keys.into(), 1, MAX_PLAN_KEYS.into())?;
    let keys = (1..=stored.keys).map(|key| format_compact!("k{key}").into());
    let steps = stored.clients.iter().flatten();
    let numbers = steps.filter_map(|step| match step.act {
        Version1Act::Write { value, .. } | Version1Act::Resolve { value } => Some(value),
        Version1Act::Read | Version1Act::Delete { .. } => None,
    });
    let numbers = Vec::from_iter(numbers.gather::<BTreeSet<u64>>());
    let position = |value| position(numbers.partition_point(|number| *number < value));
    if stored.program.is_some() {
        // The plans of programs named a store, too.
        stored.store = None;
        stored.numbered_values = true;
    }
    let values = numbers.iter().copied().map(Json::from).collect();
    stored.into_plan(keys.collect(), values, |act| {
        Act::from(match act {
            Version1Act::Read => siblings::Act::Read,
            Version1Act::Write { value, context } => siblings::Act::Write {
                value: position(value),
                context,
            },
            Version1Act::Delete { context } => siblings::Act::Delete { context },
            Version1Act::Resolve { value } => siblings::Act::Resolve {
                value: position(value),
            },
        })
    })
}

/// A position in a table. One that is too large fails the validation.
fn position(index: usize) -> u32 {
    u32::try_from(index).unwrap_or(u32::MAX)
}

/// The setup that a plan of version 1 to 4 has by its version and its origin.
fn implied_setup(plan: &Plan, version: u32) -> Setup {
    let words = shell_words::split(&plan.origin).unwrap_or_default();
    let value = |flag: &str| words.iter().skip_while(|word| *word != flag).nth(1);
    let has_namespaces = plan.origin.ends_with(super::servers::FLAG)
        || value("--network").is_some_and(|kind| kind == "namespaces");
    Setup {
        network: if has_namespaces && plan.program.is_some() && plan.time == Time::Real {
            NetworkKind::Namespaces
        } else {
            NetworkKind::Simulated
        },
        node_names: value("--node-names").cloned(),
        client_retries: version == 4 || version <= 2 && plan.store.is_some_and(implies_retries),
        ..Setup::default()
    }
}

/// Whether the clients of this store retry in every plan of version 1 or 2.
fn implies_retries(store: Store) -> bool {
    [
        "faulty:retry-carried-out",
        "faulty:snapshot-without-answers",
    ]
    .contains(&&*store.to_string())
}

/// Gives each write to a program of siblings a value of its own: `v1`, `v2` and so on.
fn number_values(plan: &mut Plan) {
    if plan.program.is_none() || plan.workload() != WorkloadName::Siblings {
        return;
    }
    plan.values.clear();
    for step in plan.clients.iter_mut().flatten() {
        if !step.act.values().is_empty() {
            let next = position(plan.values.len());
            step.act = step.act.with_values(&|_| next);
            plan.values
                .push(format!("v{}", plan.values.len() + 1).into());
        }
    }
}

/// Gives transactions of fixed shapes their micro-operations. A step that makes no sense is left for the validation.
fn expand_transactions(plan: &mut Plan) {
    let messages = plan.transactions().map(|options| options.messages);
    if messages != Some(Messages::Execute)
        || plan.clients.iter().flatten().any(PlanStep::is_transaction)
    {
        return;
    }
    let keys = plan.keys.len();
    for step in plan.clients.iter_mut().flatten() {
        let own = step.key as usize;
        let Act::Collections(act) = step.act else {
            continue;
        };
        let value = match act.values().first() {
            Some(at) => plan.values.get(*at as usize),
            None => Some(&Json::Null),
        };
        let Some(value) = value else {
            continue;
        };
        if own >= keys {
            continue;
        }
        let other = second_key(&mut plan.keys, keys, own);
        if let (Ok(own), Ok(other)) = (own.try_into(), other.try_into())
            && let Some(operations) = fixed_shape(act.call, value, own, other)
        {
            step.act = collections::Act::transaction(operations.into_iter().collect()).into();
            step.key = step.keys()[0];
        }
    }
}

/// The other key of a transaction on the key `own`: the next one in its group of three, among the first `count` keys. A key that
/// is alone in its group gets a new one, since only two keys expose a partial transaction.
fn second_key(keys: &mut Vec<Key>, count: usize, own: usize) -> usize {
    let first = own - own % 3;
    let next = first + (own + 1) % 3;
    let other = if next < count { next } else { first };
    if other != own {
        return other;
    }
    let added = Key::from(format_compact!("{}b", keys[own].as_str()));
    keys.iter()
        .position(|key| *key == added)
        .unwrap_or_else(|| {
            keys.push(added);
            keys.len() - 1
        })
}

/// The micro-operations that a request and its value select.
fn fixed_shape(call: Call, value: &Json, own: u16, other: u16) -> Option<Vec<(Verb, u16)>> {
    use Verb::{Delete, Read, Write};
    Some(match (call, value.as_u64().unwrap_or(0) % 8) {
        (Call::TxnRead, _) => vec![(Read, own), (Read, other)],
        (Call::TxnExecute, 0 | 1) => vec![(Write, own), (Write, other)],
        (Call::TxnExecute, 2 | 3) => vec![(Read, own), (Write, own), (Write, other)],
        (Call::TxnExecute, 4) => vec![(Read, own), (Read, other), (Write, own)],
        (Call::TxnExecute, 5) => vec![(Read, other), (Write, own)],
        (Call::TxnExecute, 6) => vec![(Write, own), (Read, own), (Write, other), (Read, other)],
        (Call::TxnExecute, _) => vec![(Delete, own), (Write, other)],
        _ => return None,
    })
}

#[cfg(test)]
mod tests;
