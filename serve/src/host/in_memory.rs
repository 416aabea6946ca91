//! Lets a test exchange Kafka's frames with a cluster in simulated time, without sockets or
//! processes.

use std::cell::RefCell;
use std::net::{IpAddr, Ipv4Addr};
use std::panic::Location;
use std::rc::Rc;

use tribunal_core::event::{Event, RunFacts};
use tribunal_core::ids::{BrokerId, ProcessId};
use tribunal_core::live::Live;
use tribunal_core::live::external_clients::{ExchangeStatus, Gateway};
use tribunal_core::sim::world::World;
use tribunal_core::time::Instant;
use tribunal_core::trace::TraceError;

use super::Host;
use crate::socket::{ClientEnd, memory_pair};
use crate::{AddressError, Listen};
use tribunal_core::trace::file::TraceFile;

/// The brokers of a session. They receive and send bytes while [`Live::wait`] runs.
#[derive(Clone)]
pub struct MemoryNetwork(Rc<RefCell<State>>);

struct State {
    host: Host,
    /// The connections that have something to read.
    ready: Vec<usize>,
}

/// The client's end of a connection to a broker.
#[derive(Debug)]
pub struct MemoryConnection(ClientEnd);

impl MemoryNetwork {
    /// Attaches the network to a session. Returns an error if the system cannot create a poller.
    pub fn open(live: &mut Live) -> Result<Self, AddressError> {
        let (host, _) = crate::open::create_host(live, Listen::new("127.0.0.1", 9092), true)?;
        let network = Self(Rc::new(RefCell::new(State { host, ready: Vec::new() })));
        live.open(Box::new(network.clone()));
        Ok(network)
    }

    #[must_use]
    pub fn connect(&self, broker: BrokerId, live: &Live) -> MemoryConnection {
        let host = &mut self.0.borrow_mut().host;
        let (socket, end) = memory_pair(host.next_connection, &Rc::default());
        let loopback = IpAddr::V4(Ipv4Addr::LOCALHOST);
        host.add_connection(socket, (broker, None), (loopback, loopback), live.world());
        MemoryConnection(end)
    }

    pub fn send(&self, connection: &MemoryConnection, bytes: &[u8]) {
        connection.0.send(bytes);
        self.0.borrow_mut().ready.push(connection.0.token);
    }
}

impl MemoryConnection {
    /// Returns the bytes that have arrived since the last call, and whether the broker has closed
    /// the connection.
    #[must_use]
    pub fn receive(&self) -> (Vec<u8>, bool) {
        self.0.receive()
    }
}

impl Gateway for MemoryNetwork {
    fn exchange(&mut self, world: &mut World, until: Instant) -> ExchangeStatus {
        let State { host, ready } = &mut *self.0.borrow_mut();
        for token in ready.drain(..) {
            host.handle_readiness(token, true, true, world);
        }
        host.exchange(world, until)
    }

    fn admit(&mut self, name: &str, process: ProcessId) {
        self.0.borrow_mut().host.admit(name, process);
    }

    fn observe(&mut self, event: &Event, source: &'static Location<'static>) {
        self.0.borrow_mut().host.observe(event, source);
    }

    fn save(&mut self, file: TraceFile<'_>, run: RunFacts) -> Result<bool, TraceError> {
        self.0.borrow_mut().host.save(file, run)
    }
}
