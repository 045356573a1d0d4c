//! Checks a history by the rules of its object: siblings, registers, collections or transactions.

use std::{fmt::Display, sync::Arc};

use sibcheck_checkers::{
    CheckedHistory, Claim, History, Promise, collections,
    format::AnyHistory,
    judge, registers, strongest,
    transactions::{self, Level},
};

use super::{ClaimOrLevel, Error, HistoryVerdicts, Options};
use crate::import;

/// Checks a history by the rules of its object.
pub(super) fn check(options: &Options<'_>, history: AnyHistory) -> Result<HistoryVerdicts, Error> {
    let found = match history {
        AnyHistory::Siblings(history) => siblings(options, history),
        AnyHistory::Registers(history) => registers(options, history),
        AnyHistory::Collections(history) => calls(options, history),
        AnyHistory::Transactions(history) => isolation(options, history),
    };
    found.map_err(Error::Invalid)
}

/// Checks transactions for the claimed isolation level, or for every level.
fn isolation(
    options: &Options<'_>,
    history: transactions::TransactionHistory,
) -> Result<HistoryVerdicts, String> {
    if options.replica_monotonic {
        return Err(
            "these are transactions, and --replica-monotonic applies only to siblings; leave it out"
                .to_owned(),
        );
    }
    let level = match options.claim {
        Some(ClaimOrLevel::Claim(Claim::Convergent)) if options.allows_any_claim => None,
        claimed => claimed.map(ClaimOrLevel::level).transpose()?,
    };
    let claimed = history.tables.claimed();
    let level = match history.header.claim {
        None if options.strongest => None,
        None => level.or(claimed).or(options.default_level),
        // A file that names a claim in place of a level can have no other.
        Some(only) if level.is_some() && level != claimed && !options.allows_any_claim => {
            return Err(format!(
                "the only claim of this file is {only}; correct --claim"
            ));
        }
        Some(_) => claimed,
    };
    let checked = transactions::check_with_repeats(history, level, options.budget.steps);
    Ok(HistoryVerdicts::OneClaim(Box::new(
        checked.map_err(|repeated| repeated.to_string())?,
    )))
}

/// Checks a history of siblings.
fn siblings(options: &Options<'_>, history: History) -> Result<HistoryVerdicts, String> {
    let claim = options
        .claim()?
        .or(history.header.claim)
        .unwrap_or(Claim::Eventual);
    if !Claim::OF_SIBLINGS.contains(&claim) && !options.allows_any_claim {
        return Err(format!(
            "{claim} applies only to registers, and these are siblings; correct --claim"
        ));
    }
    if options.strongest {
        let strongest = strongest(&history).map_err(contradicts)?.into();
        let history = Arc::new(history);
        return Ok(HistoryVerdicts::Strongest { history, strongest });
    }
    let promise = Promise {
        claim,
        replica_monotonic: options.replica_monotonic,
    };
    let verdict = judge(&history, promise).map_err(contradicts)?;
    let history = Arc::new(history);
    Ok(HistoryVerdicts::OneClaim(Box::new(CheckedHistory {
        history,
        verdict,
    })))
}

/// Checks a history of registers.
fn registers(
    options: &Options<'_>,
    mut history: registers::RegisterHistory,
) -> Result<HistoryVerdicts, String> {
    if options.preloaded {
        import::objects::initial::preload(&mut history);
    }
    if options.replica_monotonic {
        return Err(
            "these are registers, and --replica-monotonic applies only to siblings; leave it out"
                .to_owned(),
        );
    }
    if options.strongest {
        let verdicts = registers::check_all_claims(&history, options.budget);
        return Ok(HistoryVerdicts::ByClaim {
            verdicts: verdicts.map_err(contradicts)?,
            history: Arc::new(history),
        });
    }
    let as_transactions = |level: Level| {
        let checked = transactions::check_registers(&history, level, options.budget.steps);
        let checked = checked.map_err(|why| format!("--claim {level}: {why}"))?;
        Ok(HistoryVerdicts::OneClaim(Box::new(checked)))
    };
    if options.claim == Some(ClaimOrLevel::Level(Level::SEQUENTIAL)) {
        return as_transactions(Level::SEQUENTIAL);
    }
    let claim = options.claim()?.or(history.header.claim);
    let claim = claim.unwrap_or(Claim::Linearizable);
    if !registers::CLAIMS.contains(&claim) {
        return as_transactions(Level::of_registers(claim));
    }
    let verdict = registers::check_claim(&history, claim, options.budget).map_err(contradicts)?;
    let history = Arc::new(history);
    Ok(HistoryVerdicts::OneClaim(Box::new(CheckedHistory {
        history,
        verdict,
    })))
}

/// Checks a history of an object whose clients only ask and get an answer.
fn calls(
    options: &Options<'_>,
    history: collections::CollectionHistory,
) -> Result<HistoryVerdicts, String> {
    if options.strongest {
        return Ok(HistoryVerdicts::CollectionsByClaim {
            verdicts: collections::check_all_claims(&history).map_err(contradicts)?,
            history: Arc::new(history),
        });
    }
    let known = history.tables.model.claims();
    let usual = history.header.claim.unwrap_or(Claim::Eventual);
    let promise = Promise {
        claim: options.claim()?.unwrap_or(usual),
        replica_monotonic: options.replica_monotonic,
    };
    if !known.contains(&promise.claim) && !options.allows_any_claim {
        let claim = promise.claim;
        let object = history.tables.model;
        let model = match object {
            _ if claim != Claim::Linearizable => "",
            collections::Model::GCounter | collections::Model::PnCounter => {
                ", or give --model counter"
            }
            collections::Model::GSet => ", or give --model set",
            _ => "",
        };
        return Err(format!(
            "{claim} does not apply to {object}, whose claims are {}; correct --claim{model}",
            known
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join(" or ")
        ));
    }
    let tests = history.tables.model.invariants();
    if promise.replica_monotonic
        && !tests.contains(&sibcheck_checkers::Invariant::ReplicaMonotonicity)
    {
        let object = history.tables.model;
        return Err(format!(
            "--replica-monotonic does not apply to {object}: leave it out"
        ));
    }
    if promise.replica_monotonic && history.nodes.is_empty() {
        return Err(
            "the history does not say which node answered; leave --replica-monotonic out"
                .to_owned(),
        );
    }
    let verdict = collections::check(&history, promise).map_err(contradicts)?;
    let history = Arc::new(history);
    Ok(HistoryVerdicts::OneClaim(Box::new(CheckedHistory {
        history,
        verdict,
    })))
}

/// The message for a history that contradicts itself.
fn contradicts(error: impl Display) -> String {
    format!("the history contradicts itself: {error}")
}
