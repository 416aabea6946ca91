//! Tests clusters whose broker IDs start at 0 (`first-broker-id = 0`).

use tribunal::event::{Fact, WorldFact};
use tribunal::ids::{BrokerId, ProcessId};
use tribunal::scenario::{Scenario, stories};
use tribunal::trial::Trial;

const B0: ProcessId = ProcessId::Broker(BrokerId(0));

fn read(cluster: &str, rest: &str) -> Result<Scenario, String> {
    let text = format!("name = \"zero\"\nduration = \"5s\"\ncluster = {{ {cluster} }}\n{rest}");
    Scenario::read(&text, "zero.toml").map_err(|error| error.to_string())
}

fn names(processes: impl IntoIterator<Item = ProcessId>) -> String {
    processes.into_iter().map(|process| process.to_string()).collect::<Vec<_>>().join(" ")
}

#[test]
fn voters_racks_and_spare_brokers_follow_the_first_id() {
    let keys = r#"first-broker-id = 0, brokers = 3, spare-brokers = 1, controllers = 3, standby-controllers = 1, combined = true, racks = ["A", "B", "C", "D"]"#;
    for servers in ["", r#"servers = [{ id = "b0", start = "1s" }]"#] {
        let scenario = read(keys, servers).expect("the scenario is valid");
        assert_eq!(names(scenario.cluster.servers()), "b0 b1 b2 b3 k1");
        assert_eq!(names(scenario.cluster.voters()), "b0 b1 b2");
        assert_eq!(scenario.admin.bootstrap, [0, 1, 2].map(BrokerId));
        let racks: Vec<_> = scenario.cluster.servers().filter_map(|server| scenario.cluster.rack_of(server)).collect();
        assert_eq!(racks, ["A", "B", "C", "D"]);
    }
}

#[test]
fn an_id_outside_the_cluster_is_rejected() {
    let error = |cluster: &str, rest: &str| read(cluster, rest).expect_err("the scenario is invalid");
    let zero = "first-broker-id = 0, brokers = 2";
    assert!(error(zero, r#"faults = [{ at = "1s", crash = "b2" }]"#).contains("unknown process `b2`"));
    assert!(error(zero, r#"topics = [{ name = "t", assignment = [[2]] }]"#).contains("the IDs start at 0"));
    assert!(error("brokers = 2", r#"faults = [{ at = "1s", crash = "b0" }]"#).contains("unknown process `b0`"));
    assert!(error("brokers = 2", r#"topics = [{ name = "t", assignment = [[0]] }]"#).contains("assignment"));
    assert!(error("first-broker-id = 2, brokers = 2", "").contains("first-broker-id"));
}

#[test]
fn broker_0_and_spare_brokers_have_the_authorizer_of_the_cluster() {
    let users = r#"users = [{ name = "anna" }]"#;
    let scenario = read("first-broker-id = 0, brokers = 2, spare-brokers = 1", users).expect("the scenario is valid");
    assert!(scenario.cluster.config.has_authorizer());
    assert_eq!(scenario.cluster.servers.iter().filter(|server| server.config.has_authorizer()).count(), 2);
}

#[test]
fn broker_0_leads_crashes_and_returns_in_a_cluster_with_regions() {
    let rest = r#"
        topics = [{ name = "orders", assignment = [[0, 1, 2]] }]
        producers = [{ id = "shop", topic = "orders", load = { rate = 20 } }]
        regions = [{ name = "west", machines = ["b0"], distance = { east = "2ms" } }, { name = "east", machines = ["b1", "b2"] }]
        faults = [{ at = "1s", crash = "leader(orders-0)", restart-after = "1s" }]
        admin = [{ at = "3s", do = "reassign orders-0 to 2,0" }]"#;
    let scenario = read("first-broker-id = 0, brokers = 3, controllers = 3, combined = true", rest).expect("the scenario is valid");
    assert_eq!(scenario.cluster.rack_of(B0), Some("west"));
    let outcome = tribunal::run(&scenario, 1);
    let crashes = outcome.events().iter().filter(|event| matches!(event.fact, Fact::World(WorldFact::ProcessCrashed { .. })));
    assert_eq!(names(crashes.map(|event| event.process)), "b0");
    assert_eq!(tribunal::trial::failures(&scenario, &outcome.checks).map(|check| check.name).collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn chaos_scenarios_pass_with_a_broker_0() {
    for (name, text) in stories().filter(|(name, _)| ["storm", "operators", "transactions"].contains(name)) {
        let scenario = Scenario::read(&text.replace("[cluster]\n", "[cluster]\nfirst-broker-id = 0\n"), name).expect(name);
        assert_eq!(scenario.cluster.first_broker(), BrokerId(0));
        assert_eq!(Trial::of(&scenario).keep_trace(false).run(1).met, Some(true), "{name}");
    }
}
