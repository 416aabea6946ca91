//! Tests multi-region clusters and links between clusters, including their behavior, their faults,
//! and the parser's error messages.

use tribunal::event::{Fact, FaultFact, WorldFact};
use tribunal::ids::{BrokerId, ProcessId};
use tribunal::scenario::{Scenario, ScenarioText};
use tribunal::time::Duration;

const TWO_REGIONS: &str = r#"name = "two"
duration = "4s"
cluster = { brokers = 2 }
topics = [{ name = "orders", assignment = [[1, 2]] }]
producers = [{ id = "shop", topic = "orders", load = { rate = 5 } }]
consumers = [{ id = "c", count = 2, assign = ["orders-0"] }]
[[regions]]
name = "west"
machines = ["b1", "k1"]
distance = { east = "70ms" }
[[regions]]
name = "east"
machines = ["b2", "c"]
"#;

fn read(text: &str) -> Result<Scenario, String> {
    Scenario::read(text, "s.toml").map_err(|error| error.to_string())
}

#[test]
fn rack_defaults_to_region_name() {
    let scenario = read(TWO_REGIONS).expect("the scenario is valid");
    assert_eq!(scenario.cluster.racks, ["west", "east"]);
    assert_eq!(scenario.cluster.rack_of(ProcessId::Controller(1)), Some("west"));
    let rack = |scenario: &Scenario| {
        scenario.consumers.first()?.setup.config.client_rack.as_deref().cloned()
    };
    assert_eq!(rack(&scenario).as_deref(), Some("east"));
    let moved = scenario
        .with_settings(&[("consumer.c.client.rack".to_owned(), "west".to_owned())])
        .expect("the setting is valid");
    assert_eq!(
        (rack(&moved).as_deref(), &moved.geography),
        (Some("west"), &scenario.geography),
        "the consumer stays in its region"
    );
}

/// Returns the processes that a fault crashes and the number of links that it cuts.
fn fault_effects(fault: &str) -> (Vec<String>, usize) {
    let scenario = read(TWO_REGIONS)
        .expect("the scenario is valid")
        .with_fault(&format!("at = \"2s\", {fault}"))
        .expect(fault);
    let outcome = tribunal::run(&scenario, 1);
    let crashes = outcome
        .events()
        .iter()
        .filter(|event| matches!(event.fact, Fact::World(WorldFact::ProcessCrashed { .. })));
    let name = |process| {
        scenario
            .processes()
            .into_iter()
            .find(|(candidate, _)| *candidate == process)
            .map(|(_, name)| name)
    };
    let link_failures = outcome
        .events()
        .iter()
        .filter(|event| matches!(event.fact, Fact::Fault(FaultFact::LinkCut { .. })));
    (crashes.filter_map(|event| name(event.process)).collect(), link_failures.count())
}

#[test]
fn fault_targets_region_or_inter_region_link() {
    assert_eq!(
        fault_effects("power-off = \"west\"").0,
        ["b1", "k1", "shop"],
        "a client defaults to the first region"
    );
    assert_eq!(fault_effects("crash = \"region(east)\"").0, ["b2", "c-1", "c-2"]);
    assert_eq!(fault_effects("replace-disk = \"east\"").0, ["b2"], "clients have no disks");
    assert_eq!(
        fault_effects("cut = [\"west\", \"east\"], heal-after = \"1s\""),
        (Vec::new(), 3 * 3 * 2)
    );
}

#[test]
fn errors_have_location_and_fix() {
    let with_fault = |keys: &str| format!("[\"b2\", \"c\"]\n[[faults]]\nat = \"1s\"\n{keys}");
    let cases = [
        (
            "[\"b2\", \"c\"]",
            "[]",
            "s.toml:13:12: region `east` has no machines (list the region's servers and clients",
        ),
        (
            "machines = [\"b2\", \"c\"]",
            "",
            "s.toml:11:1: [[regions]] is missing the required key `machines`",
        ),
        (
            "east = \"70ms\"",
            "south = \"70ms\"",
            "s.toml:10:14: unknown region `south` (add a [[regions]] table with name = \"south\"",
        ),
        ("east = \"70ms\"", "eats = \"70ms\"", "(did you mean `east`?)"),
        (
            "east = \"70ms\"",
            "west = \"1ms\"",
            "s.toml:10:14: region `west` cannot have a distance to itself (remove this entry",
        ),
        (
            "distance = { east = \"70ms\" }",
            "",
            "s.toml:8:8: missing distance between `west` and `east` (add the round-trip time",
        ),
        ("\"70ms\"", "70", "s.toml:10:21: `east` must be a time"),
        ("\"70ms\"", "\"70s\"", "s.toml:10:21: a distance must be at most 10s"),
        (
            "[\"b2\", \"c\"]",
            "[\"b2\"]\ndistance = { west = \"7ms\" }",
            "s.toml:14:21: `west` already sets its distance to `east` to",
        ),
        ("[\"b2\", \"c\"]", "[\"b2\", \"b1\"]", "s.toml:13:19: `b1` is already in region `west`"),
        (
            "[\"b2\", \"c\"]",
            "[\"c\"]",
            "s.toml:9:12: `b2` does not belong to any region (add \"b2\"",
        ),
        (
            "[\"b2\", \"c\"]",
            "[\"b2\", \"shpo\"]",
            "s.toml:13:19: unknown process `shpo` (did you mean `shop`?)",
        ),
        ("name = \"east\"", "name = \"west\"", "s.toml:12:8: duplicate region name `west`"),
        (
            "name = \"east\"",
            "name = \"shop\"",
            "s.toml:12:8: `shop` is already the name of a client",
        ),
        ("name = \"east\"", "name = \"b7\"", "s.toml:12:8: `b7` is reserved as a fault target"),
        (
            "name = \"east\"",
            "name = \"far east\"",
            "s.toml:12:8: `far east` is not a valid region name",
        ),
        (
            "brokers = 2",
            "brokers = 2, racks = [\"A\", \"B\"]",
            "`racks` and [[regions]] are mutually exclusive (remove `racks`",
        ),
        (
            "[\"b2\", \"c\"]",
            &with_fault("crash = \"wets\""),
            "unknown process or region `wets` (did you mean `west`?)",
        ),
        (
            "[\"b2\", \"c\"]",
            &with_fault("crash = \"region(x)\""),
            "unknown region `x` (the valid names are west, east)",
        ),
        (
            "[\"b2\", \"c\"]",
            &with_fault("cut = [\"west\", \"west\"]"),
            "the same region is on both sides of `cut`",
        ),
        (
            "[\"b2\", \"c\"]",
            &with_fault("clock-jump = { process = \"east\", by = \"1s\" }"),
            "`east` is a region (choose one of b2, c-1",
        ),
    ];
    for (old, new, expected) in cases {
        let error = read(&TWO_REGIONS.replace(old, new)).expect_err(new);
        assert!(error.contains(expected), "{new}: {error}");
    }
}

fn pair(west: &str, east: &str) -> Result<[Scenario; 2], String> {
    let file = |name: &str, extra: &str| ScenarioText {
        name: format!("{name}.toml"),
        text: format!("name = \"{name}\"\nduration = \"9s\"\ncluster = {{ brokers = 1 }}\n{extra}"),
    };
    Scenario::read_pair(&[file("west", west), file("east", east)])
        .map_err(|error| error.to_string())
}

#[test]
fn one_file_may_define_cluster_link_and_its_faults() {
    let faults = "faults = [{ at = \"1s\", crash = \"west/b1\" }, { at = \"2s\", cut = [\"west\", \
                  \"east\"], heal-after = \"1s\" }]\n";
    let in_region =
        "[[regions]]\nname = \"west\"\nmachines = [\"b1\", \"k1\"]\ndistance = { east = \"70ms\" }";
    for location in ["[line]\nto = \"east\"\ndistance = \"70ms\"", in_region] {
        let [west, east] = pair(&format!("{faults}{location}"), "").expect(location);
        for scenario in [&west, &east] {
            assert_eq!(
                scenario.geography.distance("west", "east"),
                Duration::from_millis(70),
                "{location}"
            );
            assert_eq!(
                scenario.geography.location_of(ProcessId::Broker(BrokerId(1))),
                Some(scenario.name.as_str())
            );
        }
        let link_faults: Vec<_> =
            west.link_faults().into_iter().map(|(index, keys)| (index.0, keys.to_toml())).collect();
        assert_eq!(
            link_faults,
            [(1, "cut = [\"west\", \"east\"]\nheal-after = \"1s\"\n".to_owned())]
        );
    }
}

#[test]
fn scenario_cannot_inject_faults_into_peer_cluster_or_link_to_unknown_one() {
    for (west, expected) in [
        (
            "faults = [{ at = \"1s\", crash = \"east/b1\" }]",
            "west.toml:4:32: `east/b1` belongs to the other cluster (move this fault",
        ),
        ("faults = [{ at = \"1s\", power-off = \"east\" }]", "`east` belongs to the other cluster"),
        (
            "line = { to = \"north\" }",
            "west.toml:4:15: the other cluster is named `east` (use to = \"east\")",
        ),
    ] {
        let error = pair(west, "").expect_err(west);
        assert!(error.contains(expected), "{west}: {error}");
    }
}
