//! Formats counts and wraps text.

/// A number with a noun: `1 node`, `3 nodes`, `1,000 nodes`.
pub fn count(number: u64, what: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{} {what}{plural}", thousands(number))
}

/// A number with separators: `1,234,567`.
pub fn thousands(number: u64) -> String {
    let digits = number.to_string();
    let mut grouped = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    grouped
}

/// A report without its colours.
pub fn uncoloured(text: &str) -> String {
    String::from_utf8_lossy(&sibcheck_base::readable::without_colors(text.as_bytes())).into_owned()
}

/// The start of a text, up to so many characters and an ellipsis.
pub(crate) fn shortened(mut text: String, max: usize) -> String {
    if let Some((end, _)) = text.char_indices().nth(max) {
        text.replace_range(end.., "…");
    }
    text
}

/// Wraps text to a width, with one indent for the first line and one for the others.
pub fn wrapped(text: &str, first: &str, others: &str, width: usize) -> String {
    let options = textwrap::Options::new(width)
        .initial_indent(first)
        .subsequent_indent(others)
        .break_words(false)
        // Names such as `dynamo:3-1-1` stay whole.
        .word_splitter(textwrap::WordSplitter::NoHyphenation);
    textwrap::fill(text, options)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colours_are_taken_off_and_nothing_else() {
        let text = "\u{1b}[1m\u{1b}[31mVIOLATED\u{1b}[0m some\u{1b}[0m";
        assert_eq!(uncoloured(text), "VIOLATED some");
    }

    #[test]
    fn numbers_are_grouped() {
        let cases = [
            (0, "0"),
            (999, "999"),
            (1_000, "1,000"),
            (1_234_567, "1,234,567"),
        ];
        for (number, text) in cases {
            assert_eq!(thousands(number), text);
        }
        assert_eq!(count(1, "node"), "1 node");
        assert_eq!(count(2_000, "node"), "2,000 nodes");
    }
}
