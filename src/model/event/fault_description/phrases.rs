//! The English forms of the values in a fault: times, triggers, admin commands and response faults.

use super::MessageSpec;
use crate::event::DiskFault;
use crate::time::Duration;
use crate::units;

/// The maximum number of names that a sentence lists.
const NAMES_MAX: usize = 6;

/// Joins names as in `b1, b2 and b3`.
#[must_use]
pub fn join_names<T: AsRef<str>>(names: &[T]) -> String {
    match names.iter().map(AsRef::as_ref).collect::<Vec<_>>().as_slice() {
        [] => String::new(),
        [only] => (*only).to_owned(),
        [rest @ .., last] => format!("{} and {last}", rest.join(", ")),
    }
}

/// Joins names, and replaces the end of a long list with its length.
#[must_use]
pub fn abbreviated(mut names: Vec<String>) -> String {
    if names.len() > NAMES_MAX {
        let omitted = names.split_off(NAMES_MAX - 2).len();
        names.push(format!("{omitted} others"));
    }
    join_names(&names)
}

/// Returns a number and its unit, such as `1.2 s` or `400 ms`. Microseconds appear only in a time
/// that is shorter than a millisecond.
pub(super) fn time(span: Duration) -> String {
    let millis = span.as_millis();
    match millis {
        0 if span != Duration::ZERO => format!("{} us", span.0),
        1..1_000 => format!("{millis} ms"),
        86_400_000.. if millis.is_multiple_of(86_400_000) => format!("{} d", millis / 86_400_000),
        3_600_000.. if millis.is_multiple_of(3_600_000) => format!("{} h", millis / 3_600_000),
        120_000.. if millis.is_multiple_of(60_000) => format!("{} min", millis / 60_000),
        _ => format!("{} s", decimal(millis, 3)),
    }
}

pub(super) fn percent(ppm: u32) -> String {
    format!("{}%", decimal(ppm.into(), 4))
}

/// Moves the decimal point by `places`, and omits trailing zeros.
fn decimal(number: u64, places: u32) -> String {
    let scale = 10_u64.pow(places);
    let digits = format!("{}.{:02$}", number / scale, number % scale, places as usize);
    digits.trim_end_matches('0').trim_end_matches('.').to_owned()
}

/// Names the selected messages. `all` is the noun for a fault that is not restricted to one API.
pub(super) fn messages(only: Option<MessageSpec>, all: &str) -> String {
    match only {
        Some(MessageSpec { api, is_response: true }) => format!("{api:?} responses"),
        Some(MessageSpec { api, is_response: false }) => format!("{api:?} requests"),
        None => all.to_owned(),
    }
}

pub(super) fn disk_failure(failure: DiskFault) -> &'static str {
    match failure {
        DiskFault::WriteFailed => "fails to write",
        DiskFault::ReadFailed => "fails to read",
        DiskFault::SyncFailed => "fails to sync",
        DiskFault::SyncLied => "acknowledges syncs without persisting the data",
        DiskFault::ShortRead => "returns incomplete reads",
        DiskFault::BitRot => "returns corrupted data",
        DiskFault::MisdirectedWrite => "writes to the wrong location",
        DiskFault::Full => "is full",
        DiskFault::Stalled => "is slow",
    }
}

pub(super) fn trigger(text: &str) -> String {
    match Vec::from_iter(text.split_whitespace())[..] {
        ["group", group, "is", state] => format!("group {group} enters the state {state}"),
        [count, records, "in", topic] => format!("{topic} contains {count} {records}"),
        [client, "ack", nth] => format!("{client} receives its {} acknowledgment", ordinal(nth)),
        [client, "poll", nth] => format!("{client} receives records for the {} time", ordinal(nth)),
        [client, "processed", nth] => format!("{client} processes its {} record", ordinal(nth)),
        [client, "commit", nth] => {
            format!("{client} commits offsets for the {} time", ordinal(nth))
        }
        [client, "assigned", partition] => format!("{client} is assigned {partition}"),
        [client, "revoked", partition] => format!("{partition} is revoked from {client}"),
        [group, "stable"] => format!("group {group} becomes stable"),
        [group, "generation", number] => format!("group {group} reaches generation {number}"),
        ["isr", "of", partition, "is", ref members @ ..] => {
            format!("the ISR of {partition} becomes {}", members.join(" "))
        }
        [broker, state @ ("fenced" | "unfenced")] => format!("{broker} is {state}"),
        // The other triggers, such as `b2 leads orders-0`, are already a clause.
        _ => text.to_owned(),
    }
}

/// The cluster can reject an admin command, so the clause describes only the request.
pub(super) fn admin_command(command: &str) -> String {
    let request = match Vec::from_iter(command.split_whitespace())[..] {
        ["reassign", partition, "to", brokers] => {
            format!("to reassign {partition} to brokers {brokers}")
        }
        ["cancel-reassignment", partition] => format!("to cancel the reassignment of {partition}"),
        ["elect-preferred", "all"] => "to elect the preferred leaders".to_owned(),
        ["elect-preferred", partition] => format!("to elect the preferred leader of {partition}"),
        ["elect-unclean", partition] => format!("for an unclean leader election for {partition}"),
        ["add-voter", voter, ..] => format!("to add {voter} to the metadata quorum"),
        ["remove-voter", voter, ..] => format!("to remove {voter} from the metadata quorum"),
        ["create-topic", topic, ..] => format!("to create the topic {topic}"),
        ["delete-topic", topic] => format!("to delete the topic {topic}"),
        ["create-partitions", topic, count] => format!("to expand {topic} to {count} partitions"),
        ["set", "topic", topic, ref settings @ ..] => {
            format!("to set {} on the topic {topic}", settings.join(" "))
        }
        ["delete-records", partition, "to", "end"] => {
            format!("to delete all records of {partition}")
        }
        ["delete-records", partition, "to", offset] => {
            format!("to delete the records of {partition} before offset {offset}")
        }
        ["reset-offsets", group, topic, ref to @ ..] => {
            let position = to.join(" ").replacen("to-", "", 1);
            format!("to reset the offsets of group {group} for {topic} to {position}")
        }
        _ => return format!("the operator runs `{command}`"),
    };
    format!("the operator asks {request}")
}

/// Describes a response fault such as `Produce=drop,from=2,client=p1`.
pub(super) fn response_fault(rule: &str) -> Option<String> {
    let pairs: Vec<(&str, &str)> =
        rule.split(',').filter_map(|part| part.trim().split_once('=')).collect();
    let (api, effect) = *pairs.first()?;
    let option = |name: &str| pairs.iter().rfind(|(key, _)| *key == name).map(|(_, value)| *value);
    let mut requests = match option("times") {
        None | Some("1") => format!("one {api} request"),
        Some("always") => format!("every {api} request"),
        Some(count) => format!("each of {count} {api} requests"),
    };
    for (name, preposition) in [("client", "from"), ("group", "in group"), ("topic", "for")] {
        requests.extend(option(name).map(|value| format!(" {preposition} {value}")));
    }
    if let Some(first) = option("from").filter(|first| *first != "1") {
        requests += &format!(" (starting with the {})", ordinal(first));
    }
    Some(match units::time(effect) {
        Ok(delay) => format!("the response to {requests} is delayed by {}", time(delay)),
        Err(_) if effect == "drop" => format!("the response to {requests} is dropped"),
        Err(_) => format!("{requests} is rejected with {effect}"),
    })
}

fn ordinal(number: &str) -> String {
    let suffix = match number.as_bytes() {
        [.., b'1', _] => "th",
        [.., b'1'] => "st",
        [.., b'2'] => "nd",
        [.., b'3'] => "rd",
        _ => "th",
    };
    format!("{number}{suffix}")
}
