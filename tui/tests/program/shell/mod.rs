//! Tests `tribunal shell`.

mod commands;
mod input;
mod parity;
mod served;
mod terminal;
