//! Tests the scenario features for consumers and their applications. Each test parses a small
//! scenario, or runs it and inspects its events.
mod pipelines;

use std::collections::BTreeMap;

use tribunal::client::application::CommitMode;
use tribunal::client::consumer::StartFrom;
use tribunal::event::{
    ClientFact, Event, Fact, FaultFact, GroupFact, GroupState, NetworkFact, PositionReason,
    ReplicaFact, WorldFact,
};
use tribunal::ids::{BrokerId, Offset, ProcessId};
use tribunal::scenario::Scenario;
use tribunal::time::{Duration, Instant, Timestamp};
use tribunal::trial::{Outcome, Trial};
use tribunal_tests::parse_valid;

/// The common prefix of every test scenario.
const HEAD: &str = "name = \"group\"\nduration = \"8s\"\nprofile = \"fast\"\n\
                    randomness = \"none\"\n[cluster]\nbrokers = 3\n[[topics]]\n\
                    name = \"orders\"\npartitions = 2\nreplication-factor = 3\n[[producers]]\n\
                    id = \"p1\"\ntopic = \"orders\"\n\
                    load = { from = \"1s\", until = \"4s\", rate = 50 }\n";

fn read(body: &str) -> Scenario {
    parse_valid(&format!("{HEAD}{body}"))
}

fn run(body: &str) -> Outcome {
    Trial::new(&read(body)).run(1)
}

fn client_events(outcome: &Outcome, client: u16) -> impl Iterator<Item = &Event> {
    outcome.events().iter().filter(move |event| event.process == ProcessId::Client(client))
}

fn first(outcome: &Outcome, predicate: impl Fn(&Event) -> bool) -> &Event {
    outcome.events().iter().find(|event| predicate(event)).expect("the run has a matching event")
}

fn at_ms(ms: u64) -> Instant {
    Instant::ZERO.plus(Duration::from_millis(ms))
}

#[test]
fn count_key_creates_consumers_with_distinct_names() {
    let scenario = read(
        "[[consumers]]\nid = \"c\"\ncount = 3\nstart = \"1s\"\nstart-every = \"200ms\"\n\
         group = \"g1\"\ninstance = \"till\"\ntopics = [\"orders\"]\n[[consumers]]\nid = \"d\"\n\
         group = \"g1\"\npattern = \"ord.*\"\n",
    );
    let settings = [("consumer.c.max.poll.records", "7"), ("consumer.c-2.max.poll.records", "9")];
    let settings = settings.map(|(key, value)| (key.to_owned(), value.to_owned()));
    let scenario = scenario.with_settings(&settings).expect("both settings name a consumer");
    let message: Vec<_> = scenario
        .consumers
        .iter()
        .map(|consumer| {
            let setup = &consumer.setup;
            let instance = setup.config.group_instance_id.as_deref().map_or("", String::as_str);
            (setup.name.as_str(), instance, consumer.start, setup.config.max_poll_records)
        })
        .collect();
    let expected = [
        ("c-1", "till-1", at_ms(1_000), 7),
        ("c-2", "till-2", at_ms(1_200), 9),
        ("c-3", "till-3", at_ms(1_400), 7),
        ("d", "", at_ms(0), 500),
    ];
    assert_eq!(message, expected);
    assert!(scenario.consumers.iter().all(|consumer| consumer.setup.from == StartFrom::Configured));
    assert!(
        scenario
            .with_settings(&[("consumer.c-4.max.poll.records".to_owned(), "1".to_owned())])
            .is_err()
    );
}

#[test]
fn commit_mode_determines_auto_commit_setting_and_processing_guarantees() {
    let consumer = |id: &str, group: &str, rest: &str| {
        format!(
            "[[consumers]]\nid = \"{id}\"\ngroup = \"{group}\"\ntopics = [\"orders\"]\n\
             config = {{ \"auto.offset.reset\" = \"earliest\" }}\n{rest}\n"
        )
    };
    let body = [
        consumer("c1", "g1", ""),
        consumer("c2", "g2", "processing = { commit = \"before\" }"),
        consumer("c3", "g3", "processing = { commit = \"after\", per-record = \"3ms\" }"),
        consumer("c4", "g3", "processing = { commit = \"before\" }"),
        consumer("c5", "g4", "processing = { hands-over = true }"),
        consumer("c6", "g5", "do = [{ at = \"2s\", seek = { to = \"end\" } }]"),
        "[[consumers]]\nid = \"c7\"\ngroup = \"g6\"\ntopics = [\"orders\"]\n".to_owned(),
    ];
    let scenario = read(&body.concat());
    let auto: Vec<_> = scenario
        .consumers
        .iter()
        .map(|consumer| consumer.setup.config.enable_auto_commit)
        .collect();
    assert_eq!(auto, [true, false, false, false, true, true, true]);
    let guarantees = scenario.guarantees();
    let guaranteed: Vec<_> = guarantees
        .processing
        .values()
        .map(|processing| (processing.group, processing.at_least_once, processing.at_most_once))
        .collect();
    let expected = [
        (0, true, false),
        (1, false, true),
        (2, false, false),
        (2, false, false),
        (3, false, false),
        (4, false, false),
        (5, false, false),
    ];
    assert_eq!(guaranteed, expected);
    let later = scenario
        .with_settings(&[("consumer.c4.processing.commit".to_owned(), "each".to_owned())])
        .expect("the setting is valid");
    assert_eq!(
        later.consumers.get(3).map(|consumer| consumer.setup.application.commit),
        Some(CommitMode::EachRecord)
    );
    assert!(
        later
            .guarantees()
            .processing
            .values()
            .nth(3)
            .is_some_and(|processing| processing.at_least_once),
        "all members of g3 now guarantee at-least-once"
    );
}

#[test]
fn load_can_send_old_timestamps() {
    let outcome = run("[[producers]]\nid = \"p2\"\ntopic = \"orders\"\n\
                       load = { from = \"1s\", until = \"4s\", rate = 50, keys = 4, timestamps = \
                       \"-2h\" }\n");
    let sent: Vec<_> = client_events(&outcome, 2)
        .filter_map(|event| match &event.fact {
            Fact::Client(ClientFact::SendInvoked { record, .. }) => {
                Some((event.at, record.timestamp))
            }
            _ => None,
        })
        .collect();
    assert!(sent.len() > 100);
    for (at, timestamp) in &sent {
        let now =
            Timestamp::RUN_START.0 + i64::try_from(at.0 / 1_000).expect("the time fits in an i64");
        assert!(
            (7_199_000..=7_200_010).contains(&(now - timestamp.0)),
            "{} ms old",
            now - timestamp.0
        );
    }
}

#[test]
fn application_pauses_resumes_and_seeks_on_command() {
    let outcome = run("[[consumers]]\nid = \"c1\"\nassign = [\"orders-0\", \"orders-1\"]\n\
                       from = \"beginning\"\n\
                       do = [{ at = \"2s\", pause = [\"orders-0\"] }, { at = \"3s\", resume = \
                       true },\n\
                       { at = \"5s\", seek = { partition = \"orders-1\", to = { offset = 2 } } \
                       }]\n");
    let message: Vec<_> = client_events(&outcome, 2)
        .filter_map(|event| match &event.fact {
            Fact::Client(ClientFact::PartitionsPaused { partitions }) => {
                Some((event.at, "paused", partitions.len()))
            }
            Fact::Client(ClientFact::PartitionsResumed { partitions }) => {
                Some((event.at, "resumed", partitions.len()))
            }
            Fact::Client(ClientFact::PositionSet {
                why: PositionReason::Seek,
                offset: Offset(2),
                ..
            }) => Some((event.at, "sought", 1)),
            _ => None,
        })
        .collect();
    let near = |at: Instant, ms: u64| at >= at_ms(ms) && at < at_ms(ms + 100);
    let expected = [(2_000, "paused", 1), (3_000, "resumed", 1), (5_000, "sought", 1)];
    assert_eq!(message.len(), expected.len(), "{message:?}");
    for ((at, action, count), (ms, expected_action, expected_count)) in message.iter().zip(expected)
    {
        assert!(
            near(*at, ms) && *action == expected_action && *count == expected_count,
            "{action} {count} at {at}"
        );
    }
}

#[test]
fn fault_triggers_on_poll_and_processed_record() {
    let outcome = run("[[consumers]]\nid = \"c1\"\nassign = [\"orders-0\", \"orders-1\"]\n\
                       from = \"beginning\"\nprocessing = { per-record = \"1ms\" }\n[[faults]]\n\
                       after = \"c1 poll 2\"\npause = \"b1\"\nresume-after = \"50ms\"\n\
                       [[faults]]\nafter = \"c1 processed 10\"\ncrash = \"c1\"\n\
                       restart-after = \"500ms\"\n");
    let polls: Vec<_> = client_events(&outcome, 2)
        .filter(|event| matches!(event.fact, Fact::Client(ClientFact::PollReturned { .. })))
        .map(|event| event.at)
        .collect();
    let processed: Vec<_> = client_events(&outcome, 2)
        .filter(|event| matches!(event.fact, Fact::Client(ClientFact::RecordProcessed { .. })))
        .map(|event| event.at)
        .collect();
    let paused =
        first(&outcome, |event| matches!(event.fact, Fact::World(WorldFact::ProcessPaused {})));
    let crashed = first(&outcome, |event| {
        matches!(event.fact, Fact::World(WorldFact::ProcessCrashed { .. }))
    });
    assert_eq!(Some(paused.at), polls.get(1).map(|at| at.plus(Duration(1))));
    assert_eq!(Some(crashed.at), processed.get(9).map(|at| at.plus(Duration(1))));
    assert_eq!(crashed.process, ProcessId::Client(2));
}

#[test]
fn consumer_closes_and_restarts_after_shutdown() {
    let outcome = run("[[consumers]]\nid = \"c\"\ncount = 2\nassign = [\"orders-0\"]\n\
                       from = \"beginning\"\n[[faults]]\nat = \"2s\"\nshutdown = \"c\"\n\
                       restart-after = \"300ms\"\n[[consumers]]\nid = \"d\"\n\
                       assign = [\"orders-1\"]\nstop = \"3s\"\n");
    for client in [2, 3] {
        let lifecycle: Vec<_> = client_events(&outcome, client)
            .filter_map(|event| match &event.fact {
                Fact::World(WorldFact::ProcessStarted { .. }) => Some(("started", event.at)),
                Fact::World(WorldFact::ProcessStopped { .. }) => Some(("stopped", event.at)),
                _ => None,
            })
            .collect();
        let [("started", _), ("stopped", ended), ("started", restarted)] = lifecycle[..] else {
            panic!("{lifecycle:?}")
        };
        assert!(
            ended >= at_ms(2_000) && restarted == ended.plus(Duration::from_millis(300)),
            "{lifecycle:?}"
        );
    }
    let stopped = client_events(&outcome, 4)
        .filter(|event| matches!(event.fact, Fact::World(WorldFact::ProcessStopped { .. })));
    assert!(stopped.map(|event| event.at).all(|at| at >= at_ms(3_000) && at < at_ms(3_100)));
    assert_eq!(outcome.summary.faults.first().map(|fault| fault.effect.asked), Some(2));
}

/// In the trace, the fetch response causes the poll, and the poll causes the processing of each
/// record that it returned. These causal links are the same no matter which other events occur in
/// between.
#[test]
fn trace_links_each_processed_record_to_poll_that_returned_it() {
    let outcome = run("[[consumers]]\nid = \"c1\"\ngroup = \"g1\"\ntopics = [\"orders\"]\n\
                       config = { \"auto.offset.reset\" = \"earliest\", \"max.poll.records\" = 7 \
                       }\nprocessing = { per-record = \"3ms\", commit = \"after\" }\n");
    let cause = |event: &Event| {
        outcome
            .events()
            .iter()
            .find(|other| other.step == event.trail.cause)
            .expect("the event has a cause")
    };
    let mut processed = 0;
    for event in client_events(&outcome, 2) {
        let Fact::Client(ClientFact::RecordProcessed { partition, offset, .. }) = &event.fact
        else {
            continue;
        };
        let Fact::Client(ClientFact::PollReturned { poll }) = &cause(event).fact else {
            panic!("{event:?}")
        };
        assert_eq!(poll.partition, *partition);
        assert!(
            poll.records.iter().any(|record| record.offset == *offset),
            "{offset} was not in that poll"
        );
        let Fact::Network(NetworkFact::MessageDelivered { .. }) = &cause(cause(event)).fact else {
            panic!("{event:?}")
        };
        processed += 1;
    }
    assert!(processed > 100, "{processed} records");
}

/// Three consumers with zero processing time. Two consumers belong to the classic group `g1`, and
/// the third belongs to `g2`, which uses the consumer protocol.
const MEMBERS: &str = "[[consumers]]\nid = \"c\"\ncount = 2\ngroup = \"g1\"\n\
                       topics = [\"orders\"]\nconfig = { \"auto.offset.reset\" = \"earliest\" }\n\
                       [[consumers]]\nid = \"d\"\ngroup = \"g2\"\ntopics = [\"orders\"]\n\
                       config = { \"auto.offset.reset\" = \"earliest\", \"group.protocol\" = \
                       \"consumer\" }\n";

fn crashes(outcome: &Outcome) -> Vec<(Instant, ProcessId)> {
    let crashed = outcome
        .events()
        .iter()
        .filter(|event| matches!(event.fact, Fact::World(WorldFact::ProcessCrashed { .. })));
    crashed.map(|event| (event.at, event.process)).collect()
}

#[test]
fn fault_targets_coordinator_and_partition_owner() {
    let outcome = run(&format!(
        "{MEMBERS}[[faults]]\nat = \"4s\"\ncrash = \"coordinator(g1)\"\nrestart-after = \"1s\"\n\
         [[faults]]\nat = \"4s\"\ncrash = \"owner(g1 orders-1)\"\nrestart-after = \"1s\"\n"
    ));
    let before = outcome.events().iter().filter(|event| event.at < at_ms(4_000));
    let mut owner = None;
    let mut coordinator = None;
    for event in before {
        match &event.fact {
            Fact::Client(ClientFact::PartitionsAssigned { group, partitions, .. })
                if group.as_str() == "g1" =>
            {
                owner = if partitions.iter().any(|assigned| assigned.partition.0 == 1) {
                    Some(event.process)
                } else {
                    owner
                };
            }
            Fact::Group(GroupFact::OffsetCommitted { group, .. }) if group.as_str() == "g1" => {
                coordinator = Some(event.process);
            }
            _ => {}
        }
    }
    let mut crashed: Vec<_> =
        crashes(&outcome).into_iter().map(|(_, process)| Some(process)).collect();
    crashed.sort();
    let mut expected = vec![coordinator, owner];
    expected.sort();
    assert_eq!(crashed, expected);
    let loaded = outcome.events().iter().filter(|event| event.at > at_ms(4_000));
    let successors = loaded
        .filter(|event| matches!(event.fact, Fact::Group(GroupFact::CoordinatorLoaded { .. })))
        .count();
    assert!(successors > 0, "a new coordinator loads the groups");
    assert_eq!(outcome.met, Some(true));
}

#[test]
fn fault_can_be_triggered_by_rebalance_events_and_offset_commits() {
    let pause = |after: &str, target: &str| {
        format!("[[faults]]\nafter = \"{after}\"\npause = \"{target}\"\nresume-after = \"1ms\"\n")
    };
    let body = [
        MEMBERS.to_owned(),
        "[[consumers]]\nid = \"late\"\ngroup = \"g1\"\ntopics = [\"orders\"]\nstart = \"3s\"\n"
            .to_owned(),
        pause("g1 stable", "b1"),
        pause("g1 generation 2", "b2"),
        pause("g2 stable", "b3"),
        pause("d assigned orders-1", "d"),
        pause("c-1 revoked orders-0", "c-1"),
        pause("d commit 1", "p1"),
    ];
    let outcome = run(&body.concat());
    let time_of =
        |predicate: &dyn Fn(&Event) -> bool| first(&outcome, predicate).at.plus(Duration(1));
    let paused = |process: ProcessId| {
        first(&outcome, |event| {
            event.process == process
                && matches!(event.fact, Fact::World(WorldFact::ProcessPaused {}))
        })
        .at
    };
    let state = |name: &'static str, epoch: i32| {
        move |event: &Event| match &event.fact {
            Fact::Group(GroupFact::GroupStateChanged { group, state, epoch: now, .. }) => {
                group.as_str() == name
                    && (epoch > 0 || *state == GroupState::Stable)
                    && *now >= epoch
            }
            _ => false,
        }
    };
    let broker = |number| ProcessId::Broker(BrokerId(number));
    assert_eq!(paused(broker(1)), time_of(&state("g1", 0)));
    assert_eq!(paused(broker(2)), time_of(&state("g1", 2)));
    assert_eq!(paused(broker(3)), time_of(&state("g2", 0)));
    let (c1, d) = (ProcessId::Client(2), ProcessId::Client(4));
    let assigned = |event: &Event| {
        event.process == d
            && matches!(event.fact, Fact::Client(ClientFact::PartitionsAssigned { .. }))
    };
    assert_eq!(paused(d), time_of(&assigned));
    let revoked = |event: &Event| {
        event.process == c1
            && matches!(event.fact, Fact::Client(ClientFact::PartitionsRevoked { .. }))
    };
    assert_eq!(paused(c1), time_of(&revoked));
    let stored = |event: &Event| {
        event.process == d
            && matches!(event.fact, Fact::Client(ClientFact::CommitAnswered { code: None, .. }))
    };
    assert_eq!(paused(ProcessId::Client(1)), time_of(&stored));
}

#[test]
fn admin_describes_groups_and_resets_empty_ones() {
    let admin_command =
        |at: &str, command: &str| format!("[[admin]]\nat = \"{at}\"\ndo = \"{command}\"\n");
    let body = [
        "[[consumers]]\nid = \"c\"\ngroup = \"g1\"\ntopics = [\"orders\"]\nstop = \"5s\"\n\
         config = { \"auto.offset.reset\" = \"earliest\" }\n[[consumers]]\nid = \"d\"\n\
         group = \"g2\"\ntopics = [\"orders\"]\nconfig = { \"group.protocol\" = \"consumer\" }\n"
            .to_owned(),
        admin_command("3s", "list-groups"),
        admin_command("3.1s", "describe-group g1"),
        admin_command("3.2s", "describe-group g2"),
        admin_command("3.3s", "describe-group g9"),
        admin_command("3.4s", "delete-group g1"),
        admin_command("3.5s", "reset-offsets g1 orders to-earliest"),
        admin_command("6s", "reset-offsets g1 orders to-offset 1000000"),
        admin_command("6.2s", "reset-offsets g1 orders-1 to-earliest"),
        admin_command("6.4s", "reset-offsets g1 nothing to-earliest"),
        admin_command("6.6s", "delete-offsets g1 orders-0"),
        admin_command("6.8s", "delete-group g1"),
    ];
    let outcome = run(&body.concat());
    let responses = outcome.events().iter().filter_map(|event| match &event.fact {
        Fact::Client(ClientFact::AdminAnswered { code, .. }) => {
            Some(code.map_or_else(|| "done".to_owned(), |code| code.to_string()))
        }
        _ => None,
    });
    let expected = [
        "done", // create the topic
        "done",
        "done",
        "done",
        "GROUP_ID_NOT_FOUND",
        "NON_EMPTY_GROUP",
        "UNKNOWN_MEMBER_ID",
        "done",
        "done",
        "UNKNOWN_TOPIC_OR_PARTITION",
        "done",
        "done",
    ];
    assert_eq!(responses.collect::<Vec<_>>(), expected);
    let stored =
        outcome.events().iter().filter(|event| event.at > at_ms(5_900)).filter_map(|event| {
            match &event.fact {
                Fact::Group(GroupFact::OffsetCommitted { group, partition, offset, .. })
                    if group.as_str() == "g1" =>
                {
                    Some((partition.partition.0, *offset))
                }
                _ => None,
            }
        });
    let stored: Vec<_> = stored.collect();
    let total: u64 = stored.iter().take(2).map(|(_, offset)| offset.0).sum();
    assert_eq!(total, outcome.counts.acked, "an offset past the log end is clamped to the end");
    assert_eq!(stored.get(2..), Some([(1, Offset::ZERO)].as_slice()));
}

#[test]
fn fault_can_be_triggered_by_record_count_or_group_state() {
    let body = "[[consumers]]\nid = \"c1\"\ngroup = \"g1\"\ntopics = [\"orders\"]\n[[faults]]\n\
                after = \"40 records in orders\"\npause = \"b1\"\nresume-after = \"1ms\"\n\
                [[faults]]\nafter = \"group g1 is PreparingRebalance\"\npause = \"b2\"\n\
                resume-after = \"1ms\"\n[[faults]]\nafter = \"group payments is Stable\"\n\
                crash = \"b3\"\nrestart-after = \"1ms\"\n";
    let outcome = run(body);
    let mut ends = BTreeMap::new();
    let has_forty = outcome.events().iter().find(|event| {
        if let Fact::Replica(ReplicaFact::HighWatermarkAdvanced { partition, new, .. }) =
            &event.fact
            && outcome
                .trace
                .as_ref()
                .expect("the run kept its trace")
                .names()
                .topic(partition.topic)
                == "orders"
        {
            ends.insert(*partition, new.0);
        }
        ends.values().sum::<u64>() >= 40
    });
    let injected: Vec<Instant> = outcome
        .events()
        .iter()
        .filter(|event| matches!(event.fact, Fact::Fault(FaultFact::FaultStruck { .. })))
        .map(|event| event.at)
        .collect();
    let rebalance = first(&outcome, |event| {
        matches!(
            event.fact,
            Fact::Group(GroupFact::GroupStateChanged { state: GroupState::PreparingRebalance, .. })
        )
    });
    let after = |event: &Event| event.at.plus(Duration(1));
    let mut expected = vec![after(has_forty.expect("40 records were committed")), after(rebalance)];
    expected.sort();
    assert_eq!(injected, expected, "the fault for the empty group `payments` never fires");
}
