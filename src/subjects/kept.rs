//! Reads saved plans, and the originals beside them.

use std::path::{Path, PathBuf};

use sibcheck_base::{files, outside};
use sibcheck_campaign::kept::KeptPlan;
use sibcheck_engine::KeptCase;
use sibcheck_results::exit::Failure;
use sibcheck_simulator::plans::Plan;

/// The files of a finding with its plan, after and before shrinking.
pub(crate) const PLAN_FILE: &str = "plan.json";
pub(crate) const ORIGINAL_PLAN_FILE: &str = "original-plan.json";

/// Reads a plan.
pub(crate) fn read_plan(path: &Path) -> Result<(String, Plan), Failure> {
    let source = outside::path(path);
    let text = crate::text_file::read_text(path, files::FileKind::Plan)
        .map_err(|error| Failure::reading(&error, format!("failed to read {source}: {error}")))?;
    let plan = Plan::read(&text).map_err(|error| Failure::usage(format!("{source}: {error}")))?;
    Ok((text, plan))
}

/// The file of a plan before shrinking, in the folder of a finding or beside a kept case. It need not exist.
pub(crate) fn original_of(plan: &Path) -> PathBuf {
    let of_finding = plan.with_file_name(ORIGINAL_PLAN_FILE);
    if plan.ends_with(PLAN_FILE) && of_finding.exists() {
        return of_finding;
    }
    KeptCase {
        path: plan.to_owned(),
        known: None,
    }
    .original()
}

/// Reads a kept plan with its original. Returns `None` for a file of another kind.
pub(crate) fn read_kept(case: &KeptCase) -> Result<Option<KeptPlan>, Failure> {
    let text = crate::text_file::read_text(&case.path, files::FileKind::Plan);
    if text.is_ok_and(|text| !text.contains("\"sibcheck_plan\"")) {
        return Ok(None);
    }
    let mut kept = KeptPlan::new(read_plan(&case.path)?.1, case.known.clone());
    kept.original = read_original(&case.path, &kept.plan)?;
    Ok(Some(kept))
}

/// Reads the original of the plan at `path`, if it has one.
pub(crate) fn read_original(path: &Path, plan: &Plan) -> Result<Option<Plan>, Failure> {
    let path = original_of(path);
    if !path.exists() {
        return Ok(None);
    }
    let original = read_plan(&path)?.1;
    if (&original.program, original.store) != (&plan.program, plan.store) {
        return Err(Failure::usage(format!(
            "{} is for another store or dialect than the plan beside it; remove it",
            outside::path(&path)
        )));
    }
    Ok(Some(original))
}
