//! The limits of a whole scenario. Those of single keys are in `tables`.
//!
//! A scenario within the limits runs on a developer's machine. `book/src/scenario-format.md` lists them.

use crate::controller::CLUSTER_PARTITIONS_MAX;
use crate::scenario::error::Read;
use crate::scenario::format::document::ReadTable;
use crate::scenario::parts::model::Scenario;

/// Of the loads of all producers together.
const RECORDS_MAX: u64 = 10_000_000;
/// The values of those records in all replicas.
const BYTES_MAX: u64 = 4 << 30;
/// Every question is followed through all events of a run.
const MOMENTS_MAX: usize = 1_000;
/// Random faults: the trace numbers them with 15 bits.
pub(crate) const FAULTS_MAX: usize = 0x8000;

pub(in crate::scenario) fn check(root: &ReadTable<'_>, scenario: &Scenario) -> Read<()> {
    let refuse = |key: &str, what: String, help: &str| {
        let item = root.get(key);
        let wrong = item.map_or_else(|| root.bad(what.clone()), |item| item.bad(what.clone()));
        Err(wrong.help(help))
    };
    let partitions: u64 = scenario.topics.iter().map(|topic| u64::from(topic.partitions)).sum();
    if partitions > CLUSTER_PARTITIONS_MAX {
        return refuse("topics", format!("{partitions} partitions are too many"), "a run has at most 50,000");
    }
    if scenario.faults.len() > FAULTS_MAX {
        let what = format!("{} faults are too many", scenario.faults.len());
        return refuse("faults", what, "a run has at most 32,768");
    }
    if scenario.guide.len() > MOMENTS_MAX {
        return refuse("guide", format!("{} moments are too many", scenario.guide.len()), "a guide has at most 1,000");
    }
    if let Some(chaos) = &scenario.chaos {
        let faults = chaos.until.since(chaos.from).0 / chaos.every.0.max(1);
        // This is the mean number. If a run draws more than the limit, `Faults::may_add_random` ends the series.
        if faults > FAULTS_MAX as u64 {
            let what = format!("this would draw {faults} faults, and a run has at most 32,768");
            return refuse("chaos", what, "increase `every`, or choose an earlier `until`");
        }
    }
    let (mut records, mut bytes) = (0_u64, 0_u64);
    for producer in &scenario.producers {
        let Some(load) = producer.load else { continue };
        let sent = u128::from(load.until.since(load.from).0) * u128::from(load.rate_ppm) / 1_000_000_000_000;
        let sent = u64::try_from(sent).unwrap_or(u64::MAX);
        let topic = scenario.topics.iter().find(|topic| topic.name == producer.setup.topic);
        let copies = topic.map_or(1, |topic| u64::from(topic.replication_factor));
        records = records.saturating_add(sent);
        bytes = bytes.saturating_add(sent.saturating_mul(u64::from(load.value_bytes)).saturating_mul(copies));
    }
    if records > RECORDS_MAX {
        let what = format!("the loads send {records} records, and a run has at most 10,000,000");
        return refuse("producers", what, "lower a `rate`, or choose an earlier `until`");
    }
    if bytes > BYTES_MAX {
        let what = format!("the loads write {} MiB in all replicas, and a run has at most 4,096 MiB", bytes >> 20);
        return refuse("producers", what, "lower `value-bytes`, or send fewer records");
    }
    Ok(())
}
