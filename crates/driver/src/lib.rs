//! Programs that speak Maelstrom's protocol, as the subject of a campaign.
//!
//! [`program_under_test`] is that subject. [`driver`] exchanges messages with the program's processes during a run and
//! probes which dialects it speaks. [`services`] implements Maelstrom's services. Starting and tracing the processes is
//! left to `sibcheck-process`. This crate is internal: users depend on `sibcheck`.

pub mod driver;
mod log_checker;
pub mod program_under_test;
mod relay;
pub mod services;

use sibcheck_simulator::protocol::big_integers;
