//! Describes a log with the markers that its figure needs.

use crate::flow::cast::{Cast, Logs};
use tribunal_core::event::{CrashKind, Fact, ReplicaFact};
use tribunal_core::event::{counted, keys::one_line};
use tribunal_core::ids::{Digest, Offset, ProcessId};
use tribunal_core::scenario::FigureKind;
use tribunal_core::sorted::StableSort;
use tribunal_core::time::Duration;
use tribunal_core::trace::view::{ProcessState, ReplicaView, TransactionOutcome, TransactionRole};

use super::{Content, Panel, Row, Span, Tier, good, strong};
use crate::flow::diagram::partitions::Source;
use crate::flow::diagram::{Builder, Label, Log, Record, bad, dim, plain};
use crate::flow::participants::value_label;
use crate::flow::phrases::{format_duration, format_tenths, wall_clock};
use crate::flow::subject::include;
use crate::flow::{CellSize, RecordState, StepKind, Tone};

/// The length of a log above which retention is drawn without the individual records.
const SEGMENTS_FROM: u64 = 14;
/// The number of segments at the start of a log that are drawn separately.
const SEGMENTS_MAX: usize = 32;

/// Orders the positions below `end` by importance: those of the subject, the `landmarks`, and then
/// the neighbors of the first position.
pub(super) fn columns(mut all: Vec<u64>, landmarks: &[u64], end: u64, count: usize) -> Vec<u64> {
    let anchor = all.first().or(landmarks.first()).copied().unwrap_or(end).min(end);
    let around = |distance: u64| [anchor.checked_add(distance), anchor.checked_sub(distance)];
    let near = (0..2).flat_map(around).flatten();
    let far = (2..=count as u64).flat_map(around).flatten();
    let end = all.iter().copied().fold(end, u64::max);
    include(
        &mut all,
        near.chain(landmarks.iter().copied()).chain(far).filter(|it| *it < end.max(1)),
    );
    all.truncate(count);
    all
}

impl Builder<'_> {
    /// `rank` is the lowest rank of the panel's rows.
    pub(super) fn log_panel(&self, source: &mut Source<'_>, rank: usize, cast: &Cast) -> Panel {
        let id = source.row.id;
        let is_alone = cast.logs != Logs::Several;
        let has_segments = self.focus.is(FigureKind::Retention);
        let replicas = replicas_to_show(source, cast);
        let mut panel = self.axis(source, &replicas);
        source.offsets = panel.columns.iter().copied().map(Offset).collect();
        let main = self.log(source, source.main, false);
        let is_long = cast.figure == FigureKind::Retention
            && source.row.end > SEGMENTS_FROM
            && self.options.cells == CellSize::Fitting
            && self.options.around.is_none();
        let (mut above, mut below) = (Vec::new(), Vec::new());
        let mut logs = Vec::new();
        for replica in &replicas {
            let is_main = replica.broker == source.main.broker;
            let log = if is_main { main.clone() } else { self.log(source, replica, false) };
            let is_named =
                self.focus.subject.processes.contains(&ProcessId::Broker(replica.broker));
            let rank = usize::from(!(is_main || (is_alone && is_named)));
            let mut row = self.replica_row(source, replica, log, rank);
            if has_segments {
                let segments = self.segment_spans(source, replica);
                // The segment that stops retention can be too narrow for its label.
                let is_blocking = |it: &&Span| it.label.tone == Tone::Bad && it.color.is_some();
                let is_wanted = is_long && !self.flow.history.has_clock_skew;
                if let Some(span) = segments.iter().find(is_blocking).filter(|_| is_wanted) {
                    let text = format!("offset {} is {}", span.from, span.label.text());
                    row.note = Some(
                        bad(text)
                            .or(format!("offset {} is dated in the future", span.from))
                            .or("future timestamp"),
                    );
                }
                if is_long {
                    row.content = Content::Band(segments);
                } else if is_main {
                    above.push(Row::new(0, Content::Brackets(segments)).named(dim("segments")));
                }
                logs.push(row);
                let cutoff = self.cutoff(source, replica, if is_main { 1 } else { 2 });
                logs.extend(
                    cutoff
                        .map(|row| Row { process: Some(ProcessId::Broker(replica.broker)), ..row }),
                );
            } else if cast.draws("disks") {
                let disk = self.disk_row(source, replica, &row);
                let process = self.view.process(ProcessId::Broker(replica.broker));
                if process.is_some_and(|own| own.state == ProcessState::Down(CrashKind::Power)) {
                    row.content = Content::Records(vec![None; source.offsets.len()], None);
                }
                logs.extend([Row { tier: Some(Tier::Memory), ..row }, disk]);
            } else {
                logs.push(row);
            }
        }
        // In a live run, the buttons have the place of this marker.
        if self.focus.is(FigureKind::Replication) && !self.flow.is_live {
            let leader = Some(ProcessId::Broker(source.main.broker));
            below.push(Row { process: leader, ..self.watermark(source, is_alone) });
        }
        if self.focus.is(FigureKind::Compaction) {
            above.extend(active_segment(source.main).filter(|_| !has_segments));
            if source.view.replicas.iter().any(|it| it.cleaned.is_some())
                && cast.logs != Logs::Replicas
            {
                let written = source.offsets.iter().map(|offset| self.as_written(source, *offset));
                let before =
                    Row::new(1, Content::Records(written.collect(), None)).named(strong("before"));
                logs.insert(0, Row { role: Some(dim("compaction").or("")), ..before });
            }
        }
        if self.focus.is(FigureKind::Transactions) {
            above.extend(self.transaction_brackets(source));
        }
        if let Some(stable) = main.last_stable_offset {
            let text = format!("last stable offset {stable}");
            let label = Label::new(format!("{text}: read_committed waits here"), Tone::Client)
                .or(text)
                .or(format!("LSO {stable}"));
            below.push(Row::pointer(1, stable.0, label, false));
        }
        below.extend(self.lost_row(source).filter(|_| !is_long));
        // Beside the replicas, a consumer lists its records in its own box.
        let has_readers = cast.logs != Logs::Replicas
            || cast.shows(FigureKind::Commits)
            || self.selection.shows_times;
        for reader in self.readers_of(source).into_iter().filter(|_| has_readers) {
            let rows = self.reader_rows(source, &main, reader, (is_alone, is_long));
            for row in rows {
                let is_above = matches!(row.content, Content::Pointer { points_down: true, .. });
                if is_above { above.push(row) } else { below.push(row) }
            }
        }
        let mut name = strong(self.flow.names.partition(id));
        if source.row.is_internal {
            name = name.clone().or(name.text().rsplit('_').next().unwrap_or_default());
        }
        let mut ruler = Row::new(0, Content::Offsets).named(name);
        ruler.note = self.setting(source);
        if cast.is_plain {
            // A lesson that does not mention the broker draws only the log.
            for row in logs.iter_mut().filter(|row| row.process.is_some()) {
                (row.name, row.role) = (ruler.name.clone(), None);
            }
            ruler.name = Some(dim("offset"));
        }
        if is_long {
            let mut ticks = Vec::from_iter(panel.columns.drain(..).take(panel.required));
            include(&mut ticks, [source.main.start.0, source.main.end.0, 0]);
            (ruler.content, ruler.note) = (
                Content::Ticks(ticks.into_iter().map(|at| (at, dim(at.to_string()))).collect()),
                None,
            );
            panel.required = 0;
        }

        above.stable_sort_by_key(|row| matches!(row.content, Content::Brackets(_)));
        let rows = above.into_iter().chain([ruler]).chain(logs).chain(below);
        panel.rows =
            rows.map(|row| Row { rank: row.rank + rank, partition: Some(id), ..row }).collect();
        panel
    }

    fn axis(&self, source: &Source<'_>, replicas: &[&ReplicaView]) -> Panel {
        let (id, options) = (source.row.id, self.options);
        let lost = || source.lost.iter().map(|(offset, _)| offset.0);
        let end =
            replicas.iter().map(|log| log.end.0).chain(lost().map(|it| it + 1)).max().unwrap_or(0);
        let is_chosen =
            source.index == self.focus.main && (options.around.is_some() || options.scrolled > 0);
        let chosen = options
            .around
            .map_or(end, |it| it.0)
            .min(end.saturating_sub(1))
            .saturating_sub(options.scrolled);
        let mut named = Vec::from_iter(is_chosen.then_some(chosen));
        include(
            &mut named,
            self.focus.subject.offsets.iter().filter(|it| it.0 == id).map(|it| it.1.0),
        );
        let incident = self.flow.walkthrough.as_ref().filter(|it| it.partition == Some(id));
        let mut landmarks =
            Vec::from_iter(incident.and_then(|it| it.offset).map(|it| it.0).filter(|it| *it < end));
        landmarks.extend(lost().next());
        if self.focus.is(FigureKind::Commits) {
            landmarks
                .extend(source.view.readers.iter().take(4).filter_map(|it| Some(it.processed?.0)));
        }
        landmarks.extend(replicas.iter().filter_map(|log| log.end.0.checked_sub(1)));
        let count = usize::try_from(options.columns / 6).unwrap_or(0).clamp(12, 24);
        Panel {
            required: named.len().min(count),
            columns: columns(named, &landmarks, end, count),
            end,
            extent: source.row.end,
            rows: Vec::new(),
        }
    }

    /// Describes a record that no log may have anymore.
    pub(super) fn sent_record(&self, digest: Digest, state: RecordState) -> Option<Record> {
        let sent = &self.flow.history.sent.get(&digest)?.record;
        let value = sent.value.as_ref().map_or_else(|| "null".to_owned(), value_label);
        let (key, note) = match &sent.key {
            Some(key) => (
                self.key_label(key, digest),
                if self.shows_values() { value } else { String::new() },
            ),
            None => (value, String::new()),
        };
        let color = self.color(sent.key.as_ref());
        Some(Record {
            key,
            symbol: None,
            state,
            color,
            note,
            digest: Some(digest),
            is_current: false,
        })
    }

    fn as_written(&self, source: &Source<'_>, offset: Offset) -> Option<Record> {
        let stored = source.main.record(offset).map(|it| it.digest);
        let appended = || {
            Some(
                self.flow.history.index.logs.partition(source.row.id)?.appends_at(offset).last()?.1,
            )
        };
        self.sent_record(
            stored.or_else(appended).filter(|_| offset < source.main.end)?,
            RecordState::Stored,
        )
    }

    fn replica_row(
        &self,
        source: &Source<'_>,
        replica: &ReplicaView,
        mut log: Log,
        rank: usize,
    ) -> Row {
        let (process, is_replication) =
            (ProcessId::Broker(replica.broker), self.focus.is(FigureKind::Replication));
        for (offset, cell) in source.offsets.iter().zip(&mut log.records) {
            let Some(record) = cell else { continue };
            record.is_current |=
                record.digest.is_some_and(|it| self.focus.subject.records.contains(&it))
                    && self.transfers.is_empty();
            match record.state {
                RecordState::Lost if self.selection.shows_times => {
                    "lost".clone_into(&mut record.note);
                }
                RecordState::CommitMarker => "commit".clone_into(&mut record.key),
                RecordState::AbortMarker => "abort".clone_into(&mut record.key),
                RecordState::Removed if *offset < log.start => {
                    record.key =
                        self.as_written(source, *offset).map(|it| it.key).unwrap_or_default();
                    if !self.focus.is(FigureKind::Retention) {
                        "deleted".clone_into(&mut record.note);
                    }
                }
                RecordState::Removed => "gone".clone_into(&mut record.key),
                _ if replica.record(*offset).is_some_and(|own| own.is_tombstone) => {
                    "null".clone_into(&mut record.note);
                }
                RecordState::Duplicate if record.note.is_empty() => {
                    "duplicate".clone_into(&mut record.note);
                }
                RecordState::Duplicate => record.note += " again",
                RecordState::Pending if self.plan.cast.is_plain => {
                    record.state = RecordState::Stored;
                }
                _ if record.symbol == Some('≠') => record.key.insert(0, '≠'),
                _ if self.selection.shows_times && self.focus.is(FigureKind::Retention) => {
                    let age = self.age(replica, offset.next());
                    record.color = u8::from(
                        age.zip(self.retention(source)).is_some_and(|(age, limit)| age > limit),
                    );
                    if let Some(Ok(age)) = age.map(u64::try_from) {
                        record.note = format_tenths(Duration(age.saturating_mul(1_000)))
                            + if self.options.columns < super::NARROW { "" } else { " old" };
                    }
                }
                _ => {}
            }
        }
        for (offset, cell) in source.offsets.iter().zip(&mut log.records) {
            let Some(record) = cell else { continue };
            // The start of a long value says nothing that the key does not.
            if record.note.ends_with('…') && !self.flow.is_live {
                record.note.clear();
            }
            let stored = replica.record(*offset).filter(|_| self.plan.cast.draws("epochs"));
            if let Some(stored) = stored {
                record.key += &format!(" e{}", stored.epoch.0);
            }
            // Each replica of two outcomes has one line.
            if self.plan.is_comparison && self.plan.cast.logs == Logs::Replicas {
                let note = std::mem::take(&mut record.note);
                record.key = format!("{} {note}", record.key).trim_end().to_owned();
            }
        }
        let mut role = log.role;
        if let Some(outage) = self.outage(process) {
            let star = if role.tone == Tone::Leader { "★ " } else { "" };
            role = bad(format!("{star}✖ {}", outage.text())).or(format!("{star}✖"));
        } else {
            role.texts.push(
                match role.tone {
                    Tone::Leader => "★",
                    Tone::Bad => "!",
                    _ => "",
                }
                .to_owned(),
            );
        }
        // Among all partitions, no marker below the log says that it lacks a leader.
        if self.is_whole() && source.view.leader().is_none() && replica.broker == source.main.broker
        {
            let sign = if replica.is_up { "" } else { "✖ " };
            role = bad(format!("{}, no leader", role.text()))
                .or(format!("{sign}no leader"))
                .or("no ★");
        }
        let region = self.flow.regions.iter().find(|region| region.machines.contains(&process));
        let name = region.filter(|_| !self.frames_regions()).map_or_else(
            || strong(&log.broker),
            |region| strong(format!("{} {}", log.broker, one_line(&region.name))).or(&log.broker),
        );
        let name = match () {
            () if !replica.is_up => Label { tone: Tone::Bad, ..name },
            () if is_replication && self.focus.subject.processes.contains(&process) => {
                Label { tone: Tone::Leader, ..name }
            }
            () => name,
        };
        let is_taught = replica.broker == source.main.broker || self.plan.cast.draws("watermarks");
        let watermark = (is_replication && is_taught && log.end > Offset::ZERO)
            .then_some(log.high_watermark.min(log.end).0);
        Row {
            role: Some(role),
            note: self.replica_note(source, replica).or_else(|| {
                self.current.iter().filter(|_| is_replication).find_map(|it| self.note(it, process))
            }),
            process: Some(process),
            ..Row::new(rank, Content::Records(log.records, watermark)).named(name)
        }
    }

    /// Returns the records of a replica's row that its broker has flushed.
    fn disk_row(&self, source: &Source<'_>, replica: &ReplicaView, memory: &Row) -> Row {
        let flushed = self.flow.history.activity.flushed(replica.broker, source.row.id, self.step);
        let Content::Records(records, _) = &memory.content else { return memory.clone() };
        let on_disk = |(offset, record): (&Offset, &Option<Record>)| {
            let record = record.as_ref().filter(|_| *offset < flushed.min(replica.end))?;
            Some(Record { note: String::new(), is_current: false, ..record.clone() })
        };
        let records = source.offsets.iter().zip(records).map(on_disk).collect();
        let row = Row::new(1, Content::Records(records, None));
        Row { process: memory.process, tier: Some(Tier::Disk), ..row }
    }

    fn replica_note(&self, source: &Source<'_>, log: &ReplicaView) -> Option<Label> {
        let behind = source.main.end.0.saturating_sub(log.end.0);
        // A leader that has been replaced can still commit records with its own ISR.
        let counts_as_complete = |leader: &ReplicaView| {
            leader.is_up
                && leader.high_watermark > log.end
                && leader.isr.as_ref().is_some_and(|(isr, _)| isr.contains(log.broker))
        };
        let is_diverged = || {
            source
                .offsets
                .iter()
                .filter_map(|it| log.record(*it))
                .any(|it| source.view.is_diverged(log.broker, &it))
        };
        Some(match () {
            () if source.lost_in(log.broker).next().is_some() => {
                let lost = self.flow.history.lost(self.view, source.row.id).count();
                bad(format!("✗ {} lost", counted(lost, "acknowledged record")))
                    .or(format!("✗ {lost} lost"))
            }
            () if log.is_uncleanable => bad("compaction has stopped"),
            () if !self.focus.is(FigureKind::Replication) || !log.is_up => return None,
            () if is_diverged() => bad("≠ differs from the leader").or("≠ leader"),
            () if (source.view.is_in_sync(log.broker) && log.end < source.view.committed_end())
                || source.view.replicas.iter().any(counts_as_complete) =>
            {
                bad("in the ISR without committed records")
                    .or("✗ lacks a committed record")
                    .or("incomplete")
            }
            () if self.kind == Some(StepKind::Election)
                && source.view.leader_id() == Some(log.broker) =>
            {
                Label::new("◀ the new leader", Tone::Leader).or("◀ elected")
            }

            () if behind > 0 => plain(format!("{} behind", counted(behind, "record")))
                .or(format!("{behind} behind")),
            () => return None,
        })
    }

    fn watermark(&self, source: &Source<'_>, is_alone: bool) -> Row {
        let at = source.main.high_watermark;
        let text = format!("high watermark {at}");
        let tone = if matches!(self.kind, Some(StepKind::HighWatermark | StepKind::Truncate)) {
            Tone::Leader
        } else {
            Tone::Dim
        };
        let label = match source.view.committed.as_ref().filter(|it| it.leader.is_some()) {
            Some(_) if !source.main.is_up => {
                bad("✖ unavailable: the leader is down").or("✖ leader down")
            }
            Some(facts)
                if self.kind == Some(StepKind::Isr)
                    || self.current.iter().any(|it| {
                        matches!(
                            it.fact,
                            Fact::Replica(
                                ReplicaFact::IsrProposed { .. } | ReplicaFact::IsrAdopted { .. }
                            )
                        )
                    }) =>
            {
                let members = Vec::from_iter(facts.isr.iter().map(|it| it.to_string())).join(", ");
                Label::new(format!("{text}, in-sync replicas {members}"), Tone::Leader)
                    .or(format!("ISR {members}"))
            }
            Some(facts) if self.plan.cast.draws("epochs") => {
                let epoch = facts.epoch.0;
                Label::new(format!("{text}, leader epoch {epoch} (e{epoch})"), tone)
                    .or(format!("leader epoch {epoch} (e{epoch})"))
            }
            Some(facts) if facts.epoch.0 > 0 && !self.flow.is_directed => {
                Label::new(format!("{text}, leader epoch {}", facts.epoch.0), tone).or(text)
            }
            Some(_) => Label::new(text, tone),
            None => bad("✖ unavailable: no leader").or("no leader"),
        };
        let label =
            if label.tone == Tone::Bad { label } else { label.or(format!("watermark {at}")) };
        Row::pointer(usize::from(!is_alone), at.0, label, false)
    }

    /// Lists the lost records that have no gap in their log, because others took their place.
    fn lost_row(&self, source: &Source<'_>) -> Option<Row> {
        let replaced = |log: &ReplicaView, offset: Offset| {
            let (_, digest) = source.lost_in(log.broker).find(|(lost, _)| *lost == offset)?;
            log.record(offset).filter(|own| own.digest != digest)?;
            self.sent_record(digest, RecordState::Lost)
        };
        let record =
            |offset: &Offset| source.view.replicas.iter().find_map(|log| replaced(log, *offset));
        let records = Vec::from_iter(source.offsets.iter().map(record));
        records.iter().any(Option::is_some).then(|| Row {
            note: Some(bad("although acknowledged").or("but acked")),
            ..Row::new(0, Content::Records(records, None)).named(bad("✗ lost"))
        })
    }

    /// Returns the age of a segment's newest record by the broker's own clock, in milliseconds.
    fn age(&self, log: &ReplicaView, end: Offset) -> Option<i64> {
        let now = wall_clock(self.view, ProcessId::Broker(log.broker));
        Some(now.0.saturating_sub(log.timestamp(end.previous()?)?.0))
    }

    fn segment_spans(&self, source: &Source<'_>, log: &ReplicaView) -> Vec<Span> {
        let deleted = bad("deleted by retention").or("deleted");
        let mut spans =
            Vec::from_iter((log.start.0 > 0).then(|| Span::new((0, log.start.0), deleted, None)));
        for (index, (base, end)) in log.segments().enumerate().filter(|(_, (base, end))| base < end)
        {
            if index >= SEGMENTS_MAX {
                spans.push(Span::new((base.0, log.end.0), dim("more segments"), Some(0)));
                break;
            }
            let newest = (base.0..end.0)
                .rev()
                .take(256)
                .filter_map(|at| self.age(log, Offset(at + 1)))
                .min();
            let age = newest.unwrap_or(0);
            let time = format_tenths(Duration(age.unsigned_abs().saturating_mul(1_000)));
            let label = match () {
                () if newest.is_none() => dim("empty"),
                () if age < 0 => {
                    bad(format!("dated {time} in the future")).or(format!("-{time}")).or("future")
                }
                () if log.segments().nth(index + 1).is_none() => {
                    plain(format!("active, {time} old")).or("active").or(time)
                }
                () => plain(format!("newest {time} old")).or(format!("{time} old")).or(time),
            };
            let is_due = self.retention(source).is_some_and(|limit| age > limit);
            spans.push(Span::new((base.0, end.0), label, Some(u8::from(is_due))));
        }
        spans
    }

    fn retention(&self, source: &Source<'_>) -> Option<i64> {
        let own = self
            .flow
            .history
            .config(&source.row.topic, "retention.ms", self.step)
            .map(str::to_owned);
        let default = || self.flow.scenario.as_ref()?.cluster.topic_defaults.get("retention.ms");
        own.or_else(default)?.parse().ok().filter(|limit| (0..i64::MAX).contains(limit))
    }

    /// Points at the first record that is not older than `retention.ms`.
    fn cutoff(&self, source: &Source<'_>, log: &ReplicaView, rank: usize) -> Option<Row> {
        let limit = self.retention(source).filter(|_| log.is_up)?;
        let is_kept = |at: &u64| self.age(log, Offset(at + 1)).is_some_and(|age| age <= limit);
        let mut examined = (log.start.0..log.end.0).take(2_048);
        let at = examined
            .find(is_kept)
            .or((log.end.0.saturating_sub(log.start.0) <= 2_048).then_some(log.end.0))?;
        let time = format_duration(Duration(limit.unsigned_abs().saturating_mul(1_000)));
        let label = Label::new(
            format!("retention.ms: {time} ago by the clock of {}", log.broker),
            Tone::Leader,
        );
        Some(Row::pointer(
            rank,
            at,
            label.or(format!("retention.ms: {time} ago")).or(format!("{time} ago")),
            false,
        ))
    }

    fn transaction_brackets(&self, source: &Source<'_>) -> Option<Row> {
        let transactions = source.transactions(source.main)?;
        let mut offsets = source.offsets.clone();
        offsets.sort_unstable();
        let (mut spans, mut open) = (Vec::<Span>::new(), None);
        for record in offsets.into_iter().filter_map(|offset| source.main.record(offset)) {
            let (at, producer) = (record.offset.0, record.producer.map(|it| it.id));
            let outcome = match transactions.role(&record) {
                Some(TransactionRole::Record(outcome)) => outcome,
                Some(TransactionRole::Marker { is_commit: true }) => TransactionOutcome::Committed,
                Some(TransactionRole::Marker { .. }) => TransactionOutcome::Aborted,
                None => continue,
            };
            let continues =
                open.is_some_and(|(id, own)| own == outcome && producer.is_none_or(|it| it == id));
            open = producer.map(|id| (id, outcome));
            match spans.last_mut().filter(|last| continues && last.to == at) {
                Some(last) => last.to = at + 1,
                None if producer.is_none() => {}
                None => {
                    let label = match outcome {
                        TransactionOutcome::Open => {
                            Label::new("still open", Tone::Client).or("open")
                        }
                        TransactionOutcome::Committed => good("committed").or("✓"),
                        TransactionOutcome::Aborted => bad("aborted").or("×"),
                    };
                    spans.push(Span::new((at, at + 1), label, Some(0)));
                }
            }
        }
        (!spans.is_empty())
            .then(|| Row::new(1, Content::Brackets(spans)).named(dim("transactions").or("txn")))
    }
}

fn replicas_to_show<'s>(source: &Source<'s>, cast: &Cast) -> Vec<&'s ReplicaView> {
    let assigned = source.view.committed.as_ref().map_or(&[][..], |it| &it.replicas);
    let is_shown = |log: &&ReplicaView| {
        log.broker == source.main.broker
            || (cast.logs == Logs::Replicas && assigned.contains(&log.broker))
    };
    let mut logs = Vec::from_iter(source.view.replicas.iter().filter(is_shown));
    logs.stable_sort_by_key(|log| log.broker);
    logs
}

fn active_segment(log: &ReplicaView) -> Option<Row> {
    let (base, end) = log.segments().last()?;
    // A follower can have fetched records that its leader had already compacted.
    let has_gaps = (base.0..end.0).take(256).any(|at| log.record(Offset(at)).is_none());
    let active = if has_gaps { "active" } else { "active, so not compacted" };
    let spans = [
        Span::new(
            (log.start.0, base.0),
            dim("closed, so compaction applies").or("closed"),
            Some(0),
        ),
        Span::new(
            (base.0, end.0),
            Label::new(active, Tone::Leader).or("active").or("open"),
            Some(0),
        ),
    ];
    let spans = Vec::from_iter(spans.into_iter().filter(|span| span.from < span.to));
    (!spans.is_empty()).then(|| Row::new(1, Content::Brackets(spans)).named(dim("segments")))
}
