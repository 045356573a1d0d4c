//! The report of `sibcheck verify` on a file: the proof, what could not be tested, and how the file
//! was read.

use std::fmt::{self, Write};

use sibcheck_base::outside;
use sibcheck_checkers::Outcome;
use sibcheck_importers::import::Remark;
use sibcheck_results::{HistoryVerdicts, Verification, VerifyResult};

use crate::writer::Canvas;

use super::{
    diagram::picture,
    history::{Others, write_history},
    strongest::{write_claims, write_strongest},
    text::{row, wrapped},
};

pub(super) fn write_verified(
    out: &mut String,
    verified: &VerifyResult,
    (canvas, others): (Option<Canvas>, Others),
    width: usize,
) -> fmt::Result {
    let Ok(verification) = &verified.verification else {
        // The error is reported on standard error.
        return Ok(());
    };
    if !verified.alone {
        write!(out, "{}: ", outside::path(&verified.file))?;
    }
    write_verification(out, verification, (canvas, others), width)?;
    let Some(source) = &verification.source else {
        return Ok(());
    };
    let (faults, rest): (Vec<_>, Vec<_>) = source
        .remarks
        .iter()
        .partition(|remark| remark.kind == Remark::NEMESIS);
    for Remark { label, text, .. } in faults {
        writeln!(out, "{}", row(label, text, width))?;
    }
    write!(out, "  read as {}", source.format)?;
    match &source.error {
        Some(error) => writeln!(out, ", but only up to the error in line {}", error.line)?,
        None => writeln!(out)?,
    }
    for Remark { label, text, .. } in rest {
        writeln!(
            out,
            "{}",
            wrapped(&format!("{label}: {text}"), "    ", "      ", width)
        )?;
    }
    Ok(())
}

fn write_verification(
    out: &mut String,
    verification: &Verification,
    (canvas, others): (Option<Canvas>, Others),
    width: usize,
) -> fmt::Result {
    match &verification.found {
        HistoryVerdicts::OneClaim(checked) => {
            let picture = picture(&**checked, &[], canvas);
            let error = verification
                .source
                .as_ref()
                .and_then(|source| source.error.as_ref());
            let scope = match error {
                Some(error) if checked.verdict().outcome == Outcome::Valid => {
                    format!(" only before line {}, which has an error", error.line)
                }
                _ => String::new(),
            };
            write_history(out, &**checked, (&picture, &scope), others, width)?;
        }
        HistoryVerdicts::Strongest { history, strongest } => {
            write_strongest(out, history, strongest, others, width)?;
        }
        HistoryVerdicts::ByClaim { history, verdicts } => {
            write_claims(out, history, verdicts, others, width)?;
        }
        HistoryVerdicts::CollectionsByClaim { history, verdicts } => {
            write_claims(out, history, verdicts, others, width)?;
        }
    }
    Ok(())
}
