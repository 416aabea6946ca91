//! A sorted map and set that work like `BTreeMap` and `BTreeSet`, but generate one tenth as much
//! code per key and value type.
//!
//! Brokers, checks and the simulator keep their state in about 200 different map types, and the
//! compiler monomorphizes the map's methods for each type. With `BTreeMap`, those copies would
//! account for half of the project's generated code and half of its build time.
//!
//! Entries are stored in sorted chunks of at most [`map::CHUNK_CAPACITY`] entries. A lookup is a
//! binary search unless the map is very small, and an insertion shifts part of one chunk.

mod iter;
mod map;
mod set;
mod sort;

pub use iter::{IntoIter, Iter, IterMut};
pub use map::{Entry, SortedMap};
pub use set::SortedSet;
pub use sort::StableSort;
