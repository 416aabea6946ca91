//! The limits that apply to a scenario as a whole. The `file` module defines the limits for
//! individual keys.
//!
//! The limits keep a scenario small enough to run on a developer's machine. The limits are
//! documented in `book/src/manual/scenario-format.md`.

use crate::problem::{Checked, Problem};
use std::collections::BTreeMap;

use crate::model::types::Scenario;
use tribunal_kafka::controller::CLUSTER_PARTITIONS_MAX;

/// The maximum total number of records that all producers may generate through their `load` tables.
const RECORDS_MAX: u64 = 10_000_000;
/// The maximum total size of the generated values across all replicas, in bytes.
const BYTES_MAX: u64 = 4 << 30;
/// The maximum number of `[[guide]]` entries. The limit exists because each entry's question is
/// evaluated at every event of a run.
const GUIDE_STEPS_MAX: usize = 1_000;
/// The maximum number of faults. The trace identifies a random fault by a 15-bit index.
#[doc(hidden)]
pub const FAULTS_MAX: usize = 0x8000;

pub(crate) fn check(scenario: &Scenario) -> Checked<()> {
    let reject = |key: &str, message: String, help: &str| {
        Err(Problem { path: vec![key.into()], ..Problem::new(message).help(help) })
    };
    let partitions: u64 = scenario.topics.iter().map(|topic| u64::from(topic.partitions)).sum();
    if partitions > CLUSTER_PARTITIONS_MAX {
        let message = format!("the topics have {partitions} partitions, but the limit is 50,000");
        return reject("topics", message, "reduce `partitions`, or remove a topic");
    }
    if scenario.faults.len() > FAULTS_MAX {
        let message =
            format!("the scenario has {} faults, but the limit is 32,768", scenario.faults.len());
        return reject("faults", message, "remove some [[faults]] entries");
    }
    if scenario.guide.len() > GUIDE_STEPS_MAX {
        let message =
            format!("the guide has {} stops, but the limit is 1,000", scenario.guide.len());
        return reject("guide", message, "remove some [[guide]] entries");
    }
    if let Some(chaos) = &scenario.chaos {
        let faults = chaos.until.since(chaos.from).0 / chaos.every.0.max(1);
        // The number of faults computed above is only an estimate. If a run does reach the limit,
        // `Faults::may_add_random` prevents further random faults.
        if faults > FAULTS_MAX as u64 {
            let message =
                format!("[chaos] would generate about {faults} faults, but the limit is 32,768");
            return reject("chaos", message, "increase `every`, or choose an earlier `until`");
        }
    }
    let (mut records, mut bytes) = (0_u64, 0_u64);
    let topics: BTreeMap<_, _> = scenario.topics.iter().map(|topic| (&topic.name, topic)).collect();
    for producer in &scenario.producers {
        let Some(load) = producer.load else { continue };
        let sent = u128::from(load.until.since(load.from).0) * u128::from(load.rate_ppm)
            / 1_000_000_000_000;
        let sent = u64::try_from(sent).unwrap_or(u64::MAX);
        let topic = topics.get(&producer.setup.topic);
        let replicas = topic.map_or(1, |topic| u64::from(topic.replication_factor));
        records = records.saturating_add(sent);
        // Even the slowest load sends its first record.
        bytes = bytes.saturating_add(
            sent.max(1).saturating_mul(u64::from(load.value_bytes)).saturating_mul(replicas),
        );
    }
    if records > RECORDS_MAX {
        let message = format!(
            "the producers' `load` settings would send {records} records, but the limit is \
             10,000,000"
        );
        return reject("producers", message, "reduce a `rate`, or choose an earlier `until`");
    }
    if bytes > BYTES_MAX {
        let message = format!(
            "the producers' `load` settings would write {} MiB across all replicas, but the limit \
             is 4,096 MiB",
            bytes >> 20
        );
        return reject("producers", message, "reduce `value-bytes`, or send fewer records");
    }
    Ok(())
}
