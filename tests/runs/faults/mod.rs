//! Tests the targets, effects and descriptions of scripted faults.

mod declarations;
mod outages;
mod responses;
mod sentences;
mod targets;
