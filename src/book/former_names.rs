//! The former names of renamed items, kept so that existing programs still compile. Do not use them
//! in new code.

#[doc(hidden)]
pub use crate::{redirects as moved, resolve as place, short_name as short};
