//! Assigns the replicas of new partitions to brokers.
//!
//! The placer stripes replicas across racks, and across the brokers in each rack, from random
//! starting points. For each new partition, the starting point advances by one rack and one broker.
//! The first replica becomes the leader and is always on an unfenced broker. The remaining replicas
//! are taken from each rack in round-robin order, so that the partition spans as many racks as
//! possible. Within a rack, fenced brokers are used last. Once each unfenced broker has been chosen
//! as a leader, the placer shuffles the racks and brokers to avoid repeating the same assignments.
//! Brokers with no rack are treated as a single rack.
//!
//! Invariant: a partition never has two replicas on the same broker. No rack gets a second replica
//! of a partition until every rack with an available broker has one replica.
//!
//! See Kafka's `StripedReplicaPlacer`.

use std::sync::Arc;
use tribunal_model::sorted::SortedMap;

use super::image::MetadataImage;
use tribunal_model::choice::Distribution;
use tribunal_model::error::ErrorCode;
use tribunal_model::ids::BrokerId;

pub(super) struct Placer {
    racks: Vec<RackCursor>,
    unfenced: usize,
    fenced: usize,
    /// The index of the first rack to search for the next leader.
    start: usize,
    /// The number of partitions placed since the last shuffle.
    round: usize,
}

/// The brokers in one rack.
#[derive(Default)]
struct RackMembers {
    unfenced: Vec<BrokerId>,
    fenced: Vec<BrokerId>,
}

/// The round-robin state for the brokers in one rack.
struct RackCursor {
    unfenced: Stripe,
    fenced: Stripe,
}

/// A circular list of brokers. Each time a new partition is placed on these brokers, the starting
/// position advances by one broker.
struct Stripe {
    brokers: Vec<BrokerId>,
    start: usize,
    round: usize,
    /// The number of brokers already assigned to the partition that is being placed.
    assigned: usize,
}

impl Placer {
    /// Creates a placer for all registered brokers that are not in controlled shutdown. `choose`
    /// supplies the random choices.
    pub(super) fn new(image: &MetadataImage, choose: &mut dyn FnMut(Distribution) -> u64) -> Self {
        let mut by_rack: SortedMap<Option<Arc<String>>, RackMembers> = SortedMap::new();
        let (mut unfenced, mut fenced) = (0, 0);
        for (id, broker) in image.brokers().filter(|(_, broker)| !broker.in_controlled_shutdown) {
            let rack = by_rack.entry(broker.rack.clone()).or_default();
            if broker.fenced {
                fenced += 1;
                rack.fenced.push(id);
            } else {
                unfenced += 1;
                rack.unfenced.push(id);
            }
        }
        let new_cursor = |rack_members: RackMembers| RackCursor {
            unfenced: Stripe::new(rack_members.unfenced, choose),
            fenced: Stripe::new(rack_members.fenced, choose),
        };
        let racks: Vec<RackCursor> = by_rack.into_values().map(new_cursor).collect();
        // Start at a random rack and broker. Otherwise, the first broker would lead partition 0 of
        // every topic.
        let start =
            if racks.len() > 1 { index_of(choose(Distribution::one_of(racks.len()))) } else { 0 };
        Self { racks, unfenced, fenced, start, round: 0 }
    }

    /// Returns the replicas for the next partition, starting with the preferred leader.
    ///
    /// Returns INVALID_REPLICATION_FACTOR if `replication_factor` is 0 or exceeds the number of
    /// brokers, or if all brokers are fenced.
    pub(super) fn place_replicas(
        &mut self,
        replication_factor: u16,
        choose: &mut dyn FnMut(Distribution) -> u64,
    ) -> Result<Vec<BrokerId>, ErrorCode> {
        let count = usize::from(replication_factor);
        // Fenced brokers can be followers, so that a topic can be created while a broker is
        // restarting. However, the leader must be an unfenced broker (KAFKA-12788).
        if count == 0 || count > self.unfenced + self.fenced || self.unfenced == 0 {
            return Err(ErrorCode::InvalidReplicationFactor);
        }
        if self.round == self.unfenced && self.unfenced > 1 {
            self.shuffle(choose);
        }
        let mut replicas = Vec::with_capacity(count);
        let racks = self.racks.len();
        let racks_from = |start: usize| (0..racks).map(move |step| (start + step) % racks);
        let (start, round) = (self.start % racks, self.round);
        let leader_choice = racks_from(start)
            .find_map(|rack| Some((rack, self.racks.get_mut(rack)?.unfenced.next(round)?)));
        let (mut skipped, leader) = leader_choice
            .map(|(rack, leader)| (Some(rack), leader))
            .expect("a rack has an unfenced broker");
        replicas.push(leader);
        // Skip the leader's rack on the first pass, because that rack has already supplied a
        // replica.
        let mut rack = start;
        while replicas.len() < count {
            let assigned = if skipped == Some(rack) {
                None
            } else {
                self.racks.get_mut(rack).and_then(|rack| rack.next(round))
            };
            skipped = skipped.filter(|leader_rack| *leader_rack != rack);
            replicas.extend(assigned);
            rack = (rack + 1) % racks;
        }
        self.round += 1;
        self.start = start + 1;
        Ok(replicas)
    }

    fn shuffle(&mut self, choose: &mut dyn FnMut(Distribution) -> u64) {
        shuffle(&mut self.racks, choose);
        for rack in &mut self.racks {
            shuffle(&mut rack.unfenced.brokers, choose);
            shuffle(&mut rack.fenced.brokers, choose);
        }
        self.round = 0;
    }
}

impl RackCursor {
    fn next(&mut self, round: usize) -> Option<BrokerId> {
        self.unfenced.next(round).or_else(|| self.fenced.next(round))
    }
}

impl Stripe {
    fn new(brokers: Vec<BrokerId>, choose: &mut dyn FnMut(Distribution) -> u64) -> Self {
        let start = if brokers.is_empty() {
            0
        } else {
            index_of(choose(Distribution::one_of(brokers.len())))
        };
        Self { brokers, start, round: 0, assigned: 0 }
    }

    /// Returns the next broker, or `None` if every broker in the list is already assigned to the
    /// partition that is being placed.
    fn next(&mut self, round: usize) -> Option<BrokerId> {
        if self.round != round {
            (self.round, self.assigned) = (round, 0);
            self.start += 1;
        }
        if self.assigned >= self.brokers.len() {
            return None;
        }
        let broker = self.brokers.get((self.start + self.assigned) % self.brokers.len()).copied();
        self.assigned += 1;
        broker
    }
}

/// Performs a Fisher-Yates shuffle. If the simulation runs with randomness disabled, the elements
/// keep their order.
fn shuffle<T>(ring: &mut [T], choose: &mut dyn FnMut(Distribution) -> u64) {
    for last in (1..ring.len()).rev() {
        let distance = index_of(choose(Distribution::one_of(last + 1)));
        ring.swap(last, last - distance);
    }
}

fn index_of(choice: u64) -> usize {
    usize::try_from(choice).expect("a randomly chosen index fits in a usize")
}

#[cfg(test)]
mod tests {
    use super::super::records::{BrokerRegistered, MetadataRecord, RegistrationChange};
    use super::*;
    use tribunal_model::ids::{BrokerEpoch, Incarnation, Offset};

    fn image(unfenced: &[u16], fenced: &[u16]) -> MetadataImage {
        image_with_racks(unfenced, fenced, |_| None)
    }

    fn image_with_racks(
        unfenced: &[u16],
        fenced: &[u16],
        rack_of: impl Fn(u16) -> Option<&'static str>,
    ) -> MetadataImage {
        let mut image = MetadataImage::default();
        let mut end = Offset(0);
        for id in unfenced.iter().chain(fenced) {
            let (broker, epoch, incarnation) = (BrokerId(*id), BrokerEpoch(end.0), Incarnation(1));
            let rack = rack_of(*id).map(|name| Arc::new(name.to_owned()));
            let (unclean, fenced, in_controlled_shutdown) = (false, true, false);
            let record = BrokerRegistered {
                broker,
                incarnation,
                epoch,
                rack,
                unclean,
                fenced,
                in_controlled_shutdown,
            };
            image.apply(end, &MetadataRecord::RegisterBroker(record));
            end = end.next();
            if unfenced.contains(id) {
                let change =
                    RegistrationChange { broker, epoch, fenced: false, in_controlled_shutdown };
                image.apply(end, &MetadataRecord::BrokerRegistrationChange(change));
                end = end.next();
            }
        }
        image
    }

    fn stripes(
        image: &MetadataImage,
        partitions: usize,
        replication_factor: u16,
        start: u64,
    ) -> Vec<Vec<u16>> {
        let mut calls = 0;
        let mut choose = |_: Distribution| {
            calls += 1;
            if calls == 1 { start } else { 0 }
        };
        let mut placer = Placer::new(image, &mut choose);
        let assign = |_| {
            placer
                .place_replicas(replication_factor, &mut choose)
                .expect("there are enough brokers")
                .into_iter()
                .map(|id| id.0)
                .collect()
        };
        (0..partitions).map(assign).collect()
    }

    #[test]
    fn places_replicas_round_robin() {
        let image = image(&[1, 2, 3], &[]);
        assert_eq!(stripes(&image, 3, 3, 0), [[1, 2, 3], [2, 3, 1], [3, 1, 2]]);
        assert_eq!(stripes(&image, 3, 2, 2), [[3, 1], [1, 2], [2, 3]]);
    }

    #[test]
    fn spreads_replicas_across_racks() {
        let rack = |id: u16| {
            Some(if id <= 2 {
                "A"
            } else if id <= 4 {
                "B"
            } else {
                "C"
            })
        };
        let image = image_with_racks(&[1, 2, 3, 4, 5, 6], &[], rack);
        assert_eq!(stripes(&image, 3, 3, 0), [[1, 3, 5], [4, 6, 2], [5, 1, 3]]);
        assert_eq!(stripes(&image, 1, 5, 0), [[1, 3, 5, 2, 4]]);
        let uneven =
            image_with_racks(&[1, 2, 3, 4], &[], |id| Some(if id == 4 { "B" } else { "A" }));
        assert_eq!(stripes(&uneven, 2, 2, 0), [[1, 4], [4, 2]]);
    }

    #[test]
    fn fenced_broker_is_never_preferred_leader() {
        let image = image(&[1, 3], &[2]);
        assert_eq!(stripes(&image, 2, 3, 0), [[1, 3, 2], [3, 1, 2]]);
    }

    #[test]
    fn rejects_too_few_or_only_fenced_brokers() {
        let mut choose = |_: Distribution| 0;
        let mut placement_error = |unfenced: &[u16], fenced: &[u16], factor| {
            let image = image(unfenced, fenced);
            Placer::new(&image, &mut choose).place_replicas(factor, &mut |_| 0)
        };
        assert_eq!(placement_error(&[1, 2], &[], 3), Err(ErrorCode::InvalidReplicationFactor));
        assert_eq!(placement_error(&[], &[1, 2, 3], 1), Err(ErrorCode::InvalidReplicationFactor));
        assert_eq!(placement_error(&[1], &[], 0), Err(ErrorCode::InvalidReplicationFactor));
    }
}
