//! Describes the state of the cluster in sentences.

use tribunal::ids::ProcessId;
use tribunal::trace::narration::join_names;
use tribunal::trace::view::{ProcessState, ProcessView};

use crate::screen::Model;
use crate::screen::recording::broker_name;

/// The maximum number of names listed in a sentence.
const NAMES_MAX: usize = 4;

/// A sentence about the state of the cluster.
pub(super) struct Statement {
    pub(super) text: String,
    pub(super) is_problem: bool,
}

fn normal(text: String) -> Statement {
    Statement { text, is_problem: false }
}

fn problem(text: String) -> Statement {
    Statement { text, is_problem: true }
}

/// Returns sentences about network partitions, the leader of the selected partition and the active controller.
pub(super) fn sentences(model: &Model) -> Vec<Statement> {
    let mut all = network_partitions(model);
    all.extend(partition(model));
    all.push(controller(model));
    all
}

/// Joins names as in a sentence. A long list ends with a count: `a, b, c and 2 others`.
fn list(names: &[String]) -> String {
    match names.get(..NAMES_MAX - 1).filter(|_| names.len() > NAMES_MAX) {
        Some(visible) => format!("{} and {} others", visible.join(", "), names.len() - visible.len()),
        None => join_names(names),
    }
}

fn controller(model: &Model) -> Statement {
    let names = &model.recording.names;
    match model.view.quorum_leader() {
        None => problem("There is no active controller, so no partition can get a new leader.".to_owned()),
        Some((leader, _)) if model.view.process(leader).is_some_and(ProcessView::is_dead) => {
            problem(format!("The active controller {} is down, so no partition can get a new leader.", names.process(leader)))
        }
        Some((leader, _)) => normal(format!("{} is the active controller, which elects partition leaders.", names.process(leader))),
    }
}

fn partition(model: &Model) -> Option<Statement> {
    let names = &model.recording.names;
    let recorded = model.selected_partition()?;
    let Some(partition) =
        recorded.id.and_then(|id| model.view.partition(id)).filter(|partition_view| partition_view.committed.is_some())
    else {
        return Some(normal(format!("{} has not been created yet.", recorded.name)));
    };
    if partition.is_deleted {
        return Some(normal(format!("{} has been deleted.", recorded.name)));
    }
    let Some(leader) = partition.leader_id() else {
        return Some(problem(format!("{} has no leader, so clients cannot write to it or read from it.", recorded.name)));
    };
    if !model.view.is_up(leader) {
        let leader = broker_name(names, leader);
        return Some(problem(format!("{leader} leads {} but is not running. Writes must wait for a new leader.", recorded.name)));
    }
    let is_follower = |broker: &tribunal::BrokerId| *broker != leader;
    let replicas = partition.committed.as_ref().map(|committed| committed.replicas.clone()).unwrap_or_default();
    let (in_sync, behind): (Vec<_>, Vec<_>) =
        replicas.into_iter().filter(is_follower).partition(|broker| partition.is_in_sync(*broker));
    let join_names =
        |brokers: Vec<tribunal::BrokerId>| list(&brokers.iter().map(|broker| broker_name(names, *broker)).collect::<Vec<_>>());
    let in_sync = match in_sync.len() {
        0 => "no other replica is in sync".to_owned(),
        1 => format!("{} is in sync", join_names(in_sync)),
        _ => format!("{} are in sync", join_names(in_sync)),
    };
    let leader = broker_name(names, leader);
    Some(match behind.len() {
        0 => normal(format!("{leader} leads {}; {in_sync}.", recorded.name)),
        1 => problem(format!("{leader} leads {}; {in_sync}, and {} is lagging.", recorded.name, join_names(behind))),
        _ => problem(format!("{leader} leads {}; {in_sync}, and {} are lagging.", recorded.name, join_names(behind))),
    })
}

/// Returns sentences that describe the network partitions. Processes with the same unreachable peers share a sentence.
fn network_partitions(model: &Model) -> Vec<Statement> {
    let names = |all: &[ProcessId]| -> String {
        list(&all.iter().map(|process| model.recording.names.process(*process).into_owned()).collect::<Vec<_>>())
    };
    let is_running = |process_view: &&ProcessView| matches!(process_view.state, ProcessState::Up | ProcessState::Paused);
    let running: Vec<ProcessId> =
        model.view.processes().iter().filter(is_running).map(|process_view| process_view.process).collect();
    let mut groups: Vec<(Vec<ProcessId>, Vec<ProcessId>)> = Vec::new();
    for process in &running {
        let mut peers = model.view.partitioned_peers(*process);
        peers.retain(|peer| running.contains(peer));
        if peers.is_empty() {
            continue;
        }
        match groups.iter_mut().find(|(_, from)| *from == peers) {
            Some((side, _)) => side.push(*process),
            None => groups.push((vec![*process], peers)),
        }
    }
    let mut reported: Vec<&(Vec<ProcessId>, Vec<ProcessId>)> = Vec::new();
    for group in &groups {
        let (side, from) = group;
        // Describe a network partition from only one side, because a sentence about the other side would be redundant.
        let is_shown = |(others, peers): &&&(Vec<ProcessId>, Vec<ProcessId>)| {
            side.iter().all(|process| peers.contains(process)) && from.iter().all(|process| others.contains(process))
        };
        if !reported.iter().any(|earlier| is_shown(&earlier)) {
            reported.push(group);
        }
    }
    reported.iter().map(|(side, from)| problem(format!("{} cannot reach {}.", names(side), names(from)))).collect()
}
