//! The scripted play: commands that anybody could type, with explanations.
//!
//! The explanations must be true for every seed, so they mention nothing that depends on latencies or on who was
//! elected; the answers of the commands show that. Looks ahead tell how long an election will take, and the latencies
//! of the play tell where an entry is after some milliseconds.

use sibcheck_checkers::{Outcome, history::Status, registers::history::Action};
use sibcheck_simulator::{
    nodes::{SimulatedRegionNode, node_name},
    simulation::Nanos,
};
use sibcheck_stores::{
    Base,
    raft::{NodeRole, RaftInspection, Reads},
    regions::RoutedOperation,
};

use crate::{
    narrator::Narrator,
    refusal::Refusal,
    session::Wrong,
    transactions::{Console, SCENES},
};

use super::play::Play;

/// The fewest nodes of which one can be missing.
const FEWEST: u32 = 3;

/// In steps of this length the script looks ahead until the nodes agree, but not longer than some elections take.
const STEP_MS: u64 = 50;
const MAX_WAIT_MS: u64 = 10_000;

/// Plays the script on a new cluster. Returns its text, wrapped to `width` columns, and the verdict.
///
/// # Errors
///
/// When there are fewer than three nodes, or when the history cannot be checked, which is a bug of this program.
pub fn play_script(play: Play, width: usize) -> Result<(String, Outcome), Wrong> {
    if play.nodes() < FEWEST {
        return Err(Refusal::NoMajority.into());
    }
    let store = play.store();
    let mut narrator = Narrator::new(play, &format!("demo --store {store} --interactive"), width);
    if store.bug().is_some() {
        narrator.say(&format!(
            "This store has a planted bug: {}. So not everything happens as explained.",
            store.summary()
        ));
    }
    elected(&mut narrator)?;
    written(&mut narrator)?;
    carried_out_once(&mut narrator)?;
    cut_off(&mut narrator)?;
    far_behind(&mut narrator)?;
    costs(&mut narrator)?;
    if store.bug().is_none() {
        transactions(&mut narrator, width);
    }
    verdict(narrator)
}

/// Plays the scenes of transactions and regions, each on a new cluster.
fn transactions(narrator: &mut Narrator<SimulatedRegionNode>, width: usize) {
    let nodes = narrator.session.play().nodes();
    for scene in &SCENES {
        narrator.scene(&format!(
            "{} (--scene {}, on a new cluster)",
            scene.title, scene.name
        ));
        let played = scene.play(&mut Console::correct(nodes), width);
        narrator.add(&played.unwrap_or_else(|error| error));
    }
}

/// The leader and the others, in their present parts.
struct Cast {
    leader: u32,
    others: Vec<u32>,
}

impl Cast {
    fn of(narrator: &Narrator<SimulatedRegionNode>) -> Self {
        let play = narrator.session.play();
        let leader = play.leader().unwrap_or(0);
        let others = (0..play.nodes()).filter(|node| *node != leader);
        Self {
            leader,
            others: others.collect(),
        }
    }

    fn leader(&self) -> String {
        node_name(self.leader).to_string()
    }

    /// A node that follows.
    fn follower(&self) -> String {
        node_name(self.others.first().copied().unwrap_or(0)).to_string()
    }

    /// Another one.
    fn last(&self) -> String {
        node_name(self.others.last().copied().unwrap_or(0)).to_string()
    }
}

/// Whether one of these nodes leads the others, and all have the same committed log.
fn agree(nodes: &[RaftInspection<RoutedOperation>]) -> bool {
    let leaders = nodes.iter().filter(|node| node.role == NodeRole::Leader);
    let [leader] = leaders.collect::<Vec<_>>()[..] else {
        return false;
    };
    nodes.iter().all(|node| {
        node.term == leader.term
            && node.leader == leader.leader
            && node.committed == leader.last_index()
            && node.last_index() == leader.last_index()
    })
}

/// The command that lets time pass until these nodes agree on a leader and on the log.
fn until_agreed(narrator: &Narrator<SimulatedRegionNode>, nodes: &[u32]) -> String {
    let play = narrator.session.play();
    let mut steps = (STEP_MS..=MAX_WAIT_MS).step_by(usize::try_from(STEP_MS).unwrap_or(1));
    let agreed = steps.find(|ms| {
        let then = play.ahead(Nanos::from_millis(*ms));
        let nodes = nodes.iter().filter_map(|node| then.store(*node));
        agree(
            &nodes
                .map(|node| node.0.inspected(&"".into()))
                .collect::<Vec<_>>(),
        )
    });
    // One more step, so that what waits for a leader is done, too.
    format!("step {}", agreed.unwrap_or(MAX_WAIT_MS) + STEP_MS)
}

/// The command that lets time pass until all nodes agree.
fn until_all_agreed(narrator: &Narrator<SimulatedRegionNode>) -> String {
    let all: Vec<u32> = (0..narrator.session.play().nodes()).collect();
    until_agreed(narrator, &all)
}

fn elected(narrator: &mut Narrator<SimulatedRegionNode>) -> Result<(), Wrong> {
    narrator.scene("An election");
    narrator.say(
        "All nodes apply the same requests in the same order: that of a log, of which each node has a copy. \
         One node, the leader, decides what comes next in the log. At the start there is none.",
    );
    let wait = until_all_agreed(narrator);
    narrator.commands(&["nodes", &wait, "nodes", "log"])?;
    narrator.say(
        "A node that hears of no leader for a while asks the others whether they do. If most hear of none either, it \
         begins a new term, and asks for their votes. Each node has one vote in a term, and a leader needs more than half of them. So a term never has two leaders. \
         The leader begins its term with an entry that does nothing, and sends a heartbeat every 20 ms.",
    );
    Ok(())
}

fn written(narrator: &mut Narrator<SimulatedRegionNode>) -> Result<(), Wrong> {
    let cast = Cast::of(narrator);
    let follower = cast.follower();
    narrator.scene("A write, and its way through the log");
    narrator.say(&format!(
        "Alice asks {follower}, which passes the request on to the leader. A message between nodes takes about 2 ms \
         here. With nowait we do not wait for the answer, and can watch.",
    ));
    let write = format!("write cart milk via {follower} nowait");
    narrator.commands(&[&write, "step 3", "log"])?;
    narrator.say("The leader has put the write into its log, and has sent it to the others.");
    narrator.commands(&["step 2", "log"])?;
    narrator.say("They have it on storage. Their answers are on the way to the leader.");
    narrator.commands(&["step 2", "log"])?;
    narrator.say(
        "More than half of the nodes have the entry, and the leader knows it: the entry is committed. Every later \
         leader will have it, since nobody votes for a node whose log is behind. Only now does \
         the leader apply the write and respond. The others hear of it with the next heartbeat.",
    );
    narrator.commands(&["step 30", "log", "read cart as bob"])?;
    narrator.say(match narrator.session.play().store().base() {
        Base::Raft(Reads::Log) => "In this store a read is an entry of the log, too.",
        Base::Raft(Reads::Lease) => {
            "A read is not a log entry. The leader first asks the others whether they still follow it. Then it \
             answers reads by itself for 50 ms, since the others elect nobody else in that time."
        }
        _ => {
            "A read is not a log entry. The leader asks the others whether they still follow it, and answers when \
             more than half have said so."
        }
    });
    Ok(())
}

fn carried_out_once(narrator: &mut Narrator<SimulatedRegionNode>) -> Result<(), Wrong> {
    let cast = Cast::of(narrator);
    let (leader, follower) = (cast.leader(), cast.follower());
    narrator.scene("The leader dies, and a request is sent again");
    narrator.say(&format!(
        "One piece is left in stock, and bob takes it. He asks {follower}. The leader {leader} dies when all have his \
         request in their logs, and before it can answer.",
    ));
    let take = format!("cas stock 1 0 as bob via {follower} nowait");
    let kill = format!("kill {leader}");
    narrator.commands(&["write stock 1", &take, "step 4", &kill, "log"])?;
    narrator
        .say("The others notice that they hear nothing from the leader, and elect another one.");
    let wait = until_agreed(narrator, &cast.others);
    narrator.commands(&[&wait, "nodes", "log"])?;
    narrator.say(&what_became_of_the_copy(narrator.session.play(), &follower));
    let restart = format!("restart {leader}");
    narrator.commands(&["read stock", &restart])?;
    let wait = until_all_agreed(narrator);
    narrator.commands(&[&wait])
}

/// Explains the answer to the last compare-and-set, which was sent twice.
fn what_became_of_the_copy(play: &Play, receiver: &str) -> String {
    let operations = play.operations().iter();
    let mut answers = operations.filter_map(|operation| match operation.action {
        Action::CompareAndSet { swapped, .. } => Some((operation.status, swapped)),
        _ => None,
    });
    let end = match answers.next_back() {
        Some((Status::Ok, true)) => {
            "It is applied once. All nodes remember the \
             response to a request that may be retried, and the retry gets the same one. If it were applied again, it would find no piece in stock, and bob would hear \
             that he was too late."
        }
        Some((Status::Ok, false)) => {
            "This store has applied it again. The retry found no piece in stock, and bob hears that he was too late, \
             although he took the piece himself."
        }
        _ => {
            "But that took too long: bob was told before that the result is unknown. Only a read can show it."
        }
    };
    format!(
        "Bob's request has outlived the leader. But {receiver} could not know that, and has sent it to the new leader again: \
         it is in the log twice. {end}"
    )
}

fn cut_off(narrator: &mut Narrator<SimulatedRegionNode>) -> Result<(), Wrong> {
    let cast = Cast::of(narrator);
    let old = cast.leader();
    narrator.scene("A leader that does not know that it was replaced");
    narrator.say(&format!(
        "The leader {old} is cut off from the others. At the same time it is \
         paused, like a virtual machine during migration. The others elect a new leader, and alice writes there.",
    ));
    let (partition, pause) = (format!("partition {old}"), format!("pause {old}"));
    narrator.commands(&[&partition, &pause])?;
    let wait = until_agreed(narrator, &cast.others);
    let write = format!("write cart eggs via {}", cast.follower());
    let resume = format!("resume {old}");
    narrator.commands(&[&wait, &write, &resume, "nodes cart"])?;
    narrator.say(&format!(
        "Now two nodes lead, each in a term of its own. {old} has done nothing meanwhile: it does not know of the \
         other leader, nor of the eggs. Bob asks it.",
    ));
    narrator.commands(&[&format!("read cart as bob via {old}")])?;
    let last = narrator.session.play().operations().last();
    let is_answered = last.is_some_and(|operation| operation.status == Status::Ok);
    let what = if is_answered {
        "This store does not do that, and bob has read milk, after it was replaced: a stale read."
    } else {
        "Nobody tells it so, and bob gets no answer. Without this rule he would have read milk, after it was replaced: a \
         stale read. The store faulty:stale-leader lacks the rule."
    };
    narrator.say(&format!(
        "Before a leader answers a read, it must make sure that it still leads. {what} When the partition heals, \
         the latest term counts, and {old} gets what it missed.",
    ));
    narrator.commands(&["heal"])?;
    let wait = until_all_agreed(narrator);
    narrator.commands(&[&wait, "nodes cart"])
}

fn far_behind(narrator: &mut Narrator<SimulatedRegionNode>) -> Result<(), Wrong> {
    let cast = Cast::of(narrator);
    let late = cast.last();
    narrator.scene("A node that is far behind, and a snapshot");
    narrator.say(&format!(
        "{late} dies and misses many writes. A log must not grow for ever. After 32 entries each node puts a snapshot \
         in their place: the values that they have led to.",
    ));
    let (kill, restart) = (format!("kill {late}"), format!("restart {late}"));
    narrator.commands(&[&kill, "fill visits 40", "log 3", &restart, "nodes visits"])?;
    narrator.say(&format!(
        "{late} lacks entries that nobody has any more. So the leader sends it the snapshot, and then the entries after \
         it.",
    ));
    let wait = until_all_agreed(narrator);
    narrator.commands(&[&wait, "nodes visits"])
}

fn costs(narrator: &mut Narrator<SimulatedRegionNode>) -> Result<(), Wrong> {
    narrator.scene("What a read costs");
    narrator.say(
        "The leader can ask the others whether they still follow it (index), make the read an entry of the log (log), or \
         answer by itself for a while after such a question (lease). These are 100 reads in each way, one after the \
         other, at the leader and at another node, which passes them on. A message between nodes takes 2 ms.",
    );
    narrator.commands(&["reads"])?;
    narrator.say(
        "Index and log cost the same here. But an entry of the log must also be on storage before it counts, and a disk \
         takes no time in this simulation.",
    );
    Ok(())
}

fn verdict(narrator: Narrator<SimulatedRegionNode>) -> Result<(String, Outcome), Wrong> {
    let other = if narrator.session.play().store().bug().is_some() {
        ("demo --store raft", "for this demo without the bug")
    } else {
        (
            "demo --store faulty:stale-leader",
            "for this demo with the stale read, and the proof of it",
        )
    };
    narrator.finish(
        "For the verdict, each key is also read at each node. The checker looks for an order of all requests in which \
         each answer is right, and in which no request comes before one that had been answered when it began: then \
         the store was linearizable.",
        Some(other),
    )
}

#[cfg(test)]
mod tests;
