//! A low-level call-and-reply interface to a service's Kafka clients. The `tribunal-rdkafka` crate
//! implements the `rdkafka` API on top of this module.
//!
//! A service can wait for the reply to each [`KafkaClient::call`]. Alternatively, it can
//! [`KafkaClient::post`] calls and collect their replies from the client's *mailbox*, which also
//! receives the client's notices.
//!
//! Each client belongs to one incarnation of its service. Calls made after that incarnation has
//! crashed are ignored, so destructors can safely call the client.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};

use tribunal_core::internal::{ConfigRejection, ConfigValidator, validate_settings};

use super::calls::WaitCondition;
use super::shared::{Shared, ThreadContext};
use crate::config::{ConsumerConfig, ProducerConfig};
use crate::context::{ClientCall, ClientReply, ServiceCall};
use crate::error::ErrorCode;
use crate::ids::Incarnation;
use crate::node::Node;
use crate::protocol::{ConfigResource, NewTopic};
use crate::time::{Duration, Instant, Timestamp};

/// The panic message for a call from a thread that the simulator cannot suspend and resume.
const WRONG_THREAD: &str = "a simulated service must use its Kafka clients in its own async tasks \
                            or `spawn_blocking` closures, not in `thread::spawn` or in another \
                            service";

/// A handle to one of a service's Kafka clients. Clones refer to the same client.
#[derive(Clone, Debug)]
pub struct KafkaClient {
    /// A service can keep a client beyond the end of its run, and that client must not keep the
    /// simulation alive.
    run: Weak<Shared>,
    service: usize,
    incarnation: Incarnation,
    number: u8,
}

impl PartialEq for KafkaClient {
    fn eq(&self, other: &Self) -> bool {
        self.run.ptr_eq(&other.run)
            && (self.service, self.incarnation, self.number)
                == (other.service, other.incarnation, other.number)
    }
}

impl Eq for KafkaClient {}

impl KafkaClient {
    /// Creates a producer. Returns `None` if called outside a service.
    #[must_use]
    pub fn producer(client_id: &str, config: ProducerConfig) -> Option<Self> {
        Self::open(ClientCall::OpenProducer(client_id.to_owned(), Box::new(config)))
    }

    /// Creates a consumer. Returns `None` if called outside a service.
    #[must_use]
    pub fn consumer(client_id: &str, config: ConsumerConfig) -> Option<Self> {
        Self::open(ClientCall::OpenConsumer(client_id.to_owned(), Box::new(config)))
    }

    /// Creates an admin client. Returns `None` if called outside a service.
    #[must_use]
    pub fn admin(client_id: &str) -> Option<Self> {
        Self::open(ClientCall::OpenAdmin(client_id.to_owned()))
    }

    fn open(call: ClientCall) -> Option<Self> {
        let context = ThreadContext::get()?;
        let number = context.instance.calls().add_client();
        let client = Self::with_number(number)?;
        client.call_one_way(call);
        Some(client)
    }

    /// Returns the current service's client with the given [`KafkaClient::number`]. Returns `None`
    /// if called outside a service.
    #[must_use]
    pub fn with_number(number: u8) -> Option<Self> {
        let instance = ThreadContext::get()?.instance;
        Some(Self {
            run: Arc::downgrade(&instance.shared),
            service: instance.service,
            incarnation: instance.incarnation,
            number,
        })
    }

    /// Returns the client's index among the clients of its service incarnation.
    #[must_use]
    pub fn number(&self) -> u8 {
        self.number
    }

    /// Returns whether the incarnation that owns this client is still running.
    #[must_use]
    pub fn is_alive(&self) -> bool {
        self.run.upgrade().is_some_and(|run| {
            run.services.get(self.service).is_some_and(|service| service.is_alive(self.incarnation))
        })
    }

    /// Returns the context of this thread, if it belongs to the incarnation that owns this client.
    fn owner_context(&self) -> Option<ThreadContext> {
        ThreadContext::get().filter(|ThreadContext { instance, .. }| {
            Arc::as_ptr(&instance.shared) == self.run.as_ptr()
                && (instance.service, instance.incarnation) == (self.service, self.incarnation)
        })
    }

    /// Returns the context of this thread, or `None` if the incarnation that owns this client has
    /// ended. A call from any other thread fails the run, even if the service ignores that thread's
    /// panic.
    fn context(&self) -> Option<ThreadContext> {
        let context = self.owner_context();
        if context.is_none() && self.is_alive() {
            let run = self.run.upgrade()?;
            run.services.get(self.service)?.record_panic(WRONG_THREAD);
            // A destructor may call the client while its thread unwinds, and a second panic would
            // abort the test process.
            assert!(std::thread::panicking(), "{WRONG_THREAD}");
        }
        context.filter(|context| context.instance.is_alive())
    }

    /// Sends a call to the client. The call is sent immediately, even if the reply is never
    /// awaited.
    ///
    /// # Panics
    ///
    /// This method and all others that reach the client panic if they are called outside the
    /// service's tasks and `spawn_blocking` closures, because the simulator cannot suspend and
    /// resume other threads.
    pub fn call(&self, call: ClientCall) -> Reply {
        let number = self.context().map(|context| {
            let number = context.instance.calls().add_call();
            self.send(&context, number, call);
            number
        });
        Reply { client: self.clone(), number }
    }

    /// Sends a call to the client and discards the reply.
    pub fn call_one_way(&self, call: ClientCall) {
        if let Some(context) = self.context() {
            // Call numbers start at 1, so the host finds no waiting call for this reply and
            // discards it.
            self.send(&context, 0, call);
        }
    }

    /// Sends a call whose reply goes to the client's mailbox. Returns the number that identifies
    /// the reply.
    pub fn post(&self, call: ClientCall) -> u32 {
        let Some(context) = self.context() else { return 0 };
        let number =
            context.instance.calls().add_posted_call(matches!(call, ClientCall::Send { .. }));
        self.send(&context, number, call);
        number
    }

    fn send(&self, context: &ThreadContext, number: u32, call: ClientCall) {
        let call = ServiceCall { client: self.number, number, call };
        context.instance.with_world(|world, process| world.call(process, call));
    }

    /// Removes and returns the oldest entry in the mailbox, with the number of its call.
    #[must_use]
    pub fn pop_mailbox(&self) -> Option<(u32, ClientReply)> {
        self.context()?.instance.calls().pop_mailbox(self.number)
    }

    /// Sets a function that is called after the mailbox has received entries. The function takes
    /// the place of a client's background thread, so it also runs while the service is blocked in
    /// [`KafkaClient::wait_for_mailbox`] or [`sleep`](super::sleep).
    pub fn set_listener(&self, listener: impl Fn() + Send + Sync + 'static) {
        if let Some(context) = self.context() {
            context.instance.calls().set_listener(self.number, Arc::new(listener));
        }
    }

    /// Blocks until the mailbox receives another entry or `timeout` expires. A timeout of zero
    /// still takes a little simulated time, so that a loop of such calls makes progress.
    ///
    /// If the process crashes or the run ends during the wait, the calling task is terminated.
    pub fn wait_for_mailbox(&self, timeout: Option<Duration>) {
        // After a crash, the call must still reach `block`, which terminates the task. Otherwise, a
        // polling loop would never end.
        let Some(context) = self.context().or_else(|| self.owner_context()) else { return };
        let mut calls = context.instance.calls();
        let (condition, timeout) = (
            calls.next_entry_condition(self.number),
            timeout.map(|timeout| calls.nonzero_timeout(timeout)),
        );
        drop(calls);
        context.block(condition, timeout);
    }
}

/// Returns the current service's wall-clock time in milliseconds, or `None` if called outside a
/// service.
#[must_use]
pub fn wall_clock() -> Option<Timestamp> {
    Some(ThreadContext::get()?.instance.with_world(|world, process| world.clocks(process).1))
}

/// Returns the current service's monotonic time, or `None` if called outside a service.
#[must_use]
pub fn monotonic_clock() -> Option<Instant> {
    Some(ThreadContext::get()?.instance.with_world(|world, process| world.clocks(process).0))
}

/// Returns the addresses of all brokers in the current service's cluster, or `None` if called
/// outside a service.
#[must_use]
pub fn bootstrap_servers() -> Option<String> {
    Some(ThreadContext::get()?.instance.shared.bootstrap_servers.clone())
}

/// Calls `inspect` with a running broker, for the parts of a request that the simulated protocol
/// does not carry, such as `validateOnly`. Returns `None` if no broker is running or if called
/// outside a service.
pub fn with_broker<T>(inspect: impl FnOnce(&Node) -> Option<T>) -> Option<T> {
    ThreadContext::get()?
        .instance
        .with_world(|world, _| inspect(world.running_nodes().find(|node| node.broker().is_some())?))
}

/// Returns Kafka's error for the settings of a new topic. The simulated controller would accept
/// some of those settings, because a scenario may scale sizes down.
#[doc(hidden)]
#[must_use]
pub fn new_topic_error(topic: &NewTopic) -> Option<ErrorCode> {
    settings_error(|validator| validator.validate_new_topic(topic))
}

/// Like [`new_topic_error`], for changes to a resource. A value of `None` deletes a key.
#[doc(hidden)]
#[must_use]
pub fn config_error(
    resource: &ConfigResource,
    changes: &[(&str, Option<&str>)],
) -> Option<ErrorCode> {
    settings_error(|validator| validator.validate(resource, changes))
}

fn settings_error(
    validate: impl FnOnce(&ConfigValidator<'_>) -> Result<(), ConfigRejection>,
) -> Option<ErrorCode> {
    let instance = ThreadContext::get()?.instance;
    let result = instance.with_world(|world, _| validate_settings(world, validate));
    result.err().map(|rejection| rejection.code)
}

/// Adds a warning about the current service to the run's verdict. The service's name is placed
/// before `message`.
pub fn warn(message: &str) {
    if let Some(ThreadContext { instance, .. }) = ThreadContext::get() {
        instance.shared.warn(format!("`{}` {message}", instance.service().name));
    }
}

/// A future that resolves to the reply to a Kafka client call. The future never completes if the
/// service has restarted since the client was created.
#[derive(Debug)]
#[must_use = "the call is still sent, but its reply is discarded"]
pub struct Reply {
    client: KafkaClient,
    number: Option<u32>,
}

impl Reply {
    /// Takes the reply if it has arrived.
    pub fn try_take(&mut self) -> Option<ClientReply> {
        let reply = self.client.context()?.instance.calls().take(self.number?);
        if reply.is_some() {
            self.number = None;
        }
        reply
    }

    /// Blocks until the reply arrives or `timeout` expires. In an async task, the call also blocks
    /// the service's other tasks.
    ///
    /// If the process crashes or the run ends during the wait, the calling task is terminated.
    pub fn wait(&mut self, timeout: Option<Duration>) -> Option<ClientReply> {
        let context = self.client.context().or_else(|| self.client.owner_context())?;
        // A call that has no number was made after a crash, or its reply has already been taken.
        if self.number.is_some() || !context.instance.is_alive() {
            context.block(WaitCondition::Reply(self.number.unwrap_or(0)), timeout);
        }
        self.try_take()
    }
}

impl Future for Reply {
    type Output = ClientReply;

    fn poll(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<ClientReply> {
        if let Some(reply) = self.try_take() {
            return Poll::Ready(reply);
        }
        if let (Some(context), Some(number)) = (self.client.context(), self.number) {
            context.instance.calls().set_waker(number, task.waker());
        }
        Poll::Pending
    }
}

impl Drop for Reply {
    fn drop(&mut self) {
        if let (Some(number), Some(context)) =
            (self.number, self.client.owner_context().filter(|context| context.instance.is_alive()))
        {
            context.instance.calls().forget(number);
        }
    }
}
