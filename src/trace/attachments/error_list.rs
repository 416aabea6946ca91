//! Reads the list of errors that a trace of revision 14 or earlier can have.
//!
//! In such a trace, a send that failed with `SASL_AUTHENTICATION_FAILED` has the code
//! `UNKNOWN_SERVER_ERROR`, and the list names the producer and the exact error.

use super::{ATTACHMENT_LINE, bytes_of, tagged_content};
use crate::trace::{Source, Trace};
use tribunal_model::error::{ErrorCode, StorageError};
use tribunal_model::event::canonical::Field;
use tribunal_model::event::{ClientFact, Fact};
use tribunal_model::ids::{ProcessId, Step};
use tribunal_model::sorted::SortedMap;
use tribunal_model::time::Instant;

const TAG: u16 = 103;

/// Gives the failed sends of a trace their exact error. The trace keeps its stored hashes.
pub(crate) fn apply(trace: &mut Trace) -> Result<(), StorageError> {
    let is_list = |source: &&Source| {
        source.line == ATTACHMENT_LINE && bytes_of(source).take(2).eq(TAG.to_le_bytes())
    };
    let Some(list) = trace.sources.iter().rfind(is_list) else { return Ok(()) };
    let errors = decode(&tagged_content(list)?)?;
    for event in &mut trace.events {
        if let Fact::Client(
            ClientFact::SendRefused { code, .. } | ClientFact::SendFailed { code, .. },
        ) = &mut event.fact
            && *code == ErrorCode::UnknownServerError
            && let Some(error) = errors.get(&event.process)
        {
            *code = *error;
        }
    }
    Ok(())
}

/// Returns the error of each producer in the list.
fn decode(mut content: &[u8]) -> Result<SortedMap<ProcessId, ErrorCode>, StorageError> {
    let mut errors = SortedMap::new();
    while !content.is_empty() {
        Step::take(&mut content)?;
        Instant::take(&mut content)?;
        let producer = ProcessId::take(&mut content)?;
        errors.insert(producer, ErrorCode::take(&mut content)?);
    }
    Ok(errors)
}
