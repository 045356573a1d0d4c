//! From operations to the history of an object, which interprets their values.

pub(crate) mod absent;
pub(crate) mod call_list;
pub(crate) mod collections;
pub(crate) mod conditions;
pub(crate) mod described;
pub(crate) mod finals;
pub(crate) mod initial;
pub(crate) mod kafka;
pub(crate) mod keys;
pub(crate) mod object;
pub(crate) mod provenance;
pub(crate) mod registers;
pub(crate) mod rejections;
pub(crate) mod replaced;
pub(crate) mod siblings;
pub(crate) mod transactions;
mod unmatched;
