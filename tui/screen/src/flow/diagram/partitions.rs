//! Describes the partitions: the records of their replicas around the offsets that matter, and the
//! progress of their readers.

use crate::flow::cast::Logs;
use crate::flow::participants::is_generated;
use tribunal_core::event::{ClientFact, Fact, LogFact, PartitionFacts, counted};
use tribunal_core::ids::{BrokerId, Digest, Offset, ProcessId};
use tribunal_core::scenario::FigureKind;
use tribunal_core::sorted::StableSort;
use tribunal_core::time::Duration;
use tribunal_core::trace::view::{
    LogTransactions, PartitionView, RecordView, ReplicaView, Role, TransactionOutcome,
    TransactionRole,
};

use super::clients::member_color;
use super::{Builder, Detail, Label, Log, Partition, Reader, Record, bad, dim, plain};
use crate::flow::history::Delivery;
use crate::flow::participants::{LABEL_MAX, PartitionRow, Subscriber, label, value_label};
use crate::flow::phrases::{format_tenths, format_time_of_day, wall_clock};
use crate::flow::{CellSize, Marker, RecordState, StepKind, Tone};

/// The maximum number of lost records that are counted for one partition.
const LOST_MAX: usize = 1_000;
/// The maximum number of transaction markers in a partition for which the outcomes of transactions
/// are shown. Finding the outcomes takes time in proportion to the number of markers.
const MARKERS_MAX: usize = 500;
/// The maximum number of offsets that are examined, which bounds the time for a long series of
/// removed records.
const EXAMINED_MAX: usize = 2_048;

/// The length up to which a log keeps a place for each removed record.
const SHORT_LOG: u64 = 10;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Notes {
    None,
    Values,
    Timestamps,
    SegmentAges,
}

pub(super) struct Source<'a> {
    pub index: usize,
    pub row: &'a PartitionRow,
    pub view: &'a PartitionView,
    /// The leader's log, or the longest log if there is no leader.
    pub main: &'a ReplicaView,
    pub lost: Vec<(Offset, Digest)>,
    /// The broker in whose log each lost record is drawn.
    holders: Vec<BrokerId>,
    pub offsets: Vec<Offset>,
    notes: Notes,
}

impl Source<'_> {
    /// Returns the lost records that are drawn in a broker's log.
    pub fn lost_in(&self, broker: BrokerId) -> impl Iterator<Item = (Offset, Digest)> {
        let all = self.lost.iter().zip(&self.holders);
        all.filter(move |(_, holder)| **holder == broker).map(|(lost, _)| *lost)
    }

    pub fn leader(&self) -> Label {
        match self.view.leader() {
            _ if self.view.is_deleted => bad("deleted"),
            Some(log) if log.is_up => Label::new(format!("★ leader {}", log.broker), Tone::Leader)
                .or(format!("★ {}", log.broker)),
            Some(log) => bad(format!("★ {} down", log.broker))
                .or(format!("★ {} ╳", log.broker))
                .or(format!("★ {}", log.broker)),
            None => bad("no leader").or("★ none"),
        }
    }

    pub fn transactions(&self, log: &ReplicaView) -> Option<LogTransactions> {
        (self.row.has_transactions && self.row.markers.len() <= MARKERS_MAX)
            .then(|| self.view.transactions_of(log))
    }
}

fn is_under_replicated(facts: &PartitionFacts) -> bool {
    facts.leader.is_none() || facts.isr.len() < facts.replicas.len()
}

impl Builder<'_> {
    pub(super) fn totals(&self) -> (usize, usize) {
        // Both sequences are sorted by partition.
        let (mut views, mut totals) = (self.view.partitions().peekable(), (0, 0));
        for index in &self.focus.partition_rows {
            let Some(row) = self.flow.participants.partition_rows.get(*index) else { continue };
            while let Some(view) = views.next_if(|view| view.partition <= row.id) {
                if view.partition == row.id {
                    if let Some(facts) = &view.committed {
                        totals = (totals.0 + 1, totals.1 + usize::from(is_under_replicated(facts)));
                    }
                    break;
                }
            }
        }
        totals
    }

    /// Returns whether records show their values, because their keys do not tell them apart.
    pub(super) fn shows_values(&self) -> bool {
        let has_updates = || self.flow.history.keys.values().any(|key| key.values > 1);
        let has_room = !self.plan.is_comparison || self.plan.cast.logs != Logs::Several;
        !self.is_whole()
            && self.flow.is_low_traffic
            && (self.focus.is(FigureKind::Compaction)
                || ((self.focus.is(FigureKind::Transactions) || self.plan.cast.is_plain)
                    && has_room)
                || self.filtered_writes(None).next().is_some()
                || ((self.focus.is(FigureKind::Keys) || self.focus.is(FigureKind::Retries))
                    && has_updates()))
    }

    pub(super) fn source(&self, index: usize) -> Option<Source<'_>> {
        let row = self.flow.participants.partition_rows.get(index)?;
        let view = self.view.partition(row.id)?;
        let main = view.leader().or_else(|| view.replicas.iter().max_by_key(|log| log.end))?;
        let notes = match () {
            () if self.focus.is(FigureKind::Clocks) => Notes::Timestamps,
            () if self.shows_values() => Notes::Values,
            () if self.focus.is(FigureKind::Retention) => Notes::SegmentAges,
            () => Notes::None,
        };
        // A lost record belongs in the log that held it, unless only the leader's log is drawn.
        let has_replicas = self.plan.cast.logs == Logs::Replicas;
        let is_drawn = |broker: &BrokerId| has_replicas && view.replica(*broker).is_some();
        let lost = self.flow.history.lost(self.view, row.id).take(LOST_MAX);
        let (lost, holders) = lost
            .map(|ack| ((ack.offset, ack.digest), ack.by.filter(is_drawn).unwrap_or(main.broker)))
            .unzip();
        Some(Source { index, row, view, main, lost, holders, offsets: Vec::new(), notes })
    }

    pub(super) fn partition(
        &self,
        index: usize,
        subscribers: &[usize],
        is_detailed: bool,
    ) -> Option<Partition> {
        let mut source = self.source(index)?;
        let Source { row, view, main, notes, .. } = source;
        let facts = view.committed.as_ref()?;
        let is_shown = |log: &&ReplicaView| {
            log.broker == main.broker || (is_detailed && facts.replicas.contains(&log.broker))
        };
        let mut logs: Vec<&ReplicaView> = view.replicas.iter().filter(is_shown).collect();
        logs.stable_sort_by_key(|log| log.broker);

        let anchor = self.choose_offsets(
            &mut source,
            &logs,
            if is_detailed && self.is_whole() {
                usize::try_from(self.options.columns / 4).unwrap_or(0).max(12)
            } else {
                8
            },
        );
        let logs: Vec<Log> =
            logs.into_iter().map(|log| self.log(&source, log, is_detailed)).collect();
        let main_index = logs.iter().position(|log| log.broker == main.broker.to_string())?;
        let readers = subscribers.iter().enumerate().filter_map(|(group, index)| {
            self.reader(&source, logs.get(main_index)?, (group, *index))
        });

        Some(Partition {
            id: row.id,
            topic: row.topic.clone(),
            leader: source.leader(),
            is_under_replicated: is_under_replicated(facts),
            details: self.partition_details(&source, facts),
            setting: self.setting(&source),
            lost: source.lost.iter().map(|(offset, _)| *offset).collect(),
            anchor,
            extent: (row.end, row.key_width),
            is_overview: self.options.cells == CellSize::Bar,
            has_notes: notes != Notes::None,
            readers: readers.collect(),
            logs,
            main: main_index,
            offsets: source.offsets,
        })
    }

    pub(super) fn setting(&self, source: &Source<'_>) -> Option<Label> {
        if source.view.is_deleted {
            return Some(bad("deleted"));
        }
        let key = match source.notes {
            Notes::SegmentAges => "retention.ms",
            Notes::Timestamps => "message.timestamp.type",
            _ if self.focus.is(FigureKind::Compaction) => "cleanup.policy",
            _ if self.focus.is(FigureKind::Replication) => "min.insync.replicas",
            _ => return None,
        };
        let value = self.flow.history.config(&source.row.topic, key, self.step)?;
        let long = dim(format!("{key}={value}"));
        Some(if value.parse::<i64>().is_ok() { long } else { long.or(value) })
    }

    fn partition_details(&self, source: &Source<'_>, facts: &PartitionFacts) -> Vec<Detail> {
        let mut details = Vec::from_iter(self.loss(source).map(Detail::Text));

        if is_under_replicated(facts) {
            details.push(
                bad(format!(
                    "#{}: {} of {} in sync",
                    source.row.id.partition,
                    facts.isr.len(),
                    facts.replicas.len()
                ))
                .into(),
            );
        }
        details
    }

    fn loss(&self, source: &Source<'_>) -> Option<Label> {
        let (offset, digest) = source.lost.iter().min()?;
        let what =
            match self.flow.history.sent.get(digest).and_then(|sent| sent.record.key.as_ref()) {
                Some(key) if source.lost.len() == 1 => label(key),
                _ if source.lost.len() == LOST_MAX => "many records".to_owned(),
                _ => counted(source.lost.len(), "record"),
            };
        let place = if source.lost.len() == 1 {
            format!("at offset {offset}")
        } else {
            "in total".to_owned()
        };
        Some(bad(format!("✗ lost {what} {place}")).or(format!("✗ lost {what}")))
    }

    /// Returns the offset that the user, the current step or the walkthrough is concerned with.
    fn anchor(&self, source: &Source<'_>) -> Option<Offset> {
        let id = source.row.id;
        let changed = self.current.iter().find_map(|event| match event.fact {
            Fact::Log(LogFact::LogTruncated { partition, to: offset, .. })
            | Fact::Client(
                ClientFact::PositionSet { partition, offset, .. }
                | ClientFact::RecordFailed { partition, offset },
            ) if partition == id => Some(offset),
            _ => None,
        });
        let is_loss = self
            .flow
            .index_of(self.step)
            .and_then(|index| self.flow.steps.get(index))
            .is_some_and(|step| matches!(step.kind, StepKind::Loss | StepKind::Result));
        let followed = self
            .flow
            .walkthrough
            .as_ref()
            .filter(|it| it.partition == Some(id) && self.flow.follows_walkthrough(self.step))
            .and_then(|it| it.offset);
        let moved = self
            .transfers
            .iter()
            .filter(|it| it.partition == id)
            .filter_map(|it| it.offset)
            .min_by_key(|offset| Some(*offset) != followed);
        let is_small_group =
            self.focus.is(FigureKind::Ownership) && self.flow.is_low_traffic && !self.flow.is_live;
        let processed = || {
            source
                .view
                .readers
                .iter()
                .filter_map(|reader| reader.processed)
                .min()
                .filter(|_| is_small_group)
        };
        let lost = source.lost.first().map(|(offset, _)| *offset).filter(|_| is_loss);
        self.options
            .around
            .filter(|_| source.index == self.focus.main)
            .or(moved)
            .or(changed)
            .or(followed)
            .or(lost)
            .or_else(processed)
    }

    /// Chooses up to `count` offsets around the anchor, and returns the index of the anchor.
    fn choose_offsets(
        &self,
        source: &mut Source<'_>,
        logs: &[&ReplicaView],
        count: usize,
    ) -> usize {
        let end = logs
            .iter()
            .map(|log| log.end)
            .chain(source.lost.iter().map(|(offset, _)| offset.next()))
            .max()
            .unwrap_or_default();
        let anchor =
            self.anchor(source).unwrap_or(end).min(end).0.saturating_sub(self.options.scrolled);
        let is_removed = |offset: u64| {
            source.row.end > SHORT_LOG
                && logs.iter().all(|log| log.record(Offset(offset)).is_none())
                && offset < source.main.end.0
        };
        let is_kept =
            |offset: &u64| *offset == 0 || !is_removed(*offset) || !is_removed(offset - 1);
        let mut offsets: Vec<u64> =
            (0..anchor).rev().take(EXAMINED_MAX).filter(is_kept).take(count).collect();
        offsets.reverse();
        let index = offsets.len();
        offsets.extend((anchor..end.0).take(EXAMINED_MAX).filter(is_kept).take(count - index / 2));
        source.offsets = offsets.into_iter().map(Offset).collect();
        index.min(source.offsets.len().saturating_sub(1))
    }

    pub(super) fn log(&self, source: &Source<'_>, log: &ReplicaView, is_detailed: bool) -> Log {
        let view = source.view;
        let transactions = source.transactions(log);
        let role = match () {
            () if log.role == Role::Offline => bad("offline"),
            () if view.leader_id() == Some(log.broker) => Label::new("★ leader", Tone::Leader),
            () if log.leads() && log.is_up => bad("old leader"),
            () if !view.is_in_sync(log.broker) => bad("not in ISR"),
            () => dim("follower"),
        };
        let record = |offset: &Offset| match log.record(*offset) {
            Some(record) => Some(self.record(source, (log, transactions.as_ref()), &record)),
            None => self.gap(source, log, *offset),
        };
        Log {
            broker: log.broker.to_string(),
            role,
            start: log.start,
            end: log.end,
            high_watermark: log.high_watermark,
            last_stable_offset: transactions
                .as_ref()
                .map(|it| it.last_stable_offset(log.high_watermark))
                .filter(|offset| *offset < log.high_watermark),
            segments: if source.notes == Notes::SegmentAges {
                self.segments(log)
            } else {
                Vec::new()
            },
            records: source.offsets.iter().map(record).collect(),
            details: if is_detailed { self.log_details(source, log) } else { Vec::new() },
        }
    }

    fn log_details(&self, source: &Source<'_>, log: &ReplicaView) -> Vec<Detail> {
        let mut details = Vec::from_iter(
            self.loss(source).filter(|_| log.broker == source.main.broker).map(Detail::Text),
        );
        details.extend(self.replica_lag(source.view, log).map(Detail::Timer));

        if log.is_up && source.view.is_in_sync(log.broker) && log.end < source.view.committed_end()
        {
            details.push(
                bad("in the ISR without committed records").or("lacks committed records").into(),
            );
        }
        details.extend(log.is_uncleanable.then(|| bad("compaction has stopped").into()));
        let (end, watermark) = (log.end, log.high_watermark);
        details.push(
            dim(format!("log end {end}, high watermark {watermark}"))
                .or(format!("log end {end}"))
                .into(),
        );
        details.extend(match log.role {
            Role::Leader { epoch } if log.is_up => {
                Some(dim(format!("leads in epoch {}", epoch.0)).into())
            }
            Role::Follower { epoch, leader: Some(leader) }
                if log.is_up && source.view.leader_id() != Some(log.broker) =>
            {
                Some(dim(format!("follows {leader} in epoch {}", epoch.0)).into())
            }
            _ => None,
        });
        details
    }

    /// Returns the age of each segment by the broker's own clock. Retention measures it from the
    /// segment's newest record.
    fn segments(&self, log: &ReplicaView) -> Vec<(Offset, Label)> {
        let now = wall_clock(self.view, ProcessId::Broker(log.broker));
        let segment = |(base, next): (Offset, Offset)| {
            let age = now.0.saturating_sub(log.timestamp(next.previous()?)?.0);
            let time = format!(
                "{}{}",
                if age < 0 { "-" } else { "" },
                format_tenths(Duration(age.unsigned_abs().saturating_mul(1_000)))
            );
            Some((base, plain(format!("{time} old")).or(time)))
        };
        log.segments().take(64).filter_map(segment).collect()
    }

    fn record(
        &self,
        source: &Source<'_>,
        (log, transactions): (&ReplicaView, Option<&LogTransactions>),
        record: &RecordView<'_>,
    ) -> Record {
        let (history, id, offset) = (&self.flow.history, source.row.id, record.offset);
        let is_diverged =
            log.broker != source.main.broker && source.view.is_diverged(log.broker, record);
        let state = match transactions.and_then(|all| all.role(record)) {
            Some(TransactionRole::Marker { is_commit: true }) => RecordState::CommitMarker,
            Some(TransactionRole::Marker { is_commit: false }) => RecordState::AbortMarker,
            Some(TransactionRole::Record(TransactionOutcome::Open)) => RecordState::Open,
            Some(TransactionRole::Record(TransactionOutcome::Aborted)) => RecordState::Aborted,
            _ if history.index.logs.is_duplicate(id, offset, record.epoch) => {
                RecordState::Duplicate
            }
            _ if is_diverged
                || (offset >= log.high_watermark && offset >= source.view.committed_end()) =>
            {
                RecordState::Pending
            }
            _ if record.is_tombstone => RecordState::Tombstone,
            _ => RecordState::Stored,
        };
        let value = || {
            history
                .sent
                .get(&record.digest)
                .and_then(|sent| sent.record.value.as_ref())
                .map(value_label)
                .unwrap_or_default()
        };
        let key = match record.key {
            _ if source.row.markers.contains(&offset)
                && !history.sent.contains_key(&record.digest) =>
            {
                String::new()
            }
            Some(key) if source.row.is_internal => {
                self.flow.names.keys(id).format_key(key, LABEL_MAX)
            }
            Some(key) => self.key_label(key, record.digest),
            None => value(),
        };
        let is_current = self.transfers.iter().any(|it| {
            (it.partition, it.offset) == (id, Some(offset))
                && it.broker.unwrap_or(source.main.broker) == log.broker
                && it.digest.is_none_or(|it| it == record.digest)
        });
        Record {
            key,
            state,
            is_current,
            color: self.color(record.key),
            digest: Some(record.digest),
            symbol: if is_diverged {
                Some('≠')
            } else {
                Some(state.glyph())
                    .filter(|_| !matches!(state, RecordState::Stored | RecordState::Pending))
            },
            note: match source.notes {
                Notes::Values => value(),
                Notes::Timestamps => {
                    log.timestamp(offset).map(format_time_of_day).unwrap_or_default()
                }
                Notes::None | Notes::SegmentAges => String::new(),
            },
        }
    }

    /// Names a record by its key. Its number among the records of that key follows if nothing else
    /// distinguishes them, or if the key is a generated one, which looks like the name of a controller.
    pub(super) fn key_label(&self, key: &bytes::Bytes, digest: Digest) -> String {
        let text = label(key);
        let is_ambiguous = self.flow.has_subject()
            && !self.shows_values()
            && self.flow.history.keys.get(key).is_some_and(|own| own.values > 1);
        match self.flow.history.sent.get(&digest).filter(|_| is_ambiguous || is_generated(&text)) {
            Some(sent) => format!("{text}#{}", sent.number),
            None => text,
        }
    }

    /// Describes an offset at which a replica has no record.
    fn gap(&self, source: &Source<'_>, log: &ReplicaView, offset: Offset) -> Option<Record> {
        let lost = source.lost_in(log.broker).find(|(lost, _)| *lost == offset);
        let key = lost.and_then(|(_, digest)| {
            Some(self.key_label(self.flow.history.sent.get(&digest)?.record.key.as_ref()?, digest))
        });
        let state = if lost.is_some() {
            RecordState::Lost
        } else {
            (offset < log.end).then_some(RecordState::Removed)?
        };
        let symbol = Some(if lost.is_none() && offset < log.start { '-' } else { state.glyph() });
        Some(Record {
            key: key.unwrap_or_default(),
            symbol,
            state,
            color: 0,
            note: String::new(),
            digest: None,
            is_current: false,
        })
    }

    pub(super) fn owner(
        &self,
        source: &Source<'_>,
        subscriber: &Subscriber,
    ) -> (Label, Option<u8>) {
        let client =
            |name: &str| Label::new(tribunal_core::event::keys::one_line(name), Tone::Client);
        let Some(id) = subscriber.group().filter(|_| !subscriber.is_share_group) else {
            return (client(&subscriber.name), None);
        };
        let group = self.view.group(id);
        let owner = if subscriber.members.is_empty() {
            let member = group.and_then(|group| group.target_of(source.row.id));
            member.map(|it| {
                (client(self.flow.participants.clients.get(&it.member).unwrap_or(&it.member)), None)
            })
        } else {
            let holding = group.and_then(|group| {
                group
                    .owned(source.row.id)?
                    .holdings
                    .iter()
                    .rev()
                    .take(8)
                    .find(|it| it.end.is_none())
            });
            holding.map(|it| (client(&self.name(it.process)), member_color(subscriber, it.process)))
        };
        owner.unwrap_or_else(|| (bad("unowned").or("none"), None))
    }

    pub(super) fn reader(
        &self,
        source: &Source<'_>,
        log: &Log,
        (group, index): (usize, usize),
    ) -> Option<Reader> {
        let (history, step) = (&self.flow.history, self.step);
        let subscriber = self
            .flow
            .participants
            .subscribers
            .get(index)
            .filter(|it| it.partition_rows.contains(&source.index))?;
        let (shares, track) = (
            history.share_track(subscriber, source.row.id),
            history.tracks.get(&(index, source.index)),
        );
        let mark = |(offset, record): (&Offset, &Option<Record>)| {
            if let Some(shares) = shares {
                return delivery_mark(shares.delivery(*offset, step)?);
            }
            let is_data =
                record.as_ref().is_some_and(|it| it.state.is_filled()) || *offset < log.start;
            match track?.times_consumed(*offset, record.as_ref().and_then(|it| it.digest), step) {
                0 if track?
                    .delivered
                    .at(step)
                    .is_some_and(|(from, to)| (from..to).contains(&offset)) =>
                {
                    None
                }
                0 => (is_data && offset < track?.floor.at(step)?).then(|| bad("!")),
                1 => Some(Label::new("✓", Tone::Good)),
                times => Some(bad(format!("{}×", times.min(9)))),
            }
        };
        let position = match (shares, subscriber.group()) {
            (Some(shares), _) => shares.start.at(step).map(|start| (*start, Marker::Position)),
            (None, Some(group)) => {
                source.view.committed_by(group).map(|offset| (offset, Marker::Committed))
            }
            (None, None) => track
                .and_then(|track| track.position.at(step))
                .map(|offset| (*offset, Marker::Position)),
        };
        let (owner, color) = self.owner(source, subscriber);
        let lag = history.lag(&self.flow.participants, self.view, (index, source.index), step);
        Some(Reader {
            group,
            owner,
            color,
            marks: source.offsets.iter().zip(&log.records).map(mark).collect(),
            position,
            lag,
        })
    }
}

fn delivery_mark(delivery: Delivery) -> Option<Label> {
    let counted = |symbol: &str, count: u16| {
        if count > 1 { format!("{symbol}{count}") } else { symbol.to_owned() }
    };
    match delivery {
        Delivery::Skipped | Delivery::Available(0) => None,
        Delivery::Available(count) => Some(plain(counted("○", count))),
        Delivery::Acquired(_, count) => Some(Label::new(counted("●", count), Tone::Client)),
        Delivery::Accepted => Some(Label::new("✓", Tone::Good)),
        Delivery::Archived => Some(bad("†")),
    }
}
