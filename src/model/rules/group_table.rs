//! The second part of the table of rules, which covers groups and their consumers.

/// Declares the given rules, followed by the rules for groups.
macro_rules! with_group_rules { ($($earlier:tt)*) => { rules! { $($earlier)*
    // Consumer groups
    GroupErrors {
        edition: 3, revision: 3,
        source: "GroupCoordinatorService",
        former: "a loading coordinator rejects heartbeats, and invalid group requests get other \
                 errors than in Kafka",
    }
    RejectMemberOfDeletedGroup {
        edition: 0, revision: 0,
        source: "GroupMetadataManager.getOrMaybeCreateConsumerGroup",
        repair: "rejoin-deleted-group",
        failure: "a KIP-848 member stops for good if its group was deleted or converted while it \
                  was away",
        page: "deleted-group",
        former: "a KIP-848 member joins again if its group was deleted or converted while it was \
                 away",
    }
    RackAwareAssignment {
        edition: 3, revision: 3,
        source: "RangeAssignor.assignWithRackMatching",
        former: "partition assignors ignore `client.rack`",
    }
    AssignorClassNames {
        edition: 3, revision: 3,
        source: "GroupCoordinatorConfig.consumerGroupAssignors",
        former: "`group.consumer.assignors` ignores the class names of Kafka's assignors",
    }
    ConsecutiveRanges {
        edition: 3, revision: 4,
        source: "group.assignor.RangeAssignor",
        former: "the coordinator's `range` assignor keeps the previous owners",
    }
    RejectPendingStaticMember {
        edition: 3, revision: 4,
        source: "GroupMetadataManager.classicGroupJoinExistingMember",
        former: "a static member can join with the ID of a pending member",
    }
    RejoinAtTargetEpoch {
        edition: 3, revision: 4,
        source: "GroupMetadataManager.classicGroupHeartbeatToConsumerGroup",
        former: "the classic members of a KIP-848 group rejoin while the next assignment is \
                 delayed",
    }
    RebalanceAfterDowngrade {
        edition: 3, revision: 4,
        source: "GroupMetadataManager.classicGroupJoinToConsumerGroup",
        former: "a group can keep an outdated assignment when it returns to the classic protocol",
    }
    AcknowledgeRestoredTarget {
        edition: 3, revision: 6,
        source: "ConsumerHeartbeatRequestManager.HeartbeatState",
        former: "a KIP-848 member does not acknowledge a target assignment that changes back \
                 between two polls",
    }
    AcknowledgeEveryTarget {
        edition: 3, revision: 14,
        source: "ConsumerHeartbeatRequestManager.HeartbeatState",
        former: "a KIP-848 member does not report a partition that it took and revoked between two \
                 heartbeats",
    }
    ReportLateAssignment {
        edition: 3, revision: 14,
        source: "SubscriptionState.assignFromSubscribed",
        former: "no event shows that a member owns a partition if it learns the topic's ID only \
                 after the rebalance",
    }
    LoadOnlySelectedAssignor {
        edition: 3, revision: 7,
        source: "GroupMetadataManager.replay",
        repair: "store-all-assignors",
        failure: "a new coordinator knows only a group's selected assignor, and rejects members \
                  that lack it",
        page: "assignor-upgrade",
        former: "a new coordinator knows every assignor of a classic group's members, not only \
                 the selected one",
    }
    HashOrderBreaksTiedVote {
        edition: 3, revision: 7,
        source: "ClassicGroup.selectProtocol",
        former: "the first member decides a tied vote for an assignor",
    }
    SubscriptionOfGeneration {
        edition: 3, revision: 8,
        source: "ClassicGroup.isSubscribedToTopic",
        former: "a classic group protects the offsets of the topics to which its members \
                 subscribe now, instead of those of its latest generation",
    }
    AwaitSyncOfReplacedMember {
        edition: 3, revision: 8,
        source: "GroupMetadataManager.expirePendingSync",
        repair: "inherit-pending-sync",
        failure: "a coordinator waits for the SyncGroup request of a replaced static member, and \
                  then rebalances",
        former: "a static member that restarts before its SyncGroup request causes no rebalance \
                 when the rebalance timeout expires",
    }
    ReplacementIsNotNew {
        edition: 3, revision: 8,
        source: "ClassicGroup.replaceStaticMember",
        former: "if a static member restarts before its first generation, its session can expire \
                 while it waits for its JoinGroup response",
    }
    StoreEveryAssignment {
        edition: 3, revision: 8,
        source: "GroupMetadataManager.classicGroupSyncToClassicGroup",
        repair: "store-first-assignment",
        failure: "a new coordinator loads an assignment that the members never received",
        former: "if a group leader sends two assignments in one generation, the next coordinator \
                 loads the one that the members have received",
    }
    ReplaceLeaderAtOnce {
        edition: 3, revision: 7,
        source: "ClassicGroup.remove",
        former: "a new member becomes the leader of a classic group whose leader has left",
    }
    DropSyncOfLeavingMember {
        edition: 3, revision: 7,
        source: "GroupMetadataManager.removeCurrentMemberFromClassicGroup",
        former: "a removed member receives a response to its pending SyncGroup request",
    }
    ExpireDespitePendingMember {
        edition: 3, revision: 7,
        source: "GroupMetadataManager.maybeDeleteGroup",
        former: "an empty group does not expire while a member is about to join",
    }
    NewestCommitWins {
        edition: 3, revision: 7,
        source: "OffsetMetadataManager.replayEndTransactionMarker",
        former: "a transaction's offset replaces an offset that was committed or deleted later",
    }
    CheckTopicBeforeMember {
        edition: 3, revision: 8,
        source: "KafkaApis.handleOffsetCommitRequest",
        former: "a commit for unknown partitions returns an error of the group instead of \
                 UNKNOWN_TOPIC_OR_PARTITION",
    }
    CheckTopicBeforeTransaction {
        edition: 3, revision: 10,
        source: "KafkaApis.handleTxnOffsetCommitRequest",
        former: "a TxnOffsetCommit request that names only unknown partitions reaches the \
                 coordinators",
    }
    PendingOffsetsBelongToGroup {
        edition: 3, revision: 7,
        source: "OffsetMetadataManager.deleteAllOffsets",
        former: "the deletion and expiry of offsets ignore the offsets of open transactions",
    }
    SendAssignmentOnce {
        edition: 3, revision: 7,
        source: "GroupMetadataManager.consumerGroupHeartbeat",
        repair: "repeat-assignment",
        failure: "a KIP-848 member that misses a heartbeat response does not get its assignment \
                  again",
        former: "the coordinator repeats a KIP-848 assignment until the member acknowledges it",
    }
    SendShareAssignmentOnce {
        edition: 0, revision: 0,
        source: "GroupMetadataManager.shareGroupHeartbeat",
        repair: "repeat-share-assignment",
        failure: "a late heartbeat receives a share consumer's new assignment, so no member reads the \
                  added partitions",
        page: "late-share-heartbeat",
        former: "the coordinator repeats the assignment of a share consumer that has an old epoch",
    }
    RejectStaticRejoin {
        edition: 3, revision: 7,
        source: "GroupMetadataManager.throwIfInstanceIdIsUnreleased",
        repair: "accept-static-rejoin",
        failure: "a static KIP-848 member is rejected because of its own instance ID",
        page: "own-instance-id",
        former: "a static KIP-848 member can join again after it has missed a response or has \
                 been fenced",
    }
    RevokeUnsubscribedTopics {
        edition: 3, revision: 7,
        source: "CurrentAssignmentBuilder.updateCurrentAssignment",
        former: "a KIP-848 member keeps the partitions of a topic until the next assignment after \
                 it unsubscribes",
    }
    ReturnRevokedPartition {
        edition: 3, revision: 7,
        source: "CurrentAssignmentBuilder.computeNextAssignment",
        former: "a KIP-848 member waits one more heartbeat for a partition that it has just \
                 revoked",
    }
    PersistAssignmentTime {
        edition: 3, revision: 7,
        source: "GroupMetadataManager.canComputeNextTargetAssignment",
        former: "a coordinator failover ends the assignment interval",
    }
    BalanceBySingleMoves {
        edition: 3, revision: 7,
        source: "UniformHeterogeneousAssignmentBuilder",
        former: "the `uniform` assignor balances different subscriptions better than Kafka does",
    }
    MissingTopicCountsInSubscription {
        edition: 3, revision: 8,
        source: "ConsumerGroup.subscriptionType",
        former: "the uniform assignor treats two subscriptions as equal if they differ only in \
                 topics that do not exist",
    }
    CheckGroupSizeFirst {
        edition: 3, revision: 7,
        source: "GroupMetadataManager.throwIfConsumerGroupIsFull",
        former: "a removed member of a full KIP-848 group gets UNKNOWN_MEMBER_ID",
    }
    WaitForTargetEpoch {
        edition: 3, revision: 7,
        source: "GroupMetadataManager.classicGroupHeartbeatToConsumerGroup",
        repair: "rejoin-at-group-epoch",
        failure: "a KIP-848 group with only classic members leaves partitions unassigned",
        page: "only-classic-members",
        former: "a KIP-848 group that has only classic members rebalances after one of them \
                 leaves",
    }
    DowngradeWithoutAssigning {
        edition: 3, revision: 7,
        source: "GroupMetadataManager.classicGroupJoinToConsumerGroup",
        former: "a static member that downgrades its group first triggers a new assignment",
    }
    ReplacementJoinsLast {
        edition: 3, revision: 9,
        source: "ClassicGroup.fromConsumerGroup",
        former: "the static member that causes a downgrade can become the group leader, although \
                 the group has other members",
    }
    DescribeUnrevokedPartitions {
        edition: 3, revision: 7,
        source: "ConsumerGroupMember.asConsumerGroupDescribeMember",
        former: "the description of a KIP-848 member omits the partitions that it still has to \
                 revoke",
    }
    UpgradeNeedsAssignor {
        edition: 3, revision: 7,
        source: "ConsumerGroup.fromClassicGroup",
        repair: "upgrade-while-forming",
        failure: "a KIP-848 member fails if it joins during a classic group's first rebalance",
        page: "join-during-first-rebalance",
        former: "a KIP-848 member can join a classic group during that group's first rebalance",
    }
    FailedUpgradeKeepsNewMember {
        edition: 3, revision: 8,
        source: "GroupMetadataManager.convertToConsumerGroup",
        former: "after a failed upgrade, a new classic member expires after its session timeout \
                 instead of five minutes",
    }
    FailedUpgradeKeepsSessions {
        edition: 3, revision: 10,
        source: "ClassicGroup.completeAllJoinFutures",
        former: "a failed upgrade restarts the sessions of the classic members whose requests it \
                 rejects",
    }
    RejectedUpgradeEndsRequests {
        edition: 3, revision: 8,
        source: "GroupMetadataManager.convertToConsumerGroup",
        former: "if a classic group has no room for a KIP-848 member, its pending JoinGroup and \
                 SyncGroup requests are not rejected",
    }
    ClassicMemberInheritsAssignor {
        edition: 3, revision: 8,
        source: "GroupMetadataManager.classicGroupJoinToConsumerGroup",
        former: "a static classic member does not inherit the `group.remote.assignor` of the \
                 KIP-848 member that it replaces",
    }
    TransactionalCommitIsNoHeartbeat {
        edition: 3, revision: 7,
        source: "OffsetMetadataManager.commitTransactionalOffset",
        former: "a transactional offset commit extends the session of a classic member",
    }
    LoadWithGroupSessionTimeout {
        edition: 3, revision: 7,
        source: "GroupMetadataManager.onLoaded",
        former: "a new coordinator applies a classic member's own session timeout in a KIP-848 \
                 group",
    }
    RejectedJoinHidesOffsets {
        edition: 3, revision: 7,
        source: "GroupMetadataManager.maybeDeleteEmptyConsumerGroup",
        repair: "keep-offsets-visible",
        failure: "an empty KIP-848 group hides its offsets after it has rejected a JoinGroup \
                  request",
        former: "an empty KIP-848 group keeps its offsets visible after it has rejected a \
                 JoinGroup request",
    }
    RejectedJoinWritesNothing {
        edition: 3, revision: 8,
        source: "GroupMetadataManager.classicGroupJoinToClassicGroup",
        former: "an empty KIP-848 group that a rejected JoinGroup request has deleted does not \
                 return after a failover",
    }
    CommitKeepsDeletedGroup {
        edition: 3, revision: 10,
        source: "OffsetMetadataManager.commitOffset",
        former: "an offset commit writes the tombstones of a group that a rejected JoinGroup \
                 request has deleted",
    }
    StopUnsubscribedTopics {
        edition: 3, revision: 7,
        source: "SubscriptionState.isFetchableAndSubscribed",
        former: "a consumer reads a topic until its partitions are revoked, even after it has \
                 subscribed to other topics",
    }
    FetchErrorIsNotFinal {
        edition: 3, revision: 9,
        source: "FetchCollector.handleInitializeErrors",
        former: "a consumer stops reading a partition after a non-retriable Fetch error",
    }
    StickyMovesOnePartition {
        edition: 3, revision: 9,
        source: "AbstractStickyAssignor.GeneralAssignmentBuilder",
        former: "the clients' sticky assignors balance different subscriptions better than \
                 Kafka's do",
    }
    ThrottlePatternResolution {
        edition: 3, revision: 9,
        source: "GroupMetadataManager.maybeUpdateRegularExpressions",
        former: "a coordinator matches new topics against the patterns of a KIP-848 group at \
                 once, instead of at most every ten seconds",
    }
    ResolvePatternsAfterHeartbeat {
        edition: 3, revision: 10,
        source: "GroupMetadataManager.maybeUpdateRegularExpressions",
        former: "a coordinator resolves a new pattern at once, instead of after the heartbeat \
                 and at most every ten seconds",
    }
    NewPatternKeepsMetadata {
        edition: 3, revision: 11,
        source: "GroupMetadataManager.consumerGroupHeartbeat",
        former: "an unresolved pattern can bump the group epoch, and members with different \
                 subscriptions can be assigned as if they had the same one",
    }
    SuccessorTakesRevokedPartition {
        edition: 3, revision: 11,
        source: "CurrentAssignmentBuilder.computeNextAssignment",
        former: "a restarted static member needs another rebalance for a partition that it was \
                 revoking",
    }
    DowngradeStartsNoTimers {
        edition: 3, revision: 11,
        source: "GroupMetadataManager.classicGroupJoinToConsumerGroup",
        former: "a static member that has downgraded its group can time out after the next upgrade",
    }
    ResetAssignmentEpochs {
        edition: 3, revision: 11,
        source: "ConsumerGroupMember.resetAssignedPartitionsEpochsToZero",
        former: "the oldest epoch that may commit a partition stays the same when a static member \
                 leaves, or when a revoked partition returns",
    }
    StoreSubscriptionType {
        edition: 3, revision: 12,
        source: "ConsumerGroup.maybeUpdateGroupSubscriptionType",
        former: "while a pattern is unresolved or has just been dropped, the assignor can decide \
                 differently than Kafka whether all members have the same subscription",
    }
    RefreshOnlySubscribedTopics {
        edition: 3, revision: 12,
        source: "GroupMetadataManager.onMetadataUpdate",
        former: "a change of any topic makes a KIP-848 group notice that a member has dropped a \
                 pattern",
    }
    ResolveAfterDroppedPattern {
        edition: 3, revision: 12,
        source: "GroupMetadataManager.maybeUpdateRegularExpressions",
        former: "a heartbeat that drops a pattern does not cause a resolution of the other patterns",
    }
    ResolveAfterDeletedTopic {
        edition: 3, revision: 12,
        source: "GroupMetadataManager.onMetadataUpdate",
        former: "a new topic causes no resolution of the patterns if it has been deleted again",
    }
    PersistResolvedPatterns {
        edition: 3, revision: 12,
        source: "GroupMetadataManager.handleRegularExpressionsResult",
        former: "a new coordinator resolves the patterns of a KIP-848 group at once, instead of \
                 loading their topics",
    }
    PatternNeedsDescribe {
        edition: 3, revision: 14,
        source: "TopicRegexResolver.filterTopicDescribeAuthorizedTopics",
        former: "the pattern of a KIP-848 member matches topics that its user may not describe",
    }
    TrustOwnedPartitions {
        edition: 3, revision: 12,
        source: "GroupMetadataManager.classicGroupJoinToConsumerGroup",
        former: "a KIP-848 group ignores the partitions that a classic member claims for an older \
                 generation, and reassigns them without a revocation",
    }
    NewMemberExtendsNextDelay {
        edition: 3, revision: 12,
        source: "GroupMetadataManager.tryCompleteInitialRebalanceElseSchedule",
        former: "a member that joins too late to extend the initial rebalance delay does not \
                 extend the group's next initial delay",
    }
    RestoreUnstoredMemberId {
        edition: 3, revision: 12,
        source: "GroupMetadataManager.updateStaticMemberThenRebalanceOrCompleteJoin",
        former: "a static member stays fenced although the coordinator could not store the ID of \
                 its replacement",
    }
    AwaitRecentRecord {
        edition: 3, revision: 7,
        source: "OffsetFetcherUtils.handleListOffsetResponse",
        repair: "reset-to-log-end",
        failure: "with `auto.offset.reset=by_duration`, a consumer has no position until a \
                  record is recent enough",
        former: "`auto.offset.reset=by_duration` starts at the log end if no record is recent \
                 enough",
    }
    AssignCommitsWhenDue {
        edition: 3, revision: 7,
        source: "ClassicKafkaConsumer.assign",
        former: "`assign` auto-commits before `auto.commit.interval.ms` has elapsed",
    }
    RetryWithLatestPositions {
        edition: 3, revision: 7,
        source: "CommitRequestManager.autoCommitSyncBeforeRebalanceWithRetries",
        repair: "retry-same-positions",
        failure: "a retried auto-commit includes records that were not processed",
        page: "early-auto-commit",
        former: "a KIP-848 member retries the commit before a revocation with its original \
                 positions",
    }
    ReconcileDuringHeartbeat {
        edition: 3, revision: 7,
        source: "AbstractMembershipManager.maybeReconcile",
        repair: "await-heartbeat-response",
        failure: "a retried heartbeat gives a partition two owners",
        page: "retried-heartbeat",
        former: "a KIP-848 member takes no partition while a heartbeat that omits the partition \
                 is in flight",
    }
    UnknownErrorIsFatal {
        edition: 3, revision: 7,
        source: "AbstractHeartbeatRequestManager.onErrorResponse",
        former: "a KIP-848 member retries a heartbeat after UNKNOWN_SERVER_ERROR",
    }
    CommitTimesOutInFlight {
        edition: 3, revision: 7,
        source: "ConsumerCoordinator.commitOffsetsSync",
        former: "`commitSync` waits beyond `default.api.timeout.ms` for a request in flight",
    }
    CloseAwaitsJoin {
        edition: 3, revision: 8,
        source: "AbstractCoordinator.close",
        former: "a classic consumer that sends no LeaveGroup request exits without waiting for \
                 its JoinGroup request",
    }
    PollTimeoutNeedsCoordinator {
        edition: 3, revision: 8,
        source: "AbstractCoordinator.HeartbeatThread",
        former: "a classic consumer abandons its membership after `max.poll.interval.ms` even \
                 while it has no coordinator to which it could send LeaveGroup",
    }
    LookupBackoffOnWallClock {
        edition: 3, revision: 8,
        source: "RequestState.canSendRequest",
        former: "a KIP-848 member can find a new coordinator while its clock is set back",
    }
    ConsumerThreadsRace {
        edition: 3, revision: 8,
        source: "AsyncKafkaConsumer.poll",
        former: "after a clock jump or a pause, a consumer's background thread always runs before \
                 the application",
    }

    // Share groups
    SharePollInterval {
        edition: 3, revision: 3,
        source: "AbstractHeartbeatRequestManager.poll",
        former: "share consumers ignore `max.poll.interval.ms`",
    }
    ShareFetchQuota {
        edition: 3, revision: 3,
        source: "KafkaApis.handleShareFetchRequest",
        former: "`consumer_byte_rate` does not limit share consumers",
    }
} }; }

pub(super) use with_group_rules;
