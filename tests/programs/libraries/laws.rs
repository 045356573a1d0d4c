//! The laws on pruning, amounts, equal values, wall times and sources of ids fire in each language.
//!
//! Each adapter is correct with `BUG` as false.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::fs;

use crate::{
    libraries::adapters::{adapter_project, follow},
    support::{have, run_line},
};

/// The finding of each adapter of a language, in their order.
const FINDINGS: [&str; 5] = [
    "Pruned order",
    "Counter value",
    "Convergence",
    "Local effect",
    "Unique stamps",
];

const PYTHON: [&str; 5] = [
    r#"model, max_entries, max_replicas = "clock", 3, 8
new = dict
def increment(c, actor):
    c[actor] = c.get(actor, 0) + 1
    for name in sorted(name for name in c if BUG or name != actor)[: max(len(c) - 3, 0)]: del c[name]
def merge(a, b): a.update({name: n for name, n in b.items() if n > a.get(name, 0)})
def descends(a, b): return all(a.get(name, 0) >= n for name, n in b.items())
"#,
    r#"model, duplicates = "counter", False
def new(node): return [0]
def increment(r, n): r[0] += n; return n % 2**31 if BUG else n
def apply(r, n): r[0] += n
def read(r): return r[0]
"#,
    r#"model = "map"
def new(node): return {}
def put(r, key, value): r[key] = (r.get(key, [0])[0] + 1, value); return key, r[key]
def apply(r, update):
    key, cell = update
    old = r.get(key, cell)
    r[key] = old if BUG and old[1] == cell[1] else max(old, cell)
def read(r): return {key: value for key, (_, value) in r.items()}
"#,
    r#"model = "map"
def new(node): return {"now": 0, "all": {}}
def set_time(r, ms): r["now"] = ms
def put(r, key, value): merge(r, {key: (-r["now"] if BUG else r["now"], value)})
def state(r): return r["all"]
def merge(r, other): r["all"].update({key: max(cell, r["all"].get(key, cell)) for key, cell in other.items()})
def read(r): return {key: value for key, (_, value) in r["all"].items()}
"#,
    r#"model, detects_concurrency = "process-clock", False
def new(node): return [0, "" if BUG else node]
def tick(c): c[0] += 1; return tuple(c)
def compare(a, b): return (a > b) - (a < b)
"#,
];

const JAVASCRIPT: [&str; 5] = [
    r#"export default { model: "clock", max_entries: 3, max_replicas: 8, new: () => ({}),
  increment(c, actor) {
    c[actor] = (c[actor] ?? 0) + 1;
    for (const name of Object.keys(c).sort()) if (Object.keys(c).length > 3 && (BUG || name !== actor)) delete c[name];
  },
  merge(a, b) { for (const name in b) a[name] = Math.max(a[name] ?? 0, b[name]); },
  descends: (a, b) => Object.keys(b).every((name) => (a[name] ?? 0) >= b[name]) };
"#,
    r#"export default { model: "counter", duplicates: false, new: () => [0], read: (r) => r[0],
  increment(r, n) { r[0] += n; return BUG ? n | 0 : n; }, decrement(r, n) { r[0] -= n; return -n; }, apply(r, n) { r[0] += n; } };
"#,
    r#"export default { model: "map", new: () => ({}),
  put: (r, key, value) => [key, ...(r[key] = [(r[key]?.[0] ?? 0) + 1, value])],
  apply(r, [key, n, value]) {
    const [old, held] = r[key] ?? [0, ""];
    if ((n > old || n === old && value > held) && !(BUG && value === held)) r[key] = [n, value];
  },
  read: (r) => Object.fromEntries(Object.entries(r).map(([key, [, value]]) => [key, value])) };
"#,
    r#"const apply = (r, [key, time, value]) => {
  const [old, held] = r.all[key] ?? [-Infinity, ""];
  if (time > old || time === old && value > held) r.all[key] = [time, value];
  return [key, time, value];
};
export default { model: "map", new: () => ({ now: 0, all: {} }), set_time(r, ms) { r.now = ms; }, apply,
  put: (r, key, value) => apply(r, [key, BUG ? -r.now : r.now, value]),
  read: (r) => Object.fromEntries(Object.entries(r.all).map(([key, [, value]]) => [key, value])) };
"#,
    r#"export default { model: "process-clock", detects_concurrency: false, new: (node) => [0, BUG ? 0 : Number(node.slice(1))],
  tick: (c) => ++c[0] * 100 + c[1], compare: (a, b) => a - b };
"#,
];

const GO: [&str; 5] = [
    r#"package main
type clock = map[int]int
var Adapter = map[string]any{"model": "clock", "max_entries": 3, "max_replicas": 8, "new": func() clock { return clock{} },
  "increment": func(c clock, actor int) { c[actor]++; for name := 0; len(c) > 3; name++ { if BUG || name != actor { delete(c, name) } } },
  "merge": func(a, b clock) { for name, n := range b { if n > a[name] { a[name] = n } } },
  "descends": func(a, b clock) bool { for name, n := range b { if a[name] < n { return false } }; return true }}"#,
    r#"package main
var Adapter = map[string]any{"model": "counter", "duplicates": false, "new": func() *int64 { return new(int64) },
  "increment": func(r *int64, n int64) int64 { *r += n; if BUG { return int64(int32(n)) }; return n },
  "apply": func(r *int64, n int64) { *r += n }, "read": func(r *int64) int64 { return *r }}"#,
    r#"package main
type cell struct { key string; n int; value string }
type cells = map[string]cell
var Adapter = map[string]any{"model": "map", "new": func() cells { return cells{} },
  "put": func(r cells, key, value string) cell { r[key] = cell{key, r[key].n + 1, value}; return r[key] },
  "apply": func(r cells, c cell) { if old := r[c.key]; (c.n > old.n || c.n == old.n && c.value > old.value) && !(BUG && c.value == old.value) { r[c.key] = c } },
  "read": func(r cells) any { all := map[string]string{}; for key, c := range r { all[key] = c.value }; return all }}"#,
    r#"package main
type cell struct { key string; time int64; value string }
type replica struct { now int64; all map[string]cell }
func apply(r *replica, c cell) cell {
  if old, has := r.all[c.key]; !has || c.time > old.time || c.time == old.time && c.value > old.value { r.all[c.key] = c }; return c }
var Adapter = map[string]any{"model": "map", "new": func() *replica { return &replica{0, map[string]cell{}} }, "apply": apply,
  "set_time": func(r *replica, ms int64) { if BUG { ms = -ms }; r.now = ms },
  "put": func(r *replica, key, value string) cell { return apply(r, cell{key, r.now, value}) },
  "read": func(r *replica) any { all := map[string]string{}; for key, c := range r.all { all[key] = c.value }; return all }}"#,
    r#"package main
var Adapter = map[string]any{"model": "process-clock", "detects_concurrency": false,
  "new": func(node int) *int { if BUG { node = 0 }; return &node },
  "tick": func(c *int) int { *c += 100; return *c }, "compare": func(a, b int) int { return a - b }}"#,
];

const JAVA: [&str; 5] = [
    r#"import java.util.*;
public class Law {
  public static Object model = "clock", maxEntries = 3, maxReplicas = 8;
  public static Map<Integer, Integer> create() { return new TreeMap<>(); }
  public static void increment(Map<Integer, Integer> c, int actor) {
    c.merge(actor, 1, Integer::sum);
    for (int name = 0; c.size() > 3; name++) if (BUG || name != actor) c.remove(name); }
  public static void merge(Map<Integer, Integer> a, Map<Integer, Integer> b) { b.forEach((name, n) -> a.merge(name, n, Math::max)); }
  public static boolean descends(Map<Integer, Integer> a, Map<Integer, Integer> b) {
    return b.keySet().stream().allMatch(name -> a.getOrDefault(name, 0) >= b.get(name)); } }"#,
    r#"public class Law {
  public static Object model = "counter", duplicates = false;
  public static long[] create() { return new long[1]; }
  public static long increment(long[] r, long n) { r[0] += n; return BUG ? (int) n : n; }
  public static void apply(long[] r, long n) { r[0] += n; }
  public static long read(long[] r) { return r[0]; } }"#,
    r#"import java.util.*;
public class Law {
  public static Object model = "map";
  record Cell(String key, int n, String value) {}
  Map<String, Integer> counts = new TreeMap<>(); Map<String, String> values = new TreeMap<>();
  public static Law create() { return new Law(); }
  public static Cell put(Law r, String key, String value) { r.values.put(key, value); return new Cell(key, r.counts.merge(key, 1, Integer::sum), value); }
  public static void apply(Law r, Cell c) {
    int old = r.counts.getOrDefault(c.key, 0), order = c.value.compareTo(r.values.getOrDefault(c.key, ""));
    if ((c.n > old || c.n == old && order > 0) && !(BUG && order == 0)) { r.counts.put(c.key, c.n); r.values.put(c.key, c.value); } }
  public static Object read(Law r) { return r.values; } }"#,
    r#"import java.util.*;
public class Law {
  public static Object model = "map";
  record Cell(String key, long time, String value) {}
  long now; Map<String, Long> times = new TreeMap<>(); Map<String, String> values = new TreeMap<>();
  public static Law create() { return new Law(); }
  public static void setTime(Law r, long ms) { r.now = BUG ? -ms : ms; }
  public static Cell put(Law r, String key, String value) { return apply(r, new Cell(key, r.now, value)); }
  public static Cell apply(Law r, Cell c) {
    long old = r.times.getOrDefault(c.key, Long.MIN_VALUE);
    if (c.time > old || c.time == old && c.value.compareTo(r.values.get(c.key)) > 0) { r.times.put(c.key, c.time); r.values.put(c.key, c.value); }
    return c; }
  public static Object read(Law r) { return r.values; } }"#,
    r#"public class Law {
  public static Object model = "process-clock", detectsConcurrency = false;
  public static int[] create(int node) { return new int[] {BUG ? 0 : node}; }
  public static int tick(int[] c) { return c[0] += 100; }
  public static int compare(int a, int b) { return a - b; } }"#,
];

fn check_laws(tool: &str, file: &str, adapters: [&str; 5], [no, yes]: [&str; 2]) {
    if !have(tool) {
        return;
    }
    let check = format!("check --library {file} --seed 1 --runs 200");
    for (source, finding) in adapters.into_iter().zip(FINDINGS) {
        let name = format!("laws-{tool}");
        let folder = adapter_project(&name, file, &source.replace("BUG", no));
        run_line(&folder, &check).expect(0, &["VALID"]);
        let folder = adapter_project(&name, file, &source.replace("BUG", yes));
        let output = run_line(&folder, &check).expect(1, &[finding]);
        if ["python3", "node"].contains(&tool) {
            follow(&folder, &output, "test ").expect(1, &["AssertionError"]);
        }
    }
}

#[test]
fn each_law_fires_in_python() {
    check_laws("python3", "law.py", PYTHON, ["False", "True"]);
}

#[test]
fn each_law_fires_in_javascript() {
    check_laws("node", "law.mjs", JAVASCRIPT, ["false", "true"]);
}

#[test]
#[ignore = "long; quick: each_law_fires_in_python"]
fn each_law_fires_in_go_and_java() {
    check_laws("go", "law.go", GO, ["false", "true"]);
    check_laws("javac", "Law.java", JAVA, ["false", "true"]);
}

#[test]
#[ignore = "long; quick: each_law_fires_in_python"]
fn a_narrow_amount_limits_a_counter() {
    for (tool, file, source) in [
        ("go", "law.go", GO[1].replace("int64", "int32")),
        ("javac", "Law.java", JAVA[1].replace("long", "int")),
    ] {
        if have(tool) {
            let folder = adapter_project("narrow", file, &source.replace("BUG", "false"));
            let check = format!("check --library {file} --seed 1 --runs 200");
            run_line(&folder, &check).expect(0, &[]);
        }
    }
}

fn check_python(name: &str, source: &str, code: i32, words: &[&str]) {
    if have("python3") {
        let folder = adapter_project(name, "a.py", source);
        run_line(&folder, "check --library a.py --seed 1 --runs 200").expect(code, words);
    }
}

#[test]
fn the_limit_of_a_counter_is_named_and_kept() {
    let narrow = PYTHON[1].replace("BUG", "True");
    let words = ["increment(2147483648)", "by max_counter = 2147483647"];
    check_python("limit", &narrow, 1, &words);
    check_python("limit", &(narrow + "max_counter = 2**31 - 1"), 0, &[]);
}

#[test]
fn a_counter_may_be_meant_to_wrap_around() {
    let wrapping = PYTHON[1].replace("return r[0]", "return (r[0] + 2**31) % 2**32 - 2**31");
    let correct = wrapping.replace("BUG", "False");
    check_python("wraps", &correct, 1, &["by wrap_bits = 32"]);
    check_python("wraps", &(correct + "wrap_bits = 32"), 0, &[]);
    let diverging = wrapping.replace("BUG", "True") + "wrap_bits = 32";
    check_python("wraps", &diverging, 1, &["2147483648"]);
}

#[test]
fn full_clocks_are_compared() {
    let overlapping = "def descends(a, b):\n    is_full = len(a) == len(b) == 3 and len(a | b) == 4\n    \
                       return all(a.get(name, n if is_full else 0) >= n for name, n in b.items())";
    let source = PYTHON[0].replace("BUG", "False") + overlapping;
    check_python("full", &source, 1, &["order"]);
}

#[test]
fn a_map_may_skip_the_put_of_a_value_that_it_has() {
    let source = r#"model, policy = "map", "add-wins"
def new(node): return {"node": node, "cells": {}, "gone": set()}
def live(r, key): return {dot: value for dot, (own, value) in r["cells"].items() if own == key and dot not in r["gone"]}
def remove(r, key): r["gone"].update(live(r, key))
def put(r, key, value):
    if SKIPS and list(live(r, key).values()) == [value]: return
    remove(r, key); r["cells"][r["node"], len(r["cells"])] = key, value
def state(r): return r
def merge(r, other): r["cells"].update(other["cells"]); r["gone"].update(other["gone"])
def read(r): return {key: SHOWN(live(r, key).values()) for key, _ in r["cells"].values() if live(r, key)}
"#;
    for lines in ["SKIPS, SHOWN = True, list", "SKIPS, SHOWN = False, set"] {
        check_python("skips", &format!("{source}{lines}"), 0, &[]);
    }
}

#[test]
fn a_missing_key_is_shown_as_missing() {
    let source = PYTHON[2].replace("BUG", "False")
        + "def remove(r, key): return put(r, key, 'gone')\nmax_keys = 1";
    check_python("missing", &source, 1, &["expected {}"]);
}

#[test]
fn the_options_for_coarse_and_wary_clocks_are_named() {
    let coarse = PYTHON[3].replace("BUG", "False") + "def set_time(r, ms): r['now'] = ms // 1000";
    check_python("coarse", &coarse, 1, &["by time_resolution_ms = 1000"]);
    let wary = r#"model, detects_concurrency, receive_ticks = "process-clock", False, False
def new(node): return {"wall": 0, "stamp": (0, 0)}
def set_time(c, ms): c["wall"] = ms
def tick(c): c["stamp"] = max((c["wall"], 0), (c["stamp"][0], c["stamp"][1] + 1)); return c["stamp"]
def receive(c, stamp):
    if stamp[0] <= c["wall"] + 500: c["stamp"] = max(c["stamp"], stamp)
def compare(a, b): return (a > b) - (a < b)
"#;
    check_python("wary", wary, 1, &["declare max_drift_ms"]);
    check_python("wary", &format!("{wary}max_drift_ms = 500"), 0, &[]);
}

#[test]
fn a_kept_script_still_fails_once_the_adapter_has_set_time() {
    if !have("python3") {
        return;
    }
    let timed = PYTHON[3].replace("BUG", "True");
    let counting =
        "del set_time\nown = put\ndef put(r, key, value): r['now'] += 1; own(r, key, value)";
    let folder = adapter_project("gains-time", "a.py", &format!("{timed}{counting}"));
    run_line(&folder, "check --library a.py --seed 1").expect(1, &["Local effect"]);
    run_line(&folder, "keep --library a.py sibcheck-results").expect(0, &[]);
    for (bug, code) in [("True", 1), ("False", 0)] {
        fs::write(folder.join("a.py"), PYTHON[3].replace("BUG", bug)).unwrap();
        run_line(&folder, "replay --library a.py").expect(code, &[]);
    }
}
