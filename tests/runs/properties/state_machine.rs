//! Drives a simulation with proptest-state-machine, and compares the log with a model of it.

use std::time::Duration;

use proptest::prelude::*;
use proptest_state_machine::{ReferenceStateMachine, StateMachineTest, prop_state_machine};
use tribunal::target::broker;
use tribunal::{BrokerId, Record, Scenario, Simulation, testing};

#[derive(Clone, Debug)]
enum Action {
    Send(String),
    Crash(BrokerId),
}

/// The model is the list of values that were sent.
struct SentValues;

impl ReferenceStateMachine for SentValues {
    type State = Vec<String>;
    type Transition = Action;

    fn init_state() -> BoxedStrategy<Vec<String>> {
        Just(Vec::new()).boxed()
    }

    fn transitions(_: &Vec<String>) -> BoxedStrategy<Action> {
        prop_oneof![
            2 => "[ab]".prop_map(Action::Send),
            1 => (1..=3_u16).prop_map(|id| Action::Crash(BrokerId(id)))
        ]
        .boxed()
    }

    fn apply(mut values: Vec<String>, action: &Action) -> Vec<String> {
        if let Action::Send(value) = action {
            values.push(value.clone());
        }
        values
    }
}

struct LogMatchesModel;

impl StateMachineTest for LogMatchesModel {
    type SystemUnderTest = Simulation<'static>;
    type Reference = SentValues;

    fn init_test(_: &Vec<String>) -> Simulation<'static> {
        let shop = Scenario::builder("shop")
            .toml("profile = 'fast'")
            .topic("orders", |topic| topic.replication_factor(3))
            .producer("till", "orders", |till| till);
        let mut cluster = Simulation::new(&shop.build().expect("the scenario is valid"), 1);
        cluster.advance(Duration::from_secs(1));
        cluster
    }

    fn apply(
        mut cluster: Simulation<'static>,
        _: &Vec<String>,
        action: Action,
    ) -> Simulation<'static> {
        match action {
            Action::Send(value) => cluster.send("till", "bob", &value),
            Action::Crash(id) => {
                _ = cluster
                    .inject(|fault| fault.crash(&broker(id)).restart_after(Duration::from_secs(1)));
            }
        }
        cluster.advance(Duration::from_millis(8));
        cluster
    }

    fn check_invariants(cluster: &Simulation<'static>, sent: &Vec<String>) {
        let mut future = cluster.fork();
        future.settle();
        assert_eq!(future.state().stored("orders").map(Record::value).collect::<Vec<_>>(), *sent);
    }
}

prop_state_machine! {
    #![proptest_config(testing::config(8))]

    #[test]
    fn log_contains_each_sent_value_once_and_in_order(sequential 1..8 => LogMatchesModel);
}
