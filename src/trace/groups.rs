//! Finds the causes of a group coordinator's events without following the replication of the
//! coordinator's log.

use super::cause::cause_of;
use tribunal_model::event::{
    ApiKey, ControllerFact, Event, Fact, GroupFact, NetworkFact, ReplicaFact, event_at,
};
use tribunal_model::ids::{ProcessId, Step};
use tribunal_model::time::Duration;

/// If the coordinator's log takes at least this long to replicate, the replication is part of the
/// explanation.
const SLOW_REPLICATION: Duration = Duration::from_millis(100);

/// Returns whether an event is a high watermark advance or a Fetch message between two servers.
#[doc(hidden)]
pub fn is_replication(events: &[Event], event: &Event) -> bool {
    match &event.fact {
        Fact::Replica(ReplicaFact::HighWatermarkAdvanced { .. }) => true,
        Fact::Network(NetworkFact::MessageSent { to, message }) => {
            message.api == ApiKey::Fetch
                && ![event.process, *to]
                    .iter()
                    .any(|process| matches!(process, ProcessId::Client(_)))
        }
        Fact::Network(NetworkFact::MessageDelivered { sent, .. }) => {
            *sent < event.step
                && event_at(events, *sent).is_some_and(|sent| is_replication(events, sent))
        }
        _ => false,
    }
}

/// Returns the event that explains a coordinator's event better than the replica fetch that
/// directly caused it. Loading groups is explained by the election of the coordinator, and a commit
/// or a response is explained by the member's request.
pub(super) fn find_cause(events: &[Event], event: &Event) -> Option<Step> {
    let mut earlier = tribunal_model::event::split_at_step(events, event.step).0.iter().rev();
    let if_recent = |step: Step| {
        let request = event_at(events, step.to_option().filter(|step| *step < event.step)?)?;
        (event.at.since(request.at) < SLOW_REPLICATION).then_some(request)
    };
    let is_local = |other: &&Event| other.process == event.process;
    let found = match &event.fact {
        Fact::Group(GroupFact::OffsetCommitted { decided, .. }) => if_recent(*decided),
        Fact::Group(GroupFact::GroupLoaded { .. }) => {
            let same_time = earlier.take_while(|other| other.at == event.at);
            same_time.filter(is_local).find(
                |other| matches!(other.fact, Fact::Group(GroupFact::CoordinatorLoaded { .. }))
            )
        }
        Fact::Group(
            GroupFact::CoordinatorLoaded { partition, epoch, .. }
        ) => earlier.filter(is_local).find(|other| {
            matches!(&other.fact, Fact::Group(GroupFact::CoordinatorLoading { partition: of, epoch: at })
                if (of, at) == (partition, epoch))
        }),
        Fact::Group(GroupFact::CoordinatorLoading { partition, epoch }) => earlier.find(|other| {
            matches!(&other.fact, Fact::Controller(ControllerFact::LeaderElected { partition: of, epoch: at, .. })
                if (of, at) == (partition, epoch))
        }),
        Fact::Network(NetworkFact::MessageSent { message, .. })
            if message.is_response && is_group_api(message.api) => {
            let cause = event_at(events, cause_of(event)?)?;
            if_recent(event.trail.origin).filter(|_| is_replication(events, cause))
        }
        _ => None,
    };
    found.map(|reason| reason.step)
}

fn is_group_api(api: ApiKey) -> bool {
    use ApiKey::{
        ConsumerGroupHeartbeat, Heartbeat, JoinGroup, LeaveGroup, OffsetCommit, OffsetFetch,
        SyncGroup, TxnOffsetCommit,
    };
    matches!(
        api,
        JoinGroup
            | SyncGroup
            | Heartbeat
            | LeaveGroup
            | ConsumerGroupHeartbeat
            | OffsetCommit
            | OffsetFetch
            | TxnOffsetCommit
    )
}
