//! Generates failing runs as a user would meet them: an ordinary scenario with random faults, a
//! required guarantee and a setting that endangers it.

use std::ops::Range;

use super::Random;
use crate::parse_valid;
use tribunal::trial::batch::FailureKey;
use tribunal::{Outcome, Scenario, Trial};

/// The number of seeds with which a scenario is run before the next one is generated.
const SEEDS: u64 = 12;

/// A guarantee, the scenario that it applies to, and the ways to endanger it.
struct Risk {
    requirement: &'static str,
    topic_config: &'static str,
    /// The consumer's `processing` table, or `None` for a scenario without a consumer.
    processing: Option<&'static str>,
    /// Each entry lists the arguments of `--set`, which are separated by spaces.
    settings: &'static [&'static str],
}

const COMMITS_AFTER: Option<&str> = Some("per-record = '50ms', commit = 'after'");
const SHORT_SEGMENTS: &str = "'segment.ms' = 2000";

const RISKS: [Risk; 10] = [
    Risk {
        requirement: "acknowledged-records-survive",
        topic_config: "",
        processing: COMMITS_AFTER,
        settings: &[
            "producer.shop.acks=1",
            "producer.shop.acks=0",
            "topic.orders.replication-factor=1 topic.orders.min.insync.replicas=1",
            "topic.orders.min.insync.replicas=1 topic.orders.unclean.leader.election.enable=true",
        ],
    },
    Risk {
        requirement: "stored-once",
        topic_config: "",
        processing: None,
        settings: &["producer.shop.enable.idempotence=false", "producer.shop.acks=1"],
    },
    Risk {
        requirement: "order-per-key",
        topic_config: "",
        processing: None,
        settings: &["producer.shop.enable.idempotence=false", "producer.shop.acks=1"],
    },
    Risk {
        requirement: "at-least-once",
        topic_config: "",
        processing: COMMITS_AFTER,
        settings: &[
            "consumer.billing.processing.commit=before",
            "consumer.billing.auto.offset.reset=latest",
            "consumer.billing.processing.commit=auto consumer.billing.processing.hands-over=true",
            "producer.shop.acks=1",
        ],
    },
    Risk {
        requirement: "at-most-once",
        topic_config: "",
        processing: Some("per-record = '50ms', commit = 'before'"),
        settings: &[
            "consumer.billing.processing.commit=after",
            "consumer.billing.processing.commit=auto",
            "producer.shop.enable.idempotence=false",
        ],
    },
    Risk {
        requirement: "output-exactly-once",
        topic_config: "",
        processing: Some("per-record = '50ms', commit = 'transaction', writes = { topic = 'out' }"),
        settings: &[
            "consumer.billing.processing.commit=after",
            "consumer.billing.processing.commit=before",
            "producer.shop.enable.idempotence=false",
        ],
    },
    Risk {
        requirement: "commits-never-go-back",
        topic_config: "",
        processing: COMMITS_AFTER,
        settings: &[
            "consumer.billing.processing.commit=after-async",
            "producer.shop.acks=1",
            "topic.orders.replication-factor=1 topic.orders.min.insync.replicas=1",
        ],
    },
    Risk {
        requirement: "latest-value-survives",
        topic_config: "'cleanup.policy' = 'compact', 'segment.ms' = 2000",
        processing: None,
        settings: &[
            "topic.orders.cleanup.policy=compact,delete",
            "producer.shop.acks=1",
            "producer.shop.enable.idempotence=false",
        ],
    },
    Risk {
        requirement: "nothing-deleted-early",
        topic_config: SHORT_SEGMENTS,
        processing: None,
        settings: &["topic.orders.retention.bytes=200", "topic.orders.retention.ms=3600000"],
    },
    Risk {
        requirement: "retained,period=1h",
        topic_config: SHORT_SEGMENTS,
        processing: None,
        settings: &[
            "topic.orders.retention.ms=600000",
            "topic.orders.retention.bytes=200",
            "topic.orders.cleanup.policy=compact",
            "producer.shop.acks=1",
        ],
    },
];

/// A run that violates the guarantee which its scenario requires.
pub struct GeneratedFailure {
    pub scenario: Scenario,
    pub guarantee: &'static str,
}

/// Returns the failure with this number. Consecutive numbers take turns with the guarantees.
pub fn failure(number: u64) -> GeneratedFailure {
    let mut random = Random(number);
    let index = usize::try_from(number).expect("the number is small") % RISKS.len();
    let risk = RISKS.get(index).expect("the index is in range");
    let guarantee = risk.requirement.split(',').next().expect("the requirement has a name");
    for _ in 0..500 {
        let scenario = scenario(risk, &mut random);
        let first = random.between(0, 10_000);
        if let Some(seed) = failing_seed(&scenario, guarantee, first..first + SEEDS) {
            return GeneratedFailure { scenario: Scenario { seed, ..scenario }, guarantee };
        }
    }
    panic!("no scenario violates {guarantee}");
}

fn failing_seed(scenario: &Scenario, guarantee: &str, mut seeds: Range<u64>) -> Option<u64> {
    let trial = Trial::new(scenario).keep_trace(false);
    seeds.find(|seed| violation(&trial.run(*seed), guarantee).is_some())
}

/// Returns the kind of violation with which a guarantee fails a run.
pub fn violation(outcome: &Outcome, guarantee: &str) -> Option<FailureKey> {
    let own = outcome.verdict.failures().into_iter().filter(|failure| failure.check == guarantee);
    own.map(tribunal::Finding::key).find(FailureKey::is_violation)
}

fn scenario(risk: &Risk, random: &mut Random) -> Scenario {
    let Risk { requirement, topic_config, processing, .. } = risk;
    let brokers = random.between(1, 6);
    let replicas = brokers.min(3);
    let min_isr = replicas.min(2);
    let (partitions, rate, keys) =
        (random.between(1, 3), random.between(2, 8), random.between(2, 8));
    let (duration, overlap) = (random.pick(&[40, 60, 90]), random.between(1, 2));
    let output = format!(", {{ name = 'out', replication-factor = {replicas} }}");
    let output =
        if processing.is_some_and(|table| table.contains("writes")) { &output } else { "" };
    let mut text = format!(
        "name = 'generated'
duration = '{duration}s'
require = ['{requirement}']
topics = [
  {{ name = 'orders', partitions = {partitions}, replication-factor = {replicas}, config = {{ {topic_config} }} }}{output}
]
producers = [{{ id = 'shop', topic = 'orders', load = {{ from = '5s', rate = {rate}, keys = {keys} }} }}]
chaos = {{ overlap = {overlap} }}

[cluster]
brokers = {brokers}

[cluster.config]
'min.insync.replicas' = {min_isr}
'offsets.topic.num.partitions' = 1
'offsets.topic.replication.factor' = {replicas}
'transaction.state.log.num.partitions' = 1
'transaction.state.log.replication.factor' = {replicas}
'transaction.state.log.min.isr' = {min_isr}
"
    );
    if let Some(processing) = processing {
        let count = random.between(1, 2);
        text += &format!(
            "[[consumers]]
id = 'billing'
count = {count}
group = 'billing'
topics = ['orders']
config = {{ 'auto.offset.reset' = 'earliest' }}
processing = {{ {processing} }}
"
        );
    }
    let settings = random.pick(risk.settings).split(' ').filter_map(|pair| pair.split_once('='));
    let settings = Vec::from_iter(settings.map(|(key, value)| (key.to_owned(), value.to_owned())));
    parse_valid(&text).with_settings(&settings).expect("the settings are valid")
}
