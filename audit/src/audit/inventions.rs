//! Finds the problems that rest on a topic or a cluster that the import invented.
//!
//! The audit repeats a failure with safe values for the invented settings. A problem that remains
//! follows from the user's files. A problem that disappears says nothing about the real cluster.

use super::subject::AuditedCluster;
use super::{Audit, AuditOptions, Row, Setting, Subject, in_parallel};
use crate::import::Gap;

impl Subject {
    pub(super) fn has_invented(&self, item: &str) -> bool {
        self.gaps.iter().any(|gap| gap.is_invention() && gap.item == item)
    }

    /// Returns safe values for the settings that the files leave open. Each has the key of the
    /// setting, and its form for `--set`.
    fn safe_settings(&self, cluster: &AuditedCluster) -> Vec<(&'static str, Setting)> {
        let brokers = cluster.scenario.cluster.initial_brokers();
        let mut settings = Vec::new();
        let mut set = |scope: &str, key: &'static str, value: u16| {
            settings.push((key, (format!("{scope}{key}"), value.min(brokers).to_string())));
        };
        if self.has_invented(Gap::TOPICS) {
            set("topic.example.", "replication-factor", 3);
            set("topic.example.", "min.insync.replicas", 2);
        }
        if self.has_invented(Gap::CLUSTER) {
            for (topic_key, key, value) in [
                ("min.insync.replicas", "min.insync.replicas", 2),
                ("flush.messages", "log.flush.interval.messages", 1),
            ] {
                if !self.reveals_broker_setting(cluster, topic_key) {
                    set("", key, value);
                }
            }
        }
        settings
    }

    /// Returns whether the files show the value that a topic inherits from the brokers.
    fn reveals_broker_setting(&self, cluster: &AuditedCluster, key: &str) -> bool {
        // `kafka-topics.sh --describe` prints inherited values too, unless they are the default.
        let mut topics = cluster.scenario.topics.iter();
        let has_default =
            topics.any(|topic| !self.sources.contains_key(&format!("topic.{}.{key}", topic.name)));
        self.sources.contains_key(key) || (self.has_assignments() && has_default)
    }
}

impl Audit {
    /// Marks the findings that disappear if the invented settings are safe.
    pub(super) fn mark_unconfirmed(
        &mut self,
        subject: &Subject,
        cluster: &AuditedCluster,
        options: &AuditOptions,
    ) {
        let mut open = subject.safe_settings(cluster);
        open.retain(|(_, (key, _))| options.settings.iter().all(|(own, _)| !key.ends_with(own)));
        if open.is_empty() {
            return;
        }
        let mut settings: Vec<Setting>;
        (self.unstated, settings) = open.into_iter().unzip();
        settings.extend_from_slice(&options.settings);
        let Ok(safe) = subject.with_settings(&settings) else { return };
        for &Row { failure, ref runs } in &self.rows {
            let mut repeated = None;
            for finding in self
                .findings
                .iter_mut()
                .filter(|found| found.failure == failure && !found.is_normal)
            {
                let row = repeated.get_or_insert_with(|| {
                    let seeds: Vec<u64> = (0..runs.len() as u64).collect();
                    let measure = |seed: &u64| safe.measure(failure, *seed).ok();
                    let runs = in_parallel(options.jobs, &seeds, measure, |_, _| {});
                    Row { failure, runs: runs.into_iter().flatten().collect() }
                });
                let remaining = row.finding(finding.damage, &safe, self.max_stall);
                finding.is_unconfirmed = remaining.is_none_or(|remaining| remaining.is_normal);
            }
        }
    }
}
