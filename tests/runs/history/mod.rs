//! Tests histories in Jepsen's format. The tests cover which anomalies the checker finds, which
//! input the parser rejects, and whether the results agree with a run's own checks.

#![allow(
    clippy::indexing_slicing,
    reason = "a test that panics has failed, which is what it is for"
)]

mod anomalies;
mod malformed;
mod recorded;

use tribunal::history::{CheckerOptions, CheckerResult, History, ParsedHistory, evaluate};

/// Builds a history from one line per operation, in the form `process type function value` followed
/// by any other map entries. Each operation completes before the next is invoked.
fn edn(operations: &[&str]) -> String {
    let mut text = String::new();
    for operation in operations {
        let mut parts = operation.splitn(4, ' ');
        let mut part = || parts.next().expect("an operation has four parts");
        let (process, outcome, function, value) = (part(), part(), part(), part());
        text += &format!("{{:process {process}, :type :invoke, :f :{function}, :value nil}}\n");
        text +=
            &format!("{{:process {process}, :type :{outcome}, :f :{function}, :value {value}}}\n");
    }
    text
}

fn read(text: &str) -> ParsedHistory {
    History::read(text.as_bytes())
}

fn analyze(text: &str, options: CheckerOptions) -> CheckerResult {
    let read = read(text);
    assert_eq!(read.error, None, "{text}");
    evaluate(&read.history, options)
}

/// Lists each anomaly with its count, and with its status if it is not a violation.
fn list_anomalies(analysis: &CheckerResult) -> Vec<String> {
    let text = |anomaly: &tribunal::history::Anomaly| match &anomaly.standing {
        tribunal::history::Severity::Bad => format!("{} {}", anomaly.name, anomaly.count),
        tribunal::history::Severity::Allowed(_) => {
            format!("{} {} allowed", anomaly.name, anomaly.count)
        }
        tribunal::history::Severity::NotPromised(_) => {
            format!("{} {} not promised", anomaly.name, anomaly.count)
        }
    };
    analysis.anomalies.iter().map(text).collect()
}
