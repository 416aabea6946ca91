//! The view of the network. For each one-way link between two processes, the view tracks the
//! messages in flight, the latest latency and any failure that blocks messages.
//!
//! Invariant: a message is in flight from the moment it is sent until it arrives or is dropped.
//! Each message in flight is counted once, regardless of how many events it causes on the way.

use std::sync::Arc;

use tribunal_model::event::{DropReason, Event, NetworkFact};
use tribunal_model::ids::{ProcessId, Step};
use tribunal_model::time::Instant;

use super::found_or_insert;

/// A one-way link between two processes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LinkView {
    pub from: ProcessId,
    pub to: ProcessId,
    /// The number of active link failures.
    pub cuts: u32,
    /// The number of messages in flight.
    pub in_flight: u32,
    /// The number of in-flight messages that are waiting for TCP to retransmit a lost message.
    pub waiting: u32,
    /// The latency of the last message that arrived, in µs.
    pub latency_us: Option<u64>,
    /// The number of lost messages.
    pub lost: u32,
    /// The state of the most recent message.
    pub last: LastMessage,
}

/// The state of the most recent message on a link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LastMessage {
    /// The message has just been sent, or it arrived with normal latency.
    #[default]
    Fine,
    /// The message was lost for a reason other than a link failure or a missing receiver.
    Lost,
    /// The message was delayed.
    Delayed,
}

/// A message in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct MessageInFlight {
    sent: Step,
    at: Instant,
    from: ProcessId,
    to: ProcessId,
    copies: u8,
    is_waiting: bool,
}

/// All links that have carried a message or had a failure.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Links {
    /// The links, sorted by sender and then by receiver.
    links: Arc<Vec<LinkView>>,
    /// The messages in flight, in the order in which they were sent.
    in_flight: Arc<Vec<MessageInFlight>>,
}

impl Links {
    /// Returns a one-way link, or `None` if the link has had no messages and no failures.
    pub(super) fn get(&self, from: ProcessId, to: ProcessId) -> Option<&LinkView> {
        let index =
            self.links.binary_search_by_key(&(from, to), |link| (link.from, link.to)).ok()?;
        self.links.get(index)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &LinkView> {
        self.links.iter()
    }

    fn link_mut(&mut self, from: ProcessId, to: ProcessId) -> &mut LinkView {
        let links = Arc::make_mut(&mut self.links);
        let found = links.binary_search_by_key(&(from, to), |link| (link.from, link.to));
        let (latency_us, last) = (None, LastMessage::Fine);
        found_or_insert(found, links, || LinkView {
            from,
            to,
            cuts: 0,
            in_flight: 0,
            waiting: 0,
            latency_us,
            lost: 0,
            last,
        })
    }

    pub(super) fn partition_link(&mut self, from: ProcessId, to: ProcessId) {
        let link = self.link_mut(from, to);
        link.cuts = link.cuts.saturating_add(1);
    }

    pub(super) fn heal(&mut self, from: ProcessId, to: ProcessId) {
        let link = self.link_mut(from, to);
        link.cuts = link.cuts.saturating_sub(1);
    }

    pub(super) fn apply(&mut self, event: &Event, fact: &NetworkFact) {
        match fact {
            NetworkFact::MessageSent { to, .. } => {
                let (from, to) = (event.process, *to);
                let pending = MessageInFlight {
                    sent: event.step,
                    at: event.at,
                    from,
                    to,
                    copies: 1,
                    is_waiting: false,
                };
                Arc::make_mut(&mut self.in_flight).push(pending);
                let link = self.link_mut(from, to);
                link.in_flight = link.in_flight.saturating_add(1);
                // Reset the delayed state, because a separate event will report any delay of the
                // new message.
                if link.last == LastMessage::Delayed {
                    link.last = LastMessage::Fine;
                }
            }
            NetworkFact::MessageDelivered { sent, .. } => {
                let Some(pending) = self.remove_in_flight(*sent) else { return };
                let link = self.link_mut(pending.from, pending.to);
                link.latency_us = Some(event.at.since(pending.at).0);
                if link.last == LastMessage::Lost {
                    link.last = LastMessage::Fine;
                }
            }
            NetworkFact::MessageDropped { sent, why: reason, .. } => {
                let Some(pending) = self.remove_in_flight(*sent) else { return };
                let link = self.link_mut(pending.from, pending.to);
                match reason {
                    DropReason::Loss | DropReason::Silenced | DropReason::Forgotten => {
                        (link.lost, link.last) = (link.lost.saturating_add(1), LastMessage::Lost);
                    }
                    // The link failure is displayed separately, so the message does not need to be
                    // flagged.
                    DropReason::Cut => link.lost = link.lost.saturating_add(1),
                    // The receiver or the connection no longer existed, so the link itself did not
                    // lose the message.
                    DropReason::DeadPeer
                    | DropReason::Closed
                    | DropReason::SenderDied
                    | DropReason::Disconnected => {}
                }
            }
            // A message that is waiting for retransmission is still in flight and will arrive late.
            NetworkFact::MessageHeld { sent, why: reason, .. } => {
                let Some(pending) = self.in_flight_mut(*sent) else { return };
                let was_waiting = std::mem::replace(&mut pending.is_waiting, true);
                let (from, to) = (pending.from, pending.to);
                let link = self.link_mut(from, to);
                link.waiting = link.waiting.saturating_add(u32::from(!was_waiting));
                // A link failure is displayed separately, so mark the message as lost only if the
                // link is up.
                if matches!(reason, DropReason::Loss | DropReason::Silenced) && link.cuts == 0 {
                    link.last = LastMessage::Lost;
                }
            }
            NetworkFact::MessageDuplicated { sent, .. } => {
                let Some(pending) = self.in_flight_mut(*sent) else { return };
                pending.copies = pending.copies.saturating_add(1);
                let (from, to) = (pending.from, pending.to);
                let link = self.link_mut(from, to);
                link.in_flight = link.in_flight.saturating_add(1);
            }
            NetworkFact::MessageDelayed { sent, fault, .. } => {
                let Some((from, to)) =
                    self.in_flight_mut(*sent).map(|pending| (pending.from, pending.to))
                else {
                    return;
                };
                self.link_mut(from, to).last =
                    if fault.is_some() { LastMessage::Delayed } else { LastMessage::Fine };
            }
            _ => {}
        }
    }

    fn in_flight_mut(&mut self, sent: Step) -> Option<&mut MessageInFlight> {
        let index = self.in_flight.binary_search_by_key(&sent, |message| message.sent).ok()?;
        Arc::make_mut(&mut self.in_flight).get_mut(index)
    }

    /// Removes one copy of a message from the messages in flight.
    fn remove_in_flight(&mut self, sent: Step) -> Option<MessageInFlight> {
        let index = self.in_flight.binary_search_by_key(&sent, |message| message.sent).ok()?;
        let in_flight = Arc::make_mut(&mut self.in_flight);
        let message = in_flight.get_mut(index)?;
        message.copies = message.copies.saturating_sub(1);
        let removed = *message;
        message.is_waiting = false;
        if removed.copies == 0 {
            in_flight.remove(index);
        }
        let link = self.link_mut(removed.from, removed.to);
        link.in_flight = link.in_flight.saturating_sub(1);
        link.waiting = link.waiting.saturating_sub(u32::from(removed.is_waiting));
        Some(removed)
    }
}
