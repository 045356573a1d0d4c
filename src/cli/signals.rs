//! Handles Ctrl-C and SIGTERM, and the end of memory.

use std::{
    sync::{Arc, Mutex, PoisonError, atomic::AtomicBool},
    thread,
    time::Duration,
};

use sibcheck_base::{
    interrupt::{EndSignal, Interrupt},
    stopwatch::Stopwatch,
};
use signal_hook::{
    consts::{SIGABRT, SIGINT, SIGTERM},
    flag,
    iterator::Signals,
};

use super::{Exit, Failure, output};

/// A SIGTERM that follows the first signal this soon is a copy of it: `timeout` signals both a process and its group.
const DUPLICATE_WINDOW: Duration = Duration::from_secs(1);

/// The signal handler. The first signal raises the interrupt, so that findings so far are reported. The
/// second ends this process immediately, with a last message.
#[derive(Clone, Debug)]
pub(super) struct Listening {
    /// Raised by the first signal.
    pub(super) interrupt: Interrupt,
    found: Arc<Mutex<Option<String>>>,
}

impl Listening {
    /// Remembers a violation that was found. Should a second signal end the process, it prints this text and
    /// exits with 1.
    pub(super) fn found(&self, what: String) {
        let mut found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        *found = Some(what);
    }
}

/// Lets this process end with the exit code for a failure of the machine when the system refuses it memory. Rust then
/// says so on standard error, and aborts the process, which would otherwise look like a crash.
pub(super) fn end_without_memory() {
    let always = Arc::new(AtomicBool::new(true));
    // Without the handler it would only look like a crash.
    let _ = flag::register_conditional_shutdown(SIGABRT, Exit::Machine.code().into(), always);
}

/// Installs the signal handler.
///
/// # Errors
///
/// When the handler cannot be installed.
pub(super) fn listen() -> Result<Listening, Failure> {
    let refused = |error| Failure::machine(format!("failed to listen for Ctrl-C: {error}"));
    let mut signals = Signals::new([SIGINT, SIGTERM]).map_err(refused)?;
    let listening = Listening {
        interrupt: Interrupt::default(),
        found: Arc::default(),
    };
    let here = listening.clone();
    let listener = move || {
        let mut since_first: Option<Stopwatch> = None;
        for number in signals.forever() {
            let signal = if number == SIGTERM {
                EndSignal::Terminate
            } else {
                EndSignal::Interrupt
            };
            match since_first {
                Some(watch) if number == SIGTERM && watch.elapsed() < DUPLICATE_WINDOW => continue,
                Some(_) => here.end_at_once(signal),
                None => since_first = Some(Stopwatch::start()),
            }
            here.interrupt.raise(signal);
            let name = signal.name();
            output::tell(&format!(
                "\n{name}: stopping to report the results so far; repeat to exit immediately"
            ));
        }
    };
    thread::Builder::new()
        .name("signals".to_owned())
        .spawn(listener)
        .map_err(refused)?;
    Ok(listening)
}

impl Listening {
    fn end_at_once(&self, signal: EndSignal) -> ! {
        let found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        let exit = if let Some(found) = &*found {
            output::tell(&format!("\nexited immediately; {found}"));
            Exit::Violation
        } else {
            output::tell("\nexited immediately, without a report");
            Exit::Interrupted(signal)
        };
        std::process::exit(exit.code().into());
    }
}
