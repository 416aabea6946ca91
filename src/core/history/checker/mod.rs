//! Checks a history in the same way as the checker in Jepsen's Kafka tests.
//!
//! If a history lists the records that retention and compaction removed, the absence of those
//! records is not an anomaly. Jepsen's checker has no such feature, and Jepsen's tests run without
//! retention or compaction.
//!
//! A history is not considered valid if it has no acknowledged records or no reads, because such a
//! history tests nothing.

mod cycles;
mod findings;
mod order;
pub(super) mod policy;
mod values;

use super::{Action, Function, History, Operation, OperationOutcome};
use findings::Findings;
use policy::{
    ABORTED_READ, ANOMALIES, DUPLICATE, INCONSISTENT_OFFSETS, LOST_WRITE, NO_WRITER,
    PRECOMMITTED_READ, Policy, Severity, UNSEEN,
};
use values::ValueIndex;

pub use findings::Anomaly;

/// Options for checking a history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CheckerOptions {
    /// Whether the order of records in a partition creates dependencies between their writers
    /// (Jepsen's `:ww-deps`). This option detects transactions with interleaved writes, which Kafka
    /// allows.
    pub write_order: bool,
}

/// The result of checking a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckerResult {
    pub validity: Validity,
    /// The anomalies found, starting with those that make the history invalid.
    pub anomalies: Vec<Anomaly>,
    /// The names of the anomalies that could not be tested, because the history has no relevant
    /// operations.
    pub untested: Vec<&'static str>,
    pub counts: HistoryCounts,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Validity {
    /// Records were written and read, and no disallowed anomaly was found.
    Valid,
    Invalid,
    /// No disallowed anomaly was found, but the result is inconclusive for the given reason.
    Untested(&'static str),
}

/// The numbers of operations and records in a history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HistoryCounts {
    pub operations: u64,
    /// The number of records sent by acknowledged operations.
    pub acknowledged: u64,
    /// The number of records sent by failed operations.
    pub failed: u64,
    /// The number of records sent by operations with an unknown outcome.
    pub unknown: u64,
    /// The number of records read by `:ok` operations.
    pub read: u64,
}

/// Checks a history for anomalies.
#[must_use]
pub fn evaluate(history: &History, options: CheckerOptions) -> CheckerResult {
    let values = ValueIndex::from_history(history);
    let mut findings = Findings::new(Policy::new(history, options.write_order));
    evaluate_offsets(&values, &mut findings);
    evaluate_reads(&values, &mut findings);
    evaluate_losses(&values, &mut findings);
    order::evaluate(&values, &mut findings);
    cycles::evaluate(&values, &mut findings, options.write_order);
    let (anomalies, untested) = findings.finish();
    let counts = count(history);
    // If no consumer read anything, every record counts as unseen, but that does not indicate a
    // problem in the cluster. Neither do the records that were unseen when a run ended early.
    let expects_reads = counts.read > 0 && !history.is_incomplete();
    let is_violation = |anomaly: &Anomaly| {
        anomaly.standing == Severity::Bad && (expects_reads || anomaly.name != UNSEEN)
    };
    let validity = if anomalies.iter().any(is_violation) {
        Validity::Invalid
    } else if history.is_incomplete() {
        Validity::Untested("the history is incomplete, because its run ended early")
    } else if counts.operations == 0 {
        Validity::Untested("the history contains no operations")
    } else if counts.read == 0 {
        Validity::Untested("no records were read")
    } else if counts.acknowledged == 0 {
        Validity::Untested("no records were acknowledged")
    } else {
        Validity::Valid
    };
    CheckerResult { validity, anomalies, untested, counts }
}

fn count(history: &History) -> HistoryCounts {
    let mut counts = HistoryCounts::default();
    for Operation { outcome, actions, .. } in &history.operations {
        counts.operations += 1;
        let read = actions.iter().filter(|action| action.is_read).count() as u64;
        let sent = actions.len() as u64 - read;
        match outcome {
            OperationOutcome::Ok => {
                (counts.acknowledged, counts.read) =
                    (counts.acknowledged + sent, counts.read + read);
            }
            OperationOutcome::Fail => counts.failed += sent,
            OperationOutcome::Info => counts.unknown += sent,
        }
    }
    counts
}

/// Checks that each offset holds only one value and that each value appears at only one offset.
fn evaluate_offsets(values: &ValueIndex<'_>, findings: &mut Findings<'_>) {
    for at_offset in
        values.log.chunk_by(|left, right| (left.key, left.offset) == (right.key, right.offset))
    {
        findings.count_case(INCONSISTENT_OFFSETS);
        if let [first, second, ..] = at_offset {
            findings.add(INCONSISTENT_OFFSETS, Some(first.key), || {
                format!(
                    "offset {} held both {} and {}",
                    first.offset,
                    values.text_at(first.value, None),
                    values.text_at(second.value, None)
                )
            });
        }
    }
    for value in values.all().filter(|value| values.offset_count(*value) > 0) {
        findings.count_case(DUPLICATE);
        if values.offset_count(value) > 1 {
            findings.add(DUPLICATE, Some(values.key(value)), || {
                let offsets = values
                    .log
                    .iter()
                    .filter(|stored| stored.value == value)
                    .map(|stored| stored.offset.to_string());
                let offsets = offsets.take(8).collect::<Vec<_>>().join(", ");
                format!("{} is stored at offsets {offsets}", values.text_at(value, None))
            });
        }
    }
}

/// Checks for reads of values that were aborted, not yet committed or never written.
fn evaluate_reads(values: &ValueIndex<'_>, findings: &mut Findings<'_>) {
    let operations = &values.history.operations;
    let failed = |operation: &Operation| operation.outcome == OperationOutcome::Fail;
    let is_sent = |action: &Action| !action.is_read;
    if operations.iter().any(|operation| failed(operation) && operation.actions.iter().any(is_sent))
    {
        findings.count_case(ABORTED_READ);
    }
    if operations.iter().any(|operation| operation.actions.iter().any(|action| action.is_read)) {
        findings.count_case(NO_WRITER);
    }
    for (number, operation) in operations.iter().enumerate() {
        if operation.function == Function::Transaction
            && operation.actions.iter().any(is_sent)
            && !operation.actions.iter().all(is_sent)
        {
            findings.count_case(PRECOMMITTED_READ);
        }
        let read =
            || values.actions(number).filter(|(action, _)| action.is_read).map(|(_, value)| value);
        // Report each operation only once, even if it read several records that it wrote itself.
        if let Some(own_write) = read().find(|value| values.writer(*value) == Some(number)) {
            let text = || {
                format!(
                    "{} read its own uncommitted {}",
                    values.client(number),
                    values.text(own_write)
                )
            };
            findings.add(PRECOMMITTED_READ, Some(values.key(own_write)), text);
        }
        for value in read() {
            let key = Some(values.key(value));
            match values.writer(value) {
                None => findings.add(NO_WRITER, key, || {
                    format!("{} read {}", values.client(number), values.text(value))
                }),
                Some(writer)
                    if operation.outcome == OperationOutcome::Ok
                        && operations.get(writer).is_some_and(failed) =>
                {
                    findings.add(ABORTED_READ, key, || {
                        let (reader, writer) = (values.client(number), values.client(writer));
                        format!(
                            "{reader} read {}, although the send by {writer} failed",
                            values.text(value)
                        )
                    });
                }
                Some(_) => {}
            }
        }
    }
}

/// Checks for lost and unseen records.
fn evaluate_losses(values: &ValueIndex<'_>, findings: &mut Findings<'_>) {
    // For each partition, find the last position in Jepsen's version order that any `:ok` operation
    // has read.
    let mut bounds: Vec<Option<usize>> = vec![None; values.history.keys.len()];
    for value in values.all().filter(|value| values.is_read(*value)) {
        if let (Some((first, _)), Some(bound)) =
            (values.bounds(value), bounds.get_mut(values.key(value).0 as usize))
        {
            *bound = (*bound).max(Some(first));
        }
    }
    for value in values.all() {
        let (key, Some(writer)) = (values.key(value), values.writer(value)) else { continue };
        if !values.is_committed(writer) {
            continue;
        }
        let is_ok = values
            .history
            .operations
            .get(writer)
            .is_some_and(|writer| writer.outcome == OperationOutcome::Ok);
        let bound = bounds.get(key.0 as usize).copied().flatten();
        // A record is lost only if a consumer has read past it. Otherwise, the consumers may merely
        // have stopped too early.
        let is_skipped =
            values.bounds(value).zip(bound).is_some_and(|((_, last), bound)| last <= bound);
        if is_ok {
            findings.count_case(UNSEEN);
        }
        if is_skipped {
            findings.count_case(LOST_WRITE);
        }
        if values.is_read(value)
            || values.offset(value).is_some_and(|offset| values.is_removed(key, offset))
        {
            continue;
        }
        if is_skipped {
            let text = || {
                format!(
                    "{} sent {}, but no consumer read it",
                    values.client(writer),
                    values.text(value)
                )
            };
            findings.add(LOST_WRITE, Some(key), text);
        }
        if is_ok {
            findings.add(UNSEEN, Some(key), || {
                format!("{} sent {}", values.client(writer), values.text(value))
            });
        }
    }
}

impl CheckerResult {
    /// Returns whether some anomalies might be explained by retention or compaction. The checker
    /// cannot rule out this explanation unless the history lists the removed records.
    #[must_use]
    pub fn may_be_false_alarm(&self, history: &History) -> bool {
        let names = [LOST_WRITE, UNSEEN, policy::POLL_SKIP, policy::INT_POLL_SKIP];
        history.removed.is_none()
            && self.anomalies.iter().any(|anomaly| names.contains(&anomaly.name))
    }

    /// Returns the kinds of anomalies that the history could not test.
    pub fn untested_kinds(&self) -> impl Iterator<Item = &'static policy::AnomalyKind> {
        ANOMALIES.iter().filter(|kind| self.untested.contains(&kind.name))
    }
}
