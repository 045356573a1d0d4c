//! Finds out which tasks of a store on Raft a program does, besides those of `lin-kv`.
//!
//! Each task adds a way to read or to write. One request tells whether the program knows it; that a write is carried out once
//! shows only after several.

use sibcheck_simulator::workloads::{AnySchema, Dialect, registers::Task};

use super::Prober;

/// How often nodes are asked before a request counts as unknown. They may still have to elect a leader.
const ATTEMPTS: usize = 6;

impl Prober {
    /// The tasks that a program does which speaks `lin-kv`.
    pub fn tasks(&mut self) -> Vec<Task> {
        let mut done = Vec::new();
        for task in Task::ALL {
            let dialect = Dialect::Store(task);
            let AnySchema::Registers(words) = dialect.words() else {
                continue;
            };
            let (patience, between) = (self.patience(), self.between_attempts());
            let asked = self.ask(|cluster| {
                for attempt in 0..ATTEMPTS {
                    let node = attempt % cluster.names().len();
                    let mut last = None;
                    for body in words.asks_for_task(task) {
                        last = cluster.ask(node, &body, patience)?;
                        if last.is_none() {
                            return Ok(None);
                        }
                    }
                    let knows = last.and_then(|answer| words.does_task(task, &answer));
                    if knows.is_some() || !cluster.goes_on() {
                        return Ok(knows);
                    }
                    cluster.pass(between)?;
                }
                Ok(None)
            });
            match asked {
                Ok(Some(true)) => done.push(task),
                Ok(Some(false)) if task == Task::Retries && self.heeds_client_ids() => {
                    done.push(task);
                }
                Ok(Some(false)) => {}
                // It may have died of the request, or a thread of it. The next question gets a new cluster.
                Ok(None) | Err(_) => self.end(),
            }
        }
        self.end();
        self.remove_files();
        done
    }

    /// Whether a program that applies a repeated write again still treats writes differently if they have a `client_id`
    /// and a `seq`: it ignores the repetition only if the `msg_id` is the same, too. That is the task done wrongly, while a
    /// program that ignores these fields has not promised anything.
    fn heeds_client_ids(&mut self) -> bool {
        self.ignores_copy(&Dialect::Store(Task::Retries)) && !self.ignores_copy(&Dialect::LinKv)
    }

    /// Whether a write in this dialect is ignored if it has the `msg_id` of the one before.
    fn ignores_copy(&mut self, dialect: &Dialect) -> bool {
        let AnySchema::Registers(words) = dialect.words() else {
            return false;
        };
        let [first, second, copy, read] = &words.asks_for_task(Task::Retries)[..] else {
            return false;
        };
        let (patience, between) = (self.patience(), self.between_attempts());
        self.end();
        let ignored = self.ask(|cluster| {
            for attempt in 0..ATTEMPTS {
                let node = attempt % cluster.names().len();
                cluster.ask(node, first, patience)?;
                cluster.ask(node, second, patience)?;
                cluster.reuse_message_id();
                cluster.ask(node, copy, patience)?;
                let answer = cluster.ask(node, read, patience)?;
                if let Some(ignored) =
                    answer.and_then(|answer| words.does_task(Task::Retries, &answer))
                {
                    return Ok(ignored);
                }
                cluster.pass(between)?;
            }
            Ok(false)
        });
        ignored.unwrap_or(false)
    }
}
