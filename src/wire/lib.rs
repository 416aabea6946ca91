//! Kafka's wire protocol, with the request and response formats for every API version that Tribunal
//! serves.
//!
//! Each request or response is a length-prefixed frame that contains a header and a body. The
//! request header specifies the API key and version, which determine the fields of both the request
//! body and the response body.
//!
//! Each message struct contains the fields of all versions. A field that does not exist in a given
//! version is omitted during encoding and set to its default during decoding. Record batches are
//! not decoded, and they share the memory of the frame.
//!
//! Invariant: the memory used by a decoded message is proportional to the size of the frame,
//! regardless of the lengths that the frame declares.
//!
//! Tribunal does not use the `kafka-protocol` crate, because version 0.18 of that crate violates
//! this invariant: it allocates an array with the length that a frame declares. That crate also
//! adds about 90,000 lines to every build, whereas this crate has 2,500.
//!
//! * [`codec`] encodes and decodes the field types.
//! * [`message`] contains the macro that generates structs from a table of fields.
//! * [`messages`] contains the field table, which `examples/generate.rs` generates from Kafka's
//!   message definitions.
//! * [`header`] defines the request and response headers.

pub mod codec;
pub mod header;
#[macro_use]
mod message;
pub mod messages;

pub use codec::{Reader, Uuid, Version, Wire, WireError};
pub use header::{RequestHeader, response_header};
pub use messages::{APIS, Api, NAMES};
