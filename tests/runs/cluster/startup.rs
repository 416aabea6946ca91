//! Tests the order at the start of a run: the brokers come up, the topics are created, and then the
//! clients use them.
use std::collections::BTreeSet;

use tribunal::event::{ControllerFact, Event, Fact, WorldFact};
use tribunal::ids::ProcessId;
use tribunal::live::{ClusterDefinition, Live};
use tribunal::scenario::Scenario;
use tribunal::time::{Instant, Timestamp};
use tribunal::trial::Trial;
use tribunal_tests::parse_valid;

const AUTO_CREATE: &str = r#"cluster = { brokers = 3, config = { "auto.create.topics.enable" = true } }
topics = [{ name = "orders", partitions = 3, replication-factor = 3 }]
producers = [{ id = "shop", topic = "orders", send = [{ at = "0s", value = "a pan" }] }]
consumers = [{ id = "billing", group = "g", topics = ["orders"] }]
"#;

fn scenario(duration: &str, body: &str) -> Scenario {
    parse_valid(&format!(
        "name = \"startup\"\nprofile = \"kafka\"\nduration = \"{duration}\"\n{body}"
    ))
}

fn events(scenario: &Scenario, seed: u64) -> Vec<Event> {
    Trial::new(scenario).run(seed).trace.expect("the trace was kept").events
}

/// Returns the first leader and the number of replicas of each partition of the first topic.
fn first_partitions(events: &[Event]) -> Vec<(Option<u16>, usize)> {
    let topic = events.iter().find_map(|event| match &event.fact {
        Fact::Controller(ControllerFact::TopicCreated { topic }) => Some(topic.id),
        _ => None,
    });
    let mut seen = BTreeSet::new();
    let partitions = events.iter().filter_map(|event| match &event.fact {
        Fact::Controller(ControllerFact::PartitionChanged { partition, now })
            if Some(partition.topic) == topic =>
        {
            seen.insert(*partition).then(|| (now.leader.map(|leader| leader.0), now.replicas.len()))
        }
        _ => None,
    });
    partitions.collect()
}

fn created_at(events: &[Event]) -> Instant {
    let created = events
        .iter()
        .find(|event| matches!(event.fact, Fact::Controller(ControllerFact::TopicCreated { .. })));
    created.expect("the topic was created").at
}

fn started_at(scenario: &Scenario, events: &[Event]) -> Option<Instant> {
    let producer: ProcessId = scenario.producers.first()?.setup.process;
    let is_start = |event: &&Event| {
        event.process == producer
            && matches!(event.fact, Fact::World(WorldFact::ProcessStarted { .. }))
    };
    events.iter().find(is_start).map(|event| event.at)
}

#[test]
fn early_send_does_not_auto_create_topic_that_scenario_declares() {
    let scenario = scenario("5s", AUTO_CREATE);
    for seed in 0..20 {
        let events = events(&scenario, seed);
        let replicas: Vec<usize> =
            first_partitions(&events).into_iter().map(|(_, replicas)| replicas).collect();
        assert_eq!(replicas, [3, 3, 3], "seed {seed}");
        assert!(
            events.iter().any(|event| event.fact.name() == "SendAcknowledged"),
            "seed {seed}: the early record is still sent"
        );
    }
}

#[test]
fn every_broker_leads_its_share_of_new_topic() {
    let cluster = "cluster = { brokers = 3, controllers = 3 }\n";
    for topic in [
        "partitions = 3, replication-factor = 3",
        "partitions = 3",
        "assignment = [[1, 2], [2, 3], [3, 1]]",
    ] {
        let scenario =
            scenario("10s", &format!("{cluster}topics = [{{ name = \"clicks\", {topic} }}]"));
        for seed in 0..30 {
            let mut leaders: Vec<_> = first_partitions(&events(&scenario, seed))
                .into_iter()
                .map(|(leader, _)| leader)
                .collect();
            leaders.sort_unstable();
            assert_eq!(leaders, [Some(1), Some(2), Some(3)], "{topic}, seed {seed}");
        }
    }
}

#[test]
fn topic_creation_does_not_wait_for_unavailable_broker() {
    for fault in [
        "crash = \"b3\"",
        "pause = \"b3\", heal = \"never\"",
        "cut = [\"b3\", \"k1\"], heal = \"never\"",
    ] {
        let body = format!(
            "cluster = {{ brokers = 3 }}\ntopics = [{{ name = \"orders\" }}]\n\
             faults = [{{ at = \"1ms\", {fault} }}]"
        );
        // Without randomness, the admin client sends its requests to b1, so a paused b3 does not
        // delay them.
        let scenario = scenario("40s", &format!("randomness = \"none\"\n{body}"));
        assert!(created_at(&events(&scenario, 1)) < Instant(5_000_000), "{fault}");
    }
}

#[test]
fn clients_start_even_if_topics_cannot_be_created() {
    for victim in ["b3", "admin"] {
        let scenario = scenario(
            "100s",
            &format!("{AUTO_CREATE}faults = [{{ at = \"1ms\", crash = \"{victim}\" }}]"),
        );
        let started = started_at(&scenario, &events(&scenario, 1));
        assert!(started.is_some_and(|at| at >= Instant(60_000_000)), "{victim}: {started:?}");
    }
}

#[test]
fn served_cluster_has_its_topics_before_it_accepts_clients() {
    let scenario = scenario("1min", AUTO_CREATE);
    for seed in 0..10 {
        let (cluster, _) = ClusterDefinition::served(Some(&scenario), Timestamp::RUN_START)
            .expect("the scenario can be served");
        let live = Live::start_cluster(seed, cluster).expect("the cluster starts");
        assert!(
            live.world().has_topics(["orders"].iter()) && live.now() < Instant(5_000_000),
            "seed {seed}"
        );
    }
}
