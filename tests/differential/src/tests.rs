//! Compares Tribunal with the stored results of Kafka. These tests need no Java.

use std::collections::BTreeSet;

use crate::cases::{Case, rule_named};
use crate::clients;
use crate::comparison::simulate;
use crate::difference::{Difference, Mismatch, harmless_rows, mismatches};

#[test]
fn cases_agree_with_kafka_and_need_every_harmless_difference() {
    let mut used = BTreeSet::new();
    for case in Case::all() {
        assert_eq!(case.kafka.len(), case.script.steps.len(), "{} is not recorded", case.name());
        let steps = simulate(&case.script, None).steps;
        if let Some(difference) = Difference::first(&case.kafka, &steps) {
            panic!("{} differs:\n{difference}", case.name());
        }
        for (kafka, tribunal) in case.kafka.iter().zip(&steps) {
            used.extend(mismatches(kafka, tribunal).iter().filter_map(Mismatch::harmless_row));
        }
    }
    let unused: Vec<_> = harmless_rows().filter(|row| !used.contains(row)).collect();
    assert!(unused.is_empty(), "no case has these differences: {unused:#?}");
}

#[test]
fn case_of_a_rule_differs_without_that_rule() {
    let mut unaffected = Vec::new();
    for case in Case::all() {
        let Ok(rule) = rule_named(case.name()) else { continue };
        let former = simulate(&case.script, Some(rule)).steps;
        if Difference::first(&case.kafka, &former).is_none() {
            unaffected.push(rule);
        }
    }
    assert_eq!(unaffected, []);
}

#[test]
fn workloads_agree_with_the_java_clients_only_with_their_rules() {
    let file = std::fs::read_to_string("clients.tsv").expect("the file exists");
    let results = clients::parse_results(&file);
    assert!(!results.is_empty());
    for (text, java) in results {
        let workload: clients::Workload = text.parse().expect("the workload is valid");
        assert_eq!(clients::difference(&workload, &java, None), None, "{text}");
        if let Some(name) = workload.option("rule") {
            let rule = rule_named(name).expect("the rule exists");
            assert!(clients::difference(&workload, &java, Some(rule)).is_some(), "{text}");
        }
    }
}
