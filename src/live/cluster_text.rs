//! The cluster definition in a session's scenario text. The rest of the text is generated from the session's commands.

use toml::Table;

use super::named_clients;
use crate::ids::{BrokerId, ProcessId};
use crate::scenario::{Line, Scenario, ScenarioError, read_time, time_text};
use crate::time::{Duration, Timestamp};

/// The cluster definition of a session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterText {
    pub(super) story: String,
    /// The TOML that defines the cluster, starting with the scenario's top-level keys.
    pub(super) tables: String,
    /// The names of the topics in `[[topics]]`.
    pub(super) topics: Vec<String>,
    /// The names of the cluster's regions, plus the cluster's own name from the `[line]` table. Faults refer to these names,
    /// so external clients cannot use them.
    pub(super) places: Vec<String>,
    /// The external clients that the scenario's regions and faults name, plus one client that represents the applications at the
    /// remote end of the inter-cluster link (`[line]`).
    pub(super) expected: Vec<String>,
    /// The scenario's `[[faults]]` tables as TOML.
    pub(super) faults: String,
    pub(super) fault_count: usize,
    /// The difference between the session's wall-clock time and the wall-clock time of an ordinary simulated run, in microseconds.
    pub(super) ahead_us: i64,
    /// The name, clock offset and clock drift of each server.
    clocks: Vec<(String, i64, i32)>,
}

impl ClusterText {
    /// Formats the `[[clocks]]` tables for the servers and the given clients.
    pub(super) fn clocks<'c>(&'c self, clients: impl Iterator<Item = &'c str>) -> String {
        if self.ahead_us == 0 {
            return String::new();
        }
        let servers = self.clocks.iter().map(|(name, own, drift)| (name.as_str(), *own, *drift));
        let all = servers.chain(clients.map(|name| (name, 0, 0)));
        let text = all.map(|(name, own, drift)| {
            let offset = self.ahead_us.saturating_add(own);
            let (sign, offset) = (if offset < 0 { "-" } else { "" }, time_text(Duration(offset.unsigned_abs())));
            format!("\n[[clocks]]\nprocess = \"{name}\"\noffset = \"{sign}{offset}\"\ndrift-ppm = {drift}\n")
        });
        text.collect()
    }
}

impl Default for ClusterText {
    /// Returns the three-broker cluster that `tribunal shell` uses.
    fn default() -> Self {
        let tables = "profile = \"kafka\"\n\n[cluster]\nbrokers = 3\nconfig = { \"auto.create.topics.enable\" = true }\n";
        let story = "A session of `tribunal shell`.".to_owned();
        Self {
            story,
            tables: tables.to_owned(),
            topics: Vec::new(),
            places: Vec::new(),
            expected: Vec::new(),
            faults: String::new(),
            fault_count: 0,
            ahead_us: 0,
            clocks: Vec::new(),
        }
    }
}

/// The default three-broker cluster for external clients.
const SERVED: &str = "profile = \"kafka\"\ncluster = { brokers = 3 }";

/// The default broker settings for `tribunal serve`, which a scenario can override.
///
/// `group.initial.rebalance.delay.ms` is lowered, because Kafka's default makes a new group wait three seconds for more members.
/// `default.replication.factor` is raised, because an automatically created topic with a single replica would be unavailable as
/// soon as its broker crashed.
const SETTINGS: &str = r#"
"auto.create.topics.enable" = true
"group.initial.rebalance.delay.ms" = 0
"#;

/// The default latencies for `tribunal serve`, which a scenario can override. The simulated latencies are as low as possible,
/// because real clients and the host machine add their own latency.
const LATENCIES: &str = r#"
network = { latency = ["1us", "1us"] }
disk = { write = ["0us", "0us"], read = ["0us", "0us"], sync = ["0us", "0us"] }
"#;

/// The top-level keys that hold a scenario's metadata, expected results and clients. A session ignores these keys because they do
/// not describe the cluster.
const LEFT_OUT: [&str; 19] = [
    "name",
    "kind",
    "story",
    "fixed-by",
    "sources",
    "edition",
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

impl ClusterText {
    /// Builds the cluster for external clients from a scenario, or uses the default three brokers. The servers' wall clocks start
    /// at the time given by `now`.
    ///
    /// Also returns the names of the scenario's clients, which are omitted from the session. Returns an error if the scenario is
    /// invalid or has a fault that cannot affect an external application.
    pub fn served(scenario: Option<&Scenario>, now: Timestamp) -> Result<(Self, Vec<String>), ScenarioError> {
        scenario.map_or(Ok(()), named_clients::check)?;
        let text = scenario.map_or(SERVED, |scenario| &scenario.text);
        let mut root: Table = toml::from_str(text).map_err(|error| super::limits::mistake(error.to_string(), None))?;
        let left_out = ["producers", "consumers", "services"].into_iter().flat_map(|list| {
            let clients = root.get(list).and_then(toml::Value::as_array).cloned().unwrap_or_default();
            clients.into_iter().filter_map(|client| client.get("id")?.as_str().map(str::to_owned))
        });
        let left_out = left_out.collect();
        LEFT_OUT.iter().for_each(|key| drop(root.remove(*key)));
        add_missing(&mut root, LATENCIES);
        if let Some(cluster) = root.get_mut("cluster").and_then(toml::Value::as_table_mut)
            && let toml::Value::Table(config) = cluster.entry("config").or_insert_with(|| Table::new().into())
        {
            let replicas = scenario.map_or(3, |scenario| scenario.cluster.brokers.min(3));
            add_missing(config, &format!("{SETTINGS}\"default.replication.factor\" = {replicas}"));
            // Lower the replication factor of the internal topics, as Kafka's sample configuration does. With the defaults, a small
            // cluster could not support consumer groups or transactions.
            if replicas < 3 {
                let internal = format!(
                    "\"offsets.topic.replication.factor\" = {replicas}\n\"transaction.state.log.replication.factor\" = {replicas}\n\
                     \"transaction.state.log.min.isr\" = 1"
                );
                add_missing(config, &internal);
            }
        }
        let mut faults = root.remove("faults");
        let named = faults.as_mut().zip(scenario).map(|(faults, scenario)| named_clients::resolve(faults, scenario));
        let fault_count = faults.as_ref().and_then(toml::Value::as_array).map_or(0, Vec::len);
        let faults = faults.map(|faults| Table::from_iter([("faults".to_owned(), faults)]).to_string()).unwrap_or_default();
        // The expected guarantees are normally derived from the producers' settings, but the settings of external clients are
        // unknown. Assume only the guarantee that every application relies on: records acknowledged with acks=all are durable.
        add_missing(&mut root, "expect = { holds = [\"acks-all-durable\"] }");
        let line = scenario.and_then(|scenario| scenario.geography.line.as_ref());
        root.extend(line.map(|line| ("line".to_owned(), line_table(line))));
        let places = scenario.into_iter().flat_map(|scenario| scenario.geography.places());
        let applications = applications_in_regions(&root, scenario).into_iter().chain(named.into_iter().flatten());
        let cluster = Self {
            places: places.filter(|place| line.is_none_or(|line| line.to != *place)).map(str::to_owned).collect(),
            expected: line.map(|line| line.to.clone()).into_iter().chain(applications).collect(),
            story: "A session of `tribunal serve`.".to_owned(),
            tables: root.to_string(),
            topics: scenario.map_or_else(Vec::new, |scenario| scenario.topics.iter().map(|topic| topic.name.clone()).collect()),
            faults: format!("\n{faults}"),
            fault_count,
            ahead_us: (now.0 - Timestamp::RUN_START.0).saturating_mul(1_000),
            clocks: clocks_of(scenario),
        };
        Ok((cluster, left_out))
    }

    /// Adds a super user to the cluster.
    #[must_use]
    pub fn with_super_user(mut self, name: &str) -> Self {
        let mut root: Table = self.tables.parse().unwrap_or_default();
        if let toml::Value::Array(users) = root.entry("users").or_insert_with(|| toml::Value::Array(Vec::new())) {
            users.push(Table::from_iter([("name".to_owned(), name.into()), ("super".to_owned(), true.into())]).into());
        }
        self.tables = root.to_string();
        self
    }

    /// Adds an extra delay to every fault that is triggered by an event.
    #[must_use]
    pub fn with_later_faults(mut self, by: Duration) -> Self {
        if by == Duration::ZERO {
            return self;
        }
        let mut root: Table = self.faults.parse().unwrap_or_default();
        for fault in root.get_mut("faults").and_then(toml::Value::as_array_mut).into_iter().flatten() {
            let Some(fault) = fault.as_table_mut().filter(|fault| fault.contains_key("after")) else { continue };
            let wait = fault.get("delay-after").and_then(toml::Value::as_str).and_then(|wait| read_time(wait).ok());
            fault.insert("delay-after".to_owned(), time_text(wait.unwrap_or_default().plus(by)).into());
        }
        self.faults = format!("\n{root}");
        self
    }
}

/// Builds the `[line]` table, which describes the link to another cluster. The table names this cluster explicitly, because a
/// session's scenario is always named `session`.
fn line_table(line: &Line) -> toml::Value {
    let distance = line.distance.map(|distance| ("distance", time_text(distance)));
    let keys = [("from", line.from.clone()), ("to", line.to.clone())].into_iter().chain(distance);
    keys.map(|(key, value)| (key.to_owned(), toml::Value::String(value))).collect::<Table>().into()
}

/// Returns the region members that are external clients rather than part of the cluster.
fn applications_in_regions(root: &Table, scenario: Option<&Scenario>) -> Vec<String> {
    let servers: Vec<String> =
        scenario.into_iter().flat_map(|scenario| scenario.cluster.servers()).map(|id| id.to_string()).collect();
    let regions = root.get("regions").and_then(toml::Value::as_array).into_iter().flatten();
    let machines = regions.filter_map(|region| region.get("machines")?.as_array()).flatten().filter_map(toml::Value::as_str);
    machines.filter(|name| *name != "admin" && !servers.iter().any(|server| server == name)).map(str::to_owned).collect()
}

/// Adds each key from the TOML `text` that `table` does not already contain.
fn add_missing(table: &mut Table, text: &str) {
    for (key, value) in text.parse::<Table>().unwrap_or_default() {
        table.entry(key).or_insert(value);
    }
}

/// Returns the name, clock offset and clock drift of each server.
fn clocks_of(scenario: Option<&Scenario>) -> Vec<(String, i64, i32)> {
    let servers: Vec<ProcessId> = match scenario {
        Some(scenario) => scenario.cluster.servers().collect(),
        None => (1..=3).map(|id| ProcessId::Broker(BrokerId(id))).chain([ProcessId::Controller(1)]).collect(),
    };
    let clocks = scenario.map_or(&[][..], |scenario| &scenario.clocks);
    let own = |server: &ProcessId| clocks.iter().find(|clock| clock.process == *server);
    servers
        .iter()
        .map(|server| {
            (server.to_string(), own(server).map_or(0, |clock| clock.offset_us), own(server).map_or(0, |clock| clock.drift_ppm))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_faults_that_wait_for_an_event_can_strike_later() {
        let text = "name = \"outage\"\nduration = \"1min\"\ncluster = { brokers = 3 }\ntopics = [{ name = \"orders\" }]\n\
            faults = [{ at = \"2s\", crash = \"b1\" }, { after = \"9 records in orders\", crash = \"b2\" },\n\
            { after = \"9 records in orders\", delay-after = \"1s\", crash = \"b3\" }]";
        let scenario = Scenario::read(text, "outage").expect("it has no mistake");
        let (cluster, _) = ClusterText::served(Some(&scenario), Timestamp::RUN_START).expect("it can be served");
        let waits = |cluster: ClusterText| -> Vec<Option<String>> {
            let faults: Table = cluster.faults.parse().expect("it is TOML");
            let faults = faults.get("faults").and_then(toml::Value::as_array).expect("it is a list").clone();
            faults.iter().map(|fault| Some(fault.get("delay-after")?.as_str()?.to_owned())).collect()
        };
        assert_eq!(waits(cluster.clone()), [None, None, Some("1s".to_owned())]);
        assert_eq!(
            waits(cluster.with_later_faults(Duration::from_millis(50))),
            [None, Some("0.05s".to_owned()), Some("1.05s".to_owned())]
        );
    }
}
