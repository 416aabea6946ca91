//! The former names of renamed methods and constants, kept so that existing programs still compile.
//! Do not use them in new code.

use crate::audit::Subject;
use crate::import::Notes;

#[doc(hidden)]
impl Subject {
    pub fn assumed(&self) -> &[String] {
        self.assumptions()
    }
}

#[doc(hidden)]
impl Notes {
    pub fn assumed(&self) -> &[String] {
        self.assumptions()
    }
}
