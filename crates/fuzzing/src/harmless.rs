//! Assertions that a text cannot act on a terminal.

use sibcheck_base::outside;

/// Asserts that a text contains no control characters other than line feeds.
///
/// # Panics
///
/// When something does.
pub fn assert_harmless(text: &str) {
    let acting = text
        .chars()
        .find(|letter| *letter != '\n' && outside::acts(*letter));
    assert!(acting.is_none(), "{acting:?} acts in {text:?}");
}

/// Asserts that a text is one line without control characters.
///
/// # Panics
///
/// When something does.
pub fn assert_harmless_line(text: &str) {
    let acting = text.chars().find(|letter| outside::acts(*letter));
    assert!(acting.is_none(), "{acting:?} acts in {text:?}");
}
