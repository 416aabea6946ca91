//! The failures of an audit, and the scenario for one run.
//!
//! A run has a light load throughout, and a burst just before the failure, because some records are at risk for only a few
//! milliseconds. The seed selects the victim, so that consecutive seeds hit every leader, rack and group member.
//!
//! `min.insync.replicas` and `unclean.leader.election.enable` matter only if replicas are out of sync. Every third run of a crash,
//! a lost disk and a power failure therefore begins with as many lagging followers as `min.insync.replicas` allows.

use std::collections::BTreeSet;

use tribunal::ids::{BrokerId, ProcessId};
use tribunal::scenario::{Document, Literal};
use tribunal::time::Duration;
use tribunal_console::problem::Problem;

use super::Setting;
use super::subject::{AuditedCluster, Subject, effective_config};

/// The times of a run in seconds, for Kafka's real timeouts.
const CLIENTS_START: u64 = 4;
/// The consumer groups need time to form. With `auto.offset.reset=latest`, they would skip any earlier record.
const LOAD_START: u64 = 14;
const FAILURE_AT: u64 = 21;
/// The outage is longer than the 45 s of a consumer's session timeout, so a failover ends well before the repair does.
const OUTAGE: u64 = 60;
const POWER_OUTAGE: u64 = 10;
const LOAD_AFTER_REPAIR: u64 = 5;
const SETTLE_TIME: u64 = 15;

const RUNS_MIN: usize = 12;
const BURST_RECORDS: u64 = 24;
const BURST_INTERVAL: Duration = Duration::from_millis(2);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Failure {
    /// The control run, which shows whether the cluster works at all.
    None,
    BrokerCrash,
    RollingRestart,
    DiskLoss,
    RackLoss,
    LeaderPartition,
    PowerLoss,
    ConsumerCrash,
}

impl Failure {
    /// All failures, without the control run.
    pub const ALL: [Self; 7] = [
        Self::BrokerCrash,
        Self::RollingRestart,
        Self::DiskLoss,
        Self::RackLoss,
        Self::LeaderPartition,
        Self::PowerLoss,
        Self::ConsumerCrash,
    ];

    /// Returns the name on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.name_and_title().0
    }

    pub(super) fn title(self) -> &'static str {
        self.name_and_title().1
    }

    fn name_and_title(self) -> (&'static str, &'static str) {
        match self {
            Self::None => ("none", "Nothing fails"),
            Self::BrokerCrash => ("broker-crash", "A broker crashes"),
            Self::RollingRestart => ("rolling-restart", "A rolling restart"),
            Self::DiskLoss => ("disk-loss", "A disk is lost"),
            Self::RackLoss => ("rack-loss", "A rack or region is lost"),
            Self::LeaderPartition => ("leader-partition", "A leader is partitioned"),
            Self::PowerLoss => ("power-loss", "All machines lose power"),
            Self::ConsumerCrash => ("consumer-crash", "A consumer crashes"),
        }
    }
}

/// The scenario of one run.
pub(super) struct PlannedRun {
    pub table: Document,
    /// Whether followers lag before the failure. The lag itself stalls writes, so the stalls of such a run are not reported.
    pub has_lag: bool,
    /// The time for which the producers send records.
    pub load_time: Duration,
}

/// A leader and the followers that can fall out of its ISR while it still accepts writes.
type Lag = (BrokerId, Vec<BrokerId>);

fn format_duration(duration: Duration) -> String {
    format!("{}us", duration.0)
}

fn names<T: ToString>(processes: impl IntoIterator<Item = T>) -> Vec<String> {
    processes.into_iter().map(|process| process.to_string()).collect()
}

/// Returns the item that a seed selects.
fn pick_by_seed<T: Clone>(items: &[T], seed: u64) -> Option<T> {
    items.get(usize::try_from(seed.checked_rem(items.len() as u64)?).ok()?).cloned()
}

impl Subject {
    /// Returns the text of the scenario for one run of an audit.
    pub fn scenario_text(&self, settings: &[Setting], failure: Failure, seed: u64) -> Result<String, Problem> {
        let cluster = self.with_settings(settings)?;
        if !cluster.allows(failure) {
            return Err(Problem::with_help(
                "the brokers have no racks, so no rack can be lost",
                "set `broker.rack`, or add --set racks=3",
            ));
        }
        Ok(cluster.plan(failure, seed).table.sorted_text())
    }
}

impl AuditedCluster {
    pub fn allows(&self, failure: Failure) -> bool {
        failure != Failure::RackLoss || !self.scenario.cluster.racks.is_empty()
    }

    /// Returns the time for which no setting could keep the cluster available.
    pub fn unavoidable_stall(&self, failure: Failure) -> Duration {
        self.seconds(if failure == Failure::PowerLoss { POWER_OUTAGE } else { 0 })
    }

    /// Returns the number of runs that hit every leader, every rack and every topic's lagging followers at least once.
    pub fn runs_needed(&self) -> u64 {
        let needed =
            [RUNS_MIN, (self.leaders().len() * 3).div_ceil(2), self.lags().len() * 3, self.scenario.cluster.all_racks().len()];
        needed.into_iter().max().unwrap_or(RUNS_MIN) as u64
    }

    /// Returns a time in the run, postponed if the cluster makes new groups wait longer than by default.
    fn after_start(&self, seconds: u64) -> Duration {
        let delay = self.scenario.cluster.config.group_initial_rebalance_delay.min(self.seconds(600));
        self.seconds(seconds).plus(Duration(2 * delay.0.saturating_sub(self.seconds(3).0)))
    }

    fn leaders(&self) -> Vec<BrokerId> {
        let partitions = self.scenario.topics.iter().flat_map(|topic| &topic.assignment);
        partitions.filter_map(|replicas| replicas.first().copied()).collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// Returns one lag for each combination of the settings that decide its outcome.
    fn lags(&self) -> Vec<Lag> {
        let mut seen = BTreeSet::new();
        let lags = self.scenario.topics.iter().filter_map(|topic| {
            let config = effective_config(&self.scenario, topic);
            let (leader, followers) = topic.assignment.first()?.split_first()?;
            let lagging = followers.get(config.min_insync_replicas as usize - 1..).filter(|lagging| !lagging.is_empty())?;
            let is_new = seen.insert((followers.len(), lagging.len(), config.unclean_leader_election, config.flush_messages));
            is_new.then(|| (*leader, lagging.to_vec()))
        });
        lags.collect()
    }

    pub fn plan(&self, failure: Failure, seed: u64) -> PlannedRun {
        let may_lag = matches!(failure, Failure::BrokerCrash | Failure::DiskLoss | Failure::PowerLoss);
        let lag = pick_by_seed(&self.lags(), seed / 3).filter(|_| may_lag && seed % 3 == 2);
        // The offset moves the failure relative to heartbeats, commits and checkpoints.
        let start = self.after_start(FAILURE_AT).plus(Duration(seed.wrapping_mul(self.seconds(37).0 / 100) % self.seconds(5).0));
        // A leader removes a follower from the ISR after at most 1.5 times `replica.lag.time.max.ms`.
        let lag_max = self.scenario.cluster.config.replica_lag_time_max.min(self.seconds(600));
        let lag_time = if lag.is_some() { Duration(lag_max.0 / 2 * 3).plus(self.seconds(5)) } else { Duration::ZERO };
        let at = start.plus(lag_time);
        let servers = self.scenario.cluster.servers().count() as u64;
        let outage = self.seconds(match failure {
            Failure::None => 10,
            Failure::RollingRestart => 10 + 6 * servers,
            _ => OUTAGE,
        });
        let victim =
            lag.as_ref().map(|(leader, _)| *leader).or(pick_by_seed(&self.leaders(), if may_lag { seed - seed / 3 } else { seed }));
        let mut faults = self.faults(failure, seed, victim.unwrap_or_default(), lag.as_ref(), (at, outage));
        if let Some((leader, followers)) = &lag {
            let (at, from, to, lasts) = (format_duration(start), names(followers), leader.to_string(), format_duration(lag_time));
            let loss = Document::from_entry("from", from).with("to", to).with("percent", 100).with("api", "fetch");
            faults.push(Document::from_entry("at", at).with("loss", loss).with("heal-after", lasts));
        }
        let until = at.plus(outage).plus(self.seconds(LOAD_AFTER_REPAIR));
        let mut table = self.table.clone();
        self.add_load(&mut table, at, until);
        table.set("name", format!("audit-{}", failure.name()));
        table.set("duration", format_duration(until.plus(self.seconds(SETTLE_TIME))));
        table.set("seed", i64::try_from(seed).unwrap_or(i64::MAX));
        let story =
            format!("{}{}.", failure.title(), if lag.is_some() { " after followers have fallen out of the ISR" } else { "" });
        table.set("story", story);
        table.set("faults", faults);
        PlannedRun { table, has_lag: lag.is_some(), load_time: Duration(until.0 - self.after_start(LOAD_START).0) }
    }

    /// Returns the faults of a run. The first fault is the failure itself.
    fn faults(
        &self,
        failure: Failure,
        seed: u64,
        victim: BrokerId,
        lag: Option<&Lag>,
        (start, outage): (Duration, Duration),
    ) -> Vec<Document> {
        let cluster = &self.scenario.cluster;
        let is_running =
            |server: &ProcessId| !matches!(server, ProcessId::Broker(id) if cluster.initial_broker_ids().all(|other| other != *id));
        let servers: Vec<ProcessId> = cluster.servers().filter(is_running).collect();
        let (at, lasts, leader) = (format_duration(start), format_duration(outage), victim.to_string());
        let fault = match failure {
            Failure::None => return Vec::new(),
            Failure::BrokerCrash => Document::from_entry("at", at).with("crash", leader).with("restart-after", lasts),
            Failure::DiskLoss => Document::from_entry("at", at).with("replace-disk", leader).with("restart-after", lasts),
            Failure::RollingRestart => {
                let pause = format_duration(self.seconds(2));
                Document::from_entry("at", at).with("rolling-restart", true).with("pause-between", pause)
            }
            Failure::RackLoss => {
                let rack = pick_by_seed(&cluster.all_racks(), seed);
                let lost = names(servers.iter().filter(|server| cluster.rack_of(**server) == rack.as_deref()));
                Document::from_entry("at", at).with("replace-disk", lost).with("restart-after", lasts)
            }
            Failure::LeaderPartition => {
                // The clients still reach the leader, which keeps acknowledging records that need no follower.
                let mut others = names(servers.iter().filter(|server| **server != ProcessId::Broker(victim)));
                if others.is_empty() {
                    others = names(self.scenario.producers.iter().map(|producer| &producer.setup.name));
                }
                let sides = vec![Literal::from(leader), others.into()];
                Document::from_entry("at", at).with("cut", sides).with("heal-after", lasts)
            }
            Failure::PowerLoss => return self.power_loss(&servers, lag, start),
            Failure::ConsumerCrash => {
                let groups: BTreeSet<_> = self.scenario.consumers.iter().map(|consumer| &consumer.setup.config.group_id).collect();
                let members = |group| {
                    self.scenario.consumers.iter().filter(move |it| it.setup.config.group_id == group).map(|it| &it.setup.name)
                };
                let victims =
                    names(groups.into_iter().filter_map(|group| pick_by_seed(&members(group.clone()).collect::<Vec<_>>(), seed)));
                Document::from_entry("at", at).with("crash", victims).with("restart-after", lasts)
            }
        };
        vec![fault]
    }

    /// Powers off all servers. If followers have lagged, they return before the other brokers, which invites an unclean election.
    fn power_loss(&self, servers: &[ProcessId], lag: Option<&Lag>, start: Duration) -> Vec<Document> {
        let is_late =
            |server: &&ProcessId| matches!(server, ProcessId::Broker(id) if lag.is_some_and(|(_, lagging)| !lagging.contains(id)));
        let (late, early): (Vec<&ProcessId>, Vec<&ProcessId>) = servers.iter().partition(is_late);
        let groups = [(early, POWER_OUTAGE), (late, POWER_OUTAGE * 3)].into_iter().filter(|(group, _)| !group.is_empty());
        let fault = |(group, seconds)| {
            let (at, group, lasts) =
                (format_duration(start), names::<&ProcessId>(Vec::into_iter(group)), format_duration(self.seconds(seconds)));
            Document::from_entry("at", at).with("power-off", group).with("restart-after", lasts)
        };
        groups.map(fault).collect()
    }

    fn add_load(&self, table: &mut Document, failure: Duration, until: Duration) {
        let (from, until, rate) = (
            format_duration(self.after_start(LOAD_START)),
            format_duration(until),
            i64::try_from(1_000_000 / self.seconds(1).0).unwrap_or(1),
        );
        let load = Document::from_entry("from", from).with("until", until).with("rate", rate);
        let record = |number: u64| {
            let at = format_duration(Duration(failure.0.saturating_sub((BURST_RECORDS - number) * BURST_INTERVAL.0)));
            let (key, value) = (format!("k{}", number % 16), format!("burst-{number}"));
            Document::from_entry("at", at).with("key", key).with("value", value)
        };
        let burst = Literal::from((0..BURST_RECORDS).map(record).collect::<Vec<_>>());
        let start = format_duration(self.seconds(CLIENTS_START));
        table.edit_tables("producers", |producer| {
            producer.set("start", &start);
            producer.set("load", load.clone());
            producer.set("send", burst.clone());
        });
        table.edit_tables("consumers", |consumer| {
            consumer.set("start", &start);
            // Processing takes time, so that a consumer can crash between processing a record and committing its offset.
            consumer.edit_table("processing", |processing| processing.set_default("per-record", "3ms"));
        });
    }
}
