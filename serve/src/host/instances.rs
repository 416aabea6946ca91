//! Connects the instances of an application to the brokers, in real time and in simulated time.

use std::cell::Cell;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::rc::Rc;

use tribunal_core::ids::{BrokerId, ProcessId};
use tribunal_core::live::external_clients::ExchangeStatus;
use tribunal_core::sim::external_clients::{ExternalChange, Reachable};
use tribunal_core::sim::world::World;
use tribunal_core::time::{Duration, Instant};

use super::Host;
use crate::Endpoints;
use crate::lockstep::Brokers;
use crate::socket::{ClientEnd, memory_pair};

/// The interval at which the output and the status of an instance are checked in real time.
const CHECK_INTERVAL: Duration = Duration::from_millis(5);
/// The longest time for which the simulation runs without the host, which must see faults on the
/// instances in time.
const SLICE_MAX: Duration = Duration::from_millis(2);

/// What the host needs to handle the requests of an instance.
pub(super) struct InstanceRoute {
    pub name: String,
    pub process: ProcessId,
    /// The addresses at which this instance reaches the brokers.
    pub endpoints: Endpoints,
    pub is_paused: bool,
}

/// The brokers as one instance sees them in simulated time.
struct InstanceNetwork<'h> {
    host: &'h mut Host,
    instance: usize,
    /// The connections that have something to read.
    ready: Vec<usize>,
}

impl InstanceNetwork<'_> {
    fn broker_at(&self, port: u16) -> Option<BrokerId> {
        self.host
            .ports
            .iter()
            .map(|port| port.broker)
            .find(|broker| self.host.endpoints.port(*broker) == port)
    }
}

impl Brokers for InstanceNetwork<'_> {
    fn has_port(&self, port: u16) -> bool {
        self.broker_at(port).is_some()
    }

    fn connect(
        &mut self,
        port: u16,
        has_input: &Rc<Cell<bool>>,
        world: &World,
    ) -> Option<ClientEnd> {
        let broker = self.broker_at(port)?;
        let (socket, end) = memory_pair(self.host.next_connection, has_input);
        let loopback = IpAddr::V4(Ipv4Addr::LOCALHOST);
        match world.reachability(ProcessId::Broker(broker)) {
            Reachable::Yes => self.host.add_connection(
                socket,
                (broker, Some(self.instance)),
                (loopback, loopback),
                world,
            ),
            Reachable::Silent => {
                self.host.next_connection += 1;
                self.host
                    .ports
                    .iter_mut()
                    .find(|port| port.broker == broker)?
                    .unanswered
                    .push(socket);
            }
            Reachable::Refuses => return None,
        }
        Some(end)
    }

    fn notify(&mut self, token: usize) {
        self.ready.push(token);
    }
}

impl Host {
    /// Makes the instances follow their simulated processes.
    pub(super) fn supervise(&mut self, world: &mut World) {
        let shared = Rc::clone(&self.shared);
        let mut supervisor = shared.supervisor.borrow_mut();
        if supervisor.instances.is_empty() {
            return;
        }
        self.advance_time(world);
        while let Some(instance) = supervisor.instances.get_mut(self.instances.len()) {
            let endpoints = self.open_instance_ports().unwrap_or_else(|_| self.endpoints.clone());
            instance.bootstrap =
                Some(endpoints.bootstrap(self.ports.iter().map(|port| port.broker)));
            world.change_external(instance.process, ExternalChange::Supervise);
            self.instances.push(InstanceRoute {
                name: instance.name.clone(),
                process: instance.process,
                endpoints,
                is_paused: false,
            });
        }
        let now = self.now();
        let is_check_due = !self.is_simulated() && now >= self.next_instance_check;
        for index in 0..self.instances.len() {
            supervisor.apply_changes(index, world, now);
            if is_check_due {
                self.next_instance_check = now.plus(CHECK_INTERVAL);
                supervisor.check(index, world, now, &|| {
                    self.connections.values().any(|it| it.instance == Some(index))
                });
            }
            let Some((instance, route)) =
                supervisor.instances.get_mut(index).zip(self.instances.get_mut(index))
            else {
                continue;
            };
            instance.hold(shared.outages.borrow().holds(index));
            if std::mem::replace(&mut route.is_paused, instance.is_paused()) != route.is_paused {
                self.delayed.append(&mut self.paused_requests);
            }
        }
    }

    /// Opens a separate port on each broker for the next instance. In simulated time, the instance
    /// is known without them.
    fn open_instance_ports(&mut self) -> std::io::Result<Endpoints> {
        let (mut endpoints, instance) = (self.endpoints.clone(), Some(self.instances.len()));
        if !self.is_simulated() {
            for port in &mut self.ports {
                let address = SocketAddr::new(self.endpoints.listener(port.broker).ip(), 0);
                endpoints.set_port(port.broker, port.add_listener(address, instance, &self.poll)?);
            }
        }
        Ok(endpoints)
    }

    /// Advances simulated time to the next step of an instance unless the cluster has earlier work,
    /// and takes the steps that are due.
    pub(super) fn exchange_in_lockstep(
        &mut self,
        world: &mut World,
        until: Instant,
        may_advance: bool,
    ) -> ExchangeStatus {
        let shared = Rc::clone(&self.shared);
        let next_step = |world: &World| {
            let next = shared
                .supervisor
                .borrow()
                .next_time(world)
                .into_iter()
                .chain(shared.input.borrow().next_time())
                .min();
            next.map_or(until, |next| next.min(until)).max(world.now())
        };
        let mut target = next_step(world);
        if may_advance
            && target > world.now()
            && !world.has_arrivals()
            && world.next_time().is_none_or(|next| next > target)
        {
            let turn = world.begin_by(target);
            assert!(turn.is_none(), "no event should be due yet");
            self.simulated_now = Some(target);
        }
        if target <= world.now() {
            self.step_instances(world);
            target = next_step(world);
        }
        let slice_end = world.next_time().map_or(until, |next| next.plus(SLICE_MAX));
        ExchangeStatus {
            newcomers: self.newcomers(),
            is_called: self.wake_handle.is_wake_pending(),
            until: target.min(slice_end),
        }
    }

    fn step_instances(&mut self, world: &mut World) {
        let shared = Rc::clone(&self.shared);
        for instance in 0..self.instances.len() {
            let mut network = InstanceNetwork { host: self, instance, ready: Vec::new() };
            if !shared.supervisor.borrow_mut().step(instance, world, &mut network) {
                continue;
            }
            for token in network.ready {
                self.handle_readiness(token, true, true, world);
            }
            shared.supervisor.borrow_mut().check(instance, world, self.now(), &|| false);
        }
        if shared.supervisor.borrow().problems.fatal.is_some() {
            self.wake_handle.wake();
        }
    }
}
