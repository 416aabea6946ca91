//! A broker's listening port, which stays open as long as the broker's process can serve requests.

use std::cell::RefCell;
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;

use mio::net::TcpListener;
use mio::{Interest, Poll, Token};
use tribunal_core::ids::BrokerId;
use tribunal_core::sim::external_clients::Reachable;
use tribunal_core::time::{Duration, Instant};

use crate::sessions::FetchSessions;
use crate::socket::Socket;

/// The delay before retrying a port that is in use.
const RETRY_BACKOFF: Duration = Duration::from_millis(100);

pub(crate) struct Port {
    pub broker: BrokerId,
    /// The broker's TCP listeners. In simulated time, there are none.
    pub listeners: Vec<Listener>,
    /// The in-memory connections that were opened while the broker had no power, and that get no
    /// response.
    pub unanswered: Vec<Socket>,
    /// The broker's fetch sessions, which are discarded when its process stops.
    pub sessions: Rc<RefCell<FetchSessions>>,
    is_open: bool,
    /// The earliest time of the next attempt to open a listener.
    retry_at: Instant,
}

pub(crate) struct Listener {
    pub socket: Option<TcpListener>,
    /// The instance of an application to which the listener belongs. Instances often share a
    /// `client.id`, so only the address to which they connect distinguishes them.
    pub instance: Option<usize>,
    address: SocketAddr,
}

impl Port {
    pub fn new(broker: BrokerId) -> Self {
        let sessions = Rc::default();
        Self {
            broker,
            listeners: Vec::new(),
            unanswered: Vec::new(),
            sessions,
            is_open: true,
            retry_at: Instant::ZERO,
        }
    }

    /// Opens a listener and returns its port number, or the operating system's error.
    pub fn add_listener(
        &mut self,
        address: SocketAddr,
        instance: Option<usize>,
        poll: &Poll,
    ) -> io::Result<u16> {
        let socket = listen(self.broker, address, poll)?;
        let address = socket.local_addr()?;
        self.listeners.push(Listener {
            socket: Some(socket).filter(|_| self.is_open),
            instance,
            address,
        });
        Ok(address.port())
    }

    /// Opens or closes the port to match the broker's reachability. Returns true if this call
    /// closed the port.
    pub fn update(&mut self, reachability: Reachable, now: Instant, poll: &Poll) -> bool {
        match reachability {
            Reachable::Yes => {
                self.is_open = true;
                let is_due = self.retry_at <= now;
                for listener in
                    self.listeners.iter_mut().filter(|listener| is_due && listener.socket.is_none())
                {
                    listener.socket = listen(self.broker, listener.address, poll).ok();
                    self.retry_at = now.plus(RETRY_BACKOFF);
                }
                false
            }
            Reachable::Refuses if self.is_open => {
                self.listeners.iter_mut().for_each(|listener| listener.socket = None);
                self.unanswered.clear();
                (self.is_open, self.sessions) = (false, Rc::default());
                true
            }
            Reachable::Refuses | Reachable::Silent => false,
        }
    }
}

/// Binds a listener and registers it for polling, using the broker ID as the `mio` token.
fn listen(broker: BrokerId, address: SocketAddr, poll: &Poll) -> io::Result<TcpListener> {
    let mut listener = TcpListener::bind(address)?;
    poll.registry().register(&mut listener, Token(usize::from(broker.0)), Interest::READABLE)?;
    Ok(listener)
}
