//! Compares reported clocks and dots with the causality known from provenance.
//!
//! `clock(s) < clock(w)` compares vector clocks entry by entry; for dotted versions it means that
//! the dot of `s` is in the past that was reported with the dot of `w`. A write's version is that
//! of its acknowledgement; if that gave none, it is that of the first read that returned the write.
//! A clock and a dot cannot be compared.
//!
//! - **Clock soundness**: `s → w` under `must` implies `clock(s) < clock(w)`. Only the edges that
//!   generate the order are compared (a write and what its sources returned): the rest follows by
//!   transitivity.
//! - **Clock precision**: `clock(s) < clock(w)` implies `s → w` under `may`. A store that fails
//!   this has false dominance and will lose a concurrent write. All pairs that are not ordered by
//!   `may` are checked.
//! - **Clock advance**: `clock(w)` strictly dominates the context that `w` carried; a dot's past
//!   includes the context, and the dot is not in the context.
//! - **Clock identity**: different writes never share a clock (a dot), and a value keeps its
//!   version from its acknowledgement on.
//! - **Antichain**: the clocks in one answer are pairwise concurrent; dots in one answer differ.
//!
//! ```text
//! soundness   write "a" ─ ok {n1:1}    read ["a"]    write "b" (that context) ─ ok {n2:1}
//! precision   write "a" ─ ok {n1:1}    write "b" (blind, another client) ─ ok {n1:2}
//! advance     write "b" with context {n1:1} ─ ok {n1:1}
//! identity    write "a" ─ ok {n1:1}    write "b" (blind, another client) ─ ok {n1:1}
//! antichain   read ─ ok ["a" {n1:1}, "b" {n1:2}]
//! ```
//!
//! In the replica model only precision, identity and the antichain are promised. There, `may` rests
//! on time alone: `clock(s) < clock(w)` implies that `s` was invoked before `w` completed.
//!
//! ```text
//! precision   write "a" ─ ok {n1:2}    write "b" ─ ok {n1:1}      (replica model)
//! ```
//!
//! All are sound and complete as stated, for reported versions (precision under `must`; `may` also
//! lets a client's write be above writes outside its own past, see `causality.rs`). Cost: O(edges ·
//! entries), and O(n log n) for identity. Precision first counts, for each write, the candidates:
//! writes with an entry that its version includes ([`Candidates`]). In a healthy store these are
//! exactly its past. Only if the counts differ, the writes outside its `may`-past are looked at: 64 at
//! a time, and one by one where clocks have several entries. Sources: Fidge 1988, Mattern 1989, Schwarz & Mattern 1994 (causal histories as the
//! oracle of clocks), Preguiça et al. 2010.

mod above_past;

use super::{CheckInput, Findings};
use crate::{
    history::{OpId, Read, ReportedClock, Version, Write},
    object_model::ObjectModel,
    siblings::{
        causality::OpView,
        clock_table::{Candidates, ClockTable},
        same_clock::{includes, includes_dot, same_version},
        semantics::Semantics,
        write_set::{BITS, WriteSet, ones},
    },
    sorting::Order,
    verdict::SiblingFinding,
};
use above_past::AbovePast;

pub(super) fn soundness(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    let clocks = input.clocks;
    for (upper, write) in view.writes.iter().enumerate() {
        for edge in view.edges(upper) {
            let source = edge.source;
            let lower = edge.lower();
            let Some(below) = clocks.below(lower, upper) else {
                continue;
            };
            found.tested();
            if !below {
                found.violated(|| {
                    let mut evidence = with_reports(input, [lower, upper], None);
                    if reports(input, source, lower) {
                        evidence.retain(|op| view.op_view(*op).is_some_and(|node| node.is_write()));
                        evidence.extend(clocks.known(upper).map(|known| known.reported_by));
                    }
                    evidence.push(source);
                    let finding = SiblingFinding::ClockNotAbove {
                        lower: view.writes[lower].id,
                        through: source,
                        upper: write.id,
                    };
                    (evidence, finding)
                });
            }
        }
    }
}

pub(super) fn precision(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    let clocks = input.clocks;
    if clocks.actors() == 0 {
        return;
    }
    let kinds = [clocks.writes_of_kind(false), clocks.writes_of_kind(true)];
    let mut candidates = Candidates::new(clocks);
    let plain = plain_writes(input, &candidates);
    let mut others = Vec::new();
    for upper in (0..view.writes.len()).filter(|write| clocks.has_row(*write)) {
        let may = view.writes[upper].covers_may();
        let lowers = &kinds[usize::from(clocks.dot(upper).is_some())];
        let itself = usize::from(!may.contains(upper));
        let same = may.len() == view.writes[upper].covers_must.len();
        let known = if lowers.len() == view.writes.len() || plain[upper] && same {
            may.len()
        } else {
            may.len() - may.difference_len(lowers)
        };
        found.tested_times((lowers.len() - known - itself) as u64);
        if !plain[upper] {
            others.push(upper);
        }
    }
    if others.is_empty() {
        return;
    }
    clocks.sort_by_row(&mut others);
    let by_row = clocks.clocks_by_row();
    let certain = [false, true].map(|dotted| clocks.certain(dotted));
    let mut first = None;
    let mut pairs = 0;
    let mut equals = Equals::default();
    for upper in others {
        let may = view.writes[upper].covers_may();
        let below = candidates.below(upper);
        let below = if clocks.dot(upper).is_some() {
            below
        } else {
            equals.taken_from(below, clocks.same_row(&by_row, upper))
        };
        let certain = &certain[usize::from(clocks.dot(upper).is_some())];
        for (at, word) in may.missing_words_of(below) {
            let itself = u64::from(at == upper / BITS) << (upper % BITS);
            let mut smaller = word & certain[at] & !itself;
            for bit in ones(word & !certain[at] & !itself) {
                let is_smaller = clocks.below(at * BITS + bit, upper) == Some(true);
                smaller |= u64::from(is_smaller) << bit;
            }
            if smaller != 0 {
                pairs += u64::from(smaller.count_ones());
                let pair = (upper, at * BITS + smaller.trailing_zeros() as usize);
                first = Some(first.map_or(pair, |first| pair.min(first)));
            }
        }
    }
    let Some((upper, lower)) = first else { return };
    found.violated(|| {
        let finding = SiblingFinding::FalseDominance {
            lower: view.writes[lower].id,
            upper: view.writes[upper].id,
        };
        let order_witness = view.order_witness(upper, lower);
        let mut evidence = with_reports(input, [lower, upper], order_witness);
        if view.semantics() == Semantics::MultiValue {
            evidence.extend(view.writes[upper].sources);
        }
        (evidence, finding)
    });
    found.violated_more(pairs - 1);
}

/// Leaves out of the candidates below a version those with an equal one, which may be many: a faulty store may give
/// all writes one clock.
#[derive(Default)]
struct Equals<'w> {
    of: &'w [usize],
    words: Vec<u64>,
    left: Vec<u64>,
}

impl<'w> Equals<'w> {
    fn taken_from<'a>(&'a mut self, below: &'a [u64], same: &'w [usize]) -> &'a [u64] {
        if same.len() < 2 {
            return below;
        }
        if !std::ptr::eq(self.of, same) {
            for write in self.of {
                self.words[write / BITS] = 0;
            }
            for write in same {
                let at = write / BITS;
                if at >= self.words.len() {
                    self.words.resize(at + 1, 0);
                }
                self.words[at] |= 1 << (write % BITS);
            }
            self.of = same;
        }
        let equal = self.words.iter().chain(std::iter::repeat(&0));
        self.left.clear();
        self.left
            .extend(below.iter().zip(equal).map(|(below, equal)| below & !equal));
        &self.left
    }
}

/// Marks the writes for which counting proves that only writes of their past have smaller versions.
///
/// If a write's version is above the versions of all writes that it directly covers, and the same
/// holds for these in turn, then its whole past is among its candidates. If there are no more
/// candidates than that, they are exactly its past. The same holds for the wider `may` past, where
/// that consists of the direct past of each write and its client's previous write.
fn plain_writes(input: &CheckInput<'_, '_>, candidates: &Candidates<'_, '_>) -> Vec<bool> {
    let view = input.view;
    let clocks = input.clocks;
    if view.model() == ObjectModel::Replica {
        return vec![false; view.writes.len()];
    }
    let simple = !view.hides_deletes() && !view.has_late_writes();
    let writes = 0..view.writes.len();
    let mut must = AbovePast::new(input, false);
    let mut plain: Vec<_> = writes
        .clone()
        .map(|upper| {
            let covers = view.writes[upper].covers_must.len();
            must.decide_next() && candidates.count_below(upper) == covers
        })
        .collect();
    let doubtful = |plain: &[bool]| (0..plain.len()).any(|w| !plain[w] && clocks.has_row(w));
    if simple && doubtful(&plain) {
        let mut may = AbovePast::new(input, true);
        for upper in writes {
            let covers = view.writes[upper].covers_may().len();
            plain[upper] |= may.decide_next() && candidates.count_below(upper) == covers;
        }
    }
    plain
}

/// Two writes, a read that belongs to the evidence anyway, and the fewest answers that reported the
/// versions of both writes.
fn with_reports(input: &CheckInput<'_, '_>, writes: [usize; 2], given: Option<OpId>) -> Vec<OpId> {
    let known = |write| Some((write, input.clocks.known(write)?.reported_by));
    let reported_anyhow = |write: usize| given.is_some_and(|read| reports(input, read, write));
    let mut answers: Vec<_> = writes
        .into_iter()
        .filter(|write| !reported_anyhow(*write))
        .filter_map(known)
        .collect();
    if let [(first, by_first), (second, by_second)] = answers[..] {
        if reports(input, by_first, second) {
            answers.truncate(1);
        } else if reports(input, by_second, first) {
            answers.remove(0);
        }
    }
    let ids = writes.map(|write| input.view.writes[write].id);
    let answers = answers.into_iter().map(|(_, by)| by);
    answers.chain(given).chain(ids).collect()
}

/// Whether a read returned a write with all that is known of its version: a dot alone does not tell its past.
pub(super) fn reports(input: &CheckInput<'_, '_>, read: OpId, write: usize) -> bool {
    let Some(OpView::Read(_, read)) = input.view.op_view(read) else {
        return false;
    };
    let Some(known) = input.clocks.known(write) else {
        return false;
    };
    // Where a read returned a write twice, its first version counts.
    let mut siblings = read.read().siblings.iter().zip(read.siblings.iter());
    let version = siblings.find_map(|(sibling, returned)| {
        if returned == Some(write) {
            sibling.version.as_ref()
        } else {
            None
        }
    });
    version.is_some_and(|version| {
        let has_past = |version: &Version| !matches!(version, Version::Dotted { past: None, .. });
        same_version(version, known.version) && (has_past(version) || !has_past(known.version))
    })
}

pub(super) fn advance(input: &CheckInput<'_, '_>, found: &mut Findings) {
    if input.passed(input.local.advances, found) {
        return;
    }
    let writes = input.view.writes.iter();
    for write in writes.filter(|write| write.acknowledged()) {
        let Some(advances) = advances(write.write()) else {
            continue;
        };
        found.tested();
        if !advances {
            found.violated(|| {
                (
                    vec![write.id],
                    SiblingFinding::NotAdvanced { write: write.id },
                )
            });
        }
    }
}

/// Whether the version of a write is above the context that it carried. `None` without either.
pub(super) fn advances(write: &Write) -> Option<bool> {
    let context = write.context.as_ref()?;
    Some(match write.version.as_ref()? {
        Version::Clock(clock) => includes(clock, context) && clock != context,
        Version::Dotted {
            actor,
            counter,
            past,
        } => {
            !includes_dot(context, actor.as_str(), *counter)
                && past.as_ref().is_none_or(|past| includes(past, context))
        }
    })
}

pub(super) fn identity(input: &CheckInput<'_, '_>, found: &mut Findings) {
    let view = input.view;
    let clocks = input.clocks;
    found.tested_times((clocks.len() as u64).saturating_sub(1));
    let writes = if clocks.may_share_versions() {
        clocks.by_identity()
    } else {
        Vec::new()
    };
    for pair in writes.windows(2) {
        let &[first, second] = pair else { continue };
        if clocks.identical(first, second) {
            let writes = [first, second].map(|write| view.writes[write].id);
            found.violated(|| {
                let evidence = with_reports(input, [first, second], None);
                (evidence, SiblingFinding::SharedVersion { writes })
            });
        }
    }
    if input.passed(input.local.same_versions, found) {
        return;
    }
    for read in &view.reads {
        for (sibling, write) in read.read().siblings.iter().zip(read.siblings.iter()) {
            let Some(write) = write else { continue };
            let Some((version, known)) = sibling.version.as_ref().zip(clocks.known(write)) else {
                continue;
            };
            found.tested();
            if !same_version(version, known.version) {
                found.violated(|| {
                    let write = view.writes[write].id;
                    let known_from = known.reported_by;
                    let read = read.id;
                    let finding = SiblingFinding::VersionChanged {
                        write,
                        known_from,
                        read,
                    };
                    (vec![write, known_from, read], finding)
                });
            }
        }
    }
}

pub(super) fn answer_antichain(input: &CheckInput<'_, '_>, found: &mut Findings) {
    if input.passed(input.local.antichains, found) {
        return;
    }
    let reads = input.view.sound_reads();
    for read in reads.filter(|read| read.siblings.len() > 1) {
        let (tested, ordered) = compared(read.read(), read.id);
        found.tested_times(tested);
        for siblings in ordered {
            found.violated(|| {
                let read = read.id;
                (vec![read], SiblingFinding::OrderedAnswer { read, siblings })
            });
        }
    }
}

/// The number of pairs of versions in an answer that can be compared, and those that are ordered.
pub(super) fn compared(answer: &Read, id: OpId) -> (u64, Vec<[usize; 2]>) {
    let versions: Vec<_> = answer.siblings.iter().map(|s| s.version.as_ref()).collect();
    let dotted = |version: &&&Version| matches!(version, Version::Dotted { .. });
    let known = versions.iter().flatten().count() as u64;
    let dotted = versions.iter().flatten().filter(dotted).count() as u64;
    let pairs = |many: u64| many * many.saturating_sub(1) / 2;
    (
        pairs(dotted) + pairs(known - dotted),
        ordered(&versions, id),
    )
}

/// Up to this many versions are compared pairwise.
const FEW: usize = 16;

/// The pairs of positions whose first version is at or below the second, sorted by the later
/// position of each pair and then by the other. Among many versions, only candidates are compared,
/// which is near-linear for an antichain.
fn ordered(versions: &[Option<&Version>], answer: OpId) -> Vec<[usize; 2]> {
    if versions.len() <= FEW {
        each_with_each(versions)
    } else {
        cov_mark::hit!(siblings_are_too_many_to_compare_in_pairs);
        by_candidates(versions, answer)
    }
}

fn each_with_each(versions: &[Option<&Version>]) -> Vec<[usize; 2]> {
    let seconds = 0..versions.len();
    let pairs = seconds.flat_map(|second| (0..second).map(move |first| (first, second)));
    let pair = |(first, second): (usize, usize)| {
        let (ascending, descending) = order(versions[first]?, versions[second]?)?;
        let descending = descending.then_some([second, first]);
        ascending.then_some([first, second]).or(descending)
    };
    pairs.filter_map(pair).collect()
}

fn by_candidates(versions: &[Option<&Version>], answer: OpId) -> Vec<[usize; 2]> {
    let reported = versions.iter().map(|version| version.map(|v| (v, answer)));
    let clocks = ClockTable::of(&reported.collect::<Vec<_>>());
    let mut candidates = Candidates::new(&clocks);
    let (mut ordered, none) = (Vec::new(), WriteSet::EMPTY);
    let known = |place: &usize| versions[*place].is_some();
    for upper in (0..versions.len()).filter(known) {
        if candidates.count_below(upper) > 0 {
            let lowers = none.missing_of(candidates.below(upper));
            let is_below = |lower: &usize| clocks.below(*lower, upper) == Some(true);
            let lowers = lowers.filter(|lower| *lower != upper).filter(is_below);
            ordered.extend(lowers.map(|lower| [lower, upper]));
        }
    }
    for same in clocks
        .by_identity()
        .chunk_by(|a, b| clocks.identical(*a, *b))
    {
        for (at, second) in same.iter().enumerate() {
            let firsts = same[..at].iter();
            ordered.extend(firsts.map(|first| [*first.min(second), *first.max(second)]));
        }
    }
    // If two versions are each at or below the other, the one that comes first counts as the lower.
    let pair = |[lower, upper]: [usize; 2]| (lower.max(upper), lower.min(upper));
    ordered.order_by_key(|both| (pair(*both), both[0]));
    ordered.dedup_by_key(|both| pair(*both));
    ordered
}

/// Whether the first version is at or below the second, and the second at or below the first.
fn order(a: &Version, b: &Version) -> Option<(bool, bool)> {
    match (a, b) {
        (Version::Clock(a), Version::Clock(b)) => Some((includes(b, a), includes(a, b))),
        (
            Version::Dotted {
                actor,
                counter,
                past,
            },
            Version::Dotted {
                actor: other_actor,
                counter: other_counter,
                past: other_past,
            },
        ) => {
            let equal = counter == other_counter && actor == other_actor;
            let holds = |past: &Option<ReportedClock>, actor: &str, counter: u64| {
                past.as_ref()
                    .is_some_and(|past| includes_dot(past, actor, counter))
            };
            let ascending = equal || holds(other_past, actor.as_str(), *counter);
            Some((
                ascending,
                equal || holds(past, other_actor.as_str(), *other_counter),
            ))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::{by_candidates, each_with_each};
    use crate::history::{OpId, ReportedClock, Version};

    fn clock(counters: [u64; 4]) -> ReportedClock {
        let entries = ["a", "b", "c", "d"].into_iter().zip(counters);
        ReportedClock::from_entries(entries.map(|(name, counter)| (name.into(), counter)))
    }

    #[test]
    fn candidates_find_what_comparing_each_with_each_finds() {
        let mut state = 1_u64;
        let mut roll = |below: u64| {
            state = state.wrapping_mul(6_364_136_223_846_793_005);
            state = state.wrapping_add(1);
            (state >> 33) % below
        };
        let (mut ordered, mut antichains) = (0, 0);
        for round in 0..600 {
            let largest = [2, 3, 40][round % 3];
            let versions: Vec<Option<Version>> = (0..2 + roll(10))
                .map(|_| {
                    let past = [0; 4].map(|_| roll(2) * roll(largest));
                    match (round % 5, roll(6)) {
                        (_, 0) => None,
                        (0, _) | (1, 1..4) => Some(Version::Clock(clock(past))),
                        (_, kind) => Some(Version::Dotted {
                            actor: ["a", "e"][usize::from(kind == 5)].into(),
                            counter: roll(1 + largest),
                            past: (kind > 1).then(|| clock(past)),
                        }),
                    }
                })
                .collect();
            let versions: Vec<_> = versions.iter().map(Option::as_ref).collect();
            let expected = each_with_each(&versions);
            assert_eq!(by_candidates(&versions, OpId(0)), expected, "{versions:?}");
            ordered += usize::from(!expected.is_empty());
            antichains += usize::from(expected.is_empty());
        }
        assert!(ordered > 100 && antichains > 30, "{ordered}, {antichains}");
    }
}
