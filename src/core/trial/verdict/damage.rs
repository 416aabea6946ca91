//! Reports the damage to records. These detectors apply to simulated clients, services and external
//! applications alike, and report each harm whatever the settings and the checks say about it.

use super::key::{LEADERLESS, RECORDS, SKIPPED};
use super::{Finding, RecoveryStatus, Verdict, lost_clause};
use crate::check::client_summary::{ConsumerSummary, ShareGroupSummary, SkippedRecords};
use crate::check::loss::LossCause;
use crate::check::{ClientImpact, ClientRole, ClientSummary, Harm, Impact, Subject};
use crate::event::{Acks, counted};
use crate::scenario::{ConsumerSpec, ProcessingGuarantee};

/// The maximum number of partitions or users that a verdict lists.
const LISTED_MAX: usize = 4;

/// Returns the name of a consumer's line in the client summary.
pub(super) fn reader_name(consumer: &ConsumerSpec) -> String {
    let setup = &consumer.setup;
    let group = setup.config.group_id.as_ref().filter(|_| setup.assign.is_empty());
    let group = setup.share.as_ref().map(|share| &share.group).or(group);
    group.map_or_else(|| setup.name.clone(), ToString::to_string)
}

impl Verdict {
    /// Adds a finding for each loss, and for each other harm to a client's records. `simulated` has
    /// the consumers whose settings are known.
    pub(super) fn add_damage(&mut self, summary: &ClientSummary, simulated: &[ConsumerSpec]) {
        let impact = self.impact().clone();
        self.add_losses(summary, &impact);
        for client in &impact.clients {
            let spec = simulated.iter().find(|spec| reader_name(spec) == client.name);
            let findings = match client.role {
                ClientRole::Producer => producer_damage(client, summary),
                _ => self.consumer_damage(client, summary, spec),
            };
            let subject = self.subject_of(client);
            for finding in findings {
                self.add(Finding { subject: subject.clone(), ..finding.about(&client.name) });
            }
        }
        self.add_missing_share_state(summary);
    }

    fn subject_of(&self, client: &ClientImpact) -> Subject {
        let mut subject = Subject::default();
        if matches!(client.role, ClientRole::Group | ClientRole::ShareGroup) {
            subject.group = Some(client.name.clone().into());
        } else {
            let process = self.names.processes().find(|(_, name)| *name == client.name);
            subject.process = process.map(|(id, _)| id);
        }
        subject
    }

    /// The impact also counts the lost records that only the final read has revealed.
    fn add_losses(&mut self, summary: &ClientSummary, impact: &Impact) {
        let total = impact.total(Harm::Lost);
        let explained = summary.lost_records();
        self.lost_records = explained.max(total);
        for loss in &summary.health.losses {
            let (harm, clause) = if loss.first.acks == Acks::None {
                (Harm::Dropped, dropped_clause(loss.records))
            } else {
                (Harm::Lost, lost_clause(loss.records).unwrap_or_default())
            };
            let detail = format!("{clause}: {}", loss.summary(&self.names));
            self.add(Finding {
                subject: loss.subject(),
                is_uncommitted: !loss.was_committed,
                is_unclean: loss.cause == Some(LossCause::UncleanElection),
                ..Finding::damage(harm, loss.records, clause)
                    .with_detail(detail)
                    .at(Some(loss.time.step))
            });
        }
        let unexplained = total.saturating_sub(explained);
        if let Some(clause) = lost_clause(unexplained) {
            self.add(Finding::damage(Harm::Lost, unexplained, clause));
        }
        let dropped = summary.producers.iter().map(|own| own.never_stored + own.stored_and_lost);
        if let recent @ 1.. = impact.total(Harm::Dropped).saturating_sub(dropped.sum()) {
            self.add(Finding::damage(Harm::Dropped, recent, dropped_clause(recent)));
        }
    }

    fn consumer_damage(
        &mut self,
        client: &ClientImpact,
        summary: &ClientSummary,
        spec: Option<&ConsumerSpec>,
    ) -> Vec<Finding> {
        let is_group = client.role == ClientRole::Group;
        let mut readers = summary.readers.iter();
        let reader = readers.find(|own| own.name == client.name && own.is_group == is_group);
        let share = summary.share_groups.iter().find(|group| group.name == client.name);
        let (mut skip, mut before_start) = (None, 0);
        if let Some(reader) = reader {
            let (early, skipped): (Vec<_>, Vec<_>) =
                reader.skipped.iter().partition(|skipped| reader.is_late_start(skipped));
            before_start = total(&early);
            skip = skip_failure(reader, &skipped);
            // A consumer without commits or a processing guarantee has no position to get wrong.
            let commits = spec.is_some_and(|spec| {
                spec.setup.config.group_id.is_some() && spec.promise != ProcessingGuarantee::None
            });
            if let Some(skip) = skip.as_mut().filter(|_| !is_group && !commits) {
                skip.is_count = true;
            }
        } else if let Some(share) = share {
            before_start = share.before_start;
            skip = share_skip_failure(share);
        }

        // While the recovery phase waits for a stuck consumer, retention can delete its records.
        let all_unprocessed = client.amount(Harm::Skipped).saturating_sub(client.compacted);
        let unprocessed = match (self.recovery.status, reader) {
            (RecoveryStatus::Stuck, Some(reader)) => reader.never_processed,
            _ => all_unprocessed,
        };
        let mut findings = Vec::new();
        match skip {
            Some(skip) => findings.push(Finding { records: skip.records.max(unprocessed), ..skip }),
            None if unprocessed > 0 => findings.extend(entry_finding(client, Harm::Skipped)),
            None => {}
        }
        let label = client.label();
        let reported = findings.first().map_or(0, |finding| finding.records);
        let expired = all_unprocessed.saturating_sub(reported);
        for (remover, count) in [("compaction", client.compacted), ("retention", expired)] {
            if count > 0 {
                let records = counted(count, "record");
                let clause = format!("{remover} removed {records} that the {label} had not read");
                let finding = Finding::damage(Harm::Skipped, count, clause);
                findings.push(Finding { is_removal: true, is_count: false, ..finding });
            }
        }
        let early = counted(before_start, "record");
        if before_start > 0 && spec.is_some() {
            let clause = format!("the {label} skipped the {early} that preceded its start");
            findings.push(Finding::damage(Harm::BeforeStart, before_start, clause));
        }
        // The settings of an application are unknown, so its late start may be deliberate.
        if before_start > 0 && is_group && spec.is_none_or(|spec| spec.states_start) {
            self.not_tested
                .push(format!("the {early} that preceded the first position of {label}"));
        }
        findings.extend(entry_finding(client, Harm::Reprocessed));
        findings
    }

    fn add_missing_share_state(&mut self, summary: &ClientSummary) {
        // The missing brokers can return in the recovery phase.
        let mut clients = self.impact().clients.iter();
        let has_received =
            clients.any(|client| client.role == ClientRole::ShareGroup && client.completed > 0);
        if let Some((factor, brokers)) = summary.missing_share_state.filter(|_| !has_received) {
            let summary = format!(
                "no share group can receive records, because \
                 share.coordinator.state.topic.replication.factor is {factor} and the cluster has \
                 {}",
                counted(brokers, "available broker")
            );
            self.add(Finding::new(RECORDS, Harm::NothingTested, summary));
        }
    }

    /// Names the users whose tokens had expired. An application may recover from such a rejection,
    /// so it is not a failure itself.
    pub(super) fn add_expired_tokens(&mut self, client_summary: &ClientSummary) {
        self.causes.extend(client_summary.activity.expired_tokens.iter().take(LISTED_MAX).map(
            |(user, (_, rejections))| {
                format!(
                    "the token of {user} expired, so the brokers rejected {}",
                    counted(rejections, "connection")
                )
            },
        ));
    }

    /// Adds a failure if a partition has no leader although its replicas are up.
    pub(super) fn add_leaderless(&mut self, client_summary: &ClientSummary) {
        let Some(first) = client_summary.health.leaderless.first() else { return };
        let others = client_summary.health.leaderless.len() - 1;
        let others = if others > 0 {
            format!(", like {}", counted(others, "other partition"))
        } else {
            String::new()
        };
        let summary =
            format!("{first} has no leader at the end although its replicas are up{others}");
        self.add(Finding::new(LEADERLESS, Harm::Leaderless, summary).about(first));
    }
}

fn dropped_clause(records: u64) -> String {
    let were = if records == 1 { "was" } else { "were" };
    format!("{} that {were} sent with acks=0 {were} lost", counted(records, "record"))
}

/// Returns the finding for a harm in a client's line, if the line has that harm.
fn entry_finding(client: &ClientImpact, harm: Harm) -> Option<Finding> {
    let entry = client.entries().find(|entry| entry.kind == harm)?;
    Some(Finding::damage(harm, entry.amount, entry.to_string()))
}

fn producer_damage(client: &ClientImpact, summary: &ClientSummary) -> Vec<Finding> {
    let mut findings = Vec::new();
    findings.extend(entry_finding(client, Harm::Duplicated));
    findings.extend(entry_finding(client, Harm::Reordered));
    let producer = summary.producers.iter().find(|producer| producer.client == client.name);
    if let Some(keys @ 1..) = producer.map(|producer| producer.scattered_keys) {
        let clause =
            format!("{} wrote {} to several partitions", client.name, counted(keys, "key"));
        findings.push(Finding::damage(Harm::Scattered, keys, clause));
    }
    findings
}

fn total(skipped: &[&SkippedRecords]) -> u64 {
    skipped.iter().map(|skipped| skipped.records).sum()
}

/// Returns a failure if a share group lost records that no member had accepted or rejected.
fn share_skip_failure(group: &ShareGroupSummary) -> Option<Finding> {
    let name = &group.name;
    let summary = match (group.exhausted, group.deleted, group.skipped) {
        (0, 0, 0) => return None,
        (0, 0, skipped) => format!(
            "share group {name} skipped {} when its start offset was reset",
            counted(skipped, "record")
        ),
        (0, deleted, _) => format!(
            "share group {name} skipped {} that the log no longer had",
            counted(deleted, "record")
        ),
        (exhausted, ..) => format!(
            "share group {name} archived {} at the delivery count limit",
            counted(exhausted, "record")
        ),
    };
    let records = group.exhausted + group.deleted + group.skipped;
    Some(Finding { records, ..Finding::new(SKIPPED, Harm::Skipped, summary) })
}

fn skip_failure(group: &ConsumerSummary, skipped: &[&SkippedRecords]) -> Option<Finding> {
    let (name, first) = (&group.name, skipped.first()?);
    let mut ranges: Vec<String> =
        skipped.iter().take(LISTED_MAX).map(|it| format!("{it}: {}", it.cause.text())).collect();
    ranges.extend((skipped.len() > LISTED_MAX).then(|| {
        format!("and {}", counted(total(skipped.get(LISTED_MAX..).unwrap_or(&[])), "more record"))
    }));
    let noun = if group.is_group { "group" } else { "consumer" };
    let summary =
        format!("{noun} {name} skipped {}", counted(total(skipped), "acknowledged record"));
    let detail = format!("{noun} {name} never received {}", ranges.join("; "));
    let finding = Finding::new(SKIPPED, Harm::Skipped, summary).with_detail(detail);
    Some(Finding { records: total(skipped), ..finding.at(first.step) })
}
