//! Compares the acknowledgments of the share groups with the final read.

use super::admin::AdminCalls;
use super::discrepancy::{Discrepancies, DiscrepancyKind};
use super::snapshot::Snapshot;
use crate::check::LogPosition;
use crate::check::list::Shared;
use crate::check::violation::Particulars;
use tribunal_model::context::{Command, GroupAdminCommand};
use tribunal_model::event::{ApiKey, GroupId};
use tribunal_model::ids::Offset;
use tribunal_model::protocol::Request;

/// Verifies that no share group can receive a record again that it has acknowledged.
pub(super) fn compare(
    snapshot: &Snapshot,
    admin: &AdminCalls,
    state: Shared<'_>,
    found: &mut Discrepancies,
) {
    for reader in &state.history.reads.all {
        let Some(group) = reader.group.as_ref().filter(|it| !may_reset(admin, it)) else {
            continue;
        };
        for (&partition, progress) in &reader.partitions {
            let Some(log) = snapshot.partitions.get(&partition) else { continue };
            let Some(completed) = snapshot.shares.get(&(group.clone(), partition)) else {
                found.undecided += progress.acknowledged.len() as u64;
                continue;
            };
            found.cases += progress.acknowledged.len() as u64;
            for (acknowledged, ranges) in &progress.acknowledged {
                let readable = ranges.iter().flat_map(|(first, last)| {
                    let records = log.records().iter().skip(log.index_from(*first));
                    records.map(|record| record.offset).take_while(move |it| it <= last)
                });
                for offset in readable.filter(|offset| !includes(completed, *offset)) {
                    let detail = format!(
                        "share group {group} acknowledged {}, but its stored state allows \
                         another delivery",
                        state.names.location(partition, offset)
                    );
                    let position = Some(LogPosition::new(partition, offset));
                    let detection =
                        found.add(DiscrepancyKind::LostAcknowledgment, position, detail);
                    detection.subject.group = Some(group.clone());
                    detection.particulars = Particulars::LoadedState;
                    detection.earlier_step = Some(*acknowledged);
                }
            }
        }
    }
}

fn includes(ranges: &[(Offset, Offset)], offset: Offset) -> bool {
    ranges.iter().any(|(first, last)| (*first..=*last).contains(&offset))
}

/// Returns whether an admin client may have discarded the state of a share group.
fn may_reset(admin: &AdminCalls, group: &GroupId) -> bool {
    let apis =
        [ApiKey::AlterShareGroupOffsets, ApiKey::DeleteShareGroupOffsets, ApiKey::DeleteGroups];
    apis.into_iter().any(|api| admin.is_unknown(api))
        || admin.sent().any(|call| match &call.command {
            Command::Ask(Request::AlterShareGroupOffsets(request)) => request.group == *group,
            Command::Ask(Request::DeleteShareGroupOffsets(request)) => request.group == *group,
            Command::Group(GroupAdminCommand::Delete(deleted)) => deleted == group,
            _ => false,
        })
}
