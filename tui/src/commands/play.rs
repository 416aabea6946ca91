//! `tribunal play` opens the playground.

use clap::Args;
use ratatui_core::layout::{Position, Rect, Size};
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::source::{self, Changes};
use tribunal_console::{output, position};
use tribunal_core::time::Instant;
use tribunal_core::trace::internal::run_options::SEED;
use tribunal_play::Playground;
use tribunal_play::terminal::{self, PlayScreen};
use tribunal_screen::export::Format;
use tribunal_screen::launch;

use super::watch::{ColorChoice, chosen_appearance, printed_appearance};

/// Change a running cluster by hand: send records, add consumers, crash brokers, and rewind.
#[derive(Args, Debug)]
pub(crate) struct Play {
    /// A scenario file, or the name of a built-in scenario such as 06-lost-ack. Defaults to three
    /// brokers with one partition, a producer and a consumer group.
    scenario: Option<String>,
    #[arg(long = SEED.name, help = SEED.help, value_parser = source::seed, requires = "scenario")]
    seed: Option<u64>,
    #[command(flatten)]
    changes: Changes,
    /// Start paused at this time, such as `1.284s`.
    #[arg(long, value_name = "TIME", value_parser = position::read_time, requires = "scenario")]
    at: Option<Instant>,
    /// Print the first frame in this size instead of opening the playground.
    #[arg(long, value_name = "WxH", value_parser = launch::size)]
    snapshot: Option<Size>,
    /// Use only ASCII characters.
    #[arg(long)]
    ascii: bool,
    /// The color mode.
    #[arg(long, value_enum, default_value_t = ColorChoice::Auto)]
    color: ColorChoice,
    /// Do not capture the mouse, so that you can select text in the terminal.
    #[arg(long)]
    no_mouse: bool,
}

impl Play {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        let playground = match &self.scenario {
            Some(name) => {
                let (scenario, seed) = source::find_with_seed(name)?;
                let scenario = self.changes.apply(scenario)?;
                Playground::from_scenario(
                    &scenario,
                    self.seed.or(seed).unwrap_or(scenario.seed),
                    self.at,
                )
                .map_err(Problem::new)?
            }
            None if self.changes.is_empty() => Playground::minimal(),
            None => {
                return Err(Problem::with_help(
                    "these options need a scenario",
                    "name one, as in `tribunal play 06-lost-ack`",
                ));
            }
        };
        if let Some(size) = self.snapshot {
            let mut frame = PlayScreen::new(playground).frame(Rect::from((Position::ORIGIN, size)));
            printed_appearance(self.color, self.ascii).apply(&mut frame);
            return output::print(&Format::Text.print(&frame));
        }
        if !launch::has_terminal() {
            let help = "use the playground in a browser instead: tribunal open play";
            return Err(Problem::with_help(
                "the playground requires an interactive terminal",
                help,
            ));
        }
        let saved =
            terminal::run(playground, chosen_appearance(self.color, self.ascii), !self.no_mouse)?;
        saved.iter().try_for_each(|message| output::line(message)).map(|()| ExitVerdict::Met)
    }
}
