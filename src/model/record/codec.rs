//! Compression codecs for record batches. All records in a batch are compressed together, and the
//! header is not compressed. The log stores each batch exactly as the producer compressed it.
//!
//! | codec | format |
//! |---|---|
//! | gzip | RFC 1952 |
//! | snappy | xerial framing (a 16-byte header followed by length-prefixed 32 KB blocks), or a single unframed block |
//! | lz4 | LZ4 frames with independent 64 KB blocks |
//! | zstd | RFC 8878 (KIP-110) |
//!
//! Invariant: decompression returns the original bytes, and its output never exceeds
//! [`MAX_DECOMPRESSED_BYTES`].
//!
//! Source: Kafka's `Compression`, snappy-java's `SnappyOutputStream`, `Lz4BlockOutputStream`.
//!
//! Kafka differs: Kafka's compressors produce different but equally valid output, and have
//! configurable compression levels (KIP-390).

use std::borrow::Cow;
use std::io::{Read, Write};

use bytes::{BufMut, Bytes, BytesMut};
use lz4_flex::frame::{BlockMode, BlockSize, FrameDecoder, FrameEncoder, FrameInfo};
use ruzstd::decoding::StreamingDecoder;
use ruzstd::encoding::{CompressionLevel, compress_to_vec};

use super::header::{BatchHeader, Compression, HEADER_BYTES, corrupt};
use crate::error::StorageError;

/// The maximum decompressed size of a batch's records, in bytes. The limit equals the maximum
/// request size (`socket.request.max.bytes`).
pub const MAX_DECOMPRESSED_BYTES: u64 = 104_857_600;

/// The xerial framing header, which contains the magic bytes, the version and the minimum
/// compatible version.
const XERIAL_HEADER: [u8; 16] = *b"\x82SNAPPY\0\0\0\0\x01\0\0\0\x01";
const XERIAL_BLOCK: usize = 32 * 1024;

#[must_use]
pub fn compress(compression: Compression, records: &[u8]) -> Vec<u8> {
    let compressed = match compression {
        Compression::None => Ok(records.to_vec()),
        Compression::Gzip => gzip(records),
        Compression::Snappy => snappy(records),
        Compression::Lz4 => lz4(records),
        Compression::Zstd => Ok(compress_to_vec(records, CompressionLevel::Fastest)),
    };
    compressed.expect(
        "writing to memory cannot fail, and batches are smaller than every codec's size limit",
    )
}

/// Decompresses a batch's records. Returns [`StorageError::Corrupt`] if the data is corrupt or
/// expands to more than [`MAX_DECOMPRESSED_BYTES`].
pub fn decompress(compression: Compression, compressed: &[u8]) -> Result<Vec<u8>, StorageError> {
    let decompressed = match compression {
        Compression::None => Ok(compressed.to_vec()),
        // Concatenated gzip members are valid (RFC 1952).
        Compression::Gzip => read_all(flate2::read::MultiGzDecoder::new(compressed)),
        Compression::Snappy => return decompress_snappy(compressed),
        Compression::Lz4 => read_all(FrameDecoder::new(compressed)),
        Compression::Zstd => decompress_zstd(compressed),
    };
    decompressed.map_err(|reason| corrupt(&format!("{compression:?}: {reason}")))
}

/// Returns the batch with its records decompressed. The header is unchanged and still describes the
/// compressed batch.
///
/// Returns the same errors as [`decompress`].
pub fn decompress_batch<'a>(
    header: &BatchHeader,
    batch: &'a Bytes,
) -> Result<Cow<'a, Bytes>, StorageError> {
    let compression = header.attributes.compression();
    if compression == Compression::None || header.count == 0 {
        return Ok(Cow::Borrowed(batch)); // an empty batch is never compressed (see `clean`)
    }
    let (head, compressed) =
        batch.split_at_checked(HEADER_BYTES).ok_or(StorageError::Truncated("batch"))?;
    let records = decompress(compression, compressed)?;
    let mut buffer = BytesMut::with_capacity(HEADER_BYTES + records.len());
    buffer.put_slice(head);
    buffer.put_slice(&records);
    Ok(Cow::Owned(buffer.freeze()))
}

fn gzip(records: &[u8]) -> std::io::Result<Vec<u8>> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    encoder.write_all(records)?;
    encoder.finish()
}

fn lz4(records: &[u8]) -> std::io::Result<Vec<u8>> {
    let frame = FrameInfo::new().block_size(BlockSize::Max64KB).block_mode(BlockMode::Independent);
    let mut encoder = FrameEncoder::with_frame_info(frame, Vec::new());
    encoder.write_all(records)?;
    encoder.finish().map_err(std::io::Error::other)
}

fn snappy(records: &[u8]) -> std::io::Result<Vec<u8>> {
    let mut compressed = XERIAL_HEADER.to_vec();
    for block in records.chunks(XERIAL_BLOCK) {
        let block = snap::raw::Encoder::new().compress_vec(block).map_err(std::io::Error::other)?;
        let length = u32::try_from(block.len()).map_err(std::io::Error::other)?;
        compressed.put_u32(length);
        compressed.put_slice(&block);
    }
    Ok(compressed)
}

fn decompress_snappy(compressed: &[u8]) -> Result<Vec<u8>, StorageError> {
    // Treat data without xerial framing as a single block, as snappy-java's `SnappyInputStream`
    // does.
    let Some(mut rest) = compressed.strip_prefix(&XERIAL_HEADER) else {
        return decompress_snappy_block(compressed, MAX_DECOMPRESSED_BYTES);
    };
    let mut records = Vec::new();
    while !rest.is_empty() {
        let (length, tail) = rest.split_first_chunk().ok_or(StorageError::Truncated("snappy"))?;
        let length = usize::try_from(u32::from_be_bytes(*length))
            .map_err(|_| corrupt("snappy: larger than memory"))?;
        let (block, tail) =
            tail.split_at_checked(length).ok_or(StorageError::Truncated("snappy"))?;
        let remaining = MAX_DECOMPRESSED_BYTES.saturating_sub(records.len() as u64);
        records.extend_from_slice(&decompress_snappy_block(block, remaining)?);
        rest = tail;
    }
    Ok(records)
}

fn decompress_snappy_block(block: &[u8], max_bytes: u64) -> Result<Vec<u8>, StorageError> {
    let declared =
        snap::raw::decompress_len(block).map_err(|reason| corrupt(&format!("snappy: {reason}")))?;
    // Check the declared size first, because decompression would allocate that much memory.
    if declared as u64 > max_bytes {
        return Err(corrupt("snappy: too large"));
    }
    snap::raw::Decoder::new()
        .decompress_vec(block)
        .map_err(|reason| corrupt(&format!("snappy: {reason}")))
}

fn decompress_zstd(compressed: &[u8]) -> std::io::Result<Vec<u8>> {
    let mut rest = compressed;
    let decoder = StreamingDecoder::new(&mut rest).map_err(std::io::Error::other)?;
    read_all(decoder)
}

fn read_all(mut decompressed: impl Read) -> std::io::Result<Vec<u8>> {
    let mut records = Vec::new();
    // Read one byte past the limit to detect oversized data without decompressing all of it.
    decompressed.by_ref().take(MAX_DECOMPRESSED_BYTES + 1).read_to_end(&mut records)?;
    if records.len() as u64 > MAX_DECOMPRESSED_BYTES {
        Err(std::io::Error::other("too large"))
    } else {
        Ok(records)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: [Compression; 5] = [
        Compression::None,
        Compression::Gzip,
        Compression::Snappy,
        Compression::Lz4,
        Compression::Zstd,
    ];

    #[test]
    fn compression_round_trips() {
        let long: Vec<u8> = (0..200_000_u32).map(|n| (n / 7 % 251) as u8).collect();
        for records in [&b""[..], b"a", b"the same, the same, the same", &long] {
            for compression in ALL {
                assert_eq!(
                    decompress(compression, &compress(compression, records)).as_deref(),
                    Ok(records),
                    "{compression:?}"
                );
            }
        }
    }

    #[test]
    fn compresses_repetitive_data() {
        let records = vec![7; 100_000];
        for compression in ALL.into_iter().skip(1) {
            assert!(compress(compression, &records).len() < 10_000, "{compression:?}");
        }
    }

    #[test]
    fn reads_unframed_snappy() {
        let unframed =
            snap::raw::Encoder::new().compress_vec(b"bare").expect("Snappy compresses the input");
        assert_eq!(decompress(Compression::Snappy, &unframed).as_deref(), Ok(&b"bare"[..]));
    }

    #[test]
    fn rejects_corrupt_data() {
        for compression in ALL.into_iter().skip(1) {
            let mut compressed = compress(compression, b"some records that are of some length");
            compressed.truncate(compressed.len() / 2);
            assert!(decompress(compression, &compressed).is_err(), "{compression:?} cut short");
            assert!(decompress(compression, b"no such thing").is_err(), "{compression:?} of noise");
        }
    }
}
