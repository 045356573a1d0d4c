//! Tests of the messages between sibcheck and a node.

mod as_maelstrom;
mod conform;
mod dialects;
mod maelstrom_conventions;
mod probes;
mod quirks;
mod requests;
mod shims;
