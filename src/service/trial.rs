//! Runs a scenario with services for one or more seeds and checks what happened to the records.
//!
//! The checks are the same as in `tribunal test`. Every acknowledged record must be stored exactly once and in order, and must be
//! consumed. Every transaction must complete. A test can also require one output record for each input record. The scenario's own
//! checks apply too, as in any other run.

use std::ops::{ControlFlow, Range};
use std::panic::Location;
use std::sync::Once;

use super::host::{self, Ended};
use super::program::ProgramEnd;
use super::{Ending, Env, Service};
use crate::check::account::applications::{Applications, Findings, Mismatch};
use crate::check::{CustomCheck, Watched};
use crate::client::service::{SENDS_PER_CLIENT, ServiceSetup};
use crate::config::nearest;
use crate::event::{ClientFact, ConnectionNumber, Event, Fact, counted};
use crate::ids::{BrokerId, ProcessId, SendId};
use crate::scenario::{Scenario, ServiceSpec};
use crate::sim::host::RunOptions;
use crate::time::{Duration, Instant};
use crate::trace::Recorder;
use crate::trial::batch::{Batch, Failure, FailureKind, check_failure, has_own_case};
use crate::trial::explore::{Plan, explore};
use crate::trial::{Outcome, failures, judge, miscounts, output_folder};

/// The default time that services are given to finish their work after the scenario ends. [`ServiceTrial::settling`] overrides this
/// value.
const SETTLING: Duration = Duration::from_secs(10);
/// The maximum number of trace files to write for the failing runs of a batch.
const TRACES_MAX: usize = 3;
/// The check name that is reported when a service itself fails.
const SERVICE: &str = "service";

/// A test that consists of one or more services and the results that they must produce.
#[derive(Clone, Debug)]
pub struct ServiceTrial {
    services: Vec<Service>,
    /// The pairs of input and output topics. Each input record must produce one output record.
    each: Vec<(String, String)>,
    /// The expected number of records in each listed topic.
    counts: Vec<(String, u64)>,
    allowed: Vec<String>,
    settling: Duration,
}

/// The result of running services with one seed.
#[derive(Debug)]
pub struct ServiceOutcome {
    /// The events, counters and check results, as for a run without services.
    pub outcome: Outcome,
    /// A summary of what happened to the records.
    pub findings: Findings,
    /// The failures that were found. The list is empty if the run passed.
    pub failures: Vec<Failure>,
    /// The kind of each entry in `failures`, in the same order.
    pub failure_kinds: Vec<FailureKind>,
}

impl ServiceTrial {
    pub(super) fn new(service: Service) -> Self {
        Self { services: vec![service], each: Vec::new(), counts: Vec::new(), allowed: Vec::new(), settling: SETTLING }
    }

    /// Adds another service to the test.
    #[must_use]
    pub fn and<F, R>(mut self, name: &str, program: F) -> Self
    where
        F: Fn(Env) -> R + Send + Sync + 'static,
        R: Future<Output: Ending> + 'static,
    {
        self.services.push(Service::new(name, program));
        self
    }

    /// Requires exactly one record in the topic `to` for each record in the topic `from`. Records are matched by key, or by value
    /// if they have no key.
    #[must_use]
    pub fn each(mut self, from: &str, to: &str) -> Self {
        self.each.push((from.to_owned(), to.to_owned()));
        self
    }

    /// Requires `topic` to contain exactly `records` records at the end of the run. No other check can detect records that a
    /// service never sent.
    #[must_use]
    pub fn count(mut self, topic: &str, records: u64) -> Self {
        self.counts.push((topic.to_owned(), records));
        self
    }

    /// Allows a result that would otherwise fail the test, in the same way as `tribunal test --allow`.
    ///
    /// The valid results are `lost`, `duplicates`, `reordered`, `scattered`, `unread`, `open` and `reprocessed`. If `reprocessed`
    /// is allowed, [`ServiceTrial::each`] accepts several output records for one input record.
    ///
    /// # Panics
    ///
    /// Panics if `result` is not a valid result name.
    #[must_use]
    pub fn allow(mut self, result: &str) -> Self {
        // Each pair holds a result's documented name and its name in `Failure::check`. Both names are accepted.
        const RESULTS: [(&str, &str); 7] = [
            ("lost", "lost"),
            ("duplicates", "doubled"),
            ("reordered", "disorder"),
            ("scattered", "scattered"),
            ("unread", "unread"),
            ("open", "open"),
            ("reprocessed", "again"),
        ];
        let Some((_, check)) = RESULTS.into_iter().find(|(name, check)| [*name, *check].contains(&result)) else {
            panic!("cannot allow `{result}`: expected one of {}", RESULTS.map(|(name, _)| name).join(", "));
        };
        self.allowed.push(check.to_owned());
        self
    }

    /// Sets how long the run continues after the scenario ends, so that services can finish their work. The scenario's producers
    /// send no new records during this time. The default is 10 seconds.
    #[must_use]
    pub fn settling(mut self, time: Duration) -> Self {
        self.settling = time;
        self
    }

    /// Runs the services with one seed and records the events.
    #[must_use]
    pub fn run(&self, scenario: &Scenario, seed: u64) -> ServiceOutcome {
        self.run_one(&self.prepared(scenario), seed, true, None)
    }

    /// Runs the services with every seed in `seeds`, using all cores. For the first three failing seeds, the failure details
    /// include a `tribunal watch` command that opens the run's trace.
    #[must_use]
    pub fn run_seeds(&self, scenario: &Scenario, seeds: Range<u64>) -> Batch {
        self.with_traces(scenario, self.judge_seeds(scenario, seeds))
    }

    /// Like [`ServiceTrial::run_seeds`], but also runs a custom check. See [`Trial::with_check`](crate::Trial::with_check) for an
    /// example.
    #[must_use]
    pub fn run_seeds_with<C: CustomCheck>(&self, scenario: &Scenario, seeds: Range<u64>, check: impl Fn() -> C + Sync) -> Batch {
        self.with_traces(scenario, self.judge_seeds_with(scenario, seeds, check))
    }

    /// Like [`ServiceTrial::run_seeds`], but writes no trace files.
    pub(crate) fn judge_seeds(&self, scenario: &Scenario, seeds: Range<u64>) -> Batch {
        let scenario = self.prepared(scenario);
        gather(seeds, None, &|seed| self.run_one(&scenario, seed, false, None))
    }

    /// Like [`ServiceTrial::run_seeds_with`], but writes no trace files.
    pub(crate) fn judge_seeds_with<C: CustomCheck>(
        &self,
        scenario: &Scenario,
        seeds: Range<u64>,
        check: impl Fn() -> C + Sync,
    ) -> Batch {
        let scenario = self.prepared(scenario);
        gather(seeds, Some(check().name()), &|seed| self.run_one(&scenario, seed, false, Some(&mut check())))
    }

    /// Tests the services for determinism by running every seed twice. Each failure identifies the first event that differs between
    /// the two runs. The first differing event shows where a service used an input that the simulator does not control.
    #[must_use]
    pub fn verify(&self, scenario: &Scenario, seeds: Range<u64>) -> Vec<Failure> {
        let scenario = self.prepared(scenario);
        seeds.filter_map(|seed| self.difference(&scenario, seed)).collect()
    }

    fn difference(&self, scenario: &Scenario, seed: u64) -> Option<Failure> {
        let [first, second] = [(), ()].map(|()| self.run_one(scenario, seed, true, None).outcome);
        if first.hash == second.hash {
            return None;
        }
        let (events, others) = (first.events(), second.events());
        let differs = events.iter().zip(others).find(|(one, other)| one != other).map_or(events.last(), |(one, _)| Some(one));
        let place = differs.zip(first.trace.as_ref()).map(|(event, trace)| {
            let (names, text) = (trace.names(), event.text(&trace.names(), &trace.events).words);
            format!("step {} ({}): {} {text}", event.step.0, event.at, names.process(event.process))
        });
        let detail = format!(
            "two runs with this seed diverge at {}. A service depends on an input that the simulator does not control{}",
            place.unwrap_or_default(),
            missing_flags().map(|flags| format!(". {flags}")).unwrap_or_default()
        );
        Some(Failure { seed, check: "repeatable", detail })
    }

    /// Returns a copy of the scenario that includes every service. The copy runs longer than the original, by the time set with
    /// [`ServiceTrial::settling`].
    fn prepared(&self, scenario: &Scenario) -> Scenario {
        static ONCE: Once = Once::new();
        ONCE.call_once(|| missing_flags().into_iter().for_each(|flags| eprintln!("tribunal: {flags}")));
        let mut scenario = scenario.clone();
        let end = Instant::ZERO.plus(scenario.duration);
        for producer in &mut scenario.producers {
            producer.load.iter_mut().for_each(|load| load.until = load.until.min(end));
        }
        scenario.duration = scenario.duration.plus(self.settling);
        for service in &self.services {
            if scenario.services.iter().any(|known| known.setup.name == service.name) {
                continue;
            }
            assert!(
                !scenario.processes().iter().any(|(_, name)| *name == service.name),
                "the scenario already has a process named `{}`; give the service a different name",
                service.name
            );
            let clients = scenario.processes().into_iter().filter(|(process, _)| matches!(process, ProcessId::Client(_)));
            let number = u16::try_from(clients.count() + 1).expect("a scenario has fewer than 65,535 clients");
            let setup = ServiceSetup {
                process: ProcessId::Client(number),
                name: service.name.clone(),
                bootstrap: (1..=scenario.cluster.brokers).map(BrokerId).collect(),
                variants: scenario.variants,
            };
            scenario.services.push(ServiceSpec { setup, start: Instant::ZERO });
        }
        scenario
    }

    fn run_one(&self, scenario: &Scenario, seed: u64, keep_trace: bool, own: Option<&mut dyn CustomCheck>) -> ServiceOutcome {
        let mut applications = Applications::judged_by(scenario.promises());
        for service in &scenario.services {
            applications.admit(&service.setup.name, service.setup.process);
        }
        let mut own = own.map(Watched::new);
        let mut recorder = Recorder::new(keep_trace);
        let mut observe = |event: &Event, source: &'static Location<'static>| {
            recorder.observe(event, source);
            applications.observe_with(event, sender(event), own.as_mut());
        };
        let ran = host::run(scenario, &RunOptions::of(seed), &self.services, &mut observe);
        let names = applications.checks().names().clone();
        let findings = applications.findings(&names);
        let mut failed = self.complaints(&findings, &applications, seed);
        failed.extend(ran.ended.iter().filter_map(|ended| failure(ended, seed)));
        if let Some(name) = &ran.stuck {
            let detail = format!(
                "`{name}` ran for 10 s without yielding, which blocks the whole simulation; look for a busy loop or a \
                 blocking call"
            );
            failed = vec![(Failure { seed, check: SERVICE, detail }, FailureKind::ServiceStuck)];
        }
        let (counts, idle_times, account) = {
            let checks = applications.checks();
            (*checks.counts(), checks.idle_times(), checks.account())
        };
        let (lost_records, stored_again) = (applications.checks().lost_records(), applications.checks().stored_again());
        let own = own.map(|own| own.finish(applications.checks()));
        let mut checks = applications.finish();
        checks.extend(own);
        if ran.stuck.is_none() {
            failed.extend(failures(scenario, &checks).map(|check| check_failure(seed, check)));
        }
        let met = judge(scenario, &checks, &counts);
        let miscounts = miscounts(scenario, &counts);
        let hash = recorder.hash();
        let outcome = Outcome {
            seed,
            summary: ran.summary,
            hash,
            checks,
            counts,
            lost_records,
            stored_again,
            idle_times,
            account,
            trace: keep_trace.then(|| recorder.into_trace()),
            // The scenario alone cannot reproduce this run, because it does not contain the service functions.
            scenario: None,
            met,
            miscounts,
            marks: Vec::new(),
            warnings: Vec::new(),
        };
        let (failures, failure_kinds) = failed.into_iter().unzip();
        ServiceOutcome { outcome, findings, failures, failure_kinds }
    }

    fn complaints(&self, findings: &Findings, applications: &Applications, seed: u64) -> Vec<(Failure, FailureKind)> {
        let is_allowed = |word: &str| self.allowed.iter().any(|allowed| allowed == word);
        let complaints = findings.complaints().into_iter().filter(|(word, _)| !is_allowed(word));
        let mut failed = Vec::new();
        let mut fail = |check, (kind, detail)| failed.push((Failure { seed, check, detail }, kind));
        for (check, sentence) in complaints {
            let detail = format!("{sentence} ({})", findings.details(check).join("; "));
            fail(check, (FailureKind::Violation(check.to_owned()), detail));
        }
        let names = applications.checks().names();
        let unknown = |topic: &String| {
            let is_known = names.topics().any(|(_, known)| known == topic);
            let near = nearest(topic, names.topics().map(|(_, known)| known)).map(|near| format!(" (did you mean `{near}`?)"));
            (!is_known).then(|| (FailureKind::UnknownTopic, format!("there is no topic `{topic}`{}", near.unwrap_or_default())))
        };
        for (topic, wanted) in &self.counts {
            let records = applications.count(names, topic);
            if records != *wanted {
                let detail = format!("expected {} in `{topic}`, but found {records}", counted(*wanted, "record"));
                fail("count", unknown(topic).unwrap_or((FailureKind::WrongCount(topic.clone()), detail)));
            }
        }
        for (from, to) in &self.each {
            if let Some(unknown) = unknown(from).or_else(|| unknown(to)) {
                fail("each", unknown);
                continue;
            }
            let (input, output) = (applications.records(names, from), applications.records(names, to));
            let may_repeat = is_allowed("again");
            if let Some(mismatch) = input.first_mismatch(&output, may_repeat) {
                let (kind, found) = describe_mismatch(&mismatch, from);
                let one = if may_repeat { "at least one" } else { "one" };
                let mut detail = format!("expected {one} record in `{to}` for each record in `{from}`, but {found}");
                let compared = input.compare(&output);
                let repeated = if may_repeat { 0 } else { compared.repeated.len() };
                if compared.missing.len() + repeated + compared.unknown.len() > 1 {
                    detail = format!("{detail}. In total: {}", compared.differences(may_repeat).join("; "));
                }
                fail("each", (kind, detail));
            }
        }
        failed
    }

    /// Reruns the first few failing seeds to write their traces, and appends a `tribunal watch` command to each failure.
    fn with_traces(&self, scenario: &Scenario, mut batch: Batch) -> Batch {
        let mut written: Vec<(u64, String)> = Vec::new();
        let can_be_rerun: Vec<bool> =
            batch.failures_with_kinds().map(|(_, kind)| kind.is_none_or(FailureKind::can_be_rerun)).collect();
        for (failure, can_be_rerun) in batch.failures.iter_mut().zip(can_be_rerun) {
            let is_known = written.iter().any(|(seed, _)| *seed == failure.seed);
            if !is_known && written.len() < TRACES_MAX && can_be_rerun {
                let ran = self.run(scenario, failure.seed);
                let path = output_folder().join(format!("{}-{}.trace", scenario.name, failure.seed));
                let is_written = std::fs::create_dir_all(output_folder()).is_ok()
                    && ran.outcome.trace.is_some_and(|trace| trace.write(&path).is_ok());
                written.extend(is_written.then(|| (failure.seed, path.display().to_string())));
            }
            if let Some((_, path)) = written.iter().find(|(seed, _)| *seed == failure.seed) {
                failure.detail = format!("{}\n  tribunal watch {path}", failure.detail);
            }
        }
        batch
    }
}

/// Calls the given closure once per seed and combines the outcomes. If the closure runs a custom check, the `own` argument gives
/// the name of that check.
fn gather(seeds: Range<u64>, own: Option<&'static str>, one: &(dyn Fn(u64) -> ServiceOutcome + Sync)) -> Batch {
    let mut batch = Batch::default();
    let (mut has_tested, mut has_own_cases) = (false, false);
    let first = seeds.start;
    explore(&Plan::of(seeds), one, |_, ran| {
        let Findings { written, groups, .. } = ran.findings;
        has_tested |= written > 0 || groups > 0 || !ran.failures.is_empty();
        has_own_cases |= own.is_some() && has_own_case(&ran.outcome);
        batch.seeds += 1;
        batch.failed += u64::from(!ran.failures.is_empty());
        batch.events += ran.outcome.summary.events;
        batch.turns += ran.outcome.summary.turns;
        ran.failures.into_iter().zip(ran.failure_kinds).for_each(|(failure, kind)| batch.add_failure(failure, kind));
        ControlFlow::Continue(())
    });
    batch.failures.sort_by_key(|failure| failure.seed);
    if batch.seeds > 0 && !has_tested {
        batch.add_untested(first, SERVICE, "no record was written and no consumer group was active");
    }
    if let Some(own) = own.filter(|_| batch.seeds > 0 && !has_own_cases) {
        batch.add_unexercised_check(first, own);
    }
    batch
}

/// Classifies a mismatch found by [`ServiceTrial::each`] and describes it with a clause such as ``key `k838` has 2``. `from` is the
/// input topic.
fn describe_mismatch(mismatch: &Mismatch, from: &str) -> (FailureKind, String) {
    let Mismatch { name, is_key, inputs, outputs } = mismatch;
    let subject = format!("{} `{name}`", if *is_key { "key" } else { "value" });
    let kind = if outputs < inputs { FailureKind::MissingOutput } else { FailureKind::DuplicateOutput };
    match (inputs, outputs) {
        (0, _) => (FailureKind::UnexpectedOutput, format!("{subject} does not occur in `{from}`")),
        (_, 0) => (kind, format!("{subject} has none")),
        (1, _) => (kind, format!("{subject} has {outputs}")),
        _ => (kind, format!("{subject} has {outputs} instead of {inputs}")),
    }
}

/// Identifies the producer that an event belongs to. Records from different producers in one service have no defined order.
fn sender(event: &Event) -> ConnectionNumber {
    let (ProcessId::Client(process), Fact::Client(ClientFact::SendInvoked { send: SendId(send), .. })) =
        (event.process, &event.fact)
    else {
        return ConnectionNumber::default();
    };
    ConnectionNumber(u32::from(process) << 8 | (send / SENDS_PER_CLIENT))
}

/// Returns the failure for a service that panicked or returned an error. Returning normally is not a failure, because the service
/// may have finished its work.
fn failure(ended: &Ended, seed: u64) -> Option<(Failure, FailureKind)> {
    let Ended { service, at, how } = ended;
    let (kind, detail) = match how {
        ProgramEnd::Returned => return None,
        ProgramEnd::Failed(error) => (FailureKind::ServiceError, format!("`{service}` returned an error at {at}: {error}")),
        ProgramEnd::Panicked(message) => (FailureKind::ServicePanicked, format!("`{service}` panicked at {at}: {message}")),
    };
    Some((Failure { seed, check: SERVICE, detail }, kind))
}

/// Returns a warning if this build lacks a compiler flag that services need for determinism. The warning explains how to add the
/// flag.
fn missing_flags() -> Option<String> {
    let missing = [
        (!cfg!(all(madsim, feature = "madsim")), "madsim", "the system clock, random numbers and `HashMap` iteration order"),
        (!cfg!(tokio_unstable), "tokio_unstable", "the polling order of `select!` and the timing of `spawn_blocking`"),
    ];
    let missing: Vec<_> = missing.into_iter().filter(|(is_missing, ..)| *is_missing).collect();
    let flags: Vec<String> = missing.iter().map(|(_, flag, _)| format!("\"--cfg\", \"{flag}\"")).collect();
    let what: Vec<&str> = missing.iter().map(|(.., what)| *what).collect();
    (!missing.is_empty()).then(|| {
        format!(
            "{} may differ between runs with the same seed. To fix this, add `rustflags = [{}]` under `[build]` in \
             .cargo/config.toml",
            what.join(", and "),
            flags.join(", ")
        )
    })
}
