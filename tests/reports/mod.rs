//! Tests of reports for terminals and browsers.

mod html;
mod terminal;
