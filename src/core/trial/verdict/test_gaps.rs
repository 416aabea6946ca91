//! Finds signs that a run tested less than its author intended.
//!
//! Unlike a failure, each of these signs can be deliberate. A doubt therefore never fails a run. If
//! the test does not say what the run must show, a doubt turns `PASSED` into `NO VERDICT`.
//! Otherwise, it is only listed as not tested.

use super::damage::reader_name;
use super::expectation::has_predictions;
use super::{Finding, RunEvidence, Verdict};
use crate::check::Harm;
use crate::check::client_summary::applications::Findings;
use crate::check::client_summary::{Activity, SkipCause};
use crate::check::{ClientSummary, Counts, Impact, check_info};
use crate::context::{Command, ConsumerCommand};
use crate::event::{FaultIndex, counted};
use crate::ids::ProcessId;
use crate::scenario::internal::nearest_expectation;
use crate::scenario::{ChaosKind, ConsumerSpec, Expectation, Scenario};
use crate::time::Instant;
use tribunal_model::pattern::Pattern;

/// A clause that describes a doubt, and the kind of problem that a test can allow to dismiss it.
pub(super) type TestGap = (Harm, String);

impl Verdict {
    /// Adds doubts. `is_specific` is set if the test states what the run must show.
    pub(super) fn add_test_gaps(&mut self, gaps: Vec<TestGap>, is_specific: bool) {
        for (harm, gap) in gaps {
            if !is_specific {
                self.add_doubt(harm, gap);
            } else if !self.policy.allows(harm) {
                self.not_tested.push(format!("a part of the workload, because {gap}"));
            }
        }
    }

    /// Adds a doubt that a test can dismiss by allowing `harm`, unless that is [`Harm::Unmet`].
    #[doc(hidden)]
    pub fn add_doubt(&mut self, harm: Harm, doubt: String) {
        let doubt = Finding::doubt(harm, doubt);
        if !self.policy.decide(&doubt).is_accepted() {
            self.detected.push(doubt);
        }
    }

    /// Like [`Verdict::add_doubt`], for a test that allows `harm` only by a default of its fixture.
    #[doc(hidden)]
    pub fn add_open_doubt(&mut self, harm: Harm, doubt: String) {
        self.detected.push(Finding::doubt(harm, doubt));
    }

    /// Returns whether the run has doubts, all of which are about faults that missed the records.
    pub(in crate::trial) fn doubts_only_its_faults(&self) -> bool {
        self.open_doubts().next().is_some()
            && self.open_doubts().all(|doubt| doubt.harm == Harm::Unused)
    }

    /// Returns the harms that a test could allow to accept its failures or, if it has none, its
    /// doubts.
    #[doc(hidden)]
    #[must_use]
    pub fn possible_allowances(&self) -> Vec<Harm> {
        let mut problems = self.failures();
        if problems.is_empty() {
            problems.extend(self.open_doubts());
        }
        let mut harms = Vec::from_iter(problems.into_iter().filter_map(|problem| {
            let is_repeated = problem.harm == Harm::DuplicateOutput;
            problem.allowance().or(is_repeated.then_some(Harm::Reprocessed))
        }));
        harms.sort_unstable();
        harms.dedup();
        harms
    }

    /// Says what a scenario without a verdict must add to get one.
    pub(super) fn missing_test_advice(&self) -> Option<String> {
        let failure = self.failures().first().copied();
        let kind = match failure {
            Some(failure) => failure.allowance(),
            None => self.open_doubts().find_map(Finding::allowance),
        }?;
        let change = match (failure.map(|failure| failure.harm), kind) {
            (Some(Harm::AdminRejected | Harm::UnknownClient), _) => "Correct the command",
            (Some(_), Harm::Unused) => "Give the fault a trigger and a target that occur",
            (None, Harm::Unused) => "Add a fault that hits the records",
            (_, Harm::Idle) => "Add a producer whose records arrive",
            (_, Harm::Leaderless) => "End the fault before the run ends",
            (_, Harm::Unread) => "Add a consumer that reads until the end",
            _ => return None,
        };
        Some(format!("{change}, or add allow = [\"{}\"] to [expect]", kind.allow_name()?))
    }
}

/// Returns the doubts about a run of simulated clients.
pub(super) fn for_run(evidence: &RunEvidence<'_>) -> Vec<TestGap> {
    let RunEvidence { scenario, account: client_summary, counts, .. } = *evidence;
    let mut gaps = for_faults(scenario, &client_summary.activity);
    if let Some(chaos) = &scenario.chaos {
        let is_random = |fault: &&FaultIndex| **fault >= FaultIndex::FIRST_RANDOM;
        let activity = &client_summary.activity;
        if counts.acked > 0
            && activity
                .fired
                .iter()
                .filter(is_random)
                .all(|fault| activity.after_records.contains(fault))
        {
            gaps.push((Harm::Unused, "no random fault fired before the last record".to_owned()));
        }
        let hits_consumers = |kind: &ChaosKind| {
            matches!(kind, ChaosKind::ClientCrash | ChaosKind::ClientPause | ChaosKind::ClientClose)
        };
        // In a swarm, each seed omits some clients on purpose.
        if chaos.kinds.iter().any(hits_consumers)
            && scenario.consumers.is_empty()
            && !scenario.is_swarm
        {
            gaps.push((
                Harm::Unused,
                "[chaos] lists faults for consumers, but the scenario has no consumer".to_owned(),
            ));
        }
    }
    if let unreadable @ 1.. = evidence.recovery.records.unreadable {
        let records = counted(unreadable, "acknowledged record");
        gaps.push((Harm::Leaderless, format!("{records} could not be read at the end of the run")));
    }
    if tests_nothing(evidence) {
        gaps.push((Harm::Idle, "no client sent or read a record".to_owned()));
    }
    gaps.extend(if evidence.recovery.is_tested() {
        evidence.recovery.gaps()
    } else {
        unfinished_work(scenario, (client_summary, &evidence.recovery.impact), counts, false)
    });
    gaps
}

/// Returns whether a scenario has no records and expects nothing of its cluster. A cluster for
/// applications has no recovery phase, and its test decides what should happen.
fn tests_nothing(evidence: &RunEvidence<'_>) -> bool {
    let RunEvidence { scenario, checks, counts, recovery, .. } = *evidence;
    let has_custom_check = checks.iter().any(|check| check_info(check.name).is_none());
    let expectation = nearest_expectation(scenario);
    // A table without a claim is a test only of the cluster. In a swarm, a seed can omit any client.
    let is_about_cluster = scenario.is_swarm || scenario.producers.is_empty();
    let expects_something = has_predictions(expectation)
        || !expectation.holds.is_empty()
        || (is_about_cluster && *expectation != Expectation::default())
        || !scenario.admin_commands.is_empty()
        || has_custom_check;
    recovery.is_tested() && counts.sends == 0 && counts.reads == 0 && !expects_something
}

/// Returns the doubts about work that was not done. After a complete recovery phase, only work that
/// no client owes is left, such as the records of a group whose consumers have all stopped.
pub(super) fn unfinished_work(
    scenario: &Scenario,
    (client_summary, impact): (&ClientSummary, &Impact),
    counts: &Counts,
    is_recovered: bool,
) -> Vec<TestGap> {
    let mut gaps = Vec::new();
    // A disabled client starts after the end of the run, and owes no work.
    let end = Instant::ZERO.plus(scenario.duration);
    let consumers = || scenario.consumers.iter().filter(|consumer| consumer.start <= end);
    let producers = scenario.producers.iter().filter(|producer| producer.start <= end);
    for reader in &client_summary.readers {
        let client = impact.client(&reader.name, false);
        let unfinished = client.map_or(0, |client| client.amount(Harm::Unread));
        let unread = reader.unread + reader.unread_after_stop;
        // A consumer that stays paused owes nothing, but it has not read its records either.
        let mut members = consumers().filter(|member| reader_name(member) == reader.name);
        let is_paused = is_recovered && unfinished > 0 && !members.all(stops);
        let has_left_records = unread > 0 || is_paused;
        if has_left_records && !is_stopped_on_purpose(scenario, &reader.name) {
            let noun = if reader.is_group { "group" } else { "consumer" };
            let records = counted(if unfinished > 0 { unfinished } else { unread }, "record");
            gaps.push((Harm::Unread, format!("{noun} {} left {records} unread", reader.name)));
        }
    }
    let shares = consumers().filter_map(|consumer| consumer.setup.share.as_ref());
    for name in shares.map(|share| share.group.as_str()).collect::<std::collections::BTreeSet<_>>()
    {
        let group = client_summary.share_groups.iter().find(|group| group.name == name);
        let (is_loaded, group) = (group.is_some(), group.cloned().unwrap_or_default());
        if let pending @ 1.. = group.unacknowledged + group.undelivered {
            gaps.push((
                Harm::Unread,
                format!("share group {name} left {} unacknowledged", counted(pending, "record")),
            ));
        } else if counts.acked > 0
            && group.accepted + group.rejected + group.exhausted + group.deleted + group.skipped
                == 0
            && !has_disabled_input(scenario, name)
            && !(is_recovered && is_loaded && has_failed_input(scenario, impact, name))
        {
            gaps.push((Harm::Idle, format!("share group {name} received no record")));
        }
    }
    // Faults can abort all transactions of a run. The phase has shown that a later one commits.
    let can_commit = |topic: &str| {
        is_recovered
            && counts.transactions_aborted > 0
            && scenario.producers.iter().any(|it| {
                it.setup.topic == topic
                    && it.setup.transactions.is_some_and(|plan| plan.abort_every != 1)
            })
    };
    let inputs: Vec<&String> = producers.map(|producer| &producer.setup.topic).collect();
    let outputs =
        consumers().filter_map(|consumer| Some(&consumer.setup.application.writes.as_ref()?.topic));
    for topic in inputs.iter().copied().chain(outputs).filter(|topic| {
        counts.acked > 0
            && !client_summary.topics_with_records.contains(*topic)
            && !can_commit(topic)
    }) {
        gaps.push((Harm::Idle, format!("no record was committed to {topic}")));
    }
    // The parser verifies the names of topics, but it cannot verify a pattern.
    for text in consumers().filter_map(|consumer| consumer.setup.pattern.as_ref()) {
        let topics = &client_summary.topics_with_records;
        let matches = |pattern: Pattern| topics.iter().any(|topic| pattern.matches(topic));
        if !topics.is_empty() && !Pattern::compile(text).is_ok_and(matches) {
            gaps.push((
                Harm::Unread,
                format!("the pattern {text} matches no topic that has records"),
            ));
        }
    }
    gaps.dedup();
    gaps
}

/// Returns whether the topics of a share group have producers, all of which are disabled.
fn has_disabled_input(scenario: &Scenario, group: &str) -> bool {
    let is_input = |topic: &String| {
        scenario.consumers.iter().map(|consumer| &consumer.setup).any(|setup| {
            setup.share.as_ref().is_some_and(|share| share.group.as_str() == group)
                && setup.subscribe.contains(topic)
        })
    };
    let producers = scenario.producers.iter().filter(|producer| is_input(&producer.setup.topic));
    let first_start = producers.map(|producer| producer.start).min();
    first_start.is_some_and(|start| start > Instant::ZERO.plus(scenario.duration))
}

/// Returns whether sends have failed that were meant for a share group that had started. A new
/// group starts at the end of the log, so faults can leave it without a record.
fn has_failed_input(scenario: &Scenario, impact: &Impact, group: &str) -> bool {
    let is_member = |consumer: &&ConsumerSpec| {
        consumer.setup.share.as_ref().is_some_and(|share| share.group.as_str() == group)
    };
    scenario.producers.iter().any(|producer| {
        let client = impact.client(&producer.setup.name, true);
        client.is_some_and(|client| client.amount(Harm::FailedSends) > 0)
            && scenario.consumers.iter().filter(is_member).any(|member| {
                member.setup.subscribe.contains(&producer.setup.topic)
                    && producer.load.as_ref().is_some_and(|load| member.start < load.until)
            })
    })
}

fn stops(consumer: &ConsumerSpec) -> bool {
    let mut commands = consumer.commands.iter();
    commands.any(|(_, command)| matches!(command, Command::Consume(ConsumerCommand::Close)))
}

/// Returns whether the scenario stops all members of a group while other consumers keep running.
fn is_stopped_on_purpose(scenario: &Scenario, group: &str) -> bool {
    let (members, others): (Vec<_>, Vec<_>) = scenario
        .consumers
        .iter()
        .partition(|it| it.setup.config.group_id.as_ref().is_some_and(|id| id.as_str() == group));
    !members.is_empty() && members.into_iter().all(stops) && !others.into_iter().all(stops)
}

/// Returns a doubt if no fault could have affected a record. One such fault among others may
/// prepare a later one.
pub(super) fn for_faults(scenario: &Scenario, activity: &Activity) -> Vec<TestGap> {
    // In combined mode, a broker without replicas can still be a controller.
    let is_unused = |victim: &Option<ProcessId>| {
        matches!(victim, Some(server @ ProcessId::Broker(broker))
            if !activity.replica_hosts.contains(*broker) && !scenario.cluster.controllers().contains(server))
    };
    let gap = match () {
        () if activity.fired.is_empty() || activity.active.is_empty() => None,
        () if activity.fired.is_subset(&activity.before_records) => {
            Some("every fault ended before the first record")
        }
        () if activity.victims.values().all(is_unused) => {
            Some("every fault hit a broker that hosts no replica")
        }
        () => None,
    };
    gap.map(|gap| (Harm::Unused, gap.to_owned())).into_iter().collect()
}

/// Returns a doubt if the applications had finished before the first fault fired.
pub(super) fn for_late_faults(activity: &Activity) -> Vec<TestGap> {
    let is_late = !activity.fired.is_empty()
        && !activity.active.is_empty()
        && activity.fired.is_subset(&activity.after_records);
    is_late
        .then(|| (Harm::Unused, "every fault fired after the last record".to_owned()))
        .into_iter()
        .collect()
}

/// Returns a doubt if a client kept asking for a topic that was never created, which usually means
/// that its name is misspelled.
pub(super) fn for_topics(activity: &Activity) -> Vec<TestGap> {
    let gap = "a client requested a topic that does not exist (UNKNOWN_TOPIC_OR_PARTITION)";
    activity.has_unknown_topic.then(|| (Harm::Idle, gap.to_owned())).into_iter().collect()
}

/// Returns the doubts about the records of external applications.
pub(super) fn for_applications(
    scenario: Option<&Scenario>,
    findings: &Findings,
    client_summary: &ClientSummary,
) -> Vec<TestGap> {
    let (activity, mut gaps) = (&client_summary.activity, for_topics(&client_summary.activity));
    for service in
        scenario.iter().flat_map(|scenario| &scenario.services).map(|service| &service.setup)
    {
        if !activity.active.is_empty() && !activity.active.contains(&service.process) {
            gaps.push((
                Harm::Idle,
                format!("no client with client.id={} produced or consumed a record", service.name),
            ));
        }
    }
    for group in
        client_summary.readers.iter().filter(|consumer| consumer.is_group && consumer.received > 0)
    {
        let missed = group
            .skipped
            .iter()
            .filter(|skipped| skipped.cause == SkipCause::BeforeStart)
            .map(|skipped| skipped.records);
        if let missed @ 1.. = missed.sum::<u64>() {
            gaps.push((
                Harm::Skipped,
                format!(
                    "group {} started after the first {}",
                    group.name,
                    counted(missed, "record")
                ),
            ));
        }
    }
    let declared = scenario.map(|scenario| scenario.topics.as_slice()).unwrap_or_default();
    if findings.written > 0
        && !declared.is_empty()
        && declared.iter().all(|topic| !client_summary.topics_with_records.contains(&topic.name))
    {
        gaps.push((
            Harm::Idle,
            "the application wrote to none of the scenario's topics".to_owned(),
        ));
    }
    if !client_summary.activity.groups.is_empty()
        && client_summary.activity.fetched_records == 0
        && findings.written > 0
    {
        gaps.push((
            Harm::Idle,
            "the application used a consumer group but fetched no record".to_owned(),
        ));
    }
    gaps
}

/// Returns a clause that names the replication factors of a share group's internal topics if the
/// cluster is too small for them.
pub(super) fn unmet_replication(scenario: &Scenario) -> Option<String> {
    let config = &scenario.cluster.config;
    let factors = [
        ("offsets.topic.replication.factor", config.offsets_topic_replication),
        ("share.coordinator.state.topic.replication.factor", config.share_topic_replication),
    ];
    let unmet =
        factors.into_iter().filter(|(_, factor)| *factor > u32::from(scenario.cluster.brokers));
    let settings: Vec<String> = unmet.map(|(key, factor)| format!("{key}={factor}")).collect();
    (!settings.is_empty())
        .then(|| format!("the cluster has too few brokers for {}", settings.join(" and ")))
}
