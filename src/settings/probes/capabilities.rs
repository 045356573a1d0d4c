//! The probes of a program's cluster, its values and its time.

use sibcheck_checkers::Claim;
use sibcheck_driver::{
    driver::NodeNames,
    program_under_test::{may_follow_leader, settle_real_time, settle_time},
};
use sibcheck_engine::Inference;
use sibcheck_simulator::{
    plans::{Shape, Time},
    workloads::Dialect,
};

use super::Probes;
use crate::settings::{
    ClaimOrLevel, SettingsError, bounds::set_nodes, draft::Draft, validation::validate_names,
};

impl Probes {
    /// Chooses the names of the nodes, and whether a store that defaults to one node gets three.
    pub(super) fn cluster(&mut self, draft: &mut Draft) -> Result<Option<String>, SettingsError> {
        let Draft {
            declared,
            program,
            shape,
            ..
        } = draft;
        let dialect = &program.dialect;
        let has_registers = matches!(dialect.base(), Dialect::LinKv | Dialect::Store(_));
        let may_grow = shape.nodes == 1
            && declared.nodes.is_none()
            && (has_registers
                || self.policy.grows_clusters
                    && dialect.has_shared_state()
                    && declared.claim != Some(ClaimOrLevel::Claim(Claim::Linearizable)));
        let may_rename = declared.node_names.is_none()
            && self.policy.inference > Inference::Nothing
            && (may_grow || dialect.is_of_maelstrom());
        if may_rename && dialect.is_maelstrom_workload() {
            program.names = NodeNames::from_zero();
        }
        let prober = &mut self.prober;
        prober.set_cluster(
            program.names.clone(),
            if may_grow { Shape::NODES } else { shape.nodes },
        );
        let survey = if may_rename {
            Some(prober.choose_names())
        } else {
            may_grow.then(|| prober.survey())
        };
        program.names = prober.names().clone();
        let survey = survey.unwrap_or_default();
        let evidence = if may_grow && prober.needs_cluster(survey) {
            set_nodes(declared, shape, Shape::NODES);
            let why = match (survey.has_sent, has_registers) {
                (false, _) => "a node or one of its threads crashed in a cluster of three",
                (true, true) => "they share their registers",
                (true, false) => "they share their state",
            };
            format!("3, as {why}; use --nodes N for another number")
        } else {
            "1, as three exchanged no message, so replication is NOT checked; to check it, add --nodes 3, \
             or --network namespaces if the nodes use their own sockets".to_owned()
        };
        validate_names(declared, shape.nodes)?;
        prober.set_cluster(program.names.clone(), shape.nodes);
        Ok(may_grow.then_some(evidence))
    }

    /// Leaves out the keys, values and requests that the program does not accept.
    #[expect(clippy::unnecessary_wraps, reason = "the signature of a probe")]
    pub(super) fn values(&mut self, draft: &mut Draft) -> Result<Option<String>, SettingsError> {
        if !draft.has_unknown_values() {
            return Ok(None);
        }
        self.prober
            .setup
            .log_patterns
            .clone_from(&draft.setup.log_patterns);
        let Draft {
            program,
            shape,
            vocabulary,
            ..
        } = draft;

        *vocabulary = self.prober.vocabulary(|| !program.interrupt.is_raised());
        for unsupported in &vocabulary.not_taken {
            shape.left_out.insert(unsupported.kind);
        }
        if vocabulary.unknown.is_some() {
            shape.left_out = shape.left_out.and_cas();
        }
        let untried = vocabulary
            .not_taken
            .iter()
            .filter(|kind| kind.is_untested)
            .count();
        Ok(Some(
            match (vocabulary.not_taken.len() - untried, untried) {
                (0, 0) => "all kinds are supported".to_owned(),
                (others, 0) => format!("{others} of the kinds are unsupported"),
                (others, _) => {
                    format!("{others} of the kinds are unsupported, and {untried} were not probed")
                }
            },
        ))
    }

    /// The bounds of an earlier dialect whose leader this one shares.
    fn same_leader(&self, draft: &Draft) -> Option<&Shape> {
        self.with_leader.as_ref().filter(|earlier| {
            earlier.nodes == draft.shape.nodes && may_follow_leader(&draft.program.dialect)
        })
    }

    /// Chooses the kind of time, and measures the timers.
    pub(super) fn time(&mut self, draft: &mut Draft) -> Result<Option<String>, SettingsError> {
        let earlier = self.same_leader(draft);
        let Draft {
            declared,
            program,
            setup,
            shape,
            ..
        } = draft;
        let requested = declared.time();
        let is_virtual = requested == Some(Time::Virtual);
        // `settle_time` refuses such a fault if there is no virtual time.
        let needs_virtual = shape
            .faults
            .iter()
            .any(|fault| fault.in_virtual_time().is_some());
        let is_declared = match requested {
            Some(Time::Virtual) => declared.period.and(declared.recovery).is_some(),
            Some(Time::Real) => declared.period.is_some() && !needs_virtual,
            _ => false,
        };
        if is_declared {
            return Ok(None);
        } else if let Some(earlier) = earlier.filter(|_| is_virtual || requested.is_none()) {
            (shape.time, shape.period, shape.recovery) =
                (earlier.time, earlier.period, earlier.recovery);
        } else if self.prober.is_restless() && requested.is_none() && !needs_virtual {
            draft.is_restless = true;
            if declared.period.is_none() {
                settle_real_time(program, setup, shape);
            }
            return Ok(Some("the nodes never became idle".to_owned()));
        } else {
            draft.clock_refused = settle_time(program, setup, requested, shape, &self.deaths)
                .map_err(|needed| {
                    let faults: Vec<_> = needed.faults.iter().map(|fault| fault.name()).collect();
                    SettingsError::Usage(format!(
                        "{needed}; leave {} out of --faults",
                        faults.join(" and ")
                    ))
                })?;
        }
        shape.period = declared.period.map_or(shape.period, |period| period.0);
        shape.recovery = declared.recovery.map_or(shape.recovery, |time| time.0);
        let evidence = match &draft.clock_refused {
            _ if shape.has_leader() => "measured from heartbeats and failovers".to_owned(),
            _ if shape.period.is_some() => "measured from the messages that timers sent".to_owned(),
            Some(why) => format!("unknown, since the clock cannot be virtualized: {why}"),
            None => "no timer sent a message".to_owned(),
        };
        Ok((is_virtual || requested.is_none()).then_some(evidence))
    }
}
