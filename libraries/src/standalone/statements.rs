//! Writes calls as statements. A result that only the next call uses is nested in it.

use serde_json::Value as Json;

use super::TestInput;
use crate::{
    adapter::Language,
    compiled::{AdapterCall, Argument, ResultUse, Variable},
    contract::Model,
    describe::{argument_source, variable_name},
};

/// An expression, and what becomes of it.
pub(super) struct Statement {
    /// The variable that it is assigned to. The compared results go to `expected` and `actual`.
    pub(super) target: Option<String>,
    pub(super) code: String,
    /// How often it is executed.
    pub(super) times: usize,
    /// The calls of the function `body`, which it passes to a transaction.
    pub(super) body: Vec<String>,
}

/// How often the value that a variable has before some calls is used in them.
fn uses(variable: Variable, calls: &[AdapterCall<'_>]) -> usize {
    let end = calls
        .iter()
        .position(|call| call.target == ResultUse::Store(variable))
        .map_or(calls.len(), |at| at + 1);
    let is_use = |argument: &&Argument| match argument {
        Argument::List { variables } => variables.contains(&variable),
        other => **other == Argument::Variable(variable),
    };
    calls[..end]
        .iter()
        .flat_map(|call| &call.arguments)
        .filter(is_use)
        .count()
}

impl TestInput<'_> {
    /// The statements of all calls. The names of the adapter's functions get a prefix.
    pub(super) fn statements(&self, language: Language, prefix: &str) -> Vec<Statement> {
        let model = self.contract.model;
        let source = |argument: &Argument| match argument {
            Argument::Body { .. } => "body".to_owned(),
            other => argument_source(other, model, &|value: &Json| {
                language.spell(&value.to_string())
            }),
        };
        let mut all = Vec::new();
        let mut nested: Option<(Argument, String)> = None;
        let mut body = Vec::new();
        let mut done = 0;
        for run in self
            .calls
            .chunk_by(|one, next| one == next && one.target != ResultUse::Report)
        {
            let call = &run[0];
            done += run.len();
            let rest = &self.calls[done..];
            if let Some(Argument::Body { calls }) = call.arguments.last() {
                body.extend(calls.iter().map(|(function, arguments)| {
                    self.expression(
                        language,
                        prefix,
                        function,
                        &arguments.iter().map(source).collect::<Vec<_>>(),
                    )
                }));
            }
            let arguments: Vec<_> = call
                .arguments
                .iter()
                .map(|argument| {
                    nested
                        .take_if(|(own, _)| own == argument)
                        .map_or_else(|| source(argument), |(_, code)| code)
                })
                .collect();
            let code = self.expression(language, prefix, call.function, &arguments);
            let target = match call.target {
                ResultUse::Store(variable)
                    if !model.is_clock()
                        && call.function != "new"
                        && call.function != "load"
                        && uses(variable, rest) == 1
                        && rest[0].step == call.step
                        && rest[0].arguments.contains(&Argument::Variable(variable)) =>
                {
                    nested = Some((Argument::Variable(variable), code));
                    continue;
                }
                ResultUse::Store(variable) => Some(variable_name(variable, model)),
                ResultUse::Report if Some(done - 1) == self.earlier => Some("expected".to_owned()),
                ResultUse::Report if rest.is_empty() => Some("actual".to_owned()),
                _ => None,
            };
            let code = match self.conversion() {
                Some(helper) if call.target == ResultUse::Report && target.is_some() => {
                    format!("{helper}({code})")
                }
                _ => code,
            };
            all.push(Statement {
                target,
                code,
                times: run.len(),
                body: std::mem::take(&mut body),
            });
        }
        all
    }

    fn expression(
        &self,
        language: Language,
        prefix: &str,
        function: &str,
        arguments: &[String],
    ) -> String {
        let list = arguments.join(", ");
        if function == "copy" && !self.contract.has("copy") {
            return match language {
                _ if !self.about.needs_copies => list,
                Language::Python => format!("deepcopy({list})"),
                Language::JavaScript => format!("deepCopy({list})"),
            };
        }
        let code = format!(
            "{}{prefix}{function}({list})",
            if self.is_awaited(function) {
                "await "
            } else {
                ""
            }
        );
        match language {
            _ if !self.about.in_place.iter().any(|name| name == function) => code,
            Language::Python => format!("_either({code}, {})", arguments[0]),
            Language::JavaScript => format!("{code} ?? {}", arguments[0]),
        }
    }

    /// The helper that gives the compared results the form in which sibcheck has compared them.
    fn conversion(&self) -> Option<&'static str> {
        let is_scalar = |value: &Json| !value.is_array() && !value.is_object();
        let (_, actual) = self.finding.values.as_ref()?;
        match (self.calls.last()?.function, self.contract.model) {
            ("compare", _) => Some("_order"),
            (_, Model::Siblings | Model::Set) => Some("_elements"),
            (_, Model::Map) => Some("_entries"),
            (_, model) => (model == Model::Opaque || !is_scalar(actual)).then_some("_plain"),
        }
    }
}

/// The definitions that some code uses, directly or through each other. Each has a name, and uses only earlier ones.
pub(super) fn used_helpers<'h>(helpers: &[(&str, &'h str)], code: &str) -> Vec<&'h str> {
    let mut used: Vec<&str> = Vec::new();
    for (name, definition) in helpers.iter().rev() {
        if code.contains(name) || used.iter().any(|other| other.contains(name)) {
            used.insert(0, definition.trim());
        }
    }
    used
}
