//! The former names of renamed methods and constants, kept so that existing programs still compile.
//! Do not use them in new code.

use crate::disk::SimDisk;
use crate::external_clients::Reachable;
use crate::host::RunOptions;
use crate::impact::Impact;
use crate::world::World;
use std::sync::Arc;
use tribunal_model::choice::Pin;
use tribunal_model::event::{ClientFact, ConnectionNumber};
use tribunal_model::ids::{Incarnation, ProcessId};
use tribunal_model::security::{Authentication, Identity};
use tribunal_model::time::{Duration, Timestamp};
use tribunal_scenario::{ChaosKind, Scenario};

#[doc(hidden)]
impl SimDisk {
    pub fn make_whole(&mut self) {
        self.restore();
    }
}

#[doc(hidden)]
impl Impact {
    pub fn answers(&self) -> u64 {
        self.responses()
    }

    pub fn is_nothing(&self) -> bool {
        self.is_empty()
    }
}

#[doc(hidden)]
impl RunOptions {
    pub fn of(seed: u64) -> Self {
        Self::from_seed(seed)
    }
}

#[doc(hidden)]
impl World {
    pub fn change_luck(&mut self, seed: u64) {
        self.reseed(seed);
    }

    pub fn note_choices(&mut self) {
        self.record_choices();
    }

    pub fn noted_choices(&self) -> Vec<Pin> {
        self.recorded_choices()
    }

    #[track_caller]
    pub fn tell(&mut self, client: ProcessId, fact: ClientFact) {
        self.emit_client_event(client, fact);
    }

    pub fn hang_up(&mut self, connection: ConnectionNumber) {
        self.disconnect(connection);
    }

    pub fn harms_answers(&self) -> bool {
        self.has_response_faults()
    }

    pub fn has_late_answers(&self) -> bool {
        self.has_delayed_responses()
    }

    pub fn reach(&self, server: ProcessId) -> Reachable {
        self.reachability(server)
    }

    pub fn log_in(
        &mut self,
        connection: ConnectionNumber,
        identity: Arc<Identity>,
        auth: Option<Authentication>,
    ) {
        self.authenticate(connection, identity, auth);
    }

    pub fn wall_of(&self, process: Option<ProcessId>) -> Timestamp {
        self.wall_time(process)
    }

    pub fn keep_inputs(&mut self, scenario: &Scenario, seed: u64) {
        self.record_inputs(scenario, seed);
    }

    pub fn forget_inputs(&mut self) {
        self.stop_recording_inputs();
    }

    pub fn may_be_struck(&self, process: ProcessId, kind: ChaosKind) -> bool {
        self.may_inject(process, kind)
    }

    pub fn life(&self, process: ProcessId) -> Option<Incarnation> {
        self.incarnation(process)
    }

    pub fn carry_to_dependency(&mut self, from: ProcessId, to: ProcessId) -> Option<Duration> {
        self.dependency_delay(from, to)
    }

    #[track_caller]
    pub fn note_dependency_call(&mut self, dependency: ProcessId, caller: &str) {
        self.record_dependency_call(dependency, caller);
    }
}
