//! A broker's listening port, which stays open as long as the broker's process can serve requests.

use std::cell::RefCell;
use std::io;
use std::rc::Rc;

use mio::net::TcpListener;
use mio::{Interest, Poll, Token};
use tribunal::ids::BrokerId;
use tribunal::sim::external_clients::Reachable;
use tribunal::time::{Duration, Instant};

use crate::endpoints::Endpoints;
use crate::sessions::FetchSessions;

/// The delay before retrying a port that is in use.
const RETRY_BACKOFF: Duration = Duration::from_millis(100);

pub(crate) struct Port {
    pub broker: BrokerId,
    pub listener: Option<TcpListener>,
    /// The broker's fetch sessions, which are discarded when its process stops.
    pub sessions: Rc<RefCell<FetchSessions>>,
    /// The earliest time of the next attempt to open the port.
    retry_at: Instant,
}

impl Port {
    /// Opens a broker's port, or returns the operating system's error.
    pub fn open(broker: BrokerId, poll: &Poll, endpoints: &Endpoints) -> io::Result<Self> {
        let listener = listen(broker, poll, endpoints)?;
        Ok(Self { broker, listener: Some(listener), sessions: Rc::default(), retry_at: Instant::ZERO })
    }

    /// Returns the port number that the operating system assigned.
    pub fn number(&self) -> Option<u16> {
        Some(self.listener.as_ref()?.local_addr().ok()?.port())
    }

    /// Opens or closes the port to match the broker's reachability. Returns true if this call closed the port.
    pub fn update(&mut self, reachability: Reachable, now: Instant, poll: &Poll, endpoints: &Endpoints) -> bool {
        match (reachability, self.listener.is_some()) {
            (Reachable::Yes, false) if self.retry_at <= now => {
                self.listener = listen(self.broker, poll, endpoints).ok();
                self.retry_at = now.plus(RETRY_BACKOFF);
                false
            }
            (Reachable::Refuses, true) => {
                self.listener = None;
                self.sessions = Rc::default();
                true
            }
            _ => false,
        }
    }
}

/// Binds a listener and registers it for polling, using the broker ID as the `mio` token.
fn listen(broker: BrokerId, poll: &Poll, endpoints: &Endpoints) -> io::Result<TcpListener> {
    let mut listener = TcpListener::bind(endpoints.listener(broker))?;
    poll.registry().register(&mut listener, Token(usize::from(broker.0)), Interest::READABLE)?;
    Ok(listener)
}
