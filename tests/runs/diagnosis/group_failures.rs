//! Tests the explanation of a consumer group's failure.

use tribunal::check::group_failure::GroupFailure;
use tribunal::event::{ApiKey, Event, Fact, GroupFact, NetworkFact, WorldFact};
use tribunal::trace::cause::causal_chain;
use tribunal::{Outcome, ProcessId, Scenario, Step, run};

/// A shrunk scenario that ends about a second after its violation. The group is converted to the
/// classic protocol while its coordinator moves, and from 2.907 s onward the group is Stable
/// although no member owns the partition.
pub(crate) const LOST_CONVERSION: &str = r#"
name = "lost-conversion"
duration = "19s"
profile = "fast"
randomness = "none"
cluster = { brokers = 3 }
topics = [{ name = "orders" }]
faults = [{ at = "0.5s", pause = "k1", resume-after = "2.4s" }]
expect = { violated = ["converges"] }

[[consumers]]
id = "new2"
group = "g"
config = { "group.protocol" = "consumer" }
processing = { commit = "after" }
stop = "2.9s"
topics = ["orders"]

[[consumers]]
id = "back2"
group = "g"
topics = ["orders"]
"#;

fn run_embedded(name: &str) -> Outcome {
    let scenario =
        Scenario::embedded(name).expect("the scenario is built in").expect("the scenario is valid");
    run(&scenario, scenario.seed)
}

fn failure(outcome: &Outcome, check: &str) -> Option<GroupFailure> {
    GroupFailure::from_events(outcome.events(), outcome.check(check).expect("the check exists"))
}

fn events<'a>(outcome: &'a Outcome, steps: &'a [Step]) -> impl Iterator<Item = &'a Event> {
    steps.iter().filter_map(|step| outcome.trace.as_ref()?.event(*step))
}

fn is_replica_fetch(event: &Event) -> bool {
    matches!(&event.fact, Fact::Network(NetworkFact::MessageSent { to: ProcessId::Broker(_), message })
        if message.api == ApiKey::Fetch && matches!(event.process, ProcessId::Broker(_)))
}

#[test]
fn report_on_stuck_group_lists_state_load_protocol_change_and_member_joins() {
    let outcome =
        run(&Scenario::read(LOST_CONVERSION, "test.toml").expect("the scenario is valid"), 1);
    let GroupFailure { group, causes, history, .. } =
        failure(&outcome, "converges").expect("the group does not converge");
    assert_eq!((group.as_str(), causes), ("g", Vec::new()));
    let milestones = events(&outcome, &history).filter_map(|event| match &event.fact {
        Fact::Group(GroupFact::GroupLoaded { .. }) => Some("load"),
        Fact::Group(GroupFact::GroupProtocolChanged { .. }) => Some("conversion"),
        Fact::Group(GroupFact::MemberLeft { .. }) => Some("leave"),
        Fact::Group(GroupFact::MemberJoined { .. }) => Some("join"),
        _ => None,
    });
    assert_eq!(milestones.collect::<Vec<_>>(), ["load", "conversion", "leave", "join", "join"]);

    let load = events(&outcome, &history)
        .find(|event| matches!(event.fact, Fact::Group(GroupFact::GroupLoaded { .. })));
    let chain = causal_chain(outcome.events(), load.expect("the group was loaded").step);
    let election = events(&outcome, &chain).nth(3).map(|event| &event.fact);
    assert!(
        matches!(
            election,
            Some(Fact::Controller(tribunal::event::ControllerFact::LeaderElected { .. }))
        ),
        "{election:?}"
    );
}

#[test]
fn report_on_group_failure_omits_replica_fetches() {
    for (name, check) in [
        ("c4-zombie-commit", "no-stale-commit"),
        ("c11-coordinator-forgot", "fetched-offset"),
        ("c1-auto-commit", "processed-at-least-once"),
        ("c3-rebalance-duplicates", "processed-at-most-once"),
        ("recreated-topic-two-owners", "one-owner-per-partition"),
        ("static-member-crash", "converges"),
        ("t8-zombie-in-transaction", "exactly-once"),
        ("09-slow-poll", "healthy"),
    ] {
        let outcome = run_embedded(name);
        let GroupFailure { causes, history, .. } = failure(&outcome, check).expect(name);
        assert!(
            !events(&outcome, &causes).chain(events(&outcome, &history)).any(is_replica_fetch),
            "{name}"
        );
        assert!(
            events(&outcome, &history)
                .any(|event| matches!(event.fact, Fact::Group(GroupFact::MemberJoined { .. }))),
            "{name}"
        );
    }
}

#[test]
fn stale_commit_report_includes_request_and_consumer_pause() {
    let outcome = run_embedded("c4-zombie-commit");
    let GroupFailure { causes, history, .. } =
        failure(&outcome, "no-stale-commit").expect("the commit is stale");
    let is_request = |event: &Event| {
        matches!(
            &event.fact,
            Fact::Network(NetworkFact::MessageSent { message, .. })
                if message.api == ApiKey::OffsetCommit
        )
    };
    assert!(events(&outcome, &causes).any(is_request));
    assert!(
        events(&outcome, &history)
            .any(|event| matches!(event.fact, Fact::World(WorldFact::ProcessPaused {})))
    );
}

#[test]
fn failure_of_replicas_is_not_attributed_to_group() {
    assert_eq!(failure(&run_embedded("r2-divergent-logs"), "converges"), None);
}
