//! Clients' requests to a cluster that is controlled step by step.

use sibcheck_checkers::history::{self, Status};
use sibcheck_simulator::{
    plans::{Plan, PlanStep},
    scenario::Request,
    simulation::Nanos,
};
use sibcheck_stores::Key;

use super::{ObjectOf, OperationOf, Steppable, SteppedCluster, run_until};
use crate::refusal::{MAX_VIRTUAL_TIME, Refusal};

/// A client's request and its result.
#[derive(Clone, Debug)]
pub struct RequestResult<A = history::Action> {
    /// The client.
    pub client: Key,
    /// The node that got the request.
    pub node: u32,
    /// Whether that node was down.
    pub down: bool,
    /// The recorded operations, one after the other.
    pub operations: Vec<history::Operation<A>>,
}

/// What a client does at present.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Standing {
    /// Nothing, since its last operation ended at this time.
    Free(Nanos),
    /// It waits for an answer.
    Waits,
    /// The result of its last operation stayed unknown. Like all clients in plans, it then does nothing more, and its
    /// user continues as a new client without any context.
    Gone,
}

impl<N: Steppable> SteppedCluster<N> {
    /// Whether the client of an operation still waits for its answer.
    pub(crate) fn is_open(&self, operation: &OperationOf<N>) -> bool {
        let given_up = Nanos(operation.invoked) + self.plan.timeout_ns;
        operation.status == Status::Info && self.now < given_up
    }

    /// The operations whose clients wait for an answer, by position.
    pub(crate) fn open(&self) -> Vec<usize> {
        let all = self.operations().iter().enumerate();
        let open = all.filter(|(_, operation)| self.is_open(operation));
        open.map(|(position, _)| position).collect()
    }

    fn standing(&self, player: usize) -> Standing {
        let steps = self.recorded.run.steps.iter();
        let operations = steps.zip(self.operations());
        let own = operations.filter(|((client, _), _)| *client == player);
        let Some(((_, step), last)) = own.last() else {
            return Standing::Waits;
        };
        match last.completed {
            Some(at) if step + 1 == self.plan.clients[player].len() => Standing::Free(Nanos(at)),
            None if !self.is_open(last) => Standing::Gone,
            _ => Standing::Waits,
        }
    }

    /// Sends a request of a client. Lets time pass until the answer or the timeout, which costs two runs, unless the request is
    /// `nowait`. Its answer is then among the operations later.
    ///
    /// # Errors
    ///
    /// When the client still waits for another answer, or the request would make the plan invalid.
    pub fn request(
        &mut self,
        current_client: &str,
        request: &Request,
    ) -> Result<RequestResult<ObjectOf<N>>, Refusal> {
        let client = request.client.as_deref().unwrap_or(current_client);
        let node = request
            .via
            .unwrap_or_else(|| N::usual_node(self, &request.key));
        let mut plan = self.plan.clone();
        let places = &mut sibcheck_simulator::scenario::Places::of(&plan);
        let acts = plan.acts_of(&request.operation, places)?;
        let at = self.next()?;
        let mut players = self.players.clone();
        let (player, free) = self.player(client, &mut players)?;
        plan.clients.resize(players.len(), Vec::new());
        let first = plan.clients[player].len();
        let key = plan.place_key(&request.key, places);
        let mut think_ns = at.since(free);
        for act in acts {
            plan.clients[player].push(PlanStep {
                think_ns,
                node,
                key,
                act,
                nowait: false,
            });
            think_ns = Nanos::ZERO;
        }
        plan.validated()?;
        let (ended, operations) = if request.nowait {
            (at, Vec::new())
        } else {
            self.awaited(&mut plan, (player, first), at)?
        };
        self.advance_to(plan, ended);
        self.answered = ended;
        self.players = players;
        Ok(RequestResult {
            client: client.into(),
            node,
            down: self.is_down(node),
            operations,
        })
    }

    /// The plan's client for a user, and since when it is free. Adds one if there is none that can go on.
    fn player(&self, client: &str, players: &mut Vec<Key>) -> Result<(usize, Nanos), Refusal> {
        let own = players.iter().rposition(|player| player == client);
        match own.map(|player| (player, self.standing(player))) {
            Some((player, Standing::Free(at))) => Ok((player, at)),
            Some((player, Standing::Waits)) => Err(Refusal::Waits(players[player].clone())),
            Some((_, Standing::Gone)) | None => {
                players.push(client.into());
                Ok((players.len() - 1, Nanos::ZERO))
            }
        }
    }

    /// The operations of a client from a step of the plan on, which begins at this time, and when the last one ends.
    /// Removes the steps after one that fails or whose result stays unknown: a user would not go on then.
    fn awaited(
        &self,
        plan: &mut Plan,
        (player, first): (usize, usize),
        at: Nanos,
    ) -> Result<(Nanos, Vec<OperationOf<N>>), Refusal> {
        let mut span = plan.timeout_ns;
        loop {
            let (_, recorded) = run_until::<N>(self.store, plan, at + span);
            let steps = recorded
                .run
                .steps
                .iter()
                .map(|(client, step)| (*client, *step));
            let own = steps.zip(recorded.history.operations);
            let own = own.filter(|((client, step), _)| *client == player && *step >= first);
            let mut own: Vec<_> = own
                .map(|((_, step), operation)| (step, operation))
                .collect();
            let stuck = own.iter().position(|(_, last)| last.status != Status::Ok);
            own.truncate(stuck.map_or(own.len(), |stuck| stuck + 1));
            let (step, last) = own.last().ok_or(Refusal::TooLong)?;
            let ended = Nanos(last.invoked) + plan.timeout_ns;
            let ended = last.completed.map_or(ended, Nanos);
            let is_last = stuck.is_some() || step + 1 == plan.clients[player].len();
            if is_last && ended <= at + span {
                plan.clients[player].truncate(step + 1);
                return Ok((
                    ended,
                    own.into_iter().map(|(_, operation)| operation).collect(),
                ));
            }
            if at + span > MAX_VIRTUAL_TIME {
                return Err(Refusal::TooLong);
            }
            span = span.times(2);
        }
    }
}
