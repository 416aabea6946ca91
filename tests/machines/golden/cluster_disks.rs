//! Disk commands in cluster scripts. A disk command applies to b1 unless it names another broker.

use std::fmt::Write as _;

use goldenscript::ArgumentConsumer;
use tribunal::context::DiskView;
use tribunal::event::{DiskFault, FaultIndex};
use tribunal::files::DirectoryPath;
use tribunal::ids::{BrokerId, LogDirectory, ProcessId};
use tribunal::sim::disk::{DiskRule, RuleScope};
use tribunal::time::Duration;
use tribunal_tests::TestDisk;

use crate::golden::cluster::World;
use crate::golden::groups::parse_partition;
use crate::golden::scripts::Outcome;

/// Runs a disk command. Returns false if the command is not recognized.
pub fn run(
    world: &mut World,
    name: &str,
    server: Option<ProcessId>,
    args: &mut ArgumentConsumer<'_>,
) -> Outcome<bool> {
    let server = server.unwrap_or(ProcessId::Broker(BrokerId(1)));
    match name {
        "fault" => {
            let kind = match args.next_pos().unwrap_or_default() {
                "write-fails" => DiskFault::WriteFailed,
                "sync-fails" => DiskFault::SyncFailed,
                "read-fails" => DiskFault::ReadFailed,
                other => return Err(format!("no such fault: {other}").into()),
            };
            let directory = args.next_pos().ok_or("in which directory?")?.parse()?;
            let scope = Some(RuleScope::Directory(LogDirectory(directory)));
            let left = args.take_key("times").map(str::parse).transpose()?;
            let rule = DiskRule {
                kind,
                only: scope,
                left,
                id: FaultIndex(0),
                luck: 3,
                stall: Duration::ZERO,
            };
            world.cluster.disk(server).add_rule(rule);
        }
        "fail_disk" => world.cluster.disk(server).set_failing(true),
        "room" => {
            let disk = world.cluster.disk(server);
            let free_bytes: u64 = args.next_pos().ok_or("how many bytes?")?.parse()?;
            let used = disk.bytes();
            disk.set_capacity(Some(used + free_bytes));
        }
        "heal_disk" => {
            let disk = world.cluster.disk(server);
            disk.remove_rule(FaultIndex(0));
            disk.set_capacity(None);
        }
        "restart" => {
            world.cluster.crash(server);
            if args.take_key("power") == Some("off") {
                world.cluster.disk(server).lose_power_keeping(|_| 0);
            }
            // wait until the controller has fenced the previous incarnation
            world.cluster.run(Duration::from_millis(1_500));
            world.cluster.start(server);
            world.cluster.run(Duration::from_millis(1_500));
        }
        "folders" => {
            for log_dir in DiskView::folders(world.cluster.disk(server)) {
                writeln!(world.output, "{log_dir}")?;
            }
        }
        "find_file" => {
            let name = args.next_pos().ok_or("expected a file name")?;
            for (path, _) in world.cluster.disk(server).list_all() {
                if path.name.to_string() == name {
                    writeln!(world.output, "{path}")?;
                }
            }
        }
        "lose_segment" => {
            let target =
                world.partition(&parse_partition(args.next_pos().ok_or("of which partition?")?));
            let disk = world.cluster.disk(server);
            let mut directories = DiskView::folders(disk).into_iter();
            let log_dir = directories.find(
                |log_dir| matches!(log_dir, DirectoryPath::Log(_, other) if *other == target),
            );
            let log_dir = log_dir.ok_or("no such log")?;
            let names = DiskView::files(disk, log_dir)
                .into_iter()
                .filter(|name| name.segment_base().is_some());
            let name = names.rev().nth(1).ok_or("it has one segment")?;
            disk.lose_file(log_dir.file(name)).ok_or("gone")?;
            writeln!(world.output, "lost {}", log_dir.file(name))?;
        }
        _ => return Ok(false),
    }
    Ok(true)
}
