//! Communication between the server thread (`Host`) and other threads. Other threads can wake the server thread and collect its
//! messages for the user.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use mio::Waker;

/// The thread that a [`Caller`] wakes.
#[derive(Debug)]
enum Sleeper {
    Host(Waker),
    /// A thread that has no sockets and waits in [`std::thread::park`].
    Parked(std::thread::Thread),
}

/// A handle that wakes a cluster's server thread from another thread.
#[derive(Clone, Debug)]
pub struct Caller {
    sleeper: Arc<Sleeper>,
    is_calling: Arc<AtomicBool>,
    notes: Arc<Mutex<Vec<String>>>,
    refusals: Arc<Mutex<Vec<String>>>,
}

impl Caller {
    pub(crate) fn new(waker: Waker) -> Self {
        Self::of(Sleeper::Host(waker))
    }

    /// Creates a `Caller` that unparks the current thread. Use this constructor in a thread that supervises clusters running on
    /// other threads.
    #[must_use]
    pub fn of_this_thread() -> Self {
        Self::of(Sleeper::Parked(std::thread::current()))
    }

    fn of(sleeper: Sleeper) -> Self {
        Self { sleeper: Arc::new(sleeper), is_calling: Arc::default(), notes: Arc::default(), refusals: Arc::default() }
    }

    pub(crate) fn is_calling(&self) -> bool {
        self.is_calling.load(Ordering::Relaxed)
    }

    /// Makes [`Live::serve`](tribunal::live::Live::serve) return.
    pub fn call(&self) {
        self.is_calling.store(true, Ordering::Relaxed);
        match &*self.sleeper {
            // The server thread checks the wakeup flag at least ten times per second, so a lost wakeup only causes a delay.
            Sleeper::Host(waker) => drop(waker.wake()),
            Sleeper::Parked(thread) => thread.unpark(),
        }
    }

    /// Clears the wakeup flag. Call this method before checking for pending work.
    pub fn hear(&self) {
        self.is_calling.store(false, Ordering::Relaxed);
    }

    /// Returns the client diagnostics that have accumulated since the last call.
    #[must_use]
    pub fn take_notes(&self) -> Vec<String> {
        std::mem::take(&mut self.notes.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Returns messages about the requests that were rejected since the last call. Each kind of rejection is reported once per
    /// client.
    #[must_use]
    pub fn take_refusals(&self) -> Vec<String> {
        std::mem::take(&mut self.refusals.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn refused(&self, text: String) {
        self.refusals.lock().unwrap_or_else(PoisonError::into_inner).push(text);
        self.call();
    }

    pub(crate) fn note(&self, text: String) {
        let mut notes = self.notes.lock().unwrap_or_else(PoisonError::into_inner);
        // Clients tend to repeat the same error, so skip duplicate messages.
        if !notes.contains(&text) {
            notes.push(text);
            self.call();
        }
    }
}
