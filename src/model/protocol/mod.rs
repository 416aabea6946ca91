//! The requests and responses that processes exchange. Each API family has its own file, and fields
//! use Kafka's names.
//!
//! A row of `apis!` gives an API its variants of [`ApiKey`], [`Request`] and [`Response`].
//! `CONTRIBUTING.md` lists the other steps that add an API.
//!
//! Kafka differs: messages are structs rather than bytes, and only record batches use Kafka's
//! binary format. Each API has a single version that contains all modeled fields.

mod admin;
mod broker;
mod canonical;
mod describe;
mod fetch;
mod group;
mod group_offsets;
mod metadata;
mod offsets;
mod operator;
mod partition;
mod produce;
mod producer_id;
mod quorum;
mod quota;
mod rejection;
mod security;
mod share;
mod share_admin;
mod share_state;
mod targets;
mod transaction;

use crate::error::{ErrorCode, StorageError};
use crate::event::canonical::{Field, tagged_enum};
use crate::event::{MessageFacts, Purpose};
use crate::ids::CorrelationId;
use crate::time::Duration;

pub use admin::{CreateTopicsRequest, CreateTopicsResponse, CreatedTopic, NewTopic};
pub use broker::{
    BrokerHeartbeatRequest, BrokerHeartbeatResponse, BrokerRegistrationRequest,
    BrokerRegistrationResponse,
};
pub use fetch::{
    DivergingEpoch, FetchPartition, FetchRequest, FetchResponse, FetchedPartition,
    LeaderIdAndEpoch, ReplicaState,
};
pub use group::{
    ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse, CoordinatorType, DeleteGroupsRequest, DeleteGroupsResponse,
    DescribeGroupsRequest, DescribeGroupsResponse, DescribedGroup, DescribedMember,
    FindCoordinatorRequest, FindCoordinatorResponse, HeartbeatRequest, HeartbeatResponse,
    JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, LeaveGroupResponse, ListGroupsRequest,
    ListGroupsResponse, Subscription, SyncGroupRequest, SyncGroupResponse,
};
pub use group_offsets::{
    FetchedOffset, MemberEpoch, OffsetCommitRequest, OffsetCommitResponse, OffsetDeleteRequest,
    OffsetDeleteResponse, OffsetFetchRequest, OffsetFetchResponse, OffsetToCommit,
};
pub use metadata::{MetadataPartition, MetadataRequest, MetadataResponse, MetadataTopic};
pub use offsets::{
    EndOffset, ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListedOffset,
    OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, OffsetForLeaderPartition,
    OffsetSpec,
};
pub use operator::{
    AllocateProducerIdsRequest, AllocateProducerIdsResponse, AlterPartitionReassignmentsRequest,
    AlterPartitionReassignmentsResponse, ConfigChange, ConfigResource, ConfigSource,
    CreatePartitionsRequest, CreatePartitionsResponse, DeleteRecordsRequest, DeleteRecordsResponse,
    DeleteTopicsRequest, DeleteTopicsResponse, DescribeConfigsRequest, DescribeConfigsResponse,
    DescribedConfig, ElectLeadersRequest, ElectLeadersResponse, ElectionType,
    IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, ItemResults, MorePartitions,
    NamedPartition, Reassignment, UpdateFeaturesRequest, UpdateFeaturesResponse,
};
pub use partition::{
    AlterPartitionItem, AlterPartitionRequest, AlterPartitionResponse, AlteredPartition,
    AlteredState, IsrMember,
};
pub use produce::{ProducePartition, ProduceRequest, ProduceResponse, ProducedPartition};
pub use producer_id::{InitProducerIdRequest, InitProducerIdResponse};
pub use quorum::{
    AddRaftVoterRequest, AddRaftVoterResponse, BeginQuorumEpochRequest, BeginQuorumEpochResponse,
    DescribeQuorumRequest, DescribeQuorumResponse, EndQuorumEpochRequest, EndQuorumEpochResponse,
    FetchSnapshotRequest, FetchSnapshotResponse, QuorumEpochResponse, QuorumReplica,
    RemoveRaftVoterRequest, RemoveRaftVoterResponse, SnapshotId, UpdateRaftVoterRequest,
    UpdateRaftVoterResponse, VoteRequest, VoteResponse, VoterChangeResponse,
};
pub use quota::{QuotaEntity, QuotaName};
pub use rejection::Rejectable;
pub use security::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, CreateAclsRequest,
    CreateAclsResponse, CredentialChange, DeleteAclsRequest, DeleteAclsResponse,
    DescribeAclsRequest, DescribeAclsResponse, EnvelopeRequest, EnvelopeResponse,
};
pub use share::{
    AcknowledgeType, AcknowledgmentBatch, AcquiredRecords, PartitionAcknowledgments,
    SHARE_FINAL_EPOCH, SHARE_INITIAL_EPOCH, ShareAcknowledgeRequest, ShareAcknowledgeResponse,
    ShareFetchRequest, ShareFetchResponse, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
    SharePartitionResult,
};
pub use share_admin::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse, DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsResponse, DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsResponse, ShareGroupDescribeRequest, ShareGroupDescribeResponse,
    ShareOffset,
};
pub use share_state::{
    DeleteShareGroupStateRequest, DeleteShareGroupStateResponse, InitializeShareGroupStateRequest,
    InitializeShareGroupStateResponse, ReadShareGroupStateRequest, ReadShareGroupStateResponse,
    ReadShareGroupStateSummaryRequest, ReadShareGroupStateSummaryResponse, RecordState,
    SharePartitionKey, ShareState, StateBatch, WriteShareGroupStateRequest,
    WriteShareGroupStateResponse,
};
pub use transaction::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, AddPartitionsToTxnRequest,
    AddPartitionsToTxnResponse, DescribeProducersRequest, DescribeProducersResponse,
    DescribeTransactionsRequest, DescribeTransactionsResponse, DescribedProducer, EndTxnRequest,
    EndTxnResponse, ListTransactionsRequest, ListTransactionsResponse, TransactionMarker,
    TransactionalProducer, TxnOffsetCommitRequest, TxnOffsetCommitResponse, WriteTxnMarkersRequest,
    WriteTxnMarkersResponse,
};

/// The response type of a specific API.
pub trait ResponseOf: Sized {
    /// Extracts this API's response, or returns `None` if the response belongs to a different API.
    fn of(response: Response) -> Option<Self>;
}

// Each API has one row, grouped by the server role that handles it. A row lists Kafka's API key,
// the API name, the name used in scenario files, the name used in events, and the request and
// response types. The file for each API family defines the message fields and the error response.
// Servers route requests to their handlers with `dispatch!`.
macro_rules! apis {
    ($dollar:tt $($responder:ident {
        $($(#[doc = $doc:literal])* $number:literal $api:ident $word:literal $text:literal: $request:ty => $response:ident),* $(,)?
    })*) => {
        /// The modeled Kafka APIs, numbered by Kafka's API keys. A later release may add APIs.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[repr(u8)]
        pub enum ApiKey { $($($(#[doc = $doc])* $api = $number),*),* }

        tagged_enum!(ApiKey { $($($number $api $text),*),* });

        /// The API names that scenario files use in pinned choices and message faults.
        pub const API_WORDS: &[&str] = &[$($($word),*),*];

        /// Maps each API name used in scenario files to its API key.
        pub const APIS_BY_WORD: &[(&str, ApiKey)] = &[$($(($word, ApiKey::$api)),*),*];

        /// A request for any API. A later release may add variants.
        #[derive(Clone, Debug, PartialEq)]
        #[allow(missing_docs, reason = "each variant is documented by its payload type")]
        pub enum Request { $($($api($request)),*),* }

        /// A response for any API. A later release may add variants.
        #[derive(Clone, Debug, PartialEq)]
        #[allow(missing_docs, reason = "each variant is documented by its payload type")]
        pub enum Response { $($($api($response)),*),* }

        /// Calls a handler with the request's concrete type, as in
        /// `dispatch!(Controller: request => self.handle(request, reply_to, cx))`.
        ///
        /// Panics if the request belongs to a different server role (see
        /// [`Request::responder`](crate::protocol::Request::responder)).
        #[macro_export]
        macro_rules! dispatch {
            $(($responder: $dollar request:ident => $dollar answer:expr) => {
                match $dollar request {
                    $($crate::protocol::Request::$api($dollar request) => $dollar answer,)*
                    other => panic!("{} does not handle API {}", stringify!($responder), other.api() as u8),
                }
            };)*
        }

        $($(impl From<$request> for Request {
            fn from(request: $request) -> Self {
                Self::$api(request)
            }
        }
        impl From<$response> for Response {
            fn from(response: $response) -> Self {
                Self::$api(response)
            }
        })*)*

        impl Field for Request {
            fn put(&self, out: &mut Vec<u8>) {
                self.api().put(out);
                match self { $($(Self::$api(request) => request.put(out)),*),* }
            }
            fn take(input: &mut &[u8]) -> Result<Self, StorageError> {
                match ApiKey::take(input)? { $($(ApiKey::$api => Field::take(input).map(Self::$api)),*),* }
            }
        }

        impl Request {
            #[must_use]
            pub fn api(&self) -> ApiKey {
                match self { $($(Self::$api(_) => ApiKey::$api),*),* }
            }

            /// Returns the server role that handles this request. Controllers also handle Fetch
            /// requests for the metadata log.
            #[must_use]
            pub fn responder(&self) -> Responder {
                match self { $($(Self::$api(_) => Responder::$responder),*),* }
            }

            /// Returns a response of the matching API that contains only the given error.
            #[must_use]
            pub fn refused(&self, code: ErrorCode) -> Response {
                match self { $($(Self::$api(request) => request.refused(code)),*),* }
            }

            /// Returns the maximum time that the server may take to respond, if the request
            /// specifies a timeout.
            #[must_use]
            pub fn timeout(&self) -> Option<Duration> {
                match self { $($(Self::$api(request) => request.timeout()),*),* }
            }

            /// Returns a summary of the request for the trace. The sender fills in the purpose and
            /// the correlation id.
            #[must_use]
            pub fn facts(&self) -> MessageFacts {
                let mut facts = empty_facts(self.api(), false);
                match self { $($(Self::$api(request) => request.describe(&mut facts)),*),* }
                facts
            }
        }

        $($(impl ResponseOf for $response {
            fn of(response: Response) -> Option<Self> {
                match response {
                    Response::$api(response) => Some(response),
                    _ => None,
                }
            }
        })*)*

        impl Response {
            #[must_use]
            pub fn api(&self) -> ApiKey {
                match self { $($(Self::$api(_) => ApiKey::$api),*),* }
            }

            /// Returns a summary of the response for the trace. The sender fills in the purpose and
            /// the correlation id.
            #[must_use]
            pub fn facts(&self) -> MessageFacts {
                let mut facts = empty_facts(self.api(), true);
                match self { $($(Self::$api(response) => response.describe(&mut facts)),*),* }
                facts
            }
        }
    };
}

/// The server role that handles a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Responder {
    /// A broker, which must be the partition leader for some APIs.
    Broker,
    /// The active controller, to which brokers forward the requests of clients (KIP-590).
    Controller,
    /// The leader or another member of the metadata quorum. If a client sends such a request to a
    /// broker, the broker forwards it to the quorum.
    Quorum,
    /// The leader of the `__consumer_offsets` partition that the group maps to.
    GroupCoordinator,
    /// The leader of the `__transaction_state` partition that the transactional id maps to.
    TransactionCoordinator,
    /// The leader of the `__share_group_state` partition that the share partition maps to.
    ShareCoordinator,
}

apis! { $
    Broker {
        0 Produce "produce" "produce": ProduceRequest => ProduceResponse,
        /// Fetches records for a consumer, a follower or an observer of the metadata log.
        1 Fetch "fetch" "fetch": FetchRequest => FetchResponse,
        2 ListOffsets "list-offsets" "list offsets": ListOffsetsRequest => ListOffsetsResponse,
        /// Returns the brokers, topics and partition leaders.
        3 Metadata "metadata" "metadata": MetadataRequest => MetadataResponse,
        21 DeleteRecords "delete-records" "delete records": DeleteRecordsRequest => DeleteRecordsResponse,
        /// Returns the end offset of a leader epoch.
        23 OffsetForLeaderEpoch "offset-for-leader-epoch" "end of epoch": OffsetForLeaderEpochRequest => OffsetForLeaderEpochResponse,
        32 DescribeConfigs "describe-configs" "describe configs": DescribeConfigsRequest => DescribeConfigsResponse,
        10 FindCoordinator "find-coordinator" "find coordinator": FindCoordinatorRequest => FindCoordinatorResponse,
        /// Writes commit or abort markers to the partitions in a transaction.
        27 WriteTxnMarkers "write-txn-markers" "transaction markers": WriteTxnMarkersRequest => WriteTxnMarkersResponse,
        /// Commits consumer offsets as part of a transaction.
        28 TxnOffsetCommit "txn-offset-commit" "commit offsets with transaction": TxnOffsetCommitRequest => TxnOffsetCommitResponse,
        /// Returns the producers of a partition and their open transactions (KIP-664).
        61 DescribeProducers "describe-producers" "describe producers": DescribeProducersRequest => DescribeProducersResponse,
        29 DescribeAcls "describe-acls" "describe ACLs": DescribeAclsRequest => DescribeAclsResponse,
        /// Acquires records for a member of a share group (KIP-932).
        78 ShareFetch "share-fetch" "share fetch": Box<ShareFetchRequest> => ShareFetchResponse,
        79 ShareAcknowledge "share-acknowledge" "share acknowledge": ShareAcknowledgeRequest => ShareAcknowledgeResponse,
    }
    Controller {
        19 CreateTopics "create-topics" "create topics": CreateTopicsRequest => CreateTopicsResponse,
        20 DeleteTopics "delete-topics" "delete topics": DeleteTopicsRequest => DeleteTopicsResponse,
        37 CreatePartitions "create-partitions" "create partitions": CreatePartitionsRequest => CreatePartitionsResponse,
        43 ElectLeaders "elect-leaders" "elect leaders": ElectLeadersRequest => ElectLeadersResponse,
        44 IncrementalAlterConfigs "incremental-alter-configs" "alter configs": IncrementalAlterConfigsRequest => IncrementalAlterConfigsResponse,
        45 AlterPartitionReassignments "alter-partition-reassignments" "reassign partitions": AlterPartitionReassignmentsRequest => AlterPartitionReassignmentsResponse,
        /// Proposes a new ISR on behalf of a partition leader.
        56 AlterPartition "alter-partition" "alter partition": AlterPartitionRequest => AlterPartitionResponse,
        57 UpdateFeatures "update-features" "update features": UpdateFeaturesRequest => UpdateFeaturesResponse,
        62 BrokerRegistration "broker-registration" "registration": BrokerRegistrationRequest => BrokerRegistrationResponse,
        63 BrokerHeartbeat "broker-heartbeat" "heartbeat": BrokerHeartbeatRequest => BrokerHeartbeatResponse,
        67 AllocateProducerIds "allocate-producer-ids" "allocate producer ids": AllocateProducerIdsRequest => AllocateProducerIdsResponse,
        30 CreateAcls "create-acls" "create ACLs": CreateAclsRequest => CreateAclsResponse,
        31 DeleteAcls "delete-acls" "delete ACLs": DeleteAclsRequest => DeleteAclsResponse,
        51 AlterUserScramCredentials "alter-user-scram-credentials" "alter passwords": AlterUserScramCredentialsRequest => AlterUserScramCredentialsResponse,
        /// Wraps a forwarded client request together with the client's principal.
        58 Envelope "envelope" "envelope": EnvelopeRequest => EnvelopeResponse,
    }
    Quorum {
        /// Requests a vote or a pre-vote (KIP-996).
        52 Vote "vote" "vote": VoteRequest => VoteResponse,
        /// A new quorum leader announces itself.
        53 BeginQuorumEpoch "begin-quorum-epoch" "begin quorum epoch": BeginQuorumEpochRequest => BeginQuorumEpochResponse,
        /// A quorum leader announces its resignation.
        54 EndQuorumEpoch "end-quorum-epoch" "end quorum epoch": EndQuorumEpochRequest => EndQuorumEpochResponse,
        55 DescribeQuorum "describe-quorum" "describe quorum": DescribeQuorumRequest => DescribeQuorumResponse,
        59 FetchSnapshot "fetch-snapshot" "fetch snapshot": FetchSnapshotRequest => FetchSnapshotResponse,
        80 AddRaftVoter "add-raft-voter" "add voter": AddRaftVoterRequest => AddRaftVoterResponse,
        81 RemoveRaftVoter "remove-raft-voter" "remove voter": RemoveRaftVoterRequest => RemoveRaftVoterResponse,
        /// Announces a voter's new incarnation.
        82 UpdateRaftVoter "update-raft-voter" "update voter": UpdateRaftVoterRequest => UpdateRaftVoterResponse,
    }
    GroupCoordinator {
        11 JoinGroup "join-group" "join group": JoinGroupRequest => JoinGroupResponse,
        14 SyncGroup "sync-group" "sync group": SyncGroupRequest => SyncGroupResponse,
        12 Heartbeat "heartbeat" "group heartbeat": HeartbeatRequest => HeartbeatResponse,
        13 LeaveGroup "leave-group" "leave group": LeaveGroupRequest => LeaveGroupResponse,
        /// Reports a member's subscription and owned partitions, and returns the member's
        /// assignment (KIP-848).
        68 ConsumerGroupHeartbeat "consumer-group-heartbeat" "consumer group heartbeat": Box<ConsumerGroupHeartbeatRequest> => ConsumerGroupHeartbeatResponse,
        8 OffsetCommit "offset-commit" "commit offsets": OffsetCommitRequest => OffsetCommitResponse,
        9 OffsetFetch "offset-fetch" "fetch offsets": OffsetFetchRequest => OffsetFetchResponse,
        47 OffsetDelete "offset-delete" "delete offsets": OffsetDeleteRequest => OffsetDeleteResponse,
        15 DescribeGroups "describe-groups" "describe groups": DescribeGroupsRequest => DescribeGroupsResponse,
        69 ConsumerGroupDescribe "consumer-group-describe" "describe consumer groups": ConsumerGroupDescribeRequest => ConsumerGroupDescribeResponse,
        16 ListGroups "list-groups" "list groups": ListGroupsRequest => ListGroupsResponse,
        42 DeleteGroups "delete-groups" "delete groups": DeleteGroupsRequest => DeleteGroupsResponse,
        76 ShareGroupHeartbeat "share-group-heartbeat" "share group heartbeat": ShareGroupHeartbeatRequest => ShareGroupHeartbeatResponse,
        77 ShareGroupDescribe "share-group-describe" "describe share groups": ShareGroupDescribeRequest => ShareGroupDescribeResponse,
        90 DescribeShareGroupOffsets "describe-share-group-offsets" "describe share offsets": DescribeShareGroupOffsetsRequest => DescribeShareGroupOffsetsResponse,
        91 AlterShareGroupOffsets "alter-share-group-offsets" "alter share offsets": AlterShareGroupOffsetsRequest => AlterShareGroupOffsetsResponse,
        92 DeleteShareGroupOffsets "delete-share-group-offsets" "delete share offsets": DeleteShareGroupOffsetsRequest => DeleteShareGroupOffsetsResponse,
    }
    ShareCoordinator {
        83 InitializeShareGroupState "initialize-share-group-state" "initialize share state": InitializeShareGroupStateRequest => InitializeShareGroupStateResponse,
        84 ReadShareGroupState "read-share-group-state" "read share state": ReadShareGroupStateRequest => ReadShareGroupStateResponse,
        85 WriteShareGroupState "write-share-group-state" "write share state": WriteShareGroupStateRequest => WriteShareGroupStateResponse,
        86 DeleteShareGroupState "delete-share-group-state" "delete share state": DeleteShareGroupStateRequest => DeleteShareGroupStateResponse,
        87 ReadShareGroupStateSummary "read-share-group-state-summary" "read share state summary": ReadShareGroupStateSummaryRequest => ReadShareGroupStateSummaryResponse,
    }
    TransactionCoordinator {
        /// Returns a producer id and epoch (KIP-98).
        22 InitProducerId "init-producer-id" "producer id": InitProducerIdRequest => InitProducerIdResponse,
        /// Adds partitions to a transaction, or verifies that the transaction includes them
        /// (KIP-890).
        24 AddPartitionsToTxn "add-partitions-to-txn" "partitions of transaction": AddPartitionsToTxnRequest => AddPartitionsToTxnResponse,
        /// Adds a group's offsets to a transaction.
        25 AddOffsetsToTxn "add-offsets-to-txn" "offsets of transaction": AddOffsetsToTxnRequest => AddOffsetsToTxnResponse,
        /// Commits or aborts a transaction.
        26 EndTxn "end-txn" "end of transaction": EndTxnRequest => EndTxnResponse,
        65 DescribeTransactions "describe-transactions" "describe transactions": DescribeTransactionsRequest => DescribeTransactionsResponse,
        66 ListTransactions "list-transactions" "list transactions": ListTransactionsRequest => ListTransactionsResponse,
    }
}

// ConsumerGroupHeartbeat requests are rare and twice as large as any other request. They are boxed
// to keep the `Request` enum small.
impl From<ConsumerGroupHeartbeatRequest> for Request {
    fn from(request: ConsumerGroupHeartbeatRequest) -> Self {
        Self::ConsumerGroupHeartbeat(Box::new(request))
    }
}

impl From<ShareFetchRequest> for Request {
    fn from(request: ShareFetchRequest) -> Self {
        Self::ShareFetch(Box::new(request))
    }
}

fn empty_facts(api: ApiKey, is_response: bool) -> MessageFacts {
    MessageFacts {
        api,
        is_response,
        purpose: Purpose::Client,
        correlation: CorrelationId(0),
        partition: None,
        offset: None,
        diverging: None,
        batches: 0,
        error: None,
    }
}
