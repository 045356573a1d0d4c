//! What a user can declare about a store or program, by flags, in `sibcheck.toml` or in a Rust test.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use sibcheck_base::sorting::Order;
use sibcheck_campaign::WantedFaults;
use sibcheck_driver::driver::{NodeNames, Program};
use sibcheck_simulator::{
    plans::{Date, Flags, LogPattern, NetworkKind, Setup, Shape, Time},
    simulation::{FaultName, Nanos},
    workloads::{Dialect, collections::TransactionOptions},
};

use super::{Options, ROWS, Row};

/// The value of `time`; `None` for `auto`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TimeMode(pub(crate) Option<Time>);

/// The value of `period` or `recovery`; `None` for a program without timers or without a leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Period(pub(crate) Option<Nanos>);

/// The value of `date`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct StartDate {
    pub(crate) date: Date,
    /// Whether it was given as `now`.
    pub(crate) is_now: bool,
}

/// A dialect with the name or path by which it was given.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct NamedDialect {
    pub(crate) dialect: Dialect,
    pub(crate) name: String,
}

impl From<Dialect> for NamedDialect {
    fn from(dialect: Dialect) -> Self {
        Self {
            name: dialect.to_string(),
            dialect,
        }
    }
}

/// The entries `+NAME` and `-NAME` of a list of faults.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct FaultChanges {
    pub(crate) added: Vec<FaultName>,
    pub(crate) declined: Vec<FaultName>,
}

impl FaultChanges {
    /// These changes, and those of `base` to other faults.
    pub(crate) fn or(&self, base: &Self) -> Self {
        let merged = |own: &[FaultName], opposite: &[FaultName], inherited: &[FaultName]| {
            let mut faults = [own, inherited].concat();
            faults.retain(|fault| !opposite.contains(fault));
            faults.order();
            faults.dedup();
            faults
        };
        Self {
            added: merged(&self.added, &self.declined, &base.added),
            declined: merged(&self.declined, &self.added, &base.declined),
        }
    }

    /// The name of each fault, after its sign.
    pub(crate) fn names(&self) -> Vec<String> {
        let added = self.added.iter().map(|fault| format!("+{}", fault.name()));
        let declined = self
            .declined
            .iter()
            .map(|fault| format!("-{}", fault.name()));
        added.chain(declined).collect()
    }
}

impl Options {
    /// These options, with what they leave open taken from `base`.
    pub(crate) fn or(&self, base: &Self) -> Self {
        let mut options = self.clone();
        for row in Row::keys() {
            (row.field.inherit)(&mut options, base);
        }
        options
    }

    /// Their flags.
    pub(crate) fn flags(&self) -> Flags {
        ROWS.iter()
            .fold(Flags::default(), |flags, row| row.add_flag(flags, self))
    }

    /// The flags of those that `replay` and `keep` need beside any plan.
    pub(crate) fn start_flags(&self) -> Flags {
        let start = Self {
            only_env: self.only_env.clone(),
            writable: self.writable.clone(),
            startup_timeout: self.startup_timeout,
            ..Self::default()
        };
        start.flags()
    }

    /// Those that set up nodes with these names, pace their clients and watch their logs. Defaults are left out.
    pub(crate) fn of_nodes(&self, names: &NodeNames) -> Self {
        Self {
            node_names: (*names != NodeNames::default()).then(|| names.clone()),
            strict: self.strict.filter(|is_strict| *is_strict),
            localhost_ports: self
                .localhost_ports
                .clone()
                .filter(|ports| !ports.is_empty()),
            date: self.date.filter(|start| start.date != Date::default()),
            only_env: self.only_env.clone(),
            writable: self.writable.clone(),
            schedule: self.schedule,
            max_down: self.max_down,
            converges_within: self.converges_within,
            network: self.has_namespaces().then(|| self.network()),
            log_never: self.log_never.clone(),
            log_agree: self.log_agree.clone(),
            log_sometimes: self.log_sometimes.clone(),
            ..Self::default()
        }
    }

    /// The fault `upgrade`, if they name an old program and do not decline it.
    pub(super) fn upgrades(&self) -> Option<FaultName> {
        let fault = FaultName::Upgrade;
        (self.upgrade_from.is_some() && !self.changes.declined.contains(&fault)).then_some(fault)
    }

    /// Whether they decline a fault that replaces a disk.
    pub(super) fn declines_disk_losses(&self) -> bool {
        self.changes
            .declined
            .iter()
            .any(|fault| fault.loses_disks())
    }

    pub(crate) fn network(&self) -> NetworkKind {
        self.network.unwrap_or_default()
    }

    pub(crate) fn has_namespaces(&self) -> bool {
        self.network() == NetworkKind::Namespaces
    }

    pub(crate) fn time(&self) -> Option<Time> {
        self.time?.0
    }

    /// Whether they declare virtual time, or leave the time open.
    pub(super) fn permits_virtual_time(&self) -> bool {
        self.time().is_none_or(|time| time == Time::Virtual)
    }

    /// Whether a fault can be injected in their network and time.
    pub(super) fn supports(&self, fault: FaultName) -> bool {
        self.network().supports(fault) || self.permits_virtual_time()
    }

    /// Removes the time, and the failover time, which only servers use without virtual time.
    pub(crate) fn forget_time(&mut self, has_servers: bool) {
        self.time = None;
        self.recovery = self.recovery.filter(|_| has_servers);
    }

    /// Whether they set the size of a run.
    pub(crate) fn has_size(&self) -> bool {
        self.ops
            .or(self.clients)
            .or(self.keys)
            .or(self.groups)
            .is_some()
            || self.schedule.steady_for.is_some()
    }

    /// The faults that are requested by name.
    pub(crate) fn named_faults(&self) -> &[FaultName] {
        match &self.faults {
            Some(WantedFaults::Named(faults)) => faults,
            _ => &self.changes.added,
        }
    }

    /// The list of `--faults` that replaces the default, or else that of the profile.
    pub(crate) fn listed_faults(&self) -> Option<&WantedFaults> {
        self.faults.as_ref().or(self.survives.as_ref())
    }

    /// The internal faults that `--faults` or the profile names.
    pub(crate) fn named_internal_faults(&self) -> Vec<FaultName> {
        let listed = self
            .listed_faults()
            .map_or_else(Vec::new, |listed| listed.of(&FaultName::ALL));
        let is_named =
            |fault: &FaultName| listed.contains(fault) || self.changes.added.contains(fault);
        let internal = FaultName::ALL
            .into_iter()
            .filter(|fault| fault.is_internal() && !self.changes.declined.contains(fault));
        internal.filter(is_named).collect()
    }

    /// These, and the actions unless a list of `--faults` leaves them out. A node that offers them declares them.
    pub(crate) fn wanted_internal_faults(&self) -> Vec<FaultName> {
        let mut faults = self.named_internal_faults();
        let is_left_out = matches!(self.faults, Some(WantedFaults::Named(_)))
            || self.changes.declined.contains(&FaultName::Actions)
            || self.schedule.steady_for.is_some();
        if !is_left_out && !faults.contains(&FaultName::Actions) {
            faults.push(FaultName::Actions);
        }
        faults
    }

    /// The patterns of all rules for logs.
    pub(crate) fn log_patterns(&self) -> impl Iterator<Item = &LogPattern> {
        [&self.log_never, &self.log_agree, &self.log_sometimes]
            .into_iter()
            .flatten()
            .flatten()
    }

    /// The setup of new plans.
    pub(crate) fn setup(&self) -> Setup {
        let mut setup = Setup::of_program();
        self.override_setup(&mut setup);
        setup.add_log_patterns(self.log_patterns());
        setup
    }

    /// Replaces the values of a setup by those that are given here.
    pub(crate) fn override_setup(&self, setup: &mut Setup) {
        setup.network = self.network.unwrap_or(setup.network);
        setup.max_down = self.max_down.or(setup.max_down);
        setup.converges_within_ns = self.converges_within.or(setup.converges_within_ns);
        if let Some(ports) = &self.localhost_ports {
            setup.localhost_ports = ports.clone();
        }
        if let Some(names) = &self.node_names {
            setup.node_names = Some(names.to_string());
        }
        if let Some(start) = self.date {
            setup.machine.get_or_insert_default().date = start.date;
        }
        if let Some(env) = &self.only_env {
            setup.machine.get_or_insert_default().env = Some(env.clone());
        }
    }

    /// Applies the node names, the strictness and the timeouts to a program.
    pub(crate) fn configure(&self, program: &mut Program) {
        let usual = Duration::from_secs(if self.has_namespaces() { 60 } else { 10 });
        program.startup_timeout = self.startup_timeout.unwrap_or(usual);
        program.strict = self.strict.unwrap_or_default();
        if let Some(millis) = self.response_timeout_ms {
            program.response_timeout = Duration::from_millis(millis.into());
            program.timer_timeout = program.response_timeout * 25;
        }
        if let Some(names) = &self.node_names {
            program.names.clone_from(names);
        }
    }
}

/// All that is declared about one program, or about libraries.
#[derive(Clone, Debug, Default)]
pub(crate) struct Profile {
    /// Its name, if the file has a table for it.
    pub(crate) name: Option<String>,
    /// Its command line, and the folder from which the paths in it start.
    pub(crate) command: Option<(String, PathBuf)>,
    /// The program as a Rust test has set it up. The command line then only names it.
    pub(crate) program: Option<Program>,
    /// Whether `--bin` has replaced the command of the file.
    pub(crate) has_command_flag: bool,
    /// The file that declares it, if one does.
    pub(crate) file: Option<PathBuf>,
    /// The adapters of the libraries that are declared with it.
    pub(crate) libraries: Vec<PathBuf>,
    /// The time after which a call of such a library is a hang.
    pub(crate) call_timeout: Option<Duration>,
    /// The variables that its processes get.
    pub(crate) env: BTreeMap<String, String>,
    /// The default of `check --seed`.
    pub(crate) seed: Option<u64>,
    /// The default of `check --runs`.
    pub(crate) runs: Option<u64>,
    /// The folder of its kept plans.
    pub(crate) plans: Option<PathBuf>,
    /// Its dialects. If there are none, they are detected.
    pub(crate) dialects: Vec<NamedDialect>,
    /// The file's options for all dialects.
    pub(crate) shared: Options,
    /// The file's options for single dialects, by their names.
    pub(crate) by_dialect: BTreeMap<String, Options>,
    /// The options that override the file.
    pub(crate) overrides: Options,
    /// The dialect that overrides the file's.
    pub(crate) only_dialect: Option<NamedDialect>,
}

impl Profile {
    pub(crate) fn command_line(&self) -> &str {
        self.command.as_ref().map_or("", |(line, _)| line)
    }

    /// The options for a dialect, or else those for all.
    pub(crate) fn options(&self, dialect: Option<&Dialect>) -> Options {
        let mut file = self.shared.clone();
        if let Some(dialect) = dialect {
            let first = self.dialects.first();
            file.claim = file
                .claim
                .filter(|_| first.is_none_or(|first| promise_alike(&first.dialect, dialect)));
            file.max_txn_length = file
                .max_txn_length
                .filter(|_| dialect.transactions().is_some());
            // A probe may have extended the dialect that the file names.
            let base = dialect.base();
            let is_listed = self.dialects.iter().any(|named| named.dialect == *base);
            let mut own = self.by_dialect.get(dialect.name());
            if own.is_none() && !is_listed {
                own = self.by_dialect.get(base.name());
            }
            if let Some(own) = own {
                file = own.or(&file);
            }
        }
        // An override also replaces the values that depend on the old one.
        let flags = &self.overrides;
        if flags.time.is_some() && flags.time() != file.time()
            || flags
                .network
                .is_some_and(|network| network != file.network())
        {
            file.forget_time(
                file.has_namespaces() && flags.network != Some(NetworkKind::Simulated),
            );
        }
        if flags.clients.or(flags.keys).is_some() {
            file.groups = None;
        }
        if flags.faults.is_some() {
            (file.survives, file.replace_disks) = (None, None);
            if !flags.named_faults().contains(&FaultName::Upgrade) {
                file.upgrade_from = None;
            }
            file.changes = FaultChanges::default();
        }
        let mut options = flags.or(&file);
        if options.time().is_none()
            && options
                .named_internal_faults()
                .iter()
                .any(|fault| fault.damages_files())
        {
            options.time = Some(TimeMode(Some(Time::Virtual)));
        }
        options
    }
}

/// Whether two dialects have the same kind of object and the same default claim, so that one claim can be meant for both.
fn promise_alike(one: &Dialect, other: &Dialect) -> bool {
    let default = |dialect: &Dialect| {
        let claim = Shape::of_program(dialect.clone(), Shape::NODES).claim;
        (
            dialect.workload(),
            dialect.model(),
            claim,
            dialect.transactions().map(TransactionOptions::level),
        )
    };
    default(one) == default(other)
}
