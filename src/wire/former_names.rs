//! The former names of renamed methods and constants, kept so that existing programs still compile.
//! Do not use them in new code.

use crate::RequestHeader;

#[doc(hidden)]
impl RequestHeader {
    pub const PEEKED: usize = Self::PEEK_BYTES;
}
