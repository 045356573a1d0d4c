//! Tests sets, counters and ids in files of other tools.

use sibcheck_checkers::{
    Claim, Invariant, Outcome, Promise,
    collections::{Model, check},
    format::{AnyHistory, read_recorded, write_collections},
    history::OpId,
};
use sibcheck_importers::import::{ImportError, Options, import};

/// What a file is found to be, by the claim: the object, the outcome, and what is violated.
fn found(text: &str, claim: Claim) -> (Model, Outcome, Vec<Invariant>) {
    let import = import(text.as_bytes(), "sample", &Options::default()).unwrap();
    assert_eq!(import.error, None, "{text}");
    let AnyHistory::Collections(history) = import.history else {
        panic!("a history of another object: {text}");
    };
    let promise = Promise {
        claim,
        replica_monotonic: false,
    };
    let verdict = check(&history, promise).unwrap();
    let violated = verdict.violations.iter();
    let violated = violated.map(|violation| violation.invariant).collect();
    (history.tables.model, verdict.outcome, violated)
}

/// Events in EDN, from words such as `0 ok read [1 2]`.
fn edn(events: &[&str]) -> String {
    let lines = events.iter().map(|event| {
        let parts: Vec<&str> = event.splitn(4, ' ').collect();
        let [process, kind, function, value] = parts[..] else {
            panic!("{event}");
        };
        format!("{{:process {process}, :type :{kind}, :f :{function}, :value {value}}}\n")
    });
    lines.collect()
}

/// The same in JSON, for values that both write alike.
fn json(events: &[&str]) -> String {
    let edn = edn(events)
        .replace(":process", "\"process\":")
        .replace(":value", "\"value\":");
    let typed = edn
        .replace(":type :", "\"type\":\"")
        .replace(", :f :", "\",\"f\":\"");
    typed
        .replace(", \"value\"", "\",\"value\"")
        .replace(" nil}", " null}")
}

#[test]
fn objects_are_detected_and_checked() {
    let add = [
        "0 invoke add 1",
        "0 ok add 1",
        "1 invoke add 2",
        "1 ok add 2",
    ];
    let read = |answer| [&add[..], &["0 invoke read nil", answer]].concat();
    let id = |second| {
        vec![
            "0 invoke generate nil",
            "0 ok generate 7",
            "0 invoke generate nil",
            second,
        ]
    };
    let valid = Outcome::Valid;
    let violated = Outcome::Violated;
    for (events, model, outcome, broken) in [
        (read("0 ok read [2,1]"), Model::GSet, valid, None),
        (
            read("0 ok read [2]"),
            Model::GSet,
            violated,
            Some(Invariant::NoLostUpdate),
        ),
        (
            read("0 ok read [1,2,3]"),
            Model::GSet,
            violated,
            Some(Invariant::NoThinAir),
        ),
        (read("0 ok read 3"), Model::GCounter, valid, None),
        (
            read("0 ok read 2"),
            Model::GCounter,
            violated,
            Some(Invariant::ExactSum),
        ),
        (id("0 ok generate 8"), Model::UniqueIds, valid, None),
        (
            id("0 ok generate 7"),
            Model::UniqueIds,
            violated,
            Some(Invariant::UniqueIds),
        ),
    ] {
        let right = (model, outcome, Vec::from_iter(broken));
        for text in [edn(&events), json(&events)] {
            assert_eq!(found(&text, Claim::Eventual), right, "{text}");
        }
    }
    let broadcast = edn(&read("0 ok read [1]")).replace(":add", ":broadcast");
    assert_eq!(found(&broadcast, Claim::Eventual).0, Model::Broadcast);
    let minus = edn(&read("0 ok read 1")).replace("add 2", "add -2");
    assert_eq!(
        found(&minus.replace(":value 2", ":value -2"), Claim::Eventual).0,
        Model::PnCounter
    );
}

#[test]
fn only_settled_reads_are_final() {
    // The read began before the second add had ended, so it need not be in the sum.
    let events = edn(&[
        "0 invoke add 1",
        "0 ok add 1",
        "1 invoke add 2",
        "0 invoke read nil",
        "0 ok read 1",
        "1 ok add 2",
    ]);
    assert_eq!(found(&events, Claim::Eventual).1, Outcome::Unknown);
    assert_eq!(found(&events, Claim::Quorum).2, []);
    // Jepsen's checker of counters demands what a quorum promises of every read.
    let late = events.replace("read, :value 1}", "read, :value 0}");
    assert_eq!(found(&late, Claim::Quorum).2, [Invariant::RegularReads]);
    // A mark of the recorder counts.
    let marked = events.replace("read, :value 1}", "read, :value 1, :final? true}");
    assert_eq!(found(&marked, Claim::Eventual).2, [Invariant::ExactSum]);
}

#[test]
fn sets_with_keys_are_checked_one_by_one() {
    let lost = (
        Model::GSet,
        Outcome::Violated,
        vec![Invariant::NoLostUpdate],
    );
    let one = [
        "0 invoke add [5,1]",
        "0 ok add [5,1]",
        "0 invoke read [5,nil]",
        "0 ok read [5,[]]",
    ];
    assert_eq!(found(&edn(&one), Claim::Eventual), lost);
    let several = |of_six: &str| {
        edn(&[
            "0 invoke add [6,1]",
            "1 invoke add [5,1]",
            "0 ok add [6,1]",
            "1 ok add [5,1]",
            "1 invoke read [5,nil]",
            "0 invoke read [6,nil]",
            "1 ok read [5,[1]]",
            of_six,
        ])
    };
    let kept = (Model::GSet, Outcome::Valid, vec![]);
    assert_eq!(found(&several("0 ok read [6,[1]]"), Claim::Eventual), kept);
    let unread = (Model::GSet, Outcome::Unknown, vec![]);
    assert_eq!(
        found(&several("0 info read [6,nil]"), Claim::Eventual),
        unread
    );
    let text = several("0 ok read [6,[]]");
    assert_eq!(found(&text, Claim::Eventual), lost);

    let import = import(text.as_bytes(), "several", &Options::default()).unwrap();
    let AnyHistory::Collections(mut history) = import.history else {
        panic!("a history of another object");
    };
    let verdict = check(&history, Claim::Eventual.into()).unwrap();
    let [violation] = &verdict.violations[..] else {
        panic!("{:?}", verdict.violations);
    };
    assert_eq!(history.key_name(violation.key).as_str(), "6");
    assert_eq!(violation.evidence, [OpId(0), OpId(3)]);
    assert_eq!(
        violation.sentence(&history),
        "Lost write: the add of 1 was acknowledged, but the final read lacks it."
    );
    let mut written = Vec::new();
    history.nodes.push("n1".into());
    write_collections(&history, &mut written).unwrap();
    let Ok(AnyHistory::Collections(read)) = read_recorded(&written[..]) else {
        panic!("{}", String::from_utf8(written).unwrap());
    };
    assert_eq!(
        (read.keys, read.operations),
        (history.keys, history.operations)
    );
}

#[test]
fn queues_with_keys_are_checked_one_by_one() {
    let queues = [
        "0 invoke enqueue [5,1]",
        "0 ok enqueue [5,1]",
        "0 invoke enqueue [6,2]",
        "0 ok enqueue [6,2]",
        "1 invoke drain [6,nil]",
        "1 ok drain [6,[2]]",
    ];
    let rest = |answer| [&queues[..], &["1 invoke drain [5,nil]", answer]].concat();
    let valid = (Model::Queue, Outcome::Valid, vec![]);
    let found_by = |answer| found(&edn(&rest(answer)), Claim::Eventual);
    assert_eq!(found_by("1 ok drain [5,[1]]"), valid);
    let lost = vec![Invariant::NoLostUpdate];
    assert_eq!(
        found_by("1 ok drain [5,[]]"),
        (Model::Queue, Outcome::Violated, lost)
    );
    // Which queue this was cannot be told.
    let keyless = [&queues[..], &["1 invoke dequeue nil", "1 ok dequeue nil"]].concat();
    let error = import(edn(&keyless).as_bytes(), "keyless", &Options::default()).unwrap_err();
    assert!(error.to_string().contains("pairs of a key"), "{error}");
}

#[test]
fn a_number_and_a_text_are_two_keys() {
    let sets = [
        "0 invoke add [5,1]",
        "0 ok add [5,1]",
        "0 invoke read [5,nil]",
        "0 ok read [5,[1]]",
        "0 invoke add [\"5\",2]",
        "0 ok add [\"5\",2]",
        "0 invoke read [\"5\",nil]",
        "0 ok read [\"5\",[2]]",
    ];
    let valid = (Model::GSet, Outcome::Valid, vec![]);
    assert_eq!(found(&edn(&sets), Claim::Eventual), valid);
}

#[test]
fn other_objects_are_still_refused() {
    for (events, name) in [
        (["0 invoke add 1", "0 invoke dequeue nil"], "dequeue"),
        (["0 invoke enqueue 1", "0 invoke add 1"], "add"),
        (["0 invoke acquire nil", "0 invoke add 1"], "acquire"),
        (["0 invoke txn [[\"append\" 1 2]]", "0 invoke add 1"], "add"),
    ] {
        let error = import(edn(&events).as_bytes(), "other", &Options::default()).unwrap_err();
        assert!(
            matches!(&error, ImportError::OtherObject { function, .. } if function.trim_start_matches(':') == name),
            "{error}"
        );
    }
}

#[test]
fn queues_are_checked_once_they_are_drained() {
    let put = [
        "0 invoke enqueue 1",
        "0 ok enqueue 1",
        "1 invoke enqueue 2",
        "1 ok enqueue 2",
        "1 invoke dequeue nil",
        "1 ok dequeue 1",
    ];
    let ends = |ends: &[&'static str]| [&put[..], ends].concat();
    let valid = Outcome::Valid;
    let violated = Outcome::Violated;
    for (events, outcome, broken) in [
        (ends(&["0 invoke drain nil", "0 ok drain [2]"]), valid, None),
        (
            ends(&["0 invoke drain nil", "0 ok drain []"]),
            violated,
            Some(Invariant::NoLostUpdate),
        ),
        (
            ends(&["0 invoke drain nil", "0 ok drain [2,3]"]),
            violated,
            Some(Invariant::NoThinAir),
        ),
        // Nobody knows what it took.
        (
            ends(&["0 invoke drain nil", "0 info drain nil"]),
            Outcome::Unknown,
            None,
        ),
        (
            ends(&["0 invoke dequeue nil", "0 ok dequeue nil"]),
            violated,
            Some(Invariant::NoLostUpdate),
        ),
        // Some requests take several elements.
        (
            ends(&[
                "0 invoke dequeue nil",
                "0 ok dequeue [2]",
                "0 invoke dequeue nil",
                "0 ok dequeue []",
            ]),
            valid,
            None,
        ),
    ] {
        let right = (Model::Queue, outcome, Vec::from_iter(broken));
        for text in [edn(&events), json(&events)] {
            assert_eq!(found(&text, Claim::Eventual), right, "{text}");
        }
    }
    let again = ends(&[
        "0 invoke dequeue nil",
        "0 ok dequeue 1",
        "0 invoke drain nil",
        "0 ok drain [2]",
    ]);
    assert_eq!(found(&edn(&again), Claim::Eventual).1, valid);
    assert_eq!(
        found(&edn(&again), Claim::Quorum).2,
        [Invariant::NoRepeatedElement]
    );
    let empty = edn(&ends(&["0 invoke dequeue nil"]));
    let empty = empty + "{:process 0, :type :fail, :f :dequeue, :error :empty}";
    assert_eq!(found(&empty, Claim::Eventual).2, [Invariant::NoLostUpdate]);
}

#[test]
fn a_consumer_that_has_read_everything_need_not_have_rewound() {
    let outcome = |polled: &str| {
        let history = edn(&[
            "1 invoke assign [3]",
            "1 ok assign [3]",
            "0 invoke send [[:send 3 7]]",
            "0 ok send [[:send 3 [0 7]]]",
            "0 invoke send [[:send 3 8]]",
            "1 invoke poll [[:poll]]",
            &format!("1 ok poll [[:poll {{3 {polled}}}]]"),
            "0 ok send [[:send 3 [1 8]]]",
        ]);
        found(&history, Claim::Eventual).1
    };
    assert_eq!(outcome("[[0 7] [1 8]]"), Outcome::Valid);
    assert_eq!(outcome("[[0 7]]"), Outcome::Unknown);
    assert_eq!(outcome("[[1 8]]"), Outcome::Unknown);
}

#[test]
fn logs_are_followed_through_the_polls_of_each_client() {
    let sent = [
        "0 invoke send [[:send 3 7]]",
        "0 ok send [[:send 3 [0 7]]]",
        "0 invoke txn [[:send 3 8] [:poll]]",
        "0 ok txn [[:send 3 [1 8]] [:poll {}]]",
        "1 invoke assign [3]",
        "1 ok assign [3], :seek-to-beginning? true",
    ];
    let polls = |answers: &[&str]| {
        let polled = answers.iter().flat_map(|answer| {
            let answered = format!("1 ok poll [[:poll {answer}]]");
            ["1 invoke poll [[:poll]]".to_owned(), answered]
        });
        let sent = sent.into_iter().map(str::to_owned);
        let all: Vec<String> = sent.chain(polled).collect();
        edn(&all.iter().map(String::as_str).collect::<Vec<_>>())
    };
    let (valid, violated) = (Outcome::Valid, Outcome::Violated);
    for (answers, outcome, broken) in [
        (&["{3 [[0 7] [1 8]]}"][..], valid, &[][..]),
        (&["{3 [[0 7]]}", "{}", "{3 [[1 8]]}"], valid, &[]),
        // Nobody has to show what was sent last at once.
        (&["{3 [[0 7]]}"], Outcome::Unknown, &[]),
        (
            &["{3 [[1 8]]}"],
            violated,
            &[Invariant::NoLostUpdate, Invariant::CompletePolls],
        ),
        (&["{3 [[0 7] [1 9]]}"], violated, &[Invariant::NoThinAir]),
        (
            &["{3 [[0 7] [1 8]]}", "{3 [[1 8]]}"],
            violated,
            &[Invariant::CompletePolls],
        ),
    ] {
        let text = polls(answers);
        let right = (Model::Kafka, outcome, broken.to_vec());
        assert_eq!(found(&text, Claim::Eventual), right, "{text}");
    }
    // The store may take logs away and give them back.
    let subscribed = polls(&["{3 [[0 7] [1 8]]}", "{3 [[1 8]]}"]).replace("assign", "subscribe");
    assert_eq!(found(&subscribed, Claim::Eventual).1, valid);
    let json = r#"{"process":0,"type":"invoke","f":"send","value":[["send","3",7]]}
{"process":0,"type":"ok","f":"send","value":[["send","3",[5,7]]]}
{"process":0,"type":"invoke","f":"poll","value":[["poll"]]}
{"process":0,"type":"ok","f":"poll","value":[["poll",{"3":[[5,8]]}]]}"#;
    let (model, _, broken) = found(json, Claim::Eventual);
    assert_eq!((model, broken), (Model::Kafka, vec![Invariant::NoThinAir]));
}

#[test]
fn the_object_can_be_named() {
    let events = edn(&[
        "0 invoke add 1",
        "0 ok add 1",
        "0 invoke read nil",
        "0 ok read nil",
    ]);
    let known = |object: &str| Options {
        object: Some(object.parse().unwrap()),
        ..Options::default()
    };
    let model = |object: &str| {
        let import = import(events.as_bytes(), "named", &known(object));
        match import.map(|import| import.history) {
            Ok(AnyHistory::Collections(history)) => Ok(history.tables.model),
            Ok(_) => panic!("a history of another object"),
            Err(error) => Err(error.to_string()),
        }
    };
    assert_eq!(model("g-set"), Ok(Model::GSet));
    assert_eq!(model("pn-counter"), Ok(Model::PnCounter));
    for other in ["register", "queue"] {
        assert!(model(other).unwrap_err().contains("add"), "{other}");
    }
}

/// The same events as lines of `history.txt`.
fn txt(events: &[&str]) -> String {
    let lines = events
        .iter()
        .map(|event| event.replacen(' ', "\t:", 2) + "\n");
    lines.collect()
}

#[test]
fn every_object_is_read_from_edn_and_from_lines() {
    use {
        Invariant as I, Model as M,
        Outcome::{Unknown, Valid, Violated},
    };
    let sends = "0 invoke send [[:send 4 7]]|0 ok send [[:send 4 [0 7]]]|0 invoke send [[:send 4 8]]|0 ok send [[:send 4 [1 8]]]|1 invoke assign [4]|1 ok assign [4]";
    let poll = |answer: &str| format!("|1 invoke poll [[:poll]]|1 ok poll [[:poll {{{answer}}}]]");
    let first = poll("4 [[0 7]]");
    let cases: [(String, _, _, &[Invariant]); 16] = [
        ("0 invoke echo 1|0 ok echo {:type 5, :echo 1}".into(), M::Echo, Valid, &[]),
        ("0 invoke echo 1|0 ok echo {:echo 2}".into(), M::Echo, Violated, &[I::NoThinAir]),
        (":nemesis info start 1.2.3|0 invoke broadcast 1|0 ok broadcast 1|0 invoke read nil|0 ok read []".into(), M::Broadcast, Violated, &[I::NoLostUpdate]),
        ("0 invoke add 1|0 ok add 1|0 invoke read nil|0 ok read nil".into(), M::GSet, Violated, &[I::NoLostUpdate]),
        ("0 invoke increment nil|0 ok increment nil|0 invoke add \"2\"|0 ok add \"2\"|0 invoke final-read nil|0 ok final-read \"3\"".into(), M::GCounter, Valid, &[]),
        ("0 invoke add 1|0 ok add 1|0 invoke read nil|0 ok read 9|0 invoke read nil|0 ok read 1".into(), M::GCounter, Violated, &[I::NoThinAir]),
        // The last read timed out, and the one before does not take its place.
        ("0 invoke add 1|0 ok add 1|0 invoke read nil|0 ok read 0|0 invoke read nil|0 info read nil".into(), M::GCounter, Unknown, &[]),
        // Both reads belong to the last round.
        ("0 invoke add 1|0 ok add 1|0 invoke read nil|1 invoke read nil|0 ok read 0|1 ok read 1".into(), M::GCounter, Violated, &[I::ExactSum]),
        ("0 invoke enqueue 1|0 ok enqueue 1|0 invoke drain nil|0 invoke dequeue nil|0 ok dequeue 1|0 ok drain :exhausted".into(), M::Queue, Valid, &[]),
        (format!("{sends}{first}{}", poll("4 [[1 8]]")), M::Kafka, Valid, &[]),
        (format!("{sends}{first}{}", poll("")), M::Kafka, Unknown, &[]),
        (format!("{sends}{first}{}{}", poll(""), poll("4 []")), M::Kafka, Violated, &[I::NoLostUpdate]),
        (format!("{sends}{first}|1 invoke send [[:send 4 9]]|1 fail send [[:send 4 9]]{first}"), M::Kafka, Violated, &[I::CompletePolls]),
        (format!("{sends}{first}|1 invoke poll [[:poll]]|1 fail poll [[:poll]]{}", poll("4 [[0 7] [1 8]]")), M::Kafka, Valid, &[]),
        (format!("{sends}|1 invoke poll [[:poll]]|1 fail poll [[:poll]]{first}{}", poll("4 [[0 7] [1 8]]")).replace("assign", "subscribe"), M::Kafka, Valid, &[]),
        (sends.replace("[0 7]", "[2 7]"), M::Kafka, Violated, &[I::MonotonicWrites]),
    ];
    for (events, model, outcome, broken) in cases {
        let events: Vec<&str> = events.split('|').collect();
        for text in [edn(&events), txt(&events)] {
            assert_eq!(
                found(&text, Claim::Eventual),
                (model, outcome, broken.to_vec()),
                "{text}"
            );
        }
    }
}

#[test]
fn fields_are_used_or_named() {
    let keyed = r#"{"type":"invoke","client":"a","f":"add","key":"left","value":5}
{"type":"ok","client":"a"}
{"type":"invoke","client":"a","f":"read","key":"right"}
{"type":"ok","client":"a","value":[],"shard":2,"clock":7}
{"type":"invoke","client":"a","f":"read","key":"left"}
{"type":"ok","client":"a","value":[5]}
"#;
    assert_eq!(found(keyed, Claim::Quorum).1, Outcome::Valid);
    let table = "client,op,key,value,start,end\na,add,x,5,1,2\na,read,y,[],3,4\nb,read,x,[],3,4\n";
    assert_eq!(found(table, Claim::Eventual).2, [Invariant::NoLostUpdate]);
    let read = |text: &str| import(text.as_bytes(), "", &Options::default()).unwrap();
    assert_eq!(
        read(keyed).remarks.last().unwrap().text,
        "these fields were not used: clock, shard"
    );
    let error = read(&keyed.replace(r#""value":[5]"#, r#""list":[5]"#))
        .error
        .unwrap();
    assert!(
        error.line == 6 && error.problem.contains("no field"),
        "{error}"
    );
}

#[test]
fn events_may_span_the_pieces_of_a_long_file() {
    let adds = (0..30_000).flat_map(|n| [format!("0 invoke add {n}"), format!("0 ok add {n}")]);
    let events: Vec<String> = adds.chain(["0 stop add 1".to_owned()]).collect();
    let events: Vec<&str> = events.iter().map(String::as_str).collect();
    let array = format!(
        "[{}]",
        json(&events)
            .trim()
            .replace('\n', ",\n")
            .replace(", ", ",\n")
    );
    for (text, lines_each) in [
        (edn(&events).replace(", ", "\n"), 4),
        (array, 2),
        (txt(&events), 0),
    ] {
        let import = import(text.as_bytes(), "long", &Options::default()).unwrap();
        let AnyHistory::Collections(history) = import.history else {
            panic!("a history of another object");
        };
        assert_eq!(history.operations.len(), 30_000);
        let line = import.error.map_or(1, |error| error.line);
        assert_eq!(line, 60_000 * lines_each + 1);
    }
}
