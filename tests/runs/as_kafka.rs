//! Reproduces situations that were measured on Apache Kafka 4.3.0 with three brokers and a controller on one machine. Each test
//! asserts that a simulated client sees what a real client saw, within the measured range.
//!
//! The scenarios are in `tests/as-kafka`. To view one, run `tribunal run tests/as-kafka/NAME.toml --all`.
mod lived;

use lived::{Lived, clients, lived};
use tribunal::error::ErrorCode;
use tribunal::event::{ApiKey, ClientFact, ControllerFact, Event, Fact, LogFact, RaftFact, ReplicaFact, WorldFact};
use tribunal::ids::{BrokerId, Offset, ProcessId, TopicId};
use tribunal::scenario::Scenario;
use tribunal::time::{Duration, Instant};
use tribunal::trial::Trial;

/// The number of seeds, which is enough to expose a race that occurs in half of all runs.
const SEEDS: std::ops::RangeInclusive<u64> = 1..=8;

fn seconds(tenths: u64) -> Duration {
    Duration::from_millis(tenths * 100)
}

fn each(name: &str, check: impl Fn(&Lived, &str)) {
    for seed in SEEDS {
        check(&lived(name, seed, &[]), &format!("{name}, seed {seed}"));
    }
}

#[test]
fn a_killed_leader_s_clients_go_on_with_the_next_leader() {
    each("killed-leader", |lived, run| {
        // The 9 s broker session must expire first. On Kafka, writes resumed after 8.8 to 10.0 s.
        assert!(lived.longest_pause > seconds(60) && lived.longest_pause < seconds(100), "{run}: {:?}", lived.longest_pause);
        assert_eq!((lived.failed, lived.unknown), (0, 0), "{run}");
    });
}

/// An idle controller writes a record every 500 ms, so a quorum with stalled disks soon loses its leader.
#[test]
fn controllers_notice_that_their_disks_stand_still_although_nobody_asks_them_anything() {
    each("idle-controllers", |lived, run| {
        let elected = lived.events.iter().rfind(|event| matches!(event.fact, Fact::Raft(RaftFact::QuorumLeaderElected { .. })));
        assert!(elected.is_some_and(|event| event.at > Instant(20_000_000)), "{run}: nobody has noticed");
    });
}

#[test]
fn a_topic_with_named_replicas_is_made_when_they_have_registered() {
    let text = "name = \"named\"\nduration = \"8s\"\nprofile = \"kafka\"\n[cluster]\nbrokers = 3\ncontrollers = 3\n\
                [[topics]]\nname = \"orders\"\nassignment = [[1, 2, 3]]\n";
    let scenario = Scenario::read(text, "named.toml").unwrap_or_else(|mistake| panic!("{mistake}"));
    for seed in 1..=80 {
        let outcome = Trial::of(&scenario).run(seed);
        let events = outcome.trace.expect("it was kept").events;
        let is_made = |event: &Event| matches!(event.fact, Fact::Controller(ControllerFact::TopicCreated { .. }));
        assert!(events.iter().any(is_made), "seed {seed}");
    }
}

#[test]
fn an_orderly_stop_is_hardly_noticed() {
    each("orderly-stops", |lived, run| {
        assert!(lived.longest_pause < seconds(7), "{run}: {:?}", lived.longest_pause);
        assert_eq!((lived.failed, lived.unknown), (0, 0), "{run}");
    });
}

#[test]
fn a_leader_whose_followers_are_fenced_together_acknowledges_alone() {
    each("followers-fenced-together", |lived, run| {
        assert!(lived.longest_pause < seconds(100), "{run}: {:?}", lived.longest_pause);
        assert_eq!((lived.failed, lived.unknown), (0, 0), "{run}");
    });
}

#[test]
fn a_follower_whose_leader_starts_inside_a_batch_replicates_again() {
    each("start-inside-a-batch", |lived, run| {
        let is_whole = |fact: &Fact| matches!(fact, Fact::Replica(ReplicaFact::IsrAdopted { isr, .. }) if isr.len() == 3);
        let back = lived.events.iter().find(|event| event.at > Instant(20_000_000) && is_whole(&event.fact));
        assert!(back.is_some_and(|event| event.at < Instant(22_000_000)), "{run}: b3 comes back at 20 s");
    });
}

/// Returns the offset at which a client starts reading each topic. A recreated topic counts as a separate topic.
fn first_reads(lived: &Lived, client: u16) -> Vec<u64> {
    let mut firsts: Vec<(TopicId, Offset)> = Vec::new();
    for event in lived.events.iter().filter(|event| event.process == ProcessId::Client(client)) {
        let Fact::Client(ClientFact::PollReturned { poll }) = &event.fact else { continue };
        let Some(record) = poll.records.first() else { continue };
        if firsts.iter().all(|(known, _)| *known != poll.partition.topic) {
            firsts.push((poll.partition.topic, record.offset));
        }
    }
    firsts.into_iter().map(|(_, offset)| offset.0).collect()
}

#[test]
fn a_topic_that_is_made_again_gets_what_was_sent_meanwhile() {
    each("topic-made-again", |lived, run| {
        // Writes pause for the 2 s in which the topic does not exist, and then until the next metadata refresh.
        assert!(lived.longest_pause < seconds(35), "{run}: {:?}", lived.longest_pause);
        assert_eq!((lived.failed, lived.unknown), (0, 0), "{run}");
        let [first, again] = first_reads(lived, 3)[..] else { panic!("{run}: two topics are read") };
        assert_eq!((first, again), (0, 0), "{run}: a reader of the consumer protocol begins each topic at its start");
        // A classic consumer commits an offset from the deleted topic after the topic has been recreated. The consumer then starts
        // reading at the end of the new topic.
        let [first, again] = first_reads(lived, 2)[..] else { panic!("{run}: two topics are read") };
        assert!(first == 0 && again <= 24, "{run}: a classic reader begins at {first} and {again}");
    });
}

#[test]
fn a_move_that_was_asked_for_twice_can_be_taken_back() {
    each("move-asked-twice", |lived, run| {
        let mut changes = lived.events.iter().filter_map(|event| match &event.fact {
            Fact::Controller(ControllerFact::PartitionChanged { now, .. }) => Some(now.replicas.clone()),
            _ => None,
        });
        assert_eq!(changes.next_back(), Some(vec![BrokerId(1), BrokerId(2)]), "{run}");
    });
}

#[test]
fn an_election_that_is_refused_is_not_repeated() {
    each("election-refused", |lived, run| {
        let answers = clients(&lived.events).filter_map(|(at, fact)| match fact {
            ClientFact::AdminAnswered { api, code } if at > Instant::ZERO.plus(seconds(100)) => Some((at, *api, *code)),
            _ => None,
        });
        let answers: Vec<_> = answers.collect();
        let [(elected, ApiKey::ElectLeaders, code), (created, ApiKey::CreateTopics, None)] = answers.as_slice() else {
            panic!("{run}: {answers:?}")
        };
        assert_eq!(*code, Some(ErrorCode::PreferredLeaderNotAvailable), "{run}");
        assert!(*elected < Instant::ZERO.plus(seconds(121)) && *created < Instant::ZERO.plus(seconds(135)), "{run}: {answers:?}");
    });
}

#[test]
fn a_producer_without_acks_finds_the_new_leader() {
    each("no-acks-and-a-new-leader", |lived, run| {
        let is_append = |event: &&Event| matches!(event.fact, Fact::Log(LogFact::RecordsAppended { .. }));
        let last_appended = lived.events.iter().filter(is_append).map(|event| event.at).max();
        assert!(
            last_appended > Some(Instant::ZERO.plus(seconds(135))),
            "{run}: it writes to the end, not only until the leader moved"
        );
    });
}

#[test]
fn a_follower_that_is_back_within_its_session_replicates_at_once() {
    each("follower-back-within-its-session", |lived, run| {
        // The broker restarts after 3 s. On Apache Kafka, writes paused for 3.0 to 5.6 s, including the broker's startup time.
        assert!(lived.longest_pause < seconds(56), "{run}: {:?}", lived.longest_pause);
    });
}

#[test]
fn a_broker_that_cannot_register_for_a_minute_ends_itself() {
    let lived = lived("start-without-controllers", 1, &[]);
    let halted = lived.events.iter().find(|event| matches!(event.fact, Fact::World(WorldFact::ProcessHalted { .. })));
    let halted = halted.map(|event| (event.process, event.at));
    assert_eq!(halted, Some((ProcessId::Broker(BrokerId(3)), Instant::ZERO.plus(seconds(700)))), "60 s after its start at 10 s");
}

#[test]
fn a_follower_that_was_refused_and_must_truncate_rests_twice() {
    // Apache Kafka loses 575 to 918 of the 1,000 records. Apart from the earliest records, everything written between the two
    // leader changes is lost.
    let lived = lived("follower-rests-twice", 6, &[]);
    let cut = lived.events.iter().filter_map(|event| match &event.fact {
        Fact::Log(LogFact::LogTruncated { from, to, .. }) => Some(from.0 - to.0),
        _ => None,
    });
    assert!(cut.max() > Some(500), "{:?}", lived.acknowledged);
}

#[test]
fn members_of_the_consumer_protocol_that_join_together_wait_for_two_heartbeats() {
    each("twelve-join-together", |lived, run| {
        let mut served: Vec<ProcessId> = Vec::new();
        let mut complete = None;
        for event in &lived.events {
            if let Fact::Client(ClientFact::PartitionsAssigned { partitions, .. }) = &event.fact
                && !partitions.is_empty()
                && !served.contains(&event.process)
            {
                served.push(event.process);
                complete = complete.or((served.len() == 12).then_some(event.at));
            }
        }
        // The members join at 3 s, and Kafka assigns a partition to the last member 11 to 12 s later.
        let complete = complete.unwrap_or_else(|| panic!("{run}: {} of 12 have a partition", served.len()));
        assert!(complete > Instant::ZERO.plus(seconds(120)) && complete < Instant::ZERO.plus(seconds(155)), "{run}: {complete:?}");
    });
}

/// Returns the lengths of the second and third streaks. A streak is a sequence of consecutive keyless records sent to the
/// same partition.
fn runs_of_keyless_records(linger: &str) -> Vec<usize> {
    let lived = lived("keyless", 1, &[("producer.p1.linger.ms", linger)]);
    let sends = clients(&lived.events).filter_map(|(_, fact)| match fact {
        ClientFact::SendInvoked { partition, .. } => Some(*partition),
        _ => None,
    });
    let partitions: Vec<_> = sends.collect();
    let runs: Vec<usize> = partitions.chunk_by(|one, next| one == next).map(<[_]>::len).collect();
    // Skip the first streak of records, because the producer's buffer is still empty at that point. In later streaks, the linger
    // time may expire while a batch is open.
    runs.get(1..3).unwrap_or_default().to_vec()
}

#[test]
fn keyless_records_leave_a_partition_after_a_batch_size() {
    // The partitioner may pick the same partition twice in a row, which doubles the number of consecutive records sent to that
    // partition.
    for (linger, measured) in [("0", 97..=135), ("50", 147..=153), ("1000", 286..=294)] {
        let runs = runs_of_keyless_records(linger);
        let is_as_measured = |run: &usize| measured.contains(run) || measured.contains(&(run / 2));
        assert!(runs.len() == 2 && runs.iter().all(is_as_measured), "linger.ms={linger}: {runs:?}, {measured:?} in Kafka");
    }
}

#[test]
fn too_large_a_batch_is_stored_in_seven_pieces_out_of_order() {
    let lived = lived("too-large-a-batch", 1, &[]);
    let sizes = lived.events.iter().filter_map(|event| match &event.fact {
        Fact::Log(LogFact::RecordsAppended { batch, .. }) if event.process == ProcessId::Broker(BrokerId(1)) => {
            Some(batch.records.len())
        }
        _ => None,
    });
    let sizes: Vec<usize> = sizes.collect();
    let mut sorted = sizes.clone();
    sorted.sort_unstable();
    assert_eq!((sorted, lived.acknowledged), (vec![1, 1, 2, 4, 4, 4, 4], 20), "{sizes:?}");
    assert_eq!(sizes.first(), Some(&2), "the last piece fits first");
}

#[test]
fn a_broker_whose_disk_stands_still_stays_registered() {
    each("disk-stands-still", |lived, run| {
        let fenced =
            lived.events.iter().filter(|event| matches!(event.fact, Fact::Controller(ControllerFact::BrokerFenced { .. })));
        assert_eq!(fenced.count(), 0, "{run}: its heartbeats go on");
        assert!(lived.longest_pause > seconds(200), "{run}: {:?}: it leads, and can write nothing", lived.longest_pause);
        assert!(lived.acknowledged > 900, "{run}: it goes on when the disk does");
    });
}

/// Until the old leader reconnects, it acknowledges acks=1 writes that the new leader lacks. With Apache Kafka on a busy machine,
/// this window lasted 341 ms.
#[test]
fn a_leader_that_stood_still_leads_until_it_has_another_connection_to_the_controller() {
    let text = "name = \"thawed\"\nduration = \"30s\"\nprofile = \"kafka\"\nedition = 2\n[cluster]\nbrokers = 3\n\
                [[topics]]\nname = \"orders\"\nassignment = [[1, 2, 3]]\n\
                [[faults]]\nat = \"10s\"\npause = \"b1\"\nresume-after = \"15s\"\n";
    let scenario = Scenario::read(text, "thawed.toml").unwrap_or_else(|mistake| panic!("{mistake}"));
    for seed in SEEDS {
        let outcome = Trial::of(&scenario).run(seed);
        let events = outcome.trace.expect("it was kept").events;
        let at = |is_meant: fn(&Fact) -> bool| {
            let of_broker = events.iter().filter(|event| event.process == ProcessId::Broker(BrokerId(1)));
            of_broker.rev().find(|event| is_meant(&event.fact)).expect("it happens once").at
        };
        let resumed = at(|fact| matches!(fact, Fact::World(WorldFact::ProcessResumed {})));
        let follows = at(|fact| matches!(fact, Fact::Replica(ReplicaFact::BecameFollower { .. })));
        let led = follows.since(resumed);
        assert!(led > Duration::from_millis(50) && led < Duration::from_millis(350), "seed {seed}: {led:?}");
    }
}
