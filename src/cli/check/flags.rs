//! The flags of `sibcheck check`, and their translation into options.

use std::time::Duration;

use clap::{ArgGroup, Args, ValueHint};
use sibcheck_base::sorting::Order;
use sibcheck_campaign::WantedFaults;
use sibcheck_simulator::durations;
use sibcheck_stores::Store;

use crate::cli::{
    Failure,
    format::GivenFormat,
    library::LibraryFlags,
    lists,
    option_flags::SearchFlags,
    runs::{Budget, fresh_seed},
    selection::Selection,
};
use crate::{
    job::{Job, RESULTS_FOLDER, Selector},
    settings::{NamedDialect, Options, values::MAX_OPERATIONS},
};

/// Test a program, a library or a built-in store under faults
#[derive(Debug, Args)]
// What only says something about a program.
#[command(group = ArgGroup::new("program").multiple(true).conflicts_with("store"))]
#[command(after_help = "\
Examples:
  sibcheck check                     sibcheck.toml, or the reference stores
  sibcheck check --seed 7 --runs 10000               more runs, repeatable
  sibcheck check --store dotted --nodes 5 --faults partition,crash
  sibcheck check --store versioned --nodes 1         one node: claim linearizable
  sibcheck check --bin 'python3 node.py' --nodes 3
  sibcheck check --store faulty:last-writer-wins     a planted bug")]
pub(in crate::cli) struct Arguments {
    #[arg(long, value_name = "NAME", conflicts_with_all = ["bin", "profile", "program_name"], value_hint = ValueHint::Other, help = format!(
        "A built-in store; may be repeated: {} [default: without a program or library, versioned and dotted, and also dynamo and raft if they support the other options]", lists::stores(|_| true)
    ))]
    pub(in crate::cli) store: Vec<Store>,

    #[command(flatten)]
    pub(in crate::cli) selection: Selection,

    #[command(flatten)]
    pub(in crate::cli) library: LibraryFlags,

    #[arg(long, group = "program", value_name = "NAME|FILE", help = lists::DIALECTS)]
    dialect: Option<NamedDialect>,

    #[command(flatten)]
    declared: SearchFlags,

    #[command(flatten)]
    pub(in crate::cli) budget: Budget,

    /// The simulated length of each run, as in 20s; with --rate it gives the number of operations
    #[arg(long, value_name = "TIME", requires = "rate", conflicts_with = "ops", value_parser = durations::parse)]
    for_time: Option<Duration>,

    /// Show all statistics, every violation, and proofs in full
    #[arg(long)]
    pub(in crate::cli) verbose: bool,

    #[command(flatten)]
    pub(in crate::cli) format: GivenFormat,
}

impl Arguments {
    /// The options that the flags give.
    fn options(&self) -> Result<Options, Failure> {
        let mut options = self.declared.options()?;
        // Shards may name them in any order.
        if let Some(WantedFaults::Named(faults)) = &mut options.faults {
            faults.order();
            faults.dedup();
        }
        options.schedule.balanced |= self
            .budget
            .limits
            .is_some_and(|limits| limits.has_cost_limits());
        if let (Some(span), Some(rate)) = (self.for_time, options.conditions.rate) {
            let operations = span.as_millis() * u128::from(rate) / 1_000;
            let Ok(operations @ 1..=MAX_OPERATIONS) = u32::try_from(operations) else {
                let span = durations::format(span);
                return Err(Failure::usage(format!(
                    "--for-time {span} with --rate {rate} gives {operations} operations, and a run has 1 to \
                     {MAX_OPERATIONS}: correct one of them"
                )));
            };
            options.ops = Some(operations);
        }
        Ok(options)
    }

    /// The job that the flags ask for. Without a seed it gets a random one.
    pub(in crate::cli) fn job(&self) -> Result<Job, Failure> {
        let budget = &self.budget;
        Ok(Job {
            selector: Selector {
                stores: self.store.clone(),
                library: self.library.library.clone(),
                ..self.selection.selector()
            },
            dialect: self.dialect.clone(),
            options: self.options()?,
            seed: budget.seed.unwrap_or_else(fresh_seed),
            runs: budget.runs.clone(),
            shard: budget.shard,
            duration: budget.duration,
            jobs: budget.jobs,
            shrink_for: budget.shrink_for,
            call_timeout: self.library.call_timeout,
            limits: budget.limits,
            results: (budget.results != *RESULTS_FOLDER).then(|| budget.results.clone()),
            require_profile: self.selection.require_profile,
            no_kept: budget.no_kept,
            save_first: budget.save_first,
            skipped_sources: budget.skip_source.clone(),
            ..Job::default()
        })
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use sibcheck_checkers::Claim;
    use sibcheck_simulator::{plans::Shape, simulation::FaultName};
    use sibcheck_stores::Store;

    use super::*;

    #[derive(Parser)]
    struct CheckParser {
        #[command(flatten)]
        arguments: Arguments,
    }

    fn parse(line: &str) -> Arguments {
        let words = ["check"].into_iter().chain(line.split_whitespace());
        CheckParser::try_parse_from(words).unwrap().arguments
    }

    const DOTTED: Store = Store::DOTTED;

    fn shape(arguments: &Arguments, store: Store) -> Result<Shape, Failure> {
        Ok(crate::settings::store_bounds(&arguments.options()?, store)?)
    }

    #[test]
    fn faults_are_named_once_in_a_fixed_order() {
        let faults = |line: &str| shape(&parse(line), DOTTED).map(|shape| shape.faults);
        for line in ["--faults crash,partition", "--faults partition,crash,crash"] {
            assert_eq!(
                faults(line).unwrap(),
                [FaultName::Partition, FaultName::Crash]
            );
        }
        assert_eq!(faults("--faults none").unwrap(), []);
        assert!(
            !faults("--nodes 1")
                .unwrap()
                .into_iter()
                .any(FaultName::needs_peers)
        );
        assert!(shape(&parse("--faults leave"), "dynamo".parse().unwrap()).is_ok());
        for (line, word) in [
            ("--faults none,loss", "combined"),
            ("--faults fire", "\"fire\""),
            ("--faults partition --nodes 1", "--nodes"),
            ("--faults leave", "leave"),
        ] {
            let message = faults(line).unwrap_err().message;
            assert!(message.contains(word), "{message}");
        }
    }

    #[test]
    fn one_node_means_linearizable_and_the_reverse() {
        let decided = |line: &str| {
            let shape = shape(&parse(line), DOTTED).ok()?;
            Some((shape.nodes, shape.claim))
        };
        assert_eq!(decided(""), Some((3, Claim::Eventual)));
        assert_eq!(decided("--nodes 1"), Some((1, Claim::Linearizable)));
        assert_eq!(
            decided("--claim linearizable"),
            Some((1, Claim::Linearizable))
        );
        assert_eq!(
            decided("--nodes 1 --claim eventual"),
            Some((1, Claim::Eventual))
        );
        assert_eq!(decided("--nodes 2 --claim linearizable"), None);
    }

    #[test]
    fn the_flags_of_a_shape_parse_to_that_shape() {
        let dynamo = "dynamo".parse().unwrap();
        for line in [
            "",
            "--ops 50 --nodes 5 --faults loss,crash",
            "--ops 100 --nodes 3 --keys 3",
            "--nodes 1",
            "--nodes 1 --claim eventual --faults none --clients 9 --keys 1",
            "--claim linearizable --faults pause",
            "--claim eventual",
            "--faults all",
            "--latency 50ms --latency-dist exponential --rate 20",
            "--for-time 2s --rate 20",
        ] {
            for store in [Store::DOTTED, dynamo] {
                let requested = shape(&parse(line), store).unwrap();
                let again = shape(&parse(&requested.flags()), store).unwrap();
                assert_eq!(requested, again, "{line:?} became {:?}", requested.flags());
            }
        }
        let flags = |line: &str, store| shape(&parse(line), store).unwrap().flags();
        assert_eq!(flags("--nodes 3 --faults all", Store::DOTTED), "");
        assert_eq!(flags("--nodes 5 --keys 6 --ops 200", dynamo), "");
    }

    #[test]
    fn a_time_and_a_rate_give_the_number_of_operations() {
        let operations = |line: &str| shape(&parse(line), DOTTED).map(|shape| shape.operations);
        assert_eq!(operations("--rate 100 --for-time 20s").unwrap(), 2_000);
        for line in ["--rate 1 --for-time 10ms", "--rate 1000000 --for-time 1h"] {
            let message = operations(line).unwrap_err().message;
            assert!(message.contains("--for-time"), "{message}");
        }
    }
}
