//! Standalone tests in JavaScript and TypeScript.

use std::collections::BTreeSet;

use serde_json::json;

use super::{TestInput, statements::used_helpers};
use crate::{
    adapter::{JAVASCRIPT_VALUES, Language},
    assertion::{Mismatch, Test},
    contract::Model,
};

/// The names of the first paragraphs of [`JAVASCRIPT_VALUES`].
const SHARED: [&str; 3] = ["Misuse(", "deepCopy(", "toJson("];

const HELPERS: [(&str, &str); 4] = [
    (
        "_order(",
        r#"const _order = (result) => result.toLowerCase?.() ?? (result < 0 ? "before" : result > 0 ? "after" : "equal");"#,
    ),
    (
        "_plain(",
        "const _plain = (value) => JSON.parse(toJson(value));",
    ),
    (
        "_elements(",
        "const _elements = (values) => _plain(values ?? []).sort();",
    ),
    (
        "_entries(",
        "const _entries = (map) => JSON.parse(toJson(map ?? {}), (_, item) => (Array.isArray(item) ? item.sort() : item));",
    ),
];

/// The file's name, and its forms: with the adapter's code, and with an import of it.
pub(super) fn forms(case: &TestInput<'_>) -> (&'static str, Vec<String>) {
    let is_typed = case.adapter.path.to_string_lossy().ends_with("ts");
    let file = if is_typed { "repro.mts" } else { "repro.mjs" };
    let name = if case.source.contains("adapter =") || case.source.contains("adapter:") {
        "subject"
    } else {
        "adapter"
    };
    let path = json!(case.path_to(&case.adapter.path));
    let source = format!("\n{}", case.source.trim_end()).replacen("\n#!", "\n// #!", 1);
    let included = if source.contains("export default ") {
        with_moved_imports(case, source).replace("export default ", &format!("const {name} = "))
    } else if source.contains("\nexport ") {
        format!(
            "{}\nimport * as {name} from \"./{file}\";",
            with_moved_imports(case, source)
        )
    } else {
        format!(
            "const require = (await import(\"node:module\")).createRequire(new URL({path}, import.meta.url));\n\
             const exports = {{}};\nconst module = {{ exports }};{source}\nconst {name} = module.exports.default ?? module.exports;"
        )
    };
    let linked = format!(
        "const loaded = await import({path});\nconst {name} = loaded.default?.default ?? loaded.default ?? loaded;"
    );
    // It comes first, since a library may keep a reference to `Math.random`.
    let seeding = case.finding.script.seed.and(shared_values().last());
    let seeding = seeding.map_or_else(String::new, |code| {
        format!("{}\nconst seedRandom = replaceRandom();\n", code.trim_end())
    });
    let form = |adapter| {
        format!(
            "{}{seeding}{adapter}\n\n{}",
            case.header("//"),
            test(case, name)
        )
    };
    (file, vec![form(included), form(linked)])
}

/// The definitions in [`JAVASCRIPT_VALUES`].
fn shared_values() -> impl Iterator<Item = &'static str> {
    JAVASCRIPT_VALUES
        .split("\n\n")
        .filter_map(|paragraph| Some(paragraph.split_once("export ")?.1))
}

/// Lets relative imports start from the test's folder.
fn with_moved_imports(case: &TestInput<'_>, mut source: String) -> String {
    let folder = case.path_to(&case.adapter.path.with_file_name(""));
    for keyword in ["from ", "import ", "import("] {
        for quote in ['"', '\''] {
            source = source.replace(
                &format!("{keyword}{quote}."),
                &format!("{keyword}{quote}{}/.", folder.escape_default()),
            );
        }
    }
    source
}

/// A block with the calls on the adapter of this name.
fn test(case: &TestInput<'_>, name: &str) -> String {
    let mut lines = Vec::from_iter(
        case.finding
            .script
            .seed
            .map(|seed| format!("seedRandom({seed})")),
    );
    let mut variables = BTreeSet::new();
    for statement in case.statements(Language::JavaScript, &format!("{name}.")) {
        let body = statement.body.join(", ");
        let keyword = if body.contains("await ") {
            "async "
        } else {
            ""
        };
        let mut code = statement
            .code
            .replace(", body)", &format!(", {keyword}() => [{body}])"));
        if let Some(target) = statement.target {
            code = format!("{target} = {code}");
            variables.insert(target);
        }
        lines.push(match statement.times {
            1 => code,
            times => format!("for (let i = 0; i < {times}; i++) {code}"),
        });
    }
    lines.insert(0, format!("let {}", Vec::from_iter(variables).join(", ")));
    if let Some(mismatch) = case.mismatch() {
        lines.insert(
            0,
            "const { strict: assert } = await import(\"node:assert\")".to_owned(),
        );
        lines.push(assertion(mismatch, case.contract.model));
    }
    let code = lines.join(";\n") + ";";
    let helpers: Vec<_> = SHARED
        .into_iter()
        .zip(shared_values())
        .chain(HELPERS)
        .collect();
    let block = [used_helpers(&helpers, &code), vec![&code]]
        .concat()
        .join("\n");
    format!("{{\n  {}\n}}\n", block.replace('\n', "\n  "))
}

fn assertion(
    Mismatch {
        test,
        expected,
        law,
        ..
    }: &Mismatch,
    model: Model,
) -> String {
    let condition = match test {
        Test::Equals => return format!("assert.deepEqual(actual, {expected}, {law:?})"),
        Test::Among(values) => format!("{values}.includes(actual)"),
        Test::SameAs(_) => return format!("assert.deepEqual(actual, expected, {law:?})"),
        Test::SameOrder(_, [a, b]) => format!(
            "(actual.indexOf({a}) < actual.indexOf({b})) === (expected.indexOf({a}) < expected.indexOf({b}))"
        ),
        Test::Count(value, least, most) => {
            let is_it = if value.is_string() {
                format!("item === {value}")
            } else {
                format!("toJson(item) === toJson({value})")
            };
            format!(
                "{}.includes([...(actual ?? [])].filter((item) => {is_it}).length)",
                json!((*least..=*most).collect::<Vec<_>>())
            )
        }
        Test::Lacks(escape) => format!("![...actual].includes(\"{escape}\")"),
        Test::Has(key, has) if model == Model::Set => {
            format!("actual.includes({}) === {has}", json!(key))
        }
        Test::Has(key, has) => format!("{} in actual === {has}", json!(key)),
        Test::OneOf(key, values) => format!(
            "{values}.map(toJson).includes(toJson(actual[{}]))",
            json!(key)
        ),
    };
    format!("assert({condition}, `{law}: ${{JSON.stringify(actual)}}`)")
}
