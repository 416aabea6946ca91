//! The former names of renamed items, kept so that existing programs still compile. Do not use them
//! in new code.

#[cfg(not(target_family = "wasm"))]
use tribunal_core::renamed_methods;

#[cfg(not(target_family = "wasm"))]
use tribunal_core::trace::internal::{CommandLine, RunReference, Verb};

/// The [`RunReference`] of a search, in the form in which a results file stores it. Released
/// structs have fields of this type.
#[cfg(not(target_family = "wasm"))]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RerunCommand {
    /// The scenario's name or path, as given on the command line.
    pub scenario: String,
    /// The command-line arguments that come after the seed in the command that reproduces a run.
    pub arguments: String,
}

#[cfg(not(target_family = "wasm"))]
impl RerunCommand {
    pub fn command(&self, seed: u64) -> String {
        self.decode().with_seed(seed).command(Verb::Run).to_string()
    }

    pub(crate) fn decode(&self) -> RunReference {
        let arguments = CommandLine::decode(&self.arguments);
        RunReference::from_arguments(&self.scenario, arguments.arguments())
    }
}

tribunal_core::renamed_items! {
    crate {
        #[cfg(not(target_family = "wasm"))]
        doom = point_of_no_return,
        stories = catalog,
    }
    catalog { DOOR = GETTING_STARTED, StoryGroup = ScenarioCategory }
    json {
        TraceJudgement = TraceEvaluation,
        of_account = client_summary_json,
        of_checks = checks_json,
        of_counts = counts_json,
        of_run = run_json,
        of_trace = trace_json,
    }
    museum::exhibit { Many = SeedResults, ShownRule = ExhibitRun }
    output { cut_short = early_exit_verdict, in_line = escape_line, written = check_write }
    run { distances = region_latency }
    run::region_latency { DistanceCosts = RegionLatencies }
    search::file { ReadResults = ResultsInfo }
    search::report { Repeat = RerunCommand }
    search::results {
        Head = ResultsHeader,
        line_of = format_line,
        of_batch = batch_json,
        of_failure = failure_json,
    }
    search::run { note_interrupts = flag_on_interrupt }
    source {
        Fortune = RandomnessArg,
        exact_step_of = resolve_exact_step,
        kind_word = kind_name,
        scenario_of = scenario_from_trace,
        step_of = resolve_step,
        without_additions = without_overrides,
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::museum::exhibit::Exhibit {
    renamed_methods! {
        fn behaves(&self) -> bool = meets_expectations;
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::museum::exhibit::ExhibitRun {
    renamed_methods! {
        fn many_result(&self) -> Option<String> = seed_summary;
        fn measured(&self) -> String = format_counts;
        fn place(&self, check: &tribunal_core::check::CheckResult) -> String = violation_location;
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl<'s> crate::run::region_latency::RegionLatencies<'s> {
    renamed_methods! {
        fn of(
            geography: &'s tribunal_core::scenario::Geography,
            trace: Option<&tribunal_core::trace::Trace>,
        ) -> Option<Self> = from_trace;
        fn costs_text(&self) -> String = latencies_text;
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::search::file::ResultsFile {
    renamed_methods! {
        fn take_former(&mut self) -> tribunal_core::Batch = take_previous;
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::search::results::ResultsHeader {
    renamed_methods! {
        fn repeat(&self) -> RerunCommand = rerun;
        fn is_like(&self, other: &Self) -> bool = is_same_search;
    }
}

#[cfg(not(target_family = "wasm"))]
#[doc(hidden)]
impl crate::source::RandomnessArg {
    renamed_methods! {
        fn word(self) -> &'static str = as_str;
    }
}
