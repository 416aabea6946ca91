//! Tests `trace::file`.

#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use flate2::Compression;
use flate2::write::GzEncoder;
use proptest::prelude::*;

use std::fs;
use std::io::Write as _;
use std::path::PathBuf;
use tribunal::event::canonical::Field;
use tribunal::trace::file::*;
use tribunal::trace::trace::Trace;
use tribunal::trace::{FORMAT, PROGRAM};
use xxhash_rust::xxh64::xxh64;

use tribunal_tests::traces;

fn write_trace() -> (Trace, Vec<u8>, PathBuf) {
    let trace = traces::LOST_RECORD.clone();
    let directory = std::env::temp_dir().join(format!(
        "tribunal-trace-{}-{:?}",
        std::process::id(),
        std::thread::current().id()
    ));
    fs::create_dir_all(&directory).expect("a temporary directory can be created");
    let path = directory.join("run.trace");
    trace.write(&path).expect("the file is writable");
    let bytes = fs::read(&path).expect("the file was written");
    (trace, bytes, directory)
}

#[test]
fn trace_round_trips_and_leaves_no_temporary_file() {
    let (trace, _, directory) = write_trace();
    assert_eq!(Trace::read(&directory.join("run.trace")), Ok(trace));
    assert_eq!(fs::read_dir(&directory).expect("the directory exists").count(), 1);
    fs::remove_dir_all(directory).expect("the test directory can be removed");
}

#[test]
fn reads_gzipped_trace() {
    let (trace, bytes, directory) = write_trace();
    let path = directory.join("run.trace.gz");
    let compress = |bytes: &[u8]| {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(bytes).expect("writing to a Vec cannot fail");
        encoder.finish().expect("writing to a Vec cannot fail")
    };
    let compressed = compress(&bytes);
    fs::write(&path, &compressed).expect("the file is writable");
    assert_eq!(Trace::read(&path), Ok(trace));
    fs::write(&path, &compressed[..compressed.len() / 2]).expect("the file is writable");
    assert!(
        matches!(Trace::read(&path), Err(TraceError::Damaged { .. })),
        "a truncated file is reported as damaged"
    );
    fs::write(&path, compress(b"name = \"lost-ack\"")).expect("the file is writable");
    assert!(
        matches!(Trace::read(&path), Err(TraceError::NotATrace { .. })),
        "a compressed scenario is not a trace"
    );
    fs::remove_dir_all(directory).expect("the directory exists");
}

#[test]
fn each_kind_of_invalid_file_has_distinct_error() {
    let (trace, bytes, directory) = write_trace();
    let read = |bytes: &[u8]| {
        Trace::from_bytes(bytes, "x.trace").expect_err("the bytes are not a valid trace")
    };
    assert!(
        matches!(Trace::read(&directory), Err(TraceError::Unreadable { .. })),
        "a directory is reported as unreadable"
    );
    assert!(matches!(Trace::read(&directory.join("absent")), Err(TraceError::Unreadable { .. })));
    assert!(matches!(
        trace.write(&directory.join("no/such/folder.trace")),
        Err(TraceError::Unwritable { .. })
    ));
    assert!(matches!(read(b""), TraceError::NotATrace { .. }));
    assert!(matches!(read(b"name = \"lost-ack\""), TraceError::NotATrace { .. }));
    for end in 8..bytes.len() {
        assert!(matches!(read(&bytes[..end]), TraceError::Truncated { .. }), "cut at {end}");
    }
    let mut other = bytes.clone();
    other[8] = 77;
    assert!(read(&other).to_string().contains("format 77"), "{}", read(&other));
    let mut flipped = bytes.clone();
    let middle = flipped.len() / 2;
    flipped[middle] ^= 1;
    assert!(matches!(read(&flipped), TraceError::Damaged { .. }));
    let mut longer = bytes.clone();
    longer.push(0);
    assert!(matches!(read(&longer), TraceError::Damaged { .. }));
    fs::remove_dir_all(directory).expect("the directory exists");
}

#[test]
fn trace_without_end_event_is_rejected_as_unfinished() {
    let mut trace = traces::LOST_RECORD.clone();
    trace.events.pop();
    let path =
        std::env::temp_dir().join(format!("tribunal-unfinished-{}.trace", std::process::id()));
    trace.write(&path).expect("the file is writable");
    assert!(matches!(Trace::read(&path), Err(TraceError::Unfinished { .. })));
    fs::remove_file(path).expect("the file exists");
}

proptest! {
    #![proptest_config(tribunal_tests::cases(128))]

    #[test]
    fn arbitrary_bytes_are_rejected_without_panic(
        bytes in proptest::collection::vec(any::<u8>(), 0..400),
        sealed in any::<bool>()
    ) {
        let mut file = b"TRIBUNAL".to_vec();
        if sealed {
            FORMAT.put(&mut file);
            PROGRAM.to_owned().put(&mut file);
            (bytes.len() as u64).put(&mut file);
            file.extend_from_slice(&bytes);
            xxh64(&bytes, 0).put(&mut file);
        } else {
            file.extend_from_slice(&bytes);
        }
        prop_assert!(Trace::from_bytes(&file, "garbage").is_err());
    }
}
