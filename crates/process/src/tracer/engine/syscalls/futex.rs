//! The syscalls of futexes.
//!
//! With strict turns, the tracer serves those that are private to a process, and so knows whom each call wakes. Futexes that
//! are shared or inherit priority stay with the kernel, which also gets every call that it will refuse.

use nix::{errno::Errno, libc};
use sibcheck_base::node_clock::ClockKind;

use super::{
    super::{
        Tracer,
        futexes::{Futex, Waiter},
        memory::TimeValue,
        processor::failure,
        thread::{Channel, WaitEnd, Waker},
        timeout::{WaitKind, clock_kind},
    },
    Call, Decision, EntryAction,
    row::{Condition, FUTEX_WAITS},
    waits::{self, Limit, WaitRequest},
};

const ANY_BIT: u32 = u32::MAX;
const TIMES_OUT: WaitKind = WaitKind::Fails(Errno::ETIMEDOUT);

pub(super) fn futex(tracer: &mut Tracer, call: &Call) -> Decision {
    if Condition::Futex(FUTEX_WAITS).holds(&call.syscall) {
        return wait(tracer, call);
    }
    if !tracer.rules.strict_turns {
        return waits::wake(tracer, call);
    }
    let futex = match served(tracer, call, 0) {
        Some(futex) if !has_flag(call, libc::FUTEX_CLOCK_REALTIME) => futex,
        _ => {
            tracer.wakeups.on_output(Channel::Futexes);
            return Ok(EntryAction::Pass);
        }
    };
    let count = call.syscall.int(2);
    let last = call.syscall.int(5);
    let result = match (operation(call), served(tracer, call, 4)) {
        (libc::FUTEX_WAKE, _) => wake(tracer, futex, count, ANY_BIT),
        (libc::FUTEX_WAKE_BITSET, _) => wake(tracer, futex, count, last),
        (libc::FUTEX_REQUEUE, Some(target)) => requeue(tracer, call, futex, target),
        (libc::FUTEX_CMP_REQUEUE, Some(target)) if value(call, futex) == Ok(last) => {
            requeue(tracer, call, futex, target)
        }
        (libc::FUTEX_WAKE_OP, Some(second)) => {
            return Ok(wake_op(tracer, call, futex, second).into());
        }
        _ => Ok(0),
    };
    // The kernel finds no waiter either, or the right error.
    Ok(if result == Ok(0) {
        EntryAction::Pass
    } else {
        result.into()
    })
}

pub(super) fn futex_waitv(tracer: &mut Tracer, call: &Call) -> Decision {
    wait_in_kernel(tracer, call, 3)
}

pub(super) fn futex_wait(tracer: &mut Tracer, call: &Call) -> Decision {
    wait_in_kernel(tracer, call, 4)
}

/// A call that needs the kernel's queues. The waiters of ours wake spuriously, as futexes allow, and wait again there.
pub(super) fn in_kernel(tracer: &mut Tracer, _: &Call) -> Decision {
    tracer.futexes.are_in_kernel = true;
    tracer.wakeups.on_output(Channel::Futexes);
    let waiters = tracer.futexes.all();
    wake_all(tracer, &waiters)?;
    Ok(EntryAction::Pass)
}

/// Such a call whose timeout is at this position, before its clock.
fn wait_in_kernel(tracer: &mut Tracer, call: &Call, position: usize) -> Decision {
    in_kernel(tracer, call)?;
    let arguments = call.syscall.arguments;
    match Limit::at(
        call,
        arguments[position],
        clock_kind(arguments[position + 1]),
    ) {
        Limit::None => Ok(EntryAction::Pass),
        limit => WaitRequest::new(call, position, limit, TIMES_OUT).block(tracer, Waker::Unknown),
    }
}

fn wait(tracer: &mut Tracer, call: &Call) -> Decision {
    let time = call.syscall.arguments[3];
    let is_wall_time = has_flag(call, libc::FUTEX_CLOCK_REALTIME);
    let limit = match operation(call) {
        libc::FUTEX_WAIT => Limit::after(call, TimeValue::timespec(time)),
        other if is_wall_time || other == libc::FUTEX_LOCK_PI => {
            Limit::at(call, time, ClockKind::Wall)
        }
        _ => Limit::at(call, time, ClockKind::Steady),
    };
    let request = WaitRequest::new(call, 3, limit, TIMES_OUT);
    let bitset = match operation(call) {
        libc::FUTEX_WAIT if !is_wall_time => ANY_BIT,
        libc::FUTEX_WAIT_BITSET if call.syscall.int(5) != 0 => call.syscall.int(5),
        _ => return request.block(tracer, Waker::Unknown),
    };
    let Some(futex) = served(tracer, call, 0) else {
        return request.block(tracer, Waker::Io(Channel::Futexes));
    };
    let mut action = request.pause(tracer)?;
    if let EntryAction::Block(_, wait) = &mut action {
        match value(call, futex) {
            Ok(value) if value == call.syscall.int(2) => tracer.futexes.enqueue(
                futex,
                Waiter {
                    tid: call.tid,
                    bitset,
                },
            ),
            Ok(_) => wait.end = Some(WaitEnd::Returns(failure(Errno::EAGAIN))),
            Err(errno) => wait.end = Some(WaitEnd::Returns(failure(errno))),
        }
    }
    Ok(action)
}

/// Wakes up to `count` waiters, but like the kernel at least one. Returns their number.
fn wake(tracer: &mut Tracer, futex: Futex, count: u32, bitset: u32) -> nix::Result<i64> {
    let count = count.cast_signed().max(1).cast_unsigned();
    let waiters = tracer.futexes.first(futex, count as usize, bitset);
    wake_all(tracer, &waiters)
}

fn wake_all(tracer: &mut Tracer, waiters: &[Waiter]) -> nix::Result<i64> {
    let mut woken = 0;
    for waiter in waiters {
        tracer.end_wait(waiter.tid, WaitEnd::Returns(0))?;
        woken += 1;
    }
    Ok(woken)
}

/// Wakes some waiters, and moves some more to another futex. Returns the number of both.
fn requeue(tracer: &mut Tracer, call: &Call, futex: Futex, target: Futex) -> nix::Result<i64> {
    let count = |position| {
        usize::try_from(call.syscall.int(position).cast_signed()).map_err(|_| Errno::EINVAL)
    };
    let to_move = count(3)?;
    let waiters = tracer.futexes.first(futex, count(2)?, ANY_BIT);
    let mut total = wake_all(tracer, &waiters)?;
    for waiter in tracer.futexes.first(futex, to_move, ANY_BIT) {
        tracer.futexes.enqueue(target, waiter);
        total += 1;
    }
    Ok(total)
}

/// Changes the second futex and wakes the first, and the second too if its old value passes a test (`FUTEX_WAKE_OP(2const)`).
fn wake_op(tracer: &mut Tracer, call: &Call, first: Futex, second: Futex) -> nix::Result<i64> {
    // From the top: a flag, 3 bits of operation, 4 of comparison, and 12 for the signed operand of each.
    let code = call.syscall.int(5).cast_signed();
    let operand = code << 8 >> 20;
    let operand = if code < 0 {
        1 << (operand & 31)
    } else {
        operand
    };
    let old = value(call, second)?.cast_signed();
    let new = match code >> 28 & 7 {
        libc::FUTEX_OP_SET => operand,
        libc::FUTEX_OP_ADD => old.wrapping_add(operand),
        libc::FUTEX_OP_OR => old | operand,
        libc::FUTEX_OP_ANDN => old & !operand,
        libc::FUTEX_OP_XOR => old ^ operand,
        _ => return Err(Errno::ENOSYS),
    };
    call.memory.write(second.address, &new.to_le_bytes())?;
    let order = old.cmp(&(code << 20 >> 20));
    let passes = match code >> 24 & 15 {
        libc::FUTEX_OP_CMP_EQ => order.is_eq(),
        libc::FUTEX_OP_CMP_NE => order.is_ne(),
        libc::FUTEX_OP_CMP_LT => order.is_lt(),
        libc::FUTEX_OP_CMP_LE => order.is_le(),
        libc::FUTEX_OP_CMP_GT => order.is_gt(),
        libc::FUTEX_OP_CMP_GE => order.is_ge(),
        _ => return Err(Errno::ENOSYS),
    };
    let mut woken = wake(tracer, first, call.syscall.int(2), ANY_BIT)?;
    if passes {
        woken += wake(tracer, second, call.syscall.int(3), ANY_BIT)?;
    }
    Ok(woken)
}

/// The futex whose address is at this position, if the tracer keeps its queue.
fn served(tracer: &Tracer, call: &Call, position: usize) -> Option<Futex> {
    let address = call.syscall.arguments[position];
    let address_space = tracer.threads.get(&call.tid)?.address_space;
    let has_queues = tracer.rules.strict_turns && !tracer.futexes.are_in_kernel;
    (has_queues && has_flag(call, libc::FUTEX_PRIVATE_FLAG) && address.is_multiple_of(4)).then_some(
        Futex {
            address_space,
            address,
        },
    )
}

fn operation(call: &Call) -> i32 {
    call.syscall.int(1).cast_signed() & libc::FUTEX_CMD_MASK
}

fn has_flag(call: &Call, flag: i32) -> bool {
    call.syscall.int(1).cast_signed() & flag != 0
}

fn value(call: &Call, futex: Futex) -> nix::Result<u32> {
    call.memory.read(futex.address).map(u32::from_le_bytes)
}
