//! Golden scripts: a situation, written as commands, and what happened. `golden/README.md` lists the commands. Scripts that send
//! requests to brokers and controllers have one runner, `cluster`. Those that call the functions of one part have a runner of their own.

#![allow(clippy::indexing_slicing, reason = "a test that panics has failed, which is what it is for")]

mod client;
mod cluster;
mod cluster_brokers;
mod cluster_clients;
mod cluster_disks;
mod cluster_words;
mod commands;
mod consumer_group;
mod controller_requests;
mod controller_words;
mod groups;
mod groups_client;
mod groups_words;
mod log;
mod log_print;
mod raft;
mod replica;
mod scripts;
