//! The `uniform` assignor for members with different subscriptions.
//!
//! Members keep their partitions, and each unassigned partition goes to the least loaded
//! subscriber. Then the assignor balances one topic at a time, by moving single partitions from the
//! most loaded owner to the least loaded subscriber. It finds no chain of moves across topics, so
//! two members can end up with counts that differ by more than one.
//!
//! Source: Kafka's `UniformHeterogeneousAssignmentBuilder`.

use super::AssignmentSpec;
use tribunal_model::ids::{PartitionIndex, TopicId, TopicPartition};
use tribunal_model::sorted::StableSort;

/// The number of passes over all topics after which Kafka accepts the balance.
const PASSES_MAX: usize = 16;

struct Topic {
    id: TopicId,
    /// The subscribers, as indices into the members.
    subscribers: Vec<usize>,
    /// The owner of each partition.
    owners: Vec<Option<usize>>,
}

/// The number of partitions of each member.
struct Loads(Vec<usize>);

/// Computes a sorted list of partitions for each member, in the order of `spec.members`.
pub(in crate::coordinator) fn assign(spec: &AssignmentSpec) -> Vec<Vec<TopicPartition>> {
    let mut loads = Loads(vec![0; spec.members.len()]);
    let mut topics = Vec::new();
    for (id, (count, subscribers)) in spec.subscribed_topics() {
        let mut owners = vec![None; count as usize];
        for &member in &subscribers {
            let owned = spec.members.get(member).into_iter().flat_map(|it| &it.owned);
            for partition in owned.filter(|partition| partition.topic == id) {
                if let Some(owner @ None) = owners.get_mut(partition.partition.0 as usize) {
                    loads.transfer(owner, member);
                }
            }
        }
        topics.push(Topic { id, subscribers, owners });
    }
    // Topics with more partitions per subscriber go first, because they leave the fewest choices.
    topics.stable_sort_by_key(|topic| {
        let per_subscriber = ((topic.owners.len() as u64) << 32) / topic.subscribers.len() as u64;
        (std::cmp::Reverse(per_subscriber), topic.subscribers.len())
    });
    for topic in &mut topics {
        let order = loads.ascending(&topic.subscribers);
        for owner in topic.owners.iter_mut().filter(|owner| owner.is_none()) {
            loads.transfer(owner, loads.least(&order));
        }
    }
    for _ in 0..PASSES_MAX {
        if topics.iter_mut().map(|topic| topic.balance(&mut loads)).sum::<usize>() == 0 {
            break;
        }
    }
    topics.stable_sort_by_key(|topic| topic.id);
    let mut assignment = vec![Vec::new(); spec.members.len()];
    for topic in topics {
        for (index, owner) in (0..).zip(topic.owners) {
            let partitions = owner.and_then(|member| assignment.get_mut(member));
            let partitions = partitions.expect("every partition has been given to a member");
            partitions.push(TopicPartition::new(topic.id, PartitionIndex(index)));
        }
    }
    assignment
}

impl Topic {
    /// Moves partitions until no move improves the balance, and returns the number of moves.
    fn balance(&mut self, loads: &mut Loads) -> usize {
        let order = loads.ascending(&self.subscribers);
        let mut givers = order.clone();
        let mut moves = 0;
        while let Some(giver) = givers.iter().copied().max_by_key(|member| loads.get(*member)) {
            let receiver = loads.least(&order);
            if loads.get(giver) <= loads.get(receiver) + 1 {
                break;
            }
            if let Some(owner) = self.owners.iter_mut().rfind(|owner| **owner == Some(giver)) {
                loads.transfer(owner, receiver);
                moves += 1;
            } else {
                givers.retain(|member| *member != giver);
            }
        }
        moves
    }
}

impl Loads {
    fn get(&self, member: usize) -> usize {
        self.0.get(member).copied().unwrap_or_default()
    }

    fn ascending(&self, members: &[usize]) -> Vec<usize> {
        let mut members = members.to_vec();
        members.stable_sort_by_key(|member| self.get(*member));
        members
    }

    fn least(&self, members: &[usize]) -> usize {
        let least = members.iter().min_by_key(|member| self.get(**member));
        *least.expect("a subscribed topic has a subscriber")
    }

    fn transfer(&mut self, owner: &mut Option<usize>, receiver: usize) {
        if let Some(load) = owner.replace(receiver).and_then(|giver| self.0.get_mut(giver)) {
            *load -= 1;
        }
        if let Some(load) = self.0.get_mut(receiver) {
            *load += 1;
        }
    }
}
