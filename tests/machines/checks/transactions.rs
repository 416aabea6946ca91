//! Tests histories that contain one transaction anomaly, and similar histories that are valid.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::records::valid_history;
use super::testing::{CONSUMER, Cluster, ORDERS, PRODUCER, Sent, b};
use super::testing_group::{g1, member};
use tribunal::check::{Guarantees, Status};
use tribunal::error::ErrorCode;
use tribunal::event::{
    Acks, ClientFact, GroupFact, LogFact, ReplicaFact, TransactionCall, TransactionFact,
    TransactionFacts, TransactionState, TransactionalId,
};
use tribunal::ids::{Offset, ProducerEpoch, ProducerId, ProducerIdentity, Step, TopicPartition};
use tribunal::time::Duration;

const IDENTITY: ProducerIdentity = ProducerIdentity { id: ProducerId(7), epoch: ProducerEpoch(0) };
/// A duration longer than the time that the checks allow for the cluster to settle.
const SETTLE_TIME: Duration = Duration::from_secs(20);

fn transactional_id() -> TransactionalId {
    Arc::new("shop".to_owned())
}

impl Cluster {
    fn call(&mut self, call: TransactionCall) {
        self.push(PRODUCER, ClientFact::TransactionCalled { id: transactional_id(), call });
    }

    fn complete_call(&mut self, call: TransactionCall) {
        self.push(
            PRODUCER,
            ClientFact::TransactionReturned { id: transactional_id(), call, code: None },
        );
    }

    /// Begins a transaction in which p1 sends `count` records, and returns the records and the
    /// first offset.
    fn send_in_transaction(&mut self, count: usize) -> (Vec<Sent>, u64) {
        self.call(TransactionCall::Begin);
        let sent: Vec<Sent> = (0..count).map(|_| self.start_send(Acks::All)).collect();
        let base = self.append(&sent.iter().map(|sent| sent.digest).collect::<Vec<_>>());
        self.begin_in_log(base);
        self.replicate_all();
        self.advance(base + count as u64);
        for (offset, sent) in (base..).zip(&sent) {
            self.acknowledge(*sent, Acks::All, offset);
        }
        (sent, base)
    }

    fn begin_in_log(&mut self, base: u64) {
        let (ProducerIdentity { id: producer, epoch }, first) = (IDENTITY, Offset(base));
        self.push(
            b(self.leader),
            LogFact::TransactionBegan { partition: ORDERS, producer, epoch, first },
        );
    }

    /// Makes the leader write and commit a transaction marker.
    fn write_marker(&mut self, is_committed: bool) {
        let digest = Self::digest_of(0, 90 + self.end(self.leader), false);
        let marker = self.append(&[digest]);
        let ProducerIdentity { id: producer, epoch } = IDENTITY;
        let marker_at = Offset(marker);
        let fact = LogFact::TransactionEnded {
            partition: ORDERS,
            producer,
            epoch,
            first: None,
            marker: marker_at,
            is_committed,
        };
        self.push(b(self.leader), fact);
        self.replicate_all();
        self.advance(marker + 1);
    }

    /// Makes the transaction coordinator log a state change.
    fn log_state_change(&mut self, state: TransactionState, partitions: &[TopicPartition]) {
        let facts = TransactionFacts {
            producer: IDENTITY,
            state,
            partitions: partitions.to_vec(),
            timeout: Duration::from_secs(60),
            started: None,
        };
        self.push(
            b(1),
            TransactionFact::TransactionChanged { id: transactional_id(), now: Arc::new(facts) },
        );
    }

    /// Returns the violated transaction checks, assuming that c1 uses `read_committed` and g1
    /// writes its results transactionally.
    fn anomalies(&self) -> Vec<&'static str> {
        let guarantees = Guarantees {
            read_committed: BTreeSet::from([CONSUMER]),
            exactly_once: BTreeSet::from([g1().as_str().to_owned()]),
            ..Guarantees::default()
        };
        let names = [
            "read-committed",
            "atomic-transactions",
            "transactions-complete",
            "stable-offset-advances",
            "exactly-once",
        ];
        let results = self.evaluate(guarantees);
        let violated = results
            .iter()
            .filter(|result| result.status == Status::Violated)
            .map(|result| result.name);
        violated.filter(|name| names.contains(name)).collect()
    }
}

#[test]
fn sole_producer_of_transactional_id_is_not_fenced() {
    let mut cluster = valid_history();
    cluster.call(TransactionCall::Init);
    cluster.complete_call(TransactionCall::Init);
    let mut replaced = cluster.clone();
    replaced.push(
        CONSUMER,
        ClientFact::TransactionCalled { id: transactional_id(), call: TransactionCall::Init },
    );
    let mut late = cluster.clone();
    late.push(
        b(1),
        TransactionFact::TransactionTimedOut { id: transactional_id(), producer: IDENTITY },
    );
    for (mut cluster, is_violated) in [(cluster, true), (replaced, false), (late, false)] {
        let (call, code) = (TransactionCall::Commit, Some(ErrorCode::ProducerFenced));
        cluster
            .push(PRODUCER, ClientFact::TransactionReturned { id: transactional_id(), call, code });
        assert_eq!(cluster.violated().contains(&"fenced-for-a-reason"), is_violated);
    }
}

/// An open transaction holds back the last stable offset. The last stable offset must never fall
/// below the log start offset, or consumers would keep resetting their position forever.
#[test]
fn last_stable_offset_is_within_log() {
    let mut cluster = valid_history();
    cluster.push(
        b(cluster.leader),
        LogFact::LogStartAdvanced { partition: ORDERS, old: Offset(0), new: Offset(2) },
    );
    for (offset, violated) in [(2, &[][..]), (1, &["offset-bounds"]), (99, &["offset-bounds"])] {
        let mut held = cluster.clone();
        held.push(
            b(held.leader),
            ReplicaFact::StableOffsetHeld { partition: ORDERS, offset: Offset(offset) },
        );
        assert_eq!(held.violated(), violated, "held at {offset}");
    }
}

#[test]
fn only_committed_records_are_read() {
    let mut open = Cluster::new();
    open.send_in_transaction(2);
    let (mut committed, mut aborted) = (open.clone(), open.clone());
    open.poll();
    assert_eq!(open.anomalies(), ["read-committed"]);
    committed.write_marker(true);
    committed.push_poll(committed.committed_from(0).into_iter().take(2).collect());
    assert!(committed.anomalies().is_empty(), "{:?}", committed.anomalies());
    aborted.write_marker(false);
    aborted.push_poll(aborted.committed_from(0).into_iter().take(2).collect());
    assert_eq!(aborted.anomalies(), ["read-committed"]);
}

/// The new leader has the same producer's records at different offsets, and the transaction marker
/// in the new leader's log decides the outcome.
#[test]
fn transaction_is_uncommitted_if_its_marker_is_lost_in_leader_change() {
    let mut cluster = Cluster::new();
    cluster.send_in_transaction(1);
    let lost = cluster.append(&[Cluster::digest_of(1, 1, false)]);
    cluster.write_unreplicated_marker(lost + 1);
    cluster.isr = vec![2, 3];
    cluster.elect(2);
    cluster.push_poll(cluster.committed_from(0));
    assert_eq!(cluster.anomalies(), ["read-committed"], "the marker was lost with b1");
}

impl Cluster {
    /// Makes the leader write a marker that no follower replicates.
    fn write_unreplicated_marker(&mut self, at: u64) {
        assert_eq!(self.append(&[Self::digest_of(0, 70, false)]), at);
        let ProducerIdentity { id: producer, epoch } = IDENTITY;
        let marker = Offset(at);
        let fact = LogFact::TransactionEnded {
            partition: ORDERS,
            producer,
            epoch,
            first: None,
            marker,
            is_committed: true,
        };
        self.push(b(self.leader), fact);
    }
}

#[test]
fn records_must_not_be_aborted_after_commit_call_succeeds() {
    let mut cluster = Cluster::new();
    cluster.send_in_transaction(2);
    cluster.call(TransactionCall::Commit);
    cluster.complete_call(TransactionCall::Commit);
    let mut aborted = cluster.clone();
    cluster.write_marker(true);
    assert!(cluster.anomalies().is_empty(), "{:?}", cluster.anomalies());
    aborted.write_marker(false);
    assert_eq!(aborted.anomalies(), ["atomic-transactions"]);
}

#[test]
fn partly_aborted_transaction_is_not_atomic() {
    let mut cluster = Cluster::new();
    cluster.send_in_transaction(1);
    cluster.write_marker(true);
    let late = cluster.start_send(Acks::All);
    let base = cluster.append(&[late.digest]);
    cluster.begin_in_log(base);
    let mut other = cluster.clone();
    cluster.write_marker(true);
    assert!(cluster.anomalies().is_empty(), "{:?}", cluster.anomalies());
    other.write_marker(false);
    assert_eq!(other.anomalies(), ["atomic-transactions"]);
}

#[test]
fn prepared_transaction_eventually_completes() {
    let mut cluster = Cluster::new();
    cluster.send_in_transaction(1);
    cluster.log_state_change(TransactionState::PrepareCommit, &[ORDERS]);
    let mut complete = cluster.clone();
    complete.write_marker(true);
    complete.log_state_change(TransactionState::CompleteCommit, &[]);
    for cluster in [&mut cluster, &mut complete] {
        cluster.wait(SETTLE_TIME);
        cluster.finish();
    }
    assert_eq!(cluster.anomalies(), ["transactions-complete"]);
    assert!(complete.anomalies().is_empty(), "{:?}", complete.anomalies());
}

#[test]
fn open_transaction_is_reported_as_hanging_if_coordinator_does_not_track_it() {
    let mut cluster = Cluster::new();
    cluster.send_in_transaction(1);
    let mut known = cluster.clone();
    cluster.log_state_change(TransactionState::CompleteCommit, &[]);
    known.log_state_change(TransactionState::Ongoing, &[ORDERS]);
    for cluster in [&mut cluster, &mut known] {
        cluster.wait(SETTLE_TIME);
        cluster.finish();
    }
    assert_eq!(cluster.anomalies(), ["stable-offset-advances"]);
    assert!(known.anomalies().is_empty(), "{:?}", known.anomalies());
}

impl Cluster {
    /// Makes group g1 commit its input offsets up to `offset`.
    fn commit_input(&mut self, offset: u64) {
        let (group, member, offset) = (g1(), member(CONSUMER), Offset(offset));
        self.push(
            b(1),
            GroupFact::OffsetCommitted {
                group,
                partition: ORDERS,
                offset,
                member,
                epoch: 1,
                decided: Step::NONE,
            },
        );
    }

    /// Makes an application write the result for the input record at `offset` in a committed
    /// transaction.
    fn write_result(&mut self, offset: u64) {
        let result = self.start_send(Acks::All);
        self.push(
            PRODUCER,
            ClientFact::ResultSent {
                group: g1(),
                source: ORDERS,
                offset: Offset(offset),
                send: result.send,
            },
        );
        let base = self.append(&[result.digest]);
        self.begin_in_log(base);
        self.replicate_all();
        self.advance(base + 1);
        self.acknowledge(result, Acks::All, base);
        self.write_marker(true);
    }
}

#[test]
fn each_input_record_has_exactly_one_committed_output() {
    let mut cluster = Cluster::new();
    cluster.produce(3, Acks::All);
    cluster.write_result(0);
    cluster.write_result(1);
    let (mut twice, mut never) = (cluster.clone(), cluster.clone());
    cluster.commit_input(2);
    assert!(cluster.anomalies().is_empty(), "{:?}", cluster.anomalies());
    twice.write_result(1);
    twice.commit_input(2);
    assert_eq!(twice.anomalies(), ["exactly-once"]);
    never.commit_input(3);
    assert_eq!(never.anomalies(), ["exactly-once"]);
}

#[test]
fn ignores_late_events_of_deposed_coordinator() {
    let violated = |late_from: u16| {
        let mut cluster = Cluster::new();
        for (broker, epoch) in [(3, 0), (1, 1)] {
            let epoch = tribunal::ids::LeaderEpoch(epoch);
            cluster.push(
                b(broker),
                TransactionFact::TransactionsLoaded { partition: ORDERS, epoch, transactions: 1 },
            );
        }
        cluster.log_state_change(TransactionState::CompleteAbort, &[]);
        let (state, partitions, timeout) =
            (TransactionState::PrepareAbort, vec![ORDERS], Duration::from_secs(60));
        let now = Arc::new(TransactionFacts {
            producer: IDENTITY,
            state,
            partitions,
            timeout,
            started: None,
        });
        cluster.push(
            b(late_from),
            TransactionFact::TransactionChanged { id: transactional_id(), now },
        );
        cluster.wait(SETTLE_TIME);
        cluster.finish();
        cluster.violated().contains(&"transactions-complete")
    };
    assert_eq!((violated(3), violated(1)), (false, true));
}

#[test]
fn read_committed_share_group_receives_only_committed_records() {
    for outcome in [None, Some(false), Some(true)] {
        for (is_configured, is_reported) in [(false, false), (false, true), (true, false)] {
            let mut cluster = Cluster::new();
            if is_configured {
                super::shares::settings::configure(
                    &mut cluster,
                    "share.isolation.level",
                    "read_committed",
                );
            }
            cluster.send_in_transaction(2);
            if let Some(is_committed) = outcome {
                cluster.write_marker(is_committed);
            }
            cluster.push(b(1), super::shares::acquired_fact("a", 0, 1, is_reported));
            let is_read_committed = is_configured || is_reported;
            assert_eq!(
                cluster.anomalies().contains(&"read-committed"),
                is_read_committed && outcome != Some(true)
            );
        }
    }
}
