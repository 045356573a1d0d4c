//! The options that may permit a finding.

use std::time::Duration;

use crate::contract::{Contexts, Contract, Delivery, Model, Names, Values};

/// The option for clocks whose counters do not count their events.
pub(crate) const COUNTERS_LEAP: &str = "counters_leap = true";

/// The resolution of a library that ignores milliseconds.
const SECOND: Duration = Duration::from_secs(1);

impl Contract {
    /// The same contract with the values that its options have for its model.
    fn in_effect(&self) -> Self {
        Self {
            aliasing: Some(self.shares_objects()),
            local_effect: (!self.may_order_by_time()).then(|| self.has_local_effect()),
            values: Some(self.written_values()),
            detects_concurrency: self.detects_concurrency || self.model != Model::ProcessClock,
            receive_ticks: self.receive_ticks || self.model != Model::ProcessClock,
            ..self.clone()
        }
    }

    /// Limits a counter to so many bits.
    fn limit_counter(&mut self, bits: u32) {
        if self.model == Model::Counter {
            self.max_counter = self.max_counter.min((1 << bits) - 1);
        }
    }

    /// The contracts that promise one thing less, the mildest first, each with its option and that option's value.
    pub(crate) fn relaxations(&self) -> Vec<(&'static str, Self)> {
        type Relax = fn(&mut Contract);
        let all: [(&str, Relax); 30] = [
            ("aliasing = false", |it| it.aliasing = Some(false)),
            ("values = \"strings\"", |it| {
                it.values = Some(it.written_values().min(Values::Strings));
            }),
            ("values = \"distinct\"", |it| {
                it.values = Some(Values::Distinct);
            }),
            ("names = \"numbered\"", |it| it.names = Names::Numbered),
            ("detects_concurrency = false", |it| {
                it.detects_concurrency = false;
            }),
            ("receive_ticks = false", |it| it.receive_ticks = false),
            ("zero_counters = false", |it| it.zero_counters = false),
            ("detects_equality = false", |it| {
                it.detects_equality &= it.model != Model::ProcessClock;
            }),
            ("time_error_ms = 1", |it| {
                it.time_error_ms = it.time_error_ms.max(it.offers("physical").into());
            }),
            (COUNTERS_LEAP, |it| {
                it.counters_leap |= it.offers("from_counters");
            }),
            ("wrap_bits = 32", |it| {
                it.wrap_bits = it.wrap_bits.or((it.model == Model::Counter).then_some(32));
            }),
            ("max_counter = 2147483647", |it| it.limit_counter(31)),
            ("max_counter = 65535", |it| it.limit_counter(16)),
            ("max_counter = 32767", |it| it.limit_counter(15)),
            ("max_counter = 255", |it| it.limit_counter(8)),
            ("time_resolution_ms = 1000", |it| {
                if it.may_order_by_time() && it.resolution() < SECOND {
                    it.time_resolution = Some(SECOND);
                }
            }),
            ("saves_pending = false", |it| it.saves_pending = false),
            ("exports_pending = false", |it| it.exports_pending = false),
            ("removes_absent = false", |it| it.removes_absent = false),
            ("duplicates = false", |it| it.duplicates = false),
            ("delivery = \"any\"", |it| it.delivery = Delivery::Any),
            ("delivery = \"causal\"", |it| it.delivery = Delivery::Causal),
            ("delivery = \"causal\" and duplicates = false", |it| {
                (it.delivery, it.duplicates) = (Delivery::Causal, false);
            }),
            ("contexts = \"local\"", |it| it.contexts = Contexts::Local),
            ("contexts = \"fresh\"", |it| it.contexts = Contexts::Fresh),
            ("whole_state = true", |it| {
                it.whole_state = it.model == Model::Siblings;
            }),
            ("policy = null", |it| it.policy = None),
            ("local_effect = false", |it| it.local_effect = Some(false)),
            // The operations of a model give a receiver no reason to write.
            ("writes_after_operations = true", |it| {
                it.writes_after_operations |=
                    it.model.is_sequence() && !it.operations.is_empty() && it.has("merge");
            }),
            ("writes_on_receive = true", |it| {
                it.writes_on_receive |= it.model == Model::Opaque && it.has("merge");
            }),
        ];
        let relaxed = all.into_iter().map(|(option, relax)| {
            let mut contract = self.clone();
            relax(&mut contract);
            (option, contract)
        });
        relaxed
            .filter(|(_, contract)| contract.in_effect() != self.in_effect())
            .collect()
    }
}
