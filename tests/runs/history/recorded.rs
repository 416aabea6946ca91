//! Tests that analyzing a simulated run's Jepsen-format history gives the same results as the run's own checks.

use tribunal::Scenario;
use tribunal::history::{History, JudgeOptions, Judgement, Validity, judge, record};
use tribunal::scenario::embedded;

use super::found;

/// Returns an embedded scenario's history after a round trip through its text format.
fn history(story: &str) -> History {
    let (name, text) = embedded(story).unwrap_or_else(|| panic!("{story} is built in"));
    let scenario = Scenario::read(text, name).unwrap_or_else(|mistake| panic!("{mistake}"));
    let outcome = tribunal::run(&scenario, scenario.seed);
    let recorded = record(outcome.events(), &scenario.promises());
    let mut text = Vec::new();
    recorded.write(&mut text).expect("memory can be written");
    let read = History::read(&*text);
    assert_eq!(read.error, None, "{story}");
    let what = |history: &History| -> Vec<_> {
        history
            .operations
            .iter()
            .map(|operation| (operation.process, operation.function, operation.outcome, operation.actions.clone()))
            .collect()
    };
    assert_eq!(what(&read.history), what(&recorded), "{story}: what is written is what is read");
    assert_eq!((&read.history.removed, &read.history.unpromised), (&recorded.removed, &recorded.unpromised), "{story}");
    read.history
}

fn judged(story: &str) -> Judgement {
    judge(&history(story), JudgeOptions::default())
}

#[test]
fn what_a_run_loses_doubles_or_shows_too_early_has_jepsen_s_name() {
    let wanted: &[(&str, &[&str])] = &[
        ("r11-isr-of-one", &["lost-write 1", "inconsistent-offsets 1", "unseen 2"]),
        ("r12b-unclean-two-values", &["inconsistent-offsets 1"]),
        // No later record was written, so by Jepsen's rules the lost record only counts as unseen.
        ("06-lost-ack", &["unseen 1"]),
        ("p2-overtaken", &["int-nonmonotonic-send 1", "duplicate 2 not promised"]),
        ("t2-late-write", &["G1a 2"]),
    ];
    for (story, wanted) in wanted {
        let judgement = judged(story);
        assert_eq!(
            (found(&judgement), judgement.validity),
            (wanted.iter().map(ToString::to_string).collect(), Validity::Invalid),
            "{story}"
        );
    }
    let twice = found(&judged("p1-retry-twice"));
    assert_eq!(twice.first().map(String::as_str), Some("duplicate 1"), "the others follow from it: {twice:?}");
}

#[test]
fn a_clean_run_has_a_clean_history() {
    // These scenarios cover groups, aborted transactions, compaction, and retention with a slow consumer.
    for story in ["03-commit-crash", "13-transfers", "12-late-reader", "s15-retention-passes-reader"] {
        let judgement = judged(story);
        assert_eq!(judgement.validity, Validity::Valid, "{story}: {:#?}", judgement.anomalies);
        assert!(judgement.counts.acknowledged > 0 && judgement.counts.read > 0, "{story}");
    }
}

#[test]
fn a_retry_is_allowed_to_be_stored_twice_without_idempotence() {
    let judgement = judged("04-retry");
    assert_eq!(found(&judgement), ["int-nonmonotonic-send 1 not promised", "duplicate 3 not promised"]);
    assert_eq!(judgement.validity, Validity::Valid);
}
