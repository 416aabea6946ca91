//! Translates newer error codes into the fallback codes that Kafka sends to older clients.
//!
//! A client treats an unrecognized code as an unknown server error, and most clients then fail when
//! they should retry.
//!
//! Source: Kafka's `KafkaApis`, `ReplicaManager`, `OffsetMetadataManager`,
//! `AddPartitionsToTxnManager`.

use tribunal_core::error::ErrorCode;
use tribunal_core::protocol::Response;
use tribunal_wire::Version;

use crate::call::CallPlan;

/// Each row holds the API key, the first version that supports the error, the error, and its
/// replacement in earlier versions.
const FALLBACKS: &[(i16, i16, ErrorCode, ErrorCode)] = &[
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

/// Wraps a [`CallPlan`] so that the response contains only error codes that the request's version
/// supports.
pub(super) fn for_version(plan: CallPlan, key: i16, version: Version) -> CallPlan {
    let is_needed =
        FALLBACKS.iter().any(|(api, min_version, ..)| *api == key && version.number < *min_version);
    match plan {
        CallPlan::Forward(requests, finish) if is_needed => {
            let finish = move |mut responses: Vec<Response>,
                               cluster: &crate::cluster::ClusterView<'_>| {
                responses.iter_mut().for_each(|response| {
                    for_each_error(response, &|error| {
                        *error = error_for_version(*error, key, version);
                    });
                });
                // A response may trigger a follow-up request, whose errors also need to be
                // replaced.
                for_version(finish(responses, cluster), key, version)
            };
            CallPlan::Forward(requests, Box::new(finish))
        }
        plan => plan,
    }
}

fn error_for_version(error: ErrorCode, key: i16, version: Version) -> ErrorCode {
    let applies = |(api, min_version, new_error, _): &&(i16, i16, ErrorCode, ErrorCode)| {
        *api == key && version.number < *min_version && *new_error == error
    };
    FALLBACKS.iter().find(applies).map_or(error, |(.., fallback)| *fallback)
}

/// Calls `change` on each error code in a response whose API appears in `FALLBACKS`.
fn for_each_error(response: &mut Response, change: &dyn Fn(&mut ErrorCode)) {
    match response {
        Response::Produce(produced) => {
            produced
                .partitions
                .iter_mut()
                .filter_map(|item| item.result.as_mut().err())
                .for_each(change);
        }
        Response::Fetch(fetched) => {
            fetched.partitions.iter_mut().filter_map(|item| item.error.as_mut()).for_each(change);
        }
        Response::ListOffsets(listed) => {
            listed.partitions.iter_mut().filter_map(|item| item.error.as_mut()).for_each(change);
        }
        Response::OffsetCommit(committed) => {
            committed
                .partitions
                .iter_mut()
                .filter_map(|(_, error)| error.as_mut())
                .for_each(change);
        }
        Response::TxnOffsetCommit(committed) => {
            committed
                .partitions
                .iter_mut()
                .filter_map(|(_, error)| error.as_mut())
                .for_each(change);
        }
        Response::AddPartitionsToTxn(added) => {
            added.partitions.iter_mut().filter_map(|(_, error)| error.as_mut()).for_each(change);
        }
        Response::AddOffsetsToTxn(added) => added.error.iter_mut().for_each(change),
        Response::InitProducerId(initialized) => {
            initialized.result.as_mut().err().into_iter().for_each(change);
        }
        Response::EndTxn(ended) => ended.result.as_mut().err().into_iter().for_each(change),
        _ => {}
    }
}
