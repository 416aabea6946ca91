//! The former names of renamed items, kept so that existing programs still compile. Do not use them
//! in new code.

use crate::audit::Subject;
use crate::import::Notes;
use tribunal_core::renamed_methods;

#[doc(hidden)]
impl Subject {
    renamed_methods! {
        fn assumed(&self) -> &[String] = assumptions;
    }
}

#[doc(hidden)]
impl Notes {
    renamed_methods! {
        fn assumed(&self) -> &[String] = assumptions;
    }
}
