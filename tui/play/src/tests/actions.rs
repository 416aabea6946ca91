//! The effects of actions, and the reasons for which they are rejected.

use tribunal_core::check::Status;
use tribunal_core::event::Event;
use tribunal_core::scenario::{LESSONS, Scenario, USE_CASES};
use tribunal_core::time::Instant;

use super::{process, started_playground};
use crate::cluster_state::target_replicas;
use crate::{Action, Effect, MenuId, Message, Playground, Setting};

fn replicas(playground: &Playground) -> Vec<Vec<u16>> {
    playground
        .cluster_state()
        .partitions()
        .map(|it| target_replicas(it).iter().map(|broker| broker.0).collect())
        .collect()
}

#[test]
fn new_consumer_takes_over_partition() {
    let mut playground = started_playground();
    playground.choose(&MenuId::Consumers, "Add a consumer to warehouse");
    playground.wait(4_000);
    let narrative = playground.narrative();
    assert!(
        narrative.contains("c2 joins group warehouse, so the group rebalances."),
        "{narrative}"
    );
    assert!(
        narrative.ends_with("In group warehouse, partition 2 moves from c1 to c2."),
        "{narrative}"
    );
    playground.choose(&process("c2"), "Remove c2");
    playground.wait(4_000);
    assert!(
        playground.narrative().ends_with("partition 2 moves from c2 to c1."),
        "{}",
        playground.narrative()
    );
    assert!(!playground.diagram((80, 20)).0.description().contains("c2"));
}

#[test]
fn share_group_members_acquire_new_records() {
    let mut playground = started_playground();
    playground.choose(&MenuId::Consumers, "Add a share group");
    playground.wait(16_000);
    playground.choose(&MenuId::Consumers, "Add a consumer to queue");
    playground.set(Setting::Assignor, "roundrobin");
    playground.wait(3_000);
    playground.perform(Action::Send { producer: "shop".to_owned(), key: "job".to_owned() });
    playground.wait(2_000);
    let narrative = playground.narrative();
    assert!(
        narrative.contains("c3 joins share group queue.")
            && narrative.contains("has accepted \"job\"."),
        "{narrative}"
    );
    assert_eq!(tribunal_core::run(&playground.save_and_verify(), 1).counts.share_accepted, 1);
}

#[test]
fn record_loss_is_shown_and_reproduced() {
    let mut playground = started_playground();
    playground.set(Setting::Acks, "1");
    playground.isolate_write_and_crash();
    let loss = playground.loss_time().expect("a record is lost");
    assert!(
        playground.narrative().contains("The record was acknowledged but is lost."),
        "{}",
        playground.narrative()
    );
    assert_eq!(
        playground.violations().map(|check| check.name).collect::<Vec<_>>(),
        ["any-ack-durable"]
    );
    let outcome = tribunal_core::run(&playground.save_and_verify(), 1);
    assert_eq!(
        (outcome.lost_records, outcome.check("any-ack-durable").map(|it| it.status)),
        (1, Some(Status::Violated))
    );

    playground.move_to(loss);
    playground.update(Message::Why);
    let explanation = playground.display().why.join("\n");
    assert!(
        explanation.contains("fences b1") && explanation.contains("b1 crashes"),
        "{explanation}"
    );
    playground.move_to(Instant(loss.0 - 200_000));
    assert_eq!(
        (playground.counts().lost, playground.violations().count()),
        (0, 0),
        "the cursor must not reveal the future"
    );
}

#[test]
fn rejects_invalid_actions_with_kafka_errors() {
    let mut playground = started_playground();
    let mut reason =
        |action| playground.attempt(Message::Act(action)).expect_err("the action is impossible");
    assert_eq!(
        reason(Action::RemovePartition),
        "INVALID_PARTITIONS: The topic orders currently has 3 partition(s); 2 would not be an \
         increase."
    );
    let factor = reason(Action::Set(Setting::ReplicationFactor, "4".to_owned()));
    assert!(
        factor.starts_with("INVALID_REPLICATION_FACTOR: ")
            && factor.contains("only 3 broker(s) are registered"),
        "{factor}"
    );
    assert!(
        reason(Action::Remove("b3".to_owned()))
            .contains("factor of 3 cannot be reached because only 2 broker(s)")
    );
    assert!(!playground.has_unsaved_actions() && !playground.can_undo());
}

#[test]
fn rejects_action_missing_from_menus() {
    let mut playground = started_playground();
    let name = str::to_owned;
    let send = |key: &str| Action::Send { producer: name("shop"), key: key.to_owned() };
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
    assert!(
        playground.save_and_verify().producers[0]
            .sends
            .iter()
            .any(|(_, it)| it.key.as_deref() == Some("<b>\"é\\ ]".as_bytes()))
    );
}

#[test]
fn adding_more_than_screen_can_show_reports_limit() {
    for (column, limit) in
        [(MenuId::Producers, 3), (MenuId::Topic, 12), (MenuId::Consumers, 8), (MenuId::Brokers, 6)]
    {
        let mut playground = started_playground();
        let reason = (0..20)
            .find_map(|_| playground.attempt(Message::Add(column.clone())).err())
            .expect("the number of additions is limited");
        assert!(
            reason.starts_with(&format!("The playground can show at most {limit} ")),
            "{reason}"
        );
        playground.wait(3_000);
        let now = playground.cluster_state();
        let counts = [
            now.producers().count(),
            now.partitions().count(),
            now.consumers().count(),
            now.brokers().len(),
        ];
        assert!(counts.contains(&limit), "{counts:?}");
    }
}

#[test]
fn new_broker_gets_replicas_only_by_reassignment() {
    let mut playground = started_playground();
    playground.perform(Action::AddBroker);
    playground.wait(2_000);
    assert_eq!(replicas(&playground), [[1, 2, 3], [2, 3, 1], [3, 1, 2]]);
    playground.perform(Action::Remove("b1".to_owned()));
    playground.wait(8_000);
    assert_eq!(replicas(&playground), [[2, 3, 4], [2, 3, 4], [3, 2, 4]]);
    assert!(!playground.diagram((80, 20)).0.description().contains("b1"));
    playground.set(Setting::ReplicationFactor, "1");
    playground.perform(Action::Spread);
    playground.wait(2_000);
    assert_eq!(replicas(&playground), [[2], [3], [4]]);
    playground.update(Message::Send);
    playground.wait(3_000);
    assert_eq!((playground.counts().acknowledged, playground.counts().lost), (2, 0));
    let cluster = playground.save_and_verify().cluster;
    assert_eq!(
        (cluster.initial_brokers(), cluster.brokers),
        (3, 4),
        "the file has only the spare broker that was used"
    );
}

#[test]
fn client_keeps_name_after_reconfigure_and_reload() {
    let mut playground = started_playground();
    playground.update(Message::Load);
    playground.set(Setting::Acks, "1");
    for assignor in ["cooperative-sticky", "KIP-848"] {
        playground.set(Setting::Assignor, assignor);
        playground.wait(2_000);
    }
    let reopened =
        Playground::from_scenario(&playground.save_and_verify(), 1, Some(playground.now()))
            .expect("the file opens");
    for playground in [&playground, &reopened] {
        let rendered = playground.diagram((100, 24)).0.description();
        assert!(
            rendered.contains("acks=1")
                && rendered.contains("KIP-848")
                && !rendered.contains("acks=all")
                && !rendered.contains("-v"),
            "{rendered}"
        );
        let now = playground.cluster_state();
        assert_eq!(
            now.participants().map(|it| it.name).collect::<Vec<_>>(),
            ["b1", "b2", "b3", "k1", "k2", "k3", "shop", "load", "c1"]
        );
    }
    let counts = playground.counts();
    assert!(counts.acknowledged > 25 && counts.repeated + counts.skipped == 0, "{counts:?}");
}

#[test]
fn retention_deletes_records_and_slow_consumer_lags() {
    let mut playground = started_playground();
    playground.set(Setting::Retention, "10000");
    playground.set(Setting::ProcessingTime, "1s");
    playground.perform(Action::StartLoad(20));
    playground.wait(40_000);
    assert!(playground.cluster_state().partitions().all(|partition| partition.start().0 > 0));
    assert!(
        playground.counts().skipped > 0 && playground.narrative().contains("skips"),
        "{}",
        playground.narrative()
    );
}

#[test]
fn quit_prompts_only_with_unsaved_actions() {
    let mut playground = started_playground();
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
fn every_lesson_runs_and_accepts_actions() {
    let mut played = 0;
    for (name, text) in tribunal_tests::first_or_all(LESSONS.iter().chain(USE_CASES)) {
        let scenario = Scenario::read(text, name).expect("the scenario is valid");
        let at = Instant(scenario.duration.0.min(3_000_000));
        let mut playground = match Playground::from_scenario(&scenario, scenario.seed, Some(at)) {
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
        // The hashes can differ, because the playground writes a topic's configuration in
        // alphabetical order.
        let end = playground.now();
        let original = tribunal_core::run(
            &Scenario { duration: end.since(Instant::ZERO), ..scenario.clone() },
            scenario.seed,
        );
        let outline = |events: &[Event]| -> Vec<_> {
            events
                .iter()
                .filter(|event| event.at < end)
                .map(|event| (event.at, event.process, event.fact.name()))
                .collect()
        };
        assert!(
            outline(playground.flow().events()) == outline(original.events()),
            "{name} runs differently in the playground"
        );
        let settings = [(Setting::Acks, "1"), (Setting::Assignor, "roundrobin")]
            .map(|(key, value)| Action::Set(key, value.to_owned()));
        let columns = [MenuId::Consumers, MenuId::Producers, MenuId::Brokers, MenuId::Topic]
            .map(Message::Add);
        for message in columns.into_iter().chain([Message::Send]).chain(settings.map(Message::Act))
        {
            playground.update(message);
        }
        assert!(playground.session().is_some_and(|session| session.actions().len() >= 3), "{name}");
        // A file that cannot replay exactly must come with a warning.
        if playground.save().expect("the session can be saved").warning.is_none() {
            playground.save_and_verify();
            played += 1;
        }
    }
    if tribunal_tests::is_thorough() {
        assert!(played > 40, "only {played} scenarios were played");
    }
}

#[test]
fn rejects_scenario_over_limits() {
    let start = |more: &str| {
        let text = format!(
            "name = \"big\"\nduration = \"10s\"\nprofile = \"fast\"\n\
             cluster = {{ brokers = 3 }}\n{more}"
        );
        Playground::from_scenario(
            &Scenario::read(&text, "big.toml").expect("the scenario is valid"),
            1,
            None,
        )
        .expect_err("the scenario exceeds the playground's limit")
    };
    assert!(start("").contains("needs a scenario with a topic"));
    assert!(start("topics = [{ name = \"a\", partitions = 201 }]").contains("limit is 200"));
    assert!(
        start(
            "topics = [{ name = \"a\" }]\n\
             producers = [{ id = \"p\", topic = \"a\", load = { rate = 1001 } }]"
        )
        .contains("limit is 1000")
    );
}
