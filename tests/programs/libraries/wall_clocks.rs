//! Scripts make the wall clocks of libraries tie, go back, and move by less than a millisecond.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use crate::{
    libraries::adapters::{adapter_project, follow},
    support::{have, run_line},
};

/// Maps whose last writer wins. With `TIE` as false, each replica keeps what it had first.
const PYTHON: &str = r#"
model, time_resolution_ms = "map", 0.001
def new(node): return {"now": 0, "all": {}}
def set_time(r, ms): r["now"] = ms
def put(r, key, value): merge(r, {key: (r["now"], value)})
def read(r): return {key: value for key, (_, value) in r["all"].items()}
def state(r): return r["all"]
def merge(r, other):
    for key, (time, value) in other.items():
        old = r["all"].get(key, (0, ""))
        if time > old[0] or time == old[0] and TIE: r["all"][key] = (time, value)
"#;

const JAVASCRIPT: &str = r#"
const merge = (r, other) => Object.entries(other).forEach(([key, [time, value]]) => {
  const old = r.all[key] ?? [0, ""];
  if (time > old[0] || time === old[0] && TIE) r.all[key] = [time, value];
});
export default { model: "map", time_resolution_ms: 0.001, new: () => ({ now: 0, all: {} }), merge,
  set_time(r, ms) { r.now = ms; }, put: (r, key, value) => merge(r, { [key]: [r.now, value] }), state: (r) => r.all,
  read: (r) => Object.fromEntries(Object.entries(r.all).map(([key, [, value]]) => [key, value])) };
"#;

const GO: &str = r#"package main
type entry struct { time float64; value string }
type replica struct { now float64; all map[string]entry }
func merge(r *replica, other map[string]entry) {
  for key, e := range other { if old := r.all[key]; e.time > old.time || e.time == old.time && TIE { r.all[key] = e } } }
var Adapter = map[string]any{"model": "map", "time_resolution_ms": 0.001, "merge": merge,
  "new": func() *replica { return &replica{0, map[string]entry{}} }, "set_time": func(r *replica, ms float64) { r.now = ms },
  "put": func(r *replica, key, value string) { merge(r, map[string]entry{key: {r.now, value}}) },
  "state": func(r *replica) map[string]entry { return r.all },
  "read": func(r *replica) any { all := map[string]string{}; for key, e := range r.all { all[key] = e.value }; return all }}"#;

const JAVA: &str = r#"import java.util.*;
public class Lww {
  public static Object model = "map", timeResolutionMs = 0.001;
  double now; TreeMap<String, Double> times = new TreeMap<>(); TreeMap<String, String> values = new TreeMap<>();
  void offer(String key, double time, String value) {
    double old = times.getOrDefault(key, 0.0);
    if (time > old || time == old && TIE) { times.put(key, time); values.put(key, value); } }
  public static Lww create() { return new Lww(); }
  public static void setTime(Lww r, double ms) { r.now = ms; }
  public static void put(Lww r, String key, String value) { r.offer(key, r.now, value); }
  public static Object read(Lww r) { return r.values; }
  public static Lww state(Lww r) { return r; }
  public static void merge(Lww r, Lww other) { other.times.forEach((key, time) -> r.offer(key, time, other.values.get(key))); } }"#;

/// The tool, the file, its source, and a right and a wrong rule for ties.
const MAPS: [(&str, &str, &str, [&str; 2]); 4] = [
    ("python3", "lww.py", PYTHON, ["value > old[1]", "False"]),
    ("node", "lww.mjs", JAVASCRIPT, ["value > old[1]", "false"]),
    ("go", "lww.go", GO, ["e.value > old.value", "false"]),
    (
        "javac",
        "Lww.java",
        JAVA,
        ["value.compareTo(values.get(key)) > 0", "false"],
    ),
];

fn check_ties(name: &str, languages: usize, seeds: u64) {
    for (tool, file, source, [right, wrong]) in &MAPS[..languages] {
        if !have(tool) {
            continue;
        }
        for seed in 0..seeds {
            let check = format!(
                "check --library {file} --seed {} --runs 100",
                1 + seed * 100_000
            );
            let folder = adapter_project(name, file, &source.replace("TIE", right));
            run_line(&folder, &check).expect(0, &["earlier time (unless local_effect = true)"]);
            let folder = adapter_project(name, file, &source.replace("TIE", wrong));
            let output =
                run_line(&folder, &check).expect(1, &["Convergence", "show the same time"]);
            follow(&folder, &output, "replay ").expect(1, &[]);
        }
    }
}

#[test]
fn a_tie_that_replicas_break_differently_is_found() {
    check_ties("ties", 2, 1);
}

#[test]
#[ignore = "long; quick: a_tie_that_replicas_break_differently_is_found"]
fn so_it_is_in_each_language_and_for_each_seed() {
    check_ties("all-ties", MAPS.len(), 10);
}

fn check_python(name: &str, source: &str, code: i32, words: &str) {
    if have("python3") {
        let folder = adapter_project(name, "a.py", source);
        run_line(&folder, "check --library a.py --seed 1 --runs 100").expect(code, &[words]);
    }
}

#[test]
fn time_goes_back() {
    let map = PYTHON.replace("TIE", "value > old[1]");
    let stamp = |time| {
        format!("{map}local_effect = True\ndef put(r, key, value): r['all'][key] = ({time}, value)")
    };
    let logical = "max(r['now'], r['all'].get(key, [0])[0] + 1)";
    check_python("back", &stamp(logical), 0, "VALID");
    // This one breaks ties, and trusts its clock otherwise.
    let trusting = format!("r['now'] if r['now'] < r.get('start', 0) else {logical}");
    let remembers = "\ndef set_time(r, ms): r['now'] = ms; r.setdefault('start', ms)";
    check_python("back", &(stamp(&trusting) + remembers), 1, "set_time(");
}

const FINE: &str = r#"
model, detects_concurrency = "process-clock", False
def new(node): return {"us": 0, "last": (0, 0)}
def set_time(c, ms): c["us"] = round(ms * 1000)
def tick(c): return receive(c, (0, 0))
def receive(c, stamp):
    us, count = max(c["last"], stamp)
    c["last"] = max((c["us"], 0), (us, count + 1))
    return c["last"][0] // CUT * CUT, c["last"][1]
def compare(a, b): return (a > b) - (a < b)
"#;

#[test]
fn a_declared_resolution_shows_a_stamp_that_is_cut() {
    let physical = "def physical(stamp): return stamp[0] * 0.001";
    for (lines, code, words) in [
        ("CUT = 1000".to_owned(), 0, "VALID"),
        (
            "CUT, time_resolution_ms = 1000, 0.001".to_owned(),
            1,
            "Causal order",
        ),
        (
            format!("CUT, time_resolution_ms = 1, 0.001\n{physical}"),
            0,
            "VALID",
        ),
        (
            "time_resolution_ms = -1.5".to_owned(),
            2,
            "six decimal places",
        ),
        ("time_resolution_ms = 0".to_owned(), 2, "at least 0.000001"),
    ] {
        check_python("fine", &format!("{FINE}{lines}"), code, words);
    }
}

#[test]
fn the_report_names_the_option_for_a_clock_of_lamport_times() {
    let clock = r#"
model = "clock"
def new(): return {}
def increment(c, actor): return {**c, actor: 1 + max(c.values(), default=0)}
def merge(a, b): return {actor: max(a.get(actor, 0), b.get(actor, 0)) for actor in {*a, *b}}
def descends(a, b): return all(a.get(actor, 0) >= time for actor, time in b.items())
def from_counters(counters): return dict(counters)
"#;
    check_python("lamport", clock, 1, "counters_leap = True");
}
