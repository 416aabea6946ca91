//! Variable-length integers. Each byte holds seven bits, starting with the least significant, and
//! the top bit is set if another byte follows.
//!
//! Signed integers are zigzag-encoded first (0, -1, 1, -2 … become 0, 1, 2, 3 …), so that small
//! negative values are also short.
//!
//! Invariant: decoding reads at most 10 bytes and rejects values that overflow the target type.
//!
//! Source: Kafka's `ByteUtils`; KIP-482 for the unsigned form.

use crate::error::StorageError;

/// Appends a signed 32-bit integer.
pub(super) fn put_varint(value: i32, out: &mut Vec<u8>) {
    put_varlong(i64::from(value), out);
}

/// Appends a signed 64-bit integer. A value that fits in 32 bits has the same encoding as with
/// [`put_varint`].
pub(super) fn put_varlong(value: i64, out: &mut Vec<u8>) {
    put_unsigned(zigzag(value), out);
}

/// Appends an unsigned integer.
pub(super) fn put_unsigned(mut value: u64, out: &mut Vec<u8>) {
    while value >= 0x80 {
        out.push(low_seven_bits(value) | 0x80);
        value >>= 7;
    }
    out.push(low_seven_bits(value));
}

/// Decodes a signed 32-bit integer and advances `input`. Returns [`StorageError::Truncated`] if the
/// input ends early, or [`StorageError::Corrupt`] if the value exceeds 32 bits.
#[inline(always)]
pub(super) fn take_varint(input: &mut &[u8]) -> Result<i32, StorageError> {
    i32::try_from(take_varlong(input)?).map_err(|_| too_long())
}

/// Decodes a signed 64-bit integer and advances `input`. Returns [`StorageError::Truncated`] if the
/// input ends early, or [`StorageError::Corrupt`] if the value exceeds 64 bits.
#[inline(always)]
pub(super) fn take_varlong(input: &mut &[u8]) -> Result<i64, StorageError> {
    let encoded = take_unsigned(input)?;
    Ok((encoded >> 1).cast_signed() ^ -((encoded & 1).cast_signed()))
}

/// Decodes an unsigned integer and advances `input`. Returns [`StorageError::Truncated`] if the
/// input ends early, or [`StorageError::Corrupt`] if the value exceeds 64 bits.
#[inline(always)]
pub(super) fn take_unsigned(input: &mut &[u8]) -> Result<u64, StorageError> {
    // Most lengths and deltas fit in one or two bytes.
    let (value, rest) = match *input {
        [low @ ..0x80, rest @ ..] => (u64::from(*low), rest),
        [low, high @ ..0x80, rest @ ..] => (u64::from(low & 0x7f) | u64::from(*high) << 7, rest),
        mut rest => (take_any_length(&mut rest)?, rest),
    };
    *input = rest;
    Ok(value)
}

#[inline(never)]
fn take_any_length(input: &mut &[u8]) -> Result<u64, StorageError> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let (byte, rest) = input.split_first().ok_or(StorageError::Truncated("varint"))?;
        *input = rest;
        let bits = u64::from(byte & 0x7f);
        if shift == 63 && bits > 1 {
            return Err(too_long());
        }
        value |= bits << shift;
        if byte & 0x80 == 0 {
            return Ok(value);
        }
    }
    Err(too_long())
}

/// Returns the encoded size of a signed integer in bytes.
pub(super) fn size_of_varlong(value: i64) -> usize {
    let bits = 64 - zigzag(value).leading_zeros();
    usize::try_from(bits.div_ceil(7).max(1)).expect("a varint is at most 10 bytes long")
}

fn zigzag(value: i64) -> u64 {
    ((value << 1) ^ (value >> 63)).cast_unsigned()
}

fn low_seven_bits(value: u64) -> u8 {
    u8::try_from(value & 0x7f).expect("seven bits fit in a byte")
}

#[cold]
fn too_long() -> StorageError {
    StorageError::Corrupt { what: "varint", why: "the value is too large for its type".to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_values_have_short_encodings() {
        for (value, bytes) in [
            (0, &[0u8][..]),
            (-1, &[1]),
            (1, &[2]),
            (63, &[0x7e]),
            (-64, &[0x7f]),
            (64, &[0x80, 1]),
        ] {
            let mut out = Vec::new();
            put_varint(value, &mut out);
            assert_eq!(out, bytes, "{value}");
            assert_eq!(size_of_varlong(i64::from(value)), bytes.len(), "{value}");
        }
    }

    #[test]
    fn round_trips_with_expected_size() {
        for value in [i64::MIN, i64::MIN + 1, -300, -1, 0, 1, 127, 128, 1 << 35, i64::MAX] {
            let mut out = Vec::new();
            put_varlong(value, &mut out);
            assert_eq!(out.len(), size_of_varlong(value), "{value}");
            assert_eq!(take_varlong(&mut &out[..]), Ok(value));
        }
    }

    #[test]
    fn rejects_unterminated_varint() {
        assert!(matches!(take_varlong(&mut &[0xff; 11][..]), Err(StorageError::Corrupt { .. })));
        assert_eq!(take_varlong(&mut &[0x80][..]), Err(StorageError::Truncated("varint")));
        assert!(
            take_varint(&mut &[0xff, 0xff, 0xff, 0xff, 0x7f][..]).is_err(),
            "a varint wider than 32 bits is rejected"
        );
    }
}
