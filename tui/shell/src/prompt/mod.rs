//! The shell, which controls a simulated cluster through lines of text. A line is either one of the
//! shell's own commands or a call to one of Kafka's command-line tools.
//!
//! [`PromptSession::execute`] takes a line and returns a [`LineReply`]. This module does no
//! terminal I/O. `tribunal shell` reads lines from a terminal or a pipe and prints the replies, and
//! a server or a test can do the same. For interactive use, the session also provides a prompt
//! string ([`PromptSession::prompt`]), tab completion ([`PromptSession::completer`]) and
//! interruption ([`PromptSession::interrupt_flag`]).
//!
//! * `commands` contains the table of all commands, which the parser, `help`, `--help` and tab
//!   completion share. To add a command, add one row to the table and one function that converts
//!   its options into a [`commands::LineAction`].
//! * `topics`, `produce`, `consume`, `groups`, `group_offsets`, `log_offsets`, `configs`, `faults`
//!   and `save` implement the commands. Each file contains the shell's own command, the equivalent
//!   Kafka tool and their shared logic.
//! * `members` runs background consumers, `delays` names what a slow command waited for, and
//!   `explain` prints the diagnosis.
//! * `cluster` holds the state that commands operate on, `admin` sends admin requests, and `error`
//!   defines the error type.
//! * `tokenizer`, `options`, `client_config` and `times` parse the parts of a line. `record_lines`
//!   and `formatter` convert between records and lines of text.
//!
//! Invariant: the same lines with the same seed produce the same replies, and a line that cannot be
//! parsed changes nothing.

mod admin;
mod client_config;
mod cluster;
mod commands;
mod configs;
mod consume;
mod delays;
mod dump_log;
mod error;
mod explain;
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
mod tokenizer;
mod topics;
mod transactions;

pub use commands::Completer;
pub use session::{LineReply, NextAction, PromptSession};
pub use tokenizer::split_words;
