//! The runner of `tribunal test`, which starts a cluster, runs an application against it, and
//! reports what happened to the application's records.
//!
//! A run calls [`TestPlan::begin`] for each cluster and then [`TestPlan::start_command`]. The
//! caller serves the clusters and the control port until the application exits, and finishes with
//! [`settle`] and [`TestPlan::judge`]. The caller owns each cluster's session, because the
//! program's shell also operates on it.

mod baseline;
mod expected;
mod json;
mod pair;
mod process;
mod report;
mod response_faults;
pub mod supervised;
mod user;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration as Wait;

use tribunal_core::check::Harm;
use tribunal_core::event::keys::one_line;
use tribunal_core::live::external_clients::Gateway;
use tribunal_core::live::{ClusterDefinition, Live};
use tribunal_core::scenario::Scenario;
use tribunal_core::time::{Duration, Instant, Timestamp};
use tribunal_core::trial::diagnosis::{Diagnosis, Trigger};
use tribunal_core::trial::verdict::{Finding, Requirements, Verdict};

use crate::application::{MonitoredHost, TopicRecords, diagnose};
use crate::control::ClusterControl;
use crate::control::port::Control;
use crate::limits::HOST_KEYS;
use crate::security::{ControlToken, MECHANISMS_KEY};
use crate::{Host, Listen, OpenCluster, SetupError, WakeHandle};
use response_faults::InjectedResponseFault;
use tribunal_core::trace::privacy::Values;

pub use expected::{ExpectedCount, ExpectedPairs, ExpectedValues, LastValues};
pub use pair::{combine_verdicts, topic_of};
pub use process::{ApplicationExit, ApplicationProcess, Interrupt};
pub use user::{Authentication, users_of};

/// The time for which the cluster keeps running after the application exits, so that in-flight
/// responses and replication can complete.
const SETTLING: Duration = Duration::from_millis(100);
/// The maximum delay between a trigger event and the fault that it triggers, when the test is
/// repeated with `--repeat`. The delay is long enough to span several client calls, but short
/// enough for the fault to fire before the application exits.
const LATER_MAX: Duration = Duration::from_millis(200);
/// The polling interval and the number of attempts when waiting for the remaining clients to
/// disconnect.
const FAREWELL: (Duration, u32) = (Duration::from_millis(50), 20);

/// The application, faults and requirements of a test. The fields correspond to the options of
/// `tribunal test`.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct TestPlan {
    /// The application's program and arguments.
    pub command: Vec<String>,
    /// The time after which the application is killed.
    pub timeout: Wait,
    /// Whether the application's output is redirected to standard error.
    pub is_quiet: bool,
    pub user: Authentication,
    /// The response faults, in the syntax of the scenario key `response`.
    pub response_faults: Vec<String>,
    pub allow: Vec<Harm>,
    pub count: Vec<ExpectedCount>,
    pub each: Vec<ExpectedPairs>,
    pub within: Option<Wait>,
    /// Whether a doubt or a warning fails the test.
    pub is_strict: bool,
    /// Whether reports and unrequested traces show the values of records.
    pub values: Values,
    /// The file in which the session is recorded.
    pub session: Option<PathBuf>,
}

/// The runner's state for one cluster while the application runs.
pub struct TestCluster {
    wake_handle: WakeHandle,
    responses: Vec<InjectedResponseFault>,
    /// The environment variables that tell the application how to connect. Each name starts with
    /// `KAFKA_`.
    variables: Vec<(&'static str, OsString)>,
    /// The credentials, if the cluster is secured.
    directory: Option<user::UserDirectory>,
}

/// The verdict for one cluster, or the combined verdict for two clusters.
#[non_exhaustive]
pub struct ClusterVerdict {
    pub verdict: Verdict,
    /// The text of the report that precedes the result line.
    pub rows: String,
    pub json: serde_json::Value,
}

/// The facts about a run that the cluster does not know.
struct RunFacts {
    seed: u64,
    end: ApplicationExit,
    elapsed: Wait,
    failure: Option<Finding>,
    /// Whether the test has outages of which none hit the application.
    has_missed_outages: bool,
    supervision: Option<Supervision>,
    diagnoses: bool,
    /// Every fault of a run that its seed repeats.
    trigger: Option<Vec<String>>,
}

/// What a run adds to its report if Tribunal starts the instances.
struct Supervision {
    /// The rows that replace the row about the command's exit.
    rows: Vec<(&'static str, String)>,
    /// An option that would accept the failure.
    option: Option<String>,
    /// Whether the report omits the totals and the problems that the test accepts.
    is_brief: bool,
    amendments: supervised::Amendments,
    /// The advice for output that does not match the test's options, if the run had no faults.
    mismatch: Option<String>,
}

/// The input records of an `--each` whose input topic is in the other cluster.
pub type InputElsewhere = (TopicRecords, ExpectedPairs);

/// Returns a variable's name for a specific cluster. For example, `KAFKA_BOOTSTRAP_SERVERS` becomes
/// `WEST_BOOTSTRAP_SERVERS` for the cluster `west`.
fn variable_of(cluster: &str, variable: &str) -> String {
    variable.replacen("KAFKA", &cluster.to_ascii_uppercase().replace('-', "_"), 1)
}

impl TestCluster {
    /// Returns the environment variables, with the name of `cluster` in place of the prefix
    /// `KAFKA`.
    pub fn variables_as(&self, cluster: &str) -> Vec<(String, OsString)> {
        self.variables
            .iter()
            .map(|(name, value)| (variable_of(cluster, name), value.clone()))
            .collect()
    }

    pub fn is_secured(&self) -> bool {
        self.directory.is_some()
    }
}

impl TestPlan {
    /// Starts a cluster and opens its brokers' ports. If there are two clusters, `connect` links
    /// this cluster to the other one.
    pub fn begin(
        &self,
        scenario: Option<&Scenario>,
        listen: Listen<'_>,
        (seed, now, head_start): (u64, Timestamp, Duration),
        connect: Option<impl FnOnce(&mut Host, Instant)>,
    ) -> Result<(TestCluster, Live, ClusterControl, OpenCluster), SetupError> {
        let is_paired = connect.is_some();
        let (cluster, _) = ClusterDefinition::served(scenario, now)?;
        let cluster = cluster.with_fault_delay(part_of(LATER_MAX, seed));
        let (cluster, directory) = self.user.apply(cluster, scenario)?;
        let mut live = Live::start_cluster(seed, cluster)?;
        // Faults are scheduled on the cluster's clock, so delaying the application's start makes
        // them fire earlier in its run.
        live.wait(head_start);
        if let Some(file) = &self.session {
            live.record_session(file).map_err(SetupError::new)?;
        }
        let (mut watched_by, started) = (None, live.now());
        let gateway = |mut host: Host| -> Box<dyn Gateway> {
            if let Some(connect) = connect {
                connect(&mut host, started);
            }
            let (watched, _) = MonitoredHost::new(host);
            watched_by = Some(watched.monitor());
            Box::new(watched)
        };
        let protection = directory.as_ref().map(|directory| &directory.protection);
        let (opened, protected) = crate::open_secured(&mut live, listen, protection, gateway)
            .map_err(|error| SetupError::new(error.to_string()))?;
        let monitor = watched_by.ok_or_else(|| {
            SetupError::new("internal error: the cluster started without an observer")
        })?;
        let cluster = scenario.filter(|_| is_paired).map_or("kafka", |scenario| &scenario.name);
        let mut control = ClusterControl::new(
            monitor,
            scenario.cloned(),
            &variable_of(cluster, "KAFKA_BOOTSTRAP_SERVERS"),
        );
        control.set_values(self.values);
        let injected = response_faults::inject(&mut live, &self.response_faults)?;
        injected
            .iter()
            .for_each(|response| control.name_fault(usize::from(response.fault.0), &response.text));
        let responses =
            response_faults::from_scenario(scenario).into_iter().chain(injected).collect();
        let mut variables = vec![("KAFKA_BOOTSTRAP_SERVERS", opened.bootstrap.clone().into())];
        variables.extend(
            directory
                .iter()
                .flat_map(|directory| self.user.variables(directory, &protected, live.world())),
        );
        Ok((
            TestCluster { wake_handle: opened.caller.clone(), responses, variables, directory },
            live,
            control,
            opened,
        ))
    }

    /// Opens the control port, and starts the application with `variables`, `BOOTSTRAP_SERVERS` and
    /// `TRIBUNAL_CONTROL` in its environment. `wake_handle` is woken when the application sends a
    /// control request or exits.
    pub fn start_command(
        &self,
        (bootstrap, is_secured): (&str, bool),
        mut variables: Vec<(String, OsString)>,
        wake_handle: &WakeHandle,
        interrupt: &Interrupt,
    ) -> Result<(ApplicationProcess, Control), SetupError> {
        let token = is_secured.then(ControlToken::generate);
        variables.extend(
            token
                .as_ref()
                .map(|token| ("TRIBUNAL_CONTROL_TOKEN".to_owned(), token.secret().into())),
        );
        let control = Control::open("0", token, wake_handle)?;
        variables.push(("TRIBUNAL_CONTROL".to_owned(), control.address.clone().into()));
        variables.push(("BOOTSTRAP_SERVERS".to_owned(), bootstrap.into()));
        Ok((
            ApplicationProcess::start(
                &self.command,
                variables,
                self.timeout,
                self.is_quiet,
                (wake_handle.clone(), interrupt),
            )?,
            control,
        ))
    }

    /// Returns the requirements that the options specify for one cluster.
    fn requirements(
        &self,
        requested: &[ExpectedValues],
        across: Vec<InputElsewhere>,
    ) -> Requirements {
        let all = self.allow.iter().copied().fold(Requirements::default(), Requirements::allow);
        let all = self.count.iter().fold(all, |all, count| all.count(&count.topic, count.records));
        let all = self.each.iter().fold(all, |all, each| all.each(&each.from, &each.to));
        let all = across.into_iter().fold(all, |all, (input, ExpectedPairs { from, to })| {
            all.each_of(input, topic_of(&to), [&from, &to])
        });
        let all = requested.iter().fold(all, |all, requested| {
            all.last_values(&requested.topic, requested.values.clone())
        });
        self.within.into_iter().fold(all, |all, limit| {
            all.within(Duration(u64::try_from(limit.as_micros()).unwrap_or(u64::MAX)))
        })
    }

    /// Computes the verdict for one cluster. `across` contains the input records of each `--each`
    /// whose input topic is in the other cluster.
    pub fn judge(
        &self,
        under: &mut TestCluster,
        cluster: (&mut Live, &ClusterControl),
        expected: (Option<&Scenario>, &[ExpectedValues]),
        across: Vec<InputElsewhere>,
        (seed, end, elapsed): (u64, ApplicationExit, Wait),
    ) -> ClusterVerdict {
        let is_interrupted = end == ApplicationExit::Interrupted;
        let summary =
            if is_interrupted { "the test was interrupted" } else { "the application failed" };
        let failure =
            (!end.is_success()).then(|| Finding::new("command", Harm::ApplicationFailed, summary));
        self.evaluate(
            under,
            cluster,
            (expected.0, &self.requirements(expected.1, across)),
            RunFacts {
                seed,
                end,
                elapsed,
                failure,
                has_missed_outages: false,
                supervision: None,
                diagnoses: !is_interrupted,
                trigger: None,
            },
        )
    }

    fn evaluate(
        &self,
        under: &mut TestCluster,
        (live, control): (&mut Live, &ClusterControl),
        (scenario, requirements): (Option<&Scenario>, &Requirements),
        facts: RunFacts,
    ) -> ClusterVerdict {
        let RunFacts {
            seed,
            end,
            elapsed,
            failure,
            has_missed_outages,
            mut supervision,
            diagnoses,
            trigger,
        } = facts;
        let (mut responses, notes) =
            (std::mem::take(&mut under.responses), under.wake_handle.take_diagnostics());
        let effects = live.fault_effects();
        for response in &mut responses {
            response.count = effects
                .get(usize::from(response.fault.0))
                .map_or(0, |fault| fault.effect.responses());
        }
        let mut verdict = control.verdict(live, requirements);
        let observations = control.observations().borrow();
        failure.into_iter().for_each(|failure| verdict.fail_first(failure));
        let hang = supervision
            .as_mut()
            .and_then(|it| std::mem::take(&mut it.amendments).apply(&mut verdict));
        if has_missed_outages
            && verdict.failures().is_empty()
            && !self.allow.contains(&Harm::Unused)
        {
            verdict.add_doubt(Harm::Unused, "no outage hit the application".to_owned());
        }
        verdict.warnings.extend(notes);
        let connected =
            observations.connected.iter().flatten().cloned().collect::<Vec<_>>().join(", ");
        if !connected.is_empty() {
            verdict.warnings.push(format!(
                "these clients were terminated because they were still connected after the \
                 application exited: {}",
                one_line(&connected)
            ));
        }
        let keys = scenario.into_iter().flat_map(without_effect);
        verdict.warnings.extend(
            keys.map(|key| format!("this Kafka setting has no effect in the simulator: {key}")),
        );
        if self.is_strict {
            verdict = verdict.strict();
        }
        hang.into_iter().for_each(|doubt| verdict.add_doubt(Harm::Unmet, doubt));
        let (findings, account) =
            (observations.applications.findings(live.names()), observations.applications.summary());
        let needs_diagnosis = diagnoses && !verdict.is_passed();
        let mut diagnosis = if needs_diagnosis {
            diagnose(live, &mut verdict, self.values)
        } else {
            Diagnosis::default()
        };
        // The remaining checks assume the settings of simulated clients, and decide no verdict here.
        diagnosis.incidents.retain(|incident| incident.kind != Harm::Inconsistent);
        if let Some(advice) = supervision
            .as_ref()
            .and_then(|it| it.mismatch.as_ref())
            .filter(|_| !self.each.is_empty())
        {
            let is_mismatch = |kind| matches!(kind, Harm::MissingOutput | Harm::UnexpectedOutput);
            diagnosis
                .incidents
                .iter_mut()
                .filter(|it| is_mismatch(it.kind))
                .for_each(|it| it.blame_expectation(advice));
        }
        // Most outages cause a delay, which is beside the point if the test failed for another
        // reason.
        let is_delay = |kind| {
            matches!(
                kind,
                Harm::Leaderless
                    | Harm::UnderReplicated
                    | Harm::Rebalances
                    | Harm::Lag
                    | Harm::StalledReads
                    | Harm::StalledWrites
            )
        };
        let has_failure = |kind| verdict.failures().into_iter().any(|failure| failure.harm == kind);
        let has_other_cause = has_failure(Harm::ApplicationFailed)
            || diagnosis
                .incidents
                .iter()
                .any(|incident| !is_delay(incident.kind) && incident.kind != Harm::Unread);
        if supervision.is_some() && has_other_cause && !has_failure(Harm::TooSlow) {
            diagnosis.incidents.retain(|incident| !is_delay(incident.kind));
        }
        if let Some(faults) = trigger {
            let trigger = if faults.is_empty() {
                Trigger::Minimal(faults)
            } else {
                Trigger::Sufficient(faults)
            };
            diagnosis.incidents.iter_mut().for_each(|incident| incident.trigger = trigger.clone());
        }
        // The comparison with a baseline knows only records, so the diagnosis supplies the step.
        let step = diagnosis.incidents.first().and_then(|incident| incident.steps().pop());
        verdict.problems_mut().filter(|it| it.check == "baseline").for_each(|it| it.step = step);
        let report = report::TestReport {
            verdict: &verdict,
            diagnosis,
            findings,
            client_summary: account,
            response_faults: responses,
            rejections: observations.refusals.counts(),
            end,
            elapsed,
            supervision,
        };
        ClusterVerdict {
            rows: report.rows(),
            json: serde_json::json!(json::TestJson::new(&report, seed)),
            verdict,
        }
    }
}

/// Keeps the cluster running briefly after the application has exited.
pub fn settle(live: &mut Live, control: &ClusterControl, end: &ApplicationExit) {
    live.wait(SETTLING);
    if *end == ApplicationExit::Interrupted {
        return;
    }
    // Child processes that the application left running may still have work to finish.
    for _ in 0..FAREWELL.1 {
        if control.observations().borrow().connected.iter().all(BTreeSet::is_empty) {
            break;
        }
        live.wait(FAREWELL.0);
    }
    control.settle(live);
}

/// Returns the scenario's configuration keys that have no effect on external clients.
pub fn without_effect(scenario: &Scenario) -> impl Iterator<Item = &String> {
    // The scenario's clients are not started, so their configuration keys are irrelevant.
    let is_of_client = |key: &str| key.starts_with("producer.") || key.starts_with("consumer.");
    scenario.no_effect.iter().filter(move |key| {
        !HOST_KEYS.contains(&key.as_str()) && *key != MECHANISMS_KEY && !is_of_client(key)
    })
}

/// Returns how long the cluster runs before the application starts. The delay is zero for the first
/// seed. The delay is always less than half the time until the first fault, so that the application
/// still encounters that fault.
pub fn head_start<'s>(scenarios: impl Iterator<Item = &'s Scenario>, seed: u64) -> Duration {
    let faults = scenarios.flat_map(|scenario| &scenario.faults);
    let times = faults.filter_map(|fault| fault.when.time());
    part_of(Duration(times.min().unwrap_or_default().0 / 2), seed)
}

/// Returns a duration between zero and `longest`, derived from the seed. The duration is zero for
/// the first seed.
fn part_of(longest: Duration, seed: u64) -> Duration {
    // Multiplying by the golden ratio spreads even a few consecutive seeds evenly over the range.
    Duration(longest.0 * (seed.wrapping_sub(1).wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 54) / 1_024)
}
