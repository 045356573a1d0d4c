//! Gives a recorded history its verdict. `sibcheck verify`, `sibcheck replay` and `Check::history` all call [`verify`].
//!
//! [`crate::import`] reads the file, `objects` or `models` checks it, and `questions` withholds a verdict that rests on
//! something which the file leaves open.

mod answers;
mod claimed;
mod explain;
mod files;
mod models;
#[cfg(feature = "foreign-formats")]
mod nemesis;
mod objects;
mod options;
#[cfg(feature = "foreign-formats")]
mod proof;
mod questions;
mod read;
mod reading;
mod recheck;
mod results;

use std::io::{self, Read};

pub use claimed::ClaimOrLevel;
pub use options::{Options, OwnModel};
pub use questions::reference;
pub use results::{Error, HistoryVerdicts, Verification};

pub use crate::import::pipeline::ImportSource;

use crate::import::Remark;
use reading::Reading;

/// A history file, which can be read more than once.
pub trait Input {
    /// Its name in messages.
    fn name(&self) -> String;

    /// Its bytes, from the start.
    ///
    /// # Errors
    ///
    /// When it cannot be opened.
    fn open(&self) -> io::Result<Box<dyn Read + '_>>;
}

impl Input for &[u8] {
    fn name(&self) -> String {
        "history".to_owned()
    }

    fn open(&self) -> io::Result<Box<dyn Read + '_>> {
        Ok(Box::new(*self))
    }
}

/// Checks a history, and returns its verdict with the remarks on how it was read.
///
/// # Errors
///
/// When the history cannot be read, or does not fit the options.
pub fn verify(input: &dyn Input, options: &Options<'_>) -> Result<Verification, Error> {
    let reading = Reading::of(input, options.clone());
    #[cfg(feature = "foreign-formats")]
    let reading = reading.map_err(|error| files::with_advice(error, input, options));
    let (mut reading, mut withheld) = questioned(reading?)?;
    if reading.checked().is_none() && reading.may_raise_questions() {
        // A question is about one claim, so the usual claim stands for all.
        let mut options = options.clone();
        options.strongest = false;
        let usual = questioned(Reading::of(input, options)?)?;
        if usual.1.is_some() {
            (reading, withheld) = usual;
        }
    }
    if withheld.is_none() && !options.strongest {
        if let Some(other) = questions::with_sounder_proof(&reading) {
            reading = other;
        }
        reading.apply_default_level();
    }
    let mut remarks = Vec::new();
    #[cfg(feature = "foreign-formats")]
    if withheld.is_none() {
        remarks.extend(proof::sources(&reading));
    }
    if options.is_one_of_several && reading.has_garbage_read() {
        let text = "a value was read that this file does not write; if the files are parts of one history, give --join";
        remarks.push(Remark::new("join", "hint", text.to_owned()));
    }
    if options.explains && reading.model.is_none() {
        remarks.extend(explain::explain(&reading));
    }
    let mut verification = reading.verification;
    if let Some(source) = &mut verification.source {
        source.remarks.extend(remarks);
    }
    if let Some(why) = withheld
        && let HistoryVerdicts::OneClaim(checked) = &mut verification.found
    {
        checked.withhold(why);
    }
    Ok(verification)
}

/// The reading whose verdict counts, and the reason to withhold that verdict, if there is one.
fn questioned(mut reading: Reading<'_>) -> Result<(Reading<'_>, Option<String>), Error> {
    let with_own_versions = questions::with_own_versions(&reading);
    reading.fits_own_versions = with_own_versions.is_some();
    let mut withheld = questions::reason_to_withhold(&reading)?;
    if withheld.is_none()
        && let Some(other) = with_own_versions
    {
        withheld = questions::reason_to_withhold(&other)?;
        reading = other;
    }
    Ok((reading, withheld))
}
