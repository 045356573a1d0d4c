//! Adapters in other processes. `docs/reference/library-protocol.md` has the protocol.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    io::{self, Read, Write},
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::{Child, ChildStderr, ChildStdin, ChildStdout, Command, Stdio},
    sync::mpsc,
    thread,
    time::Duration,
};

use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    io::ioctl_fionbio,
    process::{Pid, Signal, kill_process_group},
};
use serde::Deserialize;
use serde_json::{Map, Value as Json};
use sibcheck_base::{interrupt::Interrupt, outside, stopwatch::Stopwatch};

use crate::{
    contract::Contract,
    program::{Argument, Call, Crash, Execution, LibraryError, Machine, Origin, Target},
};

/// The time for loading an adapter.
const START_TIMEOUT: Duration = Duration::from_mins(1);

/// A process is replaced after this time, since libraries leak memory.
const LIFETIME: Duration = Duration::from_secs(10);

/// How long a process gets to print its traceback.
const GRACE: Duration = Duration::from_millis(300);

/// How often a wait looks for an interrupt.
const POLL_INTERVAL: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 20_000_000,
};

/// The most bytes of a response, and of the end of stderr that is kept.
const MAX_RESPONSE: usize = 64 << 20;
const MAX_STDERR: usize = 4 << 10;

/// The functions that the JavaScript host shares with standalone tests.
pub(crate) const JAVASCRIPT_VALUES: &str = include_str!("hosts/values.mjs");

/// A language for which a host is built in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Language {
    /// Python 3.8 or later.
    Python,
    /// JavaScript, on Node.js 18 or later.
    JavaScript,
}

impl Language {
    /// The language of a file, by its extension.
    pub fn of(path: &Path) -> Option<Self> {
        match path.extension()?.to_str()?.to_lowercase().as_str() {
            "py" => Some(Self::Python),
            "mjs" | "js" | "cjs" => Some(Self::JavaScript),
            _ => None,
        }
    }

    /// The environment variable that selects its interpreter.
    const fn variable(self) -> &'static str {
        match self {
            Self::Python => "SIBCHECK_PYTHON",
            Self::JavaScript => "SIBCHECK_NODE",
        }
    }

    /// The user's interpreter. `ENV/bin/sibcheck` uses the Python of that virtual environment, even if it is not active.
    pub fn interpreter(self) -> OsString {
        let usual = match self {
            Self::Python => "python3",
            Self::JavaScript => "node",
        };
        let of_environment = || {
            // Not the resolved path: pipx links to an environment without the user's packages.
            let started = PathBuf::from(std::env::args_os().next()?);
            let sibling = started.with_file_name(usual);
            (started.with_file_name("../pyvenv.cfg").is_file() && sibling.is_file())
                .then(|| sibling.into())
        };
        std::env::var_os(self.variable())
            .or_else(of_environment)
            .unwrap_or_else(|| usual.into())
    }
}

/// An adapter, and how its host is run.
#[derive(Clone, Debug)]
pub struct Adapter {
    /// A module in one of the [`Language`]s, or an executable that is its own host.
    pub path: PathBuf,
    /// The time after which a single call is a hang.
    pub timeout: Duration,
    /// The host's working directory; empty for that of this process.
    pub folder: PathBuf,
    /// Further variables of the host.
    pub env: BTreeMap<String, String>,
    /// The words that start a command so that it dies with its parent.
    pub guard: Vec<OsString>,
    /// Ends every wait once it is raised.
    pub interrupt: Interrupt,
}

impl Adapter {
    /// The interpreter of its language, which its own variables may select.
    pub fn interpreter(&self, language: Language) -> OsString {
        match self.env.get(language.variable()) {
            Some(path) if path.contains('/') => self.folder.join(path).into(),
            Some(name) => name.into(),
            None => language.interpreter(),
        }
    }
}

/// Why there is no response.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Silence {
    Timeout,
    Exit,
}

/// A running host. Its pipes do not block.
#[derive(Debug)]
struct Process {
    child: Child,
    /// Keeps the thread alive that started the child.
    _parent: mpsc::Receiver<io::Result<Child>>,
    requests: ChildStdin,
    responses: ChildStdout,
    stderr: Option<ChildStderr>,
    stderr_tail: Vec<u8>,
    started: Stopwatch,
    has_thrown: bool,
    interrupt: Interrupt,
}

impl Process {
    fn spawn(adapter: &Adapter) -> io::Result<Self> {
        // Responses move to descriptor 3, out of the way of whatever a library prints.
        let shell = ["/bin/sh", "-c", "exec \"$@\" 3>&1 >/dev/null", "sh"].map(OsString::from);
        let words = [&adapter.guard[..], &shell].concat();
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]);
        if let Some(language) = Language::of(&adapter.path) {
            let interpreter = adapter.interpreter(language);
            command.arg(match Path::new(&interpreter) {
                path if path.iter().count() > 1 => std::path::absolute(path)?,
                name => name.to_owned(),
            });
            match language {
                Language::Python => command
                    .args(["-B", "-c", include_str!("hosts/host.py")])
                    .env(
                        "PYTHONHASHSEED",
                        std::env::var_os("PYTHONHASHSEED").unwrap_or_else(|| "0".into()),
                    ),
                Language::JavaScript => {
                    let source = include_str!("hosts/host.mjs").replace(
                        "import { deepCopy, toJson } from \"./values.mjs\";",
                        JAVASCRIPT_VALUES,
                    );
                    command.args(["--trace-sigint", "--input-type=module", "-e", &source])
                }
            };
        }
        command
            .arg(std::path::absolute(&adapter.path)?)
            .envs(&adapter.env)
            .current_dir(Path::new(".").join(&adapter.folder))
            .process_group(0);
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        // A guarded process dies with the thread that started it, and a worker's thread ends with each batch.
        let (sender, parent) = mpsc::sync_channel(0);
        thread::Builder::new().spawn(move || {
            let _ = sender.send(command.spawn());
            // Nobody receives this, so it blocks until the receiver is dropped.
            let _ = sender.send(Err(io::ErrorKind::Other.into()));
        })?;
        let mut child = parent.recv().map_err(io::Error::other)??;
        let pipes = child
            .stdin
            .take()
            .zip(child.stdout.take())
            .zip(child.stderr.take());
        let ((requests, responses), stderr) = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
        ioctl_fionbio(&requests, true)
            .and(ioctl_fionbio(&responses, true))
            .and(ioctl_fionbio(&stderr, true))?;
        Ok(Self {
            child,
            _parent: parent,
            requests,
            responses,
            stderr: Some(stderr),
            stderr_tail: Vec::new(),
            started: Stopwatch::start(),
            has_thrown: false,
            interrupt: adapter.interrupt.clone(),
        })
    }

    /// Sends a request, which may be empty, and waits for a line.
    fn exchange(
        &mut self,
        mut request: &[u8],
        timeout: Duration,
    ) -> Result<Result<Vec<u8>, Silence>, LibraryError> {
        let (watch, mut response, mut chunk) = (Stopwatch::start(), Vec::new(), [0; 16_000]);
        while !self.interrupt.is_raised() {
            request = &request[self.requests.write(request).unwrap_or(0)..];
            // The pipes are read once more after the deadline, in case this process was the one that was held up.
            let is_late = watch.elapsed() > timeout;
            let mut pipes = vec![PollFd::new(&self.responses, PollFlags::IN)];
            pipes.extend(
                self.stderr
                    .iter()
                    .map(|stderr| PollFd::new(stderr, PollFlags::IN)),
            );
            pipes
                .extend((!request.is_empty()).then(|| PollFd::new(&self.requests, PollFlags::OUT)));
            // An interrupted wait is only a shorter one.
            let _ = poll(&mut pipes, Some(&POLL_INTERVAL));
            let received = self.responses.read(&mut chunk).ok();
            response.extend(&chunk[..received.unwrap_or(0)]);
            self.read_stderr();
            match received {
                Some(0) => return Ok(Err(Silence::Exit)),
                _ if response.ends_with(b"\n") => return Ok(Ok(response)),
                _ if response.len() > MAX_RESPONSE => {
                    return Err(LibraryError::Adapter(format!(
                        "the results of one script exceed {MAX_RESPONSE} bytes; let read return less"
                    )));
                }
                None if is_late => return Ok(Err(Silence::Timeout)),
                _ => {}
            }
        }
        Err(LibraryError::Interrupted)
    }

    fn read_stderr(&mut self) {
        let read = self
            .stderr
            .as_mut()
            .map(|stderr| stderr.take(1 << 16).read_to_end(&mut self.stderr_tail));
        if matches!(read, Some(Ok(0))) {
            self.stderr = None;
        }
        self.stderr_tail
            .drain(..self.stderr_tail.len().saturating_sub(MAX_STDERR));
    }

    fn stderr(&self) -> String {
        String::from_utf8_lossy(&self.stderr_tail).trim().to_owned()
    }

    fn signal(&self, signal: Signal) {
        // It may have exited already.
        let _ = kill_process_group(Pid::from_child(&self.child), signal);
    }

    /// Ends a process that does not respond. Returns how it ended, and its last output.
    fn terminate(mut self, silence: Silence, timeout: Duration) -> Crash {
        let (kind, message) = if silence == Silence::Timeout {
            self.signal(Signal::INT);
            let _ = self.exchange(&[], GRACE);
            ("hang", format!("a call did not return within {timeout:?}"))
        } else {
            self.signal(Signal::KILL);
            (
                "crash",
                self.child.wait().map_or_else(
                    |error| error.to_string(),
                    |status| format!("the process ended with {status}"),
                ),
            )
        };
        Crash {
            call: 0,
            kind,
            message,
            traceback: self.stderr(),
            origin: None,
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if matches!(self.child.try_wait(), Ok(None)) {
            self.signal(Signal::KILL);
            let _ = self.child.wait();
        }
    }
}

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
    origin: Option<Origin>,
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
}

impl Host {
    /// Loads an adapter, and reads its contract.
    ///
    /// # Errors
    ///
    /// When it cannot be loaded, or lacks a function of its model.
    pub fn start(adapter: Adapter) -> Result<Self, LibraryError> {
        let (process, greeting) = Self::launch(&adapter)?;
        let declared: Map<String, Json> = serde_json::from_slice(&greeting)
            .map_err(|error| protocol_error(&error.to_string()))?;
        let read = |declared| {
            serde_json::from_value::<Contract>(Json::Object(declared))
                .map_err(|error| outside::said(&error))
        };
        if !declared.contains_key("model") {
            return Err(LibraryError::Adapter("it has no model; add model = \"clock\", or siblings, counter, set, map, list or opaque".to_owned()));
        }
        for (name, value) in declared.clone() {
            read(Map::from_iter([(name.clone(), value)]))
                .map_err(|why| LibraryError::Adapter(format!("{name}: {why}")))?;
        }
        let variables = declared.keys().cloned().collect();
        let contract = read(declared).and_then(|contract| contract.validate().map(|()| contract));
        Ok(Self {
            adapter,
            contract: contract.map_err(LibraryError::Adapter)?,
            variables,
            process: Some(process),
        })
    }

    /// Loads a sequential model, and returns it with the names of its functions.
    ///
    /// # Errors
    ///
    /// When it cannot be loaded, or is no such model.
    pub fn start_model(adapter: Adapter) -> Result<(Self, Vec<String>), LibraryError> {
        let (process, greeting) = Self::launch(&adapter)?;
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
                variables: Vec::new(),
                process: Some(process),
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
        let arguments = arguments
            .iter()
            .map(|text| Argument::Text((*text).into()))
            .collect();
        match self.request(
            &[Call {
                function,
                target: Target::Report,
                arguments,
                step: 0,
            }],
            self.adapter.timeout,
        )? {
            Ok(Execution {
                mut results,
                crash: None,
            }) => Ok(results.pop().unwrap_or_default()),
            Ok(Execution {
                crash: Some(crash), ..
            })
            | Err(crash) => Err(LibraryError::Adapter(format!(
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
            variables: Vec::new(),
            process: None,
        };
        let mut pool: Vec<_> = (1..size).map(other).collect();
        pool.insert(0, self);
        pool
    }

    fn launch(adapter: &Adapter) -> Result<(Process, Vec<u8>), LibraryError> {
        let mut process = Process::spawn(adapter)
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

    /// Sends one request. After a failure that is not recoverable the process is gone, since a panic may have corrupted it.
    fn request(
        &mut self,
        calls: &[Call<'_>],
        timeout: Duration,
    ) -> Result<Result<Execution, Crash>, LibraryError> {
        let mut process = match self.process.take() {
            Some(process) => process,
            None => Self::launch(&self.adapter)?.0,
        };
        let mut request = serde_json::to_vec(calls).unwrap_or_default();
        request.push(b'\n');
        process.stderr_tail.clear();
        let Response { results, error } = match process.exchange(&request, timeout)? {
            Ok(line) => {
                serde_json::from_slice(&line).map_err(|error| protocol_error(&error.to_string()))?
            }
            Err(silence) => return Ok(Err(process.terminate(silence, timeout))),
        };
        let done = calls
            .iter()
            .take(error.as_ref().map_or(usize::MAX, |error| error.call));
        if results.len() != done.filter(|call| call.target == Target::Report).count() {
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
            return Ok(Ok(Execution {
                results,
                crash: None,
            }));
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
        process.has_thrown = true;
        self.process = recoverable.then_some(process);
        Ok(Ok(Execution {
            results,
            crash: Some(Crash {
                call,
                kind: "exception",
                origin: origin.or_else(|| Some(Origin::of_message(&message, function))),
                message,
                traceback,
            }),
        }))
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
        calls: &[Call<'_>],
        expects_hang: bool,
    ) -> Result<Execution, LibraryError> {
        self.process
            .take_if(|process| process.started.elapsed() > LIFETIME);
        let mut all = Execution::default();
        if !expects_hang {
            match self.request(calls, self.adapter.timeout)? {
                Ok(execution) => return Ok(execution),
                // An exit counts even if it does not repeat.
                Err(crash) => {
                    all.crash = calls
                        .len()
                        .checked_sub(1)
                        .filter(|_| crash.kind != "hang")
                        .map(|call| Crash { call, ..crash });
                }
            }
        }
        // Single calls show which one crashes or hangs, or that they were only slow together.
        let timeout = self.adapter.timeout / if expects_hang { 16 } else { 1 };
        for (at, call) in calls.chunks(1).enumerate() {
            let one = self
                .request(call, timeout)?
                .unwrap_or_else(|crash| Execution {
                    results: Vec::new(),
                    crash: Some(crash),
                });
            all.results.extend(one.results);
            if let Some(crash) = one.crash {
                all.crash = Some(Crash { call: at, ..crash });
                break;
            }
        }
        Ok(all)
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
