//! Reproduces network faults that were measured on Apache Kafka 4.3.0, using three Linux 6.18
//! machines, acks=all producers, and one leader per machine. Each test compares the longest write
//! stall on any partition with the measured value.
//!
//! The cluster and its clients are defined in `tests/as-kafka/network.toml`, and each test adds its
//! own fault.
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use tribunal::event::{ClientFact, CloseReason, Event, Fact, NetworkFact, RaftFact, ReplicaFact};
use tribunal::ids::{BrokerId, ProcessId, TopicPartition};
use tribunal::time::{Duration, Instant};
use tribunal_tests::{first_or_all, run_text};

/// The time at which each fault is injected. The leaders check their ISRs every 15 s, and the fault
/// starts between two of those checks.
const FAULT_TIME: &str = "38s";

fn run(text: &str, seed: u64) -> Vec<Event> {
    let outcome = run_text(text, seed);
    outcome.trace.expect("the run kept its trace").events
}

/// Runs the scenario with the given faults, where `seconds` is the duration of the longest fault.
/// In a fault's text, `K` stands for the active controller's machine, and `A` and `B` stand for the
/// other machines. If `is_combined` is true, each broker is also a controller, so a network
/// partition affects both roles.
fn with_faults(faults: &[&str], seconds: u64, is_combined: bool, seed: u64) -> Vec<Event> {
    let path = format!("{}/as-kafka/network.toml", env!("CARGO_MANIFEST_DIR"));
    let combined = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{path}: {error}"));
    // With the same seed, both runs are identical until the fault fires.
    let fault_free: Vec<&str> = combined.lines().filter(|line| !line.starts_with("load")).collect();
    let fault_free = run(&fault_free.join("\n").replace("\"150s\"", "\"6s\""), seed);
    let elected = fault_free
        .iter()
        .rev()
        .find(|event| matches!(event.fact, Fact::Raft(RaftFact::QuorumLeaderElected { .. })));
    let k = elected.expect("a controller is elected").process;
    let mut others = (1..=3).map(|id| ProcessId::Broker(BrokerId(id))).filter(|other| *other != k);
    let (a, b) = (
        others.next().expect("there are two other brokers"),
        others.next().expect("there are two other brokers"),
    );
    let substitute_names = |fault: &str| {
        let names = [("K", k), ("A", a), ("B", b)];
        names.iter().fold(fault.to_owned(), |text, (placeholder, machine)| {
            text.replace(placeholder, &format!("\"{machine}\""))
        })
    };
    let faults: String = faults
        .iter()
        .map(|fault| format!("\n[[faults]]\nat = \"{FAULT_TIME}\"\n{}\n", substitute_names(fault)))
        .collect();
    let text = if is_combined { combined } else { combined.replace("combined = true\n", "") };
    // Writes can stall for up to twice the duration of a network partition, but they resume within
    // 30 s after the network heals.
    let end = 38 + seconds + seconds.min(30) + 10;
    let text = text
        .replace("\"150s\"", &format!("\"{end}s\""))
        .replace("\"140s\"", &format!("\"{}s\"", end - 1));
    run(&format!("{text}{faults}"), seed)
}

/// Returns each partition's longest period without an acknowledged write.
fn write_stalls(events: &[Event]) -> Vec<Duration> {
    let mut partitions: BTreeMap<TopicPartition, (Instant, Duration)> = BTreeMap::new();
    for event in events {
        let Fact::Client(ClientFact::SendAcknowledged { partition, .. }) = &event.fact else {
            continue;
        };
        let (last, longest) = partitions.entry(*partition).or_insert((event.at, Duration::ZERO));
        *longest = (*longest).max(event.at.since(*last));
        *last = event.at;
    }
    partitions.into_values().map(|(_, longest)| longest).collect()
}

/// Asserts that the longest stall matches the measured range, given in tenths of a second. The
/// tolerance is one second, or 15% for stalls longer than 10 s.
#[track_caller]
fn assert_stall(faults: &[&str], seconds: u64, measured: RangeInclusive<u64>) {
    assert_stall_with(faults, seconds, false, measured);
}

#[track_caller]
fn assert_stall_with(
    faults: &[&str],
    seconds: u64,
    is_combined: bool,
    measured: RangeInclusive<u64>,
) {
    for seed in first_or_all(1..=2) {
        let events = with_faults(faults, seconds, is_combined, seed);
        let tenths =
            write_stalls(&events).into_iter().max().expect("the run has writes").as_millis() / 100;
        let tolerance = |measured: u64| (measured * 15 / 100).max(10);
        let (min, max) = (
            measured.start() - tolerance(*measured.start()).min(*measured.start()),
            measured.end() + tolerance(*measured.end()),
        );
        assert!(
            (min..=max).contains(&tenths),
            "{faults:?}, seed {seed}: {tenths} tenths of a second, and on Kafka {measured:?}"
        );
    }
}

fn partition_link(sides: &str, seconds: u64) -> String {
    format!("cut = [{sides}]\nheal-after = \"{seconds}s\"")
}

#[test]
fn link_failure_stalls_writes_up_to_twice_its_duration() {
    for (seconds, measured) in first_or_all([
        (2, 33..=38),
        (5, 65..=76),
        (7, 133..=133),
        (12, 142..=156),
        (15, 271..=276),
        (28, 294..=311),
    ]) {
        assert_stall(&[&partition_link("A, B", seconds)], seconds, measured);
    }
}

#[test]
#[ignore = "slow"]
fn long_link_failure_stalls_writes_until_isr_shrinks() {
    assert_stall(&[&partition_link("A, B", 45)], 45, 350..=389);
    let events = with_faults(&[&partition_link("A, B", 45)], 45, false, 1);
    let healed = Instant(83_000_000);
    let is_full_isr = |fact: &Fact| {
        matches!(
            fact, Fact::Replica(ReplicaFact::IsrAdopted { isr, .. }) if isr.len() == 3
        )
    };
    let rejoined = events
        .iter()
        .find(|event| event.at > healed && is_full_isr(&event.fact))
        .expect("the ISR is complete again");
    assert!(rejoined.at.since(healed) < Duration::from_millis(2_000), "{:?}", rejoined.at);
}

#[test]
fn isolated_leader_waits_for_followers() {
    for (seconds, measured) in first_or_all([(5, 66..=74), (40, 402..=424), (60, 609..=609)]) {
        assert_stall(&[&partition_link("A, [B, K]", seconds)], seconds, measured);
    }
}

#[test]
fn producers_resume_at_next_retransmission() {
    let clients = "[\"idem\", \"plain\"], A";
    for (seconds, measured) in first_or_all([
        (2, 31..=32),
        (8, 150..=152),
        (20, 278..=298),
        (35, 353..=353),
        (45, 457..=467),
        (60, 627..=627),
    ]) {
        assert_stall(&[&partition_link(clients, seconds)], seconds, measured);
    }
}

#[test]
fn one_way_partition_stalls_both_directions() {
    let cases = [("A, B", 10, 132..=150), ("B, A", 10, 132..=150), ("A, B", 45, 378..=387)];
    for (sides, seconds, measured) in first_or_all(cases) {
        let fault = format!("{}\none-way = true", partition_link(sides, seconds));
        assert_stall(&[&fault], seconds, measured);
    }
}

#[test]
#[ignore = "slow"]
fn light_packet_loss_barely_stalls_writes() {
    let lossy = |from: &str, to: &str, percent: u64| {
        format!("loss = {{ from = {from}, to = {to}, percent = {percent} }}\nheal-after = \"30s\"")
    };
    assert_stall(&[&lossy("A", "B", 1), &lossy("B", "A", 1)], 30, 5..=7);
    assert_stall(&[&lossy("A", "B", 10), &lossy("B", "A", 10)], 30, 14..=33);
}

#[test]
fn broker_isolated_from_controllers_accepts_writes_until_it_is_fenced() {
    for (seconds, measured) in first_or_all([(7, 0..=7), (20, 115..=141), (40, 299..=299)]) {
        assert_stall(&[&partition_link("A, \"controllers\"", seconds)], seconds, measured);
    }
}

#[test]
fn isolating_combined_node_stalls_writes_as_long_as_in_real_kafka() {
    for (seconds, measured) in first_or_all([(10, 111..=150), (30, 300..=300)]) {
        assert_stall_with(&[&partition_link("K, [A, B]", seconds)], seconds, true, measured);
    }
}

#[test]
#[ignore = "slow"]
fn isolated_broker_stalls_writes_until_session_or_request_timeout() {
    let isolation =
        partition_link("A, [B, K, \"controllers\", \"idem\", \"plain\", \"c2\", \"c3\"]", 50);
    assert_stall(&[&isolation], 50, 292..=301);
    let others = write_stalls(&with_faults(&[&isolation], 50, false, 1));
    let min = others.into_iter().min().expect("the run has writes").as_millis();
    assert!(
        (6_000..=10_800).contains(&min),
        "writes stalled for {min} ms with a follower isolated"
    );
}

/// A client that first contacts the powered-off broker times out after
/// `socket.connection.setup.timeout.ms`. With some seeds, the client contacts a different broker
/// first.
#[test]
fn connection_setup_times_out_after_ten_seconds() {
    let path = format!("{}/as-kafka/silent-machine.toml", env!("CARGO_MANIFEST_DIR"));
    let text = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{path}: {error}"));
    let timed_out = |seed| {
        run(&text, seed).into_iter().find_map(|event| match (event.process, event.fact) {
            (
                ProcessId::Client(1),
                Fact::Network(NetworkFact::ConnectionClosed {
                    why: CloseReason::SetupTimedOut,
                    ..
                }),
            ) => Some(event.at.since(Instant(40_000_000))),
            _ => None,
        })
    };
    let waited: Vec<Duration> = (1..=3).filter_map(timed_out).collect();
    assert!(waited.len() >= 2, "{waited:?}");
    assert!(
        waited
            .iter()
            .all(|waited| (Duration::from_secs(8)..=Duration::from_secs(12)).contains(waited)),
        "{waited:?}"
    );
}

/// Counts the writes that are acknowledged between 39 s and 43.9 s, while the faults are active.
fn writes_during_faults(faults: &[&str]) -> usize {
    let events = with_faults(faults, 6, false, 1);
    let during = Instant(39_000_000)..Instant(43_900_000);
    let is_write =
        |event: &&Event| matches!(event.fact, Fact::Client(ClientFact::SendAcknowledged { .. }));
    events.iter().filter(is_write).filter(|event| during.contains(&event.at)).count()
}

#[test]
fn flapping_link_allows_some_writes() {
    let full_partition = "cut = [K, [A, B]]\nheal-after = \"6s\"";
    assert_eq!(
        writes_during_faults(&[full_partition]),
        0,
        "every partition has an unreachable replica"
    );
    let flapping = writes_during_faults(&[&format!("{full_partition}\nflap-every = \"300ms\"")]);
    assert!(flapping > 20, "{flapping} writes");
}

#[test]
fn jitter_stays_in_bounds_and_keeps_order() {
    let fault =
        "delay = { from = A, to = B, by = \"20ms\", up-to = \"90ms\" }\nheal-after = \"6s\"";
    let events = with_faults(&[fault], 6, false, 1);
    let delays: Vec<u64> = (events.iter())
        .filter_map(|event| match event.fact {
            Fact::Network(NetworkFact::MessageDelayed { by_us, .. }) => Some(by_us),
            _ => None,
        })
        .collect();
    assert!(delays.len() > 50, "{}", delays.len());
    assert!(delays.iter().all(|delay| (20_000..=90_000).contains(delay)), "{delays:?}");
    assert!(
        delays.iter().any(|delay| *delay < 40_000) && delays.iter().any(|delay| *delay > 70_000),
        "{delays:?}"
    );
    let mut last = BTreeMap::new();
    for event in &events {
        let Fact::Network(NetworkFact::MessageDelivered { sent, from, connection }) = event.fact
        else {
            continue;
        };
        let before = last.insert((from, event.process, connection), sent);
        assert!(before.is_none_or(|before| before < sent), "{event:?} arrives after {before:?}");
    }
}
