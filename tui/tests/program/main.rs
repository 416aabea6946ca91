//! End-to-end tests of the command line, the shell, the terminal UI, the web page, the exercises
//! and the book.
//!
//! The tests share one binary because Cargo links each test binary separately and runs the binaries
//! sequentially.

mod audit;
mod book;
mod commands;
mod course;
mod import;
mod released;
mod replay;
mod search;
mod serve;
mod shell;
mod support;
mod terminal;
mod verdicts;
