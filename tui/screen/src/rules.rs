//! The general rules of Kafka with which every explanation begins. A rule makes no statement about
//! a particular run.

use tribunal_core::event::{
    ApiKey, ClientFact, ControllerFact, CrashKind, Event, Fact, GroupFact, LeaveReason, LogFact,
    NetworkFact, PositionReason, ReplicaFact, TruncationReason, WorldFact, event_at,
};
use tribunal_core::ids::{ProcessId, TopicPartition};

use crate::flow::{FlowStep, StepKind};

const APPEND: &str = "A producer sends each record to the leader of one partition, which it \
                      usually chooses by hashing the key. The leader appends the record at the \
                      next offset.";
const REPLICATION: &str = "Each follower keeps a fetch request open at the leader. The offset in \
                           its next request shows the leader how much the follower has replicated.";
const HIGH_WATERMARK: &str = "A record is committed when every in-sync replica has it. Consumers \
                              read only below the high watermark, and with read_committed they \
                              also stop at the first open transaction.";
const ACKS: &str = "With acks=1, the leader responds as soon as it has the record. With acks=all, \
                    it waits for every in-sync replica and requires min.insync.replicas of them.";
const RETRY: &str = "A producer retries after a timeout or a retriable error, until it runs out \
                     of retries or delivery.timeout.ms expires. A request that timed out may \
                     still have been stored.";
const IDEMPOTENCE: &str = "With enable.idempotence, a producer numbers its batches, so the leader \
                           can recognize a retry. Otherwise, a retry can duplicate or reorder \
                           records.";
const READ: &str = "A consumer fetches the committed records of each partition in offset order, \
                    starting at its position. Reading does not remove a record.";
const LAG: &str = "Lag is the distance between a group's offset and the end of the log. It grows \
                   while records arrive faster than the partition's only consumer in the group \
                   processes them.";
const OFFSETS: &str = "A group stores its progress as committed offsets. The next owner of a \
                       partition resumes at the committed offset, regardless of what was \
                       processed.";
const OFFSET_RESET: &str = "If a consumer has no committed offset, or its position is outside the \
                            log, auto.offset.reset decides where it continues.";
const OFFSET_EXPIRY: &str =
    "Committed offsets that no group member uses expire after offsets.retention.minutes.";
const FAILED_RECORD: &str = "A consumer group stores one offset for each partition. A record that \
                             fails therefore blocks its partition until the application processes \
                             or skips it.";
const REBALANCE: &str = "A group rebalances when its members or partitions change, so that each \
                         partition has one owner. An eager rebalance revokes all partitions, and \
                         the newer protocols revoke only those that move.";
const MEMBER_SESSION: &str = "Brokers detect a failed client only through timeouts. A group \
                              member that sends no heartbeats keeps its partitions until its \
                              session timeout expires.";
const POLL_INTERVAL: &str = "A consumer must poll within max.poll.interval.ms. Otherwise, it \
                             loses its partitions, even if it is still running.";
const COORDINATOR: &str = "A group's coordinator is the broker that leads its partition of \
                           __consumer_offsets. A new coordinator must load that partition before \
                           it serves the group.";
const SHARE: &str = "A member of a share group holds a lock on each record until it acknowledges \
                     the record or the lock expires. A record that reaches the delivery count \
                     limit is archived.";
const BROKER_SESSION: &str = "The controller fences a broker that sends no heartbeat for \
                              broker.session.timeout.ms, and then elects new leaders for the \
                              broker's partitions.";
const SHUTDOWN: &str = "In a controlled shutdown, the controller moves a broker's leaderships to \
                        other in-sync replicas before the broker exits.";
const ELECTION: &str = "The controller elects a leader when the old one is fenced or the \
                        preferred replica is back. It chooses an in-sync replica if it can, \
                        because another replica may lack committed records.";
const ISR: &str = "A replica leaves the in-sync replicas (ISR) if its broker is fenced or it lags \
                   for replica.lag.time.max.ms. It rejoins when it has caught up.";
const LOSS: &str = "The leader's log is authoritative. A record that is missing from that log is \
                    lost, even if it was acknowledged.";
const TRUNCATION: &str = "A follower uses leader epochs to find where its log diverges from the \
                          leader's log, and removes its records after that point (KIP-101).";
const OLD_TRUNCATION: &str = "Before KIP-101, a follower truncated its log to its own high \
                              watermark, which can be behind the leader's high watermark.";
const DISK: &str = "By default, a broker does not wait for the disk before it acknowledges a \
                    write. Kafka relies on the other replicas if a disk fails or loses data.";
const QUORUM: &str = "The controllers replicate the cluster's metadata with Raft. Electing the \
                      active controller and changing the metadata both require a majority of them.";
const METADATA: &str = "The active controller writes every change to the metadata log. Brokers \
                        fetch that log, and clients request the metadata from a broker, so both \
                        can be out of date.";
const RETENTION: &str = "A broker deletes whole segments when they exceed retention.ms by its own \
                         clock, exceed retention.bytes or are below the log start offset. It does \
                         not wait for consumers.";
const COMPACTION: &str = "Compaction keeps the latest record for each key, and keeps a tombstone \
                          for delete.retention.ms. It never examines the active segment, and it \
                          never changes an offset.";
const SEGMENTS: &str = "A replica stores its log in segment files and appends only to the last \
                        one. Indexes and checkpoints speed up reads and recovery.";
const TRANSACTION: &str = "A transaction ends with a commit or abort marker in each of its \
                           partitions. Consumers with read_committed stop at the first open \
                           transaction and skip aborted records.";
const CLOCK: &str = "Each process uses its own clock for timestamps, retention and timeouts. \
                     Kafka does not synchronize these clocks.";
const NETWORK: &str = "Kafka uses TCP, which retransmits a lost message after a growing delay. A \
                       process cannot distinguish a failed link from a slow or crashed peer, so \
                       it relies on timeouts.";
const FAULT: &str = "The simulator injects faults without notifying any process. Kafka detects a \
                     fault only through errors and timeouts.";
const SECURITY: &str = "A broker checks ACLs on every request, but checks a password, token or \
                        certificate only when a client authenticates.";
const QUOTA: &str = "If a client exceeds its quota, the broker pauses the client's connection \
                     until the average rate is within the quota.";

/// Kafka's terms and their rules, from the most specific to the most general.
const TERMS: &[(&[&str], &str)] = &[
    (&["compact", "tombstone", "record for each key"], COMPACTION),
    (&["transaction", "read_committed", "marker"], TRANSACTION),
    (&["share group"], SHARE),
    (&["retention", "segment"], RETENTION),
    (&["acl", "password", "certificate", "permission"], SECURITY),
    (&["clock", "timestamp"], CLOCK),
    (&["max.poll"], POLL_INTERVAL),
    (&["idempoten", "duplicate"], IDEMPOTENCE),
    (&["rebalanc", "revoke", "eager", "cooperative"], REBALANCE),
    (&["truncat"], TRUNCATION),
    (&["majority", "controllers", "no controller"], QUORUM),
    (&["tcp", "link failure", "dropped", "drops", "no longer reach"], NETWORK),
    (&["acks", "min.insync", "every write"], ACKS),
    (&["auto.offset.reset"], OFFSET_RESET),
    (&["high watermark"], HIGH_WATERMARK),
    (&["broker crash", "leader has crashed", "fence", "broker.session"], BROKER_SESSION),
    (&["failing record", "corrupt", "weighs"], FAILED_RECORD),
    (&["commit"], OFFSETS),
    (&["retry", "retries"], RETRY),
    (&["follower", "replica"], REPLICATION),
    (&["lag", "more members", "per second"], LAG),
    (&["same key", "hash", "sends"], APPEND),
    (&["read"], READ),
];

/// Returns the rule for the most specific Kafka term that the author of a lesson uses in a text.
pub(crate) fn for_terms(text: &str) -> Option<&'static str> {
    // A term must begin a word, so that `acks` does not match "packs".
    let text = format!(" {}", text.to_lowercase().replace(['(', '`'], " "));
    TERMS
        .iter()
        .find(|(terms, _)| terms.iter().any(|term| text.contains(&format!(" {term}"))))
        .map(|(_, rule)| *rule)
}

/// Returns the rule behind a step of the Flow view.
#[must_use]
pub fn for_step(step: &FlowStep, events: &[Event]) -> Option<&'static str> {
    match step.kind {
        StepKind::Loss => Some(LOSS),
        StepKind::Summary => Some(LAG),
        StepKind::Send => Some(RETRY),
        StepKind::Append if step.is_duplicate() => Some(IDEMPOTENCE),
        StepKind::Read | StepKind::Process if step.is_duplicate() => Some(OFFSETS),
        _ => for_event(event_at(events, *step.events.first()?)?, events),
    }
}

/// Returns the rule behind an event, or `None` if the event concerns only the simulator or an
/// application.
pub(crate) fn for_event(event: &Event, events: &[Event]) -> Option<&'static str> {
    Some(match &event.fact {
        Fact::Client(fact) => for_client(fact)?,
        Fact::World(fact) => for_process(event.process, fact)?,
        Fact::Log(fact) => for_log(fact),
        Fact::Replica(
            ReplicaFact::BecameLeader { .. }
            | ReplicaFact::BecameFollower { .. }
            | ReplicaFact::ReplicaResigned { .. },
        )
        | Fact::Controller(ControllerFact::LeaderElected { .. }) => ELECTION,
        Fact::Replica(
            ReplicaFact::IsrProposed { .. }
            | ReplicaFact::IsrAdopted { .. }
            | ReplicaFact::IsrProposalRefused { .. },
        )
        | Fact::Controller(
            ControllerFact::PartitionChanged { .. } | ControllerFact::AlterPartitionRefused { .. },
        ) => ISR,
        Fact::Replica(
            ReplicaFact::HighWatermarkAdvanced { .. } | ReplicaFact::HighWatermarkLearned { .. },
        ) => HIGH_WATERMARK,
        Fact::Replica(ReplicaFact::ProduceCommitted { .. }) => ACKS,
        Fact::Replica(ReplicaFact::FollowerProgressed { .. }) => REPLICATION,
        Fact::Replica(
            ReplicaFact::StableOffsetHeld { .. } | ReplicaFact::MarkersUnanswered { .. },
        )
        | Fact::Transaction(_) => TRANSACTION,
        Fact::Replica(_) => return None,
        Fact::Controller(
            ControllerFact::BrokerFenced { .. } | ControllerFact::BrokerUnfenced { .. },
        ) => BROKER_SESSION,
        Fact::Controller(ControllerFact::BrokerShuttingDown { .. }) => SHUTDOWN,
        Fact::Controller(
            ControllerFact::ControllerActivated { .. }
            | ControllerFact::ControllerDeactivated { .. },
        )
        | Fact::Raft(_) => QUORUM,
        Fact::Controller(
            ControllerFact::AclChanged { .. } | ControllerFact::PasswordChanged { .. },
        )
        | Fact::Network(
            NetworkFact::AccessDenied { .. }
            | NetworkFact::ClientAuthenticated { .. }
            | NetworkFact::LoginRefused { .. }
            | NetworkFact::TokenRefused { .. }
            | NetworkFact::CertificateRefused { .. },
        ) => SECURITY,
        Fact::Controller(_) => METADATA,
        Fact::Group(
            GroupFact::OffsetCommitted { .. }
            | GroupFact::CommitRefused { .. }
            | GroupFact::OffsetDeleted { .. },
        ) => OFFSETS,
        Fact::Group(GroupFact::OffsetExpired { .. }) => OFFSET_EXPIRY,
        Fact::Group(GroupFact::MemberLeft { why: LeaveReason::SessionExpired, .. }) => {
            MEMBER_SESSION
        }
        Fact::Group(
            GroupFact::CoordinatorLoading { .. }
            | GroupFact::CoordinatorLoaded { .. }
            | GroupFact::CoordinatorUnloaded { .. }
            | GroupFact::GroupLoaded { .. },
        ) => COORDINATOR,
        Fact::Group(_) => REBALANCE,
        Fact::Share(_) => SHARE,
        Fact::Network(NetworkFact::ClientThrottled { .. }) => QUOTA,
        Fact::Network(NetworkFact::MessageSent { to, message }) => {
            for_message(message.api, [event.process, *to])?
        }
        Fact::Network(NetworkFact::MessageDelivered { sent, .. }) if *sent < event.step => {
            for_event(event_at(events, *sent)?, &[])?
        }
        Fact::Network(NetworkFact::RequestRefused { .. }) | Fact::Fault(_) => FAULT,
        Fact::Network(_) => NETWORK,
    })
}

fn for_message(api: ApiKey, ends: [ProcessId; 2]) -> Option<&'static str> {
    Some(match (api, ends) {
        (ApiKey::Produce, _) => ACKS,
        (ApiKey::Fetch, [ProcessId::Broker(_), ProcessId::Broker(_)]) => REPLICATION,
        (ApiKey::Fetch, [ProcessId::Client(_), _] | [_, ProcessId::Client(_)]) => READ,
        (ApiKey::BrokerHeartbeat, _) => BROKER_SESSION,
        (ApiKey::Heartbeat | ApiKey::ConsumerGroupHeartbeat, _) => MEMBER_SESSION,
        (ApiKey::JoinGroup | ApiKey::SyncGroup | ApiKey::LeaveGroup, _) => REBALANCE,
        (ApiKey::OffsetCommit | ApiKey::OffsetFetch, _) => OFFSETS,
        (_, [ProcessId::Controller(_), ProcessId::Controller(_)]) => QUORUM,
        (ApiKey::Metadata, _)
        | (_, [ProcessId::Controller(_), _] | [_, ProcessId::Controller(_)]) => METADATA,
        _ => return None,
    })
}

fn for_client(fact: &ClientFact) -> Option<&'static str> {
    Some(match fact {
        ClientFact::SendInvoked { .. } => APPEND,
        ClientFact::SendAcknowledged { .. } => ACKS,
        ClientFact::SendRetried { .. }
        | ClientFact::SendFailed { .. }
        | ClientFact::SendUnknown { .. }
        | ClientFact::SendRefused { .. } => RETRY,
        ClientFact::ProducerIdSet { .. } => IDEMPOTENCE,
        ClientFact::PositionSet {
            why: PositionReason::Reset | PositionReason::NoCommit, ..
        } => OFFSET_RESET,
        ClientFact::PositionSet { why: PositionReason::Committed, .. }
        | ClientFact::CommitInvoked { .. }
        | ClientFact::CommitAnswered { .. } => OFFSETS,
        ClientFact::PositionSet { .. }
        | ClientFact::PollReturned { .. }
        | ClientFact::RecordsFetched { .. }
        | ClientFact::RecordProcessed { .. }
        | ClientFact::ReadFailed { .. }
        | ClientFact::PartitionsPaused { .. }
        | ClientFact::PartitionsResumed { .. } => READ,
        ClientFact::TruncationDetected { .. } => LOSS,
        ClientFact::RecordFailed { .. } | ClientFact::RecordGivenUp { .. } => FAILED_RECORD,
        ClientFact::PollOverdue { .. } => POLL_INTERVAL,
        ClientFact::Subscribed { .. }
        | ClientFact::GroupJoined { .. }
        | ClientFact::GroupLeft { .. }
        | ClientFact::MembershipLost { .. }
        | ClientFact::PartitionsAssigned { .. }
        | ClientFact::PartitionsRevoked { .. }
        | ClientFact::PartitionsLost { .. } => REBALANCE,
        ClientFact::TransactionCalled { .. }
        | ClientFact::TransactionReturned { .. }
        | ClientFact::TransactionCallRefused { .. } => TRANSACTION,
        ClientFact::MetadataRefreshed { .. } => METADATA,
        _ => return None,
    })
}

fn for_log(fact: &LogFact) -> &'static str {
    match fact {
        LogFact::RecordsAppended { partition, .. }
        | LogFact::RecordsReplicated { partition, .. }
            if *partition == TopicPartition::METADATA =>
        {
            METADATA
        }
        LogFact::RecordsAppended { .. } => APPEND,
        LogFact::RecordsReplicated { .. } => REPLICATION,
        LogFact::LogTruncated { why: TruncationReason::HighWatermark, .. } => OLD_TRUNCATION,
        LogFact::LogTruncated { why: TruncationReason::BehindLogStart, .. }
        | LogFact::LogStartAdvanced { .. }
        | LogFact::SegmentDeleted { .. } => RETENTION,
        LogFact::LogTruncated { .. } | LogFact::EpochStarted { .. } => TRUNCATION,
        LogFact::CleaningStarted { .. }
        | LogFact::SegmentCleaned { .. }
        | LogFact::CleaningFinished { .. }
        | LogFact::CleaningFailed { .. } => COMPACTION,
        LogFact::BatchRecognised { .. } | LogFact::ProducersForgotten { .. } => IDEMPOTENCE,
        LogFact::TransactionBegan { .. } | LogFact::TransactionEnded { .. } => TRANSACTION,
        LogFact::LogFlushed { .. }
        | LogFact::LogRecovered { .. }
        | LogFact::LogFenced { .. }
        | LogFact::LogDirectoryFailed { .. } => DISK,
        _ => SEGMENTS,
    }
}

fn for_process(process: ProcessId, fact: &WorldFact) -> Option<&'static str> {
    Some(match (fact, process) {
        (WorldFact::ClockSet { .. } | WorldFact::ClockJumped { .. }, _) => CLOCK,
        (
            WorldFact::CertificateExpired { .. }
            | WorldFact::CertificateRenewed { .. }
            | WorldFact::TokenRefreshed { .. }
            | WorldFact::TokenRefreshFailed { .. }
            | WorldFact::TokenExpired { .. },
            _,
        ) => SECURITY,
        (WorldFact::AssertionFailed { .. } | WorldFact::ReleaseInstalled { .. }, _)
        | (_, ProcessId::World) => return None,
        (_, ProcessId::Controller(_)) => QUORUM,
        (WorldFact::ProcessStarted { .. } | WorldFact::ProcessResumed {}, ProcessId::Broker(_)) => {
            ISR
        }
        (
            WorldFact::ShutdownRequested {} | WorldFact::ProcessStopped { .. },
            ProcessId::Broker(_),
        ) => SHUTDOWN,
        (
            WorldFact::ProcessCrashed { kind: CrashKind::Process, .. }
            | WorldFact::ProcessPaused {}
            | WorldFact::ProcessHalted { .. },
            ProcessId::Broker(_),
        ) => BROKER_SESSION,
        (_, ProcessId::Broker(_)) => DISK,
        (WorldFact::ShutdownRequested {} | WorldFact::ProcessStopped { .. }, _) => REBALANCE,
        _ => MEMBER_SESSION,
    })
}
