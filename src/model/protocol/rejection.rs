//! Builds error responses for requests that a server cannot handle or that time out. If the
//! response has a top-level error field, the error code is stored there. Otherwise, every item in
//! the response gets the error code.

use super::Response;
use crate::error::ErrorCode;
use crate::time::Duration;

/// A request that can be rejected with an error response. Each request type implements this trait
/// with the [`error_responses`] macro, in the file that defines the type.
pub trait Rejectable {
    /// Returns a response that contains only the given error.
    fn refused(&self, code: ErrorCode) -> Response;

    /// Returns the maximum time that the server may take to respond, if the request specifies a
    /// timeout.
    fn timeout(&self) -> Option<Duration> {
        None
    }
}

/// Implements [`Rejectable`] from entries of the form `Request: |request, code| response`. Write
/// `Request(field): …` if `field` holds the request's timeout.
macro_rules! error_responses {
    (
        $($request:ident $(($timeout:ident))?: |$this:pat_param, $code:ident| $response:expr),
        * $(,)?
    ) => {
        $(impl $crate::protocol::rejection::Rejectable for $request {
            fn refused(&self, $code: $crate::error::ErrorCode) -> $crate::protocol::Response {
                let $this = self;
                $response.into()
            }

            $(fn timeout(&self) -> Option<$crate::time::Duration> {
                Some(self.$timeout)
            })?
        })*
    };
}
pub(super) use error_responses;
