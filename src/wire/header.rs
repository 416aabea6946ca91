//! Request and response headers.

use bytes::Bytes;

use super::codec::{Reader, Version, Wire, WireError};

/// The header that precedes every request body.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestHeader {
    pub api_key: i16,
    pub api_version: i16,
    /// An ID that the broker echoes, so that the client can match the response to its request.
    pub correlation_id: i32,
    /// The client's `client.id` setting.
    pub client_id: Option<String>,
}

impl RequestHeader {
    /// Returns the API key and version from the first bytes of a request.
    #[must_use]
    pub fn peek(frame: &[u8]) -> Option<(i16, i16)> {
        let [key, key2, version, version2, ..] = frame else { return None };
        Some((i16::from_be_bytes([*key, *key2]), i16::from_be_bytes([*version, *version2])))
    }

    /// Reads a request header. Flexible API versions use header version 2, which adds tagged
    /// fields. Returns an error if the header is malformed.
    pub fn read(input: &mut Reader, is_flexible: bool) -> Result<Self, WireError> {
        // The client ID has a two-byte length even in flexible versions. Every broker must be able
        // to read the header of an ApiVersions request, because clients use that request to
        // discover which versions the broker supports.
        let plain = Version { number: 0, is_flexible: false };
        let header = Self {
            api_key: Wire::read(input, plain)?,
            api_version: Wire::read(input, plain)?,
            correlation_id: Wire::read(input, plain)?,
            client_id: Wire::read(input, plain)?,
        };
        if is_flexible {
            input.tagged(|_, _| Ok(false))?;
        }
        Ok(header)
    }
}

/// Encodes a response header without the frame's length prefix.
#[must_use]
pub fn response_header(correlation_id: i32, is_flexible: bool) -> Bytes {
    let mut header = correlation_id.to_be_bytes().to_vec();
    if is_flexible {
        header.push(0);
    }
    header.into()
}
