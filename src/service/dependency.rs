//! Simulates another system that a service calls, such as a database.
//!
//! A dependency is a simulated process with a piece of state that the test defines. The state
//! survives all crashes, including the dependency's own. A request travels to the dependency,
//! executes atomically, and its response travels back, so the scenario's faults can delay or
//! interrupt either direction.

use std::any::{Any, TypeId, type_name};
use std::fmt;
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};

use super::program::panic_message;
use super::shared::{ServiceInstance, ThreadContext, locked, terminate_task};
use super::{ServiceReturn, StoredRecord};
use crate::check::Harm;
use crate::check::client_summary::applications::Applications;
use crate::ids::{Incarnation, ProcessId};
use crate::scenario::Scenario;
use crate::time::Duration;
use crate::trial::verdict::{Finding, Verdict};

/// The time that a request or a response travels if no fault delays it.
const LATENCY: Duration = Duration::from_millis(1);
/// The time after which a lost message is resent, which is the minimum retransmission timeout of
/// TCP on Linux.
const RETRANSMISSION_TIMEOUT: Duration = Duration::from_millis(200);
/// The name of the check that reports a wrong state.
const STATE_CHECK: &str = "state";

/// A `Mutex<T>` with the state of a dependency.
type DependencyState = Arc<dyn Any + Send + Sync>;
type StateCheck = Arc<dyn Fn(&DependencyState, &Topics<'_>) -> Option<String> + Send + Sync>;

/// A service's handle to a dependency whose state has the type `T`. Clones refer to the same
/// dependency.
///
/// | fault | effect on a request |
/// |---|---|
/// | `crash` of the dependency | The request fails with a [`DependencyError`]. |
/// | `pause` of the dependency, `cut`, `loss` | The request waits until it gets through. Use `tokio::time::timeout` to limit the wait. |
/// | `delay` | The request or its response takes longer. |
///
/// If the service stops waiting for a request that is delayed or that a paused dependency has
/// received, the request executes at that moment.
#[non_exhaustive]
pub struct Dependency<T> {
    process: ProcessId,
    state: Arc<Mutex<T>>,
}

impl<T> Clone for Dependency<T> {
    fn clone(&self) -> Self {
        Self { process: self.process, state: Arc::clone(&self.state) }
    }
}

impl<T> fmt::Debug for Dependency<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Dependency").field("process", &self.process).finish_non_exhaustive()
    }
}

/// The reason why a request to a [`Dependency`] failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DependencyError {
    /// The dependency is down, and has not executed the request.
    #[error("the dependency refused the connection")]
    Refused,
    /// The dependency crashed during the request, which it may or may not have executed.
    #[error("the connection to the dependency was lost")]
    ConnectionLost,
}

/// The progress of a request.
enum RequestStage<F, R> {
    Sending(F),
    Arrived(F),
    Responding(R),
    Returned(R),
}

/// A request to a dependency.
struct Request<'a, T, F: FnOnce(&mut T) -> R, R> {
    dependency: &'a Dependency<T>,
    /// The stage is `None` once the request has completed.
    stage: Option<RequestStage<F, R>>,
    /// The incarnation of the dependency that accepted the request's connection.
    connected_to: Option<Incarnation>,
}

impl<T> Dependency<T> {
    /// Sends a request that calls `execute` with the dependency's state, and returns its result.
    ///
    /// # Errors
    ///
    /// Returns an error if the dependency is down or crashes during the request.
    ///
    /// # Panics
    ///
    /// Panics if called outside a service.
    pub async fn call<R>(&self, execute: impl FnOnce(&mut T) -> R) -> Result<R, DependencyError> {
        let mut request = Request {
            dependency: self,
            stage: Some(RequestStage::Sending(execute)),
            connected_to: None,
        };
        loop {
            let wait = match request.advance() {
                ControlFlow::Continue(wait) => wait,
                ControlFlow::Break(result) => return result,
            };
            tokio::time::sleep(std::time::Duration::from_micros(wait.0)).await;
        }
    }

    /// Like [`Dependency::call`], but blocks. Use this method in a `spawn_blocking` closure or a
    /// rebalance callback.
    ///
    /// # Errors
    ///
    /// Returns an error if the dependency is down or crashes during the request.
    pub fn blocking_call<R>(
        &self,
        execute: impl FnOnce(&mut T) -> R,
    ) -> Result<R, DependencyError> {
        let mut request = Request {
            dependency: self,
            stage: Some(RequestStage::Sending(execute)),
            connected_to: None,
        };
        loop {
            let wait = match request.advance() {
                ControlFlow::Continue(wait) => wait,
                ControlFlow::Break(result) => return result,
            };
            super::sleep(std::time::Duration::from_micros(wait.0));
        }
    }
}

impl<T, F: FnOnce(&mut T) -> R, R> Request<'_, T, F, R> {
    fn execute(&self, execute: F, instance: &ServiceInstance) -> R {
        instance.with_world(|world, _| {
            world.record_dependency_call(self.dependency.process, &instance.service().name);
        });
        execute(&mut locked(&self.dependency.state))
    }

    /// Performs the next step of the request. Returns the result, or the time to wait before the
    /// following step.
    fn advance(&mut self) -> ControlFlow<Result<R, DependencyError>, Duration> {
        let (stage, process) =
            (self.stage.take().expect("the request has not completed"), self.dependency.process);
        let instance =
            ThreadContext::get().map(|context| context.instance).filter(ServiceInstance::is_alive);
        let Some(instance) = instance else {
            assert!(
                ThreadContext::get().is_some(),
                "a dependency must be called by a simulated service"
            );
            terminate_task();
            return ControlFlow::Break(Err(DependencyError::ConnectionLost));
        };
        let (incarnation, is_paused) =
            instance.with_world(|world, _| (world.incarnation(process), world.is_paused(process)));
        // A restart breaks the connection too, so the request compares incarnations instead of
        // checking that the dependency is up.
        match (self.connected_to, incarnation) {
            (None, None) => return ControlFlow::Break(Err(DependencyError::Refused)),
            (Some(_), _) if self.connected_to != incarnation => {
                return ControlFlow::Break(Err(DependencyError::ConnectionLost));
            }
            _ => {}
        }
        let transmit = |is_request: bool| {
            instance.with_world(|world, service| {
                let (from, to) = if is_request { (service, process) } else { (process, service) };
                world.dependency_delay(from, to).map(|delay| delay.plus(LATENCY))
            })
        };
        let respond = |result| match transmit(false) {
            Some(time) => (RequestStage::Returned(result), time),
            None => (RequestStage::Responding(result), RETRANSMISSION_TIMEOUT),
        };
        let (stage, wait) = match stage {
            RequestStage::Sending(execute) => match transmit(true) {
                Some(time) => (RequestStage::Arrived(execute), time),
                None => (RequestStage::Sending(execute), RETRANSMISSION_TIMEOUT),
            },
            RequestStage::Arrived(execute) if is_paused => {
                (RequestStage::Arrived(execute), LATENCY)
            }
            RequestStage::Arrived(execute) => respond(self.execute(execute, &instance)),
            RequestStage::Responding(result) => respond(result),
            RequestStage::Returned(result) => return ControlFlow::Break(Ok(result)),
        };
        (self.stage, self.connected_to) = (Some(stage), incarnation);
        ControlFlow::Continue(wait)
    }
}

impl<T, F: FnOnce(&mut T) -> R, R> Drop for Request<'_, T, F, R> {
    /// Executes a request that has been sent, because a timeout does not withdraw it. The request's
    /// closure may borrow from its caller, so it cannot wait for the time at which the dependency
    /// would have reached it.
    fn drop(&mut self) {
        let instance = ThreadContext::get()
            .map(|context| context.instance)
            .filter(|instance| instance.is_alive() && !std::thread::panicking());
        if let (Some(RequestStage::Arrived(execute)), Some(instance)) =
            (self.stage.take(), instance)
            && instance.with_world(|world, _| world.incarnation(self.dependency.process))
                == self.connected_to
        {
            self.execute(execute, &instance);
        }
    }
}

/// The contents of the topics at the end of a run.
#[non_exhaustive]
pub struct Topics<'a> {
    applications: &'a Applications,
    scenario: &'a Scenario,
}

impl<'a> Topics<'a> {
    pub(super) fn new(applications: &'a Applications, scenario: &'a Scenario) -> Self {
        Self { applications, scenario }
    }

    /// Returns the committed records of a topic, ordered by partition and offset. Aborted records
    /// are omitted.
    ///
    /// # Panics
    ///
    /// Panics if the topic has no records and the scenario does not declare it, so that a
    /// misspelled name fails the check.
    #[must_use]
    pub fn records(&self, topic: &str) -> Vec<StoredRecord> {
        let records = self.applications.stored_records(self.applications.checks().names(), topic);
        let is_declared = self.scenario.topics.iter().any(|declared| declared.name == topic);
        assert!(is_declared || !records.is_empty(), "there is no topic `{topic}`");
        records
    }
}

/// The dependencies of a test, and the checks of their state.
#[derive(Clone, Default)]
pub(super) struct Definitions(Vec<DependencyDefinition>);

#[derive(Clone)]
struct DependencyDefinition {
    name: String,
    state_type: TypeId,
    initial: Arc<dyn Fn() -> DependencyState + Send + Sync>,
    checks: Vec<StateCheck>,
}

impl fmt::Debug for Definitions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.names()).finish()
    }
}

impl Definitions {
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|definition| definition.name.as_str())
    }

    pub(super) fn add<T: Send + 'static>(
        &mut self,
        name: &str,
        initial: impl Fn() -> T + Send + Sync + 'static,
    ) {
        assert!(
            self.names().all(|other| other != name),
            "the test already has a dependency named `{name}`"
        );
        let initial = Arc::new(move || Arc::new(Mutex::new(initial())) as DependencyState);
        self.0.push(DependencyDefinition {
            name: name.to_owned(),
            state_type: TypeId::of::<T>(),
            initial,
            checks: Vec::new(),
        });
    }

    pub(super) fn add_check<T: Send + 'static, R: ServiceReturn>(
        &mut self,
        name: &str,
        check: impl Fn(&T, &Topics<'_>) -> R + Send + Sync + 'static,
    ) {
        let definition = self.0.iter_mut().find(|definition| {
            definition.name == name && definition.state_type == TypeId::of::<T>()
        });
        definition.unwrap_or_else(|| missing::<T>(name)).checks.push(Arc::new(
            move |state, topics| {
                check(
                    &locked(state.downcast_ref::<Mutex<T>>().expect("the type was checked")),
                    topics,
                )
                .error()
            },
        ));
    }

    /// Creates the state of each dependency for one run of a scenario that declares them all.
    pub(super) fn instantiate(&self, scenario: &Scenario) -> Instances {
        let instance = |DependencyDefinition { name, initial, .. }: &DependencyDefinition| {
            let declared = scenario.services.iter().find(|service| service.setup.name == *name);
            (
                name.clone(),
                declared.expect("the trial has added every dependency").setup.process,
                initial(),
            )
        };
        Instances(Arc::new(self.0.iter().map(instance).collect()))
    }

    /// Adds the results of the state checks to a verdict.
    pub(super) fn evaluate(
        &self,
        instances: &Instances,
        topics: &Topics<'_>,
        verdict: &mut Verdict,
    ) {
        for (DependencyDefinition { name, checks, .. }, (.., state)) in
            self.0.iter().zip(instances.0.iter())
        {
            // The verdict treats a dependency as a service that never used Kafka, so its failure
            // needs different wording.
            let is_unused = |failure: &&mut Finding| {
                failure.harm == Harm::NothingTested && failure.about == *name
            };
            for failure in verdict.problems_mut().filter(is_unused) {
                let summary =
                    format!("the dependency `{name}` executed no request, so nothing was tested");
                *failure = Finding::new(failure.check, Harm::NothingTested, summary).about(name);
            }
            if checks.is_empty() {
                verdict.not_tested.push(format!(
                    "the state of `{name}`, because the test does not call `check_state` for it"
                ));
            }
            for check in checks {
                let error = catch_unwind(AssertUnwindSafe(|| check(state, topics)))
                    .unwrap_or_else(|panic| Some(panic_message(&*panic)));
                let failure = |error| {
                    Finding::new(
                        STATE_CHECK,
                        Harm::WrongState,
                        format!("the state of `{name}` is wrong: {error}"),
                    )
                };
                if let Some(error) = error {
                    verdict.add(failure(error).about(name));
                }
            }
        }
    }
}

/// The name, the process and the state of each dependency in one run.
#[derive(Clone, Debug)]
pub(super) struct Instances(Arc<Vec<(String, ProcessId, DependencyState)>>);

// A panic cannot leave a dependency's state inconsistent unnoticed, because the panic also fails
// the run.
impl std::panic::RefUnwindSafe for Instances {}
impl std::panic::UnwindSafe for Instances {}

impl Instances {
    pub(super) fn get<T: Send + 'static>(&self, name: &str) -> Dependency<T> {
        let found = self.0.iter().find(|(other, ..)| other == name);
        let found = found.and_then(|(_, process, state)| {
            Some(Dependency { process: *process, state: Arc::clone(state).downcast().ok()? })
        });
        found.unwrap_or_else(|| missing::<T>(name))
    }
}

fn missing<T>(name: &str) -> ! {
    panic!(
        "the test has no dependency named `{name}` with the type `{}`; add it with \
         `ServiceTrial::dependency`",
        type_name::<T>()
    )
}
