//! The kinds of fault that the command line asks for.

use sibcheck_checkers::{outside::Outside, sorting::Order};
use sibcheck_simulator::{
    plans::Shape,
    simulation::FaultName,
    with_words,
    workloads::{Dialect, Schema, Workload},
};
use sibcheck_stores::StoreName;

use super::Failure;

/// The kinds of fault named by `--faults`, or the usual ones.
///
/// # Errors
///
/// For unknown names, and for faults that cannot occur with this number of nodes or in this store.
pub(super) fn faults(
    asked: &[String],
    store: Option<StoreName>,
    nodes: u32,
) -> Result<Vec<FaultName>, Failure> {
    let mut faults = Vec::new();
    for name in asked {
        match name.as_str() {
            "all" | "none" if asked.len() > 1 => {
                return Err(Failure::usage(format!(
                    "--faults {name} cannot be combined with other kinds of fault"
                )));
            }
            "none" => return Ok(faults),
            "all" => {}
            name => {
                let known = FaultName::ALL
                    .into_iter()
                    .find(|fault| fault.name() == name);
                let Some(fault) = known else {
                    let names = FaultName::ALL.map(FaultName::name).join(", ");
                    return Err(Failure::usage(format!(
                        "there is no fault {name:?}; the kinds are {names}, all and none"
                    )));
                };
                if fault.needs_peers() && nodes < 2 {
                    return Err(Failure::usage(format!(
                        "--faults {name} needs at least two nodes, and there is one; add --nodes 3 or drop it"
                    )));
                }
                if fault.is_of_programs() && store.is_some() {
                    let why = why_of_programs(fault);
                    return Err(Failure::usage(format!(
                        "--faults {name} is for programs (--bin): {why}"
                    )));
                }
                if fault == FaultName::Leave && store.is_some_and(|store| !store.members_change()) {
                    return Err(Failure::usage(
                        "--faults leave needs a store whose nodes can leave and join; drop it",
                    ));
                }
                if fault == FaultName::OldDisk
                    && store.is_some_and(|store| !store.notices_old_disks())
                {
                    return Err(Failure::usage(
                        "--faults old-disk: a node of this store cannot notice an old copy of its disk, which \
                         lacks votes and entries on which others rely; name disk-loss instead",
                    ));
                }
                if fault.loses_disks() && store.is_some_and(|store| store.spare_disks(nodes) == 0) {
                    return Err(Failure::usage(format!(
                        "--faults {name} needs a store that answers only what is on two disks, such as raft on \
                         three nodes or dynamo:3-2-2-blocking; use that one, or drop {name}"
                    )));
                }
                if !faults.contains(&fault) {
                    faults.push(fault);
                }
            }
        }
    }
    if faults.is_empty() {
        return Ok(Shape::usual_faults(store, nodes));
    }
    // The plans must not depend on the order on the command line.
    faults.order();
    Ok(faults)
}

/// Why no store in this process can have a fault.
const fn why_of_programs(fault: FaultName) -> &'static str {
    match fault {
        FaultName::ServiceLoss => "a reference store asks no services; drop it",
        _ => "a reference store loses what it has not synced in every crash; name crash instead",
    }
}

/// The kinds of fault that the command line names, without `all` and `none`.
pub(super) fn asked_by_name(asked: &[String]) -> Vec<FaultName> {
    let named = |fault: &FaultName| asked.iter().any(|name| name == fault.name());
    FaultName::ALL.into_iter().filter(named).collect()
}

/// Refuses `--faults leave` if the dialect does not describe how a node is told to leave its
/// cluster.
///
/// # Errors
///
/// When `leave` is asked for and the dialect does not describe it.
pub(super) fn refuse_leaving(asked: &[String], dialect: &Dialect) -> Result<(), Failure> {
    let says_how = with_words!(dialect.words(), W, words => {
        <<W as Workload>::Words as Schema<_>>::members(words).is_some()
    });
    if asked_by_name(asked).contains(&FaultName::Leave) && !says_how {
        return Err(Failure::usage(format!(
            "--faults leave: the dialect {} does not say how a node is told to leave; describe it under \
             [members] in a file (docs/reference/dialect-files.md), or drop it",
            Outside(dialect.name())
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_are_named_once_in_a_fixed_order() {
        let decided = |line: &str, nodes| {
            let line = line.trim_start_matches("--faults ");
            let asked: Vec<String> = line.split(',').map(str::to_owned).collect();
            let asked = if line.is_empty() { Vec::new() } else { asked };
            faults(&asked, None, nodes)
        };
        let two = [FaultName::Partition, FaultName::Crash];
        for line in ["--faults crash,partition", "--faults partition,crash,crash"] {
            assert_eq!(decided(line, 3).unwrap(), two);
        }
        assert_eq!(decided("--faults none", 3).unwrap(), []);
        let on_request = FaultName::ALL
            .into_iter()
            .filter(|fault| fault.is_on_request());
        let others = FaultName::ALL.len() - on_request.count();
        assert_eq!(decided("", 3).unwrap().len(), others);
        assert!(
            decided("", 1)
                .unwrap()
                .iter()
                .all(|fault| !fault.needs_peers())
        );
        for (line, nodes, word) in [
            ("--faults none,loss", 3, "combined"),
            ("--faults fire", 3, "\"fire\""),
            ("--faults partition", 1, "--nodes"),
        ] {
            let message = decided(line, nodes).unwrap_err().message;
            assert!(message.contains(word), "{message}");
        }
    }

    #[test]
    fn only_a_store_whose_members_change_can_be_left() {
        let decided = |store: &str| faults(&["leave".to_owned()], store.parse().ok(), 3);
        assert_eq!(decided("dynamo").unwrap(), [FaultName::Leave]);
        assert!(decided("dotted").unwrap_err().message.contains("leave"));
    }
}
