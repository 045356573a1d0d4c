//! What the user says about a history.

use serde_json::Value as Json;
use sibcheck_checkers::{
    CheckedHistory, Claim,
    registers::Budget,
    sequential::{Exchange, SequentialHistory},
    transactions::Level,
};

use super::{ClaimOrLevel, Error, Input};
use crate::{
    import::{
        self, FieldRole, Filter, OutcomeRule, Role,
        mapping::{
            hints::{Hint, Hints},
            outcome::plain,
        },
    },
    models::{self, BuiltIn, Convention},
};

/// A sequential model that the user has written.
pub trait OwnModel {
    /// Its name in reports.
    fn name(&self) -> String;

    /// Checks the history of the named file for linearizability.
    ///
    /// # Errors
    ///
    /// When the model fails, or does not fit the history.
    fn check(
        &self,
        file: &str,
        history: SequentialHistory,
        budget: Budget,
    ) -> Result<CheckedHistory<Exchange>, Error>;
}

/// The options of [`verify`](super::verify). Most are flags of `sibcheck verify`, whose help describes them.
#[derive(Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub struct Options<'a> {
    /// The claim or level to check.
    pub claim: Option<ClaimOrLevel>,
    /// Whether a claim that an object lacks is checked as far as it applies. Otherwise it is an error.
    pub allows_any_claim: bool,
    /// The level for transactions, if neither the user nor the file names one.
    pub default_level: Option<Level>,
    /// Whether to find the strongest claim that holds.
    pub strongest: bool,
    /// Whether reads at one node must never go back.
    pub replica_monotonic: bool,
    /// The built-in model.
    pub model: Option<BuiltIn>,
    /// The user's model.
    pub own_model: Option<&'a dyn OwnModel>,
    /// The other files of the history, if several are joined.
    pub joined: Option<&'a [&'a dyn Input]>,
    /// Whether other files are checked too, each by itself.
    pub is_one_of_several: bool,
    /// The filter for each record.
    pub filter: Option<&'a dyn Filter>,
    /// Whether the filter gets each line as a string.
    pub has_raw_input: bool,
    /// The conventions of the model.
    pub conventions: Vec<Convention>,
    /// The roles of fields.
    pub fields: Vec<FieldRole>,
    /// The meanings of the names of functions.
    pub functions: Vec<FieldRole>,
    /// The meanings of statuses and errors.
    pub outcomes: Vec<OutcomeRule>,
    /// How the file is read.
    pub import: import::Options,
    /// Whether keys may have values before the history begins.
    pub preloaded: bool,
    /// Whether the cells of a table that have a fraction or an exponent are text, and not numbers.
    pub text_cells: Option<bool>,
    /// The value that stands for a missing key.
    pub absent: Option<Json>,
    /// Whether to report how the file was read.
    pub explains: bool,
    /// The limits of a search.
    pub budget: Budget,
}

impl Options<'_> {
    /// The claim for a history that is not of transactions.
    pub(super) fn claim(&self) -> Result<Option<Claim>, String> {
        self.claim.map(ClaimOrLevel::claim).transpose()
    }

    /// The roles of fields, with those that they keep.
    fn field_roles(&self) -> Vec<FieldRole> {
        let kept = self.fields.iter().find_map(FieldRole::kept_function);
        let kept = kept.filter(|_| !self.declares(Role::Function));
        kept.into_iter().chain(self.fields.clone()).collect()
    }

    /// The roles of fields, the names of functions, the words for outcomes, and the value that stands for none.
    pub(super) fn roles(&self) -> Vec<FieldRole> {
        let outcomes: Vec<_> = self.outcomes().cloned().map(FieldRole::from).collect();
        let absent = self.absent.clone().map(FieldRole::of_absent);
        [
            &self.field_roles()[..],
            &self.functions,
            &outcomes,
            absent.as_slice(),
        ]
        .concat()
    }

    /// The declared outcomes. Of two for one text, the later counts, or that for fewer functions.
    pub(super) fn outcomes(&self) -> impl Iterator<Item = &OutcomeRule> {
        let is_exception = |rule: &&OutcomeRule| {
            self.outcomes
                .iter()
                .any(|other| rule.is_exception_to(other))
        };
        let (mut exceptions, others): (Vec<_>, Vec<_>) =
            self.outcomes.iter().partition(is_exception);
        exceptions.sort_by_key(|rule| {
            self.outcomes
                .iter()
                .any(|other| other.is_exception_to(rule))
        });
        exceptions.into_iter().chain(others).map(|rule| {
            let mut all = self.outcomes.iter();
            all.rfind(|other| other.as_success() == rule.as_success())
                .unwrap_or(rule)
        })
    }

    /// Whether the user has said what registers hold at first.
    pub(super) const fn declares_initial(&self) -> bool {
        self.import.initial.is_some() || self.preloaded
    }

    /// The options of a built-in model.
    pub(super) fn model_options(&self, hints: &Hints) -> models::Options {
        let mut fields = self.field_roles();
        // A filter declares a condition by giving it the name of its role.
        for (path, hint) in hints.iter().filter(|_| self.filter.is_some()) {
            if let Hint::Role(
                role @ (Role::Condition | Role::IfAbsent | Role::IfPresent | Role::Force),
            ) = hint
                && plain(path) == plain(role.into())
            {
                fields.push(FieldRole::new(role, path));
            }
        }
        models::Options {
            fields,
            outcomes: self.outcomes().cloned().collect(),
            functions: self.functions.clone(),
            absent: self.absent.as_ref().map(Json::to_string),
            conventions: self.conventions.clone(),
            start_is_data: false,
            explains: self.explains,
        }
    }

    pub(super) fn declares(&self, role: Role) -> bool {
        self.fields
            .iter()
            .any(|field| field.path_with(role).is_some())
    }

    /// Whether the user describes a file that `verify` cannot read by its names.
    pub(super) fn describes_file(&self) -> bool {
        let mut fields = self.fields.iter();
        !self.functions.is_empty() || fields.any(|field| field.path_with(Role::Ignore).is_none())
    }

    /// Whether only a built-in model can do what the flags ask.
    pub(super) fn needs_model(&self) -> bool {
        !self.conventions.is_empty() || self.fields.iter().any(FieldRole::needs_model)
    }

    /// Whether the flags leave it open that a model fits the file.
    pub(super) const fn allows_detection(&self) -> bool {
        self.import.object.is_none() && !self.strongest && !self.declares_initial()
    }
}
