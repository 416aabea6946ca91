//! Formats the records, requests and responses that the transaction scripts print.

use std::fmt::Write as _;

use tribunal::coordinator::transaction::records;
use tribunal::error::ErrorCode;
use tribunal::event::TransactionFacts;
use tribunal::ids::{ProducerIdentity, TopicPartition};
use tribunal::protocol::{Request, Response, TransactionMarker};
use tribunal::record::Record;
use tribunal::time::Timestamp;

use crate::golden::cluster_print;
use crate::golden::scripts::Outcome;

/// Decodes and formats a record of `__transaction_state`.
pub fn format_record(record: &Record, shows_times: bool) -> Outcome<String> {
    let key = record.key.as_ref().ok_or("the transaction record has no key")?;
    let (id, state) = records::decode(key, record.value.as_ref())?;
    let Some(state) = state else { return Ok(format!("{id} tombstone")) };
    let mut text = format!("{id} {}", format_facts(&state.facts));
    if let Some(epoch) = state.previous_epoch {
        write!(text, " previous-epoch={}", epoch.0)?;
    }
    for (name, id) in [("previous-id", state.previous_id), ("next-id", state.next_id)] {
        if let Some(id) = id {
            write!(text, " {name}={}", id.0)?;
        }
    }
    if state.has_newer_markers {
        text.push_str(" version=2");
    }
    if shows_times {
        write!(text, " timeout={}ms", state.facts.timeout.0 / 1_000)?;
        for (name, time) in [("started", state.facts.started), ("updated", Some(state.updated))] {
            if let Some(time) = time {
                write!(text, " {name}={}ms", time.0 - Timestamp::RUN_START.0)?;
            }
        }
    }
    Ok(text)
}

/// Formats a request between two servers, or returns `None` if it is unrelated to transactions.
pub fn format_request(request: &Request) -> Option<String> {
    Some(match request {
        Request::WriteTxnMarkers(write) => {
            format!("WriteTxnMarkers {}", join(&write.markers, format_marker))
        }
        Request::AddPartitionsToTxn(add) => format!(
            "AddPartitionsToTxn {} {} {}{}",
            add.transaction.id,
            format_producer(&add.transaction.producer),
            format_partitions(&add.partitions),
            if add.is_verification { " verify-only" } else { "" }
        ),
        Request::AllocateProducerIds(_) => "AllocateProducerIds".to_owned(),
        _ => return None,
    })
}

/// Formats the response to a script's request.
pub fn format_response(response: &Response) -> String {
    match response {
        Response::InitProducerId(init) => format_result(&init.result, format_producer),
        Response::EndTxn(end) => format_result(&end.result, format_producer),
        Response::AddPartitionsToTxn(add) => {
            join(&add.partitions, |(_, error)| error.map_or("NONE", ErrorCode::name).to_owned())
        }
        Response::DescribeTransactions(described) => {
            join(&described.transactions, |(id, result)| {
                format!("{id:?} {}", format_result(result, format_facts))
            })
        }
        other => cluster_print::format_response(other),
    }
}

fn format_result<T>(result: &Result<T, ErrorCode>, format: impl Fn(&T) -> String) -> String {
    result.as_ref().map_or_else(|code| code.name().to_owned(), format)
}

fn format_marker(marker: &TransactionMarker) -> String {
    format!(
        "{} {} {} coordinator=e{}{}",
        if marker.is_commit { "commit" } else { "abort" },
        format_producer(&marker.producer),
        format_partitions(&marker.partitions),
        marker.coordinator_epoch,
        if marker.is_epoch_newer { " version=2" } else { "" }
    )
}

fn format_facts(facts: &TransactionFacts) -> String {
    let producer = format_producer(&facts.producer);
    format!("{} {producer} {}", facts.state.text(), format_partitions(&facts.partitions))
}

fn format_producer(producer: &ProducerIdentity) -> String {
    format!("{}@e{}", producer.id.0, producer.epoch.0)
}

/// Formats partitions of `orders`, which is the only topic that the scripts write to.
fn format_partitions(partitions: &[TopicPartition]) -> String {
    format!("[{}]", join(partitions, |it| format!("orders-{}", it.partition.0)))
}

fn join<T>(items: &[T], format: impl Fn(&T) -> String) -> String {
    Vec::from_iter(items.iter().map(format)).join(", ")
}
