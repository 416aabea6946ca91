//! The table of marks: a name, a sentence, and the event at which the situation is there. `before` is what was so until then.
//!
//! `"id" as "label"` gives a coverage point a new name for users, while stored results keep the identifier.
//! A new mark is one line. At most 64 stand under one kind of event. `MessageSent` and `MessageDelivered` do not get here.

use super::Mark;
use super::before::Before;
use tribunal_model::error::ErrorCode;
use tribunal_model::event::{
    ApiKey, CleaningReason, ClientFact, CloseReason, ControllerFact, CrashKind, DropReason, Event, Fact, FaultFact, GroupFact,
    GroupState, LeaveReason, LogFact, NetworkFact, PositionReason, QuorumRole, RaftFact, ReplicaFact, ResignReason,
    RetentionReason, TransactionCall, TransactionFact, TransactionState, TruncationReason, WorldFact,
};
use tribunal_model::ids::{Incarnation, LeaderEpoch, Offset, ProcessId, TopicPartition};

macro_rules! marks {
    (|$event:ident, $before:ident| $($group:ident: $kind:ident { $($name:literal $(as $label:literal)? $text:literal $pattern:pat $(if $guard:expr)?,)* })*) => {
        /// All marks, by the kind of event that shows them.
        pub const MARKS: &[Mark] = &[$($(Mark { label: [$($label,)? $name][0], name: $name, text: $text }),*),*];

        /// One bit for each mark.
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        pub(super) struct Reached { $($group: u64),* }

        impl Reached {
            #[allow(unused_assignments, reason = "nothing stands behind the last mark")]
            #[allow(clippy::too_many_lines, reason = "it is a table")]
            pub(super) fn observe(&mut self, $event: &Event, $before: &Before) {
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

            pub(super) fn marks(self) -> impl Iterator<Item = &'static Mark> {
                let groups = [$((self.$group, [$($name),*].len())),*];
                let bits = groups.into_iter().flat_map(|(reached, count)| (0..count).map(move |bit| reached >> bit & 1 == 1));
                MARKS.iter().zip(bits).filter(|(_, is_reached)| *is_reached).map(|(mark, _)| mark)
            }
        }
    };
}

marks! {
    |event, before|
    network: Network {
        "dead-before-the-answer" "A process dies after it has acted, before its answer leaves."
            NetworkFact::MessageDropped { why: DropReason::SenderDied, .. },
        "nobody-at-home" as "message-to-stopped-process" "A message arrives at a machine that is down or has restarted."
            NetworkFact::MessageDropped { why: DropReason::DeadPeer, .. },
        "connection-gives-up" "A connection does not come about in time."
            NetworkFact::ConnectionClosed { why: CloseReason::SetupTimedOut, .. },
        "request-twice" "A request arrives a second time, over another connection."
            NetworkFact::MessageDuplicated { .. },
    }
    log: Log {
        "deposed-leader-appends" "A leader that does not know of its successor stores records."
            LogFact::RecordsAppended { partition, .. } if before.is_deposed(event.process, *partition),
        "truncated-to-epoch" "A replica removes records that its new leader does not have."
            LogFact::LogTruncated { partition, why: TruncationReason::DivergingEpoch, .. } if *partition != TopicPartition::METADATA,
        "truncated-below-high-watermark" "A replica removes records below the high watermark that it knew."
            LogFact::LogTruncated { partition, to, .. } if *to < before.high_watermark(event.process, *partition),
        "truncated-behind-log-start" "A replica begins anew: all that it has is deleted on its leader."
            LogFact::LogTruncated { why: TruncationReason::BehindLogStart, .. },
        "truncated-open-transaction" "A replica removes records while a transaction is open in the partition."
            LogFact::LogTruncated { partition, .. } if before.open_transactions(*partition) > 0,
        "truncated-while-cleaned" "A replica removes records while its cleaner works on that log."
            LogFact::LogTruncated { partition, .. } if before.is_cleaning(event.process, *partition),
        "truncated-metadata" "A controller or broker removes metadata that was never committed."
            LogFact::LogTruncated { partition: TopicPartition::METADATA, .. },
        "empty-log-again" "A replica that had records begins with an empty log."
            LogFact::LogCreated { partition } if before.end(event.process, *partition) > Offset::ZERO,
        "torn-batch" "A restarted replica finds a batch that was written in part."
            LogFact::LogRecovered { recovery } if recovery.torn_bytes > 0,
        "recovered-shorter" "A restarted replica has lost records that it had stored."
            LogFact::LogRecovered { recovery } if recovery.end < before.end(event.process, recovery.partition),
        "recovered-below-high-watermark" "A restarted replica has lost records that were committed."
            LogFact::LogRecovered { recovery } if recovery.end < before.high_watermark(event.process, recovery.partition),
        "high-watermark-forgotten" "A restarted replica knows a lower high watermark than before."
            LogFact::LogRecovered { recovery } if recovery.high_watermark < before.high_watermark(event.process, recovery.partition),
        "log-fenced" "A change of a log's files fails half-way, and nothing is appended to it any more."
            LogFact::LogFenced { .. },
        "log-unreadable" "A replica's files are damaged beyond recovery."
            LogFact::LogRefused { .. },
        "log-directory-failed" "A log directory fails, and all replicas in it are offline."
            LogFact::LogDirectoryFailed { .. },
        "swap-completed" "A broker died while it swapped cleaned segments, and its next life completes that."
            LogFact::SwapRecovered { was_completed: true, .. },
        "swap-reverted" "A broker died while it swapped cleaned segments, and its next life reverts that."
            LogFact::SwapRecovered { was_completed: false, .. },
        "cleaned-beside-transaction" "A log is cleaned while a transaction is open in it."
            LogFact::CleaningStarted { partition, .. } if before.open_transactions(*partition) > 0,
        "cleaned-aborted-records" "The cleaner removes records of an aborted transaction."
            LogFact::SegmentCleaned { cleaned } if cleaned.dropped.iter().any(|(_, why)| *why == CleaningReason::Aborted),
        "cleaned-tombstone" "The cleaner removes a tombstone whose time is over."
            LogFact::SegmentCleaned { cleaned } if cleaned.dropped.iter().any(|(_, why)| *why == CleaningReason::Tombstone),
        "cleaning-failed" "The cleaner fails on a log, and gives it up."
            LogFact::CleaningFailed { .. },
        "segment-too-old" "Retention deletes a segment because of its age."
            LogFact::SegmentDeleted { segment } if segment.why == RetentionReason::Time,
        "segment-too-much" "Retention deletes a segment because of the log's size."
            LogFact::SegmentDeleted { segment } if segment.why == RetentionReason::Size,
        "segment-follows-leader" "A replica deletes a segment because its leader has."
            LogFact::SegmentDeleted { segment } if segment.why == RetentionReason::BelowLogStart,
        "segment-deleted-on-deposed-leader" "A leader that does not know of its successor deletes a segment."
            LogFact::SegmentDeleted { segment } if before.is_deposed(event.process, segment.partition),
        "batch-recognised" "A batch that is sent again is recognised by its sequence number."
            LogFact::BatchRecognised { .. },
        "batch-recognised-by-successor" "A leader recognises a repeated batch that its predecessor stored."
            LogFact::BatchRecognised { partition, base, .. } if before.is_of_former_leader(*partition, *base),
        "producer-forgotten" "A replica forgets an idempotent producer after a long silence."
            LogFact::ProducersForgotten { .. },
        "two-transactions" "Two transactions are open in a partition at once."
            LogFact::TransactionBegan { partition, .. } if before.open_transactions(*partition) > 0,
        "transaction-under-two-leaders" "A transaction ends under another leader than the one that stored its first record."
            LogFact::TransactionEnded { partition, first: Some(first), .. } if before.is_of_former_leader(*partition, *first),
        "marker-without-records" "A transaction ends in a partition to which it has written nothing."
            LogFact::TransactionEnded { first: None, .. },
        "marker-after-next-began" "A marker is stored while its producer's next transaction is open already."
            LogFact::TransactionEnded { producer, .. } if before.transaction(*producer) == Some(TransactionState::Ongoing),
        "log-moved-away" "A replica's log is deleted: its partition has moved, or its topic is gone."
            LogFact::LogDeleted { .. },
    }
    replica: Replica {
        "longer-stale-log" "A leader is elected while another broker has a longer log."
            ReplicaFact::BecameLeader { partition, end, .. } if before.has_longer_log_elsewhere(event.process, *partition, *end),
        "leader-behind-high-watermark" "A new leader knows a lower high watermark than another broker."
            ReplicaFact::BecameLeader { partition, high_watermark, .. }
                if before.has_higher_watermark_elsewhere(event.process, *partition, *high_watermark),
        "leader-alone" "A leader begins with an ISR of itself."
            ReplicaFact::BecameLeader { isr, .. } if isr.len() == 1,
        "leader-after-itself" "A leader is followed by itself in a new epoch."
            ReplicaFact::BecameLeader { partition, .. } if before.leads(event.process, *partition),
        "follower-without-leader" "A replica learns that its partition has no leader."
            ReplicaFact::BecameFollower { leader: None, .. },
        "deposed-leader-commits" "A leader that does not know of its successor raises its high watermark."
            ReplicaFact::HighWatermarkAdvanced { partition, .. } if before.is_deposed(event.process, *partition),
        "isr-shrinks-for-lag" "A leader proposes an ISR without a follower that lags."
            ReplicaFact::IsrProposed { isr, maximal, .. } if isr.len() < maximal.len(),
        "isr-shrinks-to-leader" "A leader proposes to go on alone."
            ReplicaFact::IsrProposed { isr, .. } if isr.len() == 1,
        "commit-beside-isr-proposal" "A leader commits while its proposal of an ISR is not answered."
            ReplicaFact::HighWatermarkAdvanced { partition, .. } if before.has_open_proposal(*partition),
        "isr-proposal-of-deposed-leader" "A deposed leader proposes an ISR."
            ReplicaFact::IsrProposalRefused { code: ErrorCode::FencedLeaderEpoch | ErrorCode::NotLeaderOrFollower, .. },
        "isr-proposal-overtaken" "The partition has changed before a leader's proposal of an ISR arrives."
            ReplicaFact::IsrProposalRefused { code: ErrorCode::InvalidUpdateVersion, .. },
        "isr-proposal-names-unfit-broker" "A leader proposes an ISR with a broker that may not be in it."
            ReplicaFact::IsrProposalRefused { code: ErrorCode::IneligibleReplica, .. },
        "write-to-old-leader" "A producer writes to a broker that does not lead any more."
            ReplicaFact::RequestRefused { api: ApiKey::Produce, code: ErrorCode::NotLeaderOrFollower, .. },
        "read-from-old-leader" "Somebody fetches from a broker that does not lead any more."
            ReplicaFact::RequestRefused { api: ApiKey::Fetch, code: ErrorCode::NotLeaderOrFollower, .. },
        "old-epoch-refused" "A request has an older leader epoch than its broker."
            ReplicaFact::RequestRefused { code: ErrorCode::FencedLeaderEpoch, .. },
        "new-epoch-refused" "A request has a leader epoch that its broker has not heard of."
            ReplicaFact::RequestRefused { code: ErrorCode::UnknownLeaderEpoch, .. },
        "too-few-in-sync" "A write with acks=all is refused: too few replicas are in sync."
            ReplicaFact::RequestRefused { code: ErrorCode::NotEnoughReplicas, .. },
        "too-few-after-append" "Replicas drop out of the ISR between a write and its answer."
            ReplicaFact::RequestRefused { code: ErrorCode::NotEnoughReplicasAfterAppend, .. },
        "write-not-replicated-in-time" "A write with acks=all is not on all replicas in time."
            ReplicaFact::RequestRefused { api: ApiKey::Produce, code: ErrorCode::RequestTimedOut, .. },
        "fetch-out-of-range" "Somebody fetches from an offset that the leader's log does not have."
            ReplicaFact::RequestRefused { api: ApiKey::Fetch, code: ErrorCode::OffsetOutOfRange, .. },
        "sequence-gap" "A batch of an idempotent producer arrives before the one that it follows."
            ReplicaFact::RequestRefused { code: ErrorCode::OutOfOrderSequenceNumber, .. },
        "producer-of-old-epoch" "A fenced producer writes."
            ReplicaFact::RequestRefused { api: ApiKey::Produce, code: ErrorCode::InvalidProducerEpoch | ErrorCode::ProducerFenced, .. },
        "marker-of-old-epoch" "A marker arrives when a newer instance of its producer has written."
            ReplicaFact::RequestRefused {
                api: ApiKey::WriteTxnMarkers, code: ErrorCode::InvalidProducerEpoch | ErrorCode::TransactionCoordinatorFenced, ..
            },
        "write-outside-transaction" "Records of a transaction arrive at a partition that is not in it."
            ReplicaFact::RequestRefused { api: ApiKey::Produce, code: ErrorCode::InvalidTxnState, .. },
        "end-not-known-yet" "A new leader does not know yet up to where its log is committed."
            ReplicaFact::RequestRefused { code: ErrorCode::OffsetNotAvailable, .. },
        "disk-refuses-request" "A request fails because of its broker's disk."
            ReplicaFact::RequestRefused { code: ErrorCode::KafkaStorageError, .. },
        "replica-offline" "A replica is offline, and its broker is not."
            ReplicaFact::ReplicaOffline { .. },
        "committed-at-the-minimum" "A write is committed with no replica more than min.insync.replicas, and that is not all of them."
            ReplicaFact::ProduceCommitted { partition, isr, min_insync, .. }
                if isr.len() == usize::try_from(*min_insync).unwrap_or(usize::MAX)
                    && before.decided(*partition).is_some_and(|decided| decided.replicas.len() > isr.len()),
    }
    controller: Controller {
        "registered-beside-itself" "A broker restarts before its former life is forgotten."
            ControllerFact::RegistrationRefused { code: ErrorCode::DuplicateBrokerRegistration, .. },
        "alive-and-fenced" "A broker that runs is taken for dead."
            ControllerFact::BrokerFenced { broker, .. } if !before.is_down(ProcessId::Broker(*broker)),
        "no-leader" "A partition has no leader: nobody in its ISR is alive."
            ControllerFact::LeaderElected { leader: None, .. },
        "elected-from-elr" "A leader is elected that is not in sync, and has every committed record (KIP-966)."
            ControllerFact::LeaderElected { partition, leader: Some(leader), .. } if before.was_eligible(*leader, *partition),
        "unclean-election" "A leader is elected that may lack committed records."
            ControllerFact::LeaderElected { leader: Some(_), clean: false, .. },
        "last-known-leader" "A partition remembers the last member of its empty ISR (KIP-966)."
            ControllerFact::PartitionChanged { now, .. } if !now.last_known_elr.is_empty(),
        "election-while-moving" "A leader is elected while its partition is reassigned."
            ControllerFact::LeaderElected { partition, .. } if before.is_moving(*partition),
        "unclean-shutdown" "A broker returns after an unclean shutdown, and leaves every ISR."
            ControllerFact::UncleanShutdownFound { .. },
        "leader-shuts-down" "A broker that leads begins a controlled shutdown."
            ControllerFact::BrokerShuttingDown { broker, .. } if before.leads_any(ProcessId::Broker(*broker)),
        "moved" "A reassignment is completed."
            ControllerFact::ReassignmentCompleted { .. },
        "move-cancelled" "A reassignment is cancelled half-way."
            ControllerFact::ReassignmentCancelled { .. },
        "controller-changes-with-broker-down" "A controller takes over while a broker is down."
            ControllerFact::ControllerActivated { .. } if before.brokers_down() > 0,
        "controller-steps-down" "The active controller is not active any more."
            ControllerFact::ControllerDeactivated { .. },
        "operator-too-early" "An operator's command is refused because another one is not done."
            ControllerFact::AdminRefused { code: ErrorCode::ReassignmentInProgress | ErrorCode::RequestTimedOut },
        "topic-deleted" "A topic is deleted while the cluster runs."
            ControllerFact::TopicDeleted { .. },
    }
    raft: Raft {
        "quorum-fails-over" "Another controller leads the quorum."
            RaftFact::QuorumLeaderElected { .. } if before.quorum_leader().is_some_and(|leader| leader != event.process),
        "quorum-deposes-the-living" "A quorum leader is replaced while it runs."
            RaftFact::QuorumLeaderElected { .. }
                if before.quorum_leader().is_some_and(|leader| leader != event.process && !before.is_down(leader)),
        "vote-without-winner" "A candidate gets no majority, and asks again."
            RaftFact::QuorumRoleChanged { role: QuorumRole::Prospective | QuorumRole::Candidate, .. }
                if before.role(event.process) == Some(QuorumRole::Candidate),
        "vote-refused" "A voter refuses its vote."
            RaftFact::VoteRefused { pre_vote: false, .. },
        "pre-vote-refused" "A voter that hears its leader refuses a pre-vote (KIP-996)."
            RaftFact::VoteRefused { pre_vote: true, .. },
        "vote-remembered" "A voter that has restarted refuses a second vote in an epoch in which it has voted before."
            RaftFact::VoteRefused { pre_vote: false, epoch, .. } if before.has_voted_in_former_life(event.process, *epoch),
        "vote-of-former-leader" "A former leader of the quorum votes for its successor."
            RaftFact::VoteCast { .. } if before.quorum_leader() == Some(event.process),
        "leader-without-quorum" "A quorum leader resigns: it does not hear a majority."
            RaftFact::QuorumLeaderResigned { why: ResignReason::CheckQuorum, .. },
        "leader-hears-brokers-only" "A quorum leader is cut off from controllers, and not from all brokers, until it resigns."
            RaftFact::QuorumLeaderResigned { why: ResignReason::CheckQuorum, .. } if before.hears_brokers_only(event.process),
        "quorum-leader-shuts-down" "A quorum leader hands over in its shutdown."
            RaftFact::QuorumLeaderResigned { why: ResignReason::Shutdown, .. },
        "quorum-leader-removed" "A quorum leader is removed from the voters."
            RaftFact::QuorumLeaderResigned { why: ResignReason::Removed, .. },
        "voters-changed" "The quorum has another voter set."
            RaftFact::VotersChanged { voters } if voters.offset > Offset::ZERO && voters.epoch > LeaderEpoch(1),
        "snapshot-installed" "A server that was away for long gets a snapshot in place of the log."
            RaftFact::SnapshotInstalled { .. },
        "snapshot-for-controller" "A controller that was away for long gets a snapshot in place of the log."
            RaftFact::SnapshotInstalled { .. } if matches!(event.process, ProcessId::Controller(_)),
    }
    fault: Fault {
        "last-copy-spared" "A random fault spares a disk that has the last copy in sync."
            FaultFact::FaultSpared { .. },
        "leader-cut-off" "A link of a leader to another broker is cut."
            FaultFact::LinkCut { from, to, .. } if before.leads_any(*from) && matches!(to, ProcessId::Broker(_)),
    }
    client: Client {
        "acknowledged-by-deposed-leader" "A leader that has a successor acknowledges a record."
            ClientFact::SendAcknowledged { partition, by: Some(by), .. } if before.is_deposed(ProcessId::Broker(*by), *partition),
        "fate-unknown" "A producer gives up a record, and does not know whether it is stored."
            ClientFact::SendUnknown { .. },
        "send-fails" "A record is refused for good."
            ClientFact::SendFailed { .. },
        "send-finds-no-room" "A producer does not learn of a topic's partitions in time."
            ClientFact::SendRefused { .. },
        "retry-after-silence" "A producer repeats a batch whose answer never came."
            ClientFact::SendRetried { code: ErrorCode::NetworkException | ErrorCode::RequestTimedOut, .. },
        "retry-after-sequence-gap" "A producer repeats a batch that came before its predecessor."
            ClientFact::SendRetried { code: ErrorCode::OutOfOrderSequenceNumber, .. },
        "new-epoch-after-gap" "An idempotent producer begins a new epoch, since the fate of a batch is unknown."
            ClientFact::ProducerIdSet { epoch, .. } if epoch.0 > 0,
        "poll-over-two-epochs" "One poll has records of two leaders."
            ClientFact::PollReturned { poll }
                if poll.records.first().map(|record| record.leader_epoch) != poll.records.last().map(|record| record.leader_epoch),
        "reader-sees-truncation" "A consumer finds that records that it has read are gone (KIP-320)."
            ClientFact::TruncationDetected { .. },
        "reader-reset" "A consumer's position is outside of the log, and it goes where auto.offset.reset says."
            ClientFact::PositionSet { why: PositionReason::Reset, .. },
        "reader-without-commit" "A consumer gets a partition for which its group has committed nothing."
            ClientFact::PositionSet { why: PositionReason::NoCommit, .. },
        "membership-lost" "A consumer learns that it is not a member any more."
            ClientFact::MembershipLost { .. },
        "partitions-lost" "A consumer loses its partitions, and others may have them already."
            ClientFact::PartitionsLost { partitions, .. } if !partitions.is_empty(),
        "partition-claimed-twice" "A consumer gets a partition that another one, which has missed a rebalance, still claims."
            ClientFact::PartitionsAssigned { group, partitions, .. } if before.has_other_owner(event.process, group, partitions),
        "poll-overdue" "A consumer's application does not poll in time."
            ClientFact::PollOverdue { .. },
        "commit-fails" "A consumer's commit is refused."
            ClientFact::CommitAnswered { code: Some(_), .. },
        "result-given-up" "An application skips a record, since its result was not stored."
            ClientFact::RecordGivenUp { .. },
        "commit-call-fails" "A call to commit a transaction fails."
            ClientFact::TransactionReturned { call: TransactionCall::Commit, code: Some(_), .. },
        "init-fences-another" "A producer learns that a newer one has its transactional.id."
            ClientFact::TransactionReturned { code: Some(ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch), .. },
        "call-not-allowed" "A producer refuses a call that its state does not allow."
            ClientFact::TransactionCallRefused { .. },
        "record-follows-new-topic" "A record that waits for a deleted topic goes to its successor."
            ClientFact::SendMoved { .. },
    }
    world: World {
        "leader-crashes" "A broker that leads crashes."
            WorldFact::ProcessCrashed { .. } if before.leads_any(event.process),
        "crash-in-start" "A process crashes while it starts."
            WorldFact::ProcessCrashed { incarnation, .. }
                if *incarnation > Incarnation(1) && before.is_starting(event.process, event.at),
        "crash-in-shutdown" "A process crashes during its controlled shutdown."
            WorldFact::ProcessCrashed { .. } if before.is_leaving(event.process),
        "crash-in-pause" "A process crashes while it is paused."
            WorldFact::ProcessCrashed { .. } if before.is_paused(event.process),
        "leader-loses-power" "The power of a broker that leads fails."
            WorldFact::ProcessCrashed { kind: CrashKind::Power, .. } if before.leads_any(event.process),
        "two-brokers-down" "Two brokers are down at once."
            WorldFact::ProcessCrashed { .. } if matches!(event.process, ProcessId::Broker(_)) && before.brokers_down() > 0,
        "all-brokers-down" "The last broker that runs crashes."
            WorldFact::ProcessCrashed { .. }
                if matches!(event.process, ProcessId::Broker(_)) && before.has_all_brokers_down_but(event.process),
        "halts-by-itself" "A process ends itself because of an error."
            WorldFact::ProcessHalted { .. },
        "wakes-deposed" "A broker led when it was paused, and others lead when it wakes."
            WorldFact::ProcessResumed {} if matches!(event.process, ProcessId::Broker(_)) && !before.leads_any(event.process),
        "clock-goes-back" "A wall clock jumps back."
            WorldFact::ClockJumped { by_us } if *by_us < 0,
        "unsynced-bytes-lost" "A disk loses bytes that were never synced."
            WorldFact::DiskLost { .. },
        "disk-replaced" "A server gets an empty disk."
            WorldFact::DiskReplaced { .. },
        "disk-corrupts" "A byte changes on a disk."
            WorldFact::DiskCorrupted { .. },
    }
    groups: Group {
        "groups-move" "A coordinator takes over groups from another one."
            GroupFact::CoordinatorLoaded { groups, .. } if *groups > 0,
        "groups-move-in-rebalance" "A coordinator takes over while a group rebalances."
            GroupFact::CoordinatorLoading { .. } if before.has_rebalance(),
        "two-coordinators" "A coordinator begins before the former one has stopped."
            GroupFact::CoordinatorLoading { partition, .. } if before.has_other_coordinator(event.process, *partition),
        "rebalance-begins-again" "A rebalance begins while the last one is not complete."
            GroupFact::GroupStateChanged { group, state: GroupState::PreparingRebalance, .. }
                if before.state(group) == Some(GroupState::CompletingRebalance),
        "group-empty" "The last member of a group is gone."
            GroupFact::GroupStateChanged { state: GroupState::Empty, .. },
        "member-silent" "A member is removed: it is not heard any more."
            GroupFact::MemberLeft { why: LeaveReason::SessionExpired, .. },
        "member-too-late" "A member is removed: it has not joined a rebalance in time."
            GroupFact::MemberLeft { why: LeaveReason::RebalanceTimedOut, .. },
        "static-member-returns" "A static member returns, and takes the place of its former life."
            GroupFact::MemberLeft { why: LeaveReason::Replaced, .. },
        "idle-member" "A group has more members than partitions."
            GroupFact::AssignmentDecided { assignment, .. }
                if assignment.members.iter().any(|(_, partitions)| partitions.is_empty()) && assignment.members.len() > 1,
        "commit-of-old-generation" "A member of a former generation commits."
            GroupFact::CommitRefused { code: ErrorCode::IllegalGeneration | ErrorCode::StaleMemberEpoch, .. },
        "commit-of-removed-member" "A member that was removed commits."
            GroupFact::CommitRefused { code: ErrorCode::UnknownMemberId | ErrorCode::FencedMemberEpoch, .. },
        "commit-in-rebalance" "A member commits while its group rebalances."
            GroupFact::CommitRefused { code: ErrorCode::RebalanceInProgress, .. },
        "commit-goes-back" "A group's committed offset goes back."
            GroupFact::OffsetCommitted { group, partition, offset, .. } if *offset < before.committed(group, *partition),
        "offset-expires" "A group's committed offset is deleted because of its age."
            GroupFact::OffsetExpired { .. },
        "group-deleted" "A group without members and offsets is deleted."
            GroupFact::GroupDeleted { .. },
        "member-of-old-generation" "A member syncs or sends a heartbeat in a generation that is over."
            GroupFact::MemberFenced { code: ErrorCode::IllegalGeneration, .. },
        "member-fenced" "A coordinator refuses somebody who is not the member that it claims to be."
            GroupFact::MemberFenced { .. },
    }
    transactions: Transaction {
        "transactions-move" "A coordinator takes over transactions from another one."
            TransactionFact::TransactionLoaded { .. },
        "transactions-move-open" "A coordinator takes over a transaction that is open."
            TransactionFact::TransactionLoaded { now, .. } if now.state == TransactionState::Ongoing,
        "transactions-move-decided" "A coordinator takes over a transaction that is decided and not written."
            TransactionFact::TransactionLoaded { now, .. }
                if matches!(now.state, TransactionState::PrepareCommit | TransactionState::PrepareAbort),
        "transaction-times-out" "A transaction is aborted because it took too long."
            TransactionFact::TransactionTimedOut { .. },
        "transaction-over-partitions" "A transaction over several partitions is decided."
            TransactionFact::TransactionChanged { now, .. }
                if now.partitions.len() > 1 && now.state == TransactionState::PrepareCommit,
        "next-transaction-too-early" "A producer's next transaction begins while the last one is being written."
            TransactionFact::TransactionRefused { code: ErrorCode::ConcurrentTransactions, .. },
        "fenced-at-coordinator" "A transaction's coordinator refuses a fenced producer."
            TransactionFact::TransactionRefused { code: ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch, .. },
        "end-of-ended-transaction" "A producer ends a transaction that is not open."
            TransactionFact::TransactionRefused { code: ErrorCode::InvalidTxnState, .. },
        "transactional-id-expires" "A transactional.id is forgotten after a long silence."
            TransactionFact::TransactionalIdExpired { .. },
    }
}
