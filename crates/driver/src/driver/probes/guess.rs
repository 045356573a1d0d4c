//! Guesses from the files of a program which dialect it speaks.
//!
//! About half of all programs crash on an unknown request, and have to be restarted for the next probe. The request
//! types that they support appear in their source text, and in most compiled programs, too. So dialects whose request
//! types appear there are probed first. The others are still probed.

use std::{fs::File, io::Read as _, path::PathBuf};

use memchr::memmem;
use sibcheck_process::locate;
use sibcheck_simulator::{
    with_schema,
    workloads::{Dialect, Schema as _},
};

use super::Program;

/// How much of a file is searched.
const MAX_BYTES: u64 = 32 << 20;

/// Moves the dialects whose request types appear in the program's files to the front, and returns their number.
pub(super) fn sort_by_likelihood(dialects: &mut [Dialect], program: &Program) -> usize {
    let texts: Vec<Vec<u8>> = files(program).into_iter().filter_map(read).collect();
    let is_likely = |dialect: &Dialect| texts.iter().any(|text| has_request_types(text, dialect));
    dialects.sort_by_cached_key(|dialect| !is_likely(dialect));
    dialects.partition_point(is_likely)
}

/// The files named on the program's command line, or else the executable itself. A named file is usually a script, and
/// the executable its interpreter.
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
    file.take(MAX_BYTES).read_to_end(&mut text).ok()?;
    Some(text)
}

/// Whether a text contains all request types of a dialect's probe.
fn has_request_types(text: &[u8], dialect: &Dialect) -> bool {
    let probe = with_schema!(dialect.schema(), W, schema => schema.probe());
    let mut kinds = probe.iter().filter_map(|body| body.get("type")?.as_str());
    kinds.all(|kind| memmem::find(text, kind.as_bytes()).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dialects_named_in_a_script_come_first() {
        let folder = std::env::temp_dir().join(format!("sibcheck-likely-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let script = folder.join("node.py");
        std::fs::write(&script, "if kind == 'generate': ...").unwrap();
        let argv = ["python3", script.to_str().unwrap()].map(str::to_owned);
        let program = Program::new(argv.to_vec(), Dialect::Vc, folder.clone());
        let mut dialects = Dialect::all().to_vec();
        sort_by_likelihood(&mut dialects, &program);
        let names: Vec<&str> = dialects.iter().map(Dialect::name).collect();
        assert_eq!(names[..3], ["unique-ids", "vc", "dvv"]);
        std::fs::remove_dir_all(folder).unwrap();
    }
}
