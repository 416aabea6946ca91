//! Draws the inspector, which describes the selected object, or the object that acts at the current
//! step, in full.

use ratatui_core::style::Style;
use tribunal_core::event::{Names, QuorumRole, counted};
use tribunal_core::ids::{ProcessId, TopicPartition};
use tribunal_core::sorted::StableSort;
use tribunal_core::trace::View;
use tribunal_core::trace::view::{
    FencingState, PartitionView, ProcessState, ProcessView, ReplicaView, Role, RoleStatus,
};

use super::canvas::Pane;
use crate::flow::diagram::{ClientRecord, Detail, Diagram, ObjectId, Snapshot};
use crate::screen::recording::broker_name;
use crate::screen::theme;

/// Draws the inspector. `footer` has further paragraphs that concern the whole cluster.
pub(super) fn draw(
    (run, diagram): (Snapshot<'_>, &Diagram),
    selected: Option<ObjectId>,
    footer: &[String],
    pane: &mut Pane<'_>,
) {
    let actor = || {
        let event = tribunal_core::event::event_at(run.events, *run.current()?.events.first()?)?;
        (event.process != ProcessId::World).then_some(ObjectId::Process(event.process))
    };
    let main =
        diagram.partitions.get(diagram.main).map(|partition| ObjectId::Partition(partition.id));
    let (title, mut paragraphs) = match selected.or_else(actor).or(main) {
        Some(ObjectId::Process(id)) => {
            (run.flow.names.process(id).into_owned(), process(run, diagram, id))
        }
        Some(ObjectId::Partition(id)) => (run.flow.names.partition(id), partition(run, id)),
        None | Some(ObjectId::Group(_)) => ("Cluster".to_owned(), Vec::new()),
    };
    let faults =
        run.view.faults().iter().rev().take(3).map(|fault| run.flow.names.fault(*fault).sentence());
    paragraphs.extend(
        faults
            .filter(|_| !footer.is_empty())
            .map(|fault| (format!("Fault: {fault}"), theme::fault())),
    );
    let rule = run
        .current()
        .and_then(|step| crate::rules::for_step(step, run.events))
        .filter(|_| footer.is_empty());
    for text in rule.map(|rule| format!("Kafka: {rule}")).iter().chain(footer) {
        paragraphs.extend([(String::new(), theme::dim()), (text.clone(), theme::dim())]);
    }
    let (mut pane, mut y) = (pane.panel(&title, "inspector"), 0);
    for (text, style) in paragraphs {
        if y < pane.height() {
            y += pane.put_wrapped(1, y, pane.height() - y, &text, style).max(1);
        }
    }
}

fn process(run: Snapshot<'_>, diagram: &Diagram, id: ProcessId) -> Vec<(String, Style)> {
    let details = diagram
        .objects()
        .filter(|object| object.process == Some(id))
        .flat_map(|object| &object.details);
    let describe = |detail: &Detail| match detail {
        Detail::Text(label) | Detail::Record(ClientRecord { label, .. }) => {
            Some((label.text().to_owned(), super::diagram::style(label.tone)))
        }
        Detail::Timer(timer) => Some((timer.caption.clone(), theme::text())),
        Detail::MetadataLog(..) => None,
    };
    let mut paragraphs: Vec<_> = details.filter_map(describe).collect();
    if let (ProcessId::Broker(broker), Some(main)) =
        (id, diagram.partitions.get(diagram.main).and_then(|it| run.view.partition(it.id)))
    {
        let state = main.replica(broker).map(|replica| replica_state(run, main, replica));
        paragraphs.extend(state.map(|(text, style)| {
            (format!("{}: {text}", run.flow.names.partition(main.partition)), style)
        }));
    }
    paragraphs.extend(run.view.process(id).into_iter().flat_map(|view| server(run, view)));
    paragraphs
}

fn partition(run: Snapshot<'_>, id: TopicPartition) -> Vec<(String, Style)> {
    let Some(partition) = run.view.partition(id) else {
        return vec![("The partition has not been created yet.".to_owned(), theme::dim())];
    };
    let Some(metadata) = &partition.committed else {
        return vec![("The topic is being created.".to_owned(), theme::dim())];
    };
    if partition.is_deleted {
        return vec![(
            "The topic was deleted, and the replicas are deleting their logs.".to_owned(),
            theme::dim(),
        )];
    }
    let leader = metadata
        .leader
        .map_or_else(|| "no broker".to_owned(), |leader| broker_name(&run.flow.names, leader));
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
    let mut replicas: Vec<&ReplicaView> =
        partition.replicas.iter().filter(|replica| !replica.is_deleted).collect();
    // List the replicas with stale or wrong state first, because the last sentences may not fit.
    replicas.stable_sort_by_key(|replica| !partition.role_status(replica).is_conflicting());
    sentences.extend(replicas.into_iter().map(|replica| replica_state(run, partition, replica)));
    sentences
}

fn describe_reassignment(partition: &PartitionView) -> String {
    let Some(metadata) = &partition.committed else { return String::new() };
    let mut label = String::new();
    if !metadata.adding.is_empty() || !metadata.removing.is_empty() {
        label.push_str(&format!(
            " Reassignment: adding {}, removing {}.",
            metadata.adding, metadata.removing
        ));
    }
    if !metadata.elr.is_empty() {
        label.push_str(&format!(" The replicas in the ELR {} can also be elected.", metadata.elr));
    }
    label
}

/// Returns a sentence that describes the state of a replica, and the style to draw it in.
fn replica_state(
    run: Snapshot<'_>,
    partition: &PartitionView,
    replica: &ReplicaView,
) -> (String, Style) {
    let names = &run.flow.names;
    let name = broker_name(names, replica.broker);
    let offsets = format!(
        "Its log ends at {}, and its high watermark is {}.",
        replica.end, replica.high_watermark
    );
    let name_of = |leader: Option<tribunal_core::ids::BrokerId>| {
        leader.map_or_else(|| "no broker".to_owned(), |leader| broker_name(names, leader))
    };
    let actual_leader = name_of(partition.leader_id());
    let local_state = partition.role_status(replica);
    let text = match local_state {
        RoleStatus::Dead => {
            format!("{name} is down. The log on its disk ends at offset {}.", replica.end)
        }
        RoleStatus::StillLeads { epoch } => {
            let isr = replica.isr.map_or_else(String::new, |(isr, _)| format!(" with ISR {isr}"));
            format!("≠ {name} still acts as the leader in {epoch}{isr}. {offsets}")
        }
        RoleStatus::NotYetLeader => {
            format!("≠ {name} was elected but has not applied the change yet. {offsets}")
        }
        RoleStatus::FollowsOther { leader, epoch } => {
            format!(
                "≠ {name} has stale metadata: it follows {} in {epoch} instead of \
                 {actual_leader}. {offsets}",
                name_of(leader)
            )
        }
        RoleStatus::OtherIsr { isr } => {
            format!("≠ {name} leads with ISR {isr}, which is not the committed ISR. {offsets}")
        }
        RoleStatus::Offline => {
            let reason =
                replica.trouble.as_ref().map_or_else(String::new, |reason| format!(": {reason}"));
            format!("≠ {name}'s replica is offline{reason}.")
        }
        RoleStatus::Stray => {
            format!("≠ {name} is still a follower but is no longer a replica. {offsets}")
        }
        RoleStatus::Idle => format!("{name} has no role yet. {offsets}"),
        RoleStatus::True => match (replica.role, replica.isr) {
            (Role::Leader { epoch }, Some((isr, maximal))) if isr != maximal => {
                format!(
                    "{name} leads in {epoch} with ISR {isr} and has proposed {maximal}. {offsets}"
                )
            }
            (Role::Leader { epoch }, _) => format!("{name} leads in epoch {}. {offsets}", epoch.0),
            (Role::Follower { epoch, leader }, _) => {
                format!("{name} follows {} in epoch {}. {offsets}", name_of(leader), epoch.0)
            }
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

fn server(run: Snapshot<'_>, process_view: &ProcessView) -> Vec<(String, Style)> {
    let names = &run.flow.names;
    let mut sentences = Vec::new();
    let incarnation = format!("incarnation {}", process_view.incarnation);
    match &process_view.registration {
        Some(registration) => {
            let (label, style) = broker_status(process_view);
            let rack = registration
                .rack
                .as_ref()
                .map_or_else(String::new, |rack| format!(" · rack {rack}"));
            sentences.push((
                format!("{label} · {incarnation} · broker epoch {}{rack}", registration.epoch),
                style,
            ));
        }
        None => sentences
            .push((format!("{} · {incarnation}", state_text(process_view.state)), theme::text())),
    }
    let quorum = &process_view.quorum;
    if quorum.role.is_some() {
        let vote = quorum.vote.map_or_else(String::new, |(epoch, vote)| {
            format!(" · voted for {} in {epoch}", names.process(vote.voter))
        });
        let style =
            if has_stale_leader(run.view, process_view) { theme::fault() } else { theme::text() };
        sentences.push((
            format!("quorum role: {}{vote}", role_text(names, run.view, process_view)),
            style,
        ));
    }
    let (start, end) = process_view.metadata_log;
    if let Some(applied) = process_view.applied {
        let committed = run.view.metadata_end();
        sentences.push((
            format!("metadata applied up to offset {applied}, committed up to offset {committed}"),
            theme::text(),
        ));
    }
    if end.0 > 0 {
        let snapshot = quorum
            .snapshot
            .map_or_else(String::new, |end| format!(" · latest snapshot ends at {end}"));
        sentences.push((format!("metadata log: offsets {start} to {end}{snapshot}"), theme::dim()));
    }
    let mut notes = Vec::new();
    common_notes(process_view, &mut notes);
    if !process_view.disk.failed.is_empty() {
        notes.push("a log directory failed".to_owned());
    }
    if let ProcessId::Broker(broker) = process_view.process {
        let offline = run.view.partitions().filter(|partition| {
            !partition.is_deleted
                && partition.replica(broker).is_some_and(|replica| replica.role == Role::Offline)
        });
        notes.extend(
            offline
                .take(3)
                .map(|partition| format!("{} offline", names.partition(partition.partition))),
        );
    }
    if !notes.is_empty() {
        sentences.push((notes.join(" · "), theme::client()));
    }
    sentences
}

/// Returns a label that combines a broker's process state with its registration state in the
/// metadata.
fn broker_status(process_view: &ProcessView) -> (String, Style) {
    let registration_state =
        process_view.registration.as_ref().map(|registration| registration.standing);
    let is_old = process_view
        .registration
        .as_ref()
        .is_some_and(|registration| registration.incarnation != process_view.incarnation);
    let state = state_text(process_view.state);
    match (process_view.state, registration_state) {
        (ProcessState::NotStarted, _) => (state.to_owned(), theme::dim()),
        (ProcessState::Up, None) => ("up, unregistered".to_owned(), theme::client()),
        // The registration belongs to the broker's previous incarnation.
        (ProcessState::Up, Some(_)) if is_old => ("up, unregistered ≠".to_owned(), theme::fault()),
        (ProcessState::Up, Some(FencingState::Alive)) if process_view.is_leaving => {
            ("shutdown requested".to_owned(), theme::client())
        }
        (ProcessState::Up, Some(FencingState::Alive)) => ("alive".to_owned(), theme::text()),
        (ProcessState::Up, Some(FencingState::Fenced)) => {
            ("up, fenced".to_owned(), theme::client())
        }
        (ProcessState::Up, Some(FencingState::ShuttingDown)) => {
            ("shutting down".to_owned(), theme::client())
        }
        (ProcessState::Paused, Some(FencingState::Alive | FencingState::ShuttingDown)) => {
            (state.to_owned(), theme::fault())
        }
        (ProcessState::Paused, _) => (format!("{state}, fenced"), theme::fault()),
        // The controller fences a dead broker only when its session has expired
        // (`broker.session.timeout.ms`).
        (_, Some(FencingState::Alive)) => (format!("{state}, not fenced ≠"), theme::fault()),
        (ProcessState::Stopped, _) => (state.to_owned(), theme::dim()),
        (_, Some(FencingState::Fenced | FencingState::ShuttingDown)) => {
            (format!("{state}, fenced"), theme::fault())
        }
        (_, None) => (state.to_owned(), theme::fault()),
    }
}

fn state_text(state: ProcessState) -> &'static str {
    match state {
        ProcessState::NotStarted => "not started",
        ProcessState::Up => "up",
        ProcessState::Paused => "paused",
        ProcessState::Down(_) => "down",
        ProcessState::Halted => "halted",
        ProcessState::Stopped => "shut down",
    }
}

/// Returns whether a server wrongly considers itself the quorum leader or still follows a former
/// leader.
fn has_stale_leader(view: &View, process_view: &ProcessView) -> bool {
    if !process_view.is_up() {
        return false;
    }
    match (process_view.quorum.leader, view.quorum_leader()) {
        (Some(local_leader), Some((leader, _))) => local_leader != leader,
        // The leader has resigned. Servers that still follow the old leader are just waiting for
        // the next election.
        (Some(local_leader), None) => local_leader == process_view.process,
        (None, _) => false,
    }
}

/// Returns a server's role in the quorum, such as `leads e2`, `follows k2 e2` or `candidate e3`.
fn role_text(names: &Names, view: &View, process_view: &ProcessView) -> String {
    let quorum = &process_view.quorum;
    let (epoch, observer) =
        (quorum.epoch, view.voters().is_some() && !view.is_voter(process_view.process));
    let label = match quorum.role {
        None => state_text(process_view.state).to_owned(),
        Some(QuorumRole::Leader) => format!("leads {epoch}"),
        Some(QuorumRole::Follower) => {
            let leader = quorum
                .leader
                .map_or_else(|| "?".to_owned(), |leader| names.process(leader).into_owned());
            let verb = if observer { "observes" } else { "follows" };
            format!("{verb} {leader} {epoch}")
        }
        Some(QuorumRole::Candidate) => format!("candidate {epoch}"),
        Some(QuorumRole::Prospective) => format!("prospective {epoch}"),
        Some(QuorumRole::Unattached) => format!("no leader {epoch}"),
        Some(QuorumRole::Resigned) => format!("resigned {epoch}"),
    };
    if has_stale_leader(view, process_view) { format!("{label} ≠") } else { label }
}

/// Appends remarks about a server's disk, clock and incarnation.
fn common_notes(process_view: &ProcessView, notes: &mut Vec<String>) {
    if process_view.disk.faults > 0 {
        notes.push(counted(process_view.disk.faults, "disk fault"));
    }
    if process_view.clock_offset_us != 0 || process_view.clock_drift_ppm != 0 {
        let symbol = if process_view.clock_offset_us < 0 { '−' } else { '+' };
        notes.push(format!(
            "◷ {symbol}{}",
            tribunal_core::time::Duration(process_view.clock_offset_us.unsigned_abs())
        ));
    }
}
