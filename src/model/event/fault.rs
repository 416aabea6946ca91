//! Fault injection events. Each event identifies a fault by its index in the run's fault list
//! ([`super::RunFacts::faults`]).

use std::sync::Arc;

use super::FaultDescription;
use super::canonical::{Field, newtypes};
use super::facts::facts;
use super::text::named_display;
use crate::error::StorageError;
use crate::ids::ProcessId;

facts! {
    /// Faults that are deliberately injected into the simulation.
    "fault" FaultFact |event, ctx| {
        /// A fault fired. `target` is the process that the fault selected, if any.
        [600] FaultStruck { fault: FaultIndex, target: Option<ProcessId> }
            Fault "{fault}" (fault = ctx.names.fault_parts(*fault, *target).clause())
        /// A fault ended.
        [601] FaultHealed { fault: FaultIndex, target: Option<ProcessId> }
            Back "the fault ends ({fault})" (fault = ctx.names.fault_parts(*fault, *target).action)
        /// A random fault left its target's disk intact because the disk held the last in-sync
        /// replica of a partition.
        [602] FaultSpared { fault: FaultIndex, target: ProcessId }
            Back "the disk of {target} is kept because it holds the last in-sync replica ({fault})"
        /// The target of a random fault matched no process.
        [603] FaultMissed { fault: FaultIndex }
            Change "a fault is skipped, because it has no eligible target"
        /// A one-way network link failed. All messages from `from` to `to` are lost until the link
        /// is restored.
        [604] LinkCut { fault: FaultIndex, from: ProcessId, to: ProcessId }
            Fault "the link from {from} to {to} fails"
            key_event(false)
        /// A link failure ended. The link works again unless another fault still affects it.
        [605] LinkHealed { fault: FaultIndex, from: ProcessId, to: ProcessId }
            Back "the link from {from} to {to} is restored"
            key_event(false)
        /// The simulator generated a random fault.
        [606] FaultDrawn { fault: FaultIndex, description: Arc<FaultDescription> }
            Fault "random fault: {fault}" (fault = ctx.names.fault_parts(*fault, None).clause())
    }
}

/// A fault's index in the run's fault list. The scenario's faults are numbered from 0 in file
/// order. Random faults are numbered from [`FaultIndex::FIRST_RANDOM`], so that adding a fault to
/// the file does not renumber them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FaultIndex(pub u16);

impl FaultIndex {
    pub const FIRST_RANDOM: Self = Self(0x8000);
}

newtypes!(FaultIndex);

named_display!(FaultIndex: |value, names| names.fault_summary(*value));
named_display!(FaultDescription: |value, _names| value);
