//! Hints for a command line that has the words of `--bin` in the wrong place.

/// A hint for a word that was probably meant as the value of `--bin` or as a part of it, as in `check ./node`
/// and `--bin python3 node.py`.
pub(super) fn hint(arguments: &[String], word: &str) -> Option<String> {
    let has_bin = |argument: &String| argument == "--bin" || argument.starts_with("--bin=");
    let Some(at) = arguments.iter().position(has_bin) else {
        let at = arguments.iter().position(|argument| argument == word)?;
        let checks = arguments
            .iter()
            .take(at)
            .any(|word| ["check", "conform", "init"].contains(&word.as_str()));
        let command: Vec<&str> = arguments[at..]
            .iter()
            .map(String::as_str)
            .take_while(|argument| !argument.starts_with("--"))
            .collect();
        let command = command.join(" ");
        let command = shell_words::quote(&command);
        return (checks && !word.starts_with('-'))
            .then(|| format!("a program is given with --bin {command}"));
    };
    let (program, rest) = match arguments[at].strip_prefix("--bin=") {
        Some(program) => (program, &arguments[at + 1..]),
        None => (arguments.get(at + 1)?.as_str(), arguments.get(at + 2..)?),
    };
    let behind: Vec<&str> = rest
        .iter()
        .map(String::as_str)
        .take_while(|argument| !argument.starts_with("--"))
        .collect();
    behind.contains(&word).then(|| {
        let command = [vec![program], behind].concat().join(" ");
        let command = shell_words::quote(&command);
        format!("a command of several words is given in quotes: --bin {command}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_behind_the_program_are_taken_for_its_arguments() {
        let hint = |line: &str, word: &str| {
            let arguments = shell_words::split(line).unwrap();
            hint(&arguments, word)
        };
        let text = hint("sibcheck check --bin python3 x.py --seed 1", "x.py").unwrap();
        assert!(text.ends_with("--bin 'python3 x.py'"), "{text}");
        let text = hint("sibcheck conform --bin=node x.js y", "y").unwrap();
        assert!(text.ends_with("--bin 'node x.js y'"), "{text}");
        assert_eq!(hint("sibcheck check --bin x --seed 1 y", "y"), None);
        assert_eq!(hint("sibcheck check x --bin", "x"), None);
        let text = hint("sibcheck check ./node -v --seed 1", "./node").unwrap();
        assert!(text.ends_with("--bin './node -v'"), "{text}");
        assert_eq!(hint("sibcheck verify x y", "y"), None);
    }
}
