//! Describes a log, its producers and their transactions.

use std::collections::BTreeMap;

use tribunal_wire::messages::{describe_producers, describe_transactions, list_transactions};

use crate::replica::{EARLIEST, LATEST, Replica};
use crate::script::Step;
use crate::session::{Session, error_name, only, sorted};

const MAX_TIMESTAMP: i64 = -3;

/// Plays `list earliest|latest|max-timestamp|MS [committed]`.
pub fn list_offset(leader: Replica<'_>, step: &Step, session: &mut Session<'_>) {
    let (kind, timestamp) = match step.word(0) {
        kind @ "earliest" => (kind, EARLIEST),
        kind @ "latest" => (kind, LATEST),
        kind @ "max-timestamp" => (kind, MAX_TIMESTAMP),
        _ => ("timestamp", session.first_timestamp() + step.number::<i64>(0)),
    };
    let found = leader.list_offset(session, timestamp, step.has("committed"));
    if session.observe_error("ListOffsets", found.error_code) {
        session.observe(&format!("{kind} offset"), found.offset);
        session.observe(&format!("{kind} offset's epoch"), found.leader_epoch);
    }
}

pub fn describe_log(leader: Replica<'_>, session: &mut Session<'_>) {
    let start = leader.list_offset(session, EARLIEST, false).offset;
    let contents = leader.read(session, start, false);
    let committed = leader.read(session, start, true);
    session.observe("log start", start);
    session.observe("high watermark", contents.end.high_watermark);
    let stable = leader.list_offset(session, LATEST, true).offset;
    session.observe("last stable offset", stable);
    let field =
        if stable < start { "deleted stable offset in Fetch" } else { "stable offset in Fetch" };
    session.observe(field, contents.end.last_stable_offset);
    session.observe("records", contents.records.join(" "));
    session.observe("committed records", committed.records.join(" "));
    session.observe("markers", contents.markers.join(" "));
    session.observe("empty batches", contents.empty_batches.join(" "));
}

pub fn describe_producers(
    leader: Replica<'_>,
    labels: &BTreeMap<i64, String>,
    session: &mut Session<'_>,
) {
    let topics = vec![message!(describe_producers::TopicRequest {
        name: leader.topic.to_owned(),
        partition_indexes: vec![0],
    })];
    let request = message!(describe_producers::DescribeProducersRequest { topics });
    let response: describe_producers::DescribeProducersResponse =
        session.call(leader.broker, "DescribeProducers", 0, &request);
    for state in only(only(response.topics).partitions).active_producers {
        let label = labels.get(&state.producer_id).map_or("?", String::as_str);
        let description = format!(
            "epoch {}, sequence {}, transaction at {}",
            state.producer_epoch, state.last_sequence, state.current_txn_start_offset
        );
        session.observe(&format!("{label}/producer state"), description);
    }
}

pub fn describe_transactions(coordinator: i32, names: &[&str], session: &mut Session<'_>) {
    let transactional_ids = names.iter().map(|name| session.name(name)).collect();
    let request =
        message!(describe_transactions::DescribeTransactionsRequest { transactional_ids });
    let response: describe_transactions::DescribeTransactionsResponse =
        session.call(coordinator, "DescribeTransactions", 0, &request);
    let prefix = session.name("");
    for (name, state) in names.iter().zip(response.transaction_states) {
        let topics = sorted(state.topics.iter().map(|it| it.topic.trim_start_matches(&prefix)));
        let description = match state.error_code {
            0 => format!("{}, epoch {}, [{topics}]", state.transaction_state, state.producer_epoch),
            code => error_name(code),
        };
        session.observe(&format!("{name}/transaction"), description);
    }
}

/// Plays `list-transactions [STATE] [older=MS]`.
pub fn list_transactions(coordinator: i32, step: &Step, session: &mut Session<'_>) {
    let request = message!(list_transactions::ListTransactionsRequest {
        state_filters: step.arguments.iter().filter(|it| !it.contains('=')).cloned().collect(),
        duration_filter: step.option("older").map_or(-1, |ms| ms.parse().expect("it is a number")),
    });
    let response: list_transactions::ListTransactionsResponse =
        session.call(coordinator, "ListTransactions", 1, &request);
    let prefix = session.name("");
    let listed = response.transaction_states.iter().filter_map(|it| {
        Some(format!("{}:{}", it.transactional_id.strip_prefix(&prefix)?, it.transaction_state))
    });
    if session.observe_error("ListTransactions", response.error_code) {
        session.observe("listed transactions", sorted(listed));
    }
}
