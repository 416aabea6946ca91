//! The names of the processes, racks, regions, groups and topics that the parts of a scenario can
//! refer to.

use crate::file::Time;
use crate::model::geography::Geography;
use crate::model::security_model::{TokenSpec, UserSpec};
use crate::model::types::{Cluster, Scenario};
use crate::problem::{At, Checked, Location, Problem, Text};
use crate::resolve::admin::max_partition_counts;
use crate::resolve::client_names::ClientNames;
use crate::resolve::named_list::NamedList;
use crate::resolve::topics::auto_created_partitions;
use tribunal_model::config::{BrokerConfig, nearest};
use tribunal_model::event::{OFFSETS_TOPIC, SHARE_STATE_TOPIC, TRANSACTIONS_TOPIC, is_internal};
use tribunal_model::ids::{BrokerId, PartitionIndex, ProcessId};
use tribunal_model::time::{Duration, Instant};

/// The top-level keys that define the names of clients.
pub(crate) const CLIENT_TABLES: &[&str] =
    &["producers", "consumers", "services", "regions", "line"];
const TOPIC_TABLES: &[&str] = &["topics", "admin"];

#[derive(Clone, Debug)]
pub(crate) struct NamesInScope {
    /// The cluster, against which the admin commands in faults are validated.
    pub cluster: Cluster,
    /// All brokers in ascending order, including spare brokers.
    pub brokers: Vec<BrokerId>,
    /// The clients' bootstrap servers.
    pub bootstrap: Vec<BrokerId>,
    /// The servers with the controller role, including standbys.
    pub controllers: Vec<ProcessId>,
    /// The names of the racks, sorted and without duplicates.
    pub racks: Vec<String>,
    pub geography: Geography,
    /// The clients, sorted by number.
    pub clients: ClientNames,
    /// The topics from `[[topics]]` and `[[admin]]`, each with its maximum number of partitions.
    pub topics: NamedList<u32>,
    /// Whether external clients can connect, in which case the scenario does not list all consumer
    /// groups. The flag is set for sessions with external clients and for scenarios written for
    /// such sessions.
    pub has_applications: bool,
    pub users: NamedList<UserSpec>,
    pub tokens: Vec<TokenSpec>,
    /// The time at which the run ends.
    pub end: Instant,
}

impl Scenario {
    /// Returns every process with its name. Brokers come first, followed by controllers and then by
    /// clients in ID order.
    #[must_use]
    pub fn processes(&self) -> Vec<(ProcessId, String)> {
        let scope = NamesInScope::from_scenario(self);
        let servers = scope.servers().map(|process| (process, process.to_string()));
        servers
            .chain(scope.clients.all.iter().map(|(name, process)| (*process, name.clone())))
            .collect()
    }
}

impl NamesInScope {
    /// Collects the names that an already parsed scenario defines.
    pub(crate) fn from_scenario(scenario: &Scenario) -> Self {
        let clients = ClientNames::from_scenario(scenario);
        let writes = scenario
            .consumers
            .iter()
            .filter_map(|consumer| consumer.setup.application.writes.as_ref());
        let mut configs = scenario
            .producers
            .iter()
            .map(|producer| &producer.setup.config)
            .chain(writes.map(|writes| &writes.config));
        let has_applications = !scenario.services.is_empty()
            || (scenario.producers.is_empty() && scenario.consumers.is_empty());
        Self {
            cluster: scenario.cluster.clone(),
            brokers: scenario.cluster.broker_ids().collect(),
            bootstrap: scenario.cluster.initial_broker_ids().collect(),
            controllers: scenario.cluster.controllers(),
            racks: scenario.cluster.all_racks(),
            geography: scenario.geography.clone(),
            topics: all_topics(
                max_partition_counts(
                    &scenario.topics,
                    auto_created_topics(scenario),
                    &scenario.admin_commands,
                ),
                &clients,
                &scenario.cluster.config,
                configs.any(|config| config.transactional_id.is_some()),
                has_applications,
            ),
            clients,
            has_applications,
            users: scenario
                .security
                .users
                .iter()
                .map(|user| (user.name.clone(), user.clone()))
                .collect(),
            tokens: scenario.tokens.clone(),
            end: Instant::ZERO.plus(scenario.duration),
        }
    }

    /// Returns the brokers, followed by the dedicated controllers.
    pub(crate) fn servers(&self) -> impl Iterator<Item = ProcessId> {
        let brokers = self.brokers.iter().copied().map(ProcessId::Broker);
        brokers.chain(
            self.controllers
                .iter()
                .copied()
                .filter(|process| matches!(process, ProcessId::Controller(_))),
        )
    }

    pub(crate) fn broker_ids(&self) -> Vec<BrokerId> {
        self.brokers.clone()
    }

    pub(crate) fn process_named(&self, name: &str) -> Option<ProcessId> {
        // A client cannot have the name of a server (see `client_id`).
        let client = self.clients.by_name.get(name).copied();
        client.or_else(|| self.servers().find(|server| server.to_string() == name))
    }

    pub(crate) fn name_of(&self, process: ProcessId) -> String {
        let client = self.clients.all.binary_search_by_key(&process, |(_, client)| *client).ok();
        let client = client.and_then(|position| self.clients.all.get(position));
        client.map_or_else(|| process.to_string(), |(name, _)| name.clone())
    }

    pub(crate) fn process(&self, item: &Text<'_>) -> Checked<ProcessId> {
        let name = item.value.as_str();
        self.process_named(name).ok_or_else(|| self.unknown_process(item, name))
    }

    pub(crate) fn unknown_process(&self, item: &Text<'_>, name: &str) -> Problem {
        let error = item.error(format!("unknown process `{name}`")).defined_in(CLIENT_TABLES);
        error.help(self.suggest_process(name))
    }

    /// Returns the consumers in a group, or `None` if the group does not exist.
    pub(crate) fn members(&self, group: &str) -> Option<&[ProcessId]> {
        self.clients.groups.get(group).map(Vec::as_slice)
    }

    /// Validates a group name that appears in `item`.
    pub(crate) fn group_in(&self, item: &Text<'_>, name: &str) -> Checked<String> {
        if self.has_applications || self.members(name).is_some() {
            return Ok(name.to_owned());
        }
        let error =
            item.error(format!("unknown consumer group `{name}`")).defined_in(&["consumers"]);
        let names = self.clients.groups.names();
        Err(match nearest(name, names.clone()) {
            Some(suggestion) => error.help(format!("did you mean `{suggestion}`?")),
            None if self.clients.groups.is_empty() => {
                error.help("none of the scenario's consumers has a `group`")
            }
            None => error.help(format!(
                "the groups are {}",
                names.map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ")
            )),
        })
    }

    /// Returns the clients of the table with the given ID, if that table uses `count` to define
    /// several clients.
    pub(crate) fn clients_of_table(&self, id: &str) -> Option<&[ProcessId]> {
        self.clients.tables.get(id).map(Vec::as_slice)
    }

    /// Returns a suggestion for an unknown process name.
    pub(crate) fn suggest_process(&self, unknown_name: &str) -> String {
        if let Some(clients) = self.clients_of_table(unknown_name) {
            return format!(
                "`{unknown_name}` refers to several clients, {unknown_name}-1 to {unknown_name}-{}",
                clients.len()
            );
        }
        let clients = self.clients.all.iter().map(|(name, _)| name.as_str());
        let server = self
            .servers()
            .map(|server| server.to_string())
            .find(|name| name.eq_ignore_ascii_case(unknown_name));
        if let Some(name) = server.as_deref().or_else(|| nearest(unknown_name, clients.clone())) {
            return format!("did you mean `{name}`?");
        }
        let range = |servers: Vec<ProcessId>| match servers.as_slice() {
            [] => None,
            [only] => Some(only.to_string()),
            [first, .., last] => Some(format!("{first} to {last}")),
        };
        let (brokers, controllers) =
            self.servers().partition(|process| matches!(process, ProcessId::Broker(_)));
        let mut names: Vec<String> = [brokers, controllers].into_iter().filter_map(range).collect();
        names.extend(clients.map(str::to_owned));
        format!("the processes are {}", names.join(", "))
    }

    pub(crate) fn topic(&self, item: &Text<'_>) -> Checked<String> {
        self.topic_in(item, item.value.as_str())
    }

    /// Validates a topic name that appears in `item`.
    pub(crate) fn topic_in(&self, item: &Text<'_>, text: &str) -> Checked<String> {
        let exists = self.topics.contains(text);
        if exists { Ok(text.to_owned()) } else { Err(self.unknown_topic_error(item, text)) }
    }

    /// Parses a topic (`orders`) or a partition (`orders-0`). If a topic named `orders-0` exists,
    /// the text refers to that topic.
    pub(crate) fn topic_or_partition(
        &self,
        item: &Text<'_>,
    ) -> Checked<(String, Option<PartitionIndex>)> {
        let text = item.value.as_str();
        if self.topics.contains(text) {
            return Ok((text.to_owned(), None));
        }
        self.partition_in(item, text).map(|(topic, partition)| (topic, Some(partition)))
    }

    /// Returns a warning for each topic whose name is also the name of a partition.
    pub(crate) fn ambiguous_names(&self) -> Vec<String> {
        let warning = |name: &str| {
            let (topic, number) = name.rsplit_once('-')?;
            let number: u32 = number.parse().ok()?;
            self.topics.get(topic).filter(|count| number < **count)?;
            Some(format!(
                "`{name}` is both a topic name and partition {number} of `{topic}`: in a \
                 producer, the name refers to the topic, and everywhere else it refers to the \
                 partition (the partitions of topic `{name}` are `{name}-0` and so on)"
            ))
        };
        self.topics.names().filter_map(warning).collect()
    }

    /// Parses a partition such as `orders-0`.
    pub(crate) fn partition(&self, item: &Text<'_>) -> Checked<(String, PartitionIndex)> {
        self.partition_in(item, item.value.as_str())
    }

    /// Parses a partition such as `orders-0` that appears in `item`.
    pub(crate) fn partition_in(
        &self,
        item: &Text<'_>,
        text: &str,
    ) -> Checked<(String, PartitionIndex)> {
        // Topic names may contain `-`, so the partition number follows the last `-`.
        let parts = text
            .rsplit_once('-')
            .and_then(|(topic, number)| Some((topic, number.parse::<u32>().ok()?)));
        let Some((topic, partition)) = parts else {
            if self.topics.contains(text) {
                return Err(item
                    .error(format!("`{text}` is a topic, not a partition"))
                    .help(format!("add a partition number, as in `{text}-0`")));
            }
            return Err(self.unknown_topic_error(item, text));
        };
        let Some(count) = self.topics.get(topic) else {
            return Err(self.unknown_topic_error(item, topic));
        };
        if partition >= *count {
            let last = count.saturating_sub(1);
            return Err(item
                .error(format!("unknown partition `{text}`"))
                .defined_in(TOPIC_TABLES)
                .help(format!("the last partition of `{topic}` is `{topic}-{last}`")));
        }
        Ok((topic.to_owned(), PartitionIndex(partition)))
    }

    fn unknown_topic_error(&self, item: &Text<'_>, topic: &str) -> Problem {
        // Clients cause the internal topics to exist.
        let is_implicit = is_internal(topic) || self.cluster.config.auto_create_topics;
        let tables =
            if is_implicit { &["topics", "admin", "producers", "consumers"] } else { TOPIC_TABLES };
        let error = item.error(format!("unknown topic `{topic}`")).defined_in(tables);
        let all = self.topics.names();
        let names = all.clone().filter(|name| !(self.has_applications && is_internal(name)));
        match nearest(topic, all) {
            Some(name) => error.help(format!("did you mean `{name}`?")),
            None if names.clone().next().is_none() => error.help(
                "no topic exists yet; create it first, for example in [[topics]] or [[admin]]",
            ),
            None => error.help(format!(
                "the topics are {}",
                names.map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ")
            )),
        }
    }

    /// Returns a start time, which must be before the end of the run.
    pub(crate) fn start_time(&self, time: At<'_, Time>) -> Checked<Instant> {
        if time.instant() < self.end { Ok(time.instant()) } else { Err(self.too_late(time)) }
    }

    /// Returns an optional start time, whose default is the start of the run.
    pub(crate) fn start_or_zero(&self, time: Option<At<'_, Time>>) -> Checked<Instant> {
        time.map_or(Ok(Instant::ZERO), |time| self.start_time(time))
    }

    /// Returns an end time, which must fall within the run.
    pub(crate) fn end_time(&self, time: At<'_, Time>) -> Checked<Instant> {
        if time.instant() <= self.end { Ok(time.instant()) } else { Err(self.too_late(time)) }
    }

    fn too_late(&self, time: At<'_, Time>) -> Problem {
        self.past_end_error(time.location, &format!("`{}` is {}", time.key(), time.value))
    }

    /// Returns the duration of a fault that starts at `from`. The fault must not outlast the run.
    pub(crate) fn fault_duration(&self, lasts: At<'_, Time>, from: Instant) -> Checked<Duration> {
        let ends_at = from.plus(lasts.0);
        if ends_at <= self.end {
            return Ok(lasts.0);
        }
        let description = format!("`{}` ends the fault at {}", lasts.key(), Time::from(ends_at));
        Err(self.past_end_error(lasts.location, &description))
    }

    fn past_end_error(&self, location: Location<'_>, description: &str) -> Problem {
        location
            .error(format!("{description}, but the run ends at {}", Time::from(self.end)))
            .help("increase `duration`, or choose an earlier time")
    }
}

/// Returns the topics that brokers create on first use (`auto.create.topics.enable`), with their
/// partition counts.
fn auto_created_topics(scenario: &Scenario) -> Vec<(String, u32)> {
    let config = &scenario.cluster.config;
    let produced = scenario.producers.iter().map(|producer| &producer.setup.topic);
    let assigned = scenario
        .consumers
        .iter()
        .flat_map(|consumer| consumer.setup.assign.iter().map(|(topic, _)| topic));
    let subscribed = scenario.consumers.iter().flat_map(|consumer| &consumer.setup.subscribe);
    let all = produced.chain(assigned).chain(subscribed).filter(|_| config.auto_create_topics);
    all.map(|topic| (topic.clone(), auto_created_partitions(topic, config))).collect()
}

/// Adds the internal topics that the scenario's groups and transactions use. External applications
/// and services may use all of them.
pub(crate) fn all_topics(
    declared: NamedList<u32>,
    clients: &ClientNames,
    config: &BrokerConfig,
    has_transactions: bool,
    has_applications: bool,
) -> NamedList<u32> {
    let mut all = declared;
    // Kafka creates the internal topics when a client first looks up its coordinator, even if
    // `auto.create.topics.enable` is disabled.
    for (topic, partitions, is_used) in [
        (OFFSETS_TOPIC, config.offsets_topic_partitions, !clients.groups.is_empty()),
        (TRANSACTIONS_TOPIC, config.transactions_topic_partitions, has_transactions),
        (SHARE_STATE_TOPIC, config.share_topic_partitions, clients.has_share_groups),
    ] {
        if is_used || has_applications {
            all.add(topic.to_owned(), partitions);
        }
    }
    all
}
