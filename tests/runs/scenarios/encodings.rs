//! Tests that histories are read in every encoding that Windows tools produce, and that they follow
//! the rules of EDN.

use tribunal::history::{CheckerOptions, History, ParsedHistory, Validity, evaluate};

/// Returns the text as UTF-8, as UTF-8 with a byte order mark, and as UTF-16 in both byte orders.
fn encodings(text: &str) -> [Vec<u8>; 4] {
    let with_bom = format!("\u{feff}{text}");
    let units = |bytes: fn(u16) -> [u8; 2]| with_bom.encode_utf16().flat_map(bytes).collect();
    [text.into(), with_bom.clone().into(), units(u16::to_le_bytes), units(u16::to_be_bytes)]
}

/// Two records are acknowledged, and a consumer reads only the second one.
const SKIPPED: &str = "\
{:process 0, :type :invoke, :f :send, :value [[:send 0 1]]}
{:process 0, :type :ok, :f :send, :value [[:send 0 [0 1]]]}
{:process 0, :type :invoke, :f :send, :value [[:send 0 2]]}
{:process 0, :type :ok, :f :send, :value [[:send 0 [1 2]]]}
{:process 1, :type :invoke, :f :poll, :value [[:poll]]}
{:process 1, :type :ok, :f :poll, :value [[:poll {0 [[1 2]]}]]}
";

fn validity(bytes: &[u8]) -> Validity {
    let ParsedHistory { history, error } = History::read(bytes);
    assert!(error.is_none(), "{error:?}");
    evaluate(&history, CheckerOptions::default()).validity
}

#[test]
fn history_has_same_verdict_in_every_encoding() {
    for line_end in [" \r\n", "\r"] {
        for bytes in encodings(&format!("; a comment\n\n{SKIPPED}").replace('\n', line_end)) {
            assert_eq!(validity(&bytes), Validity::Invalid);
        }
    }
}

#[test]
fn order_of_keys_in_annotation_does_not_matter() {
    for keys in
        [":f :tribunal/removed, :value {0 [[0 1]]}", ":value {0 [[0 1]]}, :f :tribunal/removed"]
    {
        assert_eq!(
            validity(format!("{{{keys}, :process :nemesis, :type :info}}\n{SKIPPED}").as_bytes()),
            Validity::Valid
        );
    }
}

#[test]
fn history_is_rejected_if_successful_send_does_not_list_all_its_records() {
    let single_send = "[[:send 0 1]]";
    for (function, invoked, completed) in [
        ("send", single_send, ""),
        ("send", single_send, ":value nil"),
        ("send", single_send, ":value []"),
        ("send", "nil", ""),
        ("txn", "[[:send 0 1] [:send 0 2]]", ":value [[:send 0 [0 1]]]"),
    ] {
        let text = format!(
            "{{:process 0, :type :invoke, :f :{function}, :value {invoked}}}\n\
             {{:process 0, :type :ok, :f :{function} {completed}}}"
        );
        let error = History::read(text.as_bytes()).error.expect("the history is rejected");
        assert!(
            error.line == 2 && error.message.contains("must list every record"),
            "{text}: {error:?}"
        );
    }
}
