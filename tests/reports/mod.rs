//! Tests of reports for terminals and browsers.

pub(crate) mod html;
mod terminal;
mod timeline;
