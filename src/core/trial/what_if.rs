//! Lists the faults that can be injected at a given step of a run, and applies them to the
//! scenario.
//!
//! A *fork* adds one fault or pinned choice to the original scenario and runs it again from the
//! start. The fork and the original run have the same events up to the selected step, because
//! random choices are independent of each other (see [`choice`](crate::choice)).

use crate::choice::{ChoiceKind, Pin, Subject};
use crate::config::Profile;
use crate::event::DiskFault;
use crate::event::{ApiKey, Event, Fact, Names, NetworkFact, event_at};
use crate::ids::{ProcessId, Step};
use crate::scenario::file::FaultEntry;
use crate::scenario::internal::{ClockOffset, Effect};
use crate::scenario::{Scenario, ScenarioError, format_time, response_fault_apis};
use crate::sorted::StableSort;
use crate::time::Duration;
use crate::trace::View;
use crate::trace::view::ProcessState;

/// The number of later events to search for a message caused by the selected step.
const LOOKAHEAD: usize = 300;

/// A process or message that a fault can target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    Process(ProcessId),
    /// A message, identified by the step at which it was sent.
    Message(Step),
}

/// A change that can be applied to a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The menu label, such as `crashes and restarts after 1s`.
    pub text: String,
    pub argument: Argument,
}

/// A change to a run, expressed as a command-line argument.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Argument {
    /// The value of a `--fault` option.
    Fault(String),
    /// The value of a `--choose` option.
    Choice(String),
    /// The keys and values of related `--set` options, which apply from the start of the run.
    Settings(Vec<(String, String)>),
}

impl Argument {
    /// Returns a copy of `scenario` with the change applied.
    pub fn apply(&self, scenario: &Scenario) -> Result<Scenario, ScenarioError> {
        match self {
            Self::Fault(fault) => scenario.with_fault(fault),
            Self::Choice(choice) => scenario.with_pin(choice),
            Self::Settings(settings) => scenario.with_settings(settings),
        }
    }
}

/// Returns the possible fault targets for the event at `step`. The targets are the event's process,
/// any message that caused or resulted from the event, and that message's sender and receiver. The
/// simulator itself is never a target.
#[must_use]
pub fn targets(events: &[Event], step: Step) -> Vec<Target> {
    let Some(event) = event_at(events, step) else { return Vec::new() };
    let mut targets = Vec::new();
    let mut add = |target| {
        if !targets.contains(&target) {
            targets.push(target);
        }
    };
    let index = usize::try_from(step.0).unwrap_or(usize::MAX);
    let later = events.get(index..).unwrap_or(&[]).iter().take(LOOKAHEAD);
    let sends =
        |event: &&Event| matches!(event.fact, Fact::Network(NetworkFact::MessageSent { .. }));
    // For a network event, the target is the affected message. For any other event, the targets are
    // the first message that the event caused and the message that caused the event.
    let arrived = |step: Step| match event_at(events, step).map(|event| &event.fact) {
        Some(Fact::Network(NetworkFact::MessageDelivered { sent, .. })) => Some(*sent),
        _ => None,
    };
    match &event.fact {
        Fact::Network(NetworkFact::MessageSent { .. }) => add(Target::Message(step)),
        Fact::Network(
            NetworkFact::MessageDelivered { sent, .. }
            | NetworkFact::MessageDropped { sent, .. }
            | NetworkFact::MessageDelayed { sent, .. }
            | NetworkFact::MessageHeld { sent, .. }
            | NetworkFact::MessageDuplicated { sent, .. }
            | NetworkFact::RequestRefused { sent, .. },
        ) => add(Target::Message(*sent)),
        _ => {
            let caused = later
                .filter(sends)
                .find(|sent| sent.process == event.process && sent.trail.cause == step);
            caused.into_iter().for_each(|sent| add(Target::Message(sent.step)));
            arrived(event.trail.cause).into_iter().for_each(|sent| add(Target::Message(sent)));
        }
    }
    if event.process != ProcessId::World {
        add(Target::Process(event.process));
    }
    // List the process first unless the step is a network event, because process faults are easier
    // to understand than message faults.
    if !matches!(event.fact, Fact::Network(_)) {
        targets.stable_sort_by_key(|target| matches!(target, Target::Message(_)));
    }
    if let Some(sent) = targets
        .iter()
        .find_map(|target| if let Target::Message(sent) = target { Some(*sent) } else { None })
        && let Some(Event {
            process, fact: Fact::Network(NetworkFact::MessageSent { to, .. }), ..
        }) = event_at(events, sent)
    {
        for peer in [*process, *to].map(Target::Process) {
            if !targets.contains(&peer) {
                targets.push(peer);
            }
        }
    }
    targets
}

/// Returns the changes that can be applied to `target` at the current step. The list can be empty,
/// for example if the process has not started.
#[must_use]
pub fn changes(
    scenario: &Scenario,
    events: &[Event],
    names: &Names,
    view: &View,
    target: Target,
) -> Vec<Change> {
    let candidates = match target {
        Target::Process(process) => process_changes(scenario, names, view, process),
        Target::Message(sent) => {
            let mut changes = message_changes(scenario, events, sent);
            changes.extend(response_changes(events, names, sent));
            changes
        }
    };
    // The scenario parser decides which changes are valid. For example, a consumer can be shut down
    // but an admin client cannot.
    candidates.into_iter().filter(|change| change.argument.apply(scenario).is_ok()).collect()
}

fn process_changes(
    scenario: &Scenario,
    names: &Names,
    view: &View,
    process: ProcessId,
) -> Vec<Change> {
    let name = names.process(process);
    let state = view.process(process).map(|process_view| process_view.state).unwrap_or_default();
    // Inject the fault after all events at this instant, so that the forked run matches the
    // original run up to this point.
    let at = Duration(view.at().plus(Duration(1)).0);
    // A fault must end before the run does.
    let left =
        Duration::from_millis((scenario.duration.0.saturating_sub(view.at().0) / 2_000).max(1));
    let factor = if scenario.profile == Profile::Kafka { 10 } else { 1 };
    let [short, long] = [1, 3].map(|seconds| Duration::from_secs(seconds * factor).min(left));
    let [briefly, longer] = [short, long].map(format_time);
    let name: &str = &name;
    if matches!(state, ProcessState::Down(_) | ProcessState::Halted | ProcessState::Stopped) {
        return vec![fault("restarts", at, FaultEntry::on(&Effect::Restart, name))];
    }
    if state == ProcessState::NotStarted {
        return Vec::new();
    }
    let others: Vec<String> = view
        .processes()
        .iter()
        .map(|other| other.process)
        .filter(|other| *other != process && *other != ProcessId::World)
        .map(|other| names.process(other).to_string())
        .collect();
    let slow = Duration::from_millis(300);
    let on = |effect| FaultEntry::on(&effect, name);
    let link = |effect| FaultEntry::between(&effect, name, others.clone()).lasting(long);
    let disk = |failure, stall, times| {
        on(Effect::Disk { failure, file: None, stall, times, capacity: None })
    };
    let changes: [(&str, FaultEntry); 10] = [
        (&format!("crashes and restarts after {briefly}"), on(Effect::Crash).lasting(short)),
        ("crashes and stays down", on(Effect::Crash)),
        (
            &format!("loses power and unsynced data, restarts after {briefly}"),
            on(Effect::PowerOff).lasting(short),
        ),
        (&format!("pauses for {longer}"), on(Effect::Pause).lasting(long)),
        (&format!("is isolated from the network for {longer}"), link(Effect::PARTITION)),
        (
            &format!("has its messages delayed by 300ms for {longer}"),
            link(Effect::Delay { only: None, by: slow, up_to: None }),
        ),
        (
            "has its clock jump 1h ahead",
            on(Effect::ClockJump { by: ClockOffset { us: 3_600_000_000 } }),
        ),
        ("fails its next disk sync", disk(DiskFault::SyncFailed, None, Some(1))),
        (
            &format!("has disk stalls for {briefly}"),
            disk(DiskFault::Stalled, Some(slow), None).lasting(short),
        ),
        ("shuts down gracefully", on(Effect::ShutDown)),
    ];
    changes.map(|(text, keys)| fault(text, at, keys)).into()
}

/// Returns the change that injects a fault at the time `at`.
fn fault(text: &str, at: Duration, keys: FaultEntry) -> Change {
    Change { text: text.to_owned(), argument: Argument::Fault(keys.at(at).one_line()) }
}

fn message_changes(scenario: &Scenario, events: &[Event], sent: Step) -> Vec<Change> {
    let Some(event) = event_at(events, sent) else { return Vec::new() };
    let Fact::Network(NetworkFact::MessageSent { to, message }) = &event.fact else {
        return Vec::new();
    };
    // A pinned choice identifies a message by its index among the messages of the same type on the
    // same link.
    let is_same_kind = |other: &&Event| {
        other.process == event.process
            && matches!(&other.fact, Fact::Network(NetworkFact::MessageSent { to: receiver, message: another })
                if receiver == to && (
                    another.api, another.is_response
                ) == (message.api, message.is_response))
    };
    let earlier = events.get(..usize::try_from(sent.0).unwrap_or(0)).unwrap_or(&[]);
    let nth = earlier.iter().filter(is_same_kind).count();
    let subject = Subject::message(event.process, *to, message.api as u8, message.is_response);
    let choice = |text: &str, kind, outcome| {
        let pin =
            Pin { kind, subject, nth: u32::try_from(nth).unwrap_or(u32::MAX), answer: outcome };
        Change { text: text.to_owned(), argument: Argument::Choice(scenario.pin_text(&pin)) }
    };
    let mut changes = vec![
        choice("is lost", ChoiceKind::Loss, 1),
        choice("arrives 100ms later", ChoiceKind::Delay, Duration::from_millis(100).0),
        choice("arrives 1s later", ChoiceKind::Delay, Duration::from_secs(1).0),
    ];
    if !message.is_response {
        changes.push(choice("arrives twice", ChoiceKind::Duplicate, 1));
    }
    changes
}

/// Returns the response faults that a broker can inject for a client request. `sent` is the step at
/// which the request or its response was sent.
fn response_changes(events: &[Event], names: &Names, sent: Step) -> Vec<Change> {
    let Some(event) = event_at(events, sent) else { return Vec::new() };
    let Fact::Network(NetworkFact::MessageSent { to, message }) = &event.fact else {
        return Vec::new();
    };
    let client = if message.is_response { *to } else { event.process };
    let api = response_fault_apis().find(|(_, number)| *number == message.api as u8);
    let (Some((api, _)), ProcessId::Client(_)) = (api, client) else { return Vec::new() };
    // The `origin` field of a response's event holds the step at which the request was sent.
    let Some(request) =
        event_at(events, if message.is_response { event.trail.origin } else { sent })
    else {
        return Vec::new();
    };
    let is_same_api = |step: Step| {
        matches!(event_at(events, step).map(|event| (event.process, &event.fact)),
            Some((process, Fact::Network(NetworkFact::MessageSent { message: other, .. })))
                if process == client && (other.api, other.is_response) == (message.api, false))
    };
    // The response fault becomes active just after this request is sent. The fault selects its
    // target by counting requests in the order in which brokers receive them.
    let at = request.at.plus(Duration(1));
    let later =
        events.get(usize::try_from(request.step.0).unwrap_or(usize::MAX)..).unwrap_or(&[]).iter();
    let mut received = later.filter(|event| event.at >= at).filter_map(|event| match event.fact {
        Fact::Network(NetworkFact::MessageDelivered { sent, .. }) if is_same_api(sent) => {
            Some(sent)
        }
        _ => None,
    });
    let Some(earlier) = received.position(|other| other == request.step) else { return Vec::new() };
    let (at, from, client) = (Duration(at.0), earlier + 1, names.process(client));
    let change = |text: &str, effect: &str| {
        fault(
            text,
            at,
            FaultEntry {
                response: Some(format!("{api}={effect},from={from},client={client}")),
                ..FaultEntry::default()
            },
        )
    };
    let mut changes = if message.is_response {
        // Do not offer a delay here, because the network faults for this response already include
        // one.
        vec![change("is dropped, and the broker closes the connection", "drop")]
    } else {
        vec![
            change("is processed, but the connection closes before the response", "drop"),
            change("gets its response 1s late", "1s"),
        ]
    };
    let error = match message.api {
        ApiKey::Produce => "NOT_ENOUGH_REPLICAS",
        ApiKey::Fetch | ApiKey::ListOffsets => "NOT_LEADER_OR_FOLLOWER",
        ApiKey::OffsetCommit | ApiKey::Heartbeat | ApiKey::SyncGroup => "REBALANCE_IN_PROGRESS",
        ApiKey::EndTxn
        | ApiKey::AddPartitionsToTxn
        | ApiKey::AddOffsetsToTxn
        | ApiKey::TxnOffsetCommit => "NOT_COORDINATOR",
        _ => return changes,
    };
    let rejection_text =
        if message.is_response { "reports that the request was rejected" } else { "is rejected" };
    changes.push(change(&format!("{rejection_text}: {error}"), error));
    changes
}
