//! The ILLEGAL_SASL_STATE response to a request that a client sends in the middle of a SASL
//! exchange.
//!
//! Each API has its own place for an error: the top level, each topic or each partition.
//!
//! Invariant: a response is built from its request alone, so an unauthenticated client learns
//! nothing about the cluster.
//!
//! Source: Kafka's `SaslServerAuthenticator.handleSaslToken` and the `getErrorResponse` method of
//! each request.

use tribunal_core::sorted::SortedSet;
use tribunal_wire::{Reader, Version, Wire, messages};

use crate::cluster::code::ILLEGAL_SASL_STATE as CODE;

/// The generic message of the error code, which some APIs send instead of the specific message.
const GENERIC_MESSAGE: &str = "Request is not valid given the current SASL state.";

/// Appends one element to `list` for each item, and lets `fill` set the element's fields.
fn push_each<T: Default, I>(
    list: &mut Vec<T>,
    items: impl IntoIterator<Item = I>,
    fill: impl Fn(&mut T, I),
) {
    for item in items {
        let mut element = T::default();
        fill(&mut element, item);
        list.push(element);
    }
}

macro_rules! responses {
    (|$request:ident, $out:ident, $message:ident, $at:ident| $($key:literal $module:ident $of:ident $to:ident => $fill:expr;)*) => {
        /// Returns the response body. Returns `None` if the request is malformed or expects no
        /// response.
        #[allow(unused_variables, reason = "many responses consist of the error code alone")]
        pub(crate) fn response(key: i16, input: &mut Reader, $at: Version) -> Option<Vec<u8>> {
            let mut body = Vec::new();
            match key {
                $($key => {
                    let $request = messages::$module::$of::read(input, $at).ok()?;
                    let mut $out = messages::$module::$to::default();
                    let api = stringify!($module).to_ascii_uppercase();
                    let $message = || Some(format!("Unexpected Kafka request of type {api} during SASL authentication."));
                    $fill;
                    $out.write(&mut body, $at);
                })*
                _ => return None,
            }
            Some(body)
        }
    };
}

responses! {
    |request, out, message, version|
    0 produce ProduceRequest ProduceResponse => {
        if request.acks == 0 {
            return None;
        }
        push_each(&mut out.responses, request.topic_data, |out, topic| {
            (out.name, out.topic_id) = (topic.name, topic.topic_id);
            push_each(&mut out.partition_responses, topic.partition_data, |out, partition| {
                (out.index, out.error_code, out.base_offset, out.error_message) = (partition.index, CODE, -1, message());
            });
        });
    };
    1 fetch FetchRequest FetchResponse => {
        (out.error_code, out.session_id) = (CODE, request.session_id);
        // From version 13, the error appears only at the top level.
        push_each(&mut out.responses, request.topics.into_iter().filter(|_| version.number < 13), |out, topic| {
            out.topic = topic.topic;
            push_each(&mut out.partitions, topic.partitions, |out, partition| {
                (out.partition_index, out.error_code, out.high_watermark) = (partition.partition, CODE, -1);
            });
        });
    };
    2 list_offsets ListOffsetsRequest ListOffsetsResponse => push_each(&mut out.topics, request.topics, |out, topic| {
        out.name = topic.name;
        push_each(&mut out.partitions, topic.partitions, |out, it| (out.partition_index, out.error_code) = (it.partition_index, CODE));
    });
    3 metadata MetadataRequest MetadataResponse => {
        out.error_code = CODE;
        push_each(&mut out.topics, request.topics.unwrap_or_default(), |out, topic| {
            (out.name, out.topic_id, out.error_code) = (Some(topic.name.unwrap_or_default()), topic.topic_id, CODE);
        });
    };
    8 offset_commit OffsetCommitRequest OffsetCommitResponse => push_each(&mut out.topics, request.topics, |out, topic| {
        (out.name, out.topic_id) = (topic.name, topic.topic_id);
        push_each(&mut out.partitions, topic.partitions, |out, it| (out.partition_index, out.error_code) = (it.partition_index, CODE));
    });
    9 offset_fetch OffsetFetchRequest OffsetFetchResponse => {
        out.error_code = CODE;
        push_each(&mut out.groups, request.groups, |out, group| (out.group_id, out.error_code) = (group.group_id, CODE));
        // Version 1 has no top-level error.
        push_each(&mut out.topics, request.topics.filter(|_| version.number < 2).unwrap_or_default(), |out, topic| {
            out.name = topic.name;
            push_each(&mut out.partitions, topic.partition_indexes, |out, index| {
                (out.partition_index, out.committed_offset, out.error_code) = (index, -1, CODE);
            });
        });
    };
    10 find_coordinator FindCoordinatorRequest FindCoordinatorResponse => {
        (out.error_code, out.error_message, out.node_id, out.port) = (CODE, Some(GENERIC_MESSAGE.to_owned()), -1, -1);
        push_each(&mut out.coordinators, request.coordinator_keys, |out, key| {
            (out.key, out.error_code, out.error_message, out.node_id, out.port) = (key, CODE, Some(GENERIC_MESSAGE.to_owned()), -1, -1);
        });
    };
    11 join_group JoinGroupRequest JoinGroupResponse => (out.error_code, out.protocol_name) = (CODE, (version.number < 7).then(String::new));
    12 heartbeat HeartbeatRequest HeartbeatResponse => out.error_code = CODE;
    13 leave_group LeaveGroupRequest LeaveGroupResponse => out.error_code = CODE;
    14 sync_group SyncGroupRequest SyncGroupResponse => out.error_code = CODE;
    15 describe_groups DescribeGroupsRequest DescribeGroupsResponse =>
        push_each(&mut out.groups, request.groups, |out, group| (out.group_id, out.error_code) = (group, CODE));
    16 list_groups ListGroupsRequest ListGroupsResponse => out.error_code = CODE;
    17 sasl_handshake SaslHandshakeRequest SaslHandshakeResponse => out.error_code = CODE;
    18 api_versions ApiVersionsRequest ApiVersionsResponse => out.error_code = CODE;
    19 create_topics CreateTopicsRequest CreateTopicsResponse => push_each(&mut out.topics, request.topics, |out, topic| {
        (out.name, out.error_code, out.error_message) = (topic.name, CODE, message());
    });
    20 delete_topics DeleteTopicsRequest DeleteTopicsResponse => {
        push_each(&mut out.responses, request.topic_names, |out, name| (out.name, out.error_code) = (Some(name), CODE));
        push_each(&mut out.responses, request.topics, |out, it| (out.name, out.topic_id, out.error_code) = (it.name, it.topic_id, CODE));
    };
    21 delete_records DeleteRecordsRequest DeleteRecordsResponse => push_each(&mut out.topics, request.topics, |out, topic| {
        out.name = topic.name;
        push_each(&mut out.partitions, topic.partitions, |out, partition| {
            (out.partition_index, out.low_watermark, out.error_code) = (partition.partition_index, -1, CODE);
        });
    });
    22 init_producer_id InitProducerIdRequest InitProducerIdResponse => (out.error_code, out.producer_epoch) = (CODE, -1);
    23 offset_for_leader_epoch OffsetForLeaderEpochRequest OffsetForLeaderEpochResponse =>
        push_each(&mut out.topics, request.topics, |out, topic| {
            out.topic = topic.topic;
            push_each(&mut out.partitions, topic.partitions, |out, it| (out.partition, out.error_code) = (it.partition, CODE));
        });
    24 add_partitions_to_txn AddPartitionsToTxnRequest AddPartitionsToTxnResponse => {
        out.error_code = CODE;
        push_each(&mut out.results_by_topic_v3_and_below, request.v3_and_below_topics, |out, topic| {
            out.name = topic.name;
            push_each(&mut out.results_by_partition, topic.partitions, |out, index| {
                (out.partition_index, out.partition_error_code) = (index, CODE);
            });
        });
    };
    25 add_offsets_to_txn AddOffsetsToTxnRequest AddOffsetsToTxnResponse => out.error_code = CODE;
    26 end_txn EndTxnRequest EndTxnResponse => out.error_code = CODE;
    27 write_txn_markers WriteTxnMarkersRequest WriteTxnMarkersResponse => push_each(&mut out.markers, request.markers, |out, marker| {
        out.producer_id = marker.producer_id;
        push_each(&mut out.topics, marker.topics, |out, topic| {
            out.name = topic.name;
            push_each(&mut out.partitions, topic.partition_indexes, |out, index| (out.partition_index, out.error_code) = (index, CODE));
        });
    });
    28 txn_offset_commit TxnOffsetCommitRequest TxnOffsetCommitResponse => push_each(&mut out.topics, request.topics, |out, topic| {
        out.name = topic.name;
        push_each(&mut out.partitions, topic.partitions, |out, it| (out.partition_index, out.error_code) = (it.partition_index, CODE));
    });
    29 describe_acls DescribeAclsRequest DescribeAclsResponse => (out.error_code, out.error_message) = (CODE, message());
    30 create_acls CreateAclsRequest CreateAclsResponse =>
        push_each(&mut out.results, request.creations, |out, _| (out.error_code, out.error_message) = (CODE, message()));
    31 delete_acls DeleteAclsRequest DeleteAclsResponse =>
        push_each(&mut out.filter_results, request.filters, |out, _| (out.error_code, out.error_message) = (CODE, message()));
    32 describe_configs DescribeConfigsRequest DescribeConfigsResponse => push_each(&mut out.results, request.resources, |out, resource| {
        (out.resource_type, out.resource_name) = (resource.resource_type, resource.resource_name);
        (out.error_code, out.error_message) = (CODE, Some(GENERIC_MESSAGE.to_owned()));
    });
    33 alter_configs AlterConfigsRequest AlterConfigsResponse => push_each(&mut out.responses, request.resources, |out, resource| {
        (out.resource_type, out.resource_name) = (resource.resource_type, resource.resource_name);
        (out.error_code, out.error_message) = (CODE, message());
    });
    34 alter_replica_log_dirs AlterReplicaLogDirsRequest AlterReplicaLogDirsResponse =>
        push_each(&mut out.results, request.dirs.into_iter().flat_map(|directory| directory.topics), |out, topic| {
            out.topic_name = topic.name;
            push_each(&mut out.partitions, topic.partitions, |out, index| (out.partition_index, out.error_code) = (index, CODE));
        });
    35 describe_log_dirs DescribeLogDirsRequest DescribeLogDirsResponse => out.error_code = CODE;
    37 create_partitions CreatePartitionsRequest CreatePartitionsResponse => push_each(&mut out.results, request.topics, |out, topic| {
        (out.name, out.error_code, out.error_message) = (topic.name, CODE, message());
    });
    42 delete_groups DeleteGroupsRequest DeleteGroupsResponse =>
        push_each(&mut out.results, request.groups_names, |out, group| (out.group_id, out.error_code) = (group, CODE));
    43 elect_leaders ElectLeadersRequest ElectLeadersResponse => {
        out.error_code = CODE;
        push_each(&mut out.replica_election_results, request.topic_partitions.unwrap_or_default(), |out, topic| {
            out.topic = topic.topic;
            push_each(&mut out.partition_result, topic.partitions, |out, index| {
                (out.partition_id, out.error_code, out.error_message) = (index, CODE, message());
            });
        });
    };
    44 incremental_alter_configs IncrementalAlterConfigsRequest IncrementalAlterConfigsResponse =>
        push_each(&mut out.responses, request.resources, |out, resource| {
            (out.resource_type, out.resource_name) = (resource.resource_type, resource.resource_name);
            (out.error_code, out.error_message) = (CODE, message());
        });
    45 alter_partition_reassignments AlterPartitionReassignmentsRequest AlterPartitionReassignmentsResponse => {
        (out.error_code, out.error_message) = (CODE, message());
        push_each(&mut out.responses, request.topics, |out, topic| {
            out.name = topic.name;
            push_each(&mut out.partitions, topic.partitions, |out, partition| {
                (out.partition_index, out.error_code, out.error_message) = (partition.partition_index, CODE, message());
            });
        });
    };
    46 list_partition_reassignments ListPartitionReassignmentsRequest ListPartitionReassignmentsResponse => {
        (out.error_code, out.error_message) = (CODE, message());
        push_each(&mut out.topics, request.topics.unwrap_or_default(), |out, topic| {
            out.name = topic.name;
            push_each(&mut out.partitions, topic.partition_indexes, |out, index| out.partition_index = index);
        });
    };
    47 offset_delete OffsetDeleteRequest OffsetDeleteResponse => out.error_code = CODE;
    48 describe_client_quotas DescribeClientQuotasRequest DescribeClientQuotasResponse =>
        (out.error_code, out.error_message, out.entries) = (CODE, message(), None);
    50 describe_user_scram_credentials DescribeUserScramCredentialsRequest DescribeUserScramCredentialsResponse => {
        (out.error_code, out.error_message) = (CODE, message());
        push_each(&mut out.results, request.users.unwrap_or_default(), |out, _| (out.error_code, out.error_message) = (CODE, message()));
    };
    51 alter_user_scram_credentials AlterUserScramCredentialsRequest AlterUserScramCredentialsResponse => {
        let deleted = request.deletions.into_iter().map(|deletion| deletion.name);
        let users: SortedSet<String> = deleted.chain(request.upsertions.into_iter().map(|upsertion| upsertion.name)).collect();
        push_each(&mut out.results, users, |out, user| (out.user, out.error_code, out.error_message) = (user, CODE, message()));
    };
    55 describe_quorum DescribeQuorumRequest DescribeQuorumResponse => (out.error_code, out.error_message) = (CODE, Some(GENERIC_MESSAGE.to_owned()));
    57 update_features UpdateFeaturesRequest UpdateFeaturesResponse => (out.error_code, out.error_message) = (CODE, message());
    60 describe_cluster DescribeClusterRequest DescribeClusterResponse => (out.error_code, out.error_message) = (CODE, message());
    61 describe_producers DescribeProducersRequest DescribeProducersResponse => push_each(&mut out.topics, request.topics, |out, topic| {
        out.name = topic.name;
        push_each(&mut out.partitions, topic.partition_indexes, |out, index| (out.partition_index, out.error_code) = (index, CODE));
    });
    65 describe_transactions DescribeTransactionsRequest DescribeTransactionsResponse =>
        push_each(&mut out.transaction_states, request.transactional_ids, |out, id| (out.transactional_id, out.error_code) = (id, CODE));
    66 list_transactions ListTransactionsRequest ListTransactionsResponse => out.error_code = CODE;
    68 consumer_group_heartbeat ConsumerGroupHeartbeatRequest ConsumerGroupHeartbeatResponse => out.error_code = CODE;
    69 consumer_group_describe ConsumerGroupDescribeRequest ConsumerGroupDescribeResponse =>
        push_each(&mut out.groups, request.group_ids, |out, group| (out.group_id, out.error_code) = (group, CODE));
    74 list_config_resources ListConfigResourcesRequest ListConfigResourcesResponse => out.error_code = CODE;
    75 describe_topic_partitions DescribeTopicPartitionsRequest DescribeTopicPartitionsResponse =>
        push_each(&mut out.topics, request.topics, |out, topic| (out.name, out.error_code) = (Some(topic.name), CODE));
    80 add_raft_voter AddRaftVoterRequest AddRaftVoterResponse => (out.error_code, out.error_message) = (CODE, Some(GENERIC_MESSAGE.to_owned()));
    81 remove_raft_voter RemoveRaftVoterRequest RemoveRaftVoterResponse => (out.error_code, out.error_message) = (CODE, Some(GENERIC_MESSAGE.to_owned()));
}
