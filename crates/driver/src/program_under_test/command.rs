//! The parts of the commands that repeat a check.

use sibcheck_simulator::plans::Shape;

use super::ProgramUnderTest;

impl ProgramUnderTest {
    /// Its command line.
    pub fn command_line(&self) -> &str {
        &self.command_line
    }

    /// Its dialect as the user gave it, quoted for a shell.
    pub fn dialect_name(&self) -> &str {
        &self.dialect_name
    }

    /// The beginning of a command that checks the program, without seed and bounds.
    pub fn command(&self) -> String {
        let (bin, dialect) = (shell_words::quote(&self.command_line), &self.dialect_name);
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
