//! The table of rules, from which the list in `book/src/editions.md` is generated. The rules for
//! groups are in `group_table`.
//!
//! Invariant: the edition, the revision, the profile and both behaviors of a released rule never
//! change, because saved runs depend on them. A further correction is a new row.

use super::declaration::rules;
use super::group_table::with_group_rules;
use super::{KafkaFailure, RuleInfo};
use crate::config::Profile;

with_group_rules! {
    // Time
    SkipIdleTime {
        edition: 3, revision: 3,
        former: "every heartbeat of an idle cluster is simulated",
    }
    WallClockTimeouts {
        edition: 3, revision: 3,
        source: "Timer.update",
        former: "a clock jump affects no session or request timeout",
    }
    PollNoticesClockJump {
        edition: 3, revision: 7,
        source: "Timer.update",
        former: "a consumer whose clock has jumped backward does not notice that the clock is \
                 corrected",
    }
    SkipDespiteProducerClock {
        edition: 3, revision: 7,
        former: "no idle time is skipped while a producer's clock is behind its highest reading",
    }

    // Servers and their settings
    UncontrolledShutdown {
        edition: 3, revision: 3,
        source: "BrokerServer.shutdown",
        former: "brokers ignore `controlled.shutdown.enable`",
    }
    CloseIdleConnections {
        edition: 3, revision: 3,
        source: "Selector.maybeCloseOldestConnection",
        former: "brokers do not close the idle connections of simulated clients",
    }
    ResetAfterLostAcknowledgment {
        edition: 3, revision: 13,
        former: "a restarted host does not reset a connection when TCP retransmits a request that \
                 it had received before",
    }
    SchedulerFlushInterval {
        edition: 3, revision: 3,
        source: "KafkaConfig.logFlushIntervalMs",
        former: "`log.flush.scheduler.interval.ms` is not the default of `flush.ms`",
    }
    FlushAfterInitialDelay {
        edition: 3, revision: 12,
        source: "LogManager.startupWithConfigOverrides",
        repair: "flush-from-startup",
        failure: "a broker ignores `flush.ms` for `log.initial.task.delay.ms` after it starts",
        former: "a broker applies `flush.ms` before `log.initial.task.delay.ms` has passed",
    }
    FlushAfterMarker {
        edition: 3, revision: 6,
        source: "UnifiedLog.append",
        former: "a leader ignores `flush.messages` when it appends a transaction marker",
    }
    MinimumMetadataVersion {
        edition: 3, revision: 3,
        source: "MetadataVersion.MINIMUM_VERSION",
        former: "Kafka 4 starts with a `metadata.version` below 3.3",
    }
    ReleaseTopicDefaults {
        edition: 3, revision: 3,
        source: "KafkaConfig.extractLogConfigMap",
        former: "an upgrade to Kafka 4 does not limit timestamps in the future",
    }
    ApplyPartitionsBeforeConfigs {
        edition: 3, revision: 7,
        source: "BrokerMetadataPublisher.onMetadataUpdate",
        repair: "apply-settings-first",
        failure: "a leader applies a smaller ISR before an earlier rise of \
                  `min.insync.replicas`, and commits a record that an eligible replica lacks",
        page: "raised-min-isr",
        former: "a broker applies a topic's settings and its partition changes in the order of the \
                 metadata log, so lowering `min.insync.replicas` can advance the high watermark at \
                 once",
    }

    // Logs
    TruncateProducerSnapshots {
        edition: 3, revision: 4,
        source: "ProducerStateManager.truncateAndReload",
        former: "producer snapshots survive a truncation, so a retry can be acknowledged but not \
                 stored",
    }
    InvalidTimestampFirst {
        edition: 3, revision: 4,
        source: "LogValidator.processRecordErrors",
        former: "a batch with a missing key and an invalid timestamp fails with `INVALID_RECORD`",
    }
    CheckpointDeletedLog {
        edition: 3, revision: 4,
        source: "LogManager.asyncDelete",
        former: "a deleted log stays in the cleaner checkpoint",
    }
    FailedDeletionIsNotFatal {
        edition: 3, revision: 10,
        source: "LogManager.asyncDelete",
        former: "a broker halts if it cannot delete a log, instead of taking that log directory \
                 offline",
    }
    TransactionEventWithBatch {
        edition: 3, revision: 4,
        former: "a failed index write omits a transaction's event from the trace",
    }
    RetainLastDataBatch {
        edition: 3, revision: 7,
        source: "Cleaner.cleanInto",
        former: "the cleaner keeps a producer's last marker instead of its last data batch, even \
                 after the producer has expired",
    }
    MaxTimestampBelowLogStart {
        edition: 3, revision: 7,
        source: "UnifiedLog.fetchOffsetByTimestamp",
        former: "the lookup of the largest timestamp finds nothing if that record is below the \
                 log start offset",
    }
    RollBeforeSequenceCheck {
        edition: 3, revision: 8,
        source: "UnifiedLog.append",
        former: "a duplicate batch or a batch with a wrong sequence number rolls no segment, so \
                 retention and compaction can start later",
    }
    SearchOneSegment {
        edition: 3, revision: 8,
        source: "UnifiedLog.searchOffsetInLocalLog",
        repair: "search-all-segments",
        failure: "the lookup of a timestamp finds nothing if the matching records of one segment \
                  were deleted or compacted",
        former: "the lookup of a timestamp continues in the next segment if the matching records \
                 of a segment have been deleted or compacted",
    }
    StableOffsetAtBatchStart {
        edition: 3, revision: 7,
        source: "UnifiedLog.maybeIncrementFirstUnstableOffset",
        former: "the latest offset for `read_committed` is never below the log start offset",
    }
    SnapshotKeepsOneBatch {
        edition: 3, revision: 7,
        source: "ProducerStateManager.takeSnapshot",
        repair: "remember-five-batches",
        failure: "a restarted broker recognizes only a producer's last batch, so earlier ones \
                  are stored twice",
        page: "forgotten-batches",
        former: "a restarted broker recognizes the retries of five batches of a producer, not \
                 only of the last one",
    }
    TruncationReloadsSnapshot {
        edition: 3, revision: 8,
        source: "ProducerStateManager.truncateAndReload",
        former: "after a truncation, a broker recognizes the retries of five batches of a \
                 producer, even if they precede the latest producer snapshot",
    }
    DiscardSnapshotAtLogStart {
        edition: 3, revision: 9,
        source: "ProducerStateManager.truncateAndReload",
        repair: "remember-deleted-producers",
        failure: "a restarted broker forgets the producers of deleted records",
        former: "a restarted broker remembers the producers of deleted records, even without a \
                 snapshot after the log start offset",
    }
    CleanerIgnoresInitialDelay {
        edition: 3, revision: 9,
        source: "LogManager.startupWithConfigOverrides",
        former: "a broker compacts no log until `log.initial.task.delay.ms` has passed",
    }
    ProducerExpiryTimer {
        edition: 3, revision: 14,
        source: "UnifiedLog.removeExpiredProducers",
        former: "producer state expires at a retention check, and brokers ignore \
                 `producer.id.expiration.check.interval.ms`",
    }
    KeepGapBetweenSegments {
        edition: 3, revision: 9,
        source: "LogLoader.recoverLog",
        repair: "truncate-at-gap",
        failure: "a follower rejoins the ISR with a gap in its log",
        page: "segment-gap",
        former: "if a power failure has removed the last batches of a closed segment, the log \
                 ends there instead of continuing with the next segment",
    }
    DuplicateLogIsFatal {
        edition: 3, revision: 9,
        source: "LogManager.loadLog",
        repair: "ignore-second-log",
        failure: "a broker with two logs of the same partition does not start",
        former: "a broker starts although it has two logs of the same partition",
    }
    KeepFollowerProgress {
        edition: 3, revision: 7,
        source: "Replica.resetReplicaState",
        repair: "reset-follower-progress",
        failure: "a reelected leader commits records that an in-sync follower has truncated",
        page: "stale-follower-progress",
        former: "a leader forgets its followers' offsets if another broker may have been the \
                 leader in between",
    }
    FetchWithoutEpochIsEligible {
        edition: 3, revision: 9,
        source: "Partition.isBrokerEpochIsrEligible",
        repair: "require-broker-epoch",
        failure: "a follower joins the ISR through a fetch that it sent before it registered, \
                  even if it has restarted since",
        former: "a follower cannot join the ISR, or hold back the high watermark from outside \
                 it, until it fetches with its broker epoch",
    }
    DeletionAwaitsFirstFetch {
        edition: 3, revision: 8,
        source: "Partition.lowWatermarkIfLeader",
        former: "a DeleteRecords request for offset 0 does not wait for a follower that has never \
                 fetched from the leader",
    }
    KnownMetadataAdvancesHighWatermark {
        edition: 3, revision: 9,
        source: "Partition.makeLeader",
        former: "a leader does not recompute its high watermark when it receives the metadata of \
                 an ISR change that it already knows",
    }
    MetadataDiscardsProposal {
        edition: 3, revision: 7,
        source: "Partition.makeLeader",
        repair: "keep-isr-proposal",
        failure: "a leader discards its pending ISR change, and the controller still applies it",
        page: "discarded-isr-proposal",
        former: "a leader keeps its pending ISR change when the metadata of its previous change \
                 arrives",
    }

    SessionOmitsUnchangedOffsets {
        edition: 3, revision: 13,
        source: "CachedPartition.maybeUpdateResponseData",
        repair: "repeat-leader-offsets",
        failure: "a follower that has truncated its log misses the log start offset, so deleted \
                  records return",
        page: "deleted-record-returns",
        former: "a follower that has truncated its log learns the high watermark and the log start \
                 offset from its next fetch, even if the partition has not changed",
    }
    StopFetchingInShutdown {
        edition: 3, revision: 13,
        source: "ReplicaManager.applyLocalFollowersDelta",
        former: "a broker in controlled shutdown keeps fetching after it has left the ISR",
    }

    // The controller

    NormalizeConfigValues {
        edition: 3, revision: 3,
        source: "ConfigDef.parseType",
        former: "a dynamic setting is rejected in another spelling, such as `TRUE`",
    }
    ConfigConstraints {
        edition: 3, revision: 3, profile: Kafka,
        source: "ControllerConfigurationValidator.validate",
        former: "dynamic settings can violate the constraints between keys",
    }
    LimitConfigValueLength {
        edition: 3, revision: 4,
        source: "ConfigurationControlManager",
        former: "a dynamic setting can be longer than 32,767 characters",
    }
    ValidateByDefinitions {
        edition: 3, revision: 14,
        source: "DynamicBrokerConfig.validateConfigs",
        former: "the controller validates only the simulated settings, by the simulator's own \
                 ranges, and a service's admin client may use segments below 1 MiB",
    }
    ConfigureControllerNodes {
        edition: 3, revision: 4,
        source: "QuorumController.ConfigResourceExistenceChecker",
        former: "a controller's node has no dynamic settings unless it is a registered broker",
    }
    NodeUncleanElection {
        edition: 3, revision: 4,
        source: "ConfigurationControlManager.getTopicConfig",
        former: "elections ignore `unclean.leader.election.enable` on the controller's node",
    }
    HideUnappliedCommit {
        edition: 3, revision: 4,
        former: "a controller that halts during its activation omits metadata events from the \
                 trace",
    }
    LastKnownLeaderInIsr {
        edition: 3, revision: 5,
        source: "PartitionChangeBuilder.maybeUpdateLastKnownLeader",
        former: "a leaderless partition has a last known leader only if its ISR is empty",
    }
    ClearedElrStaysIndexed {
        edition: 3, revision: 12,
        source: "ReplicationControlManager.removeTopicElrs",
        repair: "forget-cleared-elr",
        failure: "an unclean restart causes an election in a partition whose ELR was cleared",
        former: "an unclean restart causes no election in a partition whose ELR contained the \
                 broker until `min.insync.replicas` changed",
    }
    LastKnownLeaderMayBeRemoved {
        edition: 3, revision: 10,
        source: "PartitionChangeBuilder.maybeUpdateLastKnownLeader",
        former: "a replica that a reassignment removes is not recorded as the last known leader",
    }
    RemovedReplicaStaysEligible {
        edition: 3, revision: 7,
        source: "PartitionChangeBuilder.maybePopulateTargetElr",
        repair: "prune-elr",
        failure: "a removed replica stays eligible for election, so its partition gets no leader",
        page: "removed-eligible-replica",
        former: "a reassignment removes a replica from the eligible leader replicas",
    }
    MinIsrOfFirstPartition {
        edition: 3, revision: 9,
        source: "ReplicationControlManager.getTopicEffectiveMinIsr",
        former: "the controller limits `min.insync.replicas` to each partition's own number of \
                 replicas, instead of that of the topic's first partition",
    }
    SessionOutlivesShutdown {
        edition: 3, revision: 9,
        source: "ClusterControlManager.registerBroker",
        former: "after a controlled shutdown, a broker can register before its session ends",
    }
    SessionStartsWithHeartbeat {
        edition: 3, revision: 9,
        source: "ClusterControlManager.activate",
        former: "a registration or a controller failover starts a session for a fenced broker, \
                 which delays the registration after a restart",
    }
    AcceptLateIsrChange {
        edition: 0, revision: 0,
        source: "ReplicationControlManager.alterPartition",
        repair: "reject-late-isr-change",
        failure: "the controller applies a late ISR change that its leader has abandoned",
        page: "late-isr-change",
        former: "the controller rejects an AlterPartition request that arrives after its retry",
    }
    AcceptLateRegistration {
        edition: 0, revision: 0,
        source: "ClusterControlManager.registerBroker",
        repair: "reject-late-registration",
        failure: "a late registration from before a restart locks the running broker out of the \
                  cluster",
        page: "late-registration",
        former: "the controller rejects the registration of an earlier incarnation of a broker",
    }
    CheckSessionsPeriodically {
        edition: 3, revision: 14, profile: Kafka,
        source: "QuorumController.maybeFenceStaleBrokerPeriodNs",
        former: "the controller fences a broker as soon as its session expires, instead of at the \
                 next of eight checks per `broker.session.timeout.ms`",
    }
    ShutdownFollowsSessions {
        edition: 3, revision: 9,
        source: "BrokerHeartbeatManager.calculateNextBrokerState",
        former: "a controlled shutdown waits for the other brokers after a controller failover, \
                 and does not wait for the next heartbeat of a broker that was just unfenced",
    }
    AwaitRemovedAddition {
        edition: 3, revision: 7,
        source: "PartitionReassignmentReplicas.maybeCompleteReassignment",
        repair: "complete-overlapping-reassignment",
        failure: "a reassignment never completes if it removes a replica that an earlier one is \
                  still adding",
        former: "a reassignment can complete although it removes a replica that an earlier one is \
                 still adding",
    }

    // The metadata quorum
    FixedQuorumFetchWait {
        edition: 3, revision: 3, profile: Kafka,
        source: "KafkaRaftClient.MAX_FETCH_WAIT_MS",
        former: "a quorum fetch waits for a quarter of `controller.quorum.fetch.timeout.ms` \
                 instead of 500 ms",
    }
    DiscardUnreadableQuorumState {
        edition: 3, revision: 9,
        former: "a broker whose `quorum-state` file is damaged halts at every start",
    }
    SnapshotForEmptyLog {
        edition: 3, revision: 4,
        source: "KafkaRaftClient.tryCompleteFetchRequest",
        former: "a replica with an empty metadata log fetches records although a snapshot exists",
    }
    LeaderInFetchResponse {
        edition: 3, revision: 4,
        source: "KafkaRaftClient.buildFetchResponse",
        former: "the response to a successful quorum fetch does not name the leader",
    }
    RepeatVoteWithoutDirectory {
        edition: 3, revision: 4,
        source: "unattachedOrProspectiveCanGrantVote",
        former: "a stored vote without a directory ID is not repeated for a candidate that has one",
    }
    RequireVoterDirectory {
        edition: 3, revision: 4,
        source: "KafkaRaftClient.handleUpdateVoterRequest",
        former: "UpdateRaftVoter accepts a voter without a directory ID",
    }
    ObserverKeepsLeader {
        edition: 3, revision: 7,
        source: "KafkaRaftClient.pollFollowerAsObserver",
        repair: "observer-grants-pre-votes",
        failure: "a new voter that does not know its role yet rejects every pre-vote, so the \
                  controllers get no leader",
        former: "a new voter that does not know its role yet grants pre-votes after its fetch \
                 timeout",
    }

    // Producers and transactions
    ReleaseUnsentSequences {
        edition: 3, revision: 3,
        source: "Sender.sendProducerData",
        former: "a producer can stall after a network partition that outlasts \
                 `delivery.timeout.ms`",
    }
    SleepInPoll {
        edition: 3, revision: 4, profile: Kafka,
        source: "NetworkClient.poll",
        former: "a producer detects a request timeout immediately instead of when its sender wakes \
                 up",
    }
    ValidateProducerIdBlocks {
        edition: 3, revision: 4,
        source: "RPCProducerIdManager.sanityCheckResponse",
        former: "a broker accepts overlapping blocks of producer IDs, and retries without a \
                 backoff",
    }
    EmptyTransactionStartTime {
        edition: 3, revision: 4,
        source: "TransactionMetadata.prepareAbortOrCommit",
        former: "aborting an empty transaction does not set its start time",
    }
    RetryOnlyFinalWrite {
        edition: 3, revision: 5,
        source: "TransactionMarkerChannelManager.txnLogAppendRetryQueue",
        former: "a transaction coordinator resends the markers if its final write times out",
    }
    BumpEpochAfterLastRetry {
        edition: 3, revision: 6,
        source: "TransactionManager.handleFailedBatch",
        former: "an idempotent producer with few `retries` never recovers from a gap in its \
                 sequence numbers",
    }
    AbandonHandshakeOnClose {
        edition: 3, revision: 6,
        former: "a request that counts as unsent is delivered if its connection is established at \
                 the moment of its timeout",
    }
    RefreshAfterReplacement {
        edition: 3, revision: 6,
        former: "a transactional producer never refreshes its metadata again if the application \
                 recreates it during a Metadata request",
    }
    FenceBeforeVerification {
        edition: 3, revision: 7,
        source: "UnifiedLog.maybeStartTransactionVerification",
        former: "a leader asks the coordinator about a batch whose epoch it knows to be fenced",
    }
    KeepLowestSequence {
        edition: 3, revision: 7,
        source: "ProducerAppendInfo.checkSequence",
        repair: "ignore-late-duplicate",
        failure: "a late duplicate from a finished transaction fails the next transaction",
        page: "late-duplicate-batch",
        former: "a late duplicate from a finished transaction does not block the next transaction",
    }
    LowestSequenceOutlivesProducer {
        edition: 3, revision: 8,
        source: "ProducerStateManager.removeExpiredProducers",
        former: "when a producer's state expires, a leader also forgets the lowest sequence \
                 number with which that producer has tried to begin a transaction",
    }
    ForgetPreviousEpoch {
        edition: 3, revision: 7,
        source: "TransactionLog.read",
        repair: "store-previous-epoch",
        failure: "a new transaction coordinator fences a producer that retries an epoch bump",
        page: "retried-epoch-bump",
        former: "a new transaction coordinator recognizes the retry of a request that bumped the \
                 epoch",
    }
    SkipLeaderlessMarker {
        edition: 3, revision: 8,
        source: "KRaftMetadataCache.getPartitionLeaderEndpoint",
        repair: "await-marker-leader",
        failure: "a transaction stays open in a partition that had no leader when it ended",
        page: "skipped-marker",
        former: "a transaction completes only when a partition that had no leader has received \
                 its marker",
    }
    UnexpectedMarkerErrorIsFatal {
        edition: 3, revision: 9,
        source: "TransactionMarkerRequestCompletionHandler.onComplete",
        repair: "retry-every-marker",
        failure: "a transaction never completes after an unexpected error for one of its markers",
        former: "a transaction coordinator resends a marker after an unexpected error, such as \
                 MESSAGE_TOO_LARGE",
    }
    LoadUncommittedTransactions {
        edition: 3, revision: 7,
        source: "TransactionStateManager.loadTransactionMetadata",
        repair: "await-transaction-log",
        failure: "a new transaction coordinator acts on an uncommitted decision, so a \
                  transaction is partly committed",
        page: "partial-commit",
        former: "a new transaction coordinator waits until its whole log is committed",
    }
    RetryConcurrentTransactions {
        edition: 3, revision: 7,
        source: "ReplicaManager.handleProduceAppend",
        former: "a leader returns CONCURRENT_TRANSACTIONS without retrying for 100 ms, which uses \
                 up `retries`",
    }
    HandshakeBeforeProduce {
        edition: 3, revision: 7,
        source: "NetworkClient.isReady",
        former: "a producer sends to a broker that is down or starting, which uses up `retries` \
                 and loses records with `acks=0`",
    }
    DrainBeforeExpiry {
        edition: 3, revision: 7,
        source: "Sender.sendProducerData",
        former: "a batch that becomes ready and expires at the same time is not sent",
    }
    BlockedApplicationWakesNothing {
        edition: 3, revision: 8,
        source: "KafkaProducer.commitTransaction",
        former: "a producer notices a clock jump when its next record is due, although the \
                 application is blocked in a transactional call",
    }
    GapDuringAbortIsFatal {
        edition: 3, revision: 8,
        source: "TransactionManager.resetTransactionState",
        repair: "bump-epoch-during-abort",
        failure: "with `transaction.version` below 2, a producer fails for good if a batch \
                  expires during an abort",
        former: "with `transaction.version` below 2, a producer remains usable if a batch expires \
                 during an abort",
    }
    WrapRetriableError {
        edition: 3, revision: 7,
        source: "TransactionManager.maybeTransitionToErrorState",
        former: "the unsent records of a failed transaction get the retriable error of the failed \
                 batch",
    }
    FailAuthentication {
        edition: 3, revision: 14,
        source: "Metadata.fatalError",
        former: "a send that needs metadata waits for `max.block.ms` although a broker has rejected \
                 the producer's credentials",
    }

    // Faults
    SkipAfterClosedConnection {
        edition: 3, revision: 14,
        former: "no idle time is skipped once a connection has been closed while one of its \
                 acknowledgments was lost",
    }
    RestoreAclsAgain {
        edition: 3, revision: 14,
        former: "a late DeleteAcls request of a random fault can revoke a permission for good",
    }
    UnblockSetup {
        edition: 3, revision: 14,
        former: "a random fault can keep the scenario's topics from being created for longer than \
                 20 s",
    }
}
