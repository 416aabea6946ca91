//! Explains the records that compaction removed before a consumer had received them.

use super::groups::Group;
use super::period::Period;
use super::reads::with_reading_delay;
use super::rules::CauseRule;
use super::statement::count_among;
use super::{Incident, Mechanism};
use crate::check::Harm;
use crate::check::Subject;
use crate::event::{ClientFact, Event, Fact, LogFact};
use crate::ids::{Offset, TopicPartition};
use crate::sorted::SortedSet;
use crate::trial::claims::Occurrence;
use crate::trial::remedies::catalog;

pub(super) fn incident(group: &Group<'_>) -> Option<Incident> {
    let run = group.run;
    let name = &group.summary.name;
    let records = run.verdict.impact().client(name, false)?.compacted;
    let partitions = run.index.logs.iter().filter(|_| records > 0);
    let removals = partitions.filter_map(|(partition, _)| first_removal(group, partition));
    let (cleaning, partition, offset) = removals.min_by_key(|(cleaning, ..)| cleaning.step)?;
    let text = statement!(
        "The topic {topic} is compacted, so the cleaner keeps only the last record of each key.",
        topic = run.topic_name(partition)
    );
    let rule = Mechanism::new(CauseRule::Compaction, text, [cleaning.step])
        .with_fix(run.for_topic(partition, catalog::KEEP_EVERY_RECORD))
        .with_fix(run.for_topic(partition, catalog::LONGER_COMPACTION_LAG));
    let symptom = statement!(
        "{label} never received {records}, which compaction had removed.",
        label = group.label,
        records = count_among(group.counted(Occurrence::Unread), records).of("record")
    );
    let cause = with_reading_delay(group, rule, (partition, offset), cleaning);
    Some(Incident {
        period: Period::new(cleaning.at, run.end),
        subjects: vec![Subject::from(partition)],
        ..Incident::new(Harm::Skipped, name, (cleaning.at, records), symptom, Some(cause))
    })
}

/// Returns the first cleaning that removed a record which the group never received, although it had
/// read or would read a later one.
fn first_removal<'a>(
    group: &Group<'a>,
    partition: TopicPartition,
) -> Option<(&'a Event, TopicPartition, Offset)> {
    let reads = group.reads(partition);
    let mut received = SortedSet::new();
    let mut start = None;
    for event in &reads {
        match &event.fact {
            Fact::Client(ClientFact::PollReturned { poll }) => {
                received.extend(poll.records.iter().map(|record| record.offset));
            }
            Fact::Client(ClientFact::PositionSet { offset, .. }) => {
                _ = start.get_or_insert(*offset);
            }
            _ => {}
        }
    }
    let start = start?;
    group.run.index.logs.get(partition).iter().find_map(|&event| {
        let Fact::Log(LogFact::SegmentCleaned { cleaned }) = &event.fact else { return None };
        let mut offsets = cleaned.dropped.iter().map(|(offset, _)| *offset);
        let missed = offsets.find(|offset| *offset >= start && !received.contains(offset))?;
        Some((event, partition, missed))
    })
}
