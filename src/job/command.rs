//! Prints a job as a command. Flags have a fixed order and spelling, so equal jobs give equal commands.

use std::{
    fmt::{self, Display},
    path::PathBuf,
    time::Duration,
};

use sibcheck_campaign::WantedFaults;
use sibcheck_search::{
    Mode,
    rust_test::{RUNS, SEED, test_name},
};
use sibcheck_simulator::simulation::Nanos;
use sibcheck_stores::Store;

use super::Job;
use crate::{profile::values::fault_names, settings::Options};

/// What selects the subjects of a command. It is printed as its flags, each after a space.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Selector {
    pub(crate) stores: Vec<Store>,
    pub(crate) profile: Option<PathBuf>,
    pub(crate) program: Option<String>,
    pub(crate) bin: Option<String>,
    pub(crate) no_profile: bool,
    pub(crate) library: Option<PathBuf>,
}

/// A flag with its value, after a space.
pub(crate) fn flag(name: &str, value: &str) -> String {
    // A word of its own would be taken for a flag.
    let separator = if value.starts_with('-') { '=' } else { ' ' };
    format!(" --{name}{separator}{}", shell_words::quote(value))
}

/// Flags, each after a space. Those without a value are left out.
#[derive(Default)]
struct Flags(String);

impl Flags {
    fn value(mut self, name: &str, value: Option<impl Display>) -> Self {
        self.0
            .extend(value.map(|value| flag(name, &value.to_string())));
        self
    }

    fn path(self, name: &str, path: Option<&PathBuf>) -> Self {
        self.value(name, path.map(|path| path.to_string_lossy()))
    }

    fn time(self, name: &str, time: Option<Duration>) -> Self {
        self.word(name, time.map(humantime::format_duration))
    }

    fn nanos(self, name: &str, time: Option<Nanos>) -> Self {
        self.time(name, time.map(|time| Duration::from_nanos(time.0)))
    }

    /// Adds a value without its spaces.
    fn word(self, name: &str, value: Option<impl Display>) -> Self {
        self.value(name, value.map(|value| value.to_string().replace(' ', "")))
    }

    fn switch(self, name: &str, is_on: bool) -> Self {
        self.boolean(name, is_on.then_some(true))
    }

    fn boolean(mut self, name: &str, value: Option<bool>) -> Self {
        self.0
            .extend(value.map(|is_on| format!(" --{name}{}", if is_on { "" } else { "=false" })));
        self
    }

    fn options(self, options: &Options) -> Self {
        let Options {
            conditions,
            schedule,
            ..
        } = options;
        let faults = options.faults.as_ref().and_then(|faults| match faults {
            WantedFaults::Usual => None,
            WantedFaults::All => Some("all".to_owned()),
            WantedFaults::Named(faults) => Some(fault_names(faults).join(",")),
        });
        self.switch("all-faults-at-once", options.no_ladder)
            .value("ops", options.ops)
            .value("nodes", options.nodes)
            .value("clients", options.clients)
            .value("keys", options.keys)
            .value("groups", options.groups)
            .value("faults", faults)
            .value("leave-out", options.leave_out)
            .value("time", options.time)
            .value(
                "topology",
                Some(conditions.topology).filter(|topology| !topology.is_usual()),
            )
            .value("rate", conditions.rate)
            .value("big-values", conditions.big_values)
            .nanos("latency", conditions.latency)
            .word("period", options.period)
            .word("recovery", options.recovery)
            .value(
                "latency-dist",
                Some(conditions.distribution).filter(|kind| !kind.is_usual()),
            )
            .value("claim", options.claim)
            .value("max-txn-length", options.max_txn_length)
            .boolean("needs-quorum", options.agrees_first)
            .switch("bursts", options.bursts)
            .switch("mix-contexts", conditions.mixes_contexts)
            .boolean("replica-monotonic", options.replica_monotonic)
            .value("node-names", options.node_names.as_ref())
            .boolean("strict", options.strict)
            .value("localhost-ports", options.localhost_ports.as_ref())
            .value("date", options.date.map(|start| start.date))
            .value("env", options.only_env.as_ref())
            .switch("balanced", schedule.balanced)
            .nanos("steady-for", schedule.steady_for)
            .nanos("fault-interval", schedule.fault_interval)
            .value("writes-per-key", schedule.writes_per_key)
            .value("max-down", options.max_down)
            .value("network", options.network)
            .boolean("replace-disks", options.replace_disks)
            .value("response-timeout-ms", options.patience_ms)
            .time("startup-timeout", options.start_patience)
    }
}

impl Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let flags = self
            .stores
            .iter()
            .fold(Flags::default(), |flags, store| {
                flags.value("store", Some(store))
            })
            .path("profile", self.profile.as_ref())
            .value("program", self.program.as_ref())
            .value("bin", self.bin.as_ref())
            .switch("no-profile", self.no_profile)
            .path("library", self.library.as_ref());
        f.write_str(&flags.0)
    }
}

impl Job {
    /// Its flags besides the selector, the seed, the runs and the shard: those that are printed before the seed, and the rest.
    pub(crate) fn other_flags(&self) -> [String; 2] {
        let first = Flags::default()
            .value(
                "dialect",
                self.dialect.as_ref().map(|dialect| &dialect.name),
            )
            .time("call-timeout", self.call_timeout);
        let rest = Flags::default()
            .options(&self.options)
            .value("limits", self.limits)
            .time("for", self.duration)
            .value("jobs", self.jobs)
            .time("shrink-for", self.shrink_for)
            .path("results", self.results.as_ref())
            .path("corpus", self.corpus.as_ref())
            .switch("save-first", self.save_first)
            .switch("first", self.first)
            .switch("mutate", self.mutate)
            .switch("no-feedback", self.no_feedback)
            .switch("require-profile", self.require_profile)
            .switch("no-kept", self.no_kept);
        [first.0, rest.0]
    }
}

impl Display for Job {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let command = match self.mode {
            Mode::Check => "check",
            Mode::Fuzz => "fuzz",
            Mode::RustTest => {
                let (runs, test) = (
                    self.runs.last().unwrap_or(&1),
                    test_name().unwrap_or_default(),
                );
                return write!(f, "{SEED}={} {RUNS}={runs} cargo test {test}", self.seed);
            }
        };
        let [first, rest] = self.other_flags();
        write!(
            f,
            "sibcheck {command}{}{first} --seed {}",
            self.selector, self.seed
        )?;
        // The list ends before the first level that was not reached, and its last number applies to all that follow.
        let mut runs: Vec<_> = self.runs.iter().take_while(|runs| **runs > 0).collect();
        while let [.., last, again] = runs[..]
            && last == again
        {
            runs.pop();
        }
        for (at, number) in runs.iter().enumerate() {
            write!(f, "{}{number}", if at == 0 { " --runs " } else { "," })?;
        }
        write!(f, "{rest}{}", self.shard.flag())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_are_printed_up_to_the_last_that_was_reached() {
        for (runs, printed) in [
            (vec![30, 20, 20], " --runs 30,20"),
            (vec![3, 3, 3], " --runs 3"),
            (vec![30, 0, 0], " --runs 30"),
            (vec![4, 5, 4], " --runs 4,5,4"),
            (vec![], ""),
        ] {
            let job = Job {
                runs,
                ..Job::default()
            };
            assert_eq!(job.to_string(), format!("sibcheck check --seed 0{printed}"));
        }
    }
}
