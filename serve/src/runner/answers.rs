//! `--response-fault` injects a fault into individual responses, as in `OffsetCommit=drop` or
//! `Produce=NOT_ENOUGH_REPLICAS,times=3,client=shop`. The fault is added to the cluster before the application starts.

use tribunal::event::FaultIndex;
use tribunal::live::Live;
use tribunal::scenario::fault_kinds::missing_duration_key;
use tribunal::scenario::{Document, FaultAction, Scenario};

use crate::SetupError;

/// A response fault and the number of responses that it affected.
pub(super) struct HarmedAnswers {
    pub(super) text: String,
    pub(super) fault: FaultIndex,
    pub(super) count: u64,
}

/// Injects the faults given with `--response-fault`. Returns an error if a fault refers to something that does not exist.
pub(super) fn strike(live: &mut Live, answers: &[String]) -> Result<Vec<HarmedAnswers>, SetupError> {
    let struck = answers.iter().map(|text| {
        let fault = Document::of("answer", text);
        let ends_by = missing_duration_key(&fault);
        let struck = live.inject(fault, ends_by)?;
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
