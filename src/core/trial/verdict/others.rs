//! The verdicts on searches and Jepsen histories.

use super::{FailureKey, Finding, Standing, Verdict};
use crate::check::Harm;
use crate::event::counted;
use crate::history::{CheckerResult, Severity, Validity};
use crate::ids::Step;
use crate::trial::batch::{Batch, RunCounts};
use crate::trial::guarantee_totals::GuaranteeTotals;

impl Verdict {
    /// Evaluates a search. The verdict has one failure for each kind of failure in the batch.
    #[must_use]
    pub fn from_batch(batch: &Batch) -> Self {
        let mut verdict =
            Self { guarantees: GuaranteeTotals::from_batch(batch), ..Self::default() };
        if batch.seeds == 0 && batch.failures.is_empty() {
            verdict.add(Finding::new(
                "seeds",
                Harm::NothingTested,
                "no seed was run, so nothing was tested",
            ));
        }
        for group in batch.kinds() {
            let (failure, runs) =
                (group.shortest, counted(batch.runs_in_conclusion(&group), "run"));
            let kind = group
                .kind
                .cloned()
                .unwrap_or_else(|| FailureKey::violation(failure.check.to_owned()));
            let summary = match kind.harm {
                Harm::WrongCount => format!("{runs} had a wrong count of {}", kind.variety),
                Harm::Skipped => {
                    format!("a consumer group skipped records in {runs}")
                }
                Harm::NothingTested | Harm::MissingViolation | Harm::UnknownTopic => {
                    failure.detail.clone()
                }
                harm if harm.is_damage() || matches!(harm, Harm::Inconsistent | Harm::Stalled) => {
                    format!("{} in {runs}", super::describe_failure(failure.check))
                }
                _ => format!("in {runs}, {}", failure.detail),
            };
            let is_count = kind.harm.is_damage() && kind.harm != Harm::Skipped;
            let finding = Finding { is_count, ..Finding::new(failure.check, kind, summary) };
            verdict.add(finding.with_detail(failure.detail.clone()));
        }
        let untested = verdict.guarantees.failures().into_iter();
        verdict.detected.extend(
            untested.filter(|it| batch.failures.iter().all(|known| known.check != it.check)),
        );
        let in_every_run = batch.not_tested.iter().filter(|(_, runs)| **runs == batch.seeds);
        verdict.not_tested = in_every_run.map(|(text, _)| text.clone()).collect();
        let runs = counted(batch.seeds, "run");
        verdict.confirmed = vec![match batch.run_counts().losses {
            0 => format!("{runs} had no failure"),
            lossy => format!("{lossy} of {runs} lost acknowledged records, which is allowed"),
        }];
        verdict.add_doubts_of_runs(batch);
        if let stuck @ 1.. = batch.run_counts().stuck {
            verdict
                .confirmed
                .push(format!("although work stays stuck in {}", counted(stuck, "run")));
        }
        verdict.bugs_of_search = batch.omitted.harmful_bugs;
        verdict
    }

    /// Random faults miss the records in some runs, which leaves the evidence of the other runs
    /// intact. Any other doubt about a run is a doubt about the search.
    fn add_doubts_of_runs(&mut self, batch: &Batch) {
        let Some((seed, doubt)) = batch.doubts.first() else { return };
        let RunCounts { doubts, missed, .. } = batch.run_counts();
        if missed == doubts && missed < batch.seeds {
            let runs = counted(missed, "run");
            self.confirmed.push(format!("but the faults missed the records in {runs}"));
        } else {
            let runs = counted(batch.seeds, "run");
            self.add_doubt(
                Harm::Unmet,
                format!("{doubts} of {runs} had no verdict (with seed {seed:#x}, {doubt})"),
            );
        }
    }

    /// Combines the verdicts of the clusters in one test, each of which is given with its name.
    #[must_use]
    pub fn from_clusters<'a>(clusters: impl Iterator<Item = (&'a str, &'a Self)>) -> Self {
        let clusters: Vec<_> = clusters.collect();
        let lost =
            super::lost_clause(clusters.iter().map(|(_, verdict)| verdict.lost_records).sum());
        let confirmed = vec![lost.map_or_else(
            || "the test passed in both clusters".to_owned(),
            |lost| format!("{lost}, which the test allows"),
        )];
        let mut whole = Self { confirmed, ..Self::default() };
        for (name, verdict) in clusters {
            if let Some(first) = verdict.failures().first() {
                let summary = format!("the test failed in cluster {name}");
                let failure = Finding::new(first.check, first.key(), summary);
                whole.add(
                    failure.with_detail(first.detail.clone()).about(&first.about).at(first.step),
                );
            }
            for doubt in verdict.doubts() {
                whole.add_doubt(Harm::Unmet, format!("in {name}, {doubt}"));
            }
        }
        whole
    }

    /// Evaluates a history. The history checker is independent of the built-in checks, so that it
    /// serves as a second opinion.
    #[must_use]
    pub fn from_history(evaluation: &CheckerResult) -> Self {
        let mut verdict =
            Self { confirmed: vec!["the history is valid".to_owned()], ..Self::default() };
        for anomaly in &evaluation.anomalies {
            let kind = FailureKey::violation(anomaly.name.to_owned());
            let invalid = Finding::new(anomaly.name, kind, "the history is invalid");
            let finding = match (&anomaly.standing, anomaly.damage) {
                // Without the reads of a whole run, an unread record shows nothing.
                (Severity::Bad, _) if evaluation.validity != Validity::Invalid => continue,
                (Severity::Bad, _) => invalid,
                (_, Some(harm)) => {
                    let check = harm.allow_name().unwrap_or(anomaly.name);
                    Finding::damage(harm, 0, super::describe_failure(check))
                }
                (_, None) => Finding { standing: Standing::Allowed, ..invalid },
            };
            verdict.detected.push(finding.with_detail(anomaly.sentence.to_owned()));
        }
        if let Validity::Untested(cause) = evaluation.validity {
            verdict.add_doubt(Harm::NothingTested, cause.to_owned());
        }
        verdict.not_tested = evaluation.untested.iter().map(|name| (*name).to_owned()).collect();
        verdict
    }

    /// Adds a failure because planned runs of a search are missing. `summary` says which runs are
    /// missing.
    pub fn add_missing_runs(&mut self, summary: String) {
        self.add(Finding::new("seeds", Harm::Incomplete, summary));
    }

    /// Adds a failure because the replay of a session differs from its recording at `step`. The
    /// later events belong to a different run, so they say nothing about the `recorded` events of
    /// the session.
    pub fn add_divergence(&mut self, step: Step, recorded: u64) {
        let (matched, recorded) = (step.0, counted(recorded, "event"));
        let summary = format!(
            "the replay differs from the session at step {matched}, so only {matched} of its \
             {recorded} can be checked"
        );
        // The other findings do not describe the recorded session.
        self.detected.clear();
        self.fail_first(Finding::new("replay", Harm::ReplayDiverged, summary).at(Some(step)));
    }
}
