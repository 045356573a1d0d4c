//! Workloads, with the documentation and the samples of their messages.

#[cfg(feature = "programs")]
mod glossary;
#[cfg(feature = "programs")]
mod samples;

#[cfg(feature = "programs")]
pub use glossary::{glossary, messages};
#[cfg(feature = "programs")]
pub use samples::{SAMPLES, Sample, samples_of};
pub use sibcheck_simulator::workloads::*;
