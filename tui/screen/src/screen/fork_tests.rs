//! Tests forks that barely differ from the original run, and undoing a fork.

use std::sync::Arc;

use tribunal_core::trial::what_if::{Argument, Change};

use super::navigation_tests::{lost_ack, press, text};
use super::record::{self, TooLong};
use super::{Model, ScreenMessage, ViewKind};

fn setting(key: &str, value: &str) -> Change {
    Change {
        text: String::new(),
        argument: Argument::Settings(vec![(key.to_owned(), value.to_owned())]),
    }
}

#[test]
fn run_comparison_ignores_timing_changes_of_routine_events() {
    let mut model = lost_ack();
    model.fork(&setting("producer.shop.linger.ms", "0")).expect("a timing change creates a fork");
    let fork = model.fork.clone().expect("the run was forked");
    assert!(
        !fork.comparison.has_difference(),
        "{:?}",
        fork.comparison.rows.get(fork.comparison.first)
    );
    assert_eq!(model.cursor(), fork.difference);
    assert!(!model.command().contains("--at"), "{}", model.command());
}

#[test]
fn undoing_comparison_opens_original_run_at_its_start() {
    let original = lost_ack().recording;
    let mut changed = Model::new(Arc::clone(&original));
    changed.fork(&setting("producer.shop.acks", "all")).expect("the fork succeeds");
    let mut model = Model::new(Arc::clone(&changed.recording)).compared_with(Arc::clone(&original));
    model.shows = ViewKind::Futures;
    press(&mut model, &[ScreenMessage::Undo]);
    let mut opened = Model::new(original);
    opened.shows = model.shows;
    opened.move_to_initial_step();
    assert_eq!((model.cursor(), model.command()), (opened.cursor(), opened.command()));
    assert!(model.is_at_beginning() && model.fork.is_none());
}

#[test]
fn run_over_event_limit_is_aborted_and_error_is_shown_in_full() {
    let mut model = lost_ack();
    let scenario =
        model.recording.scenario.as_deref().cloned().expect("the recording has a scenario");
    let stopped = record::record(scenario, 1, 100).map(|_| ());
    assert_eq!(stopped, Err(TooLong { most: 100 }));
    let reason = "not applied: there is not enough free memory for a second run of more than 100 \
                  events; use tribunal run";
    model.notice = Some(reason.to_owned());
    assert!(
        text(&model).split_whitespace().collect::<Vec<_>>().join(" ").contains(reason),
        "{}",
        text(&model)
    );
}

#[test]
fn displayed_command_has_only_last_value_of_setting_changed_twice() {
    let mut model = lost_ack();
    model.fork(&setting("producer.shop.acks", "all")).expect("the fork succeeds");
    model.fork(&setting("producer.shop.acks", "0")).expect("the fork succeeds");
    assert!(
        model.command().contains("acks=0") && !model.command().contains("acks=all"),
        "{}",
        model.command()
    );
}

#[test]
fn fixes_suggested_for_slow_poll_exclude_session_timeout() {
    let text = include_str!("../../../../tests/data/scenarios/09-slow-poll.toml");
    let scenario =
        tribunal_core::Scenario::read(text, "09-slow-poll").expect("the lesson is valid");
    let (recording, _) = record::record(scenario.clone(), scenario.seed, u64::MAX)
        .expect("the run fits in the event budget");
    let fixes: Vec<String> =
        recording.remedies.all.iter().map(|fix| fix.settings.join(" ")).collect();
    let keys = ["max.poll.records=5", "max.poll.interval.ms=100000"];
    assert_eq!(fixes, keys.map(|key| format!("consumer.c1.{key} consumer.c2.{key}")));
    let suggestions = Model::new(Arc::new(recording)).settings_to_try();
    let mut timeouts =
        suggestions.iter().filter(|change| change.text.contains("session.timeout.ms"));
    assert!(timeouts.all(|change| change.text.contains("does not help")), "{suggestions:?}");
}
