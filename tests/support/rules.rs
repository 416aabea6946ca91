//! Selects the rules that the state machines of a test follow, which are the latest by default.

use std::cell::Cell;
use std::sync::LazyLock;

use tribunal::config::Profile;
use tribunal::context::Context;
use tribunal_model::internal::{Rule, RuleSetup, Rules, ServerConfig};

thread_local! {
    static OMITTED: Cell<Option<Rule>> = const { Cell::new(None) };
}

/// Runs a test with the former behavior of `rule`, if there is one.
pub fn without_rule<T>(rule: Option<Rule>, test: impl FnOnce() -> T) -> T {
    let previous = OMITTED.replace(rule);
    let result = test();
    OMITTED.set(previous);
    result
}

/// Returns the rules of the running test, for a state machine with the timeouts of `profile`.
#[must_use]
pub fn test_rules(profile: Profile) -> Rules {
    static LATEST: LazyLock<[Rules; 2]> =
        LazyLock::new(|| [Profile::Fast, Profile::Kafka].map(|it| Rules::latest(u32::MAX, it)));
    let [fast, kafka] = *LATEST;
    let latest = if profile == Profile::Fast { fast } else { kafka };
    match OMITTED.get() {
        None => latest,
        // These rules correct the validation that `ValidateByDefinitions` has replaced.
        Some(rule @ (Rule::NormalizeConfigValues | Rule::LimitConfigValueLength)) => {
            latest.with(rule, false).with(Rule::ValidateByDefinitions, false)
        }
        Some(rule) => latest.with(rule, false),
    }
}

/// Gives the context of a server the rules of the running test. The servers of the tests have the
/// timeouts of the `fast` profile.
#[must_use]
pub fn with_server_rules(mut context: Context<'_>) -> Context<'_> {
    static SERVER: LazyLock<ServerConfig> = LazyLock::new(|| ServerConfig::of(Profile::Fast));
    let mut setup = RuleSetup::new(test_rules(Profile::Fast), Some(&SERVER.extra), &[]);
    setup.added = Some(&SERVER.added);
    context.set_rule_setup(setup);
    context
}
