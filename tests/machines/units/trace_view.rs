//! Tests the cluster state that `View` reconstructs at the important steps of recorded runs.

#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use tribunal::trace::trace::event_at;
use tribunal::trace::view::*;

use tribunal::event::{
    ControllerFact, Event, Fact, FaultFact, LogFact, NetworkFact, QuorumRole, RaftFact,
    ReplicaFact, WorldFact,
};
use tribunal::ids::{BrokerId, BrokerSet, LeaderEpoch, Offset, ProcessId};
use tribunal_tests::traces::{self, ORDERS, PAYMENTS_0};

/// Returns the events up to and including the first event that matches `stop`.
fn events_until(events: &[Event], stop: impl Fn(&Event) -> bool) -> &[Event] {
    let end = events.iter().position(stop).expect("the run has a matching event");
    &events[..=end]
}

fn view_until(events: &[Event], stop: impl Fn(&Event) -> bool) -> View {
    View::from_events(events_until(events, stop))
}

fn keys(view: &View, broker: u16) -> String {
    let partition = view.partition(ORDERS).expect("orders-0 exists");
    let replica =
        partition.replica(BrokerId(broker)).expect("the broker is a replica of the partition");
    replica
        .records(Offset(0), Offset(99))
        .map(|cell| String::from_utf8_lossy(cell.key.expect("every record has a key")).into_owned())
        .collect()
}

#[test]
fn only_leader_has_acked_record_at_crash() {
    let events = &traces::LOST_RECORD.events;
    let view = view_until(events, |event| {
        matches!(event.fact, Fact::World(WorldFact::ProcessCrashed { .. }))
    });
    assert_eq!([keys(&view, 1), keys(&view, 2), keys(&view, 3)], ["abcdE", "abcd", "abc"]);
    let partition = view.partition(ORDERS).expect("orders-0 exists");
    let acked = partition.acked.get(Offset(4)).expect("E was acknowledged");
    let holders: Vec<u16> = partition
        .replicas_with_record(Offset(4), acked.digest)
        .map(|replica| replica.broker.0)
        .collect();
    assert_eq!(holders, [1]);
    assert!(!view.is_up(BrokerId(1)));
    assert_eq!(
        view.partitioned_peers(ProcessId::Broker(BrokerId(2))),
        [ProcessId::Broker(BrokerId(1))]
    );
    assert_eq!(partition.min_insync, Some(1));
}

#[test]
fn each_replica_knows_its_own_high_watermark() {
    let events = &traces::LOST_RECORD.events;
    let view = view_until(events, |event| {
        matches!(event.fact, Fact::World(WorldFact::ProcessCrashed { .. }))
    });
    let partition = view.partition(ORDERS).expect("orders-0 exists");
    let watermarks: Vec<u64> =
        partition.replicas.iter().map(|replica| replica.high_watermark.0).collect();
    assert_eq!(watermarks, [3, 3, 2]);
}

#[test]
fn view_marks_record_of_old_leader_as_diverged_until_it_is_truncated() {
    let events = &traces::LOST_RECORD.events;
    let restarted = view_until(events, |event| {
        matches!(
            &event.fact,
            Fact::Log(LogFact::LogRecovered { recovery }) if recovery.partition == ORDERS
        )
    });
    let partition = restarted.partition(ORDERS).expect("orders-0 exists");
    assert_eq!(partition.leader_id(), Some(BrokerId(2)));
    let diverged: Vec<u64> = partition
        .replica(BrokerId(1))
        .expect("the broker is a replica of the partition")
        .records(Offset(0), Offset(9))
        .filter(|cell| partition.is_diverged(BrokerId(1), cell))
        .map(|cell| cell.offset.0)
        .collect();
    assert_eq!(diverged, [4]);
    let truncated = view_until(events, |event| {
        matches!(event.fact, Fact::Log(LogFact::LogTruncated { partition: ORDERS, .. }))
    });
    assert_eq!(keys(&truncated, 1), "abcd");
}

#[test]
fn view_still_shows_overwritten_record_after_logs_converge() {
    let events = &traces::LOST_RECORD.events;
    let view = View::from_events(events);
    assert_eq!([keys(&view, 1), keys(&view, 2), keys(&view, 3)], ["abcdF", "abcdF", "abcdF"]);
    let partition = view.partition(ORDERS).expect("orders-0 exists");
    assert_eq!(partition.overwritten.len(), 1, "offset 4 was acknowledged for E, then for F");
    assert_eq!(
        partition.leader().and_then(ReplicaView::last).map(|cell| cell.epoch),
        Some(LeaderEpoch(1))
    );
    assert_eq!(partition.readers.first().map(|reader| reader.position), Some(Offset(5)));
}

const K1: ProcessId = ProcessId::Controller(1);
const K2: ProcessId = ProcessId::Controller(2);

fn local_view(view: &View, broker: u16) -> RoleStatus {
    let partition = view.partition(ORDERS).expect("orders-0 exists");
    partition.role_status(
        partition.replica(BrokerId(broker)).expect("the broker is a replica of the partition"),
    )
}

#[test]
fn old_leader_acts_as_leader_until_it_learns_of_next() {
    let events = &traces::NETWORK_SPLIT.events;
    let view = view_until(events, |event| {
        matches!(event.fact, Fact::Controller(ControllerFact::LeaderElected { .. }))
    });
    assert_eq!(local_view(&view, 1), RoleStatus::StillLeads { epoch: LeaderEpoch(0) });
    assert_eq!(local_view(&view, 2), RoleStatus::NotYetLeader);
    assert_eq!(
        local_view(&view, 3),
        RoleStatus::FollowsOther { leader: Some(BrokerId(1)), epoch: LeaderEpoch(0) }
    );
    assert!(view.partition(ORDERS).is_some_and(PartitionView::has_role_conflict));
    let end = View::from_events(events);
    assert_eq!(
        [local_view(&end, 2), local_view(&end, 3), local_view(&end, 4)],
        [RoleStatus::Dead, RoleStatus::True, RoleStatus::True]
    );
    assert!(
        end.partition(ORDERS)
            .and_then(|partition| partition.replica(BrokerId(1)))
            .is_some_and(|replica| replica.is_deleted)
    );
}

#[test]
fn view_shows_when_leader_and_controller_disagree_on_isr() {
    let events = &traces::NETWORK_SPLIT.events;
    let is_offline =
        |event: &Event| matches!(event.fact, Fact::Replica(ReplicaFact::ReplicaOffline { .. }));
    let offline = events.iter().find(|event| is_offline(event)).expect("a disk fails").step;
    let view = view_until(events, is_offline);
    let partition = view.partition(PAYMENTS_0).expect("payments-0 exists");
    let local_view_of = |id| {
        partition.role_status(
            partition.replica(BrokerId(id)).expect("the broker is a replica of the partition"),
        )
    };
    assert_eq!([local_view_of(2), local_view_of(3)], [RoleStatus::True, RoleStatus::Offline]);
    assert_eq!(
        partition
            .replica(BrokerId(3))
            .and_then(|replica| replica.trouble.as_deref())
            .map(String::as_str),
        Some("I/O error on d1/t2-0/00000000000000000000.log")
    );
    let later = view_until(events, |event| {
        matches!(
            &event.fact,
            Fact::Controller(ControllerFact::PartitionChanged { partition, now })
                if event.step > offline && *partition == PAYMENTS_0 && !now.elr.is_empty()
        )
    });
    let partition = later.partition(PAYMENTS_0).expect("payments-0 exists");
    let isr: BrokerSet = [BrokerId(2), BrokerId(3)].into_iter().collect();
    assert_eq!(
        partition
            .role_status(partition.replica(BrokerId(2)).expect("b2 is a replica of the partition")),
        RoleStatus::OtherIsr { isr }
    );
    assert_eq!(later.process(ProcessId::Broker(BrokerId(3))).map(|node| node.disk.faults), Some(1));
}

#[test]
fn shows_quorum_leader_stale_leader_and_votes() {
    let events = &traces::NETWORK_SPLIT.events;
    let view = view_until(events, |event| {
        matches!(event.fact, Fact::Controller(ControllerFact::LeaderElected { .. }))
    });
    assert_eq!(view.quorum_leader(), Some((K2, LeaderEpoch(2))));
    let role = |process| view.process(process).and_then(|node| node.quorum.role);
    assert_eq!(
        [role(K1), role(K2)],
        [Some(QuorumRole::Leader), Some(QuorumRole::Leader)],
        "both k1 and k2 have the leader role"
    );
    assert_eq!(view.process(K1).and_then(|node| node.quorum.leader), Some(K1));
    let vote = view.process(ProcessId::Controller(3)).and_then(|node| node.quorum.vote);
    assert_eq!(vote.map(|(epoch, vote)| (epoch, vote.voter)), Some((LeaderEpoch(2), K2)));
    assert_eq!(view.quorum().count(), 3);
    assert!(
        view.is_voter(K1) && !View::from_events(events).is_voter(K1),
        "k1 leaves the voters at the end"
    );
}

#[test]
fn partitioned_controller_lags_committed_metadata() {
    let events = &traces::NETWORK_SPLIT.events;
    let partitioned = traces::first(events, |event| {
        event.process == K1 && matches!(event.fact, Fact::Log(LogFact::LogTruncated { .. }))
    });
    let Fact::Log(LogFact::LogTruncated { to, .. }) = partitioned.fact else { unreachable!() };
    let view = view_until(events, |event| event.step == partitioned.step);
    let end = |process| view.process(process).map(|node| node.metadata_log.1);
    assert_eq!([end(K1), end(K2)], [Some(to), Some(view.metadata_end())]);
    assert!(to < view.metadata_end());
}

#[test]
fn removed_voter_remains_voter_until_change_commits() {
    let events = &traces::NETWORK_SPLIT.events;
    let written = view_until(events, |event| {
        matches!(
            &event.fact,
            Fact::Raft(RaftFact::VotersChanged { voters }) if voters.voters.len() == 2
        )
    });
    assert!(written.is_voter(K1), "k1 is a voter until its removal is committed");
    assert_eq!(
        written
            .process(K2)
            .and_then(|node| node.quorum.voters.as_ref())
            .map(|set| set.voters.len()),
        Some(2)
    );
}

#[test]
fn tracks_in_flight_messages_and_latency() {
    let events = &traces::NETWORK_SPLIT.events;
    let (b1, b2) = (ProcessId::Broker(BrokerId(1)), ProcessId::Broker(BrokerId(2)));
    let sent = traces::first(events, |event| {
        matches!(event.fact, Fact::Network(NetworkFact::MessageSent { .. }))
    });
    let Fact::Network(NetworkFact::MessageSent { to, .. }) = sent.fact else { unreachable!() };
    let view = view_until(events, |event| event.step == sent.step);
    assert_eq!(view.in_flight(), 1);
    assert_eq!(
        view.link(sent.process, to).map(|link| (link.in_flight, link.latency_us)),
        Some((1, None))
    );
    let lost = traces::first(events, |event| {
        matches!(event.fact, Fact::Network(NetworkFact::MessageHeld { .. }))
    });
    let Fact::Network(NetworkFact::MessageHeld { to, .. }) = lost.fact else { unreachable!() };
    let before = view_until(events, |event| event.step.next() == lost.step);
    let view = view_until(events, |event| event.step == lost.step);
    assert_eq!(view.in_flight(), before.in_flight(), "the held message is still in flight");
    let arrived = traces::last(events_until(events, |event| event.step == lost.step), |event| {
        event.process == to
            && matches!(
                event.fact,
                Fact::Network(NetworkFact::MessageDelivered { from, .. }) if from == lost.process
            )
    });
    let Fact::Network(NetworkFact::MessageDelivered { sent, .. }) = arrived.fact else {
        unreachable!()
    };
    let latency = arrived.at.0 - event_at(events, sent).expect("the trace has the send event").at.0;
    let link = view.link(lost.process, to).expect("the view has the link");
    assert_eq!((link.cuts, link.latency_us, link.lost, link.waiting), (1, Some(latency), 0, 1));
    let waiting = |view: &View| view.link(lost.process, to).map(|link| link.waiting);
    assert_eq!(
        waiting(&View::from_events(events)),
        Some(0),
        "the held message was delivered or dropped"
    );
    assert_eq!(view.faults().len(), 1);
    let healed =
        view_until(events, |event| matches!(event.fact, Fact::Fault(FaultFact::LinkHealed { .. })));
    assert!(healed.partitioned_peers(b1).contains(&b2), "the links heal one after the other");
    assert!(View::from_events(events).partitioned_peers(b1).is_empty());
}

#[test]
fn shows_topic_deletion_and_controlled_shutdown() {
    let view = View::from_events(&traces::NETWORK_SPLIT.events);
    assert!(view.partition(PAYMENTS_0).is_some_and(|partition| partition.is_deleted));
    assert_eq!(
        view.process(ProcessId::Broker(BrokerId(2))).map(|node| node.state),
        Some(ProcessState::Stopped)
    );
    assert_eq!(
        view.process(ProcessId::Broker(BrokerId(4))).and_then(|node| node.applied),
        Some(view.metadata_end())
    );
}
