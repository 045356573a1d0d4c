//! Writes the plan of a scenario as lines that give the same plan again.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;
use shell_words::quote;
use sibcheck_base::sorting::Gather as _;
use sibcheck_checkers::collections::Call;
use sibcheck_clocks::Actor;

use super::{
    builder::{as_sent, network},
    commands::{MAX_STEP_MS, VERBS},
    faults::{is_hold, is_of_network},
    repeat::fold,
};
use crate::{
    durations,
    plans::{Act, Plan, PlanStep},
    simulation::{FaultKind, LeaderFault, MessageEffect, Nanos},
    workloads::{
        registers::{self, Expectation},
        siblings::{self, ContextChoice},
    },
};

/// What happens at one time of a scenario.
#[derive(Default)]
struct Moment<'p> {
    /// The requests, each with the position of its client.
    requests: Vec<(usize, &'p PlanStep)>,
    begins: Vec<&'p FaultKind>,
    ends: Vec<&'p FaultKind>,
}

/// The scenario of a plan, for nodes of these names. `None` if the language cannot say what the plan does.
pub fn text_of(plan: &Plan, nodes: &[Actor]) -> Option<String> {
    let length = plan
        .scenario_ns
        .filter(|_| plan.network == network(plan.network.seed))?;
    let mut moments: BTreeMap<Nanos, Moment<'_>> = BTreeMap::new();
    for (client, steps) in plan.clients.iter().enumerate() {
        let mut at = Nanos::ZERO;
        for step in steps {
            at = at + step.think_ns;
            moments.entry(at).or_default().requests.push((client, step));
        }
    }
    for fault in &plan.faults {
        moments
            .entry(fault.begin_ns)
            .or_default()
            .begins
            .push(&fault.what);
        if fault.end_ns < length
            && !matches!(
                fault.what,
                FaultKind::Upgrade { .. } | FaultKind::Suspend { .. }
            )
        {
            moments
                .entry(fault.end_ns)
                .or_default()
                .ends
                .push(&fault.what);
        }
    }
    let together = moments
        .values()
        .map(|moment| &moment.requests)
        .filter(|all| all.len() > 1);
    let width = together.clone().map(Vec::len).max().unwrap_or(1);
    // Only the clients of a `repeat` send at the same time.
    let sharing: BTreeSet<usize> = together.flatten().map(|(client, _)| *client).gather();
    if width > 1 && !plan.in_bulk {
        return None;
    }
    let writer = Writer { plan, nodes };
    let mut lines = Lines::default();
    let mut previous = *moments.keys().next()?;
    moments.entry(length).or_default();
    for (at, moment) in moments {
        let mut millis = at.since(previous).0 / 1_000_000;
        while millis > 0 {
            lines.add(format!("step {}", millis.min(MAX_STEP_MS)));
            millis = millis.saturating_sub(MAX_STEP_MS);
        }
        previous = at;
        if moment.requests.is_empty() {
            for line in writer.changes(&moment)? {
                lines.add(line);
            }
        }
        for (client, step) in moment.requests {
            if sharing.contains(&client) {
                lines.add_request(writer.request(None, step)?, width);
            } else {
                lines.add_request(writer.request(Some(client), step)?, 1);
            }
        }
    }
    lines.fold();
    Some(lines.done.join("\n") + "\n")
}

/// The lines of a scenario, with its requests folded.
#[derive(Default)]
struct Lines {
    done: Vec<String>,
    /// The requests since the latest other step, and how many of them are sent at a time.
    requests: Vec<String>,
    width: usize,
}

impl Lines {
    fn fold(&mut self) {
        self.done
            .extend(fold(&std::mem::take(&mut self.requests), self.width));
    }

    fn add(&mut self, line: String) {
        self.fold();
        self.done.push(line);
    }

    fn add_request(&mut self, line: String, width: usize) {
        if width != self.width {
            self.fold();
            self.width = width;
        }
        self.requests.push(line);
    }
}

/// Writes the steps of one plan.
struct Writer<'p> {
    plan: &'p Plan,
    nodes: &'p [Actor],
}

impl Writer<'_> {
    /// The steps that begin and end the faults of a moment.
    fn changes(&self, moment: &Moment<'_>) -> Option<Vec<String>> {
        // A step that begins a fault may replace an earlier one.
        let steps: Vec<_> = if moment.begins.is_empty() {
            let heals = !moment.ends.iter().copied().all(is_hold);
            moment
                .ends
                .iter()
                .map(|fault| self.ending(fault, heals))
                .collect::<Option<_>>()?
        } else {
            moment
                .begins
                .iter()
                .map(|fault| self.beginning(fault))
                .collect::<Option<_>>()?
        };
        let mut lines: Vec<(&str, String)> = Vec::new();
        for (command, arguments) in steps {
            match lines.last_mut() {
                Some((last, all))
                    if *last == command
                        && !matches!(
                            command,
                            "hold" | "drop" | "duplicate" | "pause" | "resume"
                        ) =>
                {
                    *all = format!("{all} {arguments}");
                }
                _ => lines.push((command, arguments)),
            }
        }
        let line = |(command, arguments)| format!("{command} {arguments}").trim_end().to_owned();
        Some(lines.into_iter().map(line).collect())
    }

    fn node(&self, node: u32) -> Option<String> {
        Some(quote(self.nodes.get(node as usize)?.as_str()).into_owned())
    }

    /// The command that begins a fault, and its arguments.
    fn beginning(&self, fault: &FaultKind) -> Option<(&'static str, String)> {
        let command = match fault {
            FaultKind::Crash { .. } | FaultKind::Leader(LeaderFault::Crash) => "kill",
            FaultKind::Stop { .. } | FaultKind::Leader(LeaderFault::Stop) => "stop",
            FaultKind::Pause { .. } | FaultKind::Leader(LeaderFault::Pause) => "pause",
            FaultKind::PowerLoss {
                nth: None,
                keeps_names: false,
                ..
            } => "power-loss",
            FaultKind::DiskLoss { .. } => "disk-loss",
            FaultKind::Upgrade { .. } => "upgrade",
            FaultKind::Leave { .. } => "leave",
            FaultKind::Remove { .. } => "remove",
            FaultKind::Leader(LeaderFault::Partition) => "partition",
            FaultKind::Partition { cut, .. } => return Some(("partition", self.groups(cut)?)),
            FaultKind::Suspend { duration_ns } => {
                return Some(("suspend", durations::format((*duration_ns).into())));
            }
            FaultKind::Message(fault) => {
                let command = match fault.effect {
                    MessageEffect::Hold => "hold",
                    MessageEffect::Drop => "drop",
                    MessageEffect::Duplicate => "duplicate",
                };
                let mut words = vec![quote(&fault.kind).into_owned()];
                for (option, node) in [("from", fault.from), ("to", fault.to)] {
                    if let Some(node) = node {
                        words.extend([option.to_owned(), self.node(node)?]);
                    }
                }
                return Some((command, words.join(" ")));
            }
            _ => return None,
        };
        Some((command, self.target(fault)?))
    }

    /// The same for the end of a fault. `heals` tells whether more than holds end.
    fn ending(&self, fault: &FaultKind, heals: bool) -> Option<(&'static str, String)> {
        Some(match fault {
            _ if is_of_network(fault) => (if heals { "heal" } else { "release" }, String::new()),
            FaultKind::Pause { .. } | FaultKind::Leader(LeaderFault::Pause) => {
                ("resume", self.target(fault)?)
            }
            FaultKind::Leave { .. } | FaultKind::Remove { .. } => ("join", self.target(fault)?),
            _ => ("restart", self.target(fault)?),
        })
    }

    fn target(&self, fault: &FaultKind) -> Option<String> {
        fault
            .nodes()
            .first()
            .map_or_else(|| Some("leader".to_owned()), |node| self.node(*node))
    }

    /// The groups of a partition, without the larger one of two.
    fn groups(&self, cut: &[(u32, u32)]) -> Option<String> {
        let mut groups: Vec<Vec<u32>> = Vec::new();
        for node in 0..self.plan.nodes {
            match groups
                .iter_mut()
                .find(|group| !cut.contains(&(group[0], node)))
            {
                Some(group) => group.push(node),
                None => groups.push(vec![node]),
            }
        }
        if let [first, second] = &groups[..] {
            groups.remove(usize::from(first.len() <= second.len()));
        }
        let names = |group: &Vec<u32>| {
            group
                .iter()
                .map(|node| self.node(*node))
                .collect::<Option<Vec<_>>>()
        };
        let groups: Option<Vec<_>> = groups
            .iter()
            .map(|group| Some(names(group)?.join(" ")))
            .collect();
        Some(groups?.join(" | "))
    }

    fn key(&self, key: u32) -> Option<String> {
        Some(quote(self.plan.keys.get(key as usize)?.as_str()).into_owned())
    }

    fn value(&self, value: u32) -> Option<String> {
        match as_sent(self.plan, self.plan.values.get(value as usize)?) {
            Json::String(text) => Some(quote(&text).into_owned()),
            Json::Number(number) => Some(number.to_string()),
            _ => None,
        }
    }

    fn request(&self, client: Option<usize>, step: &PlanStep) -> Option<String> {
        let mut words = vec![
            self.operation(step)?,
            "via".to_owned(),
            self.node(step.node)?,
        ];
        if let Some(client) = client
            && self.plan.clients.len() > 1
        {
            words.push(format!("as c{}", client + 1));
        }
        words.extend(step.nowait.then(|| "nowait".to_owned()));
        Some(words.join(" "))
    }

    fn operation(&self, step: &PlanStep) -> Option<String> {
        let key = self.key(step.key)?;
        let option = |context| match context {
            ContextChoice::Blind => Some(" blind"),
            _ => (context == self.plan.usual_context()).then_some(""),
        };
        Some(match step.act {
            Act::Siblings(siblings::Act::Read) => format!("get {key}"),
            Act::Siblings(siblings::Act::Write { value, context }) => {
                format!("put {key} {}{}", self.value(value)?, option(context)?)
            }
            Act::Siblings(siblings::Act::Delete { context }) => {
                format!("delete {key}{}", option(context)?)
            }
            Act::Siblings(siblings::Act::Resolve { value })
            | Act::Registers(registers::Act::Update { value }) => {
                format!("resolve {key} {}", self.value(value)?)
            }
            Act::Registers(registers::Act::Read) => format!("read {key}"),
            Act::Registers(registers::Act::Write { value }) => {
                format!("write {key} {}", self.value(value)?)
            }
            Act::Registers(registers::Act::Delete) => format!("delete {key}"),
            Act::Registers(registers::Act::Cas {
                from: Expectation::Value(from),
                value,
            }) => {
                format!("cas {key} {} {}", self.value(from)?, self.value(value)?)
            }
            Act::Registers(registers::Act::Cas { .. }) => return None,
            Act::Collections(act) if matches!(act.call, Call::TxnExecute | Call::TxnRead) => {
                let mut words = vec!["txn".to_owned()];
                for (verb, key) in act.micro_operations() {
                    let (name, _) = VERBS.iter().find(|(_, other)| *other == verb)?;
                    words.extend([(*name).to_owned(), self.key(key.into())?]);
                }
                words.join(" ")
            }
            Act::Collections(act) => {
                let mut words = vec![act.call.name().replace('_', "-")];
                words.extend(self.plan.has_keys().then_some(key));
                for value in step.act.values() {
                    words.push(self.value(value)?);
                }
                words.join(" ")
            }
        })
    }
}
