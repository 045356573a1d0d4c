//! Released paths of items that now live in other crates.

pub use sibcheck_clocks as clocks;
pub use sibcheck_stores::{self as stores, with_store};

/// The laws of clocks.
#[cfg(feature = "fuzzing")]
pub mod fuzzing {
    pub use sibcheck_clocks::laws as clock_merge;
}
