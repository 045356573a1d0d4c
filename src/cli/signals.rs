//! Handles Ctrl-C and SIGTERM, and the end of memory.

use std::{
    path::Path,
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

use super::{Exit, Failure, output, unready};

/// A SIGTERM that follows the first signal this soon is a copy of it: `timeout` signals both a process and its group.
const DUPLICATE_WINDOW: Duration = Duration::from_secs(1);

/// The same for any signal. Nobody presses Ctrl-C twice so quickly.
const COPY_DELAY: Duration = Duration::from_millis(10);

/// The signal handler. The first signal raises the interrupt, so that findings so far are reported. The
/// second ends this process immediately, with a last message.
#[derive(Clone, Debug, Default)]
pub(super) struct SignalHandler {
    /// Raised by the first signal.
    pub(super) interrupt: Interrupt,
    found: Arc<Mutex<Option<String>>>,
}

impl SignalHandler {
    /// Remembers a violation that was found. Should a second signal end the process, it prints this text and
    /// exits with 1.
    pub(super) fn remember_violation(&self, what: String) {
        let mut found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        *found = Some(what);
    }
}

/// Lets this process end with the exit code for a failure of the machine when the system refuses it memory. Rust then
/// says so on standard error, and aborts the process, which would otherwise look like a crash.
pub(super) fn exit_on_out_of_memory() {
    let always = Arc::new(AtomicBool::new(true));
    // Without the handler it would only look like a crash.
    let _ = flag::register_conditional_shutdown(SIGABRT, Exit::Machine.code().into(), always);
}

/// Calls a function on another thread for each Ctrl-C and SIGTERM.
fn on_signals(mut handle: impl FnMut(i32) + Send + 'static) -> Result<(), Failure> {
    let refused = |error| Failure::machine(format!("failed to listen for Ctrl-C: {error}"));
    let mut signals = Signals::new([SIGINT, SIGTERM]).map_err(refused)?;
    let listener = move || {
        while let Some(number) = signals.forever().next() {
            thread::sleep(COPY_DELAY);
            signals.pending().for_each(drop);
            handle(number);
        }
    };
    thread::Builder::new()
        .name("signals".to_owned())
        .spawn(listener)
        .map_err(refused)?;
    Ok(())
}

/// Installs the signal handler. It saves the logs of starting nodes in `results`.
///
/// # Errors
///
/// When the handler cannot be installed.
pub(super) fn listen(results: &Path) -> Result<SignalHandler, Failure> {
    let signal_handler = SignalHandler::default();
    let here = signal_handler.clone();
    let results = results.to_owned();
    let mut since_first: Option<Stopwatch> = None;
    on_signals(move |number| {
        let signal = if number == SIGTERM {
            EndSignal::Terminate
        } else {
            EndSignal::Interrupt
        };
        match since_first {
            Some(watch) if number == SIGTERM && watch.elapsed() < DUPLICATE_WINDOW => return,
            Some(_) => here.exit_immediately(signal),
            None => since_first = Some(Stopwatch::start()),
        }
        // This comes first, since interrupted runs remove their folders.
        if let Some(line) = unready::save_logs(&results) {
            output::note(&format!("\n{line}"));
        }
        here.interrupt.raise(signal);
        let name = signal.name();
        output::note(&format!(
            "\n{name}: stopping to report the results so far; repeat to exit immediately"
        ));
    })?;
    Ok(signal_handler)
}

impl SignalHandler {
    fn exit_immediately(&self, signal: EndSignal) -> ! {
        let found = self.found.lock().unwrap_or_else(PoisonError::into_inner);
        let exit = if let Some(found) = &*found {
            output::note(&format!("\nexited immediately; {found}"));
            Exit::Violation
        } else {
            output::note("\nexited immediately, without a report");
            Exit::Interrupted(signal)
        };
        std::process::exit(exit.code().into());
    }
}
