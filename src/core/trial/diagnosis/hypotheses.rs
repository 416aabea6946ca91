//! Rules that the events suggest but cannot prove. A rule of this kind is reported only if
//! switching it off removes the incident.

use super::period::Period;
use super::rules::CauseRule;
use super::run::{Run, within};
use super::{Incident, Mechanism};
use crate::check::{CheckId, Violation};
use crate::event::{Fact, LogFact};
use crate::time::Instant;
use crate::trial::remedies::{Change, catalog};

/// Each row has a variant, the rules, checks or kinds of incident that its older behavior can lead
/// to, and that behavior.
const OLD_BEHAVIORS: &[(&str, &[&str], &str)] = &[
    (
        "truncation",
        &[CheckId::LogMatching.name(), CheckId::CommittedKept.name()],
        "With KIP-101 alone, a follower truncates too little if the leader never saw the \
         follower's last epoch, so their logs stay different.",
    ),
    (
        "epoch-fencing",
        &[
            CheckId::StrongIsr.name(),
            CheckId::CommittedKept.name(),
            CheckId::LogMatching.name(),
            "lost",
        ],
        "Before KIP-320, a fetch has no leader epoch. A leader and a follower keep replicating \
         even if one of them has missed a leader change and their logs have diverged.",
    ),
    (
        "isr-join-rule",
        &[CheckId::StrongIsr.name()],
        "Before KAFKA-7128, a follower joins the ISR at the new leader's outdated high watermark, \
         even if it lacks a committed record.",
    ),
    (
        "hw-isr",
        &[CheckId::StrongIsr.name(), CheckId::ReplicationQuorumSuperset.name()],
        "With the variant hw-isr=committed, which no Kafka release has, a leader commits records \
         without waiting for a replica that it has proposed for the ISR.",
    ),
    (
        "isr-eligibility",
        &[CheckId::StrongIsr.name(), CheckId::FencedNotInIsr.name()],
        "Before KIP-903, the controller does not check the broker epochs of a proposed ISR, so it \
         can accept a broker that has restarted since it caught up.",
    ),
    (
        "elr",
        &[CauseRule::NoEligibleLeader.name()],
        "Without eligible leader replicas (KIP-966), only the last member of the ISR can be \
         elected.",
    ),
    (
        "prevote",
        &[CauseRule::HigherEpoch.name()],
        "Before KIP-996, an isolated voter raises its epoch with every failed election, and \
         disrupts the leader when it returns.",
    ),
    (
        "check-quorum",
        &[CauseRule::DeposedController.name()],
        "Before KAFKA-15489, a quorum leader does not resign when it loses contact with the other \
         voters.",
    ),
    (
        "folder-sync",
        &[CheckId::RecoveryPrefix.name()],
        "Before KAFKA-3968, a broker does not sync the directory of a new segment.",
    ),
    (
        "formats-disks",
        &[CauseRule::Halt.name()],
        "A server does not start with an unformatted disk.",
    ),
    (
        "position-validation",
        &[CauseRule::LogTruncated.name(), CheckId::NoPollSkip.name()],
        "Before KIP-320, a consumer does not compare its position with the new leader's log.",
    ),
    (
        "out-of-range-asks-leader",
        &[CauseRule::OffsetReset.name(), CheckId::NoPollSkip.name()],
        "The consumer reset its position because a follower lacked the offset, without asking the \
         leader (KIP-392).",
    ),
    (
        "commit-fencing",
        &[CheckId::NoStaleCommit.name(), CauseRule::LateCommit.name()],
        "The coordinator accepted a commit from a member that it had already removed, because it \
         does not check the generation.",
    ),
    (
        "static-member-fencing",
        &[CauseRule::MemberSession.name(), CheckId::Converges.name()],
        "With the variant static-member-fencing=off, which no Kafka release has, a restarted \
         static member never replaces its previous member ID, so the rebalance waits for that ID.",
    ),
    (
        "sync-timer",
        &[CauseRule::MissingSync.name(), CheckId::Converges.name()],
        "Before KAFKA-12890, the coordinator does not remove a member that joins but never sends \
         SyncGroup.",
    ),
    (
        "offset-expiry",
        &[CauseRule::OffsetsExpired.name()],
        "Before KIP-211, an offset expires even while its group is active.",
    ),
    (
        "topic-ids",
        &[CauseRule::RecreatedTopic.name()],
        "Without topic IDs (KIP-516), a client discards the new topic's metadata as stale.",
    ),
    (
        "tombstone-clock",
        &[
            CheckId::TombstoneHorizon.name(),
            CheckId::CompactionContract.name(),
            CheckId::ConsumerUpToDate.name(),
        ],
        "Before KIP-534, the age of a tombstone depends on the modification time of its segment.",
    ),
    (
        "retention-by-record-time",
        &[CheckId::RetentionContract.name()],
        "Before KIP-33, retention uses the modification time of a segment's file instead of the \
         timestamps of its records.",
    ),
    (
        "cleaner-partial-map",
        &[CauseRule::CleanerFailed.name()],
        "Before KAFKA-3894, the cleaner fails if a segment does not fit into its offset map.",
    ),
    (
        "share-throttling",
        &[CauseRule::DeliveryLimit.name()],
        "Before KAFKA-17541, the leader redelivers the whole batch each time, so all of its \
         records reach the limit together.",
    ),
    (
        "batch-split",
        &[CauseRule::SizeLimit.name()],
        "Before KAFKA-8350, the producer resends a rejected batch unchanged if it is smaller than \
         batch.size.",
    ),
    (
        "transactions",
        &[
            CauseRule::LateWrite.name(),
            CauseRule::LateEnd.name(),
            CheckId::AtomicTransactions.name(),
            CheckId::ReadCommitted.name(),
            CheckId::StableOffsetAdvances.name(),
        ],
        "Before version 2 of transactions (KIP-890), consecutive transactions share a producer \
         epoch, so a broker cannot recognize a late request.",
    ),
    (
        "txn-offset-fencing",
        &[CheckId::ExactlyOnce.name(), CheckId::NoStaleCommit.name()],
        "Before KIP-447, the coordinator accepts the offsets in a transaction even if the \
         consumer has lost its partitions, so two consumers commit the same work.",
    ),
    (
        "marker-terms",
        &[CheckId::TransactionsComplete.name(), CauseRule::TransactionMarkers.name()],
        "Before KAFKA-16352, a late response to a marker from the coordinator's previous epoch \
         cancels the wait for the new marker, so the transaction never completes.",
    ),
    (
        "sticky-partitioner",
        &["skew"],
        "Before KIP-794, records without a key stay with a partition until a new batch starts, \
         and the batches for a slow broker stay open the longest.",
    ),
];

/// A rule, and the change that must remove the incident if the rule applies.
#[derive(Clone, Debug)]
pub(super) struct Hypothesis {
    pub mechanism: Mechanism,
    pub test: Vec<Change>,
}

pub(super) fn for_incident(run: &Run<'_>, incident: &Incident) -> Vec<Hypothesis> {
    let rules = incident.mechanism.iter().flat_map(Mechanism::rules);
    let findings = incident.findings.iter().filter_map(|index| run.findings.get(*index));
    let signs: Vec<&str> = rules
        .chain(findings.flat_map(|finding| &finding.checks).copied())
        .chain(incident.mechanism.is_none().then(|| incident.kind.incident_name()))
        .collect();
    let mut found = Vec::new();
    for &(name, known_signs, text) in OLD_BEHAVIORS {
        let is_suspect = known_signs.iter().any(|sign| signs.contains(sign));
        if !is_suspect || signs.contains(&name) {
            continue;
        }
        for upgrade in Change::upgrades(run.scenario, name) {
            let text = earlier_behavior(&upgrade, incident).unwrap_or(text);
            let mechanism =
                Mechanism::new(CauseRule::Other(name), text, []).with_fix([upgrade.clone()]);
            found.push(Hypothesis { mechanism, test: vec![upgrade] });
        }
    }
    found
}

/// Describes the behavior that an upgrade replaces, if a later release changed it again.
fn earlier_behavior(upgrade: &Change, incident: &Incident) -> Option<&'static str> {
    Some(match upgrade.value.as_str() {
        "kip-101" if incident.check == Some(CheckId::LogMatching.name()) => {
            "Before KIP-101, a follower truncates only to its own high watermark, so it keeps a \
             record that the new leader has replaced."
        }
        "kip-101" => {
            "Before KIP-101, a follower truncates to its own high watermark instead of to the \
             offset at which its log diverges from the leader's."
        }
        "not-fenced" => {
            "Before KIP-841, the controller accepts a broker into the ISR even if that broker is \
             fenced or shutting down."
        }
        "verification" => {
            "Before KIP-890, a leader appends a transactional batch without asking the coordinator \
             whether its transaction is ongoing."
        }
        _ => return None,
    })
}

/// Returns the hypothesis that compaction caused a violation.
pub(super) fn for_violation(run: &Run<'_>, violation: &Violation) -> Option<Hypothesis> {
    let (partition, length) = (violation.subject.partition?, run.scenario.duration.as_millis());
    let mut cleanings =
        within(run.index.logs.get(partition), Period::new(Instant::ZERO, violation.at))
            .filter(|event| matches!(&event.fact, Fact::Log(LogFact::SegmentCleaned { .. })));
    let (mechanism, setting) = match CheckId::from_name(violation.check)? {
        CheckId::LogMatching => {
            let text = "Compaction removed the first records of a leader epoch. A later leader \
                        therefore reported the wrong end of the previous epoch, and the old \
                        leader did not truncate its uncommitted record. Its log therefore lacks \
                        the records that were committed at those offsets.";
            let mechanism =
                Mechanism::new(CauseRule::CompactedEpoch, text, [cleanings.next()?.step])
                    .with_fix(run.for_topic(partition, catalog::LONGER_COMPACTION_LAG.to(length)));
            (mechanism, Change::upgrade("cleaner-keeps-epochs", "on"))
        }
        _ if violation.kind.0 == "removed-before-horizon" => return None,
        CheckId::CompactionContract | CheckId::ConsumerUpToDate => {
            let removal = cleanings.find(|event| {
                matches!(
                    &event.fact,
                    Fact::Log(LogFact::SegmentCleaned { cleaned, .. })
                        if cleaned.dropped.iter()
                            .any(|(_, reason)| *reason == crate::event::CleaningReason::Tombstone)
                )
            })?;

            let text = "The cleaner removed a tombstone after delete.retention.ms. A replica or a \
                        consumer that had not received it by then kept the deleted value.";
            let [setting] = run.for_topic(partition, catalog::TOMBSTONE_RETENTION.to(length));
            (
                Mechanism::new(CauseRule::TombstoneRetention, text, [removal.step])
                    .with_fix([setting.clone()]),
                setting,
            )
        }
        _ => return None,
    };
    Some(Hypothesis { mechanism, test: vec![setting] })
}
