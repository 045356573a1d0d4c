//! Tests that a verdict says neither more nor less than the runs show.

mod attempts;
mod causes;
mod conditional_findings;
mod confinement;
mod default_options;
mod evidence;
mod harness_effects;
mod known_marks;
mod late_nodes;
mod layouts;
mod rust_tests;
mod shortfalls;
mod volume;
mod whole_runs;
