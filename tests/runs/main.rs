//! End-to-end tests of scenario runs, covering the scenario format, the output and the guarantees.
//!
//! All of these tests share one binary, because cargo links each test binary separately and runs the binaries sequentially.

mod account;
mod adaptive_partitioning;
mod answer_faults;
mod as_kafka;
mod broken_rules;
mod connections;
mod determinism;
mod doom;
mod encodings;
mod explanations;
mod false_alarms;
mod fault_targets;
mod fold;
mod group_failures;
mod guides;
mod healthy;
mod history;
mod join_storm;
mod known_faults;
mod life;
mod many_partitions;
mod marks;
mod metrics;
mod museum;
mod network_as_kafka;
mod older_releases;
mod older_transactions;
mod own_checks;
mod readers;
mod readme;
mod refused_batch;
mod regions;
mod scenario_abilities;
mod scenario_format;
mod scenario_groups;
mod scenario_mistakes;
mod scenario_settings;
mod scenario_values;
mod scenarios;
mod security;
mod shrink;
mod source_structure;
mod startup;
mod transactions_as_kafka;
