//! Decides whether a candidate scenario fails in the same way as the original run.
//!
//! A [`Goal`] says what the user asked for, such as any lost record. A [`Symptom`] is narrower: it describes how the original run
//! meets that goal, so that the search does not end at a different failure that happens to be smaller.

use super::Goal;
use crate::check::account::Span;
use crate::check::{Account, CheckResult, Checks, KafkaFault, Status, ViolationKind};
use crate::scenario::Scenario;
use crate::sim::host::{RunOptions, RunSummary, Session};
use crate::time::{Duration, Instant};

/// The maximum number of simulator inputs that a run may process for each event in its budget. The shrinker abandons a run that
/// exceeds this limit, because such a run is mostly idle.
const TURNS_PER_EVENT: u64 = 50;
/// The shortest wait that the client summary reports.
const WAIT_MIN: Duration = Duration::from_secs(1);

/// The results of a run that are needed to recognize a [`Symptom`].
pub(super) struct Ran {
    pub(super) checks: Vec<CheckResult>,
    pub(super) summary: RunSummary,
    stored_again: u64,
    /// The client summary, which is empty if the run did not collect one.
    account: Account,
}

/// The options of a run.
#[derive(Clone, Copy)]
pub(super) struct Run<'a> {
    /// The check to evaluate as if the scenario's expectation named it. The scenario's own expectation is ignored.
    pub(super) named: Option<&'a str>,
    pub(super) keeps_account: bool,
}

impl Run<'_> {
    /// Runs a scenario to its end on the current thread.
    pub(super) fn whole(self, scenario: &Scenario, seed: u64) -> Ran {
        self.within(scenario, seed, u64::MAX).expect("no run can exceed u64::MAX events")
    }

    /// Like [`Run::whole`], but returns `None` as soon as the run exceeds `limit` events.
    fn within(self, scenario: &Scenario, seed: u64, limit: u64) -> Option<Ran> {
        let scenario = &*scenario.drawn(seed);
        let mut promises = scenario.promises();
        promises.named = self.named.map(str::to_owned).into_iter().collect();
        let mut checks = Checks::new(promises);
        if self.keeps_account {
            checks.keep_account();
        }
        let mut session = Session::new(scenario, &RunOptions::of(seed));
        let mut is_running = true;
        while is_running {
            is_running = session.turn(&mut |event, _| checks.observe(event));
            let world = session.world();
            if u64::from(world.next_step().0) > limit || world.turns() > limit.saturating_mul(TURNS_PER_EVENT) {
                return None;
            }
        }
        let (stored_again, account) = (checks.stored_again(), checks.account().unwrap_or_default());
        Some(Ran { checks: checks.finish(), summary: session.summary(), stored_again, account })
    }
}

impl Ran {
    pub(super) fn violation(&self, check: &str) -> Option<&CheckResult> {
        self.checks.iter().find(|result| result.name == check && result.status == Status::Violated)
    }

    /// Returns the longest wait of each kind for each client.
    fn waits(&self) -> Vec<(WaitingClient, Span)> {
        let producers = self.account.producers.iter().flat_map(|producer| {
            let writes = std::cmp::max_by_key(producer.partition_without_writes, producer.without_writes, |span| span.length);
            [
                (WaitingClient::Sends(producer.client.clone()), producer.without_sends),
                (WaitingClient::Writes(producer.client.clone()), writes),
            ]
        });
        let readers = self.account.readers.iter().map(|reader| (WaitingClient::Reads(reader.name.clone()), reader.without_reads));
        producers.chain(readers).collect()
    }

    fn wait_of(&self, waiter: &WaitingClient) -> Span {
        self.waits().into_iter().find(|(other, _)| other == waiter).map(|(_, span)| span).unwrap_or_default()
    }

    fn has_wait(&self, length: Duration) -> bool {
        self.waits().iter().any(|(_, span)| span.length >= length)
    }

    /// Returns whether the client made progress again before the run ended.
    fn has_ended(&self, wait: Span) -> bool {
        wait.from.plus(wait.length) < Instant::ZERO.plus(self.summary.simulated)
    }
}

/// The way in which the original run fails. At least one of the fields is set.
pub(super) struct Symptom {
    violation: Option<Violation>,
    harm: Option<Harm>,
}

struct Violation {
    check: String,
    kind: Option<ViolationKind>,
    /// Whether the check is violated only if an expectation names it, because the settings do not guarantee the property or because
    /// a known Kafka bug is the cause. Otherwise, the guarantee must still apply in the shrunk scenario.
    is_named: bool,
    known: Option<KafkaFault>,
}

/// An effect on clients, which need not violate any check.
enum Harm {
    /// An acknowledged record is lost.
    Lost,
    /// A record that was sent with `acks=0` is lost.
    LostUnacknowledged,
    /// A consumer skips an acknowledged record.
    Skipped,
    StoredAgain,
    ReadAgain,
    Waited(ObservedWait),
}

/// A producer or consumer group, and the kind of progress that it waits for.
#[derive(Clone, PartialEq, Eq)]
enum WaitingClient {
    Sends(String),
    Writes(String),
    Reads(String),
}

struct ObservedWait {
    waiter: WaitingClient,
    /// The minimum length of the wait.
    length: Duration,
    /// Whether the client makes progress again. A client that recovers must not be replaced with one that is stuck forever.
    ends: bool,
    /// The length of the client's longest wait in the original run without its faults.
    without_faults: Duration,
    /// Whether any client waits for `length` in the original run without its faults.
    any_waits_without_faults: bool,
}

impl Symptom {
    /// Runs the original scenario. Returns how the run meets `goal`, if it does, and the number of events in the run.
    pub(super) fn find(scenario: &Scenario, seed: u64, goal: &Goal) -> Option<(Self, u64)> {
        let ran = Run { named: None, keeps_account: !matches!(goal, Goal::Violated(_)) }.whole(scenario, seed);
        let violation = |ran: &Ran, is_named: bool| {
            let result = ran.violation(goal.check()?)?;
            Some(Violation { check: result.name.to_owned(), kind: result.kind, is_named, known: result.known })
        };
        let named = || violation(&Run { named: goal.check(), keeps_account: false }.whole(scenario, seed), true);
        let first = |harms: [Harm; 2]| harms.into_iter().find(|harm| harm.is_in(&ran));
        let (violation, harm) = match goal {
            Goal::Violated(_) => (violation(&ran, false).or_else(named), None),
            Goal::Lost if Harm::Lost.is_in(&ran) => (violation(&ran, false), Some(Harm::Lost)),
            Goal::Lost => match violation(&ran, false).or_else(named) {
                Some(violation) => (Some(violation), None),
                None => (None, first([Harm::LostUnacknowledged, Harm::Skipped])),
            },
            Goal::Twice => (None, first([Harm::StoredAgain, Harm::ReadAgain])),
            Goal::Waited(length) => (None, ObservedWait::find(scenario, seed, &ran, (*length).max(WAIT_MIN)).map(Harm::Waited)),
        };
        (violation.is_some() || harm.is_some()).then_some((Self { violation, harm }, ran.summary.events))
    }

    /// Runs a candidate scenario. Returns the run's summary if the run shows the symptom within `limit` events. Also returns the
    /// number of events that were simulated.
    pub(super) fn test(&self, scenario: &Scenario, limit: u64) -> (Option<RunSummary>, u64) {
        let named = self.violation.as_ref().filter(|violation| violation.is_named).map(|violation| violation.check.as_str());
        let run = Run { named, keeps_account: self.harm.is_some() };
        let Some(ran) = run.within(scenario, scenario.seed, limit) else { return (None, limit) };
        let mut cost = ran.summary.events;
        let mut is_shown = self.violation.as_ref().is_none_or(|violation| violation.is_in(&ran))
            && self.harm.as_ref().is_none_or(|harm| harm.is_in(&ran));
        // An edit such as removing a producer can itself make a client wait, so a second run verifies that the faults are the cause.
        if let Some(wait) = self.wait().filter(|wait| is_shown && wait.needs_faults()) {
            let control = run_without_faults(scenario, scenario.seed);
            cost += control.summary.events;
            is_shown = wait.is_absent_from(&control);
        }
        (is_shown.then_some(ran.summary), cost)
    }

    fn wait(&self) -> Option<&ObservedWait> {
        if let Some(Harm::Waited(wait)) = &self.harm { Some(wait) } else { None }
    }

    /// If the symptom is a wait that the faults do not cause, returns the length of the wait in a run without the faults.
    pub(super) fn wait_without_faults(&self) -> Option<Duration> {
        self.wait().filter(|wait| !wait.needs_faults()).map(|wait| wait.without_faults)
    }

    /// Describes the effect on clients in `ran`. Returns `None` if the symptom is only a violation.
    pub(super) fn describe(&self, ran: &Ran) -> Option<String> {
        let text = match self.harm.as_ref()? {
            Harm::Lost => "An acknowledged record is lost.",
            Harm::LostUnacknowledged => "A record that was sent with acks=0 is lost.",
            Harm::Skipped => "A consumer skips an acknowledged record.",
            Harm::StoredAgain => "A record is stored more than once.",
            Harm::ReadAgain => "A record is consumed more than once.",
            Harm::Waited(ObservedWait {
                waiter: WaitingClient::Sends(name) | WaitingClient::Writes(name) | WaitingClient::Reads(name),
                ..
            }) => {
                let mut account = ran.account.clone();
                account.producers.retain(|producer| producer.client == *name);
                account.readers.retain(|reader| reader.name == *name);
                return account.longest_wait().map(|(_, text)| text);
            }
        };
        Some(text.to_owned())
    }
}

impl Violation {
    fn is_in(&self, ran: &Ran) -> bool {
        ran.violation(&self.check).is_some_and(|result| result.kind == self.kind && (!self.is_named || result.known == self.known))
    }
}

impl Harm {
    fn is_in(&self, ran: &Ran) -> bool {
        let Account { producers, readers, .. } = &ran.account;
        match self {
            Self::Lost => ran.account.lost_records() > 0,
            Self::LostUnacknowledged => producers.iter().any(|producer| producer.never_stored + producer.stored_and_lost > 0),
            Self::Skipped => readers.iter().any(|reader| !reader.passed_over.is_empty() || reader.never_processed > 0),
            Self::StoredAgain => ran.stored_again > 0,
            Self::ReadAgain => ran.account.read_again() > 0,
            Self::Waited(wait) => {
                let span = ran.wait_of(&wait.waiter);
                span.length >= wait.length && (!wait.ends || ran.has_ended(span))
            }
        }
    }
}

impl ObservedWait {
    /// Selects the longest wait that the faults cause. If the faults cause none, selects the longest wait that occurs without them.
    fn find(scenario: &Scenario, seed: u64, ran: &Ran, length: Duration) -> Option<Self> {
        let mut waits = ran.waits();
        waits.retain(|(_, span)| span.length >= length);
        waits.sort_by_key(|(_, span)| std::cmp::Reverse(span.length));
        let longest = waits.first()?;
        let control = run_without_faults(scenario, seed);
        let (waiter, ends) = match waits.iter().find(|(waiter, _)| control.wait_of(waiter).length < length) {
            Some((waiter, span)) => (waiter.clone(), ran.has_ended(*span)),
            None => (longest.0.clone(), control.has_ended(control.wait_of(&longest.0))),
        };
        let without_faults = control.wait_of(&waiter).length;
        Some(Self { waiter, length, ends, without_faults, any_waits_without_faults: control.has_wait(length) })
    }

    fn needs_faults(&self) -> bool {
        self.without_faults < self.length
    }

    /// Returns whether the wait is gone in `control`, which is a run without faults. A wait that falls just short of `length` does
    /// not count as gone, because the faults would then only prolong a wait with a different cause.
    fn is_absent_from(&self, control: &Ran) -> bool {
        let allowed = self.without_faults.max(Duration(self.length.0 / 2));
        control.wait_of(&self.waiter).length <= allowed && (self.any_waits_without_faults || !control.has_wait(self.length))
    }
}

fn run_without_faults(scenario: &Scenario, seed: u64) -> Ran {
    let control = Scenario { faults: Vec::new(), chaos: None, ..scenario.drawn(seed).into_owned() };
    Run { named: None, keeps_account: true }.whole(&control, seed)
}
