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

use super::output;

/// The longest silence, and how often it is measured.
const MAX_SILENCE: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

const SPINNING_HINT: &str = "hint: virtual time is passing more slowly than real time; if the nodes wait in busy loops, use --time real";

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
    loop {
        thread::sleep(POLL_INTERVAL);
        let clusters = ClusterStatus::all();
        if watch.elapsed() >= next_hint && clusters.iter().any(ClusterStatus::may_be_spinning) {
            // Ever more rarely, since the nodes may only be slow.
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

/// Counts the runs of a subject. On a terminal it has a bar.
pub(super) struct RunCounter {
    name: String,
    bar: Option<ProgressBar>,
    /// The finished runs and all runs, once any has finished.
    counts: Option<(u64, u64)>,
}

impl RunCounter {
    pub(super) const fn new(name: String) -> Self {
        Self {
            name,
            bar: None,
            counts: None,
        }
    }

    /// The description of the task that makes the runs.
    pub(super) fn description(&self) -> String {
        match self.counts {
            Some((done, total)) => format!("{}: {done} of {total} runs", self.name),
            None => format!("{}: first runs", self.name),
        }
    }

    /// Shows the number of runs that a task has finished.
    pub(super) fn update(&mut self, task: &Task, done: u64, total: u64) {
        if self.counts.replace((done, total)).is_none() && io::stderr().is_terminal() {
            let bar = output::add_bar().with_prefix(self.name.clone());
            if let Ok(style) =
                ProgressStyle::with_template("{prefix} {wide_bar} {pos}/{len} runs, {eta} left")
            {
                bar.set_style(style);
            }
            self.bar = Some(bar);
        }
        task.describe(self.description());
        if let Some(bar) = &self.bar {
            bar.set_length(total);
            bar.set_position(done);
            output::end_silence();
        }
    }

    /// Removes the bar.
    pub(super) fn end(&mut self) {
        self.bar = None;
    }
}
