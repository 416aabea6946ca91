//! Says whether Kafka delivered an input twice, which is the usual reason for a wrong final state.

use std::collections::BTreeMap;

use tribunal_core::event::{ClientFact, Event, Fact, GroupFact, counted};
use tribunal_core::ids::{Offset, TopicPartition};

#[derive(Default)]
struct Progress {
    fetched: Offset,
    committed: Offset,
}

pub(super) fn describe(events: &[Event]) -> String {
    let mut partitions = BTreeMap::<TopicPartition, Progress>::new();
    let mut first = None;
    let mut count = 0;
    for event in events {
        match &event.fact {
            Fact::Group(GroupFact::OffsetCommitted { partition, offset, .. }) => {
                partitions.entry(*partition).or_default().committed = *offset;
            }
            Fact::Client(ClientFact::RecordsFetched { partition, from, to, .. }) => {
                let progress = partitions.entry(*partition).or_default();
                // A fetch returns whole batches, and the consumer discards the committed records.
                let repeated = progress.committed.max(*from)..progress.fetched.min(*to);
                if !repeated.is_empty() {
                    count += repeated.end.since(repeated.start);
                    first.get_or_insert(event.at);
                }
                progress.fetched = progress.fetched.max(*to);
            }
            _ => {}
        }
    }
    match first {
        None => "no uncommitted input was redelivered".to_owned(),
        Some(at) => format!(
            "Kafka redelivered {}, first at {at}, so check how the application handles an input \
             that it has already seen",
            counted(count, "uncommitted input")
        ),
    }
}
