//! Runs the commands of the demo of transactions.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;
use sibcheck_base::{outside::Outside, sorting::Gather as _};
use sibcheck_built_in::RegionCluster;
use sibcheck_checkers::history::Status;
use sibcheck_reports::words::wrapped;
use sibcheck_simulator::{nodes::node_name, scenario, simulation::Nanos};
use sibcheck_stores::{
    Key, RequestId, Store, StoreNode,
    regions::{ClientRequest, Decision, Mode, MvccValue, Response, Strategy},
};

use super::{
    history::{ConsoleHistory, ConsoleMicroOp, ConsoleTransaction},
    words::{COMMANDS, MAX_COUNT, MAX_TIME, describe_version, key, number, refusal, status, value},
};
use crate::CommandOutput;

/// A transaction that has begun.
#[derive(Debug)]
struct Open {
    start: u64,
    recorded: ConsoleTransaction,
    reads: Vec<(Key, u64)>,
}

/// A cluster with its clients.
#[derive(Debug)]
pub struct Console {
    cluster: RegionCluster,
    /// The node that gets requests, while it is up.
    via: u32,
    open: BTreeMap<String, Open>,
    history: ConsoleHistory,
    /// Orders the beginnings and ends of transactions.
    events: u64,
    /// The background writes that are not sent yet, the next one last.
    backlog: Vec<ConsoleMicroOp>,
    /// Those that are, each with its position in the history.
    in_flight: Vec<(RequestId, usize)>,
}

impl Console {
    /// Starts a cluster, and waits for its first leader.
    pub fn new(store: Store, nodes: u32) -> Self {
        Self {
            cluster: RegionCluster::new(store, nodes),
            via: 0,
            open: BTreeMap::new(),
            history: ConsoleHistory::default(),
            events: 0,
            backlog: Vec::new(),
            in_flight: Vec::new(),
        }
    }

    /// The same for the store without a planted bug.
    pub fn correct(nodes: u32) -> Self {
        Self::new(Store::OCC, nodes)
    }

    /// Runs a line, and returns its answer wrapped to `width` columns.
    ///
    /// # Errors
    ///
    /// When the line is no command, or names something that does not exist.
    pub fn answer(&mut self, line: &str, width: usize) -> Result<CommandOutput, String> {
        let words = scenario::words(line).map_err(|error| error.to_string())?;
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let text = match words[..] {
            [] => String::new(),
            ["quit"] => return Ok(CommandOutput::end()),
            ["judge", ref level @ ..] if level.len() < 2 => {
                let level = level
                    .first()
                    .map(|name| name.parse())
                    .transpose()
                    .map_err(|error| format!("{error}"))?;
                let checked = self.history.check(level)?;
                return Ok(CommandOutput {
                    text: self.history.left_out(width)
                        + &sibcheck_reports::verdict(&checked, width),
                    outcome: Some(checked.verdict.outcome),
                    ends: false,
                });
            }
            ["help"] => COMMANDS
                .map(|(usage, what)| format!("{usage}: {what}"))
                .join("\n"),
            _ => self.run(&words)?,
        };
        let text = text
            .lines()
            .map(|line| wrapped(&Outside(line).to_string(), "  ", "      ", width) + "\n")
            .collect();
        Ok(CommandOutput {
            text,
            ..CommandOutput::default()
        })
    }

    fn run(&mut self, words: &[&str]) -> Result<String, String> {
        Ok(match *words {
            ["begin", name] => self.begin(name, Mode::Optimistic)?,
            ["begin", name, "snapshot"] => self.begin(name, Mode::Snapshot)?,
            ["get", name, key] => self.get(name, key)?,
            ["put", name, key, word] => {
                self.transaction(name)?.recorded.steps.push(ConsoleMicroOp {
                    is_write: true,
                    key: key.to_owned(),
                    value: Some(value(word)),
                });
                String::new()
            }
            ["commit", name] => self.commit(name, None)?,
            [
                "commit",
                name,
                "crash-after",
                phase @ ("prewrite" | "primary"),
            ] => self.commit(name, Some(phase))?,
            ["write", key, word] => self.single(key, Some(value(word)))?,
            ["read", key] => self.single(key, None)?,
            ["write", name, word, "at", timestamp] => {
                let timestamp = number(timestamp, MAX_TIME)?;
                self.history.unchecked.insert(name.to_owned());
                match self.call(ClientRequest::PutAt {
                    key: key(name),
                    value: MvccValue::Present(value(word)),
                    timestamp,
                })? {
                    Some(Response::Version(version)) => {
                        format!("written as version {}", version.number)
                    }
                    other => refusal(other),
                }
            }
            ["read", name, "at", timestamp] => match self.call(ClientRequest::GetAt {
                key: key(name),
                timestamp: number(timestamp, MAX_TIME)?,
            })? {
                Some(Response::Version(version)) => describe_version(name, &version),
                other => refusal(other),
            },
            ["gc"] => self.collect(u64::MAX)?,
            ["gc", safe_point] => self.collect(number(safe_point, MAX_TIME)?)?,
            ["split", key] => self.split(key)?,
            ["regions"] => self.regions()?,
            ["load", count, ref keys @ ..] if !keys.is_empty() => {
                let count = number(count, MAX_COUNT)?;
                let first = self.history.transactions.len() + self.backlog.len() + 1;
                let writes = keys
                    .iter()
                    .cycle()
                    .zip(first..)
                    .take(usize::try_from(count).unwrap_or(0));
                let writes: Vec<_> = writes
                    .map(|(key, number)| ConsoleMicroOp {
                        is_write: true,
                        key: (*key).to_owned(),
                        value: Some(format!("w{number}").into()),
                    })
                    .collect();
                self.backlog.splice(0..0, writes.into_iter().rev());
                String::new()
            }
            ["step", span] => self.step(number(span, MAX_TIME)?),
            ["via", node] => {
                self.via = self.node(node)?;
                String::new()
            }
            ["kill", node] => {
                self.cluster.kill(self.node(node)?);
                format!("{node} is down")
            }
            ["restart", node] => {
                self.cluster.restart(self.node(node)?);
                format!("{node} is up")
            }
            ["contend", clients, count] => self.contend(
                number(clients, MAX_COUNT)?.max(1),
                number(count, MAX_COUNT)?,
            )?,
            _ => {
                let usage = COMMANDS
                    .iter()
                    .find(|(usage, _)| usage.split(' ').next() == words.first().copied());
                return Err(usage.map_or_else(
                    || format!("there is no command {}; help lists them", words[0]),
                    |(usage, _)| format!("write it as: {usage}"),
                ));
            }
        })
    }

    fn node(&self, name: &str) -> Result<u32, String> {
        let size = self.cluster.size();
        (0..size)
            .find(|node| node_name(*node) == name)
            .ok_or_else(|| format!("there is no node {name}; the nodes are n1 to n{size}"))
    }

    fn transaction(&mut self, name: &str) -> Result<&mut Open, String> {
        self.open
            .get_mut(name)
            .ok_or_else(|| format!("no transaction {name} is open; first: begin {name}"))
    }

    /// The node that gets the next request.
    fn coordinator(&self) -> Result<u32, String> {
        let up = || self.cluster.up().map(|(node, _)| node);
        up().find(|node| *node == self.via)
            .or_else(|| up().next())
            .ok_or_else(|| "all nodes are down; restart one".to_owned())
    }

    const fn event(&mut self) -> u64 {
        self.events += 1;
        self.events
    }

    fn record(&mut self, client: &str, steps: Vec<ConsoleMicroOp>) -> ConsoleTransaction {
        ConsoleTransaction {
            client: client.to_owned(),
            steps,
            began: self.event(),
            ended: 0,
            status: Status::Info,
        }
    }

    fn finish(&mut self, recorded: ConsoleTransaction, status: Status) {
        let ended = self.event();
        self.history.transactions.push(ConsoleTransaction {
            ended,
            status,
            ..recorded
        });
    }

    /// Lets a millisecond pass, and sends the next background write. They go to all nodes in turn.
    fn tick(&mut self) {
        if let Some(write) = self.backlog.pop() {
            let node = u32::try_from(self.backlog.len()).unwrap_or(0) % self.cluster.size();
            let id = self.cluster.send(
                node,
                ClientRequest::InRegion {
                    key: key(&write.key),
                    value: write.value.clone(),
                    numbered: None,
                },
            );
            self.in_flight.push((id, self.history.transactions.len()));
            let recorded = self.record("load", vec![write]);
            self.history.transactions.push(recorded);
        }
        self.cluster.run_for(Nanos::from_millis(1));
    }

    /// Sends a request, and waits for its response while the background writes go on.
    fn call(&mut self, request: ClientRequest) -> Result<Option<Response>, String> {
        let id = self.cluster.send(self.coordinator()?, request);
        while !self.backlog.is_empty() && !self.cluster.has_response(id) {
            self.tick();
        }
        self.cluster.run_until(|cluster| cluster.has_response(id));
        Ok(self.cluster.take_response(id))
    }

    /// How often the nodes that are up have counted something.
    fn count(&self, wanted: &str) -> u64 {
        let counts = self.cluster.up().flat_map(|(_, node)| node.situations());
        counts
            .filter(|(name, _)| *name == wanted)
            .map(|(_, count)| count)
            .sum()
    }

    fn step(&mut self, span: u64) -> String {
        (0..span).for_each(|_| self.tick());
        let (mut acknowledged, mut failed) = (0, 0);
        for (id, at) in std::mem::take(&mut self.in_flight) {
            let Some(response) = self.cluster.take_response(id) else {
                self.in_flight.push((id, at));
                continue;
            };
            let (ended, status) = (self.event(), status(Some(&response)));
            *(if status == Status::Ok {
                &mut acknowledged
            } else {
                &mut failed
            }) += 1;
            (
                self.history.transactions[at].ended,
                self.history.transactions[at].status,
            ) = (ended, status);
        }
        if acknowledged + failed == 0 {
            return String::new();
        }
        let stale = self.count("requests with a stale epoch");
        format!(
            "{acknowledged} writes were acknowledged and {failed} failed; so far {stale} requests had a stale epoch and were retried"
        )
    }

    fn begin(&mut self, name: &str, mode: Mode) -> Result<String, String> {
        if self.open.contains_key(name) {
            return Err(format!(
                "the transaction {name} is open; commit it, or use another name"
            ));
        }
        let recorded = self.record(name, Vec::new());
        Ok(match self.call(ClientRequest::Begin(mode))? {
            Some(Response::Begun(start)) => {
                self.open.insert(
                    name.to_owned(),
                    Open {
                        start,
                        recorded,
                        reads: Vec::new(),
                    },
                );
                format!("{name} began at timestamp {start}")
            }
            other => refusal(other),
        })
    }

    fn get(&mut self, name: &str, word: &str) -> Result<String, String> {
        let open = self.transaction(name)?;
        if let Some(own) = open
            .recorded
            .steps
            .iter()
            .rfind(|step| step.is_write && step.key == word)
        {
            return Ok(format!(
                "{word} = {} (its own write)",
                own.value.clone().unwrap_or_default()
            ));
        }
        let request = ClientRequest::Read {
            transaction: open.start,
            key: key(word),
        };
        let version = match self.call(request)? {
            Some(Response::Version(version)) => version,
            other => return Ok(refusal(other)),
        };
        let open = self.transaction(name)?;
        open.reads.push((key(word), version.number));
        open.recorded.steps.push(ConsoleMicroOp {
            is_write: false,
            key: word.to_owned(),
            value: version.value.json().cloned(),
        });
        Ok(describe_version(word, &version))
    }

    fn commit(&mut self, name: &str, crash_after: Option<&str>) -> Result<String, String> {
        let node = self.coordinator()?;
        let open = self.transaction(name)?;
        let transaction = open.start;
        let reads = open.reads.clone();
        let recorded = open.recorded.clone();
        self.open.remove(name);
        let writes = recorded.steps.iter().filter(|step| step.is_write);
        let writes: Vec<_> = writes
            .map(|step| {
                (
                    key(&step.key),
                    step.value
                        .clone()
                        .map_or(MvccValue::Absent, MvccValue::Present),
                )
            })
            .collect();
        let locks = |cluster: &RegionCluster| -> usize {
            let led = cluster.up().flat_map(|(at, node)| {
                node.replicas()
                    .filter(move |region| region.leader == Some(at))
            });
            led.map(|region| region.locks).sum()
        };
        let written: BTreeSet<_> = writes.iter().map(|(key, _)| key).gather();
        let all_locked = locks(&self.cluster) + written.len();
        let id = self.cluster.send(
            node,
            ClientRequest::Commit {
                transaction,
                reads,
                writes,
            },
        );
        self.cluster.run_until(|cluster| {
            cluster.has_response(id)
                || crash_after == Some("prewrite") && locks(cluster) >= all_locked
        });
        let response = self.cluster.take_response(id);
        self.finish(recorded, status(response.as_ref()));
        let text = match response {
            Some(Response::Decided(Decision::Committed { timestamp, .. })) => {
                format!("{name} committed at timestamp {timestamp}")
            }
            Some(Response::Decided(Decision::Aborted {
                conflict: Some(key),
            })) => format!("{name} aborted: {} has changed", key.as_str()),
            Some(Response::Decided(_)) => format!("{name} aborted: it waited too long"),
            other => refusal(other),
        };
        if crash_after.is_none() {
            return Ok(text);
        }
        self.cluster.kill(node);
        Ok(format!(
            "{text}; the coordinator {} is down",
            node_name(node)
        ))
    }

    /// A write, or a read if there is no value, outside a transaction.
    fn single(&mut self, word: &str, written: Option<Json>) -> Result<String, String> {
        let resolved = |console: &Self| {
            ["committed", "rolled back"].map(|how| {
                (
                    how,
                    console.count(&format!("locks {how} by another request")),
                )
            })
        };
        let mut recorded = self.record("client", Vec::new());
        let before = resolved(self);
        let response = self.call(ClientRequest::InRegion {
            key: key(word),
            value: written.clone(),
            numbered: None,
        })?;
        let status = status(response.as_ref());
        let is_write = written.is_some();
        let (value, mut text) = match response {
            Some(Response::InRegion(region, _)) if is_write => {
                (written, format!("written in region {}", region.id))
            }
            Some(Response::InRegion(_, Some(value))) => {
                (Some(value.clone()), format!("{word} = {value}"))
            }
            Some(Response::InRegion(_, None)) => (None, format!("{word} has no value")),
            other => (written, refusal(other)),
        };
        if let Some(((how, _), _)) = resolved(self)
            .into_iter()
            .zip(before)
            .find(|(after, before)| after > before)
        {
            text = format!(
                "{text}; the request found a lock, asked its primary key, and {}",
                if how == "committed" {
                    "committed it"
                } else {
                    "rolled it back"
                }
            );
        }
        recorded.steps.push(ConsoleMicroOp {
            is_write,
            key: word.to_owned(),
            value,
        });
        self.finish(recorded, status);
        Ok(text)
    }

    fn collect(&mut self, safe_point: u64) -> Result<String, String> {
        Ok(match self.call(ClientRequest::Collect { safe_point })? {
            Some(Response::Collected(safe_point)) => format!("the safe point is {safe_point}"),
            other => refusal(other),
        })
    }

    fn split(&mut self, word: &str) -> Result<String, String> {
        let region = match self.call(ClientRequest::InRegion {
            key: key(word),
            value: None,
            numbered: None,
        })? {
            Some(Response::InRegion(region, _)) => region.id,
            other => return Ok(refusal(other)),
        };
        Ok(
            match self.call(ClientRequest::Split {
                region,
                key: key(word),
            })? {
                Some(Response::Split(halves)) => format!("{} and {}", halves[0], halves[1]),
                other => refusal(other),
            },
        )
    }

    fn regions(&mut self) -> Result<String, String> {
        let regions = match self.call(ClientRequest::Regions)? {
            Some(Response::Regions(regions)) => regions,
            other => return Ok(refusal(other)),
        };
        let lines = regions.iter().map(|region| {
            let leader = node_name(region.leader.unwrap_or_default());
            format!(
                "{}: epoch {}, leader {leader}, locked keys: {}\n",
                region.descriptor, region.descriptor.epoch, region.locks
            )
        });
        Ok(lines.collect::<Vec<_>>().concat())
    }

    fn contend(&mut self, clients: u64, increments: u64) -> Result<String, String> {
        const KEY: &str = "counter";
        self.history.unchecked.insert(KEY.to_owned());
        let mut lines = vec!["strategy       commits   aborts  commits/s  key grew by".to_owned()];
        for (name, strategy) in Strategy::NAMED {
            let began = self.cluster.now();
            lines.push(
                match self.call(ClientRequest::Contend {
                    strategy,
                    key: key(KEY),
                    clients,
                    increments,
                })? {
                    Some(Response::Contended(counts)) => {
                        let rate = (counts.commits * 1_000_000_000)
                            .checked_div(self.cluster.now().since(began).0);
                        let rate = rate.map_or_else(|| "-".to_owned(), |rate| rate.to_string());
                        format!(
                            "{name:13} {:8} {:8} {rate:>10} {:12}",
                            counts.commits, counts.aborts, counts.increase
                        )
                    }
                    other => format!("{name:13} {}", refusal(other)),
                },
            );
        }
        Ok(lines.join("\n"))
    }
}
