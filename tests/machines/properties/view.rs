//! Tests that the cluster state reconstructed from the trace (the `View`) matches every replica's
//! actual log and role.

use proptest::prelude::*;
use tribunal::event::Event;
use tribunal::ids::{BrokerId, ProcessId};
use tribunal::replica;
use tribunal::scenario::Scenario;
use tribunal::sim::host::{RunOptions, Session};
use tribunal::time::Instant;
use tribunal::trace::View;
use tribunal::trace::view::Role;

use tribunal_tests::{cases, quick_or};

fn chaos_scenario() -> Scenario {
    Scenario::embedded("storm").expect("the scenario is built in").expect("the scenario is valid")
}

/// Compares the reconstructed `View` with every replica on every running broker.
fn assert_view_matches(view: &View, session: &Session, brokers: u16) {
    for broker in (1..=brokers).map(BrokerId) {
        let Some(node) = session.world().node(ProcessId::Broker(broker)) else { continue };
        for partition in node.broker().expect("a broker process runs a broker").partitions().iter()
        {
            let in_view =
                view.partition(partition.partition()).and_then(|in_view| in_view.replica(broker));
            let in_view = in_view.unwrap_or_else(|| {
                panic!("{broker} has {}, but the view does not", partition.partition())
            });
            let name =
                format!("{} on {broker} at {}", partition.partition(), session.world().now());
            assert_eq!(in_view.end, partition.log().end_offset(), "log end of {name}");
            assert_eq!(in_view.start, partition.log().start_offset(), "log start of {name}");
            assert_eq!(
                in_view.high_watermark,
                partition.high_watermark(),
                "high watermark of {name}"
            );
            match (&in_view.role, partition.role()) {
                (Role::Leader { epoch }, replica::Role::Leader(_))
                | (Role::Follower { epoch, .. }, replica::Role::Follower(_)) => {
                    assert_eq!(Some(*epoch), partition.epoch(), "leader epoch of {name}");
                }
                (Role::None, replica::Role::Idle) | (Role::Offline, replica::Role::Offline) => {}
                (in_view, actual_role) => {
                    panic!("{name} is {actual_role:?}, but the view shows {in_view:?}")
                }
            }
        }
    }
}

proptest! {
    #![proptest_config(cases(quick_or(2, 12)))]

    #[test]
    fn reconstructed_view_matches_actual_state(
        seed in 0_u64..1_000_000,
        stops in prop::collection::vec(0_u64..60_000_000, 1..12)
    ) {
        let scenario = chaos_scenario();
        let mut session = Session::new(&scenario, &RunOptions::from_seed(seed));
        let mut view = View::new();
        let mut stops = stops;
        stops.sort_unstable();
        for stop in stops {
            session.run_to_time(Instant(stop), &mut |event: &Event, _| view.apply(event));
            assert_view_matches(&view, &session, scenario.cluster.brokers);
        }
    }
}
