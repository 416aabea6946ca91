//! Tests the checks on handwritten events. Each check must pass on a valid history and fail on a
//! matching anomaly.

mod anomalies;
mod disk;
mod fetched_offset;
mod generated;
mod group;
mod latest_offset;
mod log_start;
mod producer_sequences;
mod progress;
mod quorum;
mod records;
mod retention;
mod shares;
mod storage;
mod testing;
mod testing_controller;
mod testing_group;
mod testing_quorum;
mod testing_storage;
mod transactions;
