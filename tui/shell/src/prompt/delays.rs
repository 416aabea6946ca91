//! Explains what a slow command was waiting for, based on the cluster's events during the command.

use tribunal_core::event::{
    Acks, ClientFact, ControllerFact, Event, Fact, GroupFact, LeaveReason, ReplicaFact,
};
use tribunal_core::ids::{BrokerSet, ProcessId, TopicPartition};
use tribunal_core::live::Live;
use tribunal_core::sorted::SortedMap;
use tribunal_core::time::{Duration, Instant};

/// The minimum duration of a command for which the shell explains the delay.
const SLOW_COMMAND: Duration = Duration::from_secs(3);

/// The last known ISR of each partition.
pub(super) type IsrByPartition = SortedMap<TopicPartition, BrokerSet>;

/// Explains a delay, for example `44.9 s: b1 waited for b2 until the ISR shrank to {1,3}`. Returns
/// an empty string if the command was fast or no relevant event occurred. `isr` holds each
/// partition's ISR from before the command and is updated in place.
pub(super) fn reason(
    live: &Live,
    isr: &mut IsrByPartition,
    (line, started): (&str, Instant),
    new_events: &[Event],
) -> String {
    let length = live.now().since(started);
    let is_named = |name: &str| line.split([' ', '\t', '=', '"', '\'']).any(|word| word == name);
    // A failed broker changes many partitions, but a send waits only for its own partition.
    let mut sends = SortedMap::new();
    for event in new_events.iter().filter(|event| event.at >= started) {
        if let Fact::Client(ClientFact::SendInvoked { partition, acks, .. }) = event.fact {
            sends.insert(partition, acks);
        }
    }
    let mut last_reason = None;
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
                let is_relevant = !removed.is_empty() && sends.get(partition) == Some(&Acks::All);
                is_relevant.then(|| {
                    let leader = live.name_of(event.process);
                    format!(
                        "{leader} waited for {} until the ISR shrank to {now}",
                        removed.join(" and ")
                    )
                })
            }
            Fact::Controller(ControllerFact::LeaderElected {
                partition,
                leader: Some(leader),
                epoch,
                ..
            }) if epoch.0 > 0 => {
                let leader = live.name_of(ProcessId::Broker(*leader));
                let name = live.names().partition(*partition);
                (sends.contains_key(partition)
                    || (sends.is_empty() && is_named(&live.names().topic(partition.topic))))
                .then(|| format!("{name} had no reachable leader until {leader} was elected"))
            }
            // A member that leaves the group voluntarily causes no delay.
            Fact::Group(GroupFact::MemberLeft { group, why: reason, .. })
                if *reason != LeaveReason::Left && sends.is_empty() && is_named(group) =>
            {
                let description = event.text(live.names(), &[]).words;
                Some(format!("group {group} waited until its coordinator {description}"))
            }
            _ => None,
        };
        last_reason = reason.filter(|_| event.at >= started).or(last_reason);
    }
    // Report the last change in the cluster, because that change ended the wait.
    last_reason.filter(|_| length >= SLOW_COMMAND).map_or_else(String::new, |reason| {
        format!("{}.{} s: {reason}", length.0 / 1_000_000, length.0 / 100_000 % 10)
    })
}
