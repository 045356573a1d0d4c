//! Generated blocks of the manual.

use std::{env, fs, path::Path};

/// The text between a mark and the end of its block.
fn block<'t>(text: &'t str, mark: &str) -> &'t str {
    let begin = format!("<!-- {mark} -->\n");
    let (_, rest) = text.split_once(&begin).unwrap();
    rest.split_once("<!-- end -->").unwrap().0
}

/// Compares a block with the expected text, using the function `read`, or updates the block.
pub(crate) fn compare(path: &Path, mark: &str, should: &str, read: impl Fn(&str, &str) -> bool) {
    let text = fs::read_to_string(path).unwrap();
    let is = block(&text, mark);
    if read(is, should) {
        return;
    }
    let name = path.display();
    assert!(
        env::var_os("SIBCHECK_REGENERATE").is_some(),
        "the block {mark:?} of {name} is stale. It should be:\n{should}"
    );
    let begin = format!("<!-- {mark} -->\n");
    let written = text.replace(&format!("{begin}{is}"), &format!("{begin}{should}"));
    fs::write(path, written).unwrap();
}
