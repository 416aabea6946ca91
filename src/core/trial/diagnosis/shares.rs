//! Explains why a share group archived records, delivered them again, or waited for them.

use super::statement::{Name, count_among, gap};
use crate::trial::claims::{Counted, Filter, Occurrence};
use std::collections::{BTreeMap, BTreeSet};

use super::cases::Cases;
use super::period::{MIN_WAIT, Period};
use super::rules::CauseRule;
use super::run::{Run, after, before};
use super::waits::{Work, explain};
use super::{Incident, Mechanism, retention, symptoms};
use crate::check::Harm;
use crate::check::{CheckId, Violation};
use crate::error::ErrorCode;
use crate::event::{Event, Fact, FailureAction, ReplicaFact, SettleReason, ShareFact};
use crate::ids::TopicPartition;
use crate::trial::remedies::{Entry, Target, catalog};

const IDEMPOTENT: &str =
    "Make the processing idempotent, because a share group delivers at least once.";

pub(super) fn incidents(run: &Run<'_>) -> Vec<Incident> {
    let mut found = Vec::new();
    for (name, events) in run
        .index
        .groups
        .iter()
        .filter(|(_, events)| events.iter().any(|event| matches!(&event.fact, Fact::Share(_))))
    {
        let (mut archived, mut repeated, mut processed) =
            (Cases::default(), Cases::default(), BTreeSet::new());
        // The first event since each partition's latest delivery that can make the leader deliver
        // records again.
        let (mut interruptions, mut pending, mut exhausted) =
            (BTreeMap::new(), BTreeMap::new(), BTreeSet::new());
        let mut counted_once = BTreeSet::new();
        for &event in events {
            match &event.fact {
                Fact::Share(ShareFact::SharePartitionLoaded { partition, .. })
                | Fact::Share(ShareFact::SettlingFailed { partition, .. })
                | Fact::Share(ShareFact::ShareRecordFailed {
                    partition,
                    action: FailureAction::Restart,
                    ..
                }) => {
                    pending.entry(*partition).or_insert(event);
                }
                Fact::Share(ShareFact::RecordsAcquired { partition, .. }) => {
                    interruptions.extend(pending.remove_entry(partition));
                }
                Fact::Share(ShareFact::SettlingStarted { partition, why, batches, .. })
                | Fact::Share(ShareFact::RecordsSettled { partition, why, batches, .. })
                    if why.is_release() =>
                {
                    let cause = *pending.entry(*partition).or_insert(event);
                    for batch in batches.iter().filter(|batch| {
                        batch.state.is_terminal() && exhausted.insert((*partition, batch.first))
                    }) {
                        archived.add(
                            run,
                            (event.step, event),
                            batch.last.next().since(batch.first),
                            || {
                                let rule = Mechanism::new(
                                    CauseRule::DeliveryLimit,
                                    "A record is archived when it reaches the delivery count \
                                     limit.",
                                    [],
                                );
                                Some(rule.caused_by(redelivery(run, cause)))
                            },
                        );
                    }
                }
                Fact::Share(ShareFact::ShareRecordProcessed { partition, offset, .. })
                    if !processed.insert((*partition, *offset))
                        && counted_once.insert((*partition, *offset)) =>
                {
                    let cause = interruptions.get(partition).unwrap_or(&event);
                    repeated.add(run, (cause.step, event), 1, || {
                        let is_about_record = |violation: &&Violation| {
                            violation.check == CheckId::ShareNoRedelivery.name()
                                && violation.subject.partition == Some(*partition)
                                && violation
                                    .subject
                                    .offsets
                                    .as_ref()
                                    .is_some_and(|offsets| offsets.contains(offset))
                        };
                        run.verdict
                            .violations
                            .iter()
                            .find(is_about_record)
                            .map_or_else(|| redelivery(run, cause), symptoms::excuse)
                    });
                }
                _ => {}
            }
        }
        let own = |kind: Occurrence| Counted::from(kind).with(Filter::Group(name.to_owned()));
        let group = Name::from(name);
        found.extend(archived.incidents(
            Harm::Skipped,
            name,
            own(Occurrence::Settlements),
            |count| {
                statement!(
                    "Share group {group} archived {records} without an acknowledgment",
                    group,
                    records = count.of("record")
                )
            },
        ));
        found.extend(repeated.incidents(
            Harm::Reprocessed,
            name,
            own(Occurrence::RepeatedProcessing),
            |count| {
                statement!(
                    "Share group {group} processed {records} again",
                    group,
                    records = count.of("record")
                )
            },
        ));
        found.extend(deletion(run, name, events));
        found.extend(stall(run, name, events));
    }
    found
}

fn redelivery(run: &Run<'_>, event: &Event) -> Option<Mechanism> {
    let rule =
        |rule, text: &'static str| Mechanism::new(rule, text, [event.step]).with_advice(IDEMPOTENT);
    let members = |entries: &[Entry]| {
        let Fact::Share(fact) = &event.fact else { return Vec::new() };
        let specs = run
            .scenario
            .consumers
            .iter()
            .filter(|spec| spec.setup.share.as_ref().map(|share| &share.group) == fact.group());
        let names =
            BTreeSet::from_iter(specs.map(|spec| spec.crew.as_ref().unwrap_or(&spec.setup.name)));
        let targets = names.into_iter().map(|name| Target::Consumer(name.clone()));
        targets.flat_map(|target| entries.iter().map(move |entry| entry.on(&target))).collect()
    };
    // A leader also reloads a share partition after its last member has left.
    let is_new_leader = |partition| {
        before(run.index.replicas.get(partition), event.step)
            .filter(|event| matches!(&event.fact, Fact::Replica(ReplicaFact::BecameLeader { .. })))
            .count()
            > 1
    };
    let cause = match event.fact {
        Fact::Share(ShareFact::SettlingFailed { ref group, partition, code, .. }) => {
            return Some(failed_write(run, event, (group, partition), code));
        }
        Fact::Share(ShareFact::ShareRecordFailed { .. }) => {
            return Some(
                rule(
                    CauseRule::BadRecord,
                    "One record made the application restart, so it acknowledged no record of its \
                     poll.",
                )
                .with_fix(members(&[catalog::REJECT_RECORD])),
            );
        }
        Fact::Share(
            ShareFact::SettlingStarted { why: SettleReason::Released, .. }
            | ShareFact::RecordsSettled { why: SettleReason::Released, .. },
        ) => {
            return Some(
                rule(
                    CauseRule::BadRecord,
                    "The application released a record that it could not process.",
                )
                .with_advice("Reject such a record, and write it to a dead letter topic."),
            );
        }
        Fact::Share(
            ShareFact::SettlingStarted { why: SettleReason::LockExpired, .. }
            | ShareFact::RecordsSettled { why: SettleReason::LockExpired, .. },
        ) => rule(
            CauseRule::RecordLock,
            "The member did not acknowledge the records within share.record.lock.duration.ms, so \
             the leader released them.",
        ),
        Fact::Share(ShareFact::SettlingStarted { .. } | ShareFact::RecordsSettled { .. }) => rule(
            CauseRule::ShareSession,
            "The member's share session ended before it had acknowledged the records, so the \
             leader released them.",
        ),
        Fact::Share(ShareFact::SharePartitionLoaded { partition, .. })
            if is_new_leader(partition) =>
        {
            rule(
                CauseRule::ShareLeaderChange,
                "The partition's leader restarted or changed. Locks and share sessions exist only \
                 in the leader's memory, so the pending acknowledgments failed.",
            )
        }
        _ => return None,
    };
    let longer_lock = (cause.id == CauseRule::RecordLock).then(|| catalog::RECORD_LOCK.into());
    Some(
        cause
            .with_fix(members(&[catalog::RECORD_LIMIT, catalog::POLL_RECORDS]))
            .with_fix(longer_lock),
    )
}

fn failed_write(
    run: &Run<'_>,
    failure: &Event,
    (group, partition): (&str, TopicPartition),
    code: ErrorCode,
) -> Mechanism {
    let text = statement!(
        "The leader could not store the records' state in the share coordinator ({code}), so \
         they stayed unacknowledged.",
        code
    );
    let cause = explain(
        run,
        &Work::Read(group.to_owned().into(), partition),
        Period::ending(failure.at, MIN_WAIT),
    );
    let mut rule =
        Mechanism::new(CauseRule::ShareStateWrite, text, [failure.step]).caused_by(cause);
    rule.advice.get_or_insert(IDEMPOTENT.to_owned());
    rule
}

fn deletion(run: &Run<'_>, name: &str, events: &[&Event]) -> Option<Incident> {
    let count = run
        .summary
        .share_groups
        .iter()
        .find(|group| group.name == name && group.deleted > 0)?
        .deleted;
    let event = events.iter().find(|event| {
        matches!(
            &event.fact,
            Fact::Share(ShareFact::ShareStartOffsetAdvanced { is_log_start: true, .. })
        )
    })?;
    let Fact::Share(ShareFact::ShareStartOffsetAdvanced { partition, offset, .. }) = event.fact
    else {
        return None;
    };
    let symptom = statement!(
        "Share group {name} missed {records}.",
        name = Name::from(name),
        records = count_among(Occurrence::Deletions, count).of("deleted record")
    );
    Some(
        Incident::new(
            Harm::Skipped,
            name,
            (event.at, count),
            symptom,
            retention::deletion(run, partition, offset.previous()?),
        )
        .with_evidence([event.step]),
    )
}

/// Returns the longest period in which an acknowledged record was not delivered because a leader or
/// a coordinator was unavailable.
fn stall(run: &Run<'_>, name: &str, events: &[&Event]) -> Option<Incident> {
    let (start, topics) = events.iter().find_map(|event| {
        if let Fact::Share(ShareFact::ShareSubscribed { topics, .. }) = &event.fact {
            Some((event, topics))
        } else {
            None
        }
    })?;
    let longest = |partition: TopicPartition| {
        let deliveries: Vec<&Event> = events
            .iter()
            .copied()
            .filter(|event| {
                matches!(
                    &event.fact,
                    Fact::Share(ShareFact::RecordsAcquired { partition: other, .. })
                        if *other == partition
                )
            })
            .collect();
        let commits = after(run.index.logs.get(partition), start.step).filter(|event| {
            matches!(&event.fact, Fact::Replica(ReplicaFact::HighWatermarkAdvanced { .. }))
        });
        let period = commits
            .map(|commit| run.period(commit, after(&deliveries, commit.step).next()))
            .max_by_key(|period| period.length())
            .filter(|period| period.length() >= MIN_WAIT)?;

        let acquisitions = Counted::events(&["RecordsAcquired"])
            .with(Filter::Group(name.to_owned()))
            .in_partition(partition);
        let symptom = statement!(
            "Share group {name} received nothing from {log} {period}.",
            name = Name::from(name),
            log = run.partition_name(partition),
            period = gap(acquisitions, period)
        );
        let incident = Incident::lasting(Harm::StalledReads, name, period, symptom, None)
            .waiting_for(run, &Work::Read(name.to_owned().into(), partition));
        let explained = incident.waited.first().is_some_and(|longest| longest.reason.is_some());
        (run.is_measured || explained).then_some(incident)
    };
    topics
        .iter()
        .flat_map(|topic| run.partitions(topic))
        .filter_map(longest)
        .max_by_key(|incident| incident.size)
}
