//! Notes, which are typed values that a process attaches to a step of the run.
//!
//! Unlike an [`Event`](crate::event::Event), a note takes no step, draws no randomness and enters no
//! hash, so a run is the same with and without it.
//!
//! Invariant: saved traces contain notes, so a tag never changes its meaning or its encoding.

pub(crate) mod final_read;
pub(crate) mod headers;
pub(crate) mod timer;
pub(crate) mod waits;

use std::sync::Arc;

use crate::error::StorageError;
use crate::event::canonical::Field;
use crate::ids::{ProcessId, Step};
use crate::time::Instant;
use final_read::FinalRead;
use headers::RecordHeaders;
use timer::TimerChange;
use waits::WaitLog;

macro_rules! notes {
    ($($(#[doc = $doc:literal])+ [$tag:literal] $kind:ident($type:ty) $name:literal,)*) => {
        #[derive(Clone, Debug, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum NoteContent { $($(#[doc = $doc])+ $kind($type),)* }

        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[non_exhaustive]
        pub enum NoteKind { $($(#[doc = $doc])+ $kind,)* }

        impl NoteKind {
            pub const ALL: &[Self] = &[$(Self::$kind),*];

            /// Returns the tag under which a trace stores the notes of this kind.
            #[must_use]
            pub fn tag(self) -> u16 {
                match self { $(Self::$kind => $tag,)* }
            }

            /// Returns a noun phrase for messages.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self { $(Self::$kind => $name,)* }
            }

            fn take_content(self, input: &mut &[u8]) -> Result<NoteContent, StorageError> {
                match self { $(Self::$kind => Field::take(input).map(NoteContent::$kind),)* }
            }
        }

        impl NoteContent {
            #[must_use]
            pub fn kind(&self) -> NoteKind {
                match self { $(Self::$kind(_) => NoteKind::$kind,)* }
            }

            fn put(&self, out: &mut Vec<u8>) {
                match self { $(Self::$kind(content) => content.put(out),)* }
            }
        }
    };
}

// The tags below 100 belong to the other attachments of a trace. The tag 103 is taken by the list
// of errors in older traces (`src/trace/attachments/error_list.rs`).
notes! {
    /// The reasons for which work has waited in the whole run.
    [100] Waits(Arc<WaitLog>) "recorded waits",
    /// What clients would read from the cluster at the end of the recovery phase.
    [101] FinalRead(Arc<FinalRead>) "final read",
    /// A timer has started, restarted or stopped.
    [102] Timer(TimerChange) "list of timers",
    /// The headers of the record that an external application sends at this step.
    [104] Headers(Arc<RecordHeaders>) "list of record headers",
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// The event to which the note is attached.
    pub step: Step,
    /// The true simulated time.
    pub at: Instant,
    pub process: ProcessId,
    pub content: NoteContent,
}

impl Note {
    /// Creates a note about the whole run up to an event.
    #[must_use]
    pub fn for_run(step: Step, at: Instant, content: NoteContent) -> Self {
        Self { step, at, process: ProcessId::World, content }
    }

    /// Appends the encoding of the note, which does not include its kind.
    pub fn put(&self, out: &mut Vec<u8>) {
        self.step.put(out);
        self.at.put(out);
        self.process.put(out);
        self.content.put(out);
    }

    /// Decodes a note of a known kind. Returns the same errors as [`Field::take`].
    pub fn take(kind: NoteKind, input: &mut &[u8]) -> Result<Self, StorageError> {
        Ok(Self {
            step: Step::take(input)?,
            at: Instant::take(input)?,
            process: ProcessId::take(input)?,
            content: kind.take_content(input)?,
        })
    }
}
