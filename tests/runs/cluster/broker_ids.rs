//! Tests clusters whose broker IDs are not 1, 2 and so on (`first-broker-id` and `broker-ids`).

use std::collections::BTreeSet;

use proptest::prelude::*;
use tribunal::event::{Fact, WorldFact};
use tribunal::ids::{BrokerId, BrokerSet, ProcessId};
use tribunal::scenario::{Scenario, builtin_scenarios};
use tribunal::trial::Trial;
use tribunal_tests::first_or_all;

const B0: ProcessId = ProcessId::Broker(BrokerId(0));

fn read(cluster: &str, body: &str) -> Result<Scenario, String> {
    let text = format!(
        "name = \"zero\"\nduration = \"5s\"\nprofile = \"fast\"\ncluster = {{ {cluster} }}\n{body}"
    );
    Scenario::read(&text, "zero.toml").map_err(|error| error.to_string())
}

fn names(processes: impl IntoIterator<Item = ProcessId>) -> String {
    processes.into_iter().map(|process| process.to_string()).collect::<Vec<_>>().join(" ")
}

#[test]
fn first_broker_id_applies_to_voters_racks_and_spare_brokers() {
    let keys = r#"first-broker-id = 0, brokers = 3, spare-brokers = 1, controllers = 3, standby-controllers = 1, combined = true, racks = ["A", "B", "C", "D"]"#;
    for servers in ["", r#"servers = [{ id = "b0", start = "1s" }]"#] {
        let scenario = read(keys, servers).expect("the scenario is valid");
        assert_eq!(names(scenario.cluster.servers()), "b0 b1 b2 b3 k1");
        assert_eq!(names(scenario.cluster.voters()), "b0 b1 b2");
        assert_eq!(scenario.admin.bootstrap, [0, 1, 2].map(BrokerId));
        let racks: Vec<_> = scenario
            .cluster
            .servers()
            .filter_map(|server| scenario.cluster.rack_of(server))
            .collect();
        assert_eq!(racks, ["A", "B", "C", "D", "A"]);
    }
}

#[test]
fn id_outside_cluster_is_rejected() {
    let error =
        |cluster: &str, body: &str| read(cluster, body).expect_err("the scenario is invalid");
    let zero = "first-broker-id = 0, brokers = 2";
    assert!(
        error(zero, r#"faults = [{ at = "1s", crash = "b2" }]"#).contains("unknown process `b2`")
    );
    assert!(
        error(zero, r#"topics = [{ name = "t", assignment = [[2]] }]"#)
            .contains("the IDs start at 0")
    );
    assert!(
        error("brokers = 2", r#"faults = [{ at = "1s", crash = "b0" }]"#)
            .contains("unknown process `b0`")
    );
    assert!(
        error("brokers = 2", r#"topics = [{ name = "t", assignment = [[0]] }]"#)
            .contains("broker 0 does not exist")
    );
    assert!(error("first-broker-id = 3000, brokers = 2", "").contains("first-broker-id"));
    assert!(error("first-broker-id = 2998, brokers = 2", "").contains("cannot be simulated"));
    assert!(error("broker-ids = [1, 1001], brokers = 2", "").contains("cannot be simulated"));
    assert!(error("broker-ids = [5, 5], brokers = 2", "").contains("ascending"));
    assert!(error("broker-ids = [5], brokers = 2", "").contains("has 1 ID"));
    assert!(
        error(
            "broker-ids = [5, 9], brokers = 2",
            r#"topics = [{ name = "t", assignment = [[6]] }]"#
        )
        .contains("[5, 9]")
    );
}

#[test]
fn authorizer_is_enabled_on_broker_0_and_on_spare_brokers() {
    let users = r#"users = [{ name = "anna" }]"#;
    let scenario = read("first-broker-id = 0, brokers = 2, spare-brokers = 1", users)
        .expect("the scenario is valid");
    assert!(scenario.cluster.config.has_authorizer());
    assert_eq!(
        scenario.cluster.servers.iter().filter(|server| server.config.has_authorizer()).count(),
        3
    );
}

#[test]
fn broker_0_can_lead_crash_and_restart_in_multi_region_cluster() {
    let body = r#"
        topics = [{ name = "orders", assignment = [[0, 1, 2]] }]
        producers = [{ id = "shop", topic = "orders", load = { rate = 20 } }]
        regions = [{ name = "west", machines = ["b0"], distance = { east = "2ms" } }, { name = "east", machines = ["b1", "b2"] }]
        faults = [{ at = "1s", crash = "leader(orders-0)", restart-after = "1s" }]
        admin = [{ at = "3s", do = "reassign orders-0 to 2,0" }]"#;
    let scenario = read("first-broker-id = 0, brokers = 3, controllers = 3, combined = true", body)
        .expect("the scenario is valid");
    assert_eq!(scenario.cluster.rack_of(B0), Some("west"));
    let outcome = tribunal::run(&scenario, 1);
    let crashes = outcome
        .events()
        .iter()
        .filter(|event| matches!(event.fact, Fact::World(WorldFact::ProcessCrashed { .. })));
    assert_eq!(names(crashes.map(|event| event.process)), "b0");
    assert_eq!(tribunal_tests::violated_checks(&outcome), [""; 0]);
}

#[test]
fn rejects_out_of_range_broker_id_without_panic() {
    let body = r#"
        topics = [{ name = "orders", assignment = [[1001, 1020]] }]
        producers = [{ id = "shop", topic = "orders", load = { rate = 20 } }]
        faults = [{ after = "isr of orders-0 is 1001,1040", crash = "b1001", restart-after = "1s" }]
        admin = [{ at = "1s", do = "reassign orders-0 to 1001,1002" }, { at = "2s", do = "reassign orders-0 to 1001,1040" }]"#;
    let scenario =
        read("broker-ids = [1001, 1020, 1040], brokers = 3", body).expect("the scenario is valid");
    let outcome = tribunal::run(&scenario, 1);
    assert_eq!(outcome.summary.failed_assertion, None);
    let crashes = outcome
        .events()
        .iter()
        .filter(|event| matches!(event.fact, Fact::World(WorldFact::ProcessCrashed { .. })));
    assert_eq!(names(crashes.map(|event| event.process)), "b1001");
}

proptest! {
    #![proptest_config(tribunal_tests::cases(2_000))]

    #[test]
    fn broker_set_behaves_like_set_of_ids(
        base in prop_oneof![0_u16..70, 990_u16..1_010, Just(2_951)],
        steps in prop::collection::vec((any::<bool>(), 0_u16..48), 0..40),
        others in prop::collection::btree_set(0_u16..48, 0..4),
    ) {
        let (mut set, mut model) = (BrokerSet::EMPTY, BTreeSet::new());
        for (adds, offset) in steps {
            let broker = BrokerId(base + offset);
            set = if adds { set.with(broker) } else { set.without(broker) };
            _ = if adds { model.insert(broker) } else { model.remove(&broker) };
        }
        let others: BTreeSet<BrokerId> = others.into_iter()
            .map(|offset| BrokerId(base + offset))
            .collect();
        let other: BrokerSet = others.iter().copied().collect();
        prop_assert!(set.iter().eq(model.iter().copied()));
        prop_assert_eq!((set.len(), set.is_empty()), (model.len(), model.is_empty()));
        prop_assert_eq!(set, model.iter().rev().copied().collect::<BrokerSet>());
        prop_assert_eq!(set.union(other), model.union(&others).copied().collect::<BrokerSet>());
        prop_assert_eq!(set.is_superset(other), model.is_superset(&others));
        prop_assert!(
            (0..3_100)
                .map(BrokerId)
                .filter(|broker| set.contains(*broker))
                .eq(model.iter().copied())
        );
    }
}

#[test]
fn chaos_scenarios_pass_with_non_default_broker_ids() {
    let scenarios = builtin_scenarios()
        .filter(|(name, _)| ["storm", "operators", "transactions"].contains(name));
    let cases = scenarios.flat_map(|scenario| [0, 62, 1_001].map(|first| (scenario, first)));
    for ((name, text), first) in first_or_all(cases) {
        let text = text.replace("[cluster]\n", &format!("[cluster]\nfirst-broker-id = {first}\n"));
        // A scenario that names its brokers can only be tested with the IDs that it names.
        let Ok(scenario) =
            Scenario::read(&text, name).inspect_err(|error| assert_ne!(first, 0, "{error}"))
        else {
            continue;
        };
        assert_eq!(scenario.cluster.first_broker(), BrokerId(first));
        assert_eq!(Trial::new(&scenario).keep_trace(false).run(1).met, Some(true), "{name}");
    }
}
