//! Consumers without a group that have stopped reading although there is more. No other check sees one: it skips nothing.
//!
//! Called by: `converges`, when the cluster itself has come to rest.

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
    readers: SortedMap<ProcessId, Progress>,
}

#[derive(Clone, Debug, Default)]
struct Progress {
    /// The next offset that it reads of each partition.
    positions: SortedMap<TopicPartition, Offset>,
    /// When it last got anywhere, in any partition: one with a backlog keeps the others waiting.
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
            // Its application has been told, and has to decide where it goes on.
            Fact::Client(ClientFact::ReadFailed { partition, .. } | ClientFact::TruncationDetected { partition, .. }) => {
                reader.positions.remove(partition);
            }
            Fact::World(fact) if fact.is_end_of_process() => reader.positions.clear(),
            _ => {}
        }
    }

    /// The first reader that has not moved for half of a `heal-time`, with a record that waits for it.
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
                let detail = format!("{name} has read nothing since {}, although {what} waits for it", reader.moved_at);
                Some((Place::new(*partition, waiting), detail))
            })
        })
    }
}

/// How far the leader lets a consumer read. `None` without a leader, and for a log that has just grown: a marker may have released its
/// records only now.
fn readable_end(ledger: &PartitionLedger, is_committed_only: bool, now: Instant) -> Option<Offset> {
    let (leader, _) = ledger.newest_leader.filter(|_| !ledger.is_deleted)?;
    let leader = ledger.copy(leader).filter(|leader| ledger.pace.settled_end(now, leader.end()) == leader.end())?;
    let open = ledger.transactions.open().map(|(_, first)| first).filter(|_| is_committed_only);
    open.chain([leader.high_watermark]).min()
}
