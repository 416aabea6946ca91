//! Tests that a live session and the scenario saved from that session produce the same events.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tribunal::error::ErrorCode;
use tribunal::event::Event;
use tribunal::ids::Offset;
use tribunal::live::*;
use tribunal::protocol::Response;
use tribunal::scenario::Scenario;
use tribunal::scenario::file::{LogEnd, Position, PositionTable, Word};
use tribunal::time::{Duration, Instant};

use tribunal::sim::host::{RunOptions, Session};

fn saved_scenario(live: &Live) -> Scenario {
    let text = live.save();
    Scenario::read(&text, "saved").unwrap_or_else(|error| panic!("{error}\n{text}"))
}

fn events_of(scenario: &Scenario, end: Instant) -> Vec<Event> {
    let mut events = Vec::new();
    let mut session = Session::new(scenario, &RunOptions::from_seed(scenario.seed));
    session.run_to_time(end, &mut |event, _| events.push(event.clone()));
    events
}

fn record(key: &str, value: &str) -> RecordOptions {
    RecordOptions {
        key: Some(key.to_owned()),
        value: Some(value.to_owned()),
        ..RecordOptions::default()
    }
}

fn consumer_options() -> ConsumerOptions {
    ConsumerOptions {
        topic: "payments".to_owned(),
        partitions: vec![0, 1, 2],
        from: Some(Position::End(Word(LogEnd::Beginning))),
        ..ConsumerOptions::default()
    }
}

#[test]
fn replaying_saved_session_produces_same_events() {
    let mut live = Live::start(11);
    let mut live_events = Vec::new();
    let created = live
        .run_admin_command("create-topic payments partitions=3 replication-factor=3")
        .expect("the admin command is valid");
    assert_eq!(created.code, None);
    for (key, value) in
        [("Alice", "Made a payment of $200 to \"Bob\""), ("Bob", "\\ and # and '''")]
    {
        let sent = live.send("payments", &record(key, value)).expect("the record is valid");
        assert!(matches!(sent, SendOutcome::Acknowledged(_, Some(_))), "{sent:?}");
    }
    let (id, process) = live.start_consumer(&consumer_options()).expect("the consumer starts");
    live.run_for(Duration::from_millis(500), |event| {
        live_events.push(event.clone());
        false
    });
    live.stop_consumer(&id, process, false).expect("the consumer stops");
    live.fault("crash = \"b1\"", false).expect("the fault is valid");
    let link_fault = live.fault("cut = [\"b2\", \"b3\"]", true).expect("the fault is valid").number;
    live.wait(Duration::from_secs(2));
    live.end_fault(link_fault);
    live.fault("restart = \"b1\"", false).expect("the fault is valid");
    let group = ConsumerOptions { group: Some("g1".to_owned()), from: None, ..consumer_options() };
    let (id, process) = live.start_consumer(&group).expect("the consumer starts");
    live.wait(Duration::from_secs(3));
    live.stop_consumer(&id, process, true).expect("the consumer stops");
    let replayed = events_of(&saved_scenario(&live), live.now());
    let first = live_events.first().expect("a consumer emits events");
    let repeated = replayed
        .get(first.step.0 as usize..first.step.0 as usize + live_events.len())
        .expect("the replay reaches the last live event");
    assert_eq!(repeated, live_events);
    assert_eq!(
        replayed.last().map(|event| event.step.next()),
        Some(live.next_step()),
        "the replay has as many events as the live run"
    );
}

#[test]
fn invalid_command_has_no_effect() {
    let mut live = Live::start(1);
    let (text, now) = (live.save(), live.now());
    assert!(live.run_admin_command("create-topik payments").is_err());
    assert!(live.send("no/where", &record("a", "b")).is_err());
    assert!(live.fault("crash = \"b9\"", false).is_err());
    let from = Some(Position::At(PositionTable { offset: Some(-1), timestamp: None }));
    assert!(live.start_consumer(&ConsumerOptions { from, ..consumer_options() }).is_err());
    assert_eq!((live.save(), live.now()), (text, now));
}

#[test]
fn producing_auto_creates_topic() {
    let mut live = Live::start(5);
    let sent = live.send("payments", &record("Alice", "1")).expect("the record is valid");
    assert!(matches!(sent, SendOutcome::Acknowledged(_, Some(Offset::ZERO))), "{sent:?}");
    live.run_admin_command("create-partitions payments 2").expect("the admin command is valid");
    let text = RecordOptions { partition: Some(1), ..record("Bob", "2") };
    assert!(matches!(
        live.send("payments", &text),
        Ok(SendOutcome::Acknowledged(_, Some(Offset::ZERO)))
    ));
    let replayed = events_of(&saved_scenario(&live), live.now());
    assert_eq!(replayed.last().map(|event| event.step.next()), Some(live.next_step()));
}

#[test]
fn admin_command_returns_its_responses() {
    let mut live = Live::start(1);
    live.run_admin_command("create-topic payments partitions=3 replication-factor=3")
        .expect("the admin command is valid");
    let response =
        live.run_admin_command("describe-topic payments").expect("the admin command is valid");
    let partitions = response.responses.iter().find_map(|response| match response {
        Response::Metadata(metadata) => metadata.topics.first().map(|topic| topic.partitions.len()),
        _ => None,
    });
    assert_eq!(partitions, Some(3));
    let rejected =
        live.run_admin_command("describe-topic nothing").expect("the admin command is valid");
    assert_eq!(rejected.code, Some(ErrorCode::UnknownTopicOrPartition));
}

#[test]
fn canceled_command_does_not_affect_next() {
    let mut live = Live::start(3);
    let stop = Arc::new(AtomicBool::new(false));
    live.set_interrupt_flag(Arc::clone(&stop));
    live.run_admin_command("create-topic payments partitions=3 replication-factor=3")
        .expect("the admin command is valid");
    stop.store(true, Ordering::Relaxed);
    assert_eq!(
        live.run_admin_command("describe-topic nothing").expect("the admin command is valid").code,
        Some(ErrorCode::RequestTimedOut)
    );
    let (id, process) = live.start_consumer(&consumer_options()).expect("the consumer starts");
    live.stop_consumer(&id, process, false).expect("a started consumer can be stopped");
    stop.store(false, Ordering::Relaxed);
    let response =
        live.run_admin_command("describe-topic payments").expect("the admin command is valid");
    assert_eq!(response.code, None, "the response belongs to the latest command");
    let replayed = events_of(&saved_scenario(&live), live.now());
    assert_eq!(replayed.last().map(|event| event.step.next()), Some(live.next_step()));
}

#[test]
fn fault_whose_target_matches_no_process_is_not_saved() {
    let mut live = Live::start(3);
    live.run_admin_command("create-topic payments partitions=1 replication-factor=1")
        .expect("the admin command is valid");
    live.fault("crash = [\"b1\", \"b2\", \"b3\"]", false).expect("the fault is valid");
    live.wait(Duration::from_secs(12));
    let text = live.save();
    assert!(
        live.fault("crash = \"leader(payments-0)\"", false).expect("the fault is valid").was_missed
    );
    assert_eq!(live.save(), text);
}

#[test]
#[ignore = "slow"]
fn rejects_record_too_large_for_scenario() {
    let mut live = Live::start(3);
    let large = RecordOptions { value: Some("x".repeat(17 << 20)), ..RecordOptions::default() };
    assert!(
        live.send("payments", &large)
            .is_err_and(|error| error.message.contains("maximum scenario size of 16 MiB"))
    );
    assert!(
        matches!(live.send("payments", &record("Alice", "1")), Ok(SendOutcome::Acknowledged(..))),
        "the next record is accepted"
    );
    saved_scenario(&live);
}
