//! Writes a finding as a test in the adapter's language, which needs no sibcheck.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};

use crate::{
    adapter::{JAVASCRIPT_VALUES, Language},
    assertion::{Assertion, Expected, Mismatch, Test},
    contract::{Contract, Model},
    describe::{source, variable_name},
    finding::{Failure, Finding, Run},
    models::compile,
    program::{Call, Machine, Program, Target},
};

/// The calls of a program up to its failing one, without the reads that the failure does not compare.
fn without_other_reads<'c>(
    program: &Program<'c>,
    last: usize,
    earlier: Option<usize>,
) -> Program<'c> {
    let (mut short, mut assertions) = (Program::default(), program.assertions.iter().peekable());
    for (at, call) in program.calls[..=last].iter().enumerate() {
        if let Some((_, assertion)) = assertions.next_if(|(read, _)| *read == at) {
            if at != last && Some(at) != earlier {
                continue;
            }
            let same_as = assertion
                .same_as
                .filter(|_| at == last && earlier.is_some())
                .map(|(_, law)| (0, law));
            short.assertions.push((
                short.calls.len(),
                Assertion {
                    same_as,
                    // An order that follows from other results cannot be checked without them.
                    value: assertion
                        .value
                        .clone()
                        .filter(|value| !matches!(value, Expected::Consistent { .. })),
                },
            ));
        }
        short.calls.push(call.clone());
    }
    short
}

impl Language {
    /// Rewrites an option or a constant of JSON in this language.
    pub fn spell(self, code: &str) -> String {
        match self {
            Self::Python => code
                .replace("true", "True")
                .replace("false", "False")
                .replace("null", "None"),
            Self::JavaScript => code.replace(" = ", ": "),
        }
    }

    /// The file name of a standalone test. No test runner discovers it by itself.
    pub const fn test_file(self) -> &'static str {
        match self {
            Self::Python => "repro.py",
            Self::JavaScript => "repro.mjs",
        }
    }

    /// A test that fails as the finding does. It loads the adapter from this path.
    pub fn test(self, finding: &Finding, machine: &mut dyn Machine, adapter: &str) -> String {
        let (contract, (last, failure)) = (machine.contract().clone(), &finding.failure);
        let mut program = compile(&finding.script, &contract);
        program.calls.truncate(last + 1);
        let mut earlier = match failure {
            Failure::Mismatch(Mismatch {
                test: Test::SameAs(at),
                ..
            }) => Some(program.assertions[*at].0),
            _ => None,
        };
        let is_of_order = program.assertions.iter().any(|(at, assertion)| {
            at == last && matches!(assertion.value, Some(Expected::Consistent { .. }))
        });
        let actual = finding.values.as_ref().map(|(_, actual)| actual);
        // A read may have an effect that the failure needs.
        let short = without_other_reads(&program, *last, earlier);
        if Run::of(machine, &short, finding.is_hang()).is_ok_and(|run| {
            run.failure.map(|(_, failure)| failure.kind()) == Some(finding.kind)
                || is_of_order && run.results.last() == actual
        }) {
            (earlier, program) = (earlier.map(|_| short.assertions[0].0), short);
        }
        let (mut lines, mut variables, mut at) = (Vec::new(), BTreeSet::new(), 0);
        for run in program
            .calls
            .chunk_by(|one, next| one == next && one.target != Target::Report)
        {
            let target = match run[0].target {
                Target::Store(variable) => Some(variable_name(variable, contract.model)),
                Target::Report if Some(at) == earlier => Some("expected".to_owned()),
                Target::Report if at + 1 == program.calls.len() => Some("actual".to_owned()),
                _ => None,
            };
            lines.push(self.statement(run, target.as_deref(), &contract));
            variables.extend(target);
            at += run.len();
        }
        if let Failure::Mismatch(mismatch) = failure {
            lines.push(self.assertion(mismatch, contract.model));
        }
        let (template, separator) = match self {
            Self::Python => (include_str!("hosts/test.py.in"), "\n    "),
            Self::JavaScript => (include_str!("hosts/test.mjs.in"), ";\n  "),
        };
        let parts = template.split('@').map(|part| match part {
            "HEADLINE" => finding.headline(),
            "ADAPTER" => json!(adapter).to_string(),
            "NAME" => finding.kind.replace(' ', "_"),
            "VARIABLES" => variables.iter().cloned().collect::<Vec<_>>().join(", "),
            "PRELUDE" => self.prelude(&contract),
            "BODY" => lines.join(separator),
            "VALUES" => JAVASCRIPT_VALUES.replace("export ", ""),
            text => text.to_owned(),
        });
        parts.collect()
    }

    /// The helpers with which a test accepts the same forms of results as a host.
    fn prelude(self, contract: &Contract) -> String {
        let (order, in_place) = match self {
            Self::Python => (
                include_str!("hosts/order.py.in"),
                include_str!("hosts/in_place.py.in"),
            ),
            Self::JavaScript => (
                include_str!("hosts/order.mjs.in"),
                include_str!("hosts/in_place.mjs.in"),
            ),
        };
        let helpers = [
            (contract.has("compare"), order),
            (contract.model == Model::Clock, in_place),
        ];
        helpers
            .into_iter()
            .filter(|(is_needed, _)| *is_needed)
            .map(|(_, code)| code)
            .collect()
    }

    /// The statement for equal calls in a row.
    fn statement(self, calls: &[Call<'_>], target: Option<&str>, contract: &Contract) -> String {
        let (call, is_python) = (&calls[0], self == Self::Python);
        let code = source(call, contract.model, &|value: &Json| {
            self.spell(&value.to_string())
        });
        let mut code = match (call.function == "copy" && !contract.has("copy"), is_python) {
            (true, true) => format!("deep{code}"),
            (true, false) => code.replacen("copy", "deepCopy", 1),
            (false, true) => format!("adapter.{code}"),
            (false, false) => format!("await adapter.{code}"),
        };
        if call.target == Target::Report && target.is_some() {
            code = match (contract.model, is_python) {
                (Model::Clock | Model::ProcessClock | Model::Siblings, _)
                    if call.function == "compare" =>
                {
                    format!("order({code})")
                }
                (Model::Clock | Model::ProcessClock, _) => code,
                (Model::Siblings, true) => format!("list({code} or [])"),
                (Model::Set, true) => format!("sorted({code} or [])"),
                (Model::Siblings | Model::Set, false) => format!("[...(({code}) ?? [])].sort()"),
                (Model::Map, true) => format!(
                    "{{k: sorted(v) if isinstance(v, (list, set, tuple)) else deepcopy(v) for k, v in {code}.items()}}"
                ),
                (Model::Map, false) => format!(
                    "JSON.parse(toJson({code}), (_, v) => (Array.isArray(v) ? v.sort() : v))"
                ),
                (_, true) => format!("deepcopy({code})"),
                (_, false) => format!("JSON.parse(toJson({code}))"),
            };
        }
        let code = target.map_or(code.clone(), |target| format!("{target} = {code}"));
        match calls.len() {
            1 => code,
            times if is_python => format!("for _ in range({times}):\n        {code}"),
            times => format!("for (let i = 0; i < {times}; i++) {code}"),
        }
    }

    fn assertion(self, Mismatch { test, expected, .. }: &Mismatch, model: Model) -> String {
        match (self, test) {
            (Self::Python, Test::Equals) => format!(
                "assert actual == {}, actual",
                self.spell(&expected.to_string())
            ),
            (Self::Python, Test::Count(value, least, most)) => format!(
                "assert {least} <= [*map(repr, actual)].count(repr({})) <= {most}, actual",
                self.spell(&value.to_string())
            ),
            (Self::JavaScript, Test::Count(value, least, most)) => format!(
                "const times = actual.filter((value) => toJson(value) === toJson({value})).length;\n  \
                 assert.ok({least} <= times && times <= {most}, toJson(actual))"
            ),
            (Self::Python, Test::SameAs(_)) => {
                "assert actual == expected, (actual, expected)".to_owned()
            }
            (Self::Python, Test::Has(key, has)) => format!(
                "assert {key:?} {}in actual, actual",
                if *has { "" } else { "not " }
            ),
            (Self::Python, Test::OneOf(key, values)) => {
                format!("assert actual[{key:?}] in {values}, actual")
            }
            (Self::JavaScript, Test::Equals) => format!("assert.deepEqual(actual, {expected})"),
            (Self::JavaScript, Test::SameAs(_)) => "assert.deepEqual(actual, expected)".to_owned(),
            (Self::JavaScript, Test::Has(key, has)) if model == Model::Set => {
                format!("assert.equal(actual.includes({key:?}), {has}, toJson(actual))")
            }
            (Self::JavaScript, Test::Has(key, has)) => {
                format!("assert.equal({key:?} in actual, {has}, toJson(actual))")
            }
            (Self::JavaScript, Test::OneOf(key, values)) => format!(
                "assert.ok({values}.map(toJson).includes(toJson(actual[{key:?}])), toJson(actual))"
            ),
        }
    }
}
