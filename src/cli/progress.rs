//! Says on stderr what a command is doing: in one line of a terminal, and elsewhere after some seconds of silence.

use std::{
    sync::{Arc, LazyLock, Mutex, Once},
    thread,
    time::Duration,
};

use indicatif::{ProgressBar, ProgressStyle};
use sibcheck_base::{
    numbers::count,
    outside::Outside,
    registry::{Registry, lock},
    stopwatch::Stopwatch,
};
use sibcheck_driver::driver::ClusterStatus;

use super::output;

/// The longest silence, and how often it is measured.
const MAX_SILENCE: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// A busy loop counts as observed once it has gone on for so long, with no longer gap.
const MIN_LOOP_TIME: Duration = Duration::from_secs(6);
const MAX_LOOP_GAP: Duration = Duration::from_millis(1_500);

const SPINNING_HINT: &str = "hint: a thread of a node keeps running without blocking, which is slow in virtual time; for busy loops, use --time real";

/// The descriptions of the tasks, the newest last.
static TASKS: Registry<String> = Registry::new();

/// When the first task began, and how long after that the work is expected to end.
static BEGAN: LazyLock<Stopwatch> = LazyLock::new(Stopwatch::start);
static EXPECTED_END: Mutex<Duration> = Mutex::new(Duration::ZERO);

/// The line in a terminal, while there is a task.
static BAR: Mutex<Option<ProgressBar>> = Mutex::new(None);

/// Sets the time that the work is expected to take from now on.
pub(super) fn expect_end(left: Duration) {
    *lock(&EXPECTED_END) = BEGAN.elapsed().saturating_add(left);
}

/// Some work of a command, which lasts until this is dropped. Progress lines describe the newest task.
#[must_use]
pub(super) struct ProgressTask(Arc<Mutex<String>>);

impl Drop for ProgressTask {
    fn drop(&mut self) {
        let mut bar = lock(&BAR);
        // The description is let go under the lock, so that no bar is drawn for it again.
        self.0 = Arc::default();
        if TASKS.all().is_empty() {
            *bar = None;
        }
    }
}

impl ProgressTask {
    pub(super) fn begin(description: impl Into<String>) -> Self {
        static REPORTER: Once = Once::new();
        REPORTER.call_once(|| {
            LazyLock::force(&BEGAN);
            // If no thread can be started, the work is done in silence.
            let _ = thread::Builder::new()
                .name("progress".to_owned())
                .spawn(report_forever);
        });
        Self(TASKS.add(description.into()))
    }

    /// Replaces its description.
    pub(super) fn describe(&self, description: String) {
        *lock(&self.0) = description;
    }
}

/// Draws the bar, the time and the newest task, if there is one.
fn draw() {
    const WIDTH: u64 = 1_000;
    let mut bar = lock(&BAR);
    let Some(task) = TASKS.all().pop() else {
        return;
    };
    let bar = bar.get_or_insert_with(|| {
        let style = ProgressStyle::with_template("{bar:16} {prefix}  {wide_msg}");
        let bar =
            output::add_bar().with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
        bar.set_length(WIDTH);
        bar
    });
    let (elapsed, end) = (BEGAN.elapsed(), *lock(&EXPECTED_END));
    let mut time = format!("{}s", elapsed.as_secs());
    if let Some(left) = end.checked_sub(elapsed) {
        let done = elapsed.as_millis() * u128::from(WIDTH) / end.as_millis().max(1);
        bar.set_position(u64::try_from(done).unwrap_or(WIDTH));
        time = format!("{time}, about {}s left", left.as_secs() + 1);
    }
    bar.set_prefix(time);
    bar.set_message(Outside(describe(&task)).to_string());
}

/// A task, and the status of the oldest cluster.
fn describe(task: &Mutex<String>) -> String {
    let mut text = lock(task).clone();
    text.extend(
        ClusterStatus::all()
            .first()
            .map(|cluster| format!("; {cluster}")),
    );
    text
}

/// Tells from the count of [`ClusterStatus::loop_steps`] whether a busy loop has gone on for long.
#[derive(Default)]
struct BusyLoop {
    steps: u64,
    /// The times of the first and the latest step of the current loop.
    began: Duration,
    last_step: Duration,
}

impl BusyLoop {
    /// Takes the count at a time, and returns whether a loop counts as observed.
    fn observe(&mut self, now: Duration, steps: u64) -> bool {
        if now.saturating_sub(self.last_step) > MAX_LOOP_GAP {
            self.began = now;
        }
        if steps != self.steps {
            (self.steps, self.last_step) = (steps, now);
        }
        now.saturating_sub(self.began) >= MIN_LOOP_TIME
    }
}

/// Shows the newest task: all the time in a terminal, and elsewhere after each silence.
fn report_forever() {
    let watch = *BEGAN;
    let mut next_hint = Duration::ZERO;
    let mut busy_loop = BusyLoop::default();
    loop {
        thread::sleep(POLL_INTERVAL);
        let is_looping = busy_loop.observe(watch.elapsed(), ClusterStatus::loop_steps());
        let clusters = ClusterStatus::all();
        if watch.elapsed() >= next_hint
            && is_looping
            && clusters.iter().any(ClusterStatus::may_be_spinning)
        {
            // Ever more rarely, since the user may prefer to wait.
            next_hint = watch.elapsed() * 4;
            output::note(SPINNING_HINT);
        }
        if output::shows_bars() {
            draw();
        } else if output::silence() >= MAX_SILENCE
            && let Some(task) = TASKS.all().pop()
        {
            output::note(&format!(
                "{}s: {}",
                watch.elapsed().as_secs(),
                describe(&task)
            ));
        }
    }
}

/// The task that makes the runs of a subject.
pub(super) struct RunCounter {
    name: String,
    total: Option<u64>,
    task: ProgressTask,
    /// The number of finished runs at the first update, and its time.
    first: Option<(u64, Stopwatch)>,
}

impl RunCounter {
    pub(super) fn new(name: String, total: Option<u64>) -> Self {
        Self {
            task: ProgressTask::begin(name.clone()),
            name,
            total,
            first: None,
        }
    }

    /// Shows the number of finished runs that count towards the total, and of the others.
    pub(super) fn update(&mut self, done: u64, others: u64) {
        let text = match self.total {
            Some(total) if others == 0 => format!("{done} of {total} runs"),
            Some(total) => format!("{done} of {total} runs, plus {others} directed"),
            None if others == 0 => count(done, "run"),
            None => format!("{}, plus {others} directed", count(done, "run")),
        };
        // A terminal cuts off the end of a long line.
        self.task.describe(if output::shows_bars() {
            format!("{text} of {}", self.name)
        } else {
            format!("{}: {text}", self.name)
        });
        let (before, since) = *self.first.get_or_insert_with(|| (done, Stopwatch::start()));
        let clamp = |runs: u64| u32::try_from(runs).unwrap_or(u32::MAX);
        // The number of directed runs is not known in advance.
        if let Some(total) = self.total
            && others == 0
            && let Some(each) = since
                .elapsed()
                .checked_div(clamp(done.saturating_sub(before)))
        {
            expect_end(each.saturating_mul(clamp(total.saturating_sub(done))));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_unbroken_loop_is_observed() {
        let first_observed = |is_spinning: fn(u64) -> bool| {
            let (mut busy_loop, mut steps) = (BusyLoop::default(), 0);
            (0..60).find(|second| {
                steps += u64::from(is_spinning(*second));
                busy_loop.observe(Duration::from_secs(*second), steps)
            })
        };
        assert_eq!(first_observed(|second| second >= 10), Some(16));
        assert_eq!(first_observed(|second| second % 6 < 3), None);
        assert_eq!(first_observed(|_| false), None);
    }
}
