//! Maps a client request to requests for the simulated broker, and maps the broker's responses back to one client response.

use std::cell::RefCell;
use std::rc::Rc;

use tribunal::protocol::{Request, Response, ResponseOf};
use tribunal_wire::{Version, Wire};

use crate::cluster::BrokerCluster;
use crate::security::vault::Vault;
use crate::sessions::FetchSessions;

/// The next step in handling a client request.
pub(crate) enum CallPlan {
    /// Sends this response body to the client.
    Answer(Vec<u8>),
    /// Sends these requests to the broker in order, then continues with their responses.
    Ask(Vec<Request>, Finish),
    /// Sends the broker a request that has no response.
    Tell(Request),
    /// Closes the connection.
    Close,
}

/// A callback that receives one broker response per request, in request order.
pub(crate) type Finish = Box<dyn FnOnce(Vec<Response>, &BrokerCluster<'_>) -> CallPlan>;

/// The context of a client request: everything except the request body.
pub(crate) struct ClientCall<'c> {
    pub at: Version,
    /// The `client.id` from the request header.
    pub client: &'c str,
    pub cluster: BrokerCluster<'c>,
    /// The maximum number of record bytes in a response.
    pub fetch_max: u32,
    pub vault: &'c Vault,
    /// The broker's fetch sessions.
    pub sessions: &'c Rc<RefCell<FetchSessions>>,
}

impl CallPlan {
    /// Returns the requests that are sent to the broker next.
    pub fn requests(&self) -> &[Request] {
        match self {
            Self::Ask(requests, _) => requests,
            Self::Tell(request) => std::slice::from_ref(request),
            Self::Answer(_) | Self::Close => &[],
        }
    }

    /// Returns whether this `CallPlan` consists of a single broker request with the given API key.
    pub fn is_request_of(&self, key: i16) -> bool {
        matches!(self.requests(), [request] if i16::from(request.api() as u8) == key)
    }

    pub fn answer(body: &impl Wire, at: Version) -> Self {
        let mut bytes = Vec::new();
        body.write(&mut bytes, at);
        Self::Answer(bytes)
    }

    /// Sends one request to the broker and passes the response to `finish`.
    pub fn ask<T: ResponseOf + 'static>(
        request: impl Into<Request>,
        finish: impl FnOnce(T, &BrokerCluster<'_>) -> Self + 'static,
    ) -> Self {
        let finish = move |mut responses: Vec<Response>, cluster: &BrokerCluster<'_>| match responses.pop().and_then(T::of) {
            Some(response) => finish(response, cluster),
            None => Self::Close,
        };
        Self::Ask(vec![request.into()], Box::new(finish))
    }

    /// Sends several requests of the same type to the broker and passes the responses to `finish`.
    pub fn ask_all<T: ResponseOf + 'static>(
        requests: Vec<Request>,
        finish: impl FnOnce(Vec<T>, &BrokerCluster<'_>) -> Self + 'static,
    ) -> Self {
        let count = requests.len();
        let finish = move |responses: Vec<Response>, cluster: &BrokerCluster<'_>| {
            let responses: Vec<T> = responses.into_iter().filter_map(T::of).collect();
            if responses.len() == count { finish(responses, cluster) } else { Self::Close }
        };
        Self::Ask(requests, Box::new(finish))
    }
}
