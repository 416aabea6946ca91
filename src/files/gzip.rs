//! Compresses an output whose name ends in `.gz`, and decompresses any input.
//!
//! An input is recognized by its first bytes, because stored traces can have that name without
//! being compressed.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, ErrorKind, Read, Write};
use std::path::Path;

use flate2::Compression;
use flate2::bufread::MultiGzDecoder;
use flate2::write::GzEncoder;

const MAGIC: &[u8] = &[0x1f, 0x8b];

#[must_use]
pub fn is_gzip_name(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("gz"))
}

/// Writes `input` as one gzip member. A file may consist of several members.
pub fn compress(mut input: impl Read, output: impl Write) -> io::Result<()> {
    let mut encoder = GzEncoder::new(output, Compression::default());
    io::copy(&mut input, &mut encoder)?;
    encoder.finish().map(drop)
}

fn decompressed<'a>(input: impl Read + 'a) -> io::Result<Box<dyn Read + 'a>> {
    let mut input = BufReader::new(input);
    if input.fill_buf()?.starts_with(MAGIC) {
        return Ok(Box::new(MultiGzDecoder::new(input)));
    }
    Ok(Box::new(input))
}

/// Reads a whole file, which may be compressed.
///
/// Fails with [`ErrorKind::FileTooLarge`] if the content is longer than `bytes_max`. The rest is not
/// read, because the file may be an endless device or may expand enormously.
pub fn read_bytes(input: impl Read, bytes_max: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    decompressed(input)?.take(bytes_max.saturating_add(1)).read_to_end(&mut bytes)?;
    if bytes.len() as u64 <= bytes_max {
        return Ok(bytes);
    }
    let limit = match bytes_max >> 20 {
        0 => format!("{bytes_max} bytes"),
        mebibytes => format!("{mebibytes} MiB"),
    };
    Err(io::Error::new(ErrorKind::FileTooLarge, format!("the file is larger than {limit}")))
}

/// Returns whether a regular file, which may be compressed, starts with `magic`.
#[must_use]
pub fn starts_with(path: &Path, magic: &[u8]) -> bool {
    let mut start = vec![0; magic.len()];
    // Reading from a pipe or a terminal would block or consume its input.
    path.is_file()
        && File::open(path).and_then(|file| decompressed(file)?.read_exact(&mut start)).is_ok()
        && start == magic
}
