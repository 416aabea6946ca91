//! Long-running analyses of a failing run: shrinking the run, and finding when its failure became
//! inevitable. The model requests each analysis as a side effect, because only the terminal front
//! end can show progress and read key presses during the analysis.

use super::Recording;
use super::source::Source;
use std::ops::ControlFlow;
use std::sync::Arc;

use tribunal_core::event::counted;
use tribunal_core::event::{ClientFact, Fact, WorldFact};
use tribunal_core::internal::{
    Example, FailingRun, Limits, failure_to_shrink, fingerprint, following_goal,
};
use tribunal_core::scenario::internal::followed_check;
use tribunal_core::trace::fingerprint::RunDigest;
use tribunal_core::trace::internal::{RunReference, Verb};
use tribunal_core::trial::point_of_no_return::point_of_no_return_until;
use tribunal_core::trial::shrink::Goal;

use super::Model;
use super::model::ScreenEffect;
use super::record::{self, TooLong};
use super::recording::CheckFinding;

/// The number of reruns from each sampled point in time.
const RERUNS: u64 = 20;

/// A callback that receives progress messages and can cancel the analysis.
pub type Progress<'a> = &'a mut dyn FnMut(String) -> ControlFlow<()>;

impl Recording {
    /// Returns what a small version must preserve: the finding that decides the verdict, or else the
    /// first violation or loss.
    pub(crate) fn goal(&self) -> Option<Goal> {
        let findings = &self.affordable_diagnosis()?.findings;
        if let Some(check) = failure_to_shrink(self.scenario.as_deref()?, findings) {
            return Some(Goal::Violated(check.to_owned()));
        }
        let Some((_, first)) = self.violated_checks().next() else {
            return (self.result.lost > 0).then_some(Goal::Lost);
        };
        let deciding = findings
            .iter()
            .flat_map(|it| &it.checks)
            .find(|name| self.violated_checks().any(|(_, it)| it.name == **name));
        Some(Goal::Violated(deciding.map_or_else(|| first.name.clone(), |it| (*it).to_owned())))
    }

    /// Returns the number of events before the recovery phase, which can be long if work is stuck.
    fn scripted_length(&self) -> usize {
        let end = self
            .events()
            .iter()
            .position(|it| matches!(it.fact, Fact::World(WorldFact::RunEnded { .. })));
        end.map_or(self.events().len(), |index| index + 1)
    }

    fn sends(&self) -> usize {
        let is_send = |fact: &Fact| matches!(fact, Fact::Client(ClientFact::SendInvoked { .. }));
        self.events().iter().filter(|event| is_send(&event.fact)).count()
    }

    /// Returns the smallest run that fails in the same way, or the reason why there is none.
    pub(crate) fn small_version(
        &self,
        is_canceled: &dyn Fn() -> bool,
        progress: Progress<'_>,
    ) -> Result<Self, String> {
        let (Some(scenario), Some(goal)) = (&self.scenario, &self.goal()) else {
            return Err("there is no failure to shrink".to_owned());
        };
        let seed = self.trace.run().map_or(scenario.seed, |run| run.seed);
        let mut limits = Limits::new(Example::BUDGET);
        // One core stays free for the screen.
        limits.jobs = limits.jobs.saturating_sub(1).max(1);
        limits.is_canceled = is_canceled;
        let run = FailingRun { scenario, seed, goal, replay: None };
        let example = Example::find(run, limits, &mut |size| {
            progress(format!("shrinking: {}", counted(size.events, "event")))
        });
        let Example { scenario, is_complete, .. } = example.map_err(|error| error.to_string())?;
        let scenario = following_goal(&scenario, goal);
        let seed = scenario.seed;
        let (recording, _) = record::record(scenario.clone(), seed, record::event_budget())
            .map_err(|TooLong { most }| {
                format!("even the smallest run has more than {most} events")
            })?;
        // An example of a stall lasts until the stall is overdue, so it can have more events.
        if recording.scripted_length() > self.scripted_length() && recording.sends() >= self.sends()
        {
            return Err("no smaller run was found".to_owned());
        }
        let shrink = self.source().run.command(Verb::Shrink);
        let shrink = match goal {
            Goal::Violated(check) => shrink.option("check", check),
            _ => shrink.argument("--lost"),
        };
        let file = format!("{}.toml", scenario.name);
        let fingerprint = fingerprint(&scenario, seed, RunDigest::from_events(recording.events()))
            .with_check(followed_check(&scenario));
        Ok(recording.no_longer_than(self).with_source(Source {
            run: RunReference::new(&file).with_fingerprint(fingerprint),
            // `tribunal shrink` would continue to a different scenario, so only the saved file has
            // the run of an incomplete search.
            preparation: is_complete.then(|| shrink.argument("-o").argument(&file)),
        }))
    }
}

impl Model {
    /// Requests an analysis if the run has a failure, and otherwise shows the reason why the
    /// analysis is unavailable.
    pub(super) fn request_analysis(&mut self, effect: ScreenEffect) {
        self.is_playing = false;
        let reason = if self.is_future_hidden() {
            Some("answer the question first, or press Esc to skip it")
        } else if self.recording.scenario.is_none() {
            Some("this run cannot be repeated because its scenario is not available")
        } else if self.failing_check().is_none()
            && (effect != ScreenEffect::Shrink || self.recording.goal().is_none())
        {
            Some("this run does not violate any check")
        } else {
            None
        };
        match reason {
            Some(reason) => self.notice = Some(reason.to_owned()),
            None => self.effect = Some(effect),
        }
    }

    /// Returns the check that was violated at or before the cursor, or else the run's first
    /// violated check.
    fn failing_check(&self) -> Option<&CheckFinding> {
        let earlier = self.recording.violation_by(self.cursor());
        earlier.or_else(|| self.recording.findings.iter().find(|finding| finding.is_violation()))
    }

    pub(super) fn seed(&self) -> u64 {
        let existing = self.recording.scenario.as_ref().map_or(0, |scenario| scenario.seed);
        self.recording.trace.run().map_or(existing, |run| run.seed)
    }

    /// Shrinks the run and shows the smallest run that fails in the same way. Returns a message
    /// that describes the result.
    pub fn shrink_run(&mut self, progress: Progress<'_>) -> String {
        match self.recording.small_version(&|| false, progress) {
            Ok(small) => {
                self.small = Some(Arc::new(small));
                self.switch_version();
                self.notice.take().unwrap_or_default()
            }
            Err(reason) => reason,
        }
    }

    /// Switches between the full run and its small version, or asks for that version.
    pub(super) fn switch_version(&mut self) {
        if self.restore_unshrunk() {
            return;
        }
        let Some(small) = self.small.clone() else {
            return self.request_analysis(ScreenEffect::Shrink);
        };
        self.leave_stop();
        self.notice = Some(format!(
            "shrunk from {} to {} events (S to save, m for the full run)",
            self.recording.scripted_length(),
            small.scripted_length()
        ));
        (self.fork, self.chosen, self.selection) = Default::default();
        self.before_shrink = Some((std::mem::replace(&mut self.recording, small), self.cursor()));
        self.reset_after_swap(tribunal_core::Step(0));
        self.show_base(self.fitting_picture());
        self.move_to_initial_step();
    }

    /// Restores the original run after shrinking. Returns `false` if the run has not been shrunk.
    pub(super) fn restore_unshrunk(&mut self) -> bool {
        let Some((recording, cursor)) = self.before_shrink.take() else { return false };
        (self.recording, self.fork) = (recording, None);
        (self.chosen, self.selection) = Default::default();
        self.reset_after_swap(cursor);
        self.show_base(self.fitting_picture());
        true
    }

    /// Returns whether random faults have violated a check or lost a record.
    pub(crate) fn is_failing_seed(&self) -> bool {
        let is_random = self.recording.scenario.as_ref().is_some_and(|own| own.chaos.is_some());
        is_random && self.recording.goal().is_some()
    }

    pub(crate) fn is_shrunk(&self) -> bool {
        self.before_shrink.is_some()
    }

    /// Reruns the scenario from several points in time with different random choices, and measures
    /// how often it still fails. Returns a message that says when the failure became inevitable.
    pub fn find_point_of_no_return(&mut self, progress: Progress<'_>) -> String {
        let (Some(scenario), Some(check)) = (
            self.recording.scenario.clone(),
            self.failing_check().map(|finding| finding.name.clone()),
        ) else {
            return "there is no failure to analyze".to_owned();
        };
        let found =
            point_of_no_return_until(&scenario, self.seed(), &check, RERUNS, &mut |samples| {
                let at = samples.last().map(|sample| sample.at.to_string()).unwrap_or_default();
                progress(format!(
                    "trying {RERUNS} reruns from each point in time; now at {at} (press any key \
                     to stop)"
                ))
            });
        let Some(analysis) = found else {
            return "canceled: no chart is shown because the reruns did not finish".to_owned();
        };
        let message = match analysis.decided {
            Some((_, step)) => {
                self.move_to(step);
                format!("the violation of {check} became inevitable here, at step {}", step.0)
            }
            None => format!(
                "the violation of {check} was inevitable from the start, regardless of random \
                 choices"
            ),
        };
        self.doom = Some(Arc::new(analysis));
        message
    }
}

#[cfg(test)]
mod tests {
    use tribunal_core::Scenario;

    use super::*;
    use crate::screen::theme::Appearance;
    use crate::screen::{Format, ScreenMessage, snapshot, update};
    use ratatui_core::layout::Size;

    fn model(text: &str) -> Model {
        let scenario = Scenario::read(text, "test.toml").expect("the scenario is valid");
        let (recording, _) = record::record(scenario, 7, record::event_budget())
            .expect("the run fits in the event budget");
        Model::new(Arc::new(recording.with_command("tribunal watch test.toml".to_owned())))
    }

    /// A scenario in which the leader fails before any follower has replicated the records written
    /// with acks=1. The scenario also contains many irrelevant details for shrinking to remove.
    const LOSS: &str = r#"
        name = "loss"
        duration = "6s"
        profile = "fast"
        cluster = { brokers = 3 }
        topics = [{ name = "orders", replication-factor = 3 }, { name = "other", replication-factor = 3 }]
        producers = [
            { id = "p1", topic = "orders", config = { acks = "1", "enable.idempotence" = false }, load = { from = "2.5s", until = "3.1s", rate = 200 } },
            { id = "p2", topic = "other", load = { from = "1s", until = "5s", rate = 10 } },
        ]
        faults = [
            { at = "2.8s", cut = ["leader(orders-0)", "followers(orders-0)"], heal-after = "1s" },
            { at = "3s", power-off = "leader(orders-0)" },
            { at = "5s", pause = "b2", resume-after = "100ms" },
        ]
        expect = { violated = ["any-ack-durable"], allow = ["reordered"] }
    "#;

    #[test]
    #[ignore = "slow"]
    fn shrinking_failing_run_can_be_saved_and_undone() {
        let mut model = model(LOSS);
        update(&mut model, ScreenMessage::Shrink);
        assert_eq!(model.effect.take(), Some(ScreenEffect::Shrink), "{:?}", model.notice);
        let before = model.recording.events().len();
        let message = model.shrink_run(&mut |_| ControlFlow::Continue(()));
        let after = model.recording.events().len();
        assert!(after * 3 < before, "{before} events, then {after}: {message}");
        assert!(
            model
                .recording
                .findings
                .iter()
                .any(|finding| finding.name == "any-ack-durable" && finding.is_violation())
        );
        assert!(
            model.recording.command.contains("tribunal shrink test.toml --check any-ack-durable"),
            "{}",
            model.recording.command
        );
        update(&mut model, ScreenMessage::Save);
        let Some(ScreenEffect::Save { name, text }) = model.effect.take() else {
            panic!("{:?}", model.notice)
        };
        assert_eq!(name, "loss-lost-record");
        assert!(!text.contains("other"), "{text}");
        update(&mut model, ScreenMessage::Undo);
        assert_eq!(model.recording.events().len(), before);
    }

    #[test]
    #[ignore = "slow"]
    fn draws_failure_rate_above_time_axis() {
        let mut model = model(LOSS);
        let message = model.find_point_of_no_return(&mut |_| ControlFlow::Continue(()));
        let analysis = model.doom.as_ref().expect("the point of no return was found");
        assert_eq!(
            analysis.moments.last().map(|sample| sample.failing),
            Some(analysis.futures),
            "{message}"
        );
        let text = snapshot(&model, Size::new(100, 30), Format::Text, Appearance::default());
        let rows: Vec<&str> = text.lines().collect();
        let row = rows
            .iter()
            .rposition(|row| row.starts_with(" failing") && row.contains('█'))
            .expect("the screen shows the failure rate");
        assert!(rows.get(row + 1).is_some_and(|below| below.contains('◉')), "{rows:#?}");
    }

    #[test]
    #[ignore = "slow"]
    fn small_version_is_found_in_the_background_and_one_key_switches() {
        let mut model = model(LOSS);
        model.set_picture(crate::screen::ViewKind::Flow);
        let header = |model: &Model| {
            snapshot(model, Size::new(100, 30), Format::Text, Appearance::default())
                .lines()
                .take(2)
                .collect::<String>()
        };
        let (full, mut shrinker) =
            (model.recording.events().len(), crate::screen::background::Shrinker::default());
        shrinker.show_when_ready(&mut model);
        assert!(header(&model).contains("shrinking"), "{}", header(&model));
        while shrinker.is_running() {
            shrinker.update(&mut model);
            std::thread::yield_now();
        }
        for (version, is_small) in
            [("small version", true), ("full run", false), ("small version", true)]
        {
            assert!(header(&model).contains(version), "{}", header(&model));
            assert_eq!(
                (model.recording.events().len() < full, model.effect.take()),
                (is_small, None)
            );
            update(&mut model, ScreenMessage::Shrink);
        }
    }

    #[test]
    fn shrinking_passing_run_reports_that_no_check_is_violated() {
        let mut model = model(
            "name = \"calm\"\nduration = \"1s\"\nprofile = \"fast\"\ncluster = { brokers = 1 }",
        );
        update(&mut model, ScreenMessage::Shrink);
        assert_eq!(
            (model.effect.take(), model.notice.as_deref()),
            (None, Some("this run does not violate any check"))
        );
    }
}
