//! Reports the keys that the simulator does not model.
//!
//! Such a key is a gap if its value could change lost, skipped or duplicated records, or the pause
//! during a failover. The remaining keys of Kafka concern listeners, security, metrics, threads,
//! buffers, compression, or requests that an audit does not send.

use std::sync::LazyLock;

use tribunal_core::config::{Owner, known};
use tribunal_core::sorted::SortedSet;

use self::Condition::{Above, Below, Not, OlderThan, Set};
use crate::import::inventory::Entry;
use crate::import::notes::{Notes, is_printable_key};
use crate::import::variables::{Placeholder, placeholder_in};

/// No further hints are added after this number of assumptions.
const HINTS_MAX: usize = 200;

/// The values that make a key a gap. A value that cannot be parsed, such as a placeholder, always
/// does.
#[derive(Clone, Copy)]
enum Condition {
    Set,
    Not(&'static str),
    /// A limit below this number. A negative value means that there is no limit.
    Below(i64),
    Above(i64),
    /// A version before this major and minor version.
    OlderThan(u32, u32),
}

/// A key, the values that matter, and the reason.
type Rule = (&'static str, Condition, &'static str);

const REMOTE_STORAGE: &str =
    "Remote storage is not simulated. It changes which records survive the loss of a disk.";
const PLACEMENT: &str =
    "Placement constraints and observers are not simulated. They override the replication factor.";
const CONNECTIONS: &str = "Connection limits are not simulated. A limit this low can disconnect \
                           clients or delay a failover.";
const OLD_FORMAT: &str = "Record formats before 0.11 are not simulated. They have no leader \
                          epochs, so replicas can lose records.";
const TIMESTAMPS: &str =
    "This limit is not imported. It can reject records that a producer retries after a failover.";
const THROTTLE: &str =
    "This throttle is not simulated. A rate this low delays the recovery from a failure.";
const DELAY: &str =
    "This delay is not simulated. It is long enough to extend the pause after a failure.";

const BROKER_RULES: &[Rule] = &[
    (
        "controlled.shutdown.enable",
        Not("true"),
        "Without a controlled shutdown, a restart pauses \
         clients as a crash does.",
    ),
    (
        "transaction.partition.verification.enable",
        Not("true"),
        "The simulator cannot disable this check. Without it, a late write can leave a \
         transaction hanging and block consumers.",
    ),
    (
        "offsets.commit.required.acks",
        Not("-1"),
        "Simulated commits wait for all in-sync replicas. Other values can lose commits.",
    ),
    (
        "eligible.leader.replicas.enable",
        Not("false"),
        "The preview of eligible leader replicas is not simulated.",
    ),
    (
        "zookeeper.metadata.migration.enable",
        Not("false"),
        "A migration from ZooKeeper to KRaft is not simulated.",
    ),
    (
        "inter.broker.protocol.version",
        OlderThan(2, 7),
        "Protocols before 2.7 are not simulated. They lack fixes for data loss.",
    ),
    (
        "server.max.startup.time.ms",
        Below(120_000),
        "This limit is not simulated. It can stop a server that starts during an outage.",
    ),
    ("log.message.format.version", OlderThan(0, 11), OLD_FORMAT),
    ("log.message.timestamp.difference.max.ms", Below(300_000), TIMESTAMPS),
    ("remote.log.storage.system.enable", Not("false"), REMOTE_STORAGE),
    ("confluent.tier.enable", Not("false"), REMOTE_STORAGE),
    ("elasticstream.enable", Not("false"), REMOTE_STORAGE),
    ("log.diskless.enable", Not("false"), REMOTE_STORAGE),
    ("confluent.log.placement.constraints", Set, PLACEMENT),
    ("confluent.offsets.topic.placement.constraints", Set, PLACEMENT),
    ("confluent.transaction.state.log.placement.constraints", Set, PLACEMENT),
    ("connections.max.idle.ms", Below(30_000), "A limit this low can disconnect clients."),
    ("max.connections", Below(50), CONNECTIONS),
    ("max.connections.per.ip", Below(10), CONNECTIONS),
    ("max.connection.creation.rate", Below(10), CONNECTIONS),
    ("leader.replication.throttled.rate", Below(100_000), THROTTLE),
    ("quota.producer.default", Below(100_000), THROTTLE),
    ("quota.consumer.default", Below(100_000), THROTTLE),
    ("log.dir.failure.timeout.ms", Above(30_000), DELAY),
    ("group.coordinator.append.linger.ms", Above(1_000), DELAY),
    ("add.partitions.to.txn.retry.backoff.ms", Above(1_000), DELAY),
];

const TOPIC_RULES: &[Rule] = &[
    ("remote.storage.enable", Not("false"), REMOTE_STORAGE),
    ("confluent.tier.enable", Not("false"), REMOTE_STORAGE),
    ("diskless.enable", Not("false"), REMOTE_STORAGE),
    ("confluent.placement.constraints", Set, PLACEMENT),
    ("message.format.version", OlderThan(0, 11), OLD_FORMAT),
    ("message.timestamp.difference.max.ms", Below(300_000), TIMESTAMPS),
];

const CLIENT_RULES: &[Rule] = &[
    ("reconnect.backoff.ms", Above(5_000), DELAY),
    ("reconnect.backoff.max.ms", Above(10_000), DELAY),
    (
        "transaction.two.phase.commit.enable",
        Not("false"),
        "Two-phase commit is not simulated. Its transactions never time out.",
    ),
];

const LIBRDKAFKA_RULES: &[Rule] = &[
    (
        "enable.gapless.guarantee",
        Not("false"),
        "This guarantee is not simulated. It stops the producer after a failed batch.",
    ),
    (
        "offset.store.method",
        Not("broker"),
        "Offsets that are stored outside Kafka are not simulated.",
    ),
    (
        "auto.commit.enable",
        Not("true"),
        "Only the legacy consumer, which is not simulated, reads this key. Use \
         `enable.auto.commit`.",
    ),
    ("api.version.request", Not("true"), "The fallback to old protocol versions is not simulated."),
    ("queuing.strategy", Not("fifo"), "Simulated producers always send the oldest record first."),
    (
        "topic.blacklist",
        Set,
        "Simulated clients use every topic, whereas librdkafka ignores the listed topics.",
    ),
    (
        "queue.buffering.max.messages",
        Below(1_000),
        "This limit is not simulated. Sends fail if the queue fills up during a failover.",
    ),
    ("fetch.error.backoff.ms", Above(5_000), DELAY),
    ("topic.metadata.refresh.fast.interval.ms", Above(5_000), DELAY),
];

impl Condition {
    fn matches(self, value: &str) -> bool {
        let number = value.parse::<i64>().ok();
        match self {
            Set => value != "{}",
            Not(harmless) => !value.eq_ignore_ascii_case(harmless),
            Below(limit) => number.is_none_or(|number| (0..limit).contains(&number)),
            Above(limit) => number.is_none_or(|number| number > limit),
            OlderThan(major, minor) => {
                let mut parts = value.split(['.', '-']).map_while(|part| part.parse::<u32>().ok());
                (parts.next().unwrap_or(0), parts.next().unwrap_or(0)) < (major, minor)
            }
        }
    }
}

/// Adds a gap if a rule matches the entry, and returns whether one does.
fn apply(rules: &[Rule], entry: &Entry, notes: &mut Notes) -> bool {
    let Some((key, condition, reason)) = rules.iter().find(|(key, ..)| *key == entry.key) else {
        return false;
    };
    let is_gap = !entry.value.is_empty() && condition.matches(&entry.value);
    if is_gap {
        notes.add_gap(&entry.location, key, *reason);
    }
    is_gap
}

/// Returns whether Kafka or the simulator defines `key` for this kind of component.
pub(in crate::import) fn is_known(owner: Owner, key: &str) -> bool {
    static NAMES: LazyLock<[(Owner, SortedSet<&str>); 4]> =
        LazyLock::new(|| Owner::ALL.map(|owner| (owner, owner.names().collect())));
    NAMES.iter().any(|(candidate, names)| *candidate == owner && names.contains(key))
}

/// Lists a key of librdkafka as a gap or as having no effect.
pub(in crate::import) fn report_librdkafka(entry: &Entry, notes: &mut Notes) {
    let is_unlimited = entry.key == "queue.buffering.max.messages" && entry.value == "0";
    if is_unlimited || !(apply(LIBRDKAFKA_RULES, entry, notes) || apply(CLIENT_RULES, entry, notes))
    {
        notes.add_no_effect(entry, false);
    }
}

/// Lists a key as a gap or as having no effect.
pub(in crate::import) fn report(owner: Owner, entry: &Entry, notes: &mut Notes) {
    let rules = match owner {
        Owner::Broker => BROKER_RULES,
        Owner::Topic => TOPIC_RULES,
        Owner::Producer | Owner::Consumer => CLIENT_RULES,
    };
    if apply(rules, entry, notes) {
        return;
    }
    let Entry { key, location, .. } = entry;
    let is_defined = is_known(owner, key);
    notes.add_no_effect(entry, is_defined);
    if key == "authorizer.class.name" && !entry.value.is_empty() {
        notes.assume(
            "Every client is authenticated and has the permissions that it needs, because ACLs \
             are not imported.",
        );
    }
    if notes.assumptions().len() > HINTS_MAX {
        return;
    }
    if is_defined
        && !known::is_password(key)
        && matches!(placeholder_in(&entry.value), Some(Placeholder::Variable(_)))
    {
        let sentence = format!(
            "`{key}` has an unresolved placeholder. The key has no effect, so it needs no value."
        );
        if !notes
            .assumptions()
            .iter()
            .any(|existing| existing.starts_with(&*location.file) && existing.ends_with(&sentence))
        {
            notes.assume(format!("{location}: {sentence}"));
        }
    }
    let lowercase = key.to_lowercase();
    if is_defined || !is_printable_key(&lowercase) {
        return;
    }
    if let Some(suggestion) = intended_key(owner, &lowercase) {
        let owner = owner.as_str();
        notes.assume(format!(
            "{location}: `{key}` is ignored, because Kafka has no such {owner} key. Did you mean \
             `{suggestion}`?"
        ));
    }
}

/// Returns the simulated key that an unknown key was probably meant to be.
fn intended_key(owner: Owner, key: &str) -> Option<&'static str> {
    for synonym in Owner::Broker.synonyms().iter().rev() {
        match owner {
            Owner::Broker
                if synonym.topic == key || key.strip_prefix("log.") == Some(synonym.topic) =>
            {
                return Some(synonym.server);
            }
            Owner::Topic if synonym.server == key => return Some(synonym.topic),
            _ => {}
        }
    }
    let synonyms = owner.synonyms().iter().map(|synonym| synonym.server);
    let simulated = owner.keys().iter().map(|key| key.name).chain(synonyms);
    simulated.filter(|name| is_typo(key, name)).min_by_key(|name| *name != key)
}

/// Returns whether two keys differ only in a few adjacent letters. Keys of plugins and older
/// releases can also resemble a key.
pub(in crate::import) fn is_typo(key: &str, name: &str) -> bool {
    if key.len().abs_diff(name.len()) > 2 {
        return false;
    }
    let same_start = key.bytes().zip(name.bytes()).take_while(|(a, b)| a == b).count();
    let same_end = key.bytes().rev().zip(name.bytes().rev()).take_while(|(a, b)| a == b).count();
    key.len().max(name.len()).saturating_sub(same_start + same_end) <= 2
}
