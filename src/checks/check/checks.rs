//! All checks of a run, which are fed with its events.
//!
//! Each event reaches a check in three ways, of which it uses what it needs: `before` the shared state has taken it up, by the
//! changes of the state that it `follow`s, and when all is done (`observe`).
//!
//! Called by: `sim` while a run goes on, and the commands that judge a saved trace.

use super::CheckResult;
use super::account::losses::Losses;
use super::account::sends::Sends;
use super::account::{Account, AccountFold};
use super::counts::Counts;
use super::finding::CheckContext;
use super::group::idle_time::IdleTime;
use super::list::{CheckList, RunEnd};
use super::promises::Promises;
use crate::check::shared::run_state::RunState;
use crate::check::shared::state::{Listeners, SharedState};
use crate::trace::Names;
use tribunal_model::event::{ConnectionNumber, Event, Fact, NetworkFact};
use tribunal_model::time::Duration;

/// All checks of a run, and the state that they share.
#[derive(Clone, Debug, Default)]
pub struct Checks {
    pub(super) state: SharedState,
    checks: CheckList,
    account: Option<Box<AccountFold>>,
}

impl Checks {
    /// Checks for a run with these promises.
    #[must_use]
    pub fn new(promises: Promises) -> Self {
        Self { checks: CheckList::new(&promises), state: SharedState::new(promises), account: None }
    }

    /// Also keeps the account of the clients from here on.
    pub fn keep_account(&mut self) {
        self.account = Some(Box::new(AccountFold::new(&self.state.promises.begins)));
    }

    /// Also keeps the account of applications that are connected over sockets.
    pub(super) fn keep_account_of_applications(&mut self) {
        self.account = Some(Box::new(AccountFold::of_applications()));
    }

    pub(super) fn sends(&self) -> Option<&Sends> {
        self.account.as_ref().map(|account| &account.sends)
    }

    pub(super) fn losses(&self) -> Option<&Losses> {
        self.account.as_ref().map(|account| &account.losses)
    }

    /// The account so far, if it is kept.
    #[must_use]
    pub fn account(&self) -> Option<Account> {
        let report = self.account.as_ref().map(|account| account.report(&self.state.ledger, &self.state.names));
        let leaderless = self.state.counts.leaderless_us.saturating_sub(self.state.quorum_time.starting_us);
        report.map(|account| Account { without_quorum: Duration(leaderless), ..account })
    }

    /// The names in the events so far.
    #[must_use]
    pub fn names(&self) -> &Names {
        &self.state.names
    }

    /// What is known of the run so far, for a check of your own.
    #[must_use]
    pub fn state(&self) -> RunState<'_> {
        RunState(self)
    }

    #[must_use]
    pub fn counts(&self) -> &Counts {
        &self.state.counts
    }

    /// How many acknowledged records the first leader without one of them lacks. Later losses are not counted.
    #[must_use]
    pub fn lost_records(&self) -> u64 {
        self.checks.any_ack_durable.0.lost
    }

    /// How many records were stored again, beyond what their applications had sent.
    #[must_use]
    pub fn stored_again(&self) -> u64 {
        self.checks.no_duplicates.copies
    }

    /// How long partitions of each group had no owner, once the run has ended.
    #[must_use]
    pub fn idle_times(&self) -> Vec<IdleTime> {
        self.state.idle_times.of_groups()
    }

    /// Judges an event. Events come in the order of their steps.
    pub fn observe(&mut self, event: &Event) {
        self.observe_from(event, ConnectionNumber::default());
    }

    /// `sender`: the connection of the record that the event may tell of.
    pub(super) fn observe_from(&mut self, event: &Event, sender: ConnectionNumber) {
        // Two thirds of all events. The copy of `judge` here is compiled for them alone, and most of it vanishes.
        if let Fact::Network(fact @ (NetworkFact::MessageSent { .. } | NetworkFact::MessageDelivered { .. })) = &event.fact {
            self.judge(event);
            if let Some(account) = &mut self.account {
                account.observe_message(event, fact);
            }
            return;
        }
        self.observe_other(event, sender);
    }

    #[inline(never)]
    fn observe_other(&mut self, event: &Event, sender: ConnectionNumber) {
        if let Some(account) = &mut self.account {
            account.prepare(event, &self.state.ledger);
        }
        self.judge(event);
        if let Some(account) = &mut self.account {
            account.observe(event, &self.state.ledger, sender);
        }
    }

    #[inline(always)]
    fn judge(&mut self, event: &Event) {
        let Self { state, checks, .. } = self;
        state.wake(&mut Listeners { event, checks });
        checks.before(CheckContext { event, names: &state.names }, state);
        state.apply(&mut Listeners { event, checks });
        checks.observe(CheckContext { event, names: &state.names }, state);
        checks.count(&mut state.counts);
    }

    /// The table of checks, in the order of [`super::CLAIMS`].
    #[must_use]
    pub fn finish(self) -> Vec<CheckResult> {
        let SharedState { promises, ledger, live, names, .. } = &self.state;
        self.checks.finish(&RunEnd { promises, ledger, live, names })
    }
}
