//! Indices that take no extra space in an `Option`.

use std::num::NonZeroU32;

/// An index into a list. `Option<Index>` takes four bytes, as `Index` does.
///
/// Indexed lists have fewer than `u32::MAX` elements:
/// `Provenance::of` refuses longer histories.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Index(NonZeroU32);

impl Index {
    /// The index of the element at a position.
    pub(crate) fn new(at: u32) -> Self {
        Self(NonZeroU32::MIN.saturating_add(at))
    }

    /// The index as a number.
    pub(crate) const fn number(self) -> u32 {
        self.0.get() - 1
    }

    /// The index as a position in a slice.
    pub(crate) const fn at(self) -> usize {
        self.number() as usize
    }
}

/// Defines a separate index type, so that an index of one list cannot be used for another.
macro_rules! typed_index {
    ($(#[$meaning:meta])* $name:ident) => {
        $(#[$meaning])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) struct $name($crate::index::Index);

        #[allow(dead_code, reason = "not every index is made and kept in all ways")]
        impl $name {
            /// The index of the element at a position.
            pub(crate) fn new(at: usize) -> Self {
                Self::of_number($crate::index::number(at))
            }

            /// The index that was stored as a number.
            pub(crate) fn of_number(number: u32) -> Self {
                Self($crate::index::Index::new(number))
            }

            /// The index as a position in a slice.
            pub(crate) const fn at(self) -> usize {
                self.0.at()
            }

            /// The index as a number, for storage.
            pub(crate) const fn number(self) -> u32 {
                self.0.number()
            }
        }
    };
}

/// Defines a separate number type without a niche. It is cheaper where many are stored as plain
/// numbers.
macro_rules! typed_number {
    ($(#[$meaning:meta])* $name:ident) => {
        $(#[$meaning])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) struct $name(u32);

        impl $name {
            /// Stands where there is no such element. No list is long enough to have it, so using
            /// it as a position panics.
            pub(crate) const MISSING: Self = Self(u32::MAX);

            /// The number as a position in a slice.
            pub(crate) const fn at(self) -> usize {
                self.0 as usize
            }
        }
    };
}

pub(crate) use {typed_index, typed_number};

/// Narrows a position. `Provenance::of` ensures that all
/// positions in a history fit. Any larger position becomes `u32::MAX`, which no element has.
pub fn number(position: usize) -> u32 {
    u32::try_from(position).unwrap_or(u32::MAX)
}
