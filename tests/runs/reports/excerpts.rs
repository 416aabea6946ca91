//! Tests that the short report is the same with an excerpt as with all events.

use std::sync::atomic::{AtomicU32, Ordering};

use tribunal::check::loss::Explanation;
use tribunal::scenario::{MUSEUM, builtin_scenarios};
use tribunal::trace::Names;
use tribunal::trace::excerpt::Selection;
use tribunal::trace::narration::timeline::{self, TimelineLine};
use tribunal::{Outcome, Scenario, Status, Trial};
use tribunal_tests::first_or_all;

fn window(events: usize) -> Selection {
    let mut selection = Selection::default();
    selection.window = events;
    selection
}

fn report(outcome: &Outcome) -> (Vec<TimelineLine>, Vec<Explanation>) {
    let (events, names) = (outcome.events(), Names::from_events(outcome.events()));
    let violated = || outcome.checks.iter().filter(|check| check.status == Status::Violated);
    let explanations: Vec<_> =
        violated().map(|check| Explanation::from_events(events, check, None)).collect();
    let mut lines = timeline::for_run(
        events,
        &names,
        &violated().filter_map(|check| check.step).collect::<Vec<_>>(),
    );
    for record in explanations.iter().filter_map(Explanation::lost_record) {
        lines.extend(timeline::for_record(events, &names, &record.history));
    }
    (lines, explanations)
}

#[test]
fn excerpt_gives_same_timelines_and_explanations() {
    let names = builtin_scenarios().chain(MUSEUM.iter().copied()).map(|(name, _)| name);
    let names = ["06-lost-ack", "k5-wiped-voter", "c9-stuck-group"].into_iter().chain(names);
    for name in first_or_all(names) {
        let scenario = Scenario::embedded(name)
            .and_then(Result::ok)
            .expect("the scenario is built in and valid");
        let trial = Trial::new(&scenario);
        let (whole, digest) = trial.run_with_digest(scenario.seed);
        let (excerpt, excerpt_digest) = trial.run_with_excerpt(scenario.seed, window(16));
        assert_eq!(
            (report(&excerpt), excerpt.hash, excerpt_digest),
            (report(&whole), whole.hash, digest),
            "{name}"
        );
    }
}

#[test]
fn idle_cluster_adds_no_events_and_runs_once() {
    let retained = |seconds: u32| {
        let text = format!(
            r#"name = "idle"
            skip-idle = false
            duration = "{seconds}s"
            cluster = {{ brokers = 3 }}
            topics = [{{ name = "o", replication-factor = 3 }}]
            producers = [{{ id = "p1", topic = "o", send = [{{ at = "20s", value = "1" }}] }}]
            consumers = [{{ id = "c1", group = "g", topics = ["o"], processing = {{ commit = "each" }} }}]"#
        );
        let (scenario, runs) =
            (Scenario::read(&text, "idle.toml").expect("the scenario is valid"), AtomicU32::new(0));
        let trial =
            Trial::new(&scenario).at_end("counted", |_| _ = runs.fetch_add(1, Ordering::Relaxed));
        let (outcome, _) = trial.run_with_excerpt(1, window(100));
        assert_eq!(runs.load(Ordering::Relaxed), 1);
        outcome.events().len()
    };
    assert_eq!(retained(60), retained(400));
}
