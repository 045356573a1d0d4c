//! Chooses the time of servers in namespaces: virtual, unless the machine or the cluster cannot work in it.

use sibcheck_campaign::{Planner as _, Purpose, RunError};
use sibcheck_driver::driver::why_no_virtual_time;
use sibcheck_simulator::plans::{Shape, Time};

use super::{
    SettingsError,
    bounds::program_bounds,
    draft::Draft,
    options::{NamedDialect, TimeMode},
};

impl Draft {
    /// Chooses the time of servers, unless it is declared. All later steps treat the choice as a declaration.
    pub(super) fn choose_server_time(&mut self) -> Result<(), SettingsError> {
        if !self.declared.has_namespaces() || self.declared.time().is_some() {
            return Ok(());
        }
        self.declared.time = Some(TimeMode(Some(Time::Virtual)));
        let why = match why_no_virtual_time() {
            Some(why) => why,
            None if self.refuses_virtual_time() => {
                "the cluster failed in it, as --time virtual shows"
            }
            None => return Ok(()),
        };
        self.declared.time = Some(TimeMode(Some(Time::Real)));
        self.shape =
            program_bounds(&self.declared, Some(&self.program.dialect)).map_err(|error| {
                SettingsError::Machine(format!("there is no virtual time ({why}), but {error}"))
            })?;
        self.clock_refused = Some(why.to_owned());
        Ok(())
    }

    /// Whether virtual time keeps the cluster from serving one request. A cluster that also fails in real time keeps virtual
    /// time, in which the runs report its failure.
    fn refuses_virtual_time(&self) -> bool {
        let dialect = NamedDialect::from(self.program.dialect.clone());
        let subject = self.subject("", &dialect, None);
        let shape = Shape {
            operations: 1,
            faults: Vec::new(),
            ..self.shape.clone()
        };
        let run = subject.run(&subject.plan(0, &shape), Purpose::Repeat);
        matches!(run, Err(RunError::Machine(_)))
    }
}
