//! Tests that a connection behaves like TCP: messages arrive in order and without gaps, and the
//! setup timeout follows Kafka's rules.

use std::collections::BTreeMap;

use tribunal::event::{CloseReason, Event, Fact, NetworkFact, Purpose};
use tribunal::ids::{ProcessId, Step};
use tribunal::time::Duration;
use tribunal_tests::{quick_or, run_text};

/// Asserts that each connection delivers its messages in send order, and that it skips no message.
/// Returns the number of messages that had to wait for a retransmission.
fn assert_in_order(events: &[Event], label: &str) -> usize {
    // Maps each message to the previous message in the same direction. A route has one open
    // connection at a time, and a response uses the connection of its request.
    let mut previous: BTreeMap<Step, Option<Step>> = BTreeMap::new();
    let mut last_sent: BTreeMap<(ProcessId, ProcessId, Purpose), Step> = BTreeMap::new();
    let (mut last_delivered, mut last_response, mut connections) =
        (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
    for event in events {
        match &event.fact {
            Fact::Network(NetworkFact::MessageSent { to, message }) if !message.is_response => {
                previous.insert(
                    event.step,
                    last_sent.insert((event.process, *to, message.purpose), event.step),
                );
            }
            Fact::Network(NetworkFact::MessageSent { .. }) => {
                if let Some(connection) = connections.get(&event.trail.origin) {
                    previous.insert(event.step, last_response.insert(*connection, event.step));
                }
            }
            Fact::Network(NetworkFact::MessageDelivered { sent, connection, .. }) => {
                connections.insert(*sent, *connection);
                let Some(before) = last_delivered.insert((*connection, event.process), *sent)
                else {
                    continue;
                };
                assert!(before < *sent, "{label}: {event:?} arrives after {before:?}");
                assert!(
                    previous.get(sent).is_none_or(|message| *message == Some(before)),
                    "{label}: {event:?} follows a gap"
                );
            }
            _ => {}
        }
    }
    events
        .iter()
        .filter(|event| matches!(event.fact, Fact::Network(NetworkFact::MessageHeld { .. })))
        .count()
}

#[test]
fn delayed_request_does_not_overtake_retransmissions() {
    let text = r#"name = "overtaken"
        duration = "0.9s"
        profile = "fast"
        randomness = "none"
        cluster = { brokers = 2 }
        topics = [{ name = "audit" }]
        producers = [{ id = "p3", topic = "audit", config = { "enable.idempotence" = false }, load = { rate = 9 } }]
        faults = [{ at = "0.6s", cut = ["b2", "p3"], heal-after = "0.2s" }]
        choices = [
            { pin = "delay p3->b2 metadata #0 = 361310us" },
            { pin = "placement k1 1 #0 = 1" },
            { pin = "delay p3->b2 produce #0 = 363704us" },
            { pin = "delay p3->b2 produce #1 = 151333us" },
            { pin = "workload-time p3 #5 = 85180" },
            { pin = "delay p3->b2 produce #2 = 292289us" },
        ]"#;
    let outcome = run_text(text, 1);
    assert!(assert_in_order(outcome.events(), "overtaken") >= 4);
    assert!(outcome.counts.acked >= 8, "{:?}", outcome.counts);
}

/// Returns a scenario in which two producers pipeline their requests over a slow link that also has
/// random faults.
fn unreliable_link(seed: u64) -> String {
    let mut state = seed;
    let mut random_below = |bound: u64| {
        state =
            state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) % bound
    };
    let mut text = r#"name = "unreliable"
        duration = "6s"
        profile = "fast"
        cluster = { brokers = 1 }
        topics = [{ name = "t" }]
        producers = [
            { id = "p1", topic = "t", config = { acks = 1 }, load = { rate = 20 } },
            { id = "p2", topic = "t", config = { acks = 0 }, load = { rate = 20 } },
        ]
        "#
    .to_owned();
    for _ in 0..12 {
        let (client, lasts) = (format!("p{}", 1 + random_below(2)), 10 + random_below(400));
        let (from, to) =
            if random_below(2) == 0 { (client.as_str(), "b1") } else { ("b1", client.as_str()) };
        let link = format!("from = \"{from}\", to = \"{to}\"");
        let fault = match random_below(8) {
            0 | 1 => format!("cut = [\"{from}\", \"{to}\"]\nheal-after = \"{lasts}ms\""),
            2 => {
                format!("cut = [\"{from}\", \"{to}\"]\none-way = true\nheal-after = \"{lasts}ms\"")
            }
            3 => format!("loss = {{ {link}, percent = 30 }}\nheal-after = \"{lasts}ms\""),
            4 => format!("power-off = \"b1\"\nrestart-after = \"{lasts}ms\""),
            _ => format!(
                "delay = {{ {link}, by = \"1ms\", up-to = \"900ms\" }}\nheal-after = \"2s\""
            ),
        };
        text += &format!("[[faults]]\nat = \"{}ms\"\n{fault}\n", 300 + random_below(3_000));
    }
    text
}

#[test]
fn every_connection_keeps_its_order_under_random_link_faults() {
    let held: usize = (0..quick_or(15, 300))
        .map(|seed| {
            assert_in_order(
                run_text(&unreliable_link(seed), seed).events(),
                &format!("seed {seed}"),
            )
        })
        .sum();
    assert!(held > quick_or(0, 1_000), "only {held} messages waited for a retransmission");
}

/// Returns the duration of each connection attempt that timed out.
fn setup_timeouts(text: &str) -> Vec<Duration> {
    let (mut opened, mut timeouts) = (BTreeMap::new(), Vec::new());
    for event in run_text(text, 1).events() {
        match event.fact {
            Fact::Network(NetworkFact::ConnectionOpened { connection, .. }) => {
                opened.insert(connection, event.at);
            }
            Fact::Network(NetworkFact::ConnectionClosed {
                connection,
                why: CloseReason::SetupTimedOut,
                ..
            }) => {
                timeouts.extend(opened.get(&connection).map(|at| event.at.since(*at)));
            }
            _ => {}
        }
    }
    timeouts
}

#[test]
fn successful_connection_resets_setup_timeout() {
    let text = r#"name = "setup-timeout"
        duration = "105s"
        profile = "kafka"
        randomness = "none"
        cluster = { brokers = 2 }
        topics = [{ name = "t", assignment = [[1]] }]
        faults = [
            { at = "0s", cut = ["p1", "b1"], heal-after = "70s" },
            { at = "80s", crash = "b1", restart-after = "1s" },
            { at = "85s", cut = ["p1", "b1"], heal = "never" },
        ]
        [[producers]]
        id = "p1"
        topic = "t"
        config = { "delivery.timeout.ms" = 40000, "request.timeout.ms" = 35000, "enable.idempotence" = false }
        send = [{ at = "1s", value = "a" }, { at = "75s", value = "b" }, { at = "90s", value = "c" }]"#;
    assert_eq!(setup_timeouts(text), [10, 20, 30, 10].map(Duration::from_secs));
}

#[test]
fn restarted_client_starts_with_initial_setup_timeout() {
    let text = r#"name = "setup-timeout"
        duration = "50s"
        profile = "kafka"
        randomness = "none"
        cluster = { brokers = 1 }
        topics = [{ name = "t" }]
        producers = [{ id = "p1", topic = "t", config = { "enable.idempotence" = false }, load = { rate = 1 } }]
        faults = [{ at = "0s", cut = ["p1", "b1"], heal = "never" }, { at = "35s", crash = "p1", restart-after = "1s" }]"#;
    assert_eq!(setup_timeouts(text), [10, 20, 10].map(Duration::from_secs));
}
