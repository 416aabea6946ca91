//! Property tests, which check invariants against random inputs. Each file tests one module.

#![allow(
    clippy::indexing_slicing,
    reason = "a test that panics has failed, which is what it is for"
)]

mod assignor;
mod brokers;
mod checkpoint;
mod cleaner;
mod consumer;
mod consumer_group;
mod controller;
mod cost;
mod groups;
mod log;
mod metadata_log;
mod producer;
mod raft;
mod record;
mod recovery;
mod sorted;
mod view;
