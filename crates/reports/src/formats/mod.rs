//! The formats of reports. Each has its own file, and an entry here.

mod github;
mod junit;
mod markdown;

use crate::{
    human::Human,
    json::JsonReport,
    page::HtmlReport,
    writer::{Page, ReportContent, Writer},
};
use github::GithubReport;
use junit::JunitReport;
use markdown::MarkdownReport;

/// A format of reports.
#[derive(Clone, Copy, Debug)]
pub struct Format {
    /// The name on the command line.
    pub name: &'static str,
    /// A short description.
    pub about: &'static str,
    /// Starts a report.
    pub writer: fn(Page) -> Box<dyn Writer>,
}

impl Format {
    /// Writes a whole report on one result.
    pub fn write(&self, page: Page, content: ReportContent<'_>) -> String {
        let mut writer = (self.writer)(page);
        let mut text = writer.add(content);
        text += &writer.end();
        text
    }

    /// The format with this name.
    pub fn named(name: &str) -> Option<&'static Self> {
        FORMATS.iter().find(|format| format.name == name)
    }
}

/// Every format, the default first.
pub const FORMATS: &[Format] = &[
    Format {
        name: "human",
        about: "Human-readable text",
        writer: |page| Box::new(Human { page, canvas: None }),
    },
    Format {
        name: "json",
        about: "One JSON object with a schema version",
        writer: |_| Box::<JsonReport>::default(),
    },
    Format {
        name: "junit",
        about: "JUnit XML, which CI servers show: a test case for each invariant, file or case",
        writer: |_| Box::<JunitReport>::default(),
    },
    Format {
        name: "markdown",
        about: "A table and the proofs in Markdown, for the summary of a CI job",
        writer: |_| Box::<MarkdownReport>::default(),
    },
    Format {
        name: "github",
        about: "Annotations, which GitHub Actions shows beside a change",
        writer: |_| Box::<GithubReport>::default(),
    },
    Format {
        name: "html",
        about: "An HTML page with a diagram of each violation; best with --output",
        writer: |_| Box::<HtmlReport>::default(),
    },
    Format {
        name: "junit-strict",
        about: "JUnit XML with only the attributes that Jenkins's xUnit plugin allows",
        writer: |_| Box::new(JunitReport::strict()),
    },
];
