//! Decides registers with unique values in O(n log n) by zones.
//!
//! **What took effect.** If every observed value was written once, each observation identifies the
//! operation whose result it saw. An operation *counts* if it was acknowledged, or if one that
//! counts observed its result; no others count. By induction, whatever counts takes effect in every
//! order that explains the answers. So a compare-and-set with an unknown outcome counts if a read
//! shows its value; then the operation that wrote its expected value counts too, and so on down the
//! chain. If nothing wrote the value that a counting operation expected, there is no valid order.
//! Conversely, an operation that does not count has an unknown outcome, and no counting operation
//! saw it: an order of the others is a valid order of all.
//!
//! **Blocks.** A *state* is what a counting write, compare-and-set or append produced, or the
//! initial value. With unique values, each state is produced at one moment. The operation that
//! replaces it (the compare-and-set that expects it, or an append whose result shows that it
//! extended this state) comes directly after the reads of that state. Two such operations are a
//! violation, and so are operations that wait for each other in a cycle. So a write, the reads of
//! its value, the operation that replaced it, the reads of the new value, and so on, follow each
//! other without any other counting operation in between: a *block*. A block begins with a write,
//! with an append whose result nothing saw (equivalent to a write of a value that nothing reads),
//! or with the initial value, which is treated as a write before all time.
//!
//! **The criterion.** The register is linearizable iff
//!
//! 1. within each block, no later operation completes before an earlier one is invoked, and
//! 2. no two blocks precede each other. `A` precedes `B` if something in `A` completes before
//!    something in `B` is invoked: if `f(A) < l(B)`, where `f` is the first completion in a block
//!    and `l` the last invocation.
//!
//! Both are necessary, since a block stays together in every order. They are sufficient if the
//! blocks can be ordered consistently with "precedes": then this order of blocks, each in its own
//! order, agrees with real time. Such an order exists. Assume a shortest cycle `B1`, `B2`, … of
//! three or more blocks, each preceding the next, and let `B1` be the one with the least `f`. Then
//! `f(B1) ≤ f(B2) < l(B3)`, so `B1` precedes `B3`, and the cycle was not the shortest.
//!
//! **Zones.** The zone of a block is the interval between `f` and `l`. If `f < l` it is *forward*:
//! the register held the block's values throughout. Otherwise it is *backward*: the block fits into
//! a single moment between the two. So condition 2 says that no two forward zones overlap, and that
//! no backward zone lies inside a forward one; two backward zones cannot precede each other.
//! Gibbons and Korach (1997, §4) show this for blocks of one write and its reads.
//!
//! **Refused compare-and-sets.** If no operation can have written the expected value, and it is not
//! the initial value either, the compare-and-set is refused in every state. It can then be added to
//! any order of the others that agrees with real time, because real time is transitive. Any other
//! refused compare-and-set only says that the register held one of many states, so the key is left
//! to the search.
//!
//! **Appends.** If none of the written and appended strings is a prefix of another, a string that
//! was read can be cut in one way only (`appends.rs`). Then every piece counts, and each append
//! replaced the state before it, like a compare-and-set that expects this state.
//!
//! None of this depends on the order in which the operations are listed.

use super::{
    appends,
    history::{Action, OpId, RegisterHistory, Time},
    observed::{Local, Obstacle, Proof, Register, RelevantOperation},
    verdict::RegisterFinding,
};

/// Decides one key, given its operations, all of which count.
///
/// # Errors
///
/// When the values are not unique, or the key is not linearizable.
pub(super) fn check(history: &RegisterHistory, ops: &[RelevantOperation]) -> Result<(), Obstacle> {
    let mut register = Register {
        history,
        ops,
        observes: vec![None; ops.len()],
        applied: Vec::with_capacity(ops.len()),
        observers: Vec::new(),
    };
    let answered = ops.iter().map(|operation| operation.answered);
    register.applied.extend(answered);
    if ops.iter().any(RelevantOperation::appends) {
        appends::resolve(&mut register)?;
    } else if let Err(obstacle) = resolve(&mut register) {
        return Err(match (obstacle, register.unwritten()) {
            (Obstacle::NotUnique, Some(proof)) => proof.into(),
            (obstacle, _) => obstacle,
        });
    }
    Blocks::new(&register)?.check()
}

impl Register<'_> {
    /// A proof that some observation saw a value that nothing can have written. It does not require
    /// unique values.
    fn unwritten(&self) -> Option<Proof> {
        let mut written: Vec<u32> = self
            .locals()
            .filter_map(|local| match self.op(local).action {
                Action::Write(value)
                | Action::CompareAndSet {
                    new: value,
                    swapped: true,
                    ..
                } => Some(value),
                Action::Read(_)
                | Action::CompareAndSet { swapped: false, .. }
                | Action::Append(_) => None,
            })
            .chain([self.history.tables.initial])
            .collect();
        written.sort_unstable();
        self.locals().find_map(|local| {
            let observed = match self.op(local).action {
                Action::Read(value) => value?,
                Action::CompareAndSet {
                    expected,
                    swapped: true,
                    ..
                } => expected,
                Action::Write(_)
                | Action::CompareAndSet { swapped: false, .. }
                | Action::Append(_) => return None,
            };
            let nowhere = written.binary_search(&observed).is_err();
            let certain = self.op(local).answered;
            (certain && nowhere).then(|| self.never_written(local, observed))
        })
    }
}

/// Finds the state that each observation saw, for a key without appends.
fn resolve(register: &mut Register<'_>) -> Result<(), Obstacle> {
    let mut writers: Vec<(u32, Local)> = Vec::new();
    for local in register.locals() {
        match register.op(local).action {
            Action::Write(value)
            | Action::CompareAndSet {
                new: value,
                swapped: true,
                ..
            } => writers.push((value, local)),
            Action::Read(_) | Action::CompareAndSet { swapped: false, .. } | Action::Append(_) => {}
        }
    }
    writers.sort_unstable();
    let initial = (register.history.tables.initial, register.initial());
    // The only operation that can have written a value.
    let writer = |value: u32| -> Result<Option<Local>, Obstacle> {
        let from = writers.partition_point(|(written, _)| *written < value);
        let mut found = writers[from..]
            .iter()
            .take_while(|(written, _)| *written == value)
            .map(|(_, local)| *local)
            .chain((initial.0 == value).then_some(initial.1));
        let first = found.next();
        match found.next() {
            Some(_) => Err(Obstacle::NotUnique),
            None => Ok(first),
        }
    };
    let mut to_resolve = Vec::new();
    for local in register.locals() {
        to_resolve.push(local);
        while let Some(local) = to_resolve.pop() {
            let operation = register.op(local);
            if !register.applied[local.at()] {
                continue;
            }
            let observed = match operation.action {
                Action::Read(Some(value)) => value,
                Action::CompareAndSet {
                    expected, swapped, ..
                } => {
                    if !swapped {
                        match writer(expected) {
                            Ok(None) => continue,
                            _ => return Err(Obstacle::NotUnique),
                        }
                    }
                    expected
                }
                Action::Read(None) | Action::Write(_) | Action::Append(_) => continue,
            };
            let Some(state) = writer(observed)? else {
                return Err(register.never_written(local, observed).into());
            };
            register.observes[local.at()] = Some(state);
            // This operation was only now shown to have taken effect, and may have been skipped
            // before.
            if register.show(state, local) {
                to_resolve.push(state);
            }
        }
    }
    Ok(())
}

/// A point on the time line; 0 is before everything.
type Moment = u64;

fn moment(time: Time) -> Moment {
    time.saturating_add(1)
}

/// The interval between the first completion of a block and its last invocation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Zone {
    first_completion: Moment,
    last_invocation: Moment,
    /// The first state of the block.
    base: Local,
}

/// All states; the initial one comes last.
struct Blocks<'r, 'h> {
    register: &'r Register<'h>,
    states: Vec<StateFate>,
}

/// What became of a state.
#[derive(Clone, Copy, Default)]
struct StateFate {
    /// The operation that replaced it.
    next: Option<Local>,
    /// The read of it that completed first.
    first: Option<Local>,
    /// The read of it that was invoked last.
    last: Option<Local>,
}

/// One state of a block, and its first and last read.
#[derive(Clone, Copy)]
struct Phase {
    /// The operation that produced it, or the number of the initial state.
    state: Local,
    first: Option<Local>,
    last: Option<Local>,
}

impl<'r, 'h> Blocks<'r, 'h> {
    fn new(register: &'r Register<'h>) -> Result<Self, Obstacle> {
        let mut blocks = Self {
            register,
            states: vec![StateFate::default(); register.ops.len() + 1],
        };
        for local in register.locals() {
            let Some(state) = register.observed(local) else {
                continue;
            };
            let at = state.at();
            if register.produces(local) {
                if let Some(other) = blocks.states[at].next.replace(local) {
                    let ops = [other, local].map(|local| register.id(local));
                    let finding = RegisterFinding::ReplacedTwice { ops };
                    let proof = register.proof([other, local, state], finding);
                    return Err(proof.into());
                }
            } else if register.applied[local.at()] {
                let first = blocks.states[at].first;
                if first.is_none_or(|first| blocks.completed(local) < blocks.completed(first)) {
                    blocks.states[at].first = Some(local);
                }
                let last = blocks.states[at].last;
                if last.is_none_or(|last| blocks.invoked(local) > blocks.invoked(last)) {
                    blocks.states[at].last = Some(local);
                }
            }
        }
        Ok(blocks)
    }

    /// The time by which a state had certainly been produced, or a read of it had completed.
    fn completed(&self, local: Local) -> Moment {
        if local == self.register.initial() {
            return 0;
        }
        moment(self.register.op(local).effective_by)
    }

    fn invoked(&self, local: Local) -> Moment {
        if local == self.register.initial() {
            return 0;
        }
        moment(self.register.op(local).invoked)
    }

    /// The states of the block that begins with this state.
    fn phases(&self, base: Local) -> impl Iterator<Item = Phase> + '_ {
        let phase = |state: Local| Phase {
            state,
            first: self.states[state.at()].first,
            last: self.states[state.at()].last,
        };
        let next = |phase: &Phase| self.states[phase.state.at()].next;
        std::iter::successors(Some(phase(base)), move |last| next(last).map(phase))
    }

    fn check(&self) -> Result<(), Obstacle> {
        let register = self.register;
        let mut forward = Vec::new();
        let mut backward = Vec::new();
        let mut produced = 0_usize;
        let mut reached = 0_usize;
        for base in register.locals().chain([register.initial()]) {
            if base != register.initial() {
                if !register.produces(base) {
                    continue;
                }
                produced += 1;
                if register.observed(base).is_some() {
                    continue;
                }
            }
            let (zone, phases) = self.zone(base)?;
            reached += phases;
            if zone.first_completion < zone.last_invocation {
                forward.push(zone);
            } else {
                backward.push(zone);
            }
        }
        if reached <= produced {
            return Err(self.circle().into());
        }
        forward.sort_unstable();
        for pair in forward.windows(2) {
            if pair[1].first_completion < pair[0].last_invocation {
                return Err(self.conflict(pair[0], pair[1]).into());
            }
        }
        for zone in backward {
            let before = forward
                .partition_point(|other| other.first_completion < zone.last_invocation)
                .checked_sub(1);
            let around = before.map(|at| forward[at]);
            if let Some(around) =
                around.filter(|around| zone.first_completion < around.last_invocation)
            {
                return Err(self.conflict(around, zone).into());
            }
        }
        Ok(())
    }

    /// The zone of a block, and the number of its states.
    fn zone(&self, base: Local) -> Result<(Zone, usize), Obstacle> {
        let mut first_completion = Moment::MAX;
        let mut last_invocation = 0;
        let mut states = 0;
        for phase in self.phases(base) {
            states += 1;
            let reads = phase.first.zip(phase.last);
            for (completes, invoked) in [(phase.state, phase.state)].into_iter().chain(reads) {
                let completed = self.completed(completes);
                if completed < last_invocation {
                    return Err(self.disorder(base, states - 1, completes).into());
                }
                first_completion = first_completion.min(completed);
                last_invocation = last_invocation.max(self.invoked(invoked));
            }
        }
        let zone = Zone {
            first_completion,
            last_invocation,
            base,
        };
        Ok((zone, states))
    }

    /// The proof that a block has no valid order: `early`, in the phase `at`, completed before an
    /// operation that has to come before it was invoked.
    fn disorder(&self, base: Local, at: usize, early: Local) -> Proof {
        let register = self.register;
        let phases: Vec<Phase> = self.phases(base).take(at + 1).collect();
        let completed = self.completed(early);
        // Takes the nearest such operation, to keep the proof short.
        let mut late = (0, base);
        for (number, phase) in phases.iter().enumerate() {
            for candidate in [phase.state].into_iter().chain(phase.last) {
                let before = number < at || (candidate == phase.state && early != phase.state);
                if before && self.invoked(candidate) > completed {
                    late = (number, candidate);
                }
            }
        }
        let (from, late) = late;
        let finding = if late == phases[from].state {
            RegisterFinding::BeforeItsWrite {
                op: register.id(early),
                write: register.id(late),
            }
        } else {
            RegisterFinding::Stale {
                op: register.id(late),
                gone_by: register.id(early),
            }
        };
        let states = phases[from..].iter().map(|phase| phase.state);
        register.proof(states.chain([early, late]), finding)
    }

    /// The proof that some operations wait for each other in a cycle, so that their block has no
    /// first state.
    fn circle(&self) -> Proof {
        let register = self.register;
        let mut reached = vec![false; register.ops.len() + 1];
        for base in register.locals().chain([register.initial()]) {
            if base == register.initial()
                || register.produces(base) && register.observed(base).is_none()
            {
                for phase in self.phases(base) {
                    reached[phase.state.at()] = true;
                }
            }
        }
        let mut waiting = register.locals();
        let waiting = waiting.find(|op| register.produces(*op) && !reached[op.at()]);
        let mut circle: Vec<Local> = waiting.into_iter().collect();
        while let Some(&at) = circle.last() {
            let before = register.observed(at);
            let before = before.filter(|before| *before != register.initial());
            let Some(before) = before.filter(|before| *before != circle[0]) else {
                break;
            };
            circle.push(before);
        }
        let op = circle.first().map_or(OpId(0), |op| register.id(*op));
        register.proof(circle, RegisterFinding::Circle { op })
    }

    /// The proof that two blocks each have to come before the other.
    fn conflict(&self, outer: Zone, inner: Zone) -> Proof {
        let around = self.span(outer.base, inner.last_invocation, inner.first_completion);
        let within = self.span(
            inner.base,
            self.invoked(around.after),
            self.completed(around.before),
        );
        // The finding describes one value as having come back; if one is the initial value, it is
        // that one.
        let (around, within) = if within.before == self.register.initial() {
            (within, around)
        } else {
            (around, within)
        };
        let register = self.register;
        let id = |local: Local| register.id(local);
        let finding = RegisterFinding::CameBack {
            before: (around.before != register.initial()).then(|| id(around.before)),
            after: id(around.after),
            between: [id(within.after), id(within.before)],
        };
        let ends = [around.before, around.after, within.before, within.after];
        let locals = around.states.into_iter().chain(within.states).chain(ends);
        register.proof(locals, finding)
    }

    /// The shortest part of a block from an operation that completed before `invoked` to one that
    /// was invoked after `completed`.
    fn span(&self, base: Local, invoked: Moment, completed: Moment) -> Span {
        let mut best: Option<(usize, Span)> = None;
        let mut before = None;
        let mut after = None;
        let mut states = Vec::new();
        for (at, phase) in self.phases(base).enumerate() {
            states.push(phase.state);
            let mut early = [phase.state].into_iter().chain(phase.first);
            if let Some(op) = early.find(|op| self.completed(*op) < invoked) {
                before = Some((at, op));
            }
            let mut late = [phase.state].into_iter().chain(phase.last);
            if let Some(op) = late.find(|op| self.invoked(*op) > completed) {
                after = Some((at, op));
            }
            if let (Some((from, before)), Some((to, after))) = (before, after) {
                let reads = [(from, before), (to, after)];
                let reads = reads.iter().filter(|(at, op)| states[*at] != *op).count();
                let cost =
                    2 * from.abs_diff(to) + reads - usize::from(reads == 2 && before == after);
                if best.as_ref().is_none_or(|(least, _)| cost < *least) {
                    let states = states[from.min(to)..=from.max(to)].to_vec();
                    best = Some((
                        cost,
                        Span {
                            before,
                            after,
                            states,
                        },
                    ));
                }
            }
        }
        best.map_or_else(
            || Span {
                before: base,
                after: base,
                states: vec![base],
            },
            |(_, span)| span,
        )
    }
}

/// A part of a block, in a conflict with another block.
struct Span {
    /// An operation that completed before the part of the other block began.
    before: Local,
    /// An operation that was invoked after the part of the other block ended.
    after: Local,
    /// The operations that produced the states in between.
    states: Vec<Local>,
}
