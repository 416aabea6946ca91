//! Runs a served cluster on a dedicated thread, which executes jobs for the main thread between
//! simulation steps. A command that waits in one cluster therefore does not block the other
//! cluster's clients.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the two clusters run concurrently in wall-clock time"
)]

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel, sync_channel};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;

use tribunal_console::problem::Problem;
use tribunal_core::event::FaultIndex;
use tribunal_core::scenario::Scenario;
use tribunal_core::time::Instant;
use tribunal_serve::{Host, OpenCluster, RemoteCluster, WakeHandle};

use crate::served::session::ServedSession;

/// The state of a cluster, owned by the cluster's thread.
pub trait ClusterState: 'static {
    fn session(&mut self) -> &mut ServedSession;
}

impl ClusterState for ServedSession {
    fn session(&mut self) -> &mut ServedSession {
        self
    }
}

/// A job for a cluster's thread. Sending `None` stops the thread.
type Job<S> = Option<Box<dyn FnOnce(&mut S) + Send>>;

/// A wall-clock instant and the corresponding simulated time.
type ClockReading = (std::time::Instant, Instant);

/// The queue through which jobs are sent to a cluster's thread.
struct JobQueue<S> {
    jobs: Sender<Job<S>>,
    /// The handle that wakes the thread. The handle is set once the cluster's brokers are
    /// listening.
    caller: OnceLock<WakeHandle>,
}

impl<S> JobQueue<S> {
    fn push(&self, job: Job<S>) {
        // If the thread has exited, the caller finds out when it waits for the result.
        let _ = self.jobs.send(job);
        self.caller.get().into_iter().for_each(WakeHandle::wake);
    }
}

/// One cluster's end of the link between two clusters.
pub struct LinkEnd {
    name: String,
    other: String,
    is_link_used: Arc<AtomicBool>,
    on_fault: Box<dyn Fn(FaultIndex) + Send>,
    clocks: (Sender<ClockReading>, Receiver<ClockReading>),
}

impl LinkEnd {
    /// Waits until the other cluster has also started, and then links `host` to it. `now` is this
    /// cluster's simulated time.
    pub fn connect(self, host: &mut Host, now: Instant) {
        let Self { name, other, is_link_used, on_fault, clocks: (sender, receiver) } = self;
        let local = (std::time::Instant::now(), now);
        // If the other cluster failed to start, it sends nothing, and the command exits with that
        // cluster's error.
        let _ = sender.send(local);
        let remote = receiver.recv().unwrap_or(local);
        host.join(
            &name,
            RemoteCluster { name: other, is_crossed: is_link_used, on_fault },
            (local.0.max(remote.0), local.1.max(remote.1)),
        );
    }
}

pub struct ClusterThread<S> {
    pub name: String,
    pub opened: OpenCluster,
    /// Whether an application has used the link in either direction. Both clusters share this flag.
    is_link_used: Arc<AtomicBool>,
    is_stopped: Arc<AtomicBool>,
    /// Stops the thread when the cluster is dropped.
    worker: Worker<S>,
}

struct Worker<S> {
    queue: Arc<JobQueue<S>>,
    thread: Option<JoinHandle<()>>,
}

impl<S> Drop for Worker<S> {
    fn drop(&mut self) {
        self.queue.push(None);
        // If the thread panicked, it has already printed the panic message.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

/// Starts both clusters. Each function in `starts` runs on its cluster's thread, because a session
/// cannot move between threads.
///
/// Returns the error of the first cluster that fails to start.
pub fn start_both<S: ClusterState, F>(
    pair: &[Scenario; 2],
    starts: [F; 2],
) -> Result<[ClusterThread<S>; 2], Problem>
where
    F: FnOnce(LinkEnd) -> Result<(S, OpenCluster), Problem> + Send + 'static,
{
    let ([west, east], [start_west, start_east]) = (pair, starts);
    let [(west_queue, west_jobs), (east_queue, east_jobs)] =
        [channel(), channel()].map(|(jobs, receiver)| {
            (Arc::new(JobQueue::<S> { jobs, caller: OnceLock::new() }), receiver)
        });
    let ((to_east, from_west), (to_west, from_east)) = (channel(), channel());
    let is_link_used = Arc::<AtomicBool>::default();
    let end = |local: &Scenario, other: &Scenario, queue: &Arc<JobQueue<S>>, clocks| LinkEnd {
        name: local.name.clone(),
        other: other.name.clone(),
        is_link_used: Arc::clone(&is_link_used),
        on_fault: forward_faults(local, Arc::clone(queue)),
        clocks,
    };
    let (west_end, east_end) = (
        end(west, east, &east_queue, (to_east, from_east)),
        end(east, west, &west_queue, (to_west, from_west)),
    );
    let west = spawn(west_end, start_west, west_queue, west_jobs);
    let east = spawn(east_end, start_east, east_queue, east_jobs);
    Ok([west()?, east()?])
}

/// Returns a callback that forwards inter-cluster link faults. When such a fault fires in this
/// cluster, the callback injects the same fault into the other cluster.
fn forward_faults<S: ClusterState>(
    scenario: &Scenario,
    other: Arc<JobQueue<S>>,
) -> Box<dyn Fn(FaultIndex) + Send> {
    let faults = scenario.link_faults();
    Box::new(move |fault| {
        if let Some(keys) = faults.get(&fault).cloned() {
            // The fault definition was parsed successfully for this cluster. Each cluster knows the
            // other's name, so the definition is valid in both clusters.
            other.push(Some(Box::new(move |state: &mut S| {
                drop(state.session().live().inject(keys, false));
            })));
        }
    })
}

/// Spawns a cluster's thread. Returns a function that waits until the brokers are listening.
fn spawn<S: ClusterState, F>(
    end: LinkEnd,
    start: F,
    queue: Arc<JobQueue<S>>,
    jobs: Receiver<Job<S>>,
) -> impl FnOnce() -> Result<ClusterThread<S>, Problem>
where
    F: FnOnce(LinkEnd) -> Result<(S, OpenCluster), Problem> + Send + 'static,
{
    let (name, is_link_used, is_stopped) =
        (end.name.clone(), Arc::clone(&end.is_link_used), Arc::<AtomicBool>::default());
    let (ready, started) = sync_channel(1);
    let (thread_queue, has_ended) = (Arc::clone(&queue), Arc::clone(&is_stopped));
    let thread = std::thread::spawn(move || match start(end) {
        Ok((state, opened)) => {
            let caller = thread_queue.caller.get_or_init(|| opened.caller.clone());
            let _ = ready.send(Ok(opened));
            run(state, caller, &jobs, &has_ended);
        }
        Err(problem) => drop(ready.send(Err(problem))),
    });
    let worker = Worker { queue, thread: Some(thread) };
    move || {
        let opened = started
            .recv()
            .map_err(|_| Problem::new(format!("cluster {name} stopped during startup")))??;
        Ok(ClusterThread { name, opened, is_link_used, is_stopped, worker })
    }
}

fn run<S: ClusterState>(
    mut state: S,
    caller: &WakeHandle,
    jobs: &Receiver<Job<S>>,
    is_stopped: &AtomicBool,
) {
    while !state.session().live().is_over() {
        caller.clear_wakeup();
        for job in jobs.try_iter() {
            let Some(job) = job else { return };
            job(&mut state);
        }
        state.session().serve_clients();
    }
    is_stopped.store(true, Ordering::Relaxed);
    // Keep executing jobs, so that the cluster can still report why it stopped and save its
    // session.
    jobs.iter().map_while(|job| job).for_each(|job| job(&mut state));
}

impl<S> ClusterThread<S> {
    /// Executes `job` on the cluster's thread and waits for the result. Returns an error if the
    /// thread has exited.
    pub fn call<R: Send + 'static>(
        &self,
        job: impl FnOnce(&mut S) -> R + Send + 'static,
    ) -> Result<R, Problem> {
        let (done, result) = sync_channel(1);
        self.worker.queue.push(Some(Box::new(move |state: &mut S| drop(done.send(job(state))))));
        result.recv().map_err(|_| Problem::new(format!("cluster {} has stopped", self.name)))
    }

    /// Returns whether the cluster has stopped and cannot continue.
    pub fn is_stopped(&self) -> bool {
        self.is_stopped.load(Ordering::Relaxed)
            || self.worker.thread.as_ref().is_none_or(JoinHandle::is_finished)
    }

    pub fn was_link_used(&self) -> bool {
        self.is_link_used.load(Ordering::Relaxed)
    }
}

/// Parks the main thread until it is woken or until the clusters need to be polled again.
pub fn park() {
    std::thread::park_timeout(std::time::Duration::from_millis(100));
}
