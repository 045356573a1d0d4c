//! Guesses from the files of a program which dialect it speaks.
//!
//! About half of all programs die of a request that they do not know, and have to be started again for the next question.
//! What they do know is written in their source text, and in most compiled programs, too. So dialects whose words are there
//! are tried first. What is not found is tried all the same.

use std::{fs::File, io::Read as _, path::PathBuf};

use memchr::memmem;
use sibcheck_process::locate;
use sibcheck_simulator::{
    with_words,
    workloads::{Dialect, Schema as _},
};

use super::Program;

/// How much of a file is searched.
const MOST_BYTES: u64 = 32 << 20;

/// Puts the dialects whose words are in the program's files before the others.
pub(super) fn first(dialects: &mut [Dialect], program: &Program) {
    let texts: Vec<Vec<u8>> = files(program).into_iter().filter_map(read).collect();
    dialects.sort_by_cached_key(|dialect| !texts.iter().any(|text| has_words(text, dialect)));
}

/// The files that are named on its command line, or else the program itself. What is named there is mostly a script, and
/// the program its interpreter.
fn files(program: &Program) -> Vec<PathBuf> {
    let (name, arguments) = program.argv.split_first().unzip();
    let arguments = arguments.into_iter().flatten().map(PathBuf::from);
    let named: Vec<PathBuf> = arguments.filter(|path| path.is_file()).collect();
    if named.is_empty() {
        let name = name.map(|name| locate("", name));
        return name.into_iter().flatten().collect();
    }
    named
}

fn read(path: PathBuf) -> Option<Vec<u8>> {
    let mut text = Vec::new();
    let file = File::open(path).ok()?;
    file.take(MOST_BYTES).read_to_end(&mut text).ok()?;
    Some(text)
}

/// Whether a text has the types of all requests by which a dialect is found out.
fn has_words(text: &[u8], dialect: &Dialect) -> bool {
    let probe = with_words!(dialect.words(), W, words => words.probe());
    let mut kinds = probe.iter().filter_map(|body| body.get("type")?.as_str());
    kinds.all(|kind| memmem::find(text, kind.as_bytes()).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_script_knows_is_tried_first() {
        let folder = std::env::temp_dir().join(format!("sibcheck-likely-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let script = folder.join("node.py");
        std::fs::write(&script, "if kind == 'generate': ...").unwrap();
        let argv = ["python3", script.to_str().unwrap()].map(str::to_owned);
        let program = Program::new(argv.to_vec(), Dialect::Vc, folder.clone());
        let mut dialects = Dialect::BUILT_IN.to_vec();
        first(&mut dialects, &program);
        let names: Vec<&str> = dialects.iter().map(Dialect::name).collect();
        assert_eq!(names[..3], ["unique-ids", "vc", "dvv"]);
        std::fs::remove_dir_all(folder).unwrap();
    }
}
