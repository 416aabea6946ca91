//! A served cluster on a thread of its own, which does jobs for the main thread between its turns. So a command that waits in one cluster
//! does not hold up the clients of the other.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "two clusters run beside each other, by the clock of the wall"
)]

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel, sync_channel};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;

use tribunal::event::FaultIndex;
use tribunal::live::Live;
use tribunal::scenario::Scenario;
use tribunal::time::Instant;
use tribunal_serve::{Caller, Host, Opened, OtherCluster};

use crate::commands::problem::Problem;

/// What a thread keeps of its cluster.
pub(in crate::commands) trait Hosted: 'static {
    fn live(&mut self) -> &mut Live;
}

/// `None` ends the thread.
type Job<S> = Option<Box<dyn FnOnce(&mut S) + Send>>;

/// A moment on the clock of the wall, and the time of a world at it.
type Clock = (std::time::Instant, Instant);

/// The way to the thread of a cluster.
struct JobQueue<S> {
    jobs: Sender<Job<S>>,
    /// Known when its brokers listen.
    caller: OnceLock<Caller>,
}

impl<S> JobQueue<S> {
    fn push(&self, job: Job<S>) {
        // Who waits for the result learns that the thread has ended.
        let _ = self.jobs.send(job);
        self.caller.get().into_iter().for_each(Caller::call);
    }
}

/// What the host of a cluster needs to be one of two.
pub(in crate::commands) struct LineEnd {
    name: String,
    other: String,
    is_crossed: Arc<AtomicBool>,
    on_fault: Box<dyn Fn(FaultIndex) + Send>,
    clocks: (Sender<Clock>, Receiver<Clock>),
}

impl LineEnd {
    /// Waits until the other cluster has started, too. `now`: the time of this world.
    pub(in crate::commands) fn connect(self, host: &mut Host, now: Instant) {
        let Self { name, other, is_crossed, on_fault, clocks: (tell, hear) } = self;
        let own = (std::time::Instant::now(), now);
        // A cluster that could not start says nothing, and the command ends with its problem.
        let _ = tell.send(own);
        let theirs = hear.recv().unwrap_or(own);
        host.join(&name, OtherCluster { name: other, is_crossed, on_fault }, (own.0.max(theirs.0), own.1.max(theirs.1)));
    }
}

pub(in crate::commands) struct ClusterThread<S> {
    pub(in crate::commands) name: String,
    pub(in crate::commands) opened: Opened,
    /// Shared by both: an application has come over the line, in either direction.
    is_crossed: Arc<AtomicBool>,
    is_over: Arc<AtomicBool>,
    /// Ends the thread when the cluster is dropped.
    worker: Worker<S>,
}

struct Worker<S> {
    queue: Arc<JobQueue<S>>,
    thread: Option<JoinHandle<()>>,
}

impl<S> Drop for Worker<S> {
    fn drop(&mut self) {
        self.queue.push(None);
        // A thread that has panicked has said so.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

/// Starts both clusters. Each of `starts` runs on the thread of its cluster, since the parts of a session stay on one.
///
/// Errors: those of the first cluster that cannot start.
pub(in crate::commands) fn start_both<S: Hosted, F>(pair: &[Scenario; 2], starts: [F; 2]) -> Result<[ClusterThread<S>; 2], Problem>
where
    F: FnOnce(LineEnd) -> Result<(S, Opened), Problem> + Send + 'static,
{
    let ([west, east], [start_west, start_east]) = (pair, starts);
    let [(west_queue, west_jobs), (east_queue, east_jobs)] =
        [channel(), channel()].map(|(jobs, coming)| (Arc::new(JobQueue::<S> { jobs, caller: OnceLock::new() }), coming));
    let ((to_east, from_west), (to_west, from_east)) = (channel(), channel());
    let is_crossed = Arc::<AtomicBool>::default();
    let end = |own: &Scenario, other: &Scenario, queue: &Arc<JobQueue<S>>, clocks| LineEnd {
        name: own.name.clone(),
        other: other.name.clone(),
        is_crossed: Arc::clone(&is_crossed),
        on_fault: pass_on_faults(own, Arc::clone(queue)),
        clocks,
    };
    let (west_end, east_end) =
        (end(west, east, &east_queue, (to_east, from_east)), end(east, west, &west_queue, (to_west, from_west)));
    let west = spawn(west_end, start_west, west_queue, west_jobs);
    let east = spawn(east_end, start_east, east_queue, east_jobs);
    Ok([west()?, east()?])
}

/// Lets each fault of the line in a scenario strike in the other cluster, too, when it strikes in its own.
fn pass_on_faults<S: Hosted>(scenario: &Scenario, other: Arc<JobQueue<S>>) -> Box<dyn Fn(FaultIndex) + Send> {
    let faults = scenario.line_faults();
    Box::new(move |fault| {
        if let Some(keys) = faults.get(&fault).cloned() {
            // The reader has accepted the same keys for this end, and both ends know both names.
            other.push(Some(Box::new(move |state: &mut S| drop(state.live().fault(&keys, None)))));
        }
    })
}

/// Returns what waits until the brokers listen.
fn spawn<S: Hosted, F>(
    end: LineEnd,
    start: F,
    queue: Arc<JobQueue<S>>,
    jobs: Receiver<Job<S>>,
) -> impl FnOnce() -> Result<ClusterThread<S>, Problem>
where
    F: FnOnce(LineEnd) -> Result<(S, Opened), Problem> + Send + 'static,
{
    let (name, is_crossed, is_over) = (end.name.clone(), Arc::clone(&end.is_crossed), Arc::<AtomicBool>::default());
    let (ready, started) = sync_channel(1);
    let (own_queue, has_ended) = (Arc::clone(&queue), Arc::clone(&is_over));
    let thread = std::thread::spawn(move || match start(end) {
        Ok((state, opened)) => {
            let caller = own_queue.caller.get_or_init(|| opened.caller.clone());
            let _ = ready.send(Ok(opened));
            run(state, caller, &jobs, &has_ended);
        }
        Err(problem) => drop(ready.send(Err(problem))),
    });
    let worker = Worker { queue, thread: Some(thread) };
    move || {
        let opened = started.recv().map_err(|_| Problem::new(format!("{name} has ended at its start")))??;
        Ok(ClusterThread { name, opened, is_crossed, is_over, worker })
    }
}

fn run<S: Hosted>(mut state: S, caller: &Caller, jobs: &Receiver<Job<S>>, is_over: &AtomicBool) {
    while !state.live().is_over() {
        caller.hear();
        for job in jobs.try_iter() {
            let Some(job) = job else { return };
            job(&mut state);
        }
        state.live().serve();
    }
    is_over.store(true, Ordering::Relaxed);
    // It can still say why, and save its session.
    jobs.iter().map_while(|job| job).for_each(|job| job(&mut state));
}

impl<S> ClusterThread<S> {
    /// Does a job on the thread of the cluster, and waits for its result. Errors: the thread has ended.
    pub(in crate::commands) fn ask<R: Send + 'static>(&self, job: impl FnOnce(&mut S) -> R + Send + 'static) -> Result<R, Problem> {
        let (done, result) = sync_channel(1);
        self.worker.queue.push(Some(Box::new(move |state: &mut S| drop(done.send(job(state))))));
        result.recv().map_err(|_| Problem::new(format!("the cluster {} has ended", self.name)))
    }

    /// Whether the cluster cannot run on.
    pub(in crate::commands) fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Relaxed) || self.worker.thread.as_ref().is_none_or(JoinHandle::is_finished)
    }

    pub(in crate::commands) fn is_line_crossed(&self) -> bool {
        self.is_crossed.load(Ordering::Relaxed)
    }
}

/// Lets the main thread rest until it is called, or until it is time to look after the clusters.
pub(in crate::commands) fn rest() {
    std::thread::park_timeout(std::time::Duration::from_millis(100));
}
