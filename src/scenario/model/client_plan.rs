//! Describes a scenario's clients to the check that accounts for the results of their calls.

use std::sync::Arc;

use crate::error::SourceText;
use crate::format::document::KeyItem;
use crate::internal::{Effect, typed_faults};
use crate::parser::admin;
use crate::{ADMIN_TIMEOUT, Cluster, Literal, Scenario};
use tribunal_checks::internal::{ClientPlan, CommandNotation, ReaderPlan};
use tribunal_kafka::client::application::ApplicationSetup;
use tribunal_kafka::client::consumer::ConsumerSetup;
use tribunal_model::context::Command;
use tribunal_model::event::{FaultIndex, TransactionCall};
use tribunal_model::pattern::Pattern;
use tribunal_model::protocol::CreateTopicsRequest;
use tribunal_model::sorted::StableSort;
use tribunal_model::time::{Duration, Instant};

/// An upper bound on the bytes that encode the two lengths of a header.
const HEADER_OVERHEAD: usize = 10;

#[derive(Debug)]
struct AdminNotation(Cluster);

impl CommandNotation for AdminNotation {
    fn parse(&self, notation: &str) -> Option<Command> {
        // Most faults are not commands, and a parse error is expensive to build.
        if !["create-", "delete-", "reset-"].iter().any(|verb| notation.starts_with(verb)) {
            return None;
        }
        let literal = Literal::from(notation.to_owned());
        let source = SourceText { file: "", text: notation, prefix_length: 0 };
        let item = KeyItem::new(source, "admin", &literal);
        admin::command(&item, &self.0, ADMIN_TIMEOUT).ok()
    }
}

pub(super) fn client_plan(scenario: &Scenario) -> ClientPlan {
    let mut plan = ClientPlan::default();
    add_admin(&mut plan, scenario);
    for producer in &scenario.producers {
        let process = producer.setup.process;
        plan.simulated.insert(process);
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
    plan.readers.extend(readers.map(|it| (it.setup.process, reader_plan(scenario, &it.setup))));
    let cluster = &scenario.cluster;
    let servers = cluster.servers.iter().map(|server| server.config.offsets_retention_minutes);
    let minutes = servers.fold(cluster.config.offsets_retention_minutes, u32::min);
    plan.offsets_retention = Duration::from_secs(u64::from(minutes) * 60);
    plan
}

fn reader_plan(scenario: &Scenario, setup: &ConsumerSetup) -> ReaderPlan {
    let group = setup.share.as_ref().map(|share| &share.group).or(setup.config.group_id.as_ref());
    let mut inputs = Vec::from_iter(setup.subscribe.iter().map(|topic| (topic.clone(), None)));
    inputs.extend(setup.assign.iter().map(|(topic, index)| (topic.clone(), Some(index.0))));
    if let Some(pattern) = setup.pattern.as_ref().and_then(|text| Pattern::compile(text).ok()) {
        let written = scenario.producers.iter().map(|producer| &producer.setup.topic);
        let topics = scenario.topics.iter().map(|topic| &topic.name).chain(written);
        inputs.extend(topics.filter(|it| pattern.matches(it)).map(|topic| (topic.clone(), None)));
    }
    ReaderPlan {
        name: group.map_or_else(|| setup.name.clone(), ToString::to_string),
        inputs,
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
    for (index, fault) in (0..).zip(typed_faults(scenario)) {
        if let Effect::Admin { command } = fault.action.effect {
            plan.fault_commands.insert(FaultIndex(index), command);
        }
    }
    plan.notation = Some(Arc::new(AdminNotation(scenario.cluster.clone())));
}
