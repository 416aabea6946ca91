//! A service's main future, which the runtime polls alongside any spawned tasks.
//!
//! The future is not spawned as a tokio task, because tasks must be `Send` and a program's `main`
//! future does not have to be.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Wake, Waker};

use super::shared::Terminated;

/// Describes how a service function finished.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ProgramExit {
    Returned,
    Failed(String),
    Panicked(String),
}

type MainFuture = Pin<Box<dyn Future<Output = Option<String>>>>;

pub(super) struct Program {
    future: MainFuture,
    main_waker: Arc<MainWaker>,
}

/// A waker that marks the main future as ready to be polled and then wakes the runtime.
#[derive(Default)]
struct MainWaker {
    is_woken: AtomicBool,
    runtime: Mutex<Option<Waker>>,
}

impl Wake for MainWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_woken.store(true, Ordering::Release);
        let runtime = self.runtime.lock().unwrap_or_else(PoisonError::into_inner).clone();
        runtime.into_iter().for_each(Waker::wake);
    }
}

impl Program {
    pub(super) fn new(future: MainFuture) -> Self {
        let main_waker = MainWaker { is_woken: AtomicBool::new(true), runtime: Mutex::new(None) };
        Self { future, main_waker: Arc::new(main_waker) }
    }

    pub(super) fn is_woken(&self) -> bool {
        self.main_waker.is_woken.load(Ordering::Acquire)
    }

    /// Polls the main future if it has been woken.
    pub(super) fn poll(&mut self, runtime: &Waker) -> Poll<ProgramExit> {
        let mut stored_waker =
            self.main_waker.runtime.lock().unwrap_or_else(PoisonError::into_inner);
        if !stored_waker.as_ref().is_some_and(|stored_waker| stored_waker.will_wake(runtime)) {
            *stored_waker = Some(runtime.clone());
        }
        drop(stored_waker);
        if !self.main_waker.is_woken.swap(false, Ordering::AcqRel) {
            return Poll::Pending;
        }
        let waker = Waker::from(Arc::clone(&self.main_waker));
        let polled = catch_unwind(AssertUnwindSafe(|| {
            self.future.as_mut().poll(&mut Context::from_waker(&waker))
        }));
        match polled {
            Ok(Poll::Pending) => Poll::Pending,
            Ok(Poll::Ready(None)) => Poll::Ready(ProgramExit::Returned),
            Ok(Poll::Ready(Some(error))) => Poll::Ready(ProgramExit::Failed(error)),
            // The service's process crashed during a blocking call.
            Err(panic) if panic.is::<Terminated>() => Poll::Ready(ProgramExit::Returned),
            Err(panic) => Poll::Ready(ProgramExit::Panicked(panic_message(&*panic))),
        }
    }
}

/// Extracts the message from a panic payload.
pub(super) fn panic_message(panic: &(dyn Any + Send)) -> String {
    let text = panic
        .downcast_ref::<String>()
        .map(String::as_str)
        .or_else(|| panic.downcast_ref::<&str>().copied());
    text.unwrap_or("(no panic message)").to_owned()
}
