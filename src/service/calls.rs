//! Tracks a service's pending calls to its Kafka clients, and holds their replies until the service
//! retrieves them.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::task::Waker;

use crate::context::{ClientReply, ServiceReply};
use crate::time::Duration;

/// The bit that is set in the number of each call whose reply goes to a mailbox.
/// [`ServiceReply::NOTICE`] has this bit too.
const POSTED_BIT: u32 = 1 << 31;
/// The number of the host's call that waits for a shutdown request.
pub(super) const SHUTDOWN: u32 = u32::MAX - 1;
/// The shortest and the longest time that a wait with a timeout of zero takes. The time doubles
/// with each such wait until the service receives a reply, so that an idle busy loop does not slow
/// the simulation down.
const BUSY_WAIT: (Duration, Duration) = (Duration(10), Duration(1_000));

pub(super) type Listener = Arc<dyn Fn() + Send + Sync>;

/// The event that ends a blocking call before its timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WaitCondition {
    /// The reply to the call with this number.
    Reply(u32),
    /// An entry in a client's mailbox, which has received `seen` entries so far.
    MailboxEntry { client: u8, seen: u64 },
    /// Only the timeout ends the call.
    Timeout,
}

impl WaitCondition {
    /// Returns whether listeners run during the wait. They do not run during a request such as a
    /// commit, because its caller may hold a lock that a callback needs.
    pub(super) fn runs_listeners(self) -> bool {
        !matches!(self, Self::Reply(_))
    }
}

#[derive(Default)]
pub(super) struct Calls {
    last: u32,
    waiting: BTreeMap<u32, WaitingCall>,
    /// The mailbox of each client.
    mailboxes: Vec<Mailbox>,
    /// The clients whose listeners are due.
    pending_listeners: VecDeque<u8>,
    busy_wait: Duration,
}

#[derive(Default)]
struct WaitingCall {
    reply: Option<ClientReply>,
    waker: Option<Waker>,
}

#[derive(Default)]
struct Mailbox {
    entries: VecDeque<(u32, ClientReply)>,
    received: u64,
    listener: Option<Listener>,
}

impl Calls {
    pub(super) fn add_client(&mut self) -> u8 {
        let number = u8::try_from(self.mailboxes.len()).ok().filter(|number| *number < u8::MAX);
        self.mailboxes.push(Mailbox::default());
        number.expect("a service can create at most 255 Kafka clients per incarnation")
    }

    pub(super) fn add_call(&mut self) -> u32 {
        self.last += 1;
        self.waiting.insert(self.last, WaitingCall::default());
        self.last
    }

    /// Returns the number for a call whose reply goes to a mailbox. A service that sends a record
    /// is not in an idle loop.
    pub(super) fn add_posted_call(&mut self, is_send: bool) -> u32 {
        if is_send {
            self.busy_wait = Duration::ZERO;
        }
        self.last += 1;
        self.last | POSTED_BIT
    }

    pub(super) fn forget(&mut self, number: u32) {
        self.waiting.remove(&number);
    }

    pub(super) fn set_waker(&mut self, number: u32, waker: &Waker) {
        if let Some(call) = self.waiting.get_mut(&number) {
            call.waker = Some(waker.clone());
        }
    }

    /// Stores a reply. Returns `None` if nothing waits for the reply, and otherwise the waker of
    /// the task that waits for it, if any.
    pub(super) fn store_reply(
        &mut self,
        ServiceReply { client, number, reply }: ServiceReply,
    ) -> Option<Option<Waker>> {
        if number & POSTED_BIT == 0 {
            let call = self.waiting.get_mut(&number)?;
            call.reply = Some(reply);
            return Some(call.waker.take());
        }
        let mailbox = self.mailboxes.get_mut(usize::from(client))?;
        mailbox.entries.push_back((number, reply));
        mailbox.received += 1;
        self.busy_wait = Duration::ZERO;
        if mailbox.listener.is_some() && !self.pending_listeners.contains(&client) {
            self.pending_listeners.push_back(client);
        }
        Some(None)
    }

    pub(super) fn take(&mut self, number: u32) -> Option<ClientReply> {
        let reply = self.waiting.get_mut(&number)?.reply.take()?;
        self.waiting.remove(&number);
        Some(reply)
    }

    pub(super) fn pop_mailbox(&mut self, client: u8) -> Option<(u32, ClientReply)> {
        self.mailboxes.get_mut(usize::from(client))?.entries.pop_front()
    }

    pub(super) fn set_listener(&mut self, client: u8, listener: Listener) {
        if let Some(mailbox) = self.mailboxes.get_mut(usize::from(client)) {
            mailbox.listener = Some(listener);
        }
    }

    /// Returns the next listener whose mailbox has received entries since the listener was last
    /// called.
    pub(super) fn next_listener(&mut self) -> Option<Listener> {
        let client = self.pending_listeners.pop_front()?;
        self.mailboxes.get(usize::from(client))?.listener.clone()
    }

    /// Returns the event that occurs when a client's mailbox receives its next entry.
    pub(super) fn next_entry_condition(&self, client: u8) -> WaitCondition {
        WaitCondition::MailboxEntry {
            client,
            seen: self.mailboxes.get(usize::from(client)).map_or(0, |mailbox| mailbox.received),
        }
    }

    pub(super) fn has_occurred(&self, condition: WaitCondition) -> bool {
        match condition {
            WaitCondition::Reply(number) => {
                self.waiting.get(&number).is_some_and(|call| call.reply.is_some())
            }
            WaitCondition::MailboxEntry { client, .. } => {
                self.next_entry_condition(client) != condition
            }
            WaitCondition::Timeout => false,
        }
    }

    /// Replaces a timeout of zero with the time that one iteration of a busy loop takes.
    pub(super) fn nonzero_timeout(&mut self, timeout: Duration) -> Duration {
        if timeout > Duration::ZERO {
            return timeout;
        }
        self.busy_wait = self.busy_wait.plus(self.busy_wait).clamp(BUSY_WAIT.0, BUSY_WAIT.1);
        self.busy_wait
    }
}
