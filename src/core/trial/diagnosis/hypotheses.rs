//! Rules that the events suggest but cannot prove. A rule of this kind is reported only if
//! switching it off removes the incident.

use super::run::{Run, within};
use super::waits::Period;
use super::{Incident, Mechanism, Remedy};
use crate::check::CheckId;
use crate::check::Violation;
use crate::config::Variants;
use crate::event::{Fact, LogFact};
use crate::time::Instant;
use crate::trial::verdict::Standing;

pub(super) const UPGRADE_COST: &str = "The brokers or the clients need an upgrade.";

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
        "Before KIP-320, a fetch has no leader epoch. A follower that has missed a leader change \
         therefore keeps appending to its diverged log, and the leader counts its fetches as \
         acknowledgments.",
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
        "Before KIP-497, a leader commits records without waiting for a replica that it has \
         proposed for the ISR.",
    ),
    (
        "isr-eligibility",
        &[CheckId::StrongIsr.name(), CheckId::FencedNotInIsr.name()],
        "Before KIP-903, a delayed request can add a broker to the ISR after that broker has \
         restarted.",
    ),
    (
        "elr",
        &["no-eligible-leader"],
        "Without eligible leader replicas (KIP-966), only the last member of the ISR can be \
         elected.",
    ),
    (
        "prevote",
        &["higher-epoch"],
        "Before KIP-996, an isolated voter raises its epoch with every failed election, and \
         disrupts the leader when it returns.",
    ),
    (
        "check-quorum",
        &["deposed-controller"],
        "Before KAFKA-15489, a quorum leader does not resign when it loses contact with the other \
         voters.",
    ),
    (
        "folder-sync",
        &[CheckId::RecoveryPrefix.name()],
        "Before KAFKA-3968, a broker does not sync the directory of a new segment.",
    ),
    ("formats-disks", &["halt"], "A server does not start with an unformatted disk."),
    (
        "position-validation",
        &["log-truncated", CheckId::NoPollSkip.name()],
        "Before KIP-320, a consumer does not compare its position with the new leader's log.",
    ),
    (
        "out-of-range-asks-leader",
        &["offset-reset", CheckId::NoPollSkip.name()],
        "The consumer reset its position because a follower lacked the offset, without asking the \
         leader (KIP-392).",
    ),
    (
        "commit-fencing",
        &[CheckId::NoStaleCommit.name(), "late-commit"],
        "The coordinator accepted a commit from a member that it had already removed, because it \
         does not check the generation.",
    ),
    (
        "static-member-fencing",
        &["member-session", CheckId::Converges.name()],
        "Before KAFKA-8500, a restarted static member does not replace its previous member ID, so \
         the rebalance waits for that ID.",
    ),
    (
        "sync-timer",
        &["missing-sync", CheckId::Converges.name()],
        "Before KAFKA-12890, the coordinator does not remove a member that joins but never sends \
         SyncGroup.",
    ),
    (
        "offset-expiry",
        &["offsets-expired"],
        "Before KIP-211, an offset expires even while its group is active.",
    ),
    (
        "topic-ids",
        &["recreated-topic"],
        "Without topic IDs (KIP-516), a client discards the new topic's metadata as stale.",
    ),
    (
        "tombstone-clock",
        &[CheckId::TombstoneHorizon.name(), CheckId::ConsumerUpToDate.name()],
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
        &["cleaner-failed"],
        "Before KAFKA-3894, the cleaner fails if a segment does not fit into its offset map.",
    ),
    (
        "share-throttling",
        &["delivery-limit"],
        "Before KAFKA-17541, the leader redelivers the whole batch each time, so all of its \
         records reach the limit together.",
    ),
    (
        "batch-split",
        &["size-limit"],
        "Before KAFKA-8350, the producer resends a rejected batch unchanged if it is smaller than \
         batch.size.",
    ),
    (
        "transactions",
        &[
            "late-write",
            "late-end",
            CheckId::AtomicTransactions.name(),
            CheckId::ReadCommitted.name(),
            CheckId::StableOffsetAdvances.name(),
        ],
        "Before KIP-890, consecutive transactions share a producer epoch, so a broker cannot \
         recognize a late request.",
    ),
    (
        "txn-offset-fencing",
        &[CheckId::ExactlyOnce.name(), CheckId::NoStaleCommit.name()],
        "Before KIP-447, the coordinator accepts the offsets in a transaction even if the \
         consumer has lost its partitions, so two consumers commit the same work.",
    ),
    (
        "marker-terms",
        &[CheckId::TransactionsComplete.name(), "transaction-markers"],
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
    pub test: Remedy,
}

pub(super) fn for_incident(run: &Run<'_>, incident: &Incident) -> Vec<Hypothesis> {
    let rules = incident.mechanism.iter().flat_map(Mechanism::rules);
    let findings = incident.findings.iter().filter_map(|index| run.findings.get(*index));
    let signs: Vec<&str> = rules
        .chain(findings.flat_map(|finding| &finding.checks).copied())
        .chain(incident.mechanism.is_none().then(|| incident.kind.name()))
        .collect();
    // A single older rule can break any check. Among several, a rerun could pick one by chance.
    let is_old = |name: &str| run.scenario.variants.word(name) != Variants::default().word(name);
    let is_only_suspect = incident.standing < Standing::Expected
        && incident.mechanism.is_none()
        && OLD_BEHAVIORS.iter().filter(|(name, ..)| is_old(name)).count() == 1;
    let mut found = Vec::new();
    for &(name, known_signs, mut text) in OLD_BEHAVIORS {
        let (current, Some(latest)) =
            (run.scenario.variants.word(name), Variants::default().word(name))
        else {
            continue;
        };
        if (name, current) == ("truncation", Some("high-watermark")) {
            text = if incident.check == Some(CheckId::LogMatching.name()) {
                "Before KIP-101, a follower truncates only to its own high watermark, so it keeps \
                 a record that the new leader has replaced."
            } else {
                "Before KIP-101, a follower truncates to its own high watermark instead of to the \
                 offset at which its log diverges from the leader's."
            };
        }
        if (name, current) == ("isr-eligibility", Some("any")) {
            text = "Before KIP-841 and KIP-903, the controller accepts a broker into the ISR even \
                    if that broker is fenced or has restarted.";
        }
        if current != Some(latest)
            && !signs.contains(&name)
            && (is_only_suspect || known_signs.iter().any(|sign| signs.contains(sign)))
        {
            let mechanism =
                Mechanism::new(name, text, []).with_fix([format!("{name}={latest}")], UPGRADE_COST);
            found.extend(
                mechanism.candidates.first().cloned().map(|test| Hypothesis { mechanism, test }),
            );
        }
    }
    found
}

/// Returns the hypothesis that compaction caused a violation.
pub(super) fn for_violation(run: &Run<'_>, violation: &Violation) -> Option<Hypothesis> {
    const COST: &str =
        "The log then takes more disk space, and a longer outage still has the same effect.";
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
            let mechanism = Mechanism::new("compacted-epoch", text, [cleanings.next()?.step])
                .with_fix(
                    run.for_topic(partition, &format!("min.compaction.lag.ms={length}")),
                    COST,
                );
            (mechanism, "cleaner-keeps-epochs=on".to_owned())
        }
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
            let [setting] = run.for_topic(partition, &format!("delete.retention.ms={length}"));
            (
                Mechanism::new("tombstone-retention", text, [removal.step])
                    .with_fix([setting.clone()], COST),
                setting,
            )
        }
        _ => return None,
    };
    Some(Hypothesis {
        mechanism,
        test: Remedy { settings: vec![setting], cost: COST, seeds: 0, only_shortens: false },
    })
}
