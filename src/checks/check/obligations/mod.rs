//! The checks of timeouts and background tasks.
//!
//! An *obligation* is what a setting requires of one process: to act by some time, or not to act
//! before some time. [`table`] declares every obligation. The checks `timeout-contract` and
//! `cleanup-contract` enforce those that no other check covers.
//!
//! An early action is a violation at its event. A late action has no event, so each check
//! periodically lists the work that processes owe, and [`monitor`] decides when that work is
//! overdue. Events do not show every input of a decision, so the checks keep a lower bound for
//! the early direction and an upper bound for the late direction.

mod clients;
mod controller;
mod group;
mod groups;
mod isr;
pub(super) mod monitor;
mod offsets;
mod requests;
pub(crate) mod settings;
pub(crate) mod table;
pub(super) mod timeout_contract;
mod transactions;
