//! Runs coordinators as futures, so that a protocol of several steps reads from top to bottom.
//!
//! There is no runtime and no I/O. A task suspends itself with a [`TaskCall`], the node carries that out, and resumes the
//! task with the response. One task runs at a time, in an order that depends only on the node's events.

use std::{
    collections::{BTreeSet, VecDeque},
    fmt,
    future::poll_fn,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    task::{self, Poll, Waker},
};

use super::{
    api::Response,
    mechanisms::{Mechanism, MechanismCounts},
    operation::{OpOutcome, RoutedOperation},
    routing::Routes,
};
use crate::{
    RegisterAnswer, RegisterRequest, RequestId,
    raft::{GroupId, freshness::ServedResponse},
    safeguards::{Safeguard, Safeguards},
};

/// What a suspended task waits for.
#[derive(Debug)]
#[expect(
    clippy::large_enum_variant,
    reason = "nearly every call is the large one"
)]
pub(super) enum TaskCall {
    /// The response of a group.
    Submit(GroupId, RegisterRequest<RoutedOperation>),
    /// The next tick.
    Sleep,
}

/// A coordinator at work.
pub(super) struct CoordinatorTask(Pin<Box<dyn Future<Output = ()> + Send + Sync>>);

impl fmt::Debug for CoordinatorTask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Task")
    }
}

/// What a node shares with its tasks.
#[derive(Debug, Default)]
pub(super) struct TaskContext {
    pub(super) routes: Routes,
    pub(super) ticks: u64,
    pub(super) counts: MechanismCounts,
    /// The regions for which a background task is running.
    pub(super) maintained: BTreeSet<GroupId>,
    /// The responses to clients that are ready.
    pub(super) replies: Vec<(RequestId, Response)>,
    /// The tasks that have not started.
    pub(super) spawned: VecDeque<CoordinatorTask>,
    call: Option<TaskCall>,
    response: Option<ServedResponse<OpOutcome>>,
}

/// A task's access to its node.
#[derive(Clone, Debug)]
pub(super) struct Coordinator {
    shared: Arc<Mutex<TaskContext>>,
    pub(super) me: u32,
    pub(super) safeguards: Safeguards,
}

impl Coordinator {
    pub(super) fn new(me: u32, safeguards: Safeguards) -> Self {
        Self {
            shared: Arc::default(),
            me,
            safeguards,
        }
    }

    /// Whether writes outside the first region take the steps of `ordering.rs`.
    pub(super) fn orders_writes(&self) -> bool {
        self.safeguards.has(Safeguard::OrderedWrites)
    }

    /// The lock is never contended. It only lets a node move between threads.
    pub(super) fn shared(&self) -> MutexGuard<'_, TaskContext> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Counts a tick, and returns their number.
    pub(super) fn tick(&self) -> u64 {
        let mut shared = self.shared();
        shared.ticks += 1;
        shared.ticks
    }

    pub(super) fn count(&self, mechanism: Mechanism) {
        self.shared().counts.add(mechanism);
    }

    /// Creates a task, which the node has to resume.
    pub(super) fn task<F: Future<Output = ()> + Send + Sync + 'static>(
        &self,
        task: impl FnOnce(Self) -> F,
    ) -> CoordinatorTask {
        CoordinatorTask(Box::pin(task(self.clone())))
    }

    /// Within a task: starts another one before the node's current event ends.
    pub(super) fn spawn<F: Future<Output = ()> + Send + Sync + 'static>(
        &self,
        task: impl FnOnce(Self) -> F,
    ) {
        let task = self.task(task);
        self.shared().spawned.push_back(task);
    }

    pub(super) fn reply(&self, id: RequestId, response: Response) {
        self.shared().replies.push((id, response));
    }

    /// Runs a task until it suspends itself or ends.
    pub(super) fn resume(
        &self,
        mut task: CoordinatorTask,
        response: Option<ServedResponse<OpOutcome>>,
    ) -> Option<(CoordinatorTask, TaskCall)> {
        self.shared().response = response;
        let _ = task
            .0
            .as_mut()
            .poll(&mut task::Context::from_waker(Waker::noop()));
        let call = self.shared().call.take()?;
        Some((task, call))
    }

    async fn suspend(&self, call: TaskCall) -> Option<ServedResponse<OpOutcome>> {
        self.shared().call = Some(call);
        let mut is_resumed = false;
        poll_fn(|_| {
            if std::mem::replace(&mut is_resumed, true) {
                Poll::Ready(())
            } else {
                Poll::Pending
            }
        })
        .await;
        self.shared().response.take()
    }

    /// Submits a request to this node's replica of a group, which forwards it to the leader.
    pub(super) async fn submit(
        &self,
        group: GroupId,
        request: RegisterRequest<RoutedOperation>,
    ) -> ServedResponse<OpOutcome> {
        let response = self.suspend(TaskCall::Submit(group, request)).await;
        response.unwrap_or(ServedResponse {
            answer: OpOutcome::Register(RegisterAnswer::Unavailable),
            basis: None,
        })
    }

    /// Waits for the next tick.
    pub(super) async fn sleep(&self) {
        self.suspend(TaskCall::Sleep).await;
    }
}
