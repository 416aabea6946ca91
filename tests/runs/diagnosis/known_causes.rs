//! Tests that a diagnosis names the known cause of an incident among harmless faults.

use tribunal::Scenario;
use tribunal::check::Harm;
use tribunal::trial::diagnosis::{Diagnosis, Experiments, Incident, Remedy, Trigger};
use tribunal_tests::{first_or_all, parse_valid, run_text};

#[path = "../../../benches/support/causes.rs"]
mod causes;

fn diagnose(fault: &str, kind: Harm, budget: u64) -> Option<Incident> {
    let text = format!(
        "name = 'incident'
        duration = '80s'
        cluster = {{ brokers = 3, config = {{ 'offsets.topic.num.partitions' = 1 }} }}
        topics = [{{ name = 't', assignment = [[1, 2, 3]] }}]
        producers = [{{ id = 'p1', topic = 't', load = {{ from = '10s', until = '70s', rate = 2 }} }}]
        consumers = [{{ id = 'c1', group = 'g', topics = ['t'] }}]
        faults = [{{ at = '12s', pause = 'b3', resume-after = '20ms' }}, {{ at = '19s', {fault} }}]"
    );
    let (scenario, trace) =
        (parse_valid(&text), run_text(&text, 1).trace.expect("the run keeps its trace"));
    Diagnosis::from_trace(&scenario, &trace)
        .tested(&scenario, budget)
        .incidents
        .into_iter()
        .find(|incident| incident.kind == kind)
}

#[test]
fn names_rule_and_only_fault_that_matters() {
    let cases = [
        ("crash = 'b1', restart-after = '30s'", Harm::StalledWrites, "broker-session", true),
        ("cut = ['b1', 'b2'], heal-after = '50s'", Harm::StalledWrites, "replica-lag", true),
        ("cut = ['p1', 'b1'], heal-after = '20s'", Harm::StalledWrites, "network-partition", false),
        ("crash = 'c1', restart-after = '1s'", Harm::Reprocessed, "uncommitted-offset", true),
    ];
    for (fault, kind, rule, has_fix) in first_or_all(cases) {
        let incident = diagnose(fault, kind, Experiments::DEFAULT_BUDGET)
            .expect("the fault causes an incident");
        assert_eq!(incident.mechanism.as_ref().map(|mechanism| mechanism.rule), Some(rule));
        let is_trigger = |faults: &[String]| matches!(faults, [only] if only.starts_with("At 19"));
        assert!(
            matches!(&incident.trigger, Trigger::Minimal(faults) if is_trigger(faults)),
            "{incident:?}"
        );
        assert_eq!(
            incident.fix.as_ref().is_some_and(Remedy::is_confirmed),
            has_fix,
            "{incident:?}"
        );
    }
}

#[test]
fn nothing_is_confirmed_without_experiments() {
    let incident =
        diagnose("crash = 'b1'", Harm::StalledWrites, 0).expect("the crash stalls the producer");
    assert!(
        incident.trigger == Trigger::NotConfirmed
            && incident.fix.is_some_and(|fix| !fix.is_confirmed())
    );
    assert!(diagnose("pause = 'b2', resume-after = '20ms'", Harm::StalledWrites, 0).is_none());
}

#[test]
fn record_that_is_truncated_before_its_acknowledgment_arrives_is_lost_through_acks_1() {
    let outcome = run_text(include_str!("../../../scenarios/chaos/storm.toml"), 5);
    let check = outcome.check("any-ack-durable").expect("the check exists");
    let explanation =
        tribunal::check::loss::Explanation::from_events(outcome.events(), check, None);
    assert!(explanation.cause().is_some_and(|cause| cause.contains("acks=1")), "{explanation}");
}

fn root() -> &'static std::path::Path {
    concat!(env!("CARGO_MANIFEST_DIR"), "/..").as_ref()
}

fn rules(incident: &Incident) -> Vec<&str> {
    incident.mechanism.iter().flat_map(|mechanism| mechanism.rules().collect::<Vec<_>>()).collect()
}

#[test]
fn names_known_causes_among_harmless_faults() {
    for (name, template) in
        first_or_all(causes::templates(&root().join("benches/detection/causes")))
    {
        let (score, text) = causes::score(&template, 1);
        assert_eq!(score, causes::Score::Named, "{name}: {text}");
    }
}

#[test]
fn computed_cause_of_every_exhibit_agrees_with_its_page() {
    for (name, text) in first_or_all(causes::templates(&root().join("scenarios/museum"))) {
        let id = name.split('-').next().expect("the name starts with the exhibit's ID");
        let expected = include_str!("../../data/museum-causes.txt")
            .lines()
            .find_map(|line| line.strip_prefix(id)?.strip_prefix(' '));
        let scenario = Scenario {
            story: String::new(),
            fixed_by: String::new(),
            sources: Vec::new(),
            rules: Vec::new(),
            ..parse_valid(&text)
        };
        let diagnosis = Diagnosis::from_seed(&scenario, scenario.seed);
        let agrees = |incident: &Incident| {
            rules(incident).contains(&expected.expect("every exhibit has an expected rule"))
        };
        let is_proven = |incident: &Incident| {
            let mut incident = incident.clone();
            Experiments::new(&scenario, &diagnosis, 500_000).test(&mut incident);
            agrees(&incident)
        };
        let worst = || diagnosis.incidents.iter().take(3);
        assert!(
            worst().any(agrees)
                || worst().filter(|incident| incident.has_hypothesis()).any(is_proven),
            "{name}: {diagnosis}"
        );
    }
}

#[test]
fn each_rule_matches_its_scenario_but_not_its_near_miss() {
    let text = std::fs::read_to_string(root().join("tests/data/near-misses.toml"));
    let table: toml::Table = text.expect("the file exists").parse().expect("the file is valid");
    let mut wrong = Vec::new();
    for (rule, entry) in first_or_all(table) {
        let field =
            |key: &str| entry.get(key).and_then(toml::Value::as_str).expect("the key is set");
        let hit = std::fs::read_to_string(root().join(field("scenario"))).expect("the file exists");
        let miss = hit.replace(field("replace"), field("with"));
        let matches = [hit, miss].map(|text| {
            let scenario = parse_valid(&text);
            let budget = if entry.get("experiments").is_some() { 500_000 } else { 0 };
            let diagnosis =
                Diagnosis::from_seed(&scenario, scenario.seed).tested(&scenario, budget);
            diagnosis.incidents.iter().any(|incident| rules(incident).contains(&rule.as_str()))
        });
        wrong.extend((matches != [true, false]).then_some((rule, matches)));
    }
    assert!(wrong.is_empty(), "{wrong:?}");
}

fn group_scenario(config: &str, faults: &str) -> Scenario {
    parse_valid(&format!(
        "name = 'group'
         profile = 'fast'
         duration = '30s'
         cluster = {{ brokers = 3, {config} }}
         topics = [{{ name = 't', assignment = [[1, 2, 3]] }}]
         producers = [{{ id = 'p1', topic = 't', load = {{ from = '2s', until = '20s', rate = 5 }} \
         }}]
         consumers = [{{ id = 'c1', group = 'g', topics = ['t'], config = {{ 'auto.offset.reset' = \
         'earliest' }} }}]
         faults = [{faults}]"
    ))
}

#[test]
#[ignore = "slow"]
fn separate_incidents_keep_their_times_and_triggers() {
    let faults = "{ at = '4s', cut = ['b1', 'b2'], heal-after = '1.5s' }, { at = '12s', cut = \
                  ['p1', 'b1'], heal-after = '6s' }";
    let scenario = group_scenario("kafka = '2.8', config = { 'min.insync.replicas' = 1 }", faults)
        .with_settings(&[("producer.p1.acks".to_owned(), "all".to_owned())])
        .expect("the setting is valid");
    let mut stalls =
        Diagnosis::from_seed(&scenario, 1).tested(&scenario, Experiments::DEFAULT_BUDGET).incidents;
    stalls.retain(|incident| incident.kind == Harm::StalledWrites);
    // None of the older behaviors of this release takes part.
    assert_eq!(
        stalls.iter().map(rules).collect::<Vec<_>>(),
        [vec!["network-partition"], vec!["replica-lag", "network-partition"]]
    );
    for (stall, fault) in stalls.iter().zip(scenario.faults.iter().rev()) {
        assert_eq!(stall.trigger, Trigger::Minimal(vec![fault.description.sentence()]));
    }
}

#[test]
fn session_timeout_does_not_explain_wait_for_missing_coordinator() {
    let faults = "{ at = '4s', crash = 'coordinator(g)' }, { at = '6s', crash = 'c1', \
                  restart-after = '1s' }";
    for (factor, rule) in [(1, "group-coordinator"), (3, "member-session")] {
        let diagnosis = Diagnosis::from_seed(
            &group_scenario(
                &format!("config = {{ 'offsets.topic.replication.factor' = {factor} }}"),
                faults,
            ),
            1,
        );
        let stall = diagnosis.incidents.iter().find(|incident| incident.kind == Harm::StalledReads);
        let found = stall.map(rules).unwrap_or_default();
        assert!(
            found.contains(&rule) && found.contains(&"member-session") == (factor == 3),
            "{diagnosis}"
        );
    }
}

#[test]
fn idle_time_before_reprocessing_is_no_stall() {
    let faults = "{ at = '25s', shutdown = 'c1', restart-after = '2s' }, { at = '26s', admin = \
                  'reset-offsets g t to-earliest' }";
    let kinds = |faults| {
        Vec::from_iter(
            Diagnosis::from_seed(&group_scenario("controllers = 1", faults), 1)
                .incidents
                .iter()
                .map(|it| it.kind),
        )
    };
    assert_eq!((kinds(faults), kinds("")), (vec![Harm::Reprocessed], vec![]));
}

#[test]
#[ignore = "slow"]
fn excerpt_has_same_causes_as_complete_trace() {
    let scenario = parse_valid(include_str!("../../../scenarios/chaos/groups.toml"));
    let mut selection = tribunal::trace::excerpt::Selection::default();
    selection.window = 10_000;
    let trial = tribunal::Trial::new(&scenario);
    let [complete, excerpt] =
        [trial.run(1), trial.run_with_excerpt(1, selection).0].map(|outcome| {
            Vec::from_iter(
                Diagnosis::from_outcome(&scenario, &outcome)
                    .incidents
                    .iter()
                    .map(|it| format!("{} {}", it.symptom, it.cause())),
            )
        });
    assert!(!complete.is_empty());
    assert_eq!(complete, excerpt);
}

#[test]
fn isolated_member_explains_only_stalls_of_its_own_partitions() {
    let diagnosis = Diagnosis::from_seed(
        &parse_valid(
            "name = 'members'
         duration = '40s'
         cluster = { brokers = 3, config = { 'offsets.topic.num.partitions' = 1 } }
         topics = [{ name = 'idle' }, { name = 't' }]
         producers = [{ id = 'p1', topic = 't', load = { from = '10s', until = '35s', rate = 5 } }]
         consumers = [{ id = 'c1', group = 'g', topics = ['idle'] }, { id = 'c2', group = 'g', \
             topics = ['t'] }]
         faults = [
             { at = '15s', cut = ['c1', ['b1', 'b2', 'b3']], heal-after = '20s' },
             { at = '16s', pause = 'c2', resume-after = '5s' },
             { at = '21s', cut = ['c2', 'leader(t-0)'], heal-after = '4s' },
         ]",
        ),
        1,
    );
    let stall = diagnosis.incidents.iter().find(|incident| incident.kind == Harm::StalledReads);
    assert!(
        stall.is_some_and(|stall| stall.cause().contains("c2") && !stall.cause().contains("c1")),
        "{diagnosis}"
    );
}

#[test]
#[ignore = "slow"]
fn names_a_crash_among_hundreds_of_short_random_faults() {
    let diagnosis = Diagnosis::from_seed(
        &parse_valid(include_str!("../../../scenarios/chaos/elections.toml")),
        4401,
    );
    assert!(
        diagnosis.incidents.first().is_some_and(|worst| rules(worst).contains(&"crash")),
        "{diagnosis}"
    );
    assert!(!diagnosis.to_string().contains("a fault is injected"), "{diagnosis}");
}

#[test]
fn pause_that_a_crash_ends_has_an_effect() {
    let faults = "{ at = '4s', pause = 'c1', resume-after = '5s' }, { at = '6s', crash = 'c1', \
                  restart-after = '1s' }";
    let outcome = tribunal::run(&group_scenario("controllers = 1", faults), 1);
    assert_eq!(
        outcome.summary.faults.first().map(|it| it.effect.stopped),
        Some(tribunal::Duration::from_secs(2))
    );
}

#[test]
fn consumer_that_joins_after_the_lag_is_not_an_idle_member() {
    let text = include_str!("../../data/near-misses/idle-members.toml").replace(
        "consumers = [",
        "consumers = [{ id = 'late', group = 'g', topics = ['t'], start = '9.8s' }, ",
    );
    let diagnosis = Diagnosis::from_seed(&parse_valid(&text), 1);
    let is_counted = |it: &Incident| it.cause().contains("The group has 2 members");
    assert!(diagnosis.incidents.iter().any(is_counted), "{diagnosis}");
}

#[test]
fn records_that_get_the_offsets_of_lost_inputs_are_not_processed_twice() {
    let outcome = run_text(include_str!("../../data/diagnosis/reused-input-offsets.toml"), 21083);
    assert!(outcome.verdict.violations.iter().any(|it| it.check == "acks-all-durable"));
    let is_duplicate = |it: &tribunal::check::Violation| {
        it.check == "exactly-once" && it.detail.contains("two output records")
    };
    assert!(!outcome.verdict.violations.iter().any(is_duplicate));
}

#[test]
fn first_leader_that_never_learns_of_its_partition_has_stale_metadata() {
    let scenario = parse_valid(include_str!("../../data/diagnosis/unaware-first-leader.toml"));
    let diagnosis = Diagnosis::from_seed(&scenario, 21139);
    let first = diagnosis.incidents.first().map(rules).unwrap_or_default();
    assert!(first.contains(&"stale-metadata") && !first.contains(&"replica-lag"), "{diagnosis}");
}

#[test]
fn blocker_that_did_not_delay_the_request_is_no_cause() {
    for (name, cause, bystander) in [
        ("transaction-after-record", "processing records", "open transaction"),
        ("unregistered-follower", "b3 was down", "registration"),
        ("marker-without-leader", "marker", "had not applied"),
        ("second-crash", "For 2 s, t0-0 depended on its only replica", "duplicate"),
        ("removed-and-cut-off", "network partition", "session.timeout.ms"),
    ] {
        let path = root().join(format!("tests/data/diagnosis/{name}.toml"));
        let scenario = parse_valid(&std::fs::read_to_string(path).expect("the scenario exists"));
        let diagnosis = Diagnosis::from_seed(&scenario, scenario.seed);
        // The client's own wait in that run has an earlier part, in which it asks a former leader.
        let is_wanted =
            |incident: &&Incident| name != "marker-without-leader" || incident.kind == Harm::Open;
        let text = diagnosis.incidents.iter().find(is_wanted).expect("the run has one").cause();
        assert!(text.contains(cause) && !text.contains(bystander), "{name}: {text}");
    }
}

#[test]
fn all_failed_calls_of_a_batch_that_outlasts_its_transaction_have_one_cause() {
    let scenario = parse_valid(
        "name = 'slow-batch'
        duration = '100s'
        cluster = { brokers = 3, kafka = '3.6' }
        topics = [{ name = 'input' }, { name = 'output' }]
        producers = [{ id = 'p', topic = 'input', load = { from = '10s', until = '20s', rate = 40 } }]
        [[consumers]]
        id = 'c'
        group = 'g'
        start = '25s'
        topics = ['input']
        config = { 'auto.offset.reset' = 'earliest' }
        processing = { per-record = '100ms', commit = 'transaction', writes = { topic = 'output', config = { 'transaction.timeout.ms' = 10000 } } }",
    );
    let incidents = Diagnosis::from_seed(&scenario, 1).incidents;
    for kind in [Harm::FailedSends, Harm::Reprocessed] {
        let of_kind: Vec<_> = incidents.iter().filter(|it| it.kind == kind).collect();
        assert!(of_kind.iter().any(|it| it.size() > 256), "{of_kind:?}");
        for incident in of_kind {
            assert_eq!(incident.mechanism.as_ref().map(|it| it.rule), Some("transaction-timeout"));
        }
    }
}
