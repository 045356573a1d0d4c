//! Adapters in other processes. `docs/reference/library-protocol.md` has the protocol.
//!
//! If a host exits, or is silent for `--call-timeout`, a new host gets the same calls one at a time to find the failing
//! call. A host that hangs gets SIGINT, and a moment to print its stack. The report shows the end of its stderr.
//!
//! Errors without an `origin` are grouped by the called function and the beginning of the message.
//!
//! The built-in JavaScript, Go and Java hosts set `misuse` for an error whose type is named `Misuse`. The Python host
//! sets it when the called function itself raises `NotImplementedError`.

use std::{sync::Arc, time::Duration};

use serde::Deserialize;
use serde_json::{Map, Value as Json};
use sibcheck_base::outside;

use crate::{
    adapter::{Adapter, Language},
    compiled::{
        AdapterCall, Argument, Crash, ExceptionOrigin, Execution, LibraryError, Machine, ResultUse,
    },
    contract::{Contract, SEED},
    output::{lossless, panic_in},
    process::Process,
    toolchain::{Build, Toolchain},
};

/// The time for loading an adapter.
pub(crate) const START_TIMEOUT: Duration = Duration::from_mins(1);

/// A process is replaced after this time, since libraries leak memory.
const LIFETIME: Duration = Duration::from_secs(10);

#[derive(Deserialize)]
struct Response {
    results: Vec<Json>,
    error: Option<CallError>,
}

#[derive(Deserialize)]
struct CallError {
    call: usize,
    message: String,
    #[serde(default)]
    traceback: String,
    /// Whether the function does not fit the model, so that the library is not at fault.
    #[serde(default)]
    misuse: bool,
    origin: Option<ExceptionOrigin>,
    /// Whether the process is fit for further scripts.
    #[serde(default)]
    recoverable: bool,
}

/// An adapter in a process of its own, which is started when it is needed.
#[derive(Debug)]
pub struct Host {
    adapter: Adapter,
    contract: Contract,
    /// The names of the adapter's variables, which may be misspelt options.
    pub variables: Vec<String>,
    process: Option<Process>,
    /// The seed for the next execution.
    seed: Option<u32>,
    /// The compiled host, which outlives the process.
    build: Option<Arc<Build>>,
}

impl Host {
    /// Loads an adapter, and reads its contract.
    ///
    /// # Errors
    ///
    /// When it cannot be loaded, or lacks a function of its model.
    pub fn start(adapter: Adapter) -> Result<Self, LibraryError> {
        let build = Toolchain::of(&adapter.path)
            .map(|toolchain| toolchain.build(&adapter.path, &adapter.folder, &adapter.env));
        let build = build.transpose()?.map(Arc::new);
        let (process, greeting) = Self::launch(&adapter, build.as_deref())?;
        let mut declared: Map<String, Json> = serde_json::from_slice(&greeting)
            .map_err(|error| protocol_error(&error.to_string()))?;
        let read = |declared| {
            serde_json::from_value::<Contract>(Json::Object(declared))
                .map_err(|error| outside::json_error_message(&error))
        };
        if !declared.contains_key("model") {
            return Err(LibraryError::Adapter("it has no model; add model = \"clock\", or process-clock, siblings, counter, set, map, list, text or opaque".to_owned()));
        }
        let variables = declared.keys().cloned().collect();
        // An older adapter may call its list a text.
        let defines = |name: &str| {
            declared
                .get("functions")
                .and_then(Json::as_array)
                .is_some_and(|all| all.contains(&name.into()))
        };
        if declared["model"] == "text"
            && defines("insert")
            && !(defines("splice") && declared.contains_key("unit"))
        {
            declared["model"] = "list".into();
        }
        for (name, value) in declared.clone() {
            read(Map::from_iter([(name.clone(), value)]))
                .map_err(|why| LibraryError::Adapter(format!("{name}: {why}")))?;
        }
        let has_limit = declared.contains_key("max_counter");
        let mut contract = read(declared).map_err(LibraryError::Adapter)?;
        if !has_limit {
            contract.max_counter = contract.model.default_max_counter();
        }
        contract.validate().map_err(LibraryError::Adapter)?;
        Ok(Self {
            adapter,
            contract,
            variables,
            build,
            process: Some(process),
            seed: None,
        })
    }

    /// Loads a sequential model, and returns it with the names of its functions.
    ///
    /// # Errors
    ///
    /// When it cannot be loaded, or is no such model.
    pub fn start_model(adapter: Adapter) -> Result<(Self, Vec<String>), LibraryError> {
        let (process, greeting) = Self::launch(&adapter, None)?;
        let declared: Json = serde_json::from_slice(&greeting)
            .map_err(|error| protocol_error(&error.to_string()))?;
        let functions = Vec::<String>::deserialize(&declared["functions"]).unwrap_or_default();
        if !["initial", "step"]
            .iter()
            .all(|name| functions.iter().any(|own| own == name))
        {
            return Err(LibraryError::Adapter(
                "a model needs initial, its first state, and step(state, request, response)"
                    .to_owned(),
            ));
        }
        Ok((
            Self {
                adapter,
                contract: Contract::default(),
                build: None,
                variables: Vec::new(),
                process: Some(process),
                seed: None,
            },
            functions,
        ))
    }

    /// Calls a function with strings, and returns its result.
    ///
    /// # Errors
    ///
    /// With the traceback, if it does not return.
    pub fn call(&mut self, function: &str, arguments: &[&str]) -> Result<Json, LibraryError> {
        let arguments: Vec<_> = arguments
            .iter()
            .map(|text| Argument::Text((*text).into()))
            .collect();
        match self.request(
            &[AdapterCall::new(function, ResultUse::Report, &arguments)],
            &[],
            self.adapter.timeout,
        )? {
            Execution {
                mut results,
                crash: None,
            } => Ok(results.pop().unwrap_or_default()),
            Execution {
                crash: Some(crash), ..
            } => Err(LibraryError::Adapter(format!(
                "{function} failed: {}\n{}",
                crash.message, crash.traceback
            ))),
        }
    }

    /// This many hosts for the same adapter, itself first.
    pub fn into_pool(self, size: usize) -> Vec<Self> {
        let other = |_| Self {
            adapter: self.adapter.clone(),
            contract: self.contract.clone(),
            build: self.build.clone(),
            variables: Vec::new(),
            process: None,
            seed: None,
        };
        let mut pool: Vec<_> = (1..size).map(other).collect();
        pool.insert(0, self);
        pool
    }

    fn launch(
        adapter: &Adapter,
        build: Option<&Build>,
    ) -> Result<(Process, Vec<u8>), LibraryError> {
        let command =
            build.map_or_else(|| adapter.host_command(), |build| Ok(build.command.clone()));
        let mut process = command
            .and_then(|command| Process::spawn(adapter, &command))
            .map_err(|error| LibraryError::Machine(format!("failed to start its host: {error}")))?;
        match process.exchange(&[], START_TIMEOUT)? {
            Ok(greeting) => Ok((process, greeting)),
            Err(silence) => {
                let Crash {
                    message, traceback, ..
                } = process.terminate(silence, START_TIMEOUT);
                let hint = Language::of(&adapter.path).map_or_else(String::new, |language| {
                    let remedy = match language {
                        Language::Python => "SIBCHECK_PYTHON selects another, and PYTHONPATH adds folders to import from",
                        Language::JavaScript => "SIBCHECK_NODE selects another",
                    };
                    format!("\nthe interpreter was {}; {remedy}", outside::path(adapter.interpreter(language).as_ref()))
                });
                Err(LibraryError::Adapter(format!(
                    "it could not be loaded: {message}\n{traceback}{hint}"
                )))
            }
        }
    }

    /// Makes calls in as few requests as their dependence on results allows, or `singly`.
    fn run(
        &mut self,
        calls: &[AdapterCall<'_>],
        seed: Option<u32>,
        singly: bool,
        timeout: Duration,
    ) -> Result<Execution, LibraryError> {
        if let Some(seed) = seed
            && self.contract.has(SEED)
        {
            let call = AdapterCall::new(SEED, ResultUse::Discard, &[Argument::value(seed)]);
            self.request(&[call], &[], self.adapter.timeout)?;
        }
        let mut all = Execution::default();
        let mut done = 0;
        while done < calls.len() {
            let is_ready = |call: &&AdapterCall<'_>| {
                !singly && call.needed_results() <= Some(all.results.len())
            };
            let batch = &calls[done..=done + calls[done + 1..].iter().take_while(is_ready).count()];
            let part = self.request(batch, &all.results, timeout)?;
            all.results.extend(part.results);
            if let Some(crash) = part.crash {
                all.crash = Some(Crash {
                    call: done + crash.call,
                    ..crash
                });
                break;
            }
            done += batch.len();
        }
        let made = all.crash.as_ref().map_or(calls.len(), |crash| crash.call);
        self.close(&calls[..made]);
        Ok(all)
    }

    /// Closes the replicas that these calls have made.
    fn close(&mut self, calls: &[AdapterCall<'_>]) {
        if !self.contract.closes_replicas() || self.process.is_none() {
            return;
        }
        let close = |call: &AdapterCall<'_>| match (call.function, call.target) {
            ("new", ResultUse::Store(replica)) => Some(AdapterCall::new(
                "close",
                ResultUse::Discard,
                &[Argument::Variable(replica)],
            )),
            _ => None,
        };
        let calls: Vec<_> = calls.iter().filter_map(close).collect();
        if !matches!(
            self.request(&calls, &[], self.adapter.timeout),
            Ok(Execution { crash: None, .. })
        ) {
            // An older adapter may have this name for something else. If data is left over, that is reported.
            self.contract.functions.retain(|name| name != "close");
        }
    }

    /// Sends one request. After a failure that is not recoverable the process is gone, since a panic may have corrupted it.
    fn request(
        &mut self,
        calls: &[AdapterCall<'_>],
        earlier: &[Json],
        timeout: Duration,
    ) -> Result<Execution, LibraryError> {
        let mut process = match self.process.take() {
            Some(process) => process,
            None => Self::launch(&self.adapter, self.build.as_deref())?.0,
        };
        let calls: Vec<_> = calls.iter().map(|call| call.resolved(earlier)).collect();
        let mut request = serde_json::to_vec(&calls).unwrap_or_default();
        request.push(b'\n');
        process.stderr_tail.clear();
        let Response { results, error } = match process.exchange(&request, timeout)? {
            Ok(line) => serde_json::from_slice(&lossless(&line))
                .map_err(|error| protocol_error(&error.to_string()))?,
            Err(silence) => {
                return Ok(Execution {
                    results: Vec::new(),
                    crash: Some(process.terminate(silence, timeout)),
                });
            }
        };
        let done = calls
            .iter()
            .take(error.as_ref().map_or(usize::MAX, |error| error.call));
        if results.len() != done.filter(|call| call.target == ResultUse::Report).count() {
            return Err(protocol_error(
                "the number of results is not that of the reported calls",
            ));
        }
        let Some(CallError {
            call,
            message,
            traceback,
            misuse,
            origin,
            recoverable,
        }) = error
        else {
            self.process = Some(process);
            return Ok(Execution {
                results,
                crash: None,
            });
        };
        let function = calls
            .get(call)
            .ok_or_else(|| protocol_error("an error names no call"))?
            .function;
        if misuse {
            return Err(LibraryError::Adapter(format!(
                "{function}: {message}\nthe right form: {}",
                self.contract.model.describe(function)
            )));
        }
        let traceback = format!("{}\n{traceback}", process.stderr())
            .trim()
            .to_owned();
        let panic = panic_in(&String::from_utf8_lossy(&process.stderr_tail));
        process.has_thrown = true;
        self.process = recoverable.then_some(process);
        let (message, origin) = panic.unwrap_or_else(|| {
            let origin = origin.unwrap_or_else(|| ExceptionOrigin::of_message(&message, function));
            (message, origin)
        });
        Ok(Execution {
            results,
            crash: Some(Crash {
                call,
                kind: "exception",
                origin: Some(origin),
                message,
                traceback,
            }),
        })
    }
}

fn protocol_error(what: &str) -> LibraryError {
    LibraryError::Adapter(format!(
        "its host broke the protocol: {what}; see docs/reference/library-protocol.md"
    ))
}

impl Machine for Host {
    fn contract(&self) -> &Contract {
        &self.contract
    }

    fn execute(
        &mut self,
        calls: &[AdapterCall<'_>],
        expects_hang: bool,
    ) -> Result<Execution, LibraryError> {
        self.process
            .take_if(|process| process.started.elapsed() > LIFETIME);
        let seed = self.seed.take();
        let mut exit = None;
        if !expects_hang {
            let execution = self.run(calls, seed, false, self.adapter.timeout)?;
            match execution.crash {
                Some(crash) if crash.origin.is_none() => {
                    exit = Some(crash).filter(|crash| crash.kind != "hang");
                }
                _ => return Ok(execution),
            }
        }
        // Single calls show which one crashes or hangs, or that they were only slow together.
        let timeout = self.adapter.timeout / if expects_hang { 16 } else { 1 };
        let mut execution = self.run(calls, seed, true, timeout)?;
        // An exit counts even if it does not repeat.
        execution.crash = execution.crash.or(exit.map(|crash| Crash {
            call: calls.len() - 1,
            ..crash
        }));
        Ok(execution)
    }

    fn seed(&mut self, seed: Option<u32>) {
        self.seed = seed;
    }

    fn restart(&mut self) {
        self.process = None;
    }

    fn has_thrown(&self) -> bool {
        self.process
            .as_ref()
            .is_some_and(|process| process.has_thrown)
    }
}
