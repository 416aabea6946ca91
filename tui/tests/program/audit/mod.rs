//! Tests `tribunal audit`.

mod inputs;
mod known_results;
