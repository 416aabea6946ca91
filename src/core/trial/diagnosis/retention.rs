//! Explains records that were deleted too early or were never deleted, and timestamps that go back.

use super::cases::Cases;
use super::period::{MIN_WAIT, Period};
use super::rules::CauseRule;
use super::run::{Run, after, before, fraction, within};
use super::statement::{Statement, distance, gap_length, offset_of, time_setting};
use super::{Incident, Mechanism, causes, transactions};
use crate::check::Harm;
use crate::event::{
    ApiKey, ClientFact, ControllerFact, Event, Fact, LogFact, RetentionFacts, RetentionReason,
    WorldFact, is_internal,
};
use crate::ids::{Offset, ProcessId, Step, TopicPartition};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Duration, Instant, Timestamp};
use crate::trial::claims::{Counted, Filter, Occurrence, Quantity, SettingOwner};
use crate::trial::remedies::{Change, catalog};

/// Returns how far a timestamp was ahead of the true time, and how far it was behind. One of the
/// two is zero.
fn skew(timestamp: Timestamp, at: Instant) -> (Duration, Duration) {
    let millis = timestamp.0.saturating_sub(Timestamp::RUN_START.plus(Duration(at.0)).0);
    [millis.max(0), millis.min(0)]
        .map(|millis| Duration(millis.unsigned_abs().saturating_mul(1_000)))
        .into()
}

/// Renders how far the newest timestamp of an appended batch was from the true time.
fn timestamp_error(append: &Event) -> Statement {
    let newest = match &append.fact {
        Fact::Log(LogFact::RecordsAppended { batch, .. }) => {
            batch.records.iter().map(|it| it.timestamp.0).max()
        }
        _ => None,
    };
    let now = Timestamp::RUN_START.plus(Duration(append.at.0));
    distance(Quantity::TimestampLead, append.step, newest.unwrap_or(now.0).saturating_sub(now.0))
}

/// Returns by how many microseconds the offset and the jumps of a process's wall clock had moved it
/// at an event.
fn clock_offset(run: &Run<'_>, process: ProcessId, event: &Event) -> i64 {
    let mut total = 0_i64;
    for change in before(run.index.processes.get(process), event.step) {
        match change.fact {
            Fact::World(WorldFact::ClockJumped { by_us, .. }) => {
                total = total.saturating_add(by_us);
            }
            Fact::World(WorldFact::ClockSet { offset_us, .. }) if offset_us != 0 => {
                return total.saturating_add(offset_us);
            }
            _ => {}
        }
    }
    total
}

pub(super) fn wrong_clock(run: &Run<'_>, process: ProcessId, event: &Event) -> Option<Mechanism> {
    let offset = Some(clock_offset(run, process, event))
        .filter(|offset| offset.unsigned_abs() * 10 >= MIN_WAIT.0)?;
    let text = statement!(
        "The wall clock of {name} was {error} {direction}.",
        name = run.name(process),
        error = distance(Quantity::ClockOffset(process), event.step, offset),
        direction = if offset > 0 { "ahead" } else { "behind" }
    );
    Some(
        Mechanism::new(CauseRule::WrongClock, text, [run.clock_change(process, event.step)?.step])
            .with_advice(causes::CLOCK_ADVICE),
    )
}

/// Explains why the record at an offset was removed from the start of the log.
pub(super) fn deletion(
    run: &Run<'_>,
    partition: TopicPartition,
    offset: Offset,
) -> Option<Mechanism> {
    let events = run.index.logs.get(partition);
    let is_leader = |event: &Event| {
        run.state(partition, event.at).is_some_and(|it| it.leader == Some(event.process))
    };
    let is_advance = |event: &Event| {
        matches!(
            &event.fact,
            Fact::Log(LogFact::LogStartAdvanced { new, .. }) if *new > offset )
    };
    // A follower deletes its own replica, which matters only if it becomes the leader.
    let advances = Vec::from_iter(events.iter().filter(|it| is_advance(it)));
    let advance = *advances.iter().find(|it| is_leader(it)).or(advances.first())?;
    for event in within(events, run.period(advance, Some(advance)).widened(MIN_WAIT))
        .filter(|event| event.process == advance.process)
    {
        if let Fact::Log(LogFact::SegmentDeleted { segment, .. }) = &event.fact
            && segment.end > offset
            && segment.why != RetentionReason::BelowLogStart
        {
            return Some(segment_deletion(run, event, segment).0);
        }
    }
    run.summary
        .activity
        .admin_results
        .iter()
        .find(|result| result.api == ApiKey::DeleteRecords && result.step > advance.step)?;
    Some(Mechanism::new(
        CauseRule::DeleteRecords,
        "An operator deleted the records with a DeleteRecords request.",
        [advance.step],
    ))
}

/// Explains the deletion of a segment, and returns whether its records were much younger than the
/// topic's retention time.
fn segment_deletion(run: &Run<'_>, event: &Event, segment: &RetentionFacts) -> (Mechanism, bool) {
    let (partition, name) = (segment.partition, run.name(event.process));
    let (retention, overrides) = (
        run.topic_config(partition, event.at).retention_ms,
        run.topic_overrides(partition, event.at),
    );
    let append = before(run.index.logs.get(partition), event.step)
        .find(|event| {
            matches!(
                &event.fact,
                Fact::Log(LogFact::RecordsAppended { batch, .. }) if batch.base < segment.end
            )
        })
        .unwrap_or(event);
    let (age, half) = (event.at.since(append.at), Duration(retention.0 / 2));
    let limit =
        || time_setting(SettingOwner::Topic(partition.topic, event.at), "retention.ms", retention);
    let rule = |rule, text: Statement| Mechanism::new(rule, text, [append.step, event.step]);
    if segment.why == RetentionReason::Size {
        let text = statement!(
            "{name} deleted the oldest records because the partition exceeded retention.bytes, which \
             applies regardless of retention.ms.",
            name
        );
        let is_promised = overrides.iter().any(|(_, key, _)| *key == "retention.ms");
        return (
            rule(CauseRule::RetentionBytes, text)
                .with_fix(run.for_topic(partition, catalog::RETENTION_SIZE)),
            is_promised && age < half,
        );
    }
    let (ahead, _) = skew(segment.wall, event.at);
    let is_hastened = age.plus(MIN_WAIT) < retention && age.plus(ahead) >= retention;
    if ahead >= half || is_hastened {
        // A margin is reasonable only for an error that is comparable to the retention period.
        let margin =
            catalog::RETENTION_TIME.to(retention.plus(ahead).as_millis().next_multiple_of(1_000));
        let longer = (ahead.0 / 3 <= retention.0).then(|| run.for_topic(partition, margin));
        let text = statement!(
            "Retention compares the timestamps with the broker's clock, so {name} took the \
             records for older than retention.ms.",
            name
        );
        return (
            rule(CauseRule::RetentionClock, text)
                .with_fix(longer.into_iter().flatten())
                .with_fix(run.for_topic(partition, catalog::NO_RETENTION_TIME))
                .caused_by(wrong_clock(run, event.process, event)),
            age < half,
        );
    }
    let (_, behind) = skew(segment.largest_timestamp, append.at);
    if behind >= half {
        let text = statement!(
            "The records' timestamps were already {age} old on arrival, and retention.ms ({limit}) counts \
             from the timestamp.",
            age = timestamp_error(append),
            limit = limit()
        );
        return (
            rule(CauseRule::OldTimestamps, text)
                .with_fix(run.for_topic(partition, catalog::APPEND_TIME))
                .with_fix(
                    run.for_topic(
                        partition,
                        catalog::RETENTION_TIME
                            .to(retention.plus(behind).as_millis().next_multiple_of(1_000)),
                    ),
                )
                .caused_by(timestamp_clock(run, partition, append)),
            // A record that waited in its producer has really aged.
            event.at.since(timestamp_source(run, partition, append).unwrap_or(append).at) < half,
        );
    }
    let expiry = rule(
        CauseRule::Retention,
        statement!(
            "{name} deleted the oldest records because they were older than retention.ms ({limit}).",
            name,
            limit = limit()
        ),
    );
    let original = run.topic_config(partition, append.at);
    let change = before(&run.index.control, event.step).find(|event| {
        matches!(
            &event.fact,
            Fact::Controller(ControllerFact::ConfigChanged { change, .. })
                if ["retention.ms", "cleanup.policy"].contains(
                    &change.key.trim_start_matches("log.")
                )
        )
    });
    if let Some(change) =
        change.filter(|_| !original.cleanup_policy.delete || original.retention_ms.0 / 2 > age.0)
    {
        let text = "An operator had changed the topic's retention, which also applies to the \
                    existing records.";
        return (
            Mechanism::new(CauseRule::RetentionChanged, text, [change.step])
                .with_advice(
                    "Check the age of the data and the lag of every group before you shorten the \
                     retention.",
                )
                .and(Some(expiry)),
            true,
        );
    }
    // The records can also expire in the recovery phase.
    let length = run.scenario.duration.max(run.end.since(Instant::ZERO));
    let expiry =
        expiry.with_fix(run.for_topic(partition, catalog::RETENTION_TIME.to(length.as_millis())));
    if original.cleanup_policy.compact {
        let policy = Mechanism::new(
            CauseRule::CleanupPolicy,
            "With cleanup.policy=compact,delete, retention also deletes the latest value of a key.",
            [],
        );
        return (
            expiry
                .and(Some(policy.with_fix(run.for_topic(partition, catalog::COMPACT_ONLY))))
                .named(CauseRule::CleanupPolicy),
            false,
        );
    }
    (expiry, false)
}

fn uses_append_time(run: &Run<'_>, partition: TopicPartition, at: Instant) -> bool {
    run.topic_config(partition, at).get("message.timestamp.type").as_deref()
        == Some("LogAppendTime")
}

/// Returns the append or the send at which a clock supplied the timestamps of a batch.
fn timestamp_source<'a>(
    run: &Run<'a>,
    partition: TopicPartition,
    append: &'a Event,
) -> Option<&'a Event> {
    let Fact::Log(LogFact::RecordsAppended { batch, .. }) = &append.fact else { return None };
    if uses_append_time(run, partition, append.at) {
        return Some(append);
    }
    let digest = batch.records.first()?.digest;
    before(run.index.sends.get(partition), append.step).find(|event| {
        matches!(
            &event.fact,
            Fact::Client(ClientFact::SendInvoked { record, .. }) if record.digest == digest
        )
    })
}

pub(super) fn timestamp_clock(
    run: &Run<'_>,
    partition: TopicPartition,
    append: &Event,
) -> Option<Mechanism> {
    timestamp_source(run, partition, append)
        .and_then(|source| wrong_clock(run, source.process, source))
}

/// Lists at most one incident of each kind for each topic.
pub(super) fn incidents(run: &Run<'_>) -> Vec<Incident> {
    let mut found = SortedMap::new();
    for (partition, _) in
        run.index.logs.iter().filter(|(partition, _)| !is_internal(&run.topic_name(*partition)))
    {
        let is_deleted = run.index.control.iter().any(|event| {
            matches!(
                &event.fact,
                Fact::Controller(ControllerFact::TopicDeleted { topic, .. })
                    if *topic == partition.topic
            )
        });
        let late = (!is_deleted)
            .then(|| never_compacted(run, partition).or_else(|| never_deleted(run, partition)))
            .flatten();
        for incident in
            [deleted_early(run, partition), late, timestamps(run, partition)].into_iter().flatten()
        {
            found.entry((partition.topic, incident.kind)).or_insert(incident);
        }
    }
    found.into_values().collect()
}

fn deleted_early(run: &Run<'_>, partition: TopicPartition) -> Option<Incident> {
    let (mut cases, mut end, name) =
        (Cases::default(), Offset::ZERO, run.partition_name(partition));
    let (mut first, mut is_partial) = (None, false);
    for event in run.index.logs.get(partition) {
        let Fact::Log(LogFact::SegmentDeleted { segment, .. }) = &event.fact else { continue };
        if segment.end <= end || segment.why == RetentionReason::BelowLogStart {
            continue;
        }
        let start = segment.base.max(std::mem::replace(&mut end, segment.end));
        if let (mechanism, true) = segment_deletion(run, event, segment) {
            // A segment that is only partly affected is not counted.
            is_partial |=
                [CauseRule::RetentionChanged, CauseRule::RetentionClock].contains(&mechanism.id);
            let is_leader =
                run.state(partition, event.at).is_some_and(|it| it.leader == Some(event.process));
            first.get_or_insert((event.process, is_leader));
            let markers = run.index.logs.get(partition).iter().filter_map(|it| match it.fact {
                Fact::Log(LogFact::TransactionEnded { marker, .. }) => Some(marker),
                _ => None,
            });
            let markers =
                SortedSet::from_iter(markers.filter(|it| (start..segment.end).contains(it)));
            let records = segment.end.since(start) - markers.len() as u64;
            cases.add(run, (Step(0), event), records, || Some(mechanism));
        }
    }
    let bound = if is_partial { "at least " } else { "" };
    let place = match first? {
        (_, true) => Statement::default(),
        (broker, false) => statement!(" on the follower {name}", name = run.name(broker)),
    };
    cases
        .incidents(
            Harm::DeletedEarly,
            &run.topic_name(partition),
            Counted::from(Occurrence::Deletions).in_partition(partition),
            |count| {
                statement!(
                    "Retention deleted {bound}{records} of {name} early{place}",
                    bound,
                    records = count.of("record"),
                    name,
                    place
                )
            },
        )
        .next()
}

/// Returns the final log of a partition without its transaction markers.
pub(super) fn data_batches<'a>(
    run: &Run<'a>,
    partition: TopicPartition,
) -> Vec<(&'a Event, &'a crate::event::BatchFacts)> {
    let markers =
        SortedSet::from_iter(run.index.logs.get(partition).iter().filter_map(|it| match it.fact {
            Fact::Log(LogFact::TransactionEnded { marker, .. }) => Some((it.at, marker)),
            _ => None,
        }));
    let mut log = run.final_log(partition);
    log.retain(|(append, batch)| !markers.contains(&(append.at, batch.base)));
    log
}

/// Matches a log in which a record's timestamp had kept retention from running before `event`.
pub(super) fn pinned_log(
    run: &Run<'_>,
    partition: TopicPartition,
    event: &Event,
) -> Option<Mechanism> {
    let config =
        Some(run.topic_config(partition, event.at)).filter(|it| it.cleanup_policy.delete)?;
    run.final_log(partition).into_iter().find_map(|(append, batch)| {
        let (ahead, _) = skew(batch.records.iter().map(|it| it.timestamp).max()?, append.at);
        let age = event.at.since(append.at);
        (age > config.retention_ms && ahead > age).then(|| future_timestamp(run, partition, append))
    })
}

fn future_timestamp(run: &Run<'_>, partition: TopicPartition, append: &Event) -> Mechanism {
    let text = statement!(
        "A record's timestamp was {lead} in the future. Retention stops at the first segment \
         whose newest timestamp has not expired.",
        lead = timestamp_error(append)
    );
    Mechanism::new(CauseRule::FutureTimestamp, text, [append.step])
        .with_fix(run.for_topic(partition, catalog::APPEND_TIME))
        .caused_by(timestamp_clock(run, partition, append))
}

fn never_deleted(run: &Run<'_>, partition: TopicPartition) -> Option<Incident> {
    let (config, broker, leader) = (
        run.topic_config(partition, run.end),
        &run.scenario.cluster.config,
        run.state(partition, run.end)?.leader?,
    );
    let (retention, events) = (
        Some(config.retention_ms).filter(|time| time.0 < run.end.0 / 2)?,
        run.index.logs.get(partition),
    );
    let start = events
        .iter()
        .filter(|event| event.process == leader)
        .filter_map(|event| {
            if let Fact::Log(LogFact::LogStartAdvanced { new, .. }) = event.fact {
                Some(new)
            } else {
                None
            }
        })
        .max()
        .unwrap_or_default();
    let mut log = data_batches(run, partition);
    log.retain(|(_, batch)| batch.last >= start);
    if config.cleanup_policy.compact {
        // Only the latest value of a key is certain to survive the cleaner.
        let records = log.iter().flat_map(|&(_, batch)| &batch.records);
        let mut latest = SortedMap::new();
        for record in records {
            latest.insert(&record.key, record.offset);
        }
        log.retain(|(_, batch)| {
            batch
                .records
                .iter()
                .any(|it| !it.is_tombstone && latest.get(&it.key) == Some(&it.offset))
        });
    }
    let (oldest, first) = *log.first()?;
    let age =
        Some(run.end.since(oldest.at)).filter(|age| age.0 >= retention.0 * 2 + MIN_WAIT.0 * 2)?;
    let roll = after(events, oldest.step).find(|event| {
        event.process == leader
            && matches!(event.fact, Fact::Log(LogFact::SegmentRolled { base, .. }) if base > start)
    });
    log.retain(|(append, _)| roll.is_none_or(|roll| append.step < roll.step));
    let (newest, append) = log
        .iter()
        .flat_map(|(append, batch)| {
            batch.records.iter().map(move |record| (record.timestamp, *append))
        })
        .max_by_key(|(timestamp, _)| *timestamp)?;
    let (ahead, delay) =
        (skew(newest, append.at).0, broker.retention_check_interval.max(broker.initial_task_delay));
    let (rule, excess) = (
        |rule, text: Statement| Mechanism::new(rule, text, [append.step]),
        (age.0 - retention.0) / 2,
    );
    let topic = SettingOwner::Topic(partition.topic, run.end);
    let last = run.events.last()?;
    let settings = [catalog::RETENTION_CHECKS, catalog::FIRST_RETENTION_CHECK]
        .map(|entry| entry.to(retention.as_millis().div_ceil(4)));
    let mechanism = if !config.cleanup_policy.delete {
        Some(
            rule(
                CauseRule::CleanupPolicy,
                Statement::from("With cleanup.policy=compact, retention.ms has no effect.")
                    .given_setting(topic, "cleanup.policy", "compact"),
            )
            .with_fix(run.for_topic(partition, catalog::COMPACT_AND_DELETE)),
        )
    } else if ahead.0 >= excess {
        Some(future_timestamp(run, partition, append))
    } else if clock_offset(run, leader, last).min(0).unsigned_abs() >= excess {
        Some(
            rule(
                CauseRule::RetentionClock,
                "Retention compares the timestamps with the broker's clock.".into(),
            )
            .caused_by(wrong_clock(run, leader, last)),
        )
    } else if delay.0 >= excess && run.end.since(append.at).0 >= retention.0 + excess {
        Some(
            rule(
                CauseRule::RetentionCheck,
                "A broker applies retention only every log.retention.check.interval.ms, starting \
                 after log.initial.task.delay.ms."
                    .into(),
            )
            .with_fix(settings),
        )
    } else {
        let rule = rule(
            CauseRule::ActiveSegment,
            "Retention deletes a segment only when its newest record has expired, and the segment \
             stays open until segment.bytes or segment.ms is reached."
                .into(),
        );
        (append.at.since(log.first()?.0.at).0 >= excess).then(|| {
            let segments = run
                .for_topic(partition, catalog::SEGMENT_TIME.to(retention.as_millis().div_ceil(2)));
            rule.with_fix(
                segments.into_iter().chain(settings.into_iter().filter(|_| delay.0 >= excess)),
            )
        })
    };
    let removals = Counted::events(&["LogStartAdvanced"]).by([leader]).in_partition(partition);
    let symptom = statement!(
        "{log} still had a record after {age}, although retention.ms is {limit}.",
        log = run.partition_name(partition),
        age = gap_length(removals.with(Filter::Record(first.last)), run.period(oldest, None)),
        limit = time_setting(topic, "retention.ms", retention)
    );
    Some(
        Incident::new(
            Harm::NeverDeleted,
            &run.topic_name(partition),
            (log.first()?.0.at, 1),
            symptom,
            mechanism,
        )
        .with_evidence([log.first()?.0.step]),
    )
}

/// Reports a compacted log in which an obsolete record outlasted several passes of the cleaner.
fn never_compacted(run: &Run<'_>, partition: TopicPartition) -> Option<Incident> {
    let (config, broker) = (
        Some(run.topic_config(partition, run.end))
            .filter(|config| config.cleanup_policy.compact)?,
        &run.scenario.cluster.config,
    );
    let (events, leader) = (run.index.logs.get(partition), run.state(partition, run.end)?.leader?);
    let failure = run
        .index
        .processes
        .get(leader)
        .iter()
        .rfind(|event| {
            matches!(
                &event.fact,
                Fact::Log(LogFact::CleaningFailed { .. })
                    | Fact::World(WorldFact::ProcessStarted { .. })
            )
        })
        .filter(|event| matches!(&event.fact, Fact::Log(LogFact::CleaningFailed { .. })));
    let cleaning = events.iter().rfind(|event| {
        matches!(
            &event.fact,
            Fact::Log(LogFact::CleaningFinished { .. }) | Fact::Log(LogFact::SegmentDeleted { .. })
        )
    });
    let open =
        transactions::open_during(run, partition, Period::ending(run.end, Duration(run.end.0 / 2)));
    let mut keys = SortedSet::new();
    let (append, _) = data_batches(run, partition)
        .into_iter()
        .find(|(append, batch)| {
            batch.records.iter().any(|record| !keys.insert(&record.key))
                && cleaning.is_none_or(|cleaning| cleaning.step < append.step)
        })
        .filter(|(append, _)| {
            failure.is_some()
                || ((cleaning.is_none() || open.is_some())
                    && run.end.since(append.at).0
                        >= (broker.cleaner_backoff.0 * 3)
                            .max(MIN_WAIT.0 * 5)
                            .saturating_add(broker.initial_task_delay.0))
        })?;
    let age = run.end.since(append.at);
    let rule = |rule, text: Statement, changes: [Change; 1]| {
        Some(Mechanism::new(rule, text, [append.step]).with_fix(changes))
    };

    let mechanism =
        if let Some(Event { step, fact: Fact::Log(LogFact::CleaningFailed { why, .. }), .. }) =
            failure
        {
            let text = statement!(
                "The log cleaner failed and does not try again until the broker restarts: {why}.",
                why = Statement::quote(run.verdict.names.message(why))
            );
            Some(
                Mechanism::new(CauseRule::CleanerFailed, text, [append.step, *step])
                    .with_fix([catalog::CLEANER_BUFFER.into()]),
            )
        } else if !broker.cleaner_enable {
            rule(
                CauseRule::CleanerDisabled,
                Statement::from("The log cleaner is disabled (log.cleaner.enable=false).")
                    .given_setting(SettingOwner::Cluster, "log.cleaner.enable", "false"),
                [catalog::CLEANER.into()],
            )
        } else if config.min_compaction_lag.0 >= age.0 / 2 {
            rule(
                CauseRule::CompactionLag,
                "The cleaner skips records that are younger than min.compaction.lag.ms.".into(),
                run.for_topic(partition, catalog::SHORTER_COMPACTION_LAG),
            )
        } else if open.is_some() {
            Some(
                Mechanism::new(
                    CauseRule::OpenTransaction,
                    "The cleaner stops at the first record of an open transaction.",
                    [],
                )
                .caused_by(open),
            )
        } else {
            rule(
                CauseRule::ActiveSegment,
                "The cleaner never compacts the active segment, which stays open until a record \
                 arrives after segment.bytes or segment.ms is reached."
                    .into(),
                run.for_topic(partition, catalog::SEGMENT_TIME.to(fraction(age, 10))),
            )
            .filter(|_| {
                !after(events, append.step)
                    .any(|event| matches!(&event.fact, Fact::Log(LogFact::SegmentRolled { .. })))
            })
        };
    let symptom = statement!(
        "{log} still had an obsolete value after {age}, although it is compacted.",
        log = run.partition_name(partition),
        age = gap_length(
            Counted::events(&["CleaningFinished"]).in_partition(partition),
            run.period(append, None)
        )
    );
    Some(
        Incident::new(
            Harm::NeverDeleted,
            &run.topic_name(partition),
            (append.at, 1),
            symptom,
            mechanism,
        )
        .with_evidence([append.step]),
    )
}

/// Reports the largest step back in a log's timestamps, unless a late delivery explains it.
fn timestamps(run: &Run<'_>, partition: TopicPartition) -> Option<Incident> {
    let (log, name) = (run.final_log(partition), run.partition_name(partition));
    let pairs = log.iter().zip(log.iter().skip(1)).filter_map(|((earlier, old), (later, new))| {
        Some((
            old.records.last()?.timestamp.0.checked_sub(new.records.first()?.timestamp.0)?,
            *earlier,
            *later,
            new.base,
        ))
    });
    let (millis, earlier, later, offset) =
        pairs.max_by_key(|(millis, ..)| *millis).filter(|(millis, ..)| *millis >= 100)?;
    let by = Duration(millis.unsigned_abs().saturating_mul(1_000));
    let clock = |append| {
        Some((
            timestamp_source(run, partition, append)
                .map(|source| clock_offset(run, source.process, source))?,
            timestamp_clock(run, partition, append),
        ))
    };
    let ((old, old_clock), (new, new_clock)) = clock(earlier).zip(clock(later))?;
    let cause = (if old.unsigned_abs() > new.unsigned_abs() { old_clock } else { new_clock })
        .filter(|_| old > new && old.abs_diff(new) >= by.0 / 2);
    let rule = if uses_append_time(run, partition, later.at) {
        Mechanism::new(
            CauseRule::LeaderClock,
            "With LogAppendTime, the clock of the current leader supplies the timestamps.",
            [],
        )
    } else {
        let is_explicit = |append: &Event| {
            let Fact::Log(LogFact::RecordsAppended { batch, .. }) = &append.fact else {
                return false;
            };
            let is_skewed = |event: &Event| {
                matches!(
                    &event.fact,
                    Fact::Client(ClientFact::SendInvoked { record, .. })
                        if batch.records.iter().any(|stored| stored.digest == record.digest) && {
                            let (ahead, behind) = skew(record.timestamp, event.at);
                            ahead.max(behind).0 >= by.0 / 2
                        }
                )
            };
            before(run.index.sends.get(partition), append.step)
                .any(|event| is_skewed(event) && run.producer_config(event.process).is_some())
        };
        if by < MIN_WAIT || !(is_explicit(earlier) || is_explicit(later)) {
            return None;
        }
        Mechanism::new(
            CauseRule::ProducerClock,
            "With CreateTime, each producer or its application supplies the timestamps.",
            [],
        )
        .with_fix(run.for_topic(partition, catalog::APPEND_TIME))
    };
    let symptom = statement!(
        "The timestamps of {name} go back by {by} at offset {offset}.",
        name,
        by = distance(Quantity::TimestampDrop(earlier.step), later.step, millis),
        offset = offset_of(later, offset)
    );
    let incident = Incident::new(
        Harm::TimestampsGoBack,
        &run.topic_name(partition),
        (later.at, 1),
        symptom,
        Some(rule.caused_by(cause)),
    )
    .with_evidence([earlier.step, later.step]);
    Some(Incident { members: vec![earlier.step, later.step], ..incident })
}
