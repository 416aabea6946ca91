//! Tests the checks on handwritten events. Each check must pass on a valid history and fail on a matching anomaly.

mod anomalies;
mod disk;
mod drawn;
mod fetched_offset;
mod group;
mod latest_offset;
mod producer_sequences;
mod progress;
mod quorum;
mod records;
mod retention;
mod shares;
mod start;
mod storage;
mod testing;
mod testing_controller;
mod testing_group;
mod testing_quorum;
mod testing_storage;
mod transactions;
