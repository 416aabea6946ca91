//! Generates random operator actions on topics, consumer groups and ACLs.
//!
//! These actions change only the topics in `[[topics]]`, and the guarantees of the scenario still
//! apply. The actions never weaken a durability setting. They only rewind an at-least-once group
//! and only advance an at-most-once group. However, recreating a topic and deleting records can
//! remove records before a group has read them.

use super::generator::{FaultGenerator, FollowUp};
use tribunal_model::context::{Command, GroupAdminCommand};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_model::protocol::{
    ConfigChange, ConfigResource, CreatePartitionsRequest, CreateTopicsRequest,
    DeleteRecordsRequest, DeleteTopicsRequest, IncrementalAlterConfigsRequest, MorePartitions,
    NamedPartition, NewTopic, Request,
};
use tribunal_model::time::Duration;
use tribunal_scenario::internal::{Action, Effect, Selector};
use tribunal_scenario::{ADMIN_TIMEOUT, ChaosKind};

/// The number of partitions that random actions can add to one topic.
const ADDED_PARTITIONS_MAX: u32 = 8;
const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";
/// The other settings that random actions change, with their values.
const SETTINGS: [(&str, [&str; 2]); 4] = [
    ("segment.ms", ["500", "604800000"]),
    ("flush.messages", ["1", "9223372036854775807"]),
    ("index.interval.bytes", ["64", "4096"]),
    ("message.timestamp.type", ["LogAppendTime", "CreateTime"]),
];

fn admin_command(command: Command) -> Action {
    Effect::Admin { command }.on_cluster()
}

fn admin_action(request: impl Into<Request>) -> Action {
    admin_command(Command::Ask(request.into()))
}

impl<'w> FaultGenerator<'w> {
    /// Generates an operator action and its second step, if it has one. Returns `None` if the
    /// action is currently impossible.
    pub(super) fn sample_operator_action(
        &mut self,
        kind: ChaosKind,
        duration: Duration,
    ) -> Option<(Action, Option<FollowUp>)> {
        let now = self.bounds.now;
        let with_follow_up = |(first, second), wait| {
            (first, Some(FollowUp { at: now.plus(wait), kind, action: second }))
        };
        Some(match kind {
            ChaosKind::RecreateTopic => with_follow_up(self.recreate_topic()?, duration),
            // The members need time to leave, because the coordinator rejects a reset while the
            // group is active.
            ChaosKind::ResetOffsets => {
                with_follow_up(self.reset_offsets()?, Duration(duration.0.div_ceil(2)))
            }
            ChaosKind::ChangeProtocol => with_follow_up(self.change_protocol()?, Duration::ZERO),
            ChaosKind::AddPartitions => (self.add_partition()?, None),
            ChaosKind::ChangeSetting => (self.change_setting()?, None),
            ChaosKind::DeleteRecords => (self.delete_records()?, None),
            ChaosKind::ChangeAcl => {
                let acl = self.pick_from(kind, self.bounds.setup.chaos_plan.permissions.iter())?;
                (Effect::Revoke { acls: vec![acl.clone()] }.on_cluster(), None)
            }
            _ => (admin_command(self.sample_admin_command(kind)?), None),
        })
    }

    fn pick_from<T>(&mut self, kind: ChaosKind, items: impl Iterator<Item = T>) -> Option<T> {
        let items: Vec<T> = items.collect();
        let index = self.pick(kind, items.len())?;
        items.into_iter().nth(index)
    }

    /// Picks a declared topic that currently exists, and returns it with its partitions.
    fn pick_topic(&mut self, kind: ChaosKind) -> Option<(&'w NewTopic, Vec<TopicPartition>)> {
        let (setup, roles) = (self.bounds.setup, self.bounds.roles);
        let topics =
            setup.chaos_plan.topics.iter().map(|topic| (topic, roles.partitions_of(&topic.name)));
        self.pick_from(kind, topics.filter(|(_, partitions)| !partitions.is_empty()))
    }

    fn recreate_topic(&mut self) -> Option<(Action, Action)> {
        let (topic, _) = self.pick_topic(ChaosKind::RecreateTopic)?;
        let delete = admin_action(DeleteTopicsRequest {
            topics: vec![topic.name.clone()],
            timeout: ADMIN_TIMEOUT,
        });
        // The `create-topic` command has no syntax for a replica assignment or for a value that
        // contains spaces.
        let config = topic
            .config
            .iter()
            .map(|(key, value)| (key.clone(), value.split_whitespace().collect()))
            .collect();
        let topics = vec![NewTopic { assignment: Vec::new(), config, ..topic.clone() }];
        Some((
            delete,
            admin_command(Command::CreateTopics(CreateTopicsRequest {
                topics,
                timeout: ADMIN_TIMEOUT,
            })),
        ))
    }

    fn add_partition(&mut self) -> Option<Action> {
        let (topic, partitions) = self.pick_topic(ChaosKind::AddPartitions)?;
        let count = u32::try_from(partitions.len() + 1)
            .ok()
            .filter(|count| *count <= topic.partitions + ADDED_PARTITIONS_MAX)?;
        let topics =
            vec![MorePartitions { topic: topic.name.clone(), count, assignment: Vec::new() }];
        Some(admin_action(CreatePartitionsRequest { topics, timeout: ADMIN_TIMEOUT }))
    }

    fn change_setting(&mut self) -> Option<Action> {
        let kind = ChaosKind::ChangeSetting;
        let (topic, _) = self.pick_topic(kind)?;
        let topic_override = topic
            .config
            .iter()
            .find(|(key, _)| key == MIN_INSYNC_REPLICAS)
            .and_then(|(_, value)| value.parse().ok());
        let declared: u32 =
            topic_override.unwrap_or(self.bounds.setup.topic_defaults.min_insync_replicas);
        let min_insync = [declared, declared.max(u32::from(topic.replication_factor))]
            .map(|count| count.to_string());
        let others = SETTINGS.into_iter().map(|(key, values)| (key, values.map(str::to_owned)));
        let (key, values) =
            self.pick_from(kind, std::iter::once((MIN_INSYNC_REPLICAS, min_insync)).chain(others))?;
        let (resource, value) =
            (ConfigResource::Topic(topic.name.clone()), self.pick_from(kind, values.into_iter()));
        Some(admin_action(IncrementalAlterConfigsRequest {
            changes: vec![ConfigChange { resource, key: key.to_owned(), value }],
        }))
    }

    /// Deletes the records of one partition up to the high watermark, or up to a random offset
    /// below it.
    fn delete_records(&mut self) -> Option<Action> {
        let kind = ChaosKind::DeleteRecords;
        let (topic, partitions) = self.pick_topic(kind)?;
        let partition = self.pick_from(kind, partitions.into_iter())?;
        let end = usize::try_from(self.bounds.chaos.high_watermarks.get(&partition)?.0).ok()?;
        let offset = if self.pick(kind, 2)? == 0 {
            None
        } else {
            Some(Offset(self.pick(kind, end + 1)? as u64))
        };
        let partitions = vec![(
            NamedPartition { topic: topic.name.clone(), partition: partition.partition },
            offset,
        )];
        Some(admin_action(DeleteRecordsRequest { partitions, timeout: ADMIN_TIMEOUT }))
    }

    /// Returns the members that are running normally.
    fn running_members(&self, members: &[ProcessId]) -> Vec<Selector> {
        let is_closable = |member: &&ProcessId| {
            self.bounds.may_inject(ChaosKind::ClientClose, self.bounds.setup.index_of(**member))
        };
        members.iter().filter(is_closable).copied().map(Selector::Process).collect()
    }

    fn reset_offsets(&mut self) -> Option<(Action, Action)> {
        let (kind, plan) = (ChaosKind::ResetOffsets, &self.bounds.setup.chaos_plan);
        let group =
            self.pick_from(kind, plan.groups.iter().filter(|group| !group.resets.is_empty()))?;
        let targets =
            Some(self.running_members(&group.members)).filter(|targets| !targets.is_empty())?;
        // A group that subscribes with a pattern names no topic.
        let is_subscribed =
            |topic: &&NewTopic| group.topics.is_empty() || group.topics.contains(&topic.name);
        let topic = self.pick_from(kind, plan.topics.iter().filter(is_subscribed))?.name.clone();
        let to = self.pick_from(kind, group.resets.iter().copied())?;
        let reset =
            GroupAdminCommand::Reset { group: group.id.clone(), topic, partition: None, to };
        Some((Effect::ShutDown.on(targets), admin_command(Command::Group(reset))))
    }

    fn change_protocol(&mut self) -> Option<(Action, Action)> {
        let members: Vec<Selector> = self
            .bounds
            .setup
            .chaos_plan
            .groups
            .iter()
            .flat_map(|group| self.running_members(&group.members))
            .collect();
        let targets = vec![self.pick_from(ChaosKind::ChangeProtocol, members.into_iter())?];
        Some((Effect::ShutDown.on(targets.clone()), Effect::SwitchProtocol.on(targets)))
    }
}
