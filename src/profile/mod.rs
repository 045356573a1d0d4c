//! The file `sibcheck.toml`, which declares how programs are started and what they promise.

mod find;
mod keys;
#[cfg(feature = "command-line")]
mod reader;
#[cfg(feature = "command-line")]
mod template;

pub(crate) use find::{find, is_own};
pub(crate) use keys::{in_own_words, list};
#[cfg(feature = "command-line")]
pub(crate) use reader::parse;
#[cfg(feature = "command-line")]
pub(crate) use template::Template;

/// The name under which a profile is found.
pub(crate) const FILE_NAME: &str = "sibcheck.toml";

/// The default folder of kept plans.
pub(crate) const PLANS_FOLDER: &str = "sibcheck-plans";

/// The version of the format.
const VERSION: u32 = 1;
