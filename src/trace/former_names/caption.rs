//! The captions and badges of an earlier animation, which followed one or two records from a
//! producer through the brokers to the consumers. Only existing programs use this module.
//!
//! The animation builds, merges and compares [`Caption`] values, which are converted to English
//! only by their `Display` implementations. Only one caption is visible at a time, so each caption
//! names its records. A caption has room for about 75 characters.

use std::fmt::{self, Display, Formatter};

use tribunal_model::error::ErrorCode;
use tribunal_model::ids::Offset;
use tribunal_model::time::Duration;

use crate::narration::{capitalized, counted, join_names, plural};

/// A process as it is named in a caption.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Actor {
    /// The producer of the `orders` topic.
    Shop,
    /// The only consumer of the `orders` topic.
    Warehouse,
    /// Any other process, with its name from the scenario.
    Named(String),
}

impl Actor {
    /// Returns the title of the box that represents the process in the animation.
    #[must_use]
    pub fn title(&self) -> &str {
        match self {
            Self::Shop => "Shop",
            Self::Warehouse => "Warehouse",
            Self::Named(name) => name,
        }
    }

    /// Returns the name in the form that is used at the start of a sentence. Names such as `b1`
    /// stay lowercase.
    fn subject(&self) -> String {
        match self {
            Self::Named(name) => name.clone(),
            Self::Shop | Self::Warehouse => capitalized(&self.to_string()),
        }
    }
}

impl Display for Actor {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Shop => "the shop",
            Self::Warehouse => "the warehouse",
            Self::Named(name) => name,
        })
    }
}

/// A list of records, which a caption identifies by key, as in `Bob’s order` or
/// `Alice’s and Bob’s orders`. If a key is not a person's name, the form is `order E`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Records {
    pub keys: Vec<String>,
    /// Whether captions refer to the records as "orders".
    pub are_orders: bool,
}

impl Records {
    fn pronoun(&self) -> &'static str {
        if self.keys.len() == 1 { "it" } else { "them" }
    }
}

impl Display for Records {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let noun = if self.are_orders { "order" } else { "record" };
        let noun = if self.keys.len() == 1 { noun.to_owned() } else { plural(noun) };
        let is_name = |key: &String| {
            key.len() > 2
                && key.starts_with(char::is_uppercase)
                && key.chars().all(char::is_alphabetic)
        };
        if self.keys.iter().all(is_name) {
            write!(
                f,
                "{} {noun}",
                join_names(&self.keys.iter().map(|key| format!("{key}’s")).collect::<Vec<_>>())
            )
        } else {
            write!(f, "{noun} {}", join_names(&self.keys))
        }
    }
}

/// The text for one step of the animation.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Caption {
    /// A produce request. If `replicated_by` is not empty, the caption also covers replication to
    /// those followers.
    Send {
        producer: Actor,
        records: Records,
        broker: Actor,
        kind: SendKind,
        replicated_by: Vec<Actor>,
    },
    SendFailed {
        producer: Actor,
        record: Records,
        code: ErrorCode,
    },
    /// The producer stops retrying without knowing whether the record was written.
    SendUnknown {
        producer: Actor,
        record: Records,
    },
    /// The record is not acknowledged because only the leader has it.
    AwaitingReplication {
        record: Records,
    },
    /// An action that one caption can describe for several processes or records, as in
    /// `b1 and b2 replicate Bob’s order.`
    Shared {
        actors: Vec<Actor>,
        action: Action,
        records: Records,
    },
    TransactionEnded {
        is_committed: bool,
    },
    Truncated {
        broker: Actor,
        records: Records,
        kind: Truncation,
    },
    LostFromDisk {
        broker: Actor,
        records: Records,
    },
    Committed {
        consumer: Actor,
        offset: Offset,
        order: Option<CommitOrder>,
    },
    CommitFailed {
        consumer: Actor,
    },
    PollOverdue {
        consumer: Actor,
    },
    Down {
        process: Actor,
        outage: Outage,
        impact: Option<Impact>,
    },
    ControllerDown {
        controller: Actor,
        outage: Outage,
    },
    /// A process restarts. If the process still has the animated record after the restart,
    /// `retained` holds that record.
    Restarted {
        process: Actor,
        retained: Option<Records>,
    },
    Resumed {
        process: Actor,
    },
    DiskStalled {
        process: Actor,
    },
    /// A broker cannot reach any other broker.
    Isolated {
        broker: Actor,
    },
    LinkFailed {
        ends: [Actor; 2],
    },
    SeveralLinksFailed,
    Elected {
        leader: Actor,
        gap: Option<Gap>,
    },
    /// The new leader is not one of the brokers in the animation.
    ElectedOffscreen {
        leader: Actor,
    },
    NoLeader,
    /// The state of a record at the end of the run.
    Ending {
        record: Records,
        fate: RecordOutcome,
    },
}

/// The circumstances or the result of a produce request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum SendKind {
    /// The first write in the animation, whose caption introduces the producer and the leader.
    First,
    Plain,
    InTransaction,
    ToStaleLeader,
    /// A retry reaches a broker that does not have the record.
    Retry,
    /// A retry reaches a broker that already has the record, and the broker appends it again.
    Duplicate,
    /// The application itself has sent the same key and value more than once.
    Identical,
    /// A broker has appended the record, but the network drops the response to the producer.
    ResponseLost,
    /// A broker has already appended the record, and the network drops the producer's retry.
    RetryLost,
    BrokerDown,
    RequestLost,
}

/// The verb of a [`Caption::Shared`]. Consecutive captions that describe the same action can be
/// merged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Replicate,
    /// A follower refetches a record that it has just removed by truncating its log.
    ReplicateAgain,
    /// The leader acknowledges the record. `wait` is the time since the record was sent, if that
    /// time is long enough to mention.
    Acknowledge {
        wait: Option<Duration>,
        durability: Option<Durability>,
    },
    /// The leader recognizes a retry from an idempotent producer.
    Deduplicate,
    Delete(Deletion),
    Read,
    /// The consumer reads the records. The field is the number of other records that the same poll
    /// returned but the animation does not show.
    ReadWithOthers(usize),
    ReadAgain,
    /// Another member of the consumer group has already read the records.
    ReadAfterOtherMember,
    ReadInOpenTransaction,
    /// The consumer resumes at the given committed offset and thereby skips records that were never
    /// processed.
    SkipTo(Offset),
    Process,
    /// The consumer processes the records after the given delay. The delay is measured from the
    /// time the producer sent the records.
    ProcessLate(Duration),
    ProcessAgain,
}

/// The replicas that have a record when it is acknowledged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Durability {
    LeaderOnly,
    Replicas(usize),
}

/// An intentional removal of records, which does not count as data loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Deletion {
    /// The log start offset advances.
    Retention,
    Compaction,
    /// The topic is deleted, or the replica is reassigned to another broker.
    WholeLog,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Truncation {
    ToHighWatermark,
    /// The follower truncates its log to match the new leader, but another running broker still has
    /// the records.
    RedundantCopy,
    /// The follower truncates its log to match the new leader, after which no running broker has
    /// the records.
    LastCopy,
}

/// Whether a consumer commits before or after it processes the records.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CommitOrder {
    BeforeProcessing(Records),
    AfterProcessing(Records),
}

/// The reason why a process is not running.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Outage {
    Crash,
    Shutdown,
    Pause,
}

/// The effect of an outage on the records in the animation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Impact {
    OnlyCopy(Records),
    /// The other brokers that have the records are also down.
    LastLiveCopy(Records),
    Uncommitted,
    Unprocessed(Records),
}

/// Acknowledged records that a new leader does not have.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Gap {
    NeverReplicated(Records),
    Removed(Records),
}

/// The state of a record at the end of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RecordOutcome {
    Safe {
        brokers: usize,
    },
    NotOnLeader {
        brokers: usize,
    },
    OnlyOnDownBroker,
    InOpenTransaction,
    NeverWritten,
    /// The record was removed from every log, but it was never acknowledged.
    Discarded,
    /// The record was removed from every log after it was acknowledged.
    Lost,
    Deleted(Deletion),
    Aborted {
        hidden_from: Vec<Actor>,
    },
    Skipped {
        consumer: Actor,
    },
    Duplicated {
        copies: usize,
    },
    Reprocessed {
        count: usize,
        consumers: Vec<Actor>,
    },
}

impl Display for Caption {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&match self {
            Self::Send { producer, records, broker, kind, replicated_by } => {
                send_text(producer, records, broker, *kind, replicated_by)
            }
            Self::SendFailed { producer, record, code } => {
                format!("{} fails to send {record}: {}.", producer.subject(), code.name())
            }
            Self::SendUnknown { producer, record } => {
                format!(
                    "{} gets no acknowledgment for {record} and stops trying.",
                    producer.subject()
                )
            }
            Self::AwaitingReplication { record } => {
                format!(
                    "{} is not acknowledged yet: no follower has it.",
                    capitalized(&record.to_string())
                )
            }
            Self::Shared { actors, action, records } => shared_text(actors, *action, records),
            Self::TransactionEnded { is_committed: true } => {
                "The transaction is committed.".to_owned()
            }
            Self::TransactionEnded { is_committed: false } => {
                "The transaction is aborted. Its records stay in the log.".to_owned()
            }
            Self::Truncated { broker, records, kind } => match kind {
                Truncation::ToHighWatermark => {
                    format!("{broker} truncates its log to the high watermark, deleting {records}.")
                }
                Truncation::RedundantCopy => {
                    format!("{broker} truncates its copy of {records} to match the new leader.")
                }
                Truncation::LastCopy => format!(
                    "{broker} truncates its log to match the new leader, deleting {records}."
                ),
            },
            Self::LostFromDisk { broker, records } => {
                format!("{broker} no longer has {records} on its disk.")
            }
            Self::Committed { consumer, offset, order } => {
                let order = match order {
                    Some(CommitOrder::BeforeProcessing(records)) => {
                        format!(" before processing {records}")
                    }
                    Some(CommitOrder::AfterProcessing(records)) => {
                        format!(" after processing {records}")
                    }
                    None => String::new(),
                };
                format!("{} commits offset {offset}{order}.", consumer.subject())
            }
            Self::CommitFailed { consumer } => {
                format!("{} fails to commit its offset.", consumer.subject())
            }
            Self::PollOverdue { consumer } => {
                format!("{} polls too late and must leave its consumer group.", consumer.subject())
            }
            Self::Down { process, outage, impact } => {
                let impact = match impact {
                    Some(Impact::OnlyCopy(records)) => {
                        format!(", and no other broker has {records}")
                    }
                    Some(Impact::LastLiveCopy(records)) => {
                        format!(", and no running broker has {records}")
                    }
                    Some(Impact::Uncommitted) => " before committing its offset".to_owned(),
                    Some(Impact::Unprocessed(records)) => format!(" before processing {records}"),
                    None => String::new(),
                };
                format!("{} {}{impact}.", process.subject(), outage.verb())
            }
            Self::ControllerDown { controller, outage } => {
                format!(
                    "Controller {controller} {}. Controllers do not handle records.",
                    outage.verb()
                )
            }
            Self::Restarted { process, retained: Some(record) } => {
                format!("{} restarts and still has {record}.", process.subject())
            }
            Self::Restarted { process, retained: None } => {
                format!("{} restarts.", process.subject())
            }
            Self::Resumed { process } => format!("{} resumes.", process.subject()),
            Self::DiskStalled { process } => format!("The disk on {process} slows down."),
            Self::Isolated { broker } => format!("A network partition isolates {broker}."),
            Self::LinkFailed { ends: [first, second] } => {
                format!("The network link between {first} and {second} fails.")
            }
            Self::SeveralLinksFailed => "Several network links fail.".to_owned(),
            Self::Elected { leader, gap } => match gap {
                Some(Gap::NeverReplicated(records)) => {
                    format!("{leader} becomes the leader but never replicated {records}.")
                }
                Some(Gap::Removed(records)) => {
                    format!("{leader} becomes the leader but no longer has {records}.")
                }
                None => format!("{leader} becomes the leader."),
            },
            Self::ElectedOffscreen { leader } => {
                format!("{leader}, which is not shown, becomes the leader.")
            }
            Self::NoLeader => "No broker is eligible to become the leader.".to_owned(),
            Self::Ending { record, fate: outcome } => outcome_text(record, outcome),
        })
    }
}

impl Outage {
    fn verb(self) -> &'static str {
        match self {
            Self::Crash => "crashes",
            Self::Shutdown => "shuts down",
            Self::Pause => "pauses",
        }
    }
}

fn send_text(
    producer: &Actor,
    records: &Records,
    broker: &Actor,
    kind: SendKind,
    replicated_by: &[Actor],
) -> String {
    let subject = if (kind, producer) == (SendKind::First, &Actor::Shop) {
        "A shop".to_owned()
    } else {
        producer.subject()
    };
    let sentence = match kind {
        SendKind::First if replicated_by.is_empty() => {
            format!("{subject} sends {records} to {broker}, the leader.")
        }
        SendKind::First | SendKind::Plain => format!("{subject} sends {records} to {broker}."),
        SendKind::InTransaction => format!("{subject} sends {records} in a transaction."),
        SendKind::ToStaleLeader => {
            format!("{subject} sends {records} to {broker}, which is no longer the leader.")
        }
        SendKind::Retry => format!("{subject} resends {records}, this time to {broker}."),
        SendKind::Duplicate => {
            format!("{subject} resends {records}, and {broker} appends a duplicate.")
        }
        SendKind::Identical => format!("{broker} appends another record identical to {records}."),
        SendKind::ResponseLost => {
            format!("{broker} acknowledges {records}, but the response is lost.")
        }
        SendKind::RetryLost => format!("{subject} gets no response, so it resends {records}."),
        SendKind::BrokerDown => format!("{subject} sends {records}, but {broker} is down."),
        SendKind::RequestLost => {
            format!("{subject} sends {records}, but the request never reaches {broker}.")
        }
    };
    if replicated_by.is_empty() {
        return sentence;
    }
    format!("{sentence} {} {}.", clause(replicated_by, "replicate"), records.pronoun())
}

fn shared_text(actors: &[Actor], action: Action, records: &Records) -> String {
    let pronoun = records.pronoun();
    let (verb, rest) = match action {
        Action::Replicate => ("replicate", records.to_string()),
        Action::ReplicateAgain => ("replicate", format!("{records} from the new leader")),
        Action::Acknowledge { wait, durability } => {
            let wait = wait.map(|wait| format!(" after {}", seconds(wait))).unwrap_or_default();
            let durability = match durability {
                Some(Durability::LeaderOnly) => format!(", but no follower has {pronoun}"),
                Some(Durability::Replicas(count)) => {
                    format!(", now that {} have {pronoun}", counted(count, "replica"))
                }
                None => String::new(),
            };
            ("acknowledge", format!("{records}{wait}{durability}"))
        }
        Action::Deduplicate => {
            ("receive", format!("{records} again but will not append a duplicate"))
        }
        Action::Delete(Deletion::Retention) => {
            ("delete", format!("{records} from the start of the log"))
        }
        Action::Delete(Deletion::Compaction) => {
            ("delete", format!("{records} during log compaction"))
        }
        Action::Delete(Deletion::WholeLog) => {
            ("delete", format!("the entire log, including {records}"))
        }
        Action::Read => ("read", records.to_string()),
        Action::ReadWithOthers(count) => {
            ("read", format!("{records} along with {}", counted(count, "other record")))
        }
        Action::ReadAgain => ("read", format!("{records} again")),
        Action::ReadAfterOtherMember => {
            ("read", format!("{records} too, because the group has not committed {pronoun}"))
        }
        Action::ReadInOpenTransaction => {
            ("read", format!("{records} while the transaction is still open"))
        }
        Action::SkipTo(offset) => {
            ("resume", format!("at committed offset {offset}, skipping {records}"))
        }
        Action::Process => ("process", records.to_string()),
        Action::ProcessLate(wait) => {
            ("process", format!("{records} after a delay of {}", seconds(wait)))
        }
        Action::ProcessAgain => ("process", format!("{records} again")),
    };
    format!("{} {rest}.", clause(actors, verb))
}

fn outcome_text(record: &Records, outcome: &RecordOutcome) -> String {
    let predicate = match outcome {
        RecordOutcome::Safe { brokers: 1 } => {
            "is on only 1 broker, so a single disk failure would lose it".to_owned()
        }
        RecordOutcome::Safe { brokers } => format!("is safe on {}", counted(brokers, "broker")),
        RecordOutcome::NotOnLeader { brokers } => {
            format!("is on {}, but not on the leader", counted(brokers, "broker"))
        }
        RecordOutcome::OnlyOnDownBroker => "is only on a broker that is down".to_owned(),
        RecordOutcome::InOpenTransaction => {
            "is in the log, but its transaction is still open".to_owned()
        }
        RecordOutcome::NeverWritten => "was never written to the log".to_owned(),
        RecordOutcome::Discarded => "is not in any log and was never acknowledged".to_owned(),
        RecordOutcome::Lost => "is lost, even though it was acknowledged".to_owned(),
        RecordOutcome::Deleted(Deletion::Retention | Deletion::Compaction) => {
            "was deleted by the topic’s cleanup policy".to_owned()
        }
        RecordOutcome::Deleted(Deletion::WholeLog) => "was deleted along with its log".to_owned(),
        RecordOutcome::Aborted { hidden_from } if hidden_from.is_empty() => {
            "was in an aborted transaction".to_owned()
        }
        RecordOutcome::Aborted { hidden_from } => {
            format!("was aborted, so {} never read it", names(hidden_from))
        }
        RecordOutcome::Skipped { consumer } => {
            return format!("{} never processed {record}.", consumer.subject());
        }
        RecordOutcome::Duplicated { copies: replicas } => {
            format!("is in the log {}", times(*replicas))
        }
        RecordOutcome::Reprocessed { count, consumers } => {
            format!("was processed {}, by {}", times(*count), names(consumers))
        }
    };
    format!("{} {predicate}.", capitalized(&record.to_string()))
}

/// A short label that the animation draws on a process, a position in a log or a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Badge {
    Producer,
    Consumer,
    Leader,
    Follower,
    NoReplica,
    Down(Outage),
    Waiting,
    Acknowledged,
    SendFailed,
    SendUnknown,
    TransactionOpen,
    TransactionCommitted,
    TransactionAborted,
    /// The consumer has read the record this many times.
    Read(usize),
    /// The consumer has processed the record this many times.
    Processed(usize),
    Skipped,
    Missing,
    Hidden,
    Committed(Offset),
    CommitFailed,
    LeftGroup,
}

impl Display for Badge {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Producer => "producer",
            Self::Consumer => "consumer",
            Self::Leader => "leader",
            Self::Follower => "follower",
            Self::NoReplica => "no replica",
            Self::Down(Outage::Crash) => "✕ crashed",
            Self::Down(Outage::Shutdown) => "stopped",
            Self::Down(Outage::Pause) => "paused",
            Self::Waiting => "waiting…",
            Self::Acknowledged => "✓ acked",
            Self::SendFailed => "✕ failed",
            Self::SendUnknown => "unknown",
            Self::TransactionOpen => "open",
            Self::TransactionCommitted => "committed",
            Self::TransactionAborted => "aborted",
            Self::Read(count) => return write!(f, "read {count}×"),
            Self::Processed(1) => "✓ done",
            Self::Processed(count) => return write!(f, "done {count}×"),
            Self::Skipped => "skipped",
            Self::Missing => "missing",
            Self::Hidden => "hidden",
            Self::Committed(offset) => return write!(f, "committed {offset}"),
            Self::CommitFailed => "commit failed",
            Self::LeftGroup => "left the group",
        })
    }
}

/// Returns a subject followed by the matching form of a regular verb, as in `b1 replicates` or
/// `b1 and b2 replicate`.
fn clause(actors: &[Actor], verb: &str) -> String {
    match actors {
        // The third-person singular form of a regular verb follows the same spelling rules as the
        // plural of a noun.
        [actor] => format!("{} {}", actor.subject(), plural(verb)),
        _ => format!("{} {verb}", names(actors)),
    }
}

fn names(actors: &[Actor]) -> String {
    join_names(&actors.iter().map(Actor::to_string).collect::<Vec<_>>())
}

fn times(count: usize) -> String {
    if count == 2 { "twice".to_owned() } else { counted(count, "time") }
}

/// Formats a duration as `3.2 s`, rounding down.
fn seconds(time: Duration) -> String {
    let tenths = time.as_millis() / 100;
    format!("{}.{} s", tenths / 10, tenths % 10)
}

crate::former_names::aliases!(narration::caption);
