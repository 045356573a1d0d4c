//! Handles Ctrl-C, SIGTERM and SIGHUP, and the end of memory.

use std::{
    fs,
    path::Path,
    sync::{Arc, Mutex, PoisonError, atomic::AtomicBool},
    thread,
    time::Duration,
};

use sibcheck_base::{
    interrupt::{self, EndSignal, Interrupt},
    stopwatch::Stopwatch,
};
use signal_hook::{
    consts::{SIGABRT, SIGHUP, SIGINT, SIGTERM},
    flag,
    iterator::Signals,
};

use super::{Exit, Failure, output, unready};

/// A SIGTERM or SIGHUP that follows the first signal this soon is a copy of it: `timeout` signals both a process and its group.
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

/// Whether SIGHUP is known to end this process. Under `nohup` it is ignored, which a handler would undo.
fn obeys_hang_ups() -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let ignored = ignored.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok());
    ignored.is_some_and(|mask| mask & 1 << (SIGHUP - 1) == 0)
}

/// Calls a function on another thread for each signal that asks this process to end.
fn on_signals(mut handle: impl FnMut(EndSignal) + Send + 'static) -> Result<(), Failure> {
    let refused = |error| Failure::machine(format!("failed to listen for Ctrl-C: {error}"));
    let numbers = [SIGINT, SIGTERM].into_iter();
    let numbers = numbers.chain(obeys_hang_ups().then_some(SIGHUP));
    let mut signals = Signals::new(numbers).map_err(refused)?;
    let listener = move || {
        while let Some(number) = signals.forever().next() {
            thread::sleep(COPY_DELAY);
            signals.pending().for_each(drop);
            if let Some(signal) = u8::try_from(number).ok().and_then(EndSignal::of_number) {
                handle(signal);
            }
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
    on_signals(move |signal| {
        match since_first {
            Some(watch) if signal != EndSignal::Interrupt && watch.elapsed() < DUPLICATE_WINDOW => {
                return;
            }
            Some(_) => here.exit_immediately(signal),
            None => since_first = Some(Stopwatch::start()),
        }
        // This comes first, since interrupted runs remove their folders.
        if let Some(line) = unready::save_logs(&results) {
            output::note(&format!("\n{line}"));
        }
        here.interrupt.raise(signal);
        interrupt::begin_ending();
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
