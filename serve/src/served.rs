//! Runs a cluster on a dedicated thread inside a test process.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::mpsc::{Receiver, SyncSender, TryRecvError, sync_channel};
use std::thread::JoinHandle;

use tribunal::live::outside::Gate;
use tribunal::live::{ClusterText, Live};
use tribunal::scenario::Scenario;
use tribunal::time::Duration;
use tribunal::trial::verdict::{FailureKind, FailureReason, Requirements, Verdict};

use crate::application::{Seen, Watched};
use crate::{Caller, Opened, now, open};

/// A simulated cluster that accepts Kafka clients until this value is dropped.
///
/// ```no_run
/// let cluster = tribunal_serve::Served::start(None, 1)?;
/// let servers = cluster.bootstrap();
/// // Connect the application's client to `servers`, then inject a fault:
/// cluster.inject("crash = \"leader(orders-0)\"\nrestart-after = \"3s\"")?;
/// // After the application has finished, check what happened to its records:
/// let verdict = cluster.verdict();
/// assert!(verdict.is_passed(), "{verdict}");
/// # Ok::<(), String>(())
/// ```
pub struct Served {
    bootstrap: String,
    caller: Caller,
    /// The channel for tasks. Setting this field to `None` stops the cluster's thread.
    tasks: Option<SyncSender<Task>>,
    thread: Option<JoinHandle<()>>,
}

/// Work for the cluster's thread.
type Task = Box<dyn FnOnce(&mut ServedCluster) + Send>;

/// The state of the cluster's thread.
struct ServedCluster {
    live: Live,
    seen: Rc<RefCell<Seen>>,
    scenario: Option<Scenario>,
    /// The text of each injected fault, in one line.
    injected: Vec<String>,
    /// The injected faults that were rejected because their target matched no process.
    missed: Vec<String>,
}

/// The time for which the cluster keeps running before a verdict, so that in-flight responses and replication can complete.
const SETTLING: Duration = Duration::from_millis(100);

impl Served {
    /// Starts the scenario's cluster, or three brokers with Kafka's default settings if `scenario` is `None`. Each broker listens
    /// on a free port on 127.0.0.1. The scenario's simulated clients are not started.
    ///
    /// Returns an error if the scenario is invalid or no port is free.
    pub fn start(scenario: Option<&Scenario>, seed: u64) -> Result<Self, String> {
        let (cluster, _) = ClusterText::served(scenario, now()).map_err(|mistake| mistake.to_string())?;
        let (tasks, coming) = sync_channel(1);
        let scenario = scenario.cloned();
        let (ready, opened) = sync_channel(1);
        // The cluster's types cannot move between threads, so the cluster is created on the thread that runs it.
        #[allow(clippy::disallowed_methods, reason = "the cluster runs on its own thread, separate from the test")]
        let thread = std::thread::spawn(move || match ServedCluster::start(seed, cluster, scenario) {
            Ok((cluster, Opened { caller, bootstrap, .. })) => {
                let _ = ready.send(Ok((caller.clone(), bootstrap)));
                cluster.run(&caller, &coming);
            }
            Err(why) => drop(ready.send(Err(why))),
        });
        let (caller, bootstrap) = opened.recv().map_err(|_| "the cluster stopped during startup")??;
        Ok(Self { bootstrap, caller, tasks: Some(tasks), thread: Some(thread) })
    }

    /// Returns the value for `bootstrap.servers`.
    #[must_use]
    pub fn bootstrap(&self) -> &str {
        &self.bootstrap
    }

    /// Injects a fault immediately and returns after it has fired. `action` is written like a `[[faults]]` table in a scenario
    /// file, with one key per line and no `at` key. For example, the lines could be `cut = ["b1", "b2"]` and `heal-after = "2s"`.
    ///
    /// Returns an error if the fault is invalid or its target does not exist.
    pub fn inject(&self, action: &str) -> Result<(), String> {
        let action = action.to_owned();
        self.on_cluster(move |cluster| cluster.inject(&action))?
    }

    /// Returns the verdict on what the clients have done so far, by the same rules as `tribunal test`. Call this method after the
    /// clients have flushed their records and committed their offsets.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        self.verdict_with(Requirements::default())
    }

    /// Like [`Served::verdict`], but also evaluates `requirements`, such as the number of records in a topic.
    #[must_use]
    pub fn verdict_with(&self, requirements: Requirements) -> Verdict {
        self.on_cluster(move |cluster| cluster.verdict(&requirements)).unwrap_or_else(|why| {
            let mut verdict = Verdict::default();
            verdict.fail_first(FailureReason::new("cluster", FailureKind::Incomplete, why));
            verdict
        })
    }

    /// Runs a task on the cluster's thread and waits for its result.
    fn on_cluster<T: Send + 'static>(&self, task: impl FnOnce(&mut ServedCluster) -> T + Send + 'static) -> Result<T, String> {
        let ended = || "the cluster has stopped".to_owned();
        let (done, result) = sync_channel(1);
        let tasks = self.tasks.as_ref().ok_or_else(ended)?;
        tasks.send(Box::new(move |cluster| drop(done.send(task(cluster))))).map_err(|_| ended())?;
        self.caller.call();
        result.recv().map_err(|_| ended())
    }

    /// The former name of [`Served::inject`].
    #[doc(hidden)]
    pub fn strike(&self, action: &str) -> Result<(), String> {
        self.inject(action)
    }
}

impl Drop for Served {
    fn drop(&mut self) {
        self.tasks = None;
        self.caller.call();
        // If the cluster's thread panicked, the panic message has already been printed.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

impl ServedCluster {
    fn start(seed: u64, cluster: ClusterText, scenario: Option<Scenario>) -> Result<(Self, Opened), String> {
        let mut live = Live::start_cluster(seed, cluster).map_err(|mistake| mistake.to_string())?;
        let mut seen = Rc::default();
        let watch = |host| -> Box<dyn Gate> {
            let watched;
            (watched, seen) = Watched::new(host);
            Box::new(watched)
        };
        let opened = open(&mut live, "127.0.0.1", 0, watch).map_err(|error| error.to_string())?;
        Ok((Self { live, seen, scenario, injected: Vec::new(), missed: Vec::new() }, opened))
    }

    /// Runs the cluster until the test drops its [`Served`] handle.
    fn run(mut self, caller: &Caller, tasks: &Receiver<Task>) {
        while !self.live.is_over() {
            self.live.serve();
            caller.hear();
            match tasks.try_recv() {
                Ok(task) => task(&mut self),
                Err(TryRecvError::Empty) => {}
                Err(TryRecvError::Disconnected) => return,
            }
        }
    }

    fn inject(&mut self, action: &str) -> Result<(), String> {
        let struck = self.live.fault(action, None).map_err(|mistake| mistake.to_string())?;
        let text = action.lines().collect::<Vec<_>>().join(", ");
        // The session does not keep a fault whose target is known to be missing.
        if self.live.fault_specs().len() > struck.number { &mut self.injected } else { &mut self.missed }.push(text);
        if struck.was_missed { Err(format!("the fault's target matches no process: {action}")) } else { Ok(()) }
    }

    fn verdict(&mut self, requirements: &Requirements) -> Verdict {
        self.live.wait(SETTLING);
        self.seen.borrow_mut().applications.discard_late_faults();
        let faults = (self.scenario.as_ref(), self.injected.as_slice());
        let mut verdict = self.seen.borrow().verdict(&self.live, faults, "`Served::bootstrap`", requirements);
        // A test that ignores the error from `inject` has not tested that fault.
        self.missed.iter().for_each(|fault| verdict.add_missed_fault(fault, requirements));
        verdict
    }
}
