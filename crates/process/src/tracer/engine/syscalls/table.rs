//! Every syscall that the tracer handles, with its numbers on x86-64 and on 64-bit ARM. The seccomp filters are built from these rows.

use std::sync::LazyLock;

use nix::libc;

use super::{
    super::{
        processor::{NUMBER_COLUMN, Syscall},
        rules::Rules,
    },
    aio, clock, files,
    filter::Filter,
    futex, io, machine, mappings, random,
    row::{
        Condition::{
            Always, Equals, Flag, Futex, Millis, NonNull, NotStdio, Stdio, TimedFutexWait,
        },
        FUTEX_WAITS, FUTEX_WAKES, Scope, Sleep, SyscallRow,
    },
    signals, socket_options, sockets, status, timers, waits,
};

/// Builds rows from lines of the form `name number number handler, [Scope: Condition, …], Sleep;`. The last column is
/// optional, and `_` stands for a call that a processor lacks.
macro_rules! rows {
    (@sleep) => { Sleep::Unknown };
    (@sleep $sleep:ident) => { Sleep::$sleep };
    (@number _) => { None };
    (@number $number:literal) => { Some($number) };
    ($($name:ident $first:tt $second:tt $handler:path, [$($scope:ident: $condition:expr),+] $(, $sleep:ident)?;)*) => {
        &[$(SyscallRow {
            name: stringify!($name),
            number: [rows!(@number $first), rows!(@number $second)][NUMBER_COLUMN],
            handler: $handler,
            stops: &[$((Scope::$scope, $condition)),+],
            sleep: rows!(@sleep $($sleep)?),
        }),*]
    };
}

const SIGSEGV: u32 = libc::SIGSEGV.cast_unsigned();
const SET_DUMPABLE: u32 = libc::PR_SET_DUMPABLE.cast_unsigned();
const F_SETFL: u32 = libc::F_SETFL.cast_unsigned();
const MAP_SHARED: u32 = libc::MAP_SHARED.cast_unsigned();
const SO_RCVTIMEO: u32 = libc::SO_RCVTIMEO.cast_unsigned();
const SO_SNDTIMEO: u32 = libc::SO_SNDTIMEO.cast_unsigned();
const ITIMER_REAL: u32 = libc::ITIMER_REAL.cast_unsigned();

/// Frequent calls come first, as the filter checks them one by one.
static TABLE: &[SyscallRow] = rows! {
    futex             202  98 futex::futex,           [All: TimedFutexWait, WakerFirst: Futex(FUTEX_WAITS),
                                                       WokenFirst: Futex(FUTEX_WAKES), Watch: Always], Event;
    read                0  63 io::read,               [StrictTurns: Always, RandomDevice: Always, Sockets: NotStdio,
                                                       RecordsReads: NotStdio], Read;
    write               1  64 io::write,              [All: NotStdio, Preemption: Always, Watch: Always, Redirected: Stdio(0)];

    // Waits.
    epoll_wait        232   _ waits::epoll_wait,      [All: Millis(3), StrictTurns: Always, NeverRestarts: Always], Event;
    epoll_pwait       281  22 waits::epoll_wait,      [All: Millis(3), StrictTurns: Always, NeverRestarts: Always], Event;
    epoll_pwait2      441 441 waits::epoll_pwait2,    [All: NonNull(3), StrictTurns: Always, NeverRestarts: Always], Event;
    poll                7   _ waits::poll,            [All: Millis(2), StrictTurns: Always], Event;
    ppoll             271  73 waits::ppoll,           [All: NonNull(2), StrictTurns: Always], Event;
    select             23   _ waits::select,          [All: NonNull(4), StrictTurns: Always], Event;
    pselect6          270  72 waits::pselect,         [All: NonNull(4), StrictTurns: Always], Event;
    nanosleep          35 101 waits::nanosleep,       [All: Always];
    clock_nanosleep   230 115 waits::clock_nanosleep, [All: Always];
    sched_yield        24 124 waits::sched_yield,     [All: Always];
    futex_waitv       449 449 futex::futex_waitv,     [All: NonNull(3), Watch: Always];
    futex_wait        455 455 futex::futex_wait,      [All: NonNull(4), Watch: Always];
    futex_wake        454 454 futex::in_kernel,       [Watch: Always];
    futex_requeue     456 456 futex::in_kernel,       [Watch: Always];
    rt_sigtimedwait   128 137 waits::sigtimedwait,    [All: NonNull(2), StrictTurns: Always, NeverRestarts: Always];
    rt_sigsuspend     130 133 waits::for_signal,      [StrictTurns: Always];
    pause              34   _ waits::for_signal,      [StrictTurns: Always], External;
    wait4              61 260 waits::for_signal,      [StrictTurns: Always], Event;
    waitid            247  95 waits::for_signal,      [StrictTurns: Always], Event;
    semop              65 193 waits::for_lock,        [StrictTurns: Always];
    flock              73  32 waits::for_lock,        [StrictTurns: Always];
    mq_timedsend      242 182 waits::in_real_time,    [All: NonNull(4)];
    mq_timedreceive   243 183 waits::in_real_time,    [All: NonNull(4)];
    semtimedop        220 192 waits::in_real_time,    [All: NonNull(3)];

    // Clocks.
    clock_gettime     228 113 clock::clock_gettime,   [All: Always];
    gettimeofday       96 169 clock::gettimeofday,    [All: Always];
    time              201   _ clock::time,            [All: Always];
    times             100 153 clock::times,           [All: Always];
    sysinfo            99 179 clock::sysinfo,         [All: Always];

    // Sockets.
    recvfrom           45 207 sockets::recvfrom,      [StrictTurns: Always, Sockets: Always], External;
    recvmsg            47 212 sockets::recvmsg,       [StrictTurns: Always, Sockets: Always], External;
    recvmmsg          299 243 sockets::recvmmsg,      [All: NonNull(4), StrictTurns: Always, Sockets: Always], External;
    accept             43 202 sockets::accept,        [StrictTurns: Always, Sockets: Always], External;
    accept4           288 242 sockets::accept,        [StrictTurns: Always, Sockets: Always], External;
    sendto             44 206 sockets::sendto,        [StrictTurns: Always, WokenFirst: Always, Sockets: Always];
    sendmsg            46 211 sockets::send,          [StrictTurns: Always, Sockets: Always];
    sendmmsg          307 269 sockets::send,          [StrictTurns: Always, Sockets: Always];
    connect            42 203 sockets::connect,       [StrictTurns: Always, Sockets: Always];
    shutdown           48 210 sockets::notify,        [StrictTurns: Always];
    epoll_ctl         233  21 sockets::notify,        [StrictTurns: Always];
    socket             41 198 socket_options::socket, [All: Always];
    socketpair         53 199 socket_options::socket, [All: Always];
    listen             50 201 socket_options::listen, [All: Always];
    setsockopt         54 208 socket_options::set,    [All: Always];
    getsockopt         55 209 socket_options::get,    [All: Equals(2, SO_RCVTIMEO), All: Equals(2, SO_SNDTIMEO)];

    // Signals, and other events that the kernel sends.
    kill               62 129 signals::kill,          [StrictTurns: Always, Signals: Always];
    tgkill            234 131 signals::kill,          [StrictTurns: Always, Signals: Always];
    tkill             200 130 signals::send,          [Signals: Always];
    rt_sigqueueinfo   129 138 signals::send,          [Signals: Always];
    rt_tgsigqueueinfo 297 240 signals::send,          [Signals: Always];
    pidfd_send_signal 424 424 signals::send,          [Signals: Always];
    exit_group        231  94 signals::send,          [Signals: Always];
    signalfd          282   _ signals::signalfd,      [Watch: Always];
    signalfd4         289  74 signals::signalfd,      [Watch: Always];
    inotify_add_watch 254  27 signals::subscribe,     [Watch: Always];
    io_setup          206   0 signals::subscribe,     [Watch: Always];
    mq_open           240 180 signals::subscribe,     [Watch: Always];

    // Descriptors of any kind.
    open                2   _ io::open,               [All: Always];
    openat            257  56 io::openat,             [All: Always];
    close               3  57 io::close,              [StrictTurns: Always, Redirects: Stdio(0)];
    readv              19  65 io::readv,              [StrictTurns: Always, RandomDevice: Always, Sockets: NotStdio,
                                                       RecordsReads: NotStdio], Read;
    writev             20  66 io::writev,             [All: NotStdio, Preemption: Always, StrictTurns: Always, Redirected: Stdio(0)];
    pwrite64           18  68 io::pwrite,             [All: NotStdio, Preemption: Always, Redirects: Stdio(0)];
    pwritev           296  70 io::pwrite,             [All: NotStdio, Preemption: Always, Redirects: Stdio(0)];
    pwritev2          328 287 io::pwritev2,           [All: NotStdio, Preemption: Always, Watch: Always, Redirects: Stdio(0)];
    sendfile           40  71 io::sendfile,           [All: Always];
    splice            275  76 io::splice,             [All: Always];
    dup2               33   _ io::dup2,               [RandomDevice: Always, Watch: Always, Redirects: Stdio(1)];
    dup3              292  24 io::dup2,               [RandomDevice: Always, Watch: Always, Redirects: Stdio(1)];
    fcntl              72  25 io::fcntl,              [RandomDevice: Always, Watch: Equals(1, F_SETFL)];
    tee               276  77 io::transfer,           [Watch: Always];
    vmsplice          278  75 io::transfer,           [Watch: Always];
    close_range       436 436 io::close_range,        [Watch: Always, Redirects: Stdio(0)];
    unshare           272  97 io::unshare,            [Watch: Always];
    ioctl              16  29 io::ioctl,              [Watch: Equals(1, io::FIONBIO), Watch: Equals(1, io::FIOASYNC)];

    // Files. Calls that only wait for a disk always stop, so that they can be skipped.
    fsync              74  82 files::fsync,           [All: Always];
    fdatasync          75  83 files::fsync,           [All: Always];
    sync              162  81 files::sync,            [All: Always];
    syncfs            306 267 files::syncfs,          [All: Always];
    msync              26 227 files::msync,           [FileOperations: Always, SlowDisk: Always];
    mmap                9 222 mappings::mmap,         [Durability: Flag(3, MAP_SHARED)];
    ftruncate          77  46 files::change,          [All: Always];
    rename             82   _ files::change,          [All: Always];
    renameat          264  38 files::change,          [All: Always];
    renameat2         316 276 files::change,          [All: Always];
    link               86   _ files::change,          [All: Always];
    unlink             87   _ files::change,          [All: Always];
    unlinkat          263  35 files::change,          [All: Always];
    fallocate         285  47 files::change,          [All: Always];
    copy_file_range   326 285 files::change,          [All: Always];
    truncate           76  45 files::change,          [All: Always];
    creat              85   _ files::change,          [All: Always];
    linkat            265  37 files::change,          [All: Always];
    symlink            88   _ files::change,          [All: Always];
    symlinkat         266  36 files::change,          [All: Always];
    mkdir              83   _ files::change,          [All: Always];
    mkdirat           258  34 files::change,          [All: Always];
    rmdir              84   _ files::change,          [All: Always];
    utime             132   _ files::change,          [All: Always];
    utimes            235   _ files::change,          [All: Always];
    futimesat         261   _ files::change,          [All: Always];
    utimensat         280  88 files::change,          [All: Always];
    stat                4   _ status::stat,           [FileStatus: Always];
    lstat               6   _ status::stat,           [FileStatus: Always];
    fstat               5  80 status::fstat,          [FileStatus: Always];
    newfstatat        262  79 status::fstatat,        [FileStatus: Always];
    statx             332 291 status::statx,          [FileStatus: Always];

    // Asynchronous I/O.
    io_submit         209   2 aio::submit,            [All: Always];
    io_getevents      208   4 aio::get_events,        [All: Always, NeverRestarts: Always];
    io_pgetevents     333 292 aio::get_events,        [All: Always];

    // Randomness.
    getrandom         318 278 random::getrandom,      [All: Always];
    pread64            17  67 random::read,           [RandomDevice: Always, RecordsReads: NotStdio];
    preadv            295  69 random::readv,          [RandomDevice: Always, RecordsReads: NotStdio];
    preadv2           327 286 random::readv,          [RandomDevice: Always, RecordsReads: NotStdio];
    dup                32  23 random::dup,            [RandomDevice: Always];

    // Timers. The other interval timers measure CPU time.
    timerfd_create    283  85 timers::timerfd_create,  [All: Always];
    timerfd_settime   286  86 timers::timerfd_settime, [All: Always];
    timerfd_gettime   287  87 timers::timerfd_gettime, [All: Always];
    setitimer          38 103 timers::setitimer,      [All: Equals(0, ITIMER_REAL)];
    getitimer          36 102 timers::getitimer,      [All: Equals(0, ITIMER_REAL)];
    alarm              37   _ timers::alarm,          [All: Always];
    timer_create      222 107 timers::timer_create,   [All: Always];
    timer_settime     223 110 timers::timer_settime,  [All: Always];
    timer_gettime     224 108 timers::timer_gettime,  [All: Always];
    timer_delete      226 111 timers::timer_delete,   [All: Always];

    // The machine and its processes.
    sched_getaffinity 204 123 machine::get_affinity,  [All: Always];
    sched_setaffinity 203 122 machine::set_affinity,  [All: Always];
    getrusage          98 165 machine::getrusage,     [HiddenUsage: Always];
    rt_sigaction       13 134 machine::sigaction,     [All: Equals(0, SIGSEGV)];
    prctl             157 167 machine::set_dumpable,  [All: Equals(0, SET_DUMPABLE)];
    io_uring_setup    425 425 machine::unavailable,   [All: Always];
    setpgid           109 154 machine::change_group,  [All: Always];
    setsid            112 157 machine::change_group,  [All: Always];
};

/// Returns the row of a syscall.
pub(super) fn find(number: i64) -> Option<&'static SyscallRow> {
    static BY_NUMBER: LazyLock<Vec<Option<&SyscallRow>>> = LazyLock::new(|| {
        let last = TABLE.iter().filter_map(|row| row.number).max().unwrap_or(0);
        (0..=last)
            .map(|number| TABLE.iter().find(|row| row.number == Some(number)))
            .collect()
    });
    *BY_NUMBER.get(usize::try_from(number).ok()?)?
}

/// Whether a signal always ends this syscall with `EINTR`, even if it has no handler.
pub(super) fn never_restarts(number: i64) -> bool {
    find(number).is_some_and(|row| {
        row.stops
            .iter()
            .any(|(scope, _)| *scope == Scope::NeverRestarts)
    })
}

/// The filter of a new program.
pub(in super::super) fn program_filter(rules: &Rules) -> Filter {
    Filter::new(TABLE, |scope, condition| {
        scope.includes(rules).then_some(condition)
    })
}

/// A further filter, which stops a program when it reads or duplicates this descriptor of a random device.
pub(super) fn descriptor_filter(descriptor: u32) -> Filter {
    Filter::new(TABLE, |scope, _| {
        (scope == Scope::RandomDevice).then_some(Equals(0, descriptor))
    })
}

/// A further filter, which stops a program at the calls that may use a socket.
pub(super) fn socket_filter() -> Filter {
    filter_of(Scope::Sockets)
}

/// A further filter, which stops a program at the calls that read the status of a file.
pub(super) fn status_filter() -> Filter {
    filter_of(Scope::FileStatus)
}

/// A further filter, which stops a program at its writes to stdout and stderr.
pub(super) fn redirect_filter() -> Filter {
    filter_of(Scope::Redirected)
}

fn filter_of(added: Scope) -> Filter {
    Filter::new(TABLE, |scope, condition| {
        (scope == added).then_some(condition)
    })
}

/// Whether a thread that is blocked in this syscall is woken only by input, children or other threads.
pub(crate) fn blocks_indefinitely(number: u32, arguments: [u64; 6]) -> bool {
    let syscall = Syscall::new(number.into(), arguments);
    find(syscall.number).is_some_and(|row| {
        // A wait stops all programs exactly if it has a timeout.
        let has_timeout = row
            .stops
            .iter()
            .any(|(scope, condition)| *scope == Scope::All && condition.holds(&syscall));
        matches!(row.sleep, Sleep::Read | Sleep::Event) && !has_timeout
    })
}

/// Whether a thread that is blocked in this syscall waits for the lock of a file.
pub(crate) fn awaits_file_lock(number: u32, [_, command, ..]: [u64; 6]) -> bool {
    let is_lock_command = |known: i32| command == u64::from(known.cast_unsigned());
    match i64::from(number) {
        libc::SYS_flock => true,
        libc::SYS_fcntl => is_lock_command(libc::F_SETLKW) || is_lock_command(libc::F_OFD_SETLKW),
        _ => false,
    }
}

/// Whether a thread that is blocked in this syscall waits for an event, and not for a disk. `reads_pipe` says that its stdin is one.
pub(crate) fn awaits_event(number: u32, [descriptor]: [u64; 1], reads_pipe: bool) -> bool {
    find(number.into()).is_some_and(|row| match row.sleep {
        Sleep::Unknown => false,
        Sleep::Read => reads_pipe && descriptor == 0,
        Sleep::Event | Sleep::External => true,
    })
}

#[cfg(test)]
mod tests {
    use sibcheck_base::{node_clock::NodeClock, random::mixed};

    use super::*;
    use crate::{Role, SpawnOptions, Tracing, tracer::engine::processor::RESTARTS_BEFORE_SIGNALS};

    fn rules(role: Role, seed: u64, storage: bool) -> Rules {
        let tracing = Tracing {
            seed,
            stream: 1,
            clock: NodeClock::default(),
            file_operations: false,
            storage,
        };
        Rules::new(
            tracing,
            &SpawnOptions {
                role,
                ..SpawnOptions::default()
            },
        )
    }

    #[test]
    fn each_call_has_one_row() {
        for row in TABLE {
            if let Some(number) = row.number {
                assert_eq!(find(number.into()).unwrap().name, row.name);
            }
        }
    }

    #[test]
    fn filters_stop_exactly_what_the_rows_say() {
        let values = [
            0,
            1,
            2,
            3,
            4,
            9,
            11,
            128,
            129,
            393,
            0x5421,
            0xffff_ffff,
            1 << 32,
            u64::MAX,
        ];
        let mut random = 0;
        let mut draw = |_| {
            random = mixed(random, 1);
            values[usize::try_from(random).unwrap() % values.len()]
        };
        for role in [Role::Node, Role::PreemptibleNode, Role::Server] {
            for rules in [rules(role, 0, false), rules(role, u64::MAX, true)] {
                let filter = program_filter(&rules);
                for number in (0..500).cycle().take(50_000) {
                    let syscall = Syscall::new::<6>(number, std::array::from_fn(&mut draw));
                    let mut stops = find(number).into_iter().flat_map(|row| row.stops);
                    let expected = stops.any(|(scope, condition)| {
                        scope.includes(&rules) && condition.holds(&syscall)
                    });
                    assert_eq!(filter.stops(syscall), expected, "{syscall:?} {rules:?}");
                }
            }
        }
    }

    #[test]
    fn a_node_stops_at_timeouts_and_changes_of_files_but_not_at_plain_io() {
        let filter = program_filter(&rules(Role::Node, 0, false));
        for (number, arguments, stops) in [
            (libc::SYS_epoll_pwait, [3, 8, 1, 0], true),
            (
                libc::SYS_epoll_pwait,
                [3, 8, 1, 0xffff_ffff],
                RESTARTS_BEFORE_SIGNALS,
            ),
            (libc::SYS_ppoll, [8, 1, 1 << 32, 0], true),
            (libc::SYS_ppoll, [8, 1, 0, 0], false),
            (libc::SYS_futex, [8, 393, 0, 8], true),
            (libc::SYS_futex, [8, 129, 1, 8], false),
            (libc::SYS_fsync, [3; 4], true),
            (libc::SYS_fdatasync, [3; 4], true),
            (libc::SYS_sync, [0; 4], true),
            (libc::SYS_read, [0; 4], false),
            (libc::SYS_write, [1; 4], false),
            (libc::SYS_newfstatat, [3; 4], false),
            (libc::SYS_write, [3; 4], true),
            (libc::SYS_renameat2, [8; 4], true),
        ] {
            assert_eq!(
                filter.stops(Syscall::new(number, arguments)),
                stops,
                "{number} {arguments:?}"
            );
        }
    }

    #[test]
    fn waits_stop_only_if_they_have_a_timeout() {
        let filter = Filter::new(TABLE, |scope, condition| {
            (scope == Scope::All).then_some(condition)
        });
        let call =
            |number, position, value| Syscall::new(number, [7; 6]).with_argument(position, value);
        for (timeout, stops) in [
            (0, true),
            (u64::MAX, false),
            (0xffff_ffff, false),
            (1, true),
        ] {
            assert_eq!(filter.stops(call(libc::SYS_epoll_pwait, 3, timeout)), stops);
            if let Some(poll) = TABLE.iter().find(|row| row.name == "poll").unwrap().number {
                assert_eq!(filter.stops(call(poll.into(), 2, timeout)), stops);
            }
        }
        for (pointer, stops) in [(0, false), (1, true), (1 << 32, true), (u64::MAX, true)] {
            assert_eq!(filter.stops(call(libc::SYS_ppoll, 2, pointer)), stops);
            assert_eq!(filter.stops(call(libc::SYS_pselect6, 4, pointer)), stops);
            for (operation, waits) in [(0, true), (1, false), (9, true), (6, true), (5, false)] {
                for flags in [0, 128, 256, 384] {
                    let futex =
                        call(libc::SYS_futex, 3, pointer).with_argument(1, operation | flags);
                    assert_eq!(filter.stops(futex), stops && waits);
                }
            }
        }
        let stops = |number, argument| filter.stops(Syscall::new(number, [argument; 6]));
        assert!(stops(libc::SYS_clock_gettime, 0) && stops(libc::SYS_getrandom, 0));
        for number in [
            libc::SYS_read,
            libc::SYS_write,
            libc::SYS_close,
            libc::SYS_mmap,
        ] {
            assert!(!stops(number, 1));
        }
        for number in [
            libc::SYS_write,
            libc::SYS_fsync,
            libc::SYS_renameat2,
            libc::SYS_sync,
        ] {
            assert!(stops(number, 3));
        }
    }

    #[test]
    fn the_filter_of_a_descriptor_leaves_others_alone() {
        let stops =
            |number, descriptor| descriptor_filter(5).stops(Syscall::new(number, [descriptor]));
        assert!(stops(libc::SYS_read, 5) && stops(libc::SYS_dup3, 5));
        assert!(!stops(libc::SYS_read, 6) && !stops(libc::SYS_write, 5));
    }
}
