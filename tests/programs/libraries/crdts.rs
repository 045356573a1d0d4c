//! What converges may still be wrong, no host changes a verdict, and the test of each finding fails without its adapter.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, os::unix::fs::PermissionsExt, process::Command};

use crate::{
    libraries::adapters::{adapter_project, follow},
    support::{CommandOutput, have, run_line, sibcheck, with_few_replicas},
};

const LIST: &str = r#"
model = "list"
def new(node): return {"node": node, "items": set(), "gone": set()}
def live(r): return sorted(r["items"] - r["gone"])
def insert(r, n, value):
    places = [()] + [place for place, _ in live(r)]
    r["items"].add((places[n % len(places)] + ((-len(r["items"]), r["node"]),), value))
def remove(r, n): r["gone"].update(live(r) and [live(r)[n % len(live(r))]])
def values(r): return [value for _, value in live(r)]
def ties(r): return len(r["items"]) - len({place[-1][0] for place, _ in r["items"]})
def state(r): return r
def merge(r, other): r["items"] |= other["items"]; r["gone"] |= other["gone"]
read = values
"#;

const MAP: &str = r#"
model = "map"
def new(node): return {}
def put(r, key, value): r[key] = (r.get(key, [0])[0] + 1, value)
def remove(r, key): r[key] = (r.get(key, [0])[0] + 1, "")
def read(r): return {key: value for key, (_, value) in r.items() if value}
def state(r): return r
def merge(r, other): r.update({key: max(entry, r.get(key, entry)) for key, entry in other.items()})
def transaction(r, body): return body()
"#;

const BAG: &str = r#"const bag = { model: "opaque", operations: ["add"], new: () => new Set(), read: (r) => r,
  add(r, n, value) { r.add(value); }, state: (r) => r, merge(r, other) { other.forEach((item) => r.add(item)); } };
"#;

/// Checks an adapter with further lines, for each row of lines, exit code and words of the report.
fn check_each(file: &str, adapter: &str, rows: &[(&str, i32, &str)]) {
    if !have("python3") || !have("node") {
        return;
    }
    for (lines, code, words) in rows {
        let folder = adapter_project(file, file, &format!("{adapter}{lines}\n"));
        let output = run_line(
            &folder,
            &format!("check --library {file} --seed 1 --runs 60 --jobs 1"),
        )
        .expect(*code, &[words]);
        if *code == 1 {
            fs::remove_file(folder.join(file)).unwrap();
            follow(&folder, &output, "test ").expect(1, &["AssertionError"]);
        }
    }
}

#[test]
fn a_list_keeps_its_elements_and_their_order() {
    let prepends = "own = insert\ndef insert(r, n, value): own(r, 0, value)";
    check_each(
        "list.py",
        &with_few_replicas(LIST),
        &[
            ("def transaction(r, body): body()", 0, "VALID"),
            ("def read(r): return ''.join(values(r))", 0, "VALID"),
            ("model = 'text'", 0, "(model list)"),
            (
                "def read(r): return [*enumerate(values(r))]",
                0,
                "lost elements",
            ),
            (
                "local_effect = False\ndef read(r): return ['title', *values(r)]",
                0,
                "lost elements",
            ),
            (
                "def read(r): return ','.join(values(r))",
                0,
                "lost elements",
            ),
            (
                "def read(r): return [{'value': value} for value in values(r)]",
                0,
                "lost elements",
            ),
            (
                "def read(r): return values(r) + [None] * ties(r)",
                1,
                "null is there",
            ),
            ("def read(r): return values(r)[ties(r):]", 1, "is missing"),
            (
                "operations, writes_after_operations = ['touch'], True\ndef touch(r, n, value): pass\n\
                 def read(r): return values(r)[ties(r):]",
                1,
                "is missing",
            ),
            (
                "writes_on_receive, own = True, merge\ndef merge(r, other): own(r, other); r['gone'].update(live(r)[3:])",
                0,
                "lost updates (writes_on_receive)",
            ),
            (
                "operations, own = ['mark'], merge\ndef mark(r, n, value): insert(r, n, '*')\n\
                 def merge(r, other): own(r, other); r['gone'].update([item for item in live(r) if item[1] == '*'][1:])",
                1,
                "writes_after_operations = True",
            ),
            ("writes_after_operations = True", 2, "needs operations"),
            (
                "def read(r): return values(r) + values(r)[:ties(r)]",
                1,
                "Duplicate element",
            ),
            (
                "def read(r): return values(r) + ['?'] * ties(r)",
                1,
                "Garbage read",
            ),
            (
                "def read(r): return values({**r, 'gone': set()} if ties(r) else r)",
                1,
                "is still there",
            ),
            (
                "def read(r): return reversed(values(r)) if ties(r) else values(r)",
                1,
                "Element order",
            ),
            (prepends, 1, "local_effect = False"),
            (
                &format!("local_effect = False\n{prepends}"),
                0,
                "local effects",
            ),
        ],
    );
}

#[test]
fn a_map_without_a_policy_loses_no_update() {
    let is_async = "own = put\nasync def put(*arguments): own(*arguments)";
    check_each(
        "map.py",
        MAP,
        &[
            ("", 0, "VALID"),
            (is_async, 0, "VALID"),
            (
                &format!("{is_async}\nasync def transaction(r, body): pass"),
                1,
                "transaction([",
            ),
            (
                "def put(r, key, value): r.setdefault(key, (1, value))",
                1,
                "Local effect",
            ),
            (
                "def age(r): return sum(time for time, _ in r.values()), sorted(r.items())\n\
                 def merge(r, other):\n  if age(other) > age(r): r.clear(); r.update(other)",
                1,
                "No lost update",
            ),
            (
                "def state(r): return {k: (t, v.encode('ascii', 'ignore').decode()) for k, (t, v) in r.items()}",
                1,
                "values = \"distinct\"",
            ),
            (
                "def merge(r, other): return {**r, **other}",
                2,
                "merge returns a replica",
            ),
            (
                "def read(r): raise ValueError('fill in the adapter')",
                4,
                "repro.py",
            ),
            ("def read(r): assert not r", 4, "repro.py"),
        ],
    );
}

#[test]
fn a_receiver_writes_only_if_that_is_declared() {
    let repairs = format!(
        "{LIST}model, operations, own = 'opaque', ['insert', 'drop'], merge\ndef drop(r, n, _): remove(r, n)\n\
         def merge(r, other): own(r, other); r['gone'].update(live(r)[1:])\n"
    );
    check_each(
        "repairs.py",
        &with_few_replicas(&repairs),
        &[
            ("", 1, "writes_on_receive = True"),
            ("writes_on_receive = True", 0, "VALID"),
            (
                "writes_on_receive = True\ndef merge(r, other): r['items'] |= other['items']",
                1,
                "until they settle",
            ),
            (
                "writes_on_receive = True\nadd, apply = insert, merge\ndef insert(r, n, value): add(r, n, value); return r\n\
                 def drop(r, n, _): remove(r, n); return r",
                0,
                "VALID",
            ),
            (
                "writes_on_receive = True\ndef apply(r, update): pass",
                3,
                "no call of apply changed what was read",
            ),
        ],
    );
}

#[test]
fn javascript_values_and_modules_keep_their_meaning() {
    check_each(
        "bag.mjs",
        BAG,
        &[
            (
                "export default { ...bag, add: (...all) => ({ then: (done) => done(bag.add(...all)) }), transaction: (r, body) => body() };",
                0,
                "VALID",
            ),
            (
                "export default { ...bag, read: (r) => new Set([...r].map((v, at) => at ? { v, w: '\\ud83d' } : { w: '\\ud83d', v })) };",
                0,
                "VALID",
            ),
            (
                "export default { ...bag, read: (r) => 2n ** 70n + BigInt(parseInt([...r][0]?.slice(1) ?? 0)) };",
                1,
                "Convergence",
            ),
            (
                "export default { ...bag, read: (r) => ({ items: r.values() }) };",
                1,
                "Convergence",
            ),
            (
                "export default { ...bag, read: (r) => new TextEncoder().encode([...r]).buffer };",
                1,
                "Convergence",
            ),
            (
                "export default { ...bag, read: (r) => [[...r][0] === [...r].sort()[0] ? Infinity : NaN] };",
                1,
                "Convergence",
            ),
            (
                "export default { ...bag, read: (r) => [r.size, Promise.resolve([...r])] };",
                2,
                "holds a promise",
            ),
            (
                "class Own { #all; constructor(r) { this.#all = r; } }\nexport default { ...bag, read: (r) => [r.size, new Own(r)] };",
                2,
                "fields are private",
            ),
            (
                "import { Worker } from 'node:worker_threads';\nif (!process.env.INNER) await new Promise((done) => \
                 new Worker(new URL(import.meta.url), { env: { INNER: process.argv[1].trim() } }).on('exit', done));\nexport default bag;",
                0,
                "VALID",
            ),
            (
                "class Own { #all; constructor(r) { this.#all = r; } forEach(f) { this.#all.forEach(f); } }\nexport default { ...bag, state: (r) => new Own(r) };",
                2,
                "copy(value)",
            ),
            (
                "export default { ...bag, merge() { throw new Error('a private member cannot be copied'); } };",
                4,
                "repro.mjs",
            ),
            (
                "export default { ...bag, merge() { if (process.argv[1] === process.execPath) throw new Error('here'); } };",
                4,
                "no test",
            ),
            (
                "export default { ...bag, merge() { console.error('panicked at a.rs:1:1:\\nno peer'); throw new Error('unreachable'); } };",
                4,
                "Exception: no peer.",
            ),
        ],
    );
    check_each(
        "bag.cjs",
        BAG,
        &[(
            "Object.defineProperty(exports, '__esModule', { value: true });\nexports.default = { ...bag, merge() {} };",
            1,
            "Convergence",
        )],
    );
}

#[test]
#[ignore = "long; quick: stored::java_adapters_work"]
fn go_and_java_make_transactions() {
    let go = r#"package main
var Adapter = map[string]any{"model": "counter", "duplicates": false,
  "new": func() *int { return new(int) }, "read": func(r *int) int { return *r }, "apply": func(r *int, n int) { *r += n },
  "increment": func(r *int, n int) int { *r += n; return n },
  "transaction": func(r *int, body func()) int { old := *r; body(); return *r - old }}"#;
    let java = r#"public class Sum {
  public static Object model = "counter", duplicates = false;
  public static int[] create() { return new int[1]; }
  public static int read(int[] r) { return r[0]; }
  public static void apply(int[] r, int n) { r[0] += n; }
  public static int increment(int[] r, int n) { r[0] += n; return n; }
  public static int transaction(int[] r, Runnable body) { int old = r[0]; body.run(); return r[0] - old; } }"#;
    for (tool, file, source) in [("go", "sum.go", go), ("javac", "Sum.java", java)] {
        if !have(tool) {
            continue;
        }
        for (sign, code) in [("- old", 0), ("+ old", 1)] {
            run_line(
                &adapter_project("sum", file, &source.replace("- old", sign)),
                &format!("check --library {file} --seed 1 --runs 30"),
            )
            .expect(code, &[]);
        }
    }
}

#[test]
fn the_projects_environment_is_used() {
    let folder = adapter_project("environment", "a.py", MAP);
    let python = folder.join(".venv/bin/python3");
    fs::create_dir_all(python.parent().unwrap()).unwrap();
    fs::write(folder.join(".venv/pyvenv.cfg"), "").unwrap();
    fs::write(&python, "").unwrap();
    fs::set_permissions(&python, fs::Permissions::from_mode(0o755)).unwrap();
    CommandOutput::capture(
        sibcheck(&folder, &["check", "--library", "a.py"])
            .env_remove("VIRTUAL_ENV")
            .env_remove("SIBCHECK_PYTHON"),
    )
    .expect(2, &[".venv/bin/python3"]);
}

#[test]
#[cfg(target_os = "linux")]
fn no_process_of_an_adapter_is_left() {
    let starts = "import fcntl, os, subprocess\nlock = open('lock', 'w')\nfcntl.flock(lock, fcntl.LOCK_SH)\n\
                  subprocess.Popen(['sleep', '90'], stdout=lock, start_new_session=True)\n\
                  subprocess.Popen(['sleep', '90'], stdout=lock, env={})\n";
    if !have("python3") {
        return;
    }
    for end in ["", "def new(node): os.kill(os.getppid(), 9)"] {
        let folder = adapter_project("orphans", "a.py", &format!("{MAP}{starts}{end}"));
        run_line(&folder, "check --library a.py --runs 3 --jobs 1");
        assert!(folder.join("lock").exists());
        CommandOutput::capture(
            Command::new("flock")
                .args(["-w", "30", "lock", "true"])
                .current_dir(&folder),
        )
        .expect(0, &[]);
    }
}
