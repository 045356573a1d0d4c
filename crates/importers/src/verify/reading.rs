//! A file that was read and checked under one set of options.

use std::sync::Arc;

use sibcheck_checkers::{
    AnyCheckedHistory, CheckedHistory, Invariant, Outcome, transactions::Transaction,
};

use super::{HistoryVerdicts, ImportSource, Input, Options, Verification};
use crate::{
    import::{
        Remark,
        mapping::hints::{Hint, Hints},
        pairing::places::Places,
    },
    models::{BuiltIn, ModelResult},
};

/// The verdict on a file, and all that questions need to know about it.
pub(super) struct Reading<'a> {
    pub(super) input: &'a dyn Input,
    pub(super) options: Options<'a>,
    pub(super) verification: Verification,
    pub(super) hints: Hints,
    #[cfg_attr(
        not(feature = "foreign-formats"),
        expect(dead_code, reason = "only `proof` reads it")
    )]
    pub(super) places: Places,
    /// The built-in model, if one has checked the file.
    pub(super) model: Option<(BuiltIn, ModelResult)>,
    /// Whether the file fits that model better if the store chooses its own versions.
    pub(super) fits_own_versions: bool,
}

impl<'a> Reading<'a> {
    pub(super) fn new(
        input: &'a dyn Input,
        options: Options<'a>,
        found: HistoryVerdicts,
        source: Option<ImportSource>,
    ) -> Self {
        Self {
            input,
            options,
            verification: Verification { found, source },
            hints: Hints::default(),
            places: Places::default(),
            model: None,
            fits_own_versions: false,
        }
    }

    /// The history with its verdict, unless all claims were checked.
    pub(super) fn checked(&self) -> Option<&dyn AnyCheckedHistory> {
        match &self.verification.found {
            HistoryVerdicts::OneClaim(checked) => Some(&**checked),
            _ => None,
        }
    }

    /// The name of the object, such as `register`.
    pub(super) fn object(&self) -> &'static str {
        self.checked()
            .map_or("", |checked| checked.metadata().object)
    }

    /// Whether the file was checked as a register, although the user has not said that it is one.
    pub(super) fn is_detected_register(&self) -> bool {
        self.object() == "register" && self.options.import.object.is_none()
    }

    pub(super) fn is_valid(&self) -> bool {
        self.verification.found.outcome() == Outcome::Valid
    }

    pub(super) fn is_violated(&self) -> bool {
        self.verification.found.outcome() == Outcome::Violated
    }

    /// Whether its transactions violate only levels that were not declared.
    pub(super) fn violates_undeclared_level(&self) -> bool {
        let checked = self
            .checked()
            .and_then(|checked| checked.of::<Transaction>());
        checked.is_some_and(|checked| checked.verdict.at_weakest_violated_level().is_some())
    }

    /// Holds transactions that declare no level to strict serializability.
    pub(super) fn apply_default_level(&mut self) {
        if let HistoryVerdicts::OneClaim(checked) = &mut self.verification.found
            && let Some(CheckedHistory { history, verdict }) = checked.of::<Transaction>()
        {
            *checked = Box::new(CheckedHistory {
                history: Arc::clone(history),
                verdict: verdict.without_declared_level(),
            });
        }
    }

    /// The sentence of its main violation.
    pub(super) fn headline(&self) -> Option<String> {
        let checked = self.checked()?;
        let sentence = checked
            .violations()
            .get(checked.lead())?
            .explanation()
            .to_string();
        Some(sentence.trim_end_matches('.').to_owned())
    }

    /// Whether a value was read that nobody wrote.
    pub(super) fn has_garbage_read(&self) -> bool {
        let mut violations = self
            .checked()
            .into_iter()
            .flat_map(AnyCheckedHistory::violations);
        violations.any(|each| {
            each.invariant == Invariant::NoThinAir || each.explanation().kind.is_garbage_read()
        })
    }

    /// The number of violations in which a value was read that no write explains.
    pub(super) fn unwritten_reads(&self) -> usize {
        let violations = self.checked().map_or_default(AnyCheckedHistory::violations);
        let kinds = violations.iter().map(|each| each.explanation().kind);
        kinds.filter(|kind| kind.lacks_a_write()).count()
    }

    /// The line up to which the file was read.
    pub(super) fn last_line(&self) -> u64 {
        let source = self.verification.source.as_ref();
        let error = source.and_then(|source| source.error.as_ref());
        error.map_or(u64::MAX, |error| error.line)
    }

    /// The remarks on how the file was read.
    pub(super) fn remarks(&self) -> impl Iterator<Item = &Remark> {
        self.verification
            .source
            .iter()
            .flat_map(|source| &source.remarks)
    }

    /// The first remark of a kind.
    pub(super) fn remark(&self, kind: &str) -> Option<&Remark> {
        self.verification.source.as_ref()?.remark(kind)
    }

    /// The names of the fields that it has not used.
    pub(super) fn unused(&self) -> Vec<&str> {
        let names = self.remarks().flat_map(|remark| &remark.unused);
        names.map(String::as_str).collect()
    }

    /// The paths of the unused fields whose names suggest a role, unless the user has given them one.
    pub(super) fn named(&self, wanted: Hint) -> Vec<&str> {
        let hinted = self.hints.iter().filter(|(_, hint)| *hint == wanted);
        let mut paths: Vec<_> = hinted.map(|(path, _)| path).collect();
        if self.model.is_some() {
            // A model has the name of the result before those of its members.
            let is_hinted = |path: &&str| {
                paths.contains(path)
                    || path
                        .split_once('.')
                        .is_some_and(|(_, rest)| paths.contains(&rest))
            };
            paths = self.unused().into_iter().filter(is_hinted).collect();
        }
        let fields = &self.options.fields;
        paths.retain(|path| !fields.iter().any(|field| field.covers(path)));
        paths
    }

    /// Whether the file has more to remark on than fields that are simply ignored.
    pub(super) fn may_raise_questions(&self) -> bool {
        self.options.describes_file()
            || self.hints.iter().next().is_some()
            || self.remark(Remark::NUMBER_CELLS).is_some()
            || self.unused().contains(&Remark::SUMS)
            || self
                .remarks()
                .any(|remark| !remark.is_note && remark.kind != Remark::UNUSED_FIELDS)
    }
}
