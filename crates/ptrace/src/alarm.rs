//! A timeout for `wait4`, which has none of its own.

use std::{cell::Cell, marker::PhantomData, mem, ptr, sync::LazyLock, time::Duration};

/// Processes ignore this signal by default, and debuggers do not stop at it.
const SIGNAL: libc::c_int = libc::SIGURG;

/// Whether the signal has a handler of ours.
static IS_HANDLED: LazyLock<bool> = LazyLock::new(install_handler);

thread_local! {
    static TIMER: Option<Timer> = Timer::for_this_thread();
    /// The period of the timer; zero while it is disarmed.
    static PERIOD: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// Until it is dropped, blocking syscalls of the thread that has started it fail with `EINTR` once in each period.
#[derive(Debug)]
pub struct Alarm(PhantomData<*const ()>);

impl Alarm {
    /// Starts an alarm with a period of less than a second. `None` if the process has its own use for `SIGURG`, or may
    /// create no timer.
    #[must_use]
    pub fn start(period: Duration) -> Option<Self> {
        set_period(period).then(|| Self(PhantomData))
    }

    /// Calls `action` without interruptions by the calling thread's alarm, if it has one.
    pub fn suspended<T>(action: impl FnOnce() -> T) -> T {
        let period = PERIOD.get();
        set_period(Duration::ZERO);
        let result = action();
        set_period(period);
        result
    }
}

impl Drop for Alarm {
    fn drop(&mut self) {
        set_period(Duration::ZERO);
    }
}

fn set_period(period: Duration) -> bool {
    let set = |timer: &Option<Timer>| timer.as_ref().is_some_and(|timer| timer.set(period));
    let is_set = PERIOD.get() == period || TIMER.try_with(set) == Ok(true);
    if is_set {
        PERIOD.set(period);
    }
    is_set
}

fn install_handler() -> bool {
    extern "C" fn do_nothing(_: libc::c_int) {}
    // SAFETY: zeros are a valid `sigaction`, which outlives both calls. The handler touches nothing.
    unsafe {
        let mut action: libc::sigaction = mem::zeroed();
        if libc::sigaction(SIGNAL, ptr::null(), &raw mut action) != 0
            || action.sa_sigaction != libc::SIG_DFL
        {
            return false;
        }
        action.sa_sigaction = do_nothing as *const () as libc::sighandler_t;
        // Above all, not `SA_RESTART`.
        action.sa_flags = 0;
        libc::sigaction(SIGNAL, &raw const action, ptr::null_mut()) == 0
    }
}

/// A POSIX timer that signals one thread.
struct Timer(libc::timer_t);

impl Timer {
    fn for_this_thread() -> Option<Self> {
        // SAFETY: zeros are a valid `sigset_t` and `sigevent`. All pointers are to locals that outlive the calls.
        unsafe {
            let mut blocked: libc::sigset_t = mem::zeroed();
            libc::pthread_sigmask(libc::SIG_BLOCK, ptr::null(), &raw mut blocked);
            if libc::sigismember(&raw const blocked, SIGNAL) != 0 || !*IS_HANDLED {
                return None;
            }
            let mut event: libc::sigevent = mem::zeroed();
            event.sigev_notify = libc::SIGEV_THREAD_ID;
            event.sigev_signo = SIGNAL;
            event.sigev_notify_thread_id = libc::syscall(libc::SYS_gettid).try_into().ok()?;
            let mut id = ptr::null_mut();
            (libc::timer_create(libc::CLOCK_MONOTONIC, &raw mut event, &raw mut id) == 0)
                .then(|| Self(id))
        }
    }

    /// A period of zero disarms it.
    fn set(&self, period: Duration) -> bool {
        let period = libc::timespec {
            tv_sec: 0,
            tv_nsec: period.subsec_nanos().cast_signed().into(),
        };
        let setting = libc::itimerspec {
            it_interval: period,
            it_value: period,
        };
        // SAFETY: the timer exists until `drop`, and the setting outlives the call.
        unsafe { libc::timer_settime(self.0, 0, &raw const setting, ptr::null_mut()) == 0 }
    }
}

impl Drop for Timer {
    fn drop(&mut self) {
        // SAFETY: the timer exists, and is not used again.
        unsafe { libc::timer_delete(self.0) };
    }
}

#[cfg(test)]
mod tests {
    use std::{
        io::{ErrorKind, Read},
        os::unix::net::UnixStream,
    };

    use super::*;

    #[test]
    fn an_alarm_interrupts_waits_until_it_is_dropped() {
        let (mut silent, _peer) = UnixStream::pair().unwrap();
        let mut wait = |timeout| {
            silent.set_read_timeout(timeout).unwrap();
            silent.read(&mut [0]).unwrap_err().kind()
        };
        let briefly = Some(Duration::from_millis(10));
        let alarm = Alarm::start(Duration::from_millis(1)).unwrap();
        for _ in 0..3 {
            assert_eq!(wait(None), ErrorKind::Interrupted);
            assert_eq!(Alarm::suspended(|| wait(briefly)), ErrorKind::WouldBlock);
        }
        drop(alarm);
        assert_eq!(wait(briefly), ErrorKind::WouldBlock);
    }
}
