//! The cluster definition in a session's scenario. The rest of the scenario is generated from the
//! session's commands.

use super::named_clients;
use crate::check::CheckId;
use crate::ids::{BrokerId, ProcessId};
use crate::scenario::{
    ClusterLink, Document, Literal, Scenario, ScenarioError, format_time, read_time,
};
use crate::time::{Duration, Instant, Timestamp};

/// The cluster definition of a session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterDefinition {
    pub(super) description: String,
    /// The scenario keys that define the cluster.
    pub(super) tables: Document,
    /// The names of the topics in `[[topics]]`.
    pub(super) topics: Vec<String>,
    /// The names of the cluster's regions, plus the cluster's own name from the `[line]` table.
    /// Faults refer to these names, so external clients cannot use them.
    pub(super) locations: Vec<String>,
    /// The external clients that the scenario's regions and faults name, plus one client that
    /// represents the applications at the remote end of the inter-cluster link (`[line]`).
    pub(super) expected: Vec<String>,
    /// The scenario's `[[faults]]` tables.
    pub(super) faults: Vec<Document>,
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
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct DeferredChaos {
    /// The scenario's `[chaos]` table.
    pub table: Document,
    pub from: Instant,
    pub until: Instant,
}

/// The cluster of `tribunal shell`. The layout is part of the trace hash of every saved session.
const SHELL_CLUSTER: &str = "profile = \"kafka\"\n\n[cluster]\nbrokers = 3\n\
                             config = { \"auto.create.topics.enable\" = true }\n";

impl ClusterDefinition {
    /// Returns the keys that define the cluster, and the cluster's faults.
    pub(super) fn documents(&self) -> Result<(Document, Document), ScenarioError> {
        let is_shell = self.tables == Self::default().tables;
        let keys = if is_shell { self.tables.clone() } else { self.tables.sorted()? };
        // The layout of the faults is part of the trace hash, so they are printed like the other
        // tables.
        let mut faults = Document::default();
        faults.set_list("faults", self.faults.clone());
        Ok((keys, faults.sorted()?))
    }

    /// Returns the `[[clocks]]` tables for the servers and the given clients.
    pub(super) fn clocks<'c>(
        &'c self,
        clients: impl Iterator<Item = &'c str>,
    ) -> impl Iterator<Item = Document> {
        let servers = self.clocks.iter().map(|(name, skew, drift)| (name.as_str(), *skew, *drift));
        let clients = clients.map(|name| {
            let own = self.instance_clocks.iter().find(|(instance, ..)| instance == name);
            own.map_or((name, 0, 0), |(_, skew, drift)| (name, *skew, *drift))
        });
        servers.chain(clients).filter(|_| self.clock_offset_us != 0).map(|(name, skew, drift)| {
            let offset = self.clock_offset_us.saturating_add(skew);
            let (sign, offset) =
                (if offset < 0 { "-" } else { "" }, format_time(Duration(offset.unsigned_abs())));
            Document::from_entry("process", name)
                .with("offset", format!("{sign}{offset}"))
                .with("drift-ppm", drift)
        })
    }
}

impl Default for ClusterDefinition {
    /// Returns the three-broker cluster that `tribunal shell` uses.
    fn default() -> Self {
        Self {
            description: "A session of `tribunal shell`.".to_owned(),
            tables: Document::parse(SHELL_CLUSTER, "shell").expect("the constant is valid TOML"),
            topics: Vec::new(),
            locations: Vec::new(),
            expected: Vec::new(),
            faults: Vec::new(),
            chaos: None,
            clock_offset_us: 0,
            clocks: Vec::new(),
            instance_clocks: Vec::new(),
        }
    }
}

/// The top-level keys that hold a scenario's metadata, expected results and clients. A session
/// ignores these keys because they do not describe the cluster.
const IGNORED_KEYS: [&str; 20] = [
    "name",
    "kind",
    "story",
    "fixed-by",
    "sources",
    "edition",
    "revision",
    "seed",
    "duration",
    "heal-time",
    "expect",
    "rules",
    "lesson",
    "guide",
    "vary",
    "producers",
    "consumers",
    "services",
    "admin",
    "clocks",
];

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
        let default = || {
            Document::from_entry("profile", "kafka")
                .with("cluster", Document::from_entry("brokers", 3))
        };
        let mut root = scenario.map_or_else(|| Ok(default()), Scenario::document_with_settings)?;
        let ignored = ["producers", "consumers", "services"]
            .into_iter()
            .flat_map(|list| root.names(list, "id"))
            .collect();
        root.retain(|key| !IGNORED_KEYS.contains(&key));
        // The simulated latencies are as low as possible, because real clients and the host machine
        // add their own latency.
        root.set_default("network", Document::from_entry("latency", vec!["1us", "1us"]));
        let no_latency = || vec!["0us", "0us"];
        root.set_default(
            "disk",
            Document::from_entry("write", no_latency())
                .with("read", no_latency())
                .with("sync", no_latency()),
        );
        // The session has other broker defaults, which must not resize the scenario's topics.
        let mut topics = scenario.into_iter().flat_map(|scenario| &scenario.topics);
        root.edit_tables("topics", |table| {
            if let Some(topic) = topics.next().filter(|_| !table.has("assignment")) {
                table.set_default("partitions", topic.partitions);
                table.set_default("replication-factor", u32::from(topic.replication_factor));
            }
        });
        let replicas =
            i64::from(scenario.map_or(3, |scenario| scenario.cluster.initial_brokers().min(3)));
        root.edit_existing_table("cluster", |cluster| {
            cluster.edit_table("config", |config| add_broker_defaults(config, replicas));
        });
        root.remove("faults");
        let period = scenario
            .and_then(|scenario| scenario.chaos.as_ref())
            .map(|chaos| (chaos.from, chaos.until));
        let chaos = root.table("chaos").zip(period).map(|(table, (from, until))| DeferredChaos {
            table,
            from,
            until,
        });
        root.remove("chaos");
        // External clients run in real time.
        root.set("skip-idle", false);
        let mut faults = scenario.map(Scenario::fault_documents).unwrap_or_default();
        let targeted_clients =
            scenario.map(|scenario| named_clients::resolve(&mut faults, scenario));
        // The expected guarantees are normally derived from the producers' settings, but the
        // settings of external clients are unknown. Assume only the guarantee that every
        // application relies on: records acknowledged with acks=all are durable.
        root.set_default(
            "expect",
            Document::from_entry("holds", vec![CheckId::AcksAllDurable.name()]),
        );
        let link = scenario.and_then(|scenario| scenario.geography.line.as_ref());
        if let Some(link) = link {
            root.set("line", link_table(link));
        }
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
            topics: scenario.map_or_else(Vec::new, |scenario| {
                scenario.topics.iter().map(|topic| topic.name.clone()).collect()
            }),
            faults,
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
        self.tables.append("users", [Document::from_entry("name", name).with("super", true)]);
        self
    }

    /// Adds an extra delay to every fault that is triggered by an event.
    #[must_use]
    pub fn with_fault_delay(mut self, delay: Duration) -> Self {
        for fault in
            self.faults.iter_mut().filter(|fault| delay != Duration::ZERO && fault.has("after"))
        {
            let wait = fault.string("delay-after").and_then(|wait| read_time(wait).ok());
            *fault =
                std::mem::take(fault).with("delay-after", wait.unwrap_or_default().plus(delay));
        }
        self
    }
}

/// Builds the `[line]` table, which describes the link to another cluster. The table names this
/// cluster explicitly, because a session's scenario is always named `session`.
fn link_table(link: &ClusterLink) -> Document {
    Document::from_entry("from", &link.from)
        .with("to", &link.to)
        .with_some("distance", link.distance)
}

/// Returns the region members that are external clients rather than part of the cluster.
fn applications_in_regions(root: &Document, scenario: Option<&Scenario>) -> Vec<String> {
    let servers: Vec<String> = scenario
        .into_iter()
        .flat_map(|scenario| scenario.cluster.servers())
        .map(|id| id.to_string())
        .collect();
    let machines: Vec<Literal> =
        root.tables("regions").flat_map(|region| region.list("machines")).collect();
    let members = machines.iter().filter_map(Literal::as_str);
    members
        .filter(|name| *name != "admin" && !servers.iter().any(|server| server == name))
        .map(str::to_owned)
        .collect()
}

/// Adds the broker settings of a served cluster, unless `config` already has them.
fn add_broker_defaults(config: &mut Document, replicas: i64) {
    // Kafka's default makes a new group wait three seconds for more members.
    config.set_default("group.initial.rebalance.delay.ms", 0);
    config.set_default("auto.create.topics.enable", true);
    // An automatically created topic with a single replica would be unavailable as soon as its
    // broker crashed.
    config.set_default("default.replication.factor", replicas);
    // Lower the replication factor of the internal topics, as Kafka's sample configuration does.
    // With the defaults, a small cluster could not support consumer groups or transactions.
    if replicas < 3 {
        config.set_default("offsets.topic.replication.factor", replicas);
        config.set_default("transaction.state.log.replication.factor", replicas);
        config.set_default("transaction.state.log.min.isr", 1);
        config.set_default("share.coordinator.state.topic.replication.factor", replicas);
        config.set_default("share.coordinator.state.topic.min.isr", 1);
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
        let keys =
            Document::from_entry("name", "served").with("duration", "1s").concat(cluster.tables);
        let served = keys.read_generated("served").expect("the cluster is valid");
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
            cluster
                .faults
                .iter()
                .map(|fault| fault.string("delay-after").map(str::to_owned))
                .collect()
        };
        assert_eq!(delays(cluster.clone()), [None, None, Some("1s".to_owned())]);
        assert_eq!(
            delays(cluster.with_fault_delay(Duration::from_millis(50))),
            [None, Some("0.05s".to_owned()), Some("1.05s".to_owned())]
        );
    }
}
