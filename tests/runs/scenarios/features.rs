//! Tests the scenario features that act on a cluster: shutdowns, rolling restarts, racks, triggers,
//! disk failures, admin commands, counts, releases, and combined roles. Each test runs a small
//! scenario and inspects its events.
use tribunal::config::{IsrEligibility, Switch};
use tribunal::event::Acks;
use tribunal::event::{
    ClientFact, ControllerFact, DiskFault, Event, Fact, FaultFact, NetworkFact, Purpose, RaftFact,
    WorldFact,
};
use tribunal::ids::{BrokerId, ProcessId};
use tribunal::scenario::Scenario;
use tribunal::time::{Duration, Instant};
use tribunal::trial::{self, Outcome};
use tribunal_tests::run_text;

const B1: ProcessId = ProcessId::Broker(BrokerId(1));
const K2: ProcessId = ProcessId::Controller(2);

/// Runs a three-broker scenario that is extended with the TOML in `head` and `body`.
fn run(head: &str, body: &str) -> Outcome {
    let text = format!(
        "name = \"ability\"\nduration = \"8s\"\nprofile = \"fast\"\nrandomness = \"none\"\n\
         [cluster]\nbrokers = 3\n{head}\n[[topics]]\nname = \"orders\"\n\
         assignment = [[1, 2, 3]]\nconfig = {{ \"min.insync.replicas\" = 2 }}\n[[producers]]\n\
         id = \"p1\"\ntopic = \"orders\"\nload = {{ from = \"1s\", until = \"4s\", rate = 50 }}\n\
         {body}"
    );
    run_text(&text, 1)
}

fn times(outcome: &Outcome, predicate: impl Fn(&Event) -> bool) -> Vec<Instant> {
    outcome.events().iter().filter(|event| predicate(event)).map(|event| event.at).collect()
}

fn first(outcome: &Outcome, predicate: impl Fn(&Event) -> bool) -> Instant {
    *times(outcome, predicate).first().expect("the run has a matching event")
}

fn is_world_event(
    event: &Event,
    process: ProcessId,
    predicate: impl Fn(&WorldFact) -> bool,
) -> bool {
    event.process == process && matches!(&event.fact, Fact::World(fact) if predicate(fact))
}

#[test]
fn restart_delay_counts_from_end_of_shutdown() {
    let outcome = run(
        "",
        "[[faults]]\nat = \"2s\"\nshutdown = \"leader(orders-0)\"\nrestart-after = \"700ms\"\n",
    );
    let requested = first(&outcome, |event| {
        is_world_event(event, B1, |fact| matches!(fact, WorldFact::ShutdownRequested {}))
    });
    let ended = first(&outcome, |event| {
        is_world_event(event, B1, |fact| matches!(fact, WorldFact::ProcessStopped { .. }))
    });
    let restarted = times(&outcome, |event| {
        is_world_event(event, B1, |fact| matches!(fact, WorldFact::ProcessStarted { .. }))
    });
    assert_eq!(requested, Instant(2_000_000));
    assert!(ended > requested, "the broker transfers leadership before it stops");
    assert_eq!(restarted.get(1), Some(&ended.plus(Duration::from_millis(700))));
    assert_eq!(
        (outcome.counts.shutdowns, outcome.counts.unclean_elections, outcome.counts.failed),
        (1, 0, 0)
    );
    assert_eq!(outcome.summary.faults.first().map(|fault| fault.effect.asked), Some(1));
}

#[test]
fn rolling_restart_waits_for_previous_server() {
    let outcome = run(
        "controllers = 3",
        "[[faults]]\nat = \"2s\"\nrolling-restart = true\npause-between = \"100ms\"\n",
    );
    let mut down: Option<ProcessId> = None;
    let mut order = Vec::new();
    for event in outcome.events() {
        match &event.fact {
            Fact::World(WorldFact::ShutdownRequested {}) => {
                assert_eq!(
                    down, None,
                    "{} is shut down while another server is down",
                    event.process
                );
                down = Some(event.process);
                order.push(event.process.to_string());
            }
            Fact::World(WorldFact::ProcessStarted { incarnation }) if incarnation.0 == 2 => {
                assert_eq!(
                    down.take(),
                    Some(event.process),
                    "the broker that was shut down comes back"
                );
            }
            _ => {}
        }
    }
    assert_eq!(order, ["b1", "b2", "b3", "k1", "k2", "k3"]);
    assert!(
        times(&outcome, |event| matches!(event.fact, Fact::Fault(FaultFact::FaultHealed { .. })))
            .len()
            == 1,
        "the fault heals exactly once"
    );
}

#[test]
fn fault_fires_after_its_trigger() {
    let outcome = run(
        "controllers = 3",
        "[[faults]]\nafter = \"k2 leads the quorum\"\ndelay-after = \"5ms\"\npause = \"k2\"\n\
         resume-after = \"300ms\"\n[[faults]]\nat = \"1.5s\"\ncrash = \"controller\"\n\
         [[faults]]\nafter = \"isr of orders-0 is 1,3\"\nrestart = \"b2\"\n[[faults]]\n\
         at = \"2s\"\ncrash = \"b2\"\n",
    );
    let shrunk = first(&outcome, |event| {
        matches!(&event.fact, Fact::Controller(ControllerFact::PartitionChanged { now, .. })
            if now.isr.contains(BrokerId(3)) && !now.isr.contains(BrokerId(2)))
    });
    let b2 = ProcessId::Broker(BrokerId(2));
    let restarted = times(&outcome, |event| {
        is_world_event(event, b2, |fact| matches!(fact, WorldFact::ProcessStarted { .. }))
    });
    assert_eq!(restarted.get(1), Some(&shrunk.plus(Duration(1))));
    let became_leader = times(&outcome, |event| {
        event.process == K2
            && matches!(event.fact, Fact::Raft(RaftFact::QuorumLeaderElected { .. }))
    });
    let paused = times(&outcome, |event| {
        is_world_event(event, K2, |fact| matches!(fact, WorldFact::ProcessPaused {}))
    });
    let expected: Vec<_> =
        became_leader.first().map(|at| at.plus(Duration::from_millis(5))).into_iter().collect();
    assert_eq!(paused, expected, "the fault fires once, and only if k2 becomes leader");
}

#[test]
fn latency_depends_on_rack_distance() {
    let network = "[network]\nlatency = [\"1ms\", \"1ms\"]\n\
                   between = [{ racks = [\"A\", \"B\"], latency = [\"7ms\", \"7ms\"] }]\n";
    let outcome = run("racks = [\"A\", \"B\", \"B\"]", network);
    let latency = |from: u16, to: u16| {
        let sent = outcome.events().iter().find(|event| {
            let to = ProcessId::Broker(BrokerId(to));
            event.process == ProcessId::Broker(BrokerId(from))
                && matches!(
                    &event.fact,
                    Fact::Network(NetworkFact::MessageSent { to: whom, message })
                        if *whom == to && message.purpose == Purpose::Fetcher
                )
        });
        let sent = sent.expect("the broker fetches from its peer");
        let delivered = first(&outcome, |event| {
            matches!(
                event.fact,
                Fact::Network(NetworkFact::MessageDelivered { sent: of, .. }) if of == sent.step
            )
        });
        delivered.since(sent.at)
    };
    assert!(latency(2, 1) >= Duration::from_millis(7), "b2 and b1 are in different racks");
    let by_default = first(&outcome, |event| {
        matches!(event.fact, Fact::Client(ClientFact::SendAcknowledged { .. }))
    });
    assert!(
        by_default.since(Instant(1_000_000)) >= Duration::from_millis(14),
        "an acknowledgment waits for both followers"
    );
}

#[test]
fn whole_rack_goes_down_at_once() {
    let outcome = run(
        "controllers = 3\nracks = [\"A\", \"A\", \"B\"]\ncontroller-racks = [\"A\", \"B\", \"B\"]",
        "[[faults]]\nat = \"2s\"\npower-off = \"rack(A)\"\nrestart-after = \"1s\"\n",
    );
    let mut crashed: Vec<_> = outcome
        .events()
        .iter()
        .filter(|event| matches!(event.fact, Fact::World(WorldFact::ProcessCrashed { .. })))
        .map(|event| (event.at, event.process.to_string()))
        .collect();
    crashed.sort();
    let expected = ["b1", "b2", "k1"].map(|name| (Instant(2_000_000), name.to_owned()));
    assert_eq!(crashed, expected);
}

#[test]
fn disk_error_is_reported_as_fault_effect() {
    let outcome = run(
        "",
        "[[faults]]\nat = \"2s\"\n\
         disk = { of = \"b2\", fault = \"write-fails\", file = \"orders-0\", times = 1 }\n",
    );
    let failed = outcome.events().iter().filter(|event| {
        matches!(
            event.fact,
            Fact::World(WorldFact::DiskFaulted { fault: DiskFault::WriteFailed, .. })
        )
    });
    assert_eq!(
        failed.map(|event| event.process).collect::<Vec<_>>(),
        [ProcessId::Broker(BrokerId(2))]
    );
    assert_eq!(outcome.summary.faults.first().map(|fault| fault.effect.disk_calls), Some(1));
    assert!(outcome.warnings.is_empty(), "{:?}", outcome.warnings);
}

#[test]
fn lose_file_fault_takes_effect_only_while_broker_is_down() {
    let lose = "lose-file = { of = \"b2\", file = \"orders-0/log\" }\n";
    let outcome = run(
        "",
        &format!(
            "[[faults]]\nat = \"1.8s\"\n{lose}[[faults]]\nat = \"2s\"\ncrash = \"b2\"\n\
             restart-after = \"500ms\"\n[[faults]]\nat = \"2.2s\"\n{lose}"
        ),
    );
    let lost =
        times(&outcome, |event| matches!(event.fact, Fact::World(WorldFact::DiskLost { .. })));
    assert!(!lost.is_empty() && lost.iter().all(|at| *at == Instant(2_200_000)), "{lost:?}");
    let effects: Vec<_> =
        outcome.summary.faults.iter().map(|fault| fault.effect.files_lost > 0).collect();
    assert_eq!(effects, [false, false, true]);
}

#[test]
fn admin_commands_return_kafka_error_codes() {
    let admin_command =
        |at: &str, command: &str| format!("[[admin]]\nat = \"{at}\"\ndo = \"{command}\"\n");
    let body = [
        admin_command("1s", "create-partitions orders 3"),
        admin_command("1.5s", "create-partitions orders 2"),
        admin_command("2s", "delete-topic nothing"),
        admin_command("2.5s", "reassign orders-0 to 2,9"),
        admin_command("3s", "remove-voter k1"),
    ];
    let outcome = run("", &body.concat());
    let responses = outcome.events().iter().filter_map(|event| match &event.fact {
        Fact::Client(ClientFact::AdminAnswered { code, .. }) => {
            Some(code.map_or_else(|| "done".to_owned(), |code| code.to_string()))
        }
        _ => None,
    });
    let expected = [
        "done",
        "done",
        "INVALID_PARTITIONS",
        "UNKNOWN_TOPIC_OR_PARTITION",
        "INVALID_REPLICA_ASSIGNMENT",
        "VOTER_NOT_FOUND",
    ];
    assert_eq!(responses.collect::<Vec<_>>(), expected);
}

#[test]
fn scenario_overrides_release_defaults() {
    let text = "name = \"old\"\nduration = \"1s\"\nprofile = \"fast\"\n[cluster]\nbrokers = 1\n\
                kafka = \"3.2\"\n[variants]\nprevote = \"on\"\n[[topics]]\nname = \"orders\"\n\
                [[producers]]\nid = \"p1\"\ntopic = \"orders\"\n[[producers]]\nid = \"p2\"\n\
                topic = \"orders\"\nconfig = { \"linger.ms\" = 3 }\n";
    let scenario = Scenario::read(text, "old.toml").expect("the scenario is valid");
    let variants = scenario.variants;
    assert_eq!(
        (variants.isr_eligibility, variants.elr, variants.check_quorum),
        (IsrEligibility::Any, Switch::Off, Switch::Off)
    );
    assert_eq!(variants.prevote, Switch::On);
    let lingers: Vec<_> =
        scenario.producers.iter().map(|producer| producer.setup.config.linger).collect();
    assert_eq!(lingers, [Duration::ZERO, Duration::from_millis(3)]);
    assert_eq!(scenario.cluster.topic_defaults.message_timestamp_after_max, Duration::MAX);
}

#[test]
fn expected_counts_affect_verdict() {
    let crash = "[[faults]]\nat = \"2s\"\ncrash = \"b1\"\n[expect]\ncounts = { crashes = ";
    let right = run("", &format!("{crash}\"= 1\" }}\n"));
    assert_eq!((right.met, right.miscounts.len()), (Some(true), 0));
    let wrong = run("", &format!("{crash}\"> 1\", elections = \">= 1\" }}\n"));
    assert_eq!(wrong.met, Some(false));
    assert_eq!(wrong.miscounts, ["crashes is 1, expected > 1"]);
}

#[test]
fn combined_broker_and_controller_fail_together() {
    let outcome = run(
        "controllers = 3\ncombined = true",
        "[[faults]]\nat = \"2s\"\ncrash = \"controller\"\nrestart-after = \"1s\"\n[[faults]]\n\
         at = \"4.5s\"\nshutdown = \"b2\"\nrestart-after = \"300ms\"\n",
    );
    assert!(outcome.counts.quorum_elections >= 2, "a new quorum leader is elected after the crash");
    assert_eq!((outcome.counts.sends, outcome.counts.acked + outcome.counts.unknown), (150, 150));
    assert_eq!((outcome.counts.shutdowns, outcome.counts.unclean_elections), (1, 0));
    let violated = tribunal_tests::violated_checks(&outcome);
    assert!(violated.is_empty(), "{violated:?}");
}

/// A paused client or controller cannot make progress, so the convergence check does not apply
/// until it resumes.
#[test]
fn cluster_with_paused_client_need_not_converge() {
    let scenario = Scenario::builder("pause")
        .toml("profile = 'fast'")
        .duration(Duration::from_secs(90))
        .topic("orders", |topic| topic.replication_factor(3))
        .consumer("c1", |consumer| consumer.group("billing").subscribe(["orders"]))
        .fault(|fault| {
            fault.at(Duration::from_secs(5)).pause("c1").resume_after(Duration::from_secs(60))
        })
        .build()
        .expect("the scenario is valid");
    let converges = trial::run(&scenario, 1)
        .check("converges")
        .expect("the outcome includes the check")
        .clone();
    assert_eq!(converges.status, tribunal::Status::Ok, "{}", converges.detail);
}

/// Each seed deterministically picks a value for each `[[vary]]` setting, without overriding the
/// user's own settings.
#[test]
fn varied_settings_are_sampled_from_seed() {
    let text = "name = \"vary\"\nduration = \"4s\"\nprofile = \"fast\"\n[cluster]\nbrokers = 1\n\
                [[topics]]\nname = \"orders\"\n[[producers]]\nid = \"p1\"\ntopic = \"orders\"\n\
                [[vary]]\nsetting = \"producer.p1.acks\"\nvalues = [\"all\", \"1\", 0]\n\
                [[vary]]\nsetting = \"producer.p1.enable.idempotence\"\nvalues = [true]\n";
    let scenario = Scenario::read(text, "vary.toml").unwrap_or_else(|error| panic!("{error}"));
    let acks_of = |scenario: &Scenario, seed: u64| {
        scenario.for_seed(seed).producers.first().map(|producer| producer.setup.config.acks)
    };
    let acks = |seed: u64| acks_of(&scenario, seed);
    let sampled: std::collections::BTreeSet<_> = (0..40).map(acks).collect();
    assert_eq!(sampled.len(), 3, "{sampled:?}");
    assert!((0..40).all(|seed| acks(seed) == acks(seed)));
    // With acks=0 or acks=1, the `[[vary]]` entry for `enable.idempotence` is skipped.
    assert!((0..40).all(
        |seed| (scenario.sampled_settings(seed).len() == 2) == (acks(seed) == Some(Acks::All))
    ));
    let set = scenario
        .with_settings(&[("producer.p1.acks".into(), "1".into())])
        .expect("the setting is valid");
    assert!((0..40).all(|seed| acks_of(&set, seed) == Some(Acks::Leader)));
    let wrong = text.replace("\"1\", 0", "\"1\", 7");
    assert!(Scenario::read(&wrong, "vary.toml").is_err(), "every value in `[[vary]]` is validated");
}

/// Kafka 4.3.0 writes no record for an unchanged topic setting, so the partition keeps its eligible
/// leader replicas.
#[test]
fn setting_min_isr_to_its_current_value_does_not_clear_elr() {
    let acknowledged = |value: u32| {
        let text = format!(
            r#"
name = "same-min-isr"
duration = "10s"
profile = "fast"
randomness = "none"
cluster = {{ brokers = 3 }}
topics = [{{ name = "orders", assignment = [[1, 2]], config = {{ "min.insync.replicas" = 2 }} }}]
producers = [{{ id = "shop", topic = "orders", send = [{{ at = "8s", key = "Bob", value = "a cup" }}] }}]
faults = [{{ at = "1.5s", shutdown = "b1", restart-after = "3.5s" }}, {{ at = "2.5s", shutdown = "b2", restart-after = "3s" }}]
admin = [{{ at = "4s", do = "set topic orders min.insync.replicas={value}" }}]
"#
        );
        let scenario =
            Scenario::read(&text, "same-min-isr.toml").unwrap_or_else(|error| panic!("{error}"));
        tribunal::run(&scenario, 1)
            .events()
            .iter()
            .filter(|event| event.fact.name() == "SendAcknowledged")
            .count()
    };
    assert_eq!([acknowledged(2), acknowledged(1)], [1, 0]);
}
