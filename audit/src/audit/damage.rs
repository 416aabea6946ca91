//! Measures the damage of one run.

use tribunal_console::problem::Problem;
use tribunal_core::check::client_summary::ClientSummary;
use tribunal_core::check::{CheckId, ClientRole, Harm, Impact};
use tribunal_core::scenario::Scenario;
use tribunal_core::sorted::SortedSet;
use tribunal_core::time::{Duration, Instant};
use tribunal_core::trace::fingerprint::Fingerprint;
use tribunal_core::trial::diagnosis::{Diagnosis, Incident, IncidentKind};
use tribunal_core::trial::reporting::scenario_digest;
use tribunal_core::trial::verdict::RecoveryStatus;

use super::observer::Observer;
use super::plan::{RECOVERY_TIMES, RunPlan};
use super::subject::{AuditedCluster, Subject, parse_scenario};
use super::targets::{Lag, Target};
use super::{Failure, Setting};

/// A kind of damage. The variants are ordered from the most to the least serious.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Damage {
    /// The amount is 1 if the recovery phase was not complete, or if admin requests still failed.
    NoRecovery,
    /// Acknowledged records that the cluster lost. With `acks=0`, every record that was sent counts
    /// as acknowledged.
    Lost,
    /// Stored records that a consumer group never processed.
    Skipped,
    /// Sends for which the application received an error.
    FailedSends,
    /// Records that were stored more than once.
    Duplicated,
    /// The longest time for which a producer made no progress in a partition, in milliseconds.
    WriteStall,
    /// The longest time for which a consumer made no progress in a partition, in milliseconds.
    ReadStall,
    /// Records that a consumer group processed more than once.
    Reprocessed,
}

impl Damage {
    /// All kinds of damage, starting with the worst.
    pub const RANKED: [Self; 8] = [
        Self::NoRecovery,
        Self::Lost,
        Self::Skipped,
        Self::FailedSends,
        Self::Duplicated,
        Self::WriteStall,
        Self::ReadStall,
        Self::Reprocessed,
    ];

    pub(super) fn is_stall(self) -> bool {
        matches!(self, Self::WriteStall | Self::ReadStall)
    }

    pub(super) fn is_loss(self) -> bool {
        matches!(self, Self::Lost | Self::Skipped)
    }

    /// Returns whether a run with this lag measures the damage. The lag itself stalls writes, and
    /// can make them time out.
    pub(super) fn is_measured(self, lag: Lag) -> bool {
        lag == Lag::None || !(self.is_stall() || self == Self::FailedSends)
    }

    /// Returns the amount of this damage to the clients.
    fn amount_in(self, impact: &Impact) -> u64 {
        let longest_wait = |is_producer: bool| {
            let clients = impact.clients.iter();
            let clients =
                clients.filter(|client| (client.role == ClientRole::Producer) == is_producer);
            let wait = clients.map(|client| client.amount(Harm::Wait)).max();
            Duration(wait.unwrap_or(0)).as_millis()
        };
        match self {
            Self::NoRecovery => 0,
            Self::Lost => impact.total(Harm::Lost) + impact.total(Harm::Dropped),
            // The load begins when every group is reading, so only a failure makes a group start late.
            Self::Skipped => impact.total(Harm::Skipped) + impact.total(Harm::BeforeStart),
            Self::FailedSends => impact.total(Harm::FailedSends),
            Self::Duplicated => impact.total(Harm::Duplicated),
            Self::WriteStall => longest_wait(true),
            Self::ReadStall => longest_wait(false),
            Self::Reprocessed => impact.total(Harm::Reprocessed),
        }
    }

    /// Returns the worst incident that shows this damage.
    pub(super) fn incident(self, diagnosis: &Diagnosis) -> Option<&Incident> {
        let kinds: &[IncidentKind] = match self {
            Self::NoRecovery => {
                &[IncidentKind::StalledWrites, IncidentKind::NoLeader, IncidentKind::StalledReads]
            }
            Self::Lost => &[IncidentKind::Lost],
            Self::Skipped => &[IncidentKind::Skipped, IncidentKind::DeletedEarly],
            Self::FailedSends => &[IncidentKind::FailedSends],
            Self::Duplicated => &[IncidentKind::Duplicated],
            Self::WriteStall => &[IncidentKind::StalledWrites],
            Self::ReadStall => &[IncidentKind::StalledReads],
            Self::Reprocessed => &[IncidentKind::Reprocessed],
        };
        let mut matching =
            diagnosis.incidents.iter().filter(|incident| kinds.contains(&incident.kind));
        if self == Self::NoRecovery {
            matching.max_by_key(|incident| incident.size())
        } else {
            matching.next()
        }
    }

    /// Returns the key in the JSON report.
    pub(super) fn key(self) -> &'static str {
        match self {
            Self::NoRecovery => "no_recovery",
            Self::Lost => "lost_records",
            Self::Skipped => "skipped_records",
            Self::FailedSends => "failed_sends",
            Self::Duplicated => "duplicate_records",
            Self::WriteStall => "writes_stop_ms",
            Self::ReadStall => "reads_stop_ms",
            Self::Reprocessed => "reprocessed_records",
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Measurement {
    /// The value for each kind of damage, in the order of [`Damage::RANKED`].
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
    pub fn amount(&self, damage: Damage) -> u64 {
        self.values
            .get(damage as usize)
            .copied()
            .filter(|_| damage.is_measured(self.lag))
            .unwrap_or(0)
    }

    /// Returns the number of records that were lost or skipped.
    pub fn loss(&self) -> u64 {
        self.amount(Damage::Lost) + self.amount(Damage::Skipped)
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
        Ok(cluster.plan(failure, seed)?.scenario(recovery_time).sorted_text())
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
        let values = Damage::RANKED.map(|damage| match damage {
            Damage::NoRecovery => u64::from(is_valid && !has_recovered && !restarts_empty),
            // The errors and pauses of a client that never worked say nothing about the failure.
            Damage::FailedSends | Damage::WriteStall | Damage::ReadStall
                if broken_client.is_some() =>
            {
                0
            }
            // The run ends at the restart, so the rest of such a pause is an artifact of the simulation.
            _ if damage.is_stall() && restarts_empty => {
                damage.amount_in(impact).min(probes.since(Instant(plan.at.0)).as_millis())
            }
            _ => damage.amount_in(impact),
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
