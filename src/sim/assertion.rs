//! Catches failed assertions of machines. Such a failure is a result of the run, so it must not end the program or print to the
//! terminal.

use std::cell::{Cell, RefCell};
use std::panic::{AssertUnwindSafe, PanicHookInfo, catch_unwind, set_hook, take_hook};
use std::sync::Once;

thread_local! {
    /// Whether this thread runs a machine's step. Apart from the message, because it is set in every turn, and a flag costs nothing.
    static IS_GUARDED: Cell<bool> = const { Cell::new(false) };
    /// The message of the step's panic.
    static MESSAGE: RefCell<String> = const { RefCell::new(String::new()) };
}

static HOOK: Once = Once::new();

/// Runs a machine's step. Errors: the message of the failed assertion, with its file and line.
pub(crate) fn guarded(step: impl FnOnce()) -> Result<(), String> {
    HOOK.call_once(|| {
        // The hook is the only one that gets the location of a panic. It is global, and panics outside of a step go to the previous
        // hook.
        let previous = take_hook();
        set_hook(Box::new(move |panic| {
            if !note(panic) {
                previous(panic);
            }
        }));
    });
    // A replay is guarded as a whole, and each of its steps too.
    let outer = IS_GUARDED.replace(true);
    let outcome = catch_unwind(AssertUnwindSafe(step));
    IS_GUARDED.set(outer);
    outcome.map_err(|_| MESSAGE.take())
}

/// Keeps the message of a panic inside a step. False when this thread runs no step.
fn note(panic: &PanicHookInfo<'_>) -> bool {
    if !IS_GUARDED.get() {
        return false;
    }
    MESSAGE.with_borrow_mut(|noted| {
        let payload = panic.payload();
        let text = payload.downcast_ref::<&str>().copied().or_else(|| payload.downcast_ref::<String>().map(String::as_str));
        let location = panic.location().map_or_else(String::new, |location| format!(" at {}:{}", location.file(), location.line()));
        *noted = format!("{}{location}", text.unwrap_or("a panic without a message"));
        true
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_assertion_is_a_value() {
        assert_eq!(guarded(|| {}), Ok(()));
        let failure = guarded(|| panic!("offsets do not go back")).expect_err("the step failed");
        assert!(failure.starts_with("offsets do not go back at "), "{failure}");
        assert_eq!(guarded(|| {}), Ok(()));
    }
}
