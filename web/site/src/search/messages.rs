//! Finds the sections that explain a pasted log line.
//!
//! A section lists fragments of its messages in comments: `<!-- messages: ONE | ANOTHER -->`. A
//! fragment matches if the line has its words in sequence, with any text in place of a `…`. Case,
//! numbers and punctuation are ignored, so `NOT_COORDINATOR` matches `NotCoordinatorException`.
//!
//! Matches rank in this order, and all but the first kind require that the line is about Kafka:
//!
//! 1. `messages` identify an error. The fragment with the most words wins.
//! 2. `generic messages` are also printed by other programs, or have several causes. The last one
//!    in the line wins, because a cause follows the error that wraps it.
//! 3. A number such as `errorCode=27` matches the section that lists the error's name. It ranks
//!    below the texts, because the number could also come from the operating system.
//! 4. `fallback messages` only say what failed. The last one in the line wins.
//!
//! `web/site/page/book-search.js` repeats these rules for the site.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use tribunal_book::PAGES;
use tribunal_core::error::ErrorCode;

use super::sections::{Section, sections};

/// The number of characters that are examined, which is enough for a typical stack trace.
const TEXT_MAX: usize = 8_000;
/// A fragment with fewer words could be part of an ordinary search.
const DISTINCT_WORDS: usize = 3;
/// A generic or fallback fragment with fewer words could be part of an ordinary search.
const DISTINCT_GENERIC_WORDS: usize = 5;
/// The number of entries that are suggested for an unknown message.
const NEAREST_MAX: usize = 3;
/// The texts that show that a line is probably about Kafka, including the I/O errors of a JVM.
const KAFKA_HINTS: &str = "kafka|broker|consumer|produce|topic|coordinator|sarama|thrd:|local: |\
    clientid|networkclient|socketserver|fetch request|rebalance|for partition|:909|:2909|zookeeper|\
    replicafetcher|joingroup|syncgroup|offsetcommit|offset commit|bootstrap from|java.io.|\
    java.nio.|javax.net.ssl";
/// The texts that show that a query is a log line. A `0` stands for any digit.
const LOG_MARKERS: &str = "00:00:00|0000000000.0|ERROR|WARN|FATAL|[INFO|INFO [|INFO:|Exception:|\
    Error:|Error{|level=error|\"level\"|thrd:|Local: |Broker: |kafka: error|kafka server:|Kafka::|\
    (kafka.|(org.apache.|clientId=|panic:|Caused by:|Exception in thread|0/0 brokers";
/// The errors that have an entry but no [`ErrorCode`], because the simulator never returns them.
const UNSIMULATED_CODES: [(i16, &str); 13] = [
    (8, "BROKER_NOT_AVAILABLE"),
    (9, "REPLICA_NOT_AVAILABLE"),
    (11, "STALE_CONTROLLER_EPOCH"),
    (18, "RECORD_LIST_TOO_LARGE"),
    (33, "UNSUPPORTED_SASL_MECHANISM"),
    (34, "ILLEGAL_SASL_STATE"),
    (43, "UNSUPPORTED_FOR_MESSAGE_FORMAT"),
    (59, "UNKNOWN_PRODUCER_ID"),
    (70, "FETCH_SESSION_ID_NOT_FOUND"),
    (71, "INVALID_FETCH_SESSION_EPOCH"),
    (72, "LISTENER_NOT_FOUND"),
    (103, "INCONSISTENT_TOPIC_ID"),
    (104, "INCONSISTENT_CLUSTER_ID"),
];

fn error_names() -> BTreeMap<i16, &'static str> {
    let simulated = ErrorCode::ALL.iter().map(|code| (code.number(), code.name()));
    simulated.chain(UNSIMULATED_CODES).collect()
}

/// Returns the tables that the site's script needs.
pub(super) fn tables() -> Value {
    json!({ "hints": KAFKA_HINTS, "markers": LOG_MARKERS, "names": error_names() })
}

/// Returns the lowercase words of a text, with a space before and after each word.
fn words(text: &str) -> String {
    let (mut words, mut previous) = (String::from(" "), b' ');
    let mut bytes = text.bytes().chain([b' ']).peekable();
    while let Some(byte) = bytes.next() {
        let is_hump = byte.is_ascii_uppercase()
            && (previous.is_ascii_lowercase() || bytes.peek().is_some_and(u8::is_ascii_lowercase));
        if previous.is_ascii_alphabetic() && (is_hump || !byte.is_ascii_alphabetic()) {
            words.push(' ');
        }
        if byte.is_ascii_alphabetic() {
            words.push(char::from(byte.to_ascii_lowercase()));
        }
        previous = byte;
    }
    words
}

/// Returns the position at which a fragment ends in `line`, which is a result of [`words`].
fn end_of(fragment: &str, line: &str) -> Option<usize> {
    let mut end = 0;
    for part in fragment.split('…') {
        let spaced = words(part);
        let joined = format!(" {} ", spaced.replace(' ', ""));
        let rest = line.get(end..)?;
        // The last space of one part can be the first space of the next.
        end += [spaced, joined].iter().find_map(|part| Some(rest.find(part)? + part.len() - 1))?;
    }
    Some(end)
}

/// Returns the name of the first known error that a lowercase text gives as a number.
fn numbered_error(lowercase: &str) -> Option<&'static str> {
    if lowercase.contains("exit") || lowercase.contains("errno") {
        return None;
    }
    let is_separator = |it: char| !it.is_ascii_alphanumeric() && it != '-';
    let tokens: Vec<&str> = lowercase.split(is_separator).filter(|it| !it.is_empty()).collect();
    let text = tokens.join(" ").replace("error code", "errorcode");
    let names = error_names();
    text.split("errorcode ").skip(1).find_map(|rest| {
        let number: i16 = rest.split(' ').next()?.parse().ok()?;
        names.get(&number).copied()
    })
}

fn examined(text: &str) -> String {
    text.trim().chars().take(TEXT_MAX).collect()
}

fn entries() -> impl Iterator<Item = Section> {
    let pages = PAGES.iter().filter(|(page, _)| page.contains("error"));
    pages.flat_map(|(page, markdown)| sections(page, markdown))
}

/// Returns whether a query is evidently a line from a log instead of words to search for.
#[must_use]
pub fn is_log_line(query: &str) -> bool {
    let text = examined(query).replace(|it: char| it.is_ascii_digit(), "0");
    text.split_whitespace().count() >= DISTINCT_WORDS
        && LOG_MARKERS.split('|').any(|marker| text.contains(marker))
}

/// Returns the sections that explain the messages in a text, starting with the most specific one.
#[must_use]
pub fn explanations(text: &str) -> Vec<Section> {
    let text = examined(text);
    let (line, lowercase) = (words(&text), text.to_ascii_lowercase());
    // A plural such as `ACLs` is not a class name.
    let mut pairs = text.bytes().zip(text.bytes().skip(1));
    let has_class_name = pairs.any(|(a, b)| a.is_ascii_lowercase() && b.is_ascii_uppercase());
    let is_pasted = has_class_name || text.contains([':', '_', '[', '(']) || is_log_line(&text);
    let is_about_kafka = KAFKA_HINTS.split('|').any(|hint| lowercase.contains(hint))
        || !text.contains(' ')
        || line == " error code ";
    let numbered = numbered_error(&lowercase).filter(|_| is_about_kafka);

    let rank = |kind: usize, fragment: &str| {
        let count = words(fragment).split_whitespace().count();
        let allows_generic = is_about_kafka && (is_pasted || count >= DISTINCT_GENERIC_WORDS);
        match (kind, end_of(fragment, &line)) {
            (0, Some(_)) if is_pasted || count >= DISTINCT_WORDS => Some((4, 0, count)),
            (1, Some(end)) if allows_generic => Some((3, end, count)),
            _ if numbered == Some(fragment.trim()) => Some((2, 0, 0)),
            (2, Some(end)) if allows_generic => Some((1, end, count)),
            _ => None,
        }
    };
    let mut found = BTreeMap::new();
    for section in entries() {
        let mut best = None;
        for (kind, fragments) in section.messages.iter().enumerate() {
            for fragment in fragments.split_terminator('|') {
                best = best.max(rank(kind, fragment));
            }
        }
        if best.is_some() {
            found.insert((Reverse(best), found.len()), section);
        }
    }
    found.into_values().collect()
}

/// Returns the entries whose fragments share the most words with a text. Rare words count more.
#[must_use]
pub fn nearest_entries(text: &str) -> Vec<Section> {
    let line = words(&examined(text));
    let mut scored: Vec<_> = entries().map(|it| (0, words(&it.messages.concat()), it)).collect();
    for word in line.split(' ').filter(|word| word.len() > 3).collect::<BTreeSet<_>>() {
        let word = format!(" {word} ");
        let sharing: Vec<_> =
            scored.iter_mut().filter(|(_, known, _)| known.contains(&word)).collect();
        let count = sharing.len();
        for (score, ..) in sharing {
            *score += 1_000 / (count + 3);
        }
    }
    let mut found = BTreeMap::new();
    for (score, _, section) in scored.into_iter().filter(|(score, ..)| *score > 0) {
        found.insert((Reverse(score), found.len()), section);
    }
    found.into_values().take(NEAREST_MAX).collect()
}
