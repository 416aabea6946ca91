//! Defines and starts the cluster of a supervised test.

use tribunal_core::ids::ProcessId;
use tribunal_core::live::external_clients::Gateway;
use tribunal_core::live::{ClusterDefinition, Live};
use tribunal_core::scenario::internal::{Effect, Selector};
use tribunal_core::scenario::{Role, Scenario, ScenarioError};
use tribunal_core::time::{Duration, Timestamp};

use super::{Purpose, Run, SupervisedTest};
use crate::application::MonitoredHost;
use crate::control::{
    ClusterControl, DEFAULT_APPLICATION, TopicOptions, create_internal_topics, create_topic,
    instance_number,
};
use crate::open::open_in_simulated_time;
use crate::options::scenario_keys;
use crate::runner::{TestCluster, response_faults};
use crate::{ClusterOptions, Host, Listen, OpenCluster, SetupError};
use tribunal_core::scenario::file::{NetworkTable, Time};

/// The port of the first broker in simulated time, which applications often assume.
const SIMULATED_PORT: u16 = 9092;
/// The wall-clock time at which every run in simulated time starts. A session whose clocks are not
/// offset from [`Timestamp::RUN_START`] would not count as one with external clients.
const SIMULATED_START: Timestamp = Timestamp(Timestamp::RUN_START.0 + 86_400_000);
/// The time by which the clocks of the second baseline are ahead, so that every timestamp differs.
const BASELINE_SHIFT_MS: i64 = 677_321;
/// The number of partitions of a topic that the options name but nothing defines.
const DEFAULT_PARTITIONS: u32 = 3;

impl SupervisedTest {
    /// Returns the scenario with the cluster options applied. Without a scenario, the cluster has
    /// the settings that make `acks=all` durable.
    fn cluster_scenario(&self, run: &Run<'_>) -> Result<Scenario, ScenarioError> {
        let scenario = run.scenario;
        let mut keys = scenario_keys(scenario, "test")?;
        if run.is_fault_free {
            keys.faults.clear();
            keys.chaos = None;
        }
        if self.is_simulated {
            // In real time, the clients and the machine add their own latency.
            let latency = Some([Duration(200), Duration::from_millis(2)].map(Time));
            keys.network.get_or_insert(NetworkTable { latency, ..NetworkTable::default() });
        }
        let defined =
            Scenario::from_value(&keys, scenario.map_or("options", |scenario| &scenario.file))?;
        // Waiting for a failover costs nothing in simulated time, so it takes as long as in Kafka.
        let mut options = if scenario.is_none() && !self.is_simulated {
            ClusterOptions::fixture()
        } else {
            ClusterOptions::default()
        };
        if scenario.is_none() {
            for (key, value) in [
                ("min.insync.replicas", "2"),
                ("offsets.topic.num.partitions", "3"),
                ("transaction.state.log.num.partitions", "3"),
            ] {
                options = options.config(key, value);
            }
        }
        options.config.extend(self.config.iter().cloned());
        Ok(options.apply(Some(&defined))?.unwrap_or(defined))
    }

    pub(super) fn start_cluster(
        &self,
        run: &Run<'_>,
    ) -> Result<(Scenario, TestCluster, Live, ClusterControl, OpenCluster), SetupError> {
        let scenario = self.cluster_scenario(run)?;
        let is_instance = |name: &str| instance_number(DEFAULT_APPLICATION, name).is_some();
        if !self.is_simulated && changes_client_clock(&scenario) {
            return Err(SetupError::with_help(
                "the clock of an instance cannot be changed in real time",
                "add --simulated-time",
            ));
        }
        let shift = if self.purpose == Purpose::FastBaseline { BASELINE_SHIFT_MS } else { 0 };
        let start =
            if self.is_simulated { Timestamp(SIMULATED_START.0 + shift) } else { crate::now() };
        let (cluster, _) =
            ClusterDefinition::served_with_instances(Some(&scenario), start, &is_instance)?;
        let (cluster, directory) = self.plan.user.apply(cluster, Some(&scenario))?;
        if self.is_simulated && directory.is_some() {
            return Err(SetupError::with_help(
                "simulated time does not support TLS and SASL",
                "remove --simulated-time",
            ));
        }
        let mut live = Live::start_cluster(run.seed, cluster)?;
        self.create_topics(&scenario, &mut live)?;
        if let Some(file) = run.session {
            live.record_session(file).map_err(SetupError::new)?;
        }
        let mut monitor = None;
        let gateway = |host: Host| -> Box<dyn Gateway> {
            let (monitored, _) = MonitoredHost::new(host);
            monitor = Some(monitored.monitor());
            Box::new(monitored)
        };
        let port = if self.is_simulated && self.port == 0 { SIMULATED_PORT } else { self.port };
        let listen = Listen { host: "127.0.0.1", port, advertised: self.advertised.as_ref() };
        let (opened, variables) = if self.is_simulated {
            (
                open_in_simulated_time(&mut live, listen, gateway)
                    .map_err(|error| SetupError::new(error.to_string()))?,
                Vec::new(),
            )
        } else {
            let protection = directory.as_ref().map(|directory| &directory.protection);
            let (opened, security) = crate::open_secured(&mut live, listen, protection, gateway)
                .map_err(|error| SetupError::new(error.to_string()))?;
            (
                opened,
                directory
                    .iter()
                    .flat_map(|directory| {
                        self.plan.user.variables(directory, &security, live.world())
                    })
                    .collect(),
            )
        };
        let monitor = monitor.ok_or_else(|| {
            SetupError::new("internal error: the cluster started without an observer")
        })?;
        let mut control =
            ClusterControl::new(monitor, Some(scenario.clone()), "KAFKA_BOOTSTRAP_SERVERS");
        control.set_values(self.plan.values);
        let faults = if run.is_fault_free { &[][..] } else { &self.plan.response_faults };
        let injected = response_faults::inject(&mut live, faults)?;
        injected
            .iter()
            .for_each(|response| control.name_fault(usize::from(response.fault.0), &response.text));
        let responses =
            response_faults::from_scenario(Some(&scenario)).into_iter().chain(injected).collect();
        Ok((
            scenario,
            TestCluster { wake_handle: opened.caller.clone(), responses, variables, directory },
            live,
            control,
            opened,
        ))
    }

    /// Creates the topics of `--topic`, and those that other options name unless they exist.
    fn create_topics(&self, scenario: &Scenario, live: &mut Live) -> Result<(), SetupError> {
        let mut topics = self.topics.clone();
        let named = self
            .inputs
            .iter()
            .map(|input| &input.topic)
            .chain(self.plan.each.iter().flat_map(|each| [&each.from, &each.to]))
            .chain(
                self.plan.count.iter().filter(|count| count.records > 0).map(|count| &count.topic),
            )
            .chain(self.expected_values.iter().map(|values| &values.topic));
        for name in named {
            if scenario
                .topics
                .iter()
                .map(|topic| &topic.name)
                .chain(topics.iter().map(|topic| &topic.name))
                .all(|known| known != name)
            {
                let partitions =
                    live.cluster_setting("num.partitions").is_none().then_some(DEFAULT_PARTITIONS);
                topics.push(TopicOptions { partitions, ..TopicOptions::new(name) });
            }
        }
        topics
            .iter()
            .try_for_each(|topic| create_topic(live, topic))
            .map_err(|error| SetupError::new(error.message))?;
        create_internal_topics(live);
        // A follower starts to replicate a new topic only after its current fetch has returned.
        live.wait(Duration::from_millis(if self.is_simulated { 500 } else { 0 }));
        Ok(())
    }
}

/// Returns whether a fault or a `[[clocks]]` table changes the clock of a client.
fn changes_client_clock(scenario: &Scenario) -> bool {
    let is_client = |process: &ProcessId| {
        matches!(process, ProcessId::Client(_)) && *process != scenario.admin.process
    };
    let selects_client = |target: &Selector| match target {
        Selector::Process(process) => is_client(process),
        Selector::Role(role) => matches!(role, Role::Clients(_) | Role::Owner(..)),
        Selector::ExternalMembers(_) => true,
    };
    let has_fault = scenario.faults.iter().any(|fault| {
        matches!(fault.action.effect, Effect::ClockJump { .. } | Effect::ClockDrift { .. })
            && fault.action.targets.iter().any(selects_client)
    });
    has_fault || scenario.clocks.iter().any(|clock| is_client(&clock.process))
}
