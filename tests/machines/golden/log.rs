//! Runs golden scripts for one replica's log on one disk. The scripts cover writes, reads,
//! retention, compaction, and recovery after disk failures.

#[path = "log_batches.rs"]
mod batches;
#[path = "log_broker.rs"]
mod broker;
#[path = "log_queries.rs"]
mod queries;

use std::collections::BTreeMap;
use std::fmt::Write as _;

use bytes::Bytes;
use tribunal::config::{Profile, Switch, TombstoneClock, TopicConfig};
use tribunal::context::{Context, Disk, DiskView};
use tribunal::error::StorageError;
use tribunal::event::{DiskFault, FaultIndex, TruncationReason};
use tribunal::files::{DirectoryPath, FileName, FilePath};
use tribunal::ids::{
    BrokerId, LeaderEpoch, LogDirectory, Offset, PartitionIndex, ProducerEpoch, ProducerId,
    ProducerIdentity, TopicId, TopicPartition,
};
use tribunal::log::{
    CleanerRules, Cleaning, LoadError, LoadState, LogLocation, PartitionLog, Progress,
    RetentionView, TransactionEnd, checkpoint, finish_deletion,
};
use tribunal::record::{RecordBatch, restamp};
use tribunal::sim::disk::{DiskRule, PowerLossModel, RuleScope};
use tribunal::time::{Duration, Timestamp};

use self::batches::{corrupt_batch, in_transaction, rewrite_batch};
use crate::golden::log_print::{segments, since_start, write_facts};
use crate::golden::scripts::{Outcome, run_all};
use tribunal_tests::fixtures::CLEANER_RULES;
use tribunal_tests::{Harness, TestDisk, empty_disk};

pub const PARTITION: TopicPartition =
    TopicPartition { topic: TopicId(1), partition: PartitionIndex(0) };
const ROOT: DirectoryPath = DirectoryPath::Root(LogDirectory::FIRST);

#[derive(goldenscript::Command)]
pub enum Command {
    Create(#[arg(key, many, optional)] BTreeMap<String, String>),
    Configure(BTreeMap<String, String>),
    Clock(i64),
    Append {
        #[arg(many)]
        words: Vec<String>,
        #[arg(key, optional)]
        epoch: u32,
        #[arg(key)]
        time: Option<i64>,
        #[arg(key)]
        bytes: Option<usize>,
        #[arg(key)]
        producer: Option<String>,
        #[arg(key, optional)]
        transactional: bool,
        #[arg(key)]
        packed: Option<String>,
        #[arg(key)]
        spoil: Option<String>,
        #[arg(key, optional)]
        offsets: bool,
    },
    Fill {
        count: u32,
        #[arg(key, optional)]
        epoch: u32,
        #[arg(key, optional)]
        step: i64,
    },
    Roll,
    Marker {
        producer: String,
        commits: String,
        #[arg(key, optional)]
        coordinator: i32,
        #[arg(key, optional)]
        newer: bool,
    },
    Stable(u64),
    Replicate {
        #[arg(many)]
        words: Vec<String>,
        #[arg(key, optional)]
        epoch: u32,
        #[arg(key)]
        at: Option<u64>,
        #[arg(key)]
        time: Option<i64>,
        #[arg(key, optional)]
        spoil: bool,
        #[arg(key)]
        producer: Option<String>,
        #[arg(key, optional)]
        transactional: bool,
        #[arg(key)]
        packed: Option<String>,
    },
    StartEpoch(u32),
    Truncate(u64),
    RestartAt(u64),
    DeleteRecords(u64),
    Flush,
    FlushClosed,
    Read {
        from: Option<u64>,
        #[arg(key)]
        end: Option<u64>,
        #[arg(key)]
        max_bytes: Option<u32>,
    },
    Copy(u64),
    State,
    Since(i64),
    EndOfEpoch(u32),
    Retain {
        #[arg(key)]
        high_watermark: Option<u64>,
        #[arg(key, optional)]
        by_file: bool,
    },
    Clean {
        #[arg(key)]
        high_watermark: Option<u64>,
        #[arg(key)]
        map_keys: Option<u64>,
        #[arg(key, optional)]
        whole_segments: bool,
        #[arg(key, optional)]
        by_file: bool,
        #[arg(key, optional)]
        keeps_epochs: bool,
    },
    FailAnywhere {
        #[arg(key, optional)]
        power: bool,
    },
    Delete {
        #[arg(key)]
        killed: Option<u32>,
    },
    FinishDeletion,
    Checkpoint,
    Crash {
        #[arg(key, optional)]
        high_watermark: u64,
    },
    Restart,
    PowerOff {
        #[arg(key, optional)]
        keep: u64,
        #[arg(key)]
        torn: Option<u64>,
        #[arg(key, optional)]
        names: bool,
    },
    Fault {
        kind: String,
        #[arg(key)]
        times: Option<u32>,
        #[arg(key)]
        file: Option<String>,
        #[arg(key, optional)]
        luck: u64,
    },
    Heal,
    NewDisk,
    Room(u64),
    Damage {
        file: String,
        at: usize,
    },
    Rewrite {
        file: String,
        text: String,
    },
    Lose {
        file: String,
    },
    Misname {
        from: String,
        to: String,
    },
    Show {
        file: String,
    },
    Dump,
    Files,
    Segments,
    Offsets,
    Epochs,
    Producers,
    Names(String),
}

/// Specifies which unsynced data survives a power failure.
struct SurvivingData {
    keep: u64,
    torn: Option<u64>,
    names: bool,
}

impl PowerLossModel for SurvivingData {
    fn folder_survives(&mut self, _: DirectoryPath) -> bool {
        self.names
    }
    fn entry_survives(&mut self, _: FilePath) -> bool {
        self.names
    }
    fn bytes_kept(&mut self, _: FilePath, unsynced: u64) -> u64 {
        unsynced.min(self.keep)
    }
    fn torn_sector(&mut self, _: FilePath, _: u64) -> Option<u64> {
        self.torn
    }
}

/// The log, its disk, and the settings from the script.
pub struct Runner {
    harness: Harness,
    location: LogLocation,
    config: TopicConfig,
    log: Option<PartitionLog>,
    shows_writes: bool,
}

impl Runner {
    /// Creates a runner. Scripts about deleting records set `shows_writes` to false to hide the
    /// write events.
    pub fn new(shows_writes: bool) -> Self {
        Self {
            harness: Harness::new(),
            location: PARTITION.into(),
            config: TopicConfig::of(Profile::Fast),
            log: None,
            shows_writes,
        }
    }

    fn log(&mut self) -> Result<&mut PartitionLog, &'static str> {
        self.log.as_mut().ok_or("there is no log")
    }

    /// Runs an operation on the log and prints any error.
    fn with_log<T, E: std::fmt::Display>(
        &mut self,
        out: &mut String,
        operation: impl FnOnce(&mut PartitionLog, &mut Context<'_>) -> Result<T, E>,
    ) -> Outcome<Option<T>> {
        let log = self.log.as_mut().ok_or("there is no log")?;
        let (result, failures) =
            self.harness.with_context(|cx| (operation(log, cx), cx.take_disk_failures()));
        for (directory, fault) in failures {
            writeln!(out, "directory {} failed: {fault}", directory.0)?;
        }
        if let Err(error) = &result {
            writeln!(out, "refused: {error}")?;
        }
        Ok(result.ok())
    }

    /// Reads the checkpoint files, as a broker does at startup.
    fn read_checkpoints(&mut self, high_watermark: u64, was_clean: bool) -> LoadState {
        let mut offset = |name| {
            let found =
                checkpoint::read(ROOT.file(name), &mut self.harness.disk).unwrap_or_default();
            found.first().map_or(Offset::ZERO, |(_, offset)| *offset)
        };
        let recovery_point = offset(FileName::RecoveryPointCheckpoint);
        let log_start = offset(FileName::LogStartCheckpoint);
        LoadState {
            high_watermark: Offset(high_watermark),
            recovery_point,
            log_start,
            cleaned: None,
            was_clean,
        }
    }

    fn start(&mut self, checkpoints: LoadState, out: &mut String) -> Outcome<()> {
        let (location, config) = (self.location, self.config.clone());
        self.log = None;
        if DiskView::files(&self.harness.disk, location.partition_dir()).is_empty() {
            writeln!(out, "there is no log")?;
            return Ok(());
        }
        match self.harness.with_context(|cx| PartitionLog::load(location, config, checkpoints, cx))
        {
            Ok(log) => self.log = Some(log),
            Err(LoadError::Refused(_)) => {} // the event already reports the reason
            Err(LoadError::Failed(fault)) => writeln!(out, "failed: {fault}")?,
        }
        Ok(())
    }

    fn configure(&mut self, settings: &BTreeMap<String, String>) -> Outcome<()> {
        for (key, value) in settings {
            match key.as_str() {
                "folder-sync" => {
                    self.location.folder_sync =
                        if value == "off" { Switch::Off } else { Switch::On }
                }
                key => self.config.set(key, value)?,
            }
        }
        Ok(())
    }

    fn read(&mut self, out: &mut String) -> Outcome<Vec<RecordBatch>> {
        let read = self.with_log(out, |log, cx| {
            log.read(log.start_offset(), Offset(u64::MAX), u32::MAX, cx)
        })?;
        Ok(read
            .unwrap_or_default()
            .into_iter()
            .map(RecordBatch::decode)
            .collect::<Result<_, StorageError>>()?)
    }

    fn state(&mut self) -> Outcome<BTreeMap<String, String>> {
        let text = |bytes: &Bytes| String::from_utf8_lossy(bytes).into_owned();
        let mut state = BTreeMap::new();
        for record in self.read(&mut String::new())?.into_iter().flat_map(|batch| batch.records) {
            let key = record.key.as_ref().map_or("_".to_owned(), text);
            match &record.value {
                Some(value) => state.insert(key, text(value)),
                None => state.remove(&key),
            };
        }
        Ok(state)
    }

    /// Simulates a crash after each disk operation in turn, and prints the files and the recovery
    /// result. Consecutive crash points with the same result share one line.
    fn crash_at_each_operation(&mut self, power: bool, out: &mut String) -> Outcome<()> {
        let (disk, log) = (self.harness.disk.clone(), self.log()?.clone());
        let (before, end) = (self.state()?, log.end_offset());
        let fail_after = |runner: &mut Self, effects: u32| -> Outcome<(String, String)> {
            (runner.harness.disk, runner.log) = (disk.clone(), Some(log.clone()));
            let mut crashing_log = log.clone();
            runner.harness.run_until_killed(effects, |cx| {
                clean(&mut crashing_log, CLEANER_RULES, Offset(u64::MAX), cx)
            });
            if power {
                runner.harness.disk.lose_power_keeping(|_| 0);
            }
            let (found, mut events) = (segments(&runner.harness.disk), String::new());
            runner.start(
                LoadState { log_start: log.start_offset(), ..LoadState::default() },
                &mut events,
            )?;
            write_facts(runner.harness.facts(), false, &mut events)?;
            assert_eq!(runner.state()?, before, "after {effects} effects");
            assert_eq!(runner.log()?.end_offset(), end, "after {effects} effects");
            Ok((found, events))
        };
        let last = fail_after(self, u32::MAX)?;
        let mut runs: Vec<(u32, u32, (String, String))> = Vec::new();
        for effects in 0.. {
            let found = fail_after(self, effects)?;
            let is_last = found == last;
            match runs.last_mut().filter(|(_, _, existing)| *existing == found) {
                Some((_, to, _)) => *to = effects,
                None => runs.push((effects, effects, found)),
            }
            if is_last {
                break;
            }
        }
        for (from, to, (found, events)) in runs {
            let to = if (&found, &events) == (&last.0, &last.1) {
                "the end".to_owned()
            } else {
                to.to_string()
            };
            write!(
                out,
                "after {from} to {to}:\n{found}  {}\n",
                events.trim_end().replace('\n', "\n  ")
            )?;
        }
        Ok(())
    }

    fn add_fault(
        &mut self,
        kind: &str,
        times: Option<u32>,
        file: Option<&str>,
        random_value: u64,
    ) -> Outcome<()> {
        let kind = match kind {
            "write-fails" => DiskFault::WriteFailed,
            "read-fails" => DiskFault::ReadFailed,
            "sync-fails" => DiskFault::SyncFailed,
            "sync-lies" => DiskFault::SyncLied,
            "short-read" => DiskFault::ShortRead,
            "bit-rot" => DiskFault::BitRot,
            "misdirected-write" => DiskFault::MisdirectedWrite,
            "full" => DiskFault::Full,
            other => return Err(format!("no such fault: {other}").into()),
        };
        let scope = match file {
            None => None,
            Some("log") => Some(RuleScope::Segments(PARTITION)),
            Some(name) => Some(RuleScope::Name(self.harness.disk.find(name)?.name)),
        };
        self.harness.disk.add_rule(DiskRule {
            kind,
            only: scope,
            left: times,
            id: FaultIndex(0),
            luck: random_value,
            stall: Duration::ZERO,
        });
        Ok(())
    }

    fn copy(&mut self, from: u64, out: &mut String) -> Outcome<()> {
        let read =
            self.with_log(out, |log, cx| log.read(Offset(from), Offset(u64::MAX), u32::MAX, cx))?;
        let Some(batches) = read else { return Ok(()) };
        let mut follower = Harness::new();
        let config = self.config.clone();
        let mut copy = follower.with_context(|cx| PartitionLog::create(PARTITION, config, cx))?;
        follower
            .with_context(|cx| copy.restart_at(Offset(from), cx))
            .map_err(|fault| fault.to_string())?;
        let rejected =
            follower.with_context(|cx| copy.append_as_follower(&batches, BrokerId(1), cx)).err();
        let rejected =
            rejected.map_or(String::new(), |code| format!(" and refused the next: {code}"));
        writeln!(out, "b2 holds all below {}{rejected}", copy.end_offset())?;
        Ok(())
    }

    /// Runs the commands that write to the log.
    fn write(&mut self, command: &Command, out: &mut String) -> Outcome<()> {
        match command {
            Command::Create(settings) => {
                self.configure(settings)?;
                let (location, config) = (self.location, self.config.clone());
                self.log = Some(
                    self.harness.with_context(|cx| PartitionLog::create(location, config, cx))?,
                );
            }
            Command::Configure(settings) => {
                self.configure(settings)?;
                let config = self.config.clone();
                self.log()?.set_config(config);
            }
            Command::Clock(ms) => self.harness.wall_clock = run_timestamp(*ms),
            Command::StartEpoch(epoch) => {
                self.with_log(out, |log, cx| log.start_epoch(LeaderEpoch(*epoch), cx))?;
            }
            Command::Truncate(to) => {
                let reason = TruncationReason::DivergingEpoch;
                self.with_log(out, |log, cx| log.truncate_to(Offset(*to), reason, cx))?;
            }
            Command::RestartAt(at) => {
                self.with_log(out, |log, cx| log.restart_at(Offset(*at), cx))?;
            }
            Command::DeleteRecords(to) => {
                self.with_log(out, |log, cx| log.advance_start(Offset(*to), cx))?;
            }
            Command::Flush => drop(self.with_log(out, PartitionLog::flush)?),
            Command::FlushClosed => drop(self.with_log(out, PartitionLog::flush_closed)?),
            // No batch fits into a segment of this size. `append` restores the configured size.
            Command::Roll => {
                let config = TopicConfig { segment_bytes: 0, ..self.config.clone() };
                self.log()?.set_config(config);
            }
            _ => self.append(command, out)?,
        }
        Ok(())
    }

    /// Runs the commands that append batches.
    fn append(&mut self, command: &Command, out: &mut String) -> Outcome<()> {
        match command {
            Command::Append {
                words,
                epoch,
                time,
                bytes,
                producer,
                transactional,
                packed,
                spoil,
                offsets,
            } => {
                let batch = self.batch(words, *time, *bytes)?;
                let batch = rewrite_batch(&batch, producer.as_deref(), packed.as_deref())?;
                let batch =
                    corrupt_batch(in_transaction(batch, *transactional)?, spoil.as_deref())?;
                let appended = self.with_log(out, |log, cx| {
                    log.append_as_leader(&batch, LeaderEpoch(*epoch), cx)
                })?;
                if let Some(appended) = appended.filter(|_| *offsets) {
                    writeln!(out, "offsets {}..={}", appended.base, appended.last)?;
                }
                if let Some(time) = appended.and_then(|appended| appended.log_append_time) {
                    writeln!(out, "log append time {}", since_start(time))?;
                }
            }
            Command::Marker { producer, commits, coordinator, newer } => {
                let (id, epoch) = producer.split_once("@e").unwrap_or((producer, "0"));
                let end = TransactionEnd {
                    producer: ProducerIdentity {
                        id: ProducerId(id.parse()?),
                        epoch: ProducerEpoch(epoch.parse()?),
                    },
                    is_commit: commits == "commit",
                    coordinator_epoch: *coordinator,
                    is_epoch_newer: *newer,
                };
                self.with_log(out, |log, cx| log.append_marker(end, LeaderEpoch(0), cx))?;
            }
            Command::Replicate {
                words,
                epoch,
                at,
                time,
                spoil,
                producer,
                transactional,
                packed,
            } => {
                let at = at.map_or(self.log()?.end_offset(), Offset);
                let batch = self.batch(words, *time, None)?;
                let batch = rewrite_batch(&batch, producer.as_deref(), packed.as_deref())?;
                let batch = in_transaction(batch, *transactional)?;
                let sent = restamp(&batch, at, LeaderEpoch(*epoch), None);
                let batches = [corrupt_batch(sent, spoil.then_some("value"))?];
                self.with_log(out, |log, cx| log.append_as_follower(&batches, BrokerId(2), cx))?;
            }
            Command::Fill { count, epoch, step } => {
                for _ in 0..*count {
                    let batch = self.batch(&["x".to_owned()], None, None)?;
                    self.with_log(out, |log, cx| {
                        log.append_as_leader(&batch, LeaderEpoch(*epoch), cx)
                    })?;
                    self.harness.wall_clock.0 += step;
                }
            }
            _ => return self.remove(command, out),
        }
        let config = self.config.clone();
        self.log()?.set_config(config);
        Ok(())
    }

    /// Runs the commands for retention, compaction and record deletion.
    fn remove(&mut self, command: &Command, out: &mut String) -> Outcome<()> {
        match command {
            Command::Retain { high_watermark, by_file } => {
                let high_watermark = high_watermark.map_or(self.log()?.end_offset(), Offset);
                let view = RetentionView { high_watermark, by_record_time: switch(!by_file) };
                if self.with_log(out, |log, cx| log.delete_expired_segments(view, cx))?
                    == Some(false)
                {
                    writeln!(out, "nothing is due")?;
                }
            }
            Command::Clean { high_watermark, map_keys, whole_segments, by_file, keeps_epochs } => {
                let rules = CleanerRules {
                    map_keys: map_keys.unwrap_or(CLEANER_RULES.map_keys),
                    partial_map: switch(!whole_segments),
                    keeps_epochs: switch(*keeps_epochs),
                    tombstone_clock: if *by_file {
                        TombstoneClock::SegmentMtime
                    } else {
                        TombstoneClock::BatchHorizon
                    },
                    ..CLEANER_RULES
                };
                let high_watermark = high_watermark.map_or(self.log()?.end_offset(), Offset);
                if self
                    .with_log(out, |log, cx| {
                        Ok::<_, StorageError>(clean(log, rules, high_watermark, cx))
                    })?
                    .flatten()
                    .is_none()
                {
                    writeln!(out, "nothing is worth cleaning")?;
                }
            }
            Command::FailAnywhere { power } => self.crash_at_each_operation(*power, out)?,
            Command::Delete { killed } => {
                let log = self.log.take().ok_or("there is no log")?;
                if let Some(effects) = killed {
                    self.harness.run_until_killed(*effects, |cx| log.delete(cx));
                    let checkpoints = self.read_checkpoints(0, false);
                    self.start(checkpoints, out)?;
                } else if let Err(fault) = self.harness.with_context(|cx| log.delete(cx)) {
                    writeln!(out, "failed: {fault}")?;
                }
            }
            Command::FinishDeletion => finish_deletion(self.location, &mut self.harness.disk)?,
            _ => self.fail(command, out)?,
        }
        Ok(())
    }

    /// Runs the commands for process crashes and disk faults.
    fn fail(&mut self, command: &Command, out: &mut String) -> Outcome<()> {
        let disk = &mut self.harness.disk;
        match command {
            Command::Checkpoint => {
                let log = self.log.as_ref().ok_or("there is no log")?;
                let (flushed, start) =
                    ([(PARTITION, log.flushed_offset())], [(PARTITION, log.start_offset())]);
                checkpoint::write(
                    ROOT.file(FileName::RecoveryPointCheckpoint),
                    &flushed,
                    Switch::On,
                    disk,
                )?;
                checkpoint::write(
                    ROOT.file(FileName::LogStartCheckpoint),
                    &start,
                    Switch::On,
                    disk,
                )?;
            }
            Command::Crash { high_watermark } => {
                let checkpoints = self.read_checkpoints(*high_watermark, false);
                self.start(checkpoints, out)?;
            }
            Command::Restart => {
                self.with_log(out, PartitionLog::flush)?;
                let checkpoints = self.read_checkpoints(0, true);
                self.start(checkpoints, out)?;
            }
            Command::PowerOff { keep, torn, names } => {
                for loss in
                    disk.lose_power(&mut SurvivingData { keep: *keep, torn: *torn, names: *names })
                {
                    writeln!(out, "lost {} bytes of {}", loss.bytes, loss.file)?;
                }
                let checkpoints = self.read_checkpoints(0, false);
                self.start(checkpoints, out)?;
            }
            Command::Fault { kind, times, file, luck } => {
                self.add_fault(kind, *times, file.as_deref(), *luck)?;
            }
            Command::Heal => {
                disk.remove_rule(FaultIndex(0));
                disk.set_capacity(None);
            }
            Command::NewDisk => *disk = empty_disk(),
            Command::Room(bytes) => disk.set_capacity(Some(disk.bytes() + bytes)),
            Command::Damage { file, at } => {
                disk.change(disk.find(file)?, |bytes| bytes[*at] ^= 0xff);
            }
            Command::Rewrite { file, text } => {
                disk.change(disk.find(file)?, |bytes| {
                    *bytes = text.replace("\\n", "\n").into_bytes();
                });
            }
            Command::Lose { file } => drop(disk.lose_file(disk.find(file)?)),
            Command::Misname { from, to } => {
                let path = disk.find(from)?;
                let base = to.trim_end_matches(".log").parse()?;
                disk.rename(path, path.folder.file(FileName::Segment(Offset(base))))?;
                disk.sync_folder(path.folder)?;
            }
            _ => self.inspect(command, out)?,
        }
        Ok(())
    }
}

fn run_timestamp(ms: i64) -> Timestamp {
    Timestamp(Timestamp::RUN_START.0 + ms)
}

fn switch(is_on: bool) -> Switch {
    if is_on { Switch::On } else { Switch::Off }
}

fn clean(
    log: &mut PartitionLog,
    rules: CleanerRules,
    high_watermark: Offset,
    cx: &mut Context<'_>,
) -> Option<Progress> {
    let plan = log.cleaning_candidate(high_watermark.min(log.end_offset()), cx.wall(), cx)?;
    let mut cleaning = Cleaning::begin(plan, rules, log, cx);
    loop {
        match cleaning.step(log, cx) {
            Ok(Progress::Continues) => {}
            Ok(other) => return Some(other),
            Err(_) => return Some(Progress::Failed),
        }
    }
}

impl goldenscript::Runner for Runner {
    type Command = Command;

    fn run(&mut self, command: &Command, _: &goldenscript::Context) -> Outcome<String> {
        let mut output = String::new();
        let result = self.write(command, &mut output);
        for faulted in self.harness.disk.take_faulted() {
            let at = faulted.corrupted_at.map_or(String::new(), |at| format!(" at byte {at}"));
            writeln!(output, "disk: {:?} {}{at}", faulted.fault, faulted.file)?;
        }
        let mut out = String::new();
        write_facts(self.harness.facts(), self.shows_writes, &mut out)?;
        result?;
        Ok(out + &output)
    }
}

#[test]
fn log_golden_scripts() {
    run_all("log", || Runner::new(true));
}

#[test]
fn recovery_golden_scripts() {
    run_all("recovery", || Runner::new(true));
}

#[test]
fn retention_golden_scripts() {
    run_all("retention", || Runner::new(false));
}

#[test]
fn cleaner_golden_scripts() {
    run_all("cleaner", || Runner::new(false));
}
