//! The variants of plans for built-in stores.
//!
//! Lost disks weaken a claim or replace the faults that hit leaders, and clients that retry leave few outcomes unknown.
//! Each would hide other bugs if every plan had it, so consecutive seeds take turns.

use std::borrow::Cow;

use sibcheck_checkers::Claim;

use super::{Plan, Shape};
use crate::{
    choices::Choices,
    simulation::{FaultName, Purpose},
    workloads::WorkloadName,
};

/// What a plan has besides the common faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Variant {
    /// Nothing.
    Plain,
    /// Clients of registers retry at another node after a timeout.
    Retries,
    /// Wrong clocks and lost disks.
    LostDisks,
    /// Wrong clocks and disks from a backup, or lost ones if the store cannot notice those.
    OldDisks,
}

impl Variant {
    pub(super) fn draw(shape: &Shape, choices: &mut impl Choices) -> Self {
        if shape.store.is_none() {
            return Self::Plain;
        }
        match choices
            .seed()
            .map_or_else(|| choices.below(Purpose::Shape, 6), |seed| seed % 6)
        {
            0 | 3 => Self::Retries,
            1 | 4 => Self::Plain,
            2 => Self::LostDisks,
            _ => Self::OldDisks,
        }
    }

    /// The bounds within which the plan is drawn.
    pub(super) fn bounds(self, shape: &Shape) -> Cow<'_, Shape> {
        if !shape.has_default_store_faults() {
            return Cow::Borrowed(shape);
        }
        let omitted: &[FaultName] = match self {
            Self::Plain | Self::Retries => {
                &[FaultName::Clock, FaultName::DiskLoss, FaultName::OldDisk]
            }
            Self::OldDisks if shape.faults.contains(&FaultName::OldDisk) => &[FaultName::DiskLoss],
            Self::OldDisks | Self::LostDisks => &[FaultName::OldDisk],
        };
        let mut shape = shape.clone();
        shape.faults.retain(|fault| !omitted.contains(fault));
        Cow::Owned(shape)
    }

    /// Completes a plan. `shape` has the bounds that were given.
    pub(super) fn apply(self, shape: &Shape, plan: &mut Plan) {
        let Some(store) = shape.store.filter(|_| shape.program.is_none()) else {
            return;
        };
        if self == Self::Retries && shape.workload() == WorkloadName::Registers {
            plan.setup.client_retries = true;
        }
        let loses_disks = plan
            .faults
            .iter()
            .any(|fault| fault.what.name().loses_disks());
        if loses_disks && !store.promises_without_disks() && shape.has_default_store_faults() {
            plan.claim = Claim::Eventual;
        }
    }
}
