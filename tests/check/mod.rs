//! Tests of `sibcheck check` on programs: what a verdict covers, crashes, and logs.

mod covers;
mod crash_points;
mod log_patterns;
