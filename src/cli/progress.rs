//! Says on stderr what a command is doing, whenever it has been silent for some seconds.

use std::{
    io::{self, IsTerminal},
    sync::{Arc, Mutex, Once},
    thread,
    time::Duration,
};

use indicatif::{ProgressBar, ProgressStyle};
use sibcheck_base::{
    registry::{Registry, lock},
    stopwatch::Stopwatch,
};
use sibcheck_programs::driver::ClusterStatus;
use sibcheck_reports::words::count;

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

/// Some work of a command, which lasts until this is dropped. Progress lines describe the newest task.
#[must_use]
pub(super) struct Task(Arc<Mutex<String>>);

impl Task {
    pub(super) fn begin(description: impl Into<String>) -> Self {
        static REPORTER: Once = Once::new();
        REPORTER.call_once(|| {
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

/// Prints the newest task and the status of the oldest cluster after each silence.
fn report_forever() {
    let (watch, mut next_hint) = (Stopwatch::start(), Duration::ZERO);
    let (mut steps, mut first_step, mut last_step) = (0, watch, watch);
    loop {
        thread::sleep(POLL_INTERVAL);
        if last_step.elapsed() > MAX_LOOP_GAP {
            first_step = Stopwatch::start();
        }
        if steps != ClusterStatus::loop_steps() {
            (steps, last_step) = (ClusterStatus::loop_steps(), Stopwatch::start());
        }
        let clusters = ClusterStatus::all();
        if watch.elapsed() >= next_hint
            && first_step.elapsed() >= MIN_LOOP_TIME
            && clusters.iter().any(ClusterStatus::may_be_spinning)
        {
            // Ever more rarely, since the user may prefer to wait.
            next_hint = watch.elapsed() * 4;
            output::tell(SPINNING_HINT);
        }
        let task = TASKS.all().pop();
        if let Some(task) = task.filter(|_| output::silence() >= MAX_SILENCE) {
            let mut line = format!("{}s: {}", watch.elapsed().as_secs(), lock(&task));
            line.extend(clusters.first().map(|cluster| format!("; {cluster}")));
            output::tell(&line);
        }
    }
}

/// The task that makes the runs of a subject. On a terminal it has a bar, if their number is known.
pub(super) struct RunCounter {
    name: String,
    total: Option<u64>,
    task: Task,
    bar: Option<ProgressBar>,
}

impl RunCounter {
    pub(super) fn new(name: String, total: Option<u64>) -> Self {
        let mut bar = None;
        if let Some(total) = total
            && io::stderr().is_terminal()
            && let Ok(style) = ProgressStyle::with_template("{prefix} {wide_bar} {msg}")
        {
            bar.insert(
                output::add_bar()
                    .with_prefix(name.clone())
                    .with_style(style),
            )
            .set_length(total);
        }
        Self {
            task: Task::begin(name.clone()),
            name,
            total,
            bar,
        }
    }

    /// Shows the number of finished runs that count towards the total, and of the others.
    pub(super) fn update(&self, done: u64, others: u64) {
        let text = match (self.total, others) {
            (Some(total), 0) => format!("{done} of {total} runs"),
            (Some(total), _) => format!("{done} of {total} runs, {}", count(others, "other run")),
            (None, _) => count(done + others, "run"),
        };
        self.task.describe(format!("{}: {text}", self.name));
        if let Some(bar) = &self.bar {
            bar.set_position(done);
            bar.set_message(text);
            output::end_silence();
        }
    }
}
