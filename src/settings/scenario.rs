//! Reads a scenario for a program. That needs its dialect, its nodes and its timers, but none of its promises.

use sibcheck_simulator::scenario::{Scenario, ScenarioError};

use super::{SettingsError, probes::Probes};

impl Probes {
    /// Reads a scenario in the first dialect that has its requests. If none has, returns the error of the first.
    pub(crate) fn read_scenario(
        &mut self,
        text: &str,
        seed: u64,
    ) -> Result<Result<Scenario, ScenarioError>, SettingsError> {
        let mut first_error = None;
        for named in self.dialects()? {
            match self
                .draft(&named.dialect)?
                .read_scenario(&named, text, seed)
            {
                Ok(scenario) => return Ok(Ok(scenario)),
                Err(error) => first_error.get_or_insert(error),
            };
        }
        first_error.map(Err).ok_or_else(|| {
            SettingsError::Usage("the program has no dialect; give --dialect".to_owned())
        })
    }
}
