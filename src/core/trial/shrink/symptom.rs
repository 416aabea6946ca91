//! Decides whether a candidate scenario fails in the same way as the original run.
//!
//! A [`Goal`] says what the user asked for, such as any lost record. A [`Symptom`] is narrower: it
//! describes how the original run meets that goal, so that the search does not end at a different
//! failure that happens to be smaller.

use std::cell::LazyCell;

use super::Goal;
use super::search::{Attempt, Measurement};
use crate::check::client_summary::{SkipCause, Span};
use crate::check::loss::LossCause;
use crate::check::{
    CheckResult, Checks, ClientSummary, Harm, KnownKafkaBug, Status, ViolationKind,
};
use crate::event::Event;
use crate::ids::Step;
use crate::scenario::Scenario;
use crate::scenario::internal::{followed_check, resolved};
use crate::sim::host::{RunOptions, RunSummary, Session};
use crate::sorted::StableSort;
use crate::time::{Duration, Instant};
use crate::trial::Outcome;
use crate::trial::verdict::guarantees::requires;
use crate::trial::verdict::{FailureKind, FailureReason, ServiceCode, Verdict};
use tribunal_checks::internal::require;
use tribunal_sim::internal::recover;

/// The maximum number of simulator inputs that a run may process for each event in its budget. The
/// shrinker abandons a run that exceeds this limit, because such a run is mostly idle.
const TURNS_PER_EVENT: u64 = 50;
/// The shortest wait that the client summary reports.
const WAIT_MIN: Duration = Duration::from_secs(1);

const TIME_RESOLUTION: Duration = Duration::from_millis(20);

/// The results of a run that are needed to recognize a [`Symptom`].
pub(super) struct RunResult {
    pub(super) checks: Vec<CheckResult>,
    pub(super) summary: RunSummary,
    /// The number of simulated events, including those of the recovery phase.
    cost: u64,
    /// Some steps of the scripted part in order, each with its time.
    times: Vec<(Step, Instant)>,
    duplicates: u64,
    /// The client summary, which is empty if the run did not collect one.
    client_summary: ClientSummary,
    /// The verdict, which is empty without a client summary.
    verdict: Verdict,
}

/// The options of a run.
#[derive(Clone, Copy)]
pub(super) struct RunConfig<'a> {
    /// The guarantee to evaluate, or the check to evaluate as if the expectation named it.
    /// The scenario's own
    /// expectation is ignored.
    pub(super) forced_check: Option<&'a str>,
    pub(super) keeps_client_summary: bool,
    /// Whether the run has a recovery phase. Only the scripted part counts toward a limit.
    pub(super) recovers: bool,
}

impl RunConfig<'_> {
    /// Runs a scenario to its end on the current thread.
    pub(super) fn run_to_end(self, scenario: &Scenario, seed: u64) -> RunResult {
        self.run_with_limit(Attempt { seed, ..Attempt::new(scenario) })
            .expect("no run can exceed u64::MAX events")
    }

    /// Like [`RunConfig::run_to_end`], but returns `None` as soon as the run exceeds its limit.
    fn run_with_limit(mut self, attempt: Attempt<'_>) -> Option<RunResult> {
        let Attempt { scenario, seed, limit, forks } = attempt;
        let scenario = &*scenario.for_seed(seed);
        let mut guarantees = scenario.guarantees();
        guarantees.named = self.forced_check.map(str::to_owned).into_iter().collect();
        let mut checks = Checks::new(guarantees);
        checks.set_tolerances(scenario.tolerances());
        for required in resolved(scenario).required() {
            if Some(required.name) == self.forced_check {
                require(&mut checks, required);
                self.keeps_client_summary = true;
                self.recovers = true;
            }
        }
        if self.keeps_client_summary {
            checks.enable_client_summary();
        }
        let (mut times, mut next_time) = (Vec::new(), 0);
        let mut observe = |event: &Event, _| {
            checks.observe(event);
            if event.at.0 >= next_time {
                times.push((event.step, event.at));
                next_time = event.at.0 + TIME_RESOLUTION.0;
            }
        };
        let mut session = match forks {
            Some(forks) => forks.start(scenario, seed, &mut observe),
            None => Session::new(scenario, &RunOptions::from_seed(seed)),
        };
        let mut is_running = true;
        while is_running {
            is_running = session.turn(&mut observe);
            let world = session.world();
            if u64::from(world.next_step().0) > limit
                || world.turns() > limit.saturating_mul(TURNS_PER_EVENT)
            {
                return None;
            }
        }
        let summary = session.summary();
        let mut cost = summary.events;
        if self.recovers {
            cost += recover(session, scenario, seed, &mut checks, None);
        }
        let duplicates = checks.duplicate_records();
        let Some(client_summary) = checks.client_summary() else {
            let (client_summary, verdict) = Default::default();
            return Some(RunResult {
                checks: checks.finish(),
                summary,
                cost,
                times,
                duplicates,
                client_summary,
                verdict,
            });
        };
        let results = (checks, Vec::new(), client_summary);
        let Outcome { checks, summary, account, verdict, .. } =
            Outcome::from_checks(scenario, (seed, summary), results, ServiceCode::Provided(&[]));
        Some(RunResult {
            checks,
            summary,
            cost,
            times,
            duplicates,
            client_summary: account.unwrap_or_default(),
            verdict,
        })
    }
}

impl RunResult {
    pub(super) fn violation(&self, check: &str) -> Option<&CheckResult> {
        self.checks.iter().find(|result| result.name == check && result.status == Status::Violated)
    }

    /// Returns a time soon after a step of the scripted part.
    fn time_after(&self, step: Step) -> Option<Duration> {
        let later = self.times.iter().find(|(next, _)| *next > step);
        Some(later.map_or(self.summary.simulated, |(_, at)| at.since(Instant::ZERO)))
    }

    /// Returns the failure of the rule `skipped` or `leaderless`.
    fn rule_failure(&self, rule: &str) -> Option<&FailureReason> {
        let is_harm = |it: &&FailureReason| {
            matches!(it.kind, FailureKind::SkippedRecords | FailureKind::NoLeader)
        };
        self.verdict.failures.iter().filter(is_harm).find(|failure| failure.check == rule)
    }

    /// Returns the reason for the first skip that a failure reports.
    fn skip_cause(&self, failure: &FailureReason) -> Option<SkipCause> {
        let reader = self.client_summary.readers.iter().find(|it| it.name == failure.subject)?;
        Some(reader.skipped.iter().find(|skip| skip.step == failure.step)?.cause)
    }

    /// Returns the findings that a check reports, starting with the one that a replay follows.
    fn findings(&self, check: &'static str) -> impl Iterator<Item = FindingKind> {
        let findings =
            self.verdict.findings().into_iter().filter(move |it| it.checks.contains(&check));
        findings.map(move |finding| {
            let losses = &self.client_summary.health.losses;
            let loss = losses.iter().find(|loss| loss.subject() == finding.subject);
            FindingKind { check, harm: finding.harm, loss_cause: loss.and_then(|loss| loss.cause) }
        })
    }

    /// Returns the longest wait of each kind for each client.
    fn waits(&self) -> Vec<(WaitingClient, Span)> {
        let producers = self.client_summary.producers.iter().flat_map(|producer| {
            let writes = std::cmp::max_by_key(
                producer.partition_without_writes,
                producer.without_writes,
                |span| span.length,
            );
            [
                (WaitingClient::Sends(producer.client.clone()), producer.without_sends),
                (WaitingClient::Writes(producer.client.clone()), writes),
            ]
        });
        let consumers =
            self.client_summary.readers.iter().map(|consumer| {
                (WaitingClient::Reads(consumer.name.clone()), consumer.without_reads)
            });
        producers.chain(consumers).collect()
    }

    fn longest_wait(&self, waiter: &WaitingClient) -> Span {
        self.waits()
            .into_iter()
            .find(|(other, _)| other == waiter)
            .map(|(_, span)| span)
            .unwrap_or_default()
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
    impact: Option<ClientImpact>,
    /// Whether only the recovery phase shows the failure.
    pub(super) recovers: bool,
}

struct Violation {
    check: String,
    kind: Option<ViolationKind>,
    /// Whether the check is violated only if an expectation names it, because the settings do not
    /// guarantee the property or because a known Kafka bug is the cause. Otherwise, the guarantee
    /// must still apply in the shrunk scenario.
    is_forced: bool,
    known_bug: Option<KnownKafkaBug>,
}

/// The parts of a finding that do not depend on the size of the run. A finding with another harm or
/// another cause would need another fix.
#[derive(PartialEq, Eq)]
struct FindingKind {
    check: &'static str,
    harm: Harm,
    loss_cause: Option<LossCause>,
}

/// An effect on clients, which need not violate any check.
enum ClientImpact {
    /// An acknowledged record is lost.
    Lost,
    /// The finding that a command follows.
    Finding(FindingKind),
    /// A rule of the verdict fails. If a consumer has skipped records, it did so for this reason.
    FailsRule(&'static str, Option<SkipCause>),
    /// A record that was sent with `acks=0` is lost.
    LostUnacknowledged,
    /// A consumer skips an acknowledged record.
    Skipped,
    Duplicated,
    Reprocessed,
    Stalled(ObservedWait),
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
    /// Whether the client makes progress again. A client that recovers must not be replaced with
    /// one that is stuck forever.
    recovers: bool,
    /// The length of the client's longest wait in the original run without its faults.
    without_faults: Duration,
    /// Whether any client waits for `length` in the original run without its faults.
    any_waits_without_faults: bool,
}

impl Symptom {
    /// Runs the original scenario. Returns how the run meets `goal`, if it does, and the run's
    /// measurements.
    pub(super) fn find(scenario: &Scenario, seed: u64, goal: &Goal) -> Option<(Self, Measurement)> {
        Self::find_in(scenario, seed, goal, false)
            .or_else(|| Self::find_in(scenario, seed, goal, true))
    }

    fn find_in(
        scenario: &Scenario,
        seed: u64,
        goal: &Goal,
        recovers: bool,
    ) -> Option<(Self, Measurement)> {
        let run_result = RunConfig { forced_check: None, keeps_client_summary: true, recovers }
            .run_to_end(scenario, seed);
        let violation = |run_result: &RunResult, is_forced: bool| {
            let result = run_result.violation(goal.check()?)?;
            Some(Violation {
                check: result.name.to_owned(),
                kind: result.kind,
                is_forced,
                known_bug: result.known,
            })
        };
        let forced_run = LazyCell::new(|| {
            RunConfig { forced_check: goal.check(), keeps_client_summary: true, recovers }
                .run_to_end(scenario, seed)
        });
        let forced_violation = || violation(&forced_run, true);
        let first = |impacts: [ClientImpact; 2]| {
            impacts.into_iter().find(|impact| impact.occurs_in(&run_result))
        };
        let (violation, impact) = match goal {
            Goal::Violated(name) => match run_result.rule_failure(name) {
                Some(failure) => (
                    None,
                    Some(ClientImpact::FailsRule(failure.check, run_result.skip_cause(failure))),
                ),
                None => {
                    let followed = followed_check(scenario).filter(|check| check == name);
                    let finding = followed.and_then(|check| {
                        let is_forced =
                            scenario.listed_checks().contains(check) || requires(scenario, check);
                        let run: &RunResult = if is_forced { &forced_run } else { &run_result };
                        run.findings(check).next()
                    });
                    (
                        violation(&run_result, false).or_else(forced_violation),
                        finding.map(ClientImpact::Finding),
                    )
                }
            },
            Goal::Lost if ClientImpact::Lost.occurs_in(&run_result) => {
                (violation(&run_result, false), Some(ClientImpact::Lost))
            }
            Goal::Lost => match violation(&run_result, false).or_else(forced_violation) {
                Some(violation) => (Some(violation), None),
                None => (None, first([ClientImpact::LostUnacknowledged, ClientImpact::Skipped])),
            },
            Goal::Twice => (None, first([ClientImpact::Duplicated, ClientImpact::Reprocessed])),
            // The phase would only prolong a wait.
            Goal::Waited(_) if recovers => (None, None),
            Goal::Waited(length) => (
                None,
                ObservedWait::find(scenario, seed, &run_result, (*length).max(WAIT_MIN))
                    .map(ClientImpact::Stalled),
            ),
        };
        let is_forced = violation.as_ref().is_some_and(|it| it.is_forced);
        let symptom = (violation.is_some() || impact.is_some()).then_some(Self {
            violation,
            impact,
            recovers,
        })?;
        let measurement =
            symptom.measure(scenario, if is_forced { &forced_run } else { &run_result });
        Some((symptom, measurement))
    }

    /// Runs a candidate scenario. Returns the run's measurements if the run shows the symptom within
    /// its limit. Also returns the number of the run's events.
    pub(super) fn test(&self, attempt: Attempt<'_>) -> (Option<Measurement>, u64) {
        let Attempt { scenario, seed, limit, .. } = attempt;
        let forced_check = self
            .violation
            .as_ref()
            .filter(|violation| violation.is_forced)
            .map(|violation| violation.check.as_str());
        let run = RunConfig {
            forced_check,
            keeps_client_summary: self.impact.is_some(),
            recovers: self.recovers,
        };
        let Some(run_result) = run.run_with_limit(attempt) else {
            return (None, limit);
        };
        let mut cost = run_result.cost;
        let mut is_reproduced =
            self.violation.as_ref().is_none_or(|violation| violation.occurs_in(&run_result))
                && self.impact.as_ref().is_none_or(|impact| impact.occurs_in(&run_result));
        // An edit such as removing a producer can itself make a client wait, so a second run
        // verifies that the faults are the cause.
        if let Some(wait) = self.wait().filter(|wait| is_reproduced && wait.needs_faults()) {
            let control = run_without_faults(scenario, seed);
            cost += control.summary.events;
            is_reproduced = wait.is_absent_from(&control);
        }
        (is_reproduced.then(|| self.measure(scenario, &run_result)), cost)
    }

    fn measure(&self, scenario: &Scenario, run_result: &RunResult) -> Measurement {
        let violation = self.violation.as_ref().and_then(|it| run_result.violation(&it.check));
        Measurement {
            failed_at: violation.and_then(|it| run_result.time_after(it.step?)),
            ..Measurement::from_run(scenario, &run_result.summary)
        }
    }

    fn wait(&self) -> Option<&ObservedWait> {
        if let Some(ClientImpact::Stalled(wait)) = &self.impact { Some(wait) } else { None }
    }

    /// If the symptom is a wait that the faults do not cause, returns the length of the wait in a
    /// run without the faults.
    pub(super) fn wait_without_faults(&self) -> Option<Duration> {
        self.wait().filter(|wait| !wait.needs_faults()).map(|wait| wait.without_faults)
    }

    /// Describes the effect on clients in `run_result`. Returns `None` if the symptom is only a
    /// violation.
    pub(super) fn describe(&self, run_result: &RunResult) -> Option<String> {
        let text = match self.impact.as_ref()? {
            ClientImpact::FailsRule(rule, _) => &run_result.rule_failure(rule)?.detail,
            ClientImpact::Finding(_) => return None,
            ClientImpact::Lost => "An acknowledged record is lost.",
            ClientImpact::LostUnacknowledged => "A record that was sent with acks=0 is lost.",
            ClientImpact::Skipped => "A consumer skips an acknowledged record.",
            ClientImpact::Duplicated => "A record is stored more than once.",
            ClientImpact::Reprocessed => "A record is consumed more than once.",
            ClientImpact::Stalled(ObservedWait {
                waiter:
                    WaitingClient::Sends(name)
                    | WaitingClient::Writes(name)
                    | WaitingClient::Reads(name),
                ..
            }) => {
                let mut client_summary = run_result.client_summary.clone();
                client_summary.producers.retain(|producer| producer.client == *name);
                client_summary.readers.retain(|consumer| consumer.name == *name);
                return client_summary.longest_wait().map(|(_, text)| text);
            }
        };
        Some(text.to_owned())
    }
}

impl Violation {
    fn occurs_in(&self, run_result: &RunResult) -> bool {
        run_result.violation(&self.check).is_some_and(|result| {
            result.kind == self.kind && (!self.is_forced || result.known == self.known_bug)
        })
    }
}

impl ClientImpact {
    fn occurs_in(&self, run_result: &RunResult) -> bool {
        let ClientSummary { producers, readers: consumers, .. } = &run_result.client_summary;
        match self {
            Self::Lost => run_result.client_summary.lost_records() > 0,
            Self::Finding(kind) => run_result.findings(kind.check).any(|other| other == *kind),
            Self::FailsRule(rule, cause) => run_result
                .rule_failure(rule)
                .is_some_and(|failure| run_result.skip_cause(failure) == *cause),
            Self::LostUnacknowledged => producers
                .iter()
                .any(|producer| producer.never_stored + producer.stored_and_lost > 0),
            Self::Skipped => consumers
                .iter()
                .any(|consumer| !consumer.passed_over.is_empty() || consumer.never_processed > 0),
            Self::Duplicated => run_result.duplicates > 0,
            Self::Reprocessed => run_result.client_summary.reread_records() > 0,
            Self::Stalled(wait) => {
                let span = run_result.longest_wait(&wait.waiter);
                span.length >= wait.length && (!wait.recovers || run_result.has_ended(span))
            }
        }
    }
}

impl ObservedWait {
    /// Selects the longest wait that the faults cause. If the faults cause none, selects the
    /// longest wait that occurs without them.
    fn find(
        scenario: &Scenario,
        seed: u64,
        run_result: &RunResult,
        length: Duration,
    ) -> Option<Self> {
        let mut waits = run_result.waits();
        waits.retain(|(_, span)| span.length >= length);
        waits.stable_sort_by_key(|(_, span)| std::cmp::Reverse(span.length));
        let longest = waits.first()?;
        let control = run_without_faults(scenario, seed);
        let (waiter, recovers) =
            match waits.iter().find(|(waiter, _)| control.longest_wait(waiter).length < length) {
                Some((waiter, span)) => (waiter.clone(), run_result.has_ended(*span)),
                None => (longest.0.clone(), control.has_ended(control.longest_wait(&longest.0))),
            };
        let without_faults = control.longest_wait(&waiter).length;
        Some(Self {
            waiter,
            length,
            recovers,
            without_faults,
            any_waits_without_faults: control.has_wait(length),
        })
    }

    fn needs_faults(&self) -> bool {
        self.without_faults < self.length
    }

    /// Returns whether the wait is gone in `control`, which is a run without faults. A wait that
    /// falls just short of `length` does not count as gone, because the faults would then only
    /// prolong a wait with a different cause.
    fn is_absent_from(&self, control: &RunResult) -> bool {
        let allowed = self.without_faults.max(Duration(self.length.0 / 2));
        control.longest_wait(&self.waiter).length <= allowed
            && (self.any_waits_without_faults || !control.has_wait(self.length))
    }
}

fn run_without_faults(scenario: &Scenario, seed: u64) -> RunResult {
    let control =
        Scenario { faults: Vec::new(), chaos: None, ..scenario.for_seed(seed).into_owned() };
    RunConfig { forced_check: None, keeps_client_summary: true, recovers: false }
        .run_to_end(&control, seed)
}
