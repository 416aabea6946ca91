//! Recorded runs for the trace and UI tests. Each scenario runs once per test binary, when its
//! trace is first needed.
//!
//! Tests find events by their content with [`first`] and [`last`], because step numbers change
//! whenever a process sends an extra message.

use std::sync::LazyLock;

use tribunal::event::Event;
use tribunal::ids::{PartitionIndex, TopicId, TopicPartition};
use tribunal::scenario::Scenario;
use tribunal::trace::Trace;

/// The partition `orders-0` in every trace except [`GROUPS`].
pub const ORDERS: TopicPartition =
    TopicPartition { topic: TopicId(1), partition: PartitionIndex(0) };
/// The partition `payments-0` in [`NETWORK_SPLIT`], which is hosted on b2 and b3.
pub const PAYMENTS_0: TopicPartition =
    TopicPartition { topic: TopicId(2), partition: PartitionIndex(0) };

/// Broker b1 acknowledges record E at offset 4 before any follower has fetched it, and then
/// crashes. Broker b2 is elected and writes record F at offset 4. Finally, b1 restarts and
/// truncates E.
pub static LOST_RECORD: LazyLock<Trace> =
    LazyLock::new(|| run(include_str!("lost-record.toml"), "lost-record.toml"));

/// Controller k1 and broker b1 are partitioned from the rest of the cluster, and new leaders are
/// elected while k1 and b1 still act as leaders. One of b3's disks fails. After the network
/// partition heals, b1 truncates its log, and orders-0 is reassigned from b1 to b4. Finally, the
/// `payments` topic is deleted, b2 shuts down, and k1 is removed from the voters.
pub static NETWORK_SPLIT: LazyLock<Trace> =
    LazyLock::new(|| run(include_str!("two-sides.toml"), "two-sides.toml"));

/// Consumer c1 owns three partitions and hands one partition over to c2. Then c2 is paused and
/// removed from the group, so both consumers act as the owner of orders-2. Finally, c1 crashes.
/// Meanwhile, orders-0 is compacted and the oldest records in orders-1 expire.
pub static GROUPS: LazyLock<Trace> =
    LazyLock::new(|| run(include_str!("groups.toml"), "groups.toml"));

/// Normal traffic of 64 records on one partition with three replicas.
pub static LONG_LOG: LazyLock<Trace> =
    LazyLock::new(|| run(include_str!("long-log.toml"), "long-log.toml"));

/// A fetch request from b2 reaches b1 late and is duplicated.
pub static LATE_DUPLICATE: LazyLock<Trace> =
    LazyLock::new(|| run(include_str!("late-copies.toml"), "late-copies.toml"));

fn run(scenario: &str, file: &str) -> Trace {
    let scenario = Scenario::read(scenario, file).expect("the scenario is valid");
    tribunal::run(&scenario, scenario.seed).trace.expect("the run kept its trace")
}

/// Returns the first event that matches `predicate`.
#[must_use]
#[track_caller]
pub fn first(events: &[Event], predicate: impl Fn(&Event) -> bool) -> &Event {
    events.iter().find(|event| predicate(event)).expect("the run has a matching event")
}

/// Returns the last event that matches `predicate`.
#[must_use]
#[track_caller]
pub fn last(events: &[Event], predicate: impl Fn(&Event) -> bool) -> &Event {
    events.iter().rfind(|event| predicate(event)).expect("the run has a matching event")
}
