//! Names the weaker claims that a history keeps although it violates its own.

use sibcheck_checkers::{AnyCheckedHistory, Claim};

/// One sentence on the weaker claims that a history keeps, if any are known. `which` names the history.
pub fn kept(checked: &dyn AnyCheckedHistory, which: &str) -> Option<String> {
    sentence(&checked.keeps(), which)
}

/// The same for the claims that both the first run with a finding and its shrunk run keep. Shrinking may turn a finding
/// into a graver one.
pub fn kept_by_both(
    first: &dyn AnyCheckedHistory,
    shrunk: &dyn AnyCheckedHistory,
) -> Option<String> {
    let first = first.keeps();
    let shrunk = shrunk.keeps();
    let holds = |claim: Claim| {
        let implied = |kept: &Vec<(Claim, &str)>| kept.iter().any(|(kept, _)| kept.implies(claim));
        implied(&first) && implied(&shrunk)
    };
    let mut claims: Vec<(Claim, &str)> = Vec::new();
    for kept in first
        .iter()
        .chain(&shrunk)
        .filter(|(claim, _)| holds(*claim))
    {
        if !claims.iter().any(|(listed, _)| listed.implies(kept.0)) {
            claims.push(*kept);
        }
    }
    sentence(&claims, "the first failing run")
}

fn sentence(claims: &[(Claim, &str)], which: &str) -> Option<String> {
    let (first, _) = claims.first()?;
    let described: Vec<String> = claims
        .iter()
        .map(|(claim, summary)| format!("{claim} ({summary})"))
        .collect();
    Some(format!(
        "{which} satisfies a weaker claim: {}; check that with --claim {first}",
        described.join(" and ")
    ))
}
