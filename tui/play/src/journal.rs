//! Stores a session as the list of its actions. Unlike a saved scenario, a restored session keeps
//! its challenges and can be undone.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tribunal_core::internal::{LaterCorrections, at_revision, later_corrections, run_revision};
use tribunal_core::time::Instant;

use crate::action::Action;
use crate::challenge::CHALLENGES;
use crate::display::Severity;
use crate::playground::{Playground, Source};
use crate::session::Session;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Journal {
    /// Each action with its simulated time, in microseconds.
    actions: Vec<(u64, Action)>,
    now: u64,
    solved: BTreeSet<usize>,
    challenge: Option<usize>,
    /// Whether the session began with [`Playground::minimal`].
    is_minimal: bool,
    /// The simulator revision whose rules the session follows. Earlier releases did not store it.
    pub(crate) revision: Option<u32>,
}

impl Playground {
    #[must_use]
    pub fn journal(&self) -> Journal {
        let actions = self.session().into_iter().flat_map(Session::actions);
        Journal {
            actions: actions.map(|applied| (applied.at.0, applied.action.clone())).collect(),
            now: self.cursor.now.0,
            solved: self.progress.solved.clone(),
            challenge: self.progress.current,
            is_minimal: self.is_minimal,
            revision: self
                .session()
                .map(|session| run_revision(&session.plan_at(Instant::ZERO).scenario)),
        }
    }

    /// Repeats the actions of a journal in a new session from the same scenario. The session is
    /// then paused where the journal ends.
    ///
    /// # Errors
    ///
    /// Returns an error if an action is not possible, which happens if the journal is damaged or
    /// belongs to another scenario. Also returns an error for a journal of a newer revision.
    pub fn restore(&mut self, journal: &Journal) -> Result<(), String> {
        if self.has_challenges
            && self.is_minimal != journal.is_minimal
            && !journal.actions.is_empty()
        {
            *self = if journal.is_minimal { Self::minimal() } else { Self::default() };
        }
        self.progress.solved =
            journal.solved.iter().copied().filter(|index| *index < CHALLENGES.len()).collect();
        self.progress.current = journal.challenge.filter(|index| *index < CHALLENGES.len());
        if journal.actions.is_empty() {
            return Ok(());
        }
        self.select_revision(journal.revision)?;
        for (at, action) in &journal.actions {
            self.move_to(Instant(at.saturating_sub(1)).max(self.cursor.now));
            let (actions, at) = self
                .with_action(action)
                .map_err(|reason| format!("{}: {reason}", action.label()))?;
            self.replace_actions(actions)?;
            self.move_to(at);
        }
        self.restart_at(Instant(journal.now));
        self.cursor.is_playing = false;
        let mut notice =
            "Your session has been restored, and it is paused. \"Start over\" is under More."
                .to_owned();
        if let Some(later) = self.later_corrections() {
            notice += &format!(" {later}");
        }
        self.pin(Severity::Plain, notice);
        Ok(())
    }

    /// Makes a session without actions follow the rules of a revision, or the latest rules.
    pub(crate) fn select_revision(&mut self, named: Option<u32>) -> Result<(), String> {
        let Some(session) = self.session() else { return Ok(()) };
        let mut plan = session.plan_at(Instant::ZERO).clone();
        let scenario = at_revision(&plan.scenario, named).map_err(|error| error.to_string())?;
        if run_revision(&scenario) != run_revision(&plan.scenario) {
            plan.scenario = scenario.into();
            plan.rebuild()?;
            self.source = Source::Simulated(Box::new(Session::new(plan)));
            self.restart_at(self.cursor.start_time);
        }
        Ok(())
    }

    pub(crate) fn later_corrections(&self) -> Option<LaterCorrections> {
        let scenario = self.session()?.to_saved_scenario().ok()?;
        later_corrections(&scenario, scenario.seed)
    }
}
