//! The programs on which saved plans are run: one for all, or one for each folder of plans.

use std::{
    collections::{BTreeMap, BTreeSet},
    env,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use sibcheck_base::{files, outside, registry::lock};
use sibcheck_campaign::kept::KeptPlan;
use sibcheck_checkers::Claim;
use sibcheck_driver::{driver::Program, program_under_test::ProgramUnderTest};
use sibcheck_engine::SearchPolicy;
use sibcheck_results::exit::Failure;
use sibcheck_simulator::{
    plans::{Date, Guarantee, Plan, Time, Variables},
    scenario::Scenario,
};

use super::program::{falls_back_to_real_time, look_up, probes, read_scenario};
use crate::{
    observer::Observer,
    settings::{ClaimOrLevel, Options, Profile},
};

/// A program that runs saved plans.
#[derive(Clone, Debug)]
pub(crate) struct Replayer {
    program: Program,
    profile: Profile,
    /// The variables whose absence has been reported.
    missing_variables: Arc<Mutex<BTreeSet<String>>>,
}

impl Replayer {
    /// Looks the profile's program up. Its nodes get folders in `folder`.
    pub(crate) fn new(profile: Profile, folder: &Path) -> Result<Self, Failure> {
        let program = look_up(&profile, folder)?;
        Ok(Self {
            program,
            profile,
            missing_variables: Arc::default(),
        })
    }

    /// Reads a scenario for the program.
    pub(crate) fn read_scenario(
        &self,
        path: &Path,
        seed: u64,
        observer: &dyn Observer,
    ) -> Result<Scenario, Failure> {
        let name = path.file_stem().unwrap_or_default();
        let mut probes = probes(
            &self.profile,
            &self.program.folder.join("probes").join(name),
            SearchPolicy::CHECK,
            observer,
        )?;
        read_scenario(&mut probes, &self.profile, path, seed, observer)
    }

    /// Applies the flags and the declarations to a saved plan, and returns the program for it. Only flags override what the
    /// plan says.
    pub(crate) fn adapt(&self, plan: &mut Plan, observer: &dyn Observer) -> Program {
        let flags = &self.profile.overrides;
        let changes_network = flags
            .network
            .is_some_and(|network| network != plan.setup.network);
        flags.override_setup(&mut plan.setup);
        let options = Options {
            network: Some(plan.setup.network),
            node_names: None,
            ..self.profile.options(plan.program.as_ref())
        };
        if let Some(variables) = plan
            .setup
            .machine
            .as_mut()
            .and_then(|machine| machine.env.as_mut())
        {
            variables.fill_from(&options.only_env.clone().unwrap_or_default());
            self.warn_of_missing(variables, observer);
        }
        plan.setup.max_down = options.max_down.or(plan.setup.max_down);
        plan.setup.converges_within_ns =
            options.converges_within.or(plan.setup.converges_within_ns);
        plan.setup.add_log_patterns(options.log_patterns());
        let falls_back_to_real_time =
            plan.time == Time::Virtual && falls_back_to_real_time(flags, observer);
        match flags.time() {
            None if falls_back_to_real_time || options.has_namespaces() && changes_network => {
                *plan = plan.in_real_time();
            }
            Some(Time::Lockstep) if options.has_namespaces() => *plan = plan.in_real_time(),
            Some(Time::Real) => *plan = plan.in_real_time(),
            Some(time) => plan.time = time,
            None => {}
        }
        plan.setup.checks_recovery &= options.recovers != Some(false);
        plan.faults
            .retain(|fault| !options.changes.declined.contains(&fault.what.name()));
        if let Some(Ok(level)) = options.claim.map(ClaimOrLevel::level) {
            plan.declare_isolation(level);
        }
        plan.setup.assumes.retain(|guarantee| match guarantee {
            Guarantee::Isolation => true,
            Guarantee::Decrements => {
                let mut declared = self
                    .profile
                    .dialects
                    .iter()
                    .chain(&self.profile.only_dialect);
                !declared.any(|named| {
                    named.dialect == sibcheck_simulator::workloads::Dialect::PN_COUNTER
                })
            }
            Guarantee::PastDate => options
                .date
                .is_none_or(|start| start.date != Date::default()),
            Guarantee::Recovery => options.recovers.is_none(),
            Guarantee::Quorum => !matches!(
                options.claim,
                Some(ClaimOrLevel::Claim(Claim::Quorum | Claim::Linearizable))
            ),
            Guarantee::ReplacedDisks => options.replace_disks != Some(true),
            Guarantee::Survives(fault) => {
                let is_listed = options
                    .survives
                    .iter()
                    .any(|faults| !faults.of(&[*fault]).is_empty());
                !is_listed && !options.changes.added.contains(fault)
            }
        });
        let mut program = self.program.clone();
        program.interrupt = observer.interrupt();
        options.configure(&mut program);
        program
    }

    /// Warns once of each variable that a plan has only by its name, and that nothing gives a value.
    fn warn_of_missing(&self, variables: &Variables, observer: &dyn Observer) {
        for (name, value) in variables.as_map() {
            let is_set = value.is_some()
                || self.profile.env.contains_key(name)
                || env::var_os(name).is_some();
            if !is_set && lock(&self.missing_variables).insert(name.clone()) {
                observer.note(&format!(
                    "warning: a plan takes the variable {name} from the environment, which lacks it; export it"
                ));
            }
        }
    }

    /// Adapts a kept plan and its original, and returns the subject for them, whose program `configure` may change.
    pub(crate) fn subject_for(
        &self,
        kept: &mut KeptPlan,
        observer: &dyn Observer,
        configure: impl FnOnce(&mut Program),
    ) -> Result<ProgramUnderTest, Failure> {
        if let Some(original) = &mut kept.original {
            self.adapt(original, observer);
        }
        let mut program = self.adapt(&mut kept.plan, observer);
        configure(&mut program);
        ProgramUnderTest::for_replay(program, &kept.plan)
            .map(ProgramUnderTest::annotated)
            .map_err(|error| Failure::usage(error.to_string()))
    }
}

/// Programs, each for the plans in a folder.
#[derive(Debug, Default)]
pub(crate) struct ReplayersByFolder(pub(crate) BTreeMap<PathBuf, Replayer>);

impl ReplayersByFolder {
    /// Reads a TOML file with a command line for each folder. Folders are given from where the file is.
    pub(crate) fn read(
        path: &Path,
        make: impl Fn(&str) -> Result<Replayer, Failure>,
    ) -> Result<Self, Failure> {
        let usage_error = |what: &dyn std::fmt::Display| {
            Failure::usage(format!(
                "{}: {what}\nit should have a line for each folder of plans, as in \"python\" = \"python3 node.py\"",
                outside::path(path)
            ))
        };
        let text =
            crate::text_file::read_text(path, files::FileKind::Programs).map_err(|error| {
                Failure::reading(&error, format!("{}: {error}", outside::path(path)))
            })?;
        let commands: BTreeMap<PathBuf, String> =
            toml::from_str(&text).map_err(|error| usage_error(&error))?;
        let base_folder = path.parent().unwrap_or(Path::new(""));
        let mut programs = BTreeMap::new();
        for (folder, command) in commands {
            let canonical_folder = base_folder.join(&folder).canonicalize();
            let canonical_folder = canonical_folder.map_err(|error| {
                usage_error(&format_args!(
                    "the folder {}: {error}",
                    outside::path(&folder)
                ))
            })?;
            let program = make(&command).map_err(|failure| Failure {
                message: format!(
                    "{}: the program for {}: {}\ncommands are relative to the working folder, and folders to this file",
                    outside::path(path),
                    outside::path(&folder),
                    failure.message
                ),
                ..failure
            })?;
            programs.insert(canonical_folder, program);
        }
        Ok(Self(programs))
    }

    /// The program for a plan: that of the innermost folder around it.
    pub(crate) fn of(&self, plan: &Path) -> Option<&Replayer> {
        let plan = plan.canonicalize().ok()?;
        plan.ancestors().find_map(|folder| self.0.get(folder))
    }
}
