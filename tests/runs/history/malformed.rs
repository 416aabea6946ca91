//! Tests that a malformed history is rejected promptly with the line number of the error, and that
//! the operations before the error are kept.

use std::io::{self, Read};

use tribunal::history::{CheckerOptions, History, evaluate};
use tribunal_tests::quick_or;

use super::{edn, read};

const GOOD: &str = "{:process 0, :type :invoke, :f :send, :value [[:send 0 1]]}\n\
                    {:process 0, :type :ok, :f :send, :value [[:send 0 [0 1]]]}\n";

#[test]
fn parser_reports_line_of_error_and_keeps_earlier_operations() {
    let cases = [
        (
            "{:process 0, :type :ok, :f :poll, :value [[:poll {}]]}",
            "process 0 completes an operation that it never invoked",
        ),
        (
            "{:process 1, :type :invoke, :f :poll}{:process 1, :type :ok, :f :send}",
            "process 1 completes :send, but it invoked :poll on line 3",
        ),
        (
            "{:process 1, :type :invoke, :f :poll}{:process 1, :type :invoke, :f :poll}",
            "process 1 invokes an operation before its operation on line 3 has completed",
        ),
        ("{:type :ok, :f :poll}", "this operation has no `:process`"),
        ("{:process 0, :f :poll}", "this operation has no `:type`"),
        ("{:process 0, :type :invoke}", "this operation has no `:f`"),
        ("{:process 0, :type 7, :f :poll}", "`:type` must be :invoke, :ok, :fail or :info"),
        ("{:process \"a\"}", "`:process` must be a number or a keyword such as :nemesis"),
        (
            "{:process 0, :type :invoke, :f :send, :value [[:sned 0 1]]}",
            "expected [:send key value] or [:poll {key [[offset value] …]}]",
        ),
        (
            "{:process 0, :type :invoke, :f :poll, :value [[:poll {0 [7]}]]}",
            "expected a polled record of the form [offset value]",
        ),
        (
            "{:process 0, :type :invoke, :f :poll, :value [[:poll {0 [[:a 7]]}]]}",
            "an offset must be a number or nil",
        ),
        (
            "{:process 0, :type ",
            "unexpected end of file: expected `}` to close the bracket opened on line 3",
        ),
        (
            "{:process 0, :value [1 2}",
            "unexpected `}`: expected `]` to close the bracket opened on line 3",
        ),
        ("]", "unexpected `]`: there is no open bracket to close"),
        ("{:error \"no end", "unterminated string"),
        ("#_", "expected a form after `#_`"),
        (
            "name = \"a scenario\"",
            "expected an operation, such as {:process 0, :type :invoke, :f :poll, :value \
             [[:poll]]}",
        ),
    ];
    for (line, message) in cases {
        let read = read(&format!("{GOOD}{line}"));
        let error = read.error.unwrap_or_else(|| panic!("{line} is read"));
        assert_eq!((error.line, error.message.as_str()), (3, message), "{line}");
        assert_eq!(
            read.history.operations.first().map(|operation| operation.line),
            Some(2),
            "{line}"
        );
    }
}

#[test]
fn rejects_deep_nesting_without_stack_overflow() {
    let deep = "[".repeat(quick_or(100_000, 10_000_000));
    let error =
        read(&format!("{GOOD}{{:process 0, :error {deep}")).error.expect("the history is rejected");
    assert_eq!(
        (error.line, error.message.as_str()),
        (3, "brackets are nested more than 256 levels deep, so this file is not a valid history")
    );
    let count = quick_or(100_000, 1_000_000);
    let discarded = "#_".repeat(count) + &"1 ".repeat(count);
    assert_eq!(read(&(discarded + GOOD)).error, None);
    let tags = "#a ".repeat(count);
    assert_eq!(read(&(tags + GOOD)).error, None);
}

/// A reader that fails with an I/O error.
struct FailingReader;

impl Read for FailingReader {
    fn read(&mut self, _buffer: &mut [u8]) -> io::Result<usize> {
        Err(io::Error::other("the disk is broken"))
    }
}

#[test]
fn stops_at_unterminated_string_or_io_error() {
    let read = |rest: Box<dyn Read>| History::read(format!("{GOOD}\"").as_bytes().chain(rest));
    let long = read(Box::new(io::repeat(b'a').take(2 << 20)));
    assert_eq!(
        long.error.map(|error| error.to_string()).as_deref(),
        Some("line 3: a string is longer than the limit of 1048576 bytes")
    );
    let failed = read(Box::new(FailingReader));
    assert_eq!(
        failed.error.map(|error| error.to_string()).as_deref(),
        Some("line 1: cannot read the file: the disk is broken")
    );
    assert_eq!(long.history.operations.len(), 1);
}

#[test]
fn parses_alternative_edn_forms() {
    let plain = edn(&["0 ok txn [[:send 0 [0 1]] [:poll {0 [[3 4]]}]]"]);
    let tagged = plain.replace(
        "{:process",
        "#jepsen.history.Op{:exception {:via [{:type \"}\" :at \\}}]}, :latency 1.5, :process",
    );
    let in_vector = format!("; all of them\n[{plain}]");
    let with_nemesis = plain.clone()
        + "{:process :nemesis, :type :info, :f :start, :value [:isolated {\"n1\" #{\"n2\"}}]}";
    let expected = read(&plain).history.operations;
    assert_eq!(expected.len(), 1);
    for text in [tagged, with_nemesis] {
        assert_eq!(read(&text).history.operations, expected, "{text}");
    }
    assert_eq!(
        read(&in_vector).history.operations.first().map(|operation| &operation.actions),
        Some(&expected[0].actions)
    );
}

#[test]
fn incomplete_operation_is_indeterminate() {
    let text = format!("{GOOD}{{:process 7, :type :invoke, :f :send, :value [[:send 0 2]]}}")
        + &edn(&["1 ok poll [[:poll {0 [[0 1] [1 2]]}]]"]);
    let analysis = evaluate(&read(&text).history, CheckerOptions::default());
    assert_eq!(super::list_anomalies(&analysis), [""; 0], "the incomplete send's record was read");
    assert_eq!((analysis.counts.unknown, analysis.counts.read), (1, 2));
}
