//! Tests programs with a virtual clock: their waits take the requested time on their own clock, and almost no
//! real time.
#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::disallowed_methods
)]

mod disk_errors;
mod hostile;
use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use crate::support::{compiled, empty_folder, have};
use rustix::thread::{CpuSet, sched_getaffinity, sched_setaffinity};
use sibcheck_base::interrupt::Interrupt;
use sibcheck_process::{
    ExternalError, Idle, Launch, Leaks, Process, SpawnOptions, StdoutLine, Tracing,
};
use sibcheck_simulator::simulation::NodeClock;

const NANOS_PER_MILLI: u64 = 1_000_000;

/// A wait ends this long after its deadline.
const SLACK: Duration = Duration::from_micros(1);

/// A read of the wall clock takes this long.
const TICK: Duration = Duration::from_micros(1);

/// A traced program, and the folder of its test.
struct TracedProgram {
    process: Process,
    out: Vec<StdoutLine>,
    folder: PathBuf,
}

/// The results of a program that ran to its end.
struct FinishedProgram {
    lines: Vec<String>,
    /// How long it ran on its own clock.
    lasted: Duration,
    leaks: Leaks,
}

impl TracedProgram {
    #[track_caller]
    fn start(name: &str, argv: &[&str], seed: u64) -> Self {
        let folder = empty_folder(&format!("virtual-time-{name}"));
        let launch = Launch {
            argv: argv.iter().map(|word| (*word).to_owned()).collect(),
            folder: folder.join("data"),
            variables: &[],
            stderr_file: folder.join("stderr"),
            name: name.to_owned(),
            guard: None,
            confinement: None,
            interrupt: Interrupt::default(),
            tracing: Some(Tracing {
                seed,
                stream: 1,
                clock: NodeClock::default(),
                file_operations: true,
                storage: true,
            }),
        };
        let mut process = Process::spawn(&launch, &SpawnOptions::default()).expect("start");
        process.set_idle_timeout(Duration::from_secs(20));
        Self {
            process,
            out: Vec::new(),
            folder,
        }
    }

    fn python(name: &str, program: &str) -> Option<Self> {
        have("python3").then(|| Self::start(name, &["python3", "-c", program], 1))
    }

    #[track_caller]
    fn settle(&mut self) {
        let idle = self.process.settle(&mut self.out).expect("settle");
        assert_eq!(idle, Idle::Reached);
    }

    /// Sets how much too fast the program's clock is, in parts per million.
    fn set_drift_ppm(&mut self, ppm: i32) {
        let mut clock = NodeClock::default();
        clock.set_drift(0, ppm);
        self.process.set_clock(clock);
    }

    fn take_lines(&mut self) -> Vec<String> {
        let lines = self.out.drain(..);
        lines
            .map(|line| String::from_utf8_lossy(&line.bytes).into_owned())
            .collect()
    }

    /// Advances the time to the first timer that is due, and fires it.
    #[track_caller]
    fn fire_next_timer(&mut self) -> Result<(), ExternalError> {
        let due = self.process.due();
        let Some(due) = due else {
            panic!("it waits for nothing: {:?}", self.take_lines());
        };
        self.process.pass_to(due);
        self.process.fire()
    }

    /// Runs the program to its end, and advances the time whenever it is idle.
    #[track_caller]
    fn run_to_exit(mut self) -> FinishedProgram {
        let ended = loop {
            match self.process.settle(&mut self.out) {
                Ok(Idle::Reached) => {}
                Ok(other) => panic!("{other:?} after {:?}", self.take_lines()),
                Err(error) => break error,
            }
            if let Err(error) = self.fire_next_timer() {
                break error;
            }
        };
        let stderr = fs::read_to_string(self.folder.join("stderr")).unwrap_or_default();
        let good =
            matches!(&ended, ExternalError::Died { status: Some(status), .. } if status.success());
        assert!(good, "{ended}\n{stderr}");
        FinishedProgram {
            lines: self.take_lines(),
            lasted: self.process.time().expect("it is traced"),
            leaks: self.process.leaks().expect("it is traced").clone(),
        }
    }
}

fn file(name: &str) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/virtual_time");
    folder.join(name).to_string_lossy().into_owned()
}

/// Compiles a program into its own folder. If that is not possible, prints a message.
fn compile_in_own_folder(compiler: &str, words: &[&str], name: &str) -> Option<String> {
    let folder = empty_folder(&format!("virtual-time-compiled-{name}"));
    let folder = folder.to_string_lossy().into_owned();
    let words: Vec<_> = words
        .iter()
        .map(|word| word.replace("OUT", &folder))
        .collect();
    compiled(compiler, &words).then_some(folder)
}

/// Each test has its own copy, since compiling removes the last one.
fn calls(name: &str) -> Option<String> {
    let source = file("calls.c");
    let words = ["-O1", "-o", "OUT/calls", &source, "-lrt", "-lpthread"];
    Some(compile_in_own_folder("cc", &words, name)? + "/calls")
}

/// The tests in `calls.c`: how many milliseconds each one waits, and its result.
const SYSCALL_CASES: [(&str, u64, i64); 59] = [
    ("by_nanosleep", 137, 0),
    ("by_clock_nanosleep", 137, 0),
    ("by_clock_nanosleep_to_a_steady_time", 137, 0),
    ("by_clock_nanosleep_to_a_time_of_day", 137, 0),
    ("by_clock_nanosleep_since_boot", 137, 0),
    ("by_usleep", 137, 0),
    ("by_poll", 137, 0),
    ("by_ppoll", 137, 0),
    ("by_select", 137, 0),
    ("by_pselect", 137, 0),
    ("by_epoll_wait", 137, 0),
    ("by_epoll_pwait", 137, 0),
    ("by_epoll_pwait2", 137, 0),
    ("by_futex", 137, -110),
    ("by_futex_to_a_steady_time", 137, -110),
    ("by_futex_to_a_time_of_day", 137, -110),
    ("by_futex_with_a_time_that_is_past", 0, -110),
    ("by_futex_with_another_value", 0, -11),
    ("by_futex_waitv", 137, -110),
    ("by_futex_wait", 137, -110),
    ("by_futex_lock_pi", 137, -110),
    ("by_futex_lock_pi2", 137, -110),
    ("by_futex_wait_requeue_pi", 137, -110),
    ("by_pthread_cond_timedwait", 137, 110),
    ("by_sem_timedwait", 137, -110),
    ("by_sigtimedwait", 137, -11),
    ("by_timerfd", 137, 1),
    ("by_timerfd_to_a_time_of_day", 137, 1),
    ("by_timerfd_again_and_again", 137, 5),
    ("by_timerfd_that_is_polled", 137, 1),
    ("by_setitimer", 137, 0),
    ("by_setitimer_again_and_again", 137, 0),
    ("by_alarm", 3_000, 7),
    // The signal has the code `SI_TIMER`, and carries the requested value.
    ("by_timer_create", 137, -2),
    ("by_timer_create_for_a_thread", 137, 42),
    ("by_timer_create_again_and_again", 137, 5),
    ("poll_ended_by_data", 50, 1),
    // One descriptor is ready, and the rest is the time left in microseconds.
    ("select_ended_by_data", 50, 87_001),
    ("epoll_wait_ended_by_data", 50, 1),
    ("futex_ended_by_waking", 50, 0),
    ("condition_ended_by_signal", 50, 0),
    // The call returns `EINTR`, with 86 whole milliseconds left.
    ("nanosleep_broken_off_by_a_handler", 50, -3_914),
    ("poll_broken_off_by_a_handler", 50, -4),
    ("epoll_wait_broken_off_by_a_handler", 50, -4),
    ("select_broken_off_by_a_handler", 50, -4),
    ("futex_broken_off_by_a_handler", 50, -4),
    ("sigtimedwait_broken_off_by_a_handler", 50, -4),
    ("read_started_again_after_a_handler", 50, 1),
    ("nanosleep_while_stopped", 137, 0),
    ("poll_while_stopped", 137, 0),
    ("futex_while_stopped", 137, -110),
    ("fork_that_waits", 137, 3),
    ("vfork_that_waits", 137, 4),
    ("exec_that_waits", 137, 5),
    ("many_threads_that_wait", 137, 1_000),
    ("first_thread_that_ends_before_others", 137, 6),
    // Its second read of the wall clock is a microsecond later.
    ("clocks_that_agree", 0, 1),
    ("counter_that_follows_the_clock", 137, 1_000),
    ("without_io_uring", 0, -38),
];

#[test]
fn every_call_waits_exactly_as_long_as_it_should() {
    let Some(calls) = calls("waits") else { return };
    let mut argv = vec![calls.as_str()];
    argv.extend(SYSCALL_CASES.map(|(name, _, _)| name));
    let mut finished = TracedProgram::start("calls", &argv, 1).run_to_exit();
    // A container's filter refuses it before the tracer can.
    if let Some(line) = finished
        .lines
        .iter_mut()
        .find(|line| *line == "without_io_uring 0 -1")
    {
        *line = "without_io_uring 0 -38".to_owned();
    }
    let expected = SYSCALL_CASES.map(|(name, millis, result)| {
        let waits = match name {
            "many_threads_that_wait" => 100,
            "by_futex_with_a_time_that_is_past" => 1,
            _ => u32::from(millis > 0),
        };
        let wall_reads = match name {
            "clocks_that_agree" => 2,
            "by_futex_lock_pi"
            | "by_pthread_cond_timedwait"
            | "by_sem_timedwait"
            | "condition_ended_by_signal" => 1,
            _ => u32::from(name.ends_with("to_a_time_of_day")),
        };
        let ns =
            (Duration::from_nanos(millis * NANOS_PER_MILLI) + SLACK * waits + TICK * wall_reads)
                .as_nanos();
        format!("{name} {ns} {result}")
    });
    assert_eq!(finished.lines, expected);
    assert_eq!(finished.leaks, Leaks::default());
}

#[test]
fn who_looks_at_the_clock_again_and_again_sees_it_move() {
    let Some(calls) = calls("looking") else {
        return;
    };
    let row = "waiting_by_looking_at_the_clock";
    let finished = TracedProgram::start("looking", &[&calls, row], 1).run_to_exit();
    assert!(
        finished.lasted >= Duration::from_millis(50),
        "{:?}",
        finished.lasted
    );
    assert!(finished.lines[0].ends_with(" 1"), "{:?}", finished.lines);
}

#[test]
fn a_thread_that_reads_the_clock_until_another_has_run_yields_to_it() {
    let words = ["-o", "OUT/spin", &file("spin_wait.c"), "-lpthread"];
    let Some(folder) = compile_in_own_folder("cc", &words, "spinning") else {
        return;
    };
    let reads = [(); 3].map(|()| {
        // With this seed, a new thread waits for its turn.
        let mut traced = TracedProgram::start("spinning", &[&format!("{folder}/spin")], 0);
        traced.settle();
        let leaks = traced.process.leaks().unwrap();
        assert!(leaks.calls.is_empty(), "{leaks:?}");
        traced.take_lines()[0].parse::<u64>().unwrap()
    });
    assert!(reads[0] > 1_000, "{reads:?}");
    assert_eq!(reads, [reads[0]; 3]);
}

#[test]
fn a_main_loop_that_polls_lets_time_pass() {
    let program = "import select, sys, time\n\
        end = time.monotonic() + 20\n\
        while time.monotonic() < end:\n    \
            if select.select([sys.stdin], [], [], 0)[0]: print(sys.stdin.readline().strip(), flush=True)\n";
    let Some(mut traced) = TracedProgram::python("polling", program) else {
        return;
    };
    traced.settle();
    let before = traced.process.time();
    let idle = traced.process.deliver("now", &mut traced.out).unwrap();
    assert_eq!(
        (idle, traced.process.time()),
        (Idle::Reached, before),
        "input is no reason to wait"
    );
    assert_eq!(traced.take_lines(), ["now"]);
    assert!(traced.run_to_exit().lasted >= Duration::from_secs(20));
}

#[test]
fn what_is_not_covered_is_named() {
    let Some(calls) = calls("not-covered") else {
        return;
    };
    for (row, name) in [("by_mq_timedreceive", "mq_timedreceive")] {
        let mut traced = TracedProgram::start("not-covered", &[&calls, row], 1);
        let mut lines = Vec::new();
        let deadline = std::time::Instant::now() + Duration::from_mins(1);
        // The program continues in real time.
        while traced.process.settle(&mut lines).is_ok() && std::time::Instant::now() < deadline {}
        let leaks = traced.process.leaks().unwrap();
        assert!(leaks.calls.contains(name), "{row}: {leaks:?}");
    }
}

#[track_caller]
fn waits(finished: &FinishedProgram, expected: &[(&str, &str)]) {
    let expected: Vec<String> = expected
        .iter()
        .map(|(name, lasts)| format!("{name} {lasts}"))
        .collect();
    assert_eq!(finished.lines, expected);
    assert_eq!(finished.leaks.calls, Leaks::default().calls);
}

#[test]
fn python_waits() {
    if !have("python3") {
        return;
    }
    let finished = TracedProgram::start("python", &["python3", &file("waits.py")], 1).run_to_exit();
    waits(
        &finished,
        &[
            ("sleep", "0.137001"),
            ("select", "0.137001"),
            ("selectors", "0.137001"),
            ("condition", "0.137001"),
            ("empty_queue", "0.137001"),
            ("event_set_early", "0.050001"),
            ("join", "0.137001"),
            ("gathered", "0.137137"),
            ("timed_out", "0.137001"),
            ("socket_timeout", "0.137001"),
            ("signalled", "0.137001"),
            ("child", "0.137001"),
            ("child_that_is_killed", "0.137001"),
            ("many_threads", "0.137001"),
        ],
    );
}

#[test]
fn node_js_waits() {
    if !have("node") {
        return;
    }
    let finished = TracedProgram::start("node-js", &["node", &file("waits.js")], 1).run_to_exit();
    waits(
        &finished,
        &[
            ("setTimeout", "137"),
            ("setInterval", "100"),
            ("all", "137"),
            ("race", "50"),
            ("Atomics.wait", "137"),
            ("child", "137"),
            ("worker", "137"),
        ],
    );
}

#[test]
fn go_waits() {
    let source = file("waits.go");
    let words = ["build", "-o", "OUT/waits", &source];
    let Some(folder) = compile_in_own_folder("go", &words, "go") else {
        return;
    };
    let finished = TracedProgram::start("go", &[&(folder + "/waits")], 1).run_to_exit();
    waits(
        &finished,
        &[
            ("sleep", "137"),
            ("after", "137"),
            ("ticker", "100"),
            ("select", "50"),
            ("context", "137"),
            ("goroutines", "137"),
        ],
    );
}

#[test]
fn java_waits() {
    let source = file("Waits.java");
    let Some(folder) = compile_in_own_folder("javac", &["-d", "OUT", &source], "java") else {
        return;
    };
    let finished =
        TracedProgram::start("java", &["java", "-cp", &folder, "Waits"], 1).run_to_exit();
    waits(
        &finished,
        &[
            ("sleep", "137"),
            ("wait", "137"),
            ("parkNanos", "137"),
            ("poll", "137"),
            ("await", "137"),
            ("join", "137"),
            ("schedule", "137"),
            ("scheduleAtFixedRate", "100"),
        ],
    );
}

const RANDOM_PYTHON: &str = "
import ctypes, os, random, secrets, time, uuid
may_fix_addresses = ctypes.CDLL(None).personality(0x40000) != -1
print(random.random(), os.urandom(4).hex(), secrets.token_hex(4), uuid.uuid4(), hash('text'), may_fix_addresses and id(object()))
print(open('/dev/urandom', 'rb').read(4).hex(), open('/dev/urandom', 'rb').read(4).hex(), time.time())
";

#[test]
fn randomness_follows_from_the_seed() {
    if !have("python3") {
        return;
    }
    let run = |seed| {
        let argv = ["python3", "-c", RANDOM_PYTHON];
        TracedProgram::start("random", &argv, seed)
            .run_to_exit()
            .lines
    };
    let once = run(1);
    assert_eq!(once, run(1));
    let other = run(2);
    assert!(
        !once.is_empty() && once.len() == other.len(),
        "{once:?}\n{other:?}"
    );
    for (one, other) in once.iter().zip(&other) {
        let same = one.split(' ').zip(other.split(' '));
        // The clock and the addresses of objects do not depend on the seed.
        assert!(
            same.filter(|(one, other)| one == other).count() <= 1,
            "{one}\n{other}"
        );
    }
}

/// The kernel's own function for random bytes must fail, and the device must have no end.
const ENDLESS_PYTHON: &str = "
import ctypes, hashlib, time
kernel = getattr(ctypes.CDLL('linux-vdso.so.1'), '__vdso_getrandom', None)
print(kernel(None, 0, 0, ctypes.create_string_buffer(64), ctypes.c_size_t(-1)) if kernel else -38)
device = open('/dev/urandom', 'rb', buffering=0)
digest, parts = hashlib.sha256(), set()
for _ in range(20):
    part = device.read(100000)
    assert len(part) == 100000
    parts.add(part)
    digest.update(part)
    time.sleep(0.01)
print(len(parts), digest.hexdigest())
";

#[test]
fn random_bytes_never_end() {
    if !have("python3") {
        return;
    }
    let run = |seed| {
        let argv = ["python3", "-c", ENDLESS_PYTHON];
        TracedProgram::start("endless", &argv, seed)
            .run_to_exit()
            .lines
    };
    let once = run(1);
    assert_eq!(once[0], "-38");
    assert!(once[1].starts_with("20 "), "{once:?}");
    assert_eq!(once, run(1));
    assert_ne!(once, run(2));
}

#[test]
fn who_computes_for_long_sees_the_clock_creep() {
    let program = "
import threading, time
woken = threading.Event()
threading.Timer(0.05, woken.set).start()
while not woken.is_set():
    sum(range(100000))
print('woken')
";
    let Some(traced) = TracedProgram::python("computing", program) else {
        return;
    };
    let finished = traced.run_to_exit();
    assert_eq!(finished.lines, ["woken"]);
    assert!(finished.leaks.crept > 0);
}

const SLEEP_TO_A_TIME_OF_DAY: &str = "
import time
print(time.time(), time.monotonic(), flush=True)
import ctypes
class Time(ctypes.Structure):
    _fields_ = [('seconds', ctypes.c_long), ('nanos', ctypes.c_long)]
at = Time(int(time.time()) + 10, 0)
ctypes.CDLL(None).clock_nanosleep(0, 1, ctypes.byref(at), None)
print(time.time(), time.monotonic(), flush=True)
";

#[test]
fn a_jump_of_the_clock_moves_who_waits_for_a_time_of_day() {
    let Some(mut traced) = TracedProgram::python("jump", SLEEP_TO_A_TIME_OF_DAY) else {
        return;
    };
    traced.settle();
    assert_eq!(traced.process.due(), Some(Duration::from_secs(10) + SLACK));
    let mut clock = NodeClock::default();
    clock.jump(4_000_000_000);
    traced.process.set_clock(clock);
    assert_eq!(traced.process.due(), Some(Duration::from_secs(6) + SLACK));
    let finished = traced.run_to_exit();
    assert_eq!(finished.lasted, Duration::from_secs(6) + SLACK + TICK);
    let times = finished.lines.iter().flat_map(|line| line.split(' '));
    let times: Vec<f64> = times.map(|time| time.parse().unwrap()).collect();
    let [wall, steady, later_wall, later_steady] = times[..] else {
        panic!("{times:?}");
    };
    assert!((later_wall - wall - 10.000_001).abs() < 1e-6, "{times:?}");
    assert!(
        (later_steady - steady - 6.000_001).abs() < 1e-6,
        "{times:?}"
    );
}

#[test]
fn a_clock_that_is_fast_is_there_early() {
    let Some(mut traced) = TracedProgram::python("rate", SLEEP_TO_A_TIME_OF_DAY) else {
        return;
    };
    traced.settle();
    traced.set_drift_ppm(1_000_000);
    assert_eq!(
        traced.run_to_exit().lasted,
        Duration::from_secs(5) + SLACK + TICK
    );
}

/// What a program does between two reads of its input, whether that counts as using its clock, and whether it
/// does if the clock runs too fast.
const USES_OF_CLOCK: [(&str, bool, bool); 5] = [
    ("time.monotonic()", false, true),
    ("time.time()", true, true),
    ("time.clock_gettime(5)", true, true),
    ("ctypes.CDLL(None).time(None)", true, true),
    ("len('nothing')", false, false),
];

#[test]
fn a_use_of_the_clock_is_noticed() {
    for (use_of_clock, used_without_drift, used_with_drift) in USES_OF_CLOCK {
        for (drift, used) in [(0, used_without_drift), (10_000, used_with_drift)] {
            let program = format!(
                "
import ctypes, os, time
time.time(), time.monotonic()
os.read(0, 1)
{use_of_clock}
os.read(0, 1)
"
            );
            let Some(mut traced) = TracedProgram::python("used", &program) else {
                return;
            };
            traced.settle();
            traced.set_drift_ppm(drift);
            // The program used its clock at the start.
            traced.process.take_clock_used();
            assert!(!traced.process.take_clock_used(), "twice: {use_of_clock}");
            traced
                .process
                .deliver("", &mut traced.out)
                .expect("deliver");
            let context = (use_of_clock, drift);
            assert_eq!(traced.process.take_clock_used(), used, "{context:?}");
        }
    }
}

#[test]
fn a_wait_uses_the_clock_by_which_it_ends() {
    for (wait, drift, used) in [
        ("time.sleep(1)", 0, false),
        ("time.sleep(1)", 10_000, true),
        (
            "ctypes.CDLL(None).clock_nanosleep(0, 1, ctypes.byref(at), None)",
            0,
            true,
        ),
    ] {
        let program = format!(
            "
import ctypes, sys, time
class Time(ctypes.Structure):
    _fields_ = [('seconds', ctypes.c_long), ('nanos', ctypes.c_long)]
at = Time(int(time.time()) + 10, 0)
{wait}
sys.stdin.readline()
"
        );
        let Some(mut traced) = TracedProgram::python("wait-used", &program) else {
            return;
        };
        traced.settle();
        traced.set_drift_ppm(drift);
        traced.process.take_clock_used();
        traced.fire_next_timer().expect("fire");
        traced.settle();
        assert_eq!(traced.process.take_clock_used(), used, "{wait}, {drift}");
    }
}

#[test]
fn nothing_is_due_at_a_node_that_is_paused() {
    let program = "
import time
while True:
    time.sleep(1)
    print(int(time.monotonic()), flush=True)
";
    let Some(mut traced) = TracedProgram::python("paused", program) else {
        return;
    };
    traced.settle();
    traced.fire_next_timer().unwrap();
    traced.settle();
    assert_eq!(traced.take_lines(), ["1001"]);
    traced.process.pause().unwrap();
    assert_eq!(traced.process.due(), None);
    traced.process.pass_to(Duration::from_secs(5));
    traced.process.resume().unwrap();
    // Timers that were due meanwhile fire late.
    assert_eq!(traced.process.due(), Some(Duration::from_secs(5)));
    traced.fire_next_timer().unwrap();
    traced.settle();
    assert_eq!(traced.take_lines(), ["1005"]);
    assert_eq!(traced.process.due(), Some(Duration::from_secs(6) + SLACK));
}

#[test]
fn a_program_that_is_woken_from_another_cpu_is_not_idle() {
    let program = "
import time
while True:
    time.sleep(1)
    print('tick', flush=True)
";
    let allowed = sched_getaffinity(None).unwrap();
    let cpus = (0..CpuSet::MAX_CPU).filter(|cpu| allowed.is_set(*cpu));
    let Some(mut traced) = TracedProgram::python("other-cpu", program) else {
        return;
    };
    traced.settle();
    for cpu in cpus.take(2) {
        let mut only = CpuSet::new();
        only.set(cpu);
        sched_setaffinity(None, &only).unwrap();
        for _ in 0..200 {
            // An idle CPU takes longest to wake a thread.
            std::thread::sleep(Duration::from_micros(300));
            traced.fire_next_timer().unwrap();
            traced.settle();
            assert_eq!(traced.take_lines(), ["tick"]);
        }
    }
    sched_setaffinity(None, &allowed).unwrap();
}

#[test]
fn a_program_that_waits_before_it_ends_ends() {
    let program = "
import sys, time
for line in sys.stdin:
    print(line, end='', flush=True)
time.sleep(50)
print('over', flush=True)
";
    let Some(mut traced) = TracedProgram::python("ends-late", program) else {
        return;
    };
    traced.settle();
    let began = std::time::Instant::now();
    let grace = Duration::from_secs(40);
    let ended = traced.process.stop(grace, &mut traced.out);
    assert!(
        !ended.killed && ended.status.is_some_and(|status| status.success()),
        "{ended:?}"
    );
    assert!(began.elapsed() < grace, "{:?}", began.elapsed());
    assert_eq!(traced.take_lines(), ["over"]);
}

#[test]
fn many_programs_at_once() {
    if !have("sh") {
        return;
    }
    let program = "while read line; do sleep 1; echo $line; done";
    let mut all: Vec<TracedProgram> = (0..64)
        .map(|number| TracedProgram::start(&format!("many-{number}"), &["sh", "-c", program], 1))
        .collect();
    for (number, traced) in all.iter_mut().enumerate() {
        let idle = traced.process.deliver(&number.to_string(), &mut traced.out);
        assert_eq!(idle.unwrap(), Idle::Reached);
        assert!(traced.out.is_empty());
    }
    for (number, traced) in all.iter_mut().enumerate() {
        traced.fire_next_timer().unwrap();
        traced.settle();
        assert_eq!(traced.take_lines(), [number.to_string()]);
    }
}

#[test]
fn unusual_calls_behave_as_on_linux_or_are_reported() {
    let program = empty_folder("virtual-time-linux").join("linux");
    let program = program.to_str().unwrap();
    let source = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/fixtures/virtual_time/linux.c"
    );
    if !compiled("cc", &[source, "-pthread", "-o", program]) {
        return;
    }
    let [first, same_seed, other_seed] = [1, 1, 2].map(|seed| {
        TracedProgram::start("linux-device", &[program, "random-device"], seed)
            .run_to_exit()
            .lines
    });
    assert_eq!((first.len(), &first), (6, &same_seed));
    assert!(first.iter().all(|word| !other_seed.contains(word)));
    for seed in [0, u64::MAX] {
        let finished =
            TracedProgram::start("linux-yield", &[program, "yielding-thread"], seed).run_to_exit();
        assert_eq!(finished.lasted.as_millis(), 2);
    }
    for case in [
        "expirations",
        "without-main-thread",
        "exec",
        "blocked-fault",
        "spinning-thread",
        "random",
        "affinity",
        "ignored-signal",
        "poll",
        "epoll",
    ] {
        let leaks = TracedProgram::start(&format!("linux-{case}"), &[program, case], 1)
            .run_to_exit()
            .leaks;
        let reported = usize::from(matches!(case, "exec" | "spinning-thread"));
        assert_eq!(
            (leaks.calls.len(), leaks.crept),
            (reported, 0),
            "{case}: {leaks:?}"
        );
    }
}
