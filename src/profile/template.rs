//! Writes the profile that `sibcheck init` suggests.
//!
//! Its keys are what the user has declared, and the faults that a check would infer. These are additions, which take
//! nothing away. All else that the probes have found is a comment: as a key, it would stop later checks from probing, and
//! so from noticing that the program has gained a timer, a request or replication.

use sibcheck_base::{outside::Outside, sorting::Order};
use sibcheck_reports::words::wrapped;
use sibcheck_simulator::plans::{Guarantee, Time};

use super::{
    PLANS_FOLDER, VERSION,
    keys::{list, quoted},
};
use crate::settings::{FAULTS, Options, Period, PreparedProgram, Row, Rule, TimeMode};

/// The width of comments.
const WIDTH: usize = 80;

/// What `init` knows of a program.
pub(crate) struct Template<'a> {
    /// The command line, from the folder of the profile.
    pub(crate) command: String,
    /// The options that the user has given.
    pub(crate) declared: &'a Options,
    /// Whether the user has named the dialect.
    pub(crate) has_declared_dialect: bool,
    /// The names or paths of the dialects.
    pub(crate) dialects: Vec<String>,
    /// The results of the probes in each dialect.
    pub(crate) prepared: &'a [PreparedProgram],
}

impl Template<'_> {
    /// The text of the profile.
    pub(crate) fn text(&self) -> String {
        let sections = [self.declarations(), self.promises(), self.observations()];
        let mut sections: Vec<_> = sections.iter().map(|lines| lines.join("\n")).collect();
        sections.retain(|section| !section.is_empty());
        sections.join("\n\n") + "\n"
    }

    fn dialects_line(&self) -> String {
        let names = self.dialects.iter().map(String::as_str);
        format!("dialects = {}", list(names))
    }

    /// The lines of what the user has declared, apart from the faults.
    fn declarations(&self) -> Vec<String> {
        let mut lines = vec![
            comment("What this program is and promises. Flags override these settings."),
            format!("version = {VERSION}"),
            format!("command = {}", quoted(&self.command)),
            format!(
                "plans = {}  # for `sibcheck keep` and `sibcheck replay`",
                quoted(&PLANS_FOLDER)
            ),
        ];
        if self.has_declared_dialect {
            lines.push(self.dialects_line());
        }
        let keys = Row::keys().filter(|key| key.name != FAULTS.name);
        lines.extend(keys.filter_map(|key| key.line(self.declared)));
        lines
    }

    /// The lines of the faults, and comments on what is inferred or unknown.
    fn promises(&self) -> Vec<String> {
        let mut notes = Vec::new();
        for one in self.prepared {
            let rules = one.settings.inferred.iter();
            let unknowns = one.facts.unknowns().into_iter();
            let own = rules
                .filter_map(|rule| explanation(rule))
                .chain(unknowns.map(|unknown| format!("TODO: {unknown}.")));
            for note in own {
                if !notes.contains(&note) {
                    notes.push(note);
                }
            }
        }
        let mut lines = vec![comment(
            "The faults that it must survive. \"+NAME\" adds one to those that each check infers, and \"-NAME\" declines one. A \
             list without signs replaces them.",
        )];
        lines.extend(notes.iter().map(|note| comment(note)));
        let options = self.prepared.iter().map(|one| self.with_additions(one));
        let options: Vec<_> = options.collect();
        lines.extend(self.lines_of(&FAULTS, &options));
        lines
    }

    /// The declared options, with the faults of a dialect that become additions.
    fn with_additions(&self, one: &PreparedProgram) -> Options {
        let mut options = self.declared.clone();
        let rules = one.settings.inferred.iter();
        for rule in rules.filter(|rule| is_addition(rule)) {
            if let Guarantee::Survives(fault) = rule.guarantee {
                options.changes.added.push(fault);
            }
        }
        options.changes.added.order();
        options
    }

    /// The results of the probes, as comments that can be turned into keys.
    fn observations(&self) -> Vec<String> {
        let observed: Vec<_> = self.prepared.iter().map(observed).collect();
        let mut lines = Vec::new();
        if !self.has_declared_dialect {
            lines.push(self.dialects_line());
        }
        for key in Row::keys().filter(|key| key.line(self.declared).is_none()) {
            lines.extend(self.lines_of(key, &observed));
        }
        if lines.is_empty() {
            return lines;
        }
        let heading = comment(
            "What the probes have found. Each check probes again, and so notices what the program gains. A line without its # \
             saves that probe.",
        );
        let lines = lines.iter().map(|line| format!("# {line}"));
        [heading].into_iter().chain(lines).collect()
    }

    /// The lines of a key, given the options of each dialect: one line if they agree. Otherwise the declared value, and a line
    /// for each dialect that differs from it.
    fn lines_of(&self, key: &Row, options: &[Options]) -> Vec<String> {
        let own: Vec<_> = options.iter().map(|options| key.line(options)).collect();
        if own.windows(2).all(|pair| pair[0] == pair[1]) {
            return own.into_iter().take(1).flatten().collect();
        }
        let shared = key.line(self.declared);
        let mut lines = Vec::from_iter(shared.clone());
        for (one, line) in self.prepared.iter().zip(own) {
            if let Some(line) = line
                && Some(&line) != shared.as_ref()
            {
                lines.push(format!("dialect.{}.{line}", quoted(one.subject.dialect())));
            }
        }
        lines
    }
}

/// Whether the fault of a rule is written down. A guess would turn a conditional finding into a violation of what nobody has
/// promised. A fault that needs peers would fix the number of nodes.
fn is_addition(rule: &Rule) -> bool {
    !rule.is_guess && matches!(rule.guarantee, Guarantee::Survives(fault) if !fault.needs_peers())
}

/// The options that the probes of a dialect have chosen.
fn observed(one: &PreparedProgram) -> Options {
    let shape = &one.settings.shape;
    let mut options = Options {
        nodes: Some(shape.nodes),
        node_names: Some(one.details.program.names.clone()),
        time: Some(TimeMode(Some(shape.time))),
        period: Some(Period(shape.period)),
        recovery: Some(Period(shape.recovery)),
        agrees_first: shape.agrees_first.then_some(true),
        leave_out: Some(shape.left_out),
        ..Options::default()
    };
    if one.subject.real_time_because().is_some() {
        options.time = Some(TimeMode(Some(Time::Real)));
    }
    options
}

fn comment(text: &str) -> String {
    wrapped(&Outside(text).to_string(), "# ", "#   ", WIDTH)
}

/// The evidence for an addition, or for a guess the edits that decide it.
fn explanation(rule: &Rule) -> Option<String> {
    let (declare, decline) = match rule.guarantee {
        Guarantee::Survives(fault) if is_addition(rule) => {
            return Some(format!("{}: {}.", fault.name(), rule.evidence));
        }
        _ if !rule.is_guess => return None,
        Guarantee::Survives(fault) => (
            format!("\"+{}\" to faults", fault.name()),
            format!("\"-{}\"", fault.name()),
        ),
        Guarantee::Recovery => ("recovers = true".into(), "recovers = false".into()),
        Guarantee::Isolation => (
            "claim = \"strict-serializable\"".into(),
            "a weaker level".into(),
        ),
        Guarantee::Decrements => (
            "\"pn-counter\" to dialects".into(),
            "keep \"g-counter\" alone".into(),
        ),
        Guarantee::PastDate => return None,
        Guarantee::Quorum => ("claim = \"quorum\"".into(), "claim = \"eventual\"".into()),
        Guarantee::ReplacedDisks => (
            "replace-disks = true".into(),
            "replace-disks = false".into(),
        ),
    };
    Some(format!(
        "TODO: add {declare} if the store promises that, or else {decline}. Evidence: {}.",
        rule.evidence
    ))
}
