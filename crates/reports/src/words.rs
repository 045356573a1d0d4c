//! Wraps and uncolours text.

/// A report without its colours.
pub fn uncoloured(text: &str) -> String {
    String::from_utf8_lossy(&sibcheck_base::readable::without_colors(text.as_bytes())).into_owned()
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
}
