//! Tests that a stored session is restored with its records, its challenges and its history.

use tribunal_core::trace::REVISION;

use super::*;

#[test]
fn restored_session_has_same_run_and_challenges_and_can_be_undone() {
    let mut original = started_playground();
    original.set(Setting::Acks, "1");
    original.isolate_write_and_crash();
    original.wait(20_000);
    let mut restored = Playground::default();
    restored.restore(&original.journal()).expect("the journal is valid");
    assert_eq!(restored.journal(), original.journal());
    assert_eq!((restored.record_totals().lost, restored.now()), (1, original.now()));
    assert_eq!(restored.save().map(|saved| saved.text), original.save().map(|saved| saved.text));
    restored.update(Message::Undo);
    assert_ne!(restored.journal(), original.journal());
}

#[test]
fn journal_of_another_cluster_is_rejected() {
    let mut original = started_playground();
    original.perform(Action::Crash("b3".to_owned()));
    let single = Scenario::read(
        "name = \"single\"\nduration = \"1s\"\nprofile = \"fast\"\ncluster = { brokers = 1 }\n\
         topics = [{ name = \"t\" }]",
        "single.toml",
    )
    .expect("the scenario is valid");
    let mut other =
        Playground::from_scenario(&single, 1, None).expect("the playground can run the scenario");
    assert!(other.restore(&original.journal()).is_err_and(|reason| reason.contains("b3")));
}

#[test]
fn journal_restores_the_cluster_with_which_it_began() {
    for (mut original, mut restored) in [
        (Playground::default(), Playground::minimal()),
        (Playground::minimal(), Playground::default()),
    ] {
        original.update(Message::Send);
        restored.restore(&original.journal()).expect("the journal is valid");
        assert_eq!(restored.buttons("k3").is_empty(), original.buttons("k3").is_empty());
        assert_eq!(restored.journal(), original.journal());
    }
}

#[test]
fn buttons_of_the_minimal_cluster_can_lose_a_record() {
    let mut playground = Playground::minimal();
    playground.wait(6_000);
    assert!(playground.buttons("k2").is_empty() && playground.cluster_state().find("k1").is_some());
    for (name, label) in [("shop", "Set acks=1"), ("b1", "Disconnect"), ("b1", "Crash")] {
        let (_, action) =
            playground.buttons(name).into_iter().find(|it| it.0 == label).expect(label);
        playground.update(Message::Act(action));
        playground.wait(1_000);
        playground.update(Message::Send);
        playground.wait(1_000);
    }
    playground.wait(15_000);
    assert_eq!(playground.record_totals().lost, 1);
}

#[test]
fn journal_of_another_revision_is_restored() {
    let mut original = started_playground();
    original.perform(Action::Crash("b3".to_owned()));
    let mut journal = original.journal();
    for stored in [None, Some(5), Some(REVISION + 1)] {
        journal.revision = stored;
        let mut restored = Playground::default();
        restored.restore(&journal).expect("the journal is valid");
        assert_eq!(restored.journal(), original.journal());
    }
}
