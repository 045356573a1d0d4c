//! The tests that start many node programs or servers: `cargo test --test programs`.
//!
//! A test whose interpreter is missing is skipped with a message; continuous integration installs it.

#[path = "../support/mod.rs"]
mod support;

mod adapters;
mod blind;
mod borderline;
mod clocks;
mod commands;
mod conditional;
mod conform;
mod conventions;
mod crdts;
mod default_time;
mod defaults;
mod dialects;
mod directed;
mod durability;
mod evidence;
mod files;
mod first_hour;
mod first_runs;
mod fixes;
mod formats;
mod hosts;
mod internal_faults;
mod kept;
mod leaders;
mod library;
mod lockstep;
mod machine;
mod orphans;
mod outside;
mod power;
mod processes;
mod profiles;
mod projects;
mod races;
mod real_time;
mod registers;
mod replicas;
mod requests;
mod runtimes;
mod saved_plans;
mod schedule;
mod search;
mod served_raft;
mod shims;
mod shortfalls;
mod stalls;
mod store_tasks;
mod stored;
mod strata;
mod time;
mod transactions;
mod user_files;
mod virtual_time;
mod vocabulary;
mod wall_clocks;
mod wild;
mod workloads;
