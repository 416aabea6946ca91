//! The read-only commands of the replication scripts.

use std::fmt::Write as _;
use std::sync::Arc;

use tribunal::ids::{LeaderEpoch, Offset};
use tribunal::protocol::OffsetSpec;
use tribunal::replica::Reader;

use super::{Stage, item};
use crate::golden::scripts::{Outcome, broker_of};

impl Stage {
    /// Runs a read-only command and prints its result.
    pub(super) fn look(&mut self, command: &str, args: &mut goldenscript::ArgumentConsumer<'_>) -> Outcome<()> {
        match command {
            "low" => {
                let who = broker_of(args.next_pos())?;
                let lowest = self.brokers[&who].replica.low_watermark(&self.members);
                let reply = lowest.map_or_else(|code| code.name().to_owned(), |offset| format!("low watermark {offset}"));
                writeln!(self.output, "{who}: {reply}")?;
            }
            "prefer" => {
                let (who, offset) = (broker_of(args.next_pos())?, Offset(args.next_pos().unwrap_or("0").parse()?));
                let rack = Arc::new(args.next_pos().unwrap_or("").to_owned());
                let chosen = self.brokers[&who].replica.preferred_read_replica(&rack, offset, &self.members);
                let reply = chosen.map_or("reads here".to_owned(), |replica| format!("sends the reader to {replica}"));
                writeln!(self.output, "{who}: {reply}")?;
            }
            "read" => {
                let epoch = args.take_key("epoch").map(str::parse).transpose()?.map(LeaderEpoch);
                let (who, offset) = (broker_of(args.next_pos())?, Offset(args.next_pos().unwrap_or("0").parse()?));
                let reader = if args.next_pos() == Some("near") { Reader::ConsumerWithRack } else { Reader::Consumer };
                let item = item(offset, epoch, None, Offset(0));
                let found = self.turn(who, |seat, _, cx| seat.replica.read(&item, reader, 1 << 20, cx));
                let reply = found.map_or_else(
                    |code| code.name().to_owned(),
                    |found| format!("{} batches, HW {}", found.batches.len(), found.high_watermark),
                );
                writeln!(self.output, "{who}: {reply}")?;
            }
            "waiting" => {
                let (who, below) = (broker_of(args.next_pos())?, args.next_pos().unwrap_or("0").parse()?);
                let seen = match self.brokers[&who].replica.commitment(Offset(below)) {
                    None => "waits".to_owned(),
                    Some(Ok(isr)) => format!("acknowledged with maximal ISR {isr}"),
                    Some(Err(code)) => code.name().to_owned(),
                };
                writeln!(self.output, "{who}: {seen}")?;
            }
            "list" => {
                let epoch = args.take_key("epoch").map(str::parse).transpose()?.map(LeaderEpoch);
                let who = broker_of(args.next_pos())?;
                let spec = if args.next_pos() == Some("earliest") { OffsetSpec::Earliest } else { OffsetSpec::Latest };
                let found = self.turn(who, |seat, _, cx| seat.replica.list_offset(epoch, spec, cx));
                let found = found.map_or_else(|code| code.name().to_owned(), |listed| format!("{}", listed.offset.unwrap()));
                writeln!(self.output, "{who}: {found}")?;
            }
            "ends" => {
                let (who, requested) = (broker_of(args.next_pos())?, args.next_pos().unwrap_or("0").parse()?);
                let end = self.brokers[&who].replica.end_of_epoch(LeaderEpoch(requested));
                let end = end.map_or("unknown".to_owned(), |end| format!("{} ends at {}", end.epoch, end.end_offset));
                writeln!(self.output, "{who}: {end}")?;
            }
            name => return Err(format!("unknown command {name}").into()),
        }
        Ok(())
    }
}
