//! Tests the checks of groups and of late responses by planting errors in the events of a correct
//! run.

use std::sync::Arc;

use tribunal::check::{ExcuseReason, Violation};
use tribunal::event::{ClientFact, Fact, GroupFact, GroupKind, GroupState, LogFact, ReplicaFact};
use tribunal::trial::checks_for;
use tribunal_tests::parse_valid;

use super::{run, text_of, violations_after};

const CLASSIC: &str = "'partition.assignment.strategy' = 'range'";
const COOPERATIVE: &str = "'partition.assignment.strategy' = 'cooperative-sticky'";
const CONSUMER: &str = "'group.protocol' = 'consumer'";

/// Runs a group that gains a member and changes its coordinator. `edit` returns false to omit an
/// event.
#[track_caller]
fn assert_detects(config: &str, kind: &str, mut edit: impl FnMut(&mut Fact) -> bool) {
    let scenario = parse_valid(&format!(
        "name = 'group'
        profile = 'fast'
        duration = '12s'
        cluster = {{ brokers = 3, config = {{ 'offsets.topic.num.partitions' = 1, 'offsets.topic.replication.factor' = 3 }} }}
        topics = [{{ name = 't', partitions = 3, replication-factor = 3 }}]
        producers = [{{ id = 'p', topic = 't', load = {{ from = '2s', until = '9s', rate = 10, keys = 9 }} }}]
        consumers = [
            {{ id = 'c1', group = 'g', topics = ['t'], start = '500ms', config = {{ {config} }} }},
            {{ id = 'c2', group = 'g', topics = ['t'], start = '3s', config = {{ {config} }} }},
        ]
        faults = [{{ at = '6s', shutdown = 'coordinator(g)', restart-after = '1s' }}]"
    ));
    let outcome = run(&scenario);
    assert_eq!(outcome.verdict.violations, []);
    let found = violations_after(checks_for(&scenario), &outcome, |event| {
        if kind == "replaced-position"
            && matches!(event.fact, Fact::Client(ClientFact::PositionSet { .. }))
        {
            event.trail.origin.0 = 0;
        }
        edit(&mut event.fact)
    });
    assert!(found.iter().any(|it| it.kind.0 == kind && it.excuse.is_none()), "{found:?}");
}

#[test]
fn group_is_not_stable_before_its_members_have_reconciled() {
    assert_detects(CONSUMER, "wrong-state", |fact| {
        if let Fact::Group(GroupFact::GroupStateChanged {
            state: state @ GroupState::Reconciling,
            ..
        }) = fact
        {
            *state = GroupState::Stable;
        }
        true
    });
}

#[test]
fn new_coordinator_has_the_epoch_that_the_members_received() {
    assert_detects(CLASSIC, "forgotten-epoch", |fact| {
        if let Fact::Group(GroupFact::GroupLoaded { members, .. }) = fact {
            Arc::make_mut(members).epoch -= 1;
        }
        true
    });
}

#[test]
fn assignor_resolves_conflicting_claims() {
    for (config, kind, keeps) in
        [(CLASSIC, "assigned-twice", true), (COOPERATIVE, "ignored-claim", false)]
    {
        assert_detects(config, kind, |fact| {
            if let Fact::Group(GroupFact::AssignmentDecided { assignment, .. }) = fact
                && let [(_, first), (_, second)] = Arc::make_mut(assignment).members.as_mut_slice()
            {
                second.clone_from(first);
                first.retain(|_| keeps);
            }
            true
        });
    }
}

#[test]
fn member_receives_only_a_released_partition() {
    assert_detects(
        CONSUMER,
        "not-released",
        |fact| !matches!(fact, Fact::Group(GroupFact::MemberReconciled { owned, .. }) if owned.len() == 2),
    );
}

#[test]
fn response_has_no_effect_after_its_assignment_has_ended() {
    assert_detects(CLASSIC, "revoked-partition", |fact| {
        !matches!(fact, Fact::Client(ClientFact::PartitionsAssigned { epoch: 2, .. }))
    });
    assert_detects(CLASSIC, "replaced-position", |fact| {
        !matches!(
            fact,
            Fact::Client(
                ClientFact::PartitionsAssigned { epoch: 2, .. }
                    | ClientFact::PartitionsRevoked { .. }
            )
        )
    });
}

#[test]
fn leader_appends_no_fetched_records() {
    assert_detects(CLASSIC, "append-as-leader", |fact| match fact {
        Fact::World(fact) => !fact.is_end_of_process(),
        _ => !matches!(fact, Fact::Replica(ReplicaFact::BecameFollower { .. })),
    });
}

#[test]
fn new_coordinator_has_the_members_that_received_the_assignment() {
    assert_detects(CLASSIC, "forgotten-member", |fact| {
        if let Fact::Group(GroupFact::GroupLoaded { members, .. }) = fact {
            Arc::make_mut(members).members.pop();
        }
        true
    });
}

#[test]
fn rebalance_restarts_if_a_member_joins_after_the_join_phase() {
    // The group appears to stay in the sync phase of its first rebalance.
    assert_detects(CLASSIC, "outdated-members", |fact| match fact {
        Fact::Group(GroupFact::GroupStateChanged { state, epoch, .. }) => {
            (*state, *epoch) == (GroupState::CompletingRebalance, 1)
        }
        _ => true,
    });
}

#[test]
fn follower_ignores_a_divergence_from_an_earlier_leader_epoch() {
    let scenario = super::unexpecting("06-lost-ack");
    let outcome = run(&scenario);
    assert!(outcome.verdict.violations.iter().all(|it| it.check != "late-responses"));
    let found = violations_after(checks_for(&scenario), &outcome, |event| {
        if let Fact::Log(LogFact::LogTruncated { .. }) = event.fact {
            event.trail.origin.0 = 0;
        }
        true
    });
    assert!(found.iter().any(|it| it.kind.0 == "late-truncation"), "{found:?}");
}

/// The static member's replacement is stored by a coordinator that has just lost its leadership.
#[test]
fn member_may_be_missing_after_load_only_if_it_has_left() {
    let scenario = parse_valid(&text_of("replaced-by-former-coordinator"));
    let outcome = run(&scenario);
    assert_eq!(outcome.verdict.violations, []);
    let found = violations_after(checks_for(&scenario), &outcome, |event| {
        !matches!(event.fact, Fact::Group(GroupFact::MemberLeft { .. }))
    });
    assert!(found.iter().any(|violation| violation.kind.0 == "forgotten-member"), "{found:?}");
}

#[test]
fn partition_of_crashed_member_may_move_early_only_after_two_conversions() {
    let scenario = parse_valid(&text_of("reconverted-after-crash"));
    let outcome = run(&scenario);
    let excuses = |violations: &[Violation]| {
        let early = violations.iter().filter(|violation| violation.kind.0 == "not-released");
        Vec::from_iter(early.map(|violation| violation.excuse.as_ref().map(|excuse| excuse.reason)))
    };
    assert_eq!(excuses(&outcome.verdict.violations), [Some(ExcuseReason::ReconvertedGroup)]);
    let found = violations_after(checks_for(&scenario), &outcome, |event| {
        !matches!(
            event.fact,
            Fact::Group(GroupFact::GroupProtocolChanged { to: GroupKind::Classic, .. })
        )
    });
    assert!(excuses(&found).contains(&None), "{found:?}");
}
