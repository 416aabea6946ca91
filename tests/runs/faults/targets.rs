//! Tests faults that target a transaction coordinator, or an application in a served cluster.
use tribunal::context::Message;
use tribunal::event::{Fact, FaultFact};
use tribunal::ids::{BrokerId, CorrelationId, ProcessId};
use tribunal::live::{ClusterDefinition, Live};
use tribunal::protocol::MetadataRequest;
use tribunal::scenario::{Scenario, ScenarioError};
use tribunal::time::{Duration, Instant, Timestamp};
use tribunal::trial::Trial;

fn read(body: &str) -> Scenario {
    let text = format!(
        "name = \"targets\"\nprofile = \"fast\"\nduration = \"20s\"\ncluster = {{ brokers = 3 }}\n\
         topics = [{{ name = \"orders\" }}]\n{body}"
    );
    Scenario::read(&text, "targets.toml").unwrap_or_else(|error| panic!("{error}"))
}

fn serve(body: &str) -> Result<Live, ScenarioError> {
    let (cluster, _) =
        ClusterDefinition::served(Some(&read(body)), Timestamp(Timestamp::RUN_START.0 + 1_000))?;
    Live::start_cluster(1, cluster)
}

/// Returns whether b1 responds within half a second to a request that the named application sends
/// at 3 s.
fn gets_response(mut live: Live, name: &str) -> bool {
    live.wait(Duration(3_000_000 - live.now().0));
    let mut world = live.world().clone();
    let client = (1..9)
        .map(ProcessId::Client)
        .find(|client| live.name_of(*client) == name)
        .expect("the application has a process");
    let connection = world.connect(client, ProcessId::Broker(BrokerId(1)));
    world.send_on(connection, CorrelationId(1), MetadataRequest::default().into());
    while let Some(mut turn) = world.begin_by(Instant(3_500_000)) {
        world.step(&mut turn);
        world.end(turn);
    }
    world.take_arrivals().iter().any(|(_, message)| matches!(message, Message::Response { .. }))
}

#[test]
fn network_fault_on_scenario_client_applies_to_external_client_of_same_name() {
    for (clients, target, application) in [
        (r#"producers = [{ id = "shop", topic = "orders" }]"#, "shop", "shop"),
        (r#"consumers = [{ id = "shop", group = "g", topics = ["orders"] }]"#, "shop", "shop"),
        (r#"services = [{ id = "shop" }]"#, "shop", "shop"),
        (
            r#"consumers = [{ id = "shop", group = "g", topics = ["orders"] }]"#,
            "members(g)",
            "shop",
        ),
        (
            r#"consumers = [{ id = "shop", count = 2, group = "g", topics = ["orders"] }]"#,
            "shop",
            "shop-2",
        ),
    ] {
        for fault in [
            format!(r#"cut = ["{target}", "b1"]"#),
            format!(r#"loss = {{ from = "{target}", to = "b1", percent = 100 }}"#),
            format!(r#"delay = {{ from = "b1", to = ["{target}"], by = "2s" }}"#),
        ] {
            let from = |at: &str| {
                serve(&format!(
                    "{clients}\nfaults = [{{ at = \"{at}\", {fault}, heal-after = \"5s\" }}]"
                ))
            };
            assert!(
                !gets_response(from("2s").expect("the cluster starts"), application),
                "{clients}, {fault}"
            );
            assert!(
                gets_response(from("9s").expect("the cluster starts"), application),
                "{clients}, {fault}"
            );
        }
    }
}

#[test]
fn only_supported_faults_may_target_external_application() {
    let with_fault = |fault: &str| {
        serve(&format!(
            "consumers = [{{ id = \"shop\", group = \"g\", topics = [\"orders\"] }}]\n\
             faults = [{{ {fault} }}]"
        ))
    };
    for fault in [
        r#"at = "2s", crash = "shop""#,
        r#"at = "2s", restart = "shop""#,
        r#"at = "2s", duplicate = { from = "shop", to = "b1", percent = 50 }, heal-after = "1s""#,
        r#"at = "2s", response = "Fetch=drop,client=shop""#,
    ] {
        assert_eq!(
            with_fault(fault).expect("the cluster starts").is_named_up("shop"),
            Some(true),
            "{fault}"
        );
    }
    for fault in [
        r#"at = "2s", shutdown = "shop""#,
        r#"at = "2s", pause = "members(g)", resume-after = "1s""#,
        r#"at = "2s", clock-jump = { process = "shop", by = "1h" }"#,
        r#"at = "2s", clock-drift = { process = "shop", ppm = 100 }, heal-after = "1s""#,
        r#"after = "shop poll 2", crash = "b1""#,
    ] {
        let error = with_fault(fault).expect_err("the fault cannot work").to_string();
        assert!(
            error.starts_with("targets.toml: the fault on line 7")
                && error.contains("external application"),
            "{error}"
        );
    }
}

#[test]
fn fault_can_target_leader_of_internal_topic_in_served_cluster() {
    for role in [
        "leader(__transaction_state-3)",
        "leader(__consumer_offsets-3)",
        "transaction-coordinator(job-0)",
    ] {
        let faults = format!(
            r#"faults = [{{ at = "5s", crash = "{role}" }}, {{ at = "5s", cut = ["shop", "{role}"], heal-after = "1s" }}]"#
        );
        serve(&format!("services = [{{ id = \"shop\" }}]\n{faults}")).expect("the role is valid");
    }
}

#[test]
fn fault_on_transaction_coordinator_fires_only_if_transactional_id_is_in_use() {
    for id in ["job-0", "job-1", "job-2"] {
        let scenario = read(&format!(
            r#"producers = [{{ id = "shop", topic = "orders", config = {{ "transactional.id" = "{id}" }}, load = {{ until = "2s", rate = 5 }} }}]
            faults = [{{ at = "3s", crash = "transaction-coordinator(typo)" }}, {{ at = "4s", crash = "transaction-coordinator({id})" }}]"#
        ));
        let outcome = Trial::new(&scenario).run(1);
        let coordinator = outcome
            .events()
            .iter()
            .find(|event| event.fact.name() == "TransactionChanged")
            .map(|event| event.process);
        let targets = outcome.events().iter().filter_map(|event| match event.fact {
            Fact::Fault(FaultFact::FaultStruck { target, .. }) => Some(target),
            Fact::Fault(FaultFact::FaultMissed { .. }) => Some(None),
            _ => None,
        });
        assert_eq!(
            targets.collect::<Vec<_>>(),
            [None, Some(coordinator.expect("the ID was used"))]
        );
    }
}
