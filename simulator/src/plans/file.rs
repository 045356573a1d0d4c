//! Reads and writes plans as versioned JSON.

use std::{borrow::Cow, io};

use serde::{Deserialize, Serialize};
use sibcheck_base::outside;
use sibcheck_stores::Store;

use super::{
    FILE_VERSION, NetworkKind, Plan, Setup, Step, TRANSACTIONS_VERSION, Time,
    error::PlanError,
    setup::WithoutSetup,
    validation::{MOST_KEYS, check},
    version_1, workload_of,
};
use crate::workloads::{Act, Dialect, Workload, with_workload};

/// A saved plan: the [`Plan`], and what that released struct has no field for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlanFile {
    /// The plan.
    pub plan: Plan,
    /// The store in this process that it was made for, if any.
    pub store: Option<Store>,
    /// How its nodes and clients are set up.
    pub setup: Setup,
}

impl PlanFile {
    /// A plan for a store, or else for the subject that the plan names itself.
    pub fn new(plan: Plan, store: Option<Store>) -> Self {
        let store = store.or(plan.store);
        let setup = Setup {
            client_retries: plan.has_retries(),
            ..Setup::default()
        };
        Self { plan, store, setup }
    }

    /// Reads and validates a plan. Its origin loses the command line of a program, which may hold secrets.
    ///
    /// # Errors
    ///
    /// With line and column for malformed text, and with the place in the plan for invalid values.
    pub fn read(text: &str) -> Result<Self, PlanError> {
        #[derive(Deserialize)]
        struct Version {
            sibcheck_plan: u64,
        }
        #[derive(Deserialize)]
        struct Nodes {
            #[serde(default, with = "super::by_name")]
            store: Option<Store>,
            #[serde(default)]
            program: Option<Dialect>,
            setup: Option<Setup>,
        }
        // The version is read first, since a later format may have unknown fields. Then the store or the program is
        // read, which determines the workload of the steps.
        let syntax = |error: serde_json::Error| PlanError::Syntax {
            line: error.line(),
            column: error.column(),
            what: outside::said(&error),
        };
        let version: Version = serde_json::from_str(text).map_err(syntax)?;
        let (mut plan, store, setup) = match version.sibcheck_plan {
            1 => {
                let old: version_1::OldPlan = serde_json::from_str(text).map_err(syntax)?;
                check("keys".into(), old.keys.into(), 1, MOST_KEYS.into())?;
                let plan = version_1::upgraded(old);
                let store = plan.store;
                (plan, store, None)
            }
            found if (2..=FILE_VERSION.into()).contains(&found) => {
                let Nodes {
                    store,
                    program,
                    setup,
                } = serde_json::from_str(text).map_err(syntax)?;
                with_workload!(workload_of(store, program.as_ref()), W => {
                    let WithoutSetup::<Plan<<W as Workload>::Act>>(plan) = serde_json::from_str(text).map_err(syntax)?;
                    (of_any(plan), store, setup)
                })
            }
            found => return Err(PlanError::Version { found }),
        };
        let mut setup = match setup {
            None if plan.sibcheck_plan < FILE_VERSION => implied_setup(&plan),
            setup => setup.unwrap_or_default(),
        };
        #[cfg(feature = "programs")]
        {
            plan.origin = without_program(plan.origin);
        }
        plan.set_retries(setup.client_retries);
        plan.faults
            .extend(setup.separate_faults.drain(..).map(Into::into));
        plan.validated()?;
        let is_of_program = plan.program.is_some()
            && store.is_none_or(|store| store.dialect().is_none())
            && setup.test.is_none();
        setup.upgrade_machine(is_of_program && plan.time == Time::Virtual)?;
        if setup.network == NetworkKind::Namespaces && !allows_namespaces(&plan) {
            return Err(PlanError::Table {
                place: "setup.network".to_owned(),
                what: "is namespaces, which needs a program in real or virtual time: use simulated"
                    .to_owned(),
            });
        }
        Ok(Self { plan, store, setup })
    }

    /// Writes the text that [`PlanFile::read`] reads.
    ///
    /// # Errors
    ///
    /// When the writer fails.
    pub fn write(&self, mut writer: impl io::Write) -> io::Result<()> {
        #[derive(Serialize)]
        struct File<'a> {
            #[serde(skip_serializing_if = "Option::is_none")]
            store: Option<String>,
            setup: &'a Setup,
            #[serde(flatten)]
            plan: Plan,
        }
        let file = File {
            store: self.store.map(|store| store.to_string()),
            setup: &self.setup,
            plan: Plan {
                sibcheck_plan: FILE_VERSION,
                store: None,
                ..self.plan.clone()
            },
        };
        serde_json::to_writer_pretty(&mut writer, &file)?;
        writer.write_all(b"\n")
    }
}

fn allows_namespaces(plan: &Plan) -> bool {
    plan.program.is_some() && plan.time != Time::Lockstep
}

/// An origin without `--bin` and its value.
#[cfg(feature = "programs")]
fn without_program(origin: String) -> String {
    let Some((before, _)) = origin.split_once(" --bin") else {
        return origin;
    };
    let Ok(words) = shell_words::split(&origin) else {
        return before.to_owned();
    };
    let mut words = words.into_iter();
    let mut rest = Vec::new();
    while let Some(word) = words.next() {
        if word == "--bin" {
            words.next();
        } else if !word.starts_with("--bin=") {
            rest.push(word);
        }
    }
    shell_words::join(rest)
}

/// Decodes the setup of a plan of version 1 to 4 from its version and its origin.
fn implied_setup(plan: &Plan) -> Setup {
    #[cfg(feature = "programs")]
    let words = shell_words::split(&plan.origin).unwrap_or_default();
    #[cfg(not(feature = "programs"))]
    let words = Vec::<String>::new();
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
        // See `write_plan`.
        client_retries: plan.has_retries()
            || plan.store.is_some_and(implies_retries)
                && plan.sibcheck_plan != TRANSACTIONS_VERSION,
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

/// Converts a plan for one workload into the general type.
fn of_any<A: Into<Act>>(plan: Plan<A>) -> Plan {
    let step = |step: Step<A>| Step {
        think_ns: step.think_ns,
        node: step.node,
        key: step.key,
        act: step.act.into(),
    };
    let steps = |steps: Vec<Step<A>>| steps.into_iter().map(step).collect();
    Plan {
        clients: plan.clients.into_iter().map(steps).collect(),
        sibcheck_plan: plan.sibcheck_plan,
        origin: plan.origin,
        store: plan.store,
        program: plan.program,
        time: plan.time,
        claim: plan.claim,
        replica_monotonic: plan.replica_monotonic,
        nodes: plan.nodes,
        keys: plan.keys,
        values: plan.values,
        numbered_values: plan.numbered_values,
        network: plan.network,
        topology: plan.topology,
        timeout_ns: plan.timeout_ns,
        anti_entropy_ns: plan.anti_entropy_ns,
        settle_ns: plan.settle_ns,
        faults: plan.faults,
        expect: plan.expect,
        violated: plan.violated,
    }
}

/// Writes a bare plan, in a version that has no [`Setup`].
///
/// # Errors
///
/// When the writer fails.
pub fn write_plan(plan: &Plan, mut writer: impl io::Write) -> io::Result<()> {
    let mut plan = Cow::Borrowed(plan);
    if plan.store.is_some_and(implies_retries) && !plan.has_retries() {
        // For these stores, versions 1 and 2 mean that clients retry.
        plan.to_mut().sibcheck_plan = TRANSACTIONS_VERSION;
    }
    serde_json::to_writer_pretty(&mut writer, &plan)?;
    writer.write_all(b"\n")
}

#[cfg(test)]
mod tests {
    use serde_json::Value as Json;

    use super::super::{SeededChoices, Shape, generate};
    use super::*;
    use crate::workloads::siblings;

    fn read_plan(text: &str) -> Result<Plan, PlanError> {
        Ok(PlanFile::read(text)?.plan)
    }

    fn text() -> String {
        let shape = Shape::new(Store::DOTTED);
        let plan = generate(&shape, &mut SeededChoices::new(5), "a test".into());
        let mut bytes = Vec::new();
        write_plan(&plan, &mut bytes).unwrap();
        assert_eq!(
            read_plan(std::str::from_utf8(&bytes).unwrap()).unwrap(),
            plan
        );
        String::from_utf8(bytes).unwrap()
    }

    fn message(text: &str) -> String {
        read_plan(text).unwrap_err().to_string()
    }

    #[test]
    fn only_old_plans_take_their_setup_from_the_origin() {
        let origin = "sibcheck check --network namespaces --node-names 'a,b,c'";
        let shape = Shape::of_program(Dialect::LinKv, 3);
        let plan = generate(&shape, &mut SeededChoices::new(5), origin.into()).in_real_time();
        let read = |bytes: &[u8]| PlanFile::read(std::str::from_utf8(bytes).unwrap()).unwrap();
        let mut bytes = Vec::new();
        write_plan(&plan, &mut bytes).unwrap();
        let mut old = read(&bytes);
        assert_eq!(old.setup.network, NetworkKind::Namespaces);
        assert_eq!(old.setup.node_names.as_deref(), Some("a,b,c"));
        old.plan.origin.clear();
        for file in [old, PlanFile::new(plan, None)] {
            let mut bytes = Vec::new();
            file.write(&mut bytes).unwrap();
            assert_eq!(read(&bytes), file);
        }
    }

    #[test]
    fn faults_in_files_are_told_with_their_place() {
        let good = text();
        let cut: String = good.lines().take(9).collect::<Vec<_>>().join("\n");
        assert!(
            message(&cut).starts_with("line 9, column"),
            "{}",
            message(&cut)
        );
        assert!(message("").starts_with("line 1"), "{}", message(""));
        let newer = good.replacen("\"sibcheck_plan\": 2", "\"sibcheck_plan\": 7", 1);
        assert!(message(&newer).contains("version 7"), "{}", message(&newer));
        let far = good.replacen("\"nodes\": 3", "\"nodes\": 0", 1);
        assert_eq!(message(&far), "nodes is 0, but must be between 1 and 100");
        let store = good.replacen("\"store\": \"dotted\"", "\"store\": \"dooted\"", 1);
        assert!(message(&store).contains("dooted"), "{}", message(&store));
        let fault = "\"what\": {\"crash\": {\"node\": 3}}, \"begin_ns\": 0, \"end_ns\": 1";
        let stray = good.replacen("\"faults\": [", &format!("\"faults\": [{{{fault}}},"), 1);
        assert_eq!(
            message(&stray),
            "faults[0].what is 3, but must be between 0 and 2"
        );
        let stopped = stray.replacen(
            "{\"crash\": {\"node\": 3}}",
            "{\"clock\": {\"node\": 1, \"jump_ns\": -5, \"drift_ppm\": -1000000}}",
            1,
        );
        assert_eq!(
            message(&stopped),
            "faults[0].what.drift_ppm is 1000000, but must be between 0 and 500000"
        );
        let program = "\"store\": \"dotted\", \"program\": \"dvv\"";
        let wordless = good.replacen("\"store\": \"dotted\"", program, 1);
        assert!(
            message(&wordless)
                .ends_with("is a delete, but the dialect dvv does not support it: drop the step"),
            "{}",
            message(&wordless)
        );
        let odd = good.replacen("\"keys\"", "\"kees\"", 1);
        assert!(message(&odd).contains("kees"), "{}", message(&odd));
    }

    #[test]
    fn faults_in_tables_are_told_with_their_place_and_what_to_do() {
        let read = |edit: &dyn Fn(&mut Plan)| {
            let mut plan = read_plan(&text()).unwrap();
            edit(&mut plan);
            let mut bytes = Vec::new();
            write_plan(&plan, &mut bytes).unwrap();
            read_plan(std::str::from_utf8(&bytes).unwrap())
        };
        let message = |edit: &dyn Fn(&mut Plan)| read(edit).unwrap_err().to_string();
        assert_eq!(
            message(&|plan| plan.keys.clear()),
            "the number of keys is 0, but must be between 1 and 10000"
        );
        assert_eq!(
            message(&|plan| plan.keys[2] = plan.keys[0].clone()),
            "keys[2] duplicates keys[0]: drop one of them, and let steps name the other"
        );
        assert_eq!(
            message(&|plan| plan.keys[1] = "x".repeat(10_001).into()),
            "keys[1] has 10001 bytes, but may have 10000 at most: shorten it"
        );
        assert_eq!(
            message(&|plan| plan.values[3] = plan.values[1].clone()),
            "values[3] duplicates values[1]: drop one of them, and let steps name the other"
        );
        let last = message(&|plan| plan.values.truncate(1));
        assert!(last.starts_with("clients["), "{last}");
        assert!(last.ends_with("but must be between 0 and 0"), "{last}");
        let none = message(&|plan| plan.values.clear());
        assert!(
            none.ends_with("there are none in values: add it there"),
            "{none}"
        );
        let far = message(&|plan| plan.clients[0][0].key = 3);
        assert_eq!(far, "clients[0][0].key is 3, but must be between 0 and 2");
        let write = |plan: &mut Plan| {
            plan.program = Some(Dialect::Kv);
            for client in 0..2 {
                plan.clients[client].truncate(1);
                plan.clients[client][0].key = 0;
                plan.clients[client][0].act = siblings::Act::Resolve { value: 1 }.into();
            }
            plan.clients.truncate(2);
        };
        let twice = message(&write);
        assert!(
            twice.starts_with("clients[1][0] writes values[1] to keys[0] as clients[0][0] does"),
            "{twice}"
        );
        assert!(
            read(&|plan| {
                write(plan);
                plan.clients[1][0].key = 1;
            })
            .is_ok()
        );
        // 1 and 1.0 are two values, and so are texts that look alike.
        let twins = [
            "1",
            "1.0",
            "\"1\"",
            "\"\u{e9}\"",
            "\"e\u{301}\"",
            "null",
            "\"\"",
        ];
        let twins: Vec<Json> = twins.iter().map(|text| text.parse().unwrap()).collect();
        let same = read(&|plan| plan.values.extend(twins.clone())).unwrap();
        assert!(same.values.ends_with(&twins));
    }
}
