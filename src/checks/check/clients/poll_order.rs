//! `poll-order`: a consumer reads each partition in offset order.
//!
//! A consumer must not read an offset twice or read below its position. The check starts again from
//! the new position after a seek, an offset reset (`auto.offset.reset`) or a log truncation
//! (KIP-320).
//!
//! The check fails at a `PollReturned` event that returns a record below the consumer's position.
//! The check is not exercised if no record was read.

use tribunal_model::sorted::SortedMap;

use crate::check::finding::{CheckContext, Finding};
use crate::check::list::{Check, RunEnd, Shared};
use crate::check::{CheckText, LogPosition, ViolationKind};
use tribunal_model::event::{ClientFact, Fact, PollFacts};
use tribunal_model::ids::{Offset, ProcessId, TopicPartition};

#[derive(Clone, Debug, Default)]
pub(in crate::check) struct PollOrder {
    positions: SortedMap<(ProcessId, TopicPartition), Offset>,
    finding: Finding,
}

impl PollOrder {
    fn evaluate(&mut self, ctx: CheckContext<'_>, poll: &PollFacts) {
        let position = self.positions.entry((ctx.event.process, poll.partition)).or_default();
        if !poll.records.is_empty() {
            self.finding.count_case();
        }
        let mut expected = *position;
        for record in &poll.records {
            if record.offset < expected {
                let name = ctx.names.process(ctx.event.process);
                let location = ctx.names.location(poll.partition, record.offset);
                let detail = format!(
                    "{name} read {location}, although its position was already at offset \
                     {expected}"
                );
                self.finding.violate(
                    ctx,
                    ViolationKind("read-before-position"),
                    Some(LogPosition::new(poll.partition, record.offset)),
                    detail,
                );
            }
            expected = record.offset.next().max(expected);
        }
        // The position also advances past offsets whose records were removed by compaction.
        *position = poll.position.max(expected);
    }
}

impl Check for PollOrder {
    const INFO: CheckText = CheckText {
        sentence: "A consumer reads each partition in offset order.",
        needs: "polls that returned records",
        unexercised: "no poll returned records",
        advisory: false,
    };

    fn observes(fact: &Fact) -> bool {
        matches!(
            fact,
            Fact::World(_)
                | Fact::Client(ClientFact::PositionSet { .. } | ClientFact::PollReturned { .. })
        )
    }

    fn observe(&mut self, ctx: CheckContext<'_>, shared: Shared<'_>) {
        let consumer = ctx.event.process;
        match &ctx.event.fact {
            Fact::Client(ClientFact::PositionSet { partition, offset, .. }) => {
                self.positions.insert((consumer, *partition), *offset);
                if shared.recreated_topics.is_empty() {
                    return;
                }
                // A position belongs to a topic's name, and stale metadata can return an earlier ID.
                for earlier in shared.deleted_namesakes(*partition) {
                    self.positions.insert((consumer, earlier), *offset);
                }
            }
            Fact::Client(ClientFact::PollReturned { poll }) => self.evaluate(ctx, poll),
            // A restarted consumer starts with new positions.
            Fact::World(fact) if fact.is_end_of_process() => {
                self.positions.retain(|(process, _), _| *process != consumer);
            }
            _ => {}
        }
    }

    fn finish(self, _end: &RunEnd<'_>) -> Finding {
        self.finding
    }
}
