//! Writes the result of a test as JUnit XML: one case for each seed, and one for the verdict.

use std::fmt::Write as _;

use tribunal_console::output::escape_line;
use tribunal_console::search::application::RunRecord;
use tribunal_core::trial::verdict::VerdictStatus;

use super::Outcome;

fn escaped(text: &str) -> String {
    let text = Vec::from_iter(text.lines().map(escape_line)).join("\n");
    let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    text.replace('"', "&quot;").replace(['\u{fffe}', '\u{ffff}'], "\u{fffd}")
}

/// Returns the document for the test of `command`, or for the error that ended it.
pub(super) fn document(command: &str, outcome: Result<&Outcome, String>) -> String {
    let of_run = |run: &RunRecord| {
        let element = if run.failure.is_some() { "failure" } else { "skipped" };
        let message = run.conclusion.clone().unwrap_or_default();
        let outages = format!("Outages: {}", run.hits.join(", "));
        (format!("seed {}", run.seed), run.conclusion.as_ref().map(|_| element), message, outages)
    };
    let mut cases = Vec::from_iter(outcome.iter().flat_map(|it| &it.runs).map(of_run));
    cases.push(match outcome {
        Ok(Outcome { status, conclusion, report, .. }) => {
            let element = match status {
                VerdictStatus::Passed => None,
                VerdictStatus::Failed => Some("failure"),
                _ => Some("skipped"),
            };
            ("verdict".to_owned(), element, conclusion.clone(), report.clone())
        }
        Err(message) => ("verdict".to_owned(), Some("error"), message, String::new()),
    });
    let [failures, errors, skipped] = ["failure", "error", "skipped"]
        .map(|element| cases.iter().filter(|case| case.1 == Some(element)).count());
    let (command, tests) = (escaped(command), cases.len());
    let mut xml = format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites>\n<testsuite name=\"{command}\" \
         tests=\"{tests}\" failures=\"{failures}\" errors=\"{errors}\" skipped=\"{skipped}\">\n"
    );
    for (name, element, message, text) in cases {
        _ = write!(xml, r#"<testcase classname="{command}" name="{name}">"#);
        if let Some(element) = element {
            let (message, text) = (escaped(&message), escaped(&text));
            _ = write!(xml, r#"<{element} message="{message}">{text}</{element}>"#);
        }
        xml.push_str("</testcase>\n");
    }
    xml + "</testsuite>\n</testsuites>\n"
}
