//! Each challenge is solved by following its hint, and not by a shortcut.

use super::{process, started};
use crate::{Action, MenuId, Message, Playground, Setting};

fn solved(playground: &Playground) -> Vec<usize> {
    playground.progress.solved.iter().copied().collect()
}

#[test]
fn ordinary_use_solves_nothing() {
    let mut playground = started();
    playground.update(Message::Load);
    for message in [Message::Add(MenuId::Consumers), Message::Add(MenuId::Brokers), Message::Send, Message::Replay] {
        playground.update(message);
        playground.wait(4_000);
    }
    playground.choose(&process("b2"), "Crash b2");
    playground.wait(8_000);
    assert_eq!(solved(&playground), [0; 0]);
}

#[test]
fn a_consumer_is_idle_only_if_more_members_are_running_than_there_are_partitions() {
    let mut playground = started();
    for _ in 0..2 {
        playground.update(Message::Add(MenuId::Consumers));
        playground.wait(2_000);
    }
    playground.choose(&process("c3"), "Crash c3");
    playground.update(Message::Add(MenuId::Consumers));
    playground.wait(8_000);
    assert_eq!(solved(&playground), [0; 0], "a crashed member does not count");
    playground.choose(&process("c3"), "Restart c3");
    playground.wait(3_000);
    assert_eq!(solved(&playground), [0]);
}

#[test]
fn a_key_is_split_only_if_it_is_sent_again_after_a_partition_was_added() {
    let mut playground = started();
    (0..6).for_each(|_| playground.update(Message::Send));
    playground.perform(Action::AddPartition);
    playground.wait(2_500);
    assert_eq!(solved(&playground), [0; 0]);
    (0..6).for_each(|_| playground.update(Message::Send));
    playground.wait(500);
    assert_eq!(solved(&playground), [1]);
}

#[test]
fn a_record_is_processed_twice_only_if_the_consumer_crashes_before_its_commit() {
    for (wait, expected) in [(6_000, vec![]), (250, vec![2])] {
        let mut playground = started();
        playground.update(Message::Send);
        playground.wait(wait);
        playground.choose(&process("c1"), "Crash c1");
        playground.choose(&process("c1"), "Restart c1");
        playground.wait(8_000);
        assert_eq!(solved(&playground), expected, "{}", playground.story());
    }
}

#[test]
fn a_second_group_that_reads_the_same_record_does_not_process_it_twice() {
    let mut playground = started();
    playground.perform(Action::AddGroup);
    playground.wait(3_000);
    assert!(playground.story().contains("c2 processes \"Zoe\""), "{}", playground.story());
    assert_eq!(solved(&playground), [0; 0]);
}

#[test]
fn writes_must_be_stopped_by_exactly_one_crash() {
    let attempt = |settings: &[(Setting, &str)], faults: &[(&str, &str)], sends: bool| {
        let mut playground = started();
        settings.iter().for_each(|(setting, value)| playground.set(*setting, value));
        faults.iter().for_each(|(name, fault)| playground.choose(&process(name), fault));
        playground.wait(2_000);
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
    assert!(!attempt(&[(Setting::MinInsyncReplicas, "2")], &[("b1", "Crash"), ("b2", "Crash")], true));
    assert!(!attempt(&[(Setting::ReplicationFactor, "1")], &[("b1", "Crash")], true), "the other partitions still work");
}

#[test]
fn a_record_that_was_never_acknowledged_is_not_lost() {
    for acks in ["0", "all"] {
        let mut playground = started();
        playground.attempt(Message::Act(Action::Set(Setting::Acks, acks.to_owned()))).unwrap_or_default();
        playground.wait(1_000);
        playground.isolate_write_and_crash();
        assert_eq!(solved(&playground), [0; 0], "acks={acks}");
    }
}

#[test]
fn the_loss_is_prevented_only_by_a_replay_that_is_safe_and_still_works() {
    let mut lost = started();
    lost.set(Setting::Acks, "1");
    lost.isolate_write_and_crash();
    assert_eq!(solved(&lost), [4]);
    let attempt = |settings: &[(Setting, &str)], then: &[Message]| {
        let mut playground = lost.clone();
        settings.iter().for_each(|(setting, value)| playground.set(*setting, value));
        then.iter().for_each(|message| playground.update(message.clone()));
        playground.wait(12_000);
        playground.saved_exactly();
        solved(&playground).contains(&5)
    };
    let (safe, replay) = ((Setting::Acks, "all"), [Message::Replay]);
    assert!(attempt(&[safe], &replay));
    assert!(!attempt(&[safe], &[]), "the setting alone tests nothing");
    assert!(!attempt(&[safe], &[Message::Reset]));
    assert!(!attempt(&[safe], &[Message::Replay, Message::Send]), "a new action has discarded the faults");
    assert!(!attempt(&[], &replay));
    assert!(!attempt(&[(Setting::Acks, "0")], &replay), "nothing is acknowledged, so nothing counts as lost");
    assert!(!attempt(&[safe, (Setting::MinInsyncReplicas, "3")], &replay), "all writes have stopped");
}

#[test]
fn a_replay_starts_playing_at_the_actions_that_lost_the_record() {
    let mut playground = started();
    playground.set(Setting::Acks, "1");
    playground.update(Message::Add(MenuId::Consumers));
    playground.wait(20_000);
    playground.isolate_write_and_crash();
    playground.set(Setting::Acks, "all");
    playground.update(Message::Replay);
    assert!(playground.story().contains("c2 joins") && !playground.story().contains("cut"), "{}", playground.story());
    playground.wait(6_000);
    assert!(solved(&playground).contains(&5));
}
