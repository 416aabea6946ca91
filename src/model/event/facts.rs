//! The macro that declares the events of one category. A new event needs only one entry:
//!
//! ```text
//! /// A sentence that describes the event in the glossary.
//! [302] HighWatermarkAdvanced { partition: TopicPartition, old: Offset, new: Offset, epoch: LeaderEpoch }
//!     Change "advances the high watermark of {partition} from {old} to {new}"
//! ```
//!
//! * `[302]` is the event's fixed tag in traces. A tag is never reused for another event.
//! * `Change "…"` specifies the event's [`Symbol`](super::Symbol) and text. The text is printed
//!   after the process name, so it starts with a verb in the present tense. Fields are formatted
//!   with [`NamedDisplay`](super::text::NamedDisplay).
//! * `(name = value, …)` after the text defines additional format arguments or overrides how a
//!   field is formatted.
//! * An entry can specify `= function(…)` instead of a `Mark` and a format string. The function
//!   must return an [`EventText`](super::EventText).
//! * `key_event(condition)` at the end determines whether the event is a key event (see
//!   [`Event::is_key_event`](super::Event::is_key_event)). By default, every event is a key event.
//! * `protocol_step(value)` after that declares the event to be a protocol step (see
//!   [`StepScope`](super::StepScope)). The value is either the event's partition or a condition. By
//!   default, no event is a protocol step.
//!
//! The expressions in an entry can access the event's fields by reference. The expressions can also
//! use the two variables declared in `|…|` at the start of the macro invocation. The variables hold
//! the event and its [`TextContext`](super::text::TextContext). The `TextContext` is not available
//! in the `key_event` condition.

/// Declares an enum of events with fixed tags, a canonical encoding, display texts and glossary
/// entries.
macro_rules! facts {
    (@text $ctx:ident [$($field:ident)*] = $function:ident ($($given:tt)*)) => { $function($($given)*) };
    (@text $ctx:ident [$($field:ident)*] $mark:ident $text:literal $(($($arg:ident = $value:expr),+ $(,)?))?) => {{
        // The argument expressions receive the raw field values. In the format string, each field
        // is wrapped so that it displays with the run's topic and process names. An argument
        // shadows a field with the same name.
        $(let given = ($($value,)+);)?
        $(#[allow(unused_variables, reason = "an event's text does not have to use every field")] let $field = $ctx.with_names($field);)*
        $(let ($($arg,)+) = given;)?
        $crate::event::EventText::new($crate::event::Symbol::$mark, format!($text))
    }};
    (@step) => { $crate::event::StepScope::NoStep };
    (@step $scope:expr) => { $crate::event::StepScope::from($scope) };
    (@key_event) => { true };
    (@key_event $key_event:expr) => { $key_event };
    (
        $(#[doc = $subject_doc:literal])+
        $subject:literal $type:ident |$event:ident, $ctx:ident| {
            $(
                $(#[doc = $doc:literal])+
                [$tag:literal] $name:ident { $($field:ident: $field_type:ty),* $(,)? }
                $($mark:ident $text:literal $(($($args:tt)+))?)? $(= $function:ident ($($given:tt)*))?
                $(key_event($key_event:expr))?
                $(protocol_step($scope:expr))?
            )*
        }
    ) => {
        $(#[doc = $subject_doc])+
        ///
        /// A later release may add events, so a `match` needs a wildcard arm.
        #[derive(Clone, Debug, PartialEq)]
        #[allow(missing_docs, reason = "the event's doc comment describes its fields")]
        pub enum $type { $($(#[doc = $doc])+ $name { $($field: $field_type),* }),* }

        impl $type {
            /// Returns the event's name.
            #[must_use]
            pub fn name(&self) -> &'static str {
                match self { $(Self::$name { .. } => stringify!($name)),* }
            }

            #[inline(always)]
            pub(super) fn tag(&self) -> u16 {
                match self { $(Self::$name { .. } => $tag),* }
            }

            pub(super) fn text(&self, $event: &$crate::event::Event, $ctx: $crate::event::text::TextContext<'_>) -> $crate::event::EventText {
                let _ = ($event, $ctx);
                match self {
                    $(Self::$name { $($field),* } => {
                        $crate::event::facts::facts!(@text $ctx [$($field)*] $($mark $text $(($($args)+))?)? $(= $function ($($given)*))?)
                    })*
                }
            }

            #[allow(unused_variables, reason = "most events are key events regardless of their fields")]
            pub(super) fn is_key_event(&self, $event: &$crate::event::Event) -> bool {
                match self { $(Self::$name { $($field),* } => $crate::event::facts::facts!(@key_event $($key_event)?)),* }
            }

            #[allow(unused_variables, reason = "most events need none of their fields here")]
            pub(super) fn step_scope(&self) -> $crate::event::StepScope {
                match self { $(Self::$name { $($field),* } => $crate::event::facts::facts!(@step $($scope)?)),* }
            }

            pub(super) fn put_fields(&self, out: &mut Vec<u8>) {
                match self {
                    $(Self::$name { $($field),* } => {
                        $($crate::event::canonical::Field::put($field, out);)*
                    })*
                }
                let _ = out;
            }

            pub(super) fn take_fields(tag: u16, input: &mut &[u8]) -> Result<Option<Self>, $crate::error::StorageError> {
                let _ = &input;
                Ok(match tag {
                    $($tag => Some(Self::$name { $($field: $crate::event::canonical::Field::take(input)?),* }),)*
                    _ => None,
                })
            }

            pub(super) const GLOSSARY: &[$crate::event::GlossaryEntry] = &[$($crate::event::GlossaryEntry {
                subject: $subject,
                name: stringify!($name),
                doc: concat!($($doc),+),
                fields: &[$(stringify!($field)),*],
            }),*];
        }
    };
}

pub(super) use facts;
