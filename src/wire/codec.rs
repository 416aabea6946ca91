//! Encodes and decodes the field types of the Kafka protocol: fixed-width numbers, strings, bytes,
//! arrays, nullable structs and tagged fields.
//!
//! Since KIP-482, an API version can be *flexible*. In a flexible version, each length is encoded
//! as an unsigned varint that holds the length plus one. Every struct also ends with a list of
//! tagged fields. A decoder can preserve or ignore the tagged fields that it does not recognize.

use bytes::{Buf as _, Bytes};
use thiserror::Error;

/// An error that occurs while decoding a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum WireError {
    #[error("the message ends before its last field")]
    Truncated,
    /// A length exceeds the remaining input. The decoder detects this error before allocating any
    /// memory for the value.
    #[error("a length field exceeds the remaining size of the message")]
    TooLong,
    #[error("a non-nullable field is null")]
    Null,
    #[error("a string is not valid UTF-8")]
    NotText,
    #[error("a varint is longer than 5 bytes")]
    Varint,
    #[error("the message has more than {ELEMENTS_MAX} array elements in total")]
    TooMany,
}

/// The version of an API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Version {
    pub number: i16,
    pub is_flexible: bool,
}

/// The maximum total number of array elements in one message. The limit is needed because an
/// element can take as little as one byte in the frame but a few hundred bytes in memory.
const ELEMENTS_MAX: usize = 1_000_000;

/// A cursor over the unread part of a frame.
#[derive(Clone, Debug)]
pub struct Reader {
    rest: Bytes,
    elements: usize,
}

impl Reader {
    #[must_use]
    pub fn new(frame: Bytes) -> Self {
        Self { rest: frame, elements: 0 }
    }

    /// Returns the bytes that have not been read yet.
    #[must_use]
    pub fn rest(&self) -> &Bytes {
        &self.rest
    }

    /// Returns the next `count` bytes without copying them. Returns [`WireError::TooLong`] if fewer
    /// bytes remain.
    pub fn take(&mut self, count: usize) -> Result<Bytes, WireError> {
        if count > self.rest.len() {
            Err(WireError::TooLong)
        } else {
            Ok(self.rest.split_to(count))
        }
    }

    /// Reads an unsigned varint of at most 32 bits. Returns [`WireError::Truncated`] if the input
    /// ends early, and [`WireError::Varint`] if the varint is too long.
    pub fn varint(&mut self) -> Result<u32, WireError> {
        let mut value = 0_u32;
        for shift in [0, 7, 14, 21, 28] {
            let byte = u8::read(self, NON_FLEXIBLE)?;
            value |= u32::from(byte & 0x7f).wrapping_shl(shift);
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(WireError::Varint)
    }

    /// Reads the length of a string, a byte sequence or an array, and returns `None` for null.
    /// Non-flexible versions use `read_plain` to read the length.
    fn length(
        &mut self,
        version: Version,
        read_plain: fn(&mut Self) -> Result<i32, WireError>,
    ) -> Result<Option<usize>, WireError> {
        let length = if version.is_flexible {
            self.varint()?.checked_sub(1)
        } else {
            // Older Kafka clients treat any negative length as null, although only -1 is ever
            // written.
            u32::try_from(read_plain(self)?).ok()
        };
        let length = length
            .map(|length| usize::try_from(length).map_err(|_| WireError::TooLong))
            .transpose()?;
        // Every array element takes at least one byte, so an array's length also cannot exceed the
        // number of remaining bytes.
        if length.is_some_and(|length| length > self.rest.len()) {
            Err(WireError::TooLong)
        } else {
            Ok(length)
        }
    }

    /// Reads the tagged fields at the end of a struct and returns the unrecognized fields. The
    /// callback `read_known` must either read the field and return `true`, or return `false` if it
    /// does not recognize the tag.
    ///
    /// Returns an error if a field is malformed.
    pub fn tagged(
        &mut self,
        mut read_known: impl FnMut(u32, &mut Self) -> Result<bool, WireError>,
    ) -> Result<Tags, WireError> {
        let count = self.varint()?;
        let mut unknown = Tags::new();
        for _ in 0..count {
            let tag = self.varint()?;
            let size = usize::try_from(self.varint()?).map_err(|_| WireError::TooLong)?;
            let value = self.take(size)?;
            let mut inner = Self { rest: value.clone(), elements: self.elements };
            let is_known = read_known(tag, &mut inner)?;
            self.elements = inner.elements;
            if !is_known {
                self.count_elements(1)?;
                unknown.push((tag, value));
            }
        }
        Ok(unknown)
    }

    fn count_elements(&mut self, count: usize) -> Result<(), WireError> {
        self.elements += count;
        if self.elements > ELEMENTS_MAX { Err(WireError::TooMany) } else { Ok(()) }
    }
}

const NON_FLEXIBLE: Version = Version { number: 0, is_flexible: false };

/// The tags and raw contents of unrecognized tagged fields.
pub type Tags = Vec<(u32, Bytes)>;

/// A field type that can be encoded and decoded in the Kafka protocol.
pub trait Wire: Sized {
    /// Decodes a value. Returns an error if the input is not a valid encoding of this type.
    fn read(input: &mut Reader, version: Version) -> Result<Self, WireError>;
    fn write(&self, out: &mut Vec<u8>, version: Version);
}

/// A struct in the Kafka protocol, which can also be used as the element type of an array. A
/// nullable struct is preceded by a byte that indicates whether it is null.
pub trait Struct: Wire {}

/// A UUID, such as a topic ID (KIP-516). The all-zero value represents the absence of an ID.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Uuid(pub [u8; 16]);

macro_rules! numbers {
    ($($type:ident $get:ident $size:literal),* $(,)?) => {
        $(impl Wire for $type {
            fn read(input: &mut Reader, _: Version) -> Result<Self, WireError> {
                if input.rest.len() < $size {
                    Err(WireError::Truncated)
                } else { Ok(input.rest.$get()) }
            }

            fn write(&self, out: &mut Vec<u8>, _: Version) {
                out.extend_from_slice(&self.to_be_bytes());
            }
        })*
    };
}

numbers!(
    u8 get_u8 1,
    i8 get_i8 1,
    i16 get_i16 2,
    u16 get_u16 2,
    i32 get_i32 4,
    u32 get_u32 4,
    i64 get_i64 8,
    f64 get_f64 8
);

impl Wire for bool {
    fn read(input: &mut Reader, version: Version) -> Result<Self, WireError> {
        Ok(u8::read(input, version)? != 0)
    }

    fn write(&self, out: &mut Vec<u8>, _: Version) {
        out.push(u8::from(*self));
    }
}

impl Wire for Uuid {
    fn read(input: &mut Reader, _: Version) -> Result<Self, WireError> {
        let mut id = [0; 16];
        input.rest.try_copy_to_slice(&mut id).map_err(|_| WireError::Truncated)?;
        Ok(Self(id))
    }

    fn write(&self, out: &mut Vec<u8>, _: Version) {
        out.extend_from_slice(&self.0);
    }
}

/// Writes an unsigned varint.
pub fn put_varint(mut value: u32, out: &mut Vec<u8>) {
    while let Some(more) = value.checked_shr(7).filter(|more| *more > 0) {
        out.push(value.to_le_bytes()[0] | 0x80);
        value = more;
    }
    out.push(value.to_le_bytes()[0]);
}

/// Writes the length of a string (if `is_short` is true), a byte sequence or an array. `None` is
/// written as null.
///
/// # Panics
///
/// Panics if the protocol cannot represent the length. Tribunal's responses stay far below that
/// limit.
fn put_length(length: Option<usize>, is_short: bool, out: &mut Vec<u8>, version: Version) {
    let length =
        length.map(|length| i32::try_from(length).expect("messages are shorter than 2 GiB"));
    if version.is_flexible {
        put_varint(length.map_or(0, |length| length.cast_unsigned() + 1), out);
    } else if is_short {
        let length = length
            .map_or(-1, |length| i16::try_from(length).expect("strings are shorter than 32 KiB"));
        length.write(out, version);
    } else {
        length.unwrap_or(-1).write(out, version);
    }
}

impl Wire for Option<String> {
    fn read(input: &mut Reader, version: Version) -> Result<Self, WireError> {
        let Some(length) =
            input.length(version, |input| i16::read(input, NON_FLEXIBLE).map(i32::from))?
        else {
            return Ok(None);
        };
        let text = input.take(length)?;
        std::str::from_utf8(&text).map(|text| Some(text.to_owned())).map_err(|_| WireError::NotText)
    }

    fn write(&self, out: &mut Vec<u8>, version: Version) {
        put_length(self.as_ref().map(String::len), true, out, version);
        out.extend_from_slice(self.as_deref().unwrap_or_default().as_bytes());
    }
}

impl Wire for String {
    fn read(input: &mut Reader, version: Version) -> Result<Self, WireError> {
        Option::<Self>::read(input, version)?.ok_or(WireError::Null)
    }

    fn write(&self, out: &mut Vec<u8>, version: Version) {
        put_length(Some(self.len()), true, out, version);
        out.extend_from_slice(self.as_bytes());
    }
}

impl Wire for Option<Bytes> {
    fn read(input: &mut Reader, version: Version) -> Result<Self, WireError> {
        let length = input.length(version, |input| i32::read(input, NON_FLEXIBLE))?;
        length.map(|length| input.take(length)).transpose()
    }

    fn write(&self, out: &mut Vec<u8>, version: Version) {
        put_length(self.as_ref().map(Bytes::len), false, out, version);
        out.extend_from_slice(self.as_deref().unwrap_or_default());
    }
}

impl Wire for Bytes {
    fn read(input: &mut Reader, version: Version) -> Result<Self, WireError> {
        Option::<Self>::read(input, version)?.ok_or(WireError::Null)
    }

    fn write(&self, out: &mut Vec<u8>, version: Version) {
        put_length(Some(self.len()), false, out, version);
        out.extend_from_slice(self);
    }
}

impl<T: Wire> Wire for Option<Vec<T>> {
    fn read(input: &mut Reader, version: Version) -> Result<Self, WireError> {
        let Some(length) = input.length(version, |input| i32::read(input, NON_FLEXIBLE))? else {
            return Ok(None);
        };
        input.count_elements(length)?;
        // Grow the list as elements are decoded instead of preallocating it, because a struct takes
        // far more memory than its minimum encoded size.
        let mut list = Vec::new();
        for _ in 0..length {
            list.push(T::read(input, version)?);
        }
        Ok(Some(list))
    }

    fn write(&self, out: &mut Vec<u8>, version: Version) {
        put_length(self.as_ref().map(Vec::len), false, out, version);
        self.iter().flatten().for_each(|element| element.write(out, version));
    }
}

impl<T: Wire> Wire for Vec<T> {
    fn read(input: &mut Reader, version: Version) -> Result<Self, WireError> {
        Option::<Self>::read(input, version)?.ok_or(WireError::Null)
    }

    fn write(&self, out: &mut Vec<u8>, version: Version) {
        put_length(Some(self.len()), false, out, version);
        self.iter().for_each(|element| element.write(out, version));
    }
}

impl<T: Struct> Wire for Option<T> {
    fn read(input: &mut Reader, version: Version) -> Result<Self, WireError> {
        if i8::read(input, version)? < 0 { Ok(None) } else { T::read(input, version).map(Some) }
    }

    fn write(&self, out: &mut Vec<u8>, version: Version) {
        match self {
            Some(value) => {
                out.push(1);
                value.write(out, version);
            }
            None => (-1_i8).write(out, version),
        }
    }
}

/// Writes tagged fields in tag order. `known` holds the fields that exist in this version and have
/// a non-default value. `unknown` holds the unrecognized fields that were preserved during
/// decoding.
pub fn put_tagged(mut known: Tags, unknown: &Tags, out: &mut Vec<u8>) {
    known.extend(unknown.iter().cloned());
    known.sort_by_key(|(tag, _)| *tag);
    put_varint(u32::try_from(known.len()).unwrap_or(u32::MAX), out);
    for (tag, value) in known {
        put_varint(tag, out);
        put_varint(u32::try_from(value.len()).unwrap_or(u32::MAX), out);
        out.extend_from_slice(&value);
    }
}
