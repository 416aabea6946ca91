//! The guarantees about the records that reach a topic's log.

use std::collections::{BTreeMap, BTreeSet};

use super::examination::{BreachKind, Examination, Test};
use super::retention;
use crate::check::records::disturbances::Reach;
use crate::check::{Harm, Record};

pub(super) const LOST: BreachKind = BreachKind { name: "lost", harm: Harm::Lost };
pub(super) const DUPLICATE: BreachKind = BreachKind { name: "duplicate", harm: Harm::Duplicated };
const REORDERED: BreachKind = BreachKind { name: "reordered", harm: Harm::Reordered };
const MOVED_KEY: BreachKind = BreachKind { name: "moved-key", harm: Harm::Reordered };

/// At least one in this many records must repeat a key. Otherwise, a chance collision of random keys
/// would count as a test of their order.
const REPETITION_ODDS: usize = 10;

pub(super) fn reject_lost(test: Test<'_>, records: &[&Record], found: &mut Examination) {
    found.reject(
        LOST,
        "was lost",
        &mut records.iter().copied().filter(|record| test.is_lost(record)),
    );
}

pub(super) fn records_survive(test: Test<'_>, found: &mut Examination) {
    for topic in test.topics() {
        let records = test.confirmed(topic);
        reject_lost(test, &records, found);
        let removed = records.iter().copied().filter(|it| retention::is_removed_in_run(test, it));
        retention::reject_early(test, &Vec::from_iter(removed), found);
        if found.has_records(topic, &records) {
            found.cases += records.len();
            found.stress += test.run.leader_changes(topic);
            found.has_fault |= test.run.has_fault(topic, Reach::Log);
        }
    }
}

fn count_sends(test: Test<'_>, topic: &str, records: usize, found: &mut Examination) {
    found.cases += records;
    found.stress += test.run.retries(topic);
    found.has_fault |= test.run.has_fault(topic, Reach::Sends);
}

pub(super) fn stored_once(test: Test<'_>, found: &mut Examination) {
    for topic in test.topics() {
        let records = test.logged(topic);
        let mut duplicates = records.iter().copied().filter(|record| test.is_duplicate(record));
        found.reject(DUPLICATE, "is a duplicate", &mut duplicates);
        if found.has_records(topic, &records) {
            count_sends(test, topic, records.len(), found);
        }
        let is_output = test.run.readers().any(|it| it.output.as_deref() == Some(topic));
        let mut required = test.run.queries().required.iter();
        if is_output && !required.any(|it| it.guarantee == super::Guarantee::OutputExactlyOnce) {
            found.limits.push(format!(
                "repeated outputs in {topic}, because each is a new send; require output-exactly-once \
                 (`Property::exactly_once`)"
            ));
        }
    }
}

pub(super) fn order_per_key(test: Test<'_>, found: &mut Examination) {
    for topic in test.topics() {
        let records = test.logged(topic);
        let mut seen = BTreeSet::new();
        let mut newest = BTreeMap::new();
        let (mut late, mut overtaking) = (Vec::new(), None);
        let mut moved = Vec::new();
        for &record in
            records.iter().filter(|it| it.key_bytes().is_some() && seen.insert(it.number()))
        {
            let newest = newest.entry((record.key_bytes(), record.producer())).or_insert(record);
            if record.partition() != newest.partition() {
                moved.push(record);
            } else if record.number() < newest.number() {
                overtaking.get_or_insert(*newest);
                late.push(record);
            } else {
                *newest = record;
            }
        }
        if let Some(later) = overtaking {
            let value = String::from_utf8_lossy(later.value_bytes().unwrap_or_default());
            let problem =
                format!("was stored after {value:?}, which {} sent later", later.producer());
            found.reject(REORDERED, &problem, &mut late.into_iter());
        }
        found.reject(
            MOVED_KEY,
            "has a key that is also in another partition",
            &mut moved.into_iter(),
        );
        if !found.has_records(topic, &records) {
            continue;
        }
        let repeated = seen.len() - newest.len();
        if repeated == 0 || repeated * REPETITION_ODDS < seen.len() {
            found.missing.push(missing_keys(topic, seen.is_empty()));
            continue;
        }
        count_sends(test, topic, seen.len(), found);
        let keys = BTreeSet::from_iter(newest.keys().map(|(key, _)| key));
        if keys.len() < newest.len() {
            found.limits.push(format!(
                "the order between the producers of {topic}, which use the same keys"
            ));
        }
    }
}

pub(super) fn missing_keys(topic: &str, is_keyless: bool) -> String {
    let problem = if is_keyless { "have no keys" } else { "rarely repeat a key" };
    format!("the records of {topic} {problem}; give the producer a few keys, such as `keys = 4`")
}
