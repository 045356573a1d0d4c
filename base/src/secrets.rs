//! Masks secrets in what is saved or made for CI: commands, environments and logs.
//!
//! A *secret* is the value of a variable or a flag with a name such as `API_TOKEN` or `--password`, or the credentials of a URL.
//! It is masked where it follows such a name. The secrets of the environment, and those that were [learned](learn) from a
//! command, are also masked where they stand alone, as in a log.

use std::{
    borrow::Cow,
    collections::BTreeSet,
    env,
    ops::Range,
    path::Path,
    sync::{LazyLock, Mutex},
};

use memchr::{memchr3_iter, memmem};

use crate::registry::lock;

/// What stands for a secret.
const MASK: &[u8] = b"***";

/// A name is that of a secret if it has one of these words, whatever its letter case and its separators.
const WORDS: [&str; 11] = [
    "token",
    "secret",
    "password",
    "passwd",
    "passphrase",
    "requirepass",
    "credential",
    "authorization",
    "apikey",
    "accesskey",
    "privatekey",
];

/// So is the name of a variable with one of these endings.
const ENDINGS: [&str; 4] = ["_KEY", "_PASS", "_PWD", "_AUTH"];

/// A shorter secret, or a number, is masked only after its name. Alone, it is likelier to be something else.
const MIN_LENGTH_ALONE: usize = 6;

/// A number with fewer digits is no secret.
const MIN_DIGITS: usize = 4;

/// The longest name, and the longest credentials in a URL.
const MAX_NAME_LENGTH: usize = 100;
const MAX_CREDENTIALS_LENGTH: usize = 1_000;

/// The secrets that this process knows.
static KNOWN: LazyLock<Mutex<BTreeSet<String>>> = LazyLock::new(|| {
    let mut known = BTreeSet::new();
    for (name, value) in env::vars_os() {
        known.extend(secrets_in(
            &name.to_string_lossy(),
            &value.to_string_lossy(),
        ));
    }
    Mutex::new(known)
});

/// Whether a variable or a flag with this name holds a secret.
fn is_secret_name(name: &str) -> bool {
    let letters = name.chars().filter(char::is_ascii_alphanumeric);
    let plain: String = letters.map(|letter| letter.to_ascii_lowercase()).collect();
    WORDS.iter().any(|word| plain.contains(word))
        || ENDINGS.iter().any(|ending| name.ends_with(ending))
}

/// Whether a value is a switch or a small count, as in `--tokens 16`. It is no secret, whatever its name.
fn is_setting(value: &str) -> bool {
    matches!(value, "true" | "false") || is_number(value) && value.len() < MIN_DIGITS
}

/// Whether the value of a variable is a secret, or has one.
pub fn is_secret(name: &str, value: &str) -> bool {
    is_secret_name(name) && !is_setting(value) || !url_credentials(value.as_bytes()).is_empty()
}

/// The secrets in the value of a variable or a flag. The path of a file with a secret is none.
fn secrets_in(name: &str, value: &str) -> Vec<String> {
    let credentials = url_credentials(value.as_bytes()).into_iter();
    let passwords = credentials.filter_map(|range| Some(value[range].split_once(':')?.1));
    let whole = (is_secret_name(name) && !Path::new(value).exists()).then_some(value);
    passwords.chain(whole).map(str::to_owned).collect()
}

/// Remembers the secrets among the words of a command. A variable counts as the word `NAME=VALUE`.
pub fn learn(words: &[impl AsRef<str>]) {
    let mut flag = "";
    for word in words.iter().map(AsRef::as_ref) {
        let (name, value) = match word.split_once('=') {
            Some((name, value)) if name.bytes().all(is_of_name) && !is_secret_name(flag) => {
                (name, value)
            }
            _ if word.starts_with('-') => ("", word),
            _ => (flag, word),
        };
        lock(&KNOWN).extend(secrets_in(name, value));
        let is_flag = word.starts_with('-') && !word.contains('=');
        flag = if is_flag { word } else { "" };
        // The word may be a script for a shell.
        if word.contains(' ') {
            let inner = word.split(' ').map(|part| part.replace(['\'', '"'], ""));
            learn(&inner.collect::<Vec<_>>());
        }
    }
}

/// A text with `***` in place of each secret. O(length × known secrets).
pub fn masked(text: &str) -> String {
    String::from_utf8_lossy(&masked_bytes(text.as_bytes())).into_owned()
}

/// Does the same as [`masked`] for a text that may not be UTF-8.
pub fn masked_bytes(text: &[u8]) -> Cow<'_, [u8]> {
    let known = lock(&KNOWN).clone();
    let mut ranges = url_credentials(text);
    ranges.extend(named_values(text).filter(|range| {
        // A number is most often a count, or a fencing token.
        let value = String::from_utf8_lossy(&text[range.clone()]);
        !is_setting(&value) && (!is_number(&value) || known.contains(&*value))
    }));
    let distinct = known
        .iter()
        .filter(|secret| secret.len() >= MIN_LENGTH_ALONE);
    for secret in distinct.filter(|secret| !is_number(secret)) {
        for spelling in spellings(secret) {
            let starts = memmem::find_iter(text, &spelling);
            ranges.extend(starts.map(|start| start..start + spelling.len()));
        }
    }
    if ranges.is_empty() {
        return text.into();
    }
    ranges.sort_unstable_by_key(|range| range.start);
    let mut masked = Vec::with_capacity(text.len());
    let mut end = 0;
    for range in ranges {
        if range.start >= end {
            masked.extend_from_slice(&text[end..range.start]);
            masked.extend_from_slice(MASK);
        }
        end = end.max(range.end);
    }
    masked.extend_from_slice(&text[end..]);
    masked.into()
}

/// A secret as it is, as JSON escapes it, and as a shell needs it within one and two levels of quotes.
fn spellings(secret: &str) -> BTreeSet<String> {
    let quoted = |text: &str| text.replace('\'', r"'\''");
    let escaped = secret.replace('\\', r"\\").replace('"', r#"\""#);
    let once = quoted(secret);
    let twice = quoted(&once);
    let mut all = BTreeSet::new();
    all.extend([secret.to_owned(), escaped, once, twice]);
    all
}

fn is_number(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

const fn is_of_name(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-' | b'.')
}

const fn is_of_quoting(byte: u8) -> bool {
    matches!(byte, b'\'' | b'"' | b'\\')
}

/// The places of the values in `NAME=VALUE` and `--name VALUE`, for the names of secrets.
fn named_values(text: &[u8]) -> impl Iterator<Item = Range<usize>> {
    let mut end = 0;
    memchr3_iter(b'=', b' ', b'\t', text).filter_map(move |at| {
        let before = text[..at].iter().rev().take(MAX_NAME_LENGTH);
        let name = &text[at - before.take_while(|byte| is_of_name(**byte)).count()..at];
        let is_flag = name.starts_with(b"-") && !text[at + 1..].starts_with(b"-");
        let may_have_value = at >= end && (text[at] == b'=' || is_flag);
        if !may_have_value || !is_secret_name(str::from_utf8(name).ok()?) {
            return None;
        }
        let value = value_at(text, at + 1)?;
        end = value.end;
        Some(value)
    })
}

/// The place of the value that begins here, without its quotes, unless it is empty.
fn value_at(text: &[u8], start: usize) -> Option<Range<usize>> {
    let quotes = text[start..]
        .iter()
        .take_while(|byte| is_of_quoting(**byte));
    let first = start + quotes.count();
    let is_quoted = first > start && !text.get(first)?.is_ascii_whitespace();
    let is_end = |byte: u8| match byte {
        b' ' | b',' | b'&' => !is_quoted,
        _ => is_of_quoting(byte) || byte.is_ascii_control(),
    };
    let length = text[first..]
        .iter()
        .take_while(|byte| !is_end(**byte))
        .count();
    (length > 0).then_some(first..first + length)
}

/// The places of the user and the password in each URL that has any.
fn url_credentials(text: &[u8]) -> Vec<Range<usize>> {
    let is_of_authority = |byte: &&u8| byte.is_ascii_graphic() && !b"/?#\"".contains(byte);
    let credentials = |scheme_end: usize| {
        let start = scheme_end + "://".len();
        let rest = text[start..].iter().take(MAX_CREDENTIALS_LENGTH);
        let authority = &text[start..start + rest.take_while(is_of_authority).count()];
        let length = memchr::memrchr(b'@', authority).filter(|length| *length > 0)?;
        Some(start..start + length)
    };
    memmem::find_iter(text, "://")
        .filter_map(credentials)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_after_the_names_of_secrets_are_masked() {
        for (text, expected) in [
            ("env API_TOKEN=abc ./node", "env API_TOKEN=*** ./node"),
            ("--env A=b,DB_PASS=x,C", "--env A=b,DB_PASS=***,C"),
            ("./node --password pw -v", "./node --password *** -v"),
            ("--api-key=k1 --keys 3", "--api-key=*** --keys 3"),
            ("-Ddb.secretKey='a b' c", "-Ddb.secretKey='***' c"),
            (r"'env TOKEN='\''a b'\'' x'", r"'env TOKEN='\''***'\'' x'"),
            ("at redis://me:p@ss@host:1/a@b", "at redis://***@host:1/a@b"),
            ("http://host/?token=t&a=b", "http://host/?token=***&a=b"),
        ] {
            assert_eq!(masked(text), expected);
        }
    }

    #[test]
    fn other_text_stays() {
        for text in [
            "the token was lost; key=a PWD=/tmp fencing_token=17",
            "./node --no-token --keys 3 'TOKEN=' 'x' http://host/a@b",
            "--password",
            "TOKEN='",
        ] {
            assert_eq!(masked(text), text);
        }
        assert_eq!(
            *masked_bytes(b"\xff token=a\n\xfe"),
            *b"\xff token=***\n\xfe"
        );
    }

    #[test]
    fn a_learned_secret_is_masked_without_its_name() {
        learn(&["env", "A_TOKEN=it's mine", "./node", "--secret", "sesame=1"]);
        learn(&["sh", "-c", "PIN_SECRET=4711 x 'db://me:swordfish@host'"]);
        learn(&["--secret", "short", "--tokens", "16"]);
        assert_eq!(
            masked(r"it's mine, it'\''s mine, sesame=1, swordfish, PIN_SECRET=4711"),
            "***, ***, ***, ***, PIN_SECRET=***"
        );
        assert_eq!(masked("4711 short --tokens 16"), "4711 short --tokens 16");
    }
}
