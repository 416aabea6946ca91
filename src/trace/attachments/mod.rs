//! The data that a trace stores besides its events, such as its verdict and its notes.
//!
//! [`Trace`] cannot get a new field, and format 1 allows nothing after the events. Each attachment
//! is therefore an entry of the source table to which no event refers, so it changes no hash. The
//! entry has the line [`ATTACHMENT_LINE`], and its text holds one byte per character: a tag, the
//! length of the content, and the content. A reader skips the tags that it does not know.
//!
//! Invariant: no other module knows how attachments are stored. `untagged` reads those that were
//! stored without a tag.
//!
//! Tests: `tests/machines/units/trace_attachments.rs`.

pub(crate) mod error_list;
pub(crate) mod untagged;

use crate::trace::{Source, Trace};
use tribunal_model::error::StorageError;
use tribunal_model::event::canonical::Field;
use tribunal_model::internal::{Note, NoteKind};

/// A line number that no source file has.
const ATTACHMENT_LINE: u32 = u32::MAX - 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Attachment {
    /// The verdict of a test, which the events alone cannot decide.
    Verdict,
    /// The result of a recovery phase whose events the trace may lack.
    Recovery,
    /// Marks a run to which `--fault` has added faults, so that its predictions are not demanded.
    AddedFaults,
    /// The name of the check or rule whose finding the run follows.
    FollowedCheck,
    /// Marks a trace that lacks the later events of its session.
    Cut,
    Notes(NoteKind),
}

impl Attachment {
    fn tag(self) -> u16 {
        match self {
            Self::Verdict => 1,
            Self::Recovery => 2,
            Self::AddedFaults => 3,
            Self::FollowedCheck => 4,
            Self::Cut => 5,
            Self::Notes(kind) => kind.tag(),
        }
    }

    /// Returns a noun phrase for messages.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Verdict => "stored verdict",
            Self::Recovery => "result of the recovery phase",
            Self::AddedFaults | Self::FollowedCheck => "options of the run",
            Self::Cut => "mark of an incomplete trace",
            Self::Notes(kind) => kind.name(),
        }
    }

    /// Returns the entry of a source table that stores this attachment.
    #[must_use]
    pub fn to_source(self, content: &[u8]) -> Source {
        tagged_source(self.tag(), content)
    }

    /// Returns the content of an entry, if the entry stores this attachment.
    #[must_use]
    pub fn content(self, source: &Source) -> Option<Vec<u8>> {
        if source.line != ATTACHMENT_LINE {
            return untagged::content(self, source);
        }
        self.is_stored_in(source).then(|| tagged_content(source).ok()).flatten()
    }

    fn is_stored_in(self, source: &Source) -> bool {
        match source.line {
            ATTACHMENT_LINE => bytes_of(source).take(2).eq(self.tag().to_le_bytes()),
            line => untagged::line_of(self) == Some(line),
        }
    }

    /// Adds this attachment to a trace, or replaces it.
    pub fn write(self, trace: &mut Trace, content: &[u8]) {
        // The attachments follow the locations, so removing one moves no location.
        trace.sources.retain(|source| !self.is_stored_in(source));
        trace.sources.push(self.to_source(content));
    }

    #[must_use]
    pub fn read(self, trace: &Trace) -> Option<Vec<u8>> {
        trace.sources.iter().rev().find_map(|source| self.content(source))
    }

    /// Returns the message for an attachment that cannot be decoded.
    #[must_use]
    pub fn damage(self, error: &StorageError) -> String {
        match error {
            StorageError::Truncated(_) => format!("its {} ends too early", self.name()),
            error => format!("its {} cannot be read: {error}", self.name()),
        }
    }
}

/// Returns the entry that stores an attachment with any tag.
#[must_use]
pub fn tagged_source(tag: u16, content: &[u8]) -> Source {
    let mut header = Vec::new();
    tag.put(&mut header);
    (content.len() as u64).put(&mut header);
    let file = header.iter().chain(content).copied().map(char::from).collect();
    Source { file, line: ATTACHMENT_LINE }
}

fn bytes_of(source: &Source) -> impl Iterator<Item = u8> {
    source.file.chars().flat_map(u8::try_from)
}

fn tagged_content(source: &Source) -> Result<Vec<u8>, StorageError> {
    let bytes = Vec::from_iter(bytes_of(source));
    let mut content = bytes.as_slice();
    let (_tag, length) = <(u16, u64)>::take(&mut content)?;
    if length != content.len() as u64 {
        return Err(StorageError::Truncated("attachment"));
    }
    Ok(content.to_vec())
}

/// Returns the entries that store some notes, with one entry for each kind.
#[must_use]
pub fn note_sources(notes: &[Note]) -> Vec<Source> {
    let source = |(kind, content): (NoteKind, Vec<u8>)| Attachment::Notes(kind).to_source(&content);
    encode_notes(notes).map(source).collect()
}

fn encode_notes(notes: &[Note]) -> impl Iterator<Item = (NoteKind, Vec<u8>)> {
    NoteKind::ALL.iter().filter_map(|&kind| {
        let mut content = Vec::new();
        for note in notes.iter().filter(|note| note.content.kind() == kind) {
            note.put(&mut content);
        }
        (!content.is_empty()).then_some((kind, content))
    })
}

/// Adds notes to a trace. They replace its notes of the same kinds.
pub fn write_notes(trace: &mut Trace, notes: &[Note]) {
    for (kind, content) in encode_notes(notes) {
        Attachment::Notes(kind).write(trace, &content);
    }
}

/// Returns a trace's notes of one kind, in the order in which they were written.
#[must_use]
pub fn read_notes(trace: &Trace, kind: NoteKind) -> Vec<Note> {
    decode_notes(trace, kind).unwrap_or_default()
}

fn decode_notes(trace: &Trace, kind: NoteKind) -> Result<Vec<Note>, StorageError> {
    let content = Attachment::Notes(kind).read(trace).unwrap_or_default();
    let mut input = content.as_slice();
    let mut notes = Vec::new();
    while !input.is_empty() {
        notes.push(Note::take(kind, &mut input)?);
    }
    Ok(notes)
}

/// Returns the reason why a known attachment of a trace is damaged. The content of an attachment
/// other than notes is verified by the code that decodes it.
pub(crate) fn verify(trace: &Trace) -> Result<(), String> {
    use Attachment::{AddedFaults, FollowedCheck, Notes, Recovery, Verdict};
    let notes = NoteKind::ALL.iter().copied().map(Notes);
    for attachment in [Verdict, Recovery, AddedFaults, FollowedCheck].into_iter().chain(notes) {
        let tagged = trace.sources.iter().filter(|source| source.line == ATTACHMENT_LINE);
        for source in tagged.filter(|source| attachment.is_stored_in(source)) {
            tagged_content(source).map_err(|error| attachment.damage(&error))?;
        }
        if let Notes(kind) = attachment {
            decode_notes(trace, kind).map_err(|error| attachment.damage(&error))?;
        }
    }
    Ok(())
}
