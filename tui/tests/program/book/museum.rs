//! The outputs that each museum page shows: the exhibit's timeline, and its results with and
//! without the fix.

use std::borrow::Cow;

use super::excerpts::{Excerpt, LineRanges, excerpt, line};

mod consumers;
mod servers;
mod transactions;

use consumers::CONSUMERS;
use servers::SERVERS;
use transactions::TRANSACTIONS;

/// The parts of an exhibit's output that its page shows.
struct Exhibit {
    /// The arguments of `tribunal run`: the exhibit's name, followed by any options.
    run: &'static str,
    /// A pattern for the last line to keep from the output of `tribunal museum`.
    comparison_end: &'static str,
    /// The lines to keep from the output of `tribunal run --steps`.
    steps: LineRanges,
}

/// Returns the excerpt that lists the exhibits, followed by the excerpts for each exhibit's page.
pub fn museum() -> Vec<Excerpt> {
    let list =
        excerpt("museum.txt", "museum", &[("The museum reproduces", "with truncation=kip-279")]);
    std::iter::once(list)
        .chain(SERVERS.iter().chain(TRANSACTIONS).chain(CONSUMERS).flat_map(Exhibit::excerpts))
        .collect()
}

impl Exhibit {
    fn excerpts(&self) -> [Excerpt; 2] {
        let name = self.run.split(' ').next().unwrap_or_default();
        let make_excerpt = |suffix: &str, command: String, keep| Excerpt {
            file: Cow::Owned(format!("{name}-{suffix}.txt")),
            command: Cow::Owned(command),
            keep,
        };
        [
            make_excerpt("steps", format!("run {} --steps", self.run), Cow::Borrowed(self.steps)),
            make_excerpt(
                "sides",
                format!("museum {name}"),
                Cow::Owned(vec![("  original", self.comparison_end)]),
            ),
        ]
    }
}

/// Matches the replay command, which is the last line in the details of a violation.
const REPLAY: &str = "    Replay ";

const fn exhibit(run: &'static str, comparison_end: &'static str, steps: LineRanges) -> Exhibit {
    Exhibit { run, comparison_end, steps }
}
