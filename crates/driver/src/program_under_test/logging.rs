//! Prints the messages and the nodes' stderr after each run, on request.

use sibcheck_base::outside;

/// What is printed of each run of a campaign.
#[derive(Clone, Copy, Debug)]
pub struct Logging {
    /// Whether the nodes' stderr is printed.
    pub stderr: bool,
    /// The events of the trace, such as `sent`.
    pub events: &'static [&'static str],
    /// Prints a line.
    pub print: fn(&str),
}

impl Logging {
    /// Prints the chosen parts of a run.
    pub(super) fn log(self, trace: &str, logs: &[(String, Vec<u8>)]) {
        let event_fields: Vec<String> = self
            .events
            .iter()
            .map(|event| format!(r#""event":"{event}""#))
            .collect();
        for line in trace.lines() {
            // Each line begins with its time, which is a number, and has its kind of event next.
            let Some((_time, fields)) = line.split_once(',') else {
                continue;
            };
            if event_fields.iter().any(|field| fields.starts_with(field)) {
                (self.print)(&outside::json_text(line));
            }
        }
        if !self.stderr {
            return;
        }
        for (node, log) in logs {
            for line in String::from_utf8_lossy(log).lines() {
                (self.print)(&format!("{node}: {}", outside::Outside(line)));
            }
        }
    }
}
