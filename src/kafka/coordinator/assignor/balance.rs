//! Computes how many partitions of each topic each member receives when the members have different
//! subscriptions.
//!
//! The computation is a minimum-cost flow problem in which each unit of flow assigns one partition
//! of a topic to a member. The primary cost is the sum of the squared member loads. This sum is
//! lowest when the loads are as even as the subscriptions allow. The secondary cost is 1 for each
//! partition that leaves its previous owner. The algorithm repeatedly finds a negative-cost cycle
//! in the flow graph and moves partitions along it, until no such cycle remains.
//!
//! Invariant: once no such cycle remains, the assignment is optimally balanced, and no equally
//! balanced assignment moves fewer partitions. If the search stops early at [`WORK_MAX`], the
//! result is still valid and cannot be improved by moving a single partition.
//!
//! Source: the cycle-canceling algorithm in Ahuja, Magnanti and Orlin, *Network Flows* (1993),
//! sections 9.6 and 14.4 (convex costs).

use tribunal_model::sorted::{SortedMap, StableSort};

use super::AssignmentSpec;
use tribunal_model::ids::{TopicId, TopicPartition};

/// The maximum number of graph edges to examine for one assignment. No group of up to 100 members
/// reaches this limit.
const WORK_MAX: usize = 10_000_000;
/// The factor by which the cost of an uneven assignment is multiplied. The factor exceeds the
/// combined cost of all partition moves, so balance always takes priority.
const IMBALANCE_WEIGHT: i64 = 1 << 24;

/// Returns each member's partition count per topic, in the member order of `spec`. `owned` lists
/// the partitions that each member currently owns and still subscribes to.
pub(super) fn counts(
    spec: &AssignmentSpec,
    owned: &[Vec<TopicPartition>],
) -> Vec<SortedMap<TopicId, u32>> {
    let mut flow = FlowNetwork::from_spec(spec, owned);
    flow.assign_unowned();
    flow.balance_by_single_moves();
    flow.cancel_cycles();
    flow.counts()
}

/// A group member paired with one of its subscribed topics.
#[derive(Clone, Copy)]
struct MemberTopic {
    member: usize,
    topic: usize,
    /// The number of partitions that the member previously owned in this topic.
    owned: u32,
    /// The number of partitions that the member receives from this topic.
    count: u32,
}

struct FlowNetwork {
    pairs: Vec<MemberTopic>,
    /// For each topic, the topic ID, the indices of its entries in `pairs`, and the number of
    /// unassigned partitions.
    topics: Vec<(TopicId, Vec<usize>, u32)>,
    loads: Vec<u32>,
}

impl FlowNetwork {
    fn from_spec(spec: &AssignmentSpec, owned: &[Vec<TopicPartition>]) -> Self {
        let mut owned_counts: SortedMap<(usize, TopicId), u32> = SortedMap::new();
        for (member, owned) in owned.iter().enumerate() {
            for partition in owned {
                *owned_counts.entry((member, partition.topic)).or_default() += 1;
            }
        }
        let mut flow =
            Self { pairs: Vec::new(), topics: Vec::new(), loads: vec![0; spec.members.len()] };
        for (index, (topic, (partitions, members))) in
            spec.subscribed_topics().into_iter().enumerate()
        {
            let first = flow.pairs.len();
            let mut unowned = partitions;
            for member in members {
                let count = owned_counts.get(&(member, topic)).copied().unwrap_or(0);
                unowned -= count;
                flow.add_load(member, count);
                flow.pairs.push(MemberTopic { member, topic: index, owned: count, count });
            }
            flow.topics.push((topic, (first..flow.pairs.len()).collect(), unowned));
        }
        flow
    }

    fn add_load(&mut self, member: usize, count: u32) {
        *self.load_mut(member) += count;
    }

    fn load_mut(&mut self, member: usize) -> &mut u32 {
        self.loads.get_mut(member).expect("the flow has a load entry for every member")
    }

    fn load(&self, member: usize) -> u32 {
        self.loads.get(member).copied().expect("the flow has a load entry for every member")
    }

    fn pair(&self, index: usize) -> MemberTopic {
        self.pairs.get(index).copied().expect("the pair index is in range")
    }

    fn assign_one(&mut self, index: usize) {
        let pair = self.pairs.get_mut(index).expect("the pair index is in range");
        pair.count += 1;
        let member = pair.member;
        *self.load_mut(member) += 1;
    }

    fn release_one(&mut self, index: usize) {
        let pair = self.pairs.get_mut(index).expect("the pair index is in range");
        pair.count -= 1;
        let member = pair.member;
        *self.load_mut(member) -= 1;
    }

    /// Assigns each unowned partition to the least loaded subscriber of its topic.
    fn assign_unowned(&mut self) {
        let mut topics = std::mem::take(&mut self.topics);
        let mut order: Vec<&mut (TopicId, Vec<usize>, u32)> = topics.iter_mut().collect();
        // Assign the topics with the fewest subscribers first. If such a topic came last, its few
        // subscribers might already hold many partitions that other members could have taken.
        order.stable_sort_by_key(|(_, pairs, _)| pairs.len());
        for (_, pairs, unowned) in order {
            for _ in 0..std::mem::take(unowned) {
                let least_loaded =
                    pairs.iter().copied().min_by_key(|index| self.load(self.pair(*index).member));
                self.assign_one(least_loaded.expect("a subscribed topic has a subscriber"));
            }
        }
        self.topics = topics;
    }

    /// Repeatedly moves single partitions between members whose loads differ by two or more.
    fn balance_by_single_moves(&mut self) {
        let topics = std::mem::take(&mut self.topics);
        let mut has_moved = true;
        while has_moved {
            has_moved = false;
            for (_, pairs, _) in &topics {
                while let Some((from, to)) = self.single_move(pairs) {
                    self.release_one(from);
                    self.assign_one(to);
                    has_moved = true;
                }
            }
        }
        self.topics = topics;
    }

    fn single_move(&self, pairs: &[usize]) -> Option<(usize, usize)> {
        let load = |index: &usize| self.load(self.pair(*index).member);
        let from =
            pairs.iter().copied().filter(|index| self.pair(*index).count > 0).max_by_key(load)?;
        let to = pairs.iter().copied().min_by_key(load)?;
        // If the loads differ by only one, moving a partition would merely swap the two loads.
        (load(&from) >= load(&to) + 2).then_some((from, to))
    }

    fn cancel_cycles(&mut self) {
        let mut work = 0;
        while work < WORK_MAX
            && let Some(cycle) = NegativeCycleSearch::new(self).negative_cycle(&mut work)
        {
            for edge in cycle {
                match edge {
                    ResidualEdge::Release(index) => self.release_one(index),
                    ResidualEdge::Receive(index) => self.assign_one(index),
                    ResidualEdge::IncreaseLoad(_) | ResidualEdge::DecreaseLoad(_) => {}
                }
            }
        }
    }

    fn counts(&self) -> Vec<SortedMap<TopicId, u32>> {
        let mut counts = vec![SortedMap::new(); self.loads.len()];
        for pair in self.pairs.iter().filter(|pair| pair.count > 0) {
            if let (Some(counts), Some((topic, _, _))) =
                (counts.get_mut(pair.member), self.topics.get(pair.topic))
            {
                counts.insert(*topic, pair.count);
            }
        }
        counts
    }
}

/// An edge of the residual graph, along which one partition can move. `Release` and `Receive` hold
/// the index of a member-topic pair, while `IncreaseLoad` and `DecreaseLoad` hold the index of a
/// member.
#[derive(Clone, Copy)]
enum ResidualEdge {
    /// An edge from a member to a topic: the member releases a partition.
    Release(usize),
    /// An edge from a topic to a member: the member receives a partition.
    Receive(usize),
    /// An edge from a member to the sink, which increases the member's load by one.
    IncreaseLoad(usize),
    /// An edge from the sink to a member, which decreases the member's load by one.
    DecreaseLoad(usize),
}

/// A Bellman-Ford search that starts from all nodes simultaneously. Any cycle in the resulting
/// parent pointers has negative cost.
struct NegativeCycleSearch<'a> {
    flow: &'a FlowNetwork,
    /// For each node, the cost of the cheapest known path and the last edge of that path. The
    /// member nodes come first, followed by the topic nodes and the sink.
    nodes: Vec<(i64, Option<ResidualEdge>)>,
}

impl<'a> NegativeCycleSearch<'a> {
    fn new(flow: &'a FlowNetwork) -> Self {
        Self { flow, nodes: vec![(0, None); flow.loads.len() + flow.topics.len() + 1] }
    }

    fn negative_cycle(mut self, work: &mut usize) -> Option<Vec<ResidualEdge>> {
        loop {
            let mut has_relaxed = false;
            for (index, pair) in self.flow.pairs.iter().enumerate() {
                // Releasing a previously owned partition counts as a move and costs 1. Returning a
                // partition to its previous owner undoes a move and costs -1.
                if pair.count > 0 {
                    has_relaxed |= self
                        .relax(ResidualEdge::Release(index), i64::from(pair.count <= pair.owned));
                }
                has_relaxed |=
                    self.relax(ResidualEdge::Receive(index), -i64::from(pair.count < pair.owned));
            }
            for (member, load) in self.flow.loads.iter().enumerate() {
                // The sum of squared loads grows by (load + 1)² - load² or shrinks by load² -
                // (load - 1)².
                has_relaxed |= self.relax(
                    ResidualEdge::IncreaseLoad(member),
                    IMBALANCE_WEIGHT * (2 * i64::from(*load) + 1),
                );
                if *load > 0 {
                    has_relaxed |= self.relax(
                        ResidualEdge::DecreaseLoad(member),
                        -IMBALANCE_WEIGHT * (2 * i64::from(*load) - 1),
                    );
                }
            }
            *work += 2 * (self.flow.pairs.len() + self.flow.loads.len());
            if !has_relaxed || *work >= WORK_MAX {
                return None;
            }
            if let Some(cycle) = self.cycle_of_parents() {
                return Some(cycle);
            }
        }
    }

    fn endpoints(&self, edge: ResidualEdge) -> (usize, usize) {
        let members = self.flow.loads.len();
        let sink = members + self.flow.topics.len();
        match edge {
            ResidualEdge::Release(index) => {
                let pair = self.flow.pair(index);
                (pair.member, members + pair.topic)
            }
            ResidualEdge::Receive(index) => {
                let pair = self.flow.pair(index);
                (members + pair.topic, pair.member)
            }
            ResidualEdge::IncreaseLoad(member) => (member, sink),
            ResidualEdge::DecreaseLoad(member) => (sink, member),
        }
    }

    fn relax(&mut self, edge: ResidualEdge, cost: i64) -> bool {
        let (from, to) = self.endpoints(edge);
        let Some((reached, _)) = self.nodes.get(from).copied() else { return false };
        match self.nodes.get_mut(to) {
            Some(node) if reached + cost < node.0 => {
                *node = (reached + cost, Some(edge));
                true
            }
            Some(_) | None => false,
        }
    }

    /// Searches for a cycle by following the parent pointers from every node, visiting each node
    /// once.
    fn cycle_of_parents(&self) -> Option<Vec<ResidualEdge>> {
        let mut seen_from = vec![usize::MAX; self.nodes.len()];
        for start in 0..self.nodes.len() {
            let mut node = start;
            while let Some((_, Some(edge))) = self.nodes.get(node) {
                let seen = seen_from.get_mut(node)?;
                if *seen == start {
                    return Some(self.cycle_through(node));
                }
                // An earlier traversal already visited this node without finding a cycle.
                if *seen != usize::MAX {
                    break;
                }
                *seen = start;
                node = self.endpoints(*edge).0;
            }
        }
        None
    }

    fn cycle_through(&self, last: usize) -> Vec<ResidualEdge> {
        let mut cycle = Vec::new();
        let mut node = last;
        while let Some((_, Some(edge))) = self.nodes.get(node) {
            cycle.push(*edge);
            node = self.endpoints(*edge).0;
            if node == last {
                break;
            }
        }
        cycle
    }
}
