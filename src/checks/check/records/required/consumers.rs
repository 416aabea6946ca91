//! The guarantees about what consumers process and commit.

use std::collections::{BTreeMap, BTreeSet};

use super::examination::{Breach, BreachKind, Examination, Test};
use super::logs::{DUPLICATE, LOST};
use crate::check::records::disturbances::Reach;
use crate::check::recovery::recovery_state;
use crate::check::{Harm, Objection, Record};
use tribunal_model::event::counted;
use tribunal_trace::history::Consumption;

const EXPIRED: BreachKind = BreachKind { name: "expired", harm: Harm::Skipped };
const COMPACTED: BreachKind = BreachKind { name: "compacted", harm: Harm::Skipped };
const SKIPPED: BreachKind = BreachKind { name: "skipped", harm: Harm::Skipped };
const NEVER_RECEIVED: BreachKind = BreachKind { name: "never-received", harm: Harm::Skipped };
const REPROCESSED: BreachKind = BreachKind { name: "reprocessed", harm: Harm::Reprocessed };
const ABORTED: BreachKind = BreachKind { name: "aborted-input", harm: Harm::Inconsistent };
const REWOUND: BreachKind = BreachKind { name: "rewound", harm: Harm::Inconsistent };

/// Returns each topic with each group that reads it. A consumer without a group counts as one.
fn subscriptions<'a>(test: Test<'a>, found: &mut Examination) -> Vec<(&'a str, &'a str)> {
    let named = test.required.group.as_deref();
    let mut pairs = Vec::new();
    for topic in test.topics() {
        let planned =
            test.run.readers().filter(|it| it.reads(topic, None)).map(|it| it.name.as_str());
        // The scenario does not say what a service reads.
        let mut groups = BTreeSet::from_iter(test.run.processed(topic).filter_map(Record::reader));
        groups.extend(planned);
        groups.retain(|group| named.is_none_or(|named| named == *group));
        pairs.extend(groups.into_iter().map(|group| (topic, group)));
    }
    if pairs.is_empty() {
        let topic = test.required.topic.as_deref().unwrap_or("a topic with records");
        found.missing.push(match named {
            Some(group) => format!("no group `{group}` reads {topic}{}", known_groups(test)),
            None => format!("no consumer reads {topic}; add one"),
        });
    }
    pairs
}

fn known_groups(test: Test<'_>) -> String {
    let names = Vec::from_iter(BTreeSet::from_iter(test.run.readers().map(|it| it.name.as_str())));
    if names.is_empty() {
        String::new()
    } else {
        format!(" (the groups are: {})", names.join(", "))
    }
}

fn count(test: Test<'_>, topic: &str, group: Option<&str>, cases: usize, found: &mut Examination) {
    found.cases += cases;
    found.stress += test.run.resumptions(topic, group);
    found.has_fault |= test.run.has_fault(topic, Reach::Consumers);
}

/// Reports the records that a group has missed, with the kind that fits the first of them.
fn reject_missed(test: Test<'_>, problem: &str, missed: &[&Record], found: &mut Examination) {
    let Some(first) = missed.first() else { return };
    let mut received = test.run.received(first.topic());
    let kind = match test.fate(first) {
        Some(Objection::Lost | Objection::Aborted) => LOST,
        _ if received.any(|it| it.number() == first.number()) => SKIPPED,
        Some(Objection::Deleted) => EXPIRED,
        Some(Objection::Compacted) => COMPACTED,
        _ => NEVER_RECEIVED,
    };
    found.reject(kind, problem, &mut missed.iter().copied());
}

pub(super) fn at_least_once(test: Test<'_>, found: &mut Examination) {
    for (topic, group) in subscriptions(test, found) {
        found.turn_to(group);
        let members = Vec::from_iter(test.run.readers().filter(|it| it.name == group));
        let (mut records, others): (Vec<_>, Vec<_>) =
            test.confirmed(topic).into_iter().partition(|record| {
                members.is_empty()
                    || members.iter().any(|it| it.reads(topic, Some(record.partition())))
            });
        if !others.is_empty() {
            let records = counted(others.len(), "record");
            found.undecided =
                Some(format!("{records} of {topic} are in partitions that {group} does not read"));
        }
        if found.has_records(topic, &records) {
            count(test, topic, Some(group), records.len(), found);
        }
        let is_overdue = |record: &Record| {
            let sent = test.run.stages().sent.get(record.number()).unwrap_or(record);
            test.run.retention(record).is_some_and(|period| record.at.since(sent.at) > period)
        };
        if test.run.processed_by(topic, group).any(is_overdue) {
            found.limits.push(format!(
                "the deletion of records for which {group} was later than retention.ms; lower \
                 log.retention.check.interval.ms and segment.ms"
            ));
        }
        let reader = test.reader(group);
        let consumption = |record: &Record| test.consumption(reader, record);
        records.retain(|record| consumption(record) > Consumption::Processed);
        let is_pending = |record: &&Record| {
            consumption(record) == Consumption::Unprocessed && test.fate(record).is_none()
        };
        if recovery_state(test.run.0).unfinished().is_some()
            && let count @ 1.. = records.extract_if(.., |record| is_pending(record)).count()
        {
            let records = counted(count, "record");
            found.undecided =
                Some(format!("{group} was still working on {records} when the run ended"));
        }
        reject_missed(test, &format!("was never processed by {group}"), &records, found);
    }
}

pub(super) fn at_most_once(test: Test<'_>, found: &mut Examination) {
    for (topic, group) in subscriptions(test, found) {
        found.turn_to(group);
        let reader = test.reader(group);
        let processed = Vec::from_iter(test.run.processed_by(topic, group));
        let problem = format!("was processed again by {group}");
        let repetitions = test.repetitions(reader);
        let is_repeated = |record: &Record| repetitions.contains(&(record.step, record.offset));
        let is_copy = |record: &Record| test.follows_original(reader, record);
        let mut repeated = processed
            .iter()
            .copied()
            .filter(|record| is_repeated(record) || is_copy(record))
            .peekable();
        if let Some(first) = repeated.peek() {
            let kind = if is_repeated(first) { REPROCESSED } else { DUPLICATE };
            found.reject(kind, &problem, &mut repeated);
        }
        if processed.is_empty() {
            found.missing.push(format!(
                "{group} processed no record of {topic}; start it earlier, or set \
                 auto.offset.reset=earliest"
            ));
        } else {
            let distinct = BTreeSet::from_iter(processed.iter().map(|record| record.number()));
            count(test, topic, Some(group), distinct.len(), found);
        }
    }
}

pub(super) fn exactly_once(test: Test<'_>, found: &mut Examination) {
    let named = test.required.output.as_deref();
    let mut pipelines = BTreeSet::from_iter(test.required.topic.as_deref().zip(named));
    for input in test.topics() {
        let readers = test.run.readers().filter(|it| it.reads(input, None));
        let outputs = readers.filter_map(|it| it.output.as_deref());
        pipelines.extend(
            outputs.filter(|it| named.is_none_or(|named| named == *it)).map(|it| (input, it)),
        );
    }
    if pipelines.is_empty() {
        let input = test.required.topic.as_deref().unwrap_or("a topic");
        let output = named.unwrap_or("another topic");
        found.missing.push(format!(
            "no consumer reads {input} and writes to {output}; add `writes` to its `processing`"
        ));
    }
    for (input, output) in pipelines {
        _ = test.run.processed(input);
        let outputs = test.outputs(output);
        let lost = test.confirmed(output).into_iter().filter(|record| test.is_lost(record));
        if let count @ 1.. = lost.count() {
            found.undecided = Some(format!("{output} lost {}", counted(count, "output")));
        }
        // The output for a tombstone does not name its input.
        let mut records = test.confirmed(input);
        records.retain(|record| record.value_bytes().is_some());
        if found.has_records(input, &records) {
            count(test, input, None, records.len(), found);
        }
        records.retain(|record| outputs.count(record) == 0);
        reject_missed(test, "has no output", &records, found);
        // The last poll of each input shows where its output came from.
        let received =
            BTreeMap::from_iter(test.run.received(input).map(|record| (record.number(), record)));
        let with_outputs = |least| {
            received
                .values()
                .copied()
                .filter(|record| outputs.count(record) >= least)
                .collect::<Vec<_>>()
        };
        found.reject(REPROCESSED, "has more than one output", &mut with_outputs(2).into_iter());
        let mut aborted = with_outputs(1).into_iter().filter(|record| test.is_aborted(record));
        found.reject(ABORTED, "was aborted but has an output", &mut aborted);
    }
}

pub(super) fn no_aborted_records(test: Test<'_>, found: &mut Examination) {
    let mut has_aborts = false;
    for (topic, group) in subscriptions(test, found) {
        found.turn_to(group);
        let processed = Vec::from_iter(test.run.processed_by(topic, group));
        let mut aborted = processed.iter().copied().filter(|record| test.is_aborted(record));
        found.reject(ABORTED, &format!("was aborted, but {group} processed it"), &mut aborted);
        // An aborted record is evidence only if the group has read past it.
        let mut last = BTreeMap::new();
        for record in &processed {
            let highest = last.entry(record.partition).or_insert(record.offset);
            *highest = record.offset.max(*highest);
        }
        let is_passed = |record: &&Record| {
            last.get(&record.partition).is_some_and(|last| record.offset < *last)
        };
        let passed = test
            .run
            .written(topic)
            .filter(is_passed)
            .filter(|record| test.is_aborted(record))
            .count();
        if passed > 0 {
            has_aborts = true;
            found.cases += processed.len();
            found.stress += passed;
        }
    }
    found.has_fault = has_aborts;
    if !has_aborts && found.missing.is_empty() {
        found.missing.push(
            "no group read past an aborted record; add `abort-every` to a producer's `transactions`"
                .to_owned(),
        );
    }
}

pub(super) fn commits_advance(test: Test<'_>, found: &mut Examination) {
    let named = test.required.group.as_deref();
    let mut latest = BTreeMap::new();
    let mut advances = BTreeMap::new();
    for new in
        test.run.stages().commits.iter().filter(|it| named.is_none_or(|named| named == it.group))
    {
        let Some(old) = latest.insert((&new.group, new.id), new) else { continue };
        if new.offset < old.offset {
            let detail = format!(
                "the committed offset of group {} in {}-{} went back from {} to {}",
                new.group, new.topic, new.partition, old.offset, new.offset
            );
            let events = vec![old.step, new.step];
            found.breach = Some(Breach { kind: REWOUND, detail, records: Vec::new(), events });
            return;
        }
        *advances.entry((&new.topic, &new.group)).or_default() +=
            usize::from(new.offset > old.offset);
    }
    for ((topic, group), commits) in advances {
        count(test, topic, Some(group), commits, found);
    }
    if found.cases == 0 {
        let name = named.map(|group| format!(" `{group}`")).unwrap_or_default();
        found.missing.push(format!(
            "no group{name} committed two offsets of a partition{}",
            known_groups(test)
        ));
    }
}
