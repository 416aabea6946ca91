//! Reports the problems of the cluster that persist at the end of a run: replicas outside the ISR,
//! partitions that have no leader although their replicas are up, and expired certificates.

use std::sync::Arc;

use super::append_times::{AppendTimes, TimestampRegression};
use crate::check::loss::Loss;
use crate::check::shared::ledger::{Ledger, PartitionLedger};
use crate::check::shared::state::SharedState;
use tribunal_model::event::{
    ControllerFact, Event, Fact, FaultFact, FaultIndex, LogFact, NetworkFact, WorldFact,
    is_internal,
};
use tribunal_model::ids::{BrokerId, BrokerSet, ProcessId, TopicPartition};
use tribunal_model::sorted::{SortedMap, StableSort};
use tribunal_model::time::{Duration, Instant};
use tribunal_trace::history::GRACE_PERIOD;

/// The replicas on one broker that were outside the ISR for the same reason at the end of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct OutOfSync {
    pub broker: String,
    /// The names of the partitions, starting with the partitions of application topics.
    pub partitions: Vec<String>,
    /// The longest time that one of the replicas had been outside the ISR.
    pub length: Duration,
    /// A clause that explains why the replicas did not rejoin.
    pub cause: String,
}

/// A certificate that had expired and had not been renewed at the end of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ExpiredCertificate {
    /// The name of the server or the user.
    pub holder: String,
    pub at: Instant,
    /// The number of connections that were rejected because of the certificate.
    pub rejections: u64,
}

/// The problems of the cluster that persist at the end of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Health {
    /// The replicas that had been outside the ISR for at least 5 s.
    pub out_of_sync: Vec<OutOfSync>,
    /// The partitions that have no leader although all of their replicas are running, online and
    /// unfenced. The controller elects leaders when it unfences a broker, so these partitions do
    /// not recover without an operator.
    pub leaderless: Vec<String>,
    pub expired_certificates: Vec<ExpiredCertificate>,
    /// The partitions whose LogAppendTime timestamps go back.
    pub timestamp_regressions: Vec<TimestampRegression>,
    /// The separate losses of records, each with its cause.
    #[doc(hidden)]
    pub losses: Vec<Loss>,
}

#[derive(Clone, Debug, Default)]
pub(super) struct HealthTracker {
    append_times: AppendTimes,
    out_of_sync_since: SortedMap<TopicPartition, Vec<(BrokerId, Instant)>>,
    /// The brokers that are unfenced and are not shutting down.
    serving: BrokerSet,
    /// The brokers that are down, each with a clause that describes how it terminated.
    down: SortedMap<ProcessId, String>,
    /// The failed links, each with the fault that affects it.
    failed_links: Vec<(FaultIndex, ProcessId, ProcessId)>,
    expired: SortedMap<Arc<String>, (Instant, u64)>,
    /// The holder of the certificate that each server last rejected on a connection to a peer, and
    /// the time of the rejection.
    rejected: SortedMap<(ProcessId, ProcessId), (Arc<String>, Instant)>,
}

impl HealthTracker {
    /// Processes an event after the `Ledger` has applied it.
    pub(super) fn observe(&mut self, event: &Event, state: &SharedState) {
        match &event.fact {
            Fact::Controller(_) if state.liveness.is_stale_controller(event.process) => {}
            Fact::Controller(ControllerFact::PartitionChanged { partition, .. }) => {
                self.update_isr(*partition, event.at, &state.ledger);
            }
            Fact::Controller(ControllerFact::BrokerUnfenced { broker, .. }) => {
                self.serving = self.serving.with(*broker);
            }
            Fact::Controller(ControllerFact::BrokerFenced { broker, .. }) => {
                self.serving = self.serving.without(*broker);
            }
            Fact::Fault(FaultFact::LinkCut { fault, from, to }) => {
                self.failed_links.push((*fault, *from, *to));
            }
            Fact::Fault(FaultFact::LinkHealed { fault, from, to }) => {
                self.failed_links.retain(|link| *link != (*fault, *from, *to));
            }
            Fact::Network(NetworkFact::CertificateRefused { peer, holder, .. }) => {
                self.expired
                    .get_mut(holder)
                    .into_iter()
                    .for_each(|(_, rejections)| *rejections += 1);
                self.rejected.insert((event.process, *peer), (Arc::clone(holder), event.at));
            }
            Fact::Log(LogFact::RecordsAppended { partition, batch }) => {
                self.append_times.append(event.process, *partition, batch, state);
            }
            Fact::World(fact) => self.observe_world(event, fact),
            _ => {}
        }
    }

    fn observe_world(&mut self, event: &Event, fact: &WorldFact) {
        let Event { process, at, .. } = *event;
        let termination = match fact {
            WorldFact::CertificateExpired { holder } => {
                self.expired.entry(Arc::clone(holder)).or_insert((at, 0));
                return;
            }
            WorldFact::CertificateRenewed { holder } => {
                self.rejected.retain(|_, (rejected, _)| rejected != holder);
                self.expired.remove(holder);
                return;
            }
            WorldFact::ProcessStarted { .. } => {
                self.down.remove(&process);
                return;
            }
            WorldFact::ShutdownRequested {} => None,
            WorldFact::ProcessCrashed { .. } => Some(format!("the broker crashed at {at}")),
            WorldFact::ProcessStopped { .. } => Some(format!("the broker shut down at {at}")),
            WorldFact::ProcessHalted { why: reason, .. } => {
                Some(format!("the broker halted at {at} ({reason})"))
            }
            _ => return,
        };
        if let ProcessId::Broker(broker) = process {
            self.serving = self.serving.without(broker);
            self.down.extend(termination.map(|termination| (process, termination)));
        }
    }

    fn update_isr(&mut self, partition: TopicPartition, at: Instant, ledger: &Ledger) {
        let Some(facts) = ledger.partition(partition).and_then(|ledger| ledger.facts.as_deref())
        else {
            return;
        };
        let before = self.out_of_sync_since.remove(&partition).unwrap_or_default();
        let since = |broker: &BrokerId| {
            before.iter().find(|(existing, _)| existing == broker).copied().unwrap_or((*broker, at))
        };
        let out: Vec<_> = facts
            .replicas
            .iter()
            .filter(|broker| !facts.isr.contains(**broker))
            .map(since)
            .collect();
        if !out.is_empty() {
            self.out_of_sync_since.insert(partition, out);
        }
    }

    pub(super) fn report(&self, now: Instant, state: &SharedState, losses: Vec<Loss>) -> Health {
        let mut ledgers: Vec<&PartitionLedger> =
            state.ledger.data_partitions().filter(|ledger| !ledger.is_deleted).collect();
        ledgers.stable_sort_by_key(|ledger| {
            (is_internal(&state.names.topic(ledger.partition.topic)), ledger.partition)
        });
        let mut out_of_sync: Vec<OutOfSync> = Vec::new();
        for ledger in &ledgers {
            let out = self.out_of_sync_since.get(&ledger.partition).into_iter().flatten();
            for (broker, since) in out.filter(|(_, since)| now.since(*since) >= GRACE_PERIOD) {
                let (cause, length) =
                    (self.cause(ledger, *broker, *since, state), now.since(*since));
                let (broker, partition) =
                    (broker.to_string(), state.names.partition(ledger.partition));
                match out_of_sync
                    .iter_mut()
                    .find(|existing| existing.broker == broker && existing.cause == cause)
                {
                    Some(existing) => {
                        existing.partitions.push(partition);
                        existing.length = existing.length.max(length);
                    }
                    None => out_of_sync.push(OutOfSync {
                        broker,
                        partitions: vec![partition],
                        length,
                        cause,
                    }),
                }
            }
        }
        let is_stuck = |ledger: &&&PartitionLedger| {
            let is_up = |broker: &BrokerId| {
                let process = ProcessId::Broker(*broker);
                self.serving.contains(*broker)
                    && state.liveness.is_responsive(process)
                    && ledger.replica(process).is_none_or(|replica| !replica.is_offline)
            };
            ledger
                .facts
                .as_ref()
                .is_some_and(|facts| facts.leader.is_none() && facts.replicas.iter().all(is_up))
        };
        let certificate = |(holder, (at, rejections)): (&Arc<String>, &(Instant, u64))| {
            ExpiredCertificate { holder: holder.to_string(), at: *at, rejections: *rejections }
        };
        Health {
            losses,
            timestamp_regressions: self.append_times.report(),
            out_of_sync,
            leaderless: ledgers
                .iter()
                .filter(is_stuck)
                .map(|ledger| state.names.partition(ledger.partition))
                .collect(),
            expired_certificates: self.expired.iter().map(certificate).collect(),
        }
    }

    /// Returns why a replica that left the ISR at `since` has not rejoined.
    fn cause(
        &self,
        ledger: &PartitionLedger,
        broker: BrokerId,
        since: Instant,
        state: &SharedState,
    ) -> String {
        let (process, facts) = (ProcessId::Broker(broker), ledger.facts.as_deref());
        let leader = facts.and_then(|facts| facts.leader).map(ProcessId::Broker);
        if let Some(termination) = self.down.get(&process) {
            return termination.clone();
        }
        // A follower needs its connections to the leader and to the controllers.
        let is_needed =
            |peer: ProcessId| Some(peer) == leader || matches!(peer, ProcessId::Controller(_));
        let peer = |endpoint: ProcessId, other: ProcessId| {
            [(endpoint, other), (other, endpoint)]
                .into_iter()
                .find(|(local, peer)| *local == process && is_needed(*peer))
                .map(|(_, peer)| peer)
        };
        let rejection = self
            .rejected
            .iter()
            .find(|((server, other), (_, at))| *at >= since && peer(*server, *other).is_some());
        if let Some(((server, _), (holder, _))) = rejection {
            let expiry = self.expired.get(holder).map_or_else(
                || "is not valid by the local clock".to_owned(),
                |(at, _)| format!("expired at {at}"),
            );
            return format!(
                "{} rejects the certificate of {holder}, which {expiry}",
                state.names.process(*server)
            );
        }
        if let Some(peer) = self.failed_links.iter().find_map(|(_, from, to)| peer(*from, *to)) {
            return format!("its link to {} has failed", state.names.process(peer));
        }
        let cause = match () {
            () if !state.liveness.is_responsive(process) => {
                "the broker is paused or its disk is stalled"
            }
            () if ledger.replica(process).is_some_and(|replica| replica.is_offline) => {
                "the replica is offline after a disk error"
            }
            () if !self.serving.contains(broker) => "the broker is fenced or shutting down",
            () if leader.is_none() => "the partition has no leader",
            () if leader.is_some_and(|leader| !state.liveness.is_responsive(leader)) => {
                "the leader is not running"
            }
            () if facts.is_some_and(|facts| facts.adding.contains(broker)) => {
                "a reassignment is still copying the log"
            }
            () if ledger
                .replica(process)
                .is_none_or(|replica| replica.end() < ledger.committed_end()) =>
            {
                "it has not caught up with the leader"
            }
            () => "the controller has not added it back",
        };
        cause.to_owned()
    }
}
