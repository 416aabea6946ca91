//! Explains the records that an application's consumer group skipped, left uncommitted or received
//! twice.

use super::super::statement::{Name, count_among, offset_of, time};
use super::outputs::Explained;
use super::traffic::{Append, Group, Traffic};
use super::{Incident, Mechanism, explain_each, incident};
use crate::check::Harm;
use crate::check::client_summary::SkipCause;
use crate::event::{
    ApiKey, ClientFact, Event, Fact, GroupFact, GroupState, LeaveReason, LogFact, NetworkFact,
};
use crate::trial::claims::{Bound, Counted, Filter, Occurrence};
use crate::trial::diagnosis::rules::CauseRule;
use crate::trial::remedies::{Target, catalog};

pub(super) fn incidents(traffic: &Traffic<'_>, explained: &Explained<'_>) -> Vec<Incident> {
    let mut ranges = Vec::new();
    for reader in &traffic.run.summary.readers {
        let skipped = reader
            .skipped
            .iter()
            .filter(|it| it.cause != SkipCause::BeforeStart || reader.received == 0);
        ranges.extend(skipped.filter_map(|it| {
            Some((
                Harm::Skipped,
                reader.name.as_str(),
                traffic.run.partition(&it.partition)?,
                it.first,
                it.records,
            ))
        }));
    }
    for (group, first, count) in traffic.tracker.unread_ranges(&traffic.run.verdict.names) {
        ranges.push((Harm::Unread, group, first.partition, first.offset, count));
    }
    explain_each(&ranges, "partition", |&(kind, name, partition, offset, count)| {
        let (group, (content, record)) =
            traffic.groups.get(name).zip(traffic.record_at(partition, offset))?;
        let is_unread =
            !traffic.has_unseen_reads && traffic.fetches_of(Some(group), record).is_empty();
        let verb = if kind == Harm::Skipped || is_unread { "never read" } else { "did not commit" };
        let appends = Counted::from(Occurrence::Appends).in_partition(partition);
        let records = count_among(appends, count).of("record");
        let location = traffic.run.partition_name(partition);
        let symptom = statement!(
            "{reader} {verb} {records} of {location}, starting with {first}.",
            reader = reader_name(traffic, group),
            verb,
            records,
            location,
            first = content.label()
        );
        let is_new = !explained.contains(&(content.topic, content.name()));
        is_new.then(|| {
            incident(kind, name, record.event, symptom, unfinished(traffic, group, record))
        })
    })
}

/// Returns the subject of a sentence about a group. The subject names the client if the group has
/// only one.
pub(super) fn reader_name(traffic: &Traffic<'_>, group: &Group<'_>) -> Name<'static> {
    let mut clients: Vec<String> =
        group.processes.iter().map(|process| traffic.run.name(*process).into_owned()).collect();
    if clients.is_empty() {
        clients.extend(group.members.values().map(ToString::to_string));
        clients.dedup();
    }
    match clients.as_slice() {
        [client] => format!("{client} (group {})", group.name).into(),
        _ => format!("Group {}", group.name).into(),
    }
}

/// Explains why a group never received a record or never committed it.
pub(super) fn unfinished(
    traffic: &Traffic<'_>,
    group: &Group<'_>,
    record: &Append<'_>,
) -> Option<Mechanism> {
    let Some(fetch) = traffic.fetches_of(Some(group), record).pop() else {
        let mechanism = skip(traffic, group, record).or_else(|| stopped_early(group, record));
        return mechanism.filter(|_| !traffic.has_unseen_reads);
    };
    let client = traffic.run.name(fetch.process);
    let last_commit =
        group.commits.values().filter_map(|commits| Some(commits.last()?.1.step)).max();
    let rejection = traffic
        .changes_after(last_commit.unwrap_or_default().max(fetch.step))
        .find_map(|event| match &event.fact {
            Fact::Network(NetworkFact::MessageSent { to, message })
                if *to == fetch.process && message.api == ApiKey::OffsetCommit =>
            {
                Some((event, message.error?))
            }
            _ => None,
        });
    if let Some((response, code)) = rejection {
        let text = statement!(
            "A commit of {client} failed with {code}, and no later commit succeeded.",
            client,
            code
        );
        let advice = "Keep polling after a failed commit, and commit again. A later commit covers \
                      the same records.";
        return Some(
            Mechanism::new(CauseRule::CommitNotRepeated, text, [fetch.step, response.step])
                .with_advice(advice),
        );
    }
    if last_commit.is_none() {
        let commits =
            Counted::events(&["OffsetCommitted"]).with(Filter::Group(group.name.to_owned()));
        let text = statement!(
            "{client} fetched the records, but the group never committed any offset.",
            client
        )
        .given(commits.in_total(Bound::Exactly(0)));
        let advice = "Commit after processing, or use enable.auto.commit=true. Close the consumer \
                      before the application exits.";
        return Some(
            Mechanism::new(CauseRule::NeverCommitted, text, [fetch.step]).with_advice(advice),
        );
    }
    one_short(traffic, group, record, fetch).or_else(|| stopped_early(group, record))
}

/// Matches a group that fetched a partition's last record and then committed that record's offset.
fn one_short(
    traffic: &Traffic<'_>,
    group: &Group<'_>,
    record: &Append<'_>,
    fetch: &Event,
) -> Option<Mechanism> {
    let (offset, commit) = group.commits.get(&record.partition)?.last()?;
    let events = traffic.run.index.logs.get(record.partition);
    let last =
        events.iter().rfind(|it| matches!(it.fact, Fact::Log(LogFact::RecordsAppended { .. })))?;
    let is_last = last.step == record.event.step && record.offset == record.batch.last;
    let text = statement!(
        "The group committed offset {offset}, which is that of the last record, but a commit covers \
         only the records before its offset.",
        offset = offset_of(commit, *offset)
    );
    (is_last && *offset == record.offset && fetch.step < commit.step).then(|| {
        Mechanism::new(CauseRule::NeverCommitted, text, [fetch.step, commit.step])
            .with_advice("After processing a record, commit its offset plus one.")
    })
}

/// Applies [`one_short`] to the last commit in a record's partition.
fn ends_one_short(
    traffic: &Traffic<'_>,
    group: &Group<'_>,
    record: &Append<'_>,
) -> Option<Mechanism> {
    let (offset, _) = group.commits.get(&record.partition)?.last()?;
    let (_, last) = traffic.record_at(record.partition, *offset)?;
    one_short(traffic, group, last, traffic.fetches_of(Some(group), last).first()?)
}

fn skip(traffic: &Traffic<'_>, group: &Group<'_>, record: &Append<'_>) -> Option<Mechanism> {
    let partition = traffic.run.verdict.names.partition(record.partition);
    let mut skipped = traffic
        .run
        .summary
        .readers
        .iter()
        .filter(|reader| reader.name == group.name)
        .flat_map(|reader| &reader.skipped);
    let (cause, step) = match skipped
        .find(|it| it.partition == partition && (it.first..=it.last).contains(&record.offset))
    {
        Some(skipped) => (skipped.cause, skipped.step),
        // A group that neither receives nor commits a record reveals its position only in its Fetch
        // requests.
        None if group.commits.contains_key(&record.partition) => return None,
        None => {
            let is_member = |event: &Event| {
                group.processes.contains(&event.process)
                    || group.members.values().any(|id| traffic.run.name(event.process) == *id)
            };
            let mut requests =
                traffic.first_requests.range((record.partition, record.offset.next())..);
            let (_, request) = requests
                .find(|((other, _), event)| *other == record.partition && is_member(event))?;
            (SkipCause::BeforeStart, Some(request.step))
        }
    };
    let mechanism = |rule| {
        Mechanism::new(
            rule,
            statement!(
                "The group never received the records, because {reason}.",
                reason = cause.text()
            ),
            step,
        )
    };
    let from_earliest = |found: Mechanism| {
        found.with_fix([catalog::RESET_TO_EARLIEST
            .on(&Target::External(format!("the consumers of {}", group.name)))])
    };
    Some(match cause {
        SkipCause::BeforeStart | SkipCause::NoCommittedOffset => {
            let text = "The group had no committed offset and started after the records, as it \
                        does with auto.offset.reset=latest.";
            from_earliest(Mechanism::new(CauseRule::NoCommittedOffset, text, step))
        }
        SkipCause::OutOfRange => from_earliest(mechanism(CauseRule::OutOfRange)),
        SkipCause::RecreatedTopic => from_earliest(mechanism(CauseRule::RecreatedTopic)),
        SkipCause::Retention => mechanism(CauseRule::Retention)
            .with_advice("Keep records for longer than a consumer can be behind."),
        SkipCause::CommittedPast => mechanism(CauseRule::CommittedPast)
            .with_advice("Commit the offset of the last processed record plus one."),
        SkipCause::Truncation => mechanism(CauseRule::Other("truncation")),
        _ => return None,
    })
}

/// Matches a group that is empty at the end of the run and has not committed a record.
pub(super) fn stopped_early(group: &Group<'_>, record: &Append<'_>) -> Option<Mechanism> {
    let state = group.events.iter().rev().find_map(|event| match event.fact {
        Fact::Group(GroupFact::GroupStateChanged { state, .. }) => Some(state),
        _ => None,
    });
    let left = group
        .events
        .iter()
        .rfind(|event| matches!(event.fact, Fact::Group(GroupFact::MemberLeft { .. })))?;
    let progress = if left.step < record.event.step {
        "the record was written"
    } else {
        "the group had committed the record"
    };
    let text = statement!(
        "The last member of group {name} left at {at}, before {progress}.",
        name = Name::from(group.name),
        at = time(left),
        progress
    );
    let advice = "Keep the consumer running until it has processed and committed every record. An \
                  empty poll does not mean that the topic has no more records.";
    let is_match = state == Some(GroupState::Empty) && group.commit_of(record).is_none();
    is_match.then(|| Mechanism::new(CauseRule::StoppedEarly, text, [left.step]).with_advice(advice))
}

/// The event with which a consumer lost a partition.
pub(super) struct Interruption<'a> {
    pub event: &'a Event,
    pub rule: CauseRule,
    /// A verb phrase whose subject is the consumer.
    pub action: &'static str,
}

/// Returns the first event after a fetch that can take the record's partition from the consumer.
pub(super) fn interruption<'a>(
    traffic: &Traffic<'a>,
    group: &Group<'a>,
    record: &Append<'_>,
    fetch: &Event,
) -> Option<Interruption<'a>> {
    let (before, after) =
        group.events.split_at(group.events.partition_point(|event| event.step < fetch.step));
    let owner = before.iter().rev().find_map(|event| match &event.fact {
        Fact::Group(GroupFact::AssignmentDecided { assignment, .. }) => assignment
            .members
            .iter()
            .find(|(_, owned)| owned.contains(&record.partition))
            .map(|(member, _)| member),
        _ => None,
    });
    let classify = |event: &'a Event| {
        let (rule, action) = match &event.fact {
            Fact::World(_) if event.process == fetch.process => {
                (CauseRule::StoppedBeforeCommit, "stopped")
            }
            Fact::Client(ClientFact::PollOverdue { .. }) if event.process == fetch.process => {
                (CauseRule::PollInterval, "exceeded max.poll.interval.ms")
            }
            Fact::Group(GroupFact::MemberLeft { member, why, .. }) if Some(member) == owner => {
                match why {
                    LeaveReason::Left => (CauseRule::LeftBeforeCommit, "left its group"),
                    LeaveReason::SessionExpired => (
                        CauseRule::StoppedBeforeCommit,
                        "sent no heartbeat within session.timeout.ms",
                    ),
                    LeaveReason::Replaced => {
                        (CauseRule::StoppedBeforeCommit, "was replaced by a new instance")
                    }
                    _ => (CauseRule::RevokedBeforeCommit, "was removed from its group"),
                }
            }
            Fact::Group(GroupFact::AssignmentDecided { .. }) => {
                (CauseRule::RevokedBeforeCommit, "went through a rebalance")
            }
            _ => return None,
        };
        Some(Interruption { event, rule, action })
    };
    let candidates = [
        after.iter().copied().find_map(classify),
        traffic.changes_after(fetch.step).find_map(classify),
    ];
    candidates.into_iter().flatten().min_by_key(|found| found.event.step)
}

/// Explains two sends of an output by a second fetch of the uncommitted input.
pub(super) fn redelivery(
    traffic: &Traffic<'_>,
    group: &Group<'_>,
    input: &Append<'_>,
    [first, last]: [&Event; 2],
) -> Option<Mechanism> {
    // A fetch returns whole batches, so it can contain records that the consumer discards because
    // they are committed.
    let end = group.commit_of(input).map_or(last.step, |commit| commit.step.min(last.step));
    let fetches = traffic.fetches_of(Some(group), input);
    let (fetch, lost, again) =
        fetches.iter().zip(fetches.iter().skip(1)).rev().find_map(|(fetch, again)| {
            let lost = (again.step < end).then(|| interruption(traffic, group, input, fetch))??;
            (lost.event.step < again.step).then_some((fetch, lost, again))
        })?;
    let between = first.step..again.step;
    let mut commits = group.commits.get(&input.partition).into_iter().flatten();
    if let Some((offset, commit)) =
        commits.find(|(offset, it)| *offset == input.offset && between.contains(&it.step))
        && let Some(last_commit) = ends_one_short(traffic, group, input)
    {
        let text = statement!(
            "The committed offset is one too low. After sending the output, the group committed \
             {offset}, which is the offset of the input itself, so it resumed with that input. Its \
             last commit is one too low as well.",
            offset = offset_of(commit, *offset)
        );
        let mut mechanism =
            Mechanism::new(last_commit.id, text, [first.step, commit.step, again.step]);
        mechanism.advice = last_commit.advice;
        return Some(mechanism);
    }
    // If both sends follow the second fetch, the former member must still have been working, which
    // its rejected commit shows.
    let is_stale = |event: &&Event| {
        event.step > again.step
            && matches!(event.fact, Fact::Group(GroupFact::CommitRefused { .. }))
    };
    let is_late = first.step > again.step;
    if is_late
        && first.process == last.process
        && lost.rule != CauseRule::PollInterval
        && !group.events.iter().any(is_stale)
    {
        return None;
    }
    let text = statement!(
        "{first} fetched the input and {action} before the input was committed. The group resumed at its \
         committed offset, so {second} fetched the input again.",
        first = traffic.run.name(fetch.process),
        action = lost.action,
        second = traffic.run.name(again.process)
    );
    let hint =
        if is_late { " Check that processing takes less than max.poll.interval.ms." } else { "" };
    let advice = format!(
        "Write the output and commit the offset in one transaction, or make the output safe to \
         repeat.{hint}"
    );
    Some(
        Mechanism::new(lost.rule, text, [fetch.step, first.step, lost.event.step, again.step])
            .with_advice(advice),
    )
}
