//! A scenario as values, and what follows from them: which faults strike when, and what the checks may demand.

pub(super) mod answer_model;
pub(super) mod fault_model;
pub(super) mod geography;
pub(super) mod guide_model;
pub(super) mod losses;
pub(super) mod model;
pub(super) mod promises;
pub(super) mod security_model;
pub(super) mod trigger_match;
