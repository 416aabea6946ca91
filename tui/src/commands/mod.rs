//! The command-line interface, with one module for each command.

mod audit;
mod book;
mod check;
mod diff;
mod dump;
mod explain;
mod explore;
mod export;
mod help;
mod home;
mod import;
mod learn;
mod learn_screen;
mod merge;
mod museum;
mod new;
mod open;
mod pager;
mod play;
mod replay;
mod run;
mod scenarios;
mod serve;
mod shell;
mod shrink;
mod verify;
mod watch;

use std::process::ExitCode;
use std::sync::LazyLock;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::{output, shutdown};
use tribunal_shell::test;

static VERSION: LazyLock<String> = LazyLock::new(tribunal_core::trace::revision::describe_current);

#[derive(Parser, Debug)]
#[command(name = "tribunal", version = VERSION.as_str(), args_conflicts_with_subcommands = true, override_usage = "tribunal [COMMAND]")]
struct Arguments {
    #[command(subcommand)]
    command: Option<ProgramCommand>,
    /// List the commands, the built-in scenarios or the guarantees.
    #[arg(long, value_name = "WHAT")]
    list: Option<Listing>,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Listing {
    Commands,
    Scenarios,
    Guarantees,
}

#[derive(Subcommand, Debug)]
enum ProgramCommand {
    New(new::New),
    Run(run::Run),
    Watch(watch::Watch),
    Play(play::Play),
    Open(open::Open),
    Explain(explain::Explain),
    Export(export::Export),
    Import(import::Import),
    Audit(audit::Audit),
    Explore(explore::Explore),
    Merge(merge::Merge),
    Shrink(shrink::Shrink),
    Museum(museum::Museum),
    Dump(dump::Dump),
    Check(check::CheckTrace),
    Diff(diff::Diff),
    Verify(verify::Verify),
    Shell(shell::Shell),
    Serve(serve::Serve),
    Test(Box<test::Test>),
    Replay(replay::ReplaySession),
    Book(book::Book),
    Learn(learn::Learn),
    /// Print the JSON Schema of the scenario format
    Schema,
    /// Print the completion script for a shell, as in `source <(tribunal completions bash)`
    Completions {
        shell: clap_complete::Shell,
    },
}

/// The exit status that a shell reports for a process that was killed by SIGPIPE.
const CLOSED_PIPE: u8 = 141;

/// What a command does when the process that reads its output closes the pipe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OnClosedPipe {
    /// The command only prints text, so it stops with status 0.
    Succeed,
    /// The command's status is a verdict, so the command finishes without output. If it has further
    /// runs to start, it stops instead.
    Finish,
    /// The command would run for as long as it receives input, so it stops with [`CLOSED_PIPE`].
    Abort,
}

impl ProgramCommand {
    fn on_closed_pipe(&self) -> OnClosedPipe {
        match self {
            Self::Watch(_)
            | Self::Play(_)
            | Self::Open(_)
            | Self::Explain(_)
            | Self::Export(_)
            | Self::Dump(_)
            | Self::Import(_)
            | Self::New(_)
            | Self::Book(_)
            | Self::Schema
            | Self::Completions { .. } => OnClosedPipe::Succeed,
            Self::Run(_)
            | Self::Explore(_)
            | Self::Audit(_)
            | Self::Merge(_)
            | Self::Shrink(_)
            | Self::Museum(_)
            | Self::Check(_)
            | Self::Diff(_)
            | Self::Verify(_)
            | Self::Test(_)
            | Self::Replay(_)
            | Self::Learn(_) => OnClosedPipe::Finish,
            Self::Shell(_) | Self::Serve(_) => OnClosedPipe::Abort,
        }
    }
}

pub(crate) fn run() -> ExitCode {
    let arguments = match help::grouped(Arguments::command())
        .try_get_matches()
        .and_then(|matches| Arguments::from_arg_matches(&matches))
    {
        Ok(arguments) => arguments,
        Err(parse_error) => {
            let _ = parse_error.print();
            return ExitCode::from(if parse_error.use_stderr() { 2 } else { 0 });
        }
    };
    let on_closed_pipe =
        arguments.command.as_ref().map_or(OnClosedPipe::Succeed, ProgramCommand::on_closed_pipe);
    if on_closed_pipe == OnClosedPipe::Finish {
        output::continue_after_closed_pipe();
    }
    shutdown::watch_memory();
    let result = match arguments.command {
        None => match arguments.list {
            None => scenarios::browse(),
            Some(Listing::Commands) => output::print(&help::all_commands()),
            Some(Listing::Scenarios) => scenarios::list(),
            Some(Listing::Guarantees) => {
                output::print(&tribunal_console::internal::guarantee_list())
            }
        },
        Some(ProgramCommand::New(command)) => command.execute(),
        Some(ProgramCommand::Run(command)) => command.execute(),
        Some(ProgramCommand::Watch(command)) => command.execute(),
        Some(ProgramCommand::Play(command)) => command.execute(),
        Some(ProgramCommand::Open(command)) => command.execute(),
        Some(ProgramCommand::Explain(command)) => command.execute(),
        Some(ProgramCommand::Export(command)) => command.execute(),
        Some(ProgramCommand::Import(command)) => command.execute(),
        Some(ProgramCommand::Audit(command)) => command.execute(),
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
        Some(ProgramCommand::Schema) => output::print(&tribunal_core::scenario::schema()),
        Some(ProgramCommand::Completions { shell }) => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Arguments::command(), "tribunal", &mut script);
            output::print(&String::from_utf8_lossy(&script))
        }
    };
    shutdown::finish();
    match result {
        Ok(ExitVerdict::Met) => ExitCode::SUCCESS,
        Ok(ExitVerdict::NotMet) => ExitCode::from(1),
        Ok(ExitVerdict::Undecided) => ExitCode::from(3),
        Err(Problem::ClosedPipe) if on_closed_pipe == OnClosedPipe::Succeed => ExitCode::SUCCESS,
        Err(Problem::ClosedPipe) => ExitCode::from(CLOSED_PIPE),
        Err(problem) => {
            problem.print();
            ExitCode::from(2)
        }
    }
}
