//! Measures how well failures of the planted bugs shrink: for each bug, the client operations of
//! the shrunk plan, the number of plans tried and the seconds taken, over failures from many seeds.
//!
//! `cargo bench --bench shrink_sizes -- [SEEDS [NODES [STORE…]]]`

#![allow(
    clippy::print_stdout,
    clippy::disallowed_methods,
    reason = "its output is a table with times"
)]

#[path = "../../tests/support/bugs.rs"]
mod bugs;
#[path = "../../tests/support/runs.rs"]
mod runs;

use std::{env, time::Instant};

use sibcheck_simulator::plans::Shape;
use sibcheck_stores::Store;

use crate::runs::{Runs, shrink};

/// The distance between two seeds: far more runs than are needed to catch a bug.
const APART: u64 = 1_000;

/// The number of plans that are tried in ten seconds with a slow program.
const FEW: u64 = 100;

/// The value at this percentile.
fn percentile<T: Copy>(sorted: &[T], percent: usize) -> T {
    sorted[(sorted.len() - 1) * percent / 100]
}

fn main() {
    // Cargo adds `--bench`.
    let mut arguments = env::args().skip(1).filter(|word| word != "--bench");
    let seeds: u64 = arguments
        .next()
        .and_then(|seeds| seeds.parse().ok())
        .unwrap_or(100);
    let nodes = arguments
        .next()
        .and_then(|nodes| nodes.parse().ok())
        .unwrap_or(Shape::NODES);
    let named: Vec<Store> = arguments.filter_map(|name| name.parse().ok()).collect();
    let stores = if named.is_empty() {
        bugs::measured_bugs().collect()
    } else {
        named
    };
    println!(
        "| store | operations: median, 90 %, worst | after {FEW} tries | faults: median, worst | tries: median, worst | seconds: median, worst |"
    );
    println!("| --- | --- | --- | --- | --- | --- |");
    for store in stores {
        let mut sizes = Vec::new();
        let mut early = Vec::new();
        let mut faults = Vec::new();
        let mut tries = Vec::new();
        let mut seconds = Vec::new();
        for seed in (0..seeds).map(|seed| seed * APART) {
            let campaign = Runs {
                store,
                shape: Shape::with_nodes(store, nodes),
                seed,
                runs: APART,
                threads: 1,
            };
            let (_, Some(failure)) = campaign.run() else {
                println!("{store}: nothing failed from seed {seed} on");
                continue;
            };
            let few = shrink(store, &failure, FEW);
            early.push(few.plan.operations());
            let began = Instant::now();
            let shrunk = shrink(store, &failure, u64::MAX);
            seconds.push(began.elapsed().as_secs_f64());
            faults.push(shrunk.plan.faults.len());
            sizes.push(shrunk.plan.operations());
            tries.push(shrunk.tries);
        }
        sizes.sort_unstable();
        early.sort_unstable();
        faults.sort_unstable();
        tries.sort_unstable();
        seconds.sort_by(f64::total_cmp);
        if sizes.is_empty() {
            continue;
        }
        println!(
            "| `{store}` | {}, {}, {} | {}, {}, {} | {}, {} | {}, {} | {:.3}, {:.3} |",
            percentile(&sizes, 50),
            percentile(&sizes, 90),
            percentile(&sizes, 100),
            percentile(&early, 50),
            percentile(&early, 90),
            percentile(&early, 100),
            percentile(&faults, 50),
            percentile(&faults, 100),
            percentile(&tries, 50),
            percentile(&tries, 100),
            percentile(&seconds, 50),
            percentile(&seconds, 100),
        );
    }
}
