//! Converts random faults into scenario tables, so that shrinking can remove or move each fault and users can read it.

use toml::{Table, Value};

use crate::context::Command;
use crate::event::CrashKind;
use crate::ids::ProcessId;
use crate::protocol::Request;
use crate::scenario::{FaultAction, FaultSpec, Target, When, disk_fault_word, time_text};
use crate::time::{Duration, Instant};

/// One percent, in parts per million.
const PERCENT: u32 = 10_000;

/// A random fault, converted to the scenario table that describes it.
pub(super) enum Scripted {
    Fault(Table),
    /// An `[[admin]]` command.
    Admin(Table),
}

fn text(text: impl Into<String>) -> Value {
    Value::String(text.into())
}

fn table<const N: usize>(entries: [(&str, Value); N]) -> Table {
    entries.into_iter().map(|(key, value)| (key.to_owned(), value)).collect()
}

fn side(targets: &[Target], name: &dyn Fn(ProcessId) -> String) -> Value {
    let names = targets.iter().filter_map(|target| match target {
        Target::Process(process) => Some(text(name(*process))),
        Target::Role(_) => None,
    });
    let mut names: Vec<Value> = names.collect();
    if names.len() == 1 { names.remove(0) } else { Value::Array(names) }
}

/// Converts a fault to a scenario table. Returns `None` if the scenario format cannot express the fault.
pub(super) fn scripted(fault: &FaultSpec, name: &dyn Fn(ProcessId) -> String) -> Option<Scripted> {
    let When::At(at) = fault.when else { return None };
    let at = text(time_text(at.since(Instant::ZERO)));
    let link = |from: &[Target], to: &[Target]| table([("from", side(from, name)), ("to", side(to, name))]);
    let with = |mut link: Table, more: &[(&str, Value)]| {
        link.extend(more.iter().map(|(key, value)| ((*key).to_owned(), value.clone())));
        Value::Table(link)
    };
    let percent = |ppm: u32| Value::Integer(i64::from(ppm / PERCENT));
    let (mut fields, end) = match &fault.action {
        FaultAction::Crash { targets, kind } => {
            let action = match kind {
                CrashKind::Power => "power-off",
                CrashKind::DiskReplaced => "replace-disk",
                _ => "crash",
            };
            (table([(action, side(targets, name))]), "restart-after")
        }
        FaultAction::ShutDown { targets } => (table([("shutdown", side(targets, name))]), "restart-after"),
        FaultAction::Pause { targets } => (table([("pause", side(targets, name))]), "resume-after"),
        FaultAction::Cut { from, to, one_way } => {
            let mut cut = table([("cut", Value::Array(vec![side(from, name), side(to, name)]))]);
            if *one_way {
                cut.insert("one-way".to_owned(), Value::Boolean(true));
            }
            (cut, "heal-after")
        }
        FaultAction::Flap { from, to, every, .. } => {
            let sides = Value::Array(vec![side(from, name), side(to, name)]);
            (table([("cut", sides), ("flap-every", text(time_text(*every)))]), "heal-after")
        }
        FaultAction::Loss { from, to, ppm, .. } => {
            (table([("loss", with(link(from, to), &[("percent", percent(*ppm))]))]), "heal-after")
        }
        FaultAction::Duplicate { from, to, ppm, .. } => {
            (table([("duplicate", with(link(from, to), &[("percent", percent(*ppm))]))]), "heal-after")
        }
        FaultAction::Delay { from, to, by, .. } => {
            (table([("delay", with(link(from, to), &[("by", text(time_text(*by)))]))]), "heal-after")
        }
        FaultAction::Jitter { from, to, least, most, .. } => {
            let times = [("by", text(time_text((*least).max(Duration(1))))), ("up-to", text(time_text(*most)))];
            (table([("delay", with(link(from, to), &times))]), "heal-after")
        }
        FaultAction::ClockJump { target, by_us } => {
            let sign = if *by_us < 0 { "-" } else { "" };
            let by = text(format!("{sign}{}", time_text(Duration(by_us.unsigned_abs()))));
            let process = side(std::slice::from_ref(target), name);
            (table([("clock-jump", Value::Table(table([("process", process), ("by", by)])))]), "")
        }
        FaultAction::ClockDrift { target, ppm } => {
            let drift = table([("process", side(std::slice::from_ref(target), name)), ("ppm", Value::Integer(i64::from(*ppm)))]);
            (table([("clock-drift", Value::Table(drift))]), "heal-after")
        }
        FaultAction::Disk { targets, fault, times, stall, .. } => {
            let word = disk_fault_word(*fault);
            let mut disk = table([("of", side(targets, name)), ("fault", text(word))]);
            if word == "stalls" {
                disk.insert("stall".to_owned(), text(time_text(*stall)));
            }
            disk.extend(times.map(|times| ("times".to_owned(), Value::Integer(i64::from(times)))));
            (table([("disk", Value::Table(disk))]), "heal-after")
        }
        FaultAction::Order(Command::Ask(request)) => {
            return Some(Scripted::Admin(table([("at", at), ("do", text(order(request, name)?))])));
        }
        _ => return None,
    };
    fields.insert("at".to_owned(), at);
    if let Some(lasts) = fault.lasts.filter(|lasts| !end.is_empty() && *lasts > Duration::ZERO) {
        fields.insert(end.to_owned(), text(time_text(lasts)));
    }
    Some(Scripted::Fault(fields))
}

/// Returns the `[[admin]]` command that sends `request`.
fn order(request: &Request, name: &dyn Fn(ProcessId) -> String) -> Option<String> {
    Some(match request {
        Request::ElectLeaders(_) => "elect-preferred all".to_owned(),
        Request::AddRaftVoter(request) => format!("add-voter {}", name(request.voter.voter)),
        Request::RemoveRaftVoter(request) => format!("remove-voter {}", name(request.voter.voter)),
        Request::AlterPartitionReassignments(request) => {
            let moved = request.partitions.first()?;
            let partition = format!("{}-{}", moved.partition.topic, moved.partition.partition.0);
            let brokers = |replicas: &Vec<crate::ids::BrokerId>| {
                replicas.iter().map(|broker| broker.0.to_string()).collect::<Vec<_>>().join(",")
            };
            match &moved.replicas {
                Some(replicas) => format!("reassign {partition} to {}", brokers(replicas)),
                None => format!("cancel-reassignment {partition}"),
            }
        }
        _ => return None,
    })
}
