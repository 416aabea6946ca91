//! The scenario file format. This module defines every TOML key and the type of its value,
//! generates the JSON Schema, and tracks source locations.

pub(super) mod admin_commands;
pub(super) mod audit_tables;
pub(super) mod canonical;
pub(super) mod client_tables;
pub(super) mod document;
pub(super) mod fault_tables;
pub(super) mod limits;
pub(super) mod passwords;
pub(super) mod region_tables;
pub(super) mod schema;
pub(super) mod security_tables;
pub(super) mod shape;
pub(super) mod tables;
