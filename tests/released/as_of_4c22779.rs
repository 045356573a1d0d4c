//! The public API of 4c22779, except what other files pin. Never edit it.
//!
//! If this file does not compile, a change breaks users' code: make that change in a compatible way.
#![allow(warnings, unused, deprecated, clippy::all, clippy::pedantic, clippy::restriction)]

// sibcheck::cli::Failure
const _: () = {
    fn traits() where sibcheck::cli::Failure: Clone + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display {}
};

// sibcheck_checkers::import::ImportError
const _: () = {
    fn traits() where sibcheck_checkers::import::ImportError: From<sibcheck_checkers::import::Fault> + Send + Sync + std::error::Error + std::fmt::Debug + std::fmt::Display, sibcheck_checkers::verify::Error: From<sibcheck_checkers::import::ImportError> {}
};
