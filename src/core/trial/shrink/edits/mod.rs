//! The edits that shrinking tries. Each function returns a new version of a scenario's keys, and
//! only a run decides whether that version is kept.
//!
//! Invariant: no edit changes a Kafka setting, a replication factor or a number of partitions, and a
//! fault that ends still ends after the edit.

pub(super) mod cluster;
pub(super) mod faults;
pub(super) mod records;
pub(super) mod timeline;

use std::ops::Range;

use crate::choice::Randomness;
use crate::scenario::file::{ConsumerEntry, FaultEntry, ProducerEntry, ScenarioFile, Word};

/// A list of a scenario, from which the failure may need no entry.
#[derive(Clone, Copy)]
pub(super) enum List {
    Consumers,
    Producers,
    Topics,
    Admin,
    Clocks,
    Choices,
    /// The records of the producer with this index.
    Sends(usize),
    ProducerCalls(usize),
    ConsumerCalls(usize),
}

impl List {
    pub const TOP_LEVEL: [Self; 6] =
        [Self::Consumers, Self::Producers, Self::Topics, Self::Admin, Self::Clocks, Self::Choices];

    /// Returns the lists of records and of other calls that the clients have.
    pub fn of_clients(keys: &ScenarioFile) -> Vec<Self> {
        let producers = 0..keys.producers.len();
        let calls = (0..keys.consumers.len()).map(Self::ConsumerCalls);
        calls
            .chain(producers.clone().map(Self::Sends))
            .chain(producers.map(Self::ProducerCalls))
            .collect()
    }

    pub fn len(self, keys: &ScenarioFile) -> usize {
        match self {
            Self::Consumers => keys.consumers.len(),
            Self::Producers => keys.producers.len(),
            Self::Topics => keys.topics.len(),
            Self::Admin => keys.admin.len(),
            Self::Clocks => keys.clocks.len(),
            Self::Choices => keys.choices.len(),
            Self::Sends(index) => {
                keys.producers.get(index).map_or(0, |producer| producer.send.len())
            }
            Self::ProducerCalls(index) => {
                keys.producers.get(index).map_or(0, |producer| producer.r#do.len())
            }
            Self::ConsumerCalls(index) => keys
                .consumers
                .get(index)
                .and_then(|consumer| consumer.r#do.as_ref())
                .map_or(0, Vec::len),
        }
    }

    /// Removes entries, along with everything that refers to them.
    pub fn without(self, keys: &ScenarioFile, removed: Range<usize>) -> ScenarioFile {
        let mut smaller = keys.clone();
        let mut names = Vec::new();
        match self {
            Self::Consumers => {
                names.extend(smaller.consumers.drain(removed).map(|consumer| consumer.id));
            }
            Self::Producers => {
                names.extend(smaller.producers.drain(removed).map(|producer| producer.id));
            }
            Self::Topics => names.extend(smaller.topics.drain(removed).map(|topic| topic.name)),
            Self::Admin => drop(smaller.admin.drain(removed)),
            Self::Clocks => drop(smaller.clocks.drain(removed)),
            Self::Choices => drop(smaller.choices.drain(removed)),
            Self::Sends(index) => {
                return with_producer(keys, index, |producer| drop(producer.send.drain(removed)));
            }
            Self::ProducerCalls(index) => {
                return with_producer(keys, index, |producer| drop(producer.r#do.drain(removed)));
            }
            Self::ConsumerCalls(index) => {
                return with_consumer(keys, index, |consumer| {
                    consumer.r#do.take_if(|calls| {
                        calls.drain(removed);
                        calls.is_empty()
                    });
                });
            }
        }
        names.iter().for_each(|name| remove_dependents(&mut smaller, name));
        smaller
    }
}

/// Removes the entries of a list that have the given indexes.
pub(super) fn remove_indexes<T>(list: &mut Vec<T>, removed: &[usize]) {
    let mut indexes = 0..;
    list.retain(|_| indexes.next().is_some_and(|index| !removed.contains(&index)));
}

pub(super) fn edited(keys: &ScenarioFile, edit: impl FnOnce(&mut ScenarioFile)) -> ScenarioFile {
    let mut changed = keys.clone();
    edit(&mut changed);
    changed
}

fn with_producer(
    keys: &ScenarioFile,
    index: usize,
    edit: impl FnOnce(&mut ProducerEntry),
) -> ScenarioFile {
    edited(keys, |keys| keys.producers.get_mut(index).map_or((), edit))
}

fn with_consumer(
    keys: &ScenarioFile,
    index: usize,
    edit: impl FnOnce(&mut ConsumerEntry),
) -> ScenarioFile {
    edited(keys, |keys| keys.consumers.get_mut(index).map_or((), edit))
}

/// Replaces each target of a fault for which `rename` returns a new name.
fn rename_targets(keys: &mut ScenarioFile, rename: impl Fn(&str) -> Option<String>) {
    for target in keys.faults.iter_mut().flat_map(FaultEntry::sides_mut).flatten() {
        if let Some(name) = rename(target) {
            *target = name;
        }
    }
}

/// Removes everything that depends on `name`, such as a topic's producers or a fault that has no
/// other target. A region or a subscription that lists other names too only loses this one.
fn remove_dependents(keys: &mut ScenarioFile, name: &str) {
    let mentions = |text: &String| mentions(text, name);
    let is_only = |list: &Vec<String>| matches!(list.as_slice(), [only] if mentions(only));
    keys.faults.retain(|fault| {
        let file = fault
            .disk
            .iter()
            .flat_map(|disk| &disk.file)
            .chain(fault.lose_file.iter().map(|it| &it.file));
        let mut texts = [&fault.after, &fault.response, &fault.revoke, &fault.admin]
            .into_iter()
            .flatten()
            .chain(file);
        !texts.any(mentions) && !fault.sides().into_iter().any(is_only)
    });
    keys.admin.retain(|command| !mentions(&command.r#do));
    keys.producers.retain(|producer| !mentions(&producer.topic));
    keys.consumers.retain(|consumer| {
        let writes = consumer.processing.iter().flat_map(|processing| &processing.writes);
        let mut texts = consumer.pattern.iter().chain(writes.map(|writes| &writes.topic));
        !texts.any(mentions) && !consumer.topics.iter().chain(&consumer.assign).any(is_only)
    });
    keys.clocks.retain(|clock| !mentions(&clock.process));
    keys.choices.retain(|choice| !mentions(&choice.pin));
    let machines = keys.regions.iter_mut().map(|region| &mut region.machines);
    for list in machines.chain(keys.consumers.iter_mut().flat_map(|consumer| &mut consumer.topics))
    {
        list.retain(|item| item != name);
    }
}

/// Returns whether a text contains `name` as a whole word, as `leader(orders-0)` contains `orders`.
fn mentions(text: &str, name: &str) -> bool {
    let is_name_char = |ch: char| ch.is_alphanumeric() || ch == '_';
    text.match_indices(name).any(|(start, _)| {
        let (before, rest) = text.split_at(start);
        !before.ends_with(is_name_char) && !rest.split_at(name.len()).1.starts_with(is_name_char)
    })
}

/// Returns the scenarios in which one table defines fewer clients, or in which a client has no fixed
/// `number`, which keeps the clients with lower numbers from being removed.
pub(super) fn with_fewer_clients(keys: &ScenarioFile) -> Vec<ScenarioFile> {
    let unnumbered = edited(keys, |keys| {
        keys.consumers.iter_mut().for_each(|consumer| consumer.number = None);
        keys.producers.iter_mut().for_each(|producer| producer.number = None);
    });
    let mut candidates = Vec::from_iter((unnumbered != *keys).then_some(unnumbered));
    let consumers = keys.consumers.iter().map(|consumer| (&consumer.id, consumer.count));
    for (id, count) in
        consumers.chain(keys.producers.iter().map(|producer| (&producer.id, producer.count)))
    {
        let Some(count) = count else { continue };
        let fewer =
            [1, count / 2, count - 1].into_iter().filter(|fewer| (1..count).contains(fewer));
        candidates.extend(fewer.map(|fewer| with_count(keys, id, Some(fewer))));
        if count == 1 {
            let mut single = with_count(keys, id, None);
            rename_targets(&mut single, |target| (target == format!("{id}-1")).then(|| id.clone()));
            candidates.push(single);
        }
    }
    candidates
}

/// Changes the `count` of a table, and removes the settings of the clients that no longer exist.
fn with_count(keys: &ScenarioFile, id: &str, count: Option<u16>) -> ScenarioFile {
    edited(keys, |keys| {
        let consumers = keys.consumers.iter_mut().map(|it| (&it.id, &mut it.count, &mut it.except));
        let producers = keys.producers.iter_mut().map(|it| (&it.id, &mut it.count, &mut it.except));
        for (_, own, except) in consumers.chain(producers).filter(|(own, ..)| *own == id) {
            *own = count;
            let Some(count) = count else { continue };
            except.retain(|name, _| (1..=count).any(|number| *name == format!("{id}-{number}")));
        }
    })
}

pub(super) fn has_randomness(keys: &ScenarioFile) -> bool {
    keys.randomness != Some(Word(Randomness::None))
}

pub(super) fn without_randomness(keys: &ScenarioFile) -> ScenarioFile {
    ScenarioFile { seed: None, randomness: Some(Word(Randomness::None)), ..keys.clone() }
}
