//! Tests that each loss of records is one incident with its true cause, and that every explanation
//! names the same cause.

use tribunal::check::Harm;
use tribunal::check::loss::Explanation;
use tribunal::trace::excerpt::Selection;
use tribunal::trace::record_history::{record_history, with_key};
use tribunal::trial::diagnosis::{Diagnosis, Incident};
use tribunal::{Outcome, Scenario, Trial};
use tribunal_core::internal::{Report, Row};
use tribunal_tests::{parse_valid, sample};

/// Diagnoses a run from the smallest possible excerpt.
fn losses(scenario: &Scenario) -> (Vec<Incident>, Outcome) {
    let mut selection = Selection::default();
    selection.window = 16;
    let (outcome, _) =
        Trial::new(scenario).with_client_summary().run_with_excerpt(scenario.seed, selection);
    let mut incidents = Diagnosis::from_outcome(scenario, &outcome).incidents;
    incidents.retain(|incident| incident.kind == Harm::Lost);
    incidents.sort_by_key(|incident| incident.at);
    incidents.iter().for_each(|incident| println!("{}: {incident}", scenario.name));
    (incidents, outcome)
}

fn rules(incidents: &[Incident]) -> Vec<&'static str> {
    incidents
        .iter()
        .map(|incident| incident.mechanism.as_ref().map_or("unknown", |mechanism| mechanism.rule))
        .collect()
}

fn embedded(name: &str) -> Scenario {
    Scenario::embedded(name).and_then(Result::ok).expect("the scenario is built in and valid")
}

/// Returns a scenario that writes records at 6 s, 6.1 s and 12 s.
fn scenario(replicas: &str, config: &str, acks: &str, faults: &str) -> Scenario {
    parse_valid(&format!(
        "name = 'loss'
        profile = 'fast'
        randomness = 'none'
        duration = '18s'
        cluster = {{ brokers = 4, racks = ['a', 'a', 'b', 'c'] }}
        topics = [{{ name = 't', assignment = [[{replicas}]], config = {{ {config} }} }}]
        faults = [{faults}]
        [[producers]]
        id = 'p1'
        topic = 't'
        config = {{ acks = '{acks}' }}
        send = [{{ at = '6s', key = 'A' }}, {{ at = '6.1s', key = 'B' }}, {{ at = '12s', key = 'C' \
         }}]"
    ))
}

const UNREPLICATED: &str = "{ at = '5.9s', cut = ['b1', ['b2', 'b3']], heal-after = '2s' }, { at \
                            = '6.2s', crash = 'b1', restart-after = '2s' }";

#[test]
fn cause_and_fix_agree_with_each_exhibit() {
    let exhibits = [
        ("r1-truncate-hw", "truncation", "truncation=kip-101"),
        ("r6-join-at-high-watermark", "isr-join-rule", "isr-join-rule=epoch-start"),
        ("r9-delayed-isr-request", "isr-eligibility", "isr-eligibility=broker-epoch"),
        ("r10-last-replica-standing", "last-replica-standing", "elr=on"),
        ("r11-isr-of-one", "isr-of-one", "min.insync.replicas=2"),
        ("r12a-unclean-lost", "unclean-election", "election.enable=false"),
        ("r12b-unclean-two-values", "unclean-election", "election.enable=false"),
        ("r12c-unclean-beyond-the-end", "unclean-election", "election.enable=false"),
        ("s1-power-failure", "power-failure", "flush.messages=1"),
        ("s2-folder-not-synced", "folder-sync", "folder-sync=on"),
        ("k3-two-majorities", "reconfig-guard", "reconfig-guard=on"),
        ("k5-wiped-voter", "voter-uuid", "voter-uuid=on"),
        ("found/reused-sequence", "reused-sequence", "transactions=version-2"),
        ("found/late-isr-change", "late-isr-change", "known bug"),
    ];
    for (name, rule, fix) in sample(exhibits, 5) {
        let (incidents, outcome) = losses(&embedded(name));
        assert_eq!(rules(&incidents), [rule], "{name}");
        let incident = incidents.first().expect("the diagnosis has an incident");
        let settings = incident.fix.iter().flat_map(|remedy| remedy.settings.clone());
        let rows = Report::new(incident).remedy;
        let mut texts = rows.iter().map(Row::line).chain(settings);
        assert!(texts.any(|text| text.contains(fix)), "{incident}");
        let check = outcome.check(if name.starts_with('k') {
            "committed-kept"
        } else {
            "acks-all-durable"
        });
        let check = check
            .filter(|check| check.step.is_some())
            .or(outcome.check("any-ack-durable"))
            .expect("the check exists");
        assert_eq!(
            Explanation::from_events(outcome.events(), check, None).cause(),
            incident.cause().split(" This is a known bug").next(),
            "{name}"
        );
    }
}

#[test]
fn similar_losses_get_different_causes() {
    let fault =
        |at: &str, action: &str| format!("{{ at = '{at}', {action}, restart-after = '2s' }}");
    let isolated =
        |brokers: &str| format!("{{ at = '3s', pause = [{brokers}], resume-after = '8s' }}, ");
    let (flush, unclean) = ("'flush.messages' = 1", "'unclean.leader.election.enable' = true");
    let lies = "{ at = '5s', disk = { of = 'b1', fault = 'sync-lies' }, heal-after = '1.5s' }, ";
    let cases = [
        ("1, 2, 3", "", "1", UNREPLICATED.to_owned(), "acks-1"),
        ("1, 2, 3", unclean, "1", UNREPLICATED.to_owned(), "acks-1"),
        ("1, 2, 3", "", "0", UNREPLICATED.to_owned(), "acks-0"),
        ("1, 2, 3", "", "all", UNREPLICATED.to_owned(), ""),
        ("1, 2, 3", "", "0", "{ at = '6.05s', power-off = 'b1' }".to_owned(), "acks-0"),
        ("1, 2, 3", "", "1", fault("7s", "power-off = ['b1', 'b2', 'b3']"), "power-failure"),
        ("1, 2, 3", unclean, "all", fault("7s", "power-off = ['b1', 'b2', 'b3']"), "power-failure"),
        ("1, 2, 3", flush, "all", fault("7s", "replace-disk = ['b1', 'b2', 'b3']"), "disk-loss"),
        (
            "1, 2, 3",
            "",
            "all",
            isolated("'b2', 'b3'") + &fault("7s", "replace-disk = 'b1'"),
            "isr-of-one",
        ),
        (
            "1, 2, 3",
            "",
            "all",
            isolated("'b2', 'b3'") + &fault("7s", "power-off = ['b1', 'b2', 'b3']"),
            "power-failure",
        ),
        ("1", "", "1", fault("7s", "power-off = 'b1'"), "single-replica"),
        ("1", flush, "all", lies.to_owned() + &fault("7s", "power-off = 'b1'"), "single-replica"),
    ];
    for (replicas, config, acks, faults, rule) in cases {
        let mut found = rules(&losses(&scenario(replicas, config, acks, &faults)).0);
        found.dedup();
        assert_eq!(found.concat(), rule, "acks={acks} {config} {faults}");
    }
    assert_eq!(
        rules(&losses(&parse_valid(include_str!("../../data/counterexamples/all-lost.toml"))).0),
        ["last-replica-standing"]
    );
}

#[test]
fn proposed_replica_misses_a_commit_only_before_kip_497() {
    let faults = "{ at = '1s', crash = 'b2', restart-after = '1.5s' },
        { at = '2s', delay = { from = 'b1', to = 'k1', by = '3700ms', api = 'alter-partition' }, \
                  heal-after = '5s' },
        { at = '2.7s', cut = ['b1', 'b2'], heal-after = '5s' },
        { at = '6.6s', crash = 'b1' }";
    let current = scenario("1, 2", "", "all", faults);
    let old = current
        .with_settings(&[("hw-isr".into(), "committed".into())])
        .expect("the variant exists");
    assert_eq!((rules(&losses(&old).0), losses(&current).0.len()), (vec!["hw-isr"], 0));
}

#[test]
fn rack_is_named_only_if_the_failed_replicas_share_it() {
    for (lagging, failed, has_rack) in [("b3", "b2", true), ("b2", "b3", false)] {
        let faults = format!(
            "{{ at = '3s', pause = '{lagging}', resume-after = '5s' }}, {{ at = '7s', \
             replace-disk = ['b1', '{failed}'], restart-after = '2s' }}"
        );
        let (incidents, _) =
            losses(&scenario("1, 2, 3", "'min.insync.replicas' = 2", "all", &faults));
        assert_eq!(rules(&incidents), ["disk-loss"]);
        assert_eq!(incidents.iter().any(|incident| incident.cause().contains("rack a")), has_rack);
    }
}

#[test]
fn separate_losses_keep_their_own_times_counts_and_faults() {
    let faults = format!(
        "{UNREPLICATED}, {{ at = '5s', crash = 'b4' }}, {{ at = '10s', cut = ['b2', ['b1', 'b3', \
         'k1']], heal-after = '4s' }}"
    );
    // The record at 9 s makes the producer find the second leader.
    let text = scenario("1, 2, 3", "", "1", &faults)
        .text
        .replace("{ at = '12s'", "{ at = '9s', key = 'X' }, { at = '12s'");
    let (incidents, _) = losses(&parse_valid(&text));
    assert_eq!(rules(&incidents), ["acks-1", "deposed-leader"]);
    let [first, second] = incidents.as_slice() else { panic!("expected exactly two incidents") };
    assert_eq!(
        first.symptom,
        "Data loss: 2 acknowledged records (first: t-0, offset 0, key \"A\")"
    );
    assert_eq!(second.symptom, "Data loss: 1 acknowledged record (t-0, offset 1, key \"C\")");
    assert!(first.at.0 < 8_000_000 && second.at.0 > 10_000_000);
    assert_eq!(
        first.steps().len(),
        7,
        "the steps are the link failure, send, acknowledgment, crash, election, restart and truncation"
    );
    assert!(first.steps().last() < second.steps().first());
}

#[test]
fn history_of_a_record_includes_the_loss_of_its_disk() {
    let (_, outcome) = losses(&scenario("1", "", "all", "{ at = '7s', replace-disk = 'b1' }"));
    let record = *with_key(outcome.events(), b"A").first().expect("the record was appended");
    let last = record_history(outcome.events(), record, &outcome.verdict.names)
        .pop()
        .expect("the record has a history");
    assert_eq!(
        last.text,
        "b1 loses the disk that contains the record. No replica has the record anymore"
    );
}

#[test]
fn every_loss_under_random_faults_has_a_cause() {
    let (incidents, outcome) = losses(&Scenario { seed: 5, ..embedded("storm") });
    let acknowledged =
        incidents.iter().filter(|incident| incident.symptom.contains("acknowledged"));
    assert_eq!(
        Some(acknowledged.map(Incident::size).sum()),
        outcome.account.map(|summary| summary.lost_records())
    );
    assert!(
        !incidents.is_empty()
            && rules(&incidents)
                .iter()
                .all(|rule| ["acks-0", "acks-1", "deposed-leader"].contains(rule))
    );
}
