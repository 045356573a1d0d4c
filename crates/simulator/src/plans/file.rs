//! Reads and writes plans as JSON.

use std::io;

use serde::Serialize;
use sibcheck_base::secrets;

use super::{NetworkKind, Plan, PlanError, Setup, Time, migrate};

impl Plan {
    /// Reads and validates a plan of any version. Its origin loses its secrets, and the command line of a program.
    ///
    /// # Errors
    ///
    /// With line and column for malformed text, and with the place in the plan for invalid values.
    pub fn read(text: &str) -> Result<Self, PlanError> {
        let plan = migrate::read(text)?;
        plan.validated()?;
        let allows_namespaces = plan.program.is_some() && plan.time != Time::Lockstep;
        if plan.setup.network == NetworkKind::Namespaces && !allows_namespaces {
            return Err(PlanError::Table {
                place: "setup.network".to_owned(),
                what: "is namespaces, which needs a program in real or virtual time: use simulated"
                    .to_owned(),
            });
        }
        Ok(Self {
            origin: secrets::masked(&without_program(plan.origin)),
            ..plan
        })
    }

    /// Writes the text that [`Plan::read`] reads.
    ///
    /// # Errors
    ///
    /// When the writer fails.
    pub fn write(&self, mut writer: impl io::Write) -> io::Result<()> {
        /// The order of the keys must stay: the files of a pool are named by their text.
        #[derive(Serialize)]
        struct File<'a> {
            #[serde(skip_serializing_if = "Option::is_none")]
            store: Option<String>,
            setup: &'a Setup,
            sibcheck_plan: u32,
            #[serde(flatten)]
            plan: &'a Plan,
        }
        let file = File {
            store: self.store.map(|store| store.to_string()),
            setup: &self.setup,
            sibcheck_plan: migrate::VERSION,
            plan: self,
        };
        serde_json::to_writer_pretty(&mut writer, &file)?;
        writer.write_all(b"\n")
    }
}

/// An origin without `--bin` and its value.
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

#[cfg(test)]
mod tests {
    use serde_json::Value as Json;

    use super::super::{SeededChoices, Shape, generate};
    use super::*;
    use crate::workloads::{Dialect, siblings};
    use sibcheck_stores::Store;

    fn text() -> String {
        let shape = Shape::new(Store::DOTTED);
        let plan = generate(&shape, &mut SeededChoices::new(5), "a test".into());
        let mut bytes = Vec::new();
        plan.write(&mut bytes).unwrap();
        assert_eq!(
            Plan::read(std::str::from_utf8(&bytes).unwrap()).unwrap(),
            plan
        );
        String::from_utf8(bytes).unwrap()
    }

    fn message(text: &str) -> String {
        Plan::read(text).unwrap_err().to_string()
    }

    #[test]
    fn errors_in_files_name_their_place() {
        let good = text();
        let cut: String = good.lines().take(9).collect::<Vec<_>>().join("\n");
        assert!(
            message(&cut).starts_with("line 9, column"),
            "{}",
            message(&cut)
        );
        assert!(message("").starts_with("line 1"), "{}", message(""));
        let newer = good.replacen("\"sibcheck_plan\": 5", "\"sibcheck_plan\": 7", 1);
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
        let unknown = good.replacen("\"setup\": {", "\"setup\": {\"colour\": 1,", 1);
        assert!(
            message(&unknown).starts_with("line 3, column"),
            "{}",
            message(&unknown)
        );
        let odd = good.replacen("\"keys\"", "\"kees\"", 1);
        assert!(message(&odd).contains("kees"), "{}", message(&odd));
    }

    #[test]
    fn errors_in_tables_name_their_place_and_a_remedy() {
        let read = |edit: &dyn Fn(&mut Plan)| {
            let mut plan = Plan::read(&text()).unwrap();
            edit(&mut plan);
            let mut bytes = Vec::new();
            plan.write(&mut bytes).unwrap();
            Plan::read(std::str::from_utf8(&bytes).unwrap())
        };
        let message = |edit: &dyn Fn(&mut Plan)| read(edit).unwrap_err().to_string();
        assert_eq!(
            message(&|plan| plan.keys.clear()),
            "the number of keys is 0, but must be between 1 and 500000"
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
            plan.clients.truncate(2);
            for client in &mut plan.clients {
                client.truncate(1);
                client[0].key = 0;
                client[0].act = siblings::Act::Resolve { value: 1 }.into();
            }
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
