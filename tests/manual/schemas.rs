//! Tests that real reports fit the published schemas.

#![allow(clippy::unwrap_used, reason = "a panic fails the test")]

use serde_json::Value as Json;

use crate::support::{empty_folder, read_json, root, run_line, run_script};

/// The first place at which a value does not fit a part of a schema. It knows the keywords that our schemas use.
fn misfit(schema: &Json, part: &Json, value: &Json) -> Option<String> {
    let list = |keyword: &str| part[keyword].as_array().cloned();
    if let Some(target) = part["$ref"].as_str() {
        return misfit(schema, schema.pointer(&target[1..]).unwrap(), value);
    }
    let types = list("type").or(part.get("type").map(|only| vec![only.clone()]));
    let fits = |option: &Json| misfit(schema, option, value).is_none();
    let mut required = list("required").into_iter().flatten();
    if *part == false
        || types.is_some_and(|types| !types.iter().any(|name| has_type(value, name)))
        || list("enum").is_some_and(|values| !values.contains(value))
        || part.get("const").is_some_and(|only| only != value)
        || list("anyOf")
            .or(list("oneOf"))
            .is_some_and(|options| !options.iter().any(fits))
        || value.is_object() && required.any(|name| value.get(name.as_str().unwrap()).is_none())
    {
        return Some(format!(": {value}"));
    }
    if let Some(items) = value.as_array() {
        return items
            .iter()
            .find_map(|item| misfit(schema, &part["items"], item));
    }
    value.as_object()?.iter().find_map(|(name, field)| {
        let own = part["properties"]
            .get(name)
            .unwrap_or(&part["additionalProperties"]);
        Some(format!(".{name}{}", misfit(schema, own, field)?))
    })
}

fn has_type(value: &Json, name: &Json) -> bool {
    match name.as_str().unwrap() {
        "null" => value.is_null(),
        "boolean" => value.is_boolean(),
        "integer" => value.is_i64() || value.is_u64(),
        "number" => value.is_number(),
        "string" => value.is_string(),
        "array" => value.is_array(),
        _ => value.is_object(),
    }
}

#[track_caller]
fn assert_fits(name: &str, value: &Json) {
    let schema = read_json(&root().join(format!("docs/{name}.schema.json")));
    assert_eq!(misfit(&schema, &schema, value), None);
    assert!(misfit(&schema, &schema, &serde_json::json!({"schema_version": 1})).is_some());
}

#[test]
fn the_verdict_on_each_saved_history_fits() {
    let script = "sibcheck verify --format json corpora/histories/*.jsonl examples/histories/queue.csv no-such-file";
    let report: Json = serde_json::from_str(&run_script(root(), script).stdout).unwrap();
    assert_fits("report", &report);
    let files = report["files"].as_array().unwrap();
    for file in files {
        assert_fits("report", file);
    }
    let verdicts: Vec<_> = files
        .iter()
        .filter_map(|file| file.get("verdict"))
        .collect();
    assert!(verdicts.iter().any(|verdict| verdict["object"] == "queue"));
    for verdict in verdicts {
        assert_fits("verdict", verdict);
    }
}

#[test]
fn the_reports_of_shards_and_of_their_merge_fit() {
    for command in ["check", "fuzz"] {
        let folder = empty_folder(&format!("schemas-{command}"));
        for shard in [1, 2] {
            let search = format!(
                "{command} --store faulty:last-writer-wins --seed 1 --runs 20 --shard {shard}/2"
            );
            run_line(
                &folder,
                &format!("{search} --format json --output {shard}.json"),
            )
            .expect(1, &[]);
            assert_fits("report", &read_json(&folder.join(format!("{shard}.json"))));
        }
        let merged = run_line(&folder, "merge 1.json 2.json").expect(1, &[]);
        assert_fits("report", &serde_json::from_str(&merged.stdout).unwrap());
    }
}
