//! Draws the share groups below the consumer groups. The members of a share group can read the same
//! partition, so the group has counts of delivery results instead of an ownership chart.
//!
//! ```text
//! ─ workers ────────────────────────────── share group · epoch 4 · 2 members ─
//!    w-1.1     orders-0
//!    w-2.1     orders-0
//!    orders-0  start offset 2 · 3 accepted · 2 released · 0 archived
//! ```

use std::sync::Arc;

use tribunal_core::event::{
    AssignmentFacts, Event, Fact, GroupId, MemberId, SettleReason, ShareFact, counted,
};
use tribunal_core::ids::{Offset, ProcessId, Step, TopicPartition};
use tribunal_core::protocol::RecordState;
use tribunal_core::sorted::SortedMap;

use super::super::canvas::{Pane, width};
use super::members::partitions_text;
use crate::screen::{Model, theme};

pub(crate) type ShareGroups = SortedMap<GroupId, ShareGroup>;

/// The history of a share group. Each list has a value for every step that changed it.
#[derive(Debug, Default)]
pub(crate) struct ShareGroup {
    members: Vec<(Step, Vec<MemberId>)>,
    assignments: Vec<(Step, Arc<AssignmentFacts>)>,
    partitions: SortedMap<TopicPartition, Vec<(Step, Deliveries)>>,
    members_max: usize,
}

#[derive(Clone, Copy, Debug, Default)]
struct Deliveries {
    /// The broker that loaded the share partition last. The events of a former leader are ignored.
    leader: Option<ProcessId>,
    start: Offset,
    accepted: u64,
    released: u64,
    archived: u64,
}

fn value_at<T>(history: &[(Step, T)], step: Step) -> Option<&T> {
    history
        .get(history.partition_point(|(at, _)| *at <= step).checked_sub(1)?)
        .map(|(_, value)| value)
}

impl ShareGroup {
    fn observe(&mut self, event: &Event, fact: &ShareFact) {
        let (member, has_joined) = match fact {
            ShareFact::ShareMemberJoined { member, .. } => (&member.member, true),
            ShareFact::ShareMemberLeft { member, .. } => (member, false),
            ShareFact::ShareAssignmentDecided { assignment, .. } => {
                return self.assignments.push((event.step, Arc::clone(assignment)));
            }
            _ => return self.observe_records(event, fact),
        };
        let mut members = value_at(&self.members, event.step).cloned().unwrap_or_default();
        members.retain(|other| other != member);
        members.extend(has_joined.then(|| Arc::clone(member)));
        members.sort();
        self.members_max = self.members_max.max(members.len());
        self.members.push((event.step, members));
    }

    fn observe_records(&mut self, event: &Event, fact: &ShareFact) {
        let Some((_, partition)) = fact.share_partition() else { return };
        let history = self.partitions.entry(partition).or_default();
        let mut now = value_at(history, event.step).copied().unwrap_or_default();
        match fact {
            ShareFact::SharePartitionLoaded { start, .. } => {
                (now.leader, now.start) = (Some(event.process), *start);
            }
            _ if now.leader != Some(event.process) => return,
            ShareFact::ShareStartOffsetAdvanced { offset, .. } => now.start = *offset,
            ShareFact::RecordsSettled { why, batches, .. }
                if !matches!(why, SettleReason::Gap | SettleReason::Aborted) =>
            {
                for batch in batches.iter() {
                    let total = match batch.state {
                        RecordState::Acknowledged => &mut now.accepted,
                        RecordState::Archived => &mut now.archived,
                        RecordState::Available | RecordState::Acquired => &mut now.released,
                    };
                    *total += batch.last.next().since(batch.first);
                }
            }
            _ => return,
        }
        history.push((event.step, now));
    }

    /// Returns the height of the group at its largest, so that the layout stays fixed between
    /// steps.
    fn rows(&self) -> i32 {
        i32::try_from(1 + self.members_max + self.partitions.len()).unwrap_or(0)
    }

    fn draw(&self, model: &Model, name: &str, pane: &mut Pane<'_>) {
        let Some(members) = value_at(&self.members, model.cursor()) else {
            return pane.heading_styled(
                0,
                name,
                "share group · does not exist yet",
                theme::strong(),
            );
        };
        let assignment = value_at(&self.assignments, model.cursor());
        let status = format!(
            "share group · epoch {} · {}",
            assignment.map_or(0, |it| it.epoch),
            counted(members.len(), "member")
        );
        pane.heading_styled(0, name, &status, theme::strong());
        let mut rows = Vec::new();
        for member in members {
            let assigned = assignment.and_then(|it| {
                it.members.iter().find(|(id, partitions)| id == member && !partitions.is_empty())
            });
            let text = assigned.map_or_else(
                || "no assignment yet".to_owned(),
                |(_, partitions)| {
                    format!("assigned {}", partitions_text(partitions, &model.recording.names))
                },
            );
            rows.push((member.to_string(), text));
        }
        for (partition, history) in &self.partitions {
            let Some(Deliveries { start, accepted, released, archived, .. }) =
                value_at(history, model.cursor())
            else {
                continue;
            };
            let text = format!(
                "start offset {start} · {accepted} accepted · {released} released · {archived} \
                 archived"
            );
            rows.push((model.recording.names.partition(*partition), text));
        }
        let available = usize::try_from(pane.height() - 1).unwrap_or(0);
        if rows.len() > available {
            let omitted = rows.drain(available.saturating_sub(1)..).count();
            rows.push(("…".to_owned(), counted(omitted, "more row")));
        }
        let label_width =
            rows.iter().map(|(label, _)| width(label)).max().unwrap_or(0).min(pane.width() / 3);
        for (y, (label, text)) in (1..).zip(&rows) {
            pane.put_within(3, y, label_width, label, theme::text());
            pane.put_within(
                label_width + 5,
                y,
                pane.width() - label_width - 6,
                text,
                theme::text(),
            );
        }
    }
}

/// Returns the share groups of the run, which are indexed when they are first shown.
pub(super) fn groups(model: &Model) -> &ShareGroups {
    let recording = model.whole_recording();
    recording.flow.0.share_groups.get_or_init(|| {
        let mut groups = ShareGroups::new();
        for event in recording.events() {
            if let Fact::Share(fact) = &event.fact
                && let Some(group) = fact.group()
            {
                groups.entry(Arc::clone(group)).or_default().observe(event, fact);
            }
        }
        Arc::new(groups)
    })
}

/// Returns the share groups from the selected group onward. The share groups are numbered after the
/// consumer groups.
fn from_selected(model: &Model) -> impl Iterator<Item = (&GroupId, &ShareGroup)> {
    groups(model).iter().skip(model.group().saturating_sub(model.recording.groups.len()))
}

pub(super) fn preferred_rows(model: &Model) -> i32 {
    from_selected(model).map(|(_, group)| group.rows()).sum()
}

pub(super) fn draw(model: &Model, pane: &mut Pane<'_>) {
    let (mut y, mut later) = (0, i32::try_from(from_selected(model).count()).unwrap_or(0));
    for (name, group) in from_selected(model) {
        // Each later group keeps a row for its heading.
        later -= 1;
        let rows = group.rows().min(pane.height() - y - later).max(1);
        if y < pane.height() {
            group.draw(model, name, &mut pane.part(0, y, pane.width(), rows));
        }
        y += rows;
    }
}
