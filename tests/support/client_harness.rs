//! Runs a single client's state machine one input at a time, without a simulator.

use tribunal::choice::Choices;
use tribunal::config::Profile;
use tribunal::context::{Context, Input, Machine, Outbox, StepInfo};
use tribunal::ids::{Incarnation, ProcessId};
use tribunal::sim::disk::SimDisk;
use tribunal::time::{CausalContext, Instant, Timestamp};

/// The process ID of the client under test.
pub const CLIENT_ID: ProcessId = ProcessId::Client(1);

/// Delivers one input to the state machine at `now`, with no clock skew. The state machine has
/// the fixed times of `profile`.
pub fn step_client(
    machine: &mut dyn Machine,
    profile: Profile,
    input: Input,
    now: Instant,
    choices: &mut Choices,
) -> Outbox {
    let wall = Timestamp(
        Timestamp::RUN_START.0 + i64::try_from(now.0 / 1_000).expect("the time fits in an i64"),
    );
    let moment = StepInfo {
        at: now,
        process: CLIENT_ID,
        incarnation: Incarnation(1),
        mono: now,
        wall,
        trail: CausalContext::NONE,
    };
    let mut out = Outbox::default();
    let mut disk = SimDisk::default();
    let mut context = Context::new(moment, &mut disk, choices, &mut out);
    context.set_run_settings(crate::test_settings(profile));
    machine.step(input, &mut context);
    out
}
