//! Parses the subject of a guide's question, such as `ask = "leader of orders-0"`.

use crate::model::guide_model::{ConsumerSelector, Measure};
use crate::problem::{Checked, Text};
use crate::resolve::scope::NamesInScope;
use crate::resolve::trigger::{broker, consumer, process};
use tribunal_model::config::nearest;
use tribunal_model::expect::CheckId;
use tribunal_model::ids::{BrokerId, Offset};
use tribunal_model::protocol::NamedPartition;

/// An example of each supported form, for error messages.
const FORMS: &str = "The question must have one of these forms: \"leader of orders-0\", \"isr of orders-0\", \
     \"log start of orders-0\", \"log end of orders-0 on b2\", \"high watermark of orders-0 on \
     b2\", \"record 3 in orders-0\", \"key E in orders-0\", \"offset of key E in orders-0\", \
     \"lost records of orders-0\", \"records acknowledged to p1\", \"records read by c1\", \
     \"records processed by g1\", \"times g1 processes record 3 of orders-0\", \"owner of \
     orders-0 in g1\", \"committed offset of g1 in orders-0\", \"next offset of c1 in orders-0\", \
     \"generation of g1\", \"consumers of g1 that stop\", \"partitions revoked in g1\", \"topic \
     late\", \"active controller\", \"violation of any-ack-durable\"";

/// The maximum size of a group whose members can be the answer to a question. The answer is stored
/// with one bit per member.
const MEMBERS_MAX: usize = 64;

pub(crate) fn measure(item: &Text<'_>, scope: &NamesInScope) -> Checked<Measure> {
    let tokens: Vec<&str> = item.value.as_str().split_whitespace().collect();
    let partition = |text: &str| partition(item, scope, text);
    Ok(match tokens[..] {
        ["leader", "of", partition_name] => Measure::Leader(partition(partition_name)?),
        ["isr", "of", partition_name] => Measure::Isr(partition(partition_name)?),
        ["log", "start", "of", partition_name, ref replica_tokens @ ..] => {
            Measure::LogStart(partition(partition_name)?, replica(item, scope, replica_tokens)?)
        }
        ["log", "end", "of", partition_name, ref replica_tokens @ ..] => {
            Measure::LogEnd(partition(partition_name)?, replica(item, scope, replica_tokens)?)
        }
        ["high", "watermark", "of", partition_name, ref replica_tokens @ ..] => {
            Measure::HighWatermark(
                partition(partition_name)?,
                replica(item, scope, replica_tokens)?,
            )
        }
        ["record", number, "in", partition_name] => {
            Measure::Record(partition(partition_name)?, offset(item, number)?)
        }
        // A key may contain spaces.
        ["key", ref key @ .., "in", partition_name] if !key.is_empty() => {
            Measure::Key(partition(partition_name)?, key.join(" "))
        }
        ["offset", "of", "key", ref key @ .., "in", partition_name] if !key.is_empty() => {
            Measure::KeyOffset(partition(partition_name)?, key.join(" "))
        }
        ["lost", "records", "of", partition_name] => Measure::Lost(partition(partition_name)?),
        ["records", "acknowledged", "to", name] => {
            let producer = process(item, scope, name)?;
            if !scope.clients.producers.contains(&producer) {
                return Err(item.error(format!("`{name}` is not a producer")));
            }
            Measure::Acknowledged(producer)
        }
        ["records", "read", "by", name] => Measure::Read(consumers(item, scope, name)?),
        ["records", "processed", "by", name] => Measure::Processed(consumers(item, scope, name)?),
        ["times", name, "processes", "record", number, "of", partition_name] => {
            Measure::TimesProcessed(
                consumers(item, scope, name)?,
                partition(partition_name)?,
                offset(item, number)?,
            )
        }
        ["owner", "of", partition_name, "in", group] => {
            Measure::Owner(partition(partition_name)?, members(item, scope, group)?)
        }
        ["consumers", "of", group, "that", "stop"] => match members(item, scope, group)? {
            group if group.consumers.len() > MEMBERS_MAX => {
                return Err(item.error(format!(
                    "this question supports groups with at most {MEMBERS_MAX} consumers"
                )));
            }
            group => Measure::Stopped(group),
        },
        ["partitions", "revoked", "in", group] => Measure::Revoked(members(item, scope, group)?),
        ["committed", "offset", "of", group, "in", partition_name] => {
            Measure::Committed(scope.group_in(item, group)?, partition(partition_name)?)
        }
        ["next", "offset", "of", name, "in", partition_name] => {
            Measure::Position(consumer(item, scope, name)?, partition(partition_name)?)
        }
        ["generation", "of", group] => Measure::Generation(scope.group_in(item, group)?),
        ["topic", name] => Measure::Topic(scope.topic_in(item, name)?),
        ["active", "controller"] => Measure::Controller,
        ["violation", "of", check] => violation(item, check)?,
        _ => {
            return Err(item
                .error(format!("unsupported question `{}`", item.as_str()))
                .help(FORMS));
        }
    })
}

fn violation(item: &Text<'_>, check: &str) -> Checked<Measure> {
    match CheckId::from_name(check) {
        Some(id) => Ok(Measure::Violation(id.name())),
        None => {
            let error = item.error(format!("unknown check `{check}`"));
            Err(match nearest(check, CheckId::NAMES.iter().copied()) {
                Some(name) => error.help(format!("did you mean `{name}`?")),
                None => error.help("run `tribunal run SCENARIO --checks` to list the checks"),
            })
        }
    }
}

fn partition(item: &Text<'_>, scope: &NamesInScope, text: &str) -> Checked<NamedPartition> {
    scope.partition_in(item, text).map(|(topic, partition)| NamedPartition { topic, partition })
}

/// Parses an optional replica, such as `on b2`.
fn replica(item: &Text<'_>, scope: &NamesInScope, tokens: &[&str]) -> Checked<Option<BrokerId>> {
    match tokens {
        [] => Ok(None),
        ["on", name] => broker(item, scope, name).map(Some),
        _ => Err(item
            .error(format!("`{}` is not a replica", tokens.join(" ")))
            .help("use a suffix such as `on b2`, or omit it to select the leader")),
    }
}

fn offset(item: &Text<'_>, text: &str) -> Checked<Offset> {
    text.parse().map(Offset).map_err(|_| {
        item.error(format!("`{text}` is not an offset: expected a non-negative integer"))
    })
}

fn members(item: &Text<'_>, scope: &NamesInScope, group: &str) -> Checked<ConsumerSelector> {
    let name = scope.group_in(item, group)?;
    Ok(ConsumerSelector { consumers: scope.members(&name).unwrap_or_default().to_vec(), name })
}

fn consumers(item: &Text<'_>, scope: &NamesInScope, name: &str) -> Checked<ConsumerSelector> {
    let consumers = match scope.members(name) {
        Some(members) => members.to_vec(),
        None => vec![consumer(item, scope, name)?],
    };
    Ok(ConsumerSelector { name: name.to_owned(), consumers })
}
