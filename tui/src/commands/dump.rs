//! `tribunal dump` prints the files on a server's disk at a given step, like `kafka-dump-log.sh`.
//!
//! The command reruns the scenario until the end of the simulator turn that contains the step. The
//! disk of a stopped process can also be dumped.
//!
//! Kafka differs: `kafka-dump-log.sh` prints individual files. This command prints the entire
//! directory of a log and the checkpoints. The output also shows which bytes have not been synced,
//! which a tool outside the simulation cannot know.

use clap::Args;
use tribunal_console::fingerprint::FingerprintOption;
use tribunal_console::internal::{reference, replay};
use tribunal_console::output;
use tribunal_console::problem::{ExitVerdict, Problem};
use tribunal_console::source::{self, RecordedRun, ScenarioOptions};
use tribunal_core::ids::{PartitionIndex, ProcessId, Step, TopicPartition};
use tribunal_core::log::dump::{self, LogDump};
use tribunal_core::sim::disk::SimDisk;
use tribunal_core::sim::internal::world_in_recovery;
use tribunal_core::sim::world::World;
use tribunal_core::time::Instant;
use tribunal_core::trace::Names;
use tribunal_core::trial::{CheckMonitor, checks_for};
use tribunal_shell::dump as print;

/// Print the segments, batches, indexes and checkpoints on a server's disk at a given step.
#[derive(Args, Debug)]
pub(crate) struct Dump {
    #[command(flatten)]
    options: ScenarioOptions,
    #[command(flatten)]
    fingerprint: FingerprintOption,
    /// The step (`412`) or time (`1.284s`) at which to read the disk. The dump shows the disk after
    /// the process has finished handling the input of that step.
    #[arg(long, value_name = "STEP|TIME")]
    at: String,
    /// The log and the server, such as `orders-0@b2` or `__cluster_metadata-0@k1`. A server name
    /// alone, such as `b2`, lists all of its files.
    #[arg(long, value_name = "LOG@SERVER")]
    log: String,
}

/// The state of a server at a given step.
struct ServerState {
    world: World,
    server: ProcessId,
    names: Names,
    step: Step,
    at: Instant,
}

impl Dump {
    pub(crate) fn execute(&self) -> Result<ExitVerdict, Problem> {
        let (recorded, _) = replay(&reference(&self.options, &self.fingerprint))?;
        let step = source::resolve_exact_step(&recorded.trace, &self.at)?;
        let seed = recorded.trace.run().map_or(recorded.scenario.seed, |run| run.seed);
        let events = recorded.trace.events.iter().take_while(|event| event.step <= step);
        let mut names = Names::default();
        events.for_each(|event| names.observe(event));
        let (log, server) = self.target();
        let server = server_named(server, &names)?;
        let at = recorded.trace.event(step).map_or(Instant::ZERO, |event| event.at);
        let found = ServerState { world: world_at(&recorded, seed, step), server, names, step, at };
        let text = match log {
            Some(log) => print::log(
                &found.heading(),
                &self.find(log, &found)?,
                &found.directory_of(log),
                &found.names,
            ),
            None => print::disk(&found.heading(), server, found.disk(), &found.names),
        };
        output::print(&text)
    }

    /// Splits the `--log` argument into an optional log name and a server name.
    fn target(&self) -> (Option<&str>, &str) {
        match self.log.split_once('@') {
            Some((log, server)) => (Some(log), server),
            None => (None, &self.log),
        }
    }

    fn find(&self, log: &str, state: &ServerState) -> Result<LogDump, Problem> {
        let disk = state.disk();
        let available: Vec<_> = dump::directories(disk)
            .into_iter()
            .flat_map(|directory| dump::dump_directory(directory, disk).logs)
            .map(|partition| state.names.partition(partition))
            .collect();
        let help = match available.as_slice() {
            [] => "the server's disk is empty".to_owned(),
            available => format!("available logs: {}", available.join(", ")),
        };
        let missing = |reason: String| Problem::with_help(reason, help.clone());
        let partition = partition_named(log, &state.names);
        let partition = partition.ok_or_else(|| {
            missing(format!("at step {}, partition `{log}` does not exist", state.step.0))
        })?;
        let server = state.names.process(state.server).into_owned();
        dump::dump_log(partition, disk).ok_or_else(|| {
            missing(format!("at step {}, {server} has no log for {log}", state.step.0))
        })
    }
}

impl ServerState {
    fn disk(&self) -> &SimDisk {
        self.world.disk(self.server)
    }

    fn heading(&self) -> String {
        let server = self.names.process(self.server);
        let state = if self.world.node(self.server).is_some() { "is up" } else { "is down" };
        format!("{server} at step {} ({}) {state}", self.step.0, self.at)
    }

    fn directory_of(&self, log: &str) -> Vec<dump::DirectoryDump> {
        let partition = partition_named(log, &self.names);
        let disk = self.disk();
        let all = dump::directories(disk)
            .into_iter()
            .map(|directory| dump::dump_directory(directory, disk));
        all.filter(|directory| directory.logs.iter().any(|log| Some(*log) == partition)).collect()
    }
}

/// Runs the scenario until the simulator has finished handling the input that produced `step`.
/// Prints a note if the run diverges from the recorded run.
fn world_at(recorded: &RecordedRun, seed: u64, step: Step) -> World {
    let mut world = World::new(&recorded.scenario, seed, &[], true);
    let mut difference = None;
    while world.next_step() <= step {
        let Some(mut turn) = world.begin() else { break };
        // The target step may be an event that the simulator itself emitted before it delivered the
        // next input to a process.
        if world.next_step() > step {
            break;
        }
        world.step(&mut turn);
        world.end(turn);
        world.drain(&mut |event, _| {
            // Ignore the first event, because it contains the scenario text, which may have been
            // extended since the run started.
            if difference.is_none()
                && event.step > Step(0)
                && recorded.trace.event(event.step) != Some(event)
            {
                difference = Some(event.step);
            }
        });
    }
    if let Some(step) = difference {
        output::note(&format!(
            "note: this dump comes from a rerun of the scenario that omits the requests of \
             external clients. The rerun differs from the recorded run from step {} onward",
            step.0
        ));
    } else if world.next_step() <= step {
        let mut checks = checks_for(&recorded.scenario.for_seed(seed));
        return world_in_recovery(
            &recorded.scenario,
            seed,
            step,
            &mut CheckMonitor::new(&mut checks),
        )
        .unwrap_or(world);
    }
    world
}

/// Looks up a server by name. Returns an error if no such process exists or if the process has no
/// disk.
fn server_named(name: &str, names: &Names) -> Result<ProcessId, Problem> {
    let is_server = |id: ProcessId| matches!(id, ProcessId::Broker(_) | ProcessId::Controller(_));
    let servers: Vec<_> =
        names.processes().filter(|(id, _)| is_server(*id)).map(|(_, name)| name).collect();
    let help = format!("available servers: {}", servers.join(", "));
    match names.processes().find(|(_, candidate)| *candidate == name) {
        Some((id, _)) if is_server(id) => Ok(id),
        Some(_) => Err(Problem::with_help(
            format!("`{name}` has no disk: only brokers and controllers have disks"),
            help,
        )),
        None if partition_named(name, names).is_some() => {
            let server = servers.first().copied().unwrap_or("b1");
            let help =
                format!("add the server that hosts the replica, as in `{name}@{server}`; {help}");
            Err(Problem::with_help(format!("`{name}` is a partition, not a server"), help))
        }
        None => Err(Problem::with_help(format!("unknown server `{name}`"), help)),
    }
}

/// Parses a partition name such as `orders-0` or `__cluster_metadata-0`.
fn partition_named(log: &str, names: &Names) -> Option<TopicPartition> {
    if log == TopicPartition::METADATA.to_string() {
        return Some(TopicPartition::METADATA);
    }
    let (topic, index) = log.rsplit_once('-')?;
    let index = PartitionIndex(index.parse().ok()?);
    let id = names.topics().find(|(_, name)| *name == topic).map(|(id, _)| id)?;
    Some(TopicPartition::new(id, index))
}
