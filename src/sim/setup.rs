//! The immutable configuration of a simulation, which is built from the scenario and shared by all
//! clones.

use std::sync::Arc;

use super::chaos::ChaosPlan;
use super::clock::Clock;
use super::latencies::Latencies;
use super::process::{Process, ProcessIndex, ProcessSetup, Slot, Slots};
use super::script::{Script, ScriptPlan};
use tribunal_kafka::controller::records::MetadataRecord;
use tribunal_kafka::node::NodeSetup;
use tribunal_model::choice::Pin;
use tribunal_model::config::{
    BrokerConfig, GroupProtocol, ProducerConfig, Profile, Rack, Release, TopicConfig,
    TransactionRules,
};
use tribunal_model::context::Command;
use tribunal_model::event::{GroupId, Purpose, RunFacts, VoterSetFacts};
use tribunal_model::ids::{BrokerId, DirectoryId, LeaderEpoch, Offset, ProcessId, VoterKey};
use tribunal_model::internal::{Repairs, RunSettings};
use tribunal_model::protocol::{
    ConfigChange, ConfigResource, CreateTopicsRequest, IncrementalAlterConfigsRequest,
};
use tribunal_model::sorted::StableSort;
use tribunal_model::time::{Duration, Instant};
use tribunal_scenario::{
    Chaos, ClockSpec, DiskSpec, Functions, ReleaseInstaller, Scenario, run_text,
};

/// The trace format version. The version changes whenever an older release would misread a new
/// trace.
pub const TRACE_FORMAT: u32 = 1;

/// The first release whose assignors use racks (KIP-881).
const RACK_AWARE_RELEASE: Release = Release { major: 3, minor: 5 };

#[derive(Debug)]
pub(super) struct Setup {
    /// The list of all processes: brokers first, then controllers, and then clients in ID order.
    processes: Vec<ProcessSpec>,
    brokers: usize,
    /// The index of each broker, by ID.
    broker_indexes: Vec<Option<usize>>,
    /// The number of dedicated controllers, which are not also brokers.
    dedicated_controllers: usize,
    /// The servers that have the controller role. The initial voters come before the standby
    /// controllers.
    pub controllers: Vec<ProcessId>,
    /// The number of initial voters.
    voters: usize,
    /// Whether each transaction has its own producer epoch (transaction.version 2), which prevents
    /// a late request from ending the next transaction.
    pub has_transaction_epochs: bool,
    /// Whether voters are identified by directory ID as well as node ID (KIP-853).
    pub is_voter_uuid_on: bool,
    pub topic_defaults: TopicConfig,
    pub end: Instant,
    pub latencies: Latencies,
    pub disk: DiskSpec,
    pub chaos: Option<Chaos>,
    pub chaos_plan: ChaosPlan,
    pub protects_single_replicas: bool,
    pub has_topics: bool,
    functions: Functions,
    pub installer: ReleaseInstaller,
    profile: Profile,
    repairs: Repairs,
    /// The racks that the assignors see.
    broker_racks: Vec<(BrokerId, Rack)>,
    /// Whether a server overrides `connections.max.idle.ms`.
    pub has_server_idle_limits: bool,
    default_server_idle_limit: Duration,
    /// Whether a client overrides `connections.max.idle.ms`.
    pub has_idle_limits: bool,
    default_idle_limit: Duration,
    /// The records that bootstrap the metadata log.
    bootstrap_records: Arc<Vec<MetadataRecord>>,
    /// The admin client's connection setup timeouts, which are the profile's defaults.
    admin_setup_timeouts: (Duration, Duration),
}

#[derive(Debug)]
struct ProcessSpec {
    id: ProcessId,
    name: String,
    rack: Option<String>,
    setup: ProcessSetup,
    clock: ClockSpec,
    plan: Arc<ScriptPlan>,
}

impl ProcessSpec {
    /// Returns the `connections.max.idle.ms` of the client that opens the connections with this
    /// purpose.
    fn idle_limit(&self, purpose: Purpose) -> Option<Duration> {
        match &self.setup {
            ProcessSetup::Producer(setup) => Some(setup.config.connection_idle_max),
            ProcessSetup::Consumer(setup) if purpose == Purpose::Producer => {
                setup.application.writes.as_ref().map(|writes| writes.config.connection_idle_max)
            }
            ProcessSetup::Consumer(setup) => Some(setup.config.connection_idle_max),
            ProcessSetup::Node(_) | ProcessSetup::Admin(_) | ProcessSetup::Service(_) => None,
        }
    }
}

impl Setup {
    pub(super) fn new(scenario: &Scenario) -> Self {
        let mut processes = servers(scenario);
        let brokers = usize::from(scenario.cluster.brokers);
        let dedicated_controllers = processes.len() - brokers;
        processes.extend(clients(scenario));
        let racks: Vec<_> =
            processes.iter().map(|process| (process.id, process.rack.as_deref())).collect();
        let default_idle_limit = ProducerConfig::of(scenario.profile).connection_idle_max;
        let limits = processes.iter().flat_map(|process| {
            [Purpose::Client, Purpose::Producer].map(|it| process.idle_limit(it))
        });
        let default_server_idle_limit = BrokerConfig::of(scenario.profile).connection_idle_max;
        let has_server_idle_limits = processes.iter().any(|process| matches!(&process.setup, ProcessSetup::Node(node) if node.config.connection_idle_max != default_server_idle_limit));
        Self {
            has_idle_limits: limits.flatten().any(|limit| limit != default_idle_limit),
            default_idle_limit,
            has_topics: !scenario.topics.is_empty(),
            profile: scenario.profile,
            repairs: scenario.repairs,
            broker_racks: broker_racks(scenario),
            has_server_idle_limits,
            default_server_idle_limit,
            installer: ReleaseInstaller::new(scenario),
            latencies: Latencies::new(scenario, &racks),
            processes,
            brokers,
            broker_indexes: broker_indexes(scenario),
            dedicated_controllers,
            controllers: scenario.cluster.controllers(),
            voters: usize::from(scenario.cluster.voters),
            has_transaction_epochs: scenario.weakest_variants().transactions
                == TransactionRules::Version2,
            is_voter_uuid_on: scenario.variants.voter_uuid.is_on(),
            topic_defaults: scenario.cluster.topic_defaults.clone(),
            end: Instant::ZERO.plus(scenario.duration),
            disk: scenario.disk,
            chaos: scenario.chaos.clone().filter(|chaos| !chaos.kinds.is_empty()),
            chaos_plan: ChaosPlan::new(scenario),
            protects_single_replicas: scenario.spares_single_copies,
            functions: scenario.functions,
            bootstrap_records: Arc::new(super::transport::bootstrap_records(&scenario.security)),
            admin_setup_timeouts: {
                let config = ProducerConfig::of(scenario.profile);
                (config.connection_setup_timeout, config.connection_setup_timeout_max)
            },
        }
    }

    pub(super) fn indexes(&self) -> impl Iterator<Item = ProcessIndex> + use<> {
        (0..self.processes.len()).map(ProcessIndex::new)
    }

    pub(super) fn index_of(&self, process: ProcessId) -> ProcessIndex {
        self.find_index(process).unwrap_or_else(|| panic!("no such process: {process}"))
    }

    #[inline(always)]
    pub(super) fn find_index(&self, process: ProcessId) -> Option<ProcessIndex> {
        let position = match process {
            ProcessId::Broker(id) => self.broker_indexes.get(usize::from(id.0)).copied().flatten(),
            ProcessId::Controller(number) => {
                usize::from(number).checked_sub(1).map(|nth| self.brokers + nth)
            }
            ProcessId::Client(number) => usize::from(number)
                .checked_sub(1)
                .map(|nth| self.brokers + self.dedicated_controllers + nth),
            ProcessId::World => None,
        }?;
        (self.processes.get(position)?.id == process).then(|| ProcessIndex::new(position))
    }

    pub(super) fn id(&self, index: ProcessIndex) -> ProcessId {
        self.process(index).id
    }

    /// Returns whether a jump of the wall clock moves a process's deadlines. Services use
    /// librdkafka, whose timers are monotonic. The Java clients and servers use `Timer.update`.
    pub(super) fn has_wall_clock_timers(&self, index: ProcessIndex) -> bool {
        !matches!(self.process(index).setup, ProcessSetup::Service(_))
    }

    /// Returns whether a process reads its wall clock even if it has no deadline.
    pub(super) fn polls_its_clock(&self, index: ProcessIndex) -> bool {
        matches!(self.process(index).setup, ProcessSetup::Consumer(_))
    }

    /// Returns whether a backward clock jump can stop a timer that a skip of idle time would move.
    pub(super) fn has_stoppable_timers(&self, index: ProcessIndex) -> bool {
        !matches!(self.process(index).setup, ProcessSetup::Producer(_))
    }

    pub(super) fn ids(&self) -> Arc<[ProcessId]> {
        self.processes.iter().map(|process| process.id).collect()
    }

    /// Returns a client's `socket.connection.setup.timeout.ms` and
    /// `socket.connection.setup.timeout.max.ms`.
    pub(super) fn connection_setup_timeouts(&self, client: ProcessIndex) -> (Duration, Duration) {
        match &self.process(client).setup {
            ProcessSetup::Node(setup) => {
                (setup.config.connection_setup_timeout, setup.config.connection_setup_timeout_max)
            }
            ProcessSetup::Producer(setup) => {
                (setup.config.connection_setup_timeout, setup.config.connection_setup_timeout_max)
            }
            ProcessSetup::Consumer(setup) => {
                (setup.config.connection_setup_timeout, setup.config.connection_setup_timeout_max)
            }
            ProcessSetup::Admin(_) | ProcessSetup::Service(_) => self.admin_setup_timeouts,
        }
    }

    /// Returns the `connections.max.idle.ms` of a producer or consumer. The default value is
    /// returned only with `or_default`.
    pub(super) fn idle_limit(
        &self,
        client: ProcessIndex,
        purpose: Purpose,
        or_default: bool,
    ) -> Option<Duration> {
        self.process(client)
            .idle_limit(purpose)
            .filter(|limit| or_default || *limit != self.default_idle_limit)
    }

    pub(super) fn servers_in(&self, rack: &str) -> Vec<ProcessIndex> {
        let is_in_rack = |index: &ProcessIndex| {
            let process = self.process(*index);
            !matches!(process.id, ProcessId::Client(_)) && process.rack.as_deref() == Some(rack)
        };
        self.indexes().filter(is_in_rack).collect()
    }

    /// Returns the initial voters of the metadata quorum. Each voter's directory ID is derived from
    /// its first incarnation.
    pub(super) fn initial_voters(&self) -> VoterSetFacts {
        let directory = self.is_voter_uuid_on.then_some(DirectoryId(1));
        let voters = self
            .controllers
            .iter()
            .take(self.voters)
            .map(|voter| VoterKey { voter: *voter, directory });
        VoterSetFacts { offset: Offset::ZERO, epoch: LeaderEpoch::ZERO, voters: voters.collect() }
    }

    /// Returns whether a process is a producer or consumer that may request topic metadata. The
    /// idle consumers that represent external clients never do.
    pub(super) fn uses_topics(&self, index: ProcessIndex) -> bool {
        let process = self.process(index);
        match &process.setup {
            ProcessSetup::Producer(_) => true,
            ProcessSetup::Consumer(setup) => {
                !(setup.assign.is_empty()
                    && setup.subscribe.is_empty()
                    && setup.pattern.is_none()
                    && process.plan.commands.is_empty())
            }
            ProcessSetup::Node(_) | ProcessSetup::Admin(_) | ProcessSetup::Service(_) => false,
        }
    }

    pub(super) fn broker_ids(&self) -> impl Iterator<Item = BrokerId> + use<> {
        let ids = self
            .processes
            .iter()
            .take(self.brokers)
            .filter_map(|process| BrokerId::from_process(process.id));
        ids.collect::<Vec<_>>().into_iter()
    }

    /// Returns whether a process is a consumer or a service. Consumers and services are the only
    /// clients that random faults can crash, pause or close.
    pub(super) fn is_consumer(&self, index: ProcessIndex) -> bool {
        matches!(self.process(index).setup, ProcessSetup::Consumer(_) | ProcessSetup::Service(_))
    }

    /// Returns the groups for which a consumer or a scripted transaction can commit offsets.
    pub(super) fn groups(&self) -> impl Iterator<Item = &GroupId> {
        let commands = self.processes.iter().flat_map(|process| &process.plan.commands);
        let scripted = commands.filter_map(|(_, command)| match command {
            Command::Transact(_, Some(offsets)) => Some(&offsets.group),
            _ => None,
        });
        let configured = self.processes.iter().filter_map(|process| match &process.setup {
            ProcessSetup::Consumer(setup) if setup.share.is_none() => {
                setup.config.group_id.as_ref()
            }
            _ => None,
        });
        configured.chain(scripted)
    }

    pub(super) fn share_groups(&self) -> impl Iterator<Item = &GroupId> {
        self.processes.iter().filter_map(|process| match &process.setup {
            ProcessSetup::Consumer(setup) => Some(&setup.share.as_ref()?.group),
            _ => None,
        })
    }

    /// Returns the index of the admin client.
    pub(super) fn admin(&self) -> ProcessIndex {
        let is_admin = |process: &ProcessSpec| matches!(process.setup, ProcessSetup::Admin(_));
        ProcessIndex::new(
            self.processes.iter().position(is_admin).expect("every scenario has an admin client"),
        )
    }

    /// Returns the name that the scenario gives to a process.
    pub(super) fn name(&self, process: ProcessId) -> String {
        let found = self.processes.iter().find(|other| other.id == process);
        found.map_or_else(|| process.to_string(), |found| found.name.clone())
    }

    /// Returns the name of the process at `index`.
    pub(super) fn name_at(&self, index: ProcessIndex) -> &str {
        &self.process(index).name
    }

    /// Builds a process's state machine. The slot holds the changes that faults have made to the
    /// process's configuration.
    pub(super) fn build(&self, slot: &Slot) -> Process {
        let mut setup = self.process(slot.index).setup.clone();
        if let (ProcessSetup::Node(node), Some(release)) = (&mut setup, slot.release) {
            let NodeSetup { config, variants, topic_defaults, .. } = Arc::make_mut(node);
            self.installer.install_topic_defaults(release, topic_defaults);
            self.installer.install(release, slot.id, config, variants);
        }
        if let (ProcessSetup::Consumer(consumer), true) = (&mut setup, slot.is_protocol_switched) {
            let protocol = &mut Arc::make_mut(consumer).config.group_protocol;
            *protocol = if *protocol == GroupProtocol::Classic {
                GroupProtocol::Consumer
            } else {
                GroupProtocol::Classic
            };
        }
        match setup.build(self.functions) {
            Process::Node(node) => Process::Node(node.formatted_with(&self.bootstrap_records)),
            client => client,
        }
    }

    /// Returns a server's configuration, or `None` if the process is a client.
    pub(super) fn server_config(&self, index: ProcessIndex) -> Option<&BrokerConfig> {
        if let ProcessSetup::Node(setup) = &self.process(index).setup {
            Some(&setup.config)
        } else {
            None
        }
    }

    /// Returns the `connections.max.idle.ms` of a server (`Selector.maybeCloseOldestConnection`).
    /// The default value is returned only with `or_default`.
    pub(super) fn server_idle_limit(
        &self,
        server: ProcessIndex,
        or_default: bool,
    ) -> Option<Duration> {
        Some(self.server_config(server)?.connection_idle_max)
            .filter(|limit| or_default || *limit != self.default_server_idle_limit)
    }

    #[inline]
    pub(super) fn run_settings(&self) -> RunSettings<'_> {
        RunSettings { profile: self.profile, repairs: self.repairs, racks: &self.broker_racks }
    }

    pub(super) fn slots(&self) -> Slots {
        let clock =
            |process: &ProcessSpec| Clock::new(process.clock.offset_us, process.clock.drift_ppm);
        let slot = |(index, process): (_, &ProcessSpec)| Slot {
            release: self.installer.first_release(process.id),
            ..Slot::new(index, process.id, clock(process))
        };
        Slots(self.indexes().zip(&self.processes).map(slot).collect())
    }

    pub(super) fn scripts(&self) -> Vec<Script> {
        self.processes.iter().map(|process| Script::new(Arc::clone(&process.plan))).collect()
    }

    /// Returns a process's initial clock drift, in parts per million.
    pub(super) fn initial_drift(&self, index: ProcessIndex) -> i32 {
        self.process(index).clock.drift_ppm
    }

    pub(super) fn run_facts(&self, scenario: &Scenario, seed: u64, pins: &[Pin]) -> RunFacts {
        RunFacts {
            format: TRACE_FORMAT,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            scenario: scenario.name.clone(),
            text: run_text(&scenario.text),
            seed,
            settings: scenario.settings.clone(),
            pins: pins.iter().map(|pin| scenario.pin_text(pin)).collect(),
            processes: self
                .processes
                .iter()
                .map(|process| (process.id, process.name.clone()))
                .collect(),
            faults: scenario.faults.iter().map(|fault| fault.description.clone()).collect(),
        }
    }

    fn process(&self, index: ProcessIndex) -> &ProcessSpec {
        self.processes.get(index.as_usize()).expect("every process index is valid")
    }
}

fn broker_racks(scenario: &Scenario) -> Vec<(BrokerId, Rack)> {
    if scenario.cluster_release() < RACK_AWARE_RELEASE {
        return Vec::new();
    }
    let cluster = &scenario.cluster;
    let with_rack = |broker| {
        let process = ProcessId::Broker(broker);
        let config = cluster.spec_of(process).map_or(&cluster.config, |spec| &spec.config);
        let rack = cluster.rack_of(process).map(|rack| Arc::new(rack.to_owned()));
        Some((broker, rack.or_else(|| config.broker_rack.clone())?))
    };
    cluster.broker_ids().filter_map(with_rack).collect()
}

fn broker_indexes(scenario: &Scenario) -> Vec<Option<usize>> {
    let mut indexes = Vec::new();
    for (index, broker) in scenario.cluster.broker_ids().enumerate() {
        indexes.resize(usize::from(broker.0), None);
        indexes.push(Some(index));
    }
    indexes
}

fn clock_of(scenario: &Scenario, process: ProcessId) -> ClockSpec {
    let exact = ClockSpec { process, offset_us: 0, drift_ppm: 0 };
    scenario.clocks.iter().copied().rfind(|clock| clock.process == process).unwrap_or(exact)
}

fn servers(scenario: &Scenario) -> Vec<ProcessSpec> {
    let cluster = &scenario.cluster;
    let voters = cluster.voters();
    let server = |process: ProcessId| {
        let spec = cluster.spec_of(process);
        let rack = cluster.rack_of(process).map(str::to_owned);
        let mut config = spec.map_or(&cluster.config, |spec| &spec.config).clone();
        // The broker registers with its rack, which affects replica placement and fetching from the
        // closest replica (KIP-392).
        if let (ProcessId::Broker(_), Some(rack)) = (process, &rack) {
            config.broker_rack = Some(Arc::new(rack.clone()));
        }
        let setup = NodeSetup {
            process,
            controllers: voters.clone(),
            config,
            topic_defaults: cluster.topic_defaults.clone(),
            variants: scenario.variants,
        };
        let name = process.to_string();
        let start = spec.map_or(Instant::ZERO, |spec| spec.start);
        ProcessSpec {
            id: process,
            plan: Arc::new(ScriptPlan { start, ..ScriptPlan::idle(name.clone()) }),
            name,
            rack,
            setup: ProcessSetup::Node(Arc::new(setup)),
            clock: clock_of(scenario, process),
        }
    };
    cluster.servers().map(server).collect()
}

fn clients(scenario: &Scenario) -> Vec<ProcessSpec> {
    let process = |id, name: &str, setup, plan| {
        let clock = clock_of(scenario, id);
        let rack = if let ProcessSetup::Consumer(setup) = &setup {
            setup.config.client_rack.as_deref().cloned()
        } else {
            None
        };
        ProcessSpec { id, name: name.to_owned(), rack, setup, clock, plan: Arc::new(plan) }
    };
    let producers = scenario.producers.iter().map(|producer| {
        let setup = &producer.setup;
        let plan = ScriptPlan {
            start: producer.start,
            ..ScriptPlan::with_commands(setup.name.clone(), producer.commands(), producer.load)
        };
        process(setup.process, &setup.name, ProcessSetup::Producer(Arc::new(setup.clone())), plan)
    });
    let consumers = scenario.consumers.iter().map(|consumer| {
        let setup = &consumer.setup;
        let plan = ScriptPlan {
            start: consumer.start,
            ..ScriptPlan::with_commands(setup.name.clone(), consumer.commands.clone(), None)
        };
        process(setup.process, &setup.name, ProcessSetup::Consumer(Arc::new(setup.clone())), plan)
    });
    let mut specs = producers.chain(consumers).collect::<Vec<_>>();
    let admin = &scenario.admin;
    let commands = [setup_commands(scenario), scenario.admin_commands.clone()].concat();
    let plan = ScriptPlan::with_commands(admin.name.clone(), commands, None);
    specs.push(process(
        admin.process,
        &admin.name,
        ProcessSetup::Admin(Arc::new(admin.clone())),
        plan,
    ));
    specs.extend(scenario.services.iter().map(|service| {
        let setup = &service.setup;
        let plan = ScriptPlan { start: service.start, ..ScriptPlan::idle(setup.name.clone()) };
        process(setup.process, &setup.name, ProcessSetup::Service(Arc::new(setup.clone())), plan)
    }));
    // Sort by ID, because `index_of` computes indexes from client IDs. A live session adds clients
    // with higher IDs, so the existing clients keep their indexes.
    specs.stable_sort_by_key(|client| client.id);
    specs
}

/// The maximum number of partitions that Kafka creates in one request.
const PARTITIONS_PER_REQUEST: u32 = 10_000;

/// Returns the admin commands that precede those in `[[admin]]`. They create the scenario's topics
/// as soon as the brokers are up (see `startup`), using as few requests as possible.
#[must_use]
pub fn setup_commands(scenario: &Scenario) -> Vec<(Instant, Command)> {
    let timeout = scenario.admin.request_timeout.min(Duration::from_secs(86_400));
    let mut requests: Vec<CreateTopicsRequest> = Vec::new();
    let mut partitions = 0;
    for topic in &scenario.topics {
        partitions += topic.partitions;
        match requests.last_mut().filter(|_| partitions <= PARTITIONS_PER_REQUEST) {
            Some(request) => request.topics.push(topic.clone()),
            None => {
                partitions = topic.partitions;
                requests.push(CreateTopicsRequest { topics: vec![topic.clone()], timeout });
            }
        }
    }
    let creations =
        requests.into_iter().map(|request| (Instant::ZERO, Command::CreateTopics(request)));
    share_group_settings(scenario).into_iter().chain(creations).collect()
}

/// Returns the command that configures the scenario's share groups. The command precedes the
/// creation of the topics, so a broker that knows a topic also knows these settings.
fn share_group_settings(scenario: &Scenario) -> Option<(Instant, Command)> {
    let groups = scenario.consumers.iter().filter_map(|consumer| consumer.setup.share.as_ref());
    let settings: std::collections::BTreeMap<_, _> = groups
        .flat_map(|share| {
            share.group_config.iter().map(|(key, value)| ((&share.group, key), value))
        })
        .collect();
    let changes = settings.into_iter().map(|((group, key), value)| ConfigChange {
        resource: ConfigResource::Group(Arc::clone(group)),
        key: key.clone(),
        value: Some(value.clone()),
    });
    let request = IncrementalAlterConfigsRequest { changes: changes.collect() };
    (!request.changes.is_empty()).then(|| (Instant::ZERO, Command::Ask(request.into())))
}
