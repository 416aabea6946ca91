//! Maps a client request to requests for the simulated broker, and maps the broker's responses back
//! to one client response.

use std::cell::RefCell;
use std::rc::Rc;

use tribunal_core::protocol::{Request, Response, ResponseOf};
use tribunal_wire::{Version, Wire};

use crate::cluster::ClusterView;
use crate::security::credential_store::CredentialStore;
use crate::sessions::FetchSessions;

/// The next step in handling a client request.
pub(crate) enum CallPlan {
    /// Sends this response body to the client.
    Respond(Vec<u8>),
    /// Sends these requests to the broker in order, then continues with their responses.
    Forward(Vec<Request>, Continuation),
    /// Sends the broker a request that has no response.
    ForwardOneWay(Request),
    /// Closes the connection.
    Close,
}

/// A callback that receives one broker response per request, in request order.
pub(crate) type Continuation = Box<dyn FnOnce(Vec<Response>, &ClusterView<'_>) -> CallPlan>;

/// The context of a client request: everything except the request body.
pub(crate) struct ClientCall<'c> {
    pub version: Version,
    /// The `client.id` from the request header.
    pub client: &'c str,
    pub cluster: ClusterView<'c>,
    /// The maximum number of record bytes in a response.
    pub fetch_max_bytes: u32,
    pub credential_store: &'c CredentialStore,
    /// The broker's fetch sessions.
    pub sessions: &'c Rc<RefCell<FetchSessions>>,
}

impl CallPlan {
    /// Returns the requests that are sent to the broker next.
    pub fn requests(&self) -> &[Request] {
        match self {
            Self::Forward(requests, _) => requests,
            Self::ForwardOneWay(request) => std::slice::from_ref(request),
            Self::Respond(_) | Self::Close => &[],
        }
    }

    /// Returns whether this `CallPlan` consists of a single broker request with the given API key.
    pub fn is_single_request(&self, key: i16) -> bool {
        matches!(self.requests(), [request] if i16::from(request.api() as u8) == key)
    }

    pub fn respond(body: &impl Wire, version: Version) -> Self {
        let mut bytes = Vec::new();
        body.write(&mut bytes, version);
        Self::Respond(bytes)
    }

    /// Sends one request to the broker and passes the response to `continuation`.
    pub fn forward<T: ResponseOf + 'static>(
        request: impl Into<Request>,
        continuation: impl FnOnce(T, &ClusterView<'_>) -> Self + 'static,
    ) -> Self {
        let continuation =
            move |mut responses: Vec<Response>, cluster: &ClusterView<'_>| match responses
                .pop()
                .and_then(T::of)
            {
                Some(response) => continuation(response, cluster),
                None => Self::Close,
            };
        Self::Forward(vec![request.into()], Box::new(continuation))
    }

    /// Sends several requests of the same type to the broker and passes the responses to
    /// `continuation`.
    pub fn forward_all<T: ResponseOf + 'static>(
        requests: Vec<Request>,
        continuation: impl FnOnce(Vec<T>, &ClusterView<'_>) -> Self + 'static,
    ) -> Self {
        let count = requests.len();
        let continuation = move |responses: Vec<Response>, cluster: &ClusterView<'_>| {
            let responses: Vec<T> = responses.into_iter().filter_map(T::of).collect();
            if responses.len() == count { continuation(responses, cluster) } else { Self::Close }
        };
        Self::Forward(requests, Box::new(continuation))
    }
}
