//! The command line: one file for each command, and what they share.

mod book;
mod check;
mod diff;
mod distances;
mod doom;
mod dump;
mod explain;
mod explore;
mod export;
mod history;
mod json;
mod learn;
mod merge;
mod museum;
mod open;
mod output;
mod pair;
mod problem;
mod replay;
mod run;
mod screenful;
mod serve;
mod shell;
mod shrink;
mod source;
mod stopwatch;
mod stories;
mod test;
mod verify;
mod watch;

use std::process::ExitCode;

use clap::{Parser, Subcommand};

use problem::Problem;

/// A Kafka you can put on trial.
#[derive(Parser, Debug)]
#[command(name = "tribunal", version, about, after_help = stories::ways_in())]
struct Arguments {
    #[command(subcommand)]
    command: Option<ProgramCommand>,
}

#[derive(Subcommand, Debug)]
enum ProgramCommand {
    /// Run a scenario: its events, the checks, the verdict.
    Run(run::Run),
    /// Step through a run, forwards and backwards, or print one frame of it.
    Watch(watch::Watch),
    /// Show a run in the browser, from this program.
    Open(open::Open),
    /// Print the chain of causes of a step, with source lines.
    Explain(explain::Explain),
    /// Write a part of a run as a recording for asciinema's players or for Perfetto, or one frame as a picture or text.
    Export(export::Export),
    /// Run many seeds; print distinct failures with the commands that reproduce them.
    Explore(explore::Explore),
    /// Join the results of searches that ran in several places.
    Merge(merge::Merge),
    /// Make a failing run small, and print it as a scenario.
    Shrink(shrink::Shrink),
    /// Run famous failures as they happened, and under the rules that prevent them.
    Museum(museum::Museum),
    /// Print the files on a server's disk at some step: segments, batches, indexes, checkpoints.
    Dump(dump::Dump),
    /// Check a saved trace, or a history of Jepsen's tests of Kafka.
    Check(check::CheckTrace),
    /// Print the first event in which two traces differ.
    Diff(diff::Diff),
    /// Check determinism: compare hosts and processes.
    Verify(verify::Verify),
    /// Control three simulated brokers from a prompt, with Kafka's own command lines and faults.
    Shell(shell::Shell),
    /// Let Kafka clients connect to a simulated cluster, and crash, cut or pause its brokers under them.
    Serve(serve::Serve),
    /// Run your application against a simulated cluster, under the faults of a scenario, and judge what became of its records.
    Test(test::Test),
    /// Run a session of `serve` or `test` again, without its applications.
    Replay(replay::ReplaySession),
    /// Print a chapter of the book, or the list of chapters.
    Book(book::Book),
    /// Take the course: exercises that are graded from runs.
    Learn(learn::Learn),
    /// Print the JSON Schema of the scenario format, for editors.
    Schema,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExitVerdict {
    /// Exit status 0.
    Met,
    /// Exit status 1.
    NotMet,
}

pub(crate) fn run() -> ExitCode {
    let arguments = match Arguments::try_parse() {
        Ok(arguments) => arguments,
        Err(refusal) => {
            let _ = refusal.print();
            return ExitCode::from(if refusal.use_stderr() { 2 } else { 0 });
        }
    };
    let result = match arguments.command {
        None => stories::browse(),
        Some(ProgramCommand::Run(command)) => command.execute(),
        Some(ProgramCommand::Watch(command)) => command.execute(),
        Some(ProgramCommand::Open(command)) => command.execute(),
        Some(ProgramCommand::Explain(command)) => command.execute(),
        Some(ProgramCommand::Export(command)) => command.execute(),
        Some(ProgramCommand::Explore(command)) => command.execute(),
        Some(ProgramCommand::Merge(command)) => command.execute(),
        Some(ProgramCommand::Shrink(command)) => command.execute(),
        Some(ProgramCommand::Museum(command)) => command.execute(),
        Some(ProgramCommand::Dump(command)) => command.execute(),
        Some(ProgramCommand::Check(command)) => command.execute(),
        Some(ProgramCommand::Diff(command)) => command.execute(),
        Some(ProgramCommand::Verify(command)) => command.execute(),
        Some(ProgramCommand::Shell(command)) => command.execute(),
        Some(ProgramCommand::Serve(command)) => command.execute(),
        Some(ProgramCommand::Test(command)) => command.execute(),
        Some(ProgramCommand::Replay(command)) => command.execute(),
        Some(ProgramCommand::Book(command)) => command.execute(),
        Some(ProgramCommand::Learn(command)) => command.execute(),
        Some(ProgramCommand::Schema) => output::print(&tribunal::scenario::schema()),
    };
    match result {
        Ok(ExitVerdict::Met) => ExitCode::SUCCESS,
        Ok(ExitVerdict::NotMet) => ExitCode::from(1),
        Err(Problem::ClosedPipe) => ExitCode::SUCCESS,
        Err(problem) => {
            problem.print();
            ExitCode::from(2)
        }
    }
}
