//! Tells the mistakes of an adapter from those of its library, before a finding accuses that.

use crate::{
    compiled::{AdapterCall, Argument, LibraryError, Machine, ResultUse},
    contract::{Contract, MAX_REPLICAS, Model, SHOW},
    describe::excerpt,
    finding::ScriptRun,
    models::{compile, name},
    script::{Action, Edit, Script, ScriptStep},
};

/// Refuses an adapter whose `merge` or `apply` returns the changed replica, and leaves its first argument as it was.
pub(crate) fn require_change_in_place(machine: &mut dyn Machine) -> Result<(), LibraryError> {
    let contract = machine.contract().clone();
    let edit = Edit {
        function: contract.mutators()[0].to_owned(),
        widths: vec![1; usize::from(contract.model == Model::Text)],
        ..Edit::default()
    };
    for (function, action) in [("merge", Action::Merge(0)), ("apply", Action::Deliver(0))] {
        let steps = vec![
            ScriptStep::of_edits(0, vec![edit.clone()]),
            ScriptStep {
                replica: 1,
                key: 0,
                action,
            },
        ];
        let mut compiled = compile(&Script::new(contract.model, steps), &contract);
        let Some(at) = compiled
            .calls
            .iter()
            .position(|call| call.function == function && call.target == ResultUse::Discard)
        else {
            continue;
        };
        let mut passes_with = |target| {
            compiled.calls[at].target = target;
            ScriptRun::of(machine, &compiled, false).is_ok_and(|run| run.failure.is_none())
        };
        if !passes_with(ResultUse::Discard) && passes_with(ResultUse::Store(1)) {
            return Err(LibraryError::Adapter(format!(
                "{function} returns a replica, but {}; keep an immutable value in an object that can be changed",
                contract.model.describe(function)
            )));
        }
    }
    Ok(())
}

/// The function that orders two clocks, if the model is `clock`.
pub(crate) fn order_function(contract: &Contract) -> Option<&'static str> {
    ["compare", "descends"]
        .into_iter()
        .find(|name| contract.model == Model::Clock && contract.has(name))
}

/// Refuses a clock that shares its state with the host's copy of it, as one in a closure does.
pub(crate) fn require_independent_copies(machine: &mut dyn Machine) -> Result<(), LibraryError> {
    let contract = machine.contract();
    if !contract.has(SHOW) || contract.has("copy") {
        return Ok(());
    }
    let Some(order) = order_function(contract) else {
        return Ok(());
    };
    let call = AdapterCall::new;
    let [empty, clock, copy] = [0, 1, 2].map(Argument::Variable);
    let compare = call(order, ResultUse::Report, &[empty, clock.clone()]);
    let calls = [
        call("new", ResultUse::Store(0), &[]),
        call("new", ResultUse::Store(1), &[]),
        call("copy", ResultUse::Store(2), &[clock]),
        compare.clone(),
        call(
            "increment",
            ResultUse::Store(2),
            &[copy, Argument::Text(name('n', 0))],
        ),
        compare,
    ];
    match &machine.execute(&calls, false)?.results[..] {
        [before, after] if before != after => Err(LibraryError::Adapter(format!(
            "a clock changes with its copy: {}",
            Model::Clock.describe("copy")
        ))),
        _ => Ok(()),
    }
}

/// Refuses an adapter whose new replicas have the data of earlier ones with the same name, after this script has run.
pub(crate) fn require_empty_replicas(
    machine: &mut dyn Machine,
    script: &Script,
) -> Result<(), LibraryError> {
    let contract = machine.contract().clone();
    let calls = compile(script, &contract).calls;
    let mut read_new = |node: &Argument, read: &AdapterCall<'_>| {
        let arguments = [&[Argument::Variable(0)], &read.arguments[1..]].concat();
        let calls = [
            AdapterCall::new("new", ResultUse::Store(0), std::slice::from_ref(node)),
            AdapterCall::new("read", ResultUse::Report, &arguments),
        ];
        machine.execute(&calls, false).ok()?.results.pop()
    };
    // A read that shows its node's name differs among unused names, too.
    let unused = [MAX_REPLICAS, MAX_REPLICAS + 1].map(|node| Argument::Text(name('n', node)));
    for new in calls.iter().filter(|call| call.function == "new") {
        let is_its_read = |call: &&AdapterCall<'_>| {
            call.function == "read"
                && matches!(call.arguments[0], Argument::Variable(replica) if new.target == ResultUse::Store(replica))
        };
        if let Some(read) = calls.iter().rfind(is_its_read)
            && let [Some(used), Some(empty), Some(other)] =
                [&new.arguments[0], &unused[0], &unused[1]].map(|node| read_new(node, read))
            && used != empty
            && empty == other
        {
            return Err(LibraryError::Adapter(format!(
                "a new replica reads as {}, which an earlier one of its name has left; give each its own storage, or delete \
                 that in close(replica)",
                excerpt(&used)
            )));
        }
    }
    Ok(())
}
