//! Runs a madsim host on a new thread and sends its events to the calling thread in batches.
//!
//! madsim needs a new thread for determinism. The observer runs on the calling thread, where it can
//! use threads, clocks and files without madsim intercepting them.

use std::panic::resume_unwind;

use super::sender::EventSender;
use super::{Observer, RunOptions, RunSummary};
use tribunal_scenario::Scenario;

type HostMain = fn(&Scenario, &RunOptions, EventSender) -> RunSummary;

pub(super) fn run(
    scenario: &Scenario,
    options: &RunOptions,
    observe: Observer<'_>,
    body: HostMain,
) -> RunSummary {
    let (sender, batches) = EventSender::channel();
    let outcome = std::thread::scope(|scope| {
        let run = scope.spawn(move || body(scenario, options, sender));
        // This loop ends when the run finishes or panics, because either outcome drops the sender.
        for batch in batches {
            for (event, source) in batch {
                observe(&event, source);
            }
        }
        run.join()
    });
    outcome.unwrap_or_else(|panic| resume_unwind(panic))
}
