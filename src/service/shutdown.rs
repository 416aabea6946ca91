//! The signal with which a `shutdown` fault asks a service to stop.

use std::future::poll_fn;
use std::sync::{Arc, Mutex};
use std::task::{Poll, Waker};

use super::shared::locked;

#[derive(Debug, Default)]
pub(super) struct Signal(Mutex<SignalState>);

#[derive(Debug, Default)]
struct SignalState {
    /// Whether the service has shown interest in the signal, which is the equivalent of installing
    /// a handler.
    is_handled: bool,
    is_requested: bool,
    wakers: Vec<Waker>,
}

impl Signal {
    /// Delivers the signal, and returns whether the service handles it.
    pub(super) fn request(&self) -> bool {
        let mut state = locked(&self.0);
        state.is_requested = true;
        let (wakers, is_handled) = (std::mem::take(&mut state.wakers), state.is_handled);
        drop(state);
        wakers.into_iter().for_each(Waker::wake);
        is_handled
    }

    pub(super) fn is_requested(&self) -> bool {
        let mut state = locked(&self.0);
        state.is_handled = true;
        state.is_requested
    }

    pub(super) fn wait(self: &Arc<Self>) -> impl Future<Output = ()> + Send + Unpin + use<> {
        // Creating the future installs the handler, because a `select!` may not poll the future
        // before the signal arrives.
        locked(&self.0).is_handled = true;
        let signal = Arc::clone(self);
        poll_fn(move |task| {
            let mut state = locked(&signal.0);
            if state.is_requested {
                return Poll::Ready(());
            }
            if !state.wakers.iter().any(|waker| waker.will_wake(task.waker())) {
                state.wakers.push(task.waker().clone());
            }
            Poll::Pending
        })
    }
}
