use sibcheck_checkers::history::{FaultKind as Recorded, History, Status};
use sibcheck_stores::{Store, dynamo::Dynamo};

use super::{short::ShortScenarios, *};
use crate::{
    nodes::node_name,
    plans::Time,
    runner::{self, RecordedRun},
    simulation::{FaultName, Nanos},
    workloads::{Dialect, Siblings, siblings::TaggedValue},
};

fn names(nodes: u32) -> Vec<Actor> {
    (0..nodes).map(node_name).collect()
}

fn parse(line: &str) -> Result<Option<Command>, String> {
    let names = names(5);
    Grammar::of_scenarios(&names, true)
        .read(line)
        .map_err(|error| error.to_string())
}

fn program(dialect: &str) -> Shape {
    Shape {
        time: Time::Virtual,
        ..Shape::of_program(dialect.parse().unwrap(), 3)
    }
}

fn read(text: &str, shape: &Shape) -> Result<Scenario, String> {
    Scenario::read(&text.replace("; ", "\n"), shape, &names(shape.nodes), 1)
        .map_err(|error| error.to_string())
}

#[test]
fn too_many_requests_are_refused_at_their_line() {
    let shape = Shape::with_nodes("dynamo".parse().unwrap(), 3);
    let error = read(&"fill k 300000\n".repeat(9_999), &shape).unwrap_err();
    assert!(
        error.starts_with("line 2: a scenario may have 500000 requests"),
        "{error}"
    );
}

fn run(text: &str) -> RecordedRun {
    let store: Store = "dynamo".parse().unwrap();
    let plan = read(text, &Shape::with_nodes(store, 3)).unwrap().plan;
    runner::drive_store::<Siblings, Dynamo<TaggedValue>>(store.into(), &plan, false).0
}

fn span(history: &History, operation: usize) -> (u64, u64) {
    let operation = &history.operations[operation];
    (operation.invoked, operation.completed.unwrap())
}

#[test]
fn requests_are_parsed() {
    let request = |operation, via, client: Option<&str>, nowait| {
        Ok(Some(Command::Step(Step::Request(Request {
            operation,
            key: "k".to_owned(),
            via,
            client: client.map(str::to_owned),
            nowait,
        }))))
    };
    let write = |value: &str, blind| Operation::Write {
        value: value.to_owned(),
        blind,
    };
    assert_eq!(
        parse("PUT k v # a remark"),
        request(write("v", false), None, None, false)
    );
    assert_eq!(
        parse(" put k 'a b' as bob nowait via n5 blind "),
        request(write("a b", true), Some(4), Some("bob"), true)
    );
    // A word such as `via` is a plain key or value in the place of one.
    assert_eq!(
        parse("write k via via n1"),
        request(write("via", false), Some(0), None, false)
    );
    assert_eq!(
        parse("put k ''"),
        request(write("", false), None, None, false)
    );
    let (from, to) = ("via".to_owned(), "{\"a\": 1}".to_owned());
    assert_eq!(
        parse("cas k via {\"a\": 1}"),
        request(Operation::Cas { from, to }, None, None, false)
    );
    assert_eq!(
        parse("fill k 40"),
        request(Operation::Fill(40), None, None, false)
    );
    assert_eq!(
        parse("delete k blind"),
        request(Operation::Delete { blind: true }, None, None, false)
    );
}

#[test]
fn other_commands_are_parsed() {
    assert_eq!(parse(""), Ok(None));
    assert_eq!(parse("# put k v"), Ok(None));
    assert_eq!(parse("step"), Ok(Some(Step::Wait(50).into())));
    assert_eq!(parse("check"), Ok(Some(Command::Judge)));
    assert_eq!(parse("log"), Ok(Some(Command::Show(View::Log(10)))));
    assert_eq!(
        parse("nodes ''"),
        Ok(Some(Command::Show(View::Nodes(Some(String::new())))))
    );
    let two = Ok(Some(
        Change::Partition(vec![vec![0, 1], vec![2, 3, 4]]).into(),
    ));
    assert_eq!(parse("partition n1 n2|n3 n4 n5"), two);
    assert_eq!(parse("partition n1 n2"), two);
    for usage in COMMANDS {
        let message = parse(usage.name()).err().unwrap_or_default();
        assert!(!message.contains("there is no command"), "{message}");
    }
}

#[test]
fn an_invalid_line_is_reported_with_a_remedy() {
    for (line, message) in [
        ("pot k v", "there is no command pot; the commands are put,"),
        ("put k", "put needs more: put KEY VALUE"),
        ("put k 'v", "a quote is open"),
        (
            "put k v w",
            "put does not take w: put KEY VALUE, then via NODE",
        ),
        ("get k blind", "get does not take blind"),
        ("get k via", "via needs a node"),
        (
            "get k via n6",
            "there is no node n6; the nodes are n1 to n5",
        ),
        ("fill k x", "x is not a number of writes from 1 to 500000"),
        ("fill k 9 nowait", "fill does not take nowait"),
        ("txn x k", "txn needs 1 to 16 micro-operations"),
        ("kill", "kill needs another argument: kill NODE"),
        ("kill \u{1b}[2J", "there is no node \\u001b[2J"),
        ("pause n1 n2", "pause takes one argument, but got n2"),
        ("power-loss leader", "cannot hit the leader"),
        ("partition n1 n2 | n3", "n4 is in no group: add it"),
        ("partition n1 n1", "n1 is named twice"),
        ("partition n1 |", "a group is empty: partition A B | C D E"),
        ("partition n1 n2 n3 n4 n5", "no partition"),
        ("hold append n1", "then from NODE or to NODE"),
        ("network loss", "and a percentage"),
        ("network loss 101", "101 is not a percentage"),
        ("clock n1", "clock takes two arguments"),
        (
            "step 0",
            "0 is not a number of milliseconds from 1 to 600000",
        ),
        ("heal now", "heal takes no arguments, but got now"),
        ("log 0", "0 is not a number of entries from 1 to 1000"),
    ] {
        let error = parse(line).unwrap_err();
        assert!(error.contains(message), "{line}: {error}");
    }
}

#[test]
fn a_step_that_the_subject_cannot_take_is_reported_with_its_line() {
    let hours = "step 600000; ".repeat(7);
    for (dialect, text, message) in [
        (
            "dvv",
            "put k a; ; cas k a b",
            "line 3: the dialect dvv has no such request",
        ),
        (
            "dvv",
            "put k a; delete k",
            "line 2: the dialect dvv has no such request",
        ),
        (
            "mv",
            "put k a; put k a",
            "line 2: this value was written to this key before",
        ),
        ("dvv", "put k a; restart n2", "line 2: n2 is up"),
        ("dvv", "kill n1; upgrade n1", "line 2: n1 is down already"),
        ("dvv", "put k a; release", "line 2: no message is held"),
        (
            "dvv",
            "leave n1",
            "line 1: the dialect has no request to leave",
        ),
        ("dvv", "kill n1", "it has no request"),
        ("dvv", &hours, "line 6: a scenario may last an hour"),
        (
            "g-set",
            "read k",
            "line 1: read does not take k: read, then",
        ),
        (
            "g-counter",
            "add -1",
            "line 1: the dialect g-counter has no such request",
        ),
    ] {
        let error = read(text, &program(dialect)).unwrap_err();
        assert!(error.starts_with(message), "{text}: {error}");
    }
}

#[test]
fn words_become_numbers_where_the_dialect_has_numbers() {
    let scenario = read(
        "write cart milk; write 1 1; cas cart milk tea",
        &program("lin-kv"),
    )
    .unwrap();
    assert_eq!(scenario.plan.values, [2, 1, 3]);
    let stand_ins: Vec<_> = scenario
        .stand_ins
        .iter()
        .map(|(word, number)| (word.as_str(), *number))
        .collect();
    assert_eq!(stand_ins, [("cart", 2), ("milk", 2), ("tea", 3)]);
    assert_eq!(
        read("put cart 1", &program("dvv")).unwrap().plan.values,
        ["1"]
    );
}

#[test]
fn each_step_begins_when_the_one_before_has_ended() {
    let RecordedRun { history, run } =
        run("put a 1; step 30; kill n1 n2; get a via n1; restart n1 n2; get a as bob; step 700");
    let (write, unanswered, last) = (span(&history, 0), span(&history, 1), span(&history, 2));
    let (began, ended) = (history.faults[0].began, history.faults[0].ended.unwrap());
    assert_eq!((began - write.1) / 1_000_000, 30);
    assert_eq!(history.operations[1].status, Status::Fail);
    assert!(began < unanswered.0 && unanswered.1 < ended && ended < last.0);
    assert!(last.0 - unanswered.1 < 10_000);
    assert_eq!((run.healed.0 - last.1) / 1_000_000, 700);
}

#[test]
fn the_step_after_nowait_begins_at_once() {
    let history = run("put a 1 nowait; put a 2").history;
    assert!(span(&history, 1).0 < span(&history, 0).1);
    assert_ne!(history.operations[0].client, history.operations[1].client);
}

#[test]
fn a_message_of_a_type_is_held_dropped_or_duplicated_once() {
    let store: Store = "dynamo".parse().unwrap();
    let plan = read("put a 1 via n1", &Shape::with_nodes(store, 3))
        .unwrap()
        .plan;
    let trace = runner::drive_store::<Siblings, Dynamo<TaggedValue>>(store.into(), &plan, true).1;
    let kind = crate::trace::messages(&trace)
        .find_map(|message| message.kind)
        .unwrap();
    for (command, recorded, counts) in [
        ("hold", Recorded::Reorder, [1, 0, 0]),
        ("drop", Recorded::Loss, [0, 1, 0]),
        ("duplicate", Recorded::Duplicate, [0, 0, 1]),
    ] {
        let RecordedRun { history, run } = run(&format!(
            "{command} {kind} from n1 to n3; put a 1 via n1; put b 1 via n1; step 10; heal"
        ));
        let traffic = run.traffic;
        assert_eq!(
            [traffic.reordered, traffic.lost, traffic.duplicated],
            counts,
            "{command}"
        );
        assert_eq!(
            (&history.faults[0].kind, history.faults[0].messages),
            (&recorded, 1)
        );
    }
    assert_eq!(run("drop nothing; put a 1").run.faults[0].messages, 0);
}

#[test]
fn the_text_of_a_plan_is_that_of_its_scenario() {
    for (dialect, text) in [
        (
            "dvv-full",
            "put a 'x y' via n1 as c1; step 5; partition n2; delete a blind via n2 as c2; heal; resolve a z via n3 as c1 nowait",
        ),
        (
            "lin-kv",
            "write 0 1 via n1; hold append from n1 to n2; drop vote; cas 0 1 2 via n2; release; kill leader; restart leader; heal",
        ),
        (
            "pn-counter",
            "add 2 via n1; add -4 via n1; power-loss n1 n3; restart n1 n3; upgrade n1 n2; pause n2; read via n1; step 900",
        ),
        (
            "txn-list-append",
            "txn append 0 r 1 via n1; partition n1 | n2 | n3",
        ),
        (
            "dvv-full",
            "repeat 40 put k{n} v{n+7} via n1; suspend 720h; repeat 9..12 delete k{n} via n2; put k1 a via n1; put k2 b via n1",
        ),
        (
            "g-set",
            "partition n1; repeat 50 add {n} via n2 by 16; step 5; repeat 51..60 add {n} via n1 by 16",
        ),
        ("kafka", "send 0 5 via n2; commit-offsets 0 via n2"),
    ] {
        let plan = read(text, &program(dialect)).unwrap().plan;
        assert_eq!(
            text_of(&plan, &names(3)).unwrap().trim_end(),
            text.replace("; ", "\n")
        );
        let mut file = Vec::new();
        plan.write(&mut file).unwrap();
        let saved = Plan::read(std::str::from_utf8(&file).unwrap()).unwrap();
        assert_eq!(
            (saved.scenario_ns, saved.clients, saved.faults),
            (plan.scenario_ns, plan.clients, plan.faults)
        );
    }
}

#[test]
fn short_scenarios_have_only_allowed_faults_and_few_requests() {
    let mut dialects = 0;
    for dialect in Dialect::all() {
        for (nodes, faults, max_down) in [
            (1, vec![FaultName::Crash], None),
            (3, vec![FaultName::Partition, FaultName::Upgrade], None),
            (
                3,
                vec![
                    FaultName::Partition,
                    FaultName::PowerLoss,
                    FaultName::Upgrade,
                ],
                Some(1),
            ),
        ] {
            let shape = Shape {
                nodes,
                faults,
                ..program(dialect.name())
            };
            let Some(all) =
                ShortScenarios::of(&shape, max_down.and_then(std::num::NonZeroU32::new))
            else {
                continue;
            };
            dialects += 1;
            for number in 0..all.runs() {
                let plan = all.plan(number, 7).unwrap();
                plan.validated().unwrap();
                assert!(
                    plan.faults
                        .iter()
                        .all(|fault| shape.faults.contains(&fault.what.name()))
                );
                let begins: Vec<Nanos> = plan.faults.iter().map(|fault| fault.begin_ns).collect();
                assert!(max_down.is_none() || begins.windows(2).all(|two| two[0] != two[1]));
                for key in (0..u32::try_from(plan.keys.len()).unwrap())
                    .step_by(9)
                    .filter(|_| dialect.has_keys())
                {
                    let alone = plan.of_key(key);
                    assert!((1..=5).contains(&alone.operations()), "{dialect}");
                    let text = text_of(&alone, &names(nodes)).unwrap();
                    assert_eq!(
                        read(&text, &shape).unwrap().plan.operations(),
                        alone.operations()
                    );
                }
            }
        }
    }
    assert!(dialects > 40, "{dialects}");
}

#[test]
fn times_have_units_and_limits() {
    for (line, millis) in [("step 5s", 5_000), ("step 1m 30s", 90_000), ("step 20", 20)] {
        assert_eq!(parse(line), Ok(Some(Step::Wait(millis).into())));
    }
    for (line, error) in [
        ("step 11m", "suspend TIME skips more"),
        ("step 5parsecs", "is not a time"),
        ("suspend 30", "it needs a unit"),
        ("suspend 11y", "at most 3650d"),
        ("repeat 3 put k{n-1} v", "unknown placeholder"),
        ("repeat 3 put k {i}", "unknown placeholder"),
        ("repeat get k", "repeat COUNT REQUEST"),
        ("suspend n1 30d", "pause NODE"),
        ("repeat 3", "only a request"),
        ("repeat 3 heal", "only a request"),
        ("repeat 9999 repeat 9999 get k", "only a request"),
        ("repeat 9..5 get k", "the smallest first"),
        ("repeat 500001 get k", "from 1 to 500000"),
        ("repeat 6 get k via n{n}", "there is no node n6"),
        ("repeat 6 get k by 0", "number of clients"),
    ] {
        let message = parse(line).unwrap_err();
        assert!(message.contains(error), "{line}: {message}");
    }
}

#[test]
fn a_fill_may_be_long_and_repeated() {
    let values = |dialect| {
        read("fill 1 300; fill 1 2", &program(dialect))
            .unwrap()
            .plan
            .values
            .len()
    };
    // Only a value tells the writes of the first dialect apart.
    assert_eq!([values("kv"), values("lin-kv")], [302, 300]);
}

#[test]
fn backlogs_have_only_allowed_faults_and_can_be_written_down() {
    use super::backlog::{Absence, Backlog, backlog};
    let mut count = 0;
    for dialect in Dialect::all() {
        for (nodes, faults) in [
            (1, vec![FaultName::Crash]),
            (3, vec![FaultName::Partition]),
            (3, vec![FaultName::Stop]),
        ] {
            let shape = Shape {
                nodes,
                faults,
                ..program(dialect.name())
            };
            for absence in Absence::all(&shape) {
                let wanted = Backlog {
                    absence,
                    size: 256,
                    max_down: None,
                    uses_services: false,
                };
                let Some(plan) = backlog(&shape, wanted, 5) else {
                    continue;
                };
                count += 1;
                plan.validated().unwrap();
                assert!(plan.backlog_writes().unwrap() >= 256, "{dialect}");
                assert!(
                    plan.faults
                        .iter()
                        .all(|fault| shape.faults.contains(&fault.what.name()))
                );
                let text = text_of(&plan, &names(nodes)).unwrap();
                let again = read(&text, &shape).unwrap().plan;
                assert_eq!(again.operations(), plan.operations(), "{dialect}: {text}");
            }
        }
    }
    assert!(count > 100, "{count}");
}

#[test]
fn the_manual_has_every_step() {
    let page = include_str!("../../../../docs/guide/scenarios.md");
    let steps = COMMANDS.iter().map(Usage::name);
    for name in steps.take_while(|name| *name != "ring") {
        let forms = [format!("`{name} "), format!("`{name}`")];
        assert!(forms.iter().any(|form| page.contains(form)), "{name}");
    }
}
