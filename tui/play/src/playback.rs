//! Moves the cursor through the run.
//!
//! Simulated time follows the wall clock, with three exceptions. Playback stops for a moment at
//! each step, slows down around an election or a rebalance, and speeds up while the cluster waits
//! for a timer.

use tribunal_core::ids::Step;
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::View;
use tribunal_screen::flow::{FlowStep, StepKind};
use tribunal_screen::internal::{LiveHistory as _, is_problem};

use crate::display::Severity;

use crate::playground::{Playground, Source};
use crate::session::LOOKAHEAD;

/// The speeds, in quarters of real time.
const SPEEDS: [u64; 7] = [1, 2, 4, 8, 16, 64, 256];
const NORMAL_SPEED: usize = 2;
/// The factor by which an election or a rebalance slows playback.
const SLOWDOWN: u64 = 3;
/// The wall-clock time for which playback stops at a record's normal step, and at any other step.
const RECORD_PAUSE: Duration = Duration::from_millis(700);
const OTHER_PAUSE: Duration = Duration::from_millis(1_800);
/// The wall-clock time in which a record travels along its arrow.
const ANIMATION_TIME: Duration = Duration::from_millis(450);
/// The time after an action within which its first effect is shown immediately.
const EFFECT_WINDOW: Duration = Duration::from_millis(100);
/// The time for which a step forward searches for the next step. The time covers a session timeout
/// and a transaction timeout.
const STEP_SEARCH_WINDOW: Duration = Duration::from_secs(75);
/// The time by which a step back moves if there is no earlier step.
const REWIND_TIME: Duration = Duration::from_secs(8);
/// The maximum simulated time between two frames, which bounds the work for a frame.
const FRAME_ADVANCE_MAX: Duration = Duration::from_secs(4);

const DAY: Duration = Duration::from_secs(86_400);
/// The time that a wait simulates at most, not counting idle time that is skipped.
const WAIT_BUDGET: Duration = Duration::from_secs(600);

pub(crate) const TIME_IS_UP: &str = "A session ends after two busy hours or 28 days. You can \
                                     still save it, rewind it or start over.";

#[derive(Clone, Debug)]
pub(crate) struct Cursor {
    pub now: Instant,
    /// The step that the diagram shows, and the cluster at that step.
    pub step: Step,
    pub view: View,
    /// The earliest time that the cursor visits, and the latest time that it has visited since the
    /// last change.
    pub start_time: Instant,
    pub furthest: Instant,
    pub is_playing: bool,
    speed: usize,
    /// The wall-clock time for which playback has stopped at this step, and the time after which it
    /// continues.
    pause: (Duration, Duration),
}

impl Cursor {
    pub fn new(start_time: Instant) -> Self {
        let (view, pause) = (View::new(), Default::default());
        Self {
            now: start_time,
            step: Step(0),
            view,
            start_time,
            furthest: start_time,
            is_playing: true,
            speed: NORMAL_SPEED,
            pause,
        }
    }

    pub fn change_speed(&mut self, is_faster: bool) {
        self.speed = if is_faster {
            (self.speed + 1).min(SPEEDS.len() - 1)
        } else {
            self.speed.saturating_sub(1)
        };
    }

    fn speed_quarters(&self) -> u64 {
        SPEEDS.get(self.speed).copied().unwrap_or(4)
    }

    /// Returns the speed, such as `1/2×` or `4×`.
    pub fn speed(&self) -> String {
        match self.speed_quarters() {
            quarters @ ..4 => format!("1/{}×", 4 / quarters),
            quarters => format!("{}×", quarters / 4),
        }
    }

    /// Returns how far the records of the step have traveled, in thousandths of their way.
    pub fn animation_progress(&self) -> Option<i64> {
        let (waited, length) = self.pause;
        (self.is_playing && waited < length.min(ANIMATION_TIME))
            .then(|| i64::try_from(waited.0 * 1_000 / ANIMATION_TIME.0).unwrap_or(0))
    }
}

impl Playground {
    /// Returns the end of the timeline, which includes the actions that a replay has yet to reach.
    pub(crate) fn end(&self) -> Instant {
        let last = self.session().and_then(|session| session.actions().last());
        self.cursor.furthest.max(last.map_or(Instant::ZERO, |last| last.at))
    }

    /// Returns the earliest time that the cursor can move to.
    pub(crate) fn start(&self) -> Instant {
        self.cursor.start_time
    }

    fn simulate_to(&mut self, time: Instant) -> Instant {
        let time = time.max(self.start());
        let Source::Simulated(session) = &mut self.source else { return time };
        session.simulate_to(time, Duration::MAX)
    }

    /// Lets a day pass, or as much of it as can be simulated quickly.
    pub(crate) fn wait_a_day(&mut self) -> Result<(), String> {
        if self.cluster_state().has_load() {
            return Err("Stop the load first. Only an idle cluster can wait a day.".to_owned());
        }
        let Source::Simulated(session) = &mut self.source else {
            return Err("A served cluster runs in real time.".to_owned());
        };
        let start = self.cursor.now;
        if !session.plan_at(start).scenario.skips_idle_time() {
            return Err("Only a scenario that skips idle time can wait a day.".to_owned());
        }
        let end = session.simulate_to(start.plus(DAY), WAIT_BUDGET).max(start);
        let is_over = session.is_over(end);
        self.move_to(end);
        match end.since(start) {
            DAY => self.notify(Severity::Plain, "A day has passed."),
            _ if is_over => return Err(TIME_IS_UP.to_owned()),
            waited => {
                return Err(format!(
                    "Only {} passed, because a fault or a client keeps the cluster busy.",
                    waited.approximate()
                ));
            }
        }
        Ok(())
    }

    pub(crate) fn move_to(&mut self, time: Instant) {
        let time = self.simulate_to(time);
        match self.flow().last_event_by(time) {
            Some(event) => self.show(time, (event.step, event.step)),
            None => {
                let snapshot =
                    self.flow().state_at(time).and_then(|view| Some((view.at(), view.step()?)));
                let (now, step) = snapshot.unwrap_or((time, self.cursor.step));
                self.show(now, (step, step));
            }
        }
    }

    /// Moves to a time that the user has chosen. A served cluster is live at the end of the timeline,
    /// and paused anywhere else.
    pub(crate) fn seek(&mut self, time: Instant) {
        if self.session().is_none() {
            self.cursor.is_playing = time >= self.end();
        }
        self.move_to(time.min(self.end()));
    }

    pub(crate) fn move_to_problem(&mut self, is_next: bool) -> Result<(), String> {
        let mut problems =
            self.flow().steps().map(|(step, _)| step).filter(|step| is_problem(step));
        let problem = match is_next {
            true => problems.find(|step| step.step > self.cursor.step),
            false => problems.rfind(|step| step.step < self.cursor.step),
        };
        let direction = if is_next { "later" } else { "earlier" };
        let problem = problem.cloned().ok_or(format!("There is no {direction} fault or loss."))?;
        drop(problems);
        self.cursor.is_playing = false;
        self.move_to_step(&problem);
        Ok(())
    }

    fn move_to_step(&mut self, step: &FlowStep) {
        self.simulate_to(step.at);
        self.show(step.at, (step.step, step.shown));
    }

    fn show(&mut self, now: Instant, (step, visible): (Step, Step)) {
        if let Some(view) = self.flow().view_at(visible) {
            self.cursor = Cursor {
                now,
                step,
                view,
                furthest: self.cursor.furthest.max(now),
                pause: Default::default(),
                ..self.cursor
            };
        }
    }

    /// Moves to a time, and forgets that any later time has been visited.
    pub(crate) fn restart_at(&mut self, time: Instant) {
        self.move_to(time);
        self.cursor.furthest = self.cursor.now;
    }

    /// Moves to the first effect of the action at the time `at`.
    pub(crate) fn show_action(&mut self, at: Instant) {
        self.simulate_to(at);
        let first = self
            .flow()
            .steps()
            .map(|(step, _)| step)
            .find(|step| step.at >= at && step.at <= at.plus(EFFECT_WINDOW));
        match first.cloned() {
            Some(step) => self.pause_at(&step),
            None => self.move_to(at),
        }
        self.cursor.furthest = self.cursor.now;
    }

    fn next_step(&self, until: Instant) -> Option<FlowStep> {
        let later = self
            .flow()
            .steps()
            .rev()
            .map(|(step, _)| step)
            .take_while(|step| step.step > self.cursor.step);
        later.last().filter(|step| step.at <= until && step.kind != StepKind::Opening).cloned()
    }

    /// Returns the steps up to the cursor with their captions, starting with the latest.
    pub(crate) fn past_steps(&self) -> impl Iterator<Item = (&FlowStep, &str)> {
        self.flow()
            .steps()
            .rev()
            .skip_while(|(step, _)| step.step > self.cursor.step)
            .filter(|(step, _)| step.kind != StepKind::Opening)
    }

    /// Moves to a step, where playback then stops for long enough to read the caption.
    fn pause_at(&mut self, step: &FlowStep) {
        self.move_to_step(step);
        let captions: Vec<&str> = self.past_steps().take(4).map(|(_, caption)| caption).collect();
        let is_repeated =
            captions.split_first().is_some_and(|(caption, earlier)| earlier.contains(caption));
        let is_same_kind =
            self.past_steps().skip(1).take(3).any(|(earlier, _)| earlier.kind == step.kind);
        let length = match step.kind {
            StepKind::Summary | StepKind::Commit => Duration::ZERO,
            StepKind::Retry | StepKind::SendError if is_same_kind && self.is_fast_forwarding() => {
                Duration::ZERO
            }
            _ if is_repeated => Duration::ZERO,
            kind if kind.is_traffic()
                || matches!(kind, StepKind::Retry | StepKind::Retention | StepKind::SendError) =>
            {
                RECORD_PAUSE
            }
            _ => OTHER_PAUSE,
        };
        self.cursor.pause = (Duration::ZERO, length);
    }

    /// Returns what slows playback at the cursor, if anything.
    pub(crate) fn slowdown(&self) -> Option<&'static str> {
        let (now, soon) = (self.cursor.now, self.cursor.now.plus(LOOKAHEAD));
        let steps = self
            .session()?
            .flow()
            .steps()
            .rev()
            .map(|(step, _)| step)
            .skip_while(|step| step.at > soon);
        steps.take_while(|step| now.since(step.at) <= EFFECT_WINDOW).find_map(|step| {
            match step.kind {
                StepKind::Election | StepKind::Controller => Some("an election"),
                StepKind::Join | StepKind::Leave | StepKind::Revoke | StepKind::Assign => {
                    Some("a rebalance")
                }
                _ => None,
            }
        })
    }

    /// Returns whether time passes, which it does not while the user reads a menu or an
    /// explanation.
    pub(crate) fn is_running(&self) -> bool {
        let is_reading = self.menu.is_some() || self.key_prompt.is_some();
        self.cursor.is_playing
            && !self.shows_explanation
            && (!is_reading || self.session().is_none())
    }

    /// Lets wall-clock time pass.
    pub(crate) fn advance(&mut self, elapsed: Duration) {
        if let Source::Served(served) = &mut self.source {
            served.flow.pause_at(Some(&self.cursor.view));
            let (message, latest) = (served.receive(), served.flow.final_until());
            message.into_iter().for_each(|message| self.notify(Severity::Plain, message));
            // While the view is paused, even its timeline does not change.
            if self.is_running() {
                self.move_to(latest);
                if latest > self.notice_end {
                    (self.notice, self.pinned) = (None, None);
                }
            }
            return;
        }
        if !self.is_running() {
            return;
        }
        let scaled = Duration(elapsed.0 * self.cursor.speed_quarters() / 4);
        let (waited, length) = self.cursor.pause;
        // A stop that is shorter than a frame would limit high speeds to one step per frame.
        if waited < length && scaled < length {
            self.cursor.pause.0 = waited.plus(scaled);
            return;
        }
        let span = Duration(
            scaled.0 * self.speedup().unwrap_or(1)
                / if self.slowdown().is_some() { SLOWDOWN } else { 1 },
        );
        let target = self.simulate_to(self.cursor.now.plus(span.min(FRAME_ADVANCE_MAX)));
        match self.next_step(target).filter(|_| scaled < OTHER_PAUSE) {
            Some(step) => self.pause_at(&step),
            None => self.move_to(target),
        }
        let failure = self.session().and_then(|session| session.failure());
        let failure = failure.map(|reason| {
            format!(
                "The simulator has a bug and has stopped: {reason}. Please save this session and \
                 report it."
            )
        });
        if let Some(text) = failure
            .or_else(|| self.session()?.is_over(self.cursor.now).then(|| TIME_IS_UP.to_owned()))
        {
            self.cursor.is_playing = false;
            self.notify(Severity::Bad, text);
        }
    }

    pub(crate) fn step_forward(&mut self) {
        self.cursor.is_playing = false;
        let now = self.cursor.now;
        if let Some(step) = self.next_step(Instant(u64::MAX)).filter(|_| self.session().is_none()) {
            return self.move_to_step(&step);
        }
        for lookahead in (0..STEP_SEARCH_WINDOW.0).step_by(500_000) {
            let until = self.simulate_to(now.plus(Duration(lookahead))).plus(LOOKAHEAD);
            if let Some(step) = self.next_step(until) {
                return self.move_to_step(&step);
            }
        }
        let next = now.plus(Duration::from_secs(1));
        self.move_to(if self.session().is_some() {
            next
        } else {
            next.min(self.flow().final_until())
        });
        let text = if self.session().is_some() {
            "Nothing happens in the next minute."
        } else {
            "There is no later step yet."
        };
        self.notify(Severity::Plain, text);
    }

    pub(crate) fn step_back(&mut self) {
        self.cursor.is_playing = false;
        let previous = self
            .past_steps()
            .map(|(step, _)| step)
            .find(|step| step.step < self.cursor.step && step.at >= self.start());
        match previous.cloned() {
            Some(step) => self.move_to_step(&step),
            None => self.move_to(Instant(self.cursor.now.0.saturating_sub(REWIND_TIME.0))),
        }
    }

    /// Opens or closes the explanation of the latest step. The cursor returns to that step if its
    /// causes are no longer at hand.
    pub(crate) fn explain(&mut self, opens: bool) {
        self.shows_explanation = opens;
        let latest = self.explained_step().map(|(step, _)| step);
        if let Some(step) = latest
            .filter(|step| opens && self.cursor.now.since(step.at) > Duration::from_secs(5))
            .cloned()
        {
            let (now, furthest) = (self.cursor.now, self.cursor.furthest);
            self.move_to_step(&step);
            (self.cursor.furthest, self.cursor.is_playing) = (furthest.max(now), false);
        }
    }
}
