//! Runs golden scripts about the background tasks and checkpoint files that one broker, b1,
//! maintains for its logs.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use goldenscript::{ArgumentConsumer, Command};
use tribunal::context::DiskView;
use tribunal::event::{Acks, Fact, LogFact};
use tribunal::ids::{BrokerId, PartitionIndex, ProcessId, TopicPartition};
use tribunal::record::BatchBuilder;
use tribunal::time::{Duration, Timestamp};
use tribunal_tests::fixtures::produce_request;
use tribunal_tests::{Cluster, TestDisk};

use super::PARTITION;
use crate::golden::cluster_print::format_response;
use crate::golden::commands::ClusterCommand;
use crate::golden::controller_requests::{self, ControllerView};
use crate::golden::log_print::names;
use crate::golden::scripts::{Outcome, run_all};

const BROKER: ProcessId = ProcessId::Broker(BrokerId(1));
const CONTROLLER: ProcessId = ProcessId::Controller(1);

struct Runner {
    cluster: Cluster,
}

impl Runner {
    fn new() -> Self {
        let mut cluster = Cluster::new();
        cluster.halts = Some(Vec::new());
        cluster.start_all(1);
        cluster.run(Duration::from_millis(500));
        Self { cluster }
    }

    /// Produces batches with distinct keys. Each batch fills most of a 1,024-byte segment.
    fn fill(&mut self, args: &mut ArgumentConsumer<'_>) -> Outcome<()> {
        let index = args.take_key("partition").unwrap_or("0").parse()?;
        let partition = TopicPartition { partition: PartitionIndex(index), ..PARTITION };
        let count: u32 = args.next_pos().ok_or("expected a number of batches")?.parse()?;
        for key in 0..count {
            let mut builder = BatchBuilder::new(Timestamp::RUN_START);
            builder.append(Timestamp::RUN_START, Some(&key.to_be_bytes()), Some(&[0; 600]), &[]);
            let request = produce_request(partition, builder.build(), Acks::Leader, Duration::ZERO);
            self.cluster.send_request(BROKER, request);
        }
        self.cluster.run(Duration::from_millis(5));
        Ok(())
    }

    fn run_command(&mut self, command: &Command, out: &mut String) -> Outcome<()> {
        let mut args = command.consume_args();
        let disk = self.cluster.disk(BROKER);
        match command.name.as_str() {
            "fill" => self.fill(&mut args)?,
            "names" => names(disk, args.next_pos().unwrap_or_default(), out)?,
            "show" => {
                let file = disk.find(args.next_pos().ok_or("expected a file name")?)?;
                out.push_str(std::str::from_utf8(&disk.content(file).unwrap_or_default())?);
            }
            name => {
                let controller = self.cluster.node(CONTROLLER).and_then(|node| node.controller());
                let image = controller.ok_or("the controller is not running")?.image();
                let view = ControllerView { epochs: &BTreeMap::new(), image };
                let (_, request) = controller_requests::request(name, &mut args, &view)?
                    .ok_or_else(|| format!("unknown command {name}"))?;
                self.cluster.send_request(BROKER, request);
                self.cluster.run(Duration::from_millis(200));
            }
        }
        args.reject_next()?;
        Ok(())
    }
}

impl goldenscript::Runner for Runner {
    type Command = Command;

    fn run(&mut self, command: &Command, _: &goldenscript::Context) -> Outcome<String> {
        let (mut out, seen) = (String::new(), self.cluster.events.len());
        if let Some(command) = ClusterCommand::run(command, &mut self.cluster)? {
            self.run_command(&command, &mut out)?;
        }
        for event in self.cluster.events.iter().skip(seen) {
            match &event.fact {
                Fact::Log(LogFact::CleaningFinished { partition, end, .. }) => {
                    writeln!(out, "cleaned {partition} up to {end}")?;
                }
                Fact::Log(LogFact::LogRecovered { recovery })
                    if recovery.partition == PARTITION =>
                {
                    let kind = if recovery.was_clean { "a clean" } else { "an unclean" };
                    writeln!(out, "loaded {PARTITION} after {kind} shutdown")?;
                }
                _ => {}
            }
        }
        for received in self.cluster.responses.drain(..) {
            writeln!(out, "{}", format_response(&received.response))?;
        }
        Ok(out)
    }
}

#[test]
fn log_broker_golden_scripts() {
    run_all("log_broker", Runner::new);
}
