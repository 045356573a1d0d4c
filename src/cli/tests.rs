//! A job is printed as a command that asks for the same job.

use std::{collections::BTreeSet, ffi::OsString};

use clap::CommandFactory;
use proptest::{
    prelude::*,
    sample::{Index, subsequence},
};
use sibcheck_simulator::{plans::Shape, workloads::Dialect};
use sibcheck_stores::Store;

use super::{Arguments, Command, parse};
use crate::{
    job::Job,
    property_tests::drawing,
    settings::{Options, store_bounds},
};

/// Each flag of a job, with some of its values. An empty text stands for none.
#[rustfmt::skip]
const FLAGS: &[(&str, &[&str])] = &[
    ("store", &["dotted", "dynamo:3-1-1", "faulty:last-writer-wins"]),
    ("bin", &["./node", "python3 'my node.py' --seed 1", "-dash", "a\nb $HOME"]),
    ("profile", &["a b/sibcheck.toml"]), ("program", &["raft", "it's"]), ("no-profile", &[""]), ("require-profile", &[""]),
    ("library", &["clock.py", "--x.py"]), ("call-timeout", &["3s", "1500ms"]),
    ("dialect", &["vc", "lin-kv+join", concat!(env!("CARGO_MANIFEST_DIR"), "/examples/dialects/basket.toml")]),
    ("nodes", &["1", "5"]), ("claim", &["eventual", "causal", "serializable"]),
    ("faults", &["all", "none", "crash,partition", "loss", "+pause,+crash", "-power-loss", "+pause,-stop,crash"]), ("replace-disks", &["", "false"]),
    ("recovers", &["", "false"]),
    ("log-never", &["panicked at"]), ("log-agree", &[r"term (?<key>\d+)"]), ("log-sometimes", &["it's, a"]),
    ("replica-monotonic", &["", "false"]), ("strict", &["true", "false"]), ("time", &["auto", "virtual"]),
    ("period", &["none", "1500ms"]), ("recovery", &["none", "2s 1ms"]), ("needs-quorum", &["", "false"]),
    ("response-timeout-ms", &["50"]), ("network", &["simulated", "namespaces"]), ("localhost-ports", &["5001,5002"]),
    ("max-down", &["1"]), ("converges-within", &["30m"]), ("upgrade-from", &["./old --fast"]), ("startup-timeout", &["90s"]), ("date", &["2030-01-31", "2030-01-31T12:00:01Z"]),
    ("env", &["A=b c,HOME", ","]), ("writable", &["a b,c"]), ("node-names", &["n0", "n1", "node", "x1,y2,z3"]),
    ("ops", &["30"]), ("clients", &["5"]), ("keys", &["2"]), ("groups", &["2"]),
    ("leave-out", &["none", "all,cas", "long-texts"]), ("max-txn-length", &["2"]),
    ("runs", &["7", "5,20,3"]), ("for", &["90s", "0s"]), ("shard", &["2/3"]), ("jobs", &["3"]), ("shrink-for", &["0s", "1h"]),
    ("limits", &["messages=2.5,median=1500ms", "availability=1"]), ("no-kept", &[""]), ("results", &["my results", "-"]),
    ("save-first", &[""]), ("topology", &["line", "tree2"]), ("latency", &["1500us"]), ("latency-dist", &["uniform"]),
    ("rate", &["20"]), ("for-time", &["2s"]), ("balanced", &[""]), ("steady-for", &["61s"]), ("fault-interval", &["10ms"]),
    ("writes-per-key", &["3"]), ("big-values", &["9000"]), ("mix-contexts", &[""]), ("bursts", &[""]),
    ("all-faults-at-once", &[""]), ("first", &[""]), ("corpus", &["pool"]), ("no-feedback", &[""]),
    ("skip-source", &["crash sites"]),
];

/// The flags that each test gives itself, or that only say how the report is written.
const OTHER_FLAGS: [&str; 5] = ["seed", "format", "output", "diagram", "verbose"];

fn word(name: &str, value: &str) -> String {
    match value {
        "" => format!("--{name}"),
        value => format!("--{name}={value}"),
    }
}

/// The job of a command line, unless that is refused.
fn job_of(words: impl IntoIterator<Item = String>) -> Option<Job> {
    let words: Vec<OsString> = words.into_iter().map(OsString::from).collect();
    match parse(&words).ok()?.0.command {
        Command::Check(arguments) => arguments.job().ok(),
        Command::Fuzz(arguments) => arguments.job().ok(),
        _ => None,
    }
}

fn job_with(command: &str, flags: &[String]) -> Option<Job> {
    let first = ["sibcheck", command, "--seed=1"].map(str::to_owned);
    job_of(first.into_iter().chain(flags.iter().cloned()))
}

fn reparsed(job: &Job) -> Option<Job> {
    job_of(shell_words::split(&job.to_string()).unwrap())
}

proptest! {
    #![proptest_config(drawing(150))]

    #[test]
    fn the_printed_command_of_a_job_parses_to_the_same_job(
        command in prop::sample::select(&["check", "fuzz"][..]),
        flags in subsequence(FLAGS, 1..25).prop_shuffle(),
        value: Index,
    ) {
        // A flag that contradicts an earlier one is left out.
        let mut typed = Vec::new();
        for (name, values) in flags {
            typed.push(word(name, values[value.index(values.len())]));
            if job_with(command, &typed).is_none() {
                typed.pop();
            }
        }
        let job = job_with(command, &typed).unwrap();
        prop_assert_eq!(reparsed(&job), Some(job.clone()), "{}", job);
        typed.reverse();
        prop_assert_eq!(job_with(command, &typed), Some(job));
    }
}

#[test]
fn every_flag_changes_the_job_and_is_printed() {
    let command = Arguments::command();
    let arguments = command.find_subcommand("fuzz").unwrap().get_arguments();
    let all: BTreeSet<_> = arguments.filter_map(clap::Arg::get_long).collect();
    assert_eq!(
        all,
        FLAGS
            .iter()
            .map(|(name, _)| *name)
            .chain(OTHER_FLAGS)
            .collect()
    );
    for (name, values) in FLAGS {
        let needed: Vec<_> = match *name {
            "latency-dist" => vec![word("latency", "1ms")],
            "for-time" => vec![word("rate", "5")],
            "fault-interval" | "writes-per-key" => vec![word("steady-for", "1s")],
            _ => Vec::new(),
        };
        for value in *values {
            let typed = [&needed[..], &[word(name, value)]].concat();
            let command = if job_with("check", &typed).is_some() {
                "check"
            } else {
                "fuzz"
            };
            let job = job_with(command, &typed).unwrap_or_else(|| panic!("{typed:?} is refused"));
            assert_ne!(job_with(command, &needed).as_ref(), Some(&job), "{typed:?}");
            assert_eq!(reparsed(&job), Some(job), "{typed:?}");
        }
    }
}

#[test]
fn the_date_now_is_printed_as_a_date() {
    let job = job_with("fuzz", &[word("date", "now")]).unwrap();
    let (typed, printed) = (
        job.options.date.unwrap(),
        reparsed(&job).unwrap().options.date.unwrap(),
    );
    assert_eq!((printed.date, printed.is_now), (typed.date, false));
}

/// The origin of a plan is printed without a job.
#[test]
fn bounds_have_the_same_flags_in_a_job_as_in_a_plan() {
    let mut shapes = vec![
        Shape::of_program(Dialect::Vc, 1),
        Shape::of_program(Dialect::LinKv, 3),
    ];
    for (name, values) in FLAGS {
        for job in values
            .iter()
            .filter_map(|value| job_with("check", &[word(name, value)]))
        {
            let stores =
                ["dotted", "dynamo", "raft:2pc"].map(|name| name.parse::<Store>().unwrap());
            shapes.extend(
                stores
                    .into_iter()
                    .filter_map(|store| store_bounds(&job.options, store).ok()),
            );
        }
    }
    // Only programs are given a time.
    shapes.retain(|shape| shape.store.is_none() || shape.time == shape.defaults().time);
    assert!(shapes.len() > 100);
    for shape in shapes {
        let job = Job {
            options: Options::of_bounds(&shape),
            ..Job::default()
        };
        assert_eq!(job.other_flags().concat(), shape.flags());
    }
}
