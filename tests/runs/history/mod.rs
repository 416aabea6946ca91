//! Tests histories in Jepsen's format. The tests cover which anomalies the checker finds, which input the parser rejects, and
//! whether the results agree with a run's own checks.

#![allow(clippy::indexing_slicing, reason = "a test that panics has failed, which is what it is for")]

mod anomalies;
mod broken;
mod recorded;

use tribunal::history::{History, JudgeOptions, Judgement, ReadHistory, judge};

/// Builds a history from one line per operation, in the form `process type function value` followed by any other map entries. Each
/// operation completes before the next is invoked.
fn edn(operations: &[&str]) -> String {
    let mut text = String::new();
    for operation in operations {
        let mut parts = operation.splitn(4, ' ');
        let mut part = || parts.next().expect("four parts");
        let (process, outcome, function, value) = (part(), part(), part(), part());
        text += &format!("{{:process {process}, :type :invoke, :f :{function}, :value nil}}\n");
        text += &format!("{{:process {process}, :type :{outcome}, :f :{function}, :value {value}}}\n");
    }
    text
}

fn read(text: &str) -> ReadHistory {
    History::read(text.as_bytes())
}

fn judged(text: &str, options: JudgeOptions) -> Judgement {
    let read = read(text);
    assert_eq!(read.error, None, "{text}");
    judge(&read.history, options)
}

/// Lists each anomaly with its count, and with its status if it is not a violation.
fn found(judgement: &Judgement) -> Vec<String> {
    let text = |anomaly: &tribunal::history::Anomaly| match &anomaly.standing {
        tribunal::history::Standing::Bad => format!("{} {}", anomaly.name, anomaly.count),
        tribunal::history::Standing::Allowed(_) => format!("{} {} allowed", anomaly.name, anomaly.count),
        tribunal::history::Standing::NotPromised(_) => format!("{} {} not promised", anomaly.name, anomaly.count),
    };
    judgement.anomalies.iter().map(text).collect()
}
