//! Decodes the text files that users write, such as scenarios, histories, results files and
//! password files.
//!
//! A text file is UTF-8, unless it starts with a UTF-16 byte order mark. Windows PowerShell writes
//! UTF-16 when output is redirected with `>`, and several Windows editors start a UTF-8 file with a
//! byte order mark.
//!
//! Invariant: decoded text never starts with the byte order mark. Line endings are left unchanged.
//!
//! Tests: `tests/runs/scenarios/encodings.rs`.

use std::io::{self, BufReader, Chain, Cursor, ErrorKind, Read};

/// A reader that returns the contents of a text file as UTF-8. The reader streams, so the file may
/// be larger than the memory.
#[non_exhaustive]
pub struct Decoded<R> {
    input: BufReader<Chain<Cursor<Vec<u8>>, R>>,
    /// The function that converts two bytes to a UTF-16 code unit, or `None` if the file is UTF-8.
    code_unit: Option<fn([u8; 2]) -> u16>,
    /// The bytes of the last decoded character that have not been returned yet.
    pending: Cursor<Vec<u8>>,
}

/// Detects the encoding of `input` and skips its byte order mark.
///
/// Reading from the result fails with [`ErrorKind::InvalidData`] at invalid UTF-16. UTF-8 is passed
/// through without validation.
pub fn decode<R: Read>(mut input: R) -> io::Result<Decoded<R>> {
    let mut start = Vec::new();
    input.by_ref().take(3).read_to_end(&mut start)?;
    let (bom_length, code_unit) = match start[..] {
        [0xEF, 0xBB, 0xBF] => (3, None),
        [0xFF, 0xFE, ..] => (2, Some(u16::from_le_bytes as fn(_) -> _)),
        [0xFE, 0xFF, ..] => (2, Some(u16::from_be_bytes as fn(_) -> _)),
        _ => (0, None),
    };
    start.drain(..bom_length);
    Ok(Decoded {
        input: BufReader::new(Cursor::new(start).chain(input)),
        code_unit,
        pending: Cursor::default(),
    })
}

/// Reads and decodes a whole text file.
///
/// Fails with [`ErrorKind::FileTooLarge`] if the text is longer than `bytes_max`, and with
/// [`ErrorKind::InvalidData`] if the file is not text. The rest of an oversized file is not read,
/// because the file may be a device that produces data forever.
pub fn read_text(input: impl Read, bytes_max: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    decode(input)?.take(bytes_max.saturating_add(1)).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > bytes_max {
        let limit = if bytes_max < 1 << 20 {
            format!("{bytes_max} bytes")
        } else {
            format!("{} MiB", bytes_max >> 20)
        };
        return Err(io::Error::new(
            ErrorKind::FileTooLarge,
            format!("the file is larger than {limit}"),
        ));
    }
    String::from_utf8(bytes).map_err(|error| {
        let position = error.utf8_error().valid_up_to();
        io::Error::new(
            ErrorKind::InvalidData,
            format!("the file is not UTF-8 text: byte {position} is invalid"),
        )
    })
}

/// Decodes a file that starts with a UTF-16 byte order mark. Returns `None` for any other file.
#[must_use]
#[doc(hidden)]
pub fn utf16(bytes: &[u8]) -> Option<String> {
    io::read_to_string(decode(bytes).ok().filter(Decoded::is_utf16)?).ok()
}

impl<R: Read> Decoded<R> {
    /// Returns whether the file is UTF-16. Appending UTF-8 to such a file would corrupt the file.
    #[must_use]
    pub fn is_utf16(&self) -> bool {
        self.code_unit.is_some()
    }

    /// Returns the next character of a UTF-16 file, or `None` at the end of the file.
    fn next_character(&mut self, code_unit: fn([u8; 2]) -> u16) -> io::Result<Option<char>> {
        let invalid = || {
            io::Error::new(
                ErrorKind::InvalidData,
                "the file has a UTF-16 byte order mark but is not UTF-16 text",
            )
        };
        let mut bytes = self.input.by_ref().bytes();
        let mut next_unit = || -> io::Result<Option<u16>> {
            let Some(first) = bytes.next().transpose()? else { return Ok(None) };
            Ok(Some(code_unit([first, bytes.next().ok_or_else(invalid)??])))
        };
        let Some(first) = next_unit()? else { return Ok(None) };
        // A code unit that is not a character must be the first half of a surrogate pair.
        let second = if char::from_u32(first.into()).is_none() { next_unit()? } else { None };
        char::decode_utf16([first].into_iter().chain(second))
            .next()
            .transpose()
            .map_err(|_| invalid())
    }
}

impl<R: Read> Read for Decoded<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(code_unit) = self.code_unit else { return self.input.read(buffer) };
        let count = self.pending.read(buffer)?;
        if count > 0 || buffer.is_empty() {
            return Ok(count);
        }
        // Decoding one character per call lets the caller receive all of the text that precedes an
        // error.
        let Some(character) = self.next_character(code_unit)? else { return Ok(0) };
        self.pending.get_mut().clear();
        self.pending.get_mut().extend(character.encode_utf8(&mut [0; 4]).as_bytes());
        self.pending.set_position(0);
        self.pending.read(buffer)
    }
}
