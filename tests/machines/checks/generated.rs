//! Tests the checks on randomly generated event histories. A valid history must pass every check.
//! An injected anomaly must be detected by the right check, regardless of the preceding events.

use proptest::prelude::{Just, Strategy, prop_assert, prop_assert_eq, prop_oneof, proptest};
use proptest::sample::select;

use super::anomalies::ANOMALIES;
use super::records::guaranteed_checks;
use super::testing::{Cluster, NO_VIOLATIONS};
use tribunal::check::CLAIMS;
use tribunal::event::Acks;
use tribunal::time::Duration;

/// An operation that can occur in a valid history.
#[derive(Clone, Debug)]
enum Action {
    Produce(usize, Acks),
    Elect(u16),
    Bounce(u16, usize),
    Clean(u16),
    Poll,
}

fn any_action() -> impl Strategy<Value = Action> {
    prop_oneof![
        (1..4usize, select(vec![Acks::Leader, Acks::All]))
            .prop_map(|(count, acks)| Action::Produce(count, acks)),
        (1..4u16).prop_map(Action::Elect),
        (1..4u16, 0..3usize).prop_map(|(broker, count)| Action::Bounce(broker, count)),
        (1..4u16).prop_map(Action::Clean),
        Just(Action::Poll),
    ]
}

fn build_history(actions: &[Action]) -> Cluster {
    let mut cluster = Cluster::new();
    cluster.begin_group();
    for action in actions {
        match action {
            Action::Produce(count, acks) => cluster.produce(*count, *acks),
            Action::Elect(leader) => cluster.elect(*leader),
            Action::Bounce(broker, count) => {
                cluster.crash(*broker);
                if *count > 0 {
                    cluster.produce(*count, Acks::All);
                }
                cluster.restart_and_rejoin(*broker);
            }
            Action::Clean(broker) => cluster.clean(*broker),
            Action::Poll => cluster.poll(),
        }
    }
    cluster
}

proptest! {
    #![proptest_config(tribunal_tests::cases(128))]

    #[test]
    fn valid_histories_pass_all_checks(actions in proptest::collection::vec(any_action(), 0..20)) {
        let mut cluster = build_history(&actions);
        cluster.wait(Duration::from_secs(20));
        cluster.finish();
        prop_assert_eq!(guaranteed_checks(&cluster.violated()), NO_VIOLATIONS);
    }

    #[test]
    fn detects_anomaly_after_any_history(
        actions in proptest::collection::vec(any_action(), 0..12),
        index in 0..ANOMALIES.len(),
    ) {
        let anomaly = ANOMALIES.get(index).expect("the index is within ANOMALIES");
        let mut cluster = build_history(&actions);
        (anomaly.inject)(&mut cluster);
        let expected = CLAIMS.iter().map(|claim| claim.name);
        let expected: Vec<&str> = expected.filter(
            |name| *name == anomaly.name || anomaly.also_violates.contains(name)
        ).collect();
        let violated = cluster.violated();
        prop_assert_eq!(guaranteed_checks(&violated), guaranteed_checks(&expected));
        prop_assert!(violated.contains(&anomaly.name));
    }
}
