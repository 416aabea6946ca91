//! The faults of links: cut, loss, delay and duplication. Any number may overlap. All that match a message apply to it, and the
//! first that drops it is named in the event.

use std::sync::Arc;
use tribunal_model::sorted::SortedSet;

use crate::event::FaultIndex;
use crate::scenario::MessageSpec;
use crate::sim::process::ProcessIndex;
use crate::time::Duration;

#[derive(Clone, Debug)]
pub(in crate::sim) struct LinkFault {
    pub fault: FaultIndex,
    /// The senders.
    pub from: SortedSet<ProcessIndex>,
    /// The receivers.
    pub to: SortedSet<ProcessIndex>,
    /// Whether it applies to messages from `to` to `from` as well.
    pub is_both_ways: bool,
    /// The messages that it applies to; `None`: all.
    pub only: Option<MessageSpec>,
    pub effect: LinkEffect,
}

/// What happens to the messages of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::sim) enum LinkEffect {
    Cut,
    /// How many in a million are lost.
    Loss(u32),
    /// By the first time, and for each message by another one up to the second.
    Delay(Duration, Duration),
    /// How many requests in a million arrive twice.
    Duplicate(u32),
}

/// The link faults in force. Clones of a world share them.
#[derive(Clone, Debug, Default)]
pub(in crate::sim) struct LinkFaults(Arc<Vec<LinkFault>>);

/// What the faults in force do to one message, besides cuts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::sim) struct MessageFaults {
    /// The fault with the highest probability of loss, and that in parts per million.
    pub loss: Option<(FaultIndex, u32)>,
    /// The first fault that delays it, and the sum of all delays.
    pub delay: Option<(FaultIndex, Duration)>,
    /// How much longer the delay may be.
    pub jitter: Duration,
    /// The fault with the highest probability of duplication, and that in parts per million.
    pub duplicate: Option<(FaultIndex, u32)>,
}

impl LinkFault {
    fn holds(&self, from: ProcessIndex, to: ProcessIndex) -> bool {
        let is_along = self.from.contains(&from) && self.to.contains(&to);
        is_along || (self.is_both_ways && self.from.contains(&to) && self.to.contains(&from))
    }

    /// Every link that it applies to, as sender and receiver, in order.
    pub(in crate::sim) fn links(&self) -> SortedSet<(ProcessIndex, ProcessIndex)> {
        let pairs = self.from.iter().flat_map(|from| self.to.iter().map(|to| (*from, *to))).filter(|(from, to)| from != to);
        pairs.flat_map(|(from, to)| [Some((from, to)), self.is_both_ways.then_some((to, from))]).flatten().collect()
    }
}

impl LinkFaults {
    pub(in crate::sim) fn begin(&mut self, link_fault: LinkFault) {
        Arc::make_mut(&mut self.0).push(link_fault);
    }

    /// Ends what a fault does to links, and returns it.
    pub(in crate::sim) fn end(&mut self, fault: FaultIndex) -> Option<LinkFault> {
        let index = self.0.iter().position(|link_fault| link_fault.fault == fault)?;
        Some(Arc::make_mut(&mut self.0).remove(index))
    }

    /// The fault that cuts a link.
    pub(in crate::sim) fn cut(&self, from: ProcessIndex, to: ProcessIndex) -> Option<FaultIndex> {
        self.0.iter().find(|other| other.effect == LinkEffect::Cut && other.holds(from, to)).map(|cut| cut.fault)
    }

    /// What faults do to a message on a link that is not cut. `message` is `None` for a reset.
    #[inline]
    pub(in crate::sim) fn for_message(&self, from: ProcessIndex, to: ProcessIndex, message: Option<MessageSpec>) -> MessageFaults {
        let mut faults = MessageFaults::default();
        for LinkFault { fault, effect, only, .. } in self.0.iter().filter(|link_fault| link_fault.holds(from, to)) {
            // A reset belongs to no API, so a fault for one kind of message does not apply to it.
            if only.is_some() && *only != message {
                continue;
            }
            // One draw decides about the message, and its event names one fault. So probabilities are not added: the highest
            // counts, and of equal ones the first.
            let likelier = |old: Option<(FaultIndex, u32)>, ppm| old.filter(|(_, old)| *old >= ppm).or(Some((*fault, ppm)));
            match *effect {
                LinkEffect::Cut => {}
                LinkEffect::Loss(ppm) => faults.loss = likelier(faults.loss, ppm),
                LinkEffect::Duplicate(ppm) => faults.duplicate = likelier(faults.duplicate, ppm),
                LinkEffect::Delay(by, jitter) => {
                    let (first, sum) = faults.delay.unwrap_or((*fault, Duration::ZERO));
                    faults.delay = Some((first, sum.plus(by)));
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
    use crate::event::ApiKey;

    fn link_fault(fault: u16, from: &[usize], to: &[usize], is_both_ways: bool, effect: LinkEffect) -> LinkFault {
        let to_set = |indexes: &[usize]| indexes.iter().copied().map(ProcessIndex::new).collect();
        LinkFault { fault: FaultIndex(fault), from: to_set(from), to: to_set(to), is_both_ways, only: None, effect }
    }

    #[test]
    fn overlapping_cuts_compose() {
        let (a, b, c) = (ProcessIndex::new(0), ProcessIndex::new(1), ProcessIndex::new(2));
        let mut faults = LinkFaults::default();
        faults.begin(link_fault(0, &[0], &[1, 2], true, LinkEffect::Cut));
        faults.begin(link_fault(1, &[1], &[0], false, LinkEffect::Cut));
        assert_eq!(faults.cut(c, a), Some(FaultIndex(0)));
        assert_eq!(faults.end(FaultIndex(0)).map(|ended| ended.links().len()), Some(4));
        assert_eq!((faults.cut(b, a), faults.cut(a, b)), (Some(FaultIndex(1)), None), "the second cut still applies, one way");
    }

    #[test]
    fn delays_add_up_and_the_likelier_loss_counts() {
        let mut faults = LinkFaults::default();
        faults.begin(link_fault(0, &[0], &[1], false, LinkEffect::Delay(Duration(5), Duration::ZERO)));
        faults.begin(link_fault(1, &[0], &[1], true, LinkEffect::Delay(Duration(7), Duration(2))));
        faults.begin(link_fault(2, &[0], &[1], false, LinkEffect::Loss(10)));
        faults.begin(link_fault(3, &[0], &[1], false, LinkEffect::Loss(20)));
        let message = faults.for_message(ProcessIndex::new(0), ProcessIndex::new(1), None);
        assert_eq!((message.delay, message.jitter), (Some((FaultIndex(0), Duration(12))), Duration(2)));
        assert_eq!(message.loss, Some((FaultIndex(3), 20)));
        assert_eq!(faults.for_message(ProcessIndex::new(1), ProcessIndex::new(0), None).delay, Some((FaultIndex(1), Duration(7))));
    }

    #[test]
    fn a_loss_of_one_kind_of_message_leaves_the_others_alone() {
        let vote = MessageSpec { api: ApiKey::Vote, is_response: false };
        let mut faults = LinkFaults::default();
        faults.begin(LinkFault { only: Some(vote), ..link_fault(0, &[0], &[1], false, LinkEffect::Loss(10)) });
        let loss = |message| faults.for_message(ProcessIndex::new(0), ProcessIndex::new(1), message).loss;
        assert_eq!(loss(Some(vote)), Some((FaultIndex(0), 10)));
        assert_eq!(loss(Some(MessageSpec { is_response: true, ..vote })), None);
        assert_eq!(loss(None), None, "a reset belongs to no API");
    }
}
