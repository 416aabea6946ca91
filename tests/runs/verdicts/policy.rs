//! Tests that damage to records fails a run unless the user's own statement allows it.

use tribunal::check::Harm;
use tribunal::{Verdict, VerdictStatus};
use tribunal_tests::parse_valid;

use super::{run, text_of, unexpecting};

const LATE_START: &str = "start = '8s'";

/// Evaluates a group that reads a steady load. The arguments add keys to the scenario, its topic,
/// its producer's load and its consumer.
fn shop([top, topic, load, consumer]: [&str; 4]) -> Verdict {
    let text = format!(
        "name = 'shop'\nduration = '20s'\nrandomness = 'none'\n{top}\n\
         [cluster]\nbrokers = 1\n\
         config = {{ 'offsets.topic.replication.factor' = 1, 'offsets.topic.num.partitions' = 1, \
         'log.cleaner.backoff.ms' = 1000 }}\n\
         [[topics]]\nname = 'orders'\n{topic}\n\
         [[producers]]\nid = 'till'\ntopic = 'orders'\nload = {{ rate = 4, {load} }}\n\
         [[consumers]]\nid = 'packer'\ngroup = 'packers'\ntopics = ['orders']\n{consumer}"
    );
    run(&parse_valid(&text)).verdict
}

fn failing_harms(verdict: &Verdict) -> Vec<Harm> {
    verdict.failures().iter().map(|failure| failure.harm).collect()
}

#[test]
fn each_harm_fails_until_it_is_allowed() {
    for (name, harms) in [
        ("06-lost-ack", &[Harm::Lost][..]),
        ("04-retry", &[Harm::Duplicated, Harm::Reordered]),
        ("02-grow", &[Harm::Scattered]),
    ] {
        let verdict = run(&unexpecting(name)).verdict;
        assert_eq!(failing_harms(&verdict), harms, "{verdict}");
        let options = harms.iter().filter_map(|harm| harm.allow_name());
        let options = Vec::from_iter(options.map(|name| format!("--allow {name}"))).join(" ");
        assert!(verdict.conclusion().ends_with(&options), "{verdict}");

        let mut others = verdict.clone();
        let all = Harm::ALLOW_NAMES.into_iter().filter_map(Harm::from_allow_name);
        others.allow(&Vec::from_iter(all.filter(|harm| Some(harm) != harms.first())));
        assert_eq!(others.status(), VerdictStatus::Failed, "{others}");

        let mut allowed = verdict;
        allowed.allow(harms);
        assert!(allowed.is_passed() && allowed.allowed().len() == harms.len(), "{allowed}");
    }
}

#[test]
fn allowance_accepts_no_violated_check() {
    let mut verdict = run(&unexpecting("07-truncate-hw")).verdict;
    verdict.allow(&[Harm::Lost, Harm::Skipped]);
    assert!(
        verdict.conclusion().starts_with("FAILED: ") && !verdict.to_string().contains("--allow")
    );
}

#[test]
fn required_guarantee_overrides_allowance() {
    let verdict = |keys: &str| {
        run(&parse_valid(&format!(
            "allow = ['duplicates', 'reordered']\n{keys}\n{}",
            text_of("04-retry")
        )))
        .verdict
    };
    assert!(verdict("").is_passed());
    let required = verdict("require = ['stored-once']");
    assert_eq!(failing_harms(&required), [Harm::Duplicated], "{required}");
}

#[test]
fn only_a_stated_start_allows_skipping() {
    let by_default = shop(["", "", "keys = 2", LATE_START]);
    assert_eq!(failing_harms(&by_default), [Harm::BeforeStart], "{by_default}");
    for (top, consumer) in [
        ("", "config = { 'auto.offset.reset' = 'latest' }"),
        ("", "config = { 'auto.offset.reset' = 'earliest' }"),
        ("allow = ['skipped']", ""),
    ] {
        let verdict = shop([top, "", "keys = 2", &format!("{LATE_START}\n{consumer}")]);
        assert!(verdict.is_passed(), "{verdict}");
    }
}

#[test]
fn compaction_is_allowed_unless_every_record_must_be_processed() {
    let topic = "config = { 'cleanup.policy' = 'compact', 'segment.ms' = 1000, \
                 'min.cleanable.dirty.ratio' = 0.01 }";
    let consumer = format!("{LATE_START}\nconfig = {{ 'auto.offset.reset' = 'earliest' }}");
    let verdict = shop(["", topic, "keys = 2", &consumer]);
    assert!(verdict.is_passed() && verdict.impact().total(Harm::Skipped) > 0, "{verdict}");
    let required = shop(["require = ['at-least-once']", topic, "keys = 2", &consumer]);
    assert_eq!(failing_harms(&required), [Harm::Skipped], "{required}");
}

#[test]
fn seek_past_records_fails() {
    let consumer = "config = { 'auto.offset.reset' = 'earliest' }\ndo = [{ at = '6s', pause = true }, \
                    { at = '9s', seek = { to = 'end' } }, { at = '10s', resume = true }]";
    let verdict = shop(["", "", "keys = 2", consumer]);
    assert_eq!(failing_harms(&verdict), [Harm::Skipped], "{verdict}");
}

#[test]
fn consumer_that_stays_paused_has_no_verdict() {
    let consumer =
        "config = { 'auto.offset.reset' = 'earliest' }\ndo = [{ at = '6s', pause = true }]";
    let verdict = shop(["", "", "keys = 2", consumer]);
    assert!(verdict.conclusion().starts_with("NO VERDICT: group packers left "), "{verdict}");
}

#[test]
fn only_a_count_that_predicts_a_skip_allows_it() {
    for (limit, status) in [(60, VerdictStatus::Passed), (1_000, VerdictStatus::Failed)] {
        let expect = format!("expect = {{ counts = {{ processed = '<= {limit}' }} }}");
        let verdict = shop([&expect, "", "keys = 2", LATE_START]);
        assert_eq!(verdict.status(), status, "{verdict}");
    }
}

#[test]
fn empty_expectation_does_not_replace_records() {
    let scenario = "duration = '5s'\nexpect = {}\ncluster = { brokers = 1 }\ntopics = [{ name = 't' }]\n\
                    producers = [{ id = 'p', topic = 't', load = { rate = 1 }, disabled = true }]";
    let verdict = run(&parse_valid(&format!("name = 'idle'\n{scenario}"))).verdict;
    assert_eq!(verdict.status(), VerdictStatus::NoVerdict, "{verdict}");
}

#[test]
fn rejected_producer_has_tested_nothing() {
    let verdict = shop(["", "config = { 'cleanup.policy' = 'compact' }", "keys = 0", ""]);
    let start = "NO VERDICT: every send failed (INVALID_RECORD)";
    assert!(verdict.conclusion().starts_with(start), "{verdict}");
}

#[test]
fn prediction_must_come_true() {
    let expect = "expect = { violated = ['committed-kept'], allow = ['skipped'] }";
    let verdict = shop([expect, "", "keys = 2", ""]);
    let kinds = Vec::from_iter(verdict.failures().iter().map(|failure| failure.kind_name()));
    assert_eq!((verdict.status(), kinds), (VerdictStatus::Failed, vec!["missing-violation"]));
}

#[test]
fn wait_that_outlasts_the_run_names_the_recovery_phase() {
    let stuck = "config = { 'auto.offset.reset' = 'earliest', 'max.poll.interval.ms' = 2000 }\n\
                 processing = { per-record = '3s', commit = 'after' }";
    let verdict = shop(["", "", "keys = 2", stuck]);
    assert!(verdict.conclusion().contains("That time includes the recovery phase"), "{verdict}");
}
