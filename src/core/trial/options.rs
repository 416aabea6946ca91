//! The [`Trial`] builder, which configures how a scenario is run.

use std::collections::BTreeSet;
use std::ops::{ControlFlow, RangeBounds};

use super::Outcome;
use super::batch::Batch;
use super::evaluation::{EndedRun, seal};
use super::explore::{Plan, Shard, explore, seed_range};
use super::property::{PanicGuard, Predicate, Property, PropertyCheck, PropertyResult, Quantifier};
use super::search::SearchOptions;
use super::simulation::Simulation;
use super::verdict::Verdict;
use super::whole_test::{report_limits, report_weaknesses};
use crate::check::{CustomCheck, CustomCheckSet, KnownKafkaBug, RunState};
use crate::coverage::Coverage;
use crate::event::Event;
use crate::scenario::Scenario;
use crate::sim::host::{self, HostKind, Observer, RunOptions, Session};
use crate::trace::Recorder;
use crate::trace::fingerprint::RunDigest;
use crate::trial::checks_for;
use tribunal_checks::internal::{RequiredGuarantee, requiring};
use tribunal_sim::internal::Forks;

/// The definition of a custom check, from which each run creates an instance.
enum CheckDefinition<'a> {
    Factory(Box<dyn Fn() -> Box<dyn CustomCheck + 'a> + Sync + 'a>),
    Property(&'static str, Quantifier, Box<Predicate<'a>>),
    Guarantee(RequiredGuarantee),
}

impl CheckDefinition<'_> {
    fn property_name(&self) -> Option<&'static str> {
        match self {
            Self::Factory(_) => None,
            Self::Property(name, ..) | Self::Guarantee(RequiredGuarantee { name, .. }) => {
                Some(name)
            }
        }
    }
}

/// The services that [`Trial::with_services`] runs. `tribunal::service` returns such a value.
pub trait Services: Sync {
    #[doc(hidden)]
    fn run_with(
        &self,
        scenario: &Scenario,
        seed: u64,
        checks: CustomCheckSet<'_>,
        keeps_trace: bool,
    ) -> Outcome;
}

/// What a trial adds to each run of a scenario.
pub(super) trait CheckSource: Sync {
    fn new_checks(&self) -> CustomCheckSet<'_>;
    /// Returns the names of the properties about the end of a run.
    fn final_properties(&self) -> Vec<&'static str>;
    /// Allows the failures that an accepted Kafka bug has caused.
    fn accept(&self, outcome: Outcome) -> Outcome;
    /// Returns `None` if the trial has no services.
    fn run_services(&self, scenario: &Scenario, seed: u64, keeps_trace: bool) -> Option<Outcome>;
}

impl CheckSource for Trial<'_> {
    fn final_properties(&self) -> Vec<&'static str> {
        let names = self.checks.iter().filter_map(|check| match check {
            CheckDefinition::Property(_, Quantifier::AtEnd, _) | CheckDefinition::Guarantee(_) => {
                check.property_name()
            }
            _ => None,
        });
        names.collect()
    }

    fn accept(&self, mut outcome: Outcome) -> Outcome {
        if self.accepted_bugs.is_empty() {
            return outcome;
        }
        let mut verdict = std::mem::take(&mut outcome.verdict);
        verdict.accept(&self.accepted_bugs);
        outcome.with_verdict(verdict)
    }

    fn run_services(&self, scenario: &Scenario, seed: u64, keeps_trace: bool) -> Option<Outcome> {
        Some(self.accept(self.services.as_ref()?.run_with(
            scenario,
            seed,
            self.new_checks(),
            keeps_trace,
        )))
    }

    fn new_checks(&self) -> CustomCheckSet<'_> {
        let required = self.checks.iter().filter_map(|check| match check {
            CheckDefinition::Guarantee(required) => Some(required.clone()),
            _ => None,
        });
        let mut checks = requiring(required.collect());
        for definition in &self.checks {
            match definition {
                CheckDefinition::Guarantee(_) => {}
                CheckDefinition::Factory(new_check) => {
                    checks.add(Box::new(PanicGuard(new_check())));
                }
                CheckDefinition::Property(name, quantifier, predicate) => {
                    checks.add(Box::new(PropertyCheck {
                        name,
                        quantifier: *quantifier,
                        predicate: &**predicate,
                        cases: 0,
                    }));
                }
            }
        }
        checks
    }
}

/// A test of a scenario: its properties, and the way in which faults are searched.
///
/// State properties with [`require`](Self::require), [`at_end`](Self::at_end) or
/// [`always`](Self::always), and then call [`check_random`](Self::check_random) or
/// [`check_exhaustive`](Self::check_exhaustive). [`run`](Self::run) and
/// [`run_seeds`](Self::run_seeds) inject only the scenario's own faults. Kafka's guarantees are
/// checked in every run. Inside `proptest!`, call [`check`](Self::check).
#[must_use]
pub struct Trial<'a> {
    pub(super) scenario: &'a Scenario,
    host: HostKind,
    keeps_trace: bool,
    keeps_client_summary: bool,
    is_condensed: bool,
    pub(crate) recovers: bool,
    /// Whether the custom checks also see the first step of the recovery phase.
    examines_recovery: bool,
    /// The forks of earlier runs that differ from this trial's runs only in their faults.
    forks: Option<&'a Forks>,
    checks: Vec<CheckDefinition<'a>>,
    pub(super) search: SearchOptions,
    accepted_bugs: Vec<KnownKafkaBug>,
    pub(super) services: Option<Box<dyn Services + 'a>>,
}

impl<'a> Trial<'a> {
    pub fn new(scenario: &'a Scenario) -> Self {
        Self {
            scenario,
            host: HostKind::Plain,
            keeps_trace: true,
            keeps_client_summary: false,
            is_condensed: false,
            recovers: true,
            examines_recovery: false,
            forks: None,
            checks: Vec::new(),
            search: SearchOptions::default(),
            accepted_bugs: Vec::new(),
            services: None,
        }
    }

    /// Adds a ready-made property, such as `Property::no_duplicates("orders")`.
    pub fn require(self, Property(mut required): Property) -> Self {
        // The same property can be required of several topics.
        let base = required.name;
        let taken = self.final_properties();
        for number in 2.. {
            if !taken.contains(&required.name) {
                break;
            }
            required.name = format!("{base}-{number}").leak();
        }
        self.with_named(required.name, CheckDefinition::Guarantee(required))
    }

    /// Accepts the violations that a known bug of Apache Kafka causes, such as `idempotent-duplicates`. A
    /// failure names the bug if this method would accept it.
    ///
    /// The bug must explain all [`Offenders`](super::Offenders) of a property, so a closure that returns
    /// only a `bool` or a message still fails.
    ///
    /// # Panics
    ///
    /// Panics if no known bug has this name.
    #[track_caller]
    pub fn accept_known_bug(mut self, name: &str) -> Self {
        let short = |bug: &KnownKafkaBug| bug.scenario_name().trim_start_matches("found/");
        let wanted = format!("found/{}", name.trim_start_matches("found/"));
        let is_named = |bug: &&KnownKafkaBug| bug.scenario_name() == wanted;
        let Some(bug) = KnownKafkaBug::ALL.iter().find(is_named) else {
            let names = Vec::from_iter(KnownKafkaBug::ALL.iter().map(short)).join(", ");
            panic!("`{name}` is not a known Kafka bug: expected one of {names}");
        };
        self.accepted_bugs.push(*bug);
        self
    }

    /// Runs your own services in every run (feature `service`). Faults hit a service if the scenario
    /// declares it with [`service`](crate::ScenarioBuilder::service).
    ///
    /// A service cannot be forked, so each random case has one burst of faults and ends after the
    /// service's settling time, and [`Trial::check_exhaustive`] and [`Trial::start`] are unavailable.
    pub fn with_services(self, services: impl Services + 'a) -> Self {
        Self { services: Some(Box::new(services)), ..self }
    }

    /// Selects the host that executes the run. All hosts produce the same events. The default is
    /// [`HostKind::Plain`].
    pub fn host(self, host: HostKind) -> Self {
        Self { host, ..self }
    }

    pub(super) fn examining_recovery(self) -> Self {
        Self { examines_recovery: true, ..self }
    }

    pub(super) fn with_forks(self, forks: Option<&'a Forks>) -> Self {
        Self { forks, ..self }
    }

    /// Sets whether [`Trial::run`] records the events in its outcome. The default is `true`. Batch
    /// runs never record events.
    pub fn keep_trace(self, keeps_trace: bool) -> Self {
        Self { keeps_trace, ..self }
    }

    /// Adds a [client summary](crate::check::ClientSummary) to the outcome.
    pub fn with_client_summary(self) -> Self {
        Self { keeps_client_summary: true, ..self }
    }

    /// Sets whether a batch keeps only the worst of the runs that did not fail (see
    /// [`Batch::condense`]), so that the memory of a search does not grow with its seeds. The
    /// default is `false`.
    pub fn condensed(self, is_condensed: bool) -> Self {
        Self { is_condensed, ..self }
    }

    /// Adds a custom check. `new_check` creates a fresh instance of the check for each run.
    ///
    /// The check observes the run as it happens and can see which records are committed. The
    /// results of all custom checks follow those of the built-in checks in [`Outcome::checks`]. A
    /// panic in the check counts as a violation.
    ///
    /// ```
    /// use tribunal::{ClientFact, CustomCheck, Duration, Event, Fact, RunState, Scenario, Trial};
    ///
    /// /// Checks that consumers read only committed records, which survive a failover.
    /// #[derive(Default)]
    /// struct ReadsAreSafe {
    ///     reads: u64,
    /// }
    ///
    /// impl CustomCheck for ReadsAreSafe {
    ///     fn name(&self) -> &'static str {
    ///         "reads-are-safe"
    ///     }
    ///
    ///     fn after(&mut self, event: &Event, state: RunState<'_>) -> Result<(), String> {
    ///         let Fact::Client(ClientFact::PollReturned { poll }) = &event.fact else {
    ///             return Ok(());
    ///         };
    ///         self.reads += 1;
    ///         let end = state.committed_end(poll.partition);
    ///         if poll.position <= end {
    ///             Ok(())
    ///         } else {
    ///             Err(format!("a consumer read past the committed end offset {end}"))
    ///         }
    ///     }
    ///
    ///     fn cases(&self) -> u64 {
    ///         self.reads
    ///     }
    /// }
    ///
    /// let scenario = Scenario::builder("orders")
    ///     .duration(Duration::from_secs(20))
    ///     .topic("orders", |topic| topic.replication_factor(3))
    ///     .producer("p1", "orders", |producer| producer.records_per_second(50))
    ///     .consumer("c1", |consumer| {
    ///         consumer
    ///             .group("billing")
    ///             .subscribe(["orders"])
    ///             .config("auto.offset.reset", "earliest")
    ///     })
    ///     .fault(|fault| {
    ///         fault
    ///             .at(Duration::from_secs(2))
    ///             .crash("leader(orders-0)")
    ///             .restart_after(Duration::from_secs(1))
    ///     })
    ///     .build()?;
    /// let batch = Trial::new(&scenario).with_check(ReadsAreSafe::default).run_seeds(0..20);
    /// assert_eq!(batch.failures, []);
    /// # Ok::<(), tribunal::ScenarioError>(())
    /// ```
    ///
    /// A batch also fails if none of its runs exercises the custom check, because the check has
    /// then tested nothing.
    pub fn with_check<C: CustomCheck + 'a>(
        mut self,
        new_check: impl Fn() -> C + Sync + 'a,
    ) -> Self {
        self.checks.push(CheckDefinition::Factory(Box::new(move || Box::new(new_check()))));
        self
    }

    /// Adds a property that must hold after every change of a record, a partition or a process.
    ///
    /// A test fails if the property never sees a record of the topics that it reads, because it has
    /// then tested nothing.
    pub fn always<R: PropertyResult>(
        self,
        name: &'static str,
        property: impl Fn(RunState<'_>) -> R + Sync + 'a,
    ) -> Self {
        self.with_property(
            name,
            Quantifier::Always,
            Box::new(move |run| property(run).into_offenders()),
        )
    }

    /// Adds a property that must hold at the end of every run. It is evaluated in the recovery
    /// phase, once the cluster has recovered, every send has completed and the consumers have caught
    /// up.
    pub fn at_end<R: PropertyResult>(
        self,
        name: &'static str,
        property: impl Fn(RunState<'_>) -> R + Sync + 'a,
    ) -> Self {
        self.with_property(
            name,
            Quantifier::AtEnd,
            Box::new(move |run| property(run).into_offenders()),
        )
    }

    /// Adds a condition that must be true at some point in at least one run of the test. Use it to
    /// verify that the test reaches the situation that it is meant for.
    pub fn sometimes(
        self,
        name: &'static str,
        condition: impl Fn(RunState<'_>) -> bool + Sync + 'a,
    ) -> Self {
        self.with_property(
            name,
            Quantifier::Sometimes,
            Box::new(move |run| condition(run).into_offenders()),
        )
    }

    fn with_property(
        self,
        name: &'static str,
        quantifier: Quantifier,
        predicate: Box<Predicate<'a>>,
    ) -> Self {
        self.examining_recovery()
            .with_named(name, CheckDefinition::Property(name, quantifier, predicate))
    }

    fn with_named(mut self, name: &str, definition: CheckDefinition<'a>) -> Self {
        let is_taken = |other: &CheckDefinition<'_>| other.property_name() == Some(name);
        let is_unique =
            crate::check::check_info(name).is_none() && !self.checks.iter().any(is_taken);
        assert!(
            is_unique,
            "`{name}` is already the name of a built-in check or another property; choose a \
             different name"
        );
        self.checks.push(definition);
        self
    }

    /// Returns whether the trial or its scenario states a property.
    pub(super) fn has_properties(&self) -> bool {
        self.checks.iter().any(|it| it.property_name().is_some())
            || !self.scenario.required.is_empty()
    }

    pub(super) fn check_source(&self) -> Option<&dyn CheckSource> {
        let is_plain =
            self.checks.is_empty() && self.accepted_bugs.is_empty() && self.services.is_none();
        if is_plain { None } else { Some(self) }
    }

    /// Starts a run that the caller drives step by step, with this trial's properties and custom
    /// checks.
    ///
    /// # Panics
    ///
    /// Panics if the trial has services.
    pub fn start(&self, seed: u64) -> Simulation<'_> {
        assert!(self.services.is_none(), "a trial with services cannot be driven step by step");
        Simulation::with_checks(self.scenario, seed, self.check_source())
    }

    /// Runs the scenario with one seed and evaluates the checks.
    #[must_use]
    pub fn run(&self, seed: u64) -> Outcome {
        self.run_services(self.scenario, seed, self.keeps_trace)
            .unwrap_or_else(|| self.accept(self.run_with_checks(seed, self.new_checks())))
    }

    /// Like [`Trial::run`], but uses a custom check instance that the caller provides.
    #[doc(hidden)]
    pub fn run_checked(&self, seed: u64, custom_check: Option<&mut dyn CustomCheck>) -> Outcome {
        let mut checks = CustomCheckSet::default();
        if let Some(check) = custom_check {
            checks.add(Box::new(PanicGuard(check)));
        }
        self.run_with_checks(seed, checks)
    }

    pub(super) fn run_with_checks(&self, seed: u64, custom_checks: CustomCheckSet<'_>) -> Outcome {
        self.run_observed(seed, custom_checks, |_| {})
    }

    pub(super) fn run_observed(
        &self,
        seed: u64,
        custom_checks: CustomCheckSet<'_>,
        mut observe: impl FnMut(&Event),
    ) -> Outcome {
        let mut recorder = Recorder::new(self.keeps_trace);
        let outcome = self.run_and_evaluate(
            self.scenario,
            seed,
            custom_checks,
            self.keeps_trace,
            &mut |event, source| {
                recorder.observe(event, source);
                observe(event);
            },
        );
        Outcome {
            hash: recorder.hash(),
            account: outcome.account.filter(|_| self.keeps_client_summary),
            trace: self
                .keeps_trace
                .then(|| seal(recorder.into_trace(), self.scenario, &outcome.verdict)),
            scenario: self.keeps_trace.then(|| Box::new(self.scenario.clone())),
            ..outcome
        }
    }

    /// Runs the scenario with every seed in `seeds`, using all cores, and returns the combined
    /// results. An empty range is a failure, because it tests nothing.
    #[must_use]
    pub fn run_seeds(&self, seeds: impl RangeBounds<u64>) -> Batch {
        super::test_output::note_slow_build();
        let plan = Plan::from_seeds(seed_range(seeds));
        let mut batch =
            self.run_plan(&plan, &BTreeSet::new(), &mut |_, _| ControlFlow::Continue(()));
        batch.require_seeds(plan.seeds.start);
        if batch.failed == 0 && self.has_properties() {
            report_limits(Verdict::from_batch(&batch).not_tested);
            let first = self.run(plan.seeds.start).verdict;
            report_weaknesses(first.guarantees.weaknesses.values());
        }
        batch
    }

    /// Runs every seed in `plan` that is not already in `done`.
    ///
    /// After each run, `after_each` receives the combined results so far and the results of that
    /// run alone. The callback can stop the search by returning `ControlFlow::Break`.
    pub fn run_plan(
        &self,
        plan: &Plan,
        done: &BTreeSet<u64>,
        after_each: &mut dyn FnMut(&Batch, &Batch) -> ControlFlow<()>,
    ) -> Batch {
        let mut batch =
            self.run_plan_with_digests(plan, done, |batch, last, _| after_each(batch, last));
        if done.is_empty() && plan.shard == Shard::WHOLE {
            batch.require_evidence();
        }
        batch
    }

    /// Like [`Trial::run_plan`], but `after_each` also receives the digest of the run. A failure of
    /// the whole search has no digest.
    #[doc(hidden)]
    pub fn run_plan_with_digests(
        &self,
        plan: &Plan,
        done: &BTreeSet<u64>,
        mut after_each: impl FnMut(&Batch, &Batch, Option<RunDigest>) -> ControlFlow<()>,
    ) -> Batch {
        let mut batch = Batch::default();
        let run_seed = |seed| (!done.contains(&seed)).then(|| self.run_in_batch(seed));
        explore(plan, run_seed, |_, outcome| {
            let Some((outcome, digest)) = outcome else { return ControlFlow::Continue(()) };
            let last = Batch::from_outcome(&outcome);
            batch.add(&last);
            if self.is_condensed {
                batch.condense();
            }
            after_each(&batch, &last, Some(digest))
        });
        // Other shards and earlier runs of a resumed search may have exercised what these runs did
        // not.
        let untested = batch.take_untested();
        if untested.failed > 0 && done.is_empty() && plan.shard == Shard::WHOLE {
            batch.add(&untested);
            let _ = after_each(&batch, &untested, None);
        }
        batch.sort();
        batch
    }

    /// Runs one seed of a batch with a client summary and coverage tracking. Batches do not use the
    /// event hash, so it is not computed.
    fn run_in_batch(&self, seed: u64) -> (Outcome, RunDigest) {
        let (mut coverage, mut digest) = (Coverage::default(), RunDigest::default());
        let outcome = self.run_services(self.scenario, seed, false).unwrap_or_else(|| {
            let record: Observer<'_> = &mut |event, _| {
                coverage.observe(event);
                digest.observe(event);
            };
            self.accept(self.run_and_evaluate(
                self.scenario,
                seed,
                self.new_checks(),
                false,
                record,
            ))
        });
        (Outcome { marks: coverage.reached().collect(), ..outcome }, digest)
    }

    /// Runs a scenario, passes its events to `record` and evaluates it. Only with `records_recovery`
    /// can those events include the recovery phase. The caller fills in the outcome's hash and
    /// trace, so that batch runs can avoid computing them.
    pub(super) fn run_and_evaluate(
        &self,
        scenario: &Scenario,
        seed: u64,
        mut custom_checks: CustomCheckSet<'_>,
        records_recovery: bool,
        record: Observer<'_>,
    ) -> Outcome {
        let sampled = scenario.for_seed(seed);
        let mut checks = checks_for(&sampled);
        checks.enable_client_summary();
        let options = RunOptions { host: self.host, ..RunOptions::from_seed(seed) };
        let mut session = match self.forks.filter(|_| self.host == HostKind::Plain) {
            Some(forks) => {
                forks.start(scenario, seed, &mut *custom_checks.observer(&mut checks, record))
            }
            None => Session::new(scenario, &options),
        };
        let summary = if self.host == HostKind::Plain {
            session.run_to_end(&mut *custom_checks.observer(&mut checks, record))
        } else {
            // A madsim host keeps its processes, so the phase continues the identical plain run.
            if self.recovers {
                session.run_to_end(&mut |_, _| {});
            }
            host::run(scenario, &options, &mut *custom_checks.observer(&mut checks, record))
        };
        let session = self.recovers.then_some(session);
        let mut custom_results = Vec::new();
        if !self.examines_recovery {
            custom_results = std::mem::take(&mut custom_checks).finish(&checks);
        }
        let run = EndedRun { scenario: &sampled, seed, summary, checks, custom_results, session };
        run.conclude_with(custom_checks, if records_recovery { Some(record) } else { None }).0
    }
}

/// Returns a trial whose runs end with their scripted part. Grades and comparisons of hashes do not
/// depend on the recovery phase.
pub fn scripted_trial(scenario: &Scenario) -> Trial<'_> {
    Trial { recovers: false, ..Trial::new(scenario) }
}
