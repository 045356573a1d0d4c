//! The scripted play: commands that anybody could type, with explanations.
//!
//! The explanations must be true for every seed, so they mention nothing that depends on latencies or on
//! which node was first; the answers of the commands show that. The ring determines which node plays which
//! part.

use sibcheck_base::numbers::count;
use sibcheck_checkers::Outcome;
use sibcheck_simulator::{nodes::node_name, workloads::siblings::TaggedValue};
use sibcheck_stores::{
    Base, Store,
    dynamo::{Detector, Dynamo, Quorums},
};

use crate::{
    narrator::Narrator,
    refusal::Refusal,
    session::{DemoSession, Wrong},
};

use super::play::Play;

const KEY: &str = "cart";

/// Plays the script on a new cluster. Returns its text, wrapped to `width` columns, and the verdict.
///
/// # Errors
///
/// When a key has only one owner, or when the history cannot be checked, which is a bug of this program.
pub fn play_script(play: Play, width: usize) -> Result<(String, Outcome), Wrong> {
    let owners = play.owners(KEY);
    if owners.len() < 2 {
        return Err(Refusal::Alone.into());
    }
    let cast = Cast {
        others: (0..play.nodes())
            .filter(|node| !owners.contains(node))
            .collect(),
        owners,
        nodes: play.nodes(),
        quorums: play.quorums(),
    };
    let mut narrator = Narrator::new(play, "demo --interactive", width);
    one_value(&mut narrator, &cast)?;
    two_values(&mut narrator)?;
    resolved(&mut narrator)?;
    node_fails(&mut narrator, &cast)?;
    partitioned(&mut narrator, &cast)?;
    without_hints(&mut narrator, &cast)?;
    members_change(&mut narrator, &cast)?;
    deleted(&mut narrator, &cast)?;
    probed(&mut narrator, &cast)?;
    let explanation = format!(
        "The checker has seen nothing else: it recomputes from the responses what each client can have known, and \
         checks them against what {} claims.",
        narrator.session.play().store()
    );
    narrator.finish(&explanation, None)
}

/// The nodes by their parts in the script.
struct Cast {
    /// The owners of the key; there are at least two.
    owners: Vec<u32>,
    /// Nodes that do not own it.
    others: Vec<u32>,
    nodes: u32,
    quorums: Quorums,
}

impl Cast {
    fn first(&self) -> u32 {
        self.owners.first().copied().unwrap_or(0)
    }

    fn second(&self) -> u32 {
        self.owners.get(1).copied().unwrap_or(0)
    }

    fn last(&self) -> u32 {
        self.owners.last().copied().unwrap_or(0)
    }

    /// The command that gives each node time for anti-entropy with all others.
    fn turn(&self) -> String {
        format!("step {}", 50 * (self.nodes + 1))
    }

    /// The command that gives a node time to get what it missed: by hints, or by anti-entropy if there are none.
    fn catch_up(&self) -> String {
        if self.quorums.background {
            self.turn()
        } else {
            "step 100".to_owned()
        }
    }

    /// Whether this number of owners is enough for a write.
    fn enough(&self, owners: usize) -> bool {
        owners >= usize::from(self.quorums.writes)
    }
}

fn one_value(narrator: &mut Narrator<Dynamo<TaggedValue>>, cast: &Cast) -> Result<(), Wrong> {
    let owners = count(cast.owners.len() as u64, "node");
    narrator.scene("One key, and who owns it");
    narrator.say(&format!(
        "{} are on a hash ring. A key is owned by the first {owners} clockwise from its hash. Any \
         node takes a request, and forwards a write to an owner if it is not one. An owner coordinates it: \
         it tells the others, and answers when enough of them have it on storage.",
        count(cast.nodes.into(), "node"),
    ));
    let coordinator = cast.others.first().copied().unwrap_or(cast.second());
    let put = format!("put {KEY} milk via {}", node_name(coordinator));
    let ring = format!("ring {KEY}");
    let get = format!("get {KEY} as bob");
    narrator.commands(&[&ring, &put, &get])?;
    narrator.say(
        "After the value comes its dot: the name of its coordinator, and how many writes of the key that \
         one has coordinated. A dot names one write and no other. A context says how many of each node's \
         writes a client has seen. Each read returns one, and the client passes it on with its next write, \
         which replaces what the context covers.",
    );
    Ok(())
}

fn two_values(narrator: &mut Narrator<Dynamo<TaggedValue>>) -> Result<(), Wrong> {
    narrator.scene("Two clients write at once");
    narrator.say("Alice and bob both know milk. Neither hears of what the other one writes now.");
    let (eggs, bread) = (format!("put {KEY} eggs"), format!("put {KEY} bread as bob"));
    let (get, siblings) = (format!("get {KEY} as carol"), format!("siblings {KEY}"));
    narrator.commands(&[&eggs, &bread, &get, &siblings])?;
    narrator.say(
        "Both writes replace milk, and neither context covers the dot of the other write. So both values \
         stay, as siblings. A store in which the last writer wins would have silently lost one.",
    );
    Ok(())
}

fn resolved(narrator: &mut Narrator<Dynamo<TaggedValue>>) -> Result<(), Wrong> {
    narrator.scene("A client resolves them");
    narrator.say(
        "Carol reads both and writes one value in their place. Her context covers both dots, so no node \
         keeps them, and whoever still has them drops them when it hears of hers.",
    );
    let resolve = format!("resolve {KEY} eggs+bread as carol");
    narrator.commands(&[&resolve, &format!("get {KEY}")])
}

fn node_fails(narrator: &mut Narrator<Dynamo<TaggedValue>>, cast: &Cast) -> Result<(), Wrong> {
    let (up, failed) = (cast.owners.len() - 1, node_name(cast.last()));
    let background = cast.quorums.background;
    narrator.scene(if background {
        "An owner fails"
    } else {
        "An owner fails: hinted hand-off"
    });
    narrator.say(&format!(
        "{failed} dies. {} of the key {} left, and a write waits for {}: {}",
        count(up as u64, "owner"),
        if up == 1 { "is" } else { "are" },
        cast.quorums.writes,
        if cast.enough(up) {
            "it is acknowledged."
        } else {
            "nobody can say that it is safe, and it is kept all the same."
        }
    ));
    let put = format!("put {KEY} butter via {}", node_name(cast.first()));
    let siblings = format!("siblings {KEY}");
    narrator.commands(&[&format!("kill {failed}"), &put, "step 100", &siblings])?;
    narrator.say(&if background {
        "This store keeps no hints: owners find what they missed by comparing what they have.".to_owned()
    } else {
        format!(
            "The coordinator did not hear from {failed} in time. It suspects that it has failed and keeps a hint: the \
             write is owed to it.",
        )
    });
    stand_in(narrator, cast)?;
    narrator.say(&format!("When {failed} is back, it gets what it missed."));
    narrator.commands(&[&format!("restart {failed}"), &cast.catch_up(), &siblings])
}

/// Shows a sloppy quorum, if the store has one: another node stands in for an owner.
fn stand_in(narrator: &mut Narrator<Dynamo<TaggedValue>>, cast: &Cast) -> Result<(), Wrong> {
    if !cast.quorums.sloppy || cast.others.is_empty() {
        return Ok(());
    }
    let failed = node_name(cast.last());
    narrator.say(&format!(
        "The quorum is sloppy: now that {failed} is suspected, the next node on the ring stands in \
         for it, and keeps the write until it can be handed off."
    ));
    let put = format!("put {KEY} cheese via {}", node_name(cast.first()));
    narrator.commands(&[&put, &format!("siblings {KEY}")])
}

fn partitioned(narrator: &mut Narrator<Dynamo<TaggedValue>>, cast: &Cast) -> Result<(), Wrong> {
    let half = cast.others.len() / 2;
    let one = [&[cast.first()][..], &cast.others[..half]].concat();
    let other = [&cast.owners[1..], &cast.others[half..]].concat();
    let group = |nodes: &[u32]| {
        let names: Vec<String> = nodes
            .iter()
            .map(|node| node_name(*node).to_string())
            .collect();
        names.join(" ")
    };
    narrator.scene("A partition, and what comes after it");
    let side = |owners: usize| {
        let writes = if cast.enough(owners) {
            "enough for a write"
        } else if cast.quorums.sloppy {
            "too few for a write to be acknowledged until others stand in"
        } else {
            "too few for a write to be acknowledged"
        };
        format!("{}, {writes}", count(owners as u64, "owner"))
    };
    narrator.say(&format!(
        "Bob reads, and then the network is partitioned: on the side of {} there is {}, on the other side {}.",
        node_name(cast.first()),
        side(1),
        side(cast.owners.len() - 1),
    ));
    let partition = format!("partition {} | {}", group(&one), group(&other));
    let jam = format!("put {KEY} jam via {}", node_name(cast.first()));
    let honey = format!("put {KEY} honey as bob via {}", node_name(cast.second()));
    let siblings = format!("siblings {KEY}");
    let read = format!("get {KEY} as bob");
    narrator.commands(&[&read, &partition, &jam, &honey, &siblings])?;
    narrator.say(if cast.quorums.background {
        "No node refuses a write that it can keep. When the partition heals, all owners compare in \
         turn what they have (anti-entropy)."
    } else {
        "No node refuses a write that it can keep. When the partition heals, a \
         node catches up in three ways: hints are handed off; a read updates stale owners (read \
         repair); and in turn all owners compare what they have (anti-entropy)."
    });
    let get = format!("get {KEY} as carol");
    narrator.commands(&["heal", &siblings, &get, &cast.catch_up(), &siblings])?;
    narrator.say(
        "All owners agree, and what was written on both sides is kept as siblings: the next \
         client resolves it.",
    );
    narrator.commands(&[&format!("resolve {KEY} toast as dave"), "step 50"])
}

fn without_hints(narrator: &mut Narrator<Dynamo<TaggedValue>>, cast: &Cast) -> Result<(), Wrong> {
    if !cast.enough(cast.owners.len() - 1) {
        // In this case the coordinator would wait for the owner that is down, and notice that it failed.
        return Ok(());
    }
    let (first, last) = (node_name(cast.first()), node_name(cast.last()));
    narrator.scene("What hints do not know of: anti-entropy");
    narrator.say(&format!(
        "{last} misses a write again, and this time its coordinator {first} dies before it has noticed. \
         So nobody keeps a hint, and nobody reads."
    ));
    let put = format!("put {KEY} tea as dave via {first}");
    let siblings = format!("siblings {KEY}");
    narrator.commands(&[
        &format!("kill {last}"),
        &put,
        &format!("kill {first}"),
        &format!("restart {last}"),
        &format!("restart {first}"),
        &siblings,
        &cast.turn(),
        &siblings,
    ])?;
    narrator.say(
        "Two owners have compared digests of what they have, found that these differ, and sent each other \
         what was missing. What was on storage outlived the crash.",
    );
    Ok(())
}

fn members_change(narrator: &mut Narrator<Dynamo<TaggedValue>>, cast: &Cast) -> Result<(), Wrong> {
    if cast.nodes <= 2 {
        // No other node would be left to take over the data.
        return Ok(());
    }
    let first = node_name(cast.first());
    narrator.scene("A node leaves, and joins again");
    narrator.say(&format!(
        "Who owns a key never depends on who seems to be alive: members change only when they are told to. \
         {first} is told to leave. While the change is pending, owners before and after it count, and {first} \
         hands over what others own from then on."
    ));
    let (ring, siblings) = (format!("ring {KEY}"), format!("siblings {KEY}"));
    let put = format!("put {KEY} salt as erin via {first}");
    let wait = cast.turn();
    narrator.commands(&[
        &format!("leave {first}"),
        &wait,
        "ring",
        &ring,
        &siblings,
        &put,
    ])?;
    narrator.say(&format!(
        "{first} has forgotten the key, and still takes requests for it. When it joins again it gets the key \
         back. What it wrote before has the dots of its old name; it writes under another one from now on, \
         so that no dot is given out twice."
    ));
    let pepper = format!("put {KEY} pepper as erin via {first}");
    narrator.commands(&[&format!("join {first}"), &wait, &ring, &pepper, &siblings])?;
    narrator.say(
        "Erin has never read the key. So what she writes does not replace tea, which she has not seen.",
    );
    Ok(())
}

fn deleted(narrator: &mut Narrator<Dynamo<TaggedValue>>, cast: &Cast) -> Result<(), Wrong> {
    narrator.scene("A delete");
    narrator.say(
        "A delete is a write, too. It leaves a tombstone in place of what the client has seen. If the nodes \
         just forgot the key, one that had missed the delete would bring the values back.",
    );
    let siblings = "siblings list";
    narrator.commands(&["put list soap", "delete list", siblings])?;
    narrator.say(
        "Once all members have told each other that they have the tombstone, and that nobody owes it to \
         anybody, they forget it together.",
    );
    narrator.commands(&[&format!("step {}", 4 * 50 * (cast.nodes + 1)), siblings])
}

/// Plays on a cluster of its own, whose nodes probe each other.
fn probed(narrator: &mut Narrator<Dynamo<TaggedValue>>, cast: &Cast) -> Result<(), Wrong> {
    let store = narrator.session.play().store();
    let (Base::Dynamo(quorums), None) = (store.base(), store.bug()) else {
        return Ok(());
    };
    let store = Store::from(Base::Dynamo(Quorums {
        detector: Detector::Swim,
        ..quorums
    }));
    let other = DemoSession::new(Play::new(store, cast.nodes, 1)?);
    let session = std::mem::replace(&mut narrator.session, other);
    narrator.scene("A failure that no request shows: probes");
    narrator.say(&format!(
        "So far a node has suspected another one only when that one did not answer a request. These are other nodes, \
         of the store {store}. They also probe each other, and pass on what they find (SWIM). Nobody asks them for \
         anything here.",
    ));
    let wait = format!("step {}", 100 * (cast.nodes + 1));
    narrator.commands(&["kill n1", &wait, "ring", "restart n1", &wait, "ring"])?;
    narrator.session = session;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn played(store: &str, nodes: u32, seed: u64) -> (String, Outcome) {
        let play = Play::new(store.parse().unwrap(), nodes, seed).unwrap();
        let (text, outcome) = play_script(play, 80).unwrap();
        (sibcheck_reports::words::uncoloured(&text), outcome)
    }

    /// The explanations are true on every kind of cluster.
    #[test]
    fn the_script_is_true_on_clusters_of_every_kind() {
        std::thread::scope(|scope| {
            for store in [
                "dynamo",
                "dynamo:3-1-1",
                "dynamo:3-3-3",
                "dynamo:2-1-1",
                "dynamo:3-2-2-sloppy",
                "dynamo:5-3-3",
                "dynamo:3-2-2-background",
            ] {
                scope.spawn(|| {
                    for nodes in crate::search::sample(2, [2, 3, 5, 8]) {
                        assert_true(store, nodes, u64::from(nodes));
                    }
                });
            }
        });
    }

    /// Plays the script on a cluster, and checks what it explains.
    fn assert_true(store: &str, nodes: u32, seed: u64) {
        let (text, outcome) = played(store, nodes, seed);
        let context = format!("{store} on {nodes}, seed {seed}:\n{text}");
        assert_eq!(outcome, Outcome::Valid, "{context}");
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(text.contains("2 siblings: "), "{context}");
        let (text, deleted) = text.split_once(" A delete A delete is").unwrap();
        let (_, failure) = text.split_once("4. An owner fails").unwrap();
        let (failure, rest) = failure.split_once("5. A partition").unwrap();
        let hints = !store.ends_with("background");
        assert_eq!(failure.contains("; keeps a hint for n"), hints, "{context}");
        assert_eq!(failure.contains("hints handed off ("), hints, "{context}");
        let (partition, rest) = rest.split_once(" 6.").unwrap();
        let leaves = "A node leaves, and joins again";
        let (rest, members) = rest.split_once(leaves).unwrap_or((rest, ""));
        assert_eq!(members.is_empty(), nodes == 2, "{context}");
        let (left, joined) = members.split_once("> join ").unwrap_or_default();
        let handed_over = |text: &str| text.contains("changes of the members (");
        assert_eq!(handed_over(left), nodes > 2, "{context}");
        assert_eq!(handed_over(joined), nodes > 2, "{context}");
        assert!(partition.contains("put toast in place of {n"), "{context}");
        let (kept, forgotten) = deleted.split_once("> step ").unwrap();
        let (forgotten, probed) = forgotten.split_once("probes So far").unwrap();
        let (failed, back) = probed.split_once("> restart n1").unwrap();
        let context = format!("{context}\n{store}");
        assert_eq!(
            failed.matches("suspects n1").count(),
            nodes as usize - 1,
            "{context}"
        );
        assert!(!back.contains("suspects n"), "{context}");
        assert!(kept.contains("a tombstone (n"), "{context}");
        assert!(forgotten.contains("tombstones reaped ("), "{context}");
        assert!(!forgotten.contains("a tombstone"), "{context}");
        if let Some((_, compared)) = rest.split_once("> step ") {
            let found = "comparisons that found a difference (";
            assert!(compared.contains(found), "{context}");
            assert!(!rest.contains("; keeps a hint for"), "{context}");
        }
    }

    #[test]
    fn a_planted_bug_is_found_in_the_script() {
        let (text, outcome) = played("faulty:sloppy-quorum-strict", 5, 1);
        assert_eq!(outcome, Outcome::Violated, "{text}");
    }

    #[test]
    fn one_owner_alone_has_no_script() {
        for (store, nodes) in [("dynamo", 1), ("dynamo:1-1-1", 5)] {
            let play = Play::new(store.parse().unwrap(), nodes, 1).unwrap();
            let refused = play_script(play, 80).unwrap_err().to_string();
            assert!(refused.contains("--nodes 2 or more"), "{refused}");
        }
    }
}
