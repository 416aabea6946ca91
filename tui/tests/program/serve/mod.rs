//! Tests served clusters with clients that connect over TCP.

mod application;
pub(crate) mod control_api;
pub(crate) mod protocol;
pub(crate) mod secured;
mod tokens;
mod two_clusters;
