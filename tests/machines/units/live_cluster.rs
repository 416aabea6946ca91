//! Tests that a live session and the scenario saved from that session produce the same events.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tribunal::error::ErrorCode;
use tribunal::event::Event;
use tribunal::ids::Offset;
use tribunal::live::*;
use tribunal::protocol::Response;
use tribunal::scenario::Scenario;
use tribunal::time::{Duration, Instant};

use tribunal::sim::host::{RunOptions, Session};

fn saved(live: &Live) -> Scenario {
    let text = live.save();
    Scenario::read(&text, "saved").unwrap_or_else(|mistake| panic!("{mistake}\n{text}"))
}

fn events_of(scenario: &Scenario, end: Instant) -> Vec<Event> {
    let mut events = Vec::new();
    let mut session = Session::new(scenario, &RunOptions::of(scenario.seed));
    session.run_to_time(end, &mut |event, _| events.push(event.clone()));
    events
}

fn record(key: &str, value: &str) -> RecordText {
    RecordText { key: Some(key.to_owned()), value: Some(value.to_owned()), ..RecordText::default() }
}

fn reader(from: &str) -> ReaderText {
    ReaderText { topic: "payments".to_owned(), partitions: vec![0, 1, 2], from: Some(from.to_owned()), ..ReaderText::default() }
}

#[test]
fn a_saved_session_gives_the_same_events() {
    let mut live = Live::start(11);
    let mut seen = Vec::new();
    let created = live.order("create-topic payments partitions=3 replication-factor=3").expect("it is a command");
    assert_eq!(created.code, None);
    for (key, value) in [("Alice", "Made a payment of $200 to \"Bob\""), ("Bob", "\\ and # and '''")] {
        let sent = live.send("payments", &record(key, value)).expect("it is a record");
        assert!(matches!(sent, Sent::Acknowledged(_, Some(_))), "{sent:?}");
    }
    let (id, process) = live.start_reader(&reader("\"beginning\"")).expect("it is a reader");
    live.run_for(Duration::from_millis(500), |event| {
        seen.push(event.clone());
        false
    });
    live.stop_reader(&id, process, false).expect("it can be stopped");
    live.fault("crash = \"b1\"", None).expect("it is a fault");
    let cut = live.fault("cut = [\"b2\", \"b3\"]", Some("heal-after")).expect("it is a fault").number;
    live.wait(Duration::from_secs(2));
    live.end_fault(cut);
    live.fault("restart = \"b1\"", None).expect("it is a fault");
    let group = ReaderText { group: Some("g1".to_owned()), from: None, ..reader("") };
    let (id, process) = live.start_reader(&group).expect("it is a reader");
    live.wait(Duration::from_secs(3));
    live.stop_reader(&id, process, true).expect("it can be stopped");
    let again = events_of(&saved(&live), live.now());
    let first = seen.first().expect("a consumer emits events");
    let repeated = again.get(first.step.0 as usize..first.step.0 as usize + seen.len()).expect("it went so far");
    assert_eq!(repeated, seen);
    assert_eq!(again.last().map(|event| event.step.next()), Some(live.next_step()), "and as many of them");
}

#[test]
fn a_command_with_a_mistake_has_no_effect() {
    let mut live = Live::start(1);
    let (text, now) = (live.save(), live.now());
    assert!(live.order("create-topik payments").is_err());
    assert!(live.send("no/where", &record("a", "b")).is_err());
    assert!(live.fault("crash = \"b9\"", None).is_err());
    assert!(live.start_reader(&reader("\"middle\"")).is_err());
    assert_eq!((live.save(), live.now()), (text, now));
}

#[test]
fn a_record_creates_its_topic() {
    let mut live = Live::start(5);
    let sent = live.send("payments", &record("Alice", "1")).expect("it is a record");
    assert!(matches!(sent, Sent::Acknowledged(_, Some(Offset::ZERO))), "{sent:?}");
    live.order("create-partitions payments 2").expect("it is a command");
    let text = RecordText { partition: Some(1), ..record("Bob", "2") };
    assert!(matches!(live.send("payments", &text), Ok(Sent::Acknowledged(_, Some(Offset::ZERO)))));
    let again = events_of(&saved(&live), live.now());
    assert_eq!(again.last().map(|event| event.step.next()), Some(live.next_step()));
}

#[test]
fn an_admin_command_returns_its_responses() {
    let mut live = Live::start(1);
    live.order("create-topic payments partitions=3 replication-factor=3").expect("it is a command");
    let answer = live.order("describe-topic payments").expect("it is a command");
    let partitions = answer.responses.iter().find_map(|response| match response {
        Response::Metadata(metadata) => metadata.topics.first().map(|topic| topic.partitions.len()),
        _ => None,
    });
    assert_eq!(partitions, Some(3));
    let refused = live.order("describe-topic nothing").expect("it is a command");
    assert_eq!(refused.code, Some(ErrorCode::UnknownTopicOrPartition));
}

#[test]
fn a_command_that_is_ended_early_does_not_disturb_the_next() {
    let mut live = Live::start(3);
    let stop = Arc::new(AtomicBool::new(false));
    live.stop_by(Arc::clone(&stop));
    live.order("create-topic payments partitions=3 replication-factor=3").expect("it is a command");
    stop.store(true, Ordering::Relaxed);
    assert_eq!(live.order("describe-topic nothing").expect("it is a command").code, Some(ErrorCode::RequestTimedOut));
    let (id, process) = live.start_reader(&reader("\"beginning\"")).expect("it is a reader");
    live.stop_reader(&id, process, false).expect("it stops after it has started");
    stop.store(false, Ordering::Relaxed);
    let answer = live.order("describe-topic payments").expect("it is a command");
    assert_eq!(answer.code, None, "this is the response to this command and not to the one before");
    let again = events_of(&saved(&live), live.now());
    assert_eq!(again.last().map(|event| event.step.next()), Some(live.next_step()));
}

#[test]
fn a_fault_whose_target_matches_no_process_is_not_saved() {
    let mut live = Live::start(3);
    live.order("create-topic payments partitions=1 replication-factor=1").expect("it is a command");
    live.fault("crash = [\"b1\", \"b2\", \"b3\"]", None).expect("it is a fault");
    live.wait(Duration::from_secs(12));
    let text = live.save();
    assert!(live.fault("crash = \"leader(payments-0)\"", None).expect("it is a fault").was_missed);
    assert_eq!(live.save(), text);
}

#[test]
fn a_record_that_no_scenario_can_hold_is_refused() {
    let mut live = Live::start(3);
    let large = RecordText { value: Some("x".repeat(17 << 20)), ..RecordText::default() };
    assert!(live.send("payments", &large).is_err_and(|mistake| mistake.message.contains("maximum scenario size of 16 MiB")));
    assert!(matches!(live.send("payments", &record("Alice", "1")), Ok(Sent::Acknowledged(..))), "the next one is taken");
    saved(&live);
}
