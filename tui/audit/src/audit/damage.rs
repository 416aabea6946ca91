//! Measures the damage of one run. All figures come from the run's client summary, so `tribunal run` reports the same figures.

use std::collections::BTreeSet;

use tribunal::check::ClientSummary;
use tribunal::time::Duration;
use tribunal::trial::Trial;
use tribunal_console::problem::Problem;

use super::failures::Failure;
use super::subject::{AuditedCluster, parse_scenario};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Damage {
    /// Acknowledged records that the cluster lost. With `acks=0`, every record that was sent counts as acknowledged.
    Lost,
    /// Stored records that a consumer group never processed.
    Skipped,
    /// Records that were stored more than once.
    Duplicated,
    /// Records that a consumer group read more than once.
    Reprocessed,
    /// The longest time without an acknowledgment for a partition, in milliseconds.
    WriteStall,
    /// The longest time for which a partition had unread records and none were read, in milliseconds.
    ReadStall,
}

impl Damage {
    pub const ALL: [Self; 6] = [Self::Lost, Self::Skipped, Self::Duplicated, Self::Reprocessed, Self::WriteStall, Self::ReadStall];

    pub(super) fn is_stall(self) -> bool {
        matches!(self, Self::WriteStall | Self::ReadStall)
    }

    /// Returns the key in the JSON report.
    pub(super) fn key(self) -> &'static str {
        match self {
            Self::Lost => "lost_records",
            Self::Skipped => "skipped_records",
            Self::Duplicated => "duplicate_records",
            Self::Reprocessed => "reprocessed_records",
            Self::WriteStall => "writes_stop_ms",
            Self::ReadStall => "reads_stop_ms",
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Measurement {
    /// The value for each kind of damage, in the order of [`Damage::ALL`].
    values: [u64; 6],
    /// Whether the failure had an effect and every client worked at some time, so that the absence of damage means something.
    pub is_valid: bool,
    pub has_lag: bool,
    pub acknowledged: u64,
    pub lossy_topics: BTreeSet<String>,
}

impl Measurement {
    pub fn amount(&self, damage: Damage) -> u64 {
        self.values.get(damage as usize).copied().unwrap_or(0)
    }
}

impl AuditedCluster {
    pub fn measure(&self, failure: Failure, seed: u64) -> Result<Measurement, Problem> {
        let plan = self.plan(failure, seed);
        let scenario = parse_scenario(&plan.table)?;
        let outcome = Trial::new(&scenario).keep_trace(false).with_client_summary().run(seed);
        if let Some(message) = &outcome.summary.failed_assertion {
            let help = format!("this is a bug in Tribunal; to audit the other failures, add --skip {}", failure.name());
            return Err(Problem::with_help(
                format!("the run of {} with seed {seed} failed an assertion: {message}", failure.name()),
                help,
            ));
        }
        let ClientSummary { producers, readers, duplicates, .. } = outcome.account.unwrap_or_default();
        let lost = producers.iter().map(|it| {
            (&it.client, it.lost.iter().map(|missing| missing.records).sum::<u64>() + it.never_stored + it.stored_and_lost)
        });
        let topic_of =
            |client: &String| scenario.producers.iter().find(|it| it.setup.name == *client).map(|it| it.setup.topic.clone());
        let write_stall = producers
            .iter()
            .flat_map(|it| [it.partition_without_writes, it.without_writes, it.without_sends])
            .map(|span| span.length)
            .max();
        let stall = |longest: Option<Duration>| longest.filter(|_| !plan.has_lag).map_or(0, Duration::as_millis);
        let values = [
            lost.clone().map(|(_, records)| records).sum(),
            readers.iter().map(|it| it.passed_over.iter().map(|missing| missing.records).sum::<u64>() + it.never_processed).sum(),
            duplicates,
            readers.iter().map(|it| it.read_again).sum(),
            stall(write_stall),
            stall(readers.iter().map(|it| it.without_reads.length).max()),
        ];
        let effect = outcome.summary.faults.first().map(|fault| fault.effect);
        let restarts = if failure == Failure::RollingRestart { scenario.cluster.servers().count() as u64 } else { 0 };
        let has_fired = effect.is_none_or(|effect| !effect.is_empty() && effect.started >= restarts);
        let has_written = write_stall.unwrap_or_default().plus(self.seconds(5)) < plan.load_time;
        let is_valid =
            has_fired && has_written && !producers.is_empty() && !readers.is_empty() && readers.iter().all(|it| it.received > 0);
        let lossy_topics = lost.filter(|(_, records)| *records > 0).filter_map(|(client, _)| topic_of(client)).collect();
        Ok(Measurement { values, is_valid, has_lag: plan.has_lag, acknowledged: outcome.counts.acked, lossy_topics })
    }
}
