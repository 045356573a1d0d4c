//! Checks that a plan describes a run that is possible and within the limits.

use std::collections::BTreeMap;

use super::{Plan, Time, WorkloadName, equal_values, error::PlanError, shape::claims};
use crate::simulation::{FaultKind, Nanos};

/// The most nodes, keys or operations; no machine could finish larger runs.
const MAX_NODES: u32 = 100;
const MAX_KEYS: u32 = 500_000;
/// The most keys of a random plan. Transactions can name only 65,536.
pub(super) const MAX_PLAN_KEYS: u32 = 10_000;
/// The longest key, and the longest JSON text of a value, in bytes. Programs should not have to read longer
/// lines.
const MAX_KEY_BYTES: usize = 10_000;
const MAX_VALUE_BYTES: usize = 1_000_000;
/// The longest time, an hour of virtual time. A longer one is probably a mistake.
pub(crate) const MAX_TIME_NS: u64 = 3_600_000_000_000;
/// The longest suspension of the machines, which takes no virtual time.
pub(crate) const MAX_SUSPENSION: Nanos = Nanos(3_650 * 24 * MAX_TIME_NS);

/// The most that a clock may drift, in parts per million.
const MAX_DRIFT_PPM: u64 = 500_000;
/// The shortest time between two rounds of anti-entropy. With more frequent rounds, a run would do little
/// else.
const MIN_ANTI_ENTROPY_NS: u64 = 100_000;

impl Plan {
    /// Checks whether [`Plan::read`] would accept the plan. O(plan).
    ///
    /// # Errors
    ///
    /// With the place of an invalid value in the plan.
    pub fn validated(&self) -> Result<(), PlanError> {
        validate(self)
    }
}

pub(super) fn check(place: String, value: u64, low: u64, high: u64) -> Result<(), PlanError> {
    if (low..=high).contains(&value) {
        return Ok(());
    }
    Err(PlanError::Range {
        place,
        value,
        rule: format!("must be between {low} and {high}"),
    })
}

/// Checks the table of keys or of values, each as a text.
fn check_table(
    name: &str,
    texts: impl IntoIterator<Item = String>,
    longest: usize,
) -> Result<(), PlanError> {
    let mut first = BTreeMap::new();
    for (index, text) in texts.into_iter().enumerate() {
        let wrong = |what| PlanError::Table {
            place: format!("{name}[{index}]"),
            what,
        };
        if text.len() > longest {
            let length = text.len();
            return Err(wrong(format!(
                "has {length} bytes, but may have {longest} at most: shorten it"
            )));
        }
        if let Some(same) = first.insert(text, index) {
            return Err(wrong(format!(
                "duplicates {name}[{same}]: drop one of them, and let steps name the other"
            )));
        }
    }
    Ok(())
}

/// Checks that no value is written twice to a key. In a program, only the value identifies a write.
fn check_unique_values(plan: &Plan) -> Result<(), PlanError> {
    let mut writers = BTreeMap::new();
    for (number, steps) in plan.clients.iter().enumerate() {
        for (index, step) in steps.iter().enumerate() {
            let place = || format!("clients[{number}][{index}]");
            if let Some(value) = step.act.values().first().copied()
                && let Some(other) = writers.insert((step.key, value), place())
            {
                return Err(PlanError::Table {
                    place: place(),
                    what: format!(
                        "writes values[{value}] to keys[{key}] as {other} does, and only the value tells \
                         a program's writes apart: give one of them a value of its own",
                        key = step.key
                    ),
                });
            }
        }
    }
    Ok(())
}

fn check_claim(plan: &Plan) -> Result<(), PlanError> {
    let workload = plan.workload();
    let claims = claims(plan.store, plan.program.as_ref(), plan.nodes);
    if claims.contains(&plan.claim) {
        return Ok(());
    }
    Err(PlanError::Claim {
        claim: plan.claim,
        object: workload.object(),
        known: claims
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(", "),
    })
}

/// Checks that all values of a plan are valid.
fn validate(plan: &Plan) -> Result<(), PlanError> {
    check("nodes".into(), plan.nodes.into(), 1, MAX_NODES.into())?;
    let keys = plan.keys.len() as u64;
    check("the number of keys".into(), keys, 1, MAX_KEYS.into())?;
    check_table(
        "keys",
        plan.keys.iter().map(|key| key.as_str().to_owned()),
        MAX_KEY_BYTES,
    )?;
    check_table(
        "values",
        plan.values.iter().map(ToString::to_string),
        MAX_VALUE_BYTES,
    )?;
    if plan.program.is_none() && plan.store.is_none() {
        return Err(PlanError::Subject);
    }
    let values_identify_writes = plan.workload() == WorkloadName::Siblings;
    let has_versions = plan
        .program
        .as_ref()
        .is_some_and(equal_values::are_distinguished);
    if plan.program.is_some() && values_identify_writes && !has_versions {
        check_unique_values(plan)?;
    }
    if plan.setup.client_retries
        && (plan.program.is_some() || plan.workload() != WorkloadName::Registers)
    {
        return Err(PlanError::Table {
            place: "setup.client_retries, or version 4,".to_owned(),
            what: "is for built-in stores of registers: remove it, or use version 5".to_owned(),
        });
    }
    check_claim(plan)?;
    let last_node = u64::from(plan.nodes) - 1;
    check("timeout_ns".into(), plan.timeout_ns.0, 1, MAX_TIME_NS)?;
    check(
        "anti_entropy_ns".into(),
        plan.anti_entropy_ns.0,
        MIN_ANTI_ENTROPY_NS,
        MAX_TIME_NS,
    )?;
    check("settle_ns".into(), plan.settle_ns.0, 0, MAX_TIME_NS)?;
    check(
        "scenario_ns".into(),
        plan.scenario_ns.unwrap_or_default().0,
        0,
        MAX_TIME_NS,
    )?;
    check(
        "network's longest latency".into(),
        plan.network.longest().0,
        0,
        MAX_TIME_NS,
    )?;
    for (index, link) in plan.network.links.iter().enumerate() {
        for node in [link.from, link.to] {
            let place = format!("network.links[{index}]");
            check(place, node.into(), 0, last_node)?;
        }
    }
    check_parts(plan, last_node)?;
    check_steps(plan, last_node)?;
    check_faults(plan, last_node)
}

fn check_parts(plan: &Plan, last_node: u64) -> Result<(), PlanError> {
    for (index, part) in plan.parts.iter().enumerate() {
        let place = |field| format!("parts[{index}].{field}");
        let check_time = |field, time: Nanos| check(place(field), time.0, 0, MAX_TIME_NS);
        check_time("begin_ns", part.begin_ns)?;
        check(place("timeout_ns"), part.timeout_ns.0, 1, MAX_TIME_NS)?;
        check_time("client_latency", part.client_latency.longest())?;
        check_time("node_latency", part.node_latency.longest())?;
        for link in &part.links {
            check_time("links", link.latency.longest())?;
            check(place("links"), link.from.max(link.to).into(), 0, last_node)?;
        }
    }
    Ok(())
}

fn check_steps(plan: &Plan, last_node: u64) -> Result<(), PlanError> {
    let last_key = plan.keys.len() as u64 - 1;
    for (number, steps) in plan.clients.iter().enumerate() {
        for (index, step) in steps.iter().enumerate() {
            let place = |field| format!("clients[{number}][{index}].{field}");
            check(place("node"), step.node.into(), 0, last_node)?;
            for key in step.keys().into_iter().chain([step.key]) {
                check(place("key"), key.into(), 0, last_key)?;
            }
            if step.is_transaction() != plan.transactions().is_some() {
                let what = "does not fit the plan's dialect: every transaction has its micro-operations as \"txn\", and no other step has";
                return Err(PlanError::Table {
                    place: place("act"),
                    what: what.to_owned(),
                });
            }
            for value in step.act.values() {
                match plan.values.len() as u64 {
                    0 => {
                        return Err(PlanError::Table {
                            place: place("act"),
                            what: "names a value, but there are none in values: add it there"
                                .to_owned(),
                        });
                    }
                    values => check(place("act.value"), value.into(), 0, values - 1)?,
                }
            }
            if let Some(dialect) = &plan.program
                && let Some(what) = dialect.lacks(step.act)
            {
                return Err(PlanError::Inexpressible {
                    place: place("act"),
                    what,
                    dialect: dialect.to_string(),
                });
            }
            check(place("think_ns"), step.think_ns.0, 0, MAX_TIME_NS)?;
        }
    }
    Ok(())
}

/// Why a plan cannot have one of its internal faults, with the remedy.
fn why_impossible(plan: &Plan, fault: &FaultKind) -> Option<&'static str> {
    let mut all = plan.faults.iter().map(|other| &other.what);
    if plan.program.is_none() {
        Some("needs a program: remove it")
    } else if !fault.name().damages_files() {
        None
    } else if plan.time != Time::Virtual {
        Some("needs virtual time: set the plan's time to virtual")
    } else if all.find(|first| first.name().damages_files())?.nodes() != fault.nodes() {
        Some("hits a second disk: give all faults of disks the same node")
    } else {
        None
    }
}

fn check_faults(plan: &Plan, last_node: u64) -> Result<(), PlanError> {
    for (index, fault) in plan.faults.iter().enumerate() {
        let place = |field| format!("faults[{index}].{field}");
        check(place("begin_ns"), fault.begin_ns.0, 0, MAX_TIME_NS)?;
        check(
            place("end_ns"),
            fault.end_ns.0,
            fault.begin_ns.0,
            MAX_TIME_NS,
        )?;
        if let FaultKind::Clock {
            jump_ns, drift_ppm, ..
        } = fault.what
        {
            check(
                place("what.jump_ns"),
                jump_ns.unsigned_abs(),
                0,
                MAX_TIME_NS,
            )?;
            let drift = drift_ppm.unsigned_abs().into();
            check(place("what.drift_ppm"), drift, 0, MAX_DRIFT_PPM)?;
        }
        if let FaultKind::Suspend { duration_ns } = fault.what {
            check(
                place("what.duration_ns"),
                duration_ns.0,
                0,
                MAX_SUSPENSION.0,
            )?;
        }
        if let FaultKind::OldDisk { age_ns, .. } = fault.what {
            check(place("what.age_ns"), age_ns.0, 0, MAX_TIME_NS)?;
        }
        for node in fault.what.nodes() {
            check(place("what"), node.into(), 0, last_node)?;
        }
        if let FaultKind::DiskError { duration_ns, .. } = fault.what {
            check(place("what.duration_ns"), duration_ns.0, 0, MAX_TIME_NS)?;
        }
        if fault.what.name().is_internal()
            && let Some(what) = why_impossible(plan, &fault.what)
        {
            return Err(PlanError::Table {
                place: place("what"),
                what: what.to_owned(),
            });
        }
    }
    Ok(())
}
