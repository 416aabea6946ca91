//! The supported Kafka APIs, with one file per API family.
//!
//! A handler receives the client's request and returns a [`CallPlan`] that describes which requests
//! to send to the simulated broker. Handlers do not repeat the broker's validation. Handlers
//! resolve only the details that the simulator's request types cannot express. For example,
//! handlers resolve topic names and IDs, and interpret sentinel values that mean "use the default".

#![allow(
    clippy::needless_pass_by_value,
    reason = "all handlers take the request by value, even those that do not consume it"
)]

mod acls;
mod alter_log_dirs;
mod commits;
mod configs;
mod consumer_group_records;
mod consumer_groups;
mod describe_configs;
mod disabled;
mod error_messages;
mod errors;
mod fetch;
mod group_admin;
mod group_records;
mod groups;
pub(crate) mod illegal_state;
mod log_dirs;
mod member_data;
mod metadata;
mod offsets;
mod produce;
mod producers;
mod quotas;
mod replicas;
mod share_fetch;
mod share_groups;
mod topics;
mod transaction_admin;
mod transactions;
mod users;
pub(crate) mod versions;
mod voters;

use tribunal_wire::{APIS, Api, Reader, Version, Wire, WireError, messages};

use crate::call::{CallPlan, ClientCall};

macro_rules! handlers {
    ($($key:literal $module:ident $request:ident => $handler:path;)*
     disabled: $($off_key:literal $off_module:ident $off_request:ident => $off_handler:path;)*) => {
        /// The keys of the supported APIs.
        pub(crate) const SERVED: &[i16] = &[$($key),*];
        /// The keys of the APIs that are advertised but always respond with an error.
        pub(crate) const DISABLED: &[i16] = &[$($off_key),*];

        /// Parses a request body and starts handling the request. Bytes after the last field are
        /// ignored, because librdkafka appends 3 extra bytes to some requests.
        ///
        /// Returns an error if the body is not a valid request for this API.
        pub(crate) fn begin(
            key: i16, input: &mut Reader, call: &ClientCall<'_>
        ) -> Result<CallPlan, WireError> {
            let plan = match key {
                $($key => $handler(messages::$module::$request::read(input, call.version)?, call),)*
                $(
                    $off_key => $off_handler(
                        messages::$off_module::$off_request::read(input, call.version)?,
                        call
                    ),
                )*
                _ => CallPlan::Close,
            };
            Ok(errors::for_version(plan, key, call.version))
        }
    };
}

handlers! {
    0 produce ProduceRequest => produce::produce;
    1 fetch FetchRequest => fetch::fetch;
    2 list_offsets ListOffsetsRequest => offsets::list_offsets;
    3 metadata MetadataRequest => metadata::metadata;
    8 offset_commit OffsetCommitRequest => commits::offset_commit;
    9 offset_fetch OffsetFetchRequest => commits::offset_fetch;
    10 find_coordinator FindCoordinatorRequest => groups::find_coordinator;
    11 join_group JoinGroupRequest => groups::join_group;
    12 heartbeat HeartbeatRequest => groups::heartbeat;
    13 leave_group LeaveGroupRequest => groups::leave_group;
    14 sync_group SyncGroupRequest => groups::sync_group;
    15 describe_groups DescribeGroupsRequest => group_admin::describe_groups;
    16 list_groups ListGroupsRequest => group_admin::list_groups;
    17 sasl_handshake SaslHandshakeRequest => users::handshake;
    18 api_versions ApiVersionsRequest => versions::api_versions;
    19 create_topics CreateTopicsRequest => topics::create_topics;
    20 delete_topics DeleteTopicsRequest => topics::delete_topics;
    21 delete_records DeleteRecordsRequest => topics::delete_records;
    22 init_producer_id InitProducerIdRequest => producers::init_producer_id;
    23 offset_for_leader_epoch OffsetForLeaderEpochRequest => offsets::offset_for_leader_epoch;
    24 add_partitions_to_txn AddPartitionsToTxnRequest => transactions::add_partitions;
    25 add_offsets_to_txn AddOffsetsToTxnRequest => transactions::add_offsets;
    26 end_txn EndTxnRequest => transactions::end;
    27 write_txn_markers WriteTxnMarkersRequest => transaction_admin::write_markers;
    28 txn_offset_commit TxnOffsetCommitRequest => transactions::commit_offsets;
    29 describe_acls DescribeAclsRequest => acls::describe;
    30 create_acls CreateAclsRequest => acls::create;
    31 delete_acls DeleteAclsRequest => acls::delete;
    32 describe_configs DescribeConfigsRequest => describe_configs::describe;
    33 alter_configs AlterConfigsRequest => configs::replace;
    34 alter_replica_log_dirs AlterReplicaLogDirsRequest => alter_log_dirs::alter;
    35 describe_log_dirs DescribeLogDirsRequest => log_dirs::describe;
    36 sasl_authenticate SaslAuthenticateRequest => users::authenticate;
    37 create_partitions CreatePartitionsRequest => topics::create_partitions;
    42 delete_groups DeleteGroupsRequest => group_admin::delete_groups;
    43 elect_leaders ElectLeadersRequest => replicas::elect_leaders;
    44 incremental_alter_configs IncrementalAlterConfigsRequest => configs::alter;
    45 alter_partition_reassignments AlterPartitionReassignmentsRequest => replicas::alter_reassignments;
    46 list_partition_reassignments ListPartitionReassignmentsRequest => replicas::list_reassignments;
    47 offset_delete OffsetDeleteRequest => commits::offset_delete;
    48 describe_client_quotas DescribeClientQuotasRequest => quotas::describe;
    49 alter_client_quotas AlterClientQuotasRequest => quotas::alter;
    50 describe_user_scram_credentials DescribeUserScramCredentialsRequest => users::describe;
    51 alter_user_scram_credentials AlterUserScramCredentialsRequest => users::alter;
    55 describe_quorum DescribeQuorumRequest => replicas::describe_quorum;
    57 update_features UpdateFeaturesRequest => replicas::update_features;
    60 describe_cluster DescribeClusterRequest => metadata::describe_cluster;
    61 describe_producers DescribeProducersRequest => transaction_admin::describe_producers;
    65 describe_transactions DescribeTransactionsRequest => transaction_admin::describe;
    66 list_transactions ListTransactionsRequest => transaction_admin::list;
    68 consumer_group_heartbeat ConsumerGroupHeartbeatRequest => consumer_groups::heartbeat;
    69 consumer_group_describe ConsumerGroupDescribeRequest => consumer_groups::describe;
    74 list_config_resources ListConfigResourcesRequest => configs::list_resources;
    75 describe_topic_partitions DescribeTopicPartitionsRequest => metadata::describe_topic_partitions;
    76 share_group_heartbeat ShareGroupHeartbeatRequest => share_groups::heartbeat;
    77 share_group_describe ShareGroupDescribeRequest => share_groups::describe;
    78 share_fetch ShareFetchRequest => share_fetch::fetch;
    79 share_acknowledge ShareAcknowledgeRequest => share_fetch::acknowledge;
    80 add_raft_voter AddRaftVoterRequest => voters::add;
    81 remove_raft_voter RemoveRaftVoterRequest => voters::remove;
    90 describe_share_group_offsets DescribeShareGroupOffsetsRequest => share_groups::describe_offsets;
    91 alter_share_group_offsets AlterShareGroupOffsetsRequest => share_groups::alter_offsets;
    92 delete_share_group_offsets DeleteShareGroupOffsetsRequest => share_groups::delete_offsets;

    disabled:
    38 create_delegation_token CreateDelegationTokenRequest => disabled::create_token;
    39 renew_delegation_token RenewDelegationTokenRequest => disabled::renew_token;
    40 expire_delegation_token ExpireDelegationTokenRequest => disabled::expire_token;
    41 describe_delegation_token DescribeDelegationTokenRequest => disabled::describe_tokens;
    64 unregister_broker UnregisterBrokerRequest => disabled::unregister_broker;
    83 initialize_share_group_state InitializeShareGroupStateRequest => disabled::initialize_share_state;
    84 read_share_group_state ReadShareGroupStateRequest => disabled::read_share_state;
    85 write_share_group_state WriteShareGroupStateRequest => disabled::write_share_state;
    86 delete_share_group_state DeleteShareGroupStateRequest => disabled::delete_share_state;
    87 read_share_group_state_summary ReadShareGroupStateSummaryRequest => disabled::read_share_summary;
    88 streams_group_heartbeat StreamsGroupHeartbeatRequest => disabled::streams_heartbeat;
    89 streams_group_describe StreamsGroupDescribeRequest => disabled::describe_streams_groups;
}

/// Returns whether the brokers list an API in their ApiVersions responses.
fn is_advertised(api: &Api) -> bool {
    SERVED.contains(&api.key) || DISABLED.contains(&api.key)
}

/// Whether the server supports a given API and version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ApiSupport {
    Supported(Version),
    /// An ApiVersions request with an unsupported version, which still gets a response.
    UnsupportedVersion,
    Unsupported,
}

pub(crate) fn api_support(key: i16, version: i16) -> ApiSupport {
    match APIS.iter().find(|api| api.key == key).filter(|api| is_advertised(api)) {
        Some(api) if (api.first..=api.last).contains(&version) => {
            ApiSupport::Supported(Version { number: version, is_flexible: version >= api.flexible })
        }
        Some(api) if api.key == versions::KEY => ApiSupport::UnsupportedVersion,
        _ => ApiSupport::Unsupported,
    }
}

/// Groups consecutive items that belong to the same topic.
fn by_topic<K: PartialEq, T>(items: impl Iterator<Item = (K, T)>) -> Vec<(K, Vec<T>)> {
    let mut topics: Vec<(K, Vec<T>)> = Vec::new();
    for (topic, item) in items {
        match topics.last_mut().filter(|(last, _)| *last == topic) {
            Some((_, items)) => items.push(item),
            None => topics.push((topic, vec![item])),
        }
    }
    topics
}

#[cfg(test)]
mod tests {
    use tribunal_core::scenario::response_fault_apis;
    use tribunal_wire::NAMES;

    use super::*;
    use crate::security::sasl;

    #[test]
    fn every_api_supports_response_faults() {
        let served = SERVED
            .iter()
            .filter(|key| ![versions::KEY, sasl::HANDSHAKE, sasl::AUTHENTICATE].contains(key));
        let served: Vec<(&str, i16)> = served
            .filter_map(|key| {
                NAMES.iter().find(|(known, _)| known == key).map(|(key, name)| (*name, *key))
            })
            .collect();
        let mut supported: Vec<_> =
            response_fault_apis().map(|(name, key)| (name, i16::from(key))).collect();
        supported.sort_by_key(|(_, key)| *key);
        assert_eq!(supported, served);
    }
}
