//! Converts random faults into scenario tables, so that shrinking can remove or move each fault and
//! users can read it.
//!
//! Invariant: the scripted faults produce the same events as the random faults, apart from the
//! events that announce the faults.

use super::draft::Draft;
use super::edits::truncate_at;
use super::search::RandomEvents;
use crate::event::CrashKind;
use crate::ids::ProcessId;
use crate::protocol::APIS_BY_WORD;
use crate::scenario::fault_kinds::duration_key;
use crate::scenario::{
    Document, FaultAction, FaultSpec, Literal, MessageSpec, Scenario, SecurityFault, Target,
};
use crate::scenario::{admin_command_text, disk_fault_name, format_time, permission_text};
use crate::sorted::SortedMap;
use crate::time::{Duration, Instant};

/// One percent, in parts per million.
const PERCENT: u32 = 10_000;

/// Replaces the `[chaos]` table of `draft` with the faults that it generates. `scenario` is the
/// parsed draft.
pub(super) fn with_scripted_faults(draft: &Draft, scenario: &Scenario) -> Option<Draft> {
    let mut draft = draft.clone();
    draft.0.remove("chaos");
    if scenario.skips_tail(scenario.seed) {
        draft = truncate_at(&draft, scenario.for_seed(scenario.seed).duration);
    }
    let names: SortedMap<ProcessId, String> = scenario.processes().into_iter().collect();
    let name =
        |process: ProcessId| names.get(&process).cloned().unwrap_or_else(|| process.to_string());
    for fault in RandomEvents::collect(scenario).faults {
        let table = scripted(&fault, &name)?
            .with_some("bounded", scenario.strategy.overlap.is_none().then_some(true))
            .to_table()?;
        draft.list("faults").push(table.into());
    }
    Some(draft)
}

fn side(targets: &[Target], name: &dyn Fn(ProcessId) -> String) -> Literal {
    let names = targets.iter().filter_map(|target| match target {
        Target::Process(process) => Some(name(*process)),
        Target::Role(_) => None,
    });
    let mut names: Vec<String> = names.collect();
    if names.len() == 1 { names.remove(0).into() } else { names.into() }
}

/// Converts a fault to a scenario table. Returns `None` if the scenario format cannot express the
/// fault.
#[doc(hidden)]
pub fn scripted(fault: &FaultSpec, name: &dyn Fn(ProcessId) -> String) -> Option<Document> {
    let link = |from: &[Target], to: &[Target], only: &Option<MessageSpec>| {
        Document::from_entry("from", side(from, name))
            .with("to", side(to, name))
            .concat(only.map(message_keys).unwrap_or_default())
    };
    let cut = |from: &[Target], to: &[Target]| {
        Document::from_entry("cut", vec![side(from, name), side(to, name)])
    };
    let clock =
        |target: &Target| Document::from_entry("process", side(std::slice::from_ref(target), name));
    let action = match &fault.action {
        FaultAction::Crash { targets, kind: CrashKind::Power } => {
            Document::from_entry("power-off", side(targets, name))
        }
        FaultAction::Crash { targets, kind: CrashKind::DiskReplaced } => {
            Document::from_entry("replace-disk", side(targets, name))
        }
        FaultAction::Crash { targets, .. } => Document::from_entry("crash", side(targets, name)),
        FaultAction::ShutDown { targets } => Document::from_entry("shutdown", side(targets, name)),
        FaultAction::Restart { targets } => Document::from_entry("restart", side(targets, name)),
        FaultAction::Pause { targets } => Document::from_entry("pause", side(targets, name)),
        FaultAction::Cut { from, to, one_way } => {
            cut(from, to).with_some("one-way", one_way.then_some(true))
        }
        FaultAction::ResetConnections { from, to } => {
            Document::from_entry("reset-connections", vec![side(from, name), side(to, name)])
        }
        FaultAction::Flap { from, to, every, .. } => cut(from, to).with("flap-every", *every),
        FaultAction::Loss { from, to, ppm, only } => {
            Document::from_entry("loss", link(from, to, only).with("percent", ppm / PERCENT))
        }
        FaultAction::Duplicate { from, to, ppm, only } => {
            Document::from_entry("duplicate", link(from, to, only).with("percent", ppm / PERCENT))
        }
        FaultAction::Delay { from, to, by, only } => {
            Document::from_entry("delay", link(from, to, only).with("by", *by))
        }
        FaultAction::Jitter { from, to, least, most, only } => Document::from_entry(
            "delay",
            link(from, to, only).with("by", *least).with("up-to", *most),
        ),
        FaultAction::ClockJump { target, by_us } => {
            let sign = if *by_us < 0 { "-" } else { "" };
            let by = format!("{sign}{}", format_time(Duration(by_us.unsigned_abs())));
            Document::from_entry("clock-jump", clock(target).with("by", by))
        }
        FaultAction::ClockDrift { target, ppm } => {
            Document::from_entry("clock-drift", clock(target).with("ppm", *ppm))
        }
        FaultAction::Disk { targets, fault, times, stall, .. } => {
            let word = disk_fault_name(*fault);
            let disk = Document::from_entry("of", side(targets, name)).with("fault", word);
            Document::from_entry(
                "disk",
                disk.with_some("stall", (word == "stalls").then_some(*stall))
                    .with_some("times", *times),
            )
        }
        FaultAction::Security(SecurityFault::Revoke(acls)) => {
            Document::from_entry("revoke", permission_text(acls.first()?))
        }
        FaultAction::SwitchProtocol { targets } => {
            Document::from_entry("switch-protocol", side(targets, name))
        }
        FaultAction::Order(command) => Document::from_entry("admin", admin_command_text(command)?),
        _ => return None,
    };
    let fields = action.with("at", fault.when.time()?.since(Instant::ZERO));
    Some(match duration_key(&fields) {
        Some(key) => fields.with_some(key, fault.lasts),
        None => fields,
    })
}

/// Returns the keys that restrict a network fault to one kind of message.
fn message_keys(only: MessageSpec) -> Document {
    let api = APIS_BY_WORD.iter().rfind(|(_, api)| *api == only.api).map(|(word, _)| *word);
    Document::default()
        .with_some("api", api)
        .with_some("responses", only.is_response.then_some(true))
}
