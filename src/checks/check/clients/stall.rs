//! Detects standalone consumers that have stopped reading although more records are available.
//!
//! No other check detects a stalled consumer, because a stalled consumer skips no records. This
//! test is part of `converges`.

use tribunal_model::sorted::SortedMap;

use crate::check::ViolationKind;
use crate::check::finding::CheckContext;
use crate::check::list::Shared;
use crate::check::shared::disruptions::Dependencies;
use crate::check::shared::ledger::PartitionLedger;
use crate::check::shared::stalls::Stall;
use crate::check::violation::Detection;
use tribunal_model::event::{
    ApiKey, ClientFact, Event, Fact, MessageFacts, NetworkFact, WorldFact,
};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_model::time::{Duration, Instant};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct StallDetector {
    consumers: SortedMap<ProcessId, ConsumerProgress>,
}

#[derive(Clone, Debug, Default)]
struct ConsumerProgress {
    /// The consumer's next offset in each partition.
    positions: SortedMap<TopicPartition, Offset>,
    /// The last time that the consumer made progress in any partition. A backlog in one partition
    /// can delay the other partitions.
    last_progress_at: Instant,
}

impl ConsumerProgress {
    /// Counts a Fetch response as progress if it shows that the consumer has moved past offsets
    /// without a readable record. No poll reports such offsets.
    fn observe_fetch(&mut self, response: &MessageFacts, at: Instant, shared: Shared<'_>) {
        if let Some((partition, base)) = response.partition.zip(response.offset)
            && let Some(position) = self.positions.get_mut(&partition).filter(|it| **it < base)
            && let Some(ledger) = shared.ledger.partition(partition)
            && base < ledger.committed_end()
            && !(position.0..base.0).any(|offset| ledger.is_readable(Offset(offset)))
        {
            *position = base;
            self.last_progress_at = at;
        }
    }
}

impl StallDetector {
    pub(in crate::check) fn observes(fact: &Fact) -> bool {
        match fact {
            Fact::Client(fact) => matches!(
                fact,
                ClientFact::PositionSet { .. }
                    | ClientFact::PollReturned { .. }
                    | ClientFact::RecordProcessed { .. }
                    | ClientFact::ReadFailed { .. }
                    | ClientFact::TruncationDetected { .. }
            ),
            Fact::World(fact) => {
                fact.is_end_of_process() || matches!(fact, WorldFact::ProcessResumed {})
            }
            Fact::Network(NetworkFact::MessageSent { to: ProcessId::Client(_), message }) => {
                message.api == ApiKey::Fetch && message.batches > 0
            }
            _ => false,
        }
    }

    pub(in crate::check) fn observe(&mut self, event: &Event, shared: Shared<'_>) {
        if let Fact::Network(NetworkFact::MessageSent { to, message }) = &event.fact {
            if let Some(consumer) = self.consumers.get_mut(to) {
                consumer.observe_fetch(message, event.at, shared);
            }
            return;
        }
        if !shared.guarantees.steady_readers.contains(&event.process) {
            return;
        }
        let consumer = self.consumers.entry(event.process).or_default();
        consumer.last_progress_at = event.at;
        match &event.fact {
            Fact::Client(ClientFact::PositionSet { partition, offset, .. }) => {
                consumer.positions.insert(*partition, *offset);
            }
            Fact::Client(ClientFact::PollReturned { poll }) => {
                consumer.positions.insert(poll.partition, poll.position);
            }
            // After a read error or a detected truncation, the application must choose a new
            // position itself.
            Fact::Client(
                ClientFact::ReadFailed { partition, .. }
                | ClientFact::TruncationDetected { partition, .. },
            ) => {
                consumer.positions.remove(partition);
            }
            Fact::World(fact) if fact.is_end_of_process() => consumer.positions.clear(),
            _ => {}
        }
    }

    /// Returns the consumers that have a readable record available but have made no progress for
    /// half of `heal-time`.
    pub(in crate::check) fn stalled(
        &self,
        ctx: CheckContext<'_>,
        shared: Shared<'_>,
        is_quiet: bool,
    ) -> Vec<Stall> {
        let (now, timeout) = (ctx.event.at, Duration(shared.guarantees.heal_time.0 / 2));
        let mut stalls = Vec::new();
        for (process, consumer) in self
            .consumers
            .iter()
            .filter(|(_, consumer)| now.since(consumer.last_progress_at) >= timeout)
        {
            let is_read_committed = shared.guarantees.read_committed.contains(process);
            stalls.extend(consumer.positions.iter().filter_map(|(partition, position)| {
                let ledger = shared.ledger.partition(*partition)?;
                let end = readable_end(ledger, is_read_committed, is_quiet.then_some(now))?;
                let unread =
                    (position.0..end.0).map(Offset).find(|offset| ledger.is_readable(*offset))?;
                let (name, location_text) =
                    (ctx.names.process(*process), ctx.names.location(*partition, unread));
                let detail = format!(
                    "{name} has read nothing since {}, although {location_text} is available",
                    consumer.last_progress_at
                );
                let detection = Detection::new(
                    ViolationKind("stalled-consumer"),
                    Some(ledger.position(unread)),
                    detail,
                )
                .for_process(*process);
                Some(Stall::new(
                    shared,
                    detection,
                    Dependencies::new(shared, &[*partition], &[*process]),
                    position.0,
                ))
            }));
        }
        stalls
    }
}

/// Returns the offset up to which the leader lets a consumer read. Returns `None` if there is no
/// leader, or if the log has grown shortly before `now`, because a transaction marker may have just
/// made the records visible.
fn readable_end(
    ledger: &PartitionLedger,
    is_read_committed: bool,
    now: Option<Instant>,
) -> Option<Offset> {
    let (leader, _) = ledger.newest_leader.filter(|_| !ledger.is_deleted)?;
    let leader = ledger.replica(leader).filter(|leader| {
        now.is_none_or(|now| ledger.recent_ends.delayed_end(now, leader.end()) == leader.end())
    })?;
    let open = ledger.transactions.open().map(|(_, first)| first).filter(|_| is_read_committed);
    open.chain([leader.high_watermark]).min()
}
