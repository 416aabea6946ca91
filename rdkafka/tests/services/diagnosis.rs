//! Tests that a diagnosis distinguishes application bugs that have the same symptom.

use rdkafka::consumer::{CommitMode, Consumer as _};
use rdkafka::error::KafkaResult;
use rdkafka::message::Message as _;
use rdkafka::producer::Producer as _;
use tribunal::Scenario;
use tribunal::service::{ServiceTrial, service};
use tribunal::trial::diagnosis::Incident;

use crate::application_bugs::{BUGS, consumer, deliver, producer, write_orders};
use crate::support::ms;
use tribunal::check::Harm;

fn rule(incident: &Incident) -> &'static str {
    incident.mechanism.as_ref().map_or("unknown", |mechanism| mechanism.rule)
}

#[test]
fn common_bugs_have_distinct_causes() {
    let mut wrong = Vec::new();
    for bug in &BUGS {
        let scenario = bug.scenario();
        let [buggy, fixed] = [true, false]
            .map(|is_buggy| bug.trial(is_buggy).run(&scenario, 0).diagnosis(&scenario));
        let expected = match bug.name {
            "acks-one" => "set acks=all",
            "lost-answer" => "retry-without-idempotence",
            "in-flight" => "retry-overtaken",
            "commit-first" => "commit-before-output",
            "no-commit" => "never-committed",
            "rebalance" => "commit-not-repeated",
            "ignored-error" | "impatient" => "abandoned-send",
            "new-id" => "transaction-left-open",
            "read-uncommitted" => "read-uncommitted",
            _ => "unknown",
        };
        let is_expected =
            |worst: &Incident| rule(worst) == expected || worst.to_string().contains(expected);
        if !buggy.incidents.first().is_some_and(is_expected) {
            wrong.push(format!("{}: {buggy}", bug.name));
        }
        // These two fixes work by receiving the affected order again.
        let is_intended = |incident: &Incident| {
            ["commit-first", "rebalance"].contains(&bug.name) && incident.kind == Harm::Reprocessed
        };
        if !fixed
            .incidents
            .iter()
            .all(|incident| !incident.kind.concerns_records() || is_intended(incident))
        {
            wrong.push(format!("{} with its fix: {fixed}", bug.name));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Writes a parcel for each order, with the given bug at order 5.
async fn packer(bug: &str) -> KafkaResult<()> {
    tokio::time::sleep(ms(1_500)).await;
    let reset = if bug == "latest" { "latest" } else { "earliest" };
    let orders = consumer(&[("session.timeout.ms", "6000"), ("auto.offset.reset", reset)]);
    orders.subscribe(&["orders"])?;
    let parcels = producer(&[("acks", if bug == "acks" { "1" } else { "all" })]);
    loop {
        let order = orders.recv().await?;
        let key = String::from_utf8_lossy(order.key().unwrap_or_default());
        let pack = || deliver(&parcels, "parcels", &key, "packed");
        match if key == "order 5" { bug } else { "" } {
            "filter" => {}
            "stop" => return Ok(()),
            "twice" => pack().await.and(pack().await)?,
            "commit-first" => {
                orders.commit_message(&order, CommitMode::Sync)?;
                tokio::time::sleep(ms(8_000)).await;
                pack().await?;
            }
            "commit-last" => {
                pack().await?;
                tokio::time::sleep(ms(8_000)).await;
            }
            "abort" => {
                let transactional = producer(&[("transactional.id", "packer")]);
                transactional.init_transactions(ms(9_000))?;
                transactional.begin_transaction()?;
                deliver(&transactional, "parcels", &key, "packed").await?;
                transactional.abort_transaction(ms(9_000))?;
            }
            _ => drop(pack().await),
        }
        orders.commit_message(&order, CommitMode::Sync)?;
    }
}

fn pipeline(bug: &'static str, faults: &str) -> (ServiceTrial, Scenario) {
    let text = format!(
        "name = 'shop'\nduration = '25s'\nprofile = 'fast'\ncluster = {{ brokers = 3 }}\n\
         services = [{{ id = 'shop' }}, {{ id = 'packer' }}]\n\
         topics = [{{ name = 'orders', assignment = [[3]] }}, {{ name = 'parcels', assignment = \
         [[1, 2]] }}]\nfaults = [{faults}]"
    );
    let trial = service("shop", |_| write_orders())
        .and("packer", move |_| packer(bug))
        .each("orders", "parcels");
    (trial, Scenario::read(&text, "shop.toml").unwrap_or_else(|error| panic!("{error}")))
}

#[test]
fn wrong_outputs_have_distinct_causes() {
    let crash = "{ at = '9s', crash = 'packer', restart-after = '1s' }";
    // The leader must crash while the follower is still in the ISR, or the partition would have no
    // leader instead of losing records.
    let loss = "{ after = '5 records in parcels', cut = ['b1', 'b2'], heal-after = '8s' }, { at = \
                '3s', crash = 'b1' }";
    for (bug, faults, expected) in [
        ("commit-first", crash, "commit-before-output"),
        ("commit-last", crash, "stopped-before-commit"),
        // In the next two cases, the crash is harmless.
        ("filter", crash, "commit-without-output"),
        ("twice", crash, "unknown"),
        (
            "ignore",
            "{ at = '1ms', response = 'Produce=INVALID_RECORD,topic=parcels,from=5' }",
            "ignored-send-error",
        ),
        ("abort", "", "aborted-transaction"),
        ("latest", "", "no-committed-offset"),
        ("stop", "", "stopped-early"),
        ("acks", loss, "output-lost"),
    ] {
        let (trial, scenario) = pipeline(bug, faults);
        let diagnosis = trial.run(&scenario, 0).diagnosis(&scenario);
        let worst = diagnosis.incidents.iter().find(|incident| incident.kind != Harm::Lost);
        assert!(
            worst.is_some_and(
                |worst| rule(worst) == expected && worst.symptom.starts_with("packer ")
            ),
            "{bug}: {diagnosis}"
        );
    }
}

#[test]
fn test_failure_shows_worst_incident() {
    let (trial, scenario) = pipeline("filter", "");
    let failure = trial.check_seeds(&scenario, 0..1).expect_err("an order has no parcel");
    assert!(
        failure.to_string().contains("Most severe incident: packer committed \"order 5\" at"),
        "{failure}"
    );
}
