//! Tests share groups with simulated share consumers. `tests/clients/share` compares the cluster
//! with Apache Kafka.

use tribunal::check::client_summary::ShareGroupSummary;
use tribunal::config::{BrokerConfig, ShareGroupConfig};
use tribunal::event::{ClientFact, Fact, ShareFact};
use tribunal::scenario::Scenario;
use tribunal::trial::{Outcome, Trial};
use tribunal_tests::parse_valid;

const EARLIEST: &str = r#"group-config = { "share.auto.offset.reset" = "earliest" }"#;
const EXPLICIT: &str = r#"config = { "share.acknowledgement.mode" = "explicit" }"#;

/// Returns a scenario in which the records `a` to `h` are written at 3 s as one batch. `consumer`
/// continues the `[[consumers]]` table.
fn scenario(top_level: &str, consumer: &str) -> String {
    let sends: Vec<String> = ('a'..='h')
        .map(|key| format!(r#"{{ at = "3s", key = "{key}", value = "job {key}" }}"#))
        .collect();
    let cluster = if top_level.contains("cluster =") { "" } else { "cluster = { brokers = 3 }" };
    format!(
        r#"name = "shares"
        profile = "fast"
        duration = "40s"
        {cluster}
        {top_level}
        topics = [{{ name = "jobs" }}]
        producers = [{{ id = "p1", topic = "jobs", config = {{ "linger.ms" = 20 }}, send = [{}] }}]
        [[consumers]]
        id = "w"
        share-group = "workers"
        topics = ["jobs"]
        {consumer}"#,
        sends.join(", ")
    )
}

fn run(top_level: &str, consumer: &[&str]) -> Outcome {
    Trial::new(&parse_valid(&scenario(top_level, &consumer.join("\n"))))
        .with_client_summary()
        .run(1)
}

/// Returns each acquisition as `first-last:count`.
fn deliveries(outcome: &Outcome) -> Vec<String> {
    let acquired = outcome.events().iter().filter_map(|event| match &event.fact {
        Fact::Share(ShareFact::RecordsAcquired { records, .. }) => Some(records.iter()),
        _ => None,
    });
    acquired
        .flatten()
        .map(|range| format!("{}-{}:{}", range.first, range.last, range.delivery_count))
        .collect()
}

#[track_caller]
fn group(outcome: &Outcome) -> &ShareGroupSummary {
    outcome
        .account
        .iter()
        .flat_map(|client_summary| &client_summary.share_groups)
        .next()
        .expect("the group has loaded a share partition")
}

fn failures(outcome: &Outcome) -> String {
    format!("{:?}", outcome.verdict.failures())
}

#[test]
fn each_record_is_delivered_once_without_faults() {
    let outcome = run("", &[EARLIEST, "count = 2"]);
    assert_eq!(deliveries(&outcome), ["0-7:1"]);
    assert_eq!((group(&outcome).accepted, group(&outcome).lines()), (8, Vec::new()));
    assert!(outcome.verdict.failures().is_empty(), "{}", failures(&outcome));
}

#[test]
fn new_group_starts_at_end_of_log_by_default() {
    let outcome = run("", &[r#"start = "5s""#]);
    assert_eq!(deliveries(&outcome), [""; 0]);
    assert_eq!(outcome.verdict.doubts(), ["share group workers received no record"]);
}

#[test]
fn group_whose_records_all_failed_leaves_no_doubt() {
    for (start, has_doubt) in [("8s", false), ("21s", true)] {
        let scenario = parse_valid(&format!(
            "name = 'shares'\nprofile = 'fast'\nduration = '40s'
cluster = {{ brokers = 3 }}\ntopics = [{{ name = 'jobs' }}]
producers = [{{ id = 'p1', topic = 'jobs', load = {{ from = '3s', until = '20s', rate = 1 }} }}]
consumers = [{{ id = 'w', share-group = 'workers', topics = ['jobs'], start = '{start}' }}]
faults = [{{ at = '7s', cut = [['p1'], ['b1', 'b2', 'b3']], heal-after = '30s' }}]"
        ));
        let outcome = Trial::new(&scenario).with_client_summary().run(1);
        assert_eq!(deliveries(&outcome), [""; 0]);
        assert_eq!(
            !outcome.verdict.doubts().is_empty(),
            has_doubt,
            "{:?}",
            outcome.verdict.doubts()
        );
    }
}

#[test]
fn released_record_is_archived_at_delivery_count_limit() {
    let outcome = run("", &[EARLIEST, EXPLICIT, r#"processing = { fails-on = "c" }"#]);
    assert_eq!(deliveries(&outcome), ["0-7:1", "2-2:2", "2-2:3", "2-2:4", "2-2:5"]);
    assert_eq!((group(&outcome).accepted, group(&outcome).exhausted), (7, 1));
    assert!(
        failures(&outcome).contains("archived 1 record at the delivery count limit"),
        "{}",
        failures(&outcome)
    );
}

#[test]
fn rejected_record_is_not_delivered_again() {
    let outcome =
        run("", &[EARLIEST, EXPLICIT, r#"processing = { fails-on = "c", on-failure = "reject" }"#]);
    assert_eq!(deliveries(&outcome), ["0-7:1"]);
    assert_eq!((group(&outcome).accepted, group(&outcome).rejected), (7, 1));
}

/// Offsets 0 to 3 are delivered as in `bad-record-in-batch` in
/// `tests/clients/share/kafka-4.3.0.tsv`. Here, the leader reloads the share partition after each
/// crash, so it treats offsets 4 to 7 as a separate batch and halves that batch.
#[test]
fn only_poison_record_is_archived_and_rest_of_its_batch_is_accepted() {
    let outcome = run("", &[EARLIEST, r#"processing = { fails-on = "c" }"#]);
    assert_eq!(
        deliveries(&outcome),
        ["0-7:1", "0-7:2", "0-7:3", "0-3:4", "0-0:5", "1-1:5", "2-2:5", "3-3:5", "4-5:4", "6-7:4"]
    );
    assert_eq!(
        (group(&outcome).accepted, group(&outcome).exhausted, group(&outcome).processed_twice),
        (7, 1, 2)
    );
}

/// The leader unloads the share partition when its last member disconnects, before the write that
/// archives the records completes.
#[test]
fn records_that_are_archived_when_last_member_crashes_are_reported() {
    let outcome = run(
        r#"variants = { share-throttling = "off" }"#,
        &[EARLIEST, r#"processing = { fails-on = "c" }"#],
    );
    assert_eq!((group(&outcome).exhausted, outcome.counts.share_exhausted), (8, 8));
    assert!(
        failures(&outcome).contains("archived 8 records at the delivery count limit"),
        "{}",
        failures(&outcome)
    );
}

#[test]
fn records_that_are_deleted_before_their_acknowledgment_are_skipped() {
    let delete = r#"admin = [{ at = "4s", do = "delete-records jobs-0 to 6" }]"#;
    let outcome = run(
        delete,
        &[
            EARLIEST,
            r#"config = { "share.acquire.mode" = "record_limit", "max.poll.records" = 1 }"#,
            r#"processing = { per-record = "400ms" }"#,
        ],
    );
    assert_eq!(group(&outcome).accepted + group(&outcome).deleted, 8);
    assert!(failures(&outcome).contains("that the log no longer had"), "{}", failures(&outcome));
}

#[test]
fn slow_member_loses_its_locks_unless_it_renews_them() {
    let slow =
        run("", &[EARLIEST, EXPLICIT, "count = 2", r#"processing = { per-record = "500ms" }"#]);
    assert!(
        slow.counts.share_expired >= 8 && group(&slow).processed_twice == 8,
        "{:?}",
        group(&slow)
    );
    let renewing = run(
        "",
        &[
            EARLIEST,
            EXPLICIT,
            "count = 2",
            r#"processing = { per-record = "500ms", renew-every = "1s" }"#,
        ],
    );
    assert_eq!((deliveries(&renewing), group(&renewing).accepted), (vec!["0-7:1".to_owned()], 8));
}

#[test]
fn stored_acknowledgments_survive_restart_of_every_broker() {
    let crash = |broker| format!(r#"{{ at = "8s", crash = "b{broker}", restart-after = "1s" }}"#);
    let outcome = run(&format!("faults = [{}]", [1, 2, 3].map(crash).join(", ")), &[EARLIEST]);
    let is_load = |event: &&tribunal::event::Event| {
        matches!(event.fact, Fact::Share(ShareFact::SharePartitionLoaded { .. }))
    };
    assert!(outcome.events().iter().filter(is_load).count() > 1, "a new leader loads the state");
    assert_eq!(deliveries(&outcome), ["0-7:1"]);
}

#[test]
fn fault_can_target_coordinator_and_members_of_share_group() {
    let faults = r#"faults = [{ at = "2s", crash = "coordinator(workers)", restart-after = "3s" },
        { at = "10s", crash = "members(workers)", restart-after = "1s" }]"#;
    let outcome = run(faults, &[EARLIEST, "count = 2"]);
    assert_eq!((outcome.counts.crashes, group(&outcome).accepted), (3, 8));
}

#[test]
fn error_names_setting_if_share_state_topic_has_too_few_brokers() {
    let small = r#"cluster = { brokers = 1, config = { "offsets.topic.replication.factor" = 1 } }"#;
    let outcome = run(small, &[EARLIEST]);
    let expected = "share.coordinator.state.topic.replication.factor is 3 and the cluster has 1 \
                    available broker";
    assert!(failures(&outcome).contains(expected), "{}", failures(&outcome));
    // Without a group coordinator, no broker tries to create the state topic.
    let warnings = run("cluster = { brokers = 1 }", &[EARLIEST]).verdict.conclusion();
    assert!(
        warnings.contains(
            "offsets.topic.replication.factor=3 and \
             share.coordinator.state.topic.replication.factor=3"
        ),
        "{warnings}"
    );
}

#[test]
fn consumer_group_member_blocks_on_poison_record() {
    let consumer = "config = { \"auto.offset.reset\" = \"earliest\" }\n\
                    processing = { fails-on = \"job c\", commit = \"each\" }";
    let outcome =
        Trial::new(&parse_valid(&scenario("", consumer).replace("share-group", "group"))).run(1);
    let is_retry = |event: &&tribunal::event::Event| {
        matches!(event.fact, Fact::Client(ClientFact::RecordFailed { .. }))
    };
    assert!(
        outcome.counts.processed == 2 && outcome.events().iter().filter(is_retry).count() > 10,
        "{:?}",
        outcome.counts
    );
}

#[test]
fn invalid_share_consumers_are_rejected() {
    for (consumer, expected) in [
        (r#"group = "g""#, "a share consumer does not support `group`"),
        (r#"config = { "auto.offset.reset" = "earliest" }"#, "auto.offset.reset"),
        (r#"processing = { on-failure = "reject" }"#, "`reject` requires explicit acknowledgment"),
        (
            r#"group-config = { "share.delivery.count.limit" = 11 }"#,
            "less than or equal to group.share.max.delivery.count.limit",
        ),
        (
            "[[consumers]]\nid = \"c\"\ngroup = \"workers\"\ntopics = [\"jobs\"]",
            "both a consumer group and a share group",
        ),
    ] {
        let error =
            Scenario::read(&scenario("", consumer), "test.toml").expect_err(consumer).to_string();
        assert!(error.contains(expected), "{error}");
    }
}

/// The expected messages were recorded on Kafka 4.3.0.
#[test]
fn group_settings_are_validated_as_in_kafka() {
    let kafka = parse_valid(&scenario("", "").replace(r#""fast""#, r#""kafka""#));
    let broker: &BrokerConfig = &kafka.cluster.config;
    let check = |key, value| {
        ShareGroupConfig::check(broker, [(key, value)].into_iter()).err().unwrap_or_default()
    };
    for (key, value, expected) in [
        ("share.session.timeout.ms", "45000", ""),
        (
            "share.session.timeout.ms",
            "44999",
            "must be greater than or equal to group.share.min.session.timeout.ms",
        ),
        ("share.session.timeout.ms", "abc", "Not a number of type INT"),
        ("share.record.lock.duration.ms", "999", "Value must be at least 1000"),
        (
            "share.record.lock.duration.ms",
            "60001",
            "must be less than or equal to group.share.max.record.lock.duration.ms",
        ),
        ("share.delivery.count.limit", "1", "Value must be at least 2"),
        ("share.partition.max.record.locks", "4000", ""),
        ("share.auto.offset.reset", "by_duration:PT1H", ""),
        ("share.auto.offset.reset", "EARLIEST", "of the format 'by_duration:<PnDTnHnMn.nS>'."),
        (
            "share.isolation.level",
            "READ_COMMITTED",
            "String must be one of: read_committed, read_uncommitted",
        ),
        ("share.renew.acknowledge.enable", "bad", "Expected value to be either true or false"),
    ] {
        let message = check(key, value);
        assert!(
            message.ends_with(expected) && message.is_empty() == expected.is_empty(),
            "{key}={value}: {message}"
        );
    }
}

#[test]
fn new_coordinator_waits_before_retrying_share_state_initialization() {
    let scenario = Scenario::embedded("found/late-share-initialization")
        .expect("the scenario is built in")
        .expect("the scenario is valid");
    let outcome = Trial::new(&scenario).run(scenario.seed);
    let requests = outcome
        .events()
        .iter()
        .filter(|event| matches!(event.fact, Fact::Share(ShareFact::ShareStateRequested { .. })));
    let seconds: Vec<u64> = requests.map(|event| event.at.0 / 1_000_000).collect();
    // The first coordinator pauses at 2 s, and its successor is elected about 9 s later. The retry
    // interval is 30 s.
    assert!(matches!(seconds[..], [1, 39..=50]), "{seconds:?}");
}
