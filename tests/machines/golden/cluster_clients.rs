//! Client requests in cluster scripts. The partition is `orders-0` unless a command specifies
//! `partition=`.

use std::sync::Arc;

use bytes::Bytes;
use goldenscript::ArgumentConsumer;
use tribunal::config::Value as _;
use tribunal::event::Acks;
use tribunal::ids::{LeaderEpoch, Offset};
use tribunal::protocol::{
    DeleteRecordsRequest, DescribeConfigsRequest, DescribeQuorumRequest, FetchPartition,
    FetchRequest, ListOffsetsPartition, ListOffsetsRequest, MetadataRequest, OffsetSpec,
    ReplicaState, Request,
};
use tribunal::record::BatchBuilder;
use tribunal::time::{Duration, Timestamp};
use tribunal_tests::fixtures::{batch_of_one, fetch_from, fetch_request, produce_request};

use crate::golden::cluster::World;
use crate::golden::controller_requests::{broker, resource};
use crate::golden::groups::parse_partition;
use crate::golden::scripts::Outcome;

/// Builds a command's request, or returns `None` if the command is not recognized.
pub fn request(
    world: &World,
    name: &str,
    args: &mut ArgumentConsumer<'_>,
) -> Outcome<Option<Request>> {
    if ![
        "produce",
        "fetch",
        "list_offsets",
        "delete_records",
        "metadata",
        "describe_config",
        "quorum",
    ]
    .contains(&name)
    {
        return Ok(None);
    }
    let orders = parse_partition(args.take_key("partition").unwrap_or("0"));
    let partition = world.partition(&orders);
    let timeout = Duration::from_millis(args.take_key("timeout").unwrap_or("3000").parse()?);
    let arg = args.next_pos().unwrap_or_default();
    Ok(Some(match name {
        "produce" => {
            let acks = args.take_key("acks").map_or(Ok(Acks::Leader), Acks::parse)?;
            let batch = match args.take_key("bytes") {
                Some(length) => batch_of_length(arg, length.parse()?),
                None => batch_of_one(arg),
            };
            produce_request(partition, batch, acks, timeout).into()
        }
        "fetch" => {
            let current_leader_epoch =
                args.take_key("epoch").map(str::parse).transpose()?.map(LeaderEpoch);
            let item = FetchPartition {
                current_leader_epoch,
                ..fetch_from(partition, Offset(arg.parse()?))
            };
            let request = fetch_request(
                item,
                Duration::from_millis(args.take_key("wait").unwrap_or("50").parse()?),
            );
            let rack = args.take_key("rack").map(|rack| Arc::new(rack.to_owned()));
            let follower = args.take_key("replica").map(broker).transpose()?;
            FetchRequest {
                replica: follower.map(|broker| ReplicaState {
                    broker,
                    epoch: None,
                    directory: None,
                }),
                min_bytes: args.take_key("min-bytes").unwrap_or("1").parse()?,
                rack,
                ..request
            }
            .into()
        }
        "list_offsets" => {
            let spec = if arg == "earliest" { OffsetSpec::Earliest } else { OffsetSpec::Latest };
            ListOffsetsRequest {
                partitions: vec![ListOffsetsPartition {
                    partition,
                    current_leader_epoch: None,
                    spec,
                }],
            }
            .into()
        }
        "delete_records" => {
            let to = args.take_key("to").map(str::parse).transpose()?.map(Offset);
            DeleteRecordsRequest { partitions: vec![(orders, to)], timeout }.into()
        }
        "metadata" => {
            let all = arg == "all";
            let topics = arg.split('/').filter(|_| !all).map(str::to_owned).collect();
            MetadataRequest { topics, all, may_create: args.take_key("creates") == Some("true") }
                .into()
        }
        "describe_config" => DescribeConfigsRequest { resource: resource(arg)? }.into(),
        _ => DescribeQuorumRequest {}.into(),
    }))
}

/// Builds a batch with one record that has the given key and a value of `length` bytes.
fn batch_of_length(key: &str, length: usize) -> Bytes {
    let mut builder = BatchBuilder::new(Timestamp::RUN_START);
    builder.append(Timestamp::RUN_START, Some(key.as_bytes()), Some(&vec![b'v'; length]), &[]);
    builder.build()
}
