//! Finds the first difference between two runs.

use tribunal_model::event::Event;
use tribunal_model::ids::Step;

/// The first step at which two runs differ.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Difference<'a> {
    pub step: Step,
    /// The event in the first run, or `None` if that run had already ended.
    pub left: Option<&'a Event>,
    /// The event in the second run, or `None` if that run had already ended.
    pub right: Option<&'a Event>,
}

/// Returns the first step at which two runs differ, or `None` if the runs are identical.
#[must_use]
pub fn first_difference<'a>(left: &'a [Event], right: &'a [Event]) -> Option<Difference<'a>> {
    let common = left.iter().zip(right).take_while(|(left, right)| left == right).count();
    let (left, right) = (left.get(common), right.get(common));
    let step = left.or(right)?.step;
    Some(Difference { step, left, right })
}
