//! Parses the subject of a guide's question, such as `ask = "leader of orders-0"`.

use crate::error::Read;
use crate::format::document::KeyItem;
use crate::parts::guide_model::{Measure, Readers};
use crate::reader::scope::NamesInScope;
use crate::reader::trigger::{broker, consumer, process};
use tribunal_checks::check::{CLAIMS, claim};
use tribunal_model::config::nearest;
use tribunal_model::ids::{BrokerId, Offset};
use tribunal_model::protocol::NamedPartition;

/// An example of each supported form, for the schema and for error messages.
pub(crate) const FORMS: &str = "The question must have one of these forms: \
    \"leader of orders-0\", \"isr of orders-0\", \"log start of orders-0\", \"log end of orders-0 on b2\", \
    \"high watermark of orders-0 on b2\", \"record 3 in orders-0\", \"key E in orders-0\", \"offset of key E in orders-0\", \
    \"lost records of orders-0\", \"records acknowledged to p1\", \"records read by c1\", \"records processed by g1\", \"times g1 processes record 3 of orders-0\", \
    \"owner of orders-0 in g1\", \"committed offset of g1 in orders-0\", \"next offset of c1 in orders-0\", \"generation of g1\", \
    \"consumers of g1 that stop\", \"partitions revoked in g1\", \"topic late\", \"active controller\", \"violation of any-ack-durable\"";

/// The maximum size of a group whose members can be the answer to a question. The answer is stored with one bit per member.
const MEMBERS_MAX: usize = 64;

pub(crate) fn measure(item: &KeyItem<'_>, scope: &NamesInScope) -> Read<Measure> {
    let words: Vec<&str> = item.text()?.split_whitespace().collect();
    let partition = |text: &str| partition(item, scope, text);
    Ok(match words[..] {
        ["leader", "of", at] => Measure::Leader(partition(at)?),
        ["isr", "of", at] => Measure::Isr(partition(at)?),
        ["log", "start", "of", at, ref on @ ..] => Measure::LogStart(partition(at)?, replica(item, scope, on)?),
        ["log", "end", "of", at, ref on @ ..] => Measure::LogEnd(partition(at)?, replica(item, scope, on)?),
        ["high", "watermark", "of", at, ref on @ ..] => Measure::HighWatermark(partition(at)?, replica(item, scope, on)?),
        ["record", number, "in", at] => Measure::Record(partition(at)?, offset(item, number)?),
        // A key may contain spaces.
        ["key", ref key @ .., "in", at] if !key.is_empty() => Measure::Key(partition(at)?, key.join(" ")),
        ["offset", "of", "key", ref key @ .., "in", at] if !key.is_empty() => Measure::KeyOffset(partition(at)?, key.join(" ")),
        ["lost", "records", "of", at] => Measure::Lost(partition(at)?),
        ["records", "acknowledged", "to", name] => {
            let producer = process(item, scope, name)?;
            if !scope.clients.producers.contains(&producer) {
                return Err(item.bad(format!("`{name}` is not a producer")));
            }
            Measure::Acknowledged(producer)
        }
        ["records", "read", "by", name] => Measure::Read(readers(item, scope, name)?),
        ["records", "processed", "by", name] => Measure::Processed(readers(item, scope, name)?),
        ["times", name, "processes", "record", number, "of", at] => {
            Measure::TimesProcessed(readers(item, scope, name)?, partition(at)?, offset(item, number)?)
        }
        ["owner", "of", at, "in", group] => Measure::Owner(partition(at)?, members(item, scope, group)?),
        ["consumers", "of", group, "that", "stop"] => match members(item, scope, group)? {
            group if group.consumers.len() > MEMBERS_MAX => {
                return Err(item.bad(format!("this question supports groups with at most {MEMBERS_MAX} consumers")));
            }
            group => Measure::Stopped(group),
        },
        ["partitions", "revoked", "in", group] => Measure::Revoked(members(item, scope, group)?),
        ["committed", "offset", "of", group, "in", at] => Measure::Committed(scope.group_in(item, group)?, partition(at)?),
        ["next", "offset", "of", name, "in", at] => Measure::Position(consumer(item, scope, name)?, partition(at)?),
        ["generation", "of", group] => Measure::Generation(scope.group_in(item, group)?),
        ["topic", name] => Measure::Topic(scope.topic_in(item, name)?),
        ["active", "controller"] => Measure::Controller,
        ["violation", "of", check] => violation(item, check)?,
        _ => return Err(item.bad(format!("unsupported question `{}`", item.written())).help(FORMS)),
    })
}

fn violation(item: &KeyItem<'_>, check: &str) -> Read<Measure> {
    match claim(check) {
        Some(claim) => Ok(Measure::Violation(claim.name)),
        None => {
            let wrong = item.bad(format!("unknown check `{check}`"));
            Err(match nearest(check, CLAIMS.iter().map(|claim| claim.name)) {
                Some(name) => wrong.help(format!("did you mean `{name}`?")),
                None => wrong.help("run `tribunal run SCENARIO --checks` to list the checks"),
            })
        }
    }
}

fn partition(item: &KeyItem<'_>, scope: &NamesInScope, text: &str) -> Read<NamedPartition> {
    scope.partition_in(item, text).map(|(topic, partition)| NamedPartition { topic, partition })
}

/// Parses an optional replica, such as `on b2`.
fn replica(item: &KeyItem<'_>, scope: &NamesInScope, words: &[&str]) -> Read<Option<BrokerId>> {
    match words {
        [] => Ok(None),
        ["on", name] => broker(item, scope, name).map(Some),
        _ => Err(item
            .bad(format!("`{}` is not a replica", words.join(" ")))
            .help("use a suffix such as `on b2`, or omit it to select the leader")),
    }
}

fn offset(item: &KeyItem<'_>, text: &str) -> Read<Offset> {
    text.parse().map(Offset).map_err(|_| item.bad(format!("`{text}` is not an offset: expected a non-negative integer")))
}

fn members(item: &KeyItem<'_>, scope: &NamesInScope, group: &str) -> Read<Readers> {
    let name = scope.group_in(item, group)?;
    Ok(Readers { consumers: scope.members(&name).unwrap_or_default().to_vec(), name })
}

fn readers(item: &KeyItem<'_>, scope: &NamesInScope, name: &str) -> Read<Readers> {
    let consumers = match scope.members(name) {
        Some(members) => members.to_vec(),
        None => vec![consumer(item, scope, name)?],
    };
    Ok(Readers { name: name.to_owned(), consumers })
}
