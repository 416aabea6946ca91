//! Hashes a record's key and value. Checks compare the hashes instead of the raw bytes.

use xxhash_rust::xxh64::xxh64;

use crate::ids::Digest;

/// Returns a hash of the key and value. The hash distinguishes null from empty, and `("ab", "c")`
/// from `("a", "bc")`.
#[must_use]
#[inline]
pub fn digest(key: Option<&[u8]>, value: Option<&[u8]>) -> Digest {
    Digest(mix(mix(0, key), value))
}

/// Mixes one field into the running hash. The xxh64 algorithm includes the input length in the
/// hash.
#[inline]
fn mix(seed: u64, part: Option<&[u8]>) -> u64 {
    match part {
        Some(bytes) => xxh64(bytes, seed),
        None => xxh64(b"null", !seed),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digest_distinguishes_null_from_empty_and_key_bytes_from_value_bytes() {
        let digests = [
            digest(None, None),
            digest(Some(b""), None),
            digest(None, Some(b"")),
            digest(Some(b""), Some(b"")),
            digest(Some(b"ab"), Some(b"c")),
            digest(Some(b"a"), Some(b"bc")),
            digest(Some(b"null"), Some(b"null")),
        ];
        for (index, current) in digests.iter().enumerate() {
            assert!(digests.iter().take(index).all(|other| other != current), "{index}");
        }
        assert_eq!(digest(Some(b"k"), Some(b"v")), digest(Some(b"k"), Some(b"v")));
    }
}
