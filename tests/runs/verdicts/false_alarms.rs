//! Tests situations that look like violations but are not, and a leaderless partition that must not
//! look like a recovery.
use tribunal::check::{KnownKafkaBug, Status};
use tribunal::event::{ClientFact, Fact, LogFact};
use tribunal::ids::BrokerId;
use tribunal::scenario::Scenario;
use tribunal::trial::checks_for;
use tribunal::trial::{Outcome, Trial};

fn run(body: &str) -> Outcome {
    let text = format!("name = \"alarm\"\nrandomness = \"none\"\n{body}");
    Trial::new(&Scenario::read(&text, "alarm.toml").unwrap_or_else(|error| panic!("{error}")))
        .run(1)
}

fn status(outcome: &Outcome, check: &str) -> Status {
    outcome.check(check).expect("the check exists").status
}

fn assert_nothing_is_violated(outcome: &Outcome) {
    let violated: Vec<_> =
        outcome.checks.iter().filter(|check| check.status == Status::Violated).collect();
    assert!(violated.is_empty(), "{violated:?}");
}

/// The group is downgraded when new1 stops and upgraded when new1 returns. The classic generation
/// in between moves orders-1.
#[test]
fn commit_after_downgrade_and_upgrade_is_not_stale() {
    let outcome = run(r#"duration = "2.4s"
        profile = "fast"
        cluster = { brokers = 3 }
        topics = [{ name = "orders", partitions = 2 }]
        consumers = [
            { id = "new1", group = "g", config = { "group.protocol" = "consumer" }, topics = ["orders"] },
            { id = "back1", group = "g", topics = ["orders"] },
            { id = "back2", group = "g", topics = ["orders"] },
        ]
        faults = [{ at = "0.5s", shutdown = "b1" }, { at = "1s", restart-after = "1s", shutdown = "new1" }]"#);
    assert!(
        outcome.events().iter().filter(|event| event.fact.name() == "GroupProtocolChanged").count()
            >= 2
    );
    assert_eq!(status(&outcome, "no-stale-commit"), Status::Ok);
}

/// The first power failure makes b2 recreate its metadata directory, whose entry it never syncs.
/// The second power failure removes that directory after a short read has marked the log as
/// corrupted.
#[test]
fn corrupted_log_that_was_never_synced_may_vanish_in_power_failure() {
    let outcome = run(r#"duration = "8s"
        profile = "fast"
        cluster = { brokers = 2, config = { "metadata.log.max.record.bytes.between.snapshots" = 500 } }
        faults = [
            { at = "5.3s", replace-disk = "b2", restart-after = "50ms" },
            { at = "5.356s", power-off = "b2", restart-after = "4ms" },
            { at = "5.4s", disk = { of = "b2", fault = "short-read", times = 1 } },
            { at = "5.6s", power-off = "b2", restart-after = "200ms" },
        ]"#);
    let after_short_read =
        outcome.events().iter().skip_while(|event| event.fact.name() != "DiskFaulted");
    assert_eq!(
        after_short_read.filter(|event| event.fact.name() == "LogCreated").count(),
        1,
        "the directory was lost"
    );
    assert_eq!(status(&outcome, "recovery-prefix"), Status::Ok);
}

/// The near miss is `log_that_vanishes_in_crash_is_violation_only_if_it_was_flushed`, in which the
/// partition stays on the broker.
#[test]
fn new_log_may_replace_one_that_was_offline_while_its_partition_moved_away() {
    let text = include_str!("../../data/differences/second-log.toml");
    let outcome = Trial::new(&Scenario::read(text, "second-log.toml").expect("it is valid")).run(1);
    assert_eq!(status(&outcome, "recovery-prefix"), Status::Ok);
}

/// The third record of the first incarnation is delayed, and is stored between the two records of
/// the second incarnation.
#[test]
fn order_is_not_compared_across_incarnations_of_producer() {
    for idempotence in [true, false] {
        let outcome = run(&format!(
            r#"duration = "20s"
            profile = "fast"
            cluster = {{ brokers = 1 }}
            topics = [{{ name = "orders" }}]
            consumers = [{{ id = "c1", assign = ["orders-0"], from = "beginning" }}]
            faults = [
                {{ at = "1s", delay = {{ from = "shop", to = "b1", by = "500ms" }}, heal-after = "50ms" }},
                {{ at = "1.1s", crash = "shop", restart-after = "50ms" }},
            ]
            [[producers]]
            id = "shop"
            topic = "orders"
            config = {{ "enable.idempotence" = {idempotence} }}
            send = [{{ at = "0.5s", value = "a" }}, {{ at = "0.6s", value = "b" }}, {{ at = "1.01s", value = "late" }},
                {{ at = "1.3s", value = "c" }}, {{ at = "2s", value = "d" }}]"#
        ));
        let sent = outcome.events().iter().filter_map(|event| match &event.fact {
            Fact::Client(ClientFact::SendInvoked { record, .. }) => Some(record.digest),
            _ => None,
        });
        let sent: Vec<_> = sent.collect();
        let stored = outcome.events().iter().flat_map(|event| match &event.fact {
            Fact::Log(LogFact::RecordsAppended { batch, .. }) => batch.records.as_slice(),
            _ => &[],
        });
        let order: Vec<usize> = stored
            .filter_map(|record| sent.iter().position(|digest| *digest == record.digest))
            .collect();
        assert_eq!(order, [0, 1, 3, 2, 4]);
        assert_eq!(status(&outcome, "offset-order"), Status::Ok);
        assert_nothing_is_violated(&outcome);
    }
}

/// Both replicas shut down, `min.insync.replicas` changes, and both replicas return.
const LEADERLESS: &str = r#"profile = "kafka"
    cluster = { brokers = 3 }
    topics = [{ name = "orders", assignment = [[1, 2]], config = { "min.insync.replicas" = 2 } }]
    faults = [{ at = "15s", shutdown = "b1", restart-after = "35s" }, { at = "25s", shutdown = "b2", restart-after = "30s" }]
    admin = [{ at = "40s", do = "set topic orders min.insync.replicas=1" }]
"#;

#[test]
fn share_group_stall_on_leaderless_partition_is_reported_as_known_kafka_bug() {
    let outcome = run(&format!(
        r#"duration = "400s"
        {LEADERLESS}
        producers = [{{ id = "shop", topic = "orders", send = [{{ at = "10s", value = "a pot" }}] }}]
        [[consumers]]
        id = "w"
        share-group = "workers"
        topics = ["orders"]
        start = "60s"
        group-config = {{ "share.auto.offset.reset" = "earliest" }}"#
    ));
    let check = outcome.check("share-completes").expect("the check exists");
    assert_eq!(
        (check.status, check.known),
        (Status::NotPromised, Some(KnownKafkaBug::NoEligibleLeader))
    );
}

#[test]
fn leaderless_partition_with_live_replicas_fails_check() {
    // The shorter run ends before a quiet period has passed.
    for duration in ["400s", "60s"] {
        let tolerated = run(&format!("duration = \"{duration}\"\n{LEADERLESS}"));
        let check = tolerated.check("converges").expect("the check exists");
        assert_eq!(
            (check.status, check.known),
            (Status::NotPromised, Some(KnownKafkaBug::NoEligibleLeader))
        );
        let required = run(&format!(
            "duration = \"{duration}\"\n{LEADERLESS}expect = {{ holds = [\"converges\"] }}"
        ));
        assert_eq!((status(&required, "converges"), required.met), (Status::Violated, Some(false)));
    }
}

#[test]
fn leaderless_partition_does_not_hide_group_that_never_converges() {
    let stuck = super::text_of("c9-stuck-group");
    let extra = "[[topics]]\nname = \"offline\"\nassignment = [[1]]\n[[faults]]\nat = \"0.8s\"\n\
                 crash = \"b1\"\n";
    let scenario = Scenario::read(&format!("{stuck}\n{extra}"), "stuck.toml")
        .unwrap_or_else(|error| panic!("{error}"));
    let outcome = Trial::new(&scenario).run(scenario.seed);
    let check = outcome.check("converges").expect("the check exists");
    assert!(check.status == Status::Violated && check.detail.contains("group"), "{check:?}");
}

#[test]
fn only_isr_member_may_lose_data_if_an_eligible_leader_has_it() {
    for (min_isr, expected) in [(2, Status::Ok), (1, Status::Violated)] {
        let outcome = run(&format!(
            r#"duration = "14s"
            profile = "fast"
            cluster = {{ brokers = 3 }}
            topics = [{{ name = "t", assignment = [[1, 2, 3]], config = {{ "min.insync.replicas" = {min_isr} }} }}]
            producers = [{{ id = "p", topic = "t", load = {{ until = "3s", rate = 5 }} }}]
            faults = [
                {{ at = "2s", cut = ["b1", ["b2", "b3"]], heal-after = "6s" }},
                {{ at = "7.5s", power-off = "b1", restart-after = "50ms" }},
            ]
            expect = {{ holds = ["any-ack-durable"] }}"#
        ));
        assert_eq!(status(&outcome, "any-ack-durable"), expected);
    }
}

/// The uncleanly elected b1 keeps a record from epoch 0, while the deposed b2 still commits its
/// records from epoch 1.
#[test]
fn unclean_election_explains_loss_of_the_more_recent_record() {
    let scenario =
        tribunal_tests::parse_valid(include_str!("../../data/counterexamples/deposed-leader.toml"));
    let verdict = tribunal::run(&scenario, 0).verdict;
    assert!(
        verdict.failures().iter().all(|failure| failure.check == "lost")
            && verdict.violations.iter().any(|violation| violation.kind.0 == "overwritten"),
        "{verdict}"
    );
    // With KIP-101 alone, the logs also stay different, which the election does not explain.
    let diverging = scenario
        .with_settings(&[("truncation".to_owned(), "kip-101".to_owned())])
        .expect("the setting is valid");
    assert_eq!(status(&tribunal::run(&diverging, 0), "strong-isr"), Status::Violated);
}

#[test]
fn recommended_search_passes_until_the_producer_uses_acks_1() {
    let safe =
        tribunal_tests::parse_valid(include_str!("../../../scenarios/chaos/safe-settings.toml"));
    let weak = safe
        .with_settings(&[("producer.shop.acks".to_owned(), "1".to_owned())])
        .expect("the setting is valid");
    let fails = |scenario, seed| !tribunal::run(scenario, seed).verdict.failures().is_empty();
    let seed = (0..20).find(|seed| fails(&weak, *seed)).expect("a run loses records");
    assert!(!fails(&safe, seed));
}

/// Asserts that a run has no failure, and returns it.
#[track_caller]
fn passing(name: &str) -> Outcome {
    let outcome = super::run(&super::exempt(name));
    assert!(outcome.verdict.failures().is_empty(), "{}", outcome.verdict);
    outcome
}

#[test]
fn backward_clock_jump_resumes_the_backoff_of_a_ready_batch() {
    assert_eq!(passing("resumed-backoff").counts.acked, 3);
}

#[test]
fn registration_is_reported_although_a_controller_halts_during_activation() {
    assert_eq!(status(&passing("halting-controller"), "fenced-not-in-isr"), Status::Ok);
}

#[test]
fn truncated_batch_stays_lost_after_its_offset_is_deleted() {
    assert_eq!(passing("truncated-batch").counts.reads, 1);
}

#[test]
fn commit_of_a_former_coordinator_is_not_the_latest_commit() {
    assert_eq!(status(&passing("former-coordinator-commit"), "fetched-offset"), Status::Ok);
}

#[test]
fn group_leader_may_omit_partition_only_if_its_metadata_is_older() {
    let scenario = super::unexpecting("downgrade-new-partition");
    let outcome = super::run(&scenario);
    assert_nothing_is_violated(&outcome);
    let mut checks = checks_for(&scenario);
    for event in outcome.events() {
        checks.observe(event);
        if matches!(event.fact, Fact::Client(ClientFact::GroupJoined { .. })) {
            let mut refresh = event.clone();
            refresh.fact = ClientFact::MetadataRefreshed { from: BrokerId(1), topics: 1 }.into();
            checks.observe(&refresh);
        }
    }
    assert!(checks.into_report().violations.iter().any(|it| it.kind.0 == "no-owner"));
}

#[test]
fn share_group_may_be_idle_if_the_seed_omits_its_producer() {
    let scenario = tribunal_tests::parse_valid(&super::text_of("shares"));
    assert_eq!(scenario.omissions(9_000_009).clients, ["p3"]);
    let verdict = tribunal::run(&scenario, 9_000_009).verdict;
    assert!(verdict.failures().is_empty() && verdict.doubts().is_empty(), "{verdict}");
}

#[test]
fn known_bug_excuses_the_checks_of_a_leaderless_partition_but_not_the_run() {
    let bug = KnownKafkaBug::RemovedEligibleReplica;
    let verdict = super::run(&super::unexpecting(bug.scenario_name())).verdict;
    let checks = Vec::from_iter(verdict.failures().iter().map(|failure| failure.check));
    assert_eq!(checks, ["leaderless", "stuck"], "{verdict}");
    assert!(verdict.excused().into_iter().any(|(reason, _)| reason == bug.into()), "{verdict}");
}

#[test]
fn background_write_does_not_make_a_heartbeat_response_early() {
    assert_eq!(status(&passing("pattern-resolution"), "coordinator-commits"), Status::Ok);
}

/// The coordinator loses power while it holds the JoinGroup request of packer-1, which keeps its
/// partitions although the next coordinator removes it.
#[test]
fn removed_cooperative_member_has_until_its_join_times_out() {
    let text = |poll_interval: u32| {
        format!(
            "name = 'alarm'\nrandomness = 'none'\nduration = '400s'
cluster = {{ brokers = 3, config = {{ 'offsets.topic.num.partitions' = 2 }} }}
topics = [{{ name = 'orders', partitions = 2, replication-factor = 3 }}]
faults = [{{ at = '15s', power-off = 'b2', restart-after = '1s' }}]
[[consumers]]\nid = 'packer'\ngroup = 'packers'\ntopics = ['orders']\ncount = 2
start = '5s'\nstart-every = '7s'
config = {{ 'partition.assignment.strategy' = 'cooperative-sticky', \
             'max.poll.interval.ms' = {poll_interval} }}"
        )
    };
    let outcome = tribunal_tests::run_text(&text(300_000), 1);
    assert_eq!(status(&outcome, "converges"), Status::Ok);

    let mut impatient = checks_for(&tribunal_tests::parse_valid(&text(30_000)));
    outcome.events().iter().for_each(|event| impatient.observe(event));
    let violations = impatient.into_report().violations;
    assert!(violations.iter().any(|found| found.detail.contains("at the same time")));
}
