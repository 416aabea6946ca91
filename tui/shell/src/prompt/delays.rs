//! Explains what a slow command was waiting for, based on the cluster's events during the command.

use std::collections::BTreeMap;

use tribunal::event::{ControllerFact, Event, Fact, GroupFact, LeaveReason, ReplicaFact, is_internal};
use tribunal::ids::{BrokerSet, ProcessId, TopicPartition};
use tribunal::live::Live;
use tribunal::time::{Duration, Instant};

/// The minimum duration of a command for which the shell explains the delay.
const SLOW_COMMAND: Duration = Duration::from_secs(3);

/// The last known ISR of each partition.
pub(super) type IsrByPartition = BTreeMap<TopicPartition, BrokerSet>;

/// Explains a delay, for example `44.9 s: b1 waited for b2 until the ISR shrank to {1,3}`. Returns an empty string if the command
/// was fast or no relevant event occurred. `isr` holds each partition's ISR from before the command and is updated in place.
pub(super) fn reason(live: &Live, isr: &mut IsrByPartition, started: Instant, new_events: &[Event]) -> String {
    let length = live.now().since(started);
    let mut reasons: Vec<String> = Vec::new();
    for event in new_events {
        let reason = match &event.fact {
            Fact::Replica(ReplicaFact::BecameLeader { partition, isr: first, .. }) => {
                isr.insert(*partition, *first);
                None
            }
            Fact::Replica(ReplicaFact::IsrAdopted { partition, isr: now, .. }) => {
                let before = isr.insert(*partition, *now).unwrap_or(*now);
                let removed: Vec<String> = before
                    .iter()
                    .filter(|broker| !now.contains(*broker))
                    .map(|broker| live.name_of(ProcessId::Broker(broker)))
                    .collect();
                let is_relevant = !removed.is_empty() && !is_internal(&live.names().topic(partition.topic));
                is_relevant.then(|| {
                    let leader = live.name_of(event.process);
                    format!("{leader} waited for {} until the ISR shrank to {now}", removed.join(" and "))
                })
            }
            Fact::Controller(ControllerFact::LeaderElected { partition, leader: Some(leader), .. }) => {
                let leader = live.name_of(ProcessId::Broker(*leader));
                let name = live.names().partition(*partition);
                (!is_internal(&live.names().topic(partition.topic)))
                    .then(|| format!("{name} had no reachable leader until {leader} was elected"))
            }
            // A member that leaves the group voluntarily causes no delay.
            Fact::Group(GroupFact::MemberLeft { group, why: reason, .. }) if *reason != LeaveReason::Left => {
                let description = event.text(live.names(), &[]).words;
                Some(format!("group {group} waited until its coordinator {description}"))
            }
            _ => None,
        };
        reasons.extend(reason.filter(|reason| !reasons.contains(reason)));
    }
    // Report the last change in the cluster, because that change ended the wait.
    reasons
        .last()
        .filter(|_| length >= SLOW_COMMAND)
        .map_or_else(String::new, |reason| format!("{}.{} s: {reason}", length.0 / 1_000_000, length.0 / 100_000 % 10))
}
