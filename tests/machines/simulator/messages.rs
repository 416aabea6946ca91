//! Tests which messages are delivered, which are dropped, and why.

use bytes::Bytes;

use super::{B1, P1, Watched, closed, count, crash, cut, deliveries, drops, fault, held, scenario};
use tribunal::choice::{ChoiceKind, Luck, Pin, Subject};
use tribunal::context::Disk;
use tribunal::event::{ApiKey, CloseReason, CrashKind, DropReason, Event, Fact, NetworkFact, WorldFact};
use tribunal::files::{FileName, FilePath};
use tribunal::ids::{Offset, ProcessId};
use tribunal::scenario::{FaultAction, FaultSpec, Target};
use tribunal::time::Duration;

#[test]
fn messages_of_one_connection_arrive_in_order_one_microsecond_apart() {
    let mut watched = Watched::new(&scenario());
    watched.until(10_000);
    let sent = [watched.tell(P1, B1), watched.tell(P1, B1), watched.tell(P1, B1)];
    let events = watched.until(20_000);
    // The second and third messages wait while the broker handles the first, because handling a message takes 5 µs.
    assert_eq!(deliveries(&events), [(11_000, sent[0]), (11_005, sent[1]), (11_010, sent[2])]);
}

/// Kafka's socket server does not read the next request on a connection until it has responded to the current one.
#[test]
fn a_server_takes_the_next_request_when_it_has_answered_the_one_before() {
    let mut watched = Watched::new(&scenario());
    watched.until(10_000);
    let sent = [watched.send(P1, B1), watched.send(P1, B1)];
    let events = watched.until(20_000);
    assert_eq!(deliveries(&events), [(11_000, sent[0])]);
    let connection = events.iter().find_map(|event| match event.fact {
        Fact::Network(NetworkFact::MessageDelivered { connection, .. }) => Some(connection.0),
        _ => None,
    });
    watched.answer(B1, P1, connection.expect("a request was delivered"));
    assert_eq!(deliveries(&watched.until(30_000)).first().map(|(_, step)| *step), Some(sent[1]));
}

fn lose_all(from: ProcessId, to: ProcessId, lasts_us: Option<u64>) -> FaultSpec {
    let (from, to) = (vec![Target::Process(from)], vec![Target::Process(to)]);
    fault(0, FaultAction::Loss { from, to, ppm: 1_000_000, only: None }, lasts_us)
}

#[test]
fn a_lost_message_arrives_after_a_round_trip_and_a_fifth_of_a_second() {
    let mut watched = Watched::new(&scenario());
    watched.until(10_000);
    let first = watched.tell(P1, B1);
    watched.world.inject(lose_all(P1, B1, Some(50)));
    watched.until(10_010);
    let lost = watched.tell(P1, B1);
    let events = watched.until(300_000);
    assert_eq!(held(&events), [(lost, DropReason::Loss)], "what was in flight before the loss arrives in time");
    assert_eq!(deliveries(&events), [(11_000, first), (10_010 + 202_000 + 1_000, lost)]);
    let effects = watched.world.fault_effects();
    assert_eq!((effects[0].effect.held, effects[0].effect.dropped), (1, 0));
}

/// When a later message arrives, the receiver detects that an earlier message is missing, so the sender retransmits without waiting
/// for its timer.
#[test]
fn the_next_message_brings_a_lost_one_back_sooner() {
    let mut watched = Watched::new(&scenario());
    watched.until(8_000);
    watched.tell(P1, B1);
    watched.until(10_000);
    watched.world.inject(lose_all(P1, B1, Some(50)));
    watched.until(10_010);
    let lost = watched.tell(P1, B1);
    let mut events = watched.until(20_000);
    let behind = watched.tell(P1, B1);
    events.extend(watched.until(300_000));
    assert_eq!(held(&events), [(lost, DropReason::Loss), (behind, DropReason::Silenced)]);
    assert_eq!(deliveries(&events), [(23_000, lost), (25_000, behind)]);
}

/// Retransmissions back off exponentially, occurring 0.2, 0.4, 0.8, 1.6 and 3.2 s after the first attempt.
#[test]
fn what_was_sent_into_a_cut_arrives_at_the_next_retransmission_after_it() {
    let mut scenario = scenario();
    scenario.duration = Duration::from_secs(20);
    scenario.faults = vec![cut(10_500, P1, B1, 2_000_000)];
    let mut watched = Watched::new(&scenario);
    watched.until(10_000);
    let under_way = watched.tell(P1, B1);
    watched.until(1_000_000);
    let during = watched.tell(P1, B1);
    watched.until(2_500_000);
    let after = watched.tell(P1, B1);
    let events = watched.until(10_000_000);
    // The message is lost at its scheduled arrival time of 11 ms.
    let again = 11_000 + 16 * 202_000;
    assert_eq!(deliveries(&events), [(again + 1_000, under_way), (again + 3_000, during), (again + 3_005, after)]);
    assert!(drops(&events).is_empty());
}

#[test]
fn a_one_way_cut_stops_the_other_direction_when_acknowledgements_are_missing() {
    let mut scenario = scenario();
    scenario.duration = Duration::from_secs(20);
    let one_way = FaultAction::Cut { from: vec![Target::Process(B1)], to: vec![Target::Process(P1)], one_way: true };
    scenario.faults = vec![fault(10_000, one_way, Some(1_000_000))];
    let mut watched = Watched::new(&scenario);
    watched.until(5_000);
    watched.tell(P1, B1);
    watched.until(20_000);
    let first = watched.tell(P1, B1);
    let mut events = watched.until(100_000);
    let in_time = watched.tell(P1, B1);
    events.extend(watched.until(500_000));
    let late = watched.tell(P1, B1);
    events.extend(watched.until(5_000_000));
    // The first message is not delivered twice. Retransmitting that message after 8 × 202 ms only triggers a TCP acknowledgment.
    let again = 20_000 + 8 * 202_000;
    assert_eq!(deliveries(&events), [(21_000, first), (101_000, in_time), (again + 3_000, late)]);
    assert_eq!(held(&events), [(late, DropReason::Silenced)]);
}

/// Kafka clients close a connection when a response times out, but the operating system keeps sending the data already written to
/// it.
#[test]
fn requests_of_a_closed_connection_arrive_late_and_their_answers_go_nowhere() {
    let mut scenario = scenario();
    scenario.duration = Duration::from_secs(100);
    scenario.faults = vec![cut(20_000, P1, B1, 2_000_000)];
    let mut watched = Watched::new(&scenario);
    watched.until(10_000);
    let known = watched.tell(P1, B1);
    watched.until(30_000);
    let late = [watched.send(P1, B1), watched.send(P1, B1)];
    watched.until(1_000_000);
    watched.close(P1, B1);
    let events = watched.until(5_000_000);
    assert_eq!(deliveries(&events).iter().map(|(_, sent)| *sent).collect::<Vec<_>>(), [late[0]], "{known} came before");
    let answer = watched.answer(B1, P1, 1);
    let events = watched.until(6_000_000);
    assert_eq!(drops(&events), [(answer, DropReason::Closed)]);
    assert_eq!(deliveries(&events).first().map(|(_, sent)| *sent), Some(late[1]), "one after the other, as on an open connection");
}

#[test]
fn the_system_gives_up_a_closed_connection_after_a_minute() {
    let mut scenario = scenario();
    scenario.duration = Duration::from_secs(200);
    scenario.faults = vec![cut(20_000, P1, B1, 150_000_000)];
    let mut watched = Watched::new(&scenario);
    watched.until(10_000);
    watched.tell(P1, B1);
    watched.until(30_000);
    let lost = watched.tell(P1, B1);
    watched.close(P1, B1);
    assert!(drops(&watched.until(51_000_000)).is_empty());
    assert_eq!(drops(&watched.until(110_000_000)), [(lost, DropReason::Cut)]);
}

/// A client attempts to connect at 0, 1, 2, 3, 4, 5, 7 and 11.3 s. The client times out after `socket.connection.setup.timeout.ms`,
/// which is one second in this test's configuration.
#[test]
fn a_connection_comes_about_at_the_next_question_after_a_cut() {
    for (lasts, arrives) in [(900_000, true), (5_000_000, false)] {
        let mut scenario = scenario();
        scenario.duration = Duration::from_secs(20);
        scenario.luck = Luck::None;
        scenario.producers[0].setup.config.connection_setup_timeout = Duration::from_millis(1_500);
        scenario.faults = vec![cut(5_000, P1, B1, lasts)];
        let mut watched = Watched::new(&scenario);
        watched.until(10_000);
        let sent = watched.tell(P1, B1);
        let events = watched.until(4_000_000);
        if arrives {
            assert_eq!(deliveries(&events), [(10_000 + 1_000_000 + 1_000, sent)]);
        } else {
            assert_eq!((deliveries(&events).len(), closed(&events, CloseReason::SetupTimedOut)), (0, 1));
            assert_eq!(drops(&events), [(sent, DropReason::Cut)]);
        }
    }
}

#[test]
fn clients_learn_of_an_ended_process_but_not_of_a_machine_without_power() {
    for (kind, resets) in [(CrashKind::Process, 1), (CrashKind::Power, 0)] {
        let mut scenario = scenario();
        scenario.luck = Luck::None;
        scenario.faults = vec![crash(20_000, kind, 100_000)];
        let mut watched = Watched::new(&scenario);
        watched.until(10_000);
        watched.send(P1, B1);
        let events = watched.until(100_000);
        assert_eq!(closed(&events, CloseReason::Reset), resets, "{kind:?}");
        let refused = watched.send(P1, B1);
        let events = watched.until(110_000);
        // A machine without power cannot refuse the message, so the message is retransmitted until the machine is back.
        let lost = if kind == CrashKind::Power { held(&events) } else { drops(&events) };
        assert_eq!(lost, [(refused, DropReason::DeadPeer)]);
        assert_eq!(closed(&events, CloseReason::Reset), resets, "a machine without power sends no reset");
        watched.until(150_000);
        if kind == CrashKind::Power {
            watched.send(P1, B1);
            assert_eq!(closed(&watched.until(160_000), CloseReason::Reset), 1, "the machine is back and knows no such connection");
        }
        let anew = watched.send(P1, B1);
        assert_eq!(deliveries(&watched.until(170_000)).first().map(|(_, sent)| *sent), Some(anew));
    }
}

#[test]
fn an_answer_on_a_closed_connection_or_to_a_dead_client_is_dropped() {
    let mut watched = Watched::new(&scenario());
    watched.until(10_000);
    watched.send(P1, B1);
    watched.until(12_000);
    let delivered = watched.answer(B1, P1, 1);
    assert_eq!(deliveries(&watched.until(14_000)), [(13_000, delivered)]);
    let under_way = watched.answer(B1, P1, 1);
    watched.close(P1, B1);
    let late = watched.answer(B1, P1, 1);
    let events = watched.until(16_000);
    assert_eq!(drops(&events), [(late, DropReason::Closed), (under_way, DropReason::Closed)]);
}

#[test]
fn a_repeated_request_comes_again_on_another_connection() {
    let mut scenario = scenario();
    let twice =
        FaultAction::Duplicate { from: vec![Target::Process(P1)], to: vec![Target::Process(B1)], ppm: 1_000_000, only: None };
    scenario.faults = vec![fault(5_000, twice, None)];
    let mut watched = Watched::new(&scenario);
    watched.until(10_000);
    let sent = watched.send(P1, B1);
    let events = watched.until(20_000);
    assert_eq!(deliveries(&events), [(11_000, sent), (12_000, sent)]);
    let answer = watched.answer(B1, P1, 2);
    assert_eq!(
        drops(&watched.until(30_000)),
        [(answer, DropReason::Closed)],
        "the client has no connection for the response to the copy"
    );
}

#[test]
fn a_delay_holds_up_what_follows_on_the_connection() {
    let mut scenario = scenario();
    let slow =
        FaultAction::Delay { from: vec![Target::Process(P1)], to: vec![Target::Process(B1)], by: Duration(5_000), only: None };
    scenario.faults = vec![fault(10_000, slow, Some(100))];
    let mut watched = Watched::new(&scenario);
    watched.until(10_000);
    let slowed = watched.tell(P1, B1);
    watched.until(11_000);
    let behind = watched.tell(P1, B1);
    assert_eq!(deliveries(&watched.until(20_000)), [(16_000, slowed), (16_005, behind)]);
}

#[test]
fn a_pinned_loss_needs_no_fault() {
    let mut scenario = scenario();
    let subject = Subject::message(P1, B1, ApiKey::Metadata as u8, false);
    scenario.pins = vec![Pin { kind: ChoiceKind::Loss, subject, nth: 1, answer: 1 }];
    let mut watched = Watched::new(&scenario);
    watched.until(10_000);
    let sent = [watched.send(P1, B1), watched.send(P1, B1)];
    let events = watched.until(20_000);
    assert_eq!(deliveries(&events), [(11_000, sent[0])]);
    assert!(watched.world.unmet_pins().is_empty());
}

#[test]
fn a_paused_process_takes_its_messages_when_it_goes_on() {
    let mut scenario = scenario();
    scenario.faults = vec![fault(10_500, FaultAction::Pause { targets: vec![Target::Process(B1)] }, Some(10_000))];
    let mut watched = Watched::new(&scenario);
    watched.until(10_000);
    let sent = [watched.tell(P1, B1), watched.tell(P1, B1)];
    assert_eq!(deliveries(&watched.until(30_000)), [(20_500, sent[0]), (20_505, sent[1])]);
    assert_eq!(watched.world.fault_effects()[0].effect.stopped, Duration(10_000));
}

#[test]
fn a_power_failure_takes_what_was_not_synced_when_the_machine_comes_back() {
    let mut scenario = scenario();
    scenario.luck = Luck::None;
    scenario.faults = vec![crash(20_000, CrashKind::Power, 10_000)];
    let mut watched = Watched::new(&scenario);
    watched.until(10_000);
    let file = FilePath::root(FileName::Segment(Offset(0)));
    watched.world.disk_mut(B1).append(file, Bytes::from_static(b"unsynced")).expect("there is room");
    let lost = |events: &[Event]| count(events, |fact| matches!(fact, Fact::World(WorldFact::DiskLost { bytes: 8, .. })));
    assert_eq!(lost(&watched.until(25_000)), 0);
    assert_eq!(lost(&watched.until(40_000)), 1);
    assert_eq!(watched.world.fault_effects()[0].effect.bytes_lost, 8);
}
