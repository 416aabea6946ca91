//! Tests that every call of a client has a promise, and that a wrong result fails `call-results`.

use std::sync::Arc;

use tribunal::context::{ClientCall, Command};
use tribunal::error::ErrorCode;
use tribunal::event::{
    ApiKey, ClientFact, ControllerFact, Event, Fact, GroupFact, NetworkFact, PositionReason,
};
use tribunal::ids::Offset;
use tribunal::trial::checks_for;
use tribunal::{Scenario, Status};
use tribunal_checks::internal::Call;
use tribunal_scenario::internal::ADMIN_EXAMPLES;
use tribunal_tests::parse_valid;

use super::{run, violations_after};

/// Returns the shipped search without its random faults.
fn calls() -> Scenario {
    let scenario = Scenario::embedded("calls").expect("the search exists").expect("it is valid");
    let (clients, _) = scenario.text.split_once("[chaos]").expect("the search has random faults");
    parse_valid(clients)
}

/// Returns the promise of a service's call, or `None` if the call returns nothing about the cluster.
/// A new call does not compile until it is listed here.
fn promise(call: &ClientCall) -> Option<Call> {
    use ClientCall as C;
    Some(match call {
        C::Send { .. } | C::SendUnpartitioned { .. } | C::Flush | C::Purge { .. } => Call::Send,
        C::Transact(call, _) => Call::from_command(&Command::Transact(*call, None))?,
        C::Subscribe(_) => Call::Subscribe,
        C::Assign(_) | C::StartConsuming(_) => Call::Assign,
        C::Unsubscribe | C::Leave | C::Close | C::StopConsuming(_) => Call::Leave,
        C::Seek(..) | C::SeekStart(..) => Call::Seek,
        C::Pause(_) | C::Resume(_) => Call::Pause,
        C::Poll | C::PollQueue(_) => Call::Poll,
        C::Commit(_) | C::CommitAsync(_) => Call::Commit,
        C::Administer(command) => Call::from_command(command)?,
        C::OpenProducer(..)
        | C::OpenConsumer(..)
        | C::OpenAdmin(_)
        | C::Configure(_)
        | C::CountUnsent
        | C::ListenerReturned
        | C::Store(_)
        | C::GroupMetadata
        | C::AwaitShutdown
        | C::SetPartition(..)
        | C::SplitQueue(_)
        | C::CancelPoll(_)
        | C::WatchQueue(_) => return None,
    })
}

#[test]
fn every_admin_command_has_a_promise() {
    for (name, example) in ADMIN_EXAMPLES {
        let scenario = parse_valid(&format!(
            "name = 'admin'\nduration = '9s'
cluster = {{ brokers = 4, controllers = 3, standby-controllers = 1 }}
topics = [{{ name = 'orders' }}]\nusers = [{{ name = 'shop' }}]
admin = [{{ at = '1s', do = '{example}' }}]"
        ));
        for (_, command) in scenario.admin_commands {
            assert!(
                promise(&ClientCall::Administer(command.into())).is_some(),
                "add {name} to `Call`"
            );
        }
    }
}

/// Replaces a part of the rows of the admin client.
fn rewrite(fact: &mut Fact, old: &str, new: &str) -> bool {
    if let Fact::Client(ClientFact::AdminInformed { row, .. }) = fact {
        *row = Arc::new(row.replace(old, new));
    }
    true
}

fn move_position(fact: &mut Fact, reason: PositionReason, by: u64) -> bool {
    if let Fact::Client(ClientFact::PositionSet { offset, why, .. }) = fact
        && *why == reason
    {
        offset.0 += by;
    }
    true
}

#[test]
fn every_wrong_result_fails() {
    type Edit = fn(&mut Fact) -> bool;
    let cases: [(&str, Edit); 20] = [
        ("no-effect", |fact| {
            if let Fact::Network(NetworkFact::MessageSent { message, .. }) = fact
                && message.api == ApiKey::ListGroups
            {
                message.error = Some(ErrorCode::CoordinatorLoadInProgress);
            }
            true
        }),
        ("no-effect", |fact| {
            if let Fact::Group(GroupFact::OffsetCommitted { offset, member, .. }) = fact
                && member.is_empty()
            {
                *offset = Offset::ZERO;
            }
            true
        }),
        ("wrong-start", |fact| move_position(fact, PositionReason::NoCommit, 1)),
        ("wrong-start", |fact| move_position(fact, PositionReason::Beginning, 1)),
        ("wrong-end", |fact| move_position(fact, PositionReason::End, 2)),
        ("wrong-timestamp", |fact| move_position(fact, PositionReason::Timestamp, 1)),
        ("wrong-end", |fact| {
            if let Fact::Client(ClientFact::PollReturned { poll }) = fact {
                Arc::make_mut(poll).high_watermark = Offset(9_999);
            }
            true
        }),
        ("poll-while-paused", |fact| {
            !matches!(fact, Fact::Client(ClientFact::PartitionsResumed { .. }))
        }),
        ("commit-not-stored", |fact| {
            !matches!(fact, Fact::Group(GroupFact::OffsetCommitted { .. }))
        }),
        ("moved-key", |fact| {
            if let Fact::Client(ClientFact::SendInvoked { partition, send, .. }) = fact {
                partition.partition.0 = send.0 % 2;
            }
            true
        }),
        ("no-effect", |fact| {
            !matches!(fact, Fact::Controller(ControllerFact::ConfigChanged { .. }))
        }),
        (
            "no-effect",
            |fact| !matches!(fact, Fact::Controller(ControllerFact::PartitionChanged { now, .. }) if now.partition_epoch.0 > 0),
        ),
        ("wrong-description", |fact| rewrite(fact, "Isr: ", "Isr: b9,")),
        ("wrong-description", |fact| rewrite(fact, "retention.ms=", "retention.ms=1")),
        ("wrong-description", |fact| rewrite(fact, "Latest: ", "Latest: 9")),
        ("wrong-description", |fact| rewrite(fact, "CurrentOffset: ", "CurrentOffset: 9")),
        ("wrong-description", |fact| rewrite(fact, "State: Stable", "State: Assigning")),
        ("wrong-description", |fact| rewrite(fact, "bank ProducerId: ", "bank ProducerId: 9")),
        ("wrong-description", |fact| rewrite(fact, "StartOffset: ", "StartOffset: 9")),
        ("wrong-description", |fact| rewrite(fact, "Leader: k", "Leader: k9")),
    ];
    let scenario = calls();
    let outcome = run(&scenario);
    assert_eq!(outcome.check("call-results").map(|check| check.status), Some(Status::Ok));
    let mut missed = Vec::new();
    for (index, (kind, edit)) in cases.into_iter().enumerate() {
        let edit = |event: &mut Event| edit(&mut event.fact);
        let violations = violations_after(checks_for(&scenario), &outcome, edit);
        if !violations.iter().any(|found| (found.check, found.kind.0) == ("call-results", kind)) {
            missed.push((index, kind));
        }
    }
    assert_eq!(missed, []);
}

#[test]
fn stable_end_may_pass_an_open_transaction_only_if_its_records_were_deleted() {
    let scenario = super::unexpecting("deleted-open-transaction");
    let outcome = run(&scenario);
    assert_eq!(outcome.verdict.violations, []);
    let found = violations_after(checks_for(&scenario), &outcome, |event| {
        !matches!(event.fact.name(), "LogStartAdvanced" | "SegmentDeleted")
    });
    assert!(found.iter().any(|violation| violation.kind.0 == "wrong-end"), "{found:?}");
}

#[test]
fn share_group_may_be_listed_as_stable_only_after_a_member_has_joined() {
    let scenario = parse_valid(
        "name = 'listed'
        duration = '20s'
        cluster = { brokers = 3 }
        topics = [{ name = 'jobs', replication-factor = 3 }]
        producers = [{ id = 'boss', topic = 'jobs', send = [{ at = '15s', value = 'job' }] }]
        consumers = [{ id = 'worker', share-group = 'workers', topics = ['jobs'] }]
        admin = [{ at = '18s', do = 'list-groups' }]",
    );
    let outcome = run(&scenario);
    assert_eq!(outcome.verdict.violations, []);
    let edits: [fn(&mut Fact) -> bool; 2] = [
        |fact| fact.name() != "ShareMemberJoined",
        |fact| rewrite(fact, "State: Stable", "State: Assigning"),
    ];
    for edit in edits {
        let found =
            violations_after(checks_for(&scenario), &outcome, |event| edit(&mut event.fact));
        assert!(found.iter().any(|violation| violation.kind.0 == "wrong-description"), "{found:?}");
    }
}
