//! The way from other threads to the host: they wake it, and it tells them what users should know.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use mio::Waker;

/// What waits for a call.
#[derive(Debug)]
enum Sleeper {
    Host(Waker),
    /// A thread without sockets, in [`std::thread::park`].
    Parked(std::thread::Thread),
}

/// Wakes a served cluster from another thread.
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

    /// Wakes this thread when it is parked: one that looks after clusters on other threads.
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

    /// Ends [`Live::serve`](tribunal::live::Live::serve).
    pub fn call(&self) {
        self.is_calling.store(true, Ordering::Relaxed);
        match &*self.sleeper {
            // The host looks at the flag at least ten times a second, so a lost call is only late.
            Sleeper::Host(waker) => drop(waker.wake()),
            Sleeper::Parked(thread) => thread.unpark(),
        }
    }

    /// To be called before what the call was for is looked at.
    pub fn hear(&self) {
        self.is_calling.store(false, Ordering::Relaxed);
    }

    /// What users should know about their clients, since the last call of this function.
    #[must_use]
    pub fn take_notes(&self) -> Vec<String> {
        std::mem::take(&mut self.notes.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// The kinds of requests that were refused since the last call of this function, each once for a client.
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
        // Clients repeat their mistakes.
        if !notes.contains(&text) {
            notes.push(text);
            self.call();
        }
    }
}
