//! The commands that all server scripts share, and the parsers for common argument types.

use std::str::FromStr;

use goldenscript::Command;
use tribunal::context::{Command as Order, Input};
use tribunal::ids::{BrokerId, ProcessId};
use tribunal::time::Duration;

use crate::golden::scripts::Outcome;
use tribunal_tests::cluster::ClusterNode;
use tribunal_tests::{Cluster, TestDisk};

/// A process argument, such as `b1` for a broker or `k1` for a controller.
#[derive(Clone, Copy)]
pub struct Process(pub ProcessId);

impl FromStr for Process {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let number = |rest: &str| rest.parse().map_err(|_| format!("{text} is no server"));
        match text.split_at_checked(1) {
            Some(("b", rest)) => Ok(Self(ProcessId::Broker(BrokerId(number(rest)?)))),
            Some(("k", rest)) => Ok(Self(ProcessId::Controller(number(rest)?))),
            _ => Err(format!("{text} is no server: b1 is a broker, k1 a controller")),
        }
    }
}

/// A duration argument, such as `20ms` or `2s`.
#[derive(Clone, Copy)]
pub struct DurationArg(pub Duration);

impl FromStr for DurationArg {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let span = match text.strip_suffix("ms") {
            Some(ms) => ms.parse().map(Duration::from_millis),
            None => text.strip_suffix('s').unwrap_or_default().parse().map(Duration::from_secs),
        };
        span.map(Self).map_err(|_| format!("{text} is no span of time, as 20ms or 2s"))
    }
}

/// A command that applies to any cluster.
#[derive(goldenscript::Command)]
pub enum ClusterCommand {
    /// Starts or restarts servers.
    Start(Vec<Process>),
    /// Kills servers.
    Kill(Vec<Process>),
    /// Cuts the power to servers, so that only synced data survives.
    PowerOff(Vec<Process>),
    /// Asks a server to shut down gracefully.
    ShutDown(Process),
    /// Partitions one server from the other listed servers.
    Cut { one: Process, others: Vec<Process> },
    /// Heals all network partitions.
    Heal,
    /// Advances time.
    Wait(DurationArg),
    /// A command that is specific to the script's directory.
    #[command(other)]
    Other(Command),
}

impl ClusterCommand {
    /// Runs the command if all script runners share it. Otherwise, returns the command for the
    /// caller to handle.
    pub fn run<M: ClusterNode>(
        command: &Command,
        cluster: &mut Cluster<M>,
    ) -> Outcome<Option<Command>> {
        match Self::try_from(command)? {
            Self::Start(servers) => servers.into_iter().for_each(|Process(id)| cluster.start(id)),
            Self::Kill(servers) => servers.into_iter().for_each(|Process(id)| cluster.crash(id)),
            Self::PowerOff(servers) => {
                for Process(id) in servers {
                    cluster.crash(id);
                    cluster.disk(id).lose_power_keeping(|_| 0);
                }
            }
            Self::ShutDown(Process(id)) => {
                cluster.deliver_input(id, Input::Command(Order::ShutDown));
            }
            Self::Cut { one, others } => {
                others.into_iter().for_each(|other| cluster.partition_link(one.0, other.0));
            }
            Self::Heal => cluster.heal(),
            Self::Wait(DurationArg(span)) => cluster.run(span),
            Self::Other(command) => return Ok(Some(command)),
        }
        Ok(None)
    }
}
