//! A service's main future, which the runtime polls alongside any spawned tasks.
//!
//! The future is not spawned as a tokio task, because tasks must be `Send` and a program's `main` future does not have to be.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Wake, Waker};

use super::shared::Gone;

/// Describes how a service function finished.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ProgramEnd {
    Returned,
    Failed(String),
    Panicked(String),
}

type MainFuture = Pin<Box<dyn Future<Output = Option<String>>>>;

pub(super) struct Program {
    running: MainFuture,
    alarm: Arc<Alarm>,
}

/// A waker that marks the main future as ready to be polled and then wakes the runtime.
#[derive(Default)]
struct Alarm {
    is_awake: AtomicBool,
    runtime: Mutex<Option<Waker>>,
}

impl Wake for Alarm {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_awake.store(true, Ordering::Release);
        let runtime = self.runtime.lock().unwrap_or_else(PoisonError::into_inner).clone();
        runtime.into_iter().for_each(Waker::wake);
    }
}

impl Program {
    pub(super) fn new(running: MainFuture) -> Self {
        let alarm = Alarm { is_awake: AtomicBool::new(true), runtime: Mutex::new(None) };
        Self { running, alarm: Arc::new(alarm) }
    }

    pub(super) fn is_awake(&self) -> bool {
        self.alarm.is_awake.load(Ordering::Acquire)
    }

    /// Polls the main future if it has been woken.
    pub(super) fn poll(&mut self, runtime: &Waker) -> Poll<ProgramEnd> {
        let mut known = self.alarm.runtime.lock().unwrap_or_else(PoisonError::into_inner);
        if !known.as_ref().is_some_and(|known| known.will_wake(runtime)) {
            *known = Some(runtime.clone());
        }
        drop(known);
        if !self.alarm.is_awake.swap(false, Ordering::AcqRel) {
            return Poll::Pending;
        }
        let waker = Waker::from(Arc::clone(&self.alarm));
        let polled = catch_unwind(AssertUnwindSafe(|| self.running.as_mut().poll(&mut Context::from_waker(&waker))));
        match polled {
            Ok(Poll::Pending) => Poll::Pending,
            Ok(Poll::Ready(None)) => Poll::Ready(ProgramEnd::Returned),
            Ok(Poll::Ready(Some(error))) => Poll::Ready(ProgramEnd::Failed(error)),
            // The service's process crashed during a blocking call.
            Err(panic) if panic.is::<Gone>() => Poll::Ready(ProgramEnd::Returned),
            Err(panic) => Poll::Ready(ProgramEnd::Panicked(text_of(&*panic))),
        }
    }
}

/// Extracts the message from a panic payload.
pub(super) fn text_of(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref::<&str>().copied());
    text.unwrap_or("(no panic message)").to_owned()
}
