//! A low-level call-and-reply interface to a service's Kafka clients. The `tribunal-rdkafka` crate implements the `rdkafka` API on
//! top of this module.
//!
//! Each client belongs to one incarnation of its service. Calls made after that incarnation has crashed are ignored, so destructors
//! can safely call the client.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::Future;
use std::panic::resume_unwind;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::thread::{self, ThreadId};

use super::host::Host;
use crate::config::{ConsumerConfig, ProducerConfig};
use crate::context::{ClientCall, ClientReply, ServiceCall};
use crate::ids::Incarnation;
use crate::time::{Duration, Timestamp};

thread_local! {
    /// The service that is currently running on this thread.
    static HERE: RefCell<Option<Here>> = const { RefCell::new(None) };
}

/// Identifies the running incarnation of a service and the `Host` that runs it.
#[derive(Clone)]
pub(super) struct Here {
    host: Rc<Host>,
    pub(super) service: usize,
    pub(super) incarnation: Incarnation,
}

/// A guard that marks this thread as running a service until the guard is dropped.
pub(super) struct Entered;

impl Drop for Entered {
    fn drop(&mut self) {
        HERE.with_borrow_mut(|here| *here = None);
    }
}

impl Here {
    pub(super) fn enter(host: &Rc<Host>, service: usize, incarnation: Incarnation) -> Entered {
        HERE.with_borrow_mut(|here| *here = Some(Self { host: Rc::clone(host), service, incarnation }));
        Entered
    }

    fn get() -> Option<Self> {
        // A thread-local destructor may call this function after `HERE` has been destroyed.
        HERE.try_with(|here| here.borrow().clone()).ok().flatten()
    }
}

/// Logs a line for the service that is running on this thread, if any.
pub(super) fn log(line: String) {
    if let Some(here) = Here::get() {
        here.host.try_with_world(|world, process| world.log(process, line), here.service);
    }
}

/// A service's pending Kafka client calls. A call remains pending until the service retrieves its reply.
#[derive(Debug, Default)]
pub(super) struct Calls {
    last: u32,
    clients: u8,
    waiting: BTreeMap<u32, WaitingCall>,
}

#[derive(Debug, Default)]
struct WaitingCall {
    reply: Option<ClientReply>,
    waker: Option<Waker>,
}

impl Calls {
    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }

    /// Stores a reply and returns the waker of the task that is waiting for it.
    pub(super) fn put(&mut self, number: u32, reply: ClientReply) -> Option<Waker> {
        let call = self.waiting.get_mut(&number)?;
        call.reply = Some(reply);
        call.waker.take()
    }

    pub(super) fn take(&mut self, number: u32) -> Option<ClientReply> {
        let reply = self.waiting.get_mut(&number)?.reply.take()?;
        self.waiting.remove(&number);
        Some(reply)
    }
}

/// A handle to one of a service's Kafka clients. Clones refer to the same client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KafkaClient {
    service: usize,
    incarnation: Incarnation,
    number: u8,
    thread: ThreadId,
}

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
        let here = Here::get()?;
        let number = here.host.calls(here.service).map(|mut calls| {
            let number = calls.clients;
            calls.clients = number.checked_add(1).expect("a service can create at most 255 Kafka clients per incarnation");
            number
        })?;
        let client = Self { service: here.service, incarnation: here.incarnation, number, thread: thread::current().id() };
        client.tell(call);
        Some(client)
    }

    /// Returns the incarnation that owns this client, if that incarnation is running on this thread.
    fn here(&self) -> Option<Here> {
        Here::get().filter(|here| here.service == self.service && here.incarnation == self.incarnation)
    }

    /// Sends a call to the client. The call is sent immediately, even if the reply is never awaited.
    ///
    /// # Panics
    ///
    /// Panics if called outside the service's thread, because the simulator cannot suspend and resume other threads.
    pub fn call(&self, call: ClientCall) -> Reply {
        assert!(
            thread::current().id() == self.thread,
            "a simulated service must use its Kafka clients in async tasks, not in `thread::spawn` or `spawn_blocking`"
        );
        let number = self.here().and_then(|here| {
            let number = here.host.calls(here.service).map(|mut calls| {
                calls.last += 1;
                let number = calls.last;
                calls.waiting.insert(number, WaitingCall::default());
                number
            })?;
            self.send(&here, number, call);
            Some(number)
        });
        Reply { client: self.clone(), number }
    }

    /// Sends a call to the client and discards the reply.
    pub fn tell(&self, call: ClientCall) {
        if let Some(here) = self.here() {
            self.send(&here, 0, call);
        }
    }

    fn send(&self, here: &Here, number: u32, call: ClientCall) {
        let call = ServiceCall { client: self.number, number, call };
        here.host.with_world(|world, process| world.call(process, call), here.service);
    }
}

/// Returns the current service's wall-clock time in milliseconds, or `None` if called outside a service.
#[must_use]
pub fn wall_clock() -> Option<Timestamp> {
    let here = Here::get()?;
    here.host.with_world(|world, process| world.clocks(process).1, here.service)
}

/// A future that resolves to the reply to a Kafka client call. The future never completes if the service has restarted since the
/// client was created.
#[derive(Debug)]
#[must_use = "the call is still sent, but its reply is discarded"]
pub struct Reply {
    client: KafkaClient,
    number: Option<u32>,
}

impl Reply {
    /// Takes the reply if it has arrived.
    pub fn try_take(&mut self) -> Option<ClientReply> {
        let here = self.client.here()?;
        let reply = here.host.calls(here.service)?.take(self.number?);
        if reply.is_some() {
            self.number = None;
        }
        reply
    }

    /// Blocks the service until the reply arrives or `timeout` expires. The service's other tasks do not run during the wait.
    ///
    /// If the process crashes or the run ends during the wait, the calling task is terminated.
    pub fn wait(&mut self, timeout: Option<Duration>) -> Option<ClientReply> {
        let (Some(here), Some(number)) = (self.client.here(), self.number) else { return None };
        match here.host.block(&here, number, timeout) {
            Ok(reply) => {
                if reply.is_some() {
                    self.number = None;
                }
                reply
            }
            // The service did not panic, so unwind without printing a panic message.
            Err(gone) => resume_unwind(Box::new(gone)),
        }
    }
}

impl Future for Reply {
    type Output = ClientReply;

    fn poll(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<ClientReply> {
        if let Some(reply) = self.try_take() {
            return Poll::Ready(reply);
        }
        if let (Some(here), Some(number)) = (self.client.here(), self.number)
            && let Some(mut calls) = here.host.calls(here.service)
            && let Some(call) = calls.waiting.get_mut(&number)
        {
            call.waker = Some(task.waker().clone());
        }
        Poll::Pending
    }
}

impl Drop for Reply {
    fn drop(&mut self) {
        if let (Some(number), Some(here)) = (self.number, self.client.here())
            && let Some(mut calls) = here.host.calls(here.service)
        {
            calls.waiting.remove(&number);
        }
    }
}
