//! The two group protocols. Each decides about the requests of its groups; writing and answering is the caller's part.
//!
//! Tests: situations in `tests/machines/golden/groups`, `tests/machines/golden/consumer_group`; laws in
//! `tests/machines/properties/groups.rs`, `tests/machines/properties/consumer_group.rs`.

pub mod classic;
pub mod consumer;
