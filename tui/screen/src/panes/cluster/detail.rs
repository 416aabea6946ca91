//! Describes the selected partition or server in prose. Any state that differs from the committed metadata is described first.

use ratatui_core::style::Style;
use tribunal::ids::ProcessId;
use tribunal::trace::view::{Belief, PartitionView, ProcessView, ReplicaView, Role};

use super::super::put::Pane;
use super::servers::{self, ListedServer};
use crate::screen::model::Focus;
use crate::screen::recording::{RecordedPartition, broker_name};
use crate::screen::{Model, theme};

/// The maximum number of sentences.
const SENTENCES: usize = 6;

/// Returns the number of rows that the sentences need.
pub(super) fn preferred_rows(model: &Model) -> usize {
    let partition = model.shown().and_then(|shown| shown.id).and_then(|id| model.view.partition(id));
    partition.map_or(2, |partition| partition.replicas.len() + 1).clamp(2, SENTENCES)
}

pub(super) fn draw(model: &Model, all: &[ListedServer], pane: &mut Pane<'_>) {
    let (title, sentences) = match model.focus {
        Focus::Partitions => match model.shown() {
            Some(shown) => (shown.name.clone(), partition(model, shown)),
            None => return,
        },
        Focus::Servers => {
            let known = super::selected(model, all).and_then(|server| model.view.process(server.process));
            let Some(known) = known else { return };
            (model.recording.names.process(known.process).into_owned(), server(model, known))
        }
    };
    pane.heading(0, &title, "Tab switch list · ↑↓ select · Enter logs");
    for (y, (sentence, style)) in (1..pane.height()).zip(sentences) {
        let room = pane.width() - 4;
        pane.put_within(3, y, room, &sentence, style);
    }
}

fn partition(model: &Model, shown: &RecordedPartition) -> Vec<(String, Style)> {
    let Some(partition) = shown.id.and_then(|id| model.view.partition(id)) else {
        return vec![("The partition has not been created yet.".to_owned(), theme::dim())];
    };
    let Some(truth) = &partition.committed else { return vec![("The topic is being created.".to_owned(), theme::dim())] };
    if partition.is_deleted {
        return vec![("The topic was deleted, and the replicas are deleting their logs.".to_owned(), theme::dim())];
    }
    let leader = truth.leader.map_or_else(|| "no broker".to_owned(), |leader| broker_name(&model.recording.names, leader));
    let mut sentences = vec![(
        format!(
            "Committed: {leader} leads in epoch {}, ISR {}, partition epoch {}.{}",
            truth.epoch.0,
            truth.isr,
            truth.partition_epoch.0,
            moves(partition)
        ),
        theme::text(),
    )];
    let mut replicas: Vec<&ReplicaView> = partition.replicas.iter().filter(|replica| !replica.is_deleted).collect();
    // List the replicas with stale or wrong state first, because the last sentences may not fit.
    replicas.sort_by_key(|replica| !partition.belief(replica).is_wrong());
    sentences.extend(replicas.into_iter().map(|replica| replica_state(model, partition, replica)));
    sentences
}

fn moves(partition: &PartitionView) -> String {
    let Some(truth) = &partition.committed else { return String::new() };
    let mut words = String::new();
    if !truth.adding.is_empty() || !truth.removing.is_empty() {
        words.push_str(&format!(" Reassignment: adding {}, removing {}.", truth.adding, truth.removing));
    }
    if !truth.elr.is_empty() {
        words.push_str(&format!(" The replicas in the ELR {} can also be elected.", truth.elr));
    }
    words
}

/// Returns a sentence that describes the state of a replica, and the style to draw it in.
fn replica_state(model: &Model, partition: &PartitionView, replica: &ReplicaView) -> (String, Style) {
    let names = &model.recording.names;
    let name = broker_name(names, replica.broker);
    let ends = format!("LEO {} · HW {}", replica.end, replica.high_watermark);
    let name_of = |leader: Option<tribunal::ids::BrokerId>| {
        leader.map_or_else(|| "no broker".to_owned(), |leader| broker_name(names, leader))
    };
    let truth = name_of(partition.leader_id());
    let belief = partition.belief(replica);
    let text = match belief {
        Belief::Dead => format!("{name} is down. The log on its disk ends at offset {}.", replica.end),
        Belief::StillLeads { epoch } => {
            let isr = replica.isr.map_or_else(String::new, |(isr, _)| format!(" with ISR {isr}"));
            format!("≠ {name} still acts as the leader in {epoch}{isr}. {ends}")
        }
        Belief::NotYetLeader => format!("≠ {name} was elected but has not applied the change yet. {ends}"),
        Belief::FollowsOther { leader, epoch } => {
            format!("≠ {name} has stale metadata: it follows {} in {epoch} instead of {truth}. {ends}", name_of(leader))
        }
        Belief::OtherIsr { isr } => format!("≠ {name} leads with ISR {isr}, which is not the committed ISR. {ends}"),
        Belief::Offline => {
            let why = replica.trouble.as_ref().map_or_else(String::new, |why| format!(": {why}"));
            format!("≠ {name}'s replica is offline{why}.")
        }
        Belief::Stray => format!("≠ {name} is still a follower but is no longer a replica. {ends}"),
        Belief::Idle => format!("{name} has no role yet. {ends}"),
        Belief::True => match (replica.role, replica.isr) {
            (Role::Leader { epoch }, Some((isr, maximal))) if isr != maximal => {
                format!("{name} leads in {epoch} with ISR {isr} and has proposed {maximal}. {ends}")
            }
            (Role::Leader { epoch }, _) => format!("{name} leads in {epoch}. {ends}"),
            (Role::Follower { epoch, leader }, _) => format!("{name} follows {} in {epoch}. {ends}", name_of(leader)),
            (Role::None | Role::Offline, _) => format!("{name} is no longer a replica."),
        },
    };
    let style = if belief.is_wrong() {
        theme::fault()
    } else if belief == Belief::Dead {
        theme::dim()
    } else {
        theme::text()
    };
    (text, style)
}

fn server(model: &Model, known: &ProcessView) -> Vec<(String, Style)> {
    let names = &model.recording.names;
    let mut sentences = Vec::new();
    let incarnation = format!("incarnation {}", known.incarnation);
    match &known.registration {
        Some(registration) => {
            let (words, style) = servers::standing(known);
            let rack = registration.rack.as_ref().map_or_else(String::new, |rack| format!(" · rack {rack}"));
            sentences.push((format!("{words} · {incarnation} · broker epoch {}{rack}", registration.epoch), style));
        }
        None => sentences.push((format!("{} · {incarnation}", servers::state_words(known.state)), theme::text())),
    }
    let quorum = &known.quorum;
    if quorum.role.is_some() {
        let vote =
            quorum.vote.map_or_else(String::new, |(epoch, vote)| format!(" · voted for {} in {epoch}", names.process(vote.voter)));
        let style = if servers::has_wrong_leader(&model.view, known) { theme::fault() } else { theme::text() };
        sentences.push((format!("quorum role: {}{vote}", servers::role_words(names, &model.view, known)), style));
    }
    let (start, end) = known.metadata_log;
    if let Some(applied) = known.applied {
        let committed = model.view.metadata_end();
        sentences.push((format!("metadata applied up to offset {applied}, committed up to offset {committed}"), theme::text()));
    }
    if end.0 > 0 {
        let snapshot = quorum.snapshot.map_or_else(String::new, |end| format!(" · latest snapshot ends at {end}"));
        sentences.push((format!("metadata log: offsets {start} to {end}{snapshot}"), theme::dim()));
    }
    let mut remarks = Vec::new();
    servers::common_remarks(known, &mut remarks);
    if !known.disk.failed.is_empty() {
        remarks.push("a log directory failed".to_owned());
    }
    if let ProcessId::Broker(broker) = known.process {
        let offline = model.view.partitions().filter(|partition| {
            !partition.is_deleted && partition.replica(broker).is_some_and(|replica| replica.role == Role::Offline)
        });
        remarks.extend(offline.take(3).map(|partition| format!("{} offline", names.partition(partition.partition))));
    }
    if !remarks.is_empty() {
        sentences.push((remarks.join(" · "), theme::client()));
    }
    sentences
}
