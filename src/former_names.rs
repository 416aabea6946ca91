//! The former names of renamed items, kept so that existing programs still compile. Do not use them
//! in new code.

#[cfg(any(feature = "service", feature = "testing"))]
tribunal_core::renamed_items! {
    service { Ending = ServiceReturn }
    testing {
        DrawnScenario = GeneratedScenario,
        NotKept = TestFailure,
        kept = check_seeds,
        kept_with = check_seeds_with,
    }
}

#[cfg(feature = "service")]
#[doc(hidden)]
impl crate::service::client::KafkaClient {
    tribunal_core::renamed_methods! {
        fn tell(&self, call: crate::context::ClientCall) = call_one_way;
        fn take_mail(&self) -> Option<(u32, crate::context::ClientReply)> = pop_mailbox;
        fn wait_for_mail(&self, timeout: Option<crate::time::Duration>) = wait_for_mailbox;
    }
}

#[cfg(feature = "service")]
#[doc(hidden)]
impl crate::service::Env {
    tribunal_core::renamed_methods! {
        #[must_use]
        fn life(&self) -> u32 = incarnation;
    }
}

#[cfg(all(feature = "service", feature = "testing"))]
#[doc(hidden)]
impl crate::service::ServiceTrial {
    tribunal_core::renamed_methods! {
        #[track_caller]
        fn kept(
            &self, scenario: &crate::Scenario, seeds: std::ops::Range<u64>
        ) -> Result<(), crate::testing::TestFailure> = check_seeds;
    }

    #[track_caller]
    pub fn kept_with<C: crate::CustomCheck>(
        &self,
        scenario: &crate::Scenario,
        seeds: std::ops::Range<u64>,
        check: impl Fn() -> C + Sync,
    ) -> Result<(), crate::testing::TestFailure> {
        self.check_seeds_with(scenario, seeds, check)
    }
}
