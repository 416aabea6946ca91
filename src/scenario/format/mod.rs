//! The format of scenario files: all keys with the shapes of their values, the JSON Schema that follows from them, and texts with places.

pub(super) mod canonical;
pub(super) mod client_tables;
pub(super) mod document;
pub(super) mod fault_tables;
pub(super) mod limits;
pub(super) mod region_tables;
pub(super) mod schema;
pub(super) mod security_tables;
pub(super) mod shape;
pub(super) mod tables;
