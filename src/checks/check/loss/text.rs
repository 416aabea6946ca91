//! Names and describes the causes of a loss.

use super::{Loss, LossCause};
use tribunal_model::ids::{BrokerSet, ProcessId};
use tribunal_trace::Names;
use tribunal_trace::history::{DiskFailure, RemovalKind};
use tribunal_trace::narration::join_names;

impl LossCause {
    /// Returns the name of the rule. The name of an old Kafka behavior is the name of its variant.
    #[must_use]
    pub fn rule(self) -> &'static str {
        match self {
            Self::NeverStored | Self::AcksNone => "acks-0",
            Self::AcksLeader => "acks-1",
            Self::DeposedLeader => "deposed-leader",
            Self::UncleanElection => "unclean-election",
            Self::IsrOfOne => "isr-of-one",
            Self::SingleReplica => "single-replica",
            Self::PowerFailure => "power-failure",
            Self::DiskLoss => "disk-loss",
            Self::LastReplicaStanding => "last-replica-standing",
            Self::HighWatermarkTruncation => "truncation",
            Self::EarlyIsrJoin => "isr-join-rule",
            Self::StaleBrokerEpoch => "isr-eligibility",
            Self::IgnoredProposedReplica => "hw-isr",
            Self::LateIsrChange => "late-isr-change",
            Self::UnsyncedDirectory => "folder-sync",
            Self::ReusedSequence => "reused-sequence",
        }
    }
}

impl Loss {
    /// Explains the cause in complete sentences, or returns `None` if the cause is unknown.
    #[must_use]
    pub fn explanation(&self, names: &Names) -> Option<String> {
        const ALONE: &str = "The ISR had shrunk to just the leader, which min.insync.replicas \
                             allowed, so only one replica had the record.";
        const UNCLEAN: &str =
            "In an unclean election, a replica that did not have the record became the leader.";
        let (leader, failure) = (self.new_leader(names), self.failure());
        Some(match self.cause? {
            LossCause::NeverStored => "With acks=0, the producer expects no response, so it does \
                                       not retry a record that no leader has stored."
                .to_owned(),
            LossCause::AcksNone => {
                "With acks=0, a send succeeds before the record is replicated.".to_owned()
            }
            LossCause::AcksLeader => {
                let late =
                    self.successor.filter(|_| self.deposed_records > 0).map(|(successor, time)| {
                        let (count, successor) =
                            (self.deposed_records, names.process(ProcessId::Broker(successor)));
                        let partition = names.partition(self.partition);
                        format!(
                            " The leader of {partition} accepted {count} of the records after \
                             {successor} had replaced it at {}.",
                            time.at
                        )
                    });
                format!(
                    "With acks=1, the leader responds without waiting for its followers.{}",
                    late.unwrap_or_default()
                )
            }
            LossCause::DeposedLeader => {
                format!(
                    "{}. With acks=1, a deposed leader acknowledges writes until it receives the \
                     new metadata.",
                    self.summary(names)
                )
            }
            LossCause::UncleanElection => UNCLEAN.to_owned(),
            LossCause::IsrOfOne if self.is_unclean => format!("{ALONE} {UNCLEAN}"),
            LossCause::IsrOfOne => format!("{ALONE} That replica {failure}."),
            LossCause::SingleReplica => {
                format!("The replication factor is 1, and the only replica {failure}.")
            }
            LossCause::PowerFailure => {
                format!(
                    "Kafka acknowledges a record before it is flushed to disk. {}",
                    self.joint_failure(names)
                )
            }
            LossCause::DiskLoss => self.joint_failure(names),
            LossCause::LastReplicaStanding => format!(
                "The last in-sync replica {failure}, and was then elected. {}",
                match self.is_fallback {
                    true =>
                        "No other replica was eligible, so the controller elected the last known \
                         leader.",
                    false =>
                        "The controller elects the last member of the ISR even if another replica \
                         has more records.",
                }
            ),
            LossCause::HighWatermarkTruncation => format!(
                "{leader} truncated its log to its own high watermark, as followers did before \
                 KIP-101, and became the leader before it had fetched the record again."
            ),
            LossCause::EarlyIsrJoin => format!(
                "{leader} joined the ISR without the record and then became the leader. Before \
                 KAFKA-7128, a follower only had to reach the leader's high watermark, which is \
                 outdated after a failover."
            ),
            LossCause::StaleBrokerEpoch => format!(
                "{leader} {failure}, but a delayed AlterPartition request for its previous \
                 incarnation added it to the ISR, and it became the leader. Before KIP-903, the \
                 controller did not check the broker epochs of a proposed ISR."
            ),
            LossCause::IgnoredProposedReplica => format!(
                "The leader committed the record without {leader}, which it had already proposed \
                 for the ISR. {leader} then became the leader."
            ),
            LossCause::LateIsrChange => "A late AlterPartition request added a replica without \
                                         the record to the ISR, and that replica became the \
                                         leader."
                .to_owned(),
            LossCause::UnsyncedDirectory => "A power failure removed a flushed segment file, \
                                             because its directory had not been synced \
                                             (KAFKA-3968)."
                .to_owned(),
            LossCause::ReusedSequence => "The record had the sequence number of an earlier \
                                          record, so the leader took it for a retry and did not \
                                          store it."
                .to_owned(),
        })
    }

    /// Describes the cause and its time in one clause, for the client summary.
    pub fn summary(&self, names: &Names) -> String {
        let (leader, at, acks) = (self.new_leader(names), self.time.at, self.first.acks.text());
        let old_leader = self
            .first
            .by
            .map_or_else(|| "the leader".into(), |broker| names.process(ProcessId::Broker(broker)));
        let event = match (self.removal, self.takeover) {
            (Some(removal), _) => format!(
                "{} {} at {}",
                names.process(removal.process),
                self.failure(),
                removal.origin.at
            ),
            (None, Some(_)) => format!("{leader} became leader at {at} without the data"),
            (None, None) => format!("no replica has had the data since {at}"),
        };
        let Some(cause) = self.cause else { return format!("{event}, for an unknown reason") };
        match (cause, self.successor) {
            (LossCause::DeposedLeader, Some((successor, time))) => {
                let successor = names.process(ProcessId::Broker(successor));
                format!(
                    "{old_leader} was no longer the leader, because {successor} had been elected \
                     at {}",
                    time.at
                )
            }
            (
                LossCause::NeverStored
                | LossCause::AcksNone
                | LossCause::AcksLeader
                | LossCause::DeposedLeader,
                _,
            ) => {
                format!("{acks} does not wait for followers, and {event}")
            }
            (LossCause::UncleanElection, _) => {
                format!("{leader} was elected at {at} although it was not in the ISR")
            }
            (LossCause::IsrOfOne, _) => {
                format!("the ISR had shrunk to just the leader, and {event}")
            }
            (LossCause::SingleReplica, _) => format!("{event}, and the replication factor is 1"),
            (LossCause::PowerFailure | LossCause::DiskLoss, _) => {
                format!("{event}, and {} failed too", self.other_failed(names))
            }
            (LossCause::LastReplicaStanding, _) => {
                format!("{event} and was elected as the last in-sync replica")
            }
            (LossCause::HighWatermarkTruncation | LossCause::UnsyncedDirectory, _) => event,
            (LossCause::EarlyIsrJoin, _) => {
                format!("{event}, after joining the ISR at an outdated high watermark")
            }
            (LossCause::IgnoredProposedReplica, _) => {
                format!("{event}, which was committed while it was joining the ISR")
            }
            (LossCause::StaleBrokerEpoch | LossCause::LateIsrChange, _) => {
                format!(
                    "a late AlterPartition request added {leader} to the ISR, and it became \
                     leader at {at} without the data"
                )
            }
            (LossCause::ReusedSequence, _) => format!(
                "{old_leader} discarded the data as a duplicate at {at}, because the producer had \
                 already used those sequence numbers"
            ),
        }
    }

    fn new_leader(&self, names: &Names) -> String {
        self.takeover.map(|(leader, _)| names.process(leader).into_owned()).unwrap_or_default()
    }

    fn other_failed(&self, names: &Names) -> String {
        let is_other = |broker: &_| {
            self.removal.is_none_or(|removal| removal.process != ProcessId::Broker(*broker))
        };
        list(names, self.failed.iter().filter(is_other).collect())
    }

    fn joint_failure(&self, names: &Names) -> String {
        let server = self.removal.map(|removal| names.process(removal.process)).unwrap_or_default();
        let rack = self
            .rack
            .as_ref()
            .map(|rack| format!(" These replicas shared rack {rack}."))
            .unwrap_or_default();
        let (failure, others) = (self.failure(), self.other_failed(names));
        format!(
            "{server} {failure}, and {others} failed too, so no intact in-sync replica was \
             left.{rack}"
        )
    }

    /// Describes the removal that made the loss final, as a verb phrase.
    fn failure(&self) -> &'static str {
        match self.removal.map(|removal| removal.kind) {
            Some(RemovalKind::DiskLost) => "lost its disk",
            Some(RemovalKind::DiskReplaced) => "restarted with an empty disk",
            Some(RemovalKind::Truncated { .. }) => "truncated its log to its high watermark",
            Some(RemovalKind::Recovered { disk, .. }) => match disk {
                DiskFailure::LostUnsynced => "lost power and its unflushed data",
                DiskFailure::UnsyncedDirectory => {
                    "lost power before it had synced the log's directory"
                }
                DiskFailure::FalseSync => "lost data that its disk had falsely reported as synced",
                DiskFailure::FailedSync => "lost data in a failed sync",
                DiskFailure::Corrupted => "suffered disk corruption",
                DiskFailure::DeletedFile => "lost a segment file",
                DiskFailure::Unknown => "recovered less data than it had written",
            },
            Some(RemovalKind::Deleted | RemovalKind::Overwritten) | None => "lost the data",
        }
    }
}

fn list(names: &Names, brokers: BrokerSet) -> String {
    join_names(
        &brokers.iter().map(|broker| names.process(ProcessId::Broker(broker))).collect::<Vec<_>>(),
    )
}
