//! Describes the selected partition or server in prose. Any state that differs from the committed metadata is described first.

use ratatui_core::style::Style;
use tribunal::ids::ProcessId;
use tribunal::trace::view::{PartitionView, ProcessView, ReplicaView, Role, RoleStatus};

use super::super::canvas::Pane;
use super::servers::{self, ListedServer};
use crate::screen::model::Focus;
use crate::screen::recording::{RecordedPartition, broker_name};
use crate::screen::{Model, theme};

/// The maximum number of sentences.
const SENTENCES_MAX: usize = 6;

/// Returns the number of rows that the sentences need.
pub(super) fn preferred_rows(model: &Model) -> usize {
    let partition = model.selected_partition().and_then(|recorded| recorded.id).and_then(|id| model.view.partition(id));
    partition.map_or(2, |partition| partition.replicas.len() + 1).clamp(2, SENTENCES_MAX)
}

pub(super) fn draw(model: &Model, listed: &[ListedServer], pane: &mut Pane<'_>) {
    let (title, sentences) = match model.focus {
        Focus::Partitions => match model.selected_partition() {
            Some(recorded) => (recorded.name.clone(), partition(model, recorded)),
            None => return,
        },
        Focus::Servers => {
            let process_view = super::selected(model, listed).and_then(|server| model.view.process(server.process));
            let Some(process_view) = process_view else { return };
            (model.recording.names.process(process_view.process).into_owned(), server(model, process_view))
        }
    };
    pane.heading(0, &title, "Tab switch list · ↑↓ select · Enter logs");
    for (y, (sentence, style)) in (1..pane.height()).zip(sentences) {
        let available = pane.width() - 4;
        pane.put_within(3, y, available, &sentence, style);
    }
}

fn partition(model: &Model, recorded: &RecordedPartition) -> Vec<(String, Style)> {
    let Some(partition) = recorded.id.and_then(|id| model.view.partition(id)) else {
        return vec![("The partition has not been created yet.".to_owned(), theme::dim())];
    };
    let Some(metadata) = &partition.committed else { return vec![("The topic is being created.".to_owned(), theme::dim())] };
    if partition.is_deleted {
        return vec![("The topic was deleted, and the replicas are deleting their logs.".to_owned(), theme::dim())];
    }
    let leader = metadata.leader.map_or_else(|| "no broker".to_owned(), |leader| broker_name(&model.recording.names, leader));
    let mut sentences = vec![(
        format!(
            "Committed: {leader} leads in epoch {}, ISR {}, partition epoch {}.{}",
            metadata.epoch.0,
            metadata.isr,
            metadata.partition_epoch.0,
            describe_reassignment(partition)
        ),
        theme::text(),
    )];
    let mut replicas: Vec<&ReplicaView> = partition.replicas.iter().filter(|replica| !replica.is_deleted).collect();
    // List the replicas with stale or wrong state first, because the last sentences may not fit.
    replicas.sort_by_key(|replica| !partition.role_status(replica).is_conflicting());
    sentences.extend(replicas.into_iter().map(|replica| replica_state(model, partition, replica)));
    sentences
}

fn describe_reassignment(partition: &PartitionView) -> String {
    let Some(metadata) = &partition.committed else { return String::new() };
    let mut label = String::new();
    if !metadata.adding.is_empty() || !metadata.removing.is_empty() {
        label.push_str(&format!(" Reassignment: adding {}, removing {}.", metadata.adding, metadata.removing));
    }
    if !metadata.elr.is_empty() {
        label.push_str(&format!(" The replicas in the ELR {} can also be elected.", metadata.elr));
    }
    label
}

/// Returns a sentence that describes the state of a replica, and the style to draw it in.
fn replica_state(model: &Model, partition: &PartitionView, replica: &ReplicaView) -> (String, Style) {
    let names = &model.recording.names;
    let name = broker_name(names, replica.broker);
    let offsets = format!("LEO {} · HW {}", replica.end, replica.high_watermark);
    let name_of = |leader: Option<tribunal::ids::BrokerId>| {
        leader.map_or_else(|| "no broker".to_owned(), |leader| broker_name(names, leader))
    };
    let actual_leader = name_of(partition.leader_id());
    let local_state = partition.role_status(replica);
    let text = match local_state {
        RoleStatus::Dead => format!("{name} is down. The log on its disk ends at offset {}.", replica.end),
        RoleStatus::StillLeads { epoch } => {
            let isr = replica.isr.map_or_else(String::new, |(isr, _)| format!(" with ISR {isr}"));
            format!("≠ {name} still acts as the leader in {epoch}{isr}. {offsets}")
        }
        RoleStatus::NotYetLeader => format!("≠ {name} was elected but has not applied the change yet. {offsets}"),
        RoleStatus::FollowsOther { leader, epoch } => {
            format!("≠ {name} has stale metadata: it follows {} in {epoch} instead of {actual_leader}. {offsets}", name_of(leader))
        }
        RoleStatus::OtherIsr { isr } => format!("≠ {name} leads with ISR {isr}, which is not the committed ISR. {offsets}"),
        RoleStatus::Offline => {
            let reason = replica.trouble.as_ref().map_or_else(String::new, |reason| format!(": {reason}"));
            format!("≠ {name}'s replica is offline{reason}.")
        }
        RoleStatus::Stray => format!("≠ {name} is still a follower but is no longer a replica. {offsets}"),
        RoleStatus::Idle => format!("{name} has no role yet. {offsets}"),
        RoleStatus::True => match (replica.role, replica.isr) {
            (Role::Leader { epoch }, Some((isr, maximal))) if isr != maximal => {
                format!("{name} leads in {epoch} with ISR {isr} and has proposed {maximal}. {offsets}")
            }
            (Role::Leader { epoch }, _) => format!("{name} leads in {epoch}. {offsets}"),
            (Role::Follower { epoch, leader }, _) => format!("{name} follows {} in {epoch}. {offsets}", name_of(leader)),
            (Role::None | Role::Offline, _) => format!("{name} is no longer a replica."),
        },
    };
    let style = if local_state.is_conflicting() {
        theme::fault()
    } else if local_state == RoleStatus::Dead {
        theme::dim()
    } else {
        theme::text()
    };
    (text, style)
}

fn server(model: &Model, process_view: &ProcessView) -> Vec<(String, Style)> {
    let names = &model.recording.names;
    let mut sentences = Vec::new();
    let incarnation = format!("incarnation {}", process_view.incarnation);
    match &process_view.registration {
        Some(registration) => {
            let (label, style) = servers::broker_status(process_view);
            let rack = registration.rack.as_ref().map_or_else(String::new, |rack| format!(" · rack {rack}"));
            sentences.push((format!("{label} · {incarnation} · broker epoch {}{rack}", registration.epoch), style));
        }
        None => sentences.push((format!("{} · {incarnation}", servers::state_text(process_view.state)), theme::text())),
    }
    let quorum = &process_view.quorum;
    if quorum.role.is_some() {
        let vote =
            quorum.vote.map_or_else(String::new, |(epoch, vote)| format!(" · voted for {} in {epoch}", names.process(vote.voter)));
        let style = if servers::has_stale_leader(&model.view, process_view) { theme::fault() } else { theme::text() };
        sentences.push((format!("quorum role: {}{vote}", servers::role_text(names, &model.view, process_view)), style));
    }
    let (start, end) = process_view.metadata_log;
    if let Some(applied) = process_view.applied {
        let committed = model.view.metadata_end();
        sentences.push((format!("metadata applied up to offset {applied}, committed up to offset {committed}"), theme::text()));
    }
    if end.0 > 0 {
        let snapshot = quorum.snapshot.map_or_else(String::new, |end| format!(" · latest snapshot ends at {end}"));
        sentences.push((format!("metadata log: offsets {start} to {end}{snapshot}"), theme::dim()));
    }
    let mut notes = Vec::new();
    servers::common_notes(process_view, &mut notes);
    if !process_view.disk.failed.is_empty() {
        notes.push("a log directory failed".to_owned());
    }
    if let ProcessId::Broker(broker) = process_view.process {
        let offline = model.view.partitions().filter(|partition| {
            !partition.is_deleted && partition.replica(broker).is_some_and(|replica| replica.role == Role::Offline)
        });
        notes.extend(offline.take(3).map(|partition| format!("{} offline", names.partition(partition.partition))));
    }
    if !notes.is_empty() {
        sentences.push((notes.join(" · "), theme::client()));
    }
    sentences
}
