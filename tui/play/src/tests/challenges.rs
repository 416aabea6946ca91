//! Each challenge is solved by following its hint, and not by a shortcut.

use super::{process, started_playground};
use crate::{Action, MenuId, Message, Playground, Setting};

fn solved(playground: &Playground) -> Vec<usize> {
    playground.progress.solved.iter().copied().collect()
}

#[test]
fn normal_use_solves_no_challenge() {
    let mut playground = started_playground();
    playground.update(Message::Load);
    for message in [
        Message::Add(MenuId::Consumers),
        Message::Add(MenuId::Brokers),
        Message::Send,
        Message::Replay,
    ] {
        playground.update(message);
        playground.wait(4_000);
    }
    playground.choose(&process("b2"), "Crash b2");
    playground.wait(50_000);
    assert_eq!(solved(&playground), [0; 0]);
}

#[test]
fn idle_consumer_challenge_requires_more_live_members_than_partitions() {
    let mut playground = started_playground();
    for _ in 0..2 {
        playground.update(Message::Add(MenuId::Consumers));
        playground.wait(4_000);
    }
    playground.choose(&process("c3"), "Crash c3");
    playground.update(Message::Add(MenuId::Consumers));
    playground.wait(50_000);
    assert_eq!(solved(&playground), [0; 0], "a crashed member does not count");
    playground.choose(&process("c3"), "Restart c3");
    playground.wait(5_000);
    assert_eq!(solved(&playground), [0]);
}

#[test]
fn key_challenge_requires_sending_again_after_adding_partition() {
    let mut playground = started_playground();
    (0..6).for_each(|_| playground.update(Message::Send));
    playground.perform(Action::AddPartition);
    playground.wait(2_500);
    assert_eq!(solved(&playground), [0; 0]);
    (0..6).for_each(|_| playground.update(Message::Send));
    playground.wait(500);
    assert_eq!(solved(&playground), [1]);
}

#[test]
fn reprocessing_challenge_requires_crash_before_offset_commit() {
    for (wait, expected) in [(6_000, vec![]), (250, vec![2])] {
        let mut playground = started_playground();
        playground.update(Message::Send);
        playground.wait(wait);
        playground.choose(&process("c1"), "Crash c1");
        playground.choose(&process("c1"), "Restart c1");
        playground.wait(50_000);
        assert_eq!(solved(&playground), expected, "{}", playground.narrative());
    }
}

#[test]
fn second_group_does_not_count_as_reprocessing() {
    let mut playground = started_playground();
    playground.perform(Action::AddGroup);
    playground.wait(5_000);
    assert!(playground.narrative().contains("c2 processes \"Zoe\""), "{}", playground.narrative());
    assert_eq!(solved(&playground), [0; 0]);
}

#[test]
fn blocked_writes_challenge_requires_exactly_one_broker_crash() {
    let attempt = |settings: &[(Setting, &str)], faults: &[(&str, &str)], sends: bool| {
        let mut playground = started_playground();
        settings.iter().for_each(|(setting, value)| playground.set(*setting, value));
        faults.iter().for_each(|(name, fault)| playground.choose(&process(name), fault));
        playground.wait(11_000);
        if sends {
            playground.choose(&MenuId::Producers, "partition 0");
        }
        playground.wait(4_000);
        solved(&playground).contains(&3)
    };
    let strict = (Setting::MinInsyncReplicas, "3");
    assert!(attempt(&[strict], &[("b1", "Crash")], true));
    assert!(!attempt(&[strict], &[("b1", "Crash")], false), "no write was tried");
    assert!(!attempt(&[strict], &[("b1", "Pause")], true));
    assert!(!attempt(&[strict, (Setting::Acks, "1")], &[("b1", "Crash")], true));
    assert!(!attempt(
        &[(Setting::MinInsyncReplicas, "2")],
        &[("b1", "Crash"), ("b2", "Crash")],
        true
    ));
    assert!(
        !attempt(&[(Setting::ReplicationFactor, "1")], &[("b1", "Crash")], true),
        "the other partitions still work"
    );
}

#[test]
fn losing_unacknowledged_record_does_not_solve_data_loss_challenge() {
    for acks in ["0", "all"] {
        let mut playground = started_playground();
        playground
            .attempt(Message::Act(Action::Set(Setting::Acks, acks.to_owned())))
            .unwrap_or_default();
        playground.wait(1_000);
        playground.isolate_write_and_crash();
        assert_eq!(solved(&playground), [0; 0], "acks={acks}");
    }
}

#[test]
fn loss_prevention_challenge_requires_replay_with_safe_settings() {
    let mut lost = started_playground();
    lost.set(Setting::Acks, "1");
    lost.isolate_write_and_crash();
    assert_eq!(solved(&lost), [4]);
    let attempt = |settings: &[(Setting, &str)], then: &[Message]| {
        let mut playground = lost.clone();
        settings.iter().for_each(|(setting, value)| playground.set(*setting, value));
        then.iter().for_each(|message| playground.update(message.clone()));
        playground.wait(20_000);
        playground.save_and_verify();
        solved(&playground).contains(&5)
    };
    let (safe, replay) = ((Setting::Acks, "all"), [Message::Replay]);
    assert!(attempt(&[safe], &replay));
    assert!(!attempt(&[safe], &[]), "the setting alone tests nothing");
    if tribunal_tests::is_thorough() {
        assert!(!attempt(&[safe], &[Message::Reset]));
        assert!(
            !attempt(&[safe], &[Message::Replay, Message::Send]),
            "a new action has discarded the faults"
        );
        assert!(!attempt(&[], &replay));
        assert!(
            !attempt(&[(Setting::Acks, "0")], &replay),
            "nothing is acknowledged, so nothing counts as lost"
        );
        assert!(
            !attempt(&[safe, (Setting::MinInsyncReplicas, "3")], &replay),
            "all writes have stopped"
        );
    }
}

#[test]
fn replay_rewinds_to_just_before_actions_that_caused_data_loss() {
    let mut playground = started_playground();
    playground.set(Setting::Acks, "1");
    playground.update(Message::Add(MenuId::Consumers));
    playground.wait(20_000);
    playground.isolate_write_and_crash();
    playground.set(Setting::Acks, "all");
    playground.update(Message::Replay);
    assert!(
        playground.narrative().contains("c2 joins") && !playground.narrative().contains("cut"),
        "{}",
        playground.narrative()
    );
    playground.wait(15_000);
    assert!(solved(&playground).contains(&5));
}
