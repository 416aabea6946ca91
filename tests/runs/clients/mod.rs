//! Tests simulated producers, consumer groups and share groups.

mod bad_records;
mod join_storm;
mod new_partitions;
mod rejected_batch;
mod share_groups;
