//! The items that this crate shares with Tribunal's other crates. This module is not an API, and
//! any release may change it.

pub use crate::changes::add::{with_allowed, with_options, with_requirements};
pub use crate::changes::edits::matches_text_with_any_seed;
pub use crate::changes::keys::{keys, resolve, set_expectation, with_expectation, with_setting};
pub use crate::fault::keys::NamedFault;
pub use crate::fault::notation::RandomOrigin;
pub use crate::fault::{
    Action, ClockOffset, DEFAULT_STALL, Effect, Fault, Rate, Selector, Size, User,
};
pub use crate::format::tables::ALL_REPAIRS;
pub use crate::listing::Listing;
pub use crate::migration::recorded::Behavior;
pub use crate::model::expectation::{allowed_harms, demands_predictions, nearest_expectation};
pub use crate::model::unsafe_settings::{Weakness, weakness};
pub use crate::origin::context::{followed_check, following, has_added_faults, with_added_faults};
pub use crate::parser::admin::COMMANDS as ADMIN_EXAMPLES;
pub use crate::parser::units::signed_time;
pub use crate::parser::vary::sampled_keys;
pub use crate::value::{as_integer, same_values, seed_literal};
