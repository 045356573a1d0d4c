//! From records to events: what each field means, by its name, by an option, or by the user's filter.

#[cfg(feature = "foreign-formats")]
pub(crate) mod advice;
pub(crate) mod batch;
pub(crate) mod columns;
pub(crate) mod declared_event;
pub(crate) mod event;
pub(crate) mod function_names;
pub(crate) mod hints;
pub(crate) mod layout;
#[cfg(feature = "foreign-formats")]
pub(crate) mod mapped;
pub(crate) mod members;
pub(crate) mod micro_ops;
pub(crate) mod misfits;
pub(crate) mod moment;
pub(crate) mod numbering;
pub(crate) mod outcome;
pub(crate) mod outcome_words;
pub(crate) mod records;
pub(crate) mod roles;
pub(crate) mod spelling;
#[cfg(feature = "foreign-formats")]
pub(crate) mod strict;
pub(crate) mod verbatim;
pub(crate) mod word_remarks;
pub(crate) mod words;
