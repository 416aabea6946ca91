//! Deprecated module paths and function names, kept so that existing programs still compile. Do not
//! add new functionality here.

/// Modules that have moved out of [`crate::sim`].
pub mod sim {
    macro_rules! moved {
        ($($old:ident => $new:path, $note:literal;)*) => {
            $(#[deprecated(note = $note)]
            #[doc(hidden)]
            pub mod $old {
                pub use $new::*;
            })*
        };
    }

    moved! {
        batch => crate::trial::batch, "moved to `tribunal::trial::batch`";
        explore => crate::trial::explore, "moved to `tribunal::trial::explore`";
        live => crate::live, "moved to `tribunal::live`";
        remedy => crate::trial::fixes, "moved to `tribunal::trial::remedy`";
        scenario => crate::scenario, "moved to `tribunal::scenario`";
        trial => crate::trial, "moved to `tribunal::trial`";
    }
}

/// Functions in [`crate::trial`] that [`Trial`](crate::Trial) has replaced.
#[allow(deprecated, reason = "the deprecated items refer to each other")]
pub mod trial {
    use crate::check::CustomCheck;
    use crate::scenario::Scenario;
    use crate::sim::host::HostKind;
    use crate::{Outcome, Trial};

    #[deprecated(note = "use `Trial`")]
    #[doc(hidden)]
    #[derive(Clone, Debug)]
    pub struct TrialOptions {
        pub host: HostKind,
        pub seed: u64,
        /// Whether the outcome includes the run's events.
        pub keep_trace: bool,
    }

    #[deprecated(note = "use `Trial::new(scenario).with_check(…).run(seed)`")]
    #[doc(hidden)]
    #[must_use]
    pub fn run_with(scenario: &Scenario, seed: u64, mut check: impl CustomCheck) -> Outcome {
        Trial::new(scenario).run_checked(seed, Some(&mut check))
    }

    #[deprecated(note = "use `Trial::new(scenario).run(seed)`")]
    #[doc(hidden)]
    #[must_use]
    pub fn hold(scenario: &Scenario, options: &TrialOptions) -> Outcome {
        Trial::new(scenario).host(options.host).keep_trace(options.keep_trace).run(options.seed)
    }

    #[deprecated(note = "use `Trial::new(scenario).with_client_summary().run(seed)`")]
    #[doc(hidden)]
    #[must_use]
    pub fn hold_with_account(scenario: &Scenario, options: &TrialOptions) -> Outcome {
        Trial::new(scenario)
            .host(options.host)
            .keep_trace(options.keep_trace)
            .with_client_summary()
            .run(options.seed)
    }
}

/// Functions in [`crate::trial::batch`] that [`Trial`](crate::Trial) has replaced.
pub mod batch {
    use std::collections::BTreeSet;
    use std::ops::{ControlFlow, Range};

    use crate::check::CustomCheck;
    use crate::scenario::Scenario;
    use crate::{Batch, Failure, Plan, Trial};

    #[deprecated(note = "use `Trial::new(scenario).with_check(check).run_seeds(seeds)`")]
    #[doc(hidden)]
    #[must_use]
    pub fn run_seeds_with<C: CustomCheck>(
        scenario: &Scenario,
        seeds: Range<u64>,
        check: impl Fn() -> C + Sync,
    ) -> Batch {
        Trial::new(scenario).with_check(check).run_seeds(seeds)
    }

    #[deprecated(note = "use `Trial::run_plan`")]
    #[doc(hidden)]
    pub fn hold(
        scenario: &Scenario,
        plan: &Plan,
        until_failure: bool,
        progress: &dyn Fn(u64, u64),
    ) -> Batch {
        Trial::new(scenario).run_plan(plan, &BTreeSet::new(), &mut |batch, _| {
            progress(batch.seeds, batch.failed);
            if until_failure && batch.failed > 0 {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        })
    }

    #[deprecated(note = "use `Trial::run_plan`")]
    #[doc(hidden)]
    pub fn hold_until(
        scenario: &Scenario,
        plan: &Plan,
        after_each: &mut dyn FnMut(&Batch, &[Failure]) -> ControlFlow<()>,
    ) -> Batch {
        Trial::new(scenario)
            .run_plan(plan, &BTreeSet::new(), &mut |batch, last| after_each(batch, &last.failures))
    }

    #[deprecated(note = "use `Trial::run_plan`")]
    #[doc(hidden)]
    pub fn hold_rest(
        scenario: &Scenario,
        plan: &Plan,
        done: &BTreeSet<u64>,
        after_each: &mut dyn FnMut(&Batch, &Batch) -> ControlFlow<()>,
    ) -> Batch {
        Trial::new(scenario).run_plan(plan, done, after_each)
    }
}
