//! Turns the bytes of a user's file into text.
//!
//! A text file is UTF-8, unless its format defines another encoding or it starts with a byte order
//! mark. Windows PowerShell writes UTF-16 when output is redirected with `>`, and several Windows
//! editors start a UTF-8 file with a mark.

use std::borrow::Cow;
use std::io::{self, ErrorKind, Read};

use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};

use crate::gzip::read_bytes;

/// Decodes text and removes its byte order mark. Line endings are left unchanged.
///
/// Fails with [`ErrorKind::InvalidData`] if a byte is invalid.
pub fn decode(bytes: &[u8]) -> io::Result<Cow<'_, str>> {
    decode_as(UTF_8, bytes)
}

fn decode_as<'a>(encoding: &'static Encoding, bytes: &'a [u8]) -> io::Result<Cow<'a, str>> {
    let (text, encoding, has_errors) = encoding.decode(bytes);
    if !has_errors {
        return Ok(text);
    }
    let line = line_of(&text, char::REPLACEMENT_CHARACTER);
    let encoding = encoding.name();
    Err(invalid(format!("line {line} is not {encoding} text; save the file as UTF-8")))
}

/// Reads a whole text file. Fails like [`read_bytes`] and [`decode`].
pub fn read_text(input: impl Read, bytes_max: u64) -> io::Result<String> {
    read_as(UTF_8, input, bytes_max)
}

/// Like [`read_text`], for a properties file, which Java reads as ISO 8859-1.
pub fn read_properties(input: impl Read, bytes_max: u64) -> io::Result<String> {
    read_as(WINDOWS_1252, input, bytes_max)
}

fn read_as(encoding: &'static Encoding, input: impl Read, bytes_max: u64) -> io::Result<String> {
    let text = decode_as(encoding, &read_bytes(input, bytes_max)?)?.into_owned();
    if !text.contains('\0') {
        return Ok(text);
    }
    let line = line_of(&text, '\0');
    Err(invalid(format!(
        "line {line} has a zero byte, so the file is binary or is UTF-16 without a byte order \
         mark; save it as UTF-8"
    )))
}

fn line_of(text: &str, character: char) -> usize {
    text.split(character).next().unwrap_or_default().split('\n').count()
}

fn invalid(message: String) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, message)
}

/// Ends every line with a line feed, whether it ended with CR LF, CR or LF.
#[must_use]
pub fn with_line_feeds(text: &str) -> Cow<'_, str> {
    if !text.contains('\r') {
        return Cow::Borrowed(text);
    }
    Cow::Owned(text.replace("\r\n", "\n").replace('\r', "\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(bytes: &[u8]) -> String {
        read_text(bytes, 100).expect_err("the file is invalid").to_string()
    }

    #[test]
    fn byte_order_mark_selects_encoding() -> io::Result<()> {
        let little: Vec<u8> = "\u{feff}é😀".encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = "\u{feff}é😀".encode_utf16().flat_map(u16::to_be_bytes).collect();
        for bytes in ["\u{feff}é😀".as_bytes(), &little, &big] {
            assert_eq!(read_text(bytes, 100)?, "é😀");
            assert_eq!(read_properties(bytes, 100)?, "é😀");
        }
        Ok(())
    }

    #[test]
    fn only_properties_are_latin_1() -> io::Result<()> {
        assert_eq!(read_properties(&b"a\n# caf\xe9"[..], 100)?, "a\n# café");
        assert!(error(b"a\n# caf\xe9").starts_with("line 2 is not UTF-8 text"));
        Ok(())
    }

    #[test]
    fn error_names_cause() {
        assert!(error(b"a\0b\0").contains("UTF-16 without a byte order mark"));
        assert!(error(b"\xff\xfea\0b").contains("not UTF-16LE text"));
        assert_eq!(error(&[b'a'; 101]), "the file is larger than 100 bytes");
    }
}
