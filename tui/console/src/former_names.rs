//! The former names of renamed methods and constants, kept so that existing programs still compile.
//! Do not use them in new code.

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::museum::exhibit::Exhibit {
    pub fn behaves(&self) -> bool {
        self.meets_expectations()
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::museum::exhibit::ExhibitRun {
    pub fn many_result(&self) -> Option<String> {
        self.seed_summary()
    }

    pub fn measured(&self) -> String {
        self.format_counts()
    }

    pub fn place(&self, check: &tribunal_core::check::CheckResult) -> String {
        self.violation_location(check)
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl<'s> crate::run::region_latency::RegionLatencies<'s> {
    pub fn of(
        geography: &'s tribunal_core::scenario::Geography,
        trace: Option<&tribunal_core::trace::Trace>,
    ) -> Option<Self> {
        Self::from_trace(geography, trace)
    }

    pub fn costs_text(&self) -> String {
        self.latencies_text()
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::search::file::ResultsFile {
    pub fn take_former(&mut self) -> tribunal_core::Batch {
        self.take_previous()
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::search::results::ResultsHeader {
    pub fn repeat(&self) -> crate::search::report::RerunCommand {
        self.rerun()
    }

    pub fn is_like(&self, other: &Self) -> bool {
        self.is_same_search(other)
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::source::RandomnessArg {
    pub fn word(self) -> &'static str {
        self.as_str()
    }
}
