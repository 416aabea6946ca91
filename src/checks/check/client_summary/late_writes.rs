//! Tracks records that were stored after their producer had abandoned the attempt. The operating
//! system retransmits data that a producer wrote before closing a connection, and Kafka still
//! processes those requests. If the producer is idempotent, the broker recognizes a late attempt as
//! a duplicate. Otherwise, the broker stores the records again.

use tribunal_model::event::{ConnectionNumber, Event, NetworkFact};
use tribunal_model::ids::{ProcessId, Step};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::{Duration, Instant};

/// The records from one producer that were stored after the producer had closed its connection.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LateRecords {
    pub records: u64,
    /// The longest time between the closing of a connection and a late write.
    pub max_delay: Duration,
}

#[derive(Clone, Debug, Default)]
pub(super) struct LateWrites {
    /// The times at which clients closed their connections.
    closed_at: SortedMap<ConnectionNumber, Instant>,
    /// The step, client and delay of the most recent request that arrived after its connection was
    /// closed.
    last_late_request: Option<(Step, ProcessId, Duration)>,
    producers: SortedMap<ProcessId, LateRecords>,
}

impl LateWrites {
    #[inline(always)]
    pub(super) fn observe(&mut self, event: &Event, fact: &NetworkFact) {
        match fact {
            NetworkFact::ConnectionClosed { connection, .. }
                if matches!(event.process, ProcessId::Client(_)) =>
            {
                self.closed_at.insert(*connection, event.at);
            }
            // Skip messages between brokers, which make up most of the traffic.
            NetworkFact::MessageDelivered {
                connection, from: from @ ProcessId::Client(_), ..
            } => {
                if let Some(closed_at) = self.closed_at.get(connection) {
                    self.last_late_request = Some((event.step, *from, event.at.since(*closed_at)));
                }
            }
            _ => {}
        }
    }

    /// Counts appended records as late if the Produce request arrived after the producer had closed
    /// its connection.
    pub(super) fn append(&mut self, event: &Event, records: usize) {
        let Some((_, producer, delay)) =
            self.last_late_request.filter(|(arrival, ..)| *arrival == event.trail.cause)
        else {
            return;
        };
        let stats = self.producers.entry(producer).or_default();
        stats.records += records as u64;
        stats.max_delay = stats.max_delay.max(delay);
    }

    pub(super) fn for_producer(&self, producer: ProcessId) -> LateRecords {
        self.producers.get(&producer).copied().unwrap_or_default()
    }
}
