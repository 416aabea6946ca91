//! Playback, stepping, undo and the checkpoints behind them.

use tribunal::time::{Duration, Instant};

use super::{process, started};
use crate::{Action, MenuId, Message, Playground};

fn shown(playground: &Playground) -> (String, String) {
    (playground.diagram((80, 17)).0.description(), playground.story())
}

/// Plays for some wall-clock time, and returns the simulated time that has passed and the states of playback.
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
fn time_follows_the_clock_unless_the_user_pauses_or_reads_a_menu() {
    let mut playground = started();
    assert_eq!(play(&mut playground, 1_000).0, Duration::from_secs(1));
    playground.update(Message::Slower);
    assert_eq!(play(&mut playground, 1_000), (Duration::from_millis(500), vec!["playing 1/2×".to_owned()]));
    for message in [Message::Open(MenuId::Brokers), Message::PlayOrPause] {
        playground.update(message);
        assert_eq!(play(&mut playground, 1_000), (Duration::ZERO, vec!["paused".to_owned()]));
    }
}

#[test]
fn time_slows_down_by_itself_for_an_election_and_a_rebalance() {
    for (message, reason) in
        [(Message::Act(Action::Crash("b1".to_owned())), "an election"), (Message::Add(MenuId::Consumers), "a rebalance")]
    {
        let mut playground = started();
        playground.update(message);
        let (passed, states) = play(&mut playground, 12_000);
        assert!(
            states.contains(&format!("slowed for {reason}")) && states.last().is_some_and(|it| it == "playing 1×"),
            "{states:?}"
        );
        assert!(passed < Duration::from_secs(9), "{passed}");
    }
}

#[test]
fn stepping_back_visits_the_same_frames_as_stepping_forward() {
    let mut playground = started();
    playground.update(Message::Send);
    playground.wait(250);
    playground.choose(&process("b2"), "Crash b2");
    playground.update(Message::Seek(0));
    let mut frames = Vec::new();
    for _ in 0..10 {
        playground.update(Message::Forward);
        frames.push((playground.now(), playground.story()));
    }
    assert!(frames.windows(2).all(|pair| pair[0].1.len() < pair[1].1.len()), "every step has a caption: {frames:#?}");
    for frame in frames.iter().rev().skip(1) {
        playground.update(Message::Back);
        assert_eq!(&(playground.now(), playground.story()), frame);
    }
}

#[test]
fn undo_restores_the_run_exactly_and_another_action_continues_differently() {
    let mut playground = started();
    playground.update(Message::Load);
    playground.wait(2_000);
    let (untouched, before) = (playground.clone(), shown(&playground));
    playground.choose(&process("b1"), "Crash b1");
    playground.wait(30_000);
    playground.update(Message::Undo);
    assert_eq!((playground.now(), shown(&playground)), (untouched.now(), before));
    let [after_undo, direct] = [playground, untouched].map(|mut playground| {
        playground.choose(&process("b2"), "Crash b2");
        playground.wait(3_000);
        (shown(&playground), playground.saved_exactly().text)
    });
    assert_eq!(after_undo, direct);
    assert!(!after_undo.1.contains("\"b1\""), "{}", after_undo.1);
}

#[test]
fn an_action_in_the_past_discards_the_later_actions_and_undo_brings_them_back() {
    let mut playground = started();
    playground.choose(&process("b1"), "Crash b1");
    playground.wait(1_000);
    playground.update(Message::Seek(3_000));
    playground.update(Message::Add(MenuId::Topic));
    assert!(playground.notice.as_ref().is_some_and(|(_, text)| text.contains("without 1 later action")));
    assert!(playground.saved_exactly().faults.is_empty());
    playground.update(Message::Undo);
    assert_eq!(playground.saved_exactly().faults.len(), 1);
}

#[test]
fn a_long_session_keeps_few_events_and_can_still_return_to_any_time() {
    let mut playground = started();
    playground.perform(Action::StartLoad(20));
    playground.move_to(Instant(20_000_000));
    let early = shown(&playground);
    playground.move_to(Instant(150_000_000));
    assert!(playground.flow().events().len() < 30_000 && playground.flow().kept_from() > Instant(130_000_000));
    let counts = playground.counts();
    assert!(
        (2_700..3_000).contains(&counts.acknowledged) && counts.repeated + counts.duplicates + counts.skipped == 0,
        "{counts:?}"
    );
    playground.update(Message::Seek(20_000));
    assert_eq!(shown(&playground), early);
}
