//! The items that this crate shares with Tribunal's other crates. This module is not an API, and
//! any release may change it.

pub use crate::change::edits::matches_text_with_any_seed;
pub use crate::change::options::{with_allowed, with_expectation, with_options, with_requirements};
pub use crate::fault::{
    Action, ClockOffset, DEFAULT_STALL, Effect, Fault, Rate, Selector, Size, User,
};
pub use crate::file::schema::ALL_REPAIRS;
pub use crate::listing::Listing;
pub use crate::migration::recorded::Behavior;
pub use crate::model::expectation::{
    allowed_harms, demands_predictions, drop_counts, for_file, limits_consumption,
    nearest_expectation,
};
pub use crate::model::unsafe_settings::{Weakness, weakness};
pub use crate::origin::context::{followed_check, following, has_added_faults, with_added_faults};
pub use crate::resolve::admin::COMMANDS as ADMIN_EXAMPLES;
pub use tribunal_model::units::signed_time;
