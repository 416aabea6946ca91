//! Parses the event that triggers a fault or a guide stop, such as `after = "p1 ack 2"` or
//! `after = "b2 leads orders-0"`.

use crate::model::faults::{ClientAction, Trigger};
use crate::problem::{Checked, Text};
use crate::resolve::scope::NamesInScope;
use tribunal_model::event::GroupState;
use tribunal_model::ids::{BrokerId, BrokerSet, ProcessId};

pub(crate) fn trigger(item: &Text<'_>, scope: &NamesInScope) -> Checked<Trigger> {
    let tokens: Vec<&str> = item.split_whitespace().collect();
    match tokens[..] {
        [producer, "ack", count] => ack(item, scope, producer, count),
        [name, "poll", count] => counted_trigger(item, scope, name, ClientAction::Poll, count),
        [name, "processed", count] => {
            counted_trigger(item, scope, name, ClientAction::Process, count)
        }
        [name, "commit", count] => counted_trigger(item, scope, name, ClientAction::Commit, count),
        [name, verb @ ("assigned" | "revoked"), partition] => {
            let consumer = consumer(item, scope, name)?;
            let (topic, partition) = scope.partition_in(item, partition)?;
            Ok(Trigger::Given { consumer, topic, partition, is_revoked: verb == "revoked" })
        }
        [group, "stable"] => Ok(Trigger::GroupStable(scope.group_in(item, group)?)),
        // The topic or group may belong to an external client, so the scenario does not have to
        // list it.
        [count, "records" | "record", "in", topic] => {
            let error = || {
                item.error(format!("invalid record count `{count}`: expected a positive integer"))
            };
            let count = count.parse().ok().filter(|count| *count > 0).ok_or_else(error)?;
            Ok(Trigger::Records { topic: topic.to_owned(), count })
        }
        ["group", group, "is", state] => {
            Ok(Trigger::GroupIs(group.to_owned(), group_state(item, state)?))
        }
        [group, "generation", number] => {
            let group = scope.group_in(item, group)?;
            let error =
                || item.error(format!("invalid generation `{number}`: generations start at 1"));
            // A new group has generation 0, and its first rebalance increments the generation to 1.
            let epoch =
                number.parse::<i32>().ok().filter(|number| *number > 0).ok_or_else(error)?;
            Ok(Trigger::GroupEpoch { group, epoch })
        }
        [server, "leads", "the", "quorum"] => leads_quorum(item, scope, server),
        [broker_name, "leads", partition] => {
            let broker = broker(item, scope, broker_name)?;
            let (topic, partition) = scope.partition_in(item, partition)?;
            Ok(Trigger::Leads { broker, topic, partition })
        }
        ["isr", "of", partition, "is", ref members @ ..] => {
            let (topic, partition) = scope.partition_in(item, partition)?;
            Ok(Trigger::IsrIs { topic, partition, isr: isr(item, scope, &members.join(" "))? })
        }
        [name, token @ ("fenced" | "unfenced")] => {
            Ok(Trigger::Fenced { broker: broker(item, scope, name)?, is_fenced: token == "fenced" })
        }
        _ => {
            let error = item.error(format!("unknown condition `{}`", item.as_str()));
            Err(error.help(
                "use one of these forms: \"p1 ack 2\", \"c1 poll 3\", \"c1 processed 10\", \"c1 \
                 commit 2\", \"c1 assigned orders-0\", \"c1 revoked orders-0\", \"g1 stable\", \
                 \"g1 generation 3\", \"b2 leads orders-0\", \"isr of orders-0 is 1,2\", \"k2 \
                 leads the quorum\", \"b1 fenced\", \"b1 unfenced\", \"100 records in orders\" or \
                 \"group packers is Stable\"",
            ))
        }
    }
}

fn group_state(item: &Text<'_>, text: &str) -> Checked<GroupState> {
    let states = [
        GroupState::Empty,
        GroupState::PreparingRebalance,
        GroupState::CompletingRebalance,
        GroupState::Assigning,
        GroupState::Reconciling,
        GroupState::Stable,
        GroupState::Dead,
    ];
    states.into_iter().find(|state| state.text().eq_ignore_ascii_case(text)).ok_or_else(|| {
        let valid_names: Vec<&str> = states.iter().map(|state| state.text()).collect();
        item.error(format!("unknown group state `{text}`"))
            .help(format!("expected one of {}", valid_names.join(", ")))
    })
}

fn ack(item: &Text<'_>, scope: &NamesInScope, name: &str, count: &str) -> Checked<Trigger> {
    let producer = process(item, scope, name)?;
    if !scope.clients.producers.contains(&producer) {
        return Err(item.error(format!("`{name}` is not a producer")));
    }
    let nth = nth(item, count, "acknowledgment")?;
    Ok(Trigger::Done { client: producer, doing: ClientAction::Acknowledge, nth })
}

fn counted_trigger(
    item: &Text<'_>,
    scope: &NamesInScope,
    name: &str,
    action: ClientAction,
    count: &str,
) -> Checked<Trigger> {
    let client = consumer(item, scope, name)?;
    let description = match action {
        ClientAction::Acknowledge => "acknowledgment",
        ClientAction::Poll => "poll",
        ClientAction::Process => "record",
        ClientAction::Commit => "commit",
    };
    Ok(Trigger::Done { client, doing: action, nth: nth(item, count, description)? })
}

fn nth(item: &Text<'_>, count: &str, description: &str) -> Checked<u32> {
    let nth = count.parse::<u32>().ok().filter(|count| *count > 0);
    nth.ok_or_else(|| {
        item.error(format!("invalid count `{count}`: {description}s are counted from 1"))
    })
}

pub(crate) fn consumer(item: &Text<'_>, scope: &NamesInScope, name: &str) -> Checked<ProcessId> {
    let consumer = process(item, scope, name)?;
    if scope.clients.consumers.contains(&consumer) {
        Ok(consumer)
    } else {
        Err(item.error(format!("`{name}` is not a consumer")))
    }
}

fn leads_quorum(item: &Text<'_>, scope: &NamesInScope, name: &str) -> Checked<Trigger> {
    let server = process(item, scope, name)?;
    if !scope.controllers.contains(&server) {
        return Err(item.error(format!("`{name}` is not a controller")));
    }
    Ok(Trigger::LeadsQuorum(server))
}

fn isr(item: &Text<'_>, scope: &NamesInScope, members: &str) -> Checked<BrokerSet> {
    let mut isr = BrokerSet::EMPTY;
    for member in members.split([',', ' ']).filter(|member| !member.is_empty()) {
        let digits = member.strip_prefix('b').unwrap_or(member);
        let broker = digits.parse().map(BrokerId).map_err(|_| {
            item.error(format!("`{member}` is not a broker ID"))
                .help("use a condition such as \"isr of orders-0 is 1,2\"")
        })?;
        if !scope.broker_ids().contains(&broker) {
            return Err(item
                .error(format!("broker {} does not exist", broker.0))
                .help(scope.suggest_process(member)));
        }
        isr = isr.with(broker);
    }
    Ok(isr)
}

pub(crate) fn broker(item: &Text<'_>, scope: &NamesInScope, name: &str) -> Checked<BrokerId> {
    match process(item, scope, name)? {
        ProcessId::Broker(broker) => Ok(broker),
        ProcessId::World | ProcessId::Controller(_) | ProcessId::Client(_) => {
            Err(item.error(format!("`{name}` is not a broker")))
        }
    }
}

pub(crate) fn process(item: &Text<'_>, scope: &NamesInScope, name: &str) -> Checked<ProcessId> {
    scope.process_named(name).ok_or_else(|| scope.unknown_process(item, name))
}
