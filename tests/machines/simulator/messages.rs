//! Tests which messages are delivered, which are dropped, and why.

use bytes::Bytes;

use super::{
    B1, P1, SimHarness, count, count_closed, crash, deliveries, drops, fault, held_messages,
    partition_link, scenario,
};
use tribunal::choice::{ChoiceKind, Pin, Randomness, Subject};
use tribunal::context::Disk;
use tribunal::event::{
    ApiKey, CloseReason, CrashKind, DropReason, Event, Fact, NetworkFact, WorldFact,
};
use tribunal::files::{FileName, FilePath};
use tribunal::ids::{Offset, ProcessId};
use tribunal::time::Duration;
use tribunal_core::scenario::internal::{Effect, Fault, Rate, Selector};

#[test]
fn connection_delivers_in_order_1us_apart() {
    let mut sim = SimHarness::new(&scenario());
    sim.run_until(10_000);
    let sent = [sim.send_one_way(P1, B1), sim.send_one_way(P1, B1), sim.send_one_way(P1, B1)];
    let events = sim.run_until(20_000);
    // The second and third messages wait while the broker handles the first, because handling a
    // message takes 5 µs.
    assert_eq!(deliveries(&events), [(11_000, sent[0]), (11_005, sent[1]), (11_010, sent[2])]);
}

/// Kafka's socket server does not read the next request on a connection until it has responded to
/// the current one.
#[test]
fn server_reads_next_request_after_responding() {
    let mut sim = SimHarness::new(&scenario());
    sim.run_until(10_000);
    let sent = [sim.send(P1, B1), sim.send(P1, B1)];
    let events = sim.run_until(20_000);
    assert_eq!(deliveries(&events), [(11_000, sent[0])]);
    let connection = events.iter().find_map(|event| match event.fact {
        Fact::Network(NetworkFact::MessageDelivered { connection, .. }) => Some(connection.0),
        _ => None,
    });
    sim.respond(B1, P1, connection.expect("a request was delivered"));
    assert_eq!(deliveries(&sim.run_until(30_000)).first().map(|(_, step)| *step), Some(sent[1]));
}

fn lose_all(from: ProcessId, to: ProcessId, duration_us: Option<u64>) -> Fault {
    let (from, to) = (vec![Selector::Process(from)], vec![Selector::Process(to)]);
    let loss = Effect::Loss { rate: Rate::from_percent(100), only: None };
    fault(0, loss.between(from, to), duration_us)
}

#[test]
fn lost_message_is_retransmitted_after_rtt_plus_200ms() {
    let mut sim = SimHarness::new(&scenario());
    sim.run_until(10_000);
    let first = sim.send_one_way(P1, B1);
    sim.world.inject(lose_all(P1, B1, Some(50)));
    sim.run_until(10_010);
    let lost = sim.send_one_way(P1, B1);
    let events = sim.run_until(300_000);
    assert_eq!(
        held_messages(&events),
        [(lost, DropReason::Loss)],
        "messages sent before the fault arrive on time"
    );
    assert_eq!(deliveries(&events), [(11_000, first), (10_010 + 202_000 + 1_000, lost)]);
    let effects = sim.world.fault_effects();
    assert_eq!((effects[0].effect.held, effects[0].effect.dropped), (1, 0));
}

/// When a later message arrives, the receiver detects that an earlier message is missing, so the
/// sender retransmits without waiting for its timer.
#[test]
fn later_message_triggers_fast_retransmit() {
    let mut sim = SimHarness::new(&scenario());
    sim.run_until(8_000);
    sim.send_one_way(P1, B1);
    sim.run_until(10_000);
    sim.world.inject(lose_all(P1, B1, Some(50)));
    sim.run_until(10_010);
    let lost = sim.send_one_way(P1, B1);
    let mut events = sim.run_until(20_000);
    let following = sim.send_one_way(P1, B1);
    events.extend(sim.run_until(300_000));
    assert_eq!(
        held_messages(&events),
        [(lost, DropReason::Loss), (following, DropReason::Silenced)]
    );
    assert_eq!(deliveries(&events), [(23_000, lost), (25_000, following)]);
}

/// Retransmissions back off exponentially, occurring 0.2, 0.4, 0.8, 1.6 and 3.2 s after the first
/// attempt.
#[test]
fn message_is_retransmitted_after_partition_heals() {
    let mut scenario = scenario();
    scenario.duration = Duration::from_secs(20);
    scenario.faults = vec![partition_link(10_500, P1, B1, 2_000_000)];
    let mut sim = SimHarness::new(&scenario);
    sim.run_until(10_000);
    let in_flight = sim.send_one_way(P1, B1);
    sim.run_until(1_000_000);
    let during = sim.send_one_way(P1, B1);
    sim.run_until(2_500_000);
    let after = sim.send_one_way(P1, B1);
    let events = sim.run_until(10_000_000);
    // The message is lost at its scheduled arrival time of 11 ms.
    let retransmit_at = 11_000 + 16 * 202_000;
    assert_eq!(
        deliveries(&events),
        [
            (retransmit_at + 1_000, in_flight),
            (retransmit_at + 3_000, during),
            (retransmit_at + 3_005, after)
        ]
    );
    assert!(drops(&events).is_empty());
}

#[test]
fn one_way_partition_stalls_both_directions() {
    let mut scenario = scenario();
    scenario.duration = Duration::from_secs(20);
    let one_way = Effect::Cut { one_way: true, flap: None }
        .between(vec![Selector::Process(B1)], vec![Selector::Process(P1)]);
    scenario.faults = vec![fault(10_000, one_way, Some(1_000_000))];
    let mut sim = SimHarness::new(&scenario);
    sim.run_until(5_000);
    sim.send_one_way(P1, B1);
    sim.run_until(20_000);
    let first = sim.send_one_way(P1, B1);
    let mut events = sim.run_until(100_000);
    let in_time = sim.send_one_way(P1, B1);
    events.extend(sim.run_until(500_000));
    let late = sim.send_one_way(P1, B1);
    events.extend(sim.run_until(5_000_000));
    // The first message is not delivered twice. Retransmitting that message after 8 × 202 ms only
    // triggers a TCP acknowledgment.
    let retransmit_at = 20_000 + 8 * 202_000;
    assert_eq!(
        deliveries(&events),
        [(21_000, first), (101_000, in_time), (retransmit_at + 3_000, late)]
    );
    assert_eq!(held_messages(&events), [(late, DropReason::Silenced)]);
}

/// Kafka clients close a connection when a response times out, but the operating system keeps
/// sending the data already written to it.
#[test]
fn closed_connection_delivers_requests_but_no_responses() {
    let mut scenario = scenario();
    scenario.duration = Duration::from_secs(100);
    scenario.faults = vec![partition_link(20_000, P1, B1, 2_000_000)];
    let mut sim = SimHarness::new(&scenario);
    sim.run_until(10_000);
    let first_sent = sim.send_one_way(P1, B1);
    sim.run_until(30_000);
    let late = [sim.send(P1, B1), sim.send(P1, B1)];
    sim.run_until(1_000_000);
    sim.close(P1, B1);
    let events = sim.run_until(5_000_000);
    assert_eq!(
        deliveries(&events).iter().map(|(_, sent)| *sent).collect::<Vec<_>>(),
        [late[0]],
        "{first_sent} came before"
    );
    let response = sim.respond(B1, P1, 1);
    let events = sim.run_until(6_000_000);
    assert_eq!(drops(&events), [(response, DropReason::Closed)]);
    assert_eq!(
        deliveries(&events).first().map(|(_, sent)| *sent),
        Some(late[1]),
        "messages arrive in order, as on an open connection"
    );
}

#[test]
fn closed_connection_stops_retransmitting_after_60s() {
    let mut scenario = scenario();
    scenario.duration = Duration::from_secs(200);
    scenario.faults = vec![partition_link(20_000, P1, B1, 150_000_000)];
    let mut sim = SimHarness::new(&scenario);
    sim.run_until(10_000);
    sim.send_one_way(P1, B1);
    sim.run_until(30_000);
    let lost = sim.send_one_way(P1, B1);
    sim.close(P1, B1);
    assert!(drops(&sim.run_until(51_000_000)).is_empty());
    assert_eq!(drops(&sim.run_until(110_000_000)), [(lost, DropReason::Cut)]);
}

/// A client attempts to connect at 0, 1, 2, 3, 4, 5, 7 and 11.3 s. The client times out after
/// `socket.connection.setup.timeout.ms`, which is one second in this test's configuration.
#[test]
fn connects_at_next_attempt_after_partition_heals() {
    for (duration, arrives) in [(900_000, true), (5_000_000, false)] {
        let mut scenario = scenario();
        scenario.duration = Duration::from_secs(20);
        scenario.luck = Randomness::None;
        scenario.producers[0].setup.config.connection_setup_timeout = Duration::from_millis(1_500);
        scenario.faults = vec![partition_link(5_000, P1, B1, duration)];
        let mut sim = SimHarness::new(&scenario);
        sim.run_until(10_000);
        let sent = sim.send_one_way(P1, B1);
        let events = sim.run_until(4_000_000);
        if arrives {
            assert_eq!(deliveries(&events), [(10_000 + 1_000_000 + 1_000, sent)]);
        } else {
            assert_eq!(
                (deliveries(&events).len(), count_closed(&events, CloseReason::SetupTimedOut)),
                (0, 1)
            );
            assert_eq!(drops(&events), [(sent, DropReason::Cut)]);
        }
    }
}

#[test]
fn crash_resets_connections_but_power_loss_does_not() {
    for (kind, resets) in [(CrashKind::Process, 1), (CrashKind::Power, 0)] {
        let mut scenario = scenario();
        scenario.luck = Randomness::None;
        scenario.faults = vec![crash(20_000, kind, 100_000)];
        let mut sim = SimHarness::new(&scenario);
        sim.run_until(10_000);
        sim.send(P1, B1);
        let events = sim.run_until(100_000);
        assert_eq!(count_closed(&events, CloseReason::Reset), resets, "{kind:?}");
        let refused = sim.send(P1, B1);
        let events = sim.run_until(110_000);
        // A machine without power cannot refuse the message, so the message is retransmitted until
        // the machine is back.
        let lost = if kind == CrashKind::Power { held_messages(&events) } else { drops(&events) };
        assert_eq!(lost, [(refused, DropReason::DeadPeer)]);
        assert_eq!(
            count_closed(&events, CloseReason::Reset),
            resets,
            "a machine without power sends no reset"
        );
        sim.run_until(150_000);
        if kind == CrashKind::Power {
            sim.send(P1, B1);
            assert_eq!(
                count_closed(&sim.run_until(160_000), CloseReason::Reset),
                1,
                "the restarted machine resets the unknown connection"
            );
        }
        let after_restart = sim.send(P1, B1);
        assert_eq!(
            deliveries(&sim.run_until(170_000)).first().map(|(_, sent)| *sent),
            Some(after_restart)
        );
    }
}

#[test]
fn drops_response_to_closed_connection_or_dead_client() {
    let mut sim = SimHarness::new(&scenario());
    sim.run_until(10_000);
    sim.send(P1, B1);
    sim.run_until(12_000);
    let delivered = sim.respond(B1, P1, 1);
    assert_eq!(deliveries(&sim.run_until(14_000)), [(13_000, delivered)]);
    let in_flight = sim.respond(B1, P1, 1);
    sim.close(P1, B1);
    let late = sim.respond(B1, P1, 1);
    let events = sim.run_until(16_000);
    assert_eq!(drops(&events), [(late, DropReason::Closed), (in_flight, DropReason::Closed)]);
}

#[test]
fn duplicated_request_uses_another_connection() {
    let mut scenario = scenario();
    let duplicate = Effect::Duplicate { rate: Rate::from_percent(100), only: None }
        .between(vec![Selector::Process(P1)], vec![Selector::Process(B1)]);
    scenario.faults = vec![fault(5_000, duplicate, None)];
    let mut sim = SimHarness::new(&scenario);
    sim.run_until(10_000);
    let sent = sim.send(P1, B1);
    let events = sim.run_until(20_000);
    assert_eq!(deliveries(&events), [(11_000, sent), (12_000, sent)]);
    let response = sim.respond(B1, P1, 2);
    assert_eq!(
        drops(&sim.run_until(30_000)),
        [(response, DropReason::Closed)],
        "the response to the duplicate has no connection"
    );
}

#[test]
fn delay_blocks_later_messages_on_connection() {
    let mut scenario = scenario();
    let slow = Effect::Delay { only: None, by: Duration(5_000), up_to: None }
        .between(vec![Selector::Process(P1)], vec![Selector::Process(B1)]);
    scenario.faults = vec![fault(10_000, slow, Some(100))];
    let mut sim = SimHarness::new(&scenario);
    sim.run_until(10_000);
    let slowed = sim.send_one_way(P1, B1);
    sim.run_until(11_000);
    let following = sim.send_one_way(P1, B1);
    assert_eq!(deliveries(&sim.run_until(20_000)), [(16_000, slowed), (16_005, following)]);
}

#[test]
fn scenario_can_drop_specific_message_without_network_fault() {
    let mut scenario = scenario();
    let subject = Subject::message(P1, B1, ApiKey::Metadata as u8, false);
    scenario.pins = vec![Pin { kind: ChoiceKind::Loss, subject, nth: 1, answer: 1 }];
    let mut sim = SimHarness::new(&scenario);
    sim.run_until(10_000);
    let sent = [sim.send(P1, B1), sim.send(P1, B1)];
    let events = sim.run_until(20_000);
    assert_eq!(deliveries(&events), [(11_000, sent[0])]);
    assert!(sim.world.unmet_pins().is_empty());
}

#[test]
fn paused_process_receives_messages_on_resume() {
    let mut scenario = scenario();
    scenario.faults =
        vec![fault(10_500, Effect::Pause.on(vec![Selector::Process(B1)]), Some(10_000))];
    let mut sim = SimHarness::new(&scenario);
    sim.run_until(10_000);
    let sent = [sim.send_one_way(P1, B1), sim.send_one_way(P1, B1)];
    assert_eq!(deliveries(&sim.run_until(30_000)), [(20_500, sent[0]), (20_505, sent[1])]);
    assert_eq!(sim.world.fault_effects()[0].effect.stopped, Duration(10_000));
}

#[test]
fn power_failure_drops_unsynced_data_at_restart() {
    let mut scenario = scenario();
    scenario.luck = Randomness::None;
    scenario.faults = vec![crash(20_000, CrashKind::Power, 10_000)];
    let mut sim = SimHarness::new(&scenario);
    sim.run_until(10_000);
    let file = FilePath::root(FileName::Segment(Offset(0)));
    sim.world
        .disk_mut(B1)
        .append(file, Bytes::from_static(b"unsynced"))
        .expect("the disk has free space");
    let lost = |events: &[Event]| {
        count(events, |fact| matches!(fact, Fact::World(WorldFact::DiskLost { bytes: 8, .. })))
    };
    assert_eq!(lost(&sim.run_until(25_000)), 0);
    assert_eq!(lost(&sim.run_until(40_000)), 1);
    assert_eq!(sim.world.fault_effects()[0].effect.bytes_lost, 8);
}
