//! Tests that the README and the manual agree with the program.

mod ci_recipes;
mod findings;
mod guide;
mod links;
mod outputs_and_tables;
mod report_reference;
mod schemas;
mod tutorials;
