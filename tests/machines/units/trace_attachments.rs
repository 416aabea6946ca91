//! Tests the attachments of a trace.

use std::sync::Arc;

use tribunal::error::ErrorCode;
use tribunal::event::canonical::Field as _;
use tribunal::event::{ClientFact, Fact};
use tribunal::ids::{ProcessId, SendId, Step};
use tribunal::time::Instant;
use tribunal::trace::{Source, Trace, TraceError};
use tribunal_core::internal::verify_attachments;
use tribunal_core::trace::internal::{Attachment, read_notes, tagged_source, write_notes};
use tribunal_model::internal::{Note, NoteContent, NoteKind};
use tribunal_tests::traces;

fn reopen(trace: &Trace) -> Result<Trace, TraceError> {
    let directory = tempfile::tempdir().expect("the directory is created");
    let file = directory.path().join("run.trace");
    trace.write(&file)?;
    Trace::read(&file)
}

fn with_source(source: Source) -> Trace {
    let mut trace = traces::LOST_RECORD.clone();
    trace.sources.push(source);
    trace
}

#[test]
fn notes_replace_those_of_their_kind() {
    let note = |step| Note::for_run(Step(step), Instant(5), NoteContent::FinalRead(Arc::default()));
    let mut trace = traces::LOST_RECORD.clone();
    write_notes(&mut trace, &[note(1)]);
    write_notes(&mut trace, &[note(2), note(3)]);
    let saved = reopen(&trace).expect("the trace opens");
    assert_eq!(read_notes(&saved, NoteKind::FinalRead), [note(2), note(3)]);
    assert_eq!(read_notes(&saved, NoteKind::Waits), []);
    assert_eq!(saved.hash, traces::LOST_RECORD.hash);
}

#[test]
fn unknown_attachment_is_skipped_and_kept() {
    let trace = with_source(tagged_source(60_000, &[0xff, 0, 7]));
    assert_eq!(reopen(&trace).as_ref(), Ok(&trace));
    assert_eq!(verify_attachments(&trace), Ok(()));
}

#[test]
fn list_of_errors_gives_a_failed_send_its_error() {
    let refusal = |code| Fact::Client(ClientFact::SendRefused { send: SendId(0), code });
    let producer = ProcessId::Client(0);
    let mut list = Vec::new();
    Step(0).put(&mut list);
    Instant(5).put(&mut list);
    producer.put(&mut list);
    58_u16.put(&mut list);
    let mut trace = with_source(tagged_source(103, &list));
    let event = trace.events.get_mut(1).expect("the trace has events");
    event.process = producer;
    event.fact = refusal(ErrorCode::UnknownServerError);

    let saved = reopen(&trace).expect("the trace opens");
    let fact = saved.event(Step(1)).map(|event| &event.fact);
    assert_eq!(fact, Some(&refusal(ErrorCode::SaslAuthenticationFailed)));
}

#[test]
fn damaged_attachment_is_named() {
    let mut truncated = Attachment::Verdict.to_source(&[1, 2, 3]);
    truncated.file.pop();
    let malformed = Attachment::Notes(NoteKind::FinalRead).to_source(&[1, 2, 3]);
    for (source, reason) in [
        (truncated, "its stored verdict ends too early"),
        (malformed, "its final read ends too early"),
    ] {
        let message = reopen(&with_source(source)).expect_err(reason).to_string();
        assert!(message.ends_with(&format!("the file is damaged: {reason}")), "{message}");
    }
    let trace = with_source(Attachment::Recovery.to_source(&[9]));
    let reason = verify_attachments(&trace).expect_err("9 is no status");
    assert!(reason.starts_with("its result of the recovery phase cannot be read"), "{reason}");
}

#[test]
fn former_markers_are_read_and_replaced() {
    for (attachment, line, text, content) in [
        (Attachment::Verdict, 0, "\u{1}\u{ff}", &[1, 0xff][..]),
        (Attachment::AddedFaults, u32::MAX, "", &[]),
        (Attachment::FollowedCheck, u32::MAX - 1, "größe", "größe".as_bytes()),
        (Attachment::Recovery, u32::MAX - 2, "\u{80}", &[0x80]),
    ] {
        let mut trace = with_source(Source { file: text.to_owned(), line });
        assert_eq!(attachment.read(&trace).as_deref(), Some(content));
        attachment.write(&mut trace, &[7]);
        assert_eq!(attachment.read(&trace), Some(vec![7]));
        assert!(trace.sources.iter().all(|source| source.line != line));
    }
}
