//! Compares the rows of an admin query, which have the format of Kafka's command-line tools, with
//! the history of the cluster. A broker can have outdated metadata, so a row must only have been
//! true at some time.

use super::changes::has_value;
use super::clients::{is_possible_end, is_possible_start};
use super::history::{History, named};
use crate::check::list::Shared;
use tribunal_model::context::{Command, GroupAdminCommand, TransactionAdminCommand};
use tribunal_model::event::keys::escaped;
use tribunal_model::event::{
    ControllerFact, Fact, GroupFact, LogFact, PartitionFacts, RaftFact, ShareFact, TransactionFact,
};
use tribunal_model::ids::{BrokerId, Offset, PartitionIndex, TopicPartition};
use tribunal_model::protocol::{ConfigResource, Request};

/// A row that starts with its subject, which is followed by fields such as `Leader: b1`.
#[derive(Clone, Copy)]
struct Row<'a>(&'a str);

impl<'a> Row<'a> {
    fn field(self, label: &str) -> Option<&'a str> {
        let mut words = self.0.split(' ');
        words.find(|word| word.strip_suffix(':') == Some(label))?;
        words.next()
    }

    fn offset(self, label: &str) -> Option<Offset> {
        self.field(label)?.parse().ok().map(Offset)
    }

    fn is_about(self, name: &str) -> bool {
        self.0.strip_prefix(name).is_some_and(|rest| rest.starts_with(' '))
    }

    fn partitions(self, state: Shared<'a>) -> Option<Vec<TopicPartition>> {
        let (topic, index) = self.0.split(' ').next()?.rsplit_once('-')?;
        Some(named(state, topic, PartitionIndex(index.parse().ok()?)).collect())
    }
}

/// Returns `None` for a row that states nothing which events show.
pub(super) fn is_true(
    command: &Command,
    text: &str,
    history: &History,
    state: Shared<'_>,
) -> Option<bool> {
    let row = Row(text);
    match command {
        Command::DescribeTopic(_) | Command::Ask(Request::Metadata(_)) => {
            has_had_metadata(row, state)
        }
        Command::Ask(Request::DescribeConfigs(request)) => {
            let ConfigResource::Topic(topic) = &request.resource else { return None };
            let (key, value) = text.strip_suffix(" (Topic)")?.split_once('=')?;
            Some(history.any(|fact| has_value(fact, topic, key, Some(value)) == Some(true)))
        }
        Command::Ask(Request::DescribeQuorum(_)) => {
            let (leader, number) = (row.field("Leader")?, row.field("LeaderEpoch")?);
            Some(history.events().any(|event| {
                matches!(event.fact, Fact::Raft(RaftFact::QuorumLeaderElected { epoch })
                    if epoch.0.to_string() == number && event.process.to_string() == leader)
            }))
        }
        Command::Ask(Request::DescribeAcls(_)) if text != "there are none" => {
            Some(history.any(|fact| {
                matches!(fact, Fact::Controller(ControllerFact::AclChanged { acl, .. })
                if escaped(acl.to_string().as_bytes()) == text)
            }))
        }
        Command::Group(GroupAdminCommand::ListOffsets(..)) => {
            let mut partitions = row.partitions(state)?.into_iter();
            if let Some(start) = row.offset("Earliest") {
                return Some(
                    partitions.any(|partition| is_possible_start(state, partition, start)),
                );
            }
            let end = row.offset("Latest")?;
            Some(partitions.any(|partition| is_possible_end(state, partition, end)))
        }
        _ if !history.has_coordinators() => None,
        Command::Group(GroupAdminCommand::FetchOffsets(wanted)) => {
            let (partitions, fetched) = (row.partitions(state)?, row.offset("CurrentOffset")?);
            let is_committed = history.any(|fact| {
                matches!(fact, Fact::Group(GroupFact::OffsetCommitted { group, partition, offset, .. })
                    if group == wanted && partitions.contains(partition) && *offset == fetched)
            });
            // A new coordinator can load a commit that its predecessor never reported.
            let was_loaded = history.any(|fact| {
                matches!(fact, Fact::Group(GroupFact::GroupLoaded { group, .. }) if group == wanted)
            });
            (is_committed || !was_loaded).then_some(is_committed)
        }
        Command::Group(_) => has_had_group_state(row, history),
        Command::Transactions(TransactionAdminCommand::DescribeProducers { .. }) => {
            let start = row.offset("CurrentTransactionStartOffset")?;
            Some(history.any(|fact| {
                matches!(fact, Fact::Log(LogFact::TransactionBegan { first, .. }) if *first == start)
            }))
        }
        Command::Transactions(_) => has_had_transaction(row, history),
        _ => None,
    }
}

fn has_had_metadata(row: Row<'_>, state: Shared<'_>) -> Option<bool> {
    let list = |brokers: &mut dyn Iterator<Item = BrokerId>| {
        let names = Vec::from_iter(brokers.map(|broker| broker.to_string()));
        if names.is_empty() { "none".to_owned() } else { names.join(",") }
    };
    let (leader, epoch) = (row.field("Leader")?, row.field("LeaderEpoch")?);
    let (replicas, isr) = (row.field("Replicas")?, row.field("Isr")?);
    let is_match = |facts: &PartitionFacts| {
        // A broker omits a leader that it cannot reach.
        (leader == "none" || leader == list(&mut facts.leader.into_iter()))
            && epoch == facts.epoch.0.to_string()
            && replicas == list(&mut facts.replicas.iter().copied())
            && isr == list(&mut facts.isr.iter())
    };
    let histories =
        row.partitions(state)?.into_iter().filter_map(|id| state.history.logs.partition(id));
    Some(histories.flat_map(|history| &history.metadata).any(|change| is_match(&change.facts)))
}

fn has_had_group_state(row: Row<'_>, history: &History) -> Option<bool> {
    // No event shows that a group exists only because of its offsets, or does not exist.
    let described = row.field("State").filter(|state| !["Empty", "Dead"].contains(state))?;
    Some(history.any(|fact| match fact {
        Fact::Group(
            GroupFact::GroupStateChanged { group, state, .. }
            | GroupFact::GroupLoaded { group, state, .. },
        ) => row.is_about(group) && format!("{state:?}") == described,
        // A share group is stable whenever it has a member.
        Fact::Share(ShareFact::ShareMemberJoined { group, .. }) => {
            row.is_about(group) && described == "Stable"
        }
        _ => false,
    }))
}

fn has_had_transaction(row: Row<'_>, history: &History) -> Option<bool> {
    let (producer, state) = (row.field("ProducerId")?, row.field("TransactionState")?);
    Some(history.any(|fact| {
        matches!(fact, Fact::Transaction(
            TransactionFact::TransactionChanged { id, now } | TransactionFact::TransactionLoaded { id, now }
        ) if row.is_about(id) && now.producer.id.to_string() == producer && now.state.text() == state)
    }))
}
