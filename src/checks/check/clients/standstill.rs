//! Detects standalone consumers that have stopped reading although more records are available.
//!
//! No other check detects a stalled consumer, because a stalled consumer skips no records. `converges` runs this test after the
//! cluster itself has converged.

use tribunal_model::sorted::SortedMap;

use crate::check::Place;
use crate::check::finding::CheckContext;
use crate::check::list::Shared;
use crate::check::shared::ledger::PartitionLedger;
use tribunal_model::event::{ClientFact, Event, Fact, WorldFact};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};
use tribunal_model::time::{Duration, Instant};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct Standstill {
    readers: SortedMap<ProcessId, ConsumerProgress>,
}

#[derive(Clone, Debug, Default)]
struct ConsumerProgress {
    /// The consumer's next offset in each partition.
    positions: SortedMap<TopicPartition, Offset>,
    /// The last time that the consumer made progress in any partition. A backlog in one partition can delay the other partitions.
    moved_at: Instant,
}

impl Standstill {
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
            Fact::World(fact) => fact.is_end_of_process() || matches!(fact, WorldFact::ProcessResumed {}),
            _ => false,
        }
    }

    pub(in crate::check) fn observe(&mut self, event: &Event) {
        let reader = self.readers.entry(event.process).or_default();
        reader.moved_at = event.at;
        match &event.fact {
            Fact::Client(ClientFact::PositionSet { partition, offset, .. }) => {
                reader.positions.insert(*partition, *offset);
            }
            Fact::Client(ClientFact::PollReturned { poll }) => {
                reader.positions.insert(poll.partition, poll.position);
            }
            // After a read error or a detected truncation, the application must choose a new position itself.
            Fact::Client(ClientFact::ReadFailed { partition, .. } | ClientFact::TruncationDetected { partition, .. }) => {
                reader.positions.remove(partition);
            }
            Fact::World(fact) if fact.is_end_of_process() => reader.positions.clear(),
            _ => {}
        }
    }

    /// Returns the first consumer that has a readable record available but has made no progress for half of `heal-time`.
    pub(in crate::check) fn first(&self, ctx: CheckContext<'_>, shared: Shared<'_>) -> Option<(Place, String)> {
        let (now, patience) = (ctx.event.at, Duration(shared.promises.heal_time.0 / 2));
        let mut still = self.readers.iter().filter(|(_, reader)| now.since(reader.moved_at) >= patience);
        still.find_map(|(process, reader)| {
            let is_committed_only = shared.promises.read_committed.contains(process);
            reader.positions.iter().find_map(|(partition, position)| {
                let ledger = shared.ledger.partition(*partition)?;
                let end = readable_end(ledger, is_committed_only, now)?;
                let waiting = (position.0..end.0).map(Offset).find(|offset| ledger.is_readable(*offset))?;
                let (name, what) = (ctx.names.process(*process), ctx.names.place(*partition, waiting));
                let detail = format!("{name} has read nothing since {}, although {what} is available", reader.moved_at);
                Some((Place::new(*partition, waiting), detail))
            })
        })
    }
}

/// Returns the offset up to which the leader lets a consumer read. Returns `None` if there is no leader, or if the log has grown
/// recently, because a transaction marker may have just made the records visible.
fn readable_end(ledger: &PartitionLedger, is_committed_only: bool, now: Instant) -> Option<Offset> {
    let (leader, _) = ledger.newest_leader.filter(|_| !ledger.is_deleted)?;
    let leader = ledger.copy(leader).filter(|leader| ledger.pace.settled_end(now, leader.end()) == leader.end())?;
    let open = ledger.transactions.open().map(|(_, first)| first).filter(|_| is_committed_only);
    open.chain([leader.high_watermark]).min()
}
