//! Workloads, with the documentation and the samples of their messages.

#[cfg(feature = "programs")]
mod messages;
#[cfg(feature = "programs")]
mod samples;

#[cfg(feature = "programs")]
pub use messages::messages;
#[cfg(feature = "programs")]
pub use samples::{SAMPLES, Sample, samples_of};
pub use sibcheck_simulator::workloads::*;
