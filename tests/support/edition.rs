//! Selects the scenario edition whose behavior the state machines of a test have.

use std::cell::Cell;
use std::sync::LazyLock;

use tribunal::config::{ExtraBrokerConfig, Profile};
use tribunal::context::{Context, Corrections};

thread_local! {
    static IS_CURRENT: Cell<bool> = const { Cell::new(false) };
}

/// Runs a test with the behavior of the current edition. Other tests have that of edition 2.
pub fn in_current_edition<T>(test: impl FnOnce() -> T) -> T {
    let previous = IS_CURRENT.replace(true);
    let result = test();
    IS_CURRENT.set(previous);
    result
}

/// Gives a context the edition of the running test.
#[must_use]
pub fn with_edition(mut context: Context<'_>) -> Context<'_> {
    static SERVER: LazyLock<ExtraBrokerConfig> =
        LazyLock::new(|| ExtraBrokerConfig::of(Profile::Fast));
    if IS_CURRENT.get() {
        let mut corrections = Corrections::default();
        corrections.server = Some(&SERVER);
        corrections.has_kafka_group_errors = true;
        context.set_corrections(corrections);
        context.set_edition(3);
    }
    context
}
