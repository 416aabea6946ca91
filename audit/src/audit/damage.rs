//! Measures the damage of one run.

use tribunal_console::problem::Problem;
use tribunal_core::check::client_summary::ClientSummary;
use tribunal_core::check::{CheckId, ClientRole, Harm, Impact};
use tribunal_core::scenario::Scenario;
use tribunal_core::sorted::SortedSet;
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::fingerprint::Fingerprint;
use tribunal_core::trial::diagnosis::{Diagnosis, Incident};
use tribunal_core::trial::reporting::scenario_digest;
use tribunal_core::trial::verdict::RecoveryStatus;

use super::observer::Observer;
use super::plan::{RECOVERY_TIMES, RunPlan};
use super::subject::{AuditedCluster, Subject, parse_scenario};
use super::targets::{Lag, Target};
use super::{Failure, Setting};

/// The harms that an audit measures, starting with the worst, each with its key in the JSON report.
/// `Stalled` is 1 if the recovery phase was not complete, or if admin requests still failed. Pauses
/// are in milliseconds, and the other amounts count records or sends.
pub(super) const MEASURED: [(Harm, &str); 8] = [
    (Harm::Stalled, "no_recovery"),
    (Harm::Lost, "lost_records"),
    (Harm::Skipped, "skipped_records"),
    (Harm::FailedSends, "failed_sends"),
    (Harm::Duplicated, "duplicate_records"),
    (Harm::StalledWrites, "writes_stop_ms"),
    (Harm::StalledReads, "reads_stop_ms"),
    (Harm::Reprocessed, "reprocessed_records"),
];

/// Returns the position of a harm in [`MEASURED`].
pub(super) fn rank(damage: Harm) -> usize {
    MEASURED.iter().take_while(|(harm, _)| *harm != damage).count()
}

pub(super) fn json_key(damage: Harm) -> &'static str {
    MEASURED.get(rank(damage)).map_or(damage.name(), |(_, key)| key)
}

/// Returns whether the harm loses data or the cluster itself.
pub(super) fn is_severe(damage: Harm) -> bool {
    matches!(damage, Harm::Stalled | Harm::Lost | Harm::Skipped)
}

/// Returns whether a run with this lag measures the damage. The lag itself stalls writes, and can
/// make them time out.
pub(super) fn is_measured(damage: Harm, lag: Lag) -> bool {
    lag == Lag::None || !(damage.is_time() || damage == Harm::FailedSends)
}

/// Returns the amount of a harm to all clients.
fn amount_in(damage: Harm, impact: &Impact) -> u64 {
    match damage {
        Harm::Lost => impact.total(Harm::Lost) + impact.total(Harm::Dropped),
        // The load begins when every group is reading, so only a failure makes a group start late.
        Harm::Skipped => impact.total(Harm::Skipped) + impact.total(Harm::BeforeStart),
        Harm::StalledWrites | Harm::StalledReads => {
            let is_write = damage == Harm::StalledWrites;
            let clients = impact.clients.iter();
            let clients =
                clients.filter(|client| (client.role == ClientRole::Producer) == is_write);
            let wait = clients.map(|client| client.amount(Harm::Wait)).max();
            Duration(wait.unwrap_or(0)).as_millis()
        }
        _ => impact.total(damage),
    }
}

/// Returns the worst incident that shows a harm.
pub(super) fn worst_incident(damage: Harm, diagnosis: &Diagnosis) -> Option<&Incident> {
    let mut matching = diagnosis.incidents.iter().filter(|incident| match damage {
        Harm::Stalled => {
            matches!(incident.kind, Harm::StalledWrites | Harm::Leaderless | Harm::StalledReads)
        }
        Harm::Skipped => matches!(incident.kind, Harm::Skipped | Harm::DeletedEarly),
        _ => incident.kind == damage,
    });
    if damage == Harm::Stalled {
        matching.max_by_key(|incident| incident.size())
    } else {
        matching.next()
    }
}

#[derive(Clone, Debug)]
pub(super) struct Measurement {
    /// The value for each kind of damage, in the order of [`MEASURED`].
    values: [u64; 8],
    /// Whether the failure had an effect and every client worked before it, so that the absence of
    /// damage means something.
    pub is_valid: bool,
    /// A clause that describes the first client that did not work before the failure.
    pub broken_client: Option<String>,
    pub target: Target,
    pub lag: Lag,
    pub acknowledged: u64,
    pub lossy_topics: SortedSet<String>,
    /// Whether a coordinator lost a committed offset.
    pub has_lost_offsets: bool,
    /// Whether the failure destroyed the disks of all servers.
    pub restarts_empty: bool,
    pub fingerprint: Fingerprint,
    /// The seconds between the repair and the probes.
    recovery_time: u64,
    /// Whether the run must be longer to measure its pauses.
    ends_during_pause: bool,
}

impl Measurement {
    pub fn amount(&self, damage: Harm) -> u64 {
        self.values
            .get(rank(damage))
            .copied()
            .filter(|_| is_measured(damage, self.lag))
            .unwrap_or(0)
    }

    /// Returns the number of records that were lost or skipped.
    pub fn loss(&self) -> u64 {
        self.amount(Harm::Lost) + self.amount(Harm::Skipped)
    }
}

/// Returns the topics of the producers that have lost records.
fn lossy_topics(scenario: &Scenario, impact: &Impact) -> SortedSet<String> {
    let has_lost = |name: &str| {
        let producer = impact.client(name, true);
        producer.is_some_and(|own| own.amount(Harm::Lost) + own.amount(Harm::Dropped) > 0)
    };
    let producers = scenario.producers.iter().map(|producer| &producer.setup);
    producers.filter(|setup| has_lost(&setup.name)).map(|setup| setup.topic.clone()).collect()
}

impl Subject {
    /// Returns the text of the scenario for one run of an audit.
    pub fn scenario_text(
        &self,
        settings: &[Setting],
        failure: Failure,
        seed: u64,
    ) -> Result<String, Problem> {
        let cluster = self.with_settings(settings)?;
        if !cluster.allows(failure) {
            return Err(match failure {
                Failure::RackLoss => Problem::with_help(
                    "the brokers have no racks, so no rack can be lost",
                    "set `broker.rack`, or add --set racks=3",
                ),
                Failure::NewConsumerCrash => Problem::with_help(
                    "no file configures a consumer",
                    "also pass a consumer's file",
                ),
                _ => Problem::with_help("the cluster has only one broker", "add --set brokers=3"),
            });
        }
        let recovery_time =
            cluster.measure(failure, seed).map_or(RECOVERY_TIMES[0], |run| run.recovery_time);
        Ok(cluster.plan(failure, seed)?.scenario(recovery_time).to_toml())
    }
}

impl AuditedCluster {
    pub fn measure(&self, failure: Failure, seed: u64) -> Result<Measurement, Problem> {
        let plan = self.plan(failure, seed)?;
        let [shortest, longer @ ..] = RECOVERY_TIMES;
        let mut run = self.simulate(&plan, shortest)?;
        for recovery_time in longer {
            if run.ends_during_pause {
                run = self.simulate(&plan, recovery_time)?;
            }
        }
        Ok(run)
    }

    /// Repeats a measured run and diagnoses it. The audit verifies its own fixes, so the diagnosis
    /// runs no experiments.
    pub fn diagnose(
        &self,
        failure: Failure,
        seed: u64,
        run: &Measurement,
    ) -> Result<Diagnosis, Problem> {
        let scenario = parse_scenario(&self.plan(failure, seed)?.scenario(run.recovery_time))?;
        Ok(Diagnosis::from_seed(&scenario, scenario.seed))
    }

    fn simulate(&self, plan: &RunPlan<'_>, recovery_time: u64) -> Result<Measurement, Problem> {
        let scenario = parse_scenario(&plan.scenario(recovery_time))?;
        let (observer, outcome) = Observer::run(&scenario, scenario.seed);
        if let Some(message) = &outcome.summary.failed_assertion {
            let (failure, seed) = (plan.failure.name(), scenario.seed);
            let help = format!(
                "this is a bug in Tribunal; to audit the other failures, add --skip {failure}"
            );
            return Err(Problem::with_help(
                format!("the run of {failure} with seed {seed} failed an assertion: {message}"),
                help,
            ));
        }
        let summary = outcome.account.unwrap_or_default();
        let broken_client = self.broken_client(&scenario, &summary, &observer, Instant(plan.at.0));
        let effect = outcome.summary.faults.first().map(|fault| fault.effect);
        let is_valid = broken_client.is_none()
            && plan.has_planned_lag(&observer)
            && effect.map_or(plan.failure == Failure::None, |effect| !effect.is_empty());

        let probes = Instant(plan.probe_time(recovery_time).0);
        let is_rolling = plan.failure == Failure::RollingRestart && self.ephemeral.is_empty();
        let is_probed =
            |process| scenario.producers.iter().any(|producer| producer.setup.process == process);
        // The recovery phase sends no admin request.
        let has_controller = observer.config_changed >= probes;
        let has_recovered =
            has_controller && outcome.verdict.recovery.status == RecoveryStatus::Complete;
        let have_pauses_ended = has_controller
            && observer
                .acknowledgments
                .iter()
                .all(|((process, _), (_, last))| *last >= probes || !is_probed(*process))
            && summary.readers.iter().all(|group| group.unread == 0)
            && !(is_rolling
                && effect.is_some_and(|effect| effect.started < self.servers().len() as u64));

        let impact = outcome.verdict.impact();
        let restarts_empty = plan.empty_restart().is_some();
        let values = MEASURED.map(|(damage, _)| match damage {
            Harm::Stalled => u64::from(is_valid && !has_recovered && !restarts_empty),
            // The errors and pauses of a client that never worked say nothing about the failure.
            Harm::FailedSends | Harm::StalledWrites | Harm::StalledReads
                if broken_client.is_some() =>
            {
                0
            }
            // The run ends at the restart, so the rest of such a pause is an artifact of the simulation.
            _ if damage.is_time() && restarts_empty => {
                amount_in(damage, impact).min(probes.since(Instant(plan.at.0)).as_millis())
            }
            _ => amount_in(damage, impact),
        });
        let producers = impact.clients.iter().filter(|client| client.role == ClientRole::Producer);
        Ok(Measurement {
            fingerprint: Fingerprint::new(
                scenario_digest(&scenario),
                scenario.seed,
                observer.digest,
            ),
            values,
            is_valid,
            broken_client,
            target: plan.target.clone(),
            lag: plan.lag,
            acknowledged: producers.map(|producer| producer.completed).sum(),
            lossy_topics: lossy_topics(&scenario, impact),
            restarts_empty,
            has_lost_offsets: outcome
                .verdict
                .violations
                .iter()
                .any(|violation| violation.check == CheckId::FetchedOffset.name()),
            recovery_time,
            ends_during_pause: is_valid && !have_pauses_ended && !restarts_empty,
        })
    }

    /// Describes a producer that could not write to all of its partitions before `failure`, or a
    /// group that never read a record.
    fn broken_client(
        &self,
        scenario: &Scenario,
        summary: &ClientSummary,
        observer: &Observer,
        failure: Instant,
    ) -> Option<String> {
        for setup in scenario.producers.iter().map(|producer| &producer.setup) {
            let written = observer
                .acknowledgments
                .iter()
                .filter(|((process, _), (first, _))| *process == setup.process && *first < failure);
            if (written.count() as u64) < self.partition_count(&setup.topic) {
                let producer =
                    summary.producers.iter().find(|producer| producer.client == setup.name);
                let error = producer.and_then(|producer| {
                    producer.behind_timeouts.keys().chain(producer.failed.keys()).next()
                });
                let error = error.map(|code| format!(" ({code})")).unwrap_or_default();
                return Some(format!(
                    "the producer `{}` cannot write to {}{error}",
                    setup.name, setup.topic
                ));
            }
        }
        match summary.readers.iter().find(|group| group.received == 0) {
            Some(group) => Some(format!("the consumer group `{}` receives no records", group.name)),
            None => summary.readers.is_empty().then(|| "no consumer receives records".to_owned()),
        }
    }
}
