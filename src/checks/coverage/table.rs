//! The table of coverage points. Each entry has a name, a description and a pattern for the event
//! that reaches the coverage point. A pattern's guard can inspect `prior_state`, which is the
//! cluster state before the event.
//!
//! The form `"id" as "label"` gives a coverage point a new user-facing name, while stored results
//! keep the identifier. Each event category can have at most 64 coverage points. `MessageSent` and
//! `MessageDelivered` events are never matched.

use super::CoveragePoint;
use super::prior_state::PriorState;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{
    ApiKey, CleaningReason, ClientFact, CloseReason, ControllerFact, CrashKind, DropReason, Event,
    Fact, FaultFact, GroupFact, GroupState, LeaveReason, LogFact, NetworkFact, PositionReason,
    QuorumRole, RaftFact, ReplicaFact, ResignReason, RetentionReason, SettleReason, ShareFact,
    TransactionCall, TransactionFact, TransactionState, TruncationReason, WorldFact,
};
use tribunal_model::ids::{Incarnation, LeaderEpoch, Offset, ProcessId, TopicPartition};

macro_rules! coverage_points {
    (|$event:ident, $before:ident| $($group:ident: $kind:ident { $($name:literal $(as $label:literal)? $text:literal $pattern:pat $(if $guard:expr)?,)* })*) => {
        /// All coverage points, grouped by event category.
        #[doc(hidden)]
        pub const MARKS: &[CoveragePoint] = &[$($(CoveragePoint { label: [$($label,)? $name][0], name: $name, text: $text }),*),*];

        /// The set of reached coverage points, with one bit for each point.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        pub(super) struct Reached { $($group: u64),* }

        impl Reached {
            #[allow(unused_assignments, reason = "the shift after the last coverage point is never used")]
            #[allow(clippy::too_many_lines, reason = "the function expands to the whole table")]
            pub(super) fn observe(&mut self, $event: &Event, $before: &PriorState) {
                match &$event.fact {
                    $(Fact::$kind(fact) => {
                        let mut bit = 1;
                        $(
                            if matches!(fact, $pattern $(if $guard)?) {
                                self.$group |= bit;
                            }
                            bit <<= 1;
                        )*
                    })*
                }
            }

            pub(super) fn coverage_points(self) -> impl Iterator<Item = &'static CoveragePoint> {
                let groups = [$((self.$group, [$($name),*].len())),*];
                let bits = groups.into_iter().flat_map(|(reached, count)| (0..count).map(move |bit| reached >> bit & 1 == 1));
                MARKS.iter().zip(bits).filter(|(_, is_reached)| *is_reached).map(|(mark, _)| mark)
            }
        }
    };
}

coverage_points! {
    |event, before|
    network: Network {
        "dead-before-the-answer" as "crash-before-message-is-sent"
            "A process crashes after handling a request but before its response is transmitted."
            NetworkFact::MessageDropped { why: DropReason::SenderDied, .. },
        "nobody-at-home" as "message-to-stopped-process" "A message arrives at a process that is down or has restarted."
            NetworkFact::MessageDropped { why: DropReason::DeadPeer, .. },
        "connection-gives-up" as "connection-setup-timeout" "A connection attempt times out."
            NetworkFact::ConnectionClosed { why: CloseReason::SetupTimedOut, .. },
        "request-twice" as "duplicate-request" "A request is delivered a second time on another connection."
            NetworkFact::MessageDuplicated { .. },
    }
    log: Log {
        "deposed-leader-appends" as "stale-leader-appends" "A stale leader appends records, unaware that it has been replaced."
            LogFact::RecordsAppended { partition, .. } if before.is_stale_leader(event.process, *partition),
        "truncated-to-epoch" as "diverged-log-truncated" "A replica truncates records that its new leader does not have."
            LogFact::LogTruncated { partition, why: TruncationReason::DivergingEpoch, .. } if *partition != TopicPartition::METADATA,
        "truncated-below-high-watermark" "A replica truncates its log below its own high watermark."
            LogFact::LogTruncated { partition, to, .. } if *to < before.high_watermark(event.process, *partition),
        "truncated-behind-log-start" as "truncated-to-leader-log-start"
            "A replica discards its entire log, because the leader has already deleted those offsets."
            LogFact::LogTruncated { why: TruncationReason::BehindLogStart, .. },
        "truncated-open-transaction" as "truncated-during-transaction"
            "A replica truncates its log while a transaction is open in the partition."
            LogFact::LogTruncated { partition, .. } if before.open_transactions(*partition) > 0,
        "truncated-while-cleaned" as "truncated-during-compaction"
            "A replica truncates its log while the log cleaner is compacting it."
            LogFact::LogTruncated { partition, .. } if before.is_cleaning(event.process, *partition),
        "truncated-metadata" as "metadata-log-truncated"
            "A controller or broker truncates uncommitted records from its metadata log."
            LogFact::LogTruncated { partition: TopicPartition::METADATA, .. },
        "empty-log-again" as "log-recreated-empty" "A replica that previously had records starts over with an empty log."
            LogFact::LogCreated { partition } if before.end(event.process, *partition) > Offset::ZERO,
        "torn-batch" "A restarted replica finds a partially written batch."
            LogFact::LogRecovered { recovery } if recovery.torn_bytes > 0,
        "recovered-shorter" as "records-lost-on-restart" "A restarted replica has lost records that it had appended."
            LogFact::LogRecovered { recovery } if recovery.end < before.end(event.process, recovery.partition),
        "recovered-below-high-watermark" as "committed-records-lost-on-restart" "A restarted replica has lost committed records."
            LogFact::LogRecovered { recovery } if recovery.end < before.high_watermark(event.process, recovery.partition),
        "high-watermark-forgotten" as "lower-high-watermark-after-restart"
            "A replica restarts with a lower high watermark than it had before."
            LogFact::LogRecovered { recovery } if recovery.high_watermark < before.high_watermark(event.process, recovery.partition),
        "log-fenced" "An operation on a log's files fails partway through, and the log stops accepting appends."
            LogFact::LogFenced { .. },
        "log-unreadable" "A replica's log files are damaged beyond recovery."
            LogFact::LogRefused { .. },
        "log-directory-failed" "A log directory fails, which takes all of its replicas offline."
            LogFact::LogDirectoryFailed { .. },
        "swap-completed" as "segment-swap-completed"
            "A broker crashes while swapping in cleaned segments and completes the swap after restarting."
            LogFact::SwapRecovered { was_completed: true, .. },
        "swap-reverted" as "segment-swap-reverted"
            "A broker crashes while swapping in cleaned segments and reverts the swap after restarting."
            LogFact::SwapRecovered { was_completed: false, .. },
        "cleaned-beside-transaction" as "compaction-during-transaction" "A log is compacted while it contains an open transaction."
            LogFact::CleaningStarted { partition, .. } if before.open_transactions(*partition) > 0,
        "cleaned-aborted-records" as "compaction-removes-aborted-records"
            "The log cleaner removes the records of an aborted transaction."
            LogFact::SegmentCleaned { cleaned } if cleaned.dropped.iter().any(|(_, reason)| *reason == CleaningReason::Aborted),
        "cleaned-tombstone" as "compaction-removes-tombstone" "The log cleaner removes a tombstone that is past its delete horizon."
            LogFact::SegmentCleaned { cleaned } if cleaned.dropped.iter().any(|(_, reason)| *reason == CleaningReason::Tombstone),
        "cleaning-failed" as "compaction-failed" "The log cleaner fails on a log and marks the log as uncleanable."
            LogFact::CleaningFailed { .. },
        "segment-too-old" as "time-based-retention" "Retention deletes a segment because of its age."
            LogFact::SegmentDeleted { segment } if segment.why == RetentionReason::Time,
        "segment-too-much" as "size-based-retention" "Retention deletes a segment because the log is too large."
            LogFact::SegmentDeleted { segment } if segment.why == RetentionReason::Size,
        "segment-follows-leader" as "segment-below-log-start-deleted"
            "A replica deletes a segment that is below the log start offset."
            LogFact::SegmentDeleted { segment } if segment.why == RetentionReason::BelowLogStart,
        "segment-deleted-on-deposed-leader" as "stale-leader-deletes-segment"
            "A stale leader deletes a segment, unaware that it has been replaced."
            LogFact::SegmentDeleted { segment } if before.is_stale_leader(event.process, segment.partition),
        "batch-recognised" as "duplicate-batch-detected"
            "A leader uses sequence numbers to detect that a retried batch is a duplicate."
            LogFact::BatchRecognised { .. },
        "batch-recognised-by-successor" as "duplicate-batch-detected-by-new-leader"
            "A leader detects that a retried batch was already stored by an earlier leader."
            LogFact::BatchRecognised { partition, base, .. } if before.is_from_previous_leader(*partition, *base),
        "producer-forgotten" as "producer-state-expired"
            "A replica expires the state of an idempotent producer that has been idle for too long."
            LogFact::ProducersForgotten { .. },
        "two-transactions" as "concurrent-transactions-in-partition"
            "Two transactions are open in the same partition at the same time."
            LogFact::TransactionBegan { partition, .. } if before.open_transactions(*partition) > 0,
        "transaction-under-two-leaders" as "leader-change-during-transaction"
            "A partition's leader changes between a transaction's first record and its marker."
            LogFact::TransactionEnded { partition, first: Some(first), .. } if before.is_from_previous_leader(*partition, *first),
        "marker-without-records" "A transaction marker is written to a partition in which the transaction has no records."
            LogFact::TransactionEnded { first: None, .. },
        "marker-after-next-began" as "marker-during-next-transaction"
            "A transaction marker is written after the producer's next transaction has already started."
            LogFact::TransactionEnded { producer, .. } if before.transaction(*producer) == Some(TransactionState::Ongoing),
        "log-moved-away" as "replica-log-deleted"
            "A replica's log is deleted because the partition was reassigned or the topic was deleted."
            LogFact::LogDeleted { .. },
    }
    replica: Replica {
        "longer-stale-log" as "new-leader-has-shorter-log" "A broker becomes leader while another broker has a longer log."
            ReplicaFact::BecameLeader { partition, end, .. } if before.has_longer_log_elsewhere(event.process, *partition, *end),
        "leader-behind-high-watermark" as "new-leader-has-lower-high-watermark"
            "A new leader has a lower high watermark than another broker."
            ReplicaFact::BecameLeader { partition, high_watermark, .. }
                if before.has_higher_watermark_elsewhere(event.process, *partition, *high_watermark),
        "leader-alone" as "new-leader-is-only-isr-member" "A new leader is the only member of the ISR."
            ReplicaFact::BecameLeader { isr, .. } if isr.len() == 1,
        "leader-after-itself" as "same-leader-in-new-epoch" "A broker remains a partition's leader when the leader epoch changes."
            ReplicaFact::BecameLeader { partition, .. } if before.leads(event.process, *partition),
        "follower-without-leader" "A replica learns that its partition has no leader."
            ReplicaFact::BecameFollower { leader: None, .. },
        "deposed-leader-commits" as "stale-leader-advances-high-watermark"
            "A stale leader advances its high watermark, unaware that it has been replaced."
            ReplicaFact::HighWatermarkAdvanced { partition, .. } if before.is_stale_leader(event.process, *partition),
        "isr-shrinks-for-lag" "A leader proposes removing a lagging follower from the ISR."
            ReplicaFact::IsrProposed { isr, maximal, .. } if isr.len() < maximal.len(),
        "isr-shrinks-to-leader" "A leader proposes an ISR that contains only the leader."
            ReplicaFact::IsrProposed { isr, .. } if isr.len() == 1,
        "commit-beside-isr-proposal" as "commit-during-pending-isr-change"
            "A leader advances its high watermark while an ISR change is pending."
            ReplicaFact::HighWatermarkAdvanced { partition, .. } if before.has_pending_proposal(*partition),
        "isr-proposal-of-deposed-leader" as "isr-change-from-stale-leader" "A stale leader proposes an ISR change."
            ReplicaFact::IsrProposalRefused { code: ErrorCode::FencedLeaderEpoch | ErrorCode::NotLeaderOrFollower, .. },
        "isr-proposal-overtaken" as "isr-change-with-stale-partition-epoch"
            "A partition's metadata changes before the leader's ISR proposal reaches the controller."
            ReplicaFact::IsrProposalRefused { code: ErrorCode::InvalidUpdateVersion, .. },
        "isr-proposal-names-unfit-broker" as "isr-change-with-ineligible-replica"
            "A leader proposes an ISR that includes an ineligible broker."
            ReplicaFact::IsrProposalRefused { code: ErrorCode::IneligibleReplica, .. },
        "write-to-old-leader" "A producer writes to a broker that is no longer the leader."
            ReplicaFact::RequestRefused { api: ApiKey::Produce, code: ErrorCode::NotLeaderOrFollower, .. },
        "read-from-old-leader" "A consumer or follower fetches from a broker that is no longer the leader."
            ReplicaFact::RequestRefused { api: ApiKey::Fetch, code: ErrorCode::NotLeaderOrFollower, .. },
        "old-epoch-refused" as "fenced-leader-epoch" "A broker rejects a request that carries an outdated leader epoch."
            ReplicaFact::RequestRefused { code: ErrorCode::FencedLeaderEpoch, .. },
        "new-epoch-refused" as "unknown-leader-epoch" "A broker rejects a request that carries a leader epoch newer than its own."
            ReplicaFact::RequestRefused { code: ErrorCode::UnknownLeaderEpoch, .. },
        "too-few-in-sync" as "not-enough-replicas" "A leader rejects an acks=all write because too few replicas are in sync."
            ReplicaFact::RequestRefused { code: ErrorCode::NotEnoughReplicas, .. },
        "too-few-after-append" as "not-enough-replicas-after-append"
            "The ISR shrinks below min.insync.replicas after a write is appended but before it is acknowledged."
            ReplicaFact::RequestRefused { code: ErrorCode::NotEnoughReplicasAfterAppend, .. },
        "write-not-replicated-in-time" as "replication-timeout" "An acks=all write times out before it is fully replicated."
            ReplicaFact::RequestRefused { api: ApiKey::Produce, code: ErrorCode::RequestTimedOut, .. },
        "fetch-out-of-range" "A consumer or follower fetches an offset that is outside the leader's log."
            ReplicaFact::RequestRefused { api: ApiKey::Fetch, code: ErrorCode::OffsetOutOfRange, .. },
        "sequence-gap" "A batch from an idempotent producer arrives ahead of an earlier batch."
            ReplicaFact::RequestRefused { code: ErrorCode::OutOfOrderSequenceNumber, .. },
        "producer-of-old-epoch" as "fenced-producer-writes" "A fenced producer attempts to write."
            ReplicaFact::RequestRefused { api: ApiKey::Produce, code: ErrorCode::InvalidProducerEpoch | ErrorCode::ProducerFenced, .. },
        "marker-of-old-epoch" as "marker-with-stale-epoch"
            "A leader rejects a transaction marker that carries an outdated producer or coordinator epoch."
            ReplicaFact::RequestRefused {
                api: ApiKey::WriteTxnMarkers, code: ErrorCode::InvalidProducerEpoch | ErrorCode::TransactionCoordinatorFenced, ..
            },
        "write-outside-transaction" "Transactional records arrive at a partition that is not part of the transaction."
            ReplicaFact::RequestRefused { api: ApiKey::Produce, code: ErrorCode::InvalidTxnState, .. },
        "end-not-known-yet" as "offset-not-available"
            "A new leader rejects a request because it does not yet know how much of its log is committed."
            ReplicaFact::RequestRefused { code: ErrorCode::OffsetNotAvailable, .. },
        "disk-refuses-request" as "storage-error" "A request fails because of a disk error on the broker."
            ReplicaFact::RequestRefused { code: ErrorCode::KafkaStorageError, .. },
        "replica-offline" "A replica goes offline while its broker keeps running."
            ReplicaFact::ReplicaOffline { .. },
        "committed-at-the-minimum" as "commit-at-min-isr"
            "A write is committed after the ISR has shrunk to exactly min.insync.replicas members."
            ReplicaFact::ProduceCommitted { partition, isr, min_insync, .. }
                if isr.len() == usize::try_from(*min_insync).unwrap_or(usize::MAX)
                    && before.metadata(*partition).is_some_and(|decided| decided.replicas.len() > isr.len()),
    }
    controller: Controller {
        "registered-beside-itself" as "duplicate-broker-registration"
            "A restarted broker tries to register before its previous session has expired."
            ControllerFact::RegistrationRefused { code: ErrorCode::DuplicateBrokerRegistration, .. },
        "alive-and-fenced" as "live-broker-fenced" "The controller fences a broker that is still running."
            ControllerFact::BrokerFenced { broker, .. } if !before.is_down(ProcessId::Broker(*broker)),
        "no-leader" "A partition has no leader because no ISR member is alive."
            ControllerFact::LeaderElected { leader: None, .. },
        "elected-from-elr"
            "The controller elects an eligible leader replica, which is out of sync but has every committed record (KIP-966)."
            ControllerFact::LeaderElected { partition, leader: Some(leader), .. } if before.was_eligible(*leader, *partition),
        "unclean-election" "The controller elects a leader that may be missing committed records."
            ControllerFact::LeaderElected { leader: Some(_), clean: false, .. },
        "last-known-leader" "The controller records the last known members of an ISR that has become empty (KIP-966)."
            ControllerFact::PartitionChanged { now, .. } if !now.last_known_elr.is_empty(),
        "election-while-moving" as "election-during-reassignment"
            "The controller elects a leader while the partition is being reassigned."
            ControllerFact::LeaderElected { partition, .. } if before.is_reassigning(*partition),
        "unclean-shutdown" "A broker registers after an unclean shutdown and is removed from every ISR."
            ControllerFact::UncleanShutdownFound { .. },
        "leader-shuts-down" "A broker that leads a partition begins a controlled shutdown."
            ControllerFact::BrokerShuttingDown { broker, .. } if before.leads_any(ProcessId::Broker(*broker)),
        "moved" as "reassignment-completed" "A partition reassignment completes."
            ControllerFact::ReassignmentCompleted { .. },
        "move-cancelled" as "reassignment-canceled" "A partition reassignment is canceled before it completes."
            ControllerFact::ReassignmentCancelled { .. },
        "controller-changes-with-broker-down" as "controller-failover-with-broker-down"
            "A controller becomes active while a broker is down."
            ControllerFact::ControllerActivated { .. } if before.brokers_down() > 0,
        "controller-steps-down" "The active controller steps down."
            ControllerFact::ControllerDeactivated { .. },
        "operator-too-early" as "admin-request-during-pending-change"
            "The controller rejects an admin request because an earlier change is still in progress."
            ControllerFact::AdminRefused { code: ErrorCode::ReassignmentInProgress | ErrorCode::RequestTimedOut },
        "topic-deleted" "A topic is deleted while the cluster is running."
            ControllerFact::TopicDeleted { .. },
    }
    raft: Raft {
        "quorum-fails-over" as "quorum-leader-failover" "A different controller becomes leader of the metadata quorum."
            RaftFact::QuorumLeaderElected { .. } if before.quorum_leader().is_some_and(|leader| leader != event.process),
        "quorum-deposes-the-living" as "live-quorum-leader-replaced" "A quorum leader is replaced while it is still running."
            RaftFact::QuorumLeaderElected { .. }
                if before.quorum_leader().is_some_and(|leader| leader != event.process && !before.is_down(leader)),
        "vote-without-winner" as "candidate-retries-election" "A candidate fails to win a majority and starts another election."
            RaftFact::QuorumRoleChanged { role: QuorumRole::Prospective | QuorumRole::Candidate, .. }
                if before.role(event.process) == Some(QuorumRole::Candidate),
        "vote-refused" as "vote-rejected" "A voter rejects a vote request."
            RaftFact::VoteRefused { pre_vote: false, .. },
        "pre-vote-refused" as "pre-vote-rejected"
            "A voter rejects a pre-vote request, for example because it still has a leader (KIP-996)."
            RaftFact::VoteRefused { pre_vote: true, .. },
        "vote-remembered" as "second-vote-rejected-after-restart"
            "A restarted voter rejects a vote request for an epoch in which it has already voted."
            RaftFact::VoteRefused { pre_vote: false, epoch, .. } if before.has_voted_before_restart(event.process, *epoch),
        "vote-of-former-leader" as "former-quorum-leader-votes" "The previous quorum leader votes in a new election."
            RaftFact::VoteCast { .. } if before.quorum_leader() == Some(event.process),
        "leader-without-quorum" as "check-quorum-failed"
            "A quorum leader resigns because it has lost contact with a majority of the voters."
            RaftFact::QuorumLeaderResigned { why: ResignReason::CheckQuorum, .. },
        "leader-hears-brokers-only" as "quorum-leader-reaches-only-brokers"
            "A quorum leader resigns while it is partitioned from other controllers but can still reach a broker."
            RaftFact::QuorumLeaderResigned { why: ResignReason::CheckQuorum, .. } if before.reaches_only_brokers(event.process),
        "quorum-leader-shuts-down" "A quorum leader resigns during a controlled shutdown."
            RaftFact::QuorumLeaderResigned { why: ResignReason::Shutdown, .. },
        "quorum-leader-removed" "A quorum leader is removed from the voter set."
            RaftFact::QuorumLeaderResigned { why: ResignReason::Removed, .. },
        "voters-changed" "The voter set of the metadata quorum changes."
            RaftFact::VotersChanged { voters } if voters.offset > Offset::ZERO && voters.epoch > LeaderEpoch(1),
        "snapshot-installed" "A server that has fallen far behind replaces its metadata log with a snapshot."
            RaftFact::SnapshotInstalled { .. },
        "snapshot-for-controller" as "snapshot-installed-on-controller"
            "A controller that has fallen far behind replaces its metadata log with a snapshot."
            RaftFact::SnapshotInstalled { .. } if matches!(event.process, ProcessId::Controller(_)),
    }
    fault: Fault {
        "last-copy-spared" as "last-in-sync-replica-protected"
            "A disk is protected from a random fault because it holds the last in-sync replica."
            FaultFact::FaultSpared { .. },
        "leader-cut-off" as "leader-link-failure" "The network link from a partition leader to another broker fails."
            FaultFact::LinkCut { from, to, .. } if before.leads_any(*from) && matches!(to, ProcessId::Broker(_)),
    }
    client: Client {
        "acknowledged-by-deposed-leader" as "acknowledged-by-stale-leader"
            "A producer receives an acknowledgment from a leader that has already been replaced."
            ClientFact::SendAcknowledged { partition, by: Some(by), .. } if before.is_stale_leader(ProcessId::Broker(*by), *partition),
        "fate-unknown" as "send-outcome-unknown"
            "A producer stops retrying a record without knowing whether the record was written."
            ClientFact::SendUnknown { .. },
        "send-fails" "A send fails with an error that the producer does not retry."
            ClientFact::SendFailed { .. },
        "send-finds-no-room" as "send-blocked-on-metadata" "A send fails because the topic's metadata is not available in time."
            ClientFact::SendRefused { .. },
        "retry-after-silence" as "retry-after-missing-response" "A producer retries a batch because it never received a response."
            ClientFact::SendRetried { code: ErrorCode::NetworkException | ErrorCode::RequestTimedOut, .. },
        "retry-after-sequence-gap" "A producer retries a batch that arrived out of order."
            ClientFact::SendRetried { code: ErrorCode::OutOfOrderSequenceNumber, .. },
        "new-epoch-after-gap" as "producer-epoch-bump"
            "An idempotent producer bumps its epoch because the outcome of a batch is unknown."
            ClientFact::ProducerIdSet { epoch, .. } if epoch.0 > 0,
        "poll-over-two-epochs" as "poll-spans-leader-epochs" "A single poll returns records from more than one leader epoch."
            ClientFact::PollReturned { poll }
                if poll.records.first().map(|record| record.leader_epoch) != poll.records.last().map(|record| record.leader_epoch),
        "reader-sees-truncation" as "consumer-detects-truncation"
            "A consumer detects that log truncation removed records it had already read (KIP-320)."
            ClientFact::TruncationDetected { .. },
        "reader-reset" as "consumer-offset-reset"
            "A consumer's position is out of range, so the consumer applies auto.offset.reset."
            ClientFact::PositionSet { why: PositionReason::Reset, .. },
        "reader-without-commit" as "no-committed-offset"
            "A consumer is assigned a partition for which its group has no committed offset."
            ClientFact::PositionSet { why: PositionReason::NoCommit, .. },
        "membership-lost" "A consumer learns that it is no longer a member of its group."
            ClientFact::MembershipLost { .. },
        "partitions-lost" "A consumer loses its partitions, which other members may already own."
            ClientFact::PartitionsLost { partitions, .. } if !partitions.is_empty(),
        "partition-claimed-twice" "A consumer is assigned a partition while another consumer, which missed a rebalance, still acts as its \
         owner."
            ClientFact::PartitionsAssigned { group, partitions, .. } if before.has_other_owner(event.process, group, partitions),
        "poll-overdue" as "max-poll-interval-exceeded" "A consumer does not poll within max.poll.interval.ms."
            ClientFact::PollOverdue { .. },
        "commit-fails" as "offset-commit-fails" "A consumer's offset commit fails."
            ClientFact::CommitAnswered { code: Some(_), .. },
        "result-given-up" as "input-record-skipped"
            "An application skips an input record because the corresponding output was not acknowledged."
            ClientFact::RecordGivenUp { .. },
        "commit-call-fails" as "transaction-commit-fails" "A call to commitTransaction fails."
            ClientFact::TransactionReturned { call: TransactionCall::Commit, code: Some(_), .. },
        "init-fences-another" as "producer-fenced" "A producer learns that a newer instance is using its transactional.id."
            ClientFact::TransactionReturned { code: Some(ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch), .. },
        "call-not-allowed" as "illegal-producer-state" "A producer rejects a call that is not allowed in its current state."
            ClientFact::TransactionCallRefused { .. },
        "record-follows-new-topic" as "queued-record-sent-to-recreated-topic"
            "A record that was queued for a deleted topic is sent to the recreated topic."
            ClientFact::SendMoved { .. },
    }
    world: World {
        "leader-crashes" "A broker that leads a partition crashes."
            WorldFact::ProcessCrashed { .. } if before.leads_any(event.process),
        "crash-in-start" as "crash-during-startup" "A process crashes while it is restarting."
            WorldFact::ProcessCrashed { incarnation, .. }
                if *incarnation > Incarnation(1) && before.is_starting(event.process, event.at),
        "crash-in-shutdown" as "crash-during-shutdown" "A process crashes during a controlled shutdown."
            WorldFact::ProcessCrashed { .. } if before.is_shutting_down(event.process),
        "crash-in-pause" as "crash-while-paused" "A process crashes while it is paused."
            WorldFact::ProcessCrashed { .. } if before.is_paused(event.process),
        "leader-loses-power" "A broker that leads a partition loses power."
            WorldFact::ProcessCrashed { kind: CrashKind::Power, .. } if before.leads_any(event.process),
        "two-brokers-down" "Two brokers are down at the same time."
            WorldFact::ProcessCrashed { .. } if matches!(event.process, ProcessId::Broker(_)) && before.brokers_down() > 0,
        "all-brokers-down" "The last running broker crashes."
            WorldFact::ProcessCrashed { .. }
                if matches!(event.process, ProcessId::Broker(_)) && before.has_all_brokers_down_but(event.process),
        "halts-by-itself" as "process-halts" "A process terminates itself because of an error."
            WorldFact::ProcessHalted { .. },
        "wakes-deposed" as "paused-broker-resumes-as-non-leader" "A paused broker resumes and is not the leader of any partition."
            WorldFact::ProcessResumed {} if matches!(event.process, ProcessId::Broker(_)) && !before.leads_any(event.process),
        "clock-goes-back" as "clock-jumps-backward" "A wall clock jumps backward."
            WorldFact::ClockJumped { by_us } if *by_us < 0,
        "unsynced-bytes-lost" "A disk loses bytes that were never synced."
            WorldFact::DiskLost { .. },
        "disk-replaced" "A server's disk is replaced with an empty disk."
            WorldFact::DiskReplaced { .. },
        "disk-corrupts" as "disk-corruption" "A byte is corrupted on a disk."
            WorldFact::DiskCorrupted { .. },
    }
    groups: Group {
        "groups-move" as "group-coordinator-failover" "A group coordinator takes over existing consumer groups from another broker."
            GroupFact::CoordinatorLoaded { groups, .. } if *groups > 0,
        "groups-move-in-rebalance" as "coordinator-failover-during-rebalance"
            "A group coordinator takes over while a group is rebalancing."
            GroupFact::CoordinatorLoading { .. } if before.has_rebalance(),
        "two-coordinators" as "overlapping-group-coordinators"
            "A new group coordinator takes over while the previous coordinator is still active."
            GroupFact::CoordinatorLoading { partition, .. } if before.has_other_coordinator(event.process, *partition),
        "rebalance-begins-again" as "rebalance-restarts" "A new rebalance begins before the previous rebalance has completed."
            GroupFact::GroupStateChanged { group, state: GroupState::PreparingRebalance, .. }
                if before.state(group) == Some(GroupState::CompletingRebalance),
        "group-empty" "A consumer group loses its last member."
            GroupFact::GroupStateChanged { state: GroupState::Empty, .. },
        "member-silent" as "member-session-timeout" "The coordinator removes a member because its session timed out."
            GroupFact::MemberLeft { why: LeaveReason::SessionExpired, .. },
        "member-too-late" as "member-rebalance-timeout"
            "The coordinator removes a member that did not rejoin within the rebalance timeout."
            GroupFact::MemberLeft { why: LeaveReason::RebalanceTimedOut, .. },
        "static-member-returns" as "static-member-rejoins" "A static member rejoins its group and replaces its previous instance."
            GroupFact::MemberLeft { why: LeaveReason::Replaced, .. },
        "idle-member" "An assignment leaves a group member without any partitions."
            GroupFact::AssignmentDecided { assignment, .. }
                if assignment.members.iter().any(|(_, partitions)| partitions.is_empty()) && assignment.members.len() > 1,
        "commit-of-old-generation" as "commit-from-stale-generation"
            "A member tries to commit offsets with an outdated generation or member epoch."
            GroupFact::CommitRefused { code: ErrorCode::IllegalGeneration | ErrorCode::StaleMemberEpoch, .. },
        "commit-of-removed-member" as "commit-from-removed-member"
            "A member that was removed from its group tries to commit offsets."
            GroupFact::CommitRefused { code: ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch, .. },
        "commit-in-rebalance" as "commit-during-rebalance" "A member tries to commit offsets while its group is rebalancing."
            GroupFact::CommitRefused { code: ErrorCode::RebalanceInProgress, .. },
        "commit-goes-back" as "committed-offset-moves-backward" "A group's committed offset moves backward."
            GroupFact::OffsetCommitted { group, partition, offset, .. } if *offset < before.committed(group, *partition),
        "offset-expires" "A group's committed offset expires."
            GroupFact::OffsetExpired { .. },
        "group-deleted" "A group that has no members and no offsets is deleted."
            GroupFact::GroupDeleted { .. },
        "member-of-old-generation" as "request-from-stale-generation"
            "A member sends a SyncGroup or Heartbeat request with an outdated generation."
            GroupFact::MemberFenced { code: ErrorCode::IllegalGeneration, .. },
        "member-fenced" "A coordinator fences a member whose identity or epoch is no longer valid."
            GroupFact::MemberFenced { .. },
    }
    transactions: Transaction {
        "transactions-move" as "transaction-coordinator-failover" "A transaction coordinator takes over existing transactions."
            TransactionFact::TransactionLoaded { .. },
        "transactions-move-open" as "failover-with-open-transaction" "A transaction coordinator takes over an open transaction."
            TransactionFact::TransactionLoaded { now, .. } if now.state == TransactionState::Ongoing,
        "transactions-move-decided" as "failover-with-prepared-transaction"
            "A transaction coordinator takes over a decided transaction before all of its markers are written."
            TransactionFact::TransactionLoaded { now, .. }
                if matches!(now.state, TransactionState::PrepareCommit | TransactionState::PrepareAbort),
        "transaction-times-out" "A transaction is aborted because it exceeded its timeout."
            TransactionFact::TransactionTimedOut { .. },
        "transaction-over-partitions" as "multi-partition-transaction"
            "A coordinator starts committing a transaction that spans several partitions."
            TransactionFact::TransactionChanged { now, .. }
                if now.partitions.len() > 1 && now.state == TransactionState::PrepareCommit,
        "next-transaction-too-early" as "concurrent-transactions-error"
            "A producer starts its next transaction while the previous transaction is still completing."
            TransactionFact::TransactionRefused { code: ErrorCode::ConcurrentTransactions, .. },
        "fenced-at-coordinator" "A transaction coordinator rejects a request from a fenced producer."
            TransactionFact::TransactionRefused { code: ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch, .. },
        "end-of-ended-transaction" as "invalid-transaction-state" "A producer tries to end a transaction that is not open."
            TransactionFact::TransactionRefused { code: ErrorCode::InvalidTxnState, .. },
        "transactional-id-expires" "A transactional.id expires because it has been unused for too long."
            TransactionFact::TransactionalIdExpired { .. },
    }
    share: Share {
        "share-lock-expired" "A share group's lock on a record expires."
            ShareFact::RecordsSettled { why: SettleReason::LockExpired, .. },
        "share-session-closed-with-records" "A share session ends while its member holds records."
            ShareFact::RecordsSettled { why: SettleReason::SessionClosed, .. },
        "share-delivery-limit" "A share group archives a record at the delivery count limit."
            ShareFact::RecordsSettled { why: reason, batches, .. } if reason.is_release() && batches.iter().any(|it| it.state.is_terminal()),
        "share-state-reloaded" "A new leader loads the stored state of records in flight."
            ShareFact::SharePartitionLoaded { epoch, batches, .. } if epoch.0 > 0 && !batches.is_empty(),
        "share-acknowledgment-late" "A member acknowledges a record that it no longer holds."
            ShareFact::AcknowledgmentRefused { code: ErrorCode::InvalidRecordState, .. },
        "share-leader-fenced" "The share coordinator fences a former leader's write."
            ShareFact::AcknowledgmentRefused { code: ErrorCode::NotLeaderOrFollower, .. },
    }
}
