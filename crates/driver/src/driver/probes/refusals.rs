//! Summarizes on one screen how a program of no known dialect reacted to the probes.

use sibcheck_base::readable::shortened;

use crate::driver::{FailureKind, NodeFailure};

/// The number of different reactions that are listed.
const MAX_REACTIONS: usize = 4;

/// The number of further lines that are shown, such as the end of stderr. Only one reaction gets any.
const MAX_DETAILS: usize = 4;

/// The longest line in characters.
const MAX_LINE: usize = 140;

/// The request types that caused one reaction.
struct Reaction {
    /// Its first line, without the request type.
    summary: String,
    /// The other lines, for the first request.
    details: Vec<String>,
    requests: Vec<String>,
}

/// The reactions to the probes so far.
#[derive(Default)]
pub(super) struct Refusals(Vec<Reaction>);

impl Refusals {
    pub(super) fn add(&mut self, request: String, reaction: &str) {
        let mut lines = reaction
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty());
        let summary = lines.next().unwrap_or_default().replace(&request, "…");
        match self.0.iter_mut().find(|known| known.summary == summary) {
            // Several workloads begin with the same request.
            Some(known) if known.requests.contains(&request) => {}
            Some(known) => known.requests.push(request),
            None => self.0.push(Reaction {
                summary,
                details: lines.map(str::to_owned).collect(),
                requests: vec![request],
            }),
        }
    }

    /// Lists the rarest reactions first: they come from the requests that the program knows.
    pub(super) fn into_failure(mut self, node: &str) -> NodeFailure {
        self.0.sort_by_key(|reaction| reaction.requests.len());
        let (mut lines, mut has_details) = (Vec::new(), false);
        for Reaction {
            summary,
            details,
            requests,
        } in self.0.iter().take(MAX_REACTIONS)
        {
            lines.push(format!(
                "  {}: {}",
                requests.join(", "),
                shortened(summary, MAX_LINE)
            ));
            if !details.is_empty() && !std::mem::replace(&mut has_details, true) {
                let last = &details[details.len().saturating_sub(MAX_DETAILS)..];
                lines.extend(
                    last.iter()
                        .map(|line| format!("    {}", shortened(line, MAX_LINE))),
                );
            }
        }
        if let more @ 1.. = self.0.len().saturating_sub(MAX_REACTIONS) {
            lines.push(format!("  and {more} more"));
        }
        NodeFailure::new(
            FailureKind::Output,
            node,
            "it does not respond to the read request of any known dialect",
            &format!(
                "give --dialect NAME if it does speak a built-in dialect, or describe its messages in a file \
                 (docs/reference/dialect-files.md) and give --dialect FILE. Probe results:\n{}",
                lines.join("\n")
            ),
        )
    }
}
