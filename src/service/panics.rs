//! Detects panics in the tasks that a service spawns.
//!
//! Tokio catches the panic of a spawned task and stores it in the task's `JoinHandle`, which most
//! services drop. Only a panic hook can see such a panic.

use std::cell::RefCell;
use std::panic::{PanicHookInfo, catch_unwind, panic_any, set_hook, take_hook};
use std::sync::{Arc, Mutex};

use super::program::panic_message;
use super::shared::locked;

/// The message of the first panic in one incarnation of a service.
#[derive(Clone, Debug, Default)]
pub(super) struct Panics(Arc<Mutex<Option<String>>>);

thread_local! {
    /// The incarnation whose code this thread is running, if any.
    static RUNNING: RefCell<Option<Panics>> = const { RefCell::new(None) };
}

/// The payload of a panic that tests whether the hook is installed.
struct Probe;

impl Panics {
    /// Attributes the panics of this thread to the incarnation, until [`Panics::leave`] is called.
    pub(super) fn enter(&self) {
        RUNNING.set(Some(self.clone()));
    }

    pub(super) fn leave() {
        RUNNING.set(None);
    }

    /// Records a panic, unless the incarnation has already panicked.
    pub(super) fn record(&self, message: impl FnOnce() -> String) {
        locked(&self.0).get_or_insert_with(message);
    }

    pub(super) fn has_occurred(&self) -> bool {
        locked(&self.0).is_some()
    }

    pub(super) fn take(&self) -> Option<String> {
        locked(&self.0).take()
    }
}

/// Installs the panic hook, unless it is still installed. A test can replace the hook at any time,
/// and hooks cannot be compared, so the only way to find out is to panic.
pub(super) fn install_hook() {
    static IS_INSTALLED: Mutex<bool> = Mutex::new(false);
    let mut is_installed = locked(&IS_INSTALLED);
    if *is_installed {
        let probe = Panics::default();
        probe.enter();
        drop(catch_unwind(|| panic_any(Probe)));
        Panics::leave();
        if probe.take().is_some() {
            return;
        }
    }
    let previous = take_hook();
    set_hook(Box::new(move |panic| {
        record_panic(panic);
        // The previous hook prints the message, which a user should see for every panic except the
        // probe.
        if !panic.payload().is::<Probe>() {
            previous(panic);
        }
    }));
    *is_installed = true;
}

fn record_panic(panic: &PanicHookInfo<'_>) {
    // The thread-local variable is gone if the thread panics while it exits.
    let _ = RUNNING.try_with(|current| {
        if let Some(panics) = &*current.borrow() {
            panics.record(|| panic_message(panic.payload()));
        }
    });
}
