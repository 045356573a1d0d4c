//! Tests of each kind of store, from its detection to a replay of its failure.

mod leaders;
mod maelstrom;
mod registers;
mod replicas;
mod served_raft;
mod store_tasks;
mod transactions;
