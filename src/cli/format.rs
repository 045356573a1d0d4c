//! `--format` and `--output`: how and where a report is written.

use std::path::{Path, PathBuf};

use clap::{
    Args, ValueEnum,
    builder::{PossibleValue, PossibleValuesParser, TypedValueParser},
};

use sibcheck_base::{outside, secrets};
use sibcheck_reports::{FORMATS, Format, Page, ReportContent, Writer};

use super::{Failure, output};

/// The format on the command line.
#[derive(Clone, Debug, Args)]
pub(super) struct GivenFormat {
    /// The report format
    #[arg(long, value_name = "FORMAT", default_value = FORMATS[0].name, value_parser = parser())]
    format: &'static Format,

    /// Write the report into this file instead of standard output
    #[arg(long, value_name = "FILE", value_parser = file)]
    output: Option<PathBuf>,

    /// When to draw small proofs in the text
    #[arg(long, value_enum, value_name = "WHEN", default_value = "auto")]
    diagram: Diagram,
}

/// When proofs of few operations are drawn in the text.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum Diagram {
    /// On a terminal that is wide enough
    Auto,
    /// In files and pipes, too, if COLUMNS is large enough
    Always,
    Never,
}

/// Accepts a path that a file can be written to. A long check must not fail only when it writes its report.
pub(super) fn file(path: &str) -> Result<PathBuf, String> {
    let path = PathBuf::from(path);
    let folder = path
        .parent()
        .filter(|folder| !folder.as_os_str().is_empty());
    match folder {
        _ if path.is_dir() => Err("it is a folder; name a file in it".to_owned()),
        Some(folder) if !folder.is_dir() => {
            let folder = outside::path(folder);
            Err(format!("there is no folder {folder}; make it first"))
        }
        _ => Ok(path),
    }
}

fn parser() -> impl TypedValueParser<Value = &'static Format> {
    let values = FORMATS
        .iter()
        .map(|format| PossibleValue::new(format.name).help(format.about));
    // Clap accepts only names of formats, so the name is always found.
    PossibleValuesParser::new(values).map(|name| Format::named(&name).unwrap_or(&FORMATS[0]))
}

impl GivenFormat {
    /// Whether the report is for people, and goes to standard output.
    pub(super) fn is_text_on_stdout(&self) -> bool {
        self.output.is_none() && self.is_for_people()
    }

    /// Whether the report is the text for people.
    pub(super) fn is_for_people(&self) -> bool {
        self.format.name == FORMATS[0].name
    }

    /// Writes a failure as the report, without the secrets of a command that it quotes.
    pub(super) fn print_failure(&self, failure: &Failure) {
        let masked = Failure {
            exit: failure.exit,
            message: secrets::masked(&failure.message),
        };
        // If stdout is closed, the failure is still written to stderr.
        let _ = self.print(false, ReportContent::Failure(&masked));
    }

    /// Begins a report on standard output.
    pub(super) fn begin(&self, verbose: bool) -> Reporter<'_> {
        let mut writer = (self.format.writer)(page(verbose));
        let canvas = match self.diagram {
            Diagram::Never => None,
            Diagram::Auto => output::canvas().filter(|_| self.output.is_none()),
            Diagram::Always => Some(output::canvas_anywhere()),
        };
        if let Some(canvas) = canvas {
            writer.draw(canvas);
        }
        Reporter {
            writer,
            file: self.output.as_deref(),
            text: String::new(),
            is_for_people: self.is_for_people(),
        }
    }

    /// Writes the whole report.
    pub(super) fn print(&self, verbose: bool, content: ReportContent<'_>) -> Result<(), Failure> {
        let mut reporter = self.begin(verbose);
        reporter.add(content)?;
        reporter.end()
    }
}

fn page(verbose: bool) -> Page {
    Page {
        width: output::width(),
        verbose,
    }
}

/// A report that is being written.
pub(super) struct Reporter<'f> {
    writer: Box<dyn Writer>,
    /// The file that gets it, if not standard output.
    file: Option<&'f Path>,
    /// What that file will hold.
    text: String,
    is_for_people: bool,
}

impl Reporter<'_> {
    /// Adds content to the report, and prints the part that the format writes immediately.
    pub(super) fn add(&mut self, content: ReportContent<'_>) -> Result<(), Failure> {
        let text = self.writer.add(content);
        self.write(&text)
    }

    /// Writes the rest.
    pub(super) fn end(mut self) -> Result<(), Failure> {
        let text = self.writer.end();
        self.write(&text)?;
        match self.file {
            Some(file) => output::save(file, &self.text),
            None => Ok(()),
        }
    }

    fn write(&mut self, text: &str) -> Result<(), Failure> {
        if self.file.is_some() {
            self.text.push_str(text);
            return Ok(());
        }
        if self.is_for_people {
            output::print_with_commands(text)
        } else {
            output::print(text)
        }
    }
}

/// The value of an option on a command line that could not be parsed.
fn given<'w>(words: &'w [String], option: &str) -> Option<&'w str> {
    let mut pairs = words.windows(2);
    let after = pairs
        .find(|pair| pair[0] == option)
        .map(|pair| pair[1].as_str());
    let joined = |word: &'w String| word.strip_prefix(option)?.strip_prefix('=');
    after.or_else(|| words.iter().find_map(joined))
}

/// Reports a failure in the format named by `--format` on a command line that could not be parsed,
/// if there is one.
pub(super) fn report_failure(words: &[String], failure: &Failure) {
    let output = given(words, "--output").map(file);
    if let (Some(format), Ok(output)) = (
        given(words, "--format").and_then(Format::named),
        output.transpose(),
    ) {
        let format = GivenFormat {
            format,
            output,
            diagram: Diagram::Never,
        };
        secrets::learn(words);
        format.print_failure(failure);
    }
}
