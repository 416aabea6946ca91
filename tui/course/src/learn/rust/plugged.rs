//! Runs a student's function in the simulated cluster in place of the built-in function.
//!
//! The cluster stores plain function pointers so that it remains cloneable. The student's process is therefore kept in a
//! thread-local variable, and a run that uses a student's function must stay on one thread.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::Arc;

use tribunal::client::assignor::{self, Assignment, AssignorMember};
use tribunal::config::Strategy;
use tribunal::event::CleaningReason;
use tribunal::ids::{BrokerSet, LeaderEpoch, Offset, PartitionIndex};
use tribunal::log::{EpochEntry, end_offset_for, why_dropped};
use tribunal::protocol::NamedPartition;
use tribunal::record::clean::SeenRecord;
use tribunal::replica::FollowerProgress;
use tribunal::replica::leader::lowest_end;
use tribunal::scenario::Functions;

use super::process::{AnswerProcess, ProcessFailure};

thread_local! {
    static ANSWER: RefCell<Option<Plugged>> = const { RefCell::new(None) };
}

struct Plugged {
    process: AnswerProcess,
    /// The first failure of the student's function. After a failure, the built-in function is used so that the run can finish.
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
        "why_dropped" => functions.replicas.why_dropped = dropped,
        "assign" => functions.assign = assign,
        _ => panic!("`{name}` is not a replaceable function"),
    }
    functions
}

/// Calls `run` and forwards all calls of the student's function to `process`. Returns the result of `run`, together with the error
/// if the process failed.
pub(super) fn with<T>(process: AnswerProcess, run: impl FnOnce() -> T) -> (T, Option<ProcessFailure>) {
    ANSWER.set(Some(Plugged { process, failure: None }));
    let result = run();
    let plugged = ANSWER.take().expect("the process was stored above, and only this function removes it");
    (result, plugged.failure)
}

/// Calls the student's function. Returns `None` if this call or an earlier call failed.
fn ask(question: &str) -> Option<Vec<String>> {
    ANSWER.with_borrow_mut(|plugged| {
        let plugged = plugged.as_mut().filter(|plugged| plugged.failure.is_none())?;
        match plugged.process.ask(&format!("ask {question}")) {
            Ok(reply) => Some(reply.fields.concat().split_whitespace().map(str::to_owned).collect()),
            Err(failure) => {
                plugged.failure = Some(failure);
                None
            }
        }
    })
}

fn number<T: std::str::FromStr>(words: &mut impl Iterator<Item = String>) -> Option<T> {
    words.next()?.parse().ok()
}

fn optional(offset: Option<Offset>) -> String {
    offset.map_or_else(|| "-".to_owned(), |offset| offset.0.to_string())
}

fn hex(bytes: Option<&[u8]>) -> String {
    let Some(bytes) = bytes else { return "-".to_owned() };
    bytes.iter().fold("x".to_owned(), |mut text, byte| {
        write!(text, "{byte:02x}").expect("writing to a `String` cannot fail");
        text
    })
}

fn text_of(word: &str) -> Option<String> {
    let digits = word.strip_prefix('x')?;
    let byte = |at: usize| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok();
    String::from_utf8((0..digits.len()).step_by(2).map(byte).collect::<Option<_>>()?).ok()
}

fn high_watermark(leader_end: Offset, followers: &[FollowerProgress], counting: BrokerSet) -> Offset {
    let each = followers.iter().map(|follower| format!(" {} {}", follower.broker.0, optional(follower.end))).collect::<String>();
    let reply = ask(&format!("{} {} {}{each}", leader_end.0, counting.0, followers.len()));
    let yours = reply.and_then(|reply| number(&mut reply.into_iter()));
    yours.map_or_else(|| lowest_end(leader_end, followers, counting), Offset)
}

fn end_offset(epochs: &[EpochEntry], epoch: LeaderEpoch, log_end: Offset) -> Option<(LeaderEpoch, Offset)> {
    let each = epochs.iter().map(|entry| format!(" {} {}", entry.epoch.0, entry.start.0)).collect::<String>();
    let Some(reply) = ask(&format!("{} {} {}{each}", epoch.0, log_end.0, epochs.len())) else {
        return end_offset_for(epochs, epoch, log_end);
    };
    let mut words = reply.into_iter();
    Some((LeaderEpoch(number(&mut words)?), Offset(number(&mut words)?)))
}

fn dropped(record: &SeenRecord<'_>, newest: Option<Offset>, mapped: Option<Offset>, is_due: bool) -> Option<CleaningReason> {
    let (key, value) = (hex(record.key), hex(record.value));
    let question = format!("{} {key} {value} {} {} {}", record.offset.0, optional(newest), optional(mapped), u8::from(is_due));
    let Some(reply) = ask(&question) else { return why_dropped(record, newest, mapped, is_due) };
    match reply.first().map(String::as_str) {
        Some("Superseded") => Some(CleaningReason::Superseded),
        Some("Tombstone") => Some(CleaningReason::Tombstone),
        Some("Keyless") => Some(CleaningReason::Keyless),
        _ => None,
    }
}

fn assign(strategy: Strategy, members: &[AssignorMember], topics: &BTreeMap<String, u32>) -> Assignment {
    let yours = || {
        let mut question = topics.len().to_string();
        let mut add = |word: &str| question += &format!(" {word}");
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
        assignment(ask(&question)?)
    };
    let yours = if strategy == Strategy::RoundRobin { yours() } else { None };
    yours.unwrap_or_else(|| assignor::assign(strategy, members, topics))
}

fn assignment(reply: Vec<String>) -> Option<Assignment> {
    let mut words = reply.into_iter();
    let mut assignment = Assignment::new();
    while let Some(member) = words.next() {
        let count: usize = number(&mut words)?;
        let mut partition =
            |_| Some(NamedPartition { topic: text_of(&words.next()?)?, partition: PartitionIndex(number(&mut words)?) });
        assignment.insert(Arc::new(text_of(&member)?), (0..count).map(&mut partition).collect::<Option<_>>()?);
    }
    Some(assignment)
}
