//! Small histories for `sibcheck verify`.

use std::fs;

use super::{CommandOutput, empty_folder, run_line};

/// EDN of operations in a row, each `PROCESS FUNCTION REQUEST > TYPE RESPONSE`.
pub(crate) fn edn(operations: &str) -> String {
    operations.split(';').fold(String::new(), |text, operation| {
        let (process, rest) = operation.trim().split_once(' ').unwrap();
        let (f, rest) = rest.split_once(' ').unwrap();
        let (request, response) = rest.split_once('>').unwrap();
        format!("{text}{{:process {process} :f :{f} :type :invoke {request}}}\n{{:process {process} :f :{f} :type {response}}}\n")
    })
}

/// Runs `verify` on a file with this text.
pub(crate) fn verify(name: &str, text: &str, flags: &str) -> CommandOutput {
    // Tests run in parallel, and may use the same name.
    #[expect(clippy::disallowed_methods, reason = "it only names a folder")]
    let owner = std::thread::current()
        .name()
        .unwrap_or_default()
        .replace("::", "-");
    let folder = empty_folder(&format!("verify-{owner}-{name}"));
    fs::write(folder.join("history"), text).unwrap();
    run_line(&folder, &format!("verify history {flags}"))
}

/// The same, and again with the options by which the report asks to confirm unused fields.
pub(crate) fn verify_confirmed(name: &str, text: &str, flags: &str) -> CommandOutput {
    let output = verify(name, text, flags);
    let words = output
        .stdout
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ");
    let Some((_, rest)) = words.split_once("confirm the others with ") else {
        return output;
    };
    let (ignored, _) = rest.split_once(" read as ").unwrap();
    verify(name, text, &format!("{flags} {ignored}"))
}
