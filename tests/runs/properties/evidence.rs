//! Tests that a required guarantee passes only with evidence, and that it has the same result in a
//! scenario file and in Rust.

use tribunal::check::Harm;
use tribunal::prelude::*;
use tribunal::trial::verdict::Standing;
use tribunal::{Status, Verdict, VerdictStatus};
use tribunal_core::internal::guarantee_lines;
use tribunal_tests::parse_valid;

const CITY: &str = "name = 'city'
duration = '20s'
cluster = { brokers = 3, config = { 'min.insync.replicas' = 2, 'offsets.topic.num.partitions' = 1 } }
topics = [{ name = 'rides', assignment = [[1, 2, 3]] }, { name = 'fares', replication-factor = 3 }]
producers = [{ id = 'cab', topic = 'rides', load = { until = '10s', rate = 3, keys = 2 } }]";

const ISOLATION: &str =
    "faults = [{ at = '9.5s', cut = ['b1', ['b2', 'b3', 'k1']], heal-after = '10s' }]";
const PIPELINE: &str = "consumers = [{ id = 'desk', group = 'dispatch', topics = ['rides'], config = { 'auto.offset.reset' = 'earliest' }, processing = { writes = { topic = 'fares' } } }]";

/// `settings` are separated by spaces.
fn city(tables: &str, settings: &str) -> Scenario {
    super::with_settings(&parse_valid(&format!("{CITY}\n{tables}")), settings)
}

fn verdict(requirement: &str, tables: &str, settings: &str) -> Verdict {
    tribunal::run(&city(&format!("require = ['{requirement}']\n{tables}"), settings), 1).verdict
}

#[test]
fn missing_evidence_fails_the_run_and_says_what_to_add() {
    for (requirement, tables, settings, advice) in [
        ("order-per-key", "", "producer.cab.load.keys=0", "have no keys"),
        ("order-per-key", "", "producer.cab.load.keys=1000000", "rarely repeat a key"),
        ("latest-value-survives", "", "", "no topic is compacted"),
        ("at-least-once", "", "", "no consumer reads"),
        ("at-most-once,group=dispach", PIPELINE, "", "the groups are: dispatch"),
        ("output-exactly-once", "", "", "add `writes`"),
        ("commits-never-go-back", "", "", "committed two offsets"),
        ("stored-once,topic=fares", "", "", "no record of fares"),
        ("stored-once,topic=ride", "", "", "`ride`"),
    ] {
        let verdict = verdict(requirement, tables, settings);
        let failure = *verdict.failures().first().expect("the run fails");
        assert_eq!(verdict.status(), VerdictStatus::Failed, "{requirement}");
        assert!(failure.is_error_in_test() && failure.detail.contains(advice), "{verdict}");
    }
}

#[test]
fn run_skips_ahead_to_the_cleanup() {
    let short = "topic.rides.retention.ms=600000";
    let compacted = format!("{short} topic.rides.cleanup.policy=compact");
    for (requirement, wrong, right) in [
        ("retained,period=7d", short, ""),
        ("latest-value-survives", &format!("{compacted},delete"), &compacted),
        (
            "nothing-deleted-early",
            "topic.rides.retention.bytes=100 topic.rides.segment.ms=1000",
            short,
        ),
    ] {
        let [wrong, right] = [wrong, right].map(|settings| verdict(requirement, "", settings));
        assert!(wrong.failures().iter().any(|it| it.is_violation()), "{wrong}");
        assert!(right.is_passed(), "{right}");
    }
}

#[test]
fn search_needs_a_fault_that_reaches_the_records() {
    let failures = |faults: &str| {
        tribunal::run_seeds(&city(&format!("require = ['order-per-key']\n{faults}"), ""), 0..2)
            .failures
    };
    assert!(failures("").remove(0).detail.contains("no fault reached"));
    let late = "faults = [{ at = '15s', crash = 'b1', restart-after = '1s' }]";
    assert!(failures(late).remove(0).detail.contains("the fault at 15.000s came after the last"));
    assert_eq!(failures(ISOLATION), []);
    // Another fault is no evidence for a command that the user has added.
    let election =
        |at| format!("{ISOLATION}\nadmin = [{{ at = '{at}', do = 'elect-preferred all' }}]");
    assert!(failures(&election("19.8s")).remove(0).detail.contains("the admin command at 19.800s"));
    assert_eq!(failures(&election("3s")), []);
}

#[test]
fn aborted_record_is_processed_only_without_read_committed() {
    let aborts = "producer.cab.transactional.id=cab producer.cab.transactions.every=1s";
    for (settings, status) in [
        ("producer.cab.transactions.abort-every=3", "✗"),
        (
            "producer.cab.transactions.abort-every=3 consumer.desk.isolation.level=read_committed",
            "✓",
        ),
        ("consumer.desk.isolation.level=read_committed", "?"),
    ] {
        let verdict =
            verdict("no-aborted-records,topic=rides", PIPELINE, &format!("{aborts} {settings}"));
        let lines = guarantee_lines(&verdict);
        let line = lines.first().expect("the guarantee has a line");
        assert!(line.label().starts_with(status), "{settings}: {verdict}");
    }
}

#[test]
fn topic_that_is_subscribed_later_must_be_processed() {
    for command in ["subscribe = ['rides']", "subscribe-pattern = 'ride.'"] {
        for (reset, holds) in [("earliest", true), ("latest", false)] {
            let consumer = format!(
                "consumers = [{{ id = 'desk', group = 'dispatch', topics = ['fares'], do = [{{ at = '8s', {command} }}], config = {{ 'auto.offset.reset' = '{reset}' }} }}]"
            );
            let verdict = verdict("at-least-once", &consumer, "");
            let is_violated =
                verdict.failures().into_iter().any(tribunal::Finding::is_violated_check);
            assert_eq!((verdict.is_passed(), is_violated), (holds, !holds), "{command}: {verdict}");
        }
    }
}

#[test]
fn identical_send_of_another_producer_hides_no_duplicate() {
    let scenario = parse_valid(
        "name = 'twins'\nduration = '40s'\nrequire = ['stored-once']
cluster = { brokers = 1 }\ntopics = [{ name = 'rides' }]
faults = [
  { at = '4s', response = 'Produce=drop,topic=rides' },
  { at = '4s', cut = ['bus', 'b1'], heal = 'never' },
  { at = '39s', crash = 'bus' },
]
[[producers]]\nid = 'cab'\ntopic = 'rides'\nconfig = { 'enable.idempotence' = false }
send = [{ at = '5s', key = 'k', value = 'same' }]
[[producers]]\nid = 'bus'\ntopic = 'rides'
send = [{ at = '2s', value = 'other' }, { at = '6s', key = 'k', value = 'same' }]",
    );
    let verdict = tribunal::run(&scenario, 1).verdict;
    let lines = guarantee_lines(&verdict);
    let line = lines.first().expect("the guarantee has a line");
    assert_eq!(line.text, "a record was stored twice", "{verdict}");
    let cab = verdict.impact().client("cab", true).expect("the producer has sent a record");
    assert_eq!(cab.amount(Harm::Duplicated), 1);
}

#[test]
fn consumer_with_assigned_partitions_processes_records() {
    for (group, reader) in [("", "desk"), ("group = 'dispatch',", "dispatch")] {
        for (reset, holds) in [("earliest", true), ("latest", false)] {
            let consumer = format!(
                "consumers = [{{ id = 'desk', {group} start = '5s', assign = ['rides-0'], config = {{ 'auto.offset.reset' = '{reset}' }} }}]"
            );
            let verdict = verdict(&format!("at-least-once,group={reader}"), &consumer, "");
            assert_eq!(verdict.is_passed(), holds, "{verdict}");
        }
    }
}

#[test]
fn file_and_property_have_the_same_verdict_and_findings() {
    let crash =
        format!("{PIPELINE}\nfaults = [{{ at = '7s', crash = 'desk', restart-after = '1s' }}]");
    let retry = "faults = [{ at = '2s', response = 'Produce=drop,topic=rides' }]";
    let week = Duration::from_hours(168);
    for (requirement, property, tables, settings) in [
        (
            "acknowledged-records-survive",
            Property::acknowledged_records_survive("rides"),
            ISOLATION,
            "producer.cab.acks=1",
        ),
        (
            "no-duplicates",
            Property::no_duplicates("rides"),
            retry,
            "producer.cab.enable.idempotence=false",
        ),
        ("at-most-once", Property::at_most_once("rides", "dispatch"), &crash, ""),
        ("exactly_once", Property::exactly_once("rides", "fares"), &crash, ""),
        (
            "retained,period=7d",
            Property::retained_for("rides", week),
            "",
            "topic.rides.retention.ms=600000",
        ),
    ] {
        let scenario = city(&format!("require = ['{requirement}']\n{tables}"), settings);
        let outcome = tribunal::run(&scenario, 1);
        let (saved, ..) =
            Verdict::from_trace(&scenario, outcome.trace.as_ref().expect("the trace is kept"));
        let in_rust = Trial::new(&city(tables, settings)).require(property).run(1).verdict;
        let findings = outcome.verdict.findings();
        for other in [in_rust, saved] {
            assert_eq!(
                (other.conclusion(), &other.findings()),
                (outcome.verdict.conclusion(), &findings)
            );
        }
        // The built-in checks and the guarantee see one damage.
        let [only] = &findings[..] else { panic!("{requirement}: {findings:#?}") };
        assert!(
            only.standing == Standing::Fails && only.step.is_some() && only.records > 0,
            "{only:?}"
        );
    }
}

#[test]
fn saved_counterexample_fails_without_its_test() {
    let scenario = city(ISOLATION, "producer.cab.acks=1");
    let property = Property::acknowledged_records_survive("rides").named("durable");
    let failure =
        Trial::new(&scenario).require(property).check().expect_err("acks=1 loses records");
    let saved = parse_valid(&failure.scenario().text);
    let outcome = tribunal::run(&saved, saved.seed);
    assert_eq!(outcome.verdict.status(), VerdictStatus::Failed);
    assert_eq!(
        outcome.check("acknowledged-records-survive").map(|it| it.status),
        Some(Status::Violated)
    );
    assert!(failure.to_string().ends_with('\n'), "proptest appends a period to the last line");
}

#[test]
fn pass_names_the_setting_that_other_faults_can_exploit() {
    for (requirement, tables, settings, unsafe_setting) in [
        ("acknowledged-records-survive", "", "producer.cab.acks=1", Some("acks=1 on cab")),
        ("acknowledged-records-survive", "", "", None),
        ("order-per-key", "", "producer.cab.enable.idempotence=false", Some("idempotence")),
        ("output-exactly-once", PIPELINE, "", Some("outside a transaction")),
        ("at-least-once", PIPELINE, "", None),
    ] {
        let lines = guarantee_lines(&verdict(requirement, tables, settings));
        let notes = Vec::from_iter(lines.into_iter().map(|line| line.text));
        let note = notes.iter().find(|note| note.contains("can break it"));
        assert_eq!(
            note.map(|it| unsafe_setting.is_some_and(|text| it.contains(text))),
            unsafe_setting.map(|_| true),
            "{notes:?}"
        );
    }
}

#[test]
fn guarantee_does_not_depend_on_the_wait_of_another() {
    let jump = "faults = [{ at = '5s', clock-jump = { process = 'b1', by = '30min' } }]";
    let both = "acknowledged-records-survive', 'nothing-deleted-early";
    let failed = |settings| {
        Vec::from_iter(verdict(both, jump, settings).failures().iter().map(|it| it.check))
    };
    assert_eq!(failed(""), ["nothing-deleted-early"]);
    assert_eq!(failed("topic.rides.retention.ms=1200000").len(), 2);
}

#[test]
fn stuck_run_does_not_wait_for_a_delivery_timeout_of_weeks() {
    let outage = "faults = [{ at = '5s', crash = ['b1', 'b2', 'b3'] }]";
    let scenario =
        city(&format!("profile = 'fast'\n{outage}"), "producer.cab.delivery.timeout.ms=2147483647");
    let failure = Trial::new(&scenario)
        .require(Property::no_duplicates("rides"))
        .check()
        .expect_err("no broker is left");
    assert!(failure.scenario().duration < tribunal::Duration::from_secs(3_600), "{failure}");
}

#[test]
fn stored_once_points_to_the_guarantee_for_outputs() {
    assert!(
        verdict("stored-once,topic=fares", PIPELINE, "")
            .to_string()
            .contains("output-exactly-once")
    );
}

#[test]
fn disk_fault_that_misses_the_topic_tests_nothing() {
    let scenario = super::shop(|till| till);
    let trial = Trial::new(&scenario).require(Property::acknowledged_records_survive("orders"));
    let only_copy = super::with_settings(
        &scenario,
        "topic.orders.replication-factor=1 topic.orders.min.insync.replicas=1",
    );
    let lonely = Trial::new(&only_copy).require(Property::acknowledged_records_survive("orders"));
    let search =
        |trial: Trial<'_>, kind| trial.cases(4).check_random(&FaultModel::new([kind]).overlap(1));
    let failure = search(lonely, ChaosKind::BitRot).expect_err("no broker reads the records");
    assert!(failure.to_string().contains("bit-rot"), "{failure}");
    search(trial, ChaosKind::WriteFails).expect("the other replicas have the records");
}

#[test]
fn clock_jump_after_the_last_record_is_a_systematic_case() {
    let scenario = city(
        "",
        "topic.rides.retention.ms=3600000 topic.rides.message.timestamp.type=LogAppendTime",
    );
    let skew = FaultModel::new(FaultModel::CLOCKS).clock_error_up_to(Duration::from_hours(2));
    let trial =
        Trial::new(&scenario).require(Property::retained_for("rides", Duration::from_hours(1)));
    let result =
        trial.save_regressions(false).shrink_failures(false).check_random(&skew.overlap(1));
    assert!(result.is_err_and(|it| it.to_string().contains("with a single fault failed")));
}

/// The next test runs this test, and reads the output that the test harness does not capture.
#[test]
#[ignore = "another test runs this test"]
fn weak_properties() -> TestResult {
    let shop = super::shop(|till| till);
    let survive = |producer: &'static str| {
        move |run: RunState<'_>| {
            run.acknowledged("orders")
                .all(|it| it.producer() != producer || run.times_stored(it) > 0)
        }
    };
    let trial =
        Trial::new(&shop).at_end("misspelled", survive("til")).at_end("correct", survive("till"));
    trial.cases(1).check_random(&FaultModel::default().overlap(1))?;
    Ok(())
}

#[test]
fn passing_test_shows_what_it_did_not_examine() {
    let warnings = super::output_of("evidence::weak_properties", &[]);
    assert!(warnings.contains("`misspelled`") && !warnings.contains("`correct`"), "{warnings}");
    assert!(warnings.contains("too few cases"), "{warnings}");
}
