//! Describes the state of the cluster in sentences.

use tribunal::ids::ProcessId;
use tribunal::trace::narration::listed;
use tribunal::trace::view::{ProcessState, ProcessView};

use crate::screen::Model;
use crate::screen::recording::broker_name;

/// The maximum number of names listed in a sentence.
const NAMED: usize = 4;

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
    let mut all = reach(model);
    all.extend(partition(model));
    all.push(controller(model));
    all
}

/// Joins names as in a sentence. A long list ends with a count: `a, b, c and 2 others`.
fn list(names: &[String]) -> String {
    match names.get(..NAMED - 1).filter(|_| names.len() > NAMED) {
        Some(shown) => format!("{} and {} others", shown.join(", "), names.len() - shown.len()),
        None => listed(names),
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
    let shown = model.shown()?;
    let Some(partition) = shown.id.and_then(|id| model.view.partition(id)).filter(|known| known.committed.is_some()) else {
        return Some(normal(format!("{} has not been created yet.", shown.name)));
    };
    if partition.is_deleted {
        return Some(normal(format!("{} has been deleted.", shown.name)));
    }
    let Some(leader) = partition.leader_id() else {
        return Some(problem(format!("{} has no leader, so clients cannot write to it or read from it.", shown.name)));
    };
    if !model.view.is_up(leader) {
        let leader = broker_name(names, leader);
        return Some(problem(format!("{leader} leads {} but is not running. Writes must wait for a new leader.", shown.name)));
    }
    let is_follower = |broker: &tribunal::BrokerId| *broker != leader;
    let replicas = partition.committed.as_ref().map(|committed| committed.replicas.clone()).unwrap_or_default();
    let (in_sync, behind): (Vec<_>, Vec<_>) =
        replicas.into_iter().filter(is_follower).partition(|broker| partition.is_in_sync(*broker));
    let named =
        |brokers: Vec<tribunal::BrokerId>| list(&brokers.iter().map(|broker| broker_name(names, *broker)).collect::<Vec<_>>());
    let in_sync = match in_sync.len() {
        0 => "no other replica is in sync".to_owned(),
        1 => format!("{} is in sync", named(in_sync)),
        _ => format!("{} are in sync", named(in_sync)),
    };
    let leader = broker_name(names, leader);
    Some(match behind.len() {
        0 => normal(format!("{leader} leads {}; {in_sync}.", shown.name)),
        1 => problem(format!("{leader} leads {}; {in_sync}, and {} is lagging.", shown.name, named(behind))),
        _ => problem(format!("{leader} leads {}; {in_sync}, and {} are lagging.", shown.name, named(behind))),
    })
}

/// Returns sentences that describe the network partitions. Processes with the same unreachable peers share a sentence.
fn reach(model: &Model) -> Vec<Statement> {
    let names = |all: &[ProcessId]| -> String {
        list(&all.iter().map(|process| model.recording.names.process(*process).into_owned()).collect::<Vec<_>>())
    };
    let runs = |known: &&ProcessView| matches!(known.state, ProcessState::Up | ProcessState::Paused);
    let running: Vec<ProcessId> = model.view.processes().iter().filter(runs).map(|known| known.process).collect();
    let mut groups: Vec<(Vec<ProcessId>, Vec<ProcessId>)> = Vec::new();
    for process in &running {
        let mut peers = model.view.cut_from(*process);
        peers.retain(|peer| running.contains(peer));
        if peers.is_empty() {
            continue;
        }
        match groups.iter_mut().find(|(_, from)| *from == peers) {
            Some((of, _)) => of.push(*process),
            None => groups.push((vec![*process], peers)),
        }
    }
    let mut shown: Vec<&(Vec<ProcessId>, Vec<ProcessId>)> = Vec::new();
    for group in &groups {
        let (of, from) = group;
        // Describe a network partition from only one side, because a sentence about the other side would be redundant.
        let is_shown = |(others, peers): &&&(Vec<ProcessId>, Vec<ProcessId>)| {
            of.iter().all(|process| peers.contains(process)) && from.iter().all(|process| others.contains(process))
        };
        if !shown.iter().any(|earlier| is_shown(&earlier)) {
            shown.push(group);
        }
    }
    shown.iter().map(|(of, from)| problem(format!("{} cannot reach {}.", names(of), names(from)))).collect()
}
