//! Catches failed assertions in the simulated state machines.
//!
//! A failed assertion is reported as the result of the run, so it must not terminate the program or
//! print to the terminal.

use std::cell::{Cell, RefCell};
use std::panic::{AssertUnwindSafe, PanicHookInfo, catch_unwind, set_hook, take_hook};
use std::sync::Once;

use tribunal_model::internal::source_path;

thread_local! {
    /// Whether this thread is running a state machine step. This flag is stored separately from the
    /// panic message, because the flag is set on every step and must be cheap to update.
    static IS_GUARDED: Cell<bool> = const { Cell::new(false) };
    /// The message of the most recent panic inside a step.
    static MESSAGE: RefCell<String> = const { RefCell::new(String::new()) };
}

static HOOK: Once = Once::new();

/// Runs one step of a state machine. If the step panics, returns the panic message with its file
/// and line as an error.
#[doc(hidden)]
pub fn catch_assertion(step: impl FnOnce()) -> Result<(), String> {
    HOOK.call_once(|| {
        // Only a panic hook can see the location of a panic. The hook is global, so panics outside
        // a step are forwarded to the previous hook.
        let previous = take_hook();
        set_hook(Box::new(move |panic| {
            if !record_panic(panic) {
                previous(panic);
            }
        }));
    });
    // Calls to `catch_assertion` can nest, because a replay catches panics both around the whole
    // session and around each step.
    let was_guarded = IS_GUARDED.replace(true);
    let outcome = catch_unwind(AssertUnwindSafe(step));
    IS_GUARDED.set(was_guarded);
    outcome.map_err(|_| MESSAGE.take())
}

/// Saves the message of a panic inside a step. Returns `false` if this thread is not running a
/// step.
fn record_panic(panic: &PanicHookInfo<'_>) -> bool {
    if !IS_GUARDED.get() {
        return false;
    }
    MESSAGE.with_borrow_mut(|recorded| {
        let payload = panic.payload();
        let text = payload
            .downcast_ref::<&str>()
            .copied()
            .or_else(|| payload.downcast_ref::<String>().map(String::as_str));
        let location = panic.location().map_or_else(String::new, |location| {
            format!(" at {}:{}", source_path(location), location.line())
        });
        *recorded = format!("{}{location}", text.unwrap_or("a panic without a message"));
        true
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn returns_failed_assertion_as_error() {
        assert_eq!(catch_assertion(|| {}), Ok(()));
        let failure =
            catch_assertion(|| panic!("offsets do not go back")).expect_err("the step failed");
        assert!(failure.starts_with("offsets do not go back at "), "{failure}");
        assert_eq!(catch_assertion(|| {}), Ok(()));
    }
}
