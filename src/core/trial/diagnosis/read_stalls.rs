//! Lists the periods in which a consumer group read nothing or fell behind.

use std::cmp::Reverse;

use super::groups::Group;
use super::run::{after, is_end, seconds, within};
use super::stalls::{Stall, bootstrap, explain_longest, is_routine, unnoticed_election};
use super::waits::{MIN_WAIT, Period, Wait, explain, periods};
use super::{
    Incident, IncidentKind, Mechanism, causes, partition_waits, reads, rebalances, transactions,
};
use crate::check::client_summary::TopicLag;
use crate::config::GroupProtocol;
use crate::event::{
    Acks, ApiKey, ClientFact, Event, Fact, GroupFact, GroupState, LogFact, OFFSETS_TOPIC,
    PositionReason, ReplicaFact, WorldFact, counted,
};
use crate::ids::{Offset, ProcessId, TopicPartition};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Duration, Instant};
use crate::trial::remedies::catalog;

const READ_APIS: &[ApiKey] =
    &[ApiKey::Fetch, ApiKey::ListOffsets, ApiKey::Metadata, ApiKey::OffsetForLeaderEpoch];

/// Returns the periods in which a group read nothing from a partition although a record had been
/// committed or acknowledged.
fn read_stalls(group: &Group<'_>, partition: TopicPartition) -> Vec<Stall> {
    let (run, reads) = (group.run, group.reads(partition));
    let Some(first) = reads.first() else { return Vec::new() };
    let mut available = SortedMap::new();
    for event in run.index.sends.get(partition) {
        if let Fact::Client(ClientFact::SendAcknowledged { offset: Some(offset), .. }) = event.fact
        {
            available.insert(offset, event.at);
        }
    }
    let (mut read_at, mut position, mut found) =
        (group.events.first().unwrap_or(first).at, Offset::ZERO, Vec::new());
    for event in &reads {
        match &event.fact {
            Fact::Client(ClientFact::PollReturned { poll, .. }) => {
                let since = poll
                    .records
                    .first()
                    .and_then(|record| available.get(&record.offset.max(position)));
                found.extend(
                    since
                        .map(|since| Period::new(read_at.max(*since), event.at))
                        .filter(|period| period.length() >= MIN_WAIT),
                );
                (read_at, position) = (event.at, poll.position.max(position));
            }
            Fact::Client(ClientFact::PartitionsResumed { .. })
            | Fact::Client(ClientFact::PositionSet {
                why: PositionReason::Beginning | PositionReason::Seek | PositionReason::Timestamp,
                ..
            }) => read_at = event.at,
            _ => {}
        }
    }
    // The client summary omits records that were acknowledged with acks=1 and never committed.
    let committed = run.index.logs.get(partition).iter().rev().find_map(|event| {
        if let Fact::Replica(ReplicaFact::HighWatermarkAdvanced { new, .. }) = event.fact {
            Some(new)
        } else {
            None
        }
    });
    if run.summary.lost_records() == 0 && committed.unwrap_or_default() == position {
        found.extend(
            available.get(&position).map(|since| Period::new(read_at.max(*since), run.end)),
        );
    }
    found.into_iter().map(|period| Stall { partition, period }).collect()
}

/// Adds everything that can keep a group from reading a partition.
pub(super) fn read_blockers(group: &Group<'_>, wait: &mut Wait, partition: TopicPartition) {
    let (run, reads) = (group.run, group.reads(partition));
    let mut unowned = (Instant::ZERO, None);
    let is_start =
        |event: &Event| matches!(event.fact, Fact::Client(ClientFact::PartitionsAssigned { .. }));
    for (start, next) in periods(&reads, is_start, is_start) {
        wait.depend(
            Period::new(unowned.0, start.at),
            |wait| unowned_blockers(group, wait, partition, unowned.1),
            |cause| cause,
        );
        let owner = start.process;
        let revoked = after(&reads, start.step).find(|event| {
            event.process == owner
                && matches!(
                    event.fact,
                    Fact::Client(ClientFact::PartitionsRevoked { .. })
                        | Fact::Client(ClientFact::PartitionsLost { .. })
                )
        });
        let stop = after(run.index.processes.get(owner), start.step).find(|event| is_end(event));
        let member = group.member_at(start);
        let end = [next, revoked, stop, member.and_then(|member| member.left)]
            .into_iter()
            .flatten()
            .min_by_key(|event| event.step);
        wait.depend(
            run.period(start, next),
            |wait| member.into_iter().for_each(|member| group.absence(wait, member)),
            |cause| cause,
        );
        let positioned = after(&reads, start.step).find(|event| {
            matches!(
                &event.fact,
                Fact::Client(ClientFact::PositionSet { .. })
                    | Fact::Client(ClientFact::PollReturned { .. })
                    | Fact::Client(ClientFact::ReadFailed { .. })
                    | Fact::Client(ClientFact::PartitionsAssigned { .. })
            )
        });
        wait.depend(
            run.period(start, positioned),
            |wait| {
                group.coordinator(wait, &[owner]);
                run.state_partition(OFFSETS_TOPIC, &group.summary.name)
                    .into_iter()
                    .for_each(|offsets| transactions::open(run, wait, offsets));
            },
            |cause| cause,
        );
        wait.depend(
            run.period(start, end),
            |wait| owner_blockers(group, wait, partition, owner),
            |cause| cause,
        );
        unowned = (run.period(start, end).to, member);
    }
    if group.summary.is_group {
        wait.depend(
            Period::new(unowned.0, run.end),
            |wait| unowned_blockers(group, wait, partition, unowned.1),
            |cause| cause,
        );
    } else {
        for owner in &group.processes {
            first_position(group, wait, &reads, *owner);
            owner_blockers(group, wait, partition, *owner);
        }
    }
    // While the partition has no owner, any member that reaches a broker could take it.
    let is_cut_off =
        |member: &ProcessId| explain(wait.period, |wait| bootstrap(run, wait, *member)).is_some();
    if let Some(member) = group.processes.first().filter(|_| group.processes.iter().all(is_cut_off))
    {
        bootstrap(run, wait, *member);
    }
    discovery(group, wait, partition, &reads);
}

/// Adds the period in which a group had not yet found a new partition.
fn discovery(group: &Group<'_>, wait: &mut Wait, partition: TopicPartition, reads: &[&Event]) {
    let positioned = reads
        .iter()
        .find(|it| matches!(it.fact, Fact::Client(ClientFact::PositionSet { .. })))
        .filter(|it| it.at < wait.period.to);
    if positioned.is_some_and(|it| it.at <= wait.period.from) {
        return;
    }
    let Some(rule) = reads::late_discovery(group, partition) else { return };
    let configs = || group.processes.iter().filter_map(|process| group.config(*process));
    let age = configs().map(|config| config.metadata_max_age).max().unwrap_or_default();
    let is_recreated = rule.rule == "recreated-topic";
    let limit = match positioned {
        None if is_recreated => wait.period.length(),
        None => age,
        // Only a classic group depends on the metadata of its members.
        Some(_)
            if is_recreated || configs().any(|it| it.group_protocol != GroupProtocol::Classic) =>
        {
            return;
        }
        Some(position) => age.min(position.at.since(wait.period.from)),
    };
    wait.add(Period::starting(wait.period.from, limit), |_| rule);
}

/// Adds the periods in which a standalone consumer could not fetch its committed offset.
fn first_position(group: &Group<'_>, wait: &mut Wait, reads: &[&Event], owner: ProcessId) {
    let has_group = group.config(owner).is_some_and(|config| config.group_id.is_some());
    for start in group.run.index.processes.get(owner) {
        if has_group && matches!(start.fact, Fact::World(WorldFact::ProcessStarted { .. })) {
            let position = after(reads, start.step)
                .find(|it| matches!(it.fact, Fact::Client(ClientFact::PositionSet { .. })));
            wait.depend(
                group.run.period(start, position),
                |wait| group.coordinator(wait, &[owner]),
                |cause| cause,
            );
        }
    }
}

fn unowned_blockers(
    group: &Group<'_>,
    wait: &mut Wait,
    partition: TopicPartition,
    last: Option<&super::groups::Member<'_>>,
) {
    let (run, period) = (group.run, wait.period);
    let is_running = |process: &&ProcessId| {
        run.index
            .processes
            .get(**process)
            .iter()
            .rfind(|event| {
                event.at.0 <= period.from.0.midpoint(period.to.0)
                    && (is_end(event)
                        || matches!(event.fact, Fact::World(WorldFact::ProcessStarted { .. })))
            })
            .is_some_and(|event| !is_end(event))
    };
    let running: Vec<ProcessId> = group.processes.iter().filter(is_running).copied().collect();
    if group.processes.is_empty() {
        partition_waits::leadership(run, wait, partition, &[], &[]);
    }
    if !running.is_empty() || group.processes.is_empty() {
        rebalances::add_blockers(group, wait);
    }
    let is_change =
        |event: &Event| matches!(event.fact, Fact::Group(GroupFact::GroupStateChanged { .. }));
    let empty = periods(
        group.events,
        |event| {
            matches!(
                &event.fact,
                Fact::Group(GroupFact::GroupStateChanged { state: GroupState::Empty, .. })
            )
        },
        is_change,
    )
    .into_iter()
    .map(|(start, end)| run.period(start, end));
    let initial = Period::new(
        Instant::ZERO,
        group.members.first().map_or(run.end, |member| member.joined.at),
    );
    for empty in empty.chain([initial]) {
        wait.depend(
            empty,
            |wait| {
                rebalances::rejections(group)
                    .into_iter()
                    .for_each(|(period, rule)| wait.add(period, |_| rule));
                // A removed member rejoins immediately unless something keeps it from its coordinator.
                let cannot_rejoin = !running.is_empty()
                    && explain(wait.period, |wait| group.coordinator(wait, &running)).is_some();
                if let Some(cause) = last
                    .and_then(|member| group.removal(member))
                    .filter(|cause| cause.rule != "member-restart" && !cannot_rejoin)
                {
                    wait.add(empty, |_| cause);
                }
                if !running.is_empty() {
                    group.coordinator(wait, &running);
                }
            },
            |cause| cause,
        );
    }
    if let Some(member) = last {
        let text = format!("No other consumer took over {}.", run.partition_name(partition));
        wait.depend(
            period,
            |wait| {
                if running.is_empty() {
                    causes::process(run, wait, member.process);
                }
            },
            |cause| Mechanism::new("no-consumer", &text, []).caused_by(Some(cause)),
        );
        wait.depend(
            period,
            |wait| {
                if running.contains(&member.process) {
                    group.coordinator(wait, &[member.process]);
                }
            },
            |cause| cause,
        );
    }
}

fn owner_blockers(group: &Group<'_>, wait: &mut Wait, partition: TopicPartition, owner: ProcessId) {
    let (run, name, period) = (group.run, group.run.name(owner), wait.period);
    for (failure, end) in periods(
        &group.reads(partition),
        |event| matches!(&event.fact, Fact::Client(ClientFact::ReadFailed { .. })),
        |event| {
            matches!(
                &event.fact,
                Fact::Client(ClientFact::PositionSet { .. })
                    | Fact::Client(ClientFact::PollReturned { .. })
            )
        },
    ) {
        if let Some(rule) = reads::read_failure(group, failure).filter(|_| failure.at < period.to) {
            wait.add(run.period(failure, end), |_| rule);
        }
    }
    for (start, end) in periods(
        &group.reads(partition),
        |event| matches!(&event.fact, Fact::Client(ClientFact::PartitionsPaused { .. })),
        |event| {
            matches!(
                &event.fact,
                Fact::Client(ClientFact::PartitionsResumed { .. })
                    | Fact::Client(ClientFact::PartitionsAssigned { .. })
                    | Fact::Client(ClientFact::PollReturned { .. })
            )
        },
    ) {
        wait.add(run.period(start, end), |_| {
            Mechanism::new(
                "paused-partition",
                format!("The application of {name} had paused the partition."),
                [start.step],
            )
            .intended("the application chose to wait")
            .with_steps(end.map(|end| end.step))
        });
    }
    group.busy(wait, owner);
    partition_waits::leadership(run, wait, partition, &[owner], READ_APIS);
    let config = group.config(owner);
    if config
        .is_some_and(|config| config.get("isolation.level").as_deref() == Some("read_committed"))
    {
        transactions::open_since(run, wait, partition, period.from);
    }
    let commit = within(run.index.logs.get(partition), period).find(|event| {
        matches!(&event.fact, Fact::Replica(ReplicaFact::HighWatermarkAdvanced { .. }))
    });
    let latest = run.index.sends.get(partition).iter().rfind(|event| {
        event.at <= period.from
            && matches!(event.fact, Fact::Client(ClientFact::SendAcknowledged { .. }))
    });
    if latest.is_some_and(|event| {
        matches!(&event.fact, Fact::Client(ClientFact::SendAcknowledged { acks: Acks::Leader, .. }))
    }) {
        wait.depend(
            Period::new(
                period.from,
                commit
                    .filter(|commit| commit.at > period.from)
                    .map_or(period.to, |commit| commit.at),
            ),
            |wait| partition_waits::replication(run, wait, partition),
            |cause| {
                cause.and(Some(Mechanism::new(
                    "high-watermark",
                    "Consumers read only committed records, even if the producer uses acks=1.",
                    [],
                )))
            },
        );
    }
    held_fetches(group, wait, owner);
    unnoticed_election(run, wait, owner, partition);
    bootstrap(run, wait, owner);
}

/// Adds the periods in which the leader held a consumer's fetches for more data.
fn held_fetches(group: &Group<'_>, wait: &mut Wait, owner: ProcessId) {
    let (config, name, period) = (group.config(owner), group.run.name(owner), wait.period);
    if let Some(config) = config.filter(|config| config.fetch_min_bytes > 1) {
        if config.fetch_max_wait >= config.request_timeout {
            let text = format!(
                "The leader holds a fetch below fetch.min.bytes for fetch.max.wait.ms, but {name} \
                 abandons each fetch after {}.",
                seconds(config.request_timeout)
            );
            let shorter = catalog::FETCH_WAIT.to(super::run::fraction(config.request_timeout, 4));
            wait.add(period, |_| {
                Mechanism::new("fetch-timeout", text, [])
                    .with_fix(group.for_all(shorter))
                    .with_fix(group.for_all(catalog::FETCH_MIN_BYTES))
            });
        }
        let text = format!(
            "The leader holds each fetch of {name} until it has fetch.min.bytes or until \
             fetch.max.wait.ms ({}) has passed.",
            seconds(config.fetch_max_wait)
        );
        wait.add(Period::ending(period.to, config.fetch_max_wait), |_| {
            Mechanism::new("fetch-min-bytes", text, [])
                .with_fix(group.for_all(catalog::FETCH_MIN_BYTES))
                .with_fix(group.for_all(catalog::FETCH_WAIT))
        });
    }
}

/// Returns whether the poll at the end of a period started with records that the group had already
/// received, and so had not waited for.
fn ends_with_old_records(group: &Group<'_>, stall: &Stall) -> bool {
    let (reads, mut position) = (group.reads(stall.partition), Offset::ZERO);
    for event in within(&reads, Period::new(Instant::ZERO, stall.period.to)) {
        let Fact::Client(ClientFact::PollReturned { poll, .. }) = &event.fact else { continue };
        if event.at == stall.period.to {
            return poll.records.first().is_some_and(|record| record.offset < position);
        }
        position = position.max(poll.position);
    }
    false
}

pub(super) fn incidents(group: &Group<'_>) -> Vec<Incident> {
    let (run, summary, label) = (group.run, group.summary, &group.label);
    let mut stalls: Vec<Stall> =
        run.index.reads.iter().flat_map(|(partition, _)| read_stalls(group, partition)).collect();
    let longest = run
        .partition(&summary.longest_partition)
        .map(|partition| Stall { partition, period: summary.without_reads.into() });
    stalls.extend(longest.filter(|stall| !ends_with_old_records(group, stall)));
    let why =
        |stall: &Stall| explain(stall.period, |wait| read_blockers(group, wait, stall.partition));
    let describe = |name: &str, period, mechanism| {
        Incident::lasting(
            IncidentKind::StalledReads,
            &summary.name,
            period,
            format!("{label} read nothing from {name} {period}."),
            mechanism,
        )
    };
    // Members with different subscriptions can wait at the same time for different reasons.
    let mut by_members = SortedMap::<Vec<ProcessId>, Vec<Stall>>::new();
    for stall in stalls {
        let topic = run.topic_name(stall.partition).into_owned();
        let members =
            group.processes.iter().filter(|member| group.topics(**member).contains(&topic));
        by_members.entry(members.copied().collect()).or_default().push(stall);
    }
    let mut found = Vec::from_iter(
        by_members.into_values().flat_map(|stalls| explain_longest(run, stalls, why, describe)),
    );
    // A member's own wait is less surprising than the wait that it causes for unrelated members.
    if let Some(period) =
        found.iter().find(|it| it.has_rule("unrelated-members")).map(|it| it.period)
    {
        for incident in &mut found {
            incident.is_minor = !incident.has_rule("unrelated-members")
                && incident.period.intersection(period).is_some();
        }
    }
    // A consumer that is processing records makes progress, so its wait is reported as lag.
    found.retain(|incident| {
        incident.mechanism.as_ref().is_none_or(|found| found.rules().ne(["slow-processing"]))
    });
    let longest = found.iter().map(|incident| incident.size).max().unwrap_or(0);
    let exceeds_stalls = |lag: &TopicLag| lag.longest_wait.0 >= MIN_WAIT.0 + longest + longest / 10;
    for lag in summary.lag.iter().filter(|lag| {
        exceeds_stalls(lag) || (summary.unread > 0 && lag.longest_wait.0 > longest.max(MIN_WAIT.0))
    }) {
        let Some((partition, period)) = longest_lag(group, lag) else { continue };
        let mechanism = explain(period, |wait| read_blockers(group, wait, partition))
            .map(|cause| {
                if cause.rule == "network-delay" {
                    cause.and(small_fetches(group, partition, period))
                } else {
                    with_capacity(group, cause, partition, period)
                }
            })
            .or_else(|| small_fetches(group, partition, period));
        // A group that starts late works through its backlog as quickly as it can.
        let is_backlog = period.length().0 < MIN_WAIT.0 * 2
            && mechanism.as_ref().is_some_and(|it| it.rule == "initial-rebalance-delay");
        if !is_backlog && !is_routine(run, mechanism.as_ref(), period) {
            let has_markers = run
                .index
                .logs
                .get(partition)
                .iter()
                .any(|it| matches!(it.fact, Fact::Log(LogFact::TransactionEnded { .. })));
            let symptom = format!(
                "{label} fell behind {} by up to {} and {}.",
                lag.topic,
                counted(lag.peak, if has_markers { "offset" } else { "record" }),
                seconds(lag.longest_wait)
            );
            // The removal of a member is reported with the records and the stalls that it causes.
            let is_minor = !exceeds_stalls(lag)
                || mechanism
                    .iter()
                    .flat_map(Mechanism::rules)
                    .any(|rule| ["poll-interval", "paused-partition"].contains(&rule));
            found.push(Incident {
                is_minor,
                ..Incident::lasting(IncidentKind::Lag, &summary.name, period, symptom, mechanism)
            });
        }
    }
    found
}

/// Finds the partition and the period of the record that waited longest.
fn longest_lag(group: &Group<'_>, lag: &TopicLag) -> Option<(TopicPartition, Period)> {
    let (run, mut handled, mut starts) = (group.run, SortedMap::new(), SortedMap::new());
    let is_processed = lag.until == crate::check::client_summary::LagEndpoint::Processed;
    for event in group.processes.iter().flat_map(|process| run.index.clients.get(*process)) {
        match &event.fact {
            Fact::Client(ClientFact::RecordProcessed { partition, offset, .. }) => {
                _ = handled.entry((*partition, *offset)).or_insert(event.at);
            }
            Fact::Client(ClientFact::PollReturned { poll, .. }) if !is_processed => {
                poll.records.iter().for_each(|record| {
                    _ = handled.entry((poll.partition, record.offset)).or_insert(event.at);
                });
            }
            Fact::Client(ClientFact::PositionSet { partition, offset, .. }) => {
                starts.insert(*partition, *offset);
            }
            _ => {}
        }
    }
    let mut longest = None;
    for partition in
        run.partitions(&lag.topic).into_iter().filter(|partition| starts.contains_key(partition))
    {
        for event in run.index.sends.get(partition) {
            let Fact::Client(ClientFact::SendAcknowledged { offset: Some(offset), .. }) =
                event.fact
            else {
                continue;
            };
            let is_waiting = || {
                starts.get(&partition) <= Some(&offset)
                    && handled
                        .range((partition, offset)..(partition, Offset(u64::MAX)))
                        .next()
                        .is_none()
            };
            let end = handled
                .get(&(partition, offset))
                .copied()
                .or_else(|| is_waiting().then_some(run.end));
            longest = longest.max(end.map(|end| {
                (Reverse(end.since(event.at).0.abs_diff(lag.longest_wait.0)), partition, end)
            }));
        }
    }
    let fallback = || Some((*run.partitions(&lag.topic).first()?, lag.peak_at));
    longest
        .map(|(_, partition, end)| (partition, end))
        .or_else(fallback)
        .map(|(partition, end)| (partition, Period::ending(end, lag.longest_wait)))
}

/// Says why a slow consumer received no help from the rest of its group.
fn with_capacity(
    group: &Group<'_>,
    cause: Mechanism,
    partition: TopicPartition,
    period: Period,
) -> Mechanism {
    if cause.rules().ne(["slow-processing"]) {
        return cause;
    }
    // A consumer that had left, or that joined later, was not an idle member.
    let middle = Period::starting(period.from, Duration(period.length().0 / 2)).to;
    let present: SortedSet<ProcessId> = group
        .members
        .iter()
        .filter(|it| it.joined.at <= middle && it.left.is_none_or(|left| left.at > middle))
        .map(|it| it.process)
        .collect();
    let (run, members) = (group.run, present.len());
    let partitions = run.partitions(&run.topic_name(partition));
    let sends = |partition: &TopicPartition| run.index.sends.get(*partition).len();
    let percent = sends(&partition) * 100 / partitions.iter().map(sends).sum::<usize>().max(1);
    let time = group
        .processes
        .iter()
        .filter_map(|it| Some(run.consumer(*it)?.setup.application.per_record))
        .max()
        .filter(|time| *time > Duration::ZERO);
    let faster = time.map(|time| {
        group.for_all(catalog::PROCESS_FASTER.to(format!("{}ms", super::run::fraction(time, 2))))
    });
    let limit = if members > 1 && percent * partitions.len() >= 190 {
        Mechanism::new(
            "hot-partition",
            format!(
                "{} received {percent}% of the records, and only one member can read a partition.",
                run.partition_name(partition)
            ),
            [],
        )
        .with_advice("Choose keys that spread the records over all partitions.")
    } else if let Some(rule) = range_imbalance(group).filter(|_| members > partitions.len()) {
        rule
    } else if time.is_none_or(|time| time < period.length())
        && members > run.index.reads.iter().filter(|(id, _)| !group.reads(*id).is_empty()).count()
    {
        Mechanism::new(
            "idle-members",
            format!(
                "The group has {members} members, but the topic has {}, and only one member can \
                 read a partition.",
                counted(partitions.len(), "partition")
            ),
            [],
        )
        .with_fix(run.for_topic(partition, catalog::PARTITIONS.to(members)))
        .with_fix(faster.into_iter().flatten())
    } else {
        Mechanism::new(cause.rule, "Records that arrive in the meantime must wait.", [])
            .with_advice(
                "Process records faster, or spread them over more partitions and more consumers.",
            )
    };
    cause.and(Some(limit))
}

/// Matches a group in which the range assignor gave one member several topics and another none.
fn range_imbalance(group: &Group<'_>) -> Option<Mechanism> {
    let assignment = |member: &ProcessId| {
        group.run.index.clients.get(*member).iter().rev().find_map(|event| match &event.fact {
            Fact::Client(ClientFact::PartitionsAssigned { partitions, .. }) => {
                Some((partitions.len(), event.step))
            }
            _ => None,
        })
    };
    let sizes = || group.processes.iter().map(|member| assignment(member).unwrap_or_default());
    let ((fewest, _), (most, step)) = sizes().min().zip(sizes().max())?;
    let config = group
        .config(*group.processes.first()?)
        .filter(|it| it.group_protocol == GroupProtocol::Classic)?;
    let is_range = config.get("partition.assignment.strategy")?.starts_with("range");
    let text = format!(
        "The range assignor divides each topic separately, so it gave one member {most} partitions \
         and another none."
    );
    (is_range && fewest == 0 && most > 1).then(|| {
        Mechanism::new("range-assignor", text, [step]).with_fix(group.for_all(catalog::ROUND_ROBIN))
    })
}

/// Explains the lag of a consumer whose fetches kept ending well below the high watermark.
fn small_fetches(
    group: &Group<'_>,
    partition: TopicPartition,
    period: Period,
) -> Option<Mechanism> {
    let reads = group.reads(partition);
    let polls: Vec<&Event> = within(&reads, period)
        .filter(|event| {
            matches!(
                &event.fact,
                Fact::Client(ClientFact::PollReturned { poll, .. })
                    if poll.position < poll.high_watermark
            )
        })
        .collect();
    let first = polls.first().filter(|_| polls.len() >= 10)?;
    let config = group.config(first.process)?;
    let limit = config.max_partition_fetch_bytes.min(config.fetch_max_bytes);
    let appends =
        within(group.run.index.logs.get(partition), Period::new(Instant::ZERO, period.to));
    let bytes: u64 = appends
        .filter_map(|event| {
            if let Fact::Log(LogFact::RecordsAppended { batch, .. }) = &event.fact {
                Some(u64::from(batch.size))
            } else {
                None
            }
        })
        .sum();
    let text = format!(
        "Each fetch takes a round trip and returns at most one batch or {limit} bytes \
         (max.partition.fetch.bytes and fetch.max.bytes)."
    );

    (bytes * 2 >= u64::from(limit) * polls.len() as u64).then(|| {
        Mechanism::new("fetch-size", text, [first.step]).with_fix(
            group.for_all(catalog::PARTITION_FETCH_SIZE.to(limit.saturating_mul(16).max(1 << 20))),
        )
    })
}
