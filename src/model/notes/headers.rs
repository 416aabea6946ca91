//! The headers of the records that external applications send, which no event has room for.

use std::collections::VecDeque;

use bytes::Bytes;

use super::{Note, NoteContent};
use crate::event::canonical::record_fields;
use crate::ids::Digest;

/// The memory that [`RecentHeaders`] may use.
const BYTES_MAX: usize = 8 << 20;
/// The memory of a note or of a header, apart from its bytes.
const OVERHEAD: usize = 100;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordHeaders {
    /// The digest of the record's key and value.
    pub digest: Digest,
    /// The keys and values in order. A key can repeat.
    pub headers: Vec<(Bytes, Option<Bytes>)>,
}

record_fields!(RecordHeaders { digest, headers });

/// Keeps the headers of the latest records, so that a long session does not keep them all.
#[derive(Clone, Debug, Default)]
pub struct RecentHeaders {
    notes: VecDeque<Note>,
    bytes: usize,
}

fn size(note: &Note) -> usize {
    let NoteContent::Headers(record) = &note.content else { return 0 };
    let header_size = |(key, value): &(Bytes, Option<Bytes>)| {
        OVERHEAD + key.len() + value.as_ref().map_or(0, Bytes::len)
    };
    OVERHEAD + record.headers.iter().map(header_size).sum::<usize>()
}

impl RecentHeaders {
    pub fn observe(&mut self, note: &Note) {
        if !matches!(note.content, NoteContent::Headers(_)) {
            return;
        }
        self.bytes += size(note);
        self.notes.push_back(note.clone());
        while self.bytes > BYTES_MAX
            && let Some(oldest) = self.notes.pop_front()
        {
            self.bytes -= size(&oldest);
        }
    }

    /// Returns the kept notes, in order.
    pub fn notes(&self) -> impl DoubleEndedIterator<Item = &Note> {
        self.notes.iter()
    }
}
