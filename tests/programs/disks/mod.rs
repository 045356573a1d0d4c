//! Tests of durability, power losses and failing disks.

mod durability;
mod errors_and_actions;
mod power_loss;
