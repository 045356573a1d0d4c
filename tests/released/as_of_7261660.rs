//! The public API of 7261660, except what other files pin. Never edit it.
//!
//! If this file does not compile, a change breaks users' code: make that change in a compatible way.
#![allow(deprecated)]

use sibcheck_libraries::LibraryCheck;

const _: fn(LibraryCheck, &[u8]) = LibraryCheck::fuzz_input;
