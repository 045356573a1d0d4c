//! Standalone tests in Python.

use serde_json::{Value as Json, json};

use super::{TestInput, statements::used_helpers};
use crate::{
    adapter::Language,
    assertion::{Mismatch, Test},
};

/// They avoid the names `set` and `list`, which an adapter may define.
const HELPERS: [(&str, &str); 6] = [
    ("deepcopy(", "from copy import deepcopy"),
    (
        "_either(",
        "def _either(result, changed):\n    return changed if result is None else result",
    ),
    (
        "_order(",
        r#"
def _order(result):
    if type(result) in (int, float):
        return "before" if result < 0 else "after" if result > 0 else "equal"
    return getattr(result, "name", result).lower()"#,
    ),
    (
        "_plain(",
        r#"
def _plain(value):
    if hasattr(value, "items"):
        return {key: _plain(item) for key, item in value.items()}
    if isinstance(value, str) or not hasattr(value, "__iter__"):
        return value
    items = [_plain(item) for item in value]
    return sorted(items, key=repr) if hasattr(value, "issubset") else items"#,
    ),
    (
        "_elements(",
        "def _elements(values):\n    return sorted(_plain(values) or [], key=repr)",
    ),
    (
        "_entries(",
        r#"
def _entries(values):
    entries = (_plain(values) or {}).items()
    return {key: _elements(item) if hasattr(item, "sort") else item for key, item in entries}"#,
    ),
];

/// The file's name, and its forms: alone, with the folders of local modules, and with the adapter in its own file.
pub(super) fn forms(case: &TestInput<'_>) -> (&'static str, Vec<String>) {
    let source = case
        .source
        .replace("__name__ == \"__main__\"", "False")
        .replace("__name__ == '__main__'", "False");
    let (futures, source): (Vec<_>, Vec<_>) = source
        .split_inclusive('\n')
        .partition(|line| line.starts_with("from __future__ "));
    let source = source.concat();
    let place = |path| {
        format!(
            "os.path.join(os.path.dirname(__file__), {})",
            json!(case.path_to(path))
        )
    };
    let beside = case.adapter.path.with_file_name("");
    let mut folders = vec![place(&beside), place(&case.adapter.folder)];
    folders.dedup();
    let paths = format!(
        "import os\nimport sys\n\nsys.path[:0] = [{}]\n",
        folders.join(", ")
    );
    let linked = format!(
        "import runpy\n{paths}adapter = runpy.run_path({})\nglobals().update(item for item in adapter.items() if item[0][0] != \"_\")",
        place(&case.adapter.path)
    );
    let form = |adapter: &str| {
        format!(
            "{}{}{}\n\n\n{}",
            case.header("#"),
            futures.concat(),
            adapter.trim_end(),
            test(case)
        )
    };
    (
        "repro.py",
        vec![
            form(&source),
            form(&format!("{paths}\n{source}")),
            form(&linked),
        ],
    )
}

fn test(case: &TestInput<'_>) -> String {
    let keyword = |lines: &[String]| {
        if lines.iter().any(|line| line.contains("await ")) {
            "async def"
        } else {
            "def"
        }
    };
    let mut lines = Vec::new();
    if let Some(seed) = case.finding.script.seed {
        lines.extend(["import random".to_owned(), format!("random.seed({seed})")]);
    }
    for statement in case.statements(Language::Python, "") {
        if !statement.body.is_empty() {
            lines.push(format!(
                "{} body(*_):\n        return [{}]",
                keyword(&statement.body),
                statement.body.join(", ")
            ));
        }
        let code = statement.target.map_or_default(|target| target + " = ") + &statement.code;
        lines.push(match statement.times {
            1 => code,
            times => format!("for _ in range({times}):\n        {code}"),
        });
    }
    lines.extend(case.mismatch().map(assertion));
    let call = format!("test_{}()", case.finding.kind.replace(' ', "_"));
    let function = format!("{} {call}:\n    {}", keyword(&lines), lines.join("\n    "));
    let (imports, start) = if function.starts_with("async") {
        ("asyncio, ", format!("asyncio.run({call})"))
    } else {
        ("", call)
    };
    let seed = json!(case.adapter.hash_seed());
    let main = format!(
        r#"if __name__ == "__main__":
    import {imports}os, sys

    if os.environ.get("PYTHONHASHSEED") != {seed}:  # It decides the order of sets.
        os.execve(sys.executable, [sys.executable, *sys.argv], {{**os.environ, "PYTHONHASHSEED": {seed}}})
    {start}
"#
    );
    [used_helpers(&HELPERS, &function), vec![&function, &main]]
        .concat()
        .join("\n\n\n")
}

fn assertion(
    Mismatch {
        test,
        expected,
        law,
        ..
    }: &Mismatch,
) -> String {
    let condition = match test {
        Test::Equals => format!("actual == {}", literal(expected)),
        Test::Among(values) => format!("actual in {values}"),
        Test::SameAs(_) => "actual == expected".to_owned(),
        Test::SameOrder(_, [a, b]) => format!(
            "(actual.index({a}) < actual.index({b})) == (expected.index({a}) < expected.index({b}))"
        ),
        Test::Count(value, least, most) => format!(
            "{least} <= [repr(item) for item in actual or []].count(repr({})) <= {most}",
            literal(value)
        ),
        Test::Lacks(escape) => format!("\"{escape}\" not in actual"),
        Test::Has(key, has) => {
            format!("{} {}in actual", json!(key), if *has { "" } else { "not " })
        }
        Test::OneOf(key, values) => format!("actual[{}] in {values}", json!(key)),
    };
    let other = if matches!(test, Test::SameAs(_) | Test::SameOrder(..)) {
        ", expected"
    } else {
        ""
    };
    format!("assert {condition}, ({law:?}, actual{other})")
}

fn literal(value: &Json) -> String {
    if value.is_string() {
        value.to_string()
    } else {
        Language::Python.spell(&value.to_string())
    }
}
