//! Tests of lockstep, real time and virtual time in whole checks.

mod default_mode;
mod lockstep;
mod modes;
mod real_time;
mod runtimes;
