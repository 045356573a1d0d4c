//! The analysis of a history: the result of every invariant, before any claim is checked.
//!
//! Invariants are tested once, key by key and independently of each other. The verdict on a promise
//! selects the results that belong to it, so one analysis can check several claims.

use sibcheck_base::sorting::Gather as _;

use crate::{
    claim::{Claim, Promise},
    history::{History, OpId},
    index::number,
    parallel::{both, map_each},
    siblings::{
        causality::{KeyView, ReadView},
        clock_table::ClockTable,
        happens_before::Causes,
        informative::{self, follows_two_writes},
        invariants::{self, CheckInput, LocalResults},
        provenance::{HistoryError, OpKind, Provenance},
        report_order,
        semantics::Semantics,
        situations::{Situation, Situations},
    },
    sorting::Order,
    verdict::{ExerciseCounts, Invariant, Outcome, Reason, Unknown, Verdict, Violation},
};

/// The results that are needed to check some promises.
pub(crate) struct SiblingAnalysis {
    keys: Vec<KeyResults>,
    situations: Situations,
    semantics: Semantics,
    /// True when causality was promised, but there are too many clients to test it.
    too_many_clients: bool,
}

/// The results of one key.
struct KeyResults {
    exercised: ExerciseCounts,
    violations: Vec<Violation>,
    /// True when something was lost for a reason other than wrong versions.
    lost_beside_versions: bool,
    /// The dropped siblings that a lost write supersedes.
    superseded_drops: Vec<OpId>,
    situations: Situations,
    /// Why a lost update could go unnoticed on this key.
    no_final_read: Option<Reason>,
    /// Why it is undecided whether the key's operations have a linearization.
    order_is_open: Option<Reason>,
    /// True when a read was invoked after two writes of the key had completed, or certainly saw two
    /// writes.
    has_informative_read: bool,
    /// True when this also holds for a read whose visible set is known exactly.
    has_exact_informative_read: bool,
}

impl SiblingAnalysis {
    /// Tests every invariant that any of `promises` includes.
    pub(crate) fn of(history: &History, promises: &[Promise]) -> Result<Self, HistoryError> {
        let provenance = Provenance::of(history)?;
        let over_all_keys = |promise: &Promise| promise.includes(Invariant::Causality);
        let over_all_keys = promises.iter().any(over_all_keys);
        let operations = history.operations.len();
        let (local, causes) = both(
            operations,
            || LocalResults::of_keys(&provenance),
            || over_all_keys.then(|| Causes::of(&provenance)),
        );
        let causes = causes.as_ref();
        let keys = map_each(operations, 0..number(history.keys.len()), |key| {
            let local = &local[key as usize];
            KeyResults::of(&provenance, key, causes, local, promises)
        });
        let mut situations = Situations::default();
        situations.count_up(Situation::UnknownOutcome, provenance.unknown_writes());
        for key in &keys {
            situations.add(&key.situations);
        }
        Ok(Self {
            keys,
            situations,
            semantics: provenance.semantics,
            too_many_clients: causes.is_some_and(Causes::are_too_many),
        })
    }

    /// The verdict on a promise, which must be one of those that the analysis was made for.
    pub(crate) fn verdict(&self, promise: Promise) -> Verdict {
        let claim = promise.claim;
        let mut exercised = ExerciseCounts::default();
        let mut violations = Vec::new();
        let mut unknown = Vec::new();
        for (key, results) in (0..).zip(&self.keys) {
            let promised = |invariant: &Invariant| promise.includes(*invariant);
            for invariant in Invariant::OF_SIBLINGS.into_iter().filter(promised) {
                exercised.add(invariant, results.exercised.count(invariant));
            }
            let broken = results.violations.iter();
            let broken = broken.filter(|v| promised(&v.invariant)).cloned();
            violations.extend(broken);
            unknown.extend(results.untested(claim).map(|reason| Unknown {
                key: Some(key),
                reason,
            }));
        }
        let beside_versions = self.keys.iter().any(|key| key.lost_beside_versions);
        let drops = self.keys.iter().flat_map(|key| &key.superseded_drops);
        let drops = drops.copied().gather();
        violations.order_by_key(|violation| report_order::rank(violation, beside_versions, &drops));
        let of_history = self.untested(promise, &exercised, violations.is_empty());
        let of_history = of_history.map(|reason| Unknown { key: None, reason });
        unknown.splice(0..0, of_history);
        let outcome = match (violations.is_empty(), unknown.is_empty()) {
            (false, _) => Outcome::Violated,
            (true, false) => Outcome::Unknown,
            (true, true) => Outcome::Valid,
        };
        Verdict {
            outcome,
            claim,
            replica_monotonic: promise.replica_monotonic,
            violations,
            unknown,
            exercised,
            figures: self.situations.clone(),
        }
    }

    /// The reasons why the history as a whole cannot test the promise.
    fn untested(
        &self,
        promise: Promise,
        exercised: &ExerciseCounts,
        unbroken: bool,
    ) -> impl Iterator<Item = Reason> {
        let has_informative_read = |key: &KeyResults| match promise.claim {
            Claim::Linearizable => key.has_exact_informative_read,
            _ => key.has_informative_read,
        };
        let nothing = unbroken && !self.keys.iter().any(has_informative_read);
        let too_many = self.too_many_clients && promise.includes(Invariant::Causality);
        let idle: Vec<_> = promise
            .adds()
            .filter(|invariant| *invariant != Invariant::Linearizability)
            .filter(|invariant| unbroken && !nothing && self.semantics.has(*invariant))
            .filter(|invariant| exercised.count(*invariant) == 0)
            .filter(|invariant| !too_many || *invariant != Invariant::Causality)
            .map(|invariant| Reason::NotExercised { invariant })
            .collect();
        let nothing = nothing.then_some(Reason::NothingTested);
        let too_many = too_many.then_some(Reason::TooManyClients);
        nothing.into_iter().chain(too_many).chain(idle)
    }
}

impl KeyResults {
    fn of(
        provenance: &Provenance<'_>,
        key: u32,
        causes: Option<&Causes<'_, '_>>,
        local: &LocalResults<'_>,
        promises: &[Promise],
    ) -> Self {
        let view = KeyView::new(provenance, key);
        let clocks = ClockTable::new(&view, &local.acknowledged);
        let input = CheckInput::new(&view, &clocks, causes, local);
        let (situations, tested) = both(
            view.writes.len() + view.reads.len(),
            || Situations::of(&view),
            || invariants::check(promises, &input),
        );
        let mut exercised = ExerciseCounts::default();
        let mut violations = Vec::new();
        let mut open = None;
        for (invariant, tested) in tested {
            exercised.add(invariant, tested.times);
            violations.extend(tested.violation);
            open = open.take().or(tested.open);
        }
        let place = |read: &ReadView<'_>| provenance.place(read.id) - provenance.first_place(key);
        let (_, ops) = provenance.records(key);
        let is_informative = |read: &&ReadView<'_>| {
            read.visible_must.len() >= 2 || follows_two_writes(ops, place(read))
        };
        let mut informative_reads = view.sound_reads().filter(is_informative);
        let first = informative_reads.next().map(|read| read.in_order);
        let has_exact_informative_read =
            first == Some(true) || informative_reads.any(|read| read.in_order);
        Self {
            exercised,
            lost_beside_versions: report_order::beside_versions(&view, &clocks, &violations),
            superseded_drops: report_order::superseded_drops(&view, &violations),
            violations,
            situations,
            no_final_read: no_final_read(&view),
            order_is_open: open,
            has_informative_read: first.is_some(),
            has_exact_informative_read,
        }
    }

    /// The reason why this key cannot test everything that the claim promises.
    fn untested(&self, claim: Claim) -> Option<Reason> {
        match claim {
            Claim::Linearizable => self.order_is_open.clone(),
            _ => self.no_final_read.clone(),
        }
    }
}

/// Why a lost update could go unnoticed: some acknowledged write has no sound final read after it.
fn no_final_read(view: &KeyView<'_>) -> Option<Reason> {
    let (ids, ops) = view.provenance().records(view.key);
    let is_final = |place: &usize| ops[*place].kind == OpKind::Read && ops[*place].is_final_read;
    let is_sound = |place: &usize| view.reads[ops[*place].slot.at()].sound;
    let finals = (0..ops.len()).filter(is_final);
    let (sound_reads, left_out): (Vec<_>, Vec<_>) = finals.partition(is_sound);
    informative::no_final_read((ids, ops), &sound_reads, &left_out)
}
