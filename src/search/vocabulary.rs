//! Reports the keys, values and requests that the runs of a program leave out, and how to decline those that a finding has.

use sibcheck_driver::driver::{Problem, Support, Vocabulary};
use sibcheck_results::{
    CoverageRow,
    RowState::{DoesNotApply, NotRequested, NotTested},
    SubjectResult,
};
use sibcheck_simulator::{
    plans::{DataKind, Plan},
    simulation::FaultName,
    workloads::{Act, AnySchema, Dialect, registers},
};

use crate::settings::{PreparedProgram, has_free_values};

/// The name of the row of compare-and-set.
const CAS: &str = "request cas";

/// The words before a flag that declines something.
const DECLINE: &str = "to check without that";

/// The number of a kind's members that are looked for in a plan.
const MAX_MEMBERS: usize = 64;

/// Adds a row for each kind and request that was left out, and a note to a finding that has one that can be declined.
pub(super) fn add_vocabulary(checked: &mut SubjectResult, prepared: &PreparedProgram) {
    let dialect = prepared.subject.dialect();
    let mut rows = extension_rows(prepared);
    if has_free_values(dialect) {
        rows.extend(left_out_rows(prepared));
    }
    if let Some(proof) = &mut checked.proof {
        let plan = &proof.shrunk.plan;
        proof.notes.extend(note_on_values(plan, prepared));
        proof.notes.extend(note_on_deletes(plan, prepared));
    } else {
        checked.basis.unproven = unproven_rows(prepared);
    }
    checked.basis.vocabulary = rows;
}

/// The rows of `delete` and `join`, if the dialect could have them but does not.
fn extension_rows(prepared: &PreparedProgram) -> Vec<CoverageRow> {
    let dialect = prepared.subject.dialect();
    if !matches!(dialect.base(), Dialect::LinKv | Dialect::Store(_)) {
        return Vec::new();
    }
    let row = |request: &str| {
        let extended = dialect.extended(request)?;
        let name = format!("request {request}");
        let flag = format!("to test it: --dialect {extended}");
        Some(match prepared.details.extensions.get(request) {
            Some(Support::Unsupported(how)) => DoesNotApply.row(name, how),
            Some(Support::Unknown) => NotTested.row(name, format!("a probe got no answer; {flag}")),
            Some(Support::Handled | Support::Failed(_)) | None => NotRequested.row(name, flag),
        })
    };
    ["delete", "join"].into_iter().filter_map(row).collect()
}

/// The rows of what the plans' `left_out` has.
fn left_out_rows(prepared: &PreparedProgram) -> Vec<CoverageRow> {
    let left_out = prepared.settings.shape.left_out;
    let declared = &prepared.details.declared;
    let vocabulary = &prepared.details.vocabulary;
    let unprobed = |name: &str| {
        if declared.leave_out.is_some() {
            NotRequested.row(name, "named by --leave-out")
        } else if declared.has_namespaces() {
            NotRequested.row(name, "to test it: --leave-out none")
        } else {
            NotTested.row(name, "the check ended in its small runs")
        }
    };
    let row = |kind: DataKind| match vocabulary.not_taken.iter().find(|each| each.kind == kind) {
        Some(each) if each.is_untested => NotTested.row(kind.name(), &each.how),
        Some(each) => DoesNotApply.row(kind.name(), &each.how),
        None => unprobed(kind.name()),
    };
    let mut rows = Vec::new();
    let schema = prepared.subject.dialect().schema();
    if left_out.has_cas() && matches!(schema, AnySchema::Registers(_)) {
        rows.push(match &vocabulary.unknown {
            Some(unknown) => DoesNotApply.row(CAS, &unknown.how),
            None => unprobed(CAS),
        });
    }
    let kinds = DataKind::ALL.into_iter();
    rows.extend(kinds.filter(|kind| left_out.contains(*kind)).map(row));
    rows
}

/// The rows of what has repeatedly got no response or an indefinite error in a probe, for a result without a finding.
fn unproven_rows(prepared: &PreparedProgram) -> Vec<CoverageRow> {
    let mut rows = Vec::new();
    let mut add = |name: &str, problem: &Problem, flag: String| {
        if let Problem::Indefinite(how) = problem {
            let detail = format!("it always failed in a probe ({how}); {DECLINE}: {flag}");
            rows.push(NotTested.row(name, detail));
        }
    };
    for (name, problem) in failures(&prepared.details.vocabulary, |_| true, true) {
        add(name, problem, flag_for_failures(prepared));
    }
    let has_deletes = prepared.subject.dialect().extended("delete").is_none();
    let has_joins = prepared.settings.faults.contains(&FaultName::Leave);
    for (request, is_sent) in [("delete", has_deletes), ("join", has_joins)] {
        if is_sent && let Some(Support::Failed(problem)) = prepared.details.extensions.get(request)
        {
            add(
                &format!("request {request}"),
                problem,
                flag_for_extensions(prepared),
            );
        }
    }
    rows
}

/// The flag that declines all that has failed in the probe. It also has what the probe left out, since it replaces the probe.
fn flag_for_failures(prepared: &PreparedProgram) -> String {
    let vocabulary = &prepared.details.vocabulary;
    let mut declined = prepared.settings.shape.left_out;
    for (kind, _) in &vocabulary.failed_kinds {
        declined.insert(*kind);
    }
    if vocabulary.failed_cas.is_some() {
        declined = declined.and_cas();
    }
    format!("--leave-out {declined}")
}

/// The flag that declines `delete` and `join`.
fn flag_for_extensions(prepared: &PreparedProgram) -> String {
    format!("--dialect {}", prepared.subject.dialect().base())
}

/// The names of the wanted kinds, and of compare-and-set, that have failed in the probe, each with the observation.
fn failures(
    vocabulary: &Vocabulary,
    is_wanted: impl Fn(DataKind) -> bool,
    with_cas: bool,
) -> Vec<(&'static str, &Problem)> {
    let mut failures = Vec::new();
    if with_cas && let Some(how) = &vocabulary.failed_cas {
        failures.push((CAS, how));
    }
    for (kind, how) in &vocabulary.failed_kinds {
        if is_wanted(*kind) {
            failures.push((kind.name(), how));
        }
    }
    failures
}

fn has_act(plan: &Plan, is_meant: impl Fn(registers::Act) -> bool) -> bool {
    let mut steps = plan.clients.iter().flatten();
    steps.any(|step| matches!(step.act, Act::Registers(act) if is_meant(act)))
}

/// A note for a plan with something that has failed in the probe.
fn note_on_values(plan: &Plan, prepared: &PreparedProgram) -> Option<String> {
    let vocabulary = &prepared.details.vocabulary;
    let is_in_plan = |kind: DataKind| {
        let mut members = (0..MAX_MEMBERS).map_while(|at| kind.member(at));
        members.any(|member| plan.values.contains(&member))
    };
    let has_cas = has_act(plan, |act| {
        matches!(
            act,
            registers::Act::Cas { .. } | registers::Act::Update { .. }
        )
    });
    let (name, how) = *failures(vocabulary, is_in_plan, has_cas).first()?;
    let flag = flag_for_failures(prepared);
    Some(format!(
        "{name} failed in a probe, too ({how}); {DECLINE}: {flag}"
    ))
}

/// A note for a plan with deletes that nobody has requested.
fn note_on_deletes(plan: &Plan, prepared: &PreparedProgram) -> Option<String> {
    let support = prepared.details.extensions.get("delete")?;
    if !support.is_demanded() || !has_act(plan, |act| act == registers::Act::Delete) {
        return None;
    }
    let flag = flag_for_extensions(prepared);
    Some(format!("the program handles delete; {DECLINE}: {flag}"))
}
