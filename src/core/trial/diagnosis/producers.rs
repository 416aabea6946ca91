//! Lists the problems of simulated producers that no broker reports as an error.

use super::period::{MIN_WAIT, Period};
use super::rules::CauseRule;
use super::run::{Run, is_end, within};
use super::statement::{Name, count_among, time_setting};
use super::{Incident, Mechanism, causes};
use crate::check::Harm;
use crate::event::{ClientFact, Event, Fact, LogFact};
use crate::ids::{ProcessId, TopicId};
use crate::sorted::{SortedMap, SortedSet};
use crate::trial::claims::{Counted, Filter, Occurrence, SettingOwner};
use crate::trial::remedies::catalog;

/// Lists the stops at which a producer was still holding records back for `linger.ms`.
pub(super) fn unsent(run: &Run<'_>) -> Vec<Incident> {
    let mut found = Vec::new();
    for setup in run.scenario.producers.iter().map(|spec| &spec.setup) {
        let (name, linger) = (&Name::from(&setup.name), setup.config.linger);
        if linger.0 * 10 < MIN_WAIT.0 {
            continue;
        }
        for stop in run.index.processes.get(setup.process).iter().filter(|it| is_end(it)) {
            let sends = never_stored(run, setup.process, Period::ending(stop.at, linger));
            let Some(first) = sends.iter().map(|send| send.step).min() else { continue };
            let text = statement!(
                "A record stays in the producer's memory for up to linger.ms ({limit}) before it is sent.",
                limit = time_setting(SettingOwner::Producer(setup.process), "linger.ms", linger)
            );
            let rule = Mechanism::new(CauseRule::UnsentBatch, text, [first])
                .with_advice(
                    "Call flush or close before the application exits, and treat a record as \
                     sent only after its acknowledgment.",
                )
                .with_fix(run.for_producer(setup.process, catalog::LINGER))
                .caused_by(Some(causes::stop(run, stop)));
            let symptom = statement!(
                "{name} stopped with at least {records} that no broker stored.",
                name,
                records = count_among(
                    Counted::from(Occurrence::Unstored).by([setup.process]),
                    sends.len() as u64
                )
                .of("record")
            );
            let size = (stop.at, sends.len() as u64);
            let members = sends.iter().map(|send| send.step).collect();
            found.push(Incident {
                members,
                ..Incident::new(Harm::FailedSends, name, size, symptom, Some(rule))
            });
        }
    }
    found
}

fn never_stored<'a>(run: &Run<'a>, producer: ProcessId, period: Period) -> Vec<&'a Event> {
    let mut sends = Vec::new();
    for (partition, events) in run.index.sends.iter() {
        let mut stored = SortedSet::new();
        for event in within(run.index.logs.get(partition), Period::new(period.from, run.end)) {
            if let Fact::Log(LogFact::RecordsAppended { batch, .. }) = &event.fact {
                stored.extend(batch.records.iter().map(|record| record.digest));
            }
        }
        let mut pending = SortedMap::new();
        for event in within(events, period).filter(|event| event.process == producer) {
            match &event.fact {
                Fact::Client(ClientFact::SendInvoked { send, record, .. })
                    if !stored.contains(&record.digest) =>
                {
                    pending.insert(*send, event);
                }
                Fact::Client(
                    ClientFact::SendAcknowledged { send, .. }
                    | ClientFact::SendFailed { send, .. }
                    | ClientFact::SendUnknown { send, .. }
                    | ClientFact::SendMoved { send, .. },
                ) => {
                    pending.remove(send);
                }
                _ => {}
            }
        }
        sends.extend(pending.into_values());
    }
    sends
}

/// Returns how a producer maps a key to a partition, or `None` if its application decides.
fn partitioner(run: &Run<'_>, producer: ProcessId) -> Option<&'static str> {
    let spec = run.scenario.producers.iter().find(|spec| spec.setup.process == producer)?;
    if spec.setup.partition.is_some() || spec.sends.iter().any(|(_, it)| it.partition.is_some()) {
        return None;
    }
    Some(match spec.setup.config.get("partitioner")?.trim_end_matches("_random") {
        "default" | "murmur2" => "murmur2",
        "consistent" => "CRC32",
        "fnv1a" => "FNV-1a",
        _ => IGNORES_KEYS,
    })
}

const IGNORES_KEYS: &str = "no hash";

/// Lists the topics in which the partitioners sent one key to several partitions.
pub(super) fn scattered_keys(run: &Run<'_>) -> Vec<Incident> {
    let producers = run.scenario.producers.iter().map(|spec| spec.setup.process);
    let hashes = SortedMap::from_iter(producers.filter_map(|it| Some((it, partitioner(run, it)?))));
    if hashes.values().all(|hash| *hash == "murmur2") {
        return Vec::new();
    }
    let mut homes = SortedMap::new();
    let mut topics = SortedMap::<TopicId, (SortedSet<_>, [(&Event, &'static str); 2])>::new();
    for (partition, events) in run.index.sends.iter() {
        for &event in events {
            let Fact::Client(ClientFact::SendInvoked { record, .. }) = &event.fact else {
                continue;
            };
            let Some((key, &hash)) = record.key.as_ref().zip(hashes.get(&event.process)) else {
                continue;
            };
            let (home, first) =
                *homes.entry((partition.topic, key)).or_insert((partition, (event, hash)));
            if home != partition && (first.1 != hash || hash == IGNORES_KEYS) {
                let example = (SortedSet::new(), [first, (event, hash)]);
                topics.entry(partition.topic).or_insert(example).0.insert(key);
            }
        }
    }
    let mut found = Vec::new();
    for (topic, (keys, example)) in topics {
        let [(one, one_hash), (other, other_hash)] = example;
        let text = match example.iter().find(|(_, hash)| *hash == IGNORES_KEYS) {
            Some((send, _)) => {
                statement!(
                    "The partitioner of {name} ignores the key.",
                    name = run.name(send.process)
                )
            }
            None => statement!(
                "The partitioner of {one} hashes a key with {one_hash}, but that of {other} uses {other_hash}.",
                one = run.name(one.process),
                one_hash,
                other = run.name(other.process),
                other_hash
            ),
        };
        let rule = Mechanism::new(CauseRule::Partitioner, text, [one.step, other.step]).with_advice(
            "Use the same hash in every producer: leave partitioner.class unset in Java, and set \
             partitioner=murmur2_random in librdkafka. Existing records stay in their partitions.",
        );
        let name = run.verdict.names.topic(topic);
        let symptom = statement!(
            "{keys} of {name} went to several partitions, so consumers can receive their records out \
             of order.",
            keys = count_among(
                Counted::from(Occurrence::ScatteredKeys).with(Filter::Topic(topic)),
                keys.len() as u64
            )
            .of("key"),
            name
        );
        let size = (one.at.max(other.at), keys.len() as u64);
        found.push(Incident::new(Harm::Scattered, &name, size, symptom, Some(rule)));
    }
    found
}
