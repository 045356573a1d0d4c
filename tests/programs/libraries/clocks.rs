//! Each law of clocks fires on a changed line of a correct adapter, and its printed test fails too.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, process::Command};

use crate::support::{CommandOutput, empty_folder, have, path, run_line, with_few_replicas};

const CLOCK: &str = r#"
model = "clock"
new = dict
def increment(clock, actor): clock[actor] = clock.get(actor, 0) + 1
def merge(a, b): a.update({actor: counter for actor, counter in b.items() if counter > a.get(actor, 0)})
def descends(a, b): return all(a.get(actor, 0) >= counter for actor, counter in b.items())
def equal(a, b): return a == b
def hash_of(clock): return hash(frozenset(clock.items()))
"#;

const HYBRID: &str = include_str!("../../../examples/libraries/hybrid_clock.py");
const STORE: &str = include_str!("../../fixtures/adapters/store.py");

/// Checks an adapter with further lines, for each row of lines, exit code and words of the report.
fn check_each(name: &str, adapter: &str, rows: &[(&str, i32, &str)]) {
    if !have("python3") {
        return;
    }
    for (lines, code, words) in rows {
        let folder = empty_folder(&format!("clocks-{name}"));
        fs::write(folder.join("a.py"), format!("{adapter}{lines}\n")).unwrap();
        run_line(&folder, "check --library a.py --seed 1 --runs 100").expect(*code, &[words]);
        if *code == 1 {
            let mut test = Command::new("python3");
            test.arg("sibcheck-results/a-seed-1/repro.py")
                .env("PATH", path());
            CommandOutput::capture(test.current_dir(&folder)).expect(1, &["AssertionError"]);
        }
    }
}

#[test]
fn clocks_keep_their_laws_and_their_objects() {
    let changes_second = "own = merge\ndef merge(a, b): own(a, b); own(b, a)";
    check_each(
        "clock",
        &with_few_replicas(CLOCK),
        &[
            ("", 0, "VALID"),
            ("names = 'any'", 0, "VALID"),
            (
                "def unwrapped(call): return lambda *all: call(*[own() if callable(own) else own for own in all])\n\
                 increment, merge, descends, equal, hash_of = map(unwrapped, [increment, merge, descends, equal, hash_of])\n\
                 def new(): return (lambda counters: lambda: counters)({})",
                2,
                "a clock changes with its copy",
            ),
            (
                "def equal(a, b): return a.keys() == b.keys()",
                1,
                "Clock equality",
            ),
            ("def hash_of(clock): return str(clock)", 1, "Clock hash"),
            (
                "edition = 1\ndef hash_of(clock): return str(clock)",
                1,
                "Clock hash",
            ),
            (changes_second, 1, "merge has changed the clock of step"),
            (
                "own = merge\ndef merge(a, b): own(a, b); increment(a, 'n1')",
                1,
                "process-clock",
            ),
            (
                "def fromCounters(counters): return counters",
                0,
                "fromCounters (is it from_counters?)",
            ),
            (
                "def form_counters(counters): pass",
                0,
                "did you mean from_counters?",
            ),
            (
                "def compare(a, b): return 'before'",
                1,
                "descends instead of compare",
            ),
            (
                "def descends(a, b): return a is b",
                1,
                "equal to its own copy",
            ),
        ],
    );
}

#[test]
#[ignore = "long; quick: libraries::clocks_get_many_actors_and_long_runs"]
fn limits_on_actors_are_found() {
    let prunes = "own = merge\ndef merge(a, b): own(a, b); return dict(list(a.items())[:10])";
    check_each(
        "actors",
        CLOCK,
        &[
            (prunes, 1, "Clock"),
            (&format!("{prunes}\nmax_entries = 10"), 1, "Pruned order"),
            ("max_entries = 10", 0, "beyond max_entries"),
            (
                "max_entries = 10\nown = merge\ndef merge(a, b): own(a, b); return a if len(a) <= 10 else {}",
                1,
                "Clock order",
            ),
            (
                "own = increment\ndef increment(c, actor): [0, 0, 0][int(actor[1:]) - 1]; own(c, actor)",
                4,
                "max_replicas = 3",
            ),
        ],
    );
}

#[test]
#[ignore = "long; quick: clocks::a_hybrid_clock_follows_causes_and_wall_clocks"]
fn options_that_permit_a_finding_are_named() {
    let splits = "own = increment\ndef increment(clock, actor): own(clock, actor.split(':')[0])";
    check_each(
        "options",
        CLOCK,
        &[
            (
                "own = merge\ndef merge(a, b): return own(a, b) if a else b",
                1,
                "aliasing = False",
            ),
            (splits, 0, "VALID"),
            (
                &format!("{splits}\nnames = 'any'"),
                1,
                "names = \"numbered\"",
            ),
        ],
    );
}

#[test]
fn a_hybrid_clock_follows_causes_and_wall_clocks() {
    let wraps = "own = receive\ndef receive(clock, stamp):\n  time, counter = own(clock, stamp)\n  \
                 clock['stamp'] = (time, counter % 256)\n  return clock['stamp']";
    let advance = "def advance(clock, events): clock['stamp'] = (clock['stamp'][0], clock['stamp'][1] + events)";
    let wraps_late = format!("{}\n{advance}", wraps.replace("256", "65536"));
    let rounds = "def set_time(clock, ms): clock['wall'] = ms // 10 * 10";
    let refuses = "own = receive\ndef receive(clock, stamp):\n  assert stamp[0] - clock['wall'] <= 500\n  return own(clock, stamp)";
    check_each(
        "hybrid",
        &with_few_replicas(HYBRID),
        &[
            ("", 0, "VALID"),
            ("def compare(a, b): return (a > b) - (a < b)", 0, "VALID"),
            (
                "detects_concurrency = True",
                1,
                "detects_concurrency = False",
            ),
            (
                "own = receive\ndef receive(clock, stamp): return own(clock, (stamp[0], 0))",
                1,
                "Causal order",
            ),
            ("def set_time(clock, ms): pass", 1, "Physical time"),
            (wraps, 1, "1. n1: tick 255 times → stamp1 = (0, 255)"),
            (
                "own = receive\ndef tick(c): return own(c, c['stamp'])\ndef receive(c, stamp): own(c, stamp)",
                2,
                "receive_ticks",
            ),
            (refuses, 4, "AssertionError"),
            (advance, 0, "VALID"),
            (
                "def advance(clock, events): clock['stamp'] = divmod(clock['stamp'][0] * 1000 + clock['stamp'][1] + events, 1000)",
                0,
                "VALID",
            ),
            (
                "save = dict\ndef load(node, clock): tick(clock); return clock",
                0,
                "VALID",
            ),
            (&wraps_late, 1, "declare max_counter"),
            (&format!("{wraps_late}\nmax_counter = 65535"), 0, "VALID"),
            (
                &format!(
                    "{}\nmax_counter = 65535",
                    wraps_late.replace("65536", "65535")
                ),
                1,
                "advance(",
            ),
            (
                &format!(
                    "{}\nmax_counter = 200000",
                    wraps_late.replace("counter % 65536", "counter * (counter != 100000)")
                ),
                1,
                "advance(",
            ),
            (
                "del physical\ndef compare(a, b): return (a[0] % 2**32 - b[0] % 2**32 or a[1] - b[1]) if min(a[0], b[0]) > 2**32 else (a > b) - (a < b)",
                1,
                "Causal order",
            ),
            (rounds, 1, "Physical time"),
            (&format!("{rounds}\nresolution_ms = 10"), 0, "VALID"),
            (&format!("{refuses}\nmax_drift_ms = 500"), 0, "VALID"),
        ],
    );
}

#[test]
fn a_store_keeps_unusual_values_and_reconciles_only_what_it_was_given() {
    let distinct = "own = write\ndef write(store, key, value, context):\n  \
                    if value not in store.values.values(): own(store, key, value, context)";
    let hides_zero =
        "def read(store, key): return [value for value in store.values.values() if value != 0]";
    check_each(
        "store",
        STORE,
        &[
            ("values = 'json'", 0, "VALID"),
            (distinct, 1, "values = \"distinct\""),
            (&format!("{distinct}\nvalues = 'distinct'"), 0, "VALID"),
            (hides_zero, 0, "VALID"),
            (&format!("{hides_zero}\nvalues = 'json'"), 1, "is missing"),
            (
                "own = reconcile\ndef write(s, k, v, c): own(s, k, v, [c or set()])\n\
                 def reconcile(s, k, v, contexts): own(s, k, v, [*contexts, set(s.seen)])",
                1,
                "reconcile(",
            ),
            (
                "own = reconcile\ndef reconcile(s, k, v, contexts): own(s, k, v, contexts[:3])",
                1,
                "reconcile(",
            ),
            (
                "def read(store, key): return list({value.lower(): value for value in store.values.values()}.values())",
                1,
                "Same",
            ),
            (
                "own = write\ndef write(s, k, v, c): own(s, k, v[:255], c)",
                1,
                "long long",
            ),
            (
                "def write(store, key, value, context): reconcile(store, key, value, [])",
                1,
                "has superseded it",
            ),
        ],
    );
}

const PACKED: &str = r#"
model, detects_concurrency, receive_ticks = "process-clock", False, False
def new(node): return {"wall": 0, "last": 0}
def set_time(c, ms): c["wall"] = ms << 20
def tick(c): c["last"] = max(c["last"] + 1, c["wall"]); return c["last"]
def receive(c, stamp): c["last"] = max(c["last"], stamp)
def compare(a, b): return (a > b) - (a < b)
def physical(stamp): return stamp >> 20
"#;

#[test]
fn a_production_clock_passes_or_the_report_names_its_option() {
    let low = "def physical(stamp): return (stamp - 1) >> 20";
    let limited = "own = receive\ndef receive(c, stamp): assert stamp - c['wall'] <= 250 << 20; own(c, stamp)";
    let strict =
        "def compare(a, b): return 'before' if a < b else 'after' if a > b else 'concurrent'";
    check_each(
        "packed",
        &with_few_replicas(PACKED),
        &[
            (
                "def receive(c, stamp): c['last'] = max(c['last'], stamp, c['wall'])",
                0,
                "VALID",
            ),
            (
                "def receive(c, stamp): c['last'] = max(c['last'], c['wall'])",
                1,
                "VIOLATED",
            ),
            (low, 1, "time_error_ms = 1"),
            (&format!("{low}\ntime_error_ms = 1"), 0, "VALID"),
            (
                "def physical(stamp): return (stamp >> 20) - 2\ntime_error_ms = 1",
                1,
                "VIOLATED",
            ),
            (limited, 4, "declare max_drift_ms"),
            (&format!("{limited}\nmax_drift_ms = 250"), 0, "VALID"),
            (strict, 1, "detects_equality = False"),
        ],
    );
    let leaping = format!(
        "{CLOCK}def from_counters(all): return {{a: n for a, n in all.items() if n}}\ndef increment(c, a): c[a] = c.get(a, 1000) + 1\n"
    );
    check_each(
        "leaping",
        &with_few_replicas(&leaping),
        &[
            ("", 1, "counters_leap = True"),
            ("counters_leap = True", 0, "VALID"),
            ("counters_leap = True\nmerge = dict.update", 1, "VIOLATED"),
        ],
    );
}
