//! The names that the parts of a scenario may refer to: processes, racks, regions, groups, topics.

use crate::config::{BrokerConfig, nearest};
use crate::event::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use crate::ids::{BrokerId, PartitionIndex, ProcessId};
use crate::scenario::error::Read;
use crate::scenario::format::document::KeyItem;
use crate::scenario::parts::geography::Geography;
use crate::scenario::parts::model::Scenario;
use crate::scenario::parts::security_model::UserSpec;
use crate::scenario::reader::admin::topic_sizes;
use crate::scenario::reader::client_names::ClientNames;
use crate::scenario::reader::topics::auto_created_partitions;
use crate::time::{Duration, Instant};

#[derive(Clone, Debug)]
pub(in crate::scenario) struct NamesInScope {
    pub brokers: u16,
    /// The servers with the controller role, standbys included.
    pub controllers: Vec<ProcessId>,
    /// In order, each once.
    pub racks: Vec<String>,
    pub geography: Geography,
    /// The clients, in the order of their numbers.
    pub clients: ClientNames,
    /// The topics of `[[topics]]` and `[[admin]]`, each with its largest number of partitions.
    pub topics: Vec<(String, u32)>,
    /// Programs outside are clients too, whose groups no text names: in a session with applications, and in a scenario for one.
    pub has_applications: bool,
    pub users: Vec<UserSpec>,
    /// The end of the run.
    pub end: Instant,
}

impl Scenario {
    /// Every process with its name: brokers, controllers, then clients in the order of their ids.
    #[must_use]
    pub fn processes(&self) -> Vec<(ProcessId, String)> {
        let scope = NamesInScope::of(self);
        let servers = scope.servers().map(|process| (process, process.to_string()));
        servers.chain(scope.clients.all.iter().map(|(name, process)| (*process, name.clone()))).collect()
    }
}

impl NamesInScope {
    /// The scope of a scenario that is read already.
    pub(in crate::scenario) fn of(scenario: &Scenario) -> Self {
        let clients = ClientNames::of(scenario);
        Self {
            brokers: scenario.cluster.brokers,
            controllers: scenario.cluster.controllers(),
            racks: scenario.cluster.all_racks(),
            geography: scenario.geography.clone(),
            topics: all_topics(
                topic_sizes(&scenario.topics, auto_created_topics(scenario), &scenario.admin_commands),
                &clients,
                &scenario.cluster.config,
                scenario.producers.iter().any(|producer| producer.setup.config.transactional_id.is_some()),
            ),
            clients,
            has_applications: !scenario.services.is_empty() || (scenario.producers.is_empty() && scenario.consumers.is_empty()),
            users: scenario.security.users.clone(),
            end: Instant::ZERO.plus(scenario.duration),
        }
    }

    /// The brokers, then the controllers that are not brokers as well.
    pub(in crate::scenario) fn servers(&self) -> impl Iterator<Item = ProcessId> {
        let brokers = (1..=self.brokers).map(|number| ProcessId::Broker(BrokerId(number)));
        brokers.chain(self.controllers.iter().copied().filter(|process| matches!(process, ProcessId::Controller(_))))
    }

    pub(in crate::scenario) fn broker_ids(&self) -> Vec<BrokerId> {
        (1..=self.brokers).map(BrokerId).collect()
    }

    pub(in crate::scenario) fn process_named(&self, name: &str) -> Option<ProcessId> {
        // No client has the name of a server, see `client_id`.
        let client = self.clients.all.iter().find(|(client, _)| client == name).map(|(_, process)| *process);
        client.or_else(|| self.servers().find(|server| server.to_string() == name))
    }

    pub(in crate::scenario) fn name_of(&self, process: ProcessId) -> String {
        let client = self.clients.all.iter().find(|(_, client)| *client == process);
        client.map_or_else(|| process.to_string(), |(name, _)| name.clone())
    }

    pub(in crate::scenario) fn process(&self, item: &KeyItem<'_>) -> Read<ProcessId> {
        let name = item.text()?;
        self.process_named(name).ok_or_else(|| item.bad(format!("there is no process `{name}`")).help(self.known_processes(name)))
    }

    /// The consumers of a group; `None` when there is no such group.
    pub(in crate::scenario) fn members(&self, group: &str) -> Option<&[ProcessId]> {
        self.clients.groups.iter().find(|(name, _)| name == group).map(|(_, members)| members.as_slice())
    }

    /// Checks the name of a group, which is part of `item`.
    pub(in crate::scenario) fn group_in(&self, item: &KeyItem<'_>, name: &str) -> Read<String> {
        if self.has_applications || self.members(name).is_some() {
            return Ok(name.to_owned());
        }
        let wrong = item.bad(format!("there is no group `{name}`"));
        let names = self.clients.groups.iter().map(|(name, _)| name.as_str());
        Err(match nearest(name, names.clone()) {
            Some(near) => wrong.help(format!("did you mean `{near}`?")),
            None if self.clients.groups.is_empty() => wrong.help("no consumer has a `group`"),
            None => wrong.help(format!("there are {}", names.map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", "))),
        })
    }

    /// The clients of the table with this id, if it has a `count`.
    pub(in crate::scenario) fn clients_of_table(&self, id: &str) -> Option<&[ProcessId]> {
        self.clients.tables.iter().find(|(name, _)| name == id).map(|(_, clients)| clients.as_slice())
    }

    /// The help for a process name that does not exist.
    pub(in crate::scenario) fn known_processes(&self, wrong: &str) -> String {
        if let Some(clients) = self.clients_of_table(wrong) {
            return format!("`{wrong}` names several clients: {wrong}-1 to {wrong}-{}", clients.len());
        }
        let clients = self.clients.all.iter().map(|(name, _)| name.as_str());
        let server = self.servers().map(|server| server.to_string()).find(|name| name.eq_ignore_ascii_case(wrong));
        if let Some(name) = server.as_deref().or_else(|| nearest(wrong, clients.clone())) {
            return format!("did you mean `{name}`?");
        }
        let range = |letter: char, count: u16| match count {
            1 => format!("{letter}1"),
            count => format!("{letter}1 to {letter}{count}"),
        };
        let controllers = self.controllers.iter().filter(|process| matches!(process, ProcessId::Controller(_))).count();
        let mut names = vec![range('b', self.brokers)];
        names.extend((controllers > 0).then(|| range('k', u16::try_from(controllers).unwrap_or(u16::MAX))));
        names.extend(clients.map(str::to_owned));
        format!("there are {}", names.join(", "))
    }

    pub(in crate::scenario) fn topic(&self, item: &KeyItem<'_>) -> Read<String> {
        self.topic_in(item, item.text()?)
    }

    /// Checks the name of a topic, which is part of `item`.
    pub(in crate::scenario) fn topic_in(&self, item: &KeyItem<'_>, text: &str) -> Read<String> {
        let is_there = self.topics.iter().any(|(name, _)| name == text);
        if is_there { Ok(text.to_owned()) } else { Err(self.no_topic(item, text)) }
    }

    /// A topic or one of its partitions, as `orders` or `orders-0`. If there is a topic `orders-0`, that is meant.
    pub(in crate::scenario) fn topic_or_partition(&self, item: &KeyItem<'_>) -> Read<(String, Option<PartitionIndex>)> {
        let text = item.text()?;
        if self.topics.iter().any(|(name, _)| name == text) {
            return Ok((text.to_owned(), None));
        }
        self.partition_in(item, text).map(|(topic, partition)| (topic, Some(partition)))
    }

    /// A warning for each topic whose name is also that of a partition.
    pub(in crate::scenario) fn ambiguous_names(&self) -> Vec<String> {
        let note = |(name, _): &(String, u32)| {
            let (topic, number) = name.rsplit_once('-')?;
            let number: u32 = number.parse().ok()?;
            let (topic, _) = self.topics.iter().find(|(other, count)| other == topic && number < *count)?;
            Some(format!(
                "`{name}` is a topic and partition {number} of `{topic}`: for producers it is the topic, and everywhere else the \
                 partition (the partitions of the topic are `{name}-0` and so on)"
            ))
        };
        self.topics.iter().filter_map(note).collect()
    }

    /// A partition as `orders-0`.
    pub(in crate::scenario) fn partition(&self, item: &KeyItem<'_>) -> Read<(String, PartitionIndex)> {
        self.partition_in(item, item.text()?)
    }

    /// A partition as `orders-0`, which is part of `item`.
    pub(in crate::scenario) fn partition_in(&self, item: &KeyItem<'_>, text: &str) -> Read<(String, PartitionIndex)> {
        // Names of topics may contain `-`, so the last one separates the partition.
        let parts = text.rsplit_once('-').and_then(|(topic, number)| Some((topic, number.parse::<u32>().ok()?)));
        let Some((topic, partition)) = parts else {
            if self.topics.iter().any(|(name, _)| name == text) {
                return Err(item.bad(format!("`{text}` names no partition")).help(format!("its first partition is `{text}-0`")));
            }
            return Err(self.no_topic(item, text));
        };
        let Some((_, count)) = self.topics.iter().find(|(name, _)| name == topic) else {
            return Err(self.no_topic(item, topic));
        };
        if partition >= *count {
            let last = count.saturating_sub(1);
            return Err(item
                .bad(format!("there is no partition `{text}`"))
                .help(format!("the last of `{topic}` is `{topic}-{last}`")));
        }
        Ok((topic.to_owned(), PartitionIndex(partition)))
    }

    fn no_topic(&self, item: &KeyItem<'_>, topic: &str) -> crate::scenario::ScenarioError {
        let wrong = item.bad(format!("there is no topic `{topic}`"));
        let names = self.topics.iter().map(|(name, _)| name.as_str());
        match nearest(topic, names.clone()) {
            Some(name) => wrong.help(format!("did you mean `{name}`?")),
            None if self.topics.is_empty() => wrong.help("neither [[topics]] nor [[admin]] creates a topic"),
            None => wrong.help(format!("there are {}", names.map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", "))),
        }
    }

    /// The time of a beginning, which must be before the end of the run.
    pub(in crate::scenario) fn moment(&self, item: &KeyItem<'_>) -> Read<Instant> {
        let at = Instant::ZERO.plus(item.time()?);
        if at < self.end { Ok(at) } else { Err(self.past_the_end(item, &format!("`{}` is {}", item.key, item.written()))) }
    }

    /// The time of an end, which may be that of the run.
    pub(in crate::scenario) fn until(&self, item: &KeyItem<'_>) -> Read<Instant> {
        let at = Instant::ZERO.plus(item.time()?);
        if at <= self.end { Ok(at) } else { Err(self.past_the_end(item, &format!("`{}` is {}", item.key, item.written()))) }
    }

    /// The duration of something that begins at `from` and must end with the run or before.
    pub(in crate::scenario) fn lasting(&self, item: &KeyItem<'_>, from: Instant) -> Read<Duration> {
        let span = item.time()?;
        let over = from.plus(span);
        if over <= self.end {
            return Ok(span);
        }
        let what = format!("`{}` ends the fault at {}s", item.key, seconds(over));
        Err(self.past_the_end(item, &what))
    }

    fn past_the_end(&self, item: &KeyItem<'_>, what: &str) -> crate::scenario::ScenarioError {
        item.bad(format!("{what}, but the run ends at {}s", seconds(self.end)))
            .help("increase `duration`, or choose an earlier time")
    }
}

/// The topics that brokers create when a client first uses them (`auto.create.topics.enable`), with their partitions.
fn auto_created_topics(scenario: &Scenario) -> Vec<(String, u32)> {
    let config = &scenario.cluster.config;
    let written = scenario.producers.iter().map(|producer| &producer.setup.topic);
    let assigned = scenario.consumers.iter().flat_map(|consumer| consumer.setup.assign.iter().map(|(topic, _)| topic));
    let subscribed = scenario.consumers.iter().flat_map(|consumer| &consumer.setup.subscribe);
    let all = written.chain(assigned).chain(subscribed).filter(|_| config.auto_create_topics);
    all.map(|topic| (topic.clone(), auto_created_partitions(topic, config))).collect()
}

/// Adds the internal topics: that of the offsets if there are groups that may commit, and that of transactions.
pub(in crate::scenario) fn all_topics(
    made: Vec<(String, u32)>,
    clients: &ClientNames,
    config: &BrokerConfig,
    has_transactions: bool,
) -> Vec<(String, u32)> {
    let mut all = made;
    // Kafka creates them when a client first looks for its coordinator, even without `auto.create.topics.enable`.
    for (topic, partitions, is_used) in [
        (OFFSETS_TOPIC, config.offsets_topic_partitions, !clients.groups.is_empty()),
        (TRANSACTIONS_TOPIC, config.transactions_topic_partitions, has_transactions),
    ] {
        if is_used && !all.iter().any(|(name, _)| name == topic) {
            all.push((topic.to_owned(), partitions));
        }
    }
    all
}

/// A time as decimal seconds without trailing zeros.
pub(in crate::scenario) fn seconds(at: Instant) -> String {
    let text = format!("{}.{:06}", at.0 / 1_000_000, at.0 % 1_000_000);
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}
