//! Lists the periods in which a consumer group read nothing or fell behind.

use super::retention::data_batches;
use super::statement::{
    Name, Statement, count_among, gap, gap_length, number, percentage, setting,
};
use std::cmp::Reverse;

use super::groups::Group;
use super::period::{MIN_WAIT, Period};
use super::rules::CauseRule;
use super::run::within;
use super::stalls::{Stall, explain_longest, is_routine};
use super::{Incident, Mechanism, reads};
use crate::check::Harm;
use crate::check::client_summary::{LagEndpoint, TopicLag};
use crate::config::GroupProtocol;
use crate::event::{ClientFact, Event, Fact, LogFact, PositionReason, ReplicaFact};
use crate::ids::{Offset, ProcessId, TopicPartition};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Duration, Instant};
use crate::trial::claims::{Bound, Claim, Counted, Filter, Occurrence, Quantity, SettingOwner};
use crate::trial::remedies::{Target, catalog};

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
    let state = |&Stall { partition, period }: &Stall| {
        let reads = group.counted(Occurrence::Reads).in_partition(partition);
        statement!(
            "{label} read nothing from {log} {period}.",
            label,
            log = run.partition_name(partition),
            period = gap(reads, period)
        )
    };
    let describe = |&Stall { partition, period }: &Stall, symptom| {
        let mut incident =
            Incident::lasting(Harm::StalledReads, &summary.name, period, symptom, None)
                .waiting_for(run, &group.reading(partition));
        // A consumer that only retries has reported its error, or still looks for a deleted topic.
        if incident.mechanism.is_none() && !run.is_measured {
            let error = within(&group.reads(partition), period)
                .find_map(|it| reads::read_failure(group, it));
            incident.mechanism = error.or_else(|| {
                reads::late_discovery(group, partition)
                    .filter(|it| it.id == CauseRule::RecreatedTopic)
            });
        }
        incident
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
        by_members.into_values().flat_map(|stalls| explain_longest(run, stalls, state, describe)),
    );
    // A member's own wait is less surprising than the wait that it causes for unrelated members.
    if let Some(period) =
        found.iter().find(|it| it.has_rule(CauseRule::UnrelatedMembers)).map(|it| it.period)
    {
        for incident in &mut found {
            incident.is_minor = !incident.has_rule(CauseRule::UnrelatedMembers)
                && incident.period.intersection(period).is_some();
        }
    }
    // A consumer that is processing records makes progress, so its wait is reported as lag.
    found.retain(|incident| {
        incident.mechanism.as_ref().is_none_or(|found| found.ids().ne([CauseRule::SlowProcessing]))
    });
    let longest = found.iter().map(|incident| incident.size).max().unwrap_or(0);
    let exceeds_stalls = |lag: &TopicLag| lag.longest_wait.0 >= MIN_WAIT.0 + longest + longest / 10;
    for lag in summary.lag.iter().filter(|lag| {
        run.is_measured && lag.longest_wait >= MIN_WAIT
            || exceeds_stalls(lag)
            || (summary.unread > 0 && lag.longest_wait.0 > longest.max(MIN_WAIT.0))
    }) {
        // The longest wait reaches into the recovery phase only if that phase decides the verdict.
        let ends = [Instant(run.scenario.duration.0), run.end];
        let longest = ends.into_iter().find_map(|end| longest_lag(group, lag, end));
        let Some((partition, offset, period)) = longest else { continue };
        let symptom = lag_statement(group, lag, (partition, offset), period);
        let mut incident = Incident::lasting(Harm::Lag, &summary.name, period, symptom, None)
            .waiting_for(run, &group.reading(partition));
        incident.mechanism = incident
            .mechanism
            .map(|cause| {
                if cause.id == CauseRule::NetworkDelay {
                    cause.and(small_fetches(group, partition, period))
                } else {
                    with_capacity(group, cause, partition, period)
                }
            })
            .or_else(|| small_fetches(group, partition, period));
        // A group that starts late works through its backlog as quickly as it can.
        let is_backlog = period.length().0 < MIN_WAIT.0 * 2
            && incident.has_rule(CauseRule::InitialRebalanceDelay);
        if !is_backlog && !is_routine(run, &incident) {
            let is_minor = !exceeds_stalls(lag) || incident.has_rule(CauseRule::PausedPartition);
            found.push(Incident { is_minor, ..incident });
        }
    }
    found
}

/// States the longest wait of a record, which was at the given position, and the largest lag.
fn lag_statement(
    group: &Group<'_>,
    lag: &TopicLag,
    (partition, offset): (TopicPartition, Offset),
    period: Period,
) -> Statement {
    let run = group.run;
    let is_marker = |it: &&Event| matches!(it.fact, Fact::Log(LogFact::TransactionEnded { .. }));
    let has_markers = run.index.logs.get(partition).iter().any(is_marker);
    let handling: &[&str] =
        if lag.until == LagEndpoint::Processed { &["RecordProcessed"] } else { &["PollReturned"] };
    let of_record = |what: Counted| what.in_partition(partition).with(Filter::Record(offset));
    let appends = Counted::from(Occurrence::Appends).with(Filter::Topic(partition.topic));
    let statement = statement!(
        "{label} fell behind by up to {peak} and {wait} in the topic {topic}{scope}.",
        label = group.label,
        topic = Name::from(&lag.topic),
        peak = count_among(appends, lag.peak).of(if has_markers { "offset" } else { "record" }),
        wait = gap_length(of_record(group.counted(Occurrence::Events(handling))), period),
        scope = if period.to.0 == run.scenario.duration.0 { " by the end of the run" } else { "" }
    );
    let what = of_record(Occurrence::Appends.into());
    statement.given(Claim::Count {
        what,
        from: Instant::ZERO,
        to: period.from,
        count: Bound::AtLeast(1),
    })
}

/// Finds the position and the period of the record that waited longest, up to the time `until`.
fn longest_lag(
    group: &Group<'_>,
    lag: &TopicLag,
    until: Instant,
) -> Option<(TopicPartition, Offset, Period)> {
    let (run, mut handled, mut starts) = (group.run, SortedMap::new(), SortedMap::new());
    let is_processed = lag.until == LagEndpoint::Processed;
    for event in group.processes.iter().flat_map(|process| run.index.clients.get(*process)) {
        // The events are in order only within each member.
        let mut handle = |record| {
            let first = handled.entry(record).or_insert(event.at);
            *first = event.at.min(*first);
        };
        match &event.fact {
            Fact::Client(ClientFact::RecordProcessed { partition, offset, .. }) => {
                handle((*partition, *offset));
            }
            Fact::Client(ClientFact::PollReturned { poll, .. }) if !is_processed => {
                poll.records.iter().for_each(|record| handle((poll.partition, record.offset)));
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
        let log = data_batches(run, partition);
        let records = log
            .iter()
            .flat_map(|(append, batch)| batch.records.iter().map(|it| (*append, it.offset)));
        for (append, offset) in records {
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
            // A record's wait begins only after its append.
            let end = end.map(|end| end.min(until));
            let excess = end.and_then(|end| end.since(append.at).0.checked_sub(lag.longest_wait.0));
            longest = longest.max(
                excess.zip(end).map(|(excess, end)| (Reverse(excess), partition, offset, end)),
            );
        }
    }
    longest.map(|(_, partition, offset, end)| {
        (partition, offset, Period::ending(end, lag.longest_wait))
    })
}

/// Says why a slow consumer received no help from the rest of its group.
fn with_capacity(
    group: &Group<'_>,
    cause: Mechanism,
    partition: TopicPartition,
    period: Period,
) -> Mechanism {
    if cause.ids().ne([CauseRule::SlowProcessing]) {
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
    let is_send = |it: &&&Event| matches!(it.fact, Fact::Client(ClientFact::SendInvoked { .. }));
    let sends =
        |partition: &TopicPartition| run.index.sends.get(*partition).iter().filter(is_send).count();
    let all_sends: usize = partitions.iter().map(sends).sum();
    let percent = sends(&partition) * 100 / all_sends.max(1);
    let time = group
        .processes
        .iter()
        .filter_map(|it| Some(run.consumer(*it)?.setup.application.per_record))
        .max()
        .filter(|time| *time > Duration::ZERO);
    let faster = time.map(|time| {
        let limit = super::run::fraction(time, 2);
        let mut changes = group.for_all(catalog::PROCESS_FASTER.to(format!("{limit}ms")));
        // The change must not slow down a member that is already fast enough.
        let fast = group.processes.iter().filter_map(|process| run.consumer(*process));
        for spec in fast.filter(|spec| spec.setup.application.per_record.as_millis() <= limit) {
            let name = spec.crew.as_ref().unwrap_or(&spec.setup.name);
            changes.retain(|change| change.target != Target::Consumer(name.clone()));
        }
        changes
    });
    let limit = if members > 1 && percent * partitions.len() >= 190 {
        let sent = Counted::events(&["SendInvoked"]);
        let part = (sent.clone().in_partition(partition), sends(&partition) as u64);
        Mechanism::new(
            CauseRule::HotPartition,
            statement!("{log} received {percent}% of the records, and only one member can read a partition.", log = run.partition_name(partition), percent = percentage(part, (sent.with(Filter::Topic(partition.topic)), all_sends as u64))),
            [],
        )
        .with_advice("Choose keys that spread the records over all partitions.")
    } else if let Some(rule) = range_imbalance(group).filter(|_| members > partitions.len()) {
        rule
    } else if time.is_none_or(|time| time < period.length())
        && members > run.index.reads.iter().filter(|(id, _)| !group.reads(*id).is_empty()).count()
    {
        let joins =
            Counted::events(&["MemberJoined"]).with(Filter::Group(group.summary.name.clone()));
        let last = run.events.last().map(|event| event.step).unwrap_or_default();
        Mechanism::new(
            CauseRule::IdleMembers,
            statement!("The group has {members} members, but the topic has {count}, and only one member can \
                 read a partition.", members = count_among(joins, members as u64), count = number(Quantity::Partitions(partition.topic), last, partitions.len()).of("partition")),
            [],
        )
        .with_fix(run.for_topic(partition, catalog::PARTITIONS.to(members)))
        .with_fix(faster.into_iter().flatten())
    } else {
        let text = match time {
            Some(time) => statement!(
                "Records arrived faster than the group processed them, at up to {time} each.",
                time = Statement::quote(super::run::seconds(time))
            ),
            None => "Records that arrive in the meantime must wait.".into(),
        };
        Mechanism::new(cause.id, text, []).with_fix(faster.into_iter().flatten()).with_advice(
            "Process records faster, or add consumers. More partitions help too, but they move \
             keys, which breaks their order and their compaction.",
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
    let text = statement!(
        "The range assignor divides each topic separately, so it gave one member {most} partitions \
         and another none.",
        most = number(Quantity::AssignedPartitions, step, most)
    );
    (is_range && fewest == 0 && most > 1).then(|| {
        Mechanism::new(CauseRule::RangeAssignor, text, [step])
            .with_fix(group.for_all(catalog::ROUND_ROBIN))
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
    let key = if limit == config.fetch_max_bytes {
        "fetch.max.bytes"
    } else {
        "max.partition.fetch.bytes"
    };
    let text = statement!(
        "Each fetch takes a round trip and returns at most one batch or {limit} bytes \
         (max.partition.fetch.bytes and fetch.max.bytes).",
        limit = setting(SettingOwner::Consumer(first.process), key, limit)
    );

    (bytes * 2 >= u64::from(limit) * polls.len() as u64).then(|| {
        Mechanism::new(CauseRule::FetchSize, text, [first.step]).with_fix(
            group.for_all(catalog::PARTITION_FETCH_SIZE.to(limit.saturating_mul(16).max(1 << 20))),
        )
    })
}
