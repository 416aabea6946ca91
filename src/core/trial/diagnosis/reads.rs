//! Explains why a consumer group skipped records, read them twice, or read the records of a key out
//! of order.

use super::cases::Cases;
use super::groups::Group;
use super::run::{Run, after, before, fraction, is_end, seconds, within};
use super::waits::{MIN_WAIT, Period, explain};
use super::{Incident, IncidentKind, Mechanism, causes, partition_waits, retention, stalls};
use crate::check::client_summary::SkipCause;
use crate::error::ErrorCode;
use crate::event::{
    ApiKey, ClientFact, ControllerFact, Event, Fact, GroupFact, NetworkFact, OFFSETS_TOPIC,
    PositionReason, ReplicaFact, TransactionCall, counted, event_at,
};
use crate::ids::{ProcessId, Step, TopicPartition};
use crate::sorted::SortedMap;
use crate::time::{Duration, Instant};

/// Explains why a group had no committed offset, or an older one, when a member started reading at
/// `start`.
fn missing_offset(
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
            let setting = format!(
                "offsets.retention.minutes={}",
                run.scenario.duration.as_millis().div_ceil(60_000).max(u64::from(minutes) * 2)
            );
            Mechanism::new(
                "offsets-expired",
                format!(
                    "The committed offset expired after offsets.retention.minutes ({minutes})."
                ),
                [latest.step],
            )
            .with_fix(
                [setting],
                "The coordinators then keep the offsets of unused groups for longer.",
            )
            .caused_by(jump)
        }
        Fact::Group(GroupFact::OffsetDeleted { .. }) => Mechanism::new(
            "offsets-deleted",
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
                    "offsets-deleted",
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
            let replicas = run.state(offsets, latest.at)?.facts.replicas.len();
            let text = format!(
                "{}, which has {}, lost the group's committed offset.",
                run.partition_name(offsets),
                counted(replicas, "replica")
            );
            partition_waits::with_more_replicas(
                run,
                Mechanism::new("offsets-lost", text, [latest.step, takeover.step]),
                offsets,
                replicas,
            )
            .with_fix(
                ["unclean.leader.election.enable=false".to_owned()],
                "The group then waits for an in-sync replica.",
            )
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
            "recreated-topic",
            format!(
                "The topic {name} was deleted and recreated, and its offsets and leader epochs started at 0 again."
            ),
            [deletion.step, created.step],
        ));
    }
    group.events.first().filter(|first| first.at.plus(MIN_WAIT) < created.at)?;
    let text = format!(
        "{} was created after the group had started. A consumer finds a new partition only when \
         it refreshes its metadata (metadata.max.age.ms).",
        run.partition_name(partition)
    );
    let age = group
        .config(*group.processes.first()?)?
        .metadata_max_age
        .min(run.scenario.duration)
        .as_millis()
        / 20;
    Some(Mechanism::new("new-partition", text, [created.step]).with_fix(
        group.for_all(&format!("metadata.max.age.ms={age}")),
        "The brokers then receive more requests.",
    ))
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
        "log-truncated",
        format!(
            "{} became the leader with a log that ended before the consumer's position.",
            run.name(takeover.process)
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
    Some(rule.and(election.map(|election| {
        Mechanism::new("unclean-election", "The election was unclean.", [election.step]).with_fix(
            run.for_topic(partition, "unclean.leader.election.enable=false"),
            "The partition then waits for an in-sync replica.",
        )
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
                "corrupt-record",
                format!("{name} stopped at a batch with a wrong checksum."),
                [failure.step],
            )
            .with_advice("Replace the damaged replica, or seek past the batch."),
        );
    }
    if code == ErrorCode::TopicAuthorizationFailed {
        return Some(
            Mechanism::new(
                "acl",
                format!("{name} lacked the permission to read the topic."),
                [failure.step],
            )
            .with_advice("Grant the permission with an ACL."),
        );
    }
    group.config(failure.process)?.get("auto.offset.reset").filter(|policy| policy == "none")?;
    let rule = Mechanism::new(
        "no-offset-reset",
        format!(
            "{name} had no valid position, and with auto.offset.reset=none it stops with an error."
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
    rule.with_fix(
        group.for_all("auto.offset.reset=earliest"),
        "A reset then reprocesses the whole log.",
    )
}

/// Explains an event at which a consumer applied `auto.offset.reset`.
fn reset(group: &Group<'_>, partition: TopicPartition, event: &Event) -> Option<Mechanism> {
    let run = group.run;
    let policy = group
        .config(event.process)
        .and_then(|config| config.get("auto.offset.reset"))
        .map(|policy| format!("={policy}"))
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
            };
            (
                "had a position outside the log",
                shortened_log(group, partition, event).or_else(deletion).or_else(|| {
                    late_discovery(group, partition).filter(|cause| cause.rule == "recreated-topic")
                }),
            )
        }
        _ => return None,
    };
    let rule = with_earliest(
        group,
        Mechanism::new(
            "offset-reset",
            format!(
                "{} {problem}, so it applied auto.offset.reset{policy}.",
                run.name(event.process)
            ),
            [event.step],
        ),
    );
    Some(match cause {
        Some(cause) if cause.rule != "new-partition" => cause.and(Some(rule)),
        cause => rule.caused_by(cause),
    })
}

/// Explains a committed offset that an operator had set.
fn operator_reset(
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
            "operator-reset",
            "An operator had reset the group's committed offset.",
            [commit.step, start.step],
        )
        .with_advice("Preview a reset with the --dry-run option of kafka-consumer-groups.sh."),
    )
}

pub(super) fn skips(group: &Group<'_>) -> Vec<Incident> {
    let (run, label, mut cases) = (group.run, &group.label, Cases::default());
    for skipped in &group.summary.skipped {
        let Some((partition, event)) = run
            .partition(&skipped.partition)
            .zip(skipped.step.and_then(|step| event_at(run.events, step)).or(run.events.last()))
        else {
            continue;
        };
        // One reset can skip both deleted and retained records.
        let origin =
            Step(event.step.0.saturating_sub(u32::from(skipped.cause == SkipCause::Retention)));
        cases.add(run, (origin, event), skipped.records, || match skipped.cause {
            SkipCause::Retention => {
                let rule =
                    retention::deletion(run, partition, skipped.first)?.and(Some(Mechanism::new(
                        "retention",
                        "Kafka deletes records whether or not the consumers have read them.",
                        [],
                    )));
                let (append, _) = run
                    .final_log(partition)
                    .into_iter()
                    .find(|(_, batch)| batch.last >= skipped.first)?;
                let delay = explain(run.period(append, Some(event)), |wait| {
                    super::read_stalls::read_blockers(group, wait, partition);
                });
                Some(rule.caused_by(delay))
            }
            SkipCause::Truncation => {
                Some(shortened_log(group, partition, event)?.and(Some(Mechanism::new(
                    "log-truncated",
                    "New records then took the offsets below that position.",
                    [],
                ))))
            }
            SkipCause::RecreatedTopic => {
                reset(group, partition, event).or_else(|| late_discovery(group, partition))
            }
            _ => reset(group, partition, event)
                .or_else(|| operator_reset(group, partition, event))
                .or_else(|| shortened_log(group, partition, event)),
        });
    }
    let mut found: Vec<Incident> = cases
        .incidents(IncidentKind::Skipped, &group.summary.name, |count| {
            format!("{label} skipped {}", counted(count, "record"))
        })
        .collect();
    if group.summary.skipped.iter().all(|skipped| skipped.cause == SkipCause::BeforeStart) {
        found.iter_mut().for_each(|incident| incident.is_minor = true);
    }
    found.extend(unprocessed(group).incidents(
        IncidentKind::Skipped,
        &group.summary.name,
        |count| format!("{label} committed but never processed {}", counted(count, "record")),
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
        if let Some(abandoned) = abandoned {
            cases.add(run, (poll.step, abandoned), 1, || {
                Some(
                    Mechanism::new(
                        "ignored-send-error",
                        format!(
                            "{name} could not write a record's output, and committed the input \
                             anyway."
                        ),
                        [commit.step],
                    )
                    .with_advice(
                        "Stop or retry when an output send fails, instead of committing its input.",
                    )
                    .caused_by(explain(
                        run.period(poll, Some(abandoned)),
                        |wait| {
                            stalls::output(run, wait, poll.process);
                        },
                    )),
                )
            });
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
                    "committed records before it had processed them"
                };
                let rule = Mechanism::new(
                    "commit-before-processing",
                    format!(
                        "{name} {how}. After it stopped, the group resumed at the committed \
                         offset."
                    ),
                    [poll.step, commit.step, stop.step],
                );
                Some(rule.with_fix(
                    group.for_all(if has_worker {
                        "processing.hands-over=false"
                    } else {
                        "processing.commit=after"
                    }),
                    "A crash then repeats some records.",
                ))
            });
        }
    }
    cases
}

pub(super) fn repetitions(group: &Group<'_>) -> Vec<Incident> {
    let (run, mut cases) = (group.run, Cases::default());
    for (partition, _) in run.index.reads.iter().filter(|_| group.summary.read_again > 0) {
        let (mut polls, mut starts) = (SortedMap::new(), SortedMap::new());
        for event in group.reads(partition) {
            match &event.fact {
                Fact::Client(ClientFact::PositionSet {
                    why:
                        PositionReason::Seek | PositionReason::Beginning | PositionReason::Timestamp,
                    ..
                }) => _ = starts.remove(&event.process),
                Fact::Client(ClientFact::PositionSet { .. }) => {
                    starts.insert(event.process, event);
                }
                Fact::Client(ClientFact::PollReturned { poll, .. }) => {
                    for record in &poll.records {
                        if let Some((earlier, start)) = polls
                            .insert((record.offset, record.digest), event)
                            .zip(starts.get(&event.process))
                        {
                            cases.add(run, (start.step, event), 1, || {
                                Some(
                                    repetition(group, partition, (earlier, start, event))?
                                        .with_steps([earlier.step]),
                                )
                            });
                        }
                    }
                }
                _ => {}
            }
        }
    }
    cases
        .incidents(IncidentKind::Reprocessed, &group.summary.name, |count| {
            format!("{} received {} again", group.label, counted(count, "record"))
        })
        .collect()
}

/// Explains why the consumer that began at `start` received the records of the poll `earlier` in
/// the poll `later`.
fn repetition(
    group: &Group<'_>,
    partition: TopicPartition,
    (earlier, start, later): (&Event, &Event, &Event),
) -> Option<Mechanism> {
    let (run, reads) = (group.run, group.reads(partition));

    for poll in [earlier, later] {
        if let Some(zombie) = group
            .member_at(poll)
            .filter(|member| member.left.is_some_and(|left| left.step < poll.step))
            && let Some(cause) = group.removal(zombie)
        {
            let text = format!(
                "{} kept reading, because a fetch does not check the membership of the group.",
                run.name(poll.process)
            );
            return Some(cause.and(Some(Mechanism::new("zombie-consumer", text, []))));
        }
    }
    if let Some(cause) =
        missing_offset(group, partition, start).or_else(|| operator_reset(group, partition, start))
    {
        return reset(group, partition, start).or(Some(cause));
    }
    let Fact::Client(ClientFact::PositionSet { offset: position, why, .. }) = start.fact else {
        return None;
    };
    if why == PositionReason::Reset {
        return reset(group, partition, start);
    }
    if let Some(commit) = within(&reads, run.period(earlier, Some(start))).find(|event| {
        matches!(
            &event.fact,
            Fact::Group(GroupFact::OffsetCommitted { offset, .. }) if *offset > position
        )
    }) {
        let stale = before(&reads, start.step)
            .find(|event| {
                matches!(
                    &event.fact,
                    Fact::Group(GroupFact::OffsetCommitted { offset, .. }) if *offset == position
                )
            })
            .filter(|stale| stale.step > commit.step)?;
        return Some(Mechanism::new(
            "late-commit",
            "A late commit moved the group's committed offset back.",
            [commit.step, stale.step, start.step],
        ));
    }
    uncommitted(group, &reads, (earlier, start))
}

/// Explains why the records of the poll `earlier` were not committed when a consumer began at
/// `start`.
fn uncommitted(
    group: &Group<'_>,
    reads: &[&Event],
    (earlier, start): (&Event, &Event),
) -> Option<Mechanism> {
    let run = group.run;
    let (owner, name, period) =
        (earlier.process, run.name(earlier.process), run.period(earlier, Some(start)));
    let own = run.index.clients.get(owner);
    let rule = Mechanism::new(
        "uncommitted-offset",
        format!(
            "The records that {name} had received were not yet committed, and reading resumes at \
             the committed offset."
        ),
        [start.step],
    );
    let removal = group
        .member_at(earlier)
        .filter(|member| {
            member.left.is_some_and(|left| left.step < start.step)
                && member.stop.is_none_or(|stop| stop.step > start.step)
        })
        .and_then(|member| group.removal(member));
    if let Some(cause) = within(own, period)
        .find(|event| matches!(&event.fact, Fact::Client(ClientFact::PollOverdue { .. })))
        .map(|event| group.overdue(event))
        .or(removal)
    {
        return Some(cause.and(Some(rule)));
    }
    let rebalance = || {
        within(reads, period)
            .find(|event| {
                event.process == owner
                    && matches!(
                        event.fact,
                        Fact::Client(ClientFact::PartitionsRevoked { .. })
                            | Fact::Client(ClientFact::PartitionsLost { .. })
                    )
            })
            .map(|event| {
                Mechanism::new(
                    "revoked-before-commit",
                    format!("{name} lost the partition in a rebalance without a final commit."),
                    [event.step],
                )
                .with_advice("Commit in onPartitionsRevoked, or use auto-commit.")
            })
    };
    let abort = || {
        within(own, period)
            .find(|event| {
                matches!(
                    &event.fact,
                    Fact::Client(ClientFact::TransactionCalled {
                        call: TransactionCall::Abort,
                        ..
                    })
                )
            })
            .map(|event| {
                Mechanism::new(
                    "aborted-transaction",
                    format!("{name} aborted its transaction."),
                    [event.step],
                )
            })
    };
    let cause = within(run.index.processes.get(owner), period)
        .find(|event| is_end(event))
        .map(|stop| causes::stop(run, stop))
        .or_else(rebalance)
        .or_else(abort)?;
    let failure = within(own, period)
        .find(|event| {
            matches!(&event.fact, Fact::Client(ClientFact::CommitAnswered { code: Some(_), .. }))
        })
        .and_then(|failure| {
            let commit = before(own, failure.step).find(|event| {
                matches!(&event.fact, Fact::Client(ClientFact::CommitInvoked { .. }))
            })?;
            let rule = Mechanism::new(
                "failed-commit",
                format!("A commit of {name} had failed."),
                [failure.step],
            );
            let mut rejections = run.scenario.cluster.broker_ids().flat_map(|id| {
                within(
                    run.index.link(owner, ProcessId::Broker(id)),
                    run.period(earlier, Some(failure)),
                )
            });
            let injected = rejections
                .find(|event| {
                    matches!(event.fact, Fact::Network(NetworkFact::RequestRefused { .. }))
                        && causes::api(run, event) == Some(ApiKey::OffsetCommit)
                })
                .map(|event| causes::link_failure(run, event, (owner, event.process)));
            Some(rule.and(injected.or_else(|| {
                explain(run.period(commit, Some(failure)), |wait| group.coordinator(wait, &[owner]))
            })))
        });
    let rule = match group.config(owner) {
        Some(config) if config.enable_auto_commit => {
            let text = format!(
                "{name} commits only every auto.commit.interval.ms ({}).",
                seconds(config.auto_commit_interval)
            );
            rule.and(Some(Mechanism::new("commit-interval", text, []).with_fix(
                group.for_all(&format!(
                    "auto.commit.interval.ms={}",
                    fraction(config.auto_commit_interval.min(period.length()), 10)
                )),
                "The coordinator then receives more commits.",
            )))
        }
        _ => rule,
    };
    let rule = rule
        .with_fix(group.for_all("processing.commit=each"), "Each record then waits for a commit.")
        .with_advice("Make the processing idempotent or transactional.");
    Some(rule.caused_by(Some(cause)).and(failure))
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
        for event in sends()
            .filter(|event| event.step < change.step)
            .chain(sends().filter(|event| event.step > change.step))
        {
            let Fact::Client(ClientFact::SendInvoked { partition, record, .. }) = &event.fact
            else {
                continue;
            };
            let Some(key) = &record.key else { continue };
            if event.step < change.step {
                old.insert(key, (*partition, event.step));
            } else if let Some((_, step)) = old.get(key).filter(|(other, _)| other != partition) {
                moved.entry(key).or_insert([*step, event.step]);
            }
        }
        let rule = Mechanism::new(
            "added-partitions",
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
        let symptom = format!(
            "{} of {name} moved to another partition, so consumers can receive their records out \
             of order.",
            counted(moved.len(), "key")
        );
        Some(Incident {
            is_minor: true,
            ..Incident::new(
                IncidentKind::Reordered,
                &name,
                (change.at, moved.len() as u64),
                symptom,
                Some(rule),
            )
        })
    };
    run.index.control.iter().filter_map(incident).collect()
}
