//! Detects from outside when a program is idle, without its cooperation.
//!
//! **Definition.** A program is idle at an instant when every thread of its process and of all its
//! descendants sleeps at that instant, and its input has been read. From then on nothing happens in it until
//! something from outside wakes it.
//!
//! **How threads that are checked one after the other prove a common instant.** Two moments are kept for each
//! thread. At the first it was *off* its processor (`syscall` says so), its run counts (`schedstat`) having
//! been read just before. The second is the latest check that found, in this order, its state asleep and its
//! run counts unchanged. It cannot have run in between, since that changes the counts; and if it had been
//! woken, it could not be asleep at the check without having run. So it slept during the whole span between
//! the two moments. If the latest first moment of all threads is before the earliest second moment, all spans
//! share an instant. Threads that have not run since the last delivery keep their first moments, and cost one
//! check.
//!
//! The state alone is not enough: the kernel sets it before a thread leaves the processor, and within `wait4`
//! it can stay set for long while the thread runs. In a trial with states and run counts alone, 71 of 4,000
//! deliveries to a shell with background jobs were reported as finished too early.
//!
//! **How no thread is missed.** Every new thread takes the next free number, and the last number taken is
//! known ([`LastNumber`]). While it does not change, the known threads are all there are. When it has
//! changed, each number in between is looked up while all known threads sleep (so that none is in the middle
//! of `clone`). Then the known threads are checked again, and the last number must not have changed
//! meanwhile. If it has, the numbers already looked up need not be looked up again: this goes in ascending
//! order, and a thread that had already ended can only have left children with higher numbers. So new threads
//! of other programs, however many, only cost the time of their lookups. A thread belongs to the program when
//! it is in its process group, in a known process or a child of one, or in a process that inherited its data
//! folder's variable. This also finds children that were orphaned or lead their own group. Where the last
//! number is not available (some containers present another `/proc/loadavg`), all of `/proc` is listed
//! instead, each time.
//!
//! A process that ends notifies its parent only after it is shown as a zombie, so zombies must pass the same
//! proof before they are forgotten.
//!
//! **What remains.** A descendant that leaves the group, is orphaned and cleans its environment, all between
//! two checks, is missed. Where `syscall` is hidden (another user's process, a program that protects its
//! memory, `kernel.yama.ptrace_scope` of 2 or more), a thread counts as off its processor when its run counts
//! have not changed for [`STEADY`]. That is slow, and misses a thread that was preempted just before it fell
//! asleep.

use std::{
    collections::BTreeSet,
    io,
    sync::OnceLock,
    time::{Duration, Instant},
};

use super::{
    now,
    threads::{self, Kinship, LastNumber, Place, Runs, State, Thread},
    waking,
};

/// The number of passes over the known threads before the program counts as busy, because some of them run
/// again and again.
const PASSES: usize = 4;
/// The number of searches for new threads before the program counts as busy.
const ROUNDS: usize = 4;
/// With more new numbers than this, listing all processes is cheaper than looking up each number.
const MAX_LOOKUPS: u32 = 256;

/// More than two ticks of the slowest kernel clock (100 per second): the run counts of a running thread
/// change at every tick.
const STEADY: Duration = Duration::from_millis(25);

/// Whether idleness can be detected on this system: this needs a `/proc` with thread states and run counts.
///
/// Without it [`Process::deliver`](super::Process::deliver) returns
/// [`Unsettled::Unobservable`](super::Unsettled::Unobservable), and programs have to be judged in real time.
pub fn supported() -> bool {
    static SHOWN: OnceLock<bool> = OnceLock::new();
    *SHOWN.get_or_init(threads::are_shown)
}

/// The result of a check of a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Activity {
    /// There was an instant after the last [`Watch::stir`] at which all threads slept.
    Asleep,
    /// There was none, or it is not proved yet.
    Busy,
    /// The program itself has ended.
    Dead,
}

/// A logical time: a counter, not a measured time.
type Moment = u64;

#[derive(Debug)]
struct Known {
    thread: Thread,
    runs: Option<Runs>,
    /// The run counts at [`Watch::begin`].
    first_runs: Option<Runs>,
    /// The moment at which it was off its processor, with these run counts.
    off: Option<Moment>,
    /// It slept from `off` to this moment. 0: not seen asleep since.
    asleep_until: Moment,
    /// Since when the run counts have not changed; only kept where `syscall` is hidden.
    steady_since: Option<Instant>,
}

/// The threads of one program and its descendants.
#[derive(Debug)]
pub(super) struct Watch {
    root: u32,
    /// `NAME=value`, inherited by descendants.
    variable: Vec<u8>,
    /// The thread that ran last comes first.
    known: Vec<Known>,
    last_number: Option<LastNumber>,
    /// All threads with numbers up to this one are known.
    complete_to: Option<u32>,
    /// Numbers up to this one were looked up at this moment, and no new thread of the program was found.
    looked_up: Option<(u32, Moment)>,
    /// Threads above `complete_to` that have ended, but may still be shown as zombies.
    buried: BTreeSet<u32>,
    moment: Moment,
    stirred: Moment,
    /// All new threads are reported through [`Watch::learn`].
    learns_threads: bool,
}

/// How long a thread has waited for a processor.
fn waited(known: &Known) -> Duration {
    let runs = known.thread.runs().ok().flatten();
    runs.map_or(Duration::ZERO, |runs| runs.waited())
}

/// The last number before a program starts.
#[derive(Debug)]
pub(super) struct Before {
    last_number: Option<(LastNumber, u32)>,
}

impl Before {
    pub(super) fn now() -> Self {
        let last_number = LastNumber::open().and_then(|last| {
            let number = last.read()?;
            Some((last, number))
        });
        Self { last_number }
    }
}

impl Watch {
    /// Watches process `root`, which leads its own group and was started after `before`. Without `before`,
    /// all new threads must be reported through [`Watch::learn`].
    pub(super) fn new(root: u32, variable: Vec<u8>, before: Option<Before>) -> io::Result<Self> {
        let learns_threads = before.is_none();
        // The program's own number shows whether the last number can be trusted.
        let before = before.and_then(|before| before.last_number);
        let trusted = before.and_then(|(last, start)| {
            let end = last.read()?;
            let fits = if start <= end {
                start < root && root <= end
            } else {
                root > start || root <= end
            };
            fits.then_some((last, start))
        });
        let (last_number, complete_to) = trusted.unzip();
        let mut watch = Self {
            root,
            variable,
            known: Vec::new(),
            last_number,
            complete_to,
            looked_up: None,
            buried: BTreeSet::new(),
            moment: 0,
            stirred: 0,
            learns_threads,
        };
        watch.add(root, root)?;
        Ok(watch)
    }

    /// Starts a new wait for the program to become idle.
    pub(super) fn begin(&mut self) {
        for known in &mut self.known {
            known.first_runs = known.runs;
        }
        self.stir();
    }

    /// How long its threads have waited for a processor since [`Watch::begin`]: the maximum over all threads.
    pub(super) fn held_up(&self) -> Duration {
        let threads = self.known.iter();
        let waits = threads.map(|known| {
            let before = known
                .first_runs
                .map_or(Duration::ZERO, |runs| runs.waited());
            waited(known).saturating_sub(before)
        });
        waits.max().unwrap_or_default()
    }

    /// The same since the threads were started.
    pub(super) fn held_up_ever(&self) -> Duration {
        self.known.iter().map(waited).max().unwrap_or_default()
    }

    /// The total processor time of its threads.
    pub(super) fn computed(&self) -> Duration {
        let threads = self.known.iter();
        let runs = threads.filter_map(|known| known.thread.runs().ok().flatten());
        runs.map(|runs| runs.computed()).sum()
    }

    /// Invalidates earlier checks, because something was done to the program.
    pub(super) fn stir(&mut self) {
        self.moment += 1;
        self.stirred = self.moment;
        self.looked_up = None;
    }

    /// Adds a new thread, for callers that see all new threads. It may have ended already.
    pub(super) fn learn(&mut self, process: u32, number: u32) -> io::Result<()> {
        if self.knows_thread(number) {
            return Ok(());
        }
        self.add(process, number)
    }

    /// Checks whether the program is idle. This is cheap when it is not: the thread that ran last is checked
    /// first. Where new threads are reported, a stopped thread counts as idle only if it is `held`.
    pub(super) fn look(&mut self, held: &dyn Fn(u32) -> bool) -> io::Result<Activity> {
        for _ in 0..ROUNDS {
            match self.look_at_known(held)? {
                Activity::Asleep => {}
                other => return Ok(other),
            }
            if self.learns_threads {
                return Ok(Activity::Asleep);
            }
            let last = self.last_number.as_ref().map_or(Some(0), LastNumber::read);
            let Some(last) = last else {
                self.last_number = None;
                self.complete_to = None;
                continue;
            };
            if self.complete_to == Some(last) {
                return Ok(Activity::Asleep);
            }
            if let Some((to, then)) = self.looked_up
                && self.latest_off() <= then
            {
                if self.last_number.is_some() {
                    self.complete_to = Some(to);
                    self.buried.retain(|number| *number > to);
                }
                if to == last {
                    return Ok(Activity::Asleep);
                }
            }
            self.moment += 1;
            let then = self.moment;
            if self.look_for_new(last)? {
                self.looked_up = None;
                return Ok(Activity::Busy);
            }
            self.looked_up = Some((last, then));
        }
        Ok(Activity::Busy)
    }

    /// Whether no thread can wake by itself. This is about the present only while the program is idle.
    pub(super) fn waits_for_ever(&self) -> bool {
        let children = self.descendants().into_iter().map(|child| child.process);
        let mut processes = children.chain([self.root]);
        let mut threads = self.known.iter();
        threads.all(|known| waking::waits_for_ever(&known.thread))
            && !processes.any(waking::can_be_woken)
    }

    /// Whether every thread of the program itself, without its children, is stopped or dead.
    pub(super) fn is_stopped(&mut self) -> io::Result<bool> {
        self.refresh()?;
        for known in &self.known {
            if known.thread.process == self.root
                && matches!(known.thread.state()?, Some(State::Asleep | State::Busy))
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Searches for new threads and processes, whatever the known ones are doing. Returns whether there were
    /// any.
    pub(super) fn refresh(&mut self) -> io::Result<bool> {
        let last = self.last_number.as_ref().and_then(LastNumber::read);
        if self.learns_threads || (last.is_some() && self.complete_to == last) {
            return Ok(false);
        }
        self.look_for_new(last.unwrap_or(0))
    }

    /// The remaining descendant processes, each once, without the program itself.
    pub(super) fn descendants(&self) -> Vec<&Thread> {
        let mut seen = BTreeSet::from([self.root]);
        let mut processes = Vec::new();
        for known in &self.known {
            if seen.insert(known.thread.process) {
                processes.push(&known.thread);
            }
        }
        processes
    }

    fn latest_off(&self) -> Moment {
        self.known
            .iter()
            .filter_map(|known| known.off)
            .max()
            .unwrap_or(0)
    }

    /// Tries to find an instant after the last invalidation at which all known threads slept.
    fn look_at_known(&mut self, held: &dyn Fn(u32) -> bool) -> io::Result<Activity> {
        let learns_threads = self.learns_threads;
        let looked_up = self.looked_up.map_or(0, |(_, then)| then);
        let mut after = self.latest_off().max(self.stirred).max(looked_up);
        // The first thread has most likely run; its run counts alone show that, without a full check.
        if let Some(first) = self.known.first_mut()
            && first.asleep_until < self.stirred
        {
            first.notice_runs()?;
        }
        for _ in 0..PASSES {
            let mut common = true;
            let mut index = 0;
            while let Some(known) = self.known.get_mut(index) {
                if known.asleep_until >= after {
                    index += 1;
                    continue;
                }
                let had_run = known.off.is_none();
                let stopped = if learns_threads {
                    Stopped::Told(held(known.thread.number))
                } else {
                    Stopped::Rests
                };
                let mut look = known.look(&mut self.moment, stopped)?;
                if look == Look::Ran {
                    // It may be blocked by now.
                    look = known.look(&mut self.moment, stopped)?;
                }
                if let Some(off) = known.off
                    && off > after
                {
                    // The threads before it were checked too early.
                    after = off;
                    common &= index == 0;
                }
                match look {
                    Look::Asleep => {
                        if had_run {
                            self.known[..=index].rotate_right(1);
                        }
                        index += 1;
                    }
                    Look::Ran | Look::Busy => {
                        self.known[..=index].rotate_right(1);
                        return Ok(Activity::Busy);
                    }
                    Look::Ended if known.thread.number == self.root => return Ok(Activity::Dead),
                    Look::Ended => {
                        // Its last action may have been to wake a thread that was already checked.
                        self.moment += 1;
                        after = self.moment;
                        common = false;
                        let ended = self.known.remove(index);
                        self.buried.insert(ended.thread.number);
                    }
                }
            }
            if common {
                return Ok(Activity::Asleep);
            }
        }
        Ok(Activity::Busy)
    }

    /// Looks up all numbers given since all threads were known. Returns whether any belongs to the program.
    fn look_for_new(&mut self, last: u32) -> io::Result<bool> {
        let mut found = false;
        match self.complete_to {
            Some(complete) if complete <= last && last - complete <= MAX_LOOKUPS => {
                for number in complete + 1..=last {
                    if self.knows_thread(number) {
                        continue;
                    }
                    if let Some(kinship) = Kinship::of(number)
                        && self.is_ours(number, kinship)
                        && !self.is_buried(number, kinship)
                    {
                        self.add(kinship.process, number)?;
                        found = true;
                    }
                }
            }
            // The numbers have wrapped around, or there are too many new ones.
            _ => {
                for process in threads::numbers("/proc")? {
                    let Some(kinship) = Kinship::of(process) else {
                        continue;
                    };
                    if !self.is_ours(process, kinship) || self.is_buried(process, kinship) {
                        continue;
                    }
                    for number in threads::numbers(&format!("/proc/{process}/task"))? {
                        if !self.knows_thread(number) {
                            self.add(process, number)?;
                            found = true;
                        }
                    }
                }
            }
        }
        Ok(found)
    }

    fn is_ours(&self, number: u32, kinship: Kinship) -> bool {
        kinship.group == self.root
            || self.known.iter().any(|known| {
                known.thread.process == kinship.process || known.thread.process == kinship.parent
            })
            || (number == kinship.process && threads::has_variable(number, &self.variable))
    }

    fn knows_thread(&self, number: u32) -> bool {
        self.known.iter().any(|known| known.thread.number == number)
    }

    fn is_buried(&self, number: u32, kinship: Kinship) -> bool {
        kinship.zombie && self.buried.contains(&number)
    }

    fn add(&mut self, process: u32, number: u32) -> io::Result<()> {
        if let Some(thread) = Thread::open(process, number)? {
            self.known.push(Known {
                thread,
                runs: None,
                first_runs: None,
                off: None,
                asleep_until: 0,
                steady_since: None,
            });
        }
        Ok(())
    }
}

/// How to interpret a stopped thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stopped {
    Rests,
    /// It waits for its tracer to handle a stop, unless the tracer holds it (true).
    Told(bool),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Look {
    Asleep,
    /// Its run counts changed.
    Ran,
    Busy,
    Ended,
}

impl Known {
    fn look(&mut self, moment: &mut Moment, stopped: Stopped) -> io::Result<Look> {
        if self.off.is_none() && !self.is_off(moment)? {
            return Ok(Look::Busy);
        }
        *moment += 1;
        let looked = *moment;
        let state = self.thread.state()?;
        match (state, stopped) {
            (Some(State::Stuck | State::Stopped), Stopped::Told(true)) => {}
            (Some(State::Busy | State::Stuck), _)
            | (Some(State::Stopped), Stopped::Told(false)) => return Ok(Look::Busy),
            _ => {}
        }
        if self.notice_runs()? {
            return Ok(Look::Ran);
        }
        match state {
            Some(State::Dead) | None => Ok(Look::Ended),
            Some(_) => {
                self.asleep_until = looked;
                Ok(Look::Asleep)
            }
        }
    }

    /// Updates the run counts, and returns whether they changed.
    fn notice_runs(&mut self) -> io::Result<bool> {
        let runs = self.thread.runs()?;
        // A thread that is gone has notified its parent before.
        let ran = runs.is_some() && runs != self.runs;
        if ran {
            self.runs = runs;
            self.off = None;
            self.asleep_until = 0;
            self.steady_since = None;
        }
        Ok(ran)
    }

    fn is_off(&mut self, moment: &mut Moment) -> io::Result<bool> {
        if self.runs.is_none() {
            self.notice_runs()?;
        }
        let off = match self.thread.place() {
            Place::Off => true,
            Place::On => false,
            Place::Hidden => {
                let since = *self.steady_since.get_or_insert_with(now);
                // The check that follows shows whether they are still the same.
                since.elapsed() >= STEADY
            }
        };
        if off {
            *moment += 1;
            self.off = Some(*moment);
        }
        Ok(off)
    }
}

#[cfg(test)]
mod tests {
    use std::{
        io::{BufRead, BufReader, Write},
        os::unix::process::CommandExt,
        process::{Child, Command, Stdio},
        sync::atomic::{AtomicBool, Ordering},
        thread::{self, sleep},
    };

    use super::*;

    /// Computes for 50 ms in a child process before it answers a line.
    const SLOW: &str = "while read x; do
        sh -c 'i=0; while [ $i -lt 50000 ]; do i=$((i+1)); done'; echo $x; done";

    fn start() -> Option<(Child, Watch)> {
        if !supported() {
            eprintln!("skipped: this system does not show threads");
            return None;
        }
        let before = Before::now();
        let child = Command::new("sh")
            .args(["-c", SLOW])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .process_group(0)
            .spawn()
            .expect("start");
        let watch = Watch::new(child.id(), b"NO=1".to_vec(), Some(before)).expect("watch");
        assert!(
            watch.last_number.is_some(),
            "the last number is not to be trusted"
        );
        Some((child, watch))
    }

    /// Each line must be answered before the program is reported as idle.
    fn run(child: &mut Child, watch: &mut Watch, adjust: fn(&mut Watch)) {
        let mut stdin = child.stdin.take().expect("stdin");
        let mut stdout = BufReader::new(child.stdout.take().expect("stdout"));
        for number in 0..10 {
            writeln!(stdin, "{number}").expect("write");
            while rustix::io::ioctl_fionread(&stdin).expect("ask") > 0 {}
            watch.stir();
            loop {
                adjust(watch);
                match watch.look(&|_| false).expect("look") {
                    Activity::Asleep => break,
                    Activity::Busy => sleep(Duration::from_micros(50)),
                    Activity::Dead => panic!("dead"),
                }
            }
            let waiting = rustix::io::ioctl_fionread(stdout.get_ref()).expect("ask");
            assert_eq!(waiting, 2, "rest before the answer to {number}");
            stdout.read_line(&mut String::new()).expect("read");
        }
        drop(stdin);
        child.wait().expect("wait");
        watch.stir();
        assert_eq!(watch.look(&|_| false).expect("look"), Activity::Dead);
    }

    #[test]
    fn rest_is_found() {
        let Some((mut child, mut watch)) = start() else {
            return;
        };
        run(&mut child, &mut watch, |_| ());
    }

    #[test]
    fn rest_is_found_where_calls_are_hidden() {
        let Some((mut child, mut watch)) = start() else {
            return;
        };
        run(&mut child, &mut watch, |watch| {
            watch.known.iter_mut().for_each(|known| known.thread.hide());
        });
    }

    #[test]
    fn rest_is_found_where_the_last_number_is_not_to_be_trusted() {
        let Some((mut child, mut watch)) = start() else {
            return;
        };
        watch.last_number = None;
        watch.complete_to = None;
        run(&mut child, &mut watch, |_| ());
    }

    /// New threads appear so fast that the last number has changed whenever all of them were looked up.
    #[test]
    fn rest_is_found_among_births_without_end() {
        let Some((mut child, mut watch)) = start() else {
            return;
        };
        let over = AtomicBool::new(false);
        thread::scope(|scope| {
            scope.spawn(|| {
                while !over.load(Ordering::Relaxed) {
                    thread::spawn(|| ()).join().expect("join");
                }
            });
            run(&mut child, &mut watch, |_| ());
            over.store(true, Ordering::Relaxed);
        });
    }

    #[test]
    fn many_births_elsewhere_are_looked_through() {
        let Some((mut child, mut watch)) = start() else {
            return;
        };
        // As after a wrap-around, and as after very many new threads.
        watch.complete_to = Some(u32::MAX);
        run(&mut child, &mut watch, |watch| {
            watch.complete_to = Some(if watch.moment.is_multiple_of(2) {
                u32::MAX
            } else {
                0
            });
        });
    }
}
