//! Tests that the search `configurations` covers the table of settings and reaches the background
//! work that those settings control.

use std::collections::BTreeSet;

use tribunal::config::Owner;
use tribunal::trial::batch::run_seeds;

use super::embedded;

/// The settings that the search does not vary, each list with its reason.
const NOT_VARIED: &[(Owner, &str, &[&str])] = &[
    (
        Owner::Broker,
        "the search has one controller, and `quorum` tests elections",
        &["controller.quorum.election.timeout.ms", "controller.quorum.election.backoff.max.ms"],
    ),
    (Owner::Broker, "each broker has a fixed rack, and `client.rack` varies", &["broker.rack"]),
    (Owner::Broker, "the key has no effect", &["leader.imbalance.per.broker.percentage"]),
    (
        Owner::Broker,
        "a client that exceeds the limit never makes progress",
        &[
            "socket.request.max.bytes",
            "group.max.size",
            "group.consumer.max.size",
            "group.share.max.size",
            "group.share.max.share.sessions",
        ],
    ),
    (Owner::Broker, "simulated consumers commit no metadata", &["offset.metadata.max.bytes"]),
    (
        Owner::Broker,
        "groups and transactions have no guarantees if a fault can destroy their state",
        &[
            "offsets.topic.replication.factor",
            "transaction.state.log.replication.factor",
            "transaction.state.log.min.isr",
            "share.coordinator.state.topic.replication.factor",
            "share.coordinator.state.topic.min.isr",
        ],
    ),
    (
        Owner::Broker,
        "the key only bounds the valid values of another key",
        &[
            "group.consumer.max.session.timeout.ms",
            "group.consumer.max.heartbeat.interval.ms",
            "group.consumer.min.assignment.interval.ms",
            "group.consumer.max.assignment.interval.ms",
            "group.share.min.session.timeout.ms",
            "group.share.max.session.timeout.ms",
            "group.share.min.heartbeat.interval.ms",
            "group.share.max.heartbeat.interval.ms",
            "group.share.min.assignment.interval.ms",
            "group.share.max.assignment.interval.ms",
            "group.share.min.record.lock.duration.ms",
            "group.share.max.record.lock.duration.ms",
            "group.share.min.delivery.count.limit",
            "group.share.max.delivery.count.limit",
            "group.share.min.partition.max.record.locks",
            "group.share.max.partition.max.record.locks",
        ],
    ),
    (
        Owner::Broker,
        "all topics are declared",
        &["auto.create.topics.enable", "num.partitions", "default.replication.factor"],
    ),
    (
        Owner::Broker,
        "the clients do not authenticate",
        &[
            "authorizer.class.name",
            "super.users",
            "allow.everyone.if.no.acl.found",
            "connections.max.reauth.ms",
            "connection.failed.authentication.delay.ms",
        ],
    ),
    (
        Owner::Producer,
        "the workload selects producers with and without an ID",
        &["transactional.id"],
    ),
    (Owner::Consumer, "the workload selects consumers with and without a group", &["group.id"]),
    (Owner::Consumer, "`processing.commit` varies and sets this key", &["enable.auto.commit"]),
    (Owner::Consumer, "all topics are declared", &["allow.auto.create.topics"]),
];

#[test]
fn every_setting_is_varied_or_has_a_reason() {
    let scenario = embedded("configurations");
    let selected: BTreeSet<String> =
        (0..150).flat_map(|seed| scenario.sampled_settings(seed)).map(|(key, _)| key).collect();
    for owner in Owner::ALL {
        let keys = owner.keys().to_vec();
        let mut varied: BTreeSet<&str> = BTreeSet::new();
        if owner == Owner::Broker {
            varied.extend(selected.iter().map(String::as_str));
        } else {
            let settings = selected.iter().filter(|setting| setting.starts_with(owner.as_str()));
            varied.extend(settings.filter_map(|setting| setting.splitn(3, '.').nth(2)));
        }
        let fixed: BTreeSet<&str> =
            keys.iter().map(|key| key.name).filter(|key| !varied.contains(key)).collect();
        let rows = NOT_VARIED.iter().filter(|(listed, ..)| *listed == owner);
        let listed: BTreeSet<&str> = rows.flat_map(|(.., keys)| keys.iter().copied()).collect();
        let wrong: Vec<_> = fixed.symmetric_difference(&listed).collect();
        assert!(
            wrong.is_empty(),
            "either vary these {owner:?} keys or list them in NOT_VARIED: {wrong:?}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn seeds_pass_and_reach_retention_compaction_and_timeouts() {
    let batch = run_seeds(&embedded("configurations"), 0..60);
    assert_eq!(batch.failures, []);
    assert_eq!(batch.doubts, []);
    assert!(batch.little_work_notes().is_empty());
    for counter in [
        "segments-deleted",
        "records-cleaned",
        "tombstones-cleaned",
        "truncations",
        "expired-offsets",
        "transactions-committed",
        "transactions-timed-out",
        "memberships-lost",
    ] {
        assert!(batch.counts.by_name(counter) > Some(0), "no run counted any {counter}");
    }
}
