//! Applies the steps of a procedure to a simulated cluster whose clients keep working.
//!
//! The rehearsal acts as an operator does: it runs a command, waits until the cluster is healthy
//! again, and only then continues. The servers that a step adds are off until that step.

use tribunal_core::check::{Checks, Harm};
use tribunal_core::config::Release;
use tribunal_core::event::{ClientFact, Event, Fact, GroupId};
use tribunal_core::ids::{BrokerId, ProcessId};
use tribunal_core::scenario::file::{FaultEntry, KafkaRelease, RollingUpgrade, ServerEntry, Time};
use tribunal_core::scenario::internal::Effect;
use tribunal_core::scenario::{Scenario, ScenarioFile};
use tribunal_core::sim::host::{RunOptions, Session};
use tribunal_core::sorted::SortedMap;
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trial::checks_for;
use tribunal_core::trial::remedies::{Change, Target};

use super::{REPLICAS, Step, TopicScope, Transition};
use crate::audit::placement::spread_replicas;
use crate::audit::subject::{AuditedCluster, parse_scenario};
use crate::audit::{DEFAULT_MAX_STALL, overrides};

/// The times of a rehearsal in seconds, for Kafka's real timeouts.
const DURATION: u64 = 86_400;
/// The longest time that an operator waits for one action.
const PATIENCE: u64 = 300;
/// The time by which the restart of a server outlasts the longest acceptable pause, so that a client
/// that depends on the server counts as stopped.
const MARGIN: u64 = 10;

/// The reason why a rehearsal failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::audit) struct Stop {
    /// The index of the step.
    pub step: usize,
    /// A clause such as `the producer shop made no progress`.
    pub reason: String,
}

/// The result of an action. An error is the [`Stop::reason`].
type Applied = Result<(), String>;

pub(super) fn rehearse(transition: Transition<'_>, steps: &[Step]) -> Result<(), Stop> {
    let mut rehearsal = Rehearsal::start(transition).map_err(|reason| Stop { step: 0, reason })?;
    for (index, step) in steps.iter().enumerate() {
        if transition.obstacle(step).is_none() {
            rehearsal.apply(step).map_err(|reason| Stop { step: index, reason })?;
        }
    }
    Ok(())
}

struct Rehearsal<'c> {
    transition: Transition<'c>,
    /// The configuration files as the operator has edited them so far.
    file: ScenarioFile,
    scenario: Scenario,
    session: Session,
    checks: Checks,
    responses: Responses,
    /// The longest acceptable time without progress.
    max_pause: Duration,
    /// The entries of the impact that the clients have even without any step.
    known_harms: Vec<String>,
}

/// The responses that the impact does not cover.
#[derive(Default)]
struct Responses {
    /// The time of each group's latest successful commit.
    commits: SortedMap<GroupId, Instant>,
    /// The result of the latest admin command, or `None` while it is outstanding.
    admin: Option<Applied>,
}

impl Responses {
    fn observe(&mut self, event: &Event) {
        match &event.fact {
            Fact::Client(ClientFact::CommitAnswered { commit, code: None }) => {
                self.commits.insert(commit.group.clone(), event.at);
            }
            Fact::Client(ClientFact::AdminAnswered { code, .. }) => {
                let rejection = code.map(|code| format!("Kafka rejected a command with {code}"));
                self.admin = Some(rejection.map_or(Ok(()), Err));
            }
            _ => {}
        }
    }
}

fn parse(file: &ScenarioFile) -> Result<Scenario, String> {
    parse_scenario(file).map_err(|_| "the settings were invalid".to_owned())
}

/// Returns the longest time for which a client of this cluster may make no progress, including the
/// time that it waits by design.
fn max_pause(cluster: &AuditedCluster) -> Duration {
    let configs = cluster.scenario.consumers.iter().map(|consumer| &consumer.setup.config);
    let intervals =
        configs.map(|config| config.auto_commit_interval.max(config.heartbeat_interval));
    let interval = cluster.capped(intervals.max().unwrap_or_default());
    cluster.seconds(DEFAULT_MAX_STALL).plus(interval).plus(cluster.linger())
}

impl Transition<'_> {
    /// Returns the scenario of the cluster before the fix, with the new servers turned off.
    fn with_spare_servers(self) -> ScenarioFile {
        let (old, new) = (&self.before.scenario.cluster, &self.after.scenario.cluster);
        let end = self.before.seconds(DURATION);
        let last_start = Duration(end.0 - self.before.seconds(1).0);
        let mut file = self.before.with_load(&[], last_start, end);
        let new_voters = if self.can_add_voters() { new.voters - old.voters } else { 0 };
        // The step that adds controllers first raises `kraft.version`. A run cannot change that
        // feature, so its quorum is dynamic from the start.
        if new_voters > 0 {
            for variant in ["voter-uuid", "voter-changes"] {
                file.variants.insert(variant.to_owned(), "on".to_owned());
            }
        }
        let cluster = &mut file.cluster;
        // The racks of controllers matter only when a rack fails.
        cluster.controller_racks = Some(Vec::new());
        cluster.standby_controllers = Some(old.standbys + new_voters);
        if new.brokers > old.brokers {
            let racks = old.racks.iter().chain(new.racks.iter().skip(old.racks.len()));
            cluster.racks = racks.cloned().collect();
            cluster.first_broker_id = None;
            cluster.broker_ids = Some(new.broker_ids().map(|broker| broker.0).collect());
            cluster.spare_brokers = Some(new.brokers - old.brokers);
        }
        for controller in self.new_controllers(new_voters) {
            file.servers.push(ServerEntry {
                id: controller.to_string(),
                start: Some(Time(last_start)),
                ..ServerEntry::default()
            });
        }
        file
    }

    fn new_controllers(self, count: u16) -> impl Iterator<Item = ProcessId> + use<> {
        let cluster = &self.before.scenario.cluster;
        let existing = cluster.standbys + if cluster.is_combined { 0 } else { cluster.voters };
        (existing + 1..=existing + count).map(ProcessId::Controller)
    }
}

impl<'c> Rehearsal<'c> {
    /// Runs the cluster until its clients are in a steady state.
    fn start(transition: Transition<'c>) -> Result<Self, String> {
        let file = transition.with_spare_servers();
        let scenario = parse(&file)?;
        let mut checks = checks_for(&scenario);
        checks.enable_client_summary();
        let mut rehearsal = Self {
            transition,
            session: Session::new(&scenario, &RunOptions::from_seed(scenario.seed)),
            file,
            scenario,
            checks,
            responses: Responses::default(),
            max_pause: max_pause(transition.before),
            known_harms: Vec::new(),
        };
        rehearsal.advance(transition.before.warm_up_time().plus(rehearsal.max_pause));
        rehearsal.known_harms = rehearsal.harms().into_iter().map(|(name, _)| name).collect();
        Ok(rehearsal)
    }

    fn apply(&mut self, step: &Step) -> Applied {
        match step {
            Step::AddBrokers(brokers) => {
                self.start_servers(brokers.iter().map(|id| id.process()))?;
            }
            Step::AddReplicas(scope) => self.add_replicas(scope)?,
            Step::SetCreationDefaults(changes) => self.edit_files(changes)?,
            Step::AlterCluster(change) => {
                self.admin(format!("set cluster {}", change.in_java()))?;
            }
            Step::AlterTopics(change, topics) => self.alter_topics(change, topics)?,
            Step::RestartClients(changes, ids) => self.restart_clients(changes, ids)?,
            Step::RestartServers(changes) => {
                self.edit_files(changes)?;
                self.restart_servers(None)?;
            }
            Step::MoveToRacks => {
                self.file.cluster.racks.clone_from(&self.transition.after.scenario.cluster.racks);
                self.edit_files(&[])?;
                self.restart_servers(None)?;
            }
            Step::SpreadReplicas => self.spread_replicas()?,
            Step::Upgrade(release) => {
                let release = Release::from_name(release).expect("a fix names a known release");
                self.restart_servers(Some(release))?;
            }
            Step::AddControllers(count) => {
                for controller in self.transition.new_controllers(*count) {
                    self.start_servers([controller])?;
                    self.admin(format!("add-voter {controller}"))?;
                }
            }
            Step::MoveToVolumes | Step::Migrate(_) | Step::FinalizeUpgrade(_) => {
                unreachable!("the step has an obstacle")
            }
        }
        // A client that the step has stopped exceeds its longest pause in this time.
        self.watch(self.max_pause.plus(self.seconds(MARGIN)))
    }

    fn seconds(&self, seconds: u64) -> Duration {
        self.transition.before.seconds(seconds)
    }

    fn advance(&mut self, time: Duration) {
        let Self { session, checks, responses, .. } = self;
        session.run_until(session.world().now().plus(time), &mut |event| {
            checks.observe(event);
            responses.observe(event);
            false
        });
    }

    /// Returns the name and the description of each harm that a procedure must not cause.
    fn harms(&self) -> Vec<(String, String)> {
        let impact = self.checks.impact();
        let mut harms = Vec::new();
        for entry in impact.entries() {
            let clause = match entry.kind {
                Harm::Lost | Harm::Dropped => "lost records",
                Harm::Skipped => "skipped records",
                Harm::FailedSends => "failed to send records",
                Harm::Wait if entry.amount > self.max_pause.0 => "stopped making progress",
                _ => continue,
            };
            let (role, name) = (entry.client.role.text(), &entry.client.name);
            harms.push((entry.name(), format!("the {role} {name} {clause}")));
        }
        // A consumer that commits in the background keeps processing although its commits fail.
        for (group, latest) in &self.responses.commits {
            if self.session.world().now().since(*latest) > self.max_pause {
                let clause = format!("the group {group} stopped committing its offsets");
                harms.push((format!("{group}:commits"), clause));
            }
        }
        harms
    }

    /// Advances the run, and fails if a client that was working has stopped.
    fn watch(&mut self, time: Duration) -> Applied {
        self.advance(time);
        if self.session.world().is_over() {
            return Err("the simulation ended early".to_owned());
        }
        let new_harm = self.harms().into_iter().find(|(name, _)| !self.known_harms.contains(name));
        new_harm.map_or(Ok(()), |(_, clause)| Err(clause))
    }

    fn wait_until(&mut self, is_done: impl Fn(&Self) -> bool) -> Applied {
        const INTERVAL: u64 = 5;
        let deadline = self.session.world().now().plus(self.max_pause).plus(self.seconds(PATIENCE));
        while self.session.world().now() < deadline {
            self.watch(self.seconds(INTERVAL))?;
            if is_done(self) {
                return Ok(());
            }
        }
        Err("the cluster did not become healthy again".to_owned())
    }

    /// Returns whether no server is restarting and no partition is under-replicated.
    fn is_healthy(&self) -> bool {
        let state = self.checks.state();
        let mut partitions = state.partitions().filter_map(|partition| state.metadata(partition));
        self.session.world().is_healed()
            && partitions.all(|partition| partition.isr.len() == partition.replicas.len())
    }

    /// Starts an operator's action now. The scenario format describes such actions as faults.
    fn act(&mut self, action: FaultEntry) -> Applied {
        let now = self.session.world().now().since(Instant::ZERO);
        let fault = self.scenario.read_fault(&action.at(now));
        self.session.world_mut().inject(fault.map_err(|error| error.message)?);
        Ok(())
    }

    fn admin(&mut self, command: String) -> Applied {
        self.responses.admin = None;
        self.act(FaultEntry { admin: Some(command), ..FaultEntry::default() })?;
        self.advance(self.seconds(1));
        if self.responses.admin.is_none() {
            self.wait_until(|rehearsal| rehearsal.responses.admin.is_some())?;
        }
        self.responses.admin.take().unwrap_or(Ok(()))
    }

    /// Changes the configuration files, which a process reads at its next start.
    fn edit_files(&mut self, changes: &[Change]) -> Applied {
        for (key, value) in changes.iter().map(Change::setting) {
            overrides::apply(&mut self.file, &key, &value)
                .map_err(|_| format!("the setting {key} was invalid"))?;
        }
        self.scenario = parse(&self.file)?;
        self.session.world_mut().adopt(&self.scenario, self.scenario.seed);
        Ok(())
    }

    fn start_servers(&mut self, servers: impl IntoIterator<Item = ProcessId>) -> Applied {
        for server in servers {
            self.act(FaultEntry::on(&Effect::Restart, server.to_string()))?;
        }
        self.wait_until(Self::is_healthy)
    }

    /// Restarts the running servers one at a time, optionally with another release.
    fn restart_servers(&mut self, release: Option<Release>) -> Applied {
        let running = self.session.world().processes().filter(|(_, is_up)| *is_up);
        let servers = running.filter(|(process, _)| !matches!(process, ProcessId::Client(_)));
        let downtime = self.max_pause.plus(self.seconds(MARGIN));
        for server in Vec::from_iter(servers.map(|(server, _)| server.to_string())) {
            self.act(FaultEntry::on(&Effect::ShutDown, server.as_str()).lasting(downtime))?;
            self.wait_until(Self::is_healthy)?;
            // A simulated upgrade takes no time, so it follows a restart that does.
            if let Some(release) = release {
                let upgrade = RollingUpgrade { to: KafkaRelease(release), of: Some(server.into()) };
                self.act(FaultEntry { rolling_upgrade: Some(upgrade), ..FaultEntry::default() })?;
                self.wait_until(Self::is_healthy)?;
            }
        }
        Ok(())
    }

    /// Restarts the instances of those clients that the audit runs, one at a time.
    fn restart_clients(&mut self, changes: &[Change], ids: &[String]) -> Applied {
        for id in ids {
            let instances = self.transition.before.instances(id);
            if instances.is_empty() {
                continue;
            }
            let own = changes.iter().map(|change| change.clone().on(&renamed(change, id)));
            self.edit_files(&Vec::from_iter(own))?;
            for (name, effect) in instances {
                self.act(FaultEntry::on(&effect, name).lasting(self.seconds(1)))?;
                self.watch(self.max_pause)?;
            }
        }
        Ok(())
    }

    fn alter_topics(&mut self, change: &Change, topics: &[String]) -> Applied {
        for topic in topics {
            if self.checks.names().topics().any(|(_, name)| name == topic) {
                self.admin(format!("set topic {topic} {}", change.in_java()))?;
            }
        }
        Ok(())
    }

    /// Gives each partition the replicas that `place` returns for its topic, its index and its
    /// current replicas.
    fn reassign(&mut self, place: impl Fn(&str, usize, &[BrokerId]) -> Vec<BrokerId>) -> Applied {
        let (state, mut commands) = (self.checks.state(), Vec::new());
        for partition in state.partitions() {
            let Some(current) = state.metadata(partition) else { continue };
            let topic = state.names().topic(partition.topic);
            let replicas = place(&topic, partition.partition.0 as usize, &current.replicas);
            if replicas != current.replicas {
                let ids = Vec::from_iter(replicas.iter().map(|broker| broker.0.to_string()));
                let name = state.names().partition(partition);
                commands.push(format!("reassign {name} to {}", ids.join(",")));
            }
        }
        commands.into_iter().try_for_each(|command| self.admin(command))?;
        self.wait_until(Self::is_healthy)
    }

    /// Keeps the current replicas, and adds the brokers that the printed `awk` program selects.
    fn add_replicas(&mut self, scope: &TopicScope) -> Applied {
        let brokers = Vec::from_iter(self.transition.after.scenario.cluster.initial_broker_ids());
        self.reassign(|topic, index, current| {
            let is_covered = match scope {
                TopicScope::All => true,
                TopicScope::WithoutInternal => !topic.starts_with("__"),
                TopicScope::Internal(topics) => topics.contains(&topic),
            };
            let missing = if is_covered { REPLICAS.saturating_sub(current.len()) } else { 0 };
            let rotated = brokers.iter().cycle().skip(index).take(brokers.len());
            let added = rotated.filter(|broker| !current.contains(broker)).take(missing);
            current.iter().chain(added).copied().collect()
        })
    }

    fn spread_replicas(&mut self) -> Applied {
        let after = self.transition.after;
        let brokers = after.scenario.cluster.initial_broker_ids();
        let brokers = Vec::from_iter(brokers.map(|broker| (broker, after.rack_of(broker))));
        // Kafka starts at a random broker, so the leaders move too.
        self.reassign(|_, index, current| spread_replicas(&brokers, index + 1, current.len()))
    }
}

/// Returns the target of a change to a client, for another client of the same kind.
fn renamed(change: &Change, id: &str) -> Target {
    match change.target {
        Target::Producer(_) => Target::Producer(id.to_owned()),
        _ => Target::Consumer(id.to_owned()),
    }
}

impl AuditedCluster {
    /// Returns the processes of a client's entry, each with the way in which it stops. The
    /// simulator cannot close a producer, so a producer is killed.
    fn instances(&self, id: &str) -> Vec<(&str, Effect)> {
        let is_instance = |name: &str| {
            let numbered = name.rsplit_once('-');
            name == id
                || numbered.is_some_and(|(base, rest)| base == id && rest.parse::<u16>().is_ok())
        };
        let producers =
            self.scenario.producers.iter().map(|spec| (spec.setup.name.as_str(), Effect::Crash));
        let consumers =
            self.scenario.consumers.iter().map(|spec| (spec.setup.name.as_str(), Effect::ShutDown));
        producers.chain(consumers).filter(|(name, _)| is_instance(name)).collect()
    }
}
