//! Tests that the examples of the manual that check programs work as they stand there.

mod ci_recipes;
mod tutorials;
