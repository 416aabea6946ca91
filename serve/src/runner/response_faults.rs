//! `--response-fault` injects a fault into individual responses, as in `OffsetCommit=drop` or
//! `Produce=NOT_ENOUGH_REPLICAS,times=3,client=shop`. The fault is added to the cluster before the
//! application starts.

use tribunal_core::event::FaultIndex;
use tribunal_core::live::Live;
use tribunal_core::scenario::Scenario;
use tribunal_core::scenario::internal::Effect;

use crate::SetupError;
use tribunal_core::scenario::file::FaultEntry;

/// A response fault and the number of responses that it affected.
pub(super) struct InjectedResponseFault {
    pub(super) text: String,
    pub(super) fault: FaultIndex,
    pub(super) count: u64,
}

/// Injects the faults given with `--response-fault`. Returns an error if a fault refers to
/// something that does not exist.
pub(super) fn inject(
    live: &mut Live,
    response_faults: &[String],
) -> Result<Vec<InjectedResponseFault>, SetupError> {
    let injected = response_faults.iter().map(|text| {
        let fault = FaultEntry { response: Some(text.clone()), ..FaultEntry::default() };
        let is_open = fault.lacks_duration();
        let injected = live.inject(fault, is_open)?;
        Ok(InjectedResponseFault { text: text.clone(), fault: index(injected.number), count: 0 })
    });
    injected.collect()
}

/// Returns the scenario's response faults.
pub(super) fn from_scenario(scenario: Option<&Scenario>) -> Vec<InjectedResponseFault> {
    let faults = scenario.into_iter().flat_map(|scenario| scenario.faults.iter().enumerate());
    let response_faults =
        faults.filter(|(_, fault)| matches!(fault.action.effect, Effect::Response { .. }));
    response_faults
        .map(|(number, fault)| InjectedResponseFault {
            text: fault.description.to_string(),
            fault: index(number),
            count: 0,
        })
        .collect()
}

fn index(number: usize) -> FaultIndex {
    FaultIndex(u16::try_from(number).expect("the scenario parser limits the number of faults"))
}
