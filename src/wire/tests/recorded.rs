//! Checks that decoding and re-encoding message bodies reproduces the original bytes. The bodies
//! were captured from traffic between open-source clients and Apache Kafka 4.3.0.
//!
//! Each line of `frames.txt` contains an API key, a direction (1 for a request, 0 for a response),
//! a version, and the body in hexadecimal. Set `WIRE_FRAMES` to the path of a larger file to test
//! more frames.

#![allow(
    clippy::disallowed_methods,
    reason = "an environment variable can specify a larger file of frames"
)]
#![allow(clippy::indexing_slicing, reason = "a test may panic")]

use std::collections::BTreeSet;

use bytes::Bytes;
use proptest::prelude::*;
use tribunal_wire::{APIS, Reader, Version, Wire, WireError};

/// Decodes and re-encodes a body, and returns the new encoding together with any unread bytes.
/// Returns `None` if the API is not served.
fn round_trip(
    key: i16,
    is_request: bool,
    version: i16,
    body: Bytes,
) -> Option<Result<(Vec<u8>, Bytes), WireError>> {
    fn reencode<T: Wire>(body: Bytes, api_version: Version) -> Result<(Vec<u8>, Bytes), WireError> {
        let mut input = Reader::new(body);
        let message = T::read(&mut input, api_version)?;
        let mut out = Vec::new();
        message.write(&mut out, api_version);
        Ok((out, input.rest().clone()))
    }
    macro_rules! dispatch {
        (
            $(
                $number:literal $module:ident $request:ident $response:ident [
                    $first:literal, $last:literal
                ] $flexible:literal;
            )*
        ) => {
            match key {
                $($number => {
                    use tribunal_wire::messages::$module::{$request, $response};
                    let at = Version { number: version, is_flexible: version >= $flexible };
                    Some(
                        if is_request { reencode::<$request>(body, at) } else {
                            reencode::<$response>(body, at)
                        }
                    )
                })*
                _ => None,
            }
        };
    }
    tribunal_wire::for_apis!(dispatch)
}

fn decode_hex(digits: &str) -> Vec<u8> {
    let byte = |pair: &[u8]| {
        std::str::from_utf8(pair).ok().and_then(|pair| u8::from_str_radix(pair, 16).ok())
    };
    digits
        .as_bytes()
        .chunks(2)
        .map(|pair| byte(pair).expect("the body has hexadecimal digits"))
        .collect()
}

#[test]
fn recorded_bodies_round_trip() {
    let extra_frames = std::env::var("WIRE_FRAMES")
        .ok()
        .map(|file| std::fs::read_to_string(file).expect("WIRE_FRAMES names a file"));
    let frames = extra_frames.as_deref().unwrap_or(include_str!("frames.txt"));
    let (mut apis, mut count) = (BTreeSet::new(), 0);
    for line in frames.lines() {
        let [key, direction, version, body] = line.split(' ').collect::<Vec<_>>()[..] else {
            panic!("not a frame: {line}")
        };
        let (key, version) = (
            key.parse().expect("the API key is a number"),
            version.parse().expect("the API version is a number"),
        );
        let body = decode_hex(body);
        let Some(read) = round_trip(key, direction == "1", version, body.clone().into()) else {
            continue;
        };
        let (written, rest) = read.unwrap_or_else(|error| panic!("{error}: {line}"));
        // One librdkafka request has 3 extra bytes after its last field, which brokers ignore.
        assert!(rest.len() <= 3, "{} bytes were not read: {line}", rest.len());
        assert_eq!(written, body[..body.len() - rest.len()], "{line}");
        apis.insert(key);
        count += 1;
    }
    assert!(
        apis.len() > 30 && count >= 150,
        "too few samples: {count} frames of {} APIs",
        apis.len()
    );
}

proptest! {
    #[test]
    fn random_bytes_never_panic(
        api in 0..APIS.len(), is_request: bool, version in 0_i16..19, body: Vec<u8>
    ) {
        let read = round_trip(APIS[api].key, is_request, version, body.into());
        prop_assert!(read.is_some());
    }

    #[test]
    fn oversized_length_never_panics(
        api in 0..APIS.len(),
        version in 0_i16..19,
        zeros in 0_usize..40,
        length in 50_u32..
    ) {
        let mut body = vec![0; zeros];
        body.extend(length.to_be_bytes());
        let read = round_trip(APIS[api].key, true, version, body.into());
        prop_assert!(read.is_some());
    }
}
