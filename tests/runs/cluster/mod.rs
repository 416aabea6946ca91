//! Tests the cluster as a whole: its startup, topology, network, quotas and security.

mod broker_ids;
mod connections;
mod healthy;
mod many_partitions;
mod quorum_failover;
mod quotas;
mod regions;
mod security;
mod startup;
