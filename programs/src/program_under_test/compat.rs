//! Released functions that the main path no longer uses.

use sibcheck_campaign::schedule::Sizes;
use sibcheck_simulator::plans::Shape;

use super::{ProgramUnderTest, pace_clients};

/// Sets one size for all runs of a program: that of a search's second run.
pub fn size_runs(subject: &ProgramUnderTest, shape: &mut Shape) {
    pace_clients(subject, shape);
    *shape = Sizes::of(subject, shape).of_run(shape.clone(), 1);
}
