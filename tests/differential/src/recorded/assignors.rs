//! Generates the rebalances of a classic group for `AssignorReplay.java`.

use std::collections::BTreeMap;
use std::sync::Arc;

use tribunal_core::client::assignor::AssignorMember;
use tribunal_core::config::Strategy;
use tribunal_core::protocol::{NamedPartition, Subscription};
use tribunal_kafka::client::assignor::assign;

use super::{Input, Sequence, join};
use crate::random::Random;
use crate::session::Observations;

const REBALANCES: usize = 6;

/// Returns rebalances in which members join, leave and change their subscriptions.
pub(super) fn sequence(seed: u64) -> Sequence {
    let mut random = Random::new(seed);
    let (strategy, name) = random.pick(&[
        (Strategy::Range, "range"),
        (Strategy::RoundRobin, "roundrobin"),
        (Strategy::Sticky, "sticky"),
        (Strategy::Sticky, "sticky"),
    ]);
    let topics: BTreeMap<String, u32> =
        ["a", "b", "c", "d"].map(|it| (it.to_owned(), random.pick(&[1, 2, 3, 4, 6, 9]))).into();
    let counts = join(topics.iter().map(|(topic, count)| format!("{topic}:{count}")), ",");
    let text = format!("new assignor={name} topics={counts}");
    let mut inputs = vec![Input { text, observations: Observations::new() }];
    let template = random.pick(&["ab", "{ab|abc}", "{a|b|c|d}{|a|b|c|d}{|a|b|c|d}"]);
    let mut subscriptions = BTreeMap::new();
    let mut owned = BTreeMap::new();
    for _ in 0..REBALANCES {
        for _ in 0..=random.below(3) {
            let id = Arc::new(random.fill("m{1|2|3|4|5|6}"));
            if random.below(4) == 0 && subscriptions.len() > 1 {
                subscriptions.remove(&id);
            } else {
                let letters = random.fill(template);
                let names = topics.keys().filter(|topic| letters.contains(*topic)).cloned();
                subscriptions.insert(id, names.collect::<Vec<_>>());
            }
        }
        let mut members = Vec::new();
        for (id, topics) in &subscriptions {
            let owned = owned.remove(id).unwrap_or_default();
            let subscription =
                Subscription { topics: topics.clone(), owned, generation: 1, rack: None };
            members.push(AssignorMember { member: Arc::clone(id), instance: None, subscription });
        }
        owned = assign(strategy, &members, &topics);
        let mut observations = Observations::new();
        for (id, partitions) in &owned {
            // Hash order decides which partitions a sticky assignor moves, but not how many.
            let (field, value) = match strategy {
                Strategy::Sticky => ("count", partitions.len().to_string()),
                _ => ("partitions", list(partitions)),
            };
            observations.insert(format!("{id}/{field}"), value);
        }
        let fields = members.iter().map(|AssignorMember { member, subscription, .. }| {
            format!("{member}={}/{}", subscription.topics.join(","), list(&subscription.owned))
        });
        inputs.push(Input { text: format!("assign {}", join(fields, " ")), observations });
    }
    inputs
}

fn list(partitions: &[NamedPartition]) -> String {
    join(partitions, ",")
}
