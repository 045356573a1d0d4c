//! The worker pool. Tasks run in parallel, and their results come out in the order of the tasks, so that no result
//! depends on which thread was faster.

use std::{collections::BTreeMap, ops::ControlFlow, sync::Mutex};

/// Decides what the pool runs. Its methods are called by one thread at a time.
pub trait TaskSource: Send {
    /// The work of one worker.
    type Task;
    /// The result of a task.
    type Output: Send;

    /// The next task. A worker that gets none stops.
    fn next_task(&mut self) -> Option<Self::Task>;

    /// Takes the result of the earliest task that was not observed yet.
    fn observe(&mut self, output: Self::Output);
}

/// The number of processors.
pub fn processors() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Numbers the tasks of a task source, and passes it their results in that order.
struct Dispatcher<'s, S: TaskSource> {
    source: &'s mut S,
    started: u64,
    observed: u64,
    /// The results that wait for an earlier task, by the numbers of their tasks.
    finished: BTreeMap<u64, S::Output>,
}

impl<S: TaskSource> Dispatcher<'_, S> {
    /// Takes the result of a worker's task, and returns its next task. Both have their numbers.
    fn exchange(&mut self, result: Option<(u64, S::Output)>) -> Option<(u64, S::Task)> {
        self.finished.extend(result);
        while let Some(result) = self.finished.remove(&self.observed) {
            self.observed += 1;
            self.source.observe(result);
        }
        let task = self.source.next_task()?;
        self.started += 1;
        Some((self.started - 1, task))
    }
}

/// Executes the tasks of a task source, with a thread for each worker. The first worker gets the calling thread.
pub fn run<S: TaskSource, W: Send>(
    source: &mut S,
    workers: &mut [W],
    execute: impl Fn(&mut W, S::Task) -> S::Output + Sync,
) {
    let dispatcher = Mutex::new(Dispatcher {
        source,
        started: 0,
        observed: 0,
        finished: BTreeMap::new(),
    });
    let next = |result| dispatcher.lock().ok()?.exchange(result);
    let work = |worker: &mut W| {
        let mut result = None;
        while let Some((number, task)) = next(result) {
            result = Some((number, execute(worker, task)));
        }
    };
    let Some((first, others)) = workers.split_first_mut() else {
        return;
    };
    std::thread::scope(|scope| {
        for worker in others {
            scope.spawn(|| work(worker));
        }
        work(first);
    });
}

/// Executes a list of tasks, and returns their results up to the first at which `check` breaks.
pub fn map<T, R: Send, W: Send>(
    tasks: impl Iterator<Item = T> + Send,
    workers: &mut [W],
    execute: impl Fn(&mut W, T) -> R + Sync,
    check: impl FnMut(&R) -> ControlFlow<()> + Send,
) -> Vec<R> {
    let mut list = List {
        tasks: Some(tasks),
        check,
        results: Vec::new(),
    };
    run(&mut list, workers, execute);
    list.results
}

/// The task source of [`map`].
struct List<I, F, R> {
    /// `None` once `check` has ended it.
    tasks: Option<I>,
    check: F,
    results: Vec<R>,
}

impl<I: Iterator + Send, F: FnMut(&R) -> ControlFlow<()> + Send, R: Send> TaskSource
    for List<I, F, R>
{
    type Task = I::Item;
    type Output = R;

    fn next_task(&mut self) -> Option<I::Item> {
        self.tasks.as_mut()?.next()
    }

    fn observe(&mut self, result: R) {
        if self.tasks.is_some() {
            self.tasks.take_if(|_| (self.check)(&result).is_break());
            self.results.push(result);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;

    #[test]
    fn results_keep_their_order_and_end_at_the_first_break() {
        // Task 0 ends only after task 9 has begun.
        let barrier = Barrier::new(2);
        let execute = |(): &mut (), task| {
            if task == 0 || task == 9 {
                barrier.wait();
            }
            task
        };
        let until_three = |result: &u32| match result {
            3.. => ControlFlow::Break(()),
            _ => ControlFlow::Continue(()),
        };
        assert_eq!(map(0.., &mut [(); 2], execute, until_three), [0, 1, 2, 3]);
    }
}
