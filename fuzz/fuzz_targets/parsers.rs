//! Gives a text to the parser that its first bytes choose.

#![cfg_attr(fuzzing, no_main)]

#[macro_use]
mod shim;

target!(sibcheck::fuzzing::parsers::run);
