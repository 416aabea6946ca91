//! Selects the incident that a run is about, and provides the list of its steps and its ending.

use tribunal_core::scenario::internal::followed_check;
use tribunal_core::trial::diagnosis::{Diagnosis, Experiments, Incident};
use tribunal_core::trial::verdict::Standing;

use super::{Model, Recording};
use crate::flow::{FlowStep, Walkthrough};
use crate::panes::stage::{LISTED_STEPS, StepList};
use tribunal_core::check::Harm;
use tribunal_core::internal::{Label, Report};

/// The number of events above which only a run that violates a check is diagnosed when it opens.
const DIAGNOSED_EVENTS_MAX: usize = 400_000;
/// The number of events that may be simulated to prove a cause that the events only suggest.
const EXPERIMENT_BUDGET: u64 = 500_000;

impl Recording {
    pub(super) fn diagnosis(&self) -> Option<&Diagnosis> {
        let scenario = self.scenario.as_deref()?;
        Some(self.flow.0.diagnosis.get_or_init(|| Diagnosis::from_trace(scenario, &self.trace)))
    }

    /// Returns the diagnosis, unless the run is long and has no problem.
    pub(super) fn affordable_diagnosis(&self) -> Option<&Diagnosis> {
        let has_finding = self.scenario.as_deref().and_then(followed_check).is_some();
        let is_affordable =
            has_finding || self.events().len() <= DIAGNOSED_EVENTS_MAX || !self.result.is_good();
        is_affordable.then(|| self.diagnosis())?
    }

    pub(super) fn incident(&self) -> Option<&Incident> {
        self.affordable_diagnosis()?.leading()
    }

    pub(super) fn walkthrough(&self) -> Option<Walkthrough> {
        self.scenario.as_deref().filter(|scenario| scenario.guide.is_empty())?;
        let incident = self.incident()?;
        let violation =
            self.violated_checks().find(|(_, check)| incident.check == Some(check.name.as_str()));
        let mut walkthrough = Walkthrough::new(
            incident,
            self.events(),
            violation.and_then(|(_, check)| check.place),
            self.diagnosis()?.finding(incident).map(|it| &it.subject),
        );
        walkthrough.events.extend(
            violation.filter(|_| incident.kind == Harm::Inconsistent).map(|(step, _)| step),
        );
        // The last event belongs to the ending.
        walkthrough.events.remove(&self.last());
        Some(walkthrough)
    }
}

impl Model {
    pub(crate) fn is_lesson(&self) -> bool {
        !self.recording.guide.moments.is_empty() && !self.flow().title().is_empty()
    }

    /// Returns the incident that the run is about, unless a question hides it.
    pub(crate) fn main_incident(&self) -> Option<&Incident> {
        let recording = Some(&self.recording).filter(|_| !self.is_future_hidden())?;
        let tested = || {
            let mut incident = recording.incident()?.clone();
            if incident.has_hypothesis() {
                Experiments::new(
                    recording.scenario.as_deref()?,
                    recording.diagnosis()?,
                    EXPERIMENT_BUDGET,
                )
                .test(&mut incident);
            }
            Some(incident)
        };
        recording.flow.0.incident.get_or_init(tested).as_ref()
    }

    /// Returns the settings that the `x` key tries.
    #[must_use]
    pub fn fix(&self) -> Option<Vec<String>> {
        let found = || Some(self.main_incident()?.fix.as_ref()?.settings.clone());
        let declared = self.flow().declared_fix().filter(|_| !self.is_future_hidden());
        let settings = declared.map(<[_]>::to_vec).or_else(found);
        settings.filter(|settings| !settings.is_empty() && self.is_repeatable())
    }

    /// Returns the steps that the arrow keys visit, with their captions.
    pub fn shown_steps(&self) -> impl DoubleEndedIterator<Item = (&FlowStep, &str)> + Clone {
        self.flow().captioned_steps().filter(|(step, _)| step.matters || self.unfolds_all)
    }

    /// Returns the number of the current step, and the number of steps.
    pub(crate) fn step_number(&self) -> (usize, usize) {
        if let Some(pairs) = self.paired_steps() {
            return (self.pair_index() + 1, pairs.len());
        }
        let (mut number, mut total) = (0, 0);
        for step in self.flow().steps() {
            if step.matters || self.unfolds_all {
                total += 1;
                number += usize::from(step.step.0 <= self.cursor().0);
            }
        }
        (number, total)
    }

    pub(crate) fn step_list(&self) -> StepList<'_> {
        let (all, shown) = (self.flow().steps(), self.step_number().1);
        let split = all.partition_point(|step| step.step <= self.cursor());
        let is_shown = |(step, _): &(&FlowStep, &str)| step.matters || self.unfolds_all;
        let at = |index| self.flow().captioned_step(index);
        // A lesson does not reveal its outcome.
        let hides_future = !self.recording.guide.moments.is_empty();
        let future = (split..all.len())
            .filter_map(at)
            .filter(is_shown)
            .map(|(step, caption)| (step, if hides_future { "…" } else { caption }));
        StepList {
            past: (0..split).rev().filter_map(at).filter(is_shown).take(LISTED_STEPS).collect(),
            future: future
                .take_while(|(step, _)| step.step <= self.recording.last())
                .take(LISTED_STEPS)
                .collect(),
            note: if shown < all.len() {
                format!("{shown} of {} matter", all.len())
            } else {
                String::new()
            },
        }
    }

    pub(crate) fn is_at_ending(&self) -> bool {
        self.is_walkthrough()
            && self.flow().steps().last().is_some_and(|last| last.step == self.cursor())
    }

    /// Returns the labeled paragraphs of the ending, if the cursor is there. The key point of a
    /// lesson already states its cause.
    #[must_use]
    pub fn ending(&self) -> Vec<(&'static str, String)> {
        if !self.is_at_ending() || self.is_future_hidden() || self.is_paired() {
            return Vec::new();
        }
        // A lesson or an exhibit states what happened instead of a verdict, unless another seed or an option has made it fail.
        let diagnosis = self.recording.affordable_diagnosis();
        let is_prepared = self.is_lesson() || self.flow().is_directed;
        let diagnosis = diagnosis.filter(|_| !is_prepared || self.has_failed());
        let result = diagnosis.map(|it| ("Result", format!("{}.", it.conclusion)));
        let Some(incident) = self.main_incident() else {
            let failure = diagnosis
                .and_then(|it| it.findings.first())
                .filter(|it| it.standing == Standing::Fails);
            return failure
                .map(|it| ("Problem", it.detail.clone()))
                .into_iter()
                .chain(result)
                .collect();
        };
        let tested = incident.fix.as_ref().filter(|it| Some(&it.settings) == self.fix().as_ref());
        let fix = tested.map(|fix| {
            let text = format!("Press x to try this: {}.", fix.clauses(false));
            let harm = fix.trade_off.as_ref().map(|harm| format!(" This is a trade-off: {harm}."));
            (Label::for_remedy(fix).name(), text + &harm.unwrap_or_default())
        });
        let fix =
            fix.or_else(|| Some(("Fix", format!("Press x to try {}.", self.fix()?.join(" and ")))));
        if self.is_lesson() && result.is_none() {
            return fix.into_iter().collect();
        }
        let Report { symptom, summary, remedy, .. } = Report::new(incident);
        let advice = || remedy.into_iter().next().map(|row| (row.label_name(), row.text));
        let symptom = self.flow().declared_ending().cloned().unwrap_or(symptom);
        [("Problem", symptom), (summary.label_name(), summary.text)]
            .into_iter()
            .chain(fix.or_else(advice))
            .chain(result)
            .collect()
    }

    /// Returns whether a finding fails the run.
    pub(crate) fn has_failed(&self) -> bool {
        let mut findings =
            self.recording.affordable_diagnosis().into_iter().flat_map(|it| &it.findings);
        findings.any(|it| it.standing == Standing::Fails)
    }
}
