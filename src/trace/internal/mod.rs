//! The items that this crate shares with Tribunal's other crates. This module is not an API, and
//! any release may change it.

/// Like [`writer`](crate::revision::writer), for a run with the rules of `revision`.
#[must_use]
pub fn writer_at(revision: u32) -> String {
    format!("{}{}{revision}", crate::PROGRAM, crate::revision::SEPARATOR)
}
