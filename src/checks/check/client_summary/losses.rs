//! Groups the lost records of the [`History`] into losses, and describes them.

use std::collections::BTreeMap;

use super::MissingRecords;
use crate::check::loss::{Acknowledgment, Loss};
use tribunal_model::event::{Acks, counted};
use tribunal_model::ids::{Offset, Step};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Instant;
use tribunal_trace::Names;
use tribunal_trace::history::History;

/// Returns the separate losses and their causes, in chronological order.
pub(super) fn explain(history: &History) -> Vec<Loss> {
    let mut losses = SortedMap::<_, Loss>::new();
    for (partition, record) in history.logs.lost() {
        let loss = Loss::new(history, partition, record.ack, record.lost.unwrap_or(Step(u32::MAX)));
        losses.entry(loss.key()).and_modify(|first| first.add(&loss)).or_insert(loss);
    }
    losses.into_values().collect()
}

/// Returns the acknowledged records that are currently lost, grouped by partition, and the causes
/// of their loss.
pub(super) fn by_partition(history: &History, names: &Names) -> BTreeMap<String, MissingRecords> {
    let losses = explain(history);
    let mut partitions = BTreeMap::<String, Vec<&Loss>>::new();
    for loss in losses.iter().filter(|loss| loss.first.acks != Acks::None) {
        partitions.entry(names.partition(loss.partition)).or_default().push(loss);
    }
    partitions.into_iter().map(|(name, losses)| (name, describe(&losses, names))).collect()
}

/// Returns the successful sends with `acks=0` that no leader stored. Consecutive sends to a
/// partition are one loss.
pub(super) fn never_stored(history: &History, now: Instant) -> Vec<Loss> {
    let mut queues = SortedMap::<_, (Vec<Loss>, bool)>::new();
    for send in history.sends.acknowledged().filter(|it| it.acks == Acks::None) {
        let Some(time) = send.ended else { continue };
        let (losses, is_lost) = queues.entry((send.producer, send.partition)).or_default();
        let follows_loss = std::mem::replace(is_lost, history.is_never_stored(send, now));
        let ack = Acknowledgment::without_response(send, Offset::ZERO, time);
        match losses.last_mut() {
            _ if !*is_lost => {}
            Some(loss) if follows_loss => loss.records += 1,
            _ => losses.push(Loss::never_stored(history, send.partition, ack)),
        }
    }
    queues.into_values().flat_map(|(losses, _)| losses).collect()
}

/// Describes several losses, which must be in chronological order.
pub(super) fn describe(losses: &[&Loss], names: &Names) -> MissingRecords {
    const LISTED_MAX: usize = 4;
    let mut distinct = losses.to_vec();
    distinct.dedup_by_key(|loss| (loss.cause, loss.time.at));
    let (mut clauses, mut previous) = (Vec::new(), None);
    for loss in distinct.iter().take(LISTED_MAX) {
        let is_repeated = previous.replace(loss.cause) == Some(loss.cause);
        clauses.push(if is_repeated {
            format!("a similar loss followed at {}", loss.time.at)
        } else {
            loss.summary(names)
        });
    }
    if distinct.len() > LISTED_MAX {
        clauses.push(format!(
            "records were lost {}",
            counted(distinct.len() - LISTED_MAX, "more time")
        ));
    }
    MissingRecords {
        records: losses.iter().map(|loss| loss.records).sum(),
        why: clauses.join("; "),
    }
}
