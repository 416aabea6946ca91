//! Property tests for the metadata quorum under elections, crashes, power failures, network
//! partitions and voter changes. Like Kafka's `RaftEventSimulationTest`, the tests take random
//! steps and check the invariants after each step.

use std::collections::BTreeMap;

use bytes::Bytes;
use proptest::prelude::{Strategy, any, prop, prop_oneof, proptest};
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use tribunal::choice::{Choices, Randomness};
use tribunal::context::Disk;
use tribunal::event::{Fact, QuorumRole, RaftFact};
use tribunal::files::{DirectoryPath, FileName};
use tribunal::ids::{LeaderEpoch, Offset, ProcessId, TopicPartition, VoterKey};
use tribunal::protocol::{AddRaftVoterRequest, RemoveRaftVoterRequest};
use tribunal::time::Duration;

use tribunal_tests::TestDisk;
use tribunal_tests::quorum::{Quorum, quorum};
use tribunal_tests::{cases, quick_or};

/// A generated test action.
#[derive(Clone, Debug)]
enum Action {
    /// Time passes and messages are delivered.
    Run { ms: u64 },
    /// Every node that considers itself the leader appends records.
    Append { records: u8 },
    /// A server crashes. In a power failure, the server also loses its unsynced data.
    Kill { node: u16, power_loss: bool },
    /// A server restarts.
    Start { node: u16 },
    /// The link between two servers fails.
    PartitionLink { first: u16, second: u16 },
    /// All links are restored.
    Heal,
    /// One in-flight message is lost, and another is delivered out of order.
    Shuffle { lost: usize, first: usize },
    /// One server's clock advances while the other clocks are frozen.
    Elapse { node: u16, ms: u64 },
    /// The leader resigns.
    Resign,
    /// An operator adds or removes a voter.
    Reconfigure { node: u16, add: bool },
}

fn actions() -> impl Strategy<Value = Action> {
    let node = 1..6_u16;
    prop_oneof![
        8 => (1..250_u64).prop_map(|ms| Action::Run { ms }),
        6 => (1..5_u8).prop_map(|records| Action::Append { records }),
        3 => (node.clone(), any::<bool>())
            .prop_map(|(node, power_loss)| Action::Kill { node, power_loss }),
        4 => node.clone().prop_map(|node| Action::Start { node }),
        3 => (node.clone(), node.clone())
            .prop_map(|(first, second)| Action::PartitionLink { first, second }),
        2 => prop::strategy::Just(Action::Heal),
        3 => (0..8_usize, 0..8_usize).prop_map(|(lost, first)| Action::Shuffle { lost, first }),
        2 => (node.clone(), 1..200_u64).prop_map(|(node, ms)| Action::Elapse { node, ms }),
        1 => prop::strategy::Just(Action::Resign),
        2 => (node, any::<bool>()).prop_map(|(node, add)| Action::Reconfigure { node, add }),
    ]
}

/// The invariants that are checked after every step.
#[derive(Default)]
struct Invariants {
    monotonic_epoch: MonotonicEpoch,
    monotonic_high_watermark: MonotonicHighWatermark,
    majority_reached_high_watermark: MajorityReachedHighWatermark,
    single_leader: SingleLeader,
    consistent_committed_data: ConsistentCommittedData,
    /// The number of times that each event was emitted.
    counts: BTreeMap<&'static str, u32>,
}

impl Invariants {
    fn verify(&mut self, quorum: &mut Quorum) {
        self.monotonic_epoch.verify(quorum);
        self.monotonic_high_watermark.verify(quorum);
        self.majority_reached_high_watermark.verify(quorum);
        self.single_leader.verify(quorum);
        self.consistent_committed_data.verify(quorum);
        SnapshotAtLogStart::verify(quorum);
        LeaderNeverLoadsSnapshot::verify(quorum);
        assert_eq!(quorum.halts, Some(Vec::new()), "a server halted");
        for event in quorum.events.drain(..) {
            *self.counts.entry(event.fact.name()).or_insert(0) += 1;
        }
    }
}

/// A server's quorum epoch never decreases, even across restarts.
#[derive(Default)]
struct MonotonicEpoch(BTreeMap<ProcessId, LeaderEpoch>);

impl MonotonicEpoch {
    fn verify(&mut self, quorum: &Quorum) {
        for (node, server) in quorum.nodes() {
            let Some(raft) = server.map(|server| &server.raft) else { continue };
            let before = self.0.insert(node, raft.epoch()).unwrap_or_default();
            assert!(
                before <= raft.epoch(),
                "the epoch of {node} decreased from {before} to {}",
                raft.epoch()
            );
        }
    }
}

/// A server's high watermark never decreases, so committed records stay committed.
#[derive(Default)]
struct MonotonicHighWatermark(BTreeMap<ProcessId, Offset>);

impl MonotonicHighWatermark {
    fn verify(&mut self, quorum: &Quorum) {
        for (node, server) in quorum.nodes() {
            let Some(raft) = server.map(|server| &server.raft) else {
                self.0.remove(&node);
                continue;
            };
            let before = self.0.insert(node, raft.committed()).unwrap_or_default();
            assert!(
                before <= raft.committed(),
                "the committed offset of {node} decreased from {before} to {}",
                raft.committed()
            );
        }
    }
}

/// Committed records are stored on the disks of a majority of the voters, according to the leader's
/// voter set at the time of the commit.
#[derive(Default)]
struct MajorityReachedHighWatermark {
    voters: BTreeMap<ProcessId, Vec<VoterKey>>,
    /// Each server's log end offset when it was last seen alive. Everything below that offset is
    /// synced.
    ends: BTreeMap<ProcessId, Offset>,
}

impl MajorityReachedHighWatermark {
    fn verify(&mut self, quorum: &mut Quorum) {
        let alive =
            quorum.nodes().filter_map(|(node, server)| Some((node, server?.raft.end_offset())));
        self.ends.extend(alive);
        for event in &quorum.events {
            match &event.fact {
                Fact::Raft(RaftFact::VotersChanged { voters }) => {
                    self.voters.insert(event.process, voters.voters.clone());
                }
                Fact::Raft(RaftFact::MetadataCommitted { end, .. }) => {
                    let voters = &self.voters[&event.process];
                    let has_record = |key: &&VoterKey| {
                        self.ends.get(&key.voter).is_some_and(|log_end| log_end >= end)
                    };
                    let holders = voters.iter().filter(has_record).count();
                    assert!(
                        holders > voters.len() / 2,
                        "offset {end} was committed on only {holders} of {} voters",
                        voters.len()
                    );
                }
                _ => {}
            }
        }
    }
}

/// At most one leader is elected per epoch.
#[derive(Default)]
struct SingleLeader(BTreeMap<LeaderEpoch, ProcessId>);

impl SingleLeader {
    fn verify(&mut self, quorum: &Quorum) {
        for (node, server) in quorum.nodes() {
            let Some(raft) =
                server.map(|server| &server.raft).filter(|raft| raft.role() == QuorumRole::Leader)
            else {
                continue;
            };
            let leader = *self.0.entry(raft.epoch()).or_insert(node);
            assert_eq!(leader, node, "two lead {}", raft.epoch());
        }
    }
}

/// Every server applies a prefix of the same history.
#[derive(Default)]
struct ConsistentCommittedData(BTreeMap<Offset, Bytes>);

impl ConsistentCommittedData {
    fn verify(&mut self, quorum: &Quorum) {
        for (node, server) in quorum.nodes().filter_map(|(node, server)| Some((node, server?))) {
            for (offset, record) in &server.applied {
                let recorded = self.0.entry(*offset).or_insert_with(|| record.clone());
                assert_eq!(recorded, record, "{node} applied a different record at {offset}");
            }
            let below = self.0.range(..server.applied_end).count();
            assert_eq!(
                server.applied.len(),
                below,
                "{node} missed a record below {}",
                server.applied_end
            );
        }
    }
}

/// A log that does not start at offset 0 starts where a snapshot ends.
struct SnapshotAtLogStart;

impl SnapshotAtLogStart {
    fn verify(quorum: &mut Quorum) {
        let starts: Vec<_> = quorum
            .nodes()
            .filter_map(|(node, server)| Some((node, server?.raft.start_offset())))
            .collect();
        for (node, start) in starts {
            let names = quorum.disk(node).list(DirectoryPath::Log(
                tribunal::ids::LogDirectory::FIRST,
                TopicPartition::METADATA,
            ));
            let has_snapshot = names
                .iter()
                .any(|name| matches!(name, FileName::Snapshot(end, _) if *end == start));
            assert!(
                start == Offset::ZERO || has_snapshot,
                "the log of {node} begins at {start}, where no snapshot ends"
            );
        }
    }
}

/// A leader has all committed records and never needs to load a snapshot.
struct LeaderNeverLoadsSnapshot;

impl LeaderNeverLoadsSnapshot {
    fn verify(quorum: &Quorum) {
        for (node, server) in quorum.nodes().filter_map(|(node, server)| Some((node, server?))) {
            assert_eq!(server.snapshots_while_leading, 0, "{node} loaded a snapshot while it led");
        }
    }
}

/// The state of a running test case.
struct TestRun {
    quorum: Quorum,
    invariants: Invariants,
    written: u32,
}

impl TestRun {
    fn new(voters: u16, seed: u64) -> Self {
        let mut quorum = quorum(voters, Choices::new(seed, Randomness::Seeded, &[]));
        quorum.settings.config.snapshot_record_bytes = 600;
        quorum.settings.config.metadata_log_segment_bytes = 1_024;
        quorum.settings.config.quorum_fetch_snapshot_max_bytes = 256;
        for number in 1..=5 {
            quorum.start(ProcessId::Controller(number));
        }
        let mut invariants = Invariants::default();
        invariants.verify(&mut quorum);
        Self { quorum, invariants, written: 0 }
    }

    fn apply(&mut self, action: &Action) {
        let quorum = &mut self.quorum;
        let server = ProcessId::Controller;
        match *action {
            Action::Run { ms } => {
                for _ in 0..ms.div_ceil(10) {
                    self.quorum.run(Duration::from_millis(10.min(ms)));
                    self.invariants.verify(&mut self.quorum);
                }
            }
            Action::Append { records } => {
                for number in 1..=5 {
                    let texts: Vec<String> = (0..records)
                        .map(|nth| format!("{number}/{}/{nth}", self.written))
                        .collect();
                    quorum.append(
                        server(number),
                        &texts.iter().map(String::as_str).collect::<Vec<_>>(),
                    );
                    self.written += 1;
                }
            }
            Action::Kill { node, power_loss: true } => {
                quorum.kill(server(node), false);
                quorum.disk(server(node)).lose_power_keeping(|_| 0);
            }
            Action::Kill { node, power_loss: false } => quorum.kill(server(node), true),
            Action::Start { node } if quorum.raft(server(node)).is_none() => {
                quorum.start(server(node));
            }
            Action::Start { .. } => {}
            Action::PartitionLink { first, second } => {
                quorum.partition_link(server(first), server(second));
            }
            Action::Heal => quorum.heal(),
            Action::Shuffle { lost, first } => {
                if !quorum.in_flight.is_empty() {
                    let index = lost % quorum.in_flight.len();
                    quorum.in_flight.remove(index);
                }
                if !quorum.in_flight.is_empty() {
                    let envelope = quorum.in_flight.remove(first % quorum.in_flight.len());
                    quorum.deliver(envelope);
                }
            }
            Action::Elapse { node, ms } => quorum.elapse(server(node), Duration::from_millis(ms)),
            Action::Resign => {
                if let Some(leader) = quorum.leader() {
                    quorum.with_raft(leader, tribunal::raft::RaftNode::resign);
                }
            }
            Action::Reconfigure { node, add } => {
                let voter = VoterKey { voter: server(node), directory: None };
                // Never remove the leader of a two-voter quorum. If that leader crashed before
                // replicating its own removal, it could no longer be a candidate. The other voter
                // would still need the old leader's vote to win an election.
                let is_allowed = |leader: &ProcessId| {
                    add || voter.voter != *leader
                        || quorum.raft(*leader).is_some_and(|raft| raft.voters().len() > 2)
                };
                if let Some(leader) = quorum.leader().filter(is_allowed) {
                    let request = if add {
                        AddRaftVoterRequest { voter }.into()
                    } else {
                        RemoveRaftVoterRequest { voter }.into()
                    };
                    quorum.send_request_now(leader, request);
                }
            }
        }
        self.invariants.verify(&mut self.quorum);
    }

    /// Heals all faults and asserts that one leader emerges and that all servers agree on every
    /// committed record.
    fn heal_and_verify(&mut self) {
        self.quorum.heal();
        for number in 1..=5 {
            if self.quorum.raft(ProcessId::Controller(number)).is_none() {
                self.quorum.start(ProcessId::Controller(number));
            }
        }
        for _ in 0..40 {
            self.quorum.run(Duration::from_millis(50));
            self.invariants.verify(&mut self.quorum);
        }
        let leader = self.quorum.leader().expect("the quorum eventually elects a leader");
        self.quorum.append(leader, &["last"]);
        self.quorum.run(Duration::from_millis(300));
        self.invariants.verify(&mut self.quorum);
        let end = self.quorum.node(leader).expect("the leader is running").applied_end;
        for (node, server) in self.quorum.nodes() {
            let server = server.expect("every node is running");
            assert_eq!(server.applied_end, end, "{node} has not caught up");
            assert_eq!(
                server.applied.last().map(|(_, record)| record.as_ref()),
                Some(b"last".as_slice())
            );
        }
    }
}

proptest! {
    #![proptest_config(cases(quick_or(20, 250)))]

    #[test]
    fn quorum_keeps_invariants_and_recovers(
        voters in 1..6_u16,
        seed in any::<u64>(),
        actions in prop::collection::vec(actions(), 1..60),
    ) {
        let mut test_run = TestRun::new(voters, seed);
        for action in &actions {
            test_run.apply(action);
        }
        test_run.heal_and_verify();
    }
}

/// Guards against vacuous tests by checking that the generated cases, taken together, trigger every
/// kind of failure.
#[test]
fn generated_cases_cover_every_quorum_event() {
    let mut runner = TestRunner::new(cases(1));
    let strategy = (1..6_u16, any::<u64>(), prop::collection::vec(actions(), 60));
    let mut totals: BTreeMap<&'static str, u32> = BTreeMap::new();
    for _ in 0..40 {
        let (voters, seed, actions) =
            strategy.new_tree(&mut runner).expect("the strategy has no filter").current();
        let mut test_run = TestRun::new(voters, seed);
        for action in &actions {
            test_run.apply(action);
        }
        for (name, count) in test_run.invariants.counts {
            *totals.entry(name).or_insert(0) += count;
        }
    }
    let expected = [
        "QuorumLeaderElected",
        "MetadataCommitted",
        "VoteCast",
        "VoteRefused",
        "QuorumLeaderResigned",
        "SnapshotTaken",
        "SnapshotInstalled",
        "VoterCaughtUp",
        "VotersChanged",
        "LogTruncated",
        "LogStartAdvanced",
        "SegmentRolled",
    ];
    let missed: Vec<_> = expected.iter().filter(|name| !totals.contains_key(**name)).collect();
    assert!(missed.is_empty(), "events that never occurred: {missed:?}; counts: {totals:?}");
}
