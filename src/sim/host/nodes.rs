//! Runs each process as a madsim node whose task owns the state machine, so that no in-memory state
//! can survive a crash.
//!
//! A crash kills the node, which drops the task and its state machine. madsim drops a killed task
//! only when the task is next scheduled, so the host waits until the task has been dropped. A
//! restart builds a new state machine from the contents of the disk.
//!
//! Invariant: at most one task is runnable at any time, so madsim's randomized scheduling has no
//! effect.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use madsim::runtime::{Handle, NodeHandle, Runtime};

use super::mailbox::Mailbox;
use super::sender::EventSender;
use super::{HostKind, RunOptions, RunSummary, summary};
use crate::process::ProcessIndex;
use crate::world::{ProcessChange, Turn, World};
use tribunal_scenario::Scenario;

/// The state that the host shares with the tasks of its nodes.
struct NodeHostState {
    world: Mutex<World>,
    /// For each process, the mailbox that delivers the next [`Turn`] to the process's task.
    turns: Vec<Mailbox<Turn>>,
    /// The mailbox through which a task returns its completed [`Turn`].
    finished: Mailbox<Turn>,
    /// Signals that a task was dropped.
    dropped: Mailbox<()>,
}

impl NodeHostState {
    fn world(&self) -> MutexGuard<'_, World> {
        self.world.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn turn_mailbox(&self, index: ProcessIndex) -> &Mailbox<Turn> {
        self.turns.get(index.as_usize()).expect("every process has a mailbox")
    }
}

/// Notifies the host when the owning task is dropped.
struct TaskGuard(Arc<NodeHostState>);

impl Drop for TaskGuard {
    fn drop(&mut self) {
        self.0.dropped.put(());
    }
}

/// Runs a scenario on the current thread, which must be newly spawned.
pub(super) fn run(scenario: &Scenario, options: &RunOptions, events: EventSender) -> RunSummary {
    let runtime = Runtime::with_seed_and_config(options.madsim_seed, madsim::Config::default());
    let world = World::new(scenario, options.seed, &options.pins, false);
    runtime.block_on(run_turns(world, events))
}

async fn run_turns(world: World, mut events: EventSender) -> RunSummary {
    let count = world.process_count();
    let turns = (0..count).map(|_| Mailbox::default()).collect();
    let shared = Arc::new(NodeHostState {
        world: Mutex::new(world),
        turns,
        finished: Mailbox::default(),
        dropped: Mailbox::default(),
    });
    let mut nodes = vec![None; count];
    let mut madsim_now = tribunal_model::time::Instant::ZERO;
    loop {
        // Release the lock before each `await`, because the process's task locks the simulation to
        // run its step.
        let (turn, changes, now) = {
            let mut world = shared.world();
            let turn = world.begin();
            events.collect(&mut world);
            (turn, world.take_process_changes(), world.now())
        };
        madsim::time::advance(Duration::from_micros(now.since(madsim_now).0));
        madsim_now = now;
        // Start and kill the madsim nodes first, because the next input may be for a process that
        // has just started.
        sync_nodes(&shared, &mut nodes, changes).await;
        let Some(turn) = turn else { break };
        shared.turn_mailbox(turn.process_index()).put(turn);
        let turn = shared.finished.take().await;
        let changes = {
            let mut world = shared.world();
            world.end(turn);
            events.collect(&mut world);
            world.take_process_changes()
        };
        sync_nodes(&shared, &mut nodes, changes).await;
    }
    events.flush();
    summary(&shared.world(), HostKind::Nodes)
}

/// Starts and kills madsim nodes to mirror the processes that the simulation has started and
/// stopped.
async fn sync_nodes(
    shared: &Arc<NodeHostState>,
    nodes: &mut [Option<NodeHandle>],
    changes: Vec<ProcessChange>,
) {
    for change in changes {
        match change {
            ProcessChange::Started(index) => {
                let node = nodes.get_mut(index.as_usize()).expect("every process has a node");
                match node {
                    Some(node) => Handle::current().restart(node.id()),
                    None => *node = Some(build(shared, index)),
                }
            }
            ProcessChange::Ended(index) => {
                let node = nodes
                    .get(index.as_usize())
                    .and_then(Option::as_ref)
                    .expect("only a started node can be killed");
                Handle::current().kill(node.id());
                // The next incarnation must not start until the old state machine has been dropped.
                shared.dropped.take().await;
            }
        }
    }
}

fn build(shared: &Arc<NodeHostState>, index: ProcessIndex) -> NodeHandle {
    let shared = Arc::clone(shared);
    let name = shared
        .world()
        .processes()
        .nth(index.as_usize())
        .map(|(id, _)| id.to_string())
        .unwrap_or_default();
    Handle::current()
        .create_node()
        .name(name)
        .init(move || run_process(Arc::clone(&shared), index))
        .build()
}

/// Runs one incarnation of a process. The state machine lives exactly as long as this task.
async fn run_process(shared: Arc<NodeHostState>, index: ProcessIndex) {
    // Declare the guard before the state machine, so that the guard is dropped last.
    let _guard = TaskGuard(Arc::clone(&shared));
    let mut machine = shared.world().build(index);
    loop {
        let mut turn = shared.turn_mailbox(index).take().await;
        shared.world().step_with(&mut machine, &mut turn);
        shared.finished.put(turn);
    }
}
