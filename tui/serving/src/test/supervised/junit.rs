//! Writes the result of a test as JUnit XML: one case for each seed, and one for the verdict.
//! The document follows the schema of Apache Ant's JUnit reports.

use std::fmt::Write as _;

use tribunal_console::output::escape_line;
use tribunal_console::search::application::RunRecord;
use tribunal_console::stopwatch::Stopwatch;
use tribunal_core::time::Duration;
use tribunal_core::trial::verdict::VerdictStatus;

use super::Outcome;

fn escaped(text: &str) -> String {
    let text = Vec::from_iter(text.lines().map(escape_line)).join("\n");
    let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    text.replace('"', "&quot;").replace(['\u{fffe}', '\u{ffff}'], "\u{fffd}")
}

/// The time at which a test started.
pub(super) struct Start {
    /// The date and time in UTC. The schema does not allow a time zone.
    timestamp: String,
    stopwatch: Stopwatch,
}

impl Start {
    #[allow(
        clippy::disallowed_methods,
        clippy::disallowed_types,
        reason = "the report is outside the simulation"
    )]
    pub(super) fn now() -> Self {
        let now = std::time::SystemTime::now().max(std::time::UNIX_EPOCH);
        let timestamp = humantime::format_rfc3339_seconds(now).to_string().replace('Z', "");
        Self { timestamp, stopwatch: Stopwatch::start() }
    }
}

struct TestCase<'a> {
    name: String,
    time: Duration,
    /// `failure`, `error` or `skipped`, or `None` if the case passed.
    element: Option<&'static str>,
    /// The `type` attribute of a failure or an error.
    kind: &'a str,
    message: &'a str,
    text: String,
}

impl<'a> TestCase<'a> {
    fn from_run((run, time): &'a (RunRecord, Duration)) -> Self {
        let element = if run.failure.is_some() { "failure" } else { "skipped" };
        Self {
            name: format!("seed {}", run.seed),
            time: *time,
            element: run.conclusion.as_ref().map(|_| element),
            kind: run.failure.as_ref().map_or("", |(_, kind)| kind),
            message: run.conclusion.as_deref().unwrap_or_default(),
            text: format!("Outages: {}", run.hits.join(", ")),
        }
    }

    fn from_verdict(outcome: &'a Result<&Outcome, String>, time: Duration) -> Self {
        let name = "verdict".to_owned();
        match outcome {
            Ok(Outcome { status, conclusion, report, .. }) => {
                // A CI system shows a skipped case as a success.
                let element = (*status != VerdictStatus::Passed).then_some("failure");
                Self {
                    name,
                    time,
                    element,
                    kind: status.as_str(),
                    message: conclusion,
                    text: report.clone(),
                }
            }
            Err(message) => Self {
                name,
                time,
                element: Some("error"),
                kind: "error",
                message,
                text: String::new(),
            },
        }
    }

    fn write(&self, class: &str, xml: &mut String) {
        let time = seconds(self.time);
        _ = write!(xml, r#"<testcase classname="{class}" name="{}" time="{time}">"#, self.name);
        if let Some(element) = self.element {
            _ = write!(xml, r#"<{element} message="{}""#, escaped(self.message));
            if element != "skipped" {
                _ = write!(xml, r#" type="{}""#, escaped(self.kind));
            }
            _ = write!(xml, ">{}</{element}>", escaped(&self.text));
        }
        xml.push_str("</testcase>\n");
    }
}

fn seconds(time: Duration) -> String {
    format!("{}.{:03}", time.as_millis() / 1_000, time.as_millis() % 1_000)
}

/// Returns the machine's name on Linux, and otherwise the schema's value for an unknown name.
fn hostname() -> String {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    escaped(name.split_whitespace().next().unwrap_or("localhost"))
}

/// Returns the document for the test of `command`, or for the error that ended it.
pub(super) fn document(command: &str, start: &Start, outcome: &Result<&Outcome, String>) -> String {
    let mut cases = Vec::from_iter(outcome.iter().flat_map(|it| &it.runs).map(TestCase::from_run));
    let total = start.stopwatch.elapsed();
    // The verdict gets the time outside the seeds, such as that of the baseline.
    let remainder = total.0.saturating_sub(cases.iter().map(|case| case.time.0).sum());
    cases.push(TestCase::from_verdict(outcome, Duration(remainder)));
    let [failures, errors, skipped] = ["failure", "error", "skipped"]
        .map(|element| cases.iter().filter(|case| case.element == Some(element)).count());
    let command = escaped(command);
    let mut xml = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n<testsuite name=\"{command}\" \
         tests=\"{tests}\" failures=\"{failures}\" errors=\"{errors}\" skipped=\"{skipped}\" \
         time=\"{time}\" timestamp=\"{timestamp}\" hostname=\"{hostname}\" package=\"tribunal\" \
         id=\"0\">\n<properties/>\n",
        tests = cases.len(),
        time = seconds(total),
        timestamp = start.timestamp,
        hostname = hostname(),
    );
    for case in cases {
        case.write(&command, &mut xml);
    }
    xml + "<system-out/>\n<system-err/>\n</testsuite>\n</testsuites>\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn has_what_ants_schema_requires() {
        let start = Start::now();
        assert_eq!(start.timestamp.len(), "2000-01-01T00:00:00".len());
        let xml = document("app", &start, &Err("a < b".to_owned()));
        let mut rest = xml.as_str();
        for part in [
            r#"<testsuite name="app" tests="1" failures="0" errors="1" skipped="0" time=""#,
            " timestamp=",
            " hostname=",
            " package=",
            " id=",
            "<properties/>",
            r#"<testcase classname="app" name="verdict" time=""#,
            r#"<error message="a &lt; b" type="error">"#,
            "<system-out/>",
            "<system-err/>",
        ] {
            rest = rest.split_once(part).unwrap_or_else(|| panic!("{part} is missing: {xml}")).1;
        }
        assert_eq!(seconds(Duration::from_millis(61_005)), "61.005");
    }
}
