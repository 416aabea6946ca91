//! Steps through an original run and a changed run together, and states the result of each.

use tribunal_core::ids::{Step, TopicPartition};
use tribunal_core::internal::measure_outcomes;
use tribunal_core::trial::diagnosis::{Incident, Measurement};
use tribunal_core::trial::verdict::Standing;

use super::{Model, Recording, ScreenMessage};
use crate::flow::diagram::Label;
use crate::flow::{FlowStep, StepKind, Tone, align};
use crate::panes::ViewKind;
use tribunal_core::check::Harm;

/// The positions of the original run and of the changed run at one of their common steps.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PairedStep {
    steps: [Step; 2],
    /// Whether each run has a step here, or only shows its state at the same time.
    pub advances: [bool; 2],
}

/// Describes a number of harmed records, such as `1 record lost`.
fn harm(kind: Harm, count: u64) -> Option<String> {
    let state = match kind {
        Harm::Lost => "lost",
        Harm::DeletedEarly => "deleted early",
        Harm::Skipped => "skipped",
        Harm::Duplicated => "stored twice",
        Harm::Reordered => "out of order",
        Harm::Reprocessed => "processed again",
        Harm::AbortedReads => "aborted but read",
        _ => return None,
    };
    Some(match count {
        0 => format!("No record {state}"),
        _ => format!("{} {state}", tribunal_core::event::counted(count, "record")),
    })
}

impl Recording {
    /// Returns the incident by which this run is compared with another one.
    pub(super) fn measured_incident(&self) -> Option<&Incident> {
        let declared = self.scenario.as_deref()?.lesson().direction.measure;
        let mut all = self.affordable_diagnosis()?.incidents.iter();
        all.find(|it| Some(it.kind.incident_name()) == declared.as_deref()).or(self.incident())
    }

    /// Measures this run's incident here and in another run.
    pub(crate) fn measured_in(&self, other: &Self) -> Option<(Measurement, [String; 2])> {
        let runs =
            [(self.scenario.as_deref()?, &self.trace), (other.scenario.as_deref()?, &other.trace)];
        Some(measure_outcomes(self.measured_incident()?, &self.diagnosis()?.incidents, runs))
    }

    /// Returns the results of this run and of a changed run by the same measure. That is the
    /// measure of this run's incident, unless the change only causes another one.
    #[doc(hidden)]
    pub fn outcomes(&self, changed: &Self) -> [Label; 2] {
        let differs = |it: &(Measurement, _)| it.0.before != it.0.after;
        let labels = |run: &Self, (measurement, [own, other]): (Measurement, [String; 2])| {
            let kind = run.measured_incident().map(|incident| incident.kind);
            let label = |value, size: u64, rival: u64| {
                let (sign, tone) = match size {
                    0 => ("✓", Tone::Good),
                    _ if size < rival => ("↓", Tone::Leader),
                    _ => ("✗", Tone::Bad),
                };
                let harm = kind.filter(|_| !measurement.is_time).and_then(|kind| harm(kind, size));
                let harm = harm.unwrap_or_else(|| format!("{}: {value}", measurement.name));
                Label::new(format!("{sign} {harm}."), tone)
            };
            let Measurement { before, mut after, .. } = measurement;
            // A difference that the rounded values do not show is no improvement.
            if own == other {
                after = before;
            }
            [label(own, before, after), label(other, after, before)]
        };
        let own = self.measured_in(changed);
        if !own.as_ref().is_some_and(differs)
            && let Some([new, old]) =
                changed.measured_in(self).filter(differs).map(|reverse| labels(changed, reverse))
        {
            return [old, new];
        }
        let Some([old, new]) = own.map(|own| labels(self, own)) else {
            return [self.outcome(), changed.outcome()];
        };
        let kind = self.measured_incident().map(|it| it.kind);
        let other =
            changed.incident().filter(|it| Some(it.kind) != kind && it.standing < Standing::Note);
        let note = other.map(|it| format!(" Note: {}", it.symptom)).unwrap_or_default();
        [old, Label::new(format!("{}{note}", new.text()), new.tone).or(new.text())]
    }

    /// Returns the result of the run in a sentence or two, with a sign for good or bad.
    #[must_use]
    pub fn outcome(&self) -> Label {
        let is_delay = |kind| {
            matches!(
                kind,
                Harm::StalledWrites
                    | Harm::StalledReads
                    | Harm::Leaderless
                    | Harm::NoController
                    | Harm::Rebalances
                    | Harm::Lag
            )
        };
        let (text, tone) = match self.incident() {
            Some(it) if it.standing < Standing::Note || !is_delay(it.kind) => {
                (format!("✗ {}", it.symptom), Tone::Bad)
            }
            _ if !self.result.is_good() => {
                (format!("✗ {}.", self.result.lines().join("; ")), Tone::Bad)
            }
            Some(it) => (format!("✓ Nothing is lost. {}", it.symptom), Tone::Good),
            None => match self
                .diagnosis()
                .filter(|it| it.findings.iter().any(|it| it.standing < Standing::Note))
            {
                Some(diagnosis) => (format!("✗ {}.", diagnosis.conclusion), Tone::Bad),
                None => ("✓ Nothing is lost, and no problem was found.".to_owned(), Tone::Good),
            },
        };
        Label::new(text, tone)
    }
}

fn pair(runs: [&Model; 2]) -> Vec<PairedStep> {
    let steps = runs.map(|run| runs[0].flow().staged_steps(run.flow()));
    let rows = align(&steps.each_ref().map(|all| all.iter().map(|it| (it.at, it.kind)).collect()));
    // All steps are aligned, so that one that is shown meets its counterpart even if that is not.
    let is_shown = |row: &Vec<(usize, bool)>| {
        let mut own = row.iter().zip(&steps).filter(|((_, advances), _)| *advances);
        // Both runs reach their results together, in the last pair, and the headings state any harm.
        let is_step = |step: &&FlowStep| {
            step.matters && !matches!(step.kind, StepKind::Result | StepKind::Violation)
        };
        own.any(|((index, _), all)| all.get(*index).is_some_and(is_step))
    };
    let paired = |row: Vec<(usize, bool)>| {
        let now = row
            .iter()
            .zip(&steps)
            .filter_map(|((index, _), all)| all.get(*index))
            .map(|it| it.at)
            .max()?;
        let side = |side: usize| {
            let (&(index, advances), all) = (row.get(side)?, steps.get(side)?);
            let own = all.get(index)?.step;
            let latest = all.get(index + 1).map_or(own, |next| Step(next.step.0 - 1));
            Some((
                if advances {
                    own
                } else {
                    runs.get(side)?.recording.trace.step_at(now).min(latest).max(own)
                },
                advances,
            ))
        };
        let sides = [side(0)?, side(1)?];
        Some(PairedStep { steps: sides.map(|it| it.0), advances: sides.map(|it| it.1) })
    };
    let mut pairs = Vec::from_iter(rows.into_iter().filter(is_shown).filter_map(paired));
    let [original, changed] = runs.map(|run| run.flow().steps().last().map(|it| it.step));
    let ends = original.zip(changed).map(<[Step; 2]>::from);
    if let Some(steps) = ends.filter(|ends| pairs.last().is_some_and(|last| last.steps != *ends)) {
        pairs.push(PairedStep { steps, advances: [true; 2] });
    }
    pairs
}

/// Returns the caption of a run at one of its steps.
fn caption_at(run: &Model, step: Step) -> Option<(&FlowStep, &str)> {
    run.flow().captioned_step(run.flow().index_of(step)?)
}

impl Model {
    /// Shows the two compared runs together, or else the run and its fix. Returns the reason if
    /// there is no second run.
    pub fn show_outcomes(&mut self) -> Result<(), String> {
        self.show_base(ViewKind::Flow);
        match &mut self.fork {
            Some(fork) => _ = std::sync::Arc::make_mut(fork).pairs.get_or_insert_default(),
            None => self.fork(&self.fix_change().ok_or("no fix is known for this run")?)?,
        }
        Ok(())
    }

    /// Returns whether the stage shows two outcomes.
    #[must_use]
    pub fn is_paired(&self) -> bool {
        self.paired_steps().is_some()
    }

    pub(crate) fn paired_steps(&self) -> Option<&[PairedStep]> {
        let is_shown = self.picture() == ViewKind::Flow
            && self.followed.is_none()
            && !self.with_internals
            && self.fork.as_ref().is_some_and(|it| it.names[0] != it.names[1]);
        let (pairs, original) =
            (self.fork.as_ref()?.pairs.as_ref().filter(|_| is_shown)?, self.other.as_deref()?);
        Some(pairs.get_or_init(|| pair([original, self])).as_slice()).filter(|all| !all.is_empty())
    }

    /// Returns the index of the latest common step that the changed run has reached.
    pub(crate) fn pair_index(&self) -> usize {
        let pairs = self.paired_steps().unwrap_or_default();
        let cursors = [self.other.as_ref().map_or(Step(0), |it| it.cursor()), self.cursor()];
        pairs
            .iter()
            .position(|it| it.steps == cursors)
            .or_else(|| pairs.iter().rposition(|it| it.steps[1] <= self.cursor()))
            .unwrap_or(0)
    }

    pub(crate) fn move_to_pair(&mut self, index: usize) {
        let pair = self.paired_steps().and_then(|all| all.get(index).or(all.last()));
        if let Some([original, changed]) = pair.map(|it| it.steps) {
            self.move_to(changed);
            self.other.iter_mut().for_each(|other| other.move_to(original));
        }
    }

    /// Moves to the first step at which something happens that the other outcome lacks.
    pub fn move_to_difference(&mut self) {
        let Some(original) = self.other.as_deref() else { return };
        let (pairs, runs) = (self.paired_steps().unwrap_or_default(), [original, &*self]);
        // An event can happen a little earlier or later in the other run.
        let is_unique = |own: &Model, other: &Model, step: Step| {
            caption_at(own, step).filter(|(it, _)| it.is_notable()).is_some_and(|(step, text)| {
                !other.flow().captioned_steps().any(|(it, same)| {
                    it.kind == step.kind
                        && (same.starts_with(text)
                            || it.at == step.at && !it.kind.is_traffic() && it.stop.is_some())
                })
            })
        };
        let differs = |pair: &PairedStep| {
            let ([left, right], [a, b], [has_a, has_b]) = (runs, pair.steps, pair.advances);
            (has_a && is_unique(left, right, a)) || (has_b && is_unique(right, left, b))
        };
        let first = pairs.iter().position(differs);
        self.move_to_pair(first.unwrap_or(pairs.len().saturating_sub(1)));
    }

    /// Moves both runs if `message` asks for another step. Returns whether it did.
    pub(super) fn step_both(&mut self, message: &ScreenMessage) -> bool {
        let index = match message {
            _ if !self.is_paired() => return false,
            ScreenMessage::BeatForward => self.pair_index() + 1,
            ScreenMessage::BeatBack => self.pair_index().saturating_sub(1),
            ScreenMessage::Start => 0,
            ScreenMessage::End => usize::MAX,
            _ => return false,
        };
        self.is_playing = false;
        self.move_to_pair(index);
        true
    }

    /// Returns the partition that both outcomes show: the pinned one, or else that of the run that
    /// has a step here.
    pub(crate) fn paired_partition(&self) -> Option<TopicPartition> {
        let original = self.other.as_deref()?;
        let advances = self.paired_steps()?.get(self.pair_index())?.advances;
        let run = if advances[0] { original } else { self };
        let current = || run.flow().named_partition(run.cursor());
        original.flow().pinned_partition().or_else(current)
    }

    /// Returns the result of each outcome. The last wording of a result has only its measure.
    pub(crate) fn paired_results(&self) -> Option<&[Label; 2]> {
        let (fork, original) = (self.fork.as_ref()?, self.other.as_deref()?);
        Some(fork.results.get_or_init(|| original.recording.outcomes(&self.recording)))
    }

    fn common_ending(&self) -> String {
        let note = self
            .paired_results()
            .and_then(|[_, changed]| changed.text().strip_prefix(changed.texts.last()?.as_str()));
        format!("Both runs have ended.{}", note.unwrap_or_default())
    }

    pub(crate) fn paired_caption(&self) -> Option<String> {
        let pair = self
            .paired_steps()?
            .get(self.pair_index())
            .filter(|it| it.steps[1] == self.cursor())?;
        if self.pair_index() + 1 == self.paired_steps()?.len() {
            return Some(self.common_ending());
        }
        let [_, change] = &self.fork.as_ref()?.names;
        let caption = |run: &Self, advances: bool| {
            let (step, text) = run
                .flow()
                .captioned_step(run.flow().index_of(run.cursor()).filter(|_| advances)?)?;
            Some(match step.kind {
                StepKind::Opening => {
                    (format!("Both runs start in the same way. The second one has {change}."), true)
                }
                _ => (text.to_owned(), step.matters),
            })
        };
        let sides =
            [caption(self.other.as_deref()?, pair.advances[0]), caption(self, pair.advances[1])];
        if let [Some((left, _)), Some((right, _))] = &sides
            && left == right
        {
            return Some(left.clone());
        }
        // A step that is not shown in its own run can name anyone.
        let [left, right] = sides.map(|side| side.filter(|own| own.1).map(|own| own.0));
        Some(match (left, right) {
            (Some(left), Some(right)) => format!("Original: {left} Changed: {right}"),
            (Some(left), None) => format!("Original: {left}"),
            (None, right) => format!("Changed: {}", right?),
        })
    }
}
