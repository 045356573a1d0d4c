//! Turns logs and payloads into text. Printing it still needs [`Outside`](crate::outside::Outside).

use std::fmt::Write;

use crate::secrets;

/// Bytes as text. Invalid UTF-8 and ASCII control characters become `\x00`, apart from tabs and line endings. O(length).
pub fn text(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    // Writing to a string cannot fail.
    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            if letter.is_ascii_control() && !matches!(letter, '\t' | '\r' | '\n') {
                let _ = write!(text, "\\x{:02x}", u32::from(letter));
            } else {
                text.push(letter);
            }
        }
        for byte in chunk.invalid() {
            let _ = write!(text, "\\x{byte:02x}");
        }
    }
    text
}

/// A text, or its first `max` characters and an ellipsis. O(`max`).
pub fn shortened(text: &str, max: usize) -> String {
    match text.char_indices().nth(max) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// A line of a log as text, without colours, secrets, tabs and trailing white space. O(length).
pub fn log_line(line: &[u8]) -> String {
    let plain = without_colors(line);
    text(&secrets::masked_bytes(plain.trim_ascii_end())).replace('\t', "    ")
}

/// Removes the sequences that set a terminal's colour or style. O(length).
pub fn without_colors(mut text: &[u8]) -> Vec<u8> {
    let mut plain = Vec::with_capacity(text.len());
    while let Some(first) = text.first() {
        let length = color_length(text);
        if length == 0 {
            plain.push(*first);
        }
        text = &text[length.max(1)..];
    }
    plain
}

/// The length of the colour or style sequence at the start of a text, or 0 if there is none.
pub fn color_length(text: &[u8]) -> usize {
    let Some(inner) = text.strip_prefix(b"\x1b[") else {
        return 0;
    };
    match inner
        .iter()
        .position(|byte| !byte.is_ascii_digit() && *byte != b';')
    {
        Some(end) if inner[end] == b'm' => end + 3,
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_in_binary_data_is_readable() {
        assert_eq!(
            text(b"\0\x02n1\xff\xc3\xa9\r\n"),
            "\\x00\\x02n1\\xff\u{e9}\r\n"
        );
    }

    #[test]
    fn a_log_line_loses_its_colors_and_shows_other_escapes() {
        assert_eq!(
            log_line(b"\t\x1b[1;31mred\x1b[m \x1b[2J\x1b[\r\n"),
            "    red \\x1b[2J\\x1b["
        );
    }
}
