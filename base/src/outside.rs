//! Untrusted text, made safe to print.
//!
//! A key, a client name, a file name or the output of a crashed node may contain anything. On a
//! terminal such text must not move the cursor, change colours, reverse the direction of
//! neighbouring text, be invisible, or start a new line. [`Outside`] is the one way to print it:
//! letters of all languages stay as they are, and characters that *act* are escaped as in JSON.
//! [`Name`] stores untrusted text and can be printed in no other way.
//!
//! A character acts if it is no letter, mark, number, punctuation, symbol or plain space. Those are
//! the control characters (C0, C1 and DEL), line and paragraph separators, format characters
//! (bidirectional controls, zero-width characters, tags), and code points that Unicode has not
//! assigned.

use std::{
    borrow::Cow,
    fmt::{self, Debug, Display, Write},
    path::Path,
};

use compact_str::CompactString;
use serde::{Deserialize, Serialize};
use unicode_properties::{GeneralCategoryGroup, UnicodeGeneralCategory};

/// Untrusted text. When printed, characters that act are escaped. O(length).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Outside<T>(pub T);

impl<T: Display> Display for Outside<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            Escaping {
                out: f,
                keeps_lines: false
            },
            "{}",
            self.0
        )
    }
}

/// Untrusted text with several lines, whose line feeds are kept: a parser's message about a place
/// in a file, or a whole report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct OutsideLines<T>(pub T);

impl<T: Display> Display for OutsideLines<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            Escaping {
                out: f,
                keeps_lines: true
            },
            "{}",
            self.0
        )
    }
}

/// An untrusted name: of a client, a node, a key or a clock entry. It is compared and saved
/// unchanged; when printed, characters that act are escaped.
///
/// It does not convert to text implicitly, so that it cannot be printed unescaped by accident:
///
/// ```compile_fail,E0308
/// let name = crate::outside::Name::from("k");
/// let text: &str = &name;
/// ```
///
/// ```compile_fail,E0599
/// let names = ["a", "b"].map(crate::outside::Name::from);
/// let text = names.join(", ");
/// ```
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Name(CompactString);

impl Name {
    /// A name that is a constant of this program.
    pub const fn constant(name: &'static str) -> Self {
        Self(CompactString::const_new(name))
    }

    /// The unchanged name, for comparing, saving or sending. Do not print it.
    #[inline]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether the name has these bytes. Most names have so few that a call of `memcmp` costs more than this loop.
    #[inline]
    pub fn is(&self, bytes: &[u8]) -> bool {
        let own = self.0.as_bytes();
        own.len() == bytes.len() && (0..own.len()).all(|at| own[at] == bytes[at])
    }
}

impl Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Display::fmt(&Outside(&self.0), f)
    }
}

impl Debug for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Debug::fmt(self.as_str(), f)
    }
}

impl From<&str> for Name {
    fn from(name: &str) -> Self {
        Self(name.into())
    }
}

impl From<String> for Name {
    fn from(name: String) -> Self {
        Self(name.into())
    }
}

impl From<&String> for Name {
    fn from(name: &String) -> Self {
        Self(name.into())
    }
}

impl From<CompactString> for Name {
    fn from(name: CompactString) -> Self {
        Self(name)
    }
}

impl From<&Self> for Name {
    fn from(name: &Self) -> Self {
        name.clone()
    }
}

impl PartialEq<str> for Name {
    fn eq(&self, other: &str) -> bool {
        self.0 == other
    }
}

impl PartialEq<&str> for Name {
    fn eq(&self, other: &&str) -> bool {
        self.0 == *other
    }
}

/// A writer that escapes the characters that act.
struct Escaping<'f, 'o> {
    out: &'f mut fmt::Formatter<'o>,
    keeps_lines: bool,
}

impl Write for Escaping<'_, '_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let mut written = 0;
        for (at, letter) in text.char_indices() {
            if !acts(letter) || (letter == '\n' && self.keeps_lines) {
                continue;
            }
            self.out.write_str(&text[written..at])?;
            written = at + letter.len_utf8();
            match letter {
                '\n' => self.out.write_str("\\n")?,
                '\r' => self.out.write_str("\\r")?,
                '\t' => self.out.write_str("\\t")?,
                _ => write_units(self.out, letter)?,
            }
        }
        self.out.write_str(&text[written..])
    }
}

/// A character escaped as in JSON: `\u001b`, or two surrogates for one beyond the first 65,536.
///
/// # Errors
///
/// When the writer fails.
pub fn write_units(out: &mut impl Write, letter: char) -> fmt::Result {
    let units = letter.encode_utf16(&mut [0; 2]).to_vec();
    units
        .iter()
        .try_for_each(|unit| write!(out, "\\u{unit:04x}"))
}

/// True when a character does something to the text around it instead of being readable.
pub fn acts(letter: char) -> bool {
    if letter.is_ascii() {
        return letter.is_ascii_control();
    }
    matches!(
        letter.general_category_group(),
        GeneralCategoryGroup::Separator | GeneralCategoryGroup::Other
    )
}

/// The path of a file, safe to print.
pub fn path(path: &Path) -> Outside<std::path::Display<'_>> {
    Outside(path.display())
}

/// The message of a JSON error, safe to print, without the position at its end. It may quote the
/// text.
pub fn json_error_message(error: &serde_json::Error) -> String {
    let message = error.to_string();
    let what = message
        .rsplit_once(" at line ")
        .map_or(&*message, |(what, _)| what);
    Outside(what).to_string()
}

/// JSON text made safe to print. Characters that act occur only in its strings, where they can be
/// escaped without loss. Line feeds are kept, so that objects may stand on separate lines.
/// O(length).
pub fn json_text(text: &str) -> Cow<'_, str> {
    if text.chars().any(|letter| acts(letter) && letter != '\n') {
        // Tabs and carriage returns within strings are escaped already.
        Cow::Owned(OutsideLines(text).to_string())
    } else {
        Cow::Borrowed(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_acts_is_escaped_and_letters_stay() {
        for (text, printed) in [
            ("k1", "k1"),
            ("a\\b 'c' \"d\"", "a\\b 'c' \"d\""),
            (
                "caf\u{e9} cafe\u{301} 文字 हिन्दी ไทย שלום 🙂",
                "caf\u{e9} cafe\u{301} 文字 हिन्दी ไทย שלום 🙂",
            ),
            ("\u{1b}[2J\u{7f}\0", "\\u001b[2J\\u007f\\u0000"),
            ("a\nb\r\tc", "a\\nb\\r\\tc"),
            (
                "\u{80}\u{85}\u{9b}2J\u{9f}",
                "\\u0080\\u0085\\u009b2J\\u009f",
            ),
            (
                "\u{202a}\u{202e}\u{2066}\u{2069}",
                "\\u202a\\u202e\\u2066\\u2069",
            ),
            ("\u{200e}\u{200f}\u{61c}", "\\u200e\\u200f\\u061c"),
            ("\u{2028}\u{2029}", "\\u2028\\u2029"),
            (
                "\u{200b}\u{200d}\u{2060}\u{feff}\u{ad}",
                "\\u200b\\u200d\\u2060\\ufeff\\u00ad",
            ),
            ("\u{e0041}", "\\udb40\\udc41"),
            ("\u{a0}\u{378}\u{e000}", "\\u00a0\\u0378\\ue000"),
        ] {
            assert_eq!(Outside(text).to_string(), printed);
            assert_eq!(Name::from(text).to_string(), printed);
        }
        assert_eq!(OutsideLines("a\n\u{9b}b").to_string(), "a\n\\u009bb");
    }

    #[test]
    fn text_written_in_pieces_is_escaped_as_one() {
        struct Pieces;
        impl Display for Pieces {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_char('\u{1b}')?;
                f.write_str("[2J")?;
                f.write_fmt(format_args!("{}", char::from(10)))
            }
        }
        assert_eq!(Outside(Pieces).to_string(), "\\u001b[2J\\n");
    }

    #[test]
    fn json_loses_nothing_by_being_escaped() {
        let hostile: String = (0..0x3000)
            .chain(0xe0000..0xe0080)
            .filter_map(char::from_u32)
            .collect();
        let value = serde_json::json!({ hostile.as_str(): [hostile] });
        let text = serde_json::to_string_pretty(&value).unwrap();
        let safe = json_text(&text);
        assert!(!safe.chars().any(|letter| acts(letter) && letter != '\n'));
        assert_eq!(
            serde_json::from_str::<serde_json::Value>(&safe).unwrap(),
            value
        );
        assert!(matches!(json_text("{\"a\": \"é\"}"), Cow::Borrowed(_)));
    }

    #[test]
    fn a_name_is_saved_as_it_is() {
        let name = Name::from("a\u{1b}\n");
        assert_eq!(serde_json::to_string(&name).unwrap(), "\"a\\u001b\\n\"");
        assert_eq!(name, "a\u{1b}\n");
        assert_eq!(format!("{name:?}"), "\"a\\u{1b}\\n\"");
    }
}
