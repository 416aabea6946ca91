//! The checks on events written by hand: each claim holds in a sound run, and is violated where an anomaly breaks it.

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
mod start;
mod storage;
mod testing;
mod testing_controller;
mod testing_group;
mod testing_quorum;
mod testing_storage;
mod transactions;
