//! Computes Kafka's standard metrics over simulated time, as the dashboards of a real cluster would
//! have shown them.
//!
//! The metrics use Kafka's MBean names, so that existing alerts can be tested against a run. Gauges
//! are read from the [`View`]. Meters (`…PerSec`) report their `Count` since the process started.
//! Request latencies cover the most recent interval.
//!
//! Invariant: a process that is down or paused reports no metrics, just as its JMX port would not
//! respond.
//!
//! Source: `ReplicaManager`, `Partition.isUnderReplicated`, `Partition.isUnderMinIsr`,
//! `QuorumControllerMetrics`, `RequestChannel.Metrics`, `FetchMetricsManager`.
//!
//! Kafka differs: `UnderMinIsrPartitionCount` uses the topic's `min.insync.replicas` override. If
//! the topic has no override, the metric uses the value in effect at the leader's most recent
//! `acks=all` response. Until the leader has sent an `acks=all` response, the metric assumes that
//! `min.insync.replicas` is 1.

use std::collections::BTreeSet;
use std::fmt::{self, Display, Formatter};
use tribunal_model::sorted::{SortedMap, StableSort};

use super::View;
use super::view::{FencingState, PartitionView, ProcessState, ProcessView, ReplicaView};
use tribunal_model::event::{
    ApiKey, ControllerFact, Event, Fact, MessageFacts, Names, NetworkFact, Purpose, ReplicaFact,
    WorldFact,
};
use tribunal_model::ids::{BrokerId, BrokerSet, ProcessId, TopicPartition};
use tribunal_model::time::{Duration, Instant};

/// One sample of one metric.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sample {
    pub at: Instant,
    pub process: ProcessId,
    /// The MBean, such as `kafka.server:type=ReplicaManager,name=UnderReplicatedPartitions`.
    pub metric: String,
    /// The MBean's attribute: `Value`, `Count`, `99thPercentile`, `Max`, or the name of a client's
    /// metric.
    pub attribute: &'static str,
    pub value: Value,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Value {
    Count(u64),
    /// A duration, which is formatted in milliseconds.
    Time(Duration),
}

impl Display for Value {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Count(count) => write!(f, "{count}"),
            Self::Time(Duration(us)) => write!(f, "{}.{:03}", us / 1_000, us % 1_000),
        }
    }
}

/// Samples all metrics at the end of each `interval` in a run. Idle time that was skipped has only
/// its first and last samples.
#[must_use]
pub fn sample(events: &[Event], interval: Duration) -> Vec<Sample> {
    sample_with(events, interval, &BTreeSet::new())
}

/// Like [`sample`], but takes the set of `read_committed` consumers. A trace does not record a
/// consumer's `isolation.level`.
#[must_use]
pub fn sample_with(
    events: &[Event],
    interval: Duration,
    read_committed: &BTreeSet<ProcessId>,
) -> Vec<Sample> {
    let mut meters = Meters::default();
    let mut view = View::new();
    let mut samples = Vec::new();
    let mut next = Instant::ZERO.plus(interval);
    for event in events {
        while event.at >= next {
            samples.extend(gauges(&view, &meters.min_insync, read_committed, next));
            samples.extend(meters.take(&view, next));
            next = next.plus(interval);
            if matches!(event.fact, Fact::World(WorldFact::IdleTimeSkipped { .. })) {
                next = next.max(Instant(event.at.0 - event.at.0 % interval.0.max(1)));
            }
        }
        meters.observe(event, events);
        view.apply(event);
    }
    samples
}

/// Formats the samples as CSV with a header row. The columns are the time in milliseconds, the
/// process, the metric, the attribute and the value.
#[must_use]
pub fn to_csv(samples: &[Sample], names: &Names) -> String {
    let mut out = String::from("time_ms,process,metric,attribute,value\n");
    for Sample { at, process, metric, attribute, value } in samples {
        let time = Value::Time(Duration(at.0));
        // Client names are chosen by the user and may contain any character.
        let process = names.process(*process).replace('"', "\"\"");
        out += &format!("{time},\"{process}\",\"{metric}\",{attribute},{value}\n");
    }
    out
}

/// The `min.insync.replicas` value that applied to the most recent `acks=all` response for each
/// partition.
pub(super) type MinInsync = SortedMap<TopicPartition, u32>;

#[derive(Default)]
struct Meters {
    counts: SortedMap<(ProcessId, String), u64>,
    /// The request latencies in the current interval, measured from arrival to response.
    latencies: SortedMap<(ProcessId, String), Vec<Duration>>,
    min_insync: MinInsync,
    isr: IsrMeter,
}

/// Detects the ISR changes that are counted by Kafka's meters.
#[derive(Default)]
pub(super) struct IsrMeter {
    sizes: SortedMap<(ProcessId, TopicPartition), usize>,
    /// Each leader's pending ISR proposal.
    proposed: SortedMap<(ProcessId, TopicPartition), BrokerSet>,
}

/// The direction of an ISR change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum IsrChange {
    Shrink,
    Expand,
}

impl IsrMeter {
    pub(super) fn observe(&mut self, event: &Event) -> Option<IsrChange> {
        let process = event.process;
        match &event.fact {
            Fact::World(WorldFact::ProcessStarted { .. }) => {
                self.sizes.retain(|(owner, _), _| *owner != process);
            }
            Fact::Replica(ReplicaFact::IsrProposed { partition, isr, .. }) => {
                self.proposed.insert((process, *partition), *isr);
            }
            // Count only changes that the leader itself proposed. Kafka's meters do not change when
            // the controller removes a fenced broker from the ISR (`AlterPartitionListener`).
            Fact::Replica(ReplicaFact::IsrAdopted { partition, isr, .. }) => {
                let is_proposed = self.proposed.remove(&(process, *partition)) == Some(*isr);
                let before =
                    self.sizes.insert((process, *partition), isr.len()).unwrap_or(isr.len());
                return match isr.len().cmp(&before) {
                    std::cmp::Ordering::Less if is_proposed => Some(IsrChange::Shrink),
                    std::cmp::Ordering::Greater if is_proposed => Some(IsrChange::Expand),
                    _ => None,
                };
            }
            Fact::Replica(ReplicaFact::BecameLeader { partition, isr, .. }) => {
                self.sizes.insert((process, *partition), isr.len());
            }
            _ => {}
        }
        None
    }
}

impl Meters {
    fn count(&mut self, process: ProcessId, metric: &str) {
        *self.counts.entry((process, metric.to_owned())).or_default() += 1;
    }

    fn observe(&mut self, event: &Event, events: &[Event]) {
        let process = event.process;
        match self.isr.observe(event) {
            Some(IsrChange::Shrink) => {
                self.count(process, "kafka.server:type=ReplicaManager,name=IsrShrinksPerSec");
            }
            Some(IsrChange::Expand) => {
                self.count(process, "kafka.server:type=ReplicaManager,name=IsrExpandsPerSec");
            }
            None => {}
        }
        match &event.fact {
            // A restart resets the process's meters.
            Fact::World(WorldFact::ProcessStarted { .. }) => {
                self.counts.retain(|(owner, _), _| *owner != process);
            }
            Fact::Replica(ReplicaFact::ProduceCommitted { partition, min_insync, .. }) => {
                self.min_insync.insert(*partition, *min_insync);
            }
            Fact::Controller(ControllerFact::LeaderElected {
                clean: false,
                leader: Some(_),
                ..
            }) => {
                self.count(
                    process,
                    "kafka.controller:type=ControllerStats,name=UncleanLeaderElectionsPerSec",
                );
            }
            Fact::Network(NetworkFact::MessageSent { message, .. }) if message.is_response => {
                let request = request_name(message);
                self.count(
                    process,
                    &format!(
                        "kafka.network:type=RequestMetrics,name=RequestsPerSec,request={request}"
                    ),
                );
                let arrived =
                    usize::try_from(event.trail.origin.0).ok().and_then(|step| events.get(step));
                if let Some(arrived) = arrived {
                    self.latencies
                        .entry((process, request))
                        .or_default()
                        .push(event.at.since(arrived.at));
                }
            }
            _ => {}
        }
    }

    /// Returns the cumulative counts and the latencies recorded since the previous call.
    fn take(&mut self, view: &View, at: Instant) -> Vec<Sample> {
        let is_up = |process: &ProcessId| {
            view.process(*process).is_some_and(|entry| entry.state == ProcessState::Up)
        };
        let counts = self.counts.iter().filter(|((process, _), _)| is_up(process)).map(
            |((process, metric), count)| Sample {
                at,
                process: *process,
                metric: metric.clone(),
                attribute: "Count",
                value: Value::Count(*count),
            },
        );
        let mut samples: Vec<Sample> = counts.collect();
        for ((process, request), mut latencies) in std::mem::take(&mut self.latencies) {
            latencies.stable_sort();
            let metric =
                format!("kafka.network:type=RequestMetrics,name=TotalTimeMs,request={request}");
            for (attribute, index) in [
                ("50thPercentile", latencies.len() / 2),
                ("99thPercentile", latencies.len() * 99 / 100),
                ("Max", latencies.len() - 1),
            ] {
                let value = Value::Time(latencies.get(index).copied().unwrap_or_default());
                samples.push(Sample { at, process, metric: metric.clone(), attribute, value });
            }
        }
        samples
    }
}

/// Returns the request name used in metrics. Kafka counts follower fetches and consumer fetches
/// separately.
pub(super) fn request_name(message: &MessageFacts) -> String {
    match (message.api, message.purpose) {
        (ApiKey::Fetch, Purpose::Fetcher | Purpose::MetadataFetcher | Purpose::Quorum) => {
            "FetchFollower".to_owned()
        }
        (ApiKey::Fetch, _) => "FetchConsumer".to_owned(),
        (api, _) => format!("{api:?}"),
    }
}

/// Returns the gauges of all running processes.
pub(super) fn gauges(
    view: &View,
    min_insync: &MinInsync,
    read_committed: &BTreeSet<ProcessId>,
    at: Instant,
) -> Vec<Sample> {
    let mut samples = Vec::new();
    for process in view.processes().iter().filter(|process| process.state == ProcessState::Up) {
        let mut add = |metric: &str, attribute, count: usize| {
            let value = Value::Count(count as u64);
            samples.push(Sample {
                at,
                process: process.process,
                metric: metric.to_owned(),
                attribute,
                value,
            });
        };
        if let ProcessId::Broker(broker) = process.process {
            broker_gauges(view, min_insync, broker, &mut |name, count| {
                add(&format!("kafka.server:type=ReplicaManager,name={name}"), "Value", count);
            });
        }
        // In combined mode, one process is both a broker and a controller.
        if matches!(process.process, ProcessId::Controller(_)) || view.is_voter(process.process) {
            controller_gauges(view, process, &mut |name, count| {
                add(&format!("kafka.controller:type=KafkaController,name={name}"), "Value", count);
            });
        }
        if let ProcessId::Client(_) = process.process {
            let is_read_committed = read_committed.contains(&process.process);
            let lags = view
                .partitions()
                .filter_map(|partition| lag(partition, process.process, is_read_committed));
            if let Some(lag) = lags.max() {
                let lag = usize::try_from(lag).unwrap_or(usize::MAX);
                add("kafka.consumer:type=consumer-fetch-manager-metrics", "records-lag-max", lag);
            }
        }
    }
    samples
}

/// Returns a consumer's lag, measured against the high watermark, or against the last stable offset
/// for a `read_committed` consumer (`SubscriptionState.partitionLag`).
fn lag(partition: &PartitionView, consumer: ProcessId, is_read_committed: bool) -> Option<u64> {
    let consumer_view = partition.consumer_view(consumer)?;
    let high_watermark = consumer_view.high_watermark?;
    let leader = partition.leader().filter(|_| is_read_committed);
    let end = leader.map_or(high_watermark, |leader| {
        partition.transactions_of(leader).last_stable_offset(high_watermark)
    });
    Some(end.since(consumer_view.position))
}

/// The age at which a transaction counts as late, which is `transaction.max.timeout.ms` plus five
/// minutes (`ProducerStateManager.LATE_TRANSACTION_BUFFER_MS`).
const LATE_MS: u64 = 20 * 60 * 1_000;

fn broker_gauges(
    view: &View,
    min_insync: &MinInsync,
    broker: BrokerId,
    add: &mut dyn FnMut(&str, usize),
) {
    let replicas = || {
        view.partitions()
            .filter(|entry| !entry.is_deleted)
            .filter_map(|entry| Some((entry, entry.replica(broker)?)))
    };
    let leader_replicas = || replicas().filter(|(_, replica)| replica.leads());
    add("PartitionCount", replicas().filter(|(_, replica)| !replica.is_deleted).count());
    add("LeaderCount", leader_replicas().count());
    add(
        "UnderReplicatedPartitions",
        leader_replicas()
            .filter(|(partition, replica)| is_under_replicated(partition, replica))
            .count(),
    );
    let under_min_isr = |(partition, replica): &(&PartitionView, &ReplicaView)| {
        let entry =
            partition.min_insync.or(min_insync.get(&partition.partition).copied()).unwrap_or(1);
        // The effective minimum ISR size cannot exceed the number of replicas
        // (`Partition.effectiveMinIsr`).
        isr_size(replica)
            < usize::try_from(entry).unwrap_or(usize::MAX).min(replica_count(partition))
    };
    add("UnderMinIsrPartitionCount", leader_replicas().filter(under_min_isr).count());
    let open_too_long = |id| view.transaction_age(id).is_some_and(|age| age.as_millis() > LATE_MS);
    let late: Vec<_> = view
        .transactions()
        .filter(|(id, _)| open_too_long(*id))
        .flat_map(|(_, now)| &now.partitions)
        .collect();
    add(
        "PartitionsWithLateTransactionsCount",
        leader_replicas().filter(|(partition, _)| late.contains(&&partition.partition)).count(),
    );
}

/// Returns the replication factor, excluding replicas that a reassignment is still adding
/// (`OngoingReassignmentState.replicationFactor`).
fn replica_count(partition: &PartitionView) -> usize {
    partition.committed.as_ref().map_or(0, |facts| facts.replicas.len() - facts.adding.len())
}

fn isr_size(replica: &ReplicaView) -> usize {
    replica.isr.map_or(0, |(isr, _)| isr.len())
}

fn is_under_replicated(partition: &PartitionView, replica: &ReplicaView) -> bool {
    isr_size(replica) < replica_count(partition)
}

fn controller_gauges(view: &View, process: &ProcessView, add: &mut dyn FnMut(&str, usize)) {
    add("ActiveControllerCount", usize::from(process.quorum.active.is_some()));
    // In Kafka, every controller reports these metrics from its own metadata. In the simulator,
    // only the active controller reports these metrics, because its metadata is complete.
    if process.quorum.active.is_none() {
        return;
    }
    let is_offline = |partition: &&PartitionView| {
        !partition.is_deleted && partition.committed.is_some() && partition.leader_id().is_none()
    };
    add("OfflinePartitionsCount", view.partitions().filter(is_offline).count());
    let brokers = |fenced| {
        let registered =
            view.processes().iter().filter_map(|process| process.registration.as_ref());
        registered
            .filter(|registration| (registration.standing == FencingState::Fenced) == fenced)
            .count()
    };
    add("ActiveBrokerCount", brokers(false));
    add("FencedBrokerCount", brokers(true));
}
