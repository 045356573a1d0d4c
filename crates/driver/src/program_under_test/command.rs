//! The parts of the commands that repeat a check.

use sibcheck_simulator::{plans::Shape, workloads::Dialect};

use super::ProgramUnderTest;

impl ProgramUnderTest {
    /// Its command line.
    pub fn command_line(&self) -> &str {
        &self.command_line
    }

    /// The dialect of the runs within bounds that have this one. A counter may be guessed to take negative numbers.
    pub(super) fn dialect_of<'a>(&'a self, bounded: Option<&'a Dialect>) -> &'a Dialect {
        let own = &self.program.dialect;
        bounded
            .filter(|other| own.is_counter() && other.is_counter())
            .unwrap_or(own)
    }

    /// That dialect as the user would give it, quoted for a shell.
    pub fn dialect_name<'a>(&'a self, bounded: Option<&'a Dialect>) -> &'a str {
        match self.dialect_of(bounded) {
            dialect if *dialect == self.program.dialect => &self.dialect_name,
            guessed => guessed.name(),
        }
    }

    /// The beginning of a command that checks the program in the dialect of these bounds.
    pub(super) fn command(&self, shape: &Shape) -> String {
        let bin = shell_words::quote(&self.command_line);
        let dialect = self.dialect_name(shape.program.as_ref());
        format!("sibcheck check --bin {bin} --dialect {dialect}")
    }

    /// The flags that select the run with this seed and within these bounds, each after a space.
    pub(super) fn flags_of_run(&self, seed: u64, shape: &Shape) -> String {
        let bounds = shape.flags();
        format!(
            " --seed {seed} --runs 1 --all-faults-at-once{bounds}{}",
            self.flags
        )
    }
}
