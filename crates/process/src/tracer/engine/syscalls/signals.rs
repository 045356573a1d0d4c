//! Syscalls that send a signal, or let the kernel wake threads later.

use super::{super::Tracer, Call, Decision, EntryAction};

/// A call that sends a signal, and counts as an output.
pub(super) fn kill(tracer: &mut Tracer, call: &Call) -> Decision {
    if !tracer.run_queue.admit_output() {
        return Ok(EntryAction::Defer);
    }
    send(tracer, call)
}

/// A call that causes a signal.
pub(super) fn send(tracer: &mut Tracer, _: &Call) -> Decision {
    tracer.may_have_exits = true;
    tracer.expect_signal()?;
    Ok(EntryAction::Pass)
}

pub(super) fn signalfd(tracer: &mut Tracer, call: &Call) -> Decision {
    tracer.descriptors.has_signalfd = true;
    // A pending signal may make it readable at once.
    send(tracer, call)
}

/// A call after which a thread may be woken without any call that is traced.
pub(super) fn subscribe(tracer: &mut Tracer, _: &Call) -> Decision {
    tracer.disable_tracking()?;
    Ok(EntryAction::Pass)
}
