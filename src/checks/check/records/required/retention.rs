//! The guarantees about retention and compaction, for which a run waits until the cleanup is due.

use std::collections::BTreeMap;

use super::examination::{BreachKind, Examination, Test};
use super::logs::{self, LOST};
use super::{EVIDENCE_WAIT_MAX, period_text};
use crate::check::recovery::probe_targets;
use crate::check::{Harm, Objection, Record};
use tribunal_model::config::TopicConfig;
use tribunal_model::plan::EvidenceWait;
use tribunal_model::time::{Duration, Instant};

const DELETED: BreachKind = BreachKind { name: "deleted", harm: Harm::Inconsistent };
const COMPACTED: BreachKind = BreachKind { name: "compacted", harm: Harm::Inconsistent };
const OVERWRITTEN: BreachKind = BreachKind { name: "overwritten", harm: Harm::Reordered };

/// A timestamp is rounded down to this unit.
const TIMESTAMP_UNIT: Duration = Duration::from_millis(1);

fn config<'a>(test: Test<'a>, records: &[&Record]) -> Option<&'a TopicConfig> {
    test.run.0.state.retention_state.current_config(records.last()?.partition.topic)
}

fn last_time(records: &[&Record]) -> Instant {
    records.last().map(|record| record.at).unwrap_or_default()
}

/// Returns the time by which the brokers have applied whatever is due at `due`.
fn after_cleanup(test: Test<'_>, due: Instant) -> Instant {
    let state = &test.run.0.state;
    due.plus(state.guarantees.retention_patience.max(state.tolerances.plan.cleaner_patience))
}

fn is_early(test: Test<'_>, record: &Record, fate: Objection) -> bool {
    let period = test.required.period.or(test.run.retention(record));
    let removal = test.run.removal(record).filter(|(actual, _)| *actual == fate);
    removal.zip(period).is_some_and(|((_, age), period)| age.plus(TIMESTAMP_UNIT) < period)
}

pub(super) fn reject_early(test: Test<'_>, records: &[&Record], found: &mut Examination) {
    let mut early = records.iter().copied().filter(|it| is_early(test, it, Objection::Deleted));
    let problem = match test.required.period {
        Some(period) => &format!("was deleted before it was {} old", period_text(period)),
        None => "was deleted before its retention period ended",
    };
    found.reject(DELETED, problem, &mut early);
}

/// Returns whether a record was removed by a cleanup that every recovery phase waits for. A later one
/// occurs only if another guarantee makes the run skip ahead.
pub(super) fn is_removed_in_run(test: Test<'_>, record: &Record) -> bool {
    let sent = test.run.stages().sent.get(record.number()).unwrap_or(record);
    let removal = test.run.removal(record).map(|(_, age)| sent.at.plus(age));
    removal.is_some_and(|at| at <= after_cleanup(test, test.run.workload_end()))
}

/// Counts the records if the run has lasted until `until`.
fn count_at(test: Test<'_>, topic: &str, records: usize, until: Instant, found: &mut Examination) {
    if found.has_reached(test, until) {
        found.cases += records;
    } else {
        found.missing.push(format!(
            "the run ends before the period of {topic} does, so shorten the period. A run can skip \
             up to {}, unless a service, a lasting fault or a clock that was set back prevents it",
            period_text(EVIDENCE_WAIT_MAX)
        ));
    }
}

fn note_size_limit(topic: &str, config: &TopicConfig, found: &mut Examination) {
    if config.cleanup_policy.delete && config.retention_bytes.0.is_some() {
        found
            .limits
            .push(format!("a larger volume in {topic}, which retention.bytes would delete sooner"));
    }
}

pub(super) fn nothing_early(test: Test<'_>, found: &mut Examination) {
    for topic in test.topics() {
        let records = test.confirmed(topic);
        found.has_records(topic, &records);
        let Some(config) = config(test, &records) else { continue };
        reject_early(test, &records, found);
        note_size_limit(topic, config, found);
        if !config.cleanup_policy.delete {
            found.limits.push(format!(
                "the compaction of {topic}, which ignores retention.ms; require retained"
            ));
        }
        let until = match config.retention_ms {
            Duration::MAX => after_cleanup(test, last_time(&records)),
            period => last_time(&records).plus(period),
        };
        count_at(test, topic, records.len(), until, found);
    }
}

pub(super) fn retained(test: Test<'_>, found: &mut Examination) {
    let period = test.required.period.unwrap_or_default();
    for topic in test.topics() {
        let records = test.confirmed(topic);
        found.has_records(topic, &records);
        let Some(config) = config(test, &records) else { continue };
        logs::reject_lost(test, &records, found);
        reject_early(test, &records, found);
        let mut compacted =
            records.iter().copied().filter(|it| is_early(test, it, Objection::Compacted));
        found.reject(COMPACTED, "was compacted before the period ended", &mut compacted);
        note_size_limit(topic, config, found);
        let until = last_time(&records).plus(period);
        if config.cleanup_policy.compact && config.min_compaction_lag < period {
            found.limits.push(format!(
                "a larger volume in {topic}, which would be compacted after min.compaction.lag.ms"
            ));
            if roll_time(test, &records, config) < until {
                await_compaction(test, &records, config, found);
            }
        }
        if config.cleanup_policy.delete && config.retention_ms < period {
            // Only a late retention check, or a segment with newer records, has kept the records.
            found.has_reached(
                test,
                after_cleanup(test, last_time(&records).plus(config.retention_ms)),
            );
            found.missing.push(format!(
                "retention.ms of {topic} is shorter than the period, but no retention check deleted a \
                 record in time; lower log.retention.check.interval.ms"
            ));
            continue;
        }
        count_at(test, topic, records.len(), until, found);
    }
}

/// Returns the last record of each partition and key.
fn by_key<'a>(records: &[&'a Record]) -> BTreeMap<(u32, &'a [u8]), &'a Record> {
    let mut last = BTreeMap::new();
    for &record in records {
        last.extend(record.key_bytes().map(|key| ((record.partition(), key), record)));
    }
    last
}

pub(super) fn latest_value(test: Test<'_>, found: &mut Examination) {
    let mut is_applicable = test.required.topic.is_some();
    for topic in test.topics() {
        let records = test.confirmed(topic);
        found.has_records(topic, &records);
        let Some(config) = config(test, &records) else { continue };
        let policy = config.cleanup_policy;
        if !policy.compact && test.required.topic.is_none() {
            continue;
        }
        is_applicable = true;
        let keys = reject_missing_values(test, topic, &records, found);
        note_size_limit(topic, config, found);
        let expires = policy.delete && config.retention_ms != Duration::MAX;
        if keys == 0 || (policy.compact && !expires && keys == records.len()) {
            found.missing.push(logs::missing_keys(topic, keys == 0));
        } else if expires || !policy.compact {
            let period = if expires { config.retention_ms } else { Duration::ZERO };
            let due = test.run.last_write(topic).plus(period);
            count_at(test, topic, keys, after_cleanup(test, due), found);
        } else if records.iter().any(|record| test.fate(record) == Some(Objection::Compacted)) {
            found.cases += keys;
        } else {
            await_compaction(test, &records, config, found);
            found.missing.push(format!(
                "{topic} was never compacted; lower its segment.ms and min.compaction.lag.ms"
            ));
        }
    }
    if !is_applicable {
        found
            .missing
            .push("no topic is compacted; set cleanup.policy=compact, or name a topic".to_owned());
    }
}

/// Reports the keys for which a new consumer ends with an older value, and returns the number of keys.
fn reject_missing_values(
    test: Test<'_>,
    topic: &str,
    records: &[&Record],
    found: &mut Examination,
) -> usize {
    let stored = by_key(test.run.stored(topic).as_slice());
    let logged = by_key(&test.logged(topic));
    let in_send_order =
        BTreeMap::from_iter(records.iter().map(|record| (record.number(), *record)));
    let latest = by_key(&Vec::from_iter(in_send_order.into_values()));
    let mut missing = BTreeMap::new();
    for (key, &record) in &latest {
        let tombstone = logged.get(key).filter(|last| last.value_bytes().is_none());
        // The sends of different producers are ordered only if one had ended before the other.
        let is_current = stored.get(key).or(tombstone).is_some_and(|last| {
            let is_concurrent =
                last.producer() != record.producer() && last.offset() > record.offset();
            last.number() >= record.number() || is_concurrent
        });
        if !is_current {
            missing.insert(record.number(), record);
        }
    }
    // A consumer reads the partitions in no particular order, so a key that has moved keeps every
    // value that its former partitions still have.
    let mut newest = BTreeMap::<&[u8], &Record>::new();
    for (&(_, key), &record) in &latest {
        let known = newest.entry(key).or_insert(record);
        *known = std::cmp::max_by_key(*known, record, |record| record.number());
    }
    for (&(partition, key), old) in &stored {
        let moved = newest.get(key).filter(|record| record.partition() != partition);
        if let Some(&record) = moved.filter(|record| record.value_bytes() != old.value_bytes()) {
            missing.insert(record.number(), record);
        }
    }
    let kind = match missing.values().next().and_then(|first| test.fate(first)) {
        Some(Objection::Lost | Objection::Aborted) => LOST,
        Some(Objection::Deleted) => DELETED,
        _ => OVERWRITTEN,
    };
    let problem = "is its key's latest value, but a new consumer does not end with it";
    found.reject(kind, problem, &mut missing.into_values());
    newest.len()
}

/// Returns the time from which an append closes the segment that has the last record.
fn roll_time(test: Test<'_>, records: &[&Record], config: &TopicConfig) -> Instant {
    let age = config.segment_ms.min(config.max_compaction_lag).max(config.min_compaction_lag);
    last_time(records).plus(age).plus(test.run.clock_error()).plus(Duration::from_secs(1))
}

/// The log cleaner never compacts the active segment, and only an append closes that segment.
fn await_compaction(
    test: Test<'_>,
    records: &[&Record],
    config: &TopicConfig,
    found: &mut Examination,
) {
    let until = roll_time(test, records, config);
    let Some(last) = records.last().filter(|_| found.has_reached(test, until)) else { return };
    let written = test.run.last_write(last.topic());
    if written >= until {
        found.has_reached(test, after_cleanup(test, written));
        return;
    }
    let state = &test.run.0.state;
    // A consumer writes to its output topic only when it gets a new input.
    let writes = Some(probe_targets(state));
    found.waits.push(EvidenceWait { until, writes });
}
