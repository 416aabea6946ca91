//! Expands the declarations in `src/trace/fault_declarations.rs` into [`Effect`] and its tables.

use super::Action;
use super::notation::{Form, Style};
use super::values::{ClockOffset, Field, Rate, Size, User};
use crate::error::ParseResult;
use crate::fault_kinds::{AllowedTargets, Bounds, ClientIds, Ending, FaultKind, TargetSyntax};
use crate::format::fault_tables::{DRIFT_MAX, TIMES_MAX};
use crate::format::shape::{KeySpec, Shape, TableSpec, optional, required};
use crate::parser::action::{ActionKeys, check_protocol_switch};
use crate::parser::disk_faults::{DISK_FAULT_NAMES, FILE_SYNTAX, check_disk_fault};
use crate::parser::messages::MESSAGE_WORDS;
use crate::parser::response_faults::SYNTAX as RESPONSE_SYNTAX;
use crate::parser::security::check_token_outage;
use crate::{FileSpec, Holder, MessageSpec, ResponseFault};
use tribunal_model::config::Release;
use tribunal_model::context::Command;
use tribunal_model::event::DiskFault;
use tribunal_model::security::Acl;
use tribunal_model::time::Duration;

/// One field of an [`Effect`].
pub(super) struct DeclaredField<'e> {
    pub name: &'static str,
    pub key: &'static str,
    pub value: &'e dyn Field,
}

macro_rules! declare_effects {
    (shared { $($shared:item)* } $($variant:ident {
        keys [$action_key:expr $(, $modifier:expr)* $(,)?];
        $(fields { $($field:ident: $type:ty = $key:literal),+ })?
        targets $syntax:ident $(($side:literal))?, allowed $allowed:ident,
            client_ids $client_ids:ident, ending $ending:ident, bounds $bounds:ident;
        $(reject $invalid_key:literal if $is_invalid:expr => $message:literal;)*
        $(check $check:ident;)?
        $(random $random_kinds:tt;)?
        notation { $($($style:ident $pattern:literal)|+ $(if $guard:expr)? => $sentence:literal;)+ }
    })+) => {
        $($shared)*

        /// What a fault does to its targets. Each variant is documented by its keys.
        #[derive(Clone, Debug, PartialEq)]
        pub enum Effect {
            $($variant $({ $($field: $type),+ })?,)+
        }

        /// The position of each declaration in [`KINDS`] and [`ACTION_KEYS`].
        enum Position {
            $($variant,)+
        }

        #[allow(clippy::indexing_slicing, reason = "the indexes are checked at compile time")]
        pub(crate) const KINDS: &[FaultKind] = &[$(FaultKind {
            key: ACTION_KEYS[Position::$variant as usize][0].name,
            targets: TargetSyntax::$syntax $(($side))?,
            allowed: AllowedTargets::$allowed,
            client_ids: ClientIds::$client_ids,
            ending: Ending::$ending,
            bounds: Bounds::$bounds,
        }),+];

        /// The key of each action, followed by the keys that modify that action.
        pub(crate) const ACTION_KEYS: &[&[KeySpec]] = &[$(&[$action_key $(, $modifier)*]),+];

        #[allow(clippy::indexing_slicing, reason = "the indexes are checked at compile time")]
        #[allow(unused_variables, reason = "a clause may use any subset of the fields")]
        impl Effect {
            #[must_use]
            pub fn kind(&self) -> FaultKind {
                match self {
                    $(Self::$variant { .. } => const { KINDS[Position::$variant as usize] },)+
                }
            }

            pub(crate) fn read(keys: &ActionKeys<'_, '_>) -> ParseResult<Self> {
                $(if keys.kind == const { KINDS[Position::$variant as usize] } {
                    return Ok(Self::$variant $({ $($field: Field::read(keys, $key)?),+ })?);
                })+
                unreachable!("every kind of fault comes from a declaration")
            }

            pub(super) fn fields(&self) -> Vec<DeclaredField<'_>> {
                match self {
                    $(Self::$variant $({ $($field),+ })? => vec![$($(
                        DeclaredField { name: stringify!($field), key: $key, value: $field }
                    ),+)?],)+
                }
            }

            pub(super) fn forms(&self) -> Vec<Form> {
                match self.clone() {
                    $(Self::$variant $({ $($field),+ })? => vec![$(Form {
                        patterns: &[$((Style::$style, $pattern)),+],
                        applies: true $(&& $guard)?,
                    }),+],)+
                }
            }
        }

        #[allow(unused_variables, reason = "a clause may use any subset of the fields")]
        impl Action {
            pub(crate) fn validate(&self, keys: &ActionKeys<'_, '_>) -> ParseResult<()> {
                match self.effect.clone() {
                    $(Effect::$variant $({ $($field),+ })? => {
                        $(if $is_invalid {
                            return Err(keys.error($invalid_key, $message));
                        })*
                        $($check(self, keys)?;)?
                    })+
                }
                Ok(())
            }
        }
    };
}

tribunal_trace::internal_fault_declarations!(declare_effects);

/// Returns the key of an action, followed by the keys that modify that action.
pub(crate) fn declared_keys(kind: FaultKind) -> &'static [KeySpec] {
    let declaration = KINDS.iter().zip(ACTION_KEYS).find(|(other, _)| other.key == kind.key);
    declaration.map_or(&[], |(_, keys)| keys)
}

impl FaultKind {
    /// Returns whether the action has this key directly in `[[faults]]`, and not in a nested table.
    pub(crate) fn has_top_level_key(self, key: &str) -> bool {
        declared_keys(self).iter().any(|spec| spec.name == key)
    }
}
