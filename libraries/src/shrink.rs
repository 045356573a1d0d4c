//! Shrinks a failing script: fewer steps, fewer replicas and keys, plainer steps.

use std::collections::BTreeSet;

use sibcheck_base::random::stable_hash;

use crate::{
    contract::Model,
    script::{Action, Context, Edit, MAX_RUN, Script, ScriptStep},
};

/// Edits that cost the square of a script's length are tried up to this many steps.
const MAX_STEPS_FOR_PAIRS: usize = 24;

/// Runs a script, and returns the part of it that fails, if it does.
pub(crate) type Fails<'a> = &'a mut dyn FnMut(&Script) -> Option<Script>;

struct Shrinker<'a> {
    best: Script,
    fails: Fails<'a>,
    is_over: &'a dyn Fn() -> bool,
    tried: BTreeSet<u64>,
}

/// Returns the smallest failing script that is found before the time is over.
pub(crate) fn shrink(script: Script, fails: Fails<'_>, is_over: &dyn Fn() -> bool) -> Script {
    let mut shrinker = Shrinker {
        best: script,
        fails,
        is_over,
        tried: BTreeSet::new(),
    };
    while !is_over()
        && (shrinker.fold_events()
            || shrinker.remove_ranges()
            || shrinker.rename()
            || shrinker.simplify()
            || shrinker.simplify_edits()
            || shrinker.write_locally()
            || shrinker.remove_and_edit())
    {}
    shrinker.best
}

impl Shrinker<'_> {
    /// Adopts a script if it fails. None is tried twice, so edits cannot go in circles.
    fn attempt(&mut self, script: &Script) -> bool {
        let is_new = !(self.is_over)()
            && *script != self.best
            && self.tried.insert(stable_hash(&script.to_json()));
        is_new
            && (self.fails)(script)
                .map(|smaller| self.best = smaller)
                .is_some()
    }

    fn remove_ranges(&mut self) -> bool {
        let before = self.best.steps.len();
        let mut size = before.next_power_of_two() / 2;
        while size > 0 {
            for start in (0..self.best.steps.len()).step_by(size).rev() {
                self.attempt(
                    &self
                        .best
                        .filtered(|at, _| !(start..start + size).contains(&at)),
                );
            }
            size /= 2;
        }
        self.best.steps.len() < before
    }

    /// Removes a replica, or gives a replica or key a lower number.
    fn rename(&mut self) -> bool {
        let script = self.best.clone();
        let mut used = BTreeSet::new();
        for mut step in script.steps.clone() {
            used.insert(step.key);
            used.extend(step.replicas_mut().map(|replica| *replica));
        }
        let free = (0..=used.len()).find(|number| !used.contains(number));
        used.into_iter().rev().any(|old| {
            self.attempt(&script.filtered(|_, step| step.replica != old))
                || (0..3).chain(free).filter(|new| *new < old).any(|new| {
                    let mut replicas = script.clone();
                    let mut keys = script.clone();
                    let numbers = replicas.steps.iter_mut().flat_map(ScriptStep::replicas_mut);
                    let numbers = numbers.chain(keys.steps.iter_mut().map(|step| &mut step.key));
                    numbers
                        .filter(|number| **number == old)
                        .for_each(|number| *number = new);
                    self.attempt(&replicas) || self.attempt(&keys)
                })
        })
    }

    fn simplify(&mut self) -> bool {
        let script = self.best.clone();
        (0..script.steps.len()).any(|at| {
            plainer(&script, at).into_iter().any(|action| {
                self.attempt(&with_step(
                    &script,
                    at,
                    ScriptStep {
                        action,
                        ..script.steps[at]
                    },
                ))
            })
        })
    }

    /// Gives a step fewer or plainer operations.
    fn simplify_edits(&mut self) -> bool {
        let script = self.best.clone();
        script.steps.iter().enumerate().any(|(at, step)| {
            let Action::Edits(edits) = &step.action else {
                return false;
            };
            (0..edits.len()).any(|changed| {
                let mut replacements = [None]
                    .into_iter()
                    .chain(plainer_edits(&edits[changed]).into_iter().map(Some));
                replacements.any(|replacement| {
                    let mut edits = edits.clone();
                    edits.splice(changed..=changed, replacement);
                    self.attempt(&with_step(
                        &script,
                        at,
                        ScriptStep::of_edits(step.replica, edits),
                    ))
                })
            })
        })
    }

    /// Replaces a sibling that comes from another replica by a blind write.
    fn write_locally(&mut self) -> bool {
        let script = self.best.clone();
        let action = Action::Update {
            function: "write".to_owned(),
            n: 0,
            context: Context::Blind,
        };
        script.model == Model::Siblings
            && script.steps.iter().enumerate().any(|(at, step)| {
                let Action::Merge(peer) = step.action else {
                    return false;
                };
                let local = with_step(
                    &script,
                    at,
                    ScriptStep {
                        action: action.clone(),
                        ..*step
                    },
                );
                peer != step.replica
                    && self.attempt(&local.filtered(|_, other| other.replica != peer))
            })
    }

    /// Replaces a long script of a clock by one run of events and a further event, which is enough to wrap a counter.
    fn fold_events(&mut self) -> bool {
        let script = self.best.clone();
        let function = match script.model {
            _ if script.steps.len() <= MAX_STEPS_FOR_PAIRS => return false,
            Model::Clock => "increment",
            Model::ProcessClock => "tick",
            _ => return false,
        };
        let run = |n| ScriptStep {
            replica: 0,
            key: 0,
            action: Action::Update {
                function: function.to_owned(),
                n,
                context: Context::Current,
            },
        };
        (0..MAX_RUN).any(|n| {
            let mut folded = script.clone();
            folded.steps = vec![run(n), run(0)];
            self.attempt(&folded)
        })
    }

    /// Removes a step, and removes or changes another one to make up for it.
    fn remove_and_edit(&mut self) -> bool {
        let script = self.best.clone();
        script.steps.len() <= MAX_STEPS_FOR_PAIRS
            && (0..script.steps.len()).any(|removed| {
                let shorter = script.filtered(|at, _| at != removed);
                (0..shorter.steps.len()).any(|other| {
                    self.attempt(&shorter.filtered(|at, _| at != other))
                        || alternatives(&shorter.steps[other])
                            .any(|step| self.attempt(&with_step(&shorter, other, step)))
                })
            })
    }
}

fn with_step(script: &Script, at: usize, step: ScriptStep) -> Script {
    let mut script = script.clone();
    script.steps[at] = step;
    script
}

/// Numbers below `n`, from 0 by halving the distance.
fn smaller(n: u64) -> impl Iterator<Item = u64> {
    (0..n.bit_width()).map(move |shift| n - (n >> shift))
}

/// The operation with fewer or narrower characters, or with lower numbers.
fn plainer_edits(edit: &Edit) -> Vec<Edit> {
    let shorter = smaller(edit.widths.len() as u64).map(|length| Edit {
        widths: (0..length).map(|_| 1).collect(),
        ..edit.clone()
    });
    let mut all: Vec<_> = shorter.collect();
    for (at, width) in edit.widths.iter().enumerate() {
        for narrower in [None].into_iter().chain((1..*width).map(Some)) {
            let mut plainer = edit.clone();
            plainer.widths.splice(at..=at, narrower);
            all.push(plainer);
        }
    }
    let amounts = edit.amount.into_iter().flat_map(smaller);
    all.extend(amounts.map(|amount| Edit {
        amount: (amount > 0).then_some(amount),
        ..edit.clone()
    }));
    all.extend(edit.shared.then(|| Edit {
        shared: false,
        ..edit.clone()
    }));
    all.extend((0..edit.delete).map(|delete| Edit {
        delete,
        ..edit.clone()
    }));
    all.extend((0..edit.key).map(|key| Edit {
        key,
        ..edit.clone()
    }));
    // A position is taken modulo a length, so some low number has the same meaning.
    all.extend(
        (0..edit.n.min(16))
            .chain(smaller(edit.n))
            .map(|n| Edit { n, ..edit.clone() }),
    );
    all
}

/// Plainer actions for a step.
fn plainer(script: &Script, at: usize) -> Vec<Action> {
    match &script.steps[at].action {
        Action::Update {
            function,
            n,
            context,
        } => {
            let update = |n, context| Action::Update {
                function: function.clone(),
                n,
                context,
            };
            let blind = matches!(context, Context::Of(_)).then(|| update(*n, Context::Blind));
            smaller(*n)
                .map(|n| update(n, *context))
                .chain([update(*n, Context::Current)])
                .chain(blind)
                .collect()
        }
        Action::Deliver(source) => vec![Action::Merge(script.steps[*source].replica)],
        Action::Diff(peer) => vec![Action::Merge(*peer)],
        Action::Decode(events) => smaller(*events).map(Action::Decode).collect(),
        _ => Vec::new(),
    }
}

/// The step at other replicas, with other peers, or with other numbers.
fn alternatives(step: &ScriptStep) -> impl Iterator<Item = ScriptStep> {
    let actions: Vec<_> = match &step.action {
        Action::Update {
            function,
            n,
            context,
        } => {
            let numbers = [0, 1, 2, n + 1, 2 * n + 1]
                .into_iter()
                .filter(|n| *n < MAX_RUN);
            numbers
                .map(|n| Action::Update {
                    function: function.clone(),
                    n,
                    context: *context,
                })
                .collect()
        }
        Action::Merge(_) | Action::Diff(_) | Action::Deliver(_) => {
            (0..3).map(Action::Merge).collect()
        }
        _ => Vec::new(),
    };
    let moved = (0..3).map(|replica| ScriptStep {
        replica,
        ..step.clone()
    });
    moved.chain(
        actions
            .into_iter()
            .map(|action| ScriptStep { action, ..*step }),
    )
}
