//! Adapters in projects with builds, environments, storage and kept cases of their own.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use std::{fs, path::Path, process::Command};

use crate::support::{CommandOutput, have, path, project, run_line, sibcheck};

const SET: &str = r#"
model, max_replicas = "set", 3
def new(node): return set()
def add(r, item): r.add(item); return item
apply, read = add, list
"#;

fn check_adapter(folder: &Path, adapter: &str) -> CommandOutput {
    run_line(
        folder,
        &format!("check --library {adapter} --seed 1 --runs 30 --jobs 1"),
    )
}

fn tool(folder: &Path, program: &str, arguments: &[&str]) -> CommandOutput {
    CommandOutput::capture(
        Command::new(program)
            .args(arguments)
            .env("PATH", path())
            .current_dir(folder),
    )
}

#[test]
fn java_compiles_the_edited_source_of_its_own_module() {
    let adapter = r#"
import java.nio.ByteBuffer;
import java.util.*;
public class A {
    public static String model = "set";
    public static Set<String> create() { return new HashSet<>(); }
    public static ByteBuffer add(Set<String> set, String item) { set.add(item); return Outer.TEXT.encode(item); }
    public static void apply(Set<String> set, ByteBuffer item) { Outer.add(set, Outer.TEXT.decode(item).toString()); }
    public static Set<String> read(Set<String> set) { return set; }
}"#;
    let outer = "class Outer { static java.nio.charset.Charset TEXT = java.nio.charset.StandardCharsets.UTF_8;
    static void add(java.util.Set<String> set, String item) { if (Inner.works()) set.add(item); } }";
    let inner = "class Inner { static boolean works() { return true; } }";
    if !have("javac") {
        return;
    }
    let folder = project(
        "stale",
        &[
            ("core/A.java", adapter),
            ("core/src/main/java/Outer.java", outer),
            ("core/src/main/java/Inner.java", inner),
        ],
    );
    let sources = folder.join("core/src/main/java");
    tool(&sources, "javac", &["-d", "../../..", "Outer.java"]).expect(0, &[]);
    check_adapter(&folder, "core/A.java").expect(0, &["VALID"]);
    fs::write(sources.join("Inner.java"), inner.replace("true", "false")).unwrap();
    check_adapter(&folder.join("core"), "A.java").expect(1, &["VIOLATED"]);
}

#[test]
fn go_builds_as_its_module_does_and_copies_standard_containers() {
    let library = r#"package main
import ("container/list"; "sync")
var json = "a name that the host imports"
type Set struct { known sync.Map; order list.List }
func (s *Set) Add(item string) { if _, had := s.known.LoadOrStore(item, home); !had { s.order.PushBack(item) } }
func (s *Set) Read() (all []string) {
    for at := s.order.Front(); at != nil; at = at.Next() { all = append(all, at.Value.(string)) }
    return append([]string{}, all...)
}
func (s *Set) Merge(other *Set) {
    for _, item := range other.Read() { s.Add(item) }
    other.known.Range(func(item, _ any) bool { s.Add(item.(string)); return true })
    var variables []*int
    for i := 0; i < 2; i++ { variables = append(variables, &i) }
    if variables[0] != variables[1] { panic("this is not the language of go.mod") }
}"#;
    let adapter = r#"//go:build ignore

package main
var Adapter = map[string]any{"model": "set", "new": func() *Set { return &Set{} },
    "add": (*Set).Add, "read": (*Set).Read, "merge": (*Set).Merge, "state": func(s *Set) *Set { return s }}"#;
    if !have("go") {
        return;
    }
    let folder = project(
        "module",
        &[
            ("set/go.mod", "module set\ngo 1.18"),
            ("set/a.go", adapter),
            ("set/set.go", library),
            ("set/home_windows.go", "package main\nconst home = 1"),
            (
                "set/home.go",
                "//go:build !windows\n\npackage main\nconst home = 2",
            ),
            (
                "numbered.go",
                &include_str!("../../../examples/libraries/clock.go")
                    .replace("[string]uint64", "[int]uint64")
                    .replace("actor string", "actor int"),
            ),
        ],
    );
    check_adapter(&folder, "set/a.go").expect(0, &["VALID"]);
    check_adapter(&folder, "numbered.go").expect(0, &["VALID"]);
}

#[test]
fn data_of_an_earlier_script_is_the_error_of_the_adapter() {
    let named = format!("{SET}files = {{}}\ndef new(node): return files.setdefault(node, set())\n");
    let closed = format!("{named}close = set.clear");
    let folder = project("leftover", &[("a.py", &named), ("b.py", &closed)]);
    if have("python3") {
        check_adapter(&folder, "a.py").expect(2, &["close(replica)"]);
        check_adapter(&folder, "b.py").expect(0, &["VALID"]);
    }
}

#[test]
fn a_finding_says_that_a_new_name_avoids_it() {
    let adapter = r#"
model = "counter"
def new(node): return [node, 0, {}]
def increment(r, amount): r[1] += 1; r[2][r[0], r[1]] = amount; return r[2]
def apply(r, amounts): r[2].update(amounts)
def read(r): return sum(r[2].values())
def save(r): return r[2]
def load(node, amounts): return [node, 0, amounts]
"#;
    if have("python3") {
        check_adapter(&project("ids", &[("a.py", adapter)]), "a.py")
            .expect(1, &["if load gets a new name"]);
    }
}

#[test]
fn a_kept_script_that_seldom_fails_is_repeated() {
    let adapter = format!(
        "{SET}calls = []\ndef apply(r, item): calls.append(1); len(calls) % 7 and r.add(item)"
    );
    let script = r#"{"sibcheck_script": 1, "model": "set", "steps": [
    {"replica":0,"key":0,"action":{"update":{"function":"add","n":0,"context":"current"}}},
    {"replica":1,"key":0,"action":{"deliver":0}}]}"#;
    if !have("python3") {
        return;
    }
    let folder = project("seldom", &[("a.py", &adapter), ("s.json", script)]);
    run_line(&folder, "replay --library a.py s.json").expect(0, &[]);
    run_line(&folder, "keep --library a.py s.json").expect(0, &["only sometimes"]);
    run_line(&folder, "replay --library a.py").expect(1, &[]);
    fs::write(folder.join("a.py"), SET).unwrap();
    run_line(&folder, "replay --library a.py").expect(0, &[]);
}

#[test]
fn keeping_all_results_leaves_marks_and_other_adapters_alone() {
    if !have("python3") {
        return;
    }
    let loses = format!("{SET}def apply(r, item): pass");
    let throws = format!("{SET}def add(r, item): assert not r; return apply(r, item)");
    let folder = project("marks", &[("x/a.py", &loses), ("y/a.py", &throws)]);
    check_adapter(&folder, "x/a.py").expect(1, &[]);
    check_adapter(&folder, "y/a.py").expect(4, &[]);
    run_line(&folder, "keep --library x/a.py --known sibcheck-results").expect(0, &[]);
    let kept = || {
        fs::read_dir(folder.join("x/a.scripts"))
            .unwrap()
            .map(|file| file.unwrap().path())
    };
    for file in kept() {
        fs::write(
            &file,
            fs::read_to_string(&file).unwrap().replace('\n', "\r\n"),
        )
        .unwrap();
    }
    run_line(&folder, "keep --library x/a.py sibcheck-results").expect(0, &[]);
    assert_eq!(kept().count(), 2);
    run_line(&folder, "replay --library x/a.py").expect(0, &["known"]);
}

#[test]
fn the_active_conda_environment_and_the_path_of_a_test_are_used() {
    if !have("python3") {
        return;
    }
    let adapter = "import sys\nassert sys.prefix.endswith('conda')\nfrom own import *";
    let folder = project(
        "conda",
        &[
            ("a.py", adapter),
            ("lib/own.py", SET),
            ("sibcheck.toml", "library = 'a.py'"),
        ],
    );
    tool(
        &folder,
        "python3",
        &["-m", "venv", "--without-pip", "conda", "venv"],
    )
    .expect(0, &[]);
    let mut command = sibcheck(&folder, &["check", "--seed", "1", "--runs", "20"]);
    command
        .env("CONDA_PREFIX", folder.join("conda"))
        .env("CONDA_DEFAULT_ENV", "conda")
        .env_remove("VIRTUAL_ENV");
    CommandOutput::capture(command.env("SIBCHECK_PYTHONPATH", folder.join("lib")))
        .expect(0, &["VALID"]);
}

#[test]
fn init_adds_rust_targets_and_overwrites_nothing() {
    let folder = project(
        "rust",
        &[("Cargo.toml", "[package]\nname = 'own'\nedition = '2021'")],
    );
    run_line(&folder, "init --library tests/a.rs --model clock")
        .expect(0, &["cargo fuzz run -s none a"]);
    let manifest = || fs::read_to_string(folder.join("fuzz/Cargo.toml")).unwrap();
    let first = manifest();
    run_line(&folder, "init --library tests/a.rs --model set").expect(2, &["exists"]);
    run_line(&folder, "init --library b.rs --model set").expect(2, &["tests/clock.rs"]);
    run_line(&folder, "init --library tests/b.rs --model set").expect(0, &[]);
    assert!(
        manifest()
            .strip_prefix(&first)
            .unwrap()
            .contains("fuzz_targets/b.rs")
    );
    assert!(
        fs::read_to_string(folder.join("tests/a.rs"))
            .unwrap()
            .contains("impl Clock")
    );
}
