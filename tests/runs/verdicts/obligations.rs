//! Tests the obligations of timeouts and background tasks.
//!
//! Each test records a correct run. It then evaluates the events under another setting, as if a
//! process had used the wrong value, or after an edit that imitates a bug.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{run, text_of, unexpecting, violations_after};
use tribunal::config::{BrokerConfig, ConsumerConfig, ProducerConfig, TopicConfig};
use tribunal::event::{
    ApiKey, ControllerFact, Event, Fact, GroupFact, GroupState, LogFact, NetworkFact, ReplicaFact,
    WorldFact,
};
use tribunal::ids::BrokerId;
use tribunal::trial::Outcome;
use tribunal::trial::checks_for;
use tribunal_core::internal::Obligation::{self, *};
use tribunal_core::internal::SETTINGS_WITHOUT_OBLIGATION;
use tribunal_tests::parse_valid;

const REPLICATION: &str = include_str!("../../data/obligations/replication.toml");
const ELECTIONS: &str = include_str!("../../data/obligations/elections.toml");
const SESSIONS: &str = include_str!("../../data/obligations/sessions.toml");
const LOADED_MEMBER: &str = include_str!("../../data/obligations/loaded-member.toml");
const REBALANCES: &str = include_str!("../../data/obligations/rebalances.toml");
const PRODUCERS: &str = include_str!("../../data/obligations/producers.toml");
const RETENTION: &str = include_str!("../../data/obligations/retention.toml");
const COMPACTION: &str = include_str!("../../data/obligations/compaction.toml");

/// A run that meets all obligations.
struct Recording {
    text: String,
    outcome: Outcome,
}

impl Recording {
    #[track_caller]
    fn new(text: &str) -> Self {
        let recording = Self { text: text.to_owned(), outcome: run(&parse_valid(text)) };
        assert_eq!(recording.edited(|_| true), BTreeSet::new(), "{text}");
        recording
    }

    #[track_caller]
    fn with_fault(text: &str, fault: &str) -> Self {
        Self::new(&text.replacen("faults = [", &format!("faults = [{{ {fault} }}, "), 1))
    }

    fn violated(&self, text: &str, edit: impl FnMut(&mut Event) -> bool) -> BTreeSet<Obligation> {
        let violations = violations_after(checks_for(&parse_valid(text)), &self.outcome, edit);
        let is_violated = |obligation: &Obligation| {
            let info = obligation.info();
            violations.iter().any(|it| it.check == info.check.name() && it.kind.0 == info.kind)
        };
        Obligation::ALL.iter().copied().filter(is_violated).collect()
    }

    fn edited(&self, edit: impl FnMut(&mut Event) -> bool) -> BTreeSet<Obligation> {
        self.violated(&self.text, edit)
    }

    /// Asserts that each obligation is violated if a setting is declared with its second value.
    #[track_caller]
    fn assert_settings(&self, cases: &[(&str, &str, &str, Obligation)]) {
        let mut missed = cases.to_vec();
        missed.retain(|(key, used, declared, obligation)| {
            let text = self
                .text
                .replace(&format!("\"{key}\" = {used}"), &format!("\"{key}\" = {declared}"));
            !self.violated(&text, |_| true).contains(obligation)
        });
        assert_eq!(missed, []);
    }

    /// Like [`Self::assert_settings`], for topic settings, which the checks read from an event.
    #[track_caller]
    fn assert_topic_settings(&self, cases: &[(&str, &str, Obligation)]) {
        let mut missed = cases.to_vec();
        missed.retain(|(key, declared, obligation)| {
            let violated = self.edited(|event| {
                if let Fact::Controller(ControllerFact::TopicCreated { topic }) = &mut event.fact {
                    let config = &mut Arc::make_mut(topic).config;
                    config.retain(|(other, _)| other != key);
                    config.push(((*key).to_owned(), (*declared).to_owned()));
                }
                true
            });
            !violated.contains(obligation)
        });
        assert_eq!(missed, []);
    }

    #[track_caller]
    fn assert_without(&self, obligation: Obligation, is_omitted: impl Fn(&Fact) -> bool) {
        let violated = self.edited(|event| !is_omitted(&event.fact));
        assert!(violated.contains(&obligation), "{obligation:?} is not in {violated:?}");
    }

    #[track_caller]
    fn assert_after(&self, obligation: Obligation, edit: impl Fn(&mut Fact)) {
        let violated = self.edited(|event| {
            edit(&mut event.fact);
            true
        });
        assert!(violated.contains(&obligation), "{obligation:?} is not in {violated:?}");
    }
}

#[test]
fn every_timeout_and_background_setting_has_obligation_or_reason() {
    let keys = [BrokerConfig::KEYS, TopicConfig::KEYS, ProducerConfig::KEYS, ConsumerConfig::KEYS]
        .concat();
    let names = |pattern: &str| -> Vec<&str> {
        let is_match = |name: &&str| {
            pattern.strip_suffix('*').map_or(*name == pattern, |it| name.starts_with(it))
        };
        let names: Vec<_> = keys.iter().map(|key| key.name).filter(is_match).collect();
        assert!(!names.is_empty(), "no setting matches {pattern}");
        names
    };
    let covered: BTreeSet<_> =
        Obligation::ALL.iter().flat_map(|it| it.info().settings).flat_map(|it| names(it)).collect();
    let omitted: BTreeSet<_> =
        SETTINGS_WITHOUT_OBLIGATION.iter().flat_map(|it| it.0).flat_map(|it| names(it)).collect();
    assert_eq!(covered.intersection(&omitted).next(), None);

    let words = [
        "ms",
        "seconds",
        "minutes",
        "hours",
        "retention",
        "segment",
        "cleaner",
        "cleanable",
        "cleanup",
        "compaction",
        "flush",
        "rebalance",
        "imbalance",
        "election",
        "rate",
    ];
    let mut missing = names("*");
    missing.retain(|name| name.split('.').any(|word| words.contains(&word)));
    missing.retain(|name| !covered.contains(name) && !omitted.contains(name));
    assert!(missing.is_empty(), "add {missing:?} to src/checks/check/obligations/table.rs");
}

#[test]
pub(super) fn replication_timeouts_hold_in_both_directions() {
    Recording::new(REPLICATION).assert_settings(&[
        ("replica.lag.time.max.ms", "4000", "4200", EarlyIsrShrink),
        ("replica.lag.time.max.ms", "4000", "1500", LateIsrShrink),
        ("broker.session.timeout.ms", "2000", "2050", EarlyFencing),
        ("broker.session.timeout.ms", "2000", "1000", LateFencing),
        ("leader.imbalance.check.interval.seconds", "25", "26", EarlyPreferredElection),
        ("auto.leader.rebalance.enable", "true", "false", EarlyPreferredElection),
        ("leader.imbalance.check.interval.seconds", "25", "4", LatePreferredElection),
    ]);
    Recording::new(ELECTIONS).assert_settings(&[(
        "unclean.leader.election.interval.ms",
        "10000",
        "2000",
        LateUncleanElection,
    )]);
}

#[test]
pub(super) fn caught_up_replica_joins_isr_and_completes_reassignment() {
    let recording = Recording::new(REPLICATION);
    recording.assert_without(LateIsrExpansion, |fact| {
        matches!(fact, Fact::Replica(ReplicaFact::IsrProposed { .. }))
    });
    recording.assert_after(LateReassignment, |fact| {
        if let Fact::Controller(ControllerFact::PartitionChanged { now, .. }) = fact {
            Arc::make_mut(now).isr = now.isr.union(now.adding);
        }
    });
    recording.assert_after(EarlyReassignment, |fact| {
        if let Fact::Controller(ControllerFact::PartitionChanged { now, .. }) = fact {
            Arc::make_mut(now).isr = now.isr.without(BrokerId(3));
        }
    });
}

#[test]
fn discarded_proposal_delays_expansion_only_in_its_own_partition_epoch() {
    let text = text_of("found/discarded-isr-proposal").replace(r#"at = "17s""#, r#"at = "9.5s""#);
    Recording::new(&text).assert_after(LateIsrExpansion, |fact| {
        if let Fact::Replica(ReplicaFact::IsrProposed { partition_epoch, .. }) = fact {
            partition_epoch.0 = 0;
        }
    });
}

#[test]
pub(super) fn sessions_and_offsets_expire_on_time() {
    Recording::new(SESSIONS).assert_settings(&[
        ("session.timeout.ms", "3000", "3400", EarlySessionExpiry),
        ("session.timeout.ms", "3000", "2000", LateSessionExpiry),
        ("group.consumer.session.timeout.ms", "5000", "5010", EarlySessionExpiry),
        ("group.consumer.session.timeout.ms", "5000", "3500", LateSessionExpiry),
        ("group.initial.rebalance.delay.ms", "2000", "2010", EarlyFirstGeneration),
        ("group.initial.rebalance.delay.ms", "2000", "500", LateFirstGeneration),
        ("auto.commit.interval.ms", "2000", "1000", LateAutoCommit),
        ("offsets.retention.minutes", "2", "3", EarlyOffsetExpiry),
        ("offsets.retention.minutes", "2", "1", LateOffsetExpiry),
    ]);
}

#[test]
fn loaded_classic_member_has_timeout_of_its_group_until_its_first_heartbeat() {
    Recording::new(LOADED_MEMBER).assert_settings(&[(
        "group.consumer.session.timeout.ms",
        "9000",
        "7000",
        LateSessionExpiry,
    )]);
    Recording::new(&LOADED_MEMBER.replace("9.9s", "14s")).assert_settings(&[(
        "session.timeout.ms",
        "4000",
        "2500",
        LateSessionExpiry,
    )]);
}

#[test]
pub(super) fn rebalances_wait_exactly_for_their_timeout() {
    Recording::new(REBALANCES).assert_settings(&[
        ("max.poll.interval.ms", "3000", "3010", EarlyRebalanceTimeout),
        ("max.poll.interval.ms", "3000", "2000", LateJoinTimeout),
        ("max.poll.interval.ms", "3100", "3110", EarlyRebalanceTimeout),
        ("max.poll.interval.ms", "3100", "2000", LateSyncTimeout),
        ("max.poll.interval.ms", "6000", "2000", LateRevocationTimeout),
        ("max.poll.interval.ms", "6000", "7000", EarlyPollTimeout),
        ("max.poll.interval.ms", "6000", "4000", LatePollTimeout),
        ("group.consumer.assignment.interval.ms", "100", "8000", EarlyAssignment),
    ]);
}

#[test]
fn first_join_phase_removes_a_member_only_after_the_initial_delay() {
    Recording::new(include_str!("../../data/obligations/failed-upgrade.toml")).assert_settings(&[
        ("group.initial.rebalance.delay.ms", "2000", "2010", EarlyRebalanceTimeout),
    ]);
}

#[test]
fn poll_timer_is_suspended_only_while_the_coordinator_is_unknown() {
    let recording = Recording::new(
        &REBALANCES
            .replace("= \"consumer\"", "= \"classic\"")
            .replace("\"4s\", config = { \"group", "\"13s\", config = { \"group"),
    );
    let is_late = |discovery_end_s: u64| {
        let violated = recording.violated(&recording.text.replace("6000", "4000"), |event| {
            if let Fact::Network(NetworkFact::MessageSent { message, .. }) = &mut event.fact
                && message.api == ApiKey::Heartbeat
                && event.at.0 < discovery_end_s * 1_000_000
            {
                message.api = ApiKey::FindCoordinator;
            }
            true
        });
        violated.contains(&LatePollTimeout)
    };
    assert_eq!([5, 60].map(is_late), [true, false]);
}

#[test]
fn record_that_reuses_an_offset_has_its_own_flush_deadline() {
    Recording::new(include_str!("../../data/obligations/reused-offset.toml"))
        .assert_without(LateFlushByTime, |fact| {
            matches!(fact, Fact::Log(LogFact::LogFlushed { .. }))
        });
}

#[test]
pub(super) fn rebalance_starts_and_ends_without_waiting_for_timeout() {
    let recording = Recording::new(SESSIONS);
    recording.assert_without(LateRebalance, |fact| {
        matches!(fact, Fact::Group(GroupFact::GroupStateChanged { state, .. })
            if *state != GroupState::Stable)
    });
    recording.assert_without(LateGeneration, |fact| {
        matches!(fact, Fact::Group(GroupFact::GroupStateChanged { state: GroupState::Empty, .. }))
    });
}

#[test]
pub(super) fn historical_group_stalls_name_their_group() {
    for (name, obligation) in
        [("c9-stuck-group", LateSyncTimeout), ("c7-static-ghost", LateReplacement)]
    {
        let scenario = unexpecting(name);
        let violations = violations_after(checks_for(&scenario), &run(&scenario), |_| true);
        let violation =
            violations.iter().find(|it| it.kind.0 == obligation.info().kind).expect(name);
        assert_eq!(violation.subject.group.as_deref().map(String::as_str), Some("packers"));
    }
}

#[test]
fn deadline_waits_only_for_its_own_process() {
    for fault in [
        r#"at = "12s", pause = "coordinator(g1)", resume-after = "5s""#,
        r#"at = "12s", crash = "coordinator(g1)", restart-after = "5s""#,
        "at = '9s', disk = { of = 'coordinator(g1)', fault = 'stalls', stall = '6s' }, \
         heal-after = '2s'",
    ] {
        Recording::with_fault(SESSIONS, fault);
    }
    Recording::with_fault(SESSIONS, r#"at = "10s", pause = "p1", resume-after = "9s""#)
        .assert_settings(&[("session.timeout.ms", "3000", "2000", LateSessionExpiry)]);
}

#[test]
fn deadline_follows_clock_of_its_process() {
    let is_clock = |fact: &Fact| {
        matches!(fact, Fact::World(WorldFact::ClockSet { .. } | WorldFact::ClockJumped { .. }))
    };
    for (ppm, obligation) in [(-400_000, LateSessionExpiry), (400_000, EarlySessionExpiry)] {
        let drift = format!(
            "at = '10s', clock-drift = {{ process = 'coordinator(g1)', ppm = {ppm} }}, \
             heal-after = '9s'"
        );
        Recording::with_fault(SESSIONS, &drift).assert_without(obligation, is_clock);
    }
    for (by, obligation) in [("-4s", LateAbort), ("4s", EarlyAbort)] {
        let jump = format!(
            "at = '2500ms', \
             clock-jump = {{ process = 'transaction-coordinator(shop)', by = '{by}' }}"
        );
        Recording::with_fault(PRODUCERS, &jump).assert_without(obligation, is_clock);
    }
}

#[test]
pub(super) fn transactions_batches_and_producers_expire_on_time() {
    Recording::new(PRODUCERS).assert_settings(&[
        ("transaction.timeout.ms", "4000", "5100", EarlyAbort),
        ("transaction.timeout.ms", "4000", "2000", LateAbort),
        ("transactional.id.expiration.ms", "5000", "5600", EarlyTransactionalIdExpiry),
        ("transactional.id.expiration.ms", "5000", "3500", LateTransactionalIdExpiry),
        ("delivery.timeout.ms", "6000", "6010", EarlyDeliveryTimeout),
        ("delivery.timeout.ms", "6000", "5000", LateDeliveryTimeout),
        ("producer.id.expiration.ms", "7000", "7600", EarlyProducerExpiry),
        ("producer.id.expiration.ms", "7000", "5500", LateProducerExpiry),
    ]);
}

#[test]
pub(super) fn segments_follow_topic_settings() {
    Recording::new(RETENTION).assert_topic_settings(&[
        ("segment.bytes", "2300", EarlyRoll),
        ("segment.bytes", "1800", LateRoll),
        ("segment.ms", "300", LateRoll),
        ("flush.messages", "2", LateFlushByCount),
        ("flush.ms", "100", LateFlushByTime),
        ("retention.ms", "9500", EarlyDeletion),
        ("retention.ms", "6500", IncompleteRetention),
        ("retention.ms", "3000", LateDeletionByTime),
        ("retention.bytes", "4096", LateDeletionBySize),
        ("cleanup.policy", "compact", DeletedAgainstPolicy),
    ]);
}

#[test]
pub(super) fn retention_runs_on_schedule_and_moves_log_start() {
    let recording = Recording::new(RETENTION);
    recording.assert_settings(&[
        ("log.retention.check.interval.ms", "3000", "1000", LateDeletionBelowStart),
        ("log.initial.task.delay.ms", "100", "7000", EarlyFirstRetention),
    ]);
    recording.assert_without(LateLogStart, |fact| {
        matches!(fact, Fact::Log(LogFact::LogStartAdvanced { .. }))
    });
    recording.assert_without(EarlyLogStart, |fact| {
        matches!(fact, Fact::Network(NetworkFact::MessageSent { message, .. })
            if message.api == ApiKey::DeleteRecords)
    });
}

#[test]
fn only_the_cleaner_deletes_segments_before_the_initial_delay() {
    let text = RETENTION
        .replace("delay.ms\" = 100", "delay.ms\" = 60000, 'log.cleaner.backoff.ms' = 1000")
        .replace("\"retention.ms", "'cleanup.policy' = 'compact,delete', \"retention.ms")
        .replace("rate = 20", "rate = 20, keys = 1000");
    Recording::new(&text).assert_topic_settings(&[(
        "cleanup.policy",
        "delete",
        EarlyFirstRetention,
    )]);
}

#[test]
pub(super) fn compaction_follows_topic_settings() {
    Recording::new(COMPACTION).assert_topic_settings(&[
        ("cleanup.policy", "delete", DisabledCleaning),
        ("min.cleanable.dirty.ratio", "0.6", EarlyCleaningByRatio),
        ("min.cleanable.dirty.ratio", "0.1", LateCleaningByRatio),
        ("min.compaction.lag.ms", "2300", EarlyCleaningByLag),
        ("min.compaction.lag.ms", "500", ShortCleaning),
        ("max.compaction.lag.ms", "2500", LateCleaningByLag),
        ("segment.bytes", "1024", OversizedMerge),
        ("delete.retention.ms", "59990", LateHorizon),
    ]);
}

#[test]
pub(super) fn compaction_pass_completes_its_work() {
    let recording = Recording::new(COMPACTION);
    recording.assert_after(IncompleteCleaning, |fact| {
        if let Fact::Log(LogFact::SegmentCleaned { cleaned }) = fact {
            Arc::make_mut(cleaned).dropped.pop();
        }
    });
    recording.assert_after(UnstableCleaning, |fact| {
        if let Fact::Log(LogFact::CleaningFinished { end, .. }) = fact {
            *end = end.next();
        }
    });
    recording.assert_after(AbandonedCleaning, |fact| {
        if let Fact::Log(LogFact::CleaningFinished { partition, .. }) = *fact {
            *fact = LogFact::CleaningFailed { partition, why: Arc::default() }.into();
        }
    });
    // The cleaner sets no horizon, so tombstones outlive a short retention.
    recording.assert_after(LateTombstoneRemoval, |fact| match fact {
        Fact::Log(LogFact::SegmentCleaned { cleaned }) => Arc::make_mut(cleaned).horizons.clear(),
        Fact::Controller(ControllerFact::TopicCreated { topic }) => {
            Arc::make_mut(topic).config.push(("delete.retention.ms".to_owned(), "100".to_owned()));
        }
        _ => {}
    });
}

#[test]
pub(super) fn deletion_by_size_and_of_tombstones_is_never_early() {
    let limited = RETENTION.replace("\"retention.ms\" = 8000", "\"retention.bytes\" = 4096");
    Recording::new(&limited).assert_topic_settings(&[(
        "retention.bytes",
        "8192",
        DeletedWithinRetentionBytes,
    )]);
    let recording = Recording::new(&COMPACTION.replace("= 60000", "= 1000"));
    recording.assert_after(RemovedBeforeHorizon, |fact| match fact {
        Fact::Log(LogFact::SegmentCleaned { cleaned }) => Arc::make_mut(cleaned).horizons.clear(),
        Fact::Controller(ControllerFact::TopicCreated { topic }) => {
            Arc::make_mut(topic)
                .config
                .push(("delete.retention.ms".to_owned(), "60000".to_owned()));
        }
        _ => {}
    });
    recording.assert_after(HorizonMoved, |fact| {
        if let Fact::Log(LogFact::SegmentCleaned { cleaned }) = fact {
            Arc::make_mut(cleaned).horizons.extend_from_within(..);
        }
    });
}

#[test]
fn deleted_records_need_no_flush() {
    let text = RETENTION
        .replace(r#""retention.ms" = 8000"#, r#""retention.ms" = 100, "flush.ms" = 14000"#);
    Recording::new(&text).assert_topic_settings(&[("flush.ms", "100", LateFlushByTime)]);
}

#[test]
fn compaction_may_satisfy_retention_by_size() {
    let text = COMPACTION
        .replace(r#""compact""#, r#""compact,delete", "retention.bytes" = 2500"#)
        .replace(r#""log.cleaner.backoff.ms" = 200"#, r#""log.cleaner.backoff.ms" = 3000"#)
        .replace(r#""min.compaction.lag.ms" = 2000"#, r#""min.compaction.lag.ms" = 0"#)
        .replace("keys = 300", "keys = 8");
    Recording::new(&text).assert_topic_settings(&[("retention.bytes", "0", IncompleteRetention)]);
}

#[test]
fn reassignment_waits_for_removed_replica_only_while_adding_it() {
    let text = REPLICATION
        .replace("admin = [", "admin = [{ at = '28500ms', do = 'reassign orders-0 to 1,2' }, ");
    let cut = "at = '27500ms', cut = ['b3', 'leader(orders-0)'], heal-after = '2s'";
    Recording::with_fault(&text, cut).assert_after(LateReassignment, |fact| {
        if let Fact::Controller(ControllerFact::PartitionChanged { now, .. }) = fact
            && now.removing.contains(BrokerId(3))
        {
            Arc::make_mut(now).adding = now.adding.without(BrokerId(3));
        }
    });
}

#[test]
fn backward_clock_jump_delays_lingering_decision() {
    // The controller has buffered the record that fences b3 at this time.
    let jump = "at = '15969ms', clock-jump = { process = 'k1', by = '-3s' }";
    Recording::with_fault(REPLICATION, jump).assert_after(LateFencing, |fact| {
        if let Fact::World(WorldFact::ClockJumped { by_us }) = fact {
            *by_us /= 100;
        }
    });
}

#[test]
fn leader_of_deleted_topic_may_still_serve_delete_records() {
    let recording = Recording::new(RETENTION);
    for is_requested in [true, false] {
        let mut checks = checks_for(&parse_valid(RETENTION));
        for event in recording.outcome.events() {
            match &event.fact {
                Fact::Network(NetworkFact::MessageSent { message, .. })
                    if message.api == ApiKey::DeleteRecords && !is_requested => {}
                Fact::Log(LogFact::LogStartAdvanced { partition, .. }) => {
                    let mut deletion = event.clone();
                    deletion.fact = ControllerFact::TopicDeleted { topic: partition.topic }.into();
                    checks.observe(&deletion);
                    checks.observe(event);
                    break;
                }
                _ => checks.observe(event),
            }
        }
        let violations = checks.into_report().violations;
        let is_early = violations.iter().any(|it| it.kind.0 == EarlyLogStart.info().kind);
        assert_eq!(is_early, !is_requested);
    }
}
