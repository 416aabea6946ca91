//! The effects of actions, and the reasons for which they are rejected.

use tribunal::check::Status;
use tribunal::event::Event;
use tribunal::scenario::{LESSONS, Scenario, USE_CASES};
use tribunal::time::Instant;

use super::{process, started};
use crate::situation::target_replicas;
use crate::{Action, Effect, MenuId, Message, Playground, Setting};

fn replicas(playground: &Playground) -> Vec<Vec<u16>> {
    playground.situation().partitions().map(|it| target_replicas(it).iter().map(|broker| broker.0).collect()).collect()
}

#[test]
fn a_new_consumer_takes_over_a_partition_and_the_captions_say_so() {
    let mut playground = started();
    playground.choose(&MenuId::Consumers, "Add a consumer to billing");
    playground.wait(2_000);
    let story = playground.story();
    assert!(story.contains("c2 joins group billing, so the group rebalances."), "{story}");
    assert!(story.ends_with("In group billing, partition 2 moves from c1 to c2."), "{story}");
    playground.choose(&process("c2"), "Remove c2");
    playground.wait(2_000);
    assert!(playground.story().ends_with("partition 2 moves from c2 to c1."), "{}", playground.story());
    assert!(!playground.diagram((80, 20)).0.description().contains("c2"));
}

#[test]
fn a_share_group_can_be_added_and_its_members_acquire_new_records() {
    let mut playground = started();
    playground.choose(&MenuId::Consumers, "Add a share group");
    playground.wait(8_000);
    playground.choose(&MenuId::Consumers, "Add a consumer to queue");
    playground.set(Setting::Assignor, "roundrobin");
    playground.wait(3_000);
    playground.perform(Action::Send { producer: "p1".to_owned(), key: "job".to_owned() });
    playground.wait(2_000);
    let story = playground.story();
    assert!(story.contains("c3 joins share group queue.") && story.contains("has accepted \"job\"."), "{story}");
    assert_eq!(tribunal::run(&playground.saved_exactly(), 1).counts.share_accepted, 1);
}

#[test]
fn a_lost_record_is_shown_when_it_happens_and_the_saved_file_loses_it_too() {
    let mut playground = started();
    playground.set(Setting::Acks, "1");
    playground.isolate_write_and_crash();
    let loss = playground.loss_time().expect("a record is lost");
    assert!(playground.story().contains("The record was acknowledged but is lost."), "{}", playground.story());
    assert_eq!(playground.violations().map(|check| check.name).collect::<Vec<_>>(), ["any-ack-durable"]);
    let outcome = tribunal::run(&playground.saved_exactly(), 1);
    assert_eq!((outcome.lost_records, outcome.check("any-ack-durable").map(|it| it.status)), (1, Some(Status::Violated)));

    playground.move_to(loss);
    playground.update(Message::Why);
    let why = playground.display().why.join("\n");
    assert!(why.contains("fences b1") && why.contains("b1 crashes"), "{why}");
    playground.move_to(Instant(loss.0 - 200_000));
    assert_eq!((playground.counts().lost, playground.violations().count()), (0, 0), "the cursor must not reveal the future");
}

#[test]
fn impossible_actions_are_rejected_with_the_reason_of_kafka() {
    let mut playground = started();
    let mut reason = |action| playground.attempt(Message::Act(action)).expect_err("the action is impossible");
    assert_eq!(
        reason(Action::RemovePartition),
        "INVALID_PARTITIONS: The topic orders currently has 3 partition(s); 2 would not be an increase."
    );
    let factor = reason(Action::Set(Setting::ReplicationFactor, "4".to_owned()));
    assert!(factor.starts_with("INVALID_REPLICATION_FACTOR: ") && factor.contains("only 3 broker(s) are registered"), "{factor}");
    assert!(reason(Action::Remove("b3".to_owned())).contains("factor of 3 cannot be reached because only 2 broker(s)"));
    assert!(!playground.has_unsaved_actions() && !playground.can_undo());
}

#[test]
fn an_action_that_no_menu_offers_is_rejected() {
    let mut playground = started();
    let name = str::to_owned;
    let send = |key: &str| Action::Send { producer: name("p1"), key: key.to_owned() };
    for action in [
        Action::Restart(name("b1")),
        Action::Crash(name("b4")),
        Action::Crash(name("admin")),
        Action::StartLoad(u32::MAX),
        Action::AddConsumer(name("other")),
        Action::Set(Setting::Retention, name("1 min.insync.replicas=3")),
        Action::SkewClock { process: name("b1"), seconds: i32::MIN },
        Action::Send { producer: name("c1"), key: name("a") },
        send(""),
        send("\u{1b}[2J"),
        send(&"k".repeat(21)),
    ] {
        assert!(playground.attempt(Message::Act(action.clone())).is_err(), "{action:?}");
    }
    playground.perform(send("<b>\"é\\ ]"));
    assert!(playground.saved_exactly().producers[0].sends.iter().any(|(_, it)| it.key.as_deref() == Some("<b>\"é\\ ]".as_bytes())));
}

#[test]
fn each_limit_of_the_display_has_a_message() {
    for (column, limit) in [(MenuId::Producers, 3), (MenuId::Topic, 12), (MenuId::Consumers, 8), (MenuId::Brokers, 6)] {
        let mut playground = started();
        let reason = (0..20).find_map(|_| playground.attempt(Message::Add(column.clone())).err()).expect("there is a limit");
        assert!(reason.starts_with(&format!("The playground can show at most {limit} ")), "{reason}");
        playground.wait(3_000);
        let now = playground.situation();
        let counts = [now.producers().count(), now.partitions().count(), now.consumers().count(), now.brokers().len()];
        assert!(counts.contains(&limit), "{counts:?}");
    }
}

#[test]
fn a_new_broker_gets_replicas_only_by_reassignment_and_can_replace_another_broker() {
    let mut playground = started();
    playground.perform(Action::AddBroker);
    playground.wait(2_000);
    assert_eq!(replicas(&playground), [[1, 2, 3], [2, 3, 1], [3, 1, 2]]);
    playground.perform(Action::Remove("b1".to_owned()));
    playground.wait(4_000);
    assert_eq!(replicas(&playground), [[2, 3, 4], [2, 3, 4], [3, 2, 4]]);
    assert!(!playground.diagram((80, 20)).0.description().contains("b1"));
    playground.set(Setting::ReplicationFactor, "1");
    playground.perform(Action::Spread);
    playground.wait(2_000);
    assert_eq!(replicas(&playground), [[2], [3], [4]]);
    playground.update(Message::Send);
    playground.wait(3_000);
    assert_eq!((playground.counts().acknowledged, playground.counts().lost), (2, 0));
    let cluster = playground.saved_exactly().cluster;
    assert_eq!((cluster.initial_brokers(), cluster.brokers), (3, 4), "the file has only the spare broker that was used");
}

#[test]
fn a_client_keeps_its_name_when_its_settings_change_and_when_the_file_is_opened() {
    let mut playground = started();
    playground.update(Message::Load);
    playground.set(Setting::Acks, "1");
    for assignor in ["cooperative-sticky", "KIP-848"] {
        playground.set(Setting::Assignor, assignor);
        playground.wait(2_000);
    }
    let reopened = Playground::of(&playground.saved_exactly(), 1, Some(playground.now())).expect("the file opens");
    for playground in [&playground, &reopened] {
        let shown = playground.diagram((100, 24)).0.description();
        assert!(
            shown.contains("acks=1") && shown.contains("KIP-848") && !shown.contains("acks=all") && !shown.contains("-v"),
            "{shown}"
        );
        let now = playground.situation();
        assert_eq!(now.participants().map(|it| it.name).collect::<Vec<_>>(), ["b1", "b2", "b3", "k1", "p1", "load", "c1"]);
    }
    let counts = playground.counts();
    assert!(counts.acknowledged > 25 && counts.repeated + counts.skipped == 0, "{counts:?}");
}

#[test]
fn retention_deletes_records_and_a_slow_consumer_falls_behind() {
    let mut playground = started();
    playground.set(Setting::Retention, "10000");
    playground.set(Setting::ProcessingTime, "1s");
    playground.perform(Action::StartLoad(20));
    playground.wait(40_000);
    assert!(playground.situation().partitions().all(|partition| partition.start().0 > 0));
    assert!(playground.counts().skipped > 0 && playground.story().contains("skips"), "{}", playground.story());
}

#[test]
fn quitting_offers_to_save_only_if_there_is_something_to_lose() {
    let mut playground = started();
    playground.update(Message::Quit);
    assert_eq!(playground.take_effect(), Some(Effect::Quit));
    playground.update(Message::Send);
    playground.update(Message::Quit);
    playground.update(Message::Quit);
    assert_eq!((playground.take_effect(), playground.menu.clone()), (None, Some(MenuId::Quit)));
    playground.choose(&MenuId::Quit, "Save and quit");
    assert_eq!(playground.take_effect(), Some(Effect::Save { then_quits: true }));
    playground.mark_saved();
    playground.update(Message::Quit);
    assert_eq!(playground.take_effect(), Some(Effect::Quit));
}

#[test]
fn every_lesson_runs_as_written_and_then_accepts_actions() {
    let mut played = 0;
    for (name, text) in LESSONS.iter().chain(USE_CASES) {
        let scenario = Scenario::read(text, name).expect("the scenario is valid");
        let at = Instant(scenario.duration.0.min(3_000_000));
        let mut playground = match Playground::of(&scenario, scenario.seed, Some(at)) {
            Ok(playground) => playground,
            Err(reason)
                if reason.contains("limit is")
                    || reason.contains("[chaos]")
                    || reason.contains("needs a scenario with a topic") =>
            {
                continue;
            }
            Err(reason) => panic!("{name}: {reason}"),
        };
        // The hashes can differ, because the playground writes a topic's configuration in alphabetical order.
        let end = playground.now();
        let original = tribunal::run(&Scenario { duration: end.since(Instant::ZERO), ..scenario.clone() }, scenario.seed);
        let outline = |events: &[Event]| -> Vec<_> {
            events.iter().filter(|event| event.at < end).map(|event| (event.at, event.process, event.fact.name())).collect()
        };
        assert!(outline(playground.flow().events()) == outline(original.events()), "{name} runs differently in the playground");
        let settings =
            [(Setting::Acks, "1"), (Setting::Assignor, "roundrobin")].map(|(key, value)| Action::Set(key, value.to_owned()));
        let columns = [MenuId::Consumers, MenuId::Producers, MenuId::Brokers, MenuId::Topic].map(Message::Add);
        for message in columns.into_iter().chain([Message::Send]).chain(settings.map(Message::Act)) {
            playground.update(message);
        }
        assert!(playground.session().is_some_and(|session| session.actions().len() >= 3), "{name}");
        // A file that cannot replay exactly must come with a warning.
        if playground.save().expect("the session can be saved").warning.is_none() {
            playground.saved_exactly();
            played += 1;
        }
    }
    assert!(played > 40, "only {played} scenarios were played");
}

#[test]
fn a_scenario_beyond_the_limits_is_rejected_with_the_limit() {
    let start = |more: &str| {
        let text = format!("name = \"big\"\nduration = \"10s\"\ncluster = {{ brokers = 3 }}\n{more}");
        Playground::of(&Scenario::read(&text, "big.toml").expect("the scenario is valid"), 1, None).expect_err("there is a limit")
    };
    assert!(start("").contains("needs a scenario with a topic"));
    assert!(start("topics = [{ name = \"a\", partitions = 201 }]").contains("limit is 200"));
    assert!(
        start("topics = [{ name = \"a\" }]\nproducers = [{ id = \"p\", topic = \"a\", load = { rate = 1001 } }]")
            .contains("limit is 1000")
    );
}
