//! The model that both front ends update with messages.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tribunal_console::remote::Remote;
use tribunal_core::scenario::Scenario;
use tribunal_core::time::{Duration, Instant};
use tribunal_screen::flow::LiveFlow;
use tribunal_screen::internal::{RecordingLimits, TableOptions};

use crate::action::Action;
use crate::challenge::{Progress, Replayed};
use crate::cluster_state::ClusterState;
use crate::display::Severity;
use crate::menu::MenuId;
use crate::picture::{FILTER_MAX, PictureState};
use crate::plan::Plan;
use crate::playback::Cursor;
use crate::remote::ServedCluster;
use crate::session::{AppliedAction, Session};
use crate::setting::Setting;

const DEFAULT: &str = include_str!("../playground.toml");
const WELCOME: &str = "Welcome! The shop writes orders, and the warehouse reads them. Send a \
                       record, add a consumer or crash a broker.";
const ACTIONS_MAX: usize = 300;
const UNDO_MAX: usize = 1_000;
/// The time that a replay leaves after each setting, and before the first other action.
const SETTING_TIME: Duration = Duration::from_millis(600);
const BURST_GAP: Duration = Duration::from_secs(5);

/// An input from a front end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Message {
    Act(Action),
    /// Sends a record with the next of a few keys.
    Send,
    /// Starts or stops the steady load.
    Load,
    /// Adds something to the column of this menu.
    Add(MenuId),
    Remove(MenuId),
    /// Asks for a key that this producer should send.
    AskKey(String),
    Open(MenuId),
    /// Closes the menu, the key prompt and the explanation. If none of them is open, dismisses the
    /// notice.
    Close,
    PlayOrPause,
    Faster,
    Slower,
    Back,
    Forward,
    /// Moves to this simulated time, in milliseconds.
    Seek(u64),
    /// Reports the elapsed wall-clock time, in milliseconds.
    Passed(u64),
    Undo,
    Replay,
    Reset,
    Why,
    Replicas,
    /// Selects the next partition, or the previous one, which brings it into view.
    Select {
        is_next: bool,
    },
    Challenge(usize),
    Save,
    Quit,
    SaveAndQuit,
    Discard,
    /// Lets a simulated day pass.
    WaitADay,
    /// Reveals the solution of this challenge.
    Solution(usize),
    /// Shows the table, or the stage.
    Table(bool),
    /// Sorts the table by `name`, `lag` or `trouble`.
    Sort(String),
    /// Shows only the rows of the table that match this text.
    Filter(String),
    /// Shows the replicas of this partition on the stage.
    Partition(String),
    /// Moves to the next fault or loss, or to the previous one.
    Problem {
        is_next: bool,
    },
}

/// A side effect that the front end must perform.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    Save { then_quits: bool },
    Quit,
}

/// A session as a scenario file.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SavedSession {
    pub text: String,
    /// A warning for the user if the file does not replay the session exactly.
    pub warning: Option<&'static str>,
}

#[derive(Clone)]
pub(crate) enum Source {
    Simulated(Box<Session>),
    Served(Box<ServedCluster>),
}

#[derive(Clone)]
pub struct Playground {
    pub(crate) source: Source,
    pub(crate) cursor: Cursor,
    /// The actions and the time before each change that can be undone.
    history: Vec<(Vec<Arc<AppliedAction>>, Instant)>,
    /// The last action at the time when the session was saved.
    saved: Option<Arc<AppliedAction>>,
    /// The name of the scenario from which the session started, or an empty string for the default
    /// cluster.
    pub(crate) origin: String,
    /// The challenges assume the default cluster. Another scenario might solve them without any
    /// action.
    pub(crate) has_challenges: bool,
    pub(crate) is_minimal: bool,
    pub(crate) progress: Progress,
    pub(crate) menu: Option<MenuId>,
    /// The producer for which the user is entering a key.
    pub(crate) key_prompt: Option<String>,
    pub(crate) shows_explanation: bool,
    pub(crate) picture: PictureState,
    pub(crate) notice: Option<(Severity, String)>,
    /// The time at which a live view drops the notice, which would otherwise hide every caption.
    pub(crate) notice_end: Instant,
    /// The notice that stays until the user dismisses it or changes the run. Another notice covers
    /// it only until the next input.
    pub(crate) pinned: Option<(Severity, String)>,
    effect: Option<Effect>,
}

impl fmt::Debug for Playground {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Playground").field("now", &self.cursor.now).finish_non_exhaustive()
    }
}

/// Starts with three partitions and three controllers.
impl Default for Playground {
    fn default() -> Self {
        Self::built_in(DEFAULT)
    }
}

impl Playground {
    /// Starts with one partition and one controller, as `tribunal play` does.
    #[must_use]
    pub fn minimal() -> Self {
        let text = DEFAULT
            .replace("controllers = 3", "controllers = 1")
            .replace(", [2, 3, 1], [3, 1, 2]", "");
        Self { is_minimal: true, ..Self::built_in(&text) }
    }

    fn built_in(text: &str) -> Self {
        let scenario =
            Scenario::read(text, "playground.toml").expect("a test reads the default scenario");
        let mut playground = Self::from_scenario(&scenario, scenario.seed, None)
            .expect("a test starts the default scenario");
        playground.pin(Severity::Plain, WELCOME.to_owned());
        Self { has_challenges: true, origin: String::new(), ..playground }
    }

    /// Starts from a scenario. If `at` is given, the playground is paused at that time. Returns an
    /// error if the scenario is beyond the playground's limits.
    pub fn from_scenario(
        scenario: &Scenario,
        seed: u64,
        at: Option<Instant>,
    ) -> Result<Self, String> {
        let mut plan = Plan::from_scenario(scenario, seed)?;
        plan.setup_end = plan.setup_end.min(at.unwrap_or(plan.setup_end).max(Instant(1_000_000)));
        let too_late = || {
            Err("the playground covers only two simulated hours of a run, not counting idle time \
                 that is skipped"
                .to_owned())
        };
        if at.is_some_and(|at| at >= plan.time_max()) {
            return too_late();
        }
        let start_time = plan.start_time();
        let mut playground = Self {
            origin: scenario.name.clone(),
            ..Self::new(Source::Simulated(Box::new(Session::new(plan))), start_time)
        };
        playground.cursor.is_playing = at.is_none();
        playground.move_to(at.unwrap_or(start_time));
        if at.is_some_and(|at| playground.now() < at) {
            return too_late();
        }
        playground.choose_picture();
        Ok(playground)
    }

    /// Shows a served cluster.
    #[must_use]
    pub fn from_remote(remote: Remote) -> Self {
        Self::served(remote, RecordingLimits::default())
    }

    pub(crate) fn served(remote: Remote, limits: RecordingLimits) -> Self {
        let start = remote.started.0;
        let served = Source::Served(Box::new(ServedCluster::new(remote, limits)));
        let mut playground = Self::new(served, start);
        playground.choose_picture();
        playground
    }

    fn new(source: Source, start_time: Instant) -> Self {
        Self {
            source,
            cursor: Cursor::new(start_time),
            history: Vec::new(),
            saved: None,
            origin: String::new(),
            has_challenges: false,
            is_minimal: false,
            progress: Progress::default(),
            menu: None,
            key_prompt: None,
            shows_explanation: false,
            picture: PictureState::default(),
            notice: None,
            notice_end: Instant::ZERO,
            pinned: None,
            effect: None,
        }
    }

    pub(crate) fn session(&self) -> Option<&Session> {
        if let Source::Simulated(session) = &self.source { Some(session) } else { None }
    }

    pub(crate) fn flow(&self) -> &LiveFlow {
        match &self.source {
            Source::Simulated(session) => session.flow(),
            Source::Served(served) => &served.flow,
        }
    }

    pub(crate) fn cluster_state(&self) -> ClusterState<'_> {
        let Cursor { view, now, .. } = &self.cursor;
        ClusterState {
            flow: self.flow(),
            view,
            plan: self.session().map(|session| session.plan_at(*now)),
            now: *now,
        }
    }

    /// Returns the simulated time at the cursor.
    #[must_use]
    pub fn now(&self) -> Instant {
        self.cursor.now
    }

    /// Shows a message until the user's next input. A success stays until the user dismisses it or
    /// changes the run.
    pub fn notify(&mut self, severity: Severity, text: impl Into<String>) {
        self.notice = Some((severity, text.into()));
        self.notice_end = self.now().plus(NOTICE_TIME);
        if severity == Severity::Good {
            self.pinned.clone_from(&self.notice);
        }
    }

    /// Shows a message until the user dismisses it or changes the run.
    pub(crate) fn pin(&mut self, severity: Severity, text: String) {
        self.notice = Some((severity, text));
        self.pinned.clone_from(&self.notice);
    }

    fn dismisses_notice(&self, message: &Message) -> bool {
        match message {
            Message::Close => {
                self.menu.is_none() && self.key_prompt.is_none() && !self.shows_explanation
            }
            Message::Act(_)
            | Message::Send
            | Message::Load
            | Message::Add(_)
            | Message::Remove(_) => true,
            Message::Undo
            | Message::Replay
            | Message::Reset
            | Message::WaitADay
            | Message::Challenge(_) => true,
            _ => false,
        }
    }

    /// Returns the side effect that the last message has requested, if any.
    pub fn take_effect(&mut self) -> Option<Effect> {
        self.effect.take()
    }

    pub fn update(&mut self, message: Message) {
        if !matches!(message, Message::Passed(_)) {
            if self.dismisses_notice(&message) {
                self.pinned = None;
            }
            (self.notice, self.key_prompt, self.menu) = (self.pinned.clone(), None, None);
        }
        let explains = matches!(message, Message::Passed(_) | Message::Back | Message::Forward)
            && self.shows_explanation;
        let was_explaining = std::mem::replace(&mut self.shows_explanation, explains);
        if let Err(reason) = self.handle(message, was_explaining) {
            self.notify(Severity::Bad, reason);
        }
        self.grade();
        self.follow_size();
    }

    fn handle(&mut self, message: Message, was_explaining: bool) -> Result<(), String> {
        let now = self.cluster_state();
        match message {
            Message::Act(action) => self.act(&action)?,
            Message::Send => {
                let producer = now.default_producer().ok_or("No producer is running.")?;
                self.act(&Action::Send { producer, key: now.next_key().to_owned() })?;
            }
            Message::Load => {
                self.act(&if now.has_load() { Action::StopLoad } else { Action::StartLoad(5) })?;
            }
            Message::Add(column) => {
                self.act(&now.shortcut(&column, true).ok_or("Nothing can be added here.")?)?;
            }
            Message::Remove(column) => {
                self.act(&now.shortcut(&column, false).ok_or("There is nothing to remove here.")?)?;
            }
            Message::AskKey(producer) => self.key_prompt = Some(producer),
            Message::Open(id) => {
                self.menu = Some(self.menu(&id).ok_or("That menu is not available now.")?.id);
            }
            Message::Close => {}
            Message::PlayOrPause => {
                self.cursor.is_playing = was_explaining || !self.cursor.is_playing;
            }
            Message::Faster => self.cursor.change_speed(true),
            Message::Slower => self.cursor.change_speed(false),
            Message::Back => self.step_back(),
            Message::Forward => self.step_forward(),
            Message::Seek(ms) => self.seek(Instant(ms.saturating_mul(1_000))),
            Message::Problem { is_next } => self.move_to_problem(is_next)?,
            Message::Table(is_table) => self.picture.is_table = is_table,
            Message::Sort(name) => self.picture.table.order = TableOptions::order_named(&name)?,
            Message::Filter(text) => {
                self.picture.table.filter = text.trim().chars().take(FILTER_MAX).collect();
            }
            Message::Partition(name) => self.show_partition(&name)?,
            Message::Passed(ms) => self.advance(Duration::from_millis(ms.min(1_000))),
            Message::WaitADay => self.wait_a_day()?,
            Message::Undo => self.undo()?,
            Message::Replay => self.replay()?,
            Message::Reset => {
                self.replace_actions(Vec::new())?;
                self.restart_at(self.cursor.start_time);
            }
            Message::Why => self.explain(!was_explaining),
            Message::Replicas => self.picture.shows_replicas = Some(!self.has_replicas()),
            Message::Select { is_next } => self.select(is_next),
            Message::Challenge(index) => self.choose_challenge(index),
            Message::Solution(index) => self.show_solution(index),
            Message::Save | Message::SaveAndQuit => {
                self.effect = Some(Effect::Save { then_quits: message == Message::SaveAndQuit });
            }
            Message::Quit if self.has_unsaved_actions() => self.menu = Some(MenuId::Quit),
            Message::Quit | Message::Discard => self.effect = Some(Effect::Quit),
        }
        Ok(())
    }

    fn act(&mut self, action: &Action) -> Result<(), String> {
        if let Source::Served(served) = &self.source {
            if self.cursor.now < served.flow.final_until() && !self.cursor.is_playing {
                return Err("A fault can only happen now. Press End to go live again.".to_owned());
            }
            self.check_available(action)?;
            served.perform(action, &self.cluster_state());
            self.notify(
                Severity::Plain,
                format!("{}: {}", action.label(), action.kafka_equivalent(&self.cluster_state())),
            );
            // The fault's own caption follows as soon as its step is final.
            self.notice_end = self.now().plus(LiveFlow::DELAY);
            self.cursor.is_playing = true;
            return Ok(());
        }
        let (actions, at) = self.with_action(action)?;
        let dropped =
            self.session().map_or(0, |session| session.actions().len() + 1 - actions.len());
        self.replace_actions(actions)?;
        self.show_action(at);
        if dropped > 0 {
            let actions = tribunal_core::event::counted(dropped, "later action");
            self.notify(
                Severity::Plain,
                format!(
                    "The run now continues differently, without {actions}. Undo restores the \
                     previous run."
                ),
            );
        } else if matches!(action, Action::Set(..)) && self.loss_time().is_some() {
            let text = "A setting cannot bring back a lost record. To test it, choose \"Replay my \
                        actions\" under More.";
            self.notify(Severity::Plain, text);
        }
        Ok(())
    }

    fn check_available(&self, action: &Action) -> Result<(), String> {
        if self.cluster_state().is_available(action) {
            Ok(())
        } else {
            Err("That action is not possible at this point of the run.".to_owned())
        }
    }

    /// Returns the actions up to the cursor followed by `action`, and the time at which that action
    /// takes effect.
    pub(crate) fn with_action(
        &self,
        action: &Action,
    ) -> Result<(Vec<Arc<AppliedAction>>, Instant), String> {
        let (session, now) = (self.session().ok_or(NO_REWIND)?, self.cluster_state());
        self.check_available(action)?;
        let mut actions = session.actions_until(now.now).to_vec();
        if actions.len() >= ACTIONS_MAX {
            return Err(format!(
                "A session has at most {ACTIONS_MAX} actions. Save it, and start a new session \
                 from the file."
            ));
        }
        if session.is_over(now.now.plus(Duration::from_secs(1))) {
            return Err(crate::playback::TIME_IS_UP.to_owned());
        }
        let at = Instant((now.now.0 / 1_000 + 1) * 1_000);
        let (plan, note) = session.plan_at(now.now).with_action(action, &now, at)?;
        actions.push(Arc::new(AppliedAction {
            at,
            action: action.clone(),
            kafka_equivalent: action.kafka_equivalent(&now),
            note,
            plan,
        }));
        Ok((actions, at))
    }

    /// Replaces the actions in a way that can be undone.
    pub(crate) fn replace_actions(
        &mut self,
        actions: Vec<Arc<AppliedAction>>,
    ) -> Result<(), String> {
        let before = self.session().ok_or(NO_REWIND)?.actions().to_vec();
        self.history.drain(..self.history.len().saturating_sub(UNDO_MAX - 1));
        self.history.push((before, self.cursor.now));
        self.set_actions(actions);
        Ok(())
    }

    fn set_actions(&mut self, actions: Vec<Arc<AppliedAction>>) {
        if let Source::Simulated(session) = &mut self.source {
            session.set_actions(actions);
        }
    }

    fn undo(&mut self) -> Result<(), String> {
        let last = self
            .session()
            .ok_or(NO_REWIND)?
            .actions()
            .last()
            .map(|last| (last.action.label(), last.at));
        let (actions, now) = self.history.pop().ok_or("There is nothing to undo.")?;
        self.set_actions(actions);
        self.restart_at(now);
        self.cursor.is_playing = false;
        let description = last
            .filter(|(_, at)| at.since(now) <= Duration::from_millis(1) && *at > now)
            .map(|(label, _)| format!(": {label}"));
        self.notify(
            Severity::Plain,
            format!("Undone{}. The run is paused at that point.", description.unwrap_or_default()),
        );
        Ok(())
    }

    /// Starts again with the current settings, and repeats the other actions up to the cursor. If
    /// those actions have lost a record, playback starts shortly before the loss, so that the user
    /// does not have to wait through earlier idle time.
    fn replay(&mut self) -> Result<(), String> {
        let (session, now) = (self.session().ok_or(NO_REWIND)?, self.cluster_state());
        let done = session
            .actions_until(now.now)
            .iter()
            .filter(|it| !matches!(it.action, Action::Set(..)));
        let done: Vec<(Instant, Action)> = done.map(|it| (it.at, it.action.clone())).collect();
        let (first, _) =
            *done.first().ok_or("There is nothing to replay yet. Change the cluster first.")?;
        let settings: Vec<_> =
            Setting::OFFERED.iter().map(|setting| (*setting, now.setting(*setting))).collect();
        let loss = self.loss_time();
        let playback_start = loss
            .and_then(|loss| {
                start_of_burst(done.iter().map(|(at, _)| *at).filter(|at| *at <= loss))
            })
            .unwrap_or(first);
        self.replace_actions(Vec::new())?;
        self.restart_at(self.cursor.start_time);
        let mut rejected = Vec::new();
        let mut repeat = |this: &mut Self, action: Action| match this.with_action(&action) {
            Ok((actions, at)) => {
                this.set_actions(actions);
                this.move_to(at);
            }
            Err(_) => rejected.push(action.label()),
        };
        for (setting, value) in settings {
            if self.cluster_state().setting(setting) != value {
                repeat(self, Action::Set(setting, value));
                self.move_to(self.cursor.now.plus(SETTING_TIME));
            }
        }
        let shift = Duration::from_millis(
            self.cursor.now.plus(Duration::from_millis(1)).since(first).0.div_ceil(1_000),
        );
        for (at, action) in done {
            self.move_to(Instant(at.plus(shift).0 - 1).max(self.cursor.now));
            repeat(self, action);
        }
        let last = self.session().and_then(|session| session.actions().last().cloned());
        self.progress.replayed = loss
            .zip(last)
            .filter(|_| rejected.is_empty())
            .map(|(loss, last)| Replayed::new(loss.plus(shift), last));
        self.restart_at(Instant(playback_start.plus(shift).0.saturating_sub(200_000)));
        self.cursor.is_playing = true;
        match rejected.as_slice() {
            [] => self.notify(
                Severity::Plain,
                "Your actions are being replayed with the current settings.",
            ),
            _ => self.notify(
                Severity::Bad,
                format!(
                    "The replay leaves out what is no longer possible: {}.",
                    rejected.join("; ")
                ),
            ),
        }
        Ok(())
    }

    pub(crate) fn can_undo(&self) -> bool {
        !self.history.is_empty()
    }

    /// Returns whether quitting would discard actions.
    #[must_use]
    pub fn has_unsaved_actions(&self) -> bool {
        let last = self.session().and_then(|session| session.actions().last());
        last.is_some_and(|last| self.saved.as_ref().is_none_or(|saved| !Arc::ptr_eq(saved, last)))
    }

    /// Returns the session as a scenario file. Call [`Playground::mark_saved`] when the file has
    /// been stored.
    pub fn save(&self) -> Result<SavedSession, String> {
        let session =
            self.session().ok_or("No scenario can repeat what real applications have done.")?;
        let scenario = session.to_saved_scenario()?;
        // A scripted fault that targets a role or a region can also match a client that the user
        // added later. Only a replay finds that out, which takes too long to do without need.
        let is_exact = self.has_challenges || session.is_reproduced_by(&scenario);
        let warning = "The file does not replay this session exactly, because a scripted fault \
                       also affects a client that you added.";
        Ok(SavedSession { text: scenario.text, warning: (!is_exact).then_some(warning) })
    }

    pub fn mark_saved(&mut self) {
        self.saved = self.session().and_then(|session| session.actions().last().cloned());
    }
}

/// Returns the first time of the last group of times that are at most [`BURST_GAP`] apart.
fn start_of_burst(times: impl DoubleEndedIterator<Item = Instant>) -> Option<Instant> {
    times.rev().reduce(|start, at| if start.since(at) <= BURST_GAP { at } else { start })
}

const NOTICE_TIME: Duration = Duration::from_secs(10);
const NO_REWIND: &str =
    "The past of a served cluster cannot be changed, because its clients are real.";
