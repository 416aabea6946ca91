//! Lists the operator actions of a fault model. Unlike the actions of `[chaos]`, they follow from
//! the scenario alone, so that an exhaustive search can try each of them.

use crate::scenario::file::FaultEntry;
use crate::scenario::{ChaosKind, NewTopic, ProcessingGuarantee as Guarantee, Scenario};
use crate::sorted::SortedMap;
use crate::time::Duration;
use tribunal_scenario::internal::{Action, Effect, Selector};

/// An action, and the second step that some actions need.
pub(super) type OperatorAction = (Action, Option<Action>);

pub(super) fn actions(scenario: &Scenario, kind: ChaosKind) -> Vec<OperatorAction> {
    let parse = |command: String| {
        let keys = FaultEntry { admin: Some(command), ..FaultEntry::default() }.at(Duration(1));
        scenario.read_fault(&keys).ok().map(|fault| fault.action)
    };
    let consumers = scenario.consumers.iter().map(|consumer| &consumer.setup);
    let members = consumers.filter(|it| !it.subscribe.is_empty() || it.pattern.is_some());
    let mut actions = Vec::new();
    match kind {
        ChaosKind::ChangeAcl => {
            for acl in
                scenario.security.users.iter().flat_map(|user| &user.acls).filter(|acl| acl.allows)
            {
                actions.push((Effect::Revoke { acls: vec![acl.clone()] }.on_cluster(), None));
            }
        }
        ChaosKind::ChangeProtocol => {
            for targets in members.map(|member| vec![Selector::Process(member.process)]) {
                let switch = Effect::SwitchProtocol.on(targets.clone());
                actions.push((Effect::ShutDown.on(targets), Some(switch)));
            }
        }
        ChaosKind::ResetOffsets => {
            let mut groups = SortedMap::<_, Vec<_>>::new();
            for (group, member) in members.filter_map(|it| Some((it.config.group_id.as_ref()?, it)))
            {
                groups.entry(group).or_default().push(member);
            }
            for (group, members) in groups {
                let targets = members.iter().map(|it| Selector::Process(it.process)).collect();
                let close = Effect::ShutDown.on(targets);
                // A reset must keep the processing guarantee of every member.
                let mut directions =
                    vec![("earliest", Guarantee::AtLeastOnce), ("latest", Guarantee::AtMostOnce)];
                for member in scenario
                    .consumers
                    .iter()
                    .filter(|it| it.setup.config.group_id.as_ref() == Some(group))
                {
                    directions
                        .retain(|(_, kept)| [*kept, Guarantee::None].contains(&member.promise));
                }
                let is_read = |name| {
                    members.iter().any(|it| it.pattern.is_some() || it.subscribe.contains(name))
                };
                for NewTopic { name, .. } in scenario.topics.iter().filter(|it| is_read(&it.name)) {
                    let reset = |to| parse(format!("reset-offsets {group} {name} to-{to}"));
                    actions.extend(directions.iter().map(|(to, _)| (close.clone(), reset(to))));
                }
            }
        }
        ChaosKind::RecreateTopic => {
            for topic in &scenario.topics {
                let (name, (partitions, replicas)) = (&topic.name, size(topic));
                let mut create = format!(
                    "create-topic {name} partitions={partitions} replication-factor={replicas}"
                );
                for (key, value) in &topic.config {
                    create += &format!(" {key}={}", value.replace(' ', ""));
                }
                actions.extend(parse(format!("delete-topic {name}")).map(|it| (it, parse(create))));
            }
        }
        _ => actions
            .extend(commands(scenario, kind).into_iter().filter_map(parse).map(|it| (it, None))),
    }
    actions
}

fn commands(scenario: &Scenario, kind: ChaosKind) -> Vec<String> {
    let cluster = &scenario.cluster;
    let brokers = Vec::from_iter(cluster.initial_broker_ids().map(|broker| broker.0.to_string()));
    let for_topic = |topic: &NewTopic| {
        let (name, (partitions, replicas)) = (&topic.name, size(topic));
        match kind {
            ChaosKind::AddPartitions => {
                vec![format!("create-partitions {name} {}", partitions + 1)]
            }
            ChaosKind::DeleteRecords => (0..partitions)
                .map(|index| format!("delete-records {name}-{index} to end"))
                .collect(),
            // No change weakens the durability.
            ChaosKind::ChangeSetting => [
                &format!("min.insync.replicas={replicas}"),
                "segment.ms=500",
                "flush.messages=1",
                "message.timestamp.type=LogAppendTime",
            ]
            .map(|setting| format!("set topic {name} {setting}"))
            .into(),
            _ => {
                let mut moves = Vec::new();
                for first in 0..brokers.len() {
                    let targets = brokers.iter().cycle().skip(first).take(replicas).cloned();
                    let targets = Vec::from_iter(targets).join(",");
                    moves.extend(
                        (0..partitions)
                            .map(|index| format!("reassign {name}-{index} to {targets}")),
                    );
                }
                moves
            }
        }
    };
    match kind {
        ChaosKind::Elect => vec!["elect-preferred all".to_owned()],
        ChaosKind::Voter => {
            let verb = |server| if cluster.voters().contains(server) { "remove" } else { "add" };
            let controllers = cluster.controllers();
            controllers.iter().map(|server| format!("{}-voter {server}", verb(server))).collect()
        }
        _ => scenario.topics.iter().flat_map(for_topic).collect(),
    }
}

/// Returns the numbers of partitions and of replicas.
fn size(topic: &NewTopic) -> (usize, usize) {
    match topic.assignment.first() {
        Some(replicas) => (topic.assignment.len(), replicas.len()),
        None => (topic.partitions as usize, topic.replication_factor.into()),
    }
}
