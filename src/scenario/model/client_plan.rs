//! Describes a scenario's clients to the check that accounts for the results of their calls.

use std::sync::Arc;

use crate::internal::Effect;
use crate::problem::At;
use crate::resolve::admin;
use crate::{ADMIN_TIMEOUT, Cluster, ConsumerSpec, Scenario};
use tribunal_kafka::client::application::ApplicationSetup;
use tribunal_model::config::Partitioner;
use tribunal_model::context::{Command, ConsumerCommand, SeekTo};
use tribunal_model::event::{FaultIndex, TransactionCall};
use tribunal_model::pattern::Pattern;
use tribunal_model::plan::{ClientPlan, CommandReader, ReaderPlan};
use tribunal_model::protocol::CreateTopicsRequest;
use tribunal_model::sorted::StableSort;
use tribunal_model::time::{Duration, Instant};

/// An upper bound on the bytes that encode the two lengths of a header.
const HEADER_OVERHEAD: usize = 10;

#[derive(Debug)]
struct ClusterCommands(Cluster);

impl CommandReader for ClusterCommands {
    fn parse(&self, command: &str) -> Option<Command> {
        admin::command(&At::root(&command.to_owned()), &self.0, ADMIN_TIMEOUT).ok()
    }
}

pub(super) fn client_plan(scenario: &Scenario) -> ClientPlan {
    let mut plan = ClientPlan::default();
    add_admin(&mut plan, scenario);
    plan.scripted_faults = scenario.faults.len();
    for producer in &scenario.producers {
        let process = producer.setup.process;
        plan.simulated.insert(process);
        let partitioner = producer.setup.config.partitioner;
        if !matches!(partitioner, Partitioner::RoundRobin | Partitioner::Random)
            && producer.setup.partition.is_none()
            && producer.sends.iter().all(|(_, record)| record.partition.is_none())
        {
            plan.partitioners.insert(process, partitioner);
        }
        let mut calls = Vec::from_iter(&producer.calls);
        calls.stable_sort_by_key(|(at, ..)| *at);
        for (_, call, offsets) in calls {
            if *call == TransactionCall::SendOffsets {
                let offsets = offsets.as_deref().cloned().unwrap_or_default();
                plan.transaction_offsets.entry(process).or_default().push(offsets);
            }
        }
        for (_, record) in &producer.sends {
            let sizes = record.headers.iter().map(|(key, value)| {
                key.len() + value.as_deref().map_or(0, <[u8]>::len) + HEADER_OVERHEAD
            });
            plan.header_bytes = plan.header_bytes.max(sizes.sum::<usize>() as u64);
        }
    }
    for setup in scenario.consumers.iter().map(|consumer| &consumer.setup) {
        let group = setup.config.group_id.clone();
        // An idle consumer stands for an external client.
        if group.is_some() || !setup.assign.is_empty() {
            plan.simulated.insert(setup.process);
        }
        if group.is_some() || setup.application != ApplicationSetup::default() {
            plan.processors.insert(setup.process);
        }
        plan.groups.extend(group.map(|group| (setup.process, group)));
    }
    // A disabled consumer starts after the end of the run.
    let readers = scenario.consumers.iter().filter(|it| it.start.0 < scenario.duration.0);
    plan.readers.extend(readers.map(|it| (it.setup.process, reader_plan(scenario, it))));
    let cluster = &scenario.cluster;
    let servers = cluster.servers.iter().map(|server| server.config.offsets_retention_minutes);
    let minutes = servers.fold(cluster.config.offsets_retention_minutes, u32::min);
    plan.offsets_retention = Duration::from_secs(u64::from(minutes) * 60);
    plan
}

fn reader_plan(
    scenario: &Scenario,
    ConsumerSpec { setup, commands, .. }: &ConsumerSpec,
) -> ReaderPlan {
    let group = setup.share.as_ref().map(|share| &share.group).or(setup.config.group_id.as_ref());
    let mut inputs = Vec::from_iter(setup.subscribe.iter().map(|topic| (topic.clone(), None)));
    inputs.extend(setup.assign.iter().map(|(topic, index)| (topic.clone(), Some(index.0))));
    let mut patterns = Vec::from_iter(setup.pattern.clone());
    let mut seek_times = Vec::new();
    for (at, command) in commands {
        let Command::Consume(command) = command else { continue };
        match command {
            ConsumerCommand::Subscribe(topics) => {
                inputs.extend(topics.iter().map(|topic| (topic.clone(), None)));
            }
            ConsumerCommand::Assign(partitions) => inputs.extend(
                partitions.iter().map(|named| (named.topic.clone(), Some(named.partition.0))),
            ),
            ConsumerCommand::SubscribePattern(text) => patterns.push(text.clone()),
            ConsumerCommand::Seek(_, SeekTo::Timestamp(time)) => seek_times.push((*at, *time)),
            _ => {}
        }
    }
    for pattern in patterns.iter().filter_map(|text| Pattern::compile(text).ok()) {
        let outputs =
            scenario.consumers.iter().filter_map(|spec| spec.setup.application.writes.as_ref());
        let written = scenario.producers.iter().map(|producer| &producer.setup.topic);
        let written = written.chain(outputs.map(|writes| &writes.topic));
        let topics = scenario.topics.iter().map(|topic| &topic.name).chain(written);
        inputs.extend(topics.filter(|it| pattern.matches(it)).map(|topic| (topic.clone(), None)));
    }
    ReaderPlan {
        name: group.map_or_else(|| setup.name.clone(), ToString::to_string),
        inputs,
        patterns,
        offset_reset: setup.config.auto_offset_reset,
        seek_times,
        output: setup.application.writes.as_ref().map(|writes| writes.topic.clone()),
    }
}

fn add_admin(plan: &mut ClientPlan, scenario: &Scenario) {
    plan.admin = Some(scenario.admin.process);
    if !scenario.topics.is_empty() {
        let request =
            CreateTopicsRequest { topics: scenario.topics.clone(), timeout: ADMIN_TIMEOUT };
        plan.admin_commands.push((Instant::ZERO, Command::CreateTopics(request)));
    }
    plan.admin_commands.extend(scenario.admin_commands.iter().cloned());
    plan.admin_commands.stable_sort_by_key(|(at, _)| *at);
    for (index, fault) in (0..).zip(&scenario.faults) {
        if let Effect::Admin { command } = &fault.action.effect {
            plan.fault_commands.insert(FaultIndex(index), command.clone());
        }
    }
    plan.command_reader = Some(Arc::new(ClusterCommands(scenario.cluster.clone())));
}
