//! The outputs that each museum page shows: the exhibit's timeline, and its results with and without the fix.

use std::borrow::Cow;

use super::excerpts::{Excerpt, Keep, excerpt, line};

mod readers;
mod servers;
mod transactions;

use readers::READERS;
use servers::SERVERS;
use transactions::TRANSACTIONS;

/// The parts of an exhibit's output that its page shows.
struct Exhibit {
    /// The arguments of `tribunal run`: the exhibit's name, followed by any options.
    run: &'static str,
    /// A pattern for the last line to keep from the output of `tribunal museum`.
    sides_to: &'static str,
    /// The lines to keep from the output of `tribunal run --steps`.
    steps: Keep,
}

/// Returns the excerpt that lists the exhibits, followed by the excerpts for each exhibit's page.
pub fn museum() -> Vec<Excerpt> {
    let list = excerpt("museum.txt", "museum", &[("The museum reproduces", "with truncation=kip-279")]);
    std::iter::once(list).chain(SERVERS.iter().chain(TRANSACTIONS).chain(READERS).flat_map(Exhibit::shown)).collect()
}

impl Exhibit {
    fn shown(&self) -> [Excerpt; 2] {
        let name = self.run.split(' ').next().unwrap_or_default();
        let made = |what: &str, command: String, keep| Excerpt {
            file: Cow::Owned(format!("{name}-{what}.txt")),
            command: Cow::Owned(command),
            keep,
        };
        [
            made("steps", format!("run {} --steps", self.run), Cow::Borrowed(self.steps)),
            made("sides", format!("museum {name}"), Cow::Owned(vec![("  original", self.sides_to)])),
        ]
    }
}

/// Matches the replay command, which is the last line in the details of a violation.
const REPLAY: &str = "    Replay ";

const fn exhibit(run: &'static str, sides_to: &'static str, steps: Keep) -> Exhibit {
    Exhibit { run, sides_to, steps }
}
