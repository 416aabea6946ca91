//! The table of Kafka's errors, which generates [`ErrorCode`]. To add an error, add its row in
//! numeric order.
//!
//! Invariant: saved traces contain the numbers, so a row is never removed.

use thiserror::Error;

macro_rules! error_codes {
    (@retriable) => { true };
    (@fatal) => { false };
    ($($(#[doc = $doc:literal])+ $number:literal $code:ident = $name:literal $retriable:ident,)*) => {
        /// The Kafka error codes that the simulator returns or that applications must handle, with
        /// Kafka's names and numbers. A later release may add codes.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Error)]
        #[repr(i16)]
        #[non_exhaustive]
        pub enum ErrorCode { $($(#[doc = $doc])+ #[error($name)] $code = $number),* }

        impl ErrorCode {
            /// All error codes, in numeric order.
            pub const ALL: &[Self] = &[$(Self::$code),*];

            /// Returns Kafka's name for the error.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self { $(Self::$code => $name),* }
            }

            /// Returns whether a retry may succeed (Kafka's `RetriableException`).
            #[inline]
            #[must_use]
            pub fn is_retriable(self) -> bool {
                match self { $(Self::$code => error_codes!(@$retriable)),* }
            }
        }
    };
}

error_codes! {
    /// The server encountered an unexpected error.
    -1 UnknownServerError = "UNKNOWN_SERVER_ERROR" fatal,
    /// The requested offset is outside the range of the log.
    1 OffsetOutOfRange = "OFFSET_OUT_OF_RANGE" fatal,
    /// The record batch is corrupt.
    2 CorruptMessage = "CORRUPT_MESSAGE" retriable,
    /// The broker does not host this topic or partition.
    3 UnknownTopicOrPartition = "UNKNOWN_TOPIC_OR_PARTITION" retriable,
    /// The partition currently has no leader.
    5 LeaderNotAvailable = "LEADER_NOT_AVAILABLE" retriable,
    /// The broker is not the leader of the partition.
    6 NotLeaderOrFollower = "NOT_LEADER_OR_FOLLOWER" retriable,
    /// The request timed out.
    7 RequestTimedOut = "REQUEST_TIMED_OUT" retriable,
    /// The batch is larger than `max.message.bytes`.
    10 MessageTooLarge = "MESSAGE_TOO_LARGE" fatal,
    /// The metadata string of a committed offset is too long.
    12 OffsetMetadataTooLarge = "OFFSET_METADATA_TOO_LARGE" fatal,
    /// The connection closed before a response arrived.
    13 NetworkException = "NETWORK_EXCEPTION" retriable,
    /// The coordinator is still loading its state.
    14 CoordinatorLoadInProgress = "COORDINATOR_LOAD_IN_PROGRESS" retriable,
    /// The coordinator is currently unavailable.
    15 CoordinatorNotAvailable = "COORDINATOR_NOT_AVAILABLE" retriable,
    /// The broker is not the coordinator for the group.
    16 NotCoordinator = "NOT_COORDINATOR" retriable,
    /// The topic name is invalid.
    17 InvalidTopicException = "INVALID_TOPIC_EXCEPTION" fatal,
    /// The write was rejected because the ISR is smaller than `min.insync.replicas`.
    19 NotEnoughReplicas = "NOT_ENOUGH_REPLICAS" retriable,
    /// The records were appended, but the ISR shrank below `min.insync.replicas` before they were
    /// committed.
    20 NotEnoughReplicasAfterAppend = "NOT_ENOUGH_REPLICAS_AFTER_APPEND" retriable,
    /// The `acks` value is not 0, 1 or all.
    21 InvalidRequiredAcks = "INVALID_REQUIRED_ACKS" fatal,
    /// The generation id is not the group's current generation.
    22 IllegalGeneration = "ILLEGAL_GENERATION" fatal,
    /// The member has no protocol in common with the other group members.
    23 InconsistentGroupProtocol = "INCONSISTENT_GROUP_PROTOCOL" fatal,
    /// The group id is invalid.
    24 InvalidGroupId = "INVALID_GROUP_ID" fatal,
    /// The coordinator does not recognize the member id.
    25 UnknownMemberId = "UNKNOWN_MEMBER_ID" fatal,
    /// The session timeout is outside the range that the coordinator allows.
    26 InvalidSessionTimeout = "INVALID_SESSION_TIMEOUT" fatal,
    /// The group is rebalancing, so the member must rejoin.
    27 RebalanceInProgress = "REBALANCE_IN_PROGRESS" fatal,
    /// The offset commit exceeds the maximum batch size.
    28 InvalidCommitOffsetSize = "INVALID_COMMIT_OFFSET_SIZE" fatal,
    /// The client is not authorized to access the topic.
    29 TopicAuthorizationFailed = "TOPIC_AUTHORIZATION_FAILED" fatal,
    /// The client is not authorized to access the group.
    30 GroupAuthorizationFailed = "GROUP_AUTHORIZATION_FAILED" fatal,
    /// The client is not authorized to perform this cluster operation.
    31 ClusterAuthorizationFailed = "CLUSTER_AUTHORIZATION_FAILED" fatal,
    /// The record's timestamp is too far from the broker's clock.
    32 InvalidTimestamp = "INVALID_TIMESTAMP" fatal,
    /// The API version of the request is not supported.
    35 UnsupportedVersion = "UNSUPPORTED_VERSION" fatal,
    /// The topic already exists.
    36 TopicAlreadyExists = "TOPIC_ALREADY_EXISTS" fatal,
    /// A topic needs at least one partition.
    37 InvalidPartitions = "INVALID_PARTITIONS" fatal,
    /// The replication factor exceeds the number of available brokers.
    38 InvalidReplicationFactor = "INVALID_REPLICATION_FACTOR" fatal,
    /// The replica assignment contains a duplicate or unknown broker.
    39 InvalidReplicaAssignment = "INVALID_REPLICA_ASSIGNMENT" fatal,
    /// The configuration value is invalid.
    40 InvalidConfig = "INVALID_CONFIG" fatal,
    /// This node is not the active controller.
    41 NotController = "NOT_CONTROLLER" retriable,
    /// The request is malformed or invalid.
    42 InvalidRequest = "INVALID_REQUEST" fatal,
    /// The request exceeds a per-request limit.
    44 PolicyViolation = "POLICY_VIOLATION" fatal,
    /// The batch's sequence number is out of order, because earlier records from the producer are
    /// missing (KIP-98).
    45 OutOfOrderSequenceNumber = "OUT_OF_ORDER_SEQUENCE_NUMBER" fatal,
    /// The producer's epoch is older than the latest epoch that the partition has seen.
    47 InvalidProducerEpoch = "INVALID_PRODUCER_EPOCH" fatal,
    /// The request is not valid in the transaction's current state.
    48 InvalidTxnState = "INVALID_TXN_STATE" fatal,
    /// The transactional id is assigned to a different producer id.
    49 InvalidProducerIdMapping = "INVALID_PRODUCER_ID_MAPPING" fatal,
    /// The transaction timeout exceeds `transaction.max.timeout.ms`.
    50 InvalidTransactionTimeout = "INVALID_TRANSACTION_TIMEOUT" fatal,
    /// The coordinator is still completing the previous transaction.
    51 ConcurrentTransactions = "CONCURRENT_TRANSACTIONS" retriable,
    /// The transaction marker comes from an outdated transaction coordinator.
    52 TransactionCoordinatorFenced = "TRANSACTION_COORDINATOR_FENCED" fatal,
    /// The client is not authorized to use the transactional id.
    53 TransactionalIdAuthorizationFailed = "TRANSACTIONAL_ID_AUTHORIZATION_FAILED" fatal,
    /// The ACL request failed because the cluster has no authorizer.
    54 SecurityDisabled = "SECURITY_DISABLED" fatal,
    /// The operation was skipped because another part of the request was rejected.
    55 OperationNotAttempted = "OPERATION_NOT_ATTEMPTED" fatal,
    /// The broker encountered a disk error.
    56 KafkaStorageError = "KAFKA_STORAGE_ERROR" retriable,
    /// The broker rejected the client's credentials.
    58 SaslAuthenticationFailed = "SASL_AUTHENTICATION_FAILED" fatal,
    /// A partition reassignment is already in progress.
    60 ReassignmentInProgress = "REASSIGNMENT_IN_PROGRESS" fatal,
    /// The group still has members.
    68 NonEmptyGroup = "NON_EMPTY_GROUP" fatal,
    /// The group does not exist.
    69 GroupIdNotFound = "GROUP_ID_NOT_FOUND" fatal,
    /// Topic deletion is disabled.
    73 TopicDeletionDisabled = "TOPIC_DELETION_DISABLED" fatal,
    /// The request's leader epoch is older than the broker's leader epoch for the partition.
    74 FencedLeaderEpoch = "FENCED_LEADER_EPOCH" retriable,
    /// The request's leader epoch is newer than the broker's leader epoch for the partition.
    75 UnknownLeaderEpoch = "UNKNOWN_LEADER_EPOCH" retriable,
    /// The batch uses an unsupported compression type.
    76 UnsupportedCompressionType = "UNSUPPORTED_COMPRESSION_TYPE" fatal,
    /// The broker epoch does not match the broker's current registration.
    77 StaleBrokerEpoch = "STALE_BROKER_EPOCH" fatal,
    /// The high watermark has not caught up after a leader election, so the leader cannot return
    /// offsets yet (KIP-207).
    78 OffsetNotAvailable = "OFFSET_NOT_AVAILABLE" retriable,
    /// The member must rejoin with the member id that the coordinator assigned (KIP-394).
    79 MemberIdRequired = "MEMBER_ID_REQUIRED" fatal,
    /// The preferred leader is not available.
    80 PreferredLeaderNotAvailable = "PREFERRED_LEADER_NOT_AVAILABLE" retriable,
    /// The group has reached its maximum size.
    81 GroupMaxSizeReached = "GROUP_MAX_SIZE_REACHED" fatal,
    /// Another consumer has joined with the same `group.instance.id` (KIP-345).
    82 FencedInstanceId = "FENCED_INSTANCE_ID" fatal,
    /// No eligible replica is available to become leader.
    83 EligibleLeadersNotAvailable = "ELIGIBLE_LEADERS_NOT_AVAILABLE" retriable,
    /// The preferred replica is already the leader.
    84 ElectionNotNeeded = "ELECTION_NOT_NEEDED" fatal,
    /// No reassignment is in progress for the partition.
    85 NoReassignmentInProgress = "NO_REASSIGNMENT_IN_PROGRESS" fatal,
    /// The offsets cannot be deleted while the group is subscribed to the topic.
    86 GroupSubscribedToTopic = "GROUP_SUBSCRIBED_TO_TOPIC" fatal,
    /// The batch is intact but fails validation because of its record count, its offsets or a
    /// control record (KIP-467).
    87 InvalidRecord = "INVALID_RECORD" fatal,
    /// An open transaction has pending offset commits for the group.
    88 UnstableOffsetCommit = "UNSTABLE_OFFSET_COMMIT" retriable,
    /// The client has exceeded its quota.
    89 ThrottlingQuotaExceeded = "THROTTLING_QUOTA_EXCEEDED" retriable,
    /// A newer producer with the same transactional id has fenced this producer.
    90 ProducerFenced = "PRODUCER_FENCED" fatal,
    /// The user's credential does not exist.
    91 ResourceNotFound = "RESOURCE_NOT_FOUND" fatal,
    /// The voters in the request do not match the voters of the quorum.
    94 InconsistentVoterSet = "INCONSISTENT_VOTER_SET" fatal,
    /// The partition state changed after the request was sent (KIP-497).
    95 InvalidUpdateVersion = "INVALID_UPDATE_VERSION" fatal,
    /// The feature cannot be set to the requested level.
    96 FeatureUpdateFailed = "FEATURE_UPDATE_FAILED" fatal,
    /// The requested snapshot does not exist.
    98 SnapshotNotFound = "SNAPSHOT_NOT_FOUND" fatal,
    /// The requested position is outside the snapshot.
    99 PositionOutOfRange = "POSITION_OUT_OF_RANGE" fatal,
    /// The topic id is unknown.
    100 UnknownTopicId = "UNKNOWN_TOPIC_ID" retriable,
    /// Another incarnation of the broker is already registered.
    101 DuplicateBrokerRegistration = "DUPLICATE_BROKER_REGISTRATION" fatal,
    /// The broker must register before it sends heartbeats.
    102 BrokerIdNotRegistered = "BROKER_ID_NOT_REGISTERED" fatal,
    /// The proposed ISR contains an ineligible replica (KIP-841, KIP-903).
    107 IneligibleReplica = "INELIGIBLE_REPLICA" fatal,
    /// The transactional id does not exist.
    105 TransactionalIdNotFound = "TRANSACTIONAL_ID_NOT_FOUND" fatal,
    /// A new leader was elected while the request was in flight.
    108 NewLeaderElected = "NEW_LEADER_ELECTED" fatal,
    /// The member must rejoin, because its epoch is either newer than the coordinator expects or
    /// too old (KIP-848).
    110 FencedMemberEpoch = "FENCED_MEMBER_EPOCH" fatal,
    /// Another member is still using the `group.instance.id` (KIP-848).
    111 UnreleasedInstanceId = "UNRELEASED_INSTANCE_ID" fatal,
    /// The coordinator does not support the requested assignor (KIP-848).
    112 UnsupportedAssignor = "UNSUPPORTED_ASSIGNOR" fatal,
    /// The member epoch is stale (KIP-848).
    113 StaleMemberEpoch = "STALE_MEMBER_EPOCH" fatal,
    /// The application must abort the current transaction before it can continue (KIP-890).
    120 TransactionAbortable = "TRANSACTION_ABORTABLE" fatal,
    /// The member does not hold a lock on the record that it acknowledges (KIP-932).
    121 InvalidRecordState = "INVALID_RECORD_STATE" fatal,
    /// The broker has no share session for the member.
    122 ShareSessionNotFound = "SHARE_SESSION_NOT_FOUND" retriable,
    /// The request's epoch is not the next epoch of the share session.
    123 InvalidShareSessionEpoch = "INVALID_SHARE_SESSION_EPOCH" retriable,
    /// The state of the share partition was reset after the sender had read it.
    124 FencedStateEpoch = "FENCED_STATE_EPOCH" fatal,
    /// The voter id and directory id in the request do not match the receiving voter (KIP-853).
    125 InvalidVoterKey = "INVALID_VOTER_KEY" fatal,
    /// The voter is already a member of the quorum.
    126 DuplicateVoter = "DUPLICATE_VOTER" fatal,
    /// The voter is not a member of the quorum.
    127 VoterNotFound = "VOTER_NOT_FOUND" fatal,
    /// The subscription pattern is not a valid regular expression.
    128 InvalidRegularExpression = "INVALID_REGULAR_EXPRESSION" fatal,
    /// The broker already has `group.share.max.share.sessions` share sessions.
    133 ShareSessionLimitReached = "SHARE_SESSION_LIMIT_REACHED" retriable,
}
