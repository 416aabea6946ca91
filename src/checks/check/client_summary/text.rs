//! Formats the client summary as text. Clients and topics with nothing to report are omitted.

use std::collections::BTreeMap;
use std::fmt;

use super::{
    CallSummary, ClientSummary, ConsumerSummary, ExpiredCertificate, MissingRecords, OutOfSync,
    ProducerSummary, Span, TimestampRegression, TopicLag, TopicSummary, TransactionCounts,
    UnwritableTopic,
};
use tribunal_model::error::ErrorCode;
use tribunal_model::event::keys::escaped;
use tribunal_model::event::{SHARE_STATE_TOPIC, counted};

use tribunal_trace::fold::{format_seconds, thousands};
use tribunal_trace::history::MIN_WAIT;

/// The maximum number of partitions to list for failed sends.
const PARTITIONS_MAX: usize = 3;

impl ClientSummary {
    /// The maximum number of lines in the summary. If the summary is longer, its last line reports
    /// how many lines were omitted.
    pub const LINES_MAX: usize = 16;

    /// Returns one line for each finding, grouped by client or topic. The result is empty if there
    /// are no findings.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let producers = self.producers.iter().map(|producer| {
            let lines =
                producer.lines().into_iter().chain(self.call_lines(&producer.client)).collect();
            (producer.client.clone(), lines)
        });
        let consumers = self.readers.iter().map(|consumer| {
            let name = if consumer.is_group {
                format!("group {}", consumer.name)
            } else {
                consumer.name.clone()
            };
            (name, consumer.lines())
        });
        let shares = self
            .share_groups
            .iter()
            .map(|group| (format!("share group {}", group.name), group.lines()));
        let is_producer = |caller: &&CallSummary| {
            self.producers.iter().any(|producer| producer.client == caller.client)
        };
        let others = self.calls.iter().filter(|caller| !is_producer(caller));
        let calls = others.map(|caller| (caller.client.clone(), caller.lines()));
        let quorum = (self.without_quorum >= MIN_WAIT)
            .then(|| format!("no leader for a total of {}", format_seconds(self.without_quorum)));
        let quorum = [("metadata quorum".to_owned(), quorum.into_iter().collect::<Vec<_>>())];
        let topics = self
            .topics
            .iter()
            .map(|topic| (topic.topic.clone(), topic.line().into_iter().collect()));
        let cluster = self.cluster_lines().into_iter().map(|(name, line)| (name, vec![line]));
        let sections = producers
            .chain(calls)
            .chain(consumers)
            .chain(shares)
            .chain(topics)
            .chain(cluster)
            .chain(quorum);
        // Escape the names that users choose, so that a group ID cannot imitate a line of the
        // report.
        let non_empty: Vec<(String, Vec<String>)> = sections
            .filter(|(_, lines)| !lines.is_empty())
            .map(|(name, lines)| (escaped(name.as_bytes()), lines))
            .collect();
        let width =
            non_empty.iter().map(|(name, _)| name.chars().count()).max().unwrap_or(0).min(24);
        let mut lines = Vec::new();
        for (name, texts) in &non_empty {
            for (index, text) in texts.iter().enumerate() {
                lines.push(format!(
                    "{:<width$}  {text}",
                    if index == 0 { name.as_str() } else { "" },
                    text = escaped(text.as_bytes())
                ));
            }
        }
        if lines.len() > Self::LINES_MAX {
            let omitted = lines.split_off(Self::LINES_MAX - 1).len();
            lines.push(format!("{omitted} more lines omitted (use --json to see everything)"));
        }
        lines
    }

    /// Returns the problems of topics, brokers, certificates and tokens. Each entry holds the name
    /// of its subject and a description.
    #[must_use]
    pub fn cluster_lines(&self) -> Vec<(String, String)> {
        let unwritable = self.unwritable.iter().map(
            |UnwritableTopic { topic, min_insync_replicas, replicas }| {
                let settings = format!(
                    "min.insync.replicas ({min_insync_replicas}) exceeds the replication factor \
                     ({replicas})"
                );
                (topic.clone(), format!("{settings}, so every write with acks=all fails"))
            },
        );
        let out_of_sync = self.health.out_of_sync.iter().map(
            |OutOfSync { broker, partitions, length, cause }| {
                let first = partitions.first().map_or("", String::as_str);
                let others = partitions.len().saturating_sub(1);
                let others = if others > 0 {
                    format!(" and {}", counted(others, "other partition"))
                } else {
                    String::new()
                };
                (
                    broker.clone(),
                    format!(
                        "out of the ISR of {first}{others} for the last {}: {cause}",
                        format_seconds(*length)
                    ),
                )
            },
        );
        let certificates = self.health.expired_certificates.iter().map(
            |ExpiredCertificate { holder, at, rejections }| {
                let effect = match rejections {
                    0 => "the next new connection will be rejected".to_owned(),
                    _ => format!("it caused {}", counted(rejections, "rejected connection")),
                };
                (holder.clone(), format!("the certificate expired at {at}; {effect}"))
            },
        );
        let tokens = self.activity.expired_tokens.iter().map(|(user, (first, rejections))| {
            let rejections = counted(rejections, "rejected connection");
            (
                escaped(user.as_bytes()).to_string(),
                format!("an expired token caused {rejections}, starting at {first}"),
            )
        });
        let share_state = self.missing_share_state.map(|(factor, brokers)| {
            let setting = format!(
                "share.coordinator.state.topic.replication.factor ({factor}) exceeds the number \
                 of brokers ({brokers})"
            );
            (SHARE_STATE_TOPIC.to_owned(), format!("{setting}, so share groups receive no records"))
        });
        let regressions = self.health.timestamp_regressions.iter().map(
            |TimestampRegression { partition, offset, by, broker }| {
                let (by, offset) = (format_seconds(*by), offset.0);
                (
                    partition.clone(),
                    format!(
                        "LogAppendTime timestamps go back by {by} at offset {offset}, which \
                         {broker} appended"
                    ),
                )
            },
        );
        unwritable
            .chain(share_state)
            .chain(out_of_sync)
            .chain(certificates)
            .chain(tokens)
            .chain(regressions)
            .collect()
    }

    fn call_lines(&self, client: &str) -> Vec<String> {
        self.calls
            .iter()
            .filter(|caller| caller.client == client)
            .flat_map(CallSummary::lines)
            .collect()
    }
}

impl fmt::Display for ClientSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines = self.lines();
        if lines.is_empty() {
            return write!(
                f,
                "Clients: no record was lost, rejected or left unread, and no client waited a \
                 second or longer"
            );
        }
        write!(f, "Clients")?;
        lines.iter().try_for_each(|line| write!(f, "\n  {line}"))
    }
}

impl ProducerSummary {
    fn lines(&self) -> Vec<String> {
        let mut lines: Vec<String> = self
            .lost
            .iter()
            .map(|lost| format!("{} lost: {}", format_acknowledged(lost.records), lost.why))
            .collect();
        let rejected = [
            format_by_code(&self.failed, "send", "failed"),
            format_by_code(&self.unknown, "send", "had an unknown outcome"),
        ];
        let mut rejected: Vec<String> = rejected.into_iter().flatten().collect();
        // The counts per partition and leader include both failed sends and sends with an unknown
        // outcome.
        match rejected.as_mut_slice() {
            [] => {}
            [only] => *only += &format!(": {}", self.failure_destinations()),
            _ => rejected
                .push(format!("by partition, these sends were {}", self.failure_destinations())),
        }
        lines.extend(rejected);
        for (code, count) in &self.behind_timeouts {
            lines.push(format!(
                "{} timed out after the broker had responded with {}",
                counted(count, "send"),
                code.name()
            ));
        }
        if self.slow_sends > 0 {
            let (total, longest) =
                (thousands(self.sends), format_seconds(self.longest_send.length));
            lines.push(format!(
                "{} of {total} sends took a second or longer, up to {longest}",
                thousands(self.slow_sends)
            ));
        }
        if self.never_stored > 0 {
            lines.push(format!(
                "{} sent with acks=0 but never stored",
                counted(self.never_stored, "record")
            ));
        }
        if self.stored_and_lost > 0 {
            lines.push(format!(
                "{} sent with acks=0 and stored, but later lost",
                counted(self.stored_and_lost, "record")
            ));
        }
        if self.stored_late > 0 {
            let (records, late) =
                (counted(self.stored_late, "record"), format_seconds(self.latest));
            lines.push(format!(
                "{records} stored late, up to {late} after the producer had abandoned the attempt"
            ));
        }
        lines.extend(format_wait("nothing sent", self.without_sends));
        let total = format_wait("no write acknowledged", self.without_writes);
        // Name a partition only if its wait was much longer than the producer's overall wait.
        let is_much_longer =
            self.partition_without_writes.length > self.without_writes.length.plus(MIN_WAIT);
        let partition_wait = format_wait("no write acknowledged", self.partition_without_writes)
            .filter(|_| is_much_longer);
        lines.extend(total);
        lines.extend(partition_wait.map(|wait| format!("{}: {wait}", self.longest_partition)));
        lines
    }

    /// Lists the destinations of failed sends, as in
    /// `18 to orders-1 (led by b3), 2 to orders-0 (led by b1)`.
    fn failure_destinations(&self) -> String {
        let mut destinations: Vec<_> = self.failed_at.iter().collect();
        destinations.sort_by_key(|(_, _, count)| std::cmp::Reverse(*count));
        let listed = destinations.iter().take(PARTITIONS_MAX).map(|(partition, leader, count)| {
            let leader =
                if leader.is_empty() { "no leader".to_owned() } else { format!("led by {leader}") };
            format!("{} to {partition} ({leader})", thousands(*count))
        });
        let listed = listed.collect::<Vec<_>>().join(", ");
        let omitted = destinations.len().saturating_sub(PARTITIONS_MAX);
        if omitted > 0 { format!("{listed}, and {omitted} more") } else { listed }
    }
}

impl ConsumerSummary {
    fn lines(&self) -> Vec<String> {
        let format_skipped = |missing: &MissingRecords| {
            format!("{} skipped {}", format_acknowledged(missing.records), missing.why)
        };
        let mut lines: Vec<String> = self.passed_over.iter().map(format_skipped).collect();
        if self.unread > 0 {
            lines.push(format!(
                "{} still unread when the run ended",
                format_acknowledged(self.unread)
            ));
        }
        if self.unread_after_stop > 0 {
            lines.push(format!(
                "{} left unread, because reading had stopped",
                format_acknowledged(self.unread_after_stop)
            ));
        }
        if self.read_again > 0 {
            lines.push(format!("{} read more than once", counted(self.read_again, "record")));
        }
        if self.read_and_lost > 0 {
            lines.push(format!("{} read but later lost", counted(self.read_and_lost, "record")));
        }
        if self.never_processed > 0 {
            lines.push(format!(
                "{} committed but never processed",
                counted(self.never_processed, "record")
            ));
        }
        lines.extend(format_by_code(&self.failed_commits, "commit", "failed"));
        lines.extend(
            format_wait("nothing read", self.without_reads)
                .map(|wait| format!("{}: {wait}", self.longest_partition)),
        );
        lines.extend(
            self.lag.iter().filter(|lag| lag.longest_wait >= MIN_WAIT).map(TopicLag::to_string),
        );
        lines
    }
}

impl CallSummary {
    fn lines(&self) -> Vec<String> {
        let times = |count: u64| if count == 1 { String::new() } else { format!(" {count} times") };
        let failed = |((call, code), count): (&(String, ErrorCode), &u64)| {
            format!("{call} failed{} ({})", times(*count), code.name())
        };
        let mut lines: Vec<String> = self.failed.iter().map(failed).collect();
        let TransactionCounts { timed_out, open, .. } = self.transactions;
        if timed_out > 0 {
            lines.push(format!(
                "{} aborted after exceeding transaction.timeout.ms",
                counted(timed_out, "transaction")
            ));
        }
        if open > 0 {
            lines.push("the last transaction was still open when the run ended".to_owned());
        }
        lines.extend(
            self.unanswered
                .as_ref()
                .map(|(call, since)| format!("{call} was called at {since} and never returned")),
        );
        lines
            .extend(self.ended.map(|(code, since)| {
                format!("could not continue after {since} ({})", code.name())
            }));
        lines
    }
}

impl TopicSummary {
    fn line(&self) -> Option<String> {
        let wait = format_wait("no leader", self.without_leader)?;
        let others = match self.leaderless.saturating_sub(1) {
            0 => String::new(),
            others => format!("; {} also had no leader", counted(others, "other partition")),
        };
        Some(format!("{}: {wait}{others}", self.partition))
    }
}

pub(crate) fn format_wait(description: &str, span: Span) -> Option<String> {
    (span.length >= MIN_WAIT).then(|| {
        format!("{description} for {}, starting at {}", format_seconds(span.length), span.from)
    })
}

fn format_by_code(codes: &BTreeMap<ErrorCode, u64>, noun: &str, verb: &str) -> Option<String> {
    let total: u64 = codes.values().sum();
    let format_code = |(code, count): (&ErrorCode, &u64)| match codes.len() {
        1 => code.name().to_owned(),
        _ => format!("{}: {count}", code.name()),
    };
    let names: Vec<String> = codes.iter().map(format_code).collect();
    (total > 0).then(|| format!("{} {verb} ({})", counted(total, noun), names.join(", ")))
}

fn format_acknowledged(records: u64) -> String {
    counted(records, "acknowledged record")
}
