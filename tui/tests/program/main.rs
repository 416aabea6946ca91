//! The program as its users meet it: command line, prompt, terminal, page, exercises and book.
//!
//! One program, because cargo links each on its own and runs them one after another.

mod application;
mod binary;
mod book;
mod command_line;
mod former_names;
mod histories;
mod learn;
mod open;
mod regions;
mod serve;
mod shell;
mod shell_answers;
mod shell_input;
mod shell_terminal;
mod terminal_held;
mod two_clusters;
