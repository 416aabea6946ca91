//! What a request of a client asks the simulated brokers for, and how their answers become its answer.

use std::cell::RefCell;
use std::rc::Rc;

use tribunal::protocol::{Request, Response, ResponseOf};
use tribunal_wire::{Version, Wire};

use crate::cluster::BrokerCluster;
use crate::security::vault::Vault;
use crate::sessions::FetchSessions;

/// How a request goes on.
pub(crate) enum CallPlan {
    /// The body of the answer.
    Answer(Vec<u8>),
    /// Asks the broker for all of these in order, and goes on with the answers.
    Ask(Vec<Request>, Finish),
    /// Sends a request that has no answer.
    Tell(Request),
    /// Closes the connection.
    Close,
}

/// Gets an answer for each request, in their order.
pub(crate) type Finish = Box<dyn FnOnce(Vec<Response>, &BrokerCluster<'_>) -> CallPlan>;

/// The request of a client, besides its body.
pub(crate) struct ClientCall<'c> {
    pub at: Version,
    /// `client.id`
    pub client: &'c str,
    pub cluster: BrokerCluster<'c>,
    /// The most bytes of records in an answer.
    pub fetch_max: u32,
    pub vault: &'c Vault,
    /// Those of the broker.
    pub sessions: &'c Rc<RefCell<FetchSessions>>,
}

impl CallPlan {
    /// Whether it is one request of this API.
    pub fn is_request_of(&self, key: i16) -> bool {
        match self {
            Self::Ask(requests, _) => matches!(&requests[..], [request] if i16::from(request.api() as u8) == key),
            Self::Tell(request) => i16::from(request.api() as u8) == key,
            Self::Answer(_) | Self::Close => false,
        }
    }

    pub fn answer(body: &impl Wire, at: Version) -> Self {
        let mut bytes = Vec::new();
        body.write(&mut bytes, at);
        Self::Answer(bytes)
    }

    /// Asks for one thing. `finish` gets the answer.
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

    /// Asks for several things of one kind.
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
