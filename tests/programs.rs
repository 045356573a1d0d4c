//! Tests of external programs, and of the real binary where it waits for them.
//!
//! A test whose interpreter is missing is skipped with a message; continuous integration installs it.

mod commands;
mod conform;
mod conventions;
mod dialects;
mod evidence;
mod files;
mod first_hour;
mod formats;
mod leaders;
mod library;
mod lockstep;
mod outside;
mod power;
mod real_time;
mod registers;
mod strata;
mod time;
mod vocabulary;
mod wild;
mod workloads;
