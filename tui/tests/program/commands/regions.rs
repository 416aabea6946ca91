//! Tests how `tribunal run` and the terminal UI report on regions.

#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use serde_json::Value;

use crate::support::environment::program;

fn tribunal(arguments: &[&str]) -> String {
    let output = program(arguments).output().expect("the program runs");
    assert!(output.stderr.is_empty(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("the output is UTF-8")
}

fn distances(arguments: &[&str]) -> Value {
    let json: Value = serde_json::from_str(&tribunal(&[&["run", "--json"], arguments].concat()))
        .expect("the output is JSON");
    json["distances"].clone()
}

/// Median produce latencies measured on Apache Kafka 4.3.0. Three brokers ran on separate machines
/// whose links delayed every packet, and a Java producer with default settings ran next to the
/// first broker. Each row holds the replicas, the interval between records in ms, the record count
/// and the median latency in ms.
const MEASURED: [(&str, u64, u64, u64); 5] = [
    ("[1, 2, 3]", 1_000, 31, 225),
    ("[1, 3]", 1_000, 31, 114),
    ("[2, 1, 3]", 1_000, 31, 640),
    ("[3, 1, 2]", 1_000, 31, 528),
    ("[1, 2, 3]", 50, 400, 1_161),
];

#[test]
fn cross_region_write_latency_matches_kafka() {
    let file = std::env::temp_dir().join(format!("tribunal-regions-{}.toml", std::process::id()));
    for (replicas, gap, count, measured) in MEASURED {
        let sends: Vec<String> = (0..count)
            .map(|nth| format!("{{ at = \"{}ms\", value = \"{nth}\" }}", 15_000 + nth * gap))
            .collect();
        let text = format!(
            r#"name = "measured"
            profile = "kafka"
            duration = "50s"
            cluster = {{ brokers = 3, controllers = 3, combined = true }}
            network = {{ latency = ["500us", "1500us"] }}
            regions = [
                {{ name = "west", machines = ["b1", "shop"], distance = {{ east = "200ms", north = "100ms" }} }},
                {{ name = "east", machines = ["b2"], distance = {{ north = "300ms" }} }},
                {{ name = "north", machines = ["b3"] }},
            ]
            topics = [{{ name = "orders", assignment = [{replicas}], config = {{ "min.insync.replicas" = 2 }} }}]
            producers = [{{ id = "shop", topic = "orders", send = [{}] }}]"#,
            sends.join(", ")
        );
        std::fs::write(&file, text).expect("the file is writable");
        let writes = &distances(&[&file.to_string_lossy()])["writes"][0];
        let median = writes["median_us"].as_u64().expect("`median_us` is an integer") / 1_000;
        assert_eq!(writes["records"], count);
        assert!(
            median.abs_diff(measured) * 10 <= measured,
            "{replicas} every {gap} ms: the median is {median} ms, but Kafka's is {measured} ms"
        );
    }
    drop(std::fs::remove_file(&file));
}

#[test]
fn consumer_fetches_from_local_replica_only_if_replica_selector_allows_it() {
    let from_west =
        |arguments: &[&str]| distances(arguments)["reads"][0]["batches_from"]["west"].as_u64();
    let file =
        concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/data/scenarios/21-three-regions.toml");
    assert_eq!(from_west(&[file]), None);
    assert!(from_west(&[file, "--set", "replica.selector.class=LeaderSelector"]) > Some(20));
    assert_eq!(distances(&["01-one-log"]), Value::Null);
}

#[test]
fn ui_shows_regions_and_failed_links_between_them() {
    let frame = |at, size| {
        tribunal(&["watch", "21-fail-over", "--view", "cluster", "--at", at, "--snapshot", size])
    };
    for size in ["80x24", "140x40"] {
        let screen = frame("27s", size);
        let parts = ["network partition", "b3 not in ISR", "west has b1 b2", "north has k3"];
        assert!(parts.iter().all(|part| screen.contains(part)), "{screen}");
    }
    let screen = frame("45s", "100x30");
    assert!(screen.contains("b1 lost power") && screen.contains("east has b3"), "{screen}");
}

#[test]
#[ignore = "slow"]
fn shrinking_removes_client_listed_in_region() {
    let file =
        std::env::temp_dir().join(format!("tribunal-regions-small-{}.toml", std::process::id()));
    let text = r#"name = "far"
        duration = "6s"
        profile = "fast"
        randomness = "none"
        cluster = { brokers = 2 }
        regions = [
            { name = "east", machines = ["b2", "k1", "idler"], distance = { west = "70ms" } },
            { name = "west", machines = ["b1", "shop"] },
        ]
        topics = [{ name = "orders", assignment = [[1, 2]] }]
        producers = [{ id = "shop", topic = "orders", config = { acks = "1" }, load = { from = "1s", rate = 5 } }]
        consumers = [{ id = "idler", assign = ["orders-0"] }]
        faults = [{ at = "2s", cut = ["west", "east"], heal-after = "1s" }, { at = "2.5s", power-off = "west" }]"#;
    std::fs::write(&file, text).expect("the file is writable");
    let output = program(["shrink"]).arg(&file).arg("--lost").output().expect("the program runs");
    drop(std::fs::remove_file(&file));
    let shrunk = String::from_utf8_lossy(&output.stdout);
    assert!(
        shrunk.contains("machines") && shrunk.contains("shop") && !shrunk.contains("idler"),
        "{output:?}"
    );
}

#[test]
fn remote_broker_leads_its_assigned_partitions() {
    let file =
        std::env::temp_dir().join(format!("tribunal-regions-far-{}.toml", std::process::id()));
    let text = r#"name = "far"
        duration = "3s"
        profile = "fast"
        cluster = { brokers = 2 }
        regions = [{ name = "west", machines = ["b1"], distance = { east = "70ms" } }, { name = "east", machines = ["b2", "k1"] }]
        topics = [{ name = "orders", assignment = [[1, 2]] }]
        producers = [{ id = "shop", topic = "orders", load = { rate = 5 } }]"#;
    std::fs::write(&file, text).expect("the file is writable");
    for seed in ["1", "2", "3"] {
        let writes = &distances(&[&file.to_string_lossy(), "--seed", seed])["writes"];
        assert!(writes[0]["leader_region"] == "west" && writes[1].is_null(), "{writes}");
    }
    drop(std::fs::remove_file(&file));
}
