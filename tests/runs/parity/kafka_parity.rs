//! Reproduces situations that were measured on Apache Kafka 4.3.0 with three brokers and a
//! controller on one machine. Each test asserts that a simulated client sees what a real client
//! saw, within the measured range.
//!
//! The scenarios are in `tests/as-kafka`. To view one, run
//! `tribunal run tests/as-kafka/NAME.toml --all`.
mod client_stats;

use client_stats::{ClientStats, client_events, measure};
use tribunal::error::ErrorCode;
use tribunal::event::{
    ApiKey, ClientFact, ControllerFact, Event, Fact, LogFact, RaftFact, ReplicaFact, WorldFact,
};
use tribunal::ids::{BrokerId, Offset, ProcessId, TopicId};
use tribunal::scenario::Scenario;
use tribunal::time::{Duration, Instant};
use tribunal::trial::Trial;
use tribunal_tests::first_or_all;

/// The number of seeds, which is enough to expose a race that occurs in half of all runs.
const SEEDS: std::ops::RangeInclusive<u64> = 1..=8;

fn seconds(tenths: u64) -> Duration {
    Duration::from_millis(tenths * 100)
}

fn for_each_seed(name: &str, check: impl Fn(&ClientStats, &str)) {
    for seed in first_or_all(SEEDS) {
        check(&measure(name, seed, &[]), &format!("{name}, seed {seed}"));
    }
}

#[test]
fn clients_fail_over_after_leader_crash() {
    for_each_seed("killed-leader", |stats, run| {
        // The 9 s broker session must expire first. On Kafka, writes resumed after 8.8 to 10.0 s.
        assert!(
            stats.longest_pause > seconds(60) && stats.longest_pause < seconds(100),
            "{run}: {:?}",
            stats.longest_pause
        );
        assert_eq!((stats.failed, stats.unknown), (0, 0), "{run}");
    });
}

/// An idle controller writes a record every 500 ms, so a quorum with stalled disks soon loses its
/// leader.
#[test]
fn idle_controllers_detect_stalled_disks() {
    for_each_seed("idle-controllers", |stats, run| {
        let elected = stats
            .events
            .iter()
            .rfind(|event| matches!(event.fact, Fact::Raft(RaftFact::QuorumLeaderElected { .. })));
        assert!(
            elected.is_some_and(|event| event.at > Instant(20_000_000)),
            "{run}: no quorum election followed the disk stall"
        );
    });
}

#[test]
fn topic_with_manual_assignment_is_created_once_brokers_register() {
    let text = "name = \"named\"\nduration = \"8s\"\nprofile = \"kafka\"\n[cluster]\nbrokers = 3\n\
                controllers = 3\n[[topics]]\nname = \"orders\"\nassignment = [[1, 2, 3]]\n";
    let scenario = Scenario::read(text, "named.toml").unwrap_or_else(|error| panic!("{error}"));
    for seed in 1..=80 {
        let outcome = Trial::new(&scenario).run(seed);
        let events = outcome.trace.expect("the run kept its trace").events;
        let is_created = |event: &Event| {
            matches!(event.fact, Fact::Controller(ControllerFact::TopicCreated { .. }))
        };
        assert!(events.iter().any(is_created), "seed {seed}");
    }
}

#[test]
fn controlled_shutdown_barely_pauses_clients() {
    for_each_seed("orderly-stops", |stats, run| {
        assert!(stats.longest_pause < seconds(7), "{run}: {:?}", stats.longest_pause);
        assert_eq!((stats.failed, stats.unknown), (0, 0), "{run}");
    });
}

#[test]
fn leader_resumes_acknowledging_after_all_followers_are_fenced_at_once() {
    for_each_seed("followers-fenced-together", |stats, run| {
        assert!(stats.longest_pause < seconds(100), "{run}: {:?}", stats.longest_pause);
        assert_eq!((stats.failed, stats.unknown), (0, 0), "{run}");
    });
}

#[test]
fn follower_rejoins_isr_when_leader_log_starts_mid_batch() {
    for_each_seed("start-inside-a-batch", |stats, run| {
        let is_full_isr = |fact: &Fact| {
            matches!(
                fact,
                Fact::Replica(ReplicaFact::IsrAdopted { isr, .. }) if isr.len() == 3
            )
        };
        let rejoined = stats
            .events
            .iter()
            .find(|event| event.at > Instant(20_000_000) && is_full_isr(&event.fact));
        assert!(
            rejoined.is_some_and(|event| event.at < Instant(22_000_000)),
            "{run}: b3 rejoins the ISR between 20 s and 22 s"
        );
    });
}

/// Returns the offset at which a client starts reading each topic. A recreated topic counts as a
/// separate topic.
fn first_reads(stats: &ClientStats, client: u16) -> Vec<u64> {
    let mut first_offsets: Vec<(TopicId, Offset)> = Vec::new();
    for event in stats.events.iter().filter(|event| event.process == ProcessId::Client(client)) {
        let Fact::Client(ClientFact::PollReturned { poll }) = &event.fact else { continue };
        let Some(record) = poll.records.first() else { continue };
        if first_offsets.iter().all(|(seen_topic, _)| *seen_topic != poll.partition.topic) {
            first_offsets.push((poll.partition.topic, record.offset));
        }
    }
    first_offsets.into_iter().map(|(_, offset)| offset.0).collect()
}

#[test]
fn recreated_topic_receives_pending_sends() {
    for_each_seed("topic-made-again", |stats, run| {
        // Writes pause for the 2 s in which the topic does not exist, and then until the next
        // metadata refresh.
        assert!(stats.longest_pause < seconds(35), "{run}: {:?}", stats.longest_pause);
        assert_eq!((stats.failed, stats.unknown), (0, 0), "{run}");
        let [first, after_recreation] = first_reads(stats, 3)[..] else {
            panic!("{run}: expected reads from two topics")
        };
        assert_eq!(
            (first, after_recreation),
            (0, 0),
            "{run}: a KIP-848 consumer starts each topic at offset 0"
        );
        // A classic consumer commits an offset from the deleted topic after the topic has been
        // recreated. The consumer then starts reading at the end of the new topic.
        let [first, after_recreation] = first_reads(stats, 2)[..] else {
            panic!("{run}: expected reads from two topics")
        };
        assert!(
            first == 0 && after_recreation <= 24,
            "{run}: a classic consumer starts at {first} and {after_recreation}"
        );
    });
}

#[test]
fn repeated_reassignment_can_be_canceled() {
    for_each_seed("move-asked-twice", |stats, run| {
        let mut changes = stats.events.iter().filter_map(|event| match &event.fact {
            Fact::Controller(ControllerFact::PartitionChanged { now, .. }) => {
                Some(now.replicas.clone())
            }
            _ => None,
        });
        assert_eq!(changes.next_back(), Some(vec![BrokerId(1), BrokerId(2)]), "{run}");
    });
}

#[test]
fn rejected_election_is_not_retried() {
    for_each_seed("election-refused", |stats, run| {
        let responses = client_events(&stats.events).filter_map(|(at, fact)| match fact {
            ClientFact::AdminAnswered { api, code } if at > Instant::ZERO.plus(seconds(100)) => {
                Some((at, *api, *code))
            }
            _ => None,
        });
        let responses: Vec<_> = responses.collect();
        let [(elected, ApiKey::ElectLeaders, code), (created, ApiKey::CreateTopics, None)] =
            responses.as_slice()
        else {
            panic!("{run}: {responses:?}")
        };
        assert_eq!(*code, Some(ErrorCode::PreferredLeaderNotAvailable), "{run}");
        assert!(
            *elected < Instant::ZERO.plus(seconds(121))
                && *created < Instant::ZERO.plus(seconds(135)),
            "{run}: {responses:?}"
        );
    });
}

#[test]
fn acks_0_producer_finds_new_leader() {
    for_each_seed("no-acks-and-a-new-leader", |stats, run| {
        let is_append =
            |event: &&Event| matches!(event.fact, Fact::Log(LogFact::RecordsAppended { .. }));
        let last_appended = stats.events.iter().filter(is_append).map(|event| event.at).max();
        assert!(
            last_appended > Some(Instant::ZERO.plus(seconds(135))),
            "{run}: writes continue after the leader change"
        );
    });
}

#[test]
fn writes_resume_promptly_if_follower_restarts_within_session_timeout() {
    for_each_seed("follower-back-within-its-session", |stats, run| {
        // The broker restarts after 3 s. On Apache Kafka, writes paused for 3.0 to 5.6 s, including
        // the broker's startup time.
        assert!(stats.longest_pause < seconds(56), "{run}: {:?}", stats.longest_pause);
    });
}

#[test]
fn broker_halts_after_registration_timeout() {
    let stats = measure("start-without-controllers", 1, &[]);
    let halted = stats
        .events
        .iter()
        .find(|event| matches!(event.fact, Fact::World(WorldFact::ProcessHalted { .. })));
    let halted = halted.map(|event| (event.process, event.at));
    assert_eq!(
        halted,
        Some((ProcessId::Broker(BrokerId(3)), Instant::ZERO.plus(seconds(700)))),
        "b3 halts 60 s after it starts at 10 s"
    );
}

#[test]
fn follower_backs_off_twice_after_rejected_fetch_before_it_truncates() {
    // Apache Kafka loses 575 to 918 of the 1,000 records. Apart from the earliest records,
    // everything written between the two leader changes is lost.
    let stats = measure("follower-rests-twice", 6, &[]);
    let truncations = stats.events.iter().filter_map(|event| match &event.fact {
        Fact::Log(LogFact::LogTruncated { from, to, .. }) => Some(from.0 - to.0),
        _ => None,
    });
    assert!(truncations.max() > Some(500), "{:?}", stats.acknowledged);
}

#[test]
fn simultaneous_kip_848_joins_take_two_heartbeats() {
    for_each_seed("twelve-join-together", |stats, run| {
        let mut served: Vec<ProcessId> = Vec::new();
        let mut complete = None;
        for event in &stats.events {
            if let Fact::Client(ClientFact::PartitionsAssigned { partitions, .. }) = &event.fact
                && !partitions.is_empty()
                && !served.contains(&event.process)
            {
                served.push(event.process);
                complete = complete.or((served.len() == 12).then_some(event.at));
            }
        }
        // The members join at 3 s, and Kafka assigns a partition to the last member 11 to 12 s
        // later.
        let complete = complete.unwrap_or_else(|| {
            panic!("{run}: only {} of 12 members have a partition", served.len())
        });
        assert!(
            complete > Instant::ZERO.plus(seconds(120))
                && complete < Instant::ZERO.plus(seconds(155)),
            "{run}: {complete:?}"
        );
    });
}

/// Returns the lengths of the second and third streaks. A streak is a sequence of consecutive
/// keyless records sent to the same partition.
fn keyless_streaks(linger: &str) -> Vec<usize> {
    let stats = measure("keyless", 1, &[("producer.p1.linger.ms", linger)]);
    let sends = client_events(&stats.events).filter_map(|(_, fact)| match fact {
        ClientFact::SendInvoked { partition, .. } => Some(*partition),
        _ => None,
    });
    let partitions: Vec<_> = sends.collect();
    let runs: Vec<usize> =
        partitions.chunk_by(|previous, next| previous == next).map(<[_]>::len).collect();
    // Skip the first streak of records, because the producer's buffer is still empty at that point.
    // In later streaks, the linger time may expire while a batch is open.
    runs.get(1..3).unwrap_or_default().to_vec()
}

#[test]
fn keyless_records_switch_partition_after_batch_size() {
    // The partitioner may pick the same partition twice in a row, which doubles the number of
    // consecutive records sent to that partition.
    for (linger, measured) in [("0", 97..=135), ("50", 147..=153), ("1000", 286..=294)] {
        let runs = keyless_streaks(linger);
        let is_as_measured = |run: &usize| measured.contains(run) || measured.contains(&(run / 2));
        assert!(
            runs.len() == 2 && runs.iter().all(is_as_measured),
            "linger.ms={linger}: {runs:?}, {measured:?} in Kafka"
        );
    }
}

#[test]
fn oversized_batch_is_split_and_reordered() {
    let stats = measure("too-large-a-batch", 1, &[]);
    let sizes = stats.events.iter().filter_map(|event| match &event.fact {
        Fact::Log(LogFact::RecordsAppended { batch, .. })
            if event.process == ProcessId::Broker(BrokerId(1)) =>
        {
            Some(batch.records.len())
        }
        _ => None,
    });
    let sizes: Vec<usize> = sizes.collect();
    let mut sorted = sizes.clone();
    sorted.sort_unstable();
    assert_eq!((sorted, stats.acknowledged), (vec![1, 1, 2, 4, 4, 4, 4], 20), "{sizes:?}");
    assert_eq!(sizes.first(), Some(&2), "the last part of the split batch is appended first");
}

#[test]
fn broker_with_stalled_disk_stays_registered() {
    for_each_seed("disk-stands-still", |stats, run| {
        let fenced = stats.events.iter().filter(|event| {
            matches!(event.fact, Fact::Controller(ControllerFact::BrokerFenced { .. }))
        });
        assert_eq!(fenced.count(), 0, "{run}: the broker keeps sending heartbeats");
        assert!(
            stats.longest_pause > seconds(200),
            "{run}: the stalled leader blocked writes for only {:?}",
            stats.longest_pause
        );
        assert!(stats.acknowledged > 900, "{run}: writes resume when the disk recovers");
    });
}

/// Until the old leader reconnects, it acknowledges acks=1 writes that the new leader lacks. With
/// Apache Kafka on a busy machine, this window lasted 341 ms.
#[test]
fn old_leader_keeps_leading_after_pause_until_it_reconnects_to_controller() {
    let text = "name = \"thawed\"\nduration = \"30s\"\nprofile = \"kafka\"\n[cluster]\n\
                brokers = 3\n[[topics]]\nname = \"orders\"\nassignment = [[1, 2, 3]]\n\
                [[faults]]\nat = \"10s\"\npause = \"b1\"\nresume-after = \"15s\"\n";
    let scenario = Scenario::read(text, "thawed.toml").unwrap_or_else(|error| panic!("{error}"));
    for seed in SEEDS {
        let outcome = Trial::new(&scenario).run(seed);
        let events = outcome.trace.expect("the run kept its trace").events;
        let at = |predicate: fn(&Fact) -> bool| {
            let broker_events =
                events.iter().filter(|event| event.process == ProcessId::Broker(BrokerId(1)));
            broker_events
                .rev()
                .find(|event| predicate(&event.fact))
                .expect("b1 has a matching event")
                .at
        };
        let resumed = at(|fact| matches!(fact, Fact::World(WorldFact::ProcessResumed {})));
        let follows = at(|fact| matches!(fact, Fact::Replica(ReplicaFact::BecameFollower { .. })));
        let time_as_leader = follows.since(resumed);
        assert!(
            time_as_leader > Duration::from_millis(50)
                && time_as_leader < Duration::from_millis(350),
            "seed {seed}: {time_as_leader:?}"
        );
    }
}
