//! Apache Kafka on loopback, which confirms that a difference is not caused by the adapter.

#![allow(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "real brokers run in real time"
)]

use std::io::{ErrorKind, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;

use super::{Arrival, Cluster, Fault, Ticket, with_length};

pub struct RealKafka {
    /// The port of each broker, starting with broker 1.
    ports: Vec<u16>,
    /// A program that takes the name of a fault and a broker's ID.
    control: Option<PathBuf>,
    prefix: String,
    requests: Vec<(Option<TcpStream>, Vec<u8>)>,
}

impl RealKafka {
    pub fn new(ports: Vec<u16>, control: Option<PathBuf>) -> Self {
        Self { ports, control, prefix: format!("s{}-", now().as_millis()), requests: Vec::new() }
    }
}

fn now() -> Duration {
    UNIX_EPOCH.elapsed().unwrap_or_default()
}

impl Cluster for RealKafka {
    fn send(&mut self, broker: i32, frame: &[u8]) -> Ticket {
        let port = usize::try_from(broker - 1).ok().and_then(|index| self.ports.get(index));
        let port = *port.unwrap_or_else(|| panic!("--ports has no port for broker {broker}"));
        let socket = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).and_then(|mut socket| {
            socket.write_all(&with_length(frame))?;
            socket.set_nonblocking(true)?;
            Ok(socket)
        });
        self.requests.push((socket.ok(), Vec::new()));
        self.requests.len() - 1
    }

    fn poll(&mut self, ticket: Ticket) -> Arrival {
        let (socket, received) = self.requests.get_mut(ticket).expect("the request was sent");
        let error = socket.as_mut().and_then(|socket| socket.read_to_end(received).err());
        match received.split_first_chunk() {
            Some((length, frame)) if u32::from_be_bytes(*length) as usize == frame.len() => {
                *socket = None;
                Arrival::Frame(Bytes::copy_from_slice(frame))
            }
            _ if error.is_some_and(|it| it.kind() == ErrorKind::WouldBlock) => Arrival::Pending,
            _ => Arrival::Closed,
        }
    }

    fn wait(&mut self, time: Duration) {
        std::thread::sleep(time);
    }

    fn now(&self) -> Duration {
        now()
    }

    fn inject(&mut self, fault: Fault, broker: i32) {
        let control = self.control.as_ref().expect("a sequence with faults needs --control");
        let status = Command::new(control).args([fault.name(), &broker.to_string()]).status();
        assert!(status.is_ok_and(|it| it.success()), "cannot {} broker {broker}", fault.name());
    }

    fn prefix(&self) -> String {
        self.prefix.clone()
    }
}
