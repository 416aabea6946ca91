//! Compares Tribunal with the stored results of Kafka. These tests need no Java.

use std::collections::BTreeSet;

use crate::cases::Case;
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
fn repairs_change_their_cases() {
    let mut unaffected = Vec::new();
    for case in Case::all() {
        let Some(repair) = case.repair() else { continue };
        let repaired = simulate(&case.script, Some(repair)).steps;
        if Difference::first(&case.kafka, &repaired).is_none() {
            unaffected.push(repair);
        }
    }
    assert_eq!(unaffected, []);
}

#[test]
fn workloads_agree_with_the_java_clients() {
    let file = std::fs::read_to_string("clients.tsv").expect("the file exists");
    let results = clients::parse_results(&file);
    assert!(!results.is_empty());
    for (text, java) in results {
        let workload: clients::Workload = text.parse().expect("the workload is valid");
        assert_eq!(clients::difference(&workload, &java), None, "{text}");
    }
}
