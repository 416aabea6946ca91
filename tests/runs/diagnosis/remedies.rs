//! Tests that a remedy is spelled as on Kafka, does no harm, and follows from a known cause.

use std::collections::BTreeSet;

use tribunal::Scenario;
use tribunal::config::{Owner, Profile};
use tribunal::scenario::{LESSONS, MUSEUM, USE_CASES, embedded};
use tribunal::trial::diagnosis::{Diagnosis, Experiments, Incident, Remedy};
use tribunal::trial::remedies::{Change, Kind, Target, catalog};
use tribunal_core::internal::Report;
use tribunal_tests::generated::{Generator, cases};
use tribunal_tests::parse_valid;

fn text(name: &str) -> String {
    let path = format!("{}/data/remedies/{name}.toml", env!("CARGO_MANIFEST_DIR"));
    let lesson = embedded(name).map(|(_, text)| without_stored_fix(text));
    lesson.unwrap_or_else(|| std::fs::read_to_string(path).expect("the scenario exists"))
}

fn without_stored_fix(text: &str) -> String {
    text.split_inclusive('\n').filter(|line| !line.starts_with("fix = ")).collect()
}

/// Allows duplicates and disorder, which would otherwise precede the incident of a test.
fn first_incident(text: &str, budget: u64) -> Option<Incident> {
    let allowed = ["duplicates", "reordered", "scattered", "stuck"].map(str::to_owned);
    let scenario = tribunal_scenario::internal::with_allowed(&parse_valid(text), &allowed).ok()?;
    let diagnosis = Diagnosis::from_seed(&scenario, scenario.seed);
    let mut incident = diagnosis.incidents.first()?.clone();
    Experiments::new(&scenario, &diagnosis, budget).test(&mut incident);
    Some(incident)
}

fn report(text: &str, budget: u64) -> String {
    first_incident(text, budget).expect("the run has an incident").to_string()
}

#[test]
fn remedies_are_printed_as_a_kafka_user_applies_them() {
    let budget = if tribunal_tests::is_thorough() { Experiments::DEFAULT_BUDGET } else { 0 };
    for (name, expected) in [
        ("13-transfers", "Nothing needs fixing"),
        ("03-commit-crash", "Option   In the consumer office, commit after processing."),
        ("shutdown-on-2-8", "Upgrade to Kafka 3.3 or later."),
        ("quick-restart", "set broker.session.timeout.ms=2000"),
        ("offsets-one-replica", "reassign an existing __consumer_offsets"),
        ("dead-member-2", "group.consumer.min.session.timeout.ms=10000"),
        ("no-common-assignor", "=org.apache.kafka.clients.consumer.CooperativeStickyAssignor,org."),
        ("shared-group", "Give each application a separate group."),
        ("large-record", "2. On the topic changes, set max.message.bytes"),
        ("crash-loop", "reads it again after each restart"),
    ] {
        let report = report(&text(name), if name == "03-commit-crash" { 200_000 } else { budget });
        assert!(report.contains(expected), "{name}: {report}");
    }
}

#[test]
fn reports_omit_what_their_events_do_not_support() {
    let cases = [
        ("no-controller", "no controller could commit", "3 replicas"),
        ("mixed-leaders", "is partitioned from", "its follower"),
        ("compacted-markers", "obsolete value", "appends offset 4 "),
        ("unsafe-retries", "(request.timeout.ms=3000)", "set request.timeout.ms"),
        ("expired-certificates", "Renew certificates", "set max.block.ms"),
        ("pinned-log", "message.timestamp.type=LogAppendTime", "cause is unknown"),
    ];
    for (name, expected, wrong) in tribunal_tests::sample(cases, 3) {
        let report = report(&text(name), 0);
        assert!(report.contains(expected) && !report.contains(wrong), "{name}: {report}");
    }
}

#[test]
fn skipped_record_that_later_expires_is_counted_once() {
    let scenario = parse_valid(&text("skipped-then-expired"));
    let conclusion = Diagnosis::from_seed(&scenario, scenario.seed).conclusion;
    // The producers have sent 64 records with acks=1 and 45 with acks=0.
    assert!(conclusion.contains("never processed 109 records"), "{conclusion}");
}

#[test]
fn remedy_that_swaps_a_loss_for_repeats_is_an_option() {
    let stated = text("03-commit-crash");
    let implied = stated.replace(", promise = \"at-most-once\"", "");
    let [stated, implied] = [stated, implied].map(|text| report(&text, 200_000));
    assert!(stated.contains("trade-off: in a rerun, a group processed a record twice"), "{stated}");
    for part in ["Option   In the consumer office", "never processed: 1 → 0", "again: 0 → 2"] {
        assert!(implied.contains(part), "{implied}");
    }
}

#[test]
fn remedy_is_confirmed_with_a_restart_that_the_harm_does_not_need() {
    let report = report(&text("separate-restarts"), 200_000);
    for part in ["set unclean.leader.election.enable=false", "Lost records of pay: 40 → 0"] {
        assert!(report.contains(part), "{report}");
    }
}

#[test]
fn fencing_of_a_healthy_producer_is_not_called_intended() {
    let mut tables = tribunal_tests::generated::without_expectations(
        &text("13-transfers").replace("\"7.5s\"", "\"8.5s\""),
    );
    tables.remove("faults");
    let report = report(&tables.to_string(), 200_000);
    assert!(report.contains("set transactional.id=") && report.contains("trade-off"), "{report}");
}

#[test]
fn members_with_a_common_topic_keep_their_group() {
    let related =
        text("shared-group").replace("topics = [\"a\"]", "topics = [\"a\", \"b\", \"c\"]");
    assert!(!report(&related, 0).contains("group.id"));
}

#[test]
fn remedy_says_that_the_run_still_fails() {
    let swapped = text("03-commit-crash")
        .replace("at-least-once\" }", "X")
        .replace("at-most-once\" }", "at-least-once\" }")
        .replace("\"X", "\"at-most-once\" }");
    let report = report(&swapped, 500_000);
    assert!(
        report.contains("The run still fails, because a group processed a record twice."),
        "{report}"
    );
}

#[test]
fn setting_that_is_already_strong_enough_is_not_advised() {
    let scenario = parse_valid(&text("quick-restart"));
    let session = |millis: u64| Remedy::new(&scenario, vec![catalog::BROKER_SESSION.to(millis)]);
    assert!(session(9_000).is_none() && session(20_000).is_none() && session(8_999).is_some());
}

#[test]
fn external_client_gets_both_spellings() {
    let change = catalog::REQUEST_SIZE.on(&Target::External("shop".to_owned()));
    let remedy = Remedy::new(&parse_valid(&text("quick-restart")), vec![change]);
    assert_eq!(
        remedy.expect("the client's setting is unknown").instruction(),
        "On shop, set max.request.size=2097152 (in librdkafka, message.max.bytes=2097152)."
    );
}

#[test]
fn cause_follows_the_affected_request() {
    let mut failures = Vec::new();
    for (case, expected, wrong) in [
        (10_117, "packet loss", "transaction.timeout.ms"),
        (10_110, "no controller could commit a change", "The leader of t0-1 waited"),
        (10_076, "packet loss", "was paused"),
        (10_027, "kept c0-2 in the group", "unknown"),
        (10_115, "was paused", "only one replica"),
        (10_046, "lost power", "unknown"),
        (10_647, "waited for metadata", "buffer.memory"),
        (10_570, "wall clock of p1 jumped", "crash"),
        (10_622, "delayed", "crash"),
        (10_304, "request.timeout.ms", "unknown"),
        (10_327, "b1 was down after its power failure", "unknown"),
        (10_305, "b1 was down", "b2 was down"),
    ] {
        let incident = first_incident(&Generator::with_release(case), 0).expect("the run has one");
        let cause = incident.cause();
        if !cause.contains(expected) || cause.contains(wrong) {
            failures.push(format!("{case}: {} {cause}", incident.symptom));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn short_cause_and_fix_belong_to_the_fault_that_decided() {
    let mut failures = Vec::new();
    for (case, expected, wrong) in [
        (10_392, "no such open transaction", "replica"),
        (10_544, "(request.timeout.ms=", "unknown"),
        (10_578, "could not store", "did not acknowledge"),
        (10_586, "acks=all", "unknown"),
        (10_663, "network partition", "metadata"),
        (11_005, "open transaction", "share_group_state"),
        (11_008, "request.timeout.ms", "unknown"),
        (11_089, "kept reading", "13500"),
        (11_109, "b2 was down", "paused"),
    ] {
        let incident = first_incident(&Generator::with_release(case), 0).expect("the run has one");
        let Report { summary, remedy, .. } = Report::new(&incident);
        let text: String = [summary].iter().chain(&remedy).map(|row| format!("{row}\n")).collect();
        if !text.contains(expected) || text.contains(wrong) {
            failures.push(format!("{case}: {} {text}", incident.symptom));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
#[ignore = "slow"]
fn every_setting_that_a_cause_names_is_tried() {
    // These rules name a setting only as context, or change it under another name.
    let context = [
        ("open-transaction", "isolation.level"),
        ("retention-bytes", "retention.ms"),
        ("retry-without-idempotence", "request.timeout.ms"),
        ("size-limit", "max.request.size"),
        ("transaction-coordinator", "min.insync.replicas"),
        ("transaction-timeout", "transactional.id"),
    ];
    let mut untried = BTreeSet::new();
    for text in templates() {
        let scenario = parse_valid(&text);
        for incident in Diagnosis::from_seed(&scenario, scenario.seed).incidents.iter().take(1) {
            let Some(cause) = &incident.mechanism else { continue };
            let (summary, remedies) = (cause.summary(), incident.remedies(&scenario));
            let tried =
                Vec::from_iter(remedies.iter().flat_map(|it| &it.changes).map(|it| it.entry.key));
            let words = summary.split([' ', '=', '(', ')', ',']).map(|it| it.trim_end_matches('.'));
            let keys = words.filter(|word| {
                catalog::ALL.iter().any(|it| it.kind == Kind::Setting && it.key == *word)
            });
            for key in keys.filter(|key| {
                !tried.contains(key) && !cause.advice.iter().any(|it| it.contains(key))
            }) {
                if !cause.rules().any(|rule| context.contains(&(rule, key))) {
                    untried.insert(format!("{}: {key}: {summary}", cause.rule));
                }
            }
        }
    }
    assert!(untried.is_empty(), "{untried:#?}");
}

fn templates() -> impl Iterator<Item = String> {
    let files =
        std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../benches/detection/causes"));
    files.expect("the directory exists").flatten().flat_map(|it| std::fs::read_to_string(it.path()))
}

#[test]
fn records_in_progress_at_the_end_are_not_skipped() {
    let scenario = parse_valid(&text("slow-commit-first"));
    let diagnosis = Diagnosis::from_seed(&scenario, scenario.seed);
    assert_eq!(diagnosis.leading().and_then(Incident::records), Some(5));
    assert!(diagnosis.conclusion.contains("never processed 5 records"), "{}", diagnosis.conclusion);
}

#[test]
fn retries_are_no_remedy_for_a_lasting_error() {
    let report = report(
        "name = 'strict'
        duration = '20s'
        cluster = { brokers = 1, kafka = '3.6' }
        topics = [{ name = 't', config = { 'min.insync.replicas' = 2 } }]
        producers = [{ id = 'p', topic = 't', config = { retries = 2 }, load = { from = '5s', until = '15s', rate = 1 } }]",
        200_000,
    );
    assert!(
        report.contains("set min.insync.replicas=1") && !report.contains("set retries"),
        "{report}"
    );
}

/// Returns the line with which a lesson stores the result of its experiments.
fn stored_fix(text: &str) -> Option<String> {
    first_incident(text, 0)?.fix?;
    let (scenario, mut table) = (parse_valid(text), toml::Table::new());
    let last = tribunal::run(&scenario, scenario.seed).events().last()?.step.0;
    table.insert("last-step".to_owned(), last.into());
    if let Some(fix) = first_incident(text, Experiments::DEFAULT_BUDGET)?.fix {
        table.insert("set".to_owned(), fix.settings.into());
        table.insert("seeds".to_owned(), u32::try_from(fix.seeds).ok()?.into());
        table.extend(fix.only_shortens.then(|| ("only-reduces".to_owned(), true.into())));
        table.extend(fix.trade_off.map(|harm| ("trade-off".to_owned(), harm.into())));
    }
    Some(format!("fix = {}", toml::Value::from(table)))
}

#[test]
fn lessons_store_the_results_of_their_experiments() {
    let mut outdated = Vec::new();
    for (name, text) in tribunal_tests::first_or_all(LESSONS) {
        let expected = stored_fix(&without_stored_fix(text));
        if expected.as_deref() != text.lines().find(|line| line.starts_with("fix = ")) {
            outdated.push(format!("{name}: {}", expected.unwrap_or_default()));
        }
    }
    assert!(outdated.is_empty(), "[lesson] needs these lines:\n{}", outdated.join("\n"));
}

#[test]
fn stored_fix_applies_only_to_its_own_run() {
    let (_, lesson) = embedded("06-lost-ack").expect("the lesson exists");
    assert!(report(lesson, 0).contains("This worked in reruns."));
    let changed = format!("{lesson}\n[[faults]]\nat = '3.5s'\ncrash = 'shop'");
    assert!(report(&changed, 0).contains("has not been tested"));
}

#[test]
fn moving_a_consumer_to_another_group_does_not_hide_its_wait() {
    let report = report(&text("shared-group"), 500_000);
    assert!(
        report.contains("Longest wait of all: 44") && !report.contains("set group.id"),
        "{report}"
    );
}

/// Returns the settings of a change's target that differ from the defaults.
fn own_settings(scenario: &Scenario, change: &Change) -> String {
    let keys = change.owner().keys().iter().filter_map(|key| {
        let mut probe = change.clone();
        probe.entry.key = key.name;
        let default = if scenario.profile == Profile::Fast { key.fast } else { key.kafka };
        probe.value = probe.current_value(scenario).filter(|value| value != default)?;
        Some(probe.in_java())
    });
    Vec::from_iter(keys).join(" ")
}

/// Prints one line for each target of each remedy, which `.ci/checks/remedies` validates. A line
/// has the owner, its own settings, the remedy in Java's spelling, and the remedy in librdkafka's.
#[test]
#[ignore = "slow"]
fn every_remedy_can_be_exported() {
    let mut lines = BTreeSet::new();
    let mut export = |scenario: &Scenario, remedy: Remedy| {
        let settings = || remedy.changes.iter().filter(|it| it.entry.kind == Kind::Setting);
        for change in settings() {
            let own = || settings().filter(|other| other.target == change.target);
            let java = Vec::from_iter(own().map(Change::in_java)).join(" ");
            let librdkafka = Vec::from_iter(own().filter_map(Change::in_librdkafka)).join(" ");
            let (owner, base) = (change.owner().as_str(), own_settings(scenario, change));
            lines.insert(format!("remedy\t{owner}\t{base}\t{java}\t{librdkafka}"));
        }
    };
    let weak = parse_valid(&text("weak"));
    for entry in catalog::ALL {
        let target = match entry.owner {
            Owner::Broker => Target::Cluster,
            Owner::Topic => Target::Topic("single".to_owned()),
            Owner::Producer => Target::Producer("careless".to_owned()),
            Owner::Consumer => Target::Consumer("classic".to_owned()),
        };
        // If the scenario already has the entry, an external target still needs it.
        let mut targets = [target, Target::External(String::new())].into_iter();
        let remedy = targets.find_map(|target| Remedy::new(&weak, vec![entry.on(&target)]));
        export(&weak, remedy.expect("an external target has no known settings"));
    }

    let built_in = [LESSONS, MUSEUM, USE_CASES].into_iter().flatten().map(|it| it.1.to_owned());
    for text in built_in.chain(templates()).chain(cases(100, 100).map(Generator::with_release)) {
        let scenario = parse_valid(&text);
        for incident in Diagnosis::from_seed(&scenario, scenario.seed).incidents {
            let remedies = incident.remedies(&scenario).into_iter();
            remedies
                .filter(|it| it.apply(&scenario).is_some())
                .for_each(|it| export(&scenario, it));
        }
    }
    assert!(lines.len() > catalog::ALL.len());
    println!("\n{}", Vec::from_iter(lines).join("\n"));
}

#[test]
fn longer_block_after_a_restart_is_a_wait_and_no_fix() {
    let text = "name = 'restart'
        duration = '30s'
        cluster = { brokers = 1 }
        topics = [{ name = 't' }]
        producers = [{ id = 'p', topic = 't', config = { 'max.block.ms' = 3000 }, load = { from = '5s', until = '25s', rate = 2 } }]
        faults = [{ at = '10s', crash = 'p', restart-after = '2s' }, { at = '11s', cut = ['p', 'b1'], heal-after = '9s' }]";
    let failing = report(text, 200_000);
    assert!(
        failing.contains("p crashes")
            && !failing.contains("other fault")
            && !failing.contains("  Fix "),
        "{failing}"
    );
    let waiting = report(&text.replace("3000", "60000"), 0);
    assert!(
        waiting.contains("p could send nothing") && waiting.contains("network partition"),
        "{waiting}"
    );
}

#[test]
fn repeated_resets_of_a_slow_consumer_have_a_start_and_name_its_processing() {
    let report = report("name = 'slow'
        duration = '120s'
        cluster = { brokers = 3, config = { 'log.retention.check.interval.ms' = 5000 } }
        topics = [{ name = 't', config = { 'retention.ms' = 10000, 'segment.ms' = 3000 } }]
        producers = [{ id = 'p', topic = 't', load = { from = '10s', until = '110s', rate = 5 } }]
        consumers = [{ id = 'c', group = 'g', topics = ['t'], processing = { per-record = '1s' } }]", 0);
    assert!(
        report.contains("records, starting at") && report.contains("was processing"),
        "{report}"
    );
}
