//! Runs a scenario with services for one or more seeds and checks what happened to the records.
//!
//! The verdict applies both the rules of `tribunal test` and the rules of any other run of a
//! scenario.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::ops::{ControlFlow, Range, RangeBounds};
use std::panic::Location;
use std::sync::Once;

use super::dependency::{Definitions, Topics};
use super::host::{self, Programs, ServiceExit, ServiceRun};
use super::program::ProgramExit;
use super::{Env, Service, ServiceReturn};
use crate::check::Harm;
use crate::check::client_summary::applications::{Applications, Findings};
use crate::check::{ClientSummary, CustomCheck, CustomCheckSet};
use crate::client::service::{SENDS_PER_CLIENT, ServiceSetup};
use crate::event::{ClientFact, ConnectionNumber, Event, Fact, WorldFact};
use crate::ids::{ProcessId, SendId};
use crate::scenario::internal::{Effect, Fault, Selector};
use crate::scenario::{Role, Scenario, ServiceSpec};
use crate::sim::host::RunOptions;
use crate::time::{Duration, Instant};
use crate::trace::Recorder;
use crate::trial::PanicGuard;
use crate::trial::batch::{Batch, Failure, FailureKey};
use crate::trial::checks_for;
use crate::trial::diagnosis::Diagnosis;
use crate::trial::explore::seed_range;
use crate::trial::explore::{Plan, explore};
use crate::trial::verdict::{Finding, Requirements, ServiceCode};
use crate::trial::{Outcome, test_output};

/// The default time that services are given to finish their work after the scenario ends.
/// [`ServiceTrial::settling`] overrides this value.
const SETTLE_TIME: Duration = Duration::from_secs(10);
/// The default time that a service has to return after a shutdown signal, which is also the default
/// in Kubernetes.
const GRACE_PERIOD: Duration = Duration::from_secs(30);
/// The maximum number of trace files to write for the failing runs of a batch.
const TRACES_MAX: usize = 10;
/// The maximum number of warnings to print for a batch.
const WARNINGS_MAX: usize = 5;
/// The check name that is reported when a service itself fails.
const SERVICE_CHECK: &str = "service";

/// A test that consists of one or more services and the results that they must produce. To test it
/// under a fault model, pass it to [`Trial::with_services`](crate::Trial::with_services).
#[derive(Clone, Debug)]
pub struct ServiceTrial {
    services: Vec<Service>,
    requirements: Requirements,
    settle_time: Duration,
    grace_period: Duration,
    dependencies: Definitions,
}

/// The result of running services with one seed.
#[derive(Debug)]
pub struct ServiceOutcome {
    /// The verdict, events, counters and check results, as for a run without services.
    pub outcome: Outcome,
    /// A summary of what happened to the records.
    pub findings: Findings,
    /// The failures that were found. The list is empty if the run passed.
    pub failures: Vec<Failure>,
    /// The kind of each entry in `failures`, in the same order.
    pub failure_kinds: Vec<Harm>,
}

impl ServiceOutcome {
    /// Returns the incidents of this run of `scenario`. Each incident names a service and what it
    /// did.
    #[must_use]
    pub fn diagnosis(&self, scenario: &Scenario) -> Diagnosis {
        Diagnosis::from_outcome(scenario, &self.outcome)
    }
}

impl ServiceTrial {
    pub(super) fn new(service: Service) -> Self {
        let (requirements, dependencies) = (Requirements::default(), Definitions::default());
        Self {
            services: vec![service],
            requirements,
            settle_time: SETTLE_TIME,
            grace_period: GRACE_PERIOD,
            dependencies,
        }
    }

    /// Adds another service to the test.
    #[must_use]
    pub fn and<F, R>(mut self, name: &str, program: F) -> Self
    where
        F: Fn(Env) -> R + Send + Sync + 'static,
        R: Future<Output: ServiceReturn> + 'static,
    {
        self.services.push(Service::new(name, program));
        self
    }

    /// Adds a [`Dependency`](super::Dependency), such as a fake database, whose state survives
    /// crashes. `initial` creates the state for each run, and a service obtains the dependency from
    /// [`Env::dependency`].
    ///
    /// To inject faults into the dependency, declare it in the scenario's `[[services]]`.
    #[must_use]
    pub fn dependency<T: Send + 'static>(
        mut self,
        name: &str,
        initial: impl Fn() -> T + Send + Sync + 'static,
    ) -> Self {
        self.dependencies.add(name, initial);
        self
    }

    /// Calls `check` at the end of each run with the state of a dependency and the records in the
    /// topics. The run fails if `check` returns an error or panics.
    ///
    /// # Panics
    ///
    /// Panics if [`ServiceTrial::dependency`] has not added a dependency with this name and type.
    #[must_use]
    pub fn check_state<T: Send + 'static, R: ServiceReturn>(
        mut self,
        name: &str,
        check: impl Fn(&T, &Topics<'_>) -> R + Send + Sync + 'static,
    ) -> Self {
        self.dependencies.add_check(name, check);
        self
    }

    /// Sets how long a service may take to return after [`Env::shutdown_signal`] has completed. A
    /// service that takes longer is killed, and the verdict has a warning. The default is 30
    /// seconds.
    #[must_use]
    pub fn grace_period(mut self, time: Duration) -> Self {
        self.grace_period = time;
        self
    }

    /// Returns the names of the services and the dependencies.
    fn names(&self) -> impl Iterator<Item = &str> {
        self.services.iter().map(|service| service.name.as_str()).chain(self.dependencies.names())
    }

    /// Requires exactly one record in the topic `to` for each record in the topic `from`. Records
    /// are matched by key, or by value if they have no key.
    #[must_use]
    pub fn each(self, from: &str, to: &str) -> Self {
        Self { requirements: self.requirements.each(from, to), ..self }
    }

    /// Requires `topic` to contain exactly `records` records at the end of the run. No other check
    /// can detect records that a service never sent.
    #[must_use]
    pub fn count(self, topic: &str, records: u64) -> Self {
        Self { requirements: self.requirements.count(topic, records), ..self }
    }

    /// Allows a kind of problem that would otherwise fail the test, in the same way as
    /// `tribunal test --allow`.
    ///
    /// [`Harm::ALLOW_NAMES`] lists the valid names. If `reprocessed` is allowed,
    /// [`ServiceTrial::each`] accepts several output records for one input record.
    ///
    /// # Panics
    ///
    /// Panics if `problem` is not a valid name.
    #[must_use]
    pub fn allow(self, problem: &str) -> Self {
        let Some(problem) = Harm::from_allow_name(problem) else {
            panic!("cannot allow `{problem}`: expected one of {}", Harm::ALLOW_NAMES.join(", "));
        };
        Self { requirements: self.requirements.allow(problem), ..self }
    }

    /// Sets how long the run continues after the scenario ends, so that services can finish their
    /// work. The scenario's producers send no new records during this time. The default is 10
    /// seconds.
    #[must_use]
    pub fn settling(mut self, time: impl Into<Duration>) -> Self {
        self.settle_time = time.into();
        self
    }

    /// Runs the services with one seed and records the events.
    #[must_use]
    pub fn run(&self, scenario: &Scenario, seed: u64) -> ServiceOutcome {
        self.run_one(scenario, seed, true, None)
    }

    /// Runs the services with every seed in `seeds`, using all cores. For the first ten failing
    /// seeds, the failure details include a `tribunal watch` command that opens the run's trace at
    /// the failure.
    #[must_use]
    #[track_caller]
    pub fn run_seeds(&self, scenario: &Scenario, seeds: impl RangeBounds<u64>) -> Batch {
        self.with_traces(scenario, self.evaluate_seeds(scenario, seed_range(seeds)))
    }

    /// Like [`ServiceTrial::run_seeds`], but also runs a custom check. See
    /// [`Trial::with_check`](crate::Trial::with_check) for an example.
    #[must_use]
    #[track_caller]
    pub fn run_seeds_with<C: CustomCheck>(
        &self,
        scenario: &Scenario,
        seeds: impl RangeBounds<u64>,
        check: impl Fn() -> C + Sync,
    ) -> Batch {
        self.with_traces(
            scenario,
            self.evaluate_seeds_with(scenario, seed_range(seeds), || PanicGuard(Box::new(check()))),
        )
    }

    /// Like [`ServiceTrial::run_seeds`], but writes no trace files.
    pub(crate) fn evaluate_seeds(&self, scenario: &Scenario, seeds: Range<u64>) -> Batch {
        collect_outcomes(seeds, &|seed| self.run_one(scenario, seed, false, None))
    }

    /// Like [`ServiceTrial::run_seeds_with`], but writes no trace files.
    pub(crate) fn evaluate_seeds_with<C: CustomCheck>(
        &self,
        scenario: &Scenario,
        seeds: Range<u64>,
        check: impl Fn() -> C + Sync,
    ) -> Batch {
        collect_outcomes(seeds, &|seed| self.run_one(scenario, seed, false, Some(&mut check())))
    }

    /// Tests the services for determinism by running every seed twice. Each failure identifies the
    /// first event that differs between the two runs. The first differing event shows where a
    /// service used an input that the simulator does not control.
    #[must_use]
    pub fn verify(&self, scenario: &Scenario, seeds: impl RangeBounds<u64>) -> Vec<Failure> {
        let seeds = seed_range(seeds);
        if seeds.is_empty() {
            return vec![Failure::new(
                seeds.start,
                "seeds",
                "the seed range is empty, so nothing was tested",
            )];
        }
        seeds.filter_map(|seed| self.find_nondeterminism(scenario, seed)).collect()
    }

    fn find_nondeterminism(&self, scenario: &Scenario, seed: u64) -> Option<Failure> {
        let [first, second] = [(), ()].map(|()| self.run_one(scenario, seed, true, None).outcome);
        if first.hash == second.hash {
            return None;
        }
        let (events, second_events) = (first.events(), second.events());
        // If no pair of events differs, one trace is a prefix of the other, so the first run's last
        // event is reported.
        let mismatch = events
            .iter()
            .zip(second_events)
            .find(|(a, b)| a != b)
            .map_or(events.last(), |(a, _)| Some(a));
        let location = mismatch.zip(first.trace.as_ref()).map(|(event, trace)| {
            let (names, text) = (trace.names(), event.text(&trace.names(), &trace.events).words);
            format!("step {} ({}): {} {text}", event.step.0, event.at, names.process(event.process))
        });
        let detail = format!(
            "two runs with this seed diverge at {}. A service depends on an input that the \
             simulator does not control{}",
            location.unwrap_or_default(),
            missing_flags().map(|flags| format!(". {flags}")).unwrap_or_default()
        );
        Some(Failure { seed, check: "repeatable", detail })
    }

    /// Returns a copy of the scenario that has the seed's settings and includes every service. The
    /// copy runs longer than the original, by the time set with [`ServiceTrial::settling`].
    fn prepare_scenario(&self, scenario: &Scenario, seed: u64) -> Scenario {
        static ONCE: Once = Once::new();
        ONCE.call_once(|| {
            missing_flags().into_iter().for_each(|flags| eprintln!("tribunal: {flags}"));
        });
        // Choosing the settings of `[[vary]]` parses the scenario's text again, which would discard
        // the changes below.
        let mut scenario = Scenario { vary: Vec::new(), ..scenario.for_seed(seed).into_owned() };
        let end = Instant::ZERO.plus(scenario.duration);
        // The load ends at the original duration, because a service could not catch up with records
        // that arrive while it settles.
        for producer in &mut scenario.producers {
            producer.load.iter_mut().for_each(|load| load.until = load.until.min(end));
        }
        scenario.duration = scenario.duration.plus(self.settle_time);
        for name in self.names() {
            if scenario.services.iter().any(|existing| existing.setup.name == name) {
                continue;
            }
            assert!(
                !scenario.processes().iter().any(|(_, other)| *other == name),
                "the scenario already has a process named `{name}`; give the service a different \
                 name",
            );
            let clients = scenario
                .processes()
                .into_iter()
                .filter(|(process, _)| matches!(process, ProcessId::Client(_)));
            let number = u16::try_from(clients.count() + 1)
                .expect("a scenario has fewer than 65,535 clients");
            let setup = ServiceSetup {
                process: ProcessId::Client(number),
                name: name.to_owned(),
                bootstrap: scenario.cluster.initial_broker_ids().collect(),
                variants: scenario.variants,
            };
            scenario.services.push(ServiceSpec { setup, start: Instant::ZERO });
        }
        scenario
    }

    /// Returns a failure for each function whose service the scenario does not declare, if faults
    /// target another service. The function would run without any of these faults, which is
    /// probably the result of a misspelled name.
    fn undeclared(&self, scenario: &Scenario) -> Vec<Finding> {
        let is_target = |service: &&ServiceSpec| {
            scenario.faults.iter().any(|fault| targets_service(fault, service))
        };
        let Some(target) = scenario.services.iter().find(is_target) else { return Vec::new() };
        let undeclared = self.services.iter().filter(|service| {
            scenario.services.iter().all(|existing| existing.setup.name != service.name)
        });
        let failure = |Service { name, .. }: &Service| {
            let summary = format!(
                "the scenario does not declare the service `{name}`, and its faults target `{}` \
                 instead; correct the name or declare the service",
                target.setup.name
            );
            Finding::new(SERVICE_CHECK, Harm::UndeclaredService, summary).about(name)
        };
        undeclared.map(failure).collect()
    }

    /// Returns the text to append to a failure that is easy to misread in a test of services.
    fn hint(&self, failure: &Finding) -> &'static str {
        let is_one_of_several = self.services.len() > 1
            && self.services.iter().any(|service| service.name == failure.about);
        match failure.allowance() {
            Some(Harm::Unread) => {
                "; a record counts as unread until its group has committed the record's offset"
            }
            Some(Harm::Idle) if is_one_of_several => {
                "; if the service is a standby, call `allow(\"idle\")`"
            }
            _ => "",
        }
    }

    pub(crate) fn run_one(
        &self,
        original: &Scenario,
        seed: u64,
        keep_trace: bool,
        custom_check: Option<&mut dyn CustomCheck>,
    ) -> ServiceOutcome {
        let mut checks = CustomCheckSet::default();
        if let Some(check) = custom_check {
            checks.add(Box::new(PanicGuard(check)));
        }
        self.run_checked(original, seed, keep_trace, checks)
    }

    fn run_checked(
        &self,
        original: &Scenario,
        seed: u64,
        keep_trace: bool,
        mut custom: CustomCheckSet<'_>,
    ) -> ServiceOutcome {
        let scenario = &self.prepare_scenario(original, seed);
        let mut applications = Applications::from_checks(checks_for(scenario));
        for service in &scenario.services {
            applications.register_client(&service.setup.name, service.setup.process);
        }

        let (mut recorder, mut senders) = (Recorder::new(keep_trace), ProducerNumbers::default());
        let mut observe = |event: &Event, source: &'static Location<'static>| {
            recorder.observe(event, source);
            applications.observe_with_all(event, senders.number_for(event), &mut custom);
        };
        let dependencies = self.dependencies.instantiate(scenario);
        let programs = Programs {
            services: self.services.clone(),
            dependencies: dependencies.clone(),
            grace_period: self.grace_period,
        };
        let ServiceRun { summary, exits: exited, stuck, warnings } =
            host::run(scenario, &RunOptions::from_seed(seed), programs, &mut observe);
        let checks = applications.checks();
        let (findings, client_summary) =
            (applications.findings(checks.names()), applications.summary());
        let exited: Vec<_> =
            exited.iter().filter_map(|exited| exit_failure(exited, &client_summary)).collect();
        let functions: Vec<&str> = self.names().collect();
        let custom = custom.finish(checks);
        let mut outcome = Outcome::from_checks(
            scenario,
            (seed, summary),
            (checks.clone(), custom, client_summary),
            ServiceCode::Provided(&functions),
        );

        let mut verdict = std::mem::take(&mut outcome.verdict);
        verdict.add_service_records(
            scenario,
            (&applications, checks.names(), &findings),
            &self.requirements,
        );
        // A service that has failed leaves its work unfinished, so its failure is the cause of the
        // others.
        verdict.dismiss(|idle| {
            idle.allowance() == Some(Harm::Idle)
                && exited.iter().any(|exit| exit.about == idle.about)
        });
        for failure in verdict.problems_mut() {
            let hint = self.hint(failure);
            failure.detail += hint;
        }
        verdict.warnings.extend(warnings);
        // A stuck service may still hold the lock on a dependency's state.
        if stuck.is_none() {
            self.dependencies.evaluate(
                &dependencies,
                &Topics::new(&applications, scenario),
                &mut verdict,
            );
        }
        for failure in self.undeclared(original).into_iter().chain(exited).rev() {
            verdict.fail_first(failure);
        }
        if let Some(name) = stuck {
            // The run was abandoned partway, so every other failure could be an effect of the
            // missing events.
            let summary = format!(
                "`{name}` ran for 10 s without yielding, which blocks the whole simulation; look \
                 for a busy loop, or for a thread that sleeps or waits for a lock or a channel"
            );
            verdict.dismiss(|_| true);
            verdict
                .fail_first(Finding::new(SERVICE_CHECK, Harm::ServiceStuck, summary).about(&name));
        }
        let failure = |reason: &Finding| {
            (Failure { seed, check: reason.check, detail: reason.detail.clone() }, reason.harm)
        };
        let (failures, failure_kinds) = verdict.failures().into_iter().map(failure).unzip();
        // The outcome has no scenario, because the scenario alone cannot reproduce the run without
        // the service functions.
        let outcome = Outcome {
            hash: recorder.hash(),
            trace: keep_trace
                .then(|| tribunal_core::internal::stamp(recorder.into_trace(), original)),
            ..outcome.with_verdict(verdict)
        };
        ServiceOutcome { outcome, findings, failures, failure_kinds }
    }

    /// Reruns the first failing seeds to write their traces, and appends a `tribunal watch` command
    /// to each of their failures.
    #[track_caller]
    fn with_traces(&self, scenario: &Scenario, mut batch: Batch) -> Batch {
        let caller = Location::caller();
        let can_be_rerun = batch
            .failures_with_kinds()
            .filter(|(_, kind)| kind.is_none_or(FailureKey::can_be_rerun));
        let seeds: BTreeSet<u64> = can_be_rerun.map(|(failure, _)| failure.seed).collect();
        for seed in seeds.into_iter().take(TRACES_MAX) {
            let Outcome { trace: Some(mut trace), verdict, .. } = self.run(scenario, seed).outcome
            else {
                continue;
            };
            tribunal_core::internal::hide_service_values(scenario, &mut trace);
            let file = test_output::file(caller, &format!("{}-{seed}", scenario.name), "trace");
            let Some(file) = file.filter(|file| trace.write(file).is_ok()) else { continue };
            for failure in batch.failures.iter_mut().filter(|failure| failure.seed == seed) {
                let reason = verdict.failures().into_iter().find(|reason| {
                    reason.check == failure.check && reason.detail == failure.detail
                });
                failure.detail += &format!(
                    "\n  {}",
                    test_output::watch_command(&file, reason.and_then(|reason| reason.step))
                );
            }
        }
        batch
    }
}

impl crate::trial::Services for ServiceTrial {
    fn run_with(
        &self,
        scenario: &Scenario,
        seed: u64,
        checks: CustomCheckSet<'_>,
        keeps_trace: bool,
    ) -> Outcome {
        self.run_checked(scenario, seed, keeps_trace, checks).outcome
    }
}

/// Calls the given closure once per seed, combines the outcomes, and prints the first distinct
/// warnings.
fn collect_outcomes(seeds: Range<u64>, run_seed: &(dyn Fn(u64) -> ServiceOutcome + Sync)) -> Batch {
    let (mut batch, mut printed) = (Batch::default(), BTreeSet::new());
    explore(&Plan::from_seeds(seeds.clone()), run_seed, |_, run_result| {
        // A batch holds no verdicts, so these notes would otherwise be lost.
        let verdict = &run_result.outcome.verdict;
        for warning in verdict.warnings.iter().map(String::as_str).chain(verdict.doubts()) {
            if printed.len() < WARNINGS_MAX && printed.insert(warning.to_owned()) {
                // Unlike the output of `eprintln!`, this line is shown even if the test passes.
                writeln!(std::io::stderr(), "tribunal: warning: {warning}").ok();
            }
        }
        batch.add(&Batch::from_outcome(&run_result.outcome));
        ControlFlow::Continue(())
    });
    let untested = batch.take_untested();
    batch.add(&untested);
    batch.require_seeds(seeds.start);
    batch.sort();
    batch
}

/// Returns whether a fault names a service.
fn targets_service(fault: &Fault, service: &ServiceSpec) -> bool {
    let is_service = |target: &Selector| match target {
        Selector::Process(process) => *process == service.setup.process,
        Selector::Role(Role::Clients(processes)) => processes.contains(&service.setup.process),
        Selector::Role(_) | Selector::ExternalMembers(_) => false,
    };
    fault.action.selectors().any(is_service)
        || matches!(
            &fault.action.effect,
            Effect::Response { response } if response.clients.contains(&service.setup.name)
        )
}

/// Numbers the producers of a run. Records have no defined order across the producers of one
/// service, or across the incarnations of one producer.
#[derive(Default)]
struct ProducerNumbers {
    /// The number of each producer that is alive, by process and by the producer's index in its
    /// process.
    alive: BTreeMap<(ProcessId, u32), u32>,
    count: u32,
}

impl ProducerNumbers {
    /// Returns the producer that an event belongs to.
    fn number_for(&mut self, event: &Event) -> ConnectionNumber {
        match &event.fact {
            Fact::Client(ClientFact::SendInvoked { send: SendId(send), .. }) => ConnectionNumber(
                *self.alive.entry((event.process, send / SENDS_PER_CLIENT)).or_insert_with(|| {
                    self.count += 1;
                    self.count
                }),
            ),
            Fact::World(WorldFact::ProcessStarted { .. }) => {
                self.alive.retain(|(process, _), _| *process != event.process);
                ConnectionNumber::default()
            }
            _ => ConnectionNumber::default(),
        }
    }
}

/// Returns the failure for a service that panicked or returned an error. Returning normally is not
/// a failure, because the service may have finished its work.
fn exit_failure(exited: &ServiceExit, client_summary: &ClientSummary) -> Option<Finding> {
    let ServiceExit { service, at, exit } = exited;
    let (kind, summary) = match exit {
        ProgramExit::Returned => return None,
        ProgramExit::Failed(error) => {
            (Harm::ServiceError, format!("`{service}` returned an error at {at}: {error}"))
        }
        ProgramExit::Panicked(message) => {
            (Harm::ServicePanicked, format!("`{service}` panicked at {at}: {message}"))
        }
    };
    let step =
        client_summary.activity.halts.iter().find(|halt| halt.at == *at).map(|halt| halt.step);
    Some(Finding::new(SERVICE_CHECK, kind, summary).about(service).at(step))
}

/// Returns a warning if this build lacks a compiler flag that services need for determinism. The
/// warning explains how to add the flag.
fn missing_flags() -> Option<String> {
    let missing = [
        (
            !cfg!(all(madsim, feature = "madsim")),
            "madsim",
            "the system clock, random numbers and `HashMap` iteration order",
        ),
        (
            !cfg!(tokio_unstable),
            "tokio_unstable",
            "the polling order of `select!` and the timing of `spawn_blocking`",
        ),
    ];
    let missing: Vec<_> = missing.into_iter().filter(|(is_missing, ..)| *is_missing).collect();
    let flags: Vec<String> =
        missing.iter().map(|(_, flag, _)| format!("\"--cfg\", \"{flag}\"")).collect();
    let effects: Vec<&str> = missing.iter().map(|(.., effects)| *effects).collect();
    (!missing.is_empty()).then(|| {
        format!(
            "{} may differ between runs with the same seed. To fix this, add `rustflags = [{}]` \
             under `[build]` in .cargo/config.toml",
            effects.join(", and "),
            flags.join(", ")
        )
    })
}
