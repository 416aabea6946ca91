//! Runs a student's function in the simulated cluster in place of the built-in function.
//!
//! The cluster stores plain function pointers so that it remains cloneable. The student's process
//! is therefore kept in a thread-local variable, and a run that uses a student's function must stay
//! on one thread.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

use tribunal_core::client::assignor::{self, Assignment, AssignorMember};
use tribunal_core::config::Strategy;
use tribunal_core::event::CleaningReason;
use tribunal_core::ids::{BrokerSet, LeaderEpoch, Offset, PartitionIndex};
use tribunal_core::log::{EpochEntry, end_offset_for, why_dropped};
use tribunal_core::protocol::NamedPartition;
use tribunal_core::record::clean::SeenRecord;
use tribunal_core::replica::FollowerProgress;
use tribunal_core::replica::leader::lowest_end;
use tribunal_core::scenario::Functions;

use super::process::{AnswerProcess, ProcessFailure};

thread_local! {
    static ANSWER: RefCell<Option<ActiveAnswer>> = const { RefCell::new(None) };
}

struct ActiveAnswer {
    process: AnswerProcess,
    /// The first failure of the student's function. After a failure, the built-in function is used
    /// so that the run can finish.
    failure: Option<ProcessFailure>,
}

/// Returns the built-in functions, with the function `name` replaced by the student's version.
///
/// Panics if `name` is not a replaceable function.
pub(super) fn functions(name: &str) -> Functions {
    let mut functions = Functions::default();
    match name {
        "lowest_end" => functions.replicas.high_watermark = high_watermark,
        "end_offset_for" => functions.replicas.end_offset_for = end_offset,
        "why_dropped" => functions.replicas.why_dropped = cleaning_reason,
        "assign" => functions.assign = assign,
        _ => panic!("`{name}` is not a replaceable function"),
    }
    functions
}

/// Calls `run` and forwards all calls of the student's function to `process`. Returns the result of
/// `run`, together with the error if the process failed.
pub(super) fn with_process<T>(
    process: AnswerProcess,
    run: impl FnOnce() -> T,
) -> (T, Option<ProcessFailure>) {
    ANSWER.set(Some(ActiveAnswer { process, failure: None }));
    let result = run();
    let active =
        ANSWER.take().expect("the process was stored above, and only this function removes it");
    (result, active.failure)
}

/// Calls the student's function. Returns `None` if this call or an earlier call failed.
fn call(request: &str) -> Option<Vec<String>> {
    ANSWER.with_borrow_mut(|active| {
        let active = active.as_mut().filter(|active| active.failure.is_none())?;
        match active.process.call(&format!("ask {request}")) {
            Ok(reply) => {
                Some(reply.fields.concat().split_whitespace().map(str::to_owned).collect())
            }
            Err(failure) => {
                active.failure = Some(failure);
                None
            }
        }
    })
}

fn parse_number<T: std::str::FromStr>(tokens: &mut impl Iterator<Item = String>) -> Option<T> {
    tokens.next()?.parse().ok()
}

fn encode_optional(offset: Option<Offset>) -> String {
    offset.map_or_else(|| "-".to_owned(), |offset| offset.0.to_string())
}

fn hex(bytes: Option<&[u8]>) -> String {
    let Some(bytes) = bytes else { return "-".to_owned() };
    bytes.iter().fold("x".to_owned(), |mut text, byte| {
        write!(text, "{byte:02x}").expect("writing to a `String` cannot fail");
        text
    })
}

fn decode_hex(token: &str) -> Option<String> {
    let digits = token.strip_prefix('x')?;
    let byte = |at: usize| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok();
    String::from_utf8((0..digits.len()).step_by(2).map(byte).collect::<Option<_>>()?).ok()
}

fn high_watermark(
    leader_end: Offset,
    followers: &[FollowerProgress],
    maximal_isr: BrokerSet,
) -> Offset {
    let encoded = followers
        .iter()
        .map(|follower| format!(" {} {}", follower.broker.0, encode_optional(follower.end)))
        .collect::<String>();
    let reply = call(&format!("{} {} {}{encoded}", leader_end.0, maximal_isr.0, followers.len()));
    let student_result = reply.and_then(|reply| parse_number(&mut reply.into_iter()));
    student_result.map_or_else(|| lowest_end(leader_end, followers, maximal_isr), Offset)
}

fn end_offset(
    epochs: &[EpochEntry],
    epoch: LeaderEpoch,
    log_end: Offset,
) -> Option<(LeaderEpoch, Offset)> {
    let encoded = epochs
        .iter()
        .map(|entry| format!(" {} {}", entry.epoch.0, entry.start.0))
        .collect::<String>();
    let Some(reply) = call(&format!("{} {} {}{encoded}", epoch.0, log_end.0, epochs.len())) else {
        return end_offset_for(epochs, epoch, log_end);
    };
    let mut tokens = reply.into_iter();
    Some((LeaderEpoch(parse_number(&mut tokens)?), Offset(parse_number(&mut tokens)?)))
}

fn cleaning_reason(
    record: &SeenRecord<'_>,
    newest: Option<Offset>,
    mapped: Option<Offset>,
    is_due: bool,
) -> Option<CleaningReason> {
    let (key, value) = (hex(record.key), hex(record.value));
    let request = format!(
        "{} {key} {value} {} {} {}",
        record.offset.0,
        encode_optional(newest),
        encode_optional(mapped),
        u8::from(is_due)
    );
    let Some(reply) = call(&request) else { return why_dropped(record, newest, mapped, is_due) };
    match reply.first().map(String::as_str) {
        Some("Superseded") => Some(CleaningReason::Superseded),
        Some("Tombstone") => Some(CleaningReason::Tombstone),
        Some("Keyless") => Some(CleaningReason::Keyless),
        _ => None,
    }
}

fn assign(
    strategy: Strategy,
    members: &[AssignorMember],
    topics: &BTreeMap<String, u32>,
) -> Assignment {
    let student_result = || {
        let mut request = topics.len().to_string();
        let mut add = |token: &str| request += &format!(" {token}");
        for (topic, partitions) in topics {
            add(&hex(Some(topic.as_bytes())));
            add(&partitions.to_string());
        }
        add(&members.len().to_string());
        for member in members {
            add(&hex(Some(member.member.as_bytes())));
            add(&hex(member.instance.as_ref().map(|name| name.as_bytes())));
            add(&member.subscription.topics.len().to_string());
            member.subscription.topics.iter().for_each(|topic| add(&hex(Some(topic.as_bytes()))));
        }
        parse_assignment(call(&request)?)
    };
    let student_result = if strategy == Strategy::RoundRobin { student_result() } else { None };
    student_result.unwrap_or_else(|| assignor::assign(strategy, members, topics))
}

fn parse_assignment(reply: Vec<String>) -> Option<Assignment> {
    let mut tokens = reply.into_iter();
    let mut assignment = Assignment::new();
    while let Some(member) = tokens.next() {
        let count: usize = parse_number(&mut tokens)?;
        let mut partition = |_| {
            Some(NamedPartition {
                topic: decode_hex(&tokens.next()?)?,
                partition: PartitionIndex(parse_number(&mut tokens)?),
            })
        };
        assignment.insert(
            Arc::new(decode_hex(&member)?),
            (0..count).map(&mut partition).collect::<Option<_>>()?,
        );
    }
    Some(assignment)
}
