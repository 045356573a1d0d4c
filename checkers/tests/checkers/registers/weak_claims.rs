//! What registers promise below linearizability: the checker agrees with the definitions on small random histories, each
//! invariant has its smallest violating history, and what is linearizable violates none.

use std::collections::BTreeMap;

use rayon::iter::{IntoParallelIterator, ParallelIterator};
use serde_json::json;
use sibcheck_checkers::{
    CheckedHistory, Claim, Invariant, Object, Outcome,
    format::{AnyHistory, read_recorded, write_registers},
    registers::{
        Budget, CLAIMS, RegisterHistory, check, check_all_claims, check_claim,
        history::{Action, OpId, RegisterOperation, Status},
    },
    verdict::Reason,
};
use sibcheck_oracles::registers::weaker::violates;

use super::{notation::register, random_histories::draw};
use crate::{agreement::seeds, search, support::model::Dice};

/// The invariants that claims below linearizability promise.
const WEAKER: [Invariant; 6] = [
    Invariant::NoThinAir,
    Invariant::NoLostUpdate,
    Invariant::Convergence,
    Invariant::ReadYourWrites,
    Invariant::RegularReads,
    Invariant::BoundedStaleness,
];

/// So many that every invariant is often kept and often violated.
const ENOUGH: u64 = 40_000;

/// A small history with nodes, clients and marks on reads; `None` if it has appends.
fn random_case(seed: u64) -> Option<RegisterHistory> {
    let (mut history, _) = draw(seed);
    let appends = |action: &Action| matches!(action, Action::Append(_));
    if history.operations.iter().any(|op| appends(&op.action)) {
        return None;
    }
    let mut dice = Dice::new(seed ^ 0xface);
    if history.keys.is_empty() {
        return None;
    }
    let nodes = dice.roll(4);
    let clients = 1 + dice.roll(3);
    history.nodes = (0..nodes).map(|node| format!("n{node}").into()).collect();
    history.clients = (0..clients)
        .map(|client| format!("c{client}").into())
        .collect();
    // Often all that is there in the end is read once more.
    if dice.once_in(2) {
        let values = history.tables.values.len();
        for number in 0..2 + dice.roll(2) as u64 {
            let value = u32::try_from(dice.roll(values)).unwrap();
            history.operations.push(RegisterOperation {
                client: 0,
                node: 0,
                key: 0,
                invoked: 100 + number,
                completed: Some(101 + number),
                status: Status::Ok,
                action: Action::Read(Some(value)),
            });
        }
    }
    for operation in &mut history.operations {
        operation.node = u32::try_from(dice.roll(nodes.max(1))).unwrap();
        operation.client = u32::try_from(dice.roll(clients)).unwrap();
    }
    // Half of the time late reads are final, and otherwise any.
    let from = if dice.once_in(2) {
        0
    } else {
        dice.roll(30) as u64
    };
    for (op, operation) in history.operations.iter().enumerate() {
        let op = OpId::new(op);
        if !matches!(operation.action, Action::Read(_)) {
            continue;
        }
        if operation.invoked >= from && !dice.once_in(3) {
            history.tables.final_reads.push(op);
        }
        if dice.once_in(2) {
            let most = dice.roll(8) as u64;
            history.tables.most_stale.insert(op, most);
        }
    }
    Some(history)
}

fn found(history: &RegisterHistory) -> BTreeMap<Invariant, bool> {
    let mut found = BTreeMap::new();
    for claim in CLAIMS
        .into_iter()
        .filter(|claim| *claim != Claim::Linearizable)
    {
        let verdict = check_claim(history, claim, Budget::default()).unwrap();
        assert_eq!(
            verdict.violations.is_empty(),
            verdict.outcome != Outcome::Violated
        );
        for invariant in WEAKER {
            if Action::promised_invariants(claim.into()).contains(&invariant) {
                let violation = verdict.violations.iter().find(|v| v.invariant == invariant);
                let is_violated = violation.is_some();
                assert_eq!(*found.entry(invariant).or_insert(is_violated), is_violated);
                if let Some(violation) = violation {
                    assert!(!violation.sentence(history).is_empty());
                    assert!(verdict.exercised.count(invariant) > 0);
                }
            }
        }
    }
    found
}

fn again(history: &RegisterHistory) -> RegisterHistory {
    let mut bytes = Vec::new();
    write_registers(history, &mut bytes).unwrap();
    match read_recorded(bytes.as_slice()).unwrap() {
        AnyHistory::Registers(history) => history,
        other => panic!("{other:?}"),
    }
}

#[test]
fn the_checker_agrees_with_the_definitions() {
    let drawn = seeds(search::quick_or_full(ENOUGH / 5, ENOUGH))
        .into_par_iter()
        .filter_map(|seed| {
            let history = random_case(seed)?;
            let found = found(&history);
            for (&invariant, &is_violated) in &found {
                let by_definition = violates(&history, invariant);
                assert_eq!(
                    is_violated, by_definition,
                    "seed {seed}: {invariant}\n{history:#?}"
                );
            }
            let linearizable = check(&history, Budget::default()).unwrap();
            let none = found.values().all(|violated| !violated);
            assert!(
                linearizable.outcome != Outcome::Valid || none,
                "seed {seed}: linearizable, and yet {found:?}\n{history:#?}"
            );
            if history
                .operations
                .iter()
                .all(|op| op.status != Status::Ok || op.completed.is_some())
            {
                assert_eq!(
                    self::found(&again(&history)),
                    found,
                    "seed {seed}: written and read"
                );
            }
            Some(found)
        });
    let all: Vec<_> = drawn.collect();
    for invariant in WEAKER {
        let violated = all.iter().filter(|found| found[&invariant]).count();
        println!("{invariant}: violated in {violated} of {}", all.len());
        assert!(
            (all.len() / 100..all.len() * 9 / 10).contains(&violated),
            "{invariant}"
        );
    }
}

/// A history with nodes and final reads: `1..2 c1@n1 write 1`, and `final` for a final read.
fn with_nodes(lines: &str) -> RegisterHistory {
    let mut plain = String::new();
    let mut who = Vec::new();
    for line in lines.lines() {
        let (times, rest) = line.trim().split_once(' ').unwrap();
        let (client_at_node, action) = rest.split_once(' ').unwrap();
        let (client, node) = client_at_node.split_once('@').unwrap();
        who.push((
            client.to_owned(),
            node.to_owned(),
            action.starts_with("final "),
        ));
        plain.extend([times, " ", &action.replace("final ", "read "), "\n"]);
    }
    let mut history = register(&json!(null), &plain);
    let number = |names: &mut Vec<_>, name: &str| {
        let name = sibcheck_checkers::history::Name::from(name.to_owned());
        let known = names.iter().position(|known| *known == name);
        let at = known.unwrap_or_else(|| {
            names.push(name);
            names.len() - 1
        });
        u32::try_from(at).unwrap()
    };
    let mut clients = Vec::new();
    let mut nodes = Vec::new();
    for (at, (client, node, last)) in who.iter().enumerate() {
        history.operations[at].client = number(&mut clients, client);
        history.operations[at].node = number(&mut nodes, node);
        history
            .tables
            .final_reads
            .extend(last.then_some(OpId::new(at)));
    }
    (history.clients, history.nodes) = (clients, nodes);
    history
}

#[track_caller]
fn violated(history: &RegisterHistory, claim: Claim) -> Vec<Invariant> {
    let verdict = check_claim(history, claim, Budget::default()).unwrap();
    verdict
        .violations
        .iter()
        .map(|violation| violation.invariant)
        .collect()
}

#[test]
fn the_smallest_violations_are_found() {
    let diverged = with_nodes("1..2 c1@n1 write 1\n3..4 c2@n1 final 1\n5..6 c2@n2 final null");
    assert_eq!(
        violated(&diverged, Claim::Convergent),
        [Invariant::Convergence]
    );

    let lost = with_nodes(
        "1..2 c1@n1 write 1\n3..4 c1@n1 write 2\n5..6 c2@n1 final 1\n7..8 c2@n2 final 1",
    );
    assert_eq!(violated(&lost, Claim::Eventual), [Invariant::NoLostUpdate]);
    assert_eq!(violated(&lost, Claim::Convergent), []);

    let invented = with_nodes("1..2 c1@n1 write 1\n3..4 c1@n1 final 7\n5..6 c1@n2 final 7");
    assert_eq!(violated(&invented, Claim::Eventual), [Invariant::NoThinAir]);

    let settled = "\n7..8 c3@n1 final 1\n9..10 c3@n2 final 1";
    let own = with_nodes(&format!(
        "1..2 c1@n1 write 1\n3..4 c1@n2 read null{settled}"
    ));
    assert_eq!(
        violated(&own, Claim::ReadYourWrites),
        [Invariant::ReadYourWrites]
    );
    assert_eq!(violated(&own, Claim::Eventual), []);

    let of_another = with_nodes(&format!(
        "1..2 c1@n1 write 1\n3..4 c2@n2 read null{settled}"
    ));
    assert_eq!(
        violated(&of_another, Claim::Quorum),
        [Invariant::RegularReads]
    );
    assert_eq!(violated(&of_another, Claim::ReadYourWrites), []);

    let mut old = of_another.clone();
    for (most, expected) in [(0, 1), (1, 0), (5, 0)] {
        old.tables.most_stale.insert(OpId(1), most);
        assert_eq!(
            violated(&old, Claim::BoundedStaleness).len(),
            expected,
            "{most}"
        );
    }
}

/// Two nodes may order writes that neither knew of in either way: a logical clock does not tell which came later.
#[test]
fn only_what_a_node_knew_has_to_be_replaced() {
    let unknown = "1..2 c1@n1 write 1\n3..4 c2@n2 write 2\n";
    let finally = "9..10 c3@n1 final 1\n11..12 c3@n2 final 1";
    assert_eq!(
        violated(&with_nodes(&format!("{unknown}{finally}")), Claim::Eventual),
        []
    );
    let known = "1..2 c1@n1 write 1\n3..4 c2@n2 read 1\n5..6 c2@n2 write 2\n";
    let lost = with_nodes(&format!("{known}{finally}"));
    assert_eq!(violated(&lost, Claim::Eventual), [Invariant::NoLostUpdate]);
    let swapped = "1..2 c1@n1 write 1\n3..4 c2@n2 cas 1 2\n";
    let lost = with_nodes(&format!("{swapped}{finally}"));
    assert_eq!(violated(&lost, Claim::Eventual), [Invariant::NoLostUpdate]);
}

#[test]
fn without_final_reads_nothing_is_valid() {
    let history = with_nodes("1..2 c1@n1 write 1\n3..4 c2@n2 read 1");
    for claim in CLAIMS {
        let verdict = check_claim(&history, claim, Budget::default()).unwrap();
        let linearizable = claim == Claim::Linearizable;
        let expected = if linearizable {
            Outcome::Valid
        } else {
            Outcome::Unknown
        };
        assert_eq!(verdict.outcome, expected, "{claim}");
        let unread = |reason: &Reason| matches!(reason, Reason::NoFinalRead { .. });
        assert_eq!(
            verdict.unknown.iter().any(|u| unread(&u.reason)),
            !linearizable
        );
    }
}

#[test]
fn a_weaker_claim_that_holds_is_named() {
    let history = with_nodes(
        "1..2 c1@n1 write 1\n3..4 c2@n2 read null\n5..6 c1@n1 final 1\n7..8 c1@n2 final 1",
    );
    let all = check_all_claims(&history, Budget::default()).unwrap();
    let names = |verdicts: Vec<&sibcheck_checkers::registers::RegisterVerdict>| {
        verdicts
            .iter()
            .map(|verdict| verdict.claim)
            .collect::<Vec<_>>()
    };
    assert_eq!(names(all.holding()), [Claim::ReadYourWrites]);
    assert_eq!(names(all.failing()), [Claim::Quorum]);
    assert_eq!(names(all.undecided()), []);
    assert_eq!(all.outcome(), Outcome::Valid);
    let verdict = check(&history, Budget::default()).unwrap();
    let checked = CheckedHistory {
        history: history.into(),
        verdict,
    };
    let kept = sibcheck_checkers::AnyCheckedHistory::keeps(&checked);
    assert_eq!(
        kept.first().map(|(claim, _)| *claim),
        Some(Claim::ReadYourWrites)
    );
}
