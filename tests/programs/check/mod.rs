//! Tests of `check` and `fuzz`: what a verdict covers, crashes, logs, timelines and plan pools.

mod covers;
mod crash_points;
mod fuzz;
mod log_patterns;
mod timeline;
