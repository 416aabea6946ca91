//! `--response-fault` injects a fault into individual responses, as in `OffsetCommit=drop` or
//! `Produce=NOT_ENOUGH_REPLICAS,times=3,client=shop`. The fault is added to the cluster before the application starts.

use tribunal::event::FaultIndex;
use tribunal::live::Live;
use tribunal::scenario::{AnswerSpec, Document, FaultAction, Scenario};
use tribunal_console::problem::Problem;

/// Validates the option and converts it to the scenario syntax. Returns an error message if the option is invalid.
pub(super) fn read(text: &str) -> Result<String, String> {
    // With two clusters, the API name is prefixed with a cluster name.
    let (cluster, text) =
        text.split_at(text.find(['/', '=']).filter(|at| text.as_bytes().get(*at) == Some(&b'/')).map_or(0, |at| at + 1));
    let text = in_units_of_scenarios(text);
    AnswerSpec::read(&text).map(|_| format!("{cluster}{text}"))
}

/// Converts a duration to a unit that scenario files accept. `--response-fault` accepts more unit names than scenario files do,
/// such as `2sec` for `2s`.
fn in_units_of_scenarios(text: &str) -> String {
    let (first, rest) = text.split_at(text.find(',').unwrap_or(text.len()));
    let time = first.split_once('=').and_then(|(api, time)| Some((api, humantime::parse_duration(time).ok()?)));
    match time {
        Some((api, time)) if AnswerSpec::read(first).is_err() => format!("{api}={}us{rest}", time.as_micros()),
        _ => text.to_owned(),
    }
}

/// A response fault and the number of responses that it affected.
pub(super) struct HarmedAnswers {
    pub(super) text: String,
    pub(super) fault: FaultIndex,
    pub(super) count: u64,
}

/// Injects the faults given with `--response-fault`. Returns an error if a fault refers to something that does not exist.
pub(super) fn strike(live: &mut Live, answers: &[String]) -> Result<Vec<HarmedAnswers>, Problem> {
    let struck = answers.iter().map(|text| {
        let has_end = AnswerSpec::read(text).is_ok_and(|spec| spec.times.is_some());
        let struck = live.inject(Document::of("answer", text), (!has_end).then_some("heal-after"))?;
        Ok(HarmedAnswers { text: text.clone(), fault: index(struck.number), count: 0 })
    });
    struck.collect()
}

/// Returns the scenario's response faults.
pub(super) fn of_scenario(scenario: Option<&Scenario>) -> Vec<HarmedAnswers> {
    let faults = scenario.into_iter().flat_map(|scenario| scenario.faults.iter().enumerate());
    let answers = faults.filter(|(_, fault)| matches!(fault.action, FaultAction::Answer(_)));
    answers.map(|(number, fault)| HarmedAnswers { text: fault.text.clone(), fault: index(number), count: 0 }).collect()
}

fn index(number: usize) -> FaultIndex {
    FaultIndex(u16::try_from(number).expect("the scenario parser limits the number of faults"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_units_that_the_option_has_always_taken_are_those_of_scenarios() {
        assert_eq!(read("Fetch=2sec,times=3").as_deref(), Ok("Fetch=2000000us,times=3"));
        assert_eq!(read("Fetch=1m30s").as_deref(), Ok("Fetch=1m30s"));
        assert!(read("Fetch=soon").is_err_and(|why| why.contains("a time such as 2s")));
    }
}
