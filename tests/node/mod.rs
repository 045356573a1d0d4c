//! Tests of `sibcheck node`, which serves a built-in store.

mod data_folder;
mod protocol;
