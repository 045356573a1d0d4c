//! Work on all cores, where there is enough of it.
//!
//! Histories with few operations are checked on the calling thread, since campaigns check many small histories on all
//! cores at once. Results do not depend on the number of threads, nor on the feature `parallel`.
//!
//! Tasks reach rayon as `dyn` closures, so that it is compiled once and not for each caller.

use std::ops::Range;

/// From so many operations on, work is divided.
const MANY: usize = 50_000;

/// Work that is called once, on any thread.
type Task<'t> = &'t mut (dyn FnMut() + Send);

/// What `work` returns for each item, in their order. It goes through so many operations.
pub(crate) fn map_each<T: Send, R: Send>(
    operations: usize,
    items: impl IntoIterator<Item = T>,
    work: impl Fn(T) -> R + Sync,
) -> Vec<R> {
    if operations < MANY {
        items.into_iter().map(work).collect()
    } else {
        map_beside(items, work, &mut || ())
    }
}

/// What `work` returns for each item, in their order. Other threads do it while this one calls `meanwhile`.
pub(crate) fn map_beside<T: Send, R: Send>(
    items: impl IntoIterator<Item = T>,
    work: impl Fn(T) -> R + Sync,
    meanwhile: &mut dyn FnMut(),
) -> Vec<R> {
    let mut slots: Vec<_> = items.into_iter().map(|item| (Some(item), None)).collect();
    let closures = slots.iter_mut();
    let closures = closures.map(|(item, result)| || *result = item.take().map(&work));
    let mut closures: Vec<_> = closures.collect();
    let mut tasks: Vec<_> = closures.iter_mut().map(|task| task as Task<'_>).collect();
    run(&mut tasks, meanwhile);
    slots.into_iter().filter_map(|(_, result)| result).collect()
}

/// What both return. Each goes through so many operations.
pub(crate) fn both<A: Send, B: Send>(
    operations: usize,
    one: impl Fn() -> A + Sync,
    other: impl Fn() -> B + Sync,
) -> (A, B) {
    let mut a = None;
    let mut b = None;
    if operations >= MANY {
        run(
            &mut [&mut || a = Some(one()), &mut || b = Some(other())],
            &mut || (),
        );
    }
    (a.unwrap_or_else(one), b.unwrap_or_else(other))
}

/// Divides the numbers below `items` among threads each of which has to go through all operations. Beyond a few threads
/// that takes longer than their work.
pub(crate) fn shares(operations: usize, items: usize) -> impl Iterator<Item = Range<usize>> {
    let shares = if operations < MANY {
        1
    } else {
        threads().min(4)
    };
    let size = items.div_ceil(shares).max(1);
    let starts = (0..items).step_by(size);
    starts.map(move |start| start..items.min(start + size))
}

/// How many tasks can run at once.
pub(crate) fn threads() -> usize {
    cfg_select! {
        feature = "parallel" => rayon::current_num_threads(),
        _ => 1,
    }
}

#[cfg(feature = "parallel")]
fn run(tasks: &mut [Task<'_>], meanwhile: &mut dyn FnMut()) {
    use rayon::iter::{IntoParallelIterator, ParallelIterator};
    rayon::in_place_scope(|scope| {
        scope.spawn(|_| tasks.into_par_iter().for_each(|task| task()));
        meanwhile();
    });
}

#[cfg(not(feature = "parallel"))]
fn run(tasks: &mut [Task<'_>], meanwhile: &mut dyn FnMut()) {
    meanwhile();
    for task in tasks {
        task();
    }
}
