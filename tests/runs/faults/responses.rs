//! Tests response faults, which drop a response, delay it, or replace it with an error. The tests
//! check the cluster's state, the client's view and the trace.
#![allow(clippy::indexing_slicing, reason = "a test that finds nothing there fails, as it should")]

use tribunal::error::ErrorCode;
use tribunal::event::{
    ApiKey, ClientFact, DropReason, Event, Fact, FaultIndex, GroupFact, LeaveReason, LogFact,
    MessageFacts, NetworkFact,
};
use tribunal::ids::{ProcessId, Step};
use tribunal::scenario::{Scenario, builtin_scenarios};
use tribunal::time::Duration;
use tribunal::trace::{View, cause};
use tribunal::trial::what_if::{self, Target};
use tribunal::trial::{Outcome, Trial};
use tribunal_tests::{parse_valid, run_text};

const NOT_IDEMPOTENT: &str = "config = { \"enable.idempotence\" = false }";

/// Runs a producer that sends one record every 100 ms, one request at a time, under the given
/// faults.
fn run(producer: &str, faults: &[&str]) -> Outcome {
    let faults: String =
        faults.iter().map(|fault| format!("[[faults]]\nat = \"1s\"\n{fault}\n")).collect();
    let text = format!(
        "name = \"answers\"\nduration = \"6s\"\nprofile = \"fast\"\nrandomness = \"none\"\n\
         [cluster]\nbrokers = 3\n[[topics]]\nname = \"orders\"\nassignment = [[1, 2, 3]]\n\
         [[topics]]\nname = \"bills\"\nassignment = [[1, 2, 3]]\n[[producers]]\nid = \"p1\"\n\
         topic = \"orders\"\nload = {{ from = \"1100ms\", until = \"2100ms\", rate = 10 }}\n\
         {producer}\n[[producers]]\nid = \"p2\"\ntopic = \"bills\"\n\
         load = {{ from = \"1150ms\", until = \"2100ms\", rate = 10 }}\n{NOT_IDEMPOTENT}\n\
         {faults}"
    );
    run_text(&text, 1)
}

fn message(events: &[Event], sent: Step) -> &MessageFacts {
    match &events[usize::try_from(sent.0).expect("the step fits in a usize")].fact {
        Fact::Network(NetworkFact::MessageSent { message, .. }) => message,
        other => panic!("{other:?} is not a `MessageSent` event"),
    }
}

/// Returns the first event that matches `predicate`, together with its chain of causes.
fn causal_chain(events: &[Event], predicate: impl Fn(&ClientFact) -> bool) -> Vec<&Event> {
    let found =
        events.iter().find(|event| matches!(&event.fact, Fact::Client(fact) if predicate(fact)));
    let chain = cause::causal_chain(events, found.expect("the run has a matching event").step);
    chain
        .into_iter()
        .map(|step| &events[usize::try_from(step.0).expect("the step fits in a usize")])
        .collect()
}

fn count_appends(events: &[Event], before: Step) -> usize {
    let appends = events.iter().take_while(|event| event.step < before);
    appends
        .filter(|event| matches!(&event.fact, Fact::Log(LogFact::RecordsAppended { .. })))
        .count()
}

#[test]
fn request_with_dropped_response_is_executed() {
    let outcome = run(
        "config = { retries = 0, \"enable.idempotence\" = false }",
        &["answer = \"Produce=drop,client=p1\""],
    );
    let events = outcome.events();
    let dropped: Vec<&Event> = events
        .iter()
        .filter(|event| {
            matches!(
                event.fact,
                Fact::Network(NetworkFact::MessageDropped {
                    why: DropReason::Disconnected,
                    fault: Some(FaultIndex(0)),
                    ..
                })
            )
        })
        .collect();
    let [dropped] = dropped[..] else {
        panic!("expected one dropped response, got {}", dropped.len())
    };
    let Fact::Network(NetworkFact::MessageDropped { sent, .. }) = dropped.fact else {
        unreachable!()
    };
    let response = message(events, sent);
    assert_eq!(
        (response.api, response.is_response, response.error),
        (ApiKey::Produce, true, None),
        "the record is stored"
    );
    let chain = causal_chain(events, |fact| {
        matches!(fact, ClientFact::SendUnknown { .. } | ClientFact::SendFailed { .. })
    });
    assert!(
        chain.iter().any(|event| event.step == dropped.step),
        "the failed send leads to the fault: {chain:?}"
    );
    assert_eq!(outcome.summary.faults[0].effect.dropped, 1);
}

#[test]
fn rejected_request_is_not_executed_and_trace_shows_fault_as_cause() {
    let outcome = run(NOT_IDEMPOTENT, &["answer = \"Produce=INVALID_RECORD,topic=orders,from=2\""]);
    let events = outcome.events();
    let rejected = events.iter().find_map(|event| match event.fact {
        Fact::Network(NetworkFact::RequestRefused { sent, code, fault, .. }) => {
            Some((event.step, sent, code, fault))
        }
        _ => None,
    });
    let (step, sent, code, fault) = rejected.expect("a request is rejected");
    assert_eq!(
        (code, fault, message(events, sent).api),
        (ErrorCode::InvalidRecord, FaultIndex(0), ApiKey::Produce)
    );
    let chain = causal_chain(events, |fact| {
        matches!(fact, ClientFact::SendFailed { code: ErrorCode::InvalidRecord, .. })
    });
    assert!(chain.iter().any(|event| event.step == step), "{chain:?}");
    let requests = events.iter().filter(|event| {
        event.process == ProcessId::Client(1)
            && matches!(
                &event.fact,
                Fact::Network(NetworkFact::MessageSent { message, .. })
                    if message.api == ApiKey::Produce
            )
    });
    let acked = outcome.counts.acked;
    assert!(requests.count() >= 2 && acked > 0 && count_appends(events, step) > 0);
    assert_eq!(outcome.counts.failed, 1, "only one send fails");
    assert_eq!(outcome.summary.faults[0].effect.refused, 1);
}

#[test]
fn drop_and_delay_faults_take_effect() {
    let faults = [
        "answer = \"Produce=1ms,times=always,client=p1\"\nheal = \"never\"",
        "answer = \"Produce=drop,from=3,client=p1\"",
    ];
    let outcome = run(NOT_IDEMPOTENT, &faults);
    let events = outcome.events();
    let times: Vec<(Duration, bool)> = events
        .iter()
        .filter_map(|event| {
            let (sent, is_dropped) = match event.fact {
                Fact::Network(NetworkFact::MessageDelivered { sent, .. }) => (sent, false),
                Fact::Network(NetworkFact::MessageDropped {
                    sent,
                    why: DropReason::Disconnected,
                    ..
                }) => (sent, true),
                _ => return None,
            };
            let response = message(events, sent);
            let predicate = response.api == ApiKey::Produce && response.is_response;
            let is_late = events.iter().any(|other| {
                matches!(
                    other.fact,
                    Fact::Network(NetworkFact::MessageDelayed { sent: late, by_us: 1_000, .. })
                        if late == sent
                )
            });
            (predicate && is_late).then(|| {
                (
                    event.at.since(
                        events[usize::try_from(sent.0).expect("the step fits in a usize")].at,
                    ),
                    is_dropped,
                )
            })
        })
        .collect();
    assert!(times.iter().all(|(time, _)| *time >= Duration::from_millis(1)), "{times:?}");
    let dropped: Vec<usize> = times
        .iter()
        .enumerate()
        .filter(|(_, (_, is_dropped))| *is_dropped)
        .map(|(index, _)| index)
        .collect();
    assert_eq!(dropped, [2], "only the third response is dropped");
    assert_eq!(
        (outcome.counts.failed, outcome.counts.acked),
        (0, outcome.counts.sends),
        "every send is acknowledged after the retry"
    );
}

#[test]
fn error_and_drop_faults_apply_to_successive_requests() {
    let outcome = run(
        NOT_IDEMPOTENT,
        &[
            "answer = \"Produce=NOT_ENOUGH_REPLICAS,client=p1\"",
            "answer = \"Produce=drop,client=p1\"",
        ],
    );
    let effects: Vec<(u64, u64)> = outcome
        .summary
        .faults
        .iter()
        .map(|fault| (fault.effect.refused, fault.effect.dropped))
        .collect();
    assert_eq!(effects, [(1, 0), (0, 1)]);
    assert_eq!(outcome.counts.failed, 0);
}

#[test]
fn crash_discards_delayed_responses() {
    let crash = "delay-after = \"200ms\"\nafter = \"p1 ack 1\"\ncrash = \"b1\"";
    let faults = format!("answer = \"Produce=500ms,client=p1,from=2\"\n[[faults]]\n{crash}");
    let outcome = run(NOT_IDEMPOTENT, &[&faults]);
    let events = outcome.events();
    let late = events.iter().find_map(|event| match event.fact {
        Fact::Network(NetworkFact::MessageDelayed { sent, fault: Some(FaultIndex(0)), .. }) => {
            Some(sent)
        }
        _ => None,
    });
    let ends: Vec<&Fact> = events
        .iter()
        .map(|event| &event.fact)
        .filter(|fact| {
            matches!(
                fact,
                Fact::Network(
                    NetworkFact::MessageDropped { sent, .. }
                    | NetworkFact::MessageDelivered { sent, .. }
                )
                    if Some(*sent) == late
            )
        })
        .collect();
    assert!(
        matches!(
            ends[..],
            [Fact::Network(NetworkFact::MessageDropped { why: DropReason::SenderDied, .. })]
        ),
        "{ends:?}"
    );
    assert_eq!(outcome.counts.failed, 0);
}

/// A fault that the terminal UI offers for the selected response must affect only that response.
#[test]
fn drops_only_selected_response() {
    let (_, text) = builtin_scenarios()
        .find(|(name, _)| *name == "06-lost-ack")
        .expect("the scenario is built in");
    let scenario = Scenario::read(text, "lost-ack").expect("the scenario is valid");
    let before = Trial::new(&scenario).run(scenario.seed);
    let is_response = |event: &&Event| {
        matches!(
            &event.fact,
            Fact::Network(NetworkFact::MessageSent { message, .. })
                if message.api == ApiKey::Produce && message.is_response
        )
    };
    let responses: Vec<&Event> = before.events().iter().filter(is_response).collect();
    assert!(responses.len() > 1);
    for response in responses {
        let names = before.trace.as_ref().expect("the run kept its trace").names();
        let changes = what_if::changes(
            &scenario,
            before.events(),
            &names,
            &View::new(),
            Target::Message(response.step),
        );
        let change = changes
            .iter()
            .find(|change| change.text.contains("is dropped"))
            .expect("a change drops the response");
        let after =
            Trial::new(&change.argument.apply(&scenario).expect("the changed scenario is valid"))
                .run(scenario.seed);
        let dropped: Vec<_> = after
            .events()
            .iter()
            .filter_map(|event| match event.fact {
                Fact::Network(NetworkFact::MessageDropped {
                    sent,
                    why: DropReason::Disconnected,
                    ..
                }) => Some(sent),
                _ => None,
            })
            .map(|sent| {
                after.events()[usize::try_from(sent.0).expect("the step fits in a usize")].at
            })
            .collect();
        assert_eq!(dropped, [response.at]);
    }
}

#[test]
fn injected_unknown_member_id_removes_member() {
    for (protocol, api) in [
        ("classic", "Heartbeat"),
        ("classic", "OffsetCommit"),
        ("consumer", "ConsumerGroupHeartbeat"),
        ("consumer", "OffsetCommit"),
    ] {
        let text = format!(
            r#"name = "unknown-member"
            duration = "35s"
            profile = "kafka"
            cluster = {{ brokers = 1, config = {{ "offsets.topic.num.partitions" = 1, "offsets.topic.replication.factor" = 1 }} }}
            topics = [{{ name = "orders" }}]
            producers = [{{ id = "shop", topic = "orders", load = {{ from = "10s", rate = 2 }} }}]
            consumers = [{{ id = "c1", group = "g", topics = ["orders"], config = {{ "group.protocol" = "{protocol}" }} }}]
            faults = [{{ at = "20s", response = "{api}=UNKNOWN_MEMBER_ID" }}]"#
        );
        let scenario = parse_valid(&text);
        let outcome = Trial::new(&scenario).run(1);
        let events = outcome.events();
        let rejected = events
            .iter()
            .find(|event| matches!(event.fact, Fact::Network(NetworkFact::RequestRefused { .. })));
        let rejected = rejected.expect("the fault fired");
        let left: Vec<_> = events
            .iter()
            .filter(|event| matches!(event.fact, Fact::Group(GroupFact::MemberLeft { .. })))
            .collect();
        let [left] = left[..] else { panic!("{protocol} {api}: {left:?}") };
        assert!(
            matches!(
                left.fact,
                Fact::Group(GroupFact::MemberLeft { why: LeaveReason::Injected, .. })
            ),
            "{left:?}"
        );
        assert!(
            cause::causal_chain(events, left.step).contains(&rejected.step),
            "{protocol} {api}: the removal leads to the fault"
        );
        let is_assigned = |event: &&Event| match &event.fact {
            Fact::Client(ClientFact::PartitionsAssigned { partitions, .. }) => {
                !partitions.is_empty()
            }
            _ => false,
        };
        let assigned = events
            .iter()
            .filter(is_assigned)
            .find(|event| event.step > left.step)
            .map(|event| event.at.since(left.at));
        assert!(
            assigned.is_some_and(|wait| wait < Duration::from_secs(6)),
            "{protocol} {api}: reassigned after {assigned:?}"
        );
        assert_eq!(
            tribunal_tests::violated_checks(&outcome).len(),
            0,
            "{protocol} {api}: {:?}",
            outcome.checks
        );
    }
}
