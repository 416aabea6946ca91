//! Selects the details of each message that the trace records.

/// Implements `describe` for each message type. An entry lists the fields of
/// [`MessageFacts`](crate::event::MessageFacts) that the message sets, as in
/// `VoteResponse: |response| { error: response.error }`.
macro_rules! describes {
    ($($type:ident: |$message:pat_param| { $($field:ident: $value:expr),* $(,)? }),* $(,)?) => {
        $(impl $type {
            pub(super) fn describe(&self, _facts: &mut $crate::event::MessageFacts) {
                let $message = self;
                $(_facts.$field = $value;)*
            }
        })*
    };
}
pub(super) use describes;
