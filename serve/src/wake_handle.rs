//! Communication between the server thread (`Host`) and other threads. Other threads can wake the
//! server thread and collect its messages for the user.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use mio::Waker;

/// The thread that a [`WakeHandle`] wakes.
#[derive(Debug)]
enum WakeTarget {
    Host(Waker),
    /// A thread that has no sockets and waits in [`std::thread::park`].
    ParkedThread(std::thread::Thread),
}

/// A handle that wakes a cluster's server thread from another thread.
#[derive(Clone, Debug)]
pub struct WakeHandle {
    target: Arc<WakeTarget>,
    is_wake_pending: Arc<AtomicBool>,
    diagnostics: Arc<Mutex<Vec<String>>>,
    rejections: Arc<Mutex<Vec<ClientProblem>>>,
}

/// A request that the cluster could not serve.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ClientProblem {
    /// Whether a security rule has rejected the request.
    pub is_denial: bool,
    pub detail: String,
}

impl WakeHandle {
    pub(crate) fn new(waker: Waker) -> Self {
        Self::with_target(WakeTarget::Host(waker))
    }

    /// Creates a `WakeHandle` that unparks the current thread. Use this constructor in a thread
    /// that supervises clusters running on other threads.
    #[must_use]
    pub fn for_current_thread() -> Self {
        Self::with_target(WakeTarget::ParkedThread(std::thread::current()))
    }

    fn with_target(target: WakeTarget) -> Self {
        Self {
            target: Arc::new(target),
            is_wake_pending: Arc::default(),
            diagnostics: Arc::default(),
            rejections: Arc::default(),
        }
    }

    pub(crate) fn is_wake_pending(&self) -> bool {
        self.is_wake_pending.load(Ordering::Relaxed)
    }

    /// Makes [`Live::serve`](tribunal_core::live::Live::serve) return.
    pub fn wake(&self) {
        self.is_wake_pending.store(true, Ordering::Relaxed);
        match &*self.target {
            // The server thread checks the wakeup flag at least ten times per second, so a lost
            // wakeup only causes a delay.
            WakeTarget::Host(waker) => drop(waker.wake()),
            WakeTarget::ParkedThread(thread) => thread.unpark(),
        }
    }

    /// Clears the wakeup flag. Call this method before checking for pending work.
    pub fn clear_wakeup(&self) {
        self.is_wake_pending.store(false, Ordering::Relaxed);
    }

    /// Returns the client diagnostics that have accumulated since the last call.
    #[must_use]
    pub fn take_diagnostics(&self) -> Vec<String> {
        std::mem::take(&mut self.diagnostics.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Returns messages about the requests that were rejected since the last call. Each kind of
    /// rejection is reported once per client.
    #[must_use]
    pub fn take_rejections(&self) -> Vec<String> {
        let describe = |ClientProblem { is_denial, detail }| match is_denial {
            true => format!("rejected: {detail}"),
            false => detail,
        };
        self.take_problems().into_iter().map(describe).collect()
    }

    pub(crate) fn take_problems(&self) -> Vec<ClientProblem> {
        std::mem::take(&mut self.rejections.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn record_rejection(&self, problem: ClientProblem) {
        self.rejections.lock().unwrap_or_else(PoisonError::into_inner).push(problem);
        self.wake();
    }

    pub(crate) fn record_diagnostic(&self, text: String) {
        let mut diagnostics = self.diagnostics.lock().unwrap_or_else(PoisonError::into_inner);
        // Clients tend to repeat the same error, so skip duplicate messages.
        if !diagnostics.contains(&text) {
            diagnostics.push(text);
            self.wake();
        }
    }
}
