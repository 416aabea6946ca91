//! Continues a run after its scripted part. The `recovery` module decides what happens when.

use super::World;
use crate::chaos::RandomTask;
use crate::faults::FaultTask;
use crate::idle::Activity;
use crate::process::PendingInput;
use crate::queue::Timer;
use tribunal_model::context::{Command, NewRecord};
use tribunal_model::event::RandomOrigin;
use tribunal_model::event::{CrashKind, FaultFact, OFFSETS_TOPIC};
use tribunal_model::ids::ProcessId;
use tribunal_model::plan::OUTAGE_FAULT;
use tribunal_model::time::{CausalContext, Duration};
use tribunal_scenario::ChaosKind;
use tribunal_scenario::internal::{Action, Fault};

impl FaultTask {
    /// Returns whether the task starts a fault, which no longer happens in the recovery phase.
    pub(super) fn starts_fault(self) -> bool {
        match self {
            Self::Random(task) => !matches!(task, RandomTask::FollowUp(_)),
            Self::Inject(_) | Self::InjectBounded(_) | Self::ExpireCertificate(_) => true,
            _ => false,
        }
    }

    fn ends_fault(self) -> bool {
        matches!(self, Self::Heal(_) | Self::Restart(..) | Self::Random(RandomTask::FollowUp(_)))
    }
}

impl World {
    /// Resumes a run that has ended, stops its load and ends its temporary faults.
    pub(crate) fn begin_recovery(&mut self) {
        assert!(
            self.is_over && self.owns_processes,
            "only a finished run of the plain host recovers"
        );
        self.is_over = false;
        self.is_recovering = true;
        if let Some(start) = self.final_skip.take() {
            self.resume_processes(start);
        }
        for index in self.env.setup.indexes() {
            self.env.queue.clear(index, Timer::Script);
        }
        let now = self.env.now;
        self.env.queue.reschedule_faults(|task, at| match task {
            _ if task.starts_fault() => None,
            _ if task.ends_fault() => Some(at.min(now.plus(Duration(1)))),
            _ => Some(at),
        });
        self.restore_acls();
        self.faults.skip_absent_targets(&self.slots, &mut self.env);
        let offsets = self.env.roles.partitions_of(OFFSETS_TOPIC).first().map(|it| it.topic);
        self.env.events.activity.get_or_insert_with(|| Activity::starting_at(now, offsets));
    }

    /// Returns whether a temporary fault has yet to end, or a server has yet to restart.
    pub(crate) fn is_healing(&self) -> bool {
        self.faults.has_active()
            || self.env.queue.fault_tasks().any(|task| match task {
                FaultTask::RestartHalted(process) => {
                    !matches!(self.env.id(process.index), ProcessId::Client(_))
                }
                _ => task.ends_fault(),
            })
    }

    /// Returns whether a search, or the shrunk form of one, has chosen this run's faults within what
    /// Kafka tolerates.
    pub(crate) fn has_bounded_faults(&self) -> bool {
        self.env.setup.chaos_plan.overlap.is_none() && self.faults.has_injected_bounded(&self.env)
    }

    /// Injects a fault that never ends.
    pub(crate) fn begin_outage(&mut self, action: Action) {
        self.interrupt_skip();
        let kind = if action.peers.is_empty() { ChaosKind::Crash } else { ChaosKind::Cut };
        let origin = RandomOrigin { kind: kind.word().to_owned(), reason: None };
        let spec = Fault::random(self.env.now, origin, action, None, &|process| {
            self.env.setup.name(process)
        });
        let drawn =
            FaultFact::FaultDrawn { fault: OUTAGE_FAULT, description: spec.description.clone() };
        self.faults.insert(OUTAGE_FAULT, spec);
        self.env.emit(ProcessId::World, CausalContext::NONE, drawn);
        self.fire_fault(OUTAGE_FAULT);
    }

    pub(crate) fn restart_application(&mut self, process: ProcessId) {
        self.interrupt_skip();
        let index = self.env.index_of(process);
        self.crash(index, CrashKind::Process, None, CausalContext::NONE);
        self.restart(index, None, CausalContext::NONE);
    }

    pub(crate) fn send_now(&mut self, producer: ProcessId, record: NewRecord) {
        self.interrupt_skip();
        let index = self.env.index_of(producer);
        self.slots[index]
            .deliver_after_faults(PendingInput::Command(Command::Send(record)), &mut self.env);
    }
}
