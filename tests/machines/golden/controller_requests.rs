//! Builds the broker and admin requests that golden scripts send to a controller, and formats the
//! responses.

use std::collections::BTreeMap;
use std::sync::Arc;

use goldenscript::ArgumentConsumer;
use tribunal::config::Variants;
use tribunal::controller::image::MetadataImage;
use tribunal::ids::{
    BrokerEpoch, BrokerId, Incarnation, LeaderEpoch, Offset, PartitionEpoch, PartitionIndex,
    ProcessId, TopicId, TopicPartition,
};
use tribunal::protocol::{
    AllocateProducerIdsRequest, AlterPartitionItem, AlterPartitionReassignmentsRequest,
    AlterPartitionRequest, BrokerHeartbeatRequest, BrokerRegistrationRequest, ConfigChange,
    ConfigResource, CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest,
    ElectLeadersRequest, ElectionType, IncrementalAlterConfigsRequest, IsrMember, ItemResults,
    MorePartitions, NamedPartition, NewTopic, QuotaEntity, QuotaName, Reassignment, Request,
    Response, UpdateFeaturesRequest,
};
use tribunal::time::Duration;

use crate::golden::scripts::{Outcome, remaining_args};

/// The script's view of the controller that it sends requests to.
pub struct ControllerView<'a> {
    /// The broker epochs from the registration responses.
    pub epochs: &'a BTreeMap<BrokerId, BrokerEpoch>,
    pub image: &'a MetadataImage,
}

/// Returns a command's request and its sender, or `None` if the command is not recognized.
pub fn request(
    name: &str,
    args: &mut ArgumentConsumer<'_>,
    view: &ControllerView<'_>,
) -> Outcome<Option<(ProcessId, Request)>> {
    if let Some((broker, request)) = broker_request(name, args, view)? {
        return Ok(Some((ProcessId::Broker(broker), request)));
    }
    Ok(admin_request(name, args)?.map(|request| (ProcessId::Client(1), request)))
}

fn broker_request(
    name: &str,
    args: &mut ArgumentConsumer<'_>,
    view: &ControllerView<'_>,
) -> Outcome<Option<(BrokerId, Request)>> {
    Ok(Some(match name {
        "register" => {
            let broker = broker(args.next_pos().ok_or("which broker?")?)?;
            let incarnation = Incarnation(args.take_key("life").map_or(Ok(1), str::parse)?);
            let previous_broker_epoch = match args.take_key("previous") {
                Some("known") => view.epochs.get(&broker).copied(),
                Some(number) => Some(BrokerEpoch(number.parse()?)),
                None => None,
            };
            let rack = args.take_key("rack").map(|rack| Arc::new(rack.to_owned()));
            (
                broker,
                BrokerRegistrationRequest { broker, incarnation, previous_broker_epoch, rack }
                    .into(),
            )
        }
        "heartbeat" => {
            let broker = broker(args.next_pos().ok_or("whose heartbeat?")?)?;
            (broker, heartbeat(broker, args, view)?.into())
        }
        "alter" => {
            let partition = args.next_pos().ok_or("which partition?")?;
            let leader = broker(args.take_key("by").ok_or("by whom?")?)?;
            (leader, alter(partition, leader, args, view)?.into())
        }
        "producer_ids" => {
            let broker = broker(args.next_pos().ok_or("for whom?")?)?;
            (
                broker,
                AllocateProducerIdsRequest {
                    broker,
                    broker_epoch: resolve_epoch(broker, args, view)?,
                }
                .into(),
            )
        }
        _ => return Ok(None),
    }))
}

/// Returns the broker epoch that the command specifies, or else the epoch from the broker's
/// registration.
fn resolve_epoch(
    broker: BrokerId,
    args: &mut ArgumentConsumer<'_>,
    view: &ControllerView<'_>,
) -> Outcome<BrokerEpoch> {
    let registered = view.epochs.get(&broker).copied().unwrap_or_default();
    Ok(args.take_key("broker-epoch").map(str::parse).transpose()?.map_or(registered, BrokerEpoch))
}

fn heartbeat(
    broker: BrokerId,
    args: &mut ArgumentConsumer<'_>,
    view: &ControllerView<'_>,
) -> Outcome<BrokerHeartbeatRequest> {
    let epoch = resolve_epoch(broker, args, view)?;
    let current_metadata_offset =
        args.take_key("applied").map(str::parse).transpose()?.map_or(view.image.end(), Offset);
    let offline =
        args.take_key("offline").unwrap_or_default().split(',').filter(|name| !name.is_empty());
    let offline_replicas =
        offline.map(|name| resolve_partition(view.image, name)).collect::<Outcome<Vec<_>>>()?;
    let (mut want_fence, mut want_shut_down) = (false, false);
    while let Some(arg) = args.next_pos() {
        match arg {
            "want-fence" => want_fence = true,
            "want-shut-down" => want_shut_down = true,
            other => return Err(format!("unknown word {other}").into()),
        }
    }
    Ok(BrokerHeartbeatRequest {
        broker,
        epoch,
        current_metadata_offset,
        want_fence,
        want_shut_down,
        offline_replicas,
    })
}

fn alter(
    partition: &str,
    leader: BrokerId,
    args: &mut ArgumentConsumer<'_>,
    view: &ControllerView<'_>,
) -> Outcome<AlterPartitionRequest> {
    let partition = resolve_partition(view.image, partition)?;
    let facts = view.image.partition(partition).cloned();
    let (epoch, version) = facts
        .map_or((LeaderEpoch(0), PartitionEpoch(0)), |facts| (facts.epoch, facts.partition_epoch));
    let number = |text: &str| text.parse::<u32>();
    let leader_epoch =
        args.take_key("leader-epoch").map(number).transpose()?.map_or(epoch, LeaderEpoch);
    let partition_epoch =
        args.take_key("partition-epoch").map(number).transpose()?.map_or(version, PartitionEpoch);
    let broker_epoch = resolve_epoch(leader, args, view)?;
    let member = |text: &str| -> Outcome<IsrMember> {
        let (id, epoch) =
            text.split_once('@').map_or((text, None), |(id, epoch)| (id, Some(epoch)));
        let broker_epoch = epoch.map(str::parse).transpose()?.map(BrokerEpoch);
        Ok(IsrMember { broker: broker(id)?, broker_epoch })
    };
    let new_isr = args
        .take_key("isr")
        .ok_or("which ISR?")?
        .split(',')
        .filter(|id| !id.is_empty())
        .map(member)
        .collect::<Outcome<Vec<_>>>()?;
    let item = AlterPartitionItem { partition, leader_epoch, partition_epoch, new_isr };
    Ok(AlterPartitionRequest { broker: leader, broker_epoch, partitions: vec![item] })
}

pub fn create(args: &mut ArgumentConsumer<'_>) -> Outcome<CreateTopicsRequest> {
    let timeout = parse_timeout(args)?;
    let partitions = args.take_key("partitions").map_or(Ok(1), str::parse)?;
    let replication_factor = args.take_key("replicas").map_or(Ok(1), str::parse)?;
    let assignment_arg = args.take_key("assignment").unwrap_or_default();
    let lists = assignment_arg.split(';').filter(|list| !list.is_empty());
    let assignment = lists
        .map(|list| list.split(',').map(broker).collect())
        .collect::<Outcome<Vec<Vec<BrokerId>>>>()?;
    let unassigned = args.take_key("unassigned");
    let mut config = Vec::new();
    while let Some((key, value)) = args.next_key() {
        config.push((key.to_owned(), value.to_owned()));
    }
    let mut topics = Vec::new();
    while let Some(name) = args.next_pos() {
        let assignment = if unassigned == Some(name) { Vec::new() } else { assignment.clone() };
        let config = config.clone();
        topics.push(NewTopic {
            name: name.to_owned(),
            partitions,
            replication_factor,
            assignment,
            config,
        });
    }
    Ok(CreateTopicsRequest { topics, timeout })
}

fn admin_request(name: &str, args: &mut ArgumentConsumer<'_>) -> Outcome<Option<Request>> {
    Ok(Some(match name {
        "create" => create(args)?.into(),
        "delete" => {
            DeleteTopicsRequest { topics: remaining_args(args), timeout: parse_timeout(args)? }
                .into()
        }
        "add_partitions" => {
            let count = args.take_key("to").ok_or("how many?")?.parse()?;
            let assignment = parse_assignments(args.take_key("assignment").unwrap_or_default())?;
            let new_partitions =
                |topic| MorePartitions { topic, count, assignment: assignment.clone() };
            CreatePartitionsRequest {
                topics: remaining_args(args).into_iter().map(new_partitions).collect(),
                timeout: parse_timeout(args)?,
            }
            .into()
        }
        "reassign" | "cancel" => {
            let to = args
                .take_key("to")
                .map(|text| text.split(',').filter(|id| !id.is_empty()).map(broker).collect());
            let replicas: Option<Vec<BrokerId>> = to.transpose()?;
            let mut partitions = Vec::new();
            while let Some(name) = args.next_pos() {
                partitions.push(Reassignment {
                    partition: parse_partition(name)?,
                    replicas: replicas.clone(),
                });
            }
            AlterPartitionReassignmentsRequest { partitions, timeout: parse_timeout(args)? }.into()
        }
        "elect" => {
            let kind = match args.next_pos() {
                Some("preferred") => ElectionType::Preferred,
                Some("unclean") => ElectionType::Unclean,
                other => return Err(format!("no such election: {other:?}").into()),
            };
            let names = remaining_args(args);
            let is_all = names.iter().any(|name| name == "all");
            let named = names
                .iter()
                .filter(|_| !is_all)
                .map(|name| parse_partition(name))
                .collect::<Outcome<Vec<_>>>()?;
            ElectLeadersRequest {
                kind,
                partitions: (!is_all).then_some(named),
                timeout: parse_timeout(args)?,
            }
            .into()
        }
        "set" | "unset" => {
            let resource = resource(args.next_pos().ok_or("whose?")?)?;
            let repeat = args.take_key("repeat").map_or(Ok(1), str::parse)?;
            let mut changes = Vec::new();
            while let Some((key, value)) = args.next_key() {
                changes.push(ConfigChange {
                    resource: resource.clone(),
                    key: key.to_owned(),
                    value: Some(value.repeat(repeat)),
                });
            }
            for key in remaining_args(args) {
                changes.push(ConfigChange { resource: resource.clone(), key, value: None });
            }
            IncrementalAlterConfigsRequest { changes }.into()
        }
        "feature" => {
            let mut updates = Vec::new();
            while let Some((name, level)) = args.next_key() {
                updates.push((name.to_owned(), parse_level(name, level)?));
            }
            UpdateFeaturesRequest { updates }.into()
        }
        _ => return Ok(None),
    }))
}

/// Parses the request's timeout in milliseconds.
fn parse_timeout(args: &mut ArgumentConsumer<'_>) -> Outcome<Duration> {
    Ok(Duration::from_millis(args.take_key("timeout").unwrap_or("3000").parse()?))
}

/// Formats the response to an admin request.
pub fn format_response(response: &Response) -> String {
    match response {
        Response::DeleteTopics(reply) => format_items(&reply.0),
        Response::CreatePartitions(reply) => format_items(&reply.0),
        Response::AlterPartitionReassignments(reply) => format_items(&reply.0),
        Response::ElectLeaders(reply) => format_items(&reply.0),
        Response::IncrementalAlterConfigs(reply) => format_items(&reply.0),
        Response::UpdateFeatures(reply) => format_items(&reply.0),
        Response::AllocateProducerIds(reply) => match reply.result {
            Ok((first, count)) => format!("{count} producer ids from {first}"),
            Err(code) => code.to_string(),
        },
        other => other.facts().error.map_or_else(|| "done".to_owned(), |code| code.to_string()),
    }
}

fn format_items(results: &ItemResults) -> String {
    let format_item = |(name, error): &(String, Option<tribunal::error::ErrorCode>)| match error {
        Some(code) => format!("{name} {code}"),
        None => format!("{name} done"),
    };
    match results.error {
        Some(code) => code.to_string(),
        None if results.items.is_empty() => "nothing to do".to_owned(),
        None => results.items.iter().map(format_item).collect::<Vec<_>>().join("; "),
    }
}

/// Parses a feature level, given either as a number or as the name of a variant.
fn parse_level(name: &str, text: &str) -> Outcome<u16> {
    if let Ok(level) = text.parse() {
        return Ok(level);
    }
    let mut variants = Variants::default();
    variants.set(name, text)?;
    Ok(variants.level(name).ok_or("no level")?)
}

pub fn resource(text: &str) -> Outcome<ConfigResource> {
    Ok(match text.split_once(':') {
        Some(("topic", name)) => ConfigResource::Topic(name.to_owned()),
        Some(("broker", id)) => ConfigResource::Broker(broker(id)?),
        Some(("quota", names)) => {
            let (user, client) = names.split_once('/').unwrap_or((names, ""));
            ConfigResource::Quota(Box::new(QuotaEntity::new(quota_name(user), quota_name(client))))
        }
        _ if text == "cluster" => ConfigResource::Cluster,
        _ => return Err(format!("whose configuration is {text}?").into()),
    })
}

fn quota_name(text: &str) -> QuotaName {
    match text {
        "" => QuotaName::Absent,
        "default" => QuotaName::Default,
        name => QuotaName::Named(name.to_owned()),
    }
}

fn parse_partition(name: &str) -> Outcome<NamedPartition> {
    let (topic, index) = name.rsplit_once('-').ok_or("a partition is topic-index")?;
    Ok(NamedPartition { topic: topic.to_owned(), partition: PartitionIndex(index.parse()?) })
}

fn parse_assignments(text: &str) -> Outcome<Vec<Vec<BrokerId>>> {
    text.split(';')
        .filter(|list| !list.is_empty())
        .map(|list| list.split(',').map(broker).collect())
        .collect()
}

/// Resolves a partition name. An unknown topic maps to an ID that no controller knows.
fn resolve_partition(image: &MetadataImage, name: &str) -> Outcome<TopicPartition> {
    let (topic, index) = name.rsplit_once('-').ok_or("a partition is topic-index")?;
    let id = image.topic_by_name(topic).map_or(TopicId(99), |topic| topic.id);
    Ok(TopicPartition::new(id, PartitionIndex(index.parse()?)))
}

/// Parses a broker ID, written as `b1` or, in a list, as `1`.
pub fn broker(text: &str) -> Outcome<BrokerId> {
    Ok(BrokerId(text.trim_start_matches('b').parse()?))
}
