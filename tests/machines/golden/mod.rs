//! Golden scripts, each of which pairs a sequence of commands with the expected output.
//! `golden/README.md` lists the commands. Scripts that send requests to brokers and controllers
//! share the `cluster` runner, while scripts that call one component directly have their own
//! runners.

#![allow(
    clippy::indexing_slicing,
    reason = "a test that panics has failed, which is what it is for"
)]

mod client;
mod cluster;
mod cluster_brokers;
mod cluster_clients;
mod cluster_disks;
mod cluster_print;
mod commands;
mod consumer_group;
mod controller_print;
mod controller_requests;
mod groups;
mod groups_client;
mod groups_print;
mod log;
mod log_print;
mod raft;
mod replica;
pub mod scripts;
mod transactions;
mod transactions_print;
mod transactions_requests;
