//! The read-only commands of the replication scripts.

use std::fmt::Write as _;
use std::sync::Arc;

use tribunal::ids::{LeaderEpoch, Offset};
use tribunal::protocol::OffsetSpec;
use tribunal::replica::FetchOrigin;

use super::{ScriptRunner, fetch_partition};
use crate::golden::scripts::{Outcome, parse_broker};

impl ScriptRunner {
    /// Runs a read-only command and prints its result.
    pub(super) fn inspect(
        &mut self,
        command: &str,
        args: &mut goldenscript::ArgumentConsumer<'_>,
    ) -> Outcome<()> {
        match command {
            "low" => {
                let broker_id = parse_broker(args.next_pos())?;
                let lowest = self.brokers[&broker_id].replica.low_watermark(&self.members);
                let text = lowest.map_or_else(
                    |code| code.name().to_owned(),
                    |offset| format!("low watermark {offset}"),
                );
                writeln!(self.output, "{broker_id}: {text}")?;
            }
            "prefer" => {
                let (broker_id, offset) = (
                    parse_broker(args.next_pos())?,
                    Offset(args.next_pos().unwrap_or("0").parse()?),
                );
                let rack = Arc::new(args.next_pos().unwrap_or("").to_owned());
                let chosen = self.brokers[&broker_id].replica.preferred_read_replica(
                    &rack,
                    offset,
                    &self.members,
                );
                let text = chosen.map_or("reads here".to_owned(), |replica| {
                    format!("sends the reader to {replica}")
                });
                writeln!(self.output, "{broker_id}: {text}")?;
            }
            "read" => {
                let epoch = args.take_key("epoch").map(str::parse).transpose()?.map(LeaderEpoch);
                let (broker_id, offset) = (
                    parse_broker(args.next_pos())?,
                    Offset(args.next_pos().unwrap_or("0").parse()?),
                );
                let fetcher = if args.next_pos() == Some("near") {
                    FetchOrigin::ConsumerWithRack
                } else {
                    FetchOrigin::Consumer
                };
                let item = fetch_partition(offset, epoch, None, Offset(0));
                let found = self.with_broker(broker_id, |node, _, cx| {
                    node.replica.read(&item, fetcher, 1 << 20, cx)
                });
                let text = found.map_or_else(
                    |code| code.name().to_owned(),
                    |found| format!("{} batches, HW {}", found.batches.len(), found.high_watermark),
                );
                writeln!(self.output, "{broker_id}: {text}")?;
            }
            "waiting" => {
                let (broker_id, below) =
                    (parse_broker(args.next_pos())?, args.next_pos().unwrap_or("0").parse()?);
                let status =
                    match self.brokers[&broker_id].replica.check_enough_replicas(Offset(below)) {
                        None => "waits".to_owned(),
                        Some(Ok(isr)) => format!("acknowledged with maximal ISR {isr}"),
                        Some(Err(code)) => code.name().to_owned(),
                    };
                writeln!(self.output, "{broker_id}: {status}")?;
            }
            "list" => {
                let epoch = args.take_key("epoch").map(str::parse).transpose()?.map(LeaderEpoch);
                let broker_id = parse_broker(args.next_pos())?;
                let spec = if args.next_pos() == Some("earliest") {
                    OffsetSpec::Earliest
                } else {
                    OffsetSpec::Latest
                };
                let found = self.with_broker(broker_id, |node, _, cx| {
                    node.replica.list_offset(epoch, spec, cx)
                });
                let found = found.map_or_else(
                    |code| code.name().to_owned(),
                    |listed| format!("{}", listed.offset.unwrap()),
                );
                writeln!(self.output, "{broker_id}: {found}")?;
            }
            "ends" => {
                let (broker_id, requested) =
                    (parse_broker(args.next_pos())?, args.next_pos().unwrap_or("0").parse()?);
                let end = self.brokers[&broker_id].replica.end_of_epoch(LeaderEpoch(requested));
                let end = end.map_or("unknown".to_owned(), |end| {
                    format!("{} ends at {}", end.epoch, end.end_offset)
                });
                writeln!(self.output, "{broker_id}: {end}")?;
            }
            name => return Err(format!("unknown command {name}").into()),
        }
        Ok(())
    }
}
