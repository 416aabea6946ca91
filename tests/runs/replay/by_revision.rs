//! Tests that a saved run is replayed with the rules and the scenario text of its revision.
//!
//! Some tests attach revision 2 or 3 to a scenario directly. No saved run gets those rules, but they
//! are selected in the same way as those of any later revision.

use std::fs;

use tribunal::trace::REVISION;
use tribunal::trace::fingerprint::Fingerprint;
use tribunal::trial::reporting::scenario_digest;
use tribunal::{Scenario, Trial};
use tribunal_core::internal::{
    FIRST_REPLAYABLE, LaterCorrections, Rule, at_revision, later_corrections, recorded_version,
    run_revision, shipped_text, trace_scenario,
};
use tribunal_scenario::internal::{rules, with_revision};
use tribunal_tests::{parse_valid, sample};

const SMALL: &str = "name = 'small'\nedition = 3\nduration = '3s'\ncluster = { brokers = 1 }\n\
                     topics = [{ name = 't' }]\n";

fn built_in(name: &str) -> Scenario {
    Scenario::embedded(name).expect(name).expect("the scenario is valid")
}

/// Replays a command as the program does, and returns whether the run matches its fingerprint.
fn repeats(current: Scenario, seed: u64, settings: &[(String, String)], fingerprint: &str) -> bool {
    let saved: Fingerprint = fingerprint.parse().expect("the fingerprint is valid");
    let apply = |scenario: Scenario| scenario.with_settings(settings).ok();
    let version = recorded_version(&current, Some(seed), &saved, &apply).unwrap_or(current);
    let scenario = apply(version).expect("the settings are valid");
    let scenario = at_revision(&scenario, saved.revision).expect("the revision is known");
    let (outcome, digest) = Trial::new(&scenario).keep_trace(false).run_with_digest(seed);
    scenario_digest(&scenario).with_seed(seed) == saved.scenario
        && saved.run.matches(digest) == Some(true)
        && saved.check.is_none_or(|check| outcome.failure_detail(&check).is_some())
}

/// The released commits, each with the number of its recorded runs.
const RELEASES: [(&str, usize); 2] = [("66ba6638", 5 * 224), ("82cde502", 161)];

/// Returns the scenario, the seed and the fingerprint of some runs of each built-in scenario, as
/// `tribunal run NAME --seed SEED --json` printed them at a released commit.
fn released_runs((commit, count): (&str, usize)) -> Vec<(String, u64, String)> {
    let path = format!("data/frozen/{commit}/fingerprints.tsv");
    let table = fs::read_to_string(path).expect("the file exists");
    let parse = |row: &str| {
        let [name, seed, fingerprint] =
            row.split('\t').collect::<Vec<_>>().try_into().expect("a row has three columns");
        (name.to_owned(), seed.parse().expect("the seed is a number"), fingerprint.to_owned())
    };
    let runs: Vec<_> = table.lines().skip(1).map(parse).collect();
    assert_eq!(runs.len(), count);
    runs
}

#[test]
fn released_fingerprints_repeat() {
    let changed: Vec<_> = sample(RELEASES.into_iter().flat_map(released_runs), 53)
        .filter(|(name, seed, fingerprint)| !repeats(built_in(name), *seed, &[], fingerprint))
        .collect();
    assert!(
        changed.is_empty(),
        "put the new behavior behind a rule of a new revision: {changed:?}"
    );
}

/// This test runs nothing, so it covers every scenario even if the runs are sampled.
#[test]
fn released_scenario_texts_are_kept() {
    for (name, seed, fingerprint) in RELEASES.into_iter().flat_map(released_runs) {
        let saved: Fingerprint = fingerprint.parse().expect("the fingerprint is valid");
        let (_, text) = shipped_text(&name, saved.revision).expect(&name);
        assert_eq!(
            scenario_digest(&parse_valid(text)).with_seed(seed),
            saved.scenario,
            "copy the released file to src/scenario/former/REVISION/{name}.toml, and then increase \
             REVISION"
        );
    }
}

#[test]
fn command_repeats_after_its_scenario_has_changed() {
    let current = built_in("06-lost-ack");
    let acks = [("producer.p1.acks".to_owned(), "all".to_owned())];
    assert!(repeats(current.clone(), 0x2a17, &[], "1ad2-3-59148b"));
    assert!(repeats(current.clone(), 7, &acks, "70b6-3-36d104"));
    assert!(!repeats(current.clone(), 8, &acks, "70b6-3-36d104"));

    let edited = parse_valid(&current.text.replace("brokers = 3", "brokers = 4"));
    assert!(!repeats(edited, 0x2a17, &[], "1ad2-3-59148b"), "an edit must not be discarded");
    assert_eq!(shipped_text("6", Some(REVISION)), shipped_text("6", None));
    assert_ne!(shipped_text("6", Some(3)), shipped_text("6", None));
}

#[test]
fn released_revisions_gain_no_rules() {
    let count = |revision| Rule::ALL.iter().filter(|it| it.info().revision <= revision).count();
    assert_eq!(count(5) - count(0), 37, "a new rule needs a new revision");
    assert_eq!(count(REVISION), Rule::ALL.len(), "increase REVISION in src/trace/revision.rs");
}

#[test]
fn named_revision_selects_its_rules_from_the_first_replayable_one() {
    let scenario = parse_valid(SMALL);
    let selected = |named| at_revision(&scenario, named).map(|scenario| run_revision(&scenario));
    for revision in FIRST_REPLAYABLE..=REVISION {
        assert_eq!(selected(Some(revision)), Ok(revision));
        let trace = tribunal::run(&with_revision(&scenario, revision), 1).trace;
        let trace = trace.expect("the trace is kept");
        let stored = trace_scenario(&trace, trace.run().expect("the trace has a scenario"));
        assert_eq!(stored.map(|scenario| run_revision(&scenario)), Ok(revision));
    }
    assert_eq!(selected(None), Ok(REVISION));
    assert_eq!(selected(Some(FIRST_REPLAYABLE - 1)), Ok(REVISION));
    let error = selected(Some(REVISION + 1)).expect_err("the rules are unknown");
    assert!(error.to_string().contains("upgrade Tribunal"), "{error}");
}

#[test]
fn revision_survives_edits_and_is_stored_in_the_trace() {
    let edited = with_revision(&parse_valid(SMALL), 3)
        .with_fault("at = '2s', crash = 'b1'")
        .and_then(|it| it.with_settings(&[("topic.t.flush.ms".to_owned(), "5".to_owned())]))
        .expect("the edits are valid");
    assert!(
        rules(&edited).follows(Rule::GroupErrors) && !rules(&edited).follows(Rule::SleepInPoll)
    );
    assert_eq!(tribunal::run(&edited, 1).trace.and_then(|trace| trace.revision()), Some(3));

    let earlier_edition = parse_valid(&SMALL.replace("edition = 3", "edition = 2"));
    let followed = rules(&with_revision(&earlier_edition, 5));
    assert_eq!(followed.iter().find(|rule| rule.info().edition > 0), None);
}

#[test]
fn note_names_only_the_corrections_that_change_the_run() {
    let text = SMALL
        .replace("brokers = 1", "brokers = 1, config = { 'controlled.shutdown.enable' = false }")
        + "faults = [{ at = '2s', shutdown = 'b1' }]";
    let scenario = parse_valid(&text);
    assert_eq!(later_corrections(&scenario, 1), None);

    let later = later_corrections(&with_revision(&scenario, 2), 1).expect("the run differs");
    assert!(later.rules.contains(&Rule::UncontrolledShutdown), "{later}");
    assert!(!later.rules.contains(&Rule::RetryOnlyFinalWrite), "{later}");
    let sentence = "Before revision 3, brokers ignore controlled.shutdown.enable";
    assert!(later.to_string().contains(sentence), "{later}");
}

#[test]
fn corrections_can_matter_alone_together_or_not_at_all() {
    let scenario = with_revision(&parse_valid(SMALL), 4);
    let find = |needed: &[Rule]| {
        LaterCorrections::find(&scenario, |it| needed.iter().all(|rule| rules(it).follows(*rule)))
            .map(|later| later.rules)
    };
    let both = [Rule::LastKnownLeaderInIsr, Rule::RetryOnlyFinalWrite];
    assert_eq!(find(&[Rule::GroupErrors]), None);
    assert_eq!(find(&[Rule::RetryOnlyFinalWrite]), Some(vec![Rule::RetryOnlyFinalWrite]));
    assert!(find(&both).is_some_and(|found| both.iter().all(|rule| found.contains(rule))));
}
