//! The prompt: a simulated cluster that is driven by lines of text, in the prompt's own words or as Kafka's command lines.
//!
//! [`PromptSession::execute`] takes a line and returns a [`LineReply`]. The module knows no terminal: `tribunal shell` reads lines from a
//! terminal or a pipe and prints the replies, and a server or a test can do the same. For a terminal there are also the text before
//! a line ([`PromptSession::prompt`]), completion ([`PromptSession::completer`]) and interruption ([`PromptSession::interrupt_flag`]).
//!
//! * `commands`: the table of all commands. The reader, `help`, `--help` and completion use it: a new command is one row there and
//!   one function that turns its options into an [`commands::Action`].
//! * `topics`, `produce`, `consume`, `groups`, `group_offsets`, `log_offsets`, `configs`, `faults`, `save`: the commands. A file has the
//!   prompt's own command, Kafka's tool for the same, and what both do.
//! * `members`: consumers that stay between commands; `delays`: why a command took long.
//! * `cluster`: what the commands work on; `admin`: requests to it, and their responses; `error`: why a command failed.
//! * `words`, `options`, `client_config`, `times`: the parts of a line. `record_lines`, `formatter`: records as lines of text.
//!
//! Invariant: the same lines with the same seed give the same replies, and a line that cannot be read changes nothing.

mod admin;
mod client_config;
mod cluster;
mod commands;
mod configs;
mod consume;
mod delays;
mod dump_log;
mod error;
mod faults;
mod formatter;
mod group_offsets;
mod groups;
mod help;
mod log_offsets;
mod members;
mod options;
mod produce;
mod record_lines;
mod save;
mod session;
mod times;
mod topics;
mod transactions;
mod words;

pub use commands::Completer;
pub use session::{AfterLine, LineReply, PromptSession};
pub use words::split_words;
