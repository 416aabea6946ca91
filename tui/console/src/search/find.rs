//! Runs `explore --find`, which searches for a seed that fails one particular check.

use std::ops::ControlFlow;

use tribunal_core::Trial;
use tribunal_core::event::counted;
use tribunal_core::internal::fingerprint;
use tribunal_core::sorted::SortedMap;
use tribunal_core::trace::internal::Verb;
use tribunal_core::trial::explore::explore;

use super::diagnosis::SeedIncident;
use super::host_comparison::HostComparison;
use super::run::SeedSearch;
use crate::output::{self, escape_line};
use crate::problem::{ExitVerdict, Problem};
use crate::progress::ProgressBar;
use crate::stopwatch::Stopwatch;

impl SeedSearch<'_> {
    /// Prints the lowest seed that fails `check`, even if the scenario expects or allows that
    /// failure.
    pub fn find(&self, check: &str) -> Result<ExitVerdict, Problem> {
        let (trial, bar, started) = (
            Trial::new(&self.scenario).keep_trace(false),
            ProgressBar::new(true),
            Stopwatch::start(),
        );
        let run = |seed| {
            let (outcome, digest) = trial.run_with_digest(seed);
            outcome.failure_detail(check).map(|detail| (detail.to_owned(), digest))
        };
        let (mut found, mut runs) = (SortedMap::new(), 0);
        explore(&self.plan, run, |seed, failure| {
            runs += 1;
            bar.show(runs, self.plan.count(), "seeds");
            found.extend(failure.map(|failure| (seed, failure)));
            let is_timed_out =
                self.time.is_some_and(|limit| u128::from(started.elapsed().0) >= limit.as_micros());
            if found.is_empty() && !is_timed_out {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        });
        bar.clear();
        let name = &self.scenario.name;
        let Some((seed, (detail, digest))) = found.pop_first() else {
            let seeds = counted(runs, "seed");
            return output::print(&format!(
                "{name} did not fail {check} with {seeds}. To search longer, use --seeds or \
                 --time."
            ));
        };
        let fingerprint = fingerprint(&self.scenario, seed, digest).with_check(Some(check));
        let command =
            self.repeat.decode().with_seed(seed).with_fingerprint(fingerprint).command(Verb::Run);
        let comparison = HostComparison::for_run(&self.scenario, seed);
        output::line(&format!(
            "✗ {name} fails {check} with seed {seed:#x}:\n  {}\n  {command}",
            escape_line(&detail)
        ))?;
        SeedIncident::from_seed(&self.scenario, seed, check)
            .iter()
            .try_for_each(SeedIncident::print)?;
        comparison.summary().iter().try_for_each(|summary| output::line(summary))?;
        Ok(ExitVerdict::NotMet)
    }
}
