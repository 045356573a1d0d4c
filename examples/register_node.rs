//! Checks a node with messages of its own: a register store in which one primary executes every request.
//!
//! `cargo run --example register_node`

use std::collections::BTreeMap;

use serde_json::Value;
use sibcheck::{
    stores::{
        Effect, EffectsOf, Key, RegisterAct, RegisterAnswer, RegisterRequest, RequestId, Setting,
        StoreNode,
    },
    testing::Check,
};

/// The position of the primary.
const PRIMARY: u32 = 0;

/// A message between nodes.
#[derive(Clone, Debug)]
pub enum PeerMessage {
    /// A client's request, for the primary.
    Forward(RequestId, RegisterRequest),
    /// The primary's response.
    Response(RequestId, RegisterAnswer),
}

/// What the primary keeps on its disk.
#[derive(Clone, Debug, Default)]
pub struct PrimaryState {
    registers: BTreeMap<Key, Value>,
    /// The network may deliver a forwarded request twice.
    responses: BTreeMap<(u32, RequestId), RegisterAnswer>,
}

/// A node. Without `SYNC` it has a bug: it responds before the state is durable.
#[derive(Debug)]
pub struct RegisterNode<const SYNC: bool> {
    position: u32,
    state: PrimaryState,
}

impl<const SYNC: bool> RegisterNode<SYNC> {
    fn execute(
        &mut self,
        id: (u32, RequestId),
        request: RegisterRequest,
        effects: &mut EffectsOf<Self>,
    ) -> RegisterAnswer {
        let PrimaryState {
            registers,
            responses,
        } = &mut self.state;
        let response = responses.entry(id).or_insert_with(|| {
            let found = registers.get(&request.key).cloned();
            match request.act {
                RegisterAct::Read => return RegisterAnswer::Value(found),
                RegisterAct::CompareAndSet { from, .. } if found.as_ref() != Some(&from) => {
                    return RegisterAnswer::Mismatch(found);
                }
                RegisterAct::Write(to) | RegisterAct::CompareAndSet { to, .. } => {
                    registers.insert(request.key, to)
                }
                RegisterAct::Delete => registers.remove(&request.key),
                RegisterAct::Transaction(_) => return RegisterAnswer::Unavailable,
            };
            RegisterAnswer::Done
        });
        let response = response.clone();
        effects.push(Effect::Persist((), self.state.clone()));
        if SYNC {
            effects.push(Effect::Sync);
        }
        response
    }
}

impl<const SYNC: bool> StoreNode for RegisterNode<SYNC> {
    type Request = RegisterRequest;
    type Answer = RegisterAnswer;
    type Message = PeerMessage;
    type Place = ();
    type Record = PrimaryState;

    fn create(setting: Setting) -> Self {
        Self {
            position: setting.position,
            state: PrimaryState::default(),
        }
    }

    fn start(
        &mut self,
        found: &mut dyn Iterator<Item = ((), PrimaryState)>,
        _: &mut EffectsOf<Self>,
    ) {
        self.state = found.next().unwrap_or_default().1;
    }

    fn request(
        &mut self,
        id: RequestId,
        request: RegisterRequest,
        _wall_ns: &mut dyn FnMut() -> u64,
        effects: &mut EffectsOf<Self>,
    ) {
        if self.position == PRIMARY {
            let response = self.execute((PRIMARY, id), request, effects);
            effects.push(Effect::Reply(id, response));
        } else {
            effects.push(Effect::Send(PRIMARY, PeerMessage::Forward(id, request)));
        }
    }

    fn message(&mut self, from: u32, message: &PeerMessage, effects: &mut EffectsOf<Self>) {
        match message.clone() {
            PeerMessage::Forward(id, request) => {
                let response = self.execute((from, id), request, effects);
                effects.push(Effect::Send(from, PeerMessage::Response(id, response)));
            }
            PeerMessage::Response(id, response) => effects.push(Effect::Reply(id, response)),
        }
    }

    fn timer(&mut self, _: u32, _: &mut EffectsOf<Self>) {}
}

fn main() {
    for result in [
        Check::new().registers::<RegisterNode<true>>(),
        Check::new().registers::<RegisterNode<false>>(),
    ] {
        match result {
            Ok(held) => println!("held in {} operations\n", held.operations),
            Err(problem) => println!("{problem}"),
        }
    }
}
