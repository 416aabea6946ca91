//! The AlterReplicaLogDirs API, which assigns a replica to a log directory.
//!
//! Kafka differs: Kafka can move a replica between log directories, but the simulator cannot. A
//! request succeeds if it names the replica's current directory. Any other directory is rejected as
//! if it were cordoned (KIP-1066).

use tribunal_core::config::Value as _;
use tribunal_core::error::ErrorCode;
use tribunal_core::protocol::{MetadataRequest, MetadataResponse};
use tribunal_core::security::Operation;
use tribunal_wire::Uuid;
use tribunal_wire::messages::alter_replica_log_dirs::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult, AlterReplicaLogDirsRequest,
    AlterReplicaLogDirsResponse,
};

use super::by_topic;
use crate::call::{CallPlan, ClientCall};
use crate::cluster::{ClusterView, code};

pub(super) fn alter(request: AlterReplicaLogDirsRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    // Send the simulated broker an empty Metadata request, so that the client gets a response only
    // if that broker is responsive.
    let empty_request = MetadataRequest { topics: Vec::new(), all: false, may_create: false };
    CallPlan::forward(empty_request, move |_: MetadataResponse, cluster| {
        let moves = request.dirs.iter().flat_map(|dir| {
            let partitions = dir.topics.iter().flat_map(|topic| {
                topic.partitions.iter().map(|index| (topic.name.clone(), *index))
            });
            partitions.map(|(topic, partition_index)| {
                let error_code = move_replica(&topic, partition_index, &dir.path, cluster);
                (
                    topic,
                    AlterReplicaLogDirPartitionResult {
                        partition_index,
                        error_code,
                        ..Default::default()
                    },
                )
            })
        });
        let results = by_topic(moves).into_iter().map(|(topic_name, partitions)| {
            AlterReplicaLogDirTopicResult { topic_name, partitions, ..Default::default() }
        });
        CallPlan::respond(
            &AlterReplicaLogDirsResponse { results: results.collect(), ..Default::default() },
            version,
        )
    })
}

fn move_replica(topic: &str, index: i32, path: &str, cluster: &ClusterView<'_>) -> i16 {
    if let Err(error) = cluster.authorize_cluster(Operation::Alter) {
        return error.number();
    }
    let directories = cluster.config.log_dirs.text();
    let Some(target_index) = directories.split(',').position(|directory| directory == path) else {
        return code::LOG_DIR_NOT_FOUND;
    };
    let partition = cluster.partition(topic, Uuid::default(), index);
    let replica = cluster.replicas().find(|replica| Ok(replica.partition()) == partition);
    match replica {
        None => code::REPLICA_NOT_AVAILABLE,
        Some(replica) if usize::from(replica.log().directory().0) == target_index => code::NONE,
        Some(_) => ErrorCode::InvalidReplicaAssignment.number(),
    }
}
