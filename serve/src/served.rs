//! Runs a cluster on a dedicated thread inside a test process.

use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, TryRecvError, sync_channel};
use std::thread::JoinHandle;

use tribunal_core::live::{ClusterDefinition, Live};
use tribunal_core::scenario::Scenario;
use tribunal_core::time::Duration;
use tribunal_core::trial::diagnosis::Diagnosis;
use tribunal_core::trial::verdict::{Finding, Requirements, Verdict};

use crate::application::MonitoredHost;
use crate::control::{
    BrokerDescription, ClusterControl, Condition, ControlError, ControlErrorKind, GroupDescription,
    InjectedFault, InputRecord, Isolation, Outage, PartitionDescription, TopicOptions, TopicRecord,
    create_topic,
};
use crate::{ClusterOptions, OpenCluster, WakeHandle, now, open};
use tribunal_core::check::Harm;
use tribunal_core::scenario::file::FaultEntry;

/// A simulated cluster that accepts Kafka clients until this value is dropped.
///
/// ```no_run
/// let cluster = tribunal_serve::Served::start(None, 1)?;
/// let servers = cluster.bootstrap();
/// // Connect the application's client to `servers`, then inject a fault:
/// cluster.inject("crash = \"leader(orders-0)\"\nrestart-after = \"3s\"")?;
/// // After the application has finished, check what happened to its records:
/// let verdict = cluster.verdict();
/// assert!(verdict.is_passed(), "{verdict}\n\n{}", cluster.diagnosis(&verdict)?);
/// # Ok::<(), String>(())
/// ```
pub struct Served {
    bootstrap: String,
    wake_handle: WakeHandle,
    /// The channel for tasks. Setting this field to `None` stops the cluster's thread.
    tasks: Option<SyncSender<Task>>,
    thread: Option<JoinHandle<()>>,
}

/// Work for the cluster's thread.
type Task = Box<dyn FnOnce(&mut ServedCluster) + Send>;

/// The state of the cluster's thread.
struct ServedCluster {
    live: Live,
    control: ClusterControl,
    /// The text of each fault that was rejected, in one line.
    rejected: Vec<String>,
}

/// The time for which the cluster keeps running before a verdict, so that in-flight responses and
/// replication can complete.
const SETTLE_TIME: Duration = Duration::from_millis(100);

impl Served {
    /// Starts the scenario's cluster, or three brokers with Kafka's default settings if `scenario`
    /// is `None`. Each broker listens on a free port on 127.0.0.1. The scenario's simulated clients
    /// are not started.
    ///
    /// Returns an error if the scenario is invalid or no port is free.
    pub fn start(scenario: Option<&Scenario>, seed: u64) -> Result<Self, String> {
        Self::start_with(scenario, seed, ClusterOptions::default())
    }

    /// Like [`Served::start`], but applies `options` to the cluster. Most tests should use
    /// [`ClusterOptions::fixture`].
    pub fn start_with(
        scenario: Option<&Scenario>,
        seed: u64,
        options: ClusterOptions,
    ) -> Result<Self, String> {
        let (tasks, task_receiver) = sync_channel(1);
        let scenario = scenario.cloned();
        let (ready, opened) = sync_channel(1);
        // The cluster's types cannot move between threads, so the cluster is created on the thread
        // that runs it.
        #[allow(
            clippy::disallowed_methods,
            reason = "the cluster runs on its own thread, separate from the test"
        )]
        let thread =
            std::thread::spawn(move || match ServedCluster::start(seed, scenario, &options) {
                Ok((cluster, OpenCluster { caller: wake_handle, bootstrap, .. })) => {
                    let _ = ready.send(Ok((wake_handle.clone(), bootstrap)));
                    cluster.run(&wake_handle, &task_receiver);
                }
                Err(reason) => drop(ready.send(Err(reason))),
            });
        let (wake_handle, bootstrap) =
            opened.recv().map_err(|_| "the cluster stopped during startup")??;
        Ok(Self { bootstrap, wake_handle, tasks: Some(tasks), thread: Some(thread) })
    }

    /// Returns the value for `bootstrap.servers`.
    #[must_use]
    pub fn bootstrap(&self) -> &str {
        &self.bootstrap
    }

    /// Creates a topic, and waits until every running broker knows it.
    pub fn create_topic(&self, topic: TopicOptions) -> Result<(), ControlError> {
        self.on_cluster(move |cluster| create_topic(&mut cluster.live, &topic))?
    }

    pub fn brokers(&self) -> Result<Vec<BrokerDescription>, ControlError> {
        self.on_cluster(|cluster| cluster.control.brokers(&cluster.live))
    }

    /// Returns the names of all topics except the internal ones.
    pub fn topics(&self) -> Result<Vec<String>, ControlError> {
        self.on_cluster(|cluster| cluster.control.topics(&cluster.live))
    }

    /// Returns the leader, the replicas and the ISR of each partition of a topic.
    pub fn partitions(&self, topic: &str) -> Result<Vec<PartitionDescription>, ControlError> {
        let topic = topic.to_owned();
        self.on_cluster(move |cluster| cluster.control.partitions(&cluster.live, &topic))?
    }

    /// Returns the IDs of all consumer groups.
    pub fn groups(&self) -> Result<Vec<String>, ControlError> {
        self.on_cluster(|cluster| cluster.control.groups())
    }

    /// Returns the state, the members and the lag of a consumer group.
    pub fn group(&self, id: &str) -> Result<GroupDescription, ControlError> {
        let id = id.to_owned();
        self.on_cluster(move |cluster| cluster.control.group(&cluster.live, &id))?
    }

    /// Returns the records that a `read_committed` consumer can read in a topic, ordered by
    /// partition and offset.
    pub fn records(&self, topic: &str) -> Result<Vec<TopicRecord>, ControlError> {
        self.records_with(topic, None, Isolation::ReadCommitted)
    }

    /// Like [`Served::records`], but can select one partition and another isolation level.
    pub fn records_with(
        &self,
        topic: &str,
        partition: Option<u32>,
        isolation: Isolation,
    ) -> Result<Vec<TopicRecord>, ControlError> {
        let topic = topic.to_owned();
        self.on_cluster(move |cluster| {
            cluster.control.records(&mut cluster.live, &topic, partition, isolation)
        })?
    }

    /// Waits for a [`Condition`], such as `100 records in orders` or `group packers has no lag`.
    /// After a timeout, the error describes the last state.
    pub fn wait(&self, condition: &str, timeout: std::time::Duration) -> Result<(), ControlError> {
        let condition: Condition = condition.parse()?;
        condition.wait(timeout, || {
            let condition = condition.clone();
            self.on_cluster(move |cluster| cluster.control.check(&cluster.live, &condition))?
        })
    }

    /// Injects a fault. `action` is written like a `[[faults]]` table in a scenario file, with one
    /// key per line and no `at` key. For example, the lines could be `cut = ["b1", "b2"]` and
    /// `heal-after = "2s"`. See [`ClusterControl::inject`] for the timing.
    ///
    /// Returns an error if the fault is invalid or its target does not exist. The verdict then
    /// fails too.
    pub fn inject(&self, action: &str) -> Result<(), String> {
        Ok(self.fault(action).map(drop)?)
    }

    /// Like [`Served::inject`], but returns the fault's ID and the processes that it hit.
    pub fn fault(&self, action: &str) -> Result<InjectedFault, ControlError> {
        let action = action.to_owned();
        self.on_cluster(move |cluster| cluster.inject(&action))?
    }

    /// Ends the fault with this ID, or all faults that were injected without a duration.
    pub fn heal(&self, id: Option<usize>) -> Result<(), ControlError> {
        self.on_cluster(move |cluster| cluster.control.heal(&mut cluster.live, id))?
    }

    /// Prepares an outage for the next matching request. If `topic` is set, only a request for that
    /// topic matches.
    pub fn outage(&self, outage: Outage, topic: Option<&str>) -> Result<(), ControlError> {
        let topic = topic.map(str::to_owned);
        self.on_cluster(move |cluster| cluster.control.prepare_outage(outage, topic.as_deref()))
    }

    /// Writes a test's input with a producer that no outage hits, and returns the partition and the
    /// offset of each record. Returns an error if the records cannot be written within 30 seconds.
    pub fn produce(
        &self,
        topic: &str,
        records: Vec<InputRecord>,
    ) -> Result<Vec<(u32, u64)>, ControlError> {
        let topic = topic.to_owned();
        self.on_cluster(move |cluster| {
            cluster.control.produce(&mut cluster.live, &topic, records, Duration::from_secs(30))
        })?
    }

    /// Saves the run so far as a trace for `tribunal watch`.
    pub fn save_trace(&self, file: &Path) -> Result<(), ControlError> {
        let file = file.to_owned();
        let saved = self.on_cluster(move |cluster| cluster.live.save_trace(&file).transpose())?;
        saved.map(drop).map_err(|reason| ControlErrorKind::Rejected.error(reason))
    }

    /// Returns the verdict on what the clients have done so far, by the same rules as
    /// `tribunal test`. Call this method after the clients have flushed their records and committed
    /// their offsets.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        self.verdict_with(Requirements::default())
    }

    /// Like [`Served::verdict`], but also evaluates `requirements`, such as the number of records
    /// in a topic.
    #[must_use]
    pub fn verdict_with(&self, requirements: Requirements) -> Verdict {
        self.on_cluster(move |cluster| cluster.verdict(&requirements)).unwrap_or_else(|reason| {
            let mut verdict = Verdict::default();
            verdict.fail_first(Finding::new("cluster", Harm::Incomplete, reason.message));
            verdict
        })
    }

    /// Explains a verdict of this cluster. Each incident names a client and what it did. Returns an
    /// error if the session has more than 500,000 events or 50,000 records, or was not recorded
    /// completely.
    pub fn diagnosis(&self, verdict: &Verdict) -> Result<Diagnosis, ControlError> {
        let recording = self.on_cluster(|cluster| cluster.live.recording())?;
        let (scenario, trace) =
            recording.map_err(|reason| ControlErrorKind::Unavailable.error(reason))?;
        Ok(Diagnosis::from_test(&scenario, &trace, verdict))
    }

    /// Runs a task on the cluster's thread and waits for its result.
    fn on_cluster<T: Send + 'static>(
        &self,
        task: impl FnOnce(&mut ServedCluster) -> T + Send + 'static,
    ) -> Result<T, ControlError> {
        let stopped_error = || ControlErrorKind::Unavailable.error("the cluster has stopped");
        let (result_sender, result) = sync_channel(1);
        let tasks = self.tasks.as_ref().ok_or_else(stopped_error)?;
        tasks
            .send(Box::new(move |cluster| drop(result_sender.send(task(cluster)))))
            .map_err(|_| stopped_error())?;
        self.wake_handle.wake();
        result.recv().map_err(|_| stopped_error())
    }
}

impl Drop for Served {
    fn drop(&mut self) {
        self.tasks = None;
        self.wake_handle.wake();
        // If the cluster's thread panicked, the panic message has already been printed.
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

impl ServedCluster {
    fn start(
        seed: u64,
        scenario: Option<Scenario>,
        options: &ClusterOptions,
    ) -> Result<(Self, OpenCluster), String> {
        let start = || {
            let (cluster, _) =
                ClusterDefinition::served(options.apply(scenario.as_ref())?.as_ref(), now())?;
            Live::start_cluster(seed, cluster)
        };
        let mut live = start().map_err(|error| error.to_string())?;
        options.create_topics(&mut live)?;
        let mut monitor = None;
        let opened = open(&mut live, "127.0.0.1", 0, |host| {
            let (monitored, _) = MonitoredHost::new(host);
            monitor = Some(monitored.monitor());
            Box::new(monitored)
        });
        let opened = opened.map_err(|error| error.to_string())?;
        let control = ClusterControl::new(
            monitor.ok_or("the cluster started without a monitor")?,
            scenario,
            "`Served::bootstrap`",
        );
        Ok((Self { live, control, rejected: Vec::new() }, opened))
    }

    /// Runs the cluster until the test drops its [`Served`] handle.
    fn run(mut self, wake_handle: &WakeHandle, tasks: &Receiver<Task>) {
        while !self.live.is_over() {
            self.live.serve();
            wake_handle.clear_wakeup();
            self.control.start_outages(&mut self.live);
            match tasks.try_recv() {
                Ok(task) => task(&mut self),
                Err(TryRecvError::Empty) => {}
                Err(TryRecvError::Disconnected) => return,
            }
        }
    }

    fn inject(&mut self, action: &str) -> Result<InjectedFault, ControlError> {
        let fault_count = self.live.fault_specs().len();
        let fault = FaultEntry::parse(action, "fault")
            .map_err(|error| ControlErrorKind::InvalidFault.error(error.to_string()));
        let injected = fault.and_then(|fault| self.control.inject(&mut self.live, fault));
        // The verdict evaluates the faults that the session has kept.
        if self.live.fault_specs().len() == fault_count {
            self.rejected.push(action.lines().collect::<Vec<_>>().join(", "));
        }
        injected
    }

    fn verdict(&mut self, requirements: &Requirements) -> Verdict {
        self.live.wait(SETTLE_TIME);
        self.control.settle(&mut self.live);
        self.control.observations().borrow_mut().applications.discard_late_faults();
        let mut verdict = self.control.verdict(&self.live, requirements);
        // A test that ignores the error from `inject` has not tested that fault.
        self.rejected.iter().for_each(|fault| verdict.add_missed_fault(fault));
        self.live.set_verdict(Some(verdict.to_stored()));
        verdict
    }
}
