//! The former names of renamed items, kept so that existing programs still compile. Do not use them
//! in new code.

use crate::disk::SimDisk;
use crate::external_clients::Reachable;
use crate::host::RunOptions;
use crate::impact::Impact;
use crate::world::World;
use std::sync::Arc;
use tribunal_model::choice::Pin;
use tribunal_model::event::{ClientFact, ConnectionNumber};
use tribunal_model::ids::{Incarnation, ProcessId};
use tribunal_model::renamed_methods;
use tribunal_model::security::{Authentication, Identity};
use tribunal_model::time::{Duration, Timestamp};
use tribunal_scenario::{ChaosKind, Scenario};

tribunal_model::renamed_items! {
    crate { effect = impact, outside = external_clients }
    assertion { guarded = catch_assertion }
    disk { Faulted = FaultedCall, Place, PowerLuck = PowerLossModel }
    impact { Proof }
    world { Told }
}

#[doc(hidden)]
impl SimDisk {
    renamed_methods! {
        fn make_whole(&mut self) = restore;
    }
}

#[doc(hidden)]
impl Impact {
    renamed_methods! {
        fn answers(&self) -> u64 = responses;
        fn is_nothing(&self) -> bool = is_empty;
    }
}

#[doc(hidden)]
impl RunOptions {
    renamed_methods! {
        fn of(seed: u64) -> Self = from_seed;
    }
}

#[doc(hidden)]
impl World {
    renamed_methods! {
        fn change_luck(&mut self, seed: u64) = reseed;
        fn note_choices(&mut self) = record_choices;
        fn noted_choices(&self) -> Vec<Pin> = recorded_choices;
        #[track_caller]
        fn tell(&mut self, client: ProcessId, fact: ClientFact) = emit_client_event;
        fn hang_up(&mut self, connection: ConnectionNumber) = disconnect;
        fn harms_answers(&self) -> bool = has_response_faults;
        fn has_late_answers(&self) -> bool = has_delayed_responses;
        fn reach(&self, server: ProcessId) -> Reachable = reachability;
        fn log_in(
            &mut self,
            connection: ConnectionNumber,
            identity: Arc<Identity>,
            auth: Option<Authentication>,
        ) = authenticate;
        fn wall_of(&self, process: Option<ProcessId>) -> Timestamp = wall_time;
        fn keep_inputs(&mut self, scenario: &Scenario, seed: u64) = record_inputs;
        fn forget_inputs(&mut self) = stop_recording_inputs;
        fn may_be_struck(&self, process: ProcessId, kind: ChaosKind) -> bool = may_inject;
        fn life(&self, process: ProcessId) -> Option<Incarnation> = incarnation;
        fn carry_to_dependency(
            &mut self, from: ProcessId, to: ProcessId
        ) -> Option<Duration> = dependency_delay;
        #[track_caller]
        fn note_dependency_call(
            &mut self, dependency: ProcessId, caller: &str
        ) = record_dependency_call;
    }
}

#[deprecated(note = "renamed to `RuleScope`")]
#[doc(hidden)]
pub type Place = crate::disk::RuleScope;

#[deprecated(note = "renamed to `Impact`")]
#[doc(hidden)]
pub type Proof = Impact;

#[deprecated(note = "renamed to `LocatedEvent`")]
#[doc(hidden)]
pub type Told = crate::world::LocatedEvent;

#[doc(hidden)]
impl crate::world::Turn {
    renamed_methods! {
        #[deprecated(note = "renamed to `process_index`")]
        #[doc(hidden)]
        #[must_use]
        fn place(&self) -> crate::process::ProcessIndex = process_index;
    }
}

#[doc(hidden)]
impl World {
    renamed_methods! {
        #[deprecated(note = "renamed to `process_count`")]
        #[doc(hidden)]
        #[must_use]
        fn place_count(&self) -> usize = process_count;
    }
}
