//! Tests the behavior of Kafka that depends on rarely used settings.

use tribunal::error::ErrorCode;
use tribunal::event::{ApiKey, ClientFact, Fact, GroupFact, NetworkFact, ShareFact, WorldFact};
use tribunal::trial::{Outcome, Trial};
use tribunal_tests::{parse_valid, run_text};

fn input(name: &str) -> String {
    std::fs::read_to_string(format!("{}/data/differences/{name}.toml", env!("CARGO_MANIFEST_DIR")))
        .expect(name)
}

fn run(text: &str, seed: u64) -> Outcome {
    let outcome = run_text(text, seed);
    assert!(outcome.verdict.failures().is_empty(), "seed {seed}: {}\n{text}", outcome.verdict);
    outcome
}

/// Returns the second of each event that matches a pattern.
macro_rules! seconds {
    ($outcome:expr, $pattern:pat $(if $guard:expr)?) => {
        $outcome.events()
            .iter()
            .filter(|event| matches!(&event.fact, $pattern $(if $guard)?))
            .map(|event| event.at.0 / 1_000_000)
            .collect::<Vec<_>>()
    };
}

fn errors(outcome: &Outcome, api: ApiKey, code: ErrorCode) -> usize {
    seconds!(
        outcome,
        Fact::Network(NetworkFact::MessageSent { message, .. })
            if message.api == api && message.error == Some(code)
    )
    .len()
}

fn longest_write_pause(outcome: &Outcome) -> u64 {
    let times = seconds!(outcome, Fact::Client(ClientFact::SendAcknowledged { .. }));
    times
        .iter()
        .zip(times.iter().skip(1))
        .map(|(earlier, later)| later - earlier)
        .max()
        .unwrap_or(0)
}

/// The Java client needed 308 s. TCP can take 16 s to repeat a connection attempt.
#[test]
fn producer_resumes_soon_after_long_partition() {
    for seed in 1..5 {
        let outcome = run(&input("stall-after-heal"), seed);
        let pause = longest_write_pause(&outcome);
        assert!((299..320).contains(&pause), "seed {seed}: {pause}");
        assert_eq!(
            errors(&outcome, ApiKey::Produce, ErrorCode::OutOfOrderSequenceNumber),
            0,
            "seed {seed}"
        );
    }
}

#[test]
fn stuck_share_consumer_leaves_and_rejoins_at_next_poll() {
    let outcome = run(&input("share-stuck"), 1);
    assert!(outcome.verdict.is_passed(), "{}", outcome.verdict);
    assert_eq!(seconds!(outcome, Fact::Share(ShareFact::ShareMemberLeft { .. })).len(), 1);
    let outcome = run(&input("share-stuck").replace("1h", "45s"), 1);
    assert_eq!(seconds!(outcome, Fact::Share(ShareFact::ShareMemberJoined { .. })).len(), 3);
}

fn share_group(rest: &str) -> String {
    let text = input("base").replace("group =", "share-group =").replace("\"kafka\"", "\"fast\"");
    text.replace(
        "rate = 5, until = \"15s\"",
        "rate = 10, from = \"3s\", until = \"6s\", value-bytes = 500",
    ) + rest
}

#[test]
fn response_faults_apply_to_share_requests() {
    for fault in [
        "ShareFetch=drop",
        "ShareFetch=1s",
        "ShareFetch=SHARE_SESSION_NOT_FOUND,topic=t",
        "ShareGroupHeartbeat=UNKNOWN_MEMBER_ID",
    ] {
        let outcome = run(
            &share_group(&format!(
                "faults = [{{ at = '4s', response = '{fault},group=g,times=3' }}]"
            )),
            1,
        );
        assert!(outcome.warnings.is_empty(), "{fault}: {}", outcome.verdict);
    }
}

#[test]
fn fetch_quota_throttles_share_consumer() {
    let text = share_group("admin = [{ at = '0s', do = 'set client c1 consumer_byte_rate=1000' }]");
    let is_throttled = |text: String| {
        !seconds!(run(&text, 1), Fact::Network(NetworkFact::ClientThrottled { .. })).is_empty()
    };
    assert_eq!([share_group(""), text].map(is_throttled), [false, true]);
}

#[test]
fn assignors_follow_racks_of_replicas() {
    for (strategy, moves) in
        [("range", true), ("sticky", true), ("cooperative-sticky", true), ("roundrobin", false)]
    {
        let text = input("rack-assignment").replace("10s", "40s").replace(
            "\"client.rack\"",
            &format!(
                "'metadata.max.age.ms' = 1000, 'partition.assignment.strategy' = '{strategy}', \
                 'client.rack'"
            ),
        );
        let outcome = run(
            &(text
                + "admin = [{ at = '15s', do = 'reassign t-0 to 1' }, { at = '15s', do = \
                   'reassign t-1 to 2' }]"),
            1,
        );
        let mut of_first_member = Vec::new();
        for event in outcome.events() {
            if let Fact::Group(GroupFact::AssignmentDecided { assignment, .. }) = &event.fact {
                of_first_member.extend(
                    assignment
                        .members
                        .iter()
                        .take(1)
                        .flat_map(|(_, owned)| owned)
                        .map(|owned| owned.partition.0),
                );
            }
        }
        of_first_member.dedup();
        assert_eq!(of_first_member, if moves { vec![1, 0] } else { vec![0] }, "{strategy}");
    }
}

#[test]
fn flush_scheduler_sets_flush_interval() {
    assert_eq!(run(&input("flush-scheduler"), 1).verdict.lost_records, 0);
}

#[test]
fn broker_idle_timeout_helps_only_if_shorter_than_that_of_network() {
    let acknowledged =
        |text: &str| seconds!(run_text(text, 1), Fact::Client(ClientFact::SendAcknowledged { .. }));
    assert_eq!(acknowledged(&input("broker-idle")), [5, 260]);
    assert_eq!(acknowledged(&input("broker-idle").replace("60000", "250000")), [5, 290]);
}

#[test]
fn uncontrolled_shutdown_pauses_writes_until_session_expires() {
    let text = input("base").replace("partitions = 2", "partitions = 1");
    let text = text
        .replace("brokers = 3", "brokers = 3, config = { 'controlled.shutdown.enable' = false }")
        + "faults = [{ at = '3s', shutdown = 'leader(t-0)', restart-after = '1s' }]";
    assert_eq!(
        [text.replace("enable' = false", "enable' = true"), text]
            .map(|text| longest_write_pause(&run(&text, 1)) > 6),
        [false, true]
    );
}

#[test]
fn kafka_4_needs_metadata_version_3_3_and_limits_timestamps() {
    let outcome = run_text(&input("upgrade-too-far"), 1);
    assert_eq!(seconds!(outcome, Fact::World(WorldFact::ReleaseInstalled { .. })).len(), 1);
    assert_eq!(seconds!(outcome, Fact::World(WorldFact::ProcessHalted { .. })).len(), 1);
    assert_eq!(
        errors(
            &run_text(&input("upgrade-timestamps"), 1),
            ApiKey::Produce,
            ErrorCode::InvalidTimestamp
        ),
        1
    );
}

#[test]
fn long_quorum_fetch_timeout_does_not_extend_fetch_wait() {
    let config = "brokers = 3, config = { 'controller.quorum.fetch.timeout.ms' = 20000, \
                  'metadata.max.idle.interval.ms' = 0 }";
    let text = input("base").replace("brokers = 3", config);
    let reconnects = |text: String| {
        seconds!(run_text(&text, 1), Fact::Network(NetworkFact::ConnectionClosed { .. }))
            .iter()
            .any(|at| *at > 10)
    };
    assert!(!reconnects(text));
}

#[test]
fn loading_coordinator_accepts_heartbeats() {
    let text = input("base")
        .replace("brokers = 3", "brokers = 3, config = { 'offsets.topic.num.partitions' = 1 }")
        .replace(
            "group = \"g\"",
            "group = 'g', config = { 'heartbeat.interval.ms' = 50, 'auto.commit.interval.ms' = 50 \
             }",
        )
        + "faults = [{ at = '6s', delay = { from = 'b1', to = ['b2', 'b3'], by = '500ms' }, \
           heal-after = '8s' },
        { at = '6s', delay = { from = 'b2', to = 'b3', by = '500ms' }, heal-after = '8s' },
        { at = '9s', shutdown = 'coordinator(g)', restart-after = '5s' }]";
    let is_rejected = |text: String| {
        errors(&run(&text, 2), ApiKey::Heartbeat, ErrorCode::CoordinatorLoadInProgress) > 0
    };
    assert!(!is_rejected(text));
}

#[test]
fn controller_enforces_constraints_between_topic_keys() {
    let text = input("base")
        + "admin = [{ at = '2s', do = 'set topic t min.compaction.lag.ms=6' }, { at = '3s', do = \
           'set topic t max.compaction.lag.ms=5' }]";
    assert_eq!(
        [text.replace("lag.ms=5", "lag.ms=7"), text]
            .map(|text| run_text(&text, 1).verdict.failures().len()),
        [0, 1]
    );
}

#[test]
fn summary_reports_append_times_that_go_back() {
    let regressions = |text: &str| {
        Trial::new(&parse_valid(text))
            .with_client_summary()
            .run(1)
            .account
            .expect("the run has a summary")
            .health
            .timestamp_regressions
    };
    let found = regressions(&input("append-time-back"));
    assert!(
        matches!(
            &found[..],
            [only] if only.broker == "b2" && (85_000..90_000).contains(&only.by.as_millis())
        ),
        "{found:?}"
    );
    assert_eq!(regressions(&input("append-time-back").replace("LogAppendTime", "CreateTime")), []);
}
