//! Describes faults in sentences.
//!
//! A trace identifies a fault only by a short notation, such as
//! `1.284s crash leader(orders-0), restart after 1200ms`. The notation is part of the trace hash,
//! so it is a stable storage format. This module decodes that format, and therefore also works for
//! saved traces and for random faults, which no scenario lists.
//!
//! Tests: `tests/runs/faults/sentences.rs`.

mod templates;

use tribunal_model::event::{Event, EventText, Fact, FaultFact, Names, NetworkFact};
use tribunal_model::internal::{FaultNotation, mask_names};
use tribunal_model::protocol::APIS_BY_WORD;
use tribunal_model::time::Duration;

use self::templates::{
    DISK_FAULTS, FLAPS, OTHERS, PLURAL_ROLES, SINGULAR_ROLES, STOPS, SYNONYMS, TRIGGERS, Table,
};
use super::join_names;

/// The maximum number of targets that a sentence lists.
const TARGETS_MAX: usize = 6;

/// The parts of a sentence about one fault.
#[derive(Clone, Debug)]
pub struct FaultSentence {
    /// A phrase such as `At 1.284s` or `After b1 is fenced`.
    start: Option<String>,
    /// A clause such as `b3 crashes`.
    pub(super) action: String,
    is_plural: bool,
    pub(super) stops_process: bool,
    pub(super) is_flapping: bool,
    duration: Option<String>,
}

impl FaultSentence {
    /// Decodes the notation of a fault. `target` is the process that the fault selected, if that
    /// process is known.
    #[must_use]
    pub fn new(notation: &str, target: Option<&str>) -> Self {
        let notation = FaultNotation::decode(notation);
        let rest = notation.action;
        let pause = rest.strip_suffix(" between two").and_then(|rest| rest.rsplit_once(", pause "));
        let rest = pause.map_or(rest, |(action, _)| action);
        let synonym = rest
            .split_once(' ')
            .and_then(|(kind, arguments)| Some(format!("{} {arguments}", lookup(SYNONYMS, kind)?)));
        let rest = synonym.as_deref().unwrap_or(rest);

        let (stop, flap) = (translate(STOPS, rest, target), translate(FLAPS, rest, None));
        let (stops_process, is_flapping) = (stop.is_some(), flap.is_some());
        let known = stop.or(flap).or_else(|| translate(OTHERS, rest, target));
        let (mut action, is_plural) = known.unwrap_or_else(|| (other_action(rest), false));
        action.extend(pause.map(|(_, time)| format!(", {} apart", duration(time))));
        Self {
            start: start(&notation),
            action,
            is_plural,
            stops_process,
            is_flapping,
            duration: notation.duration.map(duration),
        }
    }

    /// Replaces the planned duration with the time that the fault actually lasted.
    pub(super) fn set_duration(&mut self, actual: Duration) {
        self.duration = self.duration.take().map(|_| duration(&actual.to_string()));
    }

    /// Returns the action with its duration, such as `b3 crashes and restarts 1.2 s later`.
    #[must_use]
    pub fn clause(&self) -> String {
        let (action, verb) = (&self.action, if self.is_plural { "restart" } else { "restarts" });
        match &self.duration {
            Some(time) if self.stops_process => format!("{action} and {verb} {time} later"),
            Some(time) => format!("{action} for {time}"),
            None => action.clone(),
        }
    }

    /// Returns the whole sentence, which begins with the time or the trigger of the fault.
    #[must_use]
    pub fn sentence(&self) -> String {
        format!("{}, {}.", self.start.as_deref().unwrap_or("During the run"), self.clause())
    }
}

/// Like [`Event::text`], but describes any fault that the event mentions in words.
#[must_use]
pub fn event_text(event: &Event, names: &Names, events: &[Event]) -> EventText {
    let (fault, target) = match event.fact {
        Fact::Fault(
            FaultFact::FaultStruck { fault, target } | FaultFact::FaultHealed { fault, target },
        ) => (fault, target),
        Fact::Fault(
            FaultFact::FaultSpared { fault, .. }
            | FaultFact::FaultMissed { fault }
            | FaultFact::FaultDrawn { fault, .. },
        )
        | Fact::Network(
            NetworkFact::MessageDropped { fault: Some(fault), .. }
            | NetworkFact::MessageHeld { fault: Some(fault), .. }
            | NetworkFact::RequestRefused { fault, .. },
        ) => (fault, None),
        _ => return event.text(names, events),
    };
    let sentence = FaultSentence::new(
        &names.fault(fault),
        target.map(|target| names.process(target)).as_deref(),
    );
    let words = match event.fact {
        Fact::Fault(FaultFact::FaultStruck { .. } | FaultFact::FaultDrawn { .. }) => {
            sentence.clause()
        }
        Fact::Fault(FaultFact::FaultHealed { .. }) => {
            format!("the fault ends ({})", sentence.action)
        }
        Fact::Fault(FaultFact::FaultMissed { .. }) => {
            "a fault is skipped, because it has no eligible target".to_owned()
        }
        _ => {
            let mut names = names.clone();
            names.set_fault(fault, sentence.action);
            return event.text(&names, events);
        }
    };
    EventText { words, ..event.text(names, events) }
}

/// Describes the time or the trigger of a fault.
fn start(notation: &FaultNotation<'_>) -> Option<String> {
    let Some(trigger) = notation.trigger else {
        return notation.time.map(|time| format!("At {}", to_milliseconds(time)));
    };
    let trigger =
        translate(TRIGGERS, trigger, None).map_or_else(|| trigger.to_owned(), |(text, _)| text);
    Some(match notation.time {
        Some(delay) => format!("{} after {trigger}", duration(delay)),
        None => format!("After {trigger}"),
    })
}

/// Describes a response fault or an admin command that has no template.
fn other_action(notation: &str) -> String {
    match notation.strip_prefix("answer ").and_then(response_fault) {
        Some(action) => action,
        // A trace has no notation for a fault that was added during the run.
        None if notation.is_empty() || notation.starts_with("fault ") => {
            "a fault is injected".to_owned()
        }
        None => format!("the operator runs `{notation}`"),
    }
}

/// Describes a response fault such as `Produce=drop,from=2,client=p1`.
fn response_fault(notation: &str) -> Option<String> {
    let pairs: Vec<(&str, &str)> =
        notation.split(',').filter_map(|part| part.trim().split_once('=')).collect();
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
    requests.extend(
        option("from")
            .filter(|first| *first != "1")
            .map(|first| format!(" (starting with the {})", ordinal(first))),
    );
    Some(match effect {
        "drop" => format!("the response to {requests} is dropped"),
        _ if effect.starts_with(|first: char| first.is_ascii_digit()) => {
            format!("the response to {requests} is delayed by {}", duration(effect))
        }
        _ => format!("{requests} is rejected with {effect}"),
    })
}

fn lookup(table: Table, word: &str) -> Option<&'static str> {
    table.iter().find(|(key, _)| *key == word).map(|(_, value)| *value)
}

/// Fills in the first template whose pattern matches. Also returns whether `{t}`, which `target`
/// replaces, is plural.
fn translate(table: Table, notation: &str, target: Option<&str>) -> Option<(String, bool)> {
    let (values, template) = table
        .iter()
        .find_map(|(pattern, template)| Some((captures(pattern, notation)?, *template)))?;
    let value = |name: &str| values.iter().find(|(key, _)| *key == name).map(|(_, value)| *value);
    let (subject, is_plural) = target
        .map(|name| (name.to_owned(), false))
        .or_else(|| value("t").map(targets))
        .unwrap_or_default();
    let mut text = String::new();
    // Literal text and placeholders alternate.
    for (index, part) in template.split(['{', '}', '[', ']']).enumerate() {
        text += &match (part, part.split_once('|')) {
            _ if index % 2 == 0 => part.to_owned(),
            (_, Some((singular, plural))) => if is_plural { plural } else { singular }.to_owned(),
            ("t", _) => subject.clone(),
            ("u", _) => targets(value(part)?).0,
            ("d" | "e", _) => duration(value(part)?),
            ("m", _) => message_type(value(part)?).unwrap_or_else(|| "messages".to_owned()),
            ("r", _) => message_type(value(part)?).unwrap_or_else(|| "requests".to_owned()),
            ("k", _) => lookup(DISK_FAULTS, value(part)?)?.to_owned(),
            ("n", _) => ordinal(value(part)?),
            _ => value(part)?.to_owned(),
        };
    }
    Some((text, is_plural))
}

/// Returns the text of each placeholder, or `None` if the pattern does not match the whole
/// notation.
fn captures<'a>(pattern: &'static str, notation: &'a str) -> Option<Vec<(&'static str, &'a str)>> {
    let mut parts = pattern.split(['{', '}']);
    let (mut rest, mut values) = (notation.strip_prefix(parts.next()?)?, Vec::new());
    let masked = mask_names(notation);
    while let Some((name, literal)) = parts.next().zip(parts.next()) {
        let length = match name {
            "m" | "r" => {
                // A client can have the name of an API.
                let word = rest.strip_prefix(' ')?.split_once(' ');
                word.filter(|(word, after)| {
                    message_type(word).is_some() && !after.starts_with("->")
                })
                .map_or(0, |(word, _)| word.len() + 1)
            }
            _ if literal.is_empty() => rest.len(),
            _ => masked.get(notation.len() - rest.len()..)?.find(literal)?,
        };
        let (value, after) = rest.split_at(length);
        if name == "k" {
            lookup(DISK_FAULTS, value)?;
        }
        values.push((name, value.trim()));
        rest = after.strip_prefix(literal)?;
    }
    rest.is_empty().then_some(values)
}

/// Describes a list of targets, and returns whether it takes a plural verb.
fn targets(notation: &str) -> (String, bool) {
    // Scripted faults separate targets with `+`. Random faults use spaces, and they never name a
    // role.
    let separator = if notation.contains(['+', '(']) { '+' } else { ' ' };
    let (masked, mut start) = (mask_names(notation), 0);
    let (mut names, mut is_plural) = (Vec::new(), masked.contains(separator));
    for part in masked.split(separator) {
        let target = notation.get(start..start + part.len()).unwrap_or(part);
        start += part.len() + 1;
        let plural = translate(PLURAL_ROLES, target, None);
        is_plural |= plural.is_some();
        names.push(
            plural
                .or_else(|| translate(SINGULAR_ROLES, target, None))
                .map_or_else(|| target.to_owned(), |(text, _)| text),
        );
    }
    (abbreviated(names), is_plural)
}

/// Joins names, and replaces the end of a long list with its length.
pub(super) fn abbreviated(mut names: Vec<String>) -> String {
    if names.len() > TARGETS_MAX {
        let omitted = names.split_off(TARGETS_MAX - 2).len();
        names.push(format!("{omitted} others"));
    }
    join_names(&names)
}

fn message_type(word: &str) -> Option<String> {
    let (word, noun) =
        word.strip_suffix("-response").map_or((word, "requests"), |api| (api, "responses"));
    APIS_BY_WORD.iter().find(|(name, _)| *name == word).map(|(_, api)| format!("{api:?} {noun}"))
}

/// Removes the microseconds from a time such as `1.284031s`.
fn to_milliseconds(time: &str) -> String {
    match time.strip_suffix('s').and_then(|number| number.split_once('.')) {
        Some((whole, fraction)) if fraction.parse::<u32>().is_ok() => {
            format!("{whole}.{fraction:.3}s")
        }
        _ => time.to_owned(),
    }
}

/// Formats a duration with a space before its unit, so that `1200ms` becomes `1.2 s` and `0.4s`
/// becomes `400 ms`.
fn duration(time: &str) -> String {
    let time = time.trim_start_matches('+');
    let (number, unit) = time.split_at(time.trim_end_matches(char::is_alphabetic).len());
    let number = number.trim();
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let milliseconds = match unit {
        _ if number.contains(char::is_alphabetic) => return time.to_owned(),
        "m" => return format!("{number} min"),
        "s" => format!("{whole}{fraction:0<3.3}").parse::<u64>().ok(),
        "ms" => number.parse().ok(),
        _ => None,
    };
    match milliseconds {
        Some(count @ 1..1_000) => format!("{count} ms"),
        Some(count @ 1_000..) => {
            let seconds = format!("{}.{:03}", count / 1_000, count % 1_000);
            format!("{} s", seconds.trim_end_matches('0').trim_end_matches('.'))
        }
        _ => format!("{number} {unit}"),
    }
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
