//! `cargo bench --bench line`: measures a whole check and each of its stages, in client operations
//! per second.

#![allow(
    missing_docs,
    reason = "criterion's macros make an undocumented function"
)]

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use sibcheck_built_in::{AnyRecordedRun, run_store};
use sibcheck_campaign::{Purpose, Subject};
use sibcheck_checkers::judge;
use sibcheck_simulator::{
    nodes::StoreUnderTest,
    plans::{Plan, SeededChoices, Shape, generate},
};
use sibcheck_stores::Store;

/// The number of plans in one measurement, since their sizes differ.
const PLANS: u64 = 64;

fn draw(store: Store) -> Vec<Plan> {
    let shape = Shape::new(store);
    (0..PLANS)
        .map(|seed| generate(&shape, &mut SeededChoices::new(seed), String::new()))
        .collect()
}

fn line(criterion: &mut Criterion) {
    for store in Store::REPLICATED {
        let subject = StoreUnderTest::from(store);
        let plans = draw(store);
        let operations: usize = plans.iter().map(Plan::operations).sum();
        let histories: Vec<_> = plans
            .iter()
            .filter_map(|plan| match run_store(subject, plan, false).0 {
                AnyRecordedRun::Siblings(recorded) => Some(recorded.history),
                _ => None,
            })
            .collect();
        let mut group = criterion.benchmark_group(format!("three nodes, {store}"));
        group.throughput(Throughput::Elements(operations as u64));
        group.bench_function("plan, simulate and judge", |bencher| {
            bencher.iter(|| {
                let plans = draw(store);
                let runs = plans.iter().map(|plan| subject.run(plan, Purpose::Shrink));
                runs.collect::<Vec<_>>()
            });
        });
        group.bench_function("plan", |bencher| bencher.iter(|| draw(store)));
        group.bench_function("simulate", |bencher| {
            bencher.iter(|| {
                plans
                    .iter()
                    .map(|plan| run_store(subject, plan, false))
                    .collect::<Vec<_>>()
            });
        });
        group.bench_function("judge", |bencher| {
            bencher.iter(|| {
                let verdicts = plans.iter().zip(&histories);
                verdicts
                    .filter(|(plan, history)| judge(history, plan.claim).is_ok())
                    .count()
            });
        });
        group.finish();
    }
}

criterion_group!(benches, line);
criterion_main!(benches);
