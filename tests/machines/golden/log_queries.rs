//! The read-only commands of the log scripts.

use std::fmt::Write as _;

use tribunal::context::DiskView;
use tribunal::ids::{LeaderEpoch, Offset};
use tribunal::log::PartitionLog;
use tribunal::record::RecordBatch;
use tribunal_tests::TestDisk;

use super::{Command, Runner, run_timestamp};
use crate::golden::log_print::{batch_line, dump, files, names, segments, since_start};
use crate::golden::scripts::Outcome;

impl Runner {
    /// Runs the read-only commands.
    pub(super) fn inspect(&mut self, command: &Command, out: &mut String) -> Outcome<()> {
        match command {
            Command::Read { from, end, max_bytes } => {
                let from = from.map_or(self.log()?.start_offset(), Offset);
                let (end, max_bytes) =
                    (Offset(end.unwrap_or(u64::MAX)), max_bytes.unwrap_or(u32::MAX));
                let read = self.with_log(out, |log, cx| log.read(from, end, max_bytes, cx))?;
                if read.as_ref().is_some_and(Vec::is_empty) {
                    writeln!(out, "nothing")?;
                }
                for bytes in read.unwrap_or_default() {
                    match RecordBatch::decode(bytes) {
                        Ok(batch) => writeln!(out, "{}", batch_line(&batch))?,
                        Err(reason) => writeln!(out, "damaged: {reason}")?,
                    }
                }
            }
            Command::Copy(from) => self.copy(*from, out)?,
            Command::State => {
                let state: Vec<String> =
                    self.state()?.iter().map(|(key, value)| format!("{key}/{value}")).collect();
                writeln!(out, "{}", state.join(" "))?;
            }
            Command::Since(ms) => match self
                .with_log(out, |log, cx| log.offset_for_timestamp(run_timestamp(*ms), cx))?
                .flatten()
            {
                Some((offset, time, epoch)) => {
                    writeln!(out, "offset {offset}, {}, {epoch}", since_start(time))?;
                }
                None => writeln!(out, "none")?,
            },
            Command::EndOfEpoch(epoch) => {
                match self.log()?.end_offset_for_epoch(LeaderEpoch(*epoch)) {
                    Some((epoch, end)) => writeln!(out, "{epoch} ends at {end}")?,
                    None => writeln!(out, "unknown")?,
                }
            }
            Command::Stable(high_watermark) => {
                let log = self.log()?;
                let stable = log.last_stable_offset(Offset(*high_watermark));
                let aborted = log.aborted_transactions(log.start_offset(), stable);
                let aborted: Vec<String> = aborted
                    .iter()
                    .map(|(producer, first)| format!("{producer} from {first}"))
                    .collect();
                writeln!(out, "stable up to {stable}, aborted [{}]", aborted.join(", "))?;
            }
            Command::Show { file } => {
                let path = self.harness.disk.find(file)?;
                out.push_str(std::str::from_utf8(&self.harness.disk.content(path).ok_or("gone")?)?);
            }
            Command::Offsets => offsets(self.log()?, out)?,
            Command::Epochs => epochs(self.log()?, out)?,
            Command::Producers => producers(self.log()?, out)?,
            Command::Names(part) => names(&self.harness.disk, part, out)?,
            Command::Dump => dump(&self.harness.disk, out)?,
            Command::Files => files(&self.harness.disk, out)?,
            Command::Segments => *out += &segments(&self.harness.disk),
            _ => unreachable!("every command is handled by one of these functions"),
        }
        Ok(())
    }
}

fn offsets(log: &PartitionLog, out: &mut String) -> std::fmt::Result {
    let (start, end, flushed) = (log.start_offset(), log.end_offset(), log.flushed_offset());
    let largest = log.largest_timestamp().map_or("none".to_owned(), since_start);
    writeln!(out, "log {start}..{end}, recovery point {flushed}, largest timestamp {largest}")
}

fn epochs(log: &PartitionLog, out: &mut String) -> std::fmt::Result {
    let entries = log.epochs().entries().iter();
    let entries: Vec<_> = entries.map(|it| format!("{} at {}", it.epoch, it.start)).collect();
    writeln!(out, "leader epochs [{}]", entries.join(", "))
}

fn producers(log: &PartitionLog, out: &mut String) -> std::fmt::Result {
    let producers = log.describe_producers();
    if producers.is_empty() {
        writeln!(out, "no producers")?;
    }
    for state in producers {
        let (id, epoch) = (state.producer.id.0, state.producer.epoch.0);
        let sequence = state.last_sequence.map_or("none".to_owned(), |last| last.0.to_string());
        let time = since_start(state.last_timestamp);
        write!(out, "producer {id}@e{epoch}: last sequence {sequence}, last timestamp {time}")?;
        if let Some(first) = state.open_since {
            write!(out, ", transaction open since {first}")?;
        }
        writeln!(out)?;
    }
    Ok(())
}
