//! Commands that let a cluster script stand in for a broker instead of starting a real broker. The
//! scripted broker's requests go to k1 unless the command names another controller.

use std::sync::Arc;

use goldenscript::ArgumentConsumer;
use tribunal::ids::{BrokerId, Incarnation, LeaderEpoch, Offset, ProcessId, TopicPartition};
use tribunal::protocol::{
    BrokerHeartbeatRequest, BrokerRegistrationRequest, FetchPartition, FetchRequest, ReplicaState,
    Request,
};
use tribunal::time::Duration;
use tribunal_tests::fixtures::{fetch_from, fetch_request};

use crate::golden::cluster::World;
use crate::golden::controller_requests::broker;
use crate::golden::scripts::{Outcome, remaining_args};

/// The `broker.heartbeat.interval.ms` of the `fast` profile.
const HEARTBEAT: Duration = Duration::from_millis(200);

/// Runs a command for a scripted broker. Returns false if the command is not recognized.
pub fn run(
    world: &mut World,
    name: &str,
    server: Option<ProcessId>,
    args: &mut ArgumentConsumer<'_>,
) -> Outcome<bool> {
    let server = server.unwrap_or(ProcessId::Controller(1));
    match name {
        "admit" => {
            let incarnation = Incarnation(args.take_key("life").map_or(Ok(1), str::parse)?);
            let rack = args.take_key("rack").map(|rack| Arc::new(rack.to_owned()));
            for broker in brokers(args)? {
                let request = BrokerRegistrationRequest {
                    broker,
                    incarnation,
                    previous_broker_epoch: None,
                    rack: rack.clone(),
                };
                world.send_request(
                    ProcessId::Broker(broker),
                    Some(server),
                    request.into(),
                    String::new(),
                    String::new(),
                );
                // Only the last heartbeat of this sequence is printed.
                world.skip_output();
                let request = heartbeat(world, server, broker)?;
                world.send_request(
                    ProcessId::Broker(broker),
                    Some(server),
                    request,
                    format!("admit {broker}"),
                    String::new(),
                );
            }
        }
        "keep_alive" => {
            let ms: u64 = args.take_key("for").ok_or("for how long?")?.parse()?;
            let brokers = brokers(args)?;
            for _ in 0..ms / HEARTBEAT.as_millis() {
                for broker in brokers.iter().copied() {
                    let request = heartbeat(world, server, broker)?;
                    world.cluster.send_request_as(ProcessId::Broker(broker), server, request);
                }
                world.cluster.run(HEARTBEAT);
            }
        }
        _ => return Ok(false),
    }
    Ok(true)
}

fn brokers(args: &mut ArgumentConsumer<'_>) -> Outcome<Vec<BrokerId>> {
    remaining_args(args).iter().map(|name| broker(name)).collect()
}

/// Builds a heartbeat from a broker that is caught up with the metadata and requests no state
/// change.
fn heartbeat(world: &World, server: ProcessId, broker: BrokerId) -> Outcome<Request> {
    let current_metadata_offset =
        world.controller(server).ok_or("it is no controller that is up")?.image().end();
    let epoch = world.broker_epochs.get(&broker).copied().unwrap_or_default();
    let (want_fence, want_shut_down, offline_replicas) = (false, false, Vec::new());
    Ok(BrokerHeartbeatRequest {
        broker,
        epoch,
        current_metadata_offset,
        want_fence,
        want_shut_down,
        offline_replicas,
    }
    .into())
}

/// Builds a broker's fetch request for the metadata log.
pub fn metadata_fetch(args: &mut ArgumentConsumer<'_>) -> Outcome<(ProcessId, Request)> {
    let follower = broker(args.next_pos().ok_or("who fetches?")?)?;
    let number = |text: &str| text.parse::<u32>();
    let item = FetchPartition {
        current_leader_epoch: args.take_key("epoch").map(number).transpose()?.map(LeaderEpoch),
        last_fetched_epoch: args.take_key("last-epoch").map(number).transpose()?.map(LeaderEpoch),
        ..fetch_from(
            TopicPartition::METADATA,
            Offset(args.take_key("from").map_or(Ok(0), str::parse)?),
        )
    };
    let replica = Some(ReplicaState { broker: follower, epoch: None, directory: None });
    let request = FetchRequest { replica, ..fetch_request(item, Duration::from_millis(50)) };
    Ok((ProcessId::Broker(follower), request.into()))
}
