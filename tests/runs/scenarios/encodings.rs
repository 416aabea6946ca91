//! Tests that text files are read in every encoding that Windows tools produce, and that histories
//! follow the rules of EDN.

use std::io::{ErrorKind, Read};

use tribunal::encoding::{decode, read_text, utf16};
use tribunal::history::{CheckerOptions, History, ParsedHistory, Validity, evaluate};

/// Returns the text as UTF-8, as UTF-8 with a byte order mark, and as UTF-16 in both byte orders.
fn encodings(text: &str) -> [Vec<u8>; 4] {
    let with_bom = format!("\u{feff}{text}");
    let units = |bytes: fn(u16) -> [u8; 2]| with_bom.encode_utf16().flat_map(bytes).collect();
    [text.into(), with_bom.clone().into(), units(u16::to_le_bytes), units(u16::to_be_bytes)]
}

#[test]
fn every_encoding_decodes_to_same_text_in_one_read_or_byte_by_byte() {
    for text in ["", "a", "café 😀\r\nline 2"] {
        for bytes in encodings(text) {
            assert_eq!(read_text(&bytes[..], 100).expect("the text is valid"), text);
            let (mut decoded, mut byte, mut all) =
                (decode(&bytes[..]).expect("a slice can be read"), [0], Vec::new());
            while decoded.read(&mut byte).expect("the text is valid") > 0 {
                all.extend(byte);
            }
            assert_eq!(all, text.as_bytes());
        }
    }
    assert_eq!(
        encodings("é").map(|bytes| utf16(&bytes)),
        [None, None, Some("é".to_owned()), Some("é".to_owned())]
    );
}

#[test]
fn invalid_and_endless_input_is_rejected() {
    // The inputs are Latin-1, half of a UTF-16 code unit, and half of a surrogate pair.
    for bytes in [&b"caf\xe9"[..], b"\xff\xfea\0b", b"\xff\xfe\x3d\xd8a\0", b"\xff\xfe\x3d\xd8"] {
        assert_eq!(
            read_text(bytes, 100).map_err(|error| error.kind()),
            Err(ErrorKind::InvalidData),
            "{bytes:?}"
        );
    }
    assert_eq!(
        read_text(std::io::repeat(b'a'), 100).map_err(|error| error.kind()),
        Err(ErrorKind::FileTooLarge)
    );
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
