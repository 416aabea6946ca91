//! Chooses the outages of each seed.
//!
//! The seeds take turns among the variants of the selected outages, so that a short range of seeds
//! tries each of them. In the first round, an outage starts as early as possible. In later rounds,
//! it starts at a random time, and every second round adds other outages. A few reserved seeds
//! combine each outage of the brokers with the crash of the application.

use tribunal_core::sorted::StableSort;
use tribunal_core::time::Duration;
use xxhash_rust::xxh64::xxh64;

use super::{Outage, OutageSpec, ProtocolEvent};

/// A time that exceeds the default of librdkafka's `message.timeout.ms`, which is the longest
/// default timeout of a common client.
const LONG_DOWNTIME: Duration = Duration::from_secs(310);
/// The number of rounds in which the long downtime occurs once.
const LONG_DOWNTIME_INTERVAL: u64 = 3;
/// The latest start of an outage if the length of the application's work is unknown.
const UNKNOWN_PERIOD: Duration = Duration::from_secs(8);

/// The first of the reserved seeds, which no range of ordinary seeds reaches.
const FIRST_COMBINED_SEED: u64 = 7_700_000_000_000;

#[derive(Clone, Debug, Default)]
pub struct OutageSchedule {
    variants: Vec<OutageSpec>,
    /// The period in which outages start, if it is known.
    period: Option<Duration>,
}

impl OutageSchedule {
    /// `input_time` is the time over which the test writes its input, if it writes any.
    #[must_use]
    pub fn new(outages: &[Outage], input_time: Option<Duration>, is_simulated: bool) -> Self {
        let mut variants = Vec::new();
        for outage in outages.iter().copied() {
            let at = |event| OutageSpec { event, ..outage.into() };
            match outage {
                Outage::MemberEvicted => {
                    variants
                        .extend([ProtocolEvent::BeforeCommit, ProtocolEvent::Heartbeat].map(at));
                }
                Outage::ClusterDown if is_simulated => {
                    variants.extend([
                        outage.into(),
                        OutageSpec { duration: Some(LONG_DOWNTIME), ..outage.into() },
                    ]);
                }
                Outage::ApplicationKilled => {
                    let events = [
                        ProtocolEvent::AfterCommit,
                        ProtocolEvent::BeforeCommit,
                        ProtocolEvent::AfterWrite,
                    ];
                    variants.extend(events.into_iter().chain([ProtocolEvent::NextRecord]).map(at));
                }
                Outage::ApplicationPaused => variants
                    .extend([ProtocolEvent::NextRecord, ProtocolEvent::BeforeCommit].map(at)),
                _ => variants.push(outage.into()),
            }
        }
        // The end of the input is written after the outages.
        Self {
            variants,
            period: input_time
                .map(|time| Duration(time.0 / 5 * 4))
                .filter(|period| *period > Duration::ZERO),
        }
    }

    /// Returns the number of seeds in one round.
    #[must_use]
    pub fn round_length(&self) -> u64 {
        self.variants.len() as u64
    }

    /// Returns the seeds that kill the application during an outage of the brokers, right after its first
    /// commit. Whatever it has committed but not yet written is then lost.
    #[must_use]
    pub fn combined_seeds(&self) -> Vec<u64> {
        self.combinations().map(|(seed, _)| seed).collect()
    }

    fn combinations(&self) -> impl Iterator<Item = (u64, Outage)> {
        let is_selected = |outage| self.variants.iter().any(|variant| variant.outage == outage);
        (FIRST_COMBINED_SEED..).zip(Outage::ALL.iter().copied()).filter(move |(_, outage)| {
            !outage.needs_instance()
                && is_selected(*outage)
                && is_selected(Outage::ApplicationKilled)
        })
    }

    #[must_use]
    pub fn outages_of(&self, seed: u64) -> Vec<OutageSpec> {
        if let Some((_, outage)) = self.combinations().find(|(reserved, _)| *reserved == seed) {
            return vec![outage.into(), Outage::ApplicationKilled.into()];
        }
        let Some(round) = seed.checked_div(self.round_length()) else { return Vec::new() };
        let random = |purpose: &str, number: u64| {
            xxh64(purpose.as_bytes(), xxh64(&number.to_le_bytes(), seed))
        };
        let count =
            if round > 0 && round.is_multiple_of(2) { 2 + random("count", 0) % 2 } else { 1 };
        let mut outages: Vec<OutageSpec> = Vec::new();
        for number in 0..count {
            let index =
                if number == 0 { seed } else { random("variant", number) } % self.round_length();
            let Some(variant) =
                usize::try_from(index).ok().and_then(|index| self.variants.get(index))
            else {
                continue;
            };
            // Without a known period, short and long applications must both be hit, so each order
            // of magnitude is equally likely.
            let period =
                self.period.unwrap_or(Duration(UNKNOWN_PERIOD.0 >> (random("scale", number) % 8)));
            let from =
                if round == 0 { 0 } else { random("start", number) % period.as_millis().max(1) };
            // A client that keeps reconnecting is expensive to simulate, so most rounds shorten the
            // long downtime.
            let duration = variant
                .duration
                .filter(|_| number == 0 && round.is_multiple_of(LONG_DOWNTIME_INTERVAL));
            outages.push(OutageSpec {
                from: Duration::from_millis(from),
                duration,
                ..variant.clone()
            });
        }
        outages.stable_sort_by_key(|outage| outage.from);
        outages
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_seeds_combine_each_broker_outage_with_a_crash() {
        let schedule = OutageSchedule::new(Outage::ALL, None, true);
        let names = |seed| Vec::from_iter(schedule.outages_of(seed).iter().map(|it| it.outage));
        let expected = Outage::ALL.iter().filter(|it| !it.needs_instance());
        assert!(
            schedule
                .combined_seeds()
                .into_iter()
                .map(names)
                .eq(expected.map(|it| [*it, Outage::ApplicationKilled]))
        );
        assert!(OutageSchedule::new(&Outage::STANDARD, None, true).combined_seeds().is_empty());
    }

    #[test]
    fn first_round_tries_every_outage_alone() {
        let schedule = OutageSchedule::new(Outage::ALL, Some(Duration::from_secs(10)), true);
        let round: Vec<Vec<OutageSpec>> =
            (0..schedule.round_length()).map(|seed| schedule.outages_of(seed)).collect();
        assert!(round.iter().all(|outages| outages.len() == 1));
        assert!(
            Outage::ALL
                .iter()
                .all(|outage| round.iter().flatten().any(|spec| spec.outage == *outage))
        );
        assert!((0..200).any(|seed| schedule.outages_of(seed).len() > 1));
        assert!(
            (0..200)
                .flat_map(|seed| schedule.outages_of(seed))
                .all(|spec| spec.from < Duration::from_secs(8))
        );
    }
}
