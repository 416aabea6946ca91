//! Formats the text of questions and answers.

use super::gauge::GaugeValue;
use super::seconds;
use crate::event::{Names, PartitionFacts};
use crate::ids::{BrokerId, ProcessId};
use crate::scenario::Measure;
use crate::time::Instant;
use crate::trace::narration::listed;

/// Formats the time that a question refers to, such as `at 3s` or `at the end of the run`.
pub(super) fn when(by: Option<Instant>) -> String {
    by.map_or_else(|| "at the end of the run".to_owned(), |by| format!("at {}", seconds(by)))
}

pub(super) fn value(value: GaugeValue, measure: &Measure, names: &Names) -> String {
    match value {
        GaugeValue::Truth(true) => "yes".to_owned(),
        GaugeValue::Truth(false) => "no".to_owned(),
        GaugeValue::Number(number) => number.to_string(),
        GaugeValue::Process(process) => names.process(process).into_owned(),
        GaugeValue::Brokers(brokers) => names.brokers(brokers),
        GaugeValue::Members(0) => "no consumer".to_owned(),
        GaugeValue::Members(bits) => {
            let all = if let Measure::Stopped(group) = measure { group.consumers.as_slice() } else { &[] };
            let members = (0..u64::BITS).zip(all).filter(|(bit, _)| bits & (1 << bit) != 0);
            listed(&members.map(|(_, member)| names.process(*member)).collect::<Vec<_>>())
        }
        GaugeValue::Nothing => match measure {
            Measure::Leader(_) => "no broker".to_owned(),
            Measure::Owner(..) => "no member".to_owned(),
            _ => "none".to_owned(),
        },
    }
}

/// Formats a question, including the time that it refers to. `written` is the scenario author's own wording, if any.
pub(super) fn question(written: Option<&str>, measure: &Measure, names: &Names, when: &str) -> String {
    let text = match written {
        Some(text) => text.to_owned(),
        None => usual(measure, names),
    };
    match text.strip_suffix('?') {
        Some(text) => format!("{text} {when}?"),
        None => format!("{text} ({when})"),
    }
}

fn usual(measure: &Measure, names: &Names) -> String {
    let replica = |on: &Option<BrokerId>| on.map_or_else(String::new, |on| format!(" on {}", names.process(ProcessId::Broker(on))));
    match measure {
        Measure::Leader(at) => format!("Which broker leads {at}?"),
        Measure::Isr(at) => format!("Which replicas of {at} are in sync?"),
        Measure::LogStart(at, on) => format!("What is the log start offset of {at}{}?", replica(on)),
        Measure::LogEnd(at, on) => format!("What is the log end offset (the next offset to be written) of {at}{}?", replica(on)),
        Measure::HighWatermark(at, on) => format!("What is the high watermark of {at}{}?", replica(on)),
        Measure::Record(at, offset) => format!("Does {at} contain a record at offset {offset}?"),
        Measure::Key(at, key) => format!("Does {at} contain a record with key {key}?"),
        Measure::KeyOffset(at, key) => format!("What is the offset of the first record with key {key} in {at}?"),
        Measure::Lost(at) => format!("How many acknowledged records have been lost from {at}?"),
        Measure::Acknowledged(producer) => format!("How many records from {} have been acknowledged?", names.process(*producer)),
        Measure::Read(readers) => format!("How many records has {} read?", readers.name),
        Measure::Processed(readers) => format!("How many records has {} processed?", readers.name),
        Measure::TimesProcessed(readers, at, offset) => {
            format!("How many times has {} processed offset {offset} of {at}?", readers.name)
        }
        Measure::Owner(at, group) => format!("Which member of {} owns {at}?", group.name),
        Measure::Committed(group, at) => format!("What is the committed offset for {at} in group {group}?"),
        Measure::Position(consumer, at) => format!("Which offset of {at} will {} read next?", names.process(*consumer)),
        Measure::Generation(group) => format!("What is the generation of group {group}?"),
        Measure::Stopped(group) => format!("Which consumers of group {} have had to stop consuming?", group.name),
        Measure::Revoked(group) => format!("How many partitions have been revoked in group {}?", group.name),
        Measure::Topic(topic) => format!("Does the topic {topic} exist?"),
        Measure::Controller => "Which controller is active?".to_owned(),
        Measure::Violation(check) => format!("Has the check {check} been violated?"),
    }
}

/// Formats the answer as a sentence, such as `At 3s, b2 leads orders-0.`
pub(super) fn statement(value: GaugeValue, measure: &Measure, names: &Names, when: &str) -> String {
    let text = self::value(value, measure, names);
    let replica = |on: &Option<BrokerId>| on.map_or_else(String::new, |on| format!(" on {}", names.process(ProcessId::Broker(on))));
    let has = if value == GaugeValue::Truth(true) { "contains" } else { "does not contain" };
    let what = match measure {
        Measure::Leader(at) => format!("{text} leads {at}"),
        Measure::Isr(at) => format!("the ISR of {at} is {text}"),
        Measure::LogStart(at, on) => format!("the log start offset of {at}{} is {text}", replica(on)),
        Measure::LogEnd(at, on) => format!("the log end offset of {at}{} is {text}", replica(on)),
        Measure::HighWatermark(at, on) => format!("the high watermark of {at}{} is {text}", replica(on)),
        Measure::Record(at, offset) => format!("{at} {has} a record at offset {offset}"),
        Measure::Key(at, key) => format!("{at} {has} a record with key {key}"),
        Measure::KeyOffset(at, key) if value == GaugeValue::Nothing => format!("{at} contains no record with key {key}"),
        Measure::KeyOffset(at, key) => format!("the first record with key {key} in {at} is at offset {text}"),
        Measure::Lost(at) => format!("{} in {at} {} lost", counted_or_none(value, "acknowledged record"), verb(value)),
        Measure::Acknowledged(producer) => {
            format!("{} from {} {} acknowledged", counted_or_none(value, "record"), names.process(*producer), verb(value))
        }
        Measure::Read(readers) => format!("{} has read {}", readers.name, counted_or_none(value, "record")),
        Measure::Processed(readers) => format!("{} has processed {}", readers.name, counted_or_none(value, "record")),
        Measure::TimesProcessed(readers, at, offset) => match value {
            GaugeValue::Number(0) => format!("{} has not processed offset {offset} of {at}", readers.name),
            GaugeValue::Number(1) => format!("{} has processed offset {offset} of {at} once", readers.name),
            GaugeValue::Number(2) => format!("{} has processed offset {offset} of {at} twice", readers.name),
            _ => format!("{} has processed offset {offset} of {at} {text} times", readers.name),
        },
        Measure::Owner(at, _) => format!("{text} owns {at}"),
        Measure::Committed(group, at) => format!("the committed offset of group {group} for {at} is {text}"),
        Measure::Position(consumer, at) => format!("the position of {} in {at} is {text}", names.process(*consumer)),
        Measure::Generation(group) => format!("the generation of group {group} is {text}"),
        Measure::Stopped(_) => format!("{text} had to stop consuming"),
        Measure::Revoked(group) => {
            format!("{} {} revoked in group {}", counted_or_none(value, "partition"), verb(value), group.name)
        }
        Measure::Topic(topic) => {
            format!("there is {} topic named {topic}", if value == GaugeValue::Truth(true) { "a" } else { "no" })
        }
        Measure::Controller if value == GaugeValue::Nothing => "no controller is active".to_owned(),
        Measure::Controller => format!("{text} is the active controller"),
        Measure::Violation(check) => {
            format!("the check {check} has {}been violated", if value == GaugeValue::Truth(true) { "" } else { "not " })
        }
    };
    let mut letters = when.chars();
    let first: String = letters.next().into_iter().flat_map(char::to_uppercase).collect();
    format!("{first}{}, {what}.", letters.as_str())
}

/// Returns the Kafka rule that explains an answer, for learners who answered incorrectly. Returns `None` if the cited events
/// already explain the answer.
pub(super) fn rule(value: GaugeValue, measure: &Measure, names: &Names, facts: Option<&PartitionFacts>) -> Option<String> {
    let brokers = |brokers: &[BrokerId]| {
        let names: Vec<_> = brokers.iter().map(|broker| names.process(ProcessId::Broker(*broker)).into_owned()).collect();
        names.join(", ")
    };
    match (measure, value) {
        (Measure::Leader(at), GaugeValue::Process(ProcessId::Broker(leader))) => {
            let facts = facts.filter(|facts| facts.leader == Some(leader))?;
            let name = names.process(ProcessId::Broker(leader));
            let first = facts.replicas.iter().find(|broker| facts.isr.contains(**broker));
            // A leader keeps its role until leader rebalancing runs, even if a replica earlier in the list is back in sync.
            let why = if first == Some(&leader) {
                format!("{name} is the first replica that is both alive and in sync")
            } else {
                format!("{name} remains the leader because it is still eligible")
            };
            Some(format!("The replica list of {at} is [{}], and {why}.", brokers(&facts.replicas)))
        }
        (Measure::Leader(_), GaugeValue::Nothing) => {
            Some("No in-sync replica is alive, and no other replica is allowed to become leader.".to_owned())
        }
        (Measure::HighWatermark(_, Some(_)), _) => Some(
            "A follower learns the high watermark from its next fetch response, so it lags slightly behind the leader.".to_owned(),
        ),
        (Measure::TimesProcessed(..), GaugeValue::Number(2..)) => Some(
            "A partition's new owner starts at the committed offset, so it reprocesses records that were processed but \
             not committed."
                .to_owned(),
        ),
        (Measure::Committed(..), GaugeValue::Number(_)) => {
            Some("The committed offset is the next offset to read, which is one more than the last processed offset.".to_owned())
        }
        (Measure::Controller, GaugeValue::Process(_)) => Some(
            "The active controller is elected by a majority of the voters, and its log must contain all committed records."
                .to_owned(),
        ),
        _ => None,
    }
}

/// Formats a count with its noun, such as `1 record`, `no records` or `3 records`.
fn counted_or_none(value: GaugeValue, thing: &str) -> String {
    match value {
        GaugeValue::Number(number) if number > 0 => crate::event::counted(number, thing),
        _ => format!("no {}", crate::event::plural(thing)),
    }
}

fn verb(value: GaugeValue) -> &'static str {
    if value == GaugeValue::Number(1) { "has been" } else { "have been" }
}
