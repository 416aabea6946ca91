//! Translates newer error codes into the fallback codes that Kafka sends to older clients.
//!
//! A client treats an unrecognized code as an unknown server error, and most clients then fail when they should retry.
//!
//! Source: Kafka's `KafkaApis`, `ReplicaManager`, `OffsetMetadataManager`, `AddPartitionsToTxnManager`.

use tribunal::error::ErrorCode;
use tribunal::protocol::Response;
use tribunal_wire::Version;

use crate::call::CallPlan;

/// Each row holds the API key, the first version that supports the error, the error, and its replacement in earlier versions.
const TABLE: &[(i16, i16, ErrorCode, ErrorCode)] = &[
    (0, 11, ErrorCode::TransactionAbortable, ErrorCode::InvalidTxnState),
    (1, 6, ErrorCode::KafkaStorageError, ErrorCode::NotLeaderOrFollower),
    (2, 5, ErrorCode::OffsetNotAvailable, ErrorCode::LeaderNotAvailable),
    (8, 9, ErrorCode::GroupIdNotFound, ErrorCode::IllegalGeneration),
    // Members that use the consumer protocol must commit with version 9 or later.
    (8, 9, ErrorCode::StaleMemberEpoch, ErrorCode::UnsupportedVersion),
    (22, 4, ErrorCode::ProducerFenced, ErrorCode::InvalidProducerEpoch),
    (24, 2, ErrorCode::ProducerFenced, ErrorCode::InvalidProducerEpoch),
    (25, 2, ErrorCode::ProducerFenced, ErrorCode::InvalidProducerEpoch),
    (26, 2, ErrorCode::ProducerFenced, ErrorCode::InvalidProducerEpoch),
    (28, 2, ErrorCode::CoordinatorLoadInProgress, ErrorCode::CoordinatorNotAvailable),
    (28, 4, ErrorCode::TransactionAbortable, ErrorCode::InvalidTxnState),
];

/// Wraps a [`CallPlan`] so that the response contains only error codes that the request's version supports.
pub(super) fn for_version(plan: CallPlan, key: i16, at: Version) -> CallPlan {
    let is_needed = TABLE.iter().any(|(api, since, ..)| *api == key && at.number < *since);
    match plan {
        CallPlan::Ask(requests, finish) if is_needed => {
            let finish = move |mut responses: Vec<Response>, cluster: &crate::cluster::BrokerCluster<'_>| {
                responses.iter_mut().for_each(|response| each_error(response, &|error| *error = known(*error, key, at)));
                // A response may trigger a follow-up request, whose errors also need to be replaced.
                for_version(finish(responses, cluster), key, at)
            };
            CallPlan::Ask(requests, Box::new(finish))
        }
        plan => plan,
    }
}

fn known(error: ErrorCode, key: i16, at: Version) -> ErrorCode {
    let is_it =
        |(api, since, unknown, _): &&(i16, i16, ErrorCode, ErrorCode)| *api == key && at.number < *since && *unknown == error;
    TABLE.iter().find(is_it).map_or(error, |(.., instead)| *instead)
}

/// Calls `change` on each error code in a response whose API appears in `TABLE`.
fn each_error(response: &mut Response, change: &dyn Fn(&mut ErrorCode)) {
    match response {
        Response::Produce(produced) => {
            produced.partitions.iter_mut().filter_map(|item| item.result.as_mut().err()).for_each(change);
        }
        Response::Fetch(fetched) => fetched.partitions.iter_mut().filter_map(|item| item.error.as_mut()).for_each(change),
        Response::ListOffsets(listed) => listed.partitions.iter_mut().filter_map(|item| item.error.as_mut()).for_each(change),
        Response::OffsetCommit(committed) => {
            committed.partitions.iter_mut().filter_map(|(_, error)| error.as_mut()).for_each(change);
        }
        Response::TxnOffsetCommit(committed) => {
            committed.partitions.iter_mut().filter_map(|(_, error)| error.as_mut()).for_each(change);
        }
        Response::AddPartitionsToTxn(added) => {
            added.partitions.iter_mut().filter_map(|(_, error)| error.as_mut()).for_each(change);
        }
        Response::AddOffsetsToTxn(added) => added.error.iter_mut().for_each(change),
        Response::InitProducerId(given) => given.result.as_mut().err().into_iter().for_each(change),
        Response::EndTxn(ended) => ended.result.as_mut().err().into_iter().for_each(change),
        _ => {}
    }
}
