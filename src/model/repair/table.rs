//! The table of repairs. Each doc comment describes the repaired behavior, and each source names the
//! code in Kafka that has the failure.

use super::KafkaFailure;

macro_rules! repairs {
    (@optional) => { None };
    (@optional $value:expr) => { Some($value) };
    ($($(#[doc = $doc:literal])+ $repair:ident {
        name: $name:literal, failure: $failure:literal, $(page: $page:literal,)?
    })*) => {
        /// A deviation from Kafka that avoids one of Kafka's failures.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Repair {
            $($(#[doc = $doc])+ $repair,)*
        }

        impl Repair {
            pub const ALL: &[Self] = &[$(Self::$repair),*];

            /// Returns the key in `[variants]` that turns the repair on.
            #[must_use]
            pub const fn name(self) -> &'static str {
                self.failure().repair
            }

            /// Returns the failure that the repair avoids.
            #[must_use]
            pub const fn failure(self) -> KafkaFailure {
                match self {
                    $(Self::$repair => KafkaFailure {
                        repair: $name,
                        description: $failure,
                        page: repairs!(@optional $($page)?),
                    },)*
                }
            }
        }
    };
}

repairs! {
    /// A broker applies `flush.ms` before `log.initial.task.delay.ms` has passed.
    // Source: `LogManager.startupWithConfigOverrides`.
    FlushFromStartup {
        name: "flush-from-startup",
        failure: "a broker ignores `flush.ms` for `log.initial.task.delay.ms` after it starts",
    }
    /// A broker applies a topic's settings and its partition changes in the order of the metadata
    /// log, so lowering `min.insync.replicas` can advance the high watermark at once.
    // Source: `BrokerMetadataPublisher.onMetadataUpdate`.
    ApplySettingsFirst {
        name: "apply-settings-first",
        failure: "a leader applies a smaller ISR before an earlier rise of \
                  `min.insync.replicas`, and commits a record that an eligible replica lacks",
        page: "raised-min-isr",
    }
    /// The lookup of a timestamp continues in the next segment if the matching records of a segment
    /// have been deleted or compacted.
    // Source: `UnifiedLog.searchOffsetInLocalLog`.
    SearchAllSegments {
        name: "search-all-segments",
        failure: "the lookup of a timestamp finds nothing if the matching records of one segment \
                  were deleted or compacted",
    }
    /// A restarted broker recognizes the retries of five batches of a producer, not only of the
    /// last one.
    // Source: `ProducerStateManager.takeSnapshot`.
    RememberFiveBatches {
        name: "remember-five-batches",
        failure: "a restarted broker recognizes only a producer's last batch, so earlier ones \
                  are stored twice",
        page: "forgotten-batches",
    }
    /// A restarted broker remembers the producers of deleted records, even without a snapshot after
    /// the log start offset.
    // Source: `ProducerStateManager.truncateAndReload`.
    RememberDeletedProducers {
        name: "remember-deleted-producers",
        failure: "a restarted broker forgets the producers of deleted records",
    }
    /// If a power failure has removed the last batches of a closed segment, the log ends there
    /// instead of continuing with the next segment.
    // Source: `LogLoader.recoverLog`.
    TruncateAtGap {
        name: "truncate-at-gap",
        failure: "a follower rejoins the ISR with a gap in its log",
        page: "segment-gap",
    }
    /// A broker starts although it has two logs of the same partition.
    // Source: `LogManager.loadLog`.
    IgnoreSecondLog {
        name: "ignore-second-log",
        failure: "a broker with two logs of the same partition does not start",
    }
    /// A leader forgets its followers' offsets if another broker may have been the leader in
    /// between.
    // Source: `Replica.resetReplicaState`.
    ResetFollowerProgress {
        name: "reset-follower-progress",
        failure: "a reelected leader commits records that an in-sync follower has truncated",
        page: "stale-follower-progress",
    }
    /// A follower cannot join the ISR, or hold back the high watermark from outside it, until it
    /// fetches with its broker epoch.
    // Source: `Partition.isBrokerEpochIsrEligible`.
    RequireBrokerEpoch {
        name: "require-broker-epoch",
        failure: "a follower joins the ISR through a fetch that it sent before it registered, \
                  even if it has restarted since",
    }
    /// A leader keeps its pending ISR change when the metadata of its previous change arrives.
    // Source: `Partition.makeLeader`.
    KeepIsrProposal {
        name: "keep-isr-proposal",
        failure: "a leader discards its pending ISR change, and the controller still applies it",
        page: "discarded-isr-proposal",
    }
    /// A follower that has truncated its log learns the high watermark and the log start offset
    /// from its next fetch, even if the partition has not changed.
    // Source: `CachedPartition.maybeUpdateResponseData`.
    RepeatLeaderOffsets {
        name: "repeat-leader-offsets",
        failure: "a follower that has truncated its log misses the log start offset, so deleted \
                  records return",
        page: "deleted-record-returns",
    }
    /// An unclean restart causes no election in a partition whose ELR contained the broker until
    /// `min.insync.replicas` changed.
    // Source: `ReplicationControlManager.removeTopicElrs`.
    ForgetClearedElr {
        name: "forget-cleared-elr",
        failure: "an unclean restart causes an election in a partition whose ELR was cleared",
    }
    /// A reassignment removes a replica from the eligible leader replicas.
    // Source: `PartitionChangeBuilder.maybePopulateTargetElr`.
    PruneElr {
        name: "prune-elr",
        failure: "a removed replica stays eligible for election, so its partition gets no leader",
        page: "removed-eligible-replica",
    }
    /// The controller rejects an AlterPartition request that arrives after its retry.
    // Source: `ReplicationControlManager.alterPartition`.
    RejectLateIsrChange {
        name: "reject-late-isr-change",
        failure: "the controller applies a late ISR change that its leader has abandoned",
        page: "late-isr-change",
    }
    /// The controller rejects the registration of an earlier incarnation of a broker.
    // Source: `ClusterControlManager.registerBroker`.
    RejectLateRegistration {
        name: "reject-late-registration",
        failure: "a late registration from before a restart locks the running broker out of the \
                  cluster",
        page: "late-registration",
    }
    /// A reassignment can complete although it removes a replica that an earlier one is still
    /// adding.
    // Source: `PartitionReassignmentReplicas.maybeCompleteReassignment`.
    CompleteOverlappingReassignment {
        name: "complete-overlapping-reassignment",
        failure: "a reassignment never completes if it removes a replica that an earlier one is \
                  still adding",
    }
    /// A new voter that does not know its role yet grants pre-votes after its fetch timeout.
    // Source: `KafkaRaftClient.pollFollowerAsObserver`.
    ObserverGrantsPreVotes {
        name: "observer-grants-pre-votes",
        failure: "a new voter that does not know its role yet rejects every pre-vote, so the \
                  controllers get no leader",
    }
    /// A late duplicate from a finished transaction does not block the next transaction.
    // Source: `ProducerAppendInfo.checkSequence`.
    IgnoreLateDuplicate {
        name: "ignore-late-duplicate",
        failure: "a late duplicate from a finished transaction fails the next transaction",
        page: "late-duplicate-batch",
    }
    /// A new transaction coordinator recognizes the retry of a request that bumped the epoch.
    // Source: `TransactionLog.read`.
    StorePreviousEpoch {
        name: "store-previous-epoch",
        failure: "a new transaction coordinator fences a producer that retries an epoch bump",
        page: "retried-epoch-bump",
    }
    /// A transaction completes only when a partition that had no leader has received its marker.
    // Source: `KRaftMetadataCache.getPartitionLeaderEndpoint`.
    AwaitMarkerLeader {
        name: "await-marker-leader",
        failure: "a transaction stays open in a partition that had no leader when it ended",
        page: "skipped-marker",
    }
    /// A transaction coordinator resends a marker after an unexpected error, such as
    /// MESSAGE_TOO_LARGE.
    // Source: `TransactionMarkerRequestCompletionHandler.onComplete`.
    RetryEveryMarker {
        name: "retry-every-marker",
        failure: "a transaction never completes after an unexpected error for one of its markers",
    }
    /// A new transaction coordinator waits until its whole log is committed.
    // Source: `TransactionStateManager.loadTransactionMetadata`.
    AwaitTransactionLog {
        name: "await-transaction-log",
        failure: "a new transaction coordinator acts on an uncommitted decision, so a \
                  transaction is partly committed",
        page: "partial-commit",
    }
    /// With `transaction.version` below 2, a producer remains usable if a batch expires during an
    /// abort.
    // Source: `TransactionManager.resetTransactionState`.
    BumpEpochDuringAbort {
        name: "bump-epoch-during-abort",
        failure: "with `transaction.version` below 2, a producer fails for good if a batch \
                  expires during an abort",
    }
    /// A KIP-848 member joins again if its group was deleted or converted while it was away.
    // Source: `GroupMetadataManager.getOrMaybeCreateConsumerGroup`.
    RejoinDeletedGroup {
        name: "rejoin-deleted-group",
        failure: "a KIP-848 member stops for good if its group was deleted or converted while it \
                  was away",
        page: "deleted-group",
    }
    /// A new coordinator knows every assignor of a classic group's members, not only the selected
    /// one.
    // Source: `GroupMetadataManager.replay`.
    StoreAllAssignors {
        name: "store-all-assignors",
        failure: "a new coordinator knows only a group's selected assignor, and rejects members \
                  that lack it",
        page: "assignor-upgrade",
    }
    /// A static member that restarts before its SyncGroup request causes no rebalance when the
    /// rebalance timeout expires.
    // Source: `GroupMetadataManager.expirePendingSync`.
    InheritPendingSync {
        name: "inherit-pending-sync",
        failure: "a coordinator waits for the SyncGroup request of a replaced static member, and \
                  then rebalances",
    }
    /// If a group leader sends two assignments in one generation, the next coordinator loads the
    /// one that the members have received.
    // Source: `GroupMetadataManager.classicGroupSyncToClassicGroup`.
    StoreFirstAssignment {
        name: "store-first-assignment",
        failure: "a new coordinator loads an assignment that the members never received",
    }
    /// The coordinator repeats a KIP-848 assignment until the member acknowledges it.
    // Source: `GroupMetadataManager.consumerGroupHeartbeat`.
    RepeatAssignment {
        name: "repeat-assignment",
        failure: "a KIP-848 member that misses a heartbeat response does not get its assignment \
                  again",
    }
    /// The coordinator repeats the assignment of a share consumer that has an old epoch.
    // Source: `GroupMetadataManager.shareGroupHeartbeat`.
    RepeatShareAssignment {
        name: "repeat-share-assignment",
        failure: "a late heartbeat receives a share consumer's new assignment, so no member reads the \
                  added partitions",
        page: "late-share-heartbeat",
    }
    /// A static KIP-848 member can join again after it has missed a response or has been fenced.
    // Source: `GroupMetadataManager.throwIfInstanceIdIsUnreleased`.
    AcceptStaticRejoin {
        name: "accept-static-rejoin",
        failure: "a static KIP-848 member is rejected because of its own instance ID",
        page: "own-instance-id",
    }
    /// A KIP-848 group that has only classic members rebalances after one of them leaves.
    // Source: `GroupMetadataManager.classicGroupHeartbeatToConsumerGroup`.
    RejoinAtGroupEpoch {
        name: "rejoin-at-group-epoch",
        failure: "a KIP-848 group with only classic members leaves partitions unassigned",
        page: "only-classic-members",
    }
    /// A KIP-848 member can join a classic group during that group's first rebalance.
    // Source: `ConsumerGroup.fromClassicGroup`.
    UpgradeWhileForming {
        name: "upgrade-while-forming",
        failure: "a KIP-848 member fails if it joins during a classic group's first rebalance",
        page: "join-during-first-rebalance",
    }
    /// An empty KIP-848 group keeps its offsets visible after it has rejected a JoinGroup request.
    // Source: `GroupMetadataManager.maybeDeleteEmptyConsumerGroup`.
    KeepOffsetsVisible {
        name: "keep-offsets-visible",
        failure: "an empty KIP-848 group hides its offsets after it has rejected a JoinGroup \
                  request",
    }
    /// `auto.offset.reset=by_duration` starts at the log end if no record is recent enough.
    // Source: `OffsetFetcherUtils.handleListOffsetResponse`.
    ResetToLogEnd {
        name: "reset-to-log-end",
        failure: "with `auto.offset.reset=by_duration`, a consumer has no position until a \
                  record is recent enough",
    }
    /// A KIP-848 member retries the commit before a revocation with its original positions.
    // Source: `CommitRequestManager.autoCommitSyncBeforeRebalanceWithRetries`.
    RetrySamePositions {
        name: "retry-same-positions",
        failure: "a retried auto-commit includes records that were not processed",
        page: "early-auto-commit",
    }
    /// A KIP-848 member takes no partition while a heartbeat that omits the partition is in flight.
    // Source: `AbstractMembershipManager.maybeReconcile`.
    AwaitHeartbeatResponse {
        name: "await-heartbeat-response",
        failure: "a retried heartbeat gives a partition two owners",
        page: "retried-heartbeat",
    }
}
