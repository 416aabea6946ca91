//! Runs a cluster on a dedicated thread inside a test process.

use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread::JoinHandle;

use tribunal::live::{ClusterText, Live};
use tribunal::scenario::Scenario;

use crate::{Caller, Opened, now, open};

/// A simulated cluster that accepts Kafka clients until this value is dropped.
///
/// ```no_run
/// let cluster = tribunal_serve::Served::start(None, 1)?;
/// let servers = cluster.bootstrap();
/// // Connect the application's client to `servers`, then inject a fault:
/// cluster.inject("crash = \"leader(orders-0)\"\nrestart-after = \"3s\"")?;
/// # Ok::<(), String>(())
/// ```
pub struct Served {
    bootstrap: String,
    caller: Caller,
    /// The channel for fault requests. Setting this field to `None` stops the cluster's thread.
    orders: Option<SyncSender<FaultOrder>>,
    thread: Option<JoinHandle<()>>,
}

/// A fault to inject, and a channel for the result.
struct FaultOrder {
    action: String,
    done: SyncSender<Result<(), String>>,
}

impl Served {
    /// Starts the scenario's cluster, or three brokers with Kafka's default settings if `scenario` is `None`. Each broker listens
    /// on a free port on 127.0.0.1. The scenario's simulated clients are not started.
    ///
    /// Returns an error if the scenario is invalid or no port is free.
    pub fn start(scenario: Option<&Scenario>, seed: u64) -> Result<Self, String> {
        let (cluster, _) = ClusterText::served(scenario, now()).map_err(|mistake| mistake.to_string())?;
        let (orders, coming) = sync_channel(1);
        let (ready, opened) = sync_channel(1);
        // The cluster's types cannot move between threads, so the cluster is created on the thread that runs it.
        #[allow(clippy::disallowed_methods, reason = "the cluster runs on its own thread, separate from the test")]
        let thread = std::thread::spawn(move || match begin(seed, cluster) {
            Ok((live, Opened { caller, bootstrap, .. })) => {
                let _ = ready.send(Ok((caller.clone(), bootstrap)));
                run(live, &caller, &coming);
            }
            Err(why) => drop(ready.send(Err(why))),
        });
        let (caller, bootstrap) = opened.recv().map_err(|_| "the cluster stopped during startup")??;
        Ok(Self { bootstrap, caller, orders: Some(orders), thread: Some(thread) })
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
        let ended = || "the cluster has stopped".to_owned();
        let (done, result) = sync_channel(1);
        let orders = self.orders.as_ref().ok_or_else(ended)?;
        orders.send(FaultOrder { action: action.to_owned(), done }).map_err(|_| ended())?;
        self.caller.call();
        result.recv().map_err(|_| ended())?
    }

    /// The former name of [`Served::inject`].
    #[doc(hidden)]
    pub fn strike(&self, action: &str) -> Result<(), String> {
        self.inject(action)
    }
}

impl Drop for Served {
    fn drop(&mut self) {
        self.orders = None;
        self.caller.call();
        // If the cluster's thread panicked, the panic message has already been printed.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

fn begin(seed: u64, cluster: ClusterText) -> Result<(Live, Opened), String> {
    let mut live = Live::start_cluster(seed, cluster).map_err(|mistake| mistake.to_string())?;
    let opened = open(&mut live, "127.0.0.1", 0, |host| Box::new(host)).map_err(|error| error.to_string())?;
    Ok((live, opened))
}

/// Runs the cluster until the test drops its [`Served`] handle.
fn run(mut live: Live, caller: &Caller, orders: &Receiver<FaultOrder>) {
    use std::sync::mpsc::TryRecvError;
    while !live.is_over() {
        live.serve();
        caller.hear();
        match orders.try_recv() {
            Ok(FaultOrder { action, done }) => {
                let result = match live.fault(&action, None) {
                    Ok(struck) if struck.was_missed => Err(format!("the fault's target matches no process: {action}")),
                    Ok(_) => Ok(()),
                    Err(mistake) => Err(mistake.to_string()),
                };
                let _ = done.send(result);
            }
            Err(TryRecvError::Empty) => {}
            Err(TryRecvError::Disconnected) => return,
        }
    }
}
