//! Tests properties, fault models, step-by-step simulations and exhaustive searches.

mod chapter;
mod false_properties;
mod models;
mod requirements;
mod state_machine;

fn panic_message<T>(test: impl FnOnce() -> T) -> String {
    let panic =
        std::panic::catch_unwind(std::panic::AssertUnwindSafe(test)).err().expect("the test fails");
    panic.downcast::<String>().map(|message| *message).unwrap_or_default()
}
