//! The outcome of a run: lost records, duplicates, reprocessed records and the longest wait.

use tribunal_core::check::loss::Suggestion;
use tribunal_core::check::{CheckResult, Checks, ClientSummary, Harm, Impact};
use tribunal_core::event::{ClientFact, Fact, counted};
use tribunal_core::ids::Step;
use tribunal_core::time::Duration;
use tribunal_core::trial::Outcome;

use super::Recording;
use crate::panes::canvas::short_time;

/// The maximum number of records listed by name.
const NAMES_MAX: usize = 4;

/// The check results and the client summary of a run.
#[derive(Clone, Debug, Default)]
pub struct Evaluation {
    pub checks: Vec<CheckResult>,
    /// The client summary, or `None` if no summary was recorded.
    pub account: Option<ClientSummary>,
    /// The number of duplicate records that were stored, not counting the originals.
    pub stored_again: u64,
}

impl Evaluation {
    /// Extracts the check results and the client summary from a run's outcome. The outcome does not
    /// need to have a trace.
    #[must_use]
    pub fn from_outcome(outcome: Outcome) -> Self {
        Self {
            checks: outcome.checks,
            account: outcome.account,
            stored_again: outcome.stored_again,
        }
    }
}

impl From<Checks> for Evaluation {
    fn from(checks: Checks) -> Self {
        Self {
            account: checks.client_summary(),
            stored_again: checks.duplicate_records(),
            checks: checks.finish(),
        }
    }
}

/// Settings that would have prevented a violation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fixes {
    /// The suggestions, with the most likely fix first.
    pub all: Vec<Suggestion>,
    /// The step of the violation that the suggestions address, or `None` if they apply to the whole
    /// run.
    pub at: Option<Step>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RunResult {
    /// The number of acknowledged records that were lost.
    pub lost: u64,
    /// The positions of the first few lost records, such as `orders-0@1 (E)`.
    pub named: Vec<String>,
    /// The names of the violated checks.
    pub violated: Vec<String>,
    pub stored_again: u64,
    pub read_again: u64,
    /// The number of sends that failed or never received a response.
    pub failed_sends: u64,
    /// The longest period in which a client made no progress, with a description that names the
    /// client.
    pub wait: Option<(Duration, String)>,
}

impl RunResult {
    /// Summarizes the harm to the clients of a recorded run. If `impact` has no clients, the lost
    /// records are those that the events show.
    #[must_use]
    pub fn from_impact(recording: &Recording, impact: &Impact) -> Self {
        let lost = (!impact.clients.is_empty()).then(|| impact.total(Harm::Lost));
        let (found, record_names) =
            if lost == Some(0) { (0, Vec::new()) } else { lost_records(recording) };
        let wait = impact.entries().into_iter().find(|entry| entry.kind.is_time());
        Self {
            lost: lost.unwrap_or(found),
            named: record_names,
            violated: recording
                .violated_checks()
                .map(|(_, finding)| finding.name.clone())
                .collect(),
            stored_again: impact.total(Harm::Duplicated),
            read_again: impact.total(Harm::Reprocessed),
            failed_sends: impact.total(Harm::FailedSends),
            wait: wait.map(|entry| {
                let owner = if entry.kind == Harm::Lag { "a record for the " } else { "" };
                (Duration(entry.amount), format!("{owner}{}", entry.client.label()))
            }),
        }
    }

    /// Returns whether the run lost no records and violated no checks.
    #[must_use]
    pub fn is_good(&self) -> bool {
        self.lost == 0 && self.violated.is_empty()
    }

    /// Returns lines that summarize data loss, duplicates, reprocessing, failed sends and waits.
    /// Data loss comes first.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        // A lost record usually violates a check too, and reporting the loss is more informative
        // than naming the check.
        let violated = if self.violated.is_empty() || self.lost > 0 {
            String::new()
        } else {
            format!("; violated: {}", self.violated.join(", "))
        };
        let mut lines = vec![self.loss() + &violated];
        let duplicates_text = match (self.stored_again, self.read_again) {
            (0, 0) => None,
            (stored, 0) => Some(counted(stored, "duplicate")),
            (0, read) => Some(format!("{} reprocessed", counted(read, "record"))),
            (stored, read) => Some(format!("{}, {read} reprocessed", counted(stored, "duplicate"))),
        };
        // Put the duration first, because a narrow screen truncates the end of the line.
        let wait = self
            .wait
            .as_ref()
            .map(|(length, wait)| format!("waited {} ({wait})", short_time(length.0)));
        let failed = (self.failed_sends > 0)
            .then(|| format!("{} failed or got no response", counted(self.failed_sends, "send")));
        if duplicates_text.is_none() && wait.is_none() && failed.is_none() {
            lines.push("no duplicates or long waits".to_owned());
        }
        lines.extend(duplicates_text.into_iter().chain(failed).chain(wait));
        lines
    }

    fn loss(&self) -> String {
        let record_names = self.named.join(", ");
        let names = match (record_names.is_empty(), self.lost > self.named.len() as u64) {
            (true, _) => String::new(),
            (false, true) => format!(": {record_names}, …"),
            (false, false) => format!(": {record_names}"),
        };
        match self.lost {
            0 => "no acknowledged record lost".to_owned(),
            count => format!("{} lost{names}", counted(count, "acknowledged record")),
        }
    }
}

/// Returns the number of acknowledged records that are lost at the end of the run, and the names of
/// the first few.
fn lost_records(recording: &Recording) -> (u64, Vec<String>) {
    let (names, index) = (&recording.names, recording.record_history());
    let named = index.logs.lost_after_response().take(NAMES_MAX).map(|(partition, record)| {
        let send = index.sends.with_content(partition, record.ack.digest).next();
        let key = match send
            .and_then(|send| recording.trace.event(send.sent.step))
            .map(|event| &event.fact)
        {
            Some(Fact::Client(ClientFact::SendInvoked { record, .. })) => record.key.as_ref(),
            _ => None,
        };
        let key = key.map(|key| format!(" ({})", names.keys(partition).format_key(key, 12)));
        format!("{}@{}{}", names.partition(partition), record.ack.offset, key.unwrap_or_default())
    });
    (index.logs.lost_after_response().count() as u64, named.collect())
}
