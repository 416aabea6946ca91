//! `tribunal serve` runs a simulated cluster that any Kafka client can connect to, and accepts the
//! commands of `tribunal shell`.

use clap::Args;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_screen::launch;
use tribunal_shell::served::start::ServeOptions;
use tribunal_shell::served::watch::LiveViewer;

/// Start a simulated cluster that Kafka clients can connect to, and crash, partition or pause its
/// brokers while the clients run.
///
/// Without a scenario, the cluster has three brokers with the default settings of Kafka 4.3, except
/// that the default replication factor is 3. You can enter the commands of `tribunal shell` while
/// clients are connected. Press Ctrl-C to stop the cluster.
#[derive(Args, Debug)]
pub(crate) struct Serve {
    /// The scenario that defines the cluster, its topics and its faults. The scenario's clients are
    /// not started.
    scenario: Option<String>,
    /// The scenario for a second cluster. Commands refer to each cluster by its scenario's name, as
    /// in `crash west/b1` or `cut west east`.
    second: Option<String>,
    /// Show the cluster and its clients in the Flow view, with menus for faults, instead of the
    /// prompt.
    #[arg(long, conflicts_with_all = ["second", "no_prompt", "fixture", "exit_with_parent"])]
    watch: bool,
    #[command(flatten)]
    options: ServeOptions,
}

impl Serve {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        if self.watch && !launch::has_terminal() {
            return Err(Problem::with_help(
                "--watch requires an interactive terminal",
                "record a run with --session FILE instead",
            ));
        }
        let view: LiveViewer = tribunal_play::terminal::watch_served;
        match (&self.scenario, &self.second) {
            (Some(first), Some(second)) => {
                self.options.serve_two([first, second], launch::show_end)
            }
            (scenario, _) => {
                self.options.serve(scenario.as_ref(), launch::show_end, self.watch.then_some(view))
            }
        }
    }
}
