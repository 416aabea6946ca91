//! Playback, stepping, undo and the checkpoints behind them.

use tribunal_core::time::{Duration, Instant};
use tribunal_screen::flow::StepKind;

use super::{process, started_playground};
use crate::{Action, MenuId, Message, Playground};

fn render(playground: &Playground) -> (String, String) {
    (playground.diagram((80, 17)).0.description(), playground.narrative())
}

/// Plays for some wall-clock time, and returns the simulated time that has passed and the states of
/// playback.
fn play(playground: &mut Playground, ms: u64) -> (Duration, Vec<String>) {
    let (before, mut states) = (playground.now(), Vec::new());
    for _ in 0..ms / 50 {
        playground.update(Message::Passed(50));
        states.push(playground.display().playback);
    }
    states.dedup();
    (playground.now().since(before), states)
}

#[test]
fn playback_stops_when_paused_or_in_menu() {
    let mut playground = started_playground();
    assert_eq!(play(&mut playground, 1_000).0, Duration::from_secs(1));
    playground.update(Message::Slower);
    assert_eq!(
        play(&mut playground, 1_000),
        (Duration::from_millis(500), vec!["playing 1/2×".to_owned()])
    );
    for message in [Message::Open(MenuId::Brokers), Message::PlayOrPause] {
        playground.update(message);
        assert_eq!(play(&mut playground, 1_000), (Duration::ZERO, vec!["paused".to_owned()]));
    }
}

#[test]
fn playback_slows_for_elections_and_rebalances() {
    for (message, reason, timeout) in [
        (Message::Act(Action::Crash("b1".to_owned())), "an election", 9),
        (Message::Add(MenuId::Consumers), "a rebalance", 3),
    ] {
        let mut playground = started_playground();
        playground.update(message);
        let (elapsed, states) = play(&mut playground, 12_000);
        assert!(
            states.contains(&format!("slowed for {reason}"))
                && states.last().is_some_and(|it| it == "playing 1×"),
            "{states:?}"
        );
        assert!(elapsed < Duration::from_secs(9 + timeout), "{elapsed}");
    }
}

#[test]
fn stepping_back_revisits_same_frames() {
    let mut playground = started_playground();
    playground.update(Message::Send);
    playground.wait(250);
    playground.choose(&process("b2"), "Crash b2");
    playground.update(Message::Seek(0));
    let mut frames = Vec::new();
    for _ in 0..10 {
        playground.update(Message::Forward);
        frames.push((playground.now(), playground.narrative()));
    }
    assert!(
        frames.windows(2).all(|pair| pair[0].1.len() < pair[1].1.len()),
        "every step has a caption: {frames:#?}"
    );
    for frame in frames.iter().rev().skip(1) {
        playground.update(Message::Back);
        assert_eq!(&(playground.now(), playground.narrative()), frame);
    }
}

#[test]
fn undo_restores_run_exactly() {
    let mut playground = started_playground();
    playground.update(Message::Load);
    playground.wait(2_000);
    let (untouched, before) = (playground.clone(), render(&playground));
    playground.choose(&process("b1"), "Crash b1");
    playground.wait(30_000);
    playground.update(Message::Undo);
    assert_eq!((playground.now(), render(&playground)), (untouched.now(), before));
    let [after_undo, direct] = [playground, untouched].map(|mut playground| {
        playground.choose(&process("b2"), "Crash b2");
        playground.wait(3_000);
        (render(&playground), playground.save_and_verify().text)
    });
    assert_eq!(after_undo, direct);
    assert!(!after_undo.1.contains("\"b1\""), "{}", after_undo.1);
}

#[test]
fn acting_after_rewind_discards_later_actions_and_undo_restores_them() {
    let mut playground = started_playground();
    playground.choose(&process("b1"), "Crash b1");
    playground.wait(1_000);
    playground.update(Message::Seek(7_000));
    playground.update(Message::Add(MenuId::Topic));
    assert!(
        playground.notice.as_ref().is_some_and(|(_, text)| text.contains("without 1 later action"))
    );
    assert!(playground.save_and_verify().faults.is_empty());
    playground.update(Message::Undo);
    assert_eq!(playground.save_and_verify().faults.len(), 1);
}

#[test]
#[ignore = "slow"]
fn long_session_evicts_old_events_but_can_still_rewind_to_them() {
    let mut playground = started_playground();
    playground.perform(Action::StartLoad(20));
    playground.move_to(Instant(20_000_000));
    let early = render(&playground);
    playground.move_to(Instant(150_000_000));
    assert!(
        playground.flow().events().len() < 30_000
            && playground.flow().retained_from() > Instant(130_000_000)
    );
    let counts = playground.counts();
    assert!(
        (2_700..3_000).contains(&counts.acknowledged)
            && counts.repeated + counts.duplicates + counts.skipped == 0,
        "{counts:?}"
    );
    playground.update(Message::Seek(20_000));
    assert_eq!(render(&playground), early);
}

#[test]
fn waiting_for_eight_days_expires_a_record_and_is_saved_exactly() {
    let mut playground = started_playground();
    let start = playground.now();
    for _ in 0..8 {
        playground.attempt(Message::WaitADay).expect("the cluster is idle");
    }
    assert_eq!(playground.now().since(start), Duration::from_secs(8 * 86_400));
    playground.update(Message::Send);
    playground.wait(2_000);
    let narrative = playground.narrative();
    assert!(
        narrative.contains("days later") && narrative.contains("delete offset 0"),
        "{narrative}"
    );
    assert_eq!(playground.counts().acknowledged, 2);
    playground.update(Message::Load);
    assert!(
        playground.attempt(Message::WaitADay).is_err_and(|reason| reason.contains("Stop the load"))
    );
    playground.save_and_verify();
}

#[test]
fn playback_passes_quickly_over_default_timeouts() {
    for (name, kind, timeout) in [("b1", StepKind::Election, 7), ("c1", StepKind::Leave, 42)] {
        let mut playground = started_playground();
        playground.perform(Action::Crash(name.to_owned()));
        let crash = playground.now();
        play(&mut playground, 3_000);
        assert!(playground.is_fast_forwarding(), "{name}");
        play(&mut playground, 7_000);
        let step = playground.past_steps().find(|(step, _)| step.kind == kind);
        assert!(
            step.is_some_and(|(step, _)| step.at.since(crash) > Duration::from_secs(timeout)),
            "{}",
            playground.narrative()
        );
        playground.wait(3_000);
        assert!(!playground.is_fast_forwarding(), "{name}");
    }
}

#[test]
fn cut_link_speeds_up_playback_only_while_send_waits() {
    let mut playground = started_playground();
    playground.choose(&process("b1"), "off from b2 and b3");
    playground.wait(3_000);
    assert!(!playground.is_fast_forwarding());
    playground.choose(&MenuId::Producers, "leader b1");
    playground.wait(2_000);
    assert!(playground.is_fast_forwarding());
}

#[test]
fn step_forward_crosses_session_timeout() {
    let mut playground = started_playground();
    playground.perform(Action::Crash("c1".to_owned()));
    let crash = playground.now();
    playground.update(Message::Forward);
    let expiry = playground.now();
    assert!(expiry.since(crash) > Duration::from_secs(42), "{}", playground.narrative());
    playground.update(Message::Forward);
    assert_eq!(playground.now().since(expiry), Duration::from_secs(1), "there is no further step");
    (0..2).for_each(|_| playground.update(Message::Back));
    assert_eq!(playground.now(), crash);
}
