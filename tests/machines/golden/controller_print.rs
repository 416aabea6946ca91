//! Formats a controller's events, responses and metadata image for script output.

use std::fmt::Write as _;

use tribunal::controller::image::MetadataImage;
use tribunal::event::{ControllerFact, PartitionFacts};
use tribunal::ids::BrokerId;
use tribunal::protocol::Response;

use crate::golden::controller_requests as requests;

fn format_broker(broker: Option<BrokerId>) -> String {
    broker.map_or("no broker".to_owned(), |broker| broker.to_string())
}

fn format_state(facts: &PartitionFacts) -> String {
    let replicas = facts.replicas.iter().map(|id| id.0.to_string()).collect::<Vec<_>>().join(",");
    let PartitionFacts {
        leader,
        epoch,
        partition_epoch,
        isr,
        elr,
        last_known_elr,
        adding,
        removing,
        ..
    } = facts;
    let sets =
        [("elr", elr), ("last-known", last_known_elr), ("adding", adding), ("removing", removing)];
    let extra: String = sets
        .iter()
        .filter(|(_, set)| !set.is_empty())
        .map(|(name, set)| format!(" {name} {set}"))
        .collect();
    format!(
        "{} leads {epoch} {partition_epoch} isr {isr} replicas [{replicas}]{extra}",
        format_broker(*leader)
    )
}

pub fn format_fact(fact: &ControllerFact) -> String {
    match fact {
        ControllerFact::BrokerRegistered { broker, incarnation, epoch, rack } => {
            let rack = rack.as_ref().map_or(String::new(), |rack| format!(", rack {rack}"));
            format!("{broker}{incarnation} registered, broker epoch {epoch}{rack}")
        }
        ControllerFact::RegistrationRefused { broker, incarnation, code } => {
            format!("{broker}{incarnation} may not register: {code}")
        }
        ControllerFact::BrokerFenced { broker, .. } => format!("{broker} fenced"),
        ControllerFact::BrokerUnfenced { broker, .. } => format!("{broker} unfenced"),
        ControllerFact::BrokerShuttingDown { broker, .. } => format!("{broker} is shutting down"),
        ControllerFact::TopicCreated { topic } => {
            let set: String =
                topic.config.iter().map(|(key, value)| format!(" {key}={value}")).collect();
            format!(
                "{} created: {} x{} replicas, {}{set}",
                topic.name, topic.partitions, topic.replication_factor, topic.id
            )
        }
        ControllerFact::PartitionChanged { partition, now } => {
            format!("{partition}: {}", format_state(now))
        }
        ControllerFact::LeaderElected { partition, from, leader, epoch, clean } => {
            let clean = if *clean { "" } else { ", UNCLEAN" };
            format!(
                "{partition}: from {} to {} in {epoch}{clean}",
                format_broker(*from),
                format_broker(*leader)
            )
        }
        ControllerFact::AlterPartitionRefused { partition, leader, code } => {
            format!("{partition}: {leader}'s ISR refused: {code}")
        }
        ControllerFact::AdminRefused { code } => format!("refused: {code}"),
        ControllerFact::UncleanShutdownFound { broker, .. } => {
            format!("{broker} was not shut down in order")
        }
        ControllerFact::TopicDeleted { topic } => format!("{topic} deleted"),
        ControllerFact::PartitionsAdded { topic, partitions } => {
            format!("{topic} has {partitions} partitions")
        }
        ControllerFact::ConfigChanged { change } => {
            let value = change.value.as_deref().unwrap_or("unset");
            format!("config of {}: {} = {value}", change.resource, change.key)
        }
        ControllerFact::FeatureChanged { feature, level } => {
            format!("feature {feature} at {level}")
        }
        ControllerFact::ProducerIdsAllocated { broker, first, count } => {
            format!("{broker} has {count} producer ids from {first}")
        }
        ControllerFact::ReassignmentStarted { partition, adding, removing } => {
            format!("{partition}: move begins, adding {adding} removing {removing}")
        }
        ControllerFact::ReassignmentCompleted { partition } => {
            format!("{partition}: move complete")
        }
        ControllerFact::ReassignmentCancelled { partition } => {
            format!("{partition}: move called off")
        }
        ControllerFact::ControllerActivated { epoch } => format!("active from {epoch}"),
        other => format!("{other:?}"),
    }
}

pub fn format_response(response: &Response) -> String {
    match response {
        Response::BrokerRegistration(reply) => match reply.result {
            Ok(epoch) => format!("registered, broker epoch {epoch}"),
            Err(code) => code.to_string(),
        },
        Response::BrokerHeartbeat(reply) => {
            let flags = [
                (reply.is_caught_up, "caught-up"),
                (reply.is_fenced, "fenced"),
                (reply.should_shut_down, "shut-down-now"),
            ];
            let set_flags: Vec<&str> =
                flags.iter().filter_map(|(is_set, flag)| is_set.then_some(*flag)).collect();
            reply
                .error
                .map_or(format!("heartbeat [{}]", set_flags.join(" ")), |code| code.to_string())
        }
        Response::AlterPartition(reply) => {
            let format_item = |item: &tribunal::protocol::AlteredPartition| match item.result {
                Ok(now) => {
                    format!(
                        "{} leads {} {} isr {}",
                        format_broker(now.leader),
                        now.leader_epoch,
                        now.partition_epoch,
                        now.isr
                    )
                }
                Err(code) => code.to_string(),
            };
            reply.error.map_or_else(
                || reply.partitions.iter().map(format_item).collect::<Vec<_>>().join("; "),
                |code| code.to_string(),
            )
        }
        Response::CreateTopics(reply) => {
            let format_item = |topic: &tribunal::protocol::CreatedTopic| match topic.result {
                Ok(id) => format!("{} is {id}", topic.name),
                Err(code) => format!("{} {code}", topic.name),
            };
            reply.topics.iter().map(format_item).collect::<Vec<_>>().join("; ")
        }
        Response::Fetch(reply) => {
            let Some(item) = reply.partitions.first() else { return format!("{:?}", reply.error) };
            let leader_hint = item
                .current_leader
                .map_or(String::new(), |now| format!(", {} leads {}", now.leader, now.epoch));
            match (item.error, item.diverging_epoch) {
                (Some(code), _) => format!("{code}{leader_hint}"),
                (None, _) if let Some(replica) = item.preferred_read_replica => {
                    format!("read from {replica} instead, high watermark {}", item.high_watermark)
                }
                (None, Some(part)) => {
                    format!("logs part: {} ends at {}", part.epoch, part.end_offset)
                }
                (None, None) => format!(
                    "{} batches, high watermark {}",
                    item.batches.len(),
                    item.high_watermark
                ),
            }
        }
        other => requests::format_response(other),
    }
}

pub fn format_image(image: &MetadataImage) -> String {
    let mut out = String::new();
    for (id, broker) in image.brokers() {
        let status = match (broker.fenced, broker.in_controlled_shutdown) {
            (true, _) => "fenced",
            (false, true) => "shutting down",
            (false, false) => "unfenced",
        };
        writeln!(out, "{id}{} epoch {} {status}", broker.incarnation, broker.epoch)
            .expect("writing to a String cannot fail");
    }
    for (partition, facts) in image.partitions() {
        let name = image.topic(partition.topic).map_or("?", |topic| &topic.name);
        writeln!(out, "{name}-{}: {}", partition.partition, format_state(facts))
            .expect("writing to a String cannot fail");
    }
    out
}
