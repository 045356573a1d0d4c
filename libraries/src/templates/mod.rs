//! Writes a new adapter, which the user fills in.

use std::path::Path;

use crate::{adapter::Language, contract::Model, signatures::Signature, toolchain::Toolchain};

/// The comment on the unit of a text.
const UNITS: &str = "what positions count: code-points, utf-16 or utf-8";

/// An adapter to fill in for a file of this name, if that is one of a new adapter.
pub fn template(path: &Path, model: Model) -> Option<String> {
    match (Language::of(path), Toolchain::of(path)) {
        (Some(Language::JavaScript), _)
            if !["mjs", "mts", "ts"].contains(&path.extension()?.to_str()?) =>
        {
            None
        }
        (Some(language), _) => Some(language.template(model)),
        (_, Some(Toolchain::Go)) => Some(go(model)),
        (_, Some(Toolchain::Java)) => Some(java(model, path.file_stem()?.to_str()?)),
        (None, None) => None,
    }
}

/// The functions of a model, each with whether a first adapter needs it.
fn functions(model: Model) -> Vec<(Signature, bool)> {
    let (mut all, required) = model.signatures();
    if model == Model::Opaque {
        all.push((
            "change",
            "replica, n, value",
            "changes the replica by a number and a string, and returns the update",
        ));
    }
    let with_need = |(at, signature): (usize, Signature)| {
        (
            signature,
            at < required || ["state", "merge", "receive", "change"].contains(&signature.0),
        )
    };
    all.into_iter().enumerate().map(with_need).collect()
}

/// The options that adapters of a model often need, each with when.
const fn options(model: Model) -> &'static [(&'static str, &'static str)] {
    match model {
        Model::Clock => &[
            ("names = \"any\"", "if actors may have any names"),
            ("max_entries = 10", "if larger clocks are pruned"),
        ],
        Model::ProcessClock => &[
            (
                "detects_concurrency = false",
                "for a Lamport or hybrid clock",
            ),
            ("receive_ticks = false", "if a receipt is no event"),
        ],
        Model::Siblings => &[("whole_state = true", "if a state holds all keys")],
        Model::Counter => &[
            ("max_counter = 2147483647", "if it has only 32 bits"),
            ("delivery = \"causal\"", "if apply refuses early updates"),
        ],
        Model::Set | Model::Map => &[
            (
                "policy = \"add-wins\"",
                "or \"remove-wins\": checks exact values",
            ),
            ("delivery = \"causal\"", "if apply refuses early updates"),
        ],
        _ => &[("delivery = \"causal\"", "if apply refuses early updates")],
    }
}

/// The type of a parameter or of a function's result in Go and in Java. `T` stands for a type of the library.
fn types(name: &str, model: Model) -> [&'static str; 2] {
    match name {
        "node" | "actor" | "key" | "value" | "text" | "element" | "compare" => ["string", "String"],
        "n" | "at" | "count" => ["int", "int"],
        "body" => ["func()", "Runnable"],
        "amount" | "ms" | "events" | "physical" | "hash_of" => ["int64", "long"],
        "descends" | "equal" => ["bool", "boolean"],
        "counters" => ["map[string]uint64", "Map<String, Long>"],
        "contexts" => ["[]T", "List<T>"],
        "save" | "saved" => ["[]byte", "byte[]"],
        "read" if matches!(model, Model::Siblings | Model::Set | Model::List) => {
            ["[]string", "List<String>"]
        }
        "read" | "read_at" => ["any", "Object"],
        "merge" if model == Model::Clock => ["T", "T"],
        "write" | "delete" | "reconcile" | "merge" | "apply" | "set_time" | "advance" => {
            ["", "void"]
        }
        _ => ["T", "T"],
    }
}

fn parameters(list: &str, write: impl Fn(&str) -> String) -> String {
    list.split(", ")
        .filter(|name| !name.is_empty())
        .map(write)
        .collect::<Vec<_>>()
        .join(", ")
}

fn go(model: Model) -> String {
    let mut lines = vec![format!("\"model\": \"{model}\",")];
    lines.extend((model == Model::Text).then(|| format!("\"unit\": \"utf-8\", // {UNITS}")));
    lines.extend(
        (model == Model::Opaque).then(|| "\"operations\": []string{\"change\"},".to_owned()),
    );
    lines.extend(
        options(model)
            .iter()
            .map(|(option, when)| format!("// \"{}, // {when}", option.replacen(" = ", "\": ", 1))),
    );
    for ((name, list, what), is_needed) in functions(model) {
        let (list, result) = (
            parameters(list, |name| format!("{name} {}", types(name, model)[0])),
            types(name, model)[0],
        );
        let (head, mark) = (
            format!("func({list}) {result}"),
            if is_needed { "" } else { "// " },
        );
        lines.push(format!(
            "{mark}\"{name}\": {} {{ panic(Misuse(\"fill in the adapter\")) }}, // {what}",
            head.trim_end()
        ));
    }
    format!(
        "//go:build ignore\n\n// An adapter for `sibcheck check --library`. Import your library, and replace each T by its types.\n\
         package main\n\ntype T = any\ntype Misuse string\n\nvar Adapter = map[string]any{{\n\t{}\n}}\n",
        lines.join("\n\t")
    )
}

fn java(model: Model, class: &str) -> String {
    let camel_case = |name: &str| {
        let mut words = name.split('_');
        let first = words.next().unwrap_or_default().to_owned();
        words.fold(first, |name, word| {
            name + &word[..1].to_uppercase() + &word[1..]
        })
    };
    let mut lines = vec![format!("public static String model = \"{model}\";")];
    lines.extend(
        (model == Model::Text)
            .then(|| format!("public static String unit = \"utf-16\"; // {UNITS}")),
    );
    lines.extend(
        (model == Model::Opaque)
            .then(|| "public static String[] operations = {\"change\"};".to_owned()),
    );
    for (option, when) in options(model) {
        let (name, value) = option.split_once(" = ").unwrap_or_default();
        lines.push(format!(
            "// public static Object {} = {value}; // {when}",
            camel_case(name)
        ));
    }
    for ((name, list, what), is_needed) in functions(model) {
        let (list, result) = (
            parameters(list, |name| format!("{} {name}", types(name, model)[1])),
            types(name, model)[1],
        );
        let (name, mark) = (
            if name == "new" {
                "create".to_owned()
            } else {
                camel_case(name)
            },
            if is_needed { "" } else { "// " },
        );
        lines.push(format!(
            "{mark}public static {result} {name}({list}) {{ throw new Misuse(); }} // {what}"
        ));
    }
    format!(
        "// An adapter for `sibcheck check --library`. Import your library, and replace each T by its types.\n\
         import java.util.*;\n\npublic class {class} {{\n    interface T {{}}\n    \
         static class Misuse extends Error {{ Misuse() {{ super(\"fill in the adapter\"); }} }}\n\n    {}\n}}\n",
        lines.join("\n    ")
    )
}

impl Language {
    /// An adapter to fill in. Optional functions and options are commented out.
    fn template(self, model: Model) -> String {
        let functions = functions(model);
        let (mark, indent, end) = if self == Self::Python {
            ("#", "", "")
        } else {
            ("//", "  ", ",")
        };
        let mut lines = vec![self.spell(&format!("model = \"{model}\"{end}"))];
        if model == Model::Opaque {
            lines.push(self.spell(&format!("operations = [\"change\"]{end}")));
        }
        if model == Model::Text {
            let unit = if self == Self::Python {
                "code-points"
            } else {
                "utf-16"
            };
            lines.push(self.spell(&format!("unit = \"{unit}\"{end}  {mark} {UNITS}")));
        }
        let options = options(model);
        lines.extend(
            options
                .iter()
                .map(|(option, when)| format!("{mark} {}{end}  {mark} {when}", self.spell(option))),
        );
        for ((name, parameters, what), is_needed) in functions {
            let code = match self {
                Self::Python => format!(
                    "def {name}({parameters}):\n    raise NotImplementedError(\"fill in the adapter\")"
                ),
                Self::JavaScript => {
                    format!(
                        "{name}({parameters}) {{\n  throw new Misuse(\"fill in the adapter\");\n}},"
                    )
                }
            };
            lines.extend([
                String::new(),
                format!(
                    "{mark} {} {what}.",
                    if is_needed { "It" } else { "Optional. It" }
                ),
            ]);
            lines.extend(code.lines().map(|line| {
                if is_needed {
                    line.to_owned()
                } else {
                    format!("{mark} {line}")
                }
            }));
        }
        let lines: Vec<_> = lines
            .iter()
            .map(|line| format!("{indent}{line}").trim_end().to_owned())
            .collect();
        let (title, body) = (
            "An adapter for `sibcheck check --library`. Import your library, and fill it in.",
            lines.join("\n"),
        );
        match self {
            Self::Python => format!("\"\"\"{title}\"\"\"\n\n{body}\n"),
            Self::JavaScript => format!(
                "// {title}\nclass Misuse extends Error {{}}\n\nexport default {{\n{body}\n}};\n"
            ),
        }
    }
}
