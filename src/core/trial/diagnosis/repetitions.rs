//! Explains why a consumer group received records again.

use super::cases::Cases;
use super::groups::Group;
use super::period::Period;
use super::reads::{missing_offset, operator_reset, reset};
use super::rules::CauseRule;
use super::run::{Run, before, fraction, is_end, within};
use super::statement::{Statement, time_setting};
use super::waits::{Work, explain};
use super::{Incident, Mechanism, causes, transactions};
use crate::check::Harm;
use crate::client::application::CommitMode;
use crate::event::{
    ApiKey, ClientFact, Event, Fact, GroupFact, NetworkFact, PositionReason, TransactionCall,
};
use crate::ids::{ProcessId, TopicPartition};
use crate::sorted::{SortedMap, SortedSet, StableSort};
use crate::trial::claims::{Occurrence, SettingOwner};
use crate::trial::remedies::{Change, catalog};

pub(super) fn incidents(group: &Group<'_>) -> Vec<Incident> {
    let (run, mut cases) = (group.run, Cases::default());
    let name = &group.summary.name;
    // A transaction makes a repetition harmless, but it still explains why a group falls behind.
    let is_transactional = group.processes.iter().any(|member| {
        run.consumer(*member)
            .is_some_and(|spec| spec.setup.application.commit == CommitMode::Transaction)
    });
    let counts_processing = !is_transactional
        && run.verdict.impact().client(name, false).is_some_and(|client| client.reports_processing);
    for (partition, _) in run.index.reads.iter().filter(|_| group.summary.read_again > 0) {
        for Repetition { earlier, start, later, event } in
            repetitions(group, partition, counts_processing)
        {
            cases.add(run, (start.step, event), 1, || {
                Some(
                    repetition(group, partition, (earlier, start, later))?
                        .with_steps([earlier.step]),
                )
            });
        }
    }
    let (occurrence, verb) = match counts_processing {
        true => (Occurrence::RepeatedWork, "processed"),
        false => (Occurrence::RepeatedReads, "received"),
    };
    let describe = |count: Statement| {
        statement!(
            "{label} {verb} {records} again",
            label = group.label,
            verb,
            records = count.of("record")
        )
    };
    cases.incidents(Harm::Reprocessed, name, group.counted(occurrence), describe).collect()
}

/// A record that the polls `earlier` and `later` both returned.
#[derive(Clone, Copy)]
struct Repetition<'a> {
    earlier: &'a Event,
    /// The event that set the position from which `later` was fetched.
    start: &'a Event,
    later: &'a Event,
    /// The event that is counted, which is `later` or the second processing.
    event: &'a Event,
}

/// Returns the records that a group received again or, with `counts_processing`, processed again.
fn repetitions<'a>(
    group: &Group<'a>,
    partition: TopicPartition,
    counts_processing: bool,
) -> Vec<Repetition<'a>> {
    let is_processing = |event: &&Event| matches!(event.fact, Fact::Client(ClientFact::RecordProcessed { partition: own, .. }) if own == partition);
    let members = group.processes.iter().filter(|_| counts_processing);
    let mut events = group.reads(partition);
    events.extend(
        members
            .flat_map(|member| group.run.index.clients.get(*member))
            .copied()
            .filter(is_processing),
    );
    events.stable_sort_by_key(|event| event.step);
    events.dedup_by_key(|event| event.step);
    let mut found = Vec::new();
    let (mut polls, mut starts) = (SortedMap::new(), SortedMap::new());
    let (mut repeated, mut processed) = (SortedMap::new(), SortedSet::new());
    for event in events {
        match &event.fact {
            Fact::Client(ClientFact::PositionSet { why, .. }) if why.is_seek() => {
                starts.remove(&event.process);
            }
            Fact::Client(ClientFact::PositionSet { .. }) => _ = starts.insert(event.process, event),
            Fact::Client(ClientFact::PollReturned { poll }) => {
                for record in poll.records.iter().map(|record| (record.offset, record.digest)) {
                    let earlier = polls.insert(record, event);
                    let Some((earlier, &start)) = earlier.zip(starts.get(&event.process)) else {
                        continue;
                    };
                    let repetition = Repetition { earlier, start, later: event, event };
                    repeated.insert(record, repetition);
                    found.extend((!counts_processing).then_some(repetition));
                }
            }
            Fact::Client(ClientFact::RecordProcessed { offset, digest, .. })
                if counts_processing =>
            {
                let record = (*offset, *digest);
                if !processed.insert(record) && starts.contains_key(&event.process) {
                    found.extend(repeated.get(&record).map(|poll| Repetition { event, ..*poll }));
                }
            }
            _ => {}
        }
    }
    found
}

/// Explains a record that a worker thread processed after its consumer had given up the partition.
pub(super) fn late_worker(run: &Run<'_>, processing: &Event) -> Option<Mechanism> {
    let Fact::Client(ClientFact::RecordProcessed { partition, .. }) = processing.fact else {
        return None;
    };
    let setup = &run.consumer(processing.process)?.setup;
    let group = Group::named(
        run,
        setup.config.group_id.as_deref().filter(|_| setup.application.hands_over)?,
    )?;
    let revocation = before(&group.reads(partition), processing.step).find(|event| {
        event.process == processing.process
            && matches!(
                event.fact,
                Fact::Client(
                    ClientFact::PartitionsRevoked { .. } | ClientFact::PartitionsLost { .. }
                )
            )
    })?;
    let text = statement!(
        "{name} hands its records to a worker thread, which kept processing them after a rebalance had revoked the partition.",
        name = run.name(processing.process)
    );
    let rule = Mechanism::new(CauseRule::WorkerThread, text, [revocation.step, processing.step])
        .with_fix(group.for_all(catalog::PROCESS_INLINE))
        .with_advice("In onPartitionsRevoked, wait for the worker and then commit.");
    Some(rule)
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
            let text = statement!(
                "{name} kept reading, because a fetch does not check the membership of the group.",
                name = run.name(poll.process)
            );
            return Some(
                cause
                    .and(Some(Mechanism::new(CauseRule::ZombieConsumer, text, [])))
                    .with_fix(transactional(group, poll.process).unwrap_or_default()),
            );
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
            CauseRule::LateCommit,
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
    if let Some(cause) = within(own, period).find_map(|event| group.bad_record(event)) {
        return Some(cause.with_steps([start.step]));
    }
    let rule = Mechanism::new(
        CauseRule::UncommittedOffset,
        statement!(
            "The records that {name} had received were not yet committed, so they were fetched a second time.",
            name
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
        return Some(
            cause.and(Some(rule)).with_fix(transactional(group, owner).unwrap_or_default()),
        );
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
                    CauseRule::RevokedBeforeCommit,
                    statement!(
                        "{name} lost the partition in a rebalance without a final commit.",
                        name
                    ),
                    [event.step],
                )
                .with_advice("Commit in onPartitionsRevoked.")
            })
    };
    let cause = within(run.index.processes.get(owner), period)
        .find(|event| is_end(event))
        .map(|stop| causes::stop(run, stop))
        .or_else(rebalance)
        .or_else(|| abort(group, owner, period))?;
    let failure = within(own, period)
        .find(|event| {
            matches!(&event.fact, Fact::Client(ClientFact::CommitAnswered { code: Some(_), .. }))
        })
        .and_then(|failure| {
            let commit = before(own, failure.step).find(|event| {
                matches!(&event.fact, Fact::Client(ClientFact::CommitInvoked { .. }))
            })?;
            let rule = Mechanism::new(
                CauseRule::FailedCommit,
                statement!("A commit of {name} had failed.", name),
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
            Some(rule.and(
                injected.or_else(|| {
                    explain(run, &Work::Commit(owner), run.period(commit, Some(failure)))
                }),
            ))
        });
    if run.consumer(owner).is_some_and(|it| it.setup.application.commit == CommitMode::Transaction)
    {
        if let Some(timeout) = transaction_timeout(group, owner, period) {
            return Some(timeout.and(Some(rule)));
        }
        let rule = rule.intended("a transaction commits the output only together with its offsets");
        return Some(rule.caused_by(Some(cause)));
    }
    // More commits would pass only if the fault happens to miss the record in progress.
    let transaction = transactional(group, owner);
    let commit_each = transaction.is_none().then(|| group.for_all(catalog::COMMIT_EACH));
    let rule = rule.with_fix(transaction.unwrap_or_default());
    let rule = match group.config(owner) {
        Some(config) if config.enable_auto_commit => {
            let text = statement!(
                "{name} commits only every auto.commit.interval.ms ({interval}).",
                name,
                interval = time_setting(
                    SettingOwner::Consumer(owner),
                    "auto.commit.interval.ms",
                    config.auto_commit_interval
                )
            );
            rule.and(Some(
                Mechanism::new(CauseRule::CommitInterval, text, []).with_fix(
                    group.for_all(
                        catalog::COMMIT_INTERVAL
                            .to(fraction(config.auto_commit_interval.min(period.length()), 10)),
                    ),
                ),
            ))
        }
        _ => rule,
    };
    let rule = rule
        .with_fix(commit_each.unwrap_or_default())
        .with_advice("Make the processing idempotent or transactional.");
    Some(rule.caused_by(Some(cause)).and(failure))
}

fn abort(group: &Group<'_>, owner: ProcessId, period: Period) -> Option<Mechanism> {
    let call = within(group.run.index.clients.get(owner), period).find(|event| {
        matches!(
            event.fact,
            Fact::Client(ClientFact::TransactionCalled { call: TransactionCall::Abort, .. })
        )
    })?;
    let text = statement!("{name} aborted its transaction.", name = group.run.name(owner));
    Some(Mechanism::new(CauseRule::AbortedTransaction, text, [call.step]))
}

/// Explains a transaction that timed out without a fault. Its batch can be repeated forever.
fn transaction_timeout(group: &Group<'_>, owner: ProcessId, period: Period) -> Option<Mechanism> {
    let failed = within(group.run.index.clients.get(owner), period).find(|it| {
        matches!(it.fact, Fact::Client(ClientFact::TransactionReturned { code: Some(_), .. }))
    })?;
    transactions::failure(group.run, failed)
        .filter(|it| it.ids().eq([CauseRule::TransactionTimeout]))
}

/// Returns the changes with which the consumers of an application's output see each record once.
fn transactional(group: &Group<'_>, member: ProcessId) -> Option<Vec<Change>> {
    let run = group.run;
    let application = &run.consumer(member)?.setup.application;
    let output = &application
        .writes
        .as_ref()
        .filter(|_| application.commit != CommitMode::Transaction)?
        .topic;
    let mut changes = group.for_all(catalog::COMMIT_TRANSACTION);
    for setup in
        run.scenario.consumers.iter().map(|spec| &spec.setup).filter(|it| it.share.is_none())
    {
        if setup.subscribe.contains(output) || setup.assign.iter().any(|(topic, _)| topic == output)
        {
            changes.extend(run.for_client(setup.process, catalog::READ_COMMITTED.into()));
        }
    }
    Some(changes)
}
