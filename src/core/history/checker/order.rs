//! Checks that clients read and wrote records in log order. The checks detect skipped records and
//! backward jumps, both within an operation and between consecutive operations.

use super::findings::Findings;
use super::policy::{
    DUPLICATE, INT_NONMONOTONIC_POLL, INT_NONMONOTONIC_SEND, INT_POLL_SKIP, INT_SEND_SKIP,
    NONMONOTONIC_POLL, NONMONOTONIC_SEND, POLL_SKIP, Severity,
};
use super::values::{ValueId, ValueIndex};
use crate::history::{Function, Key, Operation, OperationOutcome};
use crate::sorted::{SortedMap, StableSort};

/// The last record that each Jepsen process read from or sent to each partition.
type LastRecords = SortedMap<(i64, Key), ObservedValue>;

/// A value and the offset at which a client observed it.
#[derive(Clone, Copy)]
struct ObservedValue {
    value: ValueId,
    offset: Option<u64>,
}

/// Two records that a client observed consecutively.
#[derive(Clone, Copy)]
struct Pair {
    operation: usize,
    before: ObservedValue,
    after: ObservedValue,
}

pub(super) fn evaluate(values: &ValueIndex<'_>, findings: &mut Findings<'_>) {
    let (mut read, mut sent) = (LastRecords::new(), LastRecords::new());
    for (number, operation) in values.history.operations.iter().enumerate() {
        if matches!(operation.function, Function::Assign | Function::Subscribe) {
            if operation.outcome != OperationOutcome::Fail {
                // When a process's assignment changes, Jepsen's checker also stops tracking the
                // last records that the process sent.
                clear_unassigned(&mut read, operation);
                clear_unassigned(&mut sent, operation);
            }
            continue;
        }
        for key_records in by_key(values, number, true) {
            evaluate_reads(values, findings, number, &key_records, &mut read);
        }
        for key_records in by_key(values, number, false) {
            evaluate_sends(values, findings, number, &key_records, &mut sent);
        }
    }
}

/// Returns the records that an operation read or sent, grouped by partition.
fn by_key(values: &ValueIndex<'_>, operation: usize, is_read: bool) -> Vec<Vec<ObservedValue>> {
    let matching = values.actions(operation).filter(|(action, _)| action.is_read == is_read);
    let mut all: Vec<(Key, ObservedValue)> = matching
        .map(|(action, value)| (action.key, ObservedValue { value, offset: action.offset }))
        .collect();
    // The sort is stable, so the records of each partition keep their order.
    all.stable_sort_by_key(|(key, _)| *key);
    all.chunk_by(|left, right| left.0 == right.0)
        .map(|key_records| key_records.iter().map(|(_, observed)| *observed).collect())
        .collect()
}

/// Clears a process's last observed record for each partition that the process no longer owns.
fn clear_unassigned(last: &mut LastRecords, operation: &Operation) {
    let process = operation.process;
    let existing = last.range((process, Key(0))..=(process, Key(u32::MAX)));
    let mut assigned = operation.keys.clone();
    assigned.sort_unstable();
    let unassigned: Vec<_> = existing
        .map(|(existing, _)| *existing)
        .filter(|(_, key)| assigned.binary_search(key).is_err())
        .collect();
    for key in unassigned {
        last.remove(&key);
    }
}

fn evaluate_reads(
    values: &ValueIndex<'_>,
    findings: &mut Findings<'_>,
    number: usize,
    read: &[ObservedValue],
    last: &mut LastRecords,
) {
    let (Some(operation), Some((first, newest))) =
        (values.history.operations.get(number), read.first().zip(read.last()))
    else {
        return;
    };
    let key = values.key(first.value);
    if let Some(before) = last.get(&(operation.process, key)) {
        let pair = Pair { operation: number, before: *before, after: *first };
        evaluate_pair(values, findings, pair, POLL_SKIP, NONMONOTONIC_POLL);
    }
    // After a failed operation, the client returns to its previous position.
    if operation.outcome == OperationOutcome::Ok {
        last.insert((operation.process, key), *newest);
    }
    // A rebalance during the poll can move the position within this partition, so a jump is then
    // not an anomaly.
    if !operation.keys.contains(&key) {
        for pair in read.windows(2) {
            if let [before, after] = pair {
                let pair = Pair { operation: number, before: *before, after: *after };
                evaluate_pair(values, findings, pair, INT_POLL_SKIP, INT_NONMONOTONIC_POLL);
            }
        }
    }
}

fn evaluate_sends(
    values: &ValueIndex<'_>,
    findings: &mut Findings<'_>,
    number: usize,
    sent: &[ObservedValue],
    last: &mut LastRecords,
) {
    let (Some(operation), Some((first, newest))) =
        (values.history.operations.get(number), sent.first().zip(sent.last()))
    else {
        return;
    };
    let key = values.key(first.value);
    if operation.outcome != OperationOutcome::Fail
        && let Some(before) = last.insert((operation.process, key), *newest)
    {
        // Only the order is checked, because other producers can write between two operations of
        // this process.
        findings.count_case(NONMONOTONIC_SEND);
        let pair = Pair { operation: number, before, after: *first };
        if positions(values, findings, pair).is_some_and(|(before, after)| after <= before) {
            add(values, findings, NONMONOTONIC_SEND, pair);
        }
    }
    for pair in sent.windows(2) {
        if let [before, after] = pair {
            let pair = Pair { operation: number, before: *before, after: *after };
            evaluate_pair(values, findings, pair, INT_SEND_SKIP, INT_NONMONOTONIC_SEND);
        }
    }
}

/// Returns the positions of the two records of `pair` in Jepsen's version order, or `None` if
/// either record has no position.
fn positions(
    values: &ValueIndex<'_>,
    findings: &Findings<'_>,
    pair: Pair,
) -> Option<(usize, usize)> {
    let is_duplicate =
        [pair.before, pair.after].iter().any(|observed| values.offset_count(observed.value) > 1);
    // A duplicated record has only one position in Jepsen's version order, so the record's second
    // occurrence appears to be out of order. If duplicates are allowed, use the offset at which
    // each occurrence was observed instead.
    let is_exact = is_duplicate
        && findings.severity(DUPLICATE, Some(values.key(pair.after.value))) != Severity::Bad;
    let position = |observed: ObservedValue| match observed.offset.filter(|_| is_exact) {
        Some(offset) => values.index_at(values.key(observed.value), offset),
        None => values.index(observed.value),
    };
    Some((position(pair.before)?, position(pair.after)?))
}

fn evaluate_pair(
    values: &ValueIndex<'_>,
    findings: &mut Findings<'_>,
    pair: Pair,
    skip: &'static str,
    nonmonotonic: &'static str,
) {
    findings.count_case(skip);
    findings.count_case(nonmonotonic);
    match positions(values, findings, pair) {
        Some((before, after)) if after <= before => add(values, findings, nonmonotonic, pair),
        Some((before, after)) if values.skipped(before, after) > 0 => {
            add(values, findings, skip, pair);
        }
        _ => {}
    }
}

fn add(values: &ValueIndex<'_>, findings: &mut Findings<'_>, anomaly: &'static str, pair: Pair) {
    findings.add(anomaly, Some(values.key(pair.after.value)), || {
        let verb = if matches!(anomaly, INT_SEND_SKIP | INT_NONMONOTONIC_SEND | NONMONOTONIC_SEND) {
            "sent"
        } else {
            "read"
        };
        let text = |observed: ObservedValue| values.text_at(observed.value, observed.offset);
        let is_duplicate = [pair.before, pair.after]
            .iter()
            .any(|observed| values.offset_count(observed.value) > 1);
        let note =
            if is_duplicate { ", and one of these values is duplicated in the log" } else { "" };
        format!(
            "{} {verb} {} immediately after {}{note}",
            values.client(pair.operation),
            text(pair.after),
            text(pair.before)
        )
    });
}
