//! Checks a growing set of required writes against one read after another.
//!
//! What one read held need not be looked up again in the next. Only two things are checked: the
//! writes that the earlier read held and the next does not, and the writes added since. Healthy
//! reads hold nearly the same writes, so each read costs only its difference from the one before.

use crate::{
    history::TimeNs,
    siblings::causality::{KeyView, ReadView, WriteView},
};

/// The writes that the next read has to hold.
#[derive(Default)]
pub(super) struct RequiredWrites {
    any: bool,
    /// The number of the last read. Everything required of it is in its `V_may`, or in `open`.
    last: Option<usize>,
    open: Vec<usize>,
}

impl RequiredWrites {
    pub(super) fn add(&mut self, write: usize) {
        self.any = true;
        self.open.push(write);
    }

    pub(super) fn is_empty(&self) -> bool {
        !self.any
    }

    /// The first required write that is not in the read's `V_may`, if any.
    pub(super) fn missing_in(
        &mut self,
        view: &KeyView<'_>,
        number: usize,
        was_required: impl Fn(&WriteView<'_>, &ReadView<'_>) -> bool,
    ) -> Option<usize> {
        let read = &view.reads[number];
        self.open
            .retain(|write| !read.visible_may().contains(*write));
        let last = self.last.replace(number).map(|last| &view.reads[last]);
        if let Some(last) = last.filter(|last| !last.visible_may().is_subset(read.visible_may())) {
            let gone = last.visible_may().difference(read.visible_may());
            let gone = gone.filter(|write| was_required(&view.writes[*write], last));
            self.open.extend(gone);
        }
        self.open.iter().copied().min()
    }
}

/// True when a write was acknowledged before a time.
pub(super) fn acknowledged_before(write: &WriteView<'_>, time: TimeNs) -> bool {
    write.acknowledged() && write.completed.is_some_and(|completed| completed < time)
}
