//! Keeps programs working that were written for earlier forms of [`Findings`].
//!
//! The values of [`Findings::lost`] used to be numbers. The trait implementations in this module
//! let a program that prints, compares or sums those values treat a [`MissingRecords`] as its
//! number of records.

#![allow(deprecated, reason = "this module implements the deprecated field")]

use std::cmp::Ordering;
use std::fmt;
use std::iter::Sum;

use super::{Applications, Findings};
use crate::check::client_summary::MissingRecords;

impl Applications {
    /// Sets the value that [`Findings::is_cut_short`] reports.
    #[doc(hidden)]
    pub fn set_cut_short(&mut self, is_cut_short: bool) {
        self.is_interrupted = is_cut_short;
    }

    /// Returns findings in which only the deprecated field is set.
    pub(super) fn empty_findings(&self) -> Findings {
        Findings { is_cut_short: self.is_interrupted, ..Findings::default() }
    }
}

/// Formats the number of records.
impl fmt::Display for MissingRecords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.records.fmt(f)
    }
}

impl PartialEq<u64> for MissingRecords {
    fn eq(&self, records: &u64) -> bool {
        self.records == *records
    }
}

impl PartialOrd<u64> for MissingRecords {
    fn partial_cmp(&self, records: &u64) -> Option<Ordering> {
        self.records.partial_cmp(records)
    }
}

impl<'a> Sum<&'a MissingRecords> for u64 {
    fn sum<I: Iterator<Item = &'a MissingRecords>>(all: I) -> Self {
        all.map(|missing| missing.records).sum()
    }
}
