//! Link faults: network partitions, packet loss, delays and duplication.
//!
//! Any number of link faults can overlap, and every matching fault applies to a message. If a
//! message is dropped, the event identifies the first fault that dropped it.

use std::sync::Arc;
use tribunal_model::sorted::SortedSet;

use crate::process::ProcessIndex;
use tribunal_model::event::FaultIndex;
use tribunal_model::time::Duration;
use tribunal_scenario::MessageSpec;

#[derive(Clone, Debug)]
pub(crate) struct LinkFault {
    pub fault: FaultIndex,
    /// The sending processes.
    pub from: ProcessSet,
    /// The receiving processes.
    pub to: ProcessSet,
    /// Whether the fault also applies in the reverse direction.
    pub is_bidirectional: bool,
    /// The type of message that the fault applies to, or `None` for all messages.
    pub filter: Option<MessageSpec>,
    pub effect: LinkEffect,
}

/// A set of processes, stored as one flag per process index.
#[derive(Clone, Debug)]
pub(crate) struct ProcessSet(Vec<bool>);

impl ProcessSet {
    fn contains(&self, index: ProcessIndex) -> bool {
        self.0.get(index.as_usize()) == Some(&true)
    }

    fn iter(&self) -> impl Iterator<Item = ProcessIndex> {
        (0..self.0.len()).map(ProcessIndex::new).filter(|index| self.contains(*index))
    }
}

impl FromIterator<ProcessIndex> for ProcessSet {
    fn from_iter<T: IntoIterator<Item = ProcessIndex>>(indexes: T) -> Self {
        let members: SortedSet<usize> = indexes.into_iter().map(ProcessIndex::as_usize).collect();
        let end = members.last().map_or(0, |last| last + 1);
        Self((0..end).map(|index| members.contains(&index)).collect())
    }
}

/// The effect of a link fault on messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LinkEffect {
    Partition,
    /// Drops messages with the given probability, in parts per million.
    Loss(u32),
    /// Delays each message by the first duration, plus random jitter of up to the second duration.
    Delay(Duration, Duration),
    /// Duplicates requests with the given probability, in parts per million.
    Duplicate(u32),
    /// Forgets each connection that has been idle for the given time, or every open connection once
    /// (see `transport::idle_connections`).
    Forget(Option<Duration>),
    /// Resets every open connection once.
    Reset,
}

/// The active link faults, which are shared between clones of the simulation.
#[derive(Clone, Debug, Default)]
pub(crate) struct LinkFaults(Arc<Vec<LinkFault>>);

/// The combined effect of the active link faults on one message, excluding network partitions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct MessageFaults {
    /// The fault with the highest loss probability, and that probability in parts per million.
    pub loss: Option<(FaultIndex, u32)>,
    /// The first fault that delays the message, and the sum of all delays.
    pub delay: Option<(FaultIndex, Duration)>,
    /// The maximum random delay to add on top of `delay`.
    pub jitter: Duration,
    /// The fault with the highest duplication probability, and that probability in parts per
    /// million.
    pub duplicate: Option<(FaultIndex, u32)>,
}

impl LinkFault {
    pub(crate) fn applies_to(&self, from: ProcessIndex, to: ProcessIndex) -> bool {
        let matches_direction = self.from.contains(from) && self.to.contains(to);
        matches_direction
            || (self.is_bidirectional && self.from.contains(to) && self.to.contains(from))
    }

    /// Returns the links that the fault cuts, as a sorted set of (sender, receiver) pairs.
    pub(crate) fn blocked_links(&self) -> SortedSet<(ProcessIndex, ProcessIndex)> {
        let senders = self.from.iter().filter(|_| self.effect == LinkEffect::Partition);
        let pairs = senders
            .flat_map(|from| self.to.iter().map(move |to| (from, to)))
            .filter(|(from, to)| from != to);
        pairs
            .flat_map(|(from, to)| [Some((from, to)), self.is_bidirectional.then_some((to, from))])
            .flatten()
            .collect()
    }
}

impl LinkFaults {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether any fault applies to either direction between two processes.
    pub(crate) fn affects(&self, a: ProcessIndex, other: ProcessIndex) -> bool {
        self.0.iter().any(|fault| fault.applies_to(a, other) || fault.applies_to(other, a))
    }

    pub(crate) fn begin(&mut self, link_fault: LinkFault) {
        Arc::make_mut(&mut self.0).push(link_fault);
    }

    /// Removes and returns the link fault with the given index.
    pub(crate) fn end(&mut self, fault: FaultIndex) -> Option<LinkFault> {
        let index = self.0.iter().position(|link_fault| link_fault.fault == fault)?;
        Some(Arc::make_mut(&mut self.0).remove(index))
    }

    /// Returns the fault that blocks all traffic from `from` to `to`, if any.
    pub(crate) fn blocking_fault(
        &self,
        from: ProcessIndex,
        to: ProcessIndex,
    ) -> Option<FaultIndex> {
        self.0
            .iter()
            .find(|other| other.effect == LinkEffect::Partition && other.applies_to(from, to))
            .map(|blocking_fault| blocking_fault.fault)
    }

    /// Returns the fault that forgets a connection between two processes after it has been idle for
    /// `idle`.
    pub(crate) fn expiring_fault(
        &self,
        client: ProcessIndex,
        server: ProcessIndex,
        idle: Duration,
    ) -> Option<FaultIndex> {
        let has_expired = |other: &&LinkFault| {
            matches!(
                other.effect, LinkEffect::Forget(Some(timeout)) if idle > timeout
            )
        };
        self.0
            .iter()
            .filter(has_expired)
            .find(|other| other.applies_to(client, server))
            .map(|other| other.fault)
    }

    /// Returns whether a fault drops every message in at least one direction between two processes.
    pub(crate) fn separates(&self, a: ProcessIndex, other: ProcessIndex) -> bool {
        let mut total = self.0.iter().filter(|fault| {
            matches!(fault.effect, LinkEffect::Partition | LinkEffect::Loss(1_000_000..))
        });
        total.any(|fault| {
            fault.filter.is_none() && (fault.applies_to(a, other) || fault.applies_to(other, a))
        })
    }

    /// Returns the combined effect of the active link faults, other than network partitions, on a
    /// message. `message` is `None` for a connection reset.
    #[inline]
    pub(crate) fn for_message(
        &self,
        from: ProcessIndex,
        to: ProcessIndex,
        message: Option<MessageSpec>,
    ) -> MessageFaults {
        let mut faults = MessageFaults::default();
        for LinkFault { fault, effect, filter, .. } in
            self.0.iter().filter(|link_fault| link_fault.applies_to(from, to))
        {
            // A connection reset has no API key, so faults for a specific message type do not apply
            // to it.
            if filter.is_some() && *filter != message {
                continue;
            }
            // A single random choice decides whether the message is affected, and the resulting
            // event names a single fault. The probabilities of overlapping faults are therefore not
            // summed. The fault with the highest probability applies, and ties go to the first
            // fault.
            let max_probability = |old: Option<(FaultIndex, u32)>, ppm| {
                old.filter(|(_, old)| *old >= ppm).or(Some((*fault, ppm)))
            };
            match *effect {
                LinkEffect::Partition | LinkEffect::Forget(_) | LinkEffect::Reset => {}
                LinkEffect::Loss(ppm) => faults.loss = max_probability(faults.loss, ppm),
                LinkEffect::Duplicate(ppm) => {
                    faults.duplicate = max_probability(faults.duplicate, ppm);
                }
                LinkEffect::Delay(delay, jitter) => {
                    let (first, sum) = faults.delay.unwrap_or((*fault, Duration::ZERO));
                    faults.delay = Some((first, sum.plus(delay)));
                    faults.jitter = faults.jitter.plus(jitter);
                }
            }
        }
        faults
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tribunal_model::event::ApiKey;

    fn link_fault(
        fault: u16,
        from: &[usize],
        to: &[usize],
        is_bidirectional: bool,
        effect: LinkEffect,
    ) -> LinkFault {
        let to_set = |indexes: &[usize]| indexes.iter().copied().map(ProcessIndex::new).collect();
        LinkFault {
            fault: FaultIndex(fault),
            from: to_set(from),
            to: to_set(to),
            is_bidirectional,
            filter: None,
            effect,
        }
    }

    #[test]
    fn overlapping_partitions_compose() {
        let (a, b, c) = (ProcessIndex::new(0), ProcessIndex::new(1), ProcessIndex::new(2));
        let mut faults = LinkFaults::default();
        faults.begin(link_fault(0, &[0], &[1, 2], true, LinkEffect::Partition));
        faults.begin(link_fault(1, &[1], &[0], false, LinkEffect::Partition));
        assert_eq!(faults.blocking_fault(c, a), Some(FaultIndex(0)));
        assert_eq!(faults.end(FaultIndex(0)).map(|ended| ended.blocked_links().len()), Some(4));
        assert_eq!(
            (faults.blocking_fault(b, a), faults.blocking_fault(a, b)),
            (Some(FaultIndex(1)), None),
            "the second, one-way partition still applies"
        );
    }

    #[test]
    fn sums_delays_and_uses_highest_loss() {
        let mut faults = LinkFaults::default();
        faults.begin(link_fault(
            0,
            &[0],
            &[1],
            false,
            LinkEffect::Delay(Duration(5), Duration::ZERO),
        ));
        faults.begin(link_fault(1, &[0], &[1], true, LinkEffect::Delay(Duration(7), Duration(2))));
        faults.begin(link_fault(2, &[0], &[1], false, LinkEffect::Loss(10)));
        faults.begin(link_fault(3, &[0], &[1], false, LinkEffect::Loss(20)));
        let message = faults.for_message(ProcessIndex::new(0), ProcessIndex::new(1), None);
        assert_eq!(
            (message.delay, message.jitter),
            (Some((FaultIndex(0), Duration(12))), Duration(2))
        );
        assert_eq!(message.loss, Some((FaultIndex(3), 20)));
        assert_eq!(
            faults.for_message(ProcessIndex::new(1), ProcessIndex::new(0), None).delay,
            Some((FaultIndex(1), Duration(7)))
        );
    }

    #[test]
    fn filtered_loss_affects_only_matching_messages() {
        let vote = MessageSpec { api: ApiKey::Vote, is_response: false };
        let mut faults = LinkFaults::default();
        faults.begin(LinkFault {
            filter: Some(vote),
            ..link_fault(0, &[0], &[1], false, LinkEffect::Loss(10))
        });
        let loss =
            |message| faults.for_message(ProcessIndex::new(0), ProcessIndex::new(1), message).loss;
        assert_eq!(loss(Some(vote)), Some((FaultIndex(0), 10)));
        assert_eq!(loss(Some(MessageSpec { is_response: true, ..vote })), None);
        assert_eq!(loss(None), None, "a reset belongs to no API");
    }
}
