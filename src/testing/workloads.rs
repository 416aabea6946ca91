//! Strategies that generate producers and consumer groups for a cluster.

use super::whole_test::TestScope;
use proptest::prelude::*;

use super::generated::GeneratedScenario;
use crate::client::application::CommitMode;
use crate::scenario::Scenario;
use crate::scenario::file::{
    ConsumerEntry, LoadTable, ProcessingTable, ProducerEntry, RecordRate, Time, TransactionsTable,
    Word, config,
};
use crate::scenario::internal::with_allowed;
use crate::time::Duration;

/// The producer modes, simplest first. Each entry holds the producer's `acks` and whether the
/// producer uses transactions.
const PRODUCER_MODES: [(Option<&str>, bool); 4] =
    [(None, false), (Some("1"), false), (Some("0"), false), (None, true)];
/// The consumer commit modes, which are described under `commit` in `book/src/manual/scenario-format.md`.
const COMMIT_MODES: [CommitMode; 5] = [
    CommitMode::AfterProcessing,
    CommitMode::EachRecord,
    CommitMode::Auto,
    CommitMode::AfterProcessingAsync,
    CommitMode::BeforeProcessing,
];
const PROTOCOLS: [&str; 2] = ["classic", "consumer"];

#[derive(Clone, Debug)]
pub(super) struct LoadParams {
    producers: Vec<ProducerParams>,
    groups: Vec<GroupParams>,
}

#[derive(Clone, Copy, Debug)]
struct ProducerParams {
    topic: usize,
    mode: usize,
    rate: u32,
}

#[derive(Clone, Copy, Debug)]
struct GroupParams {
    topic: usize,
    members: u16,
    commit: usize,
    protocol: usize,
    reads_committed: bool,
}

pub(super) fn params_strategy() -> impl Strategy<Value = LoadParams> + use<> {
    let producer = (0..2_usize, 0..PRODUCER_MODES.len(), 1..=100_u32);
    let producer = producer.prop_map(|(topic, mode, rate)| ProducerParams { topic, mode, rate });
    let group = (0..2_usize, 1..=3_u16, 0..COMMIT_MODES.len(), 0..PROTOCOLS.len(), any::<bool>());
    let group = group.prop_map(|(topic, members, commit, protocol, reads_committed)| GroupParams {
        topic,
        members,
        commit,
        protocol,
        reads_committed,
    });
    let all = (prop::collection::vec(producer, 1..=2), prop::collection::vec(group, 0..=2));
    all.prop_map(|(producers, groups)| LoadParams { producers, groups })
}

/// Returns the scenario with the generated clients added. The new clients get IDs that the scenario
/// does not already use.
pub(super) fn with_load(scenario: &Scenario, load: &LoadParams) -> GeneratedScenario {
    let topic = |index: usize| {
        scenario.topics.get(index % scenario.topics.len().max(1)).map(|topic| topic.name.as_str())
    };
    let taken: Vec<String> = scenario.processes().into_iter().map(|(_, name)| name).collect();
    let unused_ids = |prefix: char| {
        let is_taken = |id: &String| {
            taken.iter().any(|name| name == id || name.starts_with(&format!("{id}-")))
        };
        (1..).map(move |number| format!("{prefix}{number}")).filter(move |id| !is_taken(id))
    };
    // The consumer group protocol (KIP-848) requires Kafka 4.0 or later.
    let has_new_protocol = scenario.cluster.release.is_none_or(|release| release.major >= 4);
    let (mut producers, mut consumers, mut allowed) = (Vec::new(), Vec::new(), Vec::new());
    for (producer, id) in load.producers.iter().zip(unused_ids('p')) {
        let Some(topic) = topic(producer.topic) else { continue };
        let (acks, has_transactions) =
            PRODUCER_MODES.get(producer.mode).copied().unwrap_or_default();
        if acks.is_some() {
            allowed.extend(["lost", "duplicates", "reordered"].map(str::to_owned));
        }
        let rate = RecordRate::per_second(producer.rate);
        let mut entry = ProducerEntry {
            id,
            topic: topic.to_owned(),
            load: Some(LoadTable { rate, ..LoadTable::default() }),
            config: config(acks.map(|acks| ("acks", acks))),
            ..ProducerEntry::default()
        };
        if has_transactions {
            entry.config =
                config([("transactional.id", &*entry.id), ("transaction.timeout.ms", "3000")]);
            entry.transactions = Some(TransactionsTable {
                every: Some(Time(Duration::from_millis(200))),
                records: Some(50),
                abort_every: Some(4),
            });
        }
        producers.push(entry);
    }
    for (group, id) in load.groups.iter().zip(unused_ids('c')) {
        let Some(topic) = topic(group.topic) else { continue };
        let commit = COMMIT_MODES.get(group.commit).copied();
        allowed
            .extend((commit == Some(CommitMode::BeforeProcessing)).then(|| "skipped".to_owned()));
        let protocol = PROTOCOLS
            .get(group.protocol)
            .filter(|_| has_new_protocol)
            .copied()
            .unwrap_or("classic");
        let mut settings = vec![("auto.offset.reset", "earliest"), ("group.protocol", protocol)];
        settings.extend(group.reads_committed.then_some(("isolation.level", "read_committed")));
        let processing = ProcessingTable { commit: commit.map(Word), ..ProcessingTable::default() };
        consumers.push(ConsumerEntry {
            group: Some(format!("group-{id}")),
            id,
            count: Some(group.members),
            topics: Some(vec![topic.to_owned()]),
            processing: Some(processing),
            config: config(settings),
            ..ConsumerEntry::default()
        });
    }
    // All names come from the scenario, so an error here is a bug in this module.
    with_allowed(scenario, &allowed)
        .and_then(|scenario| {
            scenario.edited(|file| {
                file.producers.extend(producers);
                file.consumers.extend(consumers);
            })
        })
        .map(GeneratedScenario::new)
        .unwrap_or_else(|error| panic!("the generated workload is invalid: {error}"))
}

/// Generates copies of `scenario` with one or two additional producers and up to two additional
/// consumer groups on the existing topics.
///
/// The producers vary in `acks`, send rate and use of transactions. The groups vary in size, commit
/// mode, group protocol and isolation level. Each scenario allows the harms of its unsafe choices,
/// such as `lost` for `acks=1`, unless a required guarantee forbids them.
///
/// ```
/// use proptest::prelude::*;
/// use tribunal::{Scenario, testing};
///
/// let cluster =
///     Scenario::builder("mine").topic("orders", |topic| topic.replication_factor(3)).build()?;
/// proptest!(testing::config(20), |(scenario in testing::loads_for(&cluster))| {
///     prop_assert!(!scenario.producers.is_empty());
/// });
/// # Ok::<(), tribunal::ScenarioError>(())
/// ```
///
/// # Panics
///
/// Panics if the scenario has no topics.
pub fn loads_for(scenario: &Scenario) -> impl Strategy<Value = GeneratedScenario> + use<> {
    assert!(
        !scenario.topics.is_empty(),
        "cannot generate clients, because scenario `{}` has no topics",
        scenario.name
    );
    let (scenario, scope) = (scenario.clone(), TestScope::default());
    params_strategy().prop_map(move |load| {
        scope.enter();
        with_load(&scenario, &load)
    })
}
