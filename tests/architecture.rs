//! Tests that ARCHITECTURE.md names every main folder and nothing that is gone, and that the code follows the
//! architecture's rules.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a panic fails the test"
)]

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    iter::Peekable,
    path::Path,
    str::Chars,
};

use sibcheck::{fuzzing::TARGETS, workloads::Dialect};
use sibcheck_demo::DYNAMO_COMMANDS;
use sibcheck_reports::FORMATS;
use sibcheck_simulator::simulation::FaultName;
use sibcheck_stores::Store;

use crate::support::root;

/// The paths that ARCHITECTURE.md names: what is marked as code, has a slash and is no command.
fn named() -> BTreeSet<String> {
    let text = fs::read_to_string(root().join("ARCHITECTURE.md")).unwrap();
    let code = text.split('`').skip(1).step_by(2);
    let paths = code.filter(|code| code.contains('/') && !code.starts_with('/'));
    paths
        .filter(|path| !path.contains(char::is_whitespace))
        .map(str::to_owned)
        .collect()
}

fn collect(folder: &Path, found: &mut BTreeSet<String>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            collect(&path, found);
        }
        let relative = path.strip_prefix(root()).unwrap().to_str().unwrap();
        if path.is_dir() {
            found.insert(format!("{relative}/"));
        } else if path.extension() == Some("rs".as_ref()) {
            found.insert(relative.to_owned());
        }
    }
}

#[test]
fn the_architecture_names_the_main_folders_and_nothing_that_is_gone() {
    let text = fs::read_to_string(root().join("ARCHITECTURE.md")).unwrap();
    let words = text.split_whitespace().count();
    assert!(words <= 1_800, "ARCHITECTURE.md has {words} words");
    let named = named();
    let mut all = BTreeSet::new();
    for source in sources() {
        collect(&root().join(source), &mut all);
    }
    // A path may leave out the folders that its context names.
    let exists = |path: &String| {
        root().join(path).exists() || all.iter().any(|full| full.ends_with(&format!("/{path}")))
    };
    let gone: Vec<_> = named.iter().filter(|path| !exists(path)).collect();
    assert!(
        gone.is_empty(),
        "ARCHITECTURE.md names what is not there: {gone:#?}"
    );
    for source in sources() {
        let package = source.trim_end_matches("src");
        let is_named = package.is_empty() || named.contains(package);
        assert!(is_named, "ARCHITECTURE.md does not name {package}");
        for entry in fs::read_dir(root().join(&source)).unwrap() {
            let entry = entry.unwrap();
            let name = entry.file_name().into_string().unwrap();
            let folder = format!("{source}/{name}/");
            assert!(
                !entry.path().is_dir()
                    || named
                        .iter()
                        .any(|path| path.starts_with(&folder) || *path == format!("{name}/")),
                "ARCHITECTURE.md does not name {folder}"
            );
        }
    }
}

#[test]
fn the_files_of_fuzz_targets_only_call_them() {
    for (target, _) in TARGETS {
        let glue = format!("fuzz/fuzz_targets/{target}.rs");
        let lines = fs::read_to_string(root().join(&glue))
            .unwrap()
            .lines()
            .count();
        assert!(lines <= 12, "{glue} has {lines} lines");
    }
}

/// The rules of the architecture that a text search can check.
#[test]
fn what_must_not_be_there_is_not_there() {
    let forbidden = [
        ("crates/importers/src", &["rand", "std::fs", "std::net"][..]),
        ("checkers/src", &["rand", "std::fs", "std::net"]),
        ("clocks/src", &["std::fs", "std::time"]),
        ("crates/stores/src", &["std::fs", "std::time", "std::io"]),
        (
            "crates/simulator/src/simulation",
            &["sibcheck_stores", "std::time"],
        ),
        (
            "src/cli",
            &[
                "Purpose::Repeat",
                "Purpose::Search",
                "Campaign::new",
                "Engine",
                "SubjectResult",
                "ProgramUnderTest",
                "Probes::new",
                "driver::converse",
            ],
        ),
        (
            "crates/driver/src/driver/probes",
            &["Process::spawn", "Framer", "StdoutLine"],
        ),
        ("fuzz/fuzz_targets", &["arbitrary", "proptest", "assert"]),
    ];
    for (folder, words) in forbidden {
        let mut files = BTreeSet::new();
        collect(&root().join(folder), &mut files);
        for file in files.iter().filter(|file| !file.ends_with('/')) {
            let text = fs::read_to_string(root().join(file)).unwrap();
            let code = text
                .lines()
                .filter(|line| !line.trim_start().starts_with("//"));
            for line in code {
                for word in words {
                    let found = line.split(|c: char| !c.is_alphanumeric() && c != '_' && c != ':');
                    let uses = |part: &str| part == *word || part.starts_with(&format!("{word}::"));
                    assert!(!found.clone().any(uses), "{file} uses {word}: {line}");
                }
            }
        }
    }
}

/// Every crate by its folder, with the crates that it may use, directly or through those.
const CRATES: [(&str, &[&str]); 20] = [
    ("base", &[]),
    ("engine", &["base"]),
    ("checkers", &["base"]),
    ("crates/importers", &["checkers"]),
    ("crates/oracles", &["checkers"]),
    ("clocks", &["base"]),
    ("libraries", &["engine", "clocks"]),
    ("crates/stores", &["clocks"]),
    ("crates/simulator", &["checkers", "crates/stores"]),
    ("crates/built-in", &["crates/simulator"]),
    ("crates/campaign", &["engine", "crates/built-in"]),
    (
        "crates/fuzzing",
        &["crates/importers", "crates/oracles", "crates/campaign"],
    ),
    ("crates/node", &["crates/simulator"]),
    ("crates/ptrace", &[]),
    ("crates/process", &["base", "crates/ptrace"]),
    ("crates/driver", &["crates/process", "crates/campaign"]),
    (
        "crates/results",
        &["crates/importers", "libraries", "crates/driver"],
    ),
    ("crates/reports", &["crates/results"]),
    ("crates/demo", &["crates/reports"]),
    (".", &["crates/fuzzing", "crates/demo", "crates/node"]),
];

/// The source folder of every crate.
fn sources() -> impl Iterator<Item = String> {
    let source = |(folder, _)| format!("{folder}/src").replace("./", "");
    CRATES.into_iter().map(source)
}

fn source_files() -> BTreeSet<String> {
    let mut files = BTreeSet::new();
    for source in sources() {
        collect(&root().join(source), &mut files);
    }
    files.retain(|file| !file.ends_with('/'));
    files
}

fn manifest(folder: &str) -> toml::Table {
    let text = fs::read_to_string(root().join(folder).join("Cargo.toml"));
    text.unwrap().parse().unwrap()
}

#[test]
fn no_crate_uses_a_later_one() {
    let workspace = &manifest(".")["workspace"];
    let mut allowed = BTreeMap::<&str, BTreeSet<&str>>::new();
    let mut edges = 0;
    for (folder, below) in CRATES {
        let indirect = below.iter().flat_map(|below| &allowed[below]);
        let below: BTreeSet<_> = below.iter().chain(indirect).copied().collect();
        let manifest = manifest(folder);
        let targets = manifest.get("target").and_then(toml::Value::as_table);
        let tables = targets.into_iter().flat_map(toml::Table::values);
        let tables = tables.filter_map(toml::Value::as_table).chain([&manifest]);
        let names = tables.filter_map(|table| table.get("dependencies")?.as_table());
        for name in names.flat_map(toml::Table::keys) {
            if name.starts_with("sibcheck") {
                let used = workspace["dependencies"][name]["path"].as_str().unwrap();
                assert!(below.contains(used), "{folder} must not use {used}");
                edges += 1;
            }
        }
        allowed.insert(folder, below);
    }
    assert!(edges > 50, "{edges} dependencies were looked at");
    for entry in fs::read_dir(root().join("crates")).unwrap() {
        let folder = format!("crates/{}", entry.unwrap().file_name().to_str().unwrap());
        assert!(allowed.contains_key(&*folder), "{folder} is not in CRATES");
    }
}

#[test]
fn a_folder_has_the_name_of_its_package() {
    for (folder, _) in CRATES.iter().filter(|(folder, _)| *folder != ".") {
        let name = format!("sibcheck-{}", folder.trim_start_matches("crates/"));
        assert_eq!(manifest(folder)["package"]["name"].as_str(), Some(&*name));
    }
}

#[test]
fn only_the_command_uses_internal_crates_at_the_top_level() {
    let is_internal = |folder: &&str| folder.starts_with("crates/");
    for (folder, below) in CRATES {
        if folder != "." && !is_internal(&folder) {
            assert!(!below.iter().any(is_internal), "{folder} uses {below:?}");
        }
    }
}

/// The layers within a crate. Each uses only those before it. Modules that are not listed may be used by all.
const LAYERS: [(&str, &[&str]); 3] = [
    (
        "crates/simulator/src",
        &[
            "facts",
            "simulation",
            "choices",
            "protocol",
            "workloads",
            "plans",
            "nodes",
            "cluster",
            "runner",
            "scenario",
        ],
    ),
    (
        "crates/driver/src",
        &["services", "log_checker", "driver", "program_under_test"],
    ),
    (
        "src",
        &[
            "workloads",
            "settings",
            "profile",
            "job",
            "observer",
            "subjects",
            "finding",
            "fuzzing",
            "corpus",
            "results",
            "search",
            "replay",
            "conform",
            "testing",
            "cli",
        ],
    ),
];

#[test]
fn nothing_is_used_from_a_later_layer() {
    let mut ranked = 0;
    for (folder, layers) in LAYERS {
        let modules = modules(folder);
        let rank = |module: &[String]| {
            let module = module.first()?;
            layers.iter().position(|layer| layer == module)
        };
        for module in modules.keys() {
            for used in uses(&modules, module) {
                if let (Some(own), Some(other)) = (rank(module), rank(&used)) {
                    ranked += 1;
                    let (module, used) = (module.join("/"), used.join("/"));
                    assert!(
                        other <= own,
                        "{module} uses {used}, which is in a later layer"
                    );
                }
            }
        }
    }
    assert!(ranked > 300, "{ranked} uses were looked at");
}

/// Printing and showing paths is each done in one module only, so that no text from outside gets past the
/// escaping.
#[test]
fn text_from_outside_is_printed_in_one_place() {
    let files = source_files();
    for (what, place) in [
        (".display()", "base/src/outside.rs"),
        ("anstream::", "src/cli/output.rs"),
        ("println!(", "src/cli/output.rs"),
    ] {
        for file in files
            .iter()
            .filter(|file| !file.ends_with("tests.rs") && *file != place)
        {
            let text = fs::read_to_string(root().join(file)).unwrap();
            let (code, _tests) = text
                .split_once("#[cfg(test)]\nmod tests")
                .unwrap_or((&text, ""));
            // The choice of colours is made where the command line is parsed. What a Rust test has not checked is a list
            // of our own constants.
            let is_exempt = |line: &str| {
                line.contains("anstream::ColorChoice") || line.contains("{not_checked}")
            };
            let found = code
                .lines()
                .find(|line| line.contains(what) && !is_exempt(line));
            assert_eq!(found, None, "{file} has {what}, which belongs in {place}");
        }
    }
}

#[test]
fn the_command_line_is_read_once() {
    let reads = |file: &String| {
        fs::read_to_string(root().join(file))
            .unwrap()
            .matches("env::args")
            .count()
    };
    let files = source_files();
    let readers: Vec<_> = files
        .iter()
        .filter(|file| file.starts_with("src/"))
        .map(|file| (file.as_str(), reads(file)))
        .filter(|(_, count)| *count > 0)
        .collect();
    assert_eq!(readers, [("src/cli/mod.rs", 1)]);
}

/// Source files by their module paths; the root's path is empty.
type Modules = BTreeMap<Vec<String>, String>;

/// The modules in a source folder, with their code without comments and tests.
fn modules(folder: &str) -> Modules {
    let mut files = BTreeSet::new();
    collect(&root().join(folder), &mut files);
    let sources = files
        .iter()
        .filter(|file| !file.ends_with('/') && !file.ends_with("tests.rs"));
    let module = |file: &String| {
        let text = fs::read_to_string(root().join(file)).unwrap();
        let (code, _) = text
            .split_once("#[cfg(test)]\nmod tests")
            .unwrap_or((&text, ""));
        let code = code
            .lines()
            .map(|line| line.split("//").next().unwrap_or(line));
        let path = file
            .trim_start_matches(folder)
            .trim_matches('/')
            .trim_end_matches(".rs");
        let path = path.trim_end_matches("/mod");
        let parts = path.split('/').filter(|part| *part != "lib");
        (
            parts.map(str::to_owned).collect(),
            code.collect::<Vec<_>>().join("\n"),
        )
    };
    sources.map(module).collect()
}

/// Parses a path, or a tree of paths in braces, and adds each path.
fn add_paths(text: &mut Peekable<Chars<'_>>, before: &[String], paths: &mut Vec<Vec<String>>) {
    let skip =
        |text: &mut Peekable<Chars<'_>>| while text.next_if(|c| c.is_whitespace()).is_some() {};
    skip(text);
    if text.next_if_eq(&'{').is_some() {
        loop {
            skip(text);
            while text.next_if(|c| *c == ',' || c.is_whitespace()).is_some() {}
            if text.next_if_eq(&'}').is_some() || text.peek().is_none() {
                return;
            }
            add_paths(text, before, paths);
            // A new name after `as` does not matter.
            while text.next_if(|c| !matches!(c, ',' | '}')).is_some() {}
        }
    }
    let mut path = before.to_vec();
    let mut word = String::new();
    while let Some(letter) = text.next_if(|c| c.is_alphanumeric() || *c == '_') {
        word.push(letter);
    }
    path.push(word);
    let mut ahead = text.clone();
    if ahead.next() == Some(':') && ahead.next() == Some(':') {
        *text = ahead;
        return add_paths(text, &path, paths);
    }
    paths.push(path);
}

/// The modules that a module uses, including its own submodules. Its parent modules are left out, since a
/// submodule may use them.
fn uses(modules: &Modules, module: &[String]) -> BTreeSet<Vec<String>> {
    let code = &modules[module];
    let mut paths = Vec::new();
    for (at, _) in code.match_indices("::") {
        let is_of_word = |(_, letter): &(usize, char)| letter.is_alphanumeric() || *letter == '_';
        let word = code[..at].char_indices().rev().take_while(is_of_word);
        let begin = word.last().map_or(at, |(begin, _)| begin);
        let word = &code[begin..at];
        let part = [module, &[word.to_owned()]].concat();
        let begins = !code[..begin].ends_with(':') && !word.is_empty();
        if begins && (matches!(word, "crate" | "super" | "self") || modules.contains_key(&part)) {
            add_paths(&mut code[begin..].chars().peekable(), &[], &mut paths);
        }
    }
    let resolve = |path: &Vec<String>| {
        let mut at = module.to_vec();
        for word in path {
            match word.as_str() {
                "crate" => at.clear(),
                "super" => drop(at.pop()),
                "self" => {}
                _ => {
                    at.push(word.clone());
                    if !modules.contains_key(&at) {
                        at.pop();
                        break;
                    }
                }
            }
        }
        at
    };
    let heads = |used: &Vec<String>| module.starts_with(used);
    let used = paths.iter().map(resolve);
    used.filter(|used| used != module && !heads(used)).collect()
}

/// The dependency cycles: each is a set of modules that use each other, directly or indirectly.
fn circles(modules: &Modules) -> BTreeSet<BTreeSet<String>> {
    let used: BTreeMap<_, _> = modules
        .keys()
        .map(|module| (module.clone(), uses(modules, module)))
        .collect();
    let reached = |module| {
        let (mut reached, mut next) = (BTreeSet::new(), vec![module]);
        while let Some(module) = next.pop() {
            next.extend(used[module].iter().filter(|used| reached.insert(*used)));
        }
        reached
    };
    let reached: BTreeMap<_, _> = modules
        .keys()
        .map(|module| (module, reached(module)))
        .collect();
    let circle = |module: &Vec<String>| {
        let both = reached[module]
            .iter()
            .filter(|used| reached[*used].contains(module));
        both.map(|module| module.join("/")).collect::<BTreeSet<_>>()
    };
    let circles = modules.keys().map(circle);
    circles.filter(|circle| !circle.is_empty()).collect()
}

#[test]
fn files_use_each_other_in_no_circle() {
    let mut used = 0;
    for folder in sources() {
        let modules = modules(&folder);
        used += modules
            .keys()
            .map(|module| uses(&modules, module).len())
            .sum::<usize>();
        let circles = circles(&modules);
        assert!(circles.is_empty(), "circles in {folder}: {circles:#?}");
    }
    assert!(used > 1_000, "{used} uses were found");
}

#[test]
fn circles_are_found_however_they_are_written() {
    let module = |path: &str, code: &str| {
        let path = path.split('/').filter(|part| !part.is_empty());
        (path.map(str::to_owned).collect::<Vec<_>>(), code.to_owned())
    };
    let of = |c: &str| {
        let all = [
            module("", "mod a; mod b; mod c; pub use a::A;"),
            module("a", "mod part; use part::P; use crate::b::{self, B};"),
            module("a/part", "use super::A; use super::super::c::C;"),
            module(
                "b",
                "use crate::{c as d, c::C as D}; fn f() -> crate::c::C {}",
            ),
            module("c", c),
        ];
        circles(&all.into_iter().collect())
    };
    let circle = |modules: &[&str]| {
        let modules = modules.iter().map(|module| (*module).to_owned());
        BTreeSet::from([modules.collect::<BTreeSet<_>>()])
    };
    assert_eq!(of("pub struct C;"), BTreeSet::new());
    assert_eq!(of("use crate::{\n    b::B,\n};"), circle(&["b", "c"]));
    assert_eq!(
        of("fn f() { crate::a::part::g(); }"),
        circle(&["a/part", "c"])
    );
}

/// The files that may be longer than [`MAX_LINES`], with the reason.
const LONG: [(&str, &str); 5] = [
    ("crates/stores/src/registry/bugs.rs", "one table"),
    (
        "crates/simulator/src/runner/mod.rs",
        "one state: a run from the first request to the last read",
    ),
    (
        "crates/simulator/src/simulation/mod.rs",
        "one state: time, network and faults of a run",
    ),
    (
        "crates/process/src/idle.rs",
        "the proof that a program is idle, with its tests",
    ),
    (
        "crates/oracles/src/siblings/generate/mod.rs",
        "one simulator, kept apart from that of the program",
    ),
];

/// The most lines of other files.
const MAX_LINES: usize = 600;

#[test]
fn a_long_file_has_a_reason() {
    for file in &source_files() {
        let lines = fs::read_to_string(root().join(file))
            .unwrap()
            .lines()
            .count();
        let listed = LONG.iter().any(|(long, _)| long == file);
        assert_eq!(
            lines > MAX_LINES,
            listed,
            "{file} has {lines} lines: split it, or keep the list of long files true"
        );
    }
}

/// Every name that the command line accepts is in the documentation.
#[test]
fn what_has_a_name_is_documented() {
    let read = |file: &str| fs::read_to_string(root().join(file)).unwrap();
    let (readme, guide) = (read("README.md"), read("docs/reference/faults.md"));
    let dialects = read("docs/reference/messages.md");
    let named = |text: &str, name: &str| text.contains(&format!("`{name}`"));
    for dialect in Dialect::all() {
        let (name, object) = (dialect.name(), dialect.workload().object());
        assert!(
            named(&dialects, name),
            "the dialect {name} is not described"
        );
        assert!(
            dialects.contains(object),
            "no dialect of {object} is described"
        );
    }
    for fault in FaultName::ALL {
        let name = fault.name();
        assert!(
            named(&guide, name),
            "the guide does not name the fault {name}"
        );
    }
    let store_page = ["stores/overview", "stores/demo", "development/planted-bugs"]
        .map(|page| read(&format!("docs/{page}.md")))
        .concat();
    for command in DYNAMO_COMMANDS {
        assert!(
            store_page.contains(&format!("`{command}")),
            "{command} is not described"
        );
    }
    for store in Store::all() {
        assert!(
            store_page.contains(&store.to_string()),
            "the page of the stores does not name {store}"
        );
    }
    for format in FORMATS {
        assert!(
            readme.contains(format.name),
            "the README does not name {}",
            format.name
        );
    }
}

#[test]
fn every_published_crate_has_the_licenses() {
    for (folder, _) in CRATES {
        for license in ["LICENSE-MIT", "LICENSE-APACHE"] {
            let file = root().join(folder).join(license);
            assert!(file.is_file(), "{folder} lacks {license}");
        }
    }
}
