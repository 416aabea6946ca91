//! The table of rules, from which the list in `book/src/editions.md` is generated.
//!
//! Invariant: the edition, the revision, the profile and both behaviors of a released rule never
//! change, because saved runs depend on them. A further correction is a new row.

use super::RuleInfo;
use crate::config::Profile;

macro_rules! rules {
    (@optional) => { None };
    (@optional $value:expr) => { Some($value) };
    ($($name:ident {
        edition: $edition:literal, revision: $revision:literal, $(profile: $profile:ident,)?
        $(source: $source:literal,)?
        former: $former:literal,
    })*) => {
        /// A correction of the simulator.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum Rule {
            $(#[doc = concat!("Without this rule, ", $former, ".")] $name,)*
        }

        impl Rule {
            pub const ALL: &[Self] = &[$(Self::$name),*];

            #[must_use]
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$name => stringify!($name),)*
                }
            }

            #[must_use]
            pub fn info(self) -> RuleInfo {
                match self {
                    $(Self::$name => RuleInfo {
                        edition: $edition,
                        revision: $revision,
                        profile: rules!(@optional $(Profile::$profile)?),
                        source: rules!(@optional $($source)?),
                        former: $former,
                    },)*
                }
            }
        }
    };
}

rules! {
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
    SchedulerFlushInterval {
        edition: 3, revision: 3,
        source: "KafkaConfig.logFlushIntervalMs",
        former: "`log.flush.scheduler.interval.ms` is not the default of `flush.ms`",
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
    TransactionEventWithBatch {
        edition: 3, revision: 4,
        former: "a failed index write omits a transaction's event from the trace",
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

    // The metadata quorum
    FixedQuorumFetchWait {
        edition: 3, revision: 3, profile: Kafka,
        source: "KafkaRaftClient.MAX_FETCH_WAIT_MS",
        former: "a quorum fetch waits for a quarter of `controller.quorum.fetch.timeout.ms` \
                 instead of 500 ms",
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

    // Consumer groups
    GroupErrors {
        edition: 3, revision: 3,
        source: "GroupCoordinatorService",
        former: "a loading coordinator rejects heartbeats, and invalid group requests get other \
                 errors than in Kafka",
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
}
