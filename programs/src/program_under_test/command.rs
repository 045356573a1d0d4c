//! The parts of the commands that repeat a check.

use sibcheck_simulator::plans::Date;

use super::ProgramUnderTest;

impl ProgramUnderTest {
    /// Its command line.
    pub fn command_line(&self) -> &str {
        &self.command_line
    }

    /// The beginning of a command that checks the program, without seed and bounds.
    pub fn command(&self) -> String {
        let (bin, dialect) = (shell_words::quote(&self.command_line), &self.dialect_name);
        format!("sibcheck check --bin {bin} --dialect {dialect}")
    }

    /// The flags for node names, strictness, the machine and the schedule, each after a space.
    pub fn flags(&self) -> String {
        let (ports, date) = (&self.localhost_ports, self.machine.date);
        let flags = [
            Some(self.program.names.flag()),
            self.program.strict.then(|| " --strict".to_owned()),
            (!ports.is_empty()).then(|| format!(" --localhost-ports {ports}")),
            (date != Date::default()).then(|| format!(" --date {date}")),
            self.machine
                .env
                .as_ref()
                .map(|env| format!(" --env {}", shell_words::quote(&env.to_string()))),
            Some(self.schedule.flags()),
        ];
        flags.into_iter().flatten().collect()
    }
}
