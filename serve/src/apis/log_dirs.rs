//! The DescribeLogDirs API, which reports the size of each replica on a broker. The simulated
//! broker does not implement DescribeLogDirs, so the sizes are read directly from the logs.

use tribunal_core::config::Value as _;
use tribunal_core::ids::LogDirectory;
use tribunal_core::protocol::{MetadataRequest, MetadataResponse};
use tribunal_core::security::Operation;
use tribunal_core::sorted::SortedMap;
use tribunal_wire::messages::describe_log_dirs::{
    DescribeLogDirsPartition, DescribeLogDirsRequest, DescribeLogDirsResponse,
    DescribeLogDirsResult, DescribeLogDirsTopic,
};

use super::by_topic;
use crate::call::{CallPlan, ClientCall};
use crate::cluster::ToWire as _;

pub(super) fn describe(request: DescribeLogDirsRequest, call: &ClientCall<'_>) -> CallPlan {
    let version = call.version;
    // Send the simulated broker an empty Metadata request, so that the client gets a response only
    // if that broker is responsive.
    let empty_request = MetadataRequest { topics: Vec::new(), all: false, may_create: false };
    CallPlan::forward(empty_request, move |_: MetadataResponse, cluster| {
        if let Err(error) = cluster.authorize_cluster(Operation::Describe) {
            return CallPlan::respond(
                &DescribeLogDirsResponse { error_code: error.number(), ..Default::default() },
                version,
            );
        }
        let is_requested = |topic: &str, index: i32| {
            let topics = request.topics.as_ref();
            topics.is_none_or(|topics| {
                topics.iter().any(|item| item.topic == topic && item.partitions.contains(&index))
            })
        };
        let mut directories: SortedMap<LogDirectory, Vec<(String, DescribeLogDirsPartition)>> =
            SortedMap::new();
        for replica in cluster.replicas() {
            let (topic, partition_index) =
                (cluster.name(replica.partition().topic), replica.partition().partition.to_wire());
            if is_requested(&topic, partition_index) {
                let partition_size = i64::try_from(replica.log().size_bytes()).unwrap_or(i64::MAX);
                let partition = DescribeLogDirsPartition {
                    partition_index,
                    partition_size,
                    ..Default::default()
                };
                directories.entry(replica.log().directory()).or_default().push((topic, partition));
            }
        }
        let names = cluster.config.log_dirs.text();
        let name = |directory: LogDirectory| {
            names.split(',').nth(usize::from(directory.0)).unwrap_or_default().to_owned()
        };
        let results = directories.into_iter().map(|(directory, partitions)| {
            let topics = by_topic(partitions.into_iter()).into_iter();
            DescribeLogDirsResult {
                log_dir: name(directory),
                topics: topics
                    .map(|(name, partitions)| DescribeLogDirsTopic {
                        name,
                        partitions,
                        ..Default::default()
                    })
                    .collect(),
                ..Default::default()
            }
        });
        CallPlan::respond(
            &DescribeLogDirsResponse { results: results.collect(), ..Default::default() },
            version,
        )
    })
}
