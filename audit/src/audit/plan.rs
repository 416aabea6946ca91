//! Writes the scenario for one run of an audit.
//!
//! A run has a light load throughout, and a burst at the moment of the failure, because some
//! records are at risk for only a few milliseconds. After the repair, every producer writes to
//! every partition and an operator changes a setting. These probes show whether the cluster has
//! recovered.
//!
//! The cluster elects its coordinators and its controller. To aim at one of them, the audit first
//! simulates the start of the run, which the later faults cannot change.

use tribunal_console::problem::Problem;
use tribunal_core::event::ApiKey;
use tribunal_core::ids::{BrokerId, ProcessId};
use tribunal_core::scenario::file::{
    AdminEntry, ConsumerCall, ConsumerEntry, FaultEntry, LoadTable, OneOrMore, RecordRate, Seed,
    SendEntry, Time,
};
use tribunal_core::scenario::internal::{Effect, Rate};
use tribunal_core::scenario::{ConsumerSpec, MessageSpec, ScenarioFile};
use tribunal_core::sorted::{SortedMap, StableSort};
use tribunal_core::time::Duration;

use super::Failure;
use super::observer::Observer;
use super::subject::{AuditedCluster, parse_scenario};
use super::targets::{Lag, Replicas, Target, pick};

/// The times of a run in seconds, for Kafka's real timeouts.
const CLIENTS_START: u64 = 4;
/// The consumer groups need time to form. With `auto.offset.reset=latest`, they would skip any
/// earlier record.
const LOAD_START: u64 = 14;
const FAILURE_AT: u64 = 21;
/// The outage is longer than the 45 s of a consumer's session timeout, so a failover ends well
/// before the repair does.
const OUTAGE: u64 = 60;
/// The pauses of a run with lag are not measured, so its outage only needs to outlast the failover
/// by this time.
const OUTAGE_AFTER_FAILOVER: u64 = 15;
pub(super) const POWER_OUTAGE: u64 = 10;
/// The time between the replacements of two servers with ephemeral storage.
const REPLACEMENT_INTERVAL: u64 = 15;
const SETTLE_TIME: u64 = 7;
/// The longest time by which a timeout of the cluster or of a client prolongs a run.
const TIMEOUT_MAX: u64 = 600;
/// The times for which a run measures the pauses after the repair. Each time is tried only if a pause
/// outlasts the previous time. The last one exceeds the 300 s of `metadata.max.age.ms`.
pub(super) const RECOVERY_TIMES: [u64; 3] = [10, 60, 360];

/// The time in which a commit reaches the coordinator.
const COMMIT_TIME: Duration = Duration::from_millis(50);
const BURST_RECORDS: u64 = 12;
const BURST_INTERVAL: Duration = Duration::from_millis(3);

/// What happens in one run.
pub(super) struct RunPlan<'c> {
    cluster: &'c AuditedCluster,
    pub failure: Failure,
    seed: u64,
    pub target: Target,
    pub lag: Lag,
    victim: ProcessId,
    replicas: Replicas,
    lagging: Vec<BrokerId>,
    lag_start: Duration,
    /// The time of the failure.
    pub at: Duration,
    /// The consumers that crash, each with the time of its crash.
    consumer_crashes: Vec<(String, Duration)>,
}

fn names<T: ToString>(processes: impl IntoIterator<Item = T>) -> Vec<String> {
    processes.into_iter().map(|process| process.to_string()).collect()
}

fn stop(
    effect: &Effect,
    victims: impl Into<OneOrMore>,
    at: Duration,
    outage: Duration,
) -> FaultEntry {
    FaultEntry::on(effect, victims).at(at).lasting(outage)
}

fn lost_fetches(from: Vec<String>, to: BrokerId, at: Duration, until: Duration) -> FaultEntry {
    let only = Some(MessageSpec { api: ApiKey::Fetch, is_response: false });
    let loss = Effect::Loss { rate: Rate::from_percent(100), only };
    FaultEntry::between(&loss, from, to.to_string()).at(at).lasting(Duration(until.0 - at.0))
}

/// Returns whether a consumer can commit the offset of a record that it is still processing, as
/// librdkafka does by default.
pub(super) fn commits_in_background(consumer: &ConsumerSpec) -> bool {
    consumer.setup.application.hands_over && consumer.setup.config.enable_auto_commit
}

impl AuditedCluster {
    pub fn allows(&self, failure: Failure) -> bool {
        match failure {
            Failure::RackLoss => !self.scenario.cluster.racks.is_empty(),
            Failure::Overlapping => self.scenario.cluster.initial_brokers() > 1,
            Failure::NewConsumerCrash => !self.configured_consumers.is_empty(),
            _ => true,
        }
    }

    pub fn capped(&self, timeout: Duration) -> Duration {
        timeout.min(self.seconds(TIMEOUT_MAX))
    }

    /// Returns a time in the run, postponed if the cluster makes new groups wait longer than by
    /// default.
    fn after_start(&self, seconds: u64) -> Duration {
        let delay = self.capped(self.scenario.cluster.config.group_initial_rebalance_delay);
        self.seconds(seconds).plus(Duration(2 * delay.0.saturating_sub(self.seconds(3).0)))
    }

    pub fn linger(&self) -> Duration {
        self.capped(
            self.scenario
                .producers
                .iter()
                .map(|producer| producer.setup.config.linger)
                .max()
                .unwrap_or_default(),
        )
    }

    /// Returns the time after which the controller has replaced a failed leader.
    fn failover_time(&self) -> Duration {
        self.capped(self.scenario.cluster.config.broker_session_timeout).plus(self.seconds(3))
    }

    /// Returns the time after which every consumer has committed an offset, so that a failure meets
    /// a group in its steady state.
    pub fn warm_up_time(&self) -> Duration {
        let configs = self.scenario.consumers.iter().map(|consumer| &consumer.setup.config);
        let interval = configs
            .filter(|config| config.enable_auto_commit)
            .map(|config| config.auto_commit_interval)
            .max();
        let first_commit =
            self.after_start(LOAD_START + 2).plus(self.capped(interval.unwrap_or_default()));
        self.after_start(FAILURE_AT).max(first_commit).plus(self.linger())
    }

    pub fn partition_count(&self, topic: &str) -> u64 {
        self.scenario
            .topics
            .iter()
            .find(|other| other.name == topic)
            .map_or(1, |topic| topic.assignment.len() as u64)
    }

    /// Returns the scenario without faults. Each producer writes to every partition at the start
    /// and at `until`, and sends one more record at each of the times in `burst`.
    pub fn with_load(
        &self,
        burst: &[Duration],
        until: Duration,
        duration: Duration,
    ) -> ScenarioFile {
        let from = self.after_start(LOAD_START);
        let rate = u32::try_from(1_000_000 / self.seconds(1).0).unwrap_or(1);
        let load = LoadTable {
            from: Some(Time(from)),
            until: Some(Time(until)),
            rate: RecordRate::per_second(rate),
            ..LoadTable::default()
        };
        let start = Some(Time(self.seconds(CLIENTS_START)));
        let mut file = self.file.clone();
        for producer in &mut file.producers {
            let partitions = self.partition_count(&producer.topic);
            let times = (0..partitions)
                .map(|_| from)
                .chain(burst.iter().copied())
                .chain((0..partitions).map(|_| until));
            for (number, at) in (0_u64..).zip(times) {
                producer.send.push(SendEntry {
                    at: Time(at),
                    key: Some(format!("r{number}")),
                    value: Some(producer.id.clone()),
                    partition: u32::try_from(number % partitions).ok(),
                    ..SendEntry::default()
                });
            }
            producer.start = start;
            producer.load = Some(load.clone());
        }
        for consumer in &mut file.consumers {
            consumer.start = start;
            // Processing takes time, so that a consumer can crash between processing a record and
            // committing its offset.
            let processing = consumer.processing.get_or_insert_default();
            let millis = if processing.hands_over == Some(true) { 40 } else { 3 };
            processing.per_record.get_or_insert(Time(Duration::from_millis(millis)));
        }
        file.duration = Time(duration);
        file
    }

    pub fn plan(&self, failure: Failure, seed: u64) -> Result<RunPlan<'_>, Problem> {
        let target = self.target(seed);
        let warm = self.warm_up_time();
        let mut before = Observer::default();
        if target.is_elected()
            || matches!(failure, Failure::ConsumerCrash | Failure::NewConsumerCrash)
        {
            let end = if failure == Failure::ConsumerCrash {
                warm
            } else {
                self.after_start(LOAD_START + 1)
            };
            before = Observer::run(
                &parse_scenario(&self.with_load(&[], Duration(end.0 - 1), end))?,
                seed,
            )
            .0;
        }
        let (victim, replicas) = self.resolve(&target, &before);
        let lagging = self.lagging_followers(&replicas, Lag::of_seed(seed));
        let lag = if lagging.is_empty() { Lag::None } else { Lag::of_seed(seed) };
        // The offset moves the failure relative to heartbeats, commits and checkpoints.
        let lag_start =
            warm.plus(Duration(seed.wrapping_mul(self.seconds(37).0 / 100) % self.seconds(5).0));
        let lag_max = self.capped(self.scenario.cluster.config.replica_lag_time_max);
        let at = lag_start.plus(match lag {
            Lag::None => Duration::ZERO,
            Lag::Brief => {
                self.seconds(1).plus(Duration(2 * self.linger().0)).min(Duration(lag_max.0 / 2))
            }
            // A leader removes a follower from the ISR after at most 1.5 times
            // `replica.lag.time.max.ms`.
            Lag::OutOfIsr => Duration(lag_max.0 / 2 * 3).plus(self.seconds(3)),
        });
        let consumer_crashes = match failure {
            Failure::ConsumerCrash => self.consumer_crashes(&before, seed, at),
            Failure::NewConsumerCrash => self.early_crashes(&before),
            _ => Vec::new(),
        };
        Ok(RunPlan {
            cluster: self,
            failure,
            seed,
            target,
            lag,
            victim,
            replicas,
            lagging,
            lag_start,
            at,
            consumer_crashes,
        })
    }

    /// Crashes each configured consumer as soon as it has a position, and therefore before it can
    /// commit that position. A consumer that commits on assignment crashes a second later, because
    /// its startup includes that commit.
    fn early_crashes(&self, before: &Observer) -> Vec<(String, Duration)> {
        let mut crashes = Vec::new();
        for ConsumerSpec { crew, setup, .. } in &self.scenario.consumers {
            let id = crew.as_ref().unwrap_or(&setup.name);
            if self.configured_consumers.contains(id)
                && let Some(at) = before.first_positions.get(&setup.process)
            {
                let delay =
                    if self.commits_on_assignment(id, &setup.name) { self.seconds(1).0 } else { 1 };
                crashes.push((setup.name.clone(), Duration(at.0 + delay)));
            }
        }
        crashes
    }

    /// Returns whether `member` belongs to the entry `id` and commits its initial position.
    fn commits_on_assignment(&self, id: &str, member: &str) -> bool {
        self.early_committers.contains(id)
            && self.scenario.consumers.iter().any(|ConsumerSpec { crew, setup, .. }| {
                setup.name == member
                    && crew.as_ref().unwrap_or(&setup.name) == id
                    && !setup.config.enable_auto_commit
            })
    }

    /// Selects a member of each group that has partitions. A member that commits in the background
    /// crashes just after a commit.
    fn consumer_crashes(
        &self,
        before: &Observer,
        seed: u64,
        at: Duration,
    ) -> Vec<(String, Duration)> {
        let mut groups: SortedMap<_, Vec<&ConsumerSpec>> = SortedMap::new();
        for consumer in self
            .scenario
            .consumers
            .iter()
            .filter(|consumer| before.active_consumers.contains(&consumer.setup.process))
        {
            groups.entry(&consumer.setup.config.group_id).or_default().push(consumer);
        }
        let mut crashes = Vec::new();
        for member in groups.values().filter_map(|members| pick(members, seed)) {
            let interval = self.capped(member.setup.config.auto_commit_interval).0;
            let commit =
                before.commits.get(&member.setup.process).filter(|_| commits_in_background(member));
            let next_commit = commit
                .map(|commit| Duration(commit.0 + ((at.0 - commit.0) / interval + 1) * interval));
            crashes.push((
                member.setup.name.clone(),
                next_commit.map_or(at, |commit| commit.plus(COMMIT_TIME)),
            ));
        }
        crashes
    }
}

impl RunPlan<'_> {
    /// Returns whether the followers of the targeted partition left the ISR before the failure, if
    /// the plan requires that.
    pub fn has_planned_lag(&self, observer: &Observer) -> bool {
        let has_left = |follower: &BrokerId| {
            observer
                .isr_exits
                .get(&(self.replicas.brokers.clone(), *follower))
                .is_some_and(|left| left.0 < self.at.0)
        };
        self.lag != Lag::OutOfIsr
            || !matches!(self.target, Target::Leader(_))
            || self.lagging.iter().all(has_left)
    }

    fn after_failure(&self, seconds: u64) -> Duration {
        self.at.plus(self.cluster.seconds(seconds))
    }

    fn outage(&self) -> Duration {
        let cluster = self.cluster;
        let short = cluster.failover_time().plus(cluster.seconds(OUTAGE_AFTER_FAILOVER));
        let servers = cluster.servers().len() as u64;
        match self.failure {
            Failure::None => Duration::ZERO,
            Failure::RollingRestart if cluster.ephemeral.is_empty() => {
                cluster.seconds(10 + 4 * servers)
            }
            Failure::RollingRestart => cluster.seconds(REPLACEMENT_INTERVAL * servers),
            Failure::PowerLoss => cluster.seconds(3 * POWER_OUTAGE),
            Failure::Overlapping => short.plus(cluster.failover_time()),
            Failure::ConsumerCrash => cluster.seconds(OUTAGE),
            Failure::NewConsumerCrash => cluster.seconds(OUTAGE * 2 / 3),
            _ if self.lag == Lag::None => short.max(cluster.seconds(OUTAGE)),
            _ => short,
        }
    }

    /// Returns the time of the restart if the failure destroys the disks of all servers. Kafka then
    /// starts as a new, empty cluster. The run ends there instead, because the simulator would reuse
    /// the IDs of the lost topics.
    pub fn empty_restart(&self) -> Option<Duration> {
        let (servers, cluster) = (self.cluster.servers(), &self.cluster.scenario.cluster);
        let is_ephemeral =
            servers.iter().all(|server| self.cluster.ephemeral.contains(&server.to_string()));
        let rack = cluster.rack_of(self.victim);
        let is_one_rack = servers.iter().all(|server| cluster.rack_of(*server) == rack);
        match self.failure {
            Failure::DiskLoss if servers.len() == 1 => Some(self.at.plus(self.outage())),
            Failure::RackLoss if is_one_rack => Some(self.at.plus(self.outage())),
            Failure::RollingRestart if servers.len() == 1 && is_ephemeral => {
                Some(self.at.plus(self.outage()))
            }
            Failure::PowerLoss if is_ephemeral => Some(self.after_failure(POWER_OUTAGE)),
            _ => None,
        }
    }

    /// Returns the time of the probes, which follow the repair after `recovery_time` seconds.
    pub fn probe_time(&self, recovery_time: u64) -> Duration {
        if let Some(restart) = self.empty_restart() {
            return restart;
        }
        let last_failure =
            self.consumer_crashes.iter().map(|(_, at)| *at).fold(self.at, Duration::max);
        // A group notices that its offsets are lost only after its requests to the coordinator have
        // timed out.
        let rejoin_time = if self.target == Target::GroupCoordinator { 20 } else { 0 };
        last_failure.plus(self.outage()).plus(self.cluster.seconds(recovery_time + rejoin_time))
    }

    /// Returns the times of the additional records.
    fn burst(&self) -> Vec<Duration> {
        let mut windows =
            vec![(self.at.0.saturating_sub(BURST_RECORDS * BURST_INTERVAL.0), self.at.0)];
        if self.lag == Lag::Brief {
            windows = vec![(self.lag_start.0, self.at.0)];
        }
        for (_, crash) in self.consumer_crashes.iter().filter(|(_, crash)| *crash > self.at) {
            let end = crash.0.saturating_sub(self.cluster.linger().0 + COMMIT_TIME.0);
            windows.push((end.saturating_sub(COMMIT_TIME.0), end));
        }
        let spread = |(from, to): (u64, u64)| {
            (0..BURST_RECORDS)
                .map(move |number| Duration(from + (to - from) * number / BURST_RECORDS))
        };
        windows.into_iter().flat_map(spread).collect()
    }

    /// Adds the commits on assignment to an entry of `[[consumers]]`.
    fn add_initial_commits(&self, consumer: &mut ConsumerEntry) {
        let mut commits = Vec::new();
        for (member, crash) in &self.consumer_crashes {
            if self.cluster.commits_on_assignment(&consumer.id, member) {
                let at = Duration(crash.0 - self.cluster.seconds(1).0 / 2);
                commits.push(ConsumerCall {
                    at: Time(at),
                    commit: Some(true),
                    ..ConsumerCall::default()
                });
            }
        }
        if !commits.is_empty() {
            consumer.r#do = Some(commits);
        }
    }

    pub fn scenario(&self, recovery_time: u64) -> ScenarioFile {
        let cluster = self.cluster;
        let probes = self.probe_time(recovery_time);
        // The client summary reports a record as unread only after 5 s, in every profile.
        let end = probes.plus(cluster.linger()).plus(Duration::from_secs(SETTLE_TIME));
        let end = self.empty_restart().map_or(end, |restart| Duration(restart.0 + 1_000));
        let mut file = cluster.with_load(&self.burst(), probes, end);
        if self.failure == Failure::NewConsumerCrash {
            for consumer in &mut file.consumers {
                self.add_initial_commits(consumer);
            }
        }
        if self.empty_restart().is_none() {
            let topic = cluster.scenario.topics.first().map_or("", |topic| &topic.name);
            let command = format!("set topic {topic} delete.retention.ms=86400001");
            file.admin.push(AdminEntry { at: Time(probes), r#do: command });
        }
        file.name = format!("audit-{}", self.failure.name());
        file.seed = Some(Seed(self.seed));
        let lag = match self.lag {
            Lag::None => "",
            Lag::Brief => " just after followers have stopped fetching",
            Lag::OutOfIsr => " after followers have fallen out of the ISR",
        };
        file.story = Some(format!("{}{lag}.", self.failure.title()));
        let mut faults = self.faults();
        if self.lag != Lag::None {
            let last_failure = if self.failure == Failure::Overlapping {
                cluster.failover_time()
            } else {
                Duration::ZERO
            };
            faults.push(lost_fetches(
                names(&self.lagging),
                self.replicas.leader(),
                self.lag_start,
                self.after_failure(1).plus(last_failure),
            ));
        }
        // A group that loses its offsets skips records only if it is behind at that moment.
        if self.target == Target::GroupCoordinator && Lag::of_seed(self.seed) != Lag::None {
            let consumers =
                names(cluster.scenario.consumers.iter().map(|consumer| &consumer.setup.name));
            let brokers = names(cluster.scenario.cluster.initial_broker_ids());
            let only = Some(MessageSpec { api: ApiKey::Fetch, is_response: true });
            let delay = Effect::Delay { only, by: cluster.seconds(2), up_to: None };
            let duration = Duration(self.probe_time(5).0 - self.at.0);
            faults.push(
                FaultEntry::between(&delay, brokers, consumers).at(self.at).lasting(duration),
            );
        }
        if self.empty_restart().is_some() {
            // The recovery phase would otherwise restart the servers.
            for fault in &mut faults {
                fault.restart_after = None;
            }
        }
        ScenarioFile { faults, ..file }
    }

    /// Returns the faults of the failure. The first fault must have an effect for the run to count.
    fn faults(&self) -> Vec<FaultEntry> {
        let (scenario, servers) = (&self.cluster.scenario, self.cluster.servers());
        let (victim, at, outage) = (self.victim.to_string(), self.at, self.outage());
        match self.failure {
            Failure::None => Vec::new(),
            Failure::BrokerCrash => vec![stop(&Effect::Crash, victim, at, outage)],
            Failure::DiskLoss => vec![stop(&Effect::ReplaceDisk, victim, at, outage)],
            Failure::RackLoss => {
                let rack = scenario.cluster.rack_of(self.victim);
                let is_lost = |server: &&ProcessId| {
                    **server == self.victim
                        || rack.is_some() && scenario.cluster.rack_of(**server) == rack
                };
                vec![stop(&Effect::ReplaceDisk, names(servers.iter().filter(is_lost)), at, outage)]
            }
            Failure::LeaderPartition => {
                // The clients still reach the leader, which keeps acknowledging records that need
                // no follower.
                let others = if self.cluster.partitions_producers {
                    names(scenario.producers.iter().map(|producer| &producer.setup.name))
                } else {
                    names(servers.iter().filter(|server| **server != self.victim))
                };
                vec![FaultEntry::between(&Effect::PARTITION, victim, others).at(at).lasting(outage)]
            }
            Failure::ConsumerCrash | Failure::NewConsumerCrash => self
                .consumer_crashes
                .iter()
                .map(|(name, at)| stop(&Effect::Crash, name.as_str(), *at, outage))
                .collect(),
            Failure::RollingRestart if self.cluster.ephemeral.is_empty() => {
                // A rolling restart has a fixed order, so the target restarts once before it,
                // during the burst.
                let rolling = Effect::RollingRestart { between: self.cluster.seconds(2) };
                let rolling = FaultEntry::new(&rolling).at(self.after_failure(10));
                vec![rolling, stop(&Effect::ShutDown, victim, at, Duration::from_millis(10))]
            }
            Failure::RollingRestart if servers.len() == 1 => {
                vec![stop(&Effect::ReplaceDisk, victim, at, outage)]
            }
            Failure::RollingRestart => self.replacements(servers),
            Failure::PowerLoss => self.power_loss(&servers),
            Failure::Overlapping => self.overlapping_crashes(&servers),
        }
    }

    /// Replaces the servers one at a time, as Kubernetes does when it drains nodes. Kubernetes
    /// waits until a broker is ready, but not until it has copied its replicas. In a run with
    /// followers outside the ISR, the copying takes longer than the replacements.
    fn replacements(&self, mut servers: Vec<ProcessId>) -> Vec<FaultEntry> {
        servers.stable_sort_by_key(|server| *server != self.victim);
        let mut faults = Vec::new();
        for (number, server) in (0..).zip(&servers) {
            let start = number * REPLACEMENT_INTERVAL;
            faults.push(stop(
                &Effect::ShutDown,
                server.to_string(),
                self.after_failure(start),
                self.cluster.seconds(6),
            ));
            if !self.cluster.ephemeral.contains(&server.to_string()) {
                continue;
            }
            faults.push(
                FaultEntry::on(&Effect::ReplaceDisk, server.to_string())
                    .at(self.after_failure(start + 5)),
            );
            if self.lag == Lag::OutOfIsr && matches!(server, ProcessId::Broker(_)) {
                for leader in self
                    .replicas
                    .brokers
                    .iter()
                    .filter(|leader| ProcessId::Broker(**leader) != *server)
                {
                    faults.push(lost_fetches(
                        names([server]),
                        *leader,
                        self.after_failure(start + 5),
                        self.at.plus(self.outage()),
                    ));
                }
            }
        }
        faults
    }

    /// Powers off all servers. Followers that left the ISR return before the other brokers, which
    /// invites an unclean election.
    fn power_loss(&self, servers: &[ProcessId]) -> Vec<FaultEntry> {
        let mut groups: SortedMap<(Duration, bool), Vec<String>> = SortedMap::new();
        for server in servers {
            let is_late = self.lag == Lag::OutOfIsr
                && self.empty_restart().is_none()
                && matches!(server, ProcessId::Broker(id) if !self.lagging.contains(id));
            let outage = if is_late { self.outage() } else { self.cluster.seconds(POWER_OUTAGE) };
            let is_ephemeral = self.cluster.ephemeral.contains(&server.to_string());
            groups.entry((outage, is_ephemeral)).or_default().push(server.to_string());
        }
        let mut faults = Vec::new();
        for ((outage, is_ephemeral), group) in groups {
            let effect = if is_ephemeral { Effect::ReplaceDisk } else { Effect::PowerOff };
            faults.push(stop(&effect, group, self.at, outage));
        }
        faults
    }

    /// Crashes an in-sync replica and then the target. The replica returns first, without the
    /// records that it missed.
    fn overlapping_crashes(&self, servers: &[ProcessId]) -> Vec<FaultEntry> {
        let mut replicas = self.replicas.brokers.clone();
        replicas.stable_sort_by_key(|broker| self.lagging.contains(broker));
        let mut candidates =
            replicas.into_iter().map(ProcessId::Broker).chain(servers.iter().copied());
        let first = candidates.find(|server| *server != self.victim).unwrap_or(self.victim);
        let failover = self.cluster.failover_time();
        vec![
            stop(
                &Effect::Crash,
                first.to_string(),
                self.at,
                failover.plus(self.cluster.seconds(5)),
            ),
            stop(
                &Effect::Crash,
                self.victim.to_string(),
                self.at.plus(failover),
                Duration(self.outage().0 - failover.0),
            ),
        ]
    }
}
