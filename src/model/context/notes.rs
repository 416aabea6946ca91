//! Lets a state machine attach notes to the current step.

use std::cell::RefCell;

use super::Context;
use crate::notes::timer::{Timer, TimerChange};
use crate::notes::{Note, NoteContent};
use crate::time::Duration;

#[derive(Debug, Default)]
pub(super) struct TurnNotes {
    /// A note changes nothing, so code that only reads the context can attach one.
    list: RefCell<Vec<Note>>,
    includes_timers: bool,
}

#[doc(hidden)]
impl Context<'_> {
    /// Attaches a note to the latest event.
    pub fn note(&self, content: NoteContent) {
        if !self.out.is_dead {
            let (at, process) = (self.step_info.at, self.step_info.process);
            self.notes.list.borrow_mut().push(Note { step: self.latest(), at, process, content });
        }
    }

    /// Notes that a timer has started or, without a timeout, that it has stopped. Every heartbeat
    /// restarts a timer, so these notes exist only on request.
    #[inline]
    pub fn note_timer(&self, timer: impl FnOnce() -> Timer, timeout: Option<Duration>) {
        if self.notes.includes_timers {
            self.note(NoteContent::Timer(TimerChange { timer: timer(), timeout }));
        }
    }

    #[inline]
    pub fn set_timer_notes(&mut self, is_enabled: bool) {
        self.notes.includes_timers = is_enabled;
    }

    /// Moves the notes of this turn to the end of `out`.
    #[inline]
    pub fn move_notes(&mut self, out: &mut Vec<Note>) {
        if !self.notes.list.get_mut().is_empty() {
            out.append(self.notes.list.get_mut());
        }
    }
}
