//! Measures how long each assignor takes to assign 10,000 partitions to 1,000 members, both for a
//! new group and after 10% of the members have left. An assignment should take less than 200 ms.
//! Run the benchmark with `cargo bench --bench assignors`.
//!
//! On Linux the benchmark measures the thread's CPU time, which is less sensitive to other load on
//! the machine. Other platforms use wall-clock time.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "a benchmark has to read the wall clock"
)]

mod support;

use std::collections::BTreeMap;
use std::hint::black_box;
use std::sync::Arc;
use std::time::Instant as Wall;

use tribunal::client::assignor::{AssignorMember, assign};
use tribunal::config::Strategy;
use tribunal::coordinator::assignor::{AssignmentSpec, Assignor, MemberSpec};
use tribunal::ids::TopicId;
use tribunal::protocol::Subscription;
use tribunal_model::sorted::SortedMap;

use support::cpu_nanos;

const MEMBERS: usize = 1_000;
const TOPICS: u32 = 100;
const PARTITIONS: u32 = 100;
const REPETITIONS: u32 = 5;

fn main() {
    println!(
        "{MEMBERS} members, {} partitions in {TOPICS} topics; slowest of {REPETITIONS} assignments",
        TOPICS * PARTITIONS
    );
    for strategy in
        [Strategy::Range, Strategy::RoundRobin, Strategy::Sticky, Strategy::CooperativeSticky]
    {
        bench_client_assignor(strategy);
    }
    for assignor in [Assignor::Range, Assignor::Uniform] {
        bench_server_assignor(assignor);
    }
}

fn name(index: usize) -> Arc<String> {
    Arc::new(format!("member-{index:04}"))
}

/// Benchmarks a client-side assignor of the classic group protocol.
fn bench_client_assignor(strategy: Strategy) {
    let topics: BTreeMap<String, u32> =
        (0..TOPICS).map(|topic| (format!("topic-{topic:03}"), PARTITIONS)).collect();
    let subscription: Vec<String> = topics.keys().cloned().collect();
    let member = |index| AssignorMember {
        member: name(index),
        instance: None,
        subscription: Subscription {
            topics: subscription.clone(),
            generation: 1,
            ..Subscription::default()
        },
    };
    let mut members: Vec<AssignorMember> = (0..MEMBERS).map(member).collect();
    let initial_ms = slowest_millis(|| assign(strategy, &members, &topics));
    let assignment = assign(strategy, &members, &topics);
    for member in &mut members {
        member.subscription.owned = assignment.get(&member.member).cloned().unwrap_or_default();
    }
    members.truncate(MEMBERS - MEMBERS / 10);
    let rebalance_ms = slowest_millis(|| assign(strategy, &members, &topics));
    println!(
        "classic  {:<20} new {initial_ms:>5} ms, after 10% leave {rebalance_ms:>5} ms",
        format!("{strategy:?}")
    );
}

/// Benchmarks a server-side assignor (KIP-848).
fn bench_server_assignor(assignor: Assignor) {
    let topics: SortedMap<TopicId, u32> =
        (1..=TOPICS).map(|topic| (TopicId(topic), PARTITIONS)).collect();
    let subscription: Vec<TopicId> = topics.keys().copied().collect();
    let member =
        |index| MemberSpec { member: name(index), topics: subscription.clone(), owned: Vec::new() };
    let mut spec = AssignmentSpec { members: (0..MEMBERS).map(member).collect(), topics };
    let initial_ms = slowest_millis(|| assignor.assign(&spec));
    let assignment = assignor.assign(&spec);
    for (member, assigned) in spec.members.iter_mut().zip(assignment) {
        member.owned = assigned;
    }
    spec.members.truncate(MEMBERS - MEMBERS / 10);
    let rebalance_ms = slowest_millis(|| assignor.assign(&spec));
    println!(
        "consumer {:<20} new {initial_ms:>5} ms, after 10% leave {rebalance_ms:>5} ms",
        format!("{assignor:?}")
    );
}

/// Returns the duration of the slowest of several runs, in milliseconds.
fn slowest_millis<T>(operation: impl Fn() -> T) -> u128 {
    let time_once = || {
        let (started, cpu_time) = (Wall::now(), cpu_nanos());
        black_box(operation());
        let cpu_time = cpu_nanos()
            .zip(cpu_time)
            .map(|(now, cpu_start)| u128::from(now - cpu_start) / 1_000_000);
        cpu_time.unwrap_or_else(|| started.elapsed().as_millis())
    };
    (0..REPETITIONS).map(|_| time_once()).max().unwrap_or(0)
}
