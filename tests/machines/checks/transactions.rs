//! Tests histories that contain one transaction anomaly, and similar histories that are valid.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::records::weather;
use super::testing::{CONSUMER, Cluster, ORDERS, PRODUCER, Sent, b};
use super::testing_group::{g1, member};
use tribunal::check::{Promises, Status};
use tribunal::error::ErrorCode;
use tribunal::event::{
    Acks, ClientFact, GroupFact, LogFact, ReplicaFact, TransactionCall, TransactionFact, TransactionFacts, TransactionState,
    TransactionalId,
};
use tribunal::ids::{Offset, ProducerEpoch, ProducerId, ProducerIdentity, Step, TopicPartition};
use tribunal::time::Duration;

const IDENTITY: ProducerIdentity = ProducerIdentity { id: ProducerId(7), epoch: ProducerEpoch(0) };
/// A duration longer than the time that the checks allow for the cluster to settle.
const QUIET: Duration = Duration::from_secs(20);

fn shop() -> TransactionalId {
    Arc::new("shop".to_owned())
}

impl Cluster {
    fn call(&mut self, call: TransactionCall) {
        self.push(PRODUCER, ClientFact::TransactionCalled { id: shop(), call });
    }

    fn returned(&mut self, call: TransactionCall) {
        self.push(PRODUCER, ClientFact::TransactionReturned { id: shop(), call, code: None });
    }

    /// Begins a transaction in which p1 sends `count` records, and returns the records and the first offset.
    fn send_in_transaction(&mut self, count: usize) -> (Vec<Sent>, u64) {
        self.call(TransactionCall::Begin);
        let sent: Vec<Sent> = (0..count).map(|_| self.invoke(Acks::All)).collect();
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
        self.push(b(self.leader), LogFact::TransactionBegan { partition: ORDERS, producer, epoch, first });
    }

    /// Makes the leader write and commit a transaction marker.
    fn mark(&mut self, is_committed: bool) {
        let digest = Self::digest_of(0, 90 + self.end(self.leader), false);
        let marker = self.append(&[digest]);
        let ProducerIdentity { id: producer, epoch } = IDENTITY;
        let marker_at = Offset(marker);
        let fact = LogFact::TransactionEnded { partition: ORDERS, producer, epoch, first: None, marker: marker_at, is_committed };
        self.push(b(self.leader), fact);
        self.replicate_all();
        self.advance(marker + 1);
    }

    /// Makes the transaction coordinator log a state change.
    fn decide(&mut self, state: TransactionState, partitions: &[TopicPartition]) {
        let facts = TransactionFacts {
            producer: IDENTITY,
            state,
            partitions: partitions.to_vec(),
            timeout: Duration::from_secs(60),
            started: None,
        };
        self.push(b(1), TransactionFact::TransactionChanged { id: shop(), now: Arc::new(facts) });
    }

    /// Returns the violated transaction checks, assuming that c1 uses `read_committed` and g1 writes its results transactionally.
    fn anomalies(&self) -> Vec<&'static str> {
        let promises = Promises {
            read_committed: BTreeSet::from([CONSUMER]),
            exactly_once: BTreeSet::from([g1().as_str().to_owned()]),
            ..Promises::default()
        };
        let names = ["read-committed", "atomic-transactions", "transactions-complete", "stable-offset-advances", "exactly-once"];
        let results = self.judge(promises);
        let violated = results.iter().filter(|result| result.status == Status::Violated).map(|result| result.name);
        violated.filter(|name| names.contains(name)).collect()
    }
}

#[test]
fn a_producer_that_is_alone_with_its_id_is_not_fenced() {
    let mut cluster = weather();
    cluster.call(TransactionCall::Init);
    cluster.returned(TransactionCall::Init);
    let mut replaced = cluster.clone();
    replaced.push(CONSUMER, ClientFact::TransactionCalled { id: shop(), call: TransactionCall::Init });
    let mut late = cluster.clone();
    late.push(b(1), TransactionFact::TransactionTimedOut { id: shop(), producer: IDENTITY });
    for (mut cluster, is_violated) in [(cluster, true), (replaced, false), (late, false)] {
        let (call, code) = (TransactionCall::Commit, Some(ErrorCode::ProducerFenced));
        cluster.push(PRODUCER, ClientFact::TransactionReturned { id: shop(), call, code });
        assert_eq!(cluster.violated().contains(&"fenced-for-a-reason"), is_violated);
    }
}

/// An open transaction holds back the last stable offset. The last stable offset must never fall below the log start offset, or
/// consumers would keep resetting their position forever.
#[test]
fn the_last_stable_offset_is_within_the_log() {
    let mut cluster = weather();
    cluster.push(b(cluster.leader), LogFact::LogStartAdvanced { partition: ORDERS, old: Offset(0), new: Offset(2) });
    for (offset, violated) in [(2, &[][..]), (1, &["offset-bounds"]), (99, &["offset-bounds"])] {
        let mut held = cluster.clone();
        held.push(b(held.leader), ReplicaFact::StableOffsetHeld { partition: ORDERS, offset: Offset(offset) });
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
    committed.mark(true);
    committed.push_poll(committed.committed_from(0).into_iter().take(2).collect());
    assert!(committed.anomalies().is_empty(), "{:?}", committed.anomalies());
    aborted.mark(false);
    aborted.push_poll(aborted.committed_from(0).into_iter().take(2).collect());
    assert_eq!(aborted.anomalies(), ["read-committed"]);
}

/// The new leader has the same producer's records at different offsets, and the transaction marker in the new leader's log decides
/// the outcome.
#[test]
fn the_newest_leaders_log_decides_what_a_transaction_has() {
    let mut cluster = Cluster::new();
    cluster.send_in_transaction(1);
    let lost = cluster.append(&[Cluster::digest_of(1, 1, false)]);
    cluster.mark_alone(lost + 1);
    cluster.isr = vec![2, 3];
    cluster.elect(2);
    cluster.push_poll(cluster.committed_from(0));
    assert_eq!(cluster.anomalies(), ["read-committed"], "the marker was lost with b1");
}

impl Cluster {
    /// Makes the leader write a marker that no follower replicates.
    fn mark_alone(&mut self, at: u64) {
        assert_eq!(self.append(&[Self::digest_of(0, 70, false)]), at);
        let ProducerIdentity { id: producer, epoch } = IDENTITY;
        let marker = Offset(at);
        let fact = LogFact::TransactionEnded { partition: ORDERS, producer, epoch, first: None, marker, is_committed: true };
        self.push(b(self.leader), fact);
    }
}

#[test]
fn what_the_application_was_answered_holds_for_every_record() {
    let mut cluster = Cluster::new();
    cluster.send_in_transaction(2);
    cluster.call(TransactionCall::Commit);
    cluster.returned(TransactionCall::Commit);
    let mut aborted = cluster.clone();
    cluster.mark(true);
    assert!(cluster.anomalies().is_empty(), "{:?}", cluster.anomalies());
    aborted.mark(false);
    assert_eq!(aborted.anomalies(), ["atomic-transactions"]);
}

#[test]
fn a_transaction_with_both_ends_is_not_atomic() {
    let mut cluster = Cluster::new();
    cluster.send_in_transaction(1);
    cluster.mark(true);
    let late = cluster.invoke(Acks::All);
    let base = cluster.append(&[late.digest]);
    cluster.begin_in_log(base);
    let mut other = cluster.clone();
    cluster.mark(true);
    assert!(cluster.anomalies().is_empty(), "{:?}", cluster.anomalies());
    other.mark(false);
    assert_eq!(other.anomalies(), ["atomic-transactions"]);
}

#[test]
fn a_decided_transaction_is_completed_before_long() {
    let mut cluster = Cluster::new();
    cluster.send_in_transaction(1);
    cluster.decide(TransactionState::PrepareCommit, &[ORDERS]);
    let mut complete = cluster.clone();
    complete.mark(true);
    complete.decide(TransactionState::CompleteCommit, &[]);
    for cluster in [&mut cluster, &mut complete] {
        cluster.wait(QUIET);
        cluster.finish();
    }
    assert_eq!(cluster.anomalies(), ["transactions-complete"]);
    assert!(complete.anomalies().is_empty(), "{:?}", complete.anomalies());
}

#[test]
fn a_transaction_that_its_coordinator_does_not_know_never_ends() {
    let mut cluster = Cluster::new();
    cluster.send_in_transaction(1);
    let mut known = cluster.clone();
    cluster.decide(TransactionState::CompleteCommit, &[]);
    known.decide(TransactionState::Ongoing, &[ORDERS]);
    for cluster in [&mut cluster, &mut known] {
        cluster.wait(QUIET);
        cluster.finish();
    }
    assert_eq!(cluster.anomalies(), ["stable-offset-advances"]);
    assert!(known.anomalies().is_empty(), "{:?}", known.anomalies());
}

impl Cluster {
    /// Makes group g1 commit its input offsets up to `offset`.
    fn commit_input(&mut self, offset: u64) {
        let (group, member, offset) = (g1(), member(CONSUMER), Offset(offset));
        self.push(b(1), GroupFact::OffsetCommitted { group, partition: ORDERS, offset, member, epoch: 1, decided: Step::NONE });
    }

    /// Makes an application write the result for the input record at `offset` in a committed transaction.
    fn answer_record(&mut self, offset: u64) {
        let result = self.invoke(Acks::All);
        self.push(PRODUCER, ClientFact::ResultSent { group: g1(), source: ORDERS, offset: Offset(offset), send: result.send });
        let base = self.append(&[result.digest]);
        self.begin_in_log(base);
        self.replicate_all();
        self.advance(base + 1);
        self.acknowledge(result, Acks::All, base);
        self.mark(true);
    }
}

#[test]
fn each_record_has_one_committed_result() {
    let mut cluster = Cluster::new();
    cluster.produce(3, Acks::All);
    cluster.answer_record(0);
    cluster.answer_record(1);
    let (mut twice, mut never) = (cluster.clone(), cluster.clone());
    cluster.commit_input(2);
    assert!(cluster.anomalies().is_empty(), "{:?}", cluster.anomalies());
    twice.answer_record(1);
    twice.commit_input(2);
    assert_eq!(twice.anomalies(), ["exactly-once"]);
    never.commit_input(3);
    assert_eq!(never.anomalies(), ["exactly-once"]);
}

#[test]
fn what_a_deposed_coordinator_reports_late_does_not_count() {
    let violated = |late_from: u16| {
        let mut cluster = Cluster::new();
        for (broker, epoch) in [(3, 0), (1, 1)] {
            let epoch = tribunal::ids::LeaderEpoch(epoch);
            cluster.push(b(broker), TransactionFact::TransactionsLoaded { partition: ORDERS, epoch, transactions: 1 });
        }
        cluster.decide(TransactionState::CompleteAbort, &[]);
        let (state, partitions, timeout) = (TransactionState::PrepareAbort, vec![ORDERS], Duration::from_secs(60));
        let now = Arc::new(TransactionFacts { producer: IDENTITY, state, partitions, timeout, started: None });
        cluster.push(b(late_from), TransactionFact::TransactionChanged { id: shop(), now });
        cluster.wait(QUIET);
        cluster.finish();
        cluster.violated().contains(&"transactions-complete")
    };
    assert_eq!((violated(3), violated(1)), (false, true));
}

#[test]
fn a_read_committed_share_group_receives_only_committed_records() {
    for outcome in [None, Some(false), Some(true)] {
        for (is_configured, is_reported) in [(false, false), (false, true), (true, false)] {
            let mut cluster = Cluster::new();
            if is_configured {
                super::shares::settings::configure(&mut cluster, "share.isolation.level", "read_committed");
            }
            cluster.send_in_transaction(2);
            if let Some(is_committed) = outcome {
                cluster.mark(is_committed);
            }
            cluster.push(b(1), super::shares::acquired("a", 0, 1, is_reported));
            let is_read_committed = is_configured || is_reported;
            assert_eq!(cluster.anomalies().contains(&"read-committed"), is_read_committed && outcome != Some(true));
        }
    }
}
