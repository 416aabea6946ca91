//! Compares the claims of the captions with the state of the cluster, and tests the explanation of
//! each caption.
#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use std::collections::BTreeSet;

use tribunal_core::event::{ClientFact, ControllerFact, Event, Fact, LogFact, ReplicaFact};
use tribunal_core::ids::{Offset, ProcessId, TopicPartition};
use tribunal_core::scenario::MUSEUM;

use super::tests::{RUNS, generated, read, walk};
use super::{FlowStep, StepKind};
use crate::panes::why;
use crate::screen::tests::text;
use crate::screen::{Model, ScreenMessage, update};

fn current_step(model: &Model) -> &FlowStep {
    &model.flow().steps()[model.flow().index_of(model.cursor()).expect("the cursor is at a step")]
}

/// Returns whether a transaction is open at or before an offset. Unlike the captions, this function
/// reads the events directly.
fn is_blocked(model: &Model, id: TopicPartition, offset: Offset) -> bool {
    let mut open = BTreeSet::new();
    for event in model.recording.events().iter().take_while(|event| event.step <= model.cursor()) {
        match event.fact {
            Fact::Log(LogFact::TransactionBegan { partition, producer, first, .. })
                if partition == id && first <= offset =>
            {
                open.insert(producer);
            }
            Fact::Log(LogFact::TransactionEnded { partition, producer, marker, .. })
                if partition == id && marker <= offset =>
            {
                open.remove(&producer);
            }
            _ => {}
        }
    }
    !open.is_empty()
}

/// Returns the phrases that a caption can use for an event, and whether each phrase is true in the
/// current state.
fn claims(model: &Model, event: &Event) -> Option<Vec<(&'static str, bool)>> {
    let view = &model.view;
    Some(match &event.fact {
        Fact::Replica(ReplicaFact::HighWatermarkAdvanced { partition: id, new, .. }) => {
            let (partition, offset) = (view.partition(*id)?, new.previous()?);
            let is_marker = model.flow().participants.partition_row(*id)?.markers.contains(&offset);
            vec![
                (
                    "Every in-sync replica has",
                    partition
                        .replicas
                        .iter()
                        .all(|it| it.end >= *new || !partition.is_in_sync(it.broker)),
                ),
                ("Consumers can now read it", !is_marker && !is_blocked(model, *id, offset)),
                ("open transaction at offset", is_blocked(model, *id, offset)),
            ]
        }
        Fact::Log(LogFact::TransactionEnded {
            partition,
            first: Some(_),
            marker,
            is_committed: true,
            ..
        }) => {
            vec![("can read its records", !is_blocked(model, *partition, *marker))]
        }
        Fact::Controller(ControllerFact::LeaderElected { partition, leader: None, .. }) => {
            vec![("without a leader", view.partition(*partition)?.leader_id().is_none())]
        }
        Fact::Client(ClientFact::SendAcknowledged { partition, offset, digest, .. }) => {
            vec![(
                "although only",
                view.partition(*partition)?.replicas_with_record((*offset)?, *digest).count() == 1,
            )]
        }
        Fact::Log(LogFact::RecordsAppended { partition, .. }) => {
            let leader = view.partition(*partition)?.leader_id().map(ProcessId::Broker);
            vec![("replaced as the leader", leader.is_some_and(|leader| leader != event.process))]
        }
        Fact::Replica(ReplicaFact::BecameLeader { partition, .. }) => {
            let (partition, ProcessId::Broker(broker)) =
                (view.partition(*partition)?, event.process)
            else {
                return None;
            };
            let log = partition.replica(broker)?;
            let overwritten = partition.overwritten.iter().map(|(offset, acked)| (*offset, acked));
            let is_lost = partition.acked.iter().chain(overwritten).any(|(offset, acked)| {
                log.record(offset).is_none_or(|it| it.digest != acked.digest)
            });
            vec![("does not have", is_lost)]
        }
        Fact::World(_) => {
            vec![(
                "Without a running leader",
                view.partitions()
                    .any(|it| it.leader_id().is_some_and(|leader| !view.is_up(leader))),
            )]
        }
        _ => return None,
    })
}

#[test]
fn captions_agree_with_the_state() {
    let lessons = RUNS.keys().map(|name| (*name, generated(name)));
    let (mut verified, mut false_claims) = (BTreeSet::new(), Vec::new());
    let exhibits = tribunal_tests::first_or_all(MUSEUM.iter())
        .chain(MUSEUM.iter().filter(|(name, _)| name.starts_with("t1-")));
    let exhibits = exhibits.map(|(name, _)| (*name, generated(name)));
    // Only this variant of the exhibit replicates a record behind an open transaction.
    let replicated = include_str!("../../../../tests/data/scenarios/t1-hanging-transaction.toml");
    for (name, model) in lessons.chain(exhibits).chain([("t1 with replicas", read(replicated))]) {
        for (model, caption) in walk(&model) {
            let step = current_step(&model);
            let event = step
                .events
                .last()
                .filter(|_| step.stop.is_none())
                .and_then(|last| model.recording.trace.event(*last));
            for (phrase, is_true) in
                event.and_then(|event| claims(&model, event)).unwrap_or_default()
            {
                if caption.contains(phrase) {
                    verified.insert(phrase);
                    false_claims
                        .extend((!is_true).then(|| format!("{name} at {}: {caption}", step.step)));
                }
            }
        }
    }
    assert!(false_claims.is_empty(), "{false_claims:#?}");
    assert!(
        verified.len() >= tribunal_tests::quick_or(3, 8),
        "the captions no longer use some of the phrases: {verified:?}"
    );
}

#[test]
fn why_begins_with_a_rule_at_every_step_of_every_lesson() {
    for (name, model) in tribunal_tests::sample(RUNS.iter(), 5) {
        for (model, caption) in
            walk(model).filter(|(model, _)| current_step(model).kind != StepKind::Result)
        {
            let why = why::text(&model);
            assert!(
                why.starts_with("Kafka: ") || caption.contains("the cluster was idle"),
                "{name}: {caption}\n{why}"
            );
        }
    }
}

#[test]
fn why_explains_a_guide_stop_until_escape() {
    let (mut model, _) = walk(&RUNS["12-price-list"])
        .find(|(_, caption)| caption.starts_with("Key point"))
        .expect("the lesson has a key point");
    update(&mut model, ScreenMessage::Show(crate::screen::ViewKind::Flow));
    let before = text(&model, (80, 24));
    update(&mut model, ScreenMessage::Why);
    let screen = text(&model, (80, 24));
    assert!(
        screen.contains("Compaction keeps the latest record") && !screen.contains("Fetch"),
        "{screen}"
    );
    update(&mut model, ScreenMessage::Close);
    assert_eq!(text(&model, (80, 24)), before);
}

#[test]
fn why_shows_the_incident_at_its_steps_and_at_the_end() {
    let shows_incident = |model: &Model| why::text(model).contains("Problem: ");
    let steps: Vec<Model> = walk(&RUNS["06-lost-ack"]).map(|(model, _)| model).collect();
    for (kind, expected) in
        [(StepKind::Replicate, false), (StepKind::Loss, true), (StepKind::Result, true)]
    {
        let mut model = steps
            .iter()
            .find(|model| current_step(model).kind == kind)
            .expect("the run has a step of this kind")
            .clone();
        assert_eq!(shows_incident(&model), expected, "{kind:?}");
        update(&mut model, ScreenMessage::Why);
        for size in [(60, 16), (80, 24), (200, 60)] {
            assert_eq!(text(&model, size).contains("  Cause "), expected, "{kind:?} at {size:?}");
        }
    }
    let mut model = RUNS["06-lost-ack"].clone();
    update(&mut model, ScreenMessage::MomentForward);
    update(&mut model, ScreenMessage::MomentForward);
    assert!(
        model.is_future_hidden() && !shows_incident(&model),
        "an incident would reveal the answer"
    );
}
