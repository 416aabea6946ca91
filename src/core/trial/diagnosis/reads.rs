//! Explains why a consumer group skipped records, or read the records of a key out of order.

use super::cases::Cases;
use super::groups::Group;
use super::period::{MIN_WAIT, Period};
use super::repairs::Need;
use super::rules::CauseRule;
use super::run::{Run, after, before, is_end, within};
use super::statement::{Statement, count_among, setting};
use super::waits::{Work, explain};
use super::{Incident, Mechanism, causes, placement, retention};
use crate::check::Harm;
use crate::check::client_summary::SkipCause;
use crate::client::application::CommitMode;
use crate::error::ErrorCode;
use crate::event::{
    ApiKey, ClientFact, ControllerFact, Event, Fact, GroupFact, OFFSETS_TOPIC, PositionReason,
    ReplicaFact, event_at,
};
use crate::ids::{ProcessId, TopicPartition};
use crate::pattern::Pattern;
use crate::sorted::SortedMap;
use crate::time::{Duration, Instant};
use crate::trial::claims::{Bound, Claim, Counted, Filter, Occurrence, SettingOwner};
use crate::trial::remedies::catalog;

/// Explains why a group had no committed offset, or an older one, when a member started reading at
/// `start`.
pub(super) fn missing_offset(
    group: &Group<'_>,
    partition: TopicPartition,
    start: &Event,
) -> Option<Mechanism> {
    let (run, reads) = (group.run, group.reads(partition));
    let latest = before(&reads, start.step).find(|event| matches!(&event.fact, Fact::Group(_)))?;
    Some(match latest.fact {
        Fact::Group(GroupFact::OffsetExpired { .. }) => {
            let minutes = run.scenario.cluster.config.offsets_retention_minutes;
            let jump = causes::clock_jump(
                run,
                latest.process,
                Period::new(Instant::ZERO, latest.at),
                (true, Duration::from_secs(u64::from(minutes) * 30)),
            );
            let longer = catalog::OFFSET_RETENTION.to(run
                .scenario
                .duration
                .as_millis()
                .div_ceil(60_000)
                .max(u64::from(minutes) * 2));
            Mechanism::new(
                CauseRule::OffsetsExpired,
                statement!(
                    "The committed offset expired after offsets.retention.minutes ({minutes}).",
                    minutes = setting(SettingOwner::Cluster, "offsets.retention.minutes", minutes)
                ),
                [latest.step],
            )
            .with_fix([longer])
            .caused_by(jump)
        }
        Fact::Group(GroupFact::OffsetDeleted { .. }) => Mechanism::new(
            CauseRule::OffsetsDeleted,
            "The committed offset had been deleted.",
            [latest.step],
        ),
        Fact::Group(GroupFact::OffsetCommitted { offset, .. })
            if !matches!(
                start.fact,
                Fact::Client(
                    ClientFact::PositionSet { offset: position, why: PositionReason::Committed, .. }
                )
                    if position >= offset
            ) =>
        {
            if let Some(deletion) = within(group.events, run.period(latest, Some(start)))
                .find(|event| matches!(&event.fact, Fact::Group(GroupFact::GroupDeleted { .. })))
            {
                return Some(Mechanism::new(
                    CauseRule::OffsetsDeleted,
                    "The group had been deleted with its offsets.",
                    [deletion.step],
                ));
            }
            let offsets = run.state_partition(OFFSETS_TOPIC, &group.summary.name)?;
            let committed = before(run.index.logs.get(offsets), latest.step).find_map(|event| {
                if let Fact::Replica(ReplicaFact::HighWatermarkAdvanced { new, .. }) = event.fact {
                    Some(new)
                } else {
                    None
                }
            })?;
            let takeover = within(run.index.replicas.get(offsets), run.period(latest, Some(start)))
                .find(|event| {
                    matches!(
                        &event.fact,
                        Fact::Replica(ReplicaFact::BecameLeader { end, .. }) if *end < committed
                    )
                })?;
            let stop =
                within(run.index.processes.get(latest.process), run.period(latest, Some(takeover)))
                    .find(|event| is_end(event));
            let state = run.state(offsets, latest.at)?;
            let replicas = state.facts.replicas.len();
            let text = statement!(
                "{log}, which has {count}, lost the group's committed offset.",
                log = run.partition_name(offsets),
                count = state.replicas(offsets)
            );
            placement::with_more_replicas(
                run,
                Mechanism::new(CauseRule::OffsetsLost, text, [latest.step, takeover.step]),
                offsets,
                replicas,
            )
            .with_fix([catalog::CLEAN_ELECTIONS.into()])
            .caused_by(stop.map(|stop| causes::stop(run, stop)))
        }
        _ => return None,
    })
}

/// Explains a partition that was created after the group had started.
pub(super) fn late_discovery(group: &Group<'_>, partition: TopicPartition) -> Option<Mechanism> {
    let (run, name) = (group.run, group.run.topic_name(partition));
    let created = run.index.metadata.get(partition).first()?;
    if let Some(deletion) = before(&run.index.control, created.step).find(|event| {
        matches!(
            &event.fact,
            Fact::Controller(ControllerFact::TopicDeleted { topic, .. })
                if run.verdict.names.topic(*topic) == name
        )
    }) {
        return Some(Mechanism::new(
            CauseRule::RecreatedTopic,
            statement!(
                "The topic {name} was deleted and recreated, and its offsets and leader epochs started at 0 again.",
                name
            ),
            [deletion.step, created.step],
        ));
    }
    let partition_name = run.partition_name(partition);
    let text = if group.events.first()?.at.plus(MIN_WAIT) < created.at {
        statement!("{partition_name} was created after the group had started.", partition_name)
    } else if is_missed_by_pattern(group, partition) {
        statement!(
            "{partition_name} was not yet in the metadata when the group resolved its pattern.",
            partition_name
        )
    } else {
        return None;
    };
    // With KIP-848, the coordinator finds the partition, whatever metadata the consumers have.
    let config = group.config(*group.processes.first()?)?;
    if config.group_protocol != crate::config::GroupProtocol::Classic {
        return Some(Mechanism::new(CauseRule::NewPartition, text, [created.step]));
    }
    let text = statement!(
        "{text} A consumer finds a new partition at its next metadata refresh, which can \
         take up to metadata.max.age.ms.",
        text
    );
    let age = config.metadata_max_age.min(run.scenario.duration).as_millis() / 20;
    Some(
        Mechanism::new(CauseRule::NewPartition, text, [created.step])
            .with_fix(group.for_all(catalog::METADATA_AGE.to(age))),
    )
}

/// Returns whether the group's first assignment lacked a partition that its members' patterns match.
fn is_missed_by_pattern(group: &Group<'_>, partition: TopicPartition) -> bool {
    let topic = group.run.topic_name(partition);
    let is_match = |process: &ProcessId| {
        let pattern = group.run.consumer(*process).and_then(|it| it.setup.pattern.as_deref());
        pattern.is_some_and(|text| Pattern::compile(text).is_ok_and(|it| it.matches(&topic)))
    };
    let first = group.events.iter().find_map(|event| match &event.fact {
        Fact::Group(GroupFact::AssignmentDecided { assignment, .. }) => Some(assignment),
        _ => None,
    });
    group.processes.iter().all(is_match)
        && first.is_some_and(|it| it.members.iter().all(|(_, owned)| !owned.contains(&partition)))
}

/// Explains why the log no longer reached a position that the group had had before `event`.
fn shortened_log(group: &Group<'_>, partition: TopicPartition, event: &Event) -> Option<Mechanism> {
    let (run, reads) = (group.run, group.reads(partition));
    let (poll, position) = before(&reads, event.step).find_map(|event| {
        if let Fact::Client(ClientFact::PollReturned { poll, .. }) = &event.fact {
            Some((event, poll.position))
        } else {
            None
        }
    })?;
    let (changes, period) = (run.index.replicas.get(partition), run.period(poll, Some(event)));
    let takeover = within(changes, period).find(|event| {
        matches!(
            &event.fact,
            Fact::Replica(ReplicaFact::BecameLeader { end, .. }) if *end < position
        )
    })?;
    let rule = Mechanism::new(
        CauseRule::LogTruncated,
        statement!(
            "{name} became the leader with a log that ended before the consumer's position.",
            name = run.name(takeover.process)
        ),
        [poll.step, takeover.step],
    );
    let election = within(changes, period)
        .find(|event| {
            matches!(
                &event.fact,
                Fact::Controller(ControllerFact::LeaderElected {
                    clean: false,
                    leader: Some(_),
                    ..
                })
            )
        })
        .filter(|_| run.topic_config(partition, takeover.at).unclean_leader_election);
    let elections =
        Counted::events(&["LeaderElected"]).in_partition(partition).with(Filter::Unclean);
    let unclean = Claim::Count {
        what: elections,
        from: period.from,
        to: period.to,
        count: Bound::AtLeast(1),
    };
    Some(rule.and(election.map(|election| {
        Mechanism::new(
            CauseRule::UncleanElection,
            Statement::from("The election was unclean.").given(unclean),
            [election.step],
        )
        .with_fix(run.for_topic(partition, catalog::CLEAN_ELECTIONS))
    })))
}

pub(super) fn read_failure(group: &Group<'_>, failure: &Event) -> Option<Mechanism> {
    let Fact::Client(ClientFact::ReadFailed { partition, offset, code, .. }) = failure.fact else {
        return None;
    };
    let (run, name) = (group.run, group.run.name(failure.process));
    if code == ErrorCode::CorruptMessage {
        return Some(
            Mechanism::new(
                CauseRule::CorruptRecord,
                statement!("{name} stopped at a batch with a wrong checksum.", name),
                [failure.step],
            )
            .with_advice("Replace the damaged replica, or seek past the batch."),
        );
    }
    if code == ErrorCode::TopicAuthorizationFailed {
        return Some(
            Mechanism::new(
                CauseRule::Acl,
                statement!("{name} lacked the permission to read the topic.", name),
                [failure.step],
            )
            .with_advice("Grant the permission with an ACL."),
        );
    }
    group.config(failure.process)?.get("auto.offset.reset").filter(|policy| policy == "none")?;
    let rule = Mechanism::new(
        CauseRule::NoOffsetReset,
        statement!(
            "{name} had no valid position, and with auto.offset.reset=none it stops with an error.",
            name
        )
        .given_setting(
            SettingOwner::Consumer(failure.process),
            "auto.offset.reset",
            "none",
        ),
        [failure.step],
    );
    Some(
        with_earliest(group, rule).caused_by(
            shortened_log(group, partition, failure)
                .or_else(|| retention::deletion(run, partition, offset)),
        ),
    )
}

fn with_earliest(group: &Group<'_>, rule: Mechanism) -> Mechanism {
    rule.with_fix(group.for_all(catalog::RESET_TO_EARLIEST))
}

/// Explains an event at which a consumer applied `auto.offset.reset`.
pub(super) fn reset(
    group: &Group<'_>,
    partition: TopicPartition,
    event: &Event,
) -> Option<Mechanism> {
    let run = group.run;
    let policy = group
        .config(event.process)
        .and_then(|config| config.get("auto.offset.reset"))
        .map(|it| setting(SettingOwner::Consumer(event.process), "auto.offset.reset", it))
        .map(|policy| statement!("={policy}", policy))
        .unwrap_or_default();
    let (problem, cause) = match event.fact {
        Fact::Client(ClientFact::PositionSet { why: PositionReason::NoCommit, .. }) => (
            "found no committed offset",
            missing_offset(group, partition, event).or_else(|| late_discovery(group, partition)),
        ),
        Fact::Client(ClientFact::PositionSet { why: PositionReason::Reset, .. }) => {
            let position =
                before(&group.reads(partition), event.step).find_map(|event| match &event.fact {
                    Fact::Client(ClientFact::PollReturned { poll, .. }) => Some(poll.position),
                    Fact::Client(ClientFact::PositionSet { offset, .. }) => Some(*offset),
                    _ => None,
                });
            let deletion = || {
                retention::deletion(run, partition, position?)
                    .filter(|cause| cause.steps.iter().all(|step| *step < event.step))
                    .zip(position)
                    .map(|(rule, offset)| {
                        with_reading_delay(group, rule, (partition, offset), event)
                    })
            };
            (
                "had a position outside the log",
                shortened_log(group, partition, event).or_else(deletion).or_else(|| {
                    late_discovery(group, partition)
                        .filter(|cause| cause.id == CauseRule::RecreatedTopic)
                }),
            )
        }
        _ => return None,
    };
    let rule = with_earliest(
        group,
        Mechanism::new(
            CauseRule::OffsetReset,
            statement!(
                "{name} {problem}, so it applied auto.offset.reset{policy}.",
                name = run.name(event.process),
                problem,
                policy
            ),
            [event.step],
        ),
    );
    Some(match cause {
        Some(cause) if cause.id != CauseRule::NewPartition => cause.and(Some(rule)),
        cause => rule.caused_by(cause),
    })
}

/// Explains a committed offset that an operator had set.
pub(super) fn operator_reset(
    group: &Group<'_>,
    partition: TopicPartition,
    start: &Event,
) -> Option<Mechanism> {
    let commit = before(&group.reads(partition), start.step)
        .find(|event| matches!(&event.fact, Fact::Group(_)))
        .filter(|event| {
            matches!(
                &event.fact,
                Fact::Group(GroupFact::OffsetCommitted { member, .. })
                    if member.is_empty() && group.summary.is_group
            )
        })?;
    group.run.summary.activity.admin_results.iter().find(|result| {
        result.api == ApiKey::OffsetCommit && result.at.0.abs_diff(commit.at.0) < MIN_WAIT.0
    })?;
    Some(
        Mechanism::new(
            CauseRule::OperatorReset,
            "An operator had reset the group's committed offset.",
            [commit.step, start.step],
        )
        .with_advice("Preview a reset with the --dry-run option of kafka-consumer-groups.sh."),
    )
}

/// Adds the reason for which a group had not read a deleted record before `event`.
pub(super) fn with_reading_delay(
    group: &Group<'_>,
    deletion: Mechanism,
    (partition, offset): (TopicPartition, crate::ids::Offset),
    event: &Event,
) -> Mechanism {
    let run = group.run;
    let append = run
        .final_log(partition)
        .into_iter()
        .find(|(_, batch)| batch.last >= offset)
        .filter(|(it, _)| it.step < event.step);
    let delay = append.and_then(|(append, _)| {
        explain(run, &group.reading(partition), run.period(append, Some(event)))
    });
    // An operator deletes records whether or not a consumer is late, so no timeout is a remedy.
    if deletion.id == CauseRule::DeleteRecords {
        return deletion
            .caused_by(delay.map(Mechanism::without_fixes))
            .with_advice("Delete records only below the committed offsets of all groups.");
    }
    let rule = deletion.caused_by(delay);
    if !rule.has_rule(CauseRule::SlowProcessing) {
        return rule;
    }
    rule.with_advice(
        "Process records faster, or add consumers. While records arrive faster than \
         the group processes them, more retention only delays the loss.",
    )
}

pub(super) fn skips(group: &Group<'_>) -> Vec<Incident> {
    let (run, label) = (group.run, &group.label);
    // Starting at the end of the log may well be intended, so the verdict counts it separately.
    let [mut initial, mut later, mut deleted]: [Cases; 3] = Default::default();
    for skipped in &group.summary.skipped {
        let Some((partition, event)) = run
            .partition(&skipped.partition)
            .zip(skipped.step.and_then(|step| event_at(run.events, step)).or(run.events.last()))
        else {
            continue;
        };
        // One reset can skip both deleted and retained records.
        let cases = match skipped.cause {
            SkipCause::BeforeStart => &mut initial,
            SkipCause::Retention => &mut deleted,
            _ => &mut later,
        };
        cases.add(run, (event.step, event), skipped.records, || match skipped.cause {
            SkipCause::Retention => {
                let rule =
                    retention::deletion(run, partition, skipped.first)?.and(Some(Mechanism::new(
                        CauseRule::Retention,
                        "Kafka deletes records whether or not the consumers have read them.",
                        [],
                    )));
                Some(with_reading_delay(group, rule, (partition, skipped.first), event))
            }
            SkipCause::Truncation => {
                Some(shortened_log(group, partition, event)?.and(Some(Mechanism::new(
                    CauseRule::LogTruncated,
                    "New records then took the offsets below that position.",
                    [],
                ))))
            }
            SkipCause::RecreatedTopic => {
                reset(group, partition, event).or_else(|| late_discovery(group, partition))
            }
            _ => reset(group, partition, event)
                .or_else(|| operator_reset(group, partition, event))
                .map(|rule| {
                    rule.with_repair(Need::Rewind(
                        group.summary.name.clone(),
                        partition,
                        skipped.first,
                    ))
                })
                .or_else(|| shortened_log(group, partition, event)),
        });
        cases.locate(event.step, partition, skipped.first..skipped.last.next());
        // The summary adds up all skips in a partition that have the same cause.
        let reason = |it: &Event| match it.fact {
            Fact::Client(ClientFact::PositionSet { why, .. }) => Some(why),
            _ => None,
        };
        let last = group
            .reads(partition)
            .into_iter()
            .rfind(|it| reason(it).is_some() && reason(it) == reason(event));
        if let Some(last) = last {
            cases.add(run, (event.step, last), 0, || None);
        }
    }
    let mut found = Vec::new();
    for (cases, noun, is_minor) in [
        (later, "acknowledged record", false),
        (initial, "acknowledged record", true),
        (deleted, "deleted record", false),
    ] {
        let unread = group.counted(Occurrence::Unread);
        let incidents = cases.incidents(Harm::Skipped, &group.summary.name, unread, |count| {
            statement!("{label} skipped {records}", label, records = count.of(noun))
        });
        let impact_kind = Some(if is_minor { Harm::BeforeStart } else { Harm::Skipped });
        found.extend(incidents.map(|incident| Incident { is_minor, impact_kind, ..incident }));
    }
    found.extend(unprocessed(group).incidents(
        Harm::Skipped,
        &group.summary.name,
        group.counted(Occurrence::Unprocessed),
        |count| {
            statement!(
                "{label} committed but never processed {records}",
                label,
                records = count.of("record")
            )
        },
    ));
    found
}

/// Finds the records that were polled and committed, and that no member processed.
fn unprocessed(group: &Group<'_>) -> Cases {
    let (run, mut cases, mut polled) = (group.run, Cases::default(), SortedMap::new());
    let has_stop = group
        .processes
        .iter()
        .flat_map(|process| run.index.processes.get(*process))
        .any(|event| is_end(event));
    let events = || group.processes.iter().flat_map(|process| run.index.clients.get(*process));
    if !has_stop
        && group.summary.never_processed == 0
        && !events()
            .any(|event| matches!(&event.fact, Fact::Client(ClientFact::RecordGivenUp { .. })))
    {
        return cases;
    }
    for event in events() {
        if let Fact::Client(ClientFact::PollReturned { poll, .. }) = &event.fact {
            polled.extend(
                poll.records.iter().map(|record| ((poll.partition, record.offset), (*event, None))),
            );
        }
    }
    for event in events() {
        match event.fact {
            Fact::Client(ClientFact::RecordProcessed { partition, offset, .. }) => {
                polled.remove(&(partition, offset));
            }
            Fact::Client(ClientFact::RecordGivenUp { partition, offset, .. }) => {
                _ = polled
                    .entry((partition, offset))
                    .and_modify(|(_, abandoned)| *abandoned = Some(*event));
            }
            _ => {}
        }
    }
    let has_application = events().any(|event| {
        matches!(
            &event.fact,
            Fact::Client(ClientFact::RecordProcessed { .. })
                | Fact::Client(ClientFact::RecordGivenUp { .. })
        )
    });
    for ((partition, offset), (poll, abandoned)) in polled.into_iter().filter(|_| has_application) {
        let (name, own) = (run.name(poll.process), run.index.clients.get(poll.process));
        let Some(commit) = after(own, poll.step).find(|event| {
            matches!(
                &event.fact,
                Fact::Client(ClientFact::CommitInvoked { commit, .. })
                    if commit.offsets.iter()
                        .any(|(other, next)| *other == partition && *next > offset)
            )
        }) else {
            continue;
        };
        let is_stored = after(run.index.reads.get(partition), commit.step).any(|event| {
            matches!(
                &event.fact,
                Fact::Group(GroupFact::OffsetCommitted { group: id, offset: next, .. })
                    if *next > offset && (**id == group.summary.name || !group.summary.is_group)
            )
        });
        if !is_stored {
            continue;
        }
        if let Some((failure, rule)) = dropped_poll(group, poll, commit) {
            let rewind = Need::Rewind(group.summary.name.clone(), partition, offset);
            cases.add(run, (failure.step, failure), 1, || Some(rule.with_repair(rewind)));
            cases.locate(failure.step, partition, offset..offset.next());
        } else if let Some(abandoned) = abandoned {
            cases.add(run, (poll.step, abandoned), 1, || {
                Some(
                    Mechanism::new(
                        CauseRule::IgnoredSendError,
                        statement!(
                            "{name} could not write a record's output, and committed the input \
                             anyway.",
                            name
                        ),
                        [commit.step],
                    )
                    .with_advice(
                        "Stop or retry when an output send fails, instead of committing its input.",
                    )
                    .caused_by(explain(
                        run,
                        &Work::Poll(poll.process),
                        run.period(poll, Some(abandoned)),
                    )),
                )
            });
            cases.locate(poll.step, partition, offset..offset.next());
        } else if let Some(stop) = after(run.index.processes.get(poll.process), poll.step)
            .find(|event| is_end(event))
            .filter(|stop| stop.step > commit.step)
        {
            cases.add(run, (stop.step, stop), 1, || {
                let has_worker = run.consumer(poll.process)?.setup.application.hands_over;
                let how = if has_worker {
                    "handed records to a worker and polled again, which committed them before they \
                     were processed"
                } else {
                    "committed offsets before it had processed their records"
                };
                let rule = Mechanism::new(
                    CauseRule::CommitBeforeProcessing,
                    statement!(
                        "{name} {how}. After it stopped, the group resumed at the committed \
                         offset.",
                        name,
                        how
                    ),
                    [poll.step, commit.step, stop.step],
                );
                Some(
                    rule.with_fix(group.for_all(if has_worker {
                        catalog::PROCESS_INLINE
                    } else {
                        catalog::COMMIT_AFTER
                    }))
                    .with_repair(Need::Rewind(
                        group.summary.name.clone(),
                        partition,
                        offset,
                    )),
                )
            });
            cases.locate(stop.step, partition, offset..offset.next());
        }
    }
    cases
}

/// Matches an application that commits first, and that discards a poll whose commit has failed.
fn dropped_poll<'a>(
    group: &Group<'a>,
    poll: &Event,
    commit: &Event,
) -> Option<(&'a Event, Mechanism)> {
    let run = group.run;
    run.consumer(poll.process)
        .filter(|it| it.setup.application.commit == CommitMode::BeforeProcessing)?;
    let (failure, code) =
        after(run.index.clients.get(poll.process), commit.step).find_map(|event| {
            match event.fact {
                Fact::Client(ClientFact::CommitAnswered { code, .. }) => Some((event, code)),
                _ => None,
            }
        })?;
    let text = statement!(
        "{name} commits before it processes, so it discarded the records whose commit failed with {code}. \
         A later commit moved the group past them.",
        name = run.name(poll.process),
        code = code?
    );
    let rule = Mechanism::new(CauseRule::CommitBeforeProcessing, text, [poll.step, commit.step]);
    Some((failure, rule.with_fix(group.for_all(catalog::COMMIT_AFTER))))
}

/// Lists the keys whose records were spread over two partitions because partitions were added.
pub(super) fn moved_keys(run: &Run<'_>) -> Vec<Incident> {
    let incident = |change: &&Event| {
        let Fact::Controller(ControllerFact::PartitionsAdded { topic, .. }) = change.fact else {
            return None;
        };
        let (mut old, mut moved) = (SortedMap::new(), SortedMap::new());
        let sends = || {
            run.index
                .sends
                .iter()
                .filter(|(partition, _)| partition.topic == topic)
                .flat_map(|(_, events)| events)
        };
        for event in SortedMap::from_iter(sends().map(|event| (event.step, event))).into_values() {
            let Fact::Client(ClientFact::SendInvoked { partition, record, .. }) = &event.fact
            else {
                continue;
            };
            let Some(key) = &record.key else { continue };
            // A producer keeps the old partitions until it refreshes its metadata.
            if event.step < change.step || !old.contains_key(key) {
                old.insert(key, (*partition, event.step));
            } else if let Some((_, step)) = old.get(key).filter(|(other, _)| other != partition) {
                moved.entry(key).or_insert([*step, event.step]);
            }
        }
        let rule = Mechanism::new(
            CauseRule::AddedPartitions,
            "A key's partition depends on the number of partitions, and Kafka keeps the order \
             only within a partition.",
            *moved.values().next()?,
        )
        .with_steps([change.step])
        .with_advice(
            "Let the consumers catch up while the producers are stopped, and add the partitions \
             only then.",
        );
        let name = run.verdict.names.topic(topic);
        let symptom = statement!(
            "{keys} of {name} moved to another partition, so consumers can receive their records out \
             of order.",
            keys = count_among(
                Counted::from(Occurrence::ScatteredKeys).with(Filter::Topic(topic)),
                moved.len() as u64
            )
            .of("key"),
            name
        );
        let has_moved = |event: &&&Event| matches!(&event.fact, Fact::Client(ClientFact::SendInvoked { record, .. }) if record.key.as_ref().is_some_and(|key| moved.contains_key(&key)));
        Some(Incident {
            is_minor: true,
            members: sends().filter(has_moved).map(|event| event.step).collect(),
            ..Incident::new(
                Harm::Reordered,
                &name,
                (change.at, moved.len() as u64),
                symptom,
                Some(rule),
            )
        })
    };
    run.index.control.iter().filter_map(incident).collect()
}
