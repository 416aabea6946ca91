//! The cluster definition in a session's scenario. The rest of the scenario is generated from the
//! session's commands.

use super::named_clients;
use crate::check::CheckId;
use crate::config::Profile;
use crate::ids::{BrokerId, ProcessId};
use crate::scenario::file::{
    ChaosTable, ClockEntry, ClusterTable, Config, DiskTable, ExpectTable, LineTable, NetworkTable,
    Scalar, ScenarioFile, SignedTime, Time, UserEntry, Word, config,
};
use crate::scenario::{Scenario, ScenarioError};
use crate::time::{Duration, Instant, Timestamp};

/// The cluster definition of a session.
#[derive(Clone, Debug, PartialEq)]
pub struct ClusterDefinition {
    pub(super) description: String,
    /// The scenario keys that define the cluster, and the faults that it has from the start.
    pub(super) tables: ScenarioFile,
    /// The names of the cluster's regions, plus the cluster's own name from the `[line]` table.
    /// Faults refer to these names, so external clients cannot use them.
    pub(super) locations: Vec<String>,
    /// The external clients that the scenario's regions and faults name, plus one client that
    /// represents the applications at the remote end of the inter-cluster link (`[line]`).
    pub(super) expected: Vec<String>,
    pub(super) chaos: Option<DeferredChaos>,
    /// The difference between the session's wall-clock time and the wall-clock time of an ordinary
    /// simulated run, in microseconds.
    pub(super) clock_offset_us: i64,
    /// The name, clock offset and clock drift of each server.
    clocks: Vec<(String, i64, i32)>,
    /// The name, clock offset and clock drift of each instance that has a `[[clocks]]` table.
    instance_clocks: Vec<(String, i64, i32)>,
}

/// The random faults of a served cluster. Their times count from the moment at which an application
/// first sends or receives a record, because an application can take seconds to start.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct DeferredChaos {
    /// The scenario's `[chaos]` table.
    pub table: ChaosTable,
    pub from: Instant,
    pub until: Instant,
}

fn three_brokers() -> ScenarioFile {
    let cluster = ClusterTable { brokers: 3, ..ClusterTable::default() };
    ScenarioFile { profile: Some(Word(Profile::Kafka)), cluster, ..ScenarioFile::default() }
}

impl ClusterDefinition {
    /// Returns the `[[clocks]]` tables for the servers and the given clients.
    pub(super) fn clocks<'c>(
        &'c self,
        clients: impl Iterator<Item = &'c str>,
    ) -> impl Iterator<Item = ClockEntry> {
        let servers = self.clocks.iter().map(|(name, skew, drift)| (name.as_str(), *skew, *drift));
        let clients = clients.map(|name| {
            let own = self.instance_clocks.iter().find(|(instance, ..)| instance == name);
            own.map_or((name, 0, 0), |(_, skew, drift)| (name, *skew, *drift))
        });
        servers.chain(clients).filter(|_| self.clock_offset_us != 0).map(|(name, skew, drift)| {
            let offset = Some(SignedTime(self.clock_offset_us.saturating_add(skew)));
            ClockEntry { process: name.to_owned(), offset, drift_ppm: Some(drift) }
        })
    }
}

impl Default for ClusterDefinition {
    /// Returns the three-broker cluster that `tribunal shell` uses.
    fn default() -> Self {
        let mut tables = three_brokers();
        tables.cluster.config = config([("auto.create.topics.enable", true)]);
        Self {
            description: "A session of `tribunal shell`.".to_owned(),
            tables,
            locations: Vec::new(),
            expected: Vec::new(),
            chaos: None,
            clock_offset_us: 0,
            clocks: Vec::new(),
            instance_clocks: Vec::new(),
        }
    }
}

/// Returns the keys that describe the cluster. A session has its own metadata and clients.
fn cluster_keys(file: ScenarioFile) -> ScenarioFile {
    ScenarioFile {
        kind: None,
        fixed_by: None,
        sources: Vec::new(),
        edition: None,
        revision: None,
        heal_time: None,
        rules: Vec::new(),
        lesson: None,
        guide: Vec::new(),
        vary: Vec::new(),
        producers: Vec::new(),
        consumers: Vec::new(),
        services: Vec::new(),
        admin: Vec::new(),
        clocks: Vec::new(),
        // External clients run in real time.
        skip_idle: Some(false),
        // The expected guarantees are normally derived from the producers' settings, but the
        // settings of external clients are unknown. Assume only the guarantee that every
        // application relies on: records acknowledged with acks=all are durable.
        expect: Some(ExpectTable {
            holds: vec![CheckId::AcksAllDurable.name().to_owned()],
            ..ExpectTable::default()
        }),
        ..file
    }
}

impl ClusterDefinition {
    /// Builds the cluster for external clients from a scenario, or uses the default three brokers.
    /// The servers' wall clocks start at the time given by `now`.
    ///
    /// Also returns the names of the scenario's clients, which are omitted from the session.
    /// Returns an error if the scenario is invalid or has a fault that cannot affect an external
    /// application.
    pub fn served(
        scenario: Option<&Scenario>,
        now: Timestamp,
    ) -> Result<(Self, Vec<String>), ScenarioError> {
        Self::served_with_instances(scenario, now, &|_| false)
    }

    /// Like [`ClusterDefinition::served`], but accepts every fault for the clients whose processes
    /// Tribunal starts itself. `is_instance` returns whether a name belongs to such a client.
    #[doc(hidden)]
    pub fn served_with_instances(
        scenario: Option<&Scenario>,
        now: Timestamp,
        is_instance: &dyn Fn(&str) -> bool,
    ) -> Result<(Self, Vec<String>), ScenarioError> {
        scenario.map_or(Ok(()), |scenario| named_clients::check(scenario, is_instance))?;
        let file = scenario.map_or_else(|| Ok(three_brokers()), Scenario::value_with_settings)?;
        let ids =
            file.producers.iter().map(|it| &it.id).chain(file.consumers.iter().map(|it| &it.id));
        let ignored = ids.chain(file.services.iter().map(|service| &service.id)).cloned().collect();
        let mut root = cluster_keys(file);
        // The simulated latencies are as low as possible, because real clients and the host machine
        // add their own latency.
        let [shortest, none] = [1, 0].map(|micros| Some([Time(Duration(micros)); 2]));
        root.network.get_or_insert(NetworkTable { latency: shortest, ..NetworkTable::default() });
        root.disk.get_or_insert(DiskTable {
            write: none,
            read: none,
            sync: none,
            ..DiskTable::default()
        });
        // The session has other broker defaults, which must not resize the scenario's topics.
        let topics =
            root.topics.iter_mut().zip(scenario.into_iter().flat_map(|scenario| &scenario.topics));
        for (entry, topic) in topics.filter(|(entry, _)| entry.assignment.is_none()) {
            entry.partitions = Some(topic.partitions);
            entry.replication_factor = Some(topic.replication_factor);
        }
        let replicas = scenario.map_or(3, |scenario| scenario.cluster.initial_brokers().min(3));
        add_broker_defaults(&mut root.cluster.config, replicas.into());
        let period = scenario.and_then(|scenario| scenario.chaos.as_ref());
        let chaos = root.chaos.take().zip(period);
        let chaos = chaos.map(|(table, period)| DeferredChaos {
            table,
            from: period.from,
            until: period.until,
        });
        let targeted_clients =
            scenario.map(|scenario| named_clients::resolve(&mut root.faults, scenario));
        let link = scenario.and_then(|scenario| scenario.geography.line.as_ref());
        // The table names this cluster, because a session's scenario is always named `session`.
        root.line = link.map(|link| LineTable {
            from: Some(link.from.clone()),
            to: link.to.clone(),
            distance: link.distance.map(Time),
        });
        let locations = scenario.into_iter().flat_map(|scenario| scenario.geography.locations());
        let applications = applications_in_regions(&root, scenario)
            .into_iter()
            .chain(targeted_clients.into_iter().flatten());
        let cluster = Self {
            locations: locations
                .filter(|location| link.is_none_or(|link| link.to != *location))
                .map(str::to_owned)
                .collect(),
            expected: link.map(|link| link.to.clone()).into_iter().chain(applications).collect(),
            description: "A session of `tribunal serve`.".to_owned(),
            tables: root,
            chaos,
            clock_offset_us: (now.0 - Timestamp::RUN_START.0).saturating_mul(1_000),
            clocks: server_clocks(scenario),
            instance_clocks: scenario
                .map_or_else(Vec::new, |scenario| instance_clocks(scenario, is_instance)),
        };
        Ok((cluster, ignored))
    }

    /// Adds a super user to the cluster.
    #[must_use]
    pub fn with_super_user(mut self, name: &str) -> Self {
        self.tables.users.push(UserEntry {
            name: name.to_owned(),
            super_: Some(true),
            ..UserEntry::default()
        });
        self
    }

    /// Adds an extra delay to every fault that is triggered by an event.
    #[must_use]
    pub fn with_fault_delay(mut self, delay: Duration) -> Self {
        for fault in
            self.tables.faults.iter_mut().filter(|it| delay != Duration::ZERO && it.after.is_some())
        {
            fault.delay_after = Some(Time(fault.delay_after.unwrap_or_default().0.plus(delay)));
        }
        self
    }
}

/// Returns the region members that are external clients rather than part of the cluster.
fn applications_in_regions(root: &ScenarioFile, scenario: Option<&Scenario>) -> Vec<String> {
    let servers: Vec<String> = scenario
        .into_iter()
        .flat_map(|scenario| scenario.cluster.servers())
        .map(|id| id.to_string())
        .collect();
    let members = root.regions.iter().flat_map(|region| &region.machines).map(String::as_str);
    members
        .filter(|name| *name != "admin" && !servers.iter().any(|server| server == name))
        .map(str::to_owned)
        .collect()
}

/// Adds the broker settings of a served cluster, unless `config` already has them.
fn add_broker_defaults(config: &mut Config, replicas: i64) {
    let mut set = |key: &str, value: Scalar| _ = config.entry(key.to_owned()).or_insert(value);
    // Kafka's default makes a new group wait three seconds for more members.
    set("group.initial.rebalance.delay.ms", Scalar::Integer(0));
    set("auto.create.topics.enable", Scalar::Bool(true));
    // An automatically created topic with a single replica would be unavailable as soon as its
    // broker crashed.
    set("default.replication.factor", Scalar::Integer(replicas));
    // Lower the replication factor of the internal topics, as Kafka's sample configuration does.
    // With the defaults, a small cluster could not support consumer groups or transactions.
    if replicas < 3 {
        set("offsets.topic.replication.factor", Scalar::Integer(replicas));
        set("transaction.state.log.replication.factor", Scalar::Integer(replicas));
        set("transaction.state.log.min.isr", Scalar::Integer(1));
        set("share.coordinator.state.topic.replication.factor", Scalar::Integer(replicas));
        set("share.coordinator.state.topic.min.isr", Scalar::Integer(1));
    }
}

/// Returns the name, clock offset and clock drift of each instance that has a `[[clocks]]` table.
fn instance_clocks(
    scenario: &Scenario,
    is_instance: &dyn Fn(&str) -> bool,
) -> Vec<(String, i64, i32)> {
    let instances = scenario.processes().into_iter().filter(|(_, name)| is_instance(name));
    let clock_of = |process| scenario.clocks.iter().find(|clock| clock.process == process);
    instances
        .filter_map(|(process, name)| {
            clock_of(process).map(|clock| (name, clock.offset_us, clock.drift_ppm))
        })
        .collect()
}

/// Returns the name, clock offset and clock drift of each server.
fn server_clocks(scenario: Option<&Scenario>) -> Vec<(String, i64, i32)> {
    let servers: Vec<ProcessId> = match scenario {
        Some(scenario) => scenario.cluster.servers().collect(),
        None => (1..=3)
            .map(|id| ProcessId::Broker(BrokerId(id)))
            .chain([ProcessId::Controller(1)])
            .collect(),
    };
    let clocks = scenario.map_or(&[][..], |scenario| &scenario.clocks);
    let clock_spec = |server: &ProcessId| clocks.iter().find(|clock| clock.process == *server);
    servers
        .iter()
        .map(|server| {
            (
                server.to_string(),
                clock_spec(server).map_or(0, |clock| clock.offset_us),
                clock_spec(server).map_or(0, |clock| clock.drift_ppm),
            )
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn topic_without_size_keeps_the_size_of_its_scenario() {
        let text = "name = 'shop'\nduration = '1s'\ncluster = { brokers = 3 }\ntopics = [{ name = 'orders' }]";
        let scenario = Scenario::read(text, "shop").expect("the scenario is valid");
        let (cluster, _) = ClusterDefinition::served(Some(&scenario), Timestamp::RUN_START)
            .expect("the cluster can be served");
        let served = Scenario::from_value(&cluster.tables, "served").expect("the cluster is valid");
        assert_eq!(served.cluster.config.default_replication_factor, 3);
        assert_eq!(served.topics, scenario.topics);
    }

    #[test]
    fn fault_delay_applies_only_to_faults_triggered_by_events() {
        let text = "name = \"outage\"\nduration = \"1min\"\ncluster = { brokers = 3 }\n\
                    topics = [{ name = \"orders\" }]\n\
                    faults = [{ at = \"2s\", crash = \"b1\" }, { after = \"9 records in \
                    orders\", crash = \"b2\" },\n\
                    { after = \"9 records in orders\", delay-after = \"1s\", crash = \"b3\" }]";
        let scenario = Scenario::read(text, "outage").expect("the scenario is valid");
        let (cluster, _) = ClusterDefinition::served(Some(&scenario), Timestamp::RUN_START)
            .expect("the cluster can be served");
        let delays = |cluster: ClusterDefinition| -> Vec<Option<String>> {
            cluster.tables.faults.iter().map(|fault| Some(fault.delay_after?.to_string())).collect()
        };
        assert_eq!(delays(cluster.clone()), [None, None, Some("1s".to_owned())]);
        assert_eq!(
            delays(cluster.with_fault_delay(Duration::from_millis(50))),
            [None, Some("0.05s".to_owned()), Some("1.05s".to_owned())]
        );
    }
}
