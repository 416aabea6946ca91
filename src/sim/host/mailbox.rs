//! Passes a value between two madsim tasks on the same thread.

use std::future::poll_fn;
use std::sync::{Mutex, PoisonError};
use std::task::{Poll, Waker};

/// A slot that holds at most one value and at most one waiting task.
#[derive(Debug)]
pub(super) struct Mailbox<T> {
    inner: Mutex<(Option<T>, Option<Waker>)>,
}

impl<T> Default for Mailbox<T> {
    fn default() -> Self {
        Self { inner: Mutex::new((None, None)) }
    }
}

impl<T> Mailbox<T> {
    /// Stores a value and wakes the waiting task.
    pub(super) fn put(&self, value: T) {
        let mut inner = self.inner.lock().unwrap_or_else(PoisonError::into_inner);
        inner.0 = Some(value);
        let waker = inner.1.take();
        // Release the lock first, because the waker runs runtime code that must not execute under
        // the lock.
        drop(inner);
        if let Some(waker) = waker {
            waker.wake();
        }
    }

    /// Waits for a value and removes it.
    pub(super) async fn take(&self) -> T {
        poll_fn(|task| {
            let mut inner = self.inner.lock().unwrap_or_else(PoisonError::into_inner);
            match inner.0.take() {
                Some(value) => Poll::Ready(value),
                None => {
                    inner.1 = Some(task.waker().clone());
                    Poll::Pending
                }
            }
        })
        .await
    }
}
