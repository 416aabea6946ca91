//! Tests the targets, effects and descriptions of scripted faults.

mod outages;
mod responses;
mod sentences;
mod targets;
